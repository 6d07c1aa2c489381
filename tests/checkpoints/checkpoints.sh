#!/bin/sh
# Checkpoints of programs: formats, announcements, partial saves, export and a full vault.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

begin checkpoints

program announces <<'END'
[ -z "${WAFER_RESUME_FROM-}" ] || {
    echo "resumed $WAFER_RESUME_STEP ${WAFER_RESUME_FROM#"$D"/} $(cat "$WAFER_RESUME_FROM/a b/.c")"
    exit
}
mkdir -p "$D/run/state/a b"
for step in 1 2; do
    echo "value$step" >"$D/run/state/a b/.c"
    wafer ckpt announce "$D/run/state" --step $step || exit
done
echo garbage >"$D/run/state/a b/.c"
kill -9 $$
END
run 0 run "$retries" ./announces && out_has 'resumed 2 run/state value2' && id=$(last_job) &&
    exported "$id@1" copy && same "$(cat 'copy/run/state/a b/.c')" value1
ok 'an announced path may be overwritten, and returns under its original name'
run 0 run --set "resume.init_from=$id@1" sh -c 'cat "$WAFER_INIT_FROM/a b/.c"; [ -z "$(ls $WAFER_CKPT_DIR)" ]' && out_has value1
ok 'init_from provides the files without resuming'

program unsafe <<'END'
mkdir "$D/link" "$D/fifo" && ln -s "$PWD/helpers" "$D/link/x" && mkfifo "$D/fifo/x"
for path in "$D/link" "$D/link/x" "$D/fifo" /dev/null "$D/link/.." "$D/missing"; do
    ! wafer ckpt announce "$path" --step 1 || exit 1
done
END
run 0 run ./unsafe && err_has 'link/x is a symbolic link' && err_has 'null is a special file' && err_has "contains '..'" &&
    exported "$(last_job)" copy && [ -L copy/link/x ]
ok 'a link that leaves the directory, a device or .. is no save'

# partial FORMAT NAME COMPLETE PARTIAL: after a kill, only the complete save is restored.
partial() {
    program saves <<END
[ "\$RANK" = 0 ] || exit 0
cd "\$D"
[ "\$WAFER_ATTEMPT" = 1 ] || { echo "from \${WAFER_RESUME_FROM##*/}:" *; exit; }
$3
echo wafer: step=15
$4
kill -9 \$\$
END
    run 0 run "$retries" --systems 2 --checkpoint-format "$1" ./saves && same "$(grep from "$folder/out")" "[0] from $2"
    ok "$1: resumes from ${2%%:*} after: $4"
}
printf 'PK\003\004 a ZIP file without its end record' >cut.zip
hf='save() { mkdir $1; for f in rng_state_0.pth rng_state_1.pth trainer_state.json; do [ $f = "$2" ] || echo "{\"a\": NaN}" >$1/$f; done; }; save checkpoint-10'
partial hf 'checkpoint-10: checkpoint-10' "$hf" 'save checkpoint-20 rng_state_1.pth'
partial hf 'checkpoint-10: checkpoint-10' "$hf" 'save checkpoint-20 trainer_state.json; echo "{[]" >checkpoint-20/trainer_state.json'
partial hf 'checkpoint-10: checkpoint-10' "$hf" 'save checkpoint-20 rng_state_1.pth; cp $OLDPWD/cut.zip checkpoint-20/rng_state_1.pth'
partial hf 'checkpoint-10: checkpoint-10' "$hf" 'mkdir checkpoint-20; sleep 2; echo a >checkpoint-20/rng_state_0.pth'
partial dcp 'step-10: step-10' 'mkdir step-10; echo a >step-10/.metadata' 'mkdir step-20; echo a >step-20/.metadata.tmp'
partial file 'model_10.pt: model_10.pt' 'echo abc >model_10.pt' 'exec 3>model_20.pt; echo >&3; seen_open ..'
partial file 'model_20.pt: model_10.pt model_20.pt' 'echo abc >model_10.pt' 'echo >model_20.pt # closed, so it is only smaller'
partial lightning 'epoch=0-step=10.ckpt: epoch=0-step=10.ckpt last.ckpt' 'echo a >epoch=0-step=10.ckpt' 'cp $OLDPWD/cut.zip epoch=1-step=20.ckpt'
partial modelzoo 'checkpoint_10.mdl: checkpoint_10.mdl checkpoints_index.yaml' \
    'echo a >checkpoint_10.mdl; echo "- $D/checkpoint_10.mdl" >checkpoints_index.yaml' 'echo a >checkpoint_20.mdl'

