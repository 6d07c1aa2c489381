#include "core/attempt/start_failures.h"

#include "base/memory.h"
#include "core/attempt/gang.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts.h"
#include "core/placement/named.h"

enum { HOSTS_TRIED_MAX = 16 }; /* a misspelt command does not tour a large cluster */

struct start_failure {
    const struct host *host;
    uint64_t job, array; /* `array` is 0 if the job is in none */
};

enum scope { OWN, OF_ARRAY };

static bool is_of(const struct start_failure *failure, const struct job *job, enum scope scope)
{
    return failure->job == job->state.id ||
           (scope == OF_ARRAY && failure->array && failure->array == job->state.array_id);
}

/* `host` NULL: on any. */
static uint32_t count(const struct core *core, const struct job *job, enum scope scope,
                      const struct host *host)
{
    uint32_t found = 0;

    for (size_t i = 0; i < core->start_failure_count; i++) {
        const struct start_failure *each = &core->start_failures[i];
        found += is_of(each, job, scope) && (!host || each->host == host);
    }
    return found;
}

/* Whether a host without such a failure has enough systems for the job. */
static bool has_other_host(const struct core *core, const struct job *job, enum scope scope,
                           bool must_be_ready)
{
    for (size_t i = 0; i < core->host_count; i++) {
        const struct host *host = core->hosts[i];
        uint32_t systems = 0;
        if (count(core, job, scope, host) || (must_be_ready && !host_answers(host)))
            continue;
        list_foreach (&host->hosted, link) {
            const struct system *system = CONTAINER_OF(link, struct system, agent_link);
            systems += system->pool == job_pool(core, job) && !system->state.removed &&
                       named_suits(core, job, system) &&
                       (!must_be_ready || system_is_healthy(system));
        }
        if (systems >= job_systems_wanted(job))
            return true;
    }
    return false;
}

/* Forget the failures of `failed`, if it is not NULL, and those of jobs and arrays that are gone.
 */
static void forget(struct core *core, const struct job *failed)
{
    size_t kept = 0;

    for (size_t i = 0; i < core->start_failure_count; i++) {
        const struct start_failure *each = &core->start_failures[i];
        bool is_needed =
            core_job(core, each->job) || (each->array && map_get(&core->arrays, each->array));
        if (is_needed && !(failed && is_of(each, failed, OWN)))
            core->start_failures[kept++] = *each;
    }
    core->start_failure_count = kept;
}

void start_failures_forgive(struct core *core, const struct job *job)
{
    if (!job_pool(core, job) || !count(core, job, OWN, NULL))
        return;
    forget(core, job);
    job_pool(core, job)->review_wanted = core->pass_wanted = true;
}

/* A person waits at an interactive job, and Slurm chooses its own nodes. */
bool start_failures_may_retry(const struct core *core, const struct job *job)
{
    const Wafer__Program *program = job->spec->message->program;
    const struct pool *pool = job_pool(core, job);

    return program && !program->interactive && pool && !pool->is_slurm &&
           !job_is_replica(core, job);
}

static bool no_process_started(const struct core *core, const struct job *job, Wafer__Cause cause,
                               const Wafer__ProgramExit *exit)
{
    if (exit && (exit->has_rank || exit->stepped || exit->has_loss_jumped || exit->wrong_start))
        return false;
    return cause == WAFER__CAUSE__CONFIG && start_failures_may_retry(core, job) &&
           !gang_has_several(core, job);
}

bool start_failures_retry(struct core *core, const struct job *job, Wafer__Cause cause,
                          Wafer__JobState *next)
{
    if (!no_process_started(core, job, cause, next->outcome->exit))
        return false;
    forget(core, NULL);
    core->start_failures = memory_resize(core->start_failures, core->start_failure_count + 1,
                                         sizeof(*core->start_failures));
    core->start_failures[core->start_failure_count++] =
        (struct start_failure){ gang_leader(core, job), job->state.id, job->state.array_id };
    bool retries = count(core, job, OWN, NULL) < HOSTS_TRIED_MAX && !job_stop(job)->held &&
                   has_other_host(core, job, OWN, true);
    job_pool(core, job)->review_wanted = true;
    if (!retries) {
        forget(core, job);
        return false;
    }
    next->state = WAFER__JOB__STATE__PENDING;
    SET(next->used, failed_starts, next->used->failed_starts + 1);
    return true;
}

static const char *path_of(const Wafer__ProgramExit *exit)
{
    return !exit ? NULL : exit->missing_path ? exit->missing_path->path : exit->changed_image;
}

/* A release, or a person's hold, removes the cause. */
const char *start_failure_path(const struct job *job)
{
    return job->state.has_cause && job->state.outcome ? path_of(job->state.outcome->exit) : NULL;
}

bool start_failures_restrict(const struct core *core, const struct job *job)
{
    return count(core, job, OF_ARRAY, NULL) > 0;
}

bool start_failures_exclude(const struct core *core, const struct job *job, const struct host *host)
{
    return (count(core, job, OF_ARRAY, host) && has_other_host(core, job, OF_ARRAY, false)) ||
           (count(core, job, OWN, host) && has_other_host(core, job, OWN, false));
}
