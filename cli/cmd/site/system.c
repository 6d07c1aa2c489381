/* system — the verbs of `wafer system`. */
#include <inttypes.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/client/list_poll.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/text/table.h"
#include "cli/text/units.h"
#include "cli/view/machine.h"
#include "cli/view/noun.h"
#include "cli/view/output.h"
#include "cli/view/page.h"
#include "model/fault.h"

static const char *state_name(const Wafer__System *system)
{
    const ProtobufCEnumValue *value =
        protobuf_c_enum_descriptor_get_value(&wafer__system__state__descriptor, (int)system->state);

    return system->has_state && value ? value->name : "-";
}

/* Beside its state, why nothing starts there. */
static const char *marks(const Wafer__System *system)
{
    return system->drained && system->quarantined ? " drained quarantined"
           : system->drained                      ? " drained"
           : system->quarantined                  ? " quarantined"
           : system->unchecked                    ? " unchecked"
           : system->silent_since                 ? " silent"
           : system->spare                        ? " spare"
                                                  : "";
}

static enum style state_style(const Wafer__System *system)
{
    return (system->has_state && system->state != WAFER__SYSTEM__STATE__UP) || system->silent_since
               ? STYLE_BAD
               : STYLE_NONE;
}

/* Why it is drained, in quarantine, and in the state that it is in: all are worth knowing. */
static char *why_text(const Wafer__System *system)
{
    const char *whys[] = { system->drain_reason, system->quarantine_reason, system->reason };
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < ELEMENTS(whys); i++)
        if (whys[i] && *whys[i])
            buffer_format(&text, "%s%s", text.length ? "; " : "", whys[i]);
    return buffer_text(&text);
}

/* The name of a group begins with that of its host. */
static const char *place_of(const Wafer__System *system)
{
    return system->group ? system->group->name : system->host;
}

static void print_plain(const ProtobufCMessage *item)
{
    const Wafer__System *system = (const Wafer__System *)item;
    owned(free) char *why = why_text(system);
    struct record record = { 0 };

    output_text(&record, system->name);
    output_text(&record, system->pool);
    output_text(&record, system->platform);
    output_text(&record, system->host);
    output_text(&record, state_name(system));
    output_text(&record, system->has_drained ? system->drained ? "yes" : "no" : NULL);
    output_number(&record, system->has_job, system->job);
    output_time(&record, system->since);
    output_text(&record, why);
    output_text(&record, system->group ? system->group->name : NULL);
    output_end(&record);
}

static char *name_of(const ProtobufCMessage *item)
{
    return text_copy(((const Wafer__System *)item)->name);
}

static char *sentence_of(const ProtobufCMessage *item)
{
    const Wafer__System *system = (const Wafer__System *)item;
    owned(free) char *why = why_text(system);
    owned(free) char *job = system->has_job ? text_format(", job %" PRIu64, system->job) : NULL;

    return text_format("system %s: %s%s%s%s%s", system->name, state_name(system), marks(system),
                       job ? job : "", *why ? ": " : "", why);
}

const struct noun system_noun = {
    .item_schema = "wafer.system/v1",
    .list_schema = "wafer.system.list/v1",
    .type = &wafer__system__descriptor,
    .envelope = &wafer__system_item__descriptor,
    .name = name_of,
    .plain = print_plain,
    .sentence = sentence_of,
};

static void add_job(struct table *table, const Wafer__System *system)
{
    if (system->sharing_jobs > 1)
        table_format(table, STYLE_NONE, "%" PRIu32 " jobs", system->sharing_jobs);
    else if (system->has_job)
        table_format(table, STYLE_NONE, "%" PRIu64, system->job);
    else
        table_cell(table, STYLE_NONE, system->busy ? "busy" : NULL);
}

/* CPUs of one host and in the same state share a row. */
static bool shares_row(const Wafer__System *first, const Wafer__System *other)
{
    owned(free) char *why = why_text(first), *other_why = why_text(other);

    return first->is_cpu && other->is_cpu && strcmp(first->host, other->host) == 0 &&
           strcmp(first->pool, other->pool) == 0 && first->state == other->state &&
           strcmp(marks(first), marks(other)) == 0 && strcmp(why, other_why) == 0;
}

