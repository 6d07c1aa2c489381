#include "http/users.h"

#include <errno.h>
#include <sys/stat.h>

#include "async/workers.h"
#include "base/duration.h"
#include "base/memory.h"
#include "runtime/daemon.h"

#define REFRESH_US (5 * SECOND_US)  /* an entry that is in use is read again at this age */
#define STALE_US   (10 * SECOND_US) /* from this age, it grants nothing */
#define NAME_US    (10 * MINUTE_US) /* the same as REFRESH_US, for a name that is only shown */

struct users {
    struct daemon *daemon;
    struct map entries; /* by uid */
    void (*on_found)(void *userdata);
    void *userdata;
};

struct entry {
    struct identity *identity;
    struct stat socket;
    int64_t found_us;
    bool is_loading;
};

struct lookup {
    struct task task;
    struct users *users;
    uid_t uid;
    struct identity *identity;
};

static void run(struct task *task)
{
    struct lookup *lookup = CONTAINER_OF(task, struct lookup, task);

    lookup->identity = identity_find(lookup->uid);
}

static void drop(struct task *task)
{
    struct lookup *lookup = CONTAINER_OF(task, struct lookup, task);

    identity_free(lookup->identity);
    free(lookup);
}

static void finish(struct task *task)
{
    struct lookup *lookup = CONTAINER_OF(task, struct lookup, task);
    struct users *users = lookup->users;
    struct entry *entry = map_get(&users->entries, lookup->uid);

    identity_free(entry->identity);
    *entry = (struct entry){ .identity = TAKE(lookup->identity), .found_us = daemon_mono_us() };
    if (stat(users->daemon->settings->socket, &entry->socket) < 0)
        entry->socket.st_mode = 0;
    drop(task);
    users->on_found(users->userdata);
}

static const struct entry *entry_of(struct users *users, uid_t uid, int64_t refresh_us)
{
    struct entry *entry = map_get(&users->entries, uid);

    if (!entry)
        map_put(&users->entries, uid, entry = NEW(struct entry));
    if (entry->is_loading || (entry->identity && daemon_mono_us() - entry->found_us < refresh_us))
        return entry;
    struct lookup *lookup = NEW(struct lookup);
    *lookup = (struct lookup){
        .task = { .run = run, .finish = finish, .drop = drop, .kind = TASK_ACCOUNTS },
        .users = users,
        .uid = uid,
    };
    entry->is_loading = true;
    workers_add(users->daemon->workers, &lookup->task);
    return entry;
}

const struct identity *users_get(struct users *users, uid_t uid)
{
    return entry_of(users, uid, NAME_US)->identity;
}

static bool is_member(const struct identity *identity, gid_t gid)
{
    for (size_t i = 0; i < identity->group_count; i++)
        if (identity->groups[i] == gid)
            return true;
    return false;
}

static bool may_connect(const struct identity *identity, const struct stat *socket)
{
    mode_t needed = identity->uid == socket->st_uid       ? S_IWUSR
                    : is_member(identity, socket->st_gid) ? S_IWGRP
                                                          : S_IWOTH;

    return identity->uid == 0 || socket->st_mode & needed;
}

int users_subject(struct users *users, const Wafer__TokenState *token, struct subject *ret)
{
    const Wafer__UserState *user = core_user(users->daemon->core, token->token->uid);
    uid_t uid = user ? user->uid : token->token->uid;
    const struct entry *entry = entry_of(users, uid, REFRESH_US);
    const struct identity *identity = entry->identity;
    size_t count = 0;

    if (!identity || daemon_mono_us() - entry->found_us >= STALE_US)
        return -EAGAIN;
    if (identity->error)
        return -EIO;
    if (identity->account != token->account || (user && user->is_former) ||
        !may_connect(identity, &entry->socket))
        return -EACCES;
    gid_t *groups = memory_new((token->n_gids + 1) * sizeof(*groups));
    for (size_t i = 0; i < token->n_gids; i++)
        if (is_member(identity, token->gids[i]))
            groups[count++] = token->gids[i];
    *ret = (struct subject){ .uid = token->token->uid,
                             .unix_uid = uid,
                             .gid = count ? groups[0] : (gid_t)-1,
                             .groups = groups,
                             .group_count = count,
                             .role = token->token->role };
    return 0;
}

struct users *users_new(struct daemon *daemon, void (*on_found)(void *userdata), void *userdata)
{
    struct users *users = NEW(struct users);

    *users = (struct users){ .daemon = daemon, .on_found = on_found, .userdata = userdata };
    return users;
}

struct users *users_free(struct users *users)
{
    size_t cursor = 0;

    if (!users)
        return NULL;
    for (struct entry *entry; (entry = map_next(&users->entries, &cursor));) {
        identity_free(entry->identity);
        free(entry);
    }
    map_done(&users->entries);
    free(users);
    return NULL;
}
