/* What the scheduler promises, on workloads that nobody chose: never more than there is, no promise
 * broken by who passes, and everybody starts. */
#include <stdlib.h>

#include "base/later.h"
#include "base/memory.h"
#include "base/random.h"
#include "scheduler/lanes.h"
#include "scheduler/outlook.h"
#include "scheduler/scheduler.h"
#include "tap.h"

enum { JOBS = 300, DOMAINS_MAX = 3, SEEDS = 5 };

struct load {
    struct schedule_entry entry; /* first: grants find it */
    int64_t run_us;
    int64_t promised_us; /* the earliest that it was promised; INT64_MAX: nothing yet */
    int64_t start_us;    /* -1: not yet */
};

/* Of those that run, the one that ends first; NULL: none runs. */
static struct load *next_end(struct load *loads, size_t count)
{
    struct load *next = NULL;

    for (size_t i = 0; i < count; i++)
        if (loads[i].entry.is_running &&
            (!next || loads[i].start_us + loads[i].run_us < next->start_us + next->run_us))
            next = &loads[i];
    return next;
}

/* What the sites of all tests have. */
struct clock {
    struct scheduler *scheduler;
    int64_t now_us;
    size_t started;
};

/* It starts, no later than it was promised. */
static void begin(struct clock *clock, struct load *load, size_t domain)
{
    int64_t systems = load->entry.systems;

    ck_assert_int_eq(load->start_us, -1);
    ck_assert_int_le(clock->now_us, load->promised_us);
    clock->started++;
    load->start_us = clock->now_us;
    scheduler_idle(clock->scheduler, domain, -systems);
    scheduler_run(clock->scheduler, &load->entry, domain,
                  clock->now_us + entry_span_us(&load->entry));
    scheduler_returns(clock->scheduler, &load->entry, systems);
}

static void end(struct clock *clock, struct load *load)
{
    int64_t systems = load->entry.returns;

    scheduler_returns(clock->scheduler, &load->entry, -systems);
    scheduler_idle(clock->scheduler, load->entry.domain, systems);
    scheduler_done(clock->scheduler, &load->entry);
    scheduler_ended(clock->scheduler);
}

/* What comes next, and its time: the job that arrives then, a time that the scheduler waits for, or
 * the end of `ret_load` (NULL: nothing ends, and somebody may wait for ever). */
enum next { ARRIVAL, DUE, END };

static enum next go_on(struct clock *clock, struct load *loads, size_t arrived, size_t count,
                       int64_t arrival_us, struct load **ret_load)
{
    struct load *first = *ret_load = next_end(loads, arrived);
    int64_t due_us = scheduler_next(clock->scheduler);
    int64_t end_us = first ? first->start_us + first->run_us : INT64_MAX;

    if (arrived < count && arrival_us <= end_us && arrival_us <= due_us) {
        clock->now_us = arrival_us;
        return ARRIVAL;
    }
    if (due_us < end_us) {
        ck_assert_int_ge(due_us, clock->now_us);
        clock->now_us = due_us;
        return DUE;
    }
    if (first)
        clock->now_us = end_us;
    return END;
}

/* One that waits may be cancelled: how many are. */
static size_t cancel_one(struct scheduler *scheduler, struct load *loads, size_t count,
                         struct random *random)
{
    size_t back = 1 + random_below(random, 20); /* who came lately may still wait */
    struct load *load = back <= count ? &loads[count - back] : NULL;

    if (!load || !load->entry.chunk)
        return 0;
    scheduler_withdraw(scheduler, &load->entry);
    return 1;
}

/* Some have none, and end all the same. */
static void set_limit(struct load *load, struct random *random, bool ends_early)
{
    int64_t limit_us = 1 + (int64_t)random_below(random, 100);

    load->run_us = ends_early ? 1 + (int64_t)random_below(random, (uint64_t)limit_us) : limit_us;
    load->entry.limit_us = random_below(random, 10) ? limit_us : INT64_MAX;
}

struct site {
    struct clock clock;
    struct load loads[JOBS];
    int64_t idle[DOMAINS_MAX];
    struct random random; /* of scores */
};

static void on_grant(void *userdata, struct schedule_entry *entry, size_t domain)
{
    struct site *site = userdata;

    ck_assert_int_ge(site->idle[domain], entry->systems);
    site->idle[domain] -= entry->systems;
    begin(&site->clock, (struct load *)entry, domain);
}

/* What is promised may come earlier, never later. */
static void remember_promises(struct site *site)
{
    for (size_t i = 0; i < JOBS; i++) {
        struct load *load = &site->loads[i];
        if (!load->entry.chunk || load->entry.planned_us >= PROFILE_ENDLESS_US)
            continue;
        ck_assert_int_le(load->entry.planned_us, load->promised_us);
        load->promised_us = load->entry.planned_us;
    }
}

/* Where the order changes, who comes first by now may need the place that was promised. */
static bool promises_last(const struct scheduler *scheduler)
{
    enum schedule_order order = scheduler_rules(scheduler)->order;

    return order != SCHEDULE_ORDER_POLICY && order != SCHEDULE_ORDER_WFP;
}

/* Each job is an account of its own, and its score is its share. */
static void set_scores(struct scheduler *scheduler,
                       struct score_job (*describe)(void *, const struct schedule_entry *),
                       void *userdata)
{
    const struct score_basis basis = { .rules = { .weights = { [SCORE_SHARE] = 1 } } };

    scheduler_score(scheduler, &(struct scheduler_scoring){ basis, describe, userdata });
}

/* Any score, but another each time. */
static struct score_job random_score(void *userdata, const struct schedule_entry *entry)
{
    return (struct score_job){ .account = entry->number,
                               .share = (int64_t)random_below(userdata, 1000) };
}

