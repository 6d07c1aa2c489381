#!/bin/sh
# The archive of `make portable` on a login node that has only the system calls of RHEL 8.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/slurm_lib.sh"
needs 'a host without an installed controller' test ! -e /run/waferd/waferd.sock
if grep -q '__[at]san_init' "$top_builddir/wafer"; then echo '1..0 # SKIP an archive has no sanitizer' && exit; fi
unset WAFER_SOCKET XDG_STATE_HOME XDG_RUNTIME_DIR
export WAFER_RUN_NVIDIA_SMI="$PWD/none"
wafer() { python3 "$top_srcdir/tests/peers/without_syscall.py" rhel8 "$folder/waferd/bin/wafer" "$@" </dev/null; }
trap 'wafer -q down --yes; slurm_stop; clean' EXIT

"$top_srcdir/scripts/portable" "$top_builddir" "$folder/waferd.tar.gz" && tar -xzf "$folder/waferd.tar.gz" -C "$folder" &&
    slurm_start "$folder/slurm" 1 2 'SchedulerParameters=batch_sched_delay=0,sched_interval=1' &&
    run 0 up --timeout "$patience" --slurm localhost --set poll=1s --set "env={SLURM_CONF: $SLURM_CONF}" && err_has 'the cluster works'
ok 'up --slurm localhost starts, and its check runs on the cluster'
run 0 run -q --queue gpu sh -c 'echo "on $WAFER_BACKEND"' && out_has 'on slurm' && run 0 down
ok 'a job runs there, and down ends the site'
finish
