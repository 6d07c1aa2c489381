#include "cli/cmd/sync/upload.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>

#include "base/hint.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "cli/client/list_pages.h"
#include "cli/cmd/sync/moves.h"
#include "cli/cmd/sync/records.h"
#include "cli/cmd/sync/versions.h"
#include "cli/options/message.h"
#include "cli/personal/remote_pools.h"
#include "cli/spec/code/omitted.h"
#include "cli/spec/code/snapshot.h"
#include "cli/view/jobs/job_text.h"
#include "code/code_texts.h"
#include "code/source_search.h"
#include "io/files.h"
#include "io/mounts.h"
#include "io/python.h"
#include "model/code_snapshot.h"
#include "model/file_index.h"
#include "model/job/program.h"
#include "model/message.h"
#include "model/program_resources.h"

enum { NAMES_SHOWN = 5 };

/* A list for a message. */
struct names {
    struct buffer text;
    size_t count;
};

struct upload {
    const struct command *command;
    const char *source, *directory;
    const Wafer__JobSpec *spec;
    int root; /* `source` */
    struct records records;
    struct map files; /* struct sync_file, by sync_key() */
    uint64_t bytes;
    size_t sent_count, renamed_count;
    struct buffer script;
    struct sync_moves moves;
    struct buffer sent, left_paths; /* fields with paths */
    struct buffer pending, settled; /* records for the time of the copy, and afterwards */
    struct names kept, linked, replaced, removed, changed, left;
};

static void names_add(struct names *names, const char *name)
{
    if (names->count++ < NAMES_SHOWN)
        buffer_format(&names->text, "%s%s", names->text.length ? ", " : "", name);
}

static char *names_text(struct names *names)
{
    if (names->count > NAMES_SHOWN)
        buffer_format(&names->text, " and %zu more", names->count - NAMES_SHOWN);
    return buffer_text(&names->text);
}

/* ---- the files ---- */

/* The directory above the file, or NULL. */
static struct sync_file *parent_of(const struct upload *self, const struct sync_file *file)
{
    const char *slash = strrchr(file->path, '/');
    owned(free) char *path =
        slash ? text_copy_length(file->path, (size_t)(slash - file->path)) : NULL;

    return path ? map_get(&self->files, sync_key(path)) : NULL;
}

/* This adds the file if necessary, and the directories above it. */
static struct sync_file *file_at(struct upload *self, const char *path)
{
    struct sync_file *file = map_get(&self->files, sync_key(path));

    if (!file) {
        file = NEW(struct sync_file);
        file->path = text_copy(path);
        map_put(&self->files, sync_key(path), file);
        const char *slash = strrchr(path, '/');
        owned(free) char *parent = slash ? text_copy_length(path, (size_t)(slash - path)) : NULL;
        if (parent)
            file_at(self, parent);
    }
    return file;
}

/* An environment works only on the machine that has built it. */
static bool stays_here(const struct upload *self, const char *path)
{
    owned(free) char *parent = text_format("%s/%s", self->source, path);

    *strrchr(parent, '/') = '\0';
    return fnmatch("?(*/)@(" OWN_DIRECTORY "?(-*)|__pycache__)?(/*)", path, FNM_EXTMATCH) == 0 ||
           is_in_python_environment(self->source, parent);
}

static int on_file(void *userdata, const char *path, const struct stat *status)
{
    struct upload *self = userdata;
    bool was_fetched = records_have_fetch(&self->records, status, path);

    /* A result belongs to the cluster until the user edits it. */
    if (stays_here(self, path) || (was_fetched && !map_get(&self->files, sync_key(path))))
        return 0;
    struct sync_file *file = file_at(self, path);
    file->local = VERSION_UNREADABLE; /* until read_files() */
    file->is_local_known = was_fetched;
    file->is_link = S_ISLNK(status->st_mode);
    file->is_executable = status->st_mode & S_IXUSR;
    self->bytes += (uint64_t)status->st_size;
    return 0;
}

