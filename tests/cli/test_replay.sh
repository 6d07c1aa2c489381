#!/bin/sh
# wafer replay: what it prints, what it refuses. That its schedules are right is what tests/oracle is
# for.
. "$top_srcdir/tests/cli/lib.sh"
plan 61
small=$top_srcdir/tests/oracle/excerpt/excerpt.swf
cd "$folder" || exit 99

# Nothing between the fields but spaces.
swf() { # ID SUBMIT RUN SYSTEMS LIMIT
    echo "$1 $2 -1 $3 $4 -1 -1 $4 $5 -1 1 1 1 1 1 1 -1 -1"
}

{ swf 1 0 100 2 200; swf 2 10 50 3 60; swf 3 20 30 1 40; } >three.swf
alone replay --systems 4 --schedule starts.csv three.swf
exits 0 && printf '%s\n' job_id,submit,start,end,procs 1,0,0,100,2 2,10,100,150,3 3,20,20,50,1 |
    diff - starts.csv >difference
ok "a job starts beside one that waits if it ends in time"

out_has 'three.swf: 3 jobs, requested limits, ties batch'
ok "it says what was replayed"

alone replay --systems 4 --backfill none,easy three.swf
exits 0 && grep -Eq '^ +4 +none .* 00:00:57 ' out && grep -Eq '^ +4 +easy .* \*00:00:30 ' out
ok "of two runs the better one is marked"

alone replay --systems 4 --backfill easy-sjbf three.swf
exits 0 && grep -q '^ *4  easy-sjbf ' out
ok "rules have the names that flags take"

alone replay --systems 4 --schedule x.csv --backfill none,easy three.swf
exits 64 && err_has '--schedule requires a single run, but the options select 2'
ok "a file is of one run"

head -c 70000000 /dev/zero | tr '\0' 1 | gzip -1 >line.gz && head -c 9000 /dev/zero >zeros
alone replay --systems 4 line.gz
exits 65 && err_has 'line 1 is longer than 64 MiB' && alone replay --systems 4 zeros && exits 65
ok "an endless line and a binary file are rejected"

# A sanitizer cannot start under such a limit.
! prlimit --as=100000000 "$wafer" --version >out 2>err || {
    yes "$(swf 1 0 1 1 1)" | prlimit --as=100000000 "$wafer" replay --systems 4 - >out 2>err
    [ $? -eq 71 ] && err_has 'out of memory'
}
ok "a trace that does not fit into memory is reported as such"

alone replay three.swf
exits 64 && err_has 'use --systems N'
ok "a trace that names no machine needs --systems"

alone replay --systems 2 three.swf
exits 0 && out_has 'skipped 1: too large for a pool of 2'
ok "a job that is too wide is left out, and counted"

pool() { printf 'apiVersion: wafer/v1\nkind: Pool\nhosts: %s\n' "$1" >pool.yaml; }
pool '[{systems: 2, count: 2}]'
alone replay --systems pool.yaml three.swf
exits 0 && out_has 'skipped 1: too large for a pool of 4' && grep -Eq '^ +4 +easy +fcfs +2 +00:00:00 ' out
ok "of a pool that a file describes, no job spans two hosts"
pool '[{systems: 0}, {systems: 4, groups: {systems: 2, memory: 1}}]'
alone replay --systems pool.yaml three.swf
exits 65 && err_has 'pool.yaml:3:' && err_has 'the pool file is invalid'
ok "a pool that makes no sense is refused, with the line"
alone replay --systems nowhere.yaml three.swf
exits 66 && err_has 'neither a number nor a file'
ok "a pool that is not there is refused"
pool '[{systems: 2, count: 2}]'
alone replay --systems pool.yaml --failures mtbf=20m,repair=1m three.swf
exits 0 && out_has '  4, easy: system failures: '
ok "systems fail in a pool that a file describes, too"

{ cat three.swf; echo '4 x'; echo garbage; swf 5 30 0 1 10; } >bad.swf
alone replay --systems 4 bad.swf
exits 0 && out_has 'skipped 2: is not a valid job record (field 2 is missing or not a number); first at line 4: 4 x' &&
    out_has 'skipped 1: has no run time; first at line 6'
