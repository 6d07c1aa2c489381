/* Reservations: systems that are kept back for maintenance, or for some users or projects. */
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/hint.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/timestamp.h"
#include "core/cluster/health.h"
#include "core/explain/forecast.h"
#include "core/attempt/storing.h"
#include "core/placement/reserved.h"
#include "core/request/request.h"
#include "model/calendar.h"
#include "model/job_name.h"
#include "model/message.h"

#define SHOWN_WINDOWS 3

/* ---- what is shown ---- */

/* Would the job, which has systems of it, be there in this window, and is it not for it? A
 * replica leaves in time, unless it may overrun. A replacement inherits the jobs of its name. */
static bool is_in_the_way(const struct core *core, const struct reserved *reserved,
                          const struct job *job, int64_t from_us)
{
    const struct reserved *own = reserved_of_job(core, job);
    bool is_own = own && strcmp(own->state->name, reserved->state->name) == 0;

    if (forecast_end(core, job) <= from_us || is_own ||
        (job_is_replica(core, job) && !replica_may_overrun(job)))
        return false;
    for (size_t i = 0; i < job->state.n_systems; i++)
        if (reserved_covers(reserved, core_system(core, job->state.systems[i])))
            return true;
    return false;
}

static int by_id(const void *a, const void *b)
{
    uint64_t one = *(const uint64_t *)a, other = *(const uint64_t *)b;

    return (one > other) - (one < other);
}

/* What is over stays in the state until the windows are renewed. The place of the first that is
 * not. */
static size_t next_window(const struct core *core, const Wafer__ReservationState *state)
{
    size_t i = 0;

    while (i < state->n_windows && state->windows[i]->until_us <= core->now_us)
        i++;
    return i;
}

/* Jobs that run and would be in its next window; the array is the caller's. */
static uint64_t *jobs_in_the_way(const struct core *core, const struct reserved *reserved,
                                 size_t *ret_count)
{
    const Wafer__ReservationState *state = reserved_state(reserved);
    uint64_t *ids = NULL;
    size_t capacity = 0, cursor = 0, next = next_window(core, state);

    *ret_count = 0;
    for (struct job *job; next < state->n_windows && (job = ids_next(&core->jobs, &cursor));) {
        if (!job_holds_systems(job) ||
            !is_in_the_way(core, reserved, job, state->windows[next]->from_us))
            continue;
        ARRAY_RESERVE(ids, *ret_count, capacity);
        ids[(*ret_count)++] = job->state.id;
    }
    if (*ret_count)
        qsort(ids, *ret_count, sizeof(*ids), by_id);
    return ids;
}

static char **names_copy(char *const *names, size_t count)
{
    char **copies = count ? memory_new(count * sizeof(*copies)) : NULL;

    for (size_t i = 0; i < count; i++)
        copies[i] = text_copy(names[i]);
    return copies;
}

static void view_windows(const struct core *core, const Wafer__ReservationState *state,
                         Wafer__Reservation *view)
{
    view->windows = memory_new(SHOWN_WINDOWS * sizeof(*view->windows));
    for (size_t i = next_window(core, state);
         i < state->n_windows && view->n_windows < SHOWN_WINDOWS; i++) {
        Wafer__Reservation__Window *window = NEW(Wafer__Reservation__Window);
        wafer__reservation__window__init(window);
        window->from = view_time(state->windows[i]->from_us);
        window->until = view_time(state->windows[i]->until_us);
        view->windows[view->n_windows++] = window;
    }
}

static int by_name(const void *a, const void *b)
{
    return strverscmp(*(char *const *)a, *(char *const *)b);
}

