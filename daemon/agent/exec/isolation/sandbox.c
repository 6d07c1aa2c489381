#include "exec/isolation/sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/diag.h"
#include "base/duration.h"
#include "base/memory.h"
#include "exec/isolation/helpers.h"
#include "exec/isolation/owner.h"
#include "exec/isolation/privacy.h"
#include "io/files.h"
#include "io/system.h"
#include "io/tcp_port.h"
#include "model/data/confinement.h"
#include "spool/processes.h"
#include "spool/spool.h"

#define START_US MINUTE_US
#define READY    "\nready\n"

/* /run is hidden because its sockets, such as the controller's, lead out of the sandbox. Without
 * root, the user namespace protects the owner's other processes in place of a PID namespace. */
static void add_common(struct strings *words, bool has_own_network)
{
    static const char *const private[] = { "/tmp", "/dev/shm", "/dev/mqueue", "/dev/hugepages" };

    strings_add_all(words, "bwrap", "--die-with-parent", "--unshare-ipc", "--ro-bind", "/", "/",
                    "--dev-bind", "/dev", "/dev", "--tmpfs", "/run", NULL);
    for (size_t i = 0; i < ELEMENTS(private); i++)
        if (access(private[i], F_OK) == 0)
            strings_add_all(words, "--perms", "1777", "--tmpfs", private[i], NULL);
    if (geteuid() == 0)
        strings_add_all(words, "--unshare-pid", "--proc", "/proc", NULL);
    else
        strings_add_all(words, "--unshare-user", "--bind", "/proc", "/proc", NULL);
    if (has_own_network) /* frameworks connect to whatever the host name resolves to */
        strings_add_all(words, "--unshare-net", "--unshare-uts", "--hostname", "localhost", NULL);
}

int sandbox_check_host(struct diag *diag)
{
    owned(strings_done) struct strings words = { NULL, 0 };

    add_common(&words, true);
    strings_add_all(&words, "true", NULL);
    return helper_run(words.items, NULL, START_US, NULL, diag);
}

/* bwrap would create missing parents with mode 0700. */
static void add_mount(struct strings *words, const char *kind, const char *source, const char *path)
{
    owned(free) char *parent = text_copy_length(path, (size_t)(basename(path) - path));

    strings_add_all(words, "--dir", parent, kind, source, NULL);
    strings_add_all(words, path, NULL);
}

static void add_job(struct strings *words, const struct attempt *attempt, const char *work)
{
    owned(free) char *own = executable_directory();
    owned(free) char *resolver = realpath("/etc/resolv.conf", NULL);

    if (strncmp(own, "/tmp/", 5) == 0)
        add_mount(words, "--ro-bind", own, own);
    if (resolver && strncmp(resolver, "/run/", 5) == 0)
        add_mount(words, "--ro-bind", resolver, resolver);
    add_mount(words, "--tmpfs", NULL, work); /* hides the owner's other jobs */
    add_mount(words, "--bind", attempt->scratch_dir, attempt->scratch_dir);
    if (attempt->launch->excludes_owner) { /* saves may hold the paths of an unconfined attempt */
        unsigned uid = attempt->launch->start->uid;
        strings_add(words, text_copy("--symlink"));
        strings_add(words, text_format(PRIVATE_DIRECTORY "/%u", uid));
        strings_add(words, text_format("%s/%u", work, uid));
    }
    strings_add_all(words, "--info-fd", "1", "sh", "-c", "echo '" READY "' >&2; read -r line",
                    NULL);
}

/* As the owner, who controls the parent directory. */
static void make_scratch(const struct attempt *attempt, const struct owner *owner)
{
    pid_t child = fork();

    if (child == 0) {
        if (owner_become(owner, NULL) == 0)
            mkdir(attempt->scratch_dir, 0700);
        _exit(chdir(owner->home) < 0); /* triggers its automount */
    }
    if (child > 0)
        waitpid(child, NULL, 0);
}

/* The owner could have replaced the directory with a link while bwrap was mounting it. */
static bool has_own_scratch(const struct attempt *attempt, const struct owner *owner, pid_t pid)
{
    owned(free) char *path = text_format("/proc/%d/root%s", (int)pid, attempt->scratch_dir);
    struct stat inside, outside;

    return lstat(attempt->scratch_dir, &outside) == 0 && lstat(path, &inside) == 0 &&
           outside.st_uid == owner->uid && inside.st_dev == outside.st_dev &&
           inside.st_ino == outside.st_ino;
}

