/* job_text — a job in a word, a line or a record. */
#ifndef WAFERD_CLI_JOB_TEXT_H
#define WAFERD_CLI_JOB_TEXT_H

#include <stddef.h>

#include "api.pb-c.h"
#include "cli/options/command.h"
#include "cli/text/units.h"
#include "view.pb-c.h"

struct unit_text job_id_text(const Wafer__Job *job); /* 7, or 7_3 in an array */
/* "job 7 gpt", or "array 7 gpt (3 jobs)" where all of it is meant; the caller frees. */
char *job_subject_text(const Wafer__Job *job, bool of_array);
struct unit_text job_step_text(const Wafer__Job *job); /* 41k/100k  41%, or '-' */
/* False if the total of steps is unknown, or if the job has finished below it, as after early
 * stopping. */
bool job_shows_total(const Wafer__Job *job);
unsigned job_percent(const Wafer__Job *job);           /* of its steps; 0 when they are unknown */
enum style job_style(const Wafer__Job *job);           /* of its state */
/* It has ended, and no good checkpoint has the step that it came to. */
bool job_ended_unsaved(const Wafer__Job *job);
/* What a person must do before the job can start, or NULL. */
const char *job_needs_text(const Wafer__Job *job);
/* "Resources: needs 2, free 1", "TIME_LIMIT: ...", or "" when nothing waits and nothing ended. */
char *job_why_text(const Wafer__Job *job); /* the caller frees, as the next two */
/* The same; of one that has systems, what keeps it from its steps: a full store, a silent host. */
char *job_remark_text(const Wafer__Job *job);
/* "by 17:40 (time limits; may be earlier)", or "n/a (once its queue is started)". */
char *job_start_text(const Wafer__Job *job, bool utc);

/* The jobs of a response that has one or a list of them. */
size_t response_jobs(const Wafer__Response *response, Wafer__Job ***ret);
#define RESPONSE_HAS_JOBS (BIT(WAFER__RESPONSE__BODY_JOB) | BIT(WAFER__RESPONSE__BODY_JOBS))

/* The mean number of busy CPU cores. */
double job_cpu_cores(const Wafer__ResourceUse *use);
/* "1.9 CPU cores, peak memory 2 GB". The caller frees it. */
char *job_use_text(const Wafer__ResourceUse *use);

#endif
