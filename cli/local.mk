# cli — the wafer program; net, model and base: the wire is its contract
noinst_LIBRARIES += libcli.a
libcli_a_SOURCES = \
  cli/verbs.c \
  cli/client/accounts.c cli/client/accounts.h \
  cli/client/connection.c cli/client/connection.h \
  cli/client/helper.c cli/client/helper.h \
  cli/client/list_pages.c cli/client/list_pages.h \
  cli/client/list_poll.c cli/client/list_poll.h \
  cli/client/list_watch.c cli/client/list_watch.h \
  cli/client/listing.c cli/client/listing.h \
  cli/client/ssh.c cli/client/ssh.h \
  cli/client/stop_request.c cli/client/stop_request.h \
  cli/client/submission.c cli/client/submission.h \
  cli/client/supervisor.c cli/client/supervisor.h \
  cli/client/task.c cli/client/task.h \
  cli/client/jobs/attach.c cli/client/jobs/attach.h \
  cli/client/jobs/cancelled_jobs.c cli/client/jobs/cancelled_jobs.h \
  cli/client/jobs/dependencies.c cli/client/jobs/dependencies.h \
  cli/client/jobs/follow.c cli/client/jobs/follow.h \
  cli/client/jobs/job_names.c cli/client/jobs/job_names.h \
  cli/client/jobs/last_backup.c cli/client/jobs/last_backup.h \
  cli/client/jobs/prerequisites.c cli/client/jobs/prerequisites.h \
  cli/client/jobs/redirection.c cli/client/jobs/redirection.h \
  cli/client/jobs/replaced_runs.c cli/client/jobs/replaced_runs.h \
  cli/client/jobs/run_history.c cli/client/jobs/run_history.h \
  cli/client/jobs/runs.c cli/client/jobs/runs.h \
  cli/client/jobs/sweep.c cli/client/jobs/sweep.h \
  cli/client/jobs/sweep_failures.c cli/client/jobs/sweep_failures.h \
  cli/client/jobs/targets.c cli/client/jobs/targets.h \
  cli/client/jobs/vault_outputs.c cli/client/jobs/vault_outputs.h \
  cli/client/jobs/warnings.c cli/client/jobs/warnings.h \
  cli/client/jobs/watch.c cli/client/jobs/watch.h \
  cli/cmd/completion.c \
  cli/cmd/config.c \
  cli/cmd/examples.c \
  cli/cmd/help.c \
  cli/cmd/proxy.c \
  cli/cmd/schema.c \
  cli/cmd/version.c \
  cli/cmd/governance/approval.c \
  cli/cmd/governance/approval_snapshot.c cli/cmd/governance/approval_snapshot.h \
  cli/cmd/governance/audit.c \
  cli/cmd/governance/data.c \
  cli/cmd/governance/erase.c \
  cli/cmd/governance/policy.c \
  cli/cmd/governance/policy_tools.c \
  cli/cmd/governance/suspend.c \
  cli/cmd/in_place/comparison.c cli/cmd/in_place/comparison.h \
  cli/cmd/in_place/remote.c cli/cmd/in_place/remote.h \
  cli/cmd/jobs/change.c \
  cli/cmd/jobs/diff.c \
  cli/cmd/jobs/changed_lines.c cli/cmd/jobs/changed_lines.h \
  cli/cmd/jobs/code_diff.c cli/cmd/jobs/code_diff.h \
  cli/cmd/jobs/env_diff.c cli/cmd/jobs/env_diff.h \
  cli/cmd/jobs/edited_code.c cli/cmd/jobs/edited_code.h \
  cli/cmd/jobs/events.c \
  cli/cmd/jobs/exec.c \
  cli/cmd/jobs/explain.c \
  cli/cmd/jobs/list.c cli/cmd/jobs/list.h \
  cli/cmd/jobs/logs.c \
  cli/cmd/jobs/metrics.c \
  cli/cmd/jobs/report.c cli/cmd/jobs/report.h \
  cli/cmd/jobs/show.c \
  cli/cmd/jobs/top.c \
  cli/cmd/jobs/wait.c \
  cli/cmd/plan/offers.c cli/cmd/plan/offers.h \
  cli/cmd/plan/plan.c \
  cli/cmd/plan/plan_local.c \
  cli/cmd/plan/plan_page.h \
  cli/cmd/plan/platform_files.c cli/cmd/plan/platform_files.h \
  cli/cmd/plan/replay.c \
  cli/cmd/plan/serve_plan.c \
  cli/cmd/plan/simulate.c \
  cli/cmd/results/announce.c \
  cli/cmd/results/checkpoint.c \
  cli/cmd/results/export.c \
  cli/cmd/results/fetch.c \
  cli/cmd/results/model.c \
  cli/cmd/results/store.c cli/cmd/results/store.h \
  cli/cmd/serve/callers.c \
  cli/cmd/serve/load.c \
  cli/cmd/serve/serve.c cli/cmd/serve/serve.h \
  cli/cmd/serve/token.c \
  cli/cmd/site/doctor.c \
  cli/cmd/site/down.c \
  cli/cmd/site/left_files.c cli/cmd/site/left_files.h \
  cli/cmd/site/queue.c \
  cli/cmd/site/quota.c \
  cli/cmd/site/reservation.c \
  cli/cmd/site/system.c \
  cli/cmd/site/up.c \
  cli/cmd/site/usage.c \
  cli/cmd/site/whoami.c \
  cli/cmd/submit/import.c \
  cli/cmd/submit/rerun.c \
  cli/cmd/submit/resume.c \
  cli/cmd/submit/submit.c cli/cmd/submit/submit.h \
  cli/cmd/sync/choice.c cli/cmd/sync/choice.h \
  cli/cmd/sync/download.c cli/cmd/sync/download.h \
  cli/cmd/sync/moves.c cli/cmd/sync/moves.h \
  cli/cmd/sync/newest.c cli/cmd/sync/newest.h \
  cli/cmd/sync/records.c cli/cmd/sync/records.h \
  cli/cmd/sync/shell.c cli/cmd/sync/shell.h \
  cli/cmd/sync/sync.c cli/cmd/sync/sync.h \
  cli/cmd/sync/upload.c cli/cmd/sync/upload.h \
  cli/cmd/sync/versions.c cli/cmd/sync/versions.h \
  cli/options/aliases.c cli/options/aliases.h \
  cli/options/arguments.c cli/options/arguments.h \
  cli/options/command.c cli/options/command.h \
  cli/options/flags.c \
  cli/options/message.c cli/options/message.h \
  cli/options/moment.c cli/options/moment.h \
  cli/options/pager.c cli/options/pager.h \
  cli/options/personal.c cli/options/personal.h \
  cli/options/run.h \
  cli/options/sbatch_words.c cli/options/sbatch_words.h \
  cli/options/settings.c cli/options/settings.h \
  cli/options/slurm_time.c cli/options/slurm_time.h \
  cli/personal/cluster.c cli/personal/cluster.h \
  cli/personal/cluster_paths.c cli/personal/cluster_paths.h \
  cli/personal/cluster_variables.c cli/personal/cluster_variables.h \
  cli/personal/controller.c cli/personal/controller.h \
  cli/personal/cpu_pool.c cli/personal/cpu_pool.h \
  cli/personal/device_pools.c cli/personal/device_pools.h \
  cli/personal/kept_jobs.c cli/personal/kept_jobs.h \
  cli/personal/local_gpus.c cli/personal/local_gpus.h \
  cli/personal/login.c cli/personal/login.h \
  cli/personal/moved_home.c cli/personal/moved_home.h \
  cli/personal/remote_command.c cli/personal/remote_command.h \
  cli/personal/remote_pools.c cli/personal/remote_pools.h \
  cli/personal/session.c cli/personal/session.h \
  cli/personal/siblings.c cli/personal/siblings.h \
  cli/personal/site_file.c cli/personal/site_file.h \
  cli/personal/slurm_start.c cli/personal/slurm_start.h \
  cli/personal/status.c cli/personal/status.h \
  cli/personal/user_unit.c cli/personal/user_unit.h \
  cli/personal/workstation.c cli/personal/workstation.h \
  cli/pilot/baseline.c \
  cli/pilot/pilot.c cli/pilot/pilot.h \
  cli/pilot/pilot_new.c \
  cli/pilot/pilot_report.c \
  cli/probe/probe.c cli/probe/probe.h \
  cli/probe/probe_host.c \
  cli/slurm/allocation.c cli/slurm/allocation.h \
  cli/slurm/changes.c cli/slurm/changes.h \
  cli/slurm/dispatch.c cli/slurm/dispatch.h \
  cli/slurm/node_fields.c cli/slurm/node_fields.h \
  cli/slurm/nodes.c cli/slurm/nodes.h \
  cli/slurm/report.c cli/slurm/report.h \
  cli/slurm/sacct.c \
  cli/slurm/sacctmgr.c \
  cli/slurm/salloc.c \
  cli/slurm/sbatch.c cli/slurm/sbatch.h \
  cli/slurm/scancel.c \
  cli/slurm/scontrol.c \
  cli/slurm/seff.c \
  cli/slurm/selection.c cli/slurm/selection.h \
  cli/slurm/sinfo.c \
  cli/slurm/slurm.c cli/slurm/slurm.h \
  cli/slurm/squeue.c \
  cli/slurm/srun.c \
  cli/slurm/sstat.c \
  cli/slurm/format/constant_fields.c \
  cli/slurm/format/fields.c cli/slurm/format/fields.h \
  cli/slurm/format/job_fields.c \
  cli/slurm/format/layout.c cli/slurm/format/layout.h \
  cli/slurm/format/states.c cli/slurm/format/states.h \
  cli/slurm/format/usage_fields.c \
  cli/spec/dotenv_files.c cli/spec/dotenv_files.h \
  cli/spec/framework_file.c cli/spec/framework_file.h \
  cli/spec/image_spec.c cli/spec/image_spec.h \
  cli/spec/launch_request.c cli/spec/launch_request.h \
  cli/spec/launcher.c cli/spec/launcher.h \
  cli/spec/model_files.c cli/spec/model_files.h \
  cli/spec/own_container.c cli/spec/own_container.h \
  cli/spec/preflight.c cli/spec/preflight.h \
  cli/spec/secret_mask.c cli/spec/secret_mask.h \
  cli/spec/private_env.c cli/spec/private_env.h \
  cli/spec/private_env_cleanup.c cli/spec/private_env_cleanup.h \
  cli/spec/program_spec.c cli/spec/program_spec.h \
  cli/spec/spec.c cli/spec/spec.h \
  cli/spec/typed_command.c cli/spec/typed_command.h \
  cli/spec/code/approved_code.c cli/spec/code/approved_code.h \
  cli/spec/code/editable.c cli/spec/code/editable.h \
  cli/spec/code/git_state.c cli/spec/code/git_state.h \
  cli/spec/code/link_targets.c cli/spec/code/link_targets.h \
  cli/spec/code/linked_data.c cli/spec/code/linked_data.h \
  cli/spec/code/loop_search.c cli/spec/code/loop_search.h \
  cli/spec/code/needed_paths.c cli/spec/code/needed_paths.h \
  cli/spec/code/omitted.c cli/spec/code/omitted.h \
  cli/spec/code/python_imports.c cli/spec/code/python_imports.h \
  cli/spec/code/snapshot.c cli/spec/code/snapshot.h \
  cli/spec/code/stored_code.c cli/spec/code/stored_code.h \
  cli/spec/resources/batch_spec.c cli/spec/resources/batch_spec.h \
  cli/spec/resources/exclusive.c cli/spec/resources/exclusive.h \
  cli/spec/resources/gpu_request.c cli/spec/resources/gpu_request.h \
  cli/spec/resources/node_choice.c cli/spec/resources/node_choice.h \
  cli/spec/resources/node_features.c cli/spec/resources/node_features.h \
  cli/spec/resources/system_request.c cli/spec/resources/system_request.h \
  cli/text/screen.c cli/text/screen.h \
  cli/text/table.c cli/text/table.h \
  cli/text/text.c cli/text/text.h \
  cli/text/units.c cli/text/units.h \
  cli/text/user.c cli/text/user.h \
  cli/view/data_text.c cli/view/data_text.h \
  cli/view/item_key.c cli/view/item_key.h \
  cli/view/machine.c cli/view/machine.h \
  cli/view/noun.c cli/view/noun.h \
  cli/view/output.c cli/view/output.h \
  cli/view/page.c cli/view/page.h \
  cli/view/quota_text.c cli/view/quota_text.h \
  cli/view/jobs/event_line.c cli/view/jobs/event_line.h \
  cli/view/jobs/explanation.c cli/view/jobs/explanation.h \
  cli/view/jobs/fault_cost.c cli/view/jobs/fault_cost.h \
  cli/view/jobs/job_csv.c cli/view/jobs/job_csv.h \
  cli/view/jobs/job_filter.c cli/view/jobs/job_filter.h \
  cli/view/jobs/job_list.c cli/view/jobs/job_list.h \
  cli/view/jobs/job_page.c cli/view/jobs/job_page.h \
  cli/view/jobs/job_text.c cli/view/jobs/job_text.h \
  cli/view/jobs/list_order.c cli/view/jobs/list_order.h \
  cli/view/jobs/log_lines.c cli/view/jobs/log_lines.h \
  cli/view/jobs/progress.c cli/view/jobs/progress.h \
  cli/view/jobs/sweep_text.c cli/view/jobs/sweep_text.h \
  cli/view/jobs/top_frame.c cli/view/jobs/top_frame.h \
  cli/view/reports/bench_plot.c cli/view/reports/bench_plot.h \
  cli/view/reports/chart.c cli/view/reports/chart.h \
  cli/view/reports/document.c cli/view/reports/document.h \
  cli/view/reports/estimate_page.c cli/view/reports/estimate_page.h \
  cli/view/reports/estimate_table.c cli/view/reports/estimate_table.h \
  cli/view/reports/pilot_charts.c \
  cli/view/reports/pilot_numbers.c cli/view/reports/pilot_numbers.h \
  cli/view/reports/pilot_page.c cli/view/reports/pilot_page.h \
  cli/view/reports/pilot_serving.c \
  cli/view/reports/simulation_page.c cli/view/reports/simulation_page.h \
  cli/view/reports/trace_page.c cli/view/reports/trace_page.h

