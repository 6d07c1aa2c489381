#include "core/explain/reasons.h"

#include <stdlib.h>

#include "base/decimal.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "core/attempt/attempts.h"
#include "core/attempt/late.h"
#include "core/attempt/storing.h"
#include "core/attempt/submitted.h"
#include "core/checkpoint/checkpoints.h"
#include "core/checkpoint/origins.h"
#include "core/governance/approvals.h"
#include "core/governance/compliance.h"
#include "core/governance/lost_access.h"
#include "core/governance/reinstatement.h"
#include "core/governance/stored_policy.h"
#include "core/job/array_limit.h"
#include "core/job/dependencies.h"
#include "core/placement/claims.h"
#include "core/placement/named.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule_inside.h"
#include "core/placement/spares.h"
#include "core/slurm/advance.h"
#include "core/usage/storage.h"

#define REASON(name) WAFER__JOB__REASON__##name

/* Bounds the search for a running array element, which a job list repeats for each pending one. */
#define ELEMENTS_ASKED 100

static uint32_t wanted(const struct pending *pending)
{
    return schedule_wants(pending->core, pending->job, &pending->supply);
}

static bool has_place(const struct pending *pending, enum groups_when when)
{
    return schedule_has_place(pending->core, pending->pool, pending->job, wanted(pending), when);
}

/* ---- dependencies and begin time ---- */

static bool has_failed_dependency(const struct pending *pending)
{
    return pending->job->state.n_after && dependency_unmet(pending->job);
}

static char *failed_dependency_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    return dependency_text(dependency_unmet(pending->job));
}

static bool has_open_dependency(const struct pending *pending)
{
    return pending->job->state.n_after && dependency_open(pending->job);
}

static bool dependency_wait_is_brief(const struct pending *pending)
{
    return dependencies_end_soon(pending->core, pending->job);
}

static char *dependency_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    const Wafer__DependencyState *open = dependency_open(pending->job);

    *ret_blocker = dependency_blocker(pending->core, open);
    return dependency_text(open);
}

static char *dependency_line(const struct pending *pending, const Wafer__Explanation *explanation)
{
    const Wafer__DependencyState *open = dependency_open(pending->job);

    if (!pending->job->state.n_after)
        return NULL;
    return open ? dependency_text(open) : text_copy("dependencies (all are met)");
}

static bool is_in_slurm(const struct pending *pending)
{
    return advance_is_open(pending->job);
}

static char *in_slurm_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    return text_copy("it was submitted to Slurm in advance, and may have started there");
}

static bool is_before_begin(const struct pending *pending)
{
    return job_begin_us(pending->job) > pending->core->now_us;
}

static char *begin_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    char text[TIMESTAMP_TEXT_SIZE];

    timestamp_format(job_begin_us(pending->job), text);
    return text_format("begins at %s", text);
}

static char *begin_line(const struct pending *pending, const Wafer__Explanation *explanation)
{
    char text[TIMESTAMP_TEXT_SIZE];

    if (job_begin_us(pending->job) == INT64_MIN)
        return NULL;
    timestamp_format(job_begin_us(pending->job), text);
    return text_format("begin (%s)", text);
}

/* ---- restarts ---- */

static bool awaits_submitted(const struct pending *pending)
{
    return !job_has_systems(pending->job) && submitted_are_awaited(pending->job);
}

static char *submitted_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    return submitted_wait_text(pending->job);
}

static bool awaits_own_checkpoint(const struct pending *pending)
{
    const struct job *job = pending->job;

    return (job_progress(job)->unsettled && checkpoint_is_awaited(job)) ||
           late_is_storing(pending->core, job) ||
           (job->state.origin && origin_is_awaited(pending->core, job));
}

static bool awaits_checkpoint(const struct pending *pending)
{
    return awaits_own_checkpoint(pending) || storing_blocker(pending->core, pending->job);
}

/* A job that waits for the backup of its output directory keeps its place, unless that stalls. */
static bool checkpoint_wait_is_brief(const struct pending *pending)
{
    if (awaits_own_checkpoint(pending))
        return pending->core->now_us < schedule_keeps_place_us(pending->job);
    return storing_ends_soon(pending->core, storing_blocker(pending->core, pending->job));
}

