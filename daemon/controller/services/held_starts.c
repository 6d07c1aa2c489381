#include "services/held_starts.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/memory.h"
#include "model/message.h"
#include "services/pools/agents.h"

#define WAIT_US     (5 * SECOND_US) /* restarts with each reply of the server */
#define WAIT_MAX_US MINUTE_US

struct held_start {
    struct list link; /* oldest first */
    uint64_t agent;
    int64_t since_mono_us, progress_mono_us;
    Wafer__ToAgent *message;
};

bool start_wants_run(const Wafer__Mlflow *mlflow, const Wafer__StartJob *start)
{
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, start->spec.len, start->spec.data);
    const Wafer__Program *program = spec ? spec->program : NULL;
    bool by_default = !mlflow->has_program_run || mlflow->program_run;
    bool wants = program && (program->has_mlflow_run ? program->mlflow_run : by_default);

    wafer__job_spec__free_unpacked(spec, NULL);
    return wants;
}

bool held_starts_add(struct list *held, uint64_t link, const Wafer__ToAgent *message)
{
    struct held_start *start = NEW(struct held_start);
    bool is_known = false;

    list_foreach (held, each)
        is_known |=
            CONTAINER_OF(each, struct held_start, link)->message->start->job == message->start->job;
    start->agent = link;
    start->since_mono_us = start->progress_mono_us = daemon_mono_us();
    start->message = MESSAGE_COPY(message);
    list_push_tail(held, &start->link);
    return is_known;
}

uint32_t held_starts_attempt(const struct list *held, uint64_t job)
{
    uint32_t attempt = 0;

    list_foreach (held, each) {
        const Wafer__StartJob *order = CONTAINER_OF(each, struct held_start, link)->message->start;
        attempt = order->job == job ? order->attempt : attempt;
    }
    return attempt;
}

static bool is_current(const struct core *core, const Wafer__StartJob *order)
{
    struct hosted_attempt attempt;

    return core_attempt_on(core, order->systems[0], &attempt) && attempt.job == order->job &&
           attempt.epoch == order->fence->epoch;
}

static void add_run(Wafer__StartJob *order, const char *url, const struct run_delivery *delivery)
{
    static const char loopback[] = "http?(s)://@(localhost|127.+([0-9.])|\\[::1])?([:/]*)";
    char host[HOST_NAME_MAX + 1] = "";

    order->mlflow_run = text_copy(delivery->attempt_run);
    order->mlflow_experiment = text_copy(delivery->experiment);
    order->mlflow_url = text_copy(url);
    if (fnmatch(loopback, url, FNM_EXTMATCH) == 0 && gethostname(host, sizeof(host) - 1) == 0)
        order->mlflow_host = text_copy(host);
}

void held_starts_release(struct list *held, struct daemon *daemon, uint64_t job,
                         const struct run_delivery *delivery)
{
    struct list released; /* sending can lead back here */

    list_init(&released);
    list_foreach_safe (held, link) {
        struct held_start *start = CONTAINER_OF(link, struct held_start, link);
        if (job && start->message->start->job != job)
            continue;
        list_remove(link);
        list_push_tail(&released, link);
    }
    list_foreach_safe (&released, link) {
        struct held_start *start = CONTAINER_OF(link, struct held_start, link);
        Wafer__StartJob *order = start->message->start;
        if (delivery && delivery->attempt_run)
            add_run(order, daemon->settings->mlflow->url, delivery);
        if (!daemon->stopping && is_current(daemon->core, order))
            agents_send(daemon->agents, start->agent, start->message);
        wafer__to_agent__free_unpacked(start->message, NULL);
        free(start);
    }
}

void held_starts_extend(struct list *held)
{
    int64_t mono_us = daemon_mono_us();

    list_foreach (held, link)
        CONTAINER_OF(link, struct held_start, link)->progress_mono_us = mono_us;
}

bool held_starts_expire(struct list *held, struct daemon *daemon)
{
    bool has_expired = false;

    while (!list_is_empty(held)) {
        const struct held_start *oldest = CONTAINER_OF(held->next, struct held_start, link);
        if (daemon_mono_us() < oldest->progress_mono_us + WAIT_US &&
            daemon_mono_us() < oldest->since_mono_us + WAIT_MAX_US)
            break;
        held_starts_release(held, daemon, oldest->message->start->job, NULL);
        has_expired = true;
    }
    return has_expired;
}
