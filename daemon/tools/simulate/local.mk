# daemon/tools/simulate — the helper of `wafer simulate`
noinst_LIBRARIES += libsimulate.a
libsimulate_a_SOURCES = \
  daemon/tools/simulate/alternative.c daemon/tools/simulate/alternative.h \
  daemon/tools/simulate/chart.c daemon/tools/simulate/chart.h \
  daemon/tools/simulate/flags.c daemon/tools/simulate/flags.h \
  daemon/tools/simulate/study.c daemon/tools/simulate/study.h \
  daemon/tools/simulate/summary.c daemon/tools/simulate/summary.h \
  daemon/tools/simulate/timeline.c daemon/tools/simulate/timeline.h \
  daemon/tools/simulate/trace_input.c daemon/tools/simulate/trace_input.h \
  daemon/tools/simulate/trace_resources.c daemon/tools/simulate/trace_resources.h \
  daemon/tools/simulate/trace_run.c daemon/tools/simulate/trace_run.h \
  daemon/tools/simulate/trace_site.c daemon/tools/simulate/trace_site.h \
  daemon/tools/simulate/trace_summary.c daemon/tools/simulate/trace_summary.h \
  daemon/tools/simulate/trial.c daemon/tools/simulate/trial.h
SIMULATE_LIBS = libsimulate.a libvirtual.a libengine.a libapi.a libconfig.a libreplay.a libnotify.a libnet.a libio.a \
  $(CORE_LIBS) $(ZLIB_LIBS) $(CSV_LIBS) -lpthread

helper_PROGRAMS += wafer-simulate
wafer_simulate_SOURCES = daemon/tools/simulate/main.c
wafer_simulate_LDADD = $(SIMULATE_LIBS) $(ALLOCATOR_LIBS)