CLI_LIBS = libcli.a libcode.a libevaluation.a libimport.a libplan.a libpolicy.a libckptarchive.a libio.a $(NET_LIBS) $(MODEL_LIBS) $(CSV_LIBS)

bin_PROGRAMS += wafer
wafer_SOURCES = cli/main.c
wafer_LDADD = $(CLI_LIBS)

# Slurm's commands, in a directory that `wafer slurm-path` prints and that is in no PATH by default.
slurm_commands = sacct sacctmgr salloc sbatch scancel scontrol seff sinfo squeue srun sstat
all-local: slurm-bin/sstat
slurm-bin/sstat: | wafer$(EXEEXT)
	$(AM_V_GEN)$(MKDIR_P) slurm-bin && for name in $(slurm_commands); do ln -sf ../wafer$(EXEEXT) slurm-bin/$$name; done
CLEANFILES += $(slurm_commands:%=slurm-bin/%)
install-data-local: install-slurm-commands
uninstall-local: uninstall-slurm-commands
install-slurm-commands:
	$(MKDIR_P) '$(DESTDIR)$(helperdir)/slurm-bin'
	for name in $(slurm_commands); do ln -sfr '$(DESTDIR)$(bindir)/wafer$(EXEEXT)' '$(DESTDIR)$(helperdir)/slurm-bin/'$$name; done
