/* Explain, of one system: everything that keeps a job from it, not the first reason alone. */
#include <stdlib.h>

#include "base/memory.h"
#include "base/timestamp.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts.h"
#include "core/explain/forecast.h"
#include "core/governance/compliance.h"
#include "core/placement/capable.h"
#include "core/placement/named.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/request/request.h"
#include "model/job/job.h"

typedef Wafer__Explanation__SystemFit SystemFit;

struct fitting {
    const struct request *request;
    const struct core *core;
    const struct job *job;
    const struct system *system;
    SystemFit *ret;
    size_t capacity;
};

/* Takes `text`. */
static void add(struct fitting *fitting, char *text)
{
    SystemFit *ret = fitting->ret;

    ARRAY_RESERVE(ret->obstacles, ret->n_obstacles, fitting->capacity);
    ret->obstacles[ret->n_obstacles++] = text;
}

/* "job 7", if the caller may know of it. */
static char *job_text(const struct fitting *fitting, const struct job *job)
{
    return may(fitting->request, WAFER__ROLE__ACTION__show, job)
               ? text_format("job %llu", (unsigned long long)job->state.id)
               : text_copy("another user's job");
}

static void add_holder(struct fitting *fitting)
{
    const struct system *system = fitting->system;
    const struct job *holder = system->job     ? system->job
                               : system->claim ? system->claim->job
                                               : NULL;

    if (!holder || holder == fitting->job)
        return;
    owned(free) char *whose = job_text(fitting, holder);
    int64_t until_us = system->job ? forecast_end(fitting->core, holder) : INT64_MAX;
    char until[TIMESTAMP_TEXT_SIZE];

    if (!system->job) {
        add(fitting, text_format("it is reserved for %s", whose));
    } else if (until_us < INT64_MAX) {
        timestamp_format_end(until_us, until);
        add(fitting, text_format("%s is using it until %s at the latest", whose, until));
    } else {
        add(fitting, text_format("%s is using it, with no time limit", whose));
    }
}

static void add_state(struct fitting *fitting)
{
    const Wafer__SystemState *state = &fitting->system->state;
    const char *reason = state->reason ? state->reason : "";
    const char *drain_reason = state->drain_reason ? state->drain_reason : "";

    if (state->quarantined)
        add(fitting, text_format("it is quarantined: %s", state->quarantine_reason));
    else if (state->has_unchecked_us)
        add(fitting, text_copy("it failed and is waiting for a health check"));
    if (health_avoids(fitting->core, fitting->job, fitting->system))
        add(fitting,
            text_copy("it failed while running the job, which is waiting for other systems"));
    if (state->drained)
        add(fitting, text_format("it is drained%s%s", *drain_reason ? ": " : "", drain_reason));
    if (state->state != WAFER__SYSTEM__STATE__UP)
        add(fitting, text_format("it is down%s%s", *reason ? ": " : "", reason));
    else if (!host_answers(fitting->system->agent))
        add(fitting, host_absence_text(fitting->core, fitting->system->agent));
}

/* All systems of a job are of one host. */
static void add_host(struct fitting *fitting, const struct pool *pool)
{
    const struct host *host = fitting->system->host;
    const struct supply *supply = &host->supply[pool - fitting->core->pools];
    uint32_t wanted = schedule_systems_for(fitting->core, fitting->job);
    const char *s = wanted == 1 ? "" : "s";

    if (supply->known < wanted)
        add(fitting, text_format("the job needs %u system%s on one host, and %s has %u", wanted, s,
                                 host->state.name, supply->known));
    else if (supply->healthy < wanted)
        add(fitting, text_format("the job needs %u system%s on one host, and %s has %u healthy",
                                 wanted, s, host->state.name, supply->healthy));
    else if (supply->free < wanted)
        add(fitting, text_format("the job needs %u system%s on one host, and %s has %u free",
                                 wanted, s, host->state.name, supply->free));
}

