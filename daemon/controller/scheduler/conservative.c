/* Conservative backfill: a reservation for each of the first that wait. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/later.h"
#include "scheduler/inside.h"

#define LOOKING 256

size_t reservations_depth(const struct scheduler *scheduler)
{
    return scheduler->rules.depth ? scheduler->rules.depth : SIZE_MAX;
}

size_t reservations_looking(const struct scheduler *scheduler)
{
    return scheduler->rules.depth ? LOOKING : SIZE_MAX;
}

/* Where and when the job may start, before `before_us`: the earliest hole from `from_us` on. One
 * that has a reservation looks for another, and does not stand in its own way; one without a limit
 * needs its systems for good, which those of its reservation are. Of the domains where it can start
 * at `from_us` that with the least room then, so that large holes stay whole. INT64_MAX: there is
 * none. */
static int64_t earliest(const struct domain *domains, size_t count,
                        const struct schedule_entry *entry, int64_t from_us, int64_t before_us,
                        size_t *ret_domain)
{
    int64_t best_us = INT64_MAX, best_room = INT64_MAX;

    for (size_t i = 0; i < count; i++) {
        int64_t own_us = i == entry->domain ? entry->planned_us : INT64_MAX;
        int64_t span_us = own_us < INT64_MAX ? entry_span_us(entry) : entry->limit_us;
        int64_t us =
            profile_find(&domains[i].profile, from_us, before_us, span_us, entry->systems, own_us);
        if (us == INT64_MAX)
            continue;
        int64_t room = us == from_us ? profile_least(&domains[i].profile, us, us + 1) : 0;
        if (us == from_us && i + 1 == entry->preferred)
            room = -1;
        if (us == best_us && room >= best_room)
            continue;
        best_us = us;
        best_room = room;
        before_us = us > from_us ? us : us + 1;
        *ret_domain = i;
    }
    return best_us;
}

/* The systems of the job are taken (-1) or given back (1) over the time that it would run. */
static void occupy(struct domain *domain, const struct schedule_entry *entry, int64_t start_us,
                   int64_t sign)
{
    profile_add(&domain->profile, start_us, later_us(start_us, entry_span_us(entry)),
                sign * (int64_t)entry->systems);
}

void reservation_make(struct scheduler *scheduler, struct schedule_entry *entry, size_t domain,
                      int64_t us)
{
    entry->domain = (uint32_t)domain;
    entry->planned_us = us;
    scheduler->planned_count++;
    if (scheduler_profiles(scheduler))
        occupy(&scheduler->domains[domain], entry, us, -1);
}

void reservation_give_back(struct scheduler *scheduler, struct schedule_entry *entry)
{
    if (entry->planned_us == INT64_MAX)
        return;
    if (scheduler_profiles(scheduler))
        occupy(&scheduler->domains[entry->domain], entry, entry->planned_us, 1);
    entry->planned_us = INT64_MAX;
    scheduler->planned_count--;
}

/* Of all from `place` on. */
static void give_back_from(struct scheduler *scheduler, struct waiting_place place)
{
    for (struct schedule_entry *entry; (entry = waiting_walk(&scheduler->waiting, &place));)
        reservation_give_back(scheduler, entry);
}

/* One that fits nowhere (its domain is away) stays without, and keeps nobody back. */
static void plan(const struct pass *pass, struct schedule_entry *entry)
{
    struct scheduler *scheduler = pass->scheduler;
    size_t domain;
    int64_t us = earliest(scheduler->domains, scheduler->domain_count, entry, pass->now_us,
                          INT64_MAX, &domain);

    if (us < INT64_MAX)
        reservation_make(scheduler, entry, domain, us);
    else
        scheduler->plan_wanted = true; /* ask again */
}

/* What any job that may start now looks like, beside the reservations. */
static struct waiting_filter room_now(const struct pass *pass)
{
    const struct scheduler *scheduler = pass->scheduler;
    struct waiting_filter filter = { 0, 0, 0 };

    for (size_t i = 0; i < scheduler->domain_count; i++) {
        int64_t until_us, free;
        free = profile_at(&scheduler->domains[i].profile, pass->now_us, &until_us);
        if (free > scheduler->domains[i].idle)
            free = scheduler->domains[i].idle;
        if (free > (int64_t)filter.systems)
            filter.systems = (uint32_t)free;
        if (free <= 0)
            continue;
        int64_t span_us = until_us < INT64_MAX ? until_us - pass->now_us : INT64_MAX;
        if (span_us > filter.limit_us)
            filter.limit_us = span_us;
    }
    return filter;
}

/* Whose time nobody knows was promised nothing, and keeps no place from those before him. */
static void give_back_unknown(struct scheduler *scheduler)
{
    struct waiting_place place = { 0, 0 };

    for (size_t left = scheduler->planned_count; left;) {
        const struct schedule_entry *entry = waiting_walk(&scheduler->waiting, &place);
        left -= entry->planned_us < INT64_MAX;
        if (planned_is_unknown(entry))
            occupy(&scheduler->domains[entry->domain], entry, entry->planned_us, 1);
    }
}