static char *checkpoint_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    if (!awaits_own_checkpoint(pending)) {
        *ret_blocker = storing_blocker(pending->core, pending->job)->state.id;
        return text_copy("a job with the same output directory is still backing it up");
    }
    if (late_is_storing(pending->core, pending->job))
        return text_copy("its host has returned and is storing the files of the last attempt");
    return text_copy("its newest checkpoint is still being verified");
}

static char *checkpoint_line(const struct pending *pending, const Wafer__Explanation *explanation)
{
    return pending->job->state.attempt ? text_copy("verification of its newest checkpoint") : NULL;
}

static bool waits_after_failure(const struct pending *pending)
{
    return job_not_before_us(pending->core, pending->job) > pending->core->now_us;
}

static bool awaits_relaunch(const struct pending *pending)
{
    return pending->job->state.launch_refusals && waits_after_failure(pending);
}

/* A checkpoint that is still being verified may prove progress, which cancels the back-off. */
static bool awaits_retry(const struct pending *pending)
{
    return !pending->job->state.launch_refusals && waits_after_failure(pending) &&
           !awaits_own_checkpoint(pending);
}

static bool retry_wait_is_brief(const struct pending *pending)
{
    return spares_are_for(pending->job) &&
           pending->job->state.not_before_us <= schedule_keeps_place_us(pending->job);
}

static char *retry_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    const char *detail = pending->job->state.detail;
    int64_t wait_us = job_not_before_us(pending->core, pending->job) - pending->core->now_us;

    return text_format("%s; retrying in %lld s", detail ? detail : "the previous attempt failed",
                       (long long)((wait_us + SECOND_US - 1) / SECOND_US));
}

static char *failures_text(uint32_t count)
{
    return text_format("retries (%u failure%s in a row)", count, count == 1 ? "" : "s");
}

static char *relaunch_line(const struct pending *pending, const Wafer__Explanation *explanation)
{
    uint32_t refusals = pending->job->state.launch_refusals;

    return refusals ? failures_text(refusals) : NULL;
}

static char *retry_line(const struct pending *pending, const Wafer__Explanation *explanation)
{
    return pending->job->state.launch_refusals ? NULL : failures_text(pending->job->state.failures);
}

bool schedule_is_put_off(const struct core *core, const struct job *job)
{
    const struct pending pending = { .core = core, .job = job };

    return has_open_dependency(&pending) || awaits_checkpoint(&pending) ||
           awaits_submitted(&pending) || waits_after_failure(&pending);
}

bool schedule_keeps_place(const struct core *core, const struct job *job)
{
    const struct pending pending = { .core = core, .job = job };

    if (!dependency_wait_is_brief(&pending) || awaits_submitted(&pending))
        return false;
    if (awaits_own_checkpoint(&pending))
        return checkpoint_wait_is_brief(&pending);
    if (awaits_checkpoint(&pending) && !checkpoint_wait_is_brief(&pending))
        return false;
    return !waits_after_failure(&pending) || retry_wait_is_brief(&pending);
}

/* ---- arrays and quotas ---- */

static bool is_at_array_limit(const struct pending *pending)
{
    return array_limit_pauses(pending->job) || array_is_full(pending->core, pending->job);
}

static char *array_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    size_t asked = 0;

    if (array_limit_pauses(pending->job))
        return text_copy("its array would reach --max-fails if the pending retries failed");
    list_foreach (&pending->job->array->elements, link) {
        const struct job *element = CONTAINER_OF(link, struct job, array_link);
        if (job_holds_systems(element) || element->admitted)
            *ret_blocker = element->state.id;
        if (*ret_blocker || ++asked == ELEMENTS_ASKED)
            break;
    }
    return text_format("its array is limited to %u running at a time",
                       pending->job->spec->terms.array_parallel);
}

static char *array_line(const struct pending *pending, const Wafer__Explanation *explanation)
{
    const struct job *job = pending->job;

    if (!job->array || !job->spec->terms.array_parallel)
        return NULL;
    return text_format("array limit (%u of %u running)", job->array->running,
                       job->spec->terms.array_parallel);
}

