#!/bin/sh
# A pilot whose baseline pool is a real Slurm cluster.
# shellcheck disable=SC1091,SC2154,SC2034
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/slurm_lib.sh"
. "$top_srcdir/tests/pilot/lib.sh"
example=$PWD/pilot.yaml
# shellcheck disable=SC2016
sed -n '/^```yaml$/,/^```$/{/^```/!p}' "$top_srcdir/docs/evaluate/pilot.md" >"$example"

program train <<'END'
if [ -z "$WAFER_RESUME_FROM" ]; then
    echo 'wafer: step=1 total=2 eval_loss=3'
    echo state >"$4/state" && wafer ckpt announce "$4/state" --step 1
    case $WAFER_JOB_NAME in *-drill-*) await never ;; esac
fi
echo 'wafer: step=2 total=2 eval_loss=2'
END

slurm_cluster && slurm_site '' && new slurm runs=3 'thresholds={time_ratio: 1000, cost_ratio: 1000, error_rate: 0.7}' &&
    completes slurm && reports slurm '.baseline.reached == 3 and all(.checks[2:][]; .result == "PASS")' &&
    [ -n "$(slurm_id "$(job_of slurm 1)")" ] && [ -n "$(slurm_id "$(job_of slurm 7)")" ]
ok 'the baseline runs and the fallback drill finish in Slurm'

holds '.verdict == "EXTEND" and any(.reasons[]; test("same loss"))'
ok 'a program that ignores its seed is reported, also on simulated systems'
finish