/* Each in turn gives its own back and takes the earliest; one that is due stays. Where not all have
 * a reservation, only the first few look that far: those behind them look whether they can start.
 */
static void compress(const struct pass *pass)
{
    struct scheduler *scheduler = pass->scheduler;
    size_t left = scheduler->planned_count, looking = reservations_looking(scheduler);
    struct waiting_place place = { 0, 0 };

    give_back_unknown(scheduler);
    struct waiting_filter room = room_now(pass);
    while (left) {
        struct schedule_entry *entry = waiting_walk(&scheduler->waiting, &place);
        size_t domain;
        if (entry->planned_us == INT64_MAX)
            continue;
        left--;
        if (entry->planned_us <= pass->now_us)
            continue;
        if (planned_is_unknown(entry)) {
            entry->planned_us = INT64_MAX;
            scheduler->planned_count--;
            plan(pass, entry);
            room = room_now(pass);
            continue;
        }
        /* To start now it needs what is free until its own place, and no longer. */
        int64_t span_us = entry->planned_us - pass->now_us;
        span_us = entry->limit_us < span_us ? entry->limit_us : span_us;
        if (!looking && (entry->systems > room.systems || span_us > room.limit_us))
            continue;
        int64_t before_us = looking ? entry->planned_us : pass->now_us + 1;
        looking -= looking > 0;
        int64_t us = earliest(scheduler->domains, scheduler->domain_count, entry, pass->now_us,
                              before_us, &domain);
        if (us < INT64_MAX) {
            reservation_give_back(scheduler, entry);
            reservation_make(scheduler, entry, domain, us);
            room = room_now(pass);
        }
    }
}

/* All from `place` on; those before them have the first choice of what they give back. */
static void make_room(const struct pass *pass, struct waiting_place place)
{
    give_back_from(pass->scheduler, place);
    compress(pass);
}

/* Each of the first has one; where one that has none comes before others, they make room. */
static void plan_new(const struct pass *pass)
{
    struct scheduler *scheduler = pass->scheduler;
    size_t depth = reservations_depth(scheduler), seen = 0;
    struct waiting_place place = { 0, 0 }, here = place;

    if (!scheduler->plan_wanted)
        return;
    scheduler->plan_wanted = false;
    for (struct schedule_entry *entry; (entry = waiting_walk(&scheduler->waiting, &place));
         here = place) {
        if (!depth--) {
            if (seen < scheduler->planned_count)
                make_room(pass, here);
            break;
        }
        if (entry->planned_us < INT64_MAX) {
            seen++;
            continue;
        }
        if (seen < scheduler->planned_count)
            make_room(pass, here);
        plan(pass, entry);
        seen += entry->planned_us < INT64_MAX;
    }
}

/* Take (-1) or give back (1) the systems of the `count` reservations from `place` on. */
static void occupy_from(struct scheduler *scheduler, struct waiting_place place, size_t count,
                        int64_t sign)
{
    while (count) {
        const struct schedule_entry *entry = waiting_walk(&scheduler->waiting, &place);
        if (entry->planned_us == INT64_MAX)
            continue;
        occupy(&scheduler->domains[entry->domain], entry, entry->planned_us, sign);
        count--;
    }
}

static bool fits_idle(const struct scheduler *scheduler, const struct schedule_entry *entry)
{
    for (size_t i = 0; i < scheduler->domain_count; i++)
        if (scheduler->domains[i].idle >= entry->systems)
            return true;
    return false;
}

/* If only reservations of lower priority keep the first job that is not due from starting now, it
 * becomes due and they are given back. False if that is not the case. */
static bool displace_lower(const struct pass *pass)
{
    struct scheduler *scheduler = pass->scheduler;
    struct waiting_place place = { 0, 0 };
    struct schedule_entry *first, *entry;
    size_t left = scheduler->planned_count, domain;

    while ((first = waiting_walk(&scheduler->waiting, &place)) && first->planned_us <= pass->now_us)
        left--;
    if (!first || first->planned_us == INT64_MAX || !fits_idle(scheduler, first))
        return false;
    for (entry = first; left && entry->bucket == first->bucket;
         entry = waiting_walk(&scheduler->waiting, &place))
        left -= entry->planned_us < INT64_MAX;
    if (!left)
        return false;
    place = waiting_place_of(entry);
    occupy_from(scheduler, place, left, 1);
    int64_t us = earliest(scheduler->domains, scheduler->domain_count, first, pass->now_us,
                          pass->now_us + 1, &domain);
    occupy_from(scheduler, place, left, -1);
    if (us == INT64_MAX)
        return false;
    reservation_give_back(scheduler, first);
    reservation_make(scheduler, first, domain, us);
    make_room(pass, place);
    scheduler->plan_wanted = true;
    return true;
}

/* The entry's reservation is due, but a job is overrunning there. Start it in another domain that
 * has room beside all reservations. */
