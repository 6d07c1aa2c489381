/* down — stops the personal controller, or removes one of its hosts, after the running jobs have
 * saved. The jobs of Slurm pools may keep running. */
#include <ctype.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>

#include "base/duration.h"
#include "base/hint.h"
#include "cli/client/jobs/targets.h"
#include "cli/client/listing.h"
#include "cli/cmd/site/left_files.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/personal/controller.h"
#include "cli/personal/kept_jobs.h"
#include "cli/personal/moved_home.h"
#include "cli/personal/siblings.h"
#include "cli/personal/site_file.h"
#include "cli/personal/status.h"
#include "cli/personal/workstation.h"
#include "cli/spec/private_env_cleanup.h"
#include "cli/view/output.h"
#include "model/job/job.h"
#include "model/message.h"

#define POLL_US     (SECOND_US / 10)
#define ABSENT_US   (5 * SECOND_US) /* an agent that is alive reconnects every second */
#define REMINDER_US (30 * SECOND_US)
#define STOP_US     HOUR_US

/* Which jobs are stopped. */
struct scope {
    const Wafer__Site *site;
    const Wafer__SshHost *host; /* NULL: all hosts */
    bool keeps_slurm_jobs;
};

/* The jobs that `wafer down` would stop: those in a struct scope that have allocated systems. */
struct running {
    Wafer__Response *jobs, *systems;
    size_t count, absent; /* `absent` of them are on a host that has no agent */
    size_t in_slurm;
};

static void running_done(struct running *running)
{
    response_free(TAKE(running->jobs));
    response_free(TAKE(running->systems));
}
static void running_donep(struct running *running)
{
    running_done(running);
}

static int list_jobs(struct connection *connection, Wafer__Response **ret)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ListRequest body = WAFER__LIST_REQUEST__INIT;
    Wafer__Job__State states[JOB_STATES];

    for (Wafer__Job__State state = 0; state < JOB_STATES; state++)
        if (job_state_has_systems(state))
            states[body.n_states++] = state;
    body.states = states;
    SET(&body, all_users, true);
    request.body_case = WAFER__REQUEST__BODY_LIST;
    request.list = &body;
    return connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_JOBS), ret);
}

/* The job's first system, or NULL if the list does not have it. */
static const Wafer__System *system_of(const struct running *running, const Wafer__Job *job)
{
    const Wafer__SystemList *list = running->systems->systems;

    for (size_t i = 0; job->systems && job->systems->n_allocated && i < list->n_items; i++)
        if (strcmp(list->items[i]->name, job->systems->allocated[0]) == 0)
            return list->items[i];
    return NULL;
}

static bool is_absent(const struct running *running, const Wafer__Job *job)
{
    const Wafer__System *system = system_of(running, job);

    return system && (!system_is_connected(system) ||
                      (system->awaits_login && job->state == WAFER__JOB__STATE__STOPPING));
}

/* Moves the jobs that `scope` selects to the first `ret->count` entries of `ret->jobs`. */
static int list_running(struct connection *connection, const struct scope *scope,
                        struct running *ret)
{
    int exit = list_jobs(connection, &ret->jobs);

    if (exit || (exit = connection_systems(connection, &ret->systems)))
        return exit;
    Wafer__Job **jobs = ret->jobs->jobs->items;
    for (size_t i = 0; i < ret->jobs->jobs->n_items; i++) {
        Wafer__Job *job = jobs[i];
        const Wafer__System *system = system_of(ret, job);
        bool is_elsewhere =
            scope->host && (!system || strcmp(system->host, scope->host->name) != 0);
        bool is_in_slurm = site_has_slurm_pool(scope->site, job->queue);
        if (is_elsewhere || (is_in_slurm && scope->keeps_slurm_jobs))
            continue;
        ret->in_slurm += is_in_slurm;
        jobs[i] = jobs[ret->count];
        jobs[ret->count++] = job;
        ret->absent += is_absent(ret, job);
    }
    return 0;
}

