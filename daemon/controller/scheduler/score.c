#include "scheduler/score.h"

#include <stdlib.h>

#include "base/duration.h"
#include "base/memory.h"

#define STEPS 64 /* of the table, within one halving */

/* 2^-(i / 64) x 1,000,000, rounded. */
static const int32_t halving[STEPS + 1] = {
    1000000, 989228, 978572, 968031, 957603, 947288, 937084, 926990, 917004, 907126, 897355,
    887688,  878126, 868667, 859310, 850053, 840896, 831838, 822878, 814014, 805245, 796571,
    787990,  779502, 771105, 762799, 754582, 746454, 738413, 730459, 722590, 714807, 707107,
    699490,  691955, 684501, 677128, 669834, 662618, 655481, 648420, 641435, 634525, 627690,
    620929,  614240, 607624, 601078, 594604, 588198, 581862, 575595, 569394, 563261, 557193,
    551191,  545254, 539380, 533570, 527823, 522137, 516512, 510949, 505445, 500000,
};

struct score_rules score_rules_default(void)
{
    return (struct score_rules){
        .weights = { [SCORE_SHARE] = 1000, [SCORE_AGE] = 100, [SCORE_DEADLINE] = 100 },
        .half_life_us = 7 * 24 * HOUR_US,
        .age_full_us = 7 * 24 * HOUR_US,
        .deadline_within_us = 24 * HOUR_US,
        .recompute_us = MINUTE_US,
    };
}

/* ---- the arithmetic of doubles, in integers ---- */

#define DIGITS 53   /* of a double, the first of which it does not store */
#define BIAS   1023 /* of its exponent */
#define DIGITS_OF(x)                                                                               \
    (128 - ((uint64_t)((x) >> 64) ? __builtin_clzll((uint64_t)((x) >> 64))                         \
                                  : 64 + __builtin_clzll((uint64_t)(x) | 1)))

struct scaled {      /* digits x 2^exponent */
    uint64_t digits; /* DIGITS of them, or none */
    int exponent;
};

/* To the nearest, and from the middle to the even one. `rest`: there is something beyond `value`.
 */
static struct scaled scaled(unsigned __int128 value, int exponent, bool rest)
{
    int surplus = DIGITS_OF(value) - DIGITS;

    if (surplus <= 0)
        return (struct scaled){ (uint64_t)value << -surplus, exponent + surplus };
    unsigned __int128 middle = (unsigned __int128)1 << (surplus - 1);
    unsigned __int128 lost = value & (2 * middle - 1);
    uint64_t digits = (uint64_t)(value >> surplus);
    digits += lost > middle || (lost == middle && (rest || digits & 1));
    bool is_full = digits >> DIGITS; /* all were ones */
    return (struct scaled){ digits >> is_full, exponent + surplus + is_full };
}

static struct scaled times(struct scaled a, struct scaled b)
{
    return scaled((unsigned __int128)a.digits * b.digits, a.exponent + b.exponent, false);
}

int64_t score_wfp(int64_t wait_us, int64_t limit_us, uint32_t systems)
{
    if (wait_us <= 0)
        return 0;
    struct scaled wait = scaled((uint64_t)wait_us, 0, false);
    /* A job may have used all of its limit before it is stopped and waits again. */
    struct scaled limit = scaled(limit_us > 0 ? (uint64_t)limit_us : 1, 0, false);
    unsigned __int128 dividend = (unsigned __int128)wait.digits << 64;
    struct scaled ratio = scaled(dividend / limit.digits, wait.exponent - limit.exponent - 64,
                                 dividend % limit.digits != 0);
    struct scaled score = times(times(times(ratio, ratio), ratio), scaled(systems, 0, false));

    /* As a double lies in memory: exponents first, so that it rises with the score. */
    return (int64_t)(score.exponent + DIGITS - 1 + BIAS) << (DIGITS - 1) |
           (int64_t)(score.digits & (((uint64_t)1 << (DIGITS - 1)) - 1));
}

/* ---- the order by policy ---- */

int64_t score_exp2(int64_t x_micro)
{
    int64_t whole = x_micro / SCORE_ONE, rest = x_micro % SCORE_ONE;

    if (whole >= 20) /* below one millionth */
        return 0;
    int64_t at = rest * STEPS / SCORE_ONE, within = rest * STEPS % SCORE_ONE;
    int64_t value = halving[at] - (halving[at] - halving[at + 1]) * within / SCORE_ONE;
    return value >> whole;
}