static void view_systems(const struct core *core, const struct reserved *reserved,
                         Wafer__Reservation *view)
{
    size_t cursor = 0;

    SET(view, count, 0);
    for (struct system *system; (system = map_next(&core->systems, &cursor));) {
        if (!reserved_covers(reserved, system))
            continue;
        view->count++;
        if (!system_is_healthy(system))
            MESSAGE_APPEND(view, unavailable, text_copy(system->state.name));
    }
    if (view->n_unavailable)
        qsort(view->unavailable, view->n_unavailable, sizeof(char *), by_name);
}

static Wafer__Reservation *view_reservation(const struct request *request,
                                            const struct reserved *reserved)
{
    const Wafer__ReservationState *state = reserved_state(reserved);
    Wafer__Reservation *view = NEW(Wafer__Reservation);
    size_t count;

    wafer__reservation__init(view);
    view->name = text_copy(state->name);
    view->pool = text_copy(state->pool);
    view->n_systems = state->n_systems;
    view->systems = names_copy(state->systems, state->n_systems);
    view->n_hosts = state->n_hosts;
    view->hosts = names_copy(state->hosts, state->n_hosts);
    view->n_groups = state->n_groups;
    view->groups = names_copy(state->groups, state->n_groups);
    view->n_uids = state->n_uids;
    view->uids = memory_copy(state->uids, state->n_uids * sizeof(*state->uids));
    view->n_projects = state->n_projects;
    view->projects = names_copy(state->projects, state->n_projects);
    view->calendar = MESSAGE_COPY(state->calendar);
    view_windows(request->core, state, view);
    view->reason = text_copy(state->reason);
    view_systems(request->core, reserved, view);
    owned(free) uint64_t *ids = jobs_in_the_way(request->core, reserved, &count);
    view->running = memory_new((count + 1) * sizeof(*view->running));
    for (size_t i = 0; i < count; i++)
        if (may(request, WAFER__ROLE__ACTION__show, core_job(request->core, ids[i])))
            view->running[view->n_running++] = ids[i];
    return view;
}

static Wafer__Response *response_of(struct request *request, struct reserved *const *items,
                                    size_t count)
{
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_RESERVATIONS);
    Wafer__ReservationList *list = response->reservations = NEW(Wafer__ReservationList);

    wafer__reservation_list__init(list);
    LIST_BEGIN(list, "wafer.reservation.list/v1", request->core->now_us, count, count);
    for (size_t i = 0; i < count; i++)
        list->items[i] = view_reservation(request, items[i]);
    return response;
}

static struct reserved *target(struct request *request, const char *name)
{
    struct reserved *reserved = reserved_named(request->core, name);

    if (!reserved)
        refuse(request, 0, "E_RESERVATION", EXIT_STATE, NULL,
               text_format("unknown reservation '%s'", name));
    return reserved;
}

void on_reservation_list(struct request *request)
{
    const char *name = request->message->reservation_list->name;
    struct core *core = request->core;
    struct reserved *one = name ? target(request, name) : NULL;

    struct reserved *items[LIMIT_RESERVATIONS];
    size_t count = 0;

    for (size_t i = 0; i < LIMIT_RESERVATIONS && !name; i++)
        if (core->reserved[i])
            items[count++] = core->reserved[i];
    if (one)
        items[count++] = one;
    if (one || !name)
        effect_reply(core, request->input, response_of(request, items, count));
}

/* ---- making one ---- */

static bool refuse_field(struct request *request, const char *field, char *message)
{
    refuse(request, 0, "E_FIELD", EX_DATAERR, field, message);
    return false;
}