static void pass(struct site *site)
{
    struct scheduler *scheduler = site->clock.scheduler;

    if (scheduler_rules(scheduler)->order == SCHEDULE_ORDER_POLICY)
        set_scores(scheduler, random_score, &site->random);
    scheduler_pass(scheduler, site->clock.now_us, on_grant, site);
    ck_assert(scheduler_is_settled(scheduler, site->clock.now_us));
    if (promises_last(scheduler))
        remember_promises(site);
}

struct kind {
    struct schedule_rules rules;
    size_t domains;
    int64_t apart_us; /* arrivals, at most; 0: all wait at once */
};

static void submit_load(struct site *site, const struct kind *kind, size_t number,
                        struct random *random, bool ends_early)
{
    struct load *load = &site->loads[number];

    *load = (struct load){ .promised_us = INT64_MAX, .start_us = -1 };
    load->entry.number = number + 1;
    load->entry.submitted_us = site->clock.now_us;
    set_limit(load, random, ends_early);
    load->entry.systems = 1 + (uint32_t)random_below(random, 8);
    if (kind->rules.order == SCHEDULE_ORDER_POLICY) /* where nothing is promised for good */
        load->entry.bucket = (uint16_t)random_below(random, 4);
    scheduler_wait(site->clock.scheduler, &load->entry);
}

/* Arrivals and ends at their times, until all have started; `ends_early`: jobs do not take all of
 * their limit. */
static void run(struct site *site, uint64_t seed, const struct kind *kind, bool ends_early)
{
    struct random random;
    size_t arrived = 0, ended = 0, cancelled = 0;
    int64_t arrival_us = 0;

    *site = (struct site){ .clock.scheduler = scheduler_new(&kind->rules) };
    random_init(&random, random_mix(seed));
    random_init(&site->random, random_mix(seed + 1));
    for (size_t i = 0; i < kind->domains; i++) {
        site->idle[i] = 8;
        scheduler_add_domain(site->clock.scheduler);
        scheduler_idle(site->clock.scheduler, i, 8);
    }
    while (ended + cancelled < JOBS) {
        struct load *load;
        switch (go_on(&site->clock, site->loads, arrived, JOBS, arrival_us, &load)) {
        case ARRIVAL:
            submit_load(site, kind, arrived++, &random, ends_early);
            if (ends_early)
                cancelled += cancel_one(site->clock.scheduler, site->loads, arrived, &random);
            if (kind->apart_us)
                arrival_us += (int64_t)random_below(&random, (uint64_t)kind->apart_us);
            break;
        case DUE: break;
        case END:
            ck_assert_ptr_nonnull(load); /* else somebody waits for ever */
            site->idle[load->entry.domain] += load->entry.returns;
            end(&site->clock, load);
            ended++;
            break;
        }
        pass(site);
    }
    ck_assert_uint_eq(site->clock.started + cancelled, JOBS);
    for (size_t i = 0; i < kind->domains; i++)
        ck_assert_int_eq(site->idle[i], 8);
    scheduler_free(site->clock.scheduler);
}

static const struct kind kinds[] = {
    { { SCHEDULE_BACKFILL_NONE, SCHEDULE_ORDER_FCFS, 0 }, 1, 40 },
    { { SCHEDULE_BACKFILL_EASY, SCHEDULE_ORDER_FCFS, 0 }, 1, 40 },
    { { SCHEDULE_BACKFILL_EASY, SCHEDULE_ORDER_FCFS, 0 }, 3, 40 },
    { { SCHEDULE_BACKFILL_EASY_SJBF, SCHEDULE_ORDER_FCFS, 0 }, 2, 40 },
    { { SCHEDULE_BACKFILL_EASY, SCHEDULE_ORDER_SJF, 0 }, 1, 40 },
    { { SCHEDULE_BACKFILL_EASY, SCHEDULE_ORDER_WFP, 0 }, 2, 40 },
    { { SCHEDULE_BACKFILL_CONSERVATIVE, SCHEDULE_ORDER_FCFS, 0 }, 1, 40 },
    { { SCHEDULE_BACKFILL_CONSERVATIVE, SCHEDULE_ORDER_FCFS, 0 }, 3, 40 },
    { { SCHEDULE_BACKFILL_CONSERVATIVE, SCHEDULE_ORDER_FCFS, 5 }, 2, 40 },
    { { SCHEDULE_BACKFILL_EASY, SCHEDULE_ORDER_POLICY, 0 }, 2, 40 },
    { { SCHEDULE_BACKFILL_CONSERVATIVE, SCHEDULE_ORDER_POLICY, 5 }, 2, 40 },
    { { SCHEDULE_BACKFILL_CONSERVATIVE, SCHEDULE_ORDER_WFP, 3 }, 2, 40 },
    /* More than look for an earlier time when one ends: who does not look keeps his. */
    { { SCHEDULE_BACKFILL_CONSERVATIVE, SCHEDULE_ORDER_FCFS, 290 }, 1, 0 },
    { { SCHEDULE_BACKFILL_CONSERVATIVE, SCHEDULE_ORDER_FCFS, 290 }, 3, 0 },
};

/* Under conservative backfill on_grant() and remember_promises() hold it to every promise, also
 * when jobs end early or are cancelled. */
START_TEST(all_start_within_what_there_is_and_was_promised)
{
    static struct site site;

    for (int seed = 1; seed <= tap_rounds(SEEDS); seed++) {
        run(&site, (uint64_t)seed, &kinds[_i], true);
        run(&site, (uint64_t)seed, &kinds[_i], false);
    }
}
END_TEST

/* ---- windows ---- */

enum { WINDOWED_JOBS = 120, HOSTS = 2, HOST_SYSTEMS = 6, LANES = 3, WINDOWS = 12 };

/* The systems of each host in turn are of each lane; all lanes have windows of their own. */
struct windowed {
    struct clock clock;
    struct lane_window windows[LANES][WINDOWS];
    struct load loads[WINDOWED_JOBS];
    struct load *holders[HOSTS][HOST_SYSTEMS];
};

