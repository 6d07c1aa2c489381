#include "api/disposal/trimmer.h"

#include <errno.h>

#include "api/facts.h"
#include "base/duration.h"
#include "base/map.h"
#include "base/memory.h"
#include "log/log.h"
#include "store/compaction.h"
#include "store/history/provenance.h"
#include "store/history/trim.h"

#define TURN_JOBS   64
#define RECORD_JOBS 512

struct id_list {
    uint64_t *ids;
    size_t count, capacity;
};

struct trimmer {
    struct daemon *daemon;
    int64_t due_us, archive_due_us; /* monotonic */
    int64_t worked_us;              /* in this pass */

    /* Of the pass. */
    uint64_t before; /* the jobs below it are not examined yet; 0: there is no pass */
    uint64_t mark; /* of the pipeline: from then on, history has every job that was not in memory */
    struct map needed;                 /* a set of jobs */
    uint64_t group;                    /* the array, or single job, that is being examined */
    struct id_list members, ancestors; /* its jobs so far, and those that they refer to */
    bool is_kept, has_data;            /* true of any of them */
    struct id_list expired,
        leaving; /* the jobs whose data is to be deleted, and those without any */
    bool has_deleted, has_trimmed;
};

static void list_add(struct id_list *list, uint64_t id)
{
    ARRAY_RESERVE(list->ids, list->count, list->capacity);
    list->ids[list->count++] = id;
}

static void need(void *userdata, uint64_t job)
{
    struct trimmer *trimmer = userdata;

    map_put(&trimmer->needed, job & INT64_MAX, trimmer);
}

static void end_pass(struct trimmer *trimmer, int64_t pause_us)
{
    map_done(&trimmer->needed);
    trimmer->needed = (struct map){ 0 };
    trimmer->before = trimmer->group = 0;
    trimmer->members.count = trimmer->ancestors.count = 0;
    trimmer->expired.count = trimmer->leaving.count = 0;
    trimmer->is_kept = trimmer->has_data = trimmer->has_deleted = false;
    trimmer->due_us = daemon_mono_us() + pause_us;
}

static int find(struct trimmer *trimmer, uint64_t job, struct facts_held *ret, struct diag *diag)
{
    const struct facts_wish wish = { .has_target = true,
                                     .target = { .has_job = true, .job = job } };

    return facts_find(trimmer->daemon->store, &wish, ret, diag);
}

static void record(struct trimmer *trimmer, const Wafer__HistoryTrim *trim)
{
    daemon_step(trimmer->daemon, &(struct input){ .type = INPUT_DISPOSAL, .disposal.trim = trim });
}

static void record_leaving(struct trimmer *trimmer)
{
    Wafer__HistoryTrim trim = WAFER__HISTORY_TRIM__INIT;

    trim.jobs = trimmer->leaving.ids;
    trim.n_jobs = trimmer->leaving.count;
    if (trim.n_jobs)
        record(trimmer, &trim);
    trimmer->has_trimmed |= trim.n_jobs > 0;
    trimmer->leaving.count = 0;
}

static void note_ancestor(void *userdata, uint64_t job)
{
    list_add(&((struct trimmer *)userdata)->ancestors, job);
}

static void close_group(struct trimmer *trimmer)
{
    for (size_t i = 0; trimmer->is_kept && i < trimmer->ancestors.count; i++)
        need(trimmer, trimmer->ancestors.ids[i]);
    for (size_t i = 0; !trimmer->is_kept && i < trimmer->members.count; i++)
        list_add(trimmer->has_data ? &trimmer->expired : &trimmer->leaving,
                 trimmer->members.ids[i]);
    trimmer->members.count = trimmer->ancestors.count = 0;
    trimmer->is_kept = trimmer->has_data = false;
    if (trimmer->leaving.count >= RECORD_JOBS)
        record_leaving(trimmer);
}

static int examine(struct trimmer *trimmer, uint64_t job, struct diag *diag)
{
    struct daemon *daemon = trimmer->daemon;
    struct facts_held held;
    int r = find(trimmer, job, &held, diag);

    if (r < 0)
        return r;
    const struct facts *facts = &held.facts;
    uint64_t group = facts->state && facts->state->has_array_id ? facts->state->array_id : job;
    if (group != trimmer->group)
        close_group(trimmer);
    trimmer->group = group;
    list_add(&trimmer->members, job);
    trimmer->has_data |= facts->removed != DATA_ALL;
    trimmer->is_kept |= !facts->state || map_get(&trimmer->needed, job) ||
                        map_get(&trimmer->needed, group) ||
                        pipeline_mark_of(&daemon->pipeline, job) ||
                        !core_may_trim(daemon->core, facts, daemon_time_us(daemon));
    if (facts->state)
        core_each_ancestor(facts, note_ancestor, trimmer);
    facts_done(&held);
    return 0;
}

