/* What the files of policies say. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "core/usage/rule_keys.h"
#include "model/bind/bind.h"
#include "model/limits.h"
#include "model/bind/priority.h"
#include "model/message.h"
#include "scenario_inside.h"

static uint32_t priority_of(const char *text)
{
    uint32_t priority = 0;

    ck_assert_int_eq(priority_parse(text, &priority, NULL), 0);
    return priority;
}

/* The shares that scenarios know of; the weights are those of the line. */
static void set_scores(struct scenario *scenario)
{
    static const struct score_share shares[] = { { "nlp", false, 0, 3 }, { "nlp", true, 1001, 4 } };
    struct score_rules scores = score_rules_default();

    scores.weights[SCORE_SHARE] = (uint32_t)value(scenario, "share", scores.weights[SCORE_SHARE]);
    scores.weights[SCORE_AGE] = (uint32_t)value(scenario, "age", scores.weights[SCORE_AGE]);
    scores.weights[SCORE_SIZE] = (uint32_t)value(scenario, "size", scores.weights[SCORE_SIZE]);
    scores.weights[SCORE_DEADLINE] =
        (uint32_t)value(scenario, "deadline", scores.weights[SCORE_DEADLINE]);
    core_set_scores(scenario->core, &scores, shares, ELEMENTS(shares));
    core_set_scores(scenario->shadow, &scores, shares, ELEMENTS(shares));
}

static void on_rules(struct scenario *scenario)
{
    static const char *const backfills[] = { "none", "easy", "easy-sjbf", "conservative" };
    static const char *const orders[] = { "fcfs", "sjf", "wfp", "policy" };
    const char *by = word(scenario, "by", NULL), *of = word(scenario, "of", NULL);
    struct scenario_site *site = &scenario->site;

    site->preempt = (struct preempt_rules){ by ? priority_of(by) : 0, of ? priority_of(of) : 0 };
    core_set_preempt(scenario->core, &site->preempt);
    core_set_preempt(scenario->shadow, &site->preempt);
    set_scores(scenario);
    site->schedule = (struct schedule_rules){
        .depth = (uint32_t)value(scenario, "depth", 0),
        .order = (enum schedule_order)choice(scenario, "order", orders, ELEMENTS(orders), 0),
        .backfill =
            (enum schedule_backfill)choice(scenario, "backfill", backfills, ELEMENTS(backfills), 0),
    };
    core_set_schedule(scenario->core, &site->schedule);
    core_set_schedule(scenario->shadow, &site->schedule);
    scenario->input.type = INPUT_TIMER;
    step(scenario);
}

static struct limit *used_limit(struct quota_rule *rule, enum resource resource, uint32_t days)
{
    struct limit *limit = rule_limit_get(rule, MEASURE_USED, resource);

    limit->period.days = days ?: limit->period.days;
    return limit;
}

/* `quotas user:every=s2,p10 project:nlp=s4 queue:wafer=m2h,d1h`: systems at once, pending, array,
 * maximum and default of limits; h50m,w90,b100: time of systems, and cents to be warned of and to
 * be had, in 2 days; t50m: time of systems in one day; g: only the pool gpu counts; r2: running jobs;
 * o12: only p1 and p2; G, W: only the pool gpu or wafer; M3, D1: maximum and default priority;
 * S1d: hours count since that time; A: without a window; k2m: maximum grace period.
 * From then on, also after a restart. */
