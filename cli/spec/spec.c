#include "cli/spec/spec.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/hint.h"
#include "base/memory.h"
#include "batch/dependency_list.h"
#include "cli/client/connection.h"
#include "cli/client/jobs/dependencies.h"
#include "cli/client/jobs/job_names.h"
#include "cli/client/jobs/replaced_runs.h"
#include "cli/client/jobs/runs.h"
#include "cli/client/jobs/targets.h"
#include "cli/client/list_pages.h"
#include "cli/options/command.h"
#include "cli/options/message.h"
#include "cli/options/sbatch_words.h"
#include "cli/options/slurm_time.h"
#include "cli/spec/model_files.h"
#include "cli/spec/program_spec.h"
#include "cli/spec/resources/batch_spec.h"
#include "cli/spec/resources/exclusive.h"
#include "cli/spec/resources/gpu_request.h"
#include "cli/spec/resources/node_choice.h"
#include "cli/spec/resources/system_request.h"
#include "cli/text/user.h"
#include "io/files.h"
#include "model/bind/bind_spelling.h"
#include "model/job/job.h"
#include "model/limits.h"
#include "model/message.h"
#include "model/relative_time.h"

#define WRITER_TIMEOUT_MS 1000 /* of a pipe that is given as a job file */

static int read_all(const struct command *command, int fd, const char *name, struct buffer *ret)
{
    int r = files_read_rest(fd, LIMIT_JOB_FILE_BYTES, ret);

    if (r == -EFBIG)
        return message_fail(command, EXIT_DATA,
                            "'%s' is too large for a job file: more than %d bytes", name,
                            LIMIT_JOB_FILE_BYTES);
    if (r < 0)
        return message_fail(command, r == -EISDIR ? EXIT_NO_INPUT : EXIT_IO, "cannot read '%s': %s",
                            name, strerror(-r));
    return 0;
}

/* A pipe without a writer would keep us for ever; one that is about to come is waited for. */
static int open_job_file(const struct command *command, const char *path, int *ret,
                         bool *ret_is_pipe)
{
    owned(fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0)
        return message_fail(command, EXIT_NO_INPUT, "cannot open '%s': %s", path, strerror(errno));
    struct pollfd writer = { .fd = fd, .events = POLLIN };
    if (S_ISFIFO(st.st_mode))
        poll(&writer, 1, WRITER_TIMEOUT_MS);
    fcntl(fd, F_SETFL, 0); /* from here on reading waits for whoever writes, as any reader's does */
    *ret = fd_take(&fd);
    *ret_is_pipe = S_ISFIFO(st.st_mode);
    return 0;
}

int spec_read_text(const struct command *command, const char *path, struct buffer *ret)
{
    if (strcmp(path, "-") == 0)
        return read_all(command, STDIN_FILENO, "standard input", ret);

    owned(fd_close) int fd = -1;
    bool is_pipe = false;
    int exit = open_job_file(command, path, &fd, &is_pipe);
    if (!exit)
        exit = read_all(command, fd, path, ret);
    if (!exit && is_pipe && !ret->length)
        exit = message_fail(command, EXIT_NO_INPUT, "'%s' is an empty pipe", path);
    return exit;
}

/* What flags without a value set. Input cannot be repeated, and a person at a prompt is no hang. */
static const struct {
    enum flag_id flag;
    const char *assignment;
} implied[] = {
    { FLAG_SNAPSHOT, "program.snapshot.bytes=0" },
    { FLAG_STDIN, "program.interactive=true" },
    { FLAG_STDIN, "retry.never=[PROGRAM]" },
    { FLAG_PTY, "program.interactive=true" },
    { FLAG_PTY, "retry.never=[PROGRAM]" },
    { FLAG_PTY, "program.hang_timeout=unlimited" },
    { FLAG_WAIT_BACKGROUND, "program.wait_background=true" },
};

enum { SET_SYSTEMS = FLAGS, SET_SYSTEMS_MIN, SET_AFTER, SET_DATA, SETS };

struct sets {
    char *made[SETS]; /* what the flags stand for, before the user's own */
    const char **all;
};

static void sets_done(struct sets *sets)
{
    for (size_t i = 0; i < ELEMENTS(sets->made); i++)
        free(sets->made[i]);
    free(sets->all);
}

static inline void sets_donep(struct sets *sets)
{
    sets_done(sets);
}

