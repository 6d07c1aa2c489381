# tests/trainers — real trainers, and the launchers and wrappers that start them. The longest come first.
dist_check_SCRIPTS += tests/trainers/host_cuda.sh
dist_check_SCRIPTS += tests/trainers/trl.sh tests/trainers/unmodified.sh tests/trainers/cerebras.sh tests/trainers/wrappers.sh \
  tests/trainers/launchers.sh tests/trainers/command_lines.sh tests/trainers/torch.sh tests/trainers/torch_hosts.sh \
  tests/trainers/modelzoo.sh tests/trainers/real_outage.sh tests/trainers/second_trainer.sh tests/trainers/loop.sh tests/trainers/guides.sh
EXTRA_DIST += tests/trainers/lib.sh tests/trainers/interrupted.py tests/trainers/killed_while_saving.py tests/trainers/slow_pool.py tests/trainers/zoo_cluster.py
dist_check_SCRIPTS += tests/trainers/loop_cuda.sh tests/trainers/own_command.sh tests/trainers/adapter_hosts.sh
EXTRA_DIST += tests/trainers/killed_at_print.py tests/trainers/loop_models.py
dist_check_SCRIPTS += tests/trainers/zero3.sh tests/trainers/zero3_saves.sh tests/trainers/fsdp2.sh tests/trainers/lightning_zero2.sh
EXTRA_DIST += tests/trainers/sharded_lib.sh tests/trainers/sharded.py tests/trainers/sharded_trainer.py tests/trainers/sharded_lightning.py
dist_check_SCRIPTS += tests/trainers/downgrade.sh tests/trainers/forecast.sh tests/trainers/jax.sh tests/trainers/restarts.sh tests/trainers/slow_pool.sh tests/trainers/small_disk.sh
