/* The rows of a JobTable. Active and ended jobs both have a state, a view and a spec, so one
 * function describes both. */
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "batch/batch_script.h"
#include "core/placement/capable.h"
#include "core/state/state.h"
#include "core/usage/job_class.h"
#include "model/message.h"
#include "model/program_resources.h"

static bool is_among(const char *text, char *const *wanted, size_t count)
{
    for (size_t i = 0; text && i < count; i++)
        if (strcmp(wanted[i], text) == 0)
            return true;
    return count == 0;
}

static bool is_named(const Wafer__Target *target, const Wafer__JobState *state)
{
    bool is_of_array = state->has_array_id && state->array_id == target->job;

    return target->has_index ? is_of_array && state->array_index == target->index
                             : is_of_array || state->id == target->job;
}

bool job_table_selects(const Wafer__JobTableRequest *asked, uid_t caller,
                       const Wafer__Target *target, const Wafer__JobState *state)
{
    bool has_owner = asked->mine ? state->uid == caller : asked->n_uids == 0;
    bool has_state = asked->n_states == 0;

    for (size_t i = 0; i < asked->n_uids; i++)
        has_owner |= asked->uids[i] == state->uid;
    for (size_t i = 0; i < asked->n_states; i++)
        has_state |= asked->states[i] == state->state;
    return has_owner && has_state && (!target || is_named(target, state));
}

static void add_name(char ***names, size_t *count, const char *name)
{
    if (*count && is_among(name, *names, *count))
        return;
    *names = memory_resize(*names, *count + 1, sizeof(char *));
    (*names)[(*count)++] = text_copy(name);
}

static void add_hosts(const struct core *core, const Wafer__JobState *state, Wafer__JobRow *row)
{
    const Wafer__OutcomeState *last = job_state_is_terminal(state->state) ? state->outcome : NULL;
    const uint32_t *numbers = last ? last->systems : state->systems;
    size_t count = last ? last->n_systems : state->n_systems;

    for (size_t i = 0; i < count; i++) {
        const struct system *system = core_system(core, numbers[i]);
        if (!system)
            continue;
        add_name(&row->node_names, &row->n_node_names, system_node_name(core, system));
        add_name(&row->hosts, &row->n_hosts, system_hostname(system));
    }
}

static void add_times(const Wafer__JobState *state, const Wafer__Job *view, Wafer__JobRow *row)
{
    row->submitted_us = state->submitted_us;
    if (state->has_started_us)
        SET(row, started_us, state->started_us);
    else if (state->has_ended_us && state->has_first_started_us)
        SET(row, started_us, state->first_started_us);
    else if (view->reason && view->reason->est_start)
        SET(row, started_us, view->reason->est_start->us);
    if (state->has_ended_us)
        SET(row, ended_us, state->ended_us);
    if (view->has_limit_s)
        SET(row, limit_s, view->limit_s);
    if (view->elapsed_s)
        SET(row, elapsed_s, view->elapsed_s);
    if (job_used(state)->renewed_run_us > 0)
        SET(row, earlier_s, job_used(state)->renewed_run_us / SECOND_US);
}

static void add_outcome(const Wafer__JobState *state, Wafer__JobRow *row)
{
    const Wafer__OutcomeState *outcome = state->outcome;

    if (!job_state_is_terminal(state->state))
        return;
    SET(row, cause, state->cause);
    if (outcome && outcome->signal)
        SET(row, exit_signal, outcome->signal);
    if (outcome && outcome->exit) {
        SET(row, exit_code, outcome->exit->code);
        SET(row, out_of_memory, outcome->exit->out_of_memory);
    }
}

static void add_files(const Wafer__Program *program, Wafer__JobRow__Details *details)
{
    const char *script = program_variable(program, "WAFER_BATCH_FILE");

    details->workdir = text_copy(program->workdir);
    details->command = text_copy(program->n_command ? program->command[0] : script);
    if (!program->batch)
        return;
    details->output = text_copy(program->batch->output ? program->batch->output : "");
    details->error = text_copy(program->batch->error);
    details->input = text_copy(program->batch->input);
    for (size_t i = 0; i < program->n_env; i++)
        if (strncmp(program->env[i]->key, "SLURM_", strlen("SLURM_")) == 0)
            MESSAGE_APPEND(details, variables, MESSAGE_COPY(program->env[i]));
}

static void add_request(const struct core *core, const Wafer__JobSpec *spec,
                        Wafer__JobRow__Details *details)
{
    const Wafer__Program *program = spec->program;

    details->title = text_copy(spec->title);
    details->reservation = text_copy(spec->reservation);
    if (spec->begin)
        SET(details, begin_us, spec->begin->us);
    if (spec->deadline)
        SET(details, deadline_us, spec->deadline->us);
    if (spec->retry && spec->retry->has_max && spec->retry->max == 0)
        SET(details, no_requeue, true);
    for (size_t i = 0; spec->systems && i < spec->systems->n_names; i++) {
        const struct system *system = core_system_ever_named(core, spec->systems->names[i]);
        add_name(&details->required_nodes, &details->n_required_nodes,
                 system ? system_node_name(core, system) : spec->systems->names[i]);
    }
    if (!program || !program->batch)
        return;
    SET(details, exclusive, program->batch->exclusive);
    const char *newline = program->script ? strchr(program->script, '\n') : NULL;
    SET(details, is_allocation,
        newline && strncmp(newline + 1, ALLOCATION_LINE, strlen(ALLOCATION_LINE)) == 0);
}

