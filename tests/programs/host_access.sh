#!/bin/sh
# What the controller refuses to an agent: another host's name and systems, and the checkpoints and logs of other jobs.
# tests/peers/scripted_agent sends the wrong requests. Slurm's commands are stand-ins.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

# sends STATUS NAME KEY STEP...: as the host NAME, with the key file of the host KEY.
sends() {
    wanted=$1 name=$2 key=$3
    shift 3
    "$top_builddir/tests/peers/scripted_agent" "$listen" "$controller_key" "$name" "$folder/$key.key" "$@" >"$folder/out" 2>"$folder/err"
    status=$?
    [ "$status" = "$wanted" ]
    checked "as $name, $*: wanted exit status $wanted, found $status"
}
registration() { echo "{report: {host: $1, boot_id: ${3-first}, time_us: 0, registration: true, ${2-}}}"; } # HOST [KEYS [BOOT_ID]]
system() { echo "systems: [{name: '$1', pool: ${2-wafer}, platform: cs3, state: UP}]"; }
request() { # KIND JOB PLACE [KEYS]
    echo "vault {kind: $1, job: $2, $3, first_shard: 0, bytes: 4, attempt: 1, offset: 0, text: '$forged', first: true, ${4-}}"
}
piece() { echo "piece: {$1, member: 0, number: 0, bytes: 4}"; } # PLACE
# stored JOB PATTERN AWK: print fields of the name of one of the job's pieces.
stored() { find "$folder/vault/ckpt/$1/pieces" -name "$2" | head -n 1 | sed 's|.*/||' | awk -F. "{ print $3 }"; }
place_of() { stored "$1" "$2" '"term: " $1 ", epoch: " $2 ", step: " $3'; }
piece_of() { stored "$1" "$2" '"piece: {term: " $1 ", epoch: " $2 ", step: " $3 ", member: " $4 ", number: " $5 ", bytes: " $6 "}"'; }
files_of() { find "$folder/vault/ckpt" -type f -path "*/ckpt/$1/*" -exec cksum {} + | sort && echo "forged: $(grep -rl forged "$folder/vault")"; }
systems() { wafer -o json system ls | jq -c '[.items[] | [.name, .host, .pool]]'; }
forged=$(echo forged | od -An -tx1 | tr -d ' ')

# vault_refuses HOST KIND JOB PLACE [KEYS]: the host gets no data, and the job's files stay as they are.
vault_refuses() {
    host=$1 before=$(files_of "$3")
    shift
    sends 1 "$host" "$host" ${first_step:+"$first_step"} "$(request "$@")" && err_has 'this host has no attempt that may use this part of the vault' &&
        ! grep -qv '^term: ' "$folder/out" && same "$(files_of "$2")" "$before"
}
first_step=

mkdir slurm && (
    cd slurm && echo 'echo "main*|infinite"' >sinfo && echo : >sacct && echo 'sed -i "/|$1|/s/RUNNING/CANCELLED/" "${0%/*}/jobs"' >scancel &&
        echo 'cat "${0%/*}/jobs"' >squeue && touch jobs && cat >sbatch <<'END' && sed -i '1i#!/bin/sh' s* && chmod +x s*
cd "${0%/*}" && id=$(($(wc -l <jobs) + 1)) && sed -n "s/.* W_KEY='\([0-9a-f]*\)'.*/\1/p" >new && chmod 600 new && mv new "../../slurm$id.key"
for word; do case $word in --job-name=*) echo "${word#*=}|$id|RUNNING|node|UNLIMITED|UNLIMITED|None" >>jobs ;; esac; done
echo "$id"
END
)
listen=127.0.0.1:$(free_port)
cat >"$folder/site.yaml" <<END
$(site_places)
remote: {listen: '$listen', hosts_dir: $folder/hosts}
lease: 10m
program_lease: 10m
pools:
- {name: wafer, platform: cs3}
- {name: gpu, platform: h100x8, backend: slurm, slurm: {nodes: 1, agent: /bin/false, poll: 1s, env: {PATH: '$PWD/slurm:/usr/bin:/bin'}}}
END
mkdir code && program code/saver <<'END'
echo weights >"$WAFER_CKPT_DIR/model" && wafer ckpt announce "$WAFER_CKPT_DIR/model" --step 5 && echo saved && exec sleep 9999
END
cp helpers code
start_on() { (cd code && start --snapshot --set "systems={count: 1, names: [${1}1]}" ./saver); }
has_saved_all() { has_verified "$1" 5 && logged "$1" 'stored .* as checkpoint'; }
trap 'wafer -q cancel --yes --now --all 2>/dev/null; wafer -q wait --timeout "$patience" "${own-1}" "${other-2}" 2>/dev/null; clean' EXIT
site_begin && controller_key=$(enroll) && for host in a b; do remote_agent $host wafer && enroll $host "$(key_of $host)" wafer; done &&
    sends 1 c c '{}' && key_of_c=$(sed 's/.*wafer-enroll c \([0-9a-f]*\).*/\1/' "$folder/err") && enroll c "$key_of_c" wafer &&
    within 20 are_up 3 && own=$(start_on a) && other=$(start_on b) && within 60 has_saved_all "$own" && within 60 has_saved_all "$other" &&
    mine=$(place_of "$own" '*.5.0.0.*') theirs=$(place_of "$other" '*.5.0.0.*') && later="${theirs%5}6" &&
    sends 0 a a "$(request LOG_LENGTH "$own" "$mine")" "$(request PIECE_WRITE "$own" "${mine%5}6" "$(piece "${mine%5}6")")"
