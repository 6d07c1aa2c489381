#!/bin/sh
# Two jobs in one output directory: a restart gets its own save, or is held.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/checkpoints/lib.sh"

begin shared_directory
# trains NAME SAVE [RESUME_POINT]: it runs each command that the test writes to NAME.do.
program trains <<'END'
name=$1 save=$2 step=0
echo "attempt $WAFER_ATTEMPT loaded [$([ -z "${3-}" ] || cat "$3")]"
save() {
    step=$1
    echo "wafer: step=$step"
    mkdir -p "$(dirname "$save")"
    echo "$name at $step" >"$save.tmp"
    mv "$save.tmp" "$save"
    [ -z "${2-}" ] || wafer ckpt announce "$save" --step "$step"
    echo "wafer: step=$((step + 1))"
}
while await "$name.do"; do
    command=$(cat "$name.do")
    rm "$name.do"
    eval "$command"
done
END
tell() { # NAME COMMAND
    echo "$2" >"$1.next" &&
        mv "$1.next" "$1.do" &&
        within 20 test ! -e "$1.do"
}
trains() { # DIRECTORY NAME SAVE FLAG...: sets $id
    directory=$1 name=$2 save=$3 && shift 3
    id=$(wafer run --detach -q --set "$quick" --output-dir "$directory" --resume-args '${WAFER_RESUME_FROM}' "$@" \
        ./trains "$name" "$directory/$save") &&
        within 20 logged "$id" 'attempt 1 loaded'
}
# Both jobs save, b last.
both_save() { # STEP [announce]
    tell a "save $1 ${2-}" &&
        within 20 has_verified "$a" "$1" &&
        tell b "save $(($1 + 5))" &&
        within 20 has_verified "$b" $(($1 + 5))
}
pair() { # DIRECTORY FLAG...: sets $a and $b
    shared=$1 && shift
    trains "$shared" a exp1/last.pt "$@" && a=$id &&
        trains "$shared" b exp2/last.pt "$@" && b=$id
}
crash() { tell a 'kill -KILL $$'; }
is_held() { within 20 is "$a" .state HELD; }
loads() { within 20 logged "$a" "attempt $1 loaded \[$2\]"; }
has_loaded_last() { wafer logs "$a" | grep ' loaded ' | tail -n 1 | grep -qF "loaded [$1]"; }
loads_next() { within 20 has_loaded_last "$1"; }
end_both() {
    run 0 cancel --now --yes "$a" "$b" &&
        within 20 is "$a" .state CANCELLED &&
        within 20 is "$b" .state CANCELLED
}

pair runs &&
    both_save 10 &&
    within 20 is "$a" '.after_crash | "\(.outcome) \(.reason)"' 'NO_RESTART SHARED_DIRECTORY' &&
    crash &&
    is_held &&
    logged "$a" 'candidate: .*/runs/exp1/last.pt' &&
    logged "$a" 'candidate: .*/runs/exp2/last.pt' &&
    run 0 explain "$a" &&
    out_has "lists the candidates: wafer logs $a" &&
    out_has "with that save: wafer release $a --save PATH" &&
    ! out_has 'release the job:' &&
    ! out_has last.pt &&
    ! logged "$a" 'loaded \[b'
ok "a restart that would get the other job's save is held, and its log lists the candidates"

run 0 release "$a" --save runs/exp9 &&
    within 20 has_event "$a" 'no complete save' &&
    is_held
ok 'a path without a save holds it again'

run 0 release "$a" --save runs/exp1 &&
    ! err_has 'warning' &&
    loads_next 'a at 10' &&
    same "$(files_in runs)" 'exp1/last.pt exp2/last.pt'
ok 'the owner chooses by path, and no file moves'

both_save 20 &&
    crash &&
    loads_next 'a at 20'
ok 'later restarts keep that choice'

tell b 'save 30' &&
    within 20 has_verified "$b" 30 &&
    crash &&
    is_held
ok 'the job is held again if it has not saved there since'

run 0 release "$a" --save none &&
    loads_next '' &&
    ! logged "$a" copied &&
    tell b 'save 40' &&
    within 20 has_verified "$b" 40 &&
    crash &&
    is_held
ok 'with none, it starts from the beginning once'

run 0 release "$a" &&
    err_has "which may be another job's" &&
    loads_next 'b at 40' &&
    tell b 'save 50' &&
    within 20 has_verified "$b" 50 &&
    run 0 requeue "$a" &&
    loads_next 'b at 50'
ok 'a plain release warns and accepts the newest save, also at later restarts'

