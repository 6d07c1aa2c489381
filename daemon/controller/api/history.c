#include "api/history.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "api/audit_filter.h"
#include "api/job_table.h"
#include "api/report.h"
#include "api/service_callers.h"
#include "api/session.h"
#include "api/sight.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "base/sort.h"
#include "base/utf8.h"
#include "log/log.h"
#include "model/attempt_files.h"
#include "model/job/outputs.h"
#include "model/job/job.h"
#include "model/job/list_filter.h"
#include "model/message.h"
#include "model/view.h"
#include "runtime/daemon.h"
#include "services/pools/agents.h"
#include "services/series.h"
#include "store/evidence.h"
#include "store/history/provenance.h"
#include "store/store.h"

#define ITEMS_DEFAULT 1000
#define ITEMS_MAX     10000
#define EVENTS_SHOWN  5
#define WARNINGS_SHOWN 200

static void response_freep(Wafer__Response **response)
{
    wafer__response__free_unpacked(*response, NULL);
}

static void fail(struct daemon *daemon, const struct effect *effect, const struct diag *diag)
{
    log_error("history: %s", diag->text);
    sessions_reply_error(daemon->sessions, effect->client, effect->request, "E_IO", EX_IOERR,
                         diag->text);
}

static size_t limit_of(protobuf_c_boolean has_limit, uint32_t limit)
{
    if (!has_limit)
        return ITEMS_DEFAULT;
    return limit < ITEMS_MAX ? limit : ITEMS_MAX;
}

/* ---- events ---- */

/* When so many were looked at, an answer is given: others wait for theirs meanwhile. */
#define EVENTS_SEARCHED 50000

/* Jobs whose events mix have near numbers, and each of these a place of its own. */
#define OBJECTS 512

struct event_collection {
    struct daemon *daemon;
    uint64_t client;
    const struct rights *rights; /* of the caller; NULL: all of it was judged before */
    const Wafer__EventsRequest *audit; /* NULL: this is no listing of the audit log */
    struct {
        uint64_t job; /* 0: none yet */
        struct sight_object object;
    } objects[OBJECTS];
    Wafer__Event **items;
    size_t count, capacity, searched_count;
    size_t limit;                           /* of the events of several jobs */
    uint64_t first_sequence, last_sequence; /* of all that were looked at */
    uint64_t before;                        /* where to go on; 0: nothing is older */
};

static void event_collection_donep(struct event_collection *events)
{
    for (size_t i = 0; i < events->count; i++)
        wafer__event__free_unpacked(events->items[i], NULL);
    free(events->items);
    for (size_t i = 0; i < OBJECTS; i++)
        sight_object_done(&events->objects[i].object);
}

static bool is_visible(struct event_collection *events, const Wafer__Event *event)
{
    size_t place = event->job % OBJECTS;
    struct sight_object *object = &events->objects[place].object;

    if (events->audit)
        return audit_filter_selects(events->daemon->core, events->audit, event);
    if (!events->rights)
        return !sight_is_only_audited(event);
    if (event->has_job && event->job != events->objects[place].job) {
        events->objects[place].job = event->job;
        sight_object_done(object);
        sight_object_of_job(events->daemon, event->job, object);
    }
    return sight_event(events->rights, event, object);
}

static void add_event(void *userdata, const Wafer__Event *event)
{
    struct event_collection *events = userdata;

    events->searched_count++;
    if (event->sequence < events->first_sequence)
        events->first_sequence = event->sequence;
    if (event->sequence > events->last_sequence)
        events->last_sequence = event->sequence;
    if (!is_visible(events, event))
        return;
    Wafer__Event *item = (Wafer__Event *)message_copy(&event->base);
    if (!events->audit)
        wafer__credential__free_unpacked(TAKE(item->credential), NULL);
    if (item->text) { /* one that is not UTF-8 would cost the client all others */
        free(item->text);
        owned(free) char *text = sight_event_text(events->daemon, events->client, event);
        item->text = utf8_repair(text, strlen(text));
    }
    ARRAY_RESERVE(events->items, events->count, events->capacity);
    events->items[events->count++] = item;
}

static int by_sequence(const void *a, const void *b)
{
    const Wafer__Event *left = *(Wafer__Event *const *)a, *right = *(Wafer__Event *const *)b;

    return (left->sequence > right->sequence) - (left->sequence < right->sequence);
}

