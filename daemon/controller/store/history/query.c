#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/attempt_files.h"
#include "model/given_up.h"
#include "model/view.h"
#include "store/files/database.h"
#include "store/history/job_index.h"
#include "store/inside.h"

static int prepare(struct store *store, const char *sql, sqlite3_stmt **ret, struct diag *diag)
{
    return database_prepare(store->reader, sql, ret, diag);
}

static int next(struct store *store, sqlite3_stmt *statement, struct diag *diag)
{
    return database_next(store->reader, statement, diag);
}

/* A packed message in a column; NULL when it is malformed. */
static ProtobufCMessage *unpack(sqlite3_stmt *statement, int column,
                                const ProtobufCMessageDescriptor *descriptor)
{
    return protobuf_c_message_unpack(descriptor, NULL,
                                     (size_t)sqlite3_column_bytes(statement, column),
                                     sqlite3_column_blob(statement, column));
}

static int fail_malformed(const char *what, uint64_t id, struct diag *diag)
{
    return diag_fail(diag, -EBADMSG, "state.db: %s %" PRIu64 " in history is malformed", what, id);
}

/* ---- checkpoints ---- */

void store_checkpoints_free(Wafer__CheckpointState **checkpoints, size_t count)
{
    for (size_t i = 0; i < count; i++)
        wafer__checkpoint_state__free_unpacked(checkpoints[i], NULL);
    free(checkpoints);
}

static int read_checkpoints(struct store *store, sqlite3_stmt *statement, uint64_t job,
                            Wafer__CheckpointState ***checkpoints, size_t *count, struct diag *diag)
{
    size_t capacity = 0;
    int r;

    while ((r = next(store, statement, diag)) > 0) {
        Wafer__CheckpointState *checkpoint =
            (Wafer__CheckpointState *)unpack(statement, 0, &wafer__checkpoint_state__descriptor);
        if (!checkpoint)
            return fail_malformed("a checkpoint of job", job, diag);
        ARRAY_RESERVE(*checkpoints, *count, capacity);
        (*checkpoints)[(*count)++] = checkpoint;
    }
    return r;
}

int store_history_checkpoints(struct store *store, uint64_t job, Wafer__CheckpointState ***ret,
                              size_t *ret_count, struct diag *diag)
{
    Wafer__CheckpointState **checkpoints = NULL;
    size_t count = 0;
    int r = store->checkpoints_of
                ? 0
                : prepare(store, "SELECT body FROM checkpoint WHERE job = ?1 ORDER BY step, number",
                          &store->checkpoints_of, diag);

    if (r < 0)
        return r;
    database_bind(store->checkpoints_of, 1, job);
    r = read_checkpoints(store, store->checkpoints_of, job, &checkpoints, &count, diag);
    sqlite3_reset(store->checkpoints_of);
    if (r < 0) {
        store_checkpoints_free(checkpoints, count);
        return r;
    }
    *ret = checkpoints;
    *ret_count = count;
    return 0;
}

/* ---- ended jobs ---- */

static bool is_good(const Wafer__CheckpointState *checkpoint, const Wafer__JobState *job)
{
    return (checkpoint->state == WAFER__CHECKPOINT__STATE__COMMITTED ||
            checkpoint->state == WAFER__CHECKPOINT__STATE__VERIFIED) &&
           !given_up(job, checkpoint);
}

static int read_state(struct store *store, uint64_t id, Wafer__JobState **ret, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r = prepare(store, "SELECT state FROM job WHERE id = ?1", &statement, diag);

    if (r < 0)
        return r;
    database_bind(statement, 1, id);
    r = next(store, statement, diag);
    if (r < 0)
        return r;
    *ret = r ? (Wafer__JobState *)unpack(statement, 0, &wafer__job_state__descriptor) : NULL;
    return *ret ? 0 : fail_malformed("job", id, diag);
}

/* Or of another that it went on from, which stays as it was when the job ended. */
static bool is_own(const Wafer__Job__LastCheckpoint *last, uint64_t job)
{
    return last && last->last_good_id && strtoull(last->last_good_id, NULL, 10) == job;
}

static void set_checkpoint(Wafer__Job *view, Wafer__Job__LastCheckpoint *checkpoint)
{
    if (view->checkpoint)
        protobuf_c_message_free_unpacked(&view->checkpoint->base, NULL);
    view->checkpoint = checkpoint;
}

