#include "core/usage/accounts.h"

#include <assert.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "core/attempt/attempts.h"
#include "core/attempt/storing.h"
#include "core/fallback/waiters.h"
#include "core/state/state.h"

/* ---- accounts ---- */

static uint64_t slot_of(const char *project, uid_t uid, const char *pool)
{
    uint64_t words[] = { hash64(project, strlen(project)), hash64(pool, strlen(pool)), uid };

    return hash64(words, sizeof(words)) & UINT64_MAX >> 1;
}

static struct account *account_get(struct core *core, const char *project, uid_t uid,
                                   const char *pool)
{
    uint64_t slot = slot_of(project, uid, pool);
    struct account *first = map_get(&core->accounts, slot);

    for (struct account *account = first; account; account = account->next)
        if (account->uid == uid && strcmp(account->project, project) == 0 &&
            strcmp(account->pool, pool) == 0)
            return account;
    struct account *account = NEW(struct account);
    account->project = text_copy(project);
    account->project_hash = hash64(project, strlen(project));
    account->pool = text_copy(pool);
    account->uid = uid;
    account->share = SCORE_ONE; /* who has used nothing */
    account->next = first;
    list_init(&account->holders);
    map_put(&core->accounts, slot, account);
    return account;
}

static void day_done(struct account_day *day)
{
    for (size_t i = 0; i < day->part_count; i++)
        free(day->parts[i].qos);
    free(day->parts);
}

static void account_free(struct account *account)
{
    for (size_t i = 0; i < account->day_count; i++)
        day_done(&account->days[i]);
    free(account->project);
    free(account->pool);
    free(account->days);
    free(account);
}

/* One that nothing is known of is not kept. */
static void account_drop(struct core *core, struct account *account)
{
    if (account->jobs || account->day_count)
        return;
    uint64_t slot = slot_of(account->project, account->uid, account->pool);
    struct account *first = map_get(&core->accounts, slot);
    if (first == account && !account->next) {
        map_remove(&core->accounts, slot);
    } else if (first == account) {
        map_put(&core->accounts, slot, account->next);
    } else {
        while (first->next != account)
            first = first->next;
        first->next = account->next;
    }
    account_free(account);
}

void accounts_free(struct core *core)
{
    size_t cursor = 0;

    for (struct account *account; (account = map_next(&core->accounts, &cursor));)
        for (struct account *next; account; account = next) {
            next = account->next;
            account_free(account);
        }
    map_done(&core->accounts);
}

/* ---- jobs ---- */

static const char *project_of(const struct job *job)
{
    const char *project = job->spec->message ? job->spec->message->project : NULL;

    return project ? project : "";
}

/* That of its systems, or that it waits for. */
static const char *pool_of(const struct core *core, const struct job *job)
{
    return job->state.n_systems ? core_system(core, job->state.systems[0])->state.pool
                                : job_queue(job);
}

void account_join(struct core *core, struct job *job)
{
    job->account = account_get(core, project_of(job), job->state.uid, pool_of(core, job));
    if (!job->account->jobs++)
        quotas_join(core, job->account);
    quotas_assign(core, job);
    if (!job->state.n_systems)
        return;
    list_push_tail(&job->account->holders, &job->parked_link);
    job->account->systems += job_held_count(job);
}

void account_leave(struct core *core, struct job *job)
{
    struct account *account = TAKE(job->account);

    if (job->state.n_systems) {
        list_remove(&job->parked_link);
        account->systems -= job_held_count(job);
    }
    if (!--account->jobs)
        quotas_leave(core, account);
    account_drop(core, account);
}

/* ---- days ---- */

/* NULL if they are all 0. */
static Wafer__ResourceTimes *times_of(const int64_t use[static RESOURCES], Wafer__ResourceTimes *ret)
{
    wafer__resource_times__init(ret);
    ret->node_us = use[RESOURCE_NODES];
    ret->gpu_us = use[RESOURCE_GPUS];
    ret->cpu_us = use[RESOURCE_CPUS];
    ret->memory_us = use[RESOURCE_MEMORY];
    ret->job_us = use[RESOURCE_JOBS];
    return ret->job_us ? ret : NULL;
}

