#include "core/checkpoint/in_place.h"

#include <inttypes.h>

#include "base/hint.h"
#include "base/memory.h"
#include "core/checkpoint/checkpoints.h"
#include "core/checkpoint/origins.h"
#include "core/checkpoint/retention.h"
#include "model/given_up.h"

typedef Wafer__CheckpointState State;

enum { RECORDS_MAX = 4 }; /* of one job */

const State *in_place_to_resume(const struct job *job)
{
    const State *own = checkpoint_newest(job), *origin = job->state.origin;

    if (own)
        return own->in_place ? own : NULL;
    return origin && origin->in_place && !job->state.weights_only &&
                   !given_up_step(&job->state, checkpoint_resume_step(origin), 0, 0)
               ? origin
               : NULL;
}

const State *in_place_initial(const struct job *job)
{
    const State *origin = job->state.origin;

    return origin && origin->in_place && job->state.weights_only && !checkpoint_to_resume(job)
               ? origin
               : NULL;
}

const char *in_place_host(const struct job *job)
{
    const State *state = in_place_to_resume(job);

    if (!state || !state->originals->save)
        state = origin_base_model(&job->state);
    return state && state->in_place ? state->originals->host : NULL;
}

/* The checkpoint is another job's. The user has chosen it, unless `wafer resume` had no --from. */
static void describe_first_start(const Wafer__JobState *state, Wafer__InPlaceStart *order)
{
    bool is_chosen = !job_used(state)->resumes_newest;

    SET(order, rolled_back, is_chosen);
    SET(order, is_named, is_chosen && !state->n_older_origins);
}

/* A user's choice binds only the attempt that follows it. */
static void describe_retry(const Wafer__JobState *state, Wafer__InPlaceStart *order)
{
    const Wafer__ResumeWish *wish = state->resume_wish;

    SET(order, rolled_back, given_up_after(state, order->checkpoint));
    SET(order, is_named, wish && wish->asked_epoch + 1 == state->epoch);
}

void in_place_describe_start(const struct job *job, Wafer__InPlaceStart *room,
                             Wafer__StartJob *start)
{
    const Wafer__JobState *state = &job->state;
    const State *from = in_place_to_resume(job);
    bool is_first = start->attempt == 1;
    bool uses_origin = (is_first && !state->resume_wish) || !checkpoint_to_resume(job);

    start->init_in_place = (State *)in_place_initial(job);
    if (job_used(state)->resumes_newest && uses_origin)
        SET(start, continued_job, state->resumed_from);
    if (!from)
        return;
    wafer__in_place_start__init(room);
    room->checkpoint = (State *)from;
    if (is_first && from->job != state->id)
        describe_first_start(state, room);
    else
        describe_retry(state, room);
    start->in_place = room;
}

static bool has_same_save(const State *a, const State *b)
{
    const Wafer__Originals *one = a->originals, *other = b->originals;

    if (!one || !other || !one->save || !other->save)
        return one && other && !one->save && !other->save;
    return one->save_path == other->save_path && one->save->modified_ns == other->save->modified_ns;
}

/* A later attempt numbers its checkpoints from the one that it has found, so it has not used an
 * older record with a higher step. */
static bool was_passed_over(const State *state, const State *newest)
{
    return state->fence->epoch < newest->fence->epoch && state->step >= newest->step;
}

/* A record that only adds outputs gives way to the next one. */
static bool is_repeated(const State *state, const State *newest)
{
    return state->number < newest->number && state->has_save_step && has_same_save(state, newest);
}

void in_place_trim(struct core *core, const struct checkpoint *newest)
{
    size_t count, kept = 0;
    owned(free) State **states = checkpoint_states(newest->job, &count);

    for (size_t i = count; i-- > 0;) {
        const State *state = states[i];
        if (!state->in_place)
            continue;
        enum retention hold = retention_hold(core, state);
        bool is_stale = was_passed_over(state, &newest->state);
        bool is_free = hold == RETAINED_NOT || (hold == RETAINED_NEXT && is_stale &&
                                                !checkpoint_is_origin(core, state->number));
        if ((is_stale || is_repeated(state, &newest->state) || ++kept > RECORDS_MAX) &&
            state != &newest->state && is_free)
            checkpoint_delete(core, core_checkpoint(core, state->number),
                              "later checkpoints replace it", NULL);
    }
}

char *in_place_refusal(const State *state)
{
    return text_format("checkpoint %" PRIu64 "@%" PRIu64
                       " has no backup, and the next run in %s on "
                       "%s could overwrite it" HINT
                       "store a copy as a new job: wafer ckpt store %" PRIu64 "@%" PRIu64,
                       state->job, state->step, state->originals->directory, state->originals->host,
                       state->job, state->step);
}