static void fill_lanes(void *userdata, struct lanes *lanes)
{
    const struct windowed *site = userdata;

    static const int64_t shared[LANE_SHARED] = { LANE_UNCOUNTED, LANE_UNCOUNTED };

    for (size_t host = 0; host < HOSTS; host++) {
        lanes_add_group(lanes, host, shared);
        for (size_t i = 0; i < LANES; i++) {
            struct lane *lane = lanes_add(lanes, site->windows[i], i ? WINDOWS : 0, 0);
            for (size_t at = i; at < HOST_SYSTEMS; at += LANES) {
                const struct load *load = site->holders[host][at];
                if (load)
                    lane_free_from(lane, load->entry.end_us, 1);
                else
                    lane_idle(lane, 1);
            }
        }
    }
}

/* No system is given to a job that would meet a window of it. */
static void check_windows(const struct windowed *site, const struct load *load, size_t lane)
{
    int64_t end_us = later_us(site->clock.now_us, load->entry.limit_us);
    bool within = !load->entry.reservation;

    for (size_t i = 0; lane && i < WINDOWS; i++) {
        const struct lane_window *window = &site->windows[lane][i];
        bool meets = window->from_us < end_us && site->clock.now_us < window->until_us;
        if (window->reservation && window->reservation == load->entry.reservation)
            within |= window->from_us <= site->clock.now_us && end_us <= window->until_us;
        else
            ck_assert(!meets);
    }
    ck_assert(within);
}

static void on_windowed_grant(void *userdata, struct schedule_entry *entry, size_t host)
{
    struct windowed *site = userdata;
    struct load *load = (struct load *)entry;
    uint32_t *shares = scheduler_shares(site->clock.scheduler), taken = 0;

    ck_assert_ptr_nonnull(shares);
    for (size_t at = 0; at < HOST_SYSTEMS; at++) {
        uint32_t *share = &shares[host * LANES + at % LANES];
        if (site->holders[host][at] || !*share)
            continue;
        check_windows(site, load, at % LANES);
        site->holders[host][at] = load;
        --*share;
        taken++;
    }
    ck_assert_uint_eq(taken, entry->systems);
    begin(&site->clock, load, host);
}

static void end_windowed(struct windowed *site, struct load *load)
{
    for (size_t at = 0; at < HOST_SYSTEMS; at++)
        if (site->holders[load->entry.domain][at] == load)
            site->holders[load->entry.domain][at] = NULL;
    end(&site->clock, load);
}

/* Windows of lane 1 are for nobody, those of lane 2 for whoever names reservation 7. */
static void make_windows(struct windowed *site, struct random *random)
{
    for (size_t i = 1; i < LANES; i++) {
        int64_t us = 50, long_us = 1000000; /* the last of reservation 7: all find a place in it */
        for (size_t at = 0; at < WINDOWS; at++) {
            int64_t span_us = i == 2 && at + 1 == WINDOWS ? long_us : 60;
            us += (int64_t)random_below(random, 300);
            site->windows[i][at] = (struct lane_window){ us, us + span_us, i == 1 ? 3 : 7 };
            us += span_us;
        }
    }
}

static void make_load(struct windowed *site, struct random *random, size_t number, bool ends_early)
{
    struct load *load = &site->loads[number];

    *load = (struct load){ .promised_us = INT64_MAX, .start_us = -1 };
    load->entry.number = number + 1;
    load->entry.submitted_us = site->clock.now_us;
    load->entry.systems = 1 + (uint32_t)random_below(random, 4);
    set_limit(load, random, ends_early);
    if (load->entry.limit_us < INT64_MAX && random_below(random, 20) == 0) {
        load->entry.reservation = 7;
        load->entry.systems = 1;
    }
    scheduler_wait(site->clock.scheduler, &load->entry);
}

/* In lanes: none moves later, and what is foretold of a reservation is the reservation. */
static void keep_promises(const struct scheduler *scheduler, struct load *loads, size_t count,
                          int64_t now_us)
{
    struct outlook *outlook = outlook_new(scheduler, now_us, false);
    size_t told = 0;
    int64_t start_us;

    for (size_t i = 0; i < count; i++) {
        struct load *load = &loads[i];
        if (!load->entry.chunk || load->entry.planned_us >= PROFILE_ENDLESS_US)
            continue;
        ck_assert_int_le(load->entry.planned_us, load->promised_us);
        load->promised_us = load->entry.planned_us;
    }
    for (const struct schedule_entry *entry; (entry = outlook_next(outlook, &start_us)); told++) {
        outlook_take(outlook, entry);
        if (entry->planned_us > now_us && entry->planned_us < PROFILE_ENDLESS_US)
            ck_assert_int_eq(start_us, entry->planned_us);
    }
    ck_assert_uint_eq(told, scheduler_count(scheduler));
    outlook_free(outlook);
}

static void run_windowed(struct windowed *site, uint64_t seed, const struct schedule_rules *rules,
                         bool ends_early)
{
    struct random random;
    size_t arrived = 0, ended = 0, cancelled = 0;
    int64_t arrival_us = 0;

    *site = (struct windowed){ .clock.scheduler = scheduler_new(rules) };
    struct scheduler *scheduler = site->clock.scheduler;
    random_init(&random, random_mix(seed));
    make_windows(site, &random);
    for (size_t i = 0; i < HOSTS; i++) {
        scheduler_add_domain(scheduler);
        scheduler_idle(scheduler, i, HOST_SYSTEMS);
    }
    scheduler_set_lanes(scheduler, fill_lanes, site, true);
    while (ended + cancelled < WINDOWED_JOBS) {
        struct load *load;
        switch (go_on(&site->clock, site->loads, arrived, WINDOWED_JOBS, arrival_us, &load)) {
        case ARRIVAL:
            make_load(site, &random, arrived++, ends_early);
            if (ends_early)
                cancelled += cancel_one(scheduler, site->loads, arrived, &random);
            arrival_us += (int64_t)random_below(&random, 30);
            break;
        case DUE: break;
        case END:
            ck_assert_ptr_nonnull(load); /* else somebody waits for ever */
            end_windowed(site, load);
            ended++;
            break;
        }
        scheduler_pass(scheduler, site->clock.now_us, on_windowed_grant, site);
        ck_assert(scheduler_is_settled(scheduler, site->clock.now_us));
        if (promises_last(scheduler))
            keep_promises(scheduler, site->loads, arrived, site->clock.now_us);
    }
    ck_assert_uint_eq(site->clock.started + cancelled, WINDOWED_JOBS);
    scheduler_free(scheduler);
}

