#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "base/duration.h"
#include "base/memory.h"
#include "engine/report/effects.h"
#include "host/programs/state.h"
#include "host/setup/identity.h"
#include "io/files.h"
#include "log/log.h"
#include "model/message.h"
#include "net/channel.h"
#include "spool/processes.h"
#include "vault/reserve.h"

#define TICK_US       100000
#define BURST_US      (3 * SECOND_US)  /* the longest gap between starts in quick succession */
#define DEAF_US       (40 * SECOND_US) /* after a kill order, until the guard takes over */
#define UNKILLABLE_US (60 * SECOND_US)
enum { TRANSFER_THREADS = 8, BACKUP_RESTARTS_MAX = 3 };

static void arm_timer(struct programs *programs)
{
    if (sd_event_source_get_enabled(programs->timer, NULL) > 0)
        return;
    sd_event_source_set_time_relative(programs->timer, TICK_US);
    sd_event_source_set_enabled(programs->timer, SD_EVENT_ONESHOT);
}

/* Takes `launch`. */
static struct hosted *hosted_new(struct programs *programs, Wafer__RunLaunch *launch)
{
    struct hosted *attempt = NEW(struct hosted);
    const Wafer__StartJob *start = launch->start;

    attempt->programs = programs;
    attempt->launch = launch;
    attempt->name = text_format("%" PRIu64 ".%" PRIu64 ".%" PRIu64, start->job, start->fence->term,
                                start->fence->epoch);
    attempt->directory = attempt->log = attempt->channel = -1;
    list_init(&attempt->store_tasks);
    list_push_tail(&programs->attempts, &attempt->link);
    arm_timer(programs);
    return attempt;
}

static void disconnect(struct hosted *attempt)
{
    attempt->source = sd_event_source_disable_unref(attempt->source);
    fd_closep(&attempt->channel);
}

static void hosted_free(struct hosted *attempt)
{
    if (map_get(&attempt->programs->newest, attempt->launch->start->job) == attempt)
        map_remove(&attempt->programs->newest, attempt->launch->start->job);
    list_remove(&attempt->link);
    disconnect(attempt);
    fd_closep(&attempt->directory);
    fd_closep(&attempt->log);
    wafer__run_launch__free_unpacked(attempt->launch, NULL);
    wafer__run_status__free_unpacked(attempt->last, NULL);
    wafer__run_status__free_unpacked(attempt->slurm.provisional, NULL);
    wafer__progress__free_unpacked(attempt->slurm.progress, NULL);
    wafer__last_save__free_unpacked(attempt->slurm.last_save, NULL);
    wafer__checkpoint_ack__free_unpacked(attempt->verdict, NULL);
    free(attempt->name);
    free(attempt);
}

void hosted_send(struct hosted *attempt, const Wafer__RunOrder *order, const int *stream)
{
    if (attempt->channel >= 0)
        channel_send(attempt->channel, &order->base, stream, stream != NULL);
}

static uint64_t all_scratch_bytes(const struct programs *programs)
{
    uint64_t bytes = 0;

    list_foreach (&programs->attempts, link) {
        const struct hosted *attempt = CONTAINER_OF(link, struct hosted, link);
        bytes += attempt->channel >= 0 ? attempt->scratch_bytes : 0;
    }
    return bytes;
}

/* A supervisor cannot read the directories of other users, so the agent passes on their sizes. */
static void share_scratch_use(const struct programs *programs)
{
    uint64_t all_bytes = all_scratch_bytes(programs);

    list_foreach (&programs->attempts, link) {
        struct hosted *attempt = CONTAINER_OF(link, struct hosted, link);
        Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;
        SET(&order, others_scratch_bytes, all_bytes - attempt->scratch_bytes);
        if (order.others_scratch_bytes != attempt->others_scratch_bytes)
            hosted_send(attempt, &order, NULL);
        attempt->others_scratch_bytes = order.others_scratch_bytes;
    }
}

/* ---- the end of an attempt ---- */

