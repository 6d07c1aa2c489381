#include "cli/client/jobs/watch.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/map.h"
#include "base/memory.h"
#include "cli/options/message.h"
#include "cli/text/user.h"
#include "cli/view/jobs/job_text.h"
#include "model/job/job.h"

struct watched {
    Wafer__Target target;
    uint64_t request; /* of its stream */
    bool ended;
    int outcome;
    Wafer__Job *last;
};

struct watching {
    const struct watch *watch;
    struct connection **connection;
    struct warnings *warnings;
    struct watched **jobs;
    size_t count, capacity;
    struct watched *open[WATCH_STREAMS]; /* those whose stream is open */
    size_t open_count, ended_count;
    size_t next; /* of jobs: before it each has been asked for */
    struct map abandoned, abandoned_arrays; /* by ID: the jobs that check_hold() has ended */
    bool stopped;
};

int64_t watch_deadline_us(const struct command *command)
{
    return command->timeout_us ? connection_now_us() + command->timeout_us : -1;
}

static void add_target(struct watching *watching, const Wafer__Target *target)
{
    ARRAY_RESERVE(watching->jobs, watching->count, watching->capacity);
    struct watched *job = watching->jobs[watching->count++] = NEW(struct watched);
    job->target = *target;
}

/* Of an array the controller tells of one element: the first that lives. */
static void add_others(struct watching *watching, const Wafer__Job *job)
{
    for (uint32_t i = 0; i < job->array_size; i++) {
        Wafer__Target target = target_of_element(job, i);
        if (target.job != job->id)
            add_target(watching, &target);
    }
}

static int open_streams(struct watching *watching)
{
    /* One without a stream could be the first to end. */
    if (watching->watch->any && watching->count > WATCH_STREAMS)
        return message_fail(watching->watch->command, EXIT_USAGE, "--any accepts at most %d jobs",
                            WATCH_STREAMS);
    while (watching->next < watching->count && watching->open_count < WATCH_STREAMS) {
        struct watched *job = watching->jobs[watching->next++];
        if (job->ended)
            continue;

        Wafer__Request request = WAFER__REQUEST__INIT;
        Wafer__WatchRequest body = WAFER__WATCH_REQUEST__INIT;
        body.target = &job->target;
        request.body_case = WAFER__REQUEST__BODY_WATCH;
        request.watch = &body;
        int exit = connection_send(*watching->connection, &request);
        if (exit)
            return exit;
        job->request = request.id;
        watching->open[watching->open_count++] = job;
    }
    return 0;
}

static struct watched *find(struct watching *watching, uint64_t request)
{
    for (size_t i = 0; i < watching->open_count; i++)
        if (watching->open[i]->request == request)
            return watching->open[i];
    return NULL;
}

static void end_job(struct watching *watching, struct watched *job, int outcome)
{
    if (job->ended)
        return;
    job->ended = true;
    job->outcome = outcome;
    watching->ended_count++;
}

static void end_stream(struct watching *watching, struct watched *job)
{
    size_t i = 0;

    while (watching->open[i] != job)
        i++;
    watching->open[i] = watching->open[--watching->open_count];
}

static void take_view(struct watching *watching, struct watched *watched, Wafer__Response *response)
{
    const struct watch *watch = watching->watch;
    Wafer__Job *job = response->job;

    response->job = NULL;
    response->body_case = WAFER__RESPONSE__BODY__NOT_SET;
    user_fill(job);
    if (!watched->last) {
        if (watch->whole_arrays && target_is_array(&watched->target, job))
            add_others(watching, job);
        /* This one from now on, whatever comes to be the newest of its name or the first that lives
         * of its array. */
        watched->target = target_of_job(job);
    }
    if (!watch->omits_warnings && warnings_are_due(watching->warnings, job)) {
        if (watch->on_message)
            watch->on_message(watch->userdata);
        warnings_print(watching->warnings, job);
    }
    if (watch->on_job && !watch->on_job(watch->userdata, watched->last, job))
        watching->stopped = true;
    if (watched->last)
        wafer__job__free_unpacked(watched->last, NULL);
    watched->last = job;
}

/* Slurm has no exit codes of its own for a cancelled job or a time limit. srun reports the signal
 * that stopped the tasks, and sbatch --wait exits with 1 after any signal. */
