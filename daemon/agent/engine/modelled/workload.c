#include "engine/modelled/workload.h"

#include <errno.h>
#include <math.h>
#include <string.h>

#include "engine/modelled/training.h"
#include "model/job/job.h"
#include "model/limits.h"
#include "model/job/transformer.h"

#define LOG_LINES_MAX  200
#define LOSS_STEPS_MAX 1000 /* between looks at a loss that is to end the run */

/* 1, 2, 5, 10, 20, 50 ...: the first that keeps a run at LOG_LINES_MAX lines. */
static uint64_t log_steps_of(uint64_t max_steps)
{
    static const uint64_t series[] = { 1, 2, 5 };

    for (uint64_t decade = 1;; decade *= 10)
        for (int i = 0; i < 3; i++)
            if (max_steps / (decade * series[i]) <= LOG_LINES_MAX)
                return decade * series[i];
}

static bool stops_by_loss(const Wafer__StopSpec *stop)
{
    for (size_t i = 0; stop && i < stop->n_when; i++)
        if (strcmp(stop->when[i]->metric, "loss") == 0)
            return true;
    return false;
}

static void read_model(const Wafer__ModelSpec *model, struct workload *ret)
{
    struct transformer shape;

    transformer_read(model, &shape);
    ret->parameters = job_parameters(model);
    ret->vocab = (uint32_t)shape.vocab;
    ret->seq = (uint32_t)shape.seq;
    ret->layers = (uint32_t)fmin(shape.layers, UINT32_MAX);
    ret->hidden = (uint32_t)shape.hidden;
}

int workload_read(const Wafer__JobSpec *spec, struct workload *ret, struct diag *diag)
{
    const Wafer__Workload *workload = spec->workload;
    struct workload result = { 0 };
    struct job_terms terms;

    if (!workload)
        return diag_fail(diag, -EINVAL,
                         "the job has no workload, and this host runs only modelled workloads");
    if (workload->batch == 0)
        return diag_fail(diag, -EINVAL, "workload.batch: must be at least 1");
    if (workload->model->has_seq && workload->model->seq == 0)
        return diag_fail(diag, -EINVAL, "workload.model.seq: must be at least 1");
    result.workers = workload->input && workload->input->workers ? workload->input->workers : 1;
    if (result.workers > TRAINING_WORKERS_MAX)
        return diag_fail(diag, -EINVAL, "workload.input.workers: %u exceeds the maximum of %u",
                         result.workers, TRAINING_WORKERS_MAX);

    job_terms(spec, &terms);
    if (terms.max_steps == 0)
        return diag_fail(diag, -EINVAL, "workload: must have at least 1 step");
    read_model(workload->model, &result);
    result.batch = workload->batch;
    result.precision =
        workload->has_precision ? workload->precision : WAFER__WORKLOAD__PRECISION__cb16;
    result.recompute =
        workload->has_recompute ? workload->recompute : WAFER__WORKLOAD__RECOMPUTE__none;
    result.max_steps = terms.max_steps;
    result.log_steps = log_steps_of(terms.max_steps);
    /* Who waits for a loss gives more steps than it should take: it has to be seen in time. */
    if (stops_by_loss(spec->stop) && result.log_steps > LOSS_STEPS_MAX)
        result.log_steps = LOSS_STEPS_MAX;
    if (spec->quality && spec->quality->every)
        result.evaluate_steps = spec->quality->every->steps->value;
    result.on_error = terms.on_error;
    *ret = result;
    return 0;
}
