/* What goes wrong in a training, and who notices. Faults show in losses and gradients; the detector
 * sees these alone. It looks at steps where they are not what they are without a fault: at any
 * other it would find nothing, as a test shows. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "engine/report/effects.h"
#include "engine/modelled/detector.h"
#include "engine/modelled/run_parts.h"

static Wafer__DivergenceSpec__Answer answer_to_nan(const struct run *run)
{
    const Wafer__DivergenceSpec *spec = run->spec->divergence;

    return spec && spec->has_nan ? spec->nan : WAFER__DIVERGENCE_SPEC__ANSWER__rollback;
}

static Wafer__DivergenceSpec__Answer answer_to_spike(const struct run *run)
{
    const Wafer__DivergenceSpec *spec = run->spec->divergence;

    return spec && spec->has_spike ? spec->spike : WAFER__DIVERGENCE_SPEC__ANSWER__rollback;
}

bool run_is_suspect(const struct run *run)
{
    return run->off_step && answer_to_spike(run) != WAFER__DIVERGENCE_SPEC__ANSWER__ignore;
}

/* ---- faults ---- */

struct run_past {
    struct run_past_step {
        double loss, gradient;
    } steps[DETECTOR_MEMORY]; /* by their number: those before `end` */
    uint64_t end;
    struct detector learnt; /* of those before `learnt_step`; 0: of none */
    uint64_t learnt_step;
};

/* Losses and gradients are others from now on, also those of steps that are done. */
static void forget_past(struct run *run)
{
    if (run->past)
        run->past->end = run->past->learnt_step = 0;
}

uint64_t run_next_trouble(struct run *run)
{
    const Wafer__InputSpec *input = run->spec->workload->input;
    uint64_t step = run->training.step, next = UINT64_MAX;

    run->bad_step = UINT64_MAX;
    for (size_t i = 0; input && i < input->n_bad; i++) {
        uint64_t bad_step = training_step_of(&run->training, input->bad[i]->batch);
        if (bad_step >= run->bad_step)
            continue;
        run->bad_step = next = bad_step;
        run->bad = input->bad[i];
    }
    if (run->off_step || run->hit.kind || loss_is_troubled(&run->loss, step + 1))
        return step + 1;
    return next;
}

void run_hit(struct run *run, int64_t now_us, Wafer__FaultKind kind, uint32_t rank, uint64_t steps)
{
    run_catch_up(run, now_us);
    run->hit = (struct run_hit){ kind, rank, steps };
    if (run->state == RUN_TRAIN && run->training.step < run->target_step)
        run_aim(run);
}

void run_set_outlier(struct run *run, uint32_t rank, int64_t times_micro)
{
    double factor = (double)times_micro / 1e6;

    if (run->loss.odd_rank == rank && run->loss.odd_factor == factor)
        return; /* another fault came or went */
    run->loss.odd_rank = rank;
    run->loss.odd_factor = factor;
    run->loss.odd_step = run->training.step + 1;
    forget_past(run);
}

static void spike_from(struct run *run, uint64_t steps)
{
    uint64_t step = run->training.step;

    run->loss.spike_step = step;
    run->loss.healed_step = steps && steps < UINT64_MAX - step ? step + steps : UINT64_MAX;
    forget_past(run);
}

static void lose_number(struct run *run, uint32_t rank)
{
    run->loss.nan_step = run->training.step;
    run->nan_rank = rank;
    forget_past(run);
}

/* The step that is done has consumed a bad batch, or a system did something to it. */
static void strike(struct run *run)
{
    uint64_t step = run->training.step;

    if (step == run->bad_step && run->bad->effect == WAFER__BAD_BATCH__EFFECT__nan) {
        lose_number(run, (uint32_t)(run->bad->batch % run->system_count));
    } else if (step == run->bad_step) {
        spike_from(run, run->bad->steps);
    }
    if (run->hit.kind == WAFER__FAULT_KIND__NAN) {
        lose_number(run, run->hit.rank);
    } else if (run->hit.kind == WAFER__FAULT_KIND__SPIKE) {
        spike_from(run, run->hit.steps);
    }
    run->hit.kind = 0;
    if (loss_is_odd(&run->loss, step))
        training_spoil(&run->training);
}

/* ---- the detector ---- */

static char *rank_name(const struct run *run, uint32_t rank)
{
    const char *name = run->systems;

    for (; rank > 0 && strchr(name, ' '); rank--)
        name = strchr(name, ' ') + 1;
    return text_copy_length(name, strcspn(name, " "));
}

/* At the step that is done, by the part of this system in it. */
static void end_here(struct run *run, int64_t now_us, Wafer__Cause cause, const char *why,
                     const char *system)
{
    run->trouble_step = run->training.step;
    run->trouble_batch = training_next_batch(&run->training) - 1;
    run_end(run, now_us, cause, why, system);
}

