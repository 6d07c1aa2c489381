/* The one attempt of an agent inside a Slurm job: how it stops and ends without the controller.
 *
 * The *outbox* is a directory that the nodes share with the login node. It has:
 *   HOST/    a spool with the log, the checkpoint in place and the end of the attempt on that host
 *   done.N   member N has ended, and has no files that would be lost with its node
 *   left     an agent has exited, so the others cannot complete the last backup
 * After the Slurm job, the controller starts an agent with each spool on the login node. If the job
 * has a run directory, the leader's spool has a FixedResult instead of an end, so that agent makes
 * the last backup.
 *
 * An agent *gives up* if the program cannot start without the controller. It creates a file, which
 * tells the controller and the job's other agents, and exits to free its node. */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/vfs.h>

#include "base/duration.h"
#include "base/later.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "engine/verdict.h"
#include "host/programs_state.h"
#include "io/files.h"
#include "log/log.h"
#include "model/file_index.h"
#include "model/files/originals.h"
#include "model/message.h"
#include "spool/attempt.h"

#define SIGNAL_US SECOND_US /* Slurm signals all processes of a step within this time */
#define RETRY_US  (30 * SECOND_US)
#define EXIT_US   (10 * SECOND_US) /* for the supervisor to clean up */
enum { COPY_BYTES = 256 << 10 };

static struct hosted *only_attempt(const struct programs *programs)
{
    size_t cursor = 0;

    return programs->config->is_temporary ? map_next(&programs->newest, &cursor) : NULL;
}

/* ---- stopping ---- */

/* The controller asks for a stop after three quarters of Slurm's time limit at the earliest, and
 * keeps a quarter of the rest for the upload. */
static int64_t grace_before_limit_us(const struct hosted *attempt)
{
    const struct programs *programs = attempt->programs;
    const ProtobufCBinaryData *packed = &attempt->launch->start->spec;
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, packed->len, packed->data);
    int64_t grace_us = spec ? attempt_grace_us(&(struct attempt){ .spec = spec }) : 0;

    wafer__job_spec__free_unpacked(spec, NULL);
    return min_i64(grace_us, (programs->slurm_stop_us - programs->created_us) / 4);
}

/* After Slurm's signal, the time that is left is unknown. */
static void stop_program(struct hosted *attempt, bool may_save)
{
    Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;
    Wafer__StopJob stop = WAFER__STOP_JOB__INIT;

    stop.job = attempt->launch->start->job;
    stop.fence = attempt->launch->start->fence;
    stop.save = may_save;
    SET(&stop, power_off, !may_save);
    if (attempt->slurm.is_at_limit && !attempt->slurm.is_signalled)
        SET(&stop, grace_us, grace_before_limit_us(attempt));
    stop.cause = WAFER__CAUSE__PREEMPTED;
    order.stop = &stop;
    hosted_send(attempt, &order, NULL);
}

bool programs_on_slurm_signal(struct programs *programs)
{
    struct hosted *attempt = only_attempt(programs);

    if (!attempt)
        return false;
    attempt->slurm.is_signalled = true;
    stop_program(attempt, true);
    return true;
}

void slurm_on_beat(struct programs *programs, const Wafer__Beat *beat)
{
    programs->slurm_stop_us = beat->has_stop_in_us ? later_us(boottime_us(), beat->stop_in_us) : 0;
}

void slurm_judge_end(const struct hosted *attempt, Wafer__AttemptEnd *end)
{
    bool has_signal = attempt->slurm.is_signalled && !attempt->slurm.has_ended_first;

    verdict_review(end, (struct ending){ .has_slurm_signal = has_signal });
    if (attempt->slurm.has_ended_first)
        SET(end, before_slurm_signal, true);
    if (attempt->slurm.is_at_limit)
        SET(end, at_slurm_limit, true);
}

/* ---- the outbox ---- */

