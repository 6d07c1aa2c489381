#!/bin/sh
# wafer simulate: its alternatives, its output and its errors.
. "$top_srcdir/tests/simulate/lib.sh"
outage=s1,crash,at=10h,for=3d

calm --pool cs3:4,5 --pool gpu=4 --fallback none,gpu --inject $outage job.yaml &&
    holds '[.items[].label] == ["cs3:4, fallback none", "cs3:5, fallback none", "cs3:4, fallback gpu", "cs3:5, fallback gpu"]' &&
    holds '[.items[].attempts[-1].systems] == ["s[1-4]", "s[2-5]", "g[1-4]", "s[2-5]"]' &&
    holds '[.items[].result.moves.median] == [0, 0, 1, 0]' &&
    holds '(.items[0] | days) - (.items[1] | days) | near(3; 0.01)'
ok 'a spare system or a fallback saves the wait for a repair'

holds 'all(.items[0, 1]; .total_cost.median / days / .pools[0].systems | near(24 * 36; 0.0001))' &&
    holds 'row.pools[0].idle_hours.median | near(4 * 72; 0.01)' &&
    holds '.items[3] | .pools[1].idle_cost.median > 0 and (.pools[1].in_total | not)' &&
    holds '.items[3].total_cost == .items[1].total_cost' &&
    holds 'row.result.ettr.median < 0.5 and .items[2].result.ettr.median < 1'
ok 'the total includes idle systems, except those of a fallback pool'

calm --pool gpu=4 --fallback none,gpu --set fallback.return_after=30m --inject s1,crash,at=10h,for=5h job.yaml &&
    holds '[.items[1].attempts[].pool] == ["wafer", "gpu", "wafer"]'
ok 'a job returns from its fallback pool'

policy quota scheduling Scheduling 'quotas: [{every: user, systems: 4}]' &&
    calm --pool 8 --policies default,quota --array 1-2 job.yaml &&
    holds '(.items[1] | days) / (row | days) | near(2; 0.02)'
ok 'policy directories are compared, and need only one file'

sed 's/^name: .*/name: second\nafter: [{afterok: train}]/' job.yaml >second.yaml &&
    sed 's/^name: .*/name: late\nbegin: now+10days/' job.yaml >late.yaml &&
    calm --pool 12 job.yaml second.yaml late.yaml &&
    holds 'row.attempts | .[1].start_s == .[0].end_s and .[2].start_s == 864000' &&
    holds 'row | .result.end_s == .jobs[2].result.end_s'
ok 'jobs arrive by after and begin'

holds 'row.result.wait_s.median < 1' &&
    calm --array 1-2 job.yaml &&
    holds 'row | .result.wait_s.median / .attempts[0].end_s | near(0.5; 0.001)'
ok 'the wait counts only the time in the queue'

calm --vary systems.count=2,4 --vary 'checkpoint.every=4h,{time: 1h, steps: 1e9}' job.yaml &&
    holds '.items[1].sets == ["systems.count=4", "checkpoint.every=4h"]' &&
    holds '[.items[] | days] | length == 4 and .[0] > 1.9 * .[1] and .[3] > 1.08 * .[1]'
ok 'the values of job keys are compared'

calm --vary 'platform.phases.start={min: 1m, max: 1m},{min: 61m, max: 61m}' --inject s1,crash,at=10h,for=1m job.yaml &&
    holds '[.items[].attempts[0].last_step] | .[0] > .[1]' &&
    holds '[.assumptions[] | scan("a restart takes [^,]*")] == ["a restart takes 5.9 min", "a restart takes 1.1 h"]' &&
    calm --set platform.phases.save_s_per_1e9=0 --vary platform.rate.realised_fraction=0.1,0.2 job.yaml &&
    holds '(row | days) / (.items[1] | days) | near(2; 0.02)' &&
    holds 'any(.assumptions[]; test("a save 0"))'
ok "a platform's times and speed can be set and compared"

