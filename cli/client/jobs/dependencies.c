#include "cli/client/jobs/dependencies.h"

#include <inttypes.h>
#include <string.h>

#include "base/hint.h"
#include "base/map.h"
#include "base/memory.h"
#include "cli/client/jobs/job_names.h"
#include "cli/client/jobs/runs.h"
#include "cli/client/jobs/sweep.h"
#include "cli/client/jobs/targets.h"
#include "cli/options/message.h"
#include "cli/view/jobs/job_text.h"
#include "model/job/job.h"
#include "model/limits.h"
#include "model/message.h"

char **dependency_job(Wafer__Dependency *after)
{
    char **fields[] = { &after->afterok, &after->afterany, &after->afternotok, &after->afterstart,
                        &after->aftercorr };

    for (size_t i = 0; i < ELEMENTS(fields); i++)
        if (*fields[i])
            return fields[i];
    return NULL;
}

Wafer__Dependency *dependency_on(const Wafer__Dependency *earlier, const Wafer__Job *run,
                                 bool is_task)
{
    Wafer__Dependency *after = MESSAGE_COPY((Wafer__Dependency *)earlier);
    char **text = dependency_job(after);

    free(*text);
    *text =
        is_task ? text_copy(job_id_text(run).text) : text_format("%" PRIu64, run_submission(run));
    return after;
}

bool dependency_append(Wafer__JobSpec *spec, Wafer__Dependency *after)
{
    for (size_t i = 0; i < spec->n_after; i++)
        if (message_is_equal(&spec->after[i]->base, &after->base)) {
            wafer__dependency__free_unpacked(after, NULL);
            return false;
        }
    MESSAGE_APPEND(spec, after, after);
    return true;
}

bool dependency_is_met(const Wafer__Dependency *after, const Wafer__Job *run)
{
    if (after->afterstart)
        return run->attempt > 0;
    if (after->afternotok)
        return run_has_failed(run);
    return after->afterany ? job_state_is_terminal(run->state)
                           : run->state == WAFER__JOB__STATE__SUCCEEDED;
}

bool dependency_is_divisible(const Wafer__Dependency *after)
{
    return (after->afterok || after->afterany) && !after->any;
}

void other_tasks_append(struct other_tasks *tasks, const Wafer__Dependency *after,
                        const Wafer__Job *run)
{
    ARRAY_RESERVE(tasks->items, tasks->count, tasks->capacity);
    tasks->items[tasks->count++] = (struct other_task){ dependency_on(after, run, true),
                                                        run_submission(run), run_has_failed(run) };
}

void other_tasks_done(struct other_tasks *tasks)
{
    for (size_t i = 0; i < tasks->count; i++)
        wafer__dependency__free_unpacked(tasks->items[i].dependency, NULL);
    free(tasks->items);
}

int other_tasks_await(const struct command *command, const struct other_tasks *tasks,
                      Wafer__JobSpec *spec)
{
    size_t own_count = spec->n_after;

    for (size_t i = 0; i < tasks->count && spec->n_after <= LIMIT_DEPENDENCIES; i++)
        dependency_append(spec, MESSAGE_COPY(tasks->items[i].dependency));
    if (spec->n_after <= LIMIT_DEPENDENCIES)
        return 0;
    while (spec->n_after > own_count)
        wafer__dependency__free_unpacked(spec->after[--spec->n_after], NULL);
    for (size_t i = 0; i < tasks->count; i++)
        if (tasks->items[i].has_failed) { /* this one cancels the job */
            dependency_append(spec, MESSAGE_COPY(tasks->items[i].dependency));
            return 0;
        }
    /* `afterok` on the array would count the failures that were repeated. */
    for (size_t i = 0; i < tasks->count; i++) {
        uint64_t array = tasks->items[i].array;
        if (tasks->items[i].dependency->afterok)
            return message_fail(command, EXIT_DATA,
                                "the job needs the unfinished tasks of array %" PRIu64
                                ", but can have only %d dependencies" HINT
                                "submit it once fewer remain, or use --after afterany:%" PRIu64
                                " to start even if one of them fails",
                                array, LIMIT_DEPENDENCIES, array);
        Wafer__Dependency *after = message_create(&wafer__dependency__descriptor);
        after->afterany = text_format("%" PRIu64, array);
        dependency_append(spec, after);
    }
    return 0;
}

int dependency_resolve(const struct command *command, Wafer__Dependency *after,
                       struct other_tasks *others)
{
    owned(response_free) Wafer__Response *response = NULL;
    owned(connection_close) struct connection *connection = NULL;
    owned(sweep_done) struct sweep sweep = { .tasks = NULL };
    char **text = dependency_job(after);
    Wafer__Target target;

    if (!text || job_target_parse(*text, &target) < 0 || !target.name)
        return 0;
    int exit = connection_open(command, &connection);
    if (exit || (exit = connection_show(connection, &target, &response)))
        return exit;
    job_names_warn_of_shown(command, target.name, response->show);
    const Wafer__Job *job = response->show->job;
    /* A request with --key must be the same each time. */
    if (dependency_is_divisible(after) && !command_has(command, FLAG_KEY) &&
        run_may_repeat_task(job))
        exit = sweep_read(connection, &target, job, &sweep);
    for (size_t i = 0; sweep.tasks && i < sweep.tasks->n_items; i++) {
        const Wafer__Job *task = sweep.tasks->items[i];
        if (run_submission(task) != run_submission(job) && !dependency_is_met(after, task))
            other_tasks_append(others, after, task);
    }
    free(*text);
    *text = text_format("%" PRIu64, run_submission(job));
    return exit;
}

void dependency_on_matches(const struct command *command, const Wafer__JobList *jobs,
                           const Wafer__JobList *omitted, Wafer__JobSpec *spec)
{
    owned(other_tasks_done) struct other_tasks others = { .count = 0 };
    Wafer__Dependency after = WAFER__DEPENDENCY__INIT;
    struct map divided = MAP_EMPTY; /* the arrays with an omitted task */

    after.afterok = (char *)"";
    for (size_t i = 0; i < omitted->n_items; i++)
        map_put(&divided, run_submission(omitted->items[i]), omitted->items[i]);
    for (size_t i = 0; i < jobs->n_items; i++) {
        const Wafer__Job *job = jobs->items[i];
        if (dependency_is_met(&after, job))
            continue;
        if (map_get(&divided, run_submission(job)))
            other_tasks_append(&others, &after, job);
        else if (spec->n_after <= LIMIT_DEPENDENCIES) /* one more is enough for the refusal */
            dependency_append(spec, dependency_on(&after, job, false));
    }
    map_done(&divided);
    other_tasks_await(command, &others, spec);
}