/* Into order, and no more than `limit`: the newest. */
static void cut_events(struct event_collection *events, size_t limit)
{
    size_t extra = events->count > limit ? events->count - limit : 0;

    if (!events->count)
        return;
    sort_stable(events->items, events->count, sizeof(*events->items), by_sequence);
    for (size_t i = 0; i < extra; i++)
        wafer__event__free_unpacked(events->items[i], NULL);
    events->count -= extra;
    memmove(events->items, events->items + extra, events->count * sizeof(*events->items));
    if (extra && events->count)
        events->before = events->items[0]->sequence;
}

/* What the caller may not see does not count: others could push out of his sight what he may. So
 * the search goes back until there are enough, and one more, which tells that there are more. */
static int collect_events(struct daemon *daemon, uint64_t job, uint64_t before, size_t limit,
                          struct event_collection *ret, struct diag *diag)
{
    size_t part = limit + 1, wanted = 0;

    ret->daemon = daemon;
    ret->first_sequence = before;
    if (limit == 0)
        return 0;
    while (ret->count <= limit && ret->searched_count == wanted && wanted < EVENTS_SEARCHED) {
        wanted += part;
        int r = store_history_events(daemon->store, job, ret->first_sequence, part, add_event, ret,
                                     diag);
        if (r < 0)
            return r;
        part = wanted; /* each twice as far as the last */
    }
    /* A token's ID is the sequence of the record that created it. */
    if (ret->searched_count == wanted && !(ret->audit && ret->first_sequence <= ret->audit->token))
        ret->before = ret->first_sequence;
    cut_events(ret, limit);
    return 0;
}

static void make_event_list(struct daemon *daemon, const struct event_collection *events,
                            Wafer__EventList *ret)
{
    *ret = (Wafer__EventList)WAFER__EVENT_LIST__INIT;
    ret->schema = (char *)"wafer.event.list/v1";
    ret->generated_at = view_time(daemon_time_us(daemon));
    ret->has_total = true;
    ret->total = events->count;
    ret->n_items = events->count;
    ret->items = events->items;
    ret->has_truncated = true;
    ret->truncated = ret->has_before = events->before != 0;
    ret->before = events->before;
}

static uint64_t before_of(const Wafer__EventsRequest *request)
{
    return request->has_before && request->before < INT64_MAX ? request->before : INT64_MAX;
}

struct event_collection *history_events_new(struct daemon *daemon, uint64_t client)
{
    struct event_collection *events = NEW(struct event_collection);

    events->daemon = daemon;
    events->client = client;
    return events;
}

/* A job's checkpoints can have thousands of events, which say nothing about who used it. */
static void add_unless_routine(void *userdata, const Wafer__Event *event)
{
    if (event->has_uid || strncmp(event->kind, "CHECKPOINT_", strlen("CHECKPOINT_")) != 0)
        add_event(userdata, event);
}

int history_events_add_holds(struct event_collection *events, const Wafer__EventsRequest *request,
                             const char *dataset, uint64_t job, struct diag *diag)
{
    events->audit = request;
    events->limit = limit_of(request->has_limit, request->limit);
    return store_history_holds(events->daemon->store, dataset, job, before_of(request), add_event,
                               events, diag);
}

/* A legal hold names the whole array of a task. */
static int add_holds_of_job(struct event_collection *events, const Wafer__EventsRequest *request,
                            uint64_t job, struct diag *diag)
{
    Wafer__Job *view = core_view(events->daemon->core, job);
    int r = view ? 0 : store_history_view(events->daemon->store, job, &view, diag);

    if (r < 0)
        return r;
    r = history_events_add_holds(events, request, NULL, view->has_array_id ? view->array_id : job, diag);
    wafer__job__free_unpacked(view, NULL);
    cut_events(events, events->limit);
    return r;
}

int history_events_add(struct event_collection *events, const Wafer__EventsRequest *request,
                       uint64_t job, struct diag *diag)
{
    events->audit = request;
    int r = store_history_events(events->daemon->store, job, before_of(request), EVENTS_SEARCHED,
                                 add_unless_routine, events, diag);

    if (r >= 0)
        r = history_events_add_holds(events, request, NULL, job, diag);
    events->limit = limit_of(request->has_limit, request->limit);
    if (events->count > 2 * events->limit)
        cut_events(events, events->limit);
    return r;
}

