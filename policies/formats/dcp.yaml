# torch.distributed.checkpoint, with one directory per step. Keys: wafer-run(8).
apiVersion: wafer/v1
kind: CheckpointFormat
name: dcp
checkpoints: ['^(|step|iter|ckpt|checkpoint|global_step|checkpoint[-_]step)[-_=]?([0-9]+)$']
required: [.metadata]           # renamed into place after every rank has synced its shard
progress:
  - pattern: '(^|[^[:alpha:]_/]|global_)([Ss]tep|[Ii]ter|[Ii]teration)["'']?[ =:]+([0-9]+)( ?/ ?([0-9]+))?'
    groups: [skip, skip, step, skip, total]
  - pattern: '(^|[^[:alpha:]_/ ] *|[Tt]rain[_/ ])[Ll]oss["'']?[ =:]+([-+.0-9]+|[Nn]a[Nn]\b|inf\b)'
    groups: [skip, loss]
  - pattern: '([Ee]val|[Vv]al|[Vv]alidation)[_/ ][Ll]oss["'']?[ =:]+([-+.0-9]+)'
    groups: [skip, eval_loss]
