#include "host/host.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <systemd/sd-id128.h>
#include <time.h>

#include "async/workers.h"
#include "base/duration.h"
#include "base/later.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/random.h"
#include "engine/lease.h"
#include "engine/report/samples.h"
#include "host/setup/kept_faults.h"
#include "host/logs.h"
#include "host/notices.h"
#include "host/pace.h"
#include "host/programs/programs.h"
#include "host/shards.h"
#include "log/log.h"
#include "model/limits.h"
#include "net/connect.h"
#include "net/hello.h"
#include "net/link.h"
#include "net/unpack.h"
#include "remote/tcp.h"
#include "remote/vault_client.h"
#include "spool/spool.h"
#include "vault/store/direct.h"
#include "vault/vault.h"

enum {
    SHARD_THREADS = 8, /* that sync: they share the file system's commits */
    BACKOFF_FIRST_US = 20 * 1000,
    BACKOFF_MAX_US = 1000 * 1000,
    IDLE_DELAY_US = 25 * 1000,    /* for each host of the site */
    WELCOME_US = 5 * 1000 * 1000, /* a controller that is there answers by then */
    PROGRESS_US = 500 * 1000,     /* between progress messages of a job, real time */
    PROGRESS_MIN_US = 100 * 1000, /* at most ten a second leave, whatever the job does */
    SLURM_TICK_US = 500 * 1000,
    ALONE_LEASE_US = 60 * 1000 * 1000,
};

/* What must not wait for anything comes first; catching up with time comes last. */
enum {
    PRIORITY_LEASE = SD_EVENT_PRIORITY_IMPORTANT,
    PRIORITY_TIME = SD_EVENT_PRIORITY_IDLE,
};

struct host {
    const struct host_config *config;
    sd_event *event;
    char boot_id[SD_ID128_STRING_MAX];
    struct vault *vault;
    struct workers *shard_workers, *log_workers;
    struct vault_client *vault_client; /* of a remote agent, as the next */
    struct workers *dial_workers;
    char *address; /* from which it connects */
    struct logs *logs;
    struct agent *agent;
    struct programs *programs;
    struct agent_effects effects;
    bool is_carrying_out;
    struct map progress_sent; /* by job: when, as struct sent */
    struct notices *notices;
    struct samples samples;

    struct pace pace;

    struct link *link;
    bool registered, welcomed; /* on this link */
    bool announced;            /* READY=1 was said */
    struct link *cut;          /* still open, and nobody listens to it or speaks on it; or NULL */
    int64_t cut_until_us;
    bool ending;
    int connect_error;    /* logged already */
    int64_t backoff_us;
    int64_t idle_delay_us; /* a host without jobs adds this to its back-off */
    struct random random;
    struct lease lease;
    int64_t program_lease_us;

    /* All on CLOCK_BOOTTIME: a machine that slept has not renewed its lease. */
    sd_event_source *on_time, *on_heartbeat, *on_lease, *on_connect, *on_welcome, *on_linger;
    sd_event_source *on_slurm_tick;
};

struct sent {
    int64_t boottime_us;
};

/* --- timers --- */

static void timer_at(sd_event_source *timer, int64_t due_us)
{
    if (due_us == INT64_MAX) {
        sd_event_source_set_enabled(timer, SD_EVENT_OFF);
        return;
    }
    sd_event_source_set_time(timer, due_us < 1 ? 1 : (uint64_t)due_us);
    sd_event_source_set_enabled(timer, SD_EVENT_ONESHOT);
}

static void timer_in(sd_event_source *timer, int64_t span_us)
{
    timer_at(timer, boottime_us() + span_us);
}

static void timer_off(sd_event_source *timer)
{
    timer_at(timer, INT64_MAX);
}

/* --- time --- */

static int64_t take_time(struct host *host)
{
    return pace_take(&host->pace, boottime_us(), agent_next_us(host->agent));
}

static void arm_time(struct host *host)
{
    timer_at(host->on_time, clock_due_us(&host->pace.clock, agent_next_us(host->agent)));
}

