#!/bin/sh
# record_slurm.sh ARCHIVE - write a release's fixture of a native Slurm pool with cloud nodes, after a power cut. Run it as record.sh.
# The archive has only the workstation. Slurm has no job of it at the end.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # the libraries have the variables; jobs expand their own
archive=$(realpath "$1")
slurm_cloud=1
. "$top_srcdir/tests/slurm/foreign_lib.sh"
must() { "$@" || { echo "failed: $*" && tail "$folder/out" "$folder/err"; exit 1; } >&2; }
has_failed_boot() { has_event "$1" 'NODE_FAIL.*retry'; } # JOB

program work <<'END'
echo early >"$WAFER_CKPT_DIR/step-1.pt"
echo waiting
await ~/go
echo late >"$WAFER_CKPT_DIR/step-2.pt"
END
cat >timed.sh <<'END'
#!/bin/sh
#SBATCH -J timed --time=10
[ -e ~/finish ] || exec sleep 999
squeue -h -j "$SLURM_JOB_ID" -o %l >~/limit
END
must foreign_start 2 SuspendTimeout=2
must foreign_up --native --set nodes=4 --timeout 15m
printf '%s: 8s\n' lease program_lease >>"$site"
must come_back

# The job `finished` ends without the controller, so the login node repeats its last backup.
must start --name finished --snapshot --queue cluster --gpus 1 ./work
must within 180 logged finished waiting
must run 0 down --keep-slurm-jobs --yes
touch "$far/go"
must within 120 cloud_is_off
must come_back
must ends 0 finished

# The script `timed` has started with its whole --time, and is held.
must submit --queue cluster --set program.workdir=/u/grace timed.sh
must within 240 runs timed
must run 0 requeue --hold timed
must within 60 is timed .state HELD
must within 60 is_idle

# The job `withdrawn` waits in Slurm's queue during an outage. It leaves that queue at the repair, and runs on the wafers.
must partition DOWN
must run 0 system drain s1 --reason outage
id=$(start --name withdrawn --snapshot --queue wafer --systems 4 --launch plain --fallback cluster \
    --set fallback.systems=1 --set fallback.after=1s sh -c '[ -e ~/finish ] || exec sleep 999')
must within 60 has_node "$id"
must run 0 system undrain s1
must within 60 runs withdrawn
must within 60 is_idle
must partition UP

# The provider has no capacity for the job `unbooted`. The queue is stopped, so the job stays out of Slurm's queue.
must within 120 cloud_is_off
cloud_mode refuse
must start --name unbooted --snapshot --queue cluster --gpus 1 --set retry.max=0 true
must within 120 has_failed_boot unbooted
must run 0 queue stop cluster --reason fixture
must within 120 is unbooted .state PENDING
must within 60 is_idle
machines_off
tar -C "$folder" --format=posix --xattrs --sparse --numeric-owner --sort=name --warning=no-file-ignored \
    --exclude 'wafer*.log' --exclude .ssh --exclude .cache --exclude venv -czf "$archive" one/home one/machine-id
