# tests/personal — a controller that `wafer up` starts for one person. The longest come first.
dist_check_SCRIPTS += tests/personal/laptop.sh tests/personal/hosts.sh tests/personal/repair.sh tests/personal/up.sh \
  tests/personal/shared_host.sh tests/personal/portable.sh tests/personal/portable_slurm.sh \
  tests/personal/foreign_gpus.sh tests/personal/gpu_choice.sh tests/personal/reclaim.sh tests/personal/full_disk.sh \
  tests/personal/limits.sh tests/personal/quota.sh tests/personal/refusals.sh tests/personal/wheel.sh tests/personal/uv_hosts.sh \
  tests/personal/rented_host.sh tests/personal/gpu_reports.sh tests/personal/gpu_reports_cuda.sh
EXTRA_DIST += tests/peers/uv.sh tests/personal/bare_root.sh tests/personal/module.py tests/personal/trust_store.py \
  tests/personal/shared_host_lib.sh tests/bench/mixed_host.sh tests/bench/personal.sh
EXTRA_DIST += tests/peers/gpu_machines.sh tests/peers/libcuda.c tests/bench/gpu_test.sh
