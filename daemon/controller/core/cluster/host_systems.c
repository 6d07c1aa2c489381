/* The states of a host's systems. */
#include <stdlib.h>
#include <string.h>

#include "base/decimal.h"
#include "base/memory.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts_inside.h"
#include "core/attempt/attempts.h"
#include "core/attempt/gang.h"
#include "core/attempt/storing.h"
#include "core/state/state.h"

/* When it became what its host says; of a change that is older than what we hold of the system, the
 * news is that we hear of it again. */
static int64_t changed_us(const struct core *core, const Wafer__SystemState *held, int64_t told_us)
{
    return host_told_us(core, told_us > held->since_us ? told_us : 0, held->since_us);
}

static void record_system(struct core *core, Wafer__SystemState *next, int64_t since_us)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    owned(free) char *text = text_format(
        "%s is %s%s%s%s", next->name,
        protobuf_c_enum_descriptor_get_value(&wafer__system__state__descriptor, next->state)->name,
        next->reason ? ": " : "", next->reason ? next->reason : "",
        next->state == WAFER__SYSTEM__STATE__DOWN && next->quarantined ? "; it is quarantined"
                                                                       : "");

    if (next->state != WAFER__SYSTEM__STATE__LOST)
        UNSET(next, was_down);
    next->since_us = since_us;
    record.kind = WAFER__RECORD_KIND__SYSTEM_CHANGED;
    record.system = next;
    record.text = text;
    core_record(core, &record);
}

void system_end_job(struct core *core, struct system *system, struct job *job, Wafer__Cause cause,
                    const char *detail)
{
    if (gang_has_several(core, job)) {
        Wafer__AttemptEnd end = WAFER__ATTEMPT_END__INIT;
        Wafer__Fence fence = WAFER__FENCE__INIT;
        fence.term = core->term;
        fence.epoch = job->state.epoch;
        end.job = job->state.id;
        end.fence = &fence;
        end.time_us = core->now_us;
        end.cause = cause;
        end.detail = (char *)detail;
        end.system = system->state.name;
        host_member_ended(core, job, system->agent, &end);
        return;
    }
    struct ending ending = { .cause = cause,
                             .step = job_progress(job)->step,
                             .detail = detail,
                             .system = system->state.name,
                             .failed_us = host_contact_us(core, system->agent),
                             .unseen = system->agent->unheard };
    attempt_ended(core, job, &ending);
}

void system_set(struct core *core, struct system *system, Wafer__System__State state,
                const char *reason)
{
    if (system->state.state == state || system->state.removed)
        return;
    Wafer__SystemState next = system->state;
    if (next.state == WAFER__SYSTEM__STATE__DOWN)
        SET(&next, was_down, true);
    next.state = state;
    next.reason = (char *)reason;
    UNSET(&next, slow_permille);
    record_system(core, &next, core->now_us);
}

void hosts_lose_system(struct core *core, struct system *system)
{
    system_set(core, system, WAFER__SYSTEM__STATE__LOST, "it is being removed");
}

/* As its host says that it is. */
static void record_hosted(struct core *core, Wafer__SystemState *next,
                          const Wafer__HostedSystem *hosted)
{
    char factor[DECIMAL_TEXT_SIZE];

    decimal_format(hosted->slow_permille * INT64_C(1000), factor);
    owned(free) char *slow = text_format("steps take %s times as long as expected", factor);
    next->state = hosted->state;
    next->reason = hosted->slow_permille ? slow : hosted->reason;
    next->has_group = hosted->has_group;
    next->group = hosted->group;
    next->has_slow_permille = hosted->slow_permille != 0;
    next->slow_permille = hosted->slow_permille;
    record_system(core, next, changed_us(core, next, hosted->since_us));
}

void system_fail(struct core *core, struct system *system, int64_t told_us, const char *reason)
{
    Wafer__SystemState next = system->state;
    int64_t failed_us = changed_us(core, &next, told_us);
    struct health_change change = { .reason = NULL };

    if (next.state == WAFER__SYSTEM__STATE__DOWN)
        return;
    next.state = WAFER__SYSTEM__STATE__DOWN;
    next.reason = (char *)reason;
    UNSET(&next, slow_permille);
    if (!next.was_down) /* that was counted; to be out of reach is no failure */
        health_fail(core, &next, failed_us, reason, &change);
    record_system(core, &next, failed_us);
    health_change_done(&change);
}

