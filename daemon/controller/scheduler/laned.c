/* A pass where systems are not alike: all is planned in lanes, in the order of the queue. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/later.h"
#include "base/memory.h"
#include "base/sort.h"
#include "scheduler/holes.h"
#include "scheduler/inside.h"

#define CLOSED    1000 /* that windows keep, and have reservations beside the depth */
#define RESCAN_US 1000000

enum {
    HOST_CANDIDATES = 1000, /* that backfill tries in a fabric, or while jobs need host counters */
    MISFITS = 32,
};

struct planning {
    const struct pass *pass;
    struct plan plan;
    struct lane_shares shares; /* of whoever starts next */
    int64_t closing_us;        /* when windows may keep somebody who keeps others back now */
};

void plan_done(struct plan *plan)
{
    for (size_t i = 0; i < plan->count; i++)
        free(plan->placed[i].shares.items);
    free(plan->placed);
    lanes_done(&plan->lanes);
    *plan = (struct plan){ .placed = NULL };
}

static void planning_done(struct planning *planning)
{
    plan_done(&planning->plan);
    free(planning->shares.items);
}

struct lane_demand entry_demand(const struct schedule_entry *entry)
{
    return (struct lane_demand){ .systems = entry->systems,
                                 .shared = { entry->of_host ? 0 : entry->memory_mib,
                                             entry->of_host ? 0 : entry->workers, entry_cpus(entry),
                                             entry_host_memory_mib(entry),
                                             entry->is_exclusive ? LANE_HOST_PLACES : 1 },
                                 .one_group = entry->one_group,
                                 .one_host = entry->one_host,
                                 .node_systems = entry->node_systems,
                                 .job = entry->number,
                                 .span_us = entry->limit_us,
                                 .open_us = entry->makes_way ? entry_open_us(entry) : 0,
                                 .reservation = entry->reservation,
                                 .choice = entry->choice };
}

struct lane_demand plan_demand(const struct schedule_entry *entry)
{
    struct lane_demand demand = entry_demand(entry);

    demand.span_us = entry_span_us(entry);
    return demand;
}

/* ---- what has happened ---- */

void holds_done(struct holds *holds)
{
    for (size_t i = 0; i < holds->count; i++)
        free(holds->items[i].shares.items);
    free(holds->items);
    free(holds->ended.shares.items);
    *holds = (struct holds){ .items = NULL };
}

void plan_idle(struct scheduler *scheduler, int64_t change)
{
    if (change > 0)
        scheduler->holds.returned += change;
}

static void hold(struct holds *holds, struct schedule_entry *entry, struct lane_shares shares)
{
    ARRAY_RESERVE(holds->items, holds->count, holds->capacity);
    holds->items[holds->count++] = (struct placed){ entry, shares };
}

/* In a pass it starts; else it goes on, and is expected to end at another time. */
void plan_run(struct scheduler *scheduler, struct schedule_entry *entry)
{
    struct holds *holds = &scheduler->holds;
    const struct lane_shares *starting = scheduler->starting;

    if (starting) {
        holds->stand &= entry->end_us == scheduler->starting_end_us;
        scheduler->starting = NULL;
        hold(holds, entry,
             (struct lane_shares){
                 memory_copy(starting->items, starting->count * sizeof(*starting->items)),
                 starting->count, starting->count });
    } else if (holds->ended.entry == entry) {
        const struct lane_demand demand = entry_demand(entry);
        holds->stand = holds->stand && lanes_run(&scheduler->plan.lanes, &demand, entry->end_us,
                                                 &holds->ended.shares);
        hold(holds, entry, holds->ended.shares);
        holds->ended = (struct placed){ .entry = NULL };
    } else {
        holds->stand = false;
    }
}

void plan_ended(struct scheduler *scheduler)
{
    free(scheduler->holds.ended.shares.items);
    scheduler->holds.ended = (struct placed){ .entry = NULL };
}

