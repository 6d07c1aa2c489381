#!/bin/sh
# A cluster whose nodes exist only while Slurm's power saving has them powered up.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
slurm_cloud=1
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/foreign_lib.sh"

# It saves step 1, waits for ~/go.JOB, and then saves step 2.
program work <<'END'
[ -n "$WAFER_RESUME_FROM" ] || echo early >"$WAFER_CKPT_DIR/step-1.pt"
echo waiting
await ~/"go.$WAFER_JOB_ID"
echo late >"$WAFER_CKPT_DIR/step-2.pt"
END

explains() { wafer explain "$1" | grep -q "$2"; } # JOB PATTERN
has_failed_boots() { [ "$(wafer events "$1" | grep -c 'NODE_FAIL.*not a retry')" -ge "$2" ]; } # JOB COUNT

# Slurm requeues none of these jobs, so a node may return sooner.
foreign_start 2 SuspendTimeout=2 &&
    cloud_mode stall &&
    run 0 up --timeout 1s --slurm cluster --set poll=1s --set nodes=4 &&
    err_has 'partition main has 2 nodes with gpu:4' &&
    within 60 explains slurm-check 'CONFIGURING.*its nodes are starting' &&
    run 0 cancel slurm-check
ok 'wafer up finds nodes that are powered down, and explain says when they are starting'

cloud_mode refuse &&
    cloud_reclaim 'n[1-2]' &&
    printf '%s: 8s\n' lease program_lease >>"$site" &&
    come_back &&
    pair=$(start --sync project --systems 2 --set program.gpus_per_system=1 true) &&
    single=$(start --sync project --gpus 1 --set retry.max=0 ./work) &&
    within 120 has_failed_boots "$pair" 1 &&
    within 120 has_failed_boots "$single" 1 &&
    is "$single" .attempt 0 &&
    cloud_mode boot &&
    within 180 logged "$single" waiting &&
    ends 0 "$pair" &&
    is "$pair" .attempt 1
ok 'jobs on one node and on two wait for capacity, and use no retry'

run 0 down --keep-slurm-jobs --yes &&
    ! grep 'keep its nodes' "$folder/err" &&
    touch "$far/go.$single" &&
    within 120 cloud_is_off &&
    come_back &&
    ends 0 "$single" &&
    is "$single" .attempt 1 &&
    stored "$single" step-2.pt late
ok 'a job that ends without the controller frees its node, and its files outlast the node'

is "$single" .checkpoint.last_good_step 2
ok "the checkpoint from the login node has the program's step"

cloud_mode stall &&
    sed -i /ckpt_in_run_dir/d "$site" &&
    run 0 up --timeout 1s --slurm cluster --set poll=1s &&
    kept=$(start --sync project --gpus 1 ./work) &&
    run 0 down --keep-slurm-jobs --yes &&
    grep -q "job $kept .* may keep its nodes.*ckpt_in_run_dir=true" "$folder/err"
ok 'an existing pool keeps its setting, and wafer down warns of a job that may keep its node'

finish
