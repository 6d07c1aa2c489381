#!/bin/sh
# The Transformers Trainer with DeepSpeed ZeRO-3 and LoRA.
# shellcheck disable=SC1091,SC2154 # lib.sh has the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/trainers/sharded_lib.sh"

trainer_survives zero3-lora
finish
