#!/bin/sh
# The private saves of TRL's trainers, and of real architectures.
# shellcheck disable=SC1091
. "${top_srcdir:=$(dirname "$0")/../..}/tests/adapters/lib.sh"

needs 'TRL (WAFERD_TRL_DIR)' test -n "${WAFERD_TRL_DIR-}"
run_with "$WAFERD_TRL_DIR/bin/python" test_trl_private.py
