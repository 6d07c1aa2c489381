#!/bin/sh
# record_personal.sh ARCHIVE - write a release's fixture of `wafer up`, with a trimmed history. Run it as record.sh.
# Jobs store their submitter's environment, so the script starts with an empty one.
# shellcheck disable=SC2016,SC2154 # jobs expand their own variables
[ "${1-}" = inside ] || exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin top_srcdir="$top_srcdir" top_builddir="$top_builddir" \
    unshare --mount --uts --net "$0" inside "$@"
. "$(dirname "$0")/lib.sh"
archive=$(realpath "$2")
must() { "$@" || { tail "$folder/err" /mnt/.local/state/waferd/desk/*.log >&2; exit 1; }; }
retention() { echo "{apiVersion: wafer/v1, kind: Retention, serial: $1}" >.config/waferd/desk/retention.yaml && wafer policy reload; }
is_trimmed() {
    [ "$(job_ids)" = '2 3 4' ] && python3 -c 'import sqlite3, sys
sys.exit(not sqlite3.connect(sys.argv[1]).execute("SELECT count(*) FROM base").fetchone()[0])' .local/state/waferd/desk/state.db
}

must enter_home
trap 'wafer -q down --yes; clean' EXIT
mkdir released
cat >train <<'END'
cd "$WAFER_OUTPUT_DIR" || exit
if [ -n "${WAFER_RESUME_FROM-}" ]; then
    seq 1000 | cmp - "$WAFER_RESUME_FROM" && echo "restored ${WAFER_RESUME_FROM##*/} with LR=$LR" && echo final >model
    exit
fi
seq 1000 >step-5.pt && echo 'wafer: step=5 loss=0.25' && exec sleep 999
END
must wafer up

# Job 1 leaves the history. Job 2 has a result, 3 is running when the controller stops, and 4 is a held script.
must wafer run --gpus 1 echo trimmed
must wafer run --name kept sh -c 'echo final >"$WAFER_CKPT_DIR/model"'
(export LR=0.5 && must wafer run -q --detach --gpus 1 --output-dir out sh train) || exit 1
must "$top_builddir/slurm-bin/sbatch" --hold --output=batch.out --wrap 'echo "$SLURM_JOB_PARTITION"'
must within 30 has_step_5 3
must retention '1, history: 1s'
must within 120 is_trimmed
must retention 2
must wafer audit export released/audit
must wafer down --yes
rm -r driver
tar -C "$folder" --format=posix --xattrs --sparse --numeric-owner --sort=name --warning=no-file-ignored --exclude 'wafer*.log' \
    -czf "$archive" home
