#include "cli/slurm/changes.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/hint.h"
#include "base/keyword.h"
#include "batch/dependency_list.h"
#include "batch/pool_options.h"
#include "cli/client/jobs/targets.h"
#include "cli/client/supervisor.h"
#include "cli/options/run.h"
#include "cli/options/slurm_time.h"
#include "cli/slurm/format/fields.h"
#include "cli/slurm/format/states.h"
#include "cli/slurm/slurm.h"
#include "model/bind/bind.h"
#include "model/job/job.h"
#include "model/message.h"

/* ---- hold, release and requeue ---- */

static int change_job(struct selection *jobs, const char *verb, Wafer__Target *target)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__HoldRequest hold = WAFER__HOLD_REQUEST__INIT;
    Wafer__ReleaseRequest release = WAFER__RELEASE_REQUEST__INIT;
    Wafer__RequeueRequest requeue = WAFER__REQUEUE_REQUEST__INIT;

    if (selection_connect(jobs))
        return EXIT_FAILURE;
    hold.target = release.target = requeue.target = target;
    hold.has_requeue = hold.requeue = keyword_equal(verb, "requeuehold");
    requeue.has_terminate = requeue.terminate = true;
    hold.has_terminate = hold.terminate = hold.requeue;
    if (keyword_equal(verb, "release")) {
        request.body_case = WAFER__REQUEST__BODY_RELEASE;
        request.release = &release;
    } else if (keyword_equal(verb, "requeue")) {
        request.body_case = WAFER__REQUEST__BODY_REQUEUE;
        request.requeue = &requeue;
    } else {
        request.body_case = WAFER__REQUEST__BODY_HOLD;
        request.hold = &hold;
    }
    return selection_change(jobs, &request, false);
}

/* The jobs of one target, active or recently ended. */
static int fetch_target(const struct selection *jobs, const Wafer__Target *target,
                        struct selection *ret)
{
    selection_init(ret, jobs->command);
    MESSAGE_APPEND(ret->request, jobs, MESSAGE_COPY(target));
    SET(ret->request, with_details, true);
    selection_add_ended(ret, 0);
    return selection_fetch(ret);
}

/* An ended job never changes in Waferd, so `wafer rerun` submits it again with a new id. */
static int submit_again(const struct command *command, const char *verb,
                        const Wafer__Target *target)
{
    owned(free) char *id = target->has_index
                               ? text_format("%" PRIu64 "_%u", target->job, target->index)
                               : text_format("%" PRIu64, target->job);
    owned(strings_done) struct strings line = { NULL, 0 };
    struct command rerun;

    fprintf(stderr, "scontrol: job %s has ended, so it is submitted again with a new id\n", id);
    strings_add_all(&line, "wafer", "rerun", "--all", id,
                    keyword_equal(verb, "requeuehold") ? "--hold" : NULL, NULL);
    int exit = command_parse((int)line.count, line.items, &rerun);
    rerun.slurm_name = command->slurm_name;
    if (!exit)
        exit = run_rerun(&rerun);
    command_done(&rerun);
    return exit != 0;
}

static int requeue_job(struct selection *jobs, const char *verb, Wafer__Target *target)
{
    owned(selection_done) struct selection known;

    if (fetch_target(jobs, target, &known))
        return EXIT_FAILURE;
    bool has_ended = known.count > 0;
    for (size_t i = 0; i < known.count; i++)
        has_ended &= job_state_is_terminal(known.rows[i]->state);
    if (!has_ended)
        return change_job(jobs, verb, target);
    const Wafer__JobRow *row = known.rows[0];
    if (row->uid != getuid() || job_details(row)->is_allocation || job_details(row)->no_requeue)
        return slurm_fail(jobs->command,
                          "job %" PRIu64 " has ended, and only your own batch jobs without "
                          "--no-requeue can be requeued then" HINT "use 'wafer rerun'",
                          row->id);
    return submit_again(jobs->command, verb, target);
}

/* Whether the command names only the job that it runs in, by its id or as a task of its array. */
static bool names_own_job(const struct selection *jobs)
{
    const Wafer__Target *target = jobs->request->n_jobs == 1 ? jobs->request->jobs[0] : NULL;
    const char *id = getenv(target && target->has_index ? "SLURM_ARRAY_JOB_ID" : "SLURM_JOB_ID");
    const char *index = getenv("SLURM_ARRAY_TASK_ID");

    return target && id && target->job == strtoull(id, NULL, 10) &&
           (!target->has_index || (index && target->index == strtoul(index, NULL, 10)));
}

