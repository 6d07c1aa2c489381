/* diff — what differs between two jobs: in what was asked for, and in what came of it. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/decimal.h"
#include "base/hint.h"
#include "base/login_mask.h"
#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/client/jobs/targets.h"
#include "cli/cmd/jobs/changed_lines.h"
#include "cli/cmd/jobs/code_diff.h"
#include "cli/cmd/jobs/env_diff.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/spec/private_env_cleanup.h"
#include "cli/spec/secret_mask.h"
#include "cli/text/units.h"
#include "cli/view/output.h"
#include "model/bind/bind.h"
#include "model/files/data_state.h"
#include "model/message.h"
#include "model/program_resources.h"
#include "model/rerun_labels.h"

#define SECTIONS    (WAFER__DIFFERENCE__SECTION__code + 1)
#define SCRIPT_PATH "spec.program.script"

/* One value of a job. */
struct leaf {
    Wafer__Difference__Section section;
    char *path, *text;
    bool is_secret;
};

struct leaves {
    struct leaf *items;
    size_t count, capacity;
    Wafer__Response *shown; /* the job */
};

static void leaves_donep(struct leaves *leaves)
{
    for (size_t i = 0; i < leaves->count; i++) {
        free(leaves->items[i].path);
        free(leaves->items[i].text);
    }
    free(leaves->items);
    response_free(leaves->shown);
}

static void add(struct leaves *leaves, Wafer__Difference__Section section, char *path,
                const char *text)
{
    ARRAY_RESERVE(leaves->items, leaves->count, leaves->capacity);
    leaves->items[leaves->count++] = (struct leaf){ section, path, text_copy(text), false };
}

static const char *after(const char *text, const char *prefix)
{
    size_t length = strlen(prefix);

    return strncmp(text, prefix, length) == 0 ? text + length : NULL;
}

static void add_variable(void *userdata, const char *name, const char *value, bool is_secret)
{
    struct leaves *leaves = userdata;

    add(leaves, WAFER__DIFFERENCE__SECTION__env,
        name ? text_format("env.%s", name) : text_copy("env"), value);
    leaves->items[leaves->count - 1].is_secret =
        is_secret || (name && secret_mask_hides(name, strlen(name)));
}

/* The section env has the variables themselves. */
static bool refers_to_variables(const char *path, const char *text)
{
    return strcmp(path, "program.env." ENVIRONMENT_FILE_VARIABLE) == 0 ||
           strcmp(path, "program.env." ENVIRONMENT_NAMES_VARIABLE) == 0 ||
           (strcmp(path, "program.env_file") == 0 && strstr(text, SUBMITTED));
}

/* Such as the word after --api-key in a command, or fallback.program.env.HF_TOKEN. */
static bool is_secret_of_spec(const struct leaves *leaves, const char *path, const char *text)
{
    const char *before = leaves->count ? leaves->items[leaves->count - 1].text : "";
    const char *variable = strstr(path, ".env.");

    if (variable)
        return secret_mask_hides(variable + strlen(".env."), strlen(variable + strlen(".env.")));
    return strchr(path, '[') && after(before, "--") && !strchr(before, '=') && !after(text, "--") &&
           secret_mask_hides(before, strlen(before));
}

static void add_of_spec(void *userdata, const char *path, const char *text)
{
    struct leaves *leaves = userdata;
    bool is_secret = is_secret_of_spec(leaves, path, text);
    const char *rest;

    if (((rest = after(path, "labels.")) && label_is_of_rerun(rest)) ||
        refers_to_variables(path, text))
        return;
    if (after(path, "data."))
        add(userdata, WAFER__DIFFERENCE__SECTION__data, text_copy(path), text);
    else if ((rest = after(path, "program.env.")))
        add(userdata, WAFER__DIFFERENCE__SECTION__env, text_format("env.%s", rest), text);
    else
        add(userdata, WAFER__DIFFERENCE__SECTION__spec, text_format("spec.%s", path), text);
    leaves->items[leaves->count - 1].is_secret = is_secret;
}