static int decline(const struct command *command)
{
    return message_fail(command, EXIT_INTERRUPTED, "nothing was changed");
}

/* Ask whether to continue. The answer "k" has the effect of --keep-slurm-jobs. */
static bool ask_with_offer(const char *what, size_t in_slurm, struct scope *scope)
{
    char answer[16];

    fprintf(stderr, "wafer: down %s. Continue, or keep the %zu in Slurm running (k)? [y/k/N] ",
            what, in_slurm);
    int letter = fgets(answer, sizeof(answer), stdin) ? tolower((unsigned char)answer[0]) : 'n';
    scope->keeps_slurm_jobs = letter == 'k';
    return letter == 'y' || letter == 'k';
}

static int confirm(const struct command *command, struct connection *connection,
                   struct scope *scope)
{
    owned(running_done) struct running running = { .count = 0 };
    int exit = list_running(connection, scope, &running);

    if (exit || !running.count || command_has(command, FLAG_YES))
        return exit;
    /* The refusal below recommends --yes, after which the host would be gone. */
    if (scope->host && !targets_may_ask(command) &&
        (exit = left_files_warn(command, connection, scope->host, true, &(size_t){ 0 })))
        return exit;
    owned(free) char *what = text_format(
        "stops %zu running job%s, to resume %s", running.count, running.count == 1 ? "" : "s",
        scope->host ? "on another host" : "at the next 'wafer up'");
    if (!targets_may_ask(command))
        return message_fail(
            command, EXIT_USAGE, "this %s" HINT "add --yes to confirm%s", what,
            running.in_slurm ? ", or --keep-slurm-jobs to leave those in Slurm running" : "");
    owned(free) char *question = text_format("%s. Continue", what);
    bool agrees = running.in_slurm ? ask_with_offer(what, running.in_slurm, scope)
                                   : targets_ask(command, question);
    return agrees ? 0 : decline(command);
}

/* A user at a terminal may prefer to keep the controller for the jobs that need it. */
static int confirm_kept(const struct command *command, struct connection *connection)
{
    bool asks = targets_may_ask(command) && !command_has(command, FLAG_YES);
    size_t count = 0;
    int exit = kept_jobs_warn(command, connection, &count);

    if (exit || !count || !asks)
        return exit;
    return targets_ask(command, "leaves these jobs without the controller. Continue")
               ? 0
               : decline(command);
}

static void on_interrupt(int number)
{
}

/* Call it after the jobs have stopped, because their last saves may have no backup either. */
static int confirm_left_files(const struct command *command, struct connection *connection,
                              const Wafer__SshHost *host)
{
    bool asks = !command_has(command, FLAG_YES);
    struct sigaction previous;
    size_t count = 0;
    int exit = left_files_warn(command, connection, host, asks, &count);

    if (exit || !count || !asks)
        return exit;
    if (!targets_may_ask(command))
        return message_fail(command, EXIT_USAGE,
                            "this leaves these files on host %s" HINT "add --yes to confirm",
                            host->name);
    /* Ctrl-C counts as no, so that the queues start again. `ckpt store` needs them. */
    sigaction(SIGINT, &(struct sigaction){ .sa_handler = on_interrupt }, &previous);
    bool agrees = targets_ask(command, "leaves these files on the host. Remove it");
    sigaction(SIGINT, &previous, NULL);
    return agrees ? 0
                  : message_fail(command, EXIT_INTERRUPTED, "host %s was not removed", host->name);
}

