/* The site's rules: each seed has its own, and they stay over the restarts of its controller. */
#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "catalog.h"
#include "controller.h"
#include "core/usage/qos.h"
#include "drawn_limits.h"
#include "teams.h"

static struct schedule_rules rules_of(const struct world *world)
{
    return (struct schedule_rules){ .backfill = (enum schedule_backfill)(world->seed % 4),
                                    .order = (enum schedule_order)(world->seed / 4 % 4),
                                    .depth = world->seed / 12 % 2 ? 3 : 0 };
}

static struct preempt_rules preempt_of(const struct world *world)
{
    static const struct preempt_rules all[] = {
        { 0, 0 }, { 199, 399 }, { 199, 299 }, { 299, 399 }
    };

    if (world->seed / 7 % 8 == 7) /* each class preempts those below it */
        return (struct preempt_rules){ 299, 299 };
    return all[world->seed / 7 % 4];
}

/* Of each user; every job of these worlds fits. What a window holds back goes on once all is well.
 */
static struct quota_rules plain_quotas(const struct world *world)
{
    static struct quota_rule rule;
    size_t which = world->seed / 5 % 4;
    bool few_may_wait = world->seed / 17 % 4 == 3; /* further submissions are refused */
    bool has_window = !few_may_wait && which == 2 && !world->controller.relaxed;

    rule.kind = QUOTA_USER;
    rule.every = true;
    rule.limit_count = 0;
    SET_LIMIT(&rule, HELD, SYSTEMS)->most = few_may_wait || has_window ? 6 : 5 + (int64_t)(which % 2);
    if (few_may_wait)
        SET_LIMIT(&rule, WAITING, JOBS)->most = 5;
    if (has_window) {
        SET_LIMIT(&rule, USED, SYSTEMS)->most = 20 * SECOND_US * world->pace->slow;
        SET_LIMIT(&rule, USED, SYSTEMS)->period.days = 1;
        SET_LIMIT(&rule, USED, COST)->warn = 5000000;
        SET_LIMIT(&rule, USED, COST)->most = 30000000;
        SET_LIMIT(&rule, USED, COST)->period.days = 2;
    }
    return (struct quota_rules){ .items = &rule, .count = few_may_wait || which < 3 };
}

struct quota_rules site_quotas(const struct world *world)
{
    static struct quota_rule rules[DRAWN_RULES_MAX];
    static struct {
        uint64_t seed;
        const struct pace *pace;
        bool is_relaxed;
        size_t count;
    } drawn; /* they are asked for at each step */

    if (world->settings.has_teams) /* teams_quotas() limits only what a job may request */
        return (struct quota_rules){ .items = rules };
    if (!drawn_limits_apply(world))
        return plain_quotas(world);
    if (drawn.seed != world->seed || drawn.pace != world->pace ||
        drawn.is_relaxed != world->controller.relaxed)
        drawn = (typeof(drawn)){ world->seed, world->pace, world->controller.relaxed,
                                 drawn_rules(world, rules) };
    return (struct quota_rules){ .items = rules, .count = drawn.count };
}

/* Half of the worlds do at once and often what else takes long, or many failures. */
static bool is_eager(const struct world *world)
{
    return world->seed / 3 % 2;
}

/* Some jobs need all systems that there are: they wait for a good day. */
static uint32_t spares_of(const struct world *world)
{
    return world->seed / 11 % 2 && !world->controller.relaxed;
}

unsigned site_gpu_classes(const struct world *world)
{
    return world->seed / 13 % 2 && !world->controller.relaxed
               ? 1u << WAFER__LABEL__LEVEL__public | 1u << WAFER__LABEL__LEVEL__internal
               : 0;
}

void site_set_rules(const struct world *world, struct core *core)
{
    const struct quota_rules quotas = site_quotas(world);
    struct recovery_rules recovery = recovery_rules_default();

    if (is_eager(world)) {
        recovery.avoid_us = 5 * SECOND_US;
        recovery.shrink_us = SECOND_US;
        recovery.quarantine = (struct quarantine_rule){ .limits = { { 1, MINUTE_US } },
                                                        .limit_count = 1,
                                                        .first_us = SECOND_US,
                                                        .max_us = 10 * SECOND_US };
    } else /* over before the tester gives up on the jobs that wait for it */
        recovery.quarantine.max_us = HOUR_US;
    core_set_qos(core, drawn_qos(world));
    core_set_quotas(core, &quotas);
    core_set_recovery(core, &recovery);
    core_set_spares(core, 0, spares_of(world));
    core_set_classes(core, 1, site_gpu_classes(world));
    catalog_set_rules(world, core);
    if (world->settings.has_teams)
        teams_set_rules(world, core);
}