void history_events_reply(struct event_collection *events, uint64_t request, char *warning)
{
    Wafer__Response response = WAFER__RESPONSE__INIT;
    Wafer__EventList list;
    char *warnings[3];

    cut_events(events, events->limit);
    make_event_list(events->daemon, events, &list);
    list.warnings = warnings;
    list.n_warnings = audit_filter_gaps(events->audit, events->items, events->count, warnings);
    if (warning)
        warnings[list.n_warnings++] = warning;
    response.id = request;
    response.body_case = WAFER__RESPONSE__BODY_EVENTS;
    response.events = &list;
    sessions_reply(events->daemon->sessions, events->client, &response);
    free(list.generated_at);
}

void history_events_free(struct event_collection *events)
{
    if (events)
        event_collection_donep(events);
    free(events);
}

static int send_events(struct daemon *daemon, const struct effect *effect, bool more,
                       uint64_t *ret_sequence)
{
    const Wafer__EventsRequest *request = effect->message->events;
    struct rights rights;
    owned(event_collection_done) struct event_collection events = { .client = effect->client,
                                                                    .rights = &rights };
    Wafer__Response response = WAFER__RESPONSE__INIT;
    Wafer__EventList list;
    char *warnings[2];
    struct diag diag;
    if (!sight_rights(daemon, effect->client, &rights))
        return -ENOTCONN;
    if (request->audit) /* the core has checked the permission */
        events.audit = request;
    int r = collect_events(daemon, effect->job, before_of(request),
                           limit_of(request->has_limit, request->limit), &events, &diag);

    if (r >= 0 && request->audit && effect->job)
        r = add_holds_of_job(&events, request, effect->job, &diag);
    if (r < 0) {
        fail(daemon, effect, &diag);
        return r;
    }
    make_event_list(daemon, &events, &list);
    list.warnings = warnings;
    list.n_warnings = audit_filter_gaps(request, events.items, events.count, warnings);
    response.id = effect->request;
    response.has_more = response.more = more;
    response.body_case = WAFER__RESPONSE__BODY_EVENTS;
    response.events = &list;
    if (more) /* a stream was begun: its request counts as answered */
        sessions_send(daemon->sessions, effect->client, &response);
    else
        sessions_reply(daemon->sessions, effect->client, &response);
    free(list.generated_at);
    *ret_sequence = events.last_sequence;
    return 0;
}

uint64_t history_tell_events(struct daemon *daemon, const struct effect *effect, bool more)
{
    uint64_t told = 0;

    send_events(daemon, effect, more, &told);
    /* What was decided before the request is past, also when none of it was to be told. */
    return told > effect->key_sequence ? told : effect->key_sequence;
}

/* Set Job.warnings. A caller who may see the job may also see its JOB_WARNING events. */
static void add_warnings(struct daemon *daemon, uint64_t client, Wafer__Job *view)
{
    const char *doubt = result_of_view(view).doubt;
    struct diag diag;

    if (doubt) /* an attempt's warnings are limited, and an older record has no count */
        MESSAGE_APPEND(view, warnings, text_copy(doubt));
    if (!view->warning_count)
        return;
    struct event_collection *events = history_events_new(daemon, client);
    if (store_history_warnings(daemon->store, view->id, WARNINGS_SHOWN, add_event, events, &diag) < 0)
        log_error("history: %s", diag.text);
    for (size_t i = 0; i < events->count; i++)
        if (!doubt || strcmp(events->items[i]->text, doubt) != 0)
            MESSAGE_APPEND(view, warnings, text_copy(events->items[i]->text));
    history_events_free(events);
}

void history_complete(struct daemon *daemon, const struct effect *effect)
{
    Wafer__Response *response = effect->response;
    struct diag diag;

    if (response->body_case != WAFER__RESPONSE__BODY_SHOW || response->show->n_events > 0)
        return;
    add_warnings(daemon, effect->client, response->show->job);
    struct event_collection events = { .client = effect->client }; /* large, so cleared only now */
    if (collect_events(daemon, response->show->job->id, INT64_MAX, EVENTS_SHOWN, &events, &diag) <
        0) {
        log_error("history: %s", diag.text);
        event_collection_donep(&events);
        return;
    }
    response->show->events = events.items;
    response->show->n_events = events.count;
}

/* ---- jobs ---- */

struct job_collection {
    struct daemon *daemon;
    const Wafer__ListRequest *filter;
    const struct rights *rights;
    Wafer__JobList *list;
    size_t
        live_count; /* the first items, by rising ids: what was in memory when it was asked for */
    size_t capacity, limit;
    size_t twice_count; /* of these: they have ended since, and are in history too */
};

