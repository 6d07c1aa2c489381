#include "cli/personal/status.h"

#include <string.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/duration.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/client/listing.h"
#include "cli/options/message.h"
#include "cli/personal/controller.h"
#include "cli/view/page.h"
#include "io/system.h"
#include "model/personal.h"

#define LOCAL_US     (2 * MINUTE_US)  /* listing the GPUs may take a minute */
#define ADDED_US     (15 * MINUTE_US) /* the agent is copied first */
#define OTHERS_US    (10 * SECOND_US)
#define RESTART_US   (2 * SECOND_US) /* the controller restarts an agent after half a second */
#define SILENCE_US   (3 * SECOND_US)
#define POLL_US      5000
#define SLOW_POLL_US (SECOND_US / 10)

void status_done(struct status *status)
{
    response_free(TAKE(status->systems));
    response_free(TAKE(status->queues));
}

bool system_is_connected(const Wafer__System *system)
{
    return !system->silent_since &&
           (system->agent_version || system->state == WAFER__SYSTEM__STATE__UP);
}

/* NULL if it is free or runs a job. */
static const char *why_unavailable(const Wafer__System *system)
{
    const char *why = !system_is_connected(system) ? system->reason
                      : system->drained            ? system->drain_reason
                      : system->quarantined        ? system->quarantine_reason
                                                   : system->reason;

    if (system_is_connected(system) && system->state == WAFER__SYSTEM__STATE__UP &&
        !system->drained && !system->quarantined)
        return NULL;
    return why ? why : system->drained ? "drained" : "down";
}

/* ---- hosts ---- */

static const Wafer__System *first_system(const struct status *status, const char *host)
{
    const Wafer__SystemList *list = status->systems->systems;

    for (size_t i = 0; i < list->n_items; i++)
        if (strcmp(list->items[i]->host, host) == 0)
            return list->items[i];
    return NULL;
}

static bool host_is_connected(const struct status *status, const char *host)
{
    const Wafer__System *system = first_system(status, host);

    return system && system_is_connected(system);
}

/* Why the host has no agent. NULL if it has one, or if one may still connect. */
static char *host_failure(const Wafer__Site *site, const struct status *status, const char *host)
{
    const Wafer__System *system = first_system(status, host);
    owned(free) char *ssh = text_of_file(SSH_ERROR_FORMAT, site->state_dir, host);

    if (host_is_connected(status, host))
        return NULL;
    if (system && system->reason && strstr(system->reason, AGENT_REFUSED))
        return text_copy(system->reason);
    return *ssh ? TAKE(ssh) : NULL;
}

/* The controller records the agent's process before it answers a client, and removes the record
 * when that exits. An agent that has just crashed gets time for its restart. */
static int check_local(const struct command *command, const Wafer__Site *site,
                       const struct status *status, int64_t waited_us)
{
    bool is_late = waited_us > (command->timeout_us ? command->timeout_us : LOCAL_US);
    owned(free) char *record = text_format("%s/wafersim.pid", site->state_dir);
    owned(free) char *refusal = host_failure(site, status, LOCAL_HOST);

    if (refusal)
        return message_fail(command, EXIT_UNREACHABLE, "no job can start here: %s", refusal);
    bool has_process = access(record, F_OK) == 0;
    if (!is_late && (has_process || waited_us < RESTART_US))
        return 0;
    controller_print_log(command, site, "wafersim.log");
    return message_fail(command, EXIT_UNREACHABLE,
                        "no job can start here, because the controller's agent %s" HINT
                        "see %s/wafersim.log, and agent_options in the site file",
                        has_process ? "has not connected" : "has exited", site->state_dir);
}

static int check_added(const struct command *command, const Wafer__Site *site,
                       const struct status *status, const char *host, bool is_late)
{
    owned(free) char *failure = host_failure(site, status, host);

    if (!failure && !is_late)
        return 0;
    return message_fail(command, EXIT_UNREACHABLE,
                        "host %s: %s" HINT "the controller keeps trying; 'wafer down --host %s' "
                        "removes the host",
                        host, failure ? failure : "its agent has not connected", host);
}

