#include "core/usage/quotas.h"

#include <assert.h>
#include <stdlib.h>

#include "base/memory.h"
#include "core/attempt/storing.h"
#include "core/placement/claims.h"
#include "core/placement/schedule.h"
#include "core/placement/sharing.h"
#include "core/fallback/second_place.h"
#include "core/state/state.h"
#include "core/usage/meters.h"

bool quota_counts(const struct quota *quota, const struct job *job)
{
    job_foreach_quota (job, own)
        if (own == quota)
            return true;
    return false;
}

int64_t quota_need_with(const struct quota *quota, const struct job *job, uint32_t systems)
{
    const struct limit *limit = quota->limit;

    if (limit_is(limit, MEASURE_HELD, RESOURCE_SYSTEMS))
        return systems;
    if (limit_is_metered(limit))
        return 0;
    const struct demand demand = demand_of_job(job, systems);
    int64_t need = demand_amount(&demand, limit, job_quota_limit_us(job));
    /* A job may be older than the limit, and have no time limit. Sums must not overflow. */
    return limit->measure == MEASURE_HELD_HOURS && need > limit->most ? limit->most + 1 : need;
}

int64_t quota_need(const struct quota *quota, const struct job *job)
{
    return quota_need_with(quota, job, job->entry.systems);
}

int64_t quota_rate(const struct quota *quota, const struct job *job)
{
    if (quota->limit->measure != MEASURE_USED)
        return 0;
    const struct demand demand = demand_of_job(job, job->entry.systems);
    return demand_use(&demand, quota->limit->resource, HOUR_US);
}

static bool has_spent_quota(const struct job *job)
{
    job_foreach_limiting_quota (job, quota)
        if (quota->meter.is_spent)
            return true;
    return false;
}

static struct job *parked_job(struct list *link)
{
    return CONTAINER_OF(link, struct job, parked_link);
}

/* ---- what they use ---- */

static bool is_pending(const struct job *job)
{
    return job->state.state == WAFER__JOB__STATE__PENDING ||
           job->state.state == WAFER__JOB__STATE__HELD;
}

bool quota_keeps(const struct quota *quota, int64_t need)
{
    return quota->used + need > quota_capacity(quota);
}

/* It may have too little room for all that wait with the scheduler. */
static bool may_be_exceeded(const struct quota *quota)
{
    return !list_is_empty(&quota->waiting) &&
           (quota->meter.is_spent || quota_keeps(quota, quota->admitted + quota->barred));
}

/* There may be room for those that are parked, or too little for those that are not. */
void quota_reopen(struct core *core, struct quota *quota)
{
    if ((may_be_exceeded(quota) || !list_is_empty(&quota->parked)) &&
        list_is_empty(&quota->open_link))
        list_push_tail(&core->open_quotas, &quota->open_link);
}

static void reopen(void *core, struct quota *quota)
{
    quota_reopen(core, quota);
}

void quotas_reopen(struct core *core)
{
    quotas_each(core, reopen, core);
}

bool quotas_limit(const struct job *job)
{
    return job_quotas(job)->limiting_count > 0;
}

bool quotas_let_back(const struct job *job, uint32_t more)
{
    job_foreach_limiting_quota (job, quota) {
        bool is_awaited =
            !list_is_empty(&quota->parked) && job_comes_before(parked_job(quota->parked.next), job);
        int64_t added =
            quota_need_with(quota, job, job->entry.systems + more) - quota_need(quota, job);
        if (quota_keeps(quota, added) || is_awaited)
            return false;
    }
    return !has_spent_quota(job);
}

/* Count a running job in (1) or out (-1). A shared GPU is used while any of the quota's jobs holds
 * it, and it is stopping while all of them are. The other jobs with an id below `counted_below` are
 * already counted. */
static void count_running(struct core *core, struct quota *quota, const struct job *job, int change,
                          uint64_t counted_below)
{
    struct job *mates[LIMIT_SHARERS + 1];
    int64_t used = quota_need(quota, job);
    int64_t stopping = job->state.state == WAFER__JOB__STATE__STOPPING ? used : 0;
    size_t count = sharing_quota_mates(core, job, quota, mates), stopping_mates = 0;

    while (count && mates[count - 1]->state.id >= counted_below)
        count--;
    for (size_t i = 0; i < count; i++)
        stopping_mates += mates[i]->state.state == WAFER__JOB__STATE__STOPPING;
    if (count) {
        used = 0;
        stopping = stopping_mates == count ? stopping - 1 : 0;
    }
    quota->used += change * used;
    quota->used_by_running += change * used;
    quota->stopping += change * stopping;
    quota->running += change;
    quota->rate += change * quota_rate(quota, job);
    if (change > 0) {
        quota_reopen(core, quota); /* in a replay it need not have been admitted */
        meter_follow(core, quota);
    }
}

