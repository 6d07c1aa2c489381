# daemon/slurm — a client of slurmrestd, and the service that uses it
libdaemon_a_SOURCES += \
  daemon/services/slurm_pools.c daemon/services/slurm_pools.h \
  daemon/services/slurm_slots.c daemon/services/slurm_slots.h \
  daemon/slurm/api.c daemon/slurm/api.h \
  daemon/slurm/batch.c daemon/slurm/batch.h \
  daemon/slurm/rest.c daemon/slurm/rest.h \
  daemon/slurm/script.c
