/* wafer-run — runs one attempt of a program, as two processes.
 *
 * The guard, in this file, is root under systemd. It checks the owner, sets up limits and the
 * sandbox, runs the site's hooks, starts the supervisor, and kills whatever is left when the
 * supervisor dies or the lease expires. It opens no path of the user and does not parse the job.
 * The supervisor runs as the owner and does everything else.
 *
 * Without systemd, a launcher may fork the guards, which is cheaper than executing this program. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stddef.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/duration.h"
#include "base/memory.h"
#include "code/code_edits.h"
#include "code/code_store.h"
#include "exec/environment/scratch.h"
#include "exec/isolation/engines.h"
#include "exec/isolation/gpu_test.h"
#include "exec/isolation/gpu_tool.h"
#include "exec/isolation/helpers.h"
#include "exec/isolation/monitor.h"
#include "exec/isolation/owner.h"
#include "exec/isolation/privacy.h"
#include "exec/isolation/redirect.h"
#include "exec/isolation/sandbox.h"
#include "exec/isolation/unit.h"
#include "exec/supervisor/supervisor.h"
#include "io/private_mount.h"
#include "io/system.h"
#include "model/message.h"
#include "model/shape.h"
#include "net/address.h"
#include "net/channel.h"
#include "spool/limits.h"
#include "spool/processes.h"
#include "spool/settings.h"

#define CHECK_US       100000
#define REST_US        (5 * SECOND_US) /* the longest time between two checks */
#define WATCHED_US     (2 * SECOND_US) /* the same under systemd, whose watchdog allows 10 s */
#define LEASE_SLACK_US 2000000         /* lets the supervisor end the attempt itself */
#define UNKILLABLE     "processes of the job cannot be killed"
enum { STOPPED_CHECKS = 30, NO_GROUP = 65534 };

/* If the program had finished, the agent starts another supervisor for its backup. */
static bool has_recorded_outcome(const struct attempt *attempt)
{
    Wafer__RunStatus *last =
        spool_read_last(attempt->spool[SPOOL_STATE], &wafer__run_status__descriptor);
    struct stat launch;
    bool is_wanted = fstat(attempt->spool[SPOOL_LAUNCH], &launch) == 0 && launch.st_nlink > 0;
    bool has_outcome = last && (last->end || (last->finished && is_wanted));

    wafer__run_status__free_unpacked(last, NULL);
    return has_outcome;
}

/* `system` is the one that has failed, or NULL. */
__attribute__((noreturn)) static void end_on(const struct attempt *attempt, Wafer__Cause cause,
                                             const char *detail, const char *system)
{
    Wafer__RunStatus status = WAFER__RUN_STATUS__INIT;
    Wafer__AttemptEnd end = launch_end(attempt->launch, cause, detail);
    Wafer__ProgramExit exit = WAFER__PROGRAM_EXIT__INIT;
    Wafer__ResultState result = WAFER__RESULT_STATE__INIT;

    status.end = &end;
    end.system = (char *)system;
    if (attempt->shared && *attempt->shared->hook_failure.text)
        end.hook_failure = attempt->shared->hook_failure.text;
    if (attempt->is_unstored && geteuid() == attempt->launch->start->uid) {
        SET(&status, kept, scratch_release(attempt, true));
        if (status.kept == WAFER__RUN_STATUS__KEPT__UNSTORED) {
            exit.unstored = result.scratch = scratch_describe_unstored(attempt);
            exit.result = &result;
            end.exit = &exit;
        }
        status.has_kept = !attempt->has_other_directory;
    }
    spool_append(attempt->spool[SPOOL_STATE], &status.base);
    _exit(EX_OK);
}

__attribute__((noreturn)) static void end_with(const struct attempt *attempt, Wafer__Cause cause,
                                               const char *detail)
{
    end_on(attempt, cause, detail, NULL);
}