/* Takes `status`, which has the end. */
static void set_last(struct hosted *attempt, Wafer__RunStatus *status)
{
    disconnect(attempt);
    attempt->last = status;
    attempt->log_is_dirty = attempt->log >= 0;
    bool is_full = status->full_device && status->full_device == attempt->programs->vault_device;
    bool lacks_room =
        attempt->quota == QUOTA_LACKS_ROOM && status->end->cause == WAFER__CAUSE__FINISHED;
    if (status->end->exit && (is_full || lacks_room))
        SET(status->end->exit, filled_vault_disk, true);
    pause_on_end(attempt);
    leftovers_on_end(attempt);
    code_copies_on_status(attempt, status);
    gpu_use_on_end(attempt);
}

static void end_with(struct hosted *attempt, Wafer__Cause cause, const char *detail)
{
    Wafer__RunStatus status = WAFER__RUN_STATUS__INIT;
    Wafer__AttemptEnd end = launch_end(attempt->launch, cause, detail);

    status.end = &end;
    set_last(attempt, MESSAGE_COPY(&status));
}

/* In a copy of the spool, the lock is free although the guard may still run. */
static bool is_copied_lock(const struct hosted *attempt, int lock)
{
    struct stat status;

    return attempt->launch->has_lock_inode && fstat(lock, &status) == 0 &&
           status.st_ino != attempt->launch->lock_inode;
}

/* After a power failure, a reused file may have the contents of an earlier attempt. */
static bool is_own_end(const struct hosted *attempt, const Wafer__AttemptEnd *end)
{
    const Wafer__StartJob *start = attempt->launch->start;

    return end && end->job == start->job && end->fence->term == start->fence->term &&
           end->fence->epoch == start->fence->epoch;
}

static void connect_supervisor(struct hosted *attempt);

static void note_result_time(void *ret_time_us, ProtobufCMessage *message)
{
    const Wafer__RunStatus *record = (Wafer__RunStatus *)message;

    if (record->result)
        *(int64_t *)ret_time_us = record->result->end->time_us;
    protobuf_c_message_free_unpacked(message, NULL);
}

/* If the program had finished, start a supervisor that repeats only its backup. A reboot resets
 * CLOCK_BOOTTIME, so the attempt's time continues from its record. */
static bool restart_backup(struct hosted *attempt, int state)
{
    Wafer__RunLaunch *launch = attempt->launch;
    bool is_wanted = !attempt->killed_us && !attempt->is_acknowledged;
    int64_t fixed_us = INT64_MIN;
    struct diag diag;

    spool_read(state, &wafer__run_status__descriptor, note_result_time, &fixed_us);
    if (!is_wanted || fixed_us < launch->started_us ||
        launch->backup_restarts >= BACKUP_RESTARTS_MAX)
        return false;
    SET(launch, backup_restarts, launch->backup_restarts + 1);
    launch->boottime_us = boottime_us() - (fixed_us - launch->started_us);
    if (launch_supervisor(attempt, &diag) < 0) {
        log_warning("job %" PRIu64 ": %s", launch->start->job, diag.text);
        return false;
    }
    connect_supervisor(attempt);
    return true;
}

/* The supervisor is gone. Without its record, the attempt has ended only when the guard has
 * released the lock and no process of the job is left. */
static void look_for_end(struct hosted *attempt)
{
    owned(fd_close) int lock = openat(attempt->directory, "launch", O_RDWR | O_CLOEXEC);
    bool is_unguarded = lock >= 0 && flock(lock, LOCK_EX | LOCK_NB) == 0;
    owned(fd_close) int state = openat(attempt->directory, "state", O_RDONLY | O_CLOEXEC);
    Wafer__RunStatus *status = spool_read_last(state, &wafer__run_status__descriptor);
    owned(free) char *mark = text_format(CONTROL_VARIABLE "=%s", attempt->launch->token);

    if (status && is_own_end(attempt, status->end)) {
        set_last(attempt, status);
        return;
    }
    bool has_unit = status && status->cgroup && cgroup_is_populated(status->cgroup);
    bool is_copy = is_copied_lock(attempt, lock);
    wafer__run_status__free_unpacked(status, NULL);
    if (!is_unguarded || has_unit || processes_signal_marked(mark, is_copy ? 0 : SIGKILL) != 0)
        return;
    if (attempt->log_is_busy) /* a restart reopens the log */
        return;
    flock(lock, LOCK_UN);
    if (is_copy || !restart_backup(attempt, state))
        end_with(attempt, WAFER__CAUSE__HOST_RESTARTED,
                 "the job's supervisor is gone: it was killed, or its host restarted");
}

