/* Quotas: the defaults that they give a job, their use, and overrides. */
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/buffer.h"
#include "base/decimal.h"
#include "base/duration.h"
#include "base/hint.h"
#include "base/memory.h"
#include "base/size.h"
#include "core/governance/users.h"
#include "core/request/request.h"
#include "core/usage/accounts.h"
#include "core/usage/meters.h"
#include "core/usage/storage.h"
#include "model/bind/bind.h"
#include "model/bind/bind_field.h"
#include "model/job_name.h"
#include "model/bind/priority.h"

/* ---- defaults ---- */

char *quota_priority_text(const struct quota_limits *limits)
{
    char text[PRIORITY_TEXT_SIZE];

    priority_format(limits->priority_max, text);
    return limits->priority_max ? text_copy(text) : NULL;
}

static struct quota_defaults defaults_of(const struct core *core, const struct quota_party *party)
{
    struct quota_defaults defaults = QUOTA_DEFAULTS_NONE;
    struct quota_terms terms[JOB_RULES_MAX];

    for (size_t i = 0, count = quotas_select(core, party, terms); i < count; i++)
        quota_defaults_add(&defaults, terms[i].kind, &terms[i].limits);
    return defaults;
}

int64_t quotas_default_limit_us(const struct core *core, const struct quota_party *party,
                                const Wafer__JobSpec *spec)
{
    int64_t limit_us = defaults_of(core, party).limit_us;
    struct quota_party there = *party;
    struct quota_terms terms[JOB_RULES_MAX];

    there.pool = spec->fallback ? core_pool(core, spec->fallback->pool) : NULL;
    for (size_t i = 0, count = there.pool ? quotas_select(core, &there, terms) : 0; i < count; i++)
        if (terms[i].limits.limit_max_us < limit_us)
            limit_us = terms[i].limits.limit_max_us;
    return limit_us < INT64_MAX ? limit_us : 0;
}

/* `priority`, or the highest that the job's fallback pool allows if that is lower. */
static uint32_t within_fallback(const struct core *core, struct quota_party party,
                                const Wafer__JobSpec *spec, uint32_t priority)
{
    party.pool = spec->fallback ? core_pool(core, spec->fallback->pool) : NULL;
    uint32_t most = party.pool ? defaults_of(core, &party).priority_max : 0;
    return most > priority ? most : priority;
}

uint32_t quotas_max_priority(const struct core *core, const struct quota_party *party,
                             const Wafer__JobSpec *spec)
{
    return within_fallback(core, *party, spec, defaults_of(core, party).priority_max);
}

uint32_t quotas_default_priority(const struct core *core, const struct quota_party *party,
                                 const Wafer__JobSpec *spec)
{
    return within_fallback(core, *party, spec, defaults_of(core, party).priority);
}

void quotas_set_limit(Wafer__JobSpec *spec, int64_t limit_us)
{
    spec->limit = NEW(Wafer__Limit);
    wafer__limit__init(spec->limit);
    spec->limit->us = limit_us;
}

/* ---- what is used ---- */

static void view_windows(const struct core *core, const struct quota *quota, Wafer__Quota *ret)
{
    const struct quota_limits *limits = &quota->limits;
    const struct meter_reading used = meter_reading(core, quota);

    if (limits->system_us != INT64_MAX) {
        SET(ret, system_s, used.system_us / SECOND_US);
        if (limits->system_since_us > core->now_us)
            ret->system_renewal = meter_since_text(limits);
        else if (limits->system_since_us == quota_hours_begin_us(limits, core->now_us))
            ret->system_since = meter_since_text(limits);
        SET(ret, system_max_s, limits->system_us / SECOND_US);
        SET(ret, system_window_s, (int64_t)limits->system_days * (24 * HOUR_US / SECOND_US));
    }
    if (!limits->currency)
        return;
    ret->cost = hundredths_text(used.cost_micro);
    ret->currency = text_copy(limits->currency);
    if (limits->warn_micro != INT64_MAX)
        ret->budget_soft = hundredths_text(limits->warn_micro);
    if (limits->budget_micro != INT64_MAX)
        ret->budget_hard = hundredths_text(limits->budget_micro);
    SET(ret, budget_window_s, (int64_t)limits->budget_days * (24 * HOUR_US / SECOND_US));
}

