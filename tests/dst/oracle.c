/* What the end of a job must have been: worked out with the training alone, or with one agent that
 * nothing ever happens to. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "engine/report/effects.h"
#include "engine/modelled/training.h"
#include "model/job/job.h"
#include "world.h"

/* Whether the state has had batches that were left out: then nothing went on from there. */
static bool has_skipped(const Wafer__CheckpointState *origin, Wafer__BatchWindow *const *skipped,
                        size_t skipped_count)
{
    Wafer__ResumeState *resume =
        wafer__resume_state__unpack(NULL, origin->resume.len, origin->resume.data);
    uint64_t next = 0;
    bool has = false;

    for (size_t i = 0; i < resume->n_cursors; i++)
        next += resume->cursors[i];
    for (size_t i = 0; i < skipped_count; i++) {
        bool knows = false; /* it has left them out itself */
        for (size_t k = 0; k < resume->n_skipped; k++)
            knows |= resume->skipped[k]->first == skipped[i]->first;
        has |= !knows && skipped[i]->first < next;
    }
    wafer__resume_state__free_unpacked(resume, NULL);
    return has;
}

/* What it began from on its way to `step`. It may have fallen back on one that is older than where
 * it ended; all are states of one run, so that what comes later does not depend on which it was,
 * unless batches were left out since. */
static const Wafer__CheckpointState *origin_before(const Wafer__JobState *state, uint64_t step,
                                                   Wafer__BatchWindow *const *skipped,
                                                   size_t skipped_count)
{
    const Wafer__CheckpointState *origin = state->origin;

    for (size_t i = 0; i < state->n_older_origins && !state->weights_only &&
                       (origin->step > step || has_skipped(origin, skipped, skipped_count));
         i++)
        origin = state->older_origins[i];
    return origin;
}

/* The state of the job after `step` steps, which left out these batches. */
static void train(struct world *world, const struct ledger_job *job, uint64_t step,
                  Wafer__BatchWindow *const *skipped, size_t skipped_count, struct training *ret)
{
    const Wafer__CheckpointState *origin = origin_before(job->state, step, skipped, skipped_count);

    training_init(ret, job->terms, job->index);
    if (origin) {
        Wafer__ResumeState resume = WAFER__RESUME_STATE__INIT;
        uint8_t *shards[TRAINING_LANES];
        size_t lengths[TRAINING_LANES];
        struct training from;
        Wafer__ResumeState *saved =
            wafer__resume_state__unpack(NULL, origin->resume.len, origin->resume.data);
        train(world, ledger_job(&world->controller.history, origin->job), origin->step,
              saved->skipped, saved->n_skipped, &from);
        wafer__resume_state__free_unpacked(saved, NULL);
        training_save(&from, &resume);
        for (unsigned i = 0; i < TRAINING_LANES; i++)
            shards[i] = training_shard(&from, i, 0, &lengths[i]);
        training_load(ret, (const uint8_t *const *)shards, lengths, TRAINING_LANES, origin->step,
                      &resume, job->state->weights_only);
        for (unsigned i = 0; i < TRAINING_LANES; i++)
            free(shards[i]);
        free(resume.cursors);
        free(resume.rng);
        for (size_t i = 0; i < resume.n_skipped; i++)
            free(resume.skipped[i]);
        free(resume.skipped);
        training_done(&from);
    }
    if (step < ret->step)
        world_fail(world, "job %llu is at step %llu, before it began", (unsigned long long)job->id,
                   (unsigned long long)step);
    training_skip(ret, skipped, skipped_count);
    training_run(ret, step - ret->step);
}

/* Carry out what the agent of an undisturbed run asks; its end, once it has one. */
static Wafer__AttemptEnd *carry_out(struct agent *agent, int64_t now_us,
                                    struct agent_effects *effects)
{
    Wafer__AttemptEnd *end = NULL;