static void count_job(struct core *core, struct job *job, int change, uint64_t counted_below)
{
    bool holds = job_holds_systems(job), waits = is_pending(job);

    job_quotas(job)->pending += (uint64_t)(change * waits);
    job_quotas(job)->running += (uint64_t)(change * holds);
    job_foreach_quota (job, quota) {
        if (holds && quota->limit->measure != MEASURE_WAITING)
            count_running(core, quota, job, change, counted_below);
        else if (waits && !limit_delays(quota->limit))
            quota->used +=
                change * quota_need_with(quota, job, demand_systems_in(job, job_queue(job)));
    }
}

void quotas_count(struct core *core, struct job *job, int change)
{
    count_job(core, job, change, UINT64_MAX);
}

/* All jobs get their quotas first, because a job on a shared GPU looks at those of the others. */
void quotas_recount(struct core *core)
{
    size_t cursor = 0;

    for (struct job *job; (job = ids_next(&core->jobs, &cursor));)
        quotas_assign(core, job);
    cursor = 0;
    for (struct job *job; (job = ids_next(&core->jobs, &cursor));)
        count_job(core, job, 1, job->state.id);
}

void quotas_opened(struct core *core, const struct job *job)
{
    job_foreach_limiting_quota (job, quota)
        quota_reopen(core, quota);
}

/* ---- who waits with the scheduler ---- */

static struct job *waiting_job(struct list *link)
{
    return CONTAINER_OF(link, struct quota_seat, link)->job;
}

bool quota_is_full(const struct quota *quota, const struct job *job)
{
    bool displaces = !list_is_empty(&quota->waiting) &&
                     job_comes_before(job, waiting_job(quota->waiting.previous));

    return quota->meter.is_spent || quota_keeps(quota, quota->narrowest) ||
           (!displaces && quota_keeps(quota, quota->admitted + (quota->narrowest > 0)));
}

static int64_t claimed_by_others(const struct core *core, const struct quota *quota,
                                  const struct job *job)
{
    int64_t amount = quota->moving;

    list_foreach (&core->claims, link) {
        const struct claim *claim = CONTAINER_OF(link, struct claim, link);
        if (claim->job != job && !claim->job->is_second_place && quota_counts(quota, claim->job))
            amount += quota_need_with(quota, claim->job, claim->count);
    }
    return amount;
}

bool quotas_have_room(const struct core *core, const struct job *job)
{
    job_foreach_limiting_quota (job, quota) {
        int64_t claimed = job->has_claim ? 0 : claimed_by_others(core, quota, job);
        if (quota_keeps(quota, claimed + quota_need(quota, job)))
            return false;
    }
    return !has_spent_quota(job);
}

bool quotas_allow_sharing(const struct job *job, const struct system *system)
{
    job_foreach_limiting_quota (job, quota) {
        bool is_held = false;
        for (size_t at = 0; at < system->sharer_count; at++)
            is_held |= limit_counts_devices(quota->limit) && quota_counts(quota, system->sharers[at]);
        if (quota_keeps(quota, quota->admitted + (is_held ? 0 : quota_need(quota, job))))
            return false;
    }
    return quotas_let_back(job, 0);
}

int64_t quota_shortfall(const struct core *core, const struct quota *quota, const struct job *job)
{
    if (quota->meter.is_spent)
        return 1; /* no eviction frees any of it */
    return quota->used - quota->stopping + claimed_by_others(core, quota, job) +
           quota_need(quota, job) - quota_capacity(quota);
}

void quotas_borrow(const struct job *job)
{
    if (job->admitted)
        return;
    job_foreach_limiting_quota (job, quota) {
        if (!quota_keeps(quota, quota->admitted + quota_need(quota, job)))
            continue;
        list_foreach (&quota->waiting, link)
            waiting_job(link)->lends |= job_comes_before(waiting_job(link), job);
    }
}

const struct job *quota_parked_lender(const struct quota *quota, const struct job *job)
{
    const struct job *first = list_is_empty(&quota->parked) ? NULL : parked_job(quota->parked.next);

    return first && first->lends && job_comes_before(first, job) ? first : NULL;
}

static int64_t owed_before(const struct quota *quota, const struct job *job)
{
    const struct job *lender = quota_parked_lender(quota, job);

    return lender ? quota_need(quota, lender) : 0;
}

/* Behind whom the job is to be: nearly always behind all, or beside the one that came last, `near`:
 * the elements of an array follow each other, and there may be many behind them. */
static struct list *place_for(struct list *list, struct list *near, const struct job *job,
                              struct job *(*job_of)(struct list *link))
{
    struct list *place = list->previous;

