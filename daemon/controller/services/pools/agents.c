#include "services/pools/agents.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/list.h"
#include "base/memory.h"
#include "log/log.h"
#include "model/job/capability.h"
#include "model/limits.h"
#include "model/message.h"
#include "net/hello.h"
#include "net/link.h"
#include "net/listener.h"
#include "net/unpack.h"
#include "runtime/daemon.h"
#include "services/logs.h"
#include "services/pools/kept_files.h"
#include "services/pools/remote_hosts.h"
#include "services/pools/slurm_pools.h"
#include "services/series.h"
#include "services/task_streams.h"

/* A start for each of its systems, with a job file each: less would cut it off again and again. Of
 * one that does not read nothing comes any more, and then nothing starts there either. */
#define AGENT_OUTPUT_BYTES ((size_t)LIMIT_SYSTEMS * LIMIT_REQUEST_BYTES)
#define BEATS_A_LEASE      4

struct agent_link {
    struct list list_link;
    struct agents *agents;
    struct link *link;
    uint64_t number;
    uid_t uid;
    char *old_release;                 /* NULL unless it is too old for this controller */
    Wafer__Capabilities *capabilities; /* of its registration; or NULL */
    bool is_local;
    struct remote_host *remote; /* NULL: local, or being refused */
    char *host;                 /* once it has registered */
    bool heard_from;            /* since the last beat */
    Wafer__KeptFiles *kept;     /* the jobs that have files on its host; NULL: unknown */
    bool has_sent_us;
    int64_t sent_us; /* of its newest report, by its own clock */
};

struct agents {
    struct daemon *daemon;
    struct listener *listener;
    struct remote_hosts *remote; /* NULL: the site has no remote agents */
    struct slurm_pools *slurm;   /* NULL: the site has no Slurm pool */
    struct list links;
    uint64_t next_number;
    size_t registered;
    int64_t quiet_until_us; /* until then, refused agents are not logged */
    sd_event_source *beat;
};

static void agent_close(struct agent_link *agent)
{
    struct agents *agents = agent->agents;
    struct input input = { .type = INPUT_LINK_CLOSED, .link = agent->number };
    bool was_registered = agent->host != NULL;

    list_remove(&agent->list_link);
    agent->link = link_free(agent->link);
    if (agent->is_local)
        listener_gone(agents->listener, agent->uid, false);
    task_streams_from_agent(agents->daemon, agent->number, NULL);
    slurm_pools_agent_closed(agents->slurm, agent->number);
    remote_host_free(agent->remote);
    if (was_registered) {
        agents->registered--;
        log_notice("host %s: connection lost", agent->host);
    }
    wafer__kept_files__free_unpacked(agent->kept, NULL);
    wafer__capabilities__free_unpacked(agent->capabilities, NULL);
    free(agent->old_release);
    free(agent->host);
    free(agent);
    if (agents->daemon->stopping)
        return;
    daemon_step(agents->daemon, &input);
    if (was_registered && agents->registered == 0)
        daemon_agents_gone(agents->daemon);
}

static void on_ready(struct link *link, void *userdata, const Wafer__Hello *peer)
{
    struct agent_link *agent = userdata;

    if (hello_check_release(peer, DAEMON_PROGRAM, NULL) < 0)
        agent->old_release = text_copy(hello_release(peer));
}

/* An agent that is too old stays connected, so that its programs can finish. */
static void deny_new_jobs(const struct agent_link *agent, Wafer__Report *report)
{
    if (!report->capabilities) {
        report->capabilities = message_create(&wafer__capabilities__descriptor);
        report->capabilities->version = text_copy(agent->old_release);
    }
    capabilities_deny(report->capabilities, CAPABILITY_RELEASE);
    log_warning("host %s gets no new job, because its agent is version %s", report->host,
                agent->old_release);
}

