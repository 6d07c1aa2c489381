#include "core/usage/accounts.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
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

static void account_free(struct account *account)
{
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

struct usage_state {
    Wafer__UsageState message;
    Wafer__UsageState__Part parts[PRIORITY_LEVELS], *part_list[PRIORITY_LEVELS];
};

static void usage_state(const struct account *account, const struct account_day *day,
                        struct usage_state *state)
{
    Wafer__UsageState *ret = &state->message;

    *ret = (Wafer__UsageState)WAFER__USAGE_STATE__INIT;
    ret->project = account->project;
    ret->uid = account->uid;
    ret->pool = account->pool;
    ret->day = day->day;
    ret->system_us = day->system_us;
    ret->cost_micro = day->cost_micro;
    if (day->failures)
        SET(ret, failures, day->failures);
    ret->parts = state->part_list;
    for (unsigned level = 0; level < PRIORITY_LEVELS; level++) {
        if (!day->parts[level].system_us && !day->parts[level].cost_micro)
            continue;
        Wafer__UsageState__Part *part = ret->parts[ret->n_parts++] = &state->parts[level];
        wafer__usage_state__part__init(part);
        part->level = level;
        part->system_us = day->parts[level].system_us;
        part->cost_micro = day->parts[level].cost_micro;
    }
}

/* After each change of a day. */
static void rehash(struct core *core, struct account *account, struct account_day *day)
{
    struct usage_state state;

    if (day->system_us > account->most_day_us)
        account->most_day_us = day->system_us;
    usage_state(account, day, &state);
    hash_replace(core, &day->hash, &state.message.base);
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

    while (account->days[old].day < first)
        hash_replace(core, &account->days[old++].hash, NULL);
    account->day_count -= old;
    memmove(account->days, account->days + old, account->day_count * sizeof(*account->days));
}

static bool is_failure(const Wafer__JobState *next)
{
    enum failure_class class = next->has_cause ? failure_class(next->cause) : FAILURE_NONE;

    return (class == FAILURE_SYSTEM || class == FAILURE_NETWORK) &&
           next->cause != WAFER__CAUSE__LAUNCH_REFUSED;
}

/* Since when the current attempt has had the job's priority. */
static int64_t priority_since_us(const struct job *job)
{
    int64_t since_us = job_used(&job->state)->priority_since_us;

    return since_us > job->state.granted_us ? since_us : job->state.granted_us;
}

struct charge {
    int64_t from_us, until_us, cost_micro;
    bool is_part; /* charge the day's entry for the job's priority, and not the day's total */
    bool is_failure;
};

static void add_charge(struct core *core, const struct job *job, struct charge charge)
{
    int64_t from_us = charge.from_us, until_us = charge.until_us, cost_micro = charge.cost_micro;
    struct account *account = account_get(core, project_of(job), job->state.uid, pool_of(core, job));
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
        struct day_part *part = &day->parts[job->level];
        *(charge.is_part ? &part->system_us : &day->system_us) += job_system_us(job, end_us - start_us);
        *(charge.is_part ? &part->cost_micro : &day->cost_micro) += part_micro;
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

    if (!job || !job_has_systems(job) || job->level == priority_level(PRIORITY_DEFAULT))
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

    day->system_us = state->system_us;
    day->cost_micro = state->cost_micro;
    day->failures = state->has_failures ? state->failures : 0;
    for (size_t i = 0; i < state->n_parts; i++)
        if (state->parts[i]->level < PRIORITY_LEVELS)
            day->parts[state->parts[i]->level] =
                (struct day_part){ state->parts[i]->system_us, state->parts[i]->cost_micro };
    rehash(core, account, day);
}

int accounts_save(const struct core *core, account_emit_fn emit, void *userdata)
{
    size_t cursor = 0;

    for (struct account *account; (account = map_next(&core->accounts, &cursor));)
        for (; account; account = account->next)
            for (size_t i = 0; i < account->day_count; i++) {
                struct usage_state state;
                usage_state(account, &account->days[i], &state);
                int r = emit(userdata, &state.message);
                if (r != 0)
                    return r;
            }
    return 0;
}

/* ---- questions ---- */

static void add_attempt(const struct core *core, const struct job *job, int64_t since_us,
                        struct account_sum *sum)
{
    int64_t from_us = job->state.granted_us > since_us ? job->state.granted_us : since_us;
    int64_t until_us = job_held_until_us(job, core->now_us);
    int64_t held_us = until_us - job->state.granted_us;

    if (held_us <= 0 || from_us >= until_us)
        return;
    sum->system_us += job_system_us(job, until_us - from_us);
    sum->cost_micro += (__int128)attempt_cost(core, job, until_us) * (until_us - from_us) / held_us;
}

/* What those who have systems now have used since then. */
static void add_running(const struct core *core, const struct account *account, int64_t since_us,
                        struct account_sum *sum)
{
    list_foreach (&account->holders, link)
        add_attempt(core, CONTAINER_OF(link, struct job, parked_link), since_us, sum);
}

/* Add the use at these priorities, which exclude p2, from the day `first` on. */
static void add_parts(const struct core *core, const struct account *account, unsigned levels,
                      int64_t first, struct account_sum *sum)
{
    for (unsigned level = 0; level < PRIORITY_LEVELS; level++) {
        if (!(levels & 1U << level))
            continue;
        for (size_t i = account->day_count; i-- > 0 && account->days[i].day >= first;) {
            sum->system_us += account->days[i].parts[level].system_us;
            sum->cost_micro += account->days[i].parts[level].cost_micro;
        }
    }
    list_foreach (&account->holders, link) {
        const struct job *job = CONTAINER_OF(link, struct job, parked_link);
        int64_t since_us = priority_since_us(job);
        if (levels & 1U << job->level)
            add_attempt(core, job, since_us > first * DAY_US ? since_us : first * DAY_US, sum);
    }
}

static bool is_meant(const struct core *core, const struct account *account,
                     const struct account_filter *filter)
{
    if ((filter->project && strcmp(filter->project, account->project) != 0) ||
        (filter->pool && strcmp(filter->pool, account->pool) != 0) ||
        (filter->pools_of && !quota_counts_pool(filter->pools_of, account->pool)) ||
        (filter->of_user && filter->uid != account->uid) ||
        (filter->only && !quota_only_has_pool(filter->only, account->pool)))
        return false;
    const struct pool *pool = filter->currency ? core_pool(core, account->pool) : NULL;
    return !filter->currency || (pool && strcmp(pool->currency, filter->currency) == 0);
}

/* An attempt may turn out to have ended before its part was charged, so the result is at least 0. */
static void subtract(struct account_sum *sum, const struct account_sum *part)
{
    sum->system_us = sum->system_us > part->system_us ? sum->system_us - part->system_us : 0;
    sum->cost_micro = sum->cost_micro > part->cost_micro ? sum->cost_micro - part->cost_micro : 0;
}

struct account_sum accounts_sum(const struct core *core, const struct account_filter *filter,
                                int64_t since_us)
{
    struct account_sum sum = { 0, 0, 0, 0 }, parts = sum;
    int64_t first = day_of(since_us);
    unsigned levels = filter->only ? filter->only->levels : 0;
    /* With p2, the result is the total less the parts of the other priorities. */
    bool has_remainder = levels & 1U << priority_level(PRIORITY_DEFAULT);
    size_t cursor = 0;

    for (struct account *account; (account = map_next(&core->accounts, &cursor));)
        for (; account; account = account->next) {
            if (!is_meant(core, account, filter))
                continue;
            for (size_t i = account->day_count; i-- > 0 && account->days[i].day >= first;) {
                sum.system_us += account->days[i].system_us;
                sum.cost_micro += account->days[i].cost_micro;
                sum.failures += account->days[i].failures;
            }
            add_running(core, account, first * DAY_US, &sum);
            sum.systems += account->systems;
            if (levels)
                add_parts(core, account, has_remainder ? ~levels : levels, first, &parts);
        }
    if (levels && !has_remainder)
        return parts;
    if (levels)
        subtract(&sum, &parts);
    return sum;
}

struct account_sum account_between(const struct core *core, const struct account *account,
                                   int64_t since_us, int64_t until_us)
{
    struct account_sum sum = { 0, 0, 0, 0 }, later = sum;

    add_running(core, account, since_us, &sum);
    add_running(core, account, until_us, &later);
    sum.system_us -= later.system_us;
    sum.cost_micro -= later.cost_micro;
    for (size_t i = account->day_count; i-- > 0 && account->days[i].day >= day_of(since_us);)
        if (account->days[i].day * DAY_US < until_us) {
            sum.system_us += account->days[i].system_us;
            sum.cost_micro += account->days[i].cost_micro;
        }
    return sum;
}

struct account_sum account_at_level(const struct core *core, const struct account *account,
                                    unsigned level, int64_t since_us, int64_t until_us)
{
    bool is_remainder = level == priority_level(PRIORITY_DEFAULT);
    unsigned levels = is_remainder ? ~(1U << level) : 1U << level;
    struct account_sum parts = { 0, 0, 0, 0 }, later = parts;

    add_parts(core, account, levels, day_of(since_us), &parts);
    if (until_us < core->now_us)
        add_parts(core, account, levels, day_of(until_us), &later);
    subtract(&parts, &later);
    if (!is_remainder)
        return parts;
    struct account_sum sum = account_between(core, account, since_us, until_us);
    subtract(&sum, &parts);
    return sum;
}

int64_t account_running_us(const struct core *core, const struct account *account)
{
    struct account_sum running = { 0, 0, 0, 0 };

    add_running(core, account, INT64_MIN, &running);
    return (int64_t)running.system_us;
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
