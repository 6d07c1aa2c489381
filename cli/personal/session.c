#include "cli/personal/session.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/memory.h"
#include "cli/options/message.h"
#include "cli/options/personal.h"
#include "cli/text/user.h"
#include "io/files.h"
#include "io/system.h"

enum { GROUPS_MAX = 1024 };

struct group_set {
    gid_t items[GROUPS_MAX];
    int count;
};

char *session_link_agent(const Wafer__Site *site)
{
    const char *agent = getenv("SSH_AUTH_SOCK"), *slash = strrchr(site->socket, '/');
    char *link =
        text_format("%.*sssh.sock", slash ? (int)(slash + 1 - site->socket) : 0, site->socket);
    owned(free) char *fresh = text_format("%s.new", link);
    /* The variable may itself lead through the link, as in a job. */
    owned(free) char *target = agent ? realpath(agent, NULL) : NULL;
    bool is_ours = agent && strcmp(agent, link) == 0;

    unlink(fresh);
    if (agent && agent[0] == '/' && !is_ours && symlink(target ? target : agent, fresh) == 0)
        rename(fresh, link);
    return link;
}

static bool has_group(const struct group_set *set, gid_t group)
{
    for (int i = 0; i < set->count; i++)
        if (set->items[i] == group)
            return true;
    return false;
}

/* The line of /proc/PID/status, or "" if it cannot be read. */
static char *groups_line(pid_t pid, const char *label)
{
    owned(free) char *status = text_of_file("/proc/%d/status", (int)pid);
    const char *line = strstr(status, label);

    line = line ? line + strlen(label) : "";
    return text_copy_length(line, strcspn(line, "\n"));
}

/* The primary and the supplementary groups. Empty if the process cannot be read. */
static void read_groups(pid_t pid, struct group_set *ret)
{
    owned(free) char *primary = groups_line(pid, "\nGid:"), *more = groups_line(pid, "\nGroups:");
    owned(free) char *text = text_format("%s %s", primary, more);

    ret->count = 0;
    for (char *at = text, *end; ret->count < GROUPS_MAX; at = end) {
        gid_t group = (gid_t)strtoul(at, &end, 10);
        if (end == at)
            break;
        ret->items[ret->count++] = group;
    }
}

/* The name of `group` if `set` lacks it. AFS marks each login with a group that has no name, so
 * such a group gives NULL too. */
static char *name_if_missing(const struct group_set *set, gid_t group)
{
    owned(free) char *name = has_group(set, group) ? NULL : user_group_name(group);

    return name && name[strspn(name, "0123456789")] ? TAKE(name) : NULL;
}

/* A group of the caller that the process lacks, or NULL. The caller frees it. */
static char *missing_group(pid_t pid)
{
    struct group_set own, theirs;

    read_groups(getpid(), &own);
    read_groups(pid, &theirs);
    for (int i = 0; theirs.count && i < own.count; i++) {
        char *name = name_if_missing(&theirs, own.items[i]);
        if (name)
            return name;
    }
    return NULL;
}

/* An older login lacks a group that the account has gained since. That is no reason to drop it. */
static bool has_revoked_group(pid_t pid)
{
    struct group_set own, theirs;

    read_groups(getpid(), &own);
    read_groups(pid, &theirs);
    for (int i = 0; i < theirs.count; i++) {
        owned(free) char *name = name_if_missing(&own, theirs.items[i]);
        if (name && !user_account_has_group(theirs.items[i]))
            return true;
    }
    return false;
}

static char *own_groups_text(void)
{
    owned(free) char *more = groups_line(getpid(), "\nGroups:");

    return text_format("%u %s\n", (unsigned)getegid(), more);
}

/* False if the controller was started from these groups and still differs, as under systemd. */
static bool restart_may_help(const char *state_dir)
{
    owned(free) char *before = text_of_file("%s/groups", state_dir), *now = own_groups_text();

    return strcmp(before, now) != 0;
}

bool session_has_new_groups(const Wafer__Site *site)
{
    pid_t pid = personal_lock_holder(site->state_dir);
    owned(free) char *missing = missing_group(pid);

    return (missing || has_revoked_group(pid)) && restart_may_help(site->state_dir);
}

void session_record_groups(const Wafer__Site *site)
{
    owned(free) char *path = text_format("%s/groups", site->state_dir), *text = own_groups_text();

    files_replace(AT_FDCWD, path, text, strlen(text), &(struct replace_options){ .no_sync = true });
}

void session_warn_of_groups(const struct command *command, const char *state_dir)
{
    owned(free) char *missing = missing_group(personal_lock_holder(state_dir));

    if (!missing)
        return;
    if (restart_may_help(state_dir))
        message_note(command,
                     "warning: jobs lack your group %s, because the controller was started "
                     "without it; run 'wafer up'",
                     missing);
    else
        message_note(command,
                     "warning: jobs lack your group %s, because your systemd user manager was "
                     "started without it; run 'wafer down', then 'loginctl terminate-user %s', "
                     "and log in again",
                     missing, user_name(geteuid()));
}
