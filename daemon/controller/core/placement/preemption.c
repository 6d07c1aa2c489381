#include "core/placement/preemption.h"

#include <assert.h>
#include <stdlib.h>

#include "base/later.h"
#include "base/memory.h"
#include "base/sort.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts.h"
#include "core/explain/forecast.h"
#include "core/attempt/attempts.h"
#include "core/checkpoint/checkpoints.h"
#include "core/placement/claims.h"
#include "core/placement/fabric.h"
#include "core/placement/places.h"
#include "core/placement/promises.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"
#include "scheduler/node_offers.h"

/* ---- whom to stop ---- */

/* A job that holds or claims systems, and what displacing it would cost. */
struct victim {
    struct job *job;
    uint32_t systems; /* usable ones that it frees in the chosen place */
    uint32_t rank;    /* the highest is displaced first */
    __int128 loss_us;
};

struct victims {
    struct victim *items;
    size_t count, capacity;
};

/* What is the same for every place. */
struct search {
    const struct core *core;
    const struct pool *pool;
    const struct job *job;
    bool is_urgent;
    bool may_have_victims;    /* otherwise the quotas' promises are the same in every place */
    int64_t *shortfall;       /* what the job lacks in each limiting quota */
    int64_t *scratch;         /* as large, for the choice that is being made */
    struct victims of_quotas; /* candidates that use a quota with a shortfall */
};

/* A place, which is a range of groups of one host, and the victims that make room there. */
struct choice {
    struct host *host;
    size_t first, end;
    struct victims victims;
    uint32_t systems;               /* usable once the victims are gone, at most */
    int64_t *shortfall;             /* what the job still lacks without them; only during choose() */
    uint32_t rank;                  /* the lowest of the victims */
    __int128 loss_us;
};

bool preemption_allows(const struct core *core, uint32_t priority, uint32_t victim)
{
    const struct preempt_rules *rules = &core->preempt;

    return rules->of && priority <= rules->by && victim >= rules->of && victim > priority;
}

bool preemption_is_urgent(const struct core *core, const struct job *job)
{
    return preemption_allows(core, job_priority(job), priority_of_level(PRIORITY_LEVELS - 1));
}

static bool is_stopping(const struct job *job)
{
    return job->state.state == WAFER__JOB__STATE__STOPPING;
}

static int64_t unsaved_us(const struct core *core, const struct job *job)
{
    const Wafer__CheckpointState *saved = checkpoint_to_resume(job);
    int64_t since_us = job->state.has_started_us ? job->state.started_us : core->now_us;

    if (saved && saved->created_us > since_us)
        since_us = saved->created_us;
    return core->now_us - since_us;
}

static bool may_displace(const struct search *search, const struct job *job)
{
    uint32_t priority = job_priority(search->job), victim = job_priority(job);

    if (job->has_claim)
        return victim > priority && !job->is_second_place; /* its withdrawal or stop has begun */
    return search->is_urgent && !is_stopping(job) && preemption_allows(search->core, priority, victim);
}

static bool may_displace_a_claim(const struct search *search)
{
    list_foreach (&search->core->claims, link)
        if (may_displace(search, CONTAINER_OF(link, struct claim, link)->job))
            return true;
    return false;
}

static struct job *holder_of(const struct system *system)
{
    return system->claim ? system->claim->job : system->job;
}

/* Whether the searching job can count on what `holder` has. `holder` may be NULL. */
static bool is_leaving(const struct search *search, const struct job *holder)
{
    return !holder || holder->is_victim || (search->is_urgent && is_stopping(holder));
}

/* Whether the searching job can count on the system. */
static bool is_vacated(const struct search *search, const struct system *system)
{
    for (size_t i = 0; !system->claim && i < system->sharer_count; i++)
        if (!is_leaving(search, system->sharers[i]))
            return false;
    return is_leaving(search, holder_of(system));
}

