#include "drawn_limits.h"

#include "base/memory.h"
#include "base/minmax.h"
#include "engine/report/effects.h"
#include "teams.h"

#define MILLION INT64_C(1000000)

enum { GPUS_PER_NODE = 2 };
/* Of a measure and a resource. Those that delay jobs come first. */
enum {
    PAIRS = (MEASURES - MEASURE_USED) * RESOURCES,
    DELAYING_PAIRS = (MEASURE_EACH - MEASURE_USED) * RESOURCES
};

static char *pools[] = { (char *)"wafer", (char *)"gpu" };
static char *projects[] = { (char *)"a", (char *)"b" };
static char *qos_names[] = { (char *)"premium", (char *)"normal", (char *)"long", (char *)"low" };

static bool has_bound[MEASURES][RESOURCE_KINDS];

bool drawn_limits_apply(const struct world *world)
{
    return !world->settings.has_teams && world->seed % 5 % 2;
}

/* ---- the site ---- */

const Wafer__Scheduling *drawn_qos(const struct world *world)
{
    static Wafer__Scheduling *file;

    file =
        file
            ?: teams_parse(&wafer__scheduling__descriptor,
                           "{apiVersion: wafer/v1, kind: Scheduling, serial: 1, qos: {normal: p2, "
                           "long: {priority: p2, factor: 1.5}, premium: {priority: p1, factor: 2}, "
                           "low: {priority: p3, factor: 0.25}}}");
    return drawn_limits_apply(world) ? file : NULL;
}

void drawn_prices(const struct world *world, struct core_pool ret[static 2])
{
    int64_t price_micro = ret[1].price_micro;

    if (!drawn_limits_apply(world))
        return;
    ret[1].gpus = GPUS_PER_NODE;
    ret[1].has_prices = world->seed % 3;
    ret[1].prices[RESOURCE_GPUS] = price_micro / GPUS_PER_NODE;
    ret[1].prices[RESOURCE_CPUS] = price_micro / 5;
    ret[1].prices[RESOURCE_MEMORY] = price_micro / 7;
}

/* About the demand of a job with one system. */
static int64_t usual_demand(const struct world *world, enum resource resource)
{
    switch (resource) {
    case RESOURCE_COST: return 3600 * MILLION / world->pace->slow;
    case RESOURCE_GPUS: return GPUS_PER_NODE;
    case RESOURCE_CPUS: return 4;
    case RESOURCE_MEMORY: return 3072;
    default: return 1;
    }
}

static struct limit limit_of_pair(uint64_t pair)
{
    return limit_open((enum measure)(MEASURE_USED + pair / RESOURCES),
                      (enum resource)(pair % RESOURCES));
}

static void add_limit(const struct world *world, struct random *random, struct quota_rule *rule,
                      uint64_t pair)
{
    enum measure measure = limit_of_pair(pair).measure;
    enum resource resource = limit_of_pair(pair).resource;
    /* In halves of the usual demand. Jobs have a whole number of most resources, and few have GPUs.
     */
    int64_t halves = (measure >= MEASURE_ACTIVE ? 6 : 3) + (int64_t)random_below(random, 3);
    int64_t amount =
        (halves - (resource == RESOURCE_GPUS ? halves / 3 : 0)) * usual_demand(world, resource) / 2;
    int64_t span_us = (measure == MEASURE_USED         ? 2
                       : measure == MEASURE_HELD_HOURS ? 22
                                                       : 16) *
                      SECOND_US * world->pace->slow;
    int64_t use = amount * span_us / (resource == RESOURCE_MEMORY ? 1024 : 1);
    bool is_of_hours = measure == MEASURE_HELD_HOURS || measure == MEASURE_EACH_HOURS;
    bool is_lifted =
        world->controller.relaxed && (measure == MEASURE_USED || measure >= MEASURE_ACTIVE);

    if (is_lifted || (measure == MEASURE_EACH && resource == RESOURCE_JOBS))
        return;
    struct limit *limit = rule_limit_get(rule, measure, resource);
    limit->most = !is_of_hours && measure != MEASURE_USED ? amount
                  : resource == RESOURCE_COST             ? use / HOUR_US
                  : is_of_hours                           ? use / (HOUR_US / MILLION)
                                                          : use;
    limit->period.days = measure == MEASURE_USED ? 2 : 0;
}

static struct strings some_of(struct random *random, char **names, size_t count, size_t most)
{
    size_t first = random_below(random, count);

    return (struct strings){ names + first,
                             1 + random_below(random, min_u64(most, count - first)) };
}

/* Each kind of party has each kind of selector at most once, as a valid file has. */
static struct quota_rule selective_rule(struct random *random, size_t number)
{
    struct quota_rule rule = { .kind = (enum quota_kind)(number % QUOTA_KINDS), .every = true };