/* "4": that many; "2..4": four, and no fewer than two */
static int set_systems(const struct command *command, char **ret_count, char **ret_min)
{
    const char *text = command->values[FLAG_SYSTEMS];
    const char *dots = text ? strstr(text, "..") : NULL;

    if (!text)
        return 0;
    if (!dots && *text)
        dots = strchr(text + 1, '-'); /* as in sbatch --nodes=2-4 */
    const char *count = dots ? dots + (*dots == '.' ? 2 : 1) : text;
    if (dots == text || (dots && !*count))
        return message_fail(
            command, EXIT_USAGE,
            "--systems: invalid value '%s'; use a number or range, such as 4 or 2..4", text);
    *ret_count = text_format("systems.count=%s", count);
    if (dots)
        *ret_min = text_format("systems.min=%.*s", (int)(dots - text), text);
    return 0;
}

/* A dependency that is already met adds nothing, and a job may have only a few. */
static bool is_met(const char *kind, const Wafer__Job *job)
{
    return strcmp(kind, "afterany") == 0
               ? job_state_is_terminal(job->state)
               : strcmp(kind, "afterok") == 0 && job->state == WAFER__JOB__STATE__SUCCEEDED;
}

/* Wait for the success of `jobs`, except for the failed runs that later ones have replaced. */
static int add_latest_runs(const struct command *command, Wafer__JobList *jobs, struct buffer *list)
{
    owned(job_items_free) Wafer__JobList *omitted = job_items_new();
    int exit = replaced_runs_omit(command, BY_SAME_ARGUMENTS, jobs, omitted);

    if (exit)
        return exit;
    Wafer__JobSpec *spec = message_create(&wafer__job_spec__descriptor);
    dependency_on_matches(command, jobs, omitted, spec);
    for (size_t i = 0; i < spec->n_after; i++) {
        const Wafer__Dependency *after = spec->after[i];
        buffer_format(list, "{%s: %s},", after->afterok ? "afterok" : "afterany",
                      after->afterok ?: after->afterany);
    }
    wafer__job_spec__free_unpacked(spec, NULL);
    return 0;
}

/* `job` is an ID, a name, or a pattern for all of the user's jobs with such a name. */
static int add_dependency(const struct command *command, const char *kind, const char *job,
                          struct buffer *list)
{
    if (!job_names_is_pattern(job)) {
        buffer_format(list, "{%s: %s},", kind, job);
        return 0;
    }
    owned(job_items_free) Wafer__JobList *jobs = job_items_new();
    int exit = job_names_select(command, job, jobs);
    uint64_t previous = 0;

    /* A request with --key must be the same each time. */
    if (!exit && strcmp(kind, "afterok") == 0 && !command_has(command, FLAG_KEY))
        return add_latest_runs(command, jobs, list);
    for (size_t i = 0; !exit && i < jobs->n_items; i++) {
        uint64_t id = run_submission(jobs->items[i]);
        if (id == previous || is_met(kind, jobs->items[i]))
            continue;
        buffer_format(list, "{%s: %" PRIu64 "},", kind, id);
        previous = id;
    }
    return exit;
}

static int add_after(const struct command *command, const char *text, struct buffer *list)
{
    /* Only Slurm's form has alternatives and delays, as in afterok:7?after:8+10. */
    owned(free) char *slurms = strncmp(text, "after", strlen("after")) == 0 && strpbrk(text, "?+")
                                   ? slurm_dependencies_translate(text)
                                   : NULL;

    if (slurms) {
        buffer_format(list, "%.*s", (int)strlen(slurms) - 2, slurms + 1);
        return 0;
    }
    for (const char *p = text; *p;) {
        size_t length = strcspn(p, ","), kind = strcspn(p, ":,");
        if (length == strlen("singleton") && strncmp(p, "singleton", length) == 0)
            buffer_append_text(list, "{singleton: true},");
        else if (kind == length && kind && strncmp(p, "after", strlen("after")) != 0) {
            owned(free) char *job = text_copy_length(p, length);
            int exit = add_dependency(command, "afterok", job, list);
            if (exit)
                return exit;
        } else if (kind == 0 || kind + 1 >= length)
            return message_fail(
                command, EXIT_USAGE,
                "--after: invalid dependency '%.*s'; use KIND:ID, such as afterok:7", (int)length,
                p);
        bool is_start = strncmp(p, "after:", 6) == 0; /* Slurm's name for afterstart */
        owned(free) char *name = text_format("%.*s%s", (int)kind, p, is_start ? "start" : "");
        for (const char *id = p + kind; *id == ':'; id += 1 + strcspn(id + 1, ":,")) {
            owned(free) char *job = text_copy_length(id + 1, strcspn(id + 1, ":,"));
            int exit = add_dependency(command, name, job, list);
            if (exit)
                return exit;
        }
        p += length + (p[length] == ',');
    }
    return 0;
}

