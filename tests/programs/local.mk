# tests/programs — real programs, from the command line. The longest come first.
dist_check_SCRIPTS += tests/programs/faults.sh tests/programs/kills.sh \
  tests/programs/remote.sh tests/programs/governance.sh tests/programs/cases.sh \
  tests/programs/diff.sh tests/programs/edits.sh tests/programs/run.sh tests/programs/moves.sh tests/programs/series.sh tests/programs/provenance.sh \
  tests/programs/stops.sh tests/programs/background.sh tests/programs/names.sh tests/programs/pipeline.sh tests/programs/progress.sh tests/programs/late.sh \
  tests/programs/fetch.sh tests/programs/python_project.sh tests/programs/no_mounts.sh tests/programs/crowd.sh tests/programs/environment.sh \
  tests/programs/no_protection.sh \
  tests/programs/devices.sh tests/programs/confinement.sh tests/programs/sandbox.sh tests/programs/probe.sh \
  tests/programs/broken_gpus.sh tests/programs/reuse.sh tests/programs/host_access.sh tests/programs/outage.sh \
  tests/programs/ranks.sh \
  tests/programs/shell.sh tests/programs/restore.sh tests/programs/interactive.sh tests/programs/snapshot.sh \
  tests/programs/forecast.sh tests/programs/stale.sh tests/programs/user_drill.sh tests/programs/warnings.sh
EXTRA_DIST += tests/programs/lib.sh tests/peers/nvidia-smi \
  tests/peers/broken_host.c tests/peers/machine.sh tests/peers/without_syscall.py tests/programs/crowd.py \
  tests/peers/p384.cnf tests/peers/minio.sh tests/service/isolation.sh

check_PROGRAMS += tests/peers/scripted_agent
tests_peers_scripted_agent_LDADD = $(SIM_LIBS)
dist_check_SCRIPTS += tests/programs/scratch_share.sh tests/programs/late_disk.sh tests/programs/refused_launch.sh
dist_check_SCRIPTS += tests/programs/imports.sh tests/programs/imported_loop.sh
dist_check_SCRIPTS += tests/programs/dotenv.sh tests/programs/patterns.sh
dist_check_SCRIPTS += tests/programs/drawn_pipelines.sh tests/programs/repeats.sh tests/programs/restart_rule.sh
EXTRA_DIST += tests/programs/drawn_pipelines.py
dist_check_SCRIPTS += tests/programs/chain_files.sh tests/programs/sbatch_options.sh tests/programs/two_pools.sh
EXTRA_DIST += tests/programs/forecast_lib.sh
