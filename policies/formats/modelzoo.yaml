# Cerebras ModelZoo. Keys: wafer-run(8).
apiVersion: wafer/v1
kind: CheckpointFormat
name: modelzoo
checkpoints:                    # cstorch.save renames a finished file into place
  - '^checkpoint_([0-9]+)(_[0-9_]+)?\.mdl$'
  - '^[^0-9]+([0-9]+)(_[0-9_]+)?\.mdl$'
  - '^(checkpoint|ckpt|last|latest)\.mdl$'
index: checkpoints_index.yaml   # ModelZoo resumes through it; a plain script has none
exact_progress: true
progress:
  - pattern: '\| Train Device=[^,]*, Step=([0-9]+), Loss=([^,]+)'
    groups: [step, loss]
  - pattern: 'Avg Eval Loss: ([^ ]+)'
    groups: [eval_loss]
