#include "runtime/clock.h"

#include "base/duration.h"
#include "tap.h"

#define WALL (1700000000 * SECOND_US)

static struct clock begin(const struct clock_start *start)
{
    struct clock clock;

    clock_begin(&clock, start);
    return clock;
}

static Wafer__ClockState anchor(const char *boot_id, int64_t boottime_us, int64_t cluster_us,
                                uint32_t speed)
{
    Wafer__ClockState state = WAFER__CLOCK_STATE__INIT;

    state.boot_id = (char *)boot_id;
    state.boottime_us = boottime_us;
    state.cluster_us = cluster_us;
    state.speed = speed;
    return state;
}

START_TEST(the_first_start_takes_the_wall_clock)
{
    struct clock clock = begin(&(struct clock_start){
        .boot_id = "a", .boottime_us = 50 * SECOND_US, .wall_us = WALL, .speed = 1 });

    ck_assert_int_eq(clock_time_us(&clock, 50 * SECOND_US), WALL);
    ck_assert_int_eq(clock_time_us(&clock, 53 * SECOND_US), WALL + 3 * SECOND_US);
}
END_TEST

START_TEST(on_the_same_boot_time_runs_on_over_a_restart_whatever_the_wall_clock_says)
{
    Wafer__ClockState journaled = anchor("a", 10 * SECOND_US, WALL, 600);
    struct clock clock = begin(&(struct clock_start){ .boot_id = "a",
                                                      .boottime_us = 12 * SECOND_US,
                                                      .wall_us = WALL - 3600 * SECOND_US,
                                                      .speed = 1,
                                                      .journaled = &journaled });

    ck_assert_int_eq(clock_time_us(&clock, 12 * SECOND_US), WALL + 1200 * SECOND_US);
    ck_assert_int_eq(clock_time_us(&clock, 13 * SECOND_US),
                     WALL + 1201 * SECOND_US); /* the new speed */
}
END_TEST

START_TEST(after_a_reboot_time_follows_the_wall_clock_and_remembers_the_jump)
{
    Wafer__ClockState journaled = anchor("a", 999 * SECOND_US, WALL, 1);
    struct clock clock = begin(&(struct clock_start){ .boot_id = "b",
                                                      .boottime_us = 5 * SECOND_US,
                                                      .wall_us = WALL + 86400 * SECOND_US,
                                                      .speed = 1,
                                                      .journaled = &journaled,
                                                      .newest_us = WALL + 60 * SECOND_US });

    ck_assert_int_eq(clock_follow(&clock, 5 * SECOND_US, WALL + DAY_US, false), 86340 * SECOND_US);
    ck_assert_int_eq(clock_time_us(&clock, 5 * SECOND_US), WALL + DAY_US);
    ck_assert_uint_eq(clock.jump_count, 1);
    ck_assert_int_eq(clock.jumped_by_us[0], 86340 * SECOND_US);
    ck_assert_int_eq(clock_follow(&clock, 5 * SECOND_US, WALL + DAY_US, true), 0);
    ck_assert_uint_eq(clock.jump_count, 0);
}
END_TEST

START_TEST(an_untrusted_step_back_only_undoes_jumps)
{
    struct clock clock =
        begin(&(struct clock_start){ .boot_id = "a", .wall_us = WALL, .speed = 1 });

    clock_follow(&clock, 0, WALL + 365 * DAY_US, false);
    ck_assert_int_eq(clock_follow(&clock, 0, WALL + DAY_US, false), -364 * DAY_US);
    ck_assert_int_eq(clock.jumped_by_us[0], DAY_US);
    ck_assert_int_eq(clock.jumped_to_us[0], WALL + DAY_US);
    ck_assert_int_eq(clock_follow(&clock, 0, WALL - DAY_US, false), 0);
    ck_assert_int_eq(clock.doubted_us, -2 * DAY_US);
    ck_assert_uint_eq(clock.jump_count, 1);
    ck_assert_int_eq(clock_follow(&clock, 0, WALL, false), -DAY_US);
    ck_assert_uint_eq(clock.jump_count, 0);
    ck_assert_int_eq(clock.doubted_us, 0);
}
END_TEST

