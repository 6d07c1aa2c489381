#include "core/attempt/divergence.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "core/cluster/health.h"
#include "core/attempt/attempts.h"
#include "core/checkpoint/in_place.h"
#include "core/checkpoint/origins.h"
#include "core/explain/view.h"
#include "model/given_up.h"

#define MAX_DEFAULT 3 /* divergence.max */

typedef Wafer__DivergenceState State;

static State *state_copy(const Wafer__JobState *job)
{
    if (job->divergence)
        return MESSAGE_COPY(job->divergence);
    State *state = NEW(State);
    wafer__divergence_state__init(state);
    return state;
}

/* Since its steps had no loss there, somebody has said that the system is in order. */
static bool is_repaired(const State *state, const struct system *system)
{
    int64_t at_us = INT64_MIN;

    for (size_t i = 0; i < state->n_rollbacks; i++)
        if (state->rollbacks[i]->cause == WAFER__CAUSE__NAN_LOSS)
            at_us = state->rollbacks[i]->at_us;
    return system->state.has_trusted_us && system->state.trusted_us >= at_us;
}

void divergence_passed(struct core *core, struct job *job, uint64_t step)
{
    const State *before = job->state.divergence;

    if (!before || !before->has_nan_step || step <= before->nan_step)
        return;
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState next = job->state;
    State *state = next.divergence = MESSAGE_COPY(before);
    owned(free) char *why =
        text_format("NaN loss at step %llu of job %llu did not recur on retry",
                    (unsigned long long)before->nan_step, (unsigned long long)next.id);
    struct system *system = core_system(core, before->nan_system);
    if (system && is_repaired(before, system))
        system = NULL;
    UNSET(state, nan_step);
    UNSET(state, nan_system);
    if (state->spent) /* it was not the job */
        SET(state, spent, state->spent - 1);
    SET(&next, version, next.version + 1);
    record.kind = WAFER__RECORD_KIND__JOB_CLEARED;
    record.job_state = &next;
    record.text = why;
    SET(&record, job, next.id);
    core_record(core, &record);
    wafer__divergence_state__free_unpacked(state, NULL);
    effect_changed(core, job);
    if (system)
        health_distrust(core, system, why);
}

/* ---- what is done ---- */

static Wafer__RollbackState *add_rollback(State *state, int64_t now_us, Wafer__Cause cause)
{
    Wafer__RollbackState *rollback = NEW(Wafer__RollbackState);

    wafer__rollback_state__init(rollback);
    rollback->at_us = now_us;
    rollback->cause = cause;
    state->rollbacks =
        memory_resize(state->rollbacks, state->n_rollbacks + 1, sizeof(*state->rollbacks));
    state->rollbacks[state->n_rollbacks++] = rollback;
    return rollback;
}

static char *leave_out(Wafer__RollbackState *rollback, const Wafer__Trouble *trouble)
{
    Wafer__BatchWindow *skip = rollback->skip = NEW(Wafer__BatchWindow);
    uint64_t step = trouble->step, batch = trouble->batch;

    rollback->limit_step = step > DIVERGENCE_STEPS ? step - DIVERGENCE_STEPS : 0;
    wafer__batch_window__init(skip);
    /* The batch of the step after that one. */
    skip->first = batch >= DIVERGENCE_STEPS - 1 ? batch - (DIVERGENCE_STEPS - 1) : 0;
    skip->count = trouble->next_batch - skip->first;
    owned(free) char *to =
        rollback->limit_step
            ? text_format("step %llu or earlier", (unsigned long long)rollback->limit_step)
            : text_copy("the beginning");
    return text_format("rolling back to %s, skipping batches %llu to %llu", to,
                       (unsigned long long)skip->first,
                       (unsigned long long)trouble->next_batch - 1);
}

