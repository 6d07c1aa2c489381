#include "core/usage/meters.h"

#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/decimal.h"
#include "base/duration.h"
#include "base/later.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "core/governance/users.h"
#include "core/attempt/attempts.h"
#include "core/state/state.h"
#include "core/usage/accounts.h"
#include "core/usage/quotas.h"
#include "core/usage/storage.h"

/* ---- reading ---- */

static int64_t saturate(__int128 value)
{
    return value > INT64_MAX ? INT64_MAX : (int64_t)value;
}

static int64_t used_since(const struct core *core, const struct quota_scope *scope,
                          const struct limit *limit, int64_t since_us)
{
    const struct account_filter filter = {
        .project = scope->kind == QUOTA_PROJECT ? scope->name : NULL,
        .pool = scope->kind == QUOTA_QUEUE ? scope->name : NULL,
        .of_user = scope->kind == QUOTA_USER,
        .uid = scope->uid,
        .pools = limit_follows_pools(limit) ? &scope->rule->pools : NULL,
        .only = &scope->rule->only,
    };

    return saturate(accounts_use(core, &filter, limit->resource, since_us));
}

int64_t meter_reading(const struct core *core, const struct quota_scope *scope,
                      const struct limit *limit)
{
    if (limit->measure == MEASURE_STORED)
        return storage_used(core, scope);
    return used_since(core, scope, limit, period_begin_us(&limit->period, core->now_us));
}

bool meter_is_spent(const struct core *core, const struct quota_scope *scope,
                    const struct limit *limit)
{
    if (limit->measure == MEASURE_STORED)
        return storage_is_spent(core, scope);
    const struct quota *quota = quota_find(core, scope, limit);
    if (quota && quota->meter.due_us > core->now_us)
        return quota->meter.is_spent;
    return meter_reading(core, scope, limit) >= limit->most;
}

/* The earliest time at which `left` can be used up. */
static int64_t used_up_us(const struct meter *meter, int64_t left)
{
    if (left <= 0 || left == NO_LIMIT || !meter->rate)
        return INT64_MAX; /* it is known, or does not come nearer */
    return later_us(meter->read_us,
                    saturate(((__int128)left * HOUR_US + meter->rate - 1) / meter->rate));
}

/* When it could be at something else than when it was read. */
static void plan(struct core *core, struct quota *quota)
{
    struct meter *meter = &quota->meter;
    int64_t bound_us = min_i64(used_up_us(meter, meter->left), used_up_us(meter, meter->soft_left));

    meter->due_us =
        max_i64(min_i64(meter->read_us / DAY_US * DAY_US + DAY_US, bound_us), meter->read_us + 1);
    core->meters_due_us = min_i64(core->meters_due_us, meter->due_us);
}

static int64_t left_of(int64_t bound, int64_t used)
{
    return bound == NO_LIMIT ? NO_LIMIT : bound - used;
}

static void read_meter(struct core *core, struct quota *quota)
{
    const struct limit *limit = quota->limit;
    int64_t used = meter_reading(core, &quota->scope, limit);

    quota->meter = (struct meter){
        .is_spent = limit->measure == MEASURE_STORED ? storage_is_spent(core, &quota->scope)
                                                     : used >= limit->most,
        .is_soft = used >= limit->warn,
        .read_us = core->now_us,
        .left = left_of(limit->most, used),
        .soft_left = left_of(limit->warn, used),
        .rate = quota->rate,
    };
    plan(core, quota);
}

void meter_begin(struct core *core, struct quota *quota)
{
    quota->meter = (struct meter){ .due_us = INT64_MIN };
    if (!limit_is_metered(quota->limit))
        return;
    if (list_is_empty(&quota->meter_link))
        list_push_tail(&core->meters, &quota->meter_link);
    core->meters_due_us = INT64_MIN;
}

void meter_follow(struct core *core, struct quota *quota)
{
    if (quota->meter.due_us == INT64_MIN || quota->rate <= quota->meter.rate)
        return;
    quota->meter.rate = quota->rate;
    plan(core, quota);
}

void meter_lower(struct core *core, struct quota *quota)
{
    if (quota->meter.is_spent || quota->meter.is_soft)
        quota->meter.due_us = core->meters_due_us = INT64_MIN;
}

int64_t meters_next(const struct core *core)
{
    return core->meters_due_us;
}

struct meter_opening meter_opening(const struct core *core, const struct quota *quota)
{
    const struct period *period = &quota->limit->period;
    int64_t renewal_us = period_renewal_us(period, core->now_us), most = quota->limit->most;

