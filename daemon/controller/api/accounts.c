#include "api/accounts.h"

#include <grp.h>
#include <pwd.h>
#include <string.h>

#include "api/session.h"
#include "async/workers.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "model/message.h"
#include "runtime/daemon.h"

#define ENTRY_BYTES (4 << 20) /* a group's entry lists all its members */

struct lookup {
    struct task task;
    struct daemon *daemon;
    uint64_t client, request;
    Wafer__Accounts *accounts;
};

static void complete(Wafer__Account *account, uint32_t id, const char *name)
{
    account->has_id = true;
    account->id = id;
    if (!account->name)
        account->name = utf8_repair(name, strlen(name));
}

static void find_user(Wafer__Account *account, char *buffer)
{
    struct passwd entry, *found = NULL;

    if (account->has_id)
        getpwuid_r(account->id, &entry, buffer, ENTRY_BYTES, &found);
    else if (account->name)
        getpwnam_r(account->name, &entry, buffer, ENTRY_BYTES, &found);
    if (found)
        complete(account, found->pw_uid, found->pw_name);
}

static void find_group(Wafer__Account *account, char *buffer)
{
    struct group entry, *found = NULL;

    if (account->has_id)
        getgrgid_r(account->id, &entry, buffer, ENTRY_BYTES, &found);
    else if (account->name)
        getgrnam_r(account->name, &entry, buffer, ENTRY_BYTES, &found);
    if (found)
        complete(account, found->gr_gid, found->gr_name);
}

static void run(struct task *task)
{
    const Wafer__Accounts *accounts = CONTAINER_OF(task, struct lookup, task)->accounts;
    owned(free) char *buffer = memory_resize(NULL, 1, ENTRY_BYTES);

    for (size_t i = 0; i < accounts->n_users; i++)
        find_user(accounts->users[i], buffer);
    for (size_t i = 0; i < accounts->n_groups; i++)
        find_group(accounts->groups[i], buffer);
}

static void drop(struct task *task)
{
    struct lookup *lookup = CONTAINER_OF(task, struct lookup, task);

    wafer__accounts__free_unpacked(lookup->accounts, NULL);
    free(lookup);
}

/* The user database no longer has the accounts of those who have left. */
static void add_recorded(const struct core *core, Wafer__Account *account)
{
    if (account->has_id == (account->name != NULL))
        return;
    const Wafer__UserState *user = account->has_id ? core_user_of_number(core, account->id)
                                                   : core_user_named(core, account->name);
    if (user)
        complete(account, core_user_number(user), user->name);
}

/* List every recorded account of the name, from the newest back through the consecutive aliases.
 * The current one is removed once the worker has found it. */
static void add_namesakes(const struct core *core, Wafer__Account *account)
{
    const Wafer__UserState *user =
        account->name && !account->has_id ? core_user_named(core, account->name) : NULL;

    account->n_namesakes = 0;
    for (uint32_t alias = user ? user->alias : 0; user; user = core_user_of_number(core, --alias)) {
        if (strcmp(user->name, account->name) != 0)
            continue;
        account->namesakes =
            memory_resize(account->namesakes, account->n_namesakes + 1, sizeof(uint32_t));
        account->namesakes[account->n_namesakes++] = core_user_number(user);
    }
}

static void remove_own_id(Wafer__Account *account)
{
    for (size_t i = account->n_namesakes; i-- > 0;)
        if (account->namesakes[i] == account->id)
            account->namesakes[i] = account->namesakes[--account->n_namesakes];
}

static void finish(struct task *task)
{
    const struct lookup *lookup = CONTAINER_OF(task, struct lookup, task);
    Wafer__Response response = WAFER__RESPONSE__INIT;

    for (size_t i = 0; i < lookup->accounts->n_users; i++) {
        add_recorded(lookup->daemon->core, lookup->accounts->users[i]);
        remove_own_id(lookup->accounts->users[i]);
    }
    response.id = lookup->request;
    response.body_case = WAFER__RESPONSE__BODY_ACCOUNTS;
    response.accounts = lookup->accounts;
    sessions_reply(lookup->daemon->sessions, lookup->client, &response);
    drop(task);
}

void accounts_answer(struct daemon *daemon, const struct effect *effect)
{
    struct lookup *lookup = NEW(struct lookup);

    lookup->task =
        (struct task){ .run = run, .finish = finish, .drop = drop, .kind = TASK_ACCOUNTS };
    lookup->daemon = daemon;
    lookup->client = effect->client;
    lookup->request = effect->request;
    lookup->accounts = MESSAGE_COPY(effect->message->accounts);
    for (size_t i = 0; i < lookup->accounts->n_users; i++)
        add_namesakes(daemon->core, lookup->accounts->users[i]);
    workers_add(daemon->workers, &lookup->task);
}