/* All of one pool, which is that of the reservation. False, here and below: refused. */
static bool find_pool(struct request *request, Wafer__ReservationState *next)
{
    const Wafer__ReservationNewRequest *asked = request->message->reservation_new;
    const struct core *core = request->core;
    const struct pool *pool = asked->pool ? core_pool(core, asked->pool) : NULL;

    if (asked->pool && !pool)
        return refuse_field(request, "pool", unknown_pool_text(request, "pool", asked->pool));
    for (size_t i = 0; i < asked->n_systems; i++) {
        const struct system *system = core_system_named(core, asked->systems[i]);
        if (!system || !system->pool)
            return refuse_field(request, "systems",
                                text_format("unknown system '%s'", asked->systems[i]));
        if (pool && system->pool != pool)
            return refuse_field(
                request, "systems",
                text_format("%s is in pool %s, not %s: a reservation cannot span pools",
                            asked->systems[i], system->pool->name, pool->name));
        pool = system->pool;
    }
    for (size_t i = 0; i < asked->n_hosts; i++)
        if (!core_host(core, asked->hosts[i]))
            return refuse_field(request, "hosts",
                                text_format("unknown host '%s'", asked->hosts[i]));
    for (size_t i = 0; i < asked->n_groups; i++) {
        const struct group *group = group_named(core, asked->groups[i]);
        if (!group)
            return refuse_field(
                request, "groups",
                text_format("unknown group '%s'; use HOST.NUMBER, such as h1.2", asked->groups[i]));
        if (pool && group_pool(core, group) != pool)
            return refuse_field(
                request, "groups",
                text_format("group %s is not in pool %s: a reservation cannot span pools",
                            asked->groups[i], pool->name));
        pool = group_pool(core, group);
    }
    next->pool = pool ? pool->name : core->pools[0].name;
    return true;
}

static bool is_possible(struct request *request, const Wafer__ReservationNewRequest *asked)
{
    const struct core *core = request->core;
    size_t count = 0;

    for (size_t i = 0; i < LIMIT_RESERVATIONS; i++)
        count += core->reserved[i] != NULL;
    if (!job_name_is_valid(asked->name))
        return refuse_field(
            request, "name",
            text_format("invalid name \"%s\"; use 1 to 63 characters from A-Z a-z 0-9 . _ -",
                        asked->name));
    if (asked->replace && !target(request, asked->name))
        return false;
    if (!asked->replace && reserved_named(core, asked->name)) {
        refuse(request, 0, "E_EXISTS", EXIT_STATE, "name",
               text_format("reservation %s already exists" HINT "to change it, add --replace",
                           asked->name));
        return false;
    }
    if (!asked->replace && count == LIMIT_RESERVATIONS) {
        refuse(request, 0, "E_LIMIT", EX_TEMPFAIL, NULL,
               text_format("the maximum of %d reservations is reached; delete one first",
                           LIMIT_RESERVATIONS));
        return false;
    }
    if (asked->n_systems > LIMIT_SYSTEMS || asked->n_hosts > LIMIT_SYSTEMS ||
        asked->n_groups > LIMIT_SYSTEMS || asked->n_uids > LIMIT_LIST_LENGTH ||
        asked->n_projects > LIMIT_LIST_LENGTH)
        return refuse_field(request, "systems",
                            text_copy("too many systems, hosts, groups, users or projects"));
    for (size_t i = 0; i < asked->n_projects; i++) {
        const char *project = asked->projects[i];
        if (!job_name_is_valid(project))
            return refuse_field(request, "projects",
                                text_format("invalid project name \"%.80s\"", project));
        if (core->governance.has_roles && !access_has_project(core->access, project))
            return refuse_field(request, "projects",
                                text_format("project %s has no members" HINT
                                            "bind a role to it in roles.yaml, or use --users",
                                            project));
    }
    return true;
}

static bool has_windows(struct request *request, const Wafer__ReservationNewRequest *asked,
                        const struct fact_calendar *calendar)
{
    if (!calendar || calendar->refusal)
        return refuse_field(
            request, "calendar",
            text_copy(calendar ? calendar->refusal : "the windows could not be calculated"));
    if (asked->calendar->every == WAFER__CALENDAR__EVERY__once && !calendar->count)
        return refuse_field(request, "start",
                            text_format("%s%s%s is in the past, and the window has ended", asked->calendar->start,
                                        asked->calendar->zone ? " " : "",
                                        asked->calendar->zone ? asked->calendar->zone : ""));
    if (!calendar->count && calendar->known_until_us == INT64_MAX)
        return refuse_field(request, "until", text_copy("no window begins before this time"));
    return true;
}