static char *read_until_ready(int fd)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    int64_t deadline_us = boottime_us() + START_US;

    while (boottime_us() < deadline_us &&
           !memmem(buffer_data(&text), text.length, READY, strlen(READY))) {
        watchdog_feed();
        ssize_t count = files_read_some(fd, 1000, &text);
        if (count <= 0 && count != -ETIMEDOUT)
            break;
    }
    return buffer_text(&text);
}

int sandbox_create(const struct attempt *attempt, const struct owner *owner, const char *work,
                   struct sandbox *ret, struct diag *diag)
{
    const Wafer__Confinement *rule = attempt->launch->start->confinement;
    owned(strings_done) struct strings words = { NULL, 0 };
    int pair[2];

    *ret = (struct sandbox){ .pid = 0 };
    if (!rule)
        return 0;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return diag_fail(diag, -errno, "cannot confine the job: %s", strerror(errno));
    ret->has_own_network = confinement_has_own_network(rule, attempt->launch->start->gang);
    make_scratch(attempt, owner);
    add_common(&words, ret->has_own_network);
    add_job(&words, attempt, work);
    helper_start(words.items, NULL, pair[1], pair[1]);
    close(pair[1]);
    owned(free) char *output = read_until_ready(pair[0]);
    const char *error = strstr(output, "bwrap: ");
    ret->pid = (pid_t)number_after(output, "\"child-pid\":");
    if (!ret->pid || !strstr(output, READY))
        return diag_fail(diag, -EIO, "cannot confine the job: %.*s",
                         error ? (int)strcspn(error, "\n") : INT32_MAX,
                         error ? error : "bwrap did not start");
    if (!has_own_scratch(attempt, owner, ret->pid))
        return diag_fail(diag, -EPERM, "cannot confine the job: %s is not a directory of its owner",
                         attempt->scratch_dir);
    return 0;
}

static bool join(pid_t pid, const char *kind)
{
    owned(free) char *path = text_format("/proc/%d/ns/%s", (int)pid, kind);
    owned(fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC);

    return fd >= 0 && setns(fd, 0) == 0;
}

/* If the agent runs in a chroot, the root of the namespace is not that of the sandbox. */
static bool join_mounts(pid_t pid)
{
    owned(free) char *path = text_format("/proc/%d/root", (int)pid);
    owned(fd_close) int root = open(path, O_PATH | O_CLOEXEC);
    struct stat wanted, found;

    if (root < 0 || fstat(root, &wanted) < 0 || !join(pid, "mnt") || stat("/", &found) < 0)
        return false;
    return (wanted.st_dev == found.st_dev && wanted.st_ino == found.st_ino) ||
           (fchdir(root) == 0 && chroot(".") == 0);
}

pid_t sandbox_fork(const struct sandbox *sandbox)
{
    if (!sandbox->pid || geteuid() != 0)
        return fork();
    pid_t child = join(sandbox->pid, "pid") ? fork() : -1;
    if (child != 0)
        join(getpid(), "pid"); /* for the epilog */
    return child;
}

int sandbox_enter(const struct sandbox *sandbox, struct attempt *attempt, struct diag *diag)
{
    pid_t pid = sandbox->pid;

    if (!pid)
        return 0;
    const Wafer__StartJob *start = attempt->launch->start;
    /* A socket stays in the network in which it was created. */
    if (sandbox->has_own_network && start->replica && start->confinement->serve &&
        (attempt->gateway_socket = tcp_port_bind(start->replica->arguments[0])) < 0)
        return diag_fail(diag, -errno, "cannot open a port for the gateway: %s", strerror(errno));
    int outside = open("/", O_PATH | O_CLOEXEC);
    /* Without MS_PRIVATE, a file system that the host mounts later would arrive writable. */
    if (outside < 0 || (geteuid() != 0 && !join(pid, "user")) || !join(pid, "ipc") ||
        (sandbox->has_own_network && !(join(pid, "net") && join(pid, "uts"))) ||
        !join_mounts(pid) || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0 ||
        prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
        return diag_fail(diag, -errno, "cannot enter the job's sandbox: %s", strerror(errno));
    attempt->outside = text_format("/proc/self/fd/%d", outside);
    return attempt->launch->excludes_owner ? privacy_forbid_user_namespaces(diag) : 0;
}
