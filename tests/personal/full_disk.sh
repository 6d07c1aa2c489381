#!/bin/sh
# A personal site that shares a small disk with the jobs' output directories.
# FULL_DISK_SEEDS=1-100 compares more generated programs with a plain restart.
# shellcheck disable=SC1091,SC2154,SC2016
if [ "${1-}" != inside ]; then
    if [ "$(id -u)" -eq 0 ] && unshare --mount true 2>/dev/null; then exec unshare --mount "$0" inside; fi
    echo '1..0 # SKIP requires root and a mount namespace'
    exit 0
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
needs 'a host without an installed controller' test ! -e /run/waferd/waferd.sock
unset WAFER_SOCKET XDG_STATE_HOME XDG_RUNTIME_DIR
disk=$folder/.local
trap 'wafer -q down --yes; umount -l "$disk"; clean' EXIT
mkdir "$disk" && mount -t tmpfs -o size=1g,mode=700 none "$disk" && run 0 up || exit 99

free_mib() { df -m --output=avail "$disk" | tail -n 1; }
has_free() { [ "$(free_mib)" -ge "$1" ]; }
is_empty() { [ -z "$(find "$disk"/state/waferd/*/vault/ckpt -type f)" ]; }
leave_free() { # MIB
    rm -rf "$disk/out" go.* && wafer data delete -q --yes --mine >/dev/null 2>&1
    within 30 is_empty && mount -o "remount,size=$(($(df -m --output=used "$disk" | tail -n 1) + $1))m" "$disk"
}
program trains <<'END'
for step in $(seq "$3"); do
    head -c "$1" /dev/urandom >"$WAFER_OUTPUT_DIR/step-$step.pt" && rm -f "$WAFER_OUTPUT_DIR/step-$((step - $2)).pt" || exit
    echo "wafer: step=$step" && sleep 0.2 && echo "wafer: step=$((step + 1))" && await "go.$step"
done
END
is_decided() { wafer events "$1" | grep -q "step $2 is \(VERIFIED\|INCOMPLETE\)"; }
trains() { # MIB KEPT STEPS: after each backup, the disk has room for two saves or holds no backup
    id=$(start --output-dir "$disk/out" ./trains "$1M" "$2" "$3")
    has_room() { has_free $((2 * $1)) || is_empty; }
    for step in $(seq "$3"); do within 30 is_decided "$id" "$step" && within 30 has_room "$1" && touch "go.$step" || return; done
    ends 0 "$id" && is "$id" .attempt 1 && ! has_event "$id" 'SUSPENDED\|STOPPING'
}

leave_free 120 && trains 12 2 6 && exported "$id" copy && cmp "$disk/out/step-6.pt" copy/step-6.pt
ok 'a job whose saves take a tenth of the disk runs through, and its result is stored'
leave_free 64 && trains 20 2 3 && logged "$id" 'backups are skipped.*next two saves' && same "$(wafer events "$id" | grep -c WARNING)" 1 &&
    is_empty && run 0 run true
ok 'a backup that would take the room of the next saves is skipped with one warning, and leaves nothing behind'
leave_free 100 && trains 10 99 9 && has_event "$id" VERIFIED
ok 'a program that keeps every save gets the space of its own backups'
leave_free 50 && id=$(start --output-dir "$disk/out" --set checkpoint.on_error=pause ./trains 15M 2 1) && within 30 is "$id" .state SUSPENDED &&
    mount -o remount,size=300m "$disk" && touch go.1 && ends 0 "$id" && is "$id" .attempt 1
ok 'a job that asks to pause is suspended until there is room'

leave_free 100 && PATH=$top_builddir:$PATH python3 -B "$top_srcdir/tests/checkpoints/differential_disk.py" "$disk" "${FULL_DISK_SEEDS:-1-4}" >report 2>&1
ok 'on nearly full disks, generated programs find the files of a plain restart'
sed 's/^/# /' report
finish
