#!/bin/sh
# A personal site on a disk that is full in a way that statvfs does not show: a user's quota, or no free inodes.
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
trap 'wafer -q down --yes; umount -l "$disk" "$folder/work/btrfs" 2>/dev/null; clean' EXIT
mkdir "$disk" && mount -t tmpfs -o size=100m,nr_inodes=1000,mode=700 none "$disk" && run 0 up || exit 99

program saves <<'END'
head -c "$1" /dev/urandom >"${WAFER_OUTPUT_DIR:-$D}/model.pt"
END
program fills <<'END'
cat /dev/zero >"$1" 2>/dev/null
seq 3000 >&2 && echo 'OSError: the last line' >&2 && exit 1
END
is_paused() { [ "$(wafer -o json system ls | jq 'all(.items[]; .drained)')" = true ]; }

mkdir "$disk/many" && run 0 queue stop wafer && array=$(start --array 1-8 true) && { (cd "$disk/many" && seq 1000 | xargs touch 2>/dev/null) || :; } &&
    run 0 queue start wafer && within 30 is_paused && run 0 system ls && out_has 'cannot write to the spool' &&
    same "$(wafer -o json ls | jq -c '[.items[] | [.state, .reason.code == "LaunchFailed"]] | unique')" '[["PENDING",false]]'
ok 'without free inodes the host pauses, and no job is blamed'
rm -r "$disk/many" && ends 0 "$array"
ok 'the queue continues by itself'

run 0 run -q --output-dir first ./saves 3M && run 0 ckpt pin "$(last_job)@1" && id=$(start --set retry.max=0 ./fills "$disk/junk") && ends 1 "$id" &&
    run 0 explain "$id" && out_has "the disk at $disk is full; the vault holds 3 MiB there" && out_has 'OSError: the last line'
