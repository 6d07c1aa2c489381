#include "api/identity.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>
#include <sysexits.h>

#include "api/session.h"
#include "async/workers.h"
#include "base/digest.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "runtime/clock_watch.h"
#include "runtime/daemon.h"

enum { ENTRY_BYTES = 4 << 20 }; /* a group's entry lists all its members */

static void find_groups(struct identity *identity)
{
    owned(free) char *buffer = memory_resize(NULL, 1, ENTRY_BYTES);
    int count = 32, room = 0;

    while (count > room) {
        room = count;
        identity->groups = memory_resize(identity->groups, (size_t)room, sizeof(gid_t));
        if (getgrouplist(identity->name, identity->primary, identity->groups, &count) < 0 &&
            count <= room)
            return;
    }
    identity->group_count = (size_t)count;
    identity->group_names = memory_new(identity->group_count * sizeof(char *));
    for (int i = 0; i < count; i++) {
        struct group entry, *found = NULL;
        getgrgid_r(identity->groups[i], &entry, buffer, ENTRY_BYTES, &found);
        identity->group_names[i] =
            found ? text_copy(found->gr_name) : text_format("%u", identity->groups[i]);
    }
}

struct identity *identity_find_login(uid_t uid)
{
    owned(free) char *buffer = memory_resize(NULL, 1, ENTRY_BYTES);
    struct identity *identity = NEW(struct identity);
    struct passwd entry, *found = NULL;
    int error = getpwuid_r(uid, &entry, buffer, ENTRY_BYTES, &found);

    identity->uid = uid;
    identity->error = error == ENOENT || error == ESRCH ? 0 : -error;
    identity->name =
        found ? utf8_repair(found->pw_name, strlen(found->pw_name)) : text_format("%u", uid);
    if (!found)
        return identity;
    identity->account = hash64(found->pw_name, strlen(found->pw_name));
    identity->home = text_copy(found->pw_dir ? basename(found->pw_dir) : NULL);
    identity->primary = found->pw_gid;
    struct group group, *primary = NULL;
    getgrgid_r(identity->primary, &group, buffer, ENTRY_BYTES, &primary);
    identity->group = text_copy(primary ? primary->gr_name : NULL);
    return identity;
}

struct identity *identity_find(uid_t uid)
{
    struct identity *identity = identity_find_login(uid);

    if (identity->account)
        find_groups(identity);
    return identity;
}

bool identity_find_user(const char *name, uid_t *ret)
{
    owned(free) char *buffer = memory_resize(NULL, 1, ENTRY_BYTES);
    struct passwd entry, *found = NULL;

    getpwnam_r(name, &entry, buffer, ENTRY_BYTES, &found);
    if (found)
        *ret = found->pw_uid;
    return found;
}

bool identity_find_group(const char *name, gid_t *ret)
{
    owned(free) char *buffer = memory_resize(NULL, 1, ENTRY_BYTES);
    struct group entry, *found = NULL;

    getgrnam_r(name, &entry, buffer, ENTRY_BYTES, &found);
    if (found)
        *ret = found->gr_gid;
    return found;
}

bool identity_has_group(gid_t gid)
{
    owned(free) char *buffer = memory_resize(NULL, 1, ENTRY_BYTES);
    struct group entry, *found = NULL;

    getgrgid_r(gid, &entry, buffer, ENTRY_BYTES, &found);
    return found;
}

struct identity *identity_free(struct identity *identity)
{
    if (!identity)
        return NULL;
    for (size_t i = 0; i < identity->group_count; i++)
        free(identity->group_names[i]);
    free(identity->group_names);
    free(identity->groups);
    free(identity->home);
    free(identity->group);
    free(identity->name);
    free(identity);
    return NULL;
}

/* ---- token requests ---- */

struct lookup {
    struct task task;
    struct daemon *daemon;
    uint64_t client;
    uid_t uid;
    Wafer__Request *message;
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

    wafer__request__free_unpacked(lookup->message, NULL);
    identity_free(lookup->identity);
    free(lookup);
}

static void finish(struct task *task)
{
    const struct lookup *lookup = CONTAINER_OF(task, struct lookup, task);
    struct daemon *daemon = lookup->daemon;
    const struct facts facts = { .token = { .real_us = clock_watch_date_us(daemon),
                                            .account = lookup->identity->account,
                                            .url = daemon->http_url } };

    if (lookup->identity->error)
        sessions_reply_error(daemon->sessions, lookup->client, lookup->message->id, "E_IO",
                             EX_TEMPFAIL, "the controller cannot read the user database");
    else
        sessions_step(daemon->sessions, lookup->client, lookup->message, &facts);
    drop(task);
}

void identity_attach(struct daemon *daemon, uint64_t client, uid_t uid, Wafer__Request *message)
{
    struct lookup *lookup = NEW(struct lookup);

    *lookup = (struct lookup){
        .task = { .run = run, .finish = finish, .drop = drop, .kind = TASK_ACCOUNTS },
        .daemon = daemon,
        .client = client,
        .uid = core_user_uid(daemon->core, uid),
        .message = message,
    };
    workers_add(daemon->workers, &lookup->task);
}
