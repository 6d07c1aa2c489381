#include "core/cluster/fencing.h"

#include "base/memory.h"
#include "core/attempt/gang.h"
#include "core/attempt/late.h"
#include "core/attempt/program_reports.h"
#include "core/attempt/storing.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts_inside.h"
#include "core/governance/job_object.h"
#include "core/placement/named.h"
#include "core/placement/schedule.h"
#include "model/job/program.h"

static bool asks_to_continue(const Wafer__Program *program)
{
    return program && program->on_lost_contact == WAFER__PROGRAM__LOST_CONTACT__continue;
}

static bool policy_stops(const struct core *core, const struct job *job)
{
    const Wafer__Labels *labels = core->governance.labels;

    return labels && labels->has_stop_on_lost_contact &&
           job_object(core, job).level >= labels->stop_on_lost_contact;
}

static bool is_classified(const struct core *core, const struct job *job)
{
    return job_object(core, job).level >= WAFER__LABEL__LEVEL__confidential;
}

/* A pool's `continue` does not cover classified jobs, which a revoked approval must stop, or
 * programs that would hold a node while nobody can use them. */
static bool follows_pool(const struct core *core, const struct job *job, const struct pool *pool)
{
    bool needs_controller = job->spec->message->program->interactive || job_is_replica(core, job);

    if (!pool || !pool->sets_lost_contact)
        return false;
    return !pool->programs_continue || !(needs_controller || is_classified(core, job));
}

bool fencing_is_needed(const struct core *core, const struct job *job, const struct host *host)
{
    const Wafer__Program *program = job->spec->message ? job->spec->message->program : NULL;

    if (!program || policy_stops(core, job))
        return false;
    if (program->has_on_lost_contact)
        return asks_to_continue(program);
    const struct pool *pool = job_pool(core, job);
    if (follows_pool(core, job, pool))
        return pool->programs_continue;
    return core->config.programs_continue &&
           !(core->config.has_added_hosts && host && host->state.address);
}

void fencing_granted(struct core *core, struct job *job)
{
    if (asks_to_continue(job->spec->message->program) && !job_used(&job->state)->continues)
        program_warn(core, job,
                     "on_lost_contact: continue is ignored, because labels.yaml forbids it for "
                     "this job's data");
}

bool fencing_holds(const struct core *core, const struct system *system, const struct job *job)
{
    return job_used(&job->state)->continues && !gang_system(core, job, system->agent)->member_end;
}

/* What keeps a program from being independent, or NULL. */
static const char *reason_to_stop(const struct core *core, const struct job *job)
{
    if (policy_stops(core, job) || is_classified(core, job))
        return "classified data";
    if (program_outputs_are_private(job->spec->message))
        return NULL;
    return job->spec->message->program->snapshot ? "an output path outside its snapshot"
                                                 : "no snapshot";
}

bool fencing_is_independent(const struct core *core, const struct job *job)
{
    if (!core->config.has_added_hosts || !job_has_systems(job) || !job->spec->message ||
        !job->spec->message->program)
        return false;
    const struct pool *pool = job_pool(core, job);

    return pool && !pool->is_slurm && gang_leader(core, job)->state.address &&
           !gang_has_several(core, job) && !job->spec->message->program->has_on_lost_contact &&
           !job_is_replica(core, job) && !reason_to_stop(core, job);
}

/* An added host that could run the job, or NULL. */
static const struct host *added_host_for(const struct core *core, const struct job *job)
{
    const struct pool *pool = job_pool(core, job);
    size_t cursor = 0;

    for (const struct system *each;
         pool && !pool->is_slurm && (each = map_next(&core->systems, &cursor));)
        if (each->pool == pool && each->agent->state.address && system_is_healthy(each) &&
            named_suits(core, job, each))
            return each->agent;
    return NULL;
}

