#include "cli/client/list_pages.h"

#include "base/memory.h"
#include "cli/text/user.h"
#include "model/job/job.h"
#include "model/message.h"

static void keep_first(const struct job_filter *filter, uint64_t limit, Wafer__JobList *list)
{
    job_filter_sort(filter, list->items, list->n_items);
    while (list->n_items > limit)
        wafer__job__free_unpacked(list->items[--list->n_items], NULL);
}

/* Move the jobs of the next page to `list`, newest first. `before` becomes 0 after the last. */
static int add_page(struct connection *connection, Wafer__Request *request,
                    const struct job_filter *filter, bool only_ended, Wafer__JobList *list)
{
    owned(response_free) Wafer__Response *response = NULL;
    int exit = connection_call(connection, request, BIT(WAFER__RESPONSE__BODY_JOBS), &response);

    if (exit)
        return exit;
    Wafer__JobList *page = response->jobs;
    bool has_more = page->truncated && page->n_items && page->items[0]->id < request->list->before;
    request->list->before = has_more ? page->items[0]->id : 0;
    list->items =
        memory_resize(list->items, list->n_items + page->n_items + 1, sizeof(*list->items));
    while (page->n_items) {
        Wafer__Job *job = page->items[--page->n_items];
        user_fill(job);
        if ((only_ended && !job_state_is_terminal(job->state)) ||
            !job_filter_selects(filter, job, page->generated_at)) {
            wafer__job__free_unpacked(job, NULL);
            continue;
        }
        list->items[list->n_items++] = job;
        list->total += filter->name != NULL;
    }
    return 0;
}

int list_pages_complete(struct connection *connection, Wafer__Request *request,
                        const struct job_filter *filter, uint64_t limit, Wafer__JobList *list)
{
    Wafer__ListRequest *asked = request->list;
    const Wafer__Job *last = list->n_items ? list->items[list->n_items - 1] : NULL;
    bool sorts = filter->order.is_given || filter->name; /* it must read every job */
    int exit = 0;

    if (filter->name) {
        list->truncated = true;
        list->total = 0;
    }
    asked->has_before = asked->has_limit = true;
    asked->limit = LIST_PAGE_JOBS;
    if (!list->truncated || !limit || !(sorts || asked->ended)) {
        asked->before = 0;
    } else if (sorts) {
        asked->before = INT64_MAX;
        keep_first(filter, 0, list);
    } else { /* the active jobs are all there, followed by the newest ended ones */
        asked->before = last && job_state_is_terminal(last->state) ? last->id : INT64_MAX;
    }
    while (!exit && asked->before && (sorts || list->n_items < limit)) {
        exit = add_page(connection, request, filter, !sorts, list);
        if (list->n_items / 2 >= limit)
            keep_first(filter, limit, list);
    }
    keep_first(filter, limit, list);
    if (list->total < list->n_items)
        list->total = list->n_items;
    list->truncated = list->n_items < list->total;
    return exit;
}

int list_pages_range(struct connection *connection, const Wafer__ListRequest *filter,
                     uint64_t first, uint64_t before, Wafer__JobList *ret)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ListRequest body = *filter;

    request.body_case = WAFER__REQUEST__BODY_LIST;
    request.list = &body;
    SET(&body, ended, true);
    while (before > first) {
        owned(response_free) Wafer__Response *response = NULL;
        SET(&body, before, before);
        SET(&body, limit,
            before - first < LIST_PAGE_JOBS ? (uint32_t)(before - first) : LIST_PAGE_JOBS);
        int exit =
            connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_JOBS), &response);
        if (exit)
            return exit;
        const Wafer__JobList *page = response->jobs;
        before = page->truncated && page->n_items && page->items[0]->id < before
                     ? page->items[0]->id
                     : 0;
        for (size_t i = page->n_items; i-- > 0;)
            if (page->items[i]->id >= first)
                MESSAGE_APPEND(ret, items, MESSAGE_COPY(page->items[i]));
    }
    return 0;
}

Wafer__JobList *job_items_new(void)
{
    return message_create(&wafer__job_list__descriptor);
}

void job_items_free(Wafer__JobList *list)
{
    wafer__job_list__free_unpacked(list, NULL);
}
