#!/bin/sh
# One command restores a backup on a newly installed machine.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

restores() { run "$1" doctor --config "$folder/site.yaml" --restore "$folder/$2"; }
new_key() { od -An -tx1 -N32 /dev/urandom | tr -d ' \n' >"$folder/vault.key" && echo >>"$folder/vault.key" && chmod 600 "$folder/vault.key"; }

new_key && remote_site 127.0.0.1 "lease: $((6 + slack_s))s
program_lease: $((6 + slack_s))s" && remote_agent a wafer && enroll a "$(key_of a)" wafer && within 20 are_up 1 &&
    id=$(start echo 'step 1: loss 2.5') && ends 0 "$id" && run 0 queue stop wafer &&
    unsure=$(start --set program.on_lost_contact=continue true) && stop_all && site_begin &&
    run 0 doctor --config "$folder/site.yaml" --backup "$folder/backup" && restores 1 backup && out_has "$daemon" &&
    run 0 cancel "$unsure" && run 0 queue start wafer && later=$(start echo later) && ends 0 "$later"
ok 'a restore is refused while the controller runs'
stop_all && cp -r "$folder/backup" "$folder/cut" && truncate -s 20000 "$folder/cut/state.db" && cp "$folder/state/state.db" before &&
    restores 1 cut && restores 1 work && out_has 'not a complete backup' && cmp before "$folder/state/state.db"
ok 'a damaged backup changes nothing'
mv "$folder/vault" "$folder/kept" && rm -r "$folder/state" "$folder/hosts" && new_key && site_begin && stop_all &&
    rm -r "$folder/vault" && mv "$folder/kept" "$folder/vault" && restores 0 backup && { site_begin || within 60 are_up 1; } &&
    run 0 queue start wafer && run 0 run --timeout "$patience" true && run 0 metrics "$id" && out_has 2.5
ok 'the enrolled host runs jobs again, and the series are back'
grep -qFf "$folder/backup/vault.key" "$folder/vault.key" && same "$(wc -l <"$folder/vault.key")" 2 &&
    ls "$folder"/state/replaced-*/state.db "$folder"/state/controller.key.replaced-* >/dev/null
ok 'no key or state is deleted'
is "$unsure" .state HELD
ok 'a job that may still run without a lease is held'
run 0 data register notes --class internal && run 0 data erase notes --yes && out_has "jobs $later to $later, which are missing"
ok 'an erasure names the jobs that came after the backup'

stop_all && mkdir "$folder/policies" && cp "$top_srcdir/policies/roles.yaml" "$folder/policies" &&
    echo '{apiVersion: wafer/v1, kind: Labels, serial: 1, stop_on_lost_contact: public}' >"$folder/policies/labels.yaml" &&
    echo "policies_dir: $folder/policies" >>"$folder/site.yaml" && site_begin && run 0 release "$unsure" && ends 0 "$unsure" &&
    has_event "$unsure" 'JOB_WARNING.*labels.yaml forbids'
ok 'it can be released, and a policy can make it use the lease'
finish