static void on_nan(struct run *run, int64_t now_us)
{
    owned(free) char *system = rank_name(run, run->nan_rank);
    owned(free) char *why =
        text_format("the loss at step %llu is NaN, caused by the gradients of %s",
                    (unsigned long long)run->training.step, system);

    trainer_log_line(&run->log, TRAINER_ERR, now_us, "Watch: %s", why);
    if (answer_to_nan(run) != WAFER__DIVERGENCE_SPEC__ANSWER__ignore)
        end_here(run, now_us, WAFER__CAUSE__NAN_LOSS, why, system);
}

static void on_outlier(struct run *run, int64_t now_us, uint32_t rank)
{
    owned(free) char *system = rank_name(run, rank);
    owned(free) char *why = text_format("at step %llu the gradients of %s differ from the others",
                                        (unsigned long long)run->training.step, system);

    trainer_log_line(&run->log, TRAINER_ERR, now_us, "Watch: %s", why);
    end_here(run, now_us, WAFER__CAUSE__GRADIENT_OUTLIER, why, system);
}

/* The largest norm of all systems. */
static double gradient(const struct run *run, uint64_t step)
{
    return (double)loss_gradient_most_micro(&run->loss, step, run->system_count) / 1e6;
}

/* Steps are looked at one after the other while something is wrong, each beside the same ones as
 * the last, or nearly: what these were is worked out once. */
static const struct detector *learn_before(struct run *run, uint64_t before)
{
    uint64_t from = before > DETECTOR_MEMORY ? before - DETECTOR_MEMORY : 1;

    if (!run->past)
        run->past = NEW(struct run_past);
    struct run_past *past = run->past;
    if (past->learnt_step == before)
        return &past->learnt;
    for (uint64_t step = past->end > from ? past->end : from; step < before; step++)
        past->steps[step % DETECTOR_MEMORY] =
            (struct run_past_step){ (double)loss_micro(&run->loss, step) / 1e6,
                                    gradient(run, step) };
    past->end = past->learnt_step = before;
    past->learnt = (struct detector){ .seen = 0 };
    for (uint64_t step = from; step < before; step++)
        if (step != run->loss.nan_step)
            detector_learn(&past->learnt, past->steps[step % DETECTOR_MEMORY].loss,
                           past->steps[step % DETECTOR_MEMORY].gradient);
    return &past->learnt;
}

/* Is the loss off, beside what it was before it all began? */
static bool is_off(struct run *run)
{
    uint64_t step = run->training.step;

    const struct detector *learnt = learn_before(run, run->off_step ? run->off_step : step);
    return detector_is_spike(learnt, (double)loss_micro(&run->loss, step) / 1e6,
                             gradient(run, step));
}

static void watch_loss(struct run *run, int64_t now_us)
{
    uint64_t step = run->training.step;
    bool off = is_off(run);

    if (off && !run->off_step) {
        run->off_step = step;
        run->off_batch = training_next_batch(&run->training) - 1;
        trainer_log_line(&run->log, TRAINER_ERR, now_us,
                         "Watch: the loss has been abnormal since step %llu",
                         (unsigned long long)step);
    } else if (!off && run->off_step) {
        trainer_log_line(&run->log, TRAINER_ERR, now_us,
                         "Watch: the loss recovered after %llu steps",
                         (unsigned long long)(step - run->off_step));
        run->off_step = 0;
    } else if (run_is_suspect(run) && step - run->off_step >= DETECTOR_WAIT) {
        owned(free) char *why = text_format("the loss has been abnormal since step %llu",
                                            (unsigned long long)run->off_step);
        run->trouble_step = run->off_step;
        run->trouble_batch = run->off_batch;
        run_end(run, now_us, WAFER__CAUSE__DIVERGED, why, NULL);
    }
}

static int odd_rank(const struct run *run)
{
    if (run->system_count < DETECTOR_RANKS)
        return -1;
    owned(free) double *norms = memory_new(run->system_count * sizeof(*norms));

    for (uint32_t rank = 0; rank < run->system_count; rank++)
        norms[rank] = (double)loss_gradient_micro(&run->loss, run->training.step, rank) / 1e6;
    return detector_outlier(norms, run->system_count);
}

bool run_look(struct run *run, int64_t now_us)
{
    uint64_t step = run->training.step;

    strike(run);
    if (!run->off_step && !loss_is_troubled(&run->loss, step))
        return true;
    int odd = odd_rank(run);
    if (loss_micro(&run->loss, step) == LOSS_NONE)
        on_nan(run, now_us);
    else if (odd >= 0)
        on_outlier(run, now_us, (uint32_t)odd);
    else
        watch_loss(run, now_us);
    return run->state != RUN_ENDED;
}
