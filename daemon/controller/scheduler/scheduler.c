#include "scheduler/scheduler.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/later.h"
#include "base/memory.h"
#include "scheduler/inside.h"
#include "scheduler/score.h"

/* ---- order ---- */

static int compare(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

static int by_number(const struct schedule_entry *a, const struct schedule_entry *b)
{
    if (a->bucket != b->bucket)
        return a->bucket < b->bucket ? -1 : 1;
    return a->number < b->number ? -1 : a->number > b->number;
}

static int by_limit(const struct schedule_entry *a, const struct schedule_entry *b)
{
    int order = a->bucket == b->bucket ? compare(a->limit_us, b->limit_us) : 0;

    return order ? order : by_number(a, b);
}

/* For waiting_sort(): equals stay as they are. */
static int by_score(const void *a, const void *b)
{
    const struct schedule_entry *one = ((const struct waiting_slot *)a)->entry;
    const struct schedule_entry *other = ((const struct waiting_slot *)b)->entry;

    if (one->bucket != other->bucket)
        return one->bucket < other->bucket ? -1 : 1;
    return (one->score < other->score) - (one->score > other->score);
}

static int by_score_then_number(const struct schedule_entry *a, const struct schedule_entry *b)
{
    int order = a->bucket == b->bucket ? compare(b->score, a->score) : 0;

    return order ? order : by_number(a, b);
}

static const waiting_order_fn orders[] = {
    [SCHEDULE_ORDER_FCFS] = by_number,
    [SCHEDULE_ORDER_SJF] = by_limit,
    [SCHEDULE_ORDER_WFP] = by_number, /* where a new one goes: to the end, until the next sort */
    [SCHEDULE_ORDER_POLICY] = by_score_then_number,
};

static void score_all(struct scheduler *scheduler, int64_t now_us)
{
    struct waiting_place place = { 0, 0 };

    for (struct schedule_entry *entry; (entry = waiting_walk(&scheduler->waiting, &place));)
        entry->score = score_wfp(now_us - entry->submitted_us, entry->limit_us, entry->systems);
    waiting_sort(&scheduler->waiting, by_score);
    /* A job without a reservation may now be within the depth. */
    scheduler->plan_wanted |=
        scheduler_plans(scheduler) && scheduler->waiting.count > reservations_depth(scheduler);
}

void scheduler_score(struct scheduler *scheduler, const struct scheduler_scoring *scoring)
{
    scheduler->rescan_us = 0;
    waiting_score(&scheduler->waiting, scoring);
    scheduler->roomier = true;     /* who has come before others has the first choice */
    scheduler->plan_wanted = true; /* who comes first by now may have no reservation */
}

/* ---- what the caller tells ---- */

struct scheduler *scheduler_new(const struct schedule_rules *rules)
{
    struct scheduler *scheduler = NEW(struct scheduler);

    scheduler->rules = *rules;
    scheduler->next_us = INT64_MAX;
    waiting_init(&scheduler->waiting, orders[rules->order]);
    return scheduler;
}

struct scheduler *scheduler_free(struct scheduler *scheduler)
{
    if (!scheduler)
        return NULL;
    waiting_done(&scheduler->waiting);
    for (size_t i = 0; i < scheduler->domain_count; i++) {
        free(scheduler->domains[i].ends);
        profile_done(&scheduler->domains[i].profile);
    }
    free(scheduler->domains);
    free(scheduler->candidates);
    free(scheduler->shares);
    plan_done(&scheduler->plan);
    holds_done(&scheduler->holds);
    free(scheduler);
    return NULL;
}

void scheduler_add_domain(struct scheduler *scheduler)
{
    scheduler->rescan_us = 0;
    scheduler->domains =
        memory_resize(scheduler->domains, scheduler->domain_count + 1, sizeof(*scheduler->domains));
    struct domain *domain = &scheduler->domains[scheduler->domain_count++];
    *domain = (struct domain){ .idle = 0 };
    profile_init(&domain->profile);
}

const struct schedule_rules *scheduler_rules(const struct scheduler *scheduler)
{
    return &scheduler->rules;
}

void scheduler_set_rules(struct scheduler *scheduler, const struct schedule_rules *rules)
{
    scheduler->rescan_us = 0;
    if (rules->backfill == scheduler->rules.backfill && rules->order == scheduler->rules.order &&
        rules->depth == scheduler->rules.depth)
        return;
    scheduler->rules = *rules;
    reservations_reset(scheduler);
    waiting_set_order(&scheduler->waiting, orders[rules->order]);
}

void scheduler_forget_plans(struct scheduler *scheduler)
{
    scheduler->rescan_us = 0;
    reservations_reset(scheduler);
}

/* Whoever has a reservation keeps it, if it is there in lanes too, or without them. */
static void use_lanes(struct scheduler *scheduler, bool is_laned)
{
    scheduler->is_laned = is_laned;
    plan_done(&scheduler->plan);
    holds_done(&scheduler->holds);
    reservations_profile(scheduler);
    scheduler->next_us = INT64_MAX;
    scheduler->plan_wanted = scheduler->doubtful = scheduler->roomier = true;
}

void scheduler_set_lanes(struct scheduler *scheduler, scheduler_lanes_fn fill, void *userdata,
                         bool always)
{
    scheduler->rescan_us = 0;
    scheduler->fill = fill;
    scheduler->fill_userdata = userdata;
    scheduler->always_laned = always;
    if (always || scheduler->is_laned)
        use_lanes(scheduler, scheduler_wants_lanes(scheduler));
}

uint32_t *scheduler_shares(const struct scheduler *scheduler)
{
    return scheduler->is_laned ? scheduler->shares : NULL;
}

void scheduler_idle(struct scheduler *scheduler, size_t domain, int64_t change)
{
    struct domain *at = &scheduler->domains[domain];

    scheduler->rescan_us = 0;
    at->idle += change;
    if (scheduler->is_laned)
        plan_idle(scheduler, change);
    if (!scheduler_profiles(scheduler))
        return;
    profile_add(&at->profile, INT64_MIN, INT64_MAX, change);
    if (change < 0 && !scheduler->in_pass)
        scheduler->doubtful = true;
}

void scheduler_refill(struct scheduler *scheduler)
{
    scheduler->rescan_us = 0;
    scheduler->holds.stand = false;
    scheduler->roomier = true;
}

void scheduler_returns(struct scheduler *scheduler, struct schedule_entry *entry, int64_t change)
{
    scheduler->rescan_us = 0;
    entry->returns = (uint32_t)(entry->returns + change);
    if (!scheduler_profiles(scheduler))
        return;
    profile_add(&scheduler->domains[entry->domain].profile, entry->end_us, INT64_MAX, change);
    if (change < 0)
        scheduler->doubtful = true;
}

void scheduler_wait(struct scheduler *scheduler, struct schedule_entry *entry)
{
    entry->planned_us = INT64_MAX;
    scheduler->chosen += entry->choice != NULL;
    scheduler->needing_host += entry_needs_host(entry);
    if (scheduler->rules.order == SCHEDULE_ORDER_WFP)
        waiting_append(&scheduler->waiting, entry);
    else
        waiting_insert(&scheduler->waiting, entry);
    if (scheduler->is_laned)
        plan_wait(scheduler, entry);
    if (scheduler_plans(scheduler) &&
        ((scheduler->is_laned && scheduler->may_reserve) ||
         waiting_ahead(&scheduler->waiting, entry, reservations_depth(scheduler)) <
             reservations_depth(scheduler)))
        scheduler->plan_wanted = true;
}

static void withdraw(struct scheduler *scheduler, struct schedule_entry *entry)
{
    scheduler->plan_wanted |= entry->planned_us < INT64_MAX;
    scheduler->chosen -= entry->choice != NULL;
    scheduler->needing_host -= entry_needs_host(entry);
    if (scheduler->is_laned)
        plan_withdraw(scheduler, entry);
    reservation_give_back(scheduler, entry);
    waiting_remove(&scheduler->waiting, entry);
}

/* What was reserved for it may do for others, now or earlier. */
void scheduler_withdraw(struct scheduler *scheduler, struct schedule_entry *entry)
{
    scheduler->rescan_us = 0;
    scheduler->roomier |= entry->planned_us < INT64_MAX;
    withdraw(scheduler, entry);
}

/* Behind all that end no later. */
static size_t end_place(const struct domain *domain, int64_t end_us)
{
    size_t low = 0, high = domain->end_count;

    while (low < high) {
        size_t middle = (low + high) / 2;
        if (domain->ends[middle].end_us <= end_us)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void end_insert(struct domain *domain, struct schedule_entry *entry)
{
    size_t at = end_place(domain, entry->end_us);

    ARRAY_RESERVE(domain->ends, domain->end_count, domain->end_capacity);
    memmove(&domain->ends[at + 1], &domain->ends[at],
            (domain->end_count - at) * sizeof(*domain->ends));
    domain->ends[at] = (struct end){ entry->end_us, entry };
    domain->end_count++;
}

static void end_remove(struct domain *domain, const struct schedule_entry *entry)
{
    size_t at = end_place(domain, entry->end_us);

    do
        at--; /* it is there: of those that end then */
    while (domain->ends[at].entry != entry);
    domain->end_count--;
    memmove(&domain->ends[at], &domain->ends[at + 1],
            (domain->end_count - at) * sizeof(*domain->ends));
}

void scheduler_run(struct scheduler *scheduler, struct schedule_entry *entry, size_t domain,
                   int64_t end_us)
{
    scheduler->rescan_us = 0;
    if (entry->chunk)
        withdraw(scheduler, entry);
    entry->domain = (uint32_t)domain;
    entry->end_us = end_us;
    entry->returns = 0;
    entry->is_running = true;
    if (scheduler->is_laned)
        plan_run(scheduler, entry);
    end_insert(&scheduler->domains[domain], entry);
}

void scheduler_done(struct scheduler *scheduler, struct schedule_entry *entry)
{
    scheduler->rescan_us = 0;
    assert(!entry->returns);
    if (scheduler->is_laned)
        plan_end(scheduler, entry);
    end_remove(&scheduler->domains[entry->domain], entry);
    entry->is_running = false;
}

void scheduler_ended(struct scheduler *scheduler)
{
    scheduler->rescan_us = 0;
    scheduler->roomier = true;
    if (scheduler->is_laned)
        plan_ended(scheduler);
}

/* ---- a pass ---- */

void pass_strays(struct scheduler *scheduler)
{
    scheduler->holds.stand = false;
    scheduler->strayed = true;
}

void pass_start(const struct pass *pass, struct schedule_entry *entry, size_t domain)
{
    /* It begins later than was promised: whoever was to follow it may have to wait. */
    pass->scheduler->doubtful |= entry->planned_us < pass->now_us;
    size_t count = pass->scheduler->waiting.count;
    pass->grant(pass->userdata, entry, domain);
    assert(pass->scheduler->waiting.count < count); /* the entry itself may be gone */
}

/* Of the domains with room now, the preferred one, or else that with the least, so that large holes
 * stay whole. Returns the number of domains if none has room. */
static size_t tightest(const struct scheduler *scheduler, const struct schedule_entry *entry)
{
    size_t best = scheduler->domain_count, preferred = (size_t)entry->preferred - 1;
    uint32_t systems = entry->systems;

    if (preferred < best && scheduler->domains[preferred].idle >= systems)
        return preferred;
    for (size_t i = 0; i < scheduler->domain_count; i++)
        if (scheduler->domains[i].idle >= systems &&
            (best == scheduler->domain_count ||
             scheduler->domains[i].idle < scheduler->domains[best].idle))
            best = i;
    return best;
}

struct schedule_entry *pass_start_in_order(const struct pass *pass)
{
    struct schedule_entry *head;

    while ((head = waiting_first(&pass->scheduler->waiting))) {
        size_t domain = tightest(pass->scheduler, head);
        if (domain == pass->scheduler->domain_count)
            return head;
        pass_start(pass, head, domain);
    }
    return NULL;
}

void pass_add_candidate(const struct pass *pass, struct schedule_entry *entry)
{
    struct scheduler *scheduler = pass->scheduler;

    ARRAY_RESERVE(scheduler->candidates, scheduler->candidate_count, scheduler->candidate_capacity);
    scheduler->candidates[scheduler->candidate_count++] = entry;
}

static void pass_counts(const struct pass *pass)
{
    switch (pass->scheduler->rules.backfill) { /* no default: the compiler points here */
    case SCHEDULE_BACKFILL_NONE: pass_start_in_order(pass); break;
    case SCHEDULE_BACKFILL_EASY:
    case SCHEDULE_BACKFILL_EASY_SJBF: pass_easy(pass); break;
    case SCHEDULE_BACKFILL_CONSERVATIVE: pass_conservative(pass); break;
    }
}

void scheduler_pass(struct scheduler *scheduler, int64_t now_us, scheduler_grant_fn grant,
                    void *userdata)
{
    struct pass pass = { scheduler, now_us, grant, userdata };

    if (!scheduler->waiting.count) {
        if (scheduler->is_laned)
            scheduler->next_us = INT64_MAX; /* whoever waits says when to look again */
        return;
    }
    if (scheduler->is_laned != scheduler_wants_lanes(scheduler))
        use_lanes(scheduler, !scheduler->is_laned);
    scheduler->in_pass = true;
    if (scheduler->rules.order == SCHEDULE_ORDER_WFP)
        score_all(scheduler, now_us);
    do {
        scheduler->strayed = false;
        if (scheduler->is_laned)
            pass_lanes(&pass);
        else
            pass_counts(&pass);
    } while (scheduler->strayed && scheduler->waiting.count);
    scheduler->in_pass = false;
}

/* ---- questions ---- */

/* A scheduler that is to be as another is, and the entries that it has for those of the other. */
struct trial {
    struct scheduler *scheduler;
    struct schedule_entry *entries;
    size_t count;
    const struct schedule_entry *asked; /* of these */
    int64_t now_us;
    bool started;
};

static struct schedule_entry *copy_entry(struct trial *trial, const struct schedule_entry *entry)
{
    struct schedule_entry *copy = &trial->entries[trial->count++];

    *copy = *entry;
    copy->chunk = NULL;
    return copy;
}

static void copy_domain(struct trial *trial, const struct domain *from)
{
    scheduler_add_domain(trial->scheduler);
    struct domain *to = &trial->scheduler->domains[trial->scheduler->domain_count - 1];
    to->idle = from->idle;
    profile_copy(&to->profile, &from->profile);
    for (size_t at = 0; at < from->end_count; at++) {
        ARRAY_RESERVE(to->ends, to->end_count, to->end_capacity);
        to->ends[to->end_count++] =
            (struct end){ from->ends[at].end_us, copy_entry(trial, from->ends[at].entry) };
    }
}

static void trial_init(struct trial *trial, const struct scheduler *from,
                       const struct schedule_entry *asked)
{
    size_t count = from->waiting.count;
    struct waiting_place place = { 0, 0 };

    for (size_t i = 0; i < from->domain_count; i++)
        count += from->domains[i].end_count;
    trial->entries = memory_new((count + 1) * sizeof(*trial->entries));
    trial->scheduler = scheduler_new(&from->rules);
    for (size_t i = 0; i < from->domain_count; i++)
        copy_domain(trial, &from->domains[i]);
    for (struct schedule_entry *entry; (entry = waiting_walk(&from->waiting, &place));) {
        struct schedule_entry *copy = copy_entry(trial, entry);
        waiting_append(&trial->scheduler->waiting, copy);
        if (entry == asked)
            trial->asked = copy;
    }
    trial->scheduler->planned_count = from->planned_count;
    trial->scheduler->next_us = from->next_us;
    trial->scheduler->plan_wanted = from->plan_wanted;
    trial->scheduler->roomier = from->roomier;
    trial->scheduler->doubtful = from->doubtful;
    trial->scheduler->fill = from->fill;
    trial->scheduler->fill_userdata = from->fill_userdata;
    trial->scheduler->always_laned = from->always_laned;
    trial->scheduler->is_laned = from->is_laned;
    trial->scheduler->chosen = from->chosen;
    trial->scheduler->needing_host = from->needing_host;
}

static void on_trial_grant(void *userdata, struct schedule_entry *entry, size_t domain)
{
    struct trial *trial = userdata;
    int64_t systems = entry->systems;

    trial->started |= entry == trial->asked;
    scheduler_idle(trial->scheduler, domain, -systems);
    scheduler_run(trial->scheduler, entry, domain, later_us(trial->now_us, entry_span_us(entry)));
    scheduler_returns(trial->scheduler, entry, systems);
}

bool scheduler_would_start(const struct scheduler *scheduler, const struct schedule_entry *entry,
                           int64_t now_us)
{
    struct trial trial = { .now_us = now_us };

    trial_init(&trial, scheduler, entry);
    scheduler_pass(trial.scheduler, now_us, on_trial_grant, &trial);
    scheduler_free(trial.scheduler);
    free(trial.entries);
    return trial.started;
}

bool scheduler_is_settled(const struct scheduler *scheduler, int64_t now_us)
{
    struct trial trial = { .now_us = now_us };

    if ((scheduler->is_laned && scheduler_plans(scheduler)) ||
        scheduler->rules.order == SCHEDULE_ORDER_WFP)
        return true;
    for (size_t i = 0; i < scheduler->domain_count; i++)
        if (scheduler->domains[i].end_count && scheduler->domains[i].ends[0].end_us <= now_us)
            return true;
    trial_init(&trial, scheduler, NULL);
    size_t waiting = trial.scheduler->waiting.count;
    scheduler_refill(trial.scheduler);
    scheduler_pass(trial.scheduler, now_us, on_trial_grant, &trial);
    bool settled = trial.scheduler->waiting.count == waiting;
    scheduler_free(trial.scheduler);
    free(trial.entries);
    return settled;
}

int64_t scheduler_next(const struct scheduler *scheduler)
{
    return scheduler->planned_count || scheduler->is_laned ? planned_known_us(scheduler->next_us)
                                                           : INT64_MAX;
}

size_t scheduler_count(const struct scheduler *scheduler)
{
    return scheduler->waiting.count;
}

struct schedule_entry *scheduler_first(const struct scheduler *scheduler)
{
    return waiting_first(&scheduler->waiting);
}

struct schedule_entry *scheduler_after(const struct scheduler *scheduler,
                                       const struct schedule_entry *entry)
{
    return waiting_next(&scheduler->waiting, entry);
}

size_t scheduler_ahead(const struct scheduler *scheduler, const struct schedule_entry *entry,
                       size_t most)
{
    return waiting_ahead(&scheduler->waiting, entry, most);
}
