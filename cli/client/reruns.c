#include "cli/client/reruns.h"

#include <inttypes.h>
#include <string.h>

#include "base/map.h"
#include "base/memory.h"
#include "cli/client/job_names.h"
#include "cli/client/list_pages.h"
#include "cli/client/sweep.h"
#include "cli/client/targets.h"
#include "cli/options/message.h"
#include "cli/view/job_text.h"
#include "model/job.h"
#include "model/message.h"

static uint64_t labelled_id(const Wafer__Job *job, const char *label)
{
    uint64_t id = 0;

    for (size_t i = 0; i < job->n_labels; i++)
        if (strcmp(job->labels[i]->key, label) == 0)
            job_id_parse(job->labels[i]->value, &id);
    return id;
}

uint64_t reruns_origin(const Wafer__Job *job)
{
    return labelled_id(job, RERUN_JOB_LABEL) ?: labelled_id(job, RERUN_LABEL) ?: job_names_id(job);
}

/* The field that names the job; NULL for `singleton`. */
static char **named_job(Wafer__Dependency *after)
{
    char **fields[] = { &after->afterok, &after->afterany, &after->afternotok, &after->afterstart,
                        &after->aftercorr };

    for (size_t i = 0; i < ELEMENTS(fields); i++)
        if (*fields[i])
            return fields[i];
    return NULL;
}

static int add_prerequisite(struct connection *connection, Wafer__Dependency *after,
                            struct prerequisites *list)
{
    owned(response_free) Wafer__Response *response = NULL;
    struct prerequisite item = { .dependency = MESSAGE_COPY(after) };
    Wafer__Target target = WAFER__TARGET__INIT;
    char **text = named_job(after);
    int exit = 0;

    if (text && job_target_parse(*text, &target) == 0)
        exit = connection_try_show(connection, &target, &response);
    if (response) {
        const Wafer__Job *job = response->show->job;
        item.origin = reruns_origin(job);
        item.uid = job->uid;
        item.is_task = job->has_array_id && !target_is_array(&target, job);
        item.index = job->array_index;
    }
    ARRAY_RESERVE(list->items, list->count, list->capacity);
    list->items[list->count++] = item;
    return exit;
}

int prerequisites_read(struct connection *connection, const Wafer__ShowResponse *job,
                       struct prerequisites *ret)
{
    owned(response_free) Wafer__Response *origin = NULL;
    Wafer__Target target = WAFER__TARGET__INIT;
    int exit = 0;

    SET(&target, job, reruns_origin(job->job));
    if (target.job != job_names_id(job->job))
        exit = connection_try_show(connection, &target, &origin);
    const Wafer__JobSpec *specs[] = { job->spec, origin ? origin->show->spec : NULL };
    for (size_t i = 0; i < ELEMENTS(specs); i++)
        for (size_t j = 0; !exit && specs[i] && j < specs[i]->n_after; j++)
            exit = add_prerequisite(connection, specs[i]->after[j], ret);
    return exit;
}

void prerequisites_done(struct prerequisites *prerequisites)
{
    for (size_t i = 0; i < prerequisites->count; i++)
        wafer__dependency__free_unpacked(prerequisites->items[i].dependency, NULL);
    free(prerequisites->items);
}

/* Append the runs of the prerequisite, newest first: its reruns, and then the origin. */
static int list_runs(struct connection *connection, const struct prerequisite *prerequisite,
                     Wafer__JobList *ret)
{
    owned(job_items_free) Wafer__JobList *jobs = job_items_new();
    Wafer__ListRequest filter = WAFER__LIST_REQUEST__INIT;
    int exit = list_pages_range(connection, &filter, prerequisite->origin, INT64_MAX, jobs);

    /* Anyone can set the label, so only the caller's jobs and the owner's count. */
    if (!exit && (!jobs->n_items || jobs->items[0]->uid != prerequisite->uid)) {
        uint32_t uids[] = { prerequisite->uid, jobs->n_items ? jobs->items[0]->uid : 0 };
        SET(&filter, all_users, true);
        filter.uids = uids;
        filter.n_uids = jobs->n_items ? 2 : 1;
        job_items_free(jobs);
        jobs = job_items_new();
        exit = list_pages_range(connection, &filter, prerequisite->origin, INT64_MAX, jobs);
    }
    for (size_t i = 0; i < jobs->n_items; i++)
        if (reruns_origin(jobs->items[i]) == prerequisite->origin &&
            (!prerequisite->is_task || jobs->items[i]->array_index == prerequisite->index))
            MESSAGE_APPEND(ret, items, TAKE(jobs->items[i]));
    return exit;
}

/* Append a dependency like `earlier` on the run's array, or with `is_task` on that task alone. */
static void add_dependency(Wafer__JobSpec *spec, const Wafer__Dependency *earlier,
                           const Wafer__Job *run, bool is_task)
{
    Wafer__Dependency *after = MESSAGE_COPY((Wafer__Dependency *)earlier);
    char **text = named_job(after);

    free(*text);
    *text = is_task ? text_copy(job_id_text(run).text) : text_format("%" PRIu64, job_names_id(run));
    for (size_t i = 0; i < spec->n_after; i++)
        if (message_is_equal(&spec->after[i]->base, &after->base)) {
            wafer__dependency__free_unpacked(after, NULL);
            return;
        }
    MESSAGE_APPEND(spec, after, after);
}

