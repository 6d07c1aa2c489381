#!/bin/sh
# The trainings that the adapter of release 0.8.0 recorded continue from their saves. record_adapters.sh describes the jobs.
# shellcheck disable=SC1091
if [ "${1-}" != inside ]; then
    . "${top_srcdir:=$(dirname "$0")/../..}/tests/adapters/lib.sh"
    needs 'PyTorch (WAFERD_TORCH_PYTHON)' test -n "${WAFERD_TORCH_PYTHON-}"
    if [ "$(id -u)" -eq 0 ] && unshare --mount --uts --net sh -c 'mount --bind /tmp /mnt && ip link set lo up' 2>/dev/null; then
        exec unshare --mount --uts --net "$0" inside
    fi
    echo '1..0 # SKIP the jobs belong to root, and their home directory needs a mount namespace' && exit
fi
. "$(dirname "$0")/lib.sh"
top_srcdir=$(realpath "$top_srcdir")
tar --no-same-owner --xattrs -xzf "$top_srcdir/tests/compat/0.8.0-adapters.tar.gz" -C "$folder" && renew_caches && enter_home || exit 99
trap 'wafer -q down --yes; clean' EXIT
continues() { # JOB
    run 0 wait --timeout 5m "$1" && run 0 logs "$1" && out_has 'rate 0.1 starts at 10' && out_has 'rate 0.2 starts at 4' &&
        same "$(grep -o 'result 0.*' "$folder/out" | tail -n 2)" "$(grep '^result' plain.log)"
}

ln -s "$WAFERD_TORCH_PYTHON" python && touch go && run 0 up && run 0 release 2 && run 0 resume 1 && continues 2
ok "a held job skips its finished training, continues the other, and ends with a plain run's weights"
continues 3
ok 'so does the successor of a cancelled job, which gets the record from a checkpoint'
finish