static void load_use(int64_t use[static RESOURCES], int64_t system_us, int64_t cost_micro,
                     const Wafer__ResourceTimes *times)
{
    use[RESOURCE_SYSTEMS] = system_us;
    use[RESOURCE_COST] = cost_micro;
    if (!times)
        return;
    use[RESOURCE_NODES] = times->node_us;
    use[RESOURCE_GPUS] = times->gpu_us;
    use[RESOURCE_CPUS] = times->cpu_us;
    use[RESOURCE_MEMORY] = times->memory_us;
    use[RESOURCE_JOBS] = times->job_us;
}

struct usage_state {
    Wafer__UsageState message;
    Wafer__ResourceTimes times;
    struct part_state {
        Wafer__UsageState__Part message;
        Wafer__ResourceTimes times;
    } *parts;
};

static void usage_state_donep(struct usage_state *state)
{
    free(state->message.parts);
    free(state->parts);
}

static void usage_state(const struct account *account, const struct account_day *day,
                        struct usage_state *state)
{
    Wafer__UsageState *ret = &state->message;

    *ret = (Wafer__UsageState)WAFER__USAGE_STATE__INIT;
    ret->project = account->project;
    ret->uid = account->uid;
    ret->pool = account->pool;
    ret->day = day->day;
    ret->system_us = day->use[RESOURCE_SYSTEMS];
    ret->cost_micro = day->use[RESOURCE_COST];
    ret->times = times_of(day->use, &state->times);
    if (day->failures)
        SET(ret, failures, day->failures);
    if (!day->part_count)
        return;
    state->parts = memory_new(day->part_count * sizeof(*state->parts));
    ret->parts = memory_new(day->part_count * sizeof(*ret->parts));
    for (size_t i = 0; i < day->part_count; i++) {
        const int64_t *use = day->parts[i].use;
        if (!use[RESOURCE_SYSTEMS] && !use[RESOURCE_COST] && !use[RESOURCE_JOBS])
            continue;
        Wafer__UsageState__Part *part = ret->parts[ret->n_parts++] = &state->parts[i].message;
        wafer__usage_state__part__init(part);
        part->level = day->parts[i].level;
        part->qos = day->parts[i].qos;
        part->system_us = use[RESOURCE_SYSTEMS];
        part->cost_micro = use[RESOURCE_COST];
        part->times = times_of(use, &state->parts[i].times);
    }
}

/* After each change of a day. */
static void rehash(struct core *core, struct account *account, struct account_day *day)
{
    owned(usage_state_done) struct usage_state state = {};

    if (day->day < account->past.today)
        account->past.half_life_us = 0;
    usage_state(account, day, &state);
    hash_replace(core, &day->hash, &state.message.base);
}

static struct day_part *part_get(struct account_day *day, unsigned level, const char *qos)
{
    size_t at = 0;
    int order = 1;

    while (at < day->part_count && (order = (int)day->parts[at].level - (int)level
                                                ?: strcmp(day->parts[at].qos ?: "", qos ?: "")) < 0)
        at++;
    if (order == 0)
        return &day->parts[at];
    day->parts = memory_resize(day->parts, day->part_count + 1, sizeof(*day->parts));
    memmove(&day->parts[at + 1], &day->parts[at], (day->part_count++ - at) * sizeof(*day->parts));
    day->parts[at] = (struct day_part){ .level = level, .qos = text_copy(qos) };
    return &day->parts[at];
}

/* The days of an account rise; nearly always it is the last. */
static struct account_day *day_get(struct account *account, int64_t number)
{
    size_t at = account->day_count;

    while (at > 0 && account->days[at - 1].day > number)
        at--;
    if (at > 0 && account->days[at - 1].day == number)
        return &account->days[at - 1];
    ARRAY_RESERVE(account->days, account->day_count, account->day_capacity);
    memmove(&account->days[at + 1], &account->days[at],
            (account->day_count - at) * sizeof(*account->days));
    account->day_count++;
    account->days[at] = (struct account_day){ .day = number };
    return &account->days[at];
}

