/* The step that restores the job's files and finds the resume point. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "exec/files/initial.h"
#include "exec/prepare/steps.h"
#include "model/message.h"

enum { MOVES_LOGGED = 20 };

/* For ckpt_path="last". The second name goes when training begins, or Lightning would write its
 * own file as last-v1.ckpt. */
static void link_alias(struct supervisor *self)
{
    const Wafer__CheckpointFormat *rules = self->attempt->launch->format;
    const char *path = self->facts.restored;
    struct tree *tree = &self->job_files.tree;

    if (!rules || !rules->alias || tree->is_users)
        return;
    owned(free) char *alias =
        text_format("%.*s%s", (int)(basename(path) - path), path, rules->alias);
    if (symlink(basename(path), alias) == 0)
        tree->ignored = tree_relative(tree, alias);
}

void resumption_remove_alias(struct supervisor *self)
{
    struct tree *tree = &self->job_files.tree;
    owned(free) char *alias = tree->ignored ? tree_path(tree, tree->ignored) : NULL;
    char target[NAME_MAX + 1] = "";

    if (alias && readlink(alias, target, NAME_MAX) > 0 &&
        strcmp(target, basename(self->facts.restored)) == 0)
        unlink(alias);
    free(TAKE(tree->ignored));
}

static void report_moves(struct supervisor *self)
{
    const struct aside *aside = &self->job_files.aside;

    for (size_t i = 0; i < self->resumption.warnings.count; i++)
        job_log_warn(&self->job_log, "%s", self->resumption.warnings.items[i]);
    for (size_t i = 0; i < aside->count && i < MOVES_LOGGED; i++)
        job_log_note(&self->job_log, "moved %s to %s: it is unfinished, outdated or rolled back",
                     aside->items[i].from, aside->items[i].to);
    if (aside->count > MOVES_LOGGED)
        job_log_note(&self->job_log, "moved %zu more files there", aside->count - MOVES_LOGGED);
    for (size_t i = 0; i < self->resumption.notes.count; i++)
        job_log_note(&self->job_log, "%s", self->resumption.notes.items[i]);
}

/* A script that reads only WAFER_INIT_FROM would start from random weights. */
static void report_base_model(struct supervisor *self)
{
    const struct resumption *resumption = &self->resumption;

    if (!resumption->init_path || !resumption->path)
        return;
    job_log_note(&self->job_log, "the base model is %s (WAFER_BASE_MODEL)", resumption->init_path);
    if (resumption->is_guess)
        job_log_warn(&self->job_log,
                     "WAFER_INIT_FROM is unset because the job seems to have a save; a script that "
                     "needs its base model at every start must read WAFER_BASE_MODEL");
}

static void warn_of_adapter(struct supervisor *self)
{
    const char *path = initial_find_reference(&self->job_files);

    if (!path)
        return;
    job_log_note(&self->job_log, "%s names %s as its base model", path, self->facts.initial);
    job_log_warn(&self->job_log,
                 "the adapter names a copy of its base model that is deleted with the job; run "
                 "'wafer ckpt export %s DIR' and load the adapter onto that model",
                 self->attempt->spec->resume->init_from);
}