static int by_id(const void *a, const void *b)
{
    const Wafer__Job *left = *(Wafer__Job *const *)a, *right = *(Wafer__Job *const *)b;

    return (left->id > right->id) - (left->id < right->id);
}

static Wafer__Job *fresh_copy(struct daemon *daemon, const Wafer__Job *view)
{
    Wafer__Job *copy = (Wafer__Job *)message_copy(&view->base);
    struct diag diag;

    core_relabel(daemon->core, copy);
    if (store_history_refresh(daemon->store, copy, &diag) < 0)
        log_error("history: %s", diag.text);
    return copy;
}

static bool selects(void *userdata, const Wafer__Job *view)
{
    const struct job_collection *jobs = userdata;

    return (jobs->filter->all_users || view->uid == jobs->rights->uid) && !jobs->filter->awaits_fetch &&
           list_shows(jobs->filter, view) &&
           sight_job(jobs->rights, WAFER__ROLE__ACTION__show, view);
}

static void add_job(void *userdata, const Wafer__Job *view)
{
    struct job_collection *jobs = userdata;
    Wafer__JobList *list = jobs->list;
    Wafer__Job **live = jobs->live_count ? bsearch(&view, list->items, jobs->live_count,
                                                   sizeof(*list->items), by_id)
                                         : NULL;
    if (live) { /* it has ended since */
        wafer__job__free_unpacked(*live, NULL);
        *live = fresh_copy(jobs->daemon, view);
        jobs->twice_count++;
        return;
    }
    if (list->n_items >= jobs->limit && !jobs->filter->has_before)
        return;
    ARRAY_RESERVE(list->items, list->n_items, jobs->capacity);
    list->items[list->n_items++] = fresh_copy(jobs->daemon, view);
}

/* A page has the highest ids, whether those jobs are active or have ended. */
static void cut_page(Wafer__JobList *list, size_t limit)
{
    size_t extra = list->n_items > limit ? list->n_items - limit : 0;

    if (!list->n_items)
        return;
    qsort(list->items, list->n_items, sizeof(*list->items), by_id);
    for (size_t i = 0; i < extra; i++)
        wafer__job__free_unpacked(list->items[i], NULL);
    list->n_items -= extra;
    memmove(list->items, list->items + extra, list->n_items * sizeof(*list->items));
    list->truncated |= extra > 0;
}

static Wafer__JobList *job_list_new(struct daemon *daemon)
{
    Wafer__JobList *list = NEW(Wafer__JobList);

    wafer__job_list__init(list);
    list->schema = text_copy("wafer.job.list/v1");
    list->generated_at = view_time(daemon_time_us(daemon));
    list->has_total = true;
    return list;
}

static void answer_list(struct daemon *daemon, const struct effect *effect)
{
    const Wafer__ListRequest *request = effect->message->list;
    Wafer__Response *response = effect->response;
    owned(response_free) Wafer__Response *made = NULL;
    struct rights rights;

    if (!sight_rights(daemon, effect->client, &rights))
        return;
    if (!response) {
        made = response = NEW(Wafer__Response);
        wafer__response__init(response);
        response->id = effect->request;
        response->body_case = WAFER__RESPONSE__BODY_JOBS;
        response->jobs = job_list_new(daemon);
    }
    Wafer__JobList *list = response->jobs;
    struct job_collection jobs = { .daemon = daemon,
                                   .filter = request,
                                   .rights = &rights,
                                   .list = list,
                                   .live_count = list->n_items,
                                   .capacity = list->n_items,
                                   .limit = limit_of(request->has_limit, request->limit) };
    bool is_page = request->has_before;
    int64_t ended_before_us = list_ended_before_us(request, list->generated_at->us);
    const struct store_job_query query = {
        .selects = selects,
        .name = request->name,
        .first = request->first < INT64_MAX ? request->first : INT64_MAX,
        .has_ended_before = ended_before_us < INT64_MAX,
        .ended_before_us = ended_before_us,
        .labels = request->labels,
        .label_count = request->n_labels,
        .since_us = list_since_us(request, list->generated_at->us),
        .before = is_page && request->before < INT64_MAX ? request->before : INT64_MAX,
        .limit = jobs.limit + is_page, /* one more tells that another page follows */
        .each = add_job,
        .userdata = &jobs,
    };
    uint64_t ended_count = 0;
    struct diag diag;
    if (store_history_jobs(daemon->store, &query, is_page ? NULL : &ended_count, &diag) < 0) {
        fail(daemon, effect, &diag);
        return;
    }
    list->has_truncated = true;
    if (is_page) {
        cut_page(list, jobs.limit);
    } else {
        list->total += ended_count - jobs.twice_count;
        list->truncated = list->total > list->n_items;
    }
    sessions_reply(daemon->sessions, effect->client, response);
}

