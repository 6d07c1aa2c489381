# daemon/controller/core — the state machine; pure
noinst_LIBRARIES += libcore.a
libcore_a_SOURCES = \
  daemon/controller/core/core.c daemon/controller/core/core.h \
  daemon/controller/core/dispatch.c daemon/controller/core/dispatch.h \
  daemon/controller/core/trace.c daemon/controller/core/trace.h \
  daemon/controller/core/attempt/attempt_end.c \
  daemon/controller/core/attempt/attempt_state.c \
  daemon/controller/core/attempt/attempts.c daemon/controller/core/attempt/attempts.h \
  daemon/controller/core/attempt/attempts_inside.h \
  daemon/controller/core/attempt/divergence.c daemon/controller/core/attempt/divergence.h \
  daemon/controller/core/attempt/gang.c daemon/controller/core/attempt/gang.h \
  daemon/controller/core/attempt/growth.c \
  daemon/controller/core/attempt/inputs.c daemon/controller/core/attempt/inputs.h \
  daemon/controller/core/attempt/late.c daemon/controller/core/attempt/late.h \
  daemon/controller/core/attempt/program_reports.c daemon/controller/core/attempt/program_reports.h \
  daemon/controller/core/attempt/restarts.c daemon/controller/core/attempt/restarts.h \
  daemon/controller/core/attempt/retries.c daemon/controller/core/attempt/retries.h \
  daemon/controller/core/attempt/setbacks.c daemon/controller/core/attempt/setbacks.h \
  daemon/controller/core/attempt/start_failures.c daemon/controller/core/attempt/start_failures.h \
  daemon/controller/core/attempt/storing.c daemon/controller/core/attempt/storing.h \
  daemon/controller/core/attempt/stragglers.c \
  daemon/controller/core/attempt/submitted.c daemon/controller/core/attempt/submitted.h \
  daemon/controller/core/attempt/suspects.c daemon/controller/core/attempt/suspects.h \
  daemon/controller/core/checkpoint/checkpoints.c daemon/controller/core/checkpoint/checkpoints.h \
  daemon/controller/core/checkpoint/compatibility.c daemon/controller/core/checkpoint/compatibility.h \
  daemon/controller/core/checkpoint/in_place.c daemon/controller/core/checkpoint/in_place.h \
  daemon/controller/core/checkpoint/init_from.c daemon/controller/core/checkpoint/init_from.h \
  daemon/controller/core/checkpoint/origins.c daemon/controller/core/checkpoint/origins.h \
  daemon/controller/core/checkpoint/retention.c daemon/controller/core/checkpoint/retention.h \
  daemon/controller/core/checkpoint/verifications.c daemon/controller/core/checkpoint/verifications.h \
  daemon/controller/core/cluster/capacity.c daemon/controller/core/cluster/capacity.h \
  daemon/controller/core/cluster/cluster_time.c daemon/controller/core/cluster/cluster_time.h \
  daemon/controller/core/cluster/failure_rate.c \
  daemon/controller/core/cluster/fencing.c daemon/controller/core/cluster/fencing.h \
  daemon/controller/core/cluster/groups.c daemon/controller/core/cluster/groups.h \
  daemon/controller/core/cluster/health.c daemon/controller/core/cluster/health.h \
  daemon/controller/core/cluster/host_checks.c daemon/controller/core/cluster/host_checks.h \
  daemon/controller/core/cluster/host_identity.c daemon/controller/core/cluster/host_identity.h \
  daemon/controller/core/cluster/host_reports.c \
  daemon/controller/core/cluster/host_systems.c \
  daemon/controller/core/cluster/hosts.c daemon/controller/core/cluster/hosts.h \
  daemon/controller/core/cluster/hosts_inside.h \
  daemon/controller/core/explain/blockers.c daemon/controller/core/explain/blockers.h \
  daemon/controller/core/explain/forecast.c daemon/controller/core/explain/forecast.h \
  daemon/controller/core/explain/gpu_forecast.c daemon/controller/core/explain/gpu_forecast.h \
  daemon/controller/core/explain/job_rows.c \
  daemon/controller/core/explain/rations.c daemon/controller/core/explain/rations.h \
  daemon/controller/core/explain/reasons.c daemon/controller/core/explain/reasons.h \
  daemon/controller/core/explain/replies.c daemon/controller/core/explain/replies.h \
  daemon/controller/core/explain/schedule_explain.c \
  daemon/controller/core/explain/view.c daemon/controller/core/explain/view.h \
  daemon/controller/core/explain/view_program.c \
  daemon/controller/core/fallback/chain.c daemon/controller/core/fallback/chain.h \
  daemon/controller/core/fallback/describe.c daemon/controller/core/fallback/describe.h \
  daemon/controller/core/fallback/fallback.c daemon/controller/core/fallback/fallback.h \
  daemon/controller/core/fallback/fallback_policy.c daemon/controller/core/fallback/fallback_policy.h \
  daemon/controller/core/fallback/last_directory.c daemon/controller/core/fallback/last_directory.h \
  daemon/controller/core/fallback/moves.c daemon/controller/core/fallback/moves.h \
  daemon/controller/core/fallback/pace.c daemon/controller/core/fallback/pace.h \
  daemon/controller/core/fallback/projection.c daemon/controller/core/fallback/projection.h \
  daemon/controller/core/fallback/recall.c daemon/controller/core/fallback/recall.h \
  daemon/controller/core/fallback/second_place.c daemon/controller/core/fallback/second_place.h \
  daemon/controller/core/fallback/stop_loss.c daemon/controller/core/fallback/stop_loss.h \
  daemon/controller/core/fallback/two_pools.c daemon/controller/core/fallback/two_pools.h \
  daemon/controller/core/fallback/waiters.c daemon/controller/core/fallback/waiters.h \
  daemon/controller/core/governance/approvals.c daemon/controller/core/governance/approvals.h \
  daemon/controller/core/governance/clearance.c daemon/controller/core/governance/clearance.h \
  daemon/controller/core/governance/compliance.c daemon/controller/core/governance/compliance.h \
  daemon/controller/core/governance/data_states.c daemon/controller/core/governance/data_states.h \
  daemon/controller/core/governance/datasets.c daemon/controller/core/governance/datasets.h \
  daemon/controller/core/governance/disposal.c daemon/controller/core/governance/disposal.h \
  daemon/controller/core/governance/governance.h \
  daemon/controller/core/governance/file_protection.c \
  daemon/controller/core/governance/held_snapshots.c daemon/controller/core/governance/held_snapshots.h \
  daemon/controller/core/governance/job_object.c daemon/controller/core/governance/job_object.h \
  daemon/controller/core/governance/lineage.c daemon/controller/core/governance/lineage.h \
  daemon/controller/core/governance/lost_access.c daemon/controller/core/governance/lost_access.h \
  daemon/controller/core/governance/suspensions.c daemon/controller/core/governance/suspensions.h \
  daemon/controller/core/governance/owner_groups.c daemon/controller/core/governance/owner_groups.h \
  daemon/controller/core/governance/parents.c daemon/controller/core/governance/parents.h \
  daemon/controller/core/governance/reached_data.c daemon/controller/core/governance/reached_data.h \
  daemon/controller/core/governance/reclaim.c daemon/controller/core/governance/reclaim.h \
  daemon/controller/core/governance/reinstatement.c daemon/controller/core/governance/reinstatement.h \
  daemon/controller/core/governance/stored_policy.c daemon/controller/core/governance/stored_policy.h \
  daemon/controller/core/governance/tokens.c daemon/controller/core/governance/tokens.h \
  daemon/controller/core/governance/tracking.c daemon/controller/core/governance/tracking.h \
  daemon/controller/core/governance/trimming.c daemon/controller/core/governance/trimming.h \
  daemon/controller/core/governance/user_numbers.c \
  daemon/controller/core/governance/users.c daemon/controller/core/governance/users.h \
  daemon/controller/core/governance/violations.c daemon/controller/core/governance/violations.h \
  daemon/controller/core/job/array_limit.c daemon/controller/core/job/array_limit.h \
  daemon/controller/core/job/deliveries.c daemon/controller/core/job/deliveries.h \
  daemon/controller/core/job/dependencies.c daemon/controller/core/job/dependencies.h \
  daemon/controller/core/job/holds.c daemon/controller/core/job/holds.h \
  daemon/controller/core/job/images.c daemon/controller/core/job/images.h \
  daemon/controller/core/job/job_names.c daemon/controller/core/job/job_names.h \
  daemon/controller/core/job/job_limits.c \
  daemon/controller/core/job/mail.c \
  daemon/controller/core/job/redate.c daemon/controller/core/job/redate.h \
  daemon/controller/core/pilot/pilots.c daemon/controller/core/pilot/pilots.h \
  daemon/controller/core/placement/capable.c daemon/controller/core/placement/capable.h \
  daemon/controller/core/placement/claims.c daemon/controller/core/placement/claims.h \
  daemon/controller/core/placement/fabric.c daemon/controller/core/placement/fabric.h \
  daemon/controller/core/placement/named.c daemon/controller/core/placement/named.h \
  daemon/controller/core/placement/overtaking.c daemon/controller/core/placement/overtaking.h \
  daemon/controller/core/placement/places.c daemon/controller/core/placement/places.h \
  daemon/controller/core/placement/preemption.c daemon/controller/core/placement/preemption.h \
  daemon/controller/core/placement/promises.c daemon/controller/core/placement/promises.h \
  daemon/controller/core/placement/reserved.c daemon/controller/core/placement/reserved.h \
  daemon/controller/core/placement/schedule.c daemon/controller/core/placement/schedule.h \
  daemon/controller/core/placement/schedule_choose.c \
  daemon/controller/core/placement/schedule_inside.h \
  daemon/controller/core/placement/schedule_supply.c \
  daemon/controller/core/placement/sharing.c daemon/controller/core/placement/sharing.h \
  daemon/controller/core/placement/spares.c daemon/controller/core/placement/spares.h \
  daemon/controller/core/placement/turns.c daemon/controller/core/placement/turns.h \
  daemon/controller/core/records/apply.c \
  daemon/controller/core/records/changes.c daemon/controller/core/records/changes.h \
  daemon/controller/core/records/snapshot.c \
  daemon/controller/core/request/batch.c daemon/controller/core/request/batch.h \
  daemon/controller/core/request/refusals.c \
  daemon/controller/core/request/request.c daemon/controller/core/request/request.h \
  daemon/controller/core/request/data/request_approval.c \
  daemon/controller/core/request/data/request_audit.c \
  daemon/controller/core/request/data/request_checkpoint.c \
  daemon/controller/core/request/data/request_data.c daemon/controller/core/request/data/request_data.h \
  daemon/controller/core/request/data/request_erase.c \
  daemon/controller/core/request/data/request_suspend.c \
  daemon/controller/core/request/data/request_model.c \
  daemon/controller/core/request/data/request_policy.c \
  daemon/controller/core/request/jobs/admission.c \
  daemon/controller/core/request/jobs/request_advice.c \
  daemon/controller/core/request/jobs/request_after.c \
  daemon/controller/core/request/jobs/request_change.c \
  daemon/controller/core/request/jobs/request_exec.c \
  daemon/controller/core/request/jobs/request_explain.c \
  daemon/controller/core/request/jobs/request_explain_system.c \
  daemon/controller/core/request/jobs/request_pilot.c daemon/controller/core/request/jobs/request_pilot.h \
  daemon/controller/core/request/jobs/request_plan.c \
  daemon/controller/core/request/jobs/request_resume.c \
  daemon/controller/core/request/jobs/request_show.c \
  daemon/controller/core/request/jobs/request_signal.c \
  daemon/controller/core/request/jobs/request_snapshot.c \
  daemon/controller/core/request/jobs/request_submit.c \
  daemon/controller/core/request/jobs/request_table.c \
  daemon/controller/core/request/jobs/request_update.c \
  daemon/controller/core/request/jobs/submission.h \
  daemon/controller/core/request/serving/request_service.c daemon/controller/core/request/serving/request_service.h \
  daemon/controller/core/request/serving/request_token.c daemon/controller/core/request/serving/request_token.h \
  daemon/controller/core/request/site/request_admin.c \
  daemon/controller/core/request/site/request_quota.c \
  daemon/controller/core/request/site/request_reserve.c \
  daemon/controller/core/request/site/request_usage.c \
  daemon/controller/core/serving/rollout.c \
  daemon/controller/core/serving/routes.c daemon/controller/core/serving/routes.h \
  daemon/controller/core/serving/service.h \
  daemon/controller/core/serving/service_view.c \
  daemon/controller/core/serving/services.c daemon/controller/core/serving/services.h \
  daemon/controller/core/slurm/advance.c daemon/controller/core/slurm/advance.h \
  daemon/controller/core/slurm/advance_choose.c \
  daemon/controller/core/slurm/slurm_requeue.c daemon/controller/core/slurm/slurm_requeue.h \
  daemon/controller/core/slurm/withdrawal.c daemon/controller/core/slurm/withdrawal.h \
  daemon/controller/core/state/effects.c \
  daemon/controller/core/state/hash.c \
  daemon/controller/core/state/objects.c \
  daemon/controller/core/state/state.h \
  daemon/controller/core/usage/accounts.c daemon/controller/core/usage/accounts.h \
  daemon/controller/core/usage/idle_gpus.c daemon/controller/core/usage/idle_gpus.h \
  daemon/controller/core/usage/meters.c daemon/controller/core/usage/meters.h \
  daemon/controller/core/usage/qos.c daemon/controller/core/usage/qos.h \
  daemon/controller/core/explain/quota_view.c daemon/controller/core/explain/quota_view.h \
  daemon/controller/core/usage/demand.c daemon/controller/core/usage/demand.h \
  daemon/controller/core/usage/job_class.c daemon/controller/core/usage/job_class.h \
  daemon/controller/core/usage/limit.c daemon/controller/core/usage/limit.h \
  daemon/controller/core/usage/quota_owners.c daemon/controller/core/usage/quota_owners.h \
  daemon/controller/core/usage/quota_scopes.c daemon/controller/core/usage/quota_scopes.h \
  daemon/controller/core/usage/rule_keys.c daemon/controller/core/usage/rule_keys.h \
  daemon/controller/core/usage/quota_moves.c daemon/controller/core/usage/quota_moves.h \
  daemon/controller/core/usage/quota_rules.c daemon/controller/core/usage/quota_rules.h \
  daemon/controller/core/usage/quotas.c daemon/controller/core/usage/quotas.h \
  daemon/controller/core/usage/resource_use.c daemon/controller/core/usage/resource_use.h \
  daemon/controller/core/usage/shares.c daemon/controller/core/usage/shares.h \
  daemon/controller/core/usage/statistics.c daemon/controller/core/usage/statistics.h \
  daemon/controller/core/usage/storage.c daemon/controller/core/usage/storage.h
CORE_LIBS = libcore.a libscheduler.a libplan.a $(POLICY_LIBS)
