/* The scheduling invariants I29 to I32, I36 and I38. They count systems and jobs afresh, and use
 * neither the scheduler's queue nor the quota counters. */
#include "scheduling.h"

#include "base/minmax.h"
#include "core/fallback/recall.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/later.h"
#include "base/memory.h"
#include "core/attempt/attempts.h"
#include "core/attempt/storing.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts.h"
#include "core/explain/forecast.h"
#include "core/fallback/waiters.h"
#include "core/governance/compliance.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule_inside.h"
#include "core/state/state.h"
#include "core/usage/accounts.h"
#include "core/usage/quota_moves.h"

static void fail(struct audit *audit, char *text)
{
    if (audit->failure)
        free(text);
    else
        audit->failure = text;
}

static uint32_t priority_of(const struct job *job)
{
    return job_priority(job);
}

static bool is_stopping(const struct job *job)
{
    return job->state.state == WAFER__JOB__STATE__STOPPING;
}

/* Whether the rule is for the job's user, project or queue, and selects the job. */
static bool is_selected(const struct quota_rule *rule, const struct job *job)
{
    const struct account *account = job->account;

    return (rule->every || strcmp(rule->name, account->pool) == 0) &&
           (rule->kind != QUOTA_PROJECT || *account->project) &&
           quota_only_selects(&rule->only, account->pool, account->project, job_quotas(job)->class);
}

static bool is_counted(const struct limit *limit, const struct job *job)
{
    return limit->resource != RESOURCE_GPUS || job_quotas(job)->pool->gpus;
}

/* Whether a limit on past usage is reached. A running job must also be adding to it. */
static bool has_spent_budget(const struct audit *audit, const struct job *job)
{
    const struct core *core = audit->core;

    for (const struct quota_rule *rule = audit->quotas.items;
         rule < audit->quotas.items + audit->quotas.count; rule++)
        rule_foreach_limit (rule, limit) {
            if (limit->measure != MEASURE_USED || !is_selected(rule, job) ||
                !is_counted(limit, job) ||
                (job_holds_systems(job) &&
                 !demand_of_job(job, job->entry.systems).of[limit->resource]))
                continue;
            const struct account_filter filter = {
                .of_user = rule->kind == QUOTA_USER,
                .uid = job->state.uid,
                .project = rule->kind == QUOTA_PROJECT ? job->account->project : NULL,
                .pool = rule->kind == QUOTA_QUEUE ? job->account->pool : NULL,
                .only = &rule->only,
            };
            int64_t since_us = core->now_us + DAY_US - limit->period.days * DAY_US;
            if (accounts_use(core, &filter, limit->resource, since_us) >= limit->most)
                return true;
        }
    return false;
}

/* ---- I29, I30 ---- */

/* Whether the job waits only for other jobs to end. */
static bool is_eligible(const struct audit *audit, const struct job *job)
{
    const struct core *core = audit->core;

    if (job->state.state != WAFER__JOB__STATE__PENDING)
        return false;
    const struct pool *pool = job_pool(core, job);
    return !pool->stopped && !schedule_bar(core, job, pool) &&
           (schedule_systems_for(core, job) <= schedule_widest(core, pool).expected ||
            schedule_shrinks_us(core, job) < INT64_MAX) &&
           !has_spent_budget(audit, job);
}

/* Whether `job` is entitled to what `holder` holds or claims. `holder` may be NULL. */
static bool yields(const struct core *core, const struct job *holder, const struct job *job)
{
    if (!holder || holder->has_claim)
        return !holder || (priority_of(holder) > priority_of(job) && !holder->is_second_place);
    return core->preempt.of && priority_of(job) <= core->preempt.by &&
           (is_stopping(holder) ||
            (priority_of(holder) >= core->preempt.of && priority_of(holder) > priority_of(job)));
}

/* Whether one host has enough systems that the job is entitled to now, or may get by `by_us`. */
static bool has_systems(const struct core *core, const struct job *job, int64_t by_us)
{
    for (size_t i = 0; i < core->host_count; i++) {
        uint32_t count = 0;
        list_foreach (&core->hosts[i]->systems, link) {
            const struct system *system = CONTAINER_OF(link, struct system, host_link);
            const struct job *holder = system->claim ? system->claim->job : system->job;
            if (system->pool != job_pool(core, job))
                continue;
            if (by_us > core->now_us)
                count += !holder || holder->has_claim || yields(core, holder, job) ||
                         holder->entry.end_us <= by_us;
            else
                count += host_answers(system->host) && system_is_healthy(system) &&
                         !system->is_spare && yields(core, holder, job);
        }
        if (count && count >= schedule_systems_for(core, job))
            return true;
    }
    return false;
}