static void forget_old(struct core *core, struct account *account)
{
    int64_t first = account->days[account->day_count - 1].day - ACCOUNT_DAYS + 1;
    size_t old = 0;

    for (; account->days[old].day < first; old++) {
        hash_replace(core, &account->days[old].hash, NULL);
        day_done(&account->days[old]);
    }
    account->day_count -= old;
    memmove(account->days, account->days + old, account->day_count * sizeof(*account->days));
}

static bool is_failure(const Wafer__JobState *next)
{
    enum failure_class class = next->has_cause ? failure_class(next->cause) : FAILURE_NONE;

    return (class == FAILURE_SYSTEM || class == FAILURE_NETWORK) &&
           next->cause != WAFER__CAUSE__LAUNCH_REFUSED;
}

/* The class that the job is charged to. Only records decide it. */
static struct job_class charged_class(const struct job *job)
{
    const char *qos = job_stored_qos(job);

    return (struct job_class){ job_priority(job), qos && strcasecmp(qos, "normal") != 0 ? qos : NULL };
}

static bool is_remainder(struct job_class class)
{
    return !class.qos && priority_level(class.priority) == priority_level(PRIORITY_DEFAULT);
}

/* What the running job uses of a resource other than cost in `span_us`. */
static int64_t use_in(const struct job *job, enum resource resource, int64_t span_us)
{
    if (resource == RESOURCE_SYSTEMS)
        return job_system_us(job, span_us);
    if (!job_used(&job->state)->has_nodes)
        return 0;
    const struct demand demand = demand_of_job(job, (uint32_t)job->state.n_systems);
    return demand_use(&demand, resource, span_us);
}

/* Since when the current attempt has had the job's class. */
static int64_t priority_since_us(const struct job *job)
{
    int64_t since_us = job_used(&job->state)->priority_since_us;

    return since_us > job->state.granted_us ? since_us : job->state.granted_us;
}

/* A request is not limited by the hosts, so a day may hold more than 64 bits. */
static void add_use(int64_t *sum, int64_t use)
{
    if (ckd_add(sum, *sum, use))
        *sum = NO_LIMIT;
}

struct charge {
    int64_t from_us, until_us, cost_micro;
    bool is_part; /* charge the day's entry for the job's class, and not the day's total */
    bool is_failure;
};

static void add_charge(struct core *core, const struct job *job, struct charge charge)
{
    int64_t from_us = charge.from_us, until_us = charge.until_us, cost_micro = charge.cost_micro;
    struct account *account = account_get(core, project_of(job), job->state.uid, pool_of(core, job));
    const struct job_class class = charged_class(job);
    int64_t held_us = until_us - from_us, charged_micro = 0;
    int64_t last = day_of(until_us - 1), first = day_of(from_us);
    if (first < last - ACCOUNT_DAYS)
        first = last - ACCOUNT_DAYS;
    for (int64_t number = first; number <= last; number++) {
        int64_t start_us = number == first ? from_us : number * DAY_US;
        int64_t end_us = number == last ? until_us : (number + 1) * DAY_US;
        struct account_day *day = day_get(account, number);
        /* What is over from rounding goes to the last day. */
        int64_t part_micro = number == last
                                 ? cost_micro - charged_micro
                                 : (int64_t)((__int128)cost_micro * (end_us - start_us) / held_us);
        charged_micro += part_micro;
        int64_t *use = charge.is_part ? part_get(day, priority_level(class.priority), class.qos)->use
                                      : day->use;
        for (enum resource resource = 0; resource < RESOURCES; resource++)
            add_use(&use[resource], resource == RESOURCE_COST
                                        ? part_micro
                                        : use_in(job, resource, end_us - start_us));
        day->failures += number == last && charge.is_failure;
        rehash(core, account, day);
    }
    forget_old(core, account);
}

static int64_t added_cost_micro(const struct job *job, const Wafer__JobState *next)
{
    return job_used(next)->cost_micro - job_used(&job->state)->cost_micro;
}

void account_complete(const struct core *core, Wafer__Record *record)
{
    const Wafer__JobState *next = record->job_state;
    const struct job *job = core_job(core, next->id);

    if (!job || !job_has_systems(job) || is_remainder(charged_class(job)))
        return;
    if (!job_state_has_systems(next->state))
        SET(record, priority_charge_micro, added_cost_micro(job, next));
    else if (job_used(next)->priority_since_us > priority_since_us(job))
        SET(record, priority_charge_micro, attempt_cost(core, job, record->time_us));
}

