#include "exec/prepare/prepare.h"

#include "exec/prepare/steps.h"

enum { CHECK, SCRATCH, SECRETS, RESTORE, IMAGE, CONVERT, IMAGE_AGAIN, RENDEZVOUS, STEPS };

static const struct {
    struct step_result (*run)(struct supervisor *self, struct diag *diag);
    void (*after_run)(struct supervisor *self); /* may be NULL */
    void (*release)(struct supervisor *self);   /* may be NULL */
} steps[STEPS] = {
    [CHECK] = { .run = prepare_check },
    [SCRATCH] = { .run = prepare_scratch },
    [SECRETS] = { .run = prepare_secrets },
    [RESTORE] = { .run = prepare_restore, .release = prepare_restore_release },
    [IMAGE] = { .run = prepare_image, .release = prepare_image_release },
    [CONVERT] = { .run = prepare_convert,
                  .after_run = prepare_convert_undo,
                  .release = prepare_convert_release },
    [IMAGE_AGAIN] = { .run = prepare_image_again },
    [RENDEZVOUS] = { .run = prepare_rendezvous },
};

bool prepare_tick(struct supervisor *self)
{
    for (; self->preparation.step < STEPS; self->preparation.step++) {
        struct diag diag;
        struct step_result result = steps[self->preparation.step].run(self, &diag);
        if (result.is_waiting)
            return false;
        if (result.cause != WAFER__CAUSE__NO_CAUSE) {
            supervisor_abort(self, result.cause, diag.text);
            return false;
        }
    }
    return true;
}

bool prepare_has_restored(const struct preparation *preparation)
{
    return preparation->step > RESTORE;
}

void prepare_after_run(struct supervisor *self)
{
    for (unsigned step = STEPS; step-- > 0;)
        if (steps[step].after_run)
            steps[step].after_run(self);
}

void prepare_release(struct supervisor *self)
{
    for (unsigned step = STEPS; step-- > 0;)
        if (step <= self->preparation.step && steps[step].release)
            steps[step].release(self);
}
