/* Who owns a time limit in Slurm, and what an end at that limit means. Times are minutes. */
#include <check.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "batch/time_limit.h"
#include "tap.h"

enum kind { PROGRAM, WITH_LIMIT, WITH_TIME }; /* the last two are scripts with --limit or --time */

struct minutes {
    enum kind kind;
    int slurm, whole, left, warning;
};

static struct time_limit limit_of(struct minutes minutes)
{
    return (struct time_limit){ .slurm_us = minutes.slurm * MINUTE_US,
                                .whole_us = minutes.whole * MINUTE_US,
                                .left_us = minutes.whole ? minutes.left * MINUTE_US : INT64_MAX,
                                .is_native_script = minutes.kind != PROGRAM,
                                .is_script_time = minutes.kind == WITH_TIME,
                                .warning_us = minutes.warning * MINUTE_US };
}

static const struct {
    enum time_owner owner;
    struct minutes limit;
} owners[] = {
    { TIME_OF_SCRIPT, { WITH_TIME, 60, 60, 60, 0 } },
    { TIME_OF_SCRIPT, { WITH_TIME, 90, 60, 60, 0 } }, /* an administrator has extended it */
    { TIME_OF_SCRIPT, { WITH_TIME, 90, 60, 10, 0 } }, /* likewise, in a retry */
    { TIME_OF_SCRIPT, { WITH_TIME, 0, 60, 60, 0 } },  /* to UNLIMITED, or no poll has told */
    { TIME_OF_JOB, { WITH_TIME, 60, 60, 10, 2 } },    /* a retry has the rest */
    { TIME_OF_SCRIPT, { WITH_TIME, 60, 60, 58, 2 } }, /* Slurm may have warned it by then */
    { TIME_OF_JOB, { WITH_TIME, 1, 1, 0, 2 } },
    { TIME_OF_CLUSTER, { WITH_TIME, 20, 60, 60, 2 } },
    { TIME_OF_JOB, { WITH_TIME, 20, 60, 10, 2 } }, /* the last run in a short partition */
    { TIME_OF_JOB, { WITH_LIMIT, 60, 60, 60, 2 } },
    { TIME_OF_JOB, { WITH_LIMIT, 90, 60, 60, 2 } },
    { TIME_OF_CLUSTER, { WITH_LIMIT, 20, 0, 0, 0 } }, /* the partition's default */
    { TIME_OF_JOB, { PROGRAM, 71, 60, 60, 0 } },
    { TIME_OF_CLUSTER, { PROGRAM, 20, 60, 60, 0 } },
};

START_TEST(slurm_alone_enforces_the_time_that_a_script_has_asked_for)
{
    const struct time_limit limit = limit_of(owners[_i].limit);

    ck_assert_int_eq(time_limit_owner(&limit), owners[_i].owner);
}
END_TEST

#define ALLOWED                                                                                    \
    {                                                                                              \
        WITH_TIME, 60, 60, 60, 2                                                                   \
    }
#define REDUCED                                                                                    \
    {                                                                                              \
        WITH_TIME, 20, 60, 60, 2                                                                   \
    }
#define LAST_RUN                                                                                   \
    {                                                                                              \
        WITH_TIME, 20, 60, 19, 2                                                                   \
    }
#define UNTIMED                                                                                    \
    {                                                                                              \
        WITH_LIMIT, 20, 0, 0, 2                                                                    \
    }

