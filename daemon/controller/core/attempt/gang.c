#include "core/attempt/gang.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/later.h"
#include "base/memory.h"
#include "base/strings.h"
#include "batch/pool_options.h"
#include "core/attempt/attempts.h"
#include "core/attempt/late.h"
#include "core/attempt/setbacks.h"
#include "core/attempt/storing.h"
#include "core/checkpoint/checkpoints.h"
#include "core/checkpoint/init_from.h"
#include "core/checkpoint/origins.h"
#include "core/fallback/fallback.h"
#include "core/governance/approvals.h"
#include "core/governance/compliance.h"
#include "core/slurm/advance.h"
#include "core/usage/resource_use.h"
#include "model/attempt_files.h"
#include "model/job/program.h"
#include "model/limits.h"
#include "model/program_resources.h"
#include "model/trainer/framework.h"

static struct system *system_at(const struct core *core, const struct job *job, size_t index)
{
    return core_system(core, job->state.systems[index]);
}

/* The index of the next member's first system. */
static size_t member_after(const struct core *core, const struct job *job, size_t index)
{
    const struct system *first = system_at(core, job, index);

    if (first->agent == first->host) /* not in a fabric */
        return job->state.n_systems;
    while (index < job->state.n_systems && system_at(core, job, index)->agent == first->agent)
        index++;
    return index;
}

struct host *gang_leader(const struct core *core, const struct job *job)
{
    return job->state.n_systems ? system_at(core, job, 0)->agent : NULL;
}

bool gang_has_several(const struct core *core, const struct job *job)
{
    return job->state.n_systems > 1 &&
           system_at(core, job, job->state.n_systems - 1)->agent != gang_leader(core, job);
}

struct system *gang_system(const struct core *core, const struct job *job, const struct host *host)
{
    for (size_t i = 0; i < job->state.n_systems; i = member_after(core, job, i))
        if (system_at(core, job, i)->agent == host)
            return system_at(core, job, i);
    return NULL;
}

static int compare_hosts(const void *left, const void *right, void *core)
{
    const struct system *a = core_system(core, *(const uint32_t *)left),
                        *b = core_system(core, *(const uint32_t *)right);
    int order = strverscmp(a->state.host, b->state.host);

    return order ? order
                 : (a->state.number > b->state.number) - (a->state.number < b->state.number);
}

void gang_order(const struct core *core, uint32_t *numbers, size_t count)
{
    if (count > 1 && core_system(core, numbers[0])->state.fabric)
        qsort_r(numbers, count, sizeof(*numbers), compare_hosts, (void *)core);
}

/* ---- messages ---- */

void gang_send(struct core *core, const struct job *job, Wafer__ToAgent *message,
               const struct host *only)
{
    for (size_t i = 0; i < job->state.n_systems; i = member_after(core, job, i))
        if (!only || system_at(core, job, i)->agent == only)
            effect_agent(core, system_at(core, job, i)->agent, message);
}

/* NCCL and MPI choose their own interfaces, so a confined job may reach all of them. */
static void add_addresses(const struct host *host, struct strings *addresses)
{
    size_t count = host->health ? host->health->n_addresses : 0;

    if (host->state.address)
        strings_add(addresses, text_copy(host->state.address));
    for (size_t i = 0; i < count && i < LIMIT_HOST_ADDRESSES; i++)
        strings_add(addresses, text_copy(host->health->addresses[i]));
}

/* This takes `spec`. The caller frees the returned bytes. */
static uint8_t *replace_spec(Wafer__StartJob *start, Wafer__JobSpec *spec)
{
    start->spec.data = memory_new(wafer__job_spec__get_packed_size(spec));
    start->spec.len = wafer__job_spec__pack(spec, start->spec.data);
    wafer__job_spec__free_unpacked(spec, NULL);
    return start->spec.data;
}