static int delete_data(struct trimmer *trimmer, uint64_t job, struct diag *diag)
{
    struct facts_held held;
    int r = find(trimmer, job, &held, diag);

    if (r < 0)
        return r;
    if (held.facts.state && !pipeline_mark_of(&trimmer->daemon->pipeline, job))
        daemon_step(trimmer->daemon,
                    &(struct input){ .type = INPUT_DISPOSAL, .disposal.expired = &held.facts });
    trimmer->has_deleted = true;
    facts_done(&held);
    return 0;
}

/* Returns 0 when the pass has reached the oldest job. */
static int advance(struct trimmer *trimmer, struct diag *diag)
{
    int r;

    if (trimmer->expired.count) {
        r = delete_data(trimmer, trimmer->expired.ids[--trimmer->expired.count], diag);
        return r < 0 ? r : 1;
    }
    r = store_history_previous(trimmer->daemon->store, trimmer->before, &trimmer->before);
    if (r == -ENOENT) {
        close_group(trimmer);
        return trimmer->expired.count > 0;
    }
    r = r < 0 ? diag_fail(diag, r, "cannot read the job history")
              : examine(trimmer, trimmer->before, diag);
    return r < 0 ? r : 1;
}

/* The next pass comes after a tenth of the period, or soon if jobs are about to become ready.
 * Passes take at most a tenth of the time. */
static void finish_pass(struct trimmer *trimmer)
{
    struct daemon *daemon = trimmer->daemon;
    Wafer__HistoryTrim trim = WAFER__HISTORY_TRIM__INIT;
    int64_t least_us = SECOND_US + trimmer->worked_us * 10;
    int64_t pause_us = core_history_period_us(daemon->core) / 10 / daemon->clock.speed;

    record_leaving(trimmer);
    if (trimmer->has_trimmed || daemon_mono_us() >= trimmer->archive_due_us) {
        trim.has_archive_before_us = true;
        trim.archive_before_us = daemon_time_us(daemon);
        record(trimmer, &trim);
        store_want_compaction(daemon->store, core_sequence(daemon->core));
        trimmer->archive_due_us = daemon_mono_us() + DAY_US;
        trimmer->has_trimmed = false;
    }
    if (pause_us > DAY_US)
        pause_us = DAY_US;
    end_pass(trimmer, trimmer->has_deleted || pause_us < least_us ? least_us : pause_us);
}

static int begin_pass(struct trimmer *trimmer, struct diag *diag)
{
    struct daemon *daemon = trimmer->daemon;

    trimmer->before = core_next_job(daemon->core);
    trimmer->worked_us = 0;
    trimmer->mark = pipeline_mark(&daemon->pipeline);
    core_each_needed_job(daemon->core, need, trimmer);
    return store_tracking_open(daemon->store, need, trimmer, diag);
}

bool trimmer_turn(struct trimmer *trimmer, bool may_begin)
{
    struct daemon *daemon = trimmer->daemon;
    struct diag diag;
    int r = 1;

    if (core_history_period_us(daemon->core) == INT64_MAX || daemon->journal_full ||
        daemon->journal_locked)
        return false;
    if (!trimmer->before && (!may_begin || daemon_mono_us() < trimmer->due_us))
        return false;
    if (!trimmer->before && begin_pass(trimmer, &diag) < 0)
        r = -EIO;
    if (r > 0 && !pipeline_is_released(&daemon->pipeline, trimmer->mark))
        return true;
    int64_t began_us = daemon_mono_us();
    for (int i = 0; i < TURN_JOBS && r > 0; i++)
        r = advance(trimmer, &diag);
    trimmer->worked_us += daemon_mono_us() - began_us;
    if (r == 0) {
        finish_pass(trimmer);
    } else if (r < 0) {
        log_error("trimming the history: %s", diag.text);
        end_pass(trimmer, HOUR_US);
    }
    return r > 0;
}

void trimmer_restart(struct trimmer *trimmer)
{
    end_pass(trimmer, 0);
}

struct trimmer *trimmer_new(struct daemon *daemon)
{
    struct trimmer *trimmer = NEW(struct trimmer);

    trimmer->daemon = daemon;
    return trimmer;
}

void trimmer_free(struct trimmer *trimmer)
{
    map_done(&trimmer->needed);
    free(trimmer->members.ids);
    free(trimmer->ancestors.ids);
    free(trimmer->expired.ids);
    free(trimmer->leaving.ids);
    free(trimmer);
}
