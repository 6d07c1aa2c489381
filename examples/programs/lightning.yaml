# PyTorch Lightning on two systems. The framework adds --ckpt_path at a restart.
# Submit it from this directory: wafer submit lightning.yaml
apiVersion: wafer/v1
kind: Job
name: lightning
limit: 1h
systems: {count: 2}
program:
  command: [python, train_lightning.py, --default_root_dir, out-lightning, --devices, "${WAFER_WORLD_SIZE}"]
  framework: lightning
fallback: {pool: gpu}
