# tests/host — parts by themselves, and the real process from the other side
tests_host_tests = tests/host/test_clock tests/host/test_gpus tests/host/test_logs tests/host/test_pace \
  tests/host/test_capacity tests/host/test_spares tests/host/test_wafersim
check_PROGRAMS += $(tests_host_tests)
TESTS += $(tests_host_tests)
EXTRA_DIST += tests/host/controller.h

tests_host_test_capacity_LDADD = $(SIM_LIBS) $(CHECK_LIBS)

tests_host_test_clock_LDADD = $(SIM_LIBS) $(CHECK_LIBS)

tests_host_test_gpus_LDADD = $(SIM_LIBS) $(CHECK_LIBS)

tests_host_test_logs_LDADD = $(SIM_LIBS) $(CHECK_LIBS)

tests_host_test_pace_LDADD = $(SIM_LIBS) $(CHECK_LIBS)

tests_host_test_spares_LDADD = $(SIM_LIBS) $(CHECK_LIBS)

tests_host_test_wafersim_LDADD = $(SIM_LIBS) $(CHECK_LIBS)
EXTRA_tests_host_test_wafersim_DEPENDENCIES = wafersim

dist_check_SCRIPTS += tests/host/copied_spool.sh
