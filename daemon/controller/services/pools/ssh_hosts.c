#include "services/pools/ssh_hosts.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "gpu/vendor.h"
#include "io/files.h"
#include "io/system.h"
#include "log/log.h"
#include "model/image/image.h"
#include "model/job/capability.h"
#include "model/job/program.h"
#include "model/message.h"
#include "model/personal.h"
#include "model/program_resources.h"
#include "runtime/daemon.h"
#include "services/pools/owner_files.h"
#include "ssh/login.h"
#include "ssh/shell.h"

#define TICK_US      SECOND_US
#define COPY_US      (15 * MINUTE_US)
#define PREPARE_US   (2 * MINUTE_US)
#define SESSION_US   (10000 * DAY_US) /* the script of the agent has no time limit */
#define RETRY_US     (2 * SECOND_US)
#define RETRY_MAX_US (5 * MINUTE_US) /* sites block an address that fails to log in too often */

enum stage { WAITING, COPYING, PREPARING, RUNNING };

struct ssh_host {
    struct ssh_hosts *all;
    Wafer__SshHost *config;
    struct shell *session, *copier;
    enum stage stage;
    int64_t since_us, retry_us; /* monotonic: the start of this stage; the pause in WAITING */
    char *agent_dir, *address, *error_path;
    bool has_error_file;
    bool reuses_copy; /* `agent_dir` is from an earlier connection */
    uint32_t uid;
    char private_key[TLS_KEY_SIZE], key[TLS_KEY_SIZE];
};

struct ssh_hosts {
    struct daemon *daemon;
    sd_event_source *timer;
    char controller_key[TLS_KEY_SIZE];
    struct ssh_host *items;
    size_t count;
};

static const char host_functions[] =
#include <daemon/controller/services/pools/ssh_host.inc>
    ;

static void enter(struct ssh_host *host, enum stage stage)
{
    host->stage = stage;
    host->since_us = daemon_mono_us();
}

static void run(struct ssh_host *host, struct shell *shell, struct buffer *script,
                shell_done_fn *done)
{
    owned(free) char *text = buffer_text(script);

    shell_run(shell, text, done, host);
}

static void fail(struct ssh_host *host, const char *what, char *output)
{
    struct diag fault = login_fault(what, output);
    bool has_worked = host->stage == RUNNING && daemon_mono_us() - host->since_us > MINUTE_US;

    host->retry_us = has_worked || !host->retry_us ? RETRY_US : 2 * host->retry_us;
    if (host->retry_us > RETRY_MAX_US)
        host->retry_us = RETRY_MAX_US;
    enter(host, WAITING);
    shell_close(host->session);
    log_warning("host %s: %s", host->config->name, fault.text);
    host->has_error_file = files_replace(AT_FDCWD, host->error_path, fault.text, strlen(fault.text),
                                         &(struct replace_options){ .no_sync = true }) == 0;
}

static void on_agent_ended(void *userdata, int status, char *output)
{
    fail(userdata, status < 0 ? "the ssh connection was lost" : "its agent has exited", output);
}

static void connect_host(struct ssh_host *host);

static void on_prepared(void *userdata, int status, char *output)
{
    struct ssh_host *host = userdata;
    owned(free) char *uid = ssh_value(output, "waferd-uid=");
    owned(buffer_done) struct buffer script = BUFFER_EMPTY;

    if (status > 0) /* the copy may have been deleted, or the machine replaced */
        free(TAKE(host->agent_dir));
    if (status > 0 && host->reuses_copy) { /* the login has worked, so no pause is needed */
        shell_close(host->session);
        connect_host(host);
        return;
    }
    if (status != 0 || !uid) {
        fail(host, status < 0 ? "cannot log in" : "cannot start its agent", output);
        return;
    }
    host->uid = (uint32_t)strtoul(uid, NULL, 10);
    free(host->address);
    host->address = ssh_value(output, "waferd-address=");
    shell_add_call(&script, "w_run_agent", gpu_vendor.tool, GPU_TOOL_SETTING, "--host",
                   host->config->name, "--controller-key", host->all->controller_key, NULL);
    for (size_t i = 0; i < host->config->n_agent_options; i++)
        shell_quote(&script, " ", host->config->agent_options[i]);
    enter(host, RUNNING);
    run(host, host->session, &script, on_agent_ended);
}

