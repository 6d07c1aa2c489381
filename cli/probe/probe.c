#include "cli/probe/probe.h"

#include <assert.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/client/submission.h"
#include "cli/options/message.h"
#include "io/clock.h"
#include "io/system.h"
#include "model/bind/bind.h"
#include "model/job/job.h"
#include "model/message.h"
#include "model/view.h"

#define PATIENCE_US (10 * MINUTE_US) /* without --timeout */
#define POLL_US     (SECOND_US / 10)
#define NOTICE_US   (5 * SECOND_US) /* until a waiting job is mentioned */

enum stage { EXAMINE, RESTORE, STAGES };

struct probe { /* of one pool */
    const Wafer__Queue *queue;
    enum stage stage; /* STAGES: it has ended */
    uint64_t jobs[STAGES];
    bool was_mentioned;
    Wafer__Doctor *findings;
};

struct session {
    const struct command *command;
    struct connection *connection;
    int64_t began_us, deadline_us;
};

/* ---- findings ---- */

/* Takes `text`. */
static void add_finding(struct probe *probe, const char *check, Wafer__Finding__Verdict verdict,
                        const char *remedy, char *text)
{
    Wafer__Finding *finding = message_create(&wafer__finding__descriptor);

    finding->check = text_copy(check);
    finding->verdict = verdict;
    finding->text = text_format("pool %s: %s", probe->queue->name, text);
    finding->remedy = text_copy(remedy);
    MESSAGE_APPEND(probe->findings, items, finding);
    free(text);
}

/* Takes `text`. */
static void give_up(struct probe *probe, const char *remedy, char *text)
{
    add_finding(probe, probe->stage == RESTORE ? "ckpt" : "job", PROBE_FAIL, remedy, text);
    probe->stage = STAGES;
}

static void add_logged_findings(struct probe *probe, const char *log)
{
    while ((log = strstr(log, PROBE_PREFIX))) {
        struct bind_errors errors = { .count = 0 };
        ProtobufCMessage *message;
        log += strlen(PROBE_PREFIX);
        size_t length = strcspn(log, "\n");
        if (bind_yaml(&wafer__finding__descriptor, log, length, length, &message, NULL, &errors) ==
            0) {
            const Wafer__Finding *found = (Wafer__Finding *)message;
            add_finding(probe, found->check, found->verdict, found->remedy, text_copy(found->text));
            protobuf_c_message_free_unpacked(message, NULL);
        }
        bind_errors_done(&errors);
    }
}

/* ---- requests ---- */

/* An error of the controller is returned as a response. */
static int call(struct session *session, Wafer__Request *request, Wafer__Response **ret)
{
    int exit = connection_send(session->connection, request);

    return exit ? exit : connection_answer(session->connection, ret);
}

static Wafer__Target target_of(uint64_t job)
{
    Wafer__Target target = WAFER__TARGET__INIT;

    SET(&target, job, job);
    return target;
}

/* Takes `value`. */
static void add_variable(Wafer__Program *program, const char *name, char *value)
{
    Wafer__KeyValue *variable = message_create(&wafer__key_value__descriptor);

    variable->key = text_copy(name);
    variable->value = value;
    MESSAGE_APPEND(program, env, variable);
}

/* The job starts in /, so that it can also report a missing home or working directory. */
static Wafer__JobSpec *spec_new(const struct session *session, const struct probe *probe)
{
    owned(free) char *rest =
        probe->stage == EXAMINE
            ? text_copy(" && wafer ckpt announce --step 1 \"$WAFER_CKPT_DIR/" PROBE_FILE "\"'}")
            : text_format("'}, resume: {init_from: '%" PRIu64 "'}", probe->jobs[EXAMINE]);
    owned(free) char *text =
        text_format("{apiVersion: wafer/v1, kind: Job, name: doctor-probe, limit: 5m, "
                    "retry: {max: 0}, checkpoint: {on_error: fail}, "
                    "program: {workdir: /, launch: plain, script: 'wafer doctor --probe%s}",
                    rest);
    char *directory = session->command->ssh_host ? NULL : getcwd(NULL, 0);
    struct bind_errors errors = { .count = 0 };
    ProtobufCMessage *message = NULL;

    bind_yaml(&wafer__job_spec__descriptor, text, strlen(text), strlen(text), &message, NULL,
              &errors);
    assert(message);
    Wafer__JobSpec *spec = (Wafer__JobSpec *)message;
    spec->queue = text_copy(probe->queue->name);
    spec->project = text_copy(command_setting(session->command, SETTING_PROJECT)->value);
    add_variable(spec->program, PROBE_STAGE,
                 text_copy(probe->stage == EXAMINE ? "examine" : "restore"));
    add_variable(spec->program, PROBE_GPUS, text_format("%" PRIu32, probe->queue->gpus));
    if (directory)
        add_variable(spec->program, PROBE_DIRECTORY, directory);
    /* A job finds Apptainer in its submitter's PATH. */
    owned(free) char *apptainer =
        directory ? executable_find(getenv("PATH") ?: "", "apptainer") : NULL;
    if (apptainer)
        add_variable(spec->program, "PATH",
                     text_format("/usr/local/bin:/usr/bin:/bin:%s", dirname(apptainer)));
    return spec;
}

