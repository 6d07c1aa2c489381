/* What goes wrong at the systems of this host. A fault is there until it ends or is healed; runs
 * are told what their systems have, and nobody else is: the controller sees what comes of it. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/later.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "engine/agent_parts.h"
#include "engine/chance.h"
#include "engine/report/effects.h"

#define ONE               1000000ll
#define FLAP_MIN_US       (2 * SECOND_US) /* up or down for so long ... */
#define FLAP_MAX_US       (60 * SECOND_US)
#define REFILL_US         (30 * SECOND_US) /* until new input workers are there */
#define CUT_OFF_US        (5 * MINUTE_US)  /* nobody can heal a host that hears nothing */
#define SLOW_MIN_PERMILLE 1050             /* what is less is none: steps differ */

static bool has(const struct unit *unit, Wafer__FaultKind kind)
{
    return unit->faults[kind].value_micro != 0;
}

/* ---- what comes of them ---- */

/* The controller is to hear of it, and when it was. */
static void changed(const struct agent *agent, struct unit *unit)
{
    unit->changed = true;
    unit->since_us = agent->now_us;
}

/* The others wait for it in each step. */
static const struct unit *slowest_of(const struct job *job)
{
    const struct unit *slowest = NULL;

    for (size_t i = 0; i < job->unit_count; i++) {
        const struct unit *unit = job->units[i];
        if (has(unit, WAFER__FAULT_KIND__HANG))
            return unit;
        if (has(unit, WAFER__FAULT_KIND__SLOW) &&
            (!slowest || unit->faults[WAFER__FAULT_KIND__SLOW].value_micro >
                             slowest->faults[WAFER__FAULT_KIND__SLOW].value_micro))
            slowest = unit;
    }
    return slowest;
}

/* What the steps since the last look took each of its systems. */
static void time_steps(struct job *job)
{
    uint64_t steps = run_executed(job->run) - job->timed_steps;

    job->timed_steps += steps;
    if (!run_is_timed(job->run))
        return;
    job->window_steps += steps;
    for (size_t i = 0; i < job->unit_count; i++)
        job->units[i]->timing.sum_micro += (int64_t)steps * job->units[i]->timing.pace_micro;
}

static void begin_window(struct job *job)
{
    job->window_steps = 0;
    for (size_t i = 0; i < job->unit_count; i++)
        job->units[i]->timing.sum_micro = 0;
}

/* While all take what they took before, further windows would say what the last ones did: a run is
 * timed only for a while after each change. */
static void set_paces(struct agent *agent, struct job *job)
{
    bool is_new = false;

    run_catch_up(job->run, agent->now_us);
    time_steps(job);
    for (size_t i = 0; i < job->unit_count; i++) {
        struct unit *unit = job->units[i];
        int64_t pace_micro = has(unit, WAFER__FAULT_KIND__SLOW)
                                 ? unit->faults[WAFER__FAULT_KIND__SLOW].value_micro
                                 : ONE;
        is_new |= pace_micro != unit->timing.pace_micro;
        unit->timing.pace_micro = pace_micro;
    }
    if (!is_new)
        return;
    if (!run_is_timed(job->run))
        begin_window(job);
    run_time(job->run, agent->now_us);
}

/* A run has the worst of what its systems have; a bug belongs to the program. */
void agent_tell_run(struct agent *agent, struct job *job)
{
    const struct unit *slowest = slowest_of(job);
    int64_t worst[FAULT_KINDS] = { 0 };

    set_paces(agent, job);
    for (size_t i = 0; i < job->unit_count; i++)
        for (size_t kind = 0; kind < FAULT_KINDS; kind++)
            if (job->units[i]->faults[kind].value_micro > worst[kind])
                worst[kind] = job->units[i]->faults[kind].value_micro;
    worst[WAFER__FAULT_KIND__BUG] =
        job->bug ? job->bug->faults[WAFER__FAULT_KIND__BUG].value_micro : 0;
    uint32_t odd = 0;
    while (odd + 1 < job->unit_count && !has(job->units[odd], WAFER__FAULT_KIND__OUTLIER))
        odd++;
    run_set_outlier(job->run, odd, job->units[odd]->faults[WAFER__FAULT_KIND__OUTLIER].value_micro);
    run_set_faults(job->run, agent->now_us, worst, slowest ? slowest->name : NULL);
}

