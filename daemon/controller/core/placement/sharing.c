#include "core/placement/sharing.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "core/attempt/attempts.h"
#include "core/attempt/storing.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts.h"
#include "core/placement/named.h"
#include "core/placement/places.h"
#include "core/placement/preemption.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"

static int64_t requested_micro(const struct job *job)
{
    const Wafer__Program *program = job->spec->message->program;

    return program && program->gpu_fraction ? program->gpu_fraction->micro : 0;
}

bool sharing_is_possible(const struct pool *pool)
{
    return pool && !pool->is_slurm && pool_gpus(pool) == 1;
}

int64_t sharing_fraction_micro(const struct pool *pool, const struct job *job)
{
    return requested_micro(job) && sharing_is_possible(pool) ? requested_micro(job) : 0;
}

bool sharing_runs_alone(const struct job *job)
{
    return job_used(&job->state)->runs_alone;
}

int64_t sharing_used_micro(const struct system *system)
{
    int64_t sum = 0;

    for (size_t i = 0; i < system->sharer_count; i++)
        sum += requested_micro(system->sharers[i]);
    return sum;
}

/* ---- who holds a system ---- */

static bool is_sharer(const struct system *system, const struct job *job)
{
    for (size_t i = 0; i < system->sharer_count; i++)
        if (system->sharers[i] == job)
            return true;
    return false;
}

/* It depends only on records, so that a replay under other settings gives the same answer. */
bool sharing_admits(const struct system *system, const struct job *job)
{
    if (!system->job || system->job == job || is_sharer(system, job))
        return true;
    return requested_micro(job) && system->sharer_count && system->sharer_count < LIMIT_SHARERS &&
           system->job->state.uid == job->state.uid &&
           sharing_used_micro(system) + requested_micro(job) <= WEIGHT_ONE;
}

static void add_sharer(struct system *system, struct job *job)
{
    size_t at = system->sharer_count++;

    assert(at < LIMIT_SHARERS);
    for (; at > 0 && system->sharers[at - 1]->state.id > job->state.id; at--)
        system->sharers[at] = system->sharers[at - 1];
    system->sharers[at] = job;
}

static void remove_sharer(struct system *system, const struct job *job)
{
    size_t kept = 0;

    for (size_t i = 0; i < system->sharer_count; i++)
        if (system->sharers[i] != job)
            system->sharers[kept++] = system->sharers[i];
    system->sharer_count = kept;
}

void sharing_follow(struct system *system, struct job *job, bool holds)
{
    if (!requested_micro(job)) {
        assert(holds ? !system->job || system->job == job : system->job == job);
        system->job = holds ? job : NULL;
        return;
    }
    if (holds)
        add_sharer(system, job);
    else
        remove_sharer(system, job);
    system->job = NULL;
    for (size_t i = 0; i < system->sharer_count; i++)
        if (!system->job || system->sharers[i]->entry.end_us >= system->job->entry.end_us)
            system->job = system->sharers[i];
    if (system->pool) /* a plan knows only of whole systems that come and go */
        scheduler_refill(system->pool->scheduler);
}

struct job **system_jobs(const struct system *system, struct job *ret[static LIMIT_SHARERS + 1])
{
    ret[0] = system->job;
    for (size_t i = 0; i < system->sharer_count; i++)
        ret[i] = system->sharers[i];
    ret[system->sharer_count ? system->sharer_count : 1] = NULL;
    return ret;
}

size_t sharing_quota_mates(const struct core *core, const struct job *job,
                           const struct quota *quota, struct job *ret[static LIMIT_SHARERS])
{
    size_t count = 0;

    if (!limit_counts_devices(quota->limit) || job_held_count(job) != 1 || !requested_micro(job))
        return 0;
    const struct system *system = core_system(core, job->state.systems[0]);
    for (size_t i = 0; i < system->sharer_count; i++)
        if (system->sharers[i] != job && quota_counts(quota, system->sharers[i]))
            ret[count++] = system->sharers[i];
    return count;
}

/* ---- the GPU's memory ---- */

bool sharing_is_closed(const struct system *system)
{
    return system->sharer_count && (system->gpu.is_closed || sharing_runs_alone(system->job));
}

static bool has_memory_for(const struct system *system, const struct job *job)
{
    const struct system_gpu *gpu = &system->gpu;
    bool is_crowded = job->array && job->array->id == gpu->crowded_array &&
                      system->sharer_count >= gpu->crowded_count;

    return !sharing_is_closed(system) && !is_crowded &&
           (!gpu->checks_room || requested_micro(job) <= gpu->room_micro);
}

const struct system *sharing_find_without_memory(const struct core *core, const struct job *job)
{
    const struct pool *pool = job_pool(core, job);
    bool may_share = sharing_fraction_micro(pool, job) && pool->shared && !sharing_runs_alone(job);

    for (size_t i = 0; may_share && i < core->host_count; i++)
        list_foreach (&core->hosts[i]->systems, link) {
            const struct system *system = CONTAINER_OF(link, struct system, host_link);
            if (system->pool == pool && system->sharer_count && sharing_admits(system, job) &&
                named_allows(core, job, system) && !has_memory_for(system, job))
                return system;
        }
    return NULL;
}

