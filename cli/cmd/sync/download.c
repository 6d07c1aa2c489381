#include "cli/cmd/sync/download.h"

#include <fcntl.h>
#include <string.h>

#include "base/duration.h"
#include "base/hint.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "cli/cmd/sync/records.h"
#include "cli/cmd/sync/sync.h"
#include "cli/cmd/sync/versions.h"
#include "cli/options/message.h"
#include "cli/personal/remote_pools.h"
#include "cli/view/jobs/job_text.h"
#include "io/files.h"
#include "model/file_index.h"
#include "model/program_resources.h"

struct transfer {
    const struct download *options;
    const Wafer__SlurmPool *pool;
    struct login_shell shell;
    struct records records;
    struct buffer found;    /* the output of w_find_changes in remote.sh */
    struct strings results; /* the paths among those that are worth a look */
    struct map fields;      /* the field of each result, by sync_key() */
    struct map sent;        /* struct sync_file, for the results that a sync has recorded */
    struct buffer to_copy;
};

/* The path of a result below the staging directory or the current one. The caller frees it. */
static char *local_path(const struct transfer *self, const char *top, const char *path)
{
    const char *project = self->options->project;

    return text_format("%s%s%s%s%s", top, *top ? "/" : "", project, *project ? "/" : "", path);
}

/* The size and time in a field of w_find_changes, which prints the time with ten decimals. */
static struct stat status_of(const char *field)
{
    struct stat status = { 0 };
    char *rest;

    status.st_size = strtoll(field + 1, &rest, 10);
    status.st_mtim.tv_sec = strtoll(rest, &rest, 10);
    status.st_mtim.tv_nsec = *rest == '.' ? strtoll(rest + 1, NULL, 10) / 10 : 0;
    return status;
}

