/* A Cerebras ModelZoo file. The trainer form (release 2.3 and later) has its settings under
 * trainer.init and trainer.fit. The legacy form has model, optimizer, train_input and runconfig.
 * Each lookup names both places. Defaults are ModelZoo's. */
#include <inttypes.h>
#include <string.h>

#include "base/keyword.h"
#include "base/utf8.h"
#include "import/draft.h"
#include "model/job_name.h"
#include "model/limits.h"
#include "model/message.h"

#define HIDDEN "hidden_size d_model"

static const char *boolean(bool value)
{
    return value ? "true" : "false";
}

static void read_attention(struct draft *draft, const struct node *model, uint64_t hidden)
{
    uint64_t heads = draft_require(draft, model, "num_heads");
    uint64_t inner = draft_size(draft, model, "attention_inner_dim");
    uint64_t head_size = draft_size(draft, model, "d_kv");
    uint64_t groups =
        draft_divisor(draft, model, "extra_attention_params.num_kv_groups", heads, "num_heads");

    if (!head_size)
        draft_divisor(draft, model, "num_heads", inner ? inner : hidden,
                      inner ? "attention_inner_dim" : "hidden_size");
    draft_set_size(draft, "heads", heads);
    draft_set_size(draft, "head_size", inner && heads ? inner / heads : head_size);
    if (groups ||
        keyword_equal(draft_text(draft, model, "attention_module"), "multiquery_attention"))
        draft_set_size(draft, "kv_heads", groups ? groups : 1);
    if (!draft_flag(draft, model, "sliding_window_every_other_decoder_layer", false))
        draft_set_size(draft, "window",
                       draft_size(draft, model, "attention_sliding_window_length"));
}

static void read_ffn(struct draft *draft, const struct node *model)
{
    const struct node *moe = draft_find(draft, model, "moe moe_params");
    uint64_t ffn = draft_require(draft, model, "filter_size d_ff");
    uint64_t experts = draft_number(draft, moe, "num_experts");

    draft_set_size(draft, "ffn", ffn);
    if (pattern_in(draft_activation(draft, model, "nonlinearity encoder_nonlinearity"), "*glu"))
        draft_set(draft, "workload.model.gated=true");
    draft_set(draft, "workload.model.bias=%s",
              boolean(draft_flag(draft, model, "use_ffn_bias", !draft_find(draft, model, "d_ff"))));
    if (experts < 2)
        return;
    draft_set_size(draft, "experts.count", experts);
    draft_set_size(draft, "experts.active", draft_require(draft, moe, "top_k"));
    draft_set_size(draft, "experts.shared_ffn",
                   ffn * draft_number(draft, moe, "num_shared_experts"));
}

static void read_embeddings(struct draft *draft, const struct node *model, const struct node *input)
{
    static const char lengths[] = "max_position_embeddings src_max_position_embeddings";
    static const char vocabs[] = "vocab_size src_vocab_size";
    const char *type = draft_text(draft, model, "position_embedding_type");
    bool is_learned =
        *type ? keyword_equal(type, "learned") : !draft_find(draft, model, "rotary_dim d_kv");
    uint64_t seq = draft_size(draft, input, "max_sequence_length src_max_sequence_length");
    uint64_t positions = (seq ? draft_size : draft_require)(draft, model, lengths);
    bool is_in_input = !draft_find(draft, model, vocabs) && draft_find(draft, input, vocabs);

    if (*type && !keyword_in(type, "learned fixed relative rotary alibi none"))
        draft_skip(draft, "position_embedding_type: '%.60s' is unknown and is not counted", type);
    draft_set_size(draft, "vocab",
                   draft_require(draft, is_in_input ? input : model, vocabs) +
                       draft_number(draft, model, "extra_ids"));
    if (seq)
        draft_set_size(draft, "seq", seq);
    else
        draft_assume(draft, "workload.model.seq", "max_position_embeddings", "%" PRIu64, positions);
    draft_set(draft, "workload.model.positions=%" PRIu64,
              !is_learned ? 0
              : positions ? positions
                          : seq);
    if (!draft_flag(draft, model, "share_embedding_weights", true))
        draft_set(draft, "workload.model.tied=false");
}

