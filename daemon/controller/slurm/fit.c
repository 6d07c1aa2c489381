#include "slurm/fit.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <strings.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "batch/gres.h"
#include "batch/pool_options.h"
#include "slurm/limits.h"
#include "slurm/listing.h"
#include "slurm/nodes.h"

/* Patterns for pending reasons and for the errors of a submission. */
#define TOO_LONG      "*@(MaxWall|PartitionTimeLimit|Min?(ute)sPerJob|time limit is invalid)*"
#define TOO_MANY_GPUS "*MaxGRESPer@(Job|Node)*"
#define OVER_BUDGET   "*Grp*@(Minutes|Wall)*"
#define MAINTENANCE   "*Reserved for maintenance*"
#define GPU_LIMIT     "*@(Max|Grp)GRES*"
#define TEMPORARY     "*@(SubmitJob|inactive or drain|job record, try again|submissions disabled)*"
#define UNNAMED_LIMIT "Slurm reports: Job violates accounting/QOS policy*" /* from slurmrestd */

enum { HOUR = 60, DAY = 24 * HOUR };

static bool matches(const char *text, const char *pattern)
{
    return fnmatch(pattern, text, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static bool pool_sets(const struct slurm_batch *batch, enum pool_option option)
{
    return slurm_pool_option(batch->transport->config, option) != NULL;
}

static const char *partition_of(const struct slurm_batch *batch)
{
    return batch->submission.partition
               ?: slurm_pool_option(batch->transport->config, POOL_PARTITION);
}

static struct slurm_limits limits_of(const struct slurm_batch *batch)
{
    return slurm_limits_of(batch->transport->limits, partition_of(batch), &batch->submission);
}

static int64_t partition_minutes(const struct slurm_batch *batch)
{
    const char *own = batch->submission.partition;

    return own ? listing_max_minutes(batch->transport->limits, own) : batch->transport->max_minutes;
}

/* The pool's `gres` describes the nodes of its own partition. In another, a job gets the GPUs that
 * it has asked for, or else as many as the nodes have. */
static char *gres_of_node(const struct slurm_batch *batch)
{
    const char *partition = batch->submission.partition;

    if (!partition || batch->agents.plan.has_real_slurm)
        return text_copy(batch->transport->config->gres);
    uint32_t gpus = batch->asked.gpus ?: slurm_least_gpus(batch->transport->limits, partition);
    return gpus ? text_format("gpu:%u", gpus) : NULL;
}

static void set_gpus(struct slurm_batch *batch, uint32_t gpus)
{
    owned(free) char *all = gres_of_node(batch);

    free(batch->submission.gres);
    batch->submission.gres = slurm_gres_limit(all, gpus, batch->submission.gpu_type);
}

/* A job keeps the GPUs that it asked for, and one for each rank. */
static bool reduce_gpus(struct slurm_batch *batch, uint32_t gpus)
{
    if (!gpus || batch->asked.gpus || pool_sets(batch, POOL_GRES))
        return false;
    if (gpus < batch->asked.ranks)
        gpus = batch->asked.ranks;
    if (gpus >= slurm_gres_gpus(batch->submission.gres))
        return false;
    set_gpus(batch, gpus);
    return true;
}

static bool halve_gpus(struct slurm_batch *batch)
{
    return reduce_gpus(batch, slurm_gres_gpus(batch->submission.gres) / 2);
}

static bool reduce_time(struct slurm_batch *batch, int64_t minutes)
{
    struct slurm_submission *job = &batch->submission;

    if (!minutes || (job->minutes && minutes >= job->minutes) || pool_sets(batch, POOL_TIME))
        return false;
    job->minutes = minutes;
    return true;
}

/* Slurm does not say what it would allow, so a job without a limit tries the usual values. */
static bool shorten(struct slurm_batch *batch)
{
    static const int usual[] = { 14 * DAY, 7 * DAY,  5 * DAY,   4 * DAY,  3 * DAY,
                                 2 * DAY,  DAY,      12 * HOUR, 8 * HOUR, 6 * HOUR,
                                 4 * HOUR, 2 * HOUR, HOUR,      30,       10 };

    if (batch->asked.minutes)
        return reduce_time(batch, batch->asked.minutes);
    for (size_t i = 0; i < ELEMENTS(usual); i++)
        if (reduce_time(batch, usual[i]))
            return true;
    return false;
}

/* The time that the job would get from sbatch; 0: the most that is allowed. */
static int64_t plain_minutes(const struct slurm_batch *batch)
{
    return batch->asked.minutes ? batch->asked.minutes : limits_of(batch).default_minutes;
}

/* Only a job that can continue from a checkpoint accepts less time than it would get from sbatch.
 * A tenth of the time is left for the wait in the queue. --time-min is no alternative, because
 * Slurm 22.05 may then grant only the minimum. */
static bool end_before_maintenance(struct slurm_batch *batch, int64_t now_s)
{
    int64_t left = slurm_minutes_to_maintenance(batch->transport->limits, now_s);
    int64_t plain = plain_minutes(batch), minutes = left * 9 / 10;

    if (plain && plain <= left)
        return reduce_time(batch, plain > minutes ? plain : minutes);
    bool may_cut = batch->asked.takes_checkpoints && !batch->asked.minutes && minutes >= HOUR;
    if (!may_cut || !reduce_time(batch, minutes))
        return false;
    batch->is_cut_short = true;
    return true;
}

void fit_to_limits(struct slurm_batch *batch)
{
    const Wafer__Duration *max_time = batch->transport->config->max_time;

    slurm_choose_nodes(batch);
    if (!batch->agents.plan.has_real_slurm)
        set_gpus(batch, batch->asked.gpus);
    const struct slurm_limits limits = limits_of(batch);
    int64_t allowed = limits.overrides_partition && limits.minutes
                          ? limits.minutes
                          : slurm_shorter(limits.minutes, partition_minutes(batch));

    allowed = slurm_shorter(allowed, max_time ? max_time->us / MINUTE_US : 0);
    batch->submission.minutes = slurm_shorter(batch->wanted_minutes, allowed);
    if (batch->agents.plan.has_real_slurm && !batch->wanted_minutes && !max_time)
        batch->submission.minutes = 0; /* the partition's default, as under sbatch */
    reduce_gpus(batch, limits.gpus);
}

bool fit_to_pending_reason(struct slurm_batch *batch, int64_t now_s)
{
    const char *reason = batch->status.text;

    batch->submission.minutes = batch->status.minutes;
    if (matches(reason, TOO_LONG)) /* the job may be older than the limits that are known now */
        return reduce_time(batch, limits_of(batch).minutes) || shorten(batch);
    if (matches(reason, TOO_MANY_GPUS))
        return halve_gpus(batch);
    if (matches(reason, OVER_BUDGET))
        return reduce_time(batch, plain_minutes(batch));
    return matches(reason, MAINTENANCE) && end_before_maintenance(batch, now_s);
}

/* For a refusal that does not name its limit, such as that of a submit plugin. */
static bool request_plain_time(struct slurm_batch *batch)
{
    if (batch->asked.minutes)
        return reduce_time(batch, batch->asked.minutes);
    bool had_time = batch->submission.minutes != 0;
    batch->submission.minutes = 0;
    return had_time;
}

enum refusal fit_to_refusal(struct slurm_batch *batch, const char *message)
{
    bool is_reduced;

    if (matches(message, TEMPORARY))
        return REFUSAL_TEMPORARY;
    if (matches(message, TOO_LONG))
        is_reduced = shorten(batch);
    else if (matches(message, GPU_LIMIT))
        is_reduced = halve_gpus(batch);
    else
        is_reduced = matches(message, "*time*") && request_plain_time(batch);
    if (is_reduced)
        return REFUSAL_ANSWERED;
    return matches(message, UNNAMED_LIMIT) ? REFUSAL_TEMPORARY : REFUSAL_PERMANENT;
}

bool fit_is_submit_limit(const char *message)
{
    return matches(message, "*SubmitJob*");
}

static bool is_same_name(const char *one, const char *other)
{
    return strcasecmp(one ?: "", other ?: "") == 0;
}

/* Slurm's refusal says whether the limit is that of an association or of a QOS. The latter may be
 * the job's QOS or the partition's. */
bool fit_shares_submit_limit(const struct slurm_batch *refused, const struct slurm_batch *other)
{
    const struct slurm_submission *one = &refused->submission, *two = &other->submission;
    bool covers_all_accounts = matches(refused->status.text, "*QOS@(Grp|MaxSubmitJobPerUser)*");
    bool covers_all_qos = matches(refused->status.text, "*Assoc*SubmitJob*");
    bool has_same_qos = is_same_name(one->qos, two->qos) &&
                        is_same_name(partition_of(refused), partition_of(other));

    return (covers_all_accounts || is_same_name(one->account, two->account)) &&
           (covers_all_qos || has_same_qos);
}