void account_charge(struct core *core, const struct job *job, const Wafer__Record *record)
{
    const Wafer__JobState *next = record->job_state;
    int64_t until_us = record->attempt ? record->attempt->ended_us : record->time_us;
    bool ends = !job_state_has_systems(next->state);

    if (!job_has_systems(job) || (!ends && !record->has_priority_charge_micro))
        return;
    if (until_us < core->now_us)
        job_foreach_quota (job, quota)
            meter_lower(core, quota);
    until_us = job_held_until_us(job, until_us);
    int64_t granted_us = job->state.granted_us, since_us = priority_since_us(job);
    if (!job->state.has_granted_us || until_us <= granted_us)
        return;
    if (ends)
        add_charge(core, job, (struct charge){ granted_us, until_us, added_cost_micro(job, next),
                                               .is_failure = is_failure(next) });
    if (record->has_priority_charge_micro && since_us < until_us) {
        __int128 cost_micro = (__int128)record->priority_charge_micro * (until_us - since_us) /
                              (until_us - granted_us);
        add_charge(core, job, (struct charge){ since_us, until_us, (int64_t)cost_micro, .is_part = true });
    }
}

void account_load(struct core *core, const Wafer__UsageState *state)
{
    struct account *account = account_get(core, state->project, state->uid, state->pool);
    struct account_day *day = day_get(account, state->day);

    load_use(day->use, state->system_us, state->cost_micro, state->times);
    day->failures = state->has_failures ? state->failures : 0;
    for (size_t i = 0; i < state->n_parts; i++) {
        const Wafer__UsageState__Part *part = state->parts[i];
        if (part->level < PRIORITY_LEVELS)
            load_use(part_get(day, part->level, part->qos)->use, part->system_us, part->cost_micro,
                     part->times);
    }
    rehash(core, account, day);
}

int accounts_save(const struct core *core, account_emit_fn emit, void *userdata)
{
    size_t cursor = 0;

    for (struct account *account; (account = map_next(&core->accounts, &cursor));)
        for (; account; account = account->next)
            for (size_t i = 0; i < account->day_count; i++) {
                owned(usage_state_done) struct usage_state state = {};
                usage_state(account, &account->days[i], &state);
                int r = emit(userdata, &state.message);
                if (r != 0)
                    return r;
            }
    return 0;
}

/* ---- questions ---- */

/* What the running attempt has used since then. */
static __int128 attempt_use(const struct core *core, const struct job *job, enum resource resource,
                            int64_t since_us)
{
    int64_t from_us = job->state.granted_us > since_us ? job->state.granted_us : since_us;
    int64_t until_us = job_held_until_us(job, core->now_us);
    int64_t held_us = until_us - job->state.granted_us;

    if (held_us <= 0 || from_us >= until_us)
        return 0;
    if (resource != RESOURCE_COST)
        return use_in(job, resource, until_us - from_us);
    return (__int128)attempt_cost(core, job, until_us) * (until_us - from_us) / held_us;
}

int64_t account_running_us(const struct core *core, const struct account *account)
{
    __int128 sum_us = 0;

    list_foreach (&account->holders, link)
        sum_us += attempt_use(core, CONTAINER_OF(link, struct job, parked_link), RESOURCE_SYSTEMS,
                              INT64_MIN);
    return (int64_t)sum_us;
}

/* If `only` has the remainder, the result is the total less the parts that it lacks. Otherwise it is
 * the sum of the parts that it has. */
