#!/bin/sh
# Labels, zones and approvals on every path that starts, moves or exports a job, as several users.
# shellcheck disable=SC1091,SC2154,SC2034
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"
if [ "$(id -u)" -ne 0 ] || ! command -v setpriv >/dev/null 2>&1; then
    echo '1..0 # SKIP requires root and setpriv'
    exit 0
fi
engineer=4001 first=4002 second=4003 first_again=4004 steward=4005
umask 022
chmod 711 "$folder"
cp "$top_builddir/wafer" "$folder/wafer"
as() { # UID STATUS ARGUMENT...
    uid=$1 wanted=$2
    shift 2
    ASAN_OPTIONS=$quick_asan setpriv --reuid="$uid" --regid="$uid" --clear-groups "$folder/wafer" "$@" \
        >"$folder/out" 2>"$folder/err" </dev/null
    same $? "$wanted"
}
refusals() { wafer -o json events --limit 10000 | jq '[.items[] | select(.kind == "REFUSED")] | last.sequence'; }
refused() { # UID STATUS ARGUMENT...: and the refusal is recorded
    before=$(refusals) && as "$@" && [ "$(refusals)" != "$before" ]
}
waits() { is "$1" .reason.code "$2"; }
approval_of() { field "$1" '.approvals[0]'; }
approval_is() { same "$(wafer -o json approval show "$1" | jq -r .item.state)" "$2"; }
approve() { as $first 0 approval grant "$(approval_of "$1")" && as $second 0 approval grant "$(approval_of "$1")"; }
drop() { run 0 cancel --now -y "$@" && within 20 all_free; }
serial=1
edit() { # FILE SED_SCRIPT
    serial=$((serial + 1))
    sed -i "s/^serial: .*/serial: $serial/; $2" "$policies/$1"
}

policies=$folder/policies
mkdir "$policies" "$folder/got"
install -m 644 "$top_srcdir/examples/institute/labels.yaml" "$top_srcdir/policies/roles.yaml" "$policies"
edit roles.yaml "/^bindings:/a\\  - {role: approver, uids: [$first, $second, $first_again]}\\n  - {role: steward, uids: [$steward]}"
cat >"$policies/approvals.yaml" <<END
apiVersion: wafer/v1
kind: Approvals
serial: 1
rules: [{categories: [special], approvers: 2}]
decide_within: 300d
valid_for: 300d
same_person: [{uids: [$first, $first_again]}]
END
"$top_builddir/tests/notify/receiver_main" "$folder/got" >"$folder/port" &
simulators=$!
within 5 test -s "$folder/port"
unset http_proxy
all='classes: [public, internal, confidential, restricted]'
{
    site_places
    echo "policies_dir: $policies
pools: [{name: wafer, platform: cs3, $all}, {name: gpu, platform: h100x8, $all}]
webhooks: [{name: approvers, url: 'http://127.0.0.1:$(cat "$folder/port")/ok', on: [APPROVAL_NEEDED]}]"
} >"$folder/site.yaml"
site_begin && site_systems --pool wafer=cs3:2:s --pool gpu=h100x8:2:g && within 20 are_up 4
ok 'the site starts'
short=$folder/short.yaml long=$folder/long.yaml
job "$short" 600
job "$long" 1000000000 1 100000000 && sed -i '/^limit/d' "$long"

# ---- the catalog ----

refused $engineer 77 data register x --class public && as $steward 0 data register notes --class internal
ok 'only a steward registers a dataset'
run 0 -o json data register local --class Internal --category ip,weights --category contract --zone campus --group g &&
    same "$(jq -c .item.categories "$folder/out")" '["ip","contract","weights"]'
ok 'lists take commas and repeated flags'
run 65 data register notes --class public && run 65 data register ../x --class public && run 64 data register x --class secret &&
    run 65 data register x --class public --zone mars && run 65 data register x --class public --group g &&
    run 65 data register x --class public --path here && same "$(wafer -o json data ls | jq .total)" 2
