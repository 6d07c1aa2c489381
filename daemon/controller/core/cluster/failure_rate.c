/* How often the systems of a pool fail. Runs choose by it how often they save.
 *
 * The platform file is a first guess. Until jobs have seen a failure it counts as one after so
 * long, from then on as a twentieth: systems that fail a hundred times as often as it says are
 * known for that after a few failures, and not after hundreds. */
#include "core/attempt/attempts.h"
#include "core/checkpoint/checkpoints.h"
#include "core/state/state.h"
#include "core/usage/accounts.h"

#define SEEN_US     (30 * DAY_US) /* what is older says little of today */
#define RATED_US    HOUR_US       /* adding it all up is not for each job */
#define GUESS_PARTS 20

static int64_t between_failures_us(const struct core *core, const struct pool *pool)
{
    struct account_filter filter = { .pool = pool->name };
    struct account_sum seen = accounts_sum(core, &filter, core->now_us - SEEN_US);

    __int128 weight = seen.failures ? GUESS_PARTS : 1;

    return (int64_t)((pool->mtbf_us + weight * seen.system_us) / (1 + weight * seen.failures));
}

/* A job whose attempts die one after the other before they can save must save sooner, whatever is
 * usual in the pool, and however long it ran well before. */
static int64_t between_own_us(const struct core *core, const struct job *job)
{
    const Wafer__CheckpointState *saved = checkpoint_to_resume(job);
    int64_t tried_us = job->state.run_us;

    if (job->state.failures < 2)
        return INT64_MAX;
    /* Where all failures count, they do not end with a save. */
    if (saved && !job->spec->terms.retry_counts_all && core->now_us - saved->created_us < tried_us)
        tried_us = core->now_us - saved->created_us;
    return tried_us / (int64_t)job->state.failures;
}

Wafer__CadenceTerms cadence_terms(const struct core *core, const struct job *job)
{
    Wafer__CadenceTerms terms = WAFER__CADENCE_TERMS__INIT;
    struct pool *pool = job_pool(core, job);

    SET(&terms, min_us, core->recovery.save.min_us);
    SET(&terms, max_us, core->recovery.save.max_us);
    SET(&terms, max_stalls, core->recovery.save.max_stalls);
    if (!pool || !pool->mtbf_us || !job->state.n_systems)
        return terms;
    if (!pool->between_failures_us || core->now_us - pool->rated_us >= RATED_US) {
        pool->between_failures_us = between_failures_us(core, pool);
        pool->rated_us = core->now_us;
    }
    int64_t between_us = pool->between_failures_us / (int64_t)job->state.n_systems;
    int64_t own_us = between_own_us(core, job);
    SET(&terms, between_failures_us, own_us < between_us ? own_us : between_us);
    return terms;
}