/* An exclusive script's spec is changed to the nodes that it got. Returns the new bytes or NULL. */
static uint8_t *resize_nodes(const struct core *core, const struct job *job, Wafer__StartJob *start)
{
    const Wafer__Program *program = job_sized(job)->message->program;
    const struct pool *pool = job_pool(core, job);
    uint32_t nodes = program_whole_nodes(job_sized(job)->message);
    bool has_nodes = nodes && job->state.n_systems >= nodes;
    bool has_lost_gpus = program && program->batch && program->batch->exclusive && pool &&
                         pool->is_cpu && job_is_moved(job);

    if (!has_nodes && !has_lost_gpus)
        return NULL;
    Wafer__JobSpec *spec = MESSAGE_COPY(job_sized(job)->message);
    if (has_nodes)
        program_resize_nodes(spec->program, (uint32_t)job->state.n_systems / nodes);
    if (has_lost_gpus)
        program_set_variable(spec->program, "SLURM_GPUS_ON_NODE", NULL);
    return replace_spec(start, spec);
}

/* After a failed import of the adapter, the job runs without one. The caller frees the result,
 * which `start` may point to. */
static uint8_t *omit_adapter(Wafer__StartJob *start)
{
    if (!setbacks_have_failed_import(start->past_setbacks))
        return NULL;
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, start->spec.len, start->spec.data);
    if (program_variable(spec->program, LOOP_ADAPTER_VARIABLE))
        program_set_variable(spec->program, LOOP_ADAPTER_VARIABLE, text_copy("omitted"));
    SET(spec->program, adapter, false);
    return replace_spec(start, spec);
}

void gang_send_start(struct core *core, const struct job *job, const Wafer__StartJob *start,
                     const struct host *only)
{
    Wafer__Gang gang = WAFER__GANG__INIT;
    Wafer__StartJob own = *start;
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    __attribute__((unused)) owned(free) uint8_t *resized = resize_nodes(core, job, &own);
    __attribute__((unused)) owned(free) uint8_t *without_adapter = omit_adapter(&own);
    owned(strings_done) struct strings addresses = { NULL, 0 };

    for (size_t i = 0; i < job->state.n_systems; i = member_after(core, job, i)) {
        if (start->confinement)
            add_addresses(system_at(core, job, i)->agent, &addresses);
        gang.member_count++;
    }
    gang.addresses = addresses.items;
    gang.n_addresses = addresses.count;
    gang.system_count = (uint32_t)job->state.n_systems;
    gang.leader_address = gang_leader(core, job)->state.address;
    own.gang = gang.member_count > 1 ? &gang : NULL;
    message.start = &own;
    for (size_t i = 0; i < job->state.n_systems; i += own.n_systems, gang.member++) {
        struct host *host = system_at(core, job, i)->agent;
        own.systems = start->systems + i;
        own.n_systems = member_after(core, job, i) - i;
        gang.first_system = (uint32_t)i;
        gang.address = host->state.address;
        if (!only || host == only)
            effect_agent(core, host, &message);
    }
}

void gang_relay(struct core *core, const struct job *job, const struct host *from,
                Wafer__GangNote *note)
{
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    bool is_leader = from == gang_leader(core, job);

    message.gang = note;
    for (size_t i = 0; i < job->state.n_systems; i = member_after(core, job, i))
        if (is_leader == (i > 0))
            effect_agent(core, system_at(core, job, i)->agent, &message);
}

/* Tell `only`, or all, that a member has ended. */
static void send_ended(struct core *core, const struct job *job, const Wafer__AttemptEnd *end,
                       const struct host *only)
{
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    Wafer__GangNote note = WAFER__GANG_NOTE__INIT;

    note.job = end->job;
    note.fence = end->fence;
    SET(&note, broken, true);
    message.gang = &note;
    gang_send(core, job, &message, only);
}

void gang_release(struct core *core, const struct job *job, const struct host *only)
{
    for (size_t i = 0; i < job->state.n_systems; i = member_after(core, job, i))
        if (system_at(core, job, i)->member_end) {
            send_ended(core, job, system_at(core, job, i)->member_end, only);
            return;
        }
}

/* ---- ends ---- */

/* Which end explains the others best: a rank exits with an error when its peer disappears. */
static int weight(const Wafer__AttemptEnd *end)
{
    if (end->exit && (end->exit->requeued_itself || end->exit->filled_run_dir ||
                      end->exit->doubts_directory_of || end->exit->substitute))
        return 6;
    if (end->exit && (end->exit->loss_jumped || end->exit->wrong_start))
        return 6;
    switch (end->cause) {
    case WAFER__CAUSE__STOP_METRIC:
    case WAFER__CAUSE__STOP_STALLED:
    case WAFER__CAUSE__NAN_LOSS: return 6; /* the leader stopped its own ranks ... */
    case WAFER__CAUSE__FINISHED: return end->detail ? 6 : 0; /* ... as at stop.max_steps */
    case WAFER__CAUSE__PROGRAM: return end->signal ? 3 : end->detail ? 2 : 1;
    default: return end->detail || end->system ? 4 : 1; /* without either, it obeyed our stop */
    }
}