static void prepare(struct ssh_host *host)
{
    const Wafer__SshHost *config = host->config;
    const struct ssh_login login = SSH_LOGIN_OF(config);
    owned(buffer_done) struct buffer command = BUFFER_EMPTY, script = BUFFER_EMPTY;
    owned(free) char *socket = login_socket_path();
    owned(free) char *forward =
        text_format("%s:%s", socket, host->all->daemon->settings->site->remote->listen);
    /* Several hosts may share the home directory, and several controllers may use a host. */
    owned(free) char *directory =
        text_format("%s/%s-%.8s", config->spool_dir ? config->spool_dir : SSH_SPOOL_DIR,
                    config->name, host->all->controller_key);

    login_append_shell(&command, &login, forward);
    owned(free) char *text = buffer_text(&command);
    shell_open(host->session, text);
    buffer_append_text(&script, host_functions);
    shell_add_call(&script, "w_prepare_host", host->agent_dir,
                   directory + (strncmp(directory, "~/", 2) == 0 ? 2 : 0), socket,
                   host->private_key, NULL);
    enter(host, PREPARING);
    run(host, host->session, &script, on_prepared);
}

static void on_copied(void *userdata, int status, char *output)
{
    struct ssh_host *host = userdata;

    shell_close(host->copier);
    host->agent_dir = status == 0 ? ssh_value(output, "waferd-agent=") : NULL;
    if (host->agent_dir)
        prepare(host);
    else
        fail(host, "cannot copy the agent", output);
}

static void connect_host(struct ssh_host *host)
{
    const struct ssh_login login = SSH_LOGIN_OF(host->config);
    owned(buffer_done) struct buffer script = BUFFER_EMPTY;

    unlink(host->error_path);
    host->has_error_file = false;
    host->reuses_copy = host->agent_dir != NULL;
    if (host->reuses_copy) {
        prepare(host);
        return;
    }
    login_append_copy(&script, &login, host->all->daemon->settings->platforms_dir,
                      host->config->agent_dir);
    enter(host, COPYING);
    shell_open(host->copier, "sh");
    run(host, host->copier, &script, on_copied);
}

static int on_tick(sd_event_source *source, uint64_t usec, void *userdata)
{
    struct ssh_hosts *hosts = userdata;

    sd_event_source_set_time_relative(source, TICK_US);
    sd_event_source_set_enabled(source, hosts->daemon->stopping ? SD_EVENT_OFF : SD_EVENT_ONESHOT);
    for (size_t i = 0; !hosts->daemon->stopping && i < hosts->count; i++) {
        struct ssh_host *host = &hosts->items[i];
        int64_t spent_us = daemon_mono_us() - host->since_us;
        bool is_asked = host->has_error_file && access(host->error_path, F_OK) < 0;
        if (host->stage == WAITING && (spent_us >= host->retry_us || is_asked))
            connect_host(host);
        else if (host->stage == PREPARING && spent_us > PREPARE_US)
            shell_close(host->session);
    }
    return 0;
}

static const struct ssh_host *find(const struct ssh_hosts *hosts, const char *name)
{
    for (size_t i = 0; hosts && i < hosts->count; i++)
        if (strcmp(hosts->items[i].config->name, name) == 0)
            return &hosts->items[i];
    return NULL;
}

bool ssh_hosts_vouch(const struct ssh_hosts *hosts, const struct tls_peer *peer,
                     const char **ret_address)
{
    const struct ssh_host *host = find(hosts, peer->name);

    if (!host || host->stage != RUNNING || strcasecmp(host->key, peer->key) != 0)
        return false;
    *ret_address = host->address && *host->address ? host->address : NULL;
    return true;
}

