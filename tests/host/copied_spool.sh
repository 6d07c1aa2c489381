#!/bin/sh
# An agent that starts on a copy of its spool must not kill the programs of the original.
# shellcheck disable=SC1091,SC2154 # lib.sh has the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

replace_agent() { # SPOOL
    kill -9 "${simulators# }" && { wait "${simulators# }" 2>/dev/null || simulators=; } &&
        { [ -e "$1" ] || cp -a "$folder/spool" "$1"; } && site_systems --pool wafer=cs3:4:s --pool gpu=h100x8:2:g --spool "$1"
}
echo 'touch started && await go' | program waits
site_with 'lease: 10m
program_lease: 1h' && id=$(start ./waits) && within 30 test -e started && within 30 runs "$id" &&
    replace_agent "$folder/copy" && within 30 grep -q 'another spool or machine' "$folder/wafersim.log" &&
    replace_agent "$folder/spool" && within 30 grep -q 'jobs running here: 1' "$folder/wafersim.log" &&
    touch go && ends 0 "$id" && is "$id" .attempt 1
ok 'an agent on a copy of the spool is refused and leaves the program alone; the spool itself is accepted'
renumber() { mkdir "$1.new" && find "$1" -mindepth 1 -maxdepth 1 -exec mv -t "$1.new" {} + && mv -T "$1.new" "$1"; }
rm go started && id=$(start ./waits) && within 30 test -e started && within 30 runs "$id" &&
    renumber "$folder/spool/attempts" && : >"$folder/wafersim.log" && replace_agent "$folder/spool" &&
    touch go && ends 0 "$id" && is "$id" .attempt 1 && ! grep -q 'another spool' "$folder/wafersim.log"
ok 'a spool is accepted although its directory has a new inode number, as on overlayfs'
finish
