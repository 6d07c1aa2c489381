#include "cli/view/jobs/job_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/text/units.h"
#include "cli/view/noun.h"
#include "cli/view/output.h"
#include "model/job/job.h"

#define STEPS_WIDTH 9 /* of "999k/9.9M" */

struct unit_text job_id_text(const Wafer__Job *job)
{
    struct unit_text ret;

    if (job->has_array_id && job->has_array_index)
        snprintf(ret.text, sizeof(ret.text), "%" PRIu64 "_%" PRIu32, job->array_id,
                 job->array_index);
    else
        return units_digits(job->id);
    return ret;
}

bool job_shows_total(const Wafer__Job *job)
{
    const Wafer__Job__Progress *progress = job->progress;
    bool has_finished =
        job->state == WAFER__JOB__STATE__SUCCEEDED && job->cause == WAFER__CAUSE__FINISHED;

    return progress && progress->has_max_steps &&
           !(has_finished && progress->step < progress->max_steps);
}

unsigned job_percent(const Wafer__Job *job)
{
    const Wafer__Job__Progress *progress = job->progress;

    if (!progress || !progress->has_step || !progress->has_max_steps || !progress->max_steps)
        return 0;
    if (progress->step >= progress->max_steps)
        return 100;
    return (unsigned)((double)progress->step / (double)progress->max_steps * 100);
}

char *job_subject_text(const Wafer__Job *job, bool of_array)
{
    const char *name = job->name ? job->name : "-";

    return of_array ? text_format("array %" PRIu64 " %s (%" PRIu32 " jobs)", job->array_id, name,
                                  job->array_size)
                    : text_format("job %s %s", job_id_text(job).text, name);
}

struct unit_text job_step_text(const Wafer__Job *job)
{
    const Wafer__Job__Progress *progress = job->progress;
    struct unit_text ret;

    if (!progress || !progress->has_step) {
        snprintf(ret.text, sizeof(ret.text), "-");
        return ret;
    }
    if (!job_shows_total(job))
        return units_count(progress->step);
    char *end = stpcpy(ret.text, units_count(progress->step).text);
    end = stpcpy(stpcpy(end, "/"), units_count(progress->max_steps).text);
    while (end < ret.text + STEPS_WIDTH)
        *end++ = ' ';
    snprintf(end, (size_t)(ret.text + sizeof(ret.text) - end), " %3u%%", job_percent(job));
    return ret;
}

bool job_ended_unsaved(const Wafer__Job *job)
{
    const Wafer__Job__LastCheckpoint *checkpoint = job->checkpoint;
    uint64_t good = checkpoint && checkpoint->has_last_good_step ? checkpoint->last_good_step : 0;

    if (checkpoint && checkpoint->in_place)
        good = checkpoint->in_place->step;
    if (job->state == WAFER__JOB__STATE__SUCCEEDED && job->exit && job->exit->has_code && !good)
        return false; /* the program keeps its results elsewhere */
    return job_state_is_terminal(job->state) && job->progress && job->progress->step > good;
}

enum style job_style(const Wafer__Job *job)
{
    switch (job->state) {
    case WAFER__JOB__STATE__SUCCEEDED: return STYLE_GOOD;
    case WAFER__JOB__STATE__FAILED:
    case WAFER__JOB__STATE__TIMEOUT:
    case WAFER__JOB__STATE__LOST: return STYLE_BAD;
    case WAFER__JOB__STATE__STARTING:
    case WAFER__JOB__STATE__RUNNING:
    case WAFER__JOB__STATE__STOPPING: return STYLE_ACTIVE;
    default: return STYLE_NONE;
    }
}

const char *job_needs_text(const Wafer__Job *job)
{
    if (!job->reason || !job->reason->has_needs)
        return NULL;
    if (job->reason->needs == WAFER__JOB__NEED__DECISION)
        return "a decision; the job waits until it is made";
    return job->state == WAFER__JOB__STATE__HELD
               ? "a repair; the job does not start automatically"
               : "a repair, unless the cause passes; the job then starts automatically";
}

