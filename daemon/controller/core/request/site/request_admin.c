/* Systems and queues. */
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/duration.h"
#include "base/hint.h"
#include "base/memory.h"
#include "core/cluster/capacity.h"
#include "core/cluster/health.h"
#include "core/cluster/host_checks.h"
#include "core/cluster/hosts.h"
#include "core/attempt/storing.h"
#include "core/explain/view.h"
#include "core/explain/quota_view.h"
#include "core/request/request.h"
#include "model/fault.h"

/* ---- systems ---- */

static void answer_system(struct request *request, struct system *const *systems, size_t count)
{
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_SYSTEMS);
    Wafer__SystemList *list = response->systems = NEW(Wafer__SystemList);

    wafer__system_list__init(list);
    LIST_BEGIN(list, "wafer.system.list/v1", request->core->now_us, count, count);
    for (size_t i = 0; i < count; i++) {
        list->items[i] = view_system(request->core, systems[i]);
        host_checks_describe(systems[i], list->items[i]);
        SET(list->items[i], busy, list->items[i]->has_job);
        if (list->items[i]->has_job &&
            !may(request, WAFER__ROLE__ACTION__show, system_shown_job(systems[i])))
            UNSET(list->items[i], job);
    }
    owned(free) bool *is_seen = memory_new((request->core->host_count + 1) * sizeof(bool));
    for (size_t i = 0; i < count; i++) {
        const struct host *host = systems[i]->host;
        Wafer__HostResources *resources = is_seen[host->index] ? NULL : capacity_view_host(host);
        if (resources)
            MESSAGE_APPEND(list, hosts, resources);
        is_seen[host->index] = true;
    }
    effect_reply(request->core, request->input, response);
}

static int by_number(const void *a, const void *b)
{
    uint32_t one = (*(struct system *const *)a)->state.number;
    uint32_t other = (*(struct system *const *)b)->state.number;
    return one < other ? -1 : one > other;
}

void on_system_list(struct request *request)
{
    const struct map *map = &request->core->systems;
    owned(free) struct system **systems = memory_new(map_count(map) * sizeof(*systems));
    size_t count = 0, cursor = 0;

    for (struct system *system; (system = map_next(map, &cursor));)
        if (!system->state.removed)
            systems[count++] = system;
    qsort(systems, count, sizeof(*systems), by_number);
    answer_system(request, systems, count);
}

struct system *system_target(struct request *request, const char *name)
{
    struct system *system = core_system_named(request->core, name);

    if (!system)
        refuse(request, 0, "E_SYSTEM", EXIT_STATE, NULL, text_format("unknown system '%s'", name));
    return system;
}

void on_system_show(struct request *request)
{
    struct system *system = system_target(request, request->message->system_show->name);

    if (system)
        answer_system(request, &system, 1);
}

/* Its state changes with what the agent then says; who did it is known from here. */
static void record_fault(struct request *request, const struct system *system, const char *what,
                         bool heal)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__SystemState next = system->state;
    owned(free) char *text = text_format("%s: %s", next.name, what);

    if (heal)
        health_trust(request->core, &next);
    else
        SET(&record, system_event, WAFER__RECORD__SYSTEM_EVENT__FAULT_INJECTED);
    record.kind = WAFER__RECORD_KIND__SYSTEM_CHANGED;
    record.system = &next;
    record.text = text;
    SET(&record, uid, request->uid);
    core_record(request->core, &record);
}

/* Which fault it is only the agent needs to know; here it has a name and a value that are right. */
static char *describe_fault(const Wafer__SystemFaultRequest *asked, struct diag *diag)
{
    int64_t micro;

    if (asked->has_heal && asked->heal)
        return text_copy("healed");
    if (fault_value(asked->kind, asked->value, &micro, diag) < 0)
        return NULL;
    owned(free) char *name = fault_format(asked->kind, micro);
    if (!asked->for_)
        return text_format("injected fault %s", name);
    char span[DURATION_TEXT_SIZE];
    duration_format(asked->for_->us, span);
    return text_format("injected fault %s for %s", name, span);
}

