/* quota — what users, projects and queues use of what they may. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/date.h"
#include "base/decimal.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/text/table.h"
#include "cli/text/units.h"
#include "cli/text/user.h"
#include "cli/view/noun.h"
#include "cli/view/output.h"
#include "cli/view/quota_text.h"
#include "model/bind/bind.h"
#include "model/message.h"

static void rule_freep(Wafer__QuotaRule **rule)
{
    wafer__quota_rule__free_unpacked(*rule, NULL);
}

static const char *kind_name(const Wafer__Quota *quota)
{
    switch (quota->kind) {
    case WAFER__QUOTA__KIND__USER: return "user";
    case WAFER__QUOTA__KIND__PROJECT: return "project";
    case WAFER__QUOTA__KIND__QUEUE: return "queue";
    case _WAFER__QUOTA__KIND_IS_INT_SIZE: break;
    }
    return NULL;
}

static void print_plain(const ProtobufCMessage *item)
{
    const Wafer__Quota *quota = (const Wafer__Quota *)item;
    struct record record = { 0 };

    output_text(&record, kind_name(quota));
    output_text(&record, quota->name);
    output_number(&record, quota->has_running, quota->running);
    output_number(&record, quota->has_systems_used, quota->systems_used);
    output_number(&record, quota->has_systems_max, quota->systems_max);
    output_number(&record, quota->has_pending, quota->pending);
    output_number(&record, quota->has_pending_max, quota->pending_max);
    output_number(&record, quota->has_array_max, quota->array_max);
    output_number(&record, quota->has_limit_max_s, (uint64_t)quota->limit_max_s);
    output_number(&record, quota->has_limit_default_s, (uint64_t)quota->limit_default_s);
    output_number(&record, quota->has_system_s, (uint64_t)quota->system_s);
    output_number(&record, quota->has_system_max_s, (uint64_t)quota->system_max_s);
    output_number(&record, quota->has_system_window_s, (uint64_t)quota->system_window_s);
    output_text(&record, quota->cost);
    output_text(&record, quota->budget_soft);
    output_text(&record, quota->budget_hard);
    output_text(&record, quota->currency);
    output_number(&record, quota->has_budget_window_s, (uint64_t)quota->budget_window_s);
    output_end(&record);
}

static char *name_of(const ProtobufCMessage *item)
{
    const Wafer__Quota *quota = (const Wafer__Quota *)item;

    return text_format("%s:%s", kind_name(quota), quota->name);
}

const struct noun quota_noun = {
    .item_schema = "wafer.quota/v1",
    .list_schema = "wafer.quota.list/v1",
    .type = &wafer__quota__descriptor,
    .envelope = &wafer__quota_item__descriptor,
    .name = name_of,
    .plain = print_plain,
};

static void cell_of_most(struct table *table, uint64_t used, bool is_limited, uint64_t most)
{
    if (is_limited)
        table_format(table, used >= most ? STYLE_BAD : STYLE_NONE, "%" PRIu64 " of %" PRIu64, used,
                     most);
    else
        table_format(table, STYLE_NONE, "%" PRIu64, used);
}

static void cell_of_seconds(struct table *table, bool is_limited, int64_t seconds)
{
    table_cell(table, STYLE_NONE, is_limited ? units_seconds(seconds).text : NULL);
}

static void cell_of_hours(struct table *table, const Wafer__Quota *quota)
{
    owned(free) char *used = decimal_hours_text(quota->system_s), *period = quota_period_text(quota);

    if (!quota->has_system_s)
        table_cell(table, STYLE_NONE, NULL);
    else
        table_format(table, quota->system_s >= quota->system_max_s ? STYLE_BAD : STYLE_NONE,
                     "%s of %" PRIi64 " %s", used, quota->system_max_s / 3600, period);
}

static void cell_of_money(struct table *table, const Wafer__Quota *quota)
{
    if (!quota->cost)
        table_cell(table, STYLE_NONE, NULL);
    else
        table_format(table, STYLE_NONE, "%s of %s %s in %" PRIi64 "d", quota->cost,
                     quota->budget_hard ? quota->budget_hard : quota->budget_soft, quota->currency,
                     quota->budget_window_s / DAY_S);
}

static void cell_of_storage(struct table *table, const Wafer__Quota *quota)
{
    if (quota->has_storage_max_bytes)
        table_format(table,
                     quota->storage_bytes >= quota->storage_max_bytes ? STYLE_BAD : STYLE_NONE,
                     "%s of %s", units_bytes(quota->storage_bytes).text,
                     units_bytes(quota->storage_max_bytes).text);
    else
        table_cell(table, STYLE_NONE,
                   quota->storage_bytes ? units_bytes(quota->storage_bytes).text : NULL);
}

/* The limits on running jobs that have a column only if some row has them. */
static const char *const held_resources[][2] = {
    { "nodes", "NODES" }, { "gpus", "GPUS" }, { "cpus", "CPUS" }, { "memory", "MEMORY" }
};

