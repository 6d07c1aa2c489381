# slow_backup.sh - sourced by the tests of a last backup that takes as long as they want. They set $vault.
# shellcheck shell=sh disable=SC2154
can_gate() { PYTHONPATH=$top_srcdir/tests/combinations python3 -Bc 'import gate; gate.Gate(".")' 2>/dev/null; }
close_gate() { # JOB
    mkdir -p "$vault/ckpt/$1/pieces" && : >"$folder/gate" || return
    timeout 600 python3 "$top_srcdir/tests/combinations/gate.py" "$vault/ckpt/$1/pieces" >"$folder/gate" 2>&1 </dev/null &
    gate=$!
    within 30 grep -q closed "$folder/gate"
}
open_gate() { [ -z "${gate-}" ] || { kill "$gate" && wait "$gate" 2>/dev/null; gate=; }; }
is_freed() { is "$1" .systems.freed true; }

# The upload of its first save is still going on when it ends, so none of its final files has been read.
program finishes <<'END'
out=${WAFER_OUTPUT_DIR:-$D}
echo "$WAFER_JOB_ID" >>runs && await "save.$WAFER_JOB_ID"
echo early >"$out/step-1.pt" && echo early >"$out/scores.json" && wafer ckpt announce "$out/step-1.pt" --step 1
await "end.$WAFER_JOB_ID"
for file in scores.json results.csv model.pt; do echo A >"$out/$file"; done
echo 'wafer: step=7 eval_loss=0.25'
END
begin_slow() { # OPTION...: sets $id
    id=$(start "$@" ./finishes) && close_gate "$id" && touch "save.$id" && within 30 grep -q reached "$folder/gate"
}
end_program() { touch "end.$id" && within 30 is "$id" .last_backup IN_PROGRESS; }
freed_slow() { begin_slow "$@" && end_program && within 30 is_freed "$id"; }
ran() { same "$(grep -cx "$id" runs)" "$1"; }
has_result() { ends 0 "$id" && is "$id" .unstored_files null && exported "$id" copy && same "$(cat copy/model.pt)" A; }
