#!/bin/sh
# The pilots of release 0.5.0 keep their verdicts, unless it dropped a cost. record_pilots.sh describes them.
# shellcheck disable=SC1091,SC2154
. "$(dirname "$0")/lib.sh"
. "$top_srcdir/tests/pilot/lib.sh"
speed=1
unpack 0.5.0-pilots && start_controller
ok 'the controller opens the state'

outcome() { plain_jq -c '[.verdict, [.checks[].result], .candidate.compared_cost, .serving.candidate.cost_per_month]' <"$1"; }
for name in imported cheap dear flaky short; do
    run 0 -o json pilot report "$name" && same "$(outcome "$folder/out")" "$(outcome "$folder/released/$name")"
    ok "pilot $name keeps its verdict, checks and cost"
done
same "$(jq -r .verdict "$folder/released/fee")" APPROVE &&
    reports fee '.verdict == "REJECT" and .serving.candidate.cost_per_month > 20000'
ok 'an API that was approved without its monthly fee is now rejected'
finish
