/* Restores the saves that a restarted script has deleted; see files/restore/deleted.h. */
#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>

#include "exec/supervisor/state.h"
#include "io/files.h"

#define REQUEST_PREFIX "restore-" /* see adapters/facts.py */

void trainer_watch_deleted(struct supervisor *self)
{
    deleted_init(&self->deleted.saves, &self->job_files);
}

void trainer_restore_deleted(struct supervisor *self)
{
    self->deleted.wants_restore = true;
}

void trainer_look_for_emptied(struct supervisor *self)
{
    self->deleted.wants_emptied = true;
}

/* A request is deleted even after a failure. The adapter then warns, or holds the job. */
static int answer_requests(void *supervisor, struct diag *diag)
{
    struct supervisor *self = supervisor;
    DIR *list = opendir(self->trainer.adapter.directory);
    int r = 0;

    if (!list)
        return 0;
    for (const struct dirent *entry; (entry = readdir(list));) {
        owned(buffer_done) struct buffer request = BUFFER_EMPTY;
        if (strncmp(entry->d_name, REQUEST_PREFIX, strlen(REQUEST_PREFIX)) != 0)
            continue;
        files_read_path(dirfd(list), entry->d_name, PATH_MAX, &request);
        owned(free) char *directory = buffer_text(&request);
        if (r == 0)
            r = deleted_restore(&self->deleted.saves, directory, diag);
        unlinkat(dirfd(list), entry->d_name, 0);
    }
    closedir(list);
    return r;
}

static int restore_all(void *deleted, struct diag *diag)
{
    return deleted_restore(deleted, "", diag);
}

/* File names stay out of the journal. */
static void warn_of_emptied(struct supervisor *self, const char *path)
{
    const Wafer__CheckpointState *backup = self->attempt->launch->start->resume;

    if (!path || !backup)
        return;
    job_log_note(&self->job_log, "the restart has emptied %s", path);
    job_log_warn(&self->job_log,
                 "the restart has emptied a file of the output directory, which the job's log "
                 "names; the backup %" PRIu64 "@%" PRIu64 " has its earlier contents, and "
                 "'wafer ckpt pin' keeps that backup",
                 backup->job, backup->step);
}

static void report(struct supervisor *self)
{
    const struct worker *worker = &self->deleted.restorer;
    struct deleted *deleted = &self->deleted.saves;

    if (worker->error)
        job_log_note(&self->job_log, "cannot restore the saves that the script has deleted: %s",
                     worker->diag.text);
    if (deleted->restored_count)
        job_log_note(&self->job_log,
                     "restored %zu files of earlier attempts, which the script had deleted",
                     deleted->restored_count);
    deleted->restored_count = 0;
    warn_of_emptied(self, TAKE(deleted->emptied));
}

/* Otherwise the next attempt would take the deletion for the user's. */
static bool has_ended_before_training(const struct supervisor *self)
{
    return self->stage == STAGE_DRAIN && self->deleted.saves.job_files &&
           self->trainer.training.state == TRAINING_NOT_BEGUN && !supervisor_has_succeeded(self);
}

bool trainer_is_restoring(struct supervisor *self)
{
    struct worker *worker = &self->deleted.restorer;

    if (worker_collect(worker))
        report(self);
    if (worker->is_busy) {
        self->blocked_us = boottime_us();
    } else if (self->deleted.wants_restore) {
        self->deleted.wants_restore = false;
        worker_start(worker, self->wake, answer_requests, self);
    } else if (self->deleted.wants_emptied) {
        self->deleted.wants_emptied = false;
        worker_start(worker, self->wake, deleted_find_emptied, &self->deleted.saves);
    } else if (has_ended_before_training(self) && !self->deleted.has_restored_at_end) {
        self->deleted.has_restored_at_end = true;
        worker_start(worker, self->wake, restore_all, &self->deleted.saves);
    }
    return worker->is_busy;
}
