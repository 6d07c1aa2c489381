/* Lets the next job have the systems while the last backup of a finished program goes on. */
#include <sys/statvfs.h>

#include "base/duration.h"
#include "base/minmax.h"
#include "exec/supervisor/state.h"
#include "io/system.h"

#define QUICK_BACKUP_US (SECOND_US / 10) /* a shorter one is not worth a journal record */
#define STALL_US        MINUTE_US
enum { PRIVATE_DISK_FRACTION = 10 };

/* Private files stay in the spool until they are stored, and the next job must not lack that space.
 * A job that also has an output directory keeps its systems: if the next job changed that
 * directory, the backup would end without the private files. */
static bool leaves_room(const struct supervisor *self)
{
    const struct tree *tree = &self->job_files.tree;
    struct statvfs disk;
    uint64_t bytes = 0;

    if (job_files_have_lasting_root(&self->job_files))
        return !supervisor_has_private_files(self);
    index_foreach (&tree->files, file)
        bytes += file->bytes;
    return statvfs(self->attempt->scratch_dir, &disk) == 0 &&
           bytes <= disk_free_bytes(&disk) / PRIVATE_DISK_FRACTION;
}

static bool has_exited_with_zero(const struct supervisor *self)
{
    const Wafer__StartJob *start = self->attempt->launch->start;
    bool has_exited = self->writers == WRITERS_EXITED || self->writers == WRITERS_LEFT_BEHIND;

    return start->may_free_systems && !start->replica && has_exited &&
           supervisor_cause(self) == WAFER__CAUSE__FINISHED;
}

/* In a directory that other jobs write to, the next of them would have to wait for this backup even
 * on other systems. */
static enum handover_stage begin(struct supervisor *self)
{
    bool has_failed = self->scans.has_tried_last_save && !self->job_files.latest.header->succeeded;

    if (!has_exited_with_zero(self) || has_failed)
        return HANDOVER_NEVER;
    if (!self->scans.has_tried_last_save) /* an earlier save is still being uploaded */
        checkpoints_scan(self, true);
    if (self->job_files.is_shared || !leaves_room(self))
        return HANDOVER_NEVER;
    checkpoints_fix_result(self);
    self->attempt->shared->epilog = EPILOG_DUE;
    return HANDOVER_EPILOG;
}

/* The controller reads a backup again to verify it, which may take as long as the upload did. */
bool handover_is_stalled(const struct supervisor *self)
{
    const struct backup *backup = &self->backup;
    int64_t since_us = max_i64(self->handover.advanced_us, self->drained_us);
    bool is_uploading = backup->count && backup->queue[0]->stage == UPLOADING;
    int64_t extra_us = is_uploading ? 0 : since_us - self->drained_us;

    return self->suspended || boottime_us() - since_us > STALL_US + extra_us;
}

/* Between two tries of the last backup, the queue is empty. After a complete backup there may be no
 * report for the record, so the job keeps its systems until its sync ends. */
static bool is_slow(const struct supervisor *self)
{
    const struct backup *backup = &self->backup;
    bool is_working = backup->count > 0 || (self->result.sync.is_busy && !backup->is_complete);

    return is_working && !backup->capture.is_busy &&
           boottime_us() - self->drained_us >= QUICK_BACKUP_US;
}

void handover_tick(struct supervisor *self)
{
    const struct attempt *attempt = self->attempt;
    bool has_run_epilog = !attempt->settings.epilog || attempt->shared->epilog == EPILOG_DONE;

    if (atomic_exchange(&self->job_files.store.has_advanced, false) || supervisor_is_cut_off(self))
        self->handover.advanced_us = boottime_us();
    if (self->handover.stage == HANDOVER_UNDECIDED && is_slow(self))
        self->handover.stage = begin(self);
    if (self->handover.stage == HANDOVER_EPILOG && has_run_epilog) {
        /* After a failed epilog, the end of the attempt drains the systems. */
        bool may_free = !*attempt->shared->hook_failure.text &&
                        result_record(self, &self->result.index, self->result.report) == 0;
        self->handover.stage = may_free ? HANDOVER_DONE : HANDOVER_NEVER;
        self->is_urgent = true;
    }
    if (self->handover.stage == HANDOVER_DONE)
        result_sync(self);
}

void handover_recall(struct supervisor *self)
{
    self->handover.stage = HANDOVER_DONE;
}