static void add_model(struct table *table, const Wafer__System *system, size_t count)
{
    const char *model = system->n_gpus ? machine_gpu_model(system->gpus[0]) : NULL;

    if (system->is_cpu)
        table_format(table, STYLE_NONE, "%zu CPU%s", count, count == 1 ? "" : "s");
    else if (model && system->n_gpus > 1)
        table_format(table, STYLE_NONE, "%zu x %s", system->n_gpus, model);
    else
        table_cell(table, STYLE_NONE, system->n_gpus ? model : system->platform);
}

/* Add one row for `count` systems. */
static void add_machine_row(struct table *table, Wafer__System *const *systems, size_t count,
                            bool shows_host)
{
    const Wafer__System *system = systems[0];
    owned(free) char *why = why_text(system);
    size_t jobs = 0;

    for (size_t i = 0; i < count; i++)
        jobs += systems[i]->busy || systems[i]->has_job;
    table_join(table, STYLE_NONE, system->name, count > 1 ? ".." : "",
               count > 1 ? systems[count - 1]->name : "", NULL);
    table_cell(table, STYLE_NONE, system->pool);
    add_model(table, system, count);
    table_format(table, state_style(system), "%s%s", state_name(system), marks(system));
    if (count > 1 && jobs)
        table_format(table, STYLE_NONE, "%zu job%s", jobs, jobs == 1 ? "" : "s");
    else
        add_job(table, system);
    table_cell(table, STYLE_NONE, shows_host ? system->host : NULL);
    if (system->n_gpus == 1 && system->gpus[0]->has_index)
        table_format(table, STYLE_NONE, "%" PRIu32, system->gpus[0]->index);
    else
        table_cell(table, STYLE_NONE, NULL);
    machine_add_gpu_use(table, system->gpus, system->n_gpus);
    table_cell(table, STYLE_NONE, why);
}

/* The table for real GPUs and CPUs, with a line for each host below it. */
static void print_machines(const struct command *command, const Wafer__SystemList *list)
{
    enum { FIRST_OPTIONAL = 5 };
    static const struct column columns[] = {
        { "SYSTEM", 0, 0, false }, { "POOL", 8, 1, false }, { "MODEL", 12, 0, false },
        { "STATE", 0, 0, false },  { "JOB", 0, 0, true },   { "HOST", 8, 0, false },
        { "GPU", 0, 0, true },     { "LOAD", 0, 0, true },  { "MEMORY", 0, 0, true },
        { "REASON", 12, 0, false },
    };
    owned(table_free) struct table *table = table_new(columns, ELEMENTS(columns), &command->out);
    owned(buffer_done) struct buffer line = BUFFER_EMPTY;
    bool has_several_hosts = false;

    for (size_t i = 1; i < list->n_items; i++)
        has_several_hosts |= strcmp(list->items[i]->host, list->items[0]->host) != 0;
    for (size_t first = 0, end; first < list->n_items; first = end) {
        end = first + 1;
        while (end < list->n_items && shares_row(list->items[first], list->items[end]))
            end++;
        add_machine_row(table, list->items + first, end - first, has_several_hosts);
    }
    table_omit_empty(table, FIRST_OPTIONAL, ELEMENTS(columns));
    table_print(table, !command_has(command, FLAG_NO_HEADER));
    for (size_t i = 0; i < list->n_items; i++) {
        owned(free) char *host = machine_host_text(list, i);
        if (host)
            output_line(command, "host %s: %s", list->items[i]->host, host);
    }
    machine_append_pools(&line, list, "; ", false);
    output_line(command, "%.*s", (int)line.length, buffer_data(&line));
}

