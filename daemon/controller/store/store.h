/* store — the journal, snapshots and history (SQLite).
 *
 * A journal row is one commit: the first sequence, the number of records, the framed records, and
 * the hash of the row chained to the row before. A writer thread groups whatever is queued into one
 * commit; WAL, synchronous=FULL. The loop learns through a file descriptor what has become durable,
 * and releases effects only then. History tables (ended jobs, checkpoints, events) are written in
 * the transaction of their record.
 *
 * Threads    all calls come from one thread, but for the writer inside
 * Errors     0 or a negative errno with a sentence in `diag`
 * Ownership  a queued batch belongs to the store until store_take() hands it back; one that was not
 *            handed back is the caller's again after store_close()
 *
 * In the directory: state.db and its log, lock (the pid of who has it), reserve (room for a full
 * disk), watermark, snapshots/. Nothing else in the process may open lock: closing it would give it
 * up.
 */
#ifndef WAFERD_STORE_STORE_H
#define WAFERD_STORE_STORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/diag.h"
#include "record.pb-c.h"

struct store;

#define STORE_RESERVE_BYTES (8 << 20) /* given up when the disk is full */

#define STORE_LOSS_REMEDY                                                                          \
    "restore a backup, or continue with 'wafer doctor --accept-loss'; see waferd(8)"

/* Open or create DIR/state.db; lock the directory; upgrade an older schema.
 * -EBUSY     another process has it
 * -EBADMSG   the database is corrupt, or of a newer version
 * -EACCES, -EROFS, -ENOSPC ... the directory cannot be used */
int store_open(const char *dir, struct store **ret, struct diag *diag);
/* Waits for what is queued, but not for room on a full disk. Always NULL. */
struct store *store_close(struct store *store);

/* ---- start-up ---- */

struct store_load_ops {
    /* Begin with an empty core: called first, and again when a snapshot turns out to be bad. */
    void (*reset)(void *userdata);
    int (*item)(void *userdata, const Wafer__SnapshotItem *item, struct diag *diag);
    int (*items_end)(void *userdata, struct diag *diag);
    int (*record)(void *userdata, const Wafer__Record *record, struct diag *diag);
    /* A record that cannot be read or applied, of a known job: replay goes on without it. */
    void (*unreadable)(void *userdata, uint64_t job, uint64_t sequence, const char *why);
    /* Damage that lost nothing, such as a bad snapshot that was passed over; NULL: not told. */
    void (*note)(void *userdata, const char *text);
};

/* The newest good snapshot, then the journal rows after it; all of history only when no snapshot
 * is there that can be read. Once, before the first store_queue(). A row whose hash
 * does not fit is searched frame by frame: records that are whole are replayed, others reported as
 * unreadable. The ops return 0, or a negative errno for what does not fit.
 * -EBADMSG  what cannot be tied to one job is damaged, or the chain has a gap */
int store_load(struct store *store, const struct store_load_ops *ops, void *userdata,
               struct diag *diag);

/* After store_load(): a sentence about acknowledged records that the journal no longer has, or
 * NULL. The first commit erases the evidence. */
const char *store_loss(const struct store *store);
/* The highest job id that an earlier process is known to have issued; 0: not known. */
uint64_t store_last_job_issued(const struct store *store);
/* store_open() found no state.db and created it. */
bool store_is_new(const struct store *store);

/* This is a copy, made by store_backup(), that nobody has run yet: what was given out since is in
 * no journal. It is so until a STATE_RESTORED record is durable. */
int store_is_copy(struct store *store, bool *ret, struct diag *diag);

/* ---- a directory that another process may have open ---- */

struct store_check {
    pid_t holder;    /* who has it; 0: nobody */
    int64_t version; /* of the schema, and what this program reads: */
    int64_t version_known;
    uint64_t rows, records, last_sequence;
    uint64_t damaged; /* rows whose hash does not fit, or with records that cannot be read */
    struct diag first_damage;
    struct diag loss;  /* acknowledged records that are missing; empty: none */
    uint64_t next_job; /* the journal knows of no id from this one on */
    bool is_copy;
    int64_t newest_us;    /* of a record */
    uint32_t speed;       /* of the cluster clock; 0: not known */
    int64_t doubted_us;   /* as in the last ClockState */
    int64_t jumped_us;    /* the sum of its jumps */
    uint64_t checkpoints; /* that can be resumed from */
};
/* -EBADMSG  state.db is missing, although the watermark or a snapshot shows that it had records */
int store_check_not_lost(const char *dir, struct diag *diag);
/* -EBADMSG  a newer version has written the state. A missing or unreadable state is no error. */
int store_check_format(const char *dir, struct diag *diag);
/* Read everything and change nothing. `checkpoint` is told of each checkpoint that the state points
 * at; it may be NULL. What is damaged is counted, not an error.
 * -ENOENT  there is no state here; -EBADMSG  it is lost, or SQLite cannot read all of it */