static void read_model(struct draft *draft, const struct node *model, const struct node *input)
{
    uint64_t hidden = draft_require(draft, model, HIDDEN);
    uint64_t decoder_layers = draft_size(draft, model, "decoder_num_hidden_layers");

    draft_set_name(draft, "workload.model.family", draft_text(draft, model, "name"));
    draft_set_size(draft, "hidden", hidden);
    draft_set_size(draft, "layers",
                   draft_require(draft, model, "num_hidden_layers encoder_num_hidden_layers"));
    if (draft_find(draft, model, "encoder_num_hidden_layers")) {
        uint64_t seq = draft_size(draft, input, "tgt_max_sequence_length");
        draft_set(draft, "workload.model.architecture=encoder_decoder");
        draft_set_size(draft, "decoder_layers", decoder_layers);
        draft_set_size(draft, "decoder_seq",
                       seq ? seq : draft_size(draft, model, "tgt_max_position_embeddings"));
    } else if (draft_find(draft, model, "encoder_nonlinearity disable_nsp mlm_loss_weight")) {
        draft_set(draft, "workload.model.architecture=encoder");
    }
    read_attention(draft, model, hidden);
    read_ffn(draft, model);
    read_embeddings(draft, model, input);
}

static void read_precision(struct draft *draft, const struct node *init)
{
    const char *type = draft_text(draft, init, "precision.fp16_type model.fp16_type");
    const char *scale =
        draft_text(draft, init, "precision.loss_scaling_factor optimizer.loss_scaling_factor");

    if (!draft_flag(draft, init, "precision.enabled model.mixed_precision", true))
        type = "fp32";
    else if (!*type && draft_find(draft, init, "model.use_bfloat16"))
        type = draft_flag(draft, init, "model.use_bfloat16", true) ? "bf16" : "fp16";
    if (*type)
        draft_set_text(draft, "workload.precision", type);
    if (*scale && !pattern_in(scale, "1 1.0"))
        draft_set(draft, "workload.loss_scaling=true");
}

static void read_optimizer(struct draft *draft, const struct node *init)
{
    const struct node *section = draft_find(draft, init, "optimizer");
    const char *type = draft_text(draft, section, "optimizer_type");

    if (!*type && section && section->kind == NODE_MAPPING && section->count == 1) {
        type = section->items[0]->key;
        MESSAGE_APPEND(draft, seen, section->items[0]);
    }
    draft_set_name(draft, "workload.optimizer", keyword_equal(type, "adamw") ? "adamw" : type);
}

/* Returns whether it was set. In ModelZoo, 0 turns a setting off. */
static bool copy_number(struct draft *draft, const char *key, uint64_t value, const char *unit)
{
    if (value)
        draft_set(draft, "%s=%" PRIu64 "%s", key, value, unit);
    return value > 0;
}

static void read_run(struct draft *draft, const struct node *init, const struct node *input)
{
    const struct node *loop = draft_find(draft, init, "loop runconfig");
    const struct node *cluster = draft_find(draft, init, "backend.cluster_config runconfig");
    const struct node *save = draft_find(draft, init, "checkpoint runconfig");

    copy_number(draft, "workload.batch", draft_size(draft, input, "batch_size"), "");
    copy_number(draft, "workload.input.workers", draft_number(draft, input, "num_workers"), "");
    if (!draft_is_overridden(draft, "workload.tokens"))
        copy_number(draft, "workload.steps", draft_size(draft, loop, "num_steps max_steps"), "");
    if (draft_find(draft, init, "seed runconfig.seed"))
        draft_set_text(draft, "workload.seed", draft_text(draft, init, "seed runconfig.seed"));
    copy_number(draft, "systems.count", draft_size(draft, cluster, "num_csx"), "");
    copy_number(draft, "limit", draft_number(draft, cluster, "job_time_sec"), "s");
    copy_number(draft, "checkpoint.every.steps",
                draft_number(draft, save, "steps checkpoint_steps"), "");
    copy_number(draft, "checkpoint.keep.last", draft_number(draft, save, "max_checkpoints"), "");
    if (strchr(draft_text(draft, loop, "eval_frequency"), '.'))
        draft_skip(draft, "eval_frequency: a fraction of an epoch; set quality.every.steps");
    else if (copy_number(draft, "quality.every.steps", draft_number(draft, loop, "eval_frequency"),
                         ""))
        draft_set(draft, "quality.metric=eval_loss");
    if (draft_find(draft, loop, "num_epochs"))
        draft_skip(draft, "num_epochs: the size of the data is not known; set workload.steps");
}

/* Each label is KEY=VALUE. */
static void read_labels(struct draft *draft, const struct node *labels)
{
    if (labels && labels->kind != NODE_SEQUENCE) {
        draft_skip(draft, "job_labels: expected a list of KEY=VALUE");
        return;
    }
    for (size_t i = 0; labels && i < labels->count; i++) {
        const char *label = labels->items[i]->text ? labels->items[i]->text : "";
        size_t length = strcspn(label, "=");
        owned(free) char *key = text_format("labels.%.*s", (int)length, label);
        if (label[length] && length && length <= LIMIT_NAME_BYTES &&
            strspn(label, NAME_CHARACTERS) == length && strcspn(label, ".") >= length)
            draft_set_text(draft, key, label + length + 1);
        else
            draft_skip(draft, "job_labels: '%.60s'; add it with --set labels.KEY=VALUE", label);
    }
}

