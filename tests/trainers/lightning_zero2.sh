#!/bin/sh
# Lightning with DeepSpeed ZeRO-2. Its save is a directory, which it rewrites every four steps.
# shellcheck disable=SC1091,SC2154 # lib.sh has the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/trainers/sharded_lib.sh"

runs_plainly sharded_lightning.py
ok 'it trains without Waferd'

sharded wait=6,tear=8,pause=10 lightning sharded_lightning.py
{ within 300 has_verified "$id" 4 && touch go-on && pauses && has_trained 1 8 5 10; } || print_log
ok 'a save that mixes the shards of two steps is replaced by the backup'
{ preempt && ends 0 "$id" && is "$id" .attempt 3 && has_trained 1 8 5 10 9 14 && has_plain_weights; } || print_log
ok "after a preemption, the job has a plain run's weights"
finish
