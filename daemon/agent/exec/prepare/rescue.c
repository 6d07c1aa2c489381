/* The step that rescues the last save of a restart that has no known resume point. Such a program
 * may start from the beginning again, and then overwrites that save.
 *
 * The copy is RESCUE_DIRECTORY/attempt-N/PATH.aside in the working directory. A job has one, from
 * the attempt that had run longest when it saved. A link in the scratch directory leads to it, so
 * that the agent can remove it when the job's data is deleted. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/statvfs.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "exec/environment/scratch.h"
#include "exec/files/sharing.h"
#include "exec/files/survey.h"
#include "exec/prepare/steps.h"
#include "io/durable.h"
#include "io/files.h"
#include "io/system.h"

#define SEARCH_US   (20 * SECOND_US)
#define RESCUE_US   MINUTE_US
#define SLACK_US    (2 * SECOND_US) /* between the times of the controller and of the files */
#define UNFINISHED  "unfinished"
#define LENGTH_FILE "length" /* microseconds from the attempt's start to its save */
enum { SEARCHED_ENTRIES_MAX = 200000, SLICE_BYTES = 64 << 20, SAVES_OF_ROOM = 3 };

/* Another site may have had a job of this number. */
static char *directory_of(const struct attempt *attempt)
{
    const Wafer__StartJob *start = attempt->launch->start;

    return text_format(RESCUE_PREFIX "%" PRIu64 "-%" PRId64, start->job,
                       start->first_started_us / SECOND_US);
}

/* Options such as --output-dir do not count, because the program may save elsewhere. A snapshot's
 * working directory is private, and has a backup. */
static bool needs_rescue(const struct rescue_step *step)
{
    const struct attempt *attempt = step->job_files->attempt;
    const Wafer__StartJob *start = attempt->launch->start;
    const Wafer__JobSpec *spec = attempt->spec;
    bool is_restart = start->has_last_started_us && attempt->first_rank == 0;
    bool has_no_work =
        start->replica || spec->program->interactive || (spec->fallback && spec->fallback->drill);

    return is_restart && resumption_point(step->resumption) <= POINT_GUESSED && !has_no_work &&
           !step->resumption->has_private_save && !spec->program->snapshot &&
           !sharing_starts_over(start);
}

/* Tasks would copy each other's saves, and the rules for data do not cover another copy. */
static const char *find_exclusion(const struct attempt *attempt)
{
    const Wafer__StartJob *start = attempt->launch->start;
    const Wafer__DataSpec *data = attempt->spec->data;

    if (attempt->spec->array)
        return "the job is a task of an array";
    if (start->confinement)
        return "the job is confined";
    if (start->classified || start->n_data_paths ||
        (data && (data->n_inputs || data->n_categories)))
        return "the job uses declared or classified data";
    return NULL;
}

/* ---- the copy ---- */

static int copy_bytes(const struct rescue_step *step, int from, int to, uint64_t bytes)
{
    for (off_t done = 0; (uint64_t)done < bytes;) {
        size_t length = min_u64(bytes - (uint64_t)done, SLICE_BYTES);
        if (step->is_cancelled || boottime_us() > step->began_us + RESCUE_US)
            return -ETIMEDOUT;
        ssize_t n = copy_file_range(from, &done, to, NULL, length, 0);
        if (n < 0 && errno != ENOSPC)
            n = sendfile(to, from, &done, length);
        if (n <= 0)
            return n < 0 ? -errno : -ENODATA;
    }
    return fsync(to) < 0 ? -errno : 0;
}

static int copy_entry(const struct rescue_step *step, const struct tree *tree,
                      const struct indexed_file *file, int directory, const char *path)
{
    owned(fd_close) int parent = files_open_parent(directory, path, true);
    const char *name = basename(path);
    struct stat status;

    if (parent < 0)
        return parent;
    if (file->flags & FILE_DIRECTORY)
        return mkdirat(parent, name, 0700) < 0 ? -errno : 0;
    if (file->target)
        return symlinkat(file->target, parent, name) < 0 ? -errno : 0;
    owned(fd_close) int from = tree_open(tree, file->path);
    if (from < 0)
        return from;
    owned(fd_close) int to =
        openat(parent, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, file->mode & 0777);
    int r = to < 0 ? -errno : copy_bytes(step, from, to, file->bytes);
    if (r == 0 && (fstat(from, &status) < 0 || timespec_ns(status.st_mtim) != file->modified_ns))
        return -ESTALE;
    return r < 0 ? r : files_set_time(parent, name, file->modified_ns);
}