struct holders_site site_for_holders(const struct world *world, struct core_pool pools[static 2])
{
    /* What a job costs does not depend on its pace. */
    pools[0] = (struct core_pool){ "wafer", "wafer-test", 3600000000 / world->pace->slow, "EUR",
                                   .mtbf_us = HOUR_US };
    pools[1] = (struct core_pool){ "gpu", "gpu-test", 360000000 / world->pace->slow, "EUR",
                                   .mtbf_us = HOUR_US };
    drawn_prices(world, pools);
    return (struct holders_site){ pools, 2, site_quotas(world), drawn_qos(world) };
}

struct core *site_core(const struct world *world)
{
    struct core_pool pools[2];
    const struct holders_site site = site_for_holders(world, pools);
    bool waits = !guard_is_gone(GUARD_LEASE);
    int64_t lease_us = world->pace->lease_us;
    const struct core_config config = { .pools = site.pools,
                                        .pool_count = site.pool_count,
                                        .lease_us = lease_us,
                                        .silence_us = lease_us / 3 * 2,
                                        .lease_margin_us = waits ? lease_us / 2 : -lease_us / 2,
                                        .operator_uid = 0,
                                        .schedule = rules_of(world),
                                        .preempt = preempt_of(world),
                                        .webhooks = &webhook,
                                        .webhook_count = 1 };

    struct core *core = core_new(&config);

    site_set_rules(world, core);
    return core;
}

static void add_names(struct buffer *text, const char *key, const struct strings *names)
{
    for (size_t i = 0; i < names->count; i++)
        buffer_format(text, "%s%s%s%s", i ? "" : key, i ? "" : ": [", names->items[i],
                      i + 1 < names->count ? ", " : "], ");
}

/* A scenario has other prices, and its `used` has whole hours, so these limits are left out. */
static void add_measure(struct buffer *text, const struct quota_rule *rule, enum measure measure)
{
    size_t count = 0;

    rule_foreach_limit(rule, limit)
    {
        if (limit->measure != measure || limit->resource == RESOURCE_COST)
            continue;
        if (!count++)
            buffer_format(text, "%s: {", measure_key(measure));
        buffer_format(text, "%s: %.6f%s, ", resource_key(limit->resource),
                      (double)limit_micro(limit, limit->most) / 1e6,
                      limit->resource == RESOURCE_MEMORY ? "G" : "");
    }
    buffer_append_text(text, count ? "}, " : "");
}

static char *rule_line(const struct quota_rule *rule)
{
    static const char *const kinds[] = { "user", "project", "queue" };
    const struct quota_only *only = &rule->only;
    bool is_selective = only->levels || only->projects.count || only->qos.count;
    struct buffer text = BUFFER_EMPTY;

    buffer_format(&text, "rule {%s: %s, %s", rule->every ? "every" : kinds[rule->kind],
                  rule->every ? kinds[rule->kind] : rule->name, is_selective ? "only: {" : "");
    add_names(&text, "pools", &only->pools);
    add_names(&text, "projects", &only->projects);
    add_names(&text, "qos", &only->qos);
    buffer_append_text(&text, only->levels ? "priorities: [" : "");
    for (unsigned level = 0; level < PRIORITY_LEVELS; level++)
        if (only->levels >> level & 1)
            buffer_format(&text, "p%u,", level);
    buffer_format(&text, "%s%s", only->levels ? "]" : "", is_selective ? "}, " : "");
    for (enum measure measure = MEASURE_HELD; measure < MEASURES; measure++)
        add_measure(&text, rule, measure);
    add_names(&text, "default: {qos", &rule->defaults.qos);
    if (rule->defaults.priority)
        buffer_format(&text, "default_priority: p%u", priority_level(rule->defaults.priority));
    buffer_append_text(&text, rule->defaults.qos.count ? "}}" : "}");
    return buffer_text(&text);
}

void site_story(struct world *world)
{
    static const char *const backfills[] = { "none", "easy", "easy-sjbf", "conservative" };
    static const char *const orders[] = { "fcfs", "sjf", "wfp", "policy" };
    const struct schedule_rules rules = rules_of(world);
    const struct preempt_rules preempt = preempt_of(world);
    const struct quota_rules quotas = site_quotas(world);
    struct story *story = world->story;

    story->began_us = START_US;
    owned(free) char *how =
        text_format("rules backfill=%s order=%s depth=%u by=p%u of=p%u", backfills[rules.backfill],
                    orders[rules.order], rules.depth, preempt.by / 100, preempt.of / 100);
    story_say(story, how);
    owned(free) char *recovery =
        text_format("recovery spares=%u%s", spares_of(world),
                    is_eager(world) ? " avoid=5s shrink=1s quarantine=1s" : "");
    story_say(story, recovery);
    const Wafer__Scheduling *policy = drawn_qos(world);
    for (size_t i = 0; policy && i < policy->n_qos; i++) {
        owned(free) char *line = text_format("qos {name: %s, priority: %s}", policy->qos[i]->name,
                                             policy->qos[i]->priority);
        story_say(story, line);
    }
    for (size_t i = 0; i < quotas.count; i++) {
        owned(free) char *line = rule_line(&quotas.items[i]);
        story_say(story, line);
    }
}