static Wafer__QuotaSelector *view_only(const struct quota_only *only)
{
    Wafer__QuotaSelector *view = message_create(&wafer__quota_selector__descriptor);

    for (size_t i = 0; i < only->pool_count; i++)
        MESSAGE_APPEND(view, pools, text_copy(only->pools[i]));
    for (unsigned level = 0; level < PRIORITY_LEVELS; level++) {
        if (!(only->levels & 1U << level))
            continue;
        Wafer__Priority *priority = message_create(&wafer__priority__descriptor);
        priority->value = priority_of_level(level);
        MESSAGE_APPEND(view, priorities, priority);
    }
    return view;
}

static void view_job_limits(const struct quota_limits *limits, Wafer__Quota *ret)
{
    if (limits->submitted != QUOTA_UNLIMITED)
        SET(ret, submitted_max, limits->submitted);
    if (limits->job_systems_min)
        SET(ret, job_systems_min, limits->job_systems_min);
    if (limits->job_systems_max != QUOTA_UNLIMITED)
        SET(ret, job_systems_max, limits->job_systems_max);
    if (limits->limit_min_us)
        SET(ret, limit_min_s, limits->limit_min_us / SECOND_US);
    if (limits->grace_max_us != INT64_MAX)
        SET(ret, grace_max_s, limits->grace_max_us / SECOND_US);
}

Wafer__Quota *view_quota(const struct core *core, const struct quota *quota)
{
    Wafer__Quota *view = NEW(Wafer__Quota);

    wafer__quota__init(view);
    view->kind = (Wafer__Quota__Kind)quota->kind;
    if (quota->kind == QUOTA_USER)
        SET(view, uid, quota->uid);
    view->name = text_copy(quota->name);
    SET(view, systems_used, quota->used);
    SET(view, running, quota->running);
    SET(view, pending, quota->pending);
    VIEW_LIMITS(view, &quota->limits);
    for (size_t i = 0; i < quota->limits.pool_count; i++)
        MESSAGE_APPEND(view, pools, text_copy(quota->limits.pools[i]));
    if (quota->limits.running != QUOTA_UNLIMITED)
        SET(view, running_max, quota->limits.running);
    if (quota->limits.priority_default)
        view->priority_default = text_format("p%u", priority_level(quota->limits.priority_default));
    view_job_limits(&quota->limits, view);
    view_windows(core, quota, view);
    if (quota->limits.only.text) {
        view->only = view_only(&quota->limits.only);
        SET(view, rule, quota->limits.rule);
        SET(view, by_hand, false);
        return view;
    }
    SET(view, by_hand, quota_set_by_hand(core, quota->kind, quota->uid, quota->name) != NULL);
    if (quota->kind != QUOTA_QUEUE)
        SET(view, storage_bytes, storage_used(core, quota));
    int64_t limit_bytes = storage_limit(core, quota->kind, quota->limits.storage_bytes);
    if (limit_bytes)
        SET(view, storage_max_bytes, limit_bytes);
    return view;
}

struct listing {
    struct request *request;
    Wafer__QuotaList *list;
    size_t capacity, selective_capacity;
};

/* Add the quota of a user, project or queue, and then its quotas with `only`. */
static void add(struct listing *listing, const struct quota *quota)
{
    Wafer__QuotaList *list = listing->list;
    const struct core *core = listing->request->core;
    struct quota_walk walk = quota_selective_rules(core, quota->kind, quota->uid, quota->name);
    struct quota empty;

    ARRAY_RESERVE(list->items, list->n_items, listing->capacity);
    list->items[list->n_items++] = view_quota(core, quota);
    for (const struct quota_rule *rule; (rule = quota_walk_next(&walk));) {
        const struct quota_terms terms = { quota->kind, quota->uid, quota->name, rule->limits };
        if (quota->kind == QUOTA_QUEUE && !quota_only_has_pool(&rule->limits.only, quota->name))
            continue;
        ARRAY_RESERVE(list->selective, list->n_selective, listing->selective_capacity);
        list->selective[list->n_selective++] = view_quota(core, quota_find(core, &terms, &empty));
    }
}

