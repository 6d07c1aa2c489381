#include "plan/setup.h"

#include <strings.h>

#include "base/keyword.h"
#include "base/memory.h"
#include "model/job/job.h"

static const struct {
    const char *names;
    double moment_bytes;
} optimizers[] = {
    { "adam adamw adamax adadelta lamb nadam radam", 8 },
    { "sgd momentum lion adagrad rmsprop muon", 4 },
    { "adam8bit adamw8bit", 2 },
    { "adafactor", 0 },
};

static bool is_listed(char *const *list, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcasecmp(list[i], name) == 0)
            return true;
    return count == 0; /* a platform without a list accepts everything */
}

bool platform_has_operator(const Wafer__Platform *platform, const char *name)
{
    return is_listed(platform->operators, platform->n_operators, name);
}

static bool has_precision(const Wafer__Platform *platform, Wafer__Workload__Precision precision)
{
    return is_listed(platform->precisions, platform->n_precisions, precision_name(precision));
}

const char *precision_name(Wafer__Workload__Precision precision)
{
    const ProtobufCEnumValue *value = protobuf_c_enum_descriptor_get_value(
        &wafer__workload__precision__descriptor, (int)precision);

    return value ? value->name : "unknown";
}

Wafer__Workload__Precision precision_on(Wafer__Workload__Precision precision,
                                        const Wafer__Platform *platform)
{
    if (precision != WAFER__WORKLOAD__PRECISION__cb16 ||
        platform->target == WAFER__PLATFORM__TARGET__wafer)
        return precision;
    return platform->n_precisions && has_precision(platform, WAFER__WORKLOAD__PRECISION__bf16)
               ? WAFER__WORKLOAD__PRECISION__bf16
               : WAFER__WORKLOAD__PRECISION__fp16;
}

void setup_adapt_precision(struct setup *setup)
{
    const Wafer__Platform *platform = setup->machine.platform;

    if (setup_value_bytes(setup) == 2 && !has_precision(platform, setup->precision))
        setup->precision = precision_on(WAFER__WORKLOAD__PRECISION__cb16, platform);
}

void setup_read(const Wafer__JobSpec *spec, const Wafer__Platform *platform, uint32_t systems,
                struct setup *ret)
{
    const Wafer__Workload *workload = spec->workload;
    const Wafer__ParallelSpec *parallel = workload->parallel;
    struct job_terms terms;

    job_terms(spec, &terms);
    *ret = (struct setup){
        .spec = spec,
        .systems = systems,
        .batch = workload->batch,
        .workers = terms.workers ? terms.workers : 1,
        .tensor = parallel ? parallel->tensor : 0,
        .pipeline = parallel ? parallel->pipeline : 0,
        .context = parallel ? parallel->context : 0,
        .expert = parallel ? parallel->expert : 0,
        .time_scale = 1,
        .recompute = workload->has_recompute ? (enum recompute)workload->recompute : RECOMPUTE_ANY,
        .shard = parallel && parallel->has_shard ? (enum shard)parallel->shard : SHARD_ANY,
        .precision = precision_on(workload->precision, platform),
        .fused_attention = !workload->has_fused_attention || workload->fused_attention,
        .knows_optimizer = !workload->optimizer,
        .moment_bytes = 8,
        .worker_per_s = workload->input ? decimal_or(workload->input->sequences_per_s, 0) : 0,
        .steps = terms.max_steps,
        .save_rule = SAVE_RULE_DEFAULT,
    };
    for (size_t i = 0; i < ELEMENTS(optimizers) && !ret->knows_optimizer; i++)
        if (keyword_in(workload->optimizer, optimizers[i].names)) {
            ret->moment_bytes = optimizers[i].moment_bytes;
            ret->knows_optimizer = true;
        }
    transformer_read(workload->model, &ret->model);
    ret->trainable = transformer_trainable(&ret->model, workload->lora);
    if (workload->lora)
        ret->frozen_bits = workload->lora->base_bits ? workload->lora->base_bits
                                                     : (uint32_t)(8 * setup_value_bytes(ret));
    machine_read(platform, &ret->machine);
    if (terms.memory_bytes && platform->hardware && !ret->machine.has_devices)
        ret->machine.external_bytes = (double)terms.memory_bytes;
}

Wafer__Cause setup_check(const struct setup *setup, struct diag *diag)
{
    const Wafer__Platform *platform = setup->machine.platform;
    const Wafer__Workload *workload = setup->spec->workload;

    if (setup->batch < setup->systems && !setup->machine.has_devices) {
        diag_fail(diag, 0,
                  "workload.batch: %u sequences for %u systems; use at least one per system",
                  setup->batch, setup->systems);
        return WAFER__CAUSE__CONFIG;
    }
    if (!has_precision(platform, setup->precision)) {
        diag_fail(diag, 0, "workload.precision: %s is not supported on %s",
                  precision_name(setup->precision), platform->name);
        return WAFER__CAUSE__CONFIG;
    }
    if (setup->frozen_bits && setup->frozen_bits < 16 &&
        platform->target != WAFER__PLATFORM__TARGET__gpu) {
        diag_fail(diag, 0, "workload.lora.base_bits: quantized weights are modelled only on GPUs");
        return WAFER__CAUSE__CONFIG;
    }
    for (size_t i = 0; i < workload->n_operators; i++)
        if (!platform_has_operator(platform, workload->operators[i])) {
            diag_fail(diag, 0, "operator '%.100s' is not supported on %s", workload->operators[i],
                      platform->name);
            return WAFER__CAUSE__UNSUPPORTED_OPERATOR;
        }
    return WAFER__CAUSE__NO_CAUSE;
}
