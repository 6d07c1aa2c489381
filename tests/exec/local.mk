# tests/exec — the parts of wafer-run that need no process
check_PROGRAMS += tests/exec/test_archive tests/exec/test_output
TESTS += tests/exec/test_archive tests/exec/test_output
tests_exec_test_archive_CPPFLAGS = $(TEST_CPPFLAGS)
tests_exec_test_archive_CFLAGS = $(TEST_CFLAGS)
tests_exec_test_archive_LDADD = $(SIM_LIBS) $(CHECK_LIBS)
tests_exec_test_output_CPPFLAGS = $(TEST_CPPFLAGS)
tests_exec_test_output_CFLAGS = $(TEST_CFLAGS)
tests_exec_test_output_LDADD = $(SIM_LIBS) $(CHECK_LIBS)
