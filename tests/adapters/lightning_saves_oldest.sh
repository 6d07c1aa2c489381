#!/bin/sh
# Lightning's private saves, with the oldest supported releases.
# shellcheck disable=SC1091
. "${top_srcdir:=$(dirname "$0")/../..}/tests/adapters/lib.sh"

run_in torch-oldest test_lightning_saves.py
