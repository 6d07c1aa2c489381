#include "core/placement/claims.h"

#include <assert.h>
#include <stdlib.h>

#include "base/later.h"
#include "base/memory.h"
#include "core/cluster/hosts.h"
#include "core/explain/forecast.h"
#include "core/governance/approvals.h"
#include "core/governance/compliance.h"
#include "core/attempt/attempts.h"
#include "core/placement/named.h"
#include "core/placement/promises.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"

struct claim *claim_of(const struct core *core, const struct job *job)
{
    list_foreach (&core->claims, link) {
        struct claim *claim = CONTAINER_OF(link, struct claim, link);
        if (claim->job == job)
            return claim;
    }
    return NULL;
}

struct job **claims_and_holders(const struct core *core, size_t *ret_count)
{
    struct job **jobs = NULL;
    size_t count = 0, capacity = 0;

    for (size_t i = 0; i < core->host_count; i++)
        list_foreach (&core->hosts[i]->systems, link) {
            const struct system *system = CONTAINER_OF(link, struct system, host_link);
            system_foreach_job (system, job) {
                if (job->state.systems[0] != system->state.number)
                    continue;
                ARRAY_RESERVE(jobs, count, capacity);
                jobs[count++] = job;
            }
        }
    list_foreach (&core->claims, link) {
        ARRAY_RESERVE(jobs, count, capacity);
        jobs[count] = CONTAINER_OF(link, struct claim, link)->job;
        count += !jobs[count]->is_second_place;
    }
    *ret_count = count;
    return jobs;
}

/* The last of the stopping jobs whose share of a quota the job waits for, or NULL. */
static const struct job *quota_blocker(const struct core *core, const struct job *job)
{
    const struct job *last = NULL;
    size_t count = 0;
    owned(free) struct job **jobs =
        quotas_have_room(core, job) ? NULL : claims_and_holders(core, &count);

    for (size_t i = 0; i < count; i++)
        job_foreach_limiting_quota (job, quota) {
            if (quota_counts(quota, jobs[i]) && quota_keeps(quota, quota_need(quota, job)) &&
                jobs[i]->state.state == WAFER__JOB__STATE__STOPPING &&
                (!last || forecast_end(core, jobs[i]) > forecast_end(core, last)))
                last = jobs[i];
        }
    return last;
}

static void keep_for(struct core *core, struct system *system, struct claim *claim)
{
    schedule_count(core, system, -1);
    system->claim = claim;
    schedule_count(core, system, 1);
    schedule_refill(system);
}

/* The scheduler plans with it as if it ran. */
void claim_lay(struct core *core, struct job *job, struct system *const *systems, uint32_t count)
{
    struct claim *claim = NEW(struct claim);

    assert(!job->has_claim && count == job->entry.systems);
    claim->job = job;
    claim->host = systems[0]->host;
    claim->systems = memory_copy(systems, count * sizeof(*systems));
    claim->count = count;
    list_push_tail(&core->claims, &claim->link);
    job->has_claim = true;
    schedule_review(core, job); /* out of the queue */
    scheduler_run(job_pool(core, job)->scheduler, &job->entry, claim->host->index,
                  later_us(claim_start_us(core, job), entry_span_us(&job->entry)));
    for (uint32_t i = 0; i < count; i++)
        keep_for(core, systems[i], claim);
    core->pass_wanted = true; /* they are free later than the pass that lays it has planned with */
    if (job->is_second_place)
        quotas_count_move(core, job, 1);
    else
        effect_changed(core, job);
}

void claim_release(struct core *core, struct job *job)
{
    struct claim *claim = job->has_claim ? claim_of(core, job) : NULL;

    if (!claim)
        return;
    job->has_claim = false;
    if (job->is_second_place)
        quotas_count_move(core, job, -1);
    for (uint32_t i = 0; i < claim->count; i++)
        keep_for(core, claim->systems[i], NULL);
    scheduler_done(job_pool(core, job)->scheduler, &job->entry);
    list_remove(&claim->link);
    free(claim->systems);
    free(claim);
    core->pass_wanted = true;
}

void claim_lose(struct core *core, struct system *system)
{
    struct job *job = system->claim ? system->claim->job : NULL;

    if (!job)
        return;
    claim_release(core, job);
    schedule_review(core, job); /* back to the queue */
}

/* A job that is being stopped may still hold what the systems share, although it has none of them.
 */