/* It left out no batches, and nothing is there any more that it gave up. */
static bool is_over(const struct job *job, const Wafer__RollbackState *rollback)
{
    const Wafer__CheckpointState *origin = job->state.origin;

    if (rollback->skip || (origin && given_up_by(rollback, origin->step, 0)))
        return false;
    list_foreach (&job->checkpoints, link) {
        const struct checkpoint *checkpoint = CONTAINER_OF(link, struct checkpoint, link);
        if (given_up_by(rollback, checkpoint->state.step, checkpoint->state.fence->epoch))
            return false;
    }
    return true;
}

/* A long job goes back for the faults of many systems: when there is no more room the oldest that
 * is over is only history. */
static void make_room(const struct job *job, State *state)
{
    if (state->n_rollbacks < LIMIT_ROLLBACKS)
        return;
    for (size_t i = 0; i + 1 < state->n_rollbacks; i++)
        if (is_over(job, state->rollbacks[i])) {
            wafer__rollback_state__free_unpacked(state->rollbacks[i], NULL);
            state->n_rollbacks--;
            memmove(&state->rollbacks[i], &state->rollbacks[i + 1],
                    (state->n_rollbacks - i) * sizeof(*state->rollbacks));
            return;
        }
}

/* Who lets a job go on that goes wrong each time can do so for ever. From the last one that there
 * is room for on they are one: nothing that was given up, or left out, comes back by that. */
static void fold_last(State *state)
{
    if (state->n_rollbacks <= LIMIT_ROLLBACKS)
        return;
    Wafer__RollbackState *last = state->rollbacks[--state->n_rollbacks];
    Wafer__RollbackState *before = state->rollbacks[state->n_rollbacks - 1];
    Wafer__BatchWindow *skip = last->skip, *skipped = before->skip;

    if (before->limit_step < last->limit_step)
        last->limit_step = before->limit_step;
    if (before->onset_step < last->onset_step)
        last->onset_step = before->onset_step;
    if (skip && skipped) {
        uint64_t end = skip->first + skip->count, ended = skipped->first + skipped->count;
        skip->first = skipped->first < skip->first ? skipped->first : skip->first;
        skip->count = (ended > end ? ended : end) - skip->first;
    } else if (skipped) {
        last->skip = TAKE(before->skip);
    }
    wafer__rollback_state__free_unpacked(before, NULL);
    state->rollbacks[state->n_rollbacks - 1] = last;
}

/* The job's own checkpoint with the highest number that it can go back to, or NULL. */
static const Wafer__CheckpointState *last_left(const struct job *job, const Wafer__JobState *next)
{
    const Wafer__CheckpointState *last = NULL;

    list_foreach (&job->checkpoints, link) {
        const Wafer__CheckpointState *state = &CONTAINER_OF(link, struct checkpoint, link)->state;
        if (checkpoint_is_usable(state) && state->step > (last ? last->step : 0) &&
            !given_up(next, state))
            last = state;
    }
    return last;
}

/* The first that is left of its own, where others before that are gone. Then the beginning is too
 * far to go back to. NULL: it is not. */
static const Wafer__CheckpointState *first_left(const struct job *job)
{
    const Wafer__CheckpointState *origin = job->state.weights_only ? NULL : job->state.origin;
    uint64_t begun_step = origin ? origin->step : 0;

    list_foreach (&job->checkpoints, link) {
        const Wafer__CheckpointState *state = &CONTAINER_OF(link, struct checkpoint, link)->state;
        if (state->state == WAFER__CHECKPOINT__STATE__VERIFIED && !given_up(&job->state, state))
            return state->after_step > begun_step + DIVERGENCE_STEPS ? state : NULL;
    }
    return NULL;
}

/* What it began from, if that is of another job, may be too near; and it is too far if there is
 * `first`. */
static bool can_go_back(const struct job *job, State *state, const Wafer__CheckpointState *first)
{
    Wafer__JobState next = job->state;

    next.divergence = state;
    return last_left(job, &next) ||
           (!first && (!next.origin || next.weights_only || origin_to_resume(&next) ||
                       (next.origin->in_place &&
                        !given_up_step(&next, checkpoint_resume_step(next.origin), 0, 0))));
}

