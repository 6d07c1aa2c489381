#!/bin/sh
# Which save a restarted program gets, and which files move aside.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/checkpoints/lib.sh"

begin resume_points
run 0 run sh -c 'cd $WAFER_CKPT_DIR; mkdir step-5; exec >step-5/0; echo w; sleep 2; echo w' && run 0 ckpt verify "$(last_job)@5"
ok 'a save that is still open just before the exit keeps its step'

program appends <<'END'
cd "$WAFER_OUTPUT_DIR" && echo "run $WAFER_ATTEMPT" >>history.db
[ "$WAFER_ATTEMPT" = 2 ] || { [ -z "$1" ] || : >"$1"; kill -9 $$; }
END
for torn in '' step-1.pt; do
    rm -rf study && mkdir study && echo old >study/history.db && sleep 0.05 && run 0 run --set "$quick" --output-dir study ./appends "$torn" &&
        same "$(xargs <study/history.db)" 'old run 1 run 2'
    ok "a file of the user's that the job has changed stays in place${torn:+ beside a torn save}"
done
program unreachable <<'END'
cd "$WAFER_OUTPUT_DIR"
[ "$WAFER_ATTEMPT" != 1 ] || { echo state >last.pt && echo wafer: step=5 && exit 1; }
[ "$WAFER_ATTEMPT" = 4 ] && cat "$WAFER_RESUME_FROM"
END
run 0 run --set "$quick" --output-dir unreached ./unreachable && out_has state && same "$(files_in unreached)" last.pt
ok 'failures at start-up are not blamed on the save'
program named <<'END'
cd "$WAFER_OUTPUT_DIR"
[ "$WAFER_ATTEMPT" = 1 ] || exec echo "resumed ${WAFER_RESUME_FROM##*/} with" *
echo weights | tee net_1.dat buffer_1.dat >other_1.dat && echo wafer: step=1 && await "$OLDPWD/$1" && : >net_2.dat && kill -9 $$
END
id=$(start --set "$quick" --output-dir names --saves 'net_*.dat' --saves 'names/buffer_*' ./named matched) &&
    within 20 logged "$id" 'first save: buffer_1.dat, net_1.dat;' && touch matched && ends 0 "$id" &&
    logged "$id" 'resumed net_1.dat with buffer_1.dat net_1.dat other_1.dat$'
ok '--saves names the files of a save, and the first save prints them'
id=$(start --set "$quick" --output-dir guesses --resume-args x ./named guessed) && within 20 logged "$id" "add --saves 'net_\*.dat'" &&
    touch guessed && ends 0 "$id" && logged "$id" 'resumed net_1.dat with buffer_1.dat net_1.dat net_2.dat other_1.dat$'
ok 'a guess suggests a pattern and moves nothing'
logged "$id" "add --saves 'net_\*.dat' --saves 'buffer_\*.dat' --saves 'other_\*.dat',"
ok 'the suggestion names each file of the save'
program odd_name <<'END'
echo weights >"odd/it's [a] net_1.pth" && await never
END
id=$(start --output-dir odd ./odd_name) && within 20 logged "$id" 'add --saves' && run 0 cancel --now "$id" &&
    eval "set -- $(wafer logs "$id" | sed -n 's/.*add \(--saves .*\), so that.*/\1/p')" &&
    same "$# $2" "2 it's [[]a] net_*.pth"
ok 'a shell reads the suggestion as one pattern that matches the name'
id=$(start --output-dir itself sh -c 'echo a >itself/D_30.pth; sleep 999') &&
    within 20 logged "$id" "add --saves 'D_\*.pth'" &&
    ! logged "$id" warning &&
    run 0 cancel --now "$id"
ok 'a program without resume arguments gets that suggestion too, but no warning'
run 0 run --set "$quick" --set retry.max=3 --output-dir side sh -c \
    '[ $WAFER_ATTEMPT != 1 ] || { echo x >side/embeddings-1.pt && kill -9 $$; }; [ -z "${WAFER_RESUME_FROM-}" ]' &&
    logged "$(last_job)" 'only a guess: .*/embeddings-1.pt'