/* Whether both jobs count in the same quota of this rule. */
static bool share_quota(const struct quota_rule *rule, const struct job *a, const struct job *b)
{
    const struct account *one = a->account, *other = b->account;

    return rule->limit_count && limit_delays(rule->limits) && is_selected(rule, a) &&
           is_selected(rule, b) &&
           (rule->kind == QUOTA_USER      ? one->uid == other->uid
            : rule->kind == QUOTA_PROJECT ? strcmp(one->project, other->project) == 0
                                          : strcmp(one->pool, other->pool) == 0);
}

static bool share_any_quota(const struct audit *audit, const struct job *a, const struct job *b)
{
    for (size_t i = 0; i < audit->quotas.count; i++)
        if (share_quota(&audit->quotas.items[i], a, b))
            return true;
    return false;
}

static __int128 need_of(const struct limit *limit, const struct job *job, uint32_t systems)
{
    const struct demand demand = demand_of_job(job, systems);

    return demand_amount(&demand, limit, job_quota_limit_us(job));
}

static bool has_room(const struct core *core, const struct quota_rule *rule,
                     const struct limit *limit, const struct job *job)
{
    __int128 need = need_of(limit, job, schedule_systems_for(core, job));
    size_t cursor = 0;

    for (const struct job *other; (other = ids_next(&core->jobs, &cursor));)
        if ((other->has_claim || job_holds_systems(other)) && share_quota(rule, job, other) &&
            !yields(core, other, job))
            need += need_of(limit, other, other->entry.systems);
    return need <= limit->most;
}

static bool has_quota(const struct audit *audit, const struct job *job)
{
    for (const struct quota_rule *rule = audit->quotas.items;
         rule < audit->quotas.items + audit->quotas.count; rule++)
        rule_foreach_limit (rule, limit)
            if (limit_delays(limit) && !limit_is_metered(limit) && is_selected(rule, job) &&
                is_counted(limit, job) && !has_room(audit->core, rule, limit, job))
                return false;
    return true;
}

/* Whether the urgent `job` could preempt and finish before `other` can possibly start. */
static bool ends_before(const struct core *core, const struct job *job, const struct job *other)
{
    int64_t start_us = core->now_us;
    size_t cursor = 0;

    if (!preemption_is_urgent(core, job) || schedule_is_put_off(core, job) ||
        scheduler_rules(job_pool(core, job)->scheduler)->backfill == SCHEDULE_BACKFILL_NONE)
        return false;
    for (const struct job *victim; (victim = ids_next(&core->jobs, &cursor));) {
        int64_t gone_us = is_stopping(victim) ? victim->entry.end_us
                                              : later_us(core->now_us, job_grace_us(victim));
        if (job_holds_systems(victim) && gone_us > start_us)
            start_us = gone_us;
    }
    return !has_systems(core, other, later_us(start_us, job->entry.limit_us));
}

/* Whether an eligible job of the same or a higher priority competes for its systems or quota. */
static bool has_rival(const struct audit *audit, const struct job *job)
{
    const struct core *core = audit->core;
    size_t cursor = 0;

    /* Under conservative backfill, a job does not take over the reservations of others if its own
     * systems are late, or while a pending job names or avoids systems. */
    const struct pool *pool = job_pool(core, job);
    if (job->entry.chunk && scheduler_count(pool->scheduler) > 1 &&
        (job->entry.planned_us <= core->now_us ||
         (job->entry.planned_us < INT64_MAX && pool->named)))
        return true;
    for (const struct job *other; (other = ids_next(&core->jobs, &cursor));) {
        const struct second_place *second = waiters_place_of(core, other->state.id);
        bool is_queued_here =
            second && second->copy.entry.chunk && job_pool(core, &second->copy) == pool;
        bool claims_quota =
            second && second->copy.has_claim && share_any_quota(audit, job, &second->copy);
        if ((is_queued_here && priority_of(other) <= priority_of(job)) || claims_quota)
            return true;
        if (other == job || priority_of(other) > priority_of(job) || !is_eligible(audit, other))
            continue;
        if (share_any_quota(audit, job, other) ||
            (job_pool(core, other) == job_pool(core, job) && !ends_before(core, job, other)))
            return true;
    }
    return false;
}

static void check_pending(struct audit *audit, const struct job *job)
{
    const struct core *core = audit->core;

    if (job->entry.choice || job_pool(core, job)->is_laned ||
        !has_systems(core, job, core->now_us) || !is_eligible(audit, job) ||
        !has_quota(audit, job) || has_rival(audit, job))
        return;
    fail(audit, text_format("job %" PRIu64
                            " is blocked only by jobs that are ineligible or have a lower priority",
                            job->state.id));
}

/* ---- I31 ---- */

