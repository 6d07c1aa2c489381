#include "core/usage/meters.h"

#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/decimal.h"
#include "base/duration.h"
#include "base/later.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "core/governance/users.h"
#include "core/attempt/attempts.h"
#include "core/state/state.h"
#include "core/usage/accounts.h"
#include "core/usage/quotas.h"
#include "core/usage/storage.h"

/* ---- reading ---- */

static bool is_metered(const struct quota_limits *limits)
{
    return limits->system_us != INT64_MAX || limits->budget_micro != INT64_MAX ||
           limits->warn_micro != INT64_MAX || limits->storage_bytes;
}

static int64_t today_us(const struct core *core)
{
    return core->now_us / DAY_US * DAY_US;
}

static int64_t window_begin_us(uint32_t days, int64_t us)
{
    return us - ((int64_t)days - 1) * DAY_US;
}

/* The use in the window that ends with the day of `us`. With a currency it is for the
 * budget, which ignores `pools`. */
static struct account_sum sum_of(const struct core *core, const struct quota *quota,
                                 const char *currency, int64_t us)
{
    const struct account_filter filter = {
        .project = quota->kind == QUOTA_PROJECT ? quota->name : NULL,
        .pool = quota->kind == QUOTA_QUEUE ? quota->name : NULL,
        .of_user = quota->kind == QUOTA_USER,
        .uid = quota->uid,
        /* All costs are in the site's currency, also those of pools that were removed. */
        .currency = currency && strcmp(currency, core->pools[0].currency) != 0 ? currency : NULL,
        .pools_of = currency ? NULL : &quota->limits,
        .only = &quota->limits.only,
    };

    return accounts_sum(core, &filter,
                        currency ? window_begin_us(quota->limits.budget_days, us)
                                 : quota_hours_begin_us(&quota->limits, us));
}

static int64_t saturate(__int128 value)
{
    return value > INT64_MAX ? INT64_MAX : (int64_t)value;
}

struct meter_reading meter_reading(const struct core *core, const struct quota *quota)
{
    const struct quota_limits *limits = &quota->limits;
    struct meter_reading reading = { 0, 0 };

    if (limits->system_us != INT64_MAX)
        reading.system_us =
            saturate(sum_of(core, quota, NULL, core->now_us).system_us);
    if (limits->currency)
        reading.cost_micro = saturate(
            sum_of(core, quota, limits->currency, core->now_us).cost_micro);
    return reading;
}

bool meter_is_spent(const struct core *core, const struct quota *quota)
{
    const struct meter_reading used = meter_reading(core, quota);

    return used.system_us >= quota->limits.system_us || used.cost_micro >= quota->limits.budget_micro;
}

/* Nothing can be left over no earlier than this, at the most that is used in a microsecond or an
 * hour. */
static int64_t used_up_us(const struct meter *meter, int64_t left, __int128 rate, int64_t span_us)
{
    if (left <= 0 || left == INT64_MAX || !rate)
        return INT64_MAX; /* it is known, or does not come nearer */
    return later_us(meter->read_us, saturate(((__int128)left * span_us + rate - 1) / rate));
}

/* When it could be at something else than when it was read. */
static void plan(struct core *core, struct quota *quota)
{
    struct meter *meter = &quota->meter;
    int64_t dues_us[] = {
        used_up_us(meter, meter->hours_left_us, meter->weight_micro, WEIGHT_ONE),
        used_up_us(meter, meter->soft_left_micro, meter->cost_micro, HOUR_US),
        used_up_us(meter, meter->hard_left_micro, meter->cost_micro, HOUR_US),
    };

    meter->due_us = meter->read_us / DAY_US * DAY_US + DAY_US;
    for (size_t i = 0; i < ELEMENTS(dues_us); i++)
        if (dues_us[i] < meter->due_us)
            meter->due_us = dues_us[i];
    if (meter->due_us <= meter->read_us)
        meter->due_us = meter->read_us + 1;
    if (meter->due_us < core->meters_due_us)
        core->meters_due_us = meter->due_us;
}

static int64_t left_of(int64_t limit, int64_t used)
{
    return limit == INT64_MAX ? INT64_MAX : limit - used;
}

