#include "core/fallback/fallback_policy.h"

#include "base/later.h"
#include "base/memory.h"
#include "core/attempt/attempts.h"
#include "core/checkpoint/checkpoints.h"
#include "core/checkpoint/in_place.h"
#include "core/fallback/waiters.h"
#include "core/governance/compliance.h"
#include "core/job/holds.h"
#include "core/placement/fabric.h"
#include "core/placement/schedule.h"
#include "core/usage/quota_moves.h"
#include "model/program_resources.h"

enum { MAX_MOVES = 4, DRILL_TOLERANCE_MICRO = 250000 };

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

/* On a grid, because each record of the job sets its timer again. */
int64_t fallback_next_check_us(const struct core *core, int64_t period_us)
{
    int64_t interval_us = fallback_interval_us(period_us);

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

bool fallback_is_healthy(const struct core *core, const struct pool *pool, const struct job *job)
{
    struct lane_demand demand = fallback_demand(job, pool);

    if (program_whole_nodes(job->spec->message))
        demand.systems = job->spec->terms.systems_min;
    demand.one_host = fabric_fits_one_host(pool, job, demand.systems);
    return !pool->stopped && groups_hold(core, pool, &demand, GROUPS_HEALTHY);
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
           quotas_accept_now(core, job, pool, demand.systems);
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

/* Releasing the job accepts the change in loss. */
static bool has_accepted_loss(const struct job *job)
{
    const Wafer__UsedState *used = job_used(&job->state);
    const Wafer__CheckpointState *newest = checkpoint_to_resume(job);

    return used->has_loss_jumped_from &&
           used->loss_jumped_from == (newest ? newest->number : job->state.resume_checkpoint);
}

bool fallback_checks_loss_rise(const struct core *core, const struct job *job)
{
    const Wafer__FallbackSpec settings = fallback_settings(core, job);

    return !settings.loss_tolerance && !settings.drill && !has_accepted_loss(job);
}

int64_t fallback_loss_tolerance(const struct core *core, const struct job *job)
{
    const Wafer__FallbackSpec settings = fallback_settings(core, job);
    int64_t micro = settings.loss_tolerance ? settings.loss_tolerance->micro : 0;

    if (settings.drill)
        return micro ? micro : DRILL_TOLERANCE_MICRO;
    return has_accepted_loss(job) ? 0 : micro;
}
