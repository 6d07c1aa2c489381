#include "services/storage.h"

#include "async/workers.h"
#include "base/duration.h"
#include "base/memory.h"
#include "log/log.h"
#include "model/code_snapshot.h"
#include "vault/reserve.h"

struct totals {
    struct core_storage *items;
    size_t count, capacity;
};

static void add_total(void *userdata, uid_t uid, const char *project, int64_t bytes)
{
    struct totals *totals = userdata;

    ARRAY_RESERVE(totals->items, totals->count, totals->capacity);
    totals->items[totals->count++] = (struct core_storage){ uid, text_copy(project), bytes };
}

void storage_update(struct daemon *daemon)
{
    struct totals totals = { .items = NULL };
    struct diag diag;

    if (store_storage(daemon->store, add_total, &totals, &diag) < 0)
        log_write_some(LOG_ERR, NULL, "storage quotas are not fully enforced: %s", diag.text);
    core_set_storage(daemon->core, totals.items, totals.count);
}

void storage_follow(struct daemon *daemon, const struct records *records)
{
    for (size_t i = 0; i < records->count; i++) {
        const Wafer__CheckpointState *checkpoint = records->items[i]->checkpoint;
        const Wafer__Job *ended = records->items[i]->view;
        if ((checkpoint && checkpoint->state >= WAFER__CHECKPOINT__STATE__VERIFIED) ||
            (ended && ended->use && ended->use->log_bytes) ||
            record_snapshot_bytes(records->items[i]) ||
            records->items[i]->kind == WAFER__RECORD_KIND__DATA_DELETING) {
            storage_update(daemon);
            return;
        }
    }
}

/* ---- the vault's free space ---- */

/* A check has up to three steps on a worker: read the free space, measure the running jobs, and
 * write the list of admitted jobs. */
struct check {
    struct task task; /* first */
    struct daemon *daemon;
    int64_t limit_bytes;
    uint64_t *jobs;
    int64_t *bytes;
    bool *is_refused; /* NULL unless the vault is short of space */
    size_t count;
};

static void drop(struct task *task)
{
    struct check *check = (struct check *)task;

    free(check->jobs);
    free(check->bytes);
    free(check->is_refused);
    free(check);
}

static void start_step(struct check *check, void (*run)(struct task *),
                       void (*finish)(struct task *))
{
    check->task = (struct task){ .kind = TASK_READ, .run = run, .finish = finish, .drop = drop };
    workers_add(check->daemon->workers, &check->task);
}

static void wait_for_next(struct task *task)
{
    const struct check *check = (struct check *)task;
    struct daemon *daemon = check->daemon;

    sd_event_source_set_time_relative(daemon->storage_timer, SECOND_US);
    sd_event_source_set_enabled(daemon->storage_timer, SD_EVENT_ONESHOT);
    drop(task);
}

static void admit_jobs(struct task *task)
{
    const struct check *check = (struct check *)task;

    vault_admit(check->daemon->vault, check->jobs, check->is_refused, check->count);
}

static void decide(struct task *task)
{
    struct check *check = (struct check *)task;
    struct daemon *daemon = check->daemon;
    bool was_short = daemon->vault_is_short;
    uid_t uid;

    owned(free) bool *is_refused = memory_new(check->count + 1);
    daemon->vault_is_short =
        core_limit_largest_holder(daemon->core, check->limit_bytes, check->jobs, check->bytes,
                                  check->count, is_refused, &uid);
    if (daemon->vault_is_short)
        check->is_refused = TAKE(is_refused);
    if (daemon->vault_is_short && !was_short)
        log_warning("the vault is nearly full; uid %u holds the most, and may not store more",
                    (unsigned)uid);
    if (daemon->vault_is_short || was_short)
        start_step(check, admit_jobs, wait_for_next);
    else
        wait_for_next(task);
}

static void measure_jobs(struct task *task)
{
    struct check *check = (struct check *)task;

    for (size_t i = 0; i < check->count; i++)
        check->bytes[i] = vault_job_bytes(check->daemon->vault, check->jobs[i]);
}

static void list_jobs(struct task *task)
{
    struct check *check = (struct check *)task;
    size_t cursor = 0, capacity = 0;

    if (check->limit_bytes == INT64_MAX) {
        decide(task);
        return;
    }
    for (uint64_t job; (job = core_placed_job(check->daemon->core, &cursor));) {
        ARRAY_RESERVE(check->jobs, check->count, capacity);
        check->jobs[check->count++] = job;
    }
    check->bytes = memory_new((check->count + 1) * sizeof(*check->bytes));
    start_step(check, measure_jobs, decide);
}

static void read_limit(struct task *task)
{
    struct check *check = (struct check *)task;

    check->limit_bytes = vault_holding_limit(check->daemon->vault);
}

static int on_timer(sd_event_source *source, uint64_t now_us, void *daemon)
{
    struct check *check = NEW(struct check);

    check->daemon = daemon;
    start_step(check, read_limit, list_jobs);
    return 0;
}

int storage_start(struct daemon *daemon, struct diag *diag)
{
    int r = sd_event_add_time(daemon->event, &daemon->storage_timer, CLOCK_MONOTONIC, 0, 1000,
                              on_timer, daemon);

    vault_admit(daemon->vault, NULL, NULL, 0); /* the list of an earlier process */
    return r < 0 ? diag_fail(diag, r, "cannot create the timer for the vault's space") : 0;
}
