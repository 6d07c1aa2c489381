#include "core/governance/users.h"

#include <string.h>

#include "base/memory.h"
#include "policy/access.h"

#define FIRST_ALIAS UINT32_C(4290000001)

/* ---- state ---- */

void user_change(struct core *core, const Wafer__UserState *next)
{
    struct users_table *table = &core->governance.users;
    Wafer__UserState *before = map_get(&table->by_alias, next->alias), *copy = MESSAGE_COPY(next);

    hash_exchange(core, before ? &before->base : NULL, &copy->base);
    map_put(&table->by_alias, copy->alias, copy);
    map_put(&table->by_id, copy->id, copy);
    if (before && map_get(&table->by_uid, before->uid) == before)
        map_remove(&table->by_uid, before->uid);
    if (!copy->is_former)
        map_put(&table->by_uid, copy->uid, copy);
    table->has_other_ids |= copy->id != copy->uid;
    wafer__user_state__free_unpacked(before, NULL);
    core->governance.review_owners |= copy->is_former;
}

static uint64_t name_key(bool is_group, const char *name)
{
    return hash64(name, strlen(name)) >> 2 << 1 | is_group;
}

void policy_name_change(struct core *core, const Wafer__PolicyName *next)
{
    struct map *names = &core->governance.users.policy_names;
    uint64_t key = name_key(next->is_group, next->name);
    Wafer__PolicyName *before = map_get(names, key);

    hash_exchange(core, before ? &before->base : NULL, &next->base);
    map_put(names, key, MESSAGE_COPY(next));
    wafer__policy_name__free_unpacked(before, NULL);
}

void users_table_free(struct core *core)
{
    struct users_table *table = &core->governance.users;
    size_t cursor = 0;

    for (Wafer__UserState *user; (user = map_next(&table->by_alias, &cursor));)
        wafer__user_state__free_unpacked(user, NULL);
    cursor = 0;
    for (Wafer__PolicyName *name; (name = map_next(&table->policy_names, &cursor));)
        wafer__policy_name__free_unpacked(name, NULL);
    map_done(&table->by_alias);
    map_done(&table->by_id);
    map_done(&table->by_uid);
    map_done(&table->policy_names);
}

/* ---- questions ---- */

const Wafer__UserState *core_user(const struct core *core, uid_t id)
{
    return map_get(&core->governance.users.by_id, id);
}

uid_t core_user_id(const struct core *core, uid_t uid)
{
    const Wafer__UserState *user = map_get(&core->governance.users.by_uid, uid);

    return user ? user->id : uid;
}

uid_t core_user_uid(const struct core *core, uid_t id)
{
    const Wafer__UserState *user = core_user(core, id);

    return user ? user->uid : id;
}

bool user_is_replaced(const struct core *core, uid_t id)
{
    const Wafer__UserState *user = core_user(core, id);

    return user && user->is_former;
}

char *user_text(const struct core *core, uid_t id)
{
    const Wafer__UserState *user = core_user(core, id);

    return user ? text_format("user %s", user->name) : text_format("user %u", (unsigned)id);
}

bool core_tracks_uid(const struct core *core, uid_t uid)
{
    return uid != 0 && uid != core->config.operator_uid;
}

const Wafer__UserState *core_user_named(const struct core *core, const char *name)
{
    const Wafer__UserState *newest = NULL, *user;
    size_t cursor = 0;

    while ((user = map_next(&core->governance.users.by_alias, &cursor)))
        if (strcmp(user->name, name) == 0 && (!newest || user->alias > newest->alias))
            newest = user;
    return newest;
}

void core_each_uid(const struct core *core, void (*each)(void *userdata, uid_t uid), void *userdata)
{
    size_t cursor = 0;

    for (const Wafer__UserState *user; (user = map_next(&core->governance.users.by_uid, &cursor));)
        each(userdata, user->uid);
    cursor = 0;
    for (const struct account *account; (account = map_next(&core->accounts, &cursor));)
        for (; account; account = account->next)
            if (!core_user(core, account->uid))
                each(userdata, account->uid);
}

bool core_policy_name(const struct core *core, bool is_group, const char *name, uint32_t *ret)
{
    const Wafer__PolicyName *known =
        map_get(&core->governance.users.policy_names, name_key(is_group, name));

    if (!known)
        return false;
    *ret = is_group                            ? known->id
           : user_is_replaced(core, known->id) ? UINT32_MAX
                                               : core_user_uid(core, known->id);
    return true;
}

/* ---- news from the user database ---- */

