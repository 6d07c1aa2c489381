/* A job is as slow as its slowest system. Right after a save it may go on without that one, which
 * costs a load; it does so only where more than that is saved, and once, so that nobody moves to
 * and fro.
 *
 * What is saved ends with the job, with the next failure, which has it start again anyway, or when
 * the system is well again. Nobody knows when that is: published cases last from tens of seconds to
 * ten hours (arXiv 2410.12588), so the longer it has been slow, the longer it will be. */
#include "base/decimal.h"
#include "base/duration.h"
#include "base/later.h"
#include "base/memory.h"
#include "core/governance/compliance.h"
#include "core/attempt/attempts.h"
#include "core/attempt/retries.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"
#include "core/usage/quotas.h"

#define JUDGED_US  MINUTE_US /* a system was slow for so long before anybody said so */
#define LASTS_MORE 5         /* times as long as it has lasted */

/* NULL: none is slow. */
static const struct system *slowest(const struct core *core, const struct job *job,
                                    uint32_t *ret_count)
{
    const struct system *slowest = NULL;

    *ret_count = 0;
    for (size_t i = 0; i < job->state.n_systems; i++) {
        const struct system *system = core_system(core, job->state.systems[i]);
        if (!system->state.slow_permille)
            continue;
        ++*ret_count;
        if (!slowest || system->state.slow_permille > slowest->state.slow_permille)
            slowest = system;
    }
    return slowest;
}

/* For how long the job would still wait for the system. Both ends come by chance, and so their
 * rates add up. */
static int64_t expected_us(const struct core *core, const struct job *job,
                           const struct system *system)
{
    int64_t eta_us = job_progress(job)->eta_us;
    int64_t failure_us = cadence_terms(core, job).between_failures_us;
    int64_t slow_us = LASTS_MORE * (core->now_us - system->state.since_us + JUDGED_US);

    if (failure_us > 0)
        slow_us = (int64_t)((__int128)slow_us * failure_us / ((__int128)slow_us + failure_us));
    return slow_us < eta_us ? slow_us : eta_us;
}

/* Whoever runs goes on, whatever the rules have become; who stops may not. */
bool job_may_start_again(const struct core *core, const struct job *job, uint32_t more)
{
    return !core->journal_full && job_pool(core, job) &&
           pool_accepts_job(job_pool(core, job), job) && quotas_let_back(job, more);
}

void straggler_leave(struct core *core, struct job *job)
{
    const struct progress *progress = job_progress(job);
    uint32_t count;

    if (job->state.state != WAFER__JOB__STATE__RUNNING || !progress->has_eta ||
        !progress->has_times || !retries_may_interrupt(core, job))
        return;
    const struct system *system = slowest(core, job, &count);
    /* Whoever left it and has it again found no place without it. */
    if (!system || system->state.number == progress->slow_left ||
        schedule_better(core, job) < count || !job_may_start_again(core, job, 0))
        return;
    int64_t permille = system->state.slow_permille;
    int64_t gain_us =
        (int64_t)((__int128)expected_us(core, job, system) * (permille - 1000) / permille);
    /* The steps since that save are lost. */
    int64_t cost_us = later_us(progress->times.load_us, progress->cadence.lag_us);
    if (gain_us <= cost_us)
        return;
    char factor[DECIMAL_TEXT_SIZE], gain[DURATION_TEXT_SIZE], cost[DURATION_TEXT_SIZE];
    decimal_format(permille * 1000, factor);
    duration_format(gain_us / SECOND_US * SECOND_US, gain);
    duration_format(cost_us / SECOND_US * SECOND_US, cost);
    owned(free) char *text =
        text_format("steps take %s times as long on %s: a restart costs %s and saves %s", factor,
                    system->state.name, cost, gain);
    job_progress_change(job)->slow_left = system->state.number;
    attempt_stop(core, job, WAFER__CAUSE__SYSTEM_SLOW, true, 0, text, NULL);
}
