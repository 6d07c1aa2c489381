#include "store/history/history.h"

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/memory.h"
#include "core/core.h"
#include "model/code_snapshot.h"
#include "model/message.h"
#include "store/files/database.h"
#include "store/history/job_index.h"
#include "store/history/storage.h"
#include "store/store.h"
#include "store/history/trim.h"

/* Specs seen lately are shared. One that fell out of here is stored once more, which costs room
 * but no reading. */
#define SPEC_SLOTS 4096

#define PROJECT_OF_JOB    STORAGE_PROJECT("?1")
#define OWNER_AND_PROJECT "coalesce(?5, " STORAGE_UID("?2") "), " STORAGE_PROJECT("?2")

struct spec_slot {
    struct digest digest;
    int64_t number; /* 0: empty */
};

enum statement {
    ADD_EVENT,
    ADD_SPEC,
    ADD_SUBMISSION,
    PUT_UPDATED,
    ADD_JOB,
    CHANGE_JOB,
    PUT_CHECKPOINT,
    DELETE_CHECKPOINT,
    ADD_DELETION,
    COUNT_LOGS,
    ADD_SNAPSHOT,
    SUBTRACT_SNAPSHOT,
    PUT_TRACKING,
    FORGET_COPY,
    STATEMENTS,
};

static const char *const sql[STATEMENTS] = {
    [ADD_EVENT] =
        "INSERT INTO event (job, kind, system, sequence, time_us, uid, cause, text, role, credential,"
        " attempt) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11)",
    [ADD_SPEC] = "INSERT INTO spec VALUES (NULL, ?1, spec_given_name(?1), spec_name(?1))",
    [ADD_SUBMISSION] = "INSERT INTO submission VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10)",
    [PUT_UPDATED] = "INSERT OR REPLACE INTO updated VALUES (?1, ?2)",
    [CHANGE_JOB] = "UPDATE job SET view = ?4, state = ?5 WHERE id = ?1",
    [ADD_JOB] = "INSERT INTO job VALUES (?1, ?2, ?3, ?4, ?5) ON CONFLICT (id) DO NOTHING",
    [PUT_CHECKPOINT] =
        "INSERT INTO checkpoint VALUES (?1, ?2, ?3, ?4, checkpoint_bytes(?4), " OWNER_AND_PROJECT
        ") ON CONFLICT DO UPDATE SET step = ?3, body = ?4, bytes = excluded.bytes",
    [ADD_DELETION] = "INSERT INTO deletion VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE"
                     " SET started = started | ?2, finished = (finished & ~?4) | ?3",
    [COUNT_LOGS] =
        "INSERT INTO storage SELECT uid, " PROJECT_OF_JOB ", ?2 * log_bytes(state) FROM job"
        " WHERE id = ?1 AND log_bytes(state) AND NOT EXISTS"
        " (SELECT 1 FROM deletion WHERE job = ?1 AND started & ?3)"
        " ON CONFLICT DO UPDATE SET bytes = bytes + excluded.bytes",
    [ADD_SNAPSHOT] = "INSERT INTO storage VALUES (?2, " PROJECT_OF_JOB ", ?3)"
                     " ON CONFLICT DO UPDATE SET bytes = bytes + excluded.bytes",
    /* Every task of an array has the size, but only the first has a row in `submission`. */
    [SUBTRACT_SNAPSHOT] =
        "INSERT INTO storage SELECT uid, " PROJECT_OF_JOB ", -snapshot_bytes(state) FROM job"
        " WHERE id = ?1 AND snapshot_bytes(state) AND id IN (SELECT job FROM submission WHERE job "
        "= ?1)"
        " AND NOT EXISTS (SELECT 1 FROM deletion WHERE job = ?1 AND started & ?2)"
        " ON CONFLICT DO UPDATE SET bytes = bytes + excluded.bytes",
    [PUT_TRACKING] = "INSERT INTO tracking VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE"
                     " SET open = ?2, run = coalesce(?3, run)",
    [FORGET_COPY] = "DELETE FROM copy",
    [DELETE_CHECKPOINT] = "DELETE FROM checkpoint WHERE number = ?1",
};

