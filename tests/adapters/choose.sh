#!/bin/sh
# The choice of a save, as a table.
# shellcheck disable=SC1091
. "${top_srcdir:=$(dirname "$0")/../..}/tests/adapters/lib.sh"

needs 'Python 3.9' python3 -c 'import sys; sys.exit(sys.version_info < (3, 9))'
run_with python3 test_choose.py