static void print_table(const struct command *command, const ProtobufCMessage *message)
{
    const Wafer__SystemList *list = (const Wafer__SystemList *)message;
    static const struct column columns[] = {
        { "SYSTEM", 0, 0, false }, { "POOL", 8, 0, false },    { "PLATFORM", 8, 0, false },
        { "HOST", 8, 2, false },   { "STATE", 0, 0, false },   { "JOB", 0, 0, true },
        { "SINCE", 0, 1, false },  { "REASON", 16, 0, false },
    };
    owned(table_free) struct table *table = table_new(columns, ELEMENTS(columns), &command->out);
    size_t busy = 0;

    if (machine_is_listed(list)) {
        print_machines(command, list);
        return;
    }
    for (size_t i = 0; i < list->n_items; i++) {
        const Wafer__System *system = list->items[i];
        owned(free) char *why = why_text(system);

        busy += system->busy || system->has_job;
        table_cell(table, STYLE_NONE, system->name);
        table_cell(table, STYLE_NONE, system->pool);
        table_cell(table, STYLE_NONE, system->platform);
        table_cell(table, STYLE_NONE, place_of(system));
        table_format(table, state_style(system), "%s%s", state_name(system), marks(system));
        add_job(table, system);
        table_cell(table, STYLE_NONE,
                   system->since ? units_time(system->since->us, command->utc).text : NULL);
        table_cell(table, STYLE_NONE, why);
    }
    if (list->n_items)
        table_print(table, !command_has(command, FLAG_NO_HEADER));
    owned(free) char *count = noun_count(message, "system");
    output_line(command, "%s, %zu busy", count, busy);
}

static void print_group(const struct command *command, const Wafer__Group *group)
{
    page_format(command, "group", "%s: %" PRIu32 " systems, %" PRIu32 " free", group->name,
                group->systems, group->free);
    if (group->has_memory_bytes)
        page_format(command, "", "%s of MemoryX, %s used", units_bytes(group->memory_bytes).text,
                    units_bytes(group->memory_used_bytes).text);
    if (group->has_workers)
        page_format(command, "", "%" PRIu32 " input workers, %" PRIu32 " used", group->workers,
                    group->workers_used);
}

static void print_gpu(const struct command *command, const Wafer__GpuStatus *gpu)
{
    owned(free) char *name = gpu->has_index ? text_format("GPU %" PRIu32, gpu->index) : NULL;
    owned(free) char *memory = machine_gpu_memory(gpu);

    page_format(command, name ? name : "GPU", "%s%s%s%s",
                gpu->model ? gpu->model : "unknown model", gpu->uuid ? ", " : "",
                gpu->uuid ? gpu->uuid : "", gpu->mig ? ", MIG is on" : "");
    if (memory && gpu->has_load_percent)
        page_format(command, "", "%s of memory used, load %" PRIu32 "%%", memory, gpu->load_percent);
    else if (memory)
        page_format(command, "", "%s of memory used", memory);
}

static void print_page(const struct command *command, const Wafer__System *system)
{
    page_heading(command, state_style(system), "system %s  %s%s", system->name, state_name(system),
                 marks(system));
    page_field(command, "pool", system->pool);
    page_format(command, "platform", "%s%s", system->platform ? system->platform : "-",
                system->n_gpus ? " (for estimates)" : "");
    page_field(command, "host", system->host);
    for (size_t i = 0; i < system->n_gpus; i++)
        print_gpu(command, system->gpus[i]);
    if (system->group)
        print_group(command, system->group);
    page_time(command, "since", system->since);
    if (system->has_job)
        page_format(command, "job", "%" PRIu64, system->job);
    else if (system->busy)
        page_field(command, "job", "a job that you may not see");
    if (system->shared_fraction)
        page_format(command, "shared", "%g of the GPU, by %" PRIu32 " job%s",
                    (double)system->shared_fraction->micro / 1e6, system->sharing_jobs,
                    system->sharing_jobs == 1 ? "" : "s");
    if (system->reason)
        page_field(command, "reason", system->reason);
    if (system->drained) {
        page_time(command, "drained", system->drained_at);
        page_field(command, "", system->drain_reason);
    }
    if (system->drained && system->n_gpus && system->gpus[0]->foreign)
        page_format(command, "", "to share the GPU with that process: wafer system undrain %s",
                    system->name);
    if (system->quarantined) {
        page_time(command, "quarantined until", system->quarantined_until);
        page_field(command, "", system->quarantine_reason);
    }
    if (system->unchecked)
        page_field(command, "health", "failed; waiting for a health check");
    if (system->has_speed)
        page_format(command, "speed", "%.1f cluster seconds per second", system->speed);
}