static void refresh_in_place(Wafer__Job *view, const Wafer__JobState *job,
                             Wafer__CheckpointState *const *checkpoints, size_t count)
{
    const Wafer__CheckpointState *newest = NULL;

    for (size_t i = 0; i < count; i++)
        if (is_good(checkpoints[i], job) ||
            (checkpoints[i]->in_place && !given_up(job, checkpoints[i])))
            newest = checkpoints[i];
    if (view->checkpoint && view->checkpoint->in_place && view->checkpoint->in_place->job == view->id)
        wafer__checkpoint__free_unpacked(TAKE(view->checkpoint->in_place), NULL);
    if (newest && newest->in_place)
        view_add_in_place(view, job, newest);
}

/* `known`: the state of the job, or NULL. */
static int refresh(struct store *store, Wafer__Job *view, const Wafer__JobState *known,
                   struct diag *diag)
{
    Wafer__CheckpointState **checkpoints;
    Wafer__JobState *state = NULL;
    size_t count;
    int r = store_history_checkpoints(store, view->id, &checkpoints, &count, diag);

    if (r < 0)
        return r;
    result_set_in_view(view, result_of_view(view)); /* an older view has only sentences */
    if (is_own(view->checkpoint, view->id))
        set_checkpoint(view, NULL);
    view->has_stored_bytes = false;
    view->stored_bytes = 0;
    for (size_t i = 0; i < count; i++)
        view_add_stored(view, checkpoints[i]);
    if (count && !known) { /* most have none */
        r = read_state(store, view->id, &state, diag);
        known = state;
    }
    for (size_t i = count; r >= 0 && i-- > 0;)
        if (is_good(checkpoints[i], known)) {
            set_checkpoint(view, view_last_checkpoint(checkpoints[i]));
            break;
        }
    if (r >= 0)
        refresh_in_place(view, known, checkpoints, count);
    wafer__job_state__free_unpacked(state, NULL);
    store_checkpoints_free(checkpoints, count);
    return r;
}

int store_history_refresh(struct store *store, Wafer__Job *view, struct diag *diag)
{
    return refresh(store, view, NULL, diag);
}

void store_job_done(struct store_job *job)
{
    wafer__job__free_unpacked(job->view, NULL);
    wafer__job_state__free_unpacked(job->state, NULL);
    free(job->spec.data);
    *job = (struct store_job){ .view = NULL };
}

static int read_job(struct store *store, uint64_t id, struct store_job *job, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r = prepare(store, "SELECT view, state FROM job WHERE id = ?1", &statement, diag);

    if (r < 0)
        return r;
    database_bind(statement, 1, id);
    r = next(store, statement, diag);
    if (r < 0)
        return r;
    if (r == 0)
        return diag_fail(diag, -ENOENT, "no ended job %" PRIu64, id);
    job->view = (Wafer__Job *)unpack(statement, 0, &wafer__job__descriptor);
    job->state = (Wafer__JobState *)unpack(statement, 1, &wafer__job_state__descriptor);
    if (!job->view || !job->state)
        return fail_malformed("job", id, diag);
    return refresh(store, job->view, job->state, diag);
}

/* `sql` has two parameters, and selects a time, an id, a state and a view. */
static int search_ended(struct store *store, const char *sql, const uint64_t parameters[static 2],
                        store_ended_fn *each, void *userdata, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r = prepare(store, sql, &statement, diag);

    for (int i = 0; r >= 0 && i < 2; i++)
        database_bind(statement, i + 1, parameters[i]);
    for (bool goes_on = r >= 0; goes_on && (r = next(store, statement, diag)) > 0;) {
        struct store_job job = {
            .state = (Wafer__JobState *)unpack(statement, 2, &wafer__job_state__descriptor),
            .view = (Wafer__Job *)unpack(statement, 3, &wafer__job__descriptor),
        };
        if (!job.state || !job.view)
            r = fail_malformed("job", (uint64_t)sqlite3_column_int64(statement, 1), diag);
        goes_on = r >= 0 && each(userdata, sqlite3_column_int64(statement, 0), job.state, job.view);
        store_job_done(&job);
    }
    return r < 0 ? r : 0;
}

