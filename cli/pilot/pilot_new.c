/* `wafer pilot new`: read a pilot file and register it. */
#include <string.h>

#include "base/keyword.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/pilot/pilot.h"
#include "cli/spec/code/linked_data.h"
#include "cli/spec/preflight.h"
#include "cli/spec/program_spec.h"
#include "cli/spec/spec.h"
#include "evaluation/serving.h"
#include "evaluation/statistics.h"
#include "evaluation/verdict.h"
#include "model/bind/bind_tree.h"
#include "model/job/job.h"
#include "model/job_name.h"
#include "model/message.h"

/* An inline job needs no header or name, because each run gets its own. */
static const char *const job_head[] = { "job.apiVersion=wafer/v1", "job.kind=Job",
                                        "job.name=pilot" };

struct pilot_file {
    Wafer__PilotSpec *spec;
    struct bind_places *places;
    struct bind_errors errors;
};

static void pilot_file_donep(struct pilot_file *file)
{
    wafer__pilot_spec__free_unpacked(file->spec, NULL);
    bind_places_free(file->places);
    bind_errors_done(&file->errors);
}

static bool has_only_head(const Wafer__JobSpec *job)
{
    Wafer__JobSpec head = WAFER__JOB_SPEC__INIT;

    head.apiversion = job->apiversion;
    head.kind = job->kind;
    head.name = job->name;
    return message_is_equal(&head.base, &job->base);
}

/* job_file is relative to the pilot file. */
static int read_job(const struct command *command, Wafer__PilotSpec *spec)
{
    const char *own = command->targets[0],
               *slash = *spec->job_file == '/' ? NULL : strrchr(own, '/');
    owned(free) char *path =
        text_format("%.*s%s", slash ? (int)(slash + 1 - own) : 0, own, spec->job_file);
    const char *targets[] = { path };
    struct command of_job = *command;

    of_job.targets = targets;
    of_job.repeated[FLAG_SET].count = 0;
    return spec_read(&of_job, &spec->job);
}

/* The file with the user's assignments, or NULL if it is not a mapping. */
static struct node *read_tree(const struct command *command, const struct buffer *text)
{
    struct flag_values sets = command_values(command, FLAG_SET);
    owned(node_free) struct node *root = NULL;
    struct bind_errors errors = { .count = 0 };
    int r = tree_parse((const char *)buffer_data(text), text->length, LIMIT_PILOT_BYTES, &root,
                       &errors);
    bool is_mapping = r == 0 && root->kind == NODE_MAPPING;

    for (size_t i = 0; is_mapping && i < sets.count; i++)
        tree_set(root, sets.items[i], &errors);
    bind_errors_done(&errors); /* parse() reports them */
    return is_mapping ? TAKE(root) : NULL;
}

/* `parent` may be NULL. */
static const struct node *child(const struct node *parent, const char *key)
{
    return parent && parent->kind == NODE_MAPPING ? node_find(parent, key) : NULL;
}

/* A job's fallback requires a pool, which in a pilot is the baseline's. Returns that assignment, or
 * NULL. */
static char *fallback_assignment(const struct node *root)
{
    const struct node *fallback = child(child(root, "job"), "fallback");
    const struct node *pool = child(child(root, "baseline"), "pool");

    if (!fallback || fallback->kind != NODE_MAPPING || child(fallback, "pool") || !pool ||
        !pool->text)
        return NULL;
    return text_format("job.fallback.pool=%s", pool->text);
}

/* The protocol has a metric other than a loss in quality.name. Returns that assignment, or NULL. */
static char *metric_assignment(const struct node *root)
{
    const struct node *node = child(child(root, "quality"), "metric");

    if (!node || !node->text || node_is_null(node) || !job_metric_is_valid(node->text) ||
        keyword_in(node->text, "loss eval_loss other"))
        return NULL;
    return text_format("quality.name='%s'", node->text);
}

/* An arm with a platform is external, and is named after it. Returns that assignment, or NULL. */
static char *pool_assignment(const struct node *root, const char *arm)
{
    const struct node *platform = child(child(root, arm), "platform");

    if (!platform || !platform->text || child(child(root, arm), "pool"))
        return NULL;
    return text_format("%s.pool=%s", arm, job_name_is_valid(platform->text) ? platform->text : arm);
}