static const char *const quota_owners[] = {
    [QUOTA_USER] = "user", [QUOTA_PROJECT] = "project", [QUOTA_QUEUE] = "queue"
};

static bool exceeds_quota(const struct pending *pending, enum quota_kind kind)
{
    job_foreach_limiting_quota (pending->job, quota) {
        bool is_spent = quota->meter.is_spent && !quota_lacks_budget(quota);
        if (quota->scope.kind == kind &&
            (is_spent || quota_keeps(quota, quota_need_with(quota, pending->job, wanted(pending)))))
            return true;
    }
    return false;
}

/* "2 of 4 systems used; 7.90 of 100 system-hours used", or NULL if it limits nothing of that kind.
 */
static char *quota_line(const struct pending *pending, enum quota_kind kind)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    job_foreach_limiting_quota (pending->job, quota) {
        const struct limit *limit = quota->limit;
        if (quota->scope.kind != kind || limit->most == NO_LIMIT ||
            limit_is(limit, MEASURE_USED, RESOURCE_COST))
            continue;
        owned(free) char *use =
            limit_is(limit, MEASURE_HELD, RESOURCE_JOBS)
                ? text_format("%lld of %lld running jobs", (long long)quota->used,
                              (long long)limit->most)
                : quota_use_text(pending->core, limit,
                                 limit_is_metered(limit)
                                     ? meter_reading(pending->core, &quota->scope, limit)
                                     : quota->used);
        buffer_format(&text, "%s%s %s%s", text.length ? "; " : "", use,
                      limit->measure == MEASURE_HELD_HOURS ? "committed" : "used",
                      quota_only_text(&quota->scope.rule->only));
    }
    if (!text.length)
        return NULL;
    owned(free) char *used = buffer_text(&text);
    return text_format("%s quota (%s)", quota_owners[kind], used);
}

static bool exceeds_user_quota(const struct pending *pending)
{
    return exceeds_quota(pending, QUOTA_USER);
}

static char *user_quota_line(const struct pending *pending, const Wafer__Explanation *explanation)
{
    return quota_line(pending, QUOTA_USER);
}

static bool exceeds_project_quota(const struct pending *pending)
{
    return exceeds_quota(pending, QUOTA_PROJECT);
}

static char *project_quota_line(const struct pending *pending,
                                const Wafer__Explanation *explanation)
{
    return quota_line(pending, QUOTA_PROJECT);
}

static bool is_budget_spent(const struct pending *pending)
{
    job_foreach_quota (pending->job, quota) {
        if (quota_lacks_budget(quota))
            return true;
    }
    return false;
}

static char *budget_line(const struct pending *pending, const Wafer__Explanation *explanation)
{
    job_foreach_quota (pending->job, quota) {
        if (!limit_is(quota->limit, MEASURE_USED, RESOURCE_COST) || quota->limit->most == NO_LIMIT)
            continue;
        owned(free) char *budget = meter_text(pending->core, &quota->scope, quota->limit);
        return text_format("%s budget%s (%s)", quota_owners[quota->scope.kind],
                           quota_only_text(&quota->scope.rule->only), budget);
    }
    return NULL;
}

/* ---- the pool and its systems ---- */

static bool is_class_denied(const struct pending *pending)
{
    return !pool_accepts_job(pending->pool, pending->job);
}

static char *class_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    const char *file = job_lost_policy(pending->core, pending->job);
    const char *withheld = lineage_withheld(pending->core, job_lineage(pending->job));

    if (withheld)
        return text_copy(withheld);
    if (file)
        return text_format(
            "%s covers this job's data and is missing; an administrator must restore it", file);
    return job_placement_refusal(pending->core, pending->job, pending->pool);
}

static bool awaits_account(const struct pending *pending)
{
    return pending->job->awaits_lookup && job_lacked_account(pending->job);
}

static char *account_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    return text_format("%s; waiting until the user database has the account again",
                       pending->job->state.detail ?: "the owner's account was not found");
}

static bool awaits_groups(const struct pending *pending)
{
    return pending->job->awaits_lookup;
}

static char *groups_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    return text_copy("the roles have changed; waiting until the user database confirms the "
                     "owner's groups");
}

