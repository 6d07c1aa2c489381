# tests/checkpoints — the saves of real programs, their backups and their restores. The longest come first.
dist_check_SCRIPTS += tests/checkpoints/resume_points.sh tests/checkpoints/pieces.sh tests/checkpoints/outputs.sh \
  tests/checkpoints/checkpoints.sh tests/checkpoints/encryption.sh tests/checkpoints/differential.sh \
  tests/checkpoints/full_vault.sh tests/checkpoints/direct.sh tests/checkpoints/gangs.sh tests/checkpoints/in_place.sh \
  tests/checkpoints/differential_vault.sh tests/checkpoints/handover.sh tests/checkpoints/power_cut.sh \
  tests/checkpoints/lost_writes.sh \
  tests/checkpoints/disks.sh tests/checkpoints/stop_saves.sh
dist_check_SCRIPTS += tests/checkpoints/frameworks.sh tests/checkpoints/real_saves.sh \
  tests/checkpoints/conversion.sh tests/checkpoints/base_model.sh tests/checkpoints/rollback.sh
EXTRA_DIST += tests/checkpoints/cszoo tests/checkpoints/lib.sh tests/checkpoints/differential.py tests/checkpoints/differential_disk.py \
  tests/checkpoints/differential_vault.py tests/checkpoints/generated.py tests/checkpoints/s3_proxy.py
dist_check_SCRIPTS += tests/checkpoints/result.sh tests/checkpoints/quota.sh tests/checkpoints/phases.sh tests/checkpoints/adapter.sh
EXTRA_DIST += tests/checkpoints/slow_backup.sh tests/checkpoints/phased_zoo.py
dist_check_SCRIPTS += tests/checkpoints/shared_directory.sh tests/checkpoints/rescue.sh
dist_check_SCRIPTS += tests/checkpoints/private_saves.sh
