#!/bin/sh
# The private saves of an adapter. Shell scripts stand in for the trainer and its adapter.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/checkpoints/lib.sh"

dir=$folder
cat >>helpers <<'END'
home=${PYTHONPATH%%:*}/adapter out=$WAFER_OUTPUT_DIR call=c1
root=$(sed -n 's/^WAFER_ADAPTER_PRIVATE=//p' "$home/settings")
fact() { [ "${RANK:-0}" != 0 ] || echo "{\"fact\": \"$1\"${2:+, $2}}" >>"$home/facts"; }
kept() { echo "\"keep\": true, \"call\": \"transformers $call 1\""; }
begin() { fact begun && fact loaded "\"step\": ${1:-0}, \"total\": 900" && fact start "$(kept)"; }
step() { fact step "\"step\": $1${2:+, \"loss\": $2}"; }
save() {
    mkdir -p "$out/checkpoint-$1" && echo "$1" >"$out/checkpoint-$1/rng_state.pth" && echo {} >"$out/checkpoint-$1/trainer_state.json"
    fact saved "$(kept), \"path\": \"checkpoint-$1\", \"step\": $1"
}
write() { mkdir -p "$root/$call/step-$1" && { echo "$call $1" && head -c "${2:-0}" /dev/urandom; } >"$root/$call/step-$1/rank-${RANK:-0}-model.pt"; }
private() { write "$@" && touch "$root/$call/step-$1/complete" && step "$1" && fact private "$(kept), \"path\": \"waferd-private/$call/step-$1\", \"step\": $1"; }
newest() { ls "$root/$call"/step-*/complete 2>/dev/null | sed 's/.*step-//; s,/.*,,' | sort -n | tail -n 1; }
report() { echo "attempt $WAFER_ATTEMPT has [$(cd "$root" 2>/dev/null && find . -type f | cut -c3- | sort | xargs)], $# arguments and [${WAFER_RESUME_FROM##*/}]"; }
stored() { until wafer ckpt ls "$WAFER_JOB_ID" | grep -qi "@$1\b.*verified"; do sleep 0.1; done; }
END
trains() { id=$(start --framework transformers --output-dir '${WAFER_CKPT_DIR}' --set "$quick" "$@"); }
has_no_warning() { ! wafer logs "$id" | grep 'warning:'; }
files_of() { for name in "$@"; do echo "$name/complete $name/rank-0-model.pt"; done | xargs; }
starts_with() { # ATTEMPT OWN_SAVE PRIVATE_SAVE...
    attempt=$1 own=$2 && shift 2
    within 30 logged "$id" "attempt $attempt has \[$(files_of "$@")\], 0 arguments and \[$own\]"
}
private_backups() { wafer logs "$id" | sed -n 's/.*stored a private save as checkpoint .*@//p' | xargs; }
moved() { held "$id" && rm -r "$(scratch "$id")" && run 0 release "$id"; } # as if to another host
forecasts() { within 30 is "$id" .after_crash.text "$1"; }

export WAFER_RUN_SCRATCH=24M
site_with ''

program place <<'END'
echo "private saves: ${root:-none}."
END
for framework in transformers lightning; do
    trains --framework "$framework" --output-dir place.d ./place && ends 0 "$id" && logged "$id" "private saves: $(scratch "$id")/waferd-private\."
    ok "the adapter $framework gets a directory outside the job's own"
done
run 0 run --framework transformers --output-dir place.d sh -c 'test "$PYTHONHASHSEED" = 0'
ok 'a set has the same order in each attempt'

program table <<'END'
if [ "$WAFER_ATTEMPT" = 1 ]; then begin && seq 100 >"$out/rows.csv" && private 5 && stored 5 && exit 1; fi
: >"$out/rows.csv" && fact begun && fact loaded '"step": 5, "total": 900, "is_private": true' && private 9 && stored 9 && fact returned
END
trains ./table && ends 0 "$id" && logged "$id" 'resuming from the private save of step 5' && ! logged "$id" 'emptied\|no known resume point'
ok 'the log names the private save of a restart, which restores the tables itself'

run 0 run --framework lightning --output-dir place.d --save-every never ./place && logged "$(last_job)" 'private saves: none' && ! err_has 'no effect'
ok '--save-every never turns private saves off'
run 0 run --framework pytorch --save-every never ./place && logged "$(last_job)" 'private saves: none' && err_has 'never has no effect'
ok 'a loop has none'

program crashes <<'END'
report "$@" && from=$(newest) && begin "$from" && rm -rf "$root"
[ "$WAFER_ATTEMPT" -lt 4 ] || { private 900 && echo model >"$out/model.safetensors" && fact returned && exit; }
private $((from + 10)) && step $((from + 13)) && grep -c '"private"' "$home/record" | sed 's/^/recorded: /'
kill -KILL $$
END
for output in '${WAFER_CKPT_DIR}' crashes.d; do
    trains --output-dir "$output" --set retry.max=1 ./crashes && ends 0 "$id" && starts_with 2 '' c1/step-10 && starts_with 4 '' c1/step-30 &&
        logged "$id" 'recorded: 2' && is "$id" .steps_lost 9 && has_no_warning
    ok "a job with only private saves restarts with its own command, and gets its retries back ($output)"
    exported "$id" copy && same "$(files_in copy)" model.safetensors && [ ! -e "$(scratch "$id")" ] &&
        run 0 run --init-from "$id" cat '${WAFER_INIT_FROM}' && out_has model
    ok 'its result has none of them'