/* By rank, then by the loss per freed system, then the most recently started first. */
static int by_loss(const void *a, const void *b)
{
    const struct victim *one = a, *other = b;
    __int128 a_us = one->loss_us * other->systems, b_us = other->loss_us * one->systems;

    if (one->rank != other->rank)
        return one->rank > other->rank ? -1 : 1;
    if (a_us != b_us)
        return a_us < b_us ? -1 : 1;
    return (one->job->state.granted_us < other->job->state.granted_us) -
           (one->job->state.granted_us > other->job->state.granted_us);
}

static void victims_add(struct victims *victims, struct victim victim)
{
    ARRAY_RESERVE(victims->items, victims->count, victims->capacity);
    victims->items[victims->count++] = victim;
}

static void victims_sort(struct victims *victims)
{
    if (victims->count)
        sort_stable(victims->items, victims->count, sizeof(*victims->items), by_loss);
}

static void mark(const struct victims *victims, bool is_victim)
{
    for (size_t i = 0; i < victims->count; i++)
        victims->items[i].job->is_victim = is_victim;
}

/* An urgent job that loses its claim can preempt again, so it ranks before all running jobs. */
static struct victim victim_of(const struct core *core, struct job *job, uint32_t systems)
{
    return (struct victim){
        .job = job,
        .systems = systems,
        .rank = job_priority(job) + (preemption_is_urgent(core, job) ? JOB_PRIORITIES : 0),
        .loss_us = (__int128)unsaved_us(core, job) * (int64_t)job->state.n_systems,
    };
}

/* Whether the job could run on the system if it were free. */
static bool is_usable(const struct search *search, const struct choice *choice,
                      const struct system *system)
{
    return system->pool == search->pool && system->group->host == choice->host &&
           system->group >= &choice->host->groups[choice->first] &&
           system->group < &choice->host->groups[choice->end] &&
           !system->is_spare && system_is_healthy(system) &&
           lane_choice_has(search->job->entry.choice, system->state.number) &&
           reserved_is_open(system, search->job);
}

static uint32_t usable_of(const struct search *search, const struct choice *choice,
                          const struct job *job)
{
    const struct claim *claim = job->has_claim ? claim_of(search->core, job) : NULL;
    uint32_t count = 0;

    for (uint32_t i = 0; i < job->entry.systems; i++)
        count +=
            is_usable(search, choice,
                      claim ? claim->systems[i] : core_system(search->core, job->state.systems[i]));
    return count;
}

static void add_candidate(const struct search *search, const struct choice *choice, struct job *job,
                          struct victims *found)
{
    if (is_leaving(search, job) || !may_displace(search, job))
        return;
    victims_add(found, victim_of(search->core, job, usable_of(search, choice, job)));
    job->is_victim = true; /* so that it is listed once */
}

/* The candidates in the place, best first. A job without usable systems is one if it holds the
 * host's CPUs or memory. Also counts the systems that need no victim. */
static struct victims find_victims(const struct search *search, struct choice *choice)
{
    struct victims found = { .items = NULL };

    for (size_t i = choice->first; i < choice->end; i++)
        list_foreach (&choice->host->groups[i].systems, link) {
            const struct system *system = CONTAINER_OF(link, struct system, group_link);
            const struct job *holder = holder_of(system);
            bool usable = is_usable(search, choice, system);
            if (!usable && !system->group->cpus)
                continue;
            if (usable && !(holder && holder->is_victim) && is_vacated(search, system))
                choice->systems++;
            if (system->claim)
                add_candidate(search, choice, system->claim->job, &found);
            else
                system_foreach_job (system, job)
                    add_candidate(search, choice, job, &found);
        }
    mark(&found, false);
    victims_sort(&found);
    return found;
}

struct staying {
    const struct search *search;
    int64_t used[LANE_SHARED];
};

static void add_staying(void *userdata, const struct job *job, uint32_t systems, int64_t until_us)
{
    struct staying *staying = userdata;

    (void)until_us;
    if (!is_leaving(staying->search, job))
        group_add_use(staying->used, job, systems);
}

