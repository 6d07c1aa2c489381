/* Collects the facts about the end of a program's ranks, for the verdict. */
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "engine/restart_check.h"
#include "exec/environment/full_disk.h"
#include "exec/supervisor/state.h"
#include "model/image/image.h"
#include "model/message.h"
#include "spool/processes.h"

/* The signal that has ended a rank or a command of its shell, which reports it as a code above 128.
 * 0: none has. */
static int fatal_signal(int status)
{
    int signal = WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status) - 128;

    return signal > 0 && signal < NSIG ? signal : 0;
}

static enum writers writers_after(const struct rank *failure)
{
    if (!failure)
        return WRITERS_EXITED;
    return WIFEXITED(failure->status) && WEXITSTATUS(failure->status) <= 128 ? WRITERS_FAILED
                                                                             : WRITERS_KILLED;
}

/* The soft limit whose signal has ended a rank, or a command of its shell. NULL if there is none.
 */
static const char *exceeded_limit(int status)
{
    int signal = fatal_signal(status);

    return signal == SIGXCPU   ? "SIGXCPU, the limit on CPU time (ulimit -t)"
           : signal == SIGXFSZ ? "SIGXFSZ, the limit on file size (ulimit -f)"
                               : NULL;
}

/* The limit or resource that the failed rank ran into, or NULL. */
static const char *find_shortage(struct supervisor *self, const struct rank *rank,
                                 bool looks_killed)
{
    /* Without a cgroup the count is the whole host's, so the rank must also look killed. */
    bool was_oom_killed = (self->attempt->cgroup || looks_killed) &&
                          processes_oom_kills(self->attempt->cgroup) > self->oom_kills;

    SET(&self->exit, out_of_memory, rank->streams[1].saw_out_of_memory || was_oom_killed);
    self->usage.lacked_gpu_memory = rank->streams[1].saw_full_gpu;
    if (self->usage.excess)
        return self->usage.excess;
    if (self->exit.out_of_memory)
        return "out of memory";
    if (exceeded_limit(rank->status))
        return exceeded_limit(rank->status);
    owned(free) char *full = full_disk_find(self->attempt, self->job_files.room_bytes / 2,
                                            rank->streams[1].saw_quota_error, &self->full_device);
    if (full)
        full_disk_free_images(self->attempt, self->full_device);
    return supervisor_keep(full);
}

static void note_exit(struct supervisor *self, struct program_exit exit)
{
    const char *advice = launch_hint(self, exit);

    if (!exit.hint && exit.failure)
        exit.hint = advice;
    ending_note_exit(&self->ending, exit);
    owned(free) char *warning = verdict_warning(&self->ending);
    if (warning)
        job_log_warn(&self->job_log, "%s", warning);
    if (verdict_decide(&self->ending).doubt) { /* its files count as after any exit with 0 */
        self->result_state.doubt = TAKE(warning);
        if (self->writers != WRITERS_LEFT_BEHIND)
            self->writers = WRITERS_EXITED;
    }
    const char *explanation = verdict_decide(&self->ending).explanation;
    if (advice && explanation != advice)
        job_log_note(&self->job_log, "%s", advice);
}

void exit_on_failure(struct supervisor *self)
{
    const struct rank *rank = self->ranks.first_failure;
    owned(free) char *failure = ranks_describe_failure(&self->ranks, self->attempt);

    self->ending.is_disturbed = true;
    supervisor_end_processes(self,
                             self->attempt->world_size > 1 ? WRITERS_KILLED : writers_after(rank));
    self->signal = WIFSIGNALED(rank->status) ? WTERMSIG(rank->status) : 0;
    self->exit.has_code = WIFEXITED(rank->status);
    self->exit.code = WEXITSTATUS(rank->status);
    SET(&self->exit, rank, rank->number);
    struct program_exit exit = {
        .failure = supervisor_keep(failure),
        .was_killed = fatal_signal(rank->status),
        .shortage = find_shortage(self, rank, fatal_signal(rank->status) == SIGKILL),
        .error = framework_error(self),
    };
    bool saw_read_only = rank->streams[0].saw_read_only || rank->streams[1].saw_read_only;
    if (saw_read_only && image_of_job(self->attempt->spec, false))
        exit.hint = IMAGE_READ_ONLY_HINT;
    if (rank->streams[1].saw_mlflow_run_error && self->attempt->launch->start->mlflow_run &&
        !self->facts.has_own_mlflow_run)
        exit.hint = "MLflow rejected a run, possibly the one that Waferd passed in MLFLOW_RUN_ID";
    trainer_describe_exit(self, &exit);
    note_exit(self, exit);
}

