/* reservation — the verbs of `wafer resv`. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/timestamp.h"
#include "cli/client/connection.h"
#include "cli/client/list_poll.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/options/slurm_time.h"
#include "cli/text/table.h"
#include "cli/text/units.h"
#include "cli/text/user.h"
#include "cli/view/noun.h"
#include "cli/view/output.h"
#include "cli/view/page.h"
#include "model/bind/bind_scalar.h"
#include "model/calendar.h"

static const Wafer__Time *next_from(const Wafer__Reservation *item)
{
    return item->n_windows ? item->windows[0]->from : NULL;
}

static const Wafer__Time *next_until(const Wafer__Reservation *item)
{
    return item->n_windows ? item->windows[0]->until : NULL;
}

/* "s1,s2", "host h1", "all of wafer". */
static char *places_of(const Wafer__Reservation *item)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < item->n_systems; i++)
        buffer_format(&text, "%s%s", text.length ? "," : "", item->systems[i]);
    for (size_t i = 0; i < item->n_hosts; i++)
        buffer_format(&text, "%shost %s", text.length ? "," : "", item->hosts[i]);
    for (size_t i = 0; i < item->n_groups; i++)
        buffer_format(&text, "%sgroup %s", text.length ? "," : "", item->groups[i]);
    if (!text.length)
        buffer_format(&text, "all of %s", item->pool ? item->pool : "the pool");
    return buffer_text(&text);
}

/* "anna,project nlp"; empty for maintenance. */
static char *users_of(const Wafer__Reservation *item)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < item->n_uids; i++)
        buffer_format(&text, "%s%s", i ? "," : "", user_name(item->uids[i]));
    for (size_t i = 0; i < item->n_projects; i++)
        buffer_format(&text, "%sproject %s", text.length ? "," : "", item->projects[i]);
    return buffer_text(&text);
}

static void print_plain(const ProtobufCMessage *message)
{
    const Wafer__Reservation *item = (const Wafer__Reservation *)message;
    owned(free) char *places = places_of(item);
    owned(free) char *users = users_of(item);
    owned(free) char *when = item->calendar ? calendar_text(item->calendar) : NULL;
    struct record record = { 0 };

    output_text(&record, item->name);
    output_text(&record, item->pool);
    output_text(&record, places);
    output_number(&record, item->has_count, item->count);
    output_text(&record, users);
    output_time(&record, next_from(item));
    output_time(&record, next_until(item));
    output_text(&record, when);
    output_text(&record, item->reason);
    output_end(&record);
}

static char *name_of(const ProtobufCMessage *item)
{
    return text_copy(((const Wafer__Reservation *)item)->name);
}

static char *sentence_of(const ProtobufCMessage *message)
{
    const Wafer__Reservation *item = (const Wafer__Reservation *)message;
    char from[TIMESTAMP_TEXT_SIZE] = "never";

    if (next_from(item))
        timestamp_format(next_from(item)->us, from);
    return text_format("reservation %s: next window %s", item->name, from);
}

const struct noun reservation_noun = {
    .item_schema = "wafer.reservation/v1",
    .list_schema = "wafer.reservation.list/v1",
    .type = &wafer__reservation__descriptor,
    .envelope = &wafer__reservation_item__descriptor,
    .name = name_of,
    .plain = print_plain,
    .sentence = sentence_of,
};

static void cell_time(struct table *table, const struct command *command, const Wafer__Time *time)
{
    table_cell(table, STYLE_NONE, time ? units_time(time->us, command->utc).text : NULL);
}