ok 'the last attempt starts without a guess on which the others failed'
run 0 run --output-dir none --saves 'x-*' sh -c 'echo a >none/y' && has_event "$(last_job)" 'WARNING.*matches --saves' &&
    run 65 run --array 0-1 --output-dir out --resume-args '${WAFER_RESUME_FROM}' true && err_has "each other's saves" &&
    run 65 run --saves ../x true && err_has 'within the output directory'
ok 'a pattern without a match gets a warning, and tasks may not share their saves'
program maps <<'END'
exec python3 -c '
import mmap, os, subprocess, sys
with open(sys.argv[1] + "/array", "w+b") as file:
    file.truncate(4096)
    array = mmap.mmap(file.fileno(), 4096)
    array[:5] = b"early"
    open(sys.argv[1] + "/save", "w").write("state")
    subprocess.run(["wafer", "ckpt", "announce", sys.argv[1] + "/save", "--step", "1"], check=True)
    array[:5] = b"final"' "$D"
END
run 0 run ./maps && exported "$(last_job)" copy && same "$(head -c 5 copy/array)" final
ok 'a mapped file is read again after it is closed'
program commits <<'END'
cd "$D" && exec 3>study.db && echo good >&3 && echo 1 >save && wafer ckpt announce save --step 1
echo undo >study.db-journal && echo half >study.db && echo 2 >save && wafer ckpt announce save --step 2 && await "$OLDPWD/never"
END
id=$(start ./commits) && within 20 has_verified "$id" 2 && exported "$id@2" copy && same "$(cat copy/study.db)" good &&
    [ ! -e copy/study.db-journal ] && logged "$id" 'study.db changed while' && held "$id" && exported "$id" copy &&
    same "$(cat copy/study.db copy/study.db-journal | xargs)" 'half undo' && run 0 cancel "$id"
ok 'a database in a transaction keeps its last stable copy, and is stored with its journal at the end'
program grows <<'END'
echo wafer: step=1
for _ in $(seq 40); do echo more >>"$D/last.pt.tmp" && sleep 0.2; done
END
run 0 run --set program.hang_timeout=5s --set retry.max=0 ./grows
ok 'a growing save is no hang'

program evaluates <<'END'
cd "$WAFER_OUTPUT_DIR"
[ "$WAFER_ATTEMPT" = 1 ] || { cat model_best.pth && exec cp step-2.pt step-3.pt; }
echo old | tee model_best.pth >scores.dat && sleep 0.05 && echo state >step-2.pt && echo wafer: step=2 && await "$OLDPWD/evaluated"
echo new | tee model_best.pth >scores.dat && : >step-3.pt && kill -9 $$
END
id=$(start --set "$quick" --output-dir evaluation ./evaluates) && within 20 has_verified "$id" 2 && touch evaluated && ends 0 "$id" &&
    logged "$id" '] new$' && same "$(cat evaluation/model_best.pth evaluation/scores.dat | xargs)" 'new new'
ok 'the files beside a torn save stay'
program uploads <<'END'
cd "$WAFER_OUTPUT_DIR"
[ -e ckpt.pt ] || { echo wafer: step=1 && echo state >ckpt.pt && await "$OLDPWD/trained"; }
sleep 0.05 && echo final >model.safetensors && exit "$1"
END
id=$(start --set "$quick" --output-dir upload ./uploads 1) && within 20 has_verified "$id" 1 && touch trained && ends 1 "$id" &&
    same "$(wafer logs "$id" | grep -c 'step=1')" 1
ok 'a failure after the final model is not blamed on the save'
rm trained && id=$(start --output-dir small ./uploads 0) && within 20 has_verified "$id" 1 && touch trained && ends 0 "$id" &&
    run 0 run --init-from "$id" cat '${WAFER_INIT_FROM}' && out_has final