static int requeue(const struct command *command, struct connection *connection,
                   const Wafer__Job *job)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__RequeueRequest body = WAFER__REQUEUE_REQUEST__INIT;
    Wafer__Target target = target_of_job(job);

    body.target = &target;
    body.reason = (char *)DOWN_REASON;
    request.body_case = WAFER__REQUEST__BODY_REQUEUE;
    request.requeue = &body;
    int exit = connection_send(connection, &request);
    if (exit || (exit = connection_answer(connection, &response)))
        return exit;
    if (response->body_case == WAFER__RESPONSE__BODY_ERROR &&
        strcmp(response->error->code, "E_ENDED") != 0)
        return message_refused(command, response->error);
    return 0;
}

/* Without its agent, nobody can stop a job, or knows that it has stopped. */
static int leave_absent(const struct command *command, const struct running *running,
                        const char *host)
{
    if (host)
        return message_fail(command, EXIT_BUSY,
                            "host %s is not connected, and may still run %zu job%s" HINT
                            "try again when they have moved, after about 5 minutes; if the host "
                            "is off, first run 'wafer system rm --dead --hosts %s'",
                            host, running->count, running->count == 1 ? "" : "s", host);
    for (size_t i = 0; i < running->count; i++) {
        const Wafer__Job *job = running->jobs->jobs->items[i];
        const Wafer__System *system = system_of(running, job);
        const char *why = system->awaits_login ? "the login node is out of reach" : system->reason;
        message_note(command, "warning: job %" PRIu64 " was not stopped, and may still run: %s",
                     job->id, why ? why : "its host is not connected");
    }
    return 0;
}

static int requeue_all(const struct command *command, struct connection *connection,
                       const struct running *running)
{
    int exit = 0;

    for (size_t i = 0; !exit && i < running->count; i++) {
        const Wafer__Job *job = running->jobs->jobs->items[i];
        if (job->state != WAFER__JOB__STATE__STOPPING && !is_absent(running, job))
            exit = requeue(command, connection, job);
    }
    return exit;
}

static int stop_jobs(const struct command *command, struct connection *connection,
                     const struct scope *scope)
{
    int64_t began_us = connection_now_us(), remind_us = began_us;

    for (;; connection_pause(connection, POLL_US)) {
        owned(running_done) struct running running = { .count = 0 };
        int64_t now_us = connection_now_us();
        int exit = list_running(connection, scope, &running);
        if (exit || !running.count || (exit = requeue_all(command, connection, &running)))
            return exit;
        if (running.absent == running.count && now_us - began_us > ABSENT_US)
            return leave_absent(command, &running, scope->host ? scope->host->name : NULL);
        uint64_t first = running.jobs->jobs->items[0]->id;
        if (now_us - began_us > (command->timeout_us ? command->timeout_us : STOP_US))
            return message_fail(command, EXIT_BUSY,
                                "job %" PRIu64
                                " has not stopped, so the controller keeps running" HINT
                                "see 'wafer explain %" PRIu64 "'",
                                first, first);
        if (now_us < remind_us)
            continue;
        remind_us = now_us + REMINDER_US;
        owned(free) char *others =
            running.count > 1 ? text_format(" and %zu more", running.count - 1) : text_copy("");
        message_note(command, "waiting for job %" PRIu64 "%s to save and stop", first, others);
    }
}

/* Stop the queues, and the jobs that `scope` selects. After a failure, the queues start again. */
static int drain(const struct command *command, struct scope *scope, int64_t *ret_unfinished)
{
    owned(connection_close) struct connection *connection = NULL;
    int exit = connection_open(command, &connection);

    if (!exit)
        exit = confirm(command, connection, scope);
    if (!exit && scope->keeps_slurm_jobs)
        exit = confirm_kept(command, connection);
    if (!exit)
        exit = controller_stop_queues(connection, scope->keeps_slurm_jobs ? scope->site : NULL);
    if (exit)
        return exit;
    private_env_clean(command, connection);
    exit = stop_jobs(command, connection, scope);
    if (!exit && scope->host)
        exit = confirm_left_files(command, connection, scope->host);
    if (exit && !connection_is_broken(connection))
        controller_start_queues(connection);
    return exit ? exit : controller_count_jobs(connection, ret_unfinished);
}

