#include "core/cluster/health.h"

#include <stdlib.h>
#include <string.h>

#include "base/later.h"
#include "base/memory.h"
#include "core/fallback/fallback.h"
#include "core/placement/schedule.h"
#include "base/mentions.h"

bool system_is_healthy(const struct system *system)
{
    const Wafer__SystemState *state = &system->state;

    return state->state == WAFER__SYSTEM__STATE__UP && !state->drained && !state->quarantined &&
           !state->has_unchecked_us;
}

const char *health_text(const struct system *system)
{
    return system->state.drained                             ? "drained"
           : system->state.quarantined                       ? "quarantined"
           : system->state.state != WAFER__SYSTEM__STATE__UP ? "down"
                                                             : "waiting for its health check";
}

/* `event` 0: the new state tells what happened. */
static void record(struct core *core, Wafer__SystemState *next, Wafer__Record__SystemEvent event,
                   const char *text)
{
    const Wafer__SystemState *was = &core_system(core, next->number)->state;
    Wafer__Record record = WAFER__RECORD__INIT;

    record.kind = WAFER__RECORD_KIND__SYSTEM_CHANGED;
    record.system = next;
    if (next->quarantined && !was->quarantined)
        SET(&record, system_event, WAFER__RECORD__SYSTEM_EVENT__QUARANTINED);
    else if (event)
        SET(&record, system_event, event);
    record.text = (char *)text;
    core_record(core, &record);
}

/* ---- quarantine ---- */

static uint32_t count_since(const Wafer__SystemState *state, int64_t since_us)
{
    uint32_t count = 0;

    for (size_t i = 0; i < state->n_failed_us; i++)
        count += state->failed_us[i] > since_us;
    return count;
}

/* Takes `reason`. */
static void quarantine(const struct core *core, Wafer__SystemState *next, char *reason,
                       struct health_change *ret)
{
    const struct quarantine_rule *rule = &core->recovery.quarantine;
    int64_t calm_us = core->now_us - next->quarantined_until_us;

    if (!next->has_quarantined_until_us || calm_us > quarantine_memory_us(rule))
        UNSET(next, quarantines);
    SET(next, quarantines, next->quarantines + 1);
    SET(next, quarantined, true);
    SET(next, quarantined_until_us,
        later_us(core->now_us, quarantine_span_us(rule, next->quarantines)));
    next->quarantine_reason = ret->reason =
        mentions_hide(reason, NULL, NULL); /* all users see it */
    free(reason);
    next->n_failed_us = 0;
}

void health_fail(const struct core *core, Wafer__SystemState *next, int64_t failed_us,
                 const char *why, struct health_change *ret)
{
    const struct quarantine_rule *rule = &core->recovery.quarantine;
    size_t dropped = next->n_failed_us == QUARANTINE_FAILURES_MAX;

    ret->reason = NULL;
    if (core_host(core, next->host)->checks)
        SET(next, unchecked_us, core->now_us);
    /* It was kept out already, though we may hear of it only now. */
    if (next->quarantined ||
        (next->has_quarantined_until_us && failed_us < next->quarantined_until_us))
        return;
    next->n_failed_us -= dropped;
    for (size_t i = 0; i < next->n_failed_us; i++)
        ret->failed_us[i] = next->failed_us[i + dropped];
    ret->failed_us[next->n_failed_us++] = failed_us;
    next->failed_us = ret->failed_us;
    for (size_t i = 0; i < rule->limit_count; i++) {
        const struct quarantine_limit *limit = &rule->limits[i];
        char within[DURATION_TEXT_SIZE];
        if (count_since(next, failed_us - limit->within_us) < limit->failures)
            continue;
        duration_format(limit->within_us, within);
        quarantine(core, next,
                   text_format("it failed %u time%s within %s%s%s", limit->failures,
                               limit->failures == 1 ? "" : "s", within, why ? ", last: " : "",
                               why ? why : ""),
                   ret);
        return;
    }
}

void health_change_done(struct health_change *change)
{
    free(change->reason);
}

void health_blame(struct core *core, struct system *system, int64_t failed_us, const char *why)
{
    Wafer__SystemState next = system->state;
    struct health_change change;

    if (next.state != WAFER__SYSTEM__STATE__UP)
        return; /* that it went down was counted */
    health_fail(core, &next, failed_us, why, &change);
    owned(free) char *text =
        text_format("%s failed%s%s%s", next.name, why ? ": " : "", why ? why : "",
                    change.reason ? "; it is quarantined" : "");
    record(core, &next, WAFER__RECORD__SYSTEM_EVENT__FAILED, text);
    health_change_done(&change);
}