ok 'init_from gives a final model that lies beside the resume point'
run 0 run --output-dir runs/exp sh -c 'mkdir runs/exp2 && echo a >runs/exp2/last.pt' && has_event "$(last_job)" 'WARNING.*wrote nothing'
ok 'a job that writes nothing to its output directory gets a warning'

program renames <<'END'
echo wafer: step=1 && echo early >"$out/step-1.pt" && await "renames-$1"
echo final >"$out/model.pt" && mv "$out" "final-$1"
[ "$1" = last ] || await renamed
END
renames() { id=$(start --env out="$1" --output-dir "$1" ./renames "$1") && within 20 has_verified "$id" 1; }
renames last && waiting=$(start --init-from "$id" true) && touch renames-last && ends 0 "$id" &&
    is "$id" .result_state.lacks DIRECTORY && has_event "$id" 'last files have no backup' && ! wafer events "$id" | grep 'wrote nothing' &&
    run 2 ckpt export "$id" none && err_has 'directory was gone' && run 65 run --init-from "$id" true &&
    within 20 has_event "$waiting" 'directory was gone' && is "$waiting" .attempt 0 && run 0 ckpt export "$id@1" early && [ -s early/step-1.pt ]
ok 'after its directory has vanished, an early save does not pass for the final model'
renames midway && touch renames-midway && within 20 has_event "$id" 'no further backups' && mv final-midway midway && touch renamed &&
    ends 0 "$id" && is "$id" .result_state null && exported "$id" copy && same "$(cat copy/model.pt)" final
ok 'a directory that vanishes during the run gives a warning, and may come back'
program tidies <<'END'
echo "wafer: step=$1" && echo announced >tidy/model.pt && wafer ckpt announce tidy/model.pt --step 5 && rm -r tidy
END
run 0 run --output-dir tidy ./tidies 5 && exported "$(last_job)" copy && same "$(cat copy/model.pt)" announced &&
    run 0 run --output-dir tidy ./tidies 6 && is "$(last_job)" .result_state.lacks DIRECTORY
ok 'a program may delete its directory after it has announced the save of its last step'
run 1 run --output-dir loops sh -c 'echo model >loops/model.pt && mv loops moved && ln -s loops loops' &&
    err_has 'could not be written to the disk: Too many levels' &&
    is "$(last_job)" .attempt 1
ok 'a job fails if its output directory cannot be synced'
program hands_over <<'END'
echo notes >"$WAFER_CKPT_DIR/notes" && touch -d '-1 minute' "$WAFER_CKPT_DIR/notes"
echo wafer: step=1 && echo early >"$1/step-1.pt" && await "$1-done"
[ "$1" = loses ] || echo final >"$WAFER_CKPT_DIR/model.pt"
rm -r "$1"
END
hands_over() { id=$(start --output-dir "$1" ./hands_over "$1") && within 20 has_verified "$id" 1 && touch "$1-done" && ends 0 "$id"; }
hands_over keeps && exported "$id" copy && same "$(cat copy/.waferd/private/model.pt)" final &&
    run 0 run --init-from "$id" cat '${WAFER_INIT_FROM}' && out_has final && hands_over loses && is "$id" .result_state.lacks DIRECTORY
ok 'or after it has written its model to WAFER_CKPT_DIR'

program mixes <<'END'
cd mixed || exit
[ "$WAFER_ATTEMPT" = 1 ] || { echo "resumed ${WAFER_RESUME_FROM##*/}" && exec cp last.pth.tar recovery-3-1.pth.tar; }
for file in checkpoint-1.pth.tar last.pth.tar eval/step_15/scores.npy preds_15.pt recovery_tmp.pth.tar; do
    mkdir -p "$(dirname $file)" && echo w >$file && sleep 0.05
done
[ -z "$1" ] || : >recovery-2-1.pth.tar
exit 1
END
for torn in '' torn; do
    rm -rf mixed && run 0 run --set "$quick" --output-dir mixed ./mixes "$torn" && out_has 'resumed last.pth.tar' &&
        [ -s mixed/checkpoint-1.pth.tar ] && [ -s mixed/eval/step_15/scores.npy ] && [ -s mixed/preds_15.pt ]
    ok "predictions and temporary files are no resume points, and older saves stay${torn:+ beside a torn one}"