static void print_table(const struct command *command, const ProtobufCMessage *message)
{
    const Wafer__ReservationList *list = (const Wafer__ReservationList *)message;
    static const struct column columns[] = {
        { "NAME", 0, 0, false },    { "SYSTEMS", 16, 0, false }, { "FOR", 12, 3, false },
        { "NEXT", 0, 0, false },    { "UNTIL", 0, 2, false },    { "WHEN", 16, 4, false },
        { "REASON", 16, 5, false },
    };
    owned(table_free) struct table *table = table_new(columns, ELEMENTS(columns), &command->out);

    for (size_t i = 0; i < list->n_items; i++) {
        const Wafer__Reservation *item = list->items[i];
        owned(free) char *places = places_of(item);
        owned(free) char *users = users_of(item);
        owned(free) char *when = item->calendar ? calendar_text(item->calendar) : NULL;
        table_cell(table, STYLE_NONE, item->name);
        table_cell(table, STYLE_NONE, places);
        table_cell(table, STYLE_NONE, *users ? users : "maintenance");
        cell_time(table, command, next_from(item));
        cell_time(table, command, next_until(item));
        table_cell(table, STYLE_NONE, when);
        table_cell(table, STYLE_NONE, item->reason);
    }
    if (list->n_items)
        table_print(table, !command_has(command, FLAG_NO_HEADER));
    owned(free) char *count = noun_count(message, "reservation");
    output_line(command, "%s", count);
}

int run_resv_ls(const struct command *command)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ReservationListRequest body = WAFER__RESERVATION_LIST_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_RESERVATION_LIST;
    request.reservation_list = &body;
    return list_poll(command, &reservation_noun, &request, BIT(WAFER__RESPONSE__BODY_RESERVATIONS),
                     print_table);
}

/* `connection` NULL: open one. */
static int call_for_one(const struct command *command, struct connection *connection,
                        Wafer__Request *request,
                        void (*print)(const struct command *, const Wafer__Reservation *))
{
    owned(response_free) Wafer__Response *response = NULL;
    const bit_set body = BIT(WAFER__RESPONSE__BODY_RESERVATIONS);
    int exit = noun_check_columns(command, &reservation_noun);

    if (!exit)
        exit = connection ? connection_call(connection, request, body, &response)
                          : connection_ask(command, request, body, &response);
    for (size_t i = 0; !exit && i < response->reservations->n_items; i++) {
        const Wafer__Reservation *item = response->reservations->items[i];
        if (!noun_print_item(command, &reservation_noun, &item->base, false) &&
            !command_has(command, FLAG_QUIET))
            print(command, item);
    }
    if (!exit && response->warning)
        message_note(command, "warning: %s", response->warning);
    return exit;
}

/* ---- show ---- */

static void print_page(const struct command *command, const Wafer__Reservation *item)
{
    owned(free) char *places = places_of(item);
    owned(free) char *users = users_of(item);
    owned(free) char *when = item->calendar ? calendar_text(item->calendar) : NULL;
    owned(buffer_done) struct buffer running = BUFFER_EMPTY;

    page_heading(command, STYLE_NONE, "reservation %s", item->name);
    owned(buffer_done) struct buffer unavailable = BUFFER_EMPTY;
    for (size_t i = 0; i < item->n_unavailable; i++)
        buffer_format(&unavailable, "%s%s", i ? "," : "; unavailable: ", item->unavailable[i]);
    owned(free) char *others = buffer_text(&unavailable);
    page_format(command, "systems", "%s: %zu now%s", places, item->count - item->n_unavailable, others);
    page_field(command, "for", *users ? users : "maintenance");
    page_field(command, "when", when);
    for (size_t i = 0; i < item->n_windows; i++)
        page_format(command, i ? "" : "windows", "%s to %s",
                    units_time(item->windows[i]->from->us, command->utc).text,
                    units_time(item->windows[i]->until->us, command->utc).text);
    if (item->reason && *item->reason)
        page_field(command, "reason", item->reason);
    for (size_t i = 0; i < item->n_running; i++)
        buffer_format(&running, "%s%" PRIu64, i ? ", " : "", item->running[i]);
    owned(free) char *jobs = buffer_text(&running);
    if (item->n_running)
        page_format(command, "conflicts", "running jobs that overlap the next window: %s", jobs);
}

int run_resv_show(const struct command *command)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ReservationListRequest body = WAFER__RESERVATION_LIST_REQUEST__INIT;

    body.name = (char *)command->targets[0];
    request.body_case = WAFER__REQUEST__BODY_RESERVATION_LIST;
    request.reservation_list = &body;
    return call_for_one(command, NULL, &request, print_page);
}

/* ---- new ---- */

