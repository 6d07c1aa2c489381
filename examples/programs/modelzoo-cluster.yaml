# ModelZoo on the user node of a Cerebras cluster; see docs/cerebras.md.
apiVersion: wafer/v1
kind: Job
name: modelzoo
queue: wafer
systems: {count: 2}
limit: 24h
program:
  framework: modelzoo
  hang_timeout: unlimited       # the client may wait in the cluster's own queue for hours
  args: [params.yaml, --model_dir, out]
  script: |
    #!/bin/sh
    label=waferd=$(id -u)x$WAFER_JOB_ID
    cancel() { csctl get jobs | grep -w -e "$label" | awk '{ print $1 }' | xargs -r -n 1 csctl cancel job; }
    cancel                      # an attempt that was killed may have left its job running
    trap 'kill $! 2>/dev/null; cancel; exit 143' TERM
    cszoo fit "$@" --num_csx "$WAFER_WORLD_SIZE" --job_time_sec "$WAFER_LIMIT_SECONDS" --job_labels "$label" &
    wait $! || { status=$?; cancel; exit $status; }
