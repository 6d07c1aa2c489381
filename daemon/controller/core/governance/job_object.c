#include "core/governance/job_object.h"

#include "core/governance/lineage.h"

struct object job_object(const struct core *core, const struct job *job)
{
    const struct data_label label = job_data_label(core, job);
    struct object object = { .owner = job->state.uid,
                             .project = job->spec->message ? job->spec->message->project : NULL,
                             .level = label.level };

    if (label.limits_projects)
        object.limit = lineage_project_limit(core, job_lineage(job), object.project);
    return object;
}

bool core_object(const struct core *core, uint64_t id, struct object *ret)
{
    const struct job *job = core_job(core, id);

    if (job)
        *ret = job_object(core, job);
    return job != NULL;
}
