#!/bin/sh
# record_returns.sh ARCHIVE - write a release's fixture of jobs that may return to their own pool, and of other
# states of programs. Run it as record.sh. It takes six minutes.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # jobs expand their own variables; lib.sh has the others
[ "${1-}" = inside ] || exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin top_srcdir="$top_srcdir" top_builddir="$top_builddir" \
    unshare --mount --uts --net "$0" inside "$@"
. "$(dirname "$0")/lib.sh"
archive=$(realpath "$2")
. "$(dirname "$0")/returns_lib.sh"
speed=1
must() { "$@" || { echo "failed: $*" && tail "$folder/out" "$folder/err" "$folder/waferd.log"; exit 1; } >&2; }
moves() { # SYSTEM ARGUMENT...: submit a job for that system of the pool wafer
    system=$1 && shift
    must start --set "systems.names=[$system]" --fallback gpu --fallback-when NO_HEALTHY_SYSTEM --set fallback.after=1s "$@"
}
has_saved_at() { is "$1" ' | .checkpoint.verified and .checkpoint.last_good_step == .progress.step and .progress.step == '"$2" true; } # JOB STEP
holds() { must wafer requeue --hold "$1" && must within 20 is "$1" .state HELD; }

must boot_desk
must new_site

# In the pool wafer, all steps would take minutes. In the pool gpu, they would take months.
cat >paced <<'END'
step=$(cat "${WAFER_RESUME_FROM:-/dev/null}")
if [ -e go ] && [ "$WAFER_POOL" = wafer ]; then
    echo "pool wafer continues from step $step" && echo "wafer: step=100000000 total=100000000"
    exit
fi
[ "$WAFER_POOL" = gpu ] && stride=1 || stride=100000
for _ in $(seq 10); do
    step=$((${step:-0} + stride))
    echo "wafer: step=$step total=100000000" && sleep 0.2
done
echo $step >"$WAFER_CKPT_DIR/save-$step" && wafer ckpt announce "$WAFER_CKPT_DIR/save-$step" --step $step
while echo "wafer: step=$step total=100000000"; do sleep 10; done
END
# With an argument, a stop lasts until the file `stop.ATTEMPT` exists.
cat >waits <<'END'
[ "$WAFER_POOL" = gpu ] || exit 0
[ $# = 0 ] || trap 'until [ -e "stop.$WAFER_ATTEMPT" ]; do sleep 0.1; done; exit 143' TERM
echo "attempt $WAFER_ATTEMPT waits"
while :; do sleep 0.1; done
END
# The arguments are the steps of the first attempt. A later attempt counts from 1.
cat >counts <<'END'
if [ "$WAFER_ATTEMPT" = 1 ]; then
    printf 'wafer: step=%s\n' "$@"
    echo saved >"$WAFER_CKPT_DIR/save" && wafer ckpt announce "$WAFER_CKPT_DIR/save" --step 20
else
    printf 'wafer: step=%s\n' 1 2
fi
exec sleep infinity
END
must start_both_pools 8

# Job 1 has measured its pace in its own pool. It moves below.
moves s1 --limit 1d sh paced
must within 20 has_saved_at 1 1000000
holds 1

# Job 2 has measured its pace in the fallback pool, and its owner has returned it. The outage of s2 lasts.
must wafer system drain s2 --reason outage
moves s2 --limit 1d sh paced
must within 20 has_saved_at 2 10
must wafer return 2
must within 20 is_in 2 PENDING wafer

# Job 3 is stopped twice for a return, and s3 fails during each stop. The job has then made four moves.
must wafer system drain s3 --reason outage
moves s3 --set fallback.return_after=1s sh waits slowly
for attempt in 1 2; do
    must within 20 logged 3 "attempt $attempt waits"
    must wafer system undrain s3
    must within 20 is 3 .state STOPPING
    must wafer system drain s3 --reason outage
    [ $attempt = 1 ] || must wafer queue stop gpu --reason fixture
    touch stop.$attempt
done
must within 20 is_in 3 PENDING wafer
must wafer hold 3
must wafer queue start gpu

# Job 4 is held in its fallback pool, after s4 has recovered. Its return_after passes during the wait for job 5.
must wafer system drain s4 --reason outage
moves s4 --limit 1d --set fallback.return_after=5m sh waits
must within 20 logged 4 'attempt 1 waits'
must wafer system undrain s4
must within 80 explains 4 'which is in'
holds 4

# Job 5 is running in its own pool at the crash, so only a record of its progress has its pace.
# It has no time limit, which would pass while the fixture ages.
moves s1 --limit unlimited sh paced
must within 20 has_saved_at 5 1000000

# The outage of s1 lasts. Job 1 is held in its fallback pool.
must wafer system drain s1 --reason outage
must wafer release 1
must within 20 has_saved_at 1 1000010
holds 1

# Jobs 6 and 7 are held after a save. Only job 6 counts its steps in each epoch.
must start sh counts 10 20 10 20
must within 20 has_saved_at 6 20
holds 6
must start sh counts 10 20
must within 20 has_saved_at 7 20
holds 7

# Job 8 has changed a file of which its fallback pool has an older copy. The held job 9 depends on it.
mkdir chain away && echo old | tee chain/part1 >away/part1
stage() { (cd chain && start --fallback gpu --set fallback.program.workdir=/mnt/away "$@"); }
must stage sh -c 'echo new >part1'
must stage --hold --after afterok:8 cp part1 part2
must succeeds 8

# Job 10 has a key. It is held, because the key of an ended job expires.
must submit_with_key first
rm waferd.sock

# The controller records a job's progress every five minutes.
must within 400 is 5 '.elapsed_s >= 330' true
must wafer queue stop gpu --reason fixture
must wafer release 3
stop_all # which empties the write-ahead log
must pack "$archive" state vault policies home

must start_controller
must wafer cancel --now 5
must within 20 all_free