/* How many systems of the group the job could have once all victims are gone. */
static uint32_t room_in(const struct search *search, const struct choice *choice,
                        const struct group *group)
{
    const struct lane_demand demand = entry_demand(&search->job->entry);
    struct staying staying = { .search = search };
    uint32_t systems = 0;

    list_foreach (&group->systems, link) {
        const struct system *system = CONTAINER_OF(link, struct system, group_link);
        systems += is_usable(search, choice, system) && is_vacated(search, system);
    }
    group_each(group, add_staying, &staying);
    return group_limit(group, &demand, staying.used, systems);
}

static bool has_systems(const struct search *search, const struct choice *choice)
{
    const struct pool *pool = search->pool;
    uint32_t wanted = search->job->entry.systems, room = 0;

    if (choice->systems < wanted ||
        !(pool->grouped || pool->counted || pool->shared || choice->host->state.is_fabric))
        return choice->systems >= wanted;
    for (size_t i = choice->first; i < choice->end; i++)
        room += room_in(search, choice, &choice->host->groups[i]);
    return room >= wanted;
}

/* Whether `job` counts against a quota in which the searching job still lacks room. */
static bool uses_short_quota(const struct search *search, const int64_t *shortfall,
                             const struct job *job)
{
    job_foreach_limiting_quota (search->job, quota)
        if (*shortfall++ > 0 && quota_counts(quota, job))
            return true;
    return false;
}

static bool is_enough(const struct search *search, const struct choice *choice)
{
    return !uses_short_quota(search, choice->shortfall, search->job) && has_systems(search, choice);
}

/* How much of the quota the victim frees. A shared GPU is freed by its last job. */
static int64_t freed_in_quota(const struct search *search, const struct job *victim,
                              const struct quota *quota)
{
    struct job *mates[LIMIT_SHARERS];

    for (size_t i = 0, count = sharing_quota_mates(search->core, victim, quota, mates); i < count;
         i++)
        if (!is_leaving(search, mates[i]))
            return 0;
    return quota_need(quota, victim);
}

/* Count the victim in (1) or out (-1). */
static void count_victim(const struct search *search, struct choice *choice,
                         const struct victim *victim, int change)
{
    victim->job->is_victim = change > 0;
    choice->systems += (uint32_t)change * victim->systems;
    struct quota *const *quotas = job_quotas(search->job)->limiting;
    for (size_t i = 0; quotas[i]; i++)
        if (quota_counts(quotas[i], victim->job))
            choice->shortfall[i] -= change * freed_in_quota(search, victim->job, quotas[i]);
}

static void take(const struct search *search, struct choice *choice, struct victim victim)
{
    victims_add(&choice->victims, victim);
    count_victim(search, choice, &victim, 1);
}

/* Drop the victims that later ones made needless, and add up the cost of the rest. */
static void spare_needless(const struct search *search, struct choice *choice)
{
    struct victims *victims = &choice->victims;
    size_t kept = 0;

    for (size_t i = victims->count; i-- > 0;) {
        count_victim(search, choice, &victims->items[i], -1);
        if (!is_enough(search, choice))
            count_victim(search, choice, &victims->items[i], 1);
    }
    for (size_t i = 0; i < victims->count; i++) {
        const struct victim victim = victims->items[i];
        if (!victim.job->is_victim)
            continue;
        victims->items[kept++] = victim;
        choice->loss_us += victim.loss_us;
        choice->rank = victim.rank < choice->rank ? victim.rank : choice->rank;
    }
    victims->count = kept;
}

/* Take victims for systems, then for quota. False if there are not enough. */
static bool choose(const struct search *search, struct choice *choice)
{
    struct victims found = find_victims(search, choice);

    for (size_t i = 0; i < found.count && !has_systems(search, choice); i++)
        take(search, choice, found.items[i]);
    free(found.items);
    for (size_t i = 0; i < search->of_quotas.count; i++) {
        struct job *job = search->of_quotas.items[i].job;
        if (!job->is_victim && uses_short_quota(search, choice->shortfall, job))
            take(search, choice, victim_of(search->core, job, usable_of(search, choice, job)));
    }
    bool enough = is_enough(search, choice);
    if (enough)
        spare_needless(search, choice);
    mark(&choice->victims, false);
    return enough;
}

