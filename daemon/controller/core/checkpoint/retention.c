#include "core/checkpoint/retention.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "core/governance/disposal.h"
#include "core/checkpoint/checkpoints.h"
#include "core/attempt/divergence.h"
#include "core/checkpoint/in_place.h"
#include "core/checkpoint/origins.h"
#include "core/attempt/restarts.h"
#include "core/state/state.h"
#include "model/given_up.h"

typedef Wafer__CheckpointState State;

static bool is_verified(const State *state)
{
    return state->state == WAFER__CHECKPOINT__STATE__VERIFIED && !state->doubted;
}

enum retention retention_hold(const struct core *core, const State *state)
{
    const struct job *job = core_job(core, state->job);

    if (state->has_pinned && state->pinned)
        return RETAINED_PINNED;
    if (job && is_under_hold(core, &job->state, job->spec->message))
        return RETAINED_LEGAL_HOLD;
    /* Until it has been read, also when it turns out to be damaged meanwhile. */
    if (job && job_has_systems(job) && job_progress(job)->phase < WAFER__JOB__PHASE__EXECUTE &&
        job->state.has_resume_checkpoint && job->state.resume_checkpoint == state->number)
        return RETAINED_ATTEMPT;
    if (job && !job_state_is_terminal(job->state.state)) {
        const State *next = state->in_place ? checkpoint_newest(job) : checkpoint_to_resume(job);
        if (next && next->number == state->number)
            return RETAINED_NEXT;
    }
    return checkpoint_is_origin(core, state->number) ? RETAINED_ORIGIN : RETAINED_NOT;
}

static bool is_better(const struct job_terms *terms, const State *a, const State *b)
{
    return terms->best_is_max ? a->metric_micro > b->metric_micro
                              : a->metric_micro < b->metric_micro;
}

/* Among the best N by the metric; of equals, the older. */
static bool is_among_best(const struct job_terms *terms, State *const *states, size_t count,
                          const State *state)
{
    uint32_t ahead = 0;

    if (!terms->keep_best || !state->has_metric_micro)
        return false;
    for (size_t i = 0; i < count; i++) {
        const State *other = states[i];
        if (other == state || !other->has_metric_micro || !is_verified(other))
            continue;
        ahead += is_better(terms, other, state) ||
                 (!is_better(terms, state, other) && other->number < state->number);
    }
    return ahead < terms->keep_best;
}

/* A training that goes wrong goes back to the newest that is old enough for it. That stays, and the
 * next after it until it is as old itself: the rules may have left nothing else by then. */
static void keep_from_before(const Wafer__JobState *job, State *const *states, size_t count,
                             enum retention *ret)
{
    uint64_t newest = 0;
    size_t next = count;

    for (size_t i = count; i-- > 0;) {
        if (!is_verified(states[i]) || given_up(job, states[i]) || states[i]->outputs_only)
            continue;
        if (next == count)
            newest = states[i]->step;
        if (states[i]->step + DIVERGENCE_STEPS <= newest) {
            if (ret[i] == RETAINED_NOT)
                ret[i] = RETAINED_BEFORE;
            break;
        }
        next = i;
    }
    /* Until then it goes back to the beginning. */
    if (newest >= DIVERGENCE_STEPS && ret[next] == RETAINED_NOT)
        ret[next] = RETAINED_BEFORE;
}

/* A program that starts from the beginning again may delete its earlier saves. Its checkpoints are
 * still numbered upwards, so rotation would drop the save that got furthest. A repeated save
 * without a number has the step of the one that it has replaced. */
static void keep_highest_save(const Wafer__JobState *job, State *const *states, size_t count,
                              enum retention *ret)
{
    size_t newest = count, highest = count;
    bool has_later_save = false;

    for (size_t i = count; i-- > 0;) {
        if (!checkpoint_is_usable(states[i]) || given_up(job, states[i]))
            continue;
        if (newest == count)
            newest = highest = i;
        uint64_t step = checkpoint_resume_step(states[i]);
        uint64_t most = checkpoint_resume_step(states[highest]);
        bool repeats = checkpoint_repeats(states[i]);
        if (step > most || (step == most && has_later_save && !repeats))
            highest = i;
        if (!repeats) /* it has overtaken all earlier ones */
            break;
        has_later_save |= !states[i]->outputs_only;
    }
    if (highest != newest && ret[highest] == RETAINED_NOT)
        ret[highest] = RETAINED_HIGHEST;
}

/* This takes the place of the reasons that give way when a personal vault needs space. */
static void keep_starts(const Wafer__JobState *job, State *const *states, size_t count,
                        enum retention *ret)
{
    for (size_t i = 0; i < count && job->state != WAFER__JOB__STATE__SUCCEEDED; i++) {
        bool may_go = ret[i] == RETAINED_NOT || ret[i] == RETAINED_BEFORE || ret[i] == RETAINED_NEWEST;
        if (may_go && is_verified(states[i]) && restart_is_kept_start(job, states[i]->number))
            ret[i] = RETAINED_START;
    }
}

