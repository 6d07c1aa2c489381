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

/* The decay of each past day, for one computation of the shares. Each day counts as if all of it
 * had been used at its end. */
struct decays {
    const struct core *core;
    int64_t today;
    size_t count;                           /* the entries that have been computed */
    struct score_decay items[ACCOUNT_DAYS]; /* from today backwards */
};

static struct score_decay compute_decay(const struct core *core, int64_t day)
{
    return score_decay_of(core->now_us - (day + 1) * DAY_US, core->score.half_life_us);
}

/* An idle account keeps older days, and a clock that was set back leaves days in the future. */
static struct score_decay decay_of(struct decays *decays, int64_t day)
{
    int64_t ago = decays->today - day;

    if ((uint64_t)ago < decays->count)
        return decays->items[ago];
    if (ago < 0 || ago >= ACCOUNT_DAYS)
        return compute_decay(decays->core, day);
    for (; decays->count <= (size_t)ago; decays->count++)
        decays->items[decays->count] =
            compute_decay(decays->core, decays->today - (int64_t)decays->count);
    return decays->items[ago];
}

static int64_t decayed_usage(struct decays *decays, const struct account *account)
{
    int64_t sum_us = 0;

    for (size_t i = account->day_count; i-- > 0;) {
        const struct score_decay decay = decay_of(decays, account->days[i].day);
        if (!decay.factor || !(account->most_day_us >>
                               decay.halvings)) /* nothing is left of the earlier days either */
            break;
        sum_us += score_decay_apply(decay, account->days[i].use[RESOURCE_SYSTEMS]);
    }
    return sum_us + account_running_us(decays->core, account);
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
    struct decays decays = { .core = core, .today = day_of(core->now_us) };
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
                                        .usage_us = decayed_usage(&decays, account) };
            count++;
        }
    score_shares(scores, count);
    for (size_t i = 0; i < count; i++) {
        accounts[i]->share = scores[i].factor;
        accounts[i]->of_project = scores[i].of_project;
        accounts[i]->of_user = scores[i].of_user;
    }
}
