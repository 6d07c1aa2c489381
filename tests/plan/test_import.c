#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "import/import.h"
#include "import/sbatch_size.h"
#include "inputs.h"
#include "model/job/job.h"
#include "tap.h"

static void add_leaf(void *result, const char *path, const char *text)
{
    buffer_format(result, "%s=%s\n", path, text);
}

/* A line for each key, note and error. */
static char *imported(const char *text, const char *set, uint64_t *ret_parameters)
{
    owned(import_notes_done) struct import_notes notes = { .n_assumed = 0 };
    owned(free) char *file = strncmp(text, "tests/", 6) == 0 ? source_text(text) : text_copy(text);
    const char *const sets[] = { set, NULL };
    struct bind_errors errors = { .count = 0 };
    owned(buffer_done) struct buffer result = BUFFER_EMPTY;
    Wafer__JobSpec *spec = NULL;
    struct diag diag;

    if (import_read(file, strlen(file), "my model/config.json", sets, &spec, &notes, &errors) ==
        0) {
        if (notes.format == IMPORT_SBATCH && sbatch_set_size(spec, 8, &diag) < 0)
            buffer_format(&result, "error %s\n", diag.text);
        bind_leaves(&spec->base, add_leaf, &result);
    }
    *ret_parameters = spec && spec->workload ? job_parameters(spec->workload->model) : 0;
    for (size_t i = 0; i < notes.n_assumed; i++)
        buffer_format(&result, "assumed %s\n", notes.assumed[i]);
    for (size_t i = 0; i < notes.n_ignored; i++)
        buffer_format(&result, "ignored %s\n", notes.ignored[i]);
    for (size_t i = 0; i < notes.n_skipped; i++)
        buffer_format(&result, "skipped %s\n", notes.skipped[i]);
    for (size_t i = 0; i < errors.count; i++)
        buffer_format(&result, "error %s: %s\n", errors.items[i].field ? errors.items[i].field : "",
                      errors.items[i].text);
    wafer__job_spec__free_unpacked(spec, NULL);
    bind_errors_done(&errors);
    return buffer_text(&result);
}

#define SEEDS "tests/fuzz/corpus/import/"
#define HF(layers, hidden, heads, vocab, more)                                                     \
    "{num_hidden_layers: " #layers ", hidden_size: " #hidden ", num_attention_heads: " #heads      \
    ", vocab_size: " #vocab ", " more "}"
#define LLAMA "hidden_act: silu, rms_norm_eps: 1e-5, tie_word_embeddings: false, "
#define DBRX(more)                                                                                 \
    "{model_type: dbrx, d_model: 6144, n_heads: 48, n_layers: 40, vocab_size: 100352, "            \
    "max_seq_len: 32768, attn_config: {kv_n_heads: 8}, "                                           \
    "ffn_config: {ffn_hidden_size: 10752, moe_num_experts: 16, moe_top_k: 4, " more "}}"
#define LEGACY                                                                                     \
    "model: {hidden_size: 2048, num_hidden_layers: 24, num_heads: 16, filter_size: 8192,\n"        \
    "  vocab_size: 50257, max_position_embeddings: 2048, mixed_precision: True,\n"                 \
    "  use_bfloat16: False}\n"                                                                     \
    "eval_input: {batch_size: 4}\ntrain_input: {batch_size: 96}\n"                                 \
    "runconfig: {max_steps: 50, checkpoint_steps: 0}\n"