program reads <<'END'
exec ./trains "$1" "$2" "$WAFER_RESUME_FROM"
END
program ignores <<'END'
# It needs no $WAFER_RESUME_FROM.
exec ./trains "$1" "$2" "$2"
END
wrapped() { # WRAPPER NAME: sets $id
    mkdir -p "$1.d/$2" && echo nothing >"$1.d/$2/last.pt" &&
        id=$(wafer run --detach -q --set "$quick" --output-dir "$1.d" "./$1" "$2" "$1.d/$2/last.pt") &&
        within 20 logged "$id" 'attempt 1 loaded'
}
wrapped_pair() { wrapped "$1" a && a=$id && wrapped "$1" b && b=$id && both_save 10; }

warns() {
    run 0 run --detach --hold --resume-args '${WAFER_RESUME_FROM}' "$@" true &&
        err_has 'same output directory'
}
warns --output-dir ./runs &&
    err_has "runs/\${WAFER_JOB_ID}'" &&
    ! warns --output-dir 'runs/${WAFER_JOB_ID}' &&
    ! warns --output-dir runs --after "afterok:$a" &&
    run 0 run --detach --hold --output-dir runs true &&
    ! err_has 'same output directory' &&
    end_both
ok 'a submission warns of the shared directory'

wrapped_pair reads &&
    within 20 is "$a" .after_crash.reason SHARED_DIRECTORY &&
    crash &&
    is_held &&
    run 0 release "$a" --save a &&
    loads_next 'a at 10' &&
    end_both
ok 'a script that reads WAFER_RESUME_FROM from its environment is held too'
echo 'echo "$WAFER_RESUME_FROM"' >save.sh &&
    wrapped_pair ignores &&
    crash &&
    loads 2 'a at 10' &&
    end_both
ok 'a script that finds its own save is not, whatever other scripts the project has'
mkdir packed && cp helpers trains packed && echo 'import os; print("loaded", os.getenv("WAFER_RESUME_FROM"))' >packed/load.py &&
    packed() {
        id=$(cd packed && wafer run --detach -q --snapshot --set "$quick" --output-dir "$OLDPWD/packed.d" \
            sh -c 'python3 load.py && exec ./trains "$@"' - "$OLDPWD/$1" "$OLDPWD/packed.d/$1/last.pt") &&
            within 20 logged "$id" 'attempt 1 loaded'
    } &&
    packed a && a=$id && packed b && b=$id &&
    both_save 10 &&
    crash &&
    is_held &&
    logged "$a" 'candidate: .*/packed.d/b/last.pt' &&
    end_both
ok "a snapshot's Python that reads the variable is held"

trains before a exp1/last.pt && a=$id &&
    tell a 'save 10' &&
    within 20 has_verified "$a" 10 &&
    trains before b exp2/last.pt && b=$id &&
    crash &&
    loads 2 'a at 10'
ok 'a save from before the sharing is its own'

run 0 cancel --now "$b" &&
    within 20 is "$b" .state CANCELLED &&
    tell a 'save 20' &&
    within 20 has_verified "$a" 20 &&
    crash &&
    loads 3 'a at 20' &&
    run 0 cancel --now "$a"
ok 'so is a save from after it'

# A job that was killed has left a mark, which expires 30 seconds after its time.
expiry=$(($(date +%s) + 5))
has_expired() { [ "$(date +%s)" -gt "$expiry" ]; }
mkdir killed
echo "999 1 0 $((expiry - 30))000000000 0 0 0 0" >killed/.waferd-job
trains killed a exp1/last.pt && a=$id &&
    within 20 has_expired &&
    tell a 'save 10' &&
    within 20 has_verified "$a" 10 &&
    crash &&
    loads 2 'a at 10' &&
    run 0 cancel --now "$a"
ok 'so is a save from after the mark of a killed job has expired'

pair announced &&
    both_save 10 announce &&
    crash &&
    loads 2 'a at 10' &&
    end_both
ok 'so is a save that it has announced'

trains named a exp1/last.pt --saves 'exp1/*.pt' && a=$id &&
    trains named b exp2/last.pt && b=$id &&
    both_save 10 &&
    crash &&
    loads 2 'a at 10' &&
    end_both
ok 'so is a save in the directory that its --saves names'

trains prefixed a a.pt --saves 'a*.pt' && a=$id &&
    trains prefixed b b.pt --saves 'b*.pt' && b=$id &&
    both_save 10 &&
    crash &&
    loads 2 'a at 10' &&
    end_both
ok 'so is a save that only its --saves matches'

pair equal --saves last.pt &&
    tell b 'save 10' &&
    within 20 has_verified "$b" 10 &&
    crash &&
    is_held &&
    end_both
ok 'a pattern that both jobs have proves nothing'

# The adapter's facts, as in adapter.sh.
report_save() { # PATH
    tell a "echo '{\"fact\": \"saved\", \"keep\": true, \"path\": \"$1\", \"step\": 10}' >>\${PYTHONPATH%%:*}/adapter/facts"
}
trains adapted a exp1/step=1.ckpt --framework lightning && a=$id &&
    trains adapted b exp2/step=15.ckpt --framework lightning && b=$id &&
    report_save exp1/step=1.ckpt &&
    tell a 'save 10' &&
    tell b 'save 15' &&
    within 20 has_verified "$b" 15 &&
    crash &&
    loads 2 '.*' &&
    tell b 'kill -KILL $$' &&
    within 20 is "$b" .state HELD &&
    end_both