static void on_registration(struct agent_link *agent, Wafer__Report *report)
{
    struct agents *agents = agent->agents;

    if (agent->old_release)
        deny_new_jobs(agent, report);
    wafer__capabilities__free_unpacked(agent->capabilities, NULL);
    agent->capabilities = report->capabilities ? MESSAGE_COPY(report->capabilities) : NULL;
    /* Before the core sees it: its Welcome holds the clock as it runs from now on. */
    daemon_agent_came(agents->daemon, report->time_us);
    log_notice("host %s registered with %zu systems", report->host, report->n_systems);
    if (!agent->host)
        agents->registered++;
    free(agent->host);
    agent->host = text_copy(report->host);
}

static void on_report(struct agent_link *agent, Wafer__Report *report)
{
    agent->has_sent_us = report->has_sent_us;
    agent->sent_us = report->sent_us;
    if (report->registration)
        on_registration(agent, report);
}

/* With a Response, which agents and clients both understand. */
static void refuse(struct agent_link *agent, const char *message, const char *hint)
{
    Wafer__Error error = WAFER__ERROR__INIT;
    Wafer__Response response = WAFER__RESPONSE__INIT;

    error.code = (char *)"E_SOCKET";
    error.exit = EX_CONFIG;
    error.message = (char *)message;
    error.hint = (char *)hint;
    response.body_case = WAFER__RESPONSE__BODY_ERROR;
    response.error = &error;
    link_send(agent->link, &response.base);
    link_close_after_send(agent->link);
}

static void dismiss(struct agent_link *agent)
{
    refuse(agent, "the attempt of this agent has ended", NULL);
}

/* To the core, through the agent's slot if it runs in Slurm. */
static void pass_on(struct agent_link *agent, Wafer__ToController *message)
{
    const struct tls_peer *peer = agent->remote ? remote_host_in_slurm(agent->remote) : NULL;
    struct input input = { .type = INPUT_AGENT,
                           .agent = { .link = agent->number, .message = message } };

    if (!peer)
        daemon_step(agent->agents->daemon, &input);
    else if (!slurm_pools_from_agent(agent->agents->slurm, agent->number, peer, message))
        dismiss(agent);
}

static void track_files(struct agent_link *agent, Wafer__ToController *message)
{
    for (size_t i = 0; agent->is_local && message->report && i < message->report->n_ended; i++)
        kept_files_on_end(agent->agents->daemon, message->report->ended[i]);
    if (agent->is_local && message->ended)
        kept_files_on_end(agent->agents->daemon, message->ended);
    if (message->report) {
        wafer__kept_files__free_unpacked(agent->kept, NULL);
        agent->kept = TAKE(message->report->kept);
    } else if (message->ended && agent->kept) { /* the list may be older than that attempt */
        agent->kept->jobs =
            memory_resize(agent->kept->jobs, agent->kept->n_jobs + 1, sizeof(uint64_t));
        agent->kept->jobs[agent->kept->n_jobs++] = message->ended->job;
    }
}

static void answer_kept(const struct agent_link *agent, const Wafer__KeptFiles *question)
{
    Wafer__ToAgent answer = WAFER__TO_AGENT__INIT;

    answer.kept = kept_files_answer(agent->agents->daemon, question);
    agents_send(agent->agents, agent->number, &answer);
    wafer__kept_files__free_unpacked(answer.kept, NULL);
}

static char *vault_refusal(const struct settings *settings, const Wafer__Report *report)
{
    owned(free) char *path = text_format("%s/ckpt", settings->vault_dir);
    struct stat status;

    if (!report->has_vault_inode || stat(path, &status) < 0 || status.st_ino == report->vault_inode)
        return NULL;
    return text_format("the vault of host %s is not the controller's, %s; correct or remove its "
                       "--vault, and restart the agent",
                       report->host, settings->vault_dir);
}

/* Returns true if the agent was refused and told why. */
static bool refuse_registration(struct agent_link *agent, Wafer__ToController *message)
{
    struct daemon *daemon = agent->agents->daemon;
    const Wafer__Report *report = message->report;

    if (!report || !report->registration || (agent->remote && remote_host_in_slurm(agent->remote)))
        return false;
    owned(free) char *of_vault = agent->is_local ? vault_refusal(daemon->settings, report) : NULL;
    owned(free) char *of_core = of_vault ? NULL : core_registration_refusal(daemon->core, report);
    if (!of_vault && !of_core)
        return false;
    if (daemon_mono_us() >= agent->agents->quiet_until_us) {
        log_warning("an agent was refused: %s", of_vault ? of_vault : of_core);
        agent->agents->quiet_until_us = daemon_mono_us() + MINUTE_US;
    }
    refuse(agent, of_vault ? of_vault : of_core, NULL);
    if (of_core) /* for the event */
        pass_on(agent, message);
    return true;
}