ok 'a duplicate, a shared group and bad values are rejected'

# ---- placements ----

refused 0 65 submit --data local --queue gpu "$short" && err_has 'zone cloud' &&
    refused 0 65 submit --data local --set fallback.pool=gpu "$short" && err_has 'zone cloud'
ok 'submit rejects a forbidden pool and a forbidden fallback'
id=$(submit --data local "$long") && refused 0 65 update "$id" --set queue=gpu && refused 0 65 update "$id" --set data=null &&
    refused 0 65 resume "$id" --pool gpu && refused 0 65 fallback "$id" --pool gpu && drop "$id" &&
    refused 0 65 resume "$id" --pool gpu && err_has 'zone cloud'
ok 'update, fallback and resume reject it, before and after the end'

as $engineer 0 submit -q --data notes --set project=a "$short" && parent=$(cat "$folder/out") && run 0 wait "$parent" &&
    within 20 is "$parent" '.checkpoint | .verified and .last_good_step == 600' true &&
    from=resume.init_from=$parent@600 && child=$(submit --queue gpu --set "$from" "$long") &&
    as $engineer 0 submit -q --data notes "$long" && uncleared=$(cat "$folder/out") &&
    mover=$(submit --data notes --set 'fallback={pool: gpu, when: [NO_HEALTHY_SYSTEM], after: 1m}' "$long") &&
    within 20 runs "$child" && within 20 runs "$mover" && run 0 ckpt export "$parent" "$folder/copy"
ok 'internal data may go to the cloud and be exported'
run 0 data classify notes --class confidential --category personal && within 20 waits "$child" ClassNotAllowed &&
    within 20 waits "$uncleared" ClassNotAllowed && runs "$mover" && is "$mover" .attempt 1
ok 'raising the class stops only the jobs in a forbidden zone or above their clearance'
is "$parent" .class confidential && is "$child" '.categories[0]' personal && refused $engineer 77 logs "$parent" &&
    same "$(wafer -o json ls --all --all-users | jq -r ".items[] | select(.id == $parent).class")" confidential
ok 'the class reaches descendants and ended jobs'
refused 0 65 ckpt export "$parent" "$folder/again" && err_has workstations && [ ! -e "$folder/again" ]
ok 'export rejects a forbidden zone'
refused 0 65 submit --set "$from" --set project=a --queue gpu "$short" && err_has 'zone cloud' &&
    refused 0 65 submit --set "$from" --set project=a --set data.class=public "$short" &&
    refused 0 65 submit --set "$from" --set project=b "$short" && err_has 'project a'
ok 'init_from rejects a forbidden zone, a lower class and another project'
refused $engineer 77 submit --set "$from" "$short" && sed "s/job $parent/job 999/" "$folder/err" >"$folder/hidden" &&
    refused $engineer 77 submit --set resume.init_from=999@600 "$short" && cmp "$folder/err" "$folder/hidden"
ok 'a guessed id does not reveal whether the checkpoint exists'
run 0 system fault s1 crash && run 0 system fault s2 crash && within 20 is "$mover" .state PENDING &&
    control=$(submit --set 'fallback={pool: gpu, when: [NO_HEALTHY_SYSTEM], after: 30m}' "$long") &&
    within 20 is "$control" .pool gpu && is "$mover" .pool wafer && refused 0 65 fallback "$mover"
ok 'losing all systems does not force a fallback into a forbidden zone'
run 0 system heal s1 && run 0 system heal s2 && drop "$mover" "$uncleared" "$control" &&
    run 0 resume "$child" --pool wafer && within 20 runs "$child" && drop "$child"
ok 'a stopped job can be resumed in an allowed pool'

# ---- lowering ----

as $steward 0 -q data classify notes --class public --category none && request=$(cat "$folder/out") &&
    refused $steward 77 approval grant "$request" && refused $engineer 77 approval grant "$request" &&
    run 65 plan --data notes --queue gpu "$short" && run 0 approval grant "$request" && run 0 plan --data notes --queue gpu "$short"
