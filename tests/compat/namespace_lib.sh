# namespace_lib.sh - sourced by the tests whose recorded jobs run in /mnt. Their network has only loopback.
# shellcheck shell=sh disable=SC1091
if [ "${1-}" != inside ]; then
    if [ "$(id -u)" -eq 0 ] && unshare --mount --uts --net sh -c 'mount --bind /tmp /mnt && ip link set lo up' 2>/dev/null; then
        exec unshare --mount --uts --net "$0" inside
    fi
    echo '1..0 # SKIP the jobs belong to root, and their home directory needs a mount namespace' && exit
fi
. "$(dirname "$0")/lib.sh"
top_srcdir=$(realpath "$top_srcdir")
