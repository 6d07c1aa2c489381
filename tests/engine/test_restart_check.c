#include "engine/restart_check.h"

#include "base/memory.h"
#include "tap.h"

#define KILLED_AT(step, save) .follows_failure = true, .earlier_step = (step), .resume_step = (save)
#define PRINTS(last)          .has_stepped = true, .step = (last), .is_step_certain = true
#define GUESSED(last)         .has_stepped = true, .step = (last)

static const struct {
    enum restart_finding expected;
    struct restart_work work;
} rows[] = {
    /* The training continues. */
    { WORK_DONE, { KILLED_AT(25, 20), .total_steps = 40, PRINTS(40), .change = CHANGED_WEIGHTS } },
    { WORK_DONE, { KILLED_AT(25, 20), PRINTS(30) } },
    { WORK_DONE, { KILLED_AT(0, 0), .change = CHANGED_OUTPUT } },
    { WORK_DONE, { KILLED_AT(25, 20), GUESSED(5), .change = CHANGED_WEIGHTS } }, /* counts again */
    /* Only the final evaluation was left. */
    { WORK_DONE, { KILLED_AT(40, 40), .total_steps = 40 } },
    { WORK_DONE, { KILLED_AT(40, 40), .change = CHANGED_OUTPUT } },
    { WORK_DONE, { KILLED_AT(40, 39), .change = CHANGED_OUTPUT } },
    { WORK_DONE, { KILLED_AT(400, 4), .change = CHANGED_OUTPUT } }, /* epoch_4.pt */
    /* A wrapper skips the training, and may log that or evaluate the save. */
    { WORK_SKIPPED, { KILLED_AT(25, 20) } },
    { WORK_SKIPPED, { KILLED_AT(20, 20), .change = CHANGED_LOG } },
    { WORK_SKIPPED, { KILLED_AT(0, 0) } },
    { WORK_SHORT, { KILLED_AT(25, 20), .change = CHANGED_OUTPUT } },
    { WORK_SHORT, { KILLED_AT(25, 20), .change = CHANGED_WEIGHTS } },
    { WORK_SHORT, { KILLED_AT(20, 20), .total_steps = 40, .change = CHANGED_OUTPUT } },
    { WORK_SHORT, { KILLED_AT(25, 20), GUESSED(5), .change = CHANGED_OUTPUT } },
    /* A wrapper hides another crash. */
    { WORK_SHORT, { KILLED_AT(25, 2), PRINTS(22), .change = CHANGED_WEIGHTS } },
    /* After any other restart, only a stated total proves that work was left. */
    { WORK_SKIPPED, { .earlier_step = 25, .resume_step = 20, .total_steps = 40 } },
    { WORK_IN_DOUBT, { .earlier_step = 25, .resume_step = 20 } },
    { WORK_DONE, { .earlier_step = 25, .resume_step = 20, .change = CHANGED_LOG } },
};

START_TEST(a_restart_that_exits_with_0_must_have_done_the_work_that_was_left)
{
    ck_assert_int_eq(restart_check(&rows[_i].work), rows[_i].expected);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("restart_check");
    TCase *tcase = tcase_create("restart_check");

    tcase_add_loop_test(tcase, a_restart_that_exits_with_0_must_have_done_the_work_that_was_left, 0,
                        ELEMENTS(rows));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