int changes_apply(struct selection *jobs, const char *verb, char **ids)
{
    int exit = *ids ? 0 : slurm_fail(jobs->command, "%s needs a job id", verb);
    /* A job that requeues itself is active, and must not lose time while it is being stopped. */
    bool may_have_ended = keyword_in(verb, "requeue requeuehold") && !getenv(BATCH_VARIABLE);

    for (; !exit && *ids; ids++)
        exit = selection_add(jobs, BY_JOB, strchr(*ids, '=') ? strchr(*ids, '=') + 1 : *ids);
    if (!exit && keyword_equal(verb, "requeue") && names_own_job(jobs) &&
        supervisor_is_alone(jobs->command))
        return supervisor_requeue()
                   ? 0
                   : slurm_fail(jobs->command, "the job cannot requeue itself: no controller is "
                                               "reachable, and its supervisor does not answer");
    for (size_t i = 0; !exit && i < jobs->request->n_jobs; i++)
        exit = (may_have_ended ? requeue_job : change_job)(jobs, verb, jobs->request->jobs[i]);
    return exit;
}

/* ---- update ---- */

struct update {
    struct strings sets;  /* assignments of `wafer update` that are the same for each job */
    char *limit_change;   /* "+10" or "-1:00:00" */
    const char *throttle; /* ArrayTaskThrottle */
    bool renames;
    Wafer__JobSpec *dependencies; /* only its `after`; NULL: they do not change */
};

static void update_donep(struct update *update)
{
    strings_done(&update->sets);
    free(update->limit_change);
    wafer__job_spec__free_unpacked(update->dependencies, NULL);
}

/* A bare number is minutes. */
static char *duration_of(const char *value)
{
    return text_format("%s%s", value, value[strspn(value, "0123456789")] ? "" : ":00");
}

/* The value of an assignment is YAML, so the text is quoted. */
static char *text_assignment(const char *key, const char *value)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    buffer_format(&text, "%s='", key);
    for (; *value; value++)
        buffer_format(&text, *value == '\'' ? "%c'" : "%c", *value);
    buffer_append_text(&text, "'");
    return buffer_text(&text);
}

/* The assignment of `wafer update`, or NULL. */
static char *assignment_of(const char *key, const char *value)
{
    owned(free) char *time = slurm_time_resolve(value), *duration = duration_of(value);

    if (keyword_equal(key, "timelimit"))
        return text_format("limit=%s", duration);
    if (keyword_equal(key, "comment"))
        return text_assignment("title", value);
    if (keyword_in(key, "jobname name"))
        return text_assignment("program.env.SLURM_JOB_NAME", value);
    if (keyword_equal(key, "account"))
        return text_assignment("project", value);
    if (keyword_equal(key, "qos"))
        return text_assignment("program.env." SCRIPT_QOS_VARIABLE, value);
    if (keyword_equal(key, "partition"))
        return text_assignment("queue", value);
    if (keyword_in(key, "reservation reservationname"))
        return text_assignment("reservation", value);
    if (keyword_in(key, "starttime eligibletime deadline") && time)
        return text_format("%s=%s", keyword_equal(key, "deadline") ? "deadline" : "begin", time);
    return NULL;
}

static bool read_dependencies(struct update *update, const char *value)
{
    static const char job[] = "{apiVersion: wafer/v1, kind: Job, name: j, program: {script: s}}";
    owned(free) char *list = slurm_dependencies_translate(value);
    owned(free) char *set = list ? text_format("after=%s", list) : NULL;
    struct bind_errors errors = { .count = 0 };

    wafer__job_spec__free_unpacked(TAKE(update->dependencies), NULL);
    if (set)
        job_spec_read(job, strlen(job), (const char *const[]){ set, NULL }, &update->dependencies,
                      &errors);
    bind_errors_done(&errors);
    return update->dependencies;
}

/* The signed value of TimeLimit=+10 or TimeLimit+=10, or NULL for any other word. */
static char *relative_limit(const char *word)
{
    size_t length = strlen("TimeLimit");

    if (strncasecmp(word, "TimeLimit", length) != 0)
        return NULL;
    const char *sign = word + length + (word[length] == '=');
    if (*sign != '+' && *sign != '-')
        return NULL;
    return text_format("%c%s", *sign, sign + 1 + (sign[1] == '='));
}

