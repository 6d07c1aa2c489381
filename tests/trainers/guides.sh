#!/bin/sh
# The guides that need PyTorch. Each shows a run whose trainer was killed, and a hook kills it at that point.
# shellcheck disable=SC1091,SC2154 # lib.sh has the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/trainers/lib.sh"
. "$top_srcdir/tests/man/guide_lib.sh"
needs 'PyTorch; set WAFERD_TORCH_PYTHON' test -x "${WAFERD_TORCH_PYTHON-}"

mkdir printing && cp "$top_srcdir/tests/trainers/killed_at_print.py" printing/sitecustomize.py
with_torch=PATH=$top_builddir:${WAFERD_TORCH_PYTHON%/*}:$PATH
guide docs/jobs/frameworks.md "$with_torch" PYTHONPATH="$PWD/hooks" CRASH_AT=checkpoint-100/trainer_state.json PAUSE_AT=no-such-path
guide docs/jobs/loops.md "$with_torch" PYTHONPATH="$PWD/printing" CRASH_AT='epoch 1:'
guide docs/jobs/programs.md "$with_torch" PYTHONPATH="$PWD/printing" CRASH_AT='step 120/'
finish