/* A host or Slurm pool that has neither connected nor failed, or NULL. */
static const char *find_undecided(const Wafer__Site *site, const struct status *status)
{
    for (size_t i = 0; i < site->n_ssh_hosts; i++) {
        const char *host = site->ssh_hosts[i]->name;
        owned(free) char *failure = host_failure(site, status, host);
        if (!failure && !host_is_connected(status, host))
            return host;
    }
    for (size_t i = 0; i < site->n_pools; i++) {
        owned(free) char *slot = text_format("%s-slot1", site->pools[i]->name);
        if (site->pools[i]->slurm && !host_is_connected(status, slot))
            return site->pools[i]->name;
    }
    return NULL;
}

static int read_status(struct connection *connection, struct status *ret)
{
    status_done(ret);
    int exit = connection_systems(connection, &ret->systems);
    return exit ? exit : connection_queues(connection, &ret->queues);
}

int status_await(const struct command *command, const Wafer__Site *site, const char *added,
                 struct connection *connection, struct status *ret)
{
    int64_t began_us = connection_now_us(), timeout_us = command->timeout_us;
    bool is_silent = true;
    int exit;

    for (size_t i = 0; i < site->n_ssh_hosts; i++) { /* the controller then tries again at once */
        owned(free) char *path =
            text_format(SSH_ERROR_FORMAT, site->state_dir, site->ssh_hosts[i]->name);
        unlink(path);
    }
    while (!(exit = read_status(connection, ret))) {
        int64_t waited_us = connection_now_us() - began_us;
        const char *awaited = NULL;
        if (site->n_agent_options && !host_is_connected(ret, LOCAL_HOST)) {
            awaited = "this host";
            exit = check_local(command, site, ret, waited_us);
        } else if (added && !host_is_connected(ret, added)) {
            awaited = added;
            exit = check_added(command, site, ret, added,
                               waited_us > (timeout_us ? timeout_us : ADDED_US));
        } else if (waited_us < (timeout_us ? timeout_us : OTHERS_US)) {
            awaited = find_undecided(site, ret);
        }
        if (exit || !awaited)
            break;
        if (is_silent && waited_us > SILENCE_US) {
            is_silent = false;
            message_note(command, "waiting for the agent of %s", awaited);
        }
        connection_pause(connection, waited_us < SECOND_US ? POLL_US : SLOW_POLL_US);
    }
    return exit;
}

/* ---- pools ---- */

struct tally {
    unsigned all, unavailable;
    const char *why; /* of the first that is unavailable */
};

/* `host` NULL: on all hosts. */
static struct tally count_systems(const struct status *status, const char *pool, const char *host)
{
    const Wafer__SystemList *list = status->systems->systems;
    struct tally tally = { 0, 0, NULL };

    for (size_t i = 0; i < list->n_items; i++) {
        const Wafer__System *system = list->items[i];
        if (strcmp(system->pool, pool) != 0 || (host && strcmp(system->host, host) != 0))
            continue;
        const char *why = why_unavailable(system);
        tally.all++;
        tally.unavailable += why != NULL;
        if (!tally.why)
            tally.why = why;
    }
    return tally;
}

static const Wafer__Queue *queue_of(const struct status *status, const char *pool)
{
    static const Wafer__Queue none = WAFER__QUEUE__INIT;
    const Wafer__QueueList *list = status->queues->queues;

    for (size_t i = 0; i < list->n_items; i++)
        if (strcmp(list->items[i]->name, pool) == 0)
            return list->items[i];
    return &none;
}

/* " of this host", or ": 4 of this host, 2 of ws2". */
static void append_hosts(struct buffer *line, const Wafer__Site *site, const struct status *status,
                         const char *pool)
{
    unsigned all = count_systems(status, pool, NULL).all;
    const char *separator = ":";

    if (count_systems(status, pool, LOCAL_HOST).all == all) {
        buffer_append_text(line, " of this host");
        return;
    }
    for (size_t i = 0; i <= site->n_ssh_hosts; i++) {
        const char *host = i ? site->ssh_hosts[i - 1]->name : LOCAL_HOST;
        unsigned count = count_systems(status, pool, host).all;
        if (!count)
            continue;
        buffer_format(line, "%s %u of %s", separator, count, i ? host : "this host");
        separator = ",";
    }
}

