#include "model/job/transformer.h"

#include <math.h>

#include "base/cleanup.h"
#include "base/memory.h"

#define TARGET(name) WAFER__LORA_SPEC__TARGET__##name

static const double MASKED_FRACTION = 0.15; /* of an encoder's tokens reach the output layer */

/* An attention or feed-forward block. */
struct block {
    double parameters, active;
    double activations;             /* for each token */
    double score_width;             /* multiply-adds for each pair of tokens */
    double transient, routed, keys; /* for each token */
    double experts, widths[LORA_TARGETS];
};

static double or_else(uint32_t value, double otherwise)
{
    return value ? value : otherwise;
}

static double norm_parameters(const Wafer__ModelSpec *model, double hidden)
{
    return model->has_bias ? (1 + model->bias) * hidden : 0;
}

/* Each block also keeps the input and output of its norm, and a dropout mask of half the size. */
static struct block attention_block(const Wafer__ModelSpec *model, double hidden)
{
    const Wafer__LatentSpec *latent = model->latent;
    double heads = or_else(model->heads, 1), size = or_else(model->head_size, hidden / heads);
    double query = heads * size, key = or_else(model->kv_heads, heads) * size;
    double output = query, weights = 2 * hidden * (query + key);

    if (latent) {
        output = heads * or_else(latent->value_size, size);
        weights = (latent->q_rank ? latent->q_rank * (hidden + query) : hidden * query) +
                  hidden * ((double)latent->kv_rank + latent->rope_size) +
                  latent->kv_rank * (query - heads * latent->rope_size + output) + output * hidden;
    }
    weights += norm_parameters(model, hidden) + (model->bias ? query + 2 * key + hidden : 0);
    double gate = model->attention_gate ? output : 0; /* part of the query matrix */
    weights += hidden * gate;
    struct block block = { .parameters = weights,
                           .active = weights,
                           .activations = 2.5 * hidden + query + 2 * key + output,
                           .score_width = query + output,
                           .transient = 1.5 * hidden,
                           .keys = 2 * key };

    block.widths[TARGET(query)] = hidden + query + gate;
    block.widths[TARGET(key)] = block.widths[TARGET(value)] = hidden + key;
    block.widths[TARGET(output)] = output + hidden;
    block.widths[TARGET(query_key_value)] = hidden + query + gate + 2 * key;
    return block;
}

/* The projections, an output gate, two scalars for each head and a convolution over four tokens. */
static struct block linear_block(const Wafer__LinearAttentionSpec *linear, double hidden)
{
    double key = (double)linear->key_heads * linear->key_size;
    double value = (double)linear->value_heads * linear->value_size;
    double weights =
        hidden * (2 * key + 3 * value + 2.0 * linear->value_heads + 1) + 4 * (2 * key + value);
    struct block block = { .parameters = weights,
                           .active = weights,
                           .activations = 2.5 * hidden + 4 * key + 4 * value,
                           .score_width = 3 * value,
                           .transient = 1.5 * hidden };

    /* Five matrices: queries with keys and values, the gate, the two scalars, and the output. */
    block.widths[TARGET(linear_attention)] =
        5 * hidden + 2 * key + 3 * value + 2.0 * linear->value_heads;
    return block;
}

static struct block indexer_block(const Wafer__ModelSpec *model, double hidden)
{
    double heads = model->sparse->index_heads, size = model->sparse->index_size;
    double input = or_else(model->latent ? model->latent->q_rank : 0, hidden);
    double weights = input * heads * size + hidden * (size + heads);

    return (struct block){ .parameters = weights, .active = weights, .score_width = heads * size };
}

