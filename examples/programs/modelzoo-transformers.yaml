# Trains a Llama with ModelZoo, and continues with the Transformers Trainer if the wafers fail; see docs/jobs/cerebras.md.
# Submit it with ModelZoo's environment active, from a directory that has params.yaml and the two scripts.
# hf-env is a second environment with Transformers and h5py: under ModelZoo's PyTorch 2.4, it cannot load its own saves.
apiVersion: wafer/v1
kind: Job
name: llama
queue: wafer
program:
  framework: modelzoo
  command: [cszoo, fit, params.yaml, --model_dir, out]
fallback:
  pool: gpu
  when: [NO_HEALTHY_SYSTEM]
  program:
    framework: transformers
    command: [hf-env/bin/python, train_llama.py, params.yaml, --output_dir, out]
  convert: [sh, convert_modelzoo.sh, params.yaml]
  carries: weights              # the optimizer starts afresh
  loss_tolerance: 0.25