/* "afterok:7,afterany:8_3", and those of each --after more, as the list that a job file has. */
static int set_after(const struct command *command, char **ret)
{
    struct flag_values afters = command_values(command, FLAG_AFTER);
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;

    if (!afters.count)
        return 0;
    buffer_append_text(&list, "after=[");
    for (size_t i = 0; i < afters.count; i++) {
        int exit = add_after(command, afters.items[i], &list);
        if (exit)
            return exit;
    }
    buffer_append_text(&list, "]");
    *ret = buffer_text(&list);
    return 0;
}

static void append_quoted(struct buffer *text, const char *value)
{
    buffer_append_text(text, "\"");
    for (const char *at = value; *at; at++)
        buffer_format(text, strchr("\"\\\n\r", *at) ? "\\x%02x" : "%c", *at);
    buffer_append_text(text, "\"");
}

/* KEY=["a", "b"], with each string between `before` and `after`. NULL without values. */
static char *list_assignment(const char *key, struct flag_values values, const char *before,
                             const char *after)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    if (!values.count)
        return NULL;
    buffer_format(&text, "%s=[", key);
    for (size_t i = 0; i < values.count; i++) {
        buffer_append_text(&text, before);
        append_quoted(&text, values.items[i]);
        buffer_format(&text, "%s%s", after, i + 1 < values.count ? ", " : "]");
    }
    return buffer_text(&text);
}

/* 22:00 or tomorrow, as a timestamp. NULL for what a job file accepts, and for a bare number. */
static char *resolve_local_time(const char *text)
{
    bool is_local = strncmp(text, "now", 3) != 0 && text[strspn(text, "0123456789")];

    return is_local ? slurm_time_resolve(text) : NULL;
}

/* The error of a job file cannot name the local forms, which only a flag takes. It does explain
 * what is wrong with a time that starts like one of its own. */
static int check_time_flag(const struct command *command, enum flag_id flag)
{
    const char *text = command->values[flag];
    owned(free) char *time = text ? resolve_local_time(text) : NULL;

    if (!text || !*text || time || strncasecmp(text, "now", 3) == 0 ||
        (strspn(text, "0123456789") == 4 && text[4] == '-'))
        return 0;
    return message_fail(command, EXIT_DATA,
                        "--%s: '%.100s' is not a time" HINT
                        "use a form like 22:00, tomorrow, now+1hour or 2026-02-01T08:00",
                        flags[flag].name, text);
}

/* NULL if the flag is absent or sets no key. As in Slurm, a bare number for --mem is MiB. */
static char *flag_assignment(const struct command *command, enum flag_id flag)
{
    const char *key = flags[flag].key, *value = command->values[flag];
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    if (!key || !value || (flag == FLAG_RANKS_PER_SYSTEM && gpu_request_is_per_gpu(command)) ||
        (flag == FLAG_MEM && strcmp(value, "0") == 0))
        return NULL;
    if (flags[flag].repeats)
        return list_assignment(key, command_values(command, flag), "", "");
    owned(free) char *time =
        flag == FLAG_BEGIN || flag == FLAG_DEADLINE ? resolve_local_time(value) : NULL;
    buffer_format(&text, "%s=", key);
    if (flags[flag].is_text)
        append_quoted(&text, value);
    else
        buffer_append_text(&text, time ? time : value);
    if (flag == FLAG_MEM && *value && !value[strspn(value, "0123456789")])
        buffer_append_text(&text, "M");
    return buffer_text(&text);
}

/* `wafer run` has no job file that could give the count beside another key of `systems`. */
static bool needs_system_count(const struct command *command)
{
    struct flag_values sets = command_values(command, FLAG_SET);

    for (size_t i = 0; command_runs_program(command) && i < sets.count; i++)
        if (strncmp(sets.items[i], "systems.", strlen("systems.")) == 0)
            return !command_has(command, FLAG_SYSTEMS);
    return false;
}

