/* classes — the priority and the quotas of each job of a trace.
 *
 * The rules are the controller's (quota_rules.h). So is the order of admission: jobs get their
 * share of a quota by priority and then by submission, and only a job with a share waits with the
 * scheduler. A replay does not lend a share to a later job. */
#ifndef WAFERD_REPLAY_CLASSES_H
#define WAFERD_REPLAY_CLASSES_H

#include "base/diag.h"
#include "config/findings.h"
#include "core/core.h"

struct trace;
struct trace_job;

enum { CLASS_NAMES_MAX = 32 };

/* The priority of each QOS or queue of a trace. */
struct class_names {
    struct {
        char name[64];
        uint32_t priority;
    } items[CLASS_NAMES_MAX];
    size_t count;
};

/* Read "debug=p1,low=p3". -EINVAL */
int class_names_parse(const char *text, struct class_names *ret, struct diag *diag);
/* -EINVAL if no job of the trace has one of the names. */
int class_names_check(const struct class_names *names, const struct trace *trace,
                      struct diag *diag);
/* The priority of the first name that is the job's QOS or queue, or 0. */
uint32_t class_names_priority(const struct class_names *names, const struct trace *trace,
                              const struct trace_job *job);
/* The trace's number for this user, or UINT32_MAX, which matches no job. */
uint32_t classes_user_number(const struct trace *trace, const char *name);
/* Make the user rules of the file refer to the trace's user numbers, and not to this machine. */
void classes_number_users(Wafer__Scheduling *file, const struct trace *trace);

struct class_rules {
    const struct class_names *names;
    struct quota_policy policy;
    const char *pool; /* the pool of all jobs */
};

/* Add an error for each rule of the pool that a replay cannot apply. */
void classes_check_rules(const struct class_rules *rules, struct findings *findings);

struct classes *classes_new(const struct class_rules *rules, const struct trace *trace);
void classes_free(struct classes *classes);

/* In all of these, `job` is an index in the trace. */

/* False if a quota rejects the job. */
bool classes_submit(struct classes *classes, size_t job);
/* The job is pending, after its submission or a failure. This sets the entry's priority. Returns
 * false if no quota limits its start, so that the caller queues it at once. */
bool classes_wait(struct classes *classes, size_t job, struct schedule_entry *entry);
void classes_start(struct classes *classes, size_t job);
void classes_stop(struct classes *classes, size_t job);

/* Before a pass: report each pending job that has gained or lost its share. */
typedef void (*classes_admit_fn)(void *userdata, struct schedule_entry *entry, bool is_admitted);
void classes_admit(struct classes *classes, classes_admit_fn report, void *userdata);

#endif
