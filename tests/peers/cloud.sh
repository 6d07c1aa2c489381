#!/bin/sh
# A stand-in for a cloud provider, inside the cluster of cluster.sh. Slurm's power saving runs it through the links
# /site/cloud/resume and /site/cloud/suspend. A node has its own processes, host name and boot ID, and an empty /tmp.
# The file `mode` says what a request for a node does; see cloud_mode in cluster.sh.
# shellcheck disable=SC2016 # the node's shell expands its own variables
export PATH=/usr/sbin:/usr/bin:/sbin:/bin SLURM_CONF=/site/slurm/slurm.conf
cd /site/cloud || exit
exec >>log 2>&1 </dev/null

# A boot takes a second. Slurm computes the time of a boot from two clocks with whole seconds, so that time can be a second
# too early. It ignores a node that seems to have booted before its request, and the job then stays CONFIGURING.
boot() { # NODE
    cat /proc/sys/kernel/random/uuid >"$1.boot_id"
    rm -rf "/site/slurm/spool-$1"
    env -i PATH="$PATH" SLURM_CONF="$SLURM_CONF" setsid unshare --mount --uts --pid --fork --mount-proc --kill-child sh -ec '
        while grep -qx stall mode; do sleep 0.1; done
        sleep 1
        hostname "$0"
        mount --bind "$0.boot_id" /proc/sys/kernel/random/boot_id
        mount -t tmpfs none /tmp
        slurmd -D -b -N "$0" &
        wait' "$1" &
    echo $! >"$1.pid"
}

refuse() { # NODE
    scontrol update NodeName="$1" State=DOWN Reason=capacity
    scontrol update NodeName="$1" State=POWER_DOWN_FORCE Reason=capacity
}

power_off() { # NODE
    [ -e "$1.pid" ] || return 0
    kill -KILL "$(cat "$1.pid")"
    rm "$1.pid"
}

for node in $(scontrol show hostnames "$1"); do
    request=${0##*/}:$(cat mode)
    echo "$(date +%T) $request $node"
    case $request in
    suspend:*) power_off "$node" ;;
    resume:refuse) refuse "$node" ;;
    *) boot "$node" ;;
    esac
done
