#!/bin/sh
# Agents over TLS on loopback: enrolment, the remote vault, and jobs on several hosts.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

said() { grep -q -e "$2" "$folder/$1.log"; }
audited() { wafer events | grep -q -e "REFUSED.*$1"; }
speed=3000
remote_site 127.0.0.1 "lease: $((8 + slack_s))s" && remote_agent a wafer && within 20 said a "wafer-enroll a $(key_of a)" &&
    audited 'host a .*not enrolled' && are_up 0
ok 'an unknown host is rejected, recorded, and told how to enrol'
enroll a "$controller_key" wafer && within 20 audited 'another key' && enroll a "$(key_of a)" gpu &&
    within 20 audited 'not enrolled for pool wafer' && are_up 0
ok 'a wrong key or pool is rejected'
enroll a "$(key_of a)" wafer && within 20 are_up 1
ok 'enrolment needs no reload'
controller_key=$(key_of a) && remote_agent misled wafer && within 20 said misled 'not --controller-key' && kill $!
ok 'an agent rejects a controller with another key'

job modelled.yaml 1500
first=$(submit modelled.yaml) && ends 0 "$first" && within 20 has_verified "$first" 1500 && within 20 logged "$first" Step=1500 &&
    second=$(submit --set "resume.from=$first@1200" modelled.yaml) && ends 0 "$second" && same "$(digest "$first")" "$(digest "$second")"
ok 'a remote modelled system writes and reads checkpoints and logs'

stop_all
speed=1
remote_site 127.0.0.1 "lease: $((8 + slack_s))s
program_lease: $((10 + slack_s))s" && remote_agent b wafer && remote_agent c wafer &&
    for host in a b c; do enroll --fabric net $host "$(key_of $host)" wafer; done && within 20 are_up 3 &&
    run 0 run --timeout "$patience" --systems 3 --ranks-per-system 2 sh -c 'echo $RANK/$LOCAL_RANK/$NODE_RANK/$WORLD_SIZE $MASTER_PORT' &&
    out_has '[5] 5/1/2/6' && out_has '[2] 2/0/1/6' && same "$(cut -d' ' -f3 "$folder/out" | uniq -c | awk '{ print $1 }')" 6
ok 'ranks span the hosts of a fabric and share one port'
run 1 run --timeout "$patience" --systems 3 sh -c '[ $RANK = 2 ] || exec sleep 999; echo oops >&2; exit 3' &&
    is "$(last_job)" '.exit | "\(.code)/\(.first_failure)/\(.stderr_tail[0])"' 3/2/oops
ok 'a failure on one host stops the others and is the outcome'
run 1 run --timeout "$patience" --systems 2 sh -c '. ./helpers; [ $RANK = 1 ] || exec touch early; await early; exit 4'
ok 'a job fails even if its first host has already succeeded'

# Each rank rewrites its own shard under one name. Nothing may run beside an earlier attempt.
program shards <<'END'
for old in $(cat pid.$((WAFER_ATTEMPT - 1)).* 2>/dev/null); do [ ! -d /proc/$old ] || touch overlap; done
echo $$ >pid.$WAFER_ATTEMPT.$RANK
echo "restored $WAFER_ATTEMPT:" $(cat "$D"/state/* 2>/dev/null)
mkdir -p "$D/state" && echo "r$RANK-a$WAFER_ATTEMPT" >"$D/state/$RANK" && touch wrote.$WAFER_ATTEMPT.$RANK
[ "$RANK" = 1 ] || { await wrote.$WAFER_ATTEMPT.1 && wafer ckpt announce "$D/state" --step $WAFER_ATTEMPT; }
n=0
until [ -e done ]; do echo "line $((n += 1))" && sleep 0.05; done
echo "$RANK" >"$D/final.$RANK"
END
peer() { field "$id" '.systems.allocated[1][:1]'; }
has_lines() { [ "$(wafer logs --attempt 1 --rank 1 "$id" | grep -c '] line')" -ge "$1" ]; }
is_consecutive() { wafer logs --attempt 1 --rank "$1" "$id" | awk '$4 == "line" && $5 != ++n { exit 1 }'; }
id=$(start --systems 2 ./shards) && within 30 has_verified "$id" 1 && victim=$(peer) && kill -9 "$(cat "$folder/$victim.pid")" &&
    kill_daemon && site_begin && remote_agent "$victim" wafer && within 30 are_up 3 && within 30 has_lines 100 &&
    runs_attempt "$id" 1 && is_consecutive 0 && is_consecutive 1
ok 'restarts disturb nothing, and the merged log has every line once'
kill -9 "$(cat pid.1.1)" && within 30 has_verified "$id" 2 && within 20 logged "$id" '1] restored 2: r0-a1 r1-a1' &&
    has_event "$id" 'ENDED.*rank 1 .*signal 9'
ok 'every host restores the files of all hosts'
victim=$(peer) && enroll --revoke "$victim" && within 90 has_verified "$id" 3 && has_event "$id" 'ENDED.*SYSTEM_LOST' &&
    audited "host $victim .*not enrolled" && [ ! -e overlap ]
ok 'a revoked host is cut off, and the job restarts only after its lease'
touch 'done' && ends 0 "$id" && logged "$id" '0] restored 3: r0-a2 r1-a2' && exported "$id" copy &&
    same "$(cat copy/state/* copy/final.* | xargs)" 'r0-a3 r1-a3 0 1'
ok 'the newest version of each file is kept, with the final files of all hosts'
finish
