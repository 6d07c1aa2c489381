/* inside — what a scheduler holds, and the parts of a pass. Private to daemon/controller/scheduler.
 *
 * Invariants
 *   - an entry waits (`chunk`), runs, or is unknown here; never two of these
 *   - `ends` of a domain are its running entries by `end_us`, equals as they started
 *   - under conservative backfill a domain's profile holds what is idle, what running jobs
 *     give back at their ends, and what reservations take; under any other it is not kept
 *   - a pool that is planned in lanes keeps no profiles
 *   - a reservation stands until its job starts or leaves, it takes an earlier one, somebody who
 *     comes before it needs its place, or the world broke what it was planned on (`doubtful`) */
#ifndef WAFERD_SCHEDULER_INSIDE_H
#define WAFERD_SCHEDULER_INSIDE_H

#include "scheduler/lanes.h"
#include "scheduler/profile.h"
#include "scheduler/scheduler.h"
#include "scheduler/waiting.h"

struct end {
    int64_t end_us;
    struct schedule_entry *entry;
};

struct domain {
    int64_t idle;
    struct end *ends;
    size_t end_count, end_capacity;
    struct profile profile;
};

/* Reservations of the last pass in lanes, and the systems of each that they take: which they take
 * may change nobody's place. */
struct placed {
    struct schedule_entry *entry; /* in the order of the queue; it may have left since */
    struct lane_shares shares;
};

struct plan {
    struct lanes lanes;
    struct placed *placed;
    size_t count, capacity;
};

/* Jobs that began in lanes like those of the plan, in any order. As long as nothing happens but
 * that jobs come, and that such jobs end, the next pass goes on with the plan as it is: it stands.
 */
struct holds {
    struct placed *items;
    size_t count, capacity;
    struct placed ended; /* the last: it may go on, and only be expected to end at another time */
    int64_t returned;    /* systems that are idle since one ended before it */
    bool stand;
};

struct scheduler {
    struct schedule_rules rules;
    struct waiting waiting;
    struct domain *domains;
    size_t domain_count;
    size_t planned_count; /* entries with a reservation */
    int64_t next_us;      /* the earliest reservation, as of the last pass */
    bool plan_wanted;     /* somebody may have none who should have one */
    bool roomier;         /* than at the last pass: reservations may move */
    bool doubtful;        /* what reservations stand on may have changed for the worse */
    bool may_reserve;     /* whoever comes next may have one, as windows keep some before him */
    bool in_pass;
    /* This pass begins again: a job is to have a place before some that have one. */
    bool strayed;
    scheduler_lanes_fn fill; /* NULL: there are no lanes */
    void *fill_userdata;
    bool always_laned;
    bool is_laned;                      /* as of the last pass */
    size_t chosen;                      /* entries that wait and choose their systems */
    size_t needing_host;                /* entries that wait and request host counters */
    struct plan plan;                   /* conservative, in lanes */
    uint32_t *shares;                   /* of the lanes, while a job is started */
    const struct lane_shares *starting; /* the same, until it runs */
    int64_t starting_end_us;            /* when it should end then */
    struct holds holds;
    struct schedule_entry *newcomer; /* the last that came since the last pass in lanes; or NULL */
    size_t newcomer_count;
    /* Until then, the jobs that the last backfill could not start need no further try. Any change
     * but an arrival resets it to 0. */
    int64_t rescan_us;
    struct schedule_entry **candidates; /* of a pass: to be started, perhaps */
    size_t candidate_count, candidate_capacity;
};

struct pass {
    struct scheduler *scheduler;
    int64_t now_us;
    scheduler_grant_fn grant;
    void *userdata;
};

/* Does it keep reservations? */
static inline bool scheduler_plans(const struct scheduler *scheduler)
{
    return scheduler->rules.backfill == SCHEDULE_BACKFILL_CONSERVATIVE;
}

/* In the profiles of its domains? */
static inline bool scheduler_profiles(const struct scheduler *scheduler)
{
    return scheduler_plans(scheduler) && !scheduler->is_laned;
}

/* Is it to be planned in lanes now? */
static inline bool scheduler_wants_lanes(const struct scheduler *scheduler)
{
    return scheduler->always_laned || scheduler->chosen || scheduler->needing_host;
}

/* What others are told of a time that is planned; INT64_MAX: nobody knows it. */
static inline int64_t planned_known_us(int64_t us)
{
    return us < PROFILE_ENDLESS_US ? us : INT64_MAX;
}

/* It has a place, but nobody knows when. */
static inline bool planned_is_unknown(const struct schedule_entry *entry)
{
    return entry->planned_us >= PROFILE_ENDLESS_US && entry->planned_us < INT64_MAX;
}

/* ---- scheduler.c ---- */

void pass_strays(struct scheduler *scheduler); /* it begins again */
void pass_start(const struct pass *pass, struct schedule_entry *entry, size_t domain);
/* Start from the head of the queue what fits; the first that does not, or NULL. */
struct schedule_entry *pass_start_in_order(const struct pass *pass);
void pass_add_candidate(const struct pass *pass, struct schedule_entry *entry);

/* ---- easy.c ---- */

void pass_easy(const struct pass *pass);

/* ---- laned.c ---- */

void pass_lanes(const struct pass *pass);
/* What its place in a plan takes. (One that has no limit asks for it for good, as long as it has no
 * place: it passes nobody who waits for another.) */
struct lane_demand plan_demand(const struct schedule_entry *entry);
void plan_done(struct plan *plan);
void holds_done(struct holds *holds);
/* For scheduler.c: what has happened, as far as the plan is concerned. */
void plan_idle(struct scheduler *scheduler, int64_t change);
void plan_run(struct scheduler *scheduler, struct schedule_entry *entry);
void plan_end(struct scheduler *scheduler, struct schedule_entry *entry);
void plan_ended(struct scheduler *scheduler); /* and it does not go on */
void plan_wait(struct scheduler *scheduler, struct schedule_entry *entry);
void plan_withdraw(struct scheduler *scheduler, const struct schedule_entry *entry);
/* What the entry takes by the plan of the last pass; NULL: that says nothing any more, as lanes are
 * not `alike`, or it has no place there. `at` moves on, as the queue is walked. */
struct lane_shares *plan_shares(const struct scheduler *scheduler, bool alike,
                                const struct schedule_entry *entry, size_t *at);

/* ---- conservative.c ---- */

/* The entry has one at that time. */
void reservation_make(struct scheduler *scheduler, struct schedule_entry *entry, size_t domain,
                      int64_t us);
void pass_conservative(const struct pass *pass);
size_t reservations_depth(const struct scheduler *scheduler);
/* How many of them look for an earlier time at an end; the others, whether they can start. */
size_t reservations_looking(const struct scheduler *scheduler);
/* The entry has none from now on. */
void reservation_give_back(struct scheduler *scheduler, struct schedule_entry *entry);
/* Without any: what is idle, and what running jobs give back. One that has outlasted its limit at
 * `now_us` may end any moment. */
void profile_of_running(struct profile *ret, const struct domain *domain, int64_t now_us);
/* All give theirs back: everything will be planned anew. */
void reservations_reset(struct scheduler *scheduler);
/* Profiles hold what they need from now on: nothing, or what runs and is reserved. */
void reservations_profile(struct scheduler *scheduler);

#endif