START_TEST(no_job_meets_a_window_and_all_start)
{
    static struct windowed site;

    for (int seed = 1; seed <= tap_rounds(4 * SEEDS); seed++) {
        run_windowed(&site, (uint64_t)seed, &kinds[_i].rules, true);
        run_windowed(&site, (uint64_t)seed, &kinds[_i].rules, false);
    }
}
END_TEST

/* ---- groups ---- */

enum { GROUPS = 6, GROUP_SYSTEMS = 4, GROUP_MIB = 100, GROUP_WORKERS = 6, GROUPED_JOBS = 270 };

/* The first half of the groups are of one host, the others of another; a lane for each. */
struct grouped {
    struct clock clock;
    struct load loads[GROUPED_JOBS];
    uint32_t held[GROUPS][GROUPED_JOBS]; /* systems */
    bool drained[GROUPS];                /* one of its systems ... */
    struct load *drained_of[GROUPS];     /* ... which that job still has; or NULL */
};

static size_t host_of(size_t group)
{
    return group / (GROUPS / 2);
}

static void fill_groups(void *userdata, struct lanes *lanes)
{
    static const int64_t shared[LANE_SHARED] = { GROUP_MIB, GROUP_WORKERS };
    const struct grouped *site = userdata;

    for (size_t i = 0; i < GROUPS; i++) {
        struct lane_group *group = lanes_add_group(lanes, host_of(i), shared);
        struct lane *lane = lanes_add(lanes, NULL, 0, 0);
        int64_t idle = GROUP_SYSTEMS - (site->drained[i] && !site->drained_of[i]);
        for (size_t at = 0; at < GROUPED_JOBS; at++) {
            const struct schedule_entry *entry = &site->loads[at].entry;
            const int64_t held[LANE_SHARED] = { entry->memory_mib, entry->workers };
            if (!site->held[i][at])
                continue;
            idle -= site->held[i][at];
            lane_free_from(lane, entry->end_us,
                           site->held[i][at] - (site->drained_of[i] == &site->loads[at]));
            lane_group_hold(group, held, site->held[i][at], entry->systems, entry->end_us);
        }
        lane_idle(lane, idle);
    }
}

/* Never more than there is, at no instant. */
static void check_group(const struct grouped *site, size_t group)
{
    int64_t systems = 0, mib = 0, workers = 0;

    for (size_t i = 0; i < GROUPED_JOBS; i++) {
        const struct schedule_entry *entry = &site->loads[i].entry;
        uint32_t held = site->held[group][i];
        if (!held)
            continue;
        systems += held;
        mib += lane_part(entry->memory_mib, held, entry->systems);
        workers += lane_part(entry->workers, held, entry->systems);
    }
    ck_assert_int_le(systems, GROUP_SYSTEMS - (site->drained[group] && !site->drained_of[group]));
    ck_assert_int_le(mib, GROUP_MIB);
    ck_assert_int_le(workers, GROUP_WORKERS);
}

static void on_grouped_grant(void *userdata, struct schedule_entry *entry, size_t host)
{
    struct grouped *site = userdata;
    struct load *load = (struct load *)entry;
    const uint32_t *shares = scheduler_shares(site->clock.scheduler);
    size_t groups = 0, number = (size_t)(load - site->loads);
    uint32_t taken = 0;

    for (size_t i = 0; i < GROUPS; i++) {
        if (!shares[i])
            continue;
        ck_assert_uint_eq(host_of(i), host);
        site->held[i][number] = shares[i];
        taken += shares[i];
        groups++;
        check_group(site, i);
    }
    ck_assert_uint_eq(taken, entry->systems);
    ck_assert(!entry->one_group || groups == 1);
    begin(&site->clock, load, host);
}

static void end_grouped(struct grouped *site, struct load *load)
{
    for (size_t i = 0; i < GROUPS; i++) {
        site->held[i][load - site->loads] = 0;
        if (site->drained_of[i] == load)
            site->drained_of[i] = NULL;
    }
    end(&site->clock, load);
}

static void submit_grouped(struct grouped *site, struct random *random, size_t number,
                           bool ends_early)
{
    struct load *load = &site->loads[number];

    *load = (struct load){ .promised_us = INT64_MAX, .start_us = -1 };
    load->entry.number = number + 1;
    load->entry.submitted_us = site->clock.now_us;
    load->entry.systems = 1 + (uint32_t)random_below(random, GROUP_SYSTEMS * 2);
    load->entry.workers = 1 + (uint16_t)random_below(random, GROUP_WORKERS);
    load->entry.memory_mib = (uint32_t)random_below(random, GROUP_MIB);
    load->entry.one_group = load->entry.systems <= GROUP_SYSTEMS && random_below(random, 3) == 0;
    set_limit(load, random, ends_early);
    scheduler_wait(site->clock.scheduler, &load->entry);
}