static void enforce_kill(struct hosted *attempt)
{
    const struct programs *programs = attempt->programs;
    int64_t waited_us = boottime_us() - attempt->killed_us;

    if (waited_us > DEAF_US)
        unlinkat(attempt->directory, "launch", 0);
    if (waited_us < UNKILLABLE_US)
        return;
    programs->ops->on_unkillable(programs->userdata, attempt->launch->start->job);
    end_with(attempt, WAFER__CAUSE__SYSTEM_FAILED, "processes of the job cannot be killed");
    hosted_interrupt_transfers(attempt);
}

void hosted_advance(struct hosted *attempt)
{
    struct programs *programs = attempt->programs;

    if (programs->is_closing)
        return;
    /* An attempt that simply runs needs no timer: its supervisor reports. */
    if (attempt->channel < 0 || attempt->killed_us || attempt->log_retry_us)
        arm_timer(programs);
    if (!attempt->last && attempt->channel < 0)
        look_for_end(attempt);
    if (!attempt->last && attempt->killed_us)
        enforce_kill(attempt);
    hosted_ship_log(attempt);
    /* The end waits for the log, so that readers get all of it, unless the vault is failing. */
    bool awaits_log = attempt->log_is_busy || attempt->log_is_unreachable;
    bool has_pending_io = !list_is_empty(&attempt->store_tasks) || awaits_log;
    if (!attempt->last || has_pending_io || slurm_expects_requeue(programs))
        return;
    if (!attempt->is_reported) {
        attempt->is_reported = true;
        if (attempt->log_retry_us)
            hosted_show_log_tail(attempt);
        if (attempt->last->checkpoint) /* from an outbox; see slurm.c */
            hosted_on_report(attempt, attempt->last->checkpoint);
        slurm_judge_end(attempt, attempt->last->end);
        programs->ops->on_status(programs->userdata, attempt->launch->start->job, attempt->last);
    }
    if (!attempt->is_acknowledged || attempt->log_is_dirty)
        return;
    hosted_remove_directory(attempt);
    hosted_free(attempt);
}

static void end_burst(struct programs *programs)
{
    programs->is_in_burst = false;
    spares_remove(programs);
    launcher_stop(&programs->launcher);
}

static int on_tick(sd_event_source *source, uint64_t now_us, void *userdata)
{
    struct programs *programs = userdata;

    list_foreach_safe (&programs->attempts, link)
        hosted_advance(CONTAINER_OF(link, struct hosted, link));
    leftovers_review(programs);
    pause_tick(programs);
    if (boottime_us() - programs->launched_us > BURST_US)
        end_burst(programs);
    if (map_count(&programs->leftovers) || programs->is_in_burst || programs->spool_error)
        arm_timer(programs);
    return 0;
}

/* ---- the supervisor ---- */