# The first attempt stores last.pkl, and then rewrites it with fewer bytes.
program shrinks <<'END'
[ "$WAFER_ATTEMPT" = 1 ] || exec echo "resumed from $(cat "$WAFER_RESUME_FROM")"
echo wafer: step=10 && echo 'a whole save' >"$WAFER_OUTPUT_DIR/last.pkl" && await "$WAFER_OUTPUT_DIR.go"
echo wafer: step=20 && echo 'a wh' >"$WAFER_OUTPUT_DIR/last.pkl" && eval "$1"
END
shrinks() { rm -rf shrunk* && id=$(start "$retries" --output-dir shrunk ./shrinks "$1") && within 30 has_verified "$id" 1 && touch shrunk.go; }
for ending in 'sleep 3; exit 1' 'kill -9 $$'; do
    shrinks "$ending" && ends 0 "$id" && is "$id" .attempt 2 && logged "$id" 'resumed from a whole save' &&
        same "$(cat shrunk/.waferd/attempt-*/last.pkl.aside)" 'a wh'
    ok "a save that shrinks in place does not replace its backup before: $ending"
done
shrinks 'for i in $(seq 21 9999); do echo wafer: step=$i; [ ! -e shrunk.end ] || exit 1; sleep 0.1; done' &&
    within 30 has_verified "$id" 20 && touch shrunk.end && ends 0 "$id" && logged "$id" 'resumed from a wh$'
ok 'it counts once the program has reported a later step'
shrinks 'trap "exit 1" TERM; echo ready; await never' && within 30 logged "$id" ready && run 0 requeue "$id" && ends 0 "$id" &&
    logged "$id" 'resumed from a wh$'
ok 'it counts if the program exits after the stop signal'
shrinks 'exec 3>>"$WAFER_OUTPUT_DIR/last.pkl"; trap "exec 3>&-; sleep 2; exit 1" TERM
    printf . >&3; seen_open "$WAFER_OUTPUT_DIR"; echo ready; await never' &&
    within 30 logged "$id" ready && run 0 requeue "$id" && ends 0 "$id" && logged "$id" 'resumed from a whole save'
ok 'it does not count if that signal interrupted the writing'
# A program that saves right after each step reports no later step while the save lasts.
shrinks 'until [ -e shrunk.last ]; do sleep 0.2; done; exit 1' &&
    within 60 has_verified "$id" 20 && touch shrunk.last && ends 0 "$id" && logged "$id" 'resumed from a wh$'
ok 'it counts after half a minute without a later step'

program remaining <<'END'
bar() { echo " 50%|##| $1 [00:01<00:01]"; }
[ "$WAFER_ATTEMPT" = 1 ] || { for count in 0 1 2 10; do bar $count/10; done; exit; }
bar 29/40 && bar 30/40 && echo a >"$D/step-30.pt" && await remaining.go && kill -9 $$
END
id=$(start ./remaining) && within 30 has_verified "$id" 30 && touch remaining.go && ends 0 "$id" &&
    is "$id" .progress.step 40 && same "$(wafer logs "$id" | grep -c 'but reports step')" 0
ok 'a bar over the remaining steps continues the count'

head -c 3000000 /dev/urandom >weights
run 0 run --checkpoint-format file --set checkpoint.dir=out/ \
    sh -c 'echo a >out/step-1.pt; echo b >out/step-2.pt; cp weights out/final; : >out/empty' &&
    exported "$(last_job)" copy && cmp weights copy/final && same "$(cd copy && echo *)" 'empty final step-1.pt step-2.pt' && [ ! -L out ]
ok 'the final model is kept, also from a fixed output directory'
run 1 run --set checkpoint.dir=copy true && err_has 'must be empty' && [ -s copy/final ]
ok 'checkpoint.dir never replaces files of the user'

program two <<'END'
[ "$WAFER_ATTEMPT" = 1 ] || exec echo "resumed $WAFER_RESUME_STEP"
echo wafer: step=10 loss=2
wafer ckpt announce weights --step 10
wafer ckpt announce weights --step 20
echo "wafer: step=30 loss=$1"
await never
END
run 0 run ./two nan && out_has 'resumed 10' && is "$(last_job)" '.rollbacks[0].cause' NAN_LOSS
ok 'a NaN rolls back to before the last finite loss'
id=$(start --set retry.backoff.first=1s ./two 1) && within 20 has_verified "$id" 20 &&
    printf damage | dd of="$(echo "$dir/vault/ckpt/$id/"*20.*/shard-000)" bs=1 seek=9 conv=notrunc status=none &&
    run 0 requeue "$id" && ends 0 "$id" && logged "$id" 'resumed 10'
ok 'a checkpoint damaged in the vault is not restored'

# A file size limit on the agent stands in for a full disk.
id=$(start sh -c 'wafer ckpt announce helpers --step 1; . ./helpers; await full; wafer ckpt announce weights --step 2') &&
    within 20 has_verified "$id" 1 && prlimit --pid "$(systems_pid)" --fsize=1000000: && touch full &&
    within 20 is "$id" .state SUSPENDED && run 0 ckpt verify "$id@1" &&
    prlimit --pid "$(systems_pid)" --fsize=unlimited: && ends 0 "$id" && exported "$id" copy && cmp weights copy/weights
ok 'a full vault pauses the job and loses no checkpoint'
finish