void plan_end(struct scheduler *scheduler, struct schedule_entry *entry)
{
    struct holds *holds = &scheduler->holds;
    size_t at = 0;

    while (at < holds->count && holds->items[at].entry != entry)
        at++;
    /* One of its systems may be drained by now, or kept for another job. */
    holds->stand &= at < holds->count && holds->returned == entry->systems;
    holds->returned = 0;
    plan_ended(scheduler);
    if (at == holds->count)
        return;
    holds->ended = holds->items[at];
    holds->items[at] = holds->items[--holds->count];
    if (holds->stand) {
        const struct lane_demand demand = entry_demand(entry);
        lanes_end(&scheduler->plan.lanes, &demand, entry->end_us, &holds->ended.shares);
    }
}

void plan_wait(struct scheduler *scheduler, struct schedule_entry *entry)
{
    scheduler->newcomer = entry;
    scheduler->newcomer_count++;
}

void plan_withdraw(struct scheduler *scheduler, const struct schedule_entry *entry)
{
    scheduler->holds.stand &= scheduler->in_pass || entry->planned_us == INT64_MAX;
    if (scheduler->newcomer == entry)
        scheduler->newcomer = NULL;
}

/* ---- reservations ---- */

static struct lane_shares *place(struct planning *planning, struct schedule_entry *entry)
{
    struct plan *plan = &planning->plan;

    ARRAY_RESERVE(plan->placed, plan->count, plan->capacity);
    struct placed *placed = &plan->placed[plan->count++];
    *placed = (struct placed){ .entry = entry };
    return &placed->shares;
}

struct lane_shares *plan_shares(const struct scheduler *scheduler, bool alike,
                                const struct schedule_entry *entry, size_t *at)
{
    const struct plan *before = &scheduler->plan;

    for (size_t i = *at; alike && i < before->count; i++)
        if (before->placed[i].entry == entry) {
            *at = i + 1;
            return &before->placed[i].shares;
        }
    return NULL;
}

/* How many that do not start are waited for. */
static size_t depth_of(const struct scheduler *scheduler)
{
    return scheduler_plans(scheduler) ? reservations_depth(scheduler) : 1;
}

/* Those of the pass before, each where it was, until the first that has none, or whose place is not
 * there any more: it and those behind it are planned anew. */
static void place_kept(struct planning *planning)
{
    struct scheduler *scheduler = planning->pass->scheduler;
    size_t left = scheduler->planned_count;
    bool stands = true, alike = lanes_are_alike(&planning->plan.lanes, &scheduler->plan.lanes);
    struct waiting_place at = { 0, 0 };
    size_t before = 0;

    while (left) {
        struct schedule_entry *entry = waiting_walk(&scheduler->waiting, &at);
        if (entry->planned_us == INT64_MAX) {
            stands = false;
            continue;
        }
        left--;
        int64_t us =
            entry->planned_us > planning->pass->now_us ? entry->planned_us : planning->pass->now_us;
        const struct lane_demand demand = plan_demand(entry);
        struct lane_shares *shares = plan_shares(scheduler, alike, entry, &before);
        struct lane_place there;
        bool retaken = stands && shares && lanes_retake(&planning->plan.lanes, &demand, us, shares);
        stands = retaken ||
                 (stands && lanes_fit(&planning->plan.lanes, &demand, entry->domain, us, &there));
        size_t domain = entry->domain;
        reservation_give_back(scheduler, entry);
        if (!stands)
            continue;
        struct lane_shares *now = place(planning, entry);
        if (retaken) {
            *now = *shares;
            *shares = (struct lane_shares){ .items = NULL };
        } else {
            lanes_take(&planning->plan.lanes, &demand, &there, now);
        }
        reservation_make(scheduler, entry, domain, us);
    }
}

