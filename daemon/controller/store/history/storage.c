#include "store/history/storage.h"

#include <errno.h>

#include "model/view.h"
#include "store/files/database.h"
#include "store/inside.h"

static void checkpoint_bytes(sqlite3_context *context, int count, sqlite3_value **values)
{
    Wafer__CheckpointState *checkpoint = wafer__checkpoint_state__unpack(
        NULL, (size_t)sqlite3_value_bytes(values[0]), sqlite3_value_blob(values[0]));

    sqlite3_result_int64(context, checkpoint ? view_charged_bytes(checkpoint) : 0);
    wafer__checkpoint_state__free_unpacked(checkpoint, NULL);
}

static void log_bytes(sqlite3_context *context, int count, sqlite3_value **values)
{
    Wafer__JobState *job = wafer__job_state__unpack(NULL, (size_t)sqlite3_value_bytes(values[0]),
                                                    sqlite3_value_blob(values[0]));

    sqlite3_result_int64(
        context, job && job->used && job->used->use ? (int64_t)job->used->use->log_bytes : 0);
    wafer__job_state__free_unpacked(job, NULL);
}

static void snapshot_bytes(sqlite3_context *context, int count, sqlite3_value **values)
{
    Wafer__JobState *job = wafer__job_state__unpack(NULL, (size_t)sqlite3_value_bytes(values[0]),
                                                    sqlite3_value_blob(values[0]));

    sqlite3_result_int64(context, job && job->used ? job->used->snapshot_bytes : 0);
    wafer__job_state__free_unpacked(job, NULL);
}

static void spec_project(sqlite3_context *context, int count, sqlite3_value **values)
{
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, (size_t)sqlite3_value_bytes(values[0]),
                                                   sqlite3_value_blob(values[0]));

    sqlite3_result_text(context, spec && spec->project ? spec->project : "", -1, SQLITE_TRANSIENT);
    wafer__job_spec__free_unpacked(spec, NULL);
}

void storage_add_functions(sqlite3 *database)
{
    sqlite3_create_function(database, "checkpoint_bytes", 1, SQLITE_UTF8, NULL, checkpoint_bytes,
                            NULL, NULL);
    sqlite3_create_function(database, "log_bytes", 1, SQLITE_UTF8, NULL, log_bytes, NULL, NULL);
    sqlite3_create_function(database, "snapshot_bytes", 1, SQLITE_UTF8, NULL, snapshot_bytes, NULL,
                            NULL);
    sqlite3_create_function(database, "spec_project", 1, SQLITE_UTF8, NULL, spec_project, NULL,
                            NULL);
}

int store_storage(struct store *store,
                  void (*each)(void *userdata, uid_t uid, const char *project, int64_t bytes),
                  void *userdata, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *rows = NULL;
    int r = database_prepare(
        store->reader,
        "SELECT uid, nullif(project, ''), bytes FROM storage WHERE bytes > 0 ORDER BY uid", &rows,
        diag);

    while (r >= 0 && (r = database_next(store->reader, rows, diag)) > 0)
        each(userdata, (uid_t)sqlite3_column_int64(rows, 0),
             (const char *)sqlite3_column_text(rows, 1), sqlite3_column_int64(rows, 2));
    return r;
}

int store_stored_next(struct store *store, uint64_t id, uint64_t *ret_id)
{
    owned(sqlite3_finalize) sqlite3_stmt *rows = NULL;
    struct diag diag;
    int r = database_prepare(
        store->reader,
        "SELECT job FROM checkpoint WHERE job >= ?1 AND bytes > 0 ORDER BY job LIMIT 1", &rows,
        &diag);

    if (r < 0)
        return r;
    database_bind(rows, 1, id);
    r = database_next(store->reader, rows, &diag);
    if (r <= 0)
        return r < 0 ? r : -ENOENT;
    *ret_id = (uint64_t)sqlite3_column_int64(rows, 0);
    return 0;
}