int store_check(const char *dir,
                void (*checkpoint)(void *userdata, const Wafer__CheckpointState *checkpoint),
                void *userdata, struct store_check *ret, struct diag *diag);

/* Only list those checkpoints. */
int store_each_checkpoint(const char *dir,
                          void (*each)(void *userdata, const Wafer__CheckpointState *checkpoint),
                          void *userdata, struct diag *diag);

/* The process that is in a write transaction on state.db; 0: none. The caller must not have the
 * database open: the call would release its locks. */
pid_t store_write_locker(const char *dir);

/* Keep what can be read of a journal that ends early, and mark the state as a restored backup. The
 * write-ahead log is first copied to state.db-wal.damaged. A missing state.db is created empty.
 * -EBUSY  a controller is running; -EBADMSG  what remains is damaged too */
int store_accept_loss(const char *dir, int64_t time_us, struct diag *diag);

/* Copy the state as it is at one moment, of a running daemon too, to `to`, a new directory:
 * state.db marked as a copy, its chain read back, all of it synced. `to` is no state before it is
 * whole. -EEXIST  `to` is there already; -EBADMSG  the state is damaged or incomplete */
int store_backup(const char *dir, const char *to, int64_t time_us, struct store_check *ret,
                 struct diag *diag);

/* ---- writing ---- */

struct store_batch {
    Wafer__Record **records; /* consecutive sequences; owned by whoever made the batch */
    size_t count;
    void *userdata;
    /* The store's: */
    struct store_batch *next;
    size_t packed_bytes;
    bool is_row; /* it shares its row with no other batch */
};

/* Packs the records at once, while they are in this processor's cache. */
void store_queue(struct store *store, struct store_batch *batch);

/* Readable when something is durable, or when the state of the store changed. */
int store_fd(const struct store *store);

enum store_state {
    STORE_GOOD,
    STORE_FULL,    /* the disk is full: the reserve was released, room is wanted */
    STORE_LOCKED,  /* another process holds the write lock: commits wait for it */
    STORE_STALLED, /* a row cannot be replicated: commits wait for it */
    STORE_FAILED,  /* a sync failed: nothing more is acknowledged; end the process */
};

/* Batches that have become durable, in order, chained by `next`; NULL when there is none. */
struct store_batch *store_take(struct store *store);
/* Why, in `diag`, when it is not good. */
enum store_state store_state(struct store *store, struct diag *diag);

/* ---- snapshots ---- */

typedef int (*store_emit_fn)(void *userdata, const Wafer__SnapshotItem *item);
typedef int (*store_save_fn)(const void *core, store_emit_fn emit, void *userdata);

/* Fork a child that writes the state as of `sequence`, which need not be durable yet: the snapshot
 * counts once it is. One at a time: -EBUSY. `save` runs in the child, which has no open file. */
int store_snapshot_start(struct store *store, uint64_t sequence, store_save_fn save,
                         const void *core, pid_t *ret_pid, struct diag *diag);
/* The child has ended with `status` of waitpid(). Older snapshots but one are removed. A failure
 * costs nothing but the snapshot. */
int store_snapshot_end(struct store *store, int status, struct diag *diag);
uint64_t store_snapshot_sequence(const struct store *store); /* of the newest good one */

/* ---- history ---- */

struct store_job {
    Wafer__Job *view;
    Wafer__JobState *state;
    ProtobufCBinaryData spec; /* packed JobSpec */
};
void store_job_done(struct store_job *job);
static inline void store_job_donep(struct store_job *job)
{
    store_job_done(job);
}

/* As it was at its end, but for view->checkpoint, which is what has become of its checkpoints.
 * -ENOENT  never ended here */
int store_history_job(struct store *store, uint64_t id, struct store_job *ret, struct diag *diag);

/* The newest packed JobSpec of an active or ended job. The caller frees its data. */
int store_history_spec(struct store *store, uint64_t id, ProtobufCBinaryData *spec,
                       struct diag *diag);

/* Its view alone, as of its end, for whoever asks for thousands. The caller frees. -ENOENT */
int store_history_view(struct store *store, uint64_t id, Wafer__Job **ret, struct diag *diag);

/* The lowest id of an ended job from `id` on. -ENOENT */
int store_history_next(struct store *store, uint64_t id, uint64_t *ret_id);

/* The jobs after `id` that have ended without success and still have checkpoints. `each` borrows. */
int store_history_resumable(struct store *store, uint64_t id,
                            void (*each)(void *userdata, const Wafer__JobState *state),
                            void *userdata, struct diag *diag);

/* How many elements the array has whose first has this id; 1: it is no array. */
int store_history_submission(struct store *store, uint64_t id, uint64_t *ret_count);

