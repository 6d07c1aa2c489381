/* The step that looks for an outdated directory of a job that this one depends on.
 *
 * Each attempt marks its output directory. A directory whose mark is of an earlier attempt than the
 * job's last is therefore one that the job has left. `wafer fetch` removes that mark.
 *
 * A job that ran only in its fallback pool has never marked the directory of its own pool. That
 * directory is outdated if it has not changed since the submission. `wafer fetch` changes it.
 *
 * The same test applies to the working directory of a job without an output directory.
 *
 * For a job that ran in a snapshot, see files/copy_outputs.h. With `must_exist`, this job is the
 * next link of its chain; see services/pools/parents.c. */
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/variable_use.h"
#include "code/code_reads.h"
#include "code/code_texts.h"
#include "exec/environment/environment.h"
#include "exec/environment/scratch.h"
#include "exec/files/copy_outputs.h"
#include "exec/files/mark.h"
#include "exec/files/saves/format.h"
#include "exec/isolation/engines.h"
#include "exec/prepare/steps.h"
#include "io/mounts.h"
#include "model/code_snapshot.h"
#include "model/file_index.h"
#include "model/job/fetching.h"
#include "model/program_resources.h"
#include "model/trainer/command_line.h"

/* Between the paths of one word, as in --data=a,b, and between the words of source code. */
#define SEPARATORS " \t\r\n\"'`=:,;|&<>()[]"

/* Whether the job seems to fetch the files itself. This is a guess, so it only avoids a hold. */
static bool brings_files(const struct attempt *attempt)
{
    owned(free) char *text = engines_read_program(attempt->spec->program);
    Wafer__JobSpec without_base_model = *attempt->spec;

    without_base_model.resume = NULL;
    return spec_fetches_input(&without_base_model) || code_fetches(text);
}

struct search {
    const struct attempt *attempt;
    char *directory, *workdir; /* without links */
    struct strings exported;
    bool wants_input; /* only a path that passes is_input() counts */
    bool is_in_settings;
};

/* Replace a variable at the start of a word, as in $PWD/out. The caller frees the result. */
static char *expand_word(const struct search *search, const char *word)
{
    if (*word != '$')
        return scratch_expand_path(search->attempt, word);
    struct variable_use use = variable_use_at(word);
    owned(free) char *name = text_copy_length(use.name, use.name_length);
    const char *value = fnmatch("@(PWD|SLURM_SUBMIT_DIR)", name, FNM_EXTMATCH) == 0 ? "."
                        : strcmp(name, "HOME") == 0 ? search->attempt->home
                        : program_variable(search->attempt->spec->program, name)
                            ?: environment_get(&search->exported, name);

    /* A modifier is ignored, so ${OUT:-a} counts as $OUT. */
    return value ? text_format("%s%s", value, use.length ? word + use.length : "")
                 : text_copy(word);
}

/* Resolve the links of an absolute path whose end may not exist. The caller frees the result. */
static char *resolve_links(const char *path)
{
    owned(free) char *part = path_existing_part(path), *real = realpath(part, NULL);

    return real ? text_format("%s%s", real, path + strlen(part)) : NULL;
}

/* A job with a base model gets its weights from that, and writes to its own output directory. */
static bool is_input(const struct attempt *attempt, const char *path)
{
    owned(free) char *outputs = attempt->output_dir ? resolve_links(attempt->output_dir) : NULL;
    struct format format = { .known_count = 0 };
    bool is_weights = format_is_weights(&format, path);
    struct stat status;

    format_done(&format);
    return !is_weights && !(outputs && path_is_within(path, outputs)) && stat(path, &status) == 0 &&
           S_ISREG(status.st_mode);
}

static bool lies_within(const struct search *search, const char *word)
{
    owned(free) char *given = expand_word(search, word);
    owned(free) char *path =
        *given == '/' ? text_copy(given) : text_format("%s/%s", search->workdir, given);
    owned(free) char *real = resolve_links(path);

    return real && path_is_within(real, search->directory) &&
           (!search->wants_input || is_input(search->attempt, real));
}

/* In source code, a bare word may be the name of a variable, so it needs quotes, a slash or a $. */
static bool names_directory(const struct search *search, const char *text, bool is_source)
{
    for (const char *at = text ?: ""; *(at += strspn(at, SEPARATORS));) {
        size_t length = strcspn(at, *at == '#' ? "\n" : SEPARATORS);
        owned(free) char *word = text_copy_length(at, length);
        bool may_be_path =
            !is_source || strpbrk(word, "/$") || (at > text && strchr("\"'", at[-1]));
        if (*at != '#' && may_be_path && lies_within(search, word))
            return true;
        at += length;
    }
    return false;
}

