# tests/engine — links engine and what is below it
tests_engine_tests = tests/engine/test_training tests/engine/test_model tests/engine/test_agent \
  tests/engine/test_run tests/engine/test_lease tests/engine/test_faults tests/engine/test_watch \
  tests/engine/test_verdict tests/engine/test_slurm_run tests/engine/test_restart_check
check_PROGRAMS += $(tests_engine_tests)
TESTS += $(tests_engine_tests)

tests_engine_world = tests/engine/world.c tests/engine/world.h
tests_engine_one_world = $(tests_engine_world) tests/engine/one_world.c tests/engine/one_world.h

tests_engine_test_training_LDADD = $(ENGINE_LIBS) $(CHECK_LIBS)

tests_engine_test_model_SOURCES = tests/engine/test_model.c $(tests_engine_world)
tests_engine_test_model_LDADD = $(ENGINE_LIBS) $(CHECK_LIBS)

tests_engine_test_agent_SOURCES = tests/engine/test_agent.c $(tests_engine_one_world)
tests_engine_test_agent_LDADD = $(ENGINE_LIBS) $(CHECK_LIBS)

tests_engine_test_faults_SOURCES = tests/engine/test_faults.c $(tests_engine_one_world)
tests_engine_test_faults_LDADD = $(ENGINE_LIBS) $(CHECK_LIBS)

tests_engine_test_run_SOURCES = tests/engine/test_run.c $(tests_engine_one_world)
tests_engine_test_run_LDADD = $(ENGINE_LIBS) $(CHECK_LIBS)

tests_engine_test_lease_LDADD = $(ENGINE_LIBS) $(CHECK_LIBS)

tests_engine_test_watch_SOURCES = tests/engine/test_watch.c $(tests_engine_one_world)
tests_engine_test_watch_LDADD = $(ENGINE_LIBS) $(CHECK_LIBS)

tests_engine_test_verdict_LDADD = $(ENGINE_LIBS) $(CHECK_LIBS)
tests_engine_test_slurm_run_LDADD = $(ENGINE_LIBS) $(CHECK_LIBS)
EXTRA_DIST += tests/engine/verdicts.txt tests/engine/slurm_runs.txt

tests_engine_test_restart_check_LDADD = $(ENGINE_LIBS) $(CHECK_LIBS)
