# tests/scheduler — links scheduler and base
check_PROGRAMS += tests/scheduler/test_scheduler
TESTS += tests/scheduler/test_scheduler
tests_scheduler_test_scheduler_LDADD = $(SCHEDULER_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/scheduler/test_score
TESTS += tests/scheduler/test_score
tests_scheduler_test_score_LDADD = $(SCHEDULER_LIBS) $(CHECK_LIBS) -lm

check_PROGRAMS += tests/scheduler/test_waiting
TESTS += tests/scheduler/test_waiting
tests_scheduler_test_waiting_LDADD = $(SCHEDULER_LIBS) $(CHECK_LIBS)