int store_history_ended_since(struct store *store, int64_t recorded_us, uint64_t job,
                              char *const *names, size_t name_count, store_ended_fn *each,
                              void *userdata, struct diag *diag)
{
    owned(free) char *named = NULL;
    int r = job_index_select_given(store->reader, names, name_count, &named, diag);

    if (r < 0)
        return r;
    owned(free) char *events = named ? text_format("(%s) CROSS JOIN event NOT INDEXED ON event.job = named", named)
                                     : text_copy("event INDEXED BY event_by_end");
    owned(free) char *sql =
        text_format("SELECT time_us, id, state, view FROM %s"
                    " CROSS JOIN job ON id = event.job WHERE kind = 'JOB_ENDED'"
                    " AND (time_us, event.job) > (?1, ?2) ORDER BY time_us, event.job",
                    events);
    return search_ended(store, sql, (uint64_t[]){ (uint64_t)recorded_us, job }, each, userdata, diag);
}

int store_history_of_submission(struct store *store, uint64_t id, uint64_t after,
                                store_ended_fn *each, void *userdata, struct diag *diag)
{
    return search_ended(store,
                        "SELECT 0, id, state, view FROM job WHERE id >= max(?1, ?2 + 1) AND id <"
                        " ?1 + coalesce((SELECT count FROM submission WHERE job = ?1), 1)"
                        " ORDER BY id",
                        (uint64_t[]){ id, after }, each, userdata, diag);
}

int store_history_spec(struct store *store, uint64_t id, ProtobufCBinaryData *spec,
                       struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r = prepare(store,
                    "SELECT body FROM spec WHERE number = coalesce("
                    "(SELECT spec FROM updated WHERE job = ?1),"
                    " (SELECT CASE WHEN ?1 < job + count"
                    " THEN spec END FROM submission WHERE job <= ?1 ORDER BY job DESC LIMIT 1))",
                    &statement, diag);

    if (r < 0)
        return r;
    database_bind(statement, 1, id);
    r = next(store, statement, diag);
    if (r <= 0)
        return r;
    spec->len = (size_t)sqlite3_column_bytes(statement, 0);
    spec->data = memory_copy(sqlite3_column_blob(statement, 0), spec->len);
    return 0;
}

int store_history_job(struct store *store, uint64_t id, struct store_job *ret, struct diag *diag)
{
    owned(store_job_done) struct store_job job = { .view = NULL };
    int r = read_job(store, id, &job, diag);

    if (r >= 0)
        r = store_history_spec(store, id, &job.spec, diag);
    if (r < 0)
        return r;
    *ret = job;
    job = (struct store_job){ .view = NULL };
    return 0;
}

/* To prepare a statement takes many times as long as to run this one. */
int store_history_view(struct store *store, uint64_t id, Wafer__Job **ret, struct diag *diag)
{
    int r = store->view_of
                ? 0
                : prepare(store, "SELECT view FROM job WHERE id = ?1", &store->view_of, diag);

    if (r < 0)
        return r;
    database_bind(store->view_of, 1, id);
    r = next(store, store->view_of, diag);
    Wafer__Job *view =
        r > 0 ? (Wafer__Job *)unpack(store->view_of, 0, &wafer__job__descriptor) : NULL;
    sqlite3_reset(store->view_of); /* else it holds up the log */
    if (r == 0)
        return diag_fail(diag, -ENOENT, "no ended job %" PRIu64, id);
    if (!view)
        return r < 0 ? r : fail_malformed("job", id, diag);
    *ret = view;
    return 0;
}

int store_history_next(struct store *store, uint64_t id, uint64_t *ret_id)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r =
        prepare(store, "SELECT id FROM job WHERE id >= ?1 ORDER BY id LIMIT 1", &statement, NULL);

    if (r < 0)
        return r;
    database_bind(statement, 1, id);
    r = next(store, statement, NULL);
    if (r <= 0)
        return r < 0 ? r : -ENOENT;
    *ret_id = (uint64_t)sqlite3_column_int64(statement, 0);
    return 0;
}

int store_history_submission(struct store *store, uint64_t id, uint64_t *ret_count)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r = prepare(store, "SELECT count FROM submission WHERE job = ?1", &statement, NULL);

    if (r < 0)
        return r;
    database_bind(statement, 1, id);
    r = next(store, statement, NULL);
    if (r < 0)
        return r;
    *ret_count = r > 0 ? (uint64_t)sqlite3_column_int64(statement, 0) : 1;
    return 0;
}

