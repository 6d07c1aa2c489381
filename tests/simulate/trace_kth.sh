#!/bin/sh
# On KTH's real workload, the controller and a replay give the same mean wait under EASY.
# shellcheck disable=SC1091,SC2154 # from lib.sh
trace=$(dirname "${WAFERD_ORACLE_DIR:-/none/oracle}")/KTH-SP2-1996-2.swf.gz
[ -f "$trace" ] || { echo '1..0 # SKIP WAFERD_ORACLE_DIR has no KTH trace beside it' && exit 0; }
trace=$(realpath "$trace")
. "$top_srcdir/tests/simulate/lib.sh"

run 0 -o json replay "$trace" && wait_s=$(jq '.items[0].measures.mean_wait_ms / 1000' out) &&
    used=$(jq '.items[0].utilisation_ppm / 1e6' out) && simulate --trace "$trace" &&
    diagnose "replay: $wait_s s; simulate: $(jq '.items[0].recorded.all.mean_wait_s' out) s" &&
    figures "(.all.mean_wait_s | near($wait_s; 0.01)) and (.utilisation | near($used; 0.001))" &&
    figures '.all | .jobs == 28481 and .refused.jobs + .timed_out.jobs + .unfinished.jobs == 0'
ok "the year's mean wait is within 1% of the replay's"
finish
