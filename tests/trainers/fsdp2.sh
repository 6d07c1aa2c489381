#!/bin/sh
# The Transformers Trainer with FSDP2 and sharded saves.
# shellcheck disable=SC1091,SC2154 # lib.sh has the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/trainers/sharded_lib.sh"

trainer_survives fsdp2
finish
