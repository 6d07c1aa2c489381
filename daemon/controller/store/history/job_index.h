/* job_index — finding and counting ended jobs without reading their views.
 *
 * A bucket holds the ended jobs with the same owner, project, data class, state and queue. There
 * are few buckets, so visibility and the filters on state and queue are decided once per bucket,
 * and their totals are sums. Table job_index has a narrow row for each job, ordered by bucket and
 * id, which the filters on labels and submission time scan. Table label_set has the number and the
 * id range of the jobs with identical labels, which usually saves most of that scan.
 *
 * Errors  0 or a negative errno with a sentence in `diag` */
#ifndef WAFERD_STORE_HISTORY_JOB_INDEX_H
#define WAFERD_STORE_HISTORY_JOB_INDEX_H

#include <sqlite3.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "view.pb-c.h"

struct job_index;

int job_index_new(sqlite3 *database, struct job_index **ret, struct diag *diag);
struct job_index *job_index_free(struct job_index *index); /* always NULL */
OWNED_DEFINE(job_index_free, struct job_index *);

/* Add a job in a transaction. Call job_index_flush() before the commit, or job_index_forget() after
 * a rollback. */
int job_index_add(struct job_index *index, uint32_t uid, const Wafer__Job *view, struct diag *diag);
int job_index_flush(struct job_index *index, struct diag *diag);
void job_index_forget(struct job_index *index);

/* Add every ended job to an empty index. */
int job_index_build(sqlite3 *database, struct diag *diag);
/* Define the SQL functions name_matches(pattern, name), spec_given_name(JobSpec) and
 * spec_name(JobSpec). The last two are NULL unless a batch job's two names differ. */
void job_index_add_functions(sqlite3 *database);

/* A query for the column `named`, with the ID of each ended job that has one of these names or
 * given names, and perhaps of others. NULL if there is no name, or if the jobs are too many for a
 * lookup by ID to be faster than a scan. The caller frees it. */
int job_index_select_given(sqlite3 *database, char *const *names, size_t count, char **ret,
                           struct diag *diag);

#endif
