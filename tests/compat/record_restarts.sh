#!/bin/sh
# record_restarts.sh ARCHIVE - write a release's fixture of shared output directories and copied saves. Run it as record.sh.
# shellcheck disable=SC2016,SC2034,SC2154 # jobs expand their own variables; lib.sh has the others
[ "${1-}" = inside ] || exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin top_srcdir="$top_srcdir" top_builddir="$top_builddir" \
    unshare --mount --uts --net "$0" inside "$@"
. "$(dirname "$0")/lib.sh"
archive=$(realpath "$2")
must() { "$@" || { echo "failed: $*" && tail "$folder/err" /mnt/.local/state/waferd/desk/*.log; exit 1; } >&2; }
state=/mnt/.local/state/waferd/desk
holds() { must wafer requeue --hold "$1" && must within 20 is "$1" .state HELD; } # JOB
has_saved_in() { is "$1" '.checkpoint | .verified and .last_good_step >= 10' true; }
has_stopped() { ! grep -qs '^State:.[^Z]' "/proc/$1/status"; }

must boot_desk
trap 'wafer -q down --yes; clean' EXIT
cat >train <<'END'
[ ! -e /mnt/go ] || { echo "loaded [$([ -z "${2-}" ] || cat "$2")]"; exit; }
echo "attempt $WAFER_ATTEMPT is ready"
until [ -e "/mnt/save.$WAFER_JOB_ID" ]; do sleep 0.1; done
rm "/mnt/save.$WAFER_JOB_ID"
echo 'wafer: step=10'
mkdir -p "${1%/*}" && echo "save of job $WAFER_JOB_ID" >"$1.tmp" && mv "$1.tmp" "$1"
echo 'wafer: step=11'
exec sleep 999
END
must wafer up

trains() { # SAVE FLAG...: sets $id
    save=$1 && shift
    id=$(start --gpus 0 "$@" sh /mnt/train "$save")
    must within 20 logged "$id" 'attempt 1 is ready'
}
saves() { touch "/mnt/save.$1" && must within 20 is "$1" .progress.step 11; } # JOB

# share DIRECTORY: two jobs save in that output directory, and are held. The second job has the newer save.
share() {
    trains "$1/first/last.pt" --output-dir "$1" --resume-args '${WAFER_RESUME_FROM}' --saves last.pt
    first=$id
    trains "$1/second/last.pt" --output-dir "$1" --resume-args '${WAFER_RESUME_FROM}' --saves last.pt
    for id in "$first" "$id"; do
        saves "$id"
        must within 20 has_saved_in "$id"
    done
    holds "$first"
    holds "$id"
}

# Jobs 1 and 2 share a directory, and so do 3 and 4. The owner of job 3 has chosen its save.
share doubted
share chosen
must wafer queue stop cpu --reason fixture
must wafer release 3 --save chosen/first
must wafer hold 3
must wafer queue start cpu

# Jobs 5, 6 and 7 have no backups, and each has its own working directory. Job 5 is held after a save.
# Jobs 6 and 7 have restarted once, so each has a copy of its save. Job 6 is then held, and job 7 is cancelled.
for directory in uncopied copied cancelled; do
    mkdir "/mnt/$directory" && cd "/mnt/$directory" || exit 1
    trains results/checkpoint_latest.pth
    saves "$id"
    holds "$id"
    [ $directory != uncopied ] || continue
    must wafer release "$id"
    must within 20 logged "$id" 'attempt 2 is ready'
    holds "$id"
done
cd /mnt || exit 1
must wafer cancel 7

# The system s1 has a fault. The controller stops as for a restart, which `wafer up` announces with an empty file.
must wafer system fault s1 crash
must within 60 eval 'wafer -o json system show s1 | jq -e ".item.state != \"UP\"" >/dev/null'
touch "$state/spool/faults"
controller=$(python3 -c 'import socket as s, sys
c = s.socket(s.AF_UNIX); c.connect(sys.argv[1]); print(c.getsockopt(s.SOL_SOCKET, s.SO_PEERCRED))' "$state/waferd.sock")
must kill "$controller"
must within 60 has_stopped "$controller"
must within 20 test -s "$state/spool/faults"
must pack "$archive" home