ok 'lowering a class needs a second person'
is "$parent" .class confidential && run 65 submit --data notes --set "$from" --set project=a --queue gpu "$short"
ok 'and does not reach existing checkpoints'
request=$(wafer -q data classify local --zone any) && run 0 data classify local --class restricted &&
    approval_is "$request" SUPERSEDED && request=$(wafer -q data classify local --group other) && approval_is "$request" PENDING
ok 'so do a wider zone and another group, and a later change voids the request'

# ---- approvals ----

run 0 data register health --class internal+special && id=$(submit --data health "$long") && waits "$id" ApprovalNeeded &&
    request=$(approval_of "$id") && refused 0 77 approval grant "$request" && refused $engineer 77 approval show "$request"
ok 'a job waits, and even root cannot approve its own request'
within 20 grep -rq "\"approvals\":\\[\"$request\"" "$folder/got" && grep -rq wafer.approval.notification "$folder/got"
ok 'the webhook receives requests for jobs and for datasets'
as $first 0 approval grant "$request" && refused $first 77 approval grant "$request" &&
    refused $first_again 77 approval grant "$request" && waits "$id" ApprovalNeeded
ok 'one person counts once'
kill_daemon && site_begin && as $second 0 approval grant "$request" && within 20 runs "$id"
ok 'a grant survives a crash, and the second one starts the job'
same "$(wafer -o json report "$id" | jq -c '.items[0].provenance.approvals | map([.approval, .uid])')" "[[$request,${first%%:*}],[$request,${second%%:*}]]"
ok 'the provenance names both approvers'
twin=$(submit --data health "$long") && waits "$twin" ApprovalNeeded && run 0 hold "$twin" && approve "$twin" &&
    old=$(approval_of "$twin") && run 0 update "$twin" --set limit=9h && run 0 release "$twin" &&
    waits "$twin" ApprovalNeeded && approval_is "$old" SUPERSEDED && refused 0 65 update "$id" --set limit=900d
ok 'an approval covers neither an identical job nor an edited one'
old=$(approval_of "$twin") && as $first 0 approval deny "$old" && is "$twin" .state HELD && refused $second 2 approval grant "$old"
ok 'one denial holds the job'
as $second 0 approval revoke "$request" && within 20 is "$id" .state HELD && run 0 release "$id" && waits "$id" ApprovalNeeded &&
    refused $first 2 approval grant "$request" && drop "$id" "$twin" && run 0 -o json approval ls --all
ok 'revoking stops the job, and releasing it only asks again'
id=$(submit --data health --array 1-3 "$short") && request=$(approval_of "$id") && approve "$id" && run 0 wait "$id" &&
    approval_is "$request" USED && as $first 0 approval revoke "$request" &&
    refused 0 65 ckpt export "$id@600" "$folder/again" && err_has revoked
ok 'an array needs one approval, and revoking it later blocks exports'
is_revoked() { run 65 ckpt export "$(field "$1" .id)@600" "$folder/again" && err_has revoked; }
approvals_of() { wafer -o json report "$1" | jq -c '.items[0].provenance | [(.approvals | map(.approval) | unique), .placements[0].approval]'; }
id=$(submit --data health --array 1-2 "$short") && request=$(approval_of "$id") && run 0 update "${id}_2" --set limit=9h &&
    own=$(approval_of "${id}_2") && approve "${id}_1" && approve "${id}_2" && run 0 wait "$id" &&
    same "$(approvals_of "${id}_1") $(approvals_of "${id}_2")" "[[$request],$request] [[$own],$own]" &&
    as $first 0 approval revoke "$request" && is_revoked "${id}_1" && ! is_revoked "${id}_2" && err_has 'zone workstations'
ok "a changed task has its own approval, which the array's revocation does not touch"
edit approvals.yaml 's/valid_for: .*/valid_for: 1h/' && run 0 policy reload && id=$(submit --data health "$long") &&
    request=$(approval_of "$id") && approve "$id" && within 20 is "$id" .state HELD && approval_is "$request" EXPIRED &&
    has_event "$id" JOB_STOPPING && drop "$id"