    switch (number / QUOTA_KINDS) {
    case 0: rule.only.qos = some_of(random, qos_names, ELEMENTS(qos_names), 3); break;
    case 1: rule.only.levels = (1 + (unsigned)random_below(random, 7)) << 1; break;
    default: rule.only.projects = some_of(random, projects, ELEMENTS(projects), 2);
    }
    if (random_below(random, 3) == 0)
        rule.only.pools = some_of(random, pools, ELEMENTS(pools), 1);
    return rule;
}

static void add_defaults(struct random *random, struct quota_rule *rule)
{
    switch (random_below(random, 4)) {
    case 0:
        rule->defaults.priority = priority_of_level(1 + (unsigned)random_below(random, 3));
        break;
    case 1: break;
    default: rule->defaults.qos = some_of(random, qos_names, ELEMENTS(qos_names), 3);
    }
}

size_t drawn_rules(const struct world *world, struct quota_rule ret[static DRAWN_RULES_MAX])
{
    enum { FIRST_QUEUE = 2, FIRST_SELECTIVE = 4 };
    struct random random;
    size_t count = 0;

    random_init(&random, world->seed);
    ret[count++] = (struct quota_rule){ .kind = QUOTA_USER, .every = true };
    ret[count++] = (struct quota_rule){ .kind = QUOTA_PROJECT, .every = true };
    for (size_t i = 0; i < ELEMENTS(pools); i++) {
        ret[count] = (struct quota_rule){ .kind = QUOTA_QUEUE, .name = pools[i] };
        add_defaults(&random, &ret[count++]);
    }
    for (size_t i = 0, first = random_below(&random, 3); i < 3; i++)
        ret[count++] = selective_rule(&random, (first + 4 * i) % 9);
    if (random_below(&random, 2)) /* so that updates of running jobs meet a full quota */
        SET_LIMIT(&ret[FIRST_SELECTIVE + random_below(&random, 2)], HELD, JOBS)->most = 1;
    /* The plain rules take the pairs in turn, so that a short run has each of them. Only one of
     * these delays jobs, because it would hide others. */
    uint64_t turn = world->seed * 2 / 5;
    add_limit(world, &random, &ret[0], turn % DELAYING_PAIRS);
    for (size_t i = 0; i < ELEMENTS(pools); i++) {
        add_limit(world, &random, &ret[FIRST_QUEUE + i], turn % DELAYING_PAIRS);
        add_limit(world, &random, &ret[0],
                  DELAYING_PAIRS + (turn + 13 * i) % (PAIRS - DELAYING_PAIRS));
    }
    for (size_t i = 0; i < 3; i++) {
        struct quota_rule *rule = &ret[1 + random_below(&random, count - 1)];
        add_limit(world, &random, rule, random_below(&random, PAIRS));
    }
    return count;
}

/* ---- requests ---- */

void drawn_add_requests(struct world *world, Wafer__JobSpec *spec)
{
    Wafer__Size *memory = MESSAGE_NEW(Wafer__Size, size);
    uint32_t cpus = (uint32_t)world_between(world, 1, world_one_in(world, 4) ? 24 : 6);

    memory->bytes = world_between(world, 1, world_one_in(world, 4) ? 48 : 12) << 29;
    if (spec->program) {
        SET_FIELD(spec->program, cpus_per_task, cpus);
        spec->program->memory = memory;
    } else {
        SET_FIELD(spec->workload, cpus, cpus);
        spec->workload->host_memory = memory;
    }
    if (world_one_in(world, 6))
        wafer__size__free_unpacked(
            spec->program ? TAKE(spec->program->memory) : TAKE(spec->workload->host_memory), NULL);
    if (!spec->limit && !world_one_in(world, 8)) {
        spec->limit = MESSAGE_NEW(Wafer__Limit, limit);
        spec->limit->us = world_while(world, 5 * SECOND_US, 40 * SECOND_US);
    }
    if (!spec->queue && !spec->fallback && !spec->systems->n_names && world_one_in(world, 2))
        spec->queue = text_copy("gpu");
    if (!spec->resume && !world_one_in(world, 3))
        spec->project = text_copy(projects[world_below(world, ELEMENTS(projects))]);
    if (!spec->priority && world_one_in(world, 4))
        spec->qos = text_copy(qos_names[world_below(world, ELEMENTS(qos_names))]);
}

char *drawn_assignment(struct world *world)
{
    switch (world_below(world, 4)) {
    case 0: return text_format("project=%s", projects[world_below(world, ELEMENTS(projects))]);
    case 1: return text_format("systems.count=%u", 1 + (unsigned)world_below(world, 4));
    default: return text_format("qos=%s", qos_names[world_below(world, ELEMENTS(qos_names))]);
    }
}

/* ---- coverage ---- */

void drawn_note_binding(const struct limit *limit)
{
    has_bound[limit->measure][limit->resource] = true;
}

bool drawn_find_idle(struct limit *ret)
{
    for (unsigned pair = 0; pair < PAIRS; pair++) {
        *ret = limit_of_pair(pair);
        if (!has_bound[ret->measure][ret->resource] && !limit_is(ret, MEASURE_EACH, RESOURCE_JOBS))
            return true;
    }
    return false;
}
