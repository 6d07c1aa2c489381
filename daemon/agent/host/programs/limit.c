/* The time limit of the one attempt of an agent inside a Slurm job. This file collects the facts
 * for batch/time_limit.h. */
#include <time.h>

#include "base/duration.h"
#include "base/minmax.h"
#include "batch/retry_terms.h"
#include "host/programs/slurm_job.h"
#include "host/programs/state.h"
#include "model/message.h"

void limit_plan(struct programs *programs, Wafer__RunLaunch *launch)
{
    const Wafer__StartJob *start = launch->start;
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, start->spec.len, start->spec.data);
    struct time_limit *limit = &programs->limit;

    limit->left_us = start->has_stop_after_us ? start->stop_after_us : INT64_MAX;
    limit->whole_us = spec && spec->limit ? spec->limit->us : 0;
    limit->is_native_script = launch->native_dir != NULL;
    limit->is_script_time = launch->native_dir && start->has_script_time_us;
    limit->warning_us = spec && launch->native_dir ? time_limit_warning_us(spec) : 0;
    wafer__job_spec__free_unpacked(spec, NULL);
    if (time_limit_owner(limit) == TIME_OF_SCRIPT)
        SET(launch, stop_after_us, start->deadline_after_us);
    if (time_limit_owner(limit) == TIME_OF_CLUSTER)
        inbox_plan_stop(programs);
}

int64_t limit_first_signal_s(const struct hosted *attempt)
{
    const struct programs *programs = attempt->programs;
    const struct time_limit *limit = &programs->limit;
    int64_t warned_s = programs->slurm_start_s + (limit->slurm_us - limit->warning_us) / SECOND_US;
    bool may_be_warned = limit->warning_us && limit->slurm_us &&
                         (attempt->slurm.limit_end.stage != LIMIT_AHEAD || warned_s <= time(NULL));

    return may_be_warned ? max_i64(min_i64(warned_s, attempt->slurm.stopped_s ?: INT64_MAX), 1)
                         : attempt->slurm.stopped_s;
}

/* If Slurm does not answer, what it has said before holds. */
void limit_ask(struct hosted *attempt)
{
    struct programs *programs = attempt->programs;
    struct slurm_run *run = &programs->run;
    struct time_limit *limit = &programs->limit;
    struct limit_end *end = &attempt->slurm.limit_end;
    struct slurm_time time = { .left_us = run->facts.limit_us - boottime_us() };
    bool matters = limit->is_native_script || (run->is_signalled && programs->inbox.order);

    end->ran_us = boottime_us() - attempt->launch->boottime_us;
    end->is_cut_short = inbox_is_cut_short(programs);
    if (!matters || !(run->is_signalled || run->is_at_limit || limit->warning_us))
        return;
    bool has_answer = slurm_job_time(SLURM_BRIEFLY, &time);
    if (has_answer)
        limit->slurm_us = time.limit_us;
    bool is_warned = limit->warning_us && limit->slurm_us && time.left_us <= limit->warning_us;
    if (has_answer && time.is_reached && run->is_signalled)
        end->stage = LIMIT_REACHED;
    else if (has_answer || end->stage != LIMIT_REACHED)
        end->stage =
            is_warned && !run->is_signalled && !attempt->slurm.stop ? LIMIT_WARNED : LIMIT_AHEAD;
}

/* A stop of the controller has rules of its own. Only an agent with an order is the job's only one,
 * and knows of a maintenance. Without these, only the end of a script's own time is certain. */
static enum limit_verdict judge(const struct hosted *attempt, struct limit_end end)
{
    const struct programs *programs = attempt->programs;
    bool knows_all = programs->run.facts.order == ORDER_CLAIMED && !attempt->slurm.has_core_stop;

    if (end.stage < LIMIT_STOPPED || knows_all)
        return time_limit_judge(&programs->limit, &end);
    end.has_saved = true;
    return time_limit_judge(&programs->limit, &end) == LIMIT_ENDS_JOB ? LIMIT_ENDS_JOB
                                                                      : LIMIT_KEEPS_CAUSE;
}

enum limit_verdict limit_judge_if_saved(const struct hosted *attempt)
{
    struct limit_end end = attempt->slurm.limit_end;

    end.has_saved = true;
    return judge(attempt, end);
}

/* The controller counts the times in `end`. The agent's later calls to Slurm cost the job nothing.
 */
static int64_t charged_us(const struct hosted *attempt, const Wafer__AttemptEnd *end)
{
    if (!end)
        return boottime_us() - attempt->launch->boottime_us;
    return end->started ? end->time_us - end->started_us : 0;
}

/* `end` may already have the cause that follows from the verdict. A NaN loss or a setback has a
 * remedy of its own, so such an attempt does not simply continue. */
enum limit_verdict limit_judge(const struct hosted *attempt, const Wafer__AttemptEnd *end,
                               bool has_saved)
{
    const struct slurm_run *run = &attempt->programs->run;
    struct limit_end facts = attempt->slurm.limit_end;
    bool was_stopped = end->cause == WAFER__CAUSE__PREEMPTED;
    bool is_interrupted = was_stopped || end->cause == WAFER__CAUSE__SYSTEM_LOST ||
                          attempt->slurm.stop || run->first == FIRST_SIGNAL;
    bool is_plain = was_stopped || end->cause == WAFER__CAUSE__FINISHED ||
                    (end->cause == WAFER__CAUSE__PROGRAM && !exit_may_be_setback(end->exit));

    if (facts.stage == LIMIT_AHEAD && run->is_at_limit && was_stopped)
        facts.stage = LIMIT_STOPPED;
    facts.charged_us = charged_us(attempt, end);
    facts.has_failed = !is_interrupted && !cause_is_completion(end->cause);
    facts.has_saved = has_saved && (facts.stage != LIMIT_WARNED || is_plain);
    return judge(attempt, facts);
}

/* As in Slurm, a requeued script has its whole time again, unless Slurm's limit was the shorter.
 * A retry has the time that is left. */
void limit_pass_on(const struct hosted *attempt, Wafer__StartJob *next)
{
    const Wafer__StartJob *own = attempt->launch->start;
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, own->spec.len, own->spec.data);
    const struct slurm_run *run = &attempt->programs->run;
    bool is_renewed = spec && spec->program->batch && !run->is_at_limit && !slurm_run_retries(run);
    struct translated_end storage;
    int64_t ran_us = charged_us(attempt, slurm_known_end(attempt, &storage));

    wafer__job_spec__free_unpacked(spec, NULL);
    next->stop_after_us = own->stop_after_us - (is_renewed ? 0 : ran_us);
    next->has_script_time_us = next->has_deadline_after_us = own->has_script_time_us;
    next->script_time_us = own->script_time_us;
    next->deadline_after_us = own->deadline_after_us - ran_us;
    if (is_renewed && own->has_script_time_us)
        next->stop_after_us = min_i64(next->script_time_us, next->deadline_after_us);
}