simulate --seeds 1 --pool gpu=4 --fallback gpu --set platform.price_per_hour=50EUR --vary platform.faults.mtbf=10d,20d job.yaml &&
    holds '[.items[].pools[] | .price_per_hour, (.mtbf_s / 86400 | round)] == [50, 10, 24, 263, 50, 20, 24, 263]'
ok "platform keys apply only to the jobs' own pools"

run 0 -q simulate --seeds 1 --faults 0 --failures repair=7d --pool h100x8:4 --price h100x8=3 --policies quota \
    --set begin=2026-02-02T00:00:00Z --inject s1,crash,at=30d --limit 1h job.yaml &&
    err_has 'no system crashes' &&
    err_has 'the price of one GPU' &&
    err_has 'has quotas for users' &&
    err_has 'begin is a date' &&
    err_has 'after the end of every run' &&
    err_has 'TIMEOUT (TIME_LIMIT)'
ok 'misleading inputs get a warning, also with -q'

calm --pool gpu=4 --fallback gpu --array 1-2 --inject s1,crash,at=605m,for=3d job.yaml &&
    holds 'row.attempts | .[1].pool == "gpu" and .[1].start_s <= 617 * 60' &&
    sed 's/^name: .*/name: waiting\nfallback: {pool: gpu, when: [NO_HEALTHY_SYSTEM]}/' job.yaml >waiting.yaml &&
    calm --pool gpu=4 --inject s1,crash,at=605m,for=3d job.yaml waiting.yaml &&
    holds 'row.attempts[1] | .job == 2 and .start_s <= 617 * 60'
ok 'a job that has been pending for hours notices an outage within a minute'

set -- --faults 30 --seeds 6 --pool 4,5 --array 1-2 job.yaml
first_cpu=$(sed -n 's/^Cpus_allowed_list:[^0-9]*\([0-9]*\).*/\1/p' /proc/self/status)
simulate --report all.svg "$@" &&
    holds 'row.result.end_s | .p5 < .median and .median < .p95' &&
    taskset -c "$first_cpu" "$top_builddir/wafer" -o json simulate --report one.svg "$@" >one.json &&
    cmp out one.json &&
    cmp all.svg one.svg
ok 'the result does not depend on the number of cores'

simulate "$@" --seeds 1 --seed "$(jq '.items[0].median_seed' one.json)" &&
    holds "row.result.end_s.median == $(jq '.items[0].result.end_s.median' one.json)"
ok 'the median seed can be repeated alone'

mkdir '<b>&' &&
    calm --policies 'default,<b>&' --pool gpu=4 --fallback gpu --inject $outage --report all.svg job.yaml &&
    python3 -c 'import xml.dom.minidom; xml.dom.minidom.parse("all.svg")' &&
    grep -q 'policies &lt;b&gt;&amp;: seed 1' all.svg &&
    grep -q 's1 is out of service; from day 0.42' all.svg &&
    grep -q 'job 1 train, attempt 1: SYSTEM_FAILED' all.svg &&
    same "$(grep -c 'class="stem late"' all.svg)" 2
ok 'the report has the jobs, faults and moves'

simulate --faults 30 --seeds 6 --pool 4,5 --report all.svg job.yaml &&
    holds '.items[0].all_seeds.median_seed != .items[1].all_seeds.median_seed' &&
    same "$(grep -c "cs3:[45]: seed $(jq '.items[0].all_seeds.median_seed' out)<" all.svg)" 2 &&
    calm --inject $outage --report all.svg job.yaml &&
    grep -q 'a job waits for systems; from day 0.42, for 3' all.svg
ok 'the timelines show one seed, and its waits'

unfinished() { # STATE REASON ARGUMENT...
    state=$1 reason=$2
    shift 2
    calm --seeds 2 "$@" job.yaml &&
        holds "row | .result.finished == 0 and .total_cost == null and [.unfinished[] | .seeds, .state, .reason] == [2, \"$state\", \"$reason\"]"
    ok "a job that is $state ($reason) has not finished"
}
unfinished TIMEOUT TIME_LIMIT --limit 1d
unfinished HELD RETRY_LIMIT --inject s1,bug,at=2h
run 0 simulate --faults 0 --seeds 1 --inject s1,bug,at=2h job.yaml &&
    err_has 'HELD (RETRY_LIMIT)' &&
    err_has 'retry.max=100 allows' &&
    run 0 simulate --faults 0 --seeds 1 --inject s1,bug,at=2h --set retry.max=20 job.yaml &&
    err_has 'retry.max=200 allows'