static bool is_on_cluster_file_system(const char *path)
{
    enum { LUSTRE = 0x0bd00bd0, GPFS = 0x47504653, CEPH = 0x00c36400 };
    static const uint32_t types[] = { NFS_SUPER_MAGIC, LUSTRE, GPFS, CEPH };
    struct statfs system;

    if (statfs(path, &system) < 0)
        return false;
    for (size_t i = 0; i < ELEMENTS(types); i++)
        if ((uint32_t)system.f_type == types[i])
            return true;
    return false;
}

/* Sites delete these directories after the job, whatever their file system. */
static bool is_temporary(const char *path)
{
    const char *const roots[] = { "/tmp", getenv("TMPDIR"), getenv("SLURM_TMPDIR") };

    for (size_t i = 0; i < ELEMENTS(roots); i++) {
        owned(free) char *root = roots[i] ? realpath(roots[i], NULL) : NULL;
        if (root && path_is_within(path, root))
            return true;
    }
    return false;
}

/* Whether the directory outlasts the Slurm job, and other nodes can read it. */
static bool is_shared(const char *directory, const char *outbox)
{
    owned(free) char *path = realpath(directory, NULL);
    struct stat own, shared;

    if (!path || stat(path, &own) < 0 || stat(outbox, &shared) < 0)
        return false;
    if (is_temporary(path) && !is_temporary(outbox))
        return false;
    return own.st_dev == shared.st_dev || is_on_cluster_file_system(path);
}

static bool needs_node(const struct hosted *attempt)
{
    if (attempt->last)
        return attempt->last->has_kept && !attempt->launch->run_dir &&
               attempt->last->kept == WAFER__RUN_STATUS__KEPT__UNSTORED;
    const Wafer__ProvisionalEnd *end = attempt->slurm.provisional->provisional;

    return end->needs_vault ||
           (end->directory && !is_shared(end->directory, attempt->programs->config->outbox));
}

/* The report of the last checkpoint if its files outlast the Slurm job, or NULL. The caller frees
 * it. Its `host` tells the controller that they do. */
static Wafer__CheckpointReport *shared_checkpoint(const struct hosted *attempt)
{
    const Wafer__RunStatus *status = attempt->slurm.provisional;
    const Wafer__Originals *originals =
        status && status->checkpoint ? status->checkpoint->originals : NULL;

    if (!originals || !is_shared(originals->directory, attempt->programs->config->outbox))
        return NULL;
    Wafer__CheckpointReport *report = MESSAGE_COPY(status->checkpoint);
    free(report->originals->host);
    report->originals->host = text_copy(ANY_SLURM_NODE);
    return report;
}

/* The last status of the attempt if its node is lost now. The caller frees it. */
static Wafer__RunStatus *final_status(const struct hosted *attempt, bool loses_files)
{
    const Wafer__RunStatus *known = attempt->last ? attempt->last : attempt->slurm.provisional;
    Wafer__RunStatus status = *known;
    Wafer__AttemptEnd end = attempt->last ? *known->end : *known->provisional->end;

    verdict_review(&end, (struct ending){ .loses_node = !attempt->last && loses_files });
    slurm_judge_end(attempt, &end);
    status.end = &end;
    status.provisional = NULL;
    status.has_kept = false;
    status.checkpoint = NULL;
    Wafer__RunStatus *copy = MESSAGE_COPY(&status);
    copy->checkpoint = shared_checkpoint(attempt);
    return copy;
}

/* The supervisor's record of the files in the run directory, with the end of `status`. NULL if
 * there is none. The caller frees it. */
static Wafer__RunStatus *result_to_store(const struct hosted *attempt,
                                         const Wafer__RunStatus *status)
{
    owned(fd_close) int state = openat(attempt->directory, "state", O_RDONLY | O_CLOEXEC);
    Wafer__RunStatus *record = spool_read_last(state, &wafer__run_status__descriptor);

    if (!record || !record->result) {
        wafer__run_status__free_unpacked(record, NULL);
        return NULL;
    }
    wafer__attempt_end__free_unpacked(record->result->end, NULL);
    record->result->end = MESSAGE_COPY(status->end);
    SET(record, result_is_synced, true);
    return record;
}

