# tests/controller — the pieces of the shell that need no whole daemon around them
tests_controller_tests = \
  tests/controller/test_clock \
  tests/controller/test_facts \
  tests/controller/test_logs \
  tests/controller/test_options \
  tests/controller/test_pipeline \
  tests/controller/test_reload \
  tests/controller/test_report \
  tests/controller/test_ring \
  tests/controller/test_settings \
  tests/controller/test_streams \
  tests/controller/test_workers
check_PROGRAMS += $(tests_controller_tests)
TESTS += $(tests_controller_tests)
dist_check_SCRIPTS += tests/controller/test_start.sh tests/controller/test_trimming.sh
tests_controller_libs = $(DAEMON_LIBS) $(CHECK_LIBS)

tests_controller_test_clock_LDADD = $(tests_controller_libs)

tests_controller_test_facts_SOURCES = \
  tests/controller/test_facts.c tests/store/synthetic.c tests/store/synthetic.h
tests_controller_test_facts_LDADD = $(tests_controller_libs)

tests_controller_test_logs_LDADD = $(tests_controller_libs)

tests_controller_test_options_LDADD = $(tests_controller_libs)

tests_controller_test_pipeline_LDADD = $(tests_controller_libs)

tests_controller_test_report_LDADD = $(tests_controller_libs)

tests_controller_test_reload_LDADD = $(tests_controller_libs)

tests_controller_test_ring_LDADD = $(tests_controller_libs)

tests_controller_test_settings_LDADD = $(tests_controller_libs)

tests_controller_test_streams_LDADD = $(tests_controller_libs)

tests_controller_test_workers_LDADD = $(tests_controller_libs)

check_PROGRAMS += tests/controller/test_login
TESTS += tests/controller/test_login
tests_controller_test_login_LDADD = libssh.a $(NET_LIBS) $(CHECK_LIBS)