/* A directory may also hold files that are older than the attempt, so it is scanned again. */
static int copy_directory(const struct rescue_step *step, const char *root, const struct save *save,
                          int directory)
{
    owned(free) char *absolute = text_format("%s/%s", root, save->path);
    struct tree tree = { .root = absolute };
    int r = 0;

    tree_scan(&tree, true);
    index_foreach (&tree.files, file) {
        owned(free) char *path = text_format(UNFINISHED "/%s.aside/%s", save->path, file->path);
        r = r < 0 ? r : copy_entry(step, &tree, file, directory, path);
    }
    r = r == 0 && tree.omitted ? -EACCES : r;
    tree_done(&tree);
    return r;
}

static int copy_save(const struct rescue_step *step, const struct tree *tree,
                     const struct save *save, int directory)
{
    int r = 0;

    if (save->is_directory)
        return copy_directory(step, tree->root, save, directory);
    for (size_t i = 0; r == 0 && i < save->count; i++) {
        owned(free) char *path = text_format(UNFINISHED "/%s.aside", save->files[i]->path);
        r = copy_entry(step, tree, save->files[i], directory, path);
    }
    return r;
}

/* ---- the job's one copy ---- */

/* Only the owner can enter it, whatever protects the original. */
static int open_directory(const char *path)
{
    owned(fd_close) int parent = files_open_parent(AT_FDCWD, path, true);
    struct stat status;

    if (parent < 0 || (mkdirat(parent, basename(path), 0700) < 0 && errno != EEXIST))
        return parent < 0 ? parent : -errno;
    owned(fd_close) int fd =
        openat(parent, basename(path), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &status) < 0)
        return -errno;
    if (status.st_uid != geteuid() || status.st_mode & 077)
        return -EPERM;
    files_replace(fd, ".gitignore", "*\n", 2, &(struct replace_options){ .no_sync = true });
    return fd_take(&fd);
}

struct kept_copy { /* zeroed: there is none */
    uint32_t attempt;
    int64_t length_us;
};

static struct kept_copy read_kept(const char *directory)
{
    owned(free) char *path = text_format("%s/" LENGTH_FILE, directory);
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    char *rest = NULL;

    files_read_path(AT_FDCWD, path, NAME_MAX, &bytes);
    owned(free) char *text = buffer_text(&bytes);
    uint32_t attempt = (uint32_t)strtoul(text, &rest, 10);
    return (struct kept_copy){ attempt, strtoll(rest, NULL, 10) };
}

/* The earlier copy goes only when the new one is durable. */
static int commit(int directory, struct kept_copy earlier, struct kept_copy copy)
{
    owned(free) char *name = text_format("attempt-%" PRIu32, copy.attempt);
    owned(free) char *old = text_format("attempt-%" PRIu32, earlier.attempt);
    owned(free) char *text = text_format("%" PRIu32 " %" PRId64 "\n", copy.attempt, copy.length_us);
    int r = durable_sync_tree(directory, UNFINISHED);

    if (r < 0)
        return r;
    files_remove_tree(directory, name);
    if (renameat(directory, UNFINISHED, directory, name) < 0)
        return -errno;
    r = files_replace(directory, LENGTH_FILE, text, strlen(text), NULL);
    if (r == 0 && earlier.attempt != copy.attempt)
        files_remove_tree(directory, old);
    return r;
}

static void link_from_scratch(const struct attempt *attempt, const char *directory)
{
    owned(free) char *link = text_format("%s/" SCRATCH_RESCUE, attempt->scratch_dir);
    owned(free) char *target = realpath(directory, NULL);

    unlink(link);
    if (target && !attempt->launch->run_dir)
        (void)!symlink(target, link);
}

static void remove_directory(const struct attempt *attempt)
{
    owned(free) char *directory = directory_of(attempt);

    if (access(directory, F_OK) < 0)
        return;
    files_remove_tree(AT_FDCWD, directory);
    rmdir(OWN_DIRECTORY);
    link_from_scratch(attempt, directory);
}

static int replace_copy(const struct rescue_step *step, const struct tree *tree,
                        const struct save *save, struct kept_copy earlier, struct kept_copy copy)
{
    const struct attempt *attempt = step->job_files->attempt;
    owned(free) char *path = directory_of(attempt);
    owned(fd_close) int directory = open_directory(path);

    if (directory < 0)
        return directory;
    link_from_scratch(attempt, path);
    files_remove_tree(directory, UNFINISHED);
    int r = copy_save(step, tree, save, directory);
    if (r == 0)
        return commit(directory, earlier, copy);
    files_remove_tree(directory, UNFINISHED);
    if (!earlier.attempt)
        remove_directory(attempt);
    return r;
}

