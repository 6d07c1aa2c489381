# tests/programs — real programs, from the command line
dist_check_SCRIPTS += tests/programs/torch.sh tests/programs/faults.sh tests/programs/kills.sh \
  tests/programs/torch_hosts.sh tests/programs/remote.sh tests/programs/governance.sh \
  tests/programs/cases.sh tests/programs/checkpoints.sh tests/programs/run.sh tests/programs/encryption.sh
EXTRA_DIST += tests/programs/lib.sh tests/programs/killed_while_saving.py
