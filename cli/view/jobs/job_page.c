#include "cli/view/jobs/job_page.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "cli/text/units.h"
#include "cli/text/user.h"
#include "cli/view/data_text.h"
#include "cli/view/jobs/event_line.h"
#include "cli/view/jobs/fault_cost.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/page.h"
#include "cli/view/jobs/sweep_text.h"
#include "model/attempt_files.h"
#include "model/files/originals.h"
#include "model/job/outputs.h"
#include "model/job/job.h"
#include "model/bind/priority.h"
#include "model/job/program.h"

/* Fields of a page are often made of several parts, some of which are not known. */
static void add_part(struct buffer *value, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void add_part(struct buffer *value, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    owned(free) char *part = text_vformat(format, arguments);
    va_end(arguments);
    if (value->length)
        buffer_append_text(value, ", ");
    buffer_append_text(value, part);
}

static void print_parts(const struct command *command, const char *name, struct buffer *value)
{
    owned(free) char *text = buffer_text(value);

    page_field(command, name, text);
}

static void print_heading(const struct command *command, const Wafer__Job *job)
{
    page_heading(command, job->state < JOB_STATES ? job_style(job) : STYLE_NONE,
                 "job %s  %s  %s%s%s", job_id_text(job).text, job->name ? job->name : "-",
                 job->has_state ? job_state_name(job->state) : "-", job->has_phase ? " " : "",
                 job->has_phase ? job_phase_name(job->phase) : "");
    if (job->title && *job->title)
        page_field(command, "title", job->title);
}

static void print_owner(const struct command *command, const Wafer__Job *job)
{
    owned(buffer_done) struct buffer value = BUFFER_EMPTY;

    add_part(&value, "%s", job->user ? job->user : "-");
    if (job->owner)
        add_part(&value, "for %s", job->owner);
    if (job->project)
        add_part(&value, "project %s", job->project);
    if (job->second_queue)
        add_part(&value, "queues %s and %s", job->queue, job->second_queue);
    else if (job->queue)
        add_part(&value, "queue %s", job->queue);
    if (job->has_priority) {
        char priority[PRIORITY_TEXT_SIZE];
        priority_format(job->priority, priority);
        add_part(&value, "priority %s", priority);
    }
    if (job->qos)
        add_part(&value, "QOS %s", job->qos);
    owned(free) char *label = classification_text(job->class_, job->categories, job->n_categories);
    if (job->has_class_ && (job->class_ != WAFER__LABEL__LEVEL__internal || job->n_categories))
        add_part(&value, "class %s", label);
    print_parts(command, "owner", &value);
    for (size_t i = 0; i < job->n_datasets; i++)
        page_field(command, i ? "" : "datasets", job->datasets[i]->name);
    for (size_t i = 0; i < job->n_approvals; i++)
        page_field(command, "approval", job->approvals[i]);
}

static void print_reason(const struct command *command, const Wafer__Job *job, bool has_ranks)
{
    const Wafer__Job__WaitReason *reason = job->reason;
    owned(buffer_done) struct buffer blockers = BUFFER_EMPTY;
    owned(free) char *why = job_why_text(job);

    if (!*why) {
        if (job->detail && *job->detail)
            page_field(command, "detail", job->detail);
        return;
    }
    const char *rank = has_ranks ? NULL : strstr(why, ": rank 0 "), *name = reason ? "reason" : "cause";
    if (rank) /* JSON keeps the released text */
        page_format(command, name, "%.*s: the program %s", (int)(rank - why), why, rank + strlen(": rank 0 "));
    else
        page_field(command, name, why);
    if (!reason)
        return;
    if (job->detail && !job->has_cause && !strstr(why, job->detail)) /* Slurm's state */
        page_field(command, "detail", job->detail);
    if (job_needs_text(job))
        page_field(command, "needs", job_needs_text(job));
    if (reason->since)
        page_time(command, "since", reason->since);
    for (size_t i = 0; i < reason->n_blockers; i++) {
        const Wafer__Job__Blocker *blocker = reason->blockers[i];
        if (blocker->has_id)
            add_part(&blockers, "%s %" PRIu64, blocker->kind, blocker->id);
        else
            add_part(&blockers, "%s %s", blocker->kind, blocker->name ? blocker->name : "");
    }
    if (blockers.length)
        print_parts(command, "blocked by", &blockers);
    owned(free) char *start = job_start_text(job, command->utc);
    page_field(command, "starts", start);
}

static const char *name_of(const ProtobufCEnumDescriptor *type, int value)
{
    const ProtobufCEnumValue *found = protobuf_c_enum_descriptor_get_value(type, value);

    return found ? found->name : "-";
}

static void print_conditions(const struct command *command, const Wafer__Job *job)
{
    owned(buffer_done) struct buffer value = BUFFER_EMPTY;

    if (job->begin_at)
        page_time(command, "begins", job->begin_at);
    if (job->deadline_at)
        page_time(command, "deadline", job->deadline_at);
    for (size_t i = 0; i < job->n_after; i++) {
        const Wafer__Job__After *after = job->after[i];
        add_part(&value, "%s %s%" PRIu64 " (%s)",
                 name_of(&wafer__job__after__kind__descriptor, (int)after->kind),
                 after->array ? "array " : "", after->job,
                 name_of(&wafer__job__after__status__descriptor, (int)after->status));
    }
    if (value.length)
        print_parts(command, "after", &value);
}

static void print_systems(const struct command *command, const Wafer__Job *job, const char *gpus)
{
    owned(buffer_done) struct buffer value = BUFFER_EMPTY;
    const Wafer__Job__Systems *systems = job->systems;

    if (systems && systems->has_requested)
        add_part(&value, "%" PRIu32, systems->requested);
    if (systems && systems->has_min && systems->min != systems->requested)
        add_part(&value, "at least %" PRIu32, systems->min);
    if (systems && systems->n_allocated)
        add_part(&value, "on %s", systems->allocated[0]);
    for (size_t i = 1; systems && i < systems->n_allocated; i++)
        buffer_format(&value, " %s", systems->allocated[i]);
    if (job->pool)
        add_part(&value, "pool %s", job->pool);
    if (gpus)
        add_part(&value, "%s", gpus);
    else if (job->platform)
        add_part(&value, "platform %s", job->platform);
    print_parts(command, "systems", &value);
}

/* The last loss is NaN or infinite. Job.progress and Job.result then have the last finite one. */
static bool has_diverged(const Wafer__Job *job)
{
    double loss;

    return job_metric(job, "loss", &loss) && !isfinite(loss);
}

static void print_progress(const struct command *command, const Wafer__Job *job)
{
    const Wafer__Job__Progress *progress = job->progress;
    owned(buffer_done) struct buffer value = BUFFER_EMPTY;

    if (!progress || !progress->has_step)
        return;
    add_part(&value, "step %s", units_grouped(progress->step).text);
    if (job_shows_total(job))
        buffer_format(&value, " of %s (%u%%)", units_grouped(progress->max_steps).text,
                      job_percent(job));
    if (progress->has_eta_s)
        add_part(&value, "ends in %s", units_seconds(progress->eta_s).text);
    if (progress->guessed)
        add_part(&value, "guessed from the output");
    print_parts(command, "progress", &value);

    if (has_diverged(job) || (!progress->loss && *job_metric_text(job, "loss").text))
        add_part(&value, "loss %s", job_metric_text(job, "loss").text);
    else if (progress->loss)
        add_part(&value, "loss %s",
                 units_metric(progress->loss->micro, progress->loss->exact).text);
    for (size_t i = 0; i < job->n_metrics; i++)
        if (strcmp(job->metrics[i]->key, "loss") != 0 &&
            !job_metric_is_repeated(job, job->metrics[i]->key, NULL))
            add_part(&value, "%s %s", job->metrics[i]->key, job->metrics[i]->value);
    if (progress->samples_per_s)
        add_part(&value, "%s samples/s", units_decimal(progress->samples_per_s->micro, 1).text);
    if (progress->has_tokens_per_s)
        add_part(&value, "%s tokens/s", units_grouped(progress->tokens_per_s).text);
    if (value.length)
        print_parts(command, "", &value);
}

void job_page_unsaved(const struct command *command, const char *name, const Wafer__Job *job)
{
    if (result_of_view(job).only_in_place)
        page_field(command, name, "the final files have no backup");
    else if (job_ended_unsaved(job))
        page_format(command, name, "no good checkpoint of the last step, %s",
                    units_grouped(job->progress->step).text);
}

static void print_checkpoint(const struct command *command, const Wafer__Job *job)
{
    const Wafer__Job__LastCheckpoint *checkpoint = job->checkpoint;
    owned(buffer_done) struct buffer value = BUFFER_EMPTY;
    const Wafer__Checkpoint *in_place = checkpoint ? checkpoint->in_place : NULL;
    const char *name = in_place ? "backup" : "checkpoint";

    if (in_place)
        page_format(
            command, "checkpoint", "%s  step %s  %s  %s, in %s on %s", in_place->id,
            units_grouped(in_place->resume_step ? in_place->resume_step : in_place->step).text,
            units_bytes(in_place->bytes).text, in_place_state(in_place), in_place->directory,
            in_place->host);
    if (!checkpoint || !checkpoint->has_last_good_step) {
        if (in_place || (job->output_dir && !result_of_view(job).only_in_place &&
                         !job_ended_unsaved(job)))
            page_field(command, name, "none in the vault");
        else
            job_page_unsaved(command, name, job);
        return;
    }
    if (checkpoint->last_good_id)
        add_part(&value, "%s", checkpoint->last_good_id);
    add_part(&value, "step %s", units_grouped(checkpoint->last_good_step).text);
    add_part(&value, "%s", checkpoint->verified ? "verified" : "not verified yet");
    if (checkpoint->has_bytes)
        add_part(&value, "%s", units_bytes(checkpoint->bytes).text);
    int64_t age_s = checkpoint->at ? time(NULL) - checkpoint->at->us / SECOND_US : -1;
    if (job->output_dir && !job->ended_at && age_s >= 0)
        add_part(&value, "%s ago", units_ago(age_s).text);
    print_parts(command, name, &value);
    if (checkpoint->at)
        page_time(command, "", checkpoint->at);
    job_page_unsaved(command, "", job);
}

void job_page_forecast(const struct command *command, const Wafer__Job *job)
{
    if (!job->after_crash)
        return;
    page_field(command, "after crash", job->after_crash->text);
    if (job->after_crash->advice)
        page_field(command, "", job->after_crash->advice);
}

/* How often, then why so. */
static void print_saves(const struct command *command, const Wafer__Job *job)
{
    const Wafer__Job__Saves *saves = job->saves;
    owned(buffer_done) struct buffer value = BUFFER_EMPTY;

    if (!saves || !saves->stall_s || !saves->lag_s)
        return;
    if (saves->has_every_s)
        add_part(&value, "every %s%s", units_seconds(saves->every_s).text,
                 saves->auto_ ? " (auto)" : "");
    add_part(&value, "training stalls %s s", units_decimal(saves->stall_s->micro, 1).text);
    if (saves->lag_s->micro > 0)
        add_part(&value, "written %s s later", units_decimal(saves->lag_s->micro, 1).text);
    print_parts(command, "saves", &value);
    if (!saves->has_between_failures_s || !saves->has_restart_s || !saves->useful)
        return;
    add_part(&value, "one failure every %s", units_seconds(saves->between_failures_s).text);
    add_part(&value, "a restart takes %s", units_seconds(saves->restart_s).text);
    add_part(&value, "%s%% of the time is productive",
             units_decimal(saves->useful->micro * 100, 1).text);
    print_parts(command, "", &value);
}

static void print_attempts(const struct command *command, const Wafer__Job *job)
{
    owned(buffer_done) struct buffer value = BUFFER_EMPTY;

    if (job->attempt <= 1 && !job->steps_lost && !job->has_resumed_from)
        return;
    if (job->has_attempt)
        add_part(&value, "%" PRIu32, job->attempt);
    if (job->has_steps_lost && job->steps_lost)
        add_part(&value, "%s steps lost%s", units_grouped(job->steps_lost).text,
                 job->progress && job->progress->guessed ? " (guessed)" : "");
    if (job->has_resumed_from)
        add_part(&value, "resumed from job %" PRIu64, job->resumed_from);
    print_parts(command, "attempt", &value);
}

/* One line for each stretch of steps: where it began, what it left out, how far it came, and why it
 * went back from there. */
static void print_lineage(const struct command *command, const Wafer__Job *job)
{
    owned(buffer_done) struct buffer value = BUFFER_EMPTY;

    for (size_t i = 0; i <= job->n_rollbacks && job->n_rollbacks; i++) {
        const Wafer__Job__Rollback *before = i > 0 ? job->rollbacks[i - 1] : NULL;
        const Wafer__Job__Rollback *after = i < job->n_rollbacks ? job->rollbacks[i] : NULL;
        if (before && !before->has_to_step)
            break; /* it has not gone on since */
        add_part(&value, "%s --> %s",
                 before                  ? units_grouped(before->to_step).text
                 : job->has_resumed_from ? "..."
                                         : "0",
                 after ? units_grouped(after->from_step).text : "");
        if (before && before->has_first_batch)
            add_part(&value, "skipped batches %s to %s", units_grouped(before->first_batch).text,
                     units_grouped(before->last_batch).text);
        if (after && after->has_uid)
            add_part(&value, "by %s", user_name(after->uid));
        else if (after)
            add_part(&value, "%s at step %s", cause_name(after->cause),
                     units_grouped(after->onset_step).text);
        print_parts(command, i == 0 ? "lineage" : "", &value);
    }
}

static void print_times(const struct command *command, const Wafer__Job *job, bool is_program)
{
    owned(buffer_done) struct buffer value = BUFFER_EMPTY;

    page_time(command, "submitted", job->submitted_at);
    if (job->started_at)
        page_time(command, "started", job->started_at);
    if (job->ended_at)
        page_time(command, "ended", job->ended_at);
    if (job->has_elapsed_s)
        add_part(&value, "%s", units_seconds(job->elapsed_s).text);
    if (job->has_limit_s)
        add_part(&value, "of at most %s", units_seconds(job->limit_s).text);
    if (job->has_total_run_s && job->total_run_s != job->elapsed_s)
        add_part(&value, "%s over all attempts", units_seconds(job->total_run_s).text);
    if (value.length)
        print_parts(command, "run time", &value);
    if (job->cost && job->cost->amount && !(is_program && strtod(job->cost->amount, NULL) == 0))
        page_format(command, "cost", "%s%s %s", job->cost->estimated ? "about " : "",
                    job->cost->amount, job->cost->currency ? job->cost->currency : "");
    if (job->cost && job->cost->center)
        page_field(command, "cost center", job->cost->center);
}

void job_page_stderr(const struct command *command, const Wafer__Job *job)
{
    for (size_t i = 0; job->exit && i < job->exit->n_stderr_tail; i++)
        page_field(command, i ? "" : "stderr", job->exit->stderr_tail[i]);
}

static void print_result(const struct command *command, const Wafer__Job *job, bool has_ranks)
{
    owned(buffer_done) struct buffer value = BUFFER_EMPTY;

    if (job->exit && job->exit->has_code)
        add_part(&value, "exit code %" PRId32, job->exit->code);
    if (job->exit && job->exit->has_signal)
        add_part(&value, "signal %" PRId32, job->exit->signal);
    if (job->exit && job->exit->out_of_memory)
        add_part(&value, "out of memory");
    if (job->exit && job->exit->has_first_failure && has_ranks)
        add_part(&value, "first failure on rank %" PRIu32, job->exit->first_failure);
    if (job->result && job->result->has_final_step && !job->result->no_steps)
        add_part(&value, "final step %s%s", units_grouped(job->result->final_step).text,
                 job->progress && job->progress->guessed ? " (guessed)" : "");
    double evaluation;
    if (job->result && has_diverged(job) && !job_metric(job, "eval_loss", &evaluation))
        add_part(&value, "metric %s", job_metric_text(job, "loss").text);
    else if (job->result && job->result->metric)
        add_part(&value, "metric %s",
                 units_metric(job->result->metric->micro, job->result->metric->exact).text);
    if (job->result && job->result->target)
        add_part(&value, "target %s%s", units_decimal(job->result->target->micro, 4).text,
                 !job->result->has_target_met ? ""
                 : job->result->target_met    ? " met"
                                              : " not met");
    if (value.length)
        print_parts(command, "result", &value);
    if (job->result && job->result->state_digest)
        page_field(command, "digest", job->result->state_digest);
}

static void print_labels(const struct command *command, const Wafer__Job *job)
{
    owned(buffer_done) struct buffer value = BUFFER_EMPTY;

    for (size_t i = 0; i < job->n_labels; i++)
        add_part(&value, "%s=%s", job->labels[i]->key, job->labels[i]->value);
    if (value.length)
        print_parts(command, "labels", &value);
}

/* As it would be typed in a shell. */
static void add_word(struct buffer *line, const char *word)
{
    shell_add_word(line, line->length ? " " : "", word);
}

/* The variables of --env and program.env. This omits Waferd's own, and those that nearly every job
 * inherits from the submitter's shell. */
static void print_variables(const struct command *command, const Wafer__Program *program)
{
    static const char *const from_shell[] = { "PATH", "LD_LIBRARY_PATH", "LANG", "LC_ALL", "TZ" };
    owned(buffer_done) struct buffer words = BUFFER_EMPTY;

    for (size_t i = 0; i < program->n_env; i++) {
        const char *name = program->env[i]->key;
        bool is_shown = strncmp(name, "WAFER_", strlen("WAFER_")) != 0;
        for (size_t j = 0; j < ELEMENTS(from_shell); j++)
            is_shown &= strcmp(name, from_shell[j]) != 0;
        owned(free) char *word =
            text_format("%s=%s", name, env_name_suggests_secret(name) ? "..." : program->env[i]->value);
        if (is_shown)
            add_word(&words, word);
    }
    if (words.length)
        print_parts(command, "env", &words);
}

static bool is_one_process(const Wafer__ShowResponse *show)
{
    const Wafer__Program *program = show->spec ? show->spec->program : NULL;
    const Wafer__Job__Systems *systems = show->job->systems;

    return program && program->ranks_per_system <= 1 && systems && systems->requested == 1;
}

static void print_program(const struct command *command, const Wafer__ShowResponse *show)
{
    const Wafer__JobSpec *spec = show->spec;
    const Wafer__Job *job = show->job;
    const Wafer__Program *program = spec->program;
    owned(buffer_done) struct buffer words = BUFFER_EMPTY;

    for (size_t i = 0; i < program->n_command; i++)
        add_word(&words, program->command[i]);
    owned(free) char *line = buffer_text(&words);
    page_field(command, "command", program->script ? "a script; --spec prints it" : line);
    print_variables(command, program);
    for (size_t i = 0; i < job->n_images; i++)
        page_field(command, "image", job->images[i]);
    for (size_t i = 0; i < program->n_mounts; i++)
        page_field(command, "mount", program->mounts[i]);
    if (program->workdir)
        page_field(command, "directory", program->workdir);
    if (job->outputs)
        page_field(command, "outputs", job->outputs->text);
}

void job_page_print(const struct command *command, const Wafer__ShowResponse *show,
                    const char *gpus, const struct strings *warnings)
{
    const Wafer__Job *job = show->job;

    print_heading(command, job);
    print_owner(command, job);
    if (show->spec && show->spec->program)
        print_program(command, show);
    if (job->unstored_files)
        page_format(command, "unstored", "files remain in %s", job->unstored_files);
    const char *doubt = result_of_view(job).doubt;
    if (doubt && strcmp(doubt, job->detail ? job->detail : "") != 0)
        page_field(command, "warning", doubt);
    for (size_t i = 0; warnings && i < warnings->count; i++)
        if (strcmp(warnings->items[i], doubt ? doubt : "") != 0)
            page_field(command, "warning", warnings->items[i]);
    print_reason(command, job, !is_one_process(show));
    print_conditions(command, job);
    if (is_one_process(show) && gpus && job->pool)
        page_format(command, "placement", "pool %s, %s", job->pool, gpus);
    else
        print_systems(command, job, gpus);
    print_progress(command, job);
    print_checkpoint(command, job);
    job_page_forecast(command, job);
    print_saves(command, job);
    print_attempts(command, job);
    print_lineage(command, job);
    print_times(command, job, show->spec && show->spec->program);
    owned(free) char *use = job->use ? job_use_text(job->use) : NULL;
    if (use)
        page_field(command, "used", use);
    fault_cost_page(command, job->faults);
    print_result(command, job, !is_one_process(show));
    job_page_stderr(command, job);
    print_labels(command, job);
    if (show->n_events)
        page_heading(command, STYLE_NONE, "latest events");
    for (size_t i = 0; i < show->n_events; i++)
        event_line_print(command, show->events[i], "  ", false);
}
