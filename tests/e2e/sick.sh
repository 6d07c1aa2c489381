#!/bin/sh
# The menu of faults with real processes: each is asked for by hand under a job, which gets over it with the
# result of an undisturbed run, and says what it was.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh has what is missing here, and uses the rest
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

speed=2000 begin sick
job "$folder/a.yaml" 20000 1 2000 # for some seconds, which a slow machine takes to do something to it
job "$folder/short.yaml" 6000
run 0 submit --wait "$folder/a.yaml" && run 0 submit --wait "$folder/short.yaml"
ok 'undisturbed runs, to compare with'
undisturbed=$(digest 1) undisturbed_short=$(digest 2)

# strike JOB FAULT [FLAG...]: under a new job, $id, on $system, in the middle of its steps.
strike() {
    id=$(catch_new is_under_way 700 "$folder/$1.yaml") || return 1
    shift
    system=$(field "$id" '.systems.allocated[0]')
    run 0 system fault "$system" "$@"
    go_on
}

# passes FAULT EVENT [COMMAND]: the fault lasts until it has done its work, however long that takes here,
# and the command is true.
passes() {
    strike a "$1" && within 20 has_event "$id" "$2" && within 20 "${3:-true}" &&
        within 10 wafer -q system heal "$system" &&
        run 0 wait --timeout "$patience" "$id" && is "$id" .state SUCCEEDED && same "$(digest "$id")" "$undisturbed"
    ok "$1: $2, and the undisturbed result"
}

passes crash=2 'SYSTEM_FAILED.*crashed'
passes hang 'SYSTEM_HUNG.*no step'
[ "$(field "$id" .faults.detect_s)" -ge 14 ]
ok 'and the time until it was noticed is told as that'
passes flap 'SYSTEM_FAILED.*crashed'
passes starve 'INPUT_LOST.*all input workers'
passes duplicate-shard 'DATA_SHARD.*repeated'
passes missing-shard 'DATA_SHARD.*skipped'
begins_again() { [ "$(field "$id" .attempt)" -ge 2 ]; } # a system that was healed is as good as others
passes bug 'PROGRAM.*signal 11' begins_again
wafer -o json report "$id" | jq -c '[.items[0].attempts[].systems[0]]' >"$folder/out"
[ "$(jq '.[0] != .[1]' "$folder/out")" = true ]
ok 'and the program was tried on another system next (F15)'
passes store-full 'storage is full'
passes store-corrupt CORRUPT
passes restart HOST_RESTARTED
within 10 answers
ok 'a host that was restarted is back'

job "$folder/long.yaml" 600000
says() { wafer -o json system show "$1" | jq -r .item.reason | grep -q "$2"; }
strike long slow=3 && within 10 says "$system" 'steps take 3 times as long as expected'
ok 'a slow system is said to be slow'
within 10 has_event "$id" 'SYSTEM_SLOW' && within 20 runs "$id" &&
    [ "$(field "$id" '.systems.allocated[0]')" != "$system" ]
ok 'and its job leaves it after a save'
run 0 cancel --now "$id" && run 0 system heal "$system"

strike long unkillable && run 0 cancel --now "$id" && within 20 is "$id" .state CANCELLED
ok 'what does not stop is cancelled all the same'
says "$system" 'powered off'
ok 'by switching off its system, which says so'
run 0 system heal "$system" && within 10 all_free && within 10 says "$system" null
ok 'until it is healed'
wafer events --limit 10000 | grep -q "$system: injected fault unkillable"
ok 'what was done is on record'
stop_all

begin storm --faults 500
is_down() { wafer -o json system ls | jq -e '[.items[] | select(.state == "DOWN")] | length > 0' >"$folder/out"; }
within 40 is_down
ok 'with --faults systems fail by themselves'
stop_all

# Random faults depend on the date. For two kinds, wafer-system(1) promises no undisturbed result: one system alone
# cannot detect a small outlier, and a bug fails on every system of the host. A restart ends the agent, and this site has
# no service manager to start it again.
mkdir "$folder/state" "$folder/vault"
rates='[{kind: OUTLIER, per_1000_days: 0}, {kind: BUG, per_1000_days: 0}, {kind: RESTART, per_1000_days: 0}]'
{ speed=3000 site_places && echo "pools: [{name: wafer, platform: cs3, faults: {factor: 500, rates: $rates}}]"; } >"$folder/site.yaml"
site_begin && site_systems --site "$folder/site.yaml" --seed 7 --pool wafer=cs3:6:s && within 40 is_down &&
    stormy=$(submit "$folder/short.yaml") && run 0 wait --timeout "$patience" "$stormy" &&
    { has_event "$stormy" 'skipping batches' || same "$(digest "$stormy")" "$undisturbed_short"; }
ok 'under random faults a job ends with the undisturbed result, unless it had to leave out batches, which is on record'
kill "${simulators# }" && wait "${simulators# }"
simulators=''
stop_all
rm -r "$folder/state" "$folder/vault" "$folder/wafersim.log"

# Two hosts. Each second of the lease is five minutes of cluster time.
speed=300 lease_s=$((5 + slack_s))
mkdir "$folder/state" "$folder/vault"
{ site_places && printf 'lease: %ss\npools:\n  - {name: wafer, platform: cs3}\n' $lease_s; } >"$folder/site.yaml"
site_begin && site_systems --pool wafer=cs3:1:a && site_systems --host h2 --pool wafer=cs3:1:b && within 20 are_up 2
ok 'two hosts with a system each'
job "$folder/wide.yaml" 100000000
on() { field "$1" '.systems.allocated[0]'; }
is_cut() { [ "$(grep -c 'disconnected this host' "$folder/wafersim.log")" = "$1" ]; } # is_cut TIMES
is_back() { [ "$(grep -c 'registered with the controller: ' "$folder/wafersim.log")" = "$1" ]; }
id=$(submit "$folder/wide.yaml") && within 20 has_reached "$id" 100 && first=$(on "$id") &&
    run 0 system fault "$first" partition --for 2m && within 10 is_cut 1 && within 10 is_back 3 &&
    reached=$(field "$id" .progress.step) && within 20 has_reached "$id" $((reached + 100)) && is "$id" .attempt 1
ok 'a host that is cut off for less than its lease keeps its job'
run 0 system fault "$first" partition --for "$((12 * lease_s))m" && within 20 is "$id" .attempt 2 && [ "$(on "$id")" != "$first" ] &&
    has_event "$id" SYSTEM_LOST && grep -q 'the lease ends; jobs stopped: 1' "$folder/wafersim.log"
ok 'one that is cut off for longer has stopped it, and it goes on elsewhere'
within 30 are_up 2 && reached=$(field "$id" .progress.step) && within 20 has_reached "$id" $((reached + 100)) && is "$id" .attempt 2
ok 'where it stays when the host is back'
finish
