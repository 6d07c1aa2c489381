#include "core/usage/shares.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "core/state/state.h"
#include "core/usage/accounts.h"

static uint32_t shares_of(const struct core *core, const char *project, bool of_user, uid_t uid)
{
    for (size_t i = 0; i < core->share_count; i++) {
        const struct score_share *share = &core->shares[i];
        if (share->of_user == of_user && (!of_user || share->uid == uid) &&
            strcmp(share->project, project) == 0)
            return share->shares;
    }
    return 1;
}

/* The decays for one computation of the shares. Each day counts as if all of it had been used at
 * its end. A past day first decays to the start of today, and from there to the present. */
struct decays {
    int64_t today, half_life_us;
    struct score_decay since_midnight;
    size_t count;                           /* the entries that have been computed */
    struct score_decay items[ACCOUNT_DAYS]; /* to the start of today, from yesterday backwards */
};

static struct score_decay decay_of(struct decays *decays, int64_t day)
{
    size_t ago = (size_t)(decays->today - 1 - day);

    for (; decays->count <= ago; decays->count++)
        decays->items[decays->count] =
            score_decay_of((int64_t)decays->count * DAY_US, decays->half_life_us);
    return decays->items[ago];
}

/* The first `count` days of the account are in the past. An idle account may have days that its
 * next charge will drop, and those do not count. */
static int64_t past_usage_us(struct decays *decays, struct account *account, size_t count)
{
    struct past_usage *past = &account->past;

    if (past->today == decays->today && past->half_life_us == decays->half_life_us)
        return past->usage_us;
    *past = (struct past_usage){ .today = decays->today, .half_life_us = decays->half_life_us };
    while (count-- && account->days[count].day > decays->today - ACCOUNT_DAYS) {
        const struct score_decay decay = decay_of(decays, account->days[count].day);
        if (!decay.factor) /* nothing is left of the earlier days either */
            break;
        past->usage_us += score_decay_apply(decay, account->days[count].use[RESOURCE_SYSTEMS]);
    }
    return past->usage_us;
}

static int64_t decayed_usage(const struct core *core, struct decays *decays,
                             struct account *account)
{
    int64_t sum_us = account_running_us(core, account);
    size_t count = account->day_count;

    /* A clock that was set back leaves days in the future. */
    while (count && account->days[count - 1].day >= decays->today)
        sum_us += account->days[--count].use[RESOURCE_SYSTEMS];
    return sum_us +
           score_decay_apply(decays->since_midnight, past_usage_us(decays, account, count));
}

/* Equal projects get equal numbers. `firsts` has an account of each project so far. */
static size_t project_number(const struct account **firsts, size_t *count,
                             const struct account *account)
{
    for (size_t i = 0; i < *count; i++)
        if (firsts[i]->project_hash == account->project_hash &&
            strcmp(firsts[i]->project, account->project) == 0)
            return i;
    firsts[*count] = account;
    return (*count)++;
}

void accounts_compute_shares(struct core *core, const char *pool)
{
    size_t count = 0, capacity = 0, score_capacity = 0, first_capacity = 0, projects = 0,
           cursor = 0;
    int64_t today = day_of(core->now_us), half_life_us = core->score.half_life_us;
    struct decays decays = { .today = today,
                             .half_life_us = half_life_us,
                             .since_midnight =
                                 score_decay_of(core->now_us - today * DAY_US, half_life_us) };
    owned(free) const struct account **firsts = NULL;
    owned(free) struct account **accounts = NULL;
    owned(free) struct score_account *scores = NULL;

    for (struct account *account; (account = map_next(&core->accounts, &cursor));)
        for (; account; account = account->next) {
            if (strcmp(account->pool, pool) != 0)
                continue;
            ARRAY_RESERVE(accounts, count, capacity);
            ARRAY_RESERVE(scores, count, score_capacity);
            ARRAY_RESERVE(firsts, projects, first_capacity);
            accounts[count] = account;
            scores[count] =
                (struct score_account){ .project = project_number(firsts, &projects, account),
                                        .project_shares =
                                            shares_of(core, account->project, false, 0),
                                        .user_shares = shares_of(core, account->project, true,
                                                                 core_user_uid(core, account->uid)),
                                        .usage_us = decayed_usage(core, &decays, account) };
            count++;
        }
    score_shares(scores, count);
    for (size_t i = 0; i < count; i++) {
        accounts[i]->share = scores[i].factor;
        accounts[i]->of_project = scores[i].of_project;
        accounts[i]->of_user = scores[i].of_user;
    }
}
