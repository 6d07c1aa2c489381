# daemon/common/io — files, clocks, credentials and programs
noinst_LIBRARIES += libio.a
libio_a_SOURCES = \
  daemon/common/io/clock.c daemon/common/io/clock.h \
  daemon/common/io/code_file.c daemon/common/io/code_file.h \
  daemon/common/io/credential.c daemon/common/io/credential.h \
  daemon/common/io/disk_quota.c daemon/common/io/disk_quota.h \
  daemon/common/io/durable.c daemon/common/io/durable.h \
  daemon/common/io/file_systems.c daemon/common/io/file_systems.h \
  daemon/common/io/files.c daemon/common/io/files.h \
  daemon/common/io/git.c daemon/common/io/git.h \
  daemon/common/io/http_client.c daemon/common/io/http_client.h \
  daemon/common/io/image_cache.c daemon/common/io/image_cache.h \
  daemon/common/io/mounts.c daemon/common/io/mounts.h \
  daemon/common/io/parallel.c daemon/common/io/parallel.h \
  daemon/common/io/private_mount.c daemon/common/io/private_mount.h \
  daemon/common/io/process.c daemon/common/io/process.h \
  daemon/common/io/python.c daemon/common/io/python.h \
  daemon/common/io/shell_state.c daemon/common/io/shell_state.h \
  daemon/common/io/slurm_command.c daemon/common/io/slurm_command.h \
  daemon/common/io/standard_output.h \
  daemon/common/io/system.c daemon/common/io/system.h \
  daemon/common/io/tcp_port.c daemon/common/io/tcp_port.h \
  daemon/common/io/write_ban.c daemon/common/io/write_ban.h \
  daemon/common/io/zone_file.c daemon/common/io/zone_file.h
