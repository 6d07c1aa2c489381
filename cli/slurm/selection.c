#include "cli/slurm/selection.h"
#include "cli/client/accounts.h"

#include <signal.h>
#include <string.h>

#include "base/duration.h"
#include "base/hostlist.h"
#include "base/sort.h"
#include "batch/batch_script.h"
#include "cli/client/listing.h"
#include "cli/options/message.h"
#include "cli/slurm/format/states.h"
#include "cli/slurm/slurm.h"
#include "model/job/job.h"
#include "model/message.h"

void selection_init(struct selection *selection, const struct command *command)
{
    *selection =
        (struct selection){ .command = command,
                            .request = message_create(&wafer__job_table_request__descriptor) };
}

void selection_done(struct selection *selection)
{
    connection_close(selection->connection);
    wafer__job_table_request__free_unpacked(selection->request, NULL);
    strings_done(&selection->users);
    strings_done(&selection->hosts);
    strings_done(&selection->reservations);
    strings_done(&selection->qos);
    strings_done(&selection->steps);
    for (size_t i = 0; i < selection->count; i++)
        wafer__job_row__free_unpacked(selection->rows[i], NULL);
    free(selection->rows);
    response_free(selection->systems);
    for (size_t i = 0; i < selection->node_count; i++)
        free(selection->nodes[i].systems);
    free(selection->nodes);
}

/* ---- filters ---- */

static int add_job(struct selection *selection, const char *id)
{
    const char *own = getenv(BATCH_VARIABLE) ? getenv("SLURM_JOB_ID") : NULL;
    const char *array = getenv("SLURM_ARRAY_JOB_ID"), *index = getenv("SLURM_ARRAY_TASK_ID");
    Wafer__Target target;

    /* The id of an array's first task also names the whole array, but a task means itself. */
    bool is_own_task = own && array && index && strcmp(id, own) == 0;
    owned(free) char *text = is_own_task ? text_format("%s_%s", array, index) : text_copy(id);
    char *step = strchr(text, '.');
    if (step && !selection->allows_steps)
        return slurm_fail(selection->command, "job steps such as %s are not supported", text);
    if (step)
        *step++ = '\0';
    if (job_target_parse(text, &target) < 0 || !target.has_job)
        return slurm_fail(selection->command, "Invalid job id %s", text);
    MESSAGE_APPEND(selection->request, jobs, MESSAGE_COPY(&target));
    strings_add(&selection->steps, text_copy(step ? step : ""));
    return 0;
}

bool selection_has_step(const struct selection *selection, const Wafer__JobRow *row,
                        const char *step)
{
    for (size_t i = 0; i < selection->steps.count; i++) {
        const Wafer__Target *target = selection->request->jobs[i];
        const char *wanted = selection->steps.items[i];
        bool is_of_array = row->has_array_id && row->array_id == target->job;
        bool is_meant = target->has_index ? is_of_array && row->array_index == target->index
                                          : is_of_array || row->id == target->job;
        if (is_meant && (!*wanted || (step && strcmp(wanted, step) == 0)))
            return true;
    }
    return selection->steps.count == 0;
}

/* The tasks of an array are written like hosts, as in 7_[1-5,8%2]. */
static int add_jobs(struct selection *selection, const char *list)
{
    owned(strings_done) struct strings ids = { NULL, 0 };
    owned(free) char *copy = text_copy(list);
    struct diag diag;

    for (char *limit; (limit = strchr(copy, '%')) && strchr(limit, ']');)
        memmove(limit, strchr(limit, ']'), strlen(strchr(limit, ']')) + 1);
    if (hostlist_expand(copy, &ids, &diag) < 0 || ids.count == 0)
        return slurm_fail(selection->command, "Invalid job id %s", list);
    for (size_t i = 0; i < ids.count; i++)
        if (add_job(selection, ids.items[i]))
            return EXIT_FAILURE;
    return 0;
}

static int add_state(struct selection *selection, const char *name)
{
    unsigned states;

    if (!slurm_states_parse(name, &states))
        return slurm_fail(selection->command, "Invalid job state specified: %s", name);
    selection->has_states = true;
    selection->states |= states;
    return 0;
}