enum { DEFAULTS_MAX = 6 };

/* A pilot without a pool submits no jobs, so it may omit the keys that limit them. One that
 * compares only serving also has no quality and thresholds; see pilot_trains(). */
static size_t add_defaults(const struct node *root, const char **sets)
{
    static const char *const defaults[][2] = { { "runs", "runs=1" },
                                               { "budget", "budget=0 EUR" },
                                               { "end", "end=now+365days" } };
    bool only_serves =
        child(root, "serving") && !child(root, "quality") && !child(root, "thresholds");
    bool is_external =
        child(child(root, "candidate"), "platform") && child(child(root, "baseline"), "platform");
    size_t count = 0;

    for (size_t i = 0; i < ELEMENTS(defaults); i++)
        if ((only_serves || is_external) && !child(root, defaults[i][0]))
            sets[count++] = defaults[i][1];
    if (!only_serves)
        return count;
    sets[count++] = "quality={target: 0, margin: 0}";
    sets[count++] = "thresholds={time_ratio: 0, cost_ratio: 0, error_rate: 0}";
    if (!child(child(root, "serving"), "cost_ratio"))
        sets[count++] = "serving.cost_ratio=1";
    return count;
}

static int parse(const struct command *command, struct pilot_file *file)
{
    struct flag_values own = command_values(command, FLAG_SET);
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    owned(free) const char **sets =
        memory_new((own.count + ELEMENTS(job_head) + DEFAULTS_MAX + 6) * sizeof(char *));
    ProtobufCMessage *message = NULL;
    int exit = spec_read_text(command, command->targets[0], &text);

    if (exit)
        return exit;
    for (size_t i = 0; i < own.count; i++)
        sets[i] = own.items[i];
    memcpy(sets + own.count, job_head, sizeof(job_head));
    size_t count = own.count + ELEMENTS(job_head);
    owned(node_free) struct node *root = read_tree(command, &text);
    owned(free) char *fallback = fallback_assignment(root);
    owned(free) char *metric = metric_assignment(root);
    owned(free) char *candidate = pool_assignment(root, "candidate");
    owned(free) char *baseline = pool_assignment(root, "baseline");
    count += add_defaults(root, sets + count);
    if (candidate)
        sets[count++] = candidate;
    if (baseline)
        sets[count++] = baseline;
    if (fallback)
        sets[count++] = fallback;
    if (metric) {
        sets[count++] = metric;
        sets[count] = "quality.metric=other";
    }
    if (bind_yaml_with(&wafer__pilot_spec__descriptor, (const char *)buffer_data(&text),
                       text.length, LIMIT_PILOT_BYTES, sets, &message, &file->places,
                       &file->errors) < 0) {
        message_bind(command, command->targets[0], &file->errors);
        if (child(root, "serving") && child(root, "thresholds") && !child(root, "quality"))
            message_note(command, "to compare only serving, remove thresholds, and set "
                                  "serving.latency_ratio and serving.cost_ratio instead");
        return EXIT_DATA;
    }
    file->spec = (Wafer__PilotSpec *)message;
    return 0;
}

int pilot_preflight(const struct command *command, const Wafer__PilotSpec *spec)
{
    const Wafer__PilotArm *arm = spec->candidate->platform ? spec->baseline : spec->candidate;
    char *queue = spec->job->queue;

    spec->job->queue = arm->pool;
    int exit = preflight_run(command, spec->job);
    spec->job->queue = queue;
    return exit;
}

