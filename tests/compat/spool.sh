#!/bin/sh
# An older agent kept each checkpoint report in the file `saved` of the attempt's spool. A restarted agent repeats them.
# shellcheck disable=SC1091,SC2034,SC2154 # the library has the variables
. "$(dirname "$0")/lib.sh"
cp -R "$top_srcdir/policies" "$folder" && sed -i "s/uids: \[0\]/uids: [$(id -u)]/" "$folder/policies/roles.yaml" || exit 99
speed=1

# A CheckpointReport after its length: the job, the fence, the step 7, the kind FAILED and a detail.
failed_report() { # JOB.TERM.EPOCH
    echo "$1" | python3 -c 'import sys
job, term, epoch = map(int, input().split("."))
report = bytes([8, job, 18, 4, 8, term, 16, epoch, 24, 7, 32, 2, 66, 13]) + b"disk was full"
sys.stdout.buffer.write(bytes([len(report)]) + report)'
}
start_agent() { start_systems --spool "$folder/spool"; }
has_report() { wafer events "$id" | grep -q 'disk was full'; }

start_controller && start_agent && id=$(start sh -c "until [ -e '$folder/go' ]; do sleep 0.1; done") &&
    within 30 is "$id" .state RUNNING && stop_agent && attempt=$(ls "$folder/spool/attempts") &&
    failed_report "$attempt" >"$folder/spool/attempts/$attempt/saved" && start_agent && within 30 has_report
ok 'the controller gets the report'
touch "$folder/go" && succeeds "$id" && is "$id" .attempt 1
ok 'the program finishes in its first attempt'
finish