/* Who has no job is there nevertheless, with what he may use. */
static void add_user(struct listing *listing, uid_t uid)
{
    const struct core *core = listing->request->core;
    const struct quota *known = quota_of_user(core, uid);
    const struct quota_party party = { .uid = uid };
    struct quota_limits limits[QUOTA_KINDS];
    struct quota none;

    quotas_limits(core, &party, limits);
    quota_init(&none, QUOTA_USER, NULL);
    none.uid = uid;
    none.limits = limits[QUOTA_USER];
    add(listing, known ? known : &none);
}

static void add_project(struct listing *listing, const char *name)
{
    const struct core *core = listing->request->core;
    const struct quota *known = quota_of_project(core, name);
    const struct quota_party party = { .project = name };
    struct quota_limits limits[QUOTA_KINDS];
    struct quota none;

    quotas_limits(core, &party, limits);
    quota_init(&none, QUOTA_PROJECT, name);
    none.limits = limits[QUOTA_PROJECT];
    add(listing, known ? known : &none);
}

static bool sees_user(const struct request *request, uid_t uid)
{
    const struct object object = { .owner = uid };

    return uid == request->uid || rights_permit(request->rights, request->action, &object);
}

static bool sees_others_of(const struct request *request, const char *project)
{
    const struct object of_others = { .owner = (uid_t)-1, .project = project };

    return rights_permit(request->rights, request->action, &of_others);
}

/* Who may see the jobs of others there, or has some himself. */
static bool sees_project(const struct request *request, const char *name)
{
    const struct quota *quota = quota_of_project(request->core, name);
    size_t cursor = 0;

    if (sees_others_of(request, name))
        return true;
    for (struct job *job; quota && (job = ids_next(&request->core->jobs, &cursor));)
        if (job_party_quota(job, QUOTA_PROJECT) == quota && job->state.uid == request->uid)
            return true;
    return false;
}

static bool sees_queues(const struct request *request)
{
    return rights_permit(request->rights, WAFER__ROLE__ACTION__systems, NULL);
}

static int by_name(const void *a, const void *b)
{
    const Wafer__Quota *one = *(Wafer__Quota *const *)a, *other = *(Wafer__Quota *const *)b;

    if (one->kind != other->kind)
        return one->kind < other->kind ? -1 : 1;
    int order = one->kind == WAFER__QUOTA__KIND__USER ? (one->uid > other->uid) - (one->uid < other->uid)
                                                      : strcmp(one->name, other->name);
    return order ?: (one->rule > other->rule) - (one->rule < other->rule);
}

/* One who has limits of his own: with jobs he is told of already. */
static void add_limited(struct listing *listing, enum quota_kind kind, uid_t uid, const char *name)
{
    const struct request *request = listing->request;

    if (kind == QUOTA_USER && uid != request->uid && !quota_of_user(request->core, uid) &&
        sees_user(request, uid))
        add_user(listing, uid);
    if (kind == QUOTA_PROJECT && !quota_of_project(request->core, name) &&
        sees_project(request, name))
        add_project(listing, name);
}

/* The users who have stored data, but neither jobs nor limits of their own. */
static void add_holders(struct listing *listing)
{
    const struct core *core = listing->request->core;

    for (size_t i = 0; i < core->storage_count; i++) {
        uid_t uid = core->storage[i].uid;
        bool is_first = i == 0 || core->storage[i - 1].uid != uid;
        if (is_first && !quota_has_rule(core, QUOTA_USER, uid, NULL) &&
            !quota_set_by_hand(core, QUOTA_USER, uid, NULL))
            add_limited(listing, QUOTA_USER, uid, NULL);
    }
}

