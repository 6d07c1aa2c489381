#!/bin/sh
# differential.sh with a personal vault that is often full. DIFFERENTIAL_SEEDS=1-500 runs more programs.
# shellcheck disable=SC1091,SC2154 # lib.sh has the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

{ site_places && echo 'single_user: true
pools: [{name: wafer, platform: cs3}]'; } >"$folder/site.yaml"
site_begin && site_systems --pool wafer=cs3:64:s --spool "$folder/spool" && within 30 are_up 64 &&
    PATH=$top_builddir:$PATH python3 -B "$top_srcdir/tests/checkpoints/differential_vault.py" "$folder/spool/work" \
        "${DIFFERENTIAL_SEEDS:-1-12}" >report 2>&1
passed=$?
sed 's/^/# /' report
[ "$passed" = 0 ]
ok 'without their backups, generated programs still resume, roll back and hand over their results'
finish
