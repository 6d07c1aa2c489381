/* Lets the next job have the systems while the last backup of a finished program goes on. */
#include <sys/statvfs.h>

#include "base/duration.h"
#include "exec/supervisor_state.h"
#include "io/system.h"
#include "model/message.h"

#define QUICK_BACKUP_US (SECOND_US / 10) /* a shorter one is not worth a journal record */
enum { PRIVATE_DISK_FRACTION = 10 };

/* Private files stay in the spool until they are stored, and the next job must not lack that space.
 * A job that also has an output directory keeps its systems: if the next job changed that
 * directory, the backup would end without the private files. */
static bool leaves_room(const struct supervisor *self)
{
    const struct tree *tree = &self->job_files.tree;
    struct statvfs disk;
    uint64_t bytes = 0;

    if (tree->is_users && !path_is_within(tree->root, tree->scratch))
        return !supervisor_has_private_files(self);
    index_foreach (&tree->files, file)
        bytes += file->bytes;
    return statvfs(self->attempt->scratch_dir, &disk) == 0 &&
           bytes <= disk_free_bytes(&disk) / PRIVATE_DISK_FRACTION;
}

static bool has_exited_with_zero(const struct supervisor *self)
{
    const Wafer__StartJob *start = self->attempt->launch->start;

    return start->may_free_systems && !start->replica && self->cause == WAFER__CAUSE__FINISHED &&
           self->writers == WRITERS_EXITED && !self->exit.loss_jumped;
}

/* A restarted agent must know at once that the attempt needs no systems. */
static void record_in_spool(const struct attempt *attempt)
{
    Wafer__RunStatus status = WAFER__RUN_STATUS__INIT;

    status.cgroup = (char *)attempt->cgroup;
    SET(&status, finished, true);
    spool_append(attempt->spool[SPOOL_STATE], &status.base);
}

/* In a directory that other jobs write to, the next of them would have to wait for this backup even
 * on other systems. */
static enum handover begin(struct supervisor *self)
{
    if (!has_exited_with_zero(self))
        return HANDOVER_NEVER;
    if (!self->backup.has_tried_last_save) /* an earlier save is still being uploaded */
        checkpoints_scan(self, true);
    if (self->job_files.is_shared || !leaves_room(self))
        return HANDOVER_NEVER;
    index_copy(&self->final_files, &self->job_files.tree.files);
    self->attempt->shared->epilog = EPILOG_DUE;
    return HANDOVER_EPILOG;
}

void handover_tick(struct supervisor *self)
{
    const struct attempt *attempt = self->attempt;

    if (self->handover == HANDOVER_UNDECIDED && !self->backup.capture.is_busy &&
        boottime_us() - self->drained_us >= QUICK_BACKUP_US)
        self->handover = begin(self);
    if (self->handover != HANDOVER_EPILOG ||
        (attempt->settings.epilog && attempt->shared->epilog != EPILOG_DONE))
        return;
    /* After a failed epilog, the end of the attempt drains the systems. */
    self->handover = *attempt->shared->hook_failure.text ? HANDOVER_NEVER : HANDOVER_DONE;
    if (self->handover == HANDOVER_NEVER)
        return;
    record_in_spool(attempt);
    self->is_urgent = true;
}

bool handover_lost_files(struct supervisor *self)
{
    const struct tree *tree = &self->job_files.tree;

    if (self->handover != HANDOVER_DONE || supervisor_has_private_files(self))
        return false;
    /* A file that was open belongs to a process outside the job, such as `tee out/log`. */
    index_foreach (&self->final_files, file)
        if (file_is_regular(file) && !(file->flags & FILE_OPEN) &&
            !index_find_version(&tree->files, file)) {
            job_log_note(&self->job_log, "%s changed after the program had ended", file->path);
            job_log_warn(&self->job_log,
                         "the output directory changed before its last backup was complete; give "
                         "each job its own directory, or start the next job with --after");
            return true;
        }
    return false;
}
