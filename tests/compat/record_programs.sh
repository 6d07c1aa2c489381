#!/bin/sh
# record_programs.sh ARCHIVE - write a release's fixture of real programs and governed data. Run it as record.sh.
[ "${1-}" = inside ] || exec unshare --mount "$0" inside "$@"
. "$(dirname "$0")/lib.sh"
archive=$(realpath "$2")
speed=1
PATH=/usr/sbin:/usr/bin:/sbin:/bin # the jobs record it
must() { "$@" || { tail "$folder/err" "$folder/waferd.log" >&2 ; exit 1; }; }

cd "$folder" || exit 1
chmod 711 .
mkdir state vault released
cp -R "$top_srcdir/policies" "$top_builddir/wafer" .
find policies -type f ! -name '*.yaml' -delete
sed -i '/^bindings:/a\  - {role: approver, uids: [4711]}' policies/roles.yaml
echo '{apiVersion: wafer/v1, kind: Approvals, serial: 1, valid_for: 3650d, decide_within: 3650d,
    rules: [{class: restricted, approvers: 1}]}' >policies/approvals.yaml
must start_controller
must "$top_builddir/wafer-key" --config site.yaml init
start_systems --spool "$folder/spool"
must within 20 are_up 4
chmod 666 waferd.sock
must wafer data register survey --class restricted
must wafer data register notes --class internal

# Jobs 1 (plain), 2 (encrypted) and 3 (encrypted and approved) are held after a checkpoint.
must train
must train --set data.class=confidential
must train --data survey
must setpriv --reuid 4711 --regid 4711 --clear-groups ./wafer approval grant 1
must wafer queue stop wafer --reason fixture
for id in 1 2 3; do
    must within 20 has_step_5 $id
    must wafer requeue $id
    must within 20 is $id .state PENDING
    must wafer hold $id
done
must wafer queue start wafer

# Job 4 succeeds and is under a legal hold, 5 waits for approval, and the data of 6 is erased.
touch go
must train --set data.class=confidential
must train --data survey
must train --data notes
must wafer wait 4 6
must wafer data hold 4
must wafer data erase --yes notes
must wafer -o json data certificate notes >released/certificate

# Job 7 belongs to leaver and job 8 to newcomer, who has had the same uid since. Both are cancelled.
touch passwd && must mount --bind passwd /etc/passwd
job job.yaml
for name in leaver newcomer; do
    printf 'root:x:0:0::/root:/bin/sh\n%s:x:4001:4001::/home/%s:/bin/sh\n' $name $name >passwd
    id=$(setpriv --reuid 4001 --regid 4001 --clear-groups ./wafer submit -q --hold job.yaml)
    must wafer cancel --yes "$id"
done
must wafer audit export released/audit
must wafer -o json metrics 4 >released/metrics
stop_all
tar --sparse --numeric-owner --sort=name -czf "$archive" state vault vault.key policies released
