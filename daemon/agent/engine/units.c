#include "engine/units.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "base/memory.h"
#include "engine/report/effects.h"

static uint64_t name_key(const char *name)
{
    return hash64(name, strlen(name)) >> 1; /* the map reserves two keys */
}

static void add_pool(struct units *units, const struct agent_pool *pool, unsigned order,
                     uint64_t seed)
{
    for (unsigned i = 1; i <= pool->count; i++) {
        if (pool->group.systems && (i - 1) % pool->group.systems == 0)
            units->groups[units->group_count++] = pool->group;
        struct unit *unit = &units->items[units->count++];
        *unit = (struct unit){ .pool = text_copy(pool->name),
                               .platform = pool->platform,
                               .name = text_format("%s%u", pool->prefix, pool->numbers ? pool->numbers[i - 1] : i),
                               .group = pool->group.systems ? (unsigned)units->group_count : 0,
                               .pool_order = order,
                               .pool_index = i - 1,
                               .pool_count = pool->count,
                               .timing = { .pace_micro = 1000000 },
                               .coming = { .seed = random_mix(seed) ^ units->count,
                                           .next = { .at_us = INT64_MAX } },
                               .change = { .order = units->count } };
        assert(!map_get(&units->by_name, name_key(unit->name))); /* two pools, one prefix */
        map_put(&units->by_name, name_key(unit->name), unit);
    }
}

void units_init(struct units *units, const struct agent_pool *pools, size_t pool_count,
                uint64_t seed)
{
    size_t count = 0;

    for (size_t i = 0; i < pool_count; i++)
        count += pools[i].count;
    *units = (struct units){ .items = memory_new((count + 1) * sizeof(*units->items)),
                             .groups = memory_new((count + 1) * sizeof(*units->groups)) };
    for (size_t i = 0; i < pool_count; i++)
        add_pool(units, &pools[i], (unsigned)i, seed);
}

void units_done(struct units *units)
{
    for (size_t i = 0; i < units->count; i++) {
        free(units->items[i].name);
        free(units->items[i].pool);
    }
    free(units->items);
    free(units->groups);
    map_done(&units->by_name);
    timers_done(&units->changes);
}

struct unit *units_find(const struct units *units, const char *name)
{
    struct unit *unit = map_get(&units->by_name, name_key(name));

    return unit && strcmp(unit->name, name) == 0 ? unit : NULL;
}

struct unit *unit_neighbour(struct unit *unit, unsigned offset)
{
    return unit - unit->pool_index + (unit->pool_index + offset) % unit->pool_count;
}

const char *unit_wrong(const struct unit *unit)
{
    if (unit->down)
        return "it is down";
    if (unit->faults[WAFER__FAULT_KIND__HANG].value_micro)
        return "a test step did not finish";
    if (unit->faults[WAFER__FAULT_KIND__OUTLIER].value_micro)
        return "a test step gave a wrong result";
    return NULL;
}

Wafer__HostedSystem *unit_hosted_system(const struct unit *unit)
{
    Wafer__HostedSystem *system = MESSAGE_NEW(Wafer__HostedSystem, hosted_system);

    system->name = text_copy(unit->name);
    system->pool = text_copy(unit->pool);
    system->platform = text_copy(unit->platform->name);
    system->state = unit->down ? WAFER__SYSTEM__STATE__DOWN : WAFER__SYSTEM__STATE__UP;
    if (unit->down)
        system->reason =
            text_copy(unit->off ? "powered off because its job did not stop" : "crashed");
    system->has_since_us = unit->since_us != 0;
    system->since_us = unit->since_us;
    system->has_slow_permille = !unit->down && unit->slow_permille;
    system->slow_permille = system->has_slow_permille ? unit->slow_permille : 0;
    system->has_group = unit->group != 0;
    system->group = unit->group;
    return system;
}

void units_report_groups(const struct units *units, Wafer__Report *report)
{
    report->groups = memory_new((units->group_count + 1) * sizeof(Wafer__GroupState *));
    for (size_t i = 0; i < units->group_count; i++) {
        const struct agent_group *group = &units->groups[i];
        Wafer__GroupState *state = MESSAGE_NEW(Wafer__GroupState, group_state);
        state->has_memory_bytes = group->memory_bytes > 0;
        state->memory_bytes = group->memory_bytes;
        state->has_workers = group->workers > 0;
        state->workers = group->workers;
        report->groups[report->n_groups++] = state;
    }
}
