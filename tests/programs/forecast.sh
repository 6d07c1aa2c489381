#!/bin/sh
# The forecast of a restart, for scripts with right, missing and wrong flags. trainers/forecast.sh has the adapters.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
. "$top_srcdir/tests/programs/forecast_lib.sh"
forecast_site 28

# train KIND [--resume PATH | --continue]: the kinds are `option`, `itself`, `unusual`, `deaf` and `unsaved`.
program train <<'END'
kind=$1 given='' step=0 prefix=out/step- suffix=.pt
[ "$kind" != unusual ] || prefix=out/net_ suffix=.dat
case $2 in
--resume) given=$3 ;;
--continue) kind=itself ;;
esac
from=$given
[ "$kind" != itself ] || from=$(ls out/step-*.pt 2>/dev/null | tail -n 1)
[ -z "$from" ] || [ "$kind" = deaf ] || step=$(cat "$from")
echo "attempt $WAFER_ATTEMPT begins at $step, given [$given]"
[ "$WAFER_ATTEMPT" = 1 ] || [ "$kind" = deaf ] || exit 0
mkdir -p out
while [ $((step += 1)) -le 25 ]; do
    echo "wafer: step=$step loss=1"
    [ "$kind" = unsaved ] || [ $((step % 10)) != 0 ] || echo "$step" >"$prefix$step$suffix"
done
touch trained
await never
END
resume='--resume ${WAFER_RESUME_FROM}'
train=$PWD/train

row option-right GIVES_SAVE/null/20 20 --output-dir out --resume-args "$resume" "$train" option
row option-flag GIVES_SAVE/NO_PATH/20 20 --output-dir out --resume-args --continue "$train" option
row option-none FROM_BEGINNING/NO_DIRECTORY/null 0 "$train" option
row option-directory SAME_COMMAND/NO_RESUME_OPTION/20 0 --output-dir out "$train" option
row option-arguments FROM_BEGINNING/NO_DIRECTORY/null 0 --resume-args "$resume" "$train" option
row option-typo FROM_BEGINNING/NO_SAVE/null 0 --output-dir uot --resume-args "$resume" "$train" option
row option-pattern FROM_BEGINNING/NO_MATCH/null 0 --output-dir out --saves '*.ckpt' --resume-args "$resume" "$train" option
row option-unknown GIVES_SAVE/null/20 0 --output-dir out --resume-args '--load ${WAFER_RESUME_FROM}' "$train" option
row option-shell SAME_COMMAND/DROPPED_ARGUMENTS/20 0 --output-dir out --resume-args "$resume" sh -c "$train option"
row option-loop FROM_BEGINNING/NO_LOOP/null 0 --framework pytorch "$train" option
row option-loop-directory SAME_COMMAND/NO_LOOP/20 0 --framework pytorch --output-dir out "$train" option
row option-trainer FROM_BEGINNING/FOREIGN_SAVES/null 0 --framework transformers --output-dir out "$train" option
row option-never NO_RESTART/NO_RETRY/null FAILED --set 'retry.never=[SYSTEM_FAILED]' --output-dir out "$train" option
row option-last-try GIVES_SAVE/null/20 20 --set retry.max=0 --output-dir out --resume-args "$resume" "$train" option
row itself-right SAME_COMMAND/NO_RESUME_OPTION/20 20 --output-dir out "$train" itself
row itself-none FROM_BEGINNING/NO_DIRECTORY/null 20 "$train" itself
row itself-typo FROM_BEGINNING/NO_SAVE/null 20 --output-dir uot "$train" itself
row unusual-right GIVES_SAVE/null/20 20 --output-dir out --saves 'net_*' --resume-args "$resume" "$train" unusual
row unusual-guess GIVES_SAVE/GUESSED_SAVE/null 20 --output-dir out --resume-args "$resume" "$train" unusual
row unsaved-none FROM_BEGINNING/NO_DIRECTORY/null 0 "$train" unsaved
row unsaved-flags FROM_BEGINNING/NO_SAVE/null 0 --output-dir out --resume-args "$resume" "$train" unsaved
row unsaved-last-try NO_RESTART/NO_RETRY/null HELD --set retry.max=0 --output-dir out "$train" unsaved
compare_rows

