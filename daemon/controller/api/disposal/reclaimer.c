#include "api/disposal/reclaimer.h"

#include "api/facts.h"
#include "async/workers.h"
#include "base/duration.h"
#include "base/map.h"
#include "base/memory.h"
#include "log/log.h"
#include "model/message.h"
#include "vault/originals.h"
#include "vault/reserve.h"

#define IDLE_US    (SECOND_US / 2)
#define BUSY_US    2000
#define RECHECK_US MINUTE_US /* for a job that had to be kept */

struct reclaimer {
    struct daemon *daemon;
    sd_event_source *timer;
    uint64_t mark;   /* of the pipeline: the last deletion has been handed to the workers */
    uint64_t cursor; /* the next ended job to examine */
    struct map kept; /* a set of ended jobs */
    int64_t kept_until_us;
};

/* The queue of the vault runs it, so the deletions that were queued before it are complete. */
struct measurement {
    struct task task; /* first */
    struct reclaimer *reclaimer;
    struct vault *vault;
    Wafer__CheckpointState *candidate; /* the newest checkpoint of an ended job, or NULL */
    bool has_originals, has_size;
    uint64_t device, free_bytes;
};

static void wake(struct reclaimer *reclaimer, int64_t after_us)
{
    sd_event_source_set_time(reclaimer->timer, (uint64_t)(daemon_mono_us() + after_us));
    sd_event_source_set_enabled(reclaimer->timer, SD_EVENT_ONESHOT);
}

/* ---- ended jobs ---- */

struct search {
    uint64_t job;
    bool is_needed;
};

static void note_needed(void *userdata, uint64_t job)
{
    struct search *search = userdata;

    search->is_needed |= job == search->job;
}

/* Whether history is up to date about the job, and no other job, pilot or model refers to it. */
static bool is_settled(struct daemon *daemon, uint64_t job)
{
    struct search search = { .job = job };

    pipeline_seal(&daemon->pipeline);
    core_each_needed_job(daemon->core, note_needed, &search);
    return !search.is_needed && !pipeline_mark_of(&daemon->pipeline, job);
}

/* False unless the job has checkpoints that the rules allow to delete. */
static bool find_reclaimable(struct daemon *daemon, uint64_t job, struct facts_held *ret)
{
    const struct facts_wish wish = { .has_target = true,
                                     .target = { .has_job = true, .job = job } };
    struct diag diag;

    if (facts_find(daemon->store, &wish, ret, &diag) < 0) {
        log_write_some(LOG_ERR, NULL, "freeing space in the vault: %s", diag.text);
        return false;
    }
    if (ret->facts.state && core_may_reclaim(daemon->core, &ret->facts))
        return true;
    facts_done(ret);
    return false;
}

static void keep(struct reclaimer *reclaimer, uint64_t job)
{
    if (!map_count(&reclaimer->kept))
        reclaimer->kept_until_us = daemon_mono_us() + RECHECK_US;
    map_put(&reclaimer->kept, job, reclaimer);
}

/* The newest checkpoint of the next job that may be reclaimed, which the caller frees, or NULL. */
static Wafer__CheckpointState *next_candidate(struct reclaimer *reclaimer)
{
    struct daemon *daemon = reclaimer->daemon;
    struct facts_held held;

    for (uint64_t job; store_stored_next(daemon->store, reclaimer->cursor, &job) == 0;) {
        reclaimer->cursor = job + 1;
        if (map_get(&reclaimer->kept, job) || !is_settled(daemon, job))
            continue;
        if (!find_reclaimable(daemon, job, &held)) {
            keep(reclaimer, job);
            continue;
        }
        Wafer__CheckpointState *newest = NULL;
        for (size_t i = held.checkpoint_count; !newest && i-- > 0;)
            if (held.checkpoints[i]->state == WAFER__CHECKPOINT__STATE__VERIFIED)
                newest = MESSAGE_COPY(held.checkpoints[i]);
        facts_done(&held);
        return newest;
    }
    return NULL;
}

/* ---- deciding ---- */

static void step(struct reclaimer *reclaimer, struct input *input)
{
    daemon_step(reclaimer->daemon, input);
    reclaimer->mark = pipeline_mark(&reclaimer->daemon->pipeline);
    wake(reclaimer, BUSY_US);
}

static bool delete_checkpoint(struct reclaimer *reclaimer, uint64_t number)
{
    if (number)
        step(reclaimer, &(struct input){ .type = INPUT_DISPOSAL, .disposal.spare = number });
    return number != 0;
}