void health_doubt(struct core *core, struct system *system, const char *why)
{
    Wafer__SystemState next = system->state;
    owned(free) char *text = text_format("%s needs a health check: %s", next.name, why);

    if (!system->agent->checks || next.has_unchecked_us)
        return;
    SET(&next, unchecked_us, core->now_us);
    record(core, &next, WAFER__RECORD__SYSTEM_EVENT__SUSPECT, text);
}

void health_distrust(struct core *core, struct system *system, const char *why)
{
    Wafer__SystemState next = system->state;
    owned(free) char *text = text_format("%s is quarantined: %s", next.name, why);
    struct health_change change;

    if (next.quarantined)
        return;
    if (system->agent->checks)
        SET(&next, unchecked_us, core->now_us);
    quarantine(core, &next, text_copy(why), &change);
    record(core, &next, 0, text);
    health_change_done(&change);
}

void health_refused(struct core *core, const struct job *job, const char *name, const char *why,
                    bool is_last_try)
{
    struct system *system = core_system_named(core, name);

    if (!system || system->state.drained || !(is_last_try || schedule_can_spare(core, job, system)))
        return;
    Wafer__SystemState next = system->state;
    owned(free) char *text =
        text_format("%s is drained: it refused to start job %llu%s%s", next.name,
                    (unsigned long long)job->state.id, why ? ": " : "", why ? why : "");
    SET(&next, drained, true);
    SET(&next, drained_us, core->now_us);
    owned(free) char *reason = mentions_hide(why ? why : "it refused to start a job", NULL, NULL);
    next.drain_reason = reason;
    record(core, &next, 0, text);
}

void health_trust(const struct core *core, Wafer__SystemState *next)
{
    UNSET(next, quarantined);
    UNSET(next, quarantined_until_us);
    UNSET(next, quarantines);
    next->quarantine_reason = NULL;
    next->n_failed_us = 0;
    SET(next, trusted_us, core->now_us);
}

/* While it is not up, since it failed. Then its check takes a moment, however long it was away. */
static int64_t unchecked_since_us(const Wafer__SystemState *state)
{
    int64_t since_us = state->unchecked_us;

    if (state->state != WAFER__SYSTEM__STATE__UP)
        return since_us;
    if (state->since_us > since_us)
        since_us = state->since_us;
    return state->quarantined_until_us > since_us ? state->quarantined_until_us : since_us;
}

int64_t health_missing_since_us(const struct core *core, const struct system *system)
{
    const Wafer__SystemState *state = &system->state;
    int64_t since_us = INT64_MAX;

    if (state->state != WAFER__SYSTEM__STATE__UP)
        since_us = state->since_us;
    if (state->drained && state->drained_us < since_us)
        since_us = state->drained_us;
    if (state->has_unchecked_us && unchecked_since_us(state) < since_us)
        since_us = unchecked_since_us(state);
    if (!state->quarantined)
        return since_us;
    int64_t quarantined_us = state->quarantined_until_us -
                             quarantine_span_us(&core->recovery.quarantine, state->quarantines);
    return quarantined_us < since_us ? quarantined_us : since_us;
}

static int64_t missed_us_of(const struct core *core, const struct system *system)
{
    return later_us(health_missing_since_us(core, system), core->recovery.shrink_us);
}

int64_t health_expected_us(const struct core *core, const struct system *system)
{
    int64_t missed_us = missed_us_of(core, system);
    bool is_kept_out = system->state.drained || system->state.quarantined;

    return is_kept_out || missed_us <= core->now_us ? INT64_MIN : missed_us;
}

void health_timer_set(struct core *core, struct system *system)
{
    int64_t due_us = system->state.quarantined ? system->state.quarantined_until_us : INT64_MAX;
    int64_t missed_us = missed_us_of(core, system);

    if (missed_us > core->now_us && missed_us < due_us)
        due_us = missed_us;
    timer_set(&core->timers, &system->timer, due_us);
    fallback_wake(core, NULL); /* every change of a system comes here */
}

void health_due(struct core *core, struct system *system)
{
    Wafer__SystemState next = system->state;

    if (!next.quarantined || next.quarantined_until_us > core->now_us) {
        health_timer_set(core, system);
        schedule_count(core, system, -1); /* it is not expected any more, */
        schedule_count(core, system, 1);
        schedule_refill(system);
        if (system->pool)
            system->pool->has_missed_system = true; /* and a restart may do without it */
        core->pass_wanted = true;
        return;
    }
    owned(free) char *text = text_format("%s is out of quarantine", next.name);

    UNSET(&next, quarantined);
    next.quarantine_reason = NULL;
    record(core, &next, 0, text);
    health_ask(core, system->agent);
}

/* ---- what failed under a job ---- */