ok "lines that are no jobs are counted by cause, with the first"

alone replay -o plain --systems 4 bad.swf
exits 0 && err_has 'warning: skipped 2: is not a valid job record' && [ "$(wc -l <out)" -eq 1 ]
ok "with -o plain, a warning counts them"

alone replay --strict --systems 4 bad.swf
exits 65 && err_has 'bad.swf:4:'
ok "--strict refuses them"

# User 1 has had all systems when user 2 comes behind him: the policy lets the other go first.
of_user() { swf "$2" "$3" "$4" "$5" "$6" | sed "s/ 1 1 1 1 1 1 -1 -1\$/ 1 $1 1 1 1 1 -1 -1/"; }
{ of_user 1 1 0 1000 4 1000; of_user 1 2 10 100 4 100; of_user 2 3 20 100 4 100; } >users.swf
mkdir policies && printf '%s\n' 'apiVersion: wafer/v1' 'kind: Scheduling' 'serial: 1' 'order: policy' \
    'weights: {fair_share: 1000, age: 0}' 'recompute: 1s' >policies/scheduling.yaml
alone replay --systems 4 --policies policies --schedule first.csv users.swf
exits 0 && grep -q '^3,20,1000,' first.csv && grep -q '^2,10,1100,' first.csv &&
    cp out first.out && alone replay --systems 4 --policies policies --schedule second.csv users.swf &&
    cmp first.out out && cmp first.csv second.csv
ok "--policies orders as the site would, and gives the same bytes again"

alone replay --systems 4 --order fcfs --policies policies --schedule first.csv users.swf
exits 0 && grep -q '^2,10,1000,' first.csv
ok "a flag says more than the policies"

# Both users have run for 100 s. User 1002 goes next only with the larger share.
printf '%s\n' 'JobID|UID|NNodes|Submit|Elapsed|Timelimit' >shares.txt
printf '%s|4|2026-01-01T00:00:0%s|00:01:40|00:02:00\n' '1|1001' 0 '2|1002' 1 '3|1001' 2 '4|1002' 3 >>shares.txt
last_with_shares() { # ENTRY JOB: with this entry in `shares`, that job starts last
    mkdir -p shares
    { cat policies/scheduling.yaml; echo "shares: [$1]"; } >shares/scheduling.yaml
    alone replay --systems 4 --policies shares --schedule shares.csv shares.txt
    exits 0 && [ "$(sort -t, -k3n shares.csv | tail -n 1 | cut -d, -f1)" = "$2" ]
}
last_with_shares '{uid: 1002, shares: 100}' 3 &&
    ! err_has warning &&
    last_with_shares '{uid: 2, shares: 100}' 4
ok "a user's share applies to that user of a table"

last_with_shares '{project: nlp, shares: 100}' 4 &&
    err_has 'shares that name a project (only in a simulation)' &&
    last_with_shares '{project: nlp, uid: 1002, shares: 100}' 4 &&
    err_has 'shares that name a project (only in a simulation)'
ok "shares that name a project give a warning"

mkdir ignored
printf '%s\n' 'apiVersion: wafer/v1' 'kind: Scheduling' 'serial: 1' 'qos: {low: p3}' 'preempt: {by: p1, of: p3}' \
    'half_life: 1d' 'quotas: [{every: user, systems: 2, default_limit: 1h, array: 5}]' >ignored/scheduling.yaml
chmod 644 ignored/scheduling.yaml
alone replay --systems 4 --policies ignored three.swf
exits 0 && [ "$(grep -c warning err)" -eq 1 ] && err_has "'wafer simulate --trace FILE'" &&
    err_has 'quotas (add --quotas POOL); qos (use --priorities); half_life (add --order policy); preempt, default_limit (only in a simulation); array (a trace lacks the data)'
ok "one warning names each key that the replay ignores, and what applies it"

alone replay --systems 4 --policies ignored --quotas gpu --order policy three.swf
exits 0 && err_has 'scheduling.yaml: qos (use --priorities); preempt'
ok "a key that an option applies is not in that warning"