static void on_frame(struct link *link, void *userdata, const uint8_t *bytes, size_t length)
{
    struct agent_link *agent = userdata;
    struct diag diag;
    Wafer__ToController *message =
        (Wafer__ToController *)net_unpack(&wafer__to_controller__descriptor, bytes, length, &diag);

    if (!message) {
        log_error("host %s: closed: %s", agent->host ? agent->host : "(not registered)", diag.text);
        if (agent->host)
            agent_close(agent);
        else
            refuse(agent, "this socket is for agents",
                   "use the client socket, by default waferd.sock in the same directory");
        return;
    }
    message_forget_unknown(&message->base);
    int r = agent->is_local ? 0 : remote_host_receive(agent->remote, message, &diag);
    if (r < 0 || refuse_registration(agent, message)) {
        if (r == -EPERM)
            refuse(agent, diag.text, NULL);
        wafer__to_controller__free_unpacked(message, NULL);
        return;
    }
    agent->heard_from = true;
    track_files(agent, message);
    if (message->report)
        on_report(agent, message->report);
    series_on_agent(agent->agents->daemon->series, agent->host, message);
    if (message->task) {
        task_streams_from_agent(agent->agents->daemon, agent->number, message->task);
    } else if (message->log) {
        if (agent->host)
            logs_on_lines(agent->agents->daemon->logs, message->log);
    } else if (message->kept) {
        answer_kept(agent, message->kept);
    } else {
        pass_on(agent, message);
    }
    wafer__to_controller__free_unpacked(message, NULL);
}

static void on_closed(struct link *link, void *userdata, int error, const char *why)
{
    struct agent_link *agent = userdata;

    if (error < 0)
        log_error("host %s: link closed: %s", agent->host ? agent->host : "(not registered)", why);
    agent_close(agent);
}

static const struct link_ops ops = { .on_ready = on_ready,
                                     .on_frame = on_frame,
                                     .on_closed = on_closed };
static const struct link_limits limits = { .receive_bytes = LIMIT_AGENT_BYTES,
                                           .send_bytes = AGENT_OUTPUT_BYTES };

static void on_remote(void *userdata, struct tls *tls, struct remote_host *host,
                      const char *refusal)
{
    struct agents *agents = userdata;
    struct agent_link *agent = NEW(struct agent_link);

    *agent =
        (struct agent_link){ .agents = agents, .number = agents->next_number++, .remote = host };
    list_push_tail(&agents->links, &agent->list_link);
    if (tls_link_new(agents->daemon->event, tls, DAEMON_PROGRAM, &limits, &ops, agent,
                     &agent->link) < 0)
        agent_close(agent);
    else if (!host)
        refuse(agent, refusal, NULL);
}

static int on_accept(struct listener *listener, void *userdata, int fd, uid_t uid, gid_t gid,
                     pid_t pid)
{
    struct agents *agents = userdata;

    if (uid != 0 && uid != geteuid()) {
        log_error("process %d of uid %u was rejected as an agent: only root and uid %u are allowed",
                  (int)pid, (unsigned)uid, (unsigned)geteuid());
        close(fd);
        return -EACCES;
    }
    struct agent_link *agent = NEW(struct agent_link);
    int r = link_new(agents->daemon->event, fd, DAEMON_PROGRAM, &limits, &ops, agent, &agent->link);
    if (r < 0) {
        free(agent);
        return r;
    }
    agent->agents = agents;
    agent->number = agents->next_number++;
    agent->uid = uid;
    agent->is_local = true;
    list_push_tail(&agents->links, &agent->list_link);
    return 0;
}

