/* setup — the input of the performance model: one job on some systems of one platform.
 *
 * Everything in plan/ is pure. A caller may change a copy of a setup to ask "what if".
 * docs/evaluate/performance-model.md has the formulas and their sources. */
#ifndef WAFERD_PLAN_SETUP_H
#define WAFERD_PLAN_SETUP_H

#include "model/job/transformer.h"
#include "model/save_rule.h"
#include "plan/machine.h"

/* As Workload.Recompute and ParallelSpec.Shard. With ANY, the model chooses. */
enum recompute { RECOMPUTE_NONE, RECOMPUTE_SELECTIVE, RECOMPUTE_FULL, RECOMPUTE_ANY };
enum shard { SHARD_NONE, SHARD_OPTIMIZER, SHARD_ALL, SHARD_OFFLOAD, SHARD_ANY };

struct setup {
    const Wafer__JobSpec *spec; /* borrowed */
    struct transformer model;
    struct machine machine;
    uint32_t systems, batch, workers;
    uint32_t tensor, pipeline, context, expert; /* 0: the model chooses */
    enum recompute recompute;
    enum shard shard;
    Wafer__Workload__Precision precision; /* that the platform runs it in */
    bool fused_attention, knows_optimizer;
    double moment_bytes;        /* the optimizer's, for each parameter */
    double worker_per_s;        /* sequences that one input worker supplies; 0: enough */
    struct save_rule save_rule; /* the default, unless the caller sets the site's */
    uint64_t steps;
    double trainable;          /* parameters */
    uint32_t frozen_bits;      /* of each base weight under LoRA; 0: all weights are trained */
    double time_scale;         /* a measured step over the modelled one, or 1 */
    uint32_t measured_systems; /* 0: no measurement */
};

/* `spec` must have a workload with a batch of at least 1. */
void setup_read(const Wafer__JobSpec *spec, const Wafer__Platform *platform, uint32_t systems,
                struct setup *ret);

bool platform_has_operator(const Wafer__Platform *platform, const char *name);

/* Why the platform rejects the batch, precision or operators; NO_CAUSE if it does not. */
Wafer__Cause setup_check(const struct setup *setup, struct diag *diag);

/* Replace FP8 or a 16-bit format that the platform lacks by its own 16-bit format. */
void setup_adapt_precision(struct setup *setup);

/* Of one activation, and of one weight or gradient on a device. */
static inline double setup_value_bytes(const struct setup *setup)
{
    return setup->precision == WAFER__WORKLOAD__PRECISION__fp32 ? 4 : 2;
}

/* cb16 exists only on wafers. Elsewhere such a job runs in bf16, or else in fp16. */
Wafer__Workload__Precision precision_on(Wafer__Workload__Precision precision,
                                        const Wafer__Platform *platform);
const char *precision_name(Wafer__Workload__Precision precision);

#endif
