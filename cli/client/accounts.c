#include "cli/client/accounts.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "cli/text/user.h"
#include "model/bind/bind_field.h"
#include "model/limits.h"
#include "model/message.h"
#include "net/unpack.h"

static void add(Wafer__Accounts *accounts, bool is_group, uint32_t id)
{
    Wafer__Account ***items = is_group ? &accounts->groups : &accounts->users;
    size_t *count = is_group ? &accounts->n_groups : &accounts->n_users;

    if (user_is_remembered(is_group, id) ||
        accounts->n_users + accounts->n_groups == LIMIT_ACCOUNTS)
        return;
    user_remember(is_group, id, NULL);
    *items = memory_resize(*items, *count + 1, sizeof(**items));
    Wafer__Account *account = (*items)[(*count)++] = NEW(Wafer__Account);
    wafer__account__init(account);
    account->has_id = true;
    account->id = id;
}

/* The protocol names such fields uid, uids, gid, gids or SOMETHING_uid. */
static void collect(const ProtobufCMessage *message, Wafer__Accounts *accounts)
{
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        size_t count = field_is_set(message, field) ? field_count(message, field) : 0;
        for (size_t k = 0; k < count; k++) {
            const void *value = field_element(message, field, k);
            if (field->type == PROTOBUF_C_TYPE_MESSAGE)
                collect(*(ProtobufCMessage *const *)value, accounts);
            else if (field->type == PROTOBUF_C_TYPE_UINT32 && strstr(field->name, "uid"))
                add(accounts, false, *(const uint32_t *)value);
            else if (field->type == PROTOBUF_C_TYPE_UINT32 && strstr(field->name, "gid"))
                add(accounts, true, *(const uint32_t *)value);
        }
    }
}

static void collect_rows(ProtobufCBinaryData rest, Wafer__Accounts *accounts)
{
    struct diag diag;

    for (ProtobufCBinaryData packed; message_next_delimited(&rest, &packed) > 0;) {
        ProtobufCMessage *job = net_unpack(&wafer__job__descriptor, packed.data, packed.len, &diag);
        if (!job)
            return;
        collect(job, accounts);
        protobuf_c_message_free_unpacked(job, NULL);
    }
}

Wafer__Accounts *accounts_unknown(const Wafer__Response *response)
{
    Wafer__Accounts *accounts = NEW(Wafer__Accounts);

    wafer__accounts__init(accounts);
    collect(&response->base, accounts);
    if (response->body_case == WAFER__RESPONSE__BODY_ROWS)
        collect_rows(response->rows->jobs, accounts);
    if (accounts->n_users || accounts->n_groups)
        return accounts;
    free(accounts);
    return NULL;
}

void accounts_remember(const Wafer__Accounts *accounts)
{
    for (size_t i = 0; i < accounts->n_users; i++)
        if (accounts->users[i]->has_id)
            user_remember(false, accounts->users[i]->id, accounts->users[i]->name);
    for (size_t i = 0; i < accounts->n_groups; i++)
        if (accounts->groups[i]->has_id)
            user_remember(true, accounts->groups[i]->id, accounts->groups[i]->name);
}

void uid_list_add(struct uid_list *list, uint32_t uid)
{
    list->items = memory_resize(list->items, list->count + 1, sizeof(*list->items));
    list->items[list->count++] = uid;
}

bool uid_list_has(const struct uid_list *list, uint32_t uid)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i] == uid)
            return true;
    return false;
}
