#include "core/cluster/hosts.h"

#include <stdlib.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "core/cluster/fencing.h"
#include "core/cluster/hosts_inside.h"
#include "core/attempt/gang.h"
#include "core/attempt/storing.h"
#include "core/placement/capable.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"
#include "model/personal.h"

#define PROGRAM_MARGIN_US (15 * SECOND_US)

struct host *host_of(const struct core *core, uint64_t link)
{
    return map_get(&core->links, link);
}

int64_t host_told_us(const struct core *core, int64_t told_us, int64_t least_us)
{
    if (!told_us || told_us > core->now_us)
        return core->now_us;
    return told_us > least_us ? told_us : least_us;
}

int64_t host_contact_us(const struct core *core, const struct host *host)
{
    return core->now_us - (core->mono_us - host->contact_mono_us) * core_speed(core);
}

static int64_t site_lease_us(const struct core *core)
{
    return core->config.lease_us + core->config.lease_margin_us;
}

static int64_t program_lease_us(const struct core *core)
{
    const struct core_config *config = &core->config;

    return config->program_lease_us > config->lease_us ? config->program_lease_us
                                                       : config->lease_us;
}

/* With its margin. For programs the margin covers the watchdog of their supervisors. */
static int64_t host_lease_us(const struct core *core, const Wafer__HostState *host)
{
    int64_t span_us = program_lease_us(core) + PROGRAM_MARGIN_US;

    return host->programs && span_us > site_lease_us(core) ? span_us : site_lease_us(core);
}

static bool runs_programs(const struct host *host)
{
    list_foreach (&host->hosted, link) {
        const struct system *system = CONTAINER_OF(link, struct system, agent_link);
        if (system->storing || (system->job && system->job->spec->message->program))
            return true;
    }
    return false;
}

static void record_host(struct core *core, Wafer__HostState *next)
{
    Wafer__Record record = WAFER__RECORD__INIT;

    /* Programs outlive their agent, and may still hold a longer lease from before this start. */
    if (!next->programs || next->lease_us < host_lease_us(core, next) ||
        core->mono_us >= core->leases_end_us)
        SET(next, lease_us, host_lease_us(core, next));
    record.kind = WAFER__RECORD_KIND__HOST_CHANGED;
    record.host = next;
    record.text = next->name;
    core_record(core, &record);
}

/* A fabric is kept as a host without an agent, because hosts are the scheduler's domains. */
static void add_fabric(struct core *core, char *name)
{
    Wafer__HostState next = WAFER__HOST_STATE__INIT;

    next.name = name;
    next.boot_id = (char *)"";
    SET(&next, is_fabric, true);
    if (!core_host(core, name))
        record_host(core, &next);
    core_host(core, name)->unheard = false;
}

/* Record the host if it is new, or has another agent process, address or fabric. */
static void host_boot(struct core *core, struct host **host, const Wafer__Report *report)
{
    owned(free) char *fabric = report->fabric ? text_format("fabric:%s", report->fabric) : NULL;
    Wafer__HostState next = WAFER__HOST_STATE__INIT;

    if (fabric)
        add_fabric(core, fabric);
    if (*host && strcmp((*host)->state.boot_id, report->boot_id) == 0 &&
        host_text_is_same((*host)->state.fabric, fabric) &&
        host_text_is_same((*host)->state.address, report->address))
        return;
    next.fabric = fabric;
    next.address = report->address;
    next.name = report->host;
    next.boot_id = report->boot_id;
    next.identity = report->identity;
    next.groups = report->groups;
    next.n_groups = report->n_groups;
    next.capacity = report->capacity;
    if (*host && (*host)->state.programs) {
        SET(&next, programs, true);
        SET(&next, lease_us, (*host)->state.lease_us);
    }
    record_host(core, &next);
    *host = core_host(core, report->host);
}

void host_follow_lease(struct core *core, const struct host *host)
{
    Wafer__HostState next = host->state;

    next.has_programs = next.programs = next.programs && runs_programs(host);
    int64_t wanted_us = host_lease_us(core, &next);
    if (next.lease_us < wanted_us ||
        (next.lease_us > wanted_us && core->mono_us >= core->leases_end_us))
        record_host(core, &next);
}

void host_expect_program(struct core *core, const struct host *host)
{
    Wafer__HostState next = host->state;

    SET(&next, programs, true);
    if (!host->state.programs)
        record_host(core, &next);
}

static Wafer__ClockAnchor clock_anchor(const struct core *core)
{
    Wafer__ClockAnchor anchor = WAFER__CLOCK_ANCHOR__INIT;

    if (core->clock) {
        anchor.boottime_us = core->clock->boottime_us;
        anchor.cluster_us = core->clock->cluster_us;
        anchor.speed = core->clock->speed;
    }
    return anchor;
}