bool sharing_on_end(struct core *core, const struct job *job, bool was_refused,
                    const Wafer__ProgramExit *exit)
{
    struct system *system = core_system(core, job->state.systems[0]);
    struct system_gpu *gpu = &system->gpu;

    if (!system->sharer_count)
        return false;
    size_t others = system->sharer_count - 1;
    bool was_shared = gpu->was_shared || (others && !was_refused);
    bool lacked_memory = was_shared && exit && exit->out_of_memory && !exit->over_limit;
    if (was_refused)
        gpu->room_micro = 0; /* until the next report */
    else
        gpu->is_closed = lacked_memory;
    if (lacked_memory && job->array) {
        gpu->crowded_array = job->array->id;
        gpu->crowded_count = others;
    }
    gpu->checks_room = others && was_refused;
    gpu->is_closed &= others > 0;
    gpu->was_shared = others && was_shared;
    return lacked_memory;
}

/* ---- joining a claimed GPU ---- */

void sharing_reset_claims(const struct core *core)
{
    list_foreach (&core->claims, link) {
        struct claim *claim = CONTAINER_OF(link, struct claim, link);
        int64_t micro = sharing_fraction_micro(job_pool(core, claim->job), claim->job);
        bool is_open =
            micro && preemption_is_urgent(core, claim->job) && !sharing_runs_alone(claim->job);
        claim->spare_micro = is_open ? WEIGHT_ONE - micro : 0;
    }
}

bool sharing_awaits_claim(const struct core *core, const struct job *job)
{
    const struct pool *pool = job_pool(core, job);
    int64_t micro = sharing_fraction_micro(pool, job);

    if (!micro || pool->grouped || sharing_runs_alone(job) || !preemption_is_urgent(core, job))
        return false;
    list_foreach (&core->claims, link) {
        struct claim *claim = CONTAINER_OF(link, struct claim, link);
        const struct job *owner = claim->job;
        if (claim->spare_micro < micro || claim->systems[0]->pool != pool ||
            owner->state.uid != job->state.uid || job_priority(owner) > job_priority(job) ||
            !named_allows(core, job, claim->systems[0]))
            continue;
        claim->spare_micro -= micro;
        return true;
    }
    return false;
}

/* ---- joining a used GPU ---- */

static bool may_join(const struct core *core, const struct job *job, const struct system *system)
{
    return system->sharer_count && system->pool == job_pool(core, job) && !system->claim &&
           sharing_admits(system, job) && has_memory_for(system, job) &&
           system_is_healthy(system) && named_allows(core, job, system) &&
           !health_avoids(core, job, system) && reserved_is_open(system, job) &&
           (job->admitted || quotas_allow_sharing(job, system));
}

static bool is_fuller(const struct system *system, const struct system *best)
{
    return system && (!best || sharing_used_micro(system) > sharing_used_micro(best));
}

struct system *sharing_find(const struct core *core, const struct job *job, const struct host *host)
{
    struct system *best = NULL;

    /* Systems in a group share more than this module looks at. */
    if (!sharing_fraction_micro(job_pool(core, job), job) || job->entry.systems != 1 ||
        sharing_runs_alone(job) || job_pool(core, job)->grouped || schedule_is_put_off(core, job) ||
        !host_answers(host))
        return NULL;
    list_foreach (&host->systems, link) {
        struct system *system = CONTAINER_OF(link, struct system, host_link);
        if (may_join(core, job, system) && is_fuller(system, best))
            best = system;
    }
    return best;
}

static bool is_first(struct pool *pool, const struct job *job)
{
    const struct job *head = schedule_head(pool);

    if (job->is_second_place)
        return head == job;
    if (job->admitted)
        return head == job && quotas_have_room(pool->core, job);
    return (!head || job_comes_before(job, head)) && schedule_is_current(pool->core, job);
}

struct system *sharing_find_for_first(struct pool *pool, const struct job *job)
{
    const struct core *core = pool->core;
    struct system *best = NULL;

    if (!pool->shared || pool->stopped || !sharing_fraction_micro(pool, job) ||
        !is_first(pool, job))
        return NULL;
    for (size_t i = 0; i < core->host_count; i++) {
        struct system *system = sharing_find(core, job, core->hosts[i]);
        if (is_fuller(system, best) && places_host_has_room(pool, core->hosts[i], job, NULL))
            best = system;
    }
    return best;
}

/* The earliest job that can join a used GPU. */
struct joiner {
    struct pool *pool;
    struct job *job;
    struct system *system;
};

static void consider(struct joiner *joiner, struct job *job)
{
    if (!job || job->is_second_place || (joiner->job && job_comes_before(joiner->job, job)))
        return;
    struct system *system = sharing_find_for_first(joiner->pool, job);
    if (system)
        *joiner = (struct joiner){ joiner->pool, job, system };
}

static void consider_parked(void *userdata, struct quota *quota)
{
    struct joiner *joiner = userdata;

    if (list_is_empty(&quota->parked))
        return;
    struct job *first = CONTAINER_OF(quota->parked.next, struct job, parked_link);
    if (job_quotas(first)->pool == joiner->pool)
        consider(joiner, first);
}

void sharing_start(struct core *core, struct pool *pool)
{
    while (pool->shared) {
        struct joiner joiner = { .pool = pool };
        consider(&joiner, schedule_head(pool));
        if (!joiner.job && pool->queued > scheduler_count(pool->scheduler))
            quotas_each(core, consider_parked, &joiner);
        if (!joiner.job)
            return;
        attempt_grant(core, joiner.job, &joiner.system, 1);
    }
}
