#!/bin/sh
# One account for checkpoints, logs and snapshots, and a user who fills the vault.
# shellcheck disable=SC1091,SC2154,SC2016
if [ "${1-}" != inside ]; then
    if [ "$(id -u)" -eq 0 ] && unshare --mount true 2>/dev/null; then exec unshare --mount "$0" inside; fi
    echo '1..0 # SKIP requires root and a mount namespace'
    exit 0
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

umask 022
chmod 711 "$folder"
mkdir "$folder/vault" "$folder/policies" "$folder/bin" && mount -t tmpfs -o size=160m,mode=700 none "$folder/vault" || exit 99
trap 'umount -l "$folder/vault"; clean' EXIT
{ echo "user1:x:5001:5001::$PWD:/bin/sh" && echo "user2:x:5002:5002::$PWD:/bin/sh" && cat /etc/passwd; } >"$folder/passwd" &&
    mount --bind "$folder/passwd" /etc/passwd && cp "$top_builddir/wafer" "$folder/bin" && chmod 777 . || exit 99
echo '{apiVersion: wafer/v1, kind: Roles, serial: 1, bindings: [{role: user, everyone: true}, {role: admin, uids: [0]}], roles: [
    {name: user, clearance: internal, own: [submit, show, read, release, cancel, checkpoint]},
    {name: admin, clearance: internal, all: [show, read, cancel, systems, queues, audit]}]}' >"$folder/policies/roles.yaml"
{ site_places && echo "policies_dir: $folder/policies
pools: [{name: wafer, platform: cs3}]"; } >"$folder/site.yaml"
as() { # UID STATUS ARGUMENT...
    uid=$1 wanted=$2 && shift 2
    HOME=$PWD XDG_CONFIG_HOME='' PATH=$folder/bin:/usr/bin:/bin ASAN_OPTIONS=$quick_asan timeout "$patience" \
        setpriv --reuid="$uid" --regid="$uid" --clear-groups wafer "$@" >"$folder/out" 2>"$folder/err" </dev/null
    same $? "$wanted"
}
holds_mib() { [ "$(wafer -o json quota show | jq "[.items[] | select(.uid == $1).storage_bytes][0] // 0 | . / 1048576 | floor")" = "$2" ]; }
site_begin && site_systems --pool wafer=cs3:3:s --spool "$folder/spool" && within 30 are_up 3
ok 'the site starts'

mkdir code && cd code && head -c 2M /dev/urandom >data && run 0 quota set user:5001 --set storage=5M &&
    as 5001 0 run --snapshot true && as 5001 0 run -q --detach --hold --snapshot --array 1-2 true && within 30 holds_mib 5001 4 &&
    as 5001 75 run --snapshot true && err_has 'the snapshot does not fit'
ok 'snapshots count once for each submission, and one over the quota is rejected'
as 5001 0 ckpt prune --all --dry-run 1 && out_has 'would be deleted' && holds_mib 5001 4 && as 5001 0 ckpt prune --all 1 &&
    out_has 'code snapshot, 2.0 MiB: deleted' && within 30 holds_mib 5001 2 && within 30 test ! -e "$folder/vault/ckpt/1" &&
    as 5001 0 ckpt prune --all 1 && as 5001 0 data delete --yes 1 && holds_mib 5001 2
ok 'prune --all deletes a snapshot, and it is subtracted once'
as 5001 0 cancel 2_1 && as 5001 0 ckpt prune --all 2_1 && ! out_has snapshot &&
    as 5001 2 data delete --yes 2_1 && err_has 'job 2_2 is active and needs' && as 5001 0 release 2_2 && ends 0 2_2 &&
    as 5001 0 data delete --yes 2_2 && holds_mib 5001 2 && as 5001 0 data delete --yes 2_1 && within 30 holds_mib 5001 0
ok 'a snapshot stays while another task needs it'
as 5001 0 run -q --detach --hold --snapshot --array 1-2 --set 'retention={checkpoints: 1s, logs: 2s}' true &&
    id=$(head -n 1 "$folder/out") && as 5001 0 cancel "${id}_1" && within 30 has_event "${id}_1" DATA_DELETED && holds_mib 5001 2 &&
    as 5001 0 release "${id}_2" && ends 0 "${id}_2" && within 30 holds_mib 5001 0
ok 'a retention period also waits for that task'
cd .. && as 5001 0 run -q --detach --wait sh -c 'yes $(seq -s, 300) | head -c 1200K' && within 30 holds_mib 5001 1 &&
    run 0 quota set user:5001 --reset && holds_mib 5001 1
ok 'logs count, and quota show lists a user who has no jobs'
run 0 quota set user:5002 --set storage=2M && id=$(as 5002 0 run -q --detach --output-dir quota sh -c '. ./helpers; for i in 1 2; do
    head -c 3M /dev/urandom >quota/step-$i.pt; wafer ckpt announce quota/step-$i.pt --step $i || exit; await go.$i; done' && cat "$folder/out") &&
    within 30 holds_mib 5002 3 && as 5002 0 run -q --detach true && waiting=$(cat "$folder/out") && within 30 is "$waiting" .reason.code QuotaUser &&
    touch go.1 go.2 && ends 0 "$id" && skipped=$id && is "$id" .attempt 1 && logged "$id" 'backups are skipped.*of 2M of storage' && holds_mib 5002 3 &&
    run 0 quota set user:5002 --reset && ends 0 "$waiting"
ok "at an operator's quota no job starts, and a running job with an output directory loses only its backups"

# Everyone may now read every job.
sed -i 's/serial: 1/serial: 2/; s/own: \[submit, show, read,/all: [show, read], own: [submit,/' "$folder/policies/roles.yaml" && run 0 policy reload &&
    as 5001 0 ckpt export "$skipped" open && cmp quota/step-2.pt open/step-2.pt && chmod 600 quota/step-2.pt &&
    as 5001 74 ckpt export "$skipped" closed && err_has 'step-2.pt: Permission denied' && [ ! -e closed ] &&
    as 5001 0 run -q --detach --init-from "$skipped" true && id=$(cat "$folder/out") && within 30 is "$id" .state FAILED && logged "$id" 'Permission denied'
ok 'a checkpoint in place gives no user a file that the user cannot read'
mkdir -m 700 secret && cp -p quota/step-1.pt quota/step-2.pt secret && head -c 3M /dev/zero >secret/step-2.pt && touch -r quota/step-2.pt secret/step-2.pt &&
    chown -R 5001 secret && ln -sf "$PWD/secret/step-2.pt" quota/step-2.pt && as 5002 74 ckpt export "$skipped" stolen && run 74 ckpt export "$skipped" stolen &&
    mv quota moved && ln -s secret quota && as 5002 74 ckpt export "$skipped" stolen && [ ! -e stolen ] &&
    as 5002 0 run -q --detach --init-from "$skipped" true && id=$(cat "$folder/out") && within 30 is "$id" .state FAILED && logged "$id" 'Permission denied'
ok "nor does a link to another user's file, or to that user's directory"

program saver <<'END'
await "$1"
for i in $(seq "$2"); do head -c 1M /dev/urandom >$D/part$i; done
END
as 5002 0 run -q --detach ./saver go 15 && other=$(cat "$folder/out") &&
    as 5001 0 run -q --detach --set checkpoint.grace=10m ./saver helpers 160 && greedy=$(cat "$folder/out") &&
    within 60 is "$greedy" .state SUSPENDED && within 30 grep -qx -e "-$greedy" "$folder/vault/admitted" && touch go && ends 0 "$other" && exported "$other" kept &&
    [ -s kept/part15 ] && ! has_event "$other" SUSPENDED
ok 'the job that fills the vault is suspended, and the job of another user continues'
as 5001 0 run --output-dir own sh -c 'head -c 2M /dev/urandom >own/model.pt' && err_has 'directory: this user holds the most' &&
    (cd code && as 5001 75 run --snapshot true) && err_has 'holds the most' && is "$greedy" .attempt 1
ok 'its user can still run jobs, but cannot store more'
run 0 cancel --yes --now "$greedy" && within 60 is "$greedy" .state CANCELLED && within 30 test ! -e "$folder/vault/admitted" &&
    as 5001 0 run ./saver helpers 1 && [ "$(du -sm "$folder/vault" | cut -f1)" -lt 30 ]
ok 'its unfinished upload is removed, and the user can run jobs again'

finish
