#include "model/job/program.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/memory.h"
#include "model/bind/bind.h"
#include "model/code_snapshot.h"
#include "model/image/image.h"
#include "model/limits.h"
#include "model/trainer/framework.h"

bool variable_name_is_valid(const char *name, size_t length)
{
    static const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_0123456789";

    return length > 0 && length <= LIMIT_KEY_BYTES && strspn(name, allowed) >= length &&
           !(name[0] >= '0' && name[0] <= '9');
}

bool env_name_is_valid(const char *name)
{
    return variable_name_is_valid(name, strlen(name)) ||
           (fnmatch("BASH_FUNC_?*%%", name, 0) == 0 && !strpbrk(name, "= \t\n") &&
            strlen(name) <= LIMIT_KEY_BYTES);
}

static void check_variables(const struct bind_report *report, const Wafer__Program *program)
{
    for (size_t i = 0; i < program->n_env; i++)
        if (!env_name_is_valid(program->env[i]->key))
            bind_refuse(report, "program.env",
                        "\"%.80s\" is not a variable name (letters, digits and _)",
                        program->env[i]->key);
    if (program->n_secrets > LIMIT_SECRETS) {
        bind_refuse(report, "program.secrets", "%zu secrets exceed the limit of %d",
                    program->n_secrets, LIMIT_SECRETS);
        return;
    }
    for (size_t i = 0; i < program->n_secrets; i++) {
        const char *name = program->secrets[i];
        /* The entry is not quoted: it may be the secret itself. */
        if (!variable_name_is_valid(name, strlen(name)))
            bind_refuse(report, "program.secrets",
                        "entry %zu is not a variable name; list names only, never values", i + 1);
        for (size_t j = 0; j < program->n_env; j++)
            if (strcmp(program->env[j]->key, name) == 0)
                bind_refuse(report, "program.env", "%s is a secret; remove it from env", name);
    }
}

static void check_limits(const struct bind_report *report, const Wafer__JobSpec *spec)
{
    const Wafer__Program *program = spec->program;
    uint64_t each = program->has_ranks_per_system ? program->ranks_per_system : 1;
    uint64_t ranks = each * (spec->systems ? spec->systems->count : 1);

    if (each == 0 || ranks > LIMIT_RANKS)
        bind_refuse(report, "program.ranks_per_system",
                    "the job would have %" PRIu64 " ranks; it must have 1 to %d", ranks,
                    LIMIT_RANKS);
    else if (each > LIMIT_HOST_RANKS)
        bind_refuse(report, "program.ranks_per_system", "one host may have at most %d ranks",
                    LIMIT_HOST_RANKS);
    if (program->has_cpus_per_task &&
        (!program->cpus_per_task || program->cpus_per_task > UINT16_MAX))
        bind_refuse(report, "program.cpus_per_task", "must be from 1 to %d", UINT16_MAX);
    const Wafer__Decimal *fraction = program->gpu_fraction;
    if (fraction && (fraction->micro < 1000000 / LIMIT_SHARERS || fraction->micro >= 1000000))
        bind_refuse(report, "program.gpu_fraction", "must be at least 0.125 and less than 1");
    else if (fraction && spec->systems && spec->systems->count != 1)
        bind_refuse(report, "program.gpu_fraction", "a job with a fraction has exactly one system");
    if (program->steps && program->steps->value == 0)
        bind_refuse(report, "program.steps", "must be at least 1");
    if (program->max_log && program->max_log->bytes > LIMIT_LOG_BYTES)
        bind_refuse(report, "program.max_log", "exceeds the limit of 4G");
}

static bool is_parallel(const char *array)
{
    const char *limit = strchr(array, '%');

    return strpbrk(array, "-,") && !(limit && strcmp(limit, "%1") == 0);
}

static bool mentions(char *const *words, size_t count, const char *text)
{
    for (size_t i = 0; i < count; i++)
        if (strstr(words[i], text))
            return true;
    return false;
}

