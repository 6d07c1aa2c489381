/* `wafer usage`: system-hours, utilisation and cost over a period. */
#include <stdio.h>
#include <string.h>

#include "base/hint.h"
#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/options/message.h"
#include "cli/options/moment.h"
#include "cli/options/run.h"
#include "cli/text/table.h"
#include "cli/text/units.h"
#include "cli/text/user.h"
#include "cli/view/noun.h"
#include "cli/view/output.h"
#include "model/view.h"

#define USAGE BODY_BIT(WAFER__RESPONSE__BODY_USAGE)

enum { KEYS = 4, NUMBERS = 4 };

/* ---- output ---- */

static struct unit_text decimal(const Wafer__Decimal *value, unsigned digits)
{
    return value ? units_decimal(value->micro, digits) : (struct unit_text){ "n/a" };
}

/* The keys that the rows are grouped by. Returns their number. */
static size_t keys_of(const Wafer__Usage *usage, const char *ret[static KEYS])
{
    const char *const all[KEYS] = { usage->project, usage->user, usage->pool, usage->priority };
    size_t count = 0;

    for (size_t i = 0; i < KEYS; i++)
        if (all[i])
            ret[count++] = all[i];
    return count;
}

static void print_fields(const Wafer__Usage *usage, struct record *record,
                         void (*put)(struct record *, const char *))
{
    const char *keys[KEYS];

    for (size_t i = 0, count = keys_of(usage, keys); i < count; i++)
        put(record, keys[i]);
    put(record, decimal(usage->system_hours, 4).text);
    put(record, decimal(usage->utilisation, 6).text);
    put(record, decimal(usage->cost, 2).text);
    put(record, usage->currency ? usage->currency : "n/a");
}

static void print_plain(const ProtobufCMessage *item)
{
    struct record record = { 0 };

    print_fields((const Wafer__Usage *)item, &record, output_text);
    output_end(&record);
}

static char *name_of(const ProtobufCMessage *item)
{
    const char *keys[KEYS];

    return text_copy(keys_of((const Wafer__Usage *)item, keys) && *keys[0] ? keys[0] : "-");
}

static const struct noun usage_noun = {
    .item_schema = "wafer.usage/v1",
    .list_schema = "wafer.usage.list/v1",
    .type = &wafer__usage__descriptor,
    .envelope = &wafer__usage_item__descriptor,
    .name = name_of,
    .plain = print_plain,
};

static void print_csv(const struct command *command, const Wafer__UsageRequest *asked,
                      const Wafer__UsageList *list)
{
    if (!command_has(command, FLAG_NO_HEADER))
        printf("%s%s%s%ssystem_hours,utilisation,cost,currency,first_day,last_day\r\n",
               asked->by_project ? "project," : "", asked->by_user ? "user," : "",
               asked->by_pool ? "pool," : "", asked->by_priority ? "priority," : "");
    for (size_t i = 0; i < list->n_items; i++) {
        print_fields(list->items[i], &(struct record){ 0 }, output_csv);
        printf(",%.10s,%.10s\r\n", units_time(list->since->us, true).text,
               units_time(list->until->us - 1, true).text);
    }
}

static void print_table(const struct command *command, const Wafer__UsageRequest *asked,
                        const Wafer__UsageList *list)
{
    static const char *const titles[] = { "PROJECT",      "USER",        "POOL", "PRIORITY",
                                          "SYSTEM-HOURS", "UTILISATION", "COST", "CURRENCY" };
    const bool is_grouped[KEYS] = { asked->by_project, asked->by_user, asked->by_pool,
                                    asked->by_priority };
    struct column columns[ELEMENTS(titles)];
    size_t count = 0;

    for (size_t i = 0; i < ELEMENTS(titles); i++)
        if (i >= KEYS || is_grouped[i])
            columns[count++] = (struct column){ .title = titles[i], .right = i >= KEYS };
    owned(table_free) struct table *table = table_new(columns, count, &command->out);
    for (size_t i = 0; i < list->n_items; i++) {
        const Wafer__Usage *usage = list->items[i];
        const char *keys[KEYS] = { NULL };
        keys_of(usage, keys);
        for (size_t k = 0; k + NUMBERS < count; k++)
            table_cell(table, STYLE_NONE, keys[k]);
        table_cell(table, STYLE_NONE, decimal(usage->system_hours, 2).text);
        if (usage->utilisation)
            table_format(table, STYLE_NONE, "%.1f%%", (double)usage->utilisation->micro / 1e4);
        else
            table_cell(table, STYLE_NONE, "n/a");
        table_cell(table, STYLE_NONE, decimal(usage->cost, 2).text);
        table_cell(table, STYLE_NONE, usage->currency);
    }
    table_print(table, !command_has(command, FLAG_NO_HEADER));
    output_line(command, "%.10s to %.10s (UTC)", units_time(list->since->us, true).text,
                units_time(list->until->us - 1, true).text);
}

