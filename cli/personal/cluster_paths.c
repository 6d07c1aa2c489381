#include "cli/personal/cluster_paths.h"

#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "cli/client/jobs/targets.h"
#include "cli/options/message.h"
#include "cli/personal/remote_command.h"
#include "cli/personal/remote_pools.h"
#include "cli/view/jobs/job_text.h"
#include "io/files.h"
#include "model/file_index.h"
#include "model/image/image.h"
#include "model/job/job.h"
#include "model/message.h"
#include "model/program_resources.h"
#include "model/trainer/adapt.h"

#define HOME "waferd-home="
enum { ANSWER_MS = 3000, PATIENT_MS = 30000, ANSWER_BYTES = 64 << 10 };
/* How long an answer is reused. The user may create a missing path at once. */
enum { PRESENT_S = 600, MISSING_S = 10, FAILED_S = 300 };
enum { KEPT_S = 24 * 3600 }; /* a lock may be held for the whole of a long copy */
enum { EARLIER_JOBS = 50, EARLIER_JOBS_READ = 3 };

struct survey {
    const char *pool;
    bool is_fallback;
    struct buffer script;    /* prints the index of each missing path */
    struct strings warnings; /* by index */
};

static void add(struct survey *self, const char *what, const char *path, const char *remedy)
{
    shell_quote(&self->script, "[ -e ", path);
    buffer_format(&self->script, " ] || echo " CLUSTER_MISSING "%zu.\n", self->warnings.count);
    strings_add(&self->warnings,
                text_format("warning: pool %s lacks %s %s, so the job cannot start there; %s",
                            self->pool, what, path, remedy));
}

static void add_directory(struct survey *self, const Wafer__Program *program)
{
    if (!program->snapshot && !program_has_task_directories(program))
        add(self, "the working directory", program->workdir,
            self->is_fallback ? "add --sync DIR or --snapshot, or name a directory of the cluster "
                                "with --set fallback.program.workdir=DIR"
                              : "add --sync DIR or --snapshot, or name a directory of the cluster "
                                "with --set program.workdir=DIR");
    for (size_t i = 0; program->snapshot && i < program->snapshot->n_links; i++) {
        owned(free) char *path =
            text_format("%s/%s", program->workdir, program->snapshot->links[i]);
        add(self, "the linked path", path,
            self->is_fallback
                ? "copy it below a directory of the cluster, and add --set "
                  "fallback.program.workdir=DIR, or use --sync DIR instead of --snapshot"
                : "copy it to that path, or to a directory of the cluster for --sync DIR, or give "
                  "the program the cluster's path instead of --link");
    }
}

/* A mount below the directory of a snapshot is a part of the snapshot, or one of its links. */
static void add_container(struct survey *self, const Wafer__Program *program, const char *packed)
{
    struct image image;

    if (image_parse(program->image, &image, NULL) == 0 && image.is_file)
        add(self, "the image", image.name,
            self->is_fallback ? "copy it to the cluster, and add --set fallback.program.image=FILE"
                              : "copy it to the cluster, and name the copy with --image");
    for (size_t i = 0; i < program->n_mounts; i++) {
        owned(image_mount_done) struct image_mount mount = { .source = NULL };
        if (image_mount_parse(program->mounts[i], NULL, &mount, NULL) == 0 &&
            !(packed && path_is_within(mount.source, packed)))
            add(self, "the mount", mount.source, "copy it to that path, or change --mount");
    }
}

static void add_paths(struct survey *self, const Wafer__JobSpec *spec)
{
    Wafer__JobSpec *there = MESSAGE_COPY(spec);

    program_adapt(there, self->pool);
    if (!sync_directory_of(spec) || strcmp(sync_directory_of(spec), there->program->workdir) != 0)
        add_directory(self, there->program);
    if (image_of_job(there, false))
        add_container(self, there->program,
                      spec->program->snapshot ? spec->program->workdir : NULL);
    wafer__job_spec__free_unpacked(there, NULL);
}

/* The script's output, or NULL if ssh has failed. The caller frees it. */
static char *ask(const Wafer__SlurmPool *pool, const char *script, int timeout_ms)
{
    owned(buffer_done) struct buffer input = BUFFER_EMPTY, output = BUFFER_EMPTY;
    const struct remote_command sh = { SSH_LOGIN_OF(pool), "sh", &input, .is_silent = true };

    buffer_append_text(&input, script);
    if (remote_command_run(&sh, timeout_ms, ANSWER_BYTES, &output) != 0)
        return NULL;
    return buffer_text(&output);
}