/* The least of the newest windows: one in which all was well clears it. */
static bool judge(const struct agent *agent, struct unit *unit, uint32_t permille)
{
    struct unit_timing *timing = &unit->timing;
    uint32_t least = permille;

    for (size_t i = 0; i + 1 < TIMING_WINDOWS; i++) {
        timing->permille[i] = timing->permille[i + 1];
        least = timing->permille[i] < least ? timing->permille[i] : least;
    }
    timing->permille[TIMING_WINDOWS - 1] = permille;
    least = least >= SLOW_MIN_PERMILLE ? least : 0;
    bool is_new = least != unit->slow_permille;
    if (is_new)
        changed(agent, unit);
    unit->slow_permille = least;
    return is_new;
}

bool agent_judge_window(const struct agent *agent, struct job *job)
{
    bool is_new = false;

    time_steps(job);
    if (!job->window_steps)
        return false; /* none has ended: it goes on */
    for (size_t i = 0; i < job->unit_count; i++) {
        int64_t mean_micro = job->units[i]->timing.sum_micro / (int64_t)job->window_steps;
        is_new |= judge(agent, job->units[i], (uint32_t)(mean_micro / 1000));
    }
    begin_window(job);
    return is_new;
}

bool agent_test_idle(const struct agent *agent, struct unit *unit)
{
    unit->timing.pace_micro = ONE; /* until a run has steps there */
    if (has(unit, WAFER__FAULT_KIND__SLOW) || !unit->slow_permille)
        return false;
    unit->timing = (struct unit_timing){ .pace_micro = ONE };
    unit->slow_permille = 0;
    changed(agent, unit);
    return true;
}

/* Up or down, as its faults say; true if there is something to report. */
static bool settle(const struct agent *agent, struct unit *unit)
{
    bool down = has(unit, WAFER__FAULT_KIND__CRASH) ||
                (has(unit, WAFER__FAULT_KIND__FLAP) && unit->flap_down);
    bool is_new = down != unit->down;

    if (is_new)
        changed(agent, unit);
    unit->down = down;
    unit->off &= down;
    return (!unit->job && agent_test_idle(agent, unit)) || is_new;
}

/* Faults of it and the next ones have changed. What is down is said first: a run that ends frees
 * its systems, and nobody should be given a dead one. */
static void settle_all(struct agent *agent, struct unit *unit, unsigned count,
                       struct agent_effects *effects)
{
    bool has_news = false;

    for (unsigned i = 0; i < count; i++)
        has_news |= settle(agent, unit_neighbour(unit, i));
    if (has_news)
        agent_send_report(agent, false, effects);
    for (unsigned i = 0; i < count; i++) {
        struct unit *each = unit_neighbour(unit, i);
        if (!each->job)
            continue;
        if (each->job->program) {
            program_apply_faults(each->job, effects);
        } else if (each->down) {
            agent_end_run(agent, each->job, WAFER__CAUSE__SYSTEM_FAILED, "the system crashed",
                          each->name, effects);
        } else {
            agent_tell_run(agent, each->job);
            agent_collect(agent, each->job, effects);
        }
    }
}

/* ---- their beginning and end ---- */

static void arm(struct agent *agent, struct unit *unit)
{
    int64_t due_us = unit->coming.next.at_us;

    for (size_t kind = 0; kind < FAULT_KINDS; kind++)
        if (has(unit, (Wafer__FaultKind)kind) && unit->faults[kind].end_us < due_us)
            due_us = unit->faults[kind].end_us;
    if (has(unit, WAFER__FAULT_KIND__FLAP) && unit->flap_us < due_us)
        due_us = unit->flap_us;
    timer_set(&agent->units.changes, &unit->change, due_us);
}

