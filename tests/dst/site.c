/* The site's rules: each seed has its own, and they stay over the restarts of its controller. */
#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/digest.h"
#include "catalog.h"
#include "controller.h"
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
    bool few_may_wait = world->seed / 17 % 4 == 3; /* the others are told to come again */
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

static unsigned draw(uint64_t *bits, unsigned count)
{
    unsigned value = (unsigned)(*bits % count);

    *bits /= count;
    return value;
}

/* The plain rule comes first. Half of the worlds that have one also draw three selective rules for
 * every user or queue, each with other priorities. */
struct quota_rules site_quotas(const struct world *world)
{
    static char *pools[] = { (char *)"wafer", (char *)"gpu" };
    static struct quota_rule rules[4];
    const struct quota_rules plain = plain_quotas(world);
    uint64_t bits = hash64(&world->seed, sizeof(world->seed));

    if (world->settings.has_teams) /* teams_quotas() limits only what a job may request */
        return (struct quota_rules){ .items = plain.items };
    if (!plain.count || draw(&bits, 2))
        return plain;
    rules[0] = *plain.items;
    unsigned levels = draw(&bits, 7);
    for (size_t i = 1; i < ELEMENTS(rules); i++, levels = (levels + 2) % 7) {
        struct quota_rule *rule = &rules[i];
        *rule = (struct quota_rule){ .kind = draw(&bits, 3) ? QUOTA_USER : QUOTA_QUEUE, .every = true };
        rule->only.levels = levels << 1;
        rule->only.pools.items = &pools[!draw(&bits, 4)];
        rule->only.pools.count = !levels || draw(&bits, 2);
        unsigned keys = 1 + draw(&bits, 3);
        if (keys & 1)
            SET_LIMIT(rule, HELD, SYSTEMS)->most = 5;
        if (keys & 2)
            SET_LIMIT(rule, HELD, JOBS)->most = 1 + draw(&bits, 3);
    }
    return (struct quota_rules){ .items = rules, .count = ELEMENTS(rules) };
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
    core_set_quotas(core, &quotas);
    core_set_recovery(core, &recovery);
    core_set_spares(core, 0, spares_of(world));
    core_set_classes(core, 1, site_gpu_classes(world));
    catalog_set_rules(world, core);
    if (world->settings.has_teams)
        teams_set_rules(world, core);
}

struct core *site_core(const struct world *world)
{
    /* What a job costs does not depend on its pace. */
    const struct core_pool pools[] = {
        { "wafer", "wafer-test", 3600000000 / world->pace->slow, "EUR", 0, HOUR_US,
          .is_slurm = false },
        { "gpu", "gpu-test", 360000000 / world->pace->slow, "EUR", 0, HOUR_US, .is_slurm = false },
    };
    bool waits = !guard_is_gone(GUARD_LEASE);
    int64_t lease_us = world->pace->lease_us;
    const struct core_config config = { .pools = pools,
                                        .pool_count = 2,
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
    if (!quotas.count)
        return;
    bool few = MOST_OF(quotas.items, WAITING, JOBS) != NO_LIMIT;
    owned(free) char *most =
        text_format(few ? "quotas user:every=s%ld,p%ld" : "quotas user:every=s%ld",
                    MOST_OF(quotas.items, HELD, SYSTEMS), MOST_OF(quotas.items, WAITING, JOBS));
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    buffer_append_text(&text, most);
    for (size_t i = 1; i < quotas.count; i++) {
        const struct quota_rule *limits = &quotas.items[i];
        buffer_format(&text, " %s:every=s%ld,r%ld", quotas.items[i].kind == QUOTA_USER ? "user" : "queue",
                      MOST_OF(limits, HELD, SYSTEMS), MOST_OF(limits, HELD, JOBS));
        for (unsigned level = 0; level < PRIORITY_LEVELS; level++)
            if (limits->only.levels & 1U << level)
                buffer_format(&text, ",o%u", level);
        if (limits->only.pools.count)
            buffer_append_text(&text, *limits->only.pools.items[0] == 'g' ? ",G" : ",W");
    }
    owned(free) char *line = buffer_text(&text);
    story_say(story, line);
}