START_TEST(many_jumps_keep_their_sum_through_a_restart)
{
    struct clock clock =
        begin(&(struct clock_start){ .boot_id = "a", .wall_us = WALL, .speed = 1 });
    Wafer__ClockState state;
    int64_t sum_us = 0;

    for (int day = 1; day <= 365; day++)
        clock_follow(&clock, 0, WALL + day * DAY_US, false);
    clock_state(&clock, &state);
    struct clock again = begin(
        &(struct clock_start){ .boot_id = "a", .wall_us = WALL, .speed = 1, .journaled = &state });
    for (size_t i = 0; i < again.jump_count; i++) {
        sum_us += again.jumped_by_us[i];
        ck_assert_int_eq(again.jumped_to_us[i], WALL + sum_us);
        ck_assert_int_le(again.jumped_by_us[i], 31 * DAY_US);
    }
    ck_assert_int_eq(sum_us, 365 * DAY_US);
}
END_TEST

START_TEST(after_a_reboot_time_never_goes_back_before_the_newest_record)
{
    Wafer__ClockState journaled = anchor("a", 999 * SECOND_US, WALL, 1);
    struct clock clock = begin(&(struct clock_start){ .boot_id = "b",
                                                      .boottime_us = 5 * SECOND_US,
                                                      .wall_us = WALL - 40 * SECOND_US,
                                                      .speed = 1,
                                                      .journaled = &journaled,
                                                      .newest_us = WALL + 60 * SECOND_US });

    ck_assert_int_eq(clock_time_us(&clock, 5 * SECOND_US), WALL + 60 * SECOND_US);
    ck_assert_int_eq(clock_time_us(&clock, 6 * SECOND_US), WALL + 61 * SECOND_US);
}
END_TEST

START_TEST(what_stood_still_goes_on_frozen_at_the_newest_record)
{
    Wafer__ClockState journaled = anchor("a", 10 * SECOND_US, WALL, 600);
    struct clock clock = begin(&(struct clock_start){ .boot_id = "a",
                                                      .boottime_us = 100 * SECOND_US,
                                                      .wall_us = WALL,
                                                      .speed = 600,
                                                      .journaled = &journaled,
                                                      .newest_us = WALL + 700 * SECOND_US,
                                                      .may_freeze = true,
                                                      .stood_still = true });

    ck_assert_int_eq(clock_time_us(&clock, 200 * SECOND_US), WALL + 700 * SECOND_US);
    clock_thaw(&clock, 200 * SECOND_US, 0);
    ck_assert_int_eq(clock_time_us(&clock, 201 * SECOND_US), WALL + 1300 * SECOND_US);
}
END_TEST

START_TEST(a_clock_that_was_frozen_when_the_process_ended_is_frozen_still)
{
    Wafer__ClockState journaled = anchor("a", 10 * SECOND_US, WALL, 0);
    struct clock clock = begin(&(struct clock_start){ .boot_id = "a",
                                                      .boottime_us = 12 * SECOND_US,
                                                      .wall_us = WALL,
                                                      .speed = 600,
                                                      .journaled = &journaled,
                                                      .may_freeze = true });

    ck_assert_int_eq(clock_time_us(&clock, 13 * SECOND_US), WALL);
    clock_thaw(&clock, 13 * SECOND_US, WALL + 900 * SECOND_US); /* the agent ran on */
    ck_assert_int_eq(clock_time_us(&clock, 13 * SECOND_US), WALL + 900 * SECOND_US);
}
END_TEST

/* What an agent says when it comes back after 2 s of a freeze at speed 10, and what it then is. */
static const struct {
    int64_t seen_us, time_us;
} thaws[] = {
    { 0, WALL },                                         /* a new process: it knows no time */
    { WALL - SECOND_US, WALL },                          /* never backwards */
    { WALL + 15 * SECOND_US, WALL + 15 * SECOND_US },    /* it ran on for a while */
    { WALL + 20 * SECOND_US, WALL + 20 * SECOND_US },    /* it never stood still */
    { WALL + 86400 * SECOND_US, WALL + 20 * SECOND_US }, /* nobody can have come that far */
};

START_TEST(a_thaw_takes_what_the_agent_can_have_seen)
{
    struct clock clock = begin(
        &(struct clock_start){ .boot_id = "a", .boottime_us = 0, .wall_us = WALL, .speed = 10 });

    clock_freeze(&clock, 0);
    clock_thaw(&clock, 2 * SECOND_US, thaws[_i].seen_us);
    ck_assert_int_eq(clock_time_us(&clock, 2 * SECOND_US), thaws[_i].time_us);
    ck_assert_int_eq(clock_time_us(&clock, 3 * SECOND_US), thaws[_i].time_us + 10 * SECOND_US);
}
END_TEST