/* Where it is by now, if it began to flap at `from_us`. */
static void flap(const struct agent *agent, struct unit *unit, int64_t from_us)
{
    uint64_t range_us = (uint64_t)(FLAP_MAX_US - FLAP_MIN_US);

    for (unit->flap_us = from_us; unit->flap_us <= agent->now_us;) {
        unit->flap_down = !unit->flap_down;
        unit->flap_us += FLAP_MIN_US + (int64_t)random_below(&unit->random, range_us);
    }
}

static void heal(struct agent *agent, struct unit *unit, struct agent_effects *effects)
{
    for (size_t kind = 0; kind < FAULT_KINDS; kind++)
        unit->faults[kind] = (struct unit_fault){ .value_micro = 0 };
    if (unit->job && unit->job->run)
        run_refill(unit->job->run, agent->now_us);
    arm(agent, unit);
    settle_all(agent, unit, 1, effects);
}

/* Its place among the systems of its job. */
static uint32_t rank_of(const struct unit *unit)
{
    uint32_t rank = 0;

    while (unit->job && unit->job->units[rank] != unit)
        rank++;
    return rank;
}

/* What happens once, to the run that is there. */
static bool strike_run(struct agent *agent, struct unit *unit, Wafer__FaultKind kind,
                       const struct unit_fault *fault, struct agent_effects *effects)
{
    struct run *run = unit->job ? unit->job->run : NULL;
    int64_t span_us = fault->end_us == INT64_MAX ? REFILL_US : fault->end_us - agent->now_us;

    switch (kind) {
    case WAFER__FAULT_KIND__STARVE:
        if (run)
            run_lose_workers(run, agent->now_us, (uint32_t)(fault->value_micro / ONE), span_us);
        break;
    case WAFER__FAULT_KIND__DUPLICATE_SHARD:
    case WAFER__FAULT_KIND__MISSING_SHARD:
        if (run)
            run_slip(run, agent->now_us, kind == WAFER__FAULT_KIND__DUPLICATE_SHARD);
        break;
    case WAFER__FAULT_KIND__NAN:
    case WAFER__FAULT_KIND__SPIKE:
        if (run)
            run_hit(run, agent->now_us, kind, rank_of(unit), (uint64_t)(fault->value_micro / ONE));
        break;
    case WAFER__FAULT_KIND__RESTART: effects_add(effects, AGENT_RESTART); return true;
    case WAFER__FAULT_KIND__PARTITION:
        effects_add(effects, AGENT_CUT_OFF)->until_us =
            fault->end_us == INT64_MAX ? later_us(agent->now_us, CUT_OFF_US) : fault->end_us;
        return true;
    default: return false;
    }
    if (run)
        agent_collect(agent, unit->job, effects);
    return true;
}

/* Of its program: it ends at the same step on whatever system. */
static void plant_bug(const struct agent *agent, struct unit *unit, struct unit_fault *fault)
{
    if (!unit->job || !unit->job->run)
        return;
    run_catch_up(unit->job->run, agent->now_us);
    int64_t next = (int64_t)run_step(unit->job->run) + 1;
    unit->job->bug = unit;
    if (fault->value_micro / ONE < next)
        fault->value_micro = next * ONE;
}

/* It has the fault from `from_us` on; a crash may take the next ones of its pool with it. How many
 * have it. */
static unsigned give(struct agent *agent, struct unit *unit, Wafer__FaultKind kind,
                     const struct unit_fault *fault, int64_t from_us)
{
    int64_t wanted = kind == WAFER__FAULT_KIND__CRASH ? fault->value_micro / ONE : 1;
    unsigned count = wanted < unit->pool_count ? (unsigned)wanted : unit->pool_count;

    if (kind == WAFER__FAULT_KIND__FLAP && !has(unit, kind)) {
        unit->flap_down = false;
        random_init(&unit->random, random_mix(unit->coming.seed) ^ (uint64_t)from_us);
        flap(agent, unit, from_us);
    }
    /* What is down for longer stays so: only `heal` ends that earlier. */
    bool is_down = kind == WAFER__FAULT_KIND__CRASH || kind == WAFER__FAULT_KIND__FLAP;
    for (unsigned i = 0; i < count; i++) {
        struct unit *each = unit_neighbour(unit, i);
        if (!is_down || !has(each, kind) || each->faults[kind].end_us < fault->end_us)
            each->faults[kind] = *fault;
        arm(agent, each);
    }
    return count;
}