static int complete(const struct command *command, struct pilot_file *file)
{
    const struct bind_report report = { file->places, &file->errors };
    const char *project = command_setting(command, SETTING_PROJECT)->value;
    Wafer__PilotSpec *spec = file->spec;
    int exit = 0;

    if (has_only_head(spec->job) && (spec->job_file || pilot_runs_jobs(spec)))
        wafer__job_spec__free_unpacked(TAKE(spec->job), NULL);
    if (spec->job && spec->job_file)
        bind_refuse(&report, "job_file", "set only one of job and job_file");
    else if (spec->job_file)
        exit = read_job(command, spec);
    if (exit)
        return exit;
    pilot_spec_check(&report, spec);
    if (file->errors.count || !spec->job)
        return message_bind(command, command->targets[0], &file->errors);
    if (!spec->job->project && project && *project)
        spec->job->project = text_copy(project);
    Wafer__Program *program = spec->job->program;
    if (command_has(command, FLAG_SNAPSHOT) && !program)
        return message_fail(command, EXIT_USAGE, "--snapshot: the pilot's job runs no program");
    if (command_has(command, FLAG_SNAPSHOT) && !program->snapshot)
        program->snapshot = message_create(&wafer__code_snapshot__descriptor);
    if (!spec->job_file)
        exit = program_spec_complete(command, spec->job);
    if (!exit && pilot_runs_jobs(spec))
        exit = linked_data_declare(command, spec->job);
    if (!exit && pilot_runs_jobs(spec)) { /* the code is recorded at the first run */
        Wafer__CodeSpec *code = spec->job->code ? MESSAGE_COPY(spec->job->code) : NULL;
        exit = pilot_preflight(command, spec);
        wafer__code_spec__free_unpacked(spec->job->code, NULL);
        spec->job->code = code;
    }
    return exit ? exit : program_spec_store_secrets(command, spec->job);
}

/* Say before any money is spent what would keep the pilot from passing. */
static void warn(const struct command *command, const Wafer__Pilot *pilot,
                 const Wafer__JobSpec *job)
{
    double limit = UNITS(pilot->spec->thresholds->error_rate);
    unsigned needed = (unsigned)fmax(binomial_size_needed(0, limit, LIMIT_PILOT_RUNS), 2);
    owned(free) char *program = job->program ? bind_json_text(&job->program->base, false) : NULL;

    if (!pilot->setting->classified)
        message_note(command,
                     "warning: the data is unclassified, so the verdict will be INVALID; set "
                     "data.class in the job, or have its inputs registered before the first run");
    else if (!pilot_is_classified(pilot))
        message_note(command, "warning: the data is unclassified, so the verdict will be at best "
                              "CONDITIONAL; set job.data.class");
    for (Wafer__PilotRun__Kind arm = RUN_KIND(candidate); arm <= RUN_KIND(baseline); arm++)
        if (pilot->spec->serving && pilot->spec->serving->cost_ratio &&
            !serving_has_price(pilot, arm))
            message_note(command,
                         "warning: the %s has no price, so the verdict will be at best EXTEND; "
                         "give it per_million_tokens, or a compute rate in costs",
                         pilot_kind_name(arm));
    if (pilot->spec->runs < needed && pilot_submits(pilot, RUN_KIND(candidate)))
        message_note(
            command,
            "warning: this pilot cannot pass; with error_rate %g it needs at least %u runs", limit,
            needed);
    if (program && !strstr(program, PILOT_SEED_VARIABLE))
        message_note(command,
                     "the command has no ${" PILOT_SEED_VARIABLE "}, so the program must read "
                     "its seed from that environment variable");
    if (program && (pilot->setting->candidate->simulated || pilot->setting->baseline->simulated))
        message_note(command,
                     "a pool without 'hardware: true' in waferd.yaml counts as simulated, so "
                     "its runs will not test time or cost; see 'wafer pilot import'");
}

int run_pilot_new(const struct command *command)
{
    owned(pilot_file_done) struct pilot_file file = { .spec = NULL };
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__PilotNewRequest body = WAFER__PILOT_NEW_REQUEST__INIT;
    int exit = noun_check_columns(command, &pilot_noun);

    if (!exit)
        exit = parse(command, &file);
    if (!exit)
        exit = complete(command, &file);
    request.body_case = WAFER__REQUEST__BODY_PILOT_NEW;
    request.pilot_new = &body;
    body.spec = file.spec;
    if (!exit)
        exit = connection_ask(command, &request, PILOTS, &response);
    if (exit || !response->pilots->n_items)
        return exit;
    warn(command, response->pilots->items[0], file.spec->job);
    pilot_print_result(command, response->pilots->items[0], "registered",
                       pilot_next_verb(response->pilots->items[0]));
    return 0;
}
