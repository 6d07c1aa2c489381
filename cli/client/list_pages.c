#include "cli/client/list_pages.h"

#include "base/memory.h"
#include "base/minmax.h"
#include "cli/text/user.h"
#include "model/job/job.h"
#include "model/job/list_filter.h"
#include "model/message.h"

static void keep_first(const struct job_filter *filter, uint64_t limit, Wafer__JobList *list)
{
    job_filter_sort(filter, list->items, list->n_items);
    while (list->n_items > limit)
        wafer__job__free_unpacked(list->items[--list->n_items], NULL);
}

/* Only a page can select jobs by their end, and the previous release lacks further filters. */
Wafer__ListRequest list_pages_adapt(const struct connection *connection,
                                    const Wafer__ListRequest *asked)
{
    Wafer__ListRequest sent = *asked;
    bool is_current = connection_filters_lists(connection);

    if (!is_current || !asked->has_before) {
        sent.ended_before = NULL;
        sent.ended_ago = NULL;
    }
    if (!is_current) {
        sent.name = NULL;
        sent.has_first = sent.has_awaits_fetch = false;
    }
    return sent;
}

/* Move the jobs of the next page to `list`, newest first. `before` becomes 0 after the last. */
static int add_page(struct connection *connection, Wafer__ListRequest *asked, bool only_ended,
                    Wafer__JobList *list)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ListRequest sent = list_pages_adapt(connection, asked);

    request.body_case = WAFER__REQUEST__BODY_LIST;
    request.list = &sent;
    int exit = connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_JOBS), &response);
    if (exit)
        return exit;
    Wafer__JobList *page = response->jobs;
    uint64_t lowest = page->n_items ? page->items[0]->id : 0;
    asked->before = page->truncated && lowest > asked->first && lowest < asked->before ? lowest : 0;
    list->items =
        memory_resize(list->items, list->n_items + page->n_items + 1, sizeof(*list->items));
    while (page->n_items) {
        Wafer__Job *job = page->items[--page->n_items];
        user_fill(job);
        if ((!only_ended || job_state_is_terminal(job->state)) &&
            list_matches_rest(asked, job, page->generated_at ? page->generated_at->us : 0))
            list->items[list->n_items++] = job;
        else
            wafer__job__free_unpacked(job, NULL);
    }
    return 0;
}

int list_pages_complete(struct connection *connection, const Wafer__ListRequest *request,
                        const struct job_filter *filter, Wafer__JobList *list)
{
    Wafer__ListRequest asked = *request;
    const Wafer__Job *last = list->n_items ? list->items[list->n_items - 1] : NULL;
    /* The first response has ignored a filter, so its total is wrong. */
    bool counts =
        filter->ended_before.is_given || (filter->name && !connection_filters_lists(connection));
    bool reads_all = counts || filter->order.is_given;
    bool begins_again = reads_all || filter->name;
    int exit = 0;

    asked.has_before = asked.has_limit = true;
    asked.limit = reads_all ? LIST_PAGE_JOBS : (uint32_t)min_u64(filter->limit, LIST_PAGE_JOBS);
    if (!counts && (!list->truncated || !filter->limit || !(begins_again || asked.ended))) {
        asked.before = 0;
    } else if (begins_again) {
        asked.before = INT64_MAX;
        keep_first(filter, 0, list);
    } else { /* the active jobs are all there, followed by the newest ended ones */
        asked.before = last && job_state_is_terminal(last->state) ? last->id : INT64_MAX;
        asked.limit = LIST_PAGE_JOBS;
    }
    if (counts)
        list->total = 0;
    while (!exit && asked.before && (reads_all || list->n_items < filter->limit)) {
        size_t count = list->n_items;
        exit = add_page(connection, &asked, !begins_again, list);
        list->total += counts ? list->n_items - count : 0;
        if (list->n_items / 2 >= filter->limit)
            keep_first(filter, filter->limit, list);
    }
    keep_first(filter, filter->limit, list);
    if (list->total < list->n_items)
        list->total = list->n_items;
    list->truncated = list->n_items < list->total;
    return exit;
}

int list_pages_all(struct connection *connection, const Wafer__ListRequest *filter,
                   Wafer__JobList *ret)
{
    Wafer__ListRequest asked = *filter;
    int exit = 0;

    if (!asked.has_before)
        SET(&asked, before, INT64_MAX);
    while (!exit && asked.before > asked.first) {
        SET(&asked, limit, (uint32_t)min_u64(asked.before - asked.first, LIST_PAGE_JOBS));
        exit = add_page(connection, &asked, false, ret);
    }
    return exit;
}

int list_pages_range(struct connection *connection, const Wafer__ListRequest *filter,
                     uint64_t first, uint64_t before, Wafer__JobList *ret)
{
    Wafer__ListRequest asked = *filter;

    SET(&asked, ended, true);
    SET(&asked, first, first);
    SET(&asked, before, before);
    return list_pages_all(connection, &asked, ret);
}

Wafer__JobList *job_items_new(void)
{
    return message_create(&wafer__job_list__descriptor);
}

void job_items_free(Wafer__JobList *list)
{
    wafer__job_list__free_unpacked(list, NULL);
}