static void answer_table(struct daemon *daemon, const struct effect *effect)
{
    struct diag diag;

    if (job_table_add_ended(daemon, effect, &diag) < 0)
        fail(daemon, effect, &diag);
    else
        sessions_reply(daemon->sessions, effect->client, effect->response);
}

/* An agent that Slurm has killed reports no files, so only the login node knows of them. */
static void add_kept_run_dir(const struct daemon *daemon, Wafer__Job *view)
{
    owned(free) char *directory = agents_kept_dir(daemon->agents, view->id);
    Wafer__ResultState result = result_of_view(view);

    if (!directory || result.scratch)
        return;
    result.scratch = directory;
    result_set_in_view(view, result);
}

/* Fill in `show`, except for its events. It borrows the job's view; see description_done(). */
static void describe_ended(struct daemon *daemon, uint64_t client, struct store_job *job,
                           Wafer__ShowResponse *show)
{
    struct rights rights;

    core_relabel(daemon->core, job->view);
    show->job = job->view;
    /* What a job is made of is content. */
    if (sight_rights(daemon, client, &rights) && sight_reads(daemon, &rights, job->view))
        show->spec = wafer__job_spec__unpack(NULL, job->spec.len, job->spec.data);
    if (!show->spec)
        return;
    bool may_lift = sight_content(daemon, &rights, WAFER__ROLE__ACTION__export, job->view) ||
                    sight_content(daemon, &rights, WAFER__ROLE__ACTION__export_others, job->view);
    show->export_refusal = core_export_refusal(daemon->core, job->state, show->spec, may_lift);
    add_kept_run_dir(daemon, job->view);
    if (show->spec->program && show->spec->program->snapshot) {
        const struct result_copies copies = store_result_copies(daemon->store, job->view->id);
        SET(show, was_exported, copies.was_exported);
        SET(show, was_deleted, copies.was_deleted);
    }
    job->view->outputs = outputs_new(show);
}

static void description_done(Wafer__ShowResponse *show)
{
    wafer__job_spec__free_unpacked(show->spec, NULL);
    free(show->export_refusal);
}

static void answer_show(struct daemon *daemon, const struct effect *effect)
{
    Wafer__Response response = WAFER__RESPONSE__INIT;
    Wafer__ShowResponse show = WAFER__SHOW_RESPONSE__INIT;
    owned(event_collection_done) struct event_collection events = { .client = effect->client };
    struct store_job job;
    struct diag diag;
    int r = store_history_job(daemon->store, effect->job, &job, &diag);

    if (r >= 0) {
        r = collect_events(daemon, effect->job, INT64_MAX, EVENTS_SHOWN, &events, &diag);
        if (r < 0)
            store_job_done(&job);
    }
    if (r < 0) {
        fail(daemon, effect, &diag);
        return;
    }
    describe_ended(daemon, effect->client, &job, &show);
    add_warnings(daemon, effect->client, job.view);
    core_add_namesakes(daemon->core, effect->message->show->target, effect->uid, &show);
    show.n_events = events.count;
    show.events = events.items;
    response.id = effect->request;
    response.body_case = WAFER__RESPONSE__BODY_SHOW;
    response.show = &show;
    sessions_reply(daemon->sessions, effect->client, &response);
    description_done(&show);
    store_job_done(&job);
}

/* ---- where its time went ---- */

static void on_past_attempt(void *userdata, const Wafer__AttemptState *attempt)
{
    report_add_attempt(userdata, attempt);
}

static void on_past_hold(void *userdata, int64_t time_us, bool held)
{
    report_add_hold(userdata, time_us, held);
}

/* What the core says of the job as it is, after what is past. */
static int collect_past(struct daemon *daemon, const struct effect *effect, struct report_past *ret,
                        struct diag *diag)
{
    static const struct store_past_ops ops = { .attempt = on_past_attempt, .hold = on_past_hold };
    int r = store_history_past(daemon->store, effect->job, &ops, ret, diag);

    if (r >= 0 && effect->attempt) {
        report_add_attempt(ret, effect->attempt);
        ret->last_goes_on = true;
    }
    return r;
}