uninstall-slurm-commands:
	rm -rf '$(DESTDIR)$(helperdir)/slurm-bin'
.PHONY: install-slurm-commands uninstall-slurm-commands

# Where each shell looks for completions by itself. A cross-build cannot run the client that prints them.
if !CROSS_COMPILING
bashcompletiondir = $(datadir)/bash-completion/completions
nodist_bashcompletion_DATA = cli/completions/wafer
zshcompletiondir = $(datadir)/zsh/site-functions
nodist_zshcompletion_DATA = cli/completions/_wafer
fishcompletiondir = $(datadir)/fish/vendor_completions.d
nodist_fishcompletion_DATA = cli/completions/wafer.fish
endif
CLEANFILES += $(nodist_bashcompletion_DATA) $(nodist_zshcompletion_DATA) $(nodist_fishcompletion_DATA)
cli_complete = $(AM_V_GEN)$(MKDIR_P) cli/completions && ./wafer$(EXEEXT) completion
cli/completions/wafer: wafer$(EXEEXT)
	$(cli_complete) bash >$@
cli/completions/_wafer: wafer$(EXEEXT)
	$(cli_complete) zsh >$@
cli/completions/wafer.fish: wafer$(EXEEXT)
	$(cli_complete) fish >$@
embedded_shell += cli/cmd/sync/remote.sh
