#include "replay/classes.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/list.h"
#include "base/map.h"
#include "base/memory.h"
#include "replay/trace.h"

/* What one user, project or queue uses under one rule. */
struct use {
    int64_t systems_max, running_max;
    int64_t pending, running, systems;
    uint64_t round;
    int64_t admitted, admitted_systems; /* in that round */
};

struct member {
    struct list link; /* classes->waiting */
    struct schedule_entry *entry;
    struct use **uses; /* ends with NULL */
    uint32_t priority;
    bool is_limited, is_admitted;
};

struct classes {
    const struct class_rules *rules;
    const struct trace *trace;
    struct member *members;               /* one for each job of the trace */
    struct map uses;                      /* by rule and by user, project or queue */
    struct list waiting[PRIORITY_LEVELS]; /* in the order of submission */
    uint64_t round;                       /* counts classes_admit() calls that follow a change */
    bool has_changed;
};

/* ---- names ---- */

int class_names_parse(const char *text, struct class_names *ret, struct diag *diag)
{
    owned(free) char *copy = text_copy(text);

    for (char *rest = copy, *item; (item = strtok_r(rest, ", ", &rest)); ret->count++) {
        char *value = strchr(item, '=');
        if (ret->count == CLASS_NAMES_MAX)
            return diag_fail(diag, -EINVAL, "--priorities: at most %d names", CLASS_NAMES_MAX);
        if (!value || value == item || (size_t)(value - item) >= sizeof(ret->items->name) ||
            priority_parse(value + 1, &ret->items[ret->count].priority, diag) < 0)
            return diag_fail(diag, -EINVAL,
                             "--priorities: '%.80s' is not NAME=PRIORITY, such as debug=p1", item);
        snprintf(ret->items[ret->count].name, sizeof(ret->items->name), "%.*s", (int)(value - item),
                 item);
    }
    return 0;
}

static bool has_class(const struct trace *trace, const struct trace_job *job, const char *name)
{
    char room[TRACE_NUMBER_SIZE];

    return strcmp(trace_name(trace->labels, job->qos, room), name) == 0 ||
           strcmp(trace_name(trace->queues, job->queue, room), name) == 0;
}

uint32_t class_names_priority(const struct class_names *names, const struct trace *trace,
                              const struct trace_job *job)
{
    for (size_t i = 0; i < names->count; i++)
        if (has_class(trace, job, names->items[i].name))
            return names->items[i].priority;
    return 0;
}

int class_names_check(const struct class_names *names, const struct trace *trace, struct diag *diag)
{
    for (size_t i = 0; i < names->count; i++) {
        size_t job = 0;
        while (job < trace->count && !has_class(trace, &trace->jobs[job], names->items[i].name))
            job++;
        if (job == trace->count)
            return diag_fail(diag, -EINVAL,
                             "--priorities: no job of the trace has the QOS or queue '%s'",
                             names->items[i].name);
    }
    return 0;
}

uint32_t classes_user_number(const struct trace *trace, const char *name)
{
    for (size_t i = 0; i < trace->user_count; i++)
        if (strcmp(trace->users[i], name) == 0)
            return (uint32_t)i + 1;
    return UINT32_MAX;
}

void classes_number_users(Wafer__Scheduling *file, const struct trace *trace)
{
    for (size_t i = 0; i < file->n_quotas; i++) {
        Wafer__QuotaRule *rule = file->quotas[i];
        bool names_one_user = !rule->user != !rule->has_uid;
        if (!names_one_user || (rule->has_uid && !trace->user_count))
            continue;
        owned(free) char *name = rule->user ? TAKE(rule->user) : text_format("%u", rule->uid);
        rule->has_uid = true;
        rule->uid = classes_user_number(trace, name);
    }
}

/* ---- rules ---- */

/* A replay knows only a job's systems, time limit and priority, and keeps no usage. A trace has no
 * arrays, grace periods or stored data, so limits on those have no effect. */
static bool can_apply(const struct limit *limit)
{
    if (limit->resource == RESOURCE_SYSTEMS)
        return limit->measure == MEASURE_HELD || limit->measure == MEASURE_EACH;
    if (limit->resource == RESOURCE_JOBS)
        return limit->measure == MEASURE_HELD || limit->measure >= MEASURE_ACTIVE;
    return limit->resource >= RESOURCES || limit->most == NO_LIMIT;
}