char *job_why_text(const Wafer__Job *job)
{
    const char *code = NULL, *detail = NULL;

    if (job->reason) {
        code = job_reason_name(job->reason->code);
        detail = job->reason->detail;
    } else if (job->has_cause && job->cause != WAFER__CAUSE__NO_CAUSE &&
               (job_state_is_terminal(job->state) || job->state == WAFER__JOB__STATE__STOPPING)) {
        code = cause_name(job->cause);
        detail = job->detail;
    }
    bool has_detail = detail && *detail;
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    buffer_append_text(&text, code ? code : "");
    buffer_append_text(&text, has_detail ? ": " : "");
    buffer_append_text(&text, has_detail ? detail : "");
    return buffer_text(&text);
}

char *job_remark_text(const Wafer__Job *job)
{
    owned(free) char *why = job_why_text(job);

    return *why || !job->detail ? TAKE(why) : text_copy(job->detail);
}

char *job_start_text(const Wafer__Job *job, bool utc)
{
    const Wafer__Job__WaitReason *reason = job->reason;
    const char *basis = reason && reason->est_basis ? reason->est_basis : "";

    return text_format("%s%s%s%s%s", reason && reason->est_start ? "by " : "n/a",
                       reason && reason->est_start ? units_time(reason->est_start->us, utc).text
                                                   : "",
                       *basis ? " (" : "", basis, *basis ? ")" : "");
}

/* id name user queue state phase reason attempt step max_steps systems elapsed_s limit_s
 * checkpoint_step submitted_at title */
static void print_plain(const ProtobufCMessage *item)
{
    const Wafer__Job *job = (const Wafer__Job *)item;
    const Wafer__Job__Progress *progress = job->progress;
    struct record record = { 0 };
    const char *reason = job->reason                    ? job_reason_name(job->reason->code)
                         : job->has_cause && job->cause ? cause_name(job->cause)
                                                        : NULL;

    output_number(&record, true, job->id);
    output_text(&record, job->name);
    output_text(&record, job->user);
    output_text(&record, job->queue);
    output_text(&record, job->has_state ? job_state_name(job->state) : NULL);
    output_text(&record, job->has_phase ? job_phase_name(job->phase) : NULL);
    output_text(&record, reason);
    output_number(&record, job->has_attempt, job->attempt);
    output_number(&record, progress && progress->has_step, progress ? progress->step : 0);
    output_number(&record, progress && progress->has_max_steps, progress ? progress->max_steps : 0);
    output_number(&record, job->systems && job->systems->has_requested,
                  job->systems ? job->systems->requested : 0);
    output_number(&record, job->has_elapsed_s, (uint64_t)job->elapsed_s);
    output_number(&record, job->has_limit_s, (uint64_t)job->limit_s);
    output_number(&record, job->checkpoint && job->checkpoint->has_last_good_step,
                  job->checkpoint ? job->checkpoint->last_good_step : 0);
    output_time(&record, job->submitted_at);
    output_text(&record, job->title);
    output_end(&record);
}

static char *name_of(const ProtobufCMessage *item)
{
    return text_copy(job_id_text((const Wafer__Job *)item).text);
}

const struct noun job_noun = {
    .item_schema = "wafer.job/v1",
    .list_schema = "wafer.job.list/v1",
    .type = &wafer__job__descriptor,
    .envelope = &wafer__job_item__descriptor,
    .name = name_of,
    .plain = print_plain,
};

size_t response_jobs(const Wafer__Response *response, Wafer__Job ***ret)
{
    if (response->body_case == WAFER__RESPONSE__BODY_JOBS) {
        *ret = response->jobs->items;
        return response->jobs->n_items;
    }
    if (response->body_case == WAFER__RESPONSE__BODY_JOB) {
        *ret = (Wafer__Job **)&response->job;
        return 1;
    }
    return 0;
}

double job_cpu_cores(const Wafer__ResourceUse *use)
{
    return use->run_ms ? (double)use->cpu_ms / (double)use->run_ms : 0;
}

char *job_use_text(const Wafer__ResourceUse *use)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    buffer_format(&text, "%.1f CPU cores, peak memory %s", job_cpu_cores(use),
                  units_bytes((int64_t)use->peak_memory_bytes).text);
    if (use->has_memory_limit_bytes)
        buffer_format(&text, " of %s", units_bytes((int64_t)use->memory_limit_bytes).text);
    if (use->has_gpu_percent)
        buffer_format(&text, ", GPU %u%%", use->gpu_percent);
    if (use->has_peak_gpu_memory_bytes)
        buffer_format(&text, ", peak GPU memory %s",
                      units_bytes((int64_t)use->peak_gpu_memory_bytes).text);
    return buffer_text(&text);
}
