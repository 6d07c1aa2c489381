#!/bin/sh
# The inference estimate against serving.txt, and the errors that the documentation states.
# shellcheck disable=SC1091,SC2154
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

dense() { # NAME TYPE LAYERS HIDDEN HEADS FFN VOCABULARY
    echo "{\"model_type\": \"$2\", \"num_hidden_layers\": $3, \"hidden_size\": $4, \"num_attention_heads\": $5,
        \"num_key_value_heads\": 8, \"intermediate_size\": $6, \"vocab_size\": $7}" >"$folder/$1.json"
}
dense llama-405b llama 126 16384 128 53248 128256
dense llama-70b llama 80 8192 64 28672 128256
dense qwq-32b qwen2 64 5120 40 27648 152064
echo '{"model_type": "qwen3_moe", "num_hidden_layers": 94, "hidden_size": 4096, "num_attention_heads": 64, "head_dim": 128,
    "num_key_value_heads": 4, "num_experts": 128, "num_experts_per_tok": 8, "moe_intermediate_size": 1536}' >"$folder/qwen3-235b.json"
echo '{"model_type": "deepseek_v3"}' >"$folder/deepseek-v3.2.json" # without its sparse attention

grep -v '^#' "$top_srcdir/tests/plan/serving.txt" | while read -r set source model platform devices bits tokens clients rate; do
    set -- --platform "$platform" --devices "$devices" --tokens "$tokens" --clients "$clients"
    [ "$bits" = 16 ] || set -- "$@" --fp8
    wafer -o json plan "$folder/$model.json" --serve "$@" | jq -c --arg set "$set" --arg name "$source $model $platform $tokens" \
        ".rows[0] | {\$set, \$name, error: (100 * .tokens_per_s / $rate - 100 | round), covered: (.tokens_per_s_min <= $rate and $rate <= .tokens_per_s_max)}"
done >"$folder/rows"
sed 's/^/# /' "$folder/rows"
summary=$(jq -rs 'map(select(.set == "test")) | (map(.error | fabs) | sort) as $all |
    "| \(length) | \($all[length / 2 | floor])% | \($all[-1])% | \(map(select(.covered)) | length) |"' "$folder/rows")
echo "# $summary"
grep -qF "$summary" "$top_srcdir/docs/evaluate/performance-model.md"
ok 'docs/evaluate/performance-model.md has the error of the test rows'
same "$(jq -s 'map(select(.set == "seen") | .covered) == [true, true]' "$folder/rows")" true
ok 'the ranges cover one client on eight GPUs, and experts under load'

run 0 -o json plan "$top_srcdir/examples/config-8b.json" --serve --platform cs3,b200 --tokens 1000/200 &&
    same "$(jq '.rows[0].tokens_per_s > 3 * .rows[1].tokens_per_s' "$folder/out")" true
ok 'all-reduces keep a GPU node well below a wafer for one client'
tpot() { wafer -o json plan "$folder/qwen3-235b.json" --serve --platform h200 --clients "$1" | jq '.rows[0].tpot_ms'; }
same "$(jq -n "$(tpot 64) - $(tpot 1) > 10")" true
ok 'one client reads only the experts that it uses'
finish