static int on_channel(sd_event_source *source, int fd, uint32_t events, void *userdata)
{
    struct hosted *attempt = userdata;
    const struct programs *programs = attempt->programs;
    Wafer__RunStatus *status = NULL;
    int fds[2];
    int r = channel_receive(fd, &wafer__run_status__descriptor, &status, fds, 2);

    attempt->awaits_gpu_check &= r < 0;
    if (r == 0) {
        hosted_follow_room(attempt, status);
        slurm_on_status(attempt, status);
    }
    if (r == 0 && !status->end)
        code_copies_on_status(attempt, status);
    if (r == 0 && status->has_scratch_bytes) {
        attempt->scratch_bytes = status->scratch_bytes >> 20 << 20; /* small jobs cause no orders */
        share_scratch_use(programs);
    }
    if (r == -EPIPE) {
        disconnect(attempt);
    } else if (r == 0 && status->end) {
        set_last(attempt, status);
    } else if (r == 0 && status->provisional && !attempt->slurm.provisional) {
        attempt->slurm.provisional = status;
    } else if (r == 0 && status->store) {
        hosted_serve_store(attempt, TAKE(status->store), fds);
        wafer__run_status__free_unpacked(status, NULL);
    } else if (r == 0) {
        if (attempt->killed_us && status->progress &&
            status->progress->phase == WAFER__JOB__PHASE__CHECKPOINT)
            attempt->killed_us = boottime_us(); /* the processes are gone; it stores their files */
        if (status->progress && status->progress->finished && !attempt->has_finished) {
            attempt->has_finished = true;
            gpu_use_on_exit(attempt);
        }
        attempt->log_is_dirty |= hosted_log_may_have_grown(attempt);
        programs->ops->on_status(programs->userdata, attempt->launch->start->job, status);
        if (status->checkpoint)
            hosted_on_report(attempt, status->checkpoint);
        wafer__run_status__free_unpacked(status, NULL);
    }
    fd_closep(&fds[0]);
    fd_closep(&fds[1]);
    hosted_advance(attempt);
    return 0;
}

static void connect_supervisor(struct hosted *attempt)
{
    owned(free) char *path = hosted_socket_path(attempt);

    attempt->channel = channel_connect(path, SOCK_NONBLOCK);
    if (attempt->channel < 0 || sd_event_add_io(attempt->programs->event, &attempt->source,
                                                attempt->channel, EPOLLIN, on_channel, attempt) < 0)
        disconnect(attempt);
}

void programs_start(struct programs *programs, const Wafer__StartJob *start, const char *pool,
                    int64_t speed, int64_t now_us)
{
    const Wafer__RunStatus started = WAFER__RUN_STATUS__INIT;
    Wafer__RunLaunch *launch = MESSAGE_NEW(Wafer__RunLaunch, run_launch);
    struct hosted *older = map_get(&programs->newest, start->job);
    struct diag diag;

    inbox_claim(programs);
    launch->start = MESSAGE_COPY(start);
    launch->pool = text_copy(pool);
    launch->started_us = now_us;
    SET(launch, others_scratch_bytes, all_scratch_bytes(programs));
    launch->boottime_us = boottime_us();
    programs->is_in_burst |= launch->boottime_us - programs->launched_us < BURST_US;
    programs->launched_us = launch->boottime_us;
    struct hosted *attempt = hosted_new(programs, launch);
    map_put(&programs->newest, start->job, attempt);
    if (older)
        older->is_acknowledged = true;

    if (!programs->config->spool)
        end_with(attempt, WAFER__CAUSE__CONFIG,
                 "this host runs no programs; start its agent with wafersim --spool DIR");
    else if (speed != 1)
        end_with(attempt, WAFER__CAUSE__LAUNCH_REFUSED,
                 "programs run in real time; restart the controller with --speed 1");
    else if (launch_describe(attempt, &diag) < 0 || launch_supervisor(attempt, &diag) < 0)
        end_with(attempt, WAFER__CAUSE__LAUNCH_REFUSED, diag.text);
    if (attempt->last) {
        attempt->last->end->started = false;
    } else {
        connect_supervisor(attempt);
        if (!attempt->awaits_gpu_check) /* otherwise the supervisor's first status says so */
            programs->ops->on_status(programs->userdata, start->job, &started);
    }
    hosted_advance(attempt);
}

void programs_order(struct programs *programs, uint64_t job, const Wafer__RunOrder *order)
{
    struct hosted *attempt = map_get(&programs->newest, job);

    if (!attempt)
        return;
    if (order->stop && order->stop->power_off && !attempt->killed_us) {
        attempt->killed_us = boottime_us();
        arm_timer(programs);
    }
    hosted_send(attempt, order, NULL);
}