/* The job is looked up again, because it may have been pinned meanwhile. */
static bool delete_candidate(struct reclaimer *reclaimer, const struct measurement *work)
{
    struct daemon *daemon = reclaimer->daemon;
    struct facts_held held;

    if (!work->candidate)
        return false;
    uint64_t job = work->candidate->job;
    if (!work->has_originals)
        keep(reclaimer, job);
    if (!work->has_originals || !is_settled(daemon, job) || !find_reclaimable(daemon, job, &held))
        return false;
    step(reclaimer, &(struct input){ .type = INPUT_DISPOSAL, .disposal.reclaimed = &held.facts });
    facts_done(&held);
    reclaimer->cursor = job; /* it may have more checkpoints */
    return true;
}

static void end_pass(struct reclaimer *reclaimer, bool is_full)
{
    core_set_vault_full(reclaimer->daemon->core, is_full);
    reclaimer->cursor = 0;
    if (daemon_mono_us() > reclaimer->kept_until_us) {
        map_done(&reclaimer->kept);
        reclaimer->kept = (struct map)MAP_EMPTY;
    }
    wake(reclaimer, IDLE_US);
}

static void measure(struct reclaimer *reclaimer, Wafer__CheckpointState *candidate);

static void decide(struct reclaimer *reclaimer, const struct measurement *work)
{
    struct core *core = reclaimer->daemon->core;
    const struct core_space space = core_space(core, work->device);
    int64_t free_bytes = work->has_size ? (int64_t)work->free_bytes : INT64_MAX;
    int64_t excess_bytes = space.limit_bytes ? space.used_bytes - space.limit_bytes : 0;

    if (excess_bytes <= 0 && free_bytes >= space.used_bytes &&
        free_bytes >= space.room_bytes + space.room_bytes / 2) {
        end_pass(reclaimer, false);
        return;
    }
    if (delete_checkpoint(reclaimer, core_older_checkpoint(core)) ||
        delete_candidate(reclaimer, work))
        return;
    Wafer__CheckpointState *candidate = next_candidate(reclaimer);
    if (candidate) {
        measure(reclaimer, candidate);
        return;
    }
    bool lacks_room = free_bytes < space.room_bytes;
    if (!(lacks_room || excess_bytes > 0) ||
        !delete_checkpoint(reclaimer, core_largest_backup(core, lacks_room ? 1 : excess_bytes)))
        end_pass(reclaimer, excess_bytes > 0);
}

/* ---- measuring ---- */

static void run(struct task *task)
{
    struct measurement *work = (struct measurement *)task;

    work->has_originals = work->candidate && vault_has_originals(work->vault, work->candidate);
    work->has_size = vault_room(work->vault, &work->device, &work->free_bytes);
}

static void drop(struct task *task)
{
    wafer__checkpoint_state__free_unpacked(((struct measurement *)task)->candidate, NULL);
    free(task);
}

static bool may_record(const struct daemon *daemon)
{
    return !daemon->stopping && !daemon_is_stuck(daemon) && !daemon->journal_locked;
}

static void finish(struct task *task)
{
    const struct measurement *work = (struct measurement *)task;

    if (may_record(work->reclaimer->daemon))
        decide(work->reclaimer, work);
    else
        end_pass(work->reclaimer, false);
    drop(task);
}

static void measure(struct reclaimer *reclaimer, Wafer__CheckpointState *candidate)
{
    struct measurement *work = NEW(struct measurement);

    *work = (struct measurement){
        .task = { .kind = TASK_VAULT, .run = run, .finish = finish, .drop = drop },
        .reclaimer = reclaimer,
        .vault = reclaimer->daemon->vault,
        .candidate = candidate
    };
    workers_add(reclaimer->daemon->workers, &work->task);
}

static int on_timer(sd_event_source *source, uint64_t us, void *userdata)
{
    struct reclaimer *reclaimer = userdata;
    struct daemon *daemon = reclaimer->daemon;

    if (daemon->stopping)
        return 0;
    if (pipeline_is_released(&daemon->pipeline, reclaimer->mark))
        measure(reclaimer, NULL);
    else
        wake(reclaimer, may_record(daemon) ? BUSY_US : IDLE_US);
    return 0;
}

int reclaimer_new(struct daemon *daemon, struct reclaimer **ret, struct diag *diag)
{
    if (!daemon->settings->site || !daemon->settings->single_user)
        return 0;
    owned(free) struct reclaimer *reclaimer = NEW(struct reclaimer);
    int r = sd_event_add_time(daemon->event, &reclaimer->timer, CLOCK_MONOTONIC, 0, 1000, on_timer,
                              reclaimer);

    if (r < 0)
        return diag_fail(diag, r, "cannot create the timer that frees space in the vault");
    reclaimer->daemon = daemon;
    *ret = TAKE(reclaimer);
    return 0;
}

void reclaimer_free(struct reclaimer *reclaimer)
{
    if (!reclaimer)
        return;
    sd_event_source_disable_unref(reclaimer->timer);
    map_done(&reclaimer->kept);
    free(reclaimer);
}
