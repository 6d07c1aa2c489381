#!/bin/sh
# Jobs that a loop has submitted under one name.
# shellcheck disable=SC1091,SC2154 # lib.sh has the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

site_with '' && older=$(start --name sweep sh -c 'until [ -e go ]; do sleep 0.1; done; exit 1') &&
    newest=$(start --name sweep true) && run 0 wait --timeout "$patience" sweep &&
    err_has "'sweep' means only its newest job, $newest, but 1 more with that name is active; use --name sweep" &&
    run 0 logs sweep && err_has "'wafer ls --name sweep' lists them"
ok 'a name says so if it leaves out an active job'

run 0 run -d --after afterok:sweep true && err_has "write 'sweep*' for all of them" && ends 0 "$(last_job)" &&
    last=$(start --after 'afterok:sweep*' true) && is "$last" .reason.code Dependency &&
    run 0 show --spec "$last" && out_has "$older" && run 2 run -d --after 'afterok:other*' true && err_has 'no job of yours'
ok 'a dependency on a pattern waits for all jobs that match'

run 2 rerun 'sweep*' && err_has 'has failed' && run 0 cancel --now "$older" && within 30 is "$older" .state CANCELLED &&
    run 0 show sweep && ! err_has warning && run 0 rerun -q --hold 'sweep*' && same "$(wc -l <"$folder/out")" 1 &&
    run 0 show --spec "$(cat "$folder/out")" && out_has 'exit 1' &&
    run 64 rerun --all 'sweep*' && err_has 'this affects 3 jobs'
ok 'rerun repeats the jobs of a pattern that did not succeed'

# shellcheck disable=SC2016 # for the job
id=$(start --name trio --array 0-2 --set retry.max=0 sh -c 'test "$WAFER_ARRAY_INDEX" != 1') && ends 1 "$id" &&
    run 1 wait && err_has 'waiting for your newest job, trio' && run 1 wait trio && ! err_has newest
ok 'wait without an argument names the job that it chose'

counts='{"state":"FAILED","active":0,"succeeded":2,"failed":1,"failed_jobs":['$((id + 1))'],"jobs":['$id,$((id + 1)),$((id + 2))']}'
first=$(printf '%s\n' "$id" '"SUCCEEDED"' "$counts")
same "$(wafer -o json show "$id" | jq -c '.item | .id, .state, .array_summary')" "$first" &&
    same "$(wafer -o json explain "$id" | jq -c '.item.job | .id, .state, .array_summary')" "$first" &&
    is "${id}_1" .array_summary null && is trio .id $((id + 1)) && run 0 explain "$id" && out_has "${id}_1 trio FAILED"
ok "the JSON for an array's ID describes that job, and has a summary of the array"

same "$(wafer -o json report "$id" | jq -c '.items[0].job | .id, .state, .array_summary')" "$first" &&
    same "$(wafer -o json report "$id" $((id + 1)) $((id + 2)) | jq -c '[.total, .items[].job.id]')" "[3,$id,$((id + 1)),$((id + 2))]" &&
    run 0 report --format csv "$id" && same "$(wafer report --format csv "$id" $((id + 1)))" "$(cat "$folder/out")"
ok 'a report counts each task once'

# shellcheck disable=SC2016 # for the job
shard() { "$(wafer slurm-path)/sbatch" -W -o shard.out --gres shard:2 --wrap 'echo "$WAFER_POOL ${SLURM_GPUS_ON_NODE-0}"' >/dev/null 2>"$folder/err"; }
shard && same "$(cat shard.out)" 'gpu 1'
ok 'a script that requests shards gets a GPU'

run 0 run --set systems.names=s2 true && run 64 run - && err_has xargs && run 64 clean && err_has "'wafer data delete'"
ok 'common slips work, or name the right command'

program task <<'END'
[ "$WAFER_ARRAY_INDEX" != 0 ] || exit 0
[ ! -e repaired ] || exec cat "$WAFER_RESUME_FROM"
echo "save of $WAFER_ARRAY_INDEX" >"$D/save" && wafer ckpt announce "$D/save" --step 5 && exit 1
END
PATH=$top_builddir:$PATH
is_settled() { for index in 1 2 3 4; do has_verified "${id}_$index" 5 || return; done; }
id=$(start --name five --array 0-4 --set retry.max=0 ./task) && ends 1 "$id" && within 30 is_settled && touch repaired &&
    run 0 resume "${id}_1" && run 0 rerun --hold "${id}_2" && before=$(last_job) &&
    run 0 resume --plan "$id" && out_has "job $((id + 3))" && same "$(last_job)" "$before" &&
    same "$(wafer -o json resume "$id" | jq -c '[.items[].resumed_from]')" "[$((id + 3)),$((id + 4))]" &&
    ends 0 $((before + 1)) && logged $((before + 1)) 'save of 3' && ends 0 $((before + 2)) && logged $((before + 2)) 'save of 4'
