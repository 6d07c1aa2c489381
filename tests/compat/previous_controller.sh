#!/bin/sh
# A site of the previous release is upgraded while its jobs run, with the agents first.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # the libraries have the variables; jobs expand their own
release=$("$(dirname "$0")/build_releases.sh" --last)
. "$(dirname "$0")/releases_lib.sh"

install_release "$old" && start_controller && start_agent && first=$(start ./training) && second=$(start ./training) &&
    has_step_100 "$first" && has_step_100 "$second"
ok "two trainings run under $release"
rm -f "$folder"/documents/* # old clients print fewer keys than the current schemas require

install_release "$current" && restart_agent && run 0 -o json system ls &&
    same "$(jq -c '.items[0].missing_capabilities - ["confinement", "network-filter", "job-limits", "owner-exclusion"]' "$folder/out")" '[]'
ok 'the new agent has every capability that the controller knows, apart from those of its host'
run 0 requeue "$second" && within 60 is "$second" ' | .state == "RUNNING" and .attempt == 2' true &&
    third=$(start ./training) && has_step_100 "$third" &&
    run 0 run --timeout "$patience" --init-from "$first@100" -- sh -c 'test -s "$WAFER_BASE_MODEL"'
ok 'it starts and resumes programs for that controller'
touch "$folder/go" && has_plain_weights "$first" 1 && has_plain_weights "$second" 2 && has_plain_weights "$third" 1
ok "they end with a plain run's weights"
names() { wafer ls -o name "$@" | xargs; }
is_old() { same "$(names --older-than 1s --name 'lr-*')" "$1"; }
one=$(start --name lr-1 --hold true) && two=$(start --name lr-2 --hold true) && run 0 cancel "$one" &&
    same "$(names --all --name 'lr-*')" "$two $one" && same "$(names --name lr-2)" "$two" &&
    same "$(wafer -o json ls --all --name 'lr-*' --limit 1 | jq .total)" 2 &&
    within 10 is_old "$one" && run 0 cancel 'lr-*' && is lr-2 .state CANCELLED
ok 'the client applies the filters that this controller lacks'
ln -s "$top_builddir/wafer" sbatch && ln -s "$top_builddir/wafer" sacct &&
    given=$(./sbatch --parsable -H -J 'my run' --wrap true) && run 0 cancel "$given"
ok 'it records a batch job whose given name differs from its name'

rm "$folder/go" && fourth=$(start ./training) && has_step_100 "$fourth" && restart_controller && touch "$folder/go" &&
    has_plain_weights "$fourth" 1
ok 'so does one that runs through the upgrade of the controller'
same "$(./sacct -nX -S now-1day -o JobID --name 'my run' | xargs)" "$given"
ok 'the upgrade has indexed the given name'
finish