static struct hosted *find(struct programs *programs, uint64_t job, const Wafer__Fence *fence)
{
    struct hosted *attempt = job <= INT64_MAX ? map_get(&programs->newest, job) : NULL;
    const Wafer__Fence *own = attempt ? attempt->launch->start->fence : NULL;

    return own && own->term == fence->term && own->epoch == fence->epoch ? attempt : NULL;
}

void programs_on_message(struct programs *programs, const Wafer__ToAgent *message)
{
    const Wafer__CheckpointAck *saved = message->checkpoint_ack;
    const Wafer__JobFence *ended = message->ended_ack;
    struct hosted *attempt = saved   ? find(programs, saved->job, saved->fence)
                             : ended ? find(programs, ended->job, ended->fence)
                                     : NULL;

    slurm_on_message(programs, message);
    if (message->kept) {
        leftovers_on_answer(programs, message->kept);
        code_copies_on_answer(programs, message->kept);
    }
    if (message->signal &&
        (attempt = find(programs, message->signal->job, message->signal->fence))) {
        Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;
        order.signal = message->signal;
        hosted_send(attempt, &order, NULL);
    } else if (message->gang &&
               (attempt = find(programs, message->gang->job, message->gang->fence))) {
        Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;
        order.gang = message->gang;
        hosted_send(attempt, &order, NULL);
    } else if (attempt && saved) {
        hosted_on_ack(attempt, saved);
    } else if (attempt && attempt->is_reported) {
        attempt->is_acknowledged = true;
        hosted_advance(attempt);
    }
}

void programs_set_time(struct programs *programs, int64_t cluster_us)
{
    programs->cluster_us = cluster_us;
    code_copies_review(programs);
}

void programs_renew(struct programs *programs, int64_t deadline_boottime_us)
{
    int r = programs->lease < 0 ? 0 : spool_set_lease(programs->lease, deadline_boottime_us);

    if (r < 0)
        log_write_some(LOG_ERR, NULL, "cannot renew the program lease: %s", strerror(-r));
}

/* ---- after a restart ---- */

/* Tell the engine of an attempt in the spool. One that has finished must not take its systems,
 * which the next job may have. */
static bool announce_found(struct hosted *attempt)
{
    owned(fd_close) int state = openat(attempt->directory, "state", O_RDONLY | O_CLOEXEC);
    Wafer__RunStatus *status = spool_read_last(state, &wafer__run_status__descriptor);
    Wafer__RunLaunch launch = *attempt->launch;
    Wafer__StartJob start = *launch.start;

    attempt->has_finished = launch.backup_restarts || (status && status->finished);
    if (attempt->has_finished || (status && status->end))
        start.n_systems = 0;
    wafer__run_status__free_unpacked(status, NULL);
    launch.start = &start;
    return attempt->programs->ops->on_found(attempt->programs->userdata, &launch);
}

static void adopt(struct programs *programs, const char *name)
{
    owned(fd_close) int directory = openat(programs->directory, name, O_DIRECTORY | O_CLOEXEC);
    owned(fd_close) int fd = openat(directory, "launch", O_RDONLY | O_CLOEXEC);
    Wafer__RunLaunch *launch = spool_read_last(fd, &wafer__run_launch__descriptor);
    Wafer__RunOrder thaw = WAFER__RUN_ORDER__INIT;

    if (!launch) {
        files_remove_tree(programs->directory, name);
        return;
    }
    struct hosted *attempt = hosted_new(programs, launch);
    free(attempt->name); /* a power failure may have left the record in a renamed directory */
    attempt->name = text_copy(name);
    attempt->directory = fd_take(&directory);
    attempt->log = openat(attempt->directory, "log", O_RDONLY | O_CLOEXEC);
    attempt->log_is_dirty = true;
    attempt->log_is_adopted = true;
    if (announce_found(attempt)) {
        map_put(&programs->newest, launch->start->job, attempt);
        hosted_recall_reports(attempt);
        connect_supervisor(attempt);
        thaw.has_freeze = true; /* the engine freezes it again if it has kept a simulated hang */
        hosted_send(attempt, &thaw, NULL);
    } else {
        attempt->is_reported = attempt->is_acknowledged = true; /* only its log is left to store */
    }
    hosted_advance(attempt);
}