/* Whether the tasks of an array would all be given the newest save of any of them. */
static bool tasks_share_saves(const Wafer__JobSpec *spec)
{
    const Wafer__CheckpointSpec *checkpoint = spec->checkpoint;
    char *directory = checkpoint->output_dir;

    if (!directory || !spec->program || !spec->array || !is_parallel(spec->array))
        return false;
    return mentions(spec->program->resume_args, spec->program->n_resume_args,
                    "WAFER_RESUME_FROM") &&
           !strchr(directory, '$') && !mentions(checkpoint->saves, checkpoint->n_saves, "$");
}

static void check_checkpoint(const struct bind_report *report, const Wafer__JobSpec *spec)
{
    const Wafer__CheckpointSpec *checkpoint = spec->checkpoint;
    const struct {
        const char *field;
        bool is_set;
    } keys[] = {
        { "checkpoint.dir", checkpoint->dir },
        { "checkpoint.restore", checkpoint->has_restore },
        { "checkpoint.output_dir", checkpoint->output_dir },
        { "checkpoint.format", checkpoint->has_format },
        { "checkpoint.marker", checkpoint->marker },
        { "checkpoint.saves", checkpoint->n_saves > 0 },
        { "checkpoint.max_interval", checkpoint->max_interval },
    };

    for (size_t i = 0; i < ELEMENTS(keys) && !spec->program; i++)
        if (keys[i].is_set)
            bind_refuse(report, keys[i].field, "applies only to a job with a program");
    if (checkpoint->marker && (!*checkpoint->marker || strchr(checkpoint->marker, '/')))
        bind_refuse(report, "checkpoint.marker", "must be a file name, such as .metadata");
    for (size_t i = 0; i < checkpoint->n_saves; i++)
        if (!*checkpoint->saves[i] || strstr(checkpoint->saves[i], "../"))
            bind_refuse(report, "checkpoint.saves",
                        "'%s' must be a pattern within the output directory, such as step-*.pt",
                        checkpoint->saves[i]);
    if (tasks_share_saves(spec))
        bind_refuse(report, "checkpoint.output_dir",
                    "the tasks of an array would resume from each other's saves; add "
                    "${WAFER_ARRAY_INDEX} to it or to checkpoint.saves");
    if (checkpoint->dir && !*checkpoint->dir)
        bind_refuse(report, "checkpoint.dir", "must not be empty");
    if (checkpoint->output_dir && !*checkpoint->output_dir)
        bind_refuse(report, "checkpoint.output_dir",
                    "must not be empty; use . for the working directory");
    if (checkpoint->dir && checkpoint->output_dir)
        bind_refuse(report, "checkpoint.output_dir", "cannot be combined with checkpoint.dir");
    if (checkpoint->dir && *checkpoint->dir && !checkpoint->dir[strspn(checkpoint->dir, "./")])
        bind_refuse(report, "checkpoint.dir",
                    "becomes a link, so it cannot be %s; use checkpoint.output_dir",
                    checkpoint->dir);
    if (checkpoint->dir && spec->array && is_parallel(spec->array) &&
        !strstr(checkpoint->dir, "WAFER_ARRAY_INDEX") && !strstr(checkpoint->dir, "WAFER_JOB_ID"))
        bind_refuse(report, "checkpoint.dir",
                    "each task of an array needs its own; add ${WAFER_ARRAY_INDEX}");
}