out_has 'skipped 1: rejected by a quota (39.5% of the system-hours)' &&
    alone replay --systems 2 three.swf && out_has 'too large for a pool of 2 (39.5% of the system-hours)'
ok "skipped jobs have their share of the hours" # 150 of 380 system-seconds

alone replay --systems 4 --policies nowhere users.swf
exits 66 && err_has 'nowhere/scheduling.yaml does not exist' && echo 'order: quickest' >>policies/scheduling.yaml &&
    alone replay --systems 4 --policies policies users.swf
exits 65 && err_has 'policies/scheduling.yaml:'
ok "policies that are not there, or wrong, are refused"

alone replay --systems 4 nowhere.swf
exits 66 && err_has 'nowhere.swf: No such file'
ok "a trace that is not there"

alone replay --systems 4 "$folder"
exits 74
ok "a folder is no trace"

echo 'hello, world' >text
alone replay --systems 4 text
exits 65 && err_has 'unknown trace format'
ok "a file of another kind is refused"

gzip -c "$small" >small.swf.gz && head -c 1500 small.swf.gz >cut.swf.gz
alone replay cut.swf.gz
exits 65 && err_has 'truncated'
ok "a gzip file that is cut short is refused"

alone replay -o json small.swf.gz && cp out zipped
alone replay -o json "$small"
exits 0 && sed 's/"trace".*//' out >plain && sed 's/"trace".*//' zipped | diff - plain >/dev/null
ok "gzip or plain is the same"

"$wafer" replay --systems 64 - <"$small" >out 2>err
status=$?
exits 0 && out_has 'jobs, requested limits'
ok "standard input"

: >empty
alone replay --systems 4 empty
exits 65 && err_has 'no jobs'
ok "an empty trace is an error"

{ echo timestamp,duration,num_gpus,gpu_time,cluster
  echo 2017-10-09 07:01:55,66.0,1,66.0,b
  echo 2017-10-09 07:01:50,10.5,4,42.0,a
  echo 2017-13-09 07:01:50,10.5,4,42.0,a
  echo 2017-10-09 07:01:50,10.5,4; } >philly.csv
alone replay --systems 4 --schedule starts.csv philly.csv
exits 0 && printf '%s\n' job_id,submit,start,end,procs 3,0,0,10,4 2,5,10,76,1 | diff - starts.csv >difference
ok "the Philly CSV, by time and not by line"

alone replay --systems 4 philly.csv
exits 0 && out_has 'skipped 2: is not a valid job' && grep -Eq '^b +1 ' out
ok "its bad lines, and a table of its queues"

alone replay --systems 0 three.swf
exits 64 && err_has '--systems: "0" is not a positive integer'
ok "no systems are refused"

alone replay --backfill esay three.swf
exits 64 && err_has '"esay" is not one of none, easy, easy-sjbf, conservative'
ok "a word that is not known is refused with those that are"

{ swf 1 0 100 2 200; swf 2 99999999999999 50 1 60; swf 3 0 99999999999 1 99999999999
  swf 4 20 30 99999999999 40; swf 5 20 30 1 99999999999999999999; } >huge.swf
alone replay --systems 4 huge.swf
exits 0 && out_has 'skipped 4: is not a valid job'
ok "numbers that no machine had are no jobs"

{ swf 1 0 100 2 200; head -c 300000 /dev/zero | tr '\0' 7; echo; head -c 50 /dev/zero; echo
  swf 2 5 100 2 200; } >long.swf
alone replay --systems 4 --schedule starts.csv long.swf
exits 0 && out_has 'skipped 2: is not a valid job' && [ "$(wc -l <starts.csv)" -eq 3 ]
ok "a line without end and one of zeros are lines that are no jobs"

alone replay --systems 4 --schedule /nowhere/x.csv three.swf
exits 73 && err_has '/nowhere/x.csv'
ok "a schedule that cannot be written"

