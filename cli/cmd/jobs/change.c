/* change — verbs that do one thing to each of several jobs. */
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/client/jobs/targets.h"
#include "cli/cmd/jobs/list.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/spec/spec.h"
#include "cli/text/user.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/noun.h"
#include "cli/view/output.h"
#include "model/job/job.h"
#include "model/message.h"

#define WINDOW 64 /* requests at a time, so that neither side has to keep many */

/* Ask for one job; the body lives as long as the call. */
typedef int (*send_fn)(const struct command *command, struct connection *connection,
                       Wafer__Target *target);

struct changes {
    const struct command *command;
    const struct targets *targets;
    Wafer__Response **responses; /* NULL: refused, and told */
    size_t count;
    int exit;
};

static void print_change(const struct command *command, const Wafer__Job *job, bool of_array)
{
    const char *state = job->has_state ? job_state_name(job->state) : "-";
    owned(free) char *subject = job_subject_text(job, of_array);
    owned(free) char *why = job_why_text(job);
    size_t length = strlen(state);
    /* CANCELLED is a state and a cause: said once. */
    bool is_told = strncmp(why, state, length) == 0 && (!why[length] || why[length] == ':');

    output_line(command, "%s%s: %s%s%s", subject, of_array ? ", first task" : "",
                is_told ? "" : state, *why && !is_told ? ": " : "", why);
}

/* Of cancel --dry-run: the job as it is. */
static void print_intention(const struct command *command, const Wafer__Job *job, bool of_array)
{
    bool runs = job->has_state && job_state_has_systems(job->state);
    owned(free) char *subject = job_subject_text(job, of_array);

    output_line(command, "%s would be cancelled: %s is %s%s", subject,
                of_array ? "the first task" : "it",
                job->has_state ? job_state_name(job->state) : "-",
                !runs                            ? ""
                : command_has(command, FLAG_NOW) ? ", and would not save a checkpoint"
                                                 : ", and may save a checkpoint first");
}

static bool print_list(const struct command *command, Wafer__Job **jobs, size_t count)
{
    Wafer__JobList list = WAFER__JOB_LIST__INIT;

    list.n_items = count;
    list.items = jobs;
    bool is_printed = noun_print_list(command, &job_noun, &list.base);
    free(list.schema);
    if (list.generated_at)
        wafer__time__free_unpacked(list.generated_at, NULL);
    return is_printed;
}

static void tell_change(const struct changes *changes, size_t target)
{
    const struct command *command = changes->command;
    Wafer__Job **jobs;
    size_t count = response_jobs(changes->responses[target], &jobs);

    for (size_t i = 0; i < count; i++)
        (command_has(command, FLAG_DRY_RUN) ? print_intention : print_change)(
            command, jobs[i], target_is_array(&changes->targets->items[target], jobs[i]));
}

static void print_changes(struct changes *changes)
{
    const struct command *command = changes->command;
    Wafer__Job **all = NULL;
    size_t count = 0, capacity = 0;

    for (size_t i = 0; i < changes->count; i++) {
        Wafer__Job **jobs;
        size_t more = changes->responses[i] ? response_jobs(changes->responses[i], &jobs) : 0;
        for (size_t j = 0; j < more; j++) {
            ARRAY_RESERVE(all, count, capacity);
            all[count++] = jobs[j];
            user_fill(jobs[j]);
        }
    }
    /* A script that cancels what it is given gets a list, however many that is. */
    bool is_one = command->verb->run == run_update && changes->count == 1 && count == 1 &&
                  !list_has_pattern(command);
    bool is_printed = is_one  ? noun_print_item(command, &job_noun, &all[0]->base, false)
                      : count ? print_list(command, all, count)
                              : true;
    for (size_t i = 0; i < changes->count && !is_printed && !command_has(command, FLAG_QUIET); i++)
        if (changes->responses[i])
            tell_change(changes, i);
    free(all);
}

static bool is_of_others(const Wafer__Response *response)
{
    return response && response->body_case == WAFER__RESPONSE__BODY_ERROR &&
           strcmp(response->error->code, "E_OTHERS") == 0;
}

/* Keep the answer to target `i`, or tell why there is none. */
static void take_answer(struct changes *changes, size_t i, Wafer__Response *response, bool asks)
{
    bool is_refused = response->body_case == WAFER__RESPONSE__BODY_ERROR;

    if (is_refused && !(asks && is_of_others(response))) {
        int exit = message_refused(changes->command, response->error);
        changes->exit = changes->exit ? changes->exit : exit;
    } else if (i < changes->count && !changes->responses[i]) {
        if (response->warning)
            message_note(changes->command, "warning: %s", response->warning);
        changes->responses[i] = response;
        return;
    }
    response_free(response);
}