/* The core sets Job.outputs only for the jobs that it has in memory. */
static void add_ended_outputs(struct daemon *daemon, uint64_t client, Wafer__Job *view)
{
    Wafer__ShowResponse show = WAFER__SHOW_RESPONSE__INIT;
    struct store_job job;
    struct diag diag;

    if (view->outputs || !job_state_is_terminal(view->state))
        return;
    if (store_history_job(daemon->store, view->id, &job, &diag) < 0) {
        log_error("history: %s", diag.text);
        return;
    }
    describe_ended(daemon, client, &job, &show);
    view->outputs = TAKE(job.view->outputs);
    description_done(&show);
    store_job_done(&job);
}

/* The core has said why; what the job has been through is added. */
static void answer_explanation(struct daemon *daemon, const struct effect *effect)
{
    owned(report_past_done) struct report_past past = { .attempts = NULL };
    Wafer__Explanation *explanation = effect->response->explanation;
    struct diag diag;

    if (collect_past(daemon, effect, &past, &diag) < 0) {
        fail(daemon, effect, &diag);
        return;
    }
    Wafer__JobReport *report = report_new(effect->view, &past, daemon_time_us(daemon));
    explanation->attempts = TAKE(report->attempts);
    explanation->n_attempts = report->n_attempts;
    report->n_attempts = 0;
    wafer__job_report__free_unpacked(report, NULL);
    add_warnings(daemon, effect->client, explanation->job);
    add_ended_outputs(daemon, effect->client, explanation->job);
    sessions_reply(daemon->sessions, effect->client, effect->response);
}

/* The repository's address is shown only to callers who may read the job file. */
static void add_provenance(struct daemon *daemon, uint64_t client, Wafer__JobReport *report)
{
    struct rights rights;
    struct diag diag;

    core_relabel(daemon->core, report->job);
    if (store_provenance(daemon->store, daemon->core, report->job, &report->provenance, NULL,
                         &diag) < 0)
        log_error("history: %s", diag.text);
    else if (report->provenance->code &&
             !(sight_rights(daemon, client, &rights) &&
               sight_reads(daemon, &rights, report->job)))
        free(TAKE(report->provenance->code->repo));
}

static void answer_report(struct daemon *daemon, const struct effect *effect)
{
    owned(report_past_done) struct report_past past = { .attempts = NULL };
    Wafer__Response response = WAFER__RESPONSE__INIT;
    struct diag diag;

    if (collect_past(daemon, effect, &past, &diag) < 0) {
        fail(daemon, effect, &diag);
        return;
    }
    response.id = effect->request;
    response.body_case = WAFER__RESPONSE__BODY_REPORT;
    response.report = report_new(effect->view, &past, daemon_time_us(daemon));
    add_provenance(daemon, effect->client, response.report);
    sessions_reply(daemon->sessions, effect->client, &response);
    wafer__job_report__free_unpacked(response.report, NULL);
}

static void answer_series(struct daemon *daemon, const struct effect *effect)
{
    owned(curve_done) struct curve curve = { .count = 0 };
    Wafer__Response response = WAFER__RESPONSE__INIT;
    struct diag diag;

    if (series_read(daemon->series, effect->job, &curve, &diag) < 0) {
        fail(daemon, effect, &diag);
        return;
    }
    response.id = effect->request;
    ProtobufCMessage *body = curve_answer(&curve, effect->job, effect->message->series, &response);
    sessions_reply(daemon->sessions, effect->client, &response);
    protobuf_c_message_free_unpacked(body, NULL);
}

void history_answer(struct daemon *daemon, const struct effect *effect)
{
    uint64_t told;

    switch (effect->message->body_case) {
    case WAFER__REQUEST__BODY_LIST: answer_list(daemon, effect); break;
    case WAFER__REQUEST__BODY_JOB_TABLE: answer_table(daemon, effect); break;
    case WAFER__REQUEST__BODY_SHOW: answer_show(daemon, effect); break;
    case WAFER__REQUEST__BODY_EXPLAIN: answer_explanation(daemon, effect); break;
    case WAFER__REQUEST__BODY_SERIES: answer_series(daemon, effect); break;
    case WAFER__REQUEST__BODY_SERVICE_CALLERS: service_callers_answer(daemon, effect); break;
    case WAFER__REQUEST__BODY_REPORT: answer_report(daemon, effect); break;
    case WAFER__REQUEST__BODY_EVENTS: send_events(daemon, effect, false, &told); break;
    default:
        sessions_reply_error(daemon->sessions, effect->client, effect->request, "E_INTERNAL",
                             EX_SOFTWARE, "history cannot answer this request");
    }
}
