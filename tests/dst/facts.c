/* What the daemon's facts.c finds in history, and in the files of time zones, for a request. */
#include "base/memory.h"
#include "controller.h"
#include "model/calendar.h"
#include "model/job/job.h"
#include "teams.h"

/* What has become of a checkpoint that an ended job began from. */
static void refresh_origin(struct world *world, Wafer__CheckpointState *origin)
{
    const Wafer__CheckpointState *now =
        ledger_checkpoint(&world->controller.history, origin->job, origin->number);

    origin->state = now ? now->state : WAFER__CHECKPOINT__STATE__DELETED;
}

static void refresh_origins(struct world *world, Wafer__JobState *state)
{
    if (state->origin)
        refresh_origin(world, state->origin);
    for (size_t i = 0; i < state->n_older_origins; i++)
        refresh_origin(world, state->older_origins[i]);
}

/* Those that a spec waits for and that have ended. How many; at most `capacity`. */
static size_t find_after(const struct world *world, const Wafer__JobSpec *spec,
                         struct fact_outcome *ret, size_t capacity)
{
    const struct ledger *history = &world->controller.history;
    size_t count = 0;

    for (size_t i = 0; i < spec->n_after; i++) {
        const Wafer__Dependency *after = spec->after[i];
        const char *text = after->afterok      ? after->afterok
                           : after->afterany   ? after->afterany
                           : after->afternotok ? after->afternotok
                                               : after->afterstart;
        Wafer__Target target;
        job_target_parse(text, &target);
        for (uint64_t id = target.job; id <= history->last_job && count < capacity; id++) {
            const struct ledger_job *job = ledger_job(history, id);
            bool of_array = job && job->state->has_array_id && job->state->array_id == target.job;
            if (!job || (!of_array && (id != target.job || target.has_index)))
                break; /* the elements of an array follow each other */
            if (!job->view || (target.has_index && job->index != target.index))
                continue;
            ret[count++] = (struct fact_outcome){ .dependency = i,
                                                  .of_array = of_array && !target.has_index,
                                                  .job = id,
                                                  .object = { .owner = job->state->uid,
                                                              .level = job->view->class_ },
                                                  .state = job->state->state,
                                                  .started = job->state->has_first_started_us };
        }
    }
    return count;
}

bool controller_request(struct world *world, unsigned client, const Wafer__Request *request)
{
    const struct client *asker = &world->clients[client];
    struct input input = { .type = INPUT_REQUEST,
                           .request = { .client = client,
                                        .subject = { .uid = asker->uid, .gid = asker->uid },
                                        .message = request } };
    struct facts facts = { .view = NULL };
    struct fact_calendar calendar;
    struct fact_outcome after[16];
    uint64_t named = 0;
    gid_t groups[PROJECTS + 1];

    if (world->settings.has_teams) {
        if (world->teams.directory == DIRECTORY_UP) /* the shell looks up each new client */
            core_confirm_groups(world->controller.core, asker->uid, groups,
                                teams_groups(world, asker->uid, groups));
        input.request.subject.groups = groups;
        input.request.subject.group_count = teams_session_groups(world, asker->uid, groups);
    }
    /* The one job of a request that history may know. */
    switch (request->body_case) {
#define NAMED(body)                                                                                \
    named = request->body->target->job;                                                            \
    break
    case WAFER__REQUEST__BODY_SHOW: NAMED(show);
    case WAFER__REQUEST__BODY_CANCEL: NAMED(cancel);
    case WAFER__REQUEST__BODY_HOLD: NAMED(hold);
    case WAFER__REQUEST__BODY_RELEASE: NAMED(release);
    case WAFER__REQUEST__BODY_REQUEUE: NAMED(requeue);
    case WAFER__REQUEST__BODY_UPDATE: NAMED(update);
    case WAFER__REQUEST__BODY_RESUME: NAMED(resume);
    case WAFER__REQUEST__BODY_CHECKPOINT_LIST: NAMED(checkpoint_list);
    case WAFER__REQUEST__BODY_CHECKPOINT_PIN: NAMED(checkpoint_pin);
    case WAFER__REQUEST__BODY_CHECKPOINT_PRUNE: NAMED(checkpoint_prune);
    case WAFER__REQUEST__BODY_CHECKPOINT_VERIFY: NAMED(checkpoint_verify);
#undef NAMED
    case WAFER__REQUEST__BODY_SUBMIT:
        if (request->submit->spec->resume) {
            const Wafer__ResumeSpec *resume = request->submit->spec->resume;
            uint64_t step, epoch;
            if (job_id_parse(resume->init_from, &named) < 0)
                checkpoint_target_parse(resume->init_from ?: resume->from, &named, &step, &epoch);
        }
        break;
    default: break;
    }
    Wafer__Target target = WAFER__TARGET__INIT;
    target.has_job = true;
    target.job = named;
    if (request->body_case == WAFER__REQUEST__BODY_LIST && request->list->watch) {
        world->controller.watched = true;
        core_set_watched(world->controller.core, true);
    }
    const Wafer__JobSpec *waits =
        request->body_case == WAFER__REQUEST__BODY_SUBMIT && request->submit->spec->n_after
            ? request->submit->spec
            : NULL;
    bool wants_facts = named && !core_knows(world->controller.core, &target, asker->uid);
    const struct ledger_job *job = ledger_job(&world->controller.history, named);
    if ((wants_facts || waits) && world->controller.durable < world->controller.count)
        return false;
    if (wants_facts && job && job->view) {
        refresh_origins(world, job->state);
        facts = (struct facts){ .view = job->view,
                                .state = job->state,
                                .spec = job->spec,
                                .checkpoints = job->checkpoints,
                                .checkpoint_count = job->checkpoint_count };
        input.request.facts = &facts;
    }
    if (waits) {
        facts.after = after;
        facts.after_count = find_after(world, waits, after, ELEMENTS(after));
        input.request.facts = &facts;
    }
    struct calendar_windows windows = { .items = NULL };
    if (request->body_case == WAFER__REQUEST__BODY_RESERVATION_NEW) {
        struct diag diag;
        if (calendar_expand(request->reservation_new->calendar, NULL, world_cluster_us(world),
                            &windows, &diag) < 0)
            world_fail(world, "the calendar of a reservation: %s", diag.text);
        calendar = (struct fact_calendar){ .windows = windows.items,
                                           .count = windows.count,
                                           .known_until_us = windows.known_until_us };
        facts.calendar = &calendar;
        input.request.facts = &facts;
    }
    controller_step(world, &input);
    calendar_windows_done(&windows);
    return true;
}