/* Of targets `first` to `last`. Responses may come in any order; ids are given in order. */
static int change_window(struct changes *changes, struct connection *connection, size_t first,
                         size_t last, send_fn send, bool asks)
{
    for (size_t i = first; i < last; i++) {
        int exit = send(changes->command, connection, &changes->targets->items[i]);
        if (exit)
            return exit;
    }
    for (size_t i = first; i < last; i++) {
        Wafer__Response *response = NULL;
        int exit = connection_answer(connection, &response);
        if (exit)
            return exit;
        take_answer(changes, response->id - 1, response, asks);
    }
    return 0;
}

/* Jobs of others are left alone until somebody says that they are meant. */
static int change_others(struct changes *changes, struct connection *connection, send_fn send)
{
    size_t count = 0;

    for (size_t i = 0; i < changes->count; i++)
        count += is_of_others(changes->responses[i]);
    if (!count)
        return 0;
    owned(free) char *what = text_format("%zu job%s of other users", count, count == 1 ? "" : "s");
    bool is_meant = targets_ask(changes->command, what);
    for (size_t i = 0; i < changes->count; i++) {
        if (!is_of_others(changes->responses[i]))
            continue;
        response_free(changes->responses[i]);
        changes->responses[i] = NULL;
        if (!is_meant)
            continue;
        Wafer__Response *response = NULL;
        int exit = send(changes->command, connection, &changes->targets->items[i]);
        if (!exit)
            exit = connection_answer(connection, &response);
        if (exit)
            return exit;
        take_answer(changes, i, response, false);
    }
    return is_meant ? 0 : message_fail(changes->command, EXIT_INTERRUPTED, "%s: not changed", what);
}

/* `send_others`: for those that were refused because they are somebody else's; or NULL.
 * `or_lost_access`: a filter also selects the jobs that are held for lost access. */
static int change_jobs(const struct command *command, send_fn send, send_fn send_others,
                       bool or_lost_access)
{
    bool asks = send_others && targets_may_ask(command);
    owned(targets_done) struct targets targets = { .count = 0 };
    owned(connection_close) struct connection *connection = NULL;
    struct changes changes = { .command = command };
    int exit = noun_check_columns(command, &job_noun);

    if (!exit)
        exit = or_lost_access ? list_read_hold_targets(command, &targets)
                              : list_read_targets(command, false, &targets);
    if (!exit)
        exit = targets_confirm(command, targets.count);
    if (!exit)
        exit = connection_open(command, &connection);
    if (exit)
        return exit;

    changes.targets = &targets;
    changes.count = targets.count;
    changes.responses = memory_new(targets.count * sizeof(*changes.responses));
    for (size_t i = 0; i < targets.count && !exit; i += WINDOW) {
        size_t last = i + WINDOW < targets.count ? i + WINDOW : targets.count;
        exit = change_window(&changes, connection, i, last, send, asks);
    }
    if (!exit && asks)
        exit = change_others(&changes, connection, send_others);
    print_changes(&changes);
    for (size_t i = 0; i < changes.count; i++)
        if (changes.responses[i])
            response_free(changes.responses[i]);
    free(changes.responses);
    return exit ? exit : changes.exit;
}

/* ---- the verbs ------------------------------------------------------------------------------ */

static int send_cancel_of(const struct command *command, struct connection *connection,
                          Wafer__Target *target, bool own)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CancelRequest body = WAFER__CANCEL_REQUEST__INIT;
    Wafer__Duration grace = WAFER__DURATION__INIT;

    body.target = target;
    body.reason = (char *)command->values[FLAG_REASON];
    body.has_now = body.now = command_has(command, FLAG_NOW);
    body.has_dry_run = body.dry_run = command_has(command, FLAG_DRY_RUN);
    body.has_own = body.own = own;
    if (command_duration(command, FLAG_GRACE, &grace.us) == 0 && grace.us)
        body.grace = &grace;
    request.body_case = WAFER__REQUEST__BODY_CANCEL;
    request.cancel = &body;
    return connection_send(connection, &request);
}

static int send_cancel(const struct command *command, struct connection *connection,
                       Wafer__Target *target)
{
    return send_cancel_of(command, connection, target, !command_has(command, FLAG_YES));
}

static int send_cancel_of_others(const struct command *command, struct connection *connection,
                                 Wafer__Target *target)
{
    return send_cancel_of(command, connection, target, false);
}

static int send_hold(const struct command *command, struct connection *connection,
                     Wafer__Target *target)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__HoldRequest body = WAFER__HOLD_REQUEST__INIT;

    body.target = target;
    body.reason = (char *)command->values[FLAG_REASON];
    body.has_requeue = body.requeue = command_has(command, FLAG_HOLD);
    request.body_case = WAFER__REQUEST__BODY_HOLD;
    request.hold = &body;
    return connection_send(connection, &request);
}

