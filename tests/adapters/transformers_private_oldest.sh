#!/bin/sh
# The Trainer's private saves with the oldest tested releases.
# shellcheck disable=SC1091
. "${top_srcdir:=$(dirname "$0")/../..}/tests/adapters/lib.sh"

run_in torch-oldest test_transformers_private.py
