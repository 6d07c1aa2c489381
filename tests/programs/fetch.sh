#!/bin/sh
# `wafer fetch`, and the commands of a sweep's later life: CSV, ages, dependencies and new arguments.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
needs git git --version >/dev/null
site_with ''
files() { find . ! -type d ! -name helpers | sort | xargs; }

run 0 run --snapshot --name sweep --array 1-3 sh -c 'mkdir -p out/$WAFER_ARRAY_INDEX; echo $WAFER_ARRAY_INDEX >out/$WAFER_ARRAY_INDEX/model
    echo same >out/config; echo $$ >$WAFER_CKPT_DIR/private' && err_has 'run: wafer fetch 1' && [ -z "$(files)" ] &&
    run 0 wait sweep && err_has 'wafer fetch 1' && run 0 show sweep && out_has 'wafer fetch 1' && run 0 show 1_2 && out_has 'wafer fetch 1_2' &&
    run 0 ckpt export sweep ../one && err_has 'only task 1 of an array of 3'
ok 'run, wait, show and export name fetch'
run 0 fetch sweep && err_has WAFER_CKPT_DIR && same "$(files)" './out/1/model ./out/2/model ./out/3/model ./out/config' &&
    same "$(cat out/*/model | xargs)" '1 2 3' && run 0 fetch 'sw*' && same "$(find . -mindepth 1 -maxdepth 1 -printf '%P\n' | sort | xargs)" 'helpers out'
ok 'fetch brings the outputs of all tasks, and can be repeated'

echo mine >out/2/model && rm out/3/model && run 73 fetch sweep && err_has 'out/2/model: not fetched' &&
    same "$(cat out/*/model | xargs)" '1 mine 3' &&
    run 0 fetch --overwrite sweep && same "$(cat out/2/model .waferd/replaced/out/2/model.aside | xargs)" '2 mine' &&
    run 0 run --snapshot sh -c '[ -e out/2/model ] && [ ! -e .waferd/replaced ]' && rm -r .waferd
ok 'a file that differs is replaced only with --overwrite, which keeps it out of later snapshots'
rm -r out && mkdir ../elsewhere && ln -s ../elsewhere out && run 73 fetch --overwrite sweep && err_has 'out: not fetched' &&
    [ -z "$(ls -A ../elsewhere)" ] && [ -L out ] && rm out
ok 'nothing is written through a link'

run 0 run --snapshot --name clash --array 1-2 sh -c 'echo $WAFER_ARRAY_INDEX | tee model >own$WAFER_ARRAY_INDEX' &&
    run 73 fetch --overwrite clash && err_has 'model: not fetched, because several jobs' && same "$(files)" './own1 ./own2' &&
    run 0 fetch "$(last_job)" && same "$(cat model)" 2 && rm model own1 own2
ok 'a path that two tasks wrote is listed, and neither version is chosen'

mkdir code && cd code && run 0 run --snapshot --name above --output-dir ../runs/1 sh -c 'echo a >../runs/1/a; echo b >../runs/b; echo c >c' &&
    run 73 fetch above && err_has 'not below the current directory' && [ ! -e ../runs ] && cd .. && run 0 fetch above &&
    same "$(files)" './code/c ./runs/1/a ./runs/b' && rm -r code runs
ok 'outputs above the working directory are fetched only from above it'
run 0 run --name plain --array 4-5 --output-dir 'o${WAFER_ARRAY_INDEX}' sh -c 'echo r >$WAFER_OUTPUT_DIR/f' && rm -r o4 o5 &&
    run 0 fetch plain && same "$(files)" './o4/f ./o5/f' && rm -r o4 o5 && run 0 run --name bare true && run 2 fetch bare
ok 'a job without a snapshot has its output directory fetched'

run 1 run --snapshot --name broken sh -c 'echo half >half; exit 3' && run 0 fetch broken && err_has 'ended as FAILED' && rm half
ok 'the files of a failed job are fetched with a warning'

mkdir out && run 0 run --snapshot --name train --output-dir out sh -c 'echo new >out/model' &&
    run 0 ckpt export --update train out && err_has 'the outputs are in out/out' &&
    run 0 run --after afterok:train true && err_has 'will not find its outputs' && run 0 run --after afterok:bare true && ! err_has 'will not find'
ok 'a dependency on a snapshot job, and an export into its output directory, get a warning'

run 0 run --after afterok:train --init-from train true && err_has 'does not seem to use $WAFER_INIT_FROM' && err_has 'without --snapshot' &&
    run 0 run --after afterok:train --init-from train ls '${WAFER_INIT_FROM}' && ! err_has 'will not find' &&
    run 0 run --after afterok:train --init-from train sh -c 'ls "$WAFER_BASE_MODEL"' && ! err_has 'will not find'
ok '--init-from ends that warning only if the command passes the path on'

warns_of_chain() { run 0 run -d --hold "$@" true && cp "$folder/err" "$folder/notes" && run 0 cancel --yes "$(last_job)" && grep -q 'task before it' "$folder/notes"; }
warns_of_chain --snapshot --array 1-2%1 && ! warns_of_chain --array 1-2%1 && ! warns_of_chain --snapshot --array 1-2%10 && ! warns_of_chain --snapshot --array 1-1%1
ok 'a snapshot array that runs one task at a time gets a warning'
printf '#!/bin/sh\ntrue\n' >one.sh && mkdir hollow && run 0 submit --snapshot --wait --dependency singleton one.sh && err_has 'earlier jobs of its name' &&
    err_has 'hollow/.keep' && run 0 submit --wait -o json --dependency singleton one.sh && ! err_has 'earlier jobs' && rm -r one.sh hollow slurm-*.out