static void check_running(struct audit *audit, const struct job *job)
{
    if (!is_stopping(job) && host_answers(job_host(audit->core, job)) &&
        has_spent_budget(audit, job))
        fail(audit,
             text_format("job %" PRIu64 " keeps running beyond a hard budget", job->state.id));
}

static size_t windows_between(const struct system *system, int64_t from_us, int64_t until_us)
{
    const struct reserved_windows windows = reserved_windows_of(system);
    size_t count = 0;

    for (size_t i = 0; i < windows.count; i++)
        count += windows.items[i].from_us < until_us && windows.items[i].until_us > from_us;
    return count;
}

static void check_reservation(struct audit *audit, const Wafer__ReservationState *made)
{
    const struct core *core = audit->core;
    size_t cursor = 0;

    for (const struct system *system; (system = map_next(&core->systems, &cursor));)
        if (reserved_covers(reserved_named(core, made->name), system) &&
            windows_between(system, made->windows[0]->from_us, made->windows[0]->until_us) > 1)
            fail(audit, text_format("reservation %s overlaps another without force", made->name));
}

static struct commitments commitments_of(const struct core *core, uint64_t id)
{
    const struct job *job = core_job(core, id);

    if (!job || !job_holds_systems(job))
        return (struct commitments){ .job = 0 };
    struct commitments found = { .job = id, .end_us = job->entry.end_us };
    const struct schedule_entry *first = scheduler_first(job_pool(core, job)->scheduler);
    if (first && !first->choice && !CONTAINER_OF(first, struct job, entry)->is_second_place) {
        const struct job *head = CONTAINER_OF(first, const struct job, entry);
        found.head = head->state.id;
        found.head_start_us = forecast_start(core, head);
        forecast_forget(core->forecast);
    }
    return found;
}

void audit_before(struct audit *audit, const struct input *input)
{
    int64_t due_us, mono_us;

    if (input->type != INPUT_REQUEST || input->request.subject.uid == 0 ||
        input->request.message->body_case != WAFER__REQUEST__BODY_UPDATE)
        return;
    struct commitments found =
        commitments_of(audit->core, input->request.message->update->target->job);
    core_next(audit->core, &due_us, &mono_us);
    if (due_us <= input->time_us || found.head_start_us <= input->time_us)
        found.head = 0; /* the plan is out of date */
    audit->before = found;
}

static void check_extension(struct audit *audit, const struct commitments *before,
                            bool is_only_change)
{
    const struct core *core = audit->core;
    const struct commitments after = commitments_of(core, before->job);
    const struct job *job = core_job(core, before->job);

    if (!after.job || is_stopping(job) || after.end_us <= before->end_us)
        return;
    for (size_t i = 0; i < job->state.n_systems; i++)
        if (windows_between(core_system(core, job->state.systems[i]), before->end_us, after.end_us))
            fail(audit, text_format("job %" PRIu64 " was extended into a reservation", after.job));
    if (is_only_change && after.head == before->head && after.head_start_us > before->head_start_us)
        fail(audit, text_format("the extension of job %" PRIu64 " delays job %" PRIu64, after.job,
                                after.head));
}

/* ---- I32 ---- */

/* The directories are those of programs.c, which the letter after the slash tells apart. */
static int directory_of(const struct job *job)
{
    const Wafer__JobSpec *spec = job->spec->message;

    if (!spec->checkpoint)
        return 0;
    return spec->program && spec->checkpoint->output_dir[1] != 'c' ? spec->checkpoint->output_dir[1]
                                                                   : '\0';
}

static void check_storing(struct audit *audit, const Wafer__Record *record)
{
    const struct core *core = audit->core;
    const struct job *job = core_job(core, record->job);
    size_t cursor = 0;

    if (job && record->kind == WAFER__RECORD_KIND__JOB_STOPPING &&
        job_used(record->job_state)->has_held_us && !job_stop(job)->now && !record->has_uid &&
        record->cause != WAFER__CAUSE__REQUEUED && record->cause != WAFER__CAUSE__CANCELLED)
        fail(audit,
             text_format("a limit or a preemption stops the backup of job %" PRIu64, record->job));
    if (!job || record->kind != WAFER__RECORD_KIND__JOB_GRANTED || !directory_of(job))
        return;
    for (const struct job *other; (other = ids_next(&core->jobs, &cursor));)
        if (job_is_storing(other) && directory_of(other) == directory_of(job) &&
            !job_host(core, other)->lost)
            fail(audit, text_format("job %" PRIu64 " starts in the directory that job %" PRIu64
                                    " is backing up",
                                    record->job, other->state.id));
}

/* ---- I36 ---- */