/* The command, its shell text and the batch script. */
static bool command_names_directory(const struct search *search)
{
    owned(command_line_done) struct command_line line;

    command_line_parse(search->attempt->spec->program, &line);
    for (size_t i = 0; i < line.count; i++) {
        const struct statement *statement = &line.statements[i];
        for (size_t j = 0; j < statement->words.count; j++) {
            bool has_own_statements = j > 0 && j == statement->text;
            if (!has_own_statements && names_directory(search, statement->words.items[j], false))
                return true;
        }
    }
    return false;
}

static void on_code_file(void *userdata, const char *path, const char *text)
{
    struct search *search = userdata;

    if (fnmatch("*" SETTINGS_ENDING, path, FNM_EXTMATCH) == 0 && !search->is_in_settings)
        search->is_in_settings = names_directory(search, text, true);
}

/* Whether the job states that it uses the directory: its command, scripts, settings files,
 * variables, mounts, output directory or working directory name it or a path within it. */
static bool uses_directory(const struct attempt *attempt, const char *path, bool wants_input)
{
    const Wafer__Program *program = attempt->spec->program;
    owned(free) char *directory = resolve_links(path), *workdir = getcwd(NULL, 0);
    owned(free) char *code = engines_read_program(program);
    struct search search = { attempt, directory, workdir, .wants_input = wants_input };

    /* The files of a working directory are mostly the job's own code. */
    if (!directory || !workdir || (wants_input && path_is_within(workdir, directory)))
        return false;
    exports_read(attempt, &search.exported, NULL);
    bool found = lies_within(&search, attempt->output_dir ?: ".") || lies_within(&search, ".") ||
                 command_names_directory(&search) || names_directory(&search, code, true);
    for (size_t i = 0; i < program->n_args; i++)
        found = found || names_directory(&search, program->args[i], false);
    for (size_t i = 0; i < program->n_env; i++)
        found = found || names_directory(&search, program->env[i]->value, false);
    for (size_t i = 0; i < program->n_mounts; i++)
        found = found || names_directory(&search, program->mounts[i], false);
    if (!found)
        code_each_text(attempt->spec, ".", attempt->home, on_code_file, &search);
    strings_done(&search.exported);
    return found || search.is_in_settings;
}

static bool is_outdated_output(const char *path, const Wafer__ParentDirectory *parent)
{
    struct mark mark = mark_read_path(path);
    struct stat status;

    if (mark.job == parent->job)
        return mark.epoch < parent->epoch;
    if (!parent->has_submitted_us)
        return false;
    if (stat(path, &status) < 0)
        return parent->must_exist && errno == ENOENT;
    return status.st_ctim.tv_sec * SECOND_US + status.st_ctim.tv_nsec / 1000 < parent->submitted_us;
}

struct doubt {
    char *problem, *remedy; /* NULL: there is no doubt */
    bool is_in_copy;        /* the job's own snapshot has the old file */
};

static void doubt_donep(struct doubt *doubt)
{
    free(doubt->problem);
    free(doubt->remedy);
}

/* A link of a training that has saved continues from that save, which is restored. */
static bool has_own_save_in(const struct attempt *attempt, const char *path)
{
    const Wafer__StartJob *start = attempt->launch->start;
    owned(free) char *parents = resolve_links(path);
    owned(free) char *own = attempt->output_dir ? resolve_links(attempt->output_dir) : NULL;

    return start->resume && start->resume->job == start->job && parents && own &&
           strcmp(parents, own) == 0;
}

static struct doubt judge_output(const struct attempt *attempt, const char *path,
                                 const Wafer__ParentDirectory *parent)
{
    if (!is_outdated_output(path, parent) || has_own_save_in(attempt, path))
        return (struct doubt){};
    return (struct doubt){
        .problem = text_format("%s is outdated, because job %" PRIu64 " ended in another directory",
                               path, parent->job),
        .remedy = text_format("run 'wafer fetch --overwrite %" PRIu64
                              "', or release this job to start with the old files",
                              parent->dependency)
    };
}

/* The tasks of a sweep differ by their index. Those of a chain do not read it. */
static bool reads_task_index(const struct attempt *attempt)
{
    char *names[] = { (char *)"SLURM_ARRAY_TASK_ID", (char *)"WAFER_ARRAY_INDEX" };
    const struct strings indices = { names, attempt->spec->array ? ELEMENTS(names) : 0 };
    owned(strings_done) struct strings read = code_variables_read(attempt->spec, ".", &indices);

    return read.count > 0;
}