int selection_add(struct selection *selection, enum filter filter, const char *list)
{
    Wafer__JobTableRequest *request = selection->request;
    owned(free) char *copy = text_copy(list);
    struct diag diag;

    if (filter == BY_JOB)
        return add_jobs(selection, list);
    /* An empty filter would select every job, and scancel would cancel them. */
    if (!list[strspn(list, ", \n")])
        return slurm_fail(selection->command, "a filter has no value");
    if (filter == BY_NODE)
        return hostlist_expand(list, &selection->hosts, &diag) < 0
                   ? slurm_fail(selection->command, "%s", diag.text)
                   : 0;
    if (filter == BY_NAME && strchr(list, ',')) /* a name may have commas of its own */
        MESSAGE_APPEND(request, names, text_copy(list));
    if (filter == BY_RESERVATION)
        SET(request, with_details, true);
    for (char *rest = copy, *value; (value = strsep(&rest, ","));) {
        if (!*value)
            continue;
        if (filter == BY_USER)
            strings_add(&selection->users, text_copy(value));
        else if (filter == BY_NAME)
            MESSAGE_APPEND(request, names, text_copy(value));
        else if (filter == BY_PARTITION)
            MESSAGE_APPEND(request, queues, text_copy(value));
        else if (filter == BY_ACCOUNT)
            MESSAGE_APPEND(request, projects, text_copy(value));
        else if (filter == BY_RESERVATION)
            strings_add(&selection->reservations, text_copy(value));
        else if (filter == BY_QOS)
            strings_add(&selection->qos, text_copy(value));
        else if (add_state(selection, value))
            return EXIT_FAILURE;
    }
    return 0;
}

void selection_add_ended(struct selection *selection, int64_t since_us)
{
    selection->request->ended_since = message_create(&wafer__time__descriptor);
    selection->request->ended_since->us = since_us;
}

void selection_add_recent(struct selection *selection)
{
    selection->request->ended_within = message_create(&wafer__duration__descriptor);
    selection->request->ended_within->us = RECENT_JOB_US;
}

/* ---- requests ---- */

int selection_connect(struct selection *selection)
{
    return selection->connection ? 0 : connection_open(selection->command, &selection->connection);
}

int selection_call(struct selection *selection, Wafer__Request *request,
                   Wafer__Response__BodyCase body, Wafer__Response **ret)
{
    return selection_connect(selection) ||
           connection_call_again(&selection->connection, request, BODY_BIT(body), ret);
}

int selection_show(struct selection *selection, Wafer__Target *target, Wafer__Response **ret)
{
    return selection_connect(selection) ||
           connection_show_again(&selection->connection, target, ret);
}

int selection_change(struct selection *selection, Wafer__Request *request, bool allows_ended)
{
    owned(response_free) Wafer__Response *response = NULL;

    if (getenv(BATCH_VARIABLE)) /* the change may stop this job before the reply has been read */
        signal(SIGTERM, SIG_IGN);
    if (selection_connect(selection) || connection_send(selection->connection, request) ||
        connection_answer(selection->connection, &response))
        return EXIT_FAILURE;
    if (response->warning)
        message_note(selection->command, "warning: %s", response->warning);
    if (response->body_case != WAFER__RESPONSE__BODY_ERROR ||
        (allows_ended && (strcmp(response->error->code, "E_ENDED") == 0 ||
                          strstr(response->error->message, " does not exist"))))
        return 0;
    message_refused(selection->command, response->error);
    return EXIT_FAILURE;
}

static int resolve_users(struct selection *selection)
{
    struct uid_list uids = { NULL, 0 };
    int exit = 0;

    for (size_t i = 0; !exit && i < selection->users.count; i++) {
        const char *name = selection->users.items[i];
        bool is_found = false;
        uint32_t uid = 0;
        if (selection_connect(selection) ||
            connection_find_namesakes(selection->connection, name, &is_found, &uid,
                                      selection->omits_namesakes ? NULL : &uids))
            exit = EXIT_FAILURE;
        else if (!is_found)
            exit = slurm_fail(selection->command, "Invalid user: %s", name);
        uid_list_add(&uids, uid);
    }
    free(selection->request->uids);
    selection->request->uids = uids.items;
    selection->request->n_uids = uids.count;
    return exit;
}

static void request_states(struct selection *selection)
{
    Wafer__JobTableRequest *request = selection->request;

    request->states = memory_resize(request->states, JOB_STATES, sizeof(*request->states));
    request->n_states = 0;
    for (Wafer__Job__State state = 0; selection->has_states && state < JOB_STATES; state++)
        if (slurm_states_of(state) & selection->states)
            request->states[request->n_states++] = state;
}

static bool has_system(const Wafer__SystemList *systems, const char *name)
{
    for (size_t i = 0; i < systems->n_items; i++)
        if (batch_system_has_name(systems->items[i], name))
            return true;
    return false;
}

/* The systems of a node are listed near each other, so the search starts at the end. */
static void add_to_node(struct selection *selection, const Wafer__System *system)
{
    const char *name = system->node ? system->node : system->name;
    size_t at = selection->node_count;

    while (at > 0 && strcmp(selection->nodes[at - 1].name, name) != 0)
        at--;
    struct node *node = &selection->nodes[at ? at - 1 : selection->node_count++];
    node->name = name;
    node->systems = memory_resize(node->systems, node->count + 1, sizeof(*node->systems));
    node->systems[node->count++] = system;
}

