#include "scheduler/outlook.h"

#include <stdlib.h>

#include "base/later.h"
#include "base/memory.h"
#include "scheduler/inside.h"

#define EXACT 1000 /* so many are told the earliest hole, group by group; behind them ... */
#define STEPS 256  /* ... only so many changes of what is free are looked at: the last ones */

struct outlook {
    const struct scheduler *scheduler;
    int64_t now_us;
    int64_t from_us;         /* nobody starts before that ... */
    int64_t last_us;         /* ... where nobody passes: before the last who was told */
    struct waiting_place at; /* of the next */
    size_t count;            /* who has a place */
    struct lanes lanes;      /* where systems are not alike ... */
    struct lane_shares shares;
    const struct schedule_entry **moved; /* whose reservation is not there any more, as they wait */
    size_t moved_count, moved_capacity, moved_seen;
    struct lane_whole *domains; /* ... until they are taken for that; else at once */
    size_t domain_count;
    /* What was found last: a place in lanes, or a domain and a time. */
    struct lane_place there;
    bool is_in_lanes;
};

static int64_t no_earlier_us(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* ---- what is free ---- */

/* Reservations stand, also against those that come before them and have none. */
static void keep_in_domains(struct outlook *outlook)
{
    const struct scheduler *scheduler = outlook->scheduler;
    struct waiting_place place = { 0, 0 };

    outlook->domain_count = scheduler->domain_count;
    outlook->domains = memory_new((outlook->domain_count + 1) * sizeof(*outlook->domains));
    for (size_t i = 0; i < outlook->domain_count; i++)
        profile_of_running(&outlook->domains[i].free, &scheduler->domains[i], outlook->now_us);
    for (size_t left = scheduler->planned_count; left;) {
        const struct schedule_entry *entry = waiting_walk(&scheduler->waiting, &place);
        if (entry->planned_us == INT64_MAX)
            continue;
        left--;
        profile_add(&outlook->domains[entry->domain].free, entry->planned_us,
                    later_us(entry->planned_us, entry_span_us(entry)), -(int64_t)entry->systems);
    }
}

static void keep_in_lanes(struct outlook *outlook)
{
    const struct scheduler *scheduler = outlook->scheduler;
    struct waiting_place place = { 0, 0 };
    size_t before = 0;

    lanes_init(&outlook->lanes, outlook->now_us);
    scheduler->fill(scheduler->fill_userdata, &outlook->lanes);
    bool alike = lanes_are_alike(&outlook->lanes, &scheduler->plan.lanes);
    for (size_t left = scheduler->planned_count; left;) {
        const struct schedule_entry *entry = waiting_walk(&scheduler->waiting, &place);
        if (entry->planned_us == INT64_MAX)
            continue;
        left--;
        const struct lane_demand demand = plan_demand(entry);
        const struct lane_shares *shares = plan_shares(scheduler, alike, entry, &before);
        int64_t us = no_earlier_us(entry->planned_us, outlook->now_us);
        struct lane_place there;
        if (shares && lanes_retake(&outlook->lanes, &demand, us, shares))
            continue;
        if (!alike && lanes_fit(&outlook->lanes, &demand, entry->domain, us, &there)) {
            lanes_take(&outlook->lanes, &demand, &there, &outlook->shares);
            continue;
        }
        ARRAY_RESERVE(outlook->moved, outlook->moved_count, outlook->moved_capacity);
        outlook->moved[outlook->moved_count++] = entry;
    }
}

static void take_for_one(struct outlook *outlook)
{
    const struct lanes *lanes = &outlook->lanes;

    outlook->domain_count = lanes->domain_count;
    outlook->domains = memory_new((outlook->domain_count + 1) * sizeof(*outlook->domains));
    for (size_t i = 0; i < outlook->domain_count; i++)
        lanes_whole(lanes, &lanes->domains[i], &outlook->domains[i]);
}

struct outlook *outlook_new(const struct scheduler *scheduler, int64_t now_us, bool chooses)
{
    struct outlook *outlook = NEW(struct outlook);

    *outlook = (struct outlook){
        .scheduler = scheduler, .now_us = now_us, .from_us = now_us, .last_us = now_us
    };
    if (chooses || scheduler_wants_lanes(scheduler))
        keep_in_lanes(outlook);
    else
        keep_in_domains(outlook);
    return outlook;
}

struct outlook *outlook_free(struct outlook *outlook)
{
    if (!outlook)
        return NULL;
    for (size_t i = 0; i < outlook->domain_count; i++)
        profile_done(&outlook->domains[i].free);
    free(outlook->domains);
    lanes_done(&outlook->lanes);
    free(outlook->shares.items);
    free(outlook->moved);
    free(outlook);
    return NULL;
}

/* ---- who starts when ---- */

/* Of the domain, as many systems as go with what the job takes of the scarcest. */
static int64_t systems_for(const struct lane_whole *domain, const struct lane_demand *demand)
{
    int64_t systems = demand->systems;

    for (int what = 0; what < LANE_SHARED; what++) {
        int64_t all = domain->shared[what], part = demand->shared[what];
        if (!part || !all || all == LANE_UNCOUNTED)
            continue;
        int64_t alike = (int64_t)((__int128)part * domain->systems / all);
        systems = alike > systems ? alike : systems;
    }
    return systems;
}

int64_t outlook_find(struct outlook *outlook, const struct schedule_entry *entry, int64_t from_us)
{
    const struct lane_demand demand = entry_demand(entry);
    int64_t best_us = INT64_MAX;

    outlook->there.start_us = INT64_MAX;
    from_us = no_earlier_us(from_us, outlook->from_us);
    /* Within windows, or on some systems, there is nothing but lanes. */
    outlook->is_in_lanes = !outlook->domains || entry->reservation || entry->choice;
    if (outlook->is_in_lanes)
        return lanes_find(&outlook->lanes, &demand, from_us, INT64_MAX, &outlook->there)
                   ? planned_known_us(outlook->there.start_us)
                   : INT64_MAX;
    for (size_t i = 0; i < outlook->domain_count; i++) {
        const struct lane_whole *domain = &outlook->domains[i];
        int64_t us = profile_find(&domain->free, from_us, best_us, entry->limit_us,
                                  systems_for(domain, &demand), INT64_MAX);
        if (us < best_us) {
            best_us = us;
            outlook->there = (struct lane_place){ .start_us = us, .domain = i };
        }
    }
    return planned_known_us(best_us);
}

int64_t outlook_find_earlier(struct outlook *outlook, const struct schedule_entry *entry,
                             int64_t from_us, int64_t before_us)
{
    const struct lane_place there = outlook->there;
    bool was_in_lanes = outlook->is_in_lanes;
    int64_t us = outlook_find(outlook, entry, from_us);

    if (us < before_us)
        return us;
    outlook->there = there;
    outlook->is_in_lanes = was_in_lanes;
    return before_us;
}

static void count(struct outlook *outlook)
{
    if (++outlook->count == EXACT && !outlook->domains)
        take_for_one(outlook);
}

void outlook_take(struct outlook *outlook, const struct schedule_entry *entry)
{
    const struct lane_demand demand = plan_demand(entry);
    int64_t start_us = outlook->there.start_us;

    if (start_us == INT64_MAX)
        return;
    if (outlook->is_in_lanes) {
        lanes_take(&outlook->lanes, &demand, &outlook->there, &outlook->shares);
    } else {
        struct lane_whole *domain = &outlook->domains[outlook->there.domain];
        profile_add(&domain->free, start_us, later_us(start_us, demand.span_us),
                    -systems_for(domain, &demand));
        if (outlook->count > EXACT)
            profile_shorten(&domain->free, STEPS);
    }
    count(outlook);
}

size_t outlook_domain(const struct outlook *outlook, const struct schedule_entry *entry)
{
    const struct lanes *lanes = &outlook->lanes;

    if (outlook->there.start_us == INT64_MAX)
        return entry->domain;
    return outlook->is_in_lanes || !lanes->domain_count
               ? outlook->there.domain
               : lanes->domains[outlook->there.domain].number;
}

/* The index in outlook->lanes.domains, or their count if the domain is not there. */
static size_t domain_index(const struct outlook *outlook, size_t domain)
{
    size_t at = 0;

    while (at < outlook->lanes.domain_count && outlook->lanes.domains[at].number != domain)
        at++;
    return at;
}

int64_t outlook_find_shared(const struct outlook *outlook, const struct schedule_entry *entry,
                            size_t domain, int64_t from_us)
{
    const struct lane_demand demand = entry_demand(entry);
    const struct lanes *lanes = &outlook->lanes;
    size_t at = domain_index(outlook, domain);

    if (!lanes->domain_count)
        return from_us;
    if (at == lanes->domain_count || outlook->domains)
        return INT64_MAX;
    const struct lane_group *group = &lanes->groups[lanes->domains[at].first];
    for (int64_t us = INT64_MIN; us != from_us;) {
        us = from_us;
        for (int what = 0; what < LANE_SHARED && from_us < INT64_MAX; what++)
            if (demand.shared[what] && group->all[what] != LANE_UNCOUNTED)
                from_us = profile_find(&group->shared[what], from_us, INT64_MAX, demand.span_us,
                                       demand.shared[what], INT64_MAX);
    }
    return planned_known_us(from_us);
}

void outlook_take_shared(struct outlook *outlook, const struct schedule_entry *entry, size_t domain,
                         int64_t start_us, int64_t held_until_us)
{
    const struct lane_demand demand = plan_demand(entry);
    int64_t end_us = later_us(start_us, demand.span_us);
    struct lanes *lanes = &outlook->lanes;

    if (!lanes->domain_count) {
        profile_add(&outlook->domains[domain].free, held_until_us, end_us, -1);
        return;
    }
    const struct lane_domain *where = &lanes->domains[domain_index(outlook, domain)];
    struct lane_group *group = &lanes->groups[where->first];
    size_t lane = group->first, end = lanes->groups[where->end - 1].end; /* a fabric has several */
    lane_group_reserve(group, demand.shared, start_us, end_us);
    while (lane + 1 < end && profile_least(&lanes->items[lane].profile, held_until_us, end_us) <= 0)
        lane++;
    if (lane < end)
        profile_add(&lanes->items[lane].profile, held_until_us, end_us, -1);
}

/* It has a reservation, and that is where it was. */
static bool stands(struct outlook *outlook, const struct schedule_entry *entry)
{
    if (entry->planned_us == INT64_MAX)
        return false;
    if (outlook->moved_seen == outlook->moved_count || outlook->moved[outlook->moved_seen] != entry)
        return true;
    outlook->moved_seen++;
    return false;
}

static bool waits_for_windows(const struct outlook *outlook, const struct schedule_entry *entry)
{
    const struct lane_demand demand = entry_demand(entry);
    uint32_t open;

    return lanes_are_closed(&outlook->lanes, &demand, &open);
}

const struct schedule_entry *outlook_next(struct outlook *outlook, int64_t *ret_start_us)
{
    const struct scheduler *scheduler = outlook->scheduler;
    const struct schedule_entry *entry = waiting_walk(&scheduler->waiting, &outlook->at);

    /* Whoever waits for ever keeps all behind him waiting. */
    if (scheduler->rules.backfill == SCHEDULE_BACKFILL_NONE)
        outlook->from_us = outlook->last_us;
    if (!entry)
        return NULL;
    if (stands(outlook, entry)) {
        outlook->there.start_us = INT64_MAX; /* it has its place */
        *ret_start_us = planned_known_us(no_earlier_us(entry->planned_us, outlook->now_us));
        count(outlook);
        return entry;
    }
    *ret_start_us = outlook_find(outlook, entry, outlook->now_us);
    if (scheduler->rules.backfill == SCHEDULE_BACKFILL_NONE && !waits_for_windows(outlook, entry))
        outlook->last_us = outlook->there.start_us;
    return entry;
}