done

program repeats <<'END'
begin && private 10 && step 13 && kill -KILL $$
END
trains --set retry.max=1 ./repeats && ends 1 "$id" && is "$id" .attempt 3
ok 'a private save that repeats steps is no progress'

program waits <<'END'
report "$@" && begin "$(newest)"
[ "$(newest)" = '' ] || { step 21 && await "end.$WAFER_JOB_ID" && fact returned && exit; }
call=c0 private 5 && stored 5 && call=c0 private 6 && fact returned
begin && private 10 && private 20 && echo draft >"$root/c1/step-20/rank-1-model.pt.tmp" && write 30 && step 33 && await never
END
trains --output-dir 'waits-${WAFER_JOB_ID}' ./waits && forecasts 'resumes from step 26' && held "$id" && same "$(private_backups)" '5 26' &&
    is "$id" .checkpoint.last_good_step 26
ok 'the first private save is backed up at once, and the next when the attempt stops'
exported "$id" copy && [ -z "$(files_in copy)" ] && run 0 run --init-from "$id@26" sh -c 'echo "files: $(ls -A $WAFER_INIT_FROM)."' && out_has 'files: .'
ok 'an export and --init-from ignore it'
rm -r "$(scratch "$id")" && run 0 release "$id" && starts_with 2 '' c0/step-6 c1/step-20 && forecasts 'resumes from step 20'
ok 'another host gets the newest complete save of each training, without drafts'
run 0 cancel "$id" && within 20 is "$id" .state CANCELLED && run 0 resume "$id" && id=$(last_job) && starts_with 1 '' c0/step-6 c1/step-20
ok 'so does wafer resume'
echo log >"waits-$id/log" && moved && starts_with 2 '' c0/step-6 c1/step-20 && touch "end.$id" && ends 0 "$id"
ok "the resumed job's own backups keep them"

program both <<'END'
report "$@"
case $WAFER_ATTEMPT in
1) begin && private 10 && stored 10 && save 20 && stored 20 && step 25 && await never ;;
2) begin 20 && save 30 && private 30 && stored 30 && private 40 && await never ;;
3) begin 40 && private 50 && stored 50 && private 60 && await never ;;
*) begin "$(newest)" && await never ;;
esac
END
trains --output-dir both.d --set checkpoint.keep.last=2 ./both && within 30 is "$id" .progress.step 25 && moved && starts_with 2 checkpoint-20
ok "a backup of the script's save drops the private save before it"
forecasts 'resumes from step 40' && moved && starts_with 3 checkpoint-30 c1/step-40 && logged "$id" 'stored checkpoint-30 as checkpoint .*@30$'
ok "WAFER_RESUME_FROM names the script's save, although a private save is newer"
forecasts 'resumes from step 60' && held "$id" && has_verified "$id" 60 && exported "$id@20" copy && [ -d copy/checkpoint-20 ]
ok "private saves do not push the script's saves out of checkpoint.keep"
run 0 release "$id" --save both.d/checkpoint-20 && starts_with 4 checkpoint-20 && run 0 cancel --now "$id"
ok 'a chosen save deletes them'

program diverges <<'END'
report "$@"
[ "$WAFER_ATTEMPT" = 1 ] || { begin "${WAFER_RESUME_STEP:-0}" && fact returned && exit; }
begin && step 9 0.5 && save 10 && stored 10 && step 11 0.5 && private 20 && echo 'wafer: step=21 loss=nan' && await never
END
trains --output-dir diverges.d --set divergence.nan=rollback ./diverges && starts_with 2 checkpoint-10 && ends 0 "$id"
ok 'so does a rollback'

program declines <<'END'
begin && step 1 && fact unsaved '"text": "a callback holds a socket"' && await "on.$WAFER_JOB_ID"
fact unsaved '"text": ""' && await never
END
from_zero="starts from the beginning, unless the program finds a save by itself (the training has no usable save in $PWD/none.d yet)"
trains --output-dir none.d ./declines && forecasts "$from_zero; the training makes no private saves, for the reason in the job's log" &&
    logged "$id" 'no private saves, because a callback holds a socket' && touch "on.$id" && forecasts "$from_zero" && has_no_warning && run 0 cancel --now "$id"
ok 'the forecast says that a training makes none'

program fills <<'END'
begin && private 10 && write 20 30M
until [ -f "$root" ]; do sleep 0.1; done
await "on.$WAFER_JOB_ID" && fact returned
END
trains --output-dir none.d ./fills && forecasts "$from_zero; the training makes no private saves, because they exceed the job's scratch limit" && touch "on.$id" &&
    ends 0 "$id" && is "$id" .attempt 1
