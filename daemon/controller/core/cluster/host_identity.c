#include "core/cluster/host_identity.h"

#include <string.h>

#include "base/memory.h"
#include "core/attempt/gang.h"
#include "core/attempt/storing.h"
#include "core/cluster/fencing.h"
#include "core/cluster/hosts_inside.h"

static const char *short_machine(const Wafer__HostIdentity *identity)
{
    return identity->short_machine ? identity->short_machine : identity->machine;
}

/* An older record has only `machine`, which changes with the domain. */
static bool is_same_machine(const Wafer__HostIdentity *a, const Wafer__HostIdentity *b)
{
    return strcmp(a->machine, b->machine) == 0 || strcmp(short_machine(a), short_machine(b)) == 0;
}

/* Whether the agent of `report` would find every process that the host's last agent has left
 * running. Only one kernel at a time mounts a local disk, whatever the machine is called. */
static bool succeeds(const struct core *core, const Wafer__Report *report, const struct host *host)
{
    const Wafer__HostIdentity *next = report->identity, *last = host->state.identity;
    bool is_on_own_disk = host_text_is_same(core->config.own_host, report->host) &&
                          !report->address && !host->state.address;

    if (strcmp(next->boot, last->boot) == 0)
        return strcmp(next->spool, last->spool) == 0;
    return is_on_own_disk || is_same_machine(next, last);
}

static bool lists_attempt(const Wafer__Report *report, const struct job *job)
{
    for (size_t i = 0; i < report->n_running; i++)
        if (report->running[i]->job == job->state.id &&
            report->running[i]->fence->epoch == job->state.epoch)
            return true;
    for (size_t i = 0; i < report->n_ended; i++)
        if (report->ended[i]->job == job->state.id &&
            report->ended[i]->fence->epoch == job->state.epoch)
            return true;
    return false;
}

/* An older record has no identity. A spool keeps a program until its end is acknowledged, so
 * listing the attempt shows that the spool is the same. A modelled job dies with its agent. */
static bool may_testify(const struct core *core, const struct host *host,
                        const Wafer__Report *report, const struct job *job)
{
    if (host->state.identity && report->identity)
        return succeeds(core, report, host);
    return !job->spec->message->program || lists_attempt(report, job);
}

static const struct system *find_unproved(const struct core *core, const struct host *host,
                                          const Wafer__Report *report)
{
    list_foreach (&host->hosted, link) {
        const struct system *system = CONTAINER_OF(link, struct system, agent_link);
        system_foreach_attempt (system, job)
            if (!gang_system(core, job, host)->member_end && !may_testify(core, host, report, job))
                return system;
    }
    return NULL;
}

char *core_registration_refusal(const struct core *core, const Wafer__Report *report)
{
    const struct host *host = core_host(core, report->host);

    if (!host || strcmp(host->state.boot_id, report->boot_id) == 0)
        return NULL;
    if (host->link && host->state.identity && report->identity && !succeeds(core, report, host))
        return text_format("another agent is connected as host %s; give each agent its own --host, "
                           "and its own prefixes in --pool",
                           report->host);
    const struct system *system = find_unproved(core, host, report);
    if (!system)
        return NULL;
    bool outlasts_lease = fencing_holds(core, system, system->job ? system->job : system->storing);
    return text_format("an agent with another spool or machine ran jobs as host %s, and they may "
                       "still run; this agent must wait until that agent returns%s; if that "
                       "machine is off, run 'wafer system rm --dead --hosts %s'",
                       report->host, outlasts_lease ? "" : " or its lease expires", report->host);
}

bool host_identity_refuses(struct core *core, const Wafer__Report *report)
{
    owned(free) char *why = core_registration_refusal(core, report);

    if (!why)
        return false;
    /* A refused agent retries every second, and its service manager restarts it. */
    struct host *host = core_host(core, report->host);
    if (!host->link) {
        free(host->refusal);
        host->refusal = text_copy(why);
    }
    if (core->mono_us >= host->quiet_until_us) {
        owned(free) char *text = text_format("an agent was refused: %s", why);
        host->quiet_until_us = core->mono_us + HOUR_US;
        host_rejected(core, text);
    }
    return true;
}
