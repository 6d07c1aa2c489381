#include "api/history_walk.h"

#include <errno.h>
#include <string.h>

#include "api/facts.h"
#include "base/memory.h"
#include "runtime/daemon.h"
#include "store/evidence.h"

enum { TURN_US = 5000, PAUSE_US = 500 };

struct walk {
    struct daemon *daemon;
    const struct history_walk_ops *ops;
    void *userdata;
    char *dataset;
    uint64_t mark; /* of the pipeline: once it is released, the history has every earlier job */
    uint64_t next_job;
};

static void walk_free(void *userdata)
{
    struct walk *walk = userdata;

    walk->ops->free(walk->userdata);
    free(walk->dataset);
    free(walk);
}

bool history_mentions(const void *dataset, ProtobufCBinaryData state, ProtobufCBinaryData spec)
{
    return (state.len && memmem(state.data, state.len, dataset, strlen(dataset))) ||
           (spec.len && memmem(spec.data, spec.len, dataset, strlen(dataset)));
}

int history_next(struct store *store, store_filter_fn selects, const void *userdata,
                 uint64_t *cursor, struct facts_held *ret, struct diag *diag)
{
    struct facts_wish wish = { .has_target = true, .target.has_job = true };
    int r = selects ? store_next_candidate(store, *cursor, selects, userdata, &wish.target.job)
                    : store_history_next(store, *cursor, &wish.target.job);

    if (r < 0)
        return r == -ENOENT ? 0 : diag_fail(diag, r, "cannot read the job history");
    *cursor = wish.target.job + 1;
    r = facts_find(store, &wish, ret, diag);
    return r < 0 ? r : 1;
}

/* 1: there may be more jobs; 0: the walk is over. */
static int visit_next(struct walk *walk, struct diag *diag)
{
    struct facts_held held = { .facts.state = NULL };
    int r = history_next(walk->daemon->store, walk->dataset ? history_mentions : walk->ops->selects,
                         walk->dataset ?: walk->userdata, &walk->next_job, &held, diag);

    if (r <= 0)
        return r;
    bool is_wanted =
        held.facts.state && (!walk->dataset || core_derives_from(&held.facts, walk->dataset));
    r = !is_wanted || walk->ops->visit(walk->userdata, &held.facts);
    facts_done(&held);
    return r;
}

static int on_timer(sd_event_source *timer, uint64_t now_us, void *userdata)
{
    struct walk *walk = userdata;
    int64_t end_us = daemon_mono_us() + TURN_US;
    struct diag diag;
    int r = 1;

    if (walk->daemon->stopping)
        return 0;
    while (r > 0 && pipeline_is_released(&walk->daemon->pipeline, walk->mark) &&
           daemon_mono_us() < end_us)
        r = visit_next(walk, &diag);
    if (r > 0) {
        sd_event_source_set_time(timer, (uint64_t)daemon_mono_us() + PAUSE_US);
        return sd_event_source_set_enabled(timer, SD_EVENT_ONESHOT);
    }
    walk->ops->finish(walk->userdata, r < 0 ? diag.text : NULL);
    return sd_event_source_set_floating(timer, false);
}

void history_walk(struct daemon *daemon, const char *dataset, const struct history_walk_ops *ops,
                  void *userdata)
{
    const struct walk begun = { .daemon = daemon,
                                .ops = ops,
                                .userdata = userdata,
                                .dataset = text_copy(dataset),
                                .mark = pipeline_mark(&daemon->pipeline) };
    struct walk *walk = memory_copy(&begun, sizeof(begun));
    sd_event_source *timer;

    if (sd_event_add_time(daemon->event, &timer, CLOCK_MONOTONIC, 0, 1, on_timer, walk) < 0) {
        ops->finish(userdata, "cannot create a timer");
        walk_free(walk);
        return;
    }
    /* The event loop owns the timer, and the timer owns the walk. */
    sd_event_source_set_destroy_callback(timer, walk_free);
    sd_event_source_set_floating(timer, true);
    sd_event_source_unref(timer);
}
