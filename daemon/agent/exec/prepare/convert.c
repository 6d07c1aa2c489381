/* The step that runs fallback.convert on a save of another pool. */
#include <errno.h>
#include <string.h>

#include "exec/alerts.h"
#include "exec/code.h"
#include "exec/prepare/steps.h"

enum { CLOCK_TICK_US = 11000 };

static bool is_needed(const struct supervisor *self)
{
    const struct tree *tree = &self->job_files.tree;
    const char *pool = self->facts.restored_pool;

    if (!pool || strcmp(pool, self->attempt->launch->pool) == 0)
        return false;
    /* The leader has already converted a save in a directory that the hosts share. */
    if (tree->is_leaders && path_is_within(self->facts.restored, tree->root))
        return false;
    return self->attempt->spec->fallback->n_convert > 0;
}

static struct step_result start_converter(struct supervisor *self, struct diag *diag)
{
    struct convert_step *step = &self->preparation.convert;
    const struct attempt *attempt = self->attempt;

    /* Hosts with private directories convert at the same time, and their converters may connect.
     * With an output directory, the other hosts wait until the leader has converted. */
    struct step_result met = attempt->output_dir ? STEP_DONE : prepare_rendezvous(self, diag);
    if (met.is_waiting || met.cause != WAFER__CAUSE__NO_CAUSE)
        return met;
    struct start_facts facts = self->facts;
    job_log_note(&self->job_log, "converting the checkpoint of pool %s", facts.restored_pool);
    step->started_us = boottime_us();
    usage_start(&self->usage, attempt, &self->job_log);
    int r = facts.port ? 0 : ranks_reserve_port(attempt->launch, &facts.port, diag);
    if (r == 0)
        r = code_verify(attempt, diag);
    if (r == 0)
        r = ranks_start_converter(&step->converter, attempt, &facts, diag);
    return r < 0 ? STEP_FAILED(ranks_start_cause(r)) : STEP_WAITING;
}

static const char *failure_of(struct supervisor *self)
{
    const struct convert_step *step = &self->preparation.convert;

    if (self->usage.excess)
        return self->usage.excess;
    if (step->converter.first_failure)
        return "fallback.convert failed; see the job's log";
    if (alerts_check_hang(&self->progress, &self->job_log, step->started_us, boottime_us()))
        return "fallback.convert did not finish within program.hang_timeout";
    return NULL;
}

static struct step_result watch_converter(struct supervisor *self, struct diag *diag)
{
    struct ranks *converter = &self->preparation.convert.converter;

    ranks_read_output(converter, &self->job_log);
    ranks_reap(converter);
    usage_tick(&self->usage, boottime_us());
    const char *failure = failure_of(self);
    if (failure) {
        diag_fail(diag, -ECANCELED, "%s", failure);
        return STEP_FAILED(WAFER__CAUSE__PROGRAM);
    }
    if (converter->alive)
        return STEP_WAITING;
    ranks_kill(converter, self->attempt); /* it may have left background processes */
    ranks_close_output(converter, &self->job_log);
    usleep(CLOCK_TICK_US); /* the converted save is older than any new one */
    return STEP_DONE;
}

struct step_result prepare_convert(struct supervisor *self, struct diag *diag)
{
    if (!is_needed(self))
        return STEP_DONE;
    return self->preparation.convert.started_us ? watch_converter(self, diag)
                                                : start_converter(self, diag);
}

void prepare_convert_release(struct supervisor *self)
{
    ranks_close_output(&self->preparation.convert.converter, &self->job_log);
}