static const Wafer__Quota__Bound *held_limit(const Wafer__Quota *quota, const char *resource)
{
    for (size_t i = 0; i < quota->n_limits; i++)
        if (strcmp(quota->limits[i]->measure, "held") == 0 &&
            strcmp(quota->limits[i]->resource, resource) == 0)
            return quota->limits[i];
    return NULL;
}

static bool has_column(const Wafer__Quota *quota, const Wafer__Quota__Bound *limit)
{
    for (size_t i = 0; i < ELEMENTS(held_resources); i++)
        if (held_limit(quota, held_resources[i][0]) == limit)
            return true;
    return false;
}

static void cell_of_held(struct table *table, const Wafer__Quota__Bound *limit)
{
    char used[DECIMAL_TEXT_SIZE], most[DECIMAL_TEXT_SIZE];

    if (!limit) {
        table_cell(table, STYLE_NONE, NULL);
        return;
    }
    const char *unit = strcmp(limit->resource, "memory") == 0 ? "G" : "";
    decimal_format(limit->used->micro / 10000 * 10000, used);
    decimal_format(limit->max->micro / 10000 * 10000, most);
    table_format(table, limit->used->micro >= limit->max->micro ? STYLE_BAD : STYLE_NONE,
                 "%s%s of %s%s", used, unit, most, unit);
}

static void print_defaults(const struct command *command, const Wafer__Quota *quota, const char *name)
{
    owned(buffer_done) struct buffer qos = BUFFER_EMPTY;

    for (size_t i = 0; i < quota->n_qos_default; i++)
        buffer_format(&qos, "%s%s", i ? ", or else " : "", quota->qos_default[i]);
    if (qos.length)
        output_line(command, "%s %s: the default QOS is %.*s", kind_name(quota), name,
                    (int)qos.length, buffer_data(&qos));
    if (quota->has_cpus_default)
        output_line(command, "%s %s: the default number of CPUs per task is %u", kind_name(quota),
                    name, quota->cpus_default);
    if (quota->has_memory_default_bytes)
        output_line(command, "%s %s: the default memory per node is %s", kind_name(quota), name,
                    units_bytes(quota->memory_default_bytes).text);
}

static void print_notes(const struct command *command, const Wafer__Quota *quota)
{
    owned(buffer_done) struct buffer pools = BUFFER_EMPTY;
    owned(free) char *name = quota_name_text(quota);

    for (size_t i = 0; i < quota->n_pools; i++)
        buffer_format(&pools, "%s%s", i ? ", " : "", quota->pools[i]);
    if (pools.length)
        output_line(command, "%s %s: SYSTEMS and HOURS count only the pool%s %.*s",
                    kind_name(quota), name, quota->n_pools == 1 ? "" : "s",
                    (int)pools.length, buffer_data(&pools));
    if (quota->priority_max)
        output_line(command, "%s %s: the maximum priority is %s", kind_name(quota), name,
                    quota->priority_max);
    if (quota->priority_default)
        output_line(command, "%s %s: the default priority is %s", kind_name(quota), name,
                    quota->priority_default);
    if (quota->has_submitted_max)
        output_line(command, "%s %s: at most %u pending and running jobs", kind_name(quota), name,
                    quota->submitted_max);
    if (quota->has_job_systems_min)
        output_line(command, "%s %s: the minimum job size is %u", kind_name(quota), name,
                    quota->job_systems_min);
    if (quota->has_job_systems_max)
        output_line(command, "%s %s: the maximum job size is %u", kind_name(quota), name,
                    quota->job_systems_max);
    if (quota->has_limit_min_s)
        output_line(command, "%s %s: the minimum time limit is %s", kind_name(quota), name,
                    units_seconds(quota->limit_min_s).text);
    if (quota->has_grace_max_s)
        output_line(command, "%s %s: the maximum grace period is %s", kind_name(quota), name,
                    units_seconds(quota->grace_max_s).text);
    if (quota->system_renewal)
        output_line(command, "%s %s: HOURS returns to 0 on %s", kind_name(quota), name,
                    quota->system_renewal);
    for (size_t i = 0; i < quota->n_limits; i++)
        if (quota->limits[i]->note && !has_column(quota, quota->limits[i]))
            output_line(command, "%s %s: %s", kind_name(quota), name, quota->limits[i]->note);
    print_defaults(command, quota, name);
    if (quota->by_hand)
        output_line(command, "%s %s: overridden; 'wafer quota set %s:%s --reset' ends that",
                    kind_name(quota), name, kind_name(quota), name);
}