START_TEST(a_frozen_clock_is_journaled_with_speed_0_and_a_running_one_with_its_own)
{
    Wafer__ClockState state;
    struct clock clock = begin(
        &(struct clock_start){ .boot_id = "a", .boottime_us = 0, .wall_us = WALL, .speed = 10 });

    clock_freeze(&clock, 3 * SECOND_US);
    clock_state(&clock, &state);
    ck_assert_uint_eq(state.speed, 0);
    ck_assert_int_eq(state.cluster_us, WALL + 30 * SECOND_US);
    clock_thaw(&clock, 4 * SECOND_US, 0);
    clock_state(&clock, &state);
    ck_assert_uint_eq(state.speed, 10);
    ck_assert_int_eq(state.boottime_us, 4 * SECOND_US);
    ck_assert_str_eq(state.boot_id, "a");
}
END_TEST

START_TEST(moving_the_anchor_changes_no_time)
{
    struct clock clock = begin(
        &(struct clock_start){ .boot_id = "a", .boottime_us = 7, .wall_us = WALL, .speed = 599 });
    int64_t before_us = clock_time_us(&clock, 123456789);

    clock_anchor(&clock, 100000001);
    ck_assert_int_eq(clock_time_us(&clock, 123456789), before_us);
}
END_TEST

START_TEST(a_timer_is_due_at_the_first_moment_at_which_its_time_has_come)
{
    struct clock clock = begin(
        &(struct clock_start){ .boot_id = "a", .boottime_us = 1000, .wall_us = WALL, .speed = 7 });

    for (int64_t wait_us = 1; wait_us < 30; wait_us++) {
        int64_t due_us = clock_due_us(&clock, WALL + wait_us);
        ck_assert_int_ge(clock_time_us(&clock, due_us), WALL + wait_us);
        ck_assert_int_lt(clock_time_us(&clock, due_us - 1), WALL + wait_us);
    }
    ck_assert_int_eq(clock_due_us(&clock, INT64_MAX), INT64_MAX);
    ck_assert_int_eq(clock_due_us(&clock, WALL - SECOND_US), 1000);
}
END_TEST

START_TEST(a_frozen_clock_makes_nothing_due_but_what_is_past)
{
    struct clock clock = begin(
        &(struct clock_start){ .boot_id = "a", .boottime_us = 1000, .wall_us = WALL, .speed = 7 });

    clock_freeze(&clock, 1000);
    ck_assert_int_eq(clock_due_us(&clock, WALL + 1), INT64_MAX);
    ck_assert_int_le(clock_due_us(&clock, WALL), 1000);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("clock");
    TCase *tcase = tcase_create("clock");

    tcase_add_test(tcase, the_first_start_takes_the_wall_clock);
    tcase_add_test(tcase,
                   on_the_same_boot_time_runs_on_over_a_restart_whatever_the_wall_clock_says);
    tcase_add_test(tcase, after_a_reboot_time_follows_the_wall_clock_and_remembers_the_jump);
    tcase_add_test(tcase, an_untrusted_step_back_only_undoes_jumps);
    tcase_add_test(tcase, many_jumps_keep_their_sum_through_a_restart);
    tcase_add_test(tcase, after_a_reboot_time_never_goes_back_before_the_newest_record);
    tcase_add_test(tcase, what_stood_still_goes_on_frozen_at_the_newest_record);
    tcase_add_test(tcase, a_clock_that_was_frozen_when_the_process_ended_is_frozen_still);
    tcase_add_loop_test(tcase, a_thaw_takes_what_the_agent_can_have_seen, 0,
                        sizeof(thaws) / sizeof(thaws[0]));
    tcase_add_test(tcase, a_frozen_clock_is_journaled_with_speed_0_and_a_running_one_with_its_own);
    tcase_add_test(tcase, moving_the_anchor_changes_no_time);
    tcase_add_test(tcase, a_timer_is_due_at_the_first_moment_at_which_its_time_has_come);
    tcase_add_test(tcase, a_frozen_clock_makes_nothing_due_but_what_is_past);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
