#!/bin/sh
# All hosts of a job with an adapter restart with the same command. The program writes the adapter's facts itself.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
remote_site 127.0.0.1 ''
for host in a b; do remote_agent $host wafer && enroll --fabric net $host "$(key_of $host)" wafer; done
within 60 are_up 2

program trains <<'END'
home=${PYTHONPATH%%:*}/adapter
report() { printf '{"fact": %s}\n' "$@" >>"$home/facts"; }
kept='"keep": true, "call": "lightning'
report '"begun"'
if [ "$WAFER_ATTEMPT" != 1 ]; then
    report '"returned"'
    exec echo "rank $RANK has $# arguments, and its record ends with $(tail -n 1 "$home/record" | cut -d '"' -f 4)"
fi
echo 50 >"${WAFER_OUTPUT_DIR:-$D}/epoch=0-step=50.ckpt"
[ "$RANK" = 0 ] || { report "\"adapted\", $kept\"" && echo ready && await never; }
[ -n "$IS_SILENT" ] || report "\"start\", $kept 1 1\"" '"loaded"' "\"saved\", $kept 1 1\", \"path\": \"epoch=0-step=50.ckpt\", \"step\": 50"
await never
END
restarts() {
    id=$(start --systems 2 --framework lightning "$@") &&
        within 60 has_verified "$id" 50 &&
        within 30 logged "$id" ready &&
        run 0 requeue "$id" &&
        ends 0 "$id"
}

restarts ./trains --default_root_dir '${WAFER_CKPT_DIR}' &&
    within 30 logged "$id" 'rank 0 has 2 arguments.* saved' &&
    within 30 logged "$id" 'rank 1 has 2 arguments.* saved'
ok "both hosts get their own command and the first host's record"

restarts --output-dir out --env IS_SILENT=1 ./trains &&
    within 30 logged "$id" 'rank 1 has 0 arguments.* adapted'
ok 'without a stored record, the second host uses its own'
finish
