#!/bin/sh
# The model stays near the measurements that were not fitted, and the documentation shows its current errors.
set -u
: "${top_srcdir:?}" "${top_builddir:?}"
table=$("$top_builddir/tests/plan/calibrate") || exit 1

echo 1..4
echo "$table" | awk -F '|' '
    /Known, all/ { print ($4 + 0 < 10 ? "" : "not ") "ok 1 - the median error of the known rows is under 10%" }
    /Known, without/ { print ($5 + 0 < 30 ? "" : "not ") "ok 2 - no known row without a caveat is 30% off" }'
# The page writes the row "Known, cs2" as "`cs2` | Known".
shown=$(sed -n '/^## Calibration/,$s/^| [^A-Z]\([a-z0-9-]*\). | \([A-Za-z ]*\) |/| \2, \1 |/p' "$top_srcdir/docs/evaluate/performance-model.md")
platforms() { sed -n 's/^| [A-Za-z ]*, \([a-z-]*[0-9][a-z0-9]*\) |.*/\1/p' | sort -u; }
stale=$(echo "$shown" | grep -vxF -e "$table")
[ "$(echo "$shown" | platforms)" = "$(echo "$table" | platforms)" ] || stale=yes
echo "${stale:+not }ok 3 - docs/evaluate/performance-model.md has a row of make calibrate for each platform"
stale=$(echo "$table" | diff - "$top_srcdir/tests/plan/calibration.md")
echo "${stale:+not }ok 4 - tests/plan/calibration.md is the output of make calibrate"
