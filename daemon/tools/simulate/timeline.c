#include "simulate/timeline.h"

#include <stdlib.h>
#include <string.h>

#include "base/hostlist.h"
#include "base/minmax.h"
#include "model/message.h"

static int64_t since_start_s(const struct timeline *timeline, int64_t time_us)
{
    return max_i64(time_us - timeline->start_us, 0) / SECOND_US;
}

static void end_outage(struct timeline *timeline, uint32_t number, int64_t end_s)
{
    int64_t start_s = timeline->systems[number].down_since_s;

    timeline->systems[number].down_since_s = -1;
    if (start_s < 0 || start_s == end_s)
        return;
    ARRAY_RESERVE(timeline->outages, timeline->outage_count, timeline->outage_capacity);
    timeline->outages[timeline->outage_count++] =
        (struct timeline_outage){ number, start_s, end_s };
}

void timeline_on_system(struct timeline *timeline, const struct alternative *alternative,
                        const Wafer__Record *record)
{
    const Wafer__SystemState *state = record->system;

    while (timeline->system_count <= state->number) {
        ARRAY_RESERVE(timeline->systems, timeline->system_count, timeline->system_capacity);
        timeline->systems[timeline->system_count++] =
            (struct timeline_system){ .down_since_s = -1 };
    }
    struct timeline_system *system = &timeline->systems[state->number];
    if (!system->name) {
        system->name = text_copy(state->name);
        system->pool = alternative_find_pool(alternative, state->pool);
        system->row = timeline->rows[system->pool]++;
    }
    if (state->state == WAFER__SYSTEM__STATE__UP && !state->drained && !state->quarantined)
        end_outage(timeline, state->number, since_start_s(timeline, record->time_us));
    else if (system->down_since_s < 0)
        system->down_since_s = since_start_s(timeline, record->time_us);
}

static int by_number(const void *a, const void *b)
{
    uint32_t one = *(const uint32_t *)a, other = *(const uint32_t *)b;

    return (one > other) - (one < other);
}

static void begin_attempt(struct timeline *timeline, const struct alternative *alternative,
                          size_t file, size_t previous, const Wafer__JobState *job)
{
    const Wafer__JobSpec *spec = alternative->specs[file];
    Wafer__Simulation__Attempt *view = message_create(&wafer__simulation__attempt__descriptor);
    uint32_t *systems = memory_copy(job->systems, job->n_systems * sizeof(*systems));
    owned(free) char **names = memory_new(job->n_systems * sizeof(*names));
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;

    qsort(systems, job->n_systems, sizeof(*systems), by_number);
    for (size_t i = 0; i < job->n_systems; i++)
        names[i] = timeline->systems[systems[i]].name;
    hostlist_format(names, job->n_systems, &list);
    view->job = job->id;
    view->name = job->has_array_id ? text_format("%s_%u", spec->name, job->array_index)
                                   : text_copy(spec->name);
    view->pool = text_copy(alternative->pools[timeline->systems[systems[0]].pool].name);
    view->systems = buffer_text(&list);
    view->system_count = (uint32_t)job->n_systems;
    view->start_s = since_start_s(timeline, job->granted_us);
    view->first_step = view->last_step = job->resume_step;
    bool is_home = strcmp(view->pool, alternative_queue(alternative, spec)) == 0;
    ARRAY_RESERVE(timeline->attempts, timeline->attempt_count, timeline->attempt_capacity);
    timeline->attempts[timeline->attempt_count++] =
        (struct timeline_attempt){ view, systems, previous, file, is_home };
}

void timeline_on_job(struct timeline *timeline, const struct alternative *alternative, size_t file,
                     size_t *latest, const Wafer__Record *record)
{
    const Wafer__AttemptState *ended = record->attempt;

    if (record->kind == WAFER__RECORD_KIND__JOB_GRANTED) {
        begin_attempt(timeline, alternative, file, *latest, record->job_state);
        *latest = timeline->attempt_count;
    }
    if (!*latest)
        return;
    Wafer__Simulation__Attempt *view = timeline->attempts[*latest - 1].view;
    if (view->has_cause)
        return;
    if (record->kind == WAFER__RECORD_KIND__JOB_STARTED)
        view->attempt = record->job_state->attempt;
    if (record->checkpoint)
        view->last_step = max_u64(view->last_step, record->checkpoint->step);
    bool is_stop = record->kind == WAFER__RECORD_KIND__JOB_STOPPING;
    const char *detail = ended ? ended->detail : is_stop ? record->text : NULL;
    if (detail) {
        free(view->detail);
        view->detail = text_copy(detail);
    }
    if (!ended)
        return;
    view->end_s = since_start_s(timeline, ended->ended_us);
    view->last_step = ended->last_step;
    SET(view, cause, ended->cause);
}

void timeline_add_wait(struct timeline *timeline, int64_t since_us, int64_t until_us)
{
    if (until_us - since_us < MINUTE_US)
        return;
    ARRAY_RESERVE(timeline->waits, timeline->wait_count, timeline->wait_capacity);
    timeline->waits[timeline->wait_count++] =
        (struct timeline_wait){ since_start_s(timeline, since_us),
                                since_start_s(timeline, until_us) };
}

static int by_start(const void *a, const void *b)
{
    const struct timeline_wait *one = a, *other = b;

    return (one->start_s > other->start_s) - (one->start_s < other->start_s);
}

static void merge_waits(struct timeline *timeline)
{
    struct timeline_wait *waits = timeline->waits;
    size_t last = 0;

    if (!timeline->wait_count)
        return;
    qsort(waits, timeline->wait_count, sizeof(*waits), by_start);
    for (size_t i = 1; i < timeline->wait_count; i++)
        if (waits[i].start_s <= waits[last].end_s)
            waits[last].end_s = max_i64(waits[last].end_s, waits[i].end_s);
        else
            waits[++last] = waits[i];
    timeline->wait_count = last + 1;
}

void timeline_close(struct timeline *timeline, int64_t now_us)
{
    merge_waits(timeline);
    timeline->end_s = since_start_s(timeline, now_us);
    for (uint32_t i = 0; i < timeline->system_count; i++)
        end_outage(timeline, i, timeline->end_s);
    for (size_t i = 0; i < timeline->attempt_count; i++)
        if (!timeline->attempts[i].view->has_cause)
            timeline->attempts[i].view->end_s = timeline->end_s;
}

void timeline_done(struct timeline *timeline)
{
    for (size_t i = 0; i < timeline->system_count; i++)
        free(timeline->systems[i].name);
    for (size_t i = 0; i < timeline->attempt_count; i++) {
        protobuf_c_message_free_unpacked(&timeline->attempts[i].view->base, NULL);
        free(timeline->attempts[i].systems);
    }
    free(timeline->systems);
    free(timeline->attempts);
    free(timeline->outages);
    free(timeline->waits);
}
