#include "plan/serving.h"

#include <math.h>

#include "model/job/transformer.h"
#include "plan/machine.h"

#define USABLE_BANDWIDTH 0.8
#define USABLE_FLOPS     0.5
#define USABLE_MEMORY    0.9
#define HALF_WIDTH       400   /* a device's part of the feed-forward width that halves its speed */
#define WAFER_LAYER_S    8e-6  /* the vendor's single-user figures give 6 to 9 microseconds */
#define KERNELS_S        30e-6 /* for a layer; experts and latent attention each add as much */
#define ALL_REDUCE_S     23e-6 /* measured with NCCL on four H100s, for a small message */
#define FAST_FACTOR      1.3
#define SLOW_FACTOR      2
#define UNCHECKED_FACTOR 1.5 /* widens the range of platforms other than GPUs */

/* The values in the KV cache for one token and layer. Devices divide the key and value heads, and
 * each device needs at least one. Latent attention has a single head. */
static double cached_values(const Wafer__ModelSpec *model, const struct transformer *shape,
                            double tensor)
{
    if (model->latent)
        return ((double)model->latent->kv_rank + model->latent->rope_size) * tensor;
    if (!shape->heads)
        return 2 * shape->hidden;
    return 2 * fmax(model->kv_heads ? model->kv_heads : shape->heads, tensor) *
           (model->head_size ? model->head_size : shape->hidden / shape->heads);
}

/* The mean number of tokens that a layer with a KV cache keeps. */
static double kept_tokens(const struct serving_speed *speed, double tokens)
{
    return tokens - speed->window_share * fmax(tokens - speed->window, 0);
}

static double ffn_width(const Wafer__ModelSpec *model, const struct transformer *shape)
{
    if (model->experts && model->experts->ffn)
        return model->experts->ffn;
    return model->ffn ? model->ffn : 4 * shape->hidden;
}

/* Each layer has two ring all-reduces of 16-bit activations, within and between the systems. */
static void add_all_reduces(const struct machine *machine, const struct transformer *shape,
                            double tensor, struct serving_speed *speed)
{
    double inside = fmin(tensor, machine->devices), systems = ceil(tensor / machine->devices);
    double count = 2 * shape->layers, bytes = 2 * shape->hidden;

    if (tensor == 1)
        return;
    speed->latency_s += count * (ALL_REDUCE_S + 2 * (systems - 1) * machine->latency_s);
    speed->exchange_s += count * 2 * bytes *
                         ((inside - 1) / inside / machine->link_bytes_per_s +
                          (systems - 1) / systems / machine->network_bytes_per_s);
}

/* A step reads each expert that at least one of its tokens uses. Tokens choose at random. */
static double decode_s(const struct serving_speed *speed, double batch)
{
    double read_s = speed->shared_s + speed->experts_s * (1 - pow(1 - speed->expert_share, batch));

    return speed->latency_s + fmax(read_s + speed->exchange_s * batch, speed->compute_s * batch);
}

/* The speed on `count` devices. `cache_tokens` is negative if the weights do not fit. */
static struct serving_speed speed_on(const struct machine *machine, const Wafer__ModelSpec *model,
                                     double count, double value_bytes)
{
    struct transformer shape;

    transformer_read(model, &shape);
    double weights = shape.parameters * value_bytes;
    double memory = USABLE_MEMORY * machine->memory_bytes;
    double tensor = machine->has_devices ? count : 1;
    double cached_layers = fmax(shape.cached_layers, 1);
    double token_bytes = cached_values(model, &shape, tensor) * cached_layers * value_bytes;
    double bandwidth = USABLE_BANDWIDTH * machine->memory_bytes_per_s * count;
    double flops = USABLE_FLOPS * machine->peak_flops / machine->devices * count;
    double narrowing = 1 + HALF_WIDTH * tensor / ffn_width(model, &shape);
    double widening =
        machine->platform->target == WAFER__PLATFORM__TARGET__gpu ? 1 : UNCHECKED_FACTOR;
    struct serving_speed speed = {
        .devices = (uint32_t)count,
        .context_s = token_bytes / bandwidth,
        .cache_tokens = (count * memory - weights) / token_bytes,
        .window = model->window,
        .window_share = shape.window_layers / cached_layers,
        /* A forward pass makes a third of the routing passes of training. */
        .exchange_s = machine->routing_passes / 3 * 2 * shape.routed / shape.seq / bandwidth,
        .attention_s = shape.attention_flops / shape.seq / shape.seq / flops,
        .shared_s = (shape.parameters - shape.expert_parameters) * value_bytes / bandwidth,
        .experts_s = shape.expert_parameters * value_bytes / bandwidth,
        .expert_share = model->experts ? (double)model->experts->active / model->experts->count : 1,
        .fast = FAST_FACTOR * widening,
        .slow = SLOW_FACTOR * widening,
    };

    if (machine->has_devices)
        speed.latency_s = shape.layers * KERNELS_S * (1 + !!model->experts + !!model->latent);
    add_all_reduces(machine, &shape, tensor, &speed);
    speed.compute_s = shape.active_parameters * value_bytes * narrowing / flops + speed.exchange_s;
    speed.step_s = fmax(shape.layers * WAFER_LAYER_S, decode_s(&speed, 1));
    return speed;
}

const char *serving_speed(const Wafer__Platform *platform, const Wafer__ModelSpec *model,
                          uint32_t devices, bool is_fp8, double tokens, struct serving_speed *ret)
{
    struct serving_speed speed = { .cache_tokens = 0 };
    struct machine machine;

    machine_read(platform, &machine);
    if (!(machine.memory_bytes > 0 && machine.memory_bytes_per_s > 0))
        return "the platform file has no memory figures";
    if (model->architecture != WAFER__MODEL_SPEC__ARCHITECTURE__decoder ||
        !(model->params || (model->layers && model->hidden)))
        return "only decoder models are estimated";
    for (uint32_t count = devices ?: machine.devices; count <= (devices ?: UINT16_MAX);
         count += machine.devices) {
        speed = speed_on(&machine, model, count, is_fp8 && machine.has_devices ? 1 : 2);
        if (speed.cache_tokens > kept_tokens(&speed, tokens)) {
            *ret = speed;
            return NULL;
        }
    }
    if (!(speed.cache_tokens > 0))
        return "the weights do not fit in memory";
    return devices ? "one request does not fit in memory; raise --devices"
                   : "one request does not fit in memory";
}

struct serving_load serving_load(const struct serving_speed *speed, double clients,
                                 double tokens_in, double tokens_out)
{
    double batch =
        fmin(clients, floor(speed->cache_tokens / kept_tokens(speed, tokens_in + tokens_out)));
    double prefill_s = (speed->compute_s + speed->attention_s * tokens_in / 2) * tokens_in;
    double tpot_s = fmax(speed->step_s, decode_s(speed, batch)) +
                    speed->context_s * batch * kept_tokens(speed, tokens_in + tokens_out / 2) +
                    (batch - 1) * prefill_s / tokens_out;
    double request_s = prefill_s + tpot_s * tokens_out;

    return (struct serving_load){ prefill_s + tpot_s + (clients / batch - 1) * request_s, tpot_s,
                                  batch * tokens_out / request_s };
}