/* Whether this run has ended in the way that the dependency asks for. */
static bool is_met(const Wafer__Dependency *after, const Wafer__Job *run)
{
    if (after->afternotok)
        return sweep_task_has_failed(run);
    return after->afterany ? job_state_is_terminal(run->state)
                           : run->state == WAFER__JOB__STATE__SUCCEEDED;
}

int prerequisite_renew(struct connection *connection, const struct prerequisite *prerequisite,
                       bool is_fresh, Wafer__JobSpec *spec, bool *ret_is_lost)
{
    owned(job_items_free) Wafer__JobList *runs = job_items_new(), *unmet = job_items_new();
    const Wafer__Dependency *after = prerequisite->dependency;
    struct map indices = MAP_EMPTY;
    bool is_kept = false;
    int exit = prerequisite->origin ? list_runs(connection, prerequisite, runs) : 0;

    for (size_t i = 0; !exit && i < runs->n_items; i++) {
        Wafer__Job *run = runs->items[i];
        uint64_t key = (uint64_t)run->array_index + 1;
        if (map_get(&indices, key)) /* a later run has replaced it */
            continue;
        map_put(&indices, key, run);
        bool is_rerun = job_names_id(run) != prerequisite->origin;
        bool is_new = is_fresh && job_names_id(run) == job_names_id(runs->items[0]);
        if (is_rerun && (is_new || !job_state_is_terminal(run->state))) {
            add_dependency(spec, after, run, prerequisite->is_task);
            is_kept = true;
        } else if (!is_met(after, run)) {
            MESSAGE_APPEND(unmet, items, MESSAGE_COPY(run));
        }
    }
    map_done(&indices);
    /* A dependency on a whole array also covers the tasks that were not repeated. */
    bool needs_all = is_kept && (after->afterok || after->afterany);
    for (size_t i = 0; needs_all && i < unmet->n_items; i++)
        add_dependency(spec, after, unmet->items[i], true);
    *ret_is_lost |= !runs->n_items || (!is_kept && unmet->n_items);
    return exit;
}

/* `causes` has the IDs of jobs and of their arrays. */
static bool was_cancelled_by(const Wafer__Job *job, const struct map *causes)
{
    for (size_t i = 0; job->cause == WAFER__CAUSE__DEPENDENCY_NEVER_SATISFIED && i < job->n_after;
         i++)
        if (job->after[i]->status == WAFER__JOB__AFTER__STATUS__NEVER &&
            map_get(causes, job->after[i]->job))
            return true;
    return false;
}

static void add_cause(struct map *causes, Wafer__Job *job)
{
    const uint64_t ids[] = { job->id, job_names_id(job) };

    for (size_t i = 0; i < ELEMENTS(ids); i++)
        if (!map_get(causes, ids[i]))
            map_put(causes, ids[i], job);
}

int reruns_note_cancelled(const struct command *command, struct connection *connection,
                          const Wafer__JobList *failed)
{
    owned(job_items_free) Wafer__JobList *jobs = job_items_new();
    struct map causes = MAP_EMPTY, latest = MAP_EMPTY;
    owned(buffer_done) struct buffer ids = BUFFER_EMPTY, names = BUFFER_EMPTY;
    Wafer__ListRequest filter = WAFER__LIST_REQUEST__INIT;
    uint64_t first = INT64_MAX, previous = 0;

    for (size_t i = 0; i < failed->n_items; i++) {
        add_cause(&causes, failed->items[i]);
        first = failed->items[i]->id < first ? failed->items[i]->id : first;
    }
    int exit = list_pages_range(connection, &filter, first, INT64_MAX, jobs);
    for (size_t i = 0; i < jobs->n_items; i++)
        if (!map_get(&latest, reruns_origin(jobs->items[i])))
            map_put(&latest, reruns_origin(jobs->items[i]), jobs->items[i]);
    for (size_t i = jobs->n_items; i-- > 0;) {
        Wafer__Job *job = jobs->items[i];
        uint64_t id = job_names_id(job);
        if (!was_cancelled_by(job, &causes))
            continue;
        add_cause(&causes, job);
        if (id == previous || job_names_id(map_get(&latest, reruns_origin(job))) != id)
            continue;
        buffer_format(&ids, "%s%" PRIu64, previous ? " " : "", id);
        buffer_format(&names, "%s%" PRIu64 " (%s)", previous ? ", " : "", id, job->name);
        previous = id;
    }
    map_done(&causes);
    map_done(&latest);
    owned(free) char *arguments = buffer_text(&ids), *list = buffer_text(&names);
    if (!exit && previous)
        message_note(command,
                     "the earlier failure cancelled %s; to repeat %s in order, run: wafer rerun %s",
                     list, strchr(arguments, ' ') ? "them" : "it", arguments);
    return exit;
}