/* ---- where ---- */

/* Add `left` systems of the group: free ones, then those of stopping jobs, then those of victims.
 * Returns the new length of `systems`. */
static uint32_t add_of_group(const struct search *search, const struct choice *choice,
                             const struct group *group, uint32_t left, struct system **systems,
                             uint32_t count)
{
    for (int round = 0; round < 3; round++)
        list_foreach (&group->systems, link) {
            struct system *system = CONTAINER_OF(link, struct system, group_link);
            const struct job *holder = holder_of(system);
            if (left && round == (holder ? 1 + holder->is_victim : 0) &&
                is_vacated(search, system) && is_usable(search, choice, system)) {
                systems[count++] = system;
                left--;
            }
        }
    return count;
}

/* The systems that the job gets. */
static void pick(const struct search *search, const struct choice *choice, struct system **ret)
{
    const struct lane_demand demand = entry_demand(&search->job->entry);
    const struct group *groups = &choice->host->groups[choice->first];
    size_t group_count = choice->end - choice->first;
    owned(free) struct node_offer *offers = memory_new(group_count * sizeof(*offers));
    bool has_hosts = choice->host->state.is_fabric && fabric_matters(search->pool);
    uint32_t count = 0, left = demand.systems;

    mark(&choice->victims, true);
    for (size_t i = 0; i < group_count; i++) {
        offers[i].room = offers[i].idle = room_in(search, choice, &groups[i]);
        offers[i].taken = has_hosts ? 0 : offers[i].room < left ? offers[i].room : left;
        left -= offers[i].taken;
    }
    if (has_hosts)
        node_offers_accept(offers, group_count, &demand);
    for (size_t i = 0; i < group_count; i++)
        count = add_of_group(search, choice, &groups[i], offers[i].taken, ret, count);
    mark(&choice->victims, false);
    assert(count == search->job->entry.systems);
}

/* The later of `us` and the time by which `job` has stopped. `job` may be NULL. */
static int64_t stopped_by_us(const struct core *core, const struct job *job, int64_t us)
{
    if (!job || !job_has_systems(job))
        return us;
    int64_t end_us =
        is_stopping(job) ? forecast_end(core, job) : later_us(core->now_us, job_grace_us(job));
    return end_us > us ? end_us : us;
}

/* When the job starts on `systems` at the latest. */
static int64_t start_us_of(const struct search *search, const struct choice *choice,
                           struct system *const *systems)
{
    const struct core *core = search->core;
    int64_t us = job_not_before_us(core, search->job);

    us = us > core->now_us ? us : core->now_us;
    for (uint32_t i = 0; i < search->job->entry.systems; i++)
        us = stopped_by_us(core, systems[i]->job, us);
    for (size_t i = 0; i < choice->victims.count; i++)
        us = stopped_by_us(core, choice->victims.items[i].job, us);
    return us;
}

static bool keeps_promises(const struct search *search, const struct choice *choice)
{
    struct system *systems[LIMIT_SYSTEMS];

    pick(search, choice, systems);
    mark(&choice->victims, true);
    int64_t start_us = start_us_of(search, choice, systems);
    bool keeps = promises_allow_place(search->core, search->job, systems, start_us) &&
                 (!search->may_have_victims ||
                  promises_allow_loan(search->core, search->job, start_us));
    mark(&choice->victims, false);
    return keeps;
}

static bool is_better(const struct choice *choice, const struct choice *best)
{
    return !best->host || choice->rank > best->rank ||
           (choice->rank == best->rank && choice->loss_us < best->loss_us);
}

/* Keep `choice` as the new `best`, or free it. */
static void keep_if(bool keep, const struct choice *choice, struct choice *best)
{
    free(keep ? best->victims.items : choice->victims.items);
    if (keep)
        *best = *choice;
}