/* Whether the job's progress or result has a value with this name, as it has `loss`. */
static bool is_measured(const char *name)
{
    return protobuf_c_message_descriptor_get_field_by_name(&wafer__job__progress__descriptor, name) ||
           protobuf_c_message_descriptor_get_field_by_name(&wafer__job__result__descriptor, name);
}

/* Of the job as people see it only what came of it: when it ran and who it is always differ. */
static void add_of_job(void *userdata, const char *path, const char *text)
{
    static const char *const whole[] = { "attempt",    "state",    "cause", "total_run_s",
                                         "steps_lost", "platform", "pool" };
    const char *rest = after(path, "progress.");

    if (!rest)
        rest = after(path, "result.");
    if (!rest && after(path, "metrics.") && !is_measured(after(path, "metrics.")))
        rest = after(path, "metrics.");
    if (after(path, "cost."))
        add(userdata, WAFER__DIFFERENCE__SECTION__cost, text_copy(path), text);
    else if (rest)
        add(userdata, WAFER__DIFFERENCE__SECTION__metrics, text_format("metrics.%s", rest), text);
    for (size_t i = 0; i < ELEMENTS(whole); i++)
        if (strcmp(path, whole[i]) == 0)
            add(userdata, WAFER__DIFFERENCE__SECTION__metrics, text_format("metrics.%s", path),
                text);
}

static int by_path(const void *a, const void *b)
{
    const struct leaf *one = a, *other = b;

    if (one->section != other->section)
        return one->section < other->section ? -1 : 1;
    return strcmp(one->path, other->path);
}

/* ---- the comparison ---- */

static char *shown_text(const struct leaf *leaf)
{
    if (!leaf)
        return NULL;
    return leaf->is_secret ? text_copy(LOGIN_PLACEHOLDER) : secret_mask(leaf->text);
}

static void compare(const struct leaf *a, const struct leaf *b, bool all,
                    Wafer__DifferenceList *ret)
{
    const struct leaf *either = a ? a : b;
    bool equal = a && b && strcmp(a->text, b->text) == 0;

    if (equal)
        ret->equal++;
    else
        ret->different++;
    if (equal && !all)
        return;
    Wafer__Difference *difference = message_create(&wafer__difference__descriptor);
    MESSAGE_APPEND(ret, items, difference);
    difference->section = either->section;
    difference->path = text_copy(either->path);
    difference->a = shown_text(a);
    difference->b = shown_text(b);
    difference->equal = equal;
}

/* `only` -1: every section. A batch script is code, and also a part of the job file. */
static bool is_selected(const struct leaf *leaf, int only)
{
    return only < 0 || (int)leaf->section == only ||
           (only == WAFER__DIFFERENCE__SECTION__code && strcmp(leaf->path, SCRIPT_PATH) == 0);
}

static void compare_all(struct leaves *a, struct leaves *b, int only, bool all,
                        Wafer__DifferenceList *ret)
{
    size_t i = 0, j = 0;

    if (a->count > 1)
        qsort(a->items, a->count, sizeof(*a->items), by_path);
    if (b->count > 1)
        qsort(b->items, b->count, sizeof(*b->items), by_path);
    while (i < a->count || j < b->count) {
        const struct leaf *one = i < a->count ? &a->items[i] : NULL;
        const struct leaf *other = j < b->count ? &b->items[j] : NULL;
        int order = !one ? 1 : !other ? -1 : by_path(one, other);

        i += order <= 0;
        j += order >= 0;
        if (!is_selected(order <= 0 ? one : other, only))
            continue;
        compare(order <= 0 ? one : NULL, order >= 0 ? other : NULL, all, ret);
    }
}

/* ---- how it is shown ---- */

/* What a number became, beside both; "" where there is nothing to say. */
static char *change_text(const Wafer__Difference *difference)
{
    int64_t a_micro, b_micro;
    bool measured = difference->section == WAFER__DIFFERENCE__SECTION__metrics ||
                    difference->section == WAFER__DIFFERENCE__SECTION__cost;

    if (!measured || difference->equal || !difference->a || !difference->b ||
        decimal_parse(difference->a, &a_micro, NULL) < 0 ||
        decimal_parse(difference->b, &b_micro, NULL) < 0 || a_micro <= 0)
        return text_copy("");
    return text_format("  (%+.1f%%)", ((double)b_micro / (double)a_micro - 1) * 100);
}

