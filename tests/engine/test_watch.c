/* A training that goes wrong: what the detector sees, and what a run does about it. */
#include "base/cleanup.h"
#include "base/memory.h"
#include "engine/report/effects.h"
#include "engine/modelled/detector.h"
#include "engine/modelled/loss.h"
#include "one_world.h"

/* ---- the detector ---- */

static void loss_of(struct loss *loss, uint64_t settings)
{
    loss_init(loss, 110000000, 50257, 120 * 2048, settings);
}

static double seen(int64_t micro)
{
    return (double)micro / 1e6;
}

/* Runs look only at steps with a fault in them: at others they would find nothing. */
START_TEST(a_training_without_a_fault_never_alarms)
{
    struct detector detector = { .seen = 0 };
    struct loss loss;
    double norms[4];

    loss_of(&loss, (uint64_t)_i);
    for (uint64_t step = 1; step <= 200000; step++) {
        double value = seen(loss_micro(&loss, step)), most = 0;
        for (uint32_t rank = 0; rank < ELEMENTS(norms); rank++) {
            norms[rank] = seen(loss_gradient_micro(&loss, step, rank));
            most = norms[rank] > most ? norms[rank] : most;
        }
        ck_assert(!detector_is_spike(&detector, value, most));
        ck_assert_int_eq(detector_outlier(norms, ELEMENTS(norms)), -1);
        detector_learn(&detector, value, most);
    }
}
END_TEST

/* Published ones, as (loss before, at its height; norm of the gradients before, at its height). */
static const struct {
    double loss, loss_high, gradient, gradient_high;
    bool is_spike;
} spikes[] = {
    { 2.20, 5.10, 0.24, 960, true }, /* BLOOM, which healed */
    { 2.20, 5.10, 0.24, 0.24, true },
    { 2.20, 2.20, 0.24, 1.25, true }, /* 5 times: ByteRobust alarms */
    { 2.20, 2.24, 0.24, 0.26, false },
};

START_TEST(a_spike_is_one)
{
    struct detector detector = { .seen = 0 };

    for (int step = 0; step < 300; step++) {
        double noise = step % 2 ? 0.015 : -0.015;
        detector_learn(&detector, spikes[_i].loss + noise, spikes[_i].gradient * (1 + noise * 6));
    }
    ck_assert_int_eq(detector_is_spike(&detector, spikes[_i].loss_high, spikes[_i].gradient_high),
                     spikes[_i].is_spike);
}
END_TEST

static const struct {
    double norms[5];
    size_t count;
    int odd;
} ranks[] = {
    { { 1.00, 1.01, 0.99, 1.00, 1.30 }, 5, 4 },
    { { 1.00, 0.60, 0.99 }, 3, 1 },
    { { 1.00, 1.01, 0.99, 1.02, 1.08 }, 5, -1 }, /* a tenth is nothing yet */
    { { 1.00, 1.40, 0.60, 1.30, 0.70 }, 5, -1 }, /* they all differ */
    { { 1.00, 9.00 }, 2, -1 },                   /* which of the two? */
    { { 1.00 }, 1, -1 },
};

START_TEST(the_odd_rank_is_named)
{
    ck_assert_int_eq(detector_outlier(ranks[_i].norms, ranks[_i].count), ranks[_i].odd);
}
END_TEST

/* ---- runs ---- */

static void set_up_with_input(void)
{
    set_up();
    world.acks = true;
    spec_checkpoint(spec, 100, 0);
    spec->workload->input = MESSAGE_NEW(Wafer__InputSpec, input_spec);
}

static void spec_bad(uint64_t batch, Wafer__BadBatch__Effect effect, uint64_t steps)
{
    Wafer__InputSpec *input = spec->workload->input;
    Wafer__BadBatch *bad = MESSAGE_NEW(Wafer__BadBatch, bad_batch);

    bad->batch = batch;
    bad->effect = effect;
    bad->has_steps = steps > 0;
    bad->steps = steps;
    input->bad = memory_resize(input->bad, input->n_bad + 1, sizeof(*input->bad));
    input->bad[input->n_bad++] = bad;
}

