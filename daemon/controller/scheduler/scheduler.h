/* scheduler — which job of one pool starts next, and when the others will.
 *
 * Works on counts. A pool has domains, and a job lives in one of them (of a pool of hosts, each
 * host is one); where in its domain it is put is the caller's matter. The caller tells of every job
 * that begins to wait, runs or is done, and of every system that comes or goes; a pass names the
 * jobs that start now. What a pass promises to others (reservations) stands until the caller tells
 * of something that breaks it.
 *
 * Backfill
 *   none          the first of the queue starts when it fits; nothing passes it
 *   easy          the first gets one reservation, made afresh in each pass: the first expected
 *                 end by which it fits. A later job starts now if it fits, and either ends by
 *                 then or needs no more than what the first leaves over. While nobody knows
 *                 when enough systems end, any job with a limit may pass: it delays the first
 *                 by no more (Lifka, "The ANL/IBM SP scheduling system", 1995; Mu'alem and
 *                 Feitelson, IEEE TPDS 12(6), 2001)
 *   easy-sjbf     the same, the shortest candidates first (Tsafrir et al., TPDS 18(6), 2007)
 *   conservative  each of the first `depth` jobs has a reservation, the earliest hole when it
 *                 came; whenever there is more room, as at every end, each in turn gives its
 *                 own back and takes the earliest, so that none moves later (Mu'alem and
 *                 Feitelson 2001); where `depth` is limited the first 256 do, and the others
 *                 look whether they can start. A job further back starts when it fits between
 *                 the reservations
 *
 * Order, within a bucket of priority
 *   fcfs          by number
 *   sjf           the shortest limit first
 *   wfp           the greatest (wait / limit)^3 x systems first, sorted anew in each pass (Tang
 *                 et al., "Fault-aware, utility-based job scheduling on Blue Gene/P", 2009)
 *   policy        the highest score first (score.h), as of the last scheduler_score(). A job that
 *                 has come since then has the score of its entry
 *
 * Where systems are not alike, as some are kept back at times, or share what others cannot use, the
 * pool is planned in lanes (lanes.h) that the caller fills. Reservations are the same; but of those
 * who need several groups only the first few look for an earlier time at each end. Whom windows
 * alone keep does not hold up the queue: the next is taken for the first as well. (What a site
 * keeps back is called a reservation too: it has nothing to do with those of the scheduler.)
 *
 * In a fabric, and while jobs wait that request CPUs or memory, idle systems do not tell which jobs
 * can start, so backfill tries only the first 1,000 candidates.
 *
 * A job without a limit is planned with as if it took longer than any other, so that those who wait
 * for it have their places behind it. Nobody is told these, and they are planned anew at every end.
 *
 * A job that outlasts the end that it was expected at holds its systems; what was promised for them
 * waits, and is planned anew when the caller gives it another end.
 *
 * Units      microseconds of cluster time (`_us`); INT64_MAX is never
 * Ownership  entries belong to the caller and stay where they are while they wait or run */
#ifndef WAFERD_SCHEDULER_SCHEDULER_H
#define WAFERD_SCHEDULER_SCHEDULER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/duration.h"
#include "scheduler/lanes.h"
#include "scheduler/score.h"

struct waiting_chunk;

enum schedule_backfill {
    SCHEDULE_BACKFILL_NONE,
    SCHEDULE_BACKFILL_EASY,
    SCHEDULE_BACKFILL_EASY_SJBF,
    SCHEDULE_BACKFILL_CONSERVATIVE,
};

enum schedule_order {
    SCHEDULE_ORDER_FCFS,
    SCHEDULE_ORDER_SJF,
    SCHEDULE_ORDER_WFP,
    SCHEDULE_ORDER_POLICY,
};

struct schedule_rules {
    enum schedule_backfill backfill;
    enum schedule_order order;
    uint32_t depth; /* conservative: how many have a reservation; 0: all */
};

/* A replica leaves its systems before a window begins. Its replacement is submitted this long
 * before the window, and the replica itself gets the shorter time to finish its requests. */
