# tests/dst — core and engine in one modelled world
check_PROGRAMS += tests/dst/dst
tests_dst_dst_SOURCES = \
  tests/dst/catalog.c tests/dst/catalog.h \
  tests/dst/clients.c \
  tests/dst/controller.c tests/dst/controller.h \
  tests/dst/disk.c tests/dst/disk.h \
  tests/dst/drawn_limits.c tests/dst/drawn_limits.h \
  tests/dst/dst.c \
  tests/dst/facts.c \
  tests/dst/faults.c \
  tests/dst/guards.c tests/dst/guards.h \
  tests/dst/help.c tests/dst/help.h \
  tests/dst/hosts.c \
  tests/dst/ledger.c tests/dst/ledger.h \
  tests/dst/oracle.c \
  tests/dst/programs.c \
  tests/dst/recovery.c \
  tests/dst/rule_macros.h tests/dst/scheduling.c tests/dst/scheduling.h \
  tests/dst/scratch.c tests/dst/scratch.h \
  tests/dst/shrink.c tests/dst/shrink.h \
  tests/dst/site.c \
  tests/dst/specs.c \
  tests/dst/story.c tests/dst/story.h \
  tests/dst/team_checks.c \
  tests/dst/team_requests.c \
  tests/dst/teams.c tests/dst/teams.h \
  tests/dst/trial.c tests/dst/trial.h \
  tests/dst/watch.c \
  tests/dst/webhooks.c \
  tests/dst/world.c tests/dst/world.h \
  $(tests_core_scenario)
tests_dst_dst_LDADD = libvirtual.a libstore.a libio.a libcore.a libscheduler.a libpolicy.a $(ENGINE_LIBS) $(ZLIB_LIBS) $(CHECK_LIBS) \
  $(ALLOCATOR_LIBS)
dist_check_SCRIPTS += tests/dst/test_dst.sh
# Calls of these go through guards.c.
tests_dst_guarded = \
  _ck_assert_failed \
  _mark_point \
  account_complete \
  attempt_send_start \
  attempt_send_stop \
  calendar_overlap \
  checkpoint_begun_lost \
  checkpoint_is_awaited \
  checkpoint_is_origin \
  checkpoint_to_resume \
  checkpoint_unreadable \
  compliance_note_dataset \
  core_key \
  core_recover \
  core_set_quotas \
  deliveries_recover \
  demand_grant \
  dependency_open \
  effect_checkpoint \
  job_class_state \
  job_lacks_approval host_identity_refuses \
  meters_enforce \
  metrics_load \
  overtake_one \
  promises_broken_by \
  quota_park \
  quotas_change_refusal \
  quotas_limit \
  refuse_violation \
  retention_decide \
  schedule_count \
  training_load \
  violations_find \
  zone_accepts
tests_dst_dst_LDFLAGS = $(AM_LDFLAGS) $(tests_dst_guarded:%=-Wl,--wrap=%)