static void take_anchor(struct host *host, const Wafer__ClockAnchor *anchor)
{
    Wafer__ClockAnchor own = *anchor;

    if (host->config
            ->remote) /* then it is the cluster time of sending, and we lag by the latency */
        own.boottime_us = boottime_us();
    pace_set(&host->pace, &own, boottime_us());
    agent_set_progress(host->agent, PROGRESS_US * (anchor->speed > 0 ? anchor->speed : 1));
}

static void arm_heartbeat(struct host *host)
{
    timer_in(host->on_heartbeat, lease_heartbeat_us(host->lease.span_us));
}

/* --- the link --- */

/* The handshakes of a large site may take longer than a lease, so the hosts with jobs go first.
 * The delay is generous, because the site may have grown since the welcome. */
static int64_t idle_delay_us(const Wafer__Welcome *welcome)
{
    int64_t all_us = (int64_t)welcome->host_count * IDLE_DELAY_US, most_us = welcome->lease_us / 3;

    return all_us < most_us ? all_us : most_us;
}

/* The delay is random, so that agents which lost the controller together do not return together. */
static void link_schedule(struct host *host)
{
    int64_t extra_us = agent_running(host->agent) ? 0 : host->idle_delay_us;
    uint64_t half_us = (uint64_t)(host->backoff_us + extra_us) / 2;

    timer_in(host->on_connect, (int64_t)(half_us + random_below(&host->random, half_us)));
    host->backoff_us *= 2;
    if (host->backoff_us > BACKOFF_MAX_US)
        host->backoff_us = BACKOFF_MAX_US;
}

/* Forget this link and make another. What was under way on it is said again at registration. */
static void link_drop(struct host *host, const char *why)
{
    int enabled = SD_EVENT_OFF;

    if (host->welcomed)
        log_warning("link to the controller lost: %s", why);
    if (host->vault_client)
        vault_client_interrupt(host->vault_client, false);
    programs_end_tasks(host->programs);
    host->link = link_free(host->link);
    host->registered = host->welcomed = false;
    timer_off(host->on_heartbeat);
    timer_off(host->on_welcome);
    sd_event_source_get_enabled(host->on_linger, &enabled);
    if (host->config->linger_us > 0 && enabled == SD_EVENT_OFF)
        timer_in(host->on_linger, host->config->linger_us);
    link_schedule(host);
}

/* A fault of the network: neither side is told, so each finds out by the silence of the other. */
static void link_cut(struct host *host, int64_t until_us)
{
    int64_t end_us = clock_due_us(&host->pace.clock, until_us);

    if (end_us > host->cut_until_us)
        host->cut_until_us = end_us;
    log_notice("an injected fault disconnected this host from the controller");
    if (host->link)
        host->cut = TAKE(host->link);
    host->registered = host->welcomed = false;
    timer_off(host->on_heartbeat);
    timer_off(host->on_welcome);
    timer_at(host->on_connect, host->cut_until_us);
}

/* Nobody wants more than a few of these; each says all that the one before said. */
static bool progress_is_due(struct host *host, const Wafer__Progress *progress)
{
    struct sent *sent = map_get(&host->progress_sent, progress->job);
    int64_t now_us = boottime_us();

    if (sent && now_us - sent->boottime_us < PROGRESS_MIN_US)
        return false;
    if (!sent) {
        sent = NEW(struct sent);
        map_put(&host->progress_sent, progress->job, sent);
    }
    sent->boottime_us = now_us;
    return true;
}

static void on_attempt_end(struct host *host, const Wafer__AttemptEnd *end)
{
    free(map_remove(&host->progress_sent, end->job));
    logs_end(host->logs, end->job, end->fence->epoch);
}

/* Progress is said again later, and log lines are in the vault: with a controller that lags, they
 * leave the room to what must arrive. */
static bool can_wait(const struct host *host, const Wafer__ToController *message)
{
    return (message->progress || message->log) && host->link &&
           link_queued(host->link) > LIMIT_OUTPUT_BYTES / 2;
}