ok 'so does a singleton, and the note on an empty directory has a remedy that works on any host'

first=$(start --name first --hold true) && second=$(start --after "afterok:$first" true) && run 0 update "$second" --after afterany:first &&
    is "$second" '.after[0].kind' afterany && run 64 update "$second" --after afterok && run 0 update "$second" --after none && ends 0 "$second"
ok 'update replaces and removes a dependency'

run 0 run --name csv sh -c 'echo "step=3 loss=0.5 delta=-2"' - --lr -1e-3 --tag '=a,"b' wd=0.1 --fast && run 0 ls --all --name csv -o csv &&
    python3 -c 'import csv, sys
[row] = csv.DictReader(open(sys.argv[1]))
assert [row[key] for key in ("state", "arg.lr", "arg.tag", "arg.wd", "arg.fast", "metric.loss")] == [
    "SUCCEEDED", "-1e-3", "\x27=a,\"b", "0.1", "true", "0.5"], row' "$folder/out"
ok 'CSV has a column for each argument and metric, and no formula'
run 0 ls --older-than 1d -o name && [ ! -s "$folder/out" ] && run 2 data delete --yes --older-than 1d &&
    within 20 eval 'run 0 ls --older-than 1s -o name && grep -qx "$second" "$folder/out"' && ! grep -qx "$first" "$folder/out" && run 64 ls --older-than soon
ok '--older-than selects ended jobs by their end'

run 0 run --name steps sh -c 'echo "$*"; echo s >$WAFER_CKPT_DIR/m; wafer ckpt announce $WAFER_CKPT_DIR/m --step $2' - --steps 5 &&
    within 20 has_verified "$(last_job)" 5 && next=$(wafer -q resume steps -- --steps 9) && ends 0 "$next" && logged "$next" '] --steps 9$' &&
    run 64 resume "$first" -- --steps 9
ok 'resume changes the arguments of an ended job'

run 0 run --help && ! grep '.\{81\}' "$folder/out" && out_has --propagate-exit &&
    sed -n '/^common/,/^$/p' "$folder/out" | grep -q -e --gpus && run 64 cp a b && err_has 'wafer fetch'
ok 'the help of run fits 80 columns, with the common flags first'
run 1 run --set retry.max=0 --snapshot --name folds --array 1-2 --output-dir "folds" sh -c "echo 1 >folds/model; [ \$WAFER_ARRAY_INDEX = 1 ] || [ -e $folder/fixed ]" &&
    touch "$folder/fixed" && run 0 rerun --wait folds && run 0 ckpt export folds "$folder/fold" && err_has 'only task 2 of an array of 2'
ok 'an export says that it has only one task, also after the rerun of that task'

repairable='echo "$1" >"result$WAFER_ARRAY_INDEX"; [ "$WAFER_ARRAY_INDEX" = 1 ] || [ "$1" = --try=3 ]'
run 1 run --set retry.max=0 --snapshot --name repaired --array 1-2 sh -c "$repairable" - --try=1 &&
    run 1 rerun --wait repaired -- --try=2 &&
    run 0 rerun --wait repaired -- --try=3 &&
    run 0 fetch repaired &&
    ! err_has 'newest job' &&
    same "$(cat result1 result2 | xargs)" '--try=1 --try=3'
ok 'a fetch of a repaired array does not advise fetching its failed runs'
run 1 run --set retry.max=0 --snapshot --name single sh -c "$repairable" - --try=1 &&
    run 0 rerun --wait single -- --try=3 &&
    succeeded=$(last_job) &&
    run 0 rerun --wait single &&
    run 0 fetch single &&
    err_has "1 earlier job has that name; for its results, run: wafer fetch $succeeded"
ok 'a fetch of a repeated job lists its successful run, but not the failed one'

run 0 run -d --hold --snapshot --name partial --array 1-2 sh -c 'echo r >partial' &&
    array=$(field partial .array_id) &&
    run 0 show partial && ! out_has 'without a verified backup' &&
    run 0 cancel --yes "${array}_2" &&
    run 0 release "${array}_1" && run 0 wait "${array}_1" &&
    run 0 show partial &&
    out_has "1 of 2 tasks ended without a verified backup; see: wafer show ${array}_2" &&
    out_has "wafer fetch $array" &&
    run 0 show "${array}_2" && out_has 'no verified backup'
ok "an array's page counts the tasks whose outputs are not in the vault"
run 0 run -d --hold --snapshot --name none --array 1-2 true &&
    run 0 cancel --yes none &&
    run 0 show none && out_has '2 of 2 tasks ended without' && ! out_has 'wafer fetch' &&
    run 0 show folds && ! out_has 'without a verified backup' &&
    run 1 run --set retry.max=0 --snapshot --name saved --array 1-2 sh -c 'echo half >half; exit 3' &&
    run 0 show saved && ! out_has 'without a verified backup' && out_has 'wafer fetch'
ok 'it advises a fetch for failed tasks only if they have a backup'
finish
