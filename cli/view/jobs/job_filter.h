/* job_filter — --name, --label, --since, --older-than, --sort and --limit of a list of jobs.
 *
 * The controller filters and the client sorts. */
#ifndef WAFERD_CLI_JOB_FILTER_H
#define WAFERD_CLI_JOB_FILTER_H

#include "api.pb-c.h"
#include "cli/options/command.h"
#include "cli/options/moment.h"
#include "cli/view/jobs/list_order.h"

struct job_filter {
    const char *const *labels; /* KEY=VALUE */
    size_t label_count;
    const char *name; /* a pattern, or NULL */
    struct moment since, ended_before;
    struct list_order order;
    uint64_t limit; /* UINT64_MAX: all that came */
    /* What the request borrows after job_filter_delegate(). */
    Wafer__KeyValue **pairs;
    struct moment_fields {
        Wafer__Time time;
        Wafer__Duration duration;
    } since_fields, end_fields;
};

/* Also what the request must ask for, so that there is enough to choose from. */
int job_filter_read(const struct command *command, struct job_filter *ret,
                    Wafer__ListRequest *request);
/* Put the filters into the request. */
void job_filter_delegate(struct job_filter *filter, Wafer__ListRequest *request);
void job_filter_done(struct job_filter *filter);
static inline void job_filter_donep(struct job_filter *filter)
{
    job_filter_done(filter);
}

/* Jobs are chosen or put in order here, by whatever a job has. */
bool job_filter_is_given(const struct job_filter *filter);

/* Without --sort, the newest job comes first, whether it is active or has ended. */
bool job_filter_lists_newest(const struct job_filter *filter);
void job_filter_sort(const struct job_filter *filter, Wafer__Job **jobs, size_t count);

#endif
