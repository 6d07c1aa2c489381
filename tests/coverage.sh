#!/bin/sh
# coverage.sh - what tests and simulated worlds together reach of the core and the engine, in a build with
# --enable-coverage: lines, branches but those of assertions, and each line that nothing reaches, with the
# reason (make coverage, make soak). Controllers that a test kills tell nothing of what they reached.
#
# coverage.sh FOLDER - instead, list the refusals in that folder of the source, such as cli/personal, and whether
# the tests that have run in this build executed each.
set -eu
: "${top_builddir:=.}" "${top_srcdir:=$(cd "$(dirname "$0")/.." && pwd)}"
cd "$top_builddir"

if [ $# -gt 0 ]; then
    [ -d "$top_srcdir/$1" ] || { echo "coverage.sh: $1 is not a folder of the source" >&2; exit 64; }
    gcovr -r "$top_srcdir" --gcov-ignore-parse-errors --filter ".*/${1%/}/" --json refusals.json "$1"
    exec "$top_srcdir/tests/coverage.py" refusals.json --refusals "$top_srcdir"
fi

tests/dst/dst --seeds "1-${SEEDS:-200}" >worlds.log || { tail -n 60 worlds.log; exit 1; }
tail -n 1 worlds.log
tests/dst/dst --kind sparse --seeds 1-5 | tail -n 1

# gcov loses a part of what other threads count while their process forks: figures below zero are left out.
measure() {
    gcovr -r "$top_srcdir" --object-directory . --gcov-ignore-parse-errors \
        --filter '.*/daemon/(controller/(core|scheduler)|agent/engine)/' --exclude '.*pb-c.*' "$@" . 2>/dev/null
}
echo "lines of core, scheduler and engine:    $(measure | awk '/^TOTAL/ { print $4, "(" $3 " of " $2 ")" }')"
echo "branches of core, scheduler and engine: $(measure --branches --exclude-branches-by-pattern '.*assert\(.*' |
    awk '/^TOTAL/ { print $4, "(" $3 " of " $2 ")" }')"

measure --json lines.json
"$top_srcdir/tests/coverage.py" lines.json "$top_srcdir/tests/coverage.reasons" "$top_srcdir"