static struct block ffn_block(const Wafer__ModelSpec *model, const Wafer__ExpertsSpec *experts,
                              double hidden)
{
    double matrices = model->gated ? 3 : 2, all = or_else(model->ffn, 4 * hidden), used = all;
    double each = matrices * hidden + (model->bias ? matrices - 1 : 0);
    double rest = norm_parameters(model, hidden) + (model->bias ? hidden : 0);
    double copies = 1;
    struct block block = { .routed = 0 };

    if (experts) {
        double width = or_else(experts->ffn, all);
        all = experts->count * width + experts->shared_ffn;
        used = experts->active * width + experts->shared_ffn;
        rest += experts->count * hidden; /* the router */
        copies = (double)experts->count + (experts->shared_ffn > 0);
        block.experts = experts->count * width * each;
        block.routed = experts->active * hidden;
    }
    block.parameters = all * each + rest;
    block.active = used * each + rest;
    block.activations = 2.5 * hidden + matrices * used;
    block.transient = 1.5 * hidden + used;
    for (int i = model->gated ? TARGET(gate) : TARGET(up); i <= TARGET(down); i++)
        block.widths[i] = copies * hidden + all;
    block.widths[TARGET(gate_up)] = copies * hidden + (matrices - 1) * all;
    return block;
}

static void add_blocks(struct transformer *t, struct block block, double count, double tokens,
                       double context)
{
    t->counted += count * block.parameters;
    t->active_parameters += count * block.active;
    t->weight_flops += count * tokens * 2 * block.active;
    t->attention_flops += count * tokens * context * 2 * block.score_width;
    t->activations += count * tokens * block.activations;
    t->scores += count * tokens * context * or_else(t->heads, ceil(t->hidden / 128));
    t->transient += count * tokens * block.transient;
    t->routed += count * tokens * block.routed;
    t->keys += count * tokens * block.keys;
    t->expert_parameters += count * block.experts;
    for (int i = 0; i < LORA_TARGETS; i++)
        t->adapter_widths[i] += count * block.widths[i];
}

/* By convention causal attention counts in full, which is twice the pairs that it visits. */
static void add_attention(struct transformer *t, const Wafer__ModelSpec *model, double layers,
                          double tokens)
{
    struct block attention = attention_block(model, t->hidden);
    double context = tokens;

    if (model->linear) { /* its state has key_size rows, however long the sequence is */
        double count = fmin(model->linear->layers, layers);
        add_blocks(t, linear_block(model->linear, t->hidden), count, tokens,
                   model->linear->key_size);
        layers -= count;
    }
    if (model->sparse) {
        add_blocks(t, indexer_block(model, t->hidden), layers, tokens, tokens);
        context = fmin(tokens, 2.0 * model->sparse->tokens);
    }
    double local = model->has_window_layers ? fmin(model->window_layers, layers) : layers;
    add_blocks(t, attention, local, tokens, fmin(context, 2 * or_else(model->window, tokens)));
    add_blocks(t, attention, layers - local, tokens, context);
    t->cached_layers += layers;
    t->window_layers += model->window ? local : 0;
}

static void add_stack(struct transformer *t, const Wafer__ModelSpec *model, double layers,
                      double tokens)
{
    struct block attention = attention_block(model, t->hidden);
    struct block ffn = ffn_block(model, model->experts, t->hidden);
    double dense = model->experts ? fmin(model->experts->dense_layers, layers) : 0;
    double rest = norm_parameters(model, t->hidden) +
                  (model->has_positions ? model->positions : tokens) * t->hidden;

    add_attention(t, model, layers, tokens);
    add_blocks(t, ffn, layers - dense, tokens, 0);
    add_blocks(t, ffn_block(model, NULL, t->hidden), dense, tokens, 0);
    add_blocks(t, (struct block){ .parameters = rest, .active = rest }, 1, 0, 0);
    t->layers += layers;
    t->layer_inputs += layers * tokens * t->hidden;
    double width =
        or_else(model->experts ? model->experts->ffn : 0, or_else(model->ffn, 4 * t->hidden));
    t->largest_product =
        fmax(t->largest_product, tokens * (t->hidden + (1 + model->gated) * width));
    t->layer_parameters = attention.parameters + ffn.parameters;
}