/* sees_project() of each would walk over all jobs as often as there are projects. */
static void add_projects(struct listing *listing)
{
    const struct request *request = listing->request;
    const struct core *core = request->core;
    struct map own = MAP_EMPTY; /* in which the caller has jobs, by their address */
    size_t cursor = 0;

    for (struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        struct quota *quota = job_party_quota(job, QUOTA_PROJECT);
        if (quota && job->state.uid == request->uid)
            map_put(&own, (uintptr_t)quota, quota);
    }
    cursor = 0;
    for (struct quota *quota; (quota = map_next(&core->project_quotas, &cursor));)
        for (; quota; quota = quota->next)
            if (map_get(&own, (uintptr_t)quota) || sees_others_of(request, quota->name))
                add(listing, quota);
    map_done(&own);
}

/* All that the caller may see, of those that have jobs or limits of their own. */
static void add_all(struct listing *listing)
{
    const struct request *request = listing->request;
    const struct core *core = request->core;
    size_t cursor = 0;

    add_user(listing, request->uid);
    for (struct quota *quota; (quota = map_next(&core->user_quotas, &cursor));)
        if (quota->uid != request->uid && sees_user(request, quota->uid))
            add(listing, quota);
    add_holders(listing);
    add_projects(listing);
    for (size_t i = 0; i < core->quota_policy.count; i++) {
        const struct quota_rule *rule = core->quota_policy.sorted[i];
        if (i && quota_rules_share_party(core->quota_policy.sorted[i - 1], rule))
            continue;
        /* The rule of a name without an account has the uid UINT32_MAX. */
        if (!rule->every && (rule->kind != QUOTA_USER || rule->uid != UINT32_MAX))
            add_limited(listing, rule->kind, core_user_id(core, rule->uid), rule->name);
    }
    for (size_t i = 0; i < core->level_count; i++) {
        const Wafer__QuotaState *state = &core->levels[i].state;
        enum quota_kind kind = (enum quota_kind)state->kind;
        if (state->set && quota_set_by_hand(core, kind, state->uid, state->name) &&
            !quota_has_rule(core, kind, state->uid, state->name))
            add_limited(listing, kind, state->uid, state->name);
    }
    if (sees_queues(request))
        for (size_t i = 0; i < core->pool_count; i++)
            add(listing, &core->pools[i].quota);
}

static Wafer__Response *begin_list(struct listing *ret, struct request *request)
{
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_QUOTAS);

    response->quotas = NEW(Wafer__QuotaList);
    wafer__quota_list__init(response->quotas);
    *ret = (struct listing){ .request = request, .list = response->quotas };
    return response;
}

static void answer_list(const struct listing *listing, Wafer__Response *response)
{
    struct request *request = listing->request;
    Wafer__QuotaList *list = listing->list;

    qsort(list->items, list->n_items, sizeof(*list->items), by_name);
    if (list->n_selective)
        qsort(list->selective, list->n_selective, sizeof(*list->selective), by_name);
    list->schema = text_copy("wafer.quota.list/v1");
    list->generated_at = view_time(request->core->now_us);
    SET(list, total, list->n_items);
    SET(list, truncated, false);
    if (request->core->config.is_personal) {
        const struct shortage *shortage = &request->core->shortage;
        list->personal_vault = message_create(&wafer__personal_vault__descriptor);
        SET(list->personal_vault, is_settled, shortage->is_settled);
        SET(list->personal_vault, freed_backups, shortage->freed_count);
        SET(list->personal_vault, is_full, shortage->is_full);
    }
    effect_reply(request->core, request->input, response);
}

/* Whether the caller may see the balance of a project without having active jobs there. An `every`
 * rule fits any name, so a binding or past usage must show that the project exists. */
static bool sees_balance(const struct request *request, const char *project)
{
    struct quota_walk walk = quota_selective_rules(request->core, QUOTA_PROJECT, 0, project);
    const struct account_filter filter = { .project = project,
                                           .of_user = !sees_others_of(request, project),
                                           .uid = request->uid };

    if (!*project || (!walk.plain && !quota_walk_next(&walk)))
        return false;
    if (rights_include_member(request->rights, project))
        return true;
    if (!filter.of_user && access_has_project(request->core->access, project))
        return true;
    if (filter.of_user && rights_submit_level(request->rights, project) < 0)
        return false;
    return accounts_sum(request->core, &filter, 0).system_us > 0;
}

