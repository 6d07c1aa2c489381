#!/bin/sh
# A Transformers training with a limit of 15 minutes would need 19 in its fallback pool.
# shellcheck disable=SC1091,SC2154,SC2034 # lib.sh has the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/trainers/lib.sh"
needs 'PyTorch (WAFERD_TORCH_PYTHON)' test -n "${WAFERD_TORCH_PYTHON-}"
site_with ''
cp "$top_srcdir/tests/trainers/slow_pool.py" .
for system in s2 s3 s4; do run 0 system drain $system --reason spare; done

move_away() { # OUTPUT [LAST_STEP]
    rm -f paused &&
        id=$(start --queue wafer --limit 15m --fallback gpu --fallback-when NO_HEALTHY_SYSTEM --set fallback.after=1s \
            --set fallback.program.ranks_per_system=1 --framework transformers --output-dir "$1" -- \
            "$WAFERD_TORCH_PYTHON" slow_pool.py "$@") &&
        within 300 test -e paused && within 60 has_verified "$id" 25 && within 60 is "$id" '.progress | has("eta_s")' true &&
        run 0 system fault s1 crash &&
        within 300 is "$id" ' | "\(.state) \(.pool) \(.second_queue)"' 'RUNNING gpu wafer'
}
equals_plain_run() { # OUTPUT [LAST_STEP]
    "$WAFERD_TORCH_PYTHON" slow_pool.py "plain-$1" ${2:+"$2"} >"$folder/plain.log" 2>&1 &&
        cmp "$1/model.safetensors" "plain-$1/model.safetensors"
}

{ move_away out && run 0 system heal s1 && ends 0 "$id" && is "$id" ' | "\(.pool)/\(.attempt)"' wafer/3 &&
    has_event "$id" 'can finish within its time limit only there'; } || print_log
ok 'it returns after the repair, without return_after'
equals_plain_run out
ok "it ends with a plain run's weights"

{ move_away early 32 && ends 0 "$id" && is "$id" ' | "\(.pool)/\(.attempt)"' gpu/2; } || print_log
ok 'if its own pool stays down and it stops early, it succeeds in the fallback pool'
equals_plain_run early 32
ok "that run also ends with a plain run's weights"
finish
