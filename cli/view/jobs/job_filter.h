/* job_filter — --label, --since, --sort and --limit of a list of jobs.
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
    const char *name; /* a pattern, which only the client applies; or NULL */
    struct moment since, ended_before;
    struct list_order order;
    uint64_t limit; /* UINT64_MAX: all that came */
    /* What the request borrows after job_filter_delegate(). */
    Wafer__KeyValue **pairs;
    Wafer__Time since_time;
    Wafer__Duration since_duration;
};

/* Also what the request must ask for, so that there is enough to choose from. */
int job_filter_read(const struct command *command, struct job_filter *ret,
                    Wafer__ListRequest *request);
/* Put --label and --since into the request. */
void job_filter_delegate(struct job_filter *filter, Wafer__ListRequest *request);
void job_filter_done(struct job_filter *filter);
static inline void job_filter_donep(struct job_filter *filter)
{
    job_filter_done(filter);
}

/* Jobs are chosen or put in order here, by whatever a job has. */
bool job_filter_is_given(const struct job_filter *filter);

/* By --name and --older-than, which only the client applies. */
bool job_filter_selects(const struct job_filter *filter, const Wafer__Job *job,
                        const Wafer__Time *now);
bool job_filter_shows(const struct job_filter *filter, const Wafer__Job *job,
                      const Wafer__Time *now);
void job_filter_sort(const struct job_filter *filter, Wafer__Job **jobs, size_t count);

#endif