/* ---- the step ---- */

static bool is_owners_save(const struct save *save, const void *userdata)
{
    struct stat status;

    return save->certainty >= SAVE_NAMED && lstat(save->path, &status) == 0 &&
           status.st_uid == geteuid();
}

static bool has_room(const struct save *save)
{
    struct statvfs disk;

    return statvfs(".", &disk) < 0 || !disk.f_blocks ||
           disk_free_bytes(&disk) / SAVES_OF_ROOM >= save->bytes;
}

/* Blocks. `diag` says why there is no copy. */
static int rescue(void *userdata, struct diag *diag)
{
    struct rescue_step *step = userdata;
    const struct attempt *attempt = step->job_files->attempt;
    const Wafer__StartJob *start = attempt->launch->start;
    owned(free) char *root = getcwd(NULL, 0), *directory = directory_of(attempt);
    int64_t age_us = launch_time_us(attempt->launch) - start->last_started_us + SLACK_US;
    int64_t since_ns = realtime_ns() - max_i64(age_us, 0) * 1000;
    owned(
        survey_done) struct survey survey = { .tree = { .root = root ?: ".",
                                                        .scratch = attempt->scratch_dir,
                                                        .job = start->job,
                                                        .since_ns = since_ns,
                                                        .entries_max = SEARCHED_ENTRIES_MAX,
                                                        .deadline_us = step->began_us + SEARCH_US },
                                              .format = &step->job_files->any_format };

    survey_take(&survey, is_owners_save, NULL);
    const struct save *save = survey_choose(&survey, &(uint64_t){ 0 });
    if (!save)
        return diag_fail(diag, -ENOENT,
                         "Waferd found no new complete save with a conventional name in %s",
                         survey.tree.root);
    struct kept_copy earlier = read_kept(directory);
    struct kept_copy copy = { max_u64(start->attempt, 2) - 1,
                              (save->changed_ns - since_ns) / 1000 };
    if (earlier.attempt && earlier.length_us >= copy.length_us)
        return diag_fail(diag, -EEXIST,
                         "%s/%s/attempt-%" PRIu32 " has the save of a longer attempt",
                         survey.tree.root, directory, earlier.attempt);
    if (!has_room(save))
        return diag_fail(diag, -ENOSPC, "the disk has no room for three saves like %s", save->path);
    int r = replace_copy(step, &survey.tree, save, earlier, copy);
    if (r < 0)
        return diag_fail(diag, r, "Waferd could not copy %s: %s", save->path,
                         r == -ETIMEDOUT ? "it takes more than a minute"
                         : r == -ESTALE  ? "it has changed meanwhile"
                                         : strerrordesc_np(-r));
    step->copy = text_format("%s to %s/%s/attempt-%" PRIu32 "/%s.aside", save->path,
                             survey.tree.root, directory, copy.attempt, save->path);
    return 0;
}

static void report_no_copy(struct rescue_step *step, const char *why)
{
    job_log_note(
        step->job_log,
        "the job has no known resume point, and no save was copied before this restart: %s", why);
}

struct step_result prepare_rescue(struct rescue_step *step)
{
    const struct attempt *attempt = step->job_files->attempt;

    if (!step->worker.is_busy) {
        if (!needs_rescue(step))
            return STEP_DONE;
        if (find_exclusion(attempt)) {
            report_no_copy(step, find_exclusion(attempt));
            return STEP_DONE;
        }
        step->began_us = boottime_us();
        worker_start(&step->worker, step->wake, rescue, step);
    }
    if (!worker_collect(&step->worker))
        return STEP_WAITING;
    if (step->worker.error)
        report_no_copy(step, step->worker.diag.text);
    else
        job_log_note(
            step->job_log,
            "copied %s, because this restart may overwrite it; the copy stays until the job "
            "succeeds; to back up such saves, name their directory with --output-dir",
            step->copy);
    return STEP_DONE;
}

void prepare_rescue_release(struct rescue_step *step, bool has_succeeded)
{
    const struct attempt *attempt = step->job_files->attempt;

    step->is_cancelled = true;
    worker_wait(&step->worker);
    free(TAKE(step->copy));
    if (has_succeeded && attempt->launch->start->has_last_started_us && attempt->first_rank == 0)
        remove_directory(attempt);
}