static bool is_same_party(const Wafer__Quota *a, const Wafer__Quota *b)
{
    return a->kind == b->kind && a->uid == b->uid && strcmp(a->name ?: "", b->name ?: "") == 0;
}

/* Each quota, followed by the quotas with `only` of the same user, project or queue, and then NULL.
 * `items` and `selective` are sorted alike. The caller frees the array. */
static const Wafer__Quota **rows_of(const Wafer__QuotaList *list)
{
    const Wafer__Quota **rows = memory_new((list->n_items + list->n_selective + 1) * sizeof(*rows));
    size_t count = 0, next = 0;

    for (size_t i = 0; i < list->n_items; i++) {
        rows[count++] = list->items[i];
        while (next < list->n_selective && is_same_party(list->items[i], list->selective[next]))
            rows[count++] = list->selective[next++];
    }
    return rows;
}

static void print_table(const struct command *command, const Wafer__QuotaList *list)
{
    const struct column usual[] = {
        { "KIND", 0, 0, false },
        { "NAME", list->n_selective ? 0 : 8, 0, false }, /* a selector is never cut */
        { "SYSTEMS", 0, 0, true },
        { "RUNNING", 0, 0, true },   { "PENDING", 0, 0, true }, { "ARRAY", 0, 3, true },
        { "MAX LIMIT", 0, 2, true }, { "DEFAULT", 0, 4, true }, { "HOURS", 0, 1, true },
        { "SPENT", 0, 1, true },
    };
    struct column columns[ELEMENTS(usual) + 1 + ELEMENTS(held_resources)];
    owned(free) const Wafer__Quota **rows = rows_of(list);
    bool has_storage = false, has_held[ELEMENTS(held_resources)] = {};
    size_t count = ELEMENTS(usual);

    memcpy(columns, usual, sizeof(usual));
    for (size_t i = 0; i < list->n_items; i++)
        has_storage |= list->items[i]->storage_bytes || list->items[i]->has_storage_max_bytes;
    if (has_storage)
        columns[count++] = (struct column){ "STORAGE", 0, 1, true };
    for (size_t n = 0; n < ELEMENTS(held_resources); n++) {
        for (size_t i = 0; rows[i]; i++)
            has_held[n] |= held_limit(rows[i], held_resources[n][0]) != NULL;
        if (has_held[n])
            columns[count++] = (struct column){ held_resources[n][1], 0, 0, true };
    }
    owned(table_free) struct table *table = table_new(columns, count, &command->out);

    for (size_t i = 0; rows[i]; i++) {
        const Wafer__Quota *quota = rows[i];
        owned(free) char *name = quota_name_text(quota);

        table_cell(table, STYLE_NONE, kind_name(quota));
        table_cell(table, STYLE_NONE, name);
        cell_of_most(table, quota->systems_used, quota->has_systems_max, quota->systems_max);
        cell_of_most(table, quota->running, quota->has_running_max, quota->running_max);
        cell_of_most(table, quota->pending, quota->has_pending_max, quota->pending_max);
        if (quota->has_array_max)
            table_format(table, STYLE_NONE, "%" PRIu32, quota->array_max);
        else
            table_cell(table, STYLE_NONE, NULL);
        cell_of_seconds(table, quota->has_limit_max_s, quota->limit_max_s);
        cell_of_seconds(table, quota->has_limit_default_s, quota->limit_default_s);
        cell_of_hours(table, quota);
        cell_of_money(table, quota);
        if (has_storage)
            cell_of_storage(table, quota);
        for (size_t n = 0; n < ELEMENTS(held_resources); n++)
            if (has_held[n])
                cell_of_held(table, held_limit(quota, held_resources[n][0]));
    }
    table_print(table, !command_has(command, FLAG_NO_HEADER));
    for (size_t i = 0; rows[i]; i++)
        print_notes(command, rows[i]);
}

/* Put the uid of `user` into the request. It must exist, unless the request names a project too. */
static int find_user(const struct command *command, struct connection *connection, const char *user,
                     Wafer__Request *request)
{
    bool shows = request->body_case == WAFER__REQUEST__BODY_QUOTA_SHOW, found;
    uint32_t *uid = shows ? &request->quota_show->uid : &request->quota_set->rule->uid;
    int exit = connection_find_user(connection, user, &found, uid);

    *(shows ? &request->quota_show->has_uid : &request->quota_set->rule->has_uid) = found;
    if (exit || found || (shows && request->quota_show->project))
        return exit;
    return message_fail(command, EXIT_NOTHING_MATCHED,
                        "there is no user '%s' on the controller's host", user);
}