static int64_t avoided_until_us(const struct core *core, const Wafer__AvoidedSystem *avoided)
{
    const Wafer__SystemState *state = &core_system(core, avoided->system)->state;

    if (state->has_trusted_us && state->trusted_us >= avoided->since_us)
        return INT64_MIN;
    return later_us(avoided->since_us, core->recovery.avoid_us);
}

static const Wafer__AvoidedSystem *avoided(const struct core *core, const struct job *job,
                                           const struct system *system)
{
    for (size_t i = 0; i < job_avoids(job)->n_systems; i++)
        if (job_avoids(job)->systems[i]->system == system->state.number &&
            avoided_until_us(core, job_avoids(job)->systems[i]) > core->now_us)
            return job_avoids(job)->systems[i];
    return NULL;
}

bool health_avoids(const struct core *core, const struct job *job, const struct system *system)
{
    const Wafer__AvoidedSystem *found = avoided(core, job, system);

    return found && !found->lightly;
}

bool health_suspects(const struct core *core, const struct job *job, const struct system *system)
{
    return avoided(core, job, system) != NULL;
}

int64_t health_avoids_until_us(const struct core *core, const struct job *job)
{
    int64_t until_us = INT64_MAX;

    for (size_t i = 0; i < job_avoids(job)->n_systems; i++) {
        int64_t us = avoided_until_us(core, job_avoids(job)->systems[i]);
        if (!job_avoids(job)->systems[i]->lightly && us > core->now_us && us < until_us)
            until_us = us;
    }
    return until_us;
}

static bool is_one_of(const uint32_t *systems, size_t count, uint32_t number)
{
    for (size_t i = 0; i < count; i++)
        if (systems[i] == number)
            return true;
    return false;
}

void health_avoid(const struct core *core, Wafer__JobState *next, const uint32_t *systems,
                  size_t count, int64_t since_us, bool lightly, struct avoid_change *ret)
{
    size_t kept = 0;

    for (; kept < count && kept < LIMIT_AVOIDS; kept++)
        ret->items[kept] = (Wafer__AvoidedSystem){
            .base = PROTOBUF_C_MESSAGE_INIT(&wafer__avoided_system__descriptor),
            .system = systems[kept],
            .since_us = since_us,
            .has_lightly = lightly,
            .lightly = lightly,
        };
    for (size_t i = 0; next->avoids && i < next->avoids->n_systems && kept < LIMIT_AVOIDS; i++)
        if (!is_one_of(systems, count, next->avoids->systems[i]->system) &&
            avoided_until_us(core, next->avoids->systems[i]) > core->now_us)
            ret->items[kept++] = *next->avoids->systems[i];
    for (size_t i = 0; i < kept; i++)
        ret->list[i] = &ret->items[i];
    ret->state = (Wafer__AvoidState)WAFER__AVOID_STATE__INIT;
    ret->state.systems = ret->list;
    ret->state.n_systems = kept;
    next->avoids = &ret->state;
}

/* ---- checks ---- */

void health_ask(struct core *core, struct host *host)
{
    if (!host->unchecked)
        return;
    list_foreach (&host->hosted, link) {
        struct system *system = CONTAINER_OF(link, struct system, agent_link);
        Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
        Wafer__CheckSystem check = WAFER__CHECK_SYSTEM__INIT;
        if (!system->state.has_unchecked_us || system->state.quarantined || system->job ||
            system->state.state != WAFER__SYSTEM__STATE__UP)
            continue;
        check.system = system->state.name;
        check.failed_us = system->state.unchecked_us;
        message.check = &check;
        effect_agent(core, host, &message);
    }
}

void health_checked(struct core *core, struct host *host, const Wafer__SystemChecked *message)
{
    struct system *system = core_system_named(core, message->system);

    /* The answer to an earlier question says nothing about what has failed since. */
    if (!system || system->agent != host || !system->state.has_unchecked_us ||
        system->state.unchecked_us != message->failed_us || system->state.quarantined)
        return;
    Wafer__SystemState next = system->state;
    struct health_change change = { .reason = NULL };
    const char *detail = message->detail ? message->detail : "no reason given";
    /* Ill since before: that is no other time in a row, and who waits for it must not wait long. */
    if (!message->healthy && next.quarantines && next.unchecked_us <= next.quarantined_until_us)
        SET(&next, quarantines, next.quarantines - 1);
    if (message->healthy)
        UNSET(&next, unchecked_us);
    else
        quarantine(core, &next, text_format("it failed its health check: %s", detail), &change);
    owned(free) char *text =
        message->healthy ? text_format("%s passed its health check", next.name)
                         : text_format("%s is quarantined: %s", next.name, next.quarantine_reason);
    record(core, &next, 0, text);
    health_change_done(&change);
}