static void read_meter(struct core *core, struct quota *quota)
{
    const struct quota_limits *limits = &quota->limits;
    const struct meter_reading reading = meter_reading(core, quota);
    struct meter *meter = &quota->meter;

    *meter = (struct meter){
        .read_us = core->now_us,
        .hours_left_us = left_of(limits->system_us, reading.system_us),
        .soft_left_micro = left_of(limits->warn_micro, reading.cost_micro),
        .hard_left_micro = left_of(limits->budget_micro, reading.cost_micro),
        .weight_micro = quota->weight_micro,
        .cost_micro = quota->cost_micro,
    };
    meter->spent = storage_is_spent(core, quota) ? METER_STORAGE
                   : meter->hard_left_micro <= 0 ? METER_BUDGET
                   : meter->hours_left_us <= 0   ? METER_HOURS
                                                 : METER_LEFT;
    meter->is_soft = meter->soft_left_micro <= 0;
    plan(core, quota);
}

void meter_begin(struct core *core, struct quota *quota)
{
    quota->meter = (struct meter){ .due_us = INT64_MIN };
    if (!is_metered(&quota->limits))
        return;
    if (list_is_empty(&quota->meter_link))
        list_push_tail(&core->meters, &quota->meter_link);
    core->meters_due_us = INT64_MIN;
}

void meter_end(struct quota *quota)
{
    quota->meter = (struct meter){ .due_us = INT64_MIN };
    list_remove(&quota->meter_link);
}

void meter_follow(struct core *core, struct quota *quota)
{
    struct meter *meter = &quota->meter;

    if (list_is_empty(&quota->meter_link) || meter->due_us == INT64_MIN ||
        (quota->weight_micro <= meter->weight_micro && quota->cost_micro <= meter->cost_micro))
        return;
    if (quota->weight_micro > meter->weight_micro)
        meter->weight_micro = quota->weight_micro;
    if (quota->cost_micro > meter->cost_micro)
        meter->cost_micro = quota->cost_micro;
    plan(core, quota);
}

void meter_lower(struct core *core, struct quota *quota)
{
    if (list_is_empty(&quota->meter_link) || (!quota->meter.spent && !quota->meter.is_soft))
        return;
    quota->meter.due_us = core->meters_due_us = INT64_MIN;
}

int64_t meters_next(const struct core *core)
{
    return core->meters_due_us;
}

static int64_t left_then(int64_t limit, __int128 used)
{
    return limit == INT64_MAX ? INT64_MAX : saturate(limit - used);
}

struct meter_opening meter_opening(const struct core *core, const struct quota *quota)
{
    const struct quota_limits *limits = &quota->limits;
    uint32_t days =
        limits->system_days > limits->budget_days ? limits->system_days : limits->budget_days;

    if (!quota->meter.spent)
        return METER_OPEN;
    /* Storage does not come back with time. */
    for (uint32_t day = 1; day <= days && quota->meter.spent != METER_STORAGE; day++) {
        int64_t us = today_us(core) + (int64_t)day * DAY_US;
        bool is_renewed = limits->system_since_us > core->now_us && limits->system_since_us <= us;
        int64_t hours_us = quota_is_allocation(limits) && !is_renewed ? core->now_us : us;
        const struct meter_opening opening = {
            us,
            left_then(limits->system_us,
                      sum_of(core, quota, NULL, hours_us).system_us),
            left_then(limits->budget_micro,
                      sum_of(core, quota, limits->currency, us).cost_micro),
        };
        if (opening.system_us > 0 && opening.cost_micro > 0)
            return opening;
    }
    return (struct meter_opening){ INT64_MAX, 0, 0 };
}

static void use(int64_t *left, __int128 used)
{
    if (*left != INT64_MAX)
        *left = saturate(*left > used ? *left - used : 0);
}