char *fencing_sleep_warning(const struct core *core, const struct job *job)
{
    const Wafer__Program *program = job->spec->message ? job->spec->message->program : NULL;

    if (!core->config.is_laptop || !core->config.has_added_hosts || !program ||
        program->has_on_lost_contact || program->interactive || job_is_replica(core, job))
        return NULL;
    const char *reason = reason_to_stop(core, job);
    const struct host *host = reason ? added_host_for(core, job) : NULL;
    if (!host)
        return NULL;
    return text_format("the job has %s, so it stops on %s while this laptop sleeps; to keep it "
                       "running, %s",
                       reason, host->state.name,
                       policy_stops(core, job) ? "keep the laptop awake"
                                               : "add --set program.on_lost_contact=continue");
}

static bool has_room(const struct core *core, const struct job *job, uint32_t taken)
{
    uint32_t free_count = 0;
    size_t cursor = 0;

    for (const struct system *each; (each = map_next(&core->systems, &cursor));)
        free_count += schedule_is_free(each, job_pool(core, job)) && named_allows(core, job, each);
    return free_count >= taken + job_systems_wanted(job) &&
           schedule_supply(core, job).free >= job_systems_wanted(job);
}

/* The free systems go first to the jobs whose attempts were given up before. */
static bool can_run_elsewhere(const struct core *core, const struct job *job)
{
    uint32_t taken = 0;
    size_t cursor = 0;

    if (!has_room(core, job, 0))
        return false;
    for (const struct job *other; (other = ids_next(&core->jobs, &cursor));)
        if (late_is_open(other) && other->state.state == WAFER__JOB__STATE__PENDING &&
            job_pool(core, other) == job_pool(core, job) && has_room(core, other, 0))
            taken += job_systems_wanted(other);
    return has_room(core, job, taken);
}

/* A job with a fallback pool moves there only once it is pending. */
static bool must_give_up(const struct core *core, const struct job *job)
{
    return !fencing_is_independent(core, job) || job->state.state == WAFER__JOB__STATE__STOPPING ||
           job->spec->message->fallback || can_run_elsewhere(core, job);
}

void fencing_settle(struct core *core)
{
    for (size_t i = 0; core->config.has_added_hosts && i < core->host_count; i++) {
        const struct host *host = core->hosts[i];
        list_foreach (&host->hosted, link) {
            struct system *system = CONTAINER_OF(link, struct system, agent_link);
            system_foreach_attempt (system, job)
                if (host->lost && !job_used(&job->state)->continues &&
                    !gang_has_several(core, job) && must_give_up(core, job))
                    system_end_job(core, system, job, WAFER__CAUSE__SYSTEM_LOST, CONTACT_LOST);
        }
    }
}

static char *waiting_text(const struct host *host)
{
    return text_format("host %s is out of contact and may still run the program, so the job waits "
                       "until the host returns, fence_command succeeds, or an operator runs "
                       "'wafer system rm --dead --hosts %s'",
                       host->state.name, host->state.name);
}

void fencing_warn(struct core *core, const struct host *host)
{
    owned(free) char *text = waiting_text(host);

    list_foreach (&host->hosted, link) {
        const struct system *system = CONTAINER_OF(link, struct system, agent_link);
        system_foreach_attempt (system, job)
            if (fencing_holds(core, system, job) && gang_system(core, job, host) == system)
                program_warn(core, job, text);
    }
}

char *fencing_text(const struct core *core, const struct job *job)
{
    if (fencing_is_independent(core, job) && gang_leader(core, job)->lost)
        return text_format("host %s is out of contact and may still run the program; the job "
                           "resumes elsewhere when a system is free",
                           gang_leader(core, job)->state.name);
    for (size_t i = 0; job_used(&job->state)->continues && i < job->state.n_systems; i++) {
        const struct system *system = core_system(core, job->state.systems[i]);
        if (system->agent->lost && fencing_holds(core, system, job))
            return waiting_text(system->agent);
    }
    return NULL;
}

const char *core_host_to_fence(const struct core *core, size_t *cursor)
{
    while (*cursor < core->host_count) {
        const struct host *host = core->hosts[(*cursor)++];
        list_foreach (&host->hosted, link) {
            const struct system *system = CONTAINER_OF(link, struct system, agent_link);
            system_foreach_attempt (system, job)
                if (host->lost && fencing_holds(core, system, job))
                    return host->state.name;
        }
    }
    return NULL;
}
