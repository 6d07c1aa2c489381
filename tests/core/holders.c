#include "holders.h"

#include <stdlib.h>
#include <string.h>

#include "base/duration.h"
#include "base/map.h"
#include "base/memory.h"

#define NAME_BYTES 32

struct holder {
    uint32_t uid, systems, first_system, priority, own_priority;
    int64_t granted_us, used_us; /* of its systems; earlier attempts */
    char project[NAME_BYTES], queue[NAME_BYTES];
};

static void name_copy(char to[static NAME_BYTES], const char *from)
{
    strncpy(to, from ? from : "", NAME_BYTES - 1);
}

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

static void read_spec(struct holders *holders, const Wafer__Record *record)
{
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, record->spec.len, record->spec.data);
    uint32_t count = record->has_array_count ? record->array_count : 1;

    for (uint32_t i = 0; i < count; i++) {
        struct holder *holder = holder_of(holders, record->job_state->id + i);
        holder->own_priority = spec->priority ? spec->priority->value : PRIORITY_DEFAULT;
        name_copy(holder->project, spec->project);
        name_copy(holder->queue, spec->queue ? spec->queue : "wafer");
    }
    wafer__job_spec__free_unpacked(spec, NULL);
}

static bool is_counted(const struct holder *holder, const struct holder *like, enum quota_kind kind)
{
    switch (kind) {
    case QUOTA_USER: return holder->uid == like->uid;
    case QUOTA_PROJECT: return *like->project && strcmp(holder->project, like->project) == 0;
    default: return strcmp(holder->queue, like->queue) == 0;
    }
}

static bool is_named(const struct quota_rule *rule, const struct holder *holder)
{
    return rule->kind == QUOTA_USER      ? rule->uid == holder->uid
           : rule->kind == QUOTA_PROJECT ? strcmp(rule->name, holder->project) == 0
                                         : strcmp(rule->name, holder->queue) == 0;
}

/* What somebody sets holds in place of what the file says, until he lets that hold again. */
static void set_by_hand(struct holders *holders, const Wafer__QuotaState *state)
{
    struct quota_rule rule = { .kind = (enum quota_kind)state->kind, .uid = state->uid };
    size_t i = 0;

    while (i < holders->rule_count &&
           (holders->rules[i].kind != rule.kind || holders->rules[i].uid != rule.uid ||
            strcmp(holders->rules[i].name, state->name ? state->name : "") != 0))
        i++;
    if (i < holders->rule_count) {
        free((char *)holders->rules[i].name);
        holders->rules[i] = holders->rules[--holders->rule_count];
    }
    if (!state->set)
        return;
    rule.name = text_copy(state->name ? state->name : "");
    if (state->set->has_systems)
        rule_limit_get(&rule, MEASURE_HELD, RESOURCE_SYSTEMS)->most = state->set->systems;
    if (state->set->system_hours)
        rule_limit_get(&rule, MEASURE_USED, RESOURCE_SYSTEMS)->most = state->set->system_hours->max * HOUR_US;
    ARRAY_RESERVE(holders->rules, holders->rule_count, holders->rule_capacity);
    holders->rules[holders->rule_count++] = rule;
}

static bool is_selective(const struct quota_rule *limits)
{
    return limits->only.levels || limits->only.pools.count;
}

/* Those of the plain quota; NULL: none. */
static const struct quota_rule *limits_of(const struct holders *holders,
                                            const struct quota_rules *rules,
                                            const struct holder *holder, enum quota_kind kind)
{
    const struct quota_rule *found = NULL;

    for (size_t i = 0; i < holders->rule_count; i++)
        if (holders->rules[i].kind == kind && is_named(&holders->rules[i], holder))
            return &holders->rules[i];
    for (size_t i = 0; i < rules->count; i++) {
        const struct quota_rule *rule = &rules->items[i];
        if (is_selective(rule))
            continue;
        if (rule->kind == kind && !rule->every && is_named(rule, holder))
            return rule;
        if (rule->kind == kind && rule->every)
            found = rule;
    }
    return found;
}

/* Whether an earlier job of the same quota shares the holder's GPU, which counts only once. */
static bool shares_gpu(const struct holders *holders, const struct holder *holder,
                       enum quota_kind kind)
{
    for (const struct holder *other = holders->items; holder->systems && other < holder; other++)
        if (other->systems && other->first_system == holder->first_system &&
            is_counted(other, holder, kind))
            return true;
    return false;
}

/* Of the first day, which is in all windows until it is over. */
static void add(const struct holders *holders, const struct holder *holder, enum quota_kind kind,
                int64_t now_us, uint64_t *systems, int64_t *used_us)
{
    *systems += shares_gpu(holders, holder, kind) ? 0 : holder->systems;
    *used_us += holder->used_us + holder->systems * (now_us - holder->granted_us);
}