static void move(struct planning *planning, struct placed *placed, const struct lane_place *to)
{
    const struct lane_demand demand = plan_demand(placed->entry);
    struct scheduler *scheduler = planning->pass->scheduler;

    lanes_gain(&planning->plan.lanes, &placed->shares, placed->entry->planned_us,
               later_us(placed->entry->planned_us, demand.span_us));
    lanes_take(&planning->plan.lanes, &demand, to, &placed->shares);
    reservation_give_back(scheduler, placed->entry);
    reservation_make(scheduler, placed->entry, to->domain, to->start_us);
}

/* Anywhere; it gives its own back, and takes it again if there is nothing earlier. */
static void compress_any(struct planning *planning, struct placed *placed)
{
    const struct lane_demand taken = plan_demand(placed->entry);
    struct lane_demand demand = entry_demand(placed->entry), at_once = demand;
    int64_t now_us = planning->pass->now_us, own_us = placed->entry->planned_us;
    struct lanes *lanes = &planning->plan.lanes;
    struct lane_place earlier;

    at_once.at_once = true;
    lanes_give_back(lanes, &taken, own_us, &placed->shares);
    if (lanes_find_now(lanes, &at_once, &earlier) ||
        lanes_find(lanes, &demand, now_us, own_us, &earlier)) {
        move(planning, placed, &earlier);
    } else {
        bool retaken = lanes_retake(lanes, &taken, own_us, &placed->shares);
        assert(retaken);
    }
}

/* `looks`: for an earlier time too; it has its place in one group, and there are no windows. */
static void compress_one(struct planning *planning, struct placed *placed, bool looks)
{
    int64_t own_us = placed->entry->planned_us;
    struct lanes *lanes = &planning->plan.lanes;
    struct lane_place earlier;

    if (!looks && !lanes_may_start(lanes, placed->entry->systems, placed->entry->limit_us))
        return;
    struct lane_demand demand = plan_demand(placed->entry), at_once = demand;
    at_once.at_once = true;
    if (!lanes_find_now(lanes, &at_once, &earlier) &&
        (!looks || !lanes_find_earlier(lanes, &demand, own_us, &placed->shares, &earlier)))
        return;
    lanes_give_back(lanes, &demand, own_us, &placed->shares);
    move(planning, placed, &earlier);
}

/* Whose time nobody knows was promised nothing, and keeps no place from those before him. */
static void give_back_unknown(struct planning *planning)
{
    for (size_t i = 0; i < planning->plan.count; i++) {
        const struct placed *placed = &planning->plan.placed[i];
        const struct lane_demand demand = plan_demand(placed->entry);
        if (planned_is_unknown(placed->entry))
            lanes_give_back(&planning->plan.lanes, &demand, placed->entry->planned_us,
                            &placed->shares);
    }
}

/* One that has done so takes the earliest; false: there is none. */
static bool place_again(struct planning *planning, struct placed *placed)
{
    const struct lane_demand taken = plan_demand(placed->entry);
    struct lane_demand demand = entry_demand(placed->entry), at_once = demand;
    struct scheduler *scheduler = planning->pass->scheduler;
    struct lanes *lanes = &planning->plan.lanes;
    struct lane_place there;

    at_once.at_once = true;
    reservation_give_back(scheduler, placed->entry);
    if (!lanes_find_now(lanes, &at_once, &there) &&
        !lanes_find(lanes, &demand, planning->pass->now_us, INT64_MAX, &there)) {
        free(placed->shares.items);
        return false;
    }
    lanes_take(lanes, &taken, &there, &placed->shares);
    reservation_make(scheduler, placed->entry, there.domain, there.start_us);
    return true;
}

/* Each in turn gives its own back and takes the earliest. For one that needs several groups, or
 * where there are windows, that takes long where there are many lanes: the first few do so, and the
 * others only look whether they can start. */