/* The shapes and parameter counts of published models. */
static const struct {
    const char *name;
    double parameters;
    const char *text;
} models[] = {
    { "Mixtral 8x7B", 46702792704, SEEDS "config.json" },
    { "Cerebras-GPT 1.3B", 1315723264, LEGACY },
    { "Qwen3 32B", 32762123264,
      HF(64, 5120, 64, 151936,
         LLAMA "intermediate_size: 25600, head_dim: 128, num_key_value_heads: 8") },
    { "Gemma 2B", 2506172416,
      HF(18, 2048, 8, 256000,
         "intermediate_size: 16384, num_key_value_heads: 1, hidden_act: gelu, rms_norm_eps: "
         "1e-6") },
    { "Falcon 7B", 6921720704,
      HF(32, 4544, 71, 65024, "multi_query: true, num_kv_heads: 71, alibi: false, bias: false") },
    { "OPT 350M", 331196416,
      HF(24, 1024, 16, 50272,
         "ffn_dim: 4096, word_embed_proj_dim: 512, max_position_embeddings: 2048") },
    { "BERT base", 109482240,
      HF(12, 768, 12, 30522, "type_vocab_size: 2, max_position_embeddings: 512") },
    { "DeepSeek-V3", 671026404352,
      HF(61, 7168, 128, 129280,
         LLAMA
         "intermediate_size: 18432, moe_intermediate_size: 2048, n_routed_experts: 256, "
         "n_shared_experts: 1, num_experts_per_tok: 8, first_k_dense_replace: 3, kv_lora_rank: "
         "512, q_lora_rank: 1536, qk_nope_head_dim: 128, qk_rope_head_dim: 64, v_head_dim: 128") },
    { "GPT-2 large", 774030080,
      "{n_layer: 36, n_embd: 1280, n_head: 20, n_inner: null, n_positions: 1024, vocab_size: "
      "50257}" },
    { "T5 small", 60506624,
      "{num_layers: 6, d_model: 512, num_heads: 8, d_kv: 64, d_ff: 2048, vocab_size: 32128, "
      "is_encoder_decoder: true}" },
    { "Flan-T5 base", 247577856,
      "{num_layers: 12, num_decoder_layers: 12, d_model: 768, num_heads: 12, d_kv: 64, d_ff: 2048, "
      "vocab_size: 32128, feed_forward_proj: gated-gelu, tie_word_embeddings: false}" },
    { "Llama with defaults", 1204881408,
      HF(16, 2048, 16, 32000, "model_type: llama, intermediate_size: 8192") },
    { "Gemma 3 27B", 27009346304,
      "{model_type: gemma3, text_config: {head_dim: 128, hidden_size: 5376, intermediate_size: "
      "21504, num_attention_heads: 32, num_hidden_layers: 62, num_key_value_heads: 16}}" },
    { "Qwen3.5 27B", 26895998464,
      HF(64, 5120, 24, 248320,
         "model_type: qwen3_5_text, intermediate_size: 17408, linear_num_value_heads: 48") },
    { "DBRX", 131596523520, DBRX("") },
    { "DBRX, with the activation as text", 131596523520, DBRX("ffn_act_fn: silu") },
    { "DBRX with defaults", 2459207680, "{model_type: dbrx}" },
    { "MPT with a gate", 1713866752, "{model_type: mpt, ffn_config: {ffn_type: mptglu}}" },
    { "DeepSeek-V3.2", 671877929216, "{model_type: deepseek_v32}" },
    { "Llama 2 7B, nested", 6738415616,
      "{model_type: x, text_config: " HF(32, 4096, 32, 32000,
                                         LLAMA "intermediate_size: 11008") "}" },
};

START_TEST(parameters_are_counted_from_the_keys)
{
    uint64_t parameters;
    owned(free) char *result = imported(models[_i].text, NULL, &parameters);
    double ratio = (double)parameters / models[_i].parameters;

    ck_assert_msg(ratio > 0.9999 && ratio < 1.0001, "%s: %f\n%s", models[_i].name, ratio, result);
}
END_TEST

