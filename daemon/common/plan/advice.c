#include "plan/advice.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/job/job.h"
#include "model/limits.h"
#include "model/message.h"
#include "plan/figure.h"

static void offer(Wafer__Estimate *estimate, const struct setup *other, const char *text)
{
    if (layout_exists(other))
        MESSAGE_APPEND(estimate, remedies, text_copy(text));
}

static void offer_systems(Wafer__Estimate *estimate, struct setup other)
{
    while ((other.systems = layout_next_systems(other.systems)) <= other.machine.max_systems)
        if (layout_exists(&other)) {
            MESSAGE_APPEND(estimate, remedies,
                           text_format("--systems %u%s", other.systems,
                                       other.systems > other.batch && !other.machine.has_devices
                                           ? ", with a batch of at least that size"
                                           : ""));
            return;
        }
}

static void offer_shorter_sequences(Wafer__Estimate *estimate, struct setup other)
{
    Wafer__ModelSpec model = *other.spec->workload->model;

    for (model.seq = (uint32_t)other.model.seq / 2; model.seq >= 128; model.seq /= 2) {
        transformer_read(&model, &other.model);
        if (layout_exists(&other)) {
            MESSAGE_APPEND(estimate, remedies,
                           text_format("--set workload.model.seq=%u", model.seq));
            return;
        }
    }
}

static void offer_lora(Wafer__Estimate *estimate, struct setup other)
{
    Wafer__LoraSpec lora = WAFER__LORA_SPEC__INIT;
    bool is_gpu = other.machine.platform->target == WAFER__PLATFORM__TARGET__gpu;
    const char *quantized = "--set workload.lora.base_bits=4";

    if (!other.frozen_bits) {
        lora.rank = 16;
        other.trainable = transformer_trainable(&other.model, &lora);
        other.frozen_bits = (uint32_t)(8 * setup_value_bytes(&other));
        offer(estimate, &other, "--set workload.lora.rank=16, to fine-tune with LoRA");
        quantized = "--set 'workload.lora={rank: 16, base_bits: 4}', to fine-tune with QLoRA";
    }
    other.frozen_bits = 4;
    if (is_gpu)
        offer(estimate, &other, quantized);
}

void advice_add_remedies(Wafer__Estimate *estimate, const struct setup *setup,
                         const struct layout *layout)
{
    struct setup other = *setup;
    double gib = ceil(footprint_state_bytes(setup) / (1 << 30));

    other.precision = precision_on(WAFER__WORKLOAD__PRECISION__cb16, setup->machine.platform);
    if (setup_check(&other, NULL) == WAFER__CAUSE__NO_CAUSE && layout_exists(&other))
        MESSAGE_APPEND(estimate, remedies,
                       text_format("--set workload.precision=%s", precision_name(other.precision)));
    if (layout->fits || setup_check(setup, NULL) != WAFER__CAUSE__NO_CAUSE)
        return;
    offer_systems(estimate, *setup);
    other = *setup;
    other.machine.external_bytes = gib * (1 << 30);
    if (!setup->machine.has_devices && other.machine.external_bytes <= LIMIT_MEMORY_BYTES &&
        layout_exists(&other))
        MESSAGE_APPEND(
            estimate, remedies,
            text_format("--set systems.memory=%.0fG, where there is that much MemoryX", gib));
    other = *setup;
    other.recompute = RECOMPUTE_FULL;
    offer(estimate, &other, "--set workload.recompute=full");
    other = *setup;
    other.fused_attention = true;
    offer(estimate, &other, "--set workload.fused_attention=true");
    other = *setup;
    other.tensor = other.pipeline = other.context = other.expert = 0;
    other.shard = SHARD_ANY;
    offer(estimate, &other, "--set workload.parallel=null");
    other = *setup;
    other.moment_bytes = 0;
    offer(estimate, &other, "--set workload.optimizer=adafactor");
    offer_shorter_sequences(estimate, *setup);
    offer_lora(estimate, *setup);
}

char *advice_porting(const Wafer__Platform *platform, const Wafer__ModelSpec *model)
{
    const struct {
        const void *section;
        const char *name;
    } implied[] = { { model->linear, "linear_attention" },
                    { model->sparse, "sparse_attention" },
                    { model->latent, "latent_attention" },
                    { model->experts, "experts" } };
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < ELEMENTS(implied); i++)
        if (implied[i].section && !platform_has_operator(platform, implied[i].name))
            buffer_format(
                &text, "%s%s",
                text.length
                    ? " or "
                    : "the model may need porting, because the platform is not known to support ",
                implied[i].name);
    return text.length ? buffer_text(&text) : NULL;
}

