/* What exists: one job, many jobs, their events and logs. */
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/hint.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "core/explain/view.h"
#include "core/governance/datasets.h"
#include "core/governance/job_object.h"
#include "core/governance/lineage.h"
#include "core/attempt/attempts.h"
#include "core/job/holds.h"
#include "core/job/job_names.h"
#include "core/request/request.h"
#include "core/request/data/request_data.h"
#include "model/series/curve.h"
#include "model/job/outputs.h"
#include "model/job/job.h"
#include "model/job/list_filter.h"
#include "model/view.h"
#include "policy/access.h"
#include "policy/login_secrets.h"

#define LIST_DEFAULT 1000
#define LIST_MAX     200000

/* ---- what exists ---- */

/* What a job is made of is content: whoever may only know that it exists is not shown it. */
Wafer__ShowResponse *show_new(struct request *request, Wafer__Job *view, const struct job *job)
{
    const struct spec *spec = may(request, WAFER__ROLE__ACTION__read, job) ? job->spec : NULL;
    Wafer__ShowResponse *show = NEW(Wafer__ShowResponse);

    wafer__show_response__init(show);
    show->job = view;
    if (spec)
        show->spec = wafer__job_spec__unpack(NULL, spec->length, spec->packed);
    if (show->spec)
        show->export_refusal =
            core_export_refusal(request->core, &job->state, show->spec,
                                may(request, WAFER__ROLE__ACTION__export, job) ||
                                    may(request, WAFER__ROLE__ACTION__export_others, job));
    view->outputs = outputs_new(show);
    return show;
}

void core_add_namesakes(const struct core *core, const Wafer__Target *target, uid_t uid,
                        Wafer__ShowResponse *show)
{
    uint64_t meant = show->job->has_array_id ? show->job->array_id : show->job->id;

    show->namesakes = target->name ? job_names_count(core, uid, target->name, meant) : 0;
    show->has_namesakes = show->namesakes > 0;
}

void on_show(struct request *request)
{
    const struct facts *facts;
    struct job *job = seen_target(request, request->message->show->target, &facts);

    if (job) {
        Wafer__Job *view = view_job(request->core, job);
        view_add_start(request->core, job, view);
        Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_SHOW);
        response->show = show_new(request, view, job);
        core_add_namesakes(request->core, request->message->show->target, request->uid,
                           response->show);
        effect_reply(request->core, request->input, response);
    } else if (facts) {
        hand_on(request, EFFECT_HISTORY, facts->state->id);
    }
}

void on_watch(struct request *request)
{
    const struct facts *facts;
    struct job *job = seen_target(request, request->message->watch->target, &facts);

    if (facts)
        answer_view(request, MESSAGE_COPY(facts->view));
    if (!job)
        return;
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_JOB);
    bool ended = job_state_is_terminal(job->state.state);
    response->job = view_job(request->core, job);
    SET(response, more, !ended);
    effect_reply(request->core, request->input, response);
    if (!ended)
        hand_on(request, EFFECT_SUBSCRIBE, job->state.id);
}

void on_logs(struct request *request)
{
    const struct facts *facts;
    struct job *job = seen_target(request, request->message->logs->target, &facts);

    if ((job || facts) && !log_read_begins(request, job))
        return;
    if (job)
        hand_on(request, EFFECT_LOGS, job->state.id)->view = view_job(request->core, job);
    else if (facts)
        hand_on(request, EFFECT_LOGS, facts->state->id)->view = MESSAGE_COPY(facts->view);
}

void on_report(struct request *request)
{
    const struct facts *facts;
    struct job *job = seen_target(request, request->message->report->target, &facts);

    if (!job && !facts)
        return;
    struct effect *effect =
        hand_on(request, EFFECT_HISTORY, job ? job->state.id : facts->state->id);
    effect->view = job ? view_job(request->core, job) : MESSAGE_COPY(facts->view);
    if (job && job_has_systems(job)) {
        struct attempt_description now;
        attempt_describe(request->core, job, request->core->now_us, &now);
        effect->attempt = MESSAGE_COPY(&now.state);
    }
}

void on_events(struct request *request)
{
    const Wafer__EventsRequest *asked = request->message->events;
    const struct facts *facts = NULL;
    uint64_t id = 0;

    if (asked->audit && !audit_may_be_listed(request))
        return;
    if ((asked->n_uids || asked->has_token) && (!asked->audit || asked->follow)) {
        refuse(request, 0, "E_FIELD", EX_DATAERR, NULL,
               text_copy("only a listing of the audit log can select a user or a token"));
        return;
    }
    bool is_dataset = asked->audit && !asked->follow && asked->target && asked->target->name &&
                      dataset_find(request->core, asked->target->name);
    if (asked->target && !is_dataset) {
        struct job *job = seen_target(request, asked->target, &facts);
        if (!job && !facts)
            return;
        id = job ? job->state.id : facts->state->id;
    }
    hand_on(request, asked->has_follow && asked->follow ? EFFECT_SUBSCRIBE : EFFECT_HISTORY, id);
}