#define WINDOW_REPLACE_US (30 * MINUTE_US)
#define WINDOW_DRAIN_US   (30 * SECOND_US)

/* One job, as the scheduler sees it. */
struct schedule_entry {
    /* set by the caller before it waits or runs */
    uint64_t number; /* its place among equals: the lower comes first */
    int64_t submitted_us;
    int64_t limit_us; /* how long it may take; INT64_MAX: nobody knows */
    uint32_t systems;
    /* These count only in lanes, and are for all of its systems. A job takes either of its groups
     * or of its host, so the two kinds share their fields. */
    uint32_t memory_mib;   /* MemoryX, or the host's memory */
    uint16_t workers;      /* that feed its input, or the host's CPUs */
    bool of_host : 1;      /* which of the two kinds */
    bool is_exclusive : 1; /* no other job runs on its host */
    bool one_group : 1;    /* its systems are all in one */
    bool one_host : 1;     /* in a fabric, its systems are all on one host */
    bool makes_way : 1;    /* it is a replica, and may start before a window */
    bool replaces : 1;     /* and its systems must stay open for longer than those that it replaces */
    uint8_t reservation; /* it runs in windows of this one only, as lanes number them; 0: in none */
    uint16_t bucket;     /* of the lowest first */
    bool is_running : 1; /* the scheduler's, as all from `domain` on */
    uint16_t preferred : 15; /* 1 + the domain to use if it can start there at once; 0: none */
    int64_t score;           /* policy; the scheduler's from the next scoring on */
    const struct lane_choice *choice; /* it runs on these systems only; NULL: on any */
    uint32_t node_systems : 12;       /* of each node of a batch script; 0: it has no nodes */
    uint32_t domain : 20;             /* where it runs, or where its reservation is */
    uint32_t returns;                 /* while it runs: how many systems are free when it ends */
    union {
        int64_t planned_us; /* while it waits: its reservation, or INT64_MAX */
        int64_t end_us;     /* while it runs: when it is expected to end */
    };
    struct waiting_chunk *chunk; /* NULL: it does not wait */
};

/* How long a plan keeps its systems. Of those without a limit that begin at once, the first is
 * taken for the one that ends first: who waits for one of them does not wait for all. */
static inline int64_t entry_span_us(const struct schedule_entry *entry)
{
    return entry->limit_us < INT64_MAX ? entry->limit_us
                                       : PROFILE_ENDLESS_US + (int64_t)entry->number;
}

/* How long from its start no window may keep its systems. */
static inline int64_t entry_open_us(const struct schedule_entry *entry)
{
    int64_t us = entry->replaces ? WINDOW_REPLACE_US : WINDOW_DRAIN_US;

    return entry->makes_way && us < entry->limit_us ? us + 1 : entry->limit_us;
}

/* Whether it requests some of a host's counters. While such a job waits, passes use lanes. */
static inline bool entry_needs_host(const struct schedule_entry *entry)
{
    return entry->of_host || entry->is_exclusive;
}

static inline uint32_t entry_cpus(const struct schedule_entry *entry)
{
    return entry->of_host ? entry->workers : 0;
}

static inline uint32_t entry_host_memory_mib(const struct schedule_entry *entry)
{
    return entry->of_host ? entry->memory_mib : 0;
}

/* What the job asks of lanes, later or now. */
struct lane_demand entry_demand(const struct schedule_entry *entry);
/* Whether `entry` can start only where `other` can. */
bool entry_needs_at_least(const struct schedule_entry *entry, const struct schedule_entry *other);

struct scheduler;

struct scheduler *scheduler_new(const struct schedule_rules *rules); /* without a domain */
struct scheduler *scheduler_free(struct scheduler *scheduler);       /* always NULL */
void scheduler_add_domain(struct scheduler *scheduler); /* the next number, from 0; no system */

/* Other rules from the next pass on: everything is planned anew. The same change nothing. */
void scheduler_set_rules(struct scheduler *scheduler, const struct schedule_rules *rules);
void scheduler_forget_plans(struct scheduler *scheduler); /* after time has gone back */
const struct schedule_rules *scheduler_rules(const struct scheduler *scheduler);

