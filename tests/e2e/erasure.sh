#!/bin/sh
# Retention periods, legal holds, deleting a job's data and erasing a dataset.
# shellcheck disable=SC1091,SC2154,SC2016,SC2317
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"
umask 022
mkdir "$folder/policies"
install -m 644 "$top_srcdir/policies/roles.yaml" "$top_srcdir/policies/retention.yaml" "$folder/policies"
sed -i "s/uids: \[0\]/uids: [$(id -u)]/" "$folder/policies/roles.yaml"
{ site_places && echo "policies_dir: $folder/policies
pools: [{name: wafer, platform: cs3}]"; } >"$folder/site.yaml"
short=$folder/short.yaml long=$folder/long.yaml
job "$short" 600
job "$long" 1000000000 1 100000000 && sed -i '/^limit/d' "$long"
train() { id=$(submit "$short" "$@") && run 0 wait "$id" && within 20 has_event "$id" 'step 600 is VERIFIED'; } # sets $id
has_checkpoints() { [ -d "$folder/vault/ckpt/$1" ]; }
has_logs() { [ -d "$folder/vault/logs/$1" ] || grep -rqa "log $(printf %020d "$1")" "$folder/vault/logs"; }
is_kept() { has_checkpoints "$1" && has_logs "$1"; }
is_deleted() { ! has_checkpoints "$1" && ! has_logs "$1"; }
restart() { kill_daemon && site_begin; }
rules() { printf 'apiVersion: wafer/v1\nkind: Retention\nserial: %s\nrules: [%s]\n' "$@" >"$folder/policies/retention.yaml"; }

site_begin && site_systems --pool wafer=cs3:2:s && within 20 are_up 2 && train && other=$id &&
    run 0 data register notes --class internal --path /srv/notes && run 0 data register mail --class internal --category ip
ok 'the site starts'

# ---- one job ----

train && run 64 data delete "$id" && run 0 ckpt pin "$id@600" && run 2 data delete -y "$id" && err_has pinned && run 0 ckpt unpin "$id@600"
ok 'deleting needs confirmation, and a pin blocks it'
run 0 -o json data hold "$id" && restart && run 2 data delete -y "$id" && err_has 'legal hold' &&
    run 2 ckpt prune --all -y "$id" && is_kept "$id" && has_event "$id" 'REFUSED.*legal hold'
ok 'a legal hold survives a restart, and blocks delete and prune'
run 0 data release "$id" && run 2 data release "$id" && run 0 data delete -y "$id" && within 20 is_deleted "$id" &&
    run 2 logs "$id" && err_has deleted && run 0 data delete -y "$id" && is "$id" .state SUCCEEDED
ok 'after its release the data is deleted, and the job stays in history'

job "$folder/often.yaml" 600 1 100
run 0 data hold mail && id=$(submit --data mail --set checkpoint.keep.last=1 "$folder/often.yaml") &&
    within 20 has_event "$id" 'step 600 is VERIFIED' && same "$(wafer -o json ckpt ls "$id" | jq .total)" 6 && run 0 data release mail
ok 'a hold stops the rotation of checkpoints'

# ---- retention ----

run 65 submit --set retention.logs=0s "$short" && train --set retention.logs=1h && restart &&
    within 20 has_event "$id" DATA_DELETED && ! has_logs "$id" && has_checkpoints "$id"
ok "a job's own period applies across a restart"
train --data mail && pinned=$id && run 0 ckpt pin "$id@600" && train --data mail && held=$id && run 0 data hold "$id" && train --data mail
ok 'three jobs end before there is a rule'
for rule in '{logs: 1s}' '{class: public}' '{class: public, logs: 0s}' '{class: public, logs: 30}'; do
    rules 2 "$rule" && run 78 policy check "$folder/policies" && out_has retention.yaml:4
    ok "$rule is rejected"
done
rules 2 '{categories: [ip], checkpoints: 2m, logs: 2m}' && run 1 policy diff "$folder/policies" && out_has retention &&
    run 0 policy reload && within 20 is_deleted "$id" && within 20 has_event "$pinned" DATA_DELETED && has_checkpoints "$pinned" && is_kept "$held"
ok 'a new rule deletes old results, except pinned and held ones'
run 0 ckpt unpin "$pinned@600" && within 20 is_deleted "$pinned" && run 0 data release "$held" && within 20 is_deleted "$held"
ok 'those follow when the pin and the hold are removed'
run 0 plan --data mail --set retention.logs=1m --set retention.checkpoints=9d "$short" && out_has 'checkpoints: 2m' && out_has 'logs: 1m'
ok 'a job can shorten the period but not extend it'

# ---- erasure ----

train --data notes && parent=$id && run 0 ckpt pin "$id@600" && run 0 ckpt export "$id@600" "$folder/export" &&
    train --set "resume.init_from=$parent@600" && child=$id && running=$(submit --data notes "$long") &&
    waiting=$(submit --hold --data notes "$short") && within 20 runs "$running" &&
    run 0 doctor --config "$folder/site.yaml" --backup "$folder/backup" && run 0 -o json data erase notes --plan &&
    same "$(jq -c '.jobs | sort' "$folder/out")" "[$parent,$child,$running,$waiting]" && is_kept "$parent" && runs "$running"
ok 'the plan lists all derived jobs and changes nothing'
run 0 data hold notes && run 2 data erase -y notes && run 2 data delete -y "$child" && run 0 data release notes
ok 'a hold on the dataset blocks the erasure and covers its descendants'
run 0 data hold "$child" && run 0 data erase --plan notes && out_has 'export their checkpoints first' && run 75 data erase -y notes && within 20 is_deleted "$parent" && is_kept "$child" &&
    within 20 is "$running" .state CANCELLED && is "$waiting" .state CANCELLED
ok 'an erasure cancels jobs and overrides pins, but waits for a held job'
run 65 submit --data notes "$short" && err_has erased && run 65 submit --set "resume.init_from=$child@600" "$short" && err_has erased &&
    run 65 resume "$waiting" && err_has erased &&
    run 65 ckpt export "$child@600" "$folder/none" && err_has erased
ok 'new jobs, resumes and exports that derive from it are refused'
mkdir "$folder/vault/ckpt/$child/stray" && run 0 data release "$child" && within 20 has_event "$child" CHECKPOINT_DELETED &&
    run 75 data certificate notes && has_logs "$child"
ok 'there is no certificate while anything is left in the vault'
kill_daemon
rmdir "$folder/vault/ckpt/$child/stray"
is_certified() { wafer audit ls | grep -q ERASURE_CERTIFIED; }
site_begin && within 20 is_certified && is_deleted "$child" && is_deleted "$running"
ok 'the erasure completes by itself after kill -9'
certificate=$folder/certificate.json
run 0 -o json data certificate notes && cp "$folder/out" "$certificate" && out_has /srv/notes &&
    out_has "export of job $parent step 600" && out_has /backup && run 0 audit verify "$certificate"
ok 'the certificate is signed, and lists the source, the export and the backup'
jq '.not_erased = []' "$certificate" >"$folder/forged" && run 13 audit verify "$folder/forged" &&
    restart && run 0 -o json data erase -y notes && cmp "$folder/out" "$certificate"
ok 'it cannot be edited, and erasing again prints the same one'
is_kept "$other" && run 0 ckpt verify "$other@600" && run 0 logs "$other" && [ -s "$folder/out" ]
ok 'an unrelated job has lost nothing'
finish
