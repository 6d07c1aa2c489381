#include "cli/spec/preflight.h"

#include <fnmatch.h>
#include <regex.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/options/message.h"
#include "cli/spec/code/approved_code.h"
#include "cli/spec/code/link_targets.h"
#include "cli/spec/model_files.h"
#include "cli/spec/private_env.h"
#include "model/data/confinement.h"
#include "model/job/program.h"
#include "model/message.h"
#include "model/program_resources.h"

/* As in `--model_name org/name`, `base_model: org/name` and `from_pretrained("org/name")`. */
#define HUB_MODEL                                                                                  \
    "(model(_id|_name|_name_or_path)?|from_pretrained)[\"' =:(]+"                                  \
    "(([a-z0-9][a-z0-9_.-]*)/[a-z0-9_.-]+)[\"' \n]"
enum { MATCH_NAME = 3, MATCH_OWNER, MATCHES };

/* The command line and the recorded code. The caller frees it. */
static char *job_text(const Wafer__JobSpec *spec)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < spec->program->n_command; i++)
        buffer_format(&text, "%s ", spec->program->command[i]);
    buffer_format(&text, "%s\n", spec->program->script ?: "");
    for (size_t i = 0; spec->code && i < spec->code->n_files; i++)
        buffer_format(&text, "%s\n", spec->code->files[i]->text ?: "");
    return buffer_text(&text);
}

static bool is_hidden(const char *path)
{
    return fnmatch("/@(tmp|run|dev/shm)/*", path, FNM_EXTMATCH) == 0;
}

static char *matched(const char *text, regmatch_t match)
{
    return text_copy_length(text + match.rm_so, (size_t)(match.rm_eo - match.rm_so));
}

/* Only the first name counts, because the command line overrides a default in the code. */
static void warn_of_model(const struct command *command, const Wafer__Program *program,
                          const char *text)
{
    regmatch_t found[MATCHES];
    regex_t pattern;

    if (regcomp(&pattern, HUB_MODEL, REG_EXTENDED | REG_ICASE) != 0)
        return;
    bool has_name = regexec(&pattern, text, MATCHES, found, 0) == 0;
    regfree(&pattern);
    if (!has_name)
        return;
    owned(free) char *name = matched(text, found[MATCH_NAME]);
    owned(free) char *owner = matched(text, found[MATCH_OWNER]);
    owned(free) char *local = text_format("%s/%s", program->workdir, owner);
    owned(free) char *cache = model_files_hub_cache(program);
    if (access(local, F_OK) == 0)
        return;
    if (is_hidden(cache))
        message_note(command, "warning: a confined job cannot see the model cache %s", cache);
    else if (!model_files_are_cached(cache, name))
        message_note(command,
                     "warning: %s is not in %s, and a confined job cannot add it; if it is a hub "
                     "model, first run: hf download %s",
                     name, cache, name);
}

static void warn_of_files(const struct command *command, const Wafer__JobSpec *spec)
{
    const Wafer__Program *program = spec->program;
    owned(free) char *text = job_text(spec);
    bool has_private_output = (spec->checkpoint && spec->checkpoint->dir) ||
                              strstr(text, "WAFER_CKPT_DIR") || strstr(text, "WAFER_OUTPUT_DIR");

    warn_of_model(command, program, text);
    if (program->snapshot)
        return;
    if (is_hidden(program->workdir))
        message_note(command, "warning: a confined job cannot see %s; add --snapshot",
                     program->workdir);
    else if (!has_private_output && strstr(text, "--out"))
        message_note(command,
                     "warning: a confined job cannot write to %s; write to ${WAFER_CKPT_DIR}, or "
                     "add --snapshot",
                     program->workdir);
}

/* A job with --export gets its variables, and a service never gets those of the shell. */
static void warn_of_variables(const struct command *command, const Wafer__Program *program,
                              const char *why)
{
    bool has_env_flag = command_has(command, FLAG_EXPORT) || command_has(command, FLAG_DOTENV);
    bool gets_variables = has_env_flag || program->env_file || program->batch;

    if (gets_variables || command->verb->group)
        return;
    owned(free) char *names = private_env_unrecorded(command, program);
    if (names)
        message_note(command,
                     "warning: the job %s, so it does not get these variables (use --env NAME): %s",
                     why, names);
}