/* `local` is relative to `tree`. */
static bool has_same_file(int tree, const char *local, const struct stat *remote)
{
    struct stat status;

    return fstatat(tree, local, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           status.st_size == remote->st_size && !file_is_newer(&status, remote) &&
           !file_is_newer(remote, &status);
}

/* Whether the local file is the one that the cluster has. */
static bool is_here(const struct transfer *self, const char *path)
{
    owned(free) char *local = local_path(self, "", path);
    const struct stat remote = status_of(map_get(&self->fields, sync_key(path)));

    return has_same_file(AT_FDCWD, local, &remote);
}

static void select_results(struct transfer *self)
{
    owned(strings_done) struct strings environments = { NULL, 0 };
    struct map recorded = MAP_EMPTY;

    fields_foreach (&self->found, field)
        if (*field == 'E' && strcmp(field, "E.") != 0)
            strings_add_all(&environments, field + strlen("E./"), NULL);
    fields_foreach (&self->records.fields, field)
        if (record_path(field))
            map_put(&recorded, sync_key(record_path(field)), field);
    fields_foreach (&self->found, field) {
        const char *path = *field == 'F' ? strchr(field, '/') : NULL;
        bool is_wanted = path && path_is_safe(++path);
        for (size_t i = 0; is_wanted && i < environments.count; i++)
            is_wanted = !path_is_within(path, environments.items[i]);
        if (!is_wanted)
            continue;
        strings_add_all(&self->results, path, NULL);
        map_put(&self->fields, sync_key(path), field);
        if (map_get(&recorded, sync_key(path)) && !is_here(self, path)) {
            struct sync_file *file = NEW(struct sync_file);
            file->path = self->results.items[self->results.count - 1];
            map_put(&self->sent, sync_key(path), file);
        }
    }
    map_done(&recorded);
}

static bool is_unedited(const struct transfer *self, const char *local, const char *path)
{
    struct stat status;

    return lstat(local, &status) == 0 &&
           (records_have_fetch(&self->records, &status, path) ||
            (map_get(&self->sent, sync_key(path)) &&
             records_have_version(&self->records, sync_version(AT_FDCWD, local, status.st_mode),
                                  path)));
}

/* Whether a job that ended elsewhere has left this file behind. */
static bool is_outdated(const struct download *options, const char *local,
                        const struct stat *remote)
{
    int64_t modified_us = remote->st_mtim.tv_sec * SECOND_US + remote->st_mtim.tv_nsec / 1000;
    struct stat status;

    if (fstatat(options->versions.all, local, &status, AT_SYMLINK_NOFOLLOW) == 0)
        return !options->has_ended_there || !file_is_newer(remote, &status);
    for (size_t i = 0; i < options->exported_count; i++) {
        const struct exported *exported = &options->exported[i];
        bool is_inside = !*exported->path || path_is_within(local, exported->path);
        if (is_inside && (!options->has_ended_there || modified_us <= exported->ended_us))
            return true;
    }
    return false;
}

static void remove_staged(int tree, const char *local)
{
    owned(fd_close) int parent = files_open_parent(tree, local, false);

    if (parent >= 0)
        files_remove_tree(parent, basename(local));
}

static void choose(struct transfer *self, const char *path)
{
    const struct download *options = self->options;
    const struct sync_file *sent = map_get(&self->sent, sync_key(path));
    const struct stat remote = status_of(map_get(&self->fields, sync_key(path)));
    owned(free) char *local = local_path(self, "", path);

    if (sent && records_have_version(&self->records, sent->remote, path))
        return; /* a later sync has written it, or the job has only touched it */
    if (is_unedited(self, local, path))
        map_put(options->unedited, sync_key(local), options->unedited);
    if (is_outdated(options, local, &remote))
        return;
    if (faccessat(options->versions.all, local, F_OK, AT_SYMLINK_NOFOLLOW) < 0)
        strings_add_all(options->settled, local, NULL);
    if (is_here(self, path)) {
        remove_staged(options->versions.backups, local);
        remove_staged(options->versions.all, local);
    } else if (!has_same_file(options->versions.backups, local, &remote)) {
        fields_add_path(&self->to_copy, path);
    }
}

/* Without these records, the next sync would send the results back over their later versions. */
static bool record_fetch(struct transfer *self, const char *directory)
{
    owned(buffer_done) struct buffer fields = BUFFER_EMPTY, script = BUFFER_EMPTY;
    const struct versions *versions = &self->options->versions;
    const int trees[] = { versions->cluster, versions->backups, versions->all };
    struct stat status;

    for (size_t i = 0; i < self->results.count; i++) {
        const char *path = self->results.items[i];
        owned(free) char *local = local_path(self, "", path);
        for (size_t j = 0; j < ELEMENTS(trees); j++)
            if (fstatat(trees[j], local, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
                !records_have_fetch(&self->records, &status, path))
                record_add_fetch(&fields, &status, path);
    }
    if (!fields.length)
        return true;
    shell_quote(&script, "cd ", directory);
    fields_add_call(&script, " && w_fields", &fields);
    buffer_append_text(&script, " >>" HISTORY_FILE);
    login_shell_done(&self->shell);
    return login_shell_open(&self->shell, self->pool) &&
           login_shell_run(&self->shell, &script, &fields);
}

static bool copy_changes(struct transfer *self, const char *since)
{
    owned(buffer_done) struct buffer script = BUFFER_EMPTY;
    owned(free) char *target = local_path(self, self->options->staging, ".");

    shell_add_call(&script, "w_find_changes", since, NULL);
    if (!login_shell_run(&self->shell, &script, &self->found))
        return false;
    select_results(self);
    if (map_count(&self->sent) && !(sync_survey_begin(&self->shell, &self->sent) &&
                                    sync_survey_end(&self->shell, &self->sent)))
        return false;
    for (size_t i = 0; i < self->results.count; i++)
        choose(self, self->results.items[i]);
    if (!self->to_copy.length)
        return true;
    owned(fd_close) int made = files_open_parent(AT_FDCWD, target, true);
    return made >= 0 && login_shell_copy(&self->shell, &self->to_copy, target, NULL);
}

static int run(struct transfer *self, const Wafer__Job *job, const char *directory)
{
    const struct command *command = self->options->command;
    bool is_read = self->pool && login_shell_open(&self->shell, self->pool) &&
                   records_read(&self->records, &self->shell, directory, false);
    const char *since = is_read ? records_submission_time(&self->records, job) : NULL;

    if (is_read && !since)
        return message_fail(command, EXIT_NOTHING_MATCHED,
                            "%s on the cluster has no record of job %s", directory,
                            job_id_text(job).text);
    if (!is_read || !copy_changes(self, since))
        return message_fail(command, EXIT_IO, "cannot copy the files of job %s from %s%s",
                            job_id_text(job).text, directory,
                            self->pool ? "" : HINT "its pool is not in the site file");
    if (!record_fetch(self, directory)) /* as when the user's quota is full */
        message_note(command,
                     "warning: cannot record this fetch in %s, so the next --sync may send these "
                     "files back; list them in .gitignore",
                     directory);
    return 0;
}

int sync_download(const struct download *download, const Wafer__Job *job,
                  const Wafer__JobSpec *spec)
{
    owned(site_free) Wafer__Site *site = remote_pools_site(download->command);
    struct transfer self = { download, .pool = remote_pool_named(site, sync_pool_of(site, spec)) };
    int exit = run(&self, job, sync_directory_of(spec));
    struct sync_file *file;

    for (size_t cursor = 0; (file = map_next(&self.sent, &cursor));)
        free(file);
    map_done(&self.sent);
    map_done(&self.fields);
    login_shell_done(&self.shell);
    records_done(&self.records);
    buffer_done(&self.found);
    buffer_done(&self.to_copy);
    strings_done(&self.results);
    return exit;
}