static int on_beat(sd_event_source *source, uint64_t usec, void *userdata)
{
    struct agents *agents = userdata;
    Wafer__Beat beat = WAFER__BEAT__INIT;
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;

    beat.time_us = daemon_time_us(agents->daemon);
    message.beat = &beat;
    list_foreach_safe (&agents->links, link) {
        struct agent_link *agent = CONTAINER_OF(link, struct agent_link, list_link);
        if (agent->remote && remote_host_is_outdated(agent->remote)) {
            agent_close(agent);
        } else if (agent->host && agent->heard_from) {
            agent->heard_from = false;
            beat.has_echo_us = agent->has_sent_us;
            beat.echo_us = agent->sent_us;
            slurm_pools_complete_beat(agents->slurm, agent->number, &beat);
            /* Not fitting, the agent does not read: its lease may end. */
            link_send(agent->link, &message.base);
        }
    }
    sd_event_source_set_time_relative(source,
                                      (uint64_t)agents->daemon->settings->lease_us / BEATS_A_LEASE);
    sd_event_source_set_enabled(source, SD_EVENT_ONESHOT);
    return 0;
}

int agents_new(struct daemon *daemon, struct agents **ret, struct diag *diag)
{
    struct agents *agents = NEW(struct agents);

    agents->daemon = daemon;
    agents->next_number = 1;
    list_init(&agents->links);
    int r = listener_new(daemon->event, daemon->settings->agent_socket, 0600, DAEMON_PROGRAM,
                         on_accept, agents, &agents->listener, diag);
    if (r >= 0) {
        r = sd_event_add_time_relative(daemon->event, &agents->beat, CLOCK_MONOTONIC,
                                       (uint64_t)daemon->settings->lease_us / BEATS_A_LEASE, 1000,
                                       on_beat, agents);
        if (r < 0)
            diag_fail(diag, r, "cannot set a timer: %s", strerror(-r));
    }
    if (r >= 0)
        r = slurm_pools_new(daemon, &agents->slurm, diag);
    if (r >= 0 && daemon->settings->site && daemon->settings->site->remote)
        r = remote_hosts_new(daemon, agents->slurm, on_remote, agents, &agents->remote, diag);
    if (r < 0) {
        agents_free(agents);
        return r;
    }
    *ret = agents;
    return 0;
}

bool agents_are_cancelling(const struct agents *agents)
{
    return slurm_pools_are_cancelling(agents->slurm);
}

void agents_stop(struct agents *agents)
{
    list_foreach_safe (&agents->links, link)
        agent_close(CONTAINER_OF(link, struct agent_link, list_link));
    agents->remote = remote_hosts_free(agents->remote);
    agents->slurm = slurm_pools_free(agents->slurm);
    agents->listener = listener_free(agents->listener);
    agents->beat = sd_event_source_disable_unref(agents->beat);
}

struct agents *agents_free(struct agents *agents)
{
    if (!agents)
        return NULL;
    agents_stop(agents);
    free(agents);
    return NULL;
}

static struct agent_link *find(const struct agents *agents, uint64_t number)
{
    list_foreach (&agents->links, link) {
        struct agent_link *agent = CONTAINER_OF(link, struct agent_link, list_link);
        if (agent->number == number)
            return agent;
    }
    return NULL;
}

/* A remote agent does not share our boot clock. It anchors cluster time when the message arrives.
 */
static int send_remote(struct agent_link *agent, const Wafer__ToAgent *message)
{
    remote_host_sent(agent->remote, message);
    if (!message->welcome && !message->clock && !message->start)
        return link_send(agent->link, &message->base);
    Wafer__ToAgent *copy = MESSAGE_COPY(message);
    if (copy->start)
        remote_host_complete_start(agent->remote, copy->start);
    else
        (copy->welcome ? copy->welcome->clock : copy->clock)->cluster_us =
            daemon_time_us(agent->agents->daemon);
    int r = link_send(agent->link, &copy->base);
    wafer__to_agent__free_unpacked(copy, NULL);
    return r;
}

/* End the attempt in the agent's name if the agent cannot run the job. The scheduler avoids such
 * agents, but an agent in Slurm is known only after the job was placed. */
