#!/bin/sh
# An urgent job stops others, which go on afterwards from what they saved: on real processes, with a kill of
# the controller in between.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh has what is missing here, and uses the rest
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

speed=300 # who is stopped has the time to save: fifteen minutes are three seconds
mkdir "$folder/state" "$folder/vault" "$folder/policies"
cp "$top_srcdir/policies/roles.yaml" "$folder/policies"
rules() { # rules SERIAL LINE
    printf 'apiVersion: wafer/v1\nkind: Scheduling\nserial: %s\n%s\n' "$1" "$2" >"$folder/policies/scheduling.yaml"
}
{
    site_places
    echo "policies_dir: $folder/policies"
    echo 'pools: [{name: wafer, platform: cs3}]'
} >"$folder/site.yaml"

rules 1 'preempt: {by: p3, of: p1}'
"$top_builddir/waferd" --config "$folder/site.yaml" --check-config >"$folder/out" 2>&1
[ $? -eq 78 ] && out_has 'must be a higher priority'
ok 'rules the wrong way round are refused'
rules 1 ''
site_begin
ok 'the controller starts'
site_systems --pool wafer=cs3:4
within 20 are_up 4
ok 'and its systems'

job "$folder/long.yaml" 40000 1 3000
job "$folder/short.yaml" 2000
low=$(submit --priority p3 --systems 2 "$folder/long.yaml") &&
    middle=$(submit --priority p2 --systems 2 "$folder/long.yaml") &&
    within 20 has_reached "$low" 400 && within 20 has_reached "$middle" 1
ok 'two jobs have all systems'
child=$(submit --after "afterok:$low" "$folder/short.yaml") && is "$child" .reason.code Dependency
ok 'and a third waits until the first has succeeded'
urgent=$(submit --priority p1 --systems 2 "$folder/short.yaml") && is "$urgent" .reason.code Resources
ok 'nobody is stopped for another unless the rules say so'
rules 2 'preempt: {by: p1, of: p3}' && kill -HUP "$daemon" && within 10 has_event "$low" PREEMPTED
ok 'by a reload they do'
kill -9 "$daemon" && wait "$daemon" 2>/dev/null
site_begin
ok 'the controller is killed while the other is being stopped'
run 0 wait "$urgent" && run 0 events "$low" && out_has "for job $urgent, which has a higher priority" &&
    same "$(field "$middle" .attempt)" 1
ok 'the urgent job runs to its end; who was less urgent than it, and not enough so, is left alone'
within 20 runs "$low" && run 0 show "$low" --attempts && out_has PREEMPTED &&
    [ "$(field "$low" '.steps_lost')" -lt 300 ]
ok 'who was stopped goes on, from what it saved'
is "$child" .state PENDING && is "$child" .reason.code Dependency
ok 'to stop when asked is no success: who waits for that still does (B16)'
same "$(wafer -o json report "$low" | jq '[(.items // [.item])[0].attempts[] | select(.cause == "PREEMPTED")] | length')" 1
ok 'once'
run 0 wait --timeout "$patience" "$low" "$middle" "$child"
ok 'all succeed in the end, and after them who waited for that'
finish
