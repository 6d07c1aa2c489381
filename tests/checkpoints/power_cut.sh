#!/bin/sh
# A power cut on a loop device loses no acknowledged job, verified checkpoint, or log or curve of an ended job.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
if [ "${1-}" != inside ]; then
    if [ "$(id -u)" -eq 0 ] && unshare --mount --pid --fork true 2>/dev/null && losetup -f >/dev/null 2>&1; then
        exec unshare --mount "$0" inside
    fi
    echo '1..0 # SKIP requires root, namespaces and a loop device'
    exit 0
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
needs 'a host without an installed controller' test ! -e /run/waferd/waferd.sock
needs mkfs.ext4 mkfs.ext4 -V
unset WAFER_SOCKET XDG_RUNTIME_DIR
export XDG_STATE_HOME="$folder/disk/state"

# The machine is a PID namespace with a new boot ID. With this interval, ext4 commits only what is synced.
power_on() {
    rm -f "$folder/is_up" && cat /proc/sys/kernel/random/uuid >"$folder/boot" &&
        mount -o loop,commit=600 "$folder/image" "$folder/disk" || return
    unshare --pid --fork --kill-child --mount-proc sh -c 'mount --bind "$0/boot" /proc/sys/kernel/random/boot_id &&
        "$1" up && touch "$0/is_up" && sleep 999; exit' "$folder" "$top_builddir/wafer" >>"$folder/up.log" 2>&1 </dev/null &
    machine=$!
    within 60 test -e "$folder/is_up"
}
is_detached() { [ -z "$(losetup -j "$folder/image")" ]; }
power_off() { kill -9 "$machine" && umount -l "$folder/disk" && within 20 is_detached; }
# cut_power [JOB]: the moment that job has ended, so that no later sync can cover for a missing one.
# EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH drops every write that has not reached the device.
cut_power() {
    python3 -c 'import fcntl, os, struct, subprocess, sys
disk, wafer, *jobs = sys.argv[1:]
for job in jobs:
    subprocess.run([wafer, "-q", "release", job], check=True)
    subprocess.run([wafer, "-q", "wait", job], check=False)
fcntl.ioctl(os.open(disk, os.O_RDONLY), 0x8004587D, struct.pack("I", 2))' "$folder/disk" "$top_builddir/wafer" "$@" >/dev/null &&
        power_off && power_on
}
trap 'power_off; clean' EXIT
mkdir "$folder/disk" && truncate -s 2G "$folder/image" && mkfs.ext4 -q -J size=16 "$folder/image" && power_on || exit 99

program saves <<'END'
[ -z "$WAFER_RESUME_FROM" ] || exec cmp weights "$WAFER_RESUME_FROM"
cp weights "$D/step-10.pt" && echo wafer: step=11 && sleep 999
END
head -c 2000000 /dev/urandom >weights
lines_of() { wafer logs --stream out "$1" | wc -l; }

saver=$(start ./saves) && within 30 has_verified "$saver" 10 && held=$(start --begin 2100-01-01T00:00:00Z true) &&
    run 0 run -q sh -c 'seq 3000; echo accuracy 0.93' && long=$(last_job) && cut_power &&
    is "$held" .state PENDING && is "$long" .state SUCCEEDED && same "$(lines_of "$long")" 3001
ok 'acknowledged jobs and a long log survive'
ends 0 "$saver" && is "$saver" .attempt 2
ok 'a job resumes from its verified checkpoint'

short=$(start --hold sh -c 'echo Traceback >&2; exit 3') && cut_power "$short" && is "$short" .state FAILED && logged "$short" Traceback
ok 'the short log of a failed job survives'
curve=$(start --hold sh -c 'for i in 1 2 3; do echo "wafer: step=$i loss=0.${i}25"; done') && cut_power "$curve" && is "$curve" .state SUCCEEDED &&
    run 0 -o json metrics "$curve" && out_has 0.125 && out_has 0.325
ok 'a curve survives'

. "$top_srcdir/tests/checkpoints/slow_backup.sh"
if can_gate; then
    trap 'open_gate; power_off; clean' EXIT
    vault=$(echo "$XDG_STATE_HOME"/waferd/*/vault)
    # The record that follows the sync ends with the field result_is_synced. The cut must also wait until that record is on the disk.
    is_synced() { [ "$(tail -c 4 "$vault/../spool/attempts/$id".*/state | od -An -tx1 | xargs)" = 'a8 d8 01 01' ] && sync "$vault/../spool/attempts/$id".*/[ls][at]*; }
    freed_slow --output-dir "$folder/disk/slow" && within 30 is_synced && cut_power && open_gate && has_result && ran 1 && logged "$id" 'only its last backup'
    ok 'a program that had finished does not run again'
fi

is_full() { [ "$(wafer -o json quota show | jq .personal_vault.is_full)" = true ]; }
run 0 run -q --output-dir "$folder/disk/freed" cp helpers "$folder/disk/freed/model.pt" && id=$(last_job) &&
    run 0 quota set user:0 --set storage=1M && within 30 is "$id" .checkpoint.in_place.is_result true && cut_power && cmp helpers "$folder/disk/freed/model.pt"
ok 'a model whose backup was freed survives'
within 30 is_full && id=$(start --hold --output-dir "$folder/disk/skipped" cp helpers "$folder/disk/skipped/model.pt") && cut_power "$id" &&
    is "$id" .checkpoint.in_place.is_result true && cmp helpers "$folder/disk/skipped/model.pt"
ok 'so does one whose backup was skipped'
finish
