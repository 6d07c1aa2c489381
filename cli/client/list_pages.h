/* list_pages — lists of jobs that do not fit into one response. */
#ifndef WAFERD_CLI_LIST_PAGES_H
#define WAFERD_CLI_LIST_PAGES_H

#include "base/cleanup.h"
#include "cli/client/connection.h"
#include "cli/view/jobs/job_filter.h"

#define LIST_PAGE_JOBS 1000

/* `list` is the response to `request`. Fetch further pages until it has the first `limit` jobs in
 * the order of `filter`. Sorting reads every matching job. Returns 0 or an exit code. */
int list_pages_complete(struct connection *connection, Wafer__Request *request,
                        const struct job_filter *filter, uint64_t limit, Wafer__JobList *list);

/* Append the active and ended jobs that match `filter` and have IDs from `first` to below `before`,
 * newest first. Returns 0 or an exit code. */
int list_pages_range(struct connection *connection, const Wafer__ListRequest *filter,
                     uint64_t first, uint64_t before, Wafer__JobList *ret);

Wafer__JobList *job_items_new(void);
void job_items_free(Wafer__JobList *list);
OWNED_DEFINE(job_items_free, Wafer__JobList *);

#endif