ok 'private saves give way at the scratch limit'

program exceeds <<'END'
report "$@"
[ "$WAFER_ATTEMPT" = 1 ] || { begin "$(newest)" && echo model >"$out/model.pt" && fact returned && exit; }
begin && private 10 3M && stored 10 && rm -r "$root" && private 20 && await "on.$WAFER_JOB_ID" && kill -KILL $$
END
trains --output-dir exceeds.d ./exceeds && forecasts 'resumes from step 20' && run 0 quota set "user:$(id -u)" --set storage=2M && touch "on.$id" &&
    within 30 logged "$id" 'cannot store checkpoint .*@20' && run 0 quota set "user:$(id -u)" --reset && starts_with 2 '' c1/step-10 c1/step-20 &&
    ends 0 "$id" && has_no_warning
ok 'a private save counts towards the quota; one that does not fit is skipped, and serves on the same host'

# ---- the default saves of a loop ----

program loops <<'END'
call=pytorch && loop=$D/waferd-loop/a
[ "$WAFER_ATTEMPT" = 1 ] || { echo "given ${WAFER_RESUME_FROM##*/}" && exit; }
begin && mkdir -p "$loop" && touch "$D/waferd-loop/running"
for step in 10 20 30; do
    mkdir "$loop/step-$step" && echo "$step" >"$loop/step-$step/rank-0-level-0.pt" && touch "$loop/step-$step/complete"
    fact saved "$(kept), \"path\": \"waferd-loop/a/step-$step\", \"step\": $step" && step $((step + 1))
    case $step$1 in 10* | 20all) stored "$step" ;; 20) sleep 1 ;; esac # time for a backup that must not begin
done
await never
END
backups() { wafer logs "$id" | sed -n 's/.*stored .*step-\([0-9]*\) as checkpoint.*/\1/p' | xargs; }
id=$(start --framework pytorch ./loops) && forecasts 'resumes from step 30' && moved && ends 0 "$id" && same "$(backups)" '10 30' && logged "$id" 'given step-30'
ok "a loop's first save is backed up at once, and the newest when the attempt stops"
for option in --save-every=1h --set=checkpoint.every=1h; do
    id=$(start --framework pytorch "$option" ./loops all) && within 30 has_verified "$id" 30 && run 0 cancel --now "$id"
    ok "with $option, each save is backed up"
done
id=$(start --framework pytorch --set "$quick" ./loops) && forecasts 'resumes from step 30' && run 0 quota set "user:$(id -u)" --set storage=1M &&
    held "$id" && same "$(backups)" 10 && run 0 quota set "user:$(id -u)" --reset && run 0 release "$id" && ends 0 "$id" && logged "$id" 'given step-30'
ok 'without that last backup, the same host has the newest save'

# ---- other hosts ----

for each in $simulators; do kill "$each"; done
stop_all && rm -r "$folder/state" "$folder/vault"
remote_site 127.0.0.1 '' || exit 99
memory=$(mktemp -d /dev/shm/wafer-spool.XXXXXX) && trap 'clean; rm -rf "$memory"' EXIT && ln -s "$memory" "$folder/m.spool"
remote_agent m gpu && enroll m "$(key_of m)" gpu
for host in a b; do remote_agent "$host" wafer && enroll --fabric net "$host" "$(key_of "$host")" wafer; done
within 60 are_up 3

trains --output-dir none.d --queue gpu sh -c '. ./place; begin && step 1 && await never' && within 30 logged "$id" 'private saves: none' &&
    forecasts "$from_zero; the training makes no private saves, because the host's spool is in memory" && run 0 cancel --now "$id"
ok 'a spool in memory gets no private saves'

program shares <<'END'
echo "rank $RANK of attempt $WAFER_ATTEMPT has $(cd "$root" 2>/dev/null && echo */*/*)."
[ "$WAFER_ATTEMPT" = 1 ] || { begin 20 && fact returned && exit; }
begin
for step in 10 20; do
    write "$step" && touch "written.$WAFER_JOB_ID.$step.$RANK" && await "written.$WAFER_JOB_ID.$step.$((1 - RANK))"
    [ "$RANK" != 0 ] || { touch "$root/c1/step-$step/complete" && fact private "$(kept), \"path\": \"waferd-private/c1/step-$step\", \"step\": $step" && stored 10; }
done
step 23 && await never
END
both_parts='c1/step-20/complete c1/step-20/rank-0-model.pt c1/step-20/rank-1-model.pt'
trains --systems 2 --launch per_rank --output-dir shares.d ./shares && forecasts 'resumes from step 20' && held "$id" &&
    newer=$(echo "$folder"/[ab].spool/work/*/"$id"/waferd-private/c1)/step-30 && mkdir "$newer" && touch "$newer/complete" &&
    run 0 release "$id" && ends 0 "$id" && logged "$id" "rank 0 of attempt 2 has $both_parts\." && logged "$id" "rank 1 of attempt 2 has $both_parts\."
ok 'each host of a job stores its part, and all restart from the stored save'

finish
