#!/bin/sh
# record_fallback.sh ARCHIVE - write a release's fixture of jobs in each state of a fallback. Run it as record.sh.
# shellcheck disable=SC2016,SC2034,SC2154 # jobs expand their own variables; lib.sh has the others
[ "${1-}" = inside ] || exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin top_srcdir="$top_srcdir" top_builddir="$top_builddir" \
    unshare --mount --uts --net "$0" inside "$@"
. "$(dirname "$0")/lib.sh"
archive=$(realpath "$2")
speed=1
must() { "$@" || { echo "failed: $*" && tail "$folder/err" "$folder/waferd.log"; exit 1; } >&2; }
moves() { # SYSTEM CONDITION ARGUMENT...: submit a job for that system of the pool wafer
    system=$1 condition=$2 && shift 2
    must start --set "systems.names=[$system]" --fallback gpu --fallback-when "$condition" --set fallback.after=1s "$@"
}

must boot_desk
must new_site
cat >train <<'END'
[ ! -e go ] || { echo "pool $WAFER_POOL continues from $(cat "$WAFER_RESUME_FROM")"; exit; }
[ -n "$WAFER_RESUME_FROM" ] || { echo "step 5 of $WAFER_POOL" >"$WAFER_CKPT_DIR/save" && wafer ckpt announce "$WAFER_CKPT_DIR/save" --step 5; }
until [ -e go ]; do sleep 0.1; done
END
must start_controller
start_systems --pool gpu=h100x8:2:g --spool "$folder/spool"
must within 20 are_up 6

# Job 1 is a script that saves in its own pool. It cannot run in the fallback pool, to which it moves later.
printf '%s\n' '#!/bin/sh' '[ "$WAFER_POOL" = wafer ] && echo "restarts: ${SLURM_RESTART_COUNT-0}" && . ./train' >job.sh
must wafer submit --export NONE --set 'systems.names=[s2]' --fallback gpu --fallback-when NO_HEALTHY_SYSTEM --set fallback.after=1s \
    --set retry.max=1 --set 'retry.backoff={first: 0.01s, max: 0.01s}' job.sh
must within 20 has_step_5 1
must wafer requeue --hold 1
must within 20 is 1 .state HELD

# The outage of s2 lasts. Jobs 2 and 3 save in the fallback pool, and restart there. Job 3 carries only its weights.
must wafer system drain s2 --reason outage
moves s2 NO_HEALTHY_SYSTEM sh train
moves s2 NO_HEALTHY_SYSTEM --set fallback.carries=weights sh train
for id in 2 3; do
    must within 20 has_step_5 $id
    must wafer requeue $id
    must within 20 is $id ' | .state == "RUNNING" and .attempt == 2' true
done

# Jobs 1 and 4 move to the full fallback pool, and wait for both pools. The owner of job 5 moves it there.
must wafer release 1
moves s2 NO_HEALTHY_SYSTEM true
must start --hold --fallback gpu true
must wafer fallback 5
must wafer release 5
for id in 1 4 5; do must within 20 is_in $id PENDING gpu; done

# Job 6 occupies s1. Job 7 moves during an outage of s1, and returns automatically.
must start --set 'systems.names=[s1]' sleep 999
must within 20 runs 6
must wafer system drain s1 --reason outage
moves s1 NO_HEALTHY_SYSTEM true
must within 20 is_in 7 PENDING gpu
must wafer system undrain s1
must within 20 is_in 7 PENDING wafer

# Jobs 8 and 9 have the condition BUSY. The owner of job 8 has returned it to its own pool.
moves s1 BUSY true
must wafer fallback 8
must wafer return 8
moves s1 BUSY true

# Both queues are stopped, so a test decides which pool is free first. Jobs 2 and 3 are running at the crash.
must wafer queue stop wafer --reason fixture
must wafer queue stop gpu --reason fixture
must wafer cancel --now 6
must within 20 is 6 .state CANCELLED
for id in 7 8 9; do must is_in $id PENDING wafer; done
stop_all # which empties the write-ahead log
must pack "$archive" state vault policies home

touch go
must start_controller
must within 20 all_free
