#include "engine/restart_check.h"

/* Whether steps were lost with the failed attempt. A program may count its saves from 0, and a save
 * far below that attempt's step is numbered by epoch. */
static bool has_lost_steps(const struct restart_work *work)
{
    return work->earlier_step > work->resume_step + 1 &&
           work->earlier_step <= 2 * work->resume_step;
}

static enum restart_finding check_after_failure(const struct restart_work *work)
{
    if (work->has_stepped && work->step >= work->earlier_step)
        return WORK_DONE;
    if (work->change < CHANGED_OUTPUT)
        return work->has_stepped ? WORK_SHORT : WORK_SKIPPED;
    /* An evaluation prints bars and losses too, but writes no weights. */
    bool may_have_trained =
        work->has_stepped && !work->is_step_certain && work->change == CHANGED_WEIGHTS;
    bool had_work_left =
        work->total_steps || has_lost_steps(work) || (work->has_stepped && work->is_step_certain);
    return had_work_left && !may_have_trained ? WORK_SHORT : WORK_DONE;
}

enum restart_finding restart_check(const struct restart_work *work)
{
    bool has_only_evaluation_left = work->total_steps && work->earlier_step >= work->total_steps;

    if (has_only_evaluation_left)
        return WORK_DONE;
    if (work->follows_failure)
        return check_after_failure(work);
    if (work->has_stepped || work->change != CHANGED_NOTHING)
        return WORK_DONE;
    return work->total_steps ? WORK_SKIPPED : WORK_IN_DOUBT;
}
