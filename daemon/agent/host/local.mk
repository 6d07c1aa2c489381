# daemon/agent/host — wafersim: the process around the engine; sd-event
sbin_PROGRAMS += wafersim
noinst_LIBRARIES += libsim.a
libsim_a_SOURCES = \
  daemon/agent/host/clock.c daemon/agent/host/clock.h \
  daemon/agent/host/gpu_order.c daemon/agent/host/gpu_order.h \
  daemon/agent/host/host.c daemon/agent/host/host.h \
  daemon/agent/host/logs.c daemon/agent/host/logs.h \
  daemon/agent/host/notices.c daemon/agent/host/notices.h \
  daemon/agent/host/pace.c daemon/agent/host/pace.h \
  daemon/agent/host/shards.c daemon/agent/host/shards.h \
  daemon/agent/host/programs/directory.c \
  daemon/agent/host/programs/gpu_tests.c \
  daemon/agent/host/programs/gpus.c \
  daemon/agent/host/programs/inbox.c \
  daemon/agent/host/programs/launch.c \
  daemon/agent/host/programs/code_copies.c \
  daemon/agent/host/programs/leftovers.c \
  daemon/agent/host/programs/limit.c \
  daemon/agent/host/programs/log.c \
  daemon/agent/host/programs/monitor.c \
  daemon/agent/host/programs/outbox.c \
  daemon/agent/host/programs/pause.c \
  daemon/agent/host/programs/programs.c daemon/agent/host/programs/programs.h \
  daemon/agent/host/programs/script_jobs.c daemon/agent/host/programs/script_jobs.h \
  daemon/agent/host/programs/slurm.c \
  daemon/agent/host/programs/slurm_job.c daemon/agent/host/programs/slurm_job.h \
  daemon/agent/host/programs/state.h \
  daemon/agent/host/programs/store.c \
  daemon/agent/host/programs/submitted.c \
  daemon/agent/host/programs/tasks.c \
  daemon/agent/host/setup/identity.c daemon/agent/host/setup/identity.h \
  daemon/agent/host/setup/kept_faults.c daemon/agent/host/setup/kept_faults.h \
  daemon/agent/host/setup/options.c daemon/agent/host/setup/options.h \
  daemon/agent/host/setup/platforms.c daemon/agent/host/setup/platforms.h

SIM_LIBS = libsim.a libasync.a libspool.a $(REMOTE_LIBS) liblog.a libnet.a libio.a $(ENGINE_LIBS) $(SYSTEMD_LIBS) -lpthread

wafersim_SOURCES = daemon/agent/host/main.c
wafersim_LDADD = $(SIM_LIBS) $(ALLOCATOR_LIBS)

# The agent has two names, in the build tree too.
all-local: wafer-agent
wafer-agent: | wafersim$(EXEEXT)
	$(AM_V_GEN)ln -sf wafersim $@
CLEANFILES += wafer-agent
install-exec-hook:
	ln -sf wafersim '$(DESTDIR)$(sbindir)/wafer-agent'
uninstall-hook:
	rm -f '$(DESTDIR)$(sbindir)/wafer-agent'