/* ModelZoo's p1 to p3 mean what they do here, and both count restarts without progress. */
static void read_scheduling(struct draft *draft, const struct node *init)
{
    const struct node *cluster = draft_find(draft, init, "backend.cluster_config runconfig");
    const struct node *restart = draft_find(draft, init, "autorestart");
    const char *priority = draft_text(draft, cluster, "job_priority");
    uint64_t restarts = draft_number(draft, restart, "max_num_restarts");
    uint64_t least = draft_size(draft, restart, "min_num_csx");

    if (keyword_in(priority, "p1 p2 p3"))
        draft_set_text(draft, "priority", priority);
    else if (*priority)
        draft_skip(draft, "job_priority: '%.60s' is not p1, p2 or p3", priority);
    read_labels(draft, draft_find(draft, cluster, "job_labels"));
    if (draft_find(draft, restart, "max_num_restarts"))
        draft_set(draft, "retry.max=%" PRIu64, restarts);
    if (restarts && draft_size(draft, cluster, "num_csx") > least &&
        !draft_is_overridden(draft, "systems.count"))
        copy_number(draft, "systems.min", least ? least : 1, "");
}

static bool was_read(const struct draft *draft, const struct node *node)
{
    for (size_t i = 0; i < draft->n_seen; i++)
        if (draft->seen[i] == node)
            return true;
    return false;
}

static bool has_read_item(const struct draft *draft, const struct node *node)
{
    for (size_t i = 0; node->kind == NODE_MAPPING && i < node->count; i++)
        if (was_read(draft, node->items[i]) || has_read_item(draft, node->items[i]))
            return true;
    return false;
}

/* Add one note for each section, with its keys that were not read. `path` is "" or ends in ".". */
static void note_ignored(struct draft *draft, const struct node *section, const char *path)
{
    owned(buffer_done) struct buffer keys = BUFFER_EMPTY;

    for (size_t i = 0; i < section->count; i++) {
        const struct node *node = section->items[i];
        bool is_read = was_read(draft, node);
        if (node->kind == NODE_MAPPING && (is_read || has_read_item(draft, node))) {
            owned(free) char *inner = text_format("%s%.60s.", path, node->key);
            note_ignored(draft, node, inner);
        } else if (!is_read && !node_is_null(node)) {
            buffer_format(&keys, "%s%.60s", keys.length ? ", " : "", node->key);
        }
    }
    owned(free) char *list = buffer_text(&keys);
    owned(free) char *note =
        text_format("%.*s%s%s", *path ? (int)strlen(path) - 1 : 0, path, *path ? ": " : "", list);
    if (*list)
        MESSAGE_APPEND(draft->notes, ignored, utf8_escape(note, strlen(note)));
}

static void note_unmodelled(struct draft *draft, const struct node *init)
{
    const struct node *callbacks = node_find(init, "callbacks"); /* they are not translated */
    bool has_lora = draft_find(draft, init, "model.lora_params");

    for (size_t i = 0; callbacks && i < callbacks->count; i++)
        has_lora |= draft_find(draft, callbacks->items[i], "Lora") != NULL;
    if (has_lora)
        draft_skip(draft, "LoRA: the estimate is for training all weights");
    if (draft_find(draft, init, "sparsity"))
        draft_skip(draft, "sparsity: the estimate is for dense weights");
}

void modelzoo_read(struct draft *draft, const struct node *root)
{
    const struct node *trainer = draft_find(draft, root, "trainer");

    if (trainer && trainer->kind == NODE_SEQUENCE && trainer->count) {
        if (trainer->count > 1)
            draft_skip(draft, "trainer: only the first of %zu phases is read", trainer->count);
        const struct node *inner = draft_find(draft, trainer->items[0], "trainer");
        trainer = inner ? inner : trainer->items[0];
    }
    const struct node *init = trainer ? draft_find(draft, trainer, "init") : root;
    const struct node *model = draft_find(draft, init, "model");
    const struct node *input =
        draft_find(draft, trainer ? trainer : root, "fit.train_dataloader train_input");

    if (!draft_find(draft, model, "num_heads filter_size d_ff") ||
        draft_find(draft, model, "patch_size image_size image_model vae dpo")) {
        draft_refuse(draft, model,
                     "unknown architecture in this ModelZoo file: only a single text transformer "
                     "with hidden_size and num_heads is modelled (see wafer-plan(1))");
        return;
    }
    read_model(draft, model, input);
    read_precision(draft, init);
    read_optimizer(draft, init);
    read_run(draft, init, input);
    read_scheduling(draft, init);
    note_unmodelled(draft, init);
    note_ignored(draft, trainer ? trainer : root, "");
}