static int submit(struct session *session, struct probe *probe)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SubmitRequest body = WAFER__SUBMIT_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_SUBMIT;
    request.submit = &body;
    body.spec = spec_new(session, probe);
    int exit = call(session, &request, &response);
    wafer__job_spec__free_unpacked(body.spec, NULL);
    if (exit)
        return exit;
    if (response->body_case == WAFER__RESPONSE__BODY_JOB) {
        probe->jobs[probe->stage] = response->job->id;
        return 0;
    }
    if (response->body_case != WAFER__RESPONSE__BODY_ERROR)
        return message_fail(session->command, EXIT_PROTOCOL, "the controller returned no job");
    give_up(probe,
            response->error->hint ? response->error->hint
                                  : "run the probe as a user who may submit to this pool",
            text_format("the job was rejected: %s", response->error->message));
    return 0;
}

static int read_log(struct session *session, struct probe *probe, Wafer__Target *target)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__LogsRequest body = WAFER__LOGS_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_LOGS;
    request.logs = &body;
    body.target = target;
    int exit = connection_send(session->connection, &request);
    for (bool more = true; more && !exit;) {
        owned(response_free) Wafer__Response *response = NULL;
        exit = connection_answer(session->connection, &response);
        more = !exit && response->more;
        if (!exit && response->body_case == WAFER__RESPONSE__BODY_LOG)
            buffer_append(&bytes, response->log->text.data, response->log->text.len);
    }
    owned(free) char *log = buffer_text(&bytes);
    add_logged_findings(probe, log);
    return exit;
}

/* Delete the checkpoint and the log of a job that has succeeded. A failed job keeps them. */
static int delete_data(struct session *session, uint64_t job)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__DataDeleteRequest body = WAFER__DATA_DELETE_REQUEST__INIT;
    Wafer__Target target = target_of(job);

    request.body_case = WAFER__REQUEST__BODY_DATA_DELETE;
    request.data_delete = &body;
    body.target = &target;
    body.reason = (char *)"the probe has ended";
    return call(session, &request, &response);
}

/* ---- one pool ---- */

static const char *why_of(const Wafer__Job *job)
{
    const char *detail = job->reason && job->reason->detail ? job->reason->detail : job->detail;

    return detail ? detail : "no reason was given";
}

static void on_failure(struct probe *probe, const Wafer__Job *job)
{
    bool is_storage = job->has_cause && (job->cause == WAFER__CAUSE__CHECKPOINT_UNWRITABLE ||
                                         job->cause == WAFER__CAUSE__CHECKPOINT_UNREADABLE);
    owned(free) char *remedy =
        text_format("%ssee 'wafer explain %" PRIu64 "' and 'wafer logs %" PRIu64 "'",
                    is_storage ? "check the vault with 'wafer doctor' on the controller, and " : "",
                    job->id, job->id);

    give_up(probe, remedy, text_format("job %" PRIu64 " failed: %s", job->id, why_of(job)));
}

static int on_success(struct session *session, struct probe *probe, const Wafer__Job *job)
{
    if (probe->stage++ == EXAMINE)
        return submit(session, probe);
    int exit = delete_data(session, job->id);
    return exit ? exit : delete_data(session, probe->jobs[EXAMINE]);
}

static int keep_waiting(struct session *session, struct probe *probe, const Wafer__Job *job)
{
    Wafer__Target target = target_of(job->id);
    int64_t now_us = connection_now_us();
    const char *why = job->state == WAFER__JOB__STATE__RUNNING ? "it is running" : why_of(job);

    if (now_us >= session->deadline_us) {
        give_up(probe, "try again with a longer --timeout, and see 'wafer system ls'",
                text_format("job %" PRIu64 " did not end in time: %s", job->id, why));
        return submission_cancel(session->command, &target, "the probe timed out");
    }
    if (now_us - session->began_us > NOTICE_US && !probe->was_mentioned &&
        !command_has(session->command, FLAG_QUIET)) {
        probe->was_mentioned = true;
        message_note(session->command, "waiting for job %" PRIu64 " in pool %s: %s", job->id,
                     probe->queue->name, why);
    }
    return 0;
}

