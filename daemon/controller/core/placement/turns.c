#include "core/placement/turns.h"

#include <stdlib.h>
#include <string.h>

#include "base/later.h"
#include "base/memory.h"
#include "base/sort.h"
#include "core/placement/places.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"

static int by_rank(const void *a, const void *b)
{
    const struct turn *one = &(*(const struct pool *const *)a)->turn;
    const struct turn *other = &(*(const struct pool *const *)b)->turn;

    if (one->priority != other->priority)
        return one->priority < other->priority ? -1 : 1;
    if (one->since_us != other->since_us)
        return one->since_us < other->since_us ? -1 : 1;
    return (one->job > other->job) - (one->job < other->job);
}

/* A job without a time limit never fits before another turn. So its pool ignores the later turns
 * that wait for it to end; they come first once it runs. */
static bool respects(const struct pool *pool, const struct pool *other)
{
    const struct turn *own = &pool->turn;

    if (other == pool || !other->turn.host)
        return false;
    return !own->host || own->has_limit || other->turn.from_us < own->until_us ||
           by_rank(&other, &pool) < 0;
}

void turns_reserve(const struct pool *pool, const struct host *host, struct lane_group *group)
{
    for (size_t i = 0; i < pool->core->pool_count; i++) {
        const struct pool *other = &pool->core->pools[i];
        if (other->turn.host == host && respects(pool, other))
            lane_group_reserve(group, other->turn.shared, other->turn.from_us,
                               other->turn.until_us);
    }
}

const struct pool *turns_rival(const struct pool *pool, const struct host *host)
{
    const struct pool *first = NULL;

    for (size_t i = 0; i < pool->core->pool_count; i++) {
        const struct pool *other = &pool->core->pools[i];
        if (respects(pool, other) && (!host || other->turn.host == host) &&
            other->turn.host->groups[0].supply[pool - pool->core->pools].known &&
            (!first || other->turn.from_us < first->turn.from_us))
            first = other;
    }
    return first;
}

static bool competes(const struct pool *pool)
{
    return pool->counted && !pool->stopped && scheduler_count(pool->scheduler);
}

/* Find the pool's first job, or NULL if it needs no turn. Its turn is not planned yet. */
static const struct job *find_first(struct pool *pool)
{
    const struct job *head = competes(pool) ? schedule_head(pool) : NULL;
    struct turn *turn = &pool->turn;

    if (!head || !(entry_needs_host(&head->entry) || pool->core->exclusive_jobs)) {
        *turn = (struct turn){ .job = 0 };
        return NULL;
    }
    *turn = (struct turn){ .job = head->state.id,
                           .since_us =
                               turn->job == head->state.id ? turn->since_us : pool->core->now_us,
                           .priority = head->entry.bucket,
                           .has_limit = head->entry.limit_us < INT64_MAX };
    return head;
}

static void plan_turn(struct core *core, struct pool *pool, const struct job *first)
{
    struct turn *turn = &pool->turn;
    const struct schedule_entry *entry = &first->entry;
    const struct lane_demand demand = entry_demand(entry);
    struct lane_place place;
    struct lanes lanes;

    lanes_init(&lanes, core->now_us);
    places_fill(pool, NULL, &lanes);
    if (lanes_find(&lanes, &demand, core->now_us, INT64_MAX, &place) &&
        core->hosts[place.domain]->groups[0].supply[pool - core->pools].known) {
        turn->host = core->hosts[place.domain];
        turn->from_us = place.start_us;
        turn->until_us = later_us(place.start_us, entry_span_us(entry));
        memcpy(turn->shared, demand.shared, sizeof(turn->shared));
    }
    lanes_done(&lanes);
}

static bool is_same(const struct turn *a, const struct turn *b)
{
    return (!a->host && !b->host) ||
           (a->job == b->job && a->host == b->host && a->from_us == b->from_us &&
            a->until_us == b->until_us && memcmp(a->shared, b->shared, sizeof(a->shared)) == 0);
}

/* Plan all turns. Returns the previous ones, which the caller frees. */
static struct turn *replace_turns(struct core *core)
{
    struct turn *before = memory_new(core->pool_count * sizeof(*before));
    owned(free) struct pool **order = memory_new(core->pool_count * sizeof(struct pool *));
    owned(free) const struct job **firsts = memory_new(core->pool_count * sizeof(struct job *));
    size_t competing = 0, count = 0;

    for (size_t i = 0; i < core->pool_count; i++) {
        before[i] = core->pools[i].turn;
        competing += competes(&core->pools[i]);
        firsts[i] = find_first(&core->pools[i]);
        if (firsts[i])
            order[count++] = &core->pools[i];
    }
    sort_stable(order, count, sizeof(struct pool *), by_rank);
    for (size_t i = 0; competing > 1 && i < count; i++)
        plan_turn(core, order[i], firsts[order[i] - core->pools]);
    return before;
}

void turns_plan(struct core *core)
{
    bool has_changed = false, is_needed = false;

    for (size_t i = 0; i < core->pool_count; i++)
        is_needed |= competes(&core->pools[i]) || core->pools[i].turn.job;
    if (!is_needed)
        return;
    owned(free) struct turn *before = replace_turns(core);
    for (size_t i = 0; i < core->pool_count; i++)
        has_changed |= !is_same(&before[i], &core->pools[i].turn);
    for (size_t i = 0; has_changed && i < core->pool_count; i++) {
        core->pools[i].lanes_us = INT64_MIN;
        if (core->pools[i].counted)
            scheduler_refill(core->pools[i].scheduler);
    }
}

struct turn *turns_imagine(struct core *core)
{
    struct turn *before = replace_turns(core);

    for (size_t i = 0; i < core->pool_count; i++)
        core->pools[i].lanes_us = INT64_MIN;
    return before;
}

void turns_restore(struct core *core, struct turn *before)
{
    for (size_t i = 0; i < core->pool_count; i++) {
        core->pools[i].turn = before[i];
        core->pools[i].lanes_us = INT64_MIN;
    }
    free(before);
}
