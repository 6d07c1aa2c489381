# tests/simulate — wafer simulate, against the planner, Daly's formula and a live controller
check_PROGRAMS += tests/simulate/test_simulate
TESTS += tests/simulate/test_simulate
tests_simulate_test_simulate_LDADD = $(SIMULATE_LIBS) $(CHECK_LIBS)
dist_check_SCRIPTS += tests/simulate/busy_sites.sh tests/simulate/busy_sites_all.sh
dist_check_SCRIPTS += tests/simulate/command.sh tests/simulate/fallback.sh tests/simulate/guide.sh tests/simulate/large.sh tests/simulate/live.sh tests/simulate/model.sh tests/simulate/ranking.sh
dist_check_SCRIPTS += tests/simulate/trace.sh tests/simulate/trace_input.sh tests/simulate/trace_kth.sh tests/simulate/trace_limits.sh tests/simulate/trace_live.sh
EXTRA_DIST += tests/simulate/lib.sh tests/simulate/busy_sites.py tests/simulate/drawn.py tests/simulate/llama3-70b.yaml tests/simulate/llama3-405b.yaml