static void spec_skip(uint64_t first, uint64_t count)
{
    Wafer__InputSpec *input = spec->workload->input;
    Wafer__BatchWindow *window = MESSAGE_NEW(Wafer__BatchWindow, batch_window);

    window->first = first;
    window->count = count;
    input->skip = memory_resize(input->skip, input->n_skip + 1, sizeof(*input->skip));
    input->skip[input->n_skip++] = window;
}

static void spec_divergence(Wafer__DivergenceSpec__Answer answer)
{
    spec->divergence = MESSAGE_NEW(Wafer__DivergenceSpec, divergence_spec);
    spec->divergence->has_nan = spec->divergence->has_spike = true;
    spec->divergence->nan = spec->divergence->spike = answer;
}

/* Its digest, run alone and with nothing bad in its data. */
static struct digest undisturbed(void)
{
    struct world other;
    struct digest digest;
    size_t bad = spec->workload->input->n_bad;

    world_init(&other);
    other.acks = true;
    spec->workload->input->n_bad = 0;
    world_start(&other, 7, 1, spec, "s1");
    spec->workload->input->n_bad = bad;
    world_finish(&other);
    memcpy(digest.bytes, world_end(&other, 7)->digest.data, DIGEST_BYTES);
    world_done(&other);
    return digest;
}

static void ck_ends_as(const struct digest *digest)
{
    const Wafer__AttemptEnd *end = world_end(&world, 7);

    ck_assert_int_eq(end->cause, WAFER__CAUSE__FINISHED);
    ck_assert_uint_eq(end->digest.len, DIGEST_BYTES);
    ck_assert_mem_eq(end->digest.data, digest->bytes, DIGEST_BYTES);
}

START_TEST(no_number_ends_it_at_that_step_and_is_never_saved)
{
    spec_bad(399, WAFER__BAD_BATCH__EFFECT__nan, 0); /* a checkpoint would be due as well */
    world_start(&world, 7, 1, spec, "s1 s2 s3");
    world_finish(&world);
    const Wafer__AttemptEnd *end = world_end(&world, 7);
    ck_assert_int_eq(end->cause, WAFER__CAUSE__NAN_LOSS);
    ck_assert_uint_eq(end->step, 400);
    ck_assert_uint_eq(end->trouble->step, 400);
    ck_assert_uint_eq(end->trouble->batch, 399);
    ck_assert_str_eq(end->system, "s1"); /* whose part of batch 399 it was */
    ck_assert(!end->has_digest);
    ck_assert_uint_eq(world_newest_checkpoint(&world, 7)->step, 300);

    /* Wherever it runs: it is the data. */
    Wafer__CheckpointState *from = world_checkpoint_state(world_newest_checkpoint(&world, 7));
    world_resume(&world, 7, 2, spec, "g1", from, false);
    world_finish(&world);
    ck_assert_int_eq(world_end(&world, 7)->cause, WAFER__CAUSE__NAN_LOSS);
    ck_assert_uint_eq(world_end(&world, 7)->trouble->step, 400);
    wafer__checkpoint_state__free_unpacked(from, NULL);
}
END_TEST

START_TEST(a_spike_that_heals_changes_nothing)
{
    struct digest digest = undisturbed();

    spec_bad(380, WAFER__BAD_BATCH__EFFECT__spike, 30);
    world_start(&world, 7, 1, spec, "s1");
    world_finish(&world);
    ck_ends_as(&digest);
    for (uint64_t step = 100; step <= 1000; step += 100) {
        const Wafer__CheckpointReport *written =
            world_checkpoint(&world, 7, WAFER__CHECKPOINT_REPORT__KIND__WRITTEN, step);
        ck_assert_int_eq(written->suspect, step == 400);
    }
}
END_TEST