/* The host may have had all systems of a pool, whose jobs then have nowhere to resume. */
static void warn_of_pools(const struct command *command, const Wafer__Site *site)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(status_done) struct status status = { NULL, NULL };

    if (!connection_open(command, &connection) &&
        !status_await(command, site, NULL, connection, &status))
        status_warn(command, site, &status);
}

static int remove_host(const struct command *command, const struct personal *personal,
                       Wafer__Site *site)
{
    Wafer__SshHost *host = NULL;
    int64_t unfinished;
    int exit = workstation_find(command, site, command->values[FLAG_REMOVE_HOST], &host);

    if (exit || (exit = drain(command, &(struct scope){ site, .host = host }, &unfinished)) ||
        (exit = workstation_remove(command, personal, site, host)))
        return exit;
    if (!command_has(command, FLAG_QUIET))
        output_line(command, "%s", "the host was removed; the controller keeps running");
    warn_of_pools(command, site);
    return 0;
}

/* Whether the controller refuses every request, because its disk has no room for any record. */
static bool is_out_of_space(const struct command *command)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = listing_queues_request();

    return !connection_open(command, &connection) && !connection_send(connection, &request) &&
           !connection_answer(connection, &response) &&
           response->body_case == WAFER__RESPONSE__BODY_ERROR &&
           strcmp(response->error->code, "E_FULL") == 0;
}

static int stop_all(const struct command *command, const struct personal *personal,
                    const Wafer__Site *site)
{
    struct scope scope = { site, .keeps_slurm_jobs = command_has(command, FLAG_KEEP_SLURM_JOBS) };
    int64_t unfinished = -1;
    const char *obstacle = controller_obstacle(site);
    int exit = obstacle ? 0 : drain(command, &scope, &unfinished);

    if (obstacle)
        message_note(command,
                     "warning: the controller %s, so its jobs cannot be stopped; running programs "
                     "continue",
                     obstacle);
    if (exit && is_out_of_space(command)) {
        message_note(command, "warning: the controller's disk is full, so its jobs cannot be "
                              "stopped; running programs continue");
        exit = 0;
    }
    if (exit || (exit = controller_stop(command, site)))
        return exit;
    siblings_record_jobs(personal, unfinished);
    if (!command_has(command, FLAG_QUIET))
        output_line(command, "the controller has stopped%s; 'wafer up' starts it again",
                    scope.keeps_slurm_jobs ? " and has left its jobs in Slurm" : "");
    return 0;
}

int run_down(const struct command *command)
{
    owned(personal_done) struct personal personal = { NULL, NULL, NULL };
    owned(site_free) Wafer__Site *site = NULL;
    owned(fd_close) int lock = -1;
    bool has_host = command_has(command, FLAG_REMOVE_HOST);

    if (has_host && command_has(command, FLAG_KEEP_SLURM_JOBS))
        return message_fail(command, EXIT_USAGE, "--keep-slurm-jobs cannot be used with --host");
    int exit = personal_init(&personal) ? site_file_read(command, &personal, false, &site) : 0;
    if (exit || (site && ((exit = controller_lock(command, &personal, &lock)) ||
                          (exit = moved_home_follow(command, &personal, site)))))
        return exit;
    bool is_running = site && controller_await_restart(command, site);
    if (!is_running && has_host)
        return message_fail(command, EXIT_UNREACHABLE,
                            "--host needs the controller" HINT "run 'wafer up' first");
    if (!is_running) {
        message_note(command, "you have no controller running on this host");
        return 0;
    }
    siblings_keep(command, &personal);
    /* The jobs can be asked to save only through the socket. */
    if (controller_has_lost_socket(site) && (exit = controller_start(command, &personal, site)))
        return exit;
    const struct command own = controller_command(command, site);
    return has_host ? remove_host(&own, &personal, site) : stop_all(&own, &personal, site);
}
