#include "gateway/haproxy.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/memory.h"
#include "io/files.h"
#include "io/process.h"
#include "io/system.h"

enum { FILE_BYTES = 16 << 20, TIMEOUT_S = 10, RELOAD_WAITS = 25, QUIET_FAILURES = 5 };

/* ---- files ---- */

static char *read_file(const struct haproxy *self, const char *name, const char *suffix)
{
    owned(free) char *path = text_format("%s/%s%s", self->dir, name, suffix);
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    return files_read_path(AT_FDCWD, path, FILE_BYTES, &text) < 0 ? NULL : buffer_text(&text);
}

static int write_file(const struct haproxy *self, const char *name, const char *suffix,
                      const char *text, struct diag *diag)
{
    owned(free) char *before = read_file(self, name, suffix);

    if (before && strcmp(before, text) == 0)
        return 0;
    owned(free) char *path = text_format("%s/%s%s", self->dir, name, suffix);
    int r = files_replace(AT_FDCWD, path, text, strlen(text),
                          &(struct replace_options){ .no_sync = true });
    return r < 0 ? diag_fail(diag, -EIO, "cannot write %s: %s", path, strerror(-r)) : 0;
}

static char *server_name(const struct gateway_replica *replica)
{
    return text_format("job%" PRIu64 "-%" PRIu64, replica->job, replica->epoch);
}

static bool has_server(const char *config, const char *name, size_t length)
{
    owned(free) char *line = text_format("  server %.*s ", (int)length, name);

    return strstr(config, line);
}

/* A replica has a .server file once HAProxy has accepted it. That file keeps the replica routed
 * after a controller restart, until its agent reports again. */
static char *make_config(const struct haproxy *self, const struct gateway_routes *routes,
                         bool with_servers)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    haproxy_add_frontend(self, routes, &text);
    for (size_t i = 0; i < routes->count; i++) {
        haproxy_add_backends(self, routes->items[i].name, &text);
        for (size_t j = 0; with_servers && j < routes->items[i].count; j++) {
            owned(free) char *name = server_name(&routes->items[i].replicas[j]);
            owned(free) char *server = read_file(self, name, ".server");
            if (server)
                buffer_format(&text, "  server %s %s\n", name, server);
        }
    }
    return buffer_text(&text);
}

static void remove_unused_files(const struct haproxy *self, const char *config)
{
    owned(free) char *pattern = text_format("%s/job*", self->dir);
    glob_t found = { .gl_pathc = 0 };

    glob(pattern, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *name = basename(found.gl_pathv[i]);
        if (!has_server(config, name, strcspn(name, ".")))
            unlink(found.gl_pathv[i]);
    }
    globfree(&found);
}

/* ---- the process ---- */

/* HAProxy accepts socket paths of 97 bytes. If it is started here, it runs in the directory. */
void haproxy_set_dir(struct haproxy *self, char *dir)
{
    self->dir = dir;
    self->own_dir = self->starts && strlen(dir) + strlen("/master") > 97 ? "/proc/self/cwd" : dir;
}