static void try_place(const struct search *search, struct host *host, size_t first, size_t end,
                      struct choice *best)
{
    struct choice choice = { .host = host, .first = first, .end = end, .rank = UINT32_MAX };

    choice.shortfall = search->scratch;
    for (size_t i = 0; i < job_quotas(search->job)->limiting_count; i++)
        choice.shortfall[i] = search->shortfall[i];
    keep_if(choose(search, &choice) && is_better(&choice, best), &choice, best);
}

static void keep_if_allowed(const struct search *search, const struct choice *choice,
                            struct choice *best)
{
    keep_if(choice->host && is_better(choice, best) && keeps_promises(search, choice), choice, best);
}

static bool is_wide_enough(const struct search *search, const struct group *group)
{
    return group->supply[search->pool - search->core->pools].healthy >= search->job->entry.systems;
}

/* One group is preferred to several if it costs no more. */
static void try_groups(const struct search *search, struct host *host, struct choice *best)
{
    struct choice choice = { .host = NULL };
    size_t end = host->groups->count;

    for (size_t at = 0; at < end && end > 1; at++)
        if (is_wide_enough(search, &host->groups[at]))
            try_place(search, host, at, at + 1, &choice);
    if (end == 1 || !search->job->entry.one_group)
        try_place(search, host, 0, end, &choice);
    keep_if_allowed(search, &choice, best);
}

/* For a job that needs one host, each host of the fabric is a place of its own. */
static void try_fabric(const struct search *search, struct host *fabric, struct choice *best)
{
    const struct lane_demand demand = entry_demand(&search->job->entry);
    size_t step = groups_may_span(fabric, &demand) ? fabric->groups->count : 1;

    for (size_t at = 0; at < fabric->groups->count; at += step) {
        struct choice choice = { .host = NULL };
        if (step > 1 || is_wide_enough(search, &fabric->groups[at]))
            try_place(search, fabric, at, at + step, &choice);
        keep_if_allowed(search, &choice, best);
    }
}

static void try_host(const struct search *search, struct host *host, struct choice *best)
{
    if (!search->may_have_victims && places_host_is_full(search->pool, host, search->job))
        return;
    if (!host_answers(host) ||
        schedule_supply_on(search->core, search->job, host).healthy < search->job->entry.systems)
        return;
    if (host->state.is_fabric && !search->pool->is_slurm)
        try_fabric(search, host, best);
    else
        try_groups(search, host, best);
}

/* False if displacing all candidates would still leave a quota short. */
static bool find_quota_victims(struct search *search)
{
    struct choice all = { .shortfall = search->scratch };
    size_t count;

    for (size_t i = 0; i < job_quotas(search->job)->limiting_count; i++) {
        const struct quota *quota = job_quotas(search->job)->limiting[i];
        search->shortfall[i] = quota_shortfall(search->core, quota, search->job);
        if (!search->is_urgent)
            search->shortfall[i] += quota->stopping;
        all.shortfall[i] = search->shortfall[i];
    }
    if (!uses_short_quota(search, search->shortfall, search->job))
        return true;
    owned(free) struct job **jobs = claims_and_holders(search->core, &count);
    for (size_t i = 0; i < count; i++)
        if (may_displace(search, jobs[i]) && uses_short_quota(search, search->shortfall, jobs[i]))
            take(search, &all, victim_of(search->core, jobs[i], jobs[i]->entry.systems));
    search->of_quotas = all.victims;
    mark(&search->of_quotas, false);
    victims_sort(&search->of_quotas);
    return !uses_short_quota(search, all.shortfall, search->job);
}

struct decision {
    struct victims victims;
    struct system *systems[LIMIT_SYSTEMS];
    int64_t start_us;
};

