/* The step that runs fallback.convert on a copy of a save of another pool. */
#include <errno.h>
#include <string.h>

#include "exec/alerts.h"
#include "exec/code.h"
#include "exec/files/last_move.h"
#include "exec/prepare/steps.h"

static bool is_needed(const struct supervisor *self)
{
    const char *pool = self->facts.restored_pool;

    if (!pool || strcmp(pool, self->attempt->launch->pool) == 0)
        return false;
    return self->attempt->spec->fallback->n_convert > 0 &&
           !conversion_is_leaders(&self->job_files, self->facts.restored);
}

static struct step_result start_copy(struct supervisor *self)
{
    struct convert_step *step = &self->preparation.convert;

    step->phase = CONVERT_COPYING;
    step->files =
        (struct conversion){ .job_files = &self->job_files, .save = self->facts.restored };
    worker_start(&step->worker, self->wake, conversion_begin, &step->files);
    return STEP_WAITING;
}

static void use_copy(struct supervisor *self)
{
    struct convert_step *step = &self->preparation.convert;

    step->phase = CONVERT_COPIED;
    if (!step->files.private_copy)
        return;
    self->facts.restored = step->files.private_copy;
    job_log_note(&self->job_log, "the copy to convert is %s", self->facts.restored);
    if (!self->attempt->spec->program->n_resume_args)
        job_log_warn(&self->job_log, "the converted save cannot take the place of the original, so "
                                     "the program must load it from ${WAFER_RESUME_FROM}");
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
    step->phase = CONVERT_RUNNING;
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
    struct convert_step *step = &self->preparation.convert;
    struct ranks *converter = &step->converter;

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
    step->phase = CONVERT_COMMITTING;
    worker_start(&step->worker, self->wake, conversion_commit, &step->files);
    return STEP_WAITING;
}

struct step_result prepare_convert(struct supervisor *self, struct diag *diag)
{
    struct convert_step *step = &self->preparation.convert;

    if (step->phase == CONVERT_NEW)
        return is_needed(self) ? start_copy(self) : STEP_DONE;
    /* After a crash, the mark tells which changes are the converter's. */
    job_files_mark(&self->job_files, &self->job_files.mark, false);
    if (step->worker.is_busy && !worker_collect(&step->worker))
        return STEP_WAITING;
    if (step->worker.error) { /* file names stay out of the journal */
        job_log_note(&self->job_log, "%s", step->worker.diag.text);
        diag_fail(diag, step->worker.error, "cannot copy the save for fallback.convert: %s",
                  strerror(-step->worker.error));
        return STEP_FAILED(WAFER__CAUSE__CHECKPOINT_UNREACHABLE);
    }
    if (step->phase == CONVERT_COPYING)
        use_copy(self);
    if (step->phase == CONVERT_COPIED)
        return start_converter(self, diag);
    return step->phase == CONVERT_RUNNING ? watch_converter(self, diag) : STEP_DONE;
}

void prepare_convert_undo(struct supervisor *self)
{
    struct conversion *files = &self->preparation.convert.files;
    const struct aside *aside = &self->job_files.aside;
    size_t moved_count = aside->count;
    struct diag diag;

    bool may_have_moved = self->attempt->spec->fallback && !self->job_files.is_shared;
    if (may_have_moved && self->job_files.tree.is_users && supervisor_has_succeeded(self))
        last_move_remove(&self->job_files.tree);
    if (!files->holding)
        return;
    scanner_wait(&self->backup.scanner);
    if (conversion_undo(files, &diag) < 0) {
        job_log_note(&self->job_log, "%s", diag.text);
        job_log_warn(&self->job_log,
                     "the original of the converted save could not be put back; see the job's log");
    }
    for (size_t i = moved_count; i < aside->count; i++)
        job_log_note(&self->job_log, "moved %s to %s: it is left from the conversion",
                     aside->items[i].from, aside->items[i].to);
}

void prepare_convert_release(struct supervisor *self)
{
    worker_wait(&self->preparation.convert.worker);
    ranks_close_output(&self->preparation.convert.converter, &self->job_log);
    prepare_convert_undo(self);
}