static void send_message(struct host *host, Wafer__ToController *message);

static void send_delayed_end(void *userdata, Wafer__AttemptEnd *end)
{
    struct host *host = userdata;
    Wafer__ToController message = WAFER__TO_CONTROLLER__INIT;

    message.ended = end;
    if (!host->ending)
        send_message(host, &message);
}

/* A registration must list every attempt, but a heartbeat need not. */
static void omit_delayed_ends(struct host *host, Wafer__Report *report)
{
    size_t count = 0;

    for (size_t i = 0; i < report->n_ended; i++)
        if (!report->registration &&
            logs_delay_end(host->logs, report->ended[i], send_delayed_end, host))
            wafer__attempt_end__free_unpacked(report->ended[i], NULL);
        else
            report->ended[count++] = report->ended[i];
    report->n_ended = count;
}

static void report_vault(const struct host *host, Wafer__Report *report)
{
    owned(free) char *path = text_format("%s/ckpt", host->config->vault);
    struct stat status;

    report->has_vault_inode = stat(path, &status) == 0;
    report->vault_inode = report->has_vault_inode ? status.st_ino : 0;
}

/* Send a message of the agent to the controller, unless it can wait or has to. */
static void send_message(struct host *host, Wafer__ToController *message)
{
    if (can_wait(host, message))
        return;
    if (message->report) {
        omit_delayed_ends(host, message->report);
        if (message->report->registration && !message->report->address)
            message->report->address = text_copy(host->address);
        if (message->report->registration && !host->config->remote)
            report_vault(host, message->report);
        if (host->programs)
            programs_report(host->programs, message->report);
        message->report->has_sent_us = true;
        message->report->sent_us = lease_stamp(&host->lease, boottime_us());
    }
    if (message->progress && !progress_is_due(host, message->progress))
        return;
    if (message->ended) {
        on_attempt_end(host, message->ended);
        if (logs_delay_end(host->logs, message->ended, send_delayed_end, host))
            return;
    }
    notices_message(host->notices, message);
    if (!host->registered)
        return;
    samples_attach(&host->samples, message);
    int r = link_send(host->link, &message->base);
    samples_detach(message);
    if (r == -ENOBUFS)
        link_drop(host, "the controller is not reading, and the send queue is full");
    else if (r < 0 && r != -EPIPE) /* a link that is gone says so itself */
        log_error("a message could not be sent: %s", strerrordesc_np(-r));
}

/* --- the agent --- */

static bool on_shards(void *userdata, const struct shards_answer *answer);

static void carry_out_one(struct host *host, struct agent_effect *effect)
{
    switch (effect->type) {
    case AGENT_SEND: send_message(host, effect->message); break;
    case AGENT_WRITE:
    case AGENT_READ: shards_start(host->shard_workers, host->vault, effect, on_shards, host); break;
    case AGENT_RESTART:
        log_notice("exiting immediately because of an injected fault");
        raise(SIGKILL); /* nothing of it is kept, as after any other kill */
        break;
    case AGENT_CUT_OFF: link_cut(host, effect->until_us); break;
    case AGENT_PROGRAM:
        if (effect->start)
            programs_start(host->programs, effect->start, effect->text, host->pace.clock.speed,
                           take_time(host) - host->pace.ahead_us);
        else
            programs_order(host->programs, effect->job, effect->order);
        if (effect->start && host->config->once) /* for the first record of the attempt */
            timer_in(host->on_slurm_tick, 0);
        break;
    case AGENT_LOG:
        logs_add(host->logs, effect->job, effect->epoch, effect->attempt, effect->offset,
                 effect->text, strlen(effect->text));
        break;
    }
}

/* Call after each input to the agent. Starting a program gives the agent further input, whose
 * effects join the list that is being carried out. */