/* A save of the link before this one that the snapshot lacks or has in another version, or NULL. */
static const char *find_missed_save(const Wafer__ChangedFiles *outputs)
{
    struct format format = { .known_count = 0 };
    const char *missed = NULL;

    for (size_t i = 0; !missed && i < outputs->n_files; i++) {
        Wafer__ChangedFiles one = { .n_files = 1, .files = outputs->files + i };
        const char *path = outputs->files[i]->path;
        if (format_is_weights(&format, path) &&
            (access(path, F_OK) < 0 || copy_outputs_find_older(&one, ".", false)))
            missed = path;
    }
    format_done(&format);
    return missed;
}

/* A link that finds no save trains from the beginning. An output directory outside the snapshot has
 * the saves of all links. */
static struct doubt judge_chain(const struct attempt *attempt, const Wafer__ParentDirectory *parent)
{
    owned(free) char *workdir = getcwd(NULL, 0);
    owned(free) char *outputs = attempt->output_dir ? resolve_links(attempt->output_dir) : NULL;
    bool shares_saves = workdir && outputs && !path_is_within(outputs, workdir);
    const char *missed = shares_saves || attempt->launch->start->has_last_started_us
                             ? NULL
                             : find_missed_save(parent->changed);

    if (!missed || reads_task_index(attempt))
        return (struct doubt){};
    return (struct doubt){
        .is_in_copy = true,
        .problem = text_format("the job repeats job %" PRIu64 " in its own snapshot, so it cannot "
                               "continue from %s",
                               parent->job, missed),
        .remedy = text_format("run 'wafer fetch --overwrite %" PRIu64 "' and submit the chain "
                              "without --snapshot, on a cluster with --sync DIR, or release this "
                              "job to start without that save",
                              parent->dependency),
    };
}

/* A program notices a missing file by itself. A job that has run may have rewritten the file. */
static struct doubt judge_snapshot(const struct attempt *attempt, const char *path,
                                   const Wafer__ParentDirectory *parent)
{
    const Wafer__Program *program = attempt->spec->program;
    bool is_copy = program->snapshot && program->workdir && strcmp(program->workdir, path) == 0;
    owned(free) char *real = realpath(is_copy ? "." : path, NULL);
    const char *older = real && !attempt->launch->start->has_last_started_us
                            ? copy_outputs_find_older(parent->changed, real, !is_copy)
                            : NULL;

    if (!older)
        return (struct doubt){};
    return (struct doubt){
        .is_in_copy = is_copy,
        .problem = text_format("%s has an older version of %s, which job %" PRIu64
                               " wrote in its snapshot",
                               is_copy ? "the job's snapshot" : path, older, parent->job),
        .remedy = text_format("run 'wafer fetch --overwrite %" PRIu64
                              "'%s, or release this job to start with the old file",
                              parent->dependency, is_copy ? " and submit this job again" : ""),
    };
}

static struct doubt judge(const struct attempt *attempt, const char *path,
                          const Wafer__ParentDirectory *parent)
{
    if (!parent->is_snapshot)
        return judge_output(attempt, path, parent);
    struct doubt doubt = parent->must_exist ? judge_chain(attempt, parent) : (struct doubt){};
    bool is_of_own_array = attempt->spec->array && parent->job == attempt->launch->start->array_id;
    return doubt.problem || is_of_own_array ? doubt : judge_snapshot(attempt, path, parent);
}

struct step_result prepare_parents(const struct attempt *attempt, struct job_log *job_log,
                                   uint64_t *ret_doubted, struct path_fault *fault,
                                   struct diag *diag)
{
    const Wafer__StartJob *start = attempt->launch->start;
    owned(free) char *warning = NULL;

    for (size_t i = 0; i < start->n_parents && attempt->first_rank == 0; i++) {
        const Wafer__ParentDirectory *parent = start->parents[i];
        owned(free) char *path = scratch_expand_path(attempt, parent->path);
        owned(doubt_done) struct doubt doubt = judge(attempt, path, parent);
        if (!doubt.problem || attempt_accepts_directory(attempt, parent->dependency))
            continue;
        bool has_base_model = attempt->spec->resume && attempt->spec->resume->init_from;
        bool needs_files =
            doubt.is_in_copy ? !has_base_model : uses_directory(attempt, path, has_base_model);
        if (needs_files && !brings_files(attempt)) {
            *ret_doubted = parent->dependency;
            if (doubt.is_in_copy)
                fault->substitute = substitute_new(WAFER__SUBSTITUTE__KIND__SNAPSHOT);
            diag_fail(diag, -ESTALE, "%s; %s", doubt.problem, doubt.remedy);
            return STEP_FAILED(WAFER__CAUSE__CONFIG);
        }
        if (!parent->is_snapshot)
            warning = warning ?: TAKE(doubt.problem);
    }
    if (warning)
        job_log_warn(job_log, "%s", warning);
    return STEP_DONE;
}