static bool has_room(const struct group *group, const struct job *job)
{
    const struct lane_demand demand = entry_demand(&job->entry);
    int64_t shared[LANE_SHARED], used[LANE_SHARED];

    group_shared(group, shared);
    group_used(group, used);
    for (int what = 0; what < LANE_SHARED; what++)
        if (demand.shared[what] && used[what] > shared[what])
            return false;
    return true;
}

static bool is_complete(const struct claim *claim)
{
    for (uint32_t i = 0; i < claim->count; i++)
        if (claim->systems[i]->job || !has_room(claim->systems[i]->group, claim->job))
            return false;
    return host_answers(claim->host);
}

bool claim_is_complete(const struct core *core, const struct job *job)
{
    return job->has_claim && is_complete(claim_of(core, job));
}

/* A reservation may have begun, or an agent been replaced, since the claim was laid. */
static bool is_open(const struct core *core, const struct claim *claim)
{
    for (uint32_t i = 0; i < claim->count; i++)
        if (!reserved_is_open(claim->systems[i], claim->job) ||
            !named_allows(core, claim->job, claim->systems[i]))
            return false;
    return true;
}

/* The systems on which the job can start now: the claimed ones, or others that became free first.
 * Otherwise those would go to jobs of lower priority while it waits. */
static bool find_systems(const struct core *core, const struct claim *claim, struct system **ret)
{
    if (!is_complete(claim))
        return schedule_choose(core, claim->job, CHOOSE_FREE, ret) &&
               promises_allow_place(core, claim->job, ret, core->now_us) &&
               promises_allow_loan(core, claim->job, core->now_us);
    for (uint32_t i = 0; i < claim->count; i++)
        ret[i] = claim->systems[i];
    return true;
}

void claims_start(struct core *core, struct pool *pool)
{
    struct system *systems[LIMIT_SYSTEMS];

    list_foreach_safe (&core->claims, link) {
        struct claim *claim = CONTAINER_OF(link, struct claim, link);
        struct job *job = claim->job;
        if (job_pool(core, job) != pool || job->is_second_place)
            continue;
        bool is_put_off = schedule_is_put_off(core, job);
        if (pool->stopped || !pool_accepts_job(pool, job) || job_lacks_approval(core, job) ||
            job->awaits_lookup || reserved_is_missing(core, job) ||
            (is_complete(claim) && !is_open(core, claim)) ||
            (is_put_off && !schedule_keeps_place(core, job))) {
            claim_release(core, job);
            schedule_review(core, job);
        } else if (!is_put_off && quotas_have_room(core, job) &&
                   find_systems(core, claim, systems)) {
            uint32_t count = claim->count;
            claim_release(core, job); /* for as long as the grant takes */
            attempt_grant(core, job, systems, count);
        }
    }
}

int64_t claim_start_us(const struct core *core, const struct job *job)
{
    const struct claim *claim = claim_of(core, job);
    int64_t start_us = job_not_before_us(core, job);

    start_us = core->now_us > start_us ? core->now_us : start_us;
    for (uint32_t i = 0; i < claim->count; i++) {
        const struct job *holder = claim->systems[i]->job;
        int64_t end_us = holder ? forecast_end(core, holder) : core->now_us;
        start_us = end_us > start_us ? end_us : start_us;
    }
    const struct job *blocker = quota_blocker(core, job);
    return blocker && forecast_end(core, blocker) > start_us ? forecast_end(core, blocker)
                                                             : start_us;
}

char *claim_text(const struct core *core, const struct job *job, uint64_t *ret_blocker)
{
    const struct claim *claim = claim_of(core, job);
    const struct job *last = NULL;
    uint32_t stopping = 0;

    *ret_blocker = 0;
    for (uint32_t i = 0; i < claim->count; i++) {
        const struct job *holder = claim->systems[i]->job;
        if (!holder || holder == last)
            continue;
        last = holder; /* the systems of one job follow each other */
        if (!stopping++)
            *ret_blocker = holder->state.id;
    }
    const char *host = claim->host->state.name;
    if (!host_answers(claim->host))
        return text_format("%u systems are reserved for it on host %s, which is not connected",
                           claim->count, host);
    if (!stopping && (last = quota_blocker(core, job))) {
        *ret_blocker = last->state.id;
        return text_format(
            "systems of host %s are reserved for it; a job that uses its quota is being stopped",
            host);
    }
    if (!stopping)
        return text_format(
            "%u systems on host %s are reserved for it; their shared resources are not free yet",
            claim->count, host);
    return text_format(
        "%u systems on host %s are reserved for it; %u job%s there %s being preempted",
        claim->count, host, stopping, stopping == 1 ? "" : "s", stopping == 1 ? "is" : "are");
}