static bool is_listed(struct request *request, const struct job *job)
{
    const Wafer__ListRequest *asked = request->message->list;

    if (job->state.id < asked->first || (asked->has_before && job->state.id >= asked->before) ||
        (job->state.uid != request->uid && !asked->all_users) ||
        (asked->awaits_fetch && !view_awaited_fetch(&job->state)))
        return false;
    if (!list_has_user(asked, job->state.uid) ||
        !list_has_project(asked, job->spec->message->project) ||
        (asked->queue && strcmp(job_queue(job), asked->queue) != 0))
        return false;
    if (job->state.submitted_us < list_since_us(asked, request->core->now_us) ||
        !list_matches_labels(asked, job->spec->message->labels, job->spec->message->n_labels))
        return false;
    /* One that has ended and is still in memory, for its last checkpoint, is in history already. */
    if (job_state_is_terminal(job->state.state) || !permits(request, job))
        return false;
    if (!asked->n_states || (asked->or_lost_access && hold_is_for_access(job)))
        return true;
    for (size_t i = 0; i < asked->n_states; i++)
        if (asked->states[i] == job->state.state)
            return true;
    return false;
}

static int by_id(const void *a, const void *b)
{
    uint64_t one = (*(struct job *const *)a)->state.id, other = (*(struct job *const *)b)->state.id;
    return one < other ? -1 : one > other;
}

struct listed {
    struct request *request;
    struct job **jobs; /* by rising ids, unless none is to be shown */
    size_t total, shown, capacity;
};

static void consider(void *userdata, struct job *job)
{
    struct listed *listed = userdata;

    if (!job || !is_listed(listed->request, job))
        return;
    ARRAY_RESERVE(listed->jobs, listed->total, listed->capacity);
    listed->jobs[listed->total++] = job;
}

/* A name or a short range of IDs spares the walk over all jobs. */
static void find_jobs(struct listed *listed)
{
    struct core *core = listed->request->core;
    const Wafer__ListRequest *asked = listed->request->message->list;
    uint64_t before = min_u64(asked->has_before ? asked->before : UINT64_MAX, core->next_job);
    size_t cursor = 0;

    if (list_ended_before_us(asked, core->now_us) < INT64_MAX || before <= asked->first)
        return;
    if (asked->name)
        job_names_match(core, asked->name, consider, listed);
    else if (before - asked->first < ids_count(&core->jobs))
        for (uint64_t id = asked->first; id < before; id++)
            consider(listed, core_job(core, id));
    else
        for (struct job *job; (job = ids_next(&core->jobs, &cursor));)
            consider(listed, job);
}

static void list_jobs(struct request *request, struct listed *ret)
{
    const Wafer__ListRequest *asked = request->message->list;
    size_t limit = asked->has_limit ? asked->limit : LIST_DEFAULT;

    if (limit > LIST_MAX)
        limit = LIST_MAX;
    *ret = (struct listed){ .request = request };
    find_jobs(ret);
    ret->shown = ret->total < limit ? ret->total : limit;
    if (ret->shown)
        qsort(ret->jobs, ret->total, sizeof(*ret->jobs), by_id);
    if (ret->shown && asked->has_before)
        memmove(ret->jobs, ret->jobs + ret->total - ret->shown, ret->shown * sizeof(*ret->jobs));
}

static void answer_rows(struct request *request, const struct listed *listed)
{
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_ROWS);
    Wafer__JobRows *rows = response->rows = NEW(Wafer__JobRows);
    struct buffer jobs = BUFFER_EMPTY;

    wafer__job_rows__init(rows);
    rows->generated_at = view_time(request->core->now_us);
    rows->total = listed->total;
    for (size_t i = 0; i < listed->shown; i++) {
        const struct job *job = listed->jobs[i];
        Wafer__Job *row = view_row(request->core, job);
        /* Packed rows are not searched by results_withhold(). */
        if (job->spec->message->program || row->progress->loss) {
            const struct object object = job_object(request->core, job);
            if (rights_permit(request->rights, WAFER__ROLE__ACTION__read, &object))
                view_add_command(job, row);
            else
                view_withhold(row, object.level);
            login_secrets_mask(&row->base, request->uid);
        }
        core_name_uids(request->core, &row->base, response);
        core_export_uids(request->core, &row->base);
        message_pack_delimited(&row->base, &jobs);
        wafer__job__free_unpacked(row, NULL);
    }
    rows->jobs = (ProtobufCBinaryData){ jobs.length, jobs.bytes };
    effect_reply(request->core, request->input, response);
}