static void use_resumption(struct supervisor *self)
{
    const Wafer__StartJob *start = self->attempt->launch->start;
    const struct resumption *resumption = &self->resumption;
    const Wafer__CheckpointState *stored = start->weights_only ? NULL : start->resume;
    const Wafer__CheckpointState *from = resumption->in_place ? resumption->in_place : stored;
    Wafer__ResumeState *state = wafer__resume_state__unpack(NULL, from ? from->resume.len : 0,
                                                            from ? from->resume.data : NULL);

    report_moves(self);
    /* The other hosts recognise a shared directory by a fresh mark, and a restore may take long. */
    if (start->gang)
        job_files_mark(&self->job_files, &self->job_files.mark, false);
    self->facts.initial = resumption->init_path;
    self->facts.restored = resumption->path;
    self->facts.resume_step = resumption->step;
    if (from) {
        /* A later epoch may use a step again, so stored outputs take none from the program. */
        self->backup.last_step = from->step - from->outputs_only;
        self->backup.save_step = from->has_save_step ? from->save_step : from->step;
    }
    if (state)
        move_on_restored(self, state);
    if (resumption->path && state) {
        link_alias(self);
        self->progress.is_resume_step_exact =
            !resumption->is_guess && name_has_number(basename(resumption->path), resumption->step);
        progress_resume(&self->progress, resumption->step, state);
        self->backup.save_state = TAKE(state);
    }
    wafer__resume_state__free_unpacked(state, NULL);
    if (start->resume && !resumption->in_place)
        job_log_note(&self->job_log,
                     "restored checkpoint %" PRIu64 "@%" PRIu64 "; %" PRIu64 " bytes were fetched",
                     start->resume->job, start->resume->step, self->job_files.store.fetched_bytes);
    bool takes_resume_point = self->attempt->spec->program->n_resume_args > 0;
    if (resumption->is_guess && takes_resume_point)
        checkpoints_warn_of_guess(self, resumption->path);
    if (resumption->is_guess && !takes_resume_point)
        job_log_note(&self->job_log,
                     "running the same command again; WAFER_RESUME_FROM is only a guess: %s",
                     resumption->path);
    else if (resumption->path || resumption->init_path)
        job_log_note(&self->job_log, "%s from %s", resumption->path ? "resuming" : "starting",
                     resumption->path ? resumption->path : resumption->init_path);
}

static void report_wait(struct supervisor *self)
{
    owned(free) char *why =
        self->preparation.restore.has_warned ? NULL : transfer_failure(&self->job_files.store);

    if (!why)
        return;
    self->preparation.restore.has_warned = true;
    job_log_warn(&self->job_log, "the restore is waiting for the checkpoint store: %s", why);
}

/* File names stay out of the journal, so most reasons go only to the job's log. */
static struct step_result report_failure(struct supervisor *self, struct diag *diag)
{
    const struct worker *worker = &self->preparation.restore.worker;
    int error = worker->error;
    bool is_damage = error == -EBADMSG || error == -ENOENT;
    bool names_no_file = error == -ENOKEY || error == -EAGAIN;

    report_moves(self);
    if (error == -ENOPKG) {
        *diag = worker->diag;
        return STEP_FAILED(WAFER__CAUSE__CONFIG);
    }
    job_log_note(&self->job_log, "%s", worker->diag.text);
    const char *why = names_no_file ? worker->diag.text : strerror(-error);
    diag_fail(diag, error, "cannot restore the checkpoint: %s", is_damage ? "it is damaged" : why);
    if (is_damage && self->attempt->launch->start->resume)
        return STEP_FAILED(WAFER__CAUSE__CHECKPOINT_UNREADABLE);
    return STEP_FAILED(WAFER__CAUSE__CHECKPOINT_UNREACHABLE);
}

/* A first attempt without inputs has nothing to copy, and starts sooner without a thread. */
static bool may_block(const Wafer__StartJob *start)
{
    bool has_checkpoint = start->resume || start->in_place || start->init_in_place;
    bool is_restart = start->has_continued_job || start->attempt > 1;

    return has_checkpoint || is_restart || start->has_snapshot_job;
}

struct step_result prepare_restore(struct supervisor *self, struct diag *diag)
{
    struct worker *worker = &self->preparation.restore.worker;

    if (!worker->is_busy) {
        if (!gang_is_ready_to_restore(self))
            return STEP_WAITING;
        self->resumption.job_files = &self->job_files;
        if (may_block(self->attempt->launch->start)) {
            worker_start(worker, self->wake, resume_prepare, &self->resumption);
            return STEP_WAITING;
        }
        worker->error = resume_prepare(&self->resumption, &worker->diag);
    } else if (!worker_collect(worker)) {
        report_wait(self);
        return STEP_WAITING;
    }
    if (worker->error)
        return report_failure(self, diag);
    use_resumption(self);
    report_base_model(self);
    return STEP_DONE;
}

void prepare_restore_release(struct supervisor *self)
{
    worker_wait(&self->preparation.restore.worker);
    resumption_remove_alias(self);
    if (self->facts.initial && supervisor_has_succeeded(self))
        warn_of_adapter(self);
}