static void compress(struct planning *planning)
{
    struct lanes *lanes = &planning->plan.lanes;
    bool is_mixed = lanes_are_mixed(lanes);
    size_t looking = reservations_looking(planning->pass->scheduler);
    size_t anywhere = 2 + (is_mixed && lanes->count ? 2048 / lanes->count : 0);
    size_t count = planning->plan.count;

    lanes_look(lanes);
    give_back_unknown(planning);
    planning->plan.count = 0;
    for (size_t i = 0; i < count; i++) {
        struct placed *placed = &planning->plan.placed[planning->plan.count];
        *placed = planning->plan.placed[i];
        if (planned_is_unknown(placed->entry)) {
            planning->plan.count += place_again(planning, placed);
            continue;
        }
        planning->plan.count++;
        if (placed->entry->planned_us <= planning->pass->now_us)
            continue;
        bool is_plain = !is_mixed && placed->shares.count == 1;
        if (is_plain || !anywhere) {
            compress_one(planning, placed, is_plain && i < looking);
        } else {
            compress_any(planning, placed);
            anywhere--;
        }
    }
}

/* ---- who starts ---- */

/* While it does, scheduler_shares() tells how many of each lane it takes. */
static void start(struct planning *planning, struct schedule_entry *entry, size_t domain,
                  const struct lane_shares *shares)
{
    struct scheduler *scheduler = planning->pass->scheduler;

    scheduler->shares = memory_resize(scheduler->shares, planning->plan.lanes.count + 1,
                                      sizeof(*scheduler->shares));
    memset(scheduler->shares, 0, planning->plan.lanes.count * sizeof(*scheduler->shares));
    for (size_t i = 0; i < shares->count; i++)
        scheduler->shares[shares->items[i].lane] = shares->items[i].systems;
    scheduler->starting = shares;
    scheduler->starting_end_us = later_us(planning->pass->now_us, entry_span_us(entry));
    pass_start(planning->pass, entry, domain);
    scheduler->holds.stand &= !scheduler->starting; /* it could not start after all */
    scheduler->starting = NULL;
}

static bool start_now(struct planning *planning, struct schedule_entry *entry)
{
    struct lane_demand demand = entry_demand(entry), rather = demand;
    struct lane_place there;

    demand.at_once = rather.at_once = true;
    rather.choice = entry->choice ? entry->choice->rather : NULL;
    if (rather.choice && lanes_find_now(&planning->plan.lanes, &rather, &there))
        demand = rather;
    else if (!lanes_find_now(&planning->plan.lanes, &demand, &there))
        return false;
    demand.span_us = entry_span_us(entry);
    lanes_take(&planning->plan.lanes, &demand, &there, &planning->shares);
    start(planning, entry, there.domain, &planning->shares);
    return true;
}

/* Late, it runs on for longer than was planned; and so for whoever waits for it. */
static bool start_placed(struct planning *planning, struct placed *placed)
{
    struct scheduler *scheduler = planning->pass->scheduler;
    const struct lane_demand demand = entry_demand(placed->entry);

    scheduler->holds.stand &= placed->entry->planned_us == planning->pass->now_us;
    if (scheduler->strayed || !lanes_start(&planning->plan.lanes, &demand, &placed->shares)) {
        scheduler->holds.stand = false;
        return false;
    }
    start(planning, placed->entry, placed->entry->domain, &placed->shares);
    free(placed->shares.items);
    return true;
}

static void start_kept(struct planning *planning)
{
    struct plan *plan = &planning->plan;
    size_t left = 0;

    for (size_t i = 0; i < plan->count; i++)
        if (plan->placed[i].entry->planned_us > planning->pass->now_us ||
            !start_placed(planning, &plan->placed[i]))
            plan->placed[left++] = plan->placed[i];
    plan->count = left;
}

static const struct waiting_filter anybody = { UINT32_MAX, UINT32_MAX, INT64_MAX };

/* Do windows alone keep it from starting now? Whom they keep as well, as he takes no less time and
 * needs more than they leave, is in `open` no more. */
