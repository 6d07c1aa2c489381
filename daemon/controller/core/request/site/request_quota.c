/* The requests that list quotas and override them. */
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/buffer.h"
#include "base/hint.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "core/explain/quota_view.h"
#include "core/governance/users.h"
#include "core/request/request.h"
#include "core/usage/accounts.h"
#include "core/usage/meters.h"
#include "core/usage/rule_keys.h"
#include "model/bind/bind.h"
#include "model/job_name.h"

/* ---- what is used ---- */

struct listing {
    struct request *request;
    Wafer__QuotaList *list;
    size_t capacity, selective_capacity;
};

/* Add the plain scope of a user, project or queue, and then its selective ones. */
static void add(struct listing *listing, enum quota_kind kind, uid_t uid, const char *name)
{
    Wafer__QuotaList *list = listing->list;
    const struct core *core = listing->request->core;
    struct quota_walk walk = quota_selective_rules(core, kind, uid, name);
    struct quota_scope scope = quota_plain_scope(core, kind, uid, name);

    ARRAY_RESERVE(list->items, list->n_items, listing->capacity);
    list->items[list->n_items++] = view_quota(core, &scope);
    while ((scope.rule = quota_walk_next(&walk))) {
        const struct quota_only *only = &scope.rule->only;
        if (kind != QUOTA_USER && !names_allow(kind == QUOTA_QUEUE ? &only->pools : &only->projects, name))
            continue;
        ARRAY_RESERVE(list->selective, list->n_selective, listing->selective_capacity);
        list->selective[list->n_selective++] = view_quota(core, &scope);
    }
}

static const struct quota_owner *project_with_jobs(const struct core *core, const char *name)
{
    return quota_owner_find(core, QUOTA_PROJECT, 0, name);
}

static bool has_jobs_of(const struct quota_owner *project, uid_t uid)
{
    list_foreach (&project->accounts, link)
        if (CONTAINER_OF(link, struct owner_link, link)->account->uid == uid)
            return true;
    return false;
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
    const struct quota_owner *project = project_with_jobs(request->core, name);

    return sees_others_of(request, name) || (project && has_jobs_of(project, request->uid));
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

    if (kind == QUOTA_USER && uid != request->uid && !quota_owner_find(request->core, kind, uid, NULL) &&
        sees_user(request, uid))
        add(listing, QUOTA_USER, uid, NULL);
    if (kind == QUOTA_PROJECT && !project_with_jobs(request->core, name) &&
        sees_project(request, name))
        add(listing, QUOTA_PROJECT, 0, name);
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

/* All that the caller may see, of those that have jobs or limits of their own. */
static void add_all(struct listing *listing)
{
    const struct request *request = listing->request;
    const struct core *core = request->core;
    size_t cursor = 0;

    add(listing, QUOTA_USER, request->uid, NULL);
    for (struct quota_owner *user; (user = map_next(&core->owners[QUOTA_USER], &cursor));)
        if (user->uid != request->uid && sees_user(request, user->uid))
            add(listing, QUOTA_USER, user->uid, NULL);
    add_holders(listing);
    cursor = 0;
    for (struct quota_owner *project; (project = map_next(&core->owners[QUOTA_PROJECT], &cursor));)
        for (; project; project = project->next)
            if (sees_project(request, project->name))
                add(listing, QUOTA_PROJECT, 0, project->name);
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
            add(listing, QUOTA_QUEUE, 0, core->pools[i].name);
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
        add(listing, QUOTA_USER, asked->uid, NULL);
    /* Any name may be that of a project: this one is, if something is known of it. */
    if (asked->project && may_project &&
        (project_with_jobs(core, asked->project) ||
         quota_has_rule(core, QUOTA_PROJECT, 0, asked->project) ||
         quota_set_by_hand(core, QUOTA_PROJECT, 0, asked->project)))
        add(listing, QUOTA_PROJECT, 0, asked->project);
    if (pool && may_queue)
        add(listing, QUOTA_QUEUE, 0, pool->name);
    if (asked->project && !listing->list->n_items && sees_balance(request, asked->project))
        add(listing, QUOTA_PROJECT, 0, asked->project);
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

    if (bind_check(&rule->base, NULL, &errors) == 0)
        rule_keys_read(&(struct quota_rule){}, rule, request->core->pools[0].currency, &errors);
    if (errors.count) {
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
    } else if (rule->budget || (rule->used && (rule->used->cost || (rule->used->warn && rule->used->warn->cost)))) {
        field = rule->budget ? "budget" : "used.cost";
        why = text_copy("budgets can be changed only in scheduling.yaml");
    } else if (rule->only) {
        field = "only";
        why = text_copy("rules with 'only' can be changed only in scheduling.yaml");
    } else if (rule->default_ && rule->default_->n_qos) {
        field = "default.qos";
        why = text_copy("the default QOS can be changed only in scheduling.yaml");
    }
    if (why)
        refuse(request, 0, "E_FIELD", EX_DATAERR, field, text_copy(why));
    bind_errors_done(&errors);
    return !why;
}

static void add_key(void *text, const char *path, const char *value)
{
    if (!keyword_in(path, "uid project queue"))
        buffer_format(text, ", %s %s", path, value);
}

/* ", systems 8, max_limit 2h"; empty: it limits nothing. */
static void add_limits(struct buffer *text, const Wafer__QuotaRule *rule)
{
    bind_leaves(&rule->base, add_key, text);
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

struct keys {
    struct strings kept;
    struct buffer dropped;
};

static void keep_key(void *userdata, const char *path, const char *value)
{
    strings_add(&((struct keys *)userdata)->kept, text_copy(path));
}

static void drop_key(void *userdata, const char *path, const char *value)
{
    struct keys *keys = userdata;

    if (!names_allow(&keys->kept, path))
        buffer_format(&keys->dropped, "%s%s", keys->dropped.length ? ", " : "", path);
}

/* Names the keys of the override `before` that `after` lacks. NULL if there are none. */
static char *dropped_keys_warning(const Wafer__QuotaRule *before, const Wafer__QuotaRule *after)
{
    struct keys keys = { .dropped = BUFFER_EMPTY };

    if (!before)
        return NULL;
    bind_leaves(&after->base, keep_key, &keys);
    bind_leaves(&before->base, drop_key, &keys);
    owned(free) char *dropped = buffer_text(&keys.dropped);
    strings_done(&keys.kept);
    buffer_done(&keys.dropped);
    return *dropped ? text_format("this override replaces the previous one and drops these keys: %s; "
                                  "to keep them, set all keys in one command",
                                  dropped)
                    : NULL;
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
    bool is_used = project_with_jobs(core, project) || accounts_sum(core, &filter, 0).system_us > 0;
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
    add(&listing, kind, rule->uid, name);
    if (limits.length)
        response->warning = override_warning(listing.list);
    answer_list(&listing, response);
}
