#!/bin/sh
# The Cerebras example under the real cerebras-pytorch. WAFERD_CEREBRAS_PYTHON names a Python that has it.
# shellcheck disable=SC1091,SC2154,SC2034 # lib.sh has the variables
[ "$(uname -m)" = x86_64 ] || { echo '1..0 # SKIP cerebras-pytorch exists only for x86-64' && exit; }
. "${top_srcdir:=$(dirname "$0")/../..}/tests/trainers/lib.sh"

needs 'cerebras-pytorch (WAFERD_CEREBRAS_PYTHON)' test -n "${WAFERD_CEREBRAS_PYTHON-}"
cp "$top_srcdir/examples/programs/train_cerebras.py" .
sed "s|\[python,|[$WAFERD_CEREBRAS_PYTHON,|" "$top_srcdir/examples/programs/cerebras.yaml" >cerebras.yaml
site_with ''

interrupted checkpoint_100.mdl checkpoint_150.mdl submit cerebras.yaml
survives 50 100
is "$id" '.progress | .step == 200 and .loss < 0.5' true && same "$(wafer logs "$id" | grep -c 'Step=50,')" 1 && ! has_event "$id" JOB_WARNING
ok 'its progress is read, and it has not started again'

exported "$id" got && "$WAFERD_CEREBRAS_PYTHON" - --model_dir expected >"$folder/out" 2>"$folder/err" <<'END'
from train_cerebras import cstorch, main, torch

main()
expected, got = (cstorch.load(f"{name}/checkpoint_200.mdl")["model"] for name in ("expected", "got"))
assert len(expected) == 3 and all(torch.equal(expected[name], got[name]) for name in expected)
END
ok 'it ends with the weights of a run without Waferd'
finish