for name in none arguments typo pattern loop trainer; do
    logged "$(cat "option-$name/id")" 'copied out/step-20.pt to '
    ok "option-$name: the restart first copies the save"
done

mkdir views && cd views && cp ../helpers . || exit 99
id=$(start --output-dir uot "$train" option) &&
    within 20 has_forecast "$id" FROM_BEGINNING/NO_SAVE/null &&
    sentence="starts from the beginning, unless the program finds a save by itself (no save in $(pwd -P)/uot yet)" &&
    run 0 show "$id" && out_has "$sentence" && out_has 'give the directory of that save to --output-dir' &&
    run 0 explain "$id" && out_has "$sentence" &&
    run 0 -o json explain "$id" && jq -e '.item.job.after_crash.advice' "$folder/out" >/dev/null &&
    same "$(wafer logs "$id" | grep -c 'after a crash')" 1 &&
    is "$id" .warning_count null
ok 'show, explain, JSON and the log have one answer, which is no warning'

kill_daemon && site_begin && within 30 has_forecast "$id" FROM_BEGINNING/NO_SAVE/null && run 0 cancel --now "$id"
ok 'the forecast is back after a restart of the controller'

rm -r out trained &&
    id=$(start --output-dir out --resume-args "$resume" "$train" deaf) &&
    within 20 has_forecast "$id" GIVES_SAVE/null/20 &&
    run 0 requeue "$id" &&
    within 20 has_forecast "$id" FROM_BEGINNING/IGNORED_SAVE/null &&
    run 0 cancel --now "$id"
ok 'a restart that has ignored its save corrects the forecast'

# It prints no step, and numbers its saves from 1 in every attempt. The second attempt writes fewer.
program recounts <<'END'
echo "attempt $WAFER_ATTEMPT is given [$1]"
for epoch in $(seq $((WAFER_ATTEMPT == 1 ? 7 : 3))); do echo "$WAFER_ATTEMPT" >"again/epoch-$epoch.pt"; done
await never
END
id=$(start --output-dir again --resume-args '${WAFER_RESUME_FROM}' ./recounts) &&
    within 20 has_forecast "$id" GIVES_SAVE/null/7 &&
    within 20 logged "$id" 'after a crash: .*WAFER_RESUME_FROM would now be .*/again/epoch-7.pt' &&
    run 0 requeue "$id" &&
    within 20 has_forecast "$id" GIVES_SAVE/HIGHER_SAVE/7 &&
    run 0 requeue "$id" &&
    within 20 logged "$id" 'attempt 3 is given .*/epoch-7.pt' &&
    run 0 cancel --now "$id"
ok 'the forecast names the save that a restart chooses, even if that is not the newest'

program continues <<'END'
step=$(cat own/last.pt 2>/dev/null || echo 0)
echo "wafer: step=$((step + 10))" && echo $((step + 10)) >own/last.pt
await never
END
id=$(start --output-dir own ./continues) &&
    within 20 has_forecast "$id" SAME_COMMAND/NO_RESUME_OPTION/10 &&
    run 0 requeue "$id" &&
    within 20 has_forecast "$id" SAME_COMMAND/null/20 &&
    run 0 cancel --now "$id"
ok 'a program that has found its save gets no more advice'

program diverges <<'END'
for step in 10 20; do
    echo "wafer: step=$step loss=1"
    echo "$WAFER_ATTEMPT" >"nan/step-$step.pt" && wafer ckpt announce "nan/step-$step.pt" --step "$step"
done
echo 'wafer: step=24 loss=1'
echo 'wafer: step=25 loss=nan'
await never
END
id=$(start --output-dir nan --set 'retry.backoff={first: 0.01s, max: 0.01s}' ./diverges) &&
    within 60 is "$id" ' | .state == "HELD" or .attempt > 4' true &&
    is "$id" ' | "\(.state) \(.attempt) \(.reason.code)"' 'HELD 4 Diverged'
ok 'a program that does not resume, and always diverges, is held after three rollbacks'

id=$(start sh -c '. ./helpers; echo ready; await never') &&
    within 20 logged "$id" ready &&
    is "$id" .after_crash null &&
    within 90 has_forecast "$id" FROM_BEGINNING/NO_DIRECTORY/null &&
    run 0 cancel --now "$id"
ok 'a program without steps gets it after a minute'

finish