static void check_fallback(const struct bind_report *report, const Wafer__JobSpec *spec)
{
    const Wafer__FallbackSpec *fallback = spec->fallback;
    const Wafer__FallbackProgram *other = fallback->program;

    if (!spec->program &&
        (other || fallback->n_convert || fallback->loss_tolerance || fallback->drill))
        bind_refuse(
            report, "fallback",
            "program, convert, loss_tolerance and drill apply only to a job with a program");
    if (!spec->program && fallback->has_gpus)
        bind_refuse(report, "fallback.gpus", "applies only to a program; use fallback.systems");
    if (fallback->loss_tolerance && fallback->loss_tolerance->micro < 0)
        bind_refuse(report, "fallback.loss_tolerance", "must not be negative");
    if (!other)
        return;
    uint64_t ranks = (uint64_t)other->ranks_per_system * (spec->systems ? spec->systems->count : 1);
    if (other->has_ranks_per_system && (ranks == 0 || ranks > LIMIT_RANKS))
        bind_refuse(report, "fallback.program.ranks_per_system", "the job must have 1 to %d ranks",
                    LIMIT_RANKS);
    if (other->workdir && *other->workdir != '/')
        bind_refuse(report, "fallback.program.workdir", "must be an absolute path");
    for (size_t i = 0; i < other->n_env; i++)
        if (!env_name_is_valid(other->env[i]->key))
            bind_refuse(report, "fallback.program.env", "\"%.80s\" is not a variable name",
                        other->env[i]->key);
}

/* An approver reads the text, and the agent compares the digest. */
static void check_code(const struct bind_report *report, const Wafer__CodeSpec *code)
{
    char hex[DIGEST_HEX_SIZE];
    struct digest digest;

    for (size_t i = 0; code && i < code->n_files; i++) {
        const Wafer__CodeFile *file = code->files[i];
        if (!file->text)
            continue;
        digest_of(file->text, strlen(file->text), &digest);
        digest_hex(&digest, hex);
        if (!file->digest || strcmp(hex, file->digest) != 0)
            bind_refuse(report, "code.files", "the text of %.80s does not match its digest",
                        file->path);
    }
}

static void check_images(const struct bind_report *report, const Wafer__JobSpec *spec)
{
    static const char *const keys[] = { "program.image", "fallback.program.image" };
    const Wafer__Program *program = spec->program;
    struct image image;
    struct diag diag;

    for (size_t i = 0; i < ELEMENTS(keys); i++) {
        const char *text = image_of_job(spec, i);
        if (text && image_parse(text, &image, &diag) < 0)
            bind_refuse(report, keys[i], "%s", diag.text);
        else if (text && program->batch)
            bind_refuse(report, keys[i],
                        "a batch script runs on the host; use srun --container-image in it");
    }
    if (program->n_mounts && !image_is_named(spec))
        bind_refuse(report, "program.mounts", "applies only to a job with an image");
    if (program->n_mounts > IMAGE_MOUNTS_MAX)
        bind_refuse(report, "program.mounts", "a job may have at most %d mounts", IMAGE_MOUNTS_MAX);
}

/* A job without a command runs the CMD of its image, which a host does not have. */
static void check_fallback_has_cmd(const struct bind_report *report, const Wafer__JobSpec *spec)
{
    const Wafer__FallbackProgram *other = spec->fallback ? spec->fallback->program : NULL;

    if (other && other->image && !image_of_job(spec, true) && !other->n_command)
        bind_refuse(report, "fallback.program.command",
                    "is needed, because the job has no command and its fallback has no image");
}

void program_check(const struct bind_report *report, const Wafer__JobSpec *spec)
{
    const Wafer__Program *program = spec->program;

    if (spec->checkpoint)
        check_checkpoint(report, spec);
    if (spec->fallback)
        check_fallback(report, spec);
    if (!program)
        return;
    if (!program->n_command && !program->script && image_of_job(spec, false))
        check_fallback_has_cmd(report, spec);
    else if ((program->n_command > 0) == (program->script != NULL))
        bind_refuse(report, "program", "set exactly one of command and script");
    else if (program->n_command > 0 && !*program->command[0])
        bind_refuse(report, "program.command", "the name of the executable is empty");
    if (spec->divergence && spec->divergence->has_spike &&
        spec->divergence->spike != WAFER__DIVERGENCE_SPEC__ANSWER__ignore)
        bind_refuse(report, "divergence.spike",
                    "loss spikes are detected only in modelled workloads; remove this key");
    if (program->n_args && !program->script)
        bind_refuse(report, "program.args", "applies only to a script; add the words to command");
    if (program->batch && program->launch != WAFER__PROGRAM__LAUNCH__plain)
        bind_refuse(report, "program.launch",
                    "must be plain for a batch script, which starts its tasks with srun");
    if (program->interactive && spec->array)
        bind_refuse(report, "program.interactive", "an array cannot be interactive");
    if (program->snapshot && program->snapshot->bytes > CODE_BYTES_MAX)
        bind_refuse(report, "program.snapshot", "exceeds the limit of %d MiB",
                    CODE_BYTES_MAX >> 20);
    if (program->snapshot && spec->checkpoint && spec->checkpoint->dir)
        bind_refuse(report, "checkpoint.dir",
                    "is not needed with a snapshot, whose whole directory is stored");
    check_variables(report, program);
    check_limits(report, spec);
    check_code(report, spec->code);
    check_images(report, spec);
}