/* One of its systems is drained, or no longer. */
static void drain(struct grouped *site, size_t group)
{
    int64_t change = site->drained[group] ? 1 : -1, idle = GROUP_SYSTEMS;

    for (size_t i = 0; i < GROUPED_JOBS; i++) {
        idle -= site->held[group][i];
        if (!site->drained[group] && site->held[group][i])
            site->drained_of[group] = &site->loads[i];
    }
    if (!site->drained[group] && idle) /* rather an idle one */
        site->drained_of[group] = NULL;
    if (site->drained_of[group])
        scheduler_returns(site->clock.scheduler, &site->drained_of[group]->entry, change);
    else
        scheduler_idle(site->clock.scheduler, host_of(group), change);
    site->drained[group] = !site->drained[group];
    if (!site->drained[group])
        site->drained_of[group] = NULL;
    scheduler_refill(site->clock.scheduler);
}

/* It goes on, but is expected to end at another time. */
static void expect_end(struct grouped *site, struct load *load, int64_t end_us)
{
    int64_t systems = load->entry.returns;
    size_t host = load->entry.domain;

    scheduler_returns(site->clock.scheduler, &load->entry, -systems);
    scheduler_idle(site->clock.scheduler, host, systems);
    scheduler_done(site->clock.scheduler, &load->entry);
    scheduler_run(site->clock.scheduler, &load->entry, host, end_us);
    scheduler_idle(site->clock.scheduler, host, -systems);
    scheduler_returns(site->clock.scheduler, &load->entry, systems);
}

static void disturb(struct grouped *site, struct random *random, struct load *running)
{
    if (random_below(random, 4) == 0)
        drain(site, random_below(random, GROUPS));
    if (running && random_below(random, 4) == 0)
        expect_end(site, running, site->clock.now_us + (int64_t)random_below(random, 100));
}

static void undrain_all(struct grouped *site)
{
    for (size_t i = 0; i < GROUPS; i++)
        if (site->drained[i])
            drain(site, i);
}

/* `disturbed`: nothing is promised then, but there is never more than there is. */
static void run_grouped(struct grouped *site, uint64_t seed, const struct kind *kind,
                        bool ends_early, bool disturbed)
{
    struct random random;
    size_t arrived = 0, ended = 0, cancelled = 0;
    int64_t arrival_us = 0;

    *site = (struct grouped){ .clock.scheduler = scheduler_new(&kind->rules) };
    struct scheduler *scheduler = site->clock.scheduler;
    random_init(&random, random_mix(seed));
    for (size_t i = 0; i < 2; i++) {
        scheduler_add_domain(scheduler);
        scheduler_idle(scheduler, i, GROUPS / 2 * GROUP_SYSTEMS);
    }
    scheduler_set_lanes(scheduler, fill_groups, site, true);
    while (ended + cancelled < GROUPED_JOBS) {
        struct load *load;
        switch (go_on(&site->clock, site->loads, arrived, GROUPED_JOBS, arrival_us, &load)) {
        case ARRIVAL:
            submit_grouped(site, &random, arrived++, ends_early);
            if (ends_early)
                cancelled += cancel_one(scheduler, site->loads, arrived, &random);
            if (kind->apart_us)
                arrival_us += (int64_t)random_below(&random, 30);
            break;
        case DUE: break;
        case END:
            ck_assert(load || disturbed); /* else somebody waits for ever */
            if (load)
                end_grouped(site, load);
            else
                undrain_all(site);
            ended += load != NULL;
            break;
        }
        scheduler_pass(scheduler, site->clock.now_us, on_grouped_grant, site);
        ck_assert(scheduler_is_settled(scheduler, site->clock.now_us));
        if (disturbed)
            disturb(site, &random, next_end(site->loads, arrived));
        else if (promises_last(scheduler))
            keep_promises(scheduler, site->loads, arrived, site->clock.now_us);
    }
    ck_assert_uint_eq(site->clock.started + cancelled, GROUPED_JOBS);
    scheduler_free(scheduler);
}

START_TEST(what_a_group_has_is_never_exceeded_and_all_start)
{
    static struct grouped site;
    int rounds = kinds[_i].apart_us ? tap_rounds(4 * SEEDS) : 1; /* they take long */

    for (int seed = 1; seed <= rounds; seed++) {
        run_grouped(&site, (uint64_t)seed, &kinds[_i], true, false);
        run_grouped(&site, (uint64_t)seed, &kinds[_i], false, false);
        run_grouped(&site, (uint64_t)seed, &kinds[_i], true, true);
    }
}
END_TEST

/* ---- small cases, by hand ---- */

static struct score_job given_score(void *userdata, const struct schedule_entry *entry)
{
    return (struct score_job){ .account = entry->number,
                               .share = ((const int64_t *)userdata)[entry->number] };
}

START_TEST(the_greatest_score_is_first_and_equals_keep_their_order)
{
    const struct schedule_rules rules = { SCHEDULE_BACKFILL_NONE, SCHEDULE_ORDER_POLICY, 0 };
    struct scheduler *scheduler = scheduler_new(&rules);
    struct schedule_entry entries[6], *entry;
    int64_t scores[] = { 0, 5, 9, 5, 9, 1, 0 };
    static const uint64_t want[] = { 6, 2, 4, 1, 3, 5 };

    for (uint64_t i = 0; i < ELEMENTS(entries); i++) {
        entries[i] = (struct schedule_entry){ .number = i + 1, .systems = 1, .bucket = i < 5 };
        scheduler_wait(scheduler, &entries[i]);
    }
    set_scores(scheduler, given_score, scores);
    entry = scheduler_first(scheduler);
    for (size_t i = 0; i < ELEMENTS(want); i++, entry = scheduler_after(scheduler, entry))
        ck_assert_uint_eq(entry->number, want[i]);
    scheduler_free(scheduler);
}
END_TEST

struct small {
    struct scheduler *scheduler;
    struct schedule_entry entries[8];
    size_t count;
    int64_t now_us;
    uint64_t started[16];
    size_t started_count;
};

