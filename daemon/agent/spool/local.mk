# daemon/agent/spool — what the agent, wafer-run and wafer-step share
noinst_LIBRARIES += libspool.a
libspool_a_SOURCES = \
  daemon/agent/spool/attempt.h \
  daemon/agent/spool/container.c daemon/agent/spool/container.h \
  daemon/agent/spool/gate.c daemon/agent/spool/gate.h \
  daemon/agent/spool/gpus.c daemon/agent/spool/gpus.h \
  daemon/agent/spool/capacity.c daemon/agent/spool/capacity.h \
  daemon/agent/spool/limits.c daemon/agent/spool/limits.h \
  daemon/agent/spool/mpi.c daemon/agent/spool/mpi.h \
  daemon/agent/spool/background.c daemon/agent/spool/background.h \
  daemon/agent/spool/furthest_save.c daemon/agent/spool/furthest_save.h \
  daemon/agent/spool/processes.c daemon/agent/spool/processes.h \
  daemon/agent/spool/settings.c daemon/agent/spool/settings.h \
  daemon/agent/spool/spool.c daemon/agent/spool/spool.h