static void strike(struct agent *agent, struct unit *unit, Wafer__FaultKind kind,
                   struct unit_fault *fault, struct agent_effects *effects)
{
    if (strike_run(agent, unit, kind, fault, effects))
        return;
    if (kind == WAFER__FAULT_KIND__BUG)
        plant_bug(agent, unit, fault);
    settle_all(agent, unit, give(agent, unit, kind, fault, agent->now_us), effects);
}

void agent_on_fault(struct agent *agent, const Wafer__InjectFault *order,
                    struct agent_effects *effects)
{
    struct unit *unit = units_find(&agent->units, order->system);
    struct unit_fault fault = { .end_us = INT64_MAX };
    struct diag diag;

    if (!unit)
        return;
    if (order->kind == WAFER__FAULT_KIND__HEAL) {
        heal(agent, unit, effects);
        return;
    }
    if (fault_value(order->kind, order->value, &fault.value_micro, &diag) < 0)
        return; /* of a later version */
    if (order->for_ && order->for_->us > 0)
        fault.end_us = later_us(agent->now_us, order->for_->us);
    strike(agent, unit, order->kind, &fault, effects);
}

char *agent_format_faults(const struct agent *agent)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < agent->units.count; i++) {
        const struct unit *unit = &agent->units.items[i];
        for (Wafer__FaultKind kind = 0; kind < FAULT_KINDS; kind++) {
            /* A bug belongs to a run, and a real process may have caused a power-off. */
            if (!has(unit, kind) || kind == WAFER__FAULT_KIND__BUG || unit->off)
                continue;
            const struct unit_fault *fault = &unit->faults[kind];
            /* Each system of `crash=4` has its own line, because one may have been healed. */
            owned(free) char *name =
                fault_format(kind, kind == WAFER__FAULT_KIND__CRASH ? ONE : fault->value_micro);
            buffer_format(&text, "%s %s %" PRId64 " %" PRId64 "\n", unit->name, name, agent->now_us,
                          fault->end_us);
        }
    }
    return buffer_text(&text);
}

void agent_restore_faults(struct agent *agent, const char *text)
{
    owned(free) char *copy = text_copy(text);

    for (char *rest = copy, *line; (line = strsep(&rest, "\n"));) {
        struct unit *unit = units_find(&agent->units, strsep(&line, " "));
        const char *name = strsep(&line, " ");
        struct unit_fault fault;
        Wafer__FaultKind kind;
        struct diag diag;
        if (!unit || !line || fault_parse(name, &kind, &fault.value_micro, &diag) < 0)
            continue;
        int64_t from_us = strtoll(line, &line, 10);
        fault.end_us = strtoll(line, NULL, 10);
        if (from_us <= 0 || fault.end_us <= from_us)
            continue;
        give(agent, unit, kind, &fault, from_us);
        settle(agent, unit);
        /* As soon as the time is known, this applies the fault to an adopted program. */
        timer_set(&agent->units.changes, &unit->change, from_us);
    }
}

/* The first system behind its switch, and how many there are; where nobody said, it and the next
 * ones. */
static struct unit *group_first(const struct agent *agent, struct unit *unit, int64_t *ret_micro)
{
    const struct unit *end = agent->units.items + agent->units.count;
    struct unit *first = unit;
    int64_t count = 0;

    if (!unit->group)
        return unit;
    while (first > agent->units.items && first[-1].group == unit->group)
        first--;
    while (first + count < end && first[count].group == unit->group)
        count++;
    *ret_micro = count * ONE;
    return first;
}

/* What comes next by itself: its kind, and `ret_unit`, where it begins. */
static Wafer__FaultKind take_next(const struct agent *agent, struct unit *unit,
                                  struct unit_fault *ret, struct unit **ret_unit)
{
    const struct chance_fault came = unit->coming.next;