ok 'an adapter that has recorded saves chooses among them, and a job without such a record is held'

a=$(start --set "$quick" --output-dir unaware ./trains a unaware/exp1/last.pt) &&
    trains unaware b exp2/last.pt && b=$id &&
    both_save 10 &&
    crash &&
    loads 2 '' &&
    end_both
ok 'a program that does not get the resume point is not held'

trains vanished a exp1/last.pt && a=$id &&
    tell a 'save 10' &&
    within 20 has_verified "$a" 10 &&
    held "$a" &&
    trains vanished b exp2/last.pt && b=$id &&
    tell b 'save 15' &&
    tell b 'exit 0' &&
    ends 0 "$b" &&
    run 0 release "$a" &&
    loads 2 'a at 10' &&
    run 0 cancel --now "$a"
ok 'a job that ran while this one waited causes no hold'

trains forked a exp1/last.pt && b=$id &&
    tell a 'save 10' &&
    within 20 has_verified "$b" 10 &&
    step=$(wafer -o json ckpt ls "$b" | jq '[.items[].step] | max') &&
    trains forked b exp2/last.pt --set "resume.from=$b@$step" && a=$id &&
    loads 1 'a at 10' &&
    end_both
ok 'a job may start from a checkpoint of the job that uses the directory'

starts_from() { # STATUS JOB [:PATH]
    step=$(wafer -o json ckpt ls "$2" | jq '[.items[].step] | max') &&
        run "$1" run --init-from "$2@$step${3-}" -- cat '${WAFER_INIT_FROM}'
}
trains based a exp1/last.pt && a=$id &&
    tell a 'save 10' &&
    within 20 has_verified "$a" 10 &&
    starts_from 0 "$a" &&
    out_has 'a at 10' &&
    trains based b exp2/last.pt && b=$id &&
    both_save 20 &&
    starts_from 1 "$b" &&
    err_has "base model may be another job's" &&
    starts_from 0 "$b" :exp2/last.pt &&
    out_has 'b at 25' &&
    both_save 30 announce &&
    tell a 'exit 0' &&
    ends 0 "$a" &&
    tell b 'exit 0' &&
    ends 0 "$b" &&
    run 0 run --init-from "$a:exp1/last.pt" -- cat '${WAFER_INIT_FROM}' &&
    out_has 'a at 30' &&
    run 65 run --init-from "$b" -- true &&
    err_has 'shared its output directory' &&
    err_has exp2/last.pt
ok "a base model that may be another job's must be named"

mkdir project && cp helpers trains project && cd project &&
    trains . a checkpoint.pth && a=$id &&
    tell a 'save 10' &&
    within 20 has_verified "$a" 10 &&
    mkdir pretrained && echo downloaded >pretrained/checkpoint.pth &&
    within 20 is "$a" .after_crash.several_saves true &&
    logged "$a" 'after a crash: does not start again.*several possible saves.*release --save' &&
    crash &&
    is_held &&
    logged "$a" 'candidate: .*/project/checkpoint.pth' &&
    logged "$a" 'candidate: .*/pretrained/checkpoint.pth' &&
    run 0 release "$a" --save checkpoint.pth &&
    loads 3 'a at 10'
ok 'a file that the user downloads is not the resume point: the forecast warns, and the restart is held'
tell a 'save 20' &&
    within 20 has_verified "$a" 20 &&
    crash &&
    loads 4 'a at 20' &&
    run 0 cancel --now "$a"
ok 'it causes no hold once a later attempt has saved'
cd .. &&
    trains usual a last.pt && a=$id &&
    tell a '(save=usual/best.pt; save 5); (save=usual/epochs/epoch_1.pt; save 8); save 10' &&
    within 20 has_verified "$a" 10 &&
    crash &&
    loads 2 'a at 10' &&
    ! logged "$a" 'possible saves' &&
    run 0 cancel --now "$a"
ok 'a training with best.pt, last.pt and numbered saves is not held'

run 0 run --set data.class=confidential --checkpoint-format file sh -c 'cd "$WAFER_CKPT_DIR"; for i in 1 2; do echo a >"secret$i.pt"; done' &&
    id=$(last_job) &&
    run 65 run --init-from "$id" true &&
    err_has '2 possible models, which its log lists' &&
    logged "$id" "possible model: $id:secret2.pt" &&
    ! grep -rlF -D skip secret2.pt "$dir"
ok "only its log names the possible models of a classified job"

id=$(start --hold true) &&
    run 65 release "$id" --save runs &&
    err_has 'no output directory' &&
    is "$id" .state HELD
ok 'a choice needs an output directory'
finish
