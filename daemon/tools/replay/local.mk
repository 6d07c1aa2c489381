# daemon/tools/replay — the core driven by a trace
noinst_LIBRARIES += libreplay.a
libreplay_a_SOURCES = \
  daemon/tools/replay/answer.c daemon/tools/replay/answer.h \
  daemon/tools/replay/axis.c daemon/tools/replay/axis.h \
  daemon/tools/replay/canvas.c daemon/tools/replay/canvas.h \
  daemon/tools/replay/classes.c daemon/tools/replay/classes.h \
  daemon/tools/replay/drive.c daemon/tools/replay/drive.h \
  daemon/tools/replay/failure_terms.c daemon/tools/replay/failure_terms.h \
  daemon/tools/replay/failures.c daemon/tools/replay/failures.h \
  daemon/tools/replay/ignored_keys.c daemon/tools/replay/ignored_keys.h \
  daemon/tools/replay/lines.c daemon/tools/replay/lines.h \
  daemon/tools/replay/measure.c daemon/tools/replay/measure.h \
  daemon/tools/replay/options.c daemon/tools/replay/options.h \
  daemon/tools/replay/picture.c daemon/tools/replay/picture.h \
  daemon/tools/replay/places.c daemon/tools/replay/places.h \
  daemon/tools/replay/report.c daemon/tools/replay/report.h \
  daemon/tools/replay/rows.c daemon/tools/replay/rows.h \
  daemon/tools/replay/series.c daemon/tools/replay/series.h \
  daemon/tools/replay/trace.c daemon/tools/replay/trace.h daemon/tools/replay/trace_inside.h \
  daemon/tools/replay/trace_changes.c daemon/tools/replay/trace_changes.h \
  daemon/tools/replay/trace_table.c \
  daemon/tools/replay/trace_swf.c \
  daemon/tools/replay/usage.c daemon/tools/replay/usage.h
REPLAY_LIBS = libreplay.a libconfig.a libio.a $(CORE_LIBS) $(ZLIB_LIBS) $(CSV_LIBS)

helper_PROGRAMS += wafer-replay
wafer_replay_SOURCES = daemon/tools/replay/main.c daemon/tools/replay/pool.c daemon/tools/replay/pool.h
wafer_replay_LDADD = $(REPLAY_LIBS)