static void print_file(const struct command *command, const Wafer__DifferenceList *list,
                       const Wafer__Difference *file)
{
    if (!file->a || !file->b)
        output_line(command, "%s  only in job %" PRIu64, file->path, file->a ? list->a : list->b);
    else
        output_line(command, "%s  changed", file->path);
    changed_lines_print(command, file->lines, file->n_lines);
    if (file->omitted)
        output_line(command, "    (not shown: %s)", file->omitted);
}

static void print_lines(const struct command *command, const Wafer__DifferenceList *list)
{
    for (size_t i = 0; i < list->n_items; i++) {
        const Wafer__Difference *difference = list->items[i];
        owned(free) char *change = change_text(difference);
        const char *a = difference->a ? difference->a : "-", *b = difference->b;

        if (difference->equal)
            output_line(command, "%s  %s", difference->path, a);
        else if (difference->section == WAFER__DIFFERENCE__SECTION__code || difference->n_lines)
            print_file(command, list, difference);
        else
            output_line(command, "%s  %s %s %s%s", difference->path, a,
                        command->out.is_utf8 ? "\u2192" : "->", b ? b : "-", change);
    }
    for (size_t i = 0; i < list->n_not_compared; i++)
        output_line(command, "code  not compared: %s", list->not_compared[i]);
    if (command_has(command, FLAG_EQUAL))
        output_line(command, "different: %" PRIu64 ", equal: %" PRIu64, list->different,
                    list->equal);
    else
        output_line(command, "different: %" PRIu64 ", equal: %" PRIu64 " (--all shows them)",
                    list->different, list->equal);
}

static const char *section_name(Wafer__Difference__Section section)
{
    return protobuf_c_enum_descriptor_get_value(&wafer__difference__section__descriptor,
                                                (int)section)
        ->name;
}

static void print_plain(const struct command *command, const Wafer__DifferenceList *list)
{
    for (size_t i = 0; i < list->n_not_compared; i++)
        message_note(command, "code not compared: %s", list->not_compared[i]);
    for (size_t i = 0; i < list->n_items; i++) {
        const Wafer__Difference *difference = list->items[i];
        struct record record = { 0 };

        output_text(&record, section_name(difference->section));
        output_text(&record, difference->path);
        output_text(&record, difference->a);
        output_text(&record, difference->b);
        output_text(&record, difference->equal ? "yes" : "no");
        output_end(&record);
    }
}

/* ---- the verb ---- */

static int read_only(const struct command *command, int *ret)
{
    const char *name = command->values[FLAG_ONLY];

    *ret = -1;
    for (int i = 0; name && i < (int)SECTIONS; i++)
        if (strcmp(name, section_name((Wafer__Difference__Section)i)) == 0)
            *ret = i;
    if (name && *ret < 0)
        return message_fail(
            command, EXIT_USAGE,
            "--only: unknown section '%s'" HINT "use spec, data, env, code, metrics or cost", name);
    return 0;
}

static bool is_of_file(int section)
{
    return section == WAFER__DIFFERENCE__SECTION__spec ||
           section == WAFER__DIFFERENCE__SECTION__data ||
           section == WAFER__DIFFERENCE__SECTION__env ||
           section == WAFER__DIFFERENCE__SECTION__code;
}

/* Nothing of it would look like a job file without anything in it. */
static void drop_file(struct leaves *leaves)
{
    size_t kept = 0;

    for (size_t i = 0; i < leaves->count; i++) {
        struct leaf *leaf = &leaves->items[i];
        if (is_of_file((int)leaf->section)) {
            free(leaf->path);
            free(leaf->text);
        } else {
            leaves->items[kept++] = *leaf;
        }
    }
    leaves->count = kept;
}