static void carry_out(struct host *host)
{
    if (host->is_carrying_out)
        return;
    host->is_carrying_out = true;
    for (size_t i = 0; i < host->effects.count; i++)
        carry_out_one(host, &host->effects.items[i]);
    host->is_carrying_out = false;
    agent_effects_clear(&host->effects);
    arm_time(host);
}

static bool on_shards(void *userdata, const struct shards_answer *answer)
{
    struct host *host = userdata;
    bool is_wanted = true;

    if (host->ending)
        return false;
    if (answer->is_write)
        is_wanted = agent_on_written(host->agent, take_time(host), answer->job, answer->term,
                                     answer->epoch, answer->step, answer->error, answer->why,
                                     answer->states, answer->count, &host->effects);
    else
        agent_on_read(host->agent, take_time(host), answer->job, answer->term, answer->epoch,
                      answer->error, answer->why, answer->shards, answer->count, &host->effects);
    carry_out(host);
    return is_wanted;
}

/* --- programs --- */

static bool on_program_found(void *userdata, const Wafer__RunLaunch *launch)
{
    return agent_adopt_program(((struct host *)userdata)->agent, launch);
}

static void on_program_status(void *userdata, uint64_t job, const Wafer__RunStatus *status)
{
    struct host *host = userdata;

    /* The last progress is exempt from the rate limit, and so is one that frees the systems. */
    if (status->end || (status->progress && status->progress->finished))
        free(map_remove(&host->progress_sent, job));
    if (status->samples)
        curve_add_all(samples_of(&host->samples, job), status->samples);
    agent_on_program(host->agent, take_time(host), job, status, &host->effects);
    carry_out(host);
}

static void on_program_checkpoint(void *userdata, const Wafer__CheckpointReport *report)
{
    struct host *host = userdata;

    agent_on_program_checkpoint(host->agent, report, &host->effects);
    carry_out(host);
}

static void on_program_log(void *userdata, Wafer__LogLines *lines)
{
    Wafer__ToController message = WAFER__TO_CONTROLLER__INIT;

    message.log = lines;
    send_message(userdata, &message);
}

static void on_program_code_restored(void *userdata, uint64_t job)
{
    Wafer__ToController message = WAFER__TO_CONTROLLER__INIT;

    message.has_code_is_restored = true;
    message.code_is_restored = job;
    send_message(userdata, &message);
}

static void on_program_kept(void *userdata, Wafer__KeptFiles *question)
{
    Wafer__ToController message = WAFER__TO_CONTROLLER__INIT;

    message.kept = question;
    send_message(userdata, &message);
}

static void on_program_unkillable(void *userdata, uint64_t job)
{
    struct host *host = userdata;

    agent_on_program_unkillable(host->agent, job, &host->effects);
    carry_out(host);
}

static void on_new_gpu(void *userdata)
{
    const struct host *host = userdata;

    log_notice("a GPU has appeared; restarting to offer it");
    sd_event_exit(host->event, HOST_EXIT_NEW_GPU);
}

static bool on_program_task(void *userdata, Wafer__TaskMessage *task)
{
    Wafer__ToController message = WAFER__TO_CONTROLLER__INIT;
    struct host *host = userdata;

    message.task = task;
    return host->registered &&
           (!task->frame || link_queued(host->link) < LIMIT_OUTPUT_BYTES / 4 * 3) &&
           link_send(host->link, &message.base) >= 0;
}

static void start_alone(void *userdata, const Wafer__SlurmOrder *order);

static const struct programs_ops programs_ops = {
    .on_order = start_alone,
    .on_task = on_program_task,
    .on_found = on_program_found,
    .on_status = on_program_status,
    .on_checkpoint = on_program_checkpoint,
    .on_log = on_program_log,
    .on_code_restored = on_program_code_restored,
    .on_kept = on_program_kept,
    .on_unkillable = on_program_unkillable,
    .on_new_gpu = on_new_gpu,
};

/* --- messages --- */

static void announce(struct host *host)
{
    sd_notifyf(0, "%sSTATUS=registered with the controller", host->announced ? "" : "READY=1\n");
    host->announced = true;
}