/* Its host, started anew, may have it in another pool. A job that it still has keeps it where it
 * is; for whomever else it was kept, it is as if it had failed. */
static bool leaves_pool(struct core *core, struct system *system, const Wafer__HostedSystem *hosted)
{
    if (system_has_attempt(system) || (strcmp(system->state.pool, hosted->pool) == 0 &&
                        strcmp(system->state.platform, hosted->platform) == 0))
        return false;
    owned(free) char *why = text_format("its host moved it to pool %s", hosted->pool);
    system_set(core, system, WAFER__SYSTEM__STATE__DOWN, why);
    return true;
}

/* A name belongs to the host that first brought it: two hosts with one name is a mistake of their
 * configuration, and the second must not take over what the first one runs. But a host that is gone
 * may be back under another name, or have given the system away. */
static bool may_have(const struct host *host, const struct system *system)
{
    return system->agent == host || (!system_has_attempt(system) && (system->agent->lost || system->is_gone));
}

bool host_text_is_same(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

/* A system with a job changes its fabric at a later registration. */
static bool leaves_fabric(struct core *core, struct system *system, const struct host *host)
{
    if (system_has_attempt(system) || host_text_is_same(system->state.fabric, host->state.fabric))
        return false;
    system_set(core, system, WAFER__SYSTEM__STATE__LOST, "its host is in another fabric now");
    return true;
}

void system_hosted(struct core *core, struct host *host, const Wafer__HostedSystem *hosted)
{
    struct system *system = core_system_ever_named(core, hosted->name);

    if (!system || system->state.removed) {
        Wafer__SystemState next = WAFER__SYSTEM_STATE__INIT;
        next.number = system ? system->state.number : core->next_system;
        if (system)
            system->is_gone = false;
        next.name = hosted->name;
        next.pool = hosted->pool;
        next.platform = hosted->platform;
        next.host = host->state.name;
        next.fabric = host->state.fabric;
        record_hosted(core, &next, hosted);
        return;
    }
    if (!may_have(host, system)) {
        host->is_denied = true;
        return;
    }
    if (hosted->state == WAFER__SYSTEM__STATE__LOST)
        return;
    system->is_gone = false;
    if (hosted->state == WAFER__SYSTEM__STATE__DOWN)
        system_fail(core, system, hosted->since_us, hosted->reason);
    bool moves = leaves_pool(core, system, hosted) || leaves_fabric(core, system, host) ||
                 system->agent != host;
    Wafer__SystemState next = system->state;
    if (moves) {
        next.pool = hosted->pool;
        next.platform = hosted->platform;
        next.host = host->state.name;
        next.fabric = host->state.fabric;
    }
    if (moves || next.state != hosted->state || next.group != hosted->group ||
        next.slow_permille != hosted->slow_permille)
        record_hosted(core, &next, hosted);
}

void host_recall_others(struct core *core, const struct host *host)
{
    for (size_t i = 0; i < core->host_count; i++)
        if (core->hosts[i] != host && core->hosts[i]->is_denied)
            host_drop(core, core->hosts[i]);
}

void systems_gone(struct core *core, struct host *host, const Wafer__Report *report)
{
    for (size_t i = 0; i < report->n_systems; i++) {
        struct system *system = core_system_named(core, report->systems[i]->name);
        if (system)
            system->listed = core->report_count;
    }
    bool any = false;
    list_foreach (&host->hosted, link) {
        struct system *system = CONTAINER_OF(link, struct system, agent_link);
        if (system->listed == core->report_count)
            continue;
        system_set(core, system, WAFER__SYSTEM__STATE__DOWN, "its host no longer reports it");
        any |= !system->is_gone;
        system->is_gone = true;
    }
    if (any)
        host_recall_others(core, host);
}