void classes_check_rules(const struct class_rules *rules, struct findings *findings)
{
    for (size_t i = 0; i < rules->policy.count; i++) {
        const struct quota_rule *rule = &rules->policy.rules[i];
        owned(free) char *field = text_format("quotas[%zu]", i);
        owned(buffer_done) struct buffer keys = BUFFER_EMPTY;
        if (!names_allow(&rule->only.pools, rules->pool) ||
            (rule->kind == QUOTA_QUEUE && rule->name && strcmp(rule->name, rules->pool) != 0))
            continue;
        if (rule->only.qos.count)
            buffer_append_text(&keys, ", only.qos");
        if (rule->defaults.qos.count)
            buffer_append_text(&keys, ", default.qos");
        rule_foreach_limit (rule, limit)
            if (!can_apply(limit) && rule_limit_has_pool(rule, limit, rules->pool))
                buffer_format(&keys, ", %s.%s", measure_key(limit->measure),
                              resource_key(limit->resource));
        if (keys.length)
            findings_add(
                findings, field,
                "a replay cannot apply %.*s; use 'wafer simulate --trace FILE', or omit --quotas",
                (int)keys.length - 2, (const char *)buffer_data(&keys) + 2);
    }
}

/* ---- submission ---- */

struct classes *classes_new(const struct class_rules *rules, const struct trace *trace)
{
    struct classes *classes = NEW(struct classes);

    classes->rules = rules;
    classes->trace = trace;
    classes->members = memory_new((trace->count + 1) * sizeof(*classes->members));
    for (size_t i = 0; i < PRIORITY_LEVELS; i++)
        list_init(&classes->waiting[i]);
    return classes;
}

void classes_free(struct classes *classes)
{
    size_t cursor = 0;

    if (!classes)
        return;
    for (struct use *use; (use = map_next(&classes->uses, &cursor));)
        free(use);
    for (size_t i = 0; i < classes->trace->count; i++)
        free(classes->members[i].uses);
    map_done(&classes->uses);
    free(classes->members);
    free(classes);
}

/* The number of the job's user or project, or 0 if the job has none. The queue is always 1. */
static uint32_t party_of(const struct trace_job *job, enum quota_kind kind)
{
    return kind == QUOTA_USER ? job->user : kind == QUOTA_PROJECT ? job->project : 1;
}

/* The caller frees the list. */
static const struct quota_rule **select_rules(const struct classes *classes,
                                              const struct trace_job *job, uint32_t priority,
                                              size_t *ret_count)
{
    const char *pool = classes->rules->pool;
    char room[TRACE_NUMBER_SIZE];
    const char *project =
        job->project ? trace_name(classes->trace->labels, job->project, room) : NULL;
    const char *names[] = { [QUOTA_PROJECT] = project, [QUOTA_QUEUE] = pool };
    const struct quota_rule **rules = NULL;
    size_t count = 0, capacity = 0;

    for (enum quota_kind kind = 0; kind < QUOTA_KINDS; kind++) {
        if (!party_of(job, kind))
            continue;
        struct quota_walk walk =
            quota_policy_walk(&classes->rules->policy, kind, job->user, names[kind]);
        for (const struct quota_rule *rule = walk.plain;
             rule ||
             (rule = quota_walk_select(&walk, pool, project, (struct job_class){ priority, NULL }));
             rule = NULL) {
            ARRAY_RESERVE(rules, count, capacity);
            rules[count++] = rule;
        }
    }
    *ret_count = count;
    return rules;
}

static uint32_t priority_of(const struct classes *classes, const struct trace_job *job)
{
    uint32_t named = class_names_priority(classes->rules->names, classes->trace, job);
    struct quota_defaults defaults = QUOTA_DEFAULTS_NONE;
    size_t count;

    if (named)
        return named;
    owned(free) const struct quota_rule **rules =
        select_rules(classes, job, PRIORITY_DEFAULT, &count);
    for (size_t i = 0; i < count; i++)
        quota_defaults_add(&defaults, rules[i]);
    return quota_defaults_priority(&defaults, 0);
}

static struct use *use_of(struct classes *classes, const struct quota_rule *rule,
                          const struct trace_job *job)
{
    uint64_t key = (uint64_t)rule->index << 32 | party_of(job, rule->kind);
    struct use *use = map_get(&classes->uses, key);

    if (!use) {
        use = NEW(struct use);
        use->running_max = rule_limit(rule, MEASURE_HELD, RESOURCE_JOBS).most;
        use->systems_max = names_allow(&rule->pools, classes->rules->pool)
                               ? rule_limit(rule, MEASURE_HELD, RESOURCE_SYSTEMS).most
                               : NO_LIMIT;
        map_put(&classes->uses, key, use);
    }
    return use;
}

