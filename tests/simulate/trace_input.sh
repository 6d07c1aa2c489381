#!/bin/sh
# wafer simulate --trace: which jobs it takes, and what it refuses.
# shellcheck disable=SC1091,SC2154 # from lib.sh
. "$top_srcdir/tests/simulate/lib.sh"

cat >states.txt <<'END'
JobID|Submit|Eligible|End|Elapsed|NNodes|State
1|2026-10-01T08:00:00|2026-10-01T08:00:00|2026-10-01T09:00:00|01:00:00|1|COMPLETED
2|2026-10-01T08:00:00|2026-10-01T08:45:00|2026-10-01T10:00:00|01:00:00|1|CANCELLED by 1000
3|2026-10-01T08:00:00|Unknown|2026-10-01T10:00:00|01:00:00|1|COMPLETED
4|2026-10-02T08:00:00|2026-10-02T08:00:00|Unknown|01:00:00|1|REQUEUED
5|2026-10-02T08:00:00|2026-10-02T08:00:00||01:00:00|1|RUNNING
6|2026-11-01T00:00:00|2026-11-01T00:00:00|2026-11-01T01:00:00|01:00:00|1|TIMEOUT
END
simulate --trace states.txt --pool 1 && figures '.all | .jobs == 3 and (.wait_95_s | about(900))' &&
    holds '[.trace.omissions[] | [.cause, .jobs, .line]] == [["has not ended", 2, 5], ["has no Eligible time", 1, 4]]'
ok 'a wait counts from Eligible, and a job that has not ended is skipped'
run 0 -o json replay --systems 1 states.txt && holds '.jobs == 6 and .omissions == []'
ok 'a replay still ignores those columns'

printf '%s\n' 'Submit,Eligible,Elapsed,NNodes,Account' 0,0,600,1,a 1,300,600,1,b 2,2,600,1,c 5000,6000,600,1,d >order.csv
simulate --trace order.csv --pool 1 && figures '[.projects[].mean_wait_s | round] == [0, 300, 1198, 0]' &&
    holds '(row.result.end_s.mean | round) == 6600'
ok 'a job that becomes eligible later keeps its place in the queue, and does not start early'

selects() { # COUNT OPTION...
    count=$1 && shift && simulate --pool 4 --trace "$@" && holds ".trace.jobs == $count"
}
selects 2 states.txt --until 2026-11-01 && selects 1 states.txt --since 2026-11 && selects 1 states.txt --since 30m &&
    selects 2 states.txt --since '2026-10-01 08:00' --until 1d && selects 1 states.txt --since 2026-10-01T08:30+00:00
ok '--since and --until take dates, or times after the first job'

swf() { echo "$1 $2 -1 60 1 -1 -1 1 60 -1 1 1 1 1 1 1 -1 -1"; } # ID SUBMIT
{ swf 1 0 && swf 2 86400; } >bare.swf
{ printf '; %s\n' 'MaxProcs: 7' 'UnixStartTime: 1790812800' && cat bare.swf; } | gzip >dated.swf.gz
selects 1 dated.swf.gz --since 2026-10-02 && simulate --trace dated.swf.gz && holds 'row.pools[0].systems == 7' &&
    "$top_builddir/wafer" -o json simulate --trace - <dated.swf.gz >out && holds '.trace.jobs == 2'
ok 'the header of SWF gives the dates and the default size, also from standard input'

# UnixStartTime is 02:00 in Stockholm, and the second job comes at 01:00 of the next day.
zoned() { printf '; %s\n' 'UnixStartTime: 1790812800' "TimeZoneString: $1" && swf 1 0 && swf 2 82800; }
zoned Europe/Stockholm >zoned.swf && zoned Europe/Atlantis >unknown.swf
selects 1 zoned.swf --since 2026-10-02 && selects 1 zoned.swf --until 2026-10-02T00:30 &&
    selects 2 zoned.swf --until 2026-10-02T00:30Z && selects 2 unknown.swf --until 2d &&
    run 64 simulate --trace unknown.swf --pool 1 --since 2026-10 && err_has 'unknown time zone Europe/Atlantis'
ok 'a date without an offset is on the clock of TimeZoneString'

cat >joined.txt <<'END'
JobID|Submit|Eligible|Start|Elapsed|Timelimit|NNodes|State
1|2026-10-31T08:00:00|2026-10-31T08:00:00|2026-10-31T08:00:00|01:00:00|02:00:00|2|REQUEUED
1|2026-10-31T09:00:00|2026-10-31T09:02:00|2026-10-31T09:32:00|01:00:00|02:00:00|2|COMPLETED
JobID|Submit|Eligible|Start|Elapsed|Timelimit|NNodes|State
1|2026-10-31T09:00:00|2026-10-31T09:02:00|2026-10-31T09:32:00|01:00:00|02:00:00|2|COMPLETED
2|2026-11-01T08:00:00|2026-11-01T08:00:00|2026-11-01T08:00:00|02:00:00|01:00:00|1|TIMEOUT
END
run 0 simulate --trace joined.txt --pool 2 && out_has 'joined.txt: 3 jobs' && out_has 'the recorded mean wait is 00:10:00' &&
    out_has 'merged 1: repeats another row (25.0% of the system-hours); first at line 5' &&
    out_has 'shortened 1: ran beyond its time limit (12.5% of the system-hours); first at line 6' &&
    selects 1 joined.txt --since 2026-11 && holds '[.trace.changes[] | [.action, .hours_ppm]] == [["shortened", 500000]]'
ok 'each run of a requeued job counts once, and the heading has the changes of the selected jobs'