static void print_new(const struct command *command, const Wafer__Reservation *item)
{
    owned(free) char *places = places_of(item);
    owned(free) char *when = item->calendar ? calendar_text(item->calendar) : NULL;

    output_line(command, "reservation %s: %s, %s (%" PRIu32 " system%s)", item->name, places,
                when ? when : "-", item->count, item->count == 1 ? "" : "s");
    for (size_t i = 0; i < item->n_running; i++)
        output_line(command, "job %" PRIu64 " overlaps the reservation and continues until it ends",
                    item->running[i]);
}

/* The words of a flag between commas; the array and its first word are the caller's. */
static char **words_of(const struct command *command, enum flag_id flag, size_t *ret_count)
{
    const char *text = command->values[flag];
    char *rest = text_copy(text ? text : ""), **words = NULL;
    size_t capacity = 0;

    *ret_count = 0;
    for (char *word; (word = strsep(&rest, ","));) {
        ARRAY_RESERVE(words, *ret_count, capacity);
        words[(*ret_count)++] = word;
    }
    if (!text)
        *ret_count = 0;
    return words;
}

static void words_free(char **words)
{
    if (words)
        free(words[0]);
    free(words);
}
OWNED_DEFINE(words_free, char **);

static int find_uid(const struct command *command, struct connection *connection, const char *name,
                    uint32_t *ret)
{
    bool found;
    int exit = connection_find_user(connection, name, &found, ret);

    return exit || found ? exit
                         : message_fail(command, EXIT_USAGE, "--users: unknown user '%s'", name);
}

static int find_value(const struct command *command, enum flag_id flag,
                      const ProtobufCEnumDescriptor *type, const char *word, int *ret)
{
    const ProtobufCEnumValue *value = scalar_find_enum(type, word);
    owned(buffer_done) struct buffer names = BUFFER_EMPTY;

    for (size_t i = 0; i < type->n_values; i++)
        buffer_format(&names, "%s%s", i ? ", " : "", type->values[i].name);
    owned(free) char *known = buffer_text(&names);
    if (!value)
        return message_fail(command, EXIT_USAGE, "--%s: '%s' is not one of %s", flags[flag].name,
                            word, known);
    *ret = value->value;
    return 0;
}

/* A day such as "tue", "Tuesday" or "second-tue". Its week is added to the calendar. */
static int read_day(const struct command *command, const char *text, Wafer__Calendar *calendar,
                    int *ret)
{
    static const char *const names[] = { "monday", "tuesday",  "wednesday", "thursday",
                                         "friday", "saturday", "sunday" };
    uint32_t week = calendar_week_parse(&text);

    if (week)
        calendar->weeks[calendar->n_weeks++] = week;
    else if (calendar->every == WAFER__CALENDAR__EVERY__monthly)
        return message_fail(command, EXIT_USAGE,
                            "--on: '%s' is not a day such as second-tue or last-fri; to repeat the "
                            "date of --start, omit --on",
                            text);
    for (size_t i = 0; i < ELEMENTS(names); i++)
        if (strcasecmp(text, names[i]) == 0)
            text = wafer__calendar__weekday__descriptor.values[i].name;
    return find_value(command, FLAG_ON, &wafer__calendar__weekday__descriptor, text, ret);
}

/* --start in a form that the controller reads, or NULL. The flag also takes those of --begin. */
static char *read_start(const struct command *command)
{
    const char *text = command->values[FLAG_WINDOW_START], *zone = command->values[FLAG_ZONE];

    if (!text)
        return NULL;
    /* The controller knows its own clock, and the times that a zone skips. */
    bool is_dated = timestamp_parse_local(text, &(int64_t){ 0 }, &(struct diag){ 0 }) == 0;
    bool is_for_controller = strcasecmp(text, "now") == 0 || (zone && is_dated);
    return (is_for_controller ? NULL : slurm_time_resolve_in_zone(text, zone)) ?: text_copy(text);
}

/* Read the other flags that set the reservation's times. `days` and the calendar's weeks must have room
 * for every day in --on. */
