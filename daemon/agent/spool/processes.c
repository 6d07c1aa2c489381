#include "spool/processes.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <mntent.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/files.h"
#include "io/system.h"
#include "spool/spool.h"

enum { PROC_FILE_BYTES = 8 << 20, PAUSE_MAX_US = 100000 };

/* The number after `key` in a file; -1 if there is none. */
static int64_t read_number(const char *path, const char *key)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    files_read_path(AT_FDCWD, path, PROC_FILE_BYTES, &bytes);
    owned(free) char *text = buffer_text(&bytes);
    const char *found = strstr(text, key);
    return found ? strtoll(found + strlen(key), NULL, 10) : -1;
}

static uint64_t status_field(const char *text, const char *key, int base)
{
    const char *found = strstr(text, key);

    return found ? strtoull(found + strlen(key), NULL, base) : UINT64_MAX;
}

struct process process_read(pid_t pid)
{
    owned(free) char *path = text_format("/proc/%d/status", (int)pid);
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    files_read_path(AT_FDCWD, path, PROC_FILE_BYTES, &bytes);
    owned(free) char *text = buffer_text(&bytes);
    return (struct process){ pid,
                             (pid_t)status_field(text, "\nPPid:", 10),
                             status_field(text, "\nSigCgt:", 16),
                             status_field(text, "\nSigIgn:", 16),
                             status_field(text, "\nShdPnd:", 16),
                             strstr(text, "\nState:\tR") || strstr(text, "\nState:\tD") };
}

static bool runs_executable(pid_t pid, const char *pattern)
{
    owned(free) char *link = text_format("/proc/%d/exe", (int)pid);
    char path[PATH_MAX] = "";

    return readlink(link, path, sizeof(path) - 1) > 0 &&
           fnmatch(pattern, basename(path), FNM_EXTMATCH) == 0;
}

bool process_is_shell(pid_t pid)
{
    return runs_executable(pid, "@(|a|ba|da|k|z|tc)sh");
}

bool process_is_python(pid_t pid)
{
    return runs_executable(pid, "*python*");
}

bool process_is_tee(pid_t pid)
{
    return runs_executable(pid, "tee");
}

/* A trainer that mounts a file system itself must still get its signal. */
bool process_serves_fuse(pid_t pid)
{
    enum { FIRST_DESCRIPTORS = 32 };
    owned(free) char *program = text_format("/proc/%d/exe", (int)pid);
    char path[PATH_MAX] = "";

    if (readlink(program, path, sizeof(path) - 1) < 0 || strstr(basename(path), "python"))
        return false;
    for (int fd = 3; fd < FIRST_DESCRIPTORS; fd++) {
        owned(free) char *link = text_format("/proc/%d/fd/%d", (int)pid, fd);
        char target[16] = "";
        if (readlink(link, target, sizeof(target) - 1) > 0 && strcmp(target, "/dev/fuse") == 0)
            return true;
    }
    return false;
}

static size_t list_processes(struct process **ret)
{
    DIR *list = opendir("/proc");
    size_t count = 0, capacity = 0;

    if (!list)
        return 0;
    for (struct dirent *entry; (entry = readdir(list));) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        if (pid <= 0)
            continue;
        ARRAY_RESERVE(*ret, count, capacity);
        (*ret)[count++] = process_read(pid);
    }
    closedir(list);
    return count;
}

size_t processes_list_descendants(struct process **ret)
{
    size_t count = list_processes(ret), found = 0;
    struct process *all = *ret;

    for (size_t next = 0; next <= found; next++) {
        pid_t parent = next ? all[next - 1].pid : getpid();
        for (size_t i = found; i < count; i++) {
            struct process each = all[i];
            if (each.parent != parent)
                continue;
            all[i] = all[found];
            all[found++] = each;
        }
    }
    return found;
}

static void add_children(struct family *family, pid_t pid)
{
    owned(free) char *path = text_format("/proc/%d/task", (int)pid);
    DIR *threads = opendir(path);

    if (!threads)
        return;
    for (const struct dirent *thread; (thread = readdir(threads));) {
        owned(free) char *list =
            thread->d_name[0] == '.' ? NULL : text_of_file("%s/%s/children", path, thread->d_name);
        for (char *rest = list; rest && (pid = (pid_t)strtol(rest, &rest, 10)) > 0;) {
            ARRAY_RESERVE(family->pids, family->count, family->capacity);
            family->pids[family->count++] = pid;
        }
    }
    closedir(threads);
}

struct family processes_find_family(void)
{
    struct family family = { NEW(pid_t), 1, 1 };

    family.pids[0] = getpid();
    for (size_t i = 0; i < family.count; i++)
        add_children(&family, family.pids[i]);
    return family;
}

void processes_signal_descendants(int signal)
{
    owned(free) struct process *all = NULL;
    size_t count = processes_list_descendants(&all);

    for (size_t i = 0; i < count; i++)
        kill(all[i].pid, signal);
}

bool processes_kill_descendants(int64_t patience_us)
{
    int64_t deadline_us = boottime_us() + patience_us;
    useconds_t pause_us = 500;

    for (pid_t pid; (pid = waitpid(-1, NULL, WNOHANG | __WALL)) >= 0;) {
        if (pid > 0)
            continue;
        if (boottime_us() > deadline_us)
            return false;
        processes_signal_descendants(SIGKILL);
        usleep(pause_us);
        pause_us = pause_us < PAUSE_MAX_US ? pause_us * 2 : pause_us;
    }
    return true;
}

size_t processes_signal_marked(const char *variable, int signal)
{
    owned(free) struct process *all = NULL;
    size_t count = list_processes(&all), found = 0;

    for (size_t i = 0; i < count; i++) {
        owned(free) char *path = text_format("/proc/%d/environ", (int)all[i].pid);
        owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
        files_read_path(AT_FDCWD, path, PROC_FILE_BYTES, &bytes);
        if (memmem(buffer_data(&bytes), bytes.length, variable, strlen(variable) + 1))
            found += kill(all[i].pid, signal) == 0;
    }
    return found;
}

char *cgroup_own(void)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    char *directory = NULL;

    buffer_append_text(&bytes, "\n");
    files_read_path(AT_FDCWD, "/proc/self/cgroup", PROC_FILE_BYTES, &bytes);
    owned(free) char *text = buffer_text(&bytes);
    const char *line = strstr(text, "\n0::");
    FILE *mounts = line ? setmntent("/proc/self/mounts", "re") : NULL;
    if (!mounts)
        return NULL;
    for (struct mntent *mount; !directory && (mount = getmntent(mounts));)
        if (strcmp(mount->mnt_type, "cgroup2") == 0)
            directory =
                text_format("%s%.*s", mount->mnt_dir, (int)strcspn(line + 4, "\n"), line + 4);
    endmntent(mounts);
    return directory;
}

bool cgroup_is_populated(const char *cgroup)
{
    owned(free) char *path = text_format("%s/cgroup.events", cgroup);

    return read_number(path, "populated ") > 0;
}

uint64_t processes_oom_kills(const char *cgroup)
{
    owned(free) char *path = cgroup ? text_format("%s/memory.events", cgroup) : NULL;
    int64_t count = path ? read_number(path, "\noom_kill ") : -1;

    if (count < 0)
        count = read_number("/proc/vmstat", "\noom_kill ");
    return count > 0 ? (uint64_t)count : 0;
}
