#include "cli/cmd/jobs/list.h"

#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/client/accounts.h"
#include "cli/client/connection.h"
#include "cli/client/jobs/job_names.h"
#include "cli/client/list_pages.h"
#include "cli/client/list_watch.h"
#include "cli/client/jobs/replaced_runs.h"
#include "cli/cmd/in_place/comparison.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/text/user.h"
#include "cli/view/jobs/job_csv.h"
#include "cli/view/jobs/job_filter.h"
#include "cli/view/jobs/job_list.h"
#include "cli/view/jobs/job_text.h"
#include "model/job/job.h"
#include "model/message.h"
#include "net/unpack.h"

/* Of jobs whose names are all that is asked for: that many rows fit into one answer. */
#define NAMES_MAX 50000
/* If a name has more jobs, the first response gives only their number, and pages follow. */
#define FEW_NAMESAKES 100

/* "running,failed" */
static int read_states(const struct command *command, Wafer__ListRequest *body)
{
    const char *text = command->values[FLAG_STATE];
    const char *names[JOB_STATES + 1] = { NULL };

    if (!text)
        return 0;
    body->states = memory_new(JOB_STATES * sizeof(*body->states));
    owned(free) char *copy = text_copy(text);
    char *rest = copy;
    for (char *word; (word = strsep(&rest, ","));) {
        Wafer__Job__State state;
        if (job_state_parse(word, &state) < 0) {
            for (Wafer__Job__State i = 0; i < JOB_STATES; i++)
                names[i] = job_state_name(i);
            const char *nearest = bind_nearest(word, names);
            return message_fail(command, EXIT_USAGE, "--state: unknown state '%s'" HINT "%s%s",
                                word, nearest ? "did you mean " : "PENDING, RUNNING, FAILED ...",
                                nearest ? nearest : "");
        }
        if (body->n_states == JOB_STATES)
            return message_fail(command, EXIT_USAGE, "--state: specify each state only once");
        body->states[body->n_states++] = state;
        if (job_state_is_terminal(state))
            body->has_ended = body->ended = true;
    }
    return 0;
}

/* Add --user to the request, with every account that has had one of its names. Only the controller
 * knows these. `current`, unless it is NULL, gets only the account that each name means today. */
static int find_users(const struct command *command, struct connection *connection,
                      Wafer__ListRequest *body, struct uid_list *current)
{
    owned(free) char *names = text_copy(command->values[FLAG_OF_USERS]);
    struct uid_list all = { NULL, 0 };
    char *rest = names;
    int exit = 0;

    for (char *name; !exit && (name = strsep(&rest, ","));) {
        bool is_found;
        uint32_t uid;
        exit = connection_find_namesakes(connection, name, &is_found, &uid, &all);
        if (!exit && !is_found)
            exit = message_fail(command, EXIT_USAGE, "--user: unknown user '%s'", name);
        uid_list_add(&all, uid);
        if (current)
            uid_list_add(current, uid);
    }
    body->uids = all.items;
    body->n_uids = all.count;
    return exit;
}

static int read_filter(const struct command *command, Wafer__ListRequest *body,
                       struct job_filter *filter)
{
    int exit = read_states(command, body);

    if (!exit)
        exit = job_filter_read(command, filter, body);
    body->has_all_users = body->all_users =
        command_has(command, FLAG_ALL_USERS) || command_has(command, FLAG_OF_USERS);
    if (!exit && command_has(command, FLAG_MINE) && body->all_users)
        exit =
            message_fail(command, EXIT_USAGE, "--mine cannot be combined with --all-users or --user");
    if (command_has(command, FLAG_ALL) || command_has(command, FLAG_OLDER_THAN))
        body->has_ended = body->ended = true;
    body->queue = (char *)command->values[FLAG_IN_QUEUE];
    body->project = (char *)command->values[FLAG_OF_PROJECT];
    if (!exit && body->project && !*body->project)
        exit = message_fail(command, EXIT_USAGE, "--project: the name is empty");
    return exit;
}

static bool wants_csv(const struct command *command)
{
    const char *format = command->values[FLAG_USAGE_FORMAT];

    return format && strcmp(format, "csv") == 0;
}

