#include "api/revocation.h"

#include <stdlib.h>

#include "api/history_walk.h"
#include "api/session.h"
#include "api/sight.h"
#include "base/map.h"
#include "base/memory.h"
#include "model/message.h"
#include "runtime/daemon.h"

enum { DERIVED_MAX = 1000 };

struct search {
    struct daemon *daemon;
    uint64_t client;
    Wafer__Response *response;
    Wafer__Approval *approval;          /* in the response */
    struct map blocked;                 /* a set: the jobs that ran under the approval */
    Wafer__Approval__Derived *children; /* every other job that started from a checkpoint */
    size_t child_count, child_capacity;
};

static bool is_blocked(const struct search *search, const Wafer__JobState *job)
{
    return core_revoked_approval(search->daemon->core, job, search->approval->id);
}

static void add_job(struct search *search, const Wafer__JobState *job)
{
    Wafer__Approval__Derived child = WAFER__APPROVAL__DERIVED__INIT;

    if (is_blocked(search, job)) {
        map_put(&search->blocked, job->id, search);
    } else if (job->origin) {
        child.job = job->id;
        child.from = job->origin->job;
        core_set_own_approval(search->daemon->core, job, &child);
        ARRAY_RESERVE(search->children, search->child_count, search->child_capacity);
        search->children[search->child_count++] = child;
    }
}

static void add_active(void *userdata, uint64_t job)
{
    struct search *search = userdata;

    add_job(search, core_live_facts(search->daemon->core, job).state);
}

static bool selects(const void *search, ProtobufCBinaryData state, ProtobufCBinaryData spec)
{
    Wafer__JobState *job = wafer__job_state__unpack(NULL, state.len, state.data);
    bool is_selected = !job || job->origin || is_blocked(search, job);

    wafer__job_state__free_unpacked(job, NULL);
    return is_selected;
}

static bool visit(void *search, const struct facts *facts)
{
    add_job(search, facts->state);
    return true;
}

static int by_job(const void *a, const void *b)
{
    const Wafer__Approval__Derived *one = a, *other = b;

    return (one->job > other->job) - (one->job < other->job);
}

/* A job is newer than its origin, so one pass in the order of IDs finds every generation. A job
 * that ended during the search is among the children twice. */
static void list_derived(struct search *search)
{
    Wafer__Approval *approval = search->approval;
    struct map derived = { 0 };

    if (search->child_count)
        qsort(search->children, search->child_count, sizeof(*search->children), by_job);
    for (size_t i = 0; i < search->child_count; i++) {
        Wafer__Approval__Derived *child = &search->children[i];
        bool derives = map_get(&search->blocked, child->from) || map_get(&derived, child->from);
        if (!derives || map_get(&derived, child->job))
            continue;
        map_put(&derived, child->job, search);
        if (approval->n_derived < DERIVED_MAX &&
            sight_job_id(search->daemon, search->client, child->job))
            MESSAGE_APPEND(approval, derived, MESSAGE_COPY(child));
    }
    SET(approval, derived_count, map_count(&derived));
    map_done(&derived);
}

/* The core has listed every service that has a model. Keep those whose model is blocked. */
static void select_services(struct search *search)
{
    Wafer__Approval *approval = search->approval;
    size_t count = approval->n_served_by;

    approval->n_served_by = 0;
    for (size_t i = 0; i < count; i++) {
        Wafer__Approval__Service *service = approval->served_by[i];
        if (map_get(&search->blocked, service->job))
            approval->served_by[approval->n_served_by++] = service;
        else
            protobuf_c_message_free_unpacked(&service->base, NULL);
    }
}

/* The revocation has taken effect, so an unreadable history is only a warning. */
static void finish(void *userdata, const char *error)
{
    struct search *search = userdata;

    select_services(search);
    list_derived(search);
    if (error)
        search->response->warning =
            text_format("some derived jobs and services may not be listed: %s", error);
    sessions_reply(search->daemon->sessions, search->client, search->response);
}

static void search_free(void *userdata)
{
    struct search *search = userdata;

    wafer__response__free_unpacked(search->response, NULL);
    map_done(&search->blocked);
    free(search->children);
    free(search);
}

void revocation_answer(struct daemon *daemon, const struct effect *effect)
{
    static const struct history_walk_ops ops = { visit, finish, search_free, selects };
    struct search *search = NEW(struct search);

    search->daemon = daemon;
    search->client = effect->client;
    search->response = MESSAGE_COPY(effect->response);
    search->response->id = effect->request;
    search->approval = search->response->approvals->items[0];
    core_each_job(daemon->core, add_active, search);
    history_walk(daemon, NULL, &ops, search);
}
