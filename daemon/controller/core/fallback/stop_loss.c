#include "core/fallback/stop_loss.h"

#include "core/checkpoint/checkpoints.h"
#include "core/explain/view.h"
#include "model/given_up.h"

uint64_t stop_loss_saved_step(const struct job *job)
{
    uint64_t step = job->state.resume_step;

    list_foreach (&job->checkpoints, link) {
        const Wafer__CheckpointState *state = &CONTAINER_OF(link, struct checkpoint, link)->state;
        if (state->fence->epoch == job->state.epoch && checkpoint_resume_step(state) > step)
            step = checkpoint_resume_step(state);
    }
    return step;
}

bool stop_loss_can_save(const struct job *job)
{
    return !job_progress(job)->cannot_save && job->spec->terms.save_on_stop;
}

bool stop_loss_needs_save(const struct job *job)
{
    return job->state.state == WAFER__JOB__STATE__RUNNING && !stop_loss_can_save(job) &&
           job_progress(job)->step > stop_loss_saved_step(job);
}

/* A handler for the stop signal does not prove that a program ever saves. */
uint64_t stop_loss_kept_step(const struct job *job)
{
    const struct progress *progress = job_progress(job);
    bool has_shown_saves = !job->spec->message->program || checkpoint_has_progress(job);
    bool has_ignored_save =
        job->state.resume_step && progress->has_start_step && !progress->start_step;

    if (!job_has_systems(job))
        return job->state.committed_step;
    if (has_ignored_save)
        return 0;
    return stop_loss_can_save(job) && has_shown_saves ? job_step(job) : stop_loss_saved_step(job);
}