int store_history_range(struct store *store, uint64_t first, uint64_t count,
                        void (*each)(void *userdata, const Wafer__Job *view,
                                     const Wafer__JobState *state),
                        void *userdata, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r = prepare(store, "SELECT view, state, id FROM job WHERE id >= ?1 AND id < ?1 + ?2",
                    &statement, diag);

    if (r < 0)
        return r;
    database_bind(statement, 1, first);
    database_bind(statement, 2, count);
    while ((r = next(store, statement, diag)) > 0) {
        owned(store_job_done) struct store_job job = { .view = NULL };
        job.view = (Wafer__Job *)unpack(statement, 0, &wafer__job__descriptor);
        job.state = (Wafer__JobState *)unpack(statement, 1, &wafer__job_state__descriptor);
        if (!job.view || !job.state)
            return fail_malformed("job", (uint64_t)sqlite3_column_int64(statement, 2), diag);
        each(userdata, job.view, job.state);
    }
    return r;
}

int store_history_resumable(struct store *store, uint64_t id,
                            void (*each)(void *userdata, const Wafer__JobState *state),
                            void *userdata, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r = prepare(store,
                    "SELECT job.state, job.id FROM job_bucket CROSS JOIN job_index CROSS JOIN job"
                    " WHERE job_bucket.state != ?2 AND bucket = job_bucket.number"
                    " AND job_index.id > ?1 AND job.id = job_index.id"
                    " AND EXISTS (SELECT 1 FROM checkpoint WHERE checkpoint.job = job_index.id)",
                    &statement, diag);

    if (r < 0)
        return r;
    database_bind(statement, 1, id);
    database_bind(statement, 2, WAFER__JOB__STATE__SUCCEEDED);
    while ((r = next(store, statement, diag)) > 0) {
        owned(store_job_done) struct store_job job = { .view = NULL };
        job.state = (Wafer__JobState *)unpack(statement, 0, &wafer__job_state__descriptor);
        if (!job.state)
            return fail_malformed("job", (uint64_t)sqlite3_column_int64(statement, 1), diag);
        each(userdata, job.state);
    }
    return r;
}

/* ---- what a job has been through ---- */

static int emit_past(sqlite3_stmt *statement, uint64_t job, const struct store_past_ops *ops,
                     void *userdata, struct diag *diag)
{
    const char *kind = (const char *)sqlite3_column_text(statement, 1);

    if (sqlite3_column_type(statement, 2) != SQLITE_NULL) {
        Wafer__AttemptState *attempt =
            (Wafer__AttemptState *)unpack(statement, 2, &wafer__attempt_state__descriptor);
        if (!attempt)
            return fail_malformed("an attempt of job", job, diag);
        ops->attempt(userdata, attempt);
        wafer__attempt_state__free_unpacked(attempt, NULL);
    } else {
        ops->hold(userdata, sqlite3_column_int64(statement, 0), strcmp(kind, "JOB_HELD") == 0);
    }
    return 0;
}

int store_history_past(struct store *store, uint64_t job, const struct store_past_ops *ops,
                       void *userdata, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r =
        prepare(store,
                "WITH origin AS (SELECT * FROM submission WHERE job <= ?1"
                " ORDER BY job DESC LIMIT 1)"
                " SELECT time_us, 'JOB_HELD', NULL, sequence FROM origin"
                " WHERE ?1 < job + count AND text = 'held'"
                " UNION ALL SELECT time_us, kind, attempt, sequence FROM event WHERE job = ?1"
                " AND (attempt IS NOT NULL OR kind IN ('JOB_HELD', 'JOB_RELEASED', 'JOB_MOVED'))"
                " ORDER BY 4",
                &statement, diag);

    if (r < 0)
        return r;
    database_bind(statement, 1, job);
    while ((r = next(store, statement, diag)) > 0) {
        r = emit_past(statement, job, ops, userdata, diag);
        if (r < 0)
            return r;
    }
    return r;
}

int store_history_name(struct store *store, uid_t uid, const char *name, uint64_t *ret_id)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r =
        prepare(store, "SELECT id FROM job WHERE uid = ?1 AND name = ?2 ORDER BY id DESC LIMIT 1",
                &statement, NULL);

    if (r < 0)
        return r;
    database_bind(statement, 1, uid);
    database_bind_text(statement, 2, name);
    r = next(store, statement, NULL);
    if (r <= 0)
        return r < 0 ? r : -ENOENT;
    *ret_id = (uint64_t)sqlite3_column_int64(statement, 0);
    return 0;
}