/* The user database may be unreachable, so the controller can start the job again later. */
__attribute__((noreturn)) static void end_without_account(const struct attempt *attempt,
                                                          const char *detail)
{
    Wafer__RunStatus status = WAFER__RUN_STATUS__INIT;
    Wafer__AttemptEnd end = launch_end(attempt->launch, WAFER__CAUSE__CONFIG, detail);
    Wafer__ProgramExit exit = WAFER__PROGRAM_EXIT__INIT;

    SET(&exit, setback, WAFER__PROGRAM_EXIT__SETBACK__NO_ACCOUNT);
    SET(&exit, not_started, true);
    end.exit = &exit;
    status.end = &end;
    spool_append(attempt->spool[SPOOL_STATE], &status.base);
    _exit(EX_OK);
}

static bool run_hook(const struct attempt *attempt, const char *name, const char *path)
{
    const Wafer__RunLaunch *launch = attempt->launch;
    struct diag diag;

    if (!path || hook_run(path, attempt->settings.hook_timeout_us, launch, 0, launch->n_systems,
                          attempt->user, name, &diag) == 0)
        return true;
    diag_fail(&attempt->shared->hook_failure, -EIO, "the %s %s", name, diag.text);
    return false;
}

static void run_epilog(const struct attempt *attempt)
{
    if (attempt->settings.epilog && attempt->shared->epilog != EPILOG_DONE) {
        unit_lift(attempt);
        run_hook(attempt, "epilog", attempt->settings.epilog);
    }
    attempt->shared->epilog = EPILOG_DONE;
}

/* False if a process has survived SIGKILL, as in a hung GPU driver. It can run no more code, so the
 * job may start elsewhere. Its systems are drained, as after a failed hook. */
static bool clean_up(const struct attempt *attempt)
{
    int64_t deadline_us = boottime_us() + attempt->settings.kill_timeout_us / 2;
    bool are_gone;

    while (!(are_gone = processes_kill_descendants(SECOND_US)) && boottime_us() < deadline_us)
        watchdog_feed();
    run_epilog(attempt);
    if (!are_gone)
        diag_fail(&attempt->shared->hook_failure, -EBUSY,
                  "processes of job %" PRIu64 " cannot be killed; the host may need a reboot",
                  attempt->launch->start->job);
    if (attempt->is_restricted)
        unit_forget(attempt->cgroup);
    return are_gone;
}

__attribute__((noreturn)) static void refuse(const struct attempt *attempt, const char *why)
{
    clean_up(attempt);
    end_with(attempt, WAFER__CAUSE__LAUNCH_REFUSED, why);
}

/* Nothing has run, so the attempt does not count, and the job's files stay as they are. Without a
 * `fault`, another process uses the GPU of system `index`. */
__attribute__((noreturn)) static void leave_gpu(const struct attempt *attempt, int index,
                                                char *fault)
{
    const Wafer__RunLaunch *launch = attempt->launch;
    Wafer__RunStatus status = WAFER__RUN_STATUS__INIT;
    char *detail = fault ? text_format("%s: %s", launch->start->systems[index], fault)
                         : text_format("GPU %" PRIu32 " is in use by another process",
                                       launch->systems[index]->gpu->index);
    Wafer__AttemptEnd end = launch_end(launch, WAFER__CAUSE__LAUNCH_REFUSED, detail);

    end.started = end.has_started_us = false;
    end.system = launch->start->systems[index];
    end.gpu_fault = fault;
    SET(&end, gpu_in_use, true);
    status.end = &end;
    status.full_gpus = &launch->systems[index]->gpu;
    status.n_full_gpus = fault ? 0 : 1;
    spool_append(attempt->spool[SPOOL_STATE], &status.base);
    _exit(EX_OK);
}

/* How long the guard may wait for a signal. The supervisor cannot signal a root guard, so the
 * request for an epilog is polled. */
