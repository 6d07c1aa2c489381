#include "store/history/trim.h"

#include <errno.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "store/files/database.h"
#include "store/inside.h"

/* The job's row in job_index, found through the few buckets of its owner. */
#define INDEXED                                                                                    \
    "FROM job_index WHERE id = ?1 AND bucket IN (SELECT number FROM job_bucket WHERE uid ="        \
    " (SELECT uid FROM job WHERE id = ?1))"

static const char *const for_each_job[] = {
    ("UPDATE job_bucket SET count = count - 1 WHERE number = (SELECT bucket " INDEXED ")"),
    ("UPDATE label_set SET count = count - 1 WHERE (bucket, labels) = (SELECT bucket, "
     "labels " INDEXED ")"),
    ("DELETE " INDEXED),
    "DELETE FROM job WHERE id = ?1",
    "DELETE FROM event WHERE job = ?1",
    "DELETE FROM submission WHERE job = ?1",
    "DELETE FROM updated WHERE job = ?1",
    "DELETE FROM deletion WHERE job = ?1",
    "DELETE FROM tracking WHERE job = ?1",
};

static const char after_pass[] =
    "DELETE FROM spec WHERE number NOT IN"
    " (SELECT spec FROM submission UNION ALL SELECT spec FROM updated);"
    "DELETE FROM label_set WHERE count = 0";

int trim_apply(sqlite3 *database, const Wafer__HistoryTrim *trim, struct diag *diag)
{
    int r = 0;

    for (size_t i = 0; r >= 0 && i < ELEMENTS(for_each_job); i++) {
        owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
        r = database_prepare(database, for_each_job[i], &statement, diag);
        for (size_t k = 0; r >= 0 && k < trim->n_jobs; k++) {
            database_bind(statement, 1, trim->jobs[k]);
            r = database_step(database, statement, diag);
        }
    }
    return r >= 0 && trim->has_archive_before_us ? database_run(database, after_pass, diag) : r;
}

int store_history_previous(struct store *store, uint64_t id, uint64_t *ret_id)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r =
        database_prepare(store->reader, "SELECT id FROM job WHERE id < ?1 ORDER BY id DESC LIMIT 1",
                         &statement, NULL);

    if (r < 0)
        return r;
    database_bind(statement, 1, id);
    r = database_next(store->reader, statement, NULL);
    if (r <= 0)
        return r < 0 ? r : -ENOENT;
    *ret_id = (uint64_t)sqlite3_column_int64(statement, 0);
    return 0;
}