struct history {
    sqlite3 *database;
    sqlite3_stmt *statements[STATEMENTS];
    struct spec_slot *specs;
    struct job_index *index;
};

OWNED_DEFINE(history_free, struct history *);

int history_new(sqlite3 *database, struct history **ret, struct diag *diag)
{
    owned(history_free) struct history *history = NEW(struct history);

    history->database = database;
    history->specs = memory_new(SPEC_SLOTS * sizeof(*history->specs));
    for (int i = 0; i < STATEMENTS; i++) {
        int r = database_prepare(database, sql[i], &history->statements[i], diag);
        if (r < 0)
            return r;
    }
    int r = job_index_new(database, &history->index, diag);
    if (r < 0)
        return r;
    *ret = TAKE(history);
    return 0;
}

struct history *history_free(struct history *history)
{
    if (!history)
        return NULL;
    for (int i = 0; i < STATEMENTS; i++)
        sqlite3_finalize(history->statements[i]);
    job_index_free(history->index);
    free(history->specs);
    free(history);
    return NULL;
}

static void forget_specs(struct history *history)
{
    for (int i = 0; i < SPEC_SLOTS; i++)
        history->specs[i].number = 0;
}

void history_rolled_back(struct history *history)
{
    forget_specs(history);
    job_index_forget(history->index);
}

static int step(struct history *history, enum statement which, struct diag *diag)
{
    return database_step(history->database, history->statements[which], diag);
}

/* The numbers of what is kept here as it stands in the record. */
enum {
    RECORD_JOB_STATE = 9,
    RECORD_CHECKPOINT = 12,
    RECORD_VIEW = 18,
    RECORD_ATTEMPT = 30,
    RECORD_CREDENTIAL = 16500,
};

static void bind_part(sqlite3_stmt *statement, int index, const struct frame *frame,
                      unsigned number)
{
    ProtobufCBinaryData part = message_part(frame->body, frame->length, number);

    if (part.data)
        database_bind_bytes(statement, index, part.data, part.len);
    else
        sqlite3_bind_null(statement, index);
}

static void bind_optional(sqlite3_stmt *statement, int index, bool has, uint64_t number)
{
    if (has)
        database_bind(statement, index, number);
    else
        sqlite3_bind_null(statement, index);
}

/* The last columns of both tables that hold events. */
static void bind_event(sqlite3_stmt *statement, const Wafer__Event *event, const struct frame *frame)
{
    database_bind(statement, 4, event->sequence);
    database_bind(statement, 5, (uint64_t)event->at->us);
    bind_optional(statement, 6, event->has_uid, event->uid);
    bind_optional(statement, 7, event->has_cause, event->cause);
    database_bind_text(statement, 8, event->text);
    database_bind_text(statement, 9, event->role);
    bind_part(statement, 10, frame, RECORD_CREDENTIAL);
}

static int add_event(struct history *history, const Wafer__Event *event, const struct frame *frame,
                     struct diag *diag)
{
    sqlite3_stmt *statement = history->statements[ADD_EVENT];

    bind_part(statement, 11, frame, RECORD_ATTEMPT); /* none: NULL */
    database_bind(statement, 1, event->job);
    database_bind_text(statement, 2, event->kind);
    database_bind_text(statement, 3, event->system);
    bind_event(statement, event, frame);
    return step(history, ADD_EVENT, diag);
}

static int add_spec(struct history *history, ProtobufCBinaryData spec, int64_t *ret_number,
                    struct diag *diag)
{
    struct digest digest;