static void renew_lease(struct host *host, const int64_t *echo_us)
{
    lease_renew(&host->lease, echo_us, boottime_us());
    timer_at(host->on_lease, lease_due_us(&host->lease));
    if (host->lease.runs)
        programs_renew(host->programs, later_us(host->lease.from_us, host->program_lease_us));
}

static void on_welcome(struct host *host, const Wafer__Welcome *welcome)
{
    bool known = host->welcomed;

    host->welcomed = true;
    lease_grant(&host->lease, welcome->lease_us);
    host->program_lease_us =
        welcome->has_program_lease_us ? welcome->program_lease_us : host->lease.span_us;
    renew_lease(host, welcome->has_echo_us ? &welcome->echo_us : NULL);
    host->backoff_us = BACKOFF_FIRST_US;
    if (host->config->remote && welcome->lease_us > 0)
        host->idle_delay_us = idle_delay_us(welcome);
    host->connect_error = 0;
    take_anchor(host, welcome->clock);
    timer_off(host->on_welcome);
    timer_off(host->on_linger);
    arm_heartbeat(host);
    if (!known)
        log_notice("registered with the controller: term %" PRIu64 ", speed %" PRIu32
                   ", lease %" PRId64 " ms; jobs running here: %zu",
                   welcome->term, welcome->clock->speed, welcome->lease_us / 1000,
                   agent_running(host->agent));
    announce(host);
}

static void on_message(struct host *host, const Wafer__ToAgent *message)
{
    if (message->welcome)
        on_welcome(host, message->welcome);
    if (message->task) { /* it may overtake the welcome, which waits for the journal */
        programs_on_task(host->programs, message->task);
        return;
    }
    if (!host->welcomed || !host->lease.runs) /* there is no time yet, or no lease */
        return;
    if (message->clock)
        take_anchor(host, message->clock);
    if (message->beat && host->config->remote) /* the two clocks drift apart */
        pace_adjust(&host->pace, message->beat->time_us, boottime_us());
    if (message->beat) {
        programs_set_time(host->programs, message->beat->time_us);
        renew_lease(host, message->beat->has_echo_us ? &message->beat->echo_us : NULL);
    }
    programs_on_message(host->programs, message);
    notices_order(host->notices, message);
    agent_on_message(host->agent, take_time(host), message, &host->effects);
    carry_out(host);
}

static void on_ready(struct link *link, void *userdata, const Wafer__Hello *peer)
{
    struct host *host = userdata;
    struct diag diag;

    if (link != host->link || !peer)
        return;
    bool is_too_old = hello_check_release(peer, host->config->program, &diag) < 0;
    if (is_too_old)
        log_warning("%s; this host takes no new job until the controller is upgraded", diag.text);
    agent_set_old_controller(host->agent, is_too_old);
    host->registered = true;
    agent_on_link(host->agent, take_time(host), &host->effects);
    carry_out(host);
}

/* Of many tries in a row that fail in the same way the first is worth a line. */
static void connect_failed(struct host *host, int error, const char *why)
{
    if (error != host->connect_error)
        log_warning("cannot register with the controller: %s; trying again", why);
    host->connect_error = error;
}

/* A frame that is not a ToAgent is usually a refusal, which is sent as a client's Response. */
static void on_refusal(struct host *host, const uint8_t *bytes, size_t length, const char *fault)
{
    struct diag diag;
    Wafer__Response *response =
        (Wafer__Response *)net_unpack(&wafer__response__descriptor, bytes, length, &diag);
    bool is_error = response && response->body_case == WAFER__RESPONSE__BODY_ERROR;

    if (is_error && host->config->once) {
        log_notice("exiting: %s", response->error->message);
        host->welcomed = false;
        sd_event_exit(host->event, 0);
    } else if (!host->welcomed) {
        connect_failed(host, -EPROTO, is_error ? response->error->message : fault);
        if (is_error)
            sd_notifyf(0, "STATUS=refused: %.*s", (int)strcspn(response->error->message, "\n"),
                       response->error->message);
    }
    if (response)
        wafer__response__free_unpacked(response, NULL);
}

