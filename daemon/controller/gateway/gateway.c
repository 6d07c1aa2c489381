#include "gateway/gateway.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "async/workers.h"
#include "base/duration.h"
#include "base/memory.h"
#include "config/http_settings.h"
#include "gateway/haproxy.h"
#include "log/log.h"
#include "runtime/clock_watch.h"

#define INTERVAL_US (SECOND_US / 5)
#define RETRY_US    (2 * SECOND_US)
enum { LOG_LINES_AT_ONCE = 256 };

struct gateway {
    struct task task; /* first */
    struct daemon *daemon;
    struct haproxy haproxy;
    char *url;
    enum { IDLE, RESTING, AWAITS_JOURNAL, SYNCING } stage;
    struct gateway_routes routes;
    uint64_t mark;
    int error;
    struct diag diag;
    sd_event_source *timer, *log;
};

/* BACKEND STATUS TOTAL_MS TERMINATION QUEUE_MS key=SHA256. The fourth starts with S if the server
 * failed. An HAProxy that still has the configuration of release 0.8.0 omits the last. */
static void count_request(struct gateway *self, char *line)
{
    const char *backend = strsep(&line, " ");

    if (!line || strncmp(backend, "s_", 2) != 0)
        return;
    char *key = strstr(line, " key=");
    if (key)
        *key = '\0';
    long status = strtol(line, &line, 10), total_ms = strtol(line, &line, 10);
    long queue_ms = strrchr(line, ' ') ? strtol(strrchr(line, ' '), NULL, 10) : 0;
    int side = line[0] ? line[1] : '-';
    enum request_result result = status == 429                                   ? RESULT_OVERLOADED
                                 : (side == 'C' || side == 'c') && status != 200 ? RESULT_REJECTED
                                 : status >= 500 || side == 'S' || side == 's'   ? RESULT_ERROR
                                 : status >= 400                                 ? RESULT_REJECTED
                                                                                 : RESULT_OK;
    core_count_request(self->daemon->core, backend + 2, result, queue_ms * 1000, total_ms * 1000,
                       daemon_mono_us());
    if (key && status != 401)
        daemon_note_token_use(self->daemon,
                              core_service_token(self->daemon->core, key + strlen(" key=")),
                              clock_watch_date_us(self->daemon));
}

static int on_log(sd_event_source *source, int fd, uint32_t events, void *userdata)
{
    char line[256];
    ssize_t length;

    for (int i = 0; i < LOG_LINES_AT_ONCE && (length = read(fd, line, sizeof(line) - 1)) > 0; i++) {
        line[length] = '\0';
        count_request(userdata, line);
    }
    return 0;
}

static int open_log(struct gateway *self)
{
    owned(free) char *path = text_format("%s/log", self->haproxy.dir);
    owned(fd_close) int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (strpbrk(path, " '\"\\,;#()*?["))
        return diag_fail(&self->diag, -EINVAL,
                         "HAProxy cannot use %s: choose a path without spaces or punctuation",
                         self->haproxy.dir);
    mkdir(self->haproxy.dir, 0700);
    unlink(path);
    if (fd < 0 || haproxy_use_socket(&self->haproxy, "log", fd, true) < 0 ||
        sd_event_add_io(self->daemon->event, &self->log, fd, EPOLLIN, on_log, self) < 0)
        return diag_fail(&self->diag, -EIO, "cannot listen on %s: %s", path, strerror(errno));
    fd_take(&fd);
    return sd_event_source_set_io_fd_own(self->log, true);
}

/* With --dev, a free port is chosen for the first service, and kept in a symbolic link. */
static void choose_port(struct gateway *self)
{
    owned(free) char *path = text_format("%s/port", self->haproxy.dir);
    owned(fd_close) int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    union http_address address = { .v4 = { .sin_family = AF_INET,
                                           .sin_addr = { htonl(INADDR_LOOPBACK) } } };
    socklen_t size = sizeof(address.v4);
    char port[8] = "";

    if (readlink(path, port, sizeof(port) - 1) < 0 && fd >= 0 &&
        bind(fd, &address.any, size) == 0 && getsockname(fd, &address.any, &size) == 0) {
        snprintf(port, sizeof(port), "%u", ntohs(address.v4.sin_port));
        if (symlink(port, path) < 0)
            log_warning("cannot create %s: %s", path, strerror(errno));
    }
    self->haproxy.listen = text_format("127.0.0.1:%s", port);
    self->url = text_format("http://%s", self->haproxy.listen);
    core_set_gateway(self->daemon->core, self->url);
}