/* What the limit would count with the job. Negative: it does not apply. */
static int64_t amount_of(const struct use *use, const struct limit *limit,
                         const struct trace_job *job, uint32_t priority)
{
    switch (limit->resource) {
    case RESOURCE_SYSTEMS: return job->systems;
    case RESOURCE_TIME: return job->request_s * SECOND_US;
    case RESOURCE_PRIORITY: return priority;
    case RESOURCE_JOBS:
        return 1 + (limit->measure >= MEASURE_ACTIVE ? use->pending : 0) +
               (limit->measure == MEASURE_ACTIVE ? use->running : 0);
    default: return -1;
    }
}

bool classes_submit(struct classes *classes, size_t job)
{
    const struct trace_job *asked = &classes->trace->jobs[job];
    struct member *member = &classes->members[job];
    size_t count;

    member->priority = priority_of(classes, asked);
    owned(free) const struct quota_rule **rules =
        select_rules(classes, asked, member->priority, &count);
    member->uses = memory_new((count + 1) * sizeof(struct use *));
    for (size_t i = 0; i < count; i++) {
        const struct use *use = member->uses[i] = use_of(classes, rules[i], asked);
        rule_foreach_limit (rules[i], limit) {
            int64_t amount = amount_of(use, limit, asked, member->priority);
            if (amount >= 0 && rule_limit_has_pool(rules[i], limit, classes->rules->pool) &&
                (amount < limit->least || amount > limit->most))
                return false;
        }
        member->is_limited |= use->systems_max != NO_LIMIT || use->running_max != NO_LIMIT;
    }
    return true;
}

/* ---- admission ---- */

static struct member *member_of(struct list *link)
{
    return CONTAINER_OF(link, struct member, link);
}

bool classes_wait(struct classes *classes, size_t job, struct schedule_entry *entry)
{
    struct member *member = &classes->members[job];
    struct list *waiting = &classes->waiting[priority_level(member->priority)];
    struct list *place = waiting->previous;

    entry->bucket = (uint16_t)member->priority;
    for (struct use **use = member->uses; *use; use++)
        (*use)->pending++;
    if (!member->is_limited)
        return false;
    member->entry = entry;
    member->is_admitted = false;
    while (place != waiting && member_of(place) > member)
        place = place->previous;
    list_insert_after(place, &member->link);
    classes->has_changed = true;
    return true;
}

void classes_start(struct classes *classes, size_t job)
{
    struct member *member = &classes->members[job];

    if (member->is_limited)
        list_remove(&member->link);
    for (struct use **use = member->uses; *use; use++) {
        (*use)->pending--;
        (*use)->running++;
        (*use)->systems += classes->trace->jobs[job].systems;
    }
}

void classes_stop(struct classes *classes, size_t job)
{
    const struct member *member = &classes->members[job];

    for (struct use **use = member->uses; *use; use++) {
        (*use)->running--;
        (*use)->systems -= classes->trace->jobs[job].systems;
    }
    classes->has_changed |= member->is_limited;
}

/* Give the job its share of every quota, or of none. */
static bool take_shares(const struct member *member, uint64_t round)
{
    uint32_t systems = member->entry->systems;

    for (size_t i = 0; member->uses[i]; i++) {
        struct use *use = member->uses[i];
        if (use->round != round)
            use->admitted = use->admitted_systems = 0;
        use->round = round;
        if (use->running + use->admitted >= use->running_max ||
            use->systems + use->admitted_systems + systems > use->systems_max)
            return false;
    }
    for (struct use **use = member->uses; *use; use++) {
        (*use)->admitted++;
        (*use)->admitted_systems += systems;
    }
    return true;
}

void classes_admit(struct classes *classes, classes_admit_fn report, void *userdata)
{
    if (!classes->has_changed)
        return;
    classes->has_changed = false;
    classes->round++;
    for (size_t level = 0; level < PRIORITY_LEVELS; level++)
        list_foreach (&classes->waiting[level], link) {
            struct member *member = member_of(link);
            if (take_shares(member, classes->round) == member->is_admitted)
                continue;
            member->is_admitted = !member->is_admitted;
            report(userdata, member->entry, member->is_admitted);
        }
}