static int list_files(struct upload *self)
{
    const struct project_walk walk = { self->command, "--sync",           self->source,
                                       self->root,    .on_file = on_file, .userdata = self };

    fields_foreach (&self->records.fields, field) {
        struct sync_file *file = record_path(field) ? file_at(self, record_path(field)) : NULL;
        if (file && *field == RECORD_FOUND)
            file->was_found = true;
        if (!file || *field != RECORD_SENT)
            continue;
        file->was_sent = true;
        while ((file = parent_of(self, file)))
            file->holds_sent = true;
    }
    return snapshot_walk(&walk);
}

static int read_files(struct upload *self)
{
    struct sync_file *file;

    for (size_t cursor = 0; (file = map_next(&self->files, &cursor));) {
        if (file->local == VERSION_ABSENT)
            continue;
        file->local = sync_version(self->root, file->path, file->is_link ? S_IFLNK : S_IFREG);
        if (file->local == VERSION_UNREADABLE)
            return message_fail(
                self->command, EXIT_NO_INPUT,
                "--sync: cannot read %s" HINT "list it in .gitignore to leave it out", file->path);
        file->is_local_known |= records_have_version(&self->records, file->local, file->path);
    }
    return 0;
}

/* ---- the plan ---- */

/* Whether it exists here as a file or a link, and not behind a link. */
static bool exists_here(const struct upload *self, const char *path)
{
    owned(fd_close) int parent = files_open_parent(self->root, path, false);
    struct stat status;

    return parent >= 0 && fstatat(parent, basename(path), &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           !S_ISDIR(status.st_mode);
}

/* The survey has looked through the links above the file. One of those may be about to go. */
static enum sync_action choose(const struct upload *self, struct sync_file *file)
{
    for (struct sync_file *above = file; (above = parent_of(self, above));) {
        if (above->is_remote_link && choose(self, above) == SYNC_REMOVE)
            file->remote = VERSION_ABSENT;
        else if (above->is_remote_link)
            file->is_behind_link = true;
    }
    file->is_remote_known = records_have_version(&self->records, file->remote, file->path);
    file->is_omitted = file->local == VERSION_ABSENT && exists_here(self, file->path);
    return sync_choose(file);
}

/* Whether the cluster has nothing at the file's path, and only directories above it. */
static bool has_free_path(const struct upload *self, const struct sync_file *file)
{
    for (const struct sync_file *above = file; (above = parent_of(self, above));)
        if (above->remote != VERSION_ABSENT && above->remote != VERSION_DIRECTORY)
            return false;
    return file->remote == VERSION_ABSENT;
}

static uint64_t twin_key(const char *path, uint64_t version, bool is_executable)
{
    owned(free) char *text =
        text_format("%" PRIx64 " %d %s", version, is_executable, basename(path));

    return sync_key(text);
}

/* A new file needs no copy if the sync removes one with the same name and contents. For example,
 * data/a becomes sets/a on the cluster after the user has renamed that directory here. */
static void plan_renames(struct upload *self)
{
    struct map removed = MAP_EMPTY;
    struct sync_file *file;

    for (size_t cursor = 0; (file = map_next(&self->files, &cursor));) {
        if (file->action != SYNC_REMOVE || file->is_remote_link)
            continue;
        uint64_t key = twin_key(file->path, file->remote, file->is_remote_executable);
        file->next_twin = map_get(&removed, key);
        map_put(&removed, key, file);
    }
    for (size_t cursor = 0; (file = map_next(&self->files, &cursor));) {
        if (file->action != SYNC_SEND || !has_free_path(self, file))
            continue;
        uint64_t key = twin_key(file->path, file->local, file->is_executable);
        struct sync_file *twin = map_remove(&removed, key);
        if (!twin)
            continue;
        if (twin->next_twin)
            map_put(&removed, key, twin->next_twin);
        file->is_renamed = twin->is_renamed = true;
        sync_moves_rename(&self->moves, twin->path, file->path);
        self->renamed_count++;
    }
    map_done(&removed);
}

static void plan_file(struct upload *self, struct sync_file *file)
{
    enum sync_action action = file->action;
    bool sends = action == SYNC_SEND || action == SYNC_REPLACE;
    if (action == SYNC_KEEP)
        names_add(file->is_link || file->is_behind_link ? &self->linked : &self->kept, file->path);
    if (action == SYNC_LEAVE) {
        names_add(&self->left, file->path);
        fields_add_path(&self->left_paths, file->path);
    }
    if (action == SYNC_REPLACE || (action == SYNC_REMOVE && !file->is_renamed)) {
        names_add(sends ? &self->replaced : &self->removed, file->path);
        sync_moves_set_aside(&self->moves, file->path, !sends);
    }
    if (action == SYNC_REMOVE || (sends && file->remote != VERSION_ABSENT))
        names_add(&self->changed, file->path);
    if (sends && !file->is_renamed) {
        fields_add_path(&self->sent, file->path);
        self->sent_count++;
    }
    if (sends)
        record_add_version(&self->pending, RECORD_SENT, file->local, file->path);
    if (file->local != VERSION_ABSENT)
        record_add_version(&self->settled, sends || file->was_sent ? RECORD_SENT : RECORD_FOUND,
                           file->local, file->path);
}

/* Whether a message cannot show the names of all the files that are left, exactly as they are. */
static bool needs_left_file(const struct upload *self)
{
    const uint8_t *bytes = buffer_data(&self->left_paths);

    for (size_t i = 0; i < self->left_paths.length; i++)
        if (bytes[i] && (!isprint(bytes[i]) || bytes[i] == '\\'))
            return true;
    return self->left.count > NAMES_SHOWN;
}

/* Returns whether the cluster keeps a source file that is gone here. */
static bool choose_all(struct upload *self)
{
    struct sync_file *file;
    bool leaves_source = false;

    for (size_t cursor = 0; (file = map_next(&self->files, &cursor));) {
        file->action = choose(self, file);
        file->is_left_source =
            file->action == SYNC_LEAVE && has_suffix(file->path, SOURCE_SUFFIXES);
        leaves_source |= file->is_left_source;
    }
    return leaves_source;
}

/* Without "." and "..". The directory of a deleted file may be gone too. The caller frees it. */
static char *canonical_path(const char *directory, const char *path)
{
    owned(free) char *joined = text_format("%s/%s", *path == '/' ? "" : directory, path);
    owned(free) char *part = path_existing_part(joined), *real = realpath(part, NULL);

    return real ? text_format("%s%s", real, joined + strlen(part)) : NULL;
}

struct code_check {
    const struct upload *upload;
    struct names left;
};

static void on_code_path(void *userdata, const char *path, const char *)
{
    struct code_check *check = userdata;
    const struct upload *self = check->upload;
    owned(free) char *absolute = canonical_path(self->source, path);
    owned(free) char *root = realpath(self->source, NULL);

    if (!absolute || !root || !path_is_within(absolute, root) || !absolute[strlen(root)])
        return;
    struct sync_file *file = map_get(&self->files, sync_key(absolute + strlen(root) + 1));
    if (!file || !file->is_left_source)
        return;
    file->is_left_source = false; /* it is named once */
    names_add(&check->left, file->path);
}

/* The agent holds a job whose code differs from the submitted stamps, but such a file has none. */
static int check_left_code(const struct upload *self)
{
    struct code_check check = { .upload = self };

    code_each_text(self->spec, self->source, NULL, on_code_path, &check);
    owned(free) char *left = names_text(&check.left);
    if (!*left)
        return 0;
    return message_fail(self->command, EXIT_DATA,
                        "--sync: the job would run code that is gone here: %s" HINT
                        "in %s, delete such a file, or copy it here to keep it",
                        left, self->directory);
}

/* The script prepares the copy. If there is nothing to copy, it also runs `finish`. */
static void plan(struct upload *self, uint64_t first, const char *finish)
{
    struct sync_file *file;

    plan_renames(self);
    for (size_t cursor = 0; (file = map_next(&self->files, &cursor));)
        plan_file(self, file);
    fields_add_call(&self->script, "w_fields >>" SYNCED_FILE, &self->pending);
    sync_moves_finish(&self->moves, &self->script);
    fields_add_call(&self->script, " && w_fields >" SYNCED_FILE ".new", &self->settled);
    if (needs_left_file(self)) {
        fields_add_call(&self->script, " && w_fields", &self->left_paths);
        buffer_format(&self->script, " >" LEFT_FILE "%" PRIu64, first);
    }
    if (!self->sent.length)
        buffer_format(&self->script, " && %s", finish);
}

/* ---- messages ---- */

static char *unfinished_jobs(const struct upload *self, struct connection *connection,
                             uint64_t first, size_t count)
{
    Wafer__JobList *jobs = message_create(&wafer__job_list__descriptor);
    const Wafer__ListRequest list = WAFER__LIST_REQUEST__INIT;
    struct names names = { .count = 0 };

    list_pages_all(connection, &list, jobs);
    for (size_t i = jobs->n_items; i-- > 0;)
        if (jobs->items[i]->id - first >= count &&
            records_submission_time(&self->records, jobs->items[i]))
            names_add(&names, job_id_text(jobs->items[i]).text);
    wafer__job_list__free_unpacked(jobs, NULL);
    return names_text(&names);
}

/* The new records lack these files, so no later sync repeats the warning. */
static void warn_of_left(struct upload *self, const struct command *loud, uint64_t first)
{
    owned(buffer_done) struct buffer removal = BUFFER_EMPTY;

    shell_add_call(&removal, "cd", self->directory, NULL);
    if (needs_left_file(self))
        buffer_format(&removal, " && xargs -0 rm <" LEFT_FILE "%" PRIu64, first);
    else
        fields_add_call(&removal, " && rm", &self->left_paths);
    owned(free) char *names = names_text(&self->left), *text = buffer_text(&removal);
    message_note(loud,
                 "warning: these files are gone here, but jobs still see the cluster's copies, "
                 "which no sync has written: %s; to remove them, run on the cluster: %s",
                 names, text);
}

/* --quiet does not hide that a job runs other code than was submitted with it. */
static void report(struct upload *self, uint64_t first, const char *unfinished)
{
    owned(free) char *kept = names_text(&self->kept), *replaced = names_text(&self->replaced);
    owned(free) char *removed = names_text(&self->removed), *changed = names_text(&self->changed);
    owned(free) char *linked = names_text(&self->linked);
    struct command loud = *self->command;

    loud.values[FLAG_QUIET] = NULL;
    if (*kept)
        message_note(&loud,
                     "warning: these files have changed only on the cluster, so the job uses the "
                     "versions there (to send yours, delete those): %s",
                     kept);
    if (*linked)
        message_note(self->command,
                     "warning: these paths are not sent, because they lead through a symbolic "
                     "link to other files on the cluster: %s",
                     linked);
    if (*replaced)
        message_note(&loud,
                     "warning: the cluster had other versions of these files, which are now in "
                     "%s/" REPLACED_DIRECTORY ": %s",
                     self->directory, replaced);
    if (*removed)
        message_note(
            self->command,
            "these files are gone here, so the cluster's copies are now in %s/" REPLACED_DIRECTORY
            ": %s",
            self->directory, removed);
    if (self->renamed_count)
        message_note(self->command, "moved %zu file%s to another directory on the cluster, as here",
                     self->renamed_count, self->renamed_count == 1 ? "" : "s");
    if (self->left.count)
        warn_of_left(self, &loud, first);
    if (unfinished && *unfinished)
        message_note(
            &loud,
            "warning: this sync changes %s for the unfinished jobs %s; a job whose code "
            "has changed is held at its next start; use --snapshot or another directory to "
            "keep a job's code as it was submitted",
            changed, unfinished);
    if (self->bytes > CODE_BYTES_MAX)
        message_note(self->command,
                     "each sync reads %" PRIu64 " MiB on both sides; list data in .gitignore",
                     self->bytes >> 20);
}

/* The omitted paths that the job names. `with_unnamed` adds a sample of the others. */
static struct strings list_omitted(const struct upload *self, bool with_unnamed)
{
    struct strings paths = { NULL, 0 };
    struct map sent = MAP_EMPTY;
    const struct sync_file *file;

    for (size_t cursor = 0; (file = map_next(&self->files, &cursor));)
        omitted_mark_packed(&sent, file->path);
    if (with_unnamed)
        paths = omitted_paths(self->source, &sent);
    omitted_add_named(self->source, &sent, self->spec->program, &paths);
    map_done(&sent);
    return paths;
}

/* Only a directory's first sync says so, because the user may keep those files on the cluster. */
static void report_omitted(const struct upload *self)
{
    fields_foreach (&self->records.fields, field)
        if (record_path(field))
            return;
    owned(strings_done) struct strings paths = list_omitted(self, true);
    owned(free) char *names = omitted_names(&paths);
    if (names)
        message_note(self->command,
                     "a sync leaves out %s; if the job reads such a path, copy it to %s yourself",
                     names, self->directory);
}

static bool is_dotenv_of(const struct command *command, const struct stat *status)
{
    struct flag_values given = command_values(command, FLAG_DOTENV);
    struct stat other;

    for (size_t i = 0; i < given.count; i++)
        if (stat(given.items[i], &other) == 0 && other.st_dev == status->st_dev &&
            other.st_ino == status->st_ino)
            return true;
    return false;
}

/* A script may go on without a file, as after `source .env`, and give another result. A directory
 * is often one that the job downloads to, and an earlier job may still write any path. */
static int refuse_missing(const struct upload *self, const struct strings *missing)
{
    owned(strings_done) struct strings files = { NULL, 0 };
    struct stat status;

    for (size_t i = 0; i < missing->count && !self->spec->n_after; i++) {
        const char *path = missing->items[i];
        if (fstatat(self->root, path, &status, 0) == 0 && S_ISREG(status.st_mode) &&
            !stays_here(self, path) && !records_have_fetch(&self->records, &status, path) &&
            !is_dotenv_of(self->command, &status))
            strings_add_all(&files, path, NULL);
    }
    owned(free) char *names = omitted_names(&files);
    if (!names)
        return 0;
    return message_fail(
        self->command, EXIT_NO_INPUT,
        "the job names %s, which a sync leaves out and the cluster does not have" HINT
        "copy it to %s, 'git add -f' it, pass its variables with --dotenv FILE, "
        "or move it away if the job only writes it",
        names, self->directory);
}

/* Look for omitted files that the cluster lacks. For a job that starts there, only the paths that
 * it names count. For a job that starts locally all count, because it would miss them only after
 * its move, perhaps at night. The output directory moves with the job. */
static int check_missing(const struct upload *self, struct login_shell *shell, bool starts_there)
{
    owned(strings_done) struct strings paths = list_omitted(self, !starts_there),
                                       missing = { NULL, 0 };
    owned(buffer_done) struct buffer script = BUFFER_EMPTY, answer = BUFFER_EMPTY;
    owned(free) char *outputs = program_output_dir(self->spec);

    buffer_append_text(&script, "w_missing");
    for (size_t i = 0; i < paths.count; i++) {
        owned(free) char *path = text_format("%s/%s", self->source, paths.items[i]);
        bool has_outputs =
            outputs && (path_is_within(outputs, path) || path_is_within(path, outputs));
        if (!has_outputs)
            shell_quote(&script, " ./", paths.items[i]);
    }
    if (!paths.count || !login_shell_run(shell, &script, &answer))
        return 0;
    fields_foreach (&answer, field)
        strings_add_all(&missing, field + 1, NULL);
    int exit = starts_there ? refuse_missing(self, &missing) : 0;
    owned(free) char *names = exit ? NULL : omitted_names(&missing);
    if (names && starts_there)
        message_note(self->command,
                     "warning: the job names %s, which a sync leaves out and the cluster does not "
                     "have; if the job reads such a path, copy it to %s or create it there",
                     names, self->directory);
    else if (names)
        message_note(self->command,
                     "warning: a sync leaves out %s, which the cluster does not have; if the job "
                     "reads such a path, copy it to %s, or the job fails after its move",
                     names, self->directory);
    return exit;
}

static int cannot_copy(const struct upload *self)
{
    return message_fail(self->command, EXIT_IO, "--sync: cannot copy the files to %s",
                        self->directory);
}

static int run(struct upload *self, struct connection *connection, struct login_shell *shell,
               uint64_t first, size_t count)
{
    owned(buffer_done) struct buffer answer = BUFFER_EMPTY;

    if (!records_read(&self->records, shell, self->directory, true))
        return cannot_copy(self);
    int exit = list_files(self);
    if (exit)
        return exit;
    if (!sync_survey_begin(shell, &self->files))
        return cannot_copy(self);
    exit = read_files(self);
    if (exit)
        return exit;
    if (!sync_survey_end(shell, &self->files))
        return cannot_copy(self);
    bool starts_there = strcmp(self->spec->program->workdir, self->directory) == 0;
    exit = choose_all(self) ? check_left_code(self) : 0;
    if (!exit)
        exit = check_missing(self, shell, starts_there);
    if (exit)
        return exit;
    owned(free) char *finish = text_format("w_finish %" PRIu64 " %zu", first, count);
    plan(self, first, finish);
    if (!login_shell_run(shell, &self->script, &answer))
        return cannot_copy(self);
    bool is_copied =
        !self->sent.length || login_shell_copy(shell, &self->sent, self->source, finish);
    if (is_copied)
        message_note(self->command,
                     "sent %zu file%s to %s; to copy the results here, run: wafer fetch %" PRIu64,
                     self->sent_count, self->sent_count == 1 ? "" : "s", self->directory, first);
    /* A failed copy has made the moves, and may have changed some files. */
    owned(free) char *unfinished =
        self->changed.count ? unfinished_jobs(self, connection, first, count) : NULL;
    report(self, first, unfinished);
    if (starts_there)
        report_omitted(self);
    return is_copied ? 0 : cannot_copy(self);
}

int sync_upload(const struct command *command, struct connection *connection,
                struct login_shell *shell, const Wafer__JobSpec *spec, uint64_t first, size_t count)
{
    const char *source = program_variable(spec->program, SYNC_SOURCE_VARIABLE);
    owned(fd_close) int root = open(source, O_DIRECTORY | O_CLOEXEC);
    struct upload self = { command, source, sync_directory_of(spec), spec, .root = root };
    struct buffer *buffers[] = { &self.script,       &self.sent,         &self.pending,
                                 &self.settled,      &self.kept.text,    &self.replaced.text,
                                 &self.removed.text, &self.changed.text, &self.linked.text,
                                 &self.left.text,    &self.left_paths };
    struct sync_file *file;
    int exit = root < 0 ? message_fail(command, EXIT_NO_INPUT, "--sync: cannot open %s: %s", source,
                                       strerror(errno))
                        : run(&self, connection, shell, first, count);

    for (size_t cursor = 0; (file = map_next(&self.files, &cursor));) {
        free(file->path);
        free(file);
    }
    map_done(&self.files);
    records_done(&self.records);
    for (size_t i = 0; i < ELEMENTS(buffers); i++)
        buffer_done(buffers[i]);
    return exit;
}