static struct timespec rest_time(const struct attempt *attempt, bool is_stopped)
{
    int64_t most_us = getenv("WATCHDOG_USEC") ? WATCHED_US : REST_US;
    int64_t us = spool_lease_us(attempt->spool[SPOOL_LEASE]) - boottime_us();

    us = us < most_us - LEASE_SLACK_US ? us + LEASE_SLACK_US : most_us;
    if (us < CHECK_US || is_stopped || attempt->settings.epilog)
        us = CHECK_US;
    return (struct timespec){ us / SECOND_US, us % SECOND_US * 1000 };
}

/* Returns NO_CAUSE if the supervisor ended the attempt itself. */
static Wafer__Cause watch(const struct attempt *attempt, pid_t supervisor, const sigset_t *signals,
                          const char **ret_detail)
{
    for (unsigned stopped_checks = 0;;) {
        const struct timespec rest = rest_time(attempt, stopped_checks > 0);
        int signal = sigtimedwait(signals, NULL, &rest), status;
        struct stat launch;

        watchdog_feed();
        /* The owner can stop the supervisor, and the job would then escape its limits. Slurm
         * suspends this process too, so the checks are counted and not the time. */
        bool has_news = waitpid(supervisor, &status, WNOHANG | WUNTRACED | WCONTINUED) > 0;
        stopped_checks = has_news ? WIFSTOPPED(status) : stopped_checks + (stopped_checks > 0);
        if (has_news && status == 0)
            return WAFER__CAUSE__NO_CAUSE;
        if ((has_news && (WIFEXITED(status) || WIFSIGNALED(status))) ||
            stopped_checks > STOPPED_CHECKS) {
            *ret_detail = "the job's supervisor was killed or stopped";
            return WAFER__CAUSE__HOST_RESTARTED;
        }
        if (attempt->shared->epilog == EPILOG_DUE)
            run_epilog(attempt);
        if (signal == SIGTERM)
            kill(supervisor, SIGTERM);
        if (fstat(attempt->spool[SPOOL_LAUNCH], &launch) < 0 || launch.st_nlink == 0) {
            *ret_detail = "the agent killed the job's supervisor";
            return WAFER__CAUSE__HOST_RESTARTED;
        }
        if (!attempt->shared->has_no_processes && !attempt->launch->start->continues &&
            boottime_us() - LEASE_SLACK_US > spool_lease_us(attempt->spool[SPOOL_LEASE])) {
            *ret_detail = LEASE_EXPIRED;
            return WAFER__CAUSE__SYSTEM_LOST;
        }
    }
}

static void prepare_systems(struct attempt *attempt)
{
    struct diag diag;
    bool is_tool_slow;
    const char *broken = gpu_tool_prepare(attempt, &is_tool_slow, &diag);

    if (broken)
        end_on(attempt, WAFER__CAUSE__SYSTEM_FAILED, diag.text, broken);
    int unavailable = gpu_tool_find_unavailable(attempt, is_tool_slow);
    char *fault = NULL;
    if (unavailable < 0)
        unavailable = gpu_tool_find_unusable(attempt, &fault);
    if (unavailable >= 0)
        leave_gpu(attempt, unavailable, fault);
    if (!run_hook(attempt, "prolog", attempt->settings.prolog))
        refuse(attempt, "the site's prolog failed");
}