static void welcome(struct core *core, struct host *host, const Wafer__Report *report)
{
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    Wafer__Welcome body = WAFER__WELCOME__INIT;
    Wafer__ClockAnchor anchor = clock_anchor(core);

    body.clock = &anchor;
    body.lease_us = core->config.lease_us;
    if (core->config.program_lease_us)
        SET(&body, program_lease_us, program_lease_us(core));
    body.term = core->term;
    SET(&body, host_count, (uint32_t)core->host_count);
    body.has_echo_us = report->has_sent_us;
    body.echo_us = report->sent_us;
    message.welcome = &body;
    effect_agent(core, host, &message);
}

void host_clock_changed(struct core *core)
{
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    Wafer__ClockAnchor anchor = clock_anchor(core);

    message.clock = &anchor;
    for (size_t i = 0; i < core->host_count; i++)
        effect_agent(core, core->hosts[i], &message);
}

bool host_answers(const struct host *host)
{
    return host->state.is_fabric || (host->link && !host->silent);
}

char *host_silence_text(const struct core *core, const struct host *host)
{
    char since[TIMESTAMP_TEXT_SIZE];

    if (host->refusal)
        return text_format("the agent of host %s" AGENT_REFUSED "%s", host->state.name, host->refusal);
    if (!host->silent)
        return NULL;
    timestamp_format(host_contact_us(core, host) / SECOND_US * SECOND_US, since);
    return text_format("no heartbeat from host %s since %s", host->state.name, since);
}

char *host_backend_text(const struct host *host)
{
    return host->backend_status && host->backend_error
               ? text_format("%s; %s", host->backend_status, host->backend_error)
               : text_copy(host->backend_status);
}

char *host_absence_text(const struct core *core, const struct host *host)
{
    char *silence = host_silence_text(core, host);

    return silence ? silence : text_copy("its host is not connected");
}

/* A host's systems are free for jobs only while it can be told to start them. A fabric always
 * answers, so there the host's systems are marked lost until it registers again. */
static void host_set(struct core *core, struct host *host, uint64_t link, bool silent)
{
    bool answered = host_answers(host);

    host->link = link;
    host->silent = silent;
    if (answered != host_answers(host))
        schedule_connected(core, host, !answered);
    if (host_answers(host))
        return;
    list_foreach (&host->hosted, each) {
        struct system *system = CONTAINER_OF(each, struct system, agent_link);
        if (system->host != host)
            system_set(core, system, WAFER__SYSTEM__STATE__LOST, "its host does not answer");
    }
}

static void host_set_link(struct core *core, struct host *host, uint64_t link)
{
    host_set(core, host, link, host->silent);
}

void host_drop(struct core *core, struct host *host)
{
    if (host->link) {
        effect_add(core, EFFECT_DROP_LINK)->link = host->link;
        map_remove(&core->links, host->link);
    }
    host_set_link(core, host, 0);
}

/* That are not lost: after a restart nobody waits for a host that was given up before. */
static bool has_systems(const struct host *host)
{
    list_foreach (&host->hosted, link)
        if (CONTAINER_OF(link, struct system, agent_link)->state.state !=
                WAFER__SYSTEM__STATE__LOST ||
            system_has_attempt(CONTAINER_OF(link, struct system, agent_link)))
            return true;
    return false;
}

static void record_silence(struct core *core, Wafer__RecordKind kind, const struct job *job,
                           char *text)
{
    Wafer__Record record = WAFER__RECORD__INIT;

    record.kind = kind;
    if (job)
        SET(&record, job, job->state.id);
    record.text = text;
    core_record(core, &record);
}

/* Once for the host, and once for each job there: at its first system. */
static void tell_silence(struct core *core, const struct host *host, Wafer__RecordKind kind,
                         char *text)
{
    if (!has_systems(host))
        return;
    record_silence(core, kind, NULL, text);
    list_foreach (&host->hosted, link) {
        const struct system *system = CONTAINER_OF(link, struct system, agent_link);
        system_foreach_attempt (system, job)
            if (gang_system(core, job, host) == system)
                record_silence(core, kind, job, text);
    }
}

void host_heard(struct core *core, struct host *host)
{
    if (!host->silent)
        return;
    owned(free) char *text = text_format("host %s is responding again", host->state.name);
    host_set(core, host, host->link, false);
    tell_silence(core, host, WAFER__RECORD_KIND__HOST_HEARD, text);
    core->pass_wanted = true;
}

struct host *host_register(struct core *core, uint64_t link, const Wafer__Report *report)
{
    struct host *host = core_host(core, report->host);