static void run(struct task *task)
{
    struct gateway *self = (struct gateway *)task;

    self->error = haproxy_sync(&self->haproxy, &self->routes, &self->diag);
}

static void drop(struct task *task)
{
    ((struct gateway *)task)->stage = IDLE;
}

static void finish(struct task *task)
{
    struct gateway *self = (struct gateway *)task;
    const char *error = self->error < 0 && self->error != -EAGAIN ? self->diag.text : NULL;

    if (error)
        log_write_some(LOG_WARNING, NULL, "gateway: %s", error);
    if (self->error != -EAGAIN && core_set_routed(self->daemon->core, &self->routes, error) &&
        !self->daemon->stopping)
        daemon_step(self->daemon, &(struct input){ .type = INPUT_TIMER });
    self->stage = self->routes.count || self->error ? RESTING : IDLE;
    sd_event_source_set_time_relative(self->timer, error ? RETRY_US : INTERVAL_US);
    sd_event_source_set_enabled(self->timer, self->stage == IDLE ? SD_EVENT_OFF : SD_EVENT_ONESHOT);
}

static int on_timer(sd_event_source *source, uint64_t now_us, void *userdata)
{
    struct gateway *self = userdata;

    gateway_routes_done(&self->routes);
    core_routes(self->daemon->core, &self->routes);
    self->mark = pipeline_mark(&self->daemon->pipeline);
    self->stage = self->routes.count || self->url || access(self->haproxy.dir, F_OK) == 0
                      ? AWAITS_JOURNAL
                      : IDLE;
    return 0;
}

void gateway_turn(struct gateway *self)
{
    struct service_counters first;

    if (self && self->stage == IDLE && core_service_counters(self->daemon->core, 0, &first))
        on_timer(NULL, 0, self);
    if (!self || self->stage != AWAITS_JOURNAL ||
        !pipeline_is_released(&self->daemon->pipeline, self->mark))
        return;
    if (!self->log && (self->error = open_log(self)) < 0) {
        finish(&self->task);
        return;
    }
    if (!self->haproxy.listen)
        choose_port(self);
    self->stage = SYNCING;
    workers_add(self->daemon->workers, &self->task);
}

static void configure(struct gateway *self, const Wafer__Gateway *site)
{
    self->haproxy.listen =
        text_format("%s%s", strchr(site->listen, ':') ? "" : "127.0.0.1:", site->listen);
    self->haproxy.tls_pem = text_copy(site->tls_pem);
    self->url = site->url
                    ? text_copy(site->url)
                    : text_format("http%s://%s", site->tls_pem ? "s" : "", self->haproxy.listen);
    for (size_t length = strlen(self->url); length && self->url[length - 1] == '/';)
        self->url[--length] = '\0';
}

int gateway_new(struct daemon *daemon, struct gateway **ret, struct diag *diag)
{
    const struct settings *settings = daemon->settings;
    const Wafer__Gateway *site = settings->site ? settings->site->gateway : NULL;

    if (!site && !settings->single_user)
        return 0;
    owned(free) char *state_dir = realpath(settings->state_dir, NULL);
    struct gateway *self = *ret = NEW(struct gateway);
    self->task = (struct task){ .kind = TASK_GATEWAY, .run = run, .finish = finish, .drop = drop };
    self->daemon = daemon;
    self->stage = RESTING;
    self->haproxy.starts = !site || site->start;
    haproxy_set_dir(&self->haproxy,
                    text_format("%s/gateway", state_dir ? state_dir : settings->state_dir));
    if (site)
        configure(self, site);
    core_set_gateway(daemon->core, site ? self->url : "http://127.0.0.1");
    int r =
        sd_event_add_time(daemon->event, &self->timer, CLOCK_MONOTONIC, 0, 1000, on_timer, self);
    return r < 0 ? diag_fail(diag, r, "cannot create the gateway's timer") : 0;
}

struct gateway *gateway_free(struct gateway *self)
{
    if (self && self->daemon->settings->single_user)
        haproxy_stop(&self->haproxy);
    if (!self || self->stage == SYNCING) /* a worker still uses it */
        return NULL;
    sd_event_source_disable_unref(self->timer);
    sd_event_source_disable_unref(self->log);
    gateway_routes_done(&self->routes);
    free(self->haproxy.dir);
    free(self->haproxy.listen);
    free(self->haproxy.tls_pem);
    free(self->haproxy.loaded_map);
    free(self->url);
    free(self);
    return NULL;
}