/* Those that the request names. False: there may be one that the caller may not see. */
static bool add_named(struct listing *listing)
{
    const struct request *request = listing->request;
    const struct core *core = request->core;
    const Wafer__QuotaShowRequest *asked = request->message->quota_show;
    const struct pool *pool = asked->queue ? core_pool(core, asked->queue) : NULL;
    bool may_user = !asked->has_uid || sees_user(request, asked->uid);
    bool may_project = !asked->project || sees_project(request, asked->project);
    bool may_queue = !asked->queue || sees_queues(request);

    if (asked->has_uid && may_user)
        add_user(listing, asked->uid);
    /* Any name may be that of a project: this one is, if something is known of it. */
    if (asked->project && may_project &&
        (quota_of_project(core, asked->project) ||
         quota_has_rule(core, QUOTA_PROJECT, 0, asked->project) ||
         quota_set_by_hand(core, QUOTA_PROJECT, 0, asked->project)))
        add_project(listing, asked->project);
    if (pool && may_queue)
        add(listing, &pool->quota);
    if (asked->project && !listing->list->n_items && sees_balance(request, asked->project))
        add_project(listing, asked->project);
    return may_user && may_project && may_queue;
}

static void refuse_named(struct request *request, bool sees_all)
{
    const Wafer__QuotaShowRequest *asked = request->message->quota_show;

    if (!sees_all)
        refuse(request, 0, "E_DENIED", EXIT_DENIED, NULL,
               text_copy("the user, project or queue does not exist, or you lack permission"));
    else if (!asked->project)
        refuse(request, 0, "E_QUOTA", EXIT_STATE, NULL,
               unknown_pool_text(request, "queue", asked->queue));
    else
        refuse(request, 0, "E_QUOTA", EXIT_STATE, NULL,
               text_format("'%s' is not a %sproject that has jobs or its own limits",
                           asked->project, asked->queue ? "user, a queue or a " : ""));
}

void on_quota_show(struct request *request)
{
    const Wafer__QuotaShowRequest *asked = request->message->quota_show;
    struct listing listing;
    Wafer__Response *response = begin_list(&listing, request);
    bool sees_all = true;

    if (asked->has_uid || asked->project || asked->queue)
        sees_all = add_named(&listing);
    else
        add_all(&listing);
    if (listing.list->n_items) {
        answer_list(&listing, response);
        return;
    }
    wafer__response__free_unpacked(response, NULL);
    refuse_named(request, sees_all);
}

/* ---- by hand ---- */

/* Somebody is named, and what he gets can be. False: answered. */
static bool rule_is_right(struct request *request, const Wafer__QuotaRule *rule)
{
    struct bind_errors errors = { .items = NULL };
    int parties = rule->has_uid + (rule->project != NULL) + (rule->queue != NULL);
    const char *field = NULL;
    owned(free) char *why = NULL;

    if (bind_check(&rule->base, NULL, &errors) < 0) {
        field = errors.items[0].field;
        why = text_copy(errors.items[0].text);
    } else if (parties != 1 || rule->has_every || rule->user) {
        why = text_copy("a quota applies to one user, project or queue" HINT "specify exactly one");
    } else if (rule->project && !job_name_is_valid(rule->project)) {
        field = "project";
        why = text_copy("invalid project name");
    } else if (rule->queue && !core_pool(request->core, rule->queue)) {
        field = "queue";
        why = unknown_pool_text(request, "queue", rule->queue);
    } else if (rule->queue && rule->storage) {
        field = "storage";
        why = text_copy("storage can be limited for users and projects, not for queues");
    } else if (rule->n_pools) {
        field = "pools";
        why = text_copy("pools can be changed only in scheduling.yaml");
    } else if (rule->budget) {
        field = "budget";
        why = text_copy("budgets can be changed only in scheduling.yaml");
    } else if (rule->only) {
        field = "only";
        why = text_copy("rules with 'only' can be changed only in scheduling.yaml");
    } else if (rule->default_priority && rule->default_priority->value <= PRIORITY_OPERATOR) {
        field = "default_priority";
        why = text_copy("p0 is reserved for operators, and cannot be a default");
    } else if (rule->system_hours) {
        field = rule->system_hours->since ? "system_hours" : "system_hours.window";
        why = quota_hours_error(rule->system_hours);
    }
    if (why)
        refuse(request, 0, "E_FIELD", EX_DATAERR, field, text_copy(why));
    bind_errors_done(&errors);
    return !why;
}

