#!/bin/sh
# What a rollback does to the files beside the saves.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/checkpoints/lib.sh"
site_with ''

# tune DIRECTORY SAVE: like torchtune, it keeps its position in files beside the saves. It stops after step 2.
program tune <<'END'
cd "$1"
[ -z "$WAFER_RESUME_FROM" ] || { echo "attempt $WAFER_ATTEMPT has state $(cat recipe_state.pt)" && await never; }
for step in 1 2; do
    for file in recipe_state.pt position.json early.json late.json model.py train.log; do echo $step >$file; done
    printf '#!/bin/sh\n%s' $step >launch && echo "row $step" >>history.csv && printf %.${step}s 10 >counter
    [ $step = 1 ] || echo $step >rng_state.json
    sleep 0.05 && echo weights $step >"$2$step.pt" && sleep 0.3 && echo "wafer: step=$step" && await "$OLDPWD/go.$WAFER_JOB_ID"
done
await never
END
tunes() { # DIRECTORY SAVE
    id=$(start --output-dir "$1" "$PWD/tune" "$PWD/$1" "$2") && within 30 has_verified "$id" 1 && touch "go.$id" && within 30 has_verified "$id" 2
}
ended() { run 0 cancel "$id" && within 30 is "$id" .state CANCELLED; }
# goes_back STATE [held]
goes_back() {
    id=$(wafer -q resume "$id" --from 1) && { [ -z "${2-}" ] || { within 30 is "$id" .state HELD && run 0 release "$id"; }; } &&
        within 30 logged "$id" "attempt . has state $1" && ended
}
contents() { (cd "$1" && shift && cat "$@" | xargs); }

tunes a epoch_ && held "$id" && echo mine >a/early.json && run 0 release "$id" && within 30 logged "$id" 'attempt 2 has state 2'
ok 'a restart leaves the state files alone'
ended && echo mine >a/late.json && goes_back 1 held && same "$(contents a position.json counter .waferd/attempt-1/recipe_state.pt.aside)" '1 12'
ok 'a rollback restores the state files, and moves them aside first'
same "$(contents a model.py launch)" '2 #!/bin/sh 2'
ok 'code stays'
same "$(contents a train.log history.csv)" '2 row 1 row 2'
ok 'logs stay'
same "$(cat a/late.json)" mine && { [ -e a/.waferd-job ] || same "$(cat a/early.json)" mine; }
ok 'a file that the user has edited stays, also if an attempt has run since'
has_event "$id" 'no backup of a state file' && logged "$id" 'rng_state.json may not match' && same "$(cat a/rng_state.json)" 2
ok 'a state file without a backup stays, and holds the job'
id=$(start --output-dir b ./tune b net_) && within 30 has_verified "$id" 1 && touch "go.$id" && within 30 logged "$id" step=2 && ended &&
    goes_back 2 && logged "$id" "only a guess" && same "$(cat b/position.json)" 2
ok 'a guessed save restores nothing'
other=$(start --output-dir c sleep 999) && within 30 logged "$other" starting && tunes c epoch_ && run 0 resume "$id" --from 1 &&
    within 30 logged "$id" candidate: && within 30 is "$id" .state HELD && run 0 release "$id" &&
    within 30 logged "$id" 'attempt 3 has state 2' && logged "$id" 'WAFER_RESUME_FROM is /.*epoch_1' && ended && run 0 cancel "$other"
ok 'nothing is restored in a directory that another job uses'
mkdir project && cp helpers tune project && cd project && tunes . epoch_ && ended && goes_back 1 held && same "$(cat position.json)" 2
ok 'in the working directory, only weights and files that are named as state are restored'
finish
