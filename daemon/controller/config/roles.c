#include "config/roles.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"

static void add_number(uint32_t **numbers, size_t *count, uint32_t number)
{
    *numbers = memory_resize(*numbers, *count + 1, sizeof(**numbers));
    (*numbers)[(*count)++] = number;
}

/* What getpwnam(3) may give for a name that it does not find. */
static bool is_not_found(int error)
{
    return error == 0 || error == ENOENT || error == ESRCH || error == EBADF || error == EPERM;
}

static bool is_excused(const struct leniency *leniency, const char *name)
{
    for (size_t i = 0; leniency && i < leniency->name_count; i++)
        if (strcmp(leniency->names[i], name) == 0)
            return true;
    return leniency && leniency->is_start;
}

/* Report a name that was not found because of `error`. Returns whether that is only a warning. */
static bool may_be_absent(struct findings *findings, const char *field, const char *kind,
                          const char *name, int error)
{
    owned(free) char *text =
        text_format("%s \"%.80s\": %s", kind, name,
                    is_not_found(error) ? "not found on this host" : strerror(error));
    bool is_warning = is_excused(findings->leniency, name);

    if (is_warning)
        findings_warn(findings, field, text);
    else
        findings_add(findings, field, "%s", text);
    return is_warning;
}

/* Not getpwnam_r(): a group may have any number of members, and the C library finds the room. */
bool roles_find_user(struct findings *findings, const char *field, const char *name, uid_t *ret)
{
    const struct leniency *leniency = findings->leniency;

    for (size_t i = 0; leniency && i < leniency->recorded.count; i++)
        if (strcmp(leniency->recorded.names[i], name) == 0) {
            *ret = leniency->recorded.uids[i];
            return true;
        }
    errno = 0;
    const struct passwd *found = getpwnam(name);

    *ret = found ? found->pw_uid : ROLES_NOBODY;
    return found || may_be_absent(findings, field, "user", name, errno);
}

bool roles_find_group(struct findings *findings, const char *field, const char *name, gid_t *ret)
{
    errno = 0;
    const struct group *found = getgrnam(name);

    *ret = found ? found->gr_gid : ROLES_NOBODY;
    return found || may_be_absent(findings, field, "group", name, errno);
}

static void resolve_user(struct findings *findings, const char *field, Wafer__Binding *binding,
                         const char *name)
{
    uid_t uid;

    if (roles_find_user(findings, field, name, &uid))
        add_number(&binding->uids, &binding->n_uids, uid);
}

static void resolve_group(struct findings *findings, const char *field, Wafer__Binding *binding,
                          const char *name)
{
    gid_t gid;

    if (roles_find_group(findings, field, name, &gid))
        add_number(&binding->gids, &binding->n_gids, gid);
}

static void resolve(struct findings *findings, Wafer__Roles *file)
{
    for (size_t i = 0; i < file->n_bindings; i++) {
        Wafer__Binding *binding = file->bindings[i];
        owned(free) char *users = text_format("bindings[%zu].users", i);
        owned(free) char *groups = text_format("bindings[%zu].groups", i);
        for (size_t n = 0; n < binding->n_users; n++)
            resolve_user(findings, users, binding, binding->users[n]);
        for (size_t n = 0; n < binding->n_groups; n++)
            resolve_group(findings, groups, binding, binding->groups[n]);
    }
}

static void warn_of_dropped_actions(struct findings *findings, const Wafer__Roles *file)
{
    for (size_t i = 0; i < file->n_bindings; i++) {
        owned(free) char *field = text_format("bindings[%zu].projects", i);
        owned(free) char *text = access_binding_warning(file, file->bindings[i]);
        if (text)
            findings_warn(findings, field, text);
    }
}

int roles_read(struct findings *findings, Wafer__Roles **ret_file)
{
    ProtobufCMessage *message = NULL;
    int r = findings_read(findings, &wafer__roles__descriptor, true, &message);

    if (r < 0)
        return r;
    Wafer__Roles *file = (Wafer__Roles *)message;
    r = access_check(file, findings->places, &findings->errors);
    if (r == 0) {
        resolve(findings, file);
        warn_of_dropped_actions(findings, file);
        access_check_separation(file, findings->places, &findings->errors);
    }
    if (findings->errors.count > 0) {
        wafer__roles__free_unpacked(file, NULL);
        return -EINVAL;
    }
    *ret_file = file;
    return 0;
}