static void on_frame(struct link *link, void *userdata, const uint8_t *bytes, size_t length)
{
    struct host *host = userdata;
    struct diag diag;

    if (link != host->link)
        return;
    ProtobufCMessage *message = net_unpack(&wafer__to_agent__descriptor, bytes, length, &diag);
    if (!message) {
        on_refusal(host, bytes, length, diag.text);
        link_drop(host, diag.text);
        return;
    }
    on_message(host, (Wafer__ToAgent *)message);
    protobuf_c_message_free_unpacked(message, NULL);
}

static void on_closed(struct link *link, void *userdata, int error, const char *why)
{
    struct host *host = userdata;

    if (link != host->link)
        return;
    if (!host->welcomed)
        connect_failed(host, error < 0 ? error : -EPIPE, why);
    link_drop(host, why);
}

/* --- what is due --- */

static int on_time(sd_event_source *source, uint64_t usec, void *userdata)
{
    struct host *host = userdata;

    agent_on_time(host->agent, take_time(host), &host->effects);
    carry_out(host);
    return 0;
}

static int on_heartbeat(sd_event_source *source, uint64_t usec, void *userdata)
{
    struct host *host = userdata;

    int64_t now_us = take_time(host);
    agent_set_speed(host->agent, pace_reached(&host->pace, boottime_us()));
    agent_on_heartbeat(host->agent, now_us, &host->effects);
    arm_heartbeat(host);
    carry_out(host);
    return 0;
}

static int on_lease(sd_event_source *source, uint64_t usec, void *userdata)
{
    struct host *host = userdata;

    size_t before = agent_running(host->agent);

    lease_end(&host->lease);
    agent_on_lease_end(host->agent, take_time(host), &host->effects);
    log_warning("no contact with the controller for %" PRId64
                " ms: the lease ends; jobs stopped: %zu",
                host->lease.span_us / 1000, before - agent_running(host->agent));
    carry_out(host);
    if (host->link)
        link_drop(host, "the controller is not responding");
    return 0;
}

static const struct link_ops ops = { on_ready, on_frame, on_closed, NULL };
static const struct link_limits limits = { .receive_bytes = LIMIT_AGENT_BYTES,
                                           .send_bytes = LIMIT_OUTPUT_BYTES };

static void link_opened(struct host *host, int error, const char *why)
{
    if (error < 0) {
        connect_failed(host, error, why);
        link_schedule(host);
    } else {
        timer_in(host->on_welcome, WELCOME_US);
    }
}

/* Resolving a name and the TLS handshake may block, so they run on a thread. */
struct dial {
    struct task task;
    struct host *host;
    struct tls *tls;
    int error;
    struct diag diag;
};

static void dial_run(struct task *task)
{
    struct dial *dial = CONTAINER_OF(task, struct dial, task);

    dial->error = tls_connect(dial->host->config->remote, TLS_AGENT, &dial->tls, &dial->diag);
}

static void dial_done(struct task *task)
{
    owned(free) struct dial *dial = CONTAINER_OF(task, struct dial, task);
    struct host *host = dial->host;

    if (host->ending || host->link) {
        tls_free(dial->tls);
        return;
    }
    if (dial->error == 0) {
        free(host->address);
        host->address = tcp_own_address(tls_fd(dial->tls));
        dial->error = tls_link_new(host->event, dial->tls, host->config->program, &limits, &ops,
                                   host, &host->link);
    }
    link_opened(host, dial->error, dial->diag.text);
}

static int link_open(struct host *host, struct diag *diag)
{
    int fd;

    int r = connect_unix(host->config->socket, 0, &fd, diag);
    if (r < 0)
        return r;
    r = link_new(host->event, fd, host->config->program, &limits, &ops, host, &host->link);
    if (r < 0)
        return diag_fail(diag, r, "cannot use the connection: %s", strerrordesc_np(-r));
    return 0;
}