static bool outweighs(const Wafer__AttemptEnd *end, const Wafer__AttemptEnd *other)
{
    return weight(end) != weight(other) ? weight(end) > weight(other)
                                        : weight(end) > 1 && end->time_us < other->time_us;
}

/* Each host may have left files, or have run out of space. */
static void merge_results(struct core *core, const struct job *job, Wafer__ProgramExit *exit)
{
    Wafer__ResultState *own = exit->result, merged = *own;

    for (size_t i = 0; i < job->state.n_systems; i = member_after(core, job, i)) {
        const Wafer__ProgramExit *other = system_at(core, job, i)->member_end->exit;
        result_merge(&merged, other ? other->result : NULL);
    }
    exit->result = MESSAGE_COPY(&merged);
    wafer__result_state__free_unpacked(own, NULL);
    free(exit->unstored);
    exit->unstored = result_unstored_text(exit->result);
}

static Wafer__AttemptEnd *conclude(struct core *core, const struct job *job)
{
    const Wafer__AttemptEnd *leader = system_at(core, job, 0)->member_end, *deciding = leader;
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    Wafer__JobFence ack = WAFER__JOB_FENCE__INIT;
    Wafer__ResourceUse use = WAFER__RESOURCE_USE__INIT;
    uint64_t count = 0;
    int64_t last_us = 0;

    if (!leader)
        return NULL;
    for (size_t i = 0; i < job->state.n_systems; i = member_after(core, job, i)) {
        const Wafer__AttemptEnd *end = system_at(core, job, i)->member_end;
        if (!end)
            return NULL;
        resource_use_add_host(&use, count++, end->exit ? end->exit->use : NULL);
        deciding = outweighs(end, deciding) ? end : deciding;
        last_us = end->time_us > last_us ? end->time_us : last_us;
    }
    Wafer__AttemptEnd *result = MESSAGE_COPY(deciding);
    result->step = leader->step;
    if (result->exit) { /* only the leader reads progress and judges saves */
        result->exit->has_stepped = result->exit->has_guessed =
            leader->exit && leader->exit->has_stepped;
        result->exit->stepped = leader->exit && leader->exit->stepped;
        result->exit->guessed = leader->exit && leader->exit->guessed;
        if (leader->exit)
            exit_note_saved(result->exit, leader->exit->saved);
        if (leader->exit && leader->exit->has_basis)
            SET(result->exit, basis, leader->exit->basis);
        if (leader->exit && leader->exit->models && !result->exit->models)
            result->exit->models = MESSAGE_COPY(leader->exit->models);
        if (leader->exit && !result->exit->code_copies)
            result->exit->code_copies = text_copy(leader->exit->code_copies);
        if (leader->exit && leader->exit->has_own_step)
            SET(result->exit, own_step, leader->exit->own_step);
        if (leader->exit && leader->exit->has_setback && !result->exit->has_setback &&
            leader->exit->setback == WAFER__PROGRAM_EXIT__SETBACK__COUNTED_AGAIN)
            SET(result->exit, setback, leader->exit->setback);
        merge_results(core, job, result->exit);
    }
    /* The other hosts wait for the leader, but the leader may have started its program. */
    bool leader_lacks_path = leader->exit && leader->exit->missing_path;
    if (result->exit && !leader_lacks_path && !job->spec->terms.retry_max)
        wafer__needed_path__free_unpacked(TAKE(result->exit->missing_path), NULL);
    if (result->exit && result->exit->use)
        *result->exit->use = use;
    result->time_us = last_us;
    ack.job = result->job;
    ack.fence = result->fence;
    message.ended_ack = &ack;
    gang_send(core, job, &message, NULL);
    return result;
}

