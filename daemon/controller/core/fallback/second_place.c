#include "core/fallback/second_place.h"

#include "base/memory.h"
#include "core/attempt/attempts.h"
#include "core/explain/forecast.h"
#include "core/fallback/recall.h"
#include "core/placement/claims.h"
#include "core/placement/named.h"
#include "core/placement/schedule_inside.h"
#include "core/usage/accounts.h"
#include "core/usage/job_class.h"

/* The choice of systems depends on the demand, and the number of systems on that choice. */
static void describe(struct core *core, struct job *copy)
{
    schedule_describe(core, copy);
    named_choose(core, copy);
    if (copy->is_choosy)
        schedule_describe(core, copy);
}

struct second_place *second_place_new(struct core *core, struct job *job, const struct pool *pool)
{
    struct second_place *place = NEW(struct second_place);
    struct job *copy = &place->copy;
    Wafer__JobState state = job->state;

    state.state = WAFER__JOB__STATE__PENDING;
    state.queue = pool->name;
    state.n_systems = 0;
    UNSET(&state, granted_us);
    if (state.has_started_us)
        SET(&state, run_us, state.run_us + core->now_us - state.started_us);
    UNSET(&state, started_us);
    state.stop = NULL;
    state.next_queue = NULL;
    if (state.launch_refusals ||
        job_is_recalled(core, job)) /* these were in the job's current pool */
        job_end_back_off(&state);
    state.job_class = NULL;
    job_state_copy(&copy->state, &state);
    copy->state.job_class = job_class_state(core, &state, job->spec);
    place->job = job;
    copy->spec = job->spec;
    copy->is_second_place = true;
    list_init(&copy->checkpoints);
    list_init(&copy->array_link);
    list_init(&copy->parked_link);
    account_join(core, copy);
    describe(core, copy);
    return place;
}

struct second_place *second_place_free(struct core *core, struct second_place *place)
{
    if (!place)
        return NULL;
    claim_release(core, &place->copy);
    second_place_set_queued(core, &place->copy, false);
    named_forget(core, &place->copy);
    account_leave(core, &place->copy);
    job_state_done(&place->copy.state);
    free(place);
    return NULL;
}

void second_place_refresh(struct core *core, struct second_place *place)
{
    if (schedule_is_current(core, &place->copy))
        return;
    second_place_set_queued(core, &place->copy, false);
    describe(core, &place->copy);
}

void second_place_set_queued(struct core *core, struct job *copy, bool is_queued)
{
    if (is_queued == (copy->entry.chunk != NULL))
        return;
    struct pool *pool = job_pool(core, copy);

    forecast_forget(core->forecast); /* it points into the queue */
    if (is_queued) {
        describe(core, copy); /* only queued entries get new scores */
        scheduler_wait(pool->scheduler, &copy->entry);
        pool->queued++;
    } else {
        scheduler_withdraw(pool->scheduler, &copy->entry);
        pool->queued--;
    }
}

void second_place_on_turn(struct core *core, struct job *copy, const struct host *host)
{
    struct system *systems[LIMIT_SYSTEMS];

    if (quotas_allow_move(copy)) {
        schedule_pick(core, copy, host, systems);
        claim_lay(core, copy, systems, copy->entry.systems);
        return;
    }
    /* An earlier job of this pass has taken the quota. */
    second_place_set_queued(core, copy, false);
    scheduler_refill(job_pool(core, copy)->scheduler);
    core->pass_wanted = true;
}