void retention_decide(const struct core *core, const Wafer__JobState *job,
                      const struct job_terms *terms, State *const *states, size_t count,
                      enum retention *ret)
{
    /* Verified steps above this one. What was given up has a count of its own, or its higher steps
     * would push out what the job now writes. */
    uint32_t counts[2] = { 0, 0 };
    bool found[2] = { false, false };

    for (size_t i = count; i-- > 0;) {
        const State *state = states[i];
        uint32_t *newer = &counts[given_up(job, state)];
        bool *has_newest = &found[given_up(job, state)];
        /* Of one step written twice, the later epoch is the one that counts. */
        bool repeated =
            i + 1 < count && states[i + 1]->step == state->step && is_verified(states[i + 1]);
        bool is_counted = is_verified(state) && !repeated;

        if (!checkpoint_is_settled(state))
            ret[i] = RETAINED_UNSETTLED;
        else if (state->in_place)
            ret[i] = RETAINED_IN_PLACE;
        else if (is_counted && !*has_newest) /* there must be one to resume from */
            ret[i] = RETAINED_NEWEST;
        else if ((ret[i] = retention_hold(core, state)) != RETAINED_NOT || !is_verified(state) ||
                 state->outputs_only)
            ; /* decided; a later checkpoint has those outputs too */
        else if (is_counted && *newer < terms->keep_last)
            ret[i] = RETAINED_LAST;
        else if (is_counted && terms->keep_every_steps &&
                 state->step % terms->keep_every_steps == 0)
            ret[i] = RETAINED_EVERY;
        else if (is_among_best(terms, states, count, state))
            ret[i] = RETAINED_BEST;
        *has_newest |= is_counted;
        *newer += is_counted && !state->outputs_only;
    }
    keep_highest_save(job, states, count, ret);
    keep_from_before(job, states, count, ret);
    keep_starts(job, states, count, ret);
}

enum retention retention_needed(const struct core *core, const State *state)
{
    return checkpoint_is_settled(state) ? retention_hold(core, state) : RETAINED_UNSETTLED;
}

char *retention_text(enum retention why, const struct job_terms *terms)
{
    switch (why) {
    case RETAINED_UNSETTLED: return text_copy("kept: it is being written, verified or deleted");
    case RETAINED_IN_PLACE: return text_copy("kept: it takes no space in the vault");
    case RETAINED_NEWEST: return text_copy("kept: the newest verified checkpoint");
    case RETAINED_PINNED: return text_copy("kept: pinned");
    case RETAINED_LEGAL_HOLD: return text_copy("kept: legal hold");
    case RETAINED_ATTEMPT: return text_copy("kept: an attempt starts from it");
    case RETAINED_NEXT: return text_copy("kept: the next attempt starts from it");
    case RETAINED_ORIGIN: return text_copy("kept: another job may start from it");
    case RETAINED_BEFORE: return text_copy("kept: for a rollback if training diverges");
    case RETAINED_HIGHEST: return text_copy("kept: no later save has reached its step");
    case RETAINED_START: return text_copy("kept: a restart may not have continued from it");
    case RETAINED_LAST: return text_format("kept: one of the last %u", terms->keep_last);
    case RETAINED_EVERY:
        return text_format("kept: at a step divisible by %llu",
                           (unsigned long long)terms->keep_every_steps);
    case RETAINED_BEST: return text_format("kept: one of the best %u", terms->keep_best);
    case RETAINED_NOT: break;
    }
    return NULL;
}

State **retention_drops(const struct core *core, struct checkpoint *good, size_t *ret_count)
{
    const struct job *job = good->job;
    Wafer__Checkpoint__State before = good->state.state;
    size_t count, dropped = 0;
    owned(free) State **states = checkpoint_states(job, &count);
    owned(free) enum retention *decided = memory_new(count * sizeof(*decided));
    State **ret = memory_new(count * sizeof(State *));

    good->state.state = WAFER__CHECKPOINT__STATE__VERIFIED;
    retention_decide(core, &job->state, &job->spec->terms, states, count, decided);
    good->state.state = before;
    for (size_t i = 0; i < count; i++)
        if (decided[i] == RETAINED_NOT && is_verified(states[i]))
            ret[dropped++] = checkpoint_state_new(states[i]);
    *ret_count = dropped;
    return ret;
}

void retention_drop_starts(struct core *core, struct job *job, const Wafer__JobState *next)
{
    size_t count;

    if (!job_used(next)->n_kept_starts)
        return;
    owned(free) State **states = checkpoint_states(job, &count);
    owned(free) enum retention *decided = memory_new((count + 1) * sizeof(*decided));
    retention_decide(core, next, &job->spec->terms, states, count, decided);
    for (size_t i = 0; i < count; i++)
        if (decided[i] == RETAINED_NOT && is_verified(states[i]) &&
            restart_is_kept_start(next, states[i]->number))
            checkpoint_delete_unheld(core, states[i], "no longer retained", NULL);
}
