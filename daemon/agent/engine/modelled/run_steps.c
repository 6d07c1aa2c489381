/* Steps, evaluations, and what follows a step. */
#include <math.h>

#include "engine/modelled/run_parts.h"
#include "engine/report/samples.h"
#include "plan/total.h"

int64_t run_time_of_step(const struct run *run, uint64_t step)
{
    return later(run->anchor_us, rate_time_us(&run->rate, step - run->anchor_step));
}

void run_catch_up(struct run *run, int64_t now_us)
{
    if (run->state != RUN_TRAIN || run->frozen_us < now_us)
        return;
    uint64_t step = run->anchor_step + rate_steps(&run->rate, now_us - run->anchor_us);
    if (step > run->target_step)
        step = run->target_step;
    if (step > run->training.step)
        training_run(&run->training, step - run->training.step);
}

static uint64_t next_multiple(uint64_t step, uint64_t every)
{
    return every && step <= UINT64_MAX - every ? step - step % every + every : UINT64_MAX;
}

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* The first step that ends at `due_us` or later. */
static uint64_t step_at(const struct run *run, int64_t due_us)
{
    uint64_t step = run->anchor_step + rate_steps(&run->rate, due_us - run->anchor_us);

    if (run_time_of_step(run, step) < due_us)
        step++;
    return step > run->training.step ? step : run->training.step + 1;
}

/* Where the program crashes, or would have if the run had not begun beyond it. */
static uint64_t bug_step(const struct run *run)
{
    uint64_t step = (uint64_t)run->faults[WAFER__FAULT_KIND__BUG] / 1000000;

    return step > run->training.step ? step : UINT64_MAX;
}

/* It should be through by now. Steps go on, but not beyond the next checkpoint. */
static bool write_is_late(const struct run *run, int64_t now_us)
{
    return run->write.report && !run->write.io_done && now_us >= run->write.due_us;
}

void run_aim(struct run *run)
{
    uint64_t step = run->training.step;
    uint64_t target = run->workload.max_steps;

    if (run->slip_batches)
        run_take_slip(run);
    target = smaller(target, next_multiple(step, run->workload.log_steps));
    target = smaller(target, next_multiple(step, run->workload.evaluate_steps));
    target = smaller(target, next_multiple(step, run->cadence.steps));
    target = smaller(target, next_multiple(step, run->cadence.keep_steps));
    if (run->write.report && !write_is_late(run, run_time_of_step(run, step)))
        target = smaller(target, step_at(run, run->write.due_us));
    else if (run->cadence.time_us)
        target = smaller(target, step_at(run, later(run->last_save_us, run->cadence.time_us)));
    if (run->ordered)
        target = smaller(target, run->order_step);
    if (run->faults[WAFER__FAULT_KIND__BUG])
        target = smaller(target, bug_step(run));
    target = smaller(target, run_next_trouble(run));
    run->target_step = target;
    if (run->frozen_us == INT64_MAX)
        run->due_us = run_time_of_step(run, target);
    else /* all that may still be over is a write */
        run->due_us = run->write.io_done && !run->write.error ? run->write.due_us : INT64_MAX;
    run_watch(run);
}

void run_begin_steps(struct run *run, int64_t now_us, struct agent_effects *effects)
{
    run->anchor_us = run->step_began_us = now_us;
    run->anchor_step = run->training.step;
    run_enter(run, RUN_TRAIN, WAFER__JOB__PHASE__EXECUTE, now_us, 0, effects);
    run_aim(run);
}

void run_begin_cleanup(struct run *run, int64_t now_us, Wafer__Cause ending,
                       struct agent_effects *effects)
{
    run->ending = ending;
    run_write_done(&run->write); /* nobody waits for it */
    run_enter(run, RUN_CLEANUP, WAFER__JOB__PHASE__CLEANUP, now_us, run->phases.cleanup_us,
              effects);
}

Wafer__Cause run_ending(const struct run *run)
{
    if (run->training.step >= run->workload.max_steps)
        return WAFER__CAUSE__FINISHED;
    Wafer__Cause cause = metrics_stop(&run->metrics, run->spec->stop, run->training.step);
    if (cause == WAFER__CAUSE__NO_CAUSE && run->ordered)
        cause = run->order_cause;
    return cause;
}

/* One that is due by time waits for the write before it, and steps go on until that should be
 * through. One of a certain step cannot: the steps wait. */
static bool checkpoint_is_due(const struct run *run, int64_t now_us)
{
    const struct cadence *cadence = &run->cadence;
    uint64_t step = run->training.step;

    if ((cadence->steps && step % cadence->steps == 0) ||
        (cadence->keep_steps && step % cadence->keep_steps == 0))
        return true;
    return cadence->time_us && now_us - run->last_save_us >= cadence->time_us &&
           (!run->write.report || write_is_late(run, now_us));
}

