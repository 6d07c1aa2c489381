/* plan - what would become of a job file, on a page; nothing is handed in. */
#include <inttypes.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/decimal.h"
#include "cli/client/connection.h"
#include "cli/cmd/plan/plan_page.h"
#include "cli/spec/code/linked_data.h"
#include "cli/spec/preflight.h"
#include "cli/spec/spec.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/text/units.h"
#include "cli/text/user.h"
#include "cli/view/data_text.h"
#include "cli/view/reports/estimate_page.h"
#include "cli/view/jobs/explanation.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/output.h"
#include "cli/view/page.h"
#include "cli/view/quota_text.h"
#include "model/job/job.h"
#include "model/message.h"
#include "model/bind/priority.h"
#include "model/job/program.h"
#include "plan/figure.h"

/* What was asked for as 1.5T, as it is counted. */
static void print_memory(const struct command *command, const Wafer__JobSpec *spec)
{
    if (spec->systems && spec->systems->memory)
        page_format(command, "memory", "%" PRId64 " bytes (%s)", spec->systems->memory->bytes,
                    units_bytes(spec->systems->memory->bytes).text);
}

static void print_job(const struct command *command, const Wafer__Plan *plan)
{
    const Wafer__Job *job = plan->explanation->job;
    struct job_terms terms;
    char priority[PRIORITY_TEXT_SIZE];
    uint32_t systems = job->systems->requested; /* a resume may ask for others than the file */

    job_terms(plan->spec, &terms);
    priority_format(job->priority, priority);
    page_heading(command, STYLE_NONE, "plan  %s", plan->spec->name);
    page_format(
        command, "job", "%" PRIu32 " system%s%s, queue %s, priority %s, limit %s, class %s%s",
        systems, systems == 1 ? "" : "s",
        terms.systems_min < systems ? " (may restart with fewer)" : "",
        job->queue ? job->queue : "-", priority,
        job->has_limit_s ? units_seconds(job->limit_s).text : "none", level_name(job->has_class_ ? job->class_ : terms.level),
        job->has_resumed_from ? ", resumes from a checkpoint" : "");
    if (job->qos)
        page_format(command, "qos", "%s", job->qos);
    if (terms.array_first <= terms.array_last)
        page_format(command, "array", "%" PRIu32 " tasks; this plan describes the first",
                    terms.array_size);
    print_memory(command, plan->spec);
}

static bool would_fail(const Wafer__Plan *plan)
{
    return plan->estimate && !plan->estimate->fits;
}

static void print_fit(const struct command *command, const Wafer__Plan *plan)
{
    const Wafer__Job *job = plan->explanation->job;
    owned(free) char *why = job_why_text(job), *start = job_start_text(job, command->utc);

    if (plan->resumption && plan->resumption->stops_attempt) {
        page_field(command, "fit", "would wait: the running attempt must stop first");
        return;
    }
    if (plan->starts_now) {
        page_field(command, "fit", "would start now");
        return;
    }
    page_format(command, "fit", "would wait: %s", why);
    page_field(command, "start", start);
    for (size_t i = 0; i < plan->n_stops; i++)
        page_format(command, i ? "" : "preempts", "job %" PRIu64 ", which has a lower priority",
                    plan->stops[i]);
    explanation_print_systems(command, plan->explanation);
    explanation_print_checks(command, plan->explanation, true, "also");
    explanation_print_advice(command, plan->explanation, "hint");
}

static void print_resumption(const struct command *command,
                             const Wafer__Plan__Resumption *resumption)
{
    owned(buffer_done) struct buffer classes = BUFFER_EMPTY;
    const char *most = resumption->stops_attempt ? "at most " : "";

    page_format(command, "resumes", "job %" PRIu64 "%s", resumption->job,
                resumption->as_new_job ? ", as a new job" : "");
    if (resumption->has_from_step)
        page_format(command, "from", "checkpoint %" PRIu64 "@%" PRIu64 "%s", resumption->from_job,
                    resumption->from_step,
                    resumption->has_weights_only && resumption->weights_only
                        ? ", weights only: training starts at step 0"
                    : resumption->stops_attempt ? ", or a checkpoint saved when the attempt stops"
                                                : "");
    else
        page_format(command, "from", "step 0: there is no good checkpoint%s",
                    resumption->stops_attempt ? ", or a checkpoint saved when the attempt stops"
                                              : "");
    if (resumption->has_lost_s)
        page_format(command, "lost", "%s%" PRIu64 " steps to repeat, which took %s", most,
                    resumption->steps_lost, units_seconds(resumption->lost_s).text);
    else
        page_format(command, "lost", "%s%" PRIu64 " steps to repeat", most, resumption->steps_lost);
    if (resumption->has_restart_s)
        page_format(command, "restart",
                    "%s until the first step, based on the last start in that pool",
                    units_seconds(resumption->restart_s).text);
    for (size_t i = 0; i < resumption->n_pool_classes; i++)
        buffer_format(&classes, "%s%s", i ? ", " : "", level_name(resumption->pool_classes[i]));
    owned(free) char *text = buffer_text(&classes);
    page_field(command, "pool allows", text);
}