static int print_jobs(const struct command *command, const struct job_filter *filter,
                      struct connection *connection, Wafer__Request *request, Wafer__JobList *jobs,
                      const Wafer__SystemList *systems)
{
    bool has_limit = job_filter_is_given(filter) || command_has(command, FLAG_COUNT);
    int exit = 0;

    for (size_t i = 0; i < jobs->n_items; i++)
        user_fill(jobs->items[i]);
    if (has_limit)
        exit = list_pages_complete(connection, request->list, filter, jobs);
    if (!exit)
        exit = list_order_check(command, &filter->order, jobs);
    if (!exit && wants_csv(command)) {
        job_csv_print(command, jobs);
        noun_tell_rest(command, jobs->n_items, jobs->total);
    } else if (!exit && !noun_print_list(command, &job_noun, &jobs->base)) {
        owned(comparison_done) struct comparison comparison = { .command = command };
        for (size_t i = 0; i < jobs->n_items; i++)
            comparison_check_job(&comparison, jobs->items[i]);
        job_list_print_all(command, jobs, systems);
    }
    return exit;
}

/* Each job is gone again before the next one is unpacked. */
static int print_rows(const struct command *command, const Wafer__JobRows *rows,
                      const Wafer__SystemList *systems)
{
    owned(job_list_free) struct job_list *list = job_list_new(command);
    owned(comparison_done) struct comparison comparison = { .command = command };
    ProtobufCBinaryData rest = rows->jobs, packed;
    struct diag diag = { .text = "invalid length" };
    size_t count = 0;
    int r;

    for (; (r = message_next_delimited(&rest, &packed)) > 0; count++) {
        Wafer__Job *job =
            (Wafer__Job *)net_unpack(&wafer__job__descriptor, packed.data, packed.len, &diag);
        if (!job)
            break;
        user_fill(job);
        comparison_check_job(&comparison, job);
        if (!noun_print_item(command, &job_noun, &job->base, true))
            job_list_add(list, job, rows->generated_at);
        wafer__job__free_unpacked(job, NULL);
    }
    if (r)
        return message_fail(command, EXIT_PROTOCOL, "the controller sent no list of jobs: %s",
                            diag.text);
    if (command_is_for_people(command))
        job_list_print(list, rows->total, systems);
    else
        noun_tell_rest(command, count, rows->total);
    return 0;
}

/* The last line of the table tells of systems too; both requests travel at once. */
static int list_once(const struct command *command, const struct job_filter *filter,
                     struct connection *connection, Wafer__Request *request)
{
    /* Never freed: the process ends with this list, and that gives its many pieces back at once. */
    static Wafer__Response *jobs, *systems;
    bool wants_systems = command_is_for_people(command);
    Wafer__Request system_request = WAFER__REQUEST__INIT;
    Wafer__SystemListRequest system_body = WAFER__SYSTEM_LIST_REQUEST__INIT;

    Wafer__ListRequest *list = request->list;
    bool is_names = command->format == FORMAT_NAME && !list->ended;
    bool needs_views = filter->order.is_given || job_filter_lists_newest(filter);

    list->has_brief = list->brief = (command->format == FORMAT_TABLE || is_names) && !needs_views;
    if (job_filter_is_given(filter))
        list->limit = filter->ended_before.is_given ? 0
                      : filter->order.is_given      ? LIST_PAGE_JOBS
                      : filter->name                ? FEW_NAMESAKES
                      : filter->limit == UINT64_MAX ? NAMES_MAX
                                                    : (uint32_t)filter->limit;
    /* Who takes names from here means to do something to all of them. */
    if (is_names && !list->has_limit) {
        list->has_limit = true;
        list->limit = NAMES_MAX;
    }
    Wafer__ListRequest adapted = list_pages_adapt(connection, list);
    Wafer__Request sent = *request;
    sent.list = &adapted;
    int exit = connection_send(connection, &sent);
    system_request.body_case = WAFER__REQUEST__BODY_SYSTEM_LIST;
    system_request.system_list = &system_body;
    if (!exit && wants_systems)
        exit = connection_send(connection, &system_request);
    if (!exit)
        exit = connection_receive(connection, &jobs);
    if (!exit && wants_systems)
        exit = connection_receive(connection, &systems);
    if (exit)
        return exit;
    if (systems && jobs->id == system_request.id) {
        Wafer__Response *other = jobs;
        jobs = systems;
        systems = other;
    }
    const Wafer__SystemList *of_systems =
        systems && systems->body_case == WAFER__RESPONSE__BODY_SYSTEMS ? systems->systems : NULL;
    if (jobs->body_case == WAFER__RESPONSE__BODY_ROWS)
        return print_rows(command, jobs->rows, of_systems);
    if (jobs->body_case != WAFER__RESPONSE__BODY_JOBS)
        return message_fail(command, EXIT_PROTOCOL, "the controller sent no list of jobs");
    return print_jobs(command, filter, connection, request, jobs->jobs, of_systems);
}