START_TEST(a_spike_that_stays_ends_it_after_50_steps)
{
    spec_bad(380, WAFER__BAD_BATCH__EFFECT__spike, 0);
    world_start(&world, 7, 1, spec, "s1");
    world_finish(&world);
    const Wafer__AttemptEnd *end = world_end(&world, 7);
    ck_assert_int_eq(end->cause, WAFER__CAUSE__DIVERGED);
    ck_assert_uint_eq(end->step, 431);
    ck_assert_uint_eq(end->trouble->step, 381);
    ck_assert_uint_eq(end->trouble->batch, 380);
    ck_assert_uint_eq(end->trouble->next_batch, 431);

    /* What was saved meanwhile is as bad ... */
    Wafer__CheckpointState *from = world_checkpoint_state(
        world_checkpoint(&world, 7, WAFER__CHECKPOINT_REPORT__KIND__WRITTEN, 400));
    world_resume(&world, 7, 2, spec, "s2", from, false);
    world_finish(&world);
    ck_assert_int_eq(world_end(&world, 7)->cause, WAFER__CAUSE__DIVERGED);
    ck_assert_uint_eq(world_end(&world, 7)->step, 431);
    wafer__checkpoint_state__free_unpacked(from, NULL);

    /* ... and what was saved before goes on as one that never saw these batches. */
    from = world_checkpoint_state(
        world_checkpoint(&world, 7, WAFER__CHECKPOINT_REPORT__KIND__WRITTEN, 200));
    spec_skip(281, 150);
    struct digest digest = undisturbed();
    world_resume(&world, 7, 3, spec, "s1", from, false);
    world_finish(&world);
    ck_ends_as(&digest);
    wafer__checkpoint_state__free_unpacked(from, NULL);
}
END_TEST

/* While the loss is off, too, it is that step which has none: the next attempt is not past it when
 * it is past the first that was off. */
START_TEST(no_number_in_a_spike_is_at_its_own_step)
{
    spec_bad(380, WAFER__BAD_BATCH__EFFECT__spike, 0);
    spec_bad(390, WAFER__BAD_BATCH__EFFECT__nan, 0);
    world_start(&world, 7, 1, spec, "s1");
    world_finish(&world);
    ck_assert_int_eq(world_end(&world, 7)->cause, WAFER__CAUSE__NAN_LOSS);
    ck_assert_uint_eq(world_end(&world, 7)->trouble->step, 391);
    ck_assert_uint_eq(world_end(&world, 7)->trouble->batch, 390);
}
END_TEST

START_TEST(a_job_may_want_nothing_done)
{
    struct digest digest = undisturbed();

    spec_bad(250, WAFER__BAD_BATCH__EFFECT__nan, 0);
    spec_bad(380, WAFER__BAD_BATCH__EFFECT__spike, 0);
    spec_divergence(WAFER__DIVERGENCE_SPEC__ANSWER__ignore);
    world_start(&world, 7, 1, spec, "s1");
    world_finish(&world);
    ck_ends_as(&digest);
    ck_assert(!world_newest_checkpoint(&world, 7)->suspect);
}
END_TEST

/* ---- faults of systems ---- */

static void until_step(uint64_t step)
{
    while (world_report(&world)->running[0]->step < step)
        world_run(&world, SECOND_US / 4);
}

/* Once, and wherever it goes on nothing is wrong with the same batches. */
START_TEST(no_number_by_a_system_is_its_own)
{
    struct digest digest = undisturbed();

    world_start(&world, 7, 1, spec, "s1 s2");
    until_step(350);
    world_fault_text(&world, "s2", "nan", 0);
    world_finish(&world);
    const Wafer__AttemptEnd *end = world_end(&world, 7);
    ck_assert_int_eq(end->cause, WAFER__CAUSE__NAN_LOSS);
    ck_assert_str_eq(end->system, "s2");
    ck_assert(end->step > 350 && end->step < 355);
    Wafer__CheckpointState *from = world_checkpoint_state(world_newest_checkpoint(&world, 7));
    world_resume(&world, 7, 2, spec, "s1 s3", from, false);
    world_finish(&world);
    ck_ends_as(&digest);
    wafer__checkpoint_state__free_unpacked(from, NULL);
}
END_TEST

START_TEST(a_spike_by_a_system_heals_or_not)
{
    struct digest digest = undisturbed();

    world_start(&world, 7, 1, spec, "s1");
    until_step(350);
    world_fault_text(&world, "s1", "spike=20", 0);
    world_finish(&world);
    ck_ends_as(&digest);
    world_start(&world, 7, 2, spec, "s1");
    until_step(350);
    world_fault_text(&world, "s1", "spike", 0);
    world_finish(&world);
    ck_assert_int_eq(world_end(&world, 7)->cause, WAFER__CAUSE__DIVERGED);
}
END_TEST

/* As a check of its host finds it, whoever suspects it. */
static bool is_healthy(const char *system)
{
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    Wafer__CheckSystem check = WAFER__CHECK_SYSTEM__INIT;

    check.system = (char *)system;
    message.check = &check;
    world_tell(&world, &message);
    return world.seen[world.seen_count - 1]->checked->healthy;
}