/* `expected` has texts between bars. One that starts with ! must be absent. */
static const struct {
    const char *text, *set, *expected;
} files[] = {
    { SEEDS "config.json", NULL,
      "name=my-model\n|assumed workload.model.seq=4096|assumed workload.batch=1024|assumed "
      "workload.tokens" },
    { SEEDS "config.json", "workload.steps=5", "steps=5\n|!workload.tokens" },
    { SEEDS "config.json", "workload.model.seq=8192", "batch=512\n|!assumed workload.model.seq" },
    { SEEDS "trainer.yaml", NULL,
      "batch=48\n|workers=3\n|count=2\n|steps=300\n|kv_heads=2\n|precision=cb16\n|optimizer=Lion\n|"
      "loss_scaling=true|every.steps=150\n" },
    { SEEDS "trainer.yaml", "workload.tokens=1B", "tokens=|!workload.steps" },
    { LEGACY, NULL, "batch=96\n|precision=fp16\n|!checkpoint|!loss_scaling" },
    { SEEDS "train.sbatch", NULL,
      "name=two-words\n|limit=1h30m\n|ranks_per_system=2\n|launch=plain|SIGUSR1|grace=2m\n|signal="
      "script|"
      "\tsrun -l echo \"task ${SLURM_PROCID}|GPUS_ON_NODE=4|!skipped|!queue=|!\narray=" },
    { "#SBATCH -t 0 -N 2-4 --qos=high\r\nsrun -n1 a\r\n", NULL,
      "limit=unlimited|min=2\n|count=4\n|WAFER_SLURM_QOS|!\r" },
    { "#SBATCH --job a --mem=2GB -p x,y --signal=10\na\n", NULL,
      "name=a\n|NODE=2048|queue=x\n|SIGUSR1|signal=steps" },
    { "#SBATCH -n 8 --ntasks-per-node 4 --gpus-per-task 2\na\n", NULL, "count=2\n|GPUS_ON_NODE=8" },
    { "#SBATCH -c 2\na\n", "systems.one_group=true", "count=1\n|!error" },
    /* The nodes have 8 GPUs. */
    { "#SBATCH -n 16 --gpus-per-task=1\na\n", NULL, "count=2\n|GPUS_ON_NODE=8|system=8\n" },
    { "#SBATCH -n 5 --gpus-per-task=3\na\n", NULL, "count=3\n|GPUS_ON_NODE=6" },
    { "#SBATCH -n 32 --ntasks-per-gpu=2\na\n", NULL, "count=2\n|GPUS_ON_NODE=8" },
    { "#SBATCH --gpus=a100:16\na\n", NULL, "count=2\n|GPUS_ON_NODE=8|!NTASKS" },
    { "#SBATCH --gpus=16 --gpus-per-task=2\na\n", NULL, "count=2\n|NTASKS=8\n" },
    { "#SBATCH --gpus=16 -n 1\na\n", NULL, "count=1\n|GPUS_ON_NODE=16" },
    { "#SBATCH --gpus=4 -n 8 --gpus-per-task=1\na\n", NULL, "error --gpus=4" },
    { "#SBATCH --gpus=4 --gres=gpu:2\na\n", NULL, "count=2\n|GPUS_ON_NODE=2" },
    { "#SBATCH -N 1 --gpus=4\na\n", "systems.count=2", "count=2\n|GPUS_ON_NODE=2" },
    { "#SBATCH -N 2 --gres=gpu:2 --ntasks-per-gpu=1\na\n", "systems.count=3", "NTASKS=6\n" },
    { "#SBATCH -N 2 -n 8 --ntasks-per-node=4\na\n", "systems.count=1", "error --ntasks=8" },
    { "#!/bin/sh\n#SBATCH --begin=teatime\na\n", NULL, "error|line 2: --begin" },
    { "#SBATCH --nt=2\na\n", NULL, "error|--nt=2" },
    { "#SBATCH -d singleton,after:5:6_1\na\n", NULL, "!error" },
    { "#SBATCH -d afterok:5?after:6,after:7\na\n", NULL, "error|-d afterok:5?" },
    { "#SBATCH -d afterok:5\na\n", "after=[{afterok: 1}]", "!error" },
    { "{trainer: {init: {model: {hidden_size: 64, num_heads: 4, num_hidden_layers: 2, "
      "filter_size: 256, vocab_size: 10, max_position_embeddings: 8, "
      "position_embedding_type: lerned}}}}",
      NULL, "skipped position_embedding_type" },
    { "{trainer: {init: {model: {hidden_size: 64, num_heads: 4, num_hidden_layers: 2, "
      "filter_size: 256, vocab_size: 10, max_position_embeddings: 8, dropout_rate: 0.1}, "
      "schedulers: [a], autorestart: {max_num_restarts: 5, min_num_csx: 2}, backend: "
      "{cluster_config: {num_csx: 4, job_priority: p1, job_labels: [team=nlp, 'a b'], "
      "mount_dirs: [/x]}}}}}",
      NULL,
      "priority=p1|labels.team=nlp|retry.max=5|min=2\n|skipped job_labels: 'a b'|ignored "
      "init.model: dropout_rate\n|ignored init: schedulers\n|cluster_config: mount_dirs\n" },
    { "#!/bin/sh\n#SBATCH -N 1\n", NULL, "error|no commands" },
    { "#SBATCH -N 1\n#SBATCH hetjob\na\n", NULL, "error|heterogeneous" },
    { "{model_type: mamba, hidden_size: 768, state_size: 16}", NULL, "unknown architecture" },
    { "{model_type: mamba, state_size: 16}", "workload.model.params=3B",
      "approximate=true|!error" },
    { HF(2, 64, 4, 10, "model_type: new"), NULL, "error|hidden_act" },
    { "{model_type: llama}", NULL, "assumed hidden_size=4096" },
    { "{model_type: mistral, sliding_window: null}", NULL, "!window" },
    { "{model_type: other}", NULL, "unknown architecture" },
    { "{trainer: {init: {model: {name: unet}}}}", NULL, "unknown architecture" },
    { HF(2, 64, 4, 10, "patch_size: 16"), NULL, "error patch_size" },
    { HF(2, 64, 4, 10, "memory_bank_size: 4096"), NULL, "error memory_bank_size" },
    { HF(2, 64, 4, 10, "hidden_act: swiglue"), NULL, "error hidden_act" },
    { "{model_type: llama, hidden_act: situ}", NULL,
      "error hidden_act|params=COUNT|!architecture" },
    { "{model_type: llama, hidden_act: situ}", "workload.model.params=7B",
      "approximate=true|!error" },
    { HF(3, 64, 4, 10,
         "hidden_act: swigluoai, num_experts: 4, num_experts_per_tok: 1, moe_layer_freq: [0, 1, "
         "1]"),
      "workload.model.params=1M", "approximate=true|dense_layers=1\n|!error" },
    { "{model_type: deepseek_v3, num_routed_experts: 256}", NULL,
      "skipped num_routed_experts: this key is not known|!error" },
    { "{model_type: deepseek_v3, num_routed_experts: 256}", "workload.model.params=671B",
      "approximate=true|!error" },
    { "{model_type: cohere2, order_of_interleaved_layers: local_attn_first}", NULL,
      "skipped order_of_interleaved_layers|hidden=8192|!error" },
    { HF(2, 64, 5, 10, ""), NULL, "error num_attention_heads" },
    { HF(0, 64, 4, 10, ""), NULL, "error num_hidden_layers" },
    { HF(2, -64, 4, 1e30, ""), NULL, "error hidden_size|error vocab_size" },
    { HF(2, 64, 4, 10, "num_key_value_heads: 3"), NULL, "error num_key_value_heads" },
    { HF(2, 64, 4, 10, "hidden_act: silu"), NULL, "error intermediate_size" },
    { HF(2, 64, 4, 10, "num_experts: 4, num_experts_per_tok: 5"), NULL, "error num_experts_per" },
    { HF(2e9, 1e9, 4, 10, "n_inner: 2e9"), NULL, "error workload.model|1e15" },
    { SEEDS "config.json", "workload.model.experts.active=9",
      "error workload.model.experts.active" },
    { SEEDS "config.json", "workload.parallel.tensor=3", "error workload.parallel.tensor" },
};

START_TEST(a_file_is_translated_or_rejected_by_field)
{
    uint64_t parameters;
    owned(free) char *result = imported(files[_i].text, files[_i].set, &parameters);
    owned(free) char *expected = text_copy(files[_i].expected);

    for (char *rest = expected, *part; (part = strsep(&rest, "|"));)
        ck_assert_msg(*part == '!' ? !strstr(result, part + 1) : strstr(result, part) != NULL,
                      "%s in:\n%s", part, result);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("import");
    TCase *tcase = tcase_create("import");

    tcase_add_loop_test(tcase, parameters_are_counted_from_the_keys, 0, ELEMENTS(models));
    tcase_add_loop_test(tcase, a_file_is_translated_or_rejected_by_field, 0, ELEMENTS(files));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
