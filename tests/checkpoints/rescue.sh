#!/bin/sh
# A restart of a job without backups first copies the save that it may overwrite.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/checkpoints/lib.sh"

begin rescue
# It never resumes, and runs each command that the test writes to the file `order`.
program trains <<'END'
save() { mkdir -p "$(dirname "$1")" && echo "$2" >"$1"; }
echo "attempt $WAFER_ATTEMPT is ready"
while await order; do
    command=$(cat order)
    rm order
    eval "$command"
done
END
tell() {
    echo "$1" >next &&
        mv next order &&
        within 20 test ! -e order
}
trains() { # FLAG...: sets $id, in a new working directory
    cd "$(mktemp -d "$folder/work/XXXXXX")" &&
        cp ../trains ../helpers . &&
        id=$(start --set "$quick" "$@" ./trains) &&
        within 20 logged "$id" 'attempt 1 is ready'
}
crash_after() { # COMMAND NEXT_ATTEMPT
    tell "$1; kill -KILL \$\$" &&
        within 20 logged "$id" "attempt $2 is ready"
}
copies() { (cd .waferd/job-"$id"-* && find attempt-* -type f | sort | xargs); }
latest=results/checkpoint_latest.pth

trains &&
    crash_after "sleep 3; save $latest 30; chmod 640 $latest" 2 &&
    logged "$id" "copied $latest to $(pwd -P)/.waferd/job-$id-[0-9]*/attempt-1/$latest.aside" &&
    tell "save $latest 10" &&
    same "$(cat .waferd/job-"$id"-*/attempt-1/$latest.aside)" 30 &&
    same "$(stat -c %a .waferd/job-"$id"-*)" 700
ok 'a restart first copies the save, where only its owner can read it'

run 0 requeue "$id" &&
    within 20 logged "$id" 'attempt 3 is ready' &&
    same "$(copies)" "attempt-1/$latest.aside"
ok 'the save of a shorter attempt does not replace the copy'

sed -i 's/ .*/ 1/' .waferd/job-"$id"-*/length &&
    crash_after "save $latest 50" 4 &&
    same "$(copies)" "attempt-3/$latest.aside"
ok 'that of a longer attempt does'

run 0 run --output-dir . sh -c 'touch .waferd/job-*/attempt-3/results/*; echo a >new' &&
    exported "$(last_job)" ../copy &&
    same "$(files_in ../copy)" new
ok 'the copy enters no backup'

tell 'exit 0' &&
    ends 0 "$id" &&
    [ ! -e .waferd ] &&
    [ ! -e "$(scratch "$id")" ] &&
    same "$(cat $latest)" 50
ok 'the copy is removed when the job succeeds'

trains &&
    crash_after 'save out/step-10/model.pt a; save out/step-10/optim.pt b; sleep 0.05; save out/step-20/model.pt c' 2 &&
    same "$(copies)" 'attempt-1/out/step-10.aside/model.pt attempt-1/out/step-10.aside/optim.pt' &&
    same "$(files_in out)" 'step-10/model.pt step-10/optim.pt step-20/model.pt'
ok 'it takes the newest complete save, and moves nothing'

run 0 cancel "$id" &&
    within 20 is "$id" .state CANCELLED &&
    [ -n "$(copies)" ] &&
    run 0 data delete --yes "$id" &&
    within 20 test ! -e .waferd &&
    same "$(files_in out)" 'step-10/model.pt step-10/optim.pt step-20/model.pt'
ok "otherwise it stays until the job's data is deleted"

trains &&
    crash_after 'save weights.bin a; save log.txt b' 2 &&
    logged "$id" 'no save was copied .* no new complete save with a conventional name' &&
    [ ! -e .waferd ] &&
    run 0 cancel --now "$id"
ok 'the log says if there is no conventional save'

is_skipped() { # REASON FLAG...
    reason=$1 && shift
    trains "$@" &&
        crash_after "save $latest 30" 2 &&
        logged "$id" "no save was copied .*$reason" &&
        [ ! -e .waferd ] &&
        run 0 cancel --now "$id" &&
        within 20 is "$id" .state CANCELLED
}
is_skipped 'task of an array' --array 0-0 &&
    is_skipped 'declared or classified data' --set 'data.categories=[personal]'
ok 'arrays and declared data get no copy'

trains --output-dir results &&
    crash_after "save $latest 30" 2 &&
    ! logged "$id" copied &&
    [ ! -e .waferd ] &&
    run 0 cancel --now "$id"
ok 'nor does a job with backups'

trains --output-dir logs &&
    crash_after "save $latest 30" 2 &&
    same "$(copies)" "attempt-1/$latest.aside" &&
    run 0 cancel --now "$id"
ok 'a job whose --output-dir is wrong gets the copy'

trains --output-dir logs &&
    crash_after "save $latest 30; save logs/stats.pt 1" 2 &&
    logged "$id" 'only a guess: .*stats.pt' &&
    same "$(copies)" "attempt-1/$latest.aside" &&
    run 0 cancel --now "$id"
ok 'a stray file there does not prevent it'
finish