/* Does the last rollback keep steps from beyond all places where the job went wrong before? Those
 * before a person's word, or of the job that this one goes on from, have no epoch. */
static bool is_new_place(const struct job *job, State *state)
{
    Wafer__JobState next = job->state;

    next.divergence = state;
    /* A checkpoint's number also rises if its program has started from the beginning again. */
    const Wafer__CheckpointState *last = last_left(job, &next);
    uint64_t step = last ? checkpoint_resume_step(last) : 0;
    for (size_t i = state->n_rollbacks - 1; i > 0 && state->rollbacks[i - 1]->epoch; i--)
        if (step <= state->rollbacks[i - 1]->onset_step)
            return false;
    return true;
}

/* True: it had no number at this very step before, and that on another system. */
static bool triage(struct core *core, State *state, const Wafer__Trouble *trouble,
                   struct system *system)
{
    if (state->has_nan_step && trouble->step == state->nan_step)
        return !system || system->state.number != state->nan_system;
    if (state->has_nan_step) { /* a step that had one before, on the same batches */
        owned(free) char *why = text_format("NaN loss at step %llu, which had a valid loss before",
                                            (unsigned long long)trouble->step);
        if (system)
            health_distrust(core, system, why);
        return false;
    }
    SET(state, nan_step, trouble->step);
    SET(state, nan_system, system ? system->state.number : 0);
    return false;
}

static bool is_spent(const struct job *job, const State *state, const struct recovery_rule *rule)
{
    const Wafer__DivergenceSpec *spec = job->spec->message->divergence;
    uint32_t max = spec && spec->has_max ? spec->max : MAX_DEFAULT;

    return state->spent > (max < rule->max ? max : rule->max);
}

static bool is_stopped(const struct job *job, Wafer__Cause cause)
{
    const Wafer__DivergenceSpec *spec = job->spec->message->divergence;

    if (!spec)
        return false;
    return (cause == WAFER__CAUSE__NAN_LOSS && spec->has_nan &&
            spec->nan == WAFER__DIVERGENCE_SPEC__ANSWER__stop) ||
           (cause == WAFER__CAUSE__DIVERGED && spec->has_spike &&
            spec->spike == WAFER__DIVERGENCE_SPEC__ANSWER__stop);
}

void divergence_doubt_systems(struct core *core, const struct job *job)
{
    owned(free) char *why =
        text_format("the training of job %llu diverged", (unsigned long long)job->state.id);

    for (size_t i = 0; i < job->state.n_systems; i++)
        health_doubt(core, core_system(core, job->state.systems[i]), why);
}