    digest_of(spec.data, spec.len, &digest);
    size_t place = (digest.bytes[0] | (size_t)digest.bytes[1] << 8) % SPEC_SLOTS;
    struct spec_slot *slot = &history->specs[place];
    if (!slot->number || !digest_is_equal(&slot->digest, &digest)) {
        database_bind_bytes(history->statements[ADD_SPEC], 1, spec.data, spec.len);
        int r = step(history, ADD_SPEC, diag);
        if (r < 0)
            return r;
        slot->digest = digest;
        slot->number = sqlite3_last_insert_rowid(history->database);
    }
    *ret_number = slot->number;
    return 0;
}

static int add_submission(struct history *history, const Wafer__Record *record,
                          const Wafer__Event *event, const struct frame *frame, struct diag *diag)
{
    sqlite3_stmt *statement = history->statements[ADD_SUBMISSION];
    int64_t spec = 0;
    int r = add_spec(history, record->spec, &spec, diag);

    if (r < 0)
        return r;
    database_bind(statement, 1, record->job);
    database_bind(statement, 2, record->array_count ? record->array_count : 1);
    database_bind(statement, 3, (uint64_t)spec);
    bind_event(statement, event, frame);
    return step(history, ADD_SUBMISSION, diag);
}

static int put_updated(struct history *history, const Wafer__Record *record, struct diag *diag)
{
    sqlite3_stmt *statement = history->statements[PUT_UPDATED];
    int64_t spec = 0;
    int r = add_spec(history, record->spec, &spec, diag);

    if (r < 0)
        return r;
    database_bind(statement, 1, record->job);
    database_bind(statement, 2, (uint64_t)spec);
    return step(history, PUT_UPDATED, diag);
}

static int put_job(struct history *history, const Wafer__Record *record, const struct frame *frame,
                   enum statement which, struct diag *diag)
{
    sqlite3_stmt *statement = history->statements[which];

    database_bind(statement, 1, record->job);
    if (which == ADD_JOB) {
        database_bind(statement, 2, record->job_state->uid);
        database_bind_text(statement, 3, record->view->name);
    }
    bind_part(statement, 4, frame, RECORD_VIEW);
    bind_part(statement, 5, frame, RECORD_JOB_STATE);
    return step(history, which, diag);
}

int history_finish(struct history *history, struct diag *diag)
{
    return job_index_flush(history->index, diag);
}

/* Add an ended job's logs to its owner's storage, or with a `sign` of -1 subtract them. */
static int count_logs(struct history *history, uint64_t job, int sign, struct diag *diag)
{
    sqlite3_stmt *statement = history->statements[COUNT_LOGS];

    database_bind(statement, 1, job);
    sqlite3_bind_int(statement, 2, sign);
    sqlite3_bind_int(statement, 3, DATA_LOGS);
    return step(history, COUNT_LOGS, diag);
}

/* Follow a record that submits a job with a snapshot, or that starts to delete its checkpoints. */
static int count_snapshot(struct history *history, const Wafer__Record *record, struct diag *diag)
{
    enum statement which = record->deletion ? SUBTRACT_SNAPSHOT : ADD_SNAPSHOT;
    sqlite3_stmt *statement = history->statements[which];

    database_bind(statement, 1, record->job);
    database_bind(statement, 2, record->deletion ? DATA_CHECKPOINTS : record->job_state->uid);
    if (!record->deletion)
        database_bind(statement, 3, record_snapshot_bytes(record));
    return step(history, which, diag);
}

/* A job ends once, but a later record may bring a newer view of it. It is added first, because
 * most jobs bring no second view, and to look for a row that is not there costs a search. */
static int add_job(struct history *history, const Wafer__Record *record, const struct frame *frame,
                   struct diag *diag)
{
    int r = put_job(history, record, frame, ADD_JOB, diag);
    if (r < 0)
        return r;
    if (!sqlite3_changes(history->database))
        return put_job(history, record, frame, CHANGE_JOB, diag);
    if (record->view->use && (r = count_logs(history, record->job, 1, diag)) < 0)
        return r;
    return job_index_add(history->index, record->job_state->uid, record->view, diag);
}

