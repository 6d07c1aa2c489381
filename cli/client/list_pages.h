/* list_pages — lists of jobs that do not fit into one response. */
#ifndef WAFERD_CLI_LIST_PAGES_H
#define WAFERD_CLI_LIST_PAGES_H

#include "base/cleanup.h"
#include "cli/client/connection.h"
#include "cli/view/jobs/job_filter.h"

#define LIST_PAGE_JOBS 1000

/* The request without the filters that the controller would reject. The caller applies them with
 * list_matches_rest(), as the other functions do. */
Wafer__ListRequest list_pages_adapt(const struct connection *connection,
                                    const Wafer__ListRequest *asked);

/* `list` is the response to `request`, as adapted. Fetch further pages until it has the first jobs
 * in the order of `filter`, up to its limit. Sorting reads every matching job. Returns 0 or an exit
 * code, as the next two. */
int list_pages_complete(struct connection *connection, const Wafer__ListRequest *request,
                        const struct job_filter *filter, Wafer__JobList *list);

/* Append all jobs that match `filter`, newest first. */
int list_pages_all(struct connection *connection, const Wafer__ListRequest *filter,
                   Wafer__JobList *ret);
/* The same for the active and ended jobs with IDs from `first` to below `before`. */
int list_pages_range(struct connection *connection, const Wafer__ListRequest *filter,
                     uint64_t first, uint64_t before, Wafer__JobList *ret);

Wafer__JobList *job_items_new(void);
void job_items_free(Wafer__JobList *list);
OWNED_DEFINE(job_items_free, Wafer__JobList *);

#endif