static void start_elsewhere(const struct pass *pass, struct schedule_entry *entry)
{
    struct scheduler *scheduler = pass->scheduler;

    for (size_t i = 0; i < scheduler->domain_count; i++) {
        const struct domain *domain = &scheduler->domains[i];
        if (domain->idle < entry->systems ||
            profile_least(&domain->profile, pass->now_us, later_us(pass->now_us, entry->limit_us)) <
                entry->systems)
            continue;
        scheduler->roomier = true;
        pass_start(pass, entry, i);
        return;
    }
}

static void start_due(const struct pass *pass)
{
    struct scheduler *scheduler = pass->scheduler;
    size_t left = scheduler->planned_count;
    struct waiting_place place = { 0, 0 };

    scheduler->next_us = INT64_MAX;
    scheduler->candidate_count = 0;
    while (left) {
        struct schedule_entry *entry = waiting_walk(&scheduler->waiting, &place);
        if (entry->planned_us == INT64_MAX)
            continue;
        left--;
        if (entry->planned_us <= pass->now_us)
            pass_add_candidate(pass, entry);
        else if (entry->planned_us < scheduler->next_us)
            scheduler->next_us = entry->planned_us;
    }
    for (size_t i = 0; i < scheduler->candidate_count; i++) {
        struct schedule_entry *entry = scheduler->candidates[i];
        if (scheduler->domains[entry->domain].idle >= entry->systems)
            pass_start(pass, entry, entry->domain);
        else
            start_elsewhere(pass, entry);
    }
}

/* Further back than the depth: what fits between the reservations. */
static void backfill_behind(const struct pass *pass)
{
    struct scheduler *scheduler = pass->scheduler;
    const struct schedule_entry *first =
        waiting_at(&scheduler->waiting, reservations_depth(scheduler));

    if (!first)
        return;
    const struct waiting_filter filter = room_now(pass);
    owned(waiting_search_done) struct waiting_search search =
        waiting_search_from(&scheduler->waiting, first);
    for (struct schedule_entry *entry;
         filter.systems && (entry = waiting_search_next(&search, &filter));) {
        size_t domain;
        int64_t us = earliest(scheduler->domains, scheduler->domain_count, entry, pass->now_us,
                              pass->now_us + 1, &domain);
        if (us < INT64_MAX && scheduler->domains[domain].idle >= entry->systems)
            pass_start(pass, entry, domain);
    }
}

void pass_conservative(const struct pass *pass)
{
    struct scheduler *scheduler = pass->scheduler;

    for (size_t i = 0; i < scheduler->domain_count; i++) {
        profile_forget(&scheduler->domains[i].profile, pass->now_us);
        if (scheduler->doubtful && scheduler->planned_count &&
            profile_least(&scheduler->domains[i].profile, pass->now_us, INT64_MAX) < 0) {
            give_back_from(scheduler, (struct waiting_place){ 0, 0 });
            scheduler->plan_wanted = true;
        }
    }
    scheduler->doubtful = false;
    if (scheduler->roomier) /* who was there before has the first choice of it */
        compress(pass);
    scheduler->roomier = false;
    size_t count;
    do { /* who starts makes room for a further reservation, which may be due as well */
        count = scheduler->waiting.count;
        do
            plan_new(pass);
        while (displace_lower(pass));
        start_due(pass);
    } while (scheduler->waiting.count < count);
    backfill_behind(pass);
}

void profile_of_running(struct profile *ret, const struct domain *domain, int64_t now_us)
{
    profile_init(ret);
    profile_add(ret, INT64_MIN, INT64_MAX, domain->idle);
    for (size_t at = 0; at < domain->end_count; at++) {
        int64_t end_us = domain->ends[at].end_us > now_us ? domain->ends[at].end_us : now_us + 1;
        profile_add(ret, end_us, INT64_MAX, domain->ends[at].entry->returns);
    }
}

void reservations_profile(struct scheduler *scheduler)
{
    struct waiting_place place = { 0, 0 };

    for (size_t i = 0; i < scheduler->domain_count; i++) {
        profile_done(&scheduler->domains[i].profile);
        if (scheduler_profiles(scheduler))
            profile_of_running(&scheduler->domains[i].profile, &scheduler->domains[i], INT64_MIN);
        else
            profile_init(&scheduler->domains[i].profile);
    }
    if (!scheduler_profiles(scheduler))
        return;
    for (size_t left = scheduler->planned_count; left;) {
        const struct schedule_entry *entry = waiting_walk(&scheduler->waiting, &place);
        if (entry->planned_us == INT64_MAX)
            continue;
        left--;
        occupy(&scheduler->domains[entry->domain], entry, entry->planned_us, -1);
    }
}

void reservations_reset(struct scheduler *scheduler)
{
    give_back_from(scheduler, (struct waiting_place){ 0, 0 });
    reservations_profile(scheduler);
    scheduler->plan_wanted = true;
}
