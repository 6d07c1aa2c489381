/* The `uid` fields of messages, between the state's ids and the numbers of clients: users.h. */
#include <string.h>

#include "base/memory.h"
#include "core/governance/users.h"
#include "model/bind/bind_field.h"

typedef void number_fn(const struct core *core, uint32_t *number, void *userdata);

static bool has_unix_uids(const ProtobufCMessageDescriptor *type)
{
    return type == &wafer__policy_set__descriptor || type == &wafer__system__descriptor ||
           type == &wafer__erasure__descriptor; /* which is signed */
}

static bool is_uid(const ProtobufCFieldDescriptor *field)
{
    return field->type == PROTOBUF_C_TYPE_UINT32 &&
           (strcmp(field->name, "uid") == 0 || strcmp(field->name, "uids") == 0 ||
            strcmp(field->name, "quota_uid") == 0);
}

/* By reflection, so that a new message is covered too. */
static void visit(const struct core *core, const ProtobufCMessage *message, number_fn *each,
                  void *userdata)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;

    for (unsigned i = 0; i < type->n_fields && !has_unix_uids(type); i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];
        bool is_message = field->type == PROTOBUF_C_TYPE_MESSAGE;
        if (!(is_message || is_uid(field)) || !field_is_set(message, field))
            continue;
        for (size_t k = 0, count = field_count(message, field); k < count; k++) {
            const void *value = field_element(message, field, k);
            if (is_message)
                visit(core, *(ProtobufCMessage *const *)value, each, userdata);
            else
                each(core, (uint32_t *)value, userdata);
        }
    }
}

bool core_has_former_users(const struct core *core)
{
    const struct users_table *table = &core->governance.users;

    return table->has_other_ids || map_count(&table->by_alias) > map_count(&table->by_uid);
}

uint32_t core_user_number(const Wafer__UserState *user)
{
    return user->is_former ? user->alias : user->uid;
}

const Wafer__UserState *core_user_of_number(const struct core *core, uint32_t number)
{
    const Wafer__UserState *user = map_get(&core->governance.users.by_uid, number);

    return user ? user : map_get(&core->governance.users.by_alias, number);
}

static void export_number(const struct core *core, uint32_t *number, void *userdata)
{
    const Wafer__UserState *user = core_user(core, *number);

    if (user)
        *number = core_user_number(user);
}

void core_export_uids(const struct core *core, ProtobufCMessage *message)
{
    if (core_has_former_users(core))
        visit(core, message, export_number, NULL);
}

static void import_number(const struct core *core, uint32_t *number, void *userdata)
{
    const Wafer__UserState *user = core_user_of_number(core, *number);

    if (user)
        *number = user->id;
}

void core_import_uids(const struct core *core, ProtobufCMessage *message)
{
    if (core_has_former_users(core))
        visit(core, message, import_number, NULL);
}

/* NOLINTNEXTLINE(readability-non-const-parameter): it is a number_fn */
static void add_name(const struct core *core, uint32_t *id, void *userdata)
{
    const Wafer__UserState *user = core_user(core, *id);
    Wafer__Response *response = userdata;

    if (!user)
        return;
    for (size_t i = response->n_users; i-- > 0;)
        if (response->users[i]->id == core_user_number(user))
            return;
    Wafer__Account *account = message_create(&wafer__account__descriptor);
    SET(account, id, core_user_number(user));
    account->name = text_copy(user->name);
    MESSAGE_APPEND(response, users, account);
}

void core_name_uids(const struct core *core, const ProtobufCMessage *message,
                    Wafer__Response *response)
{
    if (map_count(&core->governance.users.by_id))
        visit(core, message, add_name, response);
}
