#include "exec/environment/scratch.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/memory.h"
#include "code/code_edits.h"
#include "exec/environment/environment.h"
#include "exec/environment/scratch_reuse.h"
#include "exec/environment/strays.h"
#include "exec/environment/temporary.h"
#include "exec/files/mark.h"
#include "exec/files/sharing.h"
#include "exec/files/tree.h"
#include "exec/isolation/engines.h"
#include "exec/isolation/redirect.h"
#include "io/files.h"
#include "io/python.h"
#include "model/file_index.h"
#include "model/files/originals.h"

#define UNSTORED  "unstored"
#define TEMPORARY "@(tmp|script|code|init|resume|batch-*|waferd-images|" IMPORT_HOOK_DIRECTORY ")"

static int open_scratch(const struct attempt *attempt)
{
    return open(attempt->scratch_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static bool is_unstored(int scratch)
{
    return faccessat(scratch, UNSTORED, F_OK, 0) == 0 || errno != ENOENT;
}

void scratch_name(struct attempt *attempt, const char *directory)
{
    attempt->node_dir = text_format("%s/%" PRIu64, directory, attempt->launch->start->job);
    const char *files = attempt->launch->run_dir ?: attempt->node_dir;

    attempt->scratch_dir = attempt_follows_leader(attempt) ? attempt->node_dir : files;
    attempt->checkpoint_dir = text_format(
        "%s/%s", files, attempt->launch->start->has_snapshot_job ? "snapshot/workdir" : "ckpt");
    attempt->temporary_dir = text_format("%s/tmp", attempt->node_dir);
}

bool scratch_is_reserved(const char *name)
{
    return fnmatch("@(" TEMPORARY "|cache|.waferd-*|" SCRATCH_RECORD "|" PRIVATE_SAVES "|" UNSTORED
                   ")",
                   name, FNM_EXTMATCH) == 0;
}

bool scratch_is_temporary(const char *name)
{
    return fnmatch(TEMPORARY, name, FNM_EXTMATCH) == 0;
}

static void remove_entries(const char *directory, bool keeps_files)
{
    DIR *list = opendir(directory);

    if (!list)
        return;
    for (struct dirent *entry; (entry = readdir(list));) {
        const char *name = entry->d_name;
        if (keeps_files ? scratch_is_temporary(name) : name[0] != '.')
            files_remove_tree(dirfd(list), name);
    }
    closedir(list);
}

/* Stored files are outdated once an attempt on another host has stored its own. */
static bool is_outdated(const struct attempt *attempt, int scratch)
{
    const Wafer__StartJob *start = attempt->launch->start;
    struct mark mark = mark_read(scratch);

    return !is_unstored(scratch) && mark.has_ended && start->resume &&
           start->resume->job == start->job && start->resume->fence->epoch > mark.epoch;
}

/* It may be discarded, or become a spare, while this process waits for the lock. */
static bool is_gone(const struct attempt *attempt, int scratch)
{
    owned(free) char *path = text_format("%s%s", attempt->outside, attempt->scratch_dir);
    struct stat opened = { .st_nlink = 0 }, named;

    fstat(scratch, &opened);
    return !opened.st_nlink ||
           (stat(path, &named) < 0 ? errno == ENOENT : named.st_ino != opened.st_ino);
}

int scratch_make(struct attempt *attempt, struct diag *diag)
{
    bool is_new = false;
    int scratch = -1;

    for (bool is_locked = false; !is_locked;) {
        fd_closep(&scratch);
        is_new = scratch_take_spare(attempt) || mkdir(attempt->scratch_dir, 0700) == 0;
        if ((!is_new && errno != EEXIST) || (scratch = open_scratch(attempt)) < 0)
            return diag_fail(diag, -errno, "cannot create %s: %s", attempt->scratch_dir,
                             strerror(errno));
        flock(scratch, LOCK_EX);
        is_locked = !is_gone(attempt, scratch);
        if (!is_locked && *attempt->outside)
            return diag_fail(diag, -ESTALE, "%s was removed", attempt->scratch_dir);
    }
    attempt->scratch_lock = scratch;
    temporary_remove(attempt);
    if (!is_new) {
        engines_stop(attempt); /* of an attempt whose supervisor and guard were both killed */
        remove_entries(attempt->scratch_dir, !is_outdated(attempt, scratch));
    }
    if (attempt->launch->run_dir) {
        remove_entries(attempt->node_dir, true); /* Slurm may have killed the last run here */
        mkdir(attempt->node_dir, 0700);
        files_make_parents(AT_FDCWD, attempt->checkpoint_dir);
    } else {
        files_make_parents(scratch, attempt->checkpoint_dir + strlen(attempt->scratch_dir) + 1);
    }
    const char *const paths[] = { attempt->checkpoint_dir, attempt->temporary_dir };
    for (size_t i = 0; i < ELEMENTS(paths); i++)
        if (mkdir(paths[i], 0700) < 0 && errno != EEXIST)
            return diag_fail(diag, -errno, "cannot create %s: %s", paths[i], strerror(errno));
    attempt->fingerprint = is_new ? scratch_fingerprint(attempt) : 0;
    return 0;
}

/* ---- the working directory ---- */

char *scratch_expand_path(const struct attempt *attempt, const char *text)
{
    owned(free) char *expanded = environment_expand(attempt, text);
    char *path = strncmp(expanded, "~/", 2) == 0 ? text_format("%s%s", attempt->home, expanded + 1)
                                                 : TAKE(expanded);

    for (size_t end = strlen(path); end > 1 && path[end - 1] == '/'; end--)
        path[end - 1] = '\0';
    return path;
}

char *scratch_output_path(const struct attempt *attempt)
{
    const Wafer__Program *program = attempt->spec->program;
    const char *text = attempt->spec->checkpoint ? attempt->spec->checkpoint->output_dir : NULL;
    owned(free) char *path = text ? scratch_expand_path(attempt, text) : NULL;

    if (!path || *path == '/')
        return TAKE(path);
    return program->workdir && !program->snapshot ? text_format("%s/%s", program->workdir, path)
                                                  : NULL;
}

/* Whether `path` leads to the checkpoint directory of `job`, or of any job if that is "*". */
static bool is_link_of(const char *path, const char *job)
{
    owned(free) char *pattern = text_format("/*/[0-9]*/%s/ckpt", job);
    char target[PATH_MAX] = "";

    return readlink(path, target, sizeof(target) - 1) > 0 && fnmatch(pattern, target, 0) == 0;
}

/* A killed supervisor leaves its link behind. Its lock is gone, though. */
static bool is_abandoned(const struct attempt *attempt, const char *link)
{
    char target[PATH_MAX] = "";

    if (readlink(link, target, sizeof(target) - 1) < 0)
        return false;
    owned(free) char *parent = text_format("%s%s/..", attempt->outside, target);
    owned(fd_close) int fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return (fd < 0 ? errno == ENOENT : flock(fd, LOCK_SH | LOCK_NB) == 0) &&
           is_link_of(link, "[0-9]*");
}

/* A confined job's working directory is read-only, so its link is made from outside. */
static char *link_path(const struct attempt *attempt)
{
    owned(free) char *link = scratch_expand_path(attempt, attempt->spec->checkpoint->dir);
    owned(free) char *directory = link[0] == '/' ? NULL : getcwd(NULL, 0);

    return *attempt->outside
               ? text_format("%s%s/%s", attempt->outside, directory ? directory : "", link)
               : TAKE(link);
}

static int make_link(struct attempt *attempt, const char *directory, struct diag *diag)
{
    owned(free) char *link = link_path(attempt);
    const char *job = basename(attempt->scratch_dir);

    assert(attempt->checkpoint_dir);
    if (is_abandoned(attempt, link))
        unlink(link);
    rmdir(link); /* only an empty directory is replaced */
    files_make_parents(AT_FDCWD, link);
    int error = symlink(attempt->checkpoint_dir, link) < 0 ? errno : 0;
    /* In a shared working directory, another host of the job may have created it. */
    if (error && !(error == EEXIST && is_link_of(link, job)))
        return diag_fail(diag, -error, "cannot create checkpoint.dir %s in %s: %s%s",
                         link + strlen(attempt->outside), directory, strerror(error),
                         error == EEXIST ? "; it must be empty and not used by another job, "
                                           "unlike --output-dir"
                                         : "");
    attempt->link = TAKE(link);
    return 0;
}

static int make_output_dir(struct attempt *attempt, struct diag *diag)
{
    owned(free) char *path = scratch_expand_path(attempt, attempt->spec->checkpoint->output_dir);
    owned(free) char *inside = text_format("%s/.", path);
    int error = 0;

    for (char *slash = inside; (slash = strchr(slash + 1, '/')); *slash = '/') {
        *slash = '\0';
        if (mkdir(inside, 0777) < 0 && errno != EEXIST && !error)
            error = errno;
    }
    attempt->output_dir = realpath(inside, NULL);
    if (!attempt->output_dir)
        return diag_fail(diag, -ENOENT, "cannot create the output directory %s: %s", path,
                         strerror(error ? error : errno));
    if (strcmp(attempt->output_dir, "/") == 0)
        return diag_fail(diag, -EINVAL, "the output directory cannot be /");
    if (path_is_within(attempt->output_dir, attempt->checkpoint_dir))
        attempt->inner_dir = TAKE(attempt->output_dir);
    const Wafer__StartJob *start = attempt->launch->start;
    /* Admission has seen only the text of the path, not its links and variables. */
    if (attempt->output_dir && (start->classified || start->confinement))
        return diag_fail(diag, -EPERM,
                         "the output directory leads to %s, but this job's outputs must stay in "
                         "its snapshot",
                         attempt->output_dir);
    return 0;
}

int scratch_enter(struct attempt *attempt, struct diag *diag)
{
    const Wafer__CheckpointSpec *spec = attempt->spec->checkpoint;
    const char *workdir = attempt->spec->program->snapshot ? attempt->checkpoint_dir
                                                           : attempt->spec->program->workdir;
    owned(free) char *directory = workdir && workdir[0] == '/'
                                      ? text_copy(workdir)
                                      : text_format("%s/%s", attempt->home, workdir ? workdir : "");

    if (chdir(directory) < 0)
        return diag_fail(diag, -errno, "cannot enter the working directory %s: %s%s", directory,
                         strerror(errno),
                         *attempt->outside && strncmp(directory, "/tmp/", 5) == 0
                             ? " (a confined job has its own /tmp)"
                         : errno == ENOENT && !attempt->spec->program->snapshot ? SEND_WORKDIR
                                                                                : "");
    int r = spec && spec->dir ? make_link(attempt, directory, diag) : 0;
    if (r == 0 && spec && spec->output_dir)
        r = make_output_dir(attempt, diag);
    return r == 0 && redirect_is_needed(attempt) ? redirect_prepare(attempt, diag) : r;
}

/* ---- the end ---- */

bool scratch_is_unstored(const struct attempt *attempt)
{
    owned(fd_close) int scratch = open_scratch(attempt);

    return is_unstored(scratch);
}

void scratch_set_unstored(const struct attempt *attempt, bool is_unstored)
{
    owned(free) char *path = text_format("%s/" UNSTORED, attempt->scratch_dir);
    owned(free) char *stored = text_format("%s/" SCRATCH_STORED, attempt->scratch_dir);

    if (is_unstored && rename(stored, path) < 0)
        mknod(path, S_IFREG | 0600, 0);
    else if (!is_unstored && rename(path, stored) < 0)
        unlink(path);
}

/* As with --snapshot --output-dir ../out. */
static bool holds_output_dir(const struct attempt *attempt)
{
    return attempt->output_dir && path_is_within(attempt->output_dir, attempt->scratch_dir);
}

Wafer__RunStatus__Kept scratch_release(const struct attempt *attempt, bool keeps_cache)
{
    owned(fd_close) int scratch = open_scratch(attempt);
    owned(free) char *outside = text_format("%s%s", attempt->outside, attempt->scratch_dir);
    bool is_empty =
        attempt_follows_leader(attempt) ||
        ((rmdir(attempt->checkpoint_dir) == 0 || errno == ENOENT) && !holds_output_dir(attempt));
    bool must_stay =
        strays_exist(attempt) || (!is_empty && (attempt->is_unstored || is_unstored(scratch)));
    bool is_needed = !is_empty || faccessat(scratch, "cache", F_OK, 0) == 0 ||
                     faccessat(scratch, SCRATCH_RECORD, F_OK, 0) == 0 ||
                     faccessat(scratch, SCRATCH_SHARING, F_OK, 0) == 0 ||
                     faccessat(scratch, CODE_EDITS, F_OK, 0) == 0;

    temporary_remove(attempt);
    if (attempt->node_dir != attempt->scratch_dir) {
        files_remove_tree(AT_FDCWD, attempt->node_dir);
        /* Only the controller knows whether Slurm has requeued the job. No agent removes a cache.
         */
        keeps_cache = is_needed = attempt->launch->start->may_be_requeued;
    }
    if (attempt->link && is_link_of(attempt->link, basename(attempt->scratch_dir)))
        unlink(attempt->link);
    bool is_linked = faccessat(scratch, SCRATCH_RESCUE, F_OK, 0) == 0;
    if (!must_stay && is_linked) { /* as a cache, the directory would take the copy with it */
        remove_entries(attempt->scratch_dir, keeps_cache && is_needed);
        return WAFER__RUN_STATUS__KEPT__LINKED;
    }
    if (!must_stay && !(keeps_cache && is_needed) && files_remove_tree(AT_FDCWD, outside) == 0)
        return WAFER__RUN_STATUS__KEPT__NOTHING;
    remove_entries(attempt->scratch_dir, true);
    scratch_set_unstored(attempt, must_stay);
    return must_stay ? WAFER__RUN_STATUS__KEPT__UNSTORED : WAFER__RUN_STATUS__KEPT__CACHED;
}

char *scratch_describe_unstored(const struct attempt *attempt)
{
    time_t until = time(NULL) + (time_t)UNSTORED_DAYS * 24 * 60 * 60;
    char day[sizeof("YYYY-MM-DD")] = "";

    bool is_spread = strays_exist(attempt) || holds_output_dir(attempt);
    if (attempt->launch->run_dir)
        return text_format("%s on " ANY_SLURM_NODE, attempt->checkpoint_dir);
    strftime(day, sizeof(day), "%F", gmtime_r(&until, &(struct tm){ 0 }));
    return text_format("%s:%s, until %s", attempt->host,
                       is_spread ? attempt->scratch_dir : attempt->checkpoint_dir, day);
}

static void discard_rescued_save(int scratch)
{
    char target[PATH_MAX] = "";

    if (readlinkat(scratch, SCRATCH_RESCUE, target, sizeof(target) - 1) <= 0 ||
        fnmatch("/*" RESCUE_PREFIX "+([-0-9])", target, FNM_EXTMATCH) != 0)
        return;
    files_remove_tree(AT_FDCWD, target);
    *strrchr(target, '/') = '\0';
    rmdir(target);
}

bool scratch_discard(const struct attempt *attempt)
{
    owned(fd_close) int scratch = open_scratch(attempt);

    if (scratch >= 0 && flock(scratch, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK)
        return false;
    discard_rescued_save(scratch);
    temporary_remove(attempt);
    return files_remove_tree(AT_FDCWD, attempt->scratch_dir) == 0;
}