static void warn_of_spellings(const struct command *command, const char *path,
                              const struct buffer *text)
{
    owned(node_free) struct node *root = NULL;
    struct bind_errors errors = { .count = 0 };
    owned(buffer_done) struct buffer warnings = BUFFER_EMPTY;

    if (tree_parse((const char *)buffer_data(text), text->length, LIMIT_JOB_FILE_BYTES, &root,
                   &errors) == 0)
        spelling_warn(root, path, &warnings);
    bind_errors_done(&errors);
    owned(free) char *lines = buffer_text(&warnings);
    for (char *rest = lines, *line; (line = strsep(&rest, "\n")) && *line;)
        message_note(command, "warning: %s", line);
}

/* Check "retention.logs=24M" or "retention={logs: 24M}" as if a job file had it. */
static void warn_of_retention(const struct command *command, const char *assignment)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    const char *value = strchr(assignment, '=');

    if (!value || strncmp(assignment, "retention", strlen("retention")) != 0)
        return;
    const char *key = assignment + strlen("retention");
    if (*key == '.')
        buffer_format(&text, "retention: {%.*s: %s}", (int)(value - key - 1), key + 1, value + 1);
    else
        buffer_format(&text, "retention: %s", value + 1);
    warn_of_spellings(command, "command line", &text);
}

static int sets_make(const struct command *command, struct sets *ret)
{
    struct flag_values sets = command_values(command, FLAG_SET);
    owned(free) char *origin = text_copy(command->values[FLAG_INIT_FROM]);
    struct command resolved = *command;
    size_t count = 0;
    int failed = checkpoint_reference_resolve(command, &origin);

    if (failed || (failed = check_time_flag(command, FLAG_BEGIN)) ||
        (failed = check_time_flag(command, FLAG_DEADLINE)))
        return failed;
    resolved.values[FLAG_INIT_FROM] = origin;
    for (enum flag_id flag = 0; flag < FLAGS; flag++)
        ret->made[flag] = flag_assignment(&resolved, flag);
    ret->made[SET_DATA] =
        list_assignment("data.inputs", command_values(command, FLAG_DATA), "{id: ", "}");
    int exit = set_systems(command, &ret->made[SET_SYSTEMS], &ret->made[SET_SYSTEMS_MIN]);
    if (needs_system_count(command))
        ret->made[SET_SYSTEMS] = text_copy("systems.count=1");
    if (!exit)
        exit = set_after(command, &ret->made[SET_AFTER]);
    if (exit)
        return exit;

    ret->all =
        memory_new((ELEMENTS(implied) + ELEMENTS(ret->made) + sets.count + 2) * sizeof(*ret->all));
    count++; /* the first place is for an adapter */
    for (size_t i = 0; i < ELEMENTS(ret->made); i++)
        if (ret->made[i])
            ret->all[count++] = ret->made[i];
    for (size_t i = 0; i < ELEMENTS(implied); i++)
        if (command_has(command, implied[i].flag))
            ret->all[count++] = implied[i].assignment;
    for (size_t i = 0; i < sets.count; i++) {
        ret->all[count++] = sets.items[i];
        warn_of_retention(command, sets.items[i]);
    }
    return 0;
}

static void fill_default(char **field, const struct setting *setting)
{
    if (!*field)
        *field = text_copy(setting->value);
}

/* What neither the job file nor a flag says, but the user's settings do. */
static void fill_defaults(const struct command *command, Wafer__JobSpec *spec)
{
    fill_default(&spec->queue, command_setting(command, SETTING_QUEUE));
    fill_default(&spec->project, command_setting(command, SETTING_PROJECT));
}

/* The client resolves now+1h, so that a request that it sends again is identical. */
static int resolve_times(const struct command *command, Wafer__JobSpec *spec)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__QueueListRequest body = WAFER__QUEUE_LIST_REQUEST__INIT;

    if (!time_is_relative(spec->begin) && !time_is_relative(spec->deadline))
        return 0;
    request.body_case = WAFER__REQUEST__BODY_QUEUE_LIST;
    request.queue_list = &body;
    int exit = connection_ask(command, &request, BIT(WAFER__RESPONSE__BODY_QUEUES), &response);
    if (exit || !response->queues->generated_at)
        return exit;
    time_resolve(spec->begin, response->queues->generated_at->us);
    time_resolve(spec->deadline, response->queues->generated_at->us);
    return 0;
}

