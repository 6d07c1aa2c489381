/* The active jobs of a JobTable. api/job_table.c adds the ended ones. */
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "core/explain/view.h"
#include "core/job/dependencies.h"
#include "core/job/job_names.h"
#include "core/request/request.h"
#include "core/usage/resource_use.h"
#include "model/message.h"

enum { PAGE_ROWS = 20000, PAGE_BYTES = LIMIT_RESPONSE_BYTES / 4, FILTER_VALUES = 1000 };

struct selection {
    struct request *request;
    struct job **jobs;
    size_t count, capacity;
};

static void consider(struct request *request, const Wafer__Target *target, struct job *job,
                     struct selection *selection)
{
    const Wafer__JobTableRequest *asked = request->message->job_table;

    if (!job || job_state_is_terminal(job->state.state) ||
        (asked->after && job->state.id <= asked->after->job) ||
        !job_table_selects(asked, request->uid, target, &job->state) || !permits(request, job))
        return;
    ARRAY_RESERVE(selection->jobs, selection->count, selection->capacity);
    selection->jobs[selection->count++] = job;
}

static void consider_namesake(void *userdata, struct job *job)
{
    struct selection *selection = userdata;

    consider(selection->request, NULL, job, selection);
}

static int by_id(const void *a, const void *b)
{
    uint64_t left = (*(struct job *const *)a)->state.id,
             right = (*(struct job *const *)b)->state.id;

    return (left > right) - (left < right);
}

static int by_target(const void *a, const void *b)
{
    const Wafer__Target *left = *(Wafer__Target *const *)a, *right = *(Wafer__Target *const *)b;
    int64_t indices = (left->has_index ? (int64_t)left->index : -1) -
                      (right->has_index ? (int64_t)right->index : -1);

    return left->job != right->job ? (left->job > right->job) - (left->job < right->job)
                                   : (indices > 0) - (indices < 0);
}

/* Each array is walked once, however many of its tasks are named. */
static void select_named(struct request *request, struct selection *selection)
{
    const Wafer__JobTableRequest *asked = request->message->job_table;
    owned(free) Wafer__Target **targets = memory_copy(asked->jobs, asked->n_jobs * sizeof(void *));

    qsort(targets, asked->n_jobs, sizeof(*targets), by_target);
    for (size_t i = 0; i < asked->n_jobs; i++) {
        if (i > 0 && targets[i]->job == targets[i - 1]->job)
            continue;
        const struct array *array = map_get(&request->core->arrays, targets[i]->job);
        if (!array) {
            consider(request, targets[i], core_job(request->core, targets[i]->job), selection);
            continue;
        }
        list_foreach (&array->elements, link) {
            struct job *job = CONTAINER_OF(link, struct job, array_link);
            Wafer__Target task = { .job = array->id, .has_index = true }, *key = &task;
            task.index = job->state.array_index;
            if (!targets[i]->has_index ||
                bsearch(&key, targets, asked->n_jobs, sizeof(*targets), by_target))
                consider(request, NULL, job, selection);
        }
    }
}

static void select_by_names(struct selection *selection)
{
    const Wafer__JobTableRequest *asked = selection->request->message->job_table;

    for (size_t i = 0; i < asked->n_names; i++) {
        size_t first = 0;
        while (strcmp(asked->names[first], asked->names[i]) != 0)
            first++;
        if (first == i)
            job_names_walk(selection->request->core, asked->names[i], consider_namesake, selection);
    }
}

/* A job may have been found by both of its names. */
static void sort_once_each(struct selection *selection)
{
    size_t count = 0;

    if (selection->count)
        qsort(selection->jobs, selection->count, sizeof(*selection->jobs), by_id);
    for (size_t i = 0; i < selection->count; i++)
        if (!count || selection->jobs[i] != selection->jobs[count - 1])
            selection->jobs[count++] = selection->jobs[i];
    selection->count = count;
}

static Wafer__JobRow *row_of(struct request *request, const struct job *job)
{
    const Wafer__JobTableRequest *asked = request->message->job_table;
    Wafer__Job *view = view_row(request->core, job);
    const struct job_source source = { &job->state, view, job_sized(job)->message,
                                       may(request, WAFER__ROLE__ACTION__read, job) };

    SET(view, priority, job_priority(job));
    if (asked->with_details)
        view->use = resource_use_of_job(job);
    if (asked->with_estimates)
        view_add_start(request->core, job, view);
    Wafer__JobRow *row = core_job_row(request->core, asked, &source);
    /* Without an estimate, Slurm gives the time that the job waits for. */
    if (row && asked->with_estimates && !row->has_started_us &&
        job_begin_us(job) > request->core->now_us)
        SET(row, started_us, job_begin_us(job));
    wafer__job__free_unpacked(view, NULL);
    return row;
}

static void add_active_jobs(struct request *request, Wafer__JobTable *table)
{
    const Wafer__JobTableRequest *asked = request->message->job_table;
    struct selection selection = { .request = request };
    size_t cursor = 0, bytes = 0, done = 0;

    if (asked->n_jobs)
        select_named(request, &selection);
    else if (asked->n_names)
        select_by_names(&selection);
    else
        for (struct job *job; (job = ids_next(&request->core->jobs, &cursor));)
            consider(request, NULL, job, &selection);
    sort_once_each(&selection);
    table->rows = memory_new((selection.count + 1) * sizeof(*table->rows));
    while (done < selection.count && done < PAGE_ROWS && bytes < PAGE_BYTES) {
        Wafer__JobRow *row = row_of(request, selection.jobs[done++]);
        if (!row)
            continue;
        table->rows[table->n_rows++] = row;
        bytes += wafer__job_row__get_packed_size(row);
    }
    if (done < selection.count) {
        table->next = message_create(&wafer__job_cursor__descriptor);
        table->next->job = selection.jobs[done - 1]->state.id;
    }
    free(selection.jobs);
}

void on_job_table(struct request *request)
{
    const Wafer__JobTableRequest *asked = request->message->job_table;

    if (asked->n_uids + asked->n_names + asked->n_queues + asked->n_projects + asked->n_states >
        FILTER_VALUES) {
        answer_error(request, "E_FIELD", EX_DATAERR, NULL,
                     text_format("the filters may have at most %d values", FILTER_VALUES));
        return;
    }
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_JOB_TABLE);
    Wafer__JobTable *table = response->job_table = message_create(&wafer__job_table__descriptor);
    table->now_us = request->core->now_us;
    if (!asked->after || !asked->after->has_ended_us)
        add_active_jobs(request, table);
    if (!table->next && (asked->ended_since || asked->ended_within))
        hand_on(request, EFFECT_HISTORY, 0)->response = response;
    else
        effect_reply(request->core, request->input, response);
}