/* `ret_has_file`: the caller may see the job file too. */
static int collect(const struct command *command, struct connection *connection, const char *text,
                   struct leaves *ret, uint64_t *ret_job, bool *ret_has_file)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Target target;
    int exit = target_read(command, text, &target);

    if (exit)
        return exit;
    exit = connection_show(connection, &target, &response);
    if (exit)
        return exit;
    *ret_has_file = response->show->spec;
    if (response->show->spec)
        bind_leaves(&response->show->spec->base, add_of_spec, ret);
    bind_leaves(&response->show->job->base, add_of_job, ret);
    *ret_job = response->show->job->id;
    ret->shown = TAKE(response);
    return 0;
}

static const char *script_of(const struct leaves *leaves)
{
    const Wafer__Program *program = leaves->shown->show->spec->program;

    return program ? program->script : NULL;
}

static void compare_code(const struct command *command, const struct leaves *a,
                         const struct leaves *b, int only, Wafer__DifferenceList *list)
{
    for (size_t i = 0; i < list->n_items && script_of(a) && script_of(b); i++)
        if (strcmp(list->items[i]->path, SCRIPT_PATH) == 0 && !list->items[i]->equal)
            code_diff_scripts(script_of(a), script_of(b), list->items[i]);
    if (only < 0 || only == WAFER__DIFFERENCE__SECTION__code)
        code_diff(command, a->shown->show, b->shown->show, list);
}

static Wafer__Response *ask_report(const struct command *command, const struct leaves *leaves)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ReportRequest body = WAFER__REPORT_REQUEST__INIT;
    Wafer__Target target = target_of_job(leaves->shown->show->job);
    Wafer__Response *response = NULL;

    body.target = &target;
    request.body_case = WAFER__REQUEST__BODY_REPORT;
    request.report = &body;
    connection_try(command, &request, BODY_BIT(WAFER__RESPONSE__BODY_REPORT), &response);
    return response;
}

static void add_of_state(struct leaves *leaves, const Wafer__DataState *state, bool with_fingerprint)
{
    const Wafer__Difference__Section section = WAFER__DIFFERENCE__SECTION__data;

    if (with_fingerprint)
        add(leaves, section, text_format("datasets.%s.fingerprint", state->dataset),
            state->fingerprint);
    add(leaves, section, text_format("datasets.%s.files", state->dataset),
        units_digits(state->files).text);
    add(leaves, section, text_format("datasets.%s.bytes", state->dataset),
        units_digits(state->bytes).text);
}

/* The states are those of each job's latest attempt. */
static void compare_dataset(const struct command *command, struct leaves *both[2],
                            const Wafer__Provenance__Dataset *datasets[2])
{
    const Wafer__DataState *last[2];

    for (size_t i = 0; i < 2; i++) {
        size_t count = datasets[i]->n_states;
        last[i] = count ? datasets[i]->states[count - 1] : NULL;
        bool has_several = false;
        for (size_t n = 0; n < count; n++)
            has_several |= data_states_compare(datasets[i]->states[n], last[i]) == DATA_CHANGED;
        if (has_several)
            message_note(command,
                         "job %" PRIu64 " has seen several states of dataset %s, and only the last "
                         "is compared",
                         both[i]->shown->show->job->id, datasets[i]->name);
    }
    enum data_relation relation = data_states_compare(last[0], last[1]);
    if (relation == DATA_UNKNOWN && (last[0] || last[1]))
        message_note(command, "dataset %s is not compared, because a job has no complete fingerprint",
                     datasets[0]->name);
    if (relation == DATA_UNKNOWN)
        return;
    bool has_one_place =
        relation == DATA_SAME || strcmp(last[0]->pool ?: "", last[1]->pool ?: "") == 0;
    /* A new copy of the same data has other times, so they alone do not make the jobs differ. */
    bool is_uncertain = relation != DATA_SAME && last[0]->files == last[1]->files &&
                        last[0]->bytes == last[1]->bytes;
    if (!has_one_place)
        message_note(command,
                     "dataset %s was read in two pools, so only its numbers of files and bytes are "
                     "compared",
                     datasets[0]->name);
    else if (is_uncertain)
        message_note(command,
                     "warning: the contents of dataset %s may differ: it has the same numbers of "
                     "files and bytes in both jobs, but another fingerprint",
                     datasets[0]->name);
    for (size_t i = 0; i < 2; i++)
        add_of_state(both[i], last[i], has_one_place && !is_uncertain);
}