ok 'resume of an ended array continues the unsuccessful tasks that were neither resumed nor rerun'
run 2 resume "$id" && err_has 'already resumed' && same "$(last_job)" $((before + 2))
ok 'a second resume of the array does nothing'

id=$(start --name pair --array 0-1 --hold true) && run 0 cancel --yes "${id}_0" && run 0 resume "$id" && ends 0 "${id}_1" &&
    same "$(last_job)" $((id + 1)) && run 0 resume -q pair && same "$(cat "$folder/out")" $((id + 2))
ok 'resume of an array leaves its ended tasks alone while another is active'

# Over 2,000 matches change the query, and over 1,000 need a second page.
listed() { wafer -o json ls "$@" | jq -r '[.total, .items[].id] | join(" ")'; }
old=$(start --name wide-a --hold true) && array=$(start --name wide-b --array 1-2100 --hold true) &&
    other=$(start --name other --hold true) && run 0 cancel --yes "$old" "$array" "$other" &&
    new=$(start --name wide-c --hold true) && end=$((array + 2099)) &&
    same "$(listed --all --name wide-a)" "1 $old" && same "$(listed --name 'wide-*')" "1 $new" &&
    same "$(listed --all --name 'wide-*' --limit 2)" "2102 $new $end" && same "$(listed --all --name '*-[!b]' --state cancelled)" "1 $old" &&
    same "$(listed --all --name wide-b --limit 1)" "2100 $end" && same "$(listed --all --name 'wide-?' --limit 0)" 2102 &&
    same "$(wafer ls -o name --all --name 'wide*' | sort -u | wc -l)" 2102 && same "$(listed --all --name "wide'")" 0
ok 'the controller selects active and ended jobs by name or pattern, and counts them'
run 65 ls --name "$(printf '%0257d' 0)" && err_has 'at most 256 bytes'
ok 'it rejects a long pattern'

now() { wafer -o json ls | jq -r .generated_at; }
lists() { same "$(shift && listed "$@")" "$1"; } # TOTAL_AND_IDS ARGUMENT...
is_later() { [ "$(now)" != "$1" ]; }
run 0 cancel "$new" && late=$(start --name wide-d --hold true) &&
    within 10 lists "2 $new $old" --name 'wide-[acd]' --older-than 1s && same "$(listed --name 'wide-[acd]' --older-than 1000d)" 0 &&
    first=$(start --name turn --hold true) && second=$(start --name turn --array 1-1100 --hold true) && run 0 cancel "$first" &&
    within 10 is_later "$(now)" && cut=$(now) && within 10 is_later "$cut" && run 0 cancel --yes "$second" &&
    lists "1 $first" --name turn --older-than "$cut"
ok 'it selects jobs by their end'

PATH=$(wafer slurm-path):$PATH
queued() { squeue -h -o %i -n "$1" | xargs; }
id=$(sbatch --parsable -H -J 'my run' --wrap true) && same "$(queued 'my run,my run')" "$id" && same "$(queued "wide-d,my run")" "$late $id" &&
    scontrol update jobid="$id" jobname=renamed && same "$(queued "renamed,$(field "$id" .name)")" "$id" && [ -z "$(queued 'my run')" ] &&
    kill_daemon && site_begin && same "$(queued renamed)" "$id" && is wide-d .id "$late" && scancel -n renamed &&
    same "$(sacct -nX -o JobID --name renamed | xargs)" "$id"
ok "Slurm's commands find a job by its given name, also after a change and a restart"
accounted() { sacct -nX -S now-1day -o JobID --name "$1" | xargs; }
other=$(sbatch --parsable -H -J "it's mine" --wrap true) && scancel "$other" && same "$(accounted "it's mine")" "$other" &&
    same "$(accounted "renamed,it's mine,wide-a")" "$old $id $other" && [ -z "$(accounted 'my run')" ] &&
    same "$(accounted wide-b | wc -w)" "$(sacct -nX -j "$array" -o JobID | wc -w)"
ok 'sacct finds ended jobs by either name'

once=$(start --name twice --hold true) && start --name twice --array 0-2 --hold true >/dev/null && last=$(start --name twice --hold true) &&
    run 0 cancel "$last" && run 0 show twice && err_has "its newest job, $last, but 2 more with that name are active" &&
    run 0 cancel "$once" && run 0 show twice && err_has 'but 1 more'
ok 'the warning counts an array once, also if the newest job has ended'
finish