static const char *kind_name(const Wafer__Quota *quota)
{
    return quota->kind == WAFER__QUOTA__KIND__USER      ? "user"
           : quota->kind == WAFER__QUOTA__KIND__PROJECT ? "project"
                                                        : "queue";
}

/* What would be used with the job, to its limit. */
static void print_quota(const struct command *command, const Wafer__Plan *plan,
                        const Wafer__Quota *quota, bool is_first)
{
    const Wafer__Job__Cost *most = plan->cost_at_most;
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    if (quota->has_systems_max)
        buffer_format(
            &text, "%" PRIu32 " -> %" PRIu32 " of %" PRIu32 " systems", quota->systems_used,
            quota->systems_used + plan->explanation->job->systems->requested, quota->systems_max);
    if (quota->has_running_max)
        buffer_format(&text, "%s%" PRIu64 " -> %" PRIu64 " of %" PRIu32 " running jobs",
                      text.length ? ", " : "", quota->running, quota->running + 1, quota->running_max);
    if (quota->has_system_max_s) {
        owned(free) char *now = decimal_hours_text(quota->system_s), *period = quota_period_text(quota);
        owned(free) char *then = most ? decimal_hours_text(quota->system_s + most->system_s) : NULL;
        buffer_format(&text, "%s%s%s%s of %" PRIi64 " system-hours %s", text.length ? ", " : "", now,
                      then ? " -> " : "", then ? then : "", quota->system_max_s / 3600, period);
    }
    if (quota->cost)
        buffer_format(&text, "%s%s of %s %s in %" PRIi64 "d", text.length ? ", " : "", quota->cost,
                      quota->budget_hard ? quota->budget_hard : quota->budget_soft, quota->currency,
                      quota->budget_window_s / 86400);
    for (size_t i = 0; i < quota->n_limits; i++)
        if (quota->limits[i]->note && quota->limits[i]->used)
            buffer_format(&text, "%s%s", text.length ? ", " : "", quota->limits[i]->note);
    owned(free) char *used = buffer_text(&text), *name = quota_name_text(quota);
    page_format(command, is_first ? "quota" : "", "%s %s: %s", kind_name(quota), name,
                *used ? used : "no limit on systems, time or cost");
}

static void print_space(const struct command *command, const Wafer__Plan *plan)
{
    const Wafer__Plan__Space *space = plan->space;

    if (plan->estimate) {
        double each = (double)plan->estimate->checkpoint_bytes;
        page_format(command, "space", "at most %" PRIu64 " checkpoints of %s: %s%s",
                    space->checkpoints, figure_bytes(each).text,
                    figure_bytes(each * (double)space->checkpoints).text,
                    plan->spec->program ? "" : " (the simulator writes small placeholders)");
    } else if (space->has_each_bytes)
        page_format(command, "space", "at most %" PRIu64 " checkpoints of %s: %s",
                    space->checkpoints, units_bytes(space->each_bytes).text,
                    units_bytes(space->bytes).text);
    else
        page_format(command, "space",
                    "at most %" PRIu64 " checkpoints; size unknown until one is written",
                    space->checkpoints);
}

static bool has_warning(const Wafer__Estimate *estimate, const char *text)
{
    for (size_t i = 0; i < estimate->n_warnings; i++)
        if (strcmp(estimate->warnings[i], text) == 0)
            return true;
    return false;
}

static void print_pool_estimate(const struct command *command, const Wafer__Plan *plan)
{
    const Wafer__Estimate *estimate = plan->pool_estimate;
    owned(free) char *result =
        estimate->cost
            ? text_format("%s%s, %s%s %s", estimate_mark(estimate, "time"),
                          figure_seconds((double)estimate->time_s).text,
                          estimate_mark(estimate, "cost"),
                          figure_number((double)estimate->cost->micro / 1e6).text, estimate->currency)
            : text_format("it would fail: %s", estimate->problem ?: "it does not fit");

    page_format(command, "this pool", "gives the job %" PRIu32 " of %" PRIu32 " systems: %s",
                estimate->systems, plan->estimate->systems, result);
    for (size_t i = 0; i < estimate->n_warnings; i++)
        if (!has_warning(plan->estimate, estimate->warnings[i]))
            page_format(command, "", "  warning: %s", estimate->warnings[i]);
}