done

program rewrites <<'END'
[ "$WAFER_ATTEMPT" = 1 ] || exec grep good "$WAFER_RESUME_FROM"
echo good >"$D/s-10" && wafer ckpt announce "$D/s-10" --step 10
echo bad >"$D/s-20" && wafer ckpt announce "$D/s-20" --step 20
exit 1
END
run 0 run --set "$quick" ./rewrites && has_event "$(last_job)" 'WARNING.*older save' && is "$(last_job)" .attempt 6 &&
    exported "$(last_job)" copy && same "$(files_in copy)" 's-10 s-20'
ok 'once the retries are used up, the program gets the save before, and no file changes'
run 1 run --timeout "$patience" --set "$quick" --output-dir again sh -c 'for i in 1 2 3; do echo step $i; echo $$ >again/step-$i.pt; done; exit 1' &&
    is "$(last_job)" '.attempt <= 6' true && [ -s again/step-3.pt ]
ok 'repeating the same steps is not progress'
program diverges <<'END'
[ "$WAFER_ATTEMPT" = 1 ] || exec echo "sees" nan/*
echo wafer: step=10 loss=2 && echo a >nan/step-10.pt && await more && echo b >nan/step-20.pt && await worse
echo wafer: step=30 loss=nan && sleep 999
END
id=$(start --output-dir nan ./diverges) && within 20 has_verified "$id" 10 && touch more && within 20 has_verified "$id" 20 &&
    touch worse && ends 0 "$id" && logged "$id" 'sees nan/step-10.pt$' && [ -s nan/.waferd/attempt-2/step-20.pt.aside ]
ok 'a diverged save is moved aside'
program lightning <<'END'
[ "$WAFER_ATTEMPT" = 1 ] || exec cat "$WAFER_RESUME_FROM"
echo 0 >"$D/epoch=0-step=30.ckpt" && sleep 0.3 && echo newest >"$D/last.ckpt" && kill -9 $$
END
run 0 run --set "$quick" --checkpoint-format lightning ./lightning && out_has newest
ok 'the latest save wins, whatever its name'

program finishes <<'END'
mkdir hf/checkpoint-5 && cd hf/checkpoint-5 && echo "{}" | tee model.safetensors rng_state.pth >trainer_state.json
sleep 0.05 && cd .. && echo final | tee config.json model-00001-of-00002.safetensors >model-00002-of-00002.safetensors
END
first=$(start --hold --output-dir hf ./finishes) && id=$(start --init-from "$first" cat '${WAFER_INIT_FROM}/model-00002-of-00002.safetensors') &&
    run 0 release "$first" && ends 0 "$id" && logged "$id" '] final'
ok 'init_from gives the final model of a job that had not ended yet'
program zoo <<'END'
[ -z "${WAFER_RESUME_FROM-}" ] || exec cat "$(cut -c3- "$D/checkpoints_index.yaml")"
echo found >"$D/checkpoint_7.mdl" && echo "- $D/checkpoint_7.mdl" >"$D/checkpoints_index.yaml"
END
run 0 run ./zoo && run 0 run --set "resume.from=$(last_job)@7" ./zoo && out_has found
ok 'an index of full paths is valid in another directory'
program drilled <<'END'
for step in 1 2 3 4 5 6; do echo "$WAFER_POOL" >>drill/pools.log && echo "wafer: step=$((${WAFER_RESUME_STEP:-0} + step)) loss=2"; done
echo a >drill/step-6.pt && sleep 999
END
if unshare -rm true 2>/dev/null; then
    id=$(start --output-dir drill --fallback gpu ./drilled) && within 20 has_verified "$id" 6 && ends 0 "$(wafer -q fallback --drill "$id")" &&
        same "$(uniq drill/pools.log)" wafer && run 0 cancel "$id"
    ok 'a drill does not write to the output directory'
fi
finish
