#include "cli/options/personal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "cli/options/command.h"
#include "io/files.h"
#include "model/limits.h"
#include "model/personal.h"

enum { CMDLINE_BYTES = 64 << 10 };

/* The directory above those of the controllers, or NULL. */
static char *base_directory(const char *variable, const char *fallback)
{
    const char *base = getenv(variable), *home = getenv("HOME");

    if (base && *base == '/')
        return text_format("%s/waferd", base);
    return home && *home == '/' ? text_format("%s/%s/waferd", home, fallback) : NULL;
}

static const char *chosen_name(void)
{
    const char *name = getenv(PERSONAL_VARIABLE);

    return name && *name ? name : NULL;
}

char *personal_default_name(void)
{
    char host[HOST_NAME_MAX + 1] = "";

    gethostname(host, sizeof(host) - 1);
    host[strcspn(host, "./")] = '\0'; /* the domain may change with the network */
    return text_copy(chosen_name() ? chosen_name() : *host ? host : "localhost");
}

bool personal_init_named(const char *name, struct personal *ret)
{
    owned(free) char *config = base_directory("XDG_CONFIG_HOME", ".config");
    owned(free) char *state = base_directory("XDG_STATE_HOME", ".local/state");

    if (!config || !state || !*name || *name == '.' || strchr(name, '/'))
        return false;
    personal_done(ret);
    ret->config_dir = text_format("%s/%s", config, name);
    ret->state_dir = text_format("%s/%s", state, name);
    ret->site_file = text_format("%s/waferd.yaml", ret->config_dir);
    return true;
}

const char *personal_name(const struct personal *personal)
{
    return strrchr(personal->config_dir, '/') + 1;
}

void personal_list(struct strings *ret)
{
    owned(free) char *base = base_directory("XDG_CONFIG_HOME", ".config");
    owned(free) struct dirent **entries = NULL;
    int count = base ? scandir(base, &entries, NULL, alphasort) : 0;

    for (int i = 0; i < count; i++) {
        owned(free) struct dirent *entry = entries[i];
        owned(free) char *path = text_format("%s/%s/waferd.yaml", base, entry->d_name);
        if (entry->d_name[0] != '.' && access(path, F_OK) == 0)
            strings_add(ret, text_copy(entry->d_name));
    }
}

pid_t personal_lock_holder(const char *state_dir)
{
    owned(free) char *path = text_format("%s/lock", state_dir);
    owned(fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct flock holder = { .l_type = F_WRLCK, .l_whence = SEEK_SET };

    if (fd < 0 || fcntl(fd, F_GETLK, &holder) < 0 || holder.l_type == F_UNLCK)
        return 0;
    return holder.l_pid > 0 ? holder.l_pid : -1;
}

/* Over NFS, the lock may give the process ID of another machine. */
bool personal_runs_here(const struct personal *personal)
{
    pid_t pid = personal_lock_holder(personal->state_dir);
    owned(buffer_done) struct buffer words = BUFFER_EMPTY;
    owned(free) char *path = text_format("/proc/%d/cmdline", (int)pid);
    owned(free) char *end = text_format("/waferd/%s/waferd.yaml", personal_name(personal));

    return pid > 0 && files_read_path(AT_FDCWD, path, CMDLINE_BYTES, &words) == 0 &&
           words.length > 0 && memmem(buffer_data(&words), words.length, end, strlen(end));
}

static void follow_adoption(struct personal *personal)
{
    owned(free) char *path = text_format("%s/" PERSONAL_ADOPTED, personal->config_dir);
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    files_read_path(AT_FDCWD, path, NAME_MAX, &bytes);
    owned(free) char *name = buffer_text(&bytes);
    name[strcspn(name, "\n")] = '\0';
    personal_init_named(name, personal);
}

static void prefer_running(struct personal *personal)
{
    owned(strings_done) struct strings names = { NULL, 0 };

    if (personal_lock_holder(personal->state_dir) == 0)
        personal_list(&names);
    for (size_t i = 0; i < names.count; i++) {
        owned(personal_done) struct personal other = { NULL, NULL, NULL };
        if (personal_init_named(names.items[i], &other) && personal_runs_here(&other)) {
            personal_init_named(names.items[i], personal);
            return;
        }
    }
}

bool personal_init(struct personal *ret)
{
    owned(free) char *name = personal_default_name();

    if (!personal_init_named(name, ret))
        return false;
    if (!chosen_name()) {
        follow_adoption(ret);
        prefer_running(ret);
    }
    return true;
}

void personal_done(struct personal *personal)
{
    free(personal->config_dir);
    free(personal->state_dir);
    free(personal->site_file);
}

int personal_read_site(const struct personal *personal, Wafer__Site **ret,
                       struct bind_errors *errors)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    ProtobufCMessage *message = NULL;
    int r = files_read_path(AT_FDCWD, personal->site_file, LIMIT_POLICY_FILE_BYTES, &text);

    if (r == 0)
        r = bind_yaml(&wafer__site__descriptor, (const char *)buffer_data(&text), text.length,
                      LIMIT_POLICY_FILE_BYTES, &message, NULL, errors);
    if (r == 0)
        *ret = (Wafer__Site *)message;
    return r;
}

char *personal_socket(void)
{
    owned(personal_done) struct personal personal = { NULL, NULL, NULL };
    owned(site_free) Wafer__Site *site = NULL;
    struct bind_errors errors = { .count = 0 };
    struct stat status;
    int r = personal_init(&personal) ? personal_read_site(&personal, &site, &errors) : -ENOENT;

    bind_errors_done(&errors);
    if (r == -EINVAL) /* a mistake in the file does not stop a running controller */
        return text_format("%s/waferd.sock", personal.state_dir);
    /* A socket below /tmp could have been replaced by another user. */
    if (r < 0 || !site || (stat(site->socket, &status) == 0 && status.st_uid != geteuid()))
        return NULL;
    return text_copy(site->socket);
}

/* Inside a job, WAFER_SOCKET names the personal controller. */
Wafer__Site *personal_site_of(const struct command *command)
{
    owned(personal_done) struct personal personal = { NULL, NULL, NULL };
    owned(site_free) Wafer__Site *site = NULL;
    struct bind_errors errors = { .count = 0 };

    if (command->socket_path && !command->ssh_host && personal_init(&personal))
        personal_read_site(&personal, &site, &errors);
    bind_errors_done(&errors);
    if (!site || !site->socket || strcmp(site->socket, command->socket_path) != 0)
        return NULL;
    return TAKE(site);
}

bool personal_pool_uses_sbatch(const struct command *command, const char *name)
{
    owned(site_free) Wafer__Site *site = name ? personal_site_of(command) : NULL;

    for (size_t i = 0; site && i < site->n_pools; i++)
        if (strcmp(site->pools[i]->name, name) == 0)
            return site->pools[i]->slurm && !site->pools[i]->slurm->url;
    return false;
}

char *personal_native_pool(const struct command *command)
{
    owned(site_free) Wafer__Site *site = personal_site_of(command);

    for (size_t i = 0; site && i < site->n_pools; i++)
        if (site_pool_is_native(site, site->pools[i]))
            return text_copy(site->pools[i]->name);
    return NULL;
}

bool personal_pool_is_native(const struct command *command, const char *name)
{
    owned(free) char *native = name ? personal_native_pool(command) : NULL;

    return native && strcmp(native, name) == 0;
}