ok 'expiry stops and holds a running job'

# ---- project limits ----

edit roles.yaml "/^bindings:/a\\  - {role: member, uids: [$engineer], projects: [nlp]}\\n  - {role: member, uids: [$second], projects: [vision]}" &&
    run 0 policy reload && run 0 data register rows --class internal && as $second 0 submit -q --data rows "$short" && id=$(cat "$folder/out") &&
    run 0 wait "$id" && as $second 0 submit -q --hold --data rows "$short" && idle=$(cat "$folder/out") &&
    as $steward 0 data classify rows --project nlp && out_has 'projects nlp' && as $second 77 logs "$id" && as $second 77 ckpt export "$id" "$folder/again" &&
    as $second 77 rerun "$id" && err_has 'may not read' && as $second 1 policy explain read "$id" && out_has 'limited to other projects' && run 0 logs "$id"
ok 'a limit closes the results that another project already has'
run 0 data show rows && grep -q "used by .*: job $id," "$folder/out" && grep -q "not started .*: job $idle\$" "$folder/out" && ! out_has vision &&
    as $steward 0 -q data classify rows --project nlp,vision && run 0 approval show "$(cat "$folder/out")" &&
    out_has 'classify rows --project nlp,vision' && drop "$idle"
ok 'the catalog lists neither that project as a reader nor a waiting job as a use, and widening is only a request'
is_limited() { as $second 77 submit --data rows "$short" && err_has 'limited to project nlp' && as $second 77 logs "$id"; }
run 0 doctor --config "$folder/site.yaml" --backup "$folder/backup" && kill_daemon && site_begin && is_limited &&
    kill "$daemon" && wait "$daemon" && run 0 doctor --config "$folder/site.yaml" --restore "$folder/backup" && site_begin && within 60 is_limited &&
    as $engineer 0 submit --wait --data rows "$short"
ok 'the limit survives a crash and a restored backup'

# ---- site requirements ----

production() {
    run "$1" -o json plan --data "$2" --set run_class=production --set owner=nlp --set stop.max_steps=500 \
        --set 'quality={metric: eval_loss, target: 3, every: {steps: 100}}' --set fallback.pool=gpu "$short"
}
run 65 plan --set run_class=production "$short" && err_has 'requires owner' && production 65 unknown && production 0 notes &&
    same "$(jq -c '.item.data | [.leaves_organisation, .readers[1]]' "$folder/out")" '[true,"uid 0 (admin)"]'
ok 'a production run needs its answers and registered data'
edit labels.yaml 's/^require_datasets: false/require_datasets: true/' && run 0 policy reload && refused 0 65 submit "$short" &&
    refused 0 65 submit --data notes,unknown "$short" && run 0 plan --set run_class=benchmark "$short"
ok 'a site can require registered datasets'
id=$(submit --data notes --queue gpu "$long") && within 20 runs "$id" && edit labels.yaml 's/max_class: internal/max_class: public/' &&
    run 1 policy diff "$policies" && out_has 'pool gpu' && run 0 policy reload && within 20 waits "$id" ClassNotAllowed &&
    run 0 policy diff "$policies"
ok 'a stricter zone stops running jobs'
edit labels.yaml 's/outside: true/outside: flase/' && run 78 policy reload && grep -q 'labels.yaml:[0-9]' "$folder/err" &&
    run 65 plan --data notes --queue gpu "$short"
ok 'a bad file names its line and leaves the old policy in force'
edit labels.yaml 's/flase/true/; /pools: .gpu/d' && run 78 policy reload && err_has 'pool gpu is in no zone'
ok 'every pool must be in a zone'
run 0 -o json policy explain approve health --user $first && run 1 policy explain read "$parent" --user $engineer &&
    refused $engineer 77 policy explain classify --user 0 && refused $engineer 77 policy explain read "$id"
ok 'policy explain answers for others only with the audit permission'
finish
