# tests/plan — the performance model, its calibration, and the readers of other tools' files
tests_plan_inputs = tests/plan/inputs.c tests/plan/inputs.h

check_PROGRAMS += tests/plan/calibrate
tests_plan_calibrate_SOURCES = tests/plan/calibrate.c $(tests_plan_inputs)
tests_plan_calibrate_LDADD = libcli.a libio.a $(PLAN_LIBS)
dist_check_SCRIPTS += tests/plan/advice.sh tests/plan/calibration.sh tests/plan/transformers.sh tests/plan/serving.sh
EXTRA_DIST += tests/plan/README.md tests/plan/published.txt tests/plan/calibration.md tests/plan/serving.txt \
  tests/plan/transformers_models.py tests/plan/transformers_check.py \
  tests/plan/transformers_table.py

calibrate: $(BUILT_SOURCES)
	@$(MAKE) $(AM_MAKEFLAGS) -s tests/plan/calibrate >&2
	@$(AM_TESTS_ENVIRONMENT) tests/plan/calibrate $(CALIBRATE_FLAGS)
.PHONY: calibrate

if HAVE_CHECK
check_PROGRAMS += tests/plan/test_estimate tests/plan/test_import
TESTS += tests/plan/test_estimate tests/plan/test_import

tests_plan_test_estimate_SOURCES = tests/plan/test_estimate.c $(tests_plan_inputs)
tests_plan_test_estimate_LDADD = $(PLAN_LIBS) $(CHECK_LIBS)

tests_plan_test_import_SOURCES = tests/plan/test_import.c $(tests_plan_inputs)
tests_plan_test_import_LDADD = libimport.a $(MODEL_LIBS) $(CHECK_LIBS)
endif