    host_boot(core, &host, report);
    if (host->link && host->link != link) {
        map_remove(&core->links, host->link);
        effect_add(core, EFFECT_DROP_LINK)->link = host->link;
    }
    struct host *other = host_of(core, link);
    if (other && other != host)
        host_set_link(core, other, 0); /* whoever spoke on this link speaks for another host now */
    host_set_link(core, host, link);
    host->lost = host->is_denied = false;
    free(TAKE(host->refusal));
    host->checks = report->has_checks && report->checks;
    capable_register(core, host, report->capabilities);
    map_put(&core->links, link, host);
    welcome(core, host, report);
    core->pass_wanted = true;
    return host;
}

void host_link_closed(struct core *core, uint64_t link)
{
    struct host *host = map_remove(&core->links, link);

    if (host)
        host_set_link(core, host, 0);
}

static int64_t silence_end(const struct core *core, const struct host *host)
{
    return core->config.silence_us ? host->contact_mono_us + core->config.silence_us : INT64_MAX;
}

int64_t core_lease_us(const struct core *core)
{
    int64_t longest_us = site_lease_us(core);

    for (size_t i = 0; i < core->host_count; i++)
        if (has_systems(core->hosts[i]) && core->hosts[i]->state.lease_us > longest_us)
            longest_us = core->hosts[i]->state.lease_us;
    return longest_us;
}

static int64_t lease_end(const struct core *core, const struct host *host)
{
    int64_t end_us = host->contact_mono_us + host_lease_us(core, &host->state);

    return end_us > core->leases_end_us ? end_us : core->leases_end_us;
}

/* When next something is to be done about it. */
static int64_t patience_end(const struct core *core, const struct host *host)
{
    int64_t silence_us = host->silent ? INT64_MAX : silence_end(core, host);
    int64_t lease_us = lease_end(core, host);

    if (host->lost || host->state.is_fabric)
        return INT64_MAX;
    return silence_us < lease_us ? silence_us : lease_us;
}

int64_t host_next_lease(const struct core *core)
{
    int64_t next_us = INT64_MAX;

    for (size_t i = 0; i < core->host_count; i++)
        if (patience_end(core, core->hosts[i]) < next_us)
            next_us = patience_end(core, core->hosts[i]);
    return next_us;
}

/* Nothing starts there any more. What runs there may go on, and nobody may take its place yet. */
static void host_silent(struct core *core, struct host *host)
{
    host_set(core, host, host->link, true);
    owned(free) char *text = host_silence_text(core, host);
    tell_silence(core, host, WAFER__RECORD_KIND__HOST_SILENT, text);
    if (host->state.address) /* a registration lists its systems again */
        host_drop(core, host);
}

void host_fenced(struct core *core, struct host *host, const char *detail)
{
    if (!host || host->link)
        return;
    free(TAKE(host->refusal));
    list_foreach (&host->hosted, link) {
        struct system *system = CONTAINER_OF(link, struct system, agent_link);
        system_foreach_attempt (system, job)
            system_end_job(core, system, job, WAFER__CAUSE__SYSTEM_LOST, detail);
        system_set(core, system, WAFER__SYSTEM__STATE__LOST, detail);
    }
}

/* The lease and its margin have passed, so the host has stopped every job that needs a lease. */
static void host_lose(struct core *core, struct host *host)
{
    host->lost = true;
    host_drop(core, host);
    host_set(core, host, 0, false);
    list_foreach (&host->hosted, link) {
        struct system *system = CONTAINER_OF(link, struct system, agent_link);
        system_foreach_attempt (system, job)
            if (!fencing_holds(core, system, job) && !fencing_is_independent(core, job))
                system_end_job(core, system, job, WAFER__CAUSE__SYSTEM_LOST, CONTACT_LOST);
        system_set(core, system, WAFER__SYSTEM__STATE__LOST, CONTACT_LOST);
    }
    fencing_warn(core, host);
    host_recall_others(core, host);
}

/* A timer that is this late shows that the controller was not running, as in a paused virtual
 * machine. Its hosts could not reach it, so their leases begin again, as after a restart. During
 * the suspension of a laptop, the monotonic clock stands still by itself. */
static void forgive_absence(struct core *core)
{
    if (!core->config.has_added_hosts ||
        host_next_lease(core) >= core->mono_us - core->config.lease_margin_us)
        return;
    for (size_t i = 0; i < core->host_count; i++)
        if (!core->hosts[i]->lost)
            core->hosts[i]->contact_mono_us = core->mono_us;
}

void host_check_leases(struct core *core)
{
    forgive_absence(core);
    for (size_t i = 0; i < core->host_count; i++) {
        struct host *host = core->hosts[i];
        if (host->state.is_fabric)
            continue;
        if (!host->lost && !host->silent && core->mono_us >= silence_end(core, host))
            host_silent(core, host);
        if (!host->lost && core->mono_us >= lease_end(core, host))
            host_lose(core, host);
    }
}
