#!/bin/sh
# on_lost_contact: continue. WAFERD_OUTAGE_S lengthens the outage.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

program train <<'END'
echo $$ >"pid.$WAFER_JOB_ID.$RANK" && await "go.$WAFER_JOB_ID"
echo "weights $RANK" >"$D/model.$RANK"
exit "${1:-0}"
END
printf '#!/bin/sh\necho "$1" >>%s/fenced && test -e %s/off."$1"\n' "$PWD" "$PWD" >fence && chmod +x fence
has_exited() { [ -s "pid.$1.0" ] && is_gone "$(cat "pid.$1.0")"; }
running() { job=$(start --launch per_rank "$@") && within 30 test -s "pid.$job.0" && within 30 runs "$job" && echo "$job"; }
has_come() { [ "$(date +%s)" -ge "$1" ]; }
host_of() { field "$1" '.systems.allocated[0][:1]'; }
signal_agent() { kill "-$2" "$(cat "$folder/$1.pid")"; }
brief='' returned_at='' gang='' failing='' steady='' stopping='' limited='' fenced='' dead='' restarted=''

remote_site 127.0.0.1 "lease: $((6 + slack_s))s
program_lease: $((6 + slack_s))s
on_lost_contact: continue
fence_command: [$PWD/fence]" &&
    for host in a b c d e f g; do remote_agent $host wafer && enroll --fabric net $host "$(key_of $host)" wafer; done &&
    within 30 are_up 7 && gang=$(running --systems 2 ./train) && failing=$(running ./train 3) && steady=$(running ./train) &&
    stopping=$(running --set program.on_lost_contact=stop ./train) && restarted=$(host_of "$steady") &&
    brief=$(running ./train) && limited=$(running --time "$((12 + slack_s))s" ./train) && kill_daemon && touch "go.$brief" && within 30 has_exited "$brief" &&
    returned_at=$(($(date +%s) + 20 + slack_s)) && within 30 has_exited "$stopping" && within 30 has_exited "$limited"
ok 'without a controller, a program stops at its time limit, or at its lease if it asks to'
signal_agent "$restarted" KILL && sleep "${WAFERD_OUTAGE_S:-1}" && remote_agent "$restarted" wafer && ! has_exited "$gang" &&
    touch "go.$gang" "go.$failing" "go.$stopping" && within 30 has_exited "$gang" && within 30 has_come "$returned_at" && site_begin && ends 0 "$gang" &&
    is "$gang" .attempt 1 && within 30 has_verified "$gang" 0 && exported "$gang" out && same "$(cat out/model.* | xargs)" 'weights 0 weights 1'
ok 'a job on two hosts finishes during the outage, and its files are stored afterwards'
ends 1 "$failing" && is "$failing" .exit.code 3 && within 30 is "$limited" .state TIMEOUT && ends 0 "$stopping" && runs_attempt "$steady" 1
ok 'the other outcomes are recorded'
ends 0 "$brief" && [ "$(date -d "$(field "$brief" .ended_at)" +%s)" -lt "$returned_at" ]
ok 'a job does not pay for the time in which it waits to store its files'

fenced=$(running ./train) && dead=$(running ./train) && touch "off.$(host_of "$fenced")" &&
    for job in "$fenced" "$dead"; do signal_agent "$(host_of "$job")" KILL && kill -9 "$(cat "pid.$job.0")"; done &&
    signal_agent "$restarted" STOP && within 90 runs_attempt "$fenced" 2 && has_event "$fenced" 'ENDED.*fence_command'
ok 'a job restarts once fence_command succeeds'
within 30 grep -qx "$(host_of "$dead")" fenced && runs_attempt "$dead" 1 && has_event "$dead" 'JOB_WARNING.*out of contact' &&
    run 0 explain "$dead" && out_has '--dead' && run 2 system rm --hosts "$(host_of "$dead")" &&
    run 0 system rm --dead --hosts "$(host_of "$dead")" && within 60 runs_attempt "$dead" 2
ok 'otherwise it waits and names the remedies, until an operator declares the host dead'
signal_agent "$restarted" CONT && touch "go.$steady" && ends 0 "$steady" && is "$steady" .attempt 1
ok 'a host that returns keeps its attempt'
touch "go.$fenced" "go.$dead" && ends 0 "$fenced" && ends 0 "$dead"
ok 'the restarted jobs finish'
finish
