#!/bin/sh
# A restart under Waferd is never worse than a plain restart. DIFFERENTIAL_SEEDS=1-500 runs more programs.
# shellcheck disable=SC1091,SC2154 # lib.sh has the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

answers() { wafer run -q true; }
begin differential --pool wafer=cs3:256 &&
    PATH=$top_builddir:$PATH python3 -B "$top_srcdir/tests/checkpoints/differential.py" "$dir/spool/work" \
        "${DIFFERENTIAL_SEEDS:-1-36}" >report 2>&1
passed=$?
sed 's/^/# /' report
[ "$passed" = 0 ]
ok 'generated programs find the files of a plain restart after crashes, stops, moves and edits'
finish
