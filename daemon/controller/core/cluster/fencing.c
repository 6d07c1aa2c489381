#include "core/cluster/fencing.h"

#include "base/memory.h"
#include "core/job/gang.h"
#include "core/job/program_reports.h"

static bool asks_to_continue(const Wafer__Program *program)
{
    return program && program->on_lost_contact == WAFER__PROGRAM__LOST_CONTACT__continue;
}

bool fencing_is_needed(const struct core *core, const struct job *job, const struct host *host)
{
    const Wafer__Program *program = job->spec->message ? job->spec->message->program : NULL;
    const Wafer__Labels *labels = core->governance.labels;

    if (!program || (labels && labels->has_stop_on_lost_contact &&
                     job_object(core, job).level >= labels->stop_on_lost_contact))
        return false;
    if (program->has_on_lost_contact)
        return asks_to_continue(program);
    return core->config.programs_continue &&
           !(core->config.remote_hosts_stop && host && host->state.address);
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
        system_foreach_job (system, job)
            if (fencing_holds(core, system, job) && gang_system(core, job, host) == system)
                program_warn(core, job, text);
    }
}

char *fencing_text(const struct core *core, const struct job *job)
{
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
            system_foreach_job (system, job)
                if (host->lost && fencing_holds(core, system, job))
                    return host->state.name;
        }
    }
    return NULL;
}
