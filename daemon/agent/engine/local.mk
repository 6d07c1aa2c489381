# daemon/agent/engine — what a simulated system does; pure: links plan, batch, model and base
noinst_LIBRARIES += libengine.a
libengine_a_SOURCES = \
  daemon/agent/engine/agent.c daemon/agent/engine/agent.h \
  daemon/agent/engine/agent_faults.c \
  daemon/agent/engine/agent_parts.h \
  daemon/agent/engine/agent_program.c \
  daemon/agent/engine/agent_report.c \
  daemon/agent/engine/chance.c daemon/agent/engine/chance.h \
  daemon/agent/engine/lease.c daemon/agent/engine/lease.h \
  daemon/agent/engine/restart_check.c daemon/agent/engine/restart_check.h \
  daemon/agent/engine/slurm_run.c daemon/agent/engine/slurm_run.h \
  daemon/agent/engine/units.c daemon/agent/engine/units.h \
  daemon/agent/engine/verdict.c daemon/agent/engine/verdict.h \
  daemon/agent/engine/modelled/compile.c daemon/agent/engine/modelled/compile.h \
  daemon/agent/engine/modelled/detector.c daemon/agent/engine/modelled/detector.h \
  daemon/agent/engine/modelled/loss.c daemon/agent/engine/modelled/loss.h \
  daemon/agent/engine/modelled/phases.c daemon/agent/engine/modelled/phases.h \
  daemon/agent/engine/modelled/rate.c daemon/agent/engine/modelled/rate.h \
  daemon/agent/engine/modelled/run.c daemon/agent/engine/modelled/run.h \
  daemon/agent/engine/modelled/run_divergence.c \
  daemon/agent/engine/modelled/run_faults.c \
  daemon/agent/engine/modelled/run_messages.c \
  daemon/agent/engine/modelled/run_parts.h \
  daemon/agent/engine/modelled/run_save.c \
  daemon/agent/engine/modelled/run_steps.c \
  daemon/agent/engine/modelled/trainer_log.c daemon/agent/engine/modelled/trainer_log.h \
  daemon/agent/engine/modelled/training.c daemon/agent/engine/modelled/training.h \
  daemon/agent/engine/modelled/workload.c daemon/agent/engine/modelled/workload.h \
  daemon/agent/engine/report/effects.c daemon/agent/engine/report/effects.h \
  daemon/agent/engine/report/metrics.c daemon/agent/engine/report/metrics.h \
  daemon/agent/engine/report/samples.c daemon/agent/engine/report/samples.h
ENGINE_LIBS = libengine.a $(PLAN_LIBS)
