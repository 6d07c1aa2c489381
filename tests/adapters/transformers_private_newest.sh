#!/bin/sh
# The Trainer's private saves with the newest tested releases.
# shellcheck disable=SC1091
. "${top_srcdir:=$(dirname "$0")/../..}/tests/adapters/lib.sh"

run_in torch-newest test_transformers_private.py
