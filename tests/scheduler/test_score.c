/* The arithmetic of the order by policy, against what its header says. */
#include "scheduler/score.h"

#include <math.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "base/random.h"
#include "tap.h"

/* Those who defined it used doubles, and what is equal in them starts in the order of submission.
 */
START_TEST(the_order_wfp_rounds_as_doubles_do)
{
    static const struct {
        int64_t wait_us, limit_us;
        uint32_t systems;
    } some[] = {
        { 1, 3, 27 }, { 1, INT64_MAX, 1 }, { INT64_MAX, 1, 2048 }, { 7, 7, 1 }, { 0, 5, 3 }
    };
    struct random random;

    random_init(&random, 7);
    for (int i = 0; i < tap_rounds(1000000); i++) {
        bool is_chosen = i < (int)ELEMENTS(some);
        int64_t wait_us =
            is_chosen ? some[i].wait_us : (int64_t)(random_next(&random) >> (1 + i % 62));
        int64_t limit_us =
            is_chosen ? some[i].limit_us : 1 + (int64_t)(random_next(&random) >> (2 + i / 62 % 61));
        uint32_t systems =
            is_chosen ? some[i].systems : 1 + (uint32_t)(random_next(&random) % 100000);
        double ratio = (double)wait_us / (double)limit_us, score = ratio * ratio * ratio * systems;
        int64_t bits;
        memcpy(&bits, &score, sizeof(bits));
        /* Every assertion that passes writes to a file, which would take most of the time. */
        if (score_wfp(wait_us, limit_us, systems) != bits)
            ck_assert_int_eq(score_wfp(wait_us, limit_us, systems), bits);
    }
    ck_assert_int_eq(score_wfp(5, 0, 3), score_wfp(5, 1, 3));
}
END_TEST

START_TEST(halving_is_exact_at_whole_numbers_and_never_rises)
{
    int64_t before = SCORE_ONE;

    ck_assert_int_eq(score_exp2(0), SCORE_ONE);
    for (int i = 0; i < 20; i++)
        ck_assert_int_eq(score_exp2((int64_t)i * SCORE_ONE), SCORE_ONE >> i);
    ck_assert_int_eq(score_exp2(INT64_MAX), 0);
    for (int64_t x = 0; x < 8 * SCORE_ONE; x += 997) {
        int64_t now = score_exp2(x);
        ck_assert_int_le(now, before);
        ck_assert_int_le(llabs(now - llround(1e6 * exp2(-(double)x / 1e6))), 20);
        before = now;
    }
}
END_TEST

START_TEST(usage_counts_half_after_a_half_life)
{
    const int64_t day_us = 24 * HOUR_US, used_us = 1000 * HOUR_US;

    ck_assert_int_eq(score_decayed(used_us, 0, day_us), used_us);
    ck_assert_int_eq(score_decayed(used_us, -5, day_us), used_us); /* of a day that goes on */
    ck_assert_int_eq(score_decayed(used_us, day_us, day_us), used_us / 2);
    ck_assert_int_eq(score_decayed(used_us, 3 * day_us, day_us), used_us / 8);
    ck_assert_int_eq(score_decayed(INT64_MAX, INT64_MAX, 1), 0);
    ck_assert_int_eq(score_decayed(INT64_MAX, 1, INT64_MAX), INT64_MAX);
}
END_TEST

/* The order of jobs depends on this rounding. */
START_TEST(a_decay_rounds_the_whole_product_down)
{
    uint64_t seed = 1;

    for (int i = 0; i < 10000; i++) {
        seed = seed * 6364136223846793005U + 1442695040888963407U;
        int64_t used_us = (int64_t)(seed >> (1 + i % 50));
        int64_t halvings_micro = 1 + (int64_t)(seed >> 40);
        __int128 product = (__int128)(used_us >> halvings_micro / SCORE_ONE) *
                           score_exp2(halvings_micro % SCORE_ONE);
        ck_assert_int_eq(score_decayed(used_us, halvings_micro, SCORE_ONE),
                         (int64_t)(product / SCORE_ONE));
    }
}
END_TEST

/* Two projects with shares 3 and 1, the first with two users. */
START_TEST(who_used_less_than_his_share_is_before_who_used_more)
{
    struct score_account accounts[] = {
        { .project = 0, .project_shares = 3, .user_shares = 1, .usage_us = 300 },
        { .project = 0, .project_shares = 3, .user_shares = 1, .usage_us = 0 },
        { .project = 1, .project_shares = 1, .user_shares = 1, .usage_us = 100 },
    };

    score_shares(accounts, ELEMENTS(accounts));
    /* Each project has used its share; of the first one user all of it. */
    ck_assert_int_eq(accounts[0].of_project, SCORE_ONE);
    ck_assert_int_eq(accounts[0].of_user, 2 * SCORE_ONE);
    ck_assert_int_eq(accounts[0].factor, score_exp2(3 * SCORE_ONE / 2));
    ck_assert_int_eq(accounts[1].factor, score_exp2(SCORE_ONE / 2));
    ck_assert_int_eq(accounts[2].factor, SCORE_ONE / 2);

    accounts[0].usage_us = accounts[2].usage_us = 0;
    score_shares(accounts, ELEMENTS(accounts));
    for (size_t i = 0; i < ELEMENTS(accounts); i++)
        ck_assert_int_eq(accounts[i].factor, SCORE_ONE);
}
END_TEST

START_TEST(factors_are_between_nothing_and_one)
{
    const struct score_rules rules = score_rules_default();
    static const struct {
        struct score_job job; /* at the time 0 */
        uint32_t pool_systems;
        int64_t factors[SCORE_TERMS];
    } cases[] = {
        { { 0, SCORE_ONE, 0, INT64_MAX, 1 }, 4, { SCORE_ONE, 0, SCORE_ONE / 4, 0 } },
        { { 0, 0, INT64_MIN, 0, 9 }, 4, { 0, SCORE_ONE, SCORE_ONE, SCORE_ONE } },
        { { 0, 0, 5, INT64_MIN, 1 }, 0, { 0, 0, 0, SCORE_ONE } },
        { { 0, 0, -84 * HOUR_US, 12 * HOUR_US, 0 }, 4, { 0, SCORE_ONE / 2, 0, SCORE_ONE / 2 } },
        { { 0, 0, 0, 24 * HOUR_US, 0 }, 4, { 0, 0, 0, 0 } },
    };

    for (size_t i = 0; i < ELEMENTS(cases); i++) {
        int64_t factors[SCORE_TERMS], sum = 0;
        const struct score_basis basis = { rules, 0, cases[i].pool_systems };
        int64_t score = score_of(&basis, &cases[i].job, factors);
        for (size_t term = 0; term < SCORE_TERMS; term++) {
            ck_assert_int_eq(factors[term], cases[i].factors[term]);
            sum += factors[term] * rules.weights[term];
        }
        ck_assert_int_eq(score, sum);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("score");
    TCase *tcase = tcase_create("score");

    tcase_add_test(tcase, the_order_wfp_rounds_as_doubles_do);
    tcase_add_test(tcase, halving_is_exact_at_whole_numbers_and_never_rises);
    tcase_add_test(tcase, usage_counts_half_after_a_half_life);
    tcase_add_test(tcase, a_decay_rounds_the_whole_product_down);
    tcase_add_test(tcase, who_used_less_than_his_share_is_before_who_used_more);
    tcase_add_test(tcase, factors_are_between_nothing_and_one);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
