#!/bin/sh
# The commands of docs/site/slurm-pool.md and the runbook of docs/jobs/fallback.md, on a real Slurm.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/slurm_lib.sh"

block() { # NUMBER [PAGE]
    awk -v n="$1" -v language=sh '/^```/ { on = $0 == "```" language && ++seen == n; next } on' \
        "$top_srcdir/docs/${2:-jobs/fallback}.md" >block.sh &&
        [ -s block.sh ] && HOME=$PWD PATH=$top_builddir:$top_builddir/examples/programs:$PATH timeout "$patience" sh -e block.sh >"$folder/out" 2>"$folder/err"
}
cp "$top_srcdir/LICENSE" .
slurm_cluster && slurm_site && block 1 site/slurm-pool && out_has "$(hostname)"
ok 'the pool runs a job'
# Block 1 of that page starts its own controller.
block 2 && block 3 && out_has 'drill passed' && runs_attempt train 1
ok 'a drill passes and leaves the job alone'
block 4 && within 120 logged train 'in pool gpu, within' && step=$(field train .progress.step) && within 120 has_verified train $((step + 1))
ok 'the job continues on Slurm when its pool fails'
block 5 && logged train 'in pool wafer, within' && within 30 slurm_is_empty
ok 'it returns when the pool works again'
within 30 all_free

if [ "$(id -u)" = 0 ]; then
    mkdir "$folder/bin" && cp "$top_builddir/wafer" "$top_builddir/wafersim" "$top_builddir/wafer-run" "$folder/bin" &&
        cp -r "$top_srcdir/policies/platforms" "$folder/bin" && chmod -R a+rX "$folder/bin" && chmod 755 "$folder" && mkdir -m 1777 out &&
        sed -i "s|agent: .*, poll|agent: $folder/bin/wafersim, platforms_dir: $folder/bin/platforms, output_dir: $PWD/out, poll|" "$folder/site.yaml" &&
        stop_all && site_begin && chmod 666 "$WAFER_SOCKET" &&
        setpriv --reuid daemon --regid daemon --clear-groups "$folder/bin/wafer" run --timeout "$patience" --queue gpu id >"$folder/out" 2>"$folder/err" &&
        out_has 'uid=1(daemon)'
    ok 'a job runs as its owner'
fi
finish