/* Whether a rule keeps the job in its fallback pool, or its own pool needs more than a count. */
static bool may_stay_away(const struct audit *audit, const struct job *job, const struct pool *home)
{
    const Wafer__JobSpec *spec = job->spec->message;
    const Wafer__UsedState *used = job_used(&job->state);
    bool is_about_to_start = job->has_claim || schedule_is_put_off(audit->core, job);
    bool is_refused = home->stopped || !pool_accepts_job(home, job);
    bool is_choosy =
        home->grouped || spec->reservation || (spec->systems && spec->systems->n_names);
    bool is_bound = used->ran_elsewhere && (used->moves >= 4 || spec->program);

    is_refused |= !quotas_accept(audit->core, job, home, job_systems_in(job, home->name));
    return is_about_to_start || is_refused || is_choosy || is_bound;
}

/* No job here has a framework that reports outages, so may_return covers every such move. */
static void check_away(struct audit *audit, const struct job *job)
{
    const struct core *core = audit->core;
    const Wafer__UsedState *used = job_used(&job->state);
    const struct pool *home = core_pool(core, job->spec->terms.queue);

    if (!(used->may_return || used->awaits_both) || !job_is_in_fallback(job) ||
        may_stay_away(audit, job, home))
        return;
    for (size_t i = 0; i < core->host_count; i++) {
        uint32_t count = 0;
        list_foreach (&core->hosts[i]->systems, link) {
            const struct system *system = CONTAINER_OF(link, struct system, host_link);
            count += system->pool == home && system_is_healthy(system) && !system->is_spare;
        }
        uint32_t spares_in_use = home->spares_wanted - home->spares;
        if (count >= job_systems_in(job, home->name) + spares_in_use &&
            host_answers(core->hosts[i]))
            fail(audit, text_format("job %" PRIu64 " waits in its fallback pool, although its own "
                                    "pool has enough healthy systems",
                                    job->state.id));
    }
}

/* ---- I38 ---- */

static uint32_t claimed_for(const struct core *core, const struct job *copy)
{
    uint32_t count = 0;
    size_t cursor = 0;

    for (const struct system *system; (system = map_next(&core->systems, &cursor));)
        count += system->claim && system->claim->job == copy && !system->job;
    return count;
}

/* No pool here has a performance model, so no job stops in order to wait at home. */
static void check_stop_to_return(struct audit *audit, const Wafer__Record *record)
{
    const struct job *job = core_job(audit->core, record->job);

    if (record->kind != WAFER__RECORD_KIND__JOB_MOVED || !job || !job_stops_to_return(job))
        return;
    const struct second_place *place = waiters_place_of(audit->core, record->job);
    uint64_t least =
        min_u64(job->spec->terms.systems_min, job_systems_in(job, job->state.next_queue));
    if (!place || claimed_for(audit->core, &place->copy) < least)
        fail(audit,
             text_format("job %" PRIu64 " stops for its return without its systems", record->job));
}

static void check_recalled(struct audit *audit, const struct job *job)
{
    const struct second_place *place = waiters_place_of(audit->core, job->state.id);

    if (!place || !job->state.has_started_us)
        return;
    audit->has_recalled_job |= place->copy.entry.chunk || place->copy.has_claim;
    if (!place->copy.entry.chunk)
        return;
    const struct job *copy = &place->copy;
    const struct pool *home = job_pool(audit->core, copy);
    bool is_plain = !copy->entry.choice && !home->is_laned && scheduler_count(home->scheduler) == 1;

    if (is_plain && schedule_widest(audit->core, home).free >= copy->entry.systems + home->spares)
        fail(audit, text_format("job %" PRIu64 " waits to return to an idle pool", job->state.id));
}

void audit_after(struct audit *audit, const struct input *input, const struct records *records)
{
    const struct core *core = audit->core;
    int64_t due_us, mono_us;
    size_t cursor = 0;

    for (size_t i = 0; i < records->count; i++) {
        check_storing(audit, records->items[i]);
        check_stop_to_return(audit, records->items[i]);
    }
    if (audit->before.job)
        check_extension(audit, &audit->before, records->count == 1);
    if (input->type == INPUT_REQUEST && records->count &&
        records->items[0]->kind == WAFER__RECORD_KIND__RESERVATION_CHANGED &&
        !input->request.message->reservation_new->force)
        check_reservation(audit, records->items[0]->reservation);
    core_next(core, &due_us, &mono_us);
    if ((!records->count && input->type != INPUT_TIMER) || core->journal_full ||
        due_us <= core->now_us)
        return; /* nothing has changed, or the core has not finished reacting */
    audit->has_recalled_job = false;
    for (const struct job *job; (job = ids_next(&core->jobs, &cursor));)
        if (job_holds_systems(job)) {
            check_running(audit, job);
            check_recalled(audit, job);
        } else if (job->state.state == WAFER__JOB__STATE__PENDING) {
            check_pending(audit, job);
            check_away(audit, job);
        }
}
