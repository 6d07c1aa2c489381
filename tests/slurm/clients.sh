#!/bin/sh
# submitit and Dask run unchanged on Slurm's commands.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables
if [ "${1-}" != isolated ] && unshare -rn ip link set lo up 2>/dev/null; then # they see only loopback
    exec unshare -rn sh -c 'ip link set lo up && exec "$0" isolated' "$0"
fi
isolation=${1-}
: "${top_srcdir:=$(dirname "$0")/../..}"
clients=$("$top_srcdir/scripts/install-deps" --cache)/clients
. "$top_srcdir/tests/programs/lib.sh"
needs 'submitit and Dask (scripts/install-deps clients)' test -x "$clients/bin/python"
needs 'a network namespace' test "$isolation" = isolated
site_with ''
PATH=$(wafer slurm-path):$top_builddir:$PATH
passes() { timeout 600 "$clients/bin/python" "$top_srcdir/tests/slurm/clients.py" "$1" >"$folder/out" 2>"$folder/err"; }
is_empty() { [ -z "$(squeue -h)" ]; }

passes submitit && has_event $(($(last_job) - 1)) PREEMPTED
ok 'submitit runs jobs, arrays and ranks, and resumes from its checkpoint after a preemption'
passes dask && within 60 is_empty
ok 'Dask starts and stops its workers'
finish
