# tests/pilot — statistics, verdicts and baselines, and pilots from the command line
if HAVE_CHECK
check_PROGRAMS += tests/pilot/test_statistics tests/pilot/test_verdict tests/pilot/test_sheet tests/pilot/test_trace \
  tests/pilot/test_costs
TESTS += tests/pilot/test_statistics tests/pilot/test_verdict tests/pilot/test_sheet tests/pilot/test_trace \
  tests/pilot/test_costs
endif
tests_pilot_test_statistics_LDADD = libevaluation.a $(MODEL_LIBS) $(CHECK_LIBS) -lm
tests_pilot_test_verdict_LDADD = libevaluation.a $(MODEL_LIBS) $(CHECK_LIBS) -lm
tests_pilot_test_costs_LDADD = libevaluation.a $(MODEL_LIBS) $(CHECK_LIBS) -lm
tests_pilot_test_sheet_LDADD = $(BASELINE_LIBS) $(CHECK_LIBS) -lm
tests_pilot_test_trace_LDADD = $(BASELINE_LIBS) $(CHECK_LIBS) -lm
dist_check_SCRIPTS += tests/pilot/modelled.sh tests/pilot/programs.sh tests/pilot/access.sh \
  tests/pilot/mlflow.sh tests/pilot/slurm.sh tests/pilot/usage.sh tests/pilot/imports.sh tests/pilot/inference.sh
EXTRA_DIST += tests/pilot/lib.sh tests/pilot/hosted_api.py tests/pilot/libreoffice-de.csv tests/pilot/libreoffice-en.csv