static int on_connect(sd_event_source *source, uint64_t usec, void *userdata)
{
    struct host *host = userdata;
    struct diag diag;

    if (host->cut) { /* what was said on it is lost: it is of no use any more */
        host->link = TAKE(host->cut);
        link_drop(host, "disconnected by an injected fault");
        return 0;
    }
    if (host->config->remote) {
        struct dial *dial = NEW(struct dial);
        *dial = (struct dial){ .task = { .run = dial_run, .finish = dial_done }, .host = host };
        workers_add(host->dial_workers, &dial->task);
    } else {
        link_opened(host, link_open(host, &diag), diag.text);
    }
    return 0;
}

static int on_no_welcome(sd_event_source *source, uint64_t usec, void *userdata)
{
    struct host *host = userdata;

    connect_failed(host, -ETIMEDOUT, "it accepted the connection but did not respond");
    link_drop(host, "no response to the registration");
    return 0;
}

static int on_linger(sd_event_source *source, uint64_t usec, void *userdata)
{
    struct host *host = userdata;

    if (programs_wait_for_slurm(host->programs))
        return 0;
    log_notice("the controller has been unreachable for %" PRId64 " s: exiting",
               host->config->linger_us / SECOND_US);
    return sd_event_exit(host->event, 0);
}

/* The lease only lets the supervisor begin: a program with an order continues beyond it. */
static void start_alone(void *userdata, const Wafer__SlurmOrder *order)
{
    struct host *host = userdata;
    Wafer__ClockAnchor anchor = WAFER__CLOCK_ANCHOR__INIT;
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;

    log_notice("the controller is out of reach: starting the program without it");
    anchor.cluster_us = realtime_us() + order->clock_offset_us;
    anchor.speed = 1;
    take_anchor(host, &anchor);
    programs_renew(host->programs, boottime_us() + ALONE_LEASE_US);
    message.start = order->start;
    agent_on_message(host->agent, take_time(host), &message, &host->effects);
    carry_out(host);
}

static int on_slurm_tick(sd_event_source *source, uint64_t usec, void *userdata)
{
    struct host *host = userdata;
    int64_t silent_us = boottime_us() - host->lease.from_us;
    const struct absence absence = {
        .is_absent = !host->welcomed || silent_us / 2 > HEARTBEAT_MOST_US,
        .lease_us = host->program_lease_us,
        .contact_us = host->lease.from_us,
        .host = host->config->agent.host,
        .samples = &host->samples,
    };

    timer_in(source, SLURM_TICK_US);
    return programs_slurm_tick(host->programs, &absence) ? sd_event_exit(host->event, 0) : 0;
}

/* --- life --- */

void host_terminate(struct host *host)
{
    kept_faults_save(host->config->programs->spool, host->agent);
    if (!programs_on_slurm_signal(host->programs))
        sd_event_exit(host->event, 0);
}

bool host_finish_alone(struct host *host)
{
    return programs_finish_alone(host->programs);
}

static int add_timers(struct host *host)
{
    const struct {
        sd_event_source **source;
        sd_event_time_handler_t handler;
        int64_t priority;
    } timers[] = {
        { &host->on_time, on_time, PRIORITY_TIME },
        { &host->on_heartbeat, on_heartbeat, SD_EVENT_PRIORITY_NORMAL },
        { &host->on_lease, on_lease, PRIORITY_LEASE },
        { &host->on_connect, on_connect, SD_EVENT_PRIORITY_NORMAL },
        { &host->on_welcome, on_no_welcome, SD_EVENT_PRIORITY_NORMAL },
        { &host->on_linger, on_linger, SD_EVENT_PRIORITY_NORMAL },
        { &host->on_slurm_tick, on_slurm_tick, SD_EVENT_PRIORITY_NORMAL },
    };

    for (size_t i = 0; i < ELEMENTS(timers); i++) {
        int r = sd_event_add_time(host->event, timers[i].source, CLOCK_BOOTTIME, UINT64_MAX, 1000,
                                  timers[i].handler, host);
        if (r >= 0)
            r = sd_event_source_set_priority(*timers[i].source, timers[i].priority);
        if (r < 0)
            return r;
        timer_off(*timers[i].source);
    }
    return 0;
}

