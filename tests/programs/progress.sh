#!/bin/sh
# Progress without a format, warnings, and what counts as progress for retries.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

begin progress
run 0 run --set program.steps=9 sh -c 'echo step 1, loss 2; echo step 2, loss nan; sleep 0.3' && has_event 1 'JOB_WARNING.*not finite'
ok 'a guess warns, but does not stop the job'
run 1 run sh -c 'echo step 1; echo step 2; exit 1' && is "$(last_job)" .attempt 1
ok 'a guessed step does not cause a retry'
run 0 run --set 'quality={metric: eval_loss, target: 0.000001}' echo 'wafer: step=1 loss=3e-7 eval_loss=1.4e-6' &&
    is "$(last_job)" '.result | .metric == 1.4e-6 and .target_met == false' true && run 0 metrics "$(last_job)" && out_has 3e-07
ok 'metrics keep their significant digits'

program task <<'END'
echo "patient_id: 1234, bmi: 31.5, lr: 0.1"
echo "train_loss: 0.$1 val_loss: 0.00$((4 - $1)) val_acc: 0.9$(($1 % 3))"
echo "Best Val Acc: 0.99"
END
array=$(start --name printed --array 1-3 ./task '${WAFER_ARRAY_INDEX}') && ends 0 printed
order() { wafer ls --all --name printed --sort "$1" -o json | jq -c '[.items[].array_index]'; }
same "$(order val_loss) $(order eval_loss) $(order -val_acc) $(order '-Val Acc') $(order -train_loss)" \
    '[3,2,1] [3,2,1] [2,1,3] [2,1,3] [3,2,1]'
ok 'ls sorts by the names that a program prints, and by eval_loss'
titles() { wafer ls -o wide --all --name printed "$@" | head -n 1 | grep -o -e LOSS -e '[a-z_]*_[a-z]*' | xargs; }
same "$(titles)" 'LOSS val_loss val_acc best_val_acc' && same "$(titles --sort eval_loss)" 'LOSS eval_loss val_acc best_val_acc' &&
    same "$(titles --sort train_loss)" 'train_loss val_loss val_acc'
ok 'a table has each value once'
run 0 show printed && out_has "${array}_3, with val_loss 0.001" && run 0 show "${array}_1" &&
    out_has 'val_loss 0.003' && ! out_has eval_loss && ! out_has train_loss
ok 'show uses the printed names'
run 64 ls --all --name printed --sort val_f1 && err_has 'of these jobs: train_loss, val_loss, val_acc, loss, eval_loss, best_val_acc' && ! err_has bmi
ok 'an unknown key gets the names of the metrics, and other numbers of the log are none'

program task <<'END'
echo "iter 10: train loss $(($1 % 3)).50000"
[ "$2" != val ] || echo "val loss 0.$((4 - $1))"
END
unread() { array=$(start --name "$1" --set checkpoint.format=hf --array 1-3 ./task '${WAFER_ARRAY_INDEX}' "$1") && ends 0 "$1"; }
order() { wafer ls --all --name "$1" --sort "$2" -o json | jq -c '[.items[].array_index]'; }
unread mg && is "$array" '.metrics | keys | join(" ")' train_loss && same "$(order mg loss) $(order mg -loss)" '[3,1,2] [2,1,3]' &&
    run 0 show mg && out_has "${array}_3, with loss 0.5" && out_has LOSS && ! out_has train_loss &&
    unread val && same "$(order val -eval_loss)" '[1,2,3]' && run 0 show val && out_has "${array}_3, with val_loss 0.1"
ok 'loss and eval_loss mean the printed losses, also if no pattern of the format reads them'
run 0 run --name scored echo 'val_acc: 0.5' && run 64 ls --all --name scored --sort loss && err_has "no job has a value for 'loss'" &&
    err_has 'of these jobs: val_acc' && run 64 ls --all --name scored --sort metrics.f1 &&
    run 0 ls --all --name scored --sort array_index && err_has 'not sorted' && run 0 ls --all --name scored --sort id && ! err_has sorted &&
    (export WAFER_SORT=loss && run 0 ls --all --name scored) && err_has 'not sorted' && run 0 ls --name scored --sort loss
ok 'a key without a value is reported'

program train <<'END'
[ "$WAFER_ATTEMPT" = 1 ] && first=10 || first=$1
seq -f 'iter %g: loss 3.5' "$first" 10 250
[ "$WAFER_ATTEMPT" = 2 ] || await never
END
crash() { within 20 has_reached "$1" 250 && run 0 system fault "$(field "$1" '.systems.allocated[0]')" crash && ends 0 "$1"; }
id=$(start --set retry.backoff.first=1s ./train 10) && crash "$id" && is "$id" .steps_lost 250 &&
    same "$(wafer events "$id" | grep -c 'JOB_WARNING.*--output-dir.*--resume-args')" 1
ok 'a restart from zero gets one warning, and its steps are lost'
run 0 show "$id" && out_has '250 steps lost (guessed)' && has_event "$id" 'from the beginning after reaching step 250, judging by its output'
ok 'both are marked as guesses'
id=$(start --set retry.backoff.first=1s ./train 210) && crash "$id" && is "$id" .steps_lost 50 && ! has_event "$id" JOB_WARNING
ok 'a program that resumes by itself loses only the repeated steps'

mv train train.sh && git init -q && git add train.sh && git -c user.name=t -c user.email=t@example.org commit -qm first &&
    id=$(start --hold --set retry.backoff.first=1s ./train.sh 210) && echo '# 1' >>train.sh && run 0 release "$id" &&
    within 20 has_event "$id" 'changed since the job was submitted' && echo '# 2' >>train.sh &&
    within 20 logged "$id" 'a restart would be held' && run 0 release "$id" && crash "$id" &&
    run 0 report "$id" && out_has 'from attempt 1' && out_has 'from attempt 2'
ok 'the report has the code of each attempt'
run 0 run echo 'wafer: step=40 total=5000' && id=$(last_job) && is "$id" .progress.max_steps 5000 &&
    run 0 show "$id" && out_has 'step 40' && ! out_has 'of 5,000' && run 0 ls --all && ! out_has '40/5'
ok 'a job that has finished early shows no percentage'
id=$(start sh -c '. ./helpers; echo step 1 loss 2; echo step 2 loss 1; await guessed') &&
    within 20 is "$id" .progress.guessed true &&
    touch guessed &&
    ends 0 "$id" &&
    run 0 show "$id" &&
    out_has 'step 2, guessed from the output' &&
    out_has 'final step 2 (guessed)' &&
    run 0 run echo 'wafer: step=2' &&
    run 0 show "$(last_job)" &&
    ! out_has guessed
ok 'show says which steps are guesses'
logged "$id" 'after a crash: .*no output directory.*--output-dir.*--resume-args' &&
    run 0 run true &&
    ! err_has 'after a crash'
ok 'a training without backups is told how to resume'
id=$(start sh -c '. ./helpers; echo step 1; echo step 2; echo a >$D/last.pt; await never') &&
    within 20 is "$id" .after_crash.outcome SAME_COMMAND &&
    run 0 show "$id" &&
    ! out_has 'no output directory' &&
    run 0 cancel --now "$id"
ok 'one that saves in WAFER_CKPT_DIR is not told to add an output directory'

finish