/* Says that the program has stopped before program.steps, or NULL. A guessed step only warns. */
static const char *find_unfinished(struct supervisor *self)
{
    const Wafer__Count *steps = self->attempt->spec->program->steps;
    const struct progress *progress = &self->progress;
    const Wafer__IndexedSave *save = self->job_files.latest.header->save;
    uint64_t step = progress->has_step ? progress->step : save ? save->step : 0;

    if (!steps || self->attempt->first_rank > 0 || step >= steps->value ||
        supervisor_cause(self) != WAFER__CAUSE__NO_CAUSE)
        return NULL;
    owned(free) char *detail = text_format("the program exited with code 0 at step %" PRIu64
                                           " of %" PRIu64 " (program.steps)",
                                           step, steps->value);
    if (progress_is_certain(progress) || !progress->has_step)
        return supervisor_keep(detail);
    job_log_warn(&self->job_log, "%s", detail);
    return NULL;
}

/* A log is only a copy of what the program prints. */
static enum change find_change(struct supervisor *self)
{
    struct job_files *job_files = &self->job_files;
    enum change change = CHANGED_NOTHING;

    scanner_wait(&self->scans.scanner);
    job_files_scan(job_files, true);
    index_foreach (&job_files->tree.files, file) {
        if (!file_is_regular(file) || file->modified_ns < self->scans.began_ns ||
            file->modified_ns <= self->scans.found_ns)
            continue;
        if (format_is_weights(&job_files->saves.format, file->path))
            return CHANGED_WEIGHTS;
        bool is_log =
            fnmatch("@(*.@(log|out|err)|log?(s)?(.txt))", basename(file->path), FNM_EXTMATCH) == 0;
        if (!is_log || change == CHANGED_NOTHING)
            change = is_log ? CHANGED_LOG : CHANGED_OUTPUT;
    }
    return change;
}

static struct restart_work describe_work(struct supervisor *self)
{
    const Wafer__RetryTerms *terms = self->attempt->launch->start->retry;
    const Wafer__ResumeState *state = self->backup.save_state;
    const struct progress *progress = &self->progress;
    bool follows_failure = terms && terms->has_failed_step;
    struct restart_work work = {
        .follows_failure = follows_failure,
        .earlier_step = max_u64(follows_failure ? terms->failed_step : progress->previous_step,
                                progress->resume_step),
        .resume_step = progress->resume_step,
        .total_steps = progress->has_status_lines ? progress->total : 0,
        .has_stepped = progress_has_stepped(progress),
        .step = progress->own_step,
        .is_step_certain = progress_is_certain(progress) && !progress->counts_in_epochs &&
                           !progress_has_restarted(progress),
    };

    if (!work.total_steps && state)
        work.total_steps = state->total_steps;
    if (restart_check(&work) != WORK_DONE) /* only then is a scan worth its time */
        work.change = find_change(self);
    return work;
}

static char *describe_missing_work(const struct restart_work *work, enum restart_finding finding)
{
    owned(free) char *total =
        work->total_steps ? text_format(" of %" PRIu64, work->total_steps) : NULL;
    owned(free) char *lack =
        finding == WORK_SKIPPED
            ? text_copy("without a step or a changed file")
            : text_format("although the failed attempt had reached step %" PRIu64,
                          work->earlier_step);

    return text_format("the restarted program exited with code 0 at step %" PRIu64 "%s, %s",
                       max_u64(work->step, work->resume_step), total ?: "", lack);
}