static int add_workers(struct host *host)
{
    int r = workers_new(host->event, 1, SHARD_THREADS, &host->shard_workers, NULL);

    if (r == 0)
        r = workers_new(host->event, 1, 1, &host->log_workers, NULL);
    if (r == 0 && host->config->remote)
        r = workers_new(host->event, 1, 1, &host->dial_workers, NULL);
    if (r == 0)
        r = logs_new(host->event, host->log_workers, host->vault, &host->logs);
    return r;
}

int host_new(sd_event *event, const struct host_config *config, struct host **ret,
             struct diag *diag)
{
    owned(host_free) struct host *host = NEW(struct host);
    struct agent_config agent = config->agent;
    sd_id128_t boot_id;

    host->config = config;
    host->event = sd_event_ref(event);
    host->backoff_us = BACKOFF_FIRST_US;
    if (config->remote) {
        host->vault_client = vault_client_new(config->remote);
        host->vault = vault_client_open(host->vault_client);
    }
    int r = host->vault ? 0 : vault_open(config->vault, &host->vault, diag);
    if (r < 0)
        return r;
    vault_use_direct(host->vault);
    r = sd_id128_randomize(&boot_id);
    if (r == 0)
        r = add_workers(host);
    if (r == 0)
        r = add_timers(host);
    if (r < 0)
        return diag_fail(diag, r, "cannot set up the event loop and its threads: %s",
                         strerrordesc_np(-r));

    random_init(&host->random, boot_id.qwords[0]);
    agent.boot_id = sd_id128_to_string(boot_id, host->boot_id);
    agent.progress_us = PROGRESS_US;
    agent.samples = &host->samples;
    host->agent = agent_new(&agent);
    host->notices = notices_new();
    r = programs_new(event, config->programs, host->vault, &programs_ops, host, &host->programs,
                     diag);
    if (r < 0)
        return r;
    kept_faults_restore(config->programs->spool, host->agent);
    timer_in(host->on_connect, 0);
    if (config->once)
        timer_in(host->on_slurm_tick, SLURM_TICK_US);
    if (config->linger_us > 0)
        timer_in(host->on_linger, config->linger_us);
    *ret = TAKE(host);
    return 0;
}

struct host *host_free(struct host *host)
{
    struct sent *sent;
    size_t cursor = 0;

    if (!host)
        return NULL;
    host->ending = true;
    host->link = link_free(host->link);
    host->cut = link_free(host->cut);
    if (host->vault_client)
        vault_client_interrupt(host->vault_client, true);
    programs_free(host->programs); /* its requeue must not wait for a silent peer's handshake */
    workers_finish(host->dial_workers);
    workers_free(host->dial_workers);
    workers_finish(host->shard_workers);
    workers_free(host->shard_workers);
    workers_finish(host->log_workers);
    workers_free(host->log_workers);
    logs_free(host->logs);
    vault_close(host->vault);
    vault_client_free(host->vault_client);
    agent_effects_clear(&host->effects);
    agent_free(host->agent);
    notices_free(host->notices);
    samples_done(&host->samples);
    while ((sent = map_next(&host->progress_sent, &cursor)))
        free(sent);
    map_done(&host->progress_sent);
    sd_event_source_disable_unref(host->on_time);
    sd_event_source_disable_unref(host->on_heartbeat);
    sd_event_source_disable_unref(host->on_lease);
    sd_event_source_disable_unref(host->on_connect);
    sd_event_source_disable_unref(host->on_welcome);
    sd_event_source_disable_unref(host->on_linger);
    sd_event_source_disable_unref(host->on_slurm_tick);
    sd_event_unref(host->event);
    free(host->address);
    free(host);
    return NULL;
}