ok 'the note on a job without retries suggests a higher limit'
unfinished PENDING SystemUnavailable --inject s1,crash,at=2h
unfinished SUCCEEDED STOP_COST --set 'stop.max_cost=1000 EUR'

calm --failures mtbf=20d,repair=5d --inject s1,restart,at=5d --seeds 8 --set retry.max=100 job.yaml &&
    holds 'row | .pools[0].mtbf_s == 20 * 86400 and .pools[0].repair_min_s == 5 * 86400' &&
    mv out restarted.json &&
    calm --failures mtbf=20d,repair=5d --seeds 8 --set retry.max=100 job.yaml &&
    holds "row.result.end_s.p95 > 7 * 86400 and (row.result.end_s.mean | near($(jq '.items[0].result.end_s.mean' restarted.json); 0.01))"
ok "a repair takes as long as --failures says, also across an agent's restart"

calm --failures wafer:5,repair=1d job.yaml &&
    holds 'row.pools[0] | .mtbf_s == 73 * 86400 and .repair_min_s == 86400'
ok '--failures takes the crashes per year'

calm --inject s1,restart,at=3h --inject s1,partition,at=6h,for=1h --inject s1,partition,at=9h,for=5s job.yaml &&
    holds 'causes == ["HOST_RESTARTED", "SYSTEM_LOST", "FINISHED"]' &&
    calm --inject s1,store-corrupt,at=1m,for=20h --inject s1,crash,at=19h,for=1m job.yaml &&
    holds 'row.attempts | .[0].last_step > 0 and .[1].first_step == 0'
ok 'restarts, partitions and damaged checkpoints take effect'

{
    site_places
    echo 'pools: [{name: big, platform: cs2, price_per_hour: 10 EUR, faults: {factor: 2}}, {name: other, platform: cs3}]'
    echo 'agent_options: [--pool, "big=cs2:6:b"]'
} >site.yaml
"$top_builddir/waferd" --config site.yaml --check-config >out 2>&1 &&
    out_has 'the local agent ignores the faults of pool big; add --site='
ok 'the controller warns of faults that its agent does not read'

echo "webhooks: [{name: hook, url: 'http://127.0.0.1:9/', on: [succeeded], secret: $folder/missing}]" >>site.yaml
simulate --site site.yaml --seeds 1 job.yaml &&
    holds 'row.pools[0] | [.name, .systems, .price_per_hour, .mtbf_s] == ["big", 6, 10, 227 * 86400]' &&
    holds 'row.attempts[0].systems == "b[1-4]"' &&
    calm --site site.yaml --pool 4,cs3:4 --price cs3=90 job.yaml &&
    holds '[.items[].pools[0] | .price_per_hour, .mtbf_s] == [10, null, 90, null]' &&
    [ ! -e state ] &&
    [ ! -e vault ]
ok 'a site file gives pools, prices and rates, and nothing of the site is touched'

echo '{apiVersion: wafer/v1, kind: Site, pools: [{name: big, platform: cs2}]}' >short.yaml &&
    calm --site short.yaml --pool 4 job.yaml &&
    holds 'row.pools[0] | [.name, .platform] == ["big", "cs2"]' &&
    ! "$top_builddir/waferd" --config short.yaml --check-config >out 2>&1 &&
    out_has state_dir
ok 'only the controller needs the paths of a site file'

calm --pool h100:4,CS-3:4 --price h100=20 job.yaml &&
    holds '[.items[].pools[0] | .platform, .price_per_hour] == ["h100x8", 20, "cs3", 36]' &&
    holds '.warnings == []'
ok 'a platform may be spelled as for wafer plan'