/* The log only grows, so a second call appends what is new. */
static int copy_log(const struct hosted *attempt, const char *directory)
{
    owned(free) char *path = text_format("%s/log", directory);
    owned(free) uint8_t *bytes = memory_new(COPY_BYTES);
    owned(fd_close) int from = openat(attempt->directory, "log", O_RDONLY | O_CLOEXEC);
    owned(fd_close) int to = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ssize_t length;

    if (from < 0 || to < 0 || lseek(from, lseek(to, 0, SEEK_END), SEEK_SET) < 0)
        return -errno;
    while ((length = files_read_up_to(from, bytes, COPY_BYTES)) > 0)
        if (files_write_all(to, bytes, (size_t)length) < 0)
            return -errno;
    return length < 0 || fsync(to) < 0 ? -errno : 0;
}

static int write_record(const char *path, const ProtobufCMessage *record)
{
    owned(free) char *temporary = text_format("%s.new", path);
    owned(fd_close) int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    int r = fd < 0 ? -errno : spool_append(fd, record);

    if (r < 0)
        return r;
    return fsync(fd) < 0 || rename(temporary, path) < 0 ? -errno : 0;
}

/* A courier stores a run directory alone, and needs no secret. */
static int write_launch(const struct hosted *attempt, const char *directory, bool is_alone)
{
    owned(free) char *path = text_format("%s/launch", directory);
    Wafer__RunLaunch launch = *attempt->launch;
    Wafer__StartJob start = *launch.start;

    launch.start = &start;
    launch.has_lock_inode &= !is_alone;
    launch.n_inherited = launch.n_systems = start.n_owner_files = 0;
    start.gang = is_alone ? NULL : start.gang;
    return write_record(path, &launch.base);
}

static char *done_path(const char *outbox, uint32_t member)
{
    return text_format("%s/done.%u", outbox, member);
}

/* The end comes before the log, which may exceed the user's disk quota. */
static int fill_outbox(const struct hosted *attempt, const struct absence *absence)
{
    const Wafer__StartJob *start = attempt->launch->start;
    const char *outbox = attempt->programs->config->outbox;
    owned(free) char *directory =
        text_format("%s/%s/attempts/%s", outbox, absence->host, attempt->name);
    owned(free) char *state = text_format("%s/state", directory);
    owned(free) char *done = done_path(outbox, start->gang ? start->gang->member : 0);

    int r = files_make_parents(AT_FDCWD, state);
    if (r < 0)
        return r;
    bool must_stay = needs_node(attempt);
    Wafer__RunStatus *status = final_status(attempt, must_stay);
    Wafer__RunStatus *result = must_stay ? NULL : result_to_store(attempt, status);
    Wafer__RunStatus with_samples = result ? *result : *status;
    struct curve *curve = samples_of(absence->samples, start->job);
    if (status->samples)
        curve_add_all(curve, status->samples);
    owned(free) Wafer__Samples *samples = curve->count ? curve_samples(curve, start->job) : NULL;
    with_samples.samples = samples;
    r = write_launch(attempt, directory, result != NULL);
    if (r == 0)
        r = write_record(state, &with_samples.base);
    wafer__run_status__free_unpacked(status, NULL);
    wafer__run_status__free_unpacked(result, NULL);
    if (r == 0)
        r = copy_log(attempt, directory);
    if (r == 0 && must_stay)
        log_notice("the job's files are only on this node: waiting for the controller");
    return r < 0 || must_stay ? r : files_replace(AT_FDCWD, done, "", 0, NULL);
}

static void update_outbox(struct hosted *attempt, const struct absence *absence)
{
    const Wafer__RunStatus *known = attempt->last ? attempt->last : attempt->slurm.provisional;

    if (attempt->slurm.written == known || boottime_us() < attempt->slurm.retry_us)
        return;
    int r = fill_outbox(attempt, absence);
    if (r == 0) {
        attempt->slurm.written = known;
        return;
    }
    log_warning("cannot write to %s: %s", attempt->programs->config->outbox, strerror(-r));
    attempt->slurm.retry_us = boottime_us() + RETRY_US;
}

/* ---- leaving ---- */

bool programs_wait_for_slurm(const struct programs *programs)
{
    return programs->config->outbox && only_attempt(programs);
}

