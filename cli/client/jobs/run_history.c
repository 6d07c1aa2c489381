#include "cli/client/jobs/run_history.h"

#include "cli/client/list_pages.h"
#include "model/message.h"

int run_history_job(struct connection *connection, uint64_t id, Wafer__JobList *ret)
{
    Wafer__ListRequest filter = WAFER__LIST_REQUEST__INIT;

    SET(&filter, all_users, true);
    return list_pages_range(connection, &filter, id, id + 1, ret);
}

int run_history_key(struct connection *connection, const Wafer__Job *job, struct run_key *ret)
{
    owned(job_items_free) Wafer__JobList *chain = job_items_new();
    owned(runs_done) struct runs runs = { .count = 0 };
    int exit = 0;

    MESSAGE_APPEND(chain, items, MESSAGE_COPY(job));
    for (size_t i = 0; !exit && i < chain->n_items && run_source(chain->items[i]); i++) {
        const Wafer__Job *later = chain->items[i];
        exit = run_history_job(connection, run_source(later), chain);
        bool is_source_lost = chain->n_items == i + 1;
        if (!exit && is_source_lost && later->lineage && later->lineage < run_source(later))
            exit = run_history_job(connection, later->lineage, chain);
    }
    runs_link(chain, &runs);
    *ret = runs_find(&runs, job->id)->key;
    return exit;
}

int run_history_of_origin(struct connection *connection, uint64_t origin, uint32_t owner,
                          Wafer__JobList *ret)
{
    owned(job_items_free) Wafer__JobList *jobs = job_items_new();
    owned(runs_done) struct runs runs = { .count = 0 };
    Wafer__ListRequest filter = WAFER__LIST_REQUEST__INIT;
    int exit = list_pages_range(connection, &filter, origin, INT64_MAX, jobs);

    if (!exit && (!jobs->n_items || jobs->items[0]->uid != owner)) {
        SET(&filter, all_users, true);
        filter.uids = &owner;
        filter.n_uids = 1;
        exit = list_pages_range(connection, &filter, origin, INT64_MAX, jobs);
    }
    runs_link(jobs, &runs);
    for (size_t i = 0; i < runs.count; i++)
        if (runs.items[i].key.origin == origin)
            MESSAGE_APPEND(ret, items, MESSAGE_COPY(runs.items[i].job));
    return exit;
}

int run_history_newest(struct connection *connection, uint64_t *ret)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ListRequest body = WAFER__LIST_REQUEST__INIT;

    SET(&body, ended, true);
    SET(&body, before, INT64_MAX);
    SET(&body, limit, 1);
    request.body_case = WAFER__REQUEST__BODY_LIST;
    request.list = &body;
    int exit = connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_JOBS), &response);
    if (!exit)
        *ret = response->jobs->n_items ? response->jobs->items[0]->id : 0;
    return exit;
}
