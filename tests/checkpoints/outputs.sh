#!/bin/sh
# The user's output directory: what is backed up, restored and left alone.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/checkpoints/lib.sh"

begin outputs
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
id=$(start --output-dir one ./trains) && within 20 has_verified "$id" 10 && within 30 logged "$id" 'first save.*are backed up' &&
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
program reports <<'END'
[ -z "$WAFER_RESUME_FROM" ] || exit 0
cp weights lossy/rows.csv && sleep 0.05 && echo state >lossy/step-10.pt && await never
END
id=$(start --output-dir lossy ./reports) && within 20 has_verified "$id" 10 && held "$id" && rm -rf lossy "$(scratch "$id")/cache" &&
    printf bad | dd of="$(echo "$dir/vault/ckpt/$id"/pieces/*.3000000)" conv=notrunc status=none && run 0 release "$id" &&
    within 20 has_event "$id" "1 of the job's files were not restored" && within 20 is "$id" .state HELD && run 0 release "$id" && ends 0 "$id"
ok 'a restart that would lack a damaged output is held until its release'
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
    run 0 release "$id" && within 20 logged "$id" candidate: && within 20 is "$id" .state HELD &&
    run 0 release "$id" && ends 0 "$id" && logged "$id" "resumed step-10.pt $(cksum <weights)" &&
    same "$(files_in both) $(cat both/step-10.pt)" 'best.pt step-10.pt step-20.pt train.py theirs' &&
    has_event "$id" 'WARNING.*another job' && within 20 has_event "$other" 'WARNING.*another job' && run 0 cancel "$other"
ok 'in a shared directory nothing moves, and both jobs are warned'
finish
