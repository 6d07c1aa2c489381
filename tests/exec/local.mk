# tests/exec — the parts of wafer-run that need no agent
check_PROGRAMS += tests/exec/test_archive tests/exec/test_output
TESTS += tests/exec/test_archive tests/exec/test_output
tests_exec_test_archive_LDADD = libexec.a libfiles.a libcode.a $(SIM_LIBS) $(CHECK_LIBS)
tests_exec_test_output_LDADD = libexec.a libfiles.a libcode.a $(SIM_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/exec/test_metrics
TESTS += tests/exec/test_metrics
tests_exec_test_metrics_LDADD = $(tests_exec_test_output_LDADD)

check_PROGRAMS += tests/exec/test_owner
TESTS += tests/exec/test_owner
tests_exec_test_owner_SOURCES = tests/exec/test_owner.c daemon/agent/exec/isolation/owner.c
tests_exec_test_owner_LDADD = $(BASE_LIBS) $(CHECK_LIBS)

# Linking no io proves that the resume rules reach no file and no clock.
check_PROGRAMS += tests/exec/test_resume
TESTS += tests/exec/test_resume
tests_exec_test_resume_LDADD = libfiles.a $(MODEL_LIBS) $(CHECK_LIBS)
EXTRA_DIST += tests/exec/scenarios

check_PROGRAMS += tests/exec/test_training
TESTS += tests/exec/test_training
tests_exec_test_training_LDADD = libexec.a $(SIM_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/exec/test_code_reads
TESTS += tests/exec/test_code_reads
tests_exec_test_code_reads_LDADD = libcode.a $(SIM_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/exec/test_code_watch
TESTS += tests/exec/test_code_watch
tests_exec_test_code_watch_LDADD = libcode.a $(SIM_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/exec/test_data_check
TESTS += tests/exec/test_data_check
tests_exec_test_data_check_LDADD = libfiles.a $(SIM_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/exec/test_tree
TESTS += tests/exec/test_tree
tests_exec_test_tree_LDADD = libfiles.a $(SIM_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/exec/test_gate
TESTS += tests/exec/test_gate
tests_exec_test_gate_LDADD = libexec.a libspool.a $(SIM_LIBS) $(CHECK_LIBS)
