/* site — the real core and the real engine, connected on a virtual clock.
 *
 * Pure: the same configuration and requests give the same records. Each pool has its own host. A
 * message or an operation of the vault takes 5 ms.
 *
 * Heartbeats would take nearly all the CPU time, so the site omits those that change nothing. It
 * sends one each hour, and the one that is due after a change of a job or a system. The clock of
 * the leases stands still meanwhile. It runs, with all heartbeats, only while a host is cut off. */
#ifndef WAFERD_VIRTUAL_SITE_H
#define WAFERD_VIRTUAL_SITE_H

#include "base/duration.h"
#include "core/core.h"
#include "engine/agent.h"

/* 2026-02-01 08:00 UTC. The date is fixed, because random faults depend on it. */
#define VIRTUAL_START_US (INT64_C(1769932800) * SECOND_US)

struct virtual_config {             /* the site borrows all of it */
    struct core *core;              /* new, with its policies installed */
    const struct agent_pool *pools; /* one without systems gets no host */
    size_t pool_count;
    uint64_t seed;
    int64_t start_us;            /* 0: VIRTUAL_START_US */
    uid_t uid;                   /* of the requests */
    int64_t lease_us;            /* as in the core */
    int64_t progress_us;         /* between the progress messages of a job within one phase */
    bool sends_all_heartbeats;   /* to test that the result is the same */
    uint64_t first_recorded_job; /* as in engine/agent.h */
    void (*on_record)(void *userdata, const Wafer__Record *record);
    void *userdata;
};

struct virtual_site;

/* Returns at `start_us`, when all hosts have registered. */
struct virtual_site *virtual_site_new(const struct virtual_config *config);
struct virtual_site *virtual_site_free(struct virtual_site *site); /* always NULL */

/* The core's reply, or NULL if it needs the history for that. The caller frees it. */
Wafer__Response *virtual_site_ask(struct virtual_site *site, const Wafer__Request *request);
/* The same, for a request of another user. */
Wafer__Response *virtual_site_ask_as(struct virtual_site *site, uid_t uid,
                                     const Wafer__Request *request);

/* Unlike a request, this also reaches a host that is cut off. It checks nothing. */
void virtual_site_inject(struct virtual_site *site, const Wafer__SystemFaultRequest *fault);

/* Run until `until_us`, or until `on_record` sets `*is_done`. `is_done` may be NULL.
 * -ENOTSUP  the core or the engine has asked for something that is not simulated */
int virtual_site_run(struct virtual_site *site, int64_t until_us, const bool *is_done,
                     struct diag *diag);
int64_t virtual_site_now_us(const struct virtual_site *site);

#endif