static bool is_wanted(const struct node *node, const struct strings *wanted)
{
    for (size_t i = 0; i < wanted->count; i++)
        for (size_t j = 0; j < node->count; j++)
            if (batch_system_has_name(node->systems[j], wanted->items[i]))
                return true;
    return wanted->count == 0;
}

int selection_fetch_nodes(struct selection *selection)
{
    const struct strings *wanted = &selection->hosts;
    Wafer__Request request = listing_systems_request();

    if (selection_call(selection, &request, WAFER__RESPONSE__BODY_SYSTEMS, &selection->systems))
        return EXIT_FAILURE;
    const Wafer__SystemList *systems = selection->systems->systems;
    for (size_t i = 0; i < wanted->count; i++)
        if (!has_system(systems, wanted->items[i]))
            return slurm_fail(selection->command, "Invalid node name %s", wanted->items[i]);
    selection->nodes = memory_new((systems->n_items + 1) * sizeof(*selection->nodes));
    for (size_t i = 0; i < systems->n_items; i++)
        add_to_node(selection, systems->items[i]);
    size_t kept = 0;
    for (size_t i = 0; i < selection->node_count; i++)
        if (is_wanted(&selection->nodes[i], wanted))
            selection->nodes[kept++] = selection->nodes[i];
        else
            free(selection->nodes[i].systems);
    selection->node_count = kept;
    return 0;
}

static bool is_selected(const struct selection *selection, const Wafer__JobRow *row)
{
    const char *reservation = row->details ? row->details->reservation : NULL;
    bool has_node = selection->hosts.count == 0, is_reserved = selection->reservations.count == 0;
    bool has_qos = selection->qos.count == 0;

    for (size_t i = 0; reservation && i < selection->reservations.count; i++)
        is_reserved |= strcmp(selection->reservations.items[i], reservation) == 0;
    for (size_t i = 0; i < selection->qos.count; i++)
        has_qos |= strcasecmp(selection->qos.items[i], slurm_qos_of(row)) == 0;
    if (!is_reserved || !has_qos)
        return false;
    for (size_t i = 0; i < selection->node_count; i++)
        for (size_t j = 0; j < row->n_node_names; j++)
            has_node |= strcmp(selection->nodes[i].name, row->node_names[j]) == 0;
    return has_node && (!selection->has_states || selection->states & 1u << slurm_state_of(row));
}

static int by_id(const void *a, const void *b)
{
    uint64_t left = (*(Wafer__JobRow *const *)a)->id, right = (*(Wafer__JobRow *const *)b)->id;

    return (left > right) - (left < right);
}

/* Keep the newest row of each job, if it passes the filters that the controller lacks. */
static void finish_rows(struct selection *selection)
{
    Wafer__JobRow **rows = selection->rows;
    size_t kept = 0;

    sort_stable(rows, selection->count, sizeof(*rows), by_id);
    for (size_t i = 0; i < selection->count; i++) {
        bool is_outdated = i + 1 < selection->count && rows[i + 1]->id == rows[i]->id;
        if (!is_outdated && is_selected(selection, rows[i]))
            rows[kept++] = rows[i];
        else
            wafer__job_row__free_unpacked(rows[i], NULL);
    }
    selection->count = kept;
}

int selection_fetch(struct selection *selection)
{
    Wafer__JobTableRequest *body = selection->request;
    Wafer__Request request = WAFER__REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_JOB_TABLE;
    request.job_table = body;
    request_states(selection);
    bool lacks_nodes = selection->hosts.count && !selection->systems;
    if (resolve_users(selection) || (lacks_nodes && selection_fetch_nodes(selection)))
        return EXIT_FAILURE;
    do {
        owned(response_free) Wafer__Response *response = NULL;
        if (selection_call(selection, &request, WAFER__RESPONSE__BODY_JOB_TABLE, &response))
            return EXIT_FAILURE;
        Wafer__JobTable *table = response->job_table;
        selection->now_us = table->now_us;
        selection->rows = memory_resize(selection->rows, selection->count + table->n_rows + 1,
                                        sizeof(*selection->rows));
        for (size_t i = 0; i < table->n_rows; i++)
            selection->rows[selection->count++] = table->rows[i];
        table->n_rows = 0;
        wafer__job_cursor__free_unpacked(body->after, NULL);
        body->after = TAKE(table->next);
    } while (body->after);
    finish_rows(selection);
    return 0;
}
