#!/bin/sh
# A power cut on a loop device loses no acknowledged job or verified checkpoint. It also spares the log, the curve and
# the output directory of an ended job, and the files of an export or a fetch.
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
# cut_power_after COMMAND: the moment that command has succeeded, so that no later sync can cover for a missing one.
# EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH drops every write that has not reached the device.
cut_power_after() {
    PATH=$top_builddir:$PATH python3 -c 'import fcntl, os, struct, subprocess, sys
subprocess.run(sys.argv[2], shell=True, check=True)
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack("I", 2))' "$folder/disk" "$1" >/dev/null &&
        power_off && power_on
}
# cut_power [JOB]: release that job, and wait for its end.
cut_power() { cut_power_after "${1:+wafer -q release $1 || exit; wafer -q wait $1;} true"; }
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

head -c 1M /dev/urandom >model.1 && head -c 128M /dev/urandom >model.128 || exit 99
for size in 1 128; do
    cut_power_after "wafer run -q --name model$size --output-dir $folder/disk/out$size cp model.$size $folder/disk/out$size/model.pt" &&
        is "model$size" .state SUCCEEDED &&
        cmp "model.$size" "$folder/disk/out$size/model.pt"
    ok "a model of $size MiB survives in the output directory, although it has a backup"
done
rm model.128

mkdir "$folder/disk/linked" "$folder/disk/far" &&
    ln -s ../far "$folder/disk/linked/saves" &&
    ln -s ../last.pt "$folder/disk/linked/last.pt" &&
    cut_power_after "wafer run -q --output-dir $folder/disk/linked sh -c 'tee \$0/saves/model.pt >\$0/last.pt <model.1' $folder/disk/linked" &&
    cmp model.1 "$folder/disk/far/model.pt" &&
    cmp model.1 "$folder/disk/last.pt"
ok 'so do files behind its links'

# survives NAME COMMAND FILE: the command runs in a new directory, whose `out` is its output directory. It copies $model to FILE.
survives() {
    mkdir -p "$folder/disk/$1/out" "$folder/disk/$1/near" "$folder/disk/$1/far" &&
        echo "model=$PWD/model.1 && cd $folder/disk/$1 && $2" >job.sh &&
        cut_power_after "wafer run -q --output-dir $folder/disk/$1/out sh job.sh" &&
        cmp model.1 "$folder/disk/$1/$3"
}
survives nested 'ln -s ../near out/link && ln -s ../far near/link && cp $model out/link/link/model.pt' far/model.pt
ok 'so does a file behind two links'
survives many 'for i in $(seq 40); do mkdir near/$i && ln -s ../near/$i out/$i; done; cp $model near/$(ls -f out | grep "[0-9]" | tail -n 1)/model.pt; ln -s near/*/model.pt found' found
ok 'so does one behind more links than a scan lists'
survives moved 'cp $model out/model.pt && mv out final' final/model.pt &&
    survives replaced 'cp $model out/model.pt && mv out final && mkdir out' final/model.pt
ok 'so does an output directory that the program has renamed'

# The file comes first in the export, so no later sync covers for the link and the directory.
has_outputs() { cmp model.1 "$1/a.pt" && same "$(readlink "$1/link")" a.pt && [ -d "$1/new" ]; }
run 0 run -q --name outputs --output-dir "$folder/disk/here/out" sh -c 'cp model.1 $0/a.pt && ln -s a.pt $0/link && mkdir $0/new' "$folder/disk/here/out" &&
    cut_power_after "wafer -q ckpt export outputs $folder/disk/export" &&
    has_outputs "$folder/disk/export"
ok 'an export survives'
mkdir "$folder/disk/updated" &&
    echo earlier >"$folder/disk/updated/a.pt" &&
    cut_power_after "wafer -q ckpt export --update outputs $folder/disk/updated" &&
    has_outputs "$folder/disk/updated" &&
    same "$(cat "$folder/disk/updated/.waferd/replaced/a.pt.aside")" earlier
ok 'so does an update, with the file that it has replaced'
rm -r "$folder/disk/here/out" &&
    cut_power_after "cd $folder/disk/here && wafer -q fetch outputs" &&
    has_outputs "$folder/disk/here/out"
ok 'so do fetched files'
run 0 run -q --name code --snapshot true &&
    cut_power_after "wafer -q ckpt export --code code $folder/disk/code" &&
    cmp saves "$folder/disk/code/saves"
ok "so does an export of a job's code"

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