static void small_grant(void *userdata, struct schedule_entry *entry, size_t domain)
{
    struct small *small = userdata;

    small->started[small->started_count++] = entry->number;
    scheduler_idle(small->scheduler, domain, -(int64_t)entry->systems);
    scheduler_run(small->scheduler, entry, domain, small->now_us + entry_span_us(entry));
    scheduler_returns(small->scheduler, entry, entry->systems);
}

static struct schedule_entry *submit(struct small *small, uint32_t systems, int64_t limit_us,
                                     uint16_t bucket)
{
    struct schedule_entry *entry = &small->entries[small->count++];

    *entry = (struct schedule_entry){ .number = small->count,
                                      .submitted_us = small->now_us,
                                      .limit_us = limit_us,
                                      .systems = systems,
                                      .bucket = bucket };
    scheduler_wait(small->scheduler, entry);
    scheduler_pass(small->scheduler, small->now_us, small_grant, small);
    return entry;
}

static struct small small_new(enum schedule_backfill backfill, int64_t systems)
{
    const struct schedule_rules rules = { backfill, SCHEDULE_ORDER_FCFS, 0 };
    struct small small = { .scheduler = scheduler_new(&rules) };

    scheduler_add_domain(small.scheduler);
    scheduler_idle(small.scheduler, 0, systems);
    return small;
}

START_TEST(easy_lets_pass_who_ends_in_time_or_fits_beside)
{
    static const struct {
        uint32_t systems;
        int64_t limit_us;
        bool passes;
    } rows[] = {
        { 1, 100, true },  /* ends when the first can start */
        { 1, 101, false }, /* one too late, and nothing is left over */
        { 2, 50, false },  /* does not fit */
        { 1, INT64_MAX, false },
    };

    /* 3 of 4 run until 100; the first waits for all 4. */
    for (size_t i = 0; i < ELEMENTS(rows); i++) {
        struct small small = small_new(SCHEDULE_BACKFILL_EASY, 4);
        submit(&small, 3, 100, 0);
        submit(&small, 4, 10, 0);
        const struct schedule_entry *entry = submit(&small, rows[i].systems, rows[i].limit_us, 0);
        ck_assert_int_eq(entry->is_running, rows[i].passes);
        scheduler_free(small.scheduler);
    }
}
END_TEST

START_TEST(easy_counts_what_is_left_over_once)
{
    struct small small = small_new(SCHEDULE_BACKFILL_EASY, 6);

    submit(&small, 4, 100, 0);
    submit(&small, 5, 10, 0); /* waits until 100; one is left over then */
    ck_assert(submit(&small, 1, 1000, 0)->is_running);
    ck_assert(!submit(&small, 1, 1000, 0)->is_running);
    scheduler_free(small.scheduler);
}
END_TEST

START_TEST(nobody_knows_when_a_job_without_limit_ends_but_others_have_limits)
{
    struct small small = small_new(SCHEDULE_BACKFILL_EASY, 4);

    submit(&small, 3, INT64_MAX, 0);
    submit(&small, 2, 10, 0);
    ck_assert(submit(&small, 1, 1000, 0)->is_running);
    scheduler_free(small.scheduler);
}
END_TEST

static void small_end(struct small *small, struct schedule_entry *entry)
{
    int64_t systems = entry->returns;

    scheduler_returns(small->scheduler, entry, -systems);
    scheduler_idle(small->scheduler, 0, systems);
    scheduler_done(small->scheduler, entry);
    scheduler_ended(small->scheduler);
    scheduler_pass(small->scheduler, small->now_us, small_grant, small);
}

START_TEST(who_has_no_limit_passes_only_where_enough_is_left_for_good)
{
    for (int backfill = SCHEDULE_BACKFILL_EASY; backfill <= SCHEDULE_BACKFILL_CONSERVATIVE;
         backfill++) {
        struct small small = small_new((enum schedule_backfill)backfill, 6);
        struct schedule_entry *all = submit(&small, 6, 100, 0);
        struct schedule_entry *endless = submit(&small, 2, INT64_MAX, 0);
        const struct schedule_entry *wide = submit(&small, 5, 10, 0);
        const struct schedule_entry *other = submit(&small, 2, INT64_MAX, 0);
        small.now_us = 50;
        small_end(&small, all); /* also in the pass that starts the one that is waited for */
        ck_assert(endless->is_running && !other->is_running);
        small.now_us = 60;
        ck_assert(submit(&small, 1, INT64_MAX, 0)->is_running);
        small.now_us = 70;
        ck_assert(!submit(&small, 1, INT64_MAX, 0)->is_running);
        small_end(&small, endless);
        ck_assert(wide->is_running && !other->is_running);
        scheduler_free(small.scheduler);
    }
}
END_TEST

START_TEST(what_never_fits_keeps_nobody_back)
{
    for (int backfill = SCHEDULE_BACKFILL_EASY; backfill <= SCHEDULE_BACKFILL_CONSERVATIVE;
         backfill++) {
        struct small small = small_new((enum schedule_backfill)backfill, 4);
        submit(&small, 5, 10, 0);
        ck_assert(submit(&small, 4, 1000, 0)->is_running);
        scheduler_free(small.scheduler);
    }
}
END_TEST

START_TEST(a_higher_priority_takes_its_place_among_the_reservations)
{
    struct small small = small_new(SCHEDULE_BACKFILL_CONSERVATIVE, 4);

    submit(&small, 4, 100, 0);
    const struct schedule_entry *late = submit(&small, 4, 50, 1);
    ck_assert_int_eq(late->planned_us, 100);
    const struct schedule_entry *urgent = submit(&small, 4, 30, 0);
    ck_assert_int_eq(urgent->planned_us, 100);
    ck_assert_int_eq(late->planned_us, 130);
    scheduler_free(small.scheduler);
}
END_TEST