/* What the user's settings say of the table; -o says otherwise. */
static void choose_columns(struct command *command)
{
    const struct setting *output = command_setting(command, SETTING_OUTPUT);
    const struct setting *columns = command_setting(command, SETTING_LS_COLUMNS);

    if (!columns->value || command->format != FORMAT_TABLE || output->level <= columns->level)
        return;
    command->format = FORMAT_COLUMNS;
    command->columns = columns->value;
}

static int list_jobs(const struct command *command)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(job_filter_done) struct job_filter filter = { .label_count = 0 };
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ListRequest body = WAFER__LIST_REQUEST__INIT;
    int64_t interval_us;
    int exit = read_filter(command, &body, &filter);

    if (!exit)
        exit = noun_check_columns(command, &job_noun);
    if (!exit)
        exit = list_watch_interval(command, &interval_us);
    request.body_case = WAFER__REQUEST__BODY_LIST;
    request.list = &body;
    if (!exit)
        exit = connection_open(command, &connection);
    if (!exit)
        exit = find_users(command, connection, &body, NULL);
    if (!exit)
        job_filter_delegate(&filter, &body);
    if (!exit)
        exit = command_has(command, FLAG_WATCH)
                   ? list_watch(command, &filter, &connection, &request, interval_us)
                   : list_once(command, &filter, connection, &request);
    free(body.uids);
    free(body.states);
    return exit;
}

bool list_has_filter(const struct command *command)
{
    static const enum flag_id filters[] = { FLAG_NAMED, FLAG_LABEL, FLAG_SINCE, FLAG_STATE, FLAG_IN_QUEUE,
                                            FLAG_MINE, FLAG_ALL, FLAG_ALL_OWN, FLAG_ALL_USERS,
                                            FLAG_OF_USERS, FLAG_OF_PROJECT, FLAG_OLDER_THAN };

    for (size_t i = 0; i < ELEMENTS(filters); i++)
        if (command_has(command, filters[i]))
            return true;
    return false;
}

/* The jobs that a filter selects, unless it names their states. */
enum scope { ACTIVE, OR_LOST_ACCESS, ENDED_IF_NAMED, ACTIVE_AND_ENDED, ONLY_ENDED };

/* `ret` also has the jobs of earlier accounts with a name in --user; see find_users(). */
static int select_jobs(const struct command *command, enum scope scope, Wafer__JobList *ret,
                       struct uid_list *current)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(job_filter_done) struct job_filter filter = { .label_count = 0 };
    Wafer__ListRequest body = WAFER__LIST_REQUEST__INIT;
    int exit = read_filter(command, &body, &filter);

    if (scope >= ACTIVE_AND_ENDED ||
        (scope == ENDED_IF_NAMED && (filter.name || filter.label_count || filter.since.is_given)))
        SET(&body, ended, true);
    if (scope == OR_LOST_ACCESS)
        SET(&body, or_lost_access, true);
    job_filter_delegate(&filter, &body);
    if (!exit)
        exit = connection_open(command, &connection);
    if (!exit)
        exit = find_users(command, connection, &body, current);
    if (!exit)
        exit = list_pages_all(connection, &body, ret);
    free(body.uids);
    free(body.states);
    return exit;
}

