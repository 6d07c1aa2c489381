# tests/slurm — Slurm pools, sbatch scripts and Slurm's commands, compared with a real Slurm
dist_check_SCRIPTS += tests/slurm/cerebras.sh tests/slurm/slurm_torch.sh tests/slurm/slurm_kills.sh tests/slurm/slurm.sh \
  tests/slurm/slurm_losses.sh tests/slurm/slurm_runbook.sh tests/slurm/slurm_personal.sh \
  tests/slurm/slurm_absent.sh \
  tests/slurm/slurm_ssh.sh tests/slurm/batch.sh \
  tests/slurm/batch_slurm.sh tests/slurm/batch_torch.sh tests/slurm/batch_hosts.sh tests/slurm/clients.sh \
  tests/slurm/commands.sh tests/slurm/jobs.sh tests/slurm/personal.sh tests/slurm/pool.sh tests/slurm/waiting.sh
dist_check_SCRIPTS += tests/slurm/shared_host.sh tests/slurm/login.sh tests/slurm/gpu_cluster.sh tests/slurm/slurm_policies.sh
dist_check_SCRIPTS += tests/slurm/foreign.sh tests/slurm/foreign_away.sh tests/slurm/foreign_move.sh
dist_check_SCRIPTS += tests/slurm/foreign_native.sh tests/slurm/foreign_scripts.sh tests/slurm/foreign_start.sh
dist_check_SCRIPTS += tests/slurm/foreign_sync.sh tests/slurm/foreign_loop.sh tests/slurm/foreign_retry.sh tests/slurm/foreign_returns.sh tests/slurm/foreign_returns_long.sh tests/slurm/foreign_upgrade.sh
dist_check_SCRIPTS += tests/slurm/foreign_night.sh tests/slurm/foreign_twice.sh
dist_check_SCRIPTS += tests/slurm/foreign_pipeline.sh tests/slurm/foreign_stages.sh tests/slurm/foreign_waiting.sh
dist_check_SCRIPTS += tests/slurm/foreign_successors.sh
EXTRA_DIST += tests/slurm/endings.txt tests/slurm/slots.txt tests/slurm/foreign_lib.sh tests/peers/cluster.sh
dist_check_SCRIPTS += tests/slurm/foreign_cloud.sh tests/slurm/foreign_cloud_native.sh
EXTRA_DIST += tests/peers/cloud.sh
EXTRA_DIST += tests/slurm/gpu_cluster_lib.sh tests/bench/gpu_cluster.sh
EXTRA_DIST += tests/slurm/slurm_lib.sh tests/slurm/batch_lib.sh tests/slurm/clients.py \
  tests/slurm/commands.txt tests/peers/sshd.sh tests/bench/steps.sh tests/bench/slurm_commands.sh tests/bench/names.sh \
  tests/slurm/waiting.py

if HAVE_CHECK
check_PROGRAMS += tests/slurm/test_api tests/slurm/test_commands tests/slurm/test_fit
check_PROGRAMS += tests/slurm/test_job_plan tests/slurm/test_ending tests/slurm/test_sent_variables
TESTS += tests/slurm/test_job_plan tests/slurm/test_ending tests/slurm/test_sent_variables
TESTS += tests/slurm/test_api tests/slurm/test_commands tests/slurm/test_fit
check_PROGRAMS += tests/slurm/test_native_options tests/slurm/test_time_limit tests/slurm/test_successors
TESTS += tests/slurm/test_native_options tests/slurm/test_time_limit tests/slurm/test_successors
endif
tests_slurm_test_api_LDADD = libslurm.a $(MODEL_LIBS) $(CHECK_LIBS)
tests_slurm_test_job_plan_LDADD = libservices.a $(MODEL_LIBS) $(CHECK_LIBS)
tests_slurm_test_ending_LDADD = libslurm.a $(MODEL_LIBS) $(CHECK_LIBS)
tests_slurm_test_native_options_LDADD = libimport.a $(MODEL_LIBS) $(CHECK_LIBS)
tests_slurm_test_time_limit_LDADD = $(MODEL_LIBS) $(CHECK_LIBS)
tests_slurm_test_successors_LDADD = $(MODEL_LIBS) $(CHECK_LIBS)
tests_slurm_test_fit_LDADD = libslurm.a libio.a $(MODEL_LIBS) $(CHECK_LIBS)
tests_slurm_test_commands_LDADD = $(CLI_LIBS) $(CHECK_LIBS)
tests_slurm_test_sent_variables_LDADD = $(MODEL_LIBS) $(CHECK_LIBS)
dist_check_SCRIPTS += tests/slurm/foreign_chains.sh tests/slurm/foreign_signals.sh tests/slurm/foreign_signals_cgroup.sh \
  tests/slurm/foreign_signals_linuxproc.sh tests/slurm/foreign_signals_pgid.sh
EXTRA_DIST += tests/slurm/signals.txt tests/slurm/signal_trainer.c
dist_check_SCRIPTS += tests/slurm/foreign_architectures.sh tests/slurm/copy_agent.sh
dist_check_SCRIPTS += tests/slurm/foreign_limits.sh tests/slurm/foreign_limits_day.sh tests/slurm/foreign_limits_night.sh
EXTRA_DIST += tests/slurm/limits.txt tests/slurm/limit_trainer.sh

dist_check_SCRIPTS += tests/slurm/foreign_guides.sh
check_PROGRAMS += tests/slurm/test_script_record
TESTS += tests/slurm/test_script_record
tests_slurm_test_script_record_LDADD = libslurm.a libstep.a $(MODEL_LIBS) $(CHECK_LIBS)
check_PROGRAMS += tests/slurm/test_stop
TESTS += tests/slurm/test_stop
tests_slurm_test_stop_LDADD = $(wafer_step_LDADD) $(CHECK_LIBS)
dist_check_SCRIPTS += tests/slurm/foreign_outages.sh tests/slurm/foreign_two_pools.sh tests/slurm/foreign_two_pools_long.sh
dist_check_SCRIPTS += tests/slurm/foreign_too_old.sh
EXTRA_DIST += tests/slurm/upgrade_lib.sh
