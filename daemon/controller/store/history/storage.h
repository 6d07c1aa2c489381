/* storage — how many bytes of checkpoints, logs and code snapshots each user has in each project.
 *
 * A row of table checkpoint names its size and owner, and triggers keep their sums in table
 * storage. A checkpoint counts from its verification, the moment at which retention deletes the
 * one that it replaces, until its deletion begins. Logs count from the end of their job, and a
 * snapshot from its submission. Logs and snapshots count only if the job's state has their size. */
#ifndef WAFERD_STORE_HISTORY_STORAGE_H
#define WAFERD_STORE_HISTORY_STORAGE_H

#include <sqlite3.h>

/* Define the SQL functions checkpoint_bytes(CheckpointState), log_bytes(JobState),
 * snapshot_bytes(JobState) and spec_project(JobSpec). */
void storage_add_functions(sqlite3 *database);

/* SQL expressions for the owner and the project of the job with id `job`. */
#define STORAGE_SUBMISSION(column, job)                                                            \
    "(SELECT " column " FROM submission s WHERE s.job <= " job " ORDER BY s.job DESC LIMIT 1)"
#define STORAGE_UID(job)                                                                           \
    "coalesce((SELECT j.uid FROM job j WHERE j.id = " job                                          \
    "), " STORAGE_SUBMISSION("s.uid", job) ", 0)"
#define STORAGE_PROJECT(job)                                                                       \
    "spec_project((SELECT p.body FROM spec p WHERE p.number = " STORAGE_SUBMISSION("s.spec",       \
                                                                                   job) "))"

#endif