char *program_output_dir(const Wafer__JobSpec *spec)
{
    const char *path = spec->checkpoint && spec->program ? spec->checkpoint->output_dir : NULL;

    if (!path || path[0] == '/' || path[0] == '~' || !spec->program->workdir)
        return text_copy(path);
    return text_format("%s/%s", spec->program->workdir, path);
}

static void change_words(Wafer__Program *program, const char *const *words, size_t count)
{
    char ***old = program->script ? &program->args : &program->command;
    size_t *old_count = program->script ? &program->n_args : &program->n_command;
    size_t searched = *old_count;

    for (size_t i = 0; i < count; i++) {
        size_t length = strcspn(words[i], "=") + 1, at = 0; /* with the '=' or the end */
        bool is_assignment = words[i][length - 1] == '=';
        bool has_value = !is_assignment && strncmp(words[i], "--", 2) == 0 && i + 1 < count &&
                         strncmp(words[i + 1], "--", 2) != 0;
        while (at < searched && strncmp((*old)[at], words[i], length) != 0)
            at++;
        if ((is_assignment || has_value) && at + has_value < searched) {
            free((*old)[at + has_value]);
            i += has_value;
            (*old)[at + has_value] = text_copy(words[i]);
        } else {
            *old = memory_resize(*old, *old_count + 1, sizeof(char *));
            (*old)[(*old_count)++] = text_copy(words[i]);
        }
    }
}

void program_change_arguments(Wafer__JobSpec *spec, const char *const *words, size_t count)
{
    const char *before = framework_output_dir(spec->program);
    const char *directory = spec->checkpoint ? spec->checkpoint->output_dir : NULL;
    bool follows = before && directory && strcmp(before, directory) == 0;

    change_words(spec->program, words, count);
    if (!follows)
        return;
    free(spec->checkpoint->output_dir);
    spec->checkpoint->output_dir = text_copy(framework_output_dir(spec->program));
}

bool path_stays_inside(const char *path)
{
    if (!path)
        return true;
    owned(free) char *padded = text_format("/%s/", path);
    bool is_own_variable = strncmp(path, "${WAFER_", strlen("${WAFER_")) == 0;

    return path[0] != '/' && path[0] != '~' && (path[0] != '$' || is_own_variable) &&
           !strstr(padded, "/../");
}

bool program_output_dir_is_exposed(const Wafer__JobSpec *spec)
{
    const char *path = spec->checkpoint ? spec->checkpoint->output_dir : NULL;

    return path && !(spec->program && spec->program->snapshot && path_stays_inside(path));
}

bool program_outputs_are_private(const Wafer__JobSpec *spec)
{
    if (!spec || !spec->program || !spec->program->snapshot)
        return false;
    const Wafer__CheckpointSpec *checkpoint = spec->checkpoint;
    const Wafer__Batch *batch = spec->program->batch;

    return !program_output_dir_is_exposed(spec) &&
           (!checkpoint || path_stays_inside(checkpoint->dir)) &&
           (!batch || (path_stays_inside(batch->output) && path_stays_inside(batch->error)));
}