static bool all_are_done(const struct hosted *attempt)
{
    const Wafer__Gang *gang = attempt->launch->start->gang;

    for (uint32_t i = 0; i < (gang ? gang->member_count : 1); i++) {
        owned(free) char *path = done_path(attempt->programs->config->outbox, i);
        if (access(path, F_OK) < 0)
            return false;
    }
    return true;
}

static void leave(struct hosted *attempt)
{
    attempt->slurm.exit_us = boottime_us() + EXIT_US;
    attempt->is_reported = true; /* only what the outbox says counts */
    stop_program(attempt, false);
}

/* After Slurm's signal, the rest of the grace time is a chance to store the last save. */
static void leave_if_done(struct hosted *attempt, const struct absence *absence)
{
    owned(free) char *left = text_format("%s/left", attempt->programs->config->outbox);
    bool may_store = attempt->slurm.is_signalled && !attempt->last;

    if (absence->has_outlasted_lease && !may_store && all_are_done(attempt))
        files_replace(AT_FDCWD, left, "", 0, NULL);
    if (access(left, F_OK) < 0)
        return;
    log_notice("the program has ended without the controller: freeing the node");
    leave(attempt);
}

/* The preparation needs the controller for the vault, and for the notes between several nodes.
 * Otherwise it goes on, as the pull of an image does. */
static bool waits_for_controller(const struct hosted *attempt)
{
    int64_t lately_us = boottime_us() - attempt->programs->config->start_wait_us / 2;
    const Wafer__Gang *gang = attempt->launch->start->gang;
    bool reads_vault = !list_is_empty(&attempt->store_tasks) || attempt->slurm.asked_us > lately_us;

    return !attempt->slurm.is_prepared && (reads_vault || (gang && gang->member_count > 1));
}

/* Returns true if this agent, or another one of the job, has given up. `attempt` may be NULL. */
static bool give_up_if_due(const struct programs *programs, const struct hosted *attempt,
                           const struct absence *absence)
{
    const struct programs_config *config = programs->config;
    int64_t silent_us = boottime_us() - max_i64(absence->contact_us, programs->created_us);

    if (!config->start_wait_us || !config->give_up_file || silent_us < config->start_wait_us)
        return false;
    if (attempt && (attempt->last || attempt->has_exited))
        return false;
    if (attempt && !waits_for_controller(attempt) && access(config->give_up_file, F_OK) < 0)
        return false;
    log_notice("the program cannot start without the controller: freeing the node");
    int r = files_make_parents(AT_FDCWD, config->give_up_file);
    if (r == 0)
        r = files_replace(AT_FDCWD, config->give_up_file, "", 0, NULL);
    if (r < 0)
        log_warning("cannot create %s: %s", config->give_up_file, strerror(-r));
    return true;
}

bool programs_slurm_tick(struct programs *programs, const struct absence *absence)
{
    struct hosted *attempt = only_attempt(programs);
    int64_t now_us = boottime_us();

    if (!attempt)
        return give_up_if_due(programs, NULL, absence);
    struct slurm_attempt *slurm = &attempt->slurm;
    if (slurm->exit_us)
        return attempt->last || now_us > slurm->exit_us;
    if (give_up_if_due(programs, attempt, absence)) {
        leave(attempt);
        return false;
    }
    bool is_due = programs->slurm_stop_us && now_us >= programs->slurm_stop_us;
    if (is_due && absence->is_absent && !slurm->is_at_limit) {
        slurm->is_at_limit = true;
        stop_program(attempt, true);
    }
    if (!programs->config->outbox || attempt->launch->start->classified)
        return false;
    if (!slurm->ended_us && (attempt->last || attempt->has_exited))
        slurm->ended_us = now_us;
    if (!slurm->ended_us || (!slurm->is_signalled && now_us - slurm->ended_us < SIGNAL_US))
        return false;
    slurm->has_ended_first |= !slurm->is_signalled;
    if (absence->is_absent && (attempt->last || slurm->provisional))
        update_outbox(attempt, absence);
    if (slurm->written)
        leave_if_done(attempt, absence);
    return false;
}
