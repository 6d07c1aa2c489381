#!/bin/sh
# record_mail.sh ARCHIVE - write a release's fixture of mail that is still to be sent. Run it as record.sh.
# shellcheck disable=SC2016,SC2034,SC2154 # jobs expand their own variables; lib.sh has the others
[ "${1-}" = inside ] || exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin top_srcdir="$top_srcdir" top_builddir="$top_builddir" \
    unshare --mount --uts --net "$0" inside "$@"
. "$(dirname "$0")/lib.sh"
archive=$(realpath "$2")
speed=1
must() { "$@" || { echo "failed: $*" && tail "$folder/err" "$folder/waferd.log"; exit 1; } >&2; }
has_snapshot() { [ -n "$(ls "$folder/state/snapshots")" ]; }
# No server listens in this network namespace, so each delivery stays pending.
settings='mail: {server: 127.0.0.1, from: waferd@example.org, domain: example.org}
webhooks: [{name: operators, url: "mailto:ops", on: [SYSTEM_DOWN, SYSTEM_DRAINED, SYSTEM_UP]}]'

must boot_desk
must new_site
must start_controller "$settings"
start_systems --spool "$folder/spool"
must within 20 are_up 4

# Job 1 is a held script with Slurm's options, and job 2 is a held job with a rule in `notify`.
printf '%s\n' '#!/bin/sh' '#SBATCH -J script --mail-type=END --mail-user=anna@example.org' true >job.sh
must wafer submit --hold --export NONE job.sh
must start --hold --name noted --set 'notify=[{to: "mailto:ben", on: [SUCCEEDED]}]' true

# Job 3 is an array. Its first task has failed, and the second is held.
must start --hold --name sweep --array 1-2 --set retry.max=0 --mail-type BEGIN,END --mail-user cleo sh -c '[ $WAFER_ARRAY_INDEX = 2 ]'
must wafer release 3_1
must within 20 is 3_1 .state FAILED

# The system s4 is drained and returns, and s3 crashes.
must wafer system drain s4 --reason fan
must wafer system undrain s4
must wafer system fault s3 crash
must within 60 are_up 3

# Cause a snapshot. Job 5 and the array 6 end after it, so their mails are only in the journal.
for round in $(seq 1000); do must wafer update -q 2 --set "title=round-$round" >/dev/null; done
must within 60 has_snapshot
must start --name ended --mail-type END --mail-user dana true
must start --name pair --array 1-2 --mail-type END --mail-user emil true
must wafer wait 5 6
must within 20 has_event 5 NOTIFY_FAILED
stop_all
must pack "$archive" state vault policies home
