# tests/programs — real programs, from the command line. The longest come first.
dist_check_SCRIPTS += tests/programs/torch.sh tests/programs/outputs.sh tests/programs/faults.sh tests/programs/kills.sh \
  tests/programs/torch_hosts.sh tests/programs/remote.sh tests/programs/governance.sh tests/programs/cases.sh \
  tests/programs/checkpoints.sh tests/programs/run.sh tests/programs/encryption.sh tests/programs/moves.sh \
  tests/programs/series.sh tests/programs/provenance.sh tests/programs/differential.sh \
  tests/programs/stops.sh tests/programs/names.sh tests/programs/progress.sh tests/programs/late.sh \
  tests/programs/fetch.sh \
  tests/programs/no_mounts.sh tests/programs/crowd.sh tests/programs/environment.sh \
  tests/programs/devices.sh tests/programs/confinement.sh tests/programs/sandbox.sh tests/programs/probe.sh \
  tests/programs/broken_gpus.sh tests/programs/full_vault.sh tests/programs/direct.sh tests/programs/gangs.sh \
  tests/programs/in_place.sh tests/programs/differential_vault.sh \
  tests/programs/reuse.sh tests/programs/host_access.sh \
  tests/programs/handover.sh \
  tests/programs/outage.sh tests/programs/power_cut.sh tests/programs/shell.sh tests/programs/restore.sh tests/programs/interactive.sh tests/programs/snapshot.sh tests/programs/disks.sh
EXTRA_DIST += tests/programs/lib.sh tests/programs/killed_while_saving.py tests/programs/differential.py \
  tests/programs/differential_disk.py tests/programs/differential_vault.py \
  tests/programs/generated.py tests/programs/s3_proxy.py tests/peers/nvidia-smi tests/peers/broken_host.c \
  tests/peers/machine.sh tests/peers/without_syscall.py tests/programs/crowd.py tests/peers/p384.cnf \
  tests/peers/minio.sh tests/service/isolation.sh

check_PROGRAMS += tests/peers/scripted_agent
tests_peers_scripted_agent_LDADD = $(SIM_LIBS)