static bool is_closed(const struct lanes *lanes, const struct schedule_entry *entry,
                      struct waiting_filter *open)
{
    const struct lane_demand demand = entry_demand(entry);
    uint32_t left;

    if (!lanes_are_closed(lanes, &demand, &left))
        return false;
    if (!entry->reservation && !entry->choice && !entry->makes_way)
        *open = (struct waiting_filter){ open->systems, left, entry->limit_us - 1 };
    return true;
}

/* Nothing happens at that moment but that its limit no longer ends before the next edge. */
static void await_closing(struct planning *planning, const struct schedule_entry *entry)
{
    const struct lanes *lanes = &planning->plan.lanes;
    int64_t open_us = entry_open_us(entry);
    int64_t edge_us = lanes_next_edge(lanes, later_us(lanes->now_us, open_us) - 1);

    if (edge_us < INT64_MAX && edge_us - open_us + 1 < planning->closing_us)
        planning->closing_us = edge_us - open_us + 1;
}

struct schedule_entry *scheduler_first_open(const struct scheduler *scheduler, uint32_t systems,
                                            const struct lanes *lanes)
{
    struct waiting_filter open = { systems, UINT32_MAX, INT64_MAX };
    struct waiting_place at = { 0, 0 };
    struct schedule_entry *entry;

    while ((entry = waiting_find(&scheduler->waiting, &at, &open)) && lanes &&
           is_closed(lanes, entry, &open))
        at.slot++;
    return entry;
}

/* From the head: who can starts, as long as there are fewer than `depth` that wait for their time.
 * The first behind them, or NULL. Whom windows keep does not count, unless there are very many;
 * where others may pass, the first of them has a place as well, or under conservative each. */
static struct schedule_entry *start_or_reserve(struct planning *planning)
{
    struct scheduler *scheduler = planning->pass->scheduler;
    size_t depth = depth_of(scheduler), reserved = 0, closed = 0;
    bool may_pass = scheduler->rules.backfill != SCHEDULE_BACKFILL_NONE;
    bool plans = scheduler_plans(scheduler);
    struct waiting_filter open = anybody, ignored;
    struct waiting_place at = { 0, 0 }, behind;
    struct lanes *lanes = &planning->plan.lanes;

    while (reserved < depth && closed < CLOSED && !scheduler->strayed) {
        struct schedule_entry *entry = waiting_find(&scheduler->waiting, &at, &open);
        if (!entry)
            return NULL;
        waiting_walk(&scheduler->waiting, &at);
        if (entry->planned_us < INT64_MAX) {
            ++*(depth < SIZE_MAX && is_closed(lanes, entry, &ignored) ? &closed : &reserved);
            continue;
        }
        const struct lane_demand demand = entry_demand(entry), placed = plan_demand(entry);
        struct lane_place later;
        behind = at;
        const struct schedule_entry *next = waiting_walk(&scheduler->waiting, &behind);
        if (start_now(planning, entry)) {
            if (!next)
                return NULL;
            at = waiting_place_of(next);
            continue;
        }
        bool counts = depth == SIZE_MAX || !is_closed(lanes, entry, plans ? &ignored : &open);
        if (counts && !plans)
            await_closing(planning, entry);
        if (!may_pass && counts)
            return NULL;
        if (!counts && !plans && (!may_pass || closed))
            continue;
        if (!lanes_find(lanes, &demand, planning->pass->now_us, INT64_MAX, &later))
            continue; /* it fits nowhere as it is, and keeps nobody back */
        if (scheduler->planned_count > reserved + closed) {
            pass_strays(scheduler); /* by a new order some behind it have one */
            return NULL;
        }
        lanes_take(lanes, &placed, &later, place(planning, entry));
        if (plans)
            reservation_make(scheduler, entry, later.domain, later.start_us);
        ++*(counts ? &reserved : &closed);
    }
    return scheduler->strayed ? NULL : waiting_walk(&scheduler->waiting, &at);
}