/* They would run on in its first window: that is for whoever makes it to know. */
static bool is_clear(struct request *request, const Wafer__ReservationState *next)
{
    struct reserved imagined = { .state = (Wafer__ReservationState *)next };
    size_t count;

    owned(free) uint64_t *ids = jobs_in_the_way(request->core, &imagined, &count);
    if (!count || request->message->reservation_new->force)
        return true;
    char first[TIMESTAMP_TEXT_SIZE];
    timestamp_format(max_i64(next->windows[0]->from_us, request->core->now_us), first);
    owned(free) char *which =
        may(request, WAFER__ROLE__ACTION__show, core_job(request->core, ids[0]))
            ? text_format(", the first job %llu", (unsigned long long)ids[0])
            : text_copy("");
    refuse(request, 0, "E_BUSY", EXIT_STATE, NULL,
           text_format("%zu job%s would still run there at %s%s" HINT
                       "shorten the time limit, move the job, or use --force to let it continue",
                       count, count == 1 ? "" : "s", first, which));
    return false;
}

/* Neither of two overlapping reservations can be used, so only forced maintenance may overlap. */
static bool is_disjoint(struct request *request, const Wafer__ReservationState *next,
                        const struct fact_calendar *calendar)
{
    const struct core *core = request->core;
    const struct reserved imagined = { .state = (Wafer__ReservationState *)next };

    for (size_t i = 0; i < LIMIT_RESERVATIONS; i++) {
        const struct reserved *other = core->reserved[i];
        char from[TIMESTAMP_TEXT_SIZE], until[TIMESTAMP_TEXT_SIZE];
        Wafer__WindowState overlap;
        if (!other || strcmp(other->state->name, next->name) == 0)
            continue;
        bool is_maintenance = reserved_is_maintenance(&imagined) || reserved_is_maintenance(other);
        if ((is_maintenance && request->message->reservation_new->force) ||
            !reserved_share_systems(core, &imagined, other) ||
            !calendar_overlap(next->calendar, calendar->zone, other->state->calendar,
                              calendar->other_zones ? calendar->other_zones[i] : NULL, core->now_us,
                              &overlap))
            continue;
        timestamp_format(overlap.from_us, from);
        timestamp_format(overlap.until_us, until);
        refuse(request, 0, "E_BUSY", EXIT_STATE, NULL,
               text_format("reservation %s would overlap reservation %s from %s to %s" HINT
                           "choose another time or other systems%s",
                           next->name, other->state->name, from, until,
                           is_maintenance
                               ? ", or use --force to let the maintenance take precedence"
                               : ""));
        return false;
    }
    return true;
}

/* Warn if the replicas on its systems outnumber the other systems of the pool that have none. */
static void warn_of_replicas(struct request *request, const struct reserved *made)
{
    const struct core *core = request->core;
    const struct pool *pool = core_pool(core, reserved_state(made)->pool);
    size_t cursor = 0, displaced = 0, room = 0;

    for (const struct system *system; (system = map_next(&core->systems, &cursor));) {
        bool serves = system->job && job_is_replica(core, system->job);
        if (system->pool == pool && reserved_covers(made, system))
            displaced += serves;
        else if (system->pool == pool)
            room += !serves;
    }
    if (displaced > room)
        request_warn(request,
                     text_format("services use %zu of these systems, and pool %s has room for %zu "
                                 "elsewhere, so replicas will stop; see 'wafer serve ls'",
                                 displaced, pool->name, room));
}