static void on_quotas(struct scenario *scenario)
{
    static const char *const kinds[] = { "user", "project", "queue" };
    static char *gpu_pool[] = { (char *)"gpu" }, *wafer_pool[] = { (char *)"wafer" };
    struct quota_rule *items = scenario->site.quota_items;
    struct quota_rules *quotas = &scenario->site.quotas;

    quotas->count = 0;
    for (size_t i = 0; i < scenario->count; i++) {
        static char names[ELEMENTS(scenario->site.quota_items)][32];
        struct quota_rule *rule = &items[quotas->count];
        char *name = names[quotas->count], kind[16] = "", value[64] = "";
        ck_assert_uint_lt(quotas->count, ELEMENTS(scenario->site.quota_items));
        int r = sscanf(scenario->words[i], "%15[^:]:%31[^=]=%63s", kind, name, value);
        ck_assert_msg(r == 3, "'%s' is no quota", scenario->words[i]);
        scenario->used[i] = true;
        *rule = (struct quota_rule){};
        while (rule->kind < QUOTA_KINDS && strcmp(kinds[rule->kind], kind) != 0)
            rule->kind++;
        ck_assert_msg(rule->kind < QUOTA_KINDS, "'%s' is no kind of quota", kind);
        rule->every = strcmp(name, "every") == 0;
        rule->uid = rule->kind == QUOTA_USER ? (uid_t)strtoul(name, NULL, 10) : 0;
        rule->name = rule->kind == QUOTA_USER || rule->every ? NULL : name;
        for (char *rest = value, *part; (part = strtok_r(rest, ",", &rest));) {
            const char *of = strpbrk(part, "0123456789");
            int64_t number = of ? strtoll(of, NULL, 10) : 0;
            switch (*part) {
            case 's': rule_limit_get(rule, MEASURE_HELD, RESOURCE_SYSTEMS)->most = number; break;
            case 'p': rule_limit_get(rule, MEASURE_WAITING, RESOURCE_JOBS)->most = number; break;
            case 'a': rule_limit_get(rule, MEASURE_EACH, RESOURCE_TASKS)->most = number; break;
            case 'm': rule_limit_get(rule, MEASURE_EACH, RESOURCE_TIME)->most = parse_time(of); break;
            case 'd': rule->defaults.limit_us = parse_time(of); break;
            case 'h': used_limit(rule, RESOURCE_SYSTEMS, 2)->most = parse_time(of); break;
            case 't': used_limit(rule, RESOURCE_SYSTEMS, 1)->most = parse_time(of); break;
            case 'g': rule->pools = (struct strings){ gpu_pool, 1 }; break;
            case 'r': rule_limit_get(rule, MEASURE_HELD, RESOURCE_JOBS)->most = number; break;
            case 'o':
                while (*of)
                    rule->only.levels |= 1U << (*of++ - '0');
                break;
            case 'G': rule->only.pools = (struct strings){ gpu_pool, 1 }; break;
            case 'W': rule->only.pools = (struct strings){ wafer_pool, 1 }; break;
            case 'M':
                rule_limit_get(rule, MEASURE_EACH, RESOURCE_PRIORITY)->least = priority_of_level((unsigned)number);
                break;
            case 'D': rule->defaults.priority = priority_of_level((unsigned)number); break;
            case 'S': used_limit(rule, RESOURCE_SYSTEMS, 0)->period.since_us = parse_time(of); break;
            case 'A': used_limit(rule, RESOURCE_SYSTEMS, ACCOUNT_DAYS); break;
            case 'k': rule_limit_get(rule, MEASURE_EACH, RESOURCE_GRACE)->most = parse_time(of); break;
            case 'w': used_limit(rule, RESOURCE_COST, 2)->warn = number * 10000; break;
            case 'b': used_limit(rule, RESOURCE_COST, 2)->most = number * 10000; break;
            default: ck_abort_msg("'%s' is no limit", part);
            }
        }
        quotas->count++;
    }
    holders_note_new_site(&scenario->holders);
    core_set_quotas(scenario->core, quotas);
    core_set_quotas(scenario->shadow, quotas);
    scenario->input.type = INPUT_TIMER;
    step(scenario);
}

static void read_rules(struct scenario_site *site)
{
    const Wafer__Scheduling *policy = &site->policy;
    struct quota_rule *rules = memory_new(policy->n_quotas * sizeof(*rules) + 1);
    struct bind_errors errors = { .items = NULL };

    for (size_t i = 0; i < policy->n_quotas; i++) {
        const Wafer__QuotaRule *keys = policy->quotas[i];
        rules[i].every = keys->has_every;
        rules[i].kind = keys->project ? QUOTA_PROJECT : keys->queue ? QUOTA_QUEUE : (enum quota_kind)keys->every;
        rules[i].uid = keys->uid;
        rules[i].name = keys->project ?: keys->queue;
        rule_keys_read(&rules[i], keys, "EUR", &errors);
        ck_assert_msg(!errors.count, "%s", errors.count ? errors.items[0].text : "");
    }
    free(site->policy_rules);
    site->policy_rules = rules;
}