/* Those of `count` jobs from `first` on that have ended, rising ids. `each` borrows; the views are
 * as of their ends. */
int store_history_range(struct store *store, uint64_t first, uint64_t count,
                        void (*each)(void *userdata, const Wafer__Job *view,
                                     const Wafer__JobState *state),
                        void *userdata, struct diag *diag);

/* Newest ended job of that name and user. */
int store_history_name(struct store *store, uid_t uid, const char *name, uint64_t *ret_id);

struct store_job_query {
    /* Gets a view with only uid, project, class, state and queue. NULL: all are selected. */
    bool (*selects)(void *userdata, const Wafer__Job *view);
    Wafer__KeyValue *const *labels; /* a job must have all; at most a few hundred */
    size_t label_count;
    int64_t since_us; /* submitted then or later */
    uint64_t first, before; /* of the ids, half-open; at most INT64_MAX */
    const char *name; /* a pattern of list_name_matches(), or NULL */
    bool has_ended_before; /* not with `ret_total` */
    int64_t ended_before_us;
    size_t limit;
    void (*each)(void *userdata, const Wafer__Job *view); /* borrowed, as of the job's end */
    void *userdata;
};
/* The newest ended jobs that match, newest first. `ret_total` (or NULL) counts all that match. */
int store_history_jobs(struct store *store, const struct store_job_query *query,
                       uint64_t *ret_total, struct diag *diag);

/* Gets an ended job, which is borrowed. Returns false to end the search. */
typedef bool store_ended_fn(void *userdata, int64_t recorded_us, const Wafer__JobState *state,
                            const Wafer__Job *view);
/* The jobs in the order in which their ends were recorded, after (`recorded_us`, `job`).
 * If there are `names`, it may omit the jobs whose name and given name are not among them. */
int store_history_ended_since(struct store *store, int64_t recorded_us, uint64_t job,
                              char *const *names, size_t name_count, store_ended_fn *each,
                              void *userdata, struct diag *diag);
/* Job `id`, or the ended tasks of array `id`, by rising ids above `after`. `recorded_us` is 0. */
int store_history_of_submission(struct store *store, uint64_t id, uint64_t after,
                                store_ended_fn *each, void *userdata, struct diag *diag);

/* The bytes of stored checkpoints, for each user and project (or NULL) that has any. */
int store_storage(struct store *store,
                  void (*each)(void *userdata, uid_t uid, const char *project, int64_t bytes),
                  void *userdata, struct diag *diag);

/* The lowest id from `id` on of a job whose checkpoints take space. -ENOENT */
int store_stored_next(struct store *store, uint64_t id, uint64_t *ret_id);

/* Bring view->checkpoint and view->stored_bytes up to date. A job has ended for good, its
 * checkpoints have not: they are verified, found corrupt or removed later. */
int store_history_refresh(struct store *store, Wafer__Job *view, struct diag *diag);

/* Checkpoints of a job by rising step, also of a live one. */
int store_history_checkpoints(struct store *store, uint64_t job, Wafer__CheckpointState ***ret,
                              size_t *ret_count, struct diag *diag);
void store_checkpoints_free(Wafer__CheckpointState **checkpoints, size_t count);

/* The changes of the legal hold on `dataset`, or on `job` if that is NULL. They are not among the
 * job's own events, which its owner may read. */
int store_history_holds(struct store *store, const char *dataset, uint64_t job, uint64_t before,
                        void (*each)(void *userdata, const Wafer__Event *event), void *userdata,
                        struct diag *diag);
/* The newest `limit` events with sequences below `before`, oldest of them first; of all jobs when
 * `job` is 0. An event is the part of a record that people read. */
int store_history_events(struct store *store, uint64_t job, uint64_t before, size_t limit,
                         void (*each)(void *userdata, const Wafer__Event *event), void *userdata,
                         struct diag *diag);

/* The first JOB_WARNING event with each text, oldest first. Only the newest `limit` are given. */
int store_history_warnings(struct store *store, uint64_t job, size_t limit,
                           void (*each)(void *userdata, const Wafer__Event *event), void *userdata,
                           struct diag *diag);

/* What a job has been through, in order: its attempts that are over, and when it began (`held`) and
 * ceased to be held by somebody. What one version did not keep yet is left out. */
struct store_past_ops {
    void (*attempt)(void *userdata, const Wafer__AttemptState *attempt); /* borrowed */
    void (*hold)(void *userdata, int64_t time_us, bool held);
};
int store_history_past(struct store *store, uint64_t job, const struct store_past_ops *ops,
                       void *userdata, struct diag *diag);

/* What people read of a record; false when it is nobody's business. Strings are borrowed. */
bool store_event_of(const Wafer__Record *record, Wafer__Event *ret, Wafer__Time *ret_at);

#endif