/* The controller takes only IDs. */
static int resolve_dependencies(const struct command *command, Wafer__JobSpec *spec)
{
    owned(other_tasks_done) struct other_tasks others = { .count = 0 };
    int exit = 0;

    for (size_t i = 0; !exit && i < spec->n_after; i++)
        exit = dependency_resolve(command, spec->after[i], &others);
    return exit ?: other_tasks_await(command, &others, spec);
}

/* bind_set() checks these too. */
static void fill_required_keys(Wafer__JobSpec *spec)
{
    spec->apiversion = text_copy("wafer/v1");
    spec->kind = text_copy("Job");
    spec->name = text_copy("flags");
}

int spec_read_times(const struct command *command, Wafer__JobSpec *spec)
{
    static const enum flag_id time_flags[] = { FLAG_BEGIN, FLAG_DEADLINE };
    int exit = 0;

    fill_required_keys(spec);
    for (size_t i = 0; !exit && i < ELEMENTS(time_flags); i++) {
        struct bind_errors errors = { .count = 0 };
        owned(free) char *assignment = flag_assignment(command, time_flags[i]);
        exit = check_time_flag(command, time_flags[i]);
        if (!exit && assignment && bind_set(&spec->base, assignment, &errors) < 0)
            exit = message_bind(command, "command line", &errors);
        bind_errors_done(&errors);
    }
    return exit;
}

char *spec_resolve_assignment(const char *assignment)
{
    size_t length = strcspn(assignment, "=");
    owned(free) char *key = text_copy_length(assignment, length);
    bool is_time =
        assignment[length] && (strcmp(key, "begin") == 0 || strcmp(key, "deadline") == 0);
    owned(free) char *time = is_time ? resolve_local_time(assignment + length + 1) : NULL;

    return time ? text_format("%s=%s", key, time) : text_copy(assignment);
}

int spec_read_after(const struct command *command, Wafer__JobSpec *spec)
{
    struct flag_values afters = command_values(command, FLAG_AFTER);
    struct bind_errors errors = { .count = 0 };
    owned(free) char *assignment = NULL;
    bool is_none = afters.count == 1 && strcmp(afters.items[0], "none") == 0;
    int exit = is_none ? 0 : set_after(command, &assignment);

    fill_required_keys(spec);
    if (assignment && bind_set(&spec->base, assignment, &errors) < 0)
        exit = message_bind(command, "--after", &errors);
    bind_errors_done(&errors);
    return exit ? exit : resolve_dependencies(command, spec);
}

int spec_translate(const struct command *command, Wafer__JobSpec **ret, struct import_notes *notes)
{
    const char *wrapped = command->values[FLAG_WRAP];
    owned(free) char *made = wrapped                         ? batch_spec_wrap(wrapped)
                             : command_runs_program(command) ? program_spec_text(command)
                                                             : text_copy(command->job_text);
    const char *path = wrapped ? WRAPPED_NAME : made ? "command line" : command->targets[0];
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    owned(sets_done) struct sets sets = { .all = NULL };
    owned(model_files_done) struct model_files files = { .path = NULL };
    struct bind_errors errors = { .count = 0 };
    int exit = sets_make(command, &sets);

    if (made)
        buffer_append_text(&text, made);
    else if (!exit)
        exit = model_files_read(command, path, &files, notes, &text);
    if (exit)
        return exit;
    sets.all[0] = files.adapter;
    sbatch_words_apply(command, &notes->sbatch);
    notes->sbatch.resolve_time = slurm_time_resolve;
    const char *source = files.path ? files.path : path;
    if (import_read((const char *)buffer_data(&text), text.length, files.adapter ? path : source,
                    sets.all + !files.adapter, ret, notes, &errors) < 0)
        exit = message_bind(command, strcmp(source, "-") == 0 ? "stdin" : source, &errors);
    else if (notes->format == IMPORT_JOB_FILE)
        warn_of_spellings(command, path, &text);
    bind_errors_done(&errors);
    return exit;
}