static bool lacks_approval(const struct pending *pending)
{
    return job_lacks_approval(pending->core, pending->job);
}

static char *approval_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    return job_approval_text(pending->core, pending->job);
}

static bool has_claim(const struct pending *pending)
{
    return pending->job->has_claim;
}

static char *claim_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    return claim_text(pending->core, pending->job, ret_blocker);
}

static uint32_t most_systems(const struct pending *pending)
{
    return schedule_most(pending->core, pending->job, pending->pool, &pending->supply);
}

static bool never_fits(const struct pending *pending)
{
    return pending->pool->systems &&
           (wanted(pending) > most_systems(pending) || !has_place(pending, GROUPS_ALL));
}

static char *never_fits_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    uint32_t most = most_systems(pending);

    if (most >= wanted(pending))
        return schedule_shortage_text(pending->core, pending->job, GROUPS_ALL);
    owned(free) char *need = schedule_need_text(pending->core, pending->job, wanted(pending));
    if (named_in_spec(pending->core, pending->job))
        return text_format("%s, and no host has more than %u of them", need, most);
    return text_format("%s; pool %s has at most %u%s", need, pending->pool->name, most,
                       most < pending->supply.known ? " excluding spares" : "");
}

/* A job that names no systems stays in the queue until more are healthy. */
static bool lacks_named_systems(const struct pending *pending)
{
    return named_any(pending->core, pending->job) && wanted(pending) > pending->supply.healthy;
}

static char *named_systems_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    return named_missing_text(pending->core, pending->job);
}

static bool lacks_healthy_systems(const struct pending *pending)
{
    return wanted(pending) > pending->supply.healthy || !has_place(pending, GROUPS_HEALTHY);
}

static bool lacks_free_systems(const struct pending *pending)
{
    return !claim_is_complete(pending->core, pending->job) &&
           (wanted(pending) > pending->supply.free || !has_place(pending, GROUPS_FREE));
}

static char *systems_line(const struct pending *pending, const Wafer__Explanation *explanation)
{
    Wafer__Job__Reason primary = explanation->job->reason->code;
    uint32_t count = schedule_systems_for(pending->core, pending->job);

    if (primary == REASON(NeverFits) || primary == REASON(SystemUnavailable))
        return NULL;
    if (claim_is_complete(pending->core, pending->job))
        return text_format("systems (needs %u, which are reserved for it)", count);
    owned(free) char *shortage = schedule_shortage_text(pending->core, pending->job, GROUPS_FREE);
    return shortage ? text_format("systems (%s)", shortage)
                    : text_format("systems (needs %u on one host, %u free)", count,
                                  pending->supply.free);
}

static bool lacks_reservation(const struct pending *pending)
{
    return reserved_is_missing(pending->core, pending->job);
}

static bool conflicts_with_reservation(const struct pending *pending)
{
    struct reserved_conflict conflict;

    return lacks_reservation(pending) || reserved_conflicts(pending->core, pending->job, &conflict);
}

static char *reservation_detail(const struct pending *pending, uint64_t *ret_blocker)
{
    return reserved_refusal(pending->core, pending->job->spec->terms.reservation, NULL,
                            pending->job->state.uid, pending->job->spec->message->project);
}

/* A conflict with a reservation can be determined only while enough systems are idle. */
static char *reservation_line(const struct pending *pending, const Wafer__Explanation *explanation)
{
    return pending->pool->is_reserved && !lacks_free_systems(pending) ? text_copy("reservations")
                                                                      : NULL;
}

static bool is_queue_stopped(const struct pending *pending)
{
    return pending->pool->stopped;
}

static char *queue_line(const struct pending *pending, const Wafer__Explanation *explanation)
{
    return text_format("queue %s is %s", pending->pool->name,
                       pending->pool->stopped ? "stopped" : "started");
}

static bool has_job_ahead(const struct pending *pending)
{
    return scheduler_ahead(pending->pool->scheduler, &pending->job->entry, 1) > 0;
}

static char *priority_line(const struct pending *pending, const Wafer__Explanation *explanation)
{
    return text_format("priority (position %llu of %llu)",
                       (unsigned long long)explanation->position,
                       (unsigned long long)explanation->queued);
}

/* ---- the table ---- */