static void adopt_all(struct programs *programs)
{
    owned(free) struct dirent **names = NULL;

    /* Of each job the latest attempt comes first. */
    for (int i = scandirat(programs->directory, ".", &names, NULL, versionsort); i-- > 0;) {
        if (names[i]->d_name[0] != '.')
            adopt(programs, names[i]->d_name);
        free(names[i]);
    }
}

int programs_new(sd_event *event, const struct programs_config *config, struct vault *vault,
                 const struct programs_ops *ops, void *userdata, struct programs **ret,
                 struct diag *diag)
{
    owned(programs_free) struct programs *programs = NEW(struct programs);

    *programs = (struct programs){ .config = config,
                                   .ops = ops,
                                   .userdata = userdata,
                                   .event = event,
                                   .vault = vault,
                                   .log_writer = vault_log_writer_new(vault),
                                   .directory = -1,
                                   .kept = -1,
                                   .code = { .directory = -1, .channel = -1, .result = -1 },
                                   .launcher.channel = -1,
                                   .lease = -1 };
    programs->gpu_uses = memory_new((config->system_count + 1) * sizeof(*programs->gpu_uses));
    programs->created_us = boottime_us();
    list_init(&programs->attempts);
    list_init(&programs->spares);
    vault_room(vault, &programs->vault_device, &(uint64_t){ 0 });
    int r = sd_event_add_time_relative(event, &programs->timer, CLOCK_BOOTTIME, TICK_US, 1000,
                                       on_tick, programs);
    if (r >= 0 && config->spool)
        r = workers_new(event, 1, TRANSFER_THREADS, &programs->transfer_workers, NULL);
    if (r >= 0 && config->spool)
        r = workers_new(event, 1, 1, &programs->log_workers, NULL);
    if (r < 0)
        return diag_fail(diag, r, "cannot start the threads for programs: %s", strerror(-r));
    if (!inbox_open(programs))
        return diag_fail(diag, -EALREADY, "the job's attempt has ended or was withdrawn");
    if (config->spool) {
        r = launch_open_spool(programs, diag);
        if (r < 0)
            return r;
        leftovers_load(programs);
        code_copies_load(&programs->code);
        adopt_all(programs);
        monitor_start(programs);
    }
    programs->identity = identity_read(programs->directory);
    *ret = TAKE(programs);
    return 0;
}

struct programs *programs_free(struct programs *programs)
{
    if (!programs)
        return NULL;
    programs->is_closing = true;
    slurm_on_exit(programs);
    programs_end_tasks(programs);
    map_done(&programs->tasks);
    list_foreach (&programs->attempts, link)
        hosted_interrupt_transfers(CONTAINER_OF(link, struct hosted, link));
    workers_finish(programs->transfer_workers);
    workers_free(programs->transfer_workers);
    workers_finish(programs->log_workers);
    workers_free(programs->log_workers);
    list_foreach_safe (&programs->attempts, link)
        hosted_free(CONTAINER_OF(link, struct hosted, link));
    end_burst(programs);
    sd_event_source_disable_unref(programs->timer);
    vault_log_writer_free(programs->log_writer);
    map_done(&programs->newest);
    format_cache_donep(&programs->formats);
    leftovers_done(programs);
    code_copies_done(&programs->code);
    fd_closep(&programs->directory);
    fd_closep(&programs->lease);
    sd_event_source_disable_unref(programs->monitor);
    wafer__host_health__free_unpacked(programs->health, NULL);
    wafer__host_facts__free_unpacked(programs->sample, NULL);
    wafer__slurm_order__free_unpacked(programs->inbox.order, NULL);
    wafer__submitted_jobs__free_unpacked(programs->submitted, NULL);
    free(programs->continued_by);
    free(programs->gpu_uses);
    free(programs->spool_error);
    wafer__host_identity__free_unpacked(programs->identity, NULL);
    free(programs);
    return NULL;
}
