#!/bin/sh
# A host with neither mounts in a user namespace nor Landlock, whose first system call is 444.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
without=${top_srcdir:=$(dirname "$0")/../..}/tests/peers/without_syscall.py
[ "${1-}" = filtered ] || exec python3 "$without" no-mounts python3 "$without" 444 sh "$0" filtered
. "$top_srcdir/tests/programs/lib.sh"

program train <<'END'
echo "$WAFER_POOL" >>starts
for step in 1 2 3 4 5 6; do echo "wafer: step=$((${WAFER_RESUME_STEP:-0} + step)) loss=2"; done
echo weights >"$1/step-6.pt" && sleep 999
END
drills() { # STATUS FLAG...
    drill_status=$1 && shift
    id=$(start --fallback gpu "$@" ./train '${WAFER_OUTPUT_DIR}') && within 30 has_verified "$id" 6 &&
        run 0 fallback --drill "$id" && drill=$(last_job) && ends "$drill_status" "$drill" &&
        run 0 cancel --now --yes "$id" && within 30 all_free
}
site_with '' && drills 1 && field "$drill" .detail | grep -q 'nor Landlock.*--snapshot' && same "$(cat starts)" wafer
ok 'a drill that could write to the working directory does not start'
rm starts && drills 0 --snapshot --output-dir out && [ ! -e starts ]
ok 'one with a snapshot passes'
finish
