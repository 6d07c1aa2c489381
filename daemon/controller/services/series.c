#include "services/series.h"

#include <errno.h>

#include "async/workers.h"
#include "base/duration.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "log/log.h"
#include "services/tracker.h"
#include "store/history/series_file.h"

#define TICK_US       100000
#define POINT_WAIT_US 30000 /* a series is rewritten whole, so a long one is written less often */
#define BATCH_POINTS  100000
#define DUE_AT_END    (INT64_MAX - 1)

struct entry {
    uint64_t job;
    struct curve curve;
    int64_t due_mono_us; /* INT64_MAX: nothing is unwritten */
    bool is_running;
    bool is_durable; /* write_now() has had all its steps and losses */
};

struct series {
    struct task task; /* first; writes `batch` */
    struct daemon *daemon;
    struct series_file *on_loop, *on_worker; /* NULL: see `open_fault` */
    struct diag open_fault, write_fault;
    sd_event_source *timer;
    int64_t timer_mono_us; /* DUE_AT_END: it is off */
    struct map entries;    /* by job */
    Wafer__Samples **batch;
    _Atomic bool *outdated; /* for each of `batch`: write_now() has a later version */
    size_t batch_count, batch_capacity;
    bool batch_syncs;
    int write_error;
};

static void entry_free(struct series *series, struct entry *entry)
{
    map_remove(&series->entries, entry->job);
    curve_donep(&entry->curve);
    free(entry);
}

/* Run the timer by `mono_us`, but leave a tick for more samples to arrive. */
static void wake(struct series *series, int64_t mono_us)
{
    int64_t now_us = daemon_mono_us(), due_us = max_i64(mono_us, now_us + TICK_US);

    if (due_us >= series->timer_mono_us)
        return;
    series->timer_mono_us = due_us;
    sd_event_source_set_time_relative(series->timer, (uint64_t)(due_us - now_us));
    sd_event_source_set_enabled(series->timer, SD_EVENT_ONESHOT);
}

/* ---- writing ---- */

static void write_batch(struct task *task)
{
    struct series *series = (struct series *)task;

    if (series->on_worker)
        series->write_error =
            series_file_write(series->on_worker, series->batch, series->outdated,
                              series->batch_count, series->batch_syncs, &series->write_fault);
}

/* This blocks the loop for one sync. A queued batch must not write an older version afterwards. */
static void write_now(struct series *series, struct entry *entry)
{
    owned(free) Wafer__Samples *samples = curve_samples(&entry->curve, entry->job);
    struct diag diag;

    for (size_t i = 0; i < series->batch_count; i++)
        if (series->batch[i]->job == entry->job)
            series->outdated[i] = true;
    int r = series_file_write(series->on_loop, &samples, NULL, 1, true, &diag);
    entry->due_mono_us = r < 0 ? 0 : INT64_MAX; /* the next batch tries again, and logs the error */
    entry->is_durable = true;
}

/* After a failure, a running job is written again with its next samples. */
static void finish_batch(struct task *task)
{
    struct series *series = (struct series *)task;

    if (series->write_error < 0)
        log_write_some(LOG_ERR, NULL, "cannot store metric series: %s", series->write_fault.text);
    while (series->batch_count)
        free(series->batch[--series->batch_count]);
}

/* Batch what is due, and evict what is written and no longer changes. Returns when to call it
 * again. */
static int64_t collect(struct series *series, int64_t mono_us)
{
    size_t cursor = 0, points = 0;
    int64_t next_us = INT64_MAX;

    series->batch_syncs = false;
    for (struct entry *entry; (entry = map_next(&series->entries, &cursor));) {
        next_us = min_i64(next_us, entry->is_running ? entry->due_mono_us : mono_us);
        if (entry->due_mono_us == INT64_MAX) {
            if (!entry->is_running)
                entry_free(series, entry);
        } else if ((entry->due_mono_us <= mono_us || !entry->is_running) && points < BATCH_POINTS) {
            ARRAY_RESERVE(series->batch, series->batch_count, series->batch_capacity);
            series->batch[series->batch_count++] = curve_samples(&entry->curve, entry->job);
            series->batch_syncs |= !entry->is_durable;
            points += entry->curve.count + entry->curve.loads.count;
            entry->due_mono_us = INT64_MAX;
        }
    }
    return next_us;
}

static int on_timer(sd_event_source *source, uint64_t us, void *userdata)
{
    struct series *series = userdata;
    int64_t next_us = 0;

    series->timer_mono_us = DUE_AT_END;
    if (!series->batch_count) {
        next_us = collect(series, daemon_mono_us());
        free((void *)series->outdated);
        series->outdated = memory_new((series->batch_count + 1) * sizeof(*series->outdated));
        if (series->batch_count)
            workers_add(series->daemon->workers, &series->task);
    }
    wake(series, next_us);
    return 0;
}

/* ---- collecting and reading ---- */