struct quota_rules scenario_rules_of(const struct scenario_site *site)
{
    return site->policy.n_quotas
               ? (struct quota_rules){ site->policy_rules, site->policy.n_quotas, 7 }
               : site->quotas;
}

void scenario_set_policy(const struct scenario_site *site, struct core *core)
{
    const struct quota_rules rules = scenario_rules_of(site);

    core_set_qos(core, &site->policy);
    core_set_quotas(core, &rules);
}

static void clear_rules(Wafer__Scheduling *policy)
{
    while (policy->n_quotas)
        wafer__quota_rule__free_unpacked(policy->quotas[--policy->n_quotas], NULL);
    free(TAKE(policy->quotas));
}

void scenario_clear_policy(struct scenario_site *site)
{
    clear_rules(&site->policy);
    free(TAKE(site->policy_rules));
    while (site->policy.n_qos)
        wafer__qos__free_unpacked(site->policy.qos[--site->policy.n_qos], NULL);
    free(TAKE(site->policy.qos));
}

/* `rule {every: user, held: {cpus: 8}}` adds a rule as scheduling.yaml has it, and `rule none` removes
 * all. `qos {name: low, priority: p3}` adds a QOS. From then on, also after a restart. */
static void on_policy(struct scenario *scenario, const char *verb)
{
    Wafer__Scheduling *policy = &scenario->site.policy;
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    struct bind_errors errors = { .items = NULL };
    bool is_qos = strcmp(verb, "qos") == 0, is_none = strcmp(scenario->words[0], "none") == 0;
    ProtobufCMessage *message = NULL;

    for (size_t i = 0; i < scenario->count; i++) {
        if (!scenario->used[i])
            buffer_format(&text, "%s ", scenario->words[i]);
        scenario->used[i] = true;
    }
    if (!is_none)
        bind_yaml(is_qos ? &wafer__qos__descriptor : &wafer__quota_rule__descriptor,
                  (const char *)buffer_data(&text), text.length, text.length, &message, NULL, &errors);
    ck_assert_msg(!errors.count, "%s", errors.count ? errors.items[0].text : "");
    if (is_none)
        clear_rules(policy);
    else if (is_qos)
        MESSAGE_APPEND(policy, qos, (Wafer__Qos *)message);
    else
        MESSAGE_APPEND(policy, quotas, (Wafer__QuotaRule *)message);
    read_rules(&scenario->site);
    holders_note_new_site(&scenario->holders);
    scenario_set_policy(&scenario->site, scenario->core);
    scenario_set_policy(&scenario->site, scenario->shadow);
    scenario->input.type = INPUT_TIMER;
    step(scenario);
}

/* `recovery system=fail data=hold program.max=1 launch.max=2 spares=1 avoid=5s shrink=1s`: from
 * then on, also after a restart; what is not named is as by default. `quarantine=1s`: so long for
 * each failure, up to ten times that. */
