#!/bin/sh
# Who may run, see and close a pilot, and whose usage each user sees.
# shellcheck disable=SC1091,SC2154,SC2034
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"
. "$top_srcdir/tests/pilot/lib.sh"
if [ "$(id -u)" -ne 0 ] || ! command -v setpriv >/dev/null 2>&1; then
    echo '1..0 # SKIP requires root and setpriv'
    exit 0
fi
owner=4001 colleague=4002 stranger=4003 speed=2000
umask 022
chmod 711 "$folder" && mkdir "$folder/policies" && cp "$top_builddir/wafer" "$example" "$folder"
as() { # UID STATUS ARGUMENT...
    uid=$1 wanted=$2
    shift 2
    setpriv --reuid="$uid" --regid="$uid" --clear-groups "$folder/wafer" "$@" >"$folder/out" 2>"$folder/err" </dev/null
    same $? "$wanted"
}
sed "/^bindings:/a\\  - {role: member, uids: [$owner, $colleague], projects: [nlp]}" "$top_srcdir/policies/roles.yaml" >"$folder/policies/roles.yaml"
{ site_places && echo "policies_dir: $folder/policies
pools: [{name: wafer, platform: cs3}, {name: gpu, platform: h100x8}]"; } >"$folder/site.yaml"
site_begin && site_systems --pool wafer=cs3:8:s --pool gpu=h100x8:2:g && within 20 are_up 10
set -- pilot new "$folder/pilot.yaml" --set runs=1 --set job.project=nlp --set thresholds.recovery=10d

as $stranger 77 "$@" && as $owner 77 "$@" --set job.data.class=restricted && as $owner 0 "$@"
ok 'registering needs the rights to submit the job'

as $colleague 77 pilot run example && run 77 pilot run example && run 77 baseline import example "$top_srcdir/examples/baseline.csv" &&
    as $owner 0 pilot run example --timeout "$patience" && as $owner 0 -o json pilot report example &&
    holds 'all(.checks[4:][]; .result == "PASS")'
ok 'only the owner adds runs, and the drills need no operator'

as $colleague 0 pilot report example --format html && as $colleague 0 -o json pilot status example && holds '.item.spec.job == null' &&
    as $colleague 77 pilot close example && as $colleague 0 -o json usage && holds '.items[0].project == "nlp"'
ok 'a project member sees the report and the usage, but not the job file'

as $stranger 77 pilot report example && as $stranger 0 -o json pilot ls && holds '.total == 0' &&
    as $stranger 0 events && ! out_has PILOT_ && as $stranger 0 -o json usage --by user && holds '.total == 0'
ok 'other users see nothing'

as $owner 0 pilot close example --reason decided && run 0 audit export - && out_has PILOT_REGISTERED &&
    out_has PILOT_RUN_ADDED && out_has 'CLOSED: decided' && out_has pilot_close
ok 'changes and denials are audited'
finish