Wafer__AttemptEnd *gang_member_ended(struct core *core, struct job *job, const struct host *host,
                                     const Wafer__AttemptEnd *end)
{
    struct system *system = gang_system(core, job, host);

    if (system->member_end)
        return NULL;
    system->member_end = MESSAGE_COPY(end);
    Wafer__AttemptEnd *result = conclude(core, job);
    if (result)
        return result;
    if (end->requeued_in_slurm) /* the other slots have no agent to stop */
        return NULL;
    if (weight(end) > 0 && job->state.state != WAFER__JOB__STATE__STOPPING)
        attempt_stop(core, job, end->cause, true, 0, end->detail, NULL);
    send_ended(core, job, end, NULL);
    return NULL;
}

/* ---- what the shell may let a remote host do ---- */

bool core_grant(const struct core *core, const char *host, uint64_t id, struct grant *ret)
{
    const struct job *job = id <= INT64_MAX ? core_job(core, id) : NULL;

    for (size_t i = 0; job && i < job->state.n_systems; i = member_after(core, job, i))
        if (strcmp(system_at(core, job, i)->state.host, host) == 0) {
            *ret = (struct grant){ core->term, job->state.epoch, attempt_number(job) };
            return true;
        }
    if (!job || late_member(core, job, core_host(core, host), NULL) < 0)
        return false;
    *ret = (struct grant){ core->term, job->state.epoch, job->state.attempt };
    return true;
}

static bool is_checkpoint(const Wafer__CheckpointState *state, uint64_t id, uint64_t step,
                          uint64_t epoch)
{
    return state && state->job == id && state->step == step && state->fence->epoch == epoch;
}

bool core_grant_resumes(const struct core *core, const char *name, uint64_t id, uint64_t step,
                        uint64_t epoch)
{
    const struct host *host = core_host(core, name);

    if (!host)
        return false;
    list_foreach (&host->hosted, link)
        system_foreach_job (CONTAINER_OF(link, struct system, agent_link), job) {
            if (is_checkpoint(attempt_resumes_from(core, job), id, step, epoch) ||
                is_checkpoint(init_from_for_restart(core, job), id, step, epoch))
                return true;
        }
    return false;
}

bool core_grant_snapshot(const struct core *core, const char *name, uint64_t id)
{
    const struct host *host = core_host(core, name);

    if (!host)
        return false;
    list_foreach (&host->hosted, link)
        system_foreach_job (CONTAINER_OF(link, struct system, agent_link), job) {
            const Wafer__Program *program = job->spec->message->program;
            if (program && program->snapshot && program->snapshot->job == id)
                return true;
        }
    return false;
}

uint64_t core_placed_job(const struct core *core, size_t *cursor)
{
    for (const struct job *job; (job = ids_next(&core->jobs, cursor));)
        if (job_has_systems(job) || late_is_open(job))
            return job->state.id;
    return 0;
}

const char *core_system_host(const struct core *core, const char *name)
{
    const struct system *system = core_system_named(core, name);

    return system ? system->state.host : NULL;
}

static bool takes_checkpoints(const struct job *job)
{
    const Wafer__JobSpec *spec = job->spec->message;
    const Wafer__CheckpointSpec *checkpoint = spec->checkpoint;
    bool declares_saves =
        checkpoint && (checkpoint->has_format || checkpoint->marker || checkpoint->output_dir);

    return !spec->program || spec->program->has_stop_signal || checkpoint_has_progress(job) ||
           declares_saves;
}

static struct node_request node_request_of(const struct job *job, uint32_t systems)
{
    const Wafer__JobSpec *spec = job_sized(job)->message;
    const Wafer__FallbackProgram *other = spec->fallback ? spec->fallback->program : NULL;

    if (!spec->program)
        return (struct node_request){ .cpus = 0 };
    Wafer__Program program = *spec->program;
    if (other && other->has_ranks_per_system && job_is_moved(job)) {
        program.ranks_per_system = other->ranks_per_system;
        program.gpus_per_system = 0; /* it was meant for the ranks of the other pool */
    }
    return program_node_request(&program, systems);
}

static uint32_t node_ranks(const struct job *job)
{
    const Wafer__JobSpec *spec = job_sized(job)->message;
    const Wafer__FallbackProgram *other = spec->fallback ? spec->fallback->program : NULL;

    if (other && other->has_ranks_per_system && job_is_moved(job))
        return other->ranks_per_system;
    return spec->program && !spec->program->batch ? spec->program->ranks_per_system : 0;
}