static int send_release(const struct command *command, struct connection *connection,
                        Wafer__Target *target)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ReleaseRequest body = WAFER__RELEASE_REQUEST__INIT;

    body.target = target;
    body.reason = (char *)command->values[FLAG_REASON];
    body.save = (char *)command->values[FLAG_OWN_SAVE];
    request.body_case = WAFER__REQUEST__BODY_RELEASE;
    request.release = &body;
    return connection_send(connection, &request);
}

static int send_requeue(const struct command *command, struct connection *connection,
                        Wafer__Target *target)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__RequeueRequest body = WAFER__REQUEUE_REQUEST__INIT;

    body.target = target;
    body.reason = (char *)command->values[FLAG_REASON];
    request.body_case = WAFER__REQUEST__BODY_REQUEUE;
    request.requeue = &body;
    return connection_send(connection, &request);
}

static int send_update(const struct command *command, struct connection *connection,
                       Wafer__Target *target)
{
    struct flag_values sets = command_values(command, FLAG_SET);
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__UpdateRequest body = WAFER__UPDATE_REQUEST__INIT;
    Wafer__UpdateRequest__After after = WAFER__UPDATE_REQUEST__AFTER__INIT;
    Wafer__JobSpec *spec = message_create(&wafer__job_spec__descriptor);
    int exit = spec_read_after(command, spec);

    after.items = spec->after;
    after.n_items = spec->n_after;
    body.after = command_has(command, FLAG_AFTER) ? &after : NULL;
    body.target = target;
    owned(strings_done) struct strings resolved = { NULL, 0 };
    for (size_t i = 0; i < sets.count; i++)
        strings_add(&resolved, spec_resolve_assignment(sets.items[i]));
    body.set = resolved.items;
    body.n_set = resolved.count;
    body.has_if_version = command_has(command, FLAG_IF_VERSION);
    if (body.has_if_version)
        command_number(command, FLAG_IF_VERSION, UINT64_MAX, &body.if_version);
    request.body_case = WAFER__REQUEST__BODY_UPDATE;
    request.update = &body;
    if (!exit)
        exit = connection_send(connection, &request);
    wafer__job_spec__free_unpacked(spec, NULL);
    return exit;
}

int run_update(const struct command *command)
{
    uint64_t version;
    int exit = command_number(command, FLAG_IF_VERSION, UINT64_MAX, &version);

    if (!exit && !command_has(command, FLAG_SET) && !command_has(command, FLAG_AFTER))
        exit = message_fail(command, EXIT_USAGE,
                            "nothing to change" HINT "use --set KEY=VALUE or --after KIND:ID");
    return exit ? exit : change_jobs(command, send_update, NULL, false);
}

int run_cancel(const struct command *command)
{
    int64_t grace_us;
    int exit = command_duration(command, FLAG_GRACE, &grace_us);

    if (!exit && !command->target_count && !list_has_filter(command))
        exit = message_fail(command, EXIT_USAGE,
                            "an argument is missing" HINT "name the jobs, or use --name or --all");
    return exit ? exit : change_jobs(command, send_cancel, send_cancel_of_others, false);
}

/* Without --state, a pattern or a filter selects only the jobs in `states`, to which the change
 * applies. A hold also applies to a job that is held for lost access, since that hold can end. */
static int change_jobs_in(const struct command *command, const char *states, send_fn send)
{
    struct command chosen = *command;

    if (!command->target_count && !list_has_filter(command))
        return message_fail(command, EXIT_USAGE,
                            "an argument is missing" HINT
                            "name the jobs, or use a filter such as --project or --mine");
    bool implies_states =
        (list_has_pattern(command) || list_has_filter(command)) && !command_has(command, FLAG_STATE);
    if (implies_states)
        chosen.values[FLAG_STATE] = states;
    return change_jobs(&chosen, send, NULL, implies_states && send == send_hold);
}

int run_hold(const struct command *command)
{
    return change_jobs_in(command, "PENDING", send_hold);
}

int run_release(const struct command *command)
{
    /* After `requeue --hold`, a job is already held while it stops. */
    return change_jobs_in(command, "HELD,STOPPING", send_release);
}

int run_requeue(const struct command *command)
{
    if (command_has(command, FLAG_HOLD))
        return change_jobs_in(command, "PENDING,STARTING,RUNNING,STOPPING,SUSPENDED", send_hold);
    return change_jobs_in(command, "STARTING,RUNNING,SUSPENDED", send_requeue);
}