alone replay --systems 4 --failures mtbf=10s,repair=5s --checkpoints 20s --schedule one.csv three.swf && cp out first
exits 0 && out_has 'failures mtbf=10s,repair=5s, seed 1, checkpoints every 00:00:20' &&
    grep -Eq '^  4, easy: system failures: [0-9]+, job restarts: [1-9]' out && grep -q LOST out
ok "systems that fail restart jobs"

alone replay --systems 4 --failures mtbf=10s,repair=5s --checkpoints 20s --schedule two.csv three.swf
exits 0 && diff first out >difference && diff one.csv two.csv >difference
ok "the same seed is the same failures"

alone replay --systems 4 --failures mtbf=10s,repair=5s --checkpoints 20s --seed 2 --schedule two.csv three.swf
exits 0 && ! diff one.csv two.csv >difference
ok "another seed is others"

alone replay -o json --systems 4 --failures mtbf=10s --checkpoints none three.swf
exits 0 && jq -e '.checkpoint_s == 0 and .seed == 1 and .items[0].lost_system_s > 0' out >difference
ok "the document of failures"

{ echo 'System,nodenumz,Prob Started,Prob Fixed,Software'
  echo '2,1,6/21/2005 10:54,6/21/2005 10:55,"MPI, PVM"'
  echo '2,1,6/21/2005 11:54,,'; } >failures.csv
{ swf 1 0 100 4 200; } >wide.swf
alone replay --systems 4 --failures failures.csv --schedule starts.csv wide.swf
exits 0 && out_has 'system failures: 1, job restarts: 1' &&
    out_has 'skipped 1: is not a valid failure record; first at line 3' &&
    printf '%s\n' job_id,submit,start,end,procs 1,0,0,160,4 | diff - starts.csv >difference
ok "a record of failures begins when the trace does"

alone replay -o plain --systems 4 --failures failures.csv wide.swf
exits 0 && err_has 'warning: skipped 1: is not a valid failure record; first at line 3'
ok "-o plain warns of the failures that it skips"

alone replay --strict --systems 4 --failures failures.csv wide.swf
exits 65 && err_has 'failures.csv:3: the line is not a valid failure'
ok "--strict refuses a record with a line that is none"

alone replay --systems 4 --failures three.swf wide.swf
exits 65 && err_has 'must have the columns System'
ok "a file of another kind is no record"

alone replay --systems 4 --failures mtbf=ever wide.swf
exits 64 && err_has '--failures: mtbf'
ok "a rate that is none"

# Ten jobs overlap, and each has one GPU of a node.
echo 'JobID|Submit|Elapsed|NNodes|AllocTRES' >shared.txt
for id in $(seq 40); do echo "$id|$((id * 3600))|10:00:00|1|cpu=8,gres/gpu=1,mem=64G,node=1"; done >>shared.txt
alone replay --systems 2 shared.txt
exits 0 && out_has '; a system is one node' &&
    err_has 'add --per-gpu'
ok "a trace with GPUs gets a warning if its jobs take whole nodes"

alone replay --systems 16 --per-gpu shared.txt
exits 0 && out_has '; a system is one GPU' &&
    grep -Eq '^ +16 +easy +fcfs +40 +00:00:00 ' out &&
    [ ! -s err ]
ok "with --per-gpu, jobs share nodes"

cat >tres.txt <<END
JobID|Submit|Elapsed|AllocTRES
1|0|1|gres/gpu:a100=2,gres/gpu=2,gres/gpumem=9G
1.batch|0|1|gres/gpu=2
2|0|10|gres/gpu:a100=1,gres/gpu:h100=2
3|0|100|gres/gpu=2K
4|0|5|cpu=4,gres/gpuutil=7
5|0|5|
6|0|5|gres/gpu=many
END
alone replay -o json --systems 2048 --per-gpu tres.txt
exits 0 && [ "$(jq -c '[.unit, .jobs, .items[0].measures.system_s, [.omissions[].jobs]]' out)" = '["gpu",3,204832,[1,2]]' ]
ok "AllocTRES gives the GPUs in all, or by type"

