#!/bin/sh
# A program's files: the user's directory, private directories, resume points and the vault's pieces.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

begin outputs
quick='retry.backoff={first: 0.01s, max: 0.01s}'
files_in() { (cd "$1" && find . ! -type d ! -name .waferd-job | cut -c3- | sort | xargs); }
scratch() { echo "$dir/spool/work/$(id -u)/$1"; }
held() { run 0 requeue --hold "$1" && within 20 is "$1" .state HELD; }
pieces_bytes() { cat "$dir/vault/ckpt/$1"/pieces/* | wc -c; }
head -c 3000000 /dev/urandom >weights

mkdir out && echo old | tee out/old.pt >out/step-99.pt && sleep 0.05 &&
    run 1 run --output-dir out sh -c 'cd out; echo a >plot.png; ln -s $PWD/plot.png latest; exit 1' &&
    same "$(files_in out)" 'latest old.pt plot.png step-99.pt' && exported "$(last_job)" copy &&
    same "$(files_in copy)/$(readlink copy/latest)" 'latest plot.png/plot.png'
ok 'a failed job keeps its outputs, and older files are not its own'
run 0 run --array 0-2 --output-dir 'a: #${WAFER_ARRAY_INDEX}/x' sh -c 'echo a >"$WAFER_OUTPUT_DIR/m"; echo b >$WAFER_CKPT_DIR/p' &&
    [ -s 'a: #2/x/m' ] && exported "$(last_job)" copy && same "$(files_in copy)" '.waferd/private/p m' &&
    run 0 run --array 0-2 --set 'checkpoint.dir=p-${WAFER_ARRAY_INDEX}' sh -c 'echo a >p-$WAFER_ARRAY_INDEX/m' &&
    run 65 run --array 0-2 --set checkpoint.dir=p true && err_has WAFER_ARRAY_INDEX
ok 'directories may contain variables, and the private one is stored too'
run 65 run --output-dir out --set data.class=confidential true && err_has 'not encrypted' &&
    run 0 run --plan --output-dir out true && out_has 'unencrypted copy'
ok 'an output directory is an unencrypted copy, which a confidential job may not have'

program trains <<'END'
cd "$WAFER_OUTPUT_DIR"
[ "$WAFER_ATTEMPT" = 1 ] || exec echo "resumed ${WAFER_RESUME_FROM##*/} $(cksum <"$WAFER_RESUME_FROM") with" *
cp "$OLDPWD/weights" best.pt && cp best.pt step-10.pt && echo code >train.py && echo "wafer: step=10"
[ $# -eq 0 ] || wafer ckpt announce step-10.pt --step 10
await "$OLDPWD/tear" && exec 3>step-20.pt && echo torn >&3 && seen_open . && echo tearing && sleep 999
END
resumed="resumed step-10.pt $(cksum <weights) with best.pt step-10.pt train.py"
id=$(start --output-dir one ./trains) && within 20 has_verified "$id" 10 && logged "$id" 'first save.*are backed up' &&
    [ "$(pieces_bytes "$id")" -lt 3000100 ]
ok 'the first save says what is protected, and equal files are stored once'
touch tear && within 20 logged "$id" tearing && held "$id" && is "$id" .checkpoint.last_good_step 10 &&
    echo repaired >one/step-10.pt && rm one/best.pt && echo edited >one/train.py && run 0 release "$id" && ends 0 "$id" &&
    logged "$id" "resumed step-10.pt $(echo repaired | cksum) with step-10.pt train.py" &&
    same "$(cat one/train.py one/.waferd/attempt-2/step-20.pt.aside | xargs)" 'edited torn'
ok "a torn save is moved aside, and the user's repairs, edits and deletions stay"
rm tear
id=$(start --output-dir other ./trains announce) && within 20 has_verified "$id" 10 && held "$id" && rm -r other && mkdir other &&
    echo stale >other/best.pt && cached=$(echo "$(scratch "$id")"/cache/*) && [ -s "$cached" ] &&
    printf bad | dd of="$cached" conv=notrunc status=none &&
    touch -d @1 "$cached" && run 0 release "$id" && ends 0 "$id" && logged "$id" "$resumed" && cmp weights other/best.pt &&
    same "$(cat other/.waferd/attempt-2/best.pt.aside)" stale
ok 'another disk gets the whole checkpoint, without a damaged copy from the cache, and its stale file is moved aside'
run 0 show "$id" && out_has "other, on $(uname -n)" && mkdir first && echo old >first/best.pt && echo mine >first/notes &&
    cp weights first/step-10.pt && run 73 ckpt export "$id" first && err_has update && run 0 ckpt export --update "$id" first &&
    cmp weights first/best.pt && [ -s first/train.py ] && same "$(files_in first/.waferd/replaced)" best.pt.aside &&
    same "$(cat first/notes first/.waferd/replaced/best.pt.aside | xargs)" 'mine old'
ok 'show names the host of the outputs, and an export updates a directory without losing a file'
id=$(start --output-dir bad ./trains) && within 20 has_verified "$id" 10 && held "$id" && rm -rf bad "$(scratch "$id")/cache" &&
    printf bad | dd of="$(echo "$dir/vault/ckpt/$id"/pieces/*.3000000)" conv=notrunc status=none && run 0 release "$id" &&
    within 20 logged "$id" 'stored copy of step-10.pt is damaged or missing' && [ ! -e bad/step-10.pt ] && { wafer cancel "$id" >/dev/null 2>&1 || :; }
ok 'a piece with a wrong digest is not restored'
id=$(start ./trains) && within 20 has_verified "$id" 10 && held "$id" && [ -d "$(scratch "$id")" ] && run 0 cancel "$id" &&
    within 20 test ! -e "$(scratch "$id")"
ok 'the cache goes when the job ends'

# While the agent is stopped, no upload makes progress. The first piece of each thread has been read by then.
program outruns <<'END'
echo $PPID >supervisor && await "$1.1" && cp large "$1/$2" && echo 'wafer: step=10' && await "$1.2"
case $2 in step*) rm "$1/$2" ;; *) cp weights "$1/$2" ;; esac
touch "$1.done" && [ "$2" = last.pt ] || exec sleep 999
for step in $(seq 11 9999); do echo "wafer: step=$step" && sleep 0.1; done # a smaller save counts after a later step
END
head -c 70M /dev/urandom >large
holds() { find "/proc/$(cat supervisor)/fd" -lname "$PWD/$1" | grep -q .; }
is_uploading() { [ "$(find "/proc/$(cat supervisor)/task" -mindepth 1 -maxdepth 1 | wc -l)" -ge 5 ]; }
copies() { same "$(find "$(scratch "$id")" -type f -size "$1" | wc -l)" "$2"; }
outruns() { # DIRECTORY SAVE
    rm -f supervisor && id=$(start --output-dir "$1" ./outruns "$@") && within 20 test -s supervisor && kill -STOP "$(systems_pid)" &&
        touch "$1.1" && within 20 is_uploading && holds "$1/$2" && copies +1M 0 && touch "$1.2" && within 20 test -e "$1.done"
}
if cp --reflink=always weights clone 2>/dev/null || [ "$(stat -f -c %T .)" = nfs ]; then
    ok 'a save is written once # SKIP this file system gets reflinks or copies'
else
    outruns once step-10.pt && go_on && within 30 has_verified "$id" 10 && exported "$id@10" copy && cmp large copy/step-10.pt &&
        run 0 cancel --now "$id"
    ok 'a numbered save is not copied, and is stored although the program deletes it first'
    outruns twice last.pt && within 20 copies 3000000c 1 && go_on && run 0 cancel --now "$id"
    ok 'a save that is rewritten in place is copied when its upload has to wait'
fi
program repeats <<'END'
cd again && mkdir -p .new/1 .new/2 && echo "$WAFER_ATTEMPT" | tee .new/1/_CHECKPOINT_METADATA >.new/1/data && sleep 0.05
echo "$WAFER_ATTEMPT" >.new/2/data && { [ "$WAFER_ATTEMPT" != 1 ] || echo 1 >.new/2/_CHECKPOINT_METADATA; }
mv .new/2 .new/1 . && sleep 999
END
stored_attempt() { rm -rf copy && exported "$id" copy && [ "$(cat copy/1/data)" = "$1" ]; }
id=$(start --output-dir again ./repeats) && within 20 has_verified "$id" 2 && held "$id" && rm -r again/1 again/2 &&
    run 0 release "$id" && within 20 stored_attempt 2 && same "$(files_in copy)" '1/_CHECKPOINT_METADATA 1/data' && run 0 cancel "$id"
ok 'a deleted save does not stand in for a new one of its number that is still being written'

other=$(start --output-dir both sleep 999) && within 20 logged "$other" starting && id=$(start --output-dir both ./trains) &&
    within 20 has_verified "$id" 10 && touch tear && within 20 logged "$id" tearing && held "$id" && echo theirs >both/step-10.pt &&
    run 0 release "$id" && ends 0 "$id" && logged "$id" "resumed step-10.pt $(cksum <weights)" &&
    same "$(files_in both) $(cat both/step-10.pt)" 'best.pt step-10.pt step-20.pt train.py theirs' &&
    has_event "$id" 'WARNING.*another job' && within 20 has_event "$other" 'WARNING.*another job' && run 0 cancel "$other"
ok 'in a shared directory nothing moves, and both jobs are warned'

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

program saves <<'END'
cp weights "$D/frozen.bin"
for step in $(seq "$1"); do
    head -c 1100000 /dev/urandom >"$D/${2:-step-$step.pt}" && wafer ckpt announce "$D/${2:-step-$step.pt}" --step "$step"
    [ -z "${3-}" ] || await "$3"
done
END
is_swept() { [ "$(pieces_bytes "$id")" = "$1" ] && [ "$(wafer -o json ckpt ls "$id" | jq '[.items[].stored_bytes] | add')" = "$1" ]; }
id=$(start ./saves 6) && ends 0 "$id" && exported "$id" copy && [ -s copy/step-1.pt ] && within 20 is_swept 9600000 &&
    id=$(start ./saves 9 last.pt) && ends 0 "$id" && within 20 is_swept 6300000 && run 0 ckpt verify "$id@9"
ok 'the vault keeps what the program keeps, and counts each byte once'
id=$(start --set checkpoint.keep.last=2 ./saves 6) && ends 0 "$id" && exported "$id" copy &&
    same "$(files_in copy)" 'frozen.bin step-5.pt step-6.pt' && has_event "$id" 'WARNING.*checkpoint.keep'
ok 'checkpoint.keep drops older saves, and says so'
id=$(start ./saves 2 '' damaged) && within 20 has_verified "$id" 1 &&
    printf bad | dd of="$(echo "$dir/vault/ckpt/$id"/pieces/*.3000000)" conv=notrunc status=none &&
    ! wafer ckpt verify "$id@1" >/dev/null 2>&1 && touch damaged && ends 0 "$id" && exported "$id" copy && cmp weights copy/frozen.bin
ok 'a damaged piece is sent again'
run 0 run sh -c 'printf "\211waferd-crypt1\n\0" | cat - weights | tee magic >$WAFER_CKPT_DIR/f' && exported "$(last_job)" copy && cmp magic copy/f
ok 'a file may begin like an encrypted one'
run 0 run sh -c 'cd $WAFER_CKPT_DIR; seq 17000 | xargs touch' && exported "$(last_job)" copy && [ -e copy/17000 ]
ok 'a job may have many files'

run 0 data register notes --class internal && run 0 run --data notes --output-dir noted true &&
    id=$(start --data notes --set checkpoint.on_error=continue --set retry.max=0 sh -c '. ./helpers; await full; cp weights $D') &&
    within 20 logged "$id" starting && prlimit --pid "$(systems_pid)" --fsize=1000000: && touch full &&
    within 20 has_event "$id" 'ENDED.*UNWRITABLE' && prlimit --pid "$(systems_pid)" --fsize=unlimited: &&
    { wafer cancel "$id" >/dev/null 2>&1 || :; } && sleep 3 && run 0 show "$id" && out_has "$(scratch "$id")/ckpt, until" &&
    cmp weights "$(scratch "$id")/ckpt/weights"
ok 'files that could not be stored stay, and show says where'
kill_systems && run 0 data erase notes --yes && out_has "$PWD/noted" && within 30 test ! -e "$(scratch "$id")"
ok 'an erasure reaches them, and names the output directories'

if [ "$(id -u)" = 0 ]; then
    run 0 run sh -c 'setpriv --reuid 65534 /proc/self/fd/3 ckpt announce /etc/passwd --step 1 3<"$(command -v wafer)"; :' &&
        err_has 'wafer: ' && run 2 ckpt export "$(last_job)" none
    ok "only the job's owner may announce a checkpoint"
fi
stop_all && begin a-directory-with-a-name-that-is-very-long-indeed && run 0 run sh -c 'touch $TMPDIR/x && echo $TMPDIR' &&
    [ "$(wc -c <"$folder/out")" -le 75 ] && [ ! -L "$(cat "$folder/out")" ]
ok 'TMPDIR is short enough for a socket address'
finish