    if (!quota->meter.is_spent)
        return METER_OPEN;
    if (period_is_allocation(period))
        return (struct meter_opening){ renewal_us && most ? renewal_us : INT64_MAX,
                                       renewal_us ? most : 0 };
    /* Storage has no days, because it does not come back with time. */
    for (int64_t day = 1; day <= period->days; day++) {
        int64_t us = (core->now_us / DAY_US + day) * DAY_US;
        int64_t left =
            most - used_since(core, &quota->scope, quota->limit, period_begin_us(period, us));
        if (left > 0)
            return (struct meter_opening){ us, left };
    }
    return (struct meter_opening){ INT64_MAX, 0 };
}

void meter_opening_use(struct meter_opening *opening, int64_t rate, int64_t span_us)
{
    if (opening->left != NO_LIMIT)
        opening->left -= min_i64(opening->left, saturate((__int128)rate * span_us / HOUR_US));
}

/* ---- what quotas are at ---- */

static struct quota_level *find_level(const struct core *core, enum quota_kind kind, uid_t uid,
                                      const char *name, const char *only)
{
    for (size_t i = 0; i < core->level_count; i++) {
        struct quota_level *level = &core->levels[i];
        bool is_same_owner = level->state.kind == (Wafer__Quota__Kind)kind &&
                             level->state.uid == uid &&
                             (kind == QUOTA_USER || strcmp(level->state.name, name) == 0);
        if (is_same_owner && strcmp(level->state.only ?: "", only ?: "") == 0)
            return level;
    }
    return NULL;
}

const Wafer__QuotaRule *quota_set_by_hand(const struct core *core, enum quota_kind kind, uid_t uid,
                                          const char *name)
{
    const struct quota_level *level = find_level(core, kind, uid, name, NULL);

    return level && level->state.set_serial == core->quota_serial ? level->state.set : NULL;
}

size_t quotas_set_by_hand(const struct core *core)
{
    size_t count = 0;

    for (size_t i = 0; i < core->level_count; i++)
        count += core->levels[i].state.set != NULL;
    return count;
}

Wafer__QuotaState quota_state(const struct core *core, enum quota_kind kind, uid_t uid,
                              const char *name, const char *only)
{
    const struct quota_level *level = find_level(core, kind, uid, name, only);
    Wafer__QuotaState state = WAFER__QUOTA_STATE__INIT;

    if (level)
        return level->state;
    state.kind = (Wafer__Quota__Kind)kind;
    if (kind == QUOTA_USER)
        SET(&state, uid, uid);
    state.name = (char *)name;
    state.only = (char *)only;
    state.level = WAFER__QUOTA_STATE__LEVEL__WITHIN;
    return state;
}

void quota_level_done(struct quota_level *level)
{
    free(level->state.name);
    free(level->state.only);
    if (level->state.set)
        wafer__quota_rule__free_unpacked(level->state.set, NULL);
}

void quota_state_change(struct core *core, const Wafer__QuotaState *next)
{
    struct quota_level *level =
        find_level(core, (enum quota_kind)next->kind, next->uid, next->name, next->only);

    if (next->level == WAFER__QUOTA_STATE__LEVEL__WITHIN && !next->set) { /* nothing to keep */
        if (!level)
            return;
        hash_replace(core, &level->hash, NULL);
        quota_level_done(level);
        *level = core->levels[--core->level_count];
        return;
    }
    if (!level) {
        ARRAY_RESERVE(core->levels, core->level_count, core->level_capacity);
        level = &core->levels[core->level_count++];
        *level = (struct quota_level){ .state = *next };
        level->state.name = text_copy(next->name);
        level->state.only = text_copy(next->only);
        level->state.set = NULL;
    }
    Wafer__QuotaRule *before = level->state.set;
    level->state.level = next->level;
    level->state.set = next->set ? MESSAGE_COPY(next->set) : NULL;
    level->state.has_set_serial = next->has_set_serial;
    level->state.set_serial = next->set_serial;
    if (before)
        wafer__quota_rule__free_unpacked(before, NULL);
    hash_replace(core, &level->hash, &level->state.base);
}

static Wafer__QuotaState__Level level_of(const struct quota *quota)
{
    return quota->meter.is_spent  ? WAFER__QUOTA_STATE__LEVEL__SPENT
           : quota->meter.is_soft ? WAFER__QUOTA_STATE__LEVEL__SOFT
                                  : WAFER__QUOTA_STATE__LEVEL__WITHIN;
}

static char *subject(const struct core *core, enum quota_kind kind, uid_t uid, const char *name,
                     const char *only)
{
    owned(free) char *party = kind == QUOTA_USER      ? user_text(core, uid)
                              : kind == QUOTA_PROJECT ? text_format("project %s", name)
                                                      : text_format("queue %s", name);

    return text_format("%s%s", party, only ?: "");
}

static char *subject_of(const struct core *core, const struct quota_scope *scope)
{
    return subject(core, scope->kind, scope->uid, scope->name, scope->rule->only.text);
}

