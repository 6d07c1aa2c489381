#!/bin/sh
# Faults of systems, moves between pools and the program lease.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

lease_s=$((2 + slack_s / 3)) program_lease_s=$((12 + slack_s))
site_with "lease: ${lease_s}s
program_lease: ${program_lease_s}s"
program waits <<'END'
echo $$ >"pid.$WAFER_JOB_ID.$WAFER_ATTEMPT"
echo "attempt $WAFER_ATTEMPT in $WAFER_POOL"
exec sleep 999
END
reaches() { within 60 logged "$id" "attempt $1 in $2" && { [ "$1" = 1 ] || is_gone "$(cat "pid.$id.$(($1 - 1))")"; }; }
system() { field "$id" '.systems.allocated[0]'; }

id=$(start --fallback gpu --set 'retry={max: 99, backoff: {first: 1s, max: 1s}}' ./waits) && reaches 1 wafer &&
    run 0 fallback "$id" && reaches 2 gpu && run 0 return "$id" && reaches 3 wafer
ok 'fallback and return move a program'
drained=$(system) && run 0 system drain "$drained" && runs_attempt "$id" 3 && run 0 requeue "$id" && reaches 4 wafer &&
    [ "$(system)" != "$drained" ]
ok 'a drained system keeps its program and gets no new one'
hung=$(system) && run 0 system fault "$hung" hang && reaches 5 wafer && has_event "$id" "SYSTEM_HUNG.*$hung"
ok 'a hung system is detected and left'
run 0 system fault "$(system)" partition --for "$((2 * lease_s))s" && within 30 has_event "$id" HOST_HEARD && runs_attempt "$id" 5
ok 'a partition longer than the ordinary lease disturbs nothing'
run 0 system fault "$(system)" partition --for "$((program_lease_s + 2 * lease_s))s" && reaches 6 wafer && has_event "$id" SYSTEM_LOST
ok 'a partition longer than the program lease ends the attempt'
run 1 run --set program.hang_timeout=1s --set 'retry.never=[SYSTEM_HUNG]' sleep 999 && is "$(last_job)" .cause SYSTEM_HUNG
ok 'hang_timeout ends a program without progress'

# Without an agent, the supervisor must stop the job before the controller gives it up.
kill -9 "${simulators# }"
within 60 is "$id" .state PENDING && is_gone "$(cat "pid.$id.6")"
ok 'a program is dead before the controller requeues it'
finish