/* It spoils every step from then on: of three systems it is found at the first, before anything is
 * saved; one alone has nobody to be compared with, and half as much again may be the batch. */
START_TEST(an_odd_system_is_found_among_others)
{
    struct digest digest = undisturbed();

    world_start(&world, 7, 1, spec, "s1 s2 s3");
    until_step(350);
    world_fault_text(&world, "s3", "outlier", 0);
    world_finish(&world);
    const Wafer__AttemptEnd *end = world_end(&world, 7);
    ck_assert_int_eq(end->cause, WAFER__CAUSE__GRADIENT_OUTLIER);
    ck_assert_str_eq(end->system, "s3");
    ck_assert(is_healthy("s1") && !is_healthy("s3"));
    ck_assert_uint_eq(world_newest_checkpoint(&world, 7)->step, 300);
    Wafer__CheckpointState *from = world_checkpoint_state(world_newest_checkpoint(&world, 7));
    world_resume(&world, 7, 2, spec, "s1 s2 s4", from, false);
    world_finish(&world);
    ck_ends_as(&digest);
    world_resume(&world, 7, 3, spec, "s3", from, false); /* nobody has healed it */
    world_finish(&world);
    ck_assert_int_eq(world_end(&world, 7)->cause, WAFER__CAUSE__FINISHED);
    ck_assert_mem_ne(world_end(&world, 7)->digest.data, digest.bytes, DIGEST_BYTES);
    wafer__checkpoint_state__free_unpacked(from, NULL);
}
END_TEST

/* Of two systems it cannot be told which is odd, but that the norm is no longer what it was;
 * whoever goes on there from before that sees it again. */
START_TEST(few_systems_see_it_beside_the_steps_before)
{
    static const char *const systems[] = { "s3", "s1 s3" };
    struct digest digest = undisturbed();

    world_start(&world, 7, 1, spec, systems[_i]);
    until_step(350);
    world_fault_text(&world, "s3", "outlier=4", 0);
    world_finish(&world);
    const Wafer__AttemptEnd *end = world_end(&world, 7);
    ck_assert_int_eq(end->cause, WAFER__CAUSE__DIVERGED);
    ck_assert(end->trouble->step > 350 && end->trouble->step < 355);
    Wafer__CheckpointState *from = world_checkpoint_state(
        world_checkpoint(&world, 7, WAFER__CHECKPOINT_REPORT__KIND__WRITTEN, 200));
    world_resume(&world, 7, 2, spec, systems[_i], from, false);
    world_finish(&world);
    ck_assert_int_eq(world_end(&world, 7)->cause, WAFER__CAUSE__DIVERGED);
    ck_assert_uint_eq(world_end(&world, 7)->trouble->step, 201);
    world_resume(&world, 7, 3, spec, "s2", from, false);
    world_finish(&world);
    ck_ends_as(&digest);
    wafer__checkpoint_state__free_unpacked(from, NULL);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("watch");
    TCase *tcase = tcase_create("detector");

    tcase_add_loop_test(tcase, a_training_without_a_fault_never_alarms, 0, tap_rounds(5));
    tcase_add_loop_test(tcase, a_spike_is_one, 0, ELEMENTS(spikes));
    tcase_add_loop_test(tcase, the_odd_rank_is_named, 0, ELEMENTS(ranks));
    suite_add_tcase(suite, tcase);

    tcase = tcase_create("runs");
    tcase_add_checked_fixture(tcase, set_up_with_input, tear_down);
    tcase_add_test(tcase, no_number_ends_it_at_that_step_and_is_never_saved);
    tcase_add_test(tcase, a_spike_that_heals_changes_nothing);
    tcase_add_test(tcase, a_spike_that_stays_ends_it_after_50_steps);
    tcase_add_test(tcase, no_number_in_a_spike_is_at_its_own_step);
    tcase_add_test(tcase, a_job_may_want_nothing_done);
    tcase_add_test(tcase, no_number_by_a_system_is_its_own);
    tcase_add_test(tcase, a_spike_by_a_system_heals_or_not);
    tcase_add_test(tcase, an_odd_system_is_found_among_others);
    tcase_add_loop_test(tcase, few_systems_see_it_beside_the_steps_before, 0, 2);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
