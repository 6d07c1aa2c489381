/* An attempt as history keeps it: when, where, how long in which phase, and what came of it. */
#include "core/attempt/attempts.h"
#include "core/attempt/storing.h"
#include "core/explain/view.h"
#include "core/fallback/pace.h"
#include "core/state/state.h"

/* Progress records of one attempt are at least this far apart in cluster time and in real time. */
#define PROGRESS_EVERY_US      (5 * MINUTE_US)
#define PROGRESS_EVERY_REAL_US (SECOND_US / 2)

void attempt_seen(struct core *core, const struct job *job)
{
    const Wafer__ProgressState *last = job_used(&job->state)->progress;
    int64_t passed_us = core->now_us - (last ? last->seen_us : job->state.started_us);

    if (!job->state.has_started_us || core->journal_full || passed_us < PROGRESS_EVERY_US ||
        passed_us < PROGRESS_EVERY_REAL_US * core_speed(core))
        return;
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__ProgressState progress = WAFER__PROGRESS_STATE__INIT;
    Wafer__PhaseTimes times = job_progress(job)->times;
    Wafer__PaceState pace;
    progress.seen_us = core->now_us;
    progress.step = job_step(job);
    progress.times = job_progress(job)->has_times ? &times : NULL;
    progress.pace = pace_of_attempt(core, job, &pace);
    record.kind = WAFER__RECORD_KIND__JOB_PROGRESS;
    record.progress = &progress;
    SET(&record, job, job->state.id);
    core_record(core, &record);
}

Wafer__UsedState attempt_estimate_used(const struct core *core, const struct job *job)
{
    Wafer__UsedState used = *job_used(&job->state);

    if (used.progress && job->state.has_granted_us) {
        int64_t system_us =
            (job_held_until_us(job, used.progress->seen_us) - job->state.granted_us) *
            job_systems_wanted(job);
        used.system_us += used.has_weight_micro
                              ? (int64_t)((__int128)system_us * used.weight_micro / WEIGHT_ONE)
                              : system_us;
        used.cost_micro += (int64_t)((__int128)system_us * attempt_price(core, job) / HOUR_US);
    }
    SET(&used, estimated, true);
    UNSET(&used, price_micro);
    used.progress = NULL;
    return used;
}

void attempt_times(const struct core *core, struct job *job, const Wafer__PhaseTimes *times)
{
    struct progress *progress = job_progress_change(job);

    if (!times)
        return;
    /* Field by field: what else a later agent says is not ours to keep. */
    wafer__phase_times__init(&progress->times);
#define COPY(field)                                                                                \
    if (times->has_##field && times->field >= 0)                                                   \
    SET(&progress->times, field, times->field)
    COPY(compile_us);
    COPY(load_us);
    COPY(execute_us);
    COPY(checkpoint_us);
    COPY(cleanup_us);
    COPY(nominal_step_ns);
#undef COPY
    progress->has_times = true;
    struct pool *pool = job_pool(core, job);
    if (pool && progress->times.execute_us > 0)
        pool->start_us = later_us(progress->times.compile_us, progress->times.load_us);
}

void attempt_describe(const struct core *core, const struct job *job, int64_t until_us,
                      struct attempt_description *ret)
{
    const struct pool *pool = job_pool(core, job);
    const struct progress *progress = job_progress(job);
    const Wafer__ProgressState *recorded = job_used(&job->state)->progress;
    Wafer__AttemptState *state = &ret->state;

    wafer__attempt_state__init(state);
    state->job = job->state.id;
    state->epoch = job->state.epoch;
    state->attempt = job->state.has_started_us ? job->state.attempt : 0;
    state->granted_us = job->state.granted_us;
    if (job->state.has_started_us)
        SET(state, started_us, job->state.started_us);
    state->ended_us = until_us;
    state->code = job->state.has_started_us ? job_used(&job->state)->code : NULL;
    if (job_used(&job->state)->has_approval)
        SET(state, approval, job->state.used->approval);
    state->pool = pool ? pool->name : NULL;
    state->currency = core->pools[0].currency; /* the same in all pools */
    if (job_used(&job->state)->has_weight_micro)
        SET(state, weight_micro, job->state.used->weight_micro);
    if (job_is_storing(job))
        SET(state, held_us, job_held_until_us(job, until_us) - job->state.granted_us);
    state->systems = ret->systems;
    state->n_systems = job->state.n_systems;
    for (size_t i = 0; i < job->state.n_systems; i++)
        ret->systems[i] = core_system(core, job->state.systems[i])->state.name;
    /* The program may not have loaded its save, or may have one that Waferd does not know. */
    SET(state, first_step,
        job_progress(job)->has_start_step ? job_progress(job)->start_step : job->state.resume_step);
    SET(state, last_step, job_step(job));
    if (progress->has_times) {
        ret->times = progress->times;
        state->times = &ret->times;
    } else if (recorded && recorded->times) {
        ret->times = *recorded->times;
        state->times = &ret->times;
    }
    SET(state, cost_micro, attempt_cost(core, job, until_us));
}
