#!/bin/sh
# Everyday spellings in job files, flags, policy files and traces.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh defines and uses these
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

umask 022
export WAFER_SOCKET="$folder/waferd.sock"
job=$folder/job.yaml trace=$folder/trace
mkdir "$folder/policies"
install -m 644 "$top_srcdir/policies/roles.yaml" "$folder/policies"
{ site_places && echo 'pools: [{name: wafer, platform: cs3}]' &&
    echo "policies_dir: $folder/policies"; } >"$folder/site.yaml"
cat >"$folder/policies/scheduling.yaml" <<'END'
apiVersion: wafer/v1
kind: scheduling
serial: 1
backfill: easy-sjbf
order: FIFO
weights:
shares: [{project: nlp, shares: 2}]
quotas:
  - &nlp {project: nlp, max_limit: 1 day}
  - {<<: *nlp, project: vision}
END
: >"$folder/policies/recovery.yml"
cat >"$job" <<'END'
apiVersion: wafer/v1
kind: Job
Name: &name j
title: *name
priority: P2
limit: 04:00:00
systems: 2
workload: {model: 111M, precision: bfloat16, batch: 120, steps: 10_000}
checkpoint: {every: 1000 steps, on-stop: no}
END

# spec ARGUMENT...: submit a held job as $id, and put its job file into $folder/out.
spec() { run 0 submit -q -H "$@" && id=$(head -n 1 "$folder/out") && run 0 show --spec "$id"; }
has_all() { for text; do out_has "$text" || return 1; done; }

"$top_builddir/waferd" --config "$folder/site.yaml" --check-config 2>"$folder/err" &&
    err_has 'recovery.yml is ignored' && err_has 'shares: has no effect' &&
    site_begin && run 0 policy reload && err_has 'recovery.yml is ignored' &&
    wafer doctor --config "$folder/site.yaml" | grep -q recovery.yml
ok 'an unread policy file and an unused key get a warning'
sed s/cs3/h100/ "$folder/site.yaml" >"$folder/bad.yaml"
! "$top_builddir/waferd" --config "$folder/bad.yaml" --check-config 2>"$folder/err" && err_has h100x8
ok 'an unknown platform lists the platforms'
site_systems --pool wafer=cs3:2 && within 20 are_up 2 && spec "$job" &&
    has_all 'title: j' 'priority: p2' 'limit: 4h' 'count: 2' 'params: 111000000' 'precision: bf16' \
        'steps: 10000' 'on_stop: false'
ok 'a job file is normalised'
spec "$job" -t 0:90:00 -N1-2 -p wafer -J other && has_all 'limit: 1h30m' 'min: 1' 'name: other' &&
    spec "$job" --dependency afterok:1:2 && same "$(grep -c afterok "$folder/out")" 2 &&
    spec "$job" -A nlp && has_all 'project: nlp' && run 64 sinfo && err_has 'system ls' &&
    run 64 update 1 --limit 2h && err_has limit= && run 0 ls -t COMPLETED,PD
ok "Slurm's flags and commands work or name ours"
! wafer submit "$job" --set project=vision -t 2d 2>"$folder/err" && err_has 1-00:00:00 &&
    run 0 submit -H "$job" --set project=npl && err_has "did you mean 'nlp'"