/* What one of the job's systems takes there of what all of the group share. */
static void add_group(struct fitting *fitting, const struct pool *pool)
{
    const struct group *group = fitting->system->group;
    const struct lane_demand demand = entry_demand(&fitting->job->entry);
    int64_t shared[LANE_SHARED], used[LANE_SHARED];
    owned(free) char *name = group_name(group);
    uint32_t free = group->supply[pool - fitting->core->pools].free;

    group_shared(group, shared);
    group_used(group, used);
    int64_t needed = lane_part(demand.shared[LANE_MEMORY], 1, demand.systems);
    int64_t left = shared[LANE_MEMORY] - used[LANE_MEMORY];
    if (shared[LANE_MEMORY] != LANE_UNCOUNTED && needed > left)
        add(fitting,
            text_format(
                "the job needs %lld MiB of MemoryX per system, and group %s has %lld MiB left",
                (long long)needed, name, (long long)(left > 0 ? left : 0)));
    if (shared[LANE_WORKERS] != LANE_UNCOUNTED && demand.shared[LANE_WORKERS] &&
        shared[LANE_WORKERS] <= used[LANE_WORKERS])
        add(fitting, text_format("group %s has no input worker left", name));
    if (group->cpus && used[LANE_HOST] + demand.shared[LANE_HOST] > LANE_HOST_PLACES)
        add(fitting, text_copy(fitting->job->entry.is_exclusive
                                   ? "the job is exclusive, and its host has other jobs"
                                   : "an exclusive job has its host"));
    for (int what = LANE_CPUS; group->cpus && what <= LANE_HOST_MEMORY; what++) {
        left = shared[what] > used[what] ? shared[what] - used[what] : 0;
        if (demand.shared[what] > left)
            add(fitting,
                text_format("the job needs %lld %s, and its host has %lld left",
                            (long long)demand.shared[what],
                            what == LANE_CPUS ? "CPUs" : "MiB of memory", (long long)left));
    }
    if (group->agent && free && free < lane_demand_unit(&demand))
        add(fitting, text_format("the job needs %u systems on one host, and %s has %u free",
                                 lane_demand_unit(&demand), group->agent->state.name, free));
    if (demand.one_group && !group->agent && free < demand.systems)
        add(fitting, text_format("the job needs %u systems in one group, and %s has %u free",
                                 demand.systems, name, free));
}

static void add_names(struct fitting *fitting)
{
    owned(free) char *names = named_text(fitting->core, fitting->job);
    char *refusal = named_refusal(fitting->core, fitting->job, fitting->system);

    if (refusal)
        add(fitting, refusal);
    else if (!named_allows(fitting->core, fitting->job, fitting->system))
        add(fitting, text_format("the job is restricted to %s", names));
}

static void add_windows(struct fitting *fitting)
{
    if (!reserved_is_open(fitting->system, fitting->job))
        add(fitting,
            text_copy(fitting->job->entry.reservation
                          ? "it has no open reservation window that covers the job's time limit"
                          : "the job would overlap a reservation on this system"));
}

/* What keeps the job from starting anywhere. */
static void add_own(struct fitting *fitting)
{
    struct wait wait = { 0 };

    if (fitting->job->state.state == WAFER__JOB__STATE__HELD) {
        add(fitting, text_copy("the job is held"));
        return;
    }
    schedule_explain(fitting->core, fitting->job, &wait);
    owned(free) char *detail = wait.detail;
    switch (wait.reason) {
    case WAFER__JOB__REASON__NeverFits:
    case WAFER__JOB__REASON__SystemUnavailable:
    case WAFER__JOB__REASON__Resources: return; /* of systems: told above, of this one */
    default:
        add(fitting, text_format("%s: %s", job_reason_name(wait.reason), detail ? detail : ""));
    }
}

static void fit_waiting(struct fitting *fitting)
{
    const struct pool *pool = job_pool(fitting->core, fitting->job);
    const struct system *system = fitting->system;

    if (!pool || system->pool != pool) {
        add(fitting, text_format("the job is in pool %s", pool ? pool->name : "-"));
        if (system->pool && !pool_accepts_job(system->pool, fitting->job))
            add(fitting,
                text_format("pool %s does not accept the job's data class", system->pool->name));
        return;
    }
    add_state(fitting);
    add_holder(fitting);
    add_host(fitting, pool);
    add_group(fitting, pool);
    add_names(fitting);
    add_windows(fitting);
    add_own(fitting);
}

Wafer__Explanation__SystemFit *system_fit_new(const struct request *request, const struct job *job,
                                              const struct system *system)
{
    struct fitting fitting = {
        .request = request, .core = request->core, .job = job, .system = system
    };
    SystemFit *ret = fitting.ret = NEW(SystemFit);

    wafer__explanation__system_fit__init(ret);
    ret->system = text_copy(system->state.name);
    ret->host = text_copy(system->state.host);
    ret->pool = system->pool ? text_copy(system->pool->name) : NULL;
    if (!job || job_state_is_terminal(job->state.state))
        add(&fitting, text_copy("the job has ended"));
    else if (!job_has_systems(job))
        fit_waiting(&fitting);
    else if (system->job != job && job->state.systems[0] != system->state.number)
        add(&fitting, text_copy("the job is running on other systems"));
    return ret;
}