/* Frees the spec after an error. */
static int complete(const struct command *given, struct import_notes *notes, Wafer__JobSpec **ret)
{
    owned(free) char *queue = batch_spec_required_queue(given, &notes->sbatch);
    struct command with_queue = *given;
    const struct command *command = &with_queue;
    owned(node_choice_done) struct node_choice nodes = { .systems = NULL };
    owned(system_request_done) struct system_request request = { .systems = NULL };
    int exit;

    if (queue) {
        with_queue.values[FLAG_QUEUE] = queue;
        free((*ret)->queue);
        (*ret)->queue = text_copy(queue);
    }
    gpu_request_follow_sync(command, *ret);
    if ((exit = resolve_dependencies(command, *ret)) ||
        (exit = batch_spec_complete(command, *ret)) ||
        (exit = system_request_read(command, *ret, &request)) ||
        (exit = node_choice_read(command, &notes->sbatch, *ret, &nodes)) ||
        (exit = gpu_request_resolve(command, &nodes, *ret)) ||
        (exit = program_spec_complete(command, *ret)) || (exit = resolve_times(command, *ret)))
        wafer__job_spec__free_unpacked(TAKE(*ret), NULL);
    else
        fill_defaults(command, *ret);
    if (!exit && ((exit = batch_spec_judge_options(command, notes, *ret)) ||
                  (exit = node_choice_apply(command, &nodes, *ret)) ||
                  (exit = system_request_apply(command, &request, *ret)) ||
                  (exit = exclusive_take_gpus(command, *ret))))
        wafer__job_spec__free_unpacked(TAKE(*ret), NULL);
    return exit;
}

int spec_change(const struct command *command, Wafer__JobSpec *spec)
{
    owned(sets_done) struct sets sets = { .all = NULL };
    struct bind_errors errors = { .count = 0 };
    int exit = sets_make(command, &sets);

    for (size_t i = 1; !exit && sets.all[i]; i++)
        if (bind_set(&spec->base, sets.all[i], &errors) < 0)
            exit = message_bind(command, "command line", &errors);
    if (!exit && spec->program)
        exit = program_spec_change(command, spec);
    if (!exit && job_spec_check(spec, NULL, &errors) < 0)
        exit = message_bind(command, "command line", &errors);
    bind_errors_done(&errors);
    return exit;
}

static int read_adjusted(const struct command *command, spec_adjust_fn *adjust,
                         Wafer__JobSpec **ret, struct import_notes *notes)
{
    if (!command_runs_program(command))
        batch_spec_expect_native(command, &notes->sbatch);
    int exit = spec_translate(command, ret, notes);
    if (!exit && adjust)
        adjust(command, *ret);
    return exit ? exit : complete(command, notes, ret);
}

int spec_read_with_notes(const struct command *command, Wafer__JobSpec **ret,
                         struct import_notes *notes)
{
    return read_adjusted(command, NULL, ret, notes);
}

int spec_read_script(const struct command *command, const char *name, const struct buffer *text,
                     spec_adjust_fn *adjust, Wafer__JobSpec **ret, struct import_notes *notes)
{
    owned(sets_done) struct sets sets = { .all = NULL };
    struct bind_errors errors = { .count = 0 };
    int exit = sets_make(command, &sets);

    notes->sbatch.resolve_time = slurm_time_resolve;
    batch_spec_expect_native(command, &notes->sbatch);
    if (!exit && import_read((const char *)buffer_data(text), text->length, name, sets.all + 1, ret,
                             notes, &errors) < 0)
        exit = message_bind(command, name, &errors);
    bind_errors_done(&errors);
    if (!exit)
        adjust(command, *ret);
    return exit ? exit : complete(command, notes, ret);
}

void spec_print_notes(const struct command *command, const struct import_notes *notes,
                      bool with_assumed)
{
    for (size_t i = 0; with_assumed && i < notes->n_assumed; i++)
        message_note(command, "assumed %s", notes->assumed[i]);
    for (size_t i = 0; i < notes->n_skipped; i++)
        message_note(command, "not translated: %s", notes->skipped[i]);
}

int spec_read_adjusted(const struct command *command, spec_adjust_fn *adjust, Wafer__JobSpec **ret)
{
    owned(import_notes_done) struct import_notes notes = { .n_assumed = 0 };
    int exit = read_adjusted(command, adjust, ret, &notes);

    if (exit)
        return exit;
    spec_print_notes(command, &notes, true);
    if (!(*ret)->program &&
        (notes.format == IMPORT_HUGGING_FACE || notes.format == IMPORT_MODELZOO))
        message_note(command, "the job is simulated, and trains no model; to train one, give its "
                              "command to 'wafer run'");
    return 0;
}

int spec_read(const struct command *command, Wafer__JobSpec **ret)
{
    return spec_read_adjusted(command, NULL, ret);
}
