#!/bin/sh
# The model stays near the held-out measurements, and the documentation shows its current errors.
set -u
: "${top_srcdir:?}" "${top_builddir:?}"
table=$("$top_builddir/tests/plan/calibrate") || exit 1

echo 1..4
echo "$table" | awk -F '|' '
    /Held out, all/ { print ($4 + 0 < 10 ? "" : "not ") "ok 1 - the median held-out error is under 10%" }
    /Held out, without/ { print ($5 + 0 < 30 ? "" : "not ") "ok 2 - no held-out row without a caveat is 30% off" }'
stale=$(echo "$table" | sed '/^$/,$d' | grep -vxF -f "$top_srcdir/docs/evaluate/performance-model.md")
echo "${stale:+not }ok 3 - docs/evaluate/performance-model.md has the summary of make calibrate"
stale=$(echo "$table" | diff - "$top_srcdir/tests/plan/calibration.md")
echo "${stale:+not }ok 4 - tests/plan/calibration.md is the output of make calibrate"
