#include "api/disposal/due_data.h"

#include "api/history_walk.h"
#include "api/session.h"
#include "base/duration.h"
#include "base/memory.h"
#include "model/message.h"
#include "model/view.h"
#include "runtime/daemon.h"

#define HORIZON_US DAY_US
#define LONGEST_US (10 * SECOND_US) /* a reload waits for the count */

struct count {
    struct daemon *daemon;
    Wafer__Retention *draft;
    Wafer__DueData due;
    int64_t horizon_us, end_mono_us;
    void (*done)(void *userdata, Wafer__DueData *due);
    void (*drop)(void *userdata);
    void *userdata;
};

static bool count_job(void *userdata, const struct facts *facts)
{
    struct count *count = userdata;
    const Wafer__UsedState *used = facts->state->used;
    unsigned parts = core_newly_due(count->daemon->core, count->draft, facts, count->horizon_us);
    size_t checkpoints = parts & DATA_CHECKPOINTS ? facts->checkpoint_count : 0;
    bool has_log = parts & DATA_LOGS && facts->state->attempt > 0;

    for (size_t i = 0; i < checkpoints; i++) {
        const Wafer__CheckpointState *state = facts->checkpoints[i];
        count->due.bytes += (uint64_t)(state->has_charged_bytes ? state->charged_bytes
                                                                : view_checkpoint_bytes(state));
    }
    count->due.bytes += has_log && used && used->use ? used->use->log_bytes : 0;
    count->due.jobs += checkpoints || has_log;
    count->due.truncated = daemon_mono_us() > count->end_mono_us;
    return !count->due.truncated;
}

static void finish_count(void *userdata, const char *error)
{
    struct count *count = userdata;

    count->due.truncated |= error != NULL;
    count->done(count->userdata, &count->due);
}

static void count_free(void *userdata)
{
    struct count *count = userdata;

    count->drop(count->userdata);
    wafer__retention__free_unpacked(count->draft, NULL);
    free(count);
}

static bool has_new_periods(const Wafer__Retention *current, const Wafer__Retention *draft)
{
    if (!draft || !(draft->n_rules || draft->history))
        return false;
    Wafer__Retention renumbered = *draft;
    renumbered.serial = current ? current->serial : 0;
    return !current || !message_is_equal(&current->base, &renumbered.base);
}

void due_data_count(struct daemon *daemon, const Wafer__Retention *draft,
                    void (*done)(void *userdata, Wafer__DueData *due), void (*drop)(void *userdata),
                    void *userdata)
{
    static const struct history_walk_ops ops = { count_job, finish_count, count_free, NULL };

    if (!has_new_periods(daemon->settings->retention, draft)) {
        done(userdata, NULL);
        drop(userdata);
        return;
    }
    const struct count count = { .daemon = daemon,
                                 .draft = MESSAGE_COPY(draft),
                                 .due = WAFER__DUE_DATA__INIT,
                                 .horizon_us = daemon_time_us(daemon) + HORIZON_US,
                                 .end_mono_us = daemon_mono_us() + LONGEST_US,
                                 .done = done,
                                 .drop = drop,
                                 .userdata = userdata };
    history_walk(daemon, NULL, &ops, memory_copy(&count, sizeof(count)));
}

/* ---- `wafer policy diff` ---- */

struct answer {
    struct daemon *daemon;
    uint64_t client;
    Wafer__Response *response;
};

static void send_answer(void *userdata, Wafer__DueData *due)
{
    const struct answer *answer = userdata;

    answer->response->policy->due = due ? MESSAGE_COPY(due) : NULL;
    sessions_reply(answer->daemon->sessions, answer->client, answer->response);
}

static void answer_free(void *userdata)
{
    wafer__response__free_unpacked(((struct answer *)userdata)->response, NULL);
    free(userdata);
}

void due_data_answer(struct daemon *daemon, const struct effect *effect)
{
    const struct answer answer = { daemon, effect->client, MESSAGE_COPY(effect->response) };

    answer.response->id = effect->request;
    due_data_count(daemon, effect->message->policy_show->retention, send_answer, answer_free,
                   memory_copy(&answer, sizeof(answer)));
}
