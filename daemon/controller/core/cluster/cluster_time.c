#include "core/cluster/cluster_time.h"

#include <stdlib.h>

#include "base/later.h"
#include "base/memory.h"
#include "core/cluster/hosts.h"
#include "core/job/redate.h"
#include "core/placement/reserved.h"

bool cluster_time_is_doubted(const struct core *core)
{
    return core->clock && core->clock->doubted_us;
}

static size_t jump_count(const Wafer__ClockState *clock)
{
    return clock && clock->n_jumped_to_us == clock->n_jumped_by_us ? clock->n_jumped_to_us : 0;
}

int64_t cluster_time_due_us(const struct core *core, int64_t set_us, int64_t date_us)
{
    for (size_t i = 0; i < jump_count(core->clock); i++)
        if (core->clock->jumped_to_us[i] > set_us)
            date_us = later_us(date_us, core->clock->jumped_by_us[i]);
    return date_us;
}

/* The text of the event, or NULL if the anchor is routine. */
static char *describe(const struct core *core, const Wafer__ClockState *next)
{
    int64_t by_us = next->step_us ? next->step_us : next->doubted_us;
    char span[DURATION_TEXT_SIZE];

    duration_format(llabs(by_us) / SECOND_US * SECOND_US, span);
    if (next->step_us)
        return text_format("cluster time moved %s by %s to match the system clock",
                           by_us > 0 ? "forward" : "back", span);
    if (jump_count(next) < jump_count(core->clock))
        return text_copy("the system clock is trusted, so its jumps count as elapsed time");
    if (!next->doubted_us == !cluster_time_is_doubted(core))
        return NULL;
    if (!next->doubted_us)
        return text_copy("the system clock matches cluster time again");
    return text_format("the system clock is %s behind cluster time; retention waits until it is "
                       "synchronised, corrected or confirmed",
                       span);
}

/* Whatever was planned for the old time is now too far away. */
static void plan_again(struct core *core)
{
    core->scored_us = INT64_MIN;
    list_foreach (&core->meters, link)
        meter_begin(core, CONTAINER_OF(link, struct quota, meter_link));
    for (size_t i = 0; i < core->pool_count; i++) {
        scheduler_forget_plans(core->pools[i].scheduler);
        core->pools[i].review_wanted = true;
    }
    for (size_t i = 0; i < LIMIT_RESERVATIONS; i++)
        if (core->reserved[i] && core->reserved[i]->state->has_known_until_us)
            timer_set(&core->timers, &core->reserved[i]->timer, core->now_us);
    core->pass_wanted = true;
}

/* Deadlines and the expiry of approvals no longer wait for the jumps. */
static void review_dates(struct core *core)
{
    size_t cursor = 0;

    core->governance.expiry_us = core->now_us;
    for (struct job *job; (job = ids_next(&core->jobs, &cursor));)
        if (job->spec->terms.deadline_us != INT64_MAX)
            job_timer_set(core, job);
}

void cluster_time_set(struct core *core, const Wafer__ClockState *clock)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    owned(free) char *text = describe(core, clock);
    bool may_have_missed_time = clock->doubted_us && !cluster_time_is_doubted(core);
    bool had_jumps = jump_count(core->clock) > 0;

    record.kind = text ? WAFER__RECORD_KIND__CLOCK_CHANGED : WAFER__RECORD_KIND__CLOCK_SET;
    record.text = text;
    record.clock = (Wafer__ClockState *)clock;
    if (clock->step_us || may_have_missed_time)
        redate_jobs(core, clock->step_us);
    core_record(core, &record);
    if (clock->step_us < 0)
        plan_again(core);
    if (had_jumps && text)
        review_dates(core);
    host_clock_changed(core);
}