    for (size_t i = 0; i < effects->count; i++) {
        struct agent_effect *effect = &effects->items[i];
        if (effect->type == AGENT_WRITE) {
            struct agent_effect write = *effect; /* the array may move under us */
            agent_on_written(agent, now_us, write.job, write.term, write.epoch, write.step, 0, NULL,
                             NULL, 0, effects);
        } else if (effect->type == AGENT_SEND && effect->message->ended) {
            end = MESSAGE_COPY(effect->message->ended);
        }
    }
    agent_effects_clear(effects);
    return end;
}

/* Told to leave out what the job did, and on as many systems: whether a loss is off is told by the
 * largest of their gradients. */
static Wafer__AttemptEnd *run_alone(struct world *world, const struct ledger_job *job)
{
    char *systems[] = { "s1", "s2", "s3", "s4", "s5", "s6", "s7", "s8" };
    const struct agent_pool pool = {
        .name = "wafer", .prefix = "s", .platform = world->platforms[0], .count = ELEMENTS(systems)
    };
    struct agent *agent = agent_new(&(struct agent_config){ .host = "oracle",
                                                            .boot_id = "1",
                                                            .pools = &pool,
                                                            .pool_count = 1,
                                                            .progress_us = HOUR_US });
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    Wafer__StartJob start = WAFER__START_JOB__INIT;
    Wafer__Fence fence = WAFER__FENCE__INIT;
    struct agent_effects effects = { NULL, 0, 0 };
    int64_t now_us = START_US;

    fence.term = fence.epoch = 1;
    start.job = job->id;
    start.fence = &fence;
    start.attempt = 1;
    start.spec = job->spec;
    start.skip = job->skipped;
    start.n_skip = job->skipped_count;
    assert(job->system_count <= ELEMENTS(systems));
    start.systems = systems;
    start.n_systems = job->system_count;
    if (job->state->has_array_index)
        SET_FIELD(&start, array_index, job->index);
    message.start = &start;
    agent_on_message(agent, now_us, &message, &effects);
    Wafer__AttemptEnd *end = carry_out(agent, now_us, &effects);
    while (!end) {
        now_us = agent_next_us(agent);
        agent_on_time(agent, now_us, &effects);
        end = carry_out(agent, now_us, &effects);
    }
    agent_free(agent);
    return end;
}

void oracle_check(struct world *world, const struct ledger_job *job)
{
    const Wafer__JobState *state = job->state;
    bool by_metric = state->has_cause && (state->cause == WAFER__CAUSE__FINISHED ||
                                          state->cause == WAFER__CAUSE__STOP_METRIC ||
                                          state->cause == WAFER__CAUSE__STOP_STALLED);
    struct training training;
    struct digest digest;

    if (by_metric && state->state != WAFER__JOB__STATE__SUCCEEDED)
        world_fail(world, "job %llu reached its end and did not succeed",
                   (unsigned long long)job->id);
    if (job->terms->program)
        return;
    if (by_metric && !(state->outcome && state->outcome->has_digest))
        world_fail(world, "job %llu succeeded without a digest", (unsigned long long)job->id);
    if (state->outcome && state->outcome->has_digest && !world->spoilt) {
        train(world, job, state->outcome->step, job->skipped, job->skipped_count, &training);
        training_digest(&training, &digest);
        training_done(&training);
        if (memcmp(digest.bytes, state->outcome->digest.data, DIGEST_BYTES) != 0)
            world_fail(world,
                       "job %llu ended (%s) at step %llu with another digest than an "
                       "undisturbed run", /* I10 */
                       (unsigned long long)job->id, cause_name(state->cause),
                       (unsigned long long)state->outcome->step);
    }
    if (!by_metric || state->origin || world->spiked)
        return;
    Wafer__AttemptEnd *end = run_alone(world, job);
    if (end->cause != state->cause || end->step != state->outcome->step)
        world_fail(world, "job %llu ended with %s at step %llu; undisturbed, with %s at step %llu",
                   (unsigned long long)job->id, cause_name(state->cause),
                   (unsigned long long)state->outcome->step, cause_name(end->cause),
                   (unsigned long long)end->step);
    wafer__attempt_end__free_unpacked(end, NULL);
}