static const char never[] = "never, unless the job or the pool changes";
static const char until_released[] = "when the job is released";
static const char by_next_try[] = "based on its next retry and time limits";
static const char by_quota[] = "based on time limits of jobs sharing its quota; may be earlier";

/* Obstacles come first, in order of precedence. */
static const struct reason reasons[] = {
    { .code = REASON(DependencyNeverSatisfied),
      .is_obstacle = has_failed_dependency,
      .wait_list = WAIT_DORMANT,
      .detail = failed_dependency_detail,
      .needs = WAFER__JOB__NEED__REPAIR,
      .no_estimate = never },
    { .code = REASON(Dependency),
      .is_obstacle = has_open_dependency,
      .is_brief = dependency_wait_is_brief,
      .wait_list = WAIT_DORMANT,
      .detail = dependency_detail,
      .checklist = dependency_line,
      .checklist_order = 1,
      .estimate_basis = "based on time limits of its dependencies; may be earlier",
      .no_estimate = "depends on when and how its dependencies end" },
    { .code = REASON(Dependency),
      .is_obstacle = awaits_submitted,
      .wait_list = WAIT_DORMANT,
      .detail = submitted_detail },
    { .code = REASON(BeginTime),
      .is_obstacle = is_before_begin,
      .wait_list = WAIT_DORMANT,
      .detail = begin_detail,
      .checklist = begin_line,
      .checklist_order = 2,
      .estimate_basis = "based on its begin time and time limits" },
    { .code = REASON(ClassNotAllowed),
      .is_obstacle = is_class_denied,
      .is_shared = true,
      .detail = class_detail,
      .needs = WAFER__JOB__NEED__REPAIR,
      .no_estimate = never },
    { .code = REASON(ApprovalNeeded),
      .is_obstacle = lacks_approval,
      .wait_list = WAIT_DORMANT,
      .detail = approval_detail,
      .needs = WAFER__JOB__NEED__DECISION,
      .no_estimate = "after it is approved" },
    { .code = REASON(LaunchFailed),
      .is_obstacle = awaits_relaunch,
      .detail = retry_detail,
      .checklist = relaunch_line,
      .checklist_order = 7,
      .estimate_basis = by_next_try },
    { .code = REASON(LaunchFailed),
      .is_obstacle = awaits_account,
      .wait_list = WAIT_DORMANT,
      .detail = account_detail },
    { .code = REASON(ClassNotAllowed),
      .is_obstacle = awaits_groups,
      .wait_list = WAIT_DORMANT,
      .detail = groups_detail },
    { .code = REASON(RetryBackoff),
      .is_obstacle = awaits_retry,
      .is_brief = retry_wait_is_brief,
      .detail = retry_detail,
      .checklist = retry_line,
      .checklist_order = 7,
      .estimate_basis = by_next_try },
    { .code = REASON(CheckpointBlocked),
      .is_obstacle = awaits_checkpoint,
      .is_brief = checkpoint_wait_is_brief,
      .detail = checkpoint_detail,
      .checklist = checkpoint_line,
      .checklist_order = 10 },
    { .code = REASON(PreemptWait),
      .is_obstacle = has_claim,
      .detail = claim_detail,
      .estimate_basis = "based on preemptions in progress; may be earlier" },
    { .code = REASON(ArrayLimit),
      .is_obstacle = is_at_array_limit,
      .wait_list = WAIT_ARRAY,
      .detail = array_detail,
      .checklist = array_line,
      .checklist_order = 8,
      .estimate_basis = "based on time limits in its array; may be earlier" },
    { .code = REASON(Dependency),
      .is_obstacle = is_in_slurm,
      .wait_list = WAIT_DORMANT,
      .detail = in_slurm_detail },
    { .code = REASON(NeverFits),
      .is_obstacle = never_fits,
      .is_shared = true,
      .detail = never_fits_detail,
      .needs = WAFER__JOB__NEED__REPAIR,
      .no_estimate = never },
    { .code = REASON(ReservationConflict),
      .is_obstacle = lacks_reservation,
      .is_shared = true,
      .detail = reservation_detail,
      .needs = WAFER__JOB__NEED__REPAIR,
      .holds = conflicts_with_reservation,
      .checklist = reservation_line,
      .checklist_order = 3,
      .no_estimate = never },
    { .code = REASON(SystemUnavailable),
      .is_obstacle = lacks_named_systems,
      .is_shared = true,
      .detail = named_systems_detail,
      .holds = lacks_healthy_systems,
      .no_estimate = "when enough systems are healthy" },

    { .code = REASON(QueueStopped),
      .holds = is_queue_stopped,
      .checklist = queue_line,
      .checklist_order = 4,
      .no_estimate = "when its queue is started" },
    { .code = REASON(Priority),
      .holds = has_job_ahead,
      .checklist = priority_line,
      .checklist_order = 5 },
    { .code = REASON(Resources),
      .holds = lacks_free_systems,
      .checklist = systems_line,
      .checklist_order = 6 },
    { .code = REASON(QuotaUser),
      .holds = exceeds_user_quota,
      .checklist = user_quota_line,
      .checklist_order = 9,
      .estimate_basis = by_quota },
    { .code = REASON(QuotaProject),
      .holds = exceeds_project_quota,
      .checklist = project_quota_line,
      .checklist_order = 9,
      .estimate_basis = by_quota },
    { .code = REASON(BudgetSpent),
      .holds = is_budget_spent,
      .checklist = budget_line,
      .checklist_order = 9,
      .estimate_basis = by_quota },
    { .code = REASON(WaitingForHealthySystem) },
    { .code = REASON(DeadlineUnreachable) },

    { .code = REASON(HeldUser), .no_estimate = until_released },
    { .code = REASON(HeldAdmin), .no_estimate = until_released },
    { .code = REASON(RetryLimit), .no_estimate = until_released },
    { .code = REASON(Diverged), .no_estimate = until_released },
    { .code = REASON(FallbackAsk), .no_estimate = until_released },
};

