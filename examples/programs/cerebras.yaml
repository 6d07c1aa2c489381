# A cerebras-pytorch script on its CPU backend. For ModelZoo, use --framework modelzoo instead.
# Submit it from this directory: wafer submit cerebras.yaml
apiVersion: wafer/v1
kind: Job
name: cerebras
limit: 1h
program:
  command: [python, train_cerebras.py, --model_dir, out]
  resume_args: [--checkpoint_path, "${WAFER_RESUME_FROM}"]
  launch: plain
checkpoint: {format: modelzoo, output_dir: out}
fallback: {pool: gpu}
