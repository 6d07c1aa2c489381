#include "core/placement/preemption.h"

#include <assert.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/sort.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts.h"
#include "core/job/attempts.h"
#include "core/job/checkpoints.h"
#include "core/placement/claims.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"

/* ---- whom to stop ---- */

/* A job that runs on the host: what stopping it would cost. */
struct victim {
    struct job *job;
    uint32_t systems; /* that it would give back: some may be drained, or promised to another */
    __int128 loss_us;
    bool spared;
};

struct choice {
    struct host *host;
    size_t first, end;      /* of its groups */
    struct victim *victims; /* that are not spared: to be stopped */
    size_t count;
    __int128 loss_us;
};

static int64_t unsaved_us(const struct core *core, const struct job *job)
{
    const Wafer__CheckpointState *saved = checkpoint_to_resume(job);
    int64_t since_us = job->state.has_started_us ? job->state.started_us : core->now_us;

    if (saved && saved->created_us > since_us)
        since_us = saved->created_us;
    return core->now_us - since_us;
}

static bool may_be_stopped(const struct core *core, const struct job *job, const struct job *by)
{
    uint32_t priority = job->spec->terms.priority;

    return job->state.state != WAFER__JOB__STATE__STOPPING && priority >= core->preempt.of &&
           priority > by->spec->terms.priority &&
           !(job->state.has_preempted_for && job->state.preempted_for == by->state.id);
}

/* Cheapest for what it gives back first; of equals whoever began last. */
static int by_loss(const void *a, const void *b)
{
    const struct victim *one = a, *other = b;

    __int128 a_us = one->loss_us * other->systems, b_us = other->loss_us * one->systems;

    if (a_us != b_us)
        return a_us < b_us ? -1 : 1;
    return (one->job->state.granted_us < other->job->state.granted_us) -
           (one->job->state.granted_us > other->job->state.granted_us);
}

/* For that job, if it were free. */
static bool is_usable(const struct choice *choice, const struct system *system,
                      const struct pool *pool, const struct job *by)
{
    return system->pool == pool && system->group->host == choice->host &&
           system->group->number >= choice->first && system->group->number < choice->end &&
           !system->claim && !system->is_spare && system_is_healthy(system) &&
           lane_choice_has(by->entry.choice, system->state.number) && reserved_is_open(system, by);
}

static struct victim victim_of(const struct core *core, const struct choice *choice,
                               const struct pool *pool, struct job *job, const struct job *by)
{
    struct victim victim = { .job = job,
                             .loss_us =
                                 (__int128)unsaved_us(core, job) * (int64_t)job->state.n_systems };

    for (size_t i = 0; i < job->state.n_systems; i++)
        victim.systems += is_usable(choice, core_system(core, job->state.systems[i]), pool, by);
    return victim;
}

/* So that each job is looked at once. */
static bool is_first_usable(const struct core *core, const struct choice *choice,
                            const struct pool *pool, const struct system *system,
                            const struct job *by)
{
    const Wafer__JobState *state = &system->job->state;
    size_t i = 0;

    while (!is_usable(choice, core_system(core, state->systems[i]), pool, by))
        i++;
    return state->systems[i] == system->state.number;
}

/* Of this pool, place and time: who could be stopped, and what is there or coming without that. */
static void find_victims(const struct core *core, struct choice *choice, const struct pool *pool,
                         const struct job *by, uint32_t *ret_there)
{
    size_t capacity = 0;

    *ret_there = 0;
    for (size_t i = choice->first; i < choice->end; i++)
        list_foreach (&choice->host->groups[i].systems, link) {
            const struct system *system = CONTAINER_OF(link, struct system, group_link);
            struct job *job = system->job;
            if (!is_usable(choice, system, pool, by))
                continue;
            if (!job || job->state.state == WAFER__JOB__STATE__STOPPING) {
                ++*ret_there;
                continue;
            }
            if (!may_be_stopped(core, job, by) || !is_first_usable(core, choice, pool, system, by))
                continue;
            ARRAY_RESERVE(choice->victims, choice->count, capacity);
            choice->victims[choice->count++] = victim_of(core, choice, pool, job, by);
        }
    if (choice->count)
        sort_stable(choice->victims, choice->count, sizeof(*choice->victims), by_loss);
}

