# Trains with cerebras-pytorch, and continues in plain PyTorch if the wafers fail; see docs/jobs/cerebras.md.
# Submit it from this directory: wafer submit cerebras-fallback.yaml
apiVersion: wafer/v1
kind: Job
name: cerebras
queue: wafer
program:
  command: [python, train_cerebras.py, --model_dir, out, --steps, "300"]
  resume_args: [--checkpoint_path, "${WAFER_RESUME_FROM}"]
  launch: plain
checkpoint: {format: modelzoo, output_dir: out}
fallback:
  pool: gpu
  when: [NO_HEALTHY_SYSTEM]
  program:
    command: [python, train_torch.py, --model_dir, out, --steps, "300"]
  convert: [python, convert_cerebras.py]
  carries: weights              # the optimizer starts afresh
  loss_tolerance: 0.25