static int slurm_outcome(const char *name, const Wafer__Job *job)
{
    const Wafer__Job__Exit *exit = job->exit;
    bool is_srun = strcmp(name, "srun") == 0;
    bool was_stopped = job->attempt && (job->state == WAFER__JOB__STATE__CANCELLED ||
                                        job->state == WAFER__JOB__STATE__TIMEOUT);

    if (exit && exit->has_signal)
        return is_srun ? 128 + exit->signal : EXIT_FAILURE;
    if (exit && exit->code)
        return exit->code & 0xff;
    return is_srun && was_stopped ? 128 + SIGTERM : EXIT_FAILURE;
}

/* The exit code for a job that has ended, or -1 while it is active. */
static int outcome_of(const struct watch *watch, const Wafer__Job *job)
{
    int outcome = job_state_exit(job->state);

    if (outcome > 0 && watch->command->slurm_name)
        return slurm_outcome(watch->command->slurm_name, job);
    if (job->state != WAFER__JOB__STATE__FAILED || !watch->as_program || !job->exit)
        return outcome;
    if (job->exit->has_signal)
        return 128 + job->exit->signal;
    return job->exit->has_code && job->exit->code ? job->exit->code & 0xff : outcome;
}

bool watch_ends_at_hold(const struct command *command, const Wafer__Job *job)
{
    return job->state == WAFER__JOB__STATE__HELD && job->reason && job->reason->has_needs &&
           (job->reason->path || command_has(command, FLAG_FAIL_ON_HOLD));
}

/* The stream of such a job stays open. */
static void abandon(struct watching *watching, struct watched *job)
{
    end_job(watching, job, EXIT_FAILURE);
    map_put(&watching->abandoned, job->last->id, job);
    if (job->last->has_array_id)
        map_put(&watching->abandoned_arrays, job->last->array_id, job);
}

/* The job cannot start until a job whose wait has been abandoned runs. */
static bool abandon_if_blocked(struct watching *watching, struct watched *watched)
{
    const Wafer__Job *job = watched->ended ? NULL : watched->last;

    for (size_t i = 0; job && job->reason && i < job->n_after; i++) {
        const Wafer__Job__After *after = job->after[i];
        if (after->status != WAFER__JOB__AFTER__STATUS__WAITING ||
            !map_get(after->array ? &watching->abandoned_arrays : &watching->abandoned, after->job))
            continue;
        message_fail(watching->watch->command, EXIT_FAILURE,
                     "job %s depends on job %" PRIu64 ", which cannot start", job_id_text(job).text,
                     after->job);
        abandon(watching, watched);
        return true;
    }
    return false;
}

/* A hold is the outcome of that job and of those that depend on it. The others are still awaited. */
static void check_hold(struct watching *watching, struct watched *watched)
{
    const struct command *command = watching->watch->command;
    const Wafer__Job *job = watched->last;
    bool is_held = watch_ends_at_hold(command, job);

    if (is_held && job->reason->path)
        message_fail(command, EXIT_FAILURE,
                     "job %s is held, because a file that it needs is missing or has changed; "
                     "see 'wafer explain %s'",
                     job_id_text(job).text, job_id_text(job).text);
    else if (is_held)
        message_fail(command, EXIT_FAILURE, "job %s is held: %s", job_id_text(job).text,
                     job->reason->detail ?: "see 'wafer explain'");
    if (is_held)
        abandon(watching, watched);
    for (bool has_spread = is_held || abandon_if_blocked(watching, watched); has_spread;) {
        has_spread = false;
        for (size_t i = 0; i < watching->open_count; i++)
            has_spread |= abandon_if_blocked(watching, watching->open[i]);
    }
}

/* Only a new connection ends the streams of abandoned jobs. They would take the place of other
 * jobs' streams, and their responses would be mistaken for those of later requests. */
static int close_abandoned(struct watching *watching, bool is_over)
{
    bool is_crowded = watching->open_count == WATCH_STREAMS && watching->next < watching->count;
    bool has_abandoned = false;

    for (size_t i = 0; i < watching->open_count; i++)
        has_abandoned |= watching->open[i]->last &&
                         map_get(&watching->abandoned, watching->open[i]->last->id);
    if (!has_abandoned || !(is_over || is_crowded))
        return 0;
    watching->open_count = watching->next = 0;
    *watching->connection = connection_close(*watching->connection);
    return connection_open(watching->watch->command, watching->connection);
}

