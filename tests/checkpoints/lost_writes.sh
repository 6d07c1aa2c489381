#!/bin/sh
# A disk that accepts a write and then loses it, as a full thin volume does. The writer gets no error, but a sync does.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
if [ "${1-}" != inside ]; then
    if [ "$(id -u)" -eq 0 ] && unshare --mount true 2>/dev/null && losetup -f >/dev/null 2>&1; then
        exec unshare --mount "$0" inside
    fi
    echo '1..0 # SKIP requires root, namespaces and a loop device'
    exit 0
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
needs mkfs.ext4 mkfs.ext4 -V
trap 'umount -l "$folder/thin" "$folder/room"; clean' EXIT

# The file system has 256 MiB, and the memory below it 16.
mkdir "$folder/room" "$folder/thin" &&
    mount -t tmpfs -o size=16M tmpfs "$folder/room" &&
    truncate -s 256M "$folder/room/image" &&
    mkfs.ext4 -q -O ^has_journal -N 64 -E lazy_itable_init=0,nodiscard "$folder/room/image" &&
    mount -o loop,errors=continue "$folder/room/image" "$folder/thin" &&
    mkdir "$folder/thin/small" "$folder/thin/large" &&
    begin dev || exit 99
writes() { start "$@" sh -c 'head -c "$BYTES" /dev/urandom >"$WAFER_OUTPUT_DIR/model.pt"'; }

id=$(writes --env BYTES=1M --output-dir "$folder/thin/small") &&
    ends 0 "$id"
ok 'a job whose model fits succeeds'

id=$(writes --env BYTES=32M --output-dir "$folder/thin/large" --hold) &&
    next=$(start --after "afterok:$id" touch next_has_run) &&
    run 0 release "$id" &&
    within 60 is "$id" .state FAILED &&
    is "$id" .attempt 1 &&
    logged "$id" 'its files could not be written to the disk' &&
    within 30 is "$next" '.state | . == "PENDING" or . == "RUNNING"' false &&
    [ ! -e next_has_run ]
ok 'a job whose model is lost fails, and its dependent job does not run'

id=$(writes --env BYTES=32M --output-dir whole) &&
    ends 0 "$id" &&
    run 73 ckpt export "$id" "$folder/thin/export" &&
    [ ! -e "$folder/thin/export" ]
ok 'an export to that disk fails, and leaves no directory'
finish