static void add_staying(void *userdata, const struct job *job, uint32_t systems, int64_t until_us)
{
    int64_t *used = userdata;

    (void)until_us;
    if (job->is_victim || job->state.state == WAFER__JOB__STATE__STOPPING)
        return;
    used[LANE_MEMORY] += lane_part(job->entry.memory_mib, systems, job->entry.systems);
    used[LANE_WORKERS] += lane_part(job->entry.workers, systems, job->entry.systems);
}

/* How many systems of the group the job could have once all victims are gone. */
static uint32_t room_in(const struct choice *choice, const struct group *group,
                        const struct pool *pool, const struct job *by)
{
    const struct lane_demand demand = entry_demand(&by->entry);
    int64_t used[LANE_SHARED] = { 0 };
    uint32_t systems = 0;

    list_foreach (&group->systems, link) {
        const struct system *system = CONTAINER_OF(link, struct system, group_link);
        const struct job *job = system->job;
        systems += is_usable(choice, system, pool, by) &&
                   (!job || job->is_victim || job->state.state == WAFER__JOB__STATE__STOPPING);
    }
    group_each(group, add_staying, used);
    return group_limit(group, &demand, used, systems);
}

/* Are there enough? `there` counts systems, which is all that matters where nothing is shared. */
static bool is_enough(const struct choice *choice, const struct pool *pool, const struct job *by,
                      uint32_t there)
{
    uint32_t room = 0;

    if (there < by->entry.systems || !pool->grouped)
        return there >= by->entry.systems;
    for (size_t i = choice->first; i < choice->end; i++)
        room += room_in(choice, &choice->host->groups[i], pool, by);
    return room >= by->entry.systems;
}

/* The cheapest until there are enough, then without those that the later ones made needless. False:
 * there are not enough. Whoever is to be stopped is marked. */
static bool choose(struct choice *choice, const struct pool *pool, const struct job *by,
                   uint32_t there)
{
    size_t taken = 0;

    while (!is_enough(choice, pool, by, there) && taken < choice->count) {
        there += choice->victims[taken].systems;
        choice->victims[taken++].job->is_victim = true;
    }
    bool enough = is_enough(choice, pool, by, there);
    choice->count = taken;
    choice->loss_us = 0;
    for (size_t i = taken; enough && i-- > 0;) {
        struct victim *victim = &choice->victims[i];
        victim->job->is_victim = false;
        victim->spared = is_enough(choice, pool, by, there - victim->systems);
        victim->job->is_victim = !victim->spared;
        if (victim->spared)
            there -= victim->systems;
        else
            choice->loss_us += victim->loss_us;
    }
    return enough;
}

static void mark(const struct choice *choice, bool is_victim)
{
    for (size_t i = 0; i < choice->count; i++)
        choice->victims[i].job->is_victim = is_victim && !choice->victims[i].spared;
}

/* Some groups of one host, if that is better than `best`. */
static void try_place(const struct core *core, const struct pool *pool, const struct job *job,
                      struct choice choice, struct choice *best)
{
    uint32_t there;

    find_victims(core, &choice, pool, job, &there);
    bool enough = choose(&choice, pool, job, there);
    mark(&choice, false);
    if (enough && (!best->host || choice.loss_us < best->loss_us)) {
        free(best->victims);
        *best = choice;
    } else {
        free(choice.victims);
    }
}

/* Over all hosts, and their groups: one group if that costs no more. False: none has enough. */
static bool choose_place(const struct core *core, const struct pool *pool, const struct job *job,
                         struct choice *best)
{
    *best = (struct choice){ .host = NULL };
    for (size_t i = 0; i < core->host_count; i++) {
        struct host *host = core->hosts[i];
        size_t end = host->state.n_groups + 1;
        if (!host_answers(host) || schedule_supply_on(core, job, host).healthy < job->entry.systems)
            continue;
        for (size_t at = 0; at < end && end > 1; at++)
            if (host->groups[at].supply[pool - core->pools].healthy >= job->entry.systems)
                try_place(core, pool, job, (struct choice){ host, at, at + 1, NULL, 0, 0 }, best);
        if (end == 1 || !job->entry.one_group)
            try_place(core, pool, job, (struct choice){ host, 0, end, NULL, 0, 0 }, best);
    }
    return best->host != NULL;
}