    chance_pass(&agent->chances[unit->pool_order], &unit->coming, came.at_us);
    *ret = (struct unit_fault){ .value_micro = came.value_micro,
                                .end_us = later_us(came.at_us, came.span_us) };
    *ret_unit = unit;
    if (came.kind == WAFER__FAULT_KIND__CRASH && came.value_micro == CHANCE_GROUP * ONE)
        *ret_unit = group_first(agent, unit, &ret->value_micro);
    return came.kind;
}

/* Whether a random fault of this kind takes effect on this system; see enum chance_scope. */
static bool is_source(const struct agent *agent, const struct unit *unit, Wafer__FaultKind kind)
{
    enum chance_scope scope = agent->chances[unit->pool_order].scopes[kind];
    unsigned earlier = 0;

    if (scope == CHANCE_OF_JOB)
        earlier = rank_of(unit);
    else if (scope == CHANCE_OF_HOST)
        for (const struct unit *each = agent->units.items; each < unit; each++)
            earlier += agent->chances[each->pool_order].per_us[kind] > 0;
    return earlier < CHANCE_SOURCES;
}

void agent_unit_due(struct agent *agent, struct unit *unit, struct agent_effects *effects)
{
    for (size_t kind = 0; kind < FAULT_KINDS; kind++)
        if (unit->faults[kind].end_us <= agent->now_us)
            unit->faults[kind] = (struct unit_fault){ .value_micro = 0 };
    if (has(unit, WAFER__FAULT_KIND__FLAP))
        flap(agent, unit, unit->flap_us);
    if (unit->coming.next.at_us <= agent->now_us) {
        struct unit_fault fault;
        struct unit *first;
        Wafer__FaultKind kind = take_next(agent, unit, &fault, &first);
        if (is_source(agent, unit, kind))
            strike(agent, first, kind, &fault, effects);
    }
    arm(agent, unit);
    settle_all(agent, unit, 1, effects);
}

/* Nothing runs yet, so only what is wrong with a system itself counts. */
static void resume_faults(struct agent *agent, struct unit *unit)
{
    struct unit_fault fault;
    struct unit *first;
    const struct chance *chance = &agent->chances[unit->pool_order];

    chance_pass(chance, &unit->coming,
                agent->now_us - max_i64(CHANCE_SPAN_MAX_US, chance->repair_max_us));
    while (unit->coming.next.at_us <= agent->now_us) {
        int64_t from_us = unit->coming.next.at_us;
        Wafer__FaultKind kind = take_next(agent, unit, &fault, &first);
        if (fault.end_us > agent->now_us && kind != WAFER__FAULT_KIND__BUG)
            give(agent, first, kind, &fault, from_us);
    }
    arm(agent, unit);
}

void agent_begin_chances(struct agent *agent, struct agent_effects *effects)
{
    if (!agent->chances)
        return;
    for (size_t i = 0; i < agent->units.count; i++)
        resume_faults(agent, &agent->units.items[i]);
    for (size_t i = 0; i < agent->units.count; i++) {
        settle(agent, &agent->units.items[i]);
        changed(agent, &agent->units.items[i]); /* nothing was said of it before */
    }
    agent_send_report(agent, false, effects);
}

const char *agent_switch_off(struct agent *agent, const struct job *job,
                             struct agent_effects *effects)
{
    const char *first = NULL;

    for (size_t i = 0; i < job->unit_count; i++) {
        struct unit *unit = job->units[i];
        if (!has(unit, WAFER__FAULT_KIND__UNKILLABLE))
            continue;
        unit->faults[WAFER__FAULT_KIND__CRASH] = unit->faults[WAFER__FAULT_KIND__UNKILLABLE];
        unit->faults[WAFER__FAULT_KIND__UNKILLABLE] = (struct unit_fault){ .value_micro = 0 };
        unit->down = unit->off = true;
        changed(agent, unit);
        arm(agent, unit);
        first = first ? first : unit->name;
    }
    if (first)
        agent_send_report(agent, false, effects);
    return first;
}