ok "a host may use the vault for its own job"
after_failure= # the other cases need only these two jobs

vault_refuses a WRITE "$other" "$later" && vault_refuses a PIECE_WRITE "$other" "$later" "$(piece "$later")"
ok "a host cannot add to the checkpoints of another host's job"

stale=$(echo "${mine%5}7" | sed 's/epoch: [0-9]*/epoch: 99/') && vault_refuses a PIECE_WRITE "$own" "$stale" "$(piece "$stale")" &&
    stale=$(echo "${mine%5}7" | sed 's/term: [0-9]*/term: 99/') && vault_refuses a PIECE_WRITE "$own" "$stale" "$(piece "$stale")"
ok 'a host cannot write for another epoch or term of its own job'

vault_refuses a PIECE_READ "$other" "$theirs" "$(piece_of "$other" '*.5.0.0.*')" && vault_refuses a READ "$other" "$theirs"
ok "a host cannot read another job's checkpoint"

vault_refuses a PIECE_READ "$other" "$(place_of "$other" '0.*')" "$(piece_of "$other" '0.*')" &&
    sends 0 b b "$(request PIECE_READ "$other" "$(place_of "$other" '0.*')" "$(piece_of "$other" '0.*')")" && [ -s "$folder/out" ]
ok "only the job's own host can read its code snapshot"

vault_refuses a DELETE_UNCOMMITTED "$other" "$theirs"
ok "a host cannot delete another job's uploads"

vault_refuses a LOG_WRITE "$other" "$theirs" && vault_refuses a LOG_LENGTH "$other" "$theirs"
ok "a host cannot write or measure another job's log"

before=$(files_of "$other") && sends 1 b c "$(request PIECE_WRITE "$other" "$later" "$(piece "$later")")" &&
    err_has 'the vault closed the connection' && same "$(files_of "$other")" "$before"
ok "the vault does not accept a host's name with another key"

# host_is_refused MESSAGE STEP: the refusal is audited, and no system changes.
is_audited() { wafer events | grep -q -e "REFUSED.*host c .*$1"; }
host_is_refused() { before=$(systems) && sends 1 c c "$2" && err_has "$1" && within 20 is_audited "$1" && same "$(systems)" "$before"; }

host_is_refused 'it reports under another name' "$(registration d "$(system d1)")"
ok 'a host cannot register under another name'

host_is_refused 'system b1 belongs to host b' "$(registration c "$(system b1)")" && runs_attempt "$other" 1
ok "a host cannot take another host's system"

host_is_refused 'it reports an invalid name' "$(registration c "$(system '../c1')")"
ok 'a host cannot add a system with an invalid name'

enroll --fabric net c "$key_of_c" wafer &&
    host_is_refused 'or --groups within a fabric' "$(registration c "$(system c1), groups: [{workers: 1}]")"
ok 'a host in a fabric cannot define groups'

sends 0 b b "$(request LOG_LENGTH "$other" "$theirs")" &&
    sends 0 c c "$(registration c)" "{log: {job: $other, fence: {${theirs%, step*}}, attempt: 1, offset: $(cat "$folder/out"), text: '$forged'}}" &&
    logged "$other" saved && ! logged "$other" forged
ok "a host cannot add lines to another job's log"