/* The host acts on an order after this answer, so the state is the one before it. */
static void print_order(const struct command *command, const Wafer__System *system,
                        const char *order)
{
    bool has_reason = system->reason && *system->reason;

    if (!command_has(command, FLAG_QUIET))
        output_line(command, "system %s: %s requested, was %s%s%s", system->name, order,
                    state_name(system), has_reason ? ": " : "", has_reason ? system->reason : "");
}

static void print_fault(const struct command *command, const Wafer__System *system)
{
    print_order(command, system, command->targets[1]);
}

static void print_heal(const struct command *command, const Wafer__System *system)
{
    print_order(command, system, "heal");
}

/* What runs there goes on. */
static void print_drain(const struct command *command, const Wafer__System *system)
{
    owned(free) char *job =
        system->has_job ? text_format("; job %" PRIu64 " continues until it ends", system->job)
                        : NULL;

    if (!command_has(command, FLAG_QUIET))
        output_line(
            command, "system %s: %s%s%s%s", system->name,
            system->drained ? "drained" : "no longer drained", system->drain_reason ? ": " : "",
            system->drain_reason ? system->drain_reason : "", job && system->drained ? job : "");
}

static void print_each(const struct command *command, const Wafer__SystemList *systems,
                       void (*print)(const struct command *, const Wafer__System *))
{
    for (size_t i = 0; i < systems->n_items; i++)
        if (!noun_print_item(command, &system_noun, &systems->items[i]->base, false))
            print(command, systems->items[i]);
}

static int call_for_one(const struct command *command, Wafer__Request *request,
                        void (*print)(const struct command *, const Wafer__System *))
{
    owned(response_free) Wafer__Response *response = NULL;
    int exit = noun_check_columns(command, &system_noun);

    if (!exit)
        exit = connection_ask(command, request, BIT(WAFER__RESPONSE__BODY_SYSTEMS), &response);
    if (!exit)
        print_each(command, response->systems, print);
    return exit;
}

int run_system_ls(const struct command *command)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SystemListRequest body = WAFER__SYSTEM_LIST_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_SYSTEM_LIST;
    request.system_list = &body;
    return list_poll(command, &system_noun, &request, BIT(WAFER__RESPONSE__BODY_SYSTEMS),
                     print_table);
}

int run_system_show(const struct command *command)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SystemShowRequest body = WAFER__SYSTEM_SHOW_REQUEST__INIT;

    body.name = (char *)command->targets[0];
    request.body_case = WAFER__REQUEST__BODY_SYSTEM_SHOW;
    request.system_show = &body;
    return call_for_one(command, &request, print_page);
}

int run_system_fault(const struct command *command)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SystemFaultRequest body = WAFER__SYSTEM_FAULT_REQUEST__INIT;
    Wafer__Duration duration = WAFER__DURATION__INIT;
    Wafer__Decimal value = WAFER__DECIMAL__INIT;
    struct diag diag;

    if (fault_parse(command->targets[1], &body.kind, &value.micro, &diag) < 0)
        return message_fail(command, EXIT_USAGE, "%s", diag.text);
    int exit = command_duration(command, FLAG_FOR, &duration.us);
    if (exit)
        return exit;
    body.name = (char *)command->targets[0];
    body.has_kind = true;
    if (strchr(command->targets[1], '='))
        body.value = &value;
    if (command_has(command, FLAG_FOR))
        body.for_ = &duration;
    request.body_case = WAFER__REQUEST__BODY_SYSTEM_FAULT;
    request.system_fault = &body;
    return call_for_one(command, &request, print_fault);
}

int run_system_heal(const struct command *command)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SystemFaultRequest body = WAFER__SYSTEM_FAULT_REQUEST__INIT;

    body.name = (char *)command->targets[0];
    body.has_heal = body.heal = true;
    request.body_case = WAFER__REQUEST__BODY_SYSTEM_FAULT;
    request.system_fault = &body;
    return call_for_one(command, &request, print_heal);
}