refuses() { # STATUS TEXT OPTION...
    code=$1 text=$2 && shift 2 && run "$code" simulate "$@" && err_has "$text"
    ok "$*: $text"
}
refuses 64 'has no dates' --trace bare.swf --pool 1 --since 2026-10-02
refuses 64 'select no job; the trace begins at 2026-10-01T08:00:00Z' --trace states.txt --pool 1 --since 2027-01-01
refuses 64 "'2026-13' is invalid" --trace states.txt --pool 1 --until 2026-13
refuses 64 'add --pool' --trace bare.swf
refuses 64 "no model of its jobs' speed" --trace bare.swf --pool cs3:4,h100x8:4
refuses 64 'cannot move' --trace bare.swf --pool 4 --fallback gpu
refuses 64 'has no effect on recorded jobs' --trace bare.swf --pool 4 --vary platform.rate.realised_fraction=0.1,0.2
refuses 64 'has no effect on recorded jobs' --trace bare.swf --pool 4 --set limit=1h
refuses 65 'checkpoint.evry' --trace bare.swf --pool 4 --set checkpoint.evry=1h
refuses 64 'only job files' --trace bare.swf --systems 4
refuses 64 'cannot draw' --trace bare.swf --pool 4 --report x.svg
refuses 64 "no pool 'none'" --trace bare.swf --pool 4 --queue none
refuses 64 "QOS or queue 'debug'" --trace bare.swf --pool 4 --priorities debug=p1
refuses 64 'needs --trace' --since 1d job.yaml
refuses 64 'needs a job file' --pool 4
refuses 65 'unknown trace format' --trace job.yaml --pool 4
refuses 66 'No such file' --trace missing.txt --pool 4
{ swf 1 0 && swf 2 1000000000; } >decades.swf
refuses 64 'over 31 years' --trace decades.swf --pool 4

sed '3s/08:45:00/soon/' states.txt >bad.txt
run 0 -q simulate --trace bad.txt --pool 1 && err_has 'line 3 of the trace is not a valid job record (invalid Eligible' &&
    run 65 simulate --trace bad.txt --pool 1 --strict
ok 'an invalid line gives a warning even with -q, and an error with --strict'

sed '2s/^1/#REF!/; 3i # a comment' states.txt >sheet.txt
selects 3 sheet.txt && holds '.warnings == []' &&
    sed '2,$s/|/.0|/' states.txt >steps.txt && run 65 simulate --trace steps.txt --pool 1 && err_has 'is a job step'
ok "a spreadsheet's error in place of an ID is no comment, and IDs that look like steps are named"

jobs_in named.txt 'ann vision gpu normal 0 01:00:00 02:00:00 4'
scheduling capped 'order: policy
quotas: [{every: user, pools: [gpu], systems: 2}]
shares: [{project: vison, shares: 4}]'
on_gpus named.txt --policies capped &&
    holds '.warnings | any(test("quota for pool gpu has no effect")) and any(test("project vison, which has no"))' &&
    sed -i 's/vison/vision/' capped/scheduling.yaml &&
    simulate --per-gpu --pool gpu=h100x8:8 --trace named.txt --policies capped &&
    holds '.warnings == []' &&
    figures '.all.refused.jobs == 1'
ok 'a rule for an absent pool or project gives a warning'

jobs_in mixed.txt 'ann vision gpu normal 0 01:00:00 02:00:00 4' 'ann vision cpu normal 0 01:00:00 02:00:00 1'
simulate --per-gpu --pool gpu=h100x8:8 --pool cpu=cpu:8 --trace mixed.txt &&
    figures '.all.refused.jobs == 1 and (.utilisation * 100 | about(50))'
ok 'a pool of CPUs, which refuses its jobs, does not lower the utilisation'

printf '%s\n' 'JobID           JobName  Partition    Account  AllocCPUS      State ExitCode' \
    '------------ ---------- ---------- ---------- ---------- ---------- --------' \
    '1                 train        gpu     vision          4  COMPLETED      0:0' >fixed.txt
refuses 65 'add -P' --trace fixed.txt --pool 4

# The input never ends, so the command can only return by refusing it.
endless() { # HEADER ROW
    { echo "$1" && yes "$2"; } | "$top_builddir/wafer" simulate --trace - --pool 4 >out 2>err
    [ $? -eq 64 ] && err_has 'more than 500000 jobs; select a part with --since and --until'
}
endless '; SWF' "$(swf 1 0)" && endless submit,duration,nodes 5,60,1 &&
    endless '; Preemption: Yes' '1 0 -1 60 1 -1 -1 1 60 -1 3 1 1 1 1 1 -1 -1'
ok 'a trace of over 500,000 jobs is refused before its end'
awk 'BEGIN { for (i = 0; i <= 500000; i++) print i, i * 60, "-1 60 1 -1 -1 1 60 -1 1 1 1 1 1 1 -1 -1" }' >large.swf
selects 60 large.swf --since 1d --until 25h && run 64 simulate --trace large.swf --pool 4 --until 9999d && err_has 'select 500001 jobs'
ok 'a part of such a trace runs'

awk 'BEGIN { for (i = 1; i <= 1002; i++) print i, i * 60, "-1 60 1 -1 -1 1 60 -1 1 1", i, "1 1 1 -1 -1" }' >projects.swf
simulate --trace projects.swf --pool 1 && figures '.projects | length == 1001 and .[1000].name == "(others)" and .[1000].jobs == 2'
ok 'projects beyond the first thousand share a row'

script -qec "$top_builddir/wafer simulate --trace projects.swf --pool 1,2" /dev/null </dev/null >out && out_has '0 of 2004 jobs'
ok 'a terminal gets the progress in jobs'
finish
