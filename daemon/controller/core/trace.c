#include "core/trace.h"

#include <stdlib.h>

#include "base/later.h"
#include "base/memory.h"
#include "core/state/state.h"

struct traced_group {
    struct trace_group terms;
    int64_t idle;
};

/* Systems of one group that a job holds. */
struct traced_hold {
    struct schedule_entry *entry;
    uint32_t group, systems;
};

/* The pool of a trace where it is not of one kind. */
struct traced {
    struct traced_group *groups;
    size_t group_count, group_capacity;
    struct traced_hold *holds;
    size_t hold_count, hold_capacity;
};

void trace_free(struct core *core)
{
    if (!core->traced)
        return;
    free(core->traced->groups);
    free(core->traced->holds);
    free(core->traced);
}

/* ---- groups ---- */

/* A group, and its lane, for each. */
static void fill(void *userdata, struct lanes *lanes)
{
    const struct traced *traced = userdata;

    for (size_t i = 0; i < traced->group_count; i++) {
        const struct traced_group *group = &traced->groups[i];
        lanes_add_group(lanes, group->terms.host, group->terms.all);
        lane_idle(lanes_add(lanes, NULL, 0, 0), group->idle);
    }
    for (size_t i = 0; i < traced->hold_count; i++) {
        const struct traced_hold *hold = &traced->holds[i];
        const struct schedule_entry *entry = hold->entry;
        const struct lane_demand demand = entry_demand(entry);
        lane_free_from(&lanes->items[hold->group], entry->end_us, hold->systems);
        lane_group_hold(&lanes->groups[hold->group], demand.shared, hold->systems, entry->systems,
                        entry->end_us);
    }
}

static void add_group(struct core *core, const struct trace_group *terms, int64_t systems)
{
    struct scheduler *scheduler = core->pools[0].scheduler;
    struct traced *traced = core->traced;

    if (!traced) {
        traced = core->traced = NEW(struct traced);
        scheduler_set_lanes(scheduler, fill, traced, true);
    }
    if (!traced->group_count || traced->groups[traced->group_count - 1].terms.host != terms->host)
        scheduler_add_domain(scheduler);
    ARRAY_RESERVE(traced->groups, traced->group_count, traced->group_capacity);
    traced->groups[traced->group_count++] = (struct traced_group){ *terms, systems };
    scheduler_idle(scheduler, terms->host, systems);
}

static void take(struct traced *traced, struct schedule_entry *entry, const uint32_t *shares)
{
    for (size_t i = 0; i < traced->group_count; i++) {
        if (!shares[i])
            continue;
        ARRAY_RESERVE(traced->holds, traced->hold_count, traced->hold_capacity);
        traced->holds[traced->hold_count++] = (struct traced_hold){ entry, (uint32_t)i, shares[i] };
        traced->groups[i].idle -= shares[i];
    }
}

static void give_back(struct traced *traced, const struct schedule_entry *entry)
{
    for (size_t i = 0; i < traced->hold_count;) {
        const struct traced_hold *hold = &traced->holds[i];
        if (hold->entry == entry) {
            traced->groups[hold->group].idle += hold->systems;
            traced->holds[i] = traced->holds[--traced->hold_count];
        } else {
            i++;
        }
    }
}

bool core_trace_holds(const struct core *core, const struct schedule_entry *entry, size_t *cursor,
                      size_t *ret_group, uint32_t *ret_systems)
{
    const struct traced *traced = core->traced;

    while (*cursor < traced->hold_count) {
        const struct traced_hold *hold = &traced->holds[(*cursor)++];
        if (hold->entry != entry)
            continue;
        *ret_group = hold->group;
        *ret_systems = hold->systems;
        return true;
    }
    return false;
}

/* Some of the group come, or go: none that a job has. */
static void change_group(struct core *core, size_t which, int64_t systems)
{
    struct traced_group *group = &core->traced->groups[which];

    group->idle += systems;
    scheduler_idle(core->pools[0].scheduler, group->terms.host, systems);
    scheduler_refill(core->pools[0].scheduler);
}

/* ---- jobs ---- */

/* The scheduler knows it as one that runs no more. */
static void release(struct scheduler *scheduler, struct schedule_entry *entry)
{
    int64_t systems = entry->returns;

    scheduler_returns(scheduler, entry, -systems);
    scheduler_idle(scheduler, entry->domain, systems);
    scheduler_done(scheduler, entry);
}

/* With all of its limit before it. */
static void run(struct core *core, struct schedule_entry *entry, size_t domain)
{
    struct scheduler *scheduler = core->pools[0].scheduler;
    int64_t systems = entry->systems;

    if (entry->is_running)
        release(scheduler, entry);
    scheduler_idle(scheduler, domain, -systems);
    scheduler_run(scheduler, entry, domain, later_us(core->now_us, entry_span_us(entry)));
    scheduler_returns(scheduler, entry, systems);
}

static void end(struct core *core, struct schedule_entry *entry)
{
    if (!entry->is_running)
        return;
    release(core->pools[0].scheduler, entry);
    if (core->traced)
        give_back(core->traced, entry);
}

void trace_event(struct core *core, const struct input *input)
{
    struct scheduler *scheduler = core->pools[0].scheduler;

    switch (input->trace.event) {
    case TRACE_SYSTEMS:
        if (core->traced) {
            change_group(core, input->trace.in_group, input->trace.systems);
            break;
        }
        if (!core->replays)
            scheduler_add_domain(scheduler); /* all systems are one */
        scheduler_idle(scheduler, 0, input->trace.systems);
        scheduler_refill(scheduler);
        break;
    case TRACE_GROUP: add_group(core, input->trace.group, input->trace.systems); break;
    case TRACE_SUBMITTED: scheduler_wait(scheduler, input->trace.entry); break;
    case TRACE_WITHDRAWN: scheduler_withdraw(scheduler, input->trace.entry); break;
    case TRACE_BEGAN: run(core, input->trace.entry, input->trace.entry->domain); break;
    case TRACE_RELEASED: end(core, input->trace.entry); break;
    case TRACE_ENDED:
        end(core, input->trace.entry);
        scheduler_ended(scheduler);
        break;
    case TRACE_SCORED: scheduler_score(scheduler, input->trace.scoring); break;
    case TRACE_PASS: break;
    }
    core->replays = true;
    core->pass_wanted |= input->trace.pass;
}

static void on_grant(void *userdata, struct schedule_entry *entry, size_t domain)
{
    struct core *core = userdata;

    if (core->traced)
        take(core->traced, entry, scheduler_shares(core->pools[0].scheduler));
    run(core, entry, domain);
    effect_add(core, EFFECT_STARTED)->entry = entry;
}

void trace_pass(struct core *core, struct pool *pool)
{
    scheduler_pass(pool->scheduler, core->now_us, on_grant, core);
}