ok 'a job that fails on a full disk keeps its last lines, and explain names the disk'
is_stored() { grep -rq 'OSError: the last line' "$disk"/state/waferd/*/vault/logs; }
rm "$disk/junk" && within 30 is_stored
ok 'the lines are stored once there is room'

is_refused() { ! wafer run -q --detach --hold true >/dev/null 2>&1; }
fill() { cat /dev/zero >>"$disk/junk" 2>/dev/null; }
within 30 run 0 run -q true && id=$(start sh -c 'echo $$ >pid; exec sleep 999') && within 30 test -s pid && { fill || :; } &&
    within 120 is_refused && run 0 down --yes && is_gone "$(cat pid)" && rm "$disk/junk" && run 0 up && within 30 runs_attempt "$id" 2
ok 'with a full journal, down stops the jobs and the controller'
is_stuck() {
    for verb in stop start; do wafer --timeout 1s queue $verb wafer >/dev/null 2>&1; done
    wafer --timeout 1s ls 2>&1 | grep -q 'requests fail'
}
run 0 cancel --now "$id" && run 0 up && prlimit --pid "$(sed -n 's/.*running as process //p' "$folder/out")" --fsize=4096: &&
    within 60 is_stuck && run 0 down --yes && err_has 'disk is full'
ok 'down also works when the journal cannot be written at all'

# The whole home is under a quota.
if ! { truncate -s 4G image && mkfs.btrfs -q image && mount -o loop image "$folder/work/btrfs" -m; } >/dev/null 2>&1; then
    true
    ok 'a quota # SKIP requires btrfs-progs and a loop device'
    finish
    exit
fi
btrfs -q subvolume create btrfs/home && btrfs quota enable btrfs && btrfs -q quota rescan -w btrfs && btrfs qgroup limit 100M btrfs/home &&
    chmod 700 btrfs/home || exit 99
HOME=$PWD/btrfs/home XDG_CONFIG_HOME=$PWD/btrfs/home/.config
state=$HOME/.local/state/waferd
is_lowered() { [ "$(wafer -o json quota show | jq '.items[0].storage_max_bytes < 50 * 1048576')" = true ]; }
run 0 up && ! is_lowered &&
    for i in $(seq 12); do start --name sweep --output-dir "sweep-$i" sh -c './saves 12M; sleep 0.6' >/dev/null; done && run 0 wait --name sweep &&
    within 30 is_lowered && grep -q 'the vault is limited to' "$state"/*/waferd.log
ok 'a backup that exceeds the quota lowers the limit, and all jobs succeed'
has_room() { head -c 30M /dev/zero >btrfs/home/mine 2>/dev/null; }
within 30 has_room && rm btrfs/home/mine && run 0 run -q --output-dir later ./saves 4M &&
    has_event "$(last_job)" CHECKPOINT_VERIFIED
ok 'the user can write to the disk again, and later backups are stored'
is_empty() { [ -z "$(find "$state"/*/vault/ckpt -type f)" ]; }
run 0 data delete --yes --mine && within 30 is_empty && run 0 down && btrfs -q filesystem sync btrfs && run 0 up &&
    run 0 run -q --output-dir large ./saves 50M && has_verified "$(last_job)" 0 &&
    id=$(start --output-dir btrfs/home/out ./saves 60M) && ends 0 "$id" && has_event "$id" 'is full (quota); the vault holds'
ok 'a program whose own save exceeds the quota is retried, and gets the space of the backups'

# A page that has been written back needs space for its next change, so SQLite gets SIGBUS in its mapped index.
# The loop takes the small pieces of space that btrfs returns at each sync.
exhaust() {
    for size in 1M 64K 4K 4K; do
        dd if=/dev/zero of="$HOME/junk" bs=$size oflag=append conv=notrunc 2>/dev/null
        btrfs -q filesystem sync btrfs
    done
}
is_private() { grep -q "rw-p .*/$1-shm" "/proc/$controller/maps"; }
cancelled=0
stall() { # a cancellation is journaled on a full disk too
    for _ in $(seq 8); do
        exhaust && cancelled=$((cancelled + 1))
        wafer --timeout 1s cancel "${spare}_$cancelled" >/dev/null 2>&1
        wafer --timeout 1s ls --all >/dev/null 2>&1
        ! is_private state.db || return 0
    done
    echo '# the kernel has sent no SIGBUS'
}
program reports <<'END'
touch "started-$1" && until [ -e "$1" ]; do echo "wafer: step=$((step += 1)) loss=1" && sleep 0.2; done
END
rm -r btrfs/home/out && run 0 up && controller=$(sed -n 's/.*running as process //p' "$folder/out") && id=$(start ./reports go) &&
    spare=$(start --hold --array 1-16 true) && array=$(start --array 1-4 --after "afterany:$id" true) && within 30 test -e started-go && stall &&
    touch go && within 60 is_refused && ! is_gone "$controller"
ok 'the controller outlives an exhausted quota, and refuses new jobs'
accepts_jobs() { ! is_refused; }
rm "$HOME/junk" && btrfs -q filesystem sync btrfs && within 30 accepts_jobs && ends 0 "$id" && ends 0 "$array" &&
    is "$id" .attempt 1 && within 30 eval '! is_private ".*"' && run 0 doctor --backup "$folder/copy" && ! is_gone "$controller"
ok 'the queue continues by itself, and other processes can read the database again'
# If not even the order to stop fits into the journal, down says so, and the program may keep running.
has_resumed() {
    if grep -q 'running programs continue' said; then
        echo '# down could not stop the job' && within 30 runs "$id"
    else
        within 30 is_gone "$first" && within 30 runs_attempt "$id" 2
    fi
}
id=$(start sh -c 'echo $$ >pid2; exec sleep 999') && within 30 test -s pid2 && first=$(cat pid2) && stall && run 0 down --yes && cp "$folder/err" said &&
    within 30 is_gone "$controller" && rm "$HOME/junk" && btrfs -q filesystem sync btrfs && run 0 up && has_resumed
ok 'down works under an exhausted quota, and the next start finds the jobs'
finish