static int ask(const struct command *command, Wafer__Request *request, const char *user)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *response = NULL;
    int exit = noun_check_columns(command, &quota_noun);

    if (!exit)
        exit = connection_open(command, &connection);
    if (!exit && user)
        exit = find_user(command, connection, user, request);
    if (!exit)
        exit = connection_call(connection, request, BIT(WAFER__RESPONSE__BODY_QUOTAS), &response);
    if (exit)
        return exit;
    if (response->warning)
        message_note(command, "warning: %s", response->warning);
    for (size_t i = 0; i < response->quotas->n_items; i++)
        user_fill_quota(response->quotas->items[i]);
    for (size_t i = 0; i < response->quotas->n_selective; i++)
        user_fill_quota(response->quotas->selective[i]);
    if (!noun_print_list(command, &quota_noun, &response->quotas->base))
        print_table(command, response->quotas);
    return 0;
}

/* KIND:NAME, into a rule that names its party. */
static int read_party(const struct command *command, const char *party, Wafer__QuotaRule *ret)
{
    const char *name = strchr(party, ':');
    size_t length = name ? (size_t)(name - party) : 0;

    if (length == 4 && strncmp(party, "user", length) == 0) {
        ret->user = (char *)name + 1;
    } else if (length == 7 && strncmp(party, "project", length) == 0) {
        ret->project = (char *)name + 1;
    } else if (length == 5 && strncmp(party, "queue", length) == 0) {
        ret->queue = (char *)name + 1;
    } else {
        return message_fail(command, EXIT_USAGE,
                            "invalid quota '%s'; use user:NAME, project:NAME or queue:NAME", party);
    }
    return 0;
}

int run_quota_show(const struct command *command)
{
    const char *party = command->target_count ? command->targets[0] : NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__QuotaShowRequest body = WAFER__QUOTA_SHOW_REQUEST__INIT;
    Wafer__QuotaRule rule = WAFER__QUOTA_RULE__INIT;

    if (party && strchr(party, ':')) {
        int exit = read_party(command, party, &rule);
        if (exit)
            return exit;
    } else if (party) { /* all that have that name */
        rule.user = rule.project = rule.queue = (char *)party;
    }
    body.project = rule.project;
    body.queue = rule.queue;
    request.body_case = WAFER__REQUEST__BODY_QUOTA_SHOW;
    request.quota_show = &body;
    return ask(command, &request, rule.user);
}

/* ---- by hand ---- */

/* Whose they are has been said: --set is for the limits alone. */
static int check_keys(const struct command *command)
{
    struct flag_values sets = command_values(command, FLAG_LIMITS);
    static const char *const parties[] = { "every", "user", "uid", "project", "queue" };

    for (size_t i = 0; i < sets.count; i++) {
        size_t length = strcspn(sets.items[i], "=");
        for (size_t j = 0; j < ELEMENTS(parties); j++)
            if (strlen(parties[j]) == length && strncmp(sets.items[i], parties[j], length) == 0)
                return message_fail(command, EXIT_USAGE, "--set %s: not a quota limit",
                                    sets.items[i]);
    }
    return 0;
}

/* The limits of --set, into a rule that names its party. */
static int set_limits(const struct command *command, Wafer__QuotaRule *party)
{
    struct flag_values sets = command_values(command, FLAG_LIMITS);
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__QuotaSetRequest body = WAFER__QUOTA_SET_REQUEST__INIT;
    struct bind_errors errors = { .items = NULL };

    if (!sets.count == !command_has(command, FLAG_RESET))
        return message_fail(command, EXIT_USAGE,
                            "specify either --set KEY=VALUE or --reset" HINT
                            "see 'wafer quota set -h'");
    int exit = check_keys(command);
    if (exit)
        return exit;
    owned(rule_free) Wafer__QuotaRule *rule = (Wafer__QuotaRule *)message_copy(&party->base);
    free(TAKE(rule->user)); /* the request names a uid */
    for (size_t i = 0; i < sets.count; i++)
        bind_set(&rule->base, sets.items[i], &errors);
    exit = errors.count ? message_bind(command, "--set", &errors) : 0;
    bind_errors_done(&errors);
    body.rule = rule;
    body.reason = (char *)command->values[FLAG_REASON];
    request.body_case = WAFER__REQUEST__BODY_QUOTA_SET;
    request.quota_set = &body;
    return exit ? exit : ask(command, &request, party->user);
}

int run_queue_set(const struct command *command)
{
    Wafer__QuotaRule rule = WAFER__QUOTA_RULE__INIT;

    rule.queue = (char *)command->targets[0];
    return set_limits(command, &rule);
}

int run_quota_set(const struct command *command)
{
    Wafer__QuotaRule rule = WAFER__QUOTA_RULE__INIT;
    int exit = read_party(command, command->targets[0], &rule);

    return exit ? exit : set_limits(command, &rule);
}
