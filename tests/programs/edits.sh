#!/bin/sh
# A restart runs the code that the job has begun with, and a dependent job reads no older file.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

site_with '' || exit 99
git init -q . && git config user.email test@example.org && git config user.name test

# Each attempt prints its rate, and waits. A crash is the end of its shell.
write_run() { program run.sh <<END
rate=$1
export HF_TOKEN=SEKRET
[ ! -e local.cfg ] || . ./local.cfg
echo \$\$ >"pid-\$WAFER_JOB_ID" && echo "attempt \$WAFER_ATTEMPT has rate \$rate" && await "go-\$WAFER_JOB_ID"
END
}
begin_job() { id=$(start --set retry.max=9 --set retry.backoff.first=1ms "$@") && has_begun "$id"; }
has_begun() { within 30 logged "$1" 'attempt 1 has rate'; }
crash() { kill -KILL "$(cat "pid-$1")"; }
is_held() { within 30 is "$1" .state HELD; }
ends_with() { within 30 logged "$1" "attempt [2-9] has rate $2" && touch "go-$1" && ends 0 "$1"; } # JOB RATE
is_edited() { is "$1" .after_crash.edited_code true; }

write_run 1 && git add run.sh && git commit -qm first && begin_job ./run.sh && cp run.sh first && sed -i s/rate=1/rate=2/ run.sh &&
    within 30 is_edited "$id" && logged "$id" 'the code has changed (run.sh), so a restart would be held' &&
    run 0 explain "$id" && out_has '-rate=1' && out_has '+rate=2' && out_has ' export HF_TOKEN=****masked****'
ok 'the forecast reports an edit while the job runs, and explain shows its lines'
crash "$id" && is_held "$id" && run 0 explain "$id" && out_has 'changed since the previous attempt (run.sh)' && out_has '+rate=2' &&
    ! logged "$id" 'rate 2'
ok 'a restart after an edit is held'
cp first run.sh && ends_with "$id" 1 && has_event "$id" 'the edit of the code has been undone' &&
    within 30 test ! -e "$(echo "$folder"/spool/work/*/"$id")"
ok 'the hold ends once the edit is undone, and no copy outlasts the job'

begin_job ./run.sh && sed -i s/rate=1/rate=2/ run.sh && crash "$id" && is_held "$id" && run 0 release "$id" &&
    within 30 logged "$id" 'has rate 2' && sed -i s/rate=2/rate=3/ run.sh && crash "$id" && is_held "$id" && run 0 release "$id" &&
    ends_with "$id" 3
ok 'a release accepts one edit, and not the next'
begin_job ./run.sh && sed -i s/rate=3/rate=4/ run.sh && within 30 is_edited "$id" && run 0 release "$id" && ! is_edited "$id" &&
    run 2 release "$id" && crash "$id" && ends_with "$id" 4
ok 'a release accepts an edit while the job runs'
begin_job ./run.sh && sed -i s/rate=4/rate=5/ run.sh && run 0 requeue "$id" && ends_with "$id" 5 &&
    begin_job ./run.sh && sed -i s/rate=5/rate=6/ run.sh && run 0 resume "$id" && ends_with "$id" 6
ok "the owner's own requeue or resume holds nothing"
begin_job --set code.on_change=run ./run.sh && sed -i s/rate=6/rate=7/ run.sh && crash "$id" && ends_with "$id" 7 &&
    same "$(wafer -o json report "$id" | jq -r '.items[0].provenance.code.commit')" "$(git rev-parse HEAD)"
ok 'code.on_change: run turns the hold off, and the job keeps its commit'
begin_job --priority p3 ./run.sh && sed -i s/rate=7/rate=8/ run.sh && preempt && is_held "$id" && run 0 cancel "$id"
ok 'a restart after a preemption is held too'
echo rate=9 >local.cfg && begin_job ./run.sh && rm local.cfg && crash "$id" && is_held "$id" && has_event "$id" local.cfg && run 0 cancel "$id"
ok 'so is one that would miss an optional file'

begin_job --array 0-2%2 ./run.sh && one=$((id + 1)) last=$((id + 2)) && has_begun "$one" && echo 'print(1)' >plot.py && echo text >README &&
    git add plot.py README && git commit -qm unrelated && crash "$id" && within 30 logged "$one" 'attempt 1' &&
    within 30 runs_attempt "${id}_0" 2 && within 30 logged "${id}_0" 'attempt 2 has rate 8' && ! has_event "${id}_0" 'code has changed'
ok 'a commit of unrelated files holds no task of a sweep'
sed -i s/rate=8/rate=10/ run.sh && crash "$id" && is_held "${id}_0" && is_held "$last" && has_event "$last" 'since the first task of the array started' &&
    run 0 explain "$last" && out_has '+rate=10'
ok 'after an edit, the tasks of a sweep that have not started are held too'
run 0 release "$id" && crash "$one" && ends_with "$one" 10 && touch "go-$id" "go-$last" && ends 0 "$id" && logged "$last" 'has rate 10'
ok 'one release accepts the edit for a whole array'
id=$(start --hold --array 0-1%1 ./run.sh) && sed -i s/rate=10/rate=11/ run.sh && touch "go-$id" "go-$((id + 1))" && run 0 release "$id" && ends 0 "$id" &&
    logged "$((id + 1))" 'has rate 11'