/* A scenario's selector has at most one pool. */
static const char *only_pool(const struct quota_rule *limits)
{
    return limits->only.pools.count ? limits->only.pools.items[0] : "";
}

static bool is_selected(const struct quota_rule *limits, const struct holder *holder)
{
    return (!limits->only.levels || limits->only.levels >> holder->priority / 100 & 1) &&
           (!*only_pool(limits) || strcmp(only_pool(limits), holder->queue) == 0);
}

static bool applies(const struct quota_rules *rules, const struct quota_rule *rule,
                    const struct holder *holder)
{
    for (const struct quota_rule *other = rules->items; other < rules->items + rules->count; other++)
        if (other->kind == rule->kind && !other->every && is_named(other, holder) &&
            other->only.levels == rule->only.levels &&
            strcmp(only_pool(other), only_pool(rule)) == 0)
            return other == rule;
    return rule->every;
}

/* Whether the running jobs exceed `running`, or the `systems` of a selective rule. */
static bool exceeds(const struct holders *holders, const struct quota_rule *rule,
                    const struct holder *holder)
{
    struct map seen = MAP_EMPTY;
    uint32_t jobs = 0, systems = 0;

    for (struct holder *other = holders->items; other < holders->items + holders->count; other++) {
        if (!other->systems || !is_counted(other, holder, rule->kind) || !is_selected(rule, other))
            continue;
        jobs++;
        systems += map_get(&seen, other->first_system) ? 0 : other->systems;
        map_put(&seen, other->first_system, other);
    }
    map_done(&seen);
    return jobs > rule_limit(rule, MEASURE_HELD, RESOURCE_JOBS).most || (is_selective(rule) && systems > rule_limit(rule, MEASURE_HELD, RESOURCE_SYSTEMS).most);
}

const char *holders_add(struct holders *holders, const Wafer__Record *record,
                        const struct quota_rules *rules)
{
    static const char *const whose[] = { "its user", "its project", "its queue" };
    const Wafer__JobState *state = record->job_state;

    if (record->quota && !record->quota->only)
        set_by_hand(holders, record->quota);
    const struct holder before = state ? *holder_of(holders, state->id) : (struct holder){ 0 };
    if (record->has_spec && state)
        read_spec(holders, record);
    if (!state)
        return NULL;
    struct holder *holder = holder_of(holders, state->id);
    holder->uid = state->uid;
    holder->priority = state->job_class ? state->job_class->priority : holder->own_priority;
    int64_t until_us = record->attempt ? record->attempt->ended_us : record->time_us;
    if (!state->n_systems)
        holder->used_us += holder->systems * (until_us - holder->granted_us);
    holder->systems = (uint32_t)state->n_systems;
    holder->first_system = state->n_systems ? state->systems[0] : 0;
    if (record->kind == WAFER__RECORD_KIND__JOB_GRANTED)
        holder->granted_us = record->time_us;
    if (state->queue)
        name_copy(holder->queue, state->queue);
    for (size_t i = 0; holder->systems && i < rules->count; i++) {
        const struct quota_rule *rule = &rules->items[i];
        bool enters = record->kind == WAFER__RECORD_KIND__JOB_GRANTED ||
                      (holder->priority != before.priority && !is_selected(rule, &before));
        if (enters && is_selected(rule, holder) && applies(rules, rule, holder) &&
            exceeds(holders, rule, holder))
            return whose[rule->kind];
    }
    if (record->kind != WAFER__RECORD_KIND__JOB_GRANTED)
        return NULL;
    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        uint64_t used = 0;
        const struct quota_rule *limits =
            limits_of(holders, rules, holder, (enum quota_kind)kind);
        int64_t used_us = 0;
        if (!limits || !names_allow(&limits->pools, holder->queue))
            continue;
        for (size_t i = 0; i < holders->count; i++)
            if (is_counted(&holders->items[i], holder, (enum quota_kind)kind) &&
                names_allow(&limits->pools, holders->items[i].queue))
                add(holders, &holders->items[i], (enum quota_kind)kind, record->time_us, &used,
                    &used_us);
        if ((kind != QUOTA_PROJECT || *holder->project) &&
            ((int64_t)used > rule_limit(limits, MEASURE_HELD, RESOURCE_SYSTEMS).most ||
             (record->time_us < DAY_US && used_us >= rule_limit(limits, MEASURE_USED, RESOURCE_SYSTEMS).most)))
            return whose[kind];
    }
    return NULL;
}

void holders_done(struct holders *holders)
{
    for (size_t i = 0; i < holders->rule_count; i++)
        free((char *)holders->rules[i].name);
    free(holders->rules);
    free(holders->items);
    *holders = (struct holders){ .items = NULL };
}