void exit_on_line(struct supervisor *self, const char *line)
{
    static const char *const signs[] = { "error",        "usage:",         "traceback",
                                         "unrecognized", "unknown option", "no such option" };

    self->output.has_line = true;
    for (size_t i = 0; self->resumption.path && !self->progress.has_step && i < ELEMENTS(signs);
         i++)
        self->output.has_error |= strcasestr(line, signs[i]) != NULL;
}

/* An adapter knows more: it reports whether the training has finished. */
static void check_restart(struct supervisor *self, struct program_exit *exit)
{
    const struct attempt *attempt = self->attempt;
    bool has_adapter =
        self->trainer.adapter.has_history || training_is_adapted(&self->trainer.training);

    if (!self->resumption.path || attempt->first_rank > 0 || attempt->launch->start->attempt == 1 ||
        has_adapter || supervisor_cause(self) != WAFER__CAUSE__NO_CAUSE)
        return;
    const struct restart_work work = describe_work(self);
    enum restart_finding finding = restart_check(&work);
    bool is_idle = !work.has_stepped && work.change == CHANGED_NOTHING;

    if (finding >= WORK_SKIPPED && !exit->unfinished) {
        owned(free) char *detail = describe_missing_work(&work, finding);
        exit->unfinished = supervisor_keep(detail);
    }
    exit->is_idle = finding >= WORK_SKIPPED || (finding == WORK_IN_DOUBT && exit->unfinished);
    /* A final evaluation prints its result, and a rejected argument an error. */
    bool may_have_evaluated = self->output.has_line && !self->output.has_error;
    if (finding == WORK_IN_DOUBT && !exit->unfinished && attempt->spec->program->n_resume_args &&
        !may_have_evaluated && !attempt->launch->start->accepts_start)
        self->ending.wrong_start =
            "the restarted program showed no step and changed no file; check in its log that it "
            "accepts its --resume-args, and then run 'wafer release' or 'wafer cancel'";
    if (is_idle)
        self->progress.first_result = RESULT_IS_NONE;
}

/* An adapter reports the end of a training itself. */
static bool lacks_steps(const struct supervisor *self)
{
    const struct progress *progress = &self->progress;

    if (self->attempt->first_rank > 0 || self->trainer.training.state != TRAINING_NOT_BEGUN)
        return false;
    if (progress_is_certain(progress) && progress->total)
        return progress->step < progress->total;
    return !progress->has_step && !self->facts.restored && !self->backup.has_saved;
}

/* On an older kernel, the adapter tells of the kill. That alone is not enough: a search such as Ray
 * Tune kills its own trials, but is one process of the script. */
static bool has_hidden_kill(struct supervisor *self)
{
    pipelines_collect(&self->pipelines);
    return self->pipelines.has_kill ||
           (self->pipelines.ended_count > 1 && training_was_killed(&self->trainer.training));
}

/* A failure that a wrapper has hidden gets the status that Python would have given. */
static void note_zero_exit(struct supervisor *self, struct program_exit exit)
{
    bool was_stopped = supervisor_cause(self) != WAFER__CAUSE__NO_CAUSE;

    exit.error = framework_error(self);
    exit.lacks_steps = lacks_steps(self);
    trainer_describe_exit(self, &exit);
    bool was_killed = exit.was_in_call || exit.has_hidden_kill;
    if (!was_stopped && verdict_overrides_status(&exit)) {
        self->exit.has_code = !was_killed;
        self->exit.code = EXIT_FAILURE;
        exit.shortage = find_shortage(self, self->ranks.items, was_killed);
    } else {
        exit.unfinished = find_unfinished(self);
        check_restart(self, &exit);
    }
    note_exit(self, exit);
    if (exit.error.cause != WAFER__CAUSE__NO_CAUSE && supervisor_has_succeeded(self) &&
        self->trainer.training.state != TRAINING_RETURNED)
        job_log_warn(&self->job_log,
                     "the program exited with code 0, but no step followed an error of its "
                     "framework%s%s",
                     exit.error.detail ? ": " : "", exit.error.detail ?: "");
}

/* Whether a background process may be writing the newest save. A loop that only watches the GPUs
 * has none of its files open, and has written less than its largest file. */