static char *period_text(const struct period *period, int64_t now_us)
{
    owned(free) char *date = period_date_text(period_begin_us(period, now_us));

    if (period_has_date(period, now_us))
        return text_format("since %s", date);
    return text_format("in %u day%s", period->days, period->days == 1 ? "" : "s");
}

char *meter_text(const struct core *core, const struct quota_scope *scope, const struct limit *limit)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    int64_t used = meter_reading(core, scope, limit);
    bool is_cost = limit->resource == RESOURCE_COST;

    if (limit->measure == MEASURE_STORED) {
        owned(free) char *stored = quota_use_text(core, limit, used);
        return text_format("%s are used", stored);
    }
    owned(free) char *period = period_text(&limit->period, core->now_us);
    bool is_spent = used >= limit->most;
    buffer_append_text(&text,
                       limit_amount_text(limit, is_spent && !is_cost ? used - used % HOUR_US : used).text);
    if (limit->most != NO_LIMIT)
        buffer_format(&text, " of %s", limit_amount_text(limit, limit->most).text);
    buffer_format(&text, " %s %s %s", limit_unit_text(limit, core->pools[0].currency).text,
                  is_cost ? "spent" : "used", period);
    if (!is_spent && limit->warn != NO_LIMIT)
        buffer_format(&text, ", with a warning threshold of %s",
                      limit_amount_text(limit, limit->warn).text);
    return buffer_text(&text);
}

static void record_level(struct core *core, Wafer__QuotaState *next, const char *what)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    owned(free) char *whose = subject(core, (enum quota_kind)next->kind, next->uid, next->name, next->only);
    owned(free) char *text = text_format("%s: %s", whose, what);

    record.kind = WAFER__RECORD_KIND__QUOTA_CHANGED;
    record.quota = next;
    record.text = text;
    core_record(core, &record);
}

/* The level of a scope is the highest of its quotas, of which this is the first. */
static void tell(struct core *core, const struct quota *first)
{
    const struct quota_scope *scope = &first->scope;
    const struct quota *worst = first;

    for (const struct quota *quota = first; quota && quota->scope.rule == scope->rule;
         quota = quota->next)
        worst = level_of(quota) > level_of(worst) ? quota : worst;
    Wafer__QuotaState next =
        quota_state(core, scope->kind, scope->uid, scope->name, scope->rule->only.text);
    if (next.level == level_of(worst))
        return;
    next.level = level_of(worst);
    owned(free) char *what =
        next.level ? meter_text(core, scope, worst->limit) : text_copy("within its quota again");
    record_level(core, &next, what);
}

/* What was set by hand goes with the file that it was set beside. */
static void forget_sets(struct core *core)
{
    for (size_t i = core->level_count; i-- > 0;) {
        Wafer__QuotaState next = core->levels[i].state;
        if (!next.set || next.set_serial == core->quota_serial)
            continue;
        next.set = NULL;
        next.has_set_serial = false;
        record_level(core, &next, "override cleared by the new scheduling.yaml");
    }
}

/* The metered limits of a rule come first. */
static bool is_metered(const struct quota_rule *rule)
{
    return rule->limit_count && limit_is_metered(rule->limits);
}

static bool has_metered_rule(const struct core *core, const Wafer__QuotaState *state)
{
    enum quota_kind kind = (enum quota_kind)state->kind;
    struct quota_walk walk = quota_selective_rules(core, kind, state->uid, state->name);

    if (kind == QUOTA_QUEUE && !core_pool(core, state->name))
        return false;
    if (!state->only)
        return is_metered(quota_plain_scope(core, kind, state->uid, state->name).rule);
    for (const struct quota_rule *rule; (rule = quota_walk_next(&walk));)
        if (strcmp(rule->only.text, state->only) == 0)
            return is_metered(rule);
    return false;
}

/* What rules that are gone have left behind. */
static void forget_levels(struct core *core)
{
    for (size_t i = core->level_count; i-- > 0;) {
        Wafer__QuotaState next = core->levels[i].state;
        if (next.level == WAFER__QUOTA_STATE__LEVEL__WITHIN || has_metered_rule(core, &next))
            continue;
        next.level = WAFER__QUOTA_STATE__LEVEL__WITHIN;
        record_level(core, &next, "the quota was removed");
    }
}

void meters_read(struct core *core)
{
    owned(free) const struct quota **read = NULL;
    size_t count = 0, capacity = 0;

    if (core->now_us < core->meters_due_us || core->journal_full)
        return; /* with a full journal nothing starts */
    core->meters_due_us = INT64_MAX;
    list_foreach (&core->meters, link) {
        struct quota *quota = CONTAINER_OF(link, struct quota, meter_link);
        if (quota->meter.due_us > core->now_us) {
            core->meters_due_us = min_i64(core->meters_due_us, quota->meter.due_us);
            continue;
        }
        bool was_spent = quota->meter.is_spent;
        read_meter(core, quota);
        if (quota->meter.is_spent != was_spent)
            quota_reopen(core, quota);
        /* for meters_enforce() */
        core->pass_wanted |= quota->meter.is_spent && !was_spent && quota->running;
        ARRAY_RESERVE(read, count, capacity);
        read[count++] = quota;
    }
    for (size_t i = 0; i < count; i++)
        tell(core, quota_find(core, &read[i]->scope, read[i]->scope.rule->limits));
    forget_sets(core);
    forget_levels(core);
}