static void warn_of_systems(struct request *request, const struct reserved *made)
{
    const struct system *first = NULL;
    size_t cursor = 0, count = 0;

    for (const struct system *system; (system = map_next(&request->core->systems, &cursor));) {
        if (!reserved_covers(made, system) || system_is_healthy(system))
            continue;
        count++;
        if (!first || system->state.number < first->state.number)
            first = system;
    }
    if (first && !reserved_is_maintenance(made))
        request_warn(request, text_format("%zu of the reserved systems cannot run jobs now: %s is %s",
                                          count, first->state.name, health_text(first)));
}

/* A forced reservation lets the running jobs on its systems continue, and so also the replicas. */
static void keep_replicas(struct core *core, const struct reserved *made)
{
    size_t cursor = 0;

    for (const struct system *system; (system = map_next(&core->systems, &cursor));)
        if (system->job && reserved_covers(made, system) && job_is_replica(core, system->job) &&
            !replica_may_overrun(system->job))
            replica_mark(core, system->job);
}

void on_reservation_new(struct request *request)
{
    const Wafer__ReservationNewRequest *asked = request->message->reservation_new;
    const struct fact_calendar *calendar =
        request->input->request.facts ? request->input->request.facts->calendar : NULL;
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__ReservationState next = WAFER__RESERVATION_STATE__INIT;

    if (!is_possible(request, asked) || !find_pool(request, &next) ||
        !has_windows(request, asked, calendar))
        return;
    owned(free) Wafer__WindowState **windows =
        memory_new((calendar->count + 1) * sizeof(Wafer__WindowState *));
    for (size_t i = 0; i < calendar->count; i++)
        windows[i] = &calendar->windows[i];
    next.number = request->core->sequence + 1;
    next.name = asked->name;
    next.systems = asked->systems;
    next.n_systems = asked->n_systems;
    next.hosts = asked->hosts;
    next.n_hosts = asked->n_hosts;
    next.groups = asked->groups;
    next.n_groups = asked->n_groups;
    next.uids = asked->uids;
    next.n_uids = asked->n_uids;
    next.projects = asked->projects;
    next.n_projects = asked->n_projects;
    next.calendar = asked->calendar;
    next.windows = windows;
    next.n_windows = calendar->count;
    if (calendar->known_until_us < INT64_MAX)
        SET(&next, known_until_us, calendar->known_until_us);
    next.reason = asked->reason;
    if (!is_disjoint(request, &next, calendar) || !is_clear(request, &next))
        return;
    owned(free) char *when = calendar_text(asked->calendar);
    owned(free) char *text = text_format("reservation %s%s: %s%s%s", next.name,
                                         asked->replace ? " was replaced" : "", when,
                                         next.reason ? ": " : "", next.reason ? next.reason : "");
    record.kind = WAFER__RECORD_KIND__RESERVATION_CHANGED;
    record.reservation = &next;
    record.text = text;
    SET(&record, uid, request->uid);
    core_record(request->core, &record);
    struct reserved *made = reserved_named(request->core, asked->name);
    if (asked->force)
        keep_replicas(request->core, made);
    else
        warn_of_replicas(request, made);
    warn_of_systems(request, made);
    effect_reply(request->core, request->input, response_of(request, &made, 1));
}

void on_reservation_remove(struct request *request)
{
    const Wafer__ReservationRemoveRequest *asked = request->message->reservation_remove;
    struct reserved *reserved = target(request, asked->name);
    Wafer__Record record = WAFER__RECORD__INIT;

    if (!reserved)
        return;
    Wafer__Response *response = response_of(request, &reserved, 1); /* as it was */
    owned(free) char *text =
        text_format("reservation %s was removed%s%s", asked->name, asked->reason ? ": " : "",
                    asked->reason ? asked->reason : "");
    record.kind = WAFER__RECORD_KIND__RESERVATION_REMOVED;
    record.reservation = (Wafer__ReservationState *)reserved_state(reserved);
    record.text = text;
    SET(&record, uid, request->uid);
    core_record(request->core, &record);
    effect_reply(request->core, request->input, response);
}