struct divergence_verdict divergence_judge(struct core *core, struct job *job,
                                           const struct ending *ending)
{
    const Wafer__Trouble *trouble = ending->trouble;
    Wafer__Cause cause = ending->cause;
    struct divergence_verdict verdict = { .state = WAFER__JOB__STATE__PENDING,
                                          .divergence = state_copy(&job->state) };
    struct system *system = ending->system ? core_system_named(core, ending->system) : NULL;
    State *state = verdict.divergence;

    if (is_stopped(job, cause)) {
        verdict.state = WAFER__JOB__STATE__FAILED;
        return verdict;
    }
    /* A program need not repeat its steps exactly, so its NaN proves nothing about a system. */
    bool is_triaged = cause == WAFER__CAUSE__NAN_LOSS && !job->spec->message->program;
    if (is_triaged && triage(core, state, trouble, system)) {
        verdict.state = WAFER__JOB__STATE__FAILED;
        verdict.text =
            text_copy("the failure recurred at the same step; check the data and the code");
        return verdict;
    }
    bool is_of_system =
        cause == WAFER__CAUSE__GRADIENT_OUTLIER || (is_triaged && trouble->step != state->nan_step);
    Wafer__RollbackState *rollback = add_rollback(state, core->now_us, cause);
    rollback->epoch = job->state.epoch;
    rollback->from_step = ending->step;
    rollback->onset_step = trouble->step;
    rollback->limit_step = trouble->step - 1;
    if (cause == WAFER__CAUSE__DIVERGED) {
        verdict.text = leave_out(rollback, trouble);
        UNSET(state, nan_step); /* other batches will come at that step */
        UNSET(state, nan_system);
    }
    if (is_new_place(job, state))
        UNSET(state, spent);
    if (!is_of_system)
        SET(state, spent, state->spent + 1);
    make_room(job, state);
    fold_last(state);
    const Wafer__CheckpointState *first = first_left(job);
    bool can = can_go_back(job, state, first);
    if (!can && first)
        rollback->limit_step = first->step; /* who lets it go on has it start there */
    const struct recovery_rule *rule = recovery_rule(&core->recovery, cause);
    bool is_held = rule->action == RECOVERY_HOLD;
    verdict.is_spent = can && !is_held && is_spent(job, state, rule);
    const char *why = !can                                    ? "no earlier checkpoint is left"
                      : is_held || verdict.is_spent           ? "no further rollback is allowed"
                      : state->n_rollbacks >= LIMIT_ROLLBACKS ? "too many rollbacks"
                                                              : NULL;
    if (why) {
        char *both =
            text_format("%s%s%s", verdict.text ? verdict.text : "", verdict.text ? "; " : "", why);
        free(verdict.text);
        verdict.text = both;
        verdict.state = WAFER__JOB__STATE__HELD;
    }
    return verdict;
}

/* ---- what follows from it ---- */

State *divergence_resumed(const Wafer__JobState *job, uint64_t step)
{
    const State *before = job->divergence;

    if (!before || !before->n_rollbacks || before->rollbacks[before->n_rollbacks - 1]->has_to_step)
        return NULL;
    State *state = MESSAGE_COPY(before);
    Wafer__RollbackState *last = state->rollbacks[state->n_rollbacks - 1];
    SET(last, to_step, step);
    if (last->has_uid && job->outcome) /* it ran on for a while */
        last->from_step = job->outcome->step;
    return state;
}

State *divergence_forgiven(const Wafer__JobState *job)
{
    if (!job->divergence)
        return NULL;
    State *state = MESSAGE_COPY(job->divergence);
    UNSET(state, spent);
    return state;
}

State *divergence_wanted(const struct core *core, const struct job *job, uint64_t step, uid_t uid)
{
    State *state = state_copy(&job->state);

    UNSET(state, spent);
    if (state->n_rollbacks >= LIMIT_ROLLBACKS)
        return state;
    /* Of no epoch: what is given up follows from JobState.resume_wish. */
    Wafer__RollbackState *rollback = add_rollback(state, core->now_us, WAFER__CAUSE__REQUEUED);
    rollback->from_step = rollback->onset_step = job_step(job);
    rollback->limit_step = step;
    SET(rollback, uid, uid);
    return state;
}

State *divergence_inherited(const Wafer__JobState *ended)
{
    State *state = divergence_forgiven(ended);

    for (size_t i = 0; state && i < state->n_rollbacks; i++)
        state->rollbacks[i]->epoch = 0; /* nothing that this job writes was given up */
    if (state) {
        UNSET(state, nan_step);
        UNSET(state, nan_system);
    }
    return state;
}

Wafer__BatchWindow **divergence_windows(const Wafer__JobState *job, size_t *ret_count)
{
    const State *state = job->divergence;
    size_t count = state ? state->n_rollbacks : 0;
    Wafer__BatchWindow **windows = memory_new((count + 1) * sizeof(*windows));

    *ret_count = 0;
    for (size_t i = 0; i < count; i++)
        if (state->rollbacks[i]->skip)
            windows[(*ret_count)++] = state->rollbacks[i]->skip;
    return windows;
}