ok 'a merge key supplies a quota, and a misspelled project gets a warning'
days_until_begin() {
    run 0 show --spec "$id" &&
        begin=$(date -d "$(sed -n 's/^begin: //p' "$folder/out" | tr -d '"')" +%s) &&
        echo $(((begin - $(date -d "$(field "$id" .submitted_at)" +%s) + 4320000) / 8640000))00
}
spec "$job" --begin now+100days && same "$(days_until_begin)" 100 &&
    run 0 update "$id" --set begin=now+300d && same "$(days_until_begin)" 300
ok 'a start time may be relative'
begins_at() { TZ=Asia/Tokyo spec "$job" --begin "$1" && out_has "$(date -u -d "TZ=\"Asia/Tokyo\" $2" +"$3")"; }
begins_at 22:00 22:00 T%H:%M:00Z && begins_at tomorrow 'tomorrow 0:00' T%H:%M:00Z && begins_at 'tomorrow 9am' 'tomorrow 9:00' T%H:%M:00Z &&
    begins_at noon-tomorrow 'tomorrow 12:00' T%H:%M:00Z && begins_at '2035-01-15 08:00' '2035-01-15 08:00' %FT%TZ && run 65 submit "$job" --begin 'tomorrow night' &&
    err_has '22:00, tomorrow' && run 65 submit "$job" --begin 1030
ok 'a start time may be a local time'
spec "$job" -a 1,4-8:4 --set workload.steps=1 && id=${id%_*} && run 0 cancel "${id}_1" &&
    run 0 release "$id" && run 3 wait "$id" && same "$(field "${id}_8" .id)" $((id + 2)) &&
    kill_daemon && site_begin && same "$(field "${id}_4" .state)" SUCCEEDED &&
    ! wafer show "${id}_2" 2>"$folder/err"
ok 'array indices may have gaps'
run 65 plan "$job" --set time=1h && err_has 'mean limit' &&
    run 65 plan "$job" --set fallback.queue=gpu && err_has 'mean pool' &&
    run 65 plan "$job" --set workload.model.seq=4k && err_has '4000 or 4096' &&
    printf 'a:\n\tb: 1\n' >"$folder/bad.yaml" && run 65 plan "$folder/bad.yaml" && err_has 'a tab' &&
    sed s/10_000/10.000/ "$job" >"$folder/dot.yaml" && run 0 submit -H "$folder/dot.yaml" && err_has 'write 10000'
ok 'errors and warnings name the fix'
{ echo 'a0: &a0 x' && for i in $(seq 40); do echo "a$i: &a$i [*a$((i - 1)), *a$((i - 1))]"; done; } >"$folder/bad.yaml"
run 65 plan "$folder/bad.yaml" && err_has 'aliases exceed the limit'
ok 'alias expansion is limited'
spec "$job" --name=-1-A1 && run 0 cancel "$id" --reason '<b>*x*</b>' &&
    run 0 report "$id" && out_has '\<b\>\*x\*' && run 0 report --format csv "$id" && out_has ",'-1-A1,"
ok 'user text stays text in reports'
wafer system ls -q | xargs "$top_builddir/wafer" system drain >"$folder/out" && has_all wafer-1 wafer-2
ok 'several systems are drained at once'

# replayed TEXT: the jobs and system-seconds of a trace.
replayed() {
    printf '%b' "$1" >"$trace" &&
        wafer replay --strict --systems 4 -o json "$trace" | plain_jq -r '"\(.jobs) \(.items[0].measures.system_s)"'
}
same "$(replayed 'JobID|JobName|Submit|Elapsed|Timelimit|NNodes|
7|"a|2024-01-01T08:00:00|00:01:40|Partition_Limit|2|
7.batch|batch|2024-01-01T08:00:00|00:01:40||1|
8_1|b|2024-01-01T08:00:05|1-00:00:09|1-00:00:00|1|
9|c|2024-01-01T08:00:05|00:00:00|UNLIMITED|1|')" '2 86600'
ok 'sacct output is read without its job steps'
same "$(replayed '\0357\0273\0277Jobs\r\n;;;\r\n"Num GPUs";note;Duration;Timestamp\r\n\r\n2;"a;\nb";66,5;2017-10-09T07:01:55Z\r\n')" '1 132'
ok 'CSV columns are found by name'
same "$(replayed 'JobID;Partition;Submit;Elapsed;NNodes\r7.0;a;5;6.600,5;2\r7.0;;5;9;1\r')" '1 13200'
ok 'a table saved by a spreadsheet is read'
printf 'JobID|JobName|Submit|Elapsed|NNodes|NCPUS\nname|5|9|1|2\n' >"$trace" &&
    run 65 replay --systems 4 "$trace" && err_has '5 fields'
ok 'a sacct row with shifted fields is rejected'
echo 'data: {categories: }' | cat "$job" - >"$folder/bad.yaml" && run 65 plan "$folder/bad.yaml" && err_has 'a list'
ok 'a list of values is not left empty by accident'
same "$(replayed '; MaxNodes: 4
1 0 0 100 4 -1 -1 4 200 -1 1 1 1 -1 1 -1 -1 -1 extra
1 0 0 60 4 -1 -1 4 200 -1 2 1 1 -1 1 -1 -1 -1')" '1 400' && run 0 replay "$trace"
ok 'SWF: MaxNodes, extra columns and partial executions'
ln -s trace "$folder/link" && run 64 replay --schedule "$folder/link" "$trace" && grep -q MaxNodes "$trace"
ok 'an output does not overwrite the trace'
printf 'timestamp,duration,num_gpus\n1,long,1\n' >"$trace" && run 65 replay --systems 4 "$trace" && err_has 'duration "long"'
ok 'a trace without jobs is an error that names the field'
finish