can_switch_user() { [ "$(id -u)" = 0 ] && command -v setpriv >/dev/null; }
as_stranger() { ASAN_OPTIONS=$quick_asan setpriv --reuid 61235 --regid 61235 --clear-groups "$folder/wafer" "$@" </dev/null 2>"$folder/err"; }
if can_switch_user; then
    # The socket's mode is the first protection. The controller also checks who connects.
    cp "$top_builddir/wafer" "$folder/wafer" && chmod 711 "$folder" && chmod 666 "$folder/agent.sock" &&
        { (WAFER_SOCKET=$folder/agent.sock && as_stranger ls); same $? 69; } &&
        ! err_has 'this socket is for agents' && within 20 grep -q 'of uid 61235 was rejected as an agent' "$folder/waferd.log"
    ok 'another user cannot connect to the socket of the agents'
else
    true
    ok 'another user on the socket of the agents # SKIP needs root and setpriv'
fi

# ---- agents in Slurm: two jobs use the same slot, one after the other ----

slot=gpu-slot1
begins() { within 60 test -e "$folder/$1.key" && sends 0 $slot "$1" "$(registration $slot)" start && fence=$(cat "$folder/out"); }
earlier=$(start --queue gpu true) && begins slurm1 && earlier_fence=$fence &&
    sends 0 $slot slurm1 "$(registration $slot)" "$(request LOG_WRITE "$earlier" "$fence, step: 0" | sed "s/$forged/6f6b0a/")" \
        "{ended: {job: $earlier, fence: {$fence}, time_us: 0, cause: FINISHED, step: 0, started: true}}" &&
    ends 0 "$earlier" && id=$(start --queue gpu true) && begins slurm2 &&
    sends 1 $slot slurm1 "$(registration $slot)" start && err_has 'this host is not enrolled' && [ ! -s "$folder/out" ] && is "$id" .state STARTING
ok 'the key of a Slurm job is not accepted once the slot has the next job'

cp "$folder/slurm2.key" "$folder/$slot.key" && first_step=$(registration $slot) && vault_refuses $slot LOG_WRITE "$earlier" "$earlier_fence, step: 0"
ok 'an agent in Slurm cannot write the log of the earlier job in its slot'

sends 0 $slot slurm2 "$first_step" "{log: {job: $earlier, fence: {$earlier_fence}, attempt: 1, offset: 3, text: '$forged'}}" &&
    logged "$earlier" ok && ! logged "$earlier" forged
ok 'an agent in Slurm cannot add lines to that log'

before=$(systems) && sends 1 $slot slurm2 "$(registration b)" && err_has 'it reports under another name' && same "$(systems)" "$before"
ok 'an agent in Slurm cannot report under another name'

sends 1 $slot slurm2 "$(registration $slot '' second)" start && err_has 'the attempt of this agent has ended' && [ ! -s "$folder/out" ] &&
    sends 0 $slot slurm2 "$(registration $slot)" start "{ended: {job: $id, fence: {$fence}, time_us: 0, cause: FINISHED, step: 0, started: true}}" && ends 0 "$id"
ok "a second agent with the key of a Slurm job does not get the job's start order"

id=$(start --queue gpu --hold --set retry.max=0 true) && stop_all && sed -i 's/nodes: 1,/& users: [daemon],/' "$folder/site.yaml" && site_begin &&
    run 0 release "$id" && within 60 has_event "$id" "owner is not in the .users. of this Slurm pool" && same "$(wc -l <slurm/jobs)" 2
ok 'a job is not submitted to Slurm after its owner was removed from the users of the pool'

# slurmrestd would run a job without a user name as the token's user. Its stand-in serves files, and logs each request.
if can_switch_user; then
    for version in $(seq 36 50); do mkdir -p "rest/slurm/v0.0.$version" && echo '{"partitions": []}' >"rest/slurm/v0.0.$version/partitions"; done
    port=$(free_port)
    python3 -m http.server --bind 127.0.0.1 --directory rest "$port" >/dev/null 2>rest.log &
    simulators="$simulators $!"
    (umask 077 && echo secret >token) && run 0 cancel --yes "$id" && stop_all &&
        echo "- {name: rest, platform: h100x8, backend: slurm, slurm: {url: 'http://127.0.0.1:$port', token: $PWD/token, nodes: 1, poll: 1s}}" >>"$folder/site.yaml" &&
        site_begin && id=$(cd / && as_stranger run -q --detach --queue rest true) &&
        within 60 has_event "$id" "Slurm needs a user name" && ! grep -q POST rest.log
    ok 'a job whose owner has no user name is not submitted to slurmrestd'
else
    true
    ok 'an owner without a user name # SKIP needs root and setpriv'
fi
finish
