#!/bin/sh
# A restart never spoils a result: by default, a program restarts after its own failure only if it can resume.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
site_with ''
has_ended_as() { is "$id" ' | "\(.state) \(.attempt)"' "$1"; }
says() { field "$id" .detail >"$folder/out" && out_has "$1"; }
has_rows() { same "$(wc -l <"$1")" "$2"; }

program predict <<'END'
for row in $(seq 20); do
    echo "row $row" >>"$1"
    [ "$row" != 12 ] || ! mkdir "$1.killed" 2>/dev/null || kill -KILL $$
done
END
id=$(start ./predict rows) && ends 1 "$id" && has_ended_as 'FAILED 1' && has_rows rows 12 &&
    says 'Waferd knows no save' && says "wafer resume $id" && says retry.max
ok 'a batch inference that is killed writes no row twice'
rm rows && id=$(wafer -q resume "$id") && ends 0 "$id" && has_rows rows 20
ok "the message's command runs it again"
id=$(start --set retry.max=1 --set retry.backoff.first=1s ./predict asked) && ends 0 "$id" && has_ended_as 'SUCCEEDED 2' && has_rows asked 32
ok 'retry.max restarts it without a save'

# train DIRECTORY FILE [SAVE]: 40 steps, with a save at every tenth. The first run in a directory is killed at step 25.
program train <<'END'
mkdir -p "$1" && step=$(cat "${3:-/dev/null}")
for step in $(seq $((${step:-0} + 1)) 40); do
    echo "wafer: step=$step ${TOTAL:+total=$TOTAL}"
    [ $((step % 10)) != 0 ] || echo "$step" >"$1/$2"
    [ "$step" != "${KILL_AT:-25}" ] || ! mkdir "$1.killed" 2>/dev/null || { await "${AWAIT:-.}" && kill -KILL $$; }
done
END
id=$(start --output-dir best ./train best best_model.pt) && ends 1 "$id" && has_ended_as 'FAILED 1' &&
    same "$(cat best/best_model.pt)" 20 && says 'its save is only a guess'
ok 'a training without a resume option keeps its best model'
id=$(start --output-dir given --resume-args '${WAFER_RESUME_FROM}' ./train given best_model.pt) && ends 0 "$id" &&
    has_ended_as 'SUCCEEDED 2' && same "$(cat given/best_model.pt)" 40
ok 'a guessed save counts with resume arguments'
id=$(start ./train unknown last.pt) && ends 1 "$id" && has_ended_as 'FAILED 1'
ok 'status lines alone are not a save'
id=$(start --output-dir found sh -c 'exec ./train found last.pt $(ls found/last.pt)') && ends 0 "$id" && has_ended_as 'SUCCEEDED 2'
ok 'a training with a known save restarts, and finds that save'
id=$(start --output-dir first --env KILL_AT=10 --resume-args '${WAFER_RESUME_FROM}' ./train first last.pt) && ends 0 "$id" &&
    has_ended_as 'SUCCEEDED 2'
ok 'so it does if it is killed just after its first save'

program skip <<'END'
if [ -e "$1/last.pt" ]; then echo skipped; else ./train "$1" last.pt || exit; fi
eval "${2-}"
END
id=$(start --output-dir skips ./skip skips) && ends 1 "$id" && has_ended_as 'FAILED 2' && logged "$id" skipped &&
    says 'without a step or a changed file' && says "wafer resume $id"
ok 'a restart that skips the training fails'
id=$(start --output-dir logs --env KILL_AT=20 ./skip logs 'echo done >>logs/run.log') && ends 1 "$id" && has_ended_as 'FAILED 2'
ok 'so it does if it writes only a log'
id=$(start --output-dir scores --env TOTAL=40 ./skip scores 'echo 0.5 >scores/score.json') && ends 1 "$id" &&
    has_ended_as 'FAILED 2' && says 'the failed attempt had reached step 25'
ok 'so it does if it evaluates the unfinished model'
id=$(start --output-dir whole --env KILL_AT=40 ./skip whole 'echo 0.9 >whole/score.json') && ends 0 "$id" && has_ended_as 'SUCCEEDED 2' &&
    id=$(start --output-dir prints --env KILL_AT=40 --env TOTAL=40 ./skip prints 'echo accuracy 0.9') && ends 0 "$id"
ok 'a restart that only repeats the final evaluation succeeds'

program grid <<'END'
for trial in a b c; do
    KILL_AT=0 && [ "$trial" = b ] && KILL_AT=25
    KILL_AT=$KILL_AT ./train "trials/$trial" last.pt $(ls "trials/$trial/last.pt" 2>/dev/null) && echo "$trial" >>trials/results.csv || status=1
done
exit "${status:-0}"
END
id=$(start --output-dir trials ./grid) && ends 1 "$id" && has_ended_as 'FAILED 1' && has_rows trials/results.csv 2 &&
    says 'several trainings' && says "wafer resume $id"
ok 'one failed trial does not repeat a grid'

cat >once.sbatch <<'END'
#!/bin/sh
#SBATCH --no-requeue
. ./helpers
for n in $(seq 12); do echo "wafer: step=$n" && echo "$n" >once/last.pt && echo "$n" >>once/loss.csv; done
await never
END
id=$(submit --priority p3 --output-dir once once.sbatch) && within 30 has_verified "$id" 1 &&
    is "$id" .after_crash.outcome NO_RESTART && preempt && ends 1 "$id" && has_ended_as 'FAILED 1' && says --no-requeue &&
    has_rows once/loss.csv 12
ok 'a preempted script with --no-requeue does not run again, although it has a save'

id=$(start --env AWAIT=go ./train warned last.pt) && within 30 is "$id" .after_crash.retries_failure false &&
    run 0 show "$id" && out_has 'a failure of the program itself is not retried' && touch go && ends 1 "$id"
ok 'the forecast says beforehand that a failure is not retried'

program late <<'END'
echo 'wafer: step=1' && await "$1/begin"
echo 10 >"$1/step-10.pt" && echo 'wafer: step=11' && await "$1/end"
END
spooled() { grep -rqsF "$1" "$folder/spool"; }
id=$(start --output-dir alone --set program.on_lost_contact=continue --resume-args '${WAFER_RESUME_FROM}' ./late alone) &&
    within 30 is "$id" .after_crash.reason NO_SAVE && kill_daemon && touch alone/begin &&
    within 60 spooled 'after a crash: the program is given the save of step 10' && site_begin && touch alone/end && ends 0 "$id"
ok 'without the controller, the forecast knows a save in the output directory'
finish