static void add_embeddings(struct transformer *t, const Wafer__ModelSpec *model, double outputs)
{
    double size = or_else(model->embedding_size, t->hidden);
    double weights = t->vocab * size * (model->has_tied && !model->tied ? 2 : 1);

    if (size != t->hidden)
        weights += 2 * size * t->hidden;
    else if (model->architecture == WAFER__MODEL_SPEC__ARCHITECTURE__encoder)
        weights += t->hidden * t->hidden; /* the pooler, or the transform before the output */
    t->counted += weights;
    t->active_parameters += weights;
    t->embedding_parameters = weights;
    t->adapter_widths[TARGET(embedding)] = t->adapter_widths[TARGET(head)] = t->vocab + size;
    t->logits = outputs * t->vocab;
    t->weight_flops += 2 * t->logits * size;
}

void transformer_read(const Wafer__ModelSpec *model, struct transformer *ret)
{
    double given = model->params ? (double)model->params->value : 0, layers = model->layers;
    struct transformer t = { .hidden = model->hidden,
                             .heads = model->heads,
                             .vocab = or_else(model->vocab, 50257),
                             .seq = or_else(model->seq, 2048) };
    double outputs = t.seq;

    if (!model->layers || !model->hidden) {
        /* GPT models are about 100 times as wide as deep. */
        layers = round(fmin(fmax(cbrt(given / (12.0 * 100 * 100)), 1), 1000));
        t.hidden = 100 * layers;
    }
    add_stack(&t, model, layers, t.seq);
    if (model->architecture == WAFER__MODEL_SPEC__ARCHITECTURE__encoder)
        outputs *= MASKED_FRACTION;
    if (model->architecture == WAFER__MODEL_SPEC__ARCHITECTURE__encoder_decoder) {
        struct block cross = attention_block(model, t.hidden);
        layers = or_else(model->decoder_layers, layers);
        outputs = or_else(model->decoder_seq, t.seq);
        add_stack(&t, model, layers, outputs);
        add_blocks(&t, cross, layers, outputs, t.seq);
        /* Half of these weights make keys and values, from the encoder's tokens. */
        t.weight_flops += layers * cross.active * (t.seq - outputs);
        t.layer_parameters += cross.parameters;
    }
    add_embeddings(&t, model, outputs);
    t.parameters = given > 0 ? given : t.counted;
    t.active_parameters *= t.parameters / t.counted;
    t.layer_parameters *= t.parameters / t.counted;
    t.expert_parameters *= t.parameters / t.counted;
    t.embedding_parameters *= t.parameters / t.counted;
    t.weight_flops *= t.parameters / t.counted;
    *ret = t;
}

static unsigned target_bits(const Wafer__LoraSpec__Target *targets, size_t count)
{
    unsigned bits = 0;

    for (size_t i = 0; i < count; i++)
        bits |= (unsigned)targets[i] < LORA_TARGETS ? 1U << targets[i] : 0;
    return bits;
}

#define TARGET_BIT(name) (1U << TARGET(name))

static unsigned adapted_bits(const Wafer__LoraSpec *lora)
{
    return lora->n_targets ? target_bits(lora->targets, lora->n_targets)
                           : (TARGET_BIT(embedding) - 1) | TARGET_BIT(linear_attention);
}

double transformer_trainable(const struct transformer *model, const Wafer__LoraSpec *lora)
{
    if (!lora)
        return model->parameters;
    unsigned adapted = adapted_bits(lora);
    unsigned unfrozen = target_bits(lora->unfrozen, lora->n_unfrozen);
    double sum = 0;

    for (int i = 0; i < LORA_TARGETS; i++)
        if (unfrozen & 1U << i)
            sum += model->vocab * model->hidden;
        else if (adapted & 1U << i)
            sum += lora->rank * model->adapter_widths[i];
    return sum;
}

bool transformer_adapters_are_approximate(const Wafer__ModelSpec *model,
                                          const Wafer__LoraSpec *lora)
{
    unsigned ffn = TARGET_BIT(gate) | TARGET_BIT(up) | TARGET_BIT(down) | TARGET_BIT(gate_up);

    return model->latent || model->linear || model->attention_gate || model->approximate ||
           (model->experts && adapted_bits(lora) & ffn);
}