struct score_decay score_decay_of(int64_t age_us, int64_t half_life_us)
{
    if (age_us <= 0)
        return (struct score_decay){ 0, SCORE_ONE };
    __int128 halvings_micro = (__int128)age_us * SCORE_ONE / half_life_us;
    if (halvings_micro >= 64 * (__int128)SCORE_ONE)
        return (struct score_decay){ 0, 0 };
    return (struct score_decay){ (int64_t)halvings_micro / SCORE_ONE,
                                 score_exp2((int64_t)halvings_micro % SCORE_ONE) };
}

int64_t score_decayed(int64_t usage_us, int64_t age_us, int64_t half_life_us)
{
    return score_decay_apply(score_decay_of(age_us, half_life_us), usage_us);
}

/* (used / all used) / (shares / all shares), in millionths; nothing used by anybody is nothing. */
static int64_t ratio(__int128 used, __int128 all_used, uint64_t shares, uint64_t all_shares)
{
    if (all_used == 0)
        return 0;
    __int128 micro = used * SCORE_ONE / all_used * (__int128)all_shares / (__int128)shares;
    return micro < 64 * (__int128)SCORE_ONE ? (int64_t)micro : 64 * SCORE_ONE;
}

struct project {
    __int128 used;
    uint64_t user_shares;
    uint32_t shares;
    int64_t ratio;
};

void score_shares(struct score_account *accounts, size_t count)
{
    size_t project_count = 0;
    uint64_t all_shares = 0;
    __int128 all_used = 0;

    for (size_t i = 0; i < count; i++)
        if (accounts[i].project >= project_count)
            project_count = accounts[i].project + 1;
    struct project *projects = memory_new((project_count + 1) * sizeof(*projects));
    for (size_t i = 0; i < count; i++) {
        struct project *project = &projects[accounts[i].project];
        project->used += accounts[i].usage_us;
        project->user_shares += accounts[i].user_shares;
        project->shares = accounts[i].project_shares;
        all_used += accounts[i].usage_us;
    }
    for (size_t i = 0; i < project_count; i++)
        all_shares += projects[i].shares;
    for (size_t i = 0; i < project_count; i++)
        if (projects[i].shares) /* else no account has this number */
            projects[i].ratio = ratio(projects[i].used, all_used, projects[i].shares, all_shares);
    for (size_t i = 0; i < count; i++) {
        const struct project *project = &projects[accounts[i].project];
        accounts[i].of_project = project->ratio;
        accounts[i].of_user = ratio(accounts[i].usage_us, project->used, accounts[i].user_shares,
                                    project->user_shares);
        accounts[i].factor = score_exp2((accounts[i].of_project + accounts[i].of_user) / 2);
    }
    free(projects);
}

/* part / whole, at most 1. */
static int64_t factor(__int128 part, int64_t whole)
{
    if (part <= 0)
        return 0;
    if (part >= whole)
        return SCORE_ONE;
    if (part <= INT64_MAX / SCORE_ONE) /* a 128-bit division is slow */
        return (int64_t)part * SCORE_ONE / whole;
    return (int64_t)(part * SCORE_ONE / whole);
}

int64_t score_of(const struct score_basis *basis, const struct score_job *job,
                 int64_t ret_factors[static SCORE_TERMS])
{
    const struct score_rules *rules = &basis->rules;
    __int128 now_us = basis->now_us;
    int64_t sum = 0;

    ret_factors[SCORE_SHARE] = job->share;
    ret_factors[SCORE_AGE] = factor(now_us - job->eligible_us, rules->age_full_us);
    ret_factors[SCORE_SIZE] = basis->pool_systems ? factor(job->systems, basis->pool_systems) : 0;
    ret_factors[SCORE_DEADLINE] =
        job->latest_us == INT64_MAX ? 0
                                    : factor(now_us + rules->deadline_within_us - job->latest_us,
                                             rules->deadline_within_us);
    for (size_t i = 0; i < SCORE_TERMS; i++)
        sum += ret_factors[i] * rules->weights[i];
    return sum;
}