__attribute__((noreturn)) static void guard(struct attempt *attempt, const struct owner *owner,
                                            const char *work)
{
    struct sandbox sandbox;
    const char *detail = NULL;
    pid_t self = getpid();
    struct diag diag;
    sigset_t signals;

    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_SETMASK, &signals, NULL);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    void *shared = mmap(NULL, sizeof(struct shared), PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED)
        end_with(attempt, WAFER__CAUSE__HOST_RESTARTED, "the host is out of memory");
    attempt->shared = shared;
    if (limits_apply(attempt, work, &diag) < 0)
        end_with(attempt, WAFER__CAUSE__LAUNCH_REFUSED, diag.text);
    if (attempt->launch->backup_restarts) { /* another job may have the systems */
        attempt->shared->has_no_processes = true;
        attempt->shared->epilog = EPILOG_DONE;
    } else {
        prepare_systems(attempt);
    }
    if (unit_restrict(attempt, &diag) < 0 ||
        sandbox_create(attempt, owner, work, &sandbox, &diag) < 0)
        refuse(attempt, diag.text);
    watchdog_restore();
    pid_t supervisor = sandbox_fork(&sandbox);
    if (supervisor < 0)
        refuse(attempt, "the host cannot create another process");
    if (supervisor == 0) {
        unit_renumber_gpus(attempt);
        if (sandbox_enter(&sandbox, attempt, &diag) < 0)
            end_with(attempt, WAFER__CAUSE__LAUNCH_REFUSED, diag.text);
        if (owner_become(owner, &diag) < 0)
            end_with(attempt, WAFER__CAUSE__CONFIG, diag.text);
        prctl(PR_SET_PDEATHSIG, SIGTERM);
        /* The parent is 0 in a PID namespace, which ends with the guard. */
        _exit(getppid() == self || getppid() == 0 ? supervisor_run(attempt, &signals) : EX_OSERR);
    }
    close(attempt->spool[SPOOL_SOCKET]);

    Wafer__Cause cause = watch(attempt, supervisor, &signals, &detail);
    if (!clean_up(attempt)) {
        cause = WAFER__CAUSE__SYSTEM_FAILED;
        detail = UNKILLABLE;
    }
    /* Once the end is reported, the scratch directory may belong to the job's next attempt. */
    if (cause == WAFER__CAUSE__NO_CAUSE || has_recorded_outcome(attempt))
        _exit(EX_OK);
    attempt->is_unstored = owner_become(owner, &diag) == 0;
    watchdog_relax();
    if (attempt->is_unstored)
        engines_stop(attempt);
    end_with(attempt, cause, detail);
}

static bool has_directory(const Wafer__StartJob *start, const char *work, bool is_private)
{
    owned(free) char *path =
        text_format("%s/%s/%" PRIu32 "/%" PRIu64, work, is_private ? PRIVATE_DIRECTORY : ".",
                    start->uid, start->job);
    struct stat status;

    return lstat(path, &status) == 0;
}

/* Run `errand` as the owner, with the job's scratch directory named in `attempt`. */
static bool run_in_directory(struct attempt *attempt, const struct owner *owner, const char *work,
                             bool is_private, bool (*errand)(const struct attempt *attempt))
{
    pid_t child = fork();
    int status = -1;

    if (child == 0) {
        char *directory = is_private ? NULL : text_format("%s/%u", work, (unsigned)owner->uid);
        if (is_private && privacy_enter_directory(owner, work, &directory, NULL) < 0)
            _exit(EX_OSERR);
        scratch_name(attempt, directory);
        _exit(owner_become(owner, NULL) == 0 && errand(attempt) ? EX_OK : EX_OSERR);
    }
    while (child > 0 && waitpid(child, &status, WNOHANG) == 0) {
        watchdog_feed();
        usleep(CHECK_US);
    }
    return status == 0;
}

static bool has_restored_code(const struct attempt *attempt)
{
    owned(free) char *directory = text_format("%s/" CODE_EDITS, attempt->scratch_dir);

    return code_edits_are_undone(directory);
}

__attribute__((noreturn)) static void check_code(struct attempt *attempt, const struct owner *owner,
                                                 const char *work)
{
    Wafer__RunStatus status = WAFER__RUN_STATUS__INIT;
    bool is_private = has_directory(attempt->launch->start, work, true);

    SET(&status, kept, WAFER__RUN_STATUS__KEPT__CACHED);
    if (run_in_directory(attempt, owner, work, is_private, has_restored_code))
        spool_append(attempt->spool[SPOOL_STATE], &status.base);
    _exit(EX_OK);
}