static int put_checkpoint(struct history *history, const Wafer__Record *record,
                          const struct frame *frame, struct diag *diag)
{
    const Wafer__CheckpointState *checkpoint = record->checkpoint;

    if (checkpoint->state == WAFER__CHECKPOINT__STATE__DELETED && !checkpoint->in_place) {
        database_bind(history->statements[DELETE_CHECKPOINT], 1, checkpoint->number);
        return step(history, DELETE_CHECKPOINT, diag);
    }
    sqlite3_stmt *statement = history->statements[PUT_CHECKPOINT];
    database_bind(statement, 1, checkpoint->number);
    database_bind(statement, 2, checkpoint->job);
    database_bind(statement, 3, checkpoint->step);
    bind_part(statement, 4, frame, RECORD_CHECKPOINT);
    bind_optional(statement, 5, record->job_state, record->job_state ? record->job_state->uid : 0);
    return step(history, PUT_CHECKPOINT, diag);
}

static int add_deletion(struct history *history, const Wafer__Record *record, struct diag *diag)
{
    sqlite3_stmt *statement = history->statements[ADD_DELETION];

    database_bind(statement, 1, record->job);
    database_bind(statement, 2, record->deletion->started);
    database_bind(statement, 3, record->deletion->finished);
    database_bind(statement, 4, record->deletion->returned);
    return step(history, ADD_DELETION, diag);
}

static int put_tracking(struct history *history, const Wafer__Record *record, struct diag *diag)
{
    sqlite3_stmt *statement = history->statements[PUT_TRACKING];

    database_bind(statement, 1, record->job);
    database_bind(statement, 2, record->tracking->open != 0);
    database_bind_text(statement, 3, record->tracking->run);
    return step(history, PUT_TRACKING, diag);
}

static int add_hold(struct history *history, const Wafer__Record *record, Wafer__Event event,
                    const struct frame *frame, struct diag *diag)
{
    owned(free) char *subject = hold_key(record->n_datasets ? record->datasets[0] : NULL, record->job);

    event.job = 0;
    event.system = subject;
    return add_event(history, &event, frame, diag);
}

int history_add(struct history *history, const Wafer__Record *record, const struct frame *frame,
                struct diag *diag)
{
    Wafer__Event event;
    Wafer__Time at;
    int r = 0;

    bool names_subject = record->kind == WAFER__RECORD_KIND__LEGAL_HOLD_CHANGED || (record->suspensions && record->n_datasets);
    if (names_subject && store_event_of(record, &event, &at))
        r = add_hold(history, record, event, frame, diag);
    else if (record->job && store_event_of(record, &event, &at))
        r = record->kind == WAFER__RECORD_KIND__JOB_SUBMITTED
                ? add_submission(history, record, &event, frame, diag)
                : add_event(history, &event, frame, diag);
    if (r >= 0 && record->kind == WAFER__RECORD_KIND__JOB_UPDATED && record->has_spec)
        r = put_updated(history, record, diag);
    if (r >= 0 && record->view && record->job_state)
        r = add_job(history, record, frame, diag);
    if (r >= 0 && record->kind == WAFER__RECORD_KIND__STATE_RESTORED)
        r = step(history, FORGET_COPY, diag);
    if (r >= 0 && record->tracking)
        r = put_tracking(history, record, diag);
    if (r >= 0 && record->deletion && record->deletion->started & DATA_LOGS)
        r = count_logs(history, record->job, -1, diag);
    if (r >= 0 && (record->deletion ? record->deletion->started & DATA_CHECKPOINTS
                                    : record_snapshot_bytes(record)))
        r = count_snapshot(history, record, diag);
    if (r >= 0 && record->deletion)
        r = add_deletion(history, record, diag);
    if (r >= 0 && record->checkpoint)
        r = put_checkpoint(history, record, frame, diag);
    if (r >= 0 && record->trim) {
        forget_specs(history); /* some may be deleted */
        r = trim_apply(history->database, record->trim, diag);
    }
    return r;
}
