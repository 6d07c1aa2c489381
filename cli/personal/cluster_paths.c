#include "cli/personal/cluster_paths.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "cli/options/message.h"
#include "cli/personal/remote_pools.h"
#include "io/files.h"
#include "io/process.h"
#include "model/file_index.h"
#include "model/image/image.h"
#include "model/message.h"
#include "model/trainer/adapt.h"

#define MISSING "waferd-missing="
enum { ANSWER_MS = 3000, ANSWER_BYTES = 64 << 10 };
/* How long an answer is reused. The user may create a missing path at once. */
enum { PRESENT_S = 600, MISSING_S = 10, FAILED_S = 300 };

struct survey {
    const char *pool;
    bool is_fallback;
    struct buffer script;    /* prints the index of each missing path */
    struct strings warnings; /* by index */
};

static void add(struct survey *self, const char *what, const char *path, const char *remedy)
{
    shell_quote(&self->script, "[ -e ", path);
    buffer_format(&self->script, " ] || echo " MISSING "%zu.\n", self->warnings.count);
    strings_add(&self->warnings,
                text_format("warning: pool %s lacks %s %s, so the job cannot %s there; %s",
                            self->pool, what, path, self->is_fallback ? "move" : "start", remedy));
}

static void add_directory(struct survey *self, const Wafer__Program *program)
{
    if (!program->snapshot)
        add(self, "the working directory", program->workdir,
            self->is_fallback ? "add --snapshot, or name a directory of the cluster with --set "
                                "fallback.program.workdir=DIR"
                              : "add --snapshot, or name a directory of the cluster with --set "
                                "program.workdir=DIR");
    for (size_t i = 0; program->snapshot && i < program->snapshot->n_links; i++) {
        owned(free) char *path =
            text_format("%s/%s", program->workdir, program->snapshot->links[i]);
        add(self, "the linked path", path,
            self->is_fallback
                ? "copy it below a directory of the cluster, and add --set "
                  "fallback.program.workdir=DIR"
                : "copy it to that path, or give the program the cluster's path instead of --link");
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
    add_directory(self, there->program);
    if (image_of_job(there, false))
        add_container(self, there->program,
                      spec->program->snapshot ? spec->program->workdir : NULL);
    wafer__job_spec__free_unpacked(there, NULL);
}

/* The script's output, or NULL if ssh has failed. The caller frees it. */
static char *ask(const Wafer__SlurmPool *pool, const char *script)
{
    const struct ssh_login login = { pool->ssh, pool->ssh_options, pool->n_ssh_options };
    owned(strings_done) struct strings words = { NULL, 0 };
    owned(buffer_done) struct buffer output = BUFFER_EMPTY;
    owned(fd_close) int input = memfd_create("script", MFD_CLOEXEC);

    ssh_command_add(&words, &login, NULL);
    strings_add_all(&words, "sh", NULL);
    const struct process_options ssh = { .arguments = words.items,
                                         .input = input,
                                         .errors = PROCESS_DEV_NULL,
                                         .group = PROCESS_OWN_SESSION };
    if (input < 0 || files_write_all(input, script, strlen(script)) < 0 ||
        lseek(input, 0, SEEK_SET) < 0 || process_run(&ssh, ANSWER_MS, ANSWER_BYTES, &output) != 0)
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
    return is_recent(path, strstr(answer, MISSING) ? MISSING_S : PRESENT_S) ? TAKE(answer) : NULL;
}

static void remember(const char *path, const char *answer)
{
    if (files_make_parents(AT_FDCWD, path) == 0)
        files_replace(AT_FDCWD, path, answer, strlen(answer), NULL);
}

/* As ask(), but without a login if the answer, or a failure of ssh, is recent. */
static char *answer_of(const Wafer__Site *site, const char *name, const char *script)
{
    const Wafer__SlurmPool *pool = remote_pool_named(site, name);
    owned(free) char *stem = text_format("%s/cluster-paths/%016" PRIx64, site->state_dir,
                                         hash64(pool->ssh, strlen(pool->ssh)));
    owned(free) char *failed = text_format("%s.failed", stem);
    owned(free) char *known = text_format("%s.%016" PRIx64, stem, hash64(script, strlen(script)));
    char *answer = recall(known);

    if (answer || is_recent(failed, FAILED_S))
        return answer;
    answer = ask(pool, script);
    remember(answer ? known : failed, answer ?: "");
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
        owned(free) char *line = text_format(MISSING "%zu.", i);
        if (strstr(answer, line))
            message_note(command, "%s", warnings.items[i]);
    }
}

void cluster_paths_warn(const struct command *command, const Wafer__JobSpec *spec)
{
    if (!spec->program || !spec->program->workdir || command_has(command, FLAG_QUIET))
        return;
    owned(site_free) Wafer__Site *site = remote_pools_site(command);
    if (!site)
        return;
    warn_of_pool(command, site, spec,
                 (struct survey){ .pool = spec->queue ?: site->pools[0]->name });
    if (spec->fallback)
        warn_of_pool(command, site, spec,
                     (struct survey){ .pool = spec->fallback->pool, .is_fallback = true });
}
