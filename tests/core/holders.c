#include "holders.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "core/state/state.h"
#include "core/usage/accounts.h"
#include "core/usage/rule_keys.h"
#include "model/message.h"

#define NAME_BYTES 68

/* What selects a job. */
struct who {
    uint32_t uid, priority;
    char project[NAME_BYTES], pool[NAME_BYTES], qos[NAME_BYTES];
};

/* In the units of limit.h. */
struct amounts {
    double of[RESOURCES];
    double weight; /* of its systems and GPUs in hours */
};

/* What the spec says. */
struct asked {
    char queue[NAME_BYTES], qos[NAME_BYTES], fallback[NAME_BYTES];
    uint32_t priority, systems; /* priority 0: none */
    int64_t limit_us;
    bool is_program, is_script, has_fallback_size;
    double cpus, memory_mib; /* of a modelled job; of each system or node of a program */
    double fraction;
};

struct holder {
    uint64_t id, array;
    enum { GONE, WAITS, RUNS } stage;
    struct who who;
    struct asked asked;
    struct amounts requested, granted;
    bool is_exact;   /* `requested` is known */
    bool is_old;     /* the rules or the pools have changed since its submission */
    bool is_leaving; /* for another pool, once its attempt ends */
    bool is_replica;
    uint32_t first_system;
    int64_t granted_us, class_us; /* the second: since when it has run in its class */
    size_t last_span;             /* 1 + its index, while the attempt may end earlier; or 0 */
};

/* An attempt, or its part in one class. */
struct span {
    struct who who;
    struct amounts amounts;
    int64_t from_us, until_us;
};

/* One limit for the user, project or queue of a job. */
struct scope {
    const struct holders_site *site;
    const struct quota_rule *rule;
    const struct limit *limit;
    const struct who *who;
};

