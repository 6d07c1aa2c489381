#!/bin/sh
# Lightning's private saves. WAFERD_TORCH_PYTHON names a Python that has it.
# shellcheck disable=SC1091
. "${top_srcdir:=$(dirname "$0")/../..}/tests/adapters/lib.sh"

needs 'PyTorch (WAFERD_TORCH_PYTHON)' test -n "${WAFERD_TORCH_PYTHON-}"
run_with "$WAFERD_TORCH_PYTHON" test_lightning_saves.py
