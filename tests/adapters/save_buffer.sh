#!/bin/sh
# The buffer of a save, on the oldest Python that the adapters support.
# shellcheck disable=SC1091
. "${top_srcdir:=$(dirname "$0")/../..}/tests/adapters/lib.sh"

python=$(cached_python python-oldest)
needs 'the oldest Python (scripts/install-deps python)' test -x "$python"
run_with "$python" test_save_buffer.py