int haproxy_use_socket(const struct haproxy *self, const char *name, int fd, bool binds)
{
    owned(fd_close) int dir = open(self->dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    struct sockaddr_un address = { .sun_family = AF_UNIX };

    if (dir < 0)
        return -1;
    (void)snprintf(address.sun_path, sizeof(address.sun_path), "/proc/self/fd/%d/%s", dir, name);
    return binds ? bind(fd, (struct sockaddr *)&address, sizeof(address))
                 : connect(fd, (struct sockaddr *)&address, sizeof(address));
}

static int connect_to(const struct haproxy *self, const char *name)
{
    owned(fd_close) int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const struct timeval timeout = { .tv_sec = TIMEOUT_S };

    if (fd < 0)
        return -1;
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
    return haproxy_use_socket(self, name, fd, false) < 0 ? -1 : fd_take(&fd);
}

/* False: HAProxy is not running. */
static bool signal_master(const struct haproxy *self, int signal)
{
    owned(fd_close) int fd = connect_to(self, "master");
    struct ucred peer;
    socklen_t size = sizeof(peer);

    return fd >= 0 && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.pid > 0 &&
           kill(peer.pid, signal) == 0;
}

void haproxy_stop(const struct haproxy *self)
{
    if (!signal_master(self, SIGTERM) && self->child)
        kill(self->child, SIGTERM);
}

/* The first line of `haproxy -v` is like "HAProxy version 2.4.22-0ubuntu0.22.04.3 2023/12/04". */
static int check_version(char *program, struct diag *diag)
{
    owned(buffer_done) struct buffer output = BUFFER_EMPTY;
    char *words[] = { program, (char *)"-v", NULL }, *end;

    process_run(&(struct process_options){ .arguments = words,
                                           .input = PROCESS_DEV_NULL,
                                           .errors = PROCESS_DEV_NULL,
                                           .group = PROCESS_OWN_GROUP },
                TIMEOUT_S * 1000, 256, &output);
    owned(free) char *text = buffer_text(&output);
    const char *version = strstr(text, "Proxy version ");
    if (!version)
        return 0; /* starting it gives the better error */
    long major = strtol(version + strlen("Proxy version "), &end, 10);
    long minor = *end == '.' ? strtol(end + 1, NULL, 10) : 0;
    if (major > 2 || (major == 2 && minor >= 6))
        return 0;
    return diag_fail(diag, -EIO,
                     "%s is HAProxy %ld.%ld, but 2.6 or later is required; put a newer one "
                     "first in the controller's PATH",
                     program, major, minor);
}

static int start(struct haproxy *self, struct diag *diag)
{
    const char *user_path = getenv("PATH");
    owned(free) char *path =
        text_format("%s:/usr/local/sbin:/usr/sbin", user_path ? user_path : "/usr/bin");
    owned(free) char *program = executable_find(path, "haproxy");
    owned(free) char *config = text_format("%s/haproxy.cfg", self->dir);
    owned(free) char *master = text_format("%s/master", self->own_dir);
    owned(free) char *log = text_format("%s/haproxy.log", self->dir);
    char *words[] = { program, (char *)"-W", (char *)"-C", self->dir, (char *)"-f",
                      config,  (char *)"-S", master,       NULL };
    char *environment[] = { NULL };

    if (self->child && waitpid(self->child, NULL, WNOHANG) == 0)
        return -EAGAIN;
    if (self->child) {
        self->child = 0;
        return diag_fail(diag, -EIO, "HAProxy has exited; see %s", log);
    }
    if (!program)
        return diag_fail(diag, -EIO,
                         "haproxy is not in the controller's PATH; install HAProxy 2.6 or later");
    if (check_version(program, diag) < 0)
        return -EIO;
    owned(fd_close) int output = open(log, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (output < 0)
        return diag_fail(diag, -EIO, "cannot write %s: %s", log, strerror(errno));
    pid_t pid = process_start(&(struct process_options){
        .arguments = words,
        .environment = environment,
        .input = PROCESS_DEV_NULL,
        .output = output,
        .errors = output,
        .group = PROCESS_OWN_SESSION,
    });
    if (pid < 0)
        return diag_fail(diag, -EIO, "cannot start %s: %s", program, strerror(-pid));
    self->child = pid;
    return -EAGAIN;
}

/* The socket of the runtime API stays open through a reload, and closes when HAProxy exits. */
static bool has_worker(const struct haproxy *self)
{
    owned(fd_close) int fd = connect_to(self, "api");

    return fd >= 0;
}

/* Reload or start HAProxy. The master socket is gone for a moment in each reload, so only a lasting
 * absence is an error, and it does not show that HAProxy must be started. */
static int load_config(struct haproxy *self, struct diag *diag)
{
    bool has_master = signal_master(self, self->reload_waits++ % RELOAD_WAITS ? 0 : SIGUSR2);

    self->absent_waits = has_master ? 0 : self->absent_waits + 1;
    if (has_master)
        return self->reload_waits <= 2 * RELOAD_WAITS
                   ? -EAGAIN
                   : diag_fail(diag, -EIO, "HAProxy does not load %s/haproxy.cfg", self->dir);
    bool is_running = has_worker(self);
    if (self->starts && !is_running)
        return start(self, diag);
    if (self->absent_waits <= RELOAD_WAITS)
        return -EAGAIN;
    if (is_running)
        return diag_fail(diag, -EIO, "HAProxy's master process does not listen on %s/master",
                         self->dir);
    return diag_fail(diag, -EIO, "HAProxy is not running; start waferd-gateway.service");
}

/* ---- the runtime API ---- */

/* The reply, which is empty if there was none. The caller frees it. */
__attribute__((format(printf, 2, 3))) static char *ask(const struct haproxy *self,
                                                       const char *format, ...)
{
    owned(buffer_done) struct buffer reply = BUFFER_EMPTY;
    owned(fd_close) int fd = connect_to(self, "api");
    va_list arguments;

    va_start(arguments, format);
    owned(free) char *command = text_vformat(format, arguments);
    va_end(arguments);
    if (fd >= 0 && files_write_all(fd, command, strlen(command)) == 0)
        files_read_rest(fd, SIZE_MAX, &reply);
    return buffer_text(&reply);
}

static int load_map(struct haproxy *self, const char *map, struct diag *diag)
{
    if (!*map || (self->loaded_map && strcmp(self->loaded_map, map) == 0))
        return 0;
    owned(free) char *prepared = ask(self, "prepare map %s/access.map\n", self->own_dir);
    const char *colon = strchr(prepared, ':');
    long version = colon ? strtol(colon + 1, NULL, 10) : 0;
    owned(free) char *added =
        ask(self, "add map @%ld %s/access.map <<\n%s\n", version, self->own_dir, map);
    owned(free) char *committed =
        version && *added == '\n'
            ? ask(self, "commit map @%ld %s/access.map\n", version, self->own_dir)
            : NULL;
    if (!committed || *committed != '\n')
        return diag_fail(diag, -EIO, "HAProxy did not accept the tokens");
    free(self->loaded_map);
    self->loaded_map = text_copy(map);
    return 0;
}

static int add_server(const struct haproxy *self, const char *service, const char *name,
                      const struct gateway_replica *replica, struct diag *diag)
{
    static const char *const stores[] = { "cert", "ca-file" };
    owned(free) char *server = haproxy_server(self, name, replica);

    for (size_t i = 0; i < ELEMENTS(stores); i++) {
        owned(free) char *file = text_format("ssl %s %s/%s.pem", stores[i], self->own_dir, name);
        owned(free) char *loaded = ask(self, "show %s\n", file);
        if (strstr(loaded, "Serial:")) /* HAProxy 2.6 crashes if these are replaced twice */
            continue;
        free(ask(self, "new %s\n", file));
        free(ask(self, "set %s <<\n%s\n", file, replica->pem));
        free(ask(self, "commit %s; abort %s\n", file, file));
    }
    owned(free) char *reply = ask(self, "add server r_%s/%s %s\n", service, name, server);
    if (!strstr(reply, "New server registered") && !strstr(reply, "Already exists"))
        return diag_fail(diag, -EIO, "HAProxy did not accept %s: %.*s", name,
                         (int)strcspn(reply, "\n"), reply);
    free(ask(self, "enable health r_%s/%s; enable server r_%s/%s\n", service, name, service, name));
    int r = write_file(self, name, ".pem", replica->pem, diag);
    return r < 0 ? r : write_file(self, name, ".server", server, diag);
}

/* A line of `states` starts: backend ID and name, server ID and name, address, state (2 is up). */
static int add_servers(const struct haproxy *self, struct gateway_route *route, const char *config,
                       const char *states, struct diag *diag)
{
    int r = 0;

    for (size_t i = 0; i < route->count; i++) {
        struct gateway_replica *replica = &route->replicas[i];
        owned(free) char *name = server_name(replica), *word = text_format(" %s ", name);
        const char *line = has_server(config, name, strlen(name)) ? strstr(states, word) : NULL;
        char state = 0;
        replica->is_up = line && sscanf(line, "%*s %*s %c", &state) == 1 && state == '2';
        if (!line && replica->pem && add_server(self, route->name, name, replica, diag) < 0)
            r = -EIO;
    }
    return r;
}

/* HAProxy deletes a server only after its last request, so this is repeated until then. */
static void remove_servers(const struct haproxy *self, const char *config, const char *states)
{
    char backend[80], name[80];

    for (const char *line = states; (line = strchr(line, '\n')); line++)
        if (line[1] != '#' && sscanf(line, "%*s %79s %*s %79s", backend, name) == 2 &&
            !has_server(config, name, strlen(name)))
            free(ask(self,
                     "disable server %s/%s; del server %s/%s; del ssl cert %s/%s.pem; "
                     "del ssl ca-file %s/%s.pem\n",
                     backend, name, backend, name, self->own_dir, name, self->own_dir, name));
}

static long pid_in(const char *info)
{
    const char *line = strstr(info, "\nPid: ");

    return line ? strtol(line + strlen("\nPid: "), NULL, 10) : 0;
}

char *haproxy_counters(const struct haproxy *self)
{
    owned(free) char *reply = self->worker ? ask(self, "show info; show stat -1 2 -1\n") : NULL;

    return reply && pid_in(reply) == self->worker ? TAKE(reply) : NULL;
}

/* The columns begin with pxname, svname, qcur, qmax, scur, smax, slim and stot. */
uint64_t haproxy_finished(const char *counters, const char *service)
{
    enum { OPEN_COLUMN = 4, TOTAL_COLUMN = 7 };
    owned(free) char *start = text_format("\ns_%s,BACKEND,", service);
    const char *at = strstr(counters, start);
    uint64_t values[TOTAL_COLUMN + 1] = { 0 };

    for (size_t i = 1; i < ELEMENTS(values) && at && (at = strchr(at + 1, ',')); i++)
        values[i] = strtoull(at + 1, NULL, 10);
    return values[TOTAL_COLUMN] > values[OPEN_COLUMN] ? values[TOTAL_COLUMN] - values[OPEN_COLUMN]
                                                      : 0;
}

/* Give the current tokens and replicas to a worker that has the current services. */
static int update_worker(struct haproxy *self, struct gateway_routes *routes, const char *config,
                         struct diag *diag)
{
    /* Tokens come first: a new replica may have a stricter label. */
    int r = load_map(self, routes->map, diag);
    if (r < 0)
        return r;
    owned(free) char *states = ask(self, "show servers state\n");
    remove_servers(self, config, states);
    for (size_t i = 0; i < routes->count; i++)
        if (add_servers(self, &routes->items[i], config, states, diag) < 0)
            r = -EIO;
    return r;
}

int haproxy_sync(struct haproxy *self, struct gateway_routes *routes, struct diag *diag)
{
    owned(free) char *outline = make_config(self, routes, false);
    uint64_t hash = hash64(outline, strlen(outline));
    owned(free) char *version = text_format("waferd-%" PRIx64, hash);
    owned(free) char *body = make_config(self, routes, true);
    owned(free) char *config = text_format("%sglobal\n  description %s\n", body, version);
    long last_worker = self->worker;

    /* A new configuration gets its own tries, but the signals keep their distance. */
    if (hash != self->wanted_hash)
        self->reload_waits %= RELOAD_WAITS;
    self->wanted_hash = hash;
    self->worker = 0;
    if (write_file(self, "access", ".map", routes->map, diag) < 0 ||
        write_file(self, "haproxy", ".cfg", config, diag) < 0)
        return -EIO;
    remove_unused_files(self, config);
    owned(free) char *info = ask(self, "show info\n");
    if (!strstr(info, version))
        return *info || routes->count ? load_config(self, diag) : 0;
    self->reload_waits = self->absent_waits = 0;
    self->worker = pid_in(info);
    if (self->worker != last_worker) /* it may have read access.map before the last change */
        free(TAKE(self->loaded_map));

    /* A reload can replace the worker between two commands, so only a lasting failure counts. */
    int r = update_worker(self, routes, config, diag);
    self->failed_updates = r < 0 ? self->failed_updates + 1 : 0;
    return r < 0 && self->failed_updates <= QUIET_FAILURES ? -EAGAIN : r;
}
