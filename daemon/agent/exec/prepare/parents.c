/* The step that looks for an outdated output directory of a job that this one depends on.
 *
 * Each attempt marks its output directory. A directory whose mark is of an earlier attempt than the
 * job's last is therefore one that the job has left. `wafer fetch` removes that mark.
 *
 * A job that ran only in its fallback pool has never marked the directory of its own pool. That
 * directory is outdated if it has not changed since the submission. `wafer fetch` changes it. */
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/variable_use.h"
#include "exec/environment/environment.h"
#include "exec/environment/scratch.h"
#include "exec/files/mark.h"
#include "exec/isolation/engines.h"
#include "exec/prepare/steps.h"
#include "io/mounts.h"
#include "model/file_index.h"
#include "model/program_resources.h"
#include "model/trainer/command_line.h"

/* Between the paths of one word, as in --data=a,b, and between the words of source code. */
#define SEPARATORS " \t\r\n\"'`=:,;|&<>()[]"

/* Whether the job seems to get the files by itself. This is a guess, so it only avoids a hold. */
static bool brings_files(const struct attempt *attempt)
{
    owned(free) char *text = engines_read_program(attempt->spec->program);

    for (char *rest = text, *line; (line = strsep(&rest, "\n"));)
        if (fnmatch("*@(wafer*fetch|ckpt*export|waferd.export)*", line,
                    FNM_EXTMATCH | FNM_CASEFOLD) == 0)
            return true;
    return attempt->spec->resume && attempt->spec->resume->init_from;
}

struct search {
    const struct attempt *attempt;
    char *directory, *workdir; /* without links */
    struct strings exported;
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

static bool lies_within(const struct search *search, const char *word)
{
    owned(free) char *given = expand_word(search, word);
    owned(free) char *path =
        *given == '/' ? text_copy(given) : text_format("%s/%s", search->workdir, given);
    owned(free) char *real = resolve_links(path);

    return real && path_is_within(real, search->directory);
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

/* Whether the job states that it uses the directory: its command, scripts, variables, mounts,
 * output directory or working directory name it or a path within it. */
static bool uses_directory(const struct attempt *attempt, const char *path)
{
    const Wafer__Program *program = attempt->spec->program;
    owned(free) char *directory = resolve_links(path), *workdir = getcwd(NULL, 0);
    owned(free) char *code = engines_read_program(program);
    struct search search = { attempt, directory, workdir, { NULL, 0 } };

    if (!directory || !workdir)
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
    strings_done(&search.exported);
    return found;
}

static bool is_outdated(const char *path, const Wafer__ParentDirectory *parent)
{
    struct mark mark = mark_read_path(path);
    struct stat status;

    if (parent->is_workdir) /* any program may change it, so its times say nothing */
        return stat(path, &status) == 0;
    if (mark.job == parent->job)
        return mark.epoch < parent->epoch;
    if (!parent->has_submitted_us)
        return false;
    if (stat(path, &status) < 0)
        return parent->must_exist && errno == ENOENT;
    return status.st_ctim.tv_sec * SECOND_US + status.st_ctim.tv_nsec / 1000 < parent->submitted_us;
}

struct step_result prepare_parents(const struct attempt *attempt, struct job_log *job_log,
                                   uint64_t *ret_doubted, struct diag *diag)
{
    const Wafer__StartJob *start = attempt->launch->start;
    bool has_warned = false;

    for (size_t i = 0; i < start->n_parents && attempt->first_rank == 0; i++) {
        const Wafer__ParentDirectory *parent = start->parents[i];
        owned(free) char *path = scratch_expand_path(attempt, parent->path);
        if (!is_outdated(path, parent) || attempt_accepts_directory(attempt, parent->dependency))
            continue;
        if (brings_files(attempt) || !uses_directory(attempt, path)) {
            if (!has_warned)
                job_log_warn(job_log,
                             "%s is outdated, because job %" PRIu64 " ended in another directory",
                             path, parent->job);
            has_warned = true;
            continue;
        }
        *ret_doubted = parent->dependency;
        if (parent->is_workdir) {
            diag_fail(diag, -ESTALE,
                      "%s may lack the results of job %" PRIu64 ", which ran in another directory; "
                      "copy them here, as with 'wafer fetch --overwrite %" PRIu64
                      "', and then release this job",
                      path, parent->job, parent->dependency);
            return STEP_FAILED(WAFER__CAUSE__CONFIG);
        }
        diag_fail(diag, -ESTALE,
                  "%s is outdated, because job %" PRIu64
                  " ended in another directory; run 'wafer fetch --overwrite %" PRIu64
                  "', or release this job to start with the old files",
                  path, parent->job, parent->dependency);
        return STEP_FAILED(WAFER__CAUSE__CONFIG);
    }
    return STEP_DONE;
}