static void print_page(const struct command *command, const Wafer__Plan *plan)
{
    print_job(command, plan);
    if (plan->resumption)
        print_resumption(command, plan->resumption);
    if (plan->data)
        data_plan_print(command, plan->data);
    if (plan->spec->checkpoint && plan->spec->checkpoint->output_dir)
        page_format(command, "outputs", "%s %s", plan->spec->checkpoint->output_dir,
                    program_output_dir_is_exposed(plan->spec)
                        ? "keeps an unencrypted copy, which Waferd never deletes"
                        : "is inside the job's snapshot, and its files go to the vault");
    if (plan->estimate && plan->spec->workload) {
        estimate_print_model(command, plan->spec);
        estimate_print_list(command, "assumed", plan->assumptions, plan->n_assumptions);
        estimate_print(command, plan->spec, plan->estimate);
        if (plan->pool_estimate)
            print_pool_estimate(command, plan);
    }
    if (would_fail(plan))
        return;
    print_fit(command, plan);
    for (size_t i = 0; i < plan->n_quotas; i++)
        print_quota(command, plan, plan->quotas[i], i == 0);
    if (plan->cost_at_most)
        page_format(command, "cost", "at most %s %s (%s of system time)",
                    plan->cost_at_most->amount, plan->cost_at_most->currency,
                    units_seconds(plan->cost_at_most->system_s).text);
    else
        page_field(command, "cost", "unbounded: the job has no time limit");
    if (plan->space)
        print_space(command, plan);
}

static void print_plain(const Wafer__Plan *plan)
{
    /* None of what would start now, nor of what still runs. */
    const Wafer__Job__WaitReason *reason =
        plan->starts_now || would_fail(plan) ? NULL : plan->explanation->job->reason;
    const Wafer__Plan__Resumption *resumption = plan->resumption;
    struct record record = { 0 };

    output_text(&record, would_fail(plan) ? "fails" : plan->starts_now ? "now" : "waits");
    output_text(&record, reason ? job_reason_name(reason->code) : NULL);
    output_text(&record, reason ? reason->detail : plan->estimate ? plan->estimate->problem : NULL);
    output_time(&record, reason ? reason->est_start : NULL);
    output_text(&record, plan->cost_at_most ? plan->cost_at_most->amount : NULL);
    output_text(&record, plan->cost_at_most ? plan->cost_at_most->currency : NULL);
    if (resumption) {
        output_number(&record, resumption->has_from_job, resumption->from_job);
        output_number(&record, resumption->has_from_step, resumption->from_step);
        output_number(&record, resumption->has_steps_lost, resumption->steps_lost);
    }
    output_end(&record);
}

int plan_print(const struct command *command, Wafer__Plan *plan)
{
    Wafer__PlanItem item = WAFER__PLAN_ITEM__INIT;

    user_fill(plan->explanation->job);
    for (size_t i = 0; i < plan->n_quotas; i++)
        user_fill_quota(plan->quotas[i]);
    item.schema = (char *)"wafer.plan/v1";
    item.item = plan;
    if (!output_document(command, &item.base)) {
        if (command->format == FORMAT_PLAIN)
            print_plain(plan);
        else
            print_page(command, plan);
    }
    return would_fail(plan) ? EXIT_WOULD_FAIL : plan->starts_now ? 0 : EXIT_NOTHING_MATCHED;
}

int run_plan(const struct command *command)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__PlanRequest body = WAFER__PLAN_REQUEST__INIT;
    owned(import_notes_done) struct import_notes notes = { .n_assumed = 0 };
    int exit = output_check_document(command);

    if (exit)
        return exit;
    for (enum flag_id flag = FLAG_TRACE; flag <= FLAG_FP8; flag++)
        if (command_has(command, flag))
            return run_serve_plan(command);
    if (command_has(command, FLAG_PLATFORM) || command_has(command, FLAG_COMPARE_PLATFORMS) ||
        command_has(command, FLAG_SWEEP) || command_has(command, FLAG_PLOT) ||
        command_has(command, FLAG_PRICE) || command_has(command, FLAG_MEASURED))
        return plan_locally(command);
    exit = spec_read_with_notes(command, &body.spec, &notes);
    if (exit)
        return exit;
    spec_print_notes(command, &notes, false);
    request.body_case = WAFER__REQUEST__BODY_PLAN;
    request.plan = &body;
    exit = linked_data_declare(command, body.spec);
    if (!exit)
        exit = preflight_link_targets(command, body.spec);
    if (!exit)
        exit = connection_ask(command, &request, BIT(WAFER__RESPONSE__BODY_PLAN), &response);
    if (exit == EXIT_UNREACHABLE && body.spec->workload && !command_is_json(command))
        message_note(command, "to plan without a controller, add --compare or --platform NAME");
    if (!exit)
        preflight_warn(command, body.spec, response->plan->data);
    wafer__job_spec__free_unpacked(body.spec, NULL);
    for (size_t i = 0; !exit && i < notes.n_assumed; i++)
        MESSAGE_APPEND(response->plan, assumptions, text_copy(notes.assumed[i]));
    if (!exit && response->warning)
        message_note(command, "warning: %s", response->warning);
    return exit ? exit : plan_print(command, response->plan);
}