void on_system_fault(struct request *request)
{
    const Wafer__SystemFaultRequest *asked = request->message->system_fault;
    struct diag diag;

    struct system *system = system_target(request, asked->name);
    if (!system)
        return;
    owned(free) char *what = describe_fault(asked, &diag);
    if (!what) {
        refuse(request, 0, "E_FAULT", EX_USAGE, "kind", text_copy(diag.text));
        return;
    }
    if (!system->agent->link) {
        refuse(request, 0, "E_STATE", EX_TEMPFAIL, NULL,
               text_format("the host of %s is not connected", asked->name));
        return;
    }
    record_fault(request, system, what, asked->has_heal && asked->heal);
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    Wafer__InjectFault fault = WAFER__INJECT_FAULT__INIT;
    fault.system = asked->name;
    fault.kind = asked->has_heal && asked->heal ? WAFER__FAULT_KIND__HEAL : asked->kind;
    fault.for_ = asked->for_;
    fault.value = asked->value;
    message.fault = &fault;
    effect_agent(request->core, system->agent, &message);
    answer_system(request, &system, 1);
}

void on_system_drain(struct request *request)
{
    const Wafer__SystemDrainRequest *asked = request->message->system_drain;

    struct system *system = system_target(request, asked->name);
    if (!system)
        return;
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__SystemState next = system->state;
    SET(&next, drained, asked->drained);
    host_checks_on_drain(system, asked->drained, &next);
    /* Why it is drained outlives what becomes of its state meanwhile, and who drains it again. */
    if (asked->reason || !asked->drained)
        next.drain_reason = asked->drained ? asked->reason : NULL;
    UNSET(&next, drained_us);
    if (asked->drained)
        SET(&next, drained_us, request->core->now_us);
    else
        health_trust(request->core, &next);
    record.kind = WAFER__RECORD_KIND__SYSTEM_CHANGED;
    record.system = &next;
    SET(&record, uid, request->uid);
    owned(free) char *text =
        text_format("%s is %s%s%s", next.name,
                    asked->drained              ? "drained"
                    : system->state.quarantined ? "no longer quarantined"
                                                : "no longer drained",
                    asked->reason ? ": " : "", asked->reason ? asked->reason : "");
    record.text = text;
    core_record(request->core, &record);
    health_ask(request->core, system->agent);
    answer_system(request, &system, 1);
}

static bool is_listed(const char *name, char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return false;
}

static bool has_a_system(const struct host *host)
{
    list_foreach (&host->hosted, link)
        if (!CONTAINER_OF(link, struct system, agent_link)->state.removed)
            return true;
    return false;
}

/* False: refused. */
static bool names_exist(struct request *request, const Wafer__SystemRemoveRequest *asked)
{
    for (size_t i = 0; i < asked->n_names; i++)
        if (!system_target(request, asked->names[i]))
            return false;
    for (size_t i = 0; i < asked->n_hosts; i++) {
        const struct host *host = core_host(request->core, asked->hosts[i]);
        if (!host || !has_a_system(host)) {
            refuse(request, 0, "E_SYSTEM", EXIT_STATE, NULL,
                   text_format("unknown host '%s'", asked->hosts[i]));
            return false;
        }
    }
    return true;
}

/* False: refused. A system that its agent still reports would return at once. */
static bool is_removable(struct request *request, const struct system *system)
{
    if (system->agent->link && !system->is_gone)
        refuse(request, 0, "E_STATE", EXIT_STATE, NULL,
               text_format("host %s still reports system %s" HINT
                           "drain the system, then stop its agent or restart the agent without it",
                           system->state.host, system->state.name));
    else if (system_has_attempt(system) &&
             (!request->message->system_remove->dead || system->agent->link))
        refuse(request, 0, "E_STATE", EXIT_STATE, NULL,
               text_format("system %s still has a job" HINT
                           "wait until its host's lease has ended, or add --dead if it is off",
                           system->state.name));
    else
        return true;
    return false;
}

static void remove_system(struct request *request, struct system *system)
{
    const char *reason = request->message->system_remove->reason;
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__SystemState next = WAFER__SYSTEM_STATE__INIT;
    owned(free) char *text = text_format("%s is removed%s%s", system->state.name,
                                         reason ? ": " : "", reason ? reason : "");

    /* It leaves the pool only after claims and spares have let go of it. */
    hosts_lose_system(request->core, system);
    next.number = system->state.number;
    next.name = system->state.name;
    next.pool = (char *)"";
    next.platform = system->state.platform;
    next.host = system->state.host;
    next.state = WAFER__SYSTEM__STATE__LOST;
    next.since_us = request->core->now_us;
    SET(&next, removed, true);
    record.kind = WAFER__RECORD_KIND__SYSTEM_CHANGED;
    record.system = &next;
    record.text = text;
    SET(&record, system_event, WAFER__RECORD__SYSTEM_EVENT__REMOVED);
    SET(&record, uid, request->uid);
    core_record(request->core, &record);
}

