#!/bin/sh
# record_holds.sh ARCHIVE - write a release's fixture of users' groups, of holds for lost access, and of arrays
# with a held or requeued task. Run it as record.sh.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # jobs expand their own variables; the libraries have the others
[ "${1-}" = inside ] || exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin top_srcdir="$top_srcdir" top_builddir="$top_builddir" \
    unshare --mount --uts --net "$0" inside "$@"
. "$(dirname "$0")/lib.sh"
archive=$(realpath "$2")
. "$(dirname "$0")/holds_lib.sh"
speed=1
must() { "$@" || { echo "failed: $*" && tail "$folder/err" "$folder/waferd.log"; exit 1; } >&2; }
submits() { user=$1 && shift && must in_login "$user" 0 run --detach --export NONE --queue gpu "$@" true; } # UID FLAG...
has_snapshot() { [ -n "$(ls "$folder/state/snapshots")" ]; }

must boot_desk
must new_site
must begin_users nlp:x:4050:anna,ben
must set_bindings 1 "$clears_dana" "$(olga_in_term 2200)"
# No server listens in this network namespace, so each delivery stays pending.
must start_controller 'mail: {server: 127.0.0.1, from: waferd@example.org, domain: example.org}'
start_systems --spool "$folder/spool"
must within 20 are_up 4
must wafer data register study --class confidential

# The queue of jobs 1 to 5 has no systems. The reply to a reload waits for a lookup of the jobs' owners.
# Job 1 belongs to anna, who leaves the group nlp. Job 2 belongs to ben, who stays in it.
# Job 1 is then cancelled, because its hold would show without the stored groups that anna is no member.
submits "$anna" --project nlp --data study
submits "$ben" --project nlp --data study
must wafer policy reload
set_groups nlp:x:4050:ben
must within 40 is 1 .state HELD
must wafer cancel --yes 1

# Job 3 belongs to olga, whose membership expires. Its project then loses that last binding.
# Job 4 belongs to dana, who loses her clearance. Its project has never had a binding.
submits "$olga" --project term
submits "$dana" --project open --data study
must set_bindings 2 "$(olga_in_term 2001)"
must wafer policy reload
for id in 3 4; do must within 40 is $id .state HELD; done
must set_bindings 3
must wafer policy reload

# The group vanishes, as in an outage of the directory. Job 5 belongs to carl, whose first lookup comes after that.
set_groups
must wafer policy reload
submits "$carl" --project nlp --data study
must wafer policy reload
for id in 2 5; do must is $id .state PENDING; done

# The first task of array 6 is held for a NaN loss, and the second will be.
must start --hold --name sweep --array 1-2 --set divergence.max=0 --mail-type END,FAIL --mail-user cleo \
    sh -c 'echo wafer: step=10 loss=2 && echo wafer: step=20 loss=nan && exec sleep infinity'
must wafer release 6_1
must within 60 has_event 6_1 NOTIFY_FAILED
must is 6_1 .reason.code Diverged

# The first task of array 8 has succeeded after a requeue, and the second is held.
must start --hold --name twice --array 1-2 --mail-type REQUEUE --mail-user emil \
    sh -c '[ "$WAFER_ARRAY_INDEX $WAFER_ATTEMPT" != "1 1" ] || exec sleep infinity'
must wafer release 8_1
must within 20 runs 8_1
must wafer requeue 8_1
must succeeds 8_1

# Cause a snapshot with all of that. The journal has it too.
must start --hold true
for round in $(seq 1000); do must wafer update -q 10 --set "title=round-$round" >/dev/null; done
must within 60 has_snapshot
stop_all
must pack "$archive" state vault policies home