/* A version that the agent has never heard of expires a day later than the others. */
static bool discard_code(const struct attempt *attempt)
{
    const char *scratch = attempt->scratch_dir;
    owned(free) char *store =
        text_format("%.*s" CODE_STORE, (int)(basename(scratch) - scratch), scratch);

    return code_store_discard(store, attempt->launch->discarded_code,
                              attempt->launch->n_discarded_code,
                              (int64_t)(CODE_DAYS + 1) * 24 * 60 * 60);
}

/* The owner may no longer have an account, or be allowed to run jobs. The files are removed with
 * the rights of that uid alone. */
__attribute__((noreturn)) static void discard(struct attempt *attempt, const char *work)
{
    Wafer__RunStatus status = WAFER__RUN_STATUS__INIT;
    gid_t group = NO_GROUP;
    const struct owner owner = { .uid = attempt->launch->start->uid,
                                 .gid = group,
                                 .name = (char *)"",
                                 .groups = geteuid() == 0 ? &group : NULL };
    bool is_of_code = attempt->launch->n_discarded_code;
    bool is_removed =
        run_in_directory(attempt, &owner, work, false, is_of_code ? discard_code : scratch_discard);

    if (!is_of_code && has_directory(attempt->launch->start, work, true))
        is_removed &= run_in_directory(attempt, &owner, work, true, scratch_discard);
    SET(&status, kept, WAFER__RUN_STATUS__KEPT__NOTHING);
    if (is_removed)
        spool_append(attempt->spool[SPOOL_STATE], &status.base);
    _exit(EX_OK);
}

/* Create the owner's directory, and name the job's within it. Files of an attempt with another
 * confinement are not taken over, because the owner may still have them open. */
static void prepare_files(struct attempt *attempt, struct owner *owner, const char *work)
{
    const Wafer__StartJob *start = attempt->launch->start;
    bool is_private = attempt->launch->excludes_owner;
    owned(free) char *directory = NULL;
    struct diag diag;

    attempt->has_other_directory = has_directory(start, work, !is_private);
    if (is_private && privacy_set_group(owner, &diag) < 0)
        end_with(attempt, WAFER__CAUSE__LAUNCH_REFUSED, diag.text);
    if ((is_private ? privacy_enter_directory : owner_make_directory)(owner, work, &directory,
                                                                      &diag) < 0)
        end_with(attempt, WAFER__CAUSE__CHECKPOINT_UNREACHABLE, diag.text);
    scratch_name(attempt, directory);
    if (start->classified || start->confinement)
        privacy_forbid_core_dumps();
}

/* Returns the first order, or NULL. */
static Wafer__RunOrder *receive_files(int ret_spool[SPOOL_FILES])
{
    Wafer__RunOrder *order = NULL;

    channel_receive(STDIN_FILENO, &wafer__run_order__descriptor, &order, ret_spool, SPOOL_FILES);
    return order;
}

/* Returns only in each new guard, which no longer depends on the launcher or its channel. The
 * launcher reads none of the files, so a guard inherits nothing of another job. If fork() fails,
 * the agent finds the files closed, as if the guard had been killed. */
static Wafer__RunOrder *serve_as_launcher(int ret_spool[SPOOL_FILES])
{
    const Wafer__RunStatus ready = WAFER__RUN_STATUS__INIT;
    owned(fd_close) int null = open("/dev/null", O_RDONLY | O_CLOEXEC);

    signal(SIGCHLD, SIG_IGN);
    if (null < 0 || channel_send(STDIN_FILENO, &ready.base, NULL, 0) < 0)
        _exit(EX_OSERR);
    for (Wafer__RunOrder *order; (order = receive_files(ret_spool));) {
        if (fork() == 0) {
            setsid();
            dup2(null, STDIN_FILENO);
            signal(SIGCHLD, SIG_DFL);
            return order;
        }
        wafer__run_order__free_unpacked(order, NULL);
        for (int i = 0; i < SPOOL_FILES; i++)
            fd_closep(&ret_spool[i]);
    }
    _exit(EX_OK);
}