static bool is_recent(const char *path, time_t span_s)
{
    struct stat status;

    return stat(path, &status) == 0 && labs(time(NULL) - status.st_mtime) < span_s;
}

/* NULL if there is none, or it is too old. The caller frees it. */
static char *recall(const char *path)
{
    owned(buffer_done) struct buffer file = BUFFER_EMPTY;

    if (files_read_path(AT_FDCWD, path, ANSWER_BYTES, &file) < 0)
        return NULL;
    owned(free) char *answer = buffer_text(&file);
    return is_recent(path, strstr(answer, CLUSTER_MISSING) ? MISSING_S : PRESENT_S) ? TAKE(answer)
                                                                                    : NULL;
}

static void prune(const Wafer__Site *site)
{
    owned(free) char *pattern = text_format("%s/cluster-paths/*", site->state_dir);
    glob_t found;

    if (glob(pattern, GLOB_NOSORT, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (!is_recent(found.gl_pathv[i], KEPT_S))
            unlink(found.gl_pathv[i]);
    globfree(&found);
}

char *cluster_paths_file(const Wafer__Site *site, const char *pool, const char *subject)
{
    const char *host = remote_pool_named(site, pool)->ssh;

    return text_format("%s/cluster-paths/%016" PRIx64 ".%016" PRIx64, site->state_dir,
                       hash64(host, strlen(host)), hash64(subject, strlen(subject)));
}

static void remember(const char *path, const char *answer)
{
    if (files_make_parents(AT_FDCWD, path) == 0)
        files_replace(AT_FDCWD, path, answer, strlen(answer), NULL);
}

/* As ask(), but without a login if the answer, or a failure of ssh, is recent. */
static char *answer_of(const Wafer__Site *site, const char *name, const char *script)
{
    owned(free) char *failed = cluster_paths_file(site, name, "failed");
    owned(free) char *known = cluster_paths_file(site, name, script);
    char *answer = recall(known);

    if (answer || is_recent(failed, FAILED_S))
        return answer;
    answer = ask(remote_pool_named(site, name), script, ANSWER_MS);
    remember(answer ? known : failed, answer ?: "");
    return answer;
}

char *cluster_paths_ask(const Wafer__Site *site, const char *pool, const char *script)
{
    owned(free) char *known = cluster_paths_file(site, pool, script);
    char *answer = recall(known);

    if (!answer && (answer = ask(remote_pool_named(site, pool), script, PATIENT_MS)))
        remember(known, answer);
    return answer;
}

static void warn_of_pool(const struct command *command, const Wafer__Site *site,
                         const Wafer__JobSpec *spec, struct survey survey)
{
    if (!remote_pool_named(site, survey.pool))
        return;
    add_paths(&survey, spec);
    owned(free) char *script = buffer_text(&survey.script);
    owned(strings_done) struct strings warnings = survey.warnings;
    if (warnings.count == 0)
        return;
    owned(free) char *answer = answer_of(site, survey.pool, script);
    if (!answer)
        message_note(command, "the job's paths in pool %s were not tested: ssh did not answer",
                     survey.pool);
    for (size_t i = 0; answer && i < warnings.count; i++) {
        owned(free) char *line = text_format(CLUSTER_MISSING "%zu.", i);
        if (strstr(answer, line))
            message_note(command, "%s", warnings.items[i]);
    }
}

static bool have_same_words(char *const *a, size_t a_count, char *const *b, size_t b_count)
{
    for (size_t i = 0; i < a_count && a_count == b_count; i++)
        if (strcmp(a[i], b[i]) != 0)
            return false;
    return a_count == b_count;
}

static bool repeats(const Wafer__Program *now, const Wafer__Program *before)
{
    return before && before->snapshot && strcmp(now->workdir, before->workdir ?: "") == 0 &&
           strcmp(now->script ?: "", before->script ?: "") == 0 &&
           have_same_words(now->command, now->n_command, before->command, before->n_command) &&
           have_same_words(now->args, now->n_args, before->args, before->n_args);
}

/* Whether `job` is a task whose index the array `spec` lacks. Such a task does other work, although
 * its command is the same. */
static bool is_other_task(const Wafer__JobSpec *spec, const Wafer__Job *job)
{
    if (!spec->array || !job->has_array_id)
        return false;
    size_t count = job_array_indices(spec->array, NULL);
    owned(free) uint32_t *indices = memory_new((count + 1) * sizeof(*indices));
    job_array_indices(spec->array, indices);
    for (size_t i = 0; i < count; i++)
        if (indices[i] == job->array_index)
            return false;
    return true;
}

/* A script that resumes from its own files would start from the beginning without an error. Only
 * the newest jobs of the same name, and as many of other names, are read, so that a sweep stays
 * fast. */
static void warn_of_earlier_files(const struct command *command, struct connection *connection,
                                  const Wafer__JobSpec *spec)
{
    owned(response_free) Wafer__Response *list = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ListRequest body = WAFER__LIST_REQUEST__INIT;
    size_t namesakes = 0, others = 0;

    SET(&body, ended, true);
    SET(&body, before, INT64_MAX);
    SET(&body, limit, EARLIER_JOBS);
    request.body_case = WAFER__REQUEST__BODY_LIST;
    request.list = &body;
    if (spec->resume || connection_try(command, &request, BIT(WAFER__RESPONSE__BODY_JOBS), &list))
        return;
    for (size_t i = list ? list->jobs->n_items : 0; i-- > 0;) {
        const Wafer__Job *job = list->jobs->items[i];
        owned(response_free) Wafer__Response *shown = NULL;
        Wafer__Target target = target_of_job(job);
        if (!job->checkpoint || !job->checkpoint->has_last_good_step ||
            !job_state_is_terminal(job->state) || is_other_task(spec, job))
            continue;
        size_t *read_count = strcmp(job->name ?: "", spec->name) == 0 ? &namesakes : &others;
        if (++*read_count > EARLIER_JOBS_READ)
            continue;
        if (connection_try_show(connection, &target, &shown) || !shown || !shown->show->spec ||
            !repeats(spec->program, shown->show->spec->program))
            continue;
        message_note(command,
                     "warning: job %s ran the same command, but this job's snapshot lacks the "
                     "files that it left; to continue from earlier files, use --sync DIR instead "
                     "of --snapshot",
                     job_id_text(job).text);
        return;
    }
}

void cluster_paths_expand_home(const struct command *command, Wafer__JobSpec *spec)
{
    static const char script[] = "echo \"" HOME "$HOME\"";
    Wafer__Program *program = spec->program;

    if (!program || !program->workdir || !path_is_within(program->workdir, "~") ||
        program->snapshot || command_has(command, FLAG_SYNC))
        return;
    owned(site_free) Wafer__Site *site = remote_pools_site(command);
    if (!site)
        return;
    const char *pool =
        spec->queue ?: command_setting(command, SETTING_QUEUE)->value ?: site->pools[0]->name;
    if (!remote_pool_named(site, pool))
        return;
    owned(free) char *known = cluster_paths_file(site, pool, script), *answer = recall(known);
    if (!answer && (answer = ask(remote_pool_named(site, pool), script, PATIENT_MS)))
        remember(known, answer);
    owned(free) char *home = answer ? ssh_value(answer, HOME) : NULL;
    if (!home) {
        message_note(command,
                     "warning: ssh did not answer, so ~ in program.workdir is your home directory "
                     "here, and not that in pool %s",
                     pool);
        return;
    }
    owned(free) char *given = program->workdir;
    program->workdir = text_format("%s%s", home, given + 1);
}

void cluster_paths_warn(const struct command *command, struct connection *connection,
                        const Wafer__JobSpec *spec)
{
    if (!spec->program || !spec->program->workdir)
        return;
    owned(site_free) Wafer__Site *site = remote_pools_site(command);
    if (!site)
        return;
    prune(site);
    if (command_has(command, FLAG_QUIET))
        return;
    const char *pool = spec->queue ?: site->pools[0]->name;
    if (spec->program->snapshot && remote_pool_named(site, pool))
        warn_of_earlier_files(command, connection, spec);
    warn_of_pool(command, site, spec, (struct survey){ .pool = pool });
    if (spec->fallback)
        warn_of_pool(command, site, spec,
                     (struct survey){ .pool = spec->fallback->pool, .is_fallback = true });
}
