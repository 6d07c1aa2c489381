#!/bin/sh
# Restarts that must keep the good saves of the README's first job, with DeepSpeed ZeRO-3 and LoRA.
# shellcheck disable=SC1091,SC2154,SC2034 # lib.sh has the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/trainers/sharded_lib.sh"

runs_plainly sharded_trainer.py zero3-lora
ok 'it trains without Waferd'

sharded nan=6 transformers sharded_trainer.py zero3-lora
{ ends 0 "$id" && is "$id" .attempt 2 && has_event "$id" NAN_LOSS && has_event "$id" 'from step 4' && has_plain_weights; } || print_log
ok "after NaN weights, the job rolls back and ends with a plain run's weights"

# If these failures counted against the save, the fourth attempt would start from zero.
setting='retry={max: 3, backoff: {first: 1s, max: 1s}}'
sharded wait=6 transformers sharded_trainer.py zero3-lora
{ within 300 has_verified "$id" 4 && within 60 has_trained 1 6 && run 0 cancel --now "$id" && within 60 is "$id" .state CANCELLED &&
    run 0 resume "$id" --systems 1 && id=$(last_job) && ends 1 "$id" &&
    is "$id" .attempt 4 && has_trained 1 6 && test -s out/checkpoint-4/trainer_state.json &&
    has_event "$id" 'WARNING.*needs 2 ranks'; } || print_log
ok 'resumed with one rank, the job fails, keeps its save and names the number of ranks that it needs'
finish