static int by_limit(const void *a, const void *b)
{
    const struct schedule_entry *one = *(struct schedule_entry *const *)a;
    const struct schedule_entry *other = *(struct schedule_entry *const *)b;

    return (one->limit_us > other->limit_us) - (one->limit_us < other->limit_us);
}

/* What any job that may start now looks like. */
static struct waiting_filter filter_of(const struct planning *planning)
{
    struct waiting_filter filter = { 0, 0, 0 };

    lanes_most(&planning->plan.lanes, &filter.systems, &filter.limit_us);
    return filter;
}

/* Whether the only change since the last backfill is one arrival at the end of the queue. */
static bool has_only_grown(const struct pass *pass)
{
    const struct scheduler *scheduler = pass->scheduler;

    return pass->now_us < scheduler->rescan_us && pass->now_us < scheduler->next_us &&
           !scheduler_plans(scheduler) && scheduler->rules.order != SCHEDULE_ORDER_WFP &&
           scheduler->newcomer_count == 1 && scheduler->newcomer &&
           !scheduler_after(scheduler, scheduler->newcomer);
}

/* Jobs that backfill has found no place for. */
struct misfits {
    struct schedule_entry items[MISFITS];
    size_t count;
};

bool entry_needs_at_least(const struct schedule_entry *entry, const struct schedule_entry *other)
{
    return entry->workers >= other->workers && entry->memory_mib >= other->memory_mib &&
           entry->limit_us >= other->limit_us && entry->systems == other->systems &&
           entry->of_host == other->of_host && entry->one_group >= other->one_group &&
           entry->one_host >= other->one_host && entry->node_systems == other->node_systems &&
           entry->is_exclusive >= other->is_exclusive && entry->reservation == other->reservation &&
           entry_open_us(entry) >= entry_open_us(other) && !other->choice;
}

/* start_now(), without a search if a smaller job has found no place. Backfill frees nothing. */
static bool start_candidate(struct planning *planning, struct schedule_entry *entry,
                            struct misfits *misfits)
{
    size_t kept = 0;

    if (!entry_needs_host(entry) && !planning->plan.lanes.has_fabric)
        return start_now(planning, entry);
    for (size_t i = 0; i < misfits->count; i++)
        if (entry_needs_at_least(entry, &misfits->items[i]))
            return false;
    if (start_now(planning, entry))
        return true;
    for (size_t i = 0; i < misfits->count; i++)
        if (!entry_needs_at_least(&misfits->items[i], entry))
            misfits->items[kept++] = misfits->items[i];
    misfits->count = kept;
    if (kept < MISFITS)
        misfits->items[misfits->count++] = *entry;
    return false;
}

/* What fits between the reservations. */
static void backfill(struct planning *planning, const struct schedule_entry *first)
{
    struct scheduler *scheduler = planning->pass->scheduler;
    struct waiting_filter filter = filter_of(planning);
    owned(waiting_search_done) struct waiting_search search =
        waiting_search_from(&scheduler->waiting, first);
    size_t most =
        scheduler->needing_host || planning->plan.lanes.has_fabric ? HOST_CANDIDATES : SIZE_MAX;
    struct misfits misfits;
    struct holes holes;

    scheduler->candidate_count = misfits.count = holes.count = 0;
    if (scheduler->needing_host)
        holes_find(&planning->plan.lanes, &holes);
    for (struct schedule_entry *entry; filter.systems && scheduler->candidate_count < most &&
                                       (entry = waiting_search_next(&search, &filter));)
        if (entry->planned_us == INT64_MAX) /* else windows kept it when it was given its place */
            pass_add_candidate(planning->pass, entry);
    if (scheduler->rules.backfill == SCHEDULE_BACKFILL_EASY_SJBF)
        sort_stable(scheduler->candidates, scheduler->candidate_count,
                    sizeof(*scheduler->candidates), by_limit);
    for (size_t i = 0; i < scheduler->candidate_count && filter.systems && !scheduler->strayed;
         i++) {
        struct schedule_entry *entry = scheduler->candidates[i];
        assert(entry->planned_us == INT64_MAX); /* its place would outlast its start */
        if (entry->systems > filter.systems || entry->limit_us > filter.limit_us ||
            (entry->of_host && !holes_may_fit(&holes, entry)) ||
            !start_candidate(planning, entry, &misfits))
            continue;
        filter = filter_of(planning);
        if (scheduler->needing_host)
            holes_find(&planning->plan.lanes, &holes);
    }
}

