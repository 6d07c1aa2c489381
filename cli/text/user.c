#include "cli/text/user.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/map.h"
#include "base/memory.h"

static struct map remembered[2]; /* users, groups: id -> name */

void user_remember(bool is_group, uint32_t id, const char *name)
{
    free(map_remove(&remembered[is_group], id));
    map_put(&remembered[is_group], id, name ? text_copy(name) : text_format("%u", id));
}

bool user_is_remembered(bool is_group, uint32_t id)
{
    return map_get(&remembered[is_group], id);
}

const char *user_name(uid_t uid)
{
    /* A list is mostly of one user, and a directory service may be asked for each name. */
    static uid_t last_uid;
    static char last_name[64];

    if (user_is_remembered(false, uid))
        return map_get(&remembered[false], uid);
    if (last_name[0] && last_uid == uid)
        return last_name;
    const struct passwd *entry = getpwuid(uid);
    if (entry)
        snprintf(last_name, sizeof(last_name), "%s", entry->pw_name);
    else
        snprintf(last_name, sizeof(last_name), "%lu", (unsigned long)uid);
    last_uid = uid;
    return last_name;
}

bool user_is_alone_in(gid_t gid)
{
    const char *name = user_name(geteuid());
    const struct group *group = getgrgid(gid);

    if (!group || strcmp(group->gr_name, name) != 0)
        return false;
    for (char **member = group->gr_mem; *member; member++)
        if (strcmp(*member, name) != 0)
            return false;
    return true;
}

void user_fill(Wafer__Job *job)
{
    if (job->has_uid && !job->user)
        job->user = text_copy(user_name(job->uid));
}

char *user_group_name(gid_t gid)
{
    if (user_is_remembered(true, gid))
        return text_copy(map_get(&remembered[true], gid));
    const struct group *entry = getgrgid(gid);

    return entry ? text_copy(entry->gr_name) : text_format("%lu", (unsigned long)gid);
}

void user_fill_quota(Wafer__Quota *quota)
{
    if (quota->has_uid && !quota->name)
        quota->name = text_copy(user_name(quota->uid));
}

void user_fill_groups(Wafer__Whoami *who)
{
    who->groups = memory_new((who->n_gids + 1) * sizeof(*who->groups));
    who->groups[who->n_groups++] = user_group_name(who->gid);
    for (size_t i = 1; i < who->n_gids; i++)
        who->groups[who->n_groups++] = user_group_name(who->gids[i]);
}

gid_t *user_groups(const char *name, gid_t primary, size_t *ret_count)
{
    gid_t *gids = NULL;
    int count = 16;

    do
        gids = memory_resize(gids, (size_t)count, sizeof(*gids));
    while (getgrouplist(name, primary, gids, &count) < 0);
    *ret_count = (size_t)count;
    return gids;
}

bool user_account_has_group(gid_t group)
{
    const struct passwd *account = getpwuid(geteuid());
    size_t count = 0;

    if (!account)
        return true;
    owned(free) char *name = text_copy(account->pw_name);
    owned(free) gid_t *groups = user_groups(name, account->pw_gid, &count);
    while (count > 0 && groups[count - 1] != group)
        count--;
    return count > 0;
}