void transformer_check(const struct bind_report *report, const Wafer__Workload *workload)
{
    static const char positive[] = "must be at least 1", needs_heads[] = "requires heads";
    static const char needs_decoder[] = "requires 'architecture: encoder_decoder'";
    const Wafer__ModelSpec *m = workload->model;
    const Wafer__ExpertsSpec *e = m->experts;
    const Wafer__LatentSpec *l = m->latent;
    const Wafer__ParallelSpec *p = workload->parallel;
    const Wafer__LoraSpec *a = workload->lora;
    bool has_two = m->architecture == WAFER__MODEL_SPEC__ARCHITECTURE__encoder_decoder;
    double layers = m->layers + (has_two ? or_else(m->decoder_layers, m->layers) : 0);
    const struct {
        const char *field;
        bool is_wrong;
        const char *text;
    } rules[] = {
        { "model.decoder_layers", m->has_decoder_layers && !m->decoder_layers, positive },
        { "model.decoder_layers", m->decoder_layers && !has_two, needs_decoder },
        { "model.decoder_seq", m->has_decoder_seq && !m->decoder_seq, positive },
        { "model.decoder_seq", m->decoder_seq && !has_two, needs_decoder },
        { "model.kv_heads", m->has_kv_heads && !m->kv_heads, positive },
        { "model.kv_heads", m->kv_heads && !m->heads, needs_heads },
        { "model.kv_heads", m->kv_heads && m->heads % m->kv_heads, "must divide heads" },
        { "model.head_size", m->has_head_size && !m->head_size, positive },
        { "model.head_size", m->head_size && !m->heads, needs_heads },
        { "model.window", m->has_window && !m->window, positive },
        { "model.ffn", m->has_ffn && !m->ffn, positive },
        { "model.embedding_size", m->has_embedding_size && !m->embedding_size, positive },
        { "model.latent", l && l->rope_size >= m->head_size, "requires head_size above rope_size" },
        { "model.latent.kv_rank", l && !l->kv_rank, positive },
        { "model.experts.active", e && (!e->active || e->active > e->count),
          "must be between 1 and experts.count" },
        { "model.experts.ffn", e && e->has_ffn && !e->ffn, positive },
        { "model.experts.dense_layers", e && e->dense_layers > m->layers,
          "must not exceed layers" },
        { "model.window_layers", m->has_window_layers && !m->window, "requires window" },
        { "model.linear.layers", m->linear && m->linear->layers > m->layers,
          "must not exceed layers" },
        { "model.sparse.tokens", m->sparse && !m->sparse->tokens, positive },
        { "lora.rank", a && (!a->rank || a->rank > 65536), "must be between 1 and 65536" },
        { "lora.base_bits",
          a && a->has_base_bits && a->base_bits != 4 && a->base_bits != 8 && a->base_bits != 16,
          "must be 4, 8 or 16" },
        { "lora.unfrozen",
          a &&
              target_bits(a->unfrozen, a->n_unfrozen) & ~(TARGET_BIT(embedding) | TARGET_BIT(head)),
          "can only have embedding and head" },
        { "parallel.context", p && p->has_context && !p->context, positive },
        { "parallel.context", p && p->context > or_else(m->seq, 2048),
          "must not exceed model.seq" },
        { "parallel.expert", p && p->has_expert && !p->expert, positive },
        { "parallel.expert", p && p->expert > 1 && (!e || e->count % p->expert),
          "must divide model.experts.count" },
        { "parallel.tensor", p && p->has_tensor && !p->tensor, positive },
        { "parallel.tensor", p && p->tensor && m->heads % p->tensor, "must divide model.heads" },
        { "parallel.pipeline", p && p->has_pipeline && !p->pipeline, positive },
        { "parallel.pipeline", p && m->layers && p->pipeline > layers,
          "must not exceed the number of layers" },
    };

    for (size_t i = 0; i < ELEMENTS(rules); i++)
        if (rules[i].is_wrong) {
            owned(free) char *field = text_format("workload.%s", rules[i].field);
            bind_refuse(report, field, "%s", rules[i].text);
        }
}