static int advance(struct session *session, struct probe *probe)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Target target = target_of(probe->jobs[probe->stage]);

    int exit = connection_show(session->connection, &target, &response);
    if (exit)
        return exit;
    const Wafer__Job *job = response->show->job;
    bool is_held = job->state == WAFER__JOB__STATE__HELD;
    if (!is_held && !job_state_is_terminal(job->state))
        return keep_waiting(session, probe, job);
    if (is_held)
        exit = submission_cancel(session->command, &target, "the probe has failed");
    if (!exit && job->attempt > 0)
        exit = read_log(session, probe, &target);
    if (!exit && job->state == WAFER__JOB__STATE__SUCCEEDED)
        return on_success(session, probe, job);
    on_failure(probe, job);
    return exit;
}

/* A site may list pools that it does not use, so that is a failure only if `is_named`. */
static int begin(struct session *session, struct probe *probe, bool is_named)
{
    const Wafer__Queue *queue = probe->queue;

    probe->findings = message_create(&wafer__doctor__descriptor);
    if (queue->backend_error) {
        give_up(probe, "check the pool's Slurm settings; see waferd.yaml(5)",
                text_copy(queue->backend_error));
    } else if (queue->stopped || queue->systems == queue->down + queue->drained) {
        add_finding(probe, "job", is_named ? PROBE_FAIL : PROBE_WARN,
                    queue->stopped ? "start it with 'wafer queue start'"
                                   : "start an agent for it, and see 'wafer system ls'",
                    text_copy(queue->stopped ? "not probed, because its queue is stopped"
                                             : "not probed, because it has no usable system"));
        probe->stage = STAGES;
    }
    return probe->stage == STAGES ? 0 : submit(session, probe);
}

/* ---- all pools ---- */

static int await_all(struct session *session, struct probe *probes, size_t count)
{
    for (;;) {
        owned(response_free) Wafer__Response *response = NULL;
        bool is_open = false;
        for (size_t i = 0; i < count; i++) {
            int exit = probes[i].stage == STAGES ? 0 : advance(session, &probes[i]);
            if (exit)
                return exit;
            is_open |= probes[i].stage != STAGES;
        }
        if (!is_open)
            return 0;
        enum next next =
            connection_next(session->connection, connection_now_us() + POLL_US, &response);
        if (next == NEXT_INTERRUPTED)
            return EXIT_INTERRUPTED;
        if (next == NEXT_GONE)
            return connection_gone(session->connection);
    }
}

/* Move the probe's findings to `doctor`, and cancel a job that is still active. */
static void collect(const struct session *session, struct probe *probe, Wafer__Doctor *doctor)
{
    if (!probe->findings)
        return;
    if (probe->stage != STAGES && probe->jobs[probe->stage]) {
        Wafer__Target target = target_of(probe->jobs[probe->stage]);
        submission_cancel(session->command, &target, "the probe was interrupted");
    }
    for (size_t i = 0; i < probe->findings->n_items; i++) {
        doctor->healthy &= probe->findings->items[i]->verdict != PROBE_FAIL;
        MESSAGE_APPEND(doctor, items, probe->findings->items[i]);
    }
    probe->findings->n_items = 0;
    wafer__doctor__free_unpacked(probe->findings, NULL);
}

int probe_pools(const struct command *command, const char *pool, Wafer__Doctor **ret)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__QueueListRequest body = WAFER__QUEUE_LIST_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_QUEUE_LIST;
    request.queue_list = &body;
    body.name = (char *)pool;
    int exit = connection_open(command, &connection);
    if (!exit)
        exit = connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_QUEUES), &response);
    if (exit)
        return exit;

    struct session session = { command, connection, connection_now_us(), connection_now_us() };
    size_t count = response->queues->n_items;
    owned(free) struct probe *probes = memory_new((count + 1) * sizeof(*probes));
    session.deadline_us += command->timeout_us ? command->timeout_us : PATIENCE_US;
    connection_catch_interrupt();
    for (size_t i = 0; !exit && i < count; i++) {
        probes[i].queue = response->queues->items[i];
        exit = begin(&session, &probes[i], pool != NULL);
    }
    if (!exit)
        exit = await_all(&session, probes, count);

    Wafer__Doctor *doctor = message_create(&wafer__doctor__descriptor);
    doctor->schema = text_copy("wafer.doctor/v1");
    doctor->generated_at = view_time(realtime_ns() / 1000);
    doctor->healthy = true;
    for (size_t i = 0; i < count; i++)
        collect(&session, &probes[i], doctor);
    if (exit)
        wafer__doctor__free_unpacked(doctor, NULL);
    else
        *ret = doctor;
    return exit;
}