/* False: it is more than an answer may have, which is known long before all of it is made. */
static bool add_jobs(const struct core *core, const struct listed *listed, Wafer__JobList *list)
{
    size_t bytes = 0;

    for (size_t i = 0; i < listed->shown && bytes <= LIMIT_RESPONSE_BYTES; i++) {
        list->items[i] = view_job(core, listed->jobs[i]);
        view_add_start(core, listed->jobs[i], list->items[i]);
        bytes += wafer__job__get_packed_size(list->items[i]);
    }
    return bytes <= LIMIT_RESPONSE_BYTES;
}

void on_list(struct request *request)
{
    const Wafer__ListRequest *asked = request->message->list;
    bool streams = asked->has_watch && asked->watch, ended = asked->has_ended && asked->ended;
    struct listed listed;

    if (asked->n_labels > LIST_LABELS_MAX) {
        answer_error(request, "E_FIELD", EX_DATAERR, NULL,
                     text_format("a filter may have at most %d labels", LIST_LABELS_MAX));
        return;
    }
    if (asked->name && strlen(asked->name) > LIST_NAME_BYTES) {
        answer_error(request, "E_FIELD", EX_DATAERR, NULL,
                     text_format("a name or pattern may have at most %d bytes", LIST_NAME_BYTES));
        return;
    }
    if ((asked->ended_before || asked->ended_ago) && !asked->has_before) {
        answer_error(request, "E_FIELD", EX_DATAERR, NULL,
                     text_copy("only a page, with `before`, can select jobs by their end"));
        return;
    }
    list_jobs(request, &listed);
    /* One that the site no longer has may still have jobs, live or ended. */
    if (asked->queue && !listed.total && !ended && !queue_target(request, asked->queue)) {
        free(listed.jobs);
        return;
    }
    if (asked->has_brief && asked->brief && !streams && !ended) {
        answer_rows(request, &listed);
        free(listed.jobs);
        return;
    }
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_JOBS);
    Wafer__JobList *list = response->jobs = NEW(Wafer__JobList);
    wafer__job_list__init(list);
    LIST_BEGIN(list, "wafer.job.list/v1", request->core->now_us, listed.shown, listed.total);
    list->has_total = !asked->has_before;
    bool fits = add_jobs(request->core, &listed, list);
    free(listed.jobs);
    if (!fits) {
        wafer__response__free_unpacked(response, NULL);
        answer_error(
            request, "E_TOO_LARGE", EX_TEMPFAIL, NULL,
            text_copy("the response is too large" HINT "request fewer items with --limit"));
        return;
    }

    if (streams) {
        SET(response, more, true);
        effect_reply(request->core, request->input, response);
        hand_on(request, EFFECT_SUBSCRIBE, 0);
    } else if (ended) {
        hand_on(request, EFFECT_HISTORY, 0)->response = response;
    } else {
        effect_reply(request->core, request->input, response);
    }
}

/* Only this series has a warning. A pilot's report relies on that. */
static void answer_deleted_series(struct request *request, const Wafer__JobState *state)
{
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_SERIES);

    curve_answer(&(struct curve){ .count = 0 }, state->id, request->message->series, response);
    response->warning =
        text_format("the metrics of job %s have been deleted", job_label(state).text);
    effect_reply(request->core, request->input, response);
}

void on_series(struct request *request)
{
    const struct facts *facts;
    const struct job *job = seen_target(request, request->message->series->target, &facts);

    if (!job && !facts)
        return;
    const Wafer__JobState *state = job ? &job->state : facts->state;
    const struct object object = seen_object(request, job, facts);
    if (refuse_if_suspended(request, request->action, job, facts))
        return;
    if (results_are_classified(object.level) &&
        !rights_permit(request->rights, WAFER__ROLE__ACTION__read, &object))
        refuse(request, state->id, "E_DENIED", EXIT_DENIED, NULL,
               text_format(
                   "the metrics of job %s are %s, and need the read permission with that clearance",
                   job_label(state).text, level_name(object.level)));
    else if (!job && facts->deleted & DATA_LOGS)
        answer_deleted_series(request, state);
    else
        hand_on(request, EFFECT_HISTORY, state->id);
}
