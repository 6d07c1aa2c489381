/* fetch — puts the outputs of jobs where plain runs would have left them.
 *
 * Each job's newest checkpoint is exported to a staging directory, and its outputs are gathered
 * there with those of the other jobs. The changes of each synced directory are added, as
 * sync/newest.h describes. Only then does anything move into the current directory. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "archive/archive.h"
#include "archive/hints.h"
#include "base/hint.h"
#include "base/memory.h"
#include "base/strings.h"
#include "cli/client/jobs/job_names.h"
#include "cli/client/jobs/sweep.h"
#include "cli/client/jobs/targets.h"
#include "cli/client/jobs/warnings.h"
#include "cli/client/list_pages.h"
#include "cli/cmd/sync/download.h"
#include "cli/cmd/sync/sync.h"
#include "cli/cmd/sync/versions.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/output.h"
#include "io/files.h"
#include "model/attempt_files.h"
#include "model/code_snapshot.h"
#include "model/job/job.h"
#include "model/job/program.h"
#include "model/message.h"
#include "model/program_resources.h"

struct fetch {
    const struct command *command;
    struct connection *connection;
    char *here;            /* the current directory */
    char *staging;         /* below it; holds `one` job's export, and the outputs of `all` */
    int all;               /* laid out as the current directory will be */
    const Wafer__Job *job; /* that is being gathered */
    int tree;              /* that gets its outputs: `all`, or the backups of a synced directory */
    struct map unresolved; /* by sync_key(): the collisions that no cluster's file settles */
    struct strings collisions; /* paths to which several jobs wrote different contents */
    struct updated {           /* the output directory of an ended job */
        uint64_t job, array, epoch;
        uint32_t array_size;
        char *path;
    } * updated;
    size_t updated_count;
    struct synced { /* the oldest job of a directory of --sync */
        Wafer__ShowResponse *oldest;
        char *project; /* relative to the current directory, as `exported` is */
        size_t job_count;
        int backups;
        bool has_ended_there;
    } * synced;
    size_t synced_count;
    struct exported *exported;
    size_t exported_count;
    struct map unedited; /* see sync/download.h */
    struct warnings warnings;
    size_t job_count;
    size_t kept_count, older_count; /* of your files, and of those whose fetched version is older */
    bool has_noted_directory, has_noted_private;
    int exit; /* of the first problem */
};

static void set_exit(struct fetch *self, int exit)
{
    self->exit = self->exit ? self->exit : exit;
}

static void job_list_release(Wafer__JobList *list)
{
    wafer__job_list__free_unpacked(list, NULL);
}
OWNED_DEFINE(job_list_release, Wafer__JobList *);

/* ---- where a job's files belong ---- */

