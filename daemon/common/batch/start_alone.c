#include "batch/start_alone.h"

#include "base/cleanup.h"
#include "base/memory.h"
#include "batch/sent_variables.h"

char *start_alone_obstacle(const struct start_alone *job)
{
    const Wafer__Program *program = job->spec->program;
    const Wafer__FallbackSpec *fallback = job->spec->fallback;

    if (job->is_protected)
        return text_copy("its data is protected");
    if (!job->continues)
        return text_copy("its program stops without contact (on_lost_contact)");
    if (!job->has_one_agent)
        return text_copy("Waferd starts its ranks on several nodes; an sbatch script in a pool of "
                         "'wafer up --native' starts them itself");
    if (program->n_secrets)
        return text_format("Waferd writes no secret to the cluster; keep the value of %s in a "
                           "private file there, and let the job read it",
                           program->secrets[0]);
    owned(free) char *name = variables_find_private(job->variables);
    if (name)
        return text_format("the exported variable %s may be a secret, which Waferd never writes to "
                           "the cluster; keep a secret in a private file there, and give a plain "
                           "value with --env",
                           name);
    /* Such a job returns at once even while the login node is down. */
    if (job->is_fallback && !job->is_native && fallback->return_after)
        return text_copy("it has fallback.return_after, and its pool is not native");
    return NULL;
}