const struct reason *reason_row(Wafer__Job__Reason code)
{
    for (size_t i = 0; i < ELEMENTS(reasons); i++)
        if (reasons[i].code == code)
            return &reasons[i];
    return NULL;
}

const struct reason *reason_first_obstacle(const struct pending *pending, bool brief_too)
{
    for (const struct reason *row = reasons; row->is_obstacle; row++)
        if (row->is_obstacle(pending) && (brief_too || !row->is_brief || !row->is_brief(pending)))
            return row;
    return NULL;
}

bool reason_keeps_from_slurm(const struct pending *pending)
{
    for (const struct reason *row = reasons; row->is_obstacle; row++)
        if (row->code != REASON(Dependency) && row->code != REASON(ArrayLimit) &&
            row->is_obstacle(pending))
            return true;
    return false;
}

static bool holds(const struct reason *row, const struct pending *pending)
{
    return row->holds ? row->holds(pending) : row->is_obstacle && row->is_obstacle(pending);
}

bool schedule_is_kept_by(const struct core *core, const struct job *job, Wafer__Job__Reason reason)
{
    const struct pending pending = { core, job, job_pool(core, job), schedule_supply(core, job) };

    return holds(reason_row(reason), &pending);
}

static void add_check(const struct reason *row, const struct pending *pending,
                      Wafer__Explanation *explanation)
{
    if (!row->checklist || row->code == explanation->job->reason->code)
        return;
    char *text = row->checklist(pending, explanation);
    if (!text)
        return;
    Wafer__Explanation__Check *check = NEW(Wafer__Explanation__Check);
    wafer__explanation__check__init(check);
    check->reason = row->code;
    check->holds = holds(row, pending);
    check->text = text;
    explanation->checks[explanation->n_checks++] = check;
}

void reasons_add_checklist(const struct core *core, const struct job *job,
                           Wafer__Explanation *explanation)
{
    const struct pending pending = { core, job, job_pool(core, job), schedule_supply(core, job) };

    explanation->checks = memory_new(ELEMENTS(reasons) * sizeof(*explanation->checks));
    for (unsigned order = 0; order < ELEMENTS(reasons); order++)
        for (size_t i = 0; i < ELEMENTS(reasons); i++)
            if (reasons[i].checklist_order == order)
                add_check(&reasons[i], &pending, explanation);
}