/* At a shared site, only the operator decides which Slurm account is charged. */
static const char *script_option(const struct core *core, const struct job *job, const char *name)
{
    const Wafer__Program *program = job->spec->message->program;

    return core->config.is_personal && program ? program_variable(program, name) : NULL;
}

/* Protected files must stay where Waferd can delete them at once. */
static bool may_use_run_dir(const struct core *core, const struct job *job)
{
    const Wafer__JobSpec *spec = job->spec->message;

    return spec->program && !job_used(&job->state)->runs_on_node &&
           !job_needs_private_files(core, job) && !job_confinement(core, job);
}

const Wafer__JobState *core_job_state(const struct core *core, uint64_t id)
{
    const struct job *job = core_job(core, id);

    return job ? &job->state : NULL;
}

char *core_output_dir(const Wafer__JobSpec *spec, const Wafer__JobState *state)
{
    return job_output_dir(spec, state);
}

/* Fill in the fields of `ret` that do not depend on the slot. */
static void describe_hosted(const struct core *core, const struct job *job, uint32_t systems,
                            struct hosted_attempt *ret)
{
    int64_t left_us = attempt_limit_left_us(core, job);
    struct node_request request = node_request_of(job, systems);
    *ret = (struct hosted_attempt){
        .tasks = request.tasks,
        .cpus = request.cpus,
        .gpus = request.gpus,
        .ranks = node_ranks(job),
        .account = script_option(core, job, SCRIPT_ACCOUNT_VARIABLE),
        .qos = script_option(core, job, SCRIPT_QOS_VARIABLE),
        .program = core->config.is_personal ? job->spec->message->program : NULL,
        .spec = core->config.is_personal && !job_confinement(core, job) ? job_sized(job)->message
                                                                        : NULL,
        .may_use_run_dir = may_use_run_dir(core, job),
        .memory_bytes = request.memory_bytes,
        .continues = job_used(&job->state)->continues,
        .job = job->state.id,
        .array = job->state.array_id,
        .array_index = job->state.array_index,
        .term = core->term,
        .epoch = job->state.epoch,
        .first_epoch = job->state.epoch - job_used(&job->state)->slurm_requeues,
        .is_protected = job_used(&job->state)->classified || job_confinement(core, job) ||
                        job_approvers_needed(core, job) > 0,
        .uid = job->state.uid,
        .systems = systems,
        .advance = advance_current(job),
        .has_started = job->state.has_started_us,
        .is_served = job_pool(core, job) &&
                     pool_serves(job_pool(core, job), core_user_uid(core, job->state.uid)),
        .takes_checkpoints = takes_checkpoints(job),
        .has_saved = checkpoint_advances(job),
        .grace_us = job_grace_us(job),
        .script_time_us = job_script_time_us(core, job),
        .longest_us = left_us == INT64_MAX ? INT64_MAX
                                           : later_us(left_us > 0 ? left_us : 0, job_grace_us(job)),
    };
}

bool core_attempt_on(const struct core *core, const char *name, struct hosted_attempt *ret)
{
    const struct system *system = core_system_named(core, name);
    const struct job *job = system ? system->job : NULL;

    if (!job)
        return false;
    assert(system->agent);
    describe_hosted(core, job, (uint32_t)job->state.n_systems, ret);
    ret->is_leader = system->agent == gang_leader(core, job);
    ret->lease_us = system->agent->state.lease_us;
    return true;
}

bool core_attempt_in_advance(const struct core *core, uint64_t id, struct hosted_attempt *ret)
{
    const struct job *job = core_job(core, id);
    const Wafer__AdvanceState *advance = job ? advance_current(job) : NULL;

    if (!advance)
        return false;
    describe_hosted(core, job, advance->systems, ret);
    ret->epoch = ret->first_epoch = advance->epoch;
    ret->is_leader = ret->continues = true;
    ret->is_protected |= job_needs_private_files(core, job);
    ret->lease_us = core_lease_us(core);
    return true;
}

char *core_attempt_hosts(const struct core *core, uint64_t id)
{
    const struct job *job = core_job(core, id);
    owned(buffer_done) struct buffer names = BUFFER_EMPTY;

    for (size_t i = 0; i < job->state.n_systems; i++)
        buffer_format(&names, "%s%s", i ? " " : "", system_at(core, job, i)->state.host);
    return buffer_text(&names);
}