static void add_count(struct buffer *text, const char *name, bool is_set, uint32_t count)
{
    if (is_set)
        buffer_format(text, ", %s %u", name, count);
}

static void add_duration(struct buffer *text, const char *name, const Wafer__Duration *duration)
{
    char room[DURATION_TEXT_SIZE];

    if (!duration)
        return;
    duration_format(duration->us, room);
    buffer_format(text, ", %s %s", name, room);
}

/* ", systems 8, max_limit 2h"; empty: it limits nothing. */
static void add_limits(struct buffer *text, const Wafer__QuotaRule *rule)
{
    add_count(text, "systems", rule->has_systems, rule->systems);
    add_count(text, "running", rule->has_running, rule->running);
    add_count(text, "pending", rule->has_pending, rule->pending);
    add_count(text, "array", rule->has_array, rule->array);
    add_count(text, "submitted", rule->has_submitted, rule->submitted);
    add_count(text, "min_systems", rule->has_min_systems, rule->min_systems);
    add_count(text, "max_systems", rule->has_max_systems, rule->max_systems);
    add_duration(text, "max_grace", rule->max_grace);
    add_duration(text, "min_limit", rule->min_limit);
    add_duration(text, "max_limit", rule->max_limit);
    add_duration(text, "default_limit", rule->default_limit);
    if (rule->max_priority) {
        char priority[PRIORITY_TEXT_SIZE];
        priority_format(rule->max_priority->value, priority);
        buffer_format(text, ", max_priority %s", priority);
    }
    if (rule->default_priority)
        buffer_format(text, ", default_priority p%u", priority_level(rule->default_priority->value));
    if (rule->storage) {
        char size[SIZE_TEXT_SIZE];
        size_format(rule->storage->bytes, size);
        buffer_format(text, ", storage %s", size);
    }
    if (rule->system_hours) {
        add_count(text, "system_hours", true, rule->system_hours->max);
        add_duration(text, "in", rule->system_hours->window);
        if (rule->system_hours->since)
            buffer_format(text, ", since %s", rule->system_hours->since);
    }
}

static void add_party(struct buffer *text, const struct core *core, const Wafer__QuotaState *state)
{
    if (state->kind == WAFER__QUOTA__KIND__USER) {
        owned(free) char *user = user_text(core, state->uid);
        buffer_append_text(text, user);
    } else {
        buffer_format(text, "%s %s", state->kind == WAFER__QUOTA__KIND__QUEUE ? "queue" : "project",
                      state->name);
    }
}

char **core_quota_overrides(const struct core *core, size_t *ret_count)
{
    char **lines = memory_new((core->level_count + 1) * sizeof(*lines));
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    *ret_count = 0;
    for (size_t i = 0; i < core->level_count; i++) {
        const Wafer__QuotaState *state = &core->levels[i].state;
        if (!state->set || state->set_serial != core->quota_serial)
            continue;
        add_party(&text, core, state);
        add_limits(&text, state->set);
        lines[(*ret_count)++] = buffer_text(&text);
    }
    return lines;
}

static void record_rule(struct request *request, Wafer__QuotaState *next, bool limits)
{
    const Wafer__QuotaSetRequest *asked = request->message->quota_set;
    Wafer__Record record = WAFER__RECORD__INIT;
    owned(buffer_done) struct buffer words = BUFFER_EMPTY;

    next->set = limits ? asked->rule : NULL;
    next->has_set_serial = limits;
    next->set_serial = limits ? request->core->quota_serial : 0;
    add_party(&words, request->core, next);
    buffer_append_text(&words, limits ? ": overridden manually" : ": reset to scheduling.yaml");
    add_limits(&words, asked->rule);
    if (asked->reason)
        buffer_format(&words, ": %s", asked->reason);
    owned(free) char *text = buffer_text(&words);
    record.kind = WAFER__RECORD_KIND__QUOTA_CHANGED;
    record.quota = next;
    record.text = text;
    SET(&record, uid, request->uid);
    core_record(request->core, &record);
}

