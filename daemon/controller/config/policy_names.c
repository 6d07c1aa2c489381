#include "config/policy_names.h"

#include "config/roles.h"
#include "model/message.h"

/* The numbers of names follow those that the file gives as numbers. */
static void each_of(bool is_group, char *const *names, size_t name_count, uint32_t *numbers,
                    size_t count, policy_name_fn *each, void *userdata)
{
    for (size_t i = 0; i < name_count; i++)
        each(userdata, is_group, names[i], &numbers[count - name_count + i]);
}

void policy_names_each(struct settings *settings, policy_name_fn *each, void *userdata)
{
    const Wafer__Scheduling *scheduling = settings->scheduling;

    for (size_t i = 0; settings->roles && i < settings->roles->n_bindings; i++) {
        const Wafer__Binding *to = settings->roles->bindings[i];
        each_of(false, to->users, to->n_users, to->uids, to->n_uids, each, userdata);
        each_of(true, to->groups, to->n_groups, to->gids, to->n_gids, each, userdata);
    }
    for (size_t i = 0; settings->approvals && i < settings->approvals->n_same_person; i++) {
        const Wafer__Person *who = settings->approvals->same_person[i];
        each_of(false, who->users, who->n_users, who->uids, who->n_uids, each, userdata);
    }
    for (size_t i = 0; scheduling && i < scheduling->n_shares; i++)
        if (scheduling->shares[i]->user)
            each(userdata, false, scheduling->shares[i]->user, &scheduling->shares[i]->uid);
    for (size_t i = 0; scheduling && i < settings->quotas.count; i++)
        if (scheduling->quotas[i]->user)
            each(userdata, false, scheduling->quotas[i]->user,
                 (uint32_t *)&settings->quotas.items[i].uid);
}

struct recall {
    const struct core *core;
    bool only_missing, has_changed;
};

static void recall_name(void *userdata, bool is_group, const char *name, uint32_t *number)
{
    struct recall *recall = userdata;
    uint32_t before = *number;

    if (!recall->only_missing || before == ROLES_NOBODY)
        core_policy_name(recall->core, is_group, name, number);
    recall->has_changed |= *number != before;
}

bool policy_names_recall(struct settings *settings, const struct core *core, bool only_missing)
{
    struct recall recall = { .core = core, .only_missing = only_missing };

    policy_names_each(settings, recall_name, &recall);
    return recall.has_changed;
}

ProtobufCMessage *policy_as_written(const ProtobufCMessage *file)
{
    ProtobufCMessage *copy = message_copy(file);

    if (file->descriptor == &wafer__roles__descriptor) {
        const Wafer__Roles *roles = (Wafer__Roles *)copy;
        for (size_t i = 0; i < roles->n_bindings; i++) {
            roles->bindings[i]->n_uids -= roles->bindings[i]->n_users;
            roles->bindings[i]->n_gids -= roles->bindings[i]->n_groups;
        }
    } else if (file->descriptor == &wafer__approvals__descriptor) {
        const Wafer__Approvals *approvals = (Wafer__Approvals *)copy;
        for (size_t i = 0; i < approvals->n_same_person; i++)
            approvals->same_person[i]->n_uids -= approvals->same_person[i]->n_users;
    } else if (file->descriptor == &wafer__scheduling__descriptor) {
        const Wafer__Scheduling *scheduling = (Wafer__Scheduling *)copy;
        for (size_t i = 0; i < scheduling->n_shares; i++)
            if (scheduling->shares[i]->user)
                UNSET(scheduling->shares[i], uid);
    }
    return copy;
}
