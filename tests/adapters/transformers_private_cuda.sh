#!/bin/sh
# The cases of transformers_private.sh in which the device matters, on a CUDA device.
# shellcheck disable=SC1091,SC2154
. "${top_srcdir:=$(dirname "$0")/../..}/tests/adapters/lib.sh"
. "$top_srcdir/tests/cuda/lib.sh"

needs 'PyTorch (WAFERD_TORCH_PYTHON)' test -n "${WAFERD_TORCH_PYTHON-}"
use_cuda "$WAFERD_TORCH_PYTHON"
run_with "$cuda_python" test_transformers_private.py without_saves mixed_precision best_model_and a_stop_loses
