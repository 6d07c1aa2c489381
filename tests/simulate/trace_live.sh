#!/bin/sh
# A live controller runs jobs with dependencies, a quota and preemption. Its own sacct then gives the same mean wait in a simulation.
# shellcheck disable=SC1091,SC2154,SC2034 # lib.sh has the variables
. "$top_srcdir/tests/simulate/lib.sh"

speed=300
scheduling policies 'qos: {urgent: p1, low: p3}
preempt: {by: p1, of: p3}
quotas: [{project: nlp, systems: 3}]'
cp "$top_srcdir/policies/roles.yaml" policies
{ site_places && echo "policies_dir: $folder/policies" && echo 'pools: [{name: gpu, platform: h100x8}]'; } >site.yaml
site_begin && site_systems --pool gpu=h100x8:6 && within 20 are_up 6
ok 'the site starts'

# add PROJECT PRIORITY SYSTEMS MINUTES OPTION...: the input rate makes a step take six seconds. Prints the ID.
cat >small.yaml <<END
{apiVersion: wafer/v1, kind: Job, name: small, checkpoint: {every: 1d}, workload: {model: {layers: 1, hidden: 64, heads: 1},
 batch: 60, steps: 1, input: {sequences_per_s: 10}}}
END
add() {
    project=$1 priority=$2 systems=$3 minutes=$4 && shift 4
    submit --set project="$project" --priority "$priority" --systems "$systems" --set workload.steps=$((minutes * 10)) \
        --limit $((minutes * 2 + 20))m "$@" small.yaml
}
# round NUMBER: eleven jobs. The urgent ones come when the scavengers fill the pool.
# It begins with a pause, because a trace cannot show that its submissions waited for the end of the previous round.
round() {
    first=$(add vision p3 3 $((40 + $1)) --begin now+10minutes) && second=$(add speech p3 3 35 --after "afterstart:$first") &&
        within 60 runs "$first" && within 60 runs "$second" &&
        parent=$(add nlp p2 2 20) && add nlp p2 2 $((10 + 3 * $1)) && add nlp p2 1 15 &&
        child=$(add vision p2 2 12 --after "$parent") && add vision p2 4 8 --after "$child" &&
        add speech p2 1 25 && add speech p2 5 10 && within 60 has_reached "$first" 100 &&
        urgent=$(add vision p1 2 10) && within 60 has_reached "$urgent" 20 && add nlp p1 1 5
}
has_ended() { [ "$(wafer -o json ls | jq .total)" = 0 ]; }
rounds() { for n in 1 2 3; do round "$n" >/dev/null && within 120 has_ended || return; done; }
sacct() { "$top_builddir/slurm-bin/sacct" -aDXP -S 2000-01-01 -E 2100-01-01 "$@"; }
rounds && sacct -o JobIDRaw,User,Account,Partition,QOS,Submit,Eligible,Start,Elapsed,Timelimit,NNodes,AllocTRES,ReqMem,State >jobs.txt &&
    same "$(grep -c 'COMPLETED$' jobs.txt)" 33 && grep -q PREEMPTED waferd.log
ok '33 jobs run, and some are preempted'

sed 's,^,# ,' jobs.txt
live_s=$(jq -Rn '[inputs | split("|")] | .[1:] | map(.[6:8] | map(. + "Z" | fromdate) | .[1] - .[0]) | add / length' jobs.txt)
simulate --trace jobs.txt --site site.yaml --pool 6 &&
    diagnose "live: $live_s s; simulated: $(jq '.items[0].recorded.all.mean_wait_s' out) s" &&
    figures "(.all.mean_wait_s | near($live_s; 0.1)) and .all.restarts > 0 and (.priorities | length == 3)" &&
    holds '.warnings | any(test("QOS|preempt")) | not'
ok 'the simulated mean wait is within 10%'
finish