static const char *fail(struct holders *holders, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
static const char *fail(struct holders *holders, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(holders->failure, sizeof(holders->failure), format, arguments);
    va_end(arguments);
    return holders->failure;
}

static void name_copy(char to[static NAME_BYTES], const char *from)
{
    snprintf(to, NAME_BYTES, "%s", from ?: "");
}

static bool is_same(const char *a, const char *b)
{
    return strcmp(a ?: "", b ?: "") == 0;
}

static bool lists(const struct strings *names, const char *name)
{
    for (size_t i = 0; i < names->count; i++)
        if (strcasecmp(names->items[i], name) == 0)
            return true;
    return !names->count;
}

/* ---- the site ---- */

static const struct core_pool *pool_named(const struct holders_site *site, const char *name)
{
    static const struct core_pool removed;

    for (size_t i = 0; i < site->pool_count; i++)
        if (is_same(site->pools[i].name, name))
            return &site->pools[i];
    return &removed;
}

static const Wafer__Qos *qos_named(const struct holders_site *site, const char *name)
{
    for (size_t i = 0; site->policy && i < site->policy->n_qos; i++)
        if (strcasecmp(site->policy->qos[i]->name, name) == 0)
            return site->policy->qos[i];
    return NULL;
}

static uint32_t qos_priority(const Wafer__Qos *qos)
{
    return (uint32_t)(qos->priority[1] - '0') * 100 + 99;
}

/* The QOS of a job that has no stored one. */
static const char *implied_qos(const struct holders_site *site, uint32_t priority)
{
    const Wafer__Qos *normal = qos_named(site, "normal");
    bool is_normal = normal && qos_priority(normal) == priority;

    for (size_t i = 0; !is_normal && site->policy && i < site->policy->n_qos; i++)
        if (qos_priority(site->policy->qos[i]) == priority)
            return site->policy->qos[i]->name;
    return "normal";
}

/* ---- rules ---- */

static bool is_selective(const struct quota_only *only)
{
    return only->levels || only->pools.count || only->projects.count || only->qos.count;
}

static bool has_same_names(const struct strings *a, const struct strings *b)
{
    for (size_t i = 0; i < a->count; i++)
        if (!lists(b, a->items[i]))
            return false;
    return a->count == b->count;
}

static bool is_same_selector(const struct quota_only *a, const struct quota_only *b)
{
    return a->levels == b->levels && has_same_names(&a->pools, &b->pools) &&
           has_same_names(&a->projects, &b->projects) && has_same_names(&a->qos, &b->qos);
}

static bool selects(const struct quota_only *only, const struct who *who)
{
    return (!only->levels || only->levels >> who->priority / 100 & 1) &&
           lists(&only->pools, who->pool) && lists(&only->projects, who->project) &&
           lists(&only->qos, who->qos);
}

static bool is_party(enum quota_kind kind, uint32_t uid, const char *name, const struct who *who)
{
    return kind == QUOTA_USER ? uid == who->uid
                              : is_same(name, kind == QUOTA_PROJECT ? who->project : who->pool);
}

/* A rule that names the party replaces the `every` rule with the same selector. */
static bool applies(const struct quota_rules *rules, const struct quota_rule *rule,
                    const struct who *who)
{
    if (!selects(&rule->only, who) || (rule->kind == QUOTA_PROJECT && !*who->project))
        return false;
    for (const struct quota_rule *other = rules->items; other < rules->items + rules->count;
         other++)
        if (other->kind == rule->kind && !other->every &&
            is_party(other->kind, other->uid, other->name, who) &&
            is_same_selector(&other->only, &rule->only))
            return other == rule;
    return rule->every;
}

struct rule_list {
    const struct quota_rule *items[32];
    size_t count;
    struct quota_rule overridden[QUOTA_KINDS];
};

/* The keys of an override replace those of the plain rule. */
static void add_override(struct rule_list *list, const Wafer__QuotaState *state)
{
    enum quota_kind kind = (enum quota_kind)state->kind;
    struct quota_rule *rule = &list->overridden[kind];
    struct bind_errors errors = {};
    size_t at = 0;

    while (at < list->count &&
           (list->items[at]->kind != kind || is_selective(&list->items[at]->only)))
        at++;
    *rule = at < list->count ? *list->items[at] : (struct quota_rule){ .kind = kind };
    rule_keys_read(rule, state->set, NULL, &errors);
    bind_errors_done(&errors);
    list->items[at] = rule;
    list->count += at == list->count;
}

static void find_rules(const struct holders *holders, const struct holders_site *site,
                       const struct who *who, struct rule_list *ret)
{
    ret->count = 0;
    for (size_t i = 0; i < site->rules.count; i++)
        if (applies(&site->rules, &site->rules.items[i], who))
            ret->items[ret->count++] = &site->rules.items[i];
    for (size_t i = 0; i < holders->override_count; i++) {
        const Wafer__QuotaState *state = holders->overrides[i];
        if (is_party((enum quota_kind)state->kind, state->uid, state->name, who))
            add_override(ret, state);
    }
}

static void note_override(struct holders *holders, const Wafer__QuotaState *state)
{
    for (size_t i = holders->override_count; i-- > 0;) {
        Wafer__QuotaState *old = holders->overrides[i];
        if (old->kind != state->kind || old->uid != state->uid || !is_same(old->name, state->name))
            continue;
        wafer__quota_state__free_unpacked(old, NULL);
        holders->overrides[i] = holders->overrides[--holders->override_count];
        holders_note_new_site(holders);
    }
    if (!state->set)
        return;
    ARRAY_RESERVE(holders->overrides, holders->override_count, holders->override_capacity);
    holders->overrides[holders->override_count++] = MESSAGE_COPY(state);
    holders_note_new_site(holders);
}

static bool counts(const struct scope *scope, const struct who *other)
{
    const struct quota_rule *rule = scope->rule;
    const struct limit *limit = scope->limit;
    const struct who *who = scope->who;
    bool follows_pools = limit->resource == RESOURCE_SYSTEMS &&
                         (limit->measure == MEASURE_HELD || limit->measure == MEASURE_USED);

    return is_party(rule->kind, who->uid, rule->kind == QUOTA_PROJECT ? who->project : who->pool,
                    other) &&
           selects(&rule->only, other) && (!follows_pools || lists(&rule->pools, other->pool));
}

/* ---- demands ---- */

static double per_hour(const struct amounts *amounts, enum resource resource)
{
    bool is_weighted = resource == RESOURCE_SYSTEMS || resource == RESOURCE_GPUS;

    return amounts->of[resource] * (is_weighted ? amounts->weight : 1) /
           (resource == RESOURCE_MEMORY ? 1024 : 1);
}

static double cost_of(const struct holders_site *site, const struct who *who,
                      const struct amounts *amounts)
{
    const struct core_pool *pool = pool_named(site, who->pool);
    const Wafer__Qos *qos = qos_named(site, who->qos);
    double cost =
        pool->has_prices ? 0 : (double)pool->price_micro * per_hour(amounts, RESOURCE_SYSTEMS);

    for (enum resource resource = 0; pool->has_prices && resource < RESOURCES; resource++)
        cost = fmax(cost, (double)pool->prices[resource] * per_hour(amounts, resource));
    return cost * (qos && qos->factor ? (double)qos->factor->micro / 1e6 : 1);
}

/* False if it depends on the hosts, on a script's options or on a fallback's size. */
static bool find_demand(const struct holders_site *site, const struct holder *holder,
                        uint32_t systems, struct amounts *ret)
{
    const struct asked *asked = &holder->asked;
    const struct core_pool *pool = pool_named(site, holder->who.pool);
    bool is_cpu = is_same(pool->platform, "cpu"), shares_hosts = is_cpu || pool->gpus == 1;
    double copies = asked->is_program ? systems : 1;

    *ret = (struct amounts){ .of[RESOURCE_JOBS] = 1, .weight = 1 };
    if (asked->is_script || (asked->is_program && shares_hosts && systems > 1) ||
        (asked->has_fallback_size && is_same(asked->fallback, pool->name)))
        return false;
    ret->of[RESOURCE_SYSTEMS] = ret->of[RESOURCE_NODES] = systems;
    ret->of[RESOURCE_GPUS] = pool->gpus * systems;
    ret->of[RESOURCE_CPUS] = asked->cpus * copies;
    ret->of[RESOURCE_MEMORY] = asked->memory_mib * copies;
    if (asked->fraction && pool->gpus == 1 && !pool->is_slurm)
        ret->weight = asked->fraction;
    else if (asked->is_program && is_cpu)
        ret->weight = asked->cpus;
    ret->of[RESOURCE_COST] = cost_of(site, &holder->who, ret);
    return true;
}

static struct amounts recorded_demand(const Wafer__JobState *state)
{
    const Wafer__UsedState *used = job_used(state);
    double systems = (double)state->n_systems;

    return (struct amounts){
        .of = { [RESOURCE_COST] = (double)used->price_micro * systems,
                [RESOURCE_SYSTEMS] = systems,
                [RESOURCE_NODES] = used->nodes,
                [RESOURCE_GPUS] = used->gpus,
                [RESOURCE_CPUS] = used->cpus,
                [RESOURCE_MEMORY] = used->memory_mib,
                [RESOURCE_JOBS] = 1 },
        .weight = used->has_weight_micro ? (double)used->weight_micro / 1e6 : 1,
    };
}

/* What the job counts as in a limit that is not on past usage. */
static double amount_of(const struct scope *scope, const struct holder *holder)
{
    enum measure measure = scope->limit->measure;
    enum resource resource = scope->limit->resource;
    bool is_single = limit_is_on_one_job(scope->limit);
    bool is_in_stage = measure == MEASURE_WAITING               ? holder->stage == WAITS
                       : measure == MEASURE_ACTIVE || is_single ? holder->stage != GONE
                                                                : holder->stage == RUNS;
    const struct amounts *amounts =
        holder->stage == RUNS && !is_single ? &holder->granted : &holder->requested;

    if (!is_in_stage || !counts(scope, &holder->who))
        return 0;
    if (measure != MEASURE_HELD_HOURS && measure != MEASURE_EACH_HOURS)
        return amounts->of[resource];
    if (holder->is_replica || !amounts->of[resource])
        return 0;
    double hours = holder->asked.limit_us ? (double)holder->asked.limit_us / HOUR_US : INFINITY;
    return per_hour(amounts, resource) * hours * (resource == RESOURCE_COST ? 1 : 1e6);
}

/* Whether an earlier job in the scope has the same GPU. */
static bool shares_gpu(const struct holders *holders, const struct scope *scope,
                       const struct holder *holder)
{
    for (const struct holder *other = holders->items; other < holder; other++)
        if (other->stage == RUNS && other->first_system == holder->first_system &&
            counts(scope, &other->who))
            return true;
    return false;
}

/* An update of an array has one record for each task, so the tasks after `updated`, which may be
 * NULL, may be about to become like it. */
static double total_of(const struct holders *holders, const struct scope *scope,
                       const struct holder *updated)
{
    enum resource resource = scope->limit->resource;
    bool counts_devices = scope->limit->measure == MEASURE_HELD &&
                          (resource == RESOURCE_SYSTEMS || resource == RESOURCE_GPUS);
    double total = 0;

    for (const struct holder *each = holders->items; each < holders->items + holders->count;
         each++) {
        double amount = amount_of(scope, each);
        if (updated && updated->array && each->array == updated->array && each > updated)
            amount = fmin(amount, amount_of(scope, updated));
        total += amount && counts_devices && shares_gpu(holders, scope, each) ? 0 : amount;
    }
    return total;
}

/* The core rounds prices and hours down to millionths. */
static bool exceeds(const struct limit *limit, double amount, double most)
{
    bool is_rounded = limit->resource == RESOURCE_COST || limit->measure == MEASURE_HELD_HOURS ||
                      limit->measure == MEASURE_EACH_HOURS;

    return amount > most + (is_rounded ? 20 + most * 1e-6 : 0);
}

/* ---- usage ---- */

static struct span open_span(const struct holder *holder, int64_t until_us)
{
    return (struct span){ holder->who, holder->granted,
                          max_i64(holder->granted_us, holder->class_us), until_us };
}

static double use_of(const struct scope *scope, const struct span *span, int64_t since_us)
{
    enum resource resource = scope->limit->resource;
    int64_t us = span->until_us - max_i64(span->from_us, since_us);

    if (us <= 0 || !counts(scope, &span->who))
        return 0;
    /* A Slurm pool charges money from the start, which is not followed here. */
    if (resource == RESOURCE_COST && pool_named(scope->site, span->who.pool)->is_slurm)
        return 0;
    return per_hour(&span->amounts, resource) * (double)us /
           (resource == RESOURCE_COST ? (double)HOUR_US : 1);
}

static double used_between(const struct holders *holders, const struct scope *scope,
                           int64_t since_us, int64_t now_us)
{
    double used = 0;

    for (size_t i = 0; i < holders->span_count; i++)
        used += use_of(scope, &holders->spans[i], since_us);
    for (size_t i = 0; i < holders->count; i++)
        if (holders->items[i].stage == RUNS) {
            const struct span span = open_span(&holders->items[i], now_us);
            used += use_of(scope, &span, since_us);
        }
    return used;
}

/* The core rounds each charge down. */
static double rounding_of(const struct holders *holders, double used)
{
    return 3 * (double)(holders->span_count + holders->count) + used * 1e-9;
}

static bool is_same_class(const struct who *a, const struct who *b)
{
    return a->priority == b->priority && is_same(a->qos, b->qos);
}

/* Close the span of an attempt that ends, gives up its systems or changes its class. */
static void charge(struct holders *holders, const struct holder *before, struct holder *holder,
                   const Wafer__Record *record)
{
    const Wafer__JobState *state = record->job_state;
    int64_t until_us = record->time_us;

    if (!state->n_systems && record->attempt)
        until_us = record->attempt->ended_us;
    else if (state->n_systems && job_used(state)->has_held_us)
        until_us = state->granted_us + job_used(state)->held_us;
    if (before->stage == RUNS &&
        (holder->stage != RUNS || !is_same_class(&before->who, &holder->who))) {
        holders->lacks_usage |= until_us < before->class_us; /* that class was charged too much */
        ARRAY_RESERVE(holders->spans, holders->span_count, holders->span_capacity);
        holders->spans[holders->span_count++] = open_span(before, until_us);
        holder->class_us = holder->stage == RUNS ? until_us : 0;
        holder->last_span = holders->span_count;
    } else if (holder->last_span && !state->n_systems) {
        struct span *span = &holders->spans[holder->last_span - 1];
        holders->lacks_usage |= until_us < span->until_us && before->class_us; /* likewise */
        span->until_us = min_i64(span->until_us, until_us);
    } else if (holder->last_span && !is_same_class(&before->who, &holder->who)) {
        holder->class_us = record->time_us; /* during its last backup */
    }
    if (!state->n_systems)
        holder->last_span = 0;
}

static const char *compare_usage(struct holders *holders, const struct holders_site *site,
                                 const struct core *core, const struct quota_only *only)
{
    const struct quota_rule rule = { .kind = QUOTA_QUEUE, .only = *only };

    for (size_t i = 0; i < site->pool_count; i++)
        for (enum resource resource = 0; resource < RESOURCES; resource++) {
            const struct limit limit = limit_open(MEASURE_USED, resource);
            const struct account_filter filter = { .pool = site->pools[i].name, .only = only };
            struct who who = {};
            name_copy(who.pool, filter.pool);
            double wanted = used_between(holders, &(struct scope){ site, &rule, &limit, &who }, 0,
                                         core->now_us);
            double charged = (double)accounts_use(core, &filter, resource, 0);
            if (fabs(charged - wanted) > rounding_of(holders, wanted))
                return fail(holders,
                            "pool %s is charged %.0f of %s in QOS %s at the levels %#x, not %.0f",
                            filter.pool, charged, resource_key(resource),
                            only->qos.count ? only->qos.items[0] : "any", only->levels, wanted);
        }
    return NULL;
}

const char *holders_check_usage(struct holders *holders, const struct holders_site *site,
                                const struct core *core)
{
    const char *wrong = NULL;

    if (holders->lacks_usage)
        return NULL;
    for (unsigned level = 0; !wrong && level < PRIORITY_LEVELS; level++)
        wrong = compare_usage(holders, site, core, &(struct quota_only){ .levels = 1U << level });
    for (size_t i = 0; !wrong && site->policy && i < site->policy->n_qos; i++)
        wrong = compare_usage(holders, site, core,
                              &(struct quota_only){ .qos = { &site->policy->qos[i]->name, 1 } });
    return wrong ?: compare_usage(holders, site, core, &(struct quota_only){});
}

/* ---- the checks of a record ---- */

static const char *check_grant(struct holders *holders, const struct holders_site *site,
                               const struct holder *holder)
{
    struct amounts wanted;

    if (!find_demand(site, holder, (uint32_t)holder->granted.of[RESOURCE_SYSTEMS], &wanted))
        return NULL;
    if (is_same(pool_named(site, holder->who.pool)->platform, "cpu")) {
        wanted.weight = fmin(wanted.weight, holder->granted.weight); /* its host may have fewer */
        wanted.of[RESOURCE_COST] = cost_of(site, &holder->who, &wanted);
    }
    for (enum resource resource = 0; resource < RESOURCES; resource++) {
        double granted = per_hour(&holder->granted, resource), asked = per_hour(&wanted, resource);
        if (fabs(granted - asked) > (resource == RESOURCE_COST ? 20 + asked * 1e-6 : 1e-9))
            return fail(holders, "the attempt counts %.2f of %s, not %.2f", granted,
                        resource_key(resource), asked);
    }
    return NULL;
}

static unsigned rank_of(const struct quota_rule *rule)
{
    static const unsigned ranks[] = { [QUOTA_PROJECT] = 0, [QUOTA_USER] = 1, [QUOTA_QUEUE] = 2 };

    return ranks[rule->kind] + (is_selective(&rule->only) ? 0 : QUOTA_KINDS);
}

/* A job that has just come to its pool has its own class, or the defaults of that pool. */
static const char *check_class(struct holders *holders, const struct holders_site *site,
                               const struct holder *holder, const struct rule_list *rules)
{
    const struct quota_rule *of_priority = NULL, *of_qos = NULL;
    const Wafer__Qos *named = qos_named(site, holder->asked.qos);
    const Wafer__Qos *qos = qos_named(site, holder->who.qos);
    uint32_t wanted = holder->asked.priority ?: named ? qos_priority(named) : 0;
    int64_t highest = 0;

    for (size_t i = 0; i < rules->count; i++) {
        const struct quota_rule *rule = rules->items[i];
        if (rule->defaults.priority && (!of_priority || rank_of(rule) < rank_of(of_priority)))
            of_priority = rule;
        if (rule->defaults.qos.count && (!of_qos || rank_of(rule) < rank_of(of_qos)))
            of_qos = rule;
        highest = max_i64(highest, rule_limit(rule, MEASURE_EACH, RESOURCE_PRIORITY).least);
    }
    if (named && qos_priority(named) == wanted && qos != named)
        return fail(holders, "the job has the QOS %s, not its own", holder->who.qos);
    if (!wanted && of_qos && !lists(&of_qos->defaults.qos, holder->who.qos))
        return fail(holders, "the QOS %s is no default of pool %s", holder->who.qos,
                    holder->who.pool);
    if (!wanted && of_qos && (!of_priority || rank_of(of_qos) <= rank_of(of_priority)))
        wanted = (uint32_t)max_i64(highest, qos ? qos_priority(qos) : PRIORITY_DEFAULT);
    if (!wanted)
        wanted = (uint32_t)max_i64(highest,
                                   of_priority ? of_priority->defaults.priority : PRIORITY_DEFAULT);
    if (holder->who.priority != wanted)
        return fail(holders, "the job has the priority %u in pool %s, not %u", holder->who.priority,
                    holder->who.pool, wanted);
    return NULL;
}

/* Whether the record must keep this limit, if it adds to what the limit counts. A job keeps its
 * terms when a rule changes. An interruption or an automatic move is never refused for a full
 * queue. */
static bool is_binding(const struct limit *limit, const Wafer__Record *record,
                       const struct holder *before, const struct holder *holder)
{
    bool is_new = record->kind == WAFER__RECORD_KIND__JOB_SUBMITTED;
    bool is_request = record->has_uid && !holder->is_replica && (is_new || before->stage != GONE);

    if (limit_delays(limit))
        return true;
    if (before->is_exact != holder->is_exact && !is_new)
        return false;
    if (limit_is_on_one_job(limit))
        return !holder->is_leaving && (is_request || !(holder->is_old || holder->is_replica));
    return is_request && (is_new || before->stage == holder->stage);
}

/* The amount by which the record exceeds the limit, or 0. */
static double excess_of(const struct holders *holders, const struct scope *scope,
                        const Wafer__Record *record, const struct holder *before,
                        const struct holder *holder)
{
    const struct limit *limit = scope->limit;
    double most = (double)limit->most;

    if (limit->measure == MEASURE_USED) {
        bool enters = holder->stage == RUNS && counts(scope, &holder->who) &&
                      (before->stage != RUNS || !counts(scope, &before->who));
        if (!enters || holders->lacks_usage || !per_hour(&holder->granted, limit->resource))
            return 0;
        double used = used_between(holders, scope, period_begin_us(&limit->period, record->time_us),
                                   record->time_us);
        return used >= most + rounding_of(holders, used) ? used : 0;
    }
    double amount = amount_of(scope, holder);
    if (!exceeds(limit, amount, amount_of(scope, before)) ||
        !is_binding(limit, record, before, holder))
        return 0;
    if (!limit_is_on_one_job(limit))
        amount = total_of(holders, scope,
                          record->kind == WAFER__RECORD_KIND__JOB_UPDATED ? holder : NULL);
    return exceeds(limit, amount, most) ? amount : 0;
}

static const char *check_limits(struct holders *holders, const struct holders_site *site,
                                const struct rule_list *rules, const Wafer__Record *record,
                                const struct holder *before, const struct holder *holder)
{
    static const char *const parties[] = { "user", "project", "queue" };

    for (size_t i = 0; i < rules->count; i++)
        rule_foreach_limit (rules->items[i], limit) {
            const struct scope scope = { site, rules->items[i], limit, &holder->who };
            double amount = limit->resource < RESOURCES && limit->most != NO_LIMIT
                                ? excess_of(holders, &scope, record, before, holder)
                                : 0;
            if (amount)
                return fail(holders, "%s.%s of the %s of job %llu is %.0f, of at most %lld",
                            measure_key(limit->measure), resource_key(limit->resource),
                            parties[scope.rule->kind], (unsigned long long)holder->id, amount,
                            (long long)limit->most);
        }
    return NULL;
}

/* ---- following the records ---- */

static struct holder *holder_of(struct holders *holders, uint64_t job)
{
    if (job >= holders->count) {
        size_t count = job + 1;
        holders->items = memory_resize(holders->items, count, sizeof(*holders->items));
        memset(&holders->items[holders->count], 0,
               (count - holders->count) * sizeof(*holders->items));
        holders->count = count;
    }
    return &holders->items[job];
}

static void read_spec(struct holder *holder, ProtobufCBinaryData packed)
{
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, packed.len, packed.data);
    const Wafer__Program *program = spec->program;
    const Wafer__FallbackSpec *fallback = spec->fallback;
    const Wafer__Size *memory = program          ? program->memory
                                : spec->workload ? spec->workload->host_memory
                                                 : NULL;
    struct asked *asked = &holder->asked;

    *asked = (struct asked){
        .priority = spec->priority ? spec->priority->value : 0,
        .systems = spec->systems ? spec->systems->count : 1,
        .limit_us = spec->limit ? spec->limit->us : 0,
        .is_program = program,
        .is_script = program && (program->batch || program->gpus_per_system),
        .has_fallback_size = fallback && (fallback->systems || fallback->gpus || fallback->keep),
        .cpus = program          ? (program->cpus_per_task ?: 1) * (program->ranks_per_system ?: 1)
                : spec->workload ? spec->workload->cpus
                                 : 0,
        .memory_mib = memory ? (double)(memory->bytes >> 20) : 0,
        .fraction =
            program && program->gpu_fraction ? (double)program->gpu_fraction->micro / 1e6 : 0,
    };
    name_copy(asked->queue, spec->queue);
    name_copy(asked->qos, spec->qos);
    name_copy(asked->fallback, fallback ? fallback->pool : NULL);
    name_copy(holder->who.project, spec->project);
    wafer__job_spec__free_unpacked(spec, NULL);
}