static char *describe_pool(const Wafer__Site *site, const struct status *status,
                           const Wafer__Pool *pool)
{
    struct tally tally = count_systems(status, pool->name, NULL);
    owned(buffer_done) struct buffer line = BUFFER_EMPTY;
    const char *plural = tally.all == 1 ? "" : "s";

    if (pool->slurm) {
        buffer_format(&line, "%u Slurm node%s at most, on %s", tally.all, plural,
                      pool->slurm->ssh ? pool->slurm->ssh : "this cluster");
        if (!pool->slurm->has_on_lost_contact && !site->has_on_lost_contact)
            buffer_append_text(&line, "; its jobs stop without this controller, unless you add "
                                      "'on_lost_contact: continue' under 'slurm' in waferd.yaml");
    } else if (pool->per_gpu || strcmp(pool->name, "cpu") == 0) {
        buffer_format(&line, "%u %s%s", tally.all, pool->per_gpu ? "GPU" : "CPU", plural);
        append_hosts(&line, site, status, pool->name);
    } else {
        buffer_format(&line, "%u simulated %s system%s; programs run on this host's CPUs",
                      tally.all, pool->platform, plural);
    }
    if (tally.unavailable)
        buffer_format(&line, "; %u unavailable (%s)", tally.unavailable, tally.why);
    if (queue_of(status, pool->name)->stopped)
        buffer_append_text(&line, "; stopped");
    return buffer_text(&line);
}

void status_print(const struct command *command, const Wafer__Site *site,
                  const struct status *status)
{
    for (size_t i = 0; i < site->n_pools; i++) {
        owned(free) char *text = describe_pool(site, status, site->pools[i]);
        page_format(command, i ? "" : "pools", "%s%s: %s", site->pools[i]->name,
                    i ? "" : " (default)", text);
    }
    for (size_t i = 0; i < site->n_ssh_hosts; i++) {
        const char *host = site->ssh_hosts[i]->name;
        owned(free) char *failure = host_failure(site, status, host);
        page_format(command, i ? "" : "hosts", "%s: %s%s", host,
                    host_is_connected(status, host) ? "connected"
                    : failure                       ? "not connected; "
                                                    : "not connected yet",
                    failure ? failure : "");
    }
}

void status_warn(const struct command *command, const Wafer__Site *site,
                 const struct status *status)
{
    for (size_t i = 0; i < site->n_pools; i++) {
        const char *pool = site->pools[i]->name;
        const Wafer__Queue *queue = queue_of(status, pool);
        struct tally tally = count_systems(status, pool, NULL);
        const char *why = queue->backend_error             ? queue->backend_error
                          : queue->stopped                 ? "its queue is stopped"
                          : !tally.all                     ? "no agent has offered systems for it"
                          : tally.unavailable == tally.all ? tally.why
                                                           : NULL;
        if (why)
            message_note(command, "warning: no job can start in pool %s: %s", pool, why);
    }
}

Wafer__PersonalVault status_vault(struct connection *connection)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__QuotaShowRequest body = WAFER__QUOTA_SHOW_REQUEST__INIT;
    int64_t deadline_us = connection_now_us() + 5 * SECOND_US;

    request.body_case = WAFER__REQUEST__BODY_QUOTA_SHOW;
    request.quota_show = &body;
    for (;; connection_pause(connection, SECOND_US / 50)) {
        owned(response_free) Wafer__Response *response = NULL;
        if (connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_QUOTAS), &response) ||
            !response->quotas->personal_vault)
            return (Wafer__PersonalVault)WAFER__PERSONAL_VAULT__INIT;
        if (response->quotas->personal_vault->is_settled || connection_now_us() > deadline_us)
            return *response->quotas->personal_vault;
    }
}

void status_report_vault(const struct command *command, struct connection *connection)
{
    const Wafer__PersonalVault vault = status_vault(connection);

    if (vault.freed_backups)
        message_note(command,
                     "the vault was short of space, and has freed %llu backup%s since the "
                     "controller started; see STORAGE in wafer-up(1)",
                     (unsigned long long)vault.freed_backups, vault.freed_backups == 1 ? "" : "s");
    if (vault.is_full)
        message_note(command, "warning: the vault is over its limit, so backups are skipped");
}