static int read_calendar(const struct command *command, Wafer__Calendar *calendar,
                         Wafer__Calendar__Weekday *days, char *const *on, size_t on_count)
{
    int exit = 0, value = WAFER__CALENDAR__EVERY__once;

    calendar->zone = (char *)command->values[FLAG_ZONE];
    if (!calendar->start || !command_has(command, FLAG_WINDOW))
        return message_fail(command, EXIT_USAGE, "--start TIME and --for DUR are required");
    exit = command_duration(command, FLAG_WINDOW, &calendar->duration->us);
    if (!exit && command_has(command, FLAG_EVERY))
        exit = find_value(command, FLAG_EVERY, &wafer__calendar__every__descriptor,
                          command->values[FLAG_EVERY], &value);
    calendar->every = (Wafer__Calendar__Every)value;
    calendar->on = days;
    for (size_t i = 0; !exit && i < on_count; i++) {
        exit = read_day(command, on[i], calendar, &value);
        days[calendar->n_on++] = (Wafer__Calendar__Weekday)value;
    }
    if (!exit && command_has(command, FLAG_UNTIL)) {
        struct diag diag;
        if (timestamp_parse(command->values[FLAG_UNTIL], &calendar->until->us, &diag) < 0)
            return message_fail(command, EXIT_USAGE, "--until: %s", diag.text);
    } else {
        calendar->until = NULL;
    }
    return exit;
}

int run_resv_new(const struct command *command)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ReservationNewRequest body = WAFER__RESERVATION_NEW_REQUEST__INIT;
    Wafer__Calendar calendar = WAFER__CALENDAR__INIT;
    Wafer__Duration duration = WAFER__DURATION__INIT;
    Wafer__Time until = WAFER__TIME__INIT;
    owned(connection_close) struct connection *connection = NULL;
    size_t on_count, user_count;
    owned(words_free) char **on = words_of(command, FLAG_ON, &on_count);
    owned(words_free) char **users = words_of(command, FLAG_USERS, &user_count);
    owned(words_free) char **systems = words_of(command, FLAG_OF_SYSTEMS, &body.n_systems);
    owned(words_free) char **hosts = words_of(command, FLAG_HOSTS, &body.n_hosts);
    owned(words_free) char **group_names = words_of(command, FLAG_GROUPS, &body.n_groups);
    owned(words_free) char **projects = words_of(command, FLAG_PROJECTS, &body.n_projects);
    owned(free) Wafer__Calendar__Weekday *days = memory_new((on_count + 1) * sizeof(*days));
    owned(free) uint32_t *uids = memory_new((user_count + 1) * sizeof(*uids));
    owned(free) uint32_t *weeks = memory_new((on_count + 1) * sizeof(*weeks));
    owned(free) char *start = read_start(command);

    calendar.start = start;
    calendar.weeks = weeks;
    calendar.duration = &duration;
    calendar.until = &until;
    int exit = read_calendar(command, &calendar, days, on, on_count);
    if (!exit && user_count)
        exit = connection_open(command, &connection);
    for (size_t i = 0; !exit && i < user_count; i++)
        exit = find_uid(command, connection, users[i], &uids[i]);
    if (exit)
        return exit;
    body.name = (char *)command->targets[0];
    body.pool = (char *)command->values[FLAG_OF_POOL];
    body.systems = systems;
    body.hosts = hosts;
    body.groups = group_names;
    body.uids = uids;
    body.n_uids = user_count;
    body.projects = projects;
    body.has_replace = body.replace = command_has(command, FLAG_REPLACE);
    body.calendar = &calendar;
    body.reason = (char *)command->values[FLAG_REASON];
    body.has_force = body.force = command_has(command, FLAG_FORCE);
    request.body_case = WAFER__REQUEST__BODY_RESERVATION_NEW;
    request.reservation_new = &body;
    return call_for_one(command, connection, &request, print_new);
}

/* ---- rm ---- */

static void print_removed(const struct command *command, const Wafer__Reservation *item)
{
    output_line(command, "reservation %s: removed", item->name);
}

int run_resv_rm(const struct command *command)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ReservationRemoveRequest body = WAFER__RESERVATION_REMOVE_REQUEST__INIT;

    body.name = (char *)command->targets[0];
    body.reason = (char *)command->values[FLAG_REASON];
    request.body_case = WAFER__REQUEST__BODY_RESERVATION_REMOVE;
    request.reservation_remove = &body;
    return call_for_one(command, NULL, &request, print_removed);
}
