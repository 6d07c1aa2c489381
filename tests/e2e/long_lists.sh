#!/bin/sh
# Filters, totals and sorting cover all jobs, also those beyond one response.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh defines and uses these
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

job "$folder/job.yaml" 300
listed() { wafer -o json ls "$@" | jq -c '[.total, .truncated, [.items[].id]]'; }

begin lists && run 0 submit --wait --set "labels={run: \"it's\", team: a}" "$folder/job.yaml" &&
    run 0 submit --hold --array 1-12000 --set 'labels={team: ab}' "$folder/job.yaml" && run 0 cancel -y 2 &&
    run 0 submit --hold --array 1-2500 "$folder/job.yaml" &&
    run 0 submit --hold --name zulu --set 'labels={team: a}' "$folder/job.yaml"
ok 'one successful job is followed by 12,000 cancelled and 2,501 held ones'
same "$(listed --state SUCCEEDED)" '[1,false,[1]]' && same "$(listed --state CANCELLED -n 1)" '[12000,true,[12001]]' &&
    same "$(listed --all --queue gpu)" '[0,false,[]]'
ok 'filters on state and queue give exact totals'
same "$(listed --all --label team=a)" '[2,false,[14502,1]]' && same "$(listed --all --label team=ab -n 1)" '[12000,true,[12001]]' &&
    same "$(listed --all --label team=a --label "run=it's")" '[1,false,[1]]' && same "$(wafer ls -o name --label team=a)" 14502
ok 'labels match exactly, in active and ended jobs'
same "$(listed --all --since 1000d -n 0)" '[14502,true,[]]' && same "$(listed --all --since 2199-01-01)" '[0,false,[]]'
ok '--since counts all jobs'
same "$(listed --all --sort id -n 2)" '[14502,true,[1,2]]' && same "$(listed --sort -name -n 1)" '[2501,true,[14502]]'
ok '--sort considers all jobs'
run 0 ls --all -o name --limit 20000 && same "$(wc -l <"$folder/out") $(sort -u "$folder/out" | wc -l)" '14502 14502'
ok '--limit reaches beyond one response, and lists each job once'
run 0 queue stop wafer && run 0 release 12002 && same "$(listed --state PENDING -n 0)" '[2500,true,[]]' &&
    run 0 hold 12002 && same "$(listed --state HELD -n 0)" '[2501,true,[]]'
ok 'release and hold have reached every task of a large array when they return'
finish