/* An absolute path without "." and "..", as text. The caller frees it. */
static char *normal_path(const char *path)
{
    owned(free) char *copy = text_copy(path);
    char *normal = memory_new(strlen(path) + 2), *end = normal;

    for (char *rest = copy, *name; (name = strsep(&rest, "/"));)
        if (strcmp(name, "..") == 0 && end > normal)
            *(end = strrchr(normal, '/')) = '\0';
        else if (*name && strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
            end = stpcpy(stpcpy(end, "/"), name);
    return normal;
}

/* The path from the current directory, "" for that itself, or NULL if `path` is not below it. */
static char *path_from_here(const struct fetch *self, const char *path)
{
    owned(free) char *normal = normal_path(path), *here = normal_path(self->here);
    size_t length = strlen(here);

    if (strncmp(normal, here, length) != 0 || (normal[length] && normal[length] != '/'))
        return NULL;
    return text_copy(normal + length + (normal[length] == '/'));
}

/* The job's working directory if that is below the current one. Otherwise the current one takes its
 * place, so that outputs can be fetched into an empty directory or on another machine. */
static char *choose_workdir(struct fetch *self, const Wafer__Program *program)
{
    owned(free) char *real = program->workdir ? realpath(program->workdir, NULL) : NULL;
    owned(free) char *below = real ? path_from_here(self, real) : NULL;

    if (below)
        return TAKE(real);
    if (program->workdir && !self->has_noted_directory && !command_has(self->command, FLAG_QUIET))
        message_note(self->command, "job %s was submitted in %s; fetching into %s instead",
                     job_id_text(self->job).text, program->workdir, self->here);
    self->has_noted_directory = true;
    return text_copy(self->here);
}

/* checkpoint.output_dir as an absolute path, or NULL if it has a variable that only the job knew.
 */
static char *expand_output_dir(const Wafer__Job *job, const char *text, const char *workdir)
{
    owned(buffer_done) struct buffer path = BUFFER_EMPTY;
    owned(free) char *index = text_format("%" PRIu32, job->array_index);
    owned(free) char *id = text_format("%" PRIu64, job->id);
    const char *const known[][2] = { { "${WAFER_ARRAY_INDEX}", index }, { "${WAFER_JOB_ID}", id } };
    const char *home = getenv("HOME");

    if (home && strncmp(text, "~/", 2) == 0) {
        buffer_append_text(&path, home);
        text++;
    } else if (text[0] != '/') {
        buffer_format(&path, "%s/", workdir);
    }
    while (*text) {
        size_t i = 0;
        while (i < ELEMENTS(known) && strncmp(text, known[i][0], strlen(known[i][0])) != 0)
            i++;
        if (i < ELEMENTS(known)) {
            buffer_append_text(&path, known[i][1]);
            text += strlen(known[i][0]);
        } else if (strncmp(text, "${", 2) == 0) {
            return NULL;
        } else {
            buffer_append(&path, text++, 1);
        }
    }
    return buffer_text(&path);
}

/* ---- gathering ---- */

static bool on_collision(void *userdata, const char *path, bool is_directory)
{
    struct fetch *self = userdata;

    if (!map_get(&self->unresolved, sync_key(path)))
        strings_add_all(&self->collisions, path, NULL);
    map_put(&self->unresolved, sync_key(path), self);
    return false;
}

/* Move `part` of the export, if it has that directory, to `destination` among all outputs. */
static int gather_part(struct fetch *self, int staging, const char *part, const char *destination)
{
    owned(fd_close) int parent = files_open_parent(staging, part, false);
    owned(free) char *below = destination ? path_from_here(self, destination) : NULL;
    struct stat status;
    struct diag diag;

    if (parent < 0 || fstatat(parent, basename(part), &status, AT_SYMLINK_NOFOLLOW) < 0 ||
        !S_ISDIR(status.st_mode) || unlinkat(parent, basename(part), AT_REMOVEDIR) == 0)
        return 0;
    if (!below) {
        owned(free) char *normal = destination ? normal_path(destination) : NULL;
        set_exit(self,
                 message_fail(self->command, EXIT_CANNOT_CREATE,
                              "job %s wrote to %s, which is not below the current directory" HINT
                              "fetch from a directory above it, or run 'wafer ckpt export %s DIR'",
                              job_id_text(self->job).text,
                              !normal   ? "a directory named by a variable"
                              : *normal ? normal
                                        : "/",
                              job_id_text(self->job).text));
        return 0;
    }
    /* Under its final path, it merges with the outputs of the other jobs. */
    owned(free) char *path = text_format("placed%s%s", *below ? "/" : "", below);
    owned(fd_close) int place = files_open_parent(staging, path, true);
    if (place < 0 || renameat(parent, basename(part), place, basename(path)) < 0)
        return message_fail(self->command, EXIT_CANNOT_CREATE, "cannot write to %s: %s",
                            self->staging, strerror(place < 0 ? -place : errno));
    owned(fd_close) int from = openat(staging, "placed", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct merge merge = {
        .from = from, .to = self->tree, .may_replace = on_collision, .userdata = self
    };
    int r = archive_merge_with(&merge, &diag);
    files_remove_tree(staging, "placed");
    return r < 0 ? message_fail(self->command, EXIT_CANNOT_CREATE, "%s", diag.text) : 0;
}

/* A plain run has no WAFER_CKPT_DIR, and each task has its own, so those files stay in the vault.
 */
static void omit_private(struct fetch *self, int staging, const char *directory)
{
    owned(free) char *path = text_format("%s/" WORKDIR_CHECKPOINTS, directory);
    owned(fd_close) int parent = files_open_parent(staging, path, false);

    if (parent < 0 || unlinkat(parent, WORKDIR_CHECKPOINTS, AT_REMOVEDIR) == 0 || errno == ENOENT)
        return;
    files_remove_tree(parent, WORKDIR_CHECKPOINTS);
    if (!self->has_noted_private && !command_has(self->command, FLAG_QUIET))
        message_note(self->command,
                     "files in WAFER_CKPT_DIR are not fetched; to get them, run "
                     "'wafer ckpt export %s DIR'",
                     job_id_text(self->job).text);
    self->has_noted_private = true;
}

/* Replace `name` in the staging directory by what is at `path`, if anything is. */
static void set_apart(int staging, const char *path, const char *name)
{
    owned(fd_close) int parent = files_open_parent(staging, path, false);

    files_remove_tree(staging, name);
    if (parent >= 0)
        renameat(parent, basename(path), staging, name);
}

static void note_updated(struct fetch *self, const char *path)
{
    const Wafer__Job *job = self->job;

    if (!path || !job_state_is_terminal(job->state))
        return;
    /* `wafer resume` needs the mark of the last attempt, whose epoch is at least its number. */
    uint64_t epoch = job->state == WAFER__JOB__STATE__SUCCEEDED ? UINT64_MAX : job->attempt;
    self->updated = memory_resize(self->updated, self->updated_count + 1, sizeof(*self->updated));
    self->updated[self->updated_count++] =
        (struct updated){ job->id, job->array_id, epoch, job->array_size, text_copy(path) };
}

/* An export has the snapshot's directory at its top, unless the job has an output directory outside
 * the snapshot. What the program wrote above the snapshot is in Waferd's own directory. */
static int gather_export(struct fetch *self, const Wafer__JobSpec *spec)
{
    owned(fd_close) int staging = open(self->staging, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    owned(free) char *workdir = choose_workdir(self, spec->program);
    owned(free) char *parent = text_format("%s/..", workdir);
    owned(free) char *grandparent = text_format("%s/../..", workdir);
    const char *output_dir = spec->checkpoint ? spec->checkpoint->output_dir : NULL;
    bool has_snapshot = spec->program->snapshot;
    bool is_outside = output_dir && program_output_dir_is_exposed(spec);
    owned(free) char *top =
        is_outside ? expand_output_dir(self->job, output_dir, workdir) : text_copy(workdir);
    int exit = 0;

    bool is_original =
        has_snapshot && spec->program->workdir && strcmp(workdir, spec->program->workdir) == 0;
    note_updated(self, is_outside ? top : is_original ? workdir : NULL);
    /* A job that has returned from the cluster has left an outdated copy there. */
    char *below =
        top && spec->fallback && self->tree == self->all ? path_from_here(self, top) : NULL;
    if (below) {
        self->exported =
            memory_resize(self->exported, self->exported_count + 1, sizeof(*self->exported));
        self->exported[self->exported_count++] =
            (struct exported){ below, self->job->ended_at ? self->job->ended_at->us : INT64_MAX };
    }
    set_apart(staging, "one/" OWN_DIRECTORY, "own");
    if (has_snapshot && is_outside) {
        set_apart(staging, "own/private", "snapshot");
        set_apart(staging, "snapshot/" OWN_DIRECTORY, "own");
        omit_private(self, staging, "snapshot");
        exit = gather_part(self, staging, "snapshot", workdir);
    } else if (has_snapshot) {
        omit_private(self, staging, "one");
    }
    if (!exit && has_snapshot)
        exit = gather_part(self, staging, "own/parent", parent);
    if (!exit && has_snapshot)
        exit = gather_part(self, staging, "own/grandparent", grandparent);
    return exit ? exit : gather_part(self, staging, "one", top);
}

/* A new directory in the staging directory, or a negative errno. */
static int make_tree(const struct fetch *self, const char *name, size_t number)
{
    owned(free) char *inside = text_format("%s/%s%zu/file", self->staging, name, number);

    return files_open_parent(AT_FDCWD, inside, true);
}

/* Note the job's directory on the cluster, and give `shown` the local paths. Choose the tree for
 * the job's backup. False if the job has never run there. */
static bool note_synced(struct fetch *self, Wafer__ShowResponse *shown)
{
    owned(site_free) Wafer__Site *site = remote_pools_site(self->command);
    Wafer__JobSpec *spec = shown->spec;
    const char *directory = sync_directory_of(spec), *pool = sync_pool_of(site, spec);
    char **output_dir = spec->checkpoint ? &spec->checkpoint->output_dir : NULL;
    const Wafer__Job *job = self->job = shown->job;

    free(spec->program->workdir);
    spec->program->workdir = text_copy(program_variable(spec->program, SYNC_SOURCE_VARIABLE));
    if (output_dir && *output_dir && path_is_within(*output_dir, directory)) {
        owned(free) char *given = *output_dir;
        *output_dir = text_format(".%s", given + strlen(directory));
    }
    if (!job->attempt || (job->attempt == 1 && !job->has_resumed_from && pool && job->pool &&
                          strcmp(job->pool, pool) != 0))
        return false;
    owned(free) char *workdir = choose_workdir(self, spec->program);
    owned(free) char *project = path_from_here(self, workdir);
    struct synced *at = self->synced, *end = at + self->synced_count;
    while (at < end && (strcmp(sync_directory_of(at->oldest->spec), directory) != 0 ||
                        strcmp(sync_pool_of(site, at->oldest->spec) ?: "", pool ?: "") != 0 ||
                        strcmp(at->project, project) != 0))
        at++;
    if (at == end) {
        self->synced = memory_resize(self->synced, self->synced_count + 1, sizeof(*at));
        at = &self->synced[self->synced_count++];
        *at = (struct synced){ MESSAGE_COPY(shown), TAKE(project),
                               .backups = make_tree(self, "backups", self->synced_count) };
    } else if (job->lineage < at->oldest->job->lineage) {
        wafer__show_response__free_unpacked(at->oldest, NULL);
        at->oldest = MESSAGE_COPY(shown);
    }
    at->job_count++;
    bool has_finished = job->state == WAFER__JOB__STATE__SUCCEEDED || job->has_last_backup;
    bool is_in_pool = pool && job->pool && strcmp(job->pool, pool) == 0;
    at->has_ended_there |= is_in_pool && (has_finished || job_state_is_terminal(job->state));
    /* A job that can move may have been cancelled on its way, with a later save than the cluster's.
     */
    if (is_in_pool && (has_finished || (job_state_is_terminal(job->state) && !spec->fallback)))
        self->tree = at->backups;
    return true;
}

/* Without the cluster's files, nothing says which of two backups is the later one. */
static int gather_backups(struct fetch *self, const struct synced *synced)
{
    struct merge merge = {
        .from = synced->backups, .to = self->all, .may_replace = on_collision, .userdata = self
    };
    struct diag diag;

    if (archive_merge_with(&merge, &diag) < 0)
        return message_fail(self->command, EXIT_CANNOT_CREATE, "%s", diag.text);
    return 0;
}

/* The files of the vault are fetched even if a cluster cannot be reached. */
static int gather_synced(struct fetch *self, size_t number)
{
    const struct synced *synced = &self->synced[number];
    owned(free) char *staging = text_format("%s/cluster%zu", self->staging, number);
    owned(fd_close) int cluster = make_tree(self, "cluster", number);
    owned(strings_done) struct strings settled = { NULL, 0 };
    const struct download download = { .command = self->command,
                                       .versions = { cluster, synced->backups, self->all },
                                       .staging = staging,
                                       .project = synced->project,
                                       .has_ended_there = synced->has_ended_there,
                                       .exported = self->exported,
                                       .exported_count = self->exported_count,
                                       .settled = &settled,
                                       .unedited = &self->unedited };
    int exit = sync_download(&download, synced->oldest->job, synced->oldest->spec);

    set_exit(self, exit);
    if (exit) {
        self->job_count -= synced->job_count;
        return gather_backups(self, synced);
    }
    for (size_t i = 0; i < settled.count; i++)
        map_remove(&self->unresolved, sync_key(settled.items[i]));
    return versions_merge(self->command, &download.versions);
}

/* Returns an exit status only if the command cannot go on to the next job. */
static int gather_job(struct fetch *self, const Wafer__Job *job)
{
    owned(response_free) Wafer__Response *response = NULL;
    owned(free) char *directory = text_format("%s/one", self->staging);
    owned(free) char *id = text_copy(job_id_text(job).text);
    Wafer__Target target = target_of_job(job);
    int exit = connection_show(self->connection, &target, &response);

    if (exit)
        return exit;
    warnings_print(&self->warnings, job);
    const Wafer__JobSpec *spec = response->show->spec;
    self->tree = self->all;
    bool is_synced = sync_directory_of(spec) && note_synced(self, response->show);
    bool has_export =
        spec && spec->program &&
        (spec->program->snapshot || (spec->checkpoint && spec->checkpoint->output_dir));
    if (!has_export && !is_synced && sync_directory_of(spec)) {
        message_note(self->command, "job %s has not run on the cluster, so it has no files there",
                     id);
        note_updated(self, self->here);
        return 0;
    }
    if (!has_export && !is_synced) {
        set_exit(self,
                 message_fail(self->command, EXIT_NOTHING_MATCHED,
                              "job %s has no snapshot or output directory that you may read" HINT
                              "'wafer ckpt export %s DIR' copies its checkpoint",
                              id, id));
        return 0;
    }
    /* The export waits for a last backup. */
    bool has_result = job->has_last_backup || job->state == WAFER__JOB__STATE__SUCCEEDED;
    bool has_backup = job->checkpoint && job->checkpoint->has_last_good_step;
    if (!has_result && !job_state_is_terminal(job->state)) {
        bool has_files = has_backup || is_synced;
        message_note(self->command, "warning: job %s has not ended, and %s", id,
                     has_files ? "its files may be incomplete" : "has no files yet");
        if (!has_files)
            return 0;
    } else if (!has_result) {
        message_note(self->command, "warning: job %s ended as %s, so its files may be incomplete",
                     id, job_state_name(job->state));
        if (result_of_view(job).scratch)
            message_note(self->command, "files of job %s without a backup remain in %s", id,
                         result_of_view(job).scratch);
    }
    bool has_only_loop_saves = result_of_view(job).lacks == WAFER__RESULT_STATE__LACK__LAST_SAVE;
    if (has_only_loop_saves ||
        (is_synced && !(has_export && (has_backup || job->has_last_backup)))) {
        note_updated(self, is_synced ? self->here : NULL);
        self->job_count++;
        return 0;
    }
    struct command export = *self->command;
    export.targets = (const char *[]){ id, directory };
    export.target_count = 2;
    export.format = FORMAT_TABLE;
    export.values[FLAG_QUIET] = "";
    files_remove_tree(AT_FDCWD, directory);
    exit = run_ckpt_export(&export);
    if (exit == EXIT_NOTHING_MATCHED || exit == EXIT_DENIED || exit == EXIT_IO) {
        set_exit(self, exit);
        self->job_count += is_synced;
        return 0;
    }
    self->job = job;
    self->job_count++;
    return exit ? exit : gather_export(self, spec);
}

/* Add the job, the tasks of the array or the matches of the pattern that `text` names. */
static int select_jobs(struct fetch *self, const char *text, Wafer__JobList *ret)
{
    owned(response_free) Wafer__Response *response = NULL;
    owned(sweep_done) struct sweep sweep = { .tasks = NULL };
    Wafer__Target target;

    if (job_names_is_pattern(text))
        return job_names_select(self->command, text, ret);
    int exit = target_read(self->command, text, &target);
    if (exit || (exit = connection_show(self->connection, &target, &response)) ||
        (exit = sweep_read(self->connection, &target, response->show->job, &sweep)))
        return exit;
    for (size_t i = 0; i < (sweep.tasks ? sweep.tasks->n_items : 1); i++)
        MESSAGE_APPEND(ret, items,
                       MESSAGE_COPY(sweep.tasks ? sweep.tasks->items[i] : response->show->job));
    return target.name ? job_names_warn_of_earlier(self->command, self->connection,
                                                   response->show->job, ret)
                       : 0;
}

static int gather(struct fetch *self, const struct words *words)
{
    int exit = 0;

    for (size_t i = 0; !exit && i < words->count; i++) {
        owned(job_list_release) Wafer__JobList *jobs = message_create(&wafer__job_list__descriptor);
        exit = select_jobs(self, words->items[i], jobs);
        for (size_t j = 0; !exit && j < jobs->n_items; j++)
            exit = gather_job(self, jobs->items[j]);
    }
    for (size_t i = 0; !exit && i < self->synced_count; i++)
        exit = gather_synced(self, i);
    return exit;
}

/* ---- into the current directory ---- */

/* A directory is never replaced, and neither is a link to one: it may lead to a data disk. */
static bool on_difference(void *userdata, const char *path, bool is_directory)
{
    struct fetch *self = userdata;

    if (!is_directory &&
        (command_has(self->command, FLAG_OVERWRITE) || map_get(&self->unedited, sync_key(path))))
        return true;
    struct stat yours, fetched;
    bool is_newer = !is_directory && lstat(path, &yours) == 0 &&
                    fstatat(self->all, path, &fetched, AT_SYMLINK_NOFOLLOW) == 0 &&
                    file_is_newer(&yours, &fetched);
    message_note(self->command, "%s: not fetched, because %s%s", path,
                 is_directory ? "a link, file or directory of another type is in its place"
                              : "your file differs",
                 is_newer ? ", and the job's file is older" : "");
    self->older_count += is_newer;
    self->kept_count += !is_directory;
    set_exit(self, EXIT_CANNOT_CREATE);
    return false;
}

/* Otherwise the next snapshot would include replaced models, and could exceed its size limit. */
static void hide_replaced_from_git(int here)
{
    owned(fd_close) int own = files_open_parent(here, OWN_DIRECTORY "/.gitignore", false);
    owned(fd_close) int file =
        own < 0 ? -1 : openat(own, ".gitignore", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);

    if (file >= 0)
        files_write_all(file, "*\n", 2);
}

static int place(struct fetch *self)
{
    const struct command *command = self->command;
    owned(fd_close) int here = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct merge merge = { .from = self->all,
                           .to = here,
                           .may_replace = on_difference,
                           .userdata = self,
                           .is_durable = true };
    struct diag diag;

    for (size_t i = 0; i < self->collisions.count; i++) {
        const char *path = self->collisions.items[i];
        if (!map_get(&self->unresolved, sync_key(path)))
            continue;
        owned(fd_close) int parent = files_open_parent(self->all, path, false);
        if (parent >= 0)
            files_remove_tree(parent, basename(path));
        message_note(command, "%s: not fetched, because several jobs wrote different versions",
                     path);
    }
    if (archive_merge_with(&merge, &diag) < 0)
        return message_fail(command, EXIT_CANNOT_CREATE, "%s", diag.text);
    if (merge.aside_count)
        hide_replaced_from_git(here);
    if (self->job_count && !command_has(command, FLAG_QUIET))
        output_line(command, "fetched the outputs of %zu job%s", self->job_count,
                    self->job_count == 1 ? "" : "s");
    if (merge.aside_count && !command_has(command, FLAG_QUIET))
        message_note(command,
                     "the earlier versions of %zu file%s are in " OWN_DIRECTORY "/replaced",
                     merge.aside_count, merge.aside_count == 1 ? "" : "s");
    size_t collision_count = map_count(&self->unresolved);
    if (collision_count)
        set_exit(self, message_fail(command, EXIT_CANNOT_CREATE,
                                    "several jobs wrote to %zu path%s" HINT
                                    "fetch one job at a time, each into its own directory",
                                    collision_count, collision_count == 1 ? "" : "s"));
    if (self->kept_count)
        message_fail(command, EXIT_CANNOT_CREATE,
                     "%zu of your files differ%s" HINT
                     "--overwrite moves your versions to " OWN_DIRECTORY "/replaced%s",
                     self->kept_count, self->kept_count == 1 ? "s" : "",
                     self->older_count ? ", also where the job's file is older" : "");
    return output_flush() ? self->exit : EXIT_BROKEN_PIPE;
}

/* ---- the jobs that wait for these files ---- */

/* `id` is that of a job or a whole array. */
static bool has_fetched(const struct fetch *self, uint64_t id)
{
    uint32_t tasks = 0;

    for (size_t i = 0; i < self->updated_count; i++)
        if (self->updated[i].array == id ? ++tasks >= self->updated[i].array_size
                                         : self->updated[i].job == id)
            return true;
    return false;
}

/* A job is held if its dependency has left an outdated directory; see prepare/parents.c and
 * core/fallback/chain.c. */
static int release_dependents(struct fetch *self)
{
    owned(job_list_release) Wafer__JobList *held = message_create(&wafer__job_list__descriptor);
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ListRequest list = WAFER__LIST_REQUEST__INIT;
    Wafer__ReleaseRequest release = WAFER__RELEASE_REQUEST__INIT;

    list.states = &(Wafer__Job__State){ WAFER__JOB__STATE__HELD };
    list.n_states = 1;
    SET(&list, awaits_fetch, true);
    int exit = list_pages_all(self->connection, &list, held);
    for (size_t i = 0; !exit && i < held->n_items; i++) {
        owned(response_free) Wafer__Response *answer = NULL;
        Wafer__Target target = target_of_job(held->items[i]);
        if (!held->items[i]->has_awaits_fetch_of ||
            !has_fetched(self, held->items[i]->awaits_fetch_of))
            continue;
        release.target = &target;
        request.body_case = WAFER__REQUEST__BODY_RELEASE;
        request.release = &release;
        exit = connection_call(self->connection, &request, RESPONSE_HAS_JOBS, &answer);
        if (!exit && !command_has(self->command, FLAG_QUIET))
            message_note(self->command, "released job %s, which waited for these files",
                         job_id_text(held->items[i]).text);
    }
    return exit;
}

int run_fetch(const struct command *command)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(words_done) struct words words = { .count = 0 };
    owned(free) char *here = getcwd(NULL, 0);
    char staging[] = ".waferd-fetch-XXXXXX";
    int exit = words_read(command, "job", &words);

    if (exit || (exit = connection_open(command, &connection)))
        return exit;
    connection_catch_termination(); /* so that the staging directory is removed */
    if (!here || !mkdtemp(staging))
        return message_fail(command, EXIT_CANNOT_CREATE,
                            "cannot write to the current directory: %s", strerror(errno));
    owned(free) char *inside = text_format("%s/all/file", staging);
    owned(fd_close) int all = files_open_parent(AT_FDCWD, inside, true);
    struct fetch self = { command, connection, here, staging, .all = all };
    self.warnings.command = command;
    exit = all < 0 ? message_fail(command, EXIT_CANNOT_CREATE, "cannot write to %s: %s", staging,
                                  strerror(-all))
                   : gather(&self, &words);
    if (!exit)
        exit = place(&self);
    files_remove_tree(AT_FDCWD, staging);
    for (size_t i = 0; i < self.updated_count; i++) {
        if (!exit)
            hints_remove_mark(self.updated[i].path, self.updated[i].job, self.updated[i].epoch);
        free(self.updated[i].path);
    }
    if (!exit && self.updated_count)
        exit = release_dependents(&self);
    free(self.updated);
    for (size_t i = 0; i < self.synced_count; i++) {
        wafer__show_response__free_unpacked(self.synced[i].oldest, NULL);
        free(self.synced[i].project);
        fd_closep(&self.synced[i].backups);
    }
    free(self.synced);
    for (size_t i = 0; i < self.exported_count; i++)
        free(self.exported[i].path);
    free(self.exported);
    map_done(&self.unresolved);
    map_done(&self.unedited);
    strings_done(&self.collisions);
    warnings_done(&self.warnings);
    return exit;
}