/* Names the selective quotas in the list, which an override does not change. NULL if it has none. */
static char *override_warning(const Wafer__QuotaList *list)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < list->n_selective; i++) {
        const Wafer__Quota *quota = list->selective[i];
        bool is_spent = quota->has_system_s && quota->system_s >= quota->system_max_s;
        buffer_format(&text, "%squotas[%u]%s",
                      i ? ", " : "these rules with 'only' in scheduling.yaml still apply: ",
                      quota->rule, is_spent ? " (no system-hours left)" : "");
    }
    return text.length ? buffer_text(&text) : NULL;
}

/* Names the keys of the override `before` that `after` lacks. NULL if there are none. */
static char *dropped_keys_warning(const Wafer__QuotaRule *before, const Wafer__QuotaRule *after)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (unsigned i = 0; before && i < wafer__quota_rule__descriptor.n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &wafer__quota_rule__descriptor.fields[i];
        if (field_is_set(&before->base, field) && !field_is_set(&after->base, field))
            buffer_format(&text, "%s%s", text.length ? ", " : "", field->name);
    }
    if (!text.length)
        return NULL;
    owned(free) char *keys = buffer_text(&text);
    return text_format("this override replaces the previous one and drops these keys: %s; "
                       "to keep them, set all keys in one command",
                       keys);
}

/* NULL if the project is known, or if roles.yaml names no projects, so that any name is valid. */
static char *unknown_project_warning(const struct core *core, const char *project)
{
    const Wafer__Roles *roles = access_file(core->access);
    const struct account_filter filter = { .project = project };
    bool names_projects = false;

    for (size_t i = 0; i < roles->n_bindings; i++)
        names_projects |= roles->bindings[i]->n_projects > 0;
    bool is_in_policy =
        access_has_project(core->access, project) || quota_has_rule(core, QUOTA_PROJECT, 0, project);
    bool is_used = quota_of_project(core, project) || accounts_sum(core, &filter, 0).system_us > 0;
    if (!names_projects || is_in_policy || is_used)
        return NULL;
    return text_format("unknown project '%s': no binding or quota rule names it, and it has no usage",
                       project);
}

void on_quota_set(struct request *request)
{
    const Wafer__QuotaRule *rule = request->message->quota_set->rule;
    owned(buffer_done) struct buffer limits = BUFFER_EMPTY;
    struct core *core = request->core;
    struct listing listing;

    if (!rule_is_right(request, rule))
        return;
    enum quota_kind kind = rule->has_uid ? QUOTA_USER : rule->queue ? QUOTA_QUEUE : QUOTA_PROJECT;
    const char *name = rule->queue ? rule->queue : rule->project;
    Wafer__QuotaState next = quota_state(core, kind, rule->uid, name, NULL);
    add_limits(&limits, rule);
    if (limits.length && !next.set && quotas_set_by_hand(core) >= LIMIT_QUOTAS_BY_HAND) {
        refuse(request, 0, "E_LIMIT", EX_TEMPFAIL, NULL,
               text_format("the maximum of %d quota overrides is reached" HINT
                           "move some into scheduling.yaml",
                           LIMIT_QUOTAS_BY_HAND));
        return;
    }
    if (limits.length && rule->project)
        request_warn(request, unknown_project_warning(core, rule->project));
    if (limits.length)
        request_warn(request,
                     dropped_keys_warning(quota_set_by_hand(core, kind, rule->uid, name), rule));
    record_rule(request, &next, limits.length > 0);
    quotas_renew(core);
    Wafer__Response *response = begin_list(&listing, request);
    if (kind == QUOTA_USER)
        add_user(&listing, rule->uid);
    else if (kind == QUOTA_PROJECT)
        add_project(&listing, rule->project);
    else
        add(&listing, &core_pool(core, rule->queue)->quota);
    if (limits.length)
        response->warning = override_warning(listing.list);
    answer_list(&listing, response);
}