int run_system_rm(const struct command *command)
{
    owned(response_free) Wafer__Response *response = NULL;
    owned(free) char *text = text_copy(command->values[FLAG_HOSTS]);
    owned(free) char **hosts = memory_new((text ? strlen(text) + 1 : 0) * sizeof(*hosts));
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SystemRemoveRequest body = WAFER__SYSTEM_REMOVE_REQUEST__INIT;

    if (!command->target_count && !text)
        return message_fail(command, EXIT_USAGE, "name the systems to remove, or give --hosts");
    for (char *rest = text, *host; (host = strsep(&rest, ","));)
        hosts[body.n_hosts++] = host;
    body.hosts = hosts;
    body.names = (char **)command->targets;
    body.n_names = command->target_count;
    body.reason = (char *)command->values[FLAG_REASON];
    body.has_dead = body.dead = command_has(command, FLAG_DEAD);
    request.body_case = WAFER__REQUEST__BODY_SYSTEM_REMOVE;
    request.system_remove = &body;
    int exit = noun_check_columns(command, &system_noun);
    if (!exit)
        exit = connection_ask(command, &request, BIT(WAFER__RESPONSE__BODY_SYSTEMS), &response);
    if (exit || noun_print_list(command, &system_noun, &response->systems->base))
        return exit;
    for (size_t i = 0; i < response->systems->n_items; i++)
        output_line(command, "system %s: %s", response->systems->items[i]->name,
                    response->systems->items[i]->busy ? "lost; its job is stopping" : "removed");
    return 0;
}

/* Send the drain request for each system of `host`, which is its name in Waferd or else that of its
 * machine, as sinfo prints it. `*ret_count` stays 0 if it has none. */
static int drain_host(const struct command *command, Wafer__Request *request, const char *host,
                      size_t *ret_count)
{
    owned(response_free) Wafer__Response *all = NULL;
    Wafer__Request listing = WAFER__REQUEST__INIT;
    Wafer__SystemListRequest body = WAFER__SYSTEM_LIST_REQUEST__INIT;

    listing.body_case = WAFER__REQUEST__BODY_SYSTEM_LIST;
    listing.system_list = &body;
    int exit = connection_ask(command, &listing, BIT(WAFER__RESPONSE__BODY_SYSTEMS), &all);
    bool is_own_name = false;
    for (size_t i = 0; !exit && i < all->systems->n_items; i++)
        is_own_name |= strcmp(all->systems->items[i]->host ?: "", host) == 0;
    for (size_t i = 0; !exit && i < all->systems->n_items; i++) {
        const Wafer__System *system = all->systems->items[i];
        const char *name = is_own_name ? system->host : system->hostname;
        if (!name || strcmp(name, host) != 0)
            continue;
        ++*ret_count;
        request->system_drain->name = system->name;
        exit = call_for_one(command, request, print_drain);
    }
    return exit;
}

/* A name that no system has may be that of a host. */
static int drain_named(const struct command *command, Wafer__Request *request, const char *name)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *response = NULL;
    int exit = noun_check_columns(command, &system_noun);
    size_t count = 0;

    request->system_drain->name = (char *)name;
    if (exit || (exit = connection_open(command, &connection)) ||
        (exit = connection_send(connection, request)) ||
        (exit = connection_answer(connection, &response)))
        return exit;
    if (response->body_case == WAFER__RESPONSE__BODY_SYSTEMS) {
        print_each(command, response->systems, print_drain);
        return 0;
    }
    if (response->body_case != WAFER__RESPONSE__BODY_ERROR)
        return message_fail(command, EXIT_PROTOCOL, "the controller sent an unexpected response");
    if (strcmp(response->error->code, "E_SYSTEM") == 0)
        exit = drain_host(command, request, name, &count);
    return exit || count ? exit : message_refused(command, response->error);
}

static int drain(const struct command *command, bool drained)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SystemDrainRequest body = WAFER__SYSTEM_DRAIN_REQUEST__INIT;

    body.drained = drained;
    body.reason = (char *)command->values[FLAG_REASON];
    request.body_case = WAFER__REQUEST__BODY_SYSTEM_DRAIN;
    request.system_drain = &body;
    int exit = 0;
    for (size_t i = 0; i < command->target_count; i++) {
        int failed = drain_named(command, &request, command->targets[i]);
        exit = exit ? exit : failed;
    }
    return exit;
}

int run_system_drain(const struct command *command)
{
    return drain(command, true);
}

int run_system_undrain(const struct command *command)
{
    return drain(command, false);
}