    if (place == list || job_comes_before(job_of(place), job))
        return place;
    for (place = near; place != list && job_comes_before(job, job_of(place));)
        place = place->previous;
    while (job_comes_before(job_of(place->next), job)) /* the last does not */
        place = place->next;
    return place;
}

/* Who is barred takes nothing of those who may start, and only as much as may be used by all. */
static bool counts_for(const struct job *other, const struct job *job)
{
    return !other->is_barred || job->is_barred;
}

/* Of those that wait with the scheduler, what the ones want that go before the job; among them all
 * for whom systems are kept. */
static int64_t admitted_before(const struct quota *quota, const struct job *job)
{
    int64_t amount = quota->admitted + (job->is_barred ? quota->barred : 0);

    for (struct list *link = quota->waiting.previous; link != &quota->waiting;
         link = link->previous) {
        const struct job *other = waiting_job(link);
        if (job_comes_before(other, job))
            break; /* and so do all before it */
        if (!other->has_claim && counts_for(other, job))
            amount -= quota_need(quota, other);
    }
    return amount;
}

struct quota *quotas_obstacle(const struct job *job)
{
    job_foreach_limiting_quota (job, quota) {
        if (quota->meter.is_spent)
            return quota;
        int64_t amount = quota_need(quota, job) + owed_before(quota, job) + quota->moving;
        if (quota_keeps(quota, quota->admitted + quota->barred + amount) &&
            quota_keeps(quota, admitted_before(quota, job) + amount))
            return quota;
    }
    return NULL;
}

/* What the move of a second place's job adds to the quota. The job may use it already, in Slurm. */
static int64_t added_by_move(const struct quota *quota, const struct job *copy)
{
    const struct job *job = job_original(copy);
    int64_t need = quota_need(quota, copy);
    int64_t held = job_holds_systems(job) && quota_counts(quota, job) ? quota_need(quota, job) : 0;

    return need > held ? need - held : 0;
}

bool quotas_allow_move(const struct job *copy)
{
    job_foreach_limiting_quota (copy, quota) {
        if (!added_by_move(quota, copy))
            continue;
        int64_t ahead = admitted_before(quota, copy) + owed_before(quota, copy) + quota->moving;
        if (quota_keeps(quota, ahead + added_by_move(quota, copy)))
            return false;
    }
    return !has_spent_quota(copy);
}

void quotas_count_move(struct core *core, const struct job *copy, int change)
{
    job_foreach_limiting_quota (copy, quota) {
        quota->moving += change * added_by_move(quota, copy);
        quota_reopen(core, quota);
    }
}

static int64_t *sum_of(struct quota *quota, bool is_barred)
{
    return is_barred ? &quota->barred : &quota->admitted;
}

void quotas_admit(struct job *job)
{
    assert(!job->admitted);
    job->admitted = true;
    if (!quotas_limit(job))
        return;
    struct quota_seat *seat = job->seats = memory_new(job_quotas(job)->limiting_count * sizeof(*seat));
    job_foreach_limiting_quota (job, quota) {
        seat->job = job;
        list_insert_after(place_for(&quota->waiting, quota->seated, job, waiting_job), &seat->link);
        quota->seated = &seat->link;
        seat++;
        *sum_of(quota, job->is_barred) += quota_need(quota, job);
    }
}

void quotas_withdraw(struct core *core, struct job *job)
{
    if (!job->admitted)
        return;
    job->admitted = false;
    struct quota_seat *seat = job->seats;
    job_foreach_limiting_quota (job, quota) {
        if (quota->seated == &seat->link)
            quota->seated = quota->seated->previous;
        list_remove(&seat->link);
        seat++;
        *sum_of(quota, job->is_barred) -= quota_need(quota, job);
        quota_reopen(core, quota);
    }
    free(TAKE(job->seats));
}

void quotas_bar(struct core *core, struct job *job, bool is_barred)
{
    if (!job->is_barred && !is_barred)
        return;
    job_foreach_limiting_quota (job, quota) {
        *sum_of(quota, job->is_barred) -= quota_need(quota, job);
        *sum_of(quota, is_barred) += quota_need(quota, job);
        quota_reopen(core, quota); /* who is parked for it may be barred no longer */
    }
    job->is_barred = is_barred;
}

struct job *quotas_excess(const struct job *job)
{
    job_foreach_limiting_quota (job, quota) {
        if (!quota_keeps(quota, quota->admitted))
            continue;
        for (struct list *link = quota->waiting.previous; link != &quota->waiting;
             link = link->previous)
            if (!waiting_job(link)->has_claim && !waiting_job(link)->is_barred &&
                waiting_job(link) != job)
                return waiting_job(link);
    }
    return NULL;
}