static void stop(struct core *core, struct job *victim, const struct job *by)
{
    owned(free) char *text =
        text_format("for job %llu, which is more urgent", (unsigned long long)by->state.id);

    attempt_preempt(core, victim, by->state.id, text);
}

/* Of the group, what is free or coming anyway goes before what victims give back. Gives how many
 * are in `systems` then. */
static uint32_t add_of_group(const struct choice *choice, const struct group *group,
                             const struct pool *pool, const struct job *job,
                             struct system **systems, uint32_t count)
{
    uint32_t left = job->entry.systems - count;
    uint32_t room = room_in(choice, group, pool, job);

    left = room < left ? room : left;
    for (int round = 0; round < 2; round++)
        list_foreach (&group->systems, link) {
            struct system *system = CONTAINER_OF(link, struct system, group_link);
            const struct job *holder = system->job;
            if (!left || !is_usable(choice, system, pool, job))
                continue;
            bool is_there = !holder || holder->state.state == WAFER__JOB__STATE__STOPPING;
            if (round == 0 ? is_there : !is_there && holder->is_victim) {
                systems[count++] = system;
                left--;
            }
        }
    return count;
}

/* As many systems of the choice as the job gets. */
static void pick(const struct pool *pool, const struct job *job, const struct choice *choice,
                 struct system **ret)
{
    uint32_t count = 0;

    mark(choice, true);
    for (size_t i = choice->first; i < choice->end; i++)
        count = add_of_group(choice, &choice->host->groups[i], pool, job, ret, count);
    mark(choice, false);
    assert(count == job->entry.systems);
}

static bool try_claim(struct core *core, const struct pool *pool, struct job *job)
{
    struct system *systems[LIMIT_SYSTEMS];
    struct choice choice;

    if (!choose_place(core, pool, job, &choice))
        return false;
    pick(pool, job, &choice, systems);
    for (size_t i = 0; i < choice.count; i++)
        if (!choice.victims[i].spared)
            stop(core, choice.victims[i].job, job);
    /* Now it is known when they are gone, and others are planned behind that. */
    claim_lay(core, job, systems, job->entry.systems);
    free(choice.victims);
    return true;
}

/* If not, nobody behind it is. */
static bool is_urgent(const struct core *core, const struct schedule_entry *entry)
{
    return CONTAINER_OF(entry, const struct job, entry)->spec->terms.priority <= core->preempt.by;
}

uint64_t *preemption_preview(const struct core *core, struct pool *pool, struct job *job,
                             size_t *ret_count)
{
    struct choice choice = { .host = NULL };
    uint64_t *ids = NULL;

    *ret_count = 0;
    if (!core->preempt.of || pool->stopped || !job->entry.chunk || !is_urgent(core, &job->entry) ||
        schedule_head(pool) != job || !choose_place(core, pool, job, &choice))
        return NULL;
    ids = memory_new((choice.count + 1) * sizeof(*ids));
    for (size_t i = 0; i < choice.count; i++)
        if (!choice.victims[i].spared)
            ids[(*ret_count)++] = choice.victims[i].job->state.id;
    free(choice.victims);
    return ids;
}

void preemption_claim(struct core *core, struct pool *pool, bool has_passed)
{
    struct schedule_entry *first = scheduler_first(pool->scheduler);
    struct system *systems[LIMIT_SYSTEMS];
    struct job *job;

    if (!core->preempt.of || pool->stopped || !first || !is_urgent(core, first))
        return;
    /* Whoever is behind one that gets nothing gets nothing either: it would take what that waits
     * for.
     */
    while ((job = schedule_head(pool)))
        if (!is_urgent(core, &job->entry) ||
            (!has_passed && schedule_choose(core, job, CHOOSE_FREE, systems)) ||
            !try_claim(core, pool, job))
            return;
}