calm --failures mtbf=9d --failures repair=1h --failures gpu:mtbf=5d job.yaml &&
    holds '.warnings == [] and (row.pools[0] | .mtbf_s == 9 * 86400 and .repair_max_s == 3600)' &&
    calm --failures mtbf=9d,repair=1h --failures mtbf=20d job.yaml &&
    holds 'row.pools[0] | .mtbf_s == 20 * 86400 and .repair_max_s == 3600' &&
    holds '.warnings | length == 1 and (.[0] | test("mtbf=20d replaces the earlier mtbf of pool wafer"))'
ok 'a term of --failures that replaces another gets a warning'

run 65 simulate "$top_srcdir/examples/morning.swf" &&
    err_has "use 'wafer replay'" &&
    run 65 -o json simulate "$top_srcdir/examples/morning.swf" &&
    jq -e . err >/dev/null &&
    run 65 simulate --set limit=soon job.yaml &&
    ! err_has replay
ok 'the error for a trace names wafer replay'

run 0 simulate --faults 0 --seeds 2 --pool 4,5 --pool gpu=8 --inject $outage job.yaml &&
    grep -Eq '^cs3:5 +100% +\*2\.[0-9] ' out &&
    out_has 'the ranges only faults' &&
    err_has 'no job uses pool gpu' &&
    ! err_has runs &&
    python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' "$top_builddir/wafer" simulate --seeds 2 job.yaml </dev/null >out &&
    out_has '0 of 2 runs'
ok 'the table marks the best row, and only a terminal shows the progress'

refuses() { # STATUS TEXT ARGUMENT...
    code=$1 text=$2
    shift 2
    run "$code" simulate "$@" job.yaml &&
        err_has "$text"
    ok "it refuses: $text"
}
policy bad recovery Recovery 'shrink_afterr: 1m'
refuses 65 'bad/recovery.yaml:4:1' --policies bad
refuses 66 '--policies: nowhere' --policies nowhere
refuses 65 'the platforms are' --pool cs9:4
refuses 65 'cs.yaml does not exist' --pool cs:4
refuses 65 "use 'wafer replay'" "$top_srcdir/examples/programs/ddp.yaml"
refuses 64 'add --pool other=COUNT' --site site.yaml --queue other
refuses 64 "there is no pool 'tpu'" --fallback tpu
refuses 64 'from 1 to 4096' --pool cs3:4097
refuses 64 'from 1 to 10000' --seeds 10001
refuses 64 'the limit is 10000 jobs' --array 0-10000
refuses 64 'lower --seeds' --array 1-101 --seeds 10000
refuses 64 'more than 32 alternatives' --pool 4,5,6,7,8,9 --pool gpu=1,2,3,4,5,6
refuses 64 'faults a day' --failures mtbf=1m
refuses 64 '7d is longer than 1d' --failures repair=7d..1d
refuses 64 'at most 400d' --failures repair=1d..401d
refuses 64 's9' --inject s9,crash,at=1h
refuses 64 'must be in EUR' --price cs3=9USD
refuses 64 'must end in .svg' --report second.yaml
ln -s /dev/stdout piped.svg
refuses 64 '--report cannot write to standard output' --report piped.svg
refuses 64 'the same array' --vary array=1-2,1-3
refuses 65 'is not a duration' --vary checkpoint.every=1h,soon
refuses 65 'phases.start: min exceeds max' --set platform.phases.start.min=20m
refuses 65 'rate.realised_fraction' --vary platform.rate.realised_fraction=0.2,2
refuses 65 'platform cs3: fases' --set platform.fases.cleanup=1m
refuses 65 'name: cannot be changed' --set platform.name=cs2
refuses 65 'must be 0 or more, in EUR' --set platform.price_per_hour=9USD
refuses 65 'the limit is 100000' --set platform.price_per_hour=100001EUR
refuses 64 '--price and platform.price_per_hour both' --price cs3=9 --vary platform.price_per_hour=1EUR,2EUR
refuses 64 'mtbf and platform.faults.mtbf both' --failures mtbf=9d --set 'platform.faults={mtbf: 1d}'
refuses 64 'as in 60d' --failures mtbf=60
finish