static int read_targets(const struct command *command, enum scope scope, struct targets *ret)
{
    if (!list_has_filter(command))
        return targets_read(command, ret);
    if (command->target_count)
        return message_fail(command, EXIT_USAGE, "specify either jobs or filters, not both");
    Wafer__JobList *jobs = message_create(&wafer__job_list__descriptor);
    owned(buffer_done) struct buffer left = BUFFER_EMPTY;
    struct uid_list current = { NULL, 0 };
    int exit = select_jobs(command, scope, jobs, &current);
    if (!exit && scope == ENDED_IF_NAMED && command_has(command, FLAG_NAMED))
        exit = replaced_runs_omit(command, BY_SAME_ARGUMENTS, jobs, NULL);
    *ret = (struct targets){ .items = memory_new((jobs->n_items + 1) * sizeof(*ret->items)) };
    for (size_t i = jobs->n_items; i-- > 0;) {
        struct words *words = &ret->words;
        if (scope == ONLY_ENDED && !job_state_is_terminal(jobs->items[i]->state))
            continue;
        if (current.count && !uid_list_has(&current, jobs->items[i]->uid)) {
            buffer_format(&left, "%s%s (uid %u)", left.length ? ", " : "",
                          job_id_text(jobs->items[i]).text, jobs->items[i]->uid);
            continue;
        }
        ret->items[ret->count++] = target_of_job(jobs->items[i]);
        ARRAY_RESERVE(words->items, words->count, words->capacity);
        words->items[words->count++] = text_copy(job_id_text(jobs->items[i]).text);
    }
    owned(free) char *left_text = buffer_text(&left);
    if (*left_text)
        message_note(command, "warning: these jobs are left out, because they belong to another "
                     "account of the same name: %s; to include them, add that uid to --user", left_text);
    free(current.items);
    wafer__job_list__free_unpacked(jobs, NULL);
    if (exit || ret->count)
        return exit;
    const char *states = command->values[FLAG_STATE];
    bool omits_others = command_has(command, FLAG_OF_PROJECT) && !command_has(command, FLAG_MINE) &&
                        !command_has(command, FLAG_ALL_USERS) && !command_has(command, FLAG_OF_USERS);
    return message_fail(command, EXIT_NOTHING_MATCHED, "no job matches%s%s%s",
                        states ? " among those that are " : "", states ?: "",
                        omits_others ? HINT "add --all-users to include other users' jobs" : "");
}

bool list_has_pattern(const struct command *command)
{
    return command->target_count == 1 && job_names_is_pattern(command->targets[0]);
}

static int read_targets_or_pattern(const struct command *command, enum scope scope,
                                   struct targets *ret)
{
    struct command chosen = *command;

    /* The argument 'sweep*' is short for --name 'sweep*'. */
    if (list_has_pattern(command) && !command_has(command, FLAG_NAMED)) {
        chosen.values[FLAG_NAMED] = command->targets[0];
        chosen.target_count = 0;
    }
    return read_targets(&chosen, scope, ret);
}

int list_read_targets(const struct command *command, bool with_ended, struct targets *ret)
{
    return read_targets_or_pattern(command, with_ended ? ENDED_IF_NAMED : ACTIVE, ret);
}

int list_read_hold_targets(const struct command *command, struct targets *ret)
{
    return read_targets_or_pattern(command, OR_LOST_ACCESS, ret);
}

int list_read_deletion_targets(const struct command *command, bool only_ended, struct targets *ret)
{
    if (!command->target_count && !list_has_filter(command))
        return message_fail(command, EXIT_USAGE,
                            "no job was given" HINT "give an ID, or a filter such as --state SUCCEEDED");
    return read_targets(command, only_ended ? ONLY_ENDED : ACTIVE_AND_ENDED, ret);
}

int run_ls(const struct command *command)
{
    struct command chosen = *command;

    const char *format = command->values[FLAG_USAGE_FORMAT];
    if (wants_csv(command) && command_has(command, FLAG_WATCH))
        return message_fail(command, EXIT_USAGE, "--watch cannot be combined with CSV");
    if (wants_csv(command) || (format && strcmp(format, "json") == 0))
        chosen.format = FORMAT_JSON; /* both need every field of each job */
    else if (format && strcmp(format, "table") != 0)
        return message_fail(command, EXIT_USAGE,
                            "--format: unknown format '%s'" HINT "use table, json or csv", format);
    choose_columns(&chosen);
    return list_jobs(&chosen);
}