static __int128 account_use(const struct core *core, const struct account *account,
                            const struct quota_only *only, enum resource resource, int64_t since_us,
                            int64_t until_us)
{
    bool has_all = !only || (!only->levels && !only->qos.count);
    bool has_remainder =
        has_all || quota_only_has_class(only, (struct job_class){ PRIORITY_DEFAULT, NULL });
    __int128 total = 0, parts = 0;

    for (size_t i = account->day_count; i-- > 0 && account->days[i].day >= day_of(since_us);) {
        const struct account_day *day = &account->days[i];
        if (day->day * DAY_US >= until_us)
            continue;
        total += day->use[resource];
        for (size_t n = 0; !has_all && n < day->part_count; n++) {
            const struct job_class class = { priority_of_level(day->parts[n].level),
                                             day->parts[n].qos };
            if (quota_only_has_class(only, class) != has_remainder)
                parts += day->parts[n].use[resource];
        }
    }
    list_foreach (&account->holders, link) {
        const struct job *job = CONTAINER_OF(link, struct job, parked_link);
        int64_t class_since_us = priority_since_us(job);
        total += attempt_use(core, job, resource, since_us) - attempt_use(core, job, resource, until_us);
        if (!has_all && quota_only_has_class(only, charged_class(job)) != has_remainder)
            parts += attempt_use(core, job, resource, max_i64(class_since_us, since_us)) -
                     attempt_use(core, job, resource, max_i64(class_since_us, until_us));
    }
    /* An attempt may turn out to have ended before its part was charged. */
    return !has_remainder ? parts : total > parts ? total - parts : 0;
}

static bool is_meant(const struct account *account, const struct account_filter *filter)
{
    return (!filter->of_user || filter->uid == account->uid) &&
           (!filter->project || strcmp(filter->project, account->project) == 0) &&
           (!filter->pool || strcmp(filter->pool, account->pool) == 0) &&
           (!filter->pools || names_allow(filter->pools, account->pool)) &&
           (!filter->only || (names_allow(&filter->only->pools, account->pool) &&
                              names_allow(&filter->only->projects, account->project)));
}

__int128 accounts_use(const struct core *core, const struct account_filter *filter,
                      enum resource resource, int64_t since_us)
{
    __int128 sum = 0;
    size_t cursor = 0;

    for (struct account *account; (account = map_next(&core->accounts, &cursor));)
        for (; account; account = account->next)
            if (is_meant(account, filter))
                sum += account_use(core, account, filter->only, resource, day_of(since_us) * DAY_US,
                                   INT64_MAX);
    return sum;
}

struct account_sum accounts_sum(const struct core *core, const struct account_filter *filter,
                                int64_t since_us)
{
    struct account_sum sum = { .system_us = accounts_use(core, filter, RESOURCE_SYSTEMS, since_us),
                               .cost_micro = accounts_use(core, filter, RESOURCE_COST, since_us) };
    size_t cursor = 0;

    for (struct account *account; (account = map_next(&core->accounts, &cursor));)
        for (; account; account = account->next) {
            if (!is_meant(account, filter))
                continue;
            for (size_t i = account->day_count; i-- > 0 && account->days[i].day >= day_of(since_us);)
                sum.failures += account->days[i].failures;
            sum.systems += account->systems;
        }
    return sum;
}

struct account_sum account_between(const struct core *core, const struct account *account,
                                   const struct quota_only *only, int64_t since_us,
                                   int64_t until_us)
{
    return (struct account_sum){
        .system_us = account_use(core, account, only, RESOURCE_SYSTEMS, since_us, until_us),
        .cost_micro = account_use(core, account, only, RESOURCE_COST, since_us, until_us),
    };
}

void accounts_check(const struct core *core)
{
    size_t cursor = 0, jobs = 0;

    for (struct account *account; (account = map_next(&core->accounts, &cursor));)
        for (; account; account = account->next) {
            uint64_t systems = 0;
            list_foreach (&account->holders, link) {
                const struct job *job = CONTAINER_OF(link, struct job, parked_link);
                assert(job->account == account && job_has_systems(job));
                systems += job_held_count(job);
            }
            assert(systems == account->systems);
            assert(account->jobs || account->day_count);
            for (size_t i = 1; i < account->day_count; i++)
                assert(account->days[i - 1].day < account->days[i].day);
            jobs += account->jobs;
        }
    cursor = 0;
    for (const struct job *job; (job = ids_next(&core->jobs, &cursor));)
        jobs -= waiters_place_of(core, job->state.id) != NULL;
    assert(jobs == ids_count(&core->jobs));
}