ok 'an edit before the first start holds nothing, as under Slurm'

printf '#!/bin/sh\n#SBATCH --array=0-1%%1\n./run.sh\n' >sweep.sh && id=$(submit sweep.sh) && has_begun "$id" && echo 'exit 1' >>sweep.sh &&
    touch "go-$id" "go-$((id + 1))" && ends 0 "$id"
ok 'an edit of a batch script holds nothing, because the job runs its stored copy'

mkdir out && touch seed.yaml made.yaml copied.yaml args.yaml state.json out/config.yaml && program prepares.sh <<'END'
sed -i "1i seed: $$" seed.yaml
echo "$$" >made.yaml && cp made.yaml copied.yaml && cp made.yaml "later-$WAFER_JOB_ID.yaml"
python3 dumps.py state.json out/config.yaml && cat seed.yaml made.yaml copied.yaml args.yaml >/dev/null
exec ./run.sh
END
printf 'import os, sys\nfor path in sys.argv[1:]:\n    print(os.getpid(), file=open(path, "w"))\nprint(os.getpid(), file=open("args.yaml", "w"))\n' >dumps.py
echo 'import pathlib; pathlib.Path("used.yaml").write_text(str(os.getpid()))' >>dumps.py && touch used.yaml
echo >seed.yaml && begin_job --output-dir out ./prepares.sh && crash "$id" && ends_with "$id" 11
ok "the job's own outputs hold nothing"

mkdir -p lib/net && echo 'WIDTH = 1' >lib/net/layers.py && printf 'from lib.net import layers\nimport os\nos.execv("run.sh", ["run.sh"])\n' >train.py &&
    begin_job python3 train.py && echo 'WIDTH = 2' >lib/net/layers.py && crash "$id" && is_held "$id" && has_event "$id" lib/net/layers.py &&
    run 0 cancel "$id"
ok 'an edit of an imported module holds the restart'

# ---- the outputs of a snapshot ----

mkdir pipeline pipeline/out && cd pipeline && echo old >out/model.pt && echo 'cat out/model.pt' >reads.sh || exit 99
trains() { parent=$(start --snapshot sh -c "mkdir -p out && echo $1 >out/model.pt"); }
trains new && id=$(start --after "$parent" sh reads.sh) && is_held "$id" && run 0 explain "$id" && out_has 'older version of out/model.pt' &&
    run 0 fetch --overwrite "$parent" && ends 0 "$id" && logged "$id" '] new$'
ok "a job is held if it would read an older copy of its snapshot parent's output, and a fetch releases it"
trains newer && id=$(start --snapshot --after "$parent" sh reads.sh) && is_held "$id" && has_event "$id" "snapshot has an older version" &&
    run 0 fetch --overwrite "$parent" && is "$id" .state HELD &&
    run 0 release "$id" && ends 0 "$id" && logged "$id" '] new$'
ok 'so is a job whose own snapshot has the older copy, until a release'
rm -r out && trains first && run 0 run --after "$parent" true && run 0 run --snapshot --after "$parent" true
ok 'without an older copy, a dependent job starts'

cat >link.sh <<'END'
#!/bin/sh
echo "task $SLURM_ARRAY_TASK_ID"
mkdir -p saves && echo "${1-}" >>saves/last.pt
END
printf '#!/bin/sh\necho $SLURM_ARRAY_TASK_ID >last.pt\n' >sweep.sh
printf '#!/bin/sh\ndate >timing.txt\n' >bench.sh
link() { submit --snapshot --queue wafer "$@"; }
first=$(link link.sh) &&
    id=$(link --dependency "afterany:$first" link.sh) &&
    is_held "$id" &&
    has_event "$id" "repeats job $first in its own snapshot, so it cannot continue from saves/last.pt" &&
    run 0 release "$id" &&
    ends 0 "$id"
ok 'the next link of a chain of snapshot jobs is held, until a release'
first=$(link --hold link.sh) &&
    id=$(link --dependency singleton link.sh) &&
    run 0 release "$first" &&
    is_held "$id" &&
    run 0 cancel "$id" &&
    id=$(link --array 1-3%1 link.sh) &&
    is_held "${id}_2" &&
    is_held "${id}_3" &&
    run 0 cancel --yes "$id"
ok 'so are a singleton, and the tasks of a restart array'
ends 0 "$(link --array 1-2%1 sweep.sh)" &&
    ends 0 "$(link --dependency "afterany:$first" link.sh other)" &&
    ends 0 "$(LR=2 link --dependency "afterany:$first" link.sh)" &&
    first=$(link bench.sh) &&
    ends 0 "$(link --dependency "afterany:$first" bench.sh)"
ok 'a sweep that runs one job at a time is no chain, and neither is a repeated job without saves'
first=$(link --output-dir "$folder/shared" link.sh) &&
    ends 0 "$(link --output-dir "$folder/shared" --dependency "afterany:$first" link.sh)"
ok 'a chain with an output directory outside its snapshots runs'

finish
