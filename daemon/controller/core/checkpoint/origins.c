#include "core/checkpoint/origins.h"

#include <string.h>

#include "core/checkpoint/checkpoints.h"
#include "core/checkpoint/in_place.h"
#include "core/state/state.h"
#include "model/given_up.h"

typedef Wafer__CheckpointState State;

/* The i-th of a job, from 0; NULL past the last. */
static State *origin_at(const Wafer__JobState *state, size_t i)
{
    if (i == 0)
        return state->origin;
    return i <= state->n_older_origins ? state->older_origins[i - 1] : NULL;
}

/* The same, followed by the base model of a resumed job. */
static State *held_at(const Wafer__JobState *state, size_t i)
{
    return i == state->n_older_origins + 1 ? job_used(state)->initial : origin_at(state, i);
}

/* How many hold on to each is kept as a number in place of a pointer. */
static void count_one(struct core *core, uint64_t number, int change)
{
    uintptr_t count = (uintptr_t)map_get(&core->origins, number) + (uintptr_t)change;

    if (count)
        map_put(&core->origins, number, (void *)count);
    else
        map_remove(&core->origins, number);
}

void origins_count(struct core *core, const Wafer__JobState *state, int change)
{
    const State *origin;

    for (size_t i = 0; (origin = held_at(state, i)); i++)
        count_one(core, origin->number, change);
}

bool checkpoint_is_origin(const struct core *core, uint64_t number)
{
    return map_get(&core->origins, number) != NULL;
}

static bool follow_one(const Wafer__JobState *state, const State *next)
{
    State *origin;

    for (size_t i = 0; (origin = held_at(state, i)); i++) {
        if (origin->number != next->number)
            continue;
        State before = *origin;
        checkpoint_state_copy(origin, next);
        checkpoint_state_done(&before);
        return true;
    }
    return false;
}

void origins_follow(struct core *core, const State *next)
{
    size_t cursor = 0;

    if (!checkpoint_is_origin(core, next->number))
        return;
    for (struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        if (!follow_one(&job->state, next))
            continue;
        hash_follow(core, &job->hash, &job->state.base);
        /* A job that kept its place during the verification may now have to back off. */
        if (job->entry.chunk && job->state.attempt)
            job_pool(core, job)->review_wanted = true;
    }
    for (size_t i = 0; i < core->pool_count; i++)
        core->pools[i].unpark_us = INT64_MIN;
    core->pass_wanted = true; /* it may have been waited for */
}

const State *origin_numbered(const struct job *job, uint64_t number)
{
    const State *origin;

    for (size_t i = 0; (origin = origin_at(&job->state, i)); i++)
        if (origin->number == number)
            return origin;
    return NULL;
}

const State *origin_to_resume(const Wafer__JobState *job)
{
    const State *origin;

    for (size_t i = 0; (origin = origin_at(job, i)); i++)
        if (origin->state == WAFER__CHECKPOINT__STATE__VERIFIED &&
            (job->weights_only || !given_up_step(job, origin->step, 0, 0)))
            return origin;
    return NULL;
}

const State *origin_base_model(const Wafer__JobState *job)
{
    return job->weights_only ? job->origin : job_used(job)->initial;
}

bool origin_is_awaited(const struct core *core, const struct job *job)
{
    const State *origin = checkpoint_to_resume(job) ? NULL : origin_to_resume(&job->state);
    const struct checkpoint *held = origin ? core_checkpoint(core, origin->number) : NULL;
    const State *first = job->state.origin; /* of init_from, it may be unverified */

    return (held && held->state.doubted) ||
           (first && (first->state == WAFER__CHECKPOINT__STATE__WRITTEN ||
                      first->state == WAFER__CHECKPOINT__STATE__COMMITTED));
}

/* ---- what a new job may start from ---- */

static void add(const struct core *core, struct origins *origins, const State *state)
{
    const struct checkpoint *held = core_checkpoint(core, state->number);

    if (held)
        state = &held->state;
    if (state->in_place ? origins->count == 0
                        : state->state == WAFER__CHECKPOINT__STATE__VERIFIED &&
                              origins->count < ORIGINS_MAX)
        origins->states[origins->count++] = (State *)state;
}

const State *origin_inherited_base(const struct core *core, const Wafer__JobState *ended)
{
    const State *base = origin_base_model(ended);
    const struct checkpoint *held = base ? core_checkpoint(core, base->number) : NULL;

    if (held)
        base = &held->state;
    return base && checkpoint_is_usable(base) ? base : NULL;
}

void origins_of(const struct core *core, const Wafer__JobState *ended, State *const *checkpoints,
                size_t count, struct origins *ret)
{
    const State *origin;

    *ret = (struct origins){ .count = 0 };
    for (size_t i = count; i-- > 0;)
        if (!given_up(ended, checkpoints[i]))
            add(core, ret, checkpoints[i]);
    /* Weights alone are no older state of what the job has come to. */
    if (ret->count && ended->weights_only)
        return;
    ret->weights_only = ended->origin && ended->weights_only;
    for (size_t i = 0; (origin = origin_at(ended, i)); i++)
        add(core, ret, origin);
}
