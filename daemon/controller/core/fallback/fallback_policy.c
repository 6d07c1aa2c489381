#include "core/fallback/fallback_policy.h"

#include "base/later.h"
#include "base/memory.h"
#include "core/attempt/attempts.h"
#include "core/checkpoint/checkpoints.h"
#include "core/checkpoint/in_place.h"
#include "core/fallback/moves.h"
#include "core/fallback/two_pools.h"
#include "core/fallback/waiters.h"
#include "core/governance/compliance.h"
#include "core/job/holds.h"
#include "core/placement/fabric.h"
#include "core/placement/schedule.h"
#include "core/usage/quota_moves.h"
#include "model/given_up.h"

enum { MAX_MOVES = 4, DRILL_TOLERANCE_MICRO = 250000 };

#define SAVE_WAIT_US (4 * HOUR_US) /* of an automatic return */

void core_set_fallback(struct core *core, const Wafer__Fallback *file)
{
    bool is_change = file || core->fallback;
    size_t cursor = 0;

    wafer__fallback__free_unpacked(core->fallback, NULL);
    core->fallback = file ? MESSAGE_COPY(file) : NULL;
    for (struct job *job; is_change && (job = ids_next(&core->jobs, &cursor));)
        if (job->spec->message->fallback)
            job_timer_set(core, job);
    if (is_change)
        waiters_reset(core);
}

Wafer__FallbackSpec fallback_settings(const struct core *core, const struct job *job)
{
    const Wafer__Fallback *site = core->fallback;

    if (!job->spec->message->fallback)
        return (Wafer__FallbackSpec)WAFER__FALLBACK_SPEC__INIT;
    Wafer__FallbackSpec own = *job->spec->message->fallback;
    if (!own.has_max_moves)
        own.max_moves = site && site->has_max_moves ? site->max_moves : MAX_MOVES;
    if (!site)
        return own;
    own.has_max_moves |= site->has_max_moves;
    if (own.n_when == 0) {
        own.when = site->when;
        own.n_when = site->n_when;
    }
    own.after = own.after ? own.after : site->after;
    own.return_after = own.return_after ? own.return_after : site->return_after;
    own.loss_tolerance = own.loss_tolerance ? own.loss_tolerance : site->loss_tolerance;
    return own;
}

int64_t fallback_interval_us(int64_t period_us)
{
    return period_us < MINUTE_US ? SECOND_US : MINUTE_US;
}

int64_t fallback_return_next_us(const struct core *core, const struct job *job)
{
    const Wafer__UsedState *used = job_used(&job->state);

    if (!used->may_return || !job_is_moved(job))
        return INT64_MAX;
    const Wafer__FallbackSpec settings = fallback_settings(core, job);
    if (!settings.return_after || used->moves >= settings.max_moves)
        return INT64_MAX;
    if (settings.carries == WAFER__FALLBACK_SPEC__CARRIES__weights) /* it would lose state again */
        return INT64_MAX;
    /* On a grid, because each record of the job sets its timer again. */
    int64_t interval_us = job_progress(job)->awaits_save
                              ? SECOND_US
                              : fallback_interval_us(settings.return_after->us);
    return (core->now_us / interval_us + 1) * interval_us;
}

void fallback_record(struct core *core, Wafer__RecordKind kind, Wafer__JobState *next,
                     const char *text)
{
    Wafer__Record record = WAFER__RECORD__INIT;

    SET(next, version, next->version + 1);
    record.kind = kind;
    SET(&record, job, next->id);
    record.job_state = next;
    record.text = (char *)text;
    core_record(core, &record);
}

struct lane_demand fallback_demand(const struct job *job, const struct pool *pool)
{
    const struct spec *sized = job_sized_for(job, pool->name);
    struct lane_demand demand = entry_demand(&job->entry);

    demand.systems = job_systems_in(job, pool->name);
    demand.choice = NULL; /* which is of its current pool */
    if (sized != job_sized(job))
        demand.node_systems = fabric_node_systems(sized->message, demand.systems);
    return demand;
}

bool fallback_could_start_in(const struct core *core, const struct pool *pool,
                             const struct job *job)
{
    if (!pool)
        return false;
    struct lane_demand demand = fallback_demand(job, pool);

    demand.one_host = fabric_fits_one_host(pool, job, demand.systems);
    return !pool->stopped && pool_accepts_job(pool, job) &&
           groups_hold(core, pool, &demand, GROUPS_FREE) &&
           quotas_accept_now(core, job, pool, job->spec->terms.priority, demand.systems);
}

/* Jobs return one at a time, or all of them would count on the same free systems. */
static bool awaits_returning_job(const struct core *core, const struct pool *home)
{
    const struct job *job = home->returning ? core_job(core, home->returning) : NULL;

    if (!job)
        return false;
    return job->state.next_queue ||
           (job->state.state == WAFER__JOB__STATE__PENDING && !job_is_moved(job));
}

/* A save whose backup has only begun counts, because a stop lets that backup finish. */
static uint64_t newest_saved_step(const struct job *job)
{
    uint64_t step = job->state.resume_step;

    list_foreach (&job->checkpoints, link) {
        const Wafer__CheckpointState *state = &CONTAINER_OF(link, struct checkpoint, link)->state;
        if (state->fence->epoch == job->state.epoch && checkpoint_resume_step(state) > step)
            step = checkpoint_resume_step(state);
    }
    return step;
}

