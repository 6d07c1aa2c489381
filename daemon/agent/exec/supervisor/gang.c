/* A job on several hosts. Supervisors exchange notes through their agents and the controller. Each
 * note holds its sender's whole state and is repeated, so any may be lost.
 *
 * The leader chooses the rendezvous port and each checkpoint, one round at a time. All hosts then
 * copy and upload their own files at once, and the leader reports their indexes to the controller.
 * Before a restart, the others tell the leader whether they see its output directory. If all do, it
 * chooses the resume point as a single host would, and sends its choice with the port.
 * When a rank fails, every host kills its ranks and stays until the outputs are stored. */
#include <errno.h>
#include <string.h>

#include "base/duration.h"
#include "exec/files/private_saves.h"
#include "exec/supervisor/state.h"
#include "model/message.h"

#define FIRST_PART_US (2 * SECOND_US) /* nothing says yet whether this host has files of a save */

static void message_free(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

static uint32_t member_count(const struct supervisor *self)
{
    const Wafer__Gang *gang = self->attempt->launch->start->gang;

    return gang ? gang->member_count : 1;
}

/* ---- the leader ---- */

static const Wafer__GangNote__Part *part_of(const struct supervisor *self, uint32_t member)
{
    const Wafer__GangNote__Part *part = self->gang.parts ? self->gang.parts[member] : NULL;

    return part && part->round == self->scans.round ? part : NULL;
}

bool gang_has_stored(const struct supervisor *self)
{
    for (uint32_t i = 1; i < member_count(self); i++)
        if (!part_of(self, i) || part_of(self, i)->n_shards != 1)
            return false;
    return true;
}

/* Until an upload has ended, another host may still find its part of the save incomplete. */
bool gang_is_in_one_directory(const struct supervisor *self, Wafer__CheckpointReport__Kind kind)
{
    return member_count(self) == 1 || (kind != WAFER__CHECKPOINT_REPORT__KIND__BEGUN &&
                                       map_count(&self->gang.following) + 1 == member_count(self));
}

void gang_complete_report(const struct supervisor *self, Wafer__CheckpointReport *report)
{
    for (uint32_t i = 1; i < member_count(self); i++) {
        const Wafer__GangNote__Part *part = part_of(self, i);
        MESSAGE_APPEND(report, shards, MESSAGE_COPY(part->shards[0]));
        report->resume->file_bytes += (int64_t)part->bytes;
        report->resume->piece_bytes += part->piece_bytes;
        report->resume->new_bytes += part->new_bytes;
    }
}

/* A host answers once the program may overwrite its files. */
static void collect(struct supervisor *self, struct checkpoint *checkpoint)
{
    bool has_all = true, has_changed = false, is_skipped = false;
    const char *error = NULL;

    for (uint32_t i = 1; i < member_count(self); i++) {
        const Wafer__GangNote__Part *part = part_of(self, i);
        has_all &= part != NULL;
        has_changed |= part && part->changed;
        is_skipped |= part && part->skipped;
        error = part && part->error ? part->error : error;
    }
    if (checkpoint->is_unchanged && has_changed) {
        backup_on_changed_elsewhere(self);
        self->is_urgent = true;
    }
    if (checkpoint->stage == CAPTURING || checkpoint->stage == REPORTED)
        return;
    if (error && checkpoint->stage != UPLOADING)
        backup_on_failed(self, is_skipped ? -EIO : -ESTALE, error);
    else if (has_all && checkpoint->is_unchanged)
        backup_on_verified(self);
    else if (has_all && !error && checkpoint->is_awaited && checkpoint->capture.has_copied_all)
        announce_answer(self, NULL);
}

/* ---- the others ---- */

void gang_on_failure(struct supervisor *self, const char *why)
{
    free(self->gang.error);
    self->gang.error = text_copy(why);
    self->is_urgent = true;
}

static int find_part(struct supervisor *self, struct save *ret, struct diag *diag)
{
    const Wafer__IndexedSave *wanted = self->gang.wanted->save;
    int64_t waited_us = boottime_us() - self->gang.wanted_us;
    bool is_running = self->stage == STAGE_RUN;

    self->job_files.saves.has_part = self->backup.has_saved && self->backup.verified_round;
    int r = saves_part(&self->job_files.saves, &self->job_files.tree, wanted, ret, diag);
    bool has_marker = wanted->certainty >= SAVE_MARKED;
    bool was_killed = !is_running && self->writers >= WRITERS_LEFT_BEHIND;
    bool may_be_torn = !has_marker && ret->modified_ns > self->job_files.saves.closed_ns;
    bool may_begin_late = !has_marker && !self->backup.has_saved && waited_us < FIRST_PART_US;

    if (r == 0 && was_killed && may_be_torn)
        r = diag_fail(diag, -EAGAIN, "a host was interrupted while it wrote %s", wanted->path);
    if (r == 0 && is_running && may_begin_late)
        return -EAGAIN;
    bool relies_on_marker = r == 0 && is_running && wanted->certainty == SAVE_MARKED;
    if (relies_on_marker && tree_has_missed_file(&self->job_files.tree, wanted->path)) {
        checkpoints_ask_for_full_scan(self);
        r = diag_fail(diag, -EAGAIN, "a host is still writing %s", wanted->path);
    }
    return r == -EAGAIN && (!is_running || waited_us > attempt_grace_us(self->attempt)) ? -ESTALE
                                                                                        : r;
}

static void take_part(struct supervisor *self)
{
    const Wafer__GangNote__Wanted *wanted = self->gang.wanted;
    owned(save_done) struct save save = { .path = NULL };
    struct job_files *job_files = &self->job_files;
    Wafer__IndexedSave described;
    struct diag diag;
    const struct scanner *scanner = &self->scans.scanner;

    if (self->stage != STAGE_RUN) {
        checkpoints_scan(self, true);
    } else if (scanner->worker.is_busy) {
        return;
    } else if (scanner->began_us < self->gang.wanted_us) {
        checkpoints_ask_for_full_scan(self);
        return;
    }
    int r = wanted->save ? find_part(self, &save, &diag) : 0;
    if (r == -EAGAIN)
        return;
    checkpoints_join_round(self, wanted->round);
    gang_on_failure(self, r < 0 ? diag.text : NULL);
    if (r < 0)
        return;
    if (wanted->save) {
        described = *wanted->save;
        described.written_count = saves_describe(&job_files->saves, &save, 0).written_count;
        save.modified_ns = save.count ? save.modified_ns : described.modified_ns;
    }
    job_files->may_share &= !wanted->resend;
    struct checkpoint *checkpoint = job_files_checkpoint(
        job_files, wanted->save ? &save : NULL, wanted->save ? &described : NULL, self->writers);
    const struct strings private_saves = { wanted->private_saves, wanted->n_private_saves };
    checkpoint->is_private = wanted->is_private && private_saves.count;
    checkpoint->may_skip |= checkpoint->is_private;
    if (!private_saves_add(job_files, &private_saves, checkpoint) && checkpoint->is_private) {
        gang_on_failure(self, "a host lacks its files of a private save");
        checkpoint_free(checkpoint);
        return;
    }
    checkpoint->round = wanted->round;
    checkpoint->is_final = wanted->final;
    checkpoint->is_unchanged =
        !wanted->changed && index_is_same(&checkpoint->index, &job_files->settled);
    checkpoint->report = message_create(&wafer__checkpoint_report__descriptor);
    checkpoint->report->job = job_files->tree.job;
    checkpoint->report->step = wanted->step;
    backup_add(self, checkpoint);
}

static void follow(struct supervisor *self)
{
    const Wafer__GangNote__Wanted *wanted = self->gang.wanted;
    const struct backup *backup = &self->backup;
    struct checkpoint *checkpoint = backup->count ? backup->queue[0] : NULL;

    if (!wanted || backup->capture.is_busy || backup->transfer.is_busy)
        return;
    if (checkpoint && checkpoint->round == self->gang.verified_round)
        backup_on_verified(self);
    else if (checkpoint && checkpoint->round < wanted->round)
        backup_on_failed(self, wanted->resend ? -EIO : -ESTALE, NULL);
    else if (checkpoint && wanted->changed)
        backup_on_changed_elsewhere(self);
    if (backup->count == 0 && wanted->round > self->scans.round &&
        (self->stage == STAGE_DRAIN || (self->stage == STAGE_RUN && !wanted->final)))
        take_part(self);
}

/* ---- both ---- */

/* Whether the restore may begin. The leader has not yet replaced the mark of the last attempt, so
 * a host that reads the same mark has the same directory. */
bool gang_is_ready_to_restore(void *supervisor)
{
    struct supervisor *self = supervisor;
    const Wafer__StartJob *start = self->attempt->launch->start;

    if (start->gang && self->attempt->launch->run_dir) {
        self->resumption.hosts_share_disk = true;
        return self->attempt->first_rank == 0 || self->facts.port;
    }
    if (!start->gang || !self->attempt->output_dir)
        return true;
    if (!self->gang.has_read_mark) {
        self->gang.mark = mark_read_path(self->attempt->output_dir);
        self->gang.has_read_mark = self->is_urgent = true;
    }
    if (self->attempt->first_rank > 0)
        return self->facts.port;
    bool has_run_here = (self->gang.mark.job == start->job && start->attempt > 1) ||
                        job_files_continues(start, self->gang.mark.job);
    if (!has_run_here || self->gang.has_other_disk || self->gang.is_broken)
        return true;
    self->resumption.hosts_share_disk = map_count(&self->gang.sharing) + 1 == member_count(self);
    return self->resumption.hosts_share_disk;
}

static void note_disk(struct supervisor *self, const Wafer__GangNote__Disk *disk)
{
    if (!disk || disk->mark_ns != self->gang.mark.seen_ns)
        self->gang.has_other_disk = true;
    else if (disk->member > 0 && disk->member < member_count(self))
        map_put(&self->gang.sharing, disk->member, self);
}

void gang_tick(struct supervisor *self)
{
    struct checkpoint *checkpoint = self->backup.count ? self->backup.queue[0] : NULL;
    bool needs_others = !checkpoint || !gang_has_stored(self);

    if (self->attempt->first_rank > 0)
        follow(self);
    else if (checkpoint)
        collect(self, checkpoint);
    /* The failure of the host that has gone decides the outcome. */
    if (self->gang.is_broken && self->stage == STAGE_DRAIN && needs_others)
        supervisor_abort(self, WAFER__CAUSE__PROGRAM, NULL);
}

void gang_on_note(struct supervisor *self, const Wafer__GangNote *note)
{
    const Wafer__GangNote__Part *part = note->part;
    const Wafer__GangNote__Wanted *wanted = note->wanted, *before = self->gang.wanted;

    self->gang.is_broken |= note->broken;
    if (note->failed && !supervisor_is_disturbed(self)) {
        self->ending.is_disturbed = self->is_urgent = true;
        supervisor_kill(self, WAFER__CAUSE__PROGRAM, NULL);
    }
    if (self->attempt->first_rank == 0) {
        if (!prepare_has_restored(&self->preparation))
            note_disk(self, note->disk);
        if (note->disk && note->disk->is_leaders && note->disk->member > 0 &&
            note->disk->member < member_count(self))
            map_put(&self->gang.following, note->disk->member, self);
        if (!part || part->member >= member_count(self))
            return;
        if (!self->gang.parts)
            self->gang.parts = memory_new(member_count(self) * sizeof(void *));
        message_free(self->gang.parts[part->member]);
        self->gang.parts[part->member] = MESSAGE_COPY(part);
        return;
    }
    if (note->verified_round > self->gang.verified_round)
        self->gang.verified_round = note->verified_round;
    if (wanted && (!before || wanted->round >= before->round)) {
        if (!before || wanted->round > before->round)
            self->gang.wanted_us = boottime_us();
        message_free(self->gang.wanted);
        self->gang.wanted = MESSAGE_COPY(wanted);
    }
    if (note->resume && !self->facts.port && note->port)
        self->resumption.leaders = MESSAGE_COPY(note->resume);
    if (note->port)
        self->facts.port = note->port;
    self->is_urgent |= !self->facts.port; /* the leader may have missed this host's first note */
}

static Wafer__GangNote__Part *describe_part(const struct supervisor *self,
                                            struct checkpoint *checkpoint)
{
    Wafer__GangNote__Part part = WAFER__GANG_NOTE__PART__INIT;
    Wafer__ShardState shard, *shards[] = { &shard };
    bool is_safe = checkpoint && checkpoint->stage > CAPTURING &&
                   (checkpoint->capture.has_copied_all || checkpoint->stage == UPLOADED ||
                    self->stage != STAGE_RUN);

    if (!is_safe && !self->gang.error)
        return NULL;
    part.member = self->job_files.tree.member;
    part.error = self->gang.error;
    part.has_skipped = part.skipped = part.error && self->backup.skipped_round == self->scans.round;
    SET(&part, round, self->scans.round);
    SET(&part, changed, checkpoint && !checkpoint->is_unchanged);
    if (checkpoint && checkpoint->stage == UPLOADED) {
        shard = backup_index_shard(checkpoint);
        part.shards = shards;
        part.n_shards = 1;
        part.bytes = checkpoint->file_bytes;
        SET(&part, piece_bytes, (int64_t)checkpoint->piece_bytes);
        SET(&part, new_bytes, (int64_t)checkpoint->new_bytes);
    }
    return MESSAGE_COPY(&part);
}

Wafer__GangNote *gang_describe(const struct supervisor *self)
{
    struct checkpoint *checkpoint = self->backup.count ? self->backup.queue[0] : NULL;
    Wafer__GangNote *note = message_create(&wafer__gang_note__descriptor);
    Wafer__GangNote__Wanted wanted = WAFER__GANG_NOTE__WANTED__INIT;

    note->job = self->attempt->launch->start->job;
    note->fence = MESSAGE_COPY(self->attempt->launch->start->fence);
    SET(note, failed, supervisor_is_disturbed(self));
    if (self->attempt->first_rank > 0) {
        note->part = describe_part(self, checkpoint);
        note->disk = message_create(&wafer__gang_note__disk__descriptor);
        note->disk->member = self->job_files.tree.member;
        note->disk->mark_ns = self->gang.mark.seen_ns;
        SET(note->disk, is_leaders,
            prepare_has_restored(&self->preparation) && self->job_files.tree.is_leaders);
        return note;
    }
    SET(note, port, self->facts.port);
    if (self->facts.port && self->resumption.for_others)
        note->resume = MESSAGE_COPY(self->resumption.for_others);
    SET(note, verified_round, self->backup.verified_round);
    if (!checkpoint)
        return note;
    wanted.step = checkpoint->report->step;
    wanted.final = checkpoint->is_final;
    SET(&wanted, changed, !checkpoint->is_unchanged);
    wanted.save = checkpoint->has_new_save ? checkpoint->index.header->save : NULL;
    wanted.private_saves = checkpoint->private_saves.items;
    wanted.n_private_saves = checkpoint->private_saves.count;
    wanted.has_is_private = wanted.is_private = checkpoint->is_private;
    SET(&wanted, round, checkpoint->round);
    SET(&wanted, resend, self->backup.was_refused);
    note->wanted = MESSAGE_COPY(&wanted);
    return note;
}