static int read_update(struct selection *jobs, char **words, struct update *ret)
{
    for (; *words; words++) {
        if (!ret->limit_change && (ret->limit_change = relative_limit(*words)))
            continue;
        char *value = *words;
        const char *key = strsep(&value, "=");
        bool is_job = keyword_in(key, "job jobid");
        if (!value && words[1]) /* Slurm also takes "KEY VALUE" */
            value = *++words;
        if (keyword_in(key, "node nodename"))
            return slurm_fail(jobs->command,
                              "updating a node is not supported; use 'wafer system drain %s "
                              "--reason TEXT' or 'wafer system undrain'",
                              value ?: "NODE");
        char *set = value ? assignment_of(key, value) : NULL;
        ret->renames |= keyword_in(key, "jobname name");
        if (set)
            strings_add(&ret->sets, set);
        else if (value && keyword_equal(key, "arraytaskthrottle"))
            ret->throttle = value;
        else if (value && is_job) {
            if (selection_add(jobs, BY_JOB, value))
                return EXIT_FAILURE;
        } else if (!value || !keyword_equal(key, "dependency") || !read_dependencies(ret, value))
            return slurm_fail(jobs->command, "updating %s%s%s is invalid or not supported", key,
                              value ? "=" : "", value ? value : "");
    }
    if (!jobs->request->n_jobs ||
        (!ret->sets.count && !ret->limit_change && !ret->throttle && !ret->dependencies))
        return slurm_fail(jobs->command, "update needs a JobId, and a value to change");
    return 0;
}

static int add_relative_limit(const struct selection *jobs, const Wafer__Target *target,
                              const char *change, struct strings *sets)
{
    owned(free) char *duration = duration_of(change + 1);
    owned(selection_done) struct selection known;
    struct diag diag;
    int64_t us;

    if (fetch_target(jobs, target, &known))
        return EXIT_FAILURE;
    if (duration_parse(duration, &us, &diag) < 0)
        return slurm_fail(jobs->command, "TimeLimit: %s", diag.text);
    if (known.count != 1 || !known.rows[0]->has_limit_s)
        return slurm_fail(jobs->command, "TimeLimit=%s needs one active job that has a time limit",
                          change);
    int64_t limit_s = known.rows[0]->limit_s + (*change == '+' ? us : -us) / SECOND_US;
    if (limit_s <= 0)
        return slurm_fail(jobs->command, "TimeLimit=%s leaves the job no time", change);
    strings_add(sets, text_format("limit=%" PRId64 "s", limit_s));
    return 0;
}

/* The limit on running tasks is part of the key `array`, so the job file is needed. 0 removes it.
 */
static int check_job_file(struct selection *jobs, const struct update *update,
                          Wafer__Target *target, struct strings *sets)
{
    owned(response_free) Wafer__Response *response = NULL;

    if (selection_show(jobs, target, &response))
        return EXIT_FAILURE;
    const Wafer__JobSpec *spec = response->show->spec;
    if (update->renames && !(spec && spec->program && spec->program->batch))
        return slurm_fail(jobs->command,
                          "JobName: job %" PRIu64 " is not a batch job that you may read",
                          target->job);
    if (!update->throttle)
        return 0;
    if (!spec || !spec->array)
        return slurm_fail(jobs->command,
                          "ArrayTaskThrottle: job %" PRIu64 " is not an array that you may read",
                          target->job);
    bool has_limit = strcmp(update->throttle, "0") != 0;
    owned(free) char *array = text_format("%.*s%s%s", (int)strcspn(spec->array, "%"), spec->array,
                                          has_limit ? "%" : "", has_limit ? update->throttle : "");
    strings_add(sets, text_assignment("array", array));
    return 0;
}

static int update_job(struct selection *jobs, const struct update *update, Wafer__Target *target)
{
    owned(strings_done) struct strings sets = { NULL, 0 };
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__UpdateRequest body = WAFER__UPDATE_REQUEST__INIT;
    Wafer__UpdateRequest__After after = WAFER__UPDATE_REQUEST__AFTER__INIT;

    for (size_t i = 0; i < update->sets.count; i++)
        strings_add_all(&sets, update->sets.items[i], NULL);
    if ((update->limit_change && add_relative_limit(jobs, target, update->limit_change, &sets)) ||
        ((update->throttle || update->renames) && check_job_file(jobs, update, target, &sets)))
        return EXIT_FAILURE;
    if (update->dependencies) {
        after.items = update->dependencies->after;
        after.n_items = update->dependencies->n_after;
        body.after = &after;
    }
    body.target = target;
    body.set = sets.items;
    body.n_set = sets.count;
    request.body_case = WAFER__REQUEST__BODY_UPDATE;
    request.update = &body;
    return selection_change(jobs, &request, false);
}

int changes_update(struct selection *jobs, char **words)
{
    owned(update_done) struct update update = { .renames = false };
    int exit = read_update(jobs, words, &update);

    for (size_t i = 0; !exit && i < jobs->request->n_jobs; i++)
        exit = update_job(jobs, &update, jobs->request->jobs[i]);
    return exit;
}
