/* What the files of policies say. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "model/bind/bind.h"
#include "model/limits.h"
#include "model/bind/priority.h"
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

static int64_t micro_of(struct quota_rule *rule, const char *text)
{
    rule->limits.currency = "EUR";
    rule->limits.budget_days = 2;
    return (int64_t)strtoul(text, NULL, 10) * 10000; /* cents */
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
        *rule = (struct quota_rule){ .limits = QUOTA_LIMITS_NONE };
        while (rule->kind < QUOTA_KINDS && strcmp(kinds[rule->kind], kind) != 0)
            rule->kind++;
        ck_assert_msg(rule->kind < QUOTA_KINDS, "'%s' is no kind of quota", kind);
        rule->every = strcmp(name, "every") == 0;
        rule->uid = rule->kind == QUOTA_USER ? (uid_t)strtoul(name, NULL, 10) : 0;
        rule->name = rule->kind == QUOTA_USER || rule->every ? NULL : name;
        for (char *rest = value, *part; (part = strtok_r(rest, ",", &rest));) {
            const char *of = strpbrk(part, "0123456789");
            switch (*part) { /* s8: systems; p: pending; a: array; m: maximum; d: default */
            case 's': rule->limits.systems = (uint32_t)strtoul(of, NULL, 10); break;
            case 'p': rule->limits.pending = (uint32_t)strtoul(of, NULL, 10); break;
            case 'a': rule->limits.array = (uint32_t)strtoul(of, NULL, 10); break;
            case 'm': rule->limits.limit_max_us = parse_time(of); break;
            case 'd': rule->limits.limit_default_us = parse_time(of); break;
            case 'h': rule->limits.system_us = parse_time(of), rule->limits.system_days = 2; break;
            case 't': rule->limits.system_us = parse_time(of), rule->limits.system_days = 1; break;
            case 'g': rule->limits.pools = gpu_pool, rule->limits.pool_count = 1; break;
            case 'r': rule->limits.running = (uint32_t)strtoul(of, NULL, 10); break;
            case 'o':
                while (*of)
                    rule->limits.only.levels |= 1U << (*of++ - '0');
                break;
            case 'G': rule->limits.only.pools = gpu_pool, rule->limits.only.pool_count = 1; break;
            case 'W': rule->limits.only.pools = wafer_pool, rule->limits.only.pool_count = 1; break;
            case 'M': rule->limits.priority_max = priority_of_level((unsigned)(*of - '0')); break;
            case 'D': rule->limits.priority_default = priority_of_level((unsigned)(*of - '0')); break;
            case 'S': rule->limits.system_since_us = parse_time(of); break;
            case 'A': rule->limits.system_days = ACCOUNT_DAYS; break;
            case 'k': rule->limits.grace_max_us = parse_time(of); break;
            case 'w': rule->limits.warn_micro = micro_of(rule, of); break;
            case 'b': rule->limits.budget_micro = micro_of(rule, of); break;
            default: ck_abort_msg("'%s' is no limit", part);
            }
        }
        quotas->count++;
    }
    core_set_quotas(scenario->core, quotas);
    core_set_quotas(scenario->shadow, quotas);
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
    { "recovery", .alone = on_recovery },
    { .verb = NULL },
};
