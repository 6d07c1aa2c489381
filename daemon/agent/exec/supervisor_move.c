/* Checks that the loss continues after a job resumes from a checkpoint of another pool. */
#include <math.h>
#include <string.h>

#include "base/memory.h"
#include "exec/supervisor_state.h"

void move_on_restored(struct supervisor *self, const Wafer__ResumeState *state)
{
    const Wafer__RunLaunch *launch = self->attempt->launch;
    const Wafer__FallbackSpec *fallback = self->attempt->spec->fallback;

    if (!fallback || !state->pool || (strcmp(state->pool, launch->pool) == 0 && !fallback->drill))
        return;
    self->facts.restored_pool = text_copy(state->pool);
    self->move.must_compare =
        state->has_recent_loss_micro && launch->start->loss_tolerance_micro > 0;
    self->move.loss_before = (double)state->recent_loss_micro / 1e6;
}

/* A checkpoint of this pool would end all further checks, so the verdict cannot wait beyond it. */
void move_compare_losses(struct supervisor *self, bool is_saving)
{
    double before = self->move.loss_before, after;

    if (!self->move.must_compare ||
        (self->stage == STAGE_DONE && self->cause != WAFER__CAUSE__FINISHED) ||
        !progress_mean_loss(&self->progress, LOSSES_FIRST, &after) ||
        (self->progress.loss_count < LOSSES_COMPARED && !is_saving))
        return;
    double tolerance = (double)self->attempt->launch->start->loss_tolerance_micro / 1e6;
    bool continues = fabs(after - before) <= tolerance * fabs(before);
    bool is_drill = self->attempt->spec->fallback->drill;
    owned(free) char *text = text_format(
        "%sthe loss was %.4g in pool %s and is %.4g in pool %s, %s the tolerance of %g%%",
        !is_drill   ? ""
        : continues ? "drill passed: "
                    : "drill failed: ",
        before, self->facts.restored_pool, after, self->attempt->launch->pool,
        continues ? "within" : "outside", tolerance * 100);

    self->move.must_compare = false;
    if (continues && !is_drill) {
        job_log_note(&self->job_log, "%s", text);
        return;
    }
    self->exit.has_loss_jumped = true;
    self->exit.loss_jumped = !continues;
    self->cause = WAFER__CAUSE__NO_CAUSE; /* also if the program has exited meanwhile */
    supervisor_kill(self,
                    !is_drill   ? WAFER__CAUSE__REQUEUED
                    : continues ? WAFER__CAUSE__FINISHED
                                : WAFER__CAUSE__CONFIG,
                    text);
}
