#!/bin/sh
# The private saves of an adapter. Shell scripts stand in for the trainer and its adapter.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/checkpoints/lib.sh"

dir=$folder
site_with ''
cat >>helpers <<'END'
home=${PYTHONPATH%%:*}/adapter out=$WAFER_OUTPUT_DIR
setting() { sed -n "s/^WAFER_ADAPTER_$1=//p" "$home/settings"; }
root=$(setting PRIVATE)
END
trains() { id=$(start --framework transformers --set "$quick" "$@"); }

program place <<'END'
echo "private saves: ${root:-none}."
END
for framework in transformers lightning; do
    trains --framework "$framework" --output-dir place.d ./place && ends 0 "$id" && logged "$id" "private saves: $(scratch "$id")/waferd-private\."
    ok "the adapter $framework gets a directory outside the job's own"
done
run 0 run --framework lightning --output-dir place.d --save-every never ./place && logged "$(last_job)" 'private saves: none' && ! err_has 'no effect'
ok '--save-every never turns private saves off'
run 0 run --framework pytorch --save-every never ./place && logged "$(last_job)" 'private saves: none' && err_has 'never has no effect'
ok 'a loop has none'

finish