static bool may_save_in_background(struct supervisor *self)
{
    const struct saves *saves = &self->job_files.saves;
    uint64_t largest_bytes = 0;

    if (!saves->listing.count || saves->watched.is_open)
        return true;
    const struct save *newest = saves->listing.items;
    for (size_t i = 0; i < newest->count; i++)
        largest_bytes = max_u64(largest_bytes, newest->files[i]->bytes);
    return background_written_bytes(&self->ranks.background) >= largest_bytes;
}

/* What a kill of the background processes would leave of the result, or NULL if it may be whole. A
 * file that is still open is the work of such a process. */
static const char *find_missing_result(struct supervisor *self)
{
    struct job_files *job_files = &self->job_files;
    const struct tree *tree = &job_files->tree;
    bool has_result = self->resumption.path || tree->links.count || tree_has_lost_root(tree);

    index_foreach (&tree->files, file) {
        if (!file_is_regular(file) || file->changed_ns < self->scans.began_ns)
            continue;
        if (file->flags & FILE_OPEN && format_is_weights(&job_files->saves.format, file->path))
            return "a model file was still open";
        bool is_pid = fnmatch("?(*[._-])pid?(s)?(.txt)", basename(file->path), FNM_EXTMATCH) == 0;
        has_result |= file->bytes && !(file->flags & FILE_OPEN) && !is_pid;
    }
    if (has_result)
        return NULL;
    if (tree->is_users)
        return "no file in the output directory was complete";
    return background_is_computing(&self->ranks.background) ? "was computing" : NULL;
}

/* Call this before the kill. Returns the text of program_exit.abandoned. */
static const char *judge_leftover(struct supervisor *self, const char *name)
{
    const char *missing = self->attempt->first_rank == 0 ? find_missing_result(self) : NULL;
    owned(free) char *text = text_format(
        "the program exited while '%s' was still running in the background%s%s, so Waferd killed "
        "that process; to let it finish, add --wait-background; if it never ends, stop it with "
        "'kill' in the script",
        name, missing ? " and " : "", missing ?: "");

    if (missing)
        return supervisor_keep(text);
    job_log_warn(&self->job_log, "%s", text);
    return NULL;
}

void exit_on_all_ended(struct supervisor *self)
{
    const struct rank *failure = self->ranks.first_failure;
    int signal = failure ? fatal_signal(failure->status) : 0;
    bool may_have_leftovers = self->ranks.has_descendants && !self->is_signalled;
    owned(free) char *leftover =
        may_have_leftovers ? background_name(&self->ranks.background) : NULL;
    struct program_exit exit = { .failure = NULL };

    if (leftover) {
        checkpoints_scan(self, true);
        exit.abandoned = judge_leftover(self, leftover);
    }
    enum writers writers =
        leftover && may_save_in_background(self) ? WRITERS_LEFT_BEHIND : writers_after(failure);
    trainer_read(self);
    if (!self->is_signalled && self->trainer.training.state == TRAINING_DIED)
        writers = WRITERS_FAILED;
    if (!self->is_signalled && self->trainer.training.state == TRAINING_IN_CALL)
        writers = WRITERS_KILLED;
    exit.has_hidden_kill = !self->is_signalled && has_hidden_kill(self);
    exit.has_piped_error = !self->is_signalled && self->pipelines.has_error;
    if (exit.has_piped_error && writers == WRITERS_EXITED)
        writers = WRITERS_FAILED;
    if (exit.has_hidden_kill)
        writers = WRITERS_KILLED;
    if (writers == WRITERS_KILLED && self->stop.has_handler) /* only its wrapper was killed */
        writers = WRITERS_FAILED;
    if (writers == WRITERS_EXITED && self->stop.has_victim) /* only its wrapper has exited */
        writers = WRITERS_FAILED;
    /* A victim may have got the signal some seconds after its shell. */
    self->has_obeyed_signal =
        self->is_signalled && !self->stop.has_victim && (!signal || signal == self->stop.signal);
    self->exit.has_code = !failure;
    supervisor_end_processes(self, writers);
    if (self->usage.excess) /* it was found only now, and the main process has survived it */
        supervisor_note_stop(self, WAFER__CAUSE__PROGRAM, self->usage.excess);
    note_zero_exit(self, exit);
}