static bool refuse_start(struct agent_link *agent, const Wafer__StartJob *start)
{
    struct daemon *daemon = agent->agents->daemon;
    owned(free) char *why =
        core_agent_refusal(daemon->core, start->job, agent->host, agent->capabilities);
    Wafer__ToController message = WAFER__TO_CONTROLLER__INIT;
    Wafer__AttemptEnd end = WAFER__ATTEMPT_END__INIT;

    if (!why)
        return false;
    end.job = start->job;
    end.fence = start->fence;
    end.time_us = daemon_time_us(daemon);
    end.cause = WAFER__CAUSE__LAUNCH_REFUSED;
    end.detail = why;
    message.ended = &end;
    pass_on(agent, &message);
    return true;
}

void agents_send(struct agents *agents, uint64_t link, const Wafer__ToAgent *message)
{
    struct agent_link *agent = find(agents, link);

    if (link >= SLURM_FIRST_LINK && agents->slurm)
        slurm_pools_from_core(agents->slurm, link, message);
    if (!agent)
        return; /* it is told again when it registers */
    if (message->start && refuse_start(agent, message->start))
        return;
    int r = agent->remote ? send_remote(agent, message) : link_send(agent->link, &message->base);
    if (r == -ENOBUFS || r == -EMSGSIZE) {
        log_error("host %s: closed: it does not read its messages",
                  agent->host ? agent->host : "(not registered)");
        agent_close(agent);
    }
}

void agents_drop(struct agents *agents, uint64_t link)
{
    struct agent_link *agent = find(agents, link);

    if (agent)
        agent_close(agent);
    else if (link >= SLURM_FIRST_LINK && agents->slurm)
        slurm_pools_from_core(agents->slurm, link, NULL);
}

uint64_t agents_link_for_tasks(const struct agents *agents, const char *host)
{
    uint64_t newest = 0;

    list_foreach (&agents->links, link) {
        const struct agent_link *agent = CONTAINER_OF(link, struct agent_link, list_link);
        if (host && agent->host && strcmp(agent->host, host) == 0)
            newest = agent->number;
    }
    return newest;
}

bool agents_send_task(struct agents *agents, uint64_t link, Wafer__TaskMessage *task)
{
    struct agent_link *agent = find(agents, link);
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;

    message.task = task;
    return agent && (!task->frame || link_queued(agent->link) < LIMIT_OUTPUT_BYTES) &&
           link_send(agent->link, &message.base) >= 0;
}

void agents_dismiss(struct agents *agents, uint64_t link)
{
    struct agent_link *agent = find(agents, link);

    if (agent)
        dismiss(agent);
}

bool agents_is_connected(const struct agents *agents, const char *host)
{
    list_foreach (&agents->links, link) {
        const struct agent_link *agent = CONTAINER_OF(link, struct agent_link, list_link);
        if (agent->host && strcmp(agent->host, host) == 0)
            return true;
    }
    return false;
}

bool agents_confirm_removal(const struct agents *agents, const char *host, uint64_t job)
{
    list_foreach (&agents->links, link) {
        const struct agent_link *agent = CONTAINER_OF(link, struct agent_link, list_link);
        if (!agent->host || !agent->kept || strcmp(agent->host, host) != 0)
            continue;
        for (size_t i = 0; i < agent->kept->n_jobs; i++) {
            if (agent->kept->jobs[i] != job)
                continue;
            Wafer__KeptFiles question = WAFER__KEPT_FILES__INIT;
            question.jobs = &job;
            question.n_jobs = 1;
            answer_kept(agent, &question);
            return false;
        }
        return true;
    }
    return false;
}

char *agents_remaining_dir(const struct agents *agents, const char *pool, uint64_t job)
{
    return slurm_pools_remaining_dir(agents->slurm, pool, job);
}

char *agents_kept_dir(const struct agents *agents, uint64_t job)
{
    return slurm_pools_kept_dir(agents->slurm, job);
}

size_t agents_registered(const struct agents *agents)
{
    return agents->registered;
}
