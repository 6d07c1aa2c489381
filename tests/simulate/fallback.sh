#!/bin/sh
# On equally fast pools, a fallback never makes a job end later. Each such case prints its mean hours.
# From a slower pool, a job returns within its time limit.
. "$top_srcdir/tests/simulate/lib.sh"

# timed_job NAME HOURS LINE...: a job file. It trains for about so many hours on one node.
timed_job() {
    name=$1 steps=$(($2 * 9375))
    shift 2
    printf '%s\n' 'apiVersion: wafer/v1' 'kind: Job' "name: $name" 'checkpoint: 30m' 'retry: {max: 100}' "$@" \
        "workload: {model: {layers: 24, hidden: 2048, heads: 16}, batch: 64, steps: $steps}" >"$name.yaml"
}

# The job `train` has a fallback in with.yaml, and none in train.yaml.
train_for() { # HOURS LINE...
    timed_job train "$@"
    cp train.yaml with.yaml
    echo 'fallback: {pool: gpu, when: [NO_HEALTHY_SYSTEM]}' >>with.yaml
}

mean_hours() { # SEEDS ARGUMENT...
    seeds=$1
    shift
    wafer -o json simulate --faults 0 --seeds "$seeds" "$@" 2>err |
        jq ".items[0].jobs[] | select(.name == \"train\").result |
            if .finished == $seeds then .end_s.mean / 3600 else infinite end"
}

# takes_at_most SHARE SEEDS ARGUMENT...: of the time without a fallback.
takes_at_most() {
    share=$1
    shift
    without=$(mean_hours "$@" train.yaml)
    with=$(mean_hours "$@" with.yaml)
    echo "# $with hours with a fallback, and $without without"
    jq -en "$without < 1000 and $with <= $share * $without" >/dev/null
}

beside_busy_pool() { # HOURS SHARE
    train_for 72
    timed_job other "$1" 'queue: gpu'
    takes_at_most "$2" 40 --pool h100x8:1 --pool gpu=h100x8:1 --failures wafer:mtbf=2d,repair=1h..2d other.yaml
}

beside_busy_pool 1 0.9
ok 'the fallback pool is busy for one hour'

beside_busy_pool 72 1.02
ok 'the fallback pool is busy for three days'

beside_busy_pool 240 1.02
ok 'the fallback pool is busy for ten days'

train_for 3
timed_job other 1 'queue: gpu'
policy spent scheduling Scheduling 'quotas: [{every: user, only: {pools: [gpu]}, budget: {hard: "1.00 EUR", window: 30d}}]'
takes_at_most 1.02 1 --pool h100x8:1 --pool gpu=h100x8:1 --policies spent --inject s1,crash,at=1h,for=1h other.yaml
ok 'the quota of the fallback pool is spent'

# A long job takes the one healthy node at home. Narrow jobs would never leave both GPU nodes free at once.
train_for 6 'systems: {count: 2}' 'priority: p1'
timed_job long 100 'begin: now+90minutes'
timed_job first 3 'queue: gpu'
timed_job narrow 4 'queue: gpu' 'array: 1-60'
takes_at_most 0.1 1 --pool h100x8:2 --pool gpu=h100x8:2 --inject s1,crash,at=1h,for=1h first.yaml narrow.yaml long.yaml
ok 'a wide job keeps its place in the fallback pool while both pools are busy'

timed_job task 3
calm --pool h100x8:1 --pool gpu=h100x8:32 --array 1-24 --limit 5h --set deadline=now+6hours \
    --fallback gpu --set fallback.when=DEADLINE task.yaml
holds 'row.result.finished == 1'
ok 'all tasks of an array move in time for their deadline'

# The job takes 10 hours at home, and 22 in its fallback pool. Its one system fails after an hour.
train_for 10
slower() { # HOURS of the outage, ARGUMENT...
    outage=$1
    shift
    calm --pool h100x8:1 --pool gpu=a100x8:1 --inject "s1,crash,at=1h,for=${outage}h" "$@"
}
took() { # ATTEMPTS, such as wafer:FINISHED
    same "$(jq -r '[.items[0].attempts[] | select(.name == "train") | "\(.pool):\(.cause)"] | join(" ")' out)" "$*"
}
ends_within() { holds "[row.attempts[] | select(.name == \"train\")][-1].end_s <= $1 * 3600"; } # HOURS
crash=wafer:SYSTEM_FAILED

slower 1 --limit 15h with.yaml &&
    took $crash gpu:REQUEUED wafer:FINISHED &&
    ends_within 11.5
ok 'a job that fits its limit only at home returns after the repair'

slower 1 --limit 30h with.yaml &&
    took $crash gpu:FINISHED
ok 'one that fits its limit in the fallback pool stays there'

slower 40 --limit 15h with.yaml &&
    took $crash gpu:REQUEUED wafer:FINISHED &&
    holds 'row.attempts[1].end_s | . > 4 * 3600 and . < 10 * 3600'
ok 'in a long outage, it works there until only its margin is left, and then waits at home'

slower 40 --limit 12h with.yaml &&
    took $crash wafer:FINISHED &&
    slower 40 --limit 15h --set fallback.max_moves=1 with.yaml &&
    took $crash wafer:FINISHED
ok 'it does not leave with only its margin to spare, or if it could not return'

slower 40 --limit 12h --price h100x8=10 --price a100x8=10 --set 'stop.max_cost=80.00 EUR' with.yaml &&
    took $crash gpu:STOP_COST
ok 'a job that may stop early never waits at home for the sake of its limit'

timed_job other 30
calm --pool h100x8:1 --pool gpu=a100x8:1 --limit 12h --set fallback.pool=gpu --set fallback.when=BUSY other.yaml with.yaml &&
    took wafer:FINISHED
ok 'BUSY does not move a job that could finish in time only at home'

train_for 24
timed_job later 3 'begin: now+30minutes' 'array: 1-30'
sed -i 's/^fallback: {/&return_after: 30m, /' with.yaml
slower 1 with.yaml later.yaml &&
    took $crash gpu:REQUEUED wafer:FINISHED &&
    ends_within 27
ok 'with return_after, later jobs do not pass a job that waits to return'
finish