/* One that is due waits for an end, and for no time. */
static int64_t next_look(const struct planning *planning)
{
    int64_t next_us = lanes_next_edge(&planning->plan.lanes, planning->plan.lanes.now_us);

    if (planning->closing_us < next_us)
        next_us = planning->closing_us;
    for (size_t i = 0; i < planning->plan.count; i++) {
        const struct schedule_entry *entry = planning->plan.placed[i].entry;
        if (entry && entry->planned_us > planning->plan.lanes.now_us && entry->planned_us < next_us)
            next_us = entry->planned_us;
    }
    return next_us;
}

/* The plan of the pass before, if nothing but newcomers and ends came since. */
static bool go_on(struct planning *planning)
{
    struct scheduler *scheduler = planning->pass->scheduler;

    if (!scheduler->holds.stand || scheduler->plan_wanted)
        return false;
    planning->plan = scheduler->plan;
    scheduler->plan = (struct plan){ .placed = NULL };
    lanes_forget(&planning->plan.lanes, planning->pass->now_us);
    return true;
}

static void plan_anew(struct planning *planning)
{
    const struct pass *pass = planning->pass;
    struct scheduler *scheduler = pass->scheduler;

    lanes_init(&planning->plan.lanes, pass->now_us);
    scheduler->fill(scheduler->fill_userdata, &planning->plan.lanes);
    if (!lanes_are_alike(&planning->plan.lanes, &scheduler->plan.lanes))
        holds_done(&scheduler->holds);
    place_kept(planning);
    scheduler->holds.stand = scheduler_plans(scheduler);
    scheduler->holds.returned = 0;
}

void pass_lanes(const struct pass *pass)
{
    struct scheduler *scheduler = pass->scheduler;
    struct planning planning = { .pass = pass, .closing_us = INT64_MAX };
    bool goes_on = go_on(&planning), is_roomier = scheduler->roomier;

    if (!goes_on)
        plan_anew(&planning);
    lanes_begin(&planning.plan.lanes, pass->now_us);
    scheduler->roomier = false; /* who starts may set it again */
    if (goes_on && !is_roomier && scheduler->newcomer_count == 1 && scheduler->newcomer &&
        scheduler->next_us > pass->now_us) {
        start_now(&planning, scheduler->newcomer); /* the others could not, and cannot now */
    } else {
        if (is_roomier)
            compress(&planning);
        start_kept(&planning);
        const struct schedule_entry *behind = start_or_reserve(&planning);
        scheduler->may_reserve = !behind;
        if (behind && has_only_grown(pass))
            behind = scheduler->newcomer;
        else
            scheduler->rescan_us = behind ? later_us(pass->now_us, RESCAN_US) : 0;
        if (behind)
            backfill(&planning, behind);
    }
    scheduler->plan_wanted = false;
    scheduler->newcomer = NULL;
    scheduler->newcomer_count = 0;
    scheduler->next_us = next_look(&planning);
    plan_done(&scheduler->plan);
    if (scheduler_plans(scheduler)) {
        scheduler->plan = planning.plan;
        planning.plan = (struct plan){ .placed = NULL };
    }
    planning_done(&planning);
}