/* 0, or the exit code that ends the whole watch. */
static int take_response(struct watching *watching, Wafer__Response *response)
{
    const struct command *command = watching->watch->command;
    struct watched *job = find(watching, response->id);

    if (response->body_case == WAFER__RESPONSE__BODY_ERROR) {
        int exit = message_refused(command, response->error);
        if (!job)
            return exit;
        end_stream(watching, job);
        end_job(watching, job, exit);
        return 0;
    }
    if (!job)
        return 0;
    if (response->body_case == WAFER__RESPONSE__BODY_JOB && !job->ended)
        take_view(watching, job, response);
    if (job->last && !job->ended)
        check_hold(watching, job);
    /* The stream may go on for what is still open after the end: a checkpoint to verify. */
    int outcome = job->last ? outcome_of(watching->watch, job->last) : -1;
    if (outcome >= 0)
        end_job(watching, job, outcome);
    if (response->has_more && response->more)
        return 0;
    end_stream(watching, job);
    if (!job->ended)
        end_job(watching, job,
                message_fail(command, EXIT_INTERNAL,
                             "the controller stopped sending updates before the job ended"));
    return 0;
}

static int reopen(struct watching *watching, enum next *ret)
{
    if (watching->watch->on_message)
        watching->watch->on_message(watching->watch->userdata);
    *ret = connection_reopen(watching->connection, watching->watch->deadline_us);
    if (*ret == NEXT_GONE)
        return connection_gone(*watching->connection);
    watching->open_count = watching->next = 0;
    return 0;
}

static const char *still_running(const struct watching *watching)
{
    return watching->count == 1 ? "the job continues" : "the jobs continue";
}

static int watch_to_the_end(struct watching *watching)
{
    const struct watch *watch = watching->watch;

    while (watching->ended_count < (watch->any ? 1 : watching->count) && !watching->stopped) {
        owned(response_free) Wafer__Response *response = NULL;
        int exit = close_abandoned(watching, false);
        if (exit || (exit = open_streams(watching)))
            return exit;

        enum next next = connection_next(*watching->connection, watch->deadline_us, &response);
        if (next == NEXT_GONE)
            exit = reopen(watching, &next);
        else if (next == NEXT_RESPONSE)
            exit = take_response(watching, response);
        if (exit)
            return exit;
        if (next == NEXT_DEADLINE)
            return message_fail(watch->command, EXIT_WAIT_TIMEOUT, "--timeout expired: %s",
                                still_running(watching));
        if (next == NEXT_INTERRUPTED)
            return message_fail(watch->command, EXIT_INTERRUPTED,
                                "interrupted: %s; use 'wafer wait' to wait again",
                                still_running(watching));
    }
    return close_abandoned(watching, true);
}

int watch_jobs(const struct watch *watch, struct connection **connection)
{
    owned(warnings_done) struct warnings own = { .command = watch->command };
    struct watching watching = { .watch = watch,
                                 .connection = connection,
                                 .warnings = watch->warnings ? watch->warnings : &own };

    connection_catch_interrupt();
    for (size_t i = 0; i < watch->targets->count; i++)
        add_target(&watching, &watch->targets->items[i]);
    int exit = watch_to_the_end(&watching);
    for (size_t i = 0; i < watching.count; i++) {
        struct watched *job = watching.jobs[i];
        if (!exit && job->ended)
            exit = job->outcome;
        if (job->last)
            wafer__job__free_unpacked(job->last, NULL);
        free(job);
    }
    free(watching.jobs);
    map_done(&watching.abandoned);
    map_done(&watching.abandoned_arrays);
    return exit;
}

int watch_settle(struct connection *connection, Wafer__Target *target)
{
    owned(response_free) Wafer__Response *response = NULL;

    int exit = connection_show(connection, target, &response);
    if (exit)
        return exit;
    Wafer__Target settled = target_of_job(response->show->job);
    settled.has_attempt = target->has_attempt;
    settled.attempt = target->attempt;
    *target = settled;
    return 0;
}

int watch_outcome(const struct command *command, struct connection **connection,
                  Wafer__Target *target)
{
    struct targets targets = { .items = target, .count = 1 };
    struct watch watch = {
        .command = command, .targets = &targets, .deadline_us = -1, .omits_warnings = true
    };

    return watch_jobs(&watch, connection);
}