void quota_park(struct quota *quota, struct job *job)
{
    int64_t amount = quota_need(quota, job);

    if (list_is_empty(&quota->parked) || amount < quota->narrowest)
        quota->narrowest = amount;
    list_insert_after(place_for(&quota->parked, quota->shelved, job, parked_job),
                      &job->parked_link);
    quota->shelved = &job->parked_link;
}

void quotas_unpark(struct job *job)
{
    job_foreach_limiting_quota (job, quota)
        if (quota->shelved == &job->parked_link)
            quota->shelved = quota->shelved->previous;
    list_remove(&job->parked_link);
}

/* ---- telling ---- */

/* `account` is any account with jobs that the quota counts. */
static uint64_t first_holder(const struct quota *quota, const struct account *account)
{
    uint64_t first = 0;

    list_foreach (&account->owners[quota->scope.kind].owner->accounts, link)
        list_foreach (&CONTAINER_OF(link, struct owner_link, link)->account->holders, holder) {
            const struct job *job = CONTAINER_OF(holder, struct job, parked_link);
            if (quota_counts(quota, job) && (!first || job->state.id < first))
                first = job->state.id;
        }
    return first;
}

static char *use_text(const struct core *core, const struct quota *quota, const struct job *job,
                      const char *whose)
{
    const struct limit *limit = quota->limit;
    int64_t need = quota_need(quota, job);
    int64_t before =
        quota_keeps(quota, need) ? 0 : admitted_before(quota, job) + owed_before(quota, job);
    owned(free) char *used = quota_use_text(core, limit, quota->used);
    owned(free) char *earlier =
        before ? text_format(", and %s go%s to earlier jobs", limit_amount_text(limit, before).text,
                             before == 1 ? "es" : "")
               : NULL;

    if (limit_is(limit, MEASURE_HELD, RESOURCE_JOBS))
        return text_format("%s allowed for %s are running%s", used, whose,
                           before ? ", and earlier jobs start first" : "");
    bool is_capped = limit->measure == MEASURE_HELD_HOURS && need > limit->most;
    return text_format("%s allowed for %s are %s%s; the job needs %s", used, whose,
                       limit->measure == MEASURE_HELD ? "in use" : "committed to running jobs",
                       earlier ?: "",
                       is_capped ? "more than all" : limit_amount_text(limit, need).text);
}

char *quota_use_text(const struct core *core, const struct limit *limit, int64_t used)
{
    return text_format("%s of %s %s", limit_amount_text(limit, used).text,
                       limit_amount_text(limit, limit->most).text,
                       limit_unit_text(limit, core->pools[0].currency).text);
}

char *quota_text(const struct core *core, const struct quota *quota, const struct job *job,
                 uint64_t *ret_blocker)
{
    owned(free) char *whose = quota_subject(&quota->scope), *source = quota_source(&quota->scope);

    if (quota->meter.is_spent) {
        owned(free) char *used = meter_text(core, &quota->scope, quota->limit);
        return text_format("%s: %s%s", whose, used, source);
    }
    if (ret_blocker)
        *ret_blocker = first_holder(quota, job->account);
    owned(free) char *text = use_text(core, quota, job, whose);
    return text_format("%s%s", text, source);
}

/* ---- a quota that is exceeded ---- */

static void place_again(struct core *core, struct job *job)
{
    claim_release(core, job);
    schedule_remove(core, job);
    schedule_add(core, job);
}

void quota_settle(struct core *core, struct quota *quota)
{
    /* Of the one that is looked at, of all before it, and of those for whom systems are kept. */
    int64_t admitted = quota->admitted, barred = quota->barred;
    owned(free) struct job **excess = NULL;
    size_t count = 0, capacity = 0;

    if (!may_be_exceeded(quota))
        return;
    for (struct list *link = quota->waiting.previous; link != &quota->waiting;
         link = link->previous) {
        struct job *job = waiting_job(link);
        bool stays =
            !quota->meter.is_spent && !quota_keeps(quota, admitted + (job->is_barred ? barred : 0));
        if (!stays && job->has_claim)
            stays = quota_shortfall(core, quota, job) <= 0;
        else if (!stays && job->lends)
            stays = !quota->meter.is_spent;
        if (!stays) {
            ARRAY_RESERVE(excess, count, capacity);
            excess[count++] = job;
        }
        if (!stays || !job->has_claim)
            *(job->is_barred ? &barred : &admitted) -= quota_need(quota, job);
    }
    /* From the last on: each is the last that waits, or nearly so, and soon has its new place. */
    for (size_t i = 0; i < count; i++)
        place_again(core, excess[i]);
}