static void read_state(struct holder *holder, const struct holders_site *site,
                       const Wafer__JobState *state)
{
    const Wafer__JobClass *class = state->job_class;
    bool waits =
        state->state == WAFER__JOB__STATE__PENDING || state->state == WAFER__JOB__STATE__HELD;
    struct who *who = &holder->who;

    holder->id = state->id;
    holder->array = state->array_id;
    holder->stage = waits ? WAITS : state->n_systems && !job_used(state)->has_held_us ? RUNS : GONE;
    holder->is_leaving = state->next_queue;
    holder->is_replica = job_used(state)->is_replica;
    who->uid = state->uid;
    who->priority = class ? class->priority : holder->asked.priority ?: PRIORITY_DEFAULT;
    name_copy(who->qos, class && class->qos ? class->qos : implied_qos(site, who->priority));
    name_copy(who->pool, state->queue ?: holder->asked.queue);
    holder->is_exact = find_demand(
        site, holder, state->has_systems_count ? state->systems_count : holder->asked.systems,
        &holder->requested);
    if (holder->stage != RUNS)
        return;
    holder->granted = recorded_demand(state);
    holder->first_system = state->systems[0];
    holder->granted_us = state->granted_us;
}

const char *holders_add(struct holders *holders, const Wafer__Record *record,
                        const struct holders_site *site)
{
    const Wafer__JobState *state = record->job_state;
    bool is_new = record->kind == WAFER__RECORD_KIND__JOB_SUBMITTED;
    uint32_t count = is_new ? record->array_count ?: 1 : 1;
    struct rule_list rules;

    if (record->quota && !record->quota->only)
        note_override(holders, record->quota);
    if (!state)
        return NULL;
    holder_of(holders, state->id + count - 1);
    struct holder *holder = holder_of(holders, state->id), before = *holder;
    if (record->has_spec)
        read_spec(holder, record->spec);
    read_state(holder, site, state);
    for (uint32_t i = 1; i < count; i++)
        holder[i] = *holder;
    holders->lacks_usage |=
        record->kind == WAFER__RECORD_KIND__JOB_ISOLATED && before.stage == RUNS;
    charge(holders, &before, holder, record);
    if (holder->stage == GONE)
        return NULL;

    find_rules(holders, site, &holder->who, &rules);
    const char *wrong = NULL;
    if (record->kind == WAFER__RECORD_KIND__JOB_GRANTED)
        wrong = check_grant(holders, site, holder);
    if (!wrong && site->rules.count && (is_new || !is_same(before.who.pool, holder->who.pool)))
        wrong = check_class(holders, site, holder, &rules);
    return wrong ?: check_limits(holders, site, &rules, record, &before, holder);
}

void holders_note_new_site(struct holders *holders)
{
    for (size_t i = 0; i < holders->count; i++)
        holders->items[i].is_old = holders->items[i].id;
}

void holders_skip(struct holders *holders, uint64_t job)
{
    struct holder *holder = holder_of(holders, job);

    holder->stage = GONE;
    holder->is_old = holders->lacks_usage = true;
}

void holders_done(struct holders *holders)
{
    for (size_t i = 0; i < holders->override_count; i++)
        wafer__quota_state__free_unpacked(holders->overrides[i], NULL);
    free(holders->overrides);
    free(holders->spans);
    free(holders->items);
    *holders = (struct holders){ .items = NULL };
}