/* All or none. The reply shows the systems as they were. */
void on_system_remove(struct request *request)
{
    const Wafer__SystemRemoveRequest *asked = request->message->system_remove;
    const struct map *map = &request->core->systems;
    owned(free) struct system **systems = memory_new(map_count(map) * sizeof(*systems));
    size_t count = 0, cursor = 0;

    if (!names_exist(request, asked))
        return;
    for (struct system *system; (system = map_next(map, &cursor));)
        if (!system->state.removed &&
            (is_listed(system->state.name, asked->names, asked->n_names) ||
             is_listed(system->state.host, asked->hosts, asked->n_hosts)))
            systems[count++] = system;
    qsort(systems, count, sizeof(*systems), by_number);
    for (size_t i = 0; i < count; i++)
        if (!is_removable(request, systems[i]))
            return;
    for (size_t i = 0; i < count && asked->dead; i++)
        host_fenced(request->core, systems[i]->agent, "an operator declared the host dead");
    answer_system(request, systems, count);
    for (size_t i = 0; i < count; i++)
        if (!systems[i]->job) /* else it stays lost, while the job's other hosts stop */
            remove_system(request, systems[i]);
}

/* ---- queues ---- */

static void count_jobs(const struct core *core, const struct pool *pool, Wafer__Queue *ret)
{
    size_t cursor = 0;

    ret->has_pending = ret->has_held = ret->has_running = true;
    for (struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        if (job_pool(core, job) != pool)
            continue;
        ret->pending += job->state.state == WAFER__JOB__STATE__PENDING;
        ret->held += job->state.state == WAFER__JOB__STATE__HELD;
        ret->running += job_has_systems(job);
    }
}

static void count_systems(const struct core *core, const struct pool *pool, Wafer__Queue *ret)
{
    size_t cursor = 0;

    ret->has_systems = ret->has_busy = ret->has_free = ret->has_drained = ret->has_down = true;
    ret->has_spare = true;
    for (struct system *system; (system = map_next(&core->systems, &cursor));) {
        if (system->pool != pool)
            continue;
        ret->systems++;
        if (!ret->backend_error)
            ret->backend_error = text_copy(system->agent->backend_error);
        if (system->job)
            ret->busy++;
        else if (system->state.drained || system->state.quarantined)
            ret->drained++;
        else if (system->is_spare)
            ret->spare++;
        else if (system_is_healthy(system) && host_answers(system->agent))
            ret->free++;
        else
            ret->down++;
    }
}

static Wafer__Queue *view_queue(const struct core *core, const struct pool *pool)
{
    Wafer__Queue *view = NEW(Wafer__Queue);

    wafer__queue__init(view);
    view->name = text_copy(pool->name);
    view->pool = text_copy(pool->name);
    view->platform = text_copy(pool->platform);
    SET(view, stopped, pool->stopped);
    if (pool_gpus(pool))
        SET(view, gpus, pool_gpus(pool));
    const struct queue_state *queue = core_queue(core, pool->name);
    if (queue) {
        view->reason = text_copy(queue->state.reason);
        if (queue->state.has_since_us)
            view->since = view_time(queue->state.since_us);
    }
    view_queue_limits(pool, view);
    count_jobs(core, pool, view);
    count_systems(core, pool, view);
    capacity_view_queue(pool, view);
    return view;
}

static void answer_queues(struct request *request, const struct pool *pools, size_t count)
{
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_QUEUES);
    Wafer__QueueList *list = response->queues = NEW(Wafer__QueueList);

    wafer__queue_list__init(list);
    LIST_BEGIN(list, "wafer.queue.list/v1", request->core->now_us, count, count);
    for (size_t i = 0; i < count; i++)
        list->items[i] = view_queue(request->core, &pools[i]);
    effect_reply(request->core, request->input, response);
}

struct pool *queue_target(struct request *request, const char *name)
{
    struct pool *pool = core_pool(request->core, name);

    if (!pool)
        refuse(request, 0, "E_QUEUE", EXIT_STATE, NULL, unknown_pool_text(request, "queue", name));
    return pool;
}

void on_queue_list(struct request *request)
{
    const char *name = request->message->queue_list->name;
    const struct pool *pool = name ? queue_target(request, name) : request->core->pools;

    if (pool)
        answer_queues(request, pool, name ? 1 : request->core->pool_count);
}

