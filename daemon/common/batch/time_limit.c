#include "batch/time_limit.h"

#include "base/later.h"
#include "batch/batch_script.h"

#define EARLY_US MINUTE_US /* sbatch(1): the warning may come this much earlier than asked for */
#define RERUN_US (10 * SECOND_US) /* a finished training that runs again exits within this time */

/* A script's Slurm job always has the whole --time, because a user cannot raise a limit for a later
 * `scontrol requeue`. Waferd stops a retry when the rest of that time is over, unless Slurm may
 * have warned the script by then, or an administrator has extended the job. */
enum time_owner time_limit_owner(const struct time_limit *limit)
{
    if (limit->slurm_us && limit->slurm_us < limit->left_us)
        return TIME_OF_CLUSTER;
    if (!limit->is_script_time || limit->left_us <= 0)
        return TIME_OF_JOB;
    bool is_extended = limit->slurm_us > limit->whole_us;
    bool ends_together = limit->slurm_us - limit->left_us <= limit->warning_us;
    return is_extended || ends_together ? TIME_OF_SCRIPT : TIME_OF_JOB;
}

/* Whether sbatch would have given the script more time than Waferd has asked for. */
static bool is_reduced(const struct time_limit *limit, const struct limit_end *end)
{
    int64_t wanted_us = limit->is_script_time ? limit->whole_us : limit->left_us;

    return end->is_cut_short || (limit->whole_us && limit->slurm_us < wanted_us);
}

/* Otherwise the job would succeed half trained. Its own limit keeps it from running for ever. */
bool time_limit_trusts_save(const struct time_limit *limit, const struct limit_end *end)
{
    return end->stage == LIMIT_WARNED && end->ran_us >= RERUN_US && limit->whole_us &&
           is_reduced(limit, end);
}

/* An exit with 0 may mean "finished" or "saved". If the script had all its time, the status stays,
 * because afterok chains rely on it. Otherwise the next run shows which it was. */
static enum limit_verdict judge_exit(const struct time_limit *limit, const struct limit_end *end)
{
    bool is_warned = end->stage == LIMIT_WARNED;

    if (is_warned && end->has_successor)
        return end->has_failed ? LIMIT_ENDS_JOB : LIMIT_KEEPS_CAUSE;
    if (is_warned && end->has_saved && is_reduced(limit, end))
        return end->charged_us < limit->left_us ? LIMIT_CONTINUES : LIMIT_ENDS_JOB;
    bool is_used_up = end->ran_us >= limit->left_us;
    bool was_left_to_slurm = is_warned || limit->is_script_time;
    return end->has_failed && is_used_up && was_left_to_slurm ? LIMIT_ENDS_JOB : LIMIT_KEEPS_CAUSE;
}

/* Without a new save, the next run would only repeat this one. After a maintenance it gets more
 * time. Beside a successor, it would start a second chain. */
enum limit_verdict time_limit_judge(const struct time_limit *limit, const struct limit_end *end)
{
    if (end->stage < LIMIT_STOPPED)
        return judge_exit(limit, end);
    bool is_own = end->stage == LIMIT_REACHED && limit->is_native_script && limit->slurm_us &&
                  time_limit_owner(limit) != TIME_OF_CLUSTER;
    bool may_advance = end->has_saved || end->is_cut_short;
    return may_advance && !is_own && !end->has_successor ? LIMIT_CONTINUES : LIMIT_ENDS_JOB;
}

int64_t time_limit_warning_us(const Wafer__JobSpec *spec)
{
    const Wafer__Duration *ahead = spec->checkpoint ? spec->checkpoint->grace : NULL;

    return batch_has_warning(spec) ? later_us(ahead ? ahead->us : 0, EARLY_US) : 0;
}