/* Whether the job is a program whose systems are GPUs or CPUs of one host. They form one node. A
 * batch script has its own nodes. */
static bool is_one_node(const struct core *core, const struct job_source *job)
{
    const struct pool *pool = job->view->queue ? core_pool(core, job->view->queue) : NULL;

    return job->spec && job->spec->program && !job->spec->program->batch && pool && pool->counted &&
           (pool->is_cpu || pool_gpus(pool) == 1);
}

/* NULL means "normal", which would be wrong if that is the name of another priority. */
static char *qos_text(const struct core *core, const struct job_source *job)
{
    uint32_t priority = job->view->has_priority ? job->view->priority : PRIORITY_DEFAULT;
    const char *name = job->state->job_class ? job->state->job_class->qos : NULL;

    if (!name && core->qos.count)
        name = qos_of_priority(&core->qos, priority, job->spec ? spec_qos(core, job->spec) : NULL);
    return name || !qos_find(&core->qos, "normal") ? text_copy(name)
                                                   : text_format("p%u", priority_level(priority));
}

static Wafer__JobRow__Details *details_new(const struct core *core, const struct job_source *job,
                                           uint32_t systems)
{
    Wafer__JobRow__Details *details = message_create(&wafer__job_row__details__descriptor);
    const Wafer__Program *program = job->spec ? job->spec->program : NULL;
    const Wafer__ResourceUse *use = job->view->use ? job->view->use : job_used(job->state)->use;

    SET(details, attempt, job->state->attempt);
    details->use = use ? MESSAGE_COPY(use) : NULL;
    for (size_t i = 0; i < job->state->n_after; i++)
        if (job->state->after[i]->status == WAFER__JOB__AFTER__STATUS__WAITING)
            MESSAGE_APPEND(details, after, MESSAGE_COPY(job->state->after[i]));
    if (job_used(job->state)->has_eligible_us)
        SET(details, eligible_us, job_used(job->state)->eligible_us);
    if (job->spec)
        add_request(core, job->spec, details);
    if (!program)
        return details;
    struct node_request node = program_node_request(program, systems);
    if (is_one_node(core, job)) {
        node.tasks = program_task_count(program, systems);
        node.cpus = program_cpus(program, systems);
        node.gpus = pool_gpus(core_pool(core, job->view->queue)) * systems;
    }
    SET(details, node_cpus, node.cpus ? node.cpus : node.tasks);
    SET(details, node_memory_bytes, node.memory_bytes);
    SET(details, node_gpus, node.gpus);
    SET(details, tasks, program_task_count(program, systems));
    if (job->may_read)
        add_files(program, details);
    return details;
}

Wafer__JobRow *core_job_row(const struct core *core, const Wafer__JobTableRequest *asked,
                            const struct job_source *job)
{
    const Wafer__JobState *state = job->state;
    const Wafer__JobSpec *spec = job->spec;
    const Wafer__Job *view = job->view;
    const Wafer__Program *program = spec ? spec->program : NULL;
    const char *name = spec && job->may_read ? batch_given_name(spec) : view->name;
    const char *project = spec && !view->project ? spec->project : view->project;
    uint32_t systems = view->systems && view->systems->requested ? view->systems->requested : 1;

    if (!is_among(name, asked->names, asked->n_names) ||
        !is_among(view->queue, asked->queues, asked->n_queues) ||
        !is_among(project, asked->projects, asked->n_projects))
        return NULL;
    Wafer__JobRow *row = message_create(&wafer__job_row__descriptor);
    row->id = state->id;
    row->uid = state->uid;
    row->state = state->state;
    row->name = text_copy(name);
    row->project = text_copy(project);
    row->queue = text_copy(view->queue);
    row->nodes = program ? systems / program_systems_per_node(program) : systems;
    if (is_one_node(core, job))
        row->nodes = 1;
    if (state->has_array_id) {
        const char *limit = spec && spec->array ? strchr(spec->array, '%') : NULL;
        SET(row, array_id, state->array_id);
        SET(row, array_index, state->array_index);
        if (limit)
            SET(row, array_limit, (uint32_t)strtoul(limit + 1, NULL, 10));
    }
    if (view->has_priority)
        SET(row, priority, view->priority);
    row->qos = qos_text(core, job);
    if (view->reason)
        SET(row, reason, view->reason->code);
    add_times(state, view, row);
    add_outcome(state, row);
    add_hosts(core, state, row);
    if (asked->with_details)
        row->details = details_new(core, job, systems);
    return row;
}