/* Systems are not alike, `always` or only while a pending job needs lanes: `fill` adds the
 * lanes of all domains, as they are now. It may be called in any pass and for any question. */
typedef void (*scheduler_lanes_fn)(void *userdata, struct lanes *lanes);
void scheduler_set_lanes(struct scheduler *scheduler, scheduler_lanes_fn fill, void *userdata,
                         bool always);

/* Something but jobs has changed what there is: systems came, went, or are kept for somebody. As
 * after scheduler_ended(), whoever has a reservation may take an earlier one. */
void scheduler_refill(struct scheduler *scheduler);

/* `change` more systems that may be granted are idle in the domain. */
void scheduler_idle(struct scheduler *scheduler, size_t domain, int64_t change);
/* `change` more of those that the running job holds may be granted when it ends. */
void scheduler_returns(struct scheduler *scheduler, struct schedule_entry *entry, int64_t change);

void scheduler_wait(struct scheduler *scheduler, struct schedule_entry *entry);
void scheduler_withdraw(struct scheduler *scheduler, struct schedule_entry *entry);
/* It holds systems from now on; it does not wait any more. Its systems are told of apart, with
 * scheduler_idle() and scheduler_returns(). */
void scheduler_run(struct scheduler *scheduler, struct schedule_entry *entry, size_t domain,
                   int64_t end_us);
/* It runs no more; it has nothing left to give back. */
void scheduler_done(struct scheduler *scheduler, struct schedule_entry *entry);

struct scheduler_scoring {
    struct score_basis basis;
    /* Only the share may change while the job waits. */
    struct score_job (*describe)(void *userdata, const struct schedule_entry *entry);
    void *userdata;
};
/* Policy: the pending jobs have new scores from now on. `describe` is called for each account, and
 * for each job that has come since the last call. */
void scheduler_score(struct scheduler *scheduler, const struct scheduler_scoring *scoring);

/* Something ended, or will sooner than was known: whoever has a reservation may take an earlier one
 * in the next pass. */
void scheduler_ended(struct scheduler *scheduler);

/* Start the job in the domain: when this returns, it runs, and its systems are not idle. */
typedef void (*scheduler_grant_fn)(void *userdata, struct schedule_entry *entry, size_t domain);
void scheduler_pass(struct scheduler *scheduler, int64_t now_us, scheduler_grant_fn grant,
                    void *userdata);
/* While it is called, in lanes: how many systems the job takes of each, in the order in which they
 * were added; the caller may count them down. NULL: there are none, any of its domain will do. */
uint32_t *scheduler_shares(const struct scheduler *scheduler);

/* When a pass has something to do although nothing happens: a reservation is due, or a window
 * begins or ends. */
int64_t scheduler_next(const struct scheduler *scheduler);

/* Would this one, which waits, start in a pass now? Asks a copy. */
bool scheduler_would_start(const struct scheduler *scheduler, const struct schedule_entry *entry,
                           int64_t now_us);

/* Would a further pass start nobody, whatever it looks at? For tests: true also where a copy cannot
 * tell, under conservative backfill in lanes, in an order that changes with time, and while a job
 * outlasts its end. */
bool scheduler_is_settled(const struct scheduler *scheduler, int64_t now_us);

/* How many wait. */
size_t scheduler_count(const struct scheduler *scheduler);
/* In the order in which they are considered; NULL: no (further) one waits. */
struct schedule_entry *scheduler_first(const struct scheduler *scheduler);
struct schedule_entry *scheduler_after(const struct scheduler *scheduler,
                                       const struct schedule_entry *entry);
/* The first of those that want at most so many systems, and do not wait for windows alone, of lanes
 * as they are now (NULL: there are none). */
struct schedule_entry *scheduler_first_open(const struct scheduler *scheduler, uint32_t systems,
                                            const struct lanes *lanes);
/* How many are considered before it, or would be if it waited; `most` if they are more. */
size_t scheduler_ahead(const struct scheduler *scheduler, const struct schedule_entry *entry,
                       size_t most);

#endif