cat >twice.txt <<END
JobID|Submit|Start|Elapsed|Timelimit|NNodes
1|2026-10-05 8:00|2026-10-05 8:10|01:00:00|02:00:00|2
2|2026-10-05 8:00|2026-10-05 9:10|02:00:00|01:00:00|2
3|2026-10-05 9:00|None|01:00:00|01:00:00|2
1|2026-10-05 8:00|2026-10-05 8:10|01:00:00|02:00:00|2
END
alone replay --strict --systems 2 twice.txt
exits 0 && out_has 'twice.txt: 3 jobs' &&
    out_has 'merged 1: repeats another row (20.0% of the system-hours); first at line 5' &&
    out_has 'shortened 1: ran beyond its time limit (20.0% of the system-hours); first at line 3' &&
    alone replay -o plain --systems 2 twice.txt && err_has 'warning: merged 1' && [ "$(wc -l <out)" -eq 1 ]
ok "the heading counts the rows that are merged or shortened"

alone replay --systems 2 twice.txt
grep -Eq '^ +- +recorded +- +2 +00:40:00 .* 01:10:00 ' out &&
    alone replay -o json --systems 2 twice.txt && jq -e '.recorded.mean_wait_ms == 2400000 and .changes[0].rows == 1' out >difference
ok "a row gives the recorded waits"

sed '1s/ -1 / 30 /; 2s/ -1 / 0 /' three.swf >waits.swf
alone replay --systems 4 waits.swf
grep -Eq ' recorded +- +2 +00:00:15 ' out && alone replay --systems 4 three.swf && ! grep -q recorded out
ok "SWF has them in its third column"

printf '%s\n' 'JobID|Constraints|Submit|Elapsed|NNodes' '1|a100|h100|0|60|1' >bar.txt
alone replay --systems 4 bar.txt
exits 65 && err_has 'export fewer columns, or give it a tab as --delimiter)' && ! grep -q 'add -P' err &&
    printf 'JobID\tConstraints\tSubmit\tElapsed\tNNodes\n1\ta100|h100\t0\t60\t1\n' >tab.txt &&
    alone replay --strict --systems 4 tab.txt && exits 0
ok "a value with a | gets advice that works"

printf '%s\n' 'submit;run_time;nodes' '0;3.600;2' >points.csv
alone replay --systems 4 points.csv
exits 65 && err_has 'ambiguous run_time "3.600"' && tr ';' , <points.csv >decimals.csv &&
    alone replay -o json --systems 4 decimals.csv && [ "$(jq '.items[0].measures.system_s' out)" = 6 ]
ok "a point that may separate thousands is not read as a decimal point"

alone replay --systems 4 --schedule /dev/stdout three.swf
exits 64 && err_has '--schedule cannot write to standard output' &&
    alone replay --systems 4 --report /dev/fd/1 three.swf && exits 64 && err_has '--report cannot write'
ok "standard output is refused as an output file"

cut -d '|' -f 1-4 shared.txt >nodes.txt
alone replay --systems 16 --per-gpu nodes.txt
exits 65 && err_has 'no column for the GPUs' &&
    alone replay --systems 16 --per-gpu three.swf &&
    exits 65 && err_has 'needs a table'
ok "--per-gpu needs a trace with GPUs"

alone replay --systems 4 --failures nowhere.csv wide.swf
exits 66 && err_has 'neither a rate like mtbf=30d,repair=4h nor a file'
ok "a record that is not there"

cp "$small" workload.swf
sed -n 's/^\.Dl wafer replay/replay/p' "$top_srcdir/man/wafer-replay.1" >examples
failed=0
while read -r line; do
    # shellcheck disable=SC2086 # words
    alone $line
    [ "$status" -eq 0 ] || failed=$((failed + 1))
done <examples
status=$failed
exits 0 && [ "$(wc -l <examples)" -ge 2 ] && grep -q '</svg>' picture.svg
ok "the examples of the man page work"

alone replay -o plain --systems 4 three.swf
exits 0 && printf '4\teasy\tfcfs\t3\t30000\t0\t90\t90\t1600\t633333\t150\t1000000\t-\n' | diff - out >err
ok "plain is one record a run"

documents_match
