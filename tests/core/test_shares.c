/* Fair-share factors against the formula of the manual, in floating point and without a cache. */
#include <math.h>

#include "base/memory.h"
#include "base/random.h"
#include "core/core.h"
#include "core/state/state.h"
#include "core/usage/accounts.h"
#include "core/usage/shares.h"
#include "tap.h"

enum { USERS = 3, DAYS = 600, STEPS = 3000, FIRST_UID = 1000 };

static const int64_t half_lives_us[] = { 6 * HOUR_US, 7 * DAY_US, 365 * DAY_US };

static int64_t used_us[USERS][DAYS];

static void set_usage(struct core *core, size_t user, int64_t day, int64_t system_us)
{
    Wafer__UsageState state = WAFER__USAGE_STATE__INIT;

    state.project = (char *)"";
    state.pool = (char *)"p";
    state.uid = FIRST_UID + (uid_t)user;
    state.day = day;
    state.system_us = used_us[user][day] = system_us;
    account_load(core, &state);
}

static double decayed_us(const struct core *core, size_t user)
{
    double sum_us = 0;

    for (int64_t day = 0; day < DAYS; day++) {
        double age_us = fmax(0, (double)(core->now_us - (day + 1) * DAY_US));
        if (day > day_of(core->now_us) - ACCOUNT_DAYS)
            sum_us += (double)used_us[user][day] * exp2(-age_us / (double)core->score.half_life_us);
    }
    return sum_us;
}

static void check_shares(struct core *core)
{
    double all_us = 0;
    size_t cursor = 0;

    accounts_compute_shares(core, "p");
    for (size_t user = 0; user < USERS; user++)
        all_us += decayed_us(core, user);
    for (const struct account *account; (account = map_next(&core->accounts, &cursor));) {
        double of_user = decayed_us(core, account->uid - FIRST_UID) / all_us * USERS;
        ck_assert_double_eq_tol((double)account->share / SCORE_ONE, exp2(-(1 + of_user) / 2), 3e-5);
    }
}

START_TEST(shares_follow_the_time_the_usage_and_the_half_life)
{
    const struct core_pool pool = { .name = "p", .platform = "p" };
    struct core *core =
        core_new(&(struct core_config){ .pools = &pool, .pool_count = 1, .version = "test" });
    struct random random;

    random_init(&random, random_mix(1));
    core->now_us = 10 * DAY_US;
    for (size_t user = 0; user < USERS; user++)
        set_usage(core, user, 9, HOUR_US);
    for (int step = 0; step < STEPS; step++) {
        /* The clock is sometimes set back, and a charge may reach back by days. */
        core->now_us += (int64_t)random_below(&random, 10 * HOUR_US) - HOUR_US;
        int64_t day = day_of(core->now_us) - (int64_t)random_below(&random, 3);
        if (random_below(&random, 2))
            set_usage(core, random_below(&random, USERS), day,
                      (1 + (int64_t)random_below(&random, 100)) * HOUR_US);
        if (!random_below(&random, 20))
            core->score.half_life_us =
                half_lives_us[random_below(&random, ELEMENTS(half_lives_us))];
        check_shares(core);
    }
    core_free(core);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("shares");
    TCase *tcase = tcase_create("shares");

    tcase_add_test(tcase, shares_follow_the_time_the_usage_and_the_half_life);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