void meter_opening_use(struct meter_opening *opening, uint32_t systems, int64_t span_us,
                       int64_t price_micro)
{
    use(&opening->system_us, (__int128)span_us * systems);
    use(&opening->cost_micro, (__int128)span_us * systems * price_micro / HOUR_US);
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

static Wafer__QuotaState__Level level_of(const struct meter *meter)
{
    return meter->spent     ? WAFER__QUOTA_STATE__LEVEL__SPENT
           : meter->is_soft ? WAFER__QUOTA_STATE__LEVEL__SOFT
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

static char *subject_of(const struct core *core, const struct quota *quota)
{
    return subject(core, quota->kind, quota->uid, quota->name, quota->limits.only.text);
}

static const char *plural(uint32_t count)
{
    return count == 1 ? "" : "s";
}

static void add_money(struct buffer *text, int64_t micro)
{
    owned(free) char *amount = hundredths_text(micro);

    buffer_append_text(text, amount);
}

char *meter_budget_text(const struct core *core, const struct quota *quota)
{
    const struct quota_limits *limits = &quota->limits;
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    add_money(&text, meter_reading(core, quota).cost_micro);
    if (limits->budget_micro != INT64_MAX) {
        buffer_append_text(&text, " of ");
        add_money(&text, limits->budget_micro);
    }
    buffer_format(&text, " %s spent in %u day%s", limits->currency, limits->budget_days,
                  plural(limits->budget_days));
    if (quota->meter.spent != METER_BUDGET && limits->warn_micro != INT64_MAX) {
        buffer_append_text(&text, ", with a warning threshold of ");
        add_money(&text, limits->warn_micro);
    }
    return buffer_text(&text);
}

char *meter_since_text(const struct quota_limits *limits)
{
    char text[TIMESTAMP_TEXT_SIZE];

    timestamp_format(limits->system_since_us, text);
    return limits->system_since_us ? text_copy_length(text, strcspn(text, "T")) : NULL;
}

char *meter_text(const struct core *core, const struct quota *quota)
{
    const struct quota_limits *limits = &quota->limits;

    if (quota->meter.spent == METER_STORAGE) {
        owned(free) char *used = storage_text(core, quota);
        return text_format("%s are used", used);
    }
    if (quota->meter.spent == METER_BUDGET)
        return meter_budget_text(core, quota);
    owned(free) char *since = meter_since_text(limits);
    owned(free) char *period =
        since && quota_hours_begin_us(limits, core->now_us) == limits->system_since_us
            ? text_format("since %s", since)
            : text_format("in %u day%s", limits->system_days, plural(limits->system_days));
    return text_format("%lld of %lld system-hours used %s",
                       (long long)(meter_reading(core, quota).system_us / HOUR_US),
                       (long long)(limits->system_us / HOUR_US), period);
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

/* Once for each change of what it is at. */
static void tell(struct core *core, const struct quota *quota)
{
    Wafer__QuotaState next = quota_state(core, quota->kind, quota->uid, quota->name, quota->limits.only.text);

    if (next.level == level_of(&quota->meter))
        return;
    next.level = level_of(&quota->meter);
    owned(free) char *what = quota->meter.spent     ? meter_text(core, quota)
                             : quota->meter.is_soft ? meter_budget_text(core, quota)
                                                    : text_copy("within its quota again");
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

static bool has_metered_rule(const struct core *core, const Wafer__QuotaState *state)
{
    if (state->only) {
        struct quota_walk walk = quota_selective_rules(core, (enum quota_kind)state->kind, state->uid, state->name);
        for (const struct quota_rule *rule; (rule = quota_walk_next(&walk));)
            if (strcmp(rule->limits.only.text, state->only) == 0)
                return is_metered(&rule->limits);
        return false;
    }
    const struct quota_party party = {
        .uid = state->uid,
        .project = state->kind == WAFER__QUOTA__KIND__PROJECT ? state->name : NULL,
        .pool = state->kind == WAFER__QUOTA__KIND__QUEUE ? core_pool(core, state->name) : NULL,
    };
    struct quota_limits limits[QUOTA_KINDS];
    quotas_limits(core, &party, limits);
    return is_metered(&limits[state->kind]);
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
    if (core->now_us < core->meters_due_us || core->journal_full)
        return; /* with a full journal nothing starts */
    core->meters_due_us = INT64_MAX;
    list_foreach (&core->meters, link) {
        struct quota *quota = CONTAINER_OF(link, struct quota, meter_link);
        if (quota->meter.due_us > core->now_us) {
            plan(core, quota);
            continue;
        }
        enum meter_spent before = quota->meter.spent;
        read_meter(core, quota);
        if (quota->meter.spent != before)
            quota_reopen(core, quota);
        core->pass_wanted |= quota->meter.spent && !before && quota->running; /* meters_enforce() */
        tell(core, quota);
    }
    forget_sets(core);
    forget_levels(core);
}

/* The quota whose hard limit the running job is exceeding, or NULL. */
static const struct quota *overrun_by(const struct core *core, const struct job *job)
{
    job_foreach_quota (job, quota) {
        if (quota->meter.spent &&
            ((quota->meter.spent == METER_STORAGE && storage_stops(job)) ||
             (quota->meter.hours_left_us <= 0 && quota_counts(quota, job)) ||
             (quota->meter.hard_left_micro <= 0 && attempt_price(core, job))))
            return quota;
    }
    return NULL;
}

static void enforce_on(struct core *core, const struct host *host)
{
    list_foreach (&host->systems, link)
        system_foreach_job (CONTAINER_OF(link, struct system, host_link), job) {
            if (job->state.state == WAFER__JOB__STATE__STOPPING)
                continue;
            const struct quota *quota = overrun_by(core, job);
            if (!quota)
                continue;
            owned(free) char *whose = subject_of(core, quota);
            owned(free) char *text =
                text_format("%s reached its %s", whose,
                            quota->meter.spent == METER_BUDGET    ? "hard budget"
                            : quota->meter.spent == METER_STORAGE ? "storage quota"
                                                                  : "limit of system-hours");
            attempt_stop(core, job, WAFER__CAUSE__BUDGET, false, job_grace_us(job), text, NULL);
        }
}

void meters_enforce(struct core *core)
{
    bool any = false;

    list_foreach (&core->meters, link) {
        const struct quota *quota = CONTAINER_OF(link, struct quota, meter_link);
        any |= quota->meter.spent && quota->running;
    }
    /* After a restart, wait for each host's report: its jobs may have ended long ago. */
    for (size_t i = 0; any && i < core->host_count; i++)
        if (!core->hosts[i]->unheard)
            enforce_on(core, core->hosts[i]);
}

/* ---- telling who hands a job in ---- */

static char *warning_of(const struct core *core, const struct quota *quota)
{
    if (!quota->meter.is_soft)
        return NULL;
    owned(free) char *whose = subject_of(core, quota);
    owned(free) char *what = meter_budget_text(core, quota);
    return text_format("%s: %s", whose, what);
}

/* A warning if the need exceeds what is left of the quota; otherwise NULL. */
static char *overrun_text(const struct core *core, const struct quota *quota,
                          const struct meter_reading *need)
{
    const struct quota_limits *limits = &quota->limits;
    const struct meter_reading used = meter_reading(core, quota);
    int64_t needed = need->cost_micro, left = left_of(limits->budget_micro, used.cost_micro);
    const char *unit = limits->currency;

    if (!needed || needed <= left) {
        left = left_of(limits->system_us, used.system_us);
        if (need->system_us <= left)
            return NULL;
        needed = need->system_us / (HOUR_US / SECOND_US); /* millionths of an hour */
        left /= HOUR_US / SECOND_US;
        unit = "system-hours";
    }
    if (left <= 0 && limits->warn_micro != INT64_MAX && unit == limits->currency)
        return NULL; /* meter_warning() says so */
    owned(free) char *needed_text = hundredths_text(needed);
    owned(free) char *left_text = hundredths_text(left > 0 ? left : 0);
    owned(free) char *whose = subject_of(core, quota);
    return text_format("the job may use up to %s %s, but %s has %s left; running jobs are stopped "
                       "when that is spent",
                       needed_text, unit, whose, left_text);
}

static char *full_storage_text(const struct core *core, const struct quota *quota)
{
    if (!storage_is_spent(core, quota))
        return NULL;
    owned(free) char *whose = subject_of(core, quota);
    owned(free) char *used = storage_text(core, quota);
    return text_format("%s has used %s, so the job waits; free storage with "
                       "'wafer ckpt prune --all ID'",
                       whose, used);
}

char *meter_overrun_warning(const struct core *core, const struct quota_party *party,
                            const struct job_terms *terms, uint32_t systems, uint64_t job_count)
{
    int64_t system_us = saturate((__int128)terms->limit_us * systems);
    int64_t cost_micro = saturate((__int128)system_us * party->pool->price_micro / HOUR_US);
    struct quota_terms selected[JOB_RULES_MAX];
    char *warning = NULL;

    if (terms->max_cost_micro && terms->max_cost_micro < cost_micro)
        cost_micro = terms->max_cost_micro;
    const struct meter_reading need = { saturate((__int128)system_us * job_count),
                                        saturate((__int128)cost_micro * job_count) };
    for (size_t i = 0, count = quotas_select(core, party, selected); i < count && !warning; i++) {
        if (!is_metered(&selected[i].limits))
            continue;
        /* A party without jobs has no quota object. */
        const struct quota quota = { .kind = selected[i].kind,
                                     .uid = selected[i].uid,
                                     .limits = selected[i].limits,
                                     .name = (char *)selected[i].name };
        warning = full_storage_text(core, &quota);
        if (!warning && system_us)
            warning = overrun_text(core, &quota, &need);
    }
    return warning;
}

char *meter_warning(const struct core *core, const struct job *job)
{
    job_foreach_quota (job, quota) {
        char *warning = warning_of(core, quota);
        if (warning)
            return warning;
    }
    return NULL;
}