/* Whether a return that has been due for `late_us` should wait, because a stop would lose steps. */
static bool awaits_save(struct job *job, int64_t late_us)
{
    struct progress *progress = job_progress_change(job);
    uint64_t saved_step = newest_saved_step(job);
    bool has_saved = progress->awaits_save && saved_step > progress->saved_step;

    if (!progress->awaits_save)
        progress->saved_step = saved_step;
    progress->awaits_save = job->state.state == WAFER__JOB__STATE__RUNNING &&
                            (progress->cannot_save || !job->spec->terms.save_on_stop) &&
                            progress->step > saved_step && !has_saved && late_us < SAVE_WAIT_US;
    return progress->awaits_save;
}

bool fallback_would_leave_save(const struct core *core, const struct job *job,
                               const struct pool *pool)
{
    const Wafer__CheckpointState *in_place = in_place_to_resume(job),
                                 *stored = checkpoint_to_resume(job);
    const struct host *host = in_place ? core_host(core, in_place->originals->host) : NULL;
    uint64_t unstored_epoch = job_used(&job->state)->unstored_epoch;

    if (host)
        list_foreach (&host->hosted, link)
            if (CONTAINER_OF(link, struct system, agent_link)->pool == pool)
                return false;
    return in_place || (unstored_epoch && (!stored || stored->job != job->state.id ||
                                           stored->fence->epoch <= unstored_epoch));
}

bool fallback_return_due(struct core *core, struct job *job)
{
    struct pool *home = core_pool(core, job->spec->terms.queue);
    const Wafer__Duration *wait = fallback_settings(core, job).return_after;

    job_timer_set(core, job);
    if (!wait || fallback_return_next_us(core, job) == INT64_MAX ||
        !fallback_could_start_in(core, home, job)) {
        if (job_progress(job)->home_free_us) {
            job_progress_change(job)->home_free_us = 0;
            job_progress_change(job)->awaits_save = false;
        }
        return false;
    }
    struct progress *progress = job_progress_change(job);
    if (!progress->home_free_us)
        progress->home_free_us = core->now_us;
    int64_t late_us = core->now_us - progress->home_free_us - wait->us;
    if (late_us < 0 || awaits_returning_job(core, home) ||
        fallback_would_leave_save(core, job, home))
        return false;
    if (awaits_save(job, late_us)) {
        job_timer_set(core, job);
        return false;
    }
    home->returning = job->state.id;
    progress->home_free_us = 0;

    owned(free) char *text = text_format("to pool %s: it has room for the job again", home->name);
    if (job_has_systems(job))
        attempt_stop(core, job, WAFER__CAUSE__REQUEUED, false, job_grace_us(job), text, NULL);
    Wafer__JobState next = job->state;
    Wafer__UsedState used = *job_used(&next);
    SET(&used, moves, used.moves + 1);
    two_pools_end(&used);
    move_begin(job, true, &used);
    next.used = &used;
    if (job_has_systems(job)) {
        next.next_queue = home->name;
    } else {
        next.queue = home->name;
        job_end_back_off(&next);
    }
    fallback_record(core, WAFER__RECORD_KIND__JOB_MOVED, &next, text);
    effect_changed(core, job);
    return true;
}

int64_t fallback_drill_due_us(const struct core *core, const struct job *job)
{
    const Wafer__JobSpec *spec = job->spec->message;
    const Wafer__UsedState *used = job_used(&job->state);

    /* A drill needs a checkpoint, so the first one cannot be required at submission. */
    if (!core->fallback || !core->fallback->drill_within || !spec->program || job_is_moved(job) ||
        spec->run_class != WAFER__JOB_SPEC__RUN_CLASS__production ||
        !job->state.has_first_started_us)
        return INT64_MAX;
    return later_us(used->has_drilled_us ? used->drilled_us : job->state.first_started_us,
                    core->fallback->drill_within->us);
}

void fallback_hold_for_drill(struct core *core, struct job *job)
{
    const char *text =
        "the site requires a recent drill; run 'wafer fallback --drill', then release the job";

    hold_running(core, job, WAFER__HOLD__FOR_DECISION, text);
}

void fallback_drill_passed(struct core *core, const struct job *drill, const char *text)
{
    const struct job *job =
        drill->state.resumed_from ? core_job(core, drill->state.resumed_from) : NULL;

    if (!job || job_state_is_terminal(job->state.state) || !job_is_moved(drill))
        return;
    Wafer__JobState next = job->state;
    Wafer__UsedState used = *job_used(&next);
    SET(&used, drilled_us, core->now_us);
    next.used = &used;
    fallback_record(core, WAFER__RECORD_KIND__JOB_UPDATED, &next, text);
}

int64_t fallback_loss_tolerance(const struct core *core, const struct job *job)
{
    const Wafer__FallbackSpec settings = fallback_settings(core, job);
    int64_t micro = settings.loss_tolerance ? settings.loss_tolerance->micro : 0;

    if (settings.drill)
        return micro ? micro : DRILL_TOLERANCE_MICRO;
    /* Releasing the job accepts the change in loss. */
    return job_used(&job->state)->loss_jumped_from == job->state.resume_checkpoint ? 0 : micro;
}
