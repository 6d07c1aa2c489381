#!/bin/sh
# Real ModelZoo through an outage, on several mock GPUs, and on to Transformers.
# WAFERD_MODELZOO_PYTHON names a Python that has it. The last case also needs WAFERD_TORCH_PYTHON, with h5py.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
# No package registry has ModelZoo, so WAFERD_REQUIRE_PEERS does not require it.
[ -n "${WAFERD_MODELZOO_PYTHON-}" ] || { echo '1..0 # SKIP missing: ModelZoo (WAFERD_MODELZOO_PYTHON)' && exit 0; }
. "${top_srcdir:=$(dirname "$0")/../..}/tests/trainers/lib.sh"

python=$WAFERD_MODELZOO_PYTHON
site_with ''
mkdir bin data && { echo "#!$python" && cat "$top_srcdir/tests/trainers/zoo_cluster.py"; } >bin/cszoo && chmod +x bin/cszoo
PATH=$PWD/bin:$PATH
"$python" - <<'END'
import h5py, numpy
tokens = (numpy.random.RandomState(0).randint(16, size=(400, 1)) + numpy.arange(9)).astype("i4") % 16
with h5py.File("data/tokens.h5", "w") as file:
    file["data"], file.attrs["n_examples"] = numpy.stack([tokens[:, :8], tokens[:, :8] * 0 + 1, tokens[:, 1:]], 1), 400
END
cat >params.yaml <<'END'
trainer:
  init:
    seed: 1
    backend: {backend_type: CPU}
    model: {name: llama, vocab_size: 16, hidden_size: 16, num_hidden_layers: 1, num_heads: 2, filter_size: 32, max_position_embeddings: 8,
            position_embedding_type: rotary, rotary_dim: 8, share_embedding_weights: false, norm_type: rmsnorm, nonlinearity: swiglu,
            use_projection_bias_in_attention: false, use_ffn_bias_in_attention: false, use_ffn_bias: false, use_bias_in_output: false,
            dropout_rate: 0.0, attention_dropout_rate: 0.0, embedding_dropout_rate: 0.0}
    optimizer: {AdamW: {lr: 0.001}}
    loop: {max_steps: 60}
    checkpoint: {steps: 10}
    logging: {log_steps: 1}
  fit:
    train_dataloader: {data_processor: GptHDF5MapDataProcessor, data_dir: data, batch_size: 4, shuffle: true, shuffle_seed: 1}
END
differs_by() { # DIRECTORY LIMIT: no weight of its last save is further from that of the plain run
    "$python" - "$@" <<'END'
import sys, cerebras.pytorch as cstorch
plain, other = (cstorch.load(f"{name}/checkpoint_60.mdl")["model"] for name in ("plain", sys.argv[1]))
distance = max(float((plain[key].to("cpu") - other[key].to("cpu")).abs().max()) for key in plain)
print("# the weights differ by", distance)
sys.exit(distance > float(sys.argv[2]))
END
}
cszoo fit params.yaml --model_dir plain >plain.log 2>&1
ok 'ModelZoo trains without Waferd'

printf '#!/bin/bash\ncszoo fit "$1" --model_dir "$2" |& tee "$2.log"\n' >fit.sh && chmod +x fit.sh
touch down returns && id=$(start --framework modelzoo --output-dir out --queue wafer \
    --set 'fallback={pool: gpu, when: [NO_HEALTHY_SYSTEM], after: 1s, return_after: 1s}' ./fit.sh params.yaml out)
# Another job takes the wafers until the first has trained on the GPUs.
{ within 300 runs_attempt "$id" 2 && other=$(start --systems 4 sh -c '. ./helpers; await at-34') && within 600 test -e at-34 && ends 0 "$other" && rm down && touch go-on &&
    ends 0 "$id" && is "$id" ' | "\(.pool) \(.attempt)"' 'wafer 4' && has_event "$id" 'counts as an outage' && has_event "$id" 'from step 40' && differs_by out 0; } || print_log
ok "behind tee, it moves for its client's error, returns at a save, and ends with a plain run's weights"

rm returns && sed 's/backend_type: CPU/backend_type: CSX/' params.yaml >csx.yaml
id=$(start --hold --framework modelzoo --output-dir spread --queue wafer --fallback gpu --env MOCK_GPUS=3 ./fit.sh csx.yaml spread)
{ run 0 fallback "$id" && run 0 release "$id" && ends 0 "$id" && same "$(cat batch-0 batch-1 | xargs)" '2 2' && differs_by spread 0.001 &&
    has_event "$id" 'has 3 GPUs, but its batch size is no multiple of that, so ModelZoo uses 2'; } || print_log
ok 'a configuration for wafers runs on the GPUs, which share each batch'

if "${WAFERD_TORCH_PYTHON:-false}" -c 'import h5py' 2>/dev/null; then
    examples=$top_srcdir/examples/programs
    cp "$examples/modelzoo-transformers.yaml" "$examples/convert_modelzoo.sh" "$examples/train_llama.py" . && rm -rf out && mkdir -p hf-env/bin
    printf '#!/bin/sh\nexec "%s" "$@"\n' "$WAFERD_TORCH_PYTHON" >hf-env/bin/python && chmod +x hf-env/bin/python
    # The Trainer's first attempt is killed during its second save.
    sed -i 's/attempt == "1" and/attempt == "3" and/; s/^if attempt in .*/if attempt == "3":/' hooks/sitecustomize.py
    touch down && interrupted checkpoint-20/trainer_state.json never wafer submit -q --set fallback.after=1s --export ALL modelzoo-transformers.yaml
    { ends 0 "$id" && is "$id" ' | "\(.pool) \(.attempt) \(.progress.step)/\(.progress.max_steps)"' 'gpu 4 60/60' && logged "$id" 'within the tolerance' &&
        same "$(jq .global_step out/checkpoint-40/trainer_state.json)" 40 && [ ! -e out/checkpoint-50 ] && [ -s out/model.safetensors ]; } || print_log
    ok 'the example continues with Transformers, which trains the remaining steps across a restart'
fi
finish
