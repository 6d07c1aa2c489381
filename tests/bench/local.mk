# tests/bench — how fast it is, beside what the machine can do; `make bench`, never `make check`
tests_bench_programs = \
  tests/bench/data_check \
  tests/bench/encrypt \
  tests/bench/hosts \
  tests/bench/limits \
  tests/bench/load \
  tests/bench/commands \
  tests/bench/passes \
  tests/bench/shared_hosts \
  tests/bench/two_pools \
  tests/bench/steps tests/bench/sampling
EXTRA_PROGRAMS += $(tests_bench_programs)
tests_bench_shared = tests/bench/measure.c tests/bench/measure.h
tests_bench_request = tests/bench/job_request.c tests/bench/job_request.h
tests_bench_cppflags = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/bench

tests_bench_limits_SOURCES = tests/bench/limits.c $(tests_bench_shared) $(tests_bench_request)
tests_bench_limits_CPPFLAGS = $(tests_bench_cppflags)
tests_bench_limits_LDADD = $(MODEL_LIBS) $(SYSTEMD_LIBS) $(SQLITE_LIBS)

tests_bench_load_SOURCES = tests/bench/load.c $(tests_bench_shared) $(tests_bench_request)
tests_bench_load_CPPFLAGS = $(tests_bench_cppflags)
tests_bench_load_LDADD = $(NET_LIBS)

tests_bench_commands_SOURCES = tests/bench/commands.c tests/bench/loop_watch.h $(tests_bench_shared)
tests_bench_commands_CPPFLAGS = $(tests_bench_cppflags)
tests_bench_commands_LDADD = $(NET_LIBS)

tests_bench_passes_SOURCES = tests/bench/passes.c $(tests_bench_shared)
tests_bench_passes_CPPFLAGS = $(tests_bench_cppflags)
tests_bench_passes_LDADD = $(REPLAY_LIBS)

tests_bench_shared_hosts_SOURCES = tests/bench/shared_hosts.c $(tests_bench_shared)
tests_bench_shared_hosts_CPPFLAGS = $(tests_bench_cppflags)
tests_bench_shared_hosts_LDADD = $(CORE_LIBS) $(ALLOCATOR_LIBS)

tests_bench_two_pools_SOURCES = tests/bench/two_pools.c $(tests_bench_shared)
tests_bench_two_pools_CPPFLAGS = $(tests_bench_cppflags)
tests_bench_two_pools_LDADD = $(CORE_LIBS) $(ALLOCATOR_LIBS)

tests_bench_steps_SOURCES = tests/bench/steps.c $(tests_bench_shared) $(tests_bench_request)
tests_bench_steps_CPPFLAGS = $(tests_bench_cppflags)
tests_bench_steps_LDADD = $(ENGINE_LIBS)
tests_bench_sampling_LDADD = $(EXEC_LIBS)
tests_bench_data_check_LDADD = $(EXEC_LIBS)
EXTRA_DIST += tests/bench/fingerprint.sh tests/bench/idle.sh tests/bench/isolation.sh
EXTRA_DIST += tests/bench/backup_cpu.sh

# Preloaded into waferd, so a shared object; it is the only one here.
tests/bench/loop_watch.so: tests/bench/loop_watch.c tests/bench/loop_watch.h
	$(AM_V_CCLD)$(MKDIR_P) tests/bench && \
	$(CC) $(tests_bench_cppflags) $(WARN_CFLAGS) $(CFLAGS) -fPIC -shared -o $@ $(top_srcdir)/tests/bench/loop_watch.c -ldl

extra-programs: tests/bench/loop_watch.so

# A table, and bench.json. On a quiet machine, or the figures are of what else runs.
bench: all
	@test -n '$(CHECK_LIBS)' || { echo 'make bench needs Check 0.15 (Debian: check); install it and run configure again' >&2; exit 1; }
	$(MAKE) $(AM_MAKEFLAGS) $(tests_bench_programs) tests/bench/loop_watch.so tests/dst/dst
	$(AM_TESTS_ENVIRONMENT) $(SHELL) $(top_srcdir)/tests/bench/main.sh
.PHONY: bench
CLEANFILES += bench.json tests/bench/loop_watch.so $(tests_bench_programs)
EXTRA_DIST += tests/bench/main.sh tests/bench/null.yaml tests/bench/long.yaml tests/bench/idle.yaml \
  tests/bench/loop_watch.c
EXTRA_DIST += tests/bench/sweep.sh tests/bench/preempted.sh tests/bench/loop.sh tests/bench/move.sh tests/bench/sync.sh tests/bench/delay.py
EXTRA_DIST += tests/bench/direct.sh tests/bench/programs.sh tests/bench/programs_systemd.sh tests/peers/slurm.sh
EXTRA_DIST += tests/bench/fallback.sh tests/bench/hosts.sh tests/bench/catalog.sh tests/bench/pilot.sh tests/bench/plan.sh
EXTRA_DIST += tests/bench/simulate.sh tests/bench/growth.sh tests/bench/http.sh tests/bench/http_load.py tests/bench/page.py
EXTRA_DIST += tests/bench/goodput.sh tests/bench/goodput_training.py tests/bench/goodput_figures.py
tests_bench_hosts_LDADD = $(SIM_LIBS)

tests_bench_encrypt_SOURCES = tests/bench/encrypt.c $(tests_bench_shared)
tests_bench_encrypt_CPPFLAGS = $(tests_bench_cppflags)
tests_bench_encrypt_LDADD = $(VAULT_LIBS)