/* ---- the request ---- */

static int read_keys(const struct command *command, Wafer__UsageRequest *body)
{
    struct flag_values keys = command_values(command, FLAG_BY);

    body->has_by_project = body->has_by_user = body->has_by_pool = true;
    body->by_project = keys.count == 0;
    for (size_t i = 0; i < keys.count; i++)
        if (strcasecmp(keys.items[i], "project") == 0 || strcasecmp(keys.items[i], "account") == 0)
            body->by_project = true;
        else if (strcasecmp(keys.items[i], "user") == 0)
            body->by_user = true;
        else if (strcasecmp(keys.items[i], "pool") == 0 || strcasecmp(keys.items[i], "queue") == 0)
            body->by_pool = true;
        else if (strcasecmp(keys.items[i], "priority") == 0)
            body->has_by_priority = body->by_priority = true;
        else
            return message_fail(command, EXIT_USAGE,
                                "--by: unknown key '%s'" HINT "use project, user, pool or priority",
                                keys.items[i]);
    return 0;
}

/* A date is a day of UTC, like the accounts. A duration counts back from the controller's time. */
static int read_day(const struct command *command, enum flag_id flag, Wafer__Time **ret)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__UsageRequest body = WAFER__USAGE_REQUEST__INIT;
    struct moment moment;
    int exit = moment_read_flag(command, flag, true, &moment);

    request.body_case = WAFER__REQUEST__BODY_USAGE;
    request.usage = &body;
    if (!exit && moment.is_ago)
        exit = connection_ask(command, &request, USAGE, &response);
    if (!exit && moment.is_given)
        *ret = view_time(response ? response->usage->until->us - moment.us : moment.us);
    return exit;
}

static int ask(const struct command *command, Wafer__UsageRequest body, Wafer__Response **ret)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    int exit = read_day(command, FLAG_FIRST_DAY, &body.since);

    if (!exit)
        exit = read_day(command, FLAG_LAST_DAY, &body.until);
    request.body_case = WAFER__REQUEST__BODY_USAGE;
    request.usage = &body;
    if (!exit)
        exit = connection_ask(command, &request, USAGE, ret);
    free(body.since);
    free(body.until);
    return exit;
}

int run_usage(const struct command *command)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__UsageRequest body = WAFER__USAGE_REQUEST__INIT;
    const char *format = command->values[FLAG_USAGE_FORMAT];
    bool is_csv = format && strcasecmp(format, "csv") == 0;
    bool is_json = format && strcasecmp(format, "json") == 0;

    if (format && !is_csv && !is_json && strcasecmp(format, "table") != 0)
        return message_fail(command, EXIT_USAGE,
                            "--format: unknown format '%s'" HINT "use table, json or csv", format);
    int exit = read_keys(command, &body);
    if (!exit)
        exit = noun_check_columns(command, &usage_noun);
    if (!exit)
        exit = ask(command, body, &response);
    if (exit)
        return exit;
    Wafer__UsageList *list = response->usage;
    for (size_t i = 0; i < list->n_items; i++)
        if (list->items[i]->has_uid && !list->items[i]->user)
            list->items[i]->user = text_copy(user_name(list->items[i]->uid));
    for (size_t i = 0; i < list->n_warnings; i++)
        message_note(command, "%s", list->warnings[i]);
    if (is_csv)
        print_csv(command, &body, list);
    else if (is_json)
        output_json(&list->base);
    else if (format || !noun_print_list(command, &usage_noun, &list->base))
        print_table(command, &body, list);
    return 0;
}
