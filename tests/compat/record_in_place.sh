#!/bin/sh
# record_in_place.sh ARCHIVE - write a release's fixture of checkpoints in place. Run it as record.sh.
# Jobs store their submitter's environment, so the script starts with an empty one.
# shellcheck disable=SC2016,SC2154 # jobs expand their own variables
[ "${1-}" = inside ] || exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin top_srcdir="$top_srcdir" top_builddir="$top_builddir" \
    unshare --mount --uts --net "$0" inside "$@"
. "$(dirname "$0")/lib.sh"
archive=$(realpath "$2")
must() { "$@" || { tail "$folder/err" /mnt/.local/state/waferd/desk/*.log >&2; exit 1; }; }
is_full() { [ "$(wafer -o json quota show | jq .personal_vault.is_full)" = true ]; }
is_in_place() { is "$1" '.checkpoint.in_place != null' true; }
writes() { must wafer run --output-dir "$1" sh -c "cd $1 && echo final >model.pt && echo trained >train.log && $2"; }

must enter_home
trap 'wafer -q down --yes; clean' EXIT
cat >train <<'END'
[ -z "${WAFER_RESUME_FROM-}" ] || { seq 1000 | cmp - "$WAFER_RESUME_FROM" && echo "restored ${WAFER_RESUME_FROM##*/}"; exit; }
seq 1000 >"$1/step-5.pt"
END
must wafer up

# The vault frees the backup of job 1, and job 2 keeps it full.
writes freed 'ln -s model.pt best'
must wafer run sh -c 'seq 300000 | tr 1-9 0 >"$WAFER_CKPT_DIR/ballast"'
must wafer quota set user:0 --set storage=1M
must within 30 is_full

# The index of job 3 merges the files below a directory, and that of job 4 merges all files.
writes deep 'mkdir samples && cd samples && echo sampled >sample.log && seq 300 | xargs touch'
writes wide 'seq 300 | xargs touch'

# Job 5 has a save in place. Job 6 has one behind a link, and job 7 replaces its mark.
must wafer run --output-dir saves sh train saves
mkdir linked far && ln -s ../far linked/checkpoints
must wafer run --output-dir linked sh train linked/checkpoints
must wafer run --output-dir linked touch linked/report
for id in 1 3 4 5; do must within 30 is_in_place $id; done
must wafer down --yes
rm -r driver
tar -C "$folder" --format=posix --xattrs --sparse --numeric-owner --sort=name --warning=no-file-ignored --exclude 'wafer*.log' \
    -czf "$archive" home