void preflight_warn(const struct command *command, const Wafer__JobSpec *spec,
                    const Wafer__DataPlan *plan)
{
    if (!plan || !spec->program || !spec->program->workdir || command->ssh_host)
        return;
    if (plan->confined || plan->approvals_needed)
        warn_of_variables(command, spec->program,
                          plan->confined ? "is confined" : "needs an approval");
    if (plan->confined)
        warn_of_files(command, spec);
}

static bool is_from_shell(const struct command *command, const Wafer__Program *program,
                          const char *name)
{
    struct flag_values given = command_values(command, FLAG_ENV);
    const char *value = program_variable(program, name), *of_shell = getenv(name);
    owned(free) char *pattern = text_format("%s?(=*)", name);

    for (size_t i = 0; i < given.count; i++)
        if (fnmatch(pattern, given.items[i], FNM_EXTMATCH) == 0)
            return false;
    return value && of_shell && strcmp(value, of_shell) == 0;
}

/* The job file copies some variables from the shell. They would override the private caches. */
static void drop_shell_caches(const struct command *command, Wafer__Program *program,
                              const Wafer__DataPlan *plan)
{
    bool is_classified = plan->label->level >= WAFER__LABEL__LEVEL__confidential;

    for (const char *const *name = private_caches(plan->confined, is_classified); *name; name++)
        if (is_from_shell(command, program, *name))
            program_set_variable(program, *name, NULL);
}

int preflight_ask_plan(const struct command *command, Wafer__JobSpec *spec, Wafer__Response **ret)
{
    owned(connection_close) struct connection *connection = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__PlanRequest body = WAFER__PLAN_REQUEST__INIT;

    body.spec = spec;
    request.body_case = WAFER__REQUEST__BODY_PLAN;
    request.plan = &body;
    int exit = connection_open(command, &connection);
    if (!exit)
        exit = connection_send(connection, &request);
    return exit ? exit : connection_answer(connection, ret);
}

/* A target restricts the job to newer agents, so it is set only if the plan fails without. */
int preflight_link_targets(const struct command *command, Wafer__JobSpec *spec)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__CodeSnapshot *snapshot = spec->program ? spec->program->snapshot : NULL;

    while (snapshot && snapshot->n_link_targets > 0) /* those of an earlier job */
        wafer__key_value__free_unpacked(snapshot->link_targets[--snapshot->n_link_targets], NULL);
    if (!snapshot || !snapshot->n_links || !spec->data)
        return 0;
    int exit = preflight_ask_plan(command, spec, &response);
    const char *field =
        !exit && response->body_case == WAFER__RESPONSE__BODY_ERROR ? response->error->field : NULL;
    return field && strcmp(field, "program.snapshot.links") == 0 ? link_targets_set(command, spec)
                                                                 : exit;
}

int preflight_run(const struct command *command, Wafer__JobSpec *spec)
{
    owned(response_free) Wafer__Response *response = NULL;

    if (!spec->program)
        return 0;
    int exit = preflight_link_targets(command, spec);
    if (!exit && (spec->data || spec->resume))
        exit = preflight_ask_plan(command, spec, &response);
    if (exit)
        return exit;
    /* After an error, the submission gets the same one, and that is audited. */
    bool is_planned = response && response->body_case == WAFER__RESPONSE__BODY_PLAN;
    const Wafer__DataPlan *plan = is_planned ? response->plan->data : NULL;
    if (plan)
        drop_shell_caches(command, spec->program, plan);
    bool approves_code = plan && plan->approvals_needed;
    if (approves_code && !spec->code)
        spec->code = message_create(&wafer__code_spec__descriptor);
    if (approves_code || (spec->code && spec->code->n_files))
        exit = approved_code_record(command, spec);
    if (!exit && !command_has(command, FLAG_QUIET))
        preflight_warn(command, spec, plan);
    return exit;
}
