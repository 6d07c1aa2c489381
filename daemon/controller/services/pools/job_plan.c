#include "services/pools/job_plan.h"

#include "batch/batch_script.h"
#include "model/job/program.h"
#include "model/personal.h"

struct pool_traits pool_traits_of(const Wafer__Site *site, const Wafer__Pool *pool)
{
    const Wafer__SlurmPool *config = pool->slurm;
    struct pool_traits traits = {
        .has_one_account = !config->url,
        .has_copied_agent = !config->url && !config->agent,
        .has_relay = config->ssh && !config->controller,
        .is_personal = site->single_user && config->ssh && !config->agent,
        .is_native = site_pool_is_native(site, pool),
        .shares_run_dir = config->share_run_dir,
    };

    traits.has_run_dirs = traits.is_personal || traits.is_native;
    traits.has_ckpt_in_run_dir = config->ckpt_in_run_dir || traits.is_native;
    return traits;
}

static bool has_real_slurm(const struct pool_traits *pool, const struct hosted_attempt *attempt)
{
    return pool->is_native && attempt->spec && batch_may_be_native(attempt->spec);
}

bool plan_has_one_agent(const struct pool_traits *pool, const struct hosted_attempt *attempt)
{
    return attempt->systems == 1 || has_real_slurm(pool, attempt);
}

/* The other nodes of a script that uses the real Slurm need its files there, such as the adapter.
 * Several agents cannot share a run directory as well as an output directory outside it. */
static bool has_run_dir(const struct pool_traits *pool, const struct hosted_attempt *attempt)
{
    if (!attempt->may_use_run_dir || !pool->has_run_dirs)
        return false;
    if (has_real_slurm(pool, attempt))
        return true;
    if (!attempt->program->snapshot)
        return pool->has_ckpt_in_run_dir && attempt->systems == 1;
    return attempt->systems == 1 ||
           (pool->shares_run_dir && program_outputs_are_private(attempt->spec));
}

/* The agent decides at the program's end, from the files that it finds. This forecast is only for a
 * warning, and assumes that the user's own output directory is on a shared file system. */
static const char *why_keeps_nodes(const struct pool_traits *pool,
                                   const struct hosted_attempt *attempt)
{
    struct pool_traits with_setting = *pool;

    if (!attempt->spec || !attempt->program || !attempt->continues)
        return NULL;
    if (!pool->has_copied_agent)
        return "its pool sets 'url' or 'agent'";
    if (has_run_dir(pool, attempt) || program_output_dir_is_exposed(attempt->spec))
        return NULL;
    with_setting.has_ckpt_in_run_dir = true;
    if (has_run_dir(&with_setting, attempt))
        return "WAFER_CKPT_DIR is on its node's disk; for later jobs, add "
               "--set ckpt_in_run_dir=true to 'wafer up --slurm'";
    return "WAFER_CKPT_DIR is on a node's disk; give later jobs an --output-dir on a shared file "
           "system";
}

/* Slurm also requeues a job after a node failure. A job without retries forbids that, as with
 * sbatch --no-requeue. */
static bool allows_requeue(const struct hosted_attempt *attempt)
{
    const Wafer__RetrySpec *retry = attempt->spec ? attempt->spec->retry : NULL;
    bool forbids_retries = retry && retry->has_max && retry->max == 0;

    return !attempt->is_protected && !forbids_retries;
}

struct job_plan plan_job(const struct pool_traits *pool, const struct hosted_attempt *attempt,
                         bool may_start_alone)
{
    struct job_plan plan = {
        .is_native = pool->is_native,
        .has_real_slurm = has_real_slurm(pool, attempt),
        .has_one_agent = plan_has_one_agent(pool, attempt),
        .has_run_dir = has_run_dir(pool, attempt),
        .has_outbox = attempt->continues && pool->has_copied_agent,
        .keeps_nodes = why_keeps_nodes(pool, attempt),
    };

    if (!pool->has_run_dirs || !attempt->program)
        return plan;
    /* Slurm may requeue a native job even if its runs must wait for the controller. */
    plan.may_be_requeued =
        plan.is_native && plan.has_one_agent && plan.has_outbox && allows_requeue(attempt);
    plan.has_inbox = plan.may_be_requeued || may_start_alone;
    return plan;
}