/* Search all hosts. On success the caller frees `ret->victims.items`. */
static bool decide(const struct core *core, const struct job *job, struct decision *ret)
{
    size_t quota_count = job_quotas(job)->limiting_count;
    owned(free) int64_t *amounts = memory_new((2 * quota_count + 1) * sizeof(*amounts));
    struct search search = { .core = core,
                             .shortfall = amounts,
                             .scratch = amounts + quota_count,
                             .pool = job_pool(core, job),
                             .job = job,
                             .is_urgent = preemption_is_urgent(core, job) };
    struct choice best = { .host = NULL };

    search.may_have_victims = search.is_urgent || may_displace_a_claim(&search);
    if (find_quota_victims(&search))
        for (size_t i = 0; i < core->host_count; i++)
            try_host(&search, core->hosts[i], &best);
    free(search.of_quotas.items);
    if (!best.host)
        return false;
    pick(&search, &best, ret->systems);
    ret->victims = best.victims;
    ret->start_us = start_us_of(&search, &best, ret->systems);
    return search.may_have_victims || promises_allow_loan(core, job, ret->start_us);
}

/* ---- acting on it ---- */

bool preemption_try(struct core *core, struct job *job)
{
    struct decision decision;

    if (!decide(core, job, &decision))
        return false;
    owned(free) struct victim *victims = decision.victims.items;
    owned(free) char *text =
        text_format("for job %llu, which has a higher priority", (unsigned long long)job->state.id);
    forecast_forget(core->forecast);
    quotas_borrow(job);
    for (size_t i = 0; i < decision.victims.count; i++)
        if (victims[i].job->has_claim)
            claim_release(core, victims[i].job);
        else
            attempt_preempt(core, victims[i].job, job->state.id, text);
    /* After the stops, so that the claim is planned from their deadlines. */
    claim_lay(core, job, decision.systems, job->entry.systems);
    for (size_t i = 0; i < decision.victims.count; i++)
        schedule_review(core, victims[i].job); /* one that lost its claim returns to the queue */
    if (decision.start_us == core->now_us)
        claims_start(core, job_pool(core, job));
    return true;
}

static bool would_try(const struct core *core, const struct pool *pool, const struct job *job)
{
    return !pool->stopped && !core->journal_full && schedule_is_current(core, job) &&
           (!job->admitted || preemption_is_urgent(core, job) || !list_is_empty(&core->claims));
}

/* A job that is already stopping holds its CPUs and memory until it has ended, also on systems
 * that this job does not take. */
static bool has_room_now(const struct job *job, const struct group *group)
{
    const struct lane_demand demand = entry_demand(&job->entry);
    int64_t shared[LANE_SHARED], used[LANE_SHARED];

    group_shared(group, shared);
    group_used(group, used);
    for (int what = 0; what < LANE_SHARED; what++)
        if (demand.shared[what] && used[what] + demand.shared[what] > shared[what])
            return false;
    return true;
}

bool preemption_would_start(const struct core *core, struct pool *pool, struct job *job)
{
    struct decision decision;

    if (!would_try(core, pool, job) || !decide(core, job, &decision))
        return false;
    free(decision.victims.items);
    /* Only the scheduler gives free systems to a queued job that is not urgent. */
    bool may_take_free = (!job->admitted || preemption_is_urgent(core, job)) &&
                         quotas_have_room(core, job) &&
                         (!pool->counted || has_room_now(job, decision.systems[0]->group));
    return decision.start_us == core->now_us && (decision.victims.count || may_take_free);
}

uint64_t *preemption_preview(const struct core *core, struct pool *pool, struct job *job,
                             size_t *ret_count)
{
    struct decision decision;

    *ret_count = 0;
    if (!would_try(core, pool, job) || !decide(core, job, &decision))
        return NULL;
    uint64_t *ids = memory_new((decision.victims.count + 1) * sizeof(*ids));
    for (size_t i = 0; i < decision.victims.count; i++)
        if (job_has_systems(decision.victims.items[i].job))
            ids[(*ret_count)++] = decision.victims.items[i].job->state.id;
    free(decision.victims.items);
    return ids;
}