void ssh_hosts_on_registration(const struct ssh_hosts *hosts, Wafer__Report *report)
{
    const struct ssh_host *host = find(hosts, report->host);

    if (host && host->config->has_same_paths && !host->config->same_paths && report->capabilities)
        capabilities_deny(report->capabilities, CAPABILITY_SAME_PATHS);
}

static bool uses_registry(const char *registry, const void *userdata)
{
    const Wafer__JobSpec *spec = userdata;
    const char *script = spec->program->batch ? spec->program->script : NULL;
    struct image image;

    for (int of_fallback = 0; of_fallback < 2; of_fallback++)
        if (image_parse(image_of_job(spec, of_fallback) ?: "", &image, NULL) == 0 &&
            strcmp(image.registry, registry) == 0)
            return true;
    return script && strstr(script, "--container-image") && strstr(script, registry);
}

static void add_registry_logins(Wafer__StartJob *start, const Wafer__JobSpec *spec)
{
    owned(free) char *config = text_of_file("%s/" IMAGE_CREDENTIALS, getenv("HOME") ?: "");
    char *logins = image_select_logins(config, uses_registry, spec);

    if (!logins)
        return;
    Wafer__OwnerFile *file = message_create(&wafer__owner_file__descriptor);
    file->path = text_copy(IMAGE_CREDENTIALS);
    file->content = (ProtobufCBinaryData){ strlen(logins), (uint8_t *)logins };
    MESSAGE_APPEND(start, owner_files, file);
}

void ssh_hosts_adapt(const struct ssh_hosts *hosts, const char *name, Wafer__StartJob *start)
{
    const struct ssh_host *host = find(hosts, name);

    /* A job of root must not run under the owner's account. */
    if (!host || !start->has_uid || start->uid != geteuid())
        return;
    start->uid = host->uid;
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, start->spec.len, start->spec.data);
    if (spec && spec->program) {
        owner_files_add(start, spec->program, false);
        add_registry_logins(start, spec);
    }
    wafer__job_spec__free_unpacked(spec, NULL);
}

int ssh_hosts_new(struct daemon *daemon, const uint8_t seed[static TLS_SEED_BYTES],
                  struct ssh_hosts **ret, struct diag *diag)
{
    const Wafer__Site *site = daemon->settings->site;

    if (!site->n_ssh_hosts)
        return 0;
    struct ssh_hosts *hosts = NEW(struct ssh_hosts);
    hosts->daemon = daemon;
    hosts->items = memory_new(site->n_ssh_hosts * sizeof(*hosts->items));
    tls_public_key(seed, hosts->controller_key);
    for (; hosts->count < site->n_ssh_hosts; hosts->count++) {
        const Wafer__SshHost *config = site->ssh_hosts[hosts->count];
        owned(free) char *purpose = text_format("ssh-host-%s", config->name);
        struct ssh_host *host = &hosts->items[hosts->count];
        *host = (struct ssh_host){
            .all = hosts,
            .config = MESSAGE_COPY(config),
            .session = shell_new(daemon->event, SESSION_US),
            .copier = shell_new(daemon->event, COPY_US),
            .error_path = text_format(SSH_ERROR_FORMAT, site->state_dir, config->name),
        };
        tls_derive_key(seed, purpose, host->private_key, host->key);
    }
    int r = sd_event_add_time_relative(daemon->event, &hosts->timer, CLOCK_MONOTONIC, 0, 1000,
                                       on_tick, hosts);
    *ret = r < 0 ? ssh_hosts_free(hosts) : hosts;
    return r < 0 ? diag_fail(diag, r, "cannot set a timer: %s", strerror(-r)) : 0;
}

struct ssh_hosts *ssh_hosts_free(struct ssh_hosts *hosts)
{
    if (!hosts)
        return NULL;
    for (struct ssh_host *host = hosts->items; host < hosts->items + hosts->count; host++) {
        shell_free(host->session);
        shell_free(host->copier);
        unlink(host->error_path);
        wafer__ssh_host__free_unpacked(host->config, NULL);
        free(host->agent_dir);
        free(host->address);
        free(host->error_path);
    }
    sd_event_source_disable_unref(hosts->timer);
    free(hosts->items);
    free(hosts);
    return NULL;
}