/* Add the states of the datasets that both jobs derive from. */
static void collect_data(const struct command *command, struct leaves *a, struct leaves *b)
{
    if (!a->shown->show->job->n_datasets || !b->shown->show->job->n_datasets)
        return;
    owned(response_free) Wafer__Response *of_a = ask_report(command, a);
    owned(response_free) Wafer__Response *of_b = ask_report(command, b);
    const Wafer__Provenance *one = of_a ? of_a->report->provenance : NULL;
    const Wafer__Provenance *other = of_b ? of_b->report->provenance : NULL;

    for (size_t i = 0; one && other && i < one->n_datasets; i++)
        for (size_t j = 0; j < other->n_datasets; j++)
            if (strcmp(one->datasets[i]->name, other->datasets[j]->name) == 0)
                compare_dataset(command, (struct leaves *[]){ a, b },
                                (const Wafer__Provenance__Dataset *[]){ one->datasets[i],
                                                                        other->datasets[j] });
}

static void print(const struct command *command, const Wafer__DifferenceList *list)
{
    if (command->format == FORMAT_PLAIN)
        print_plain(command, list);
    else if (!output_document(command, &list->base) && !command_has(command, FLAG_QUIET))
        print_lines(command, list);
}

/* Two jobs that have not started have run no code that could differ. */
static int exit_status(const struct leaves *a, const struct leaves *b, int only,
                       const Wafer__DifferenceList *list)
{
    bool needs_code = only >= 0 || a->shown->show->job->started_at || b->shown->show->job->started_at;

    if (list->different)
        return EXIT_DIFFERENT;
    return list->n_not_compared && needs_code ? EXIT_NOTHING_MATCHED : 0;
}

int run_diff(const struct command *command)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(leaves_done) struct leaves a = { .count = 0 }, b = { .count = 0 };
    Wafer__DifferenceList *list = NULL;
    bool has_file[2];
    int only;
    int exit = output_check_document(command);

    if (!exit)
        exit = read_only(command, &only);
    if (!exit)
        exit = connection_open(command, &connection);
    if (exit)
        return exit;
    list = NEW(Wafer__DifferenceList);
    wafer__difference_list__init(list);
    list->schema = text_copy("wafer.diff/v1");
    list->has_a = list->has_b = list->has_different = list->has_equal = true;
    exit = collect(command, connection, command->targets[0], &a, &list->a, &has_file[0]);
    if (!exit)
        exit = collect(command, connection, command->targets[1], &b, &list->b, &has_file[1]);
    if (!exit && !(has_file[0] && has_file[1])) {
        const char *hidden = command->targets[has_file[0] ? 1 : 0];
        if (is_of_file(only))
            exit = message_fail(command, EXIT_DENIED, "you may not see the job file of %s", hidden);
        else if (only < 0)
            message_note(command, "you may not see the job file of %s: job files are not compared",
                         hidden);
        drop_file(&a);
        drop_file(&b);
    }
    if (!exit && has_file[0] && has_file[1] &&
        (only < 0 || only == WAFER__DIFFERENCE__SECTION__env))
        env_diff_collect(command, (const Wafer__ShowResponse *[]){ a.shown->show, b.shown->show },
                         add_variable, (void *[]){ &a, &b });
    if (!exit && (only < 0 || only == WAFER__DIFFERENCE__SECTION__data))
        collect_data(command, &a, &b);
    if (!exit) {
        compare_all(&a, &b, only, command_has(command, FLAG_EQUAL), list);
        if (has_file[0] && has_file[1])
            compare_code(command, &a, &b, only, list);
        print(command, list);
        exit = exit_status(&a, &b, only, list);
    }
    wafer__difference_list__free_unpacked(list, NULL);
    return exit;
}