void on_queue(struct request *request)
{
    const Wafer__QueueRequest *asked = request->message->queue;
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__QueueState next = WAFER__QUEUE_STATE__INIT;

    const struct pool *pool = queue_target(request, asked->name);
    if (!pool)
        return;
    next.name = asked->name;
    next.stopped = asked->stopped;
    const struct queue_state *before = core_queue(request->core, asked->name);
    if (asked->stopped)
        next.reason = asked->reason ? asked->reason : before ? before->state.reason : NULL;
    SET(&next, since_us, request->core->now_us);
    record.kind = WAFER__RECORD_KIND__QUEUE_CHANGED;
    record.queue = &next;
    SET(&record, uid, request->uid);
    owned(free) char *text =
        text_format("queue %s is %s%s%s", asked->name, asked->stopped ? "stopped" : "started",
                    next.reason ? ": " : "", next.reason ? next.reason : "");
    record.text = text;
    core_record(request->core, &record);
    answer_queues(request, pool, 1);
}

/* Each once, though several bindings may give it. */
static void add_roles(const struct rights *rights, Wafer__Whoami *ret)
{
    ret->roles = memory_new(rights->count * sizeof(*ret->roles) + 1);
    for (size_t i = 0; i < rights->count; i++) {
        const char *role = rights_role(rights, i);
        bool known = false;
        for (size_t j = 0; j < ret->n_roles && !known; j++)
            known = strcmp(ret->roles[j], role) == 0;
        if (!known)
            ret->roles[ret->n_roles++] = text_copy(role);
    }
}

/* For those who could also send SIGHUP. Roles do not decide: a reload is how they are repaired. */
void on_reload(struct request *request)
{
    if (request->uid == 0 || request->uid == request->core->config.operator_uid)
        hand_on(request, EFFECT_HISTORY, 0);
    else
        refuse(request, 0, "E_DENIED", EXIT_DENIED, NULL,
               text_copy("only root and the controller's user may reload its configuration"));
}

void on_accounts(struct request *request)
{
    const Wafer__Accounts *asked = request->message->accounts;

    if (asked->n_users + asked->n_groups <= LIMIT_ACCOUNTS)
        hand_on(request, EFFECT_HISTORY, 0);
    else
        answer_error(
            request, "E_FIELD", EX_DATAERR, NULL,
            text_format("at most %d users and groups can be looked up at once", LIMIT_ACCOUNTS));
}

static void add_gids(const struct subject *subject, Wafer__Whoami *ret)
{
    ret->gids = memory_new((subject->group_count + 1) * sizeof(*ret->gids));
    ret->gids[ret->n_gids++] = subject->gid;
    for (size_t i = 0; i < subject->group_count; i++)
        if (subject->groups[i] != subject->gid)
            ret->gids[ret->n_gids++] = subject->groups[i];
}

void on_whoami(struct request *request)
{
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_WHOAMI);
    Wafer__Whoami *view = response->whoami = NEW(Wafer__Whoami);

    wafer__whoami__init(view);
    SET(view, uid, request->uid);
    SET(view, gid, request->input->request.subject.gid);
    add_gids(&request->input->request.subject, view);
    add_roles(request->rights, view);
    for (const char *project = NULL; (project = rights_project(request->rights, project));)
        MESSAGE_APPEND(view, projects, text_copy(project));
    view->role = text_copy(request->input->request.subject.role);
    SET(view, clearance, rights_clearance(request->rights));
    view->limits = NEW(Wafer__Whoami__Limits);
    wafer__whoami__limits__init(view->limits);
    SET(view->limits, connections, LIMIT_CONNECTIONS_PER_UID);
    SET(view->limits, waiting, LIMIT_WAITING_PER_UID);
    SET(view->limits, job_file_bytes, LIMIT_JOB_FILE_BYTES);
    SET(view->limits, array_elements, LIMIT_ARRAY_ELEMENTS);
    SET(view->limits, systems, LIMIT_SYSTEMS);
    SET(view->limits, string_bytes, LIMIT_STRING_BYTES);
    view_user_limits(request->core, request->uid, view->limits);
    effect_reply(request->core, request->input, response);
}

void on_version(struct request *request)
{
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_VERSION);

    response->version = NEW(Wafer__VersionItem);
    wafer__version_item__init(response->version);
    response->version->schema = text_copy("wafer.version/v1");
    response->version->client = text_copy("");
    response->version->server = text_copy(request->core->config.version);
    SET(response->version, protocol, request->core->config.protocol);
    effect_reply(request->core, request->input, response);
}
