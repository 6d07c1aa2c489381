# daemon/agent/exec — wafer-run: supervises one attempt of a program
noinst_LIBRARIES += libexec.a
libexec_a_SOURCES = \
  daemon/agent/exec/environment/environment.c daemon/agent/exec/environment/environment.h \
  daemon/agent/exec/environment/full_disk.c daemon/agent/exec/environment/full_disk.h \
  daemon/agent/exec/environment/gpu_variables.c daemon/agent/exec/environment/gpu_variables.h \
  daemon/agent/exec/environment/scratch.c daemon/agent/exec/environment/scratch.h \
  daemon/agent/exec/environment/scratch_reuse.c daemon/agent/exec/environment/scratch_reuse.h \
  daemon/agent/exec/environment/strays.c daemon/agent/exec/environment/strays.h \
  daemon/agent/exec/environment/temporary.c daemon/agent/exec/environment/temporary.h \
  daemon/agent/exec/files/restore/deleted.c daemon/agent/exec/files/restore/deleted.h \
  daemon/agent/exec/files/restore/tables.c daemon/agent/exec/files/restore/tables.h \
  daemon/agent/exec/output/advance.c daemon/agent/exec/output/advance.h \
  daemon/agent/exec/output/alerts.c daemon/agent/exec/output/alerts.h \
  daemon/agent/exec/output/framework_watch.c daemon/agent/exec/output/framework_watch.h \
  daemon/agent/exec/output/job_log.c daemon/agent/exec/output/job_log.h \
  daemon/agent/exec/output/latest.c daemon/agent/exec/output/latest.h \
  daemon/agent/exec/output/metric_words.c daemon/agent/exec/output/metric_words.h \
  daemon/agent/exec/output/printed_metrics.c daemon/agent/exec/output/printed_metrics.h \
  daemon/agent/exec/output/progress.c daemon/agent/exec/output/progress.h \
  daemon/agent/exec/output/rank_errors.c daemon/agent/exec/output/rank_errors.h \
  daemon/agent/exec/output/step_counter.c daemon/agent/exec/output/step_counter.h \
  daemon/agent/exec/prepare/convert.c \
  daemon/agent/exec/prepare/host.c \
  daemon/agent/exec/prepare/image.c \
  daemon/agent/exec/prepare/inputs.c daemon/agent/exec/prepare/inputs.h \
  daemon/agent/exec/prepare/parents.c \
  daemon/agent/exec/prepare/paths.c \
  daemon/agent/exec/prepare/prepare.c daemon/agent/exec/prepare/prepare.h \
  daemon/agent/exec/prepare/rescue.c \
  daemon/agent/exec/prepare/restore.c \
  daemon/agent/exec/prepare/steps.h \
  daemon/agent/exec/process/code.c daemon/agent/exec/process/code.h \
  daemon/agent/exec/process/command.c daemon/agent/exec/process/command.h \
  daemon/agent/exec/process/containers.c daemon/agent/exec/process/containers.h \
  daemon/agent/exec/process/gatekeeper.c daemon/agent/exec/process/gatekeeper.h \
  daemon/agent/exec/process/pipelines.c daemon/agent/exec/process/pipelines.h \
  daemon/agent/exec/process/ranks.c daemon/agent/exec/process/ranks.h \
  daemon/agent/exec/process/serving.c daemon/agent/exec/process/serving.h \
  daemon/agent/exec/process/stop.c daemon/agent/exec/process/stop.h \
  daemon/agent/exec/process/tasks.c daemon/agent/exec/process/tasks.h \
  daemon/agent/exec/process/usage.c daemon/agent/exec/process/usage.h \
  daemon/agent/exec/supervisor/adapter.c \
  daemon/agent/exec/supervisor/announce.c \
  daemon/agent/exec/supervisor/backup.c \
  daemon/agent/exec/supervisor/checkpoints.c \
  daemon/agent/exec/supervisor/containers.c \
  daemon/agent/exec/supervisor/deleted.c \
  daemon/agent/exec/supervisor/exit.c \
  daemon/agent/exec/supervisor/forecast.c \
  daemon/agent/exec/supervisor/framework.c \
  daemon/agent/exec/supervisor/gang.c \
  daemon/agent/exec/supervisor/handover.c \
  daemon/agent/exec/supervisor/last_save.c \
  daemon/agent/exec/supervisor/launch_hint.c \
  daemon/agent/exec/supervisor/loop.c \
  daemon/agent/exec/supervisor/move.c \
  daemon/agent/exec/supervisor/private.c \
  daemon/agent/exec/supervisor/provisional.c \
  daemon/agent/exec/supervisor/result.c \
  daemon/agent/exec/supervisor/resume.c \
  daemon/agent/exec/supervisor/state.h \
  daemon/agent/exec/supervisor/start.c \
  daemon/agent/exec/supervisor/status.c \
  daemon/agent/exec/supervisor/supervisor.c daemon/agent/exec/supervisor/supervisor.h \
  daemon/agent/exec/trainer/adapter.c daemon/agent/exec/trainer/adapter.h \
  daemon/agent/exec/trainer/facts.c daemon/agent/exec/trainer/facts.h

# Every attempt starts this program, so it loads as few shared libraries as it can.
EXEC_LIBS = libexec.a libfiles.a libcode.a libisolation.a libspool.a libgpu.a libckptarchive.a libnet.a libio.a libengine.a libbatch.a libplan.a libmodel.a libproto.a libbase.a \
  $(PROTOBUF_C_LIBS) $(SODIUM_LIBS) $(JANSSON_LIBS) -lpthread
helper_PROGRAMS += wafer-run
wafer_run_SOURCES = daemon/agent/exec/main.c
wafer_run_LDADD = $(EXEC_LIBS)
# Descriptors of unused messages would have to be relocated at each start. With lazy binding, each
# child of a launcher would resolve the same symbols again.
wafer_run_LDFLAGS = $(AM_LDFLAGS) -Wl,--gc-sections -Wl,-z,now