/* A job outlasts its limit, and a system breaks: nothing is promised that is not there. */
START_TEST(what_breaks_a_plan_is_planned_around)
{
    struct small small = small_new(SCHEDULE_BACKFILL_CONSERVATIVE, 4);
    struct schedule_entry *running = submit(&small, 2, 100, 0);
    const struct schedule_entry *wide = submit(&small, 4, 50, 0);

    ck_assert_int_eq(wide->planned_us, 100);
    scheduler_idle(small.scheduler, 0, -1);
    scheduler_pass(small.scheduler, small.now_us, small_grant, &small);
    ck_assert_int_eq(wide->planned_us, INT64_MAX); /* of 3 systems */
    scheduler_idle(small.scheduler, 0, 1);
    small.now_us = 100;
    scheduler_pass(small.scheduler, small.now_us, small_grant, &small);
    ck_assert(!wide->is_running && running->is_running);
    scheduler_returns(small.scheduler, running, -2);
    scheduler_done(small.scheduler, running);
    scheduler_run(small.scheduler, running, 0, 160); /* it has a grace */
    scheduler_returns(small.scheduler, running, 2);
    scheduler_pass(small.scheduler, small.now_us, small_grant, &small);
    ck_assert_int_eq(wide->planned_us, 160);
    scheduler_free(small.scheduler);
}
END_TEST

/* One that runs is known to end later than was thought, if nobody knows when: whoever will need his
 * systems for good fits before that no better. */
START_TEST(who_has_no_limit_does_not_pass_who_waits_for_another)
{
    struct small small = small_new(SCHEDULE_BACKFILL_CONSERVATIVE, 1);

    scheduler_add_domain(small.scheduler);
    scheduler_idle(small.scheduler, 1, 2);
    ck_assert_int_eq(submit(&small, 1, 500, 0)->domain, 0);
    struct schedule_entry *running = submit(&small, 1, INT64_MAX, 0);
    submit(&small, 2, INT64_MAX, 0);
    const struct schedule_entry *narrow = submit(&small, 1, INT64_MAX, 0);
    ck_assert_int_eq(narrow->planned_us, 500);
    small.now_us = 100;
    scheduler_returns(small.scheduler, running, -1);
    scheduler_done(small.scheduler, running);
    scheduler_run(small.scheduler, running, 1, 200 + entry_span_us(running));
    scheduler_returns(small.scheduler, running, 1);
    scheduler_pass(small.scheduler, small.now_us, small_grant, &small);
    ck_assert(scheduler_is_settled(small.scheduler, small.now_us));
    ck_assert_int_eq(narrow->planned_us, 500);
    scheduler_free(small.scheduler);
}
END_TEST

START_TEST(other_rules_hold_from_the_next_pass_on)
{
    struct small small = small_new(SCHEDULE_BACKFILL_NONE, 4);
    const struct schedule_rules easy = { SCHEDULE_BACKFILL_EASY, SCHEDULE_ORDER_FCFS, 0 };
    const struct schedule_rules all = { SCHEDULE_BACKFILL_CONSERVATIVE, SCHEDULE_ORDER_SJF, 0 };

    submit(&small, 3, 100, 0);
    const struct schedule_entry *wide = submit(&small, 4, 10, 0);
    const struct schedule_entry *brief = submit(&small, 1, 100, 0);
    ck_assert(!brief->is_running);
    scheduler_set_rules(small.scheduler, &easy);
    scheduler_pass(small.scheduler, small.now_us, small_grant, &small);
    ck_assert(brief->is_running);
    scheduler_set_rules(small.scheduler, &all);
    scheduler_pass(small.scheduler, small.now_us, small_grant, &small);
    ck_assert_int_eq(wide->planned_us, 100);
    ck_assert_int_eq(scheduler_next(small.scheduler), 100);
    scheduler_free(small.scheduler);
}
END_TEST

/* The first has a reservation, and those behind it none: they are told when it leaves them room. */
START_TEST(a_forecast_stands_on_the_reservations_of_others)
{
    struct small small = small_new(SCHEDULE_BACKFILL_CONSERVATIVE, 4);
    const struct schedule_rules first_only = { SCHEDULE_BACKFILL_CONSERVATIVE, SCHEDULE_ORDER_FCFS,
                                               1 };
    static const int64_t starts_us[] = { 100, 150, 150, INT64_MAX };

    scheduler_set_rules(small.scheduler, &first_only);
    submit(&small, 3, 100, 0);
    submit(&small, 4, 50, 0); /* at 100 */
    submit(&small, 1, 200, 0);
    submit(&small, 2, INT64_MAX, 0);
    submit(&small, 4, 10, 0); /* never: two are held for ever */
    struct outlook *outlook = outlook_new(small.scheduler, 0, false);
    for (size_t i = 0; i < ELEMENTS(starts_us); i++) {
        int64_t start_us;
        const struct schedule_entry *entry = outlook_next(outlook, &start_us);
        ck_assert_int_eq(start_us, starts_us[i]);
        outlook_take(outlook, entry);
    }
    int64_t start_us;
    ck_assert_ptr_null(outlook_next(outlook, &start_us));
    outlook_free(outlook);
    scheduler_free(small.scheduler);
}
END_TEST

enum { MANY = 2500 }; /* far more than are told the earliest hole */

static const struct lane_window closed = { 5000, 9000,
                                           1 }; /* to all of them, half of the systems */

static void fill_halves(void *userdata, struct lanes *lanes)
{
    static const int64_t shared[LANE_SHARED] = { LANE_UNCOUNTED, LANE_UNCOUNTED };

    (void)userdata;
    lanes_add_group(lanes, 0, shared);
    lane_idle(lanes_add(lanes, NULL, 0, 0), 3);
    lane_idle(lanes_add(lanes, &closed, 1, 0), 3);
}