static const struct {
    enum limit_verdict verdict;
    struct minutes limit;
    struct limit_end end;
} ends[] = {
    /* A script saves and exits at the warning. */
    { LIMIT_KEEPS_CAUSE, ALLOWED, { LIMIT_WARNED, .has_saved = true } },
    { LIMIT_KEEPS_CAUSE, UNTIMED, { LIMIT_WARNED, .has_saved = true } },
    { LIMIT_CONTINUES, UNTIMED, { LIMIT_WARNED, .has_saved = true, .is_cut_short = true } },
    { LIMIT_CONTINUES, REDUCED, { LIMIT_WARNED, .has_saved = true } },
    { LIMIT_CONTINUES, REDUCED, { LIMIT_WARNED, .has_saved = true, .has_failed = true } },
    { LIMIT_CONTINUES, { WITH_LIMIT, 20, 60, 60, 2 }, { LIMIT_WARNED, .has_saved = true } },
    { LIMIT_KEEPS_CAUSE, { WITH_LIMIT, 20, 60, 20, 2 }, { LIMIT_WARNED, .has_saved = true } },
    /* The time that the controller counts decides whether any is left. */
    { LIMIT_CONTINUES, LAST_RUN, { LIMIT_WARNED, 19 * MINUTE_US, .has_saved = true } },
    { LIMIT_CONTINUES,
      LAST_RUN,
      { LIMIT_WARNED, 19 * MINUTE_US, 18 * MINUTE_US, .has_saved = true } },
    { LIMIT_ENDS_JOB,
      LAST_RUN,
      { LIMIT_WARNED, 18 * MINUTE_US, 19 * MINUTE_US, .has_saved = true } },
    /* It finishes or crashes. */
    { LIMIT_KEEPS_CAUSE, REDUCED, { LIMIT_AHEAD, .has_saved = true } },
    { LIMIT_KEEPS_CAUSE, REDUCED, { .stage = LIMIT_WARNED } },
    { LIMIT_KEEPS_CAUSE, ALLOWED, { LIMIT_WARNED, .has_saved = true, .has_failed = true } },
    { LIMIT_KEEPS_CAUSE, ALLOWED, { LIMIT_AHEAD, .ran_us = 70 * MINUTE_US } },
    { LIMIT_ENDS_JOB, ALLOWED, { LIMIT_AHEAD, 70 * MINUTE_US, .has_failed = true } },
    /* It has submitted its successor. */
    { LIMIT_KEEPS_CAUSE, REDUCED, { LIMIT_WARNED, .has_saved = true, .has_successor = true } },
    { LIMIT_ENDS_JOB, ALLOWED, { LIMIT_WARNED, .has_failed = true, .has_successor = true } },
    { LIMIT_ENDS_JOB, UNTIMED, { LIMIT_STOPPED, .has_saved = true, .has_successor = true } },
    { LIMIT_ENDS_JOB, UNTIMED, { LIMIT_REACHED, .has_saved = true, .has_successor = true } },
    /* It runs into the limit. */
    { LIMIT_ENDS_JOB, ALLOWED, { LIMIT_REACHED, .has_saved = true } },
    { LIMIT_ENDS_JOB, LAST_RUN, { LIMIT_REACHED, .has_saved = true } },
    { LIMIT_CONTINUES, REDUCED, { LIMIT_REACHED, .has_saved = true } },
    { LIMIT_CONTINUES, UNTIMED, { LIMIT_STOPPED, .has_saved = true } },
    { LIMIT_CONTINUES, ALLOWED, { LIMIT_STOPPED, .has_saved = true } }, /* extended too late */
    { LIMIT_CONTINUES, { PROGRAM, 71, 60, 60, 0 }, { LIMIT_REACHED, .has_saved = true } },
    { LIMIT_ENDS_JOB, REDUCED, { .stage = LIMIT_REACHED } },
    { LIMIT_CONTINUES, UNTIMED, { LIMIT_REACHED, .is_cut_short = true } },
};

START_TEST(a_job_continues_only_if_the_cluster_has_cut_its_work_short)
{
    const struct time_limit limit = limit_of(ends[_i].limit);

    ck_assert_int_eq(time_limit_judge(&limit, &ends[_i].end), ends[_i].verdict);
}
END_TEST

static const struct {
    bool is_trusted;
    struct minutes limit;
    struct limit_end end;
} saves[] = {
    { true, REDUCED, { LIMIT_WARNED, .ran_us = 18 * MINUTE_US } },
    { false, REDUCED, { LIMIT_WARNED, .ran_us = SECOND_US } }, /* it had already finished */
    { false, REDUCED, { LIMIT_AHEAD, .ran_us = MINUTE_US } },
    { false, ALLOWED, { LIMIT_WARNED, .ran_us = 58 * MINUTE_US } },
    { false, UNTIMED, { LIMIT_WARNED, .ran_us = 18 * MINUTE_US, .is_cut_short = true } },
};

START_TEST(a_save_without_a_step_counts_after_the_warning_of_a_reduced_limit)
{
    const struct time_limit limit = limit_of(saves[_i].limit);

    ck_assert_int_eq(time_limit_trusts_save(&limit, &saves[_i].end), saves[_i].is_trusted);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("time_limit");
    TCase *tcase = tcase_create("time_limit");

    tcase_add_loop_test(tcase, slurm_alone_enforces_the_time_that_a_script_has_asked_for, 0,
                        ELEMENTS(owners));
    tcase_add_loop_test(tcase, a_job_continues_only_if_the_cluster_has_cut_its_work_short, 0,
                        ELEMENTS(ends));
    tcase_add_loop_test(tcase, a_save_without_a_step_counts_after_the_warning_of_a_reduced_limit, 0,
                        ELEMENTS(saves));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