static bool receive(struct attempt *attempt, uid_t *ret_caller)
{
    struct ucred peer;
    socklen_t size = sizeof(peer);

    if (getsockopt(STDIN_FILENO, SOL_SOCKET, SO_PEERCRED, &peer, &size) < 0 ||
        fcntl(STDIN_FILENO, F_SETFL, 0) < 0)
        return false;
    Wafer__RunOrder *order =
        (getenv(LAUNCHER_VARIABLE) ? serve_as_launcher : receive_files)(attempt->spool);
    if (!order)
        return false;
    attempt->launch = spool_read_last(attempt->spool[SPOOL_LAUNCH], &wafer__run_launch__descriptor);
    for (size_t i = 0; attempt->launch && i < order->n_owner_files; i++)
        MESSAGE_APPEND(attempt->launch->start, owner_files, MESSAGE_COPY(order->owner_files[i]));
    wafer__run_order__free_unpacked(order, NULL);
    *ret_caller = peer.uid;
    return attempt->launch && attempt->launch->start->has_uid;
}

int main(int argc, char **argv)
{
    static struct attempt attempt;
    Wafer__RunStatus status = WAFER__RUN_STATUS__INIT;
    struct host_settings settings;
    struct owner owner;
    struct diag diag;
    uid_t caller;

    if (argc > 4 && strcmp(argv[1], REDIRECT_OPTION) == 0)
        return redirect_main(argv + 2);
    if (argc == 2 && strcmp(argv[1], CHECK_MOUNT_OPTION) == 0)
        return private_mount_check_main();
    if (argc == 2 && strcmp(argv[1], GPU_TEST_OPTION) == 0)
        return gpu_test_main();
    signal(SIGCHLD, SIG_DFL);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGXFSZ, SIG_IGN);
    if (argc < 2 || argv[1][0] != '/' || !receive(&attempt, &caller)) {
        fputs("Usage: wafer-run WORK_DIR [USER|@GROUP|+DATA_GROUP]...\n"
              "The agent starts this program; see wafer-run(8). To run a job, use 'wafer run'.\n",
              stderr);
        return EX_USAGE;
    }
    gethostname(attempt.host, sizeof(attempt.host) - 1);
    if (attempt.launch->discard)
        discard(&attempt, argv[1]);
    if (getenv("INVOCATION_ID") && getppid() == 1) { /* the main process of a unit */
        attempt.cgroup = status.cgroup = cgroup_own();
        spool_append(attempt.spool[SPOOL_STATE], &status.base);
    }
    if (attempt.launch->monitor) {
        monitor_run(attempt.launch, argv[1], attempt.cgroup);
        _exit(EX_OK);
    }
    if (host_settings_read(&settings, &diag) < 0)
        end_with(&attempt, WAFER__CAUSE__LAUNCH_REFUSED, diag.text);
    attempt.settings = settings;
    attempt.outside = "";
    watchdog_relax();
    int r = owner_find(attempt.launch->start->uid, caller, argv + 2, &owner, &diag);
    if (attempt.launch->checks_code && r < 0)
        _exit(EX_NOUSER);
    if (attempt.launch->checks_code)
        check_code(&attempt, &owner, argv[1]);
    if (r == -ESRCH)
        end_without_account(&attempt, diag.text);
    if (r < 0 || owner_set_data_groups(&owner, caller, argv + 2, attempt.launch->start->data_groups,
                                       attempt.launch->start->n_data_groups, &diag) < 0)
        end_with(&attempt, WAFER__CAUSE__CONFIG, diag.text);
    prepare_files(&attempt, &owner, argv[1]);
    attempt.user = owner.name;
    attempt.home = owner.home;
    attempt.shell = owner.shell;
    guard(&attempt, &owner, argv[1]);
}
