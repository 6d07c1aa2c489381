#include "exec/prepare/prepare.h"

#include "exec/environment/environment.h"

enum step {
    CHECK,
    PATHS,
    SCRATCH,
    PARENTS,
    INPUTS,
    SECRETS,
    RESTORE,
    PARENTS_OF_SNAPSHOT,
    MLFLOW,
    RESCUE,
    IMAGE,
    CONVERT,
    IMAGE_AGAIN,
    RENDEZVOUS
};

static void give_inputs(struct preparation *self)
{
    self->resumption->job_files = self->job_files;
    self->inputs = (struct inputs){ .attempt = self->attempt, .job_log = self->job_log };
    self->restore = (struct restore_step){ .job_log = self->job_log,
                                           .resumption = self->resumption,
                                           .wake = self->wake };
    self->rescue = (struct rescue_step){ .job_log = self->job_log,
                                         .resumption = self->resumption,
                                         .job_files = self->job_files,
                                         .wake = self->wake };
    self->image = (struct image_step){ .attempt = self->attempt,
                                       .job_log = self->job_log,
                                       .containers = &self->containers,
                                       .fault = &self->fault };
    self->convert = (struct convert_step){ .attempt = self->attempt,
                                           .job_log = self->job_log,
                                           .job_files = self->job_files,
                                           .scanner = self->scanner,
                                           .usage = self->usage,
                                           .wake = self->wake };
}

static struct step_result restore(struct preparation *self, struct diag *diag)
{
    if (!self->restore.worker.is_busy && !self->may_restore(self->userdata))
        return STEP_WAITING;
    struct step_result result = prepare_restore(&self->restore, self->facts, diag);
    if (step_is_done(result))
        self->on_restored(self->userdata);
    return result;
}

static struct step_result check_parents(struct preparation *self, struct diag *diag)
{
    return prepare_parents(self->attempt, self->job_log, &self->resumption->doubted_job,
                           &self->fault, diag);
}

static struct step_result run_step(struct preparation *self, struct diag *diag)
{
    bool has_snapshot =
        self->attempt->spec->program->snapshot; /* its files come with the restore */

    switch ((enum step)self->step) {
    case CHECK: give_inputs(self); return prepare_check(self->attempt, diag);
    case PATHS: return prepare_paths(self->attempt, &self->fault, diag);
    case SCRATCH: return prepare_scratch(self->attempt, self->job_log, diag);
    case PARENTS: return has_snapshot ? STEP_DONE : check_parents(self, diag);
    case PARENTS_OF_SNAPSHOT: return has_snapshot ? check_parents(self, diag) : STEP_DONE;
    case INPUTS: return prepare_inputs(&self->inputs, &self->fault, diag);
    case SECRETS: return prepare_secrets(self->attempt, &self->facts->secrets, diag);
    case RESTORE: return restore(self, diag);
    case MLFLOW:
        self->facts->has_own_mlflow_run = environment_code_chooses_mlflow_run(self->attempt);
        return STEP_DONE;
    case RESCUE: return prepare_rescue(&self->rescue);
    case IMAGE: return prepare_image(&self->image, self->facts, diag);
    case CONVERT: return prepare_convert(&self->convert, self->facts, diag);
    case IMAGE_AGAIN:
        /* The end of a converter kills all processes. On some file systems, one of them serves the
         * container's root through FUSE. */
        return self->convert.converter.count ? prepare_image(&self->image, self->facts, diag)
                                             : STEP_DONE;
    case RENDEZVOUS: return prepare_rendezvous(self->attempt, &self->facts->port, diag);
    }
    return STEP_DONE;
}

struct step_result prepare_tick(struct preparation *self, struct diag *diag)
{
    for (; self->step <= RENDEZVOUS; self->step++) {
        struct step_result result = run_step(self, diag);
        if (!step_is_done(result))
            return result;
    }
    return STEP_DONE;
}

bool prepare_has_restored(const struct preparation *self)
{
    return self->step > RESTORE;
}

void prepare_after_run(struct preparation *self, bool has_succeeded)
{
    prepare_convert_undo(&self->convert, has_succeeded);
}

void prepare_release(struct preparation *self, bool has_succeeded)
{
    if (self->step >= CONVERT)
        prepare_convert_release(&self->convert, has_succeeded);
    if (self->step >= IMAGE) {
        ranks_close_output(&self->image.puller, self->job_log);
        containers_close(&self->containers);
    }
    if (self->step >= RESCUE)
        prepare_rescue_release(&self->rescue, has_succeeded);
    if (self->step >= RESTORE)
        prepare_restore_release(&self->restore, has_succeeded);
    if (self->step >= INPUTS)
        inputs_release(&self->inputs, has_succeeded);
}
