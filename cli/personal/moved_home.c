#include "cli/personal/moved_home.h"

#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "cli/options/message.h"
#include "cli/personal/site_file.h"

static bool has_file(const char *directory, const char *name)
{
    owned(free) char *path = text_format("%s/%s", directory, name);

    return access(path, F_OK) == 0;
}

static bool is_same_directory(const char *a, const char *b)
{
    struct stat first, second;

    return stat(a, &first) == 0 && stat(b, &second) == 0 && first.st_dev == second.st_dev &&
           first.st_ino == second.st_ino;
}

/* Whether the directory that `wafer up` generated as `recorded` is now at `expected`. The user may
 * have chosen another path on purpose; that has no such form. */
static bool has_moved(const char *recorded, const char *expected, const char *content)
{
    return recorded && fnmatch("/*/waferd/!(*/*)", recorded, FNM_EXTMATCH) == 0 &&
           !is_same_directory(recorded, expected) && has_file(expected, content);
}

static void rebase(char **path, const char *from, const char *to)
{
    size_t length = strlen(from);

    if (!*path || strncmp(*path, from, length) != 0 || ((*path)[length] && (*path)[length] != '/'))
        return;
    owned(free) char *old = *path;
    *path = text_format("%s%s", to, old + length);
}

static void move_state(Wafer__Site *site, const char *to)
{
    owned(free) char *from = text_copy(site->state_dir);
    owned(free) char *old_sockets = site_file_socket_directory(from);
    owned(free) char *new_sockets = site_file_socket_directory(to);

    rebase(&site->state_dir, from, to);
    rebase(&site->vault_dir, from, to);
    rebase(&site->socket, old_sockets, new_sockets);
    rebase(&site->agent_socket, old_sockets, new_sockets);
    if (site->remote)
        rebase(&site->remote->hosts_dir, from, to);
}

int moved_home_follow(const struct command *command, const struct personal *personal,
                      Wafer__Site *site)
{
    const char *name = strrchr(site->state_dir, '/');
    bool config_moved = has_moved(site->policies_dir, personal->config_dir, "roles.yaml") && name &&
                        strcmp(strrchr(site->policies_dir, '/'), name) == 0;
    /* If only the state is in two places, the site file says which one counts. */
    bool state_moved = has_moved(site->state_dir, personal->state_dir, "state.db") &&
                       (config_moved || access(site->state_dir, F_OK) < 0);
    owned(free) char *old = text_copy(state_moved ? site->state_dir : site->policies_dir);

    /* A copy is not used while the original runs. */
    if ((!config_moved && !state_moved) || (state_moved && personal_lock_holder(site->state_dir)))
        return 0;
    if (config_moved) {
        free(site->policies_dir);
        site->policies_dir = text_copy(personal->config_dir);
    }
    if (state_moved)
        move_state(site, personal->state_dir);
    message_note(command,
                 "the controller's files have moved from %s; updating the site file. Jobs keep "
                 "the directories with which they were submitted",
                 old);
    return site_file_write(command, personal, site);
}