int series_read(struct series *series, uint64_t job, struct curve *ret, struct diag *diag)
{
    const struct entry *entry = map_get(&series->entries, job);

    if (!entry && !series->on_loop)
        return diag_fail(diag, -EIO, "%s", series->open_fault.text);
    if (!entry)
        return series_file_read(series->on_loop, job, ret, diag);
    curve_add_curve(ret, &entry->curve);
    return 0;
}

static void add(struct series *series, const Wafer__Samples *samples)
{
    struct entry *entry = map_get(&series->entries, samples->job);
    struct diag diag;

    if (!entry) {
        entry = NEW(struct entry);
        *entry =
            (struct entry){ .job = samples->job, .due_mono_us = INT64_MAX, .is_durable = true };
        if (series->on_loop && series_read(series, samples->job, &entry->curve, &diag) < 0)
            log_write_some(LOG_ERR, NULL, "%s", diag.text);
        map_put(&series->entries, entry->job, entry);
    }
    int64_t now_us = daemon_mono_us(), due_us = DUE_AT_END;
    uint64_t points = min_u64(entry->curve.count + entry->curve.loads.count, CURVE_POINTS);
    if (curve_add_all(&entry->curve, samples)) /* all jobs share one batch each minute */
        due_us = now_us - now_us % MINUTE_US + MINUTE_US;
    if (samples->n_items) {
        due_us = now_us + (int64_t)points * POINT_WAIT_US;
        entry->is_durable = false;
        tracker_on_samples(series->daemon->tracker, samples->job);
    }
    entry->due_mono_us = min_i64(entry->due_mono_us, due_us);
    entry->is_running = true;
    wake(series, entry->due_mono_us);
}

static void on_end(struct series *series, const Wafer__AttemptEnd *end)
{
    struct entry *entry = end && end->exit ? map_get(&series->entries, end->job) : NULL;

    if (entry && !entry->is_durable && series->on_loop)
        write_now(series, entry);
}

void series_on_agent(struct series *series, const char *host, const Wafer__ToController *message)
{
    struct grant grant;

    for (size_t i = 0; host && i < message->n_samples; i++) {
        const Wafer__Samples *samples = message->samples[i];
        bool is_current = core_grant(series->daemon->core, host, samples->job, &grant);
        for (size_t j = 0; is_current && j < samples->n_items; j++)
            is_current = samples->items[j]->attempt <= grant.attempt;
        if (is_current)
            add(series, samples);
    }
    on_end(series, message->ended);
    for (size_t i = 0; message->report && i < message->report->n_ended; i++)
        on_end(series, message->report->ended[i]);
}

void series_on_record(struct series *series, const Wafer__Record *record)
{
    bool deletes = record->deletion && record->deletion->started & DATA_LOGS;
    bool ends = record->attempt || record->kind == WAFER__RECORD_KIND__JOB_ENDED;
    struct entry *entry = ends || deletes ? map_get(&series->entries, record->job) : NULL;

    if (entry && deletes)
        entry_free(series, entry);
    else if (entry)
        entry->is_running = false;
    if (entry)
        wake(series, 0);
}

int series_new(struct daemon *daemon, struct series **ret, struct diag *diag)
{
    owned(free) struct series *series = NEW(struct series);
    const char *dir = daemon->settings->state_dir;
    int r = sd_event_add_time(daemon->event, &series->timer, CLOCK_MONOTONIC, 0, 1000, on_timer,
                              series);

    if (r < 0)
        return diag_fail(diag, r, "cannot create the timer for metric series");
    series->daemon = daemon; /* the timer runs once at the start, and sets `timer_mono_us` */
    series->task = (struct task){
        .kind = TASK_SERIES, .run = write_batch, .finish = finish_batch, .drop = finish_batch
    };
    if (series_file_open(dir, &series->on_worker, &series->open_fault) < 0 ||
        series_file_open(dir, &series->on_loop, &series->open_fault) < 0)
        log_error("metric series will not be stored: %s", series->open_fault.text);
    *ret = TAKE(series);
    return 0;
}

void series_flush(struct series *series)
{
    size_t cursor = 0;
    struct diag diag;
    int r = 0;

    if (!series || !series->on_loop)
        return;
    for (const struct entry *entry; r >= 0 && (entry = map_next(&series->entries, &cursor));) {
        owned(free) Wafer__Samples *samples = curve_samples(&entry->curve, entry->job);
        r = series_file_write(series->on_loop, &samples, NULL, 1, !entry->is_durable, &diag);
    }
    if (r < 0)
        log_error("cannot store metric series: %s", diag.text);
}

struct series *series_free(struct series *series)
{
    size_t cursor = 0;

    if (!series)
        return NULL;
    for (struct entry *entry; (entry = map_next(&series->entries, &cursor));)
        entry_free(series, entry);
    series_file_close(series->on_loop);
    series_file_close(series->on_worker);
    sd_event_source_disable_unref(series->timer);
    map_done(&series->entries);
    free(series->batch);
    free((void *)series->outdated);
    free(series);
    return NULL;
}