/* What runs then, if all start when they were told. */
static int64_t running_at(const struct schedule_entry *entries, const int64_t *starts_us,
                          int64_t now_us)
{
    int64_t systems = 0;

    for (size_t i = 0; i < MANY; i++)
        if (starts_us[i] <= now_us && now_us < starts_us[i] + entries[i].limit_us)
            systems += entries[i].systems;
    return systems;
}

START_TEST(a_forecast_of_thousands_has_no_more_than_there_is_and_wastes_little)
{
    static struct schedule_entry entries[MANY];
    static int64_t starts_us[MANY];
    const struct schedule_rules rules = { SCHEDULE_BACKFILL_EASY, SCHEDULE_ORDER_FCFS, 0 };
    struct scheduler *scheduler = scheduler_new(&rules);
    int64_t work = 0, last_us = 0, start_us;
    struct random random;

    random_init(&random, random_mix(11));
    scheduler_add_domain(scheduler);
    scheduler_idle(scheduler, 0, 6);
    scheduler_set_lanes(scheduler, fill_halves, NULL, true);
    for (size_t i = 0; i < MANY; i++) {
        entries[i] = (struct schedule_entry){ .number = i + 1,
                                              .limit_us = 1 + (int64_t)random_below(&random, 100),
                                              .systems = 1 + (uint32_t)random_below(&random, 3) };
        work += entries[i].limit_us * entries[i].systems;
        scheduler_wait(scheduler, &entries[i]);
    }
    struct outlook *outlook = outlook_new(scheduler, 0, false);
    for (const struct schedule_entry *entry; (entry = outlook_next(outlook, &start_us));) {
        outlook_take(outlook, entry);
        starts_us[entry->number - 1] = start_us;
    }
    outlook_free(outlook);

    for (size_t i = 0; i < MANY; i++) {
        bool is_closed = closed.from_us <= starts_us[i] && starts_us[i] < closed.until_us;
        ck_assert_int_le(running_at(entries, starts_us, starts_us[i]), is_closed ? 3 : 6);
        last_us = starts_us[i] > last_us ? starts_us[i] : last_us;
    }
    ck_assert_int_le(running_at(entries, starts_us, closed.from_us), 3);
    ck_assert_int_le(last_us, (work + 3 * (closed.until_us - closed.from_us)) / 6 * 5 / 4);
    scheduler_free(scheduler);
}
END_TEST

/* Hundreds of chunks, joined and split: order and count stay right. */
START_TEST(a_long_queue_stays_in_order)
{
    enum { LONG = 20000 };
    const struct schedule_rules rules = { SCHEDULE_BACKFILL_NONE, SCHEDULE_ORDER_SJF, 0 };
    struct scheduler *scheduler = scheduler_new(&rules);
    struct schedule_entry *entries = memory_new(LONG * sizeof(*entries));
    struct random random;
    size_t count = 0, left = 0;

    random_init(&random, random_mix(7));
    for (size_t i = 0; i < LONG; i++) {
        entries[i] = (struct schedule_entry){ .number = i + 1,
                                              .limit_us = (int64_t)random_below(&random, 500),
                                              .systems = 1,
                                              .bucket = (uint16_t)random_below(&random, 3) };
        scheduler_wait(scheduler, &entries[i]);
        if (random_below(&random, 3) == 0) {
            struct schedule_entry *gone = &entries[random_below(&random, i + 1)];
            if (gone->chunk)
                scheduler_withdraw(scheduler, gone);
        }
    }
    for (size_t i = 0; i < LONG; i++)
        left += entries[i].chunk != NULL;
    const struct schedule_entry *before = NULL;
    for (const struct schedule_entry *entry = scheduler_first(scheduler); entry;
         before = entry, entry = scheduler_after(scheduler, entry)) {
        ck_assert_uint_eq(scheduler_ahead(scheduler, entry, LONG), count++);
        ck_assert(!before || before->bucket < entry->bucket ||
                  (before->bucket == entry->bucket &&
                   (before->limit_us < entry->limit_us ||
                    (before->limit_us == entry->limit_us && before->number < entry->number))));
    }
    ck_assert_uint_eq(count, left);
    ck_assert_uint_eq(scheduler_count(scheduler), left);
    scheduler_free(scheduler);
    free(entries);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("scheduler");
    TCase *tcase = tcase_create("scheduler");

    tcase_add_loop_test(tcase, all_start_within_what_there_is_and_was_promised, 0, ELEMENTS(kinds));
    tcase_add_loop_test(tcase, no_job_meets_a_window_and_all_start, 0, ELEMENTS(kinds));
    tcase_add_loop_test(tcase, what_a_group_has_is_never_exceeded_and_all_start, 0,
                        ELEMENTS(kinds));
    tcase_add_test(tcase, easy_lets_pass_who_ends_in_time_or_fits_beside);
    tcase_add_test(tcase, easy_counts_what_is_left_over_once);
    tcase_add_test(tcase, nobody_knows_when_a_job_without_limit_ends_but_others_have_limits);
    tcase_add_test(tcase, who_has_no_limit_passes_only_where_enough_is_left_for_good);
    tcase_add_test(tcase, what_never_fits_keeps_nobody_back);
    tcase_add_test(tcase, a_higher_priority_takes_its_place_among_the_reservations);
    tcase_add_test(tcase, what_breaks_a_plan_is_planned_around);
    tcase_add_test(tcase, who_has_no_limit_does_not_pass_who_waits_for_another);
    tcase_add_test(tcase, other_rules_hold_from_the_next_pass_on);
    tcase_add_test(tcase, a_forecast_stands_on_the_reservations_of_others);
    tcase_add_test(tcase, a_forecast_of_thousands_has_no_more_than_there_is_and_wastes_little);
    tcase_add_test(tcase, a_long_queue_stays_in_order);
    tcase_add_test(tcase, the_greatest_score_is_first_and_equals_keep_their_order);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