void users_on_policy_name(struct core *core, const Wafer__PolicyName *name)
{
    const Wafer__PolicyName *known =
        map_get(&core->governance.users.policy_names, name_key(name->is_group, name->name));
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__PolicyName next = *name;

    if (!next.is_group)
        next.id = core_user_id(core, next.id);
    if (known && known->id == next.id)
        return;
    record.kind = WAFER__RECORD_KIND__NAME_RECORDED;
    record.policy_name = &next;
    core_record(core, &record);
}

static bool is_name(const char *text, const char *name)
{
    return text && strcmp(text, name) == 0;
}

/* Whether roles.yaml says that the account now logs in like this. */
static bool is_renamed_to(const struct core *core, const Wafer__UserState *user,
                          const struct login *login)
{
    const Wafer__Roles *file = access_file(core->access);

    for (size_t i = 0; i < file->n_renamed; i++) {
        const Wafer__Renaming *entry = file->renamed[i];
        if (is_name(entry->from, user->name) && is_name(entry->to, login->name) &&
            user->uid == (entry->has_from_uid ? entry->from_uid : login->uid))
            return true;
    }
    return false;
}

static bool is_same_account(const struct core *core, const Wafer__UserState *user,
                            const struct login *login)
{
    return (user->uid == login->uid && is_name(login->name, user->name)) ||
           is_renamed_to(core, user, login);
}

/* The recorded account that the login is, or NULL for a new one. `usermod -l` keeps the home
 * directory and the private group, and `useradd` names both after the new user. */
static const Wafer__UserState *find_account(const struct core *core, const struct login *login,
                                            const Wafer__UserState *current)
{
    bool may_be_other = core_has_former_users(core) || access_file(core->access)->n_renamed;
    const Wafer__UserState *oldest = NULL, *user;
    size_t cursor = 0;

    while (may_be_other && (user = map_next(&core->governance.users.by_alias, &cursor)))
        if (is_same_account(core, user, login) && (!oldest || user->alias < oldest->alias))
            oldest = user;
    if (oldest || !current)
        return oldest;
    return is_same_account(core, current, login) || is_name(login->home, current->name) ||
                   is_name(login->group, current->name)
               ? current
               : NULL;
}

/* What an administrator should know of the login, or NULL. The caller frees it. */
static char *change_text(const struct core *core, const struct login *login,
                         const Wafer__UserState *known, const Wafer__UserState *current)
{
    const Wafer__UserState *namesake = core_user_named(core, login->name);
    unsigned uid = login->uid;

    if (known && known->uid != uid)
        return text_format("%s (uid %u) is now %s (uid %u)", known->name, known->uid, login->name,
                           uid);
    if (known && !is_name(login->name, known->name))
        return text_format("uid %u: %s was renamed to %s", uid, known->name, login->name);
    if (current)
        return text_format("uid %u now belongs to %s, who gets no access to the jobs of %s; if "
                           "they are one person, see `renamed` in waferd.policies(5)",
                           uid, login->name, current->name);
    if (namesake)
        return text_format("%s now has uid %u, and gets no access to the jobs of uid %u; if they "
                           "are one person, see `renamed` in waferd.policies(5)",
                           login->name, uid, namesake->uid);
    return NULL;
}

void users_on_login(struct core *core, const struct login *login)
{
    const struct users_table *table = &core->governance.users;
    const Wafer__UserState *current = map_get(&table->by_uid, login->uid);
    const Wafer__UserState *known = find_account(core, login, current);
    Wafer__UserState former, next = WAFER__USER_STATE__INIT, vacancy = next, *users[3] = { &next };
    Wafer__Record record = WAFER__RECORD__INIT;
    owned(free) char *vacancy_name = NULL;
    uint32_t new_alias = FIRST_ALIAS + (uint32_t)map_count(&table->by_alias);

    if (!core_tracks_uid(core, login->uid) ||
        (known && known == current && is_name(login->name, known->name)))
        return;
    next.alias = known ? known->alias : new_alias;
    next.id = known ? known->id : current ? next.alias : login->uid;
    next.uid = login->uid;
    next.name = (char *)login->name;
    record.users = users;
    record.n_users = 1;
    if (current && known != current) {
        former = *current;
        former.is_former = true;
        users[record.n_users++] = &former;
    }
    if (known && !known->is_former && known->uid != login->uid) {
        vacancy.id = vacancy.alias = new_alias;
        vacancy.uid = known->uid;
        vacancy_name = text_format("uid %u", known->uid);
        vacancy.name = vacancy_name;
        users[record.n_users++] = &vacancy;
    }
    owned(free) char *text = change_text(core, login, known, current);
    record.kind = text ? WAFER__RECORD_KIND__USER_CHANGED : WAFER__RECORD_KIND__NAME_RECORDED;
    record.text = text;
    core_record(core, &record);
}