/* The spent quota that the running job is adding to, or NULL. */
static const struct quota *overrun_by(const struct job *job)
{
    job_foreach_limiting_quota (job, quota)
        if (quota->meter.is_spent && (quota->limit->measure == MEASURE_STORED
                                          ? storage_stops(job)
                                          : quota_rate(quota, job) > 0))
            return quota;
    return NULL;
}

static void enforce_on(struct core *core, const struct host *host)
{
    list_foreach (&host->systems, link)
        system_foreach_job (CONTAINER_OF(link, struct system, host_link), job) {
            if (job->state.state == WAFER__JOB__STATE__STOPPING)
                continue;
            const struct quota *quota = overrun_by(job);
            if (!quota)
                continue;
            enum resource resource = quota->limit->resource;
            owned(free) char *whose = subject_of(core, &quota->scope);
            owned(free) char *text =
                resource == RESOURCE_COST      ? text_format("%s reached its hard budget", whose)
                : resource == RESOURCE_STORAGE ? text_format("%s reached its storage quota", whose)
                                               : text_format("%s reached its limit of %s", whose,
                                                             limit_unit_text(quota->limit, "").text);
            attempt_stop(core, job, WAFER__CAUSE__BUDGET, false, job_grace_us(job), text, NULL);
        }
}

void meters_enforce(struct core *core)
{
    bool any = false;

    list_foreach (&core->meters, link) {
        const struct quota *quota = CONTAINER_OF(link, struct quota, meter_link);
        any |= quota->meter.is_spent && quota->running;
    }
    /* After a restart, wait for each host's report: its jobs may have ended long ago. */
    for (size_t i = 0; any && i < core->host_count; i++)
        if (!core->hosts[i]->unheard)
            enforce_on(core, core->hosts[i]);
}

/* ---- telling who hands a job in ---- */

/* A warning if the need exceeds what is left of the limit; otherwise NULL. */
static char *overrun_text(const struct core *core, const struct quota_scope *scope,
                          const struct limit *limit, int64_t need)
{
    int64_t left = need ? left_of(limit->most, meter_reading(core, scope, limit)) : 0;

    if (need <= left || !need || (left <= 0 && limit->warn != NO_LIMIT))
        return NULL; /* in the last case, meter_warning() says so */
    owned(free) char *need_text = hundredths_text(limit_micro(limit, need));
    owned(free) char *left_text = hundredths_text(limit_micro(limit, max_i64(left, 0)));
    owned(free) char *whose = subject_of(core, scope);
    return text_format("the job may use up to %s %s, but %s has %s left; running jobs are stopped "
                       "when that is spent",
                       need_text, limit_unit_text(limit, core->pools[0].currency).text, whose,
                       left_text);
}

static char *full_storage_text(const struct core *core, const struct quota_scope *scope)
{
    if (!storage_is_spent(core, scope))
        return NULL;
    owned(free) char *whose = subject_of(core, scope), *used = storage_text(core, scope);
    return text_format("%s has used %s, so the job waits; free storage with "
                       "'wafer ckpt prune --all ID'",
                       whose, used);
}

char *meter_overrun_warning(const struct core *core, const struct quota_party *party,
                            const struct job_terms *terms, const struct demand *demand,
                            uint64_t job_count)
{
    party_foreach_scope (core, party, each)
        scope_foreach_limit (&each.scope, party->pool, limit) {
            char *warning = NULL;
            if (limit->measure == MEASURE_STORED) {
                warning = full_storage_text(core, &each.scope);
            } else if (limit->measure == MEASURE_USED) {
                int64_t need = demand_use(demand, limit->resource, terms->limit_us);
                if (limit->resource == RESOURCE_COST && terms->max_cost_micro)
                    need = min_i64(need, terms->max_cost_micro);
                warning = overrun_text(core, &each.scope, limit, saturate((__int128)need * job_count));
            }
            if (warning)
                return warning;
        }
    return NULL;
}

char *meter_warning(const struct core *core, const struct job *job)
{
    job_foreach_limiting_quota (job, quota) {
        if (!quota->meter.is_soft)
            continue;
        owned(free) char *whose = subject_of(core, &quota->scope);
        owned(free) char *what = meter_text(core, &quota->scope, quota->limit);
        return text_format("%s: %s", whose, what);
    }
    return NULL;
}