void advice_add_warnings(Wafer__Estimate *estimate, const struct setup *setup)
{
    const Wafer__Workload *workload = setup->spec->workload;
    const Wafer__Estimate__Split *split = estimate->split;
    uint32_t devices = setup->systems * setup->machine.devices;
    uint32_t idle = devices - split->data * split->tensor * split->pipeline * split->context;
    const Wafer__PlatformHardware *hardware = setup->machine.platform->hardware;
    char *porting = advice_porting(setup->machine.platform, workload->model);
    struct job_terms terms;

    if (porting)
        MESSAGE_APPEND(estimate, warnings, porting);
    job_terms(setup->spec, &terms);
    if (terms.limit_us && estimate->time_s > terms.limit_us / 1000000)
        MESSAGE_APPEND(estimate, warnings,
                       text_format("the time limit of %s is too short: the job needs about %s",
                                   figure_seconds((double)terms.limit_us / 1e6).text,
                                   figure_seconds((double)estimate->time_s).text));
    if (terms.max_cost_micro && estimate->cost->micro > terms.max_cost_micro)
        MESSAGE_APPEND(
            estimate, warnings,
            text_format("%s is too low: the job needs about %s %s", job_cost_key(setup->spec),
                        figure_number(decimal_or(estimate->cost, 0)).text, estimate->currency));
    if (setup->worker_per_s > 0 && estimate->workers_needed > setup->workers)
        MESSAGE_APPEND(estimate, warnings,
                       text_format("the systems wait for input: workload.input.workers is %u, and "
                                   "%" PRIu64 " are needed",
                                   setup->workers, estimate->workers_needed));
    if (idle)
        MESSAGE_APPEND(estimate, warnings,
                       text_format("%u of %u devices stay idle with this batch size and split",
                                   idle, devices));
    if (setup->batch < setup->systems && !workload->parallel)
        MESSAGE_APPEND(estimate, warnings,
                       text_format("with more systems than sequences, the job must set "
                                   "workload.parallel={tensor: %u, pipeline: %u, context: %u}",
                                   split->tensor, split->pipeline, split->context));
    if (setup->precision == WAFER__WORKLOAD__PRECISION__fp16 &&
        workload->precision != setup->precision && !workload->loss_scaling)
        MESSAGE_APPEND(estimate, warnings,
                       text_copy("the job runs in fp16 here, which needs loss scaling"));
    if (workload->precision == WAFER__WORKLOAD__PRECISION__fp8 &&
        workload->precision != setup->precision)
        MESSAGE_APPEND(estimate, warnings,
                       text_format("fp8 is not supported, so %s is used", estimate->precision));
    if (hardware && (double)terms.memory_bytes > decimal_or(hardware->external_gb, 0) * 1e9)
        MESSAGE_APPEND(estimate, warnings,
                       text_format("systems.memory exceeds the platform's %s of external memory; a "
                                   "pool without groups does not reserve it",
                                   figure_bytes(decimal_or(hardware->external_gb, 0) * 1e9).text));
    if (!hardware)
        MESSAGE_APPEND(
            estimate, warnings,
            text_copy("memory is not checked: the platform file has no hardware section"));
}

char *advice_split_reason(const struct setup *setup, const struct layout *layout)
{
    const struct split *split = &layout->split;
    struct setup plain = *setup;
    struct layout other;

    if (!setup->machine.has_devices)
        return text_copy("each system runs every layer, so only the batch is divided");
    if (setup->tensor && setup->pipeline)
        return text_copy("set by workload.parallel");
    if (setup->tensor || setup->pipeline || setup->context || setup->expert)
        return text_copy("the fastest split that workload.parallel allows");
    if (split_devices(split) * split->expert == 1)
        return text_copy(
            "data parallelism fits in memory, and no tensor or pipeline split is faster");
    plain.tensor = plain.pipeline = plain.context = plain.expert = 1;
    if (!layout_choose(&plain, &other)) {
        const struct memory_use *use = footprint_fullest(&other.footprint);
        return text_format("the fastest that fits; with data parallelism alone, %s would need %s",
                           use->place, figure_bytes(memory_use_total(use)).text);
    }
    int worst = 0;
    for (int i = 1; i < STEP_INPUT; i++)
        if (other.time.exposed_s[i] - layout->time.exposed_s[i] >
            other.time.exposed_s[worst] - layout->time.exposed_s[worst])
            worst = i;
    return text_format("data parallelism alone would take %s%% longer, mainly because of %s",
                       figure_number(100 * (other.time.device_s / layout->time.device_s - 1)).text,
                       worst != STEP_COMPUTE ? step_part_name((enum step_part)worst)
                       : other.split.recompute > split->recompute
                           ? "recomputation to save memory"
                           : "a batch that does not divide among the devices");
}

size_t advice_doubts(const struct setup *setup, char *ret[static ADVICE_DOUBTS_MAX])
{
    const Wafer__Workload *workload = setup->spec->workload;
    const Wafer__ModelSpec *spec = workload->model;
    const struct transformer *model = &setup->model;
    size_t count = 0;

    if (spec->params && model->parameters < 1000)
        ret[count++] = text_format("workload.model.params is %.0f; for billions, write %.0fB",
                                   model->parameters, model->parameters);
    else if (spec->layers && spec->hidden && fabs(log2(model->parameters / model->counted)) > 1)
        ret[count++] =
            text_format("workload.model.params is %s, but the shape has %s parameters",
                        figure_count(model->parameters).text, figure_count(model->counted).text);
    else if (spec->family && !spec->params && !spec->ffn && !spec->experts &&
             !spec->has_positions && !strcasestr(spec->family, "gpt") &&
             !strcasestr(spec->family, "bert"))
        ret[count++] =
            text_copy("workload.model.family is only a label, and GPT layers are assumed; "
                      "set ffn, gated, kv_heads, experts and tied, or use config.json");
    if (workload->precision == WAFER__WORKLOAD__PRECISION__fp16 && !workload->loss_scaling)
        ret[count++] = text_copy("fp16 without loss scaling loses small gradients; use bf16, or "
                                 "set workload.loss_scaling: true");
    if (workload->lora && transformer_adapters_are_approximate(spec, workload->lora))
        ret[count++] = text_copy("the number of trainable parameters is approximate: the matrices "
                                 "of this architecture differ between implementations");
    if (!setup->knows_optimizer)
        ret[count++] = text_format("the state size of optimizer '%s' is unknown; Adam's is assumed",
                                   workload->optimizer);
    return count;
}
