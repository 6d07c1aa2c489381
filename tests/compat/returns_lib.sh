# returns_lib.sh - what record_returns.sh and returns.sh share.
# shellcheck shell=sh disable=SC2154 # lib.sh has the variables

start_both_pools() {
    start_controller &&
        start_systems --pool gpu=h100x8:4:g --spool "$folder/spool" &&
        within 60 are_up "$1"
}

explains() { run 0 explain -o json "$1" && out_has "$2"; } # JOB TEXT

# It prints the job's id. The environment and the socket's path are part of the request, so both are fixed.
submit_with_key() { # WORD
    ln -sf "$WAFER_SOCKET" /mnt/waferd.sock &&
        env -i HOME=/mnt PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8 TZ=UTC WAFER_SOCKET=/mnt/waferd.sock \
            "$top_builddir/wafer" run -q --detach --hold --export NONE --key once echo "$1" 2>"$folder/err" </dev/null
}