static bool evaluation_is_due(const struct run *run)
{
    const struct metric_seen *eval = &run->metrics.seen[METRIC_EVAL_LOSS];
    uint64_t step = run->training.step, every = run->workload.evaluate_steps;

    if (!every || eval->step == step)
        return false;
    /* A stop has to save in its grace. Whoever resumes sees what this step comes to; after the last
     * one nobody does. */
    if (run->ordered && (step < run->workload.max_steps || step != run->saved_step))
        return false;
    return step % every == 0 || step == run->workload.max_steps;
}

static void begin_evaluation(struct run *run, int64_t now_us, struct agent_effects *effects)
{
    run_enter(run, RUN_EVALUATE, WAFER__JOB__PHASE__EXECUTE, now_us, run_evaluate_us(run), effects);
}

void run_after_step(struct run *run, int64_t now_us, struct agent_effects *effects)
{
    if (run_check_data(run, now_us)) /* also of one that ends before its first step */
        return;
    Wafer__Cause ending = run_ending(run);
    bool by_order = ending != WAFER__CAUSE__NO_CAUSE && run->ordered && ending == run->order_cause;
    bool is_saved = run->training.step == run->saved_step || run->training.step == 0;
    bool has_no_result = run->is_recorded && ending == WAFER__CAUSE__FINISHED;
    bool awaits_write = run->write.io_done || (run->write.report && run->skips_real_waits);

    if (ending != WAFER__CAUSE__NO_CAUSE) {
        run->ending = ending;
        if (evaluation_is_due(run))
            begin_evaluation(run, now_us, effects);
        else if (is_saved || has_no_result || (by_order && !run->order_save))
            run_begin_cleanup(run, now_us, ending, effects);
        else if (run->write.report)
            run_await_write(run, now_us, effects);
        else
            run_begin_save(run, now_us, effects);
    } else if (awaits_write && now_us >= run->write.due_us) {
        run_await_write(run, now_us, effects);
    } else if (!is_saved && checkpoint_is_due(run, now_us)) {
        if (run->write.report)
            run_await_write(run, now_us, effects);
        else
            run_begin_save(run, now_us, effects);
    } else if (run->phase != WAFER__JOB__PHASE__EXECUTE) {
        run_begin_steps(run, now_us, effects);
    } else {
        run_aim(run);
    }
}

int64_t run_evaluate_us(const struct run *run)
{
    double us = 1e6 * total_evaluation_s(run->platform, run->workload.evaluate_steps,
                                         run->workload.max_steps, (double)run->rate.step_ns / 1e9);

    return us > 0 ? (int64_t)(us < 3.6e12 ? us : 3.6e12) : 0;
}

static void observe(struct run *run, int64_t now_us, enum metric metric, int64_t micro)
{
    struct sample sample = { now_us, run->attempt, run->training.step, SAMPLE_NONE, SAMPLE_NONE, 0,
                             0 };

    metrics_see(&run->metrics, metric, sample.step, micro);
    if (!run->config->samples || micro == LOSS_NONE)
        return;
    *(metric == METRIC_LOSS ? &sample.loss_micro : &sample.eval_micro) = micro;
    curve_add(samples_of(run->config->samples, run->job), sample);
}

void run_on_steps(struct run *run, int64_t now_us, struct agent_effects *effects)
{
    run_catch_up(run, now_us);
    uint64_t step = run->training.step;
    run->step_began_us = now_us;
    if (step == (uint64_t)run->faults[WAFER__FAULT_KIND__BUG] / 1000000) {
        run_end(run, now_us, WAFER__CAUSE__PROGRAM, "the program was killed by signal 11", NULL);
        return;
    }
    if (run_check_data(run, now_us) || !run_look(run, now_us))
        return;
    if (step % run->workload.log_steps == 0 || step == run->workload.max_steps) {
        observe(run, now_us, METRIC_LOSS, loss_micro(&run->loss, step));
        run_log_step(run, now_us);
    }
    if (evaluation_is_due(run))
        begin_evaluation(run, now_us, effects);
    else
        run_after_step(run, now_us, effects);
}

void run_on_evaluated(struct run *run, int64_t now_us, struct agent_effects *effects)
{
    const struct metric_seen *eval = &run->metrics.seen[METRIC_EVAL_LOSS];
    uint64_t step = run->training.step;

    observe(run, now_us, METRIC_EVAL_LOSS, loss_eval_micro(&run->loss, step));
    trainer_log_line(&run->log, TRAINER_OUT, now_us, "| Eval Step=%llu, eval_loss=%.5f",
                     (unsigned long long)step, eval->known ? (double)eval->micro / 1e6 : NAN);
    run->state = RUN_TRAIN;
    run->anchor_us = run->step_began_us = now_us;
    run->anchor_step = run->target_step = step;
    run_after_step(run, now_us, effects);
}

void run_stop_steps(struct run *run, int64_t now_us, struct agent_effects *effects)
{
    run_catch_up(run, now_us);
    if (run_check_data(run, now_us))
        return;
    run->order_step = run->training.step;
    if (run_time_of_step(run, run->training.step) < now_us)
        run->order_step++;
    if (run->order_step == run->training.step)
        run_after_step(run, now_us, effects);
    else
        run_aim(run);
}