static void on_recovery(struct scenario *scenario)
{
    static const char *const classes[FAILURE_CLASSES] = {
        [FAILURE_SYSTEM] = "system",   [FAILURE_NETWORK] = "network",
        [FAILURE_STORE] = "store",     [FAILURE_PROGRAM] = "program",
        [FAILURE_COMPILE] = "compile", [FAILURE_CONFIGURATION] = "configuration",
        [FAILURE_DATA] = "data",       [FAILURE_DIVERGENCE] = "divergence",
    };
    static const char *const actions[] = { "retry", "elsewhere", "shrink", "hold", "fail" };

    struct scenario_site *site = &scenario->site;
    struct recovery_rules *recovery = &site->recovery;

    *recovery = recovery_rules_default();
    for (int class = 0; class < FAILURE_CLASSES; class ++) {
        struct recovery_rule *rule = &recovery->classes[class];
        const char *name = classes[class] ? classes[class] : "-";
        owned(free) char *max = text_format("%s.max", name);
        rule->max = (uint32_t)value(scenario, max, rule->max);
        rule->action =
            (enum recovery_action)choice(scenario, name, actions, ELEMENTS(actions), rule->action);
    }
    recovery->launch.max = (uint32_t)value(scenario, "launch.max", recovery->launch.max);
    if (word(scenario, "avoid", NULL))
        recovery->avoid_us = parse_time(word(scenario, "avoid", NULL));
    if (word(scenario, "shrink", NULL))
        recovery->shrink_us = parse_time(word(scenario, "shrink", NULL));
    if (word(scenario, "idle", NULL)) {
        recovery->idle_us = parse_time(word(scenario, "idle", NULL));
        recovery->idle_percent = 5;
    }
    const char *quarantine = word(scenario, "quarantine", NULL);
    if (quarantine) {
        int64_t first_us = parse_time(quarantine);
        recovery->quarantine = (struct quarantine_rule){ .limits = { { 1, MINUTE_US } },
                                                         .limit_count = 1,
                                                         .first_us = first_us,
                                                         .max_us = 10 * first_us };
    }
    core_set_recovery(scenario->core, recovery);
    core_set_recovery(scenario->shadow, recovery);
    site->spares = (uint32_t)value(scenario, "spares", 0);
    core_set_spares(scenario->core, 0, site->spares);
    core_set_spares(scenario->shadow, 0, site->spares);
    scenario->input.type = INPUT_TIMER;
    step(scenario);
}

/* Until a restart 20 leads the project nlp, and 21 works there; 10 is an operator as ever. */
static void on_roles(struct scenario *scenario)
{
    static const char text[] =
        "apiVersion: wafer/v1\nkind: Roles\nserial: 1\n"
        "roles:\n"
        "  - {name: engineer, clearance: internal, own: [submit, show, hold, release, resume]}\n"
        "  - {name: lead, clearance: internal, project: [submit, show, hold, release]}\n"
        "  - {name: operator, clearance: restricted, all: [show, read, hold, release, checkpoint, "
        "systems]}\n"
        "bindings:\n"
        "  - {role: engineer, everyone: true}\n"
        "  - {role: engineer, uids: [21], projects: [nlp]}\n"
        "  - {role: lead, uids: [20], projects: [nlp]}\n"
        "  - {role: operator, uids: [10]}\n";
    struct bind_errors errors = { .items = NULL };
    ProtobufCMessage *file = NULL;

    int r = bind_yaml(&wafer__roles__descriptor, text, strlen(text), sizeof(text), &file, NULL,
                      &errors);
    ck_assert_int_eq(r, 0);
    core_set_access(scenario->core, access_new((Wafer__Roles *)file));
    protobuf_c_message_free_unpacked(file, NULL);
    scenario->input.type = INPUT_TIMER;
    step(scenario);
}

/* Until a restart, restricted data needs one approver, and both periods are an hour. */
static void on_approvals(struct scenario *scenario)
{
    owned(free) char *text =
        text_format("{apiVersion: wafer/v1, kind: Approvals, serial: 1, valid_for: 1h, "
                    "decide_within: 1h, rules: [{class: %s, approvers: 1}]}",
                    word(scenario, "class", "restricted"));
    struct bind_errors errors = { .items = NULL };
    ProtobufCMessage *file = NULL;

    int r = bind_yaml(&wafer__approvals__descriptor, text, strlen(text), strlen(text), &file, NULL,
                      &errors);
    ck_assert_int_eq(r, 0);
    core_set_approvals(scenario->core, (Wafer__Approvals *)file);
    protobuf_c_message_free_unpacked(file, NULL);
    scenario->input.type = INPUT_TIMER;
    step(scenario);
}

const struct scenario_verb scenario_rules[] = {
    { "roles", .alone = on_roles },
    { "approvals", .alone = on_approvals },
    { "rules", .alone = on_rules },
    { "quotas", .alone = on_quotas },
    { "rule", .with_verb = on_policy },
    { "qos", .with_verb = on_policy },
    { "recovery", .alone = on_recovery },
    { .verb = NULL },
};
