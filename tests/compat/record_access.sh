#!/bin/sh
# record_access.sh ARCHIVE - write a release's fixture of lost access and of a project's rights. Run it as record.sh.
# shellcheck disable=SC2016,SC2034,SC2154 # jobs expand their own variables; lib.sh has the others
[ "${1-}" = inside ] || exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin top_srcdir="$top_srcdir" top_builddir="$top_builddir" \
    unshare --mount --uts --net "$0" inside "$@"
. "$(dirname "$0")/lib.sh"
archive=$(realpath "$2")
. "$(dirname "$0")/access_lib.sh"
speed=1
must() { "$@" || { echo "failed: $*" && tail "$folder/err" "$folder/waferd.log"; exit 1; } >&2; }
submits() { user=$1 && shift && must as_user "$user" 0 run --detach --export NONE "$@"; } # UID ARGUMENT...

must boot_desk
must new_site
must begin_accounts anna="$anna" ben="$ben" carl="$carl" olga="$olga"
{ sed '/^bindings:/,$d' "$top_srcdir/policies/roles.yaml" && cat <<'END'; } >"$folder/policies/roles.yaml"
  - {name: checker, clearance: confidential, own: [submit], project: [show, read, export_others]}
bindings:
  - {role: admin, uids: [0]}
  - {role: engineer, everyone: true}
  - {role: member, users: [anna, ben], projects: [nlp]}
  - {role: checker, users: [olga], projects: [vision]}
END
echo '{apiVersion: wafer/v1, kind: Labels, serial: 1, export_zone: desks,
    zones: [{name: enclave, pools: [wafer, gpu]}, {name: desks, max_class: internal}]}' >"$folder/policies/labels.yaml"
must start_controller
start_systems --spool "$folder/spool"
must within 20 are_up 4

# Jobs 1 and 2 have confidential results, and the checker olga owns job 2. Job 1 and the dataset notes are under legal holds.
must wafer data register study --class confidential
must wafer data register notes --class internal
writes='echo final >"$WAFER_CKPT_DIR/model"'
submits 0 --project vision --data study sh -c "$writes"
submits "$olga" --project vision --data study sh -c "$writes"
must wafer wait 1 2
must wafer data hold 1
must wafer data hold notes

# The agent does not find the account of carl, so job 3 waits.
submits "$carl" --hold true
accounts anna="$anna" ben="$ben" olga="$olga"
must wafer release 3
must within 40 has_event 3 "uid $carl has no account"
must is 3 .state PENDING

# Jobs 4 and 5 belong to anna, who leaves project nlp. An operator has held job 5 before that.
# Job 6 belongs to ben, who leaves the project and joins it again. Job 7 was never held. The queue of jobs 6 and 7 has no systems.
must wafer queue stop wafer --reason fixture
submits "$anna" --project nlp true
submits "$anna" --project nlp true
must wafer hold 5
submits "$ben" --project nlp --queue gpu true
submits 0 --queue gpu true
must set_members 2 olga
for id in 4 6; do must within 40 is $id .state HELD; done
must set_members 3 ben
must within 40 is 6 .state PENDING
must wafer queue start wafer

# Project nlp has reserved s4. A reservation lasts at most a year, so this one begins in the far future.
must wafer resv new course --start 2099-01-05T08:00:00Z --for 1d --systems s4 --projects nlp
stop_all
must pack "$archive" state vault policies
