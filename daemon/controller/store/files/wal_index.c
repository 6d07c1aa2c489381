#include "store/files/wal_index.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "base/memory.h"
#include "store/files/database.h"

/* Every process that uses an index has a read lock on this byte; see sqlite.org/walformat.html. */
enum { USERS_BYTE = 128, RETRY_MS = 100 };

struct region {
    char *start;
    size_t bytes;
    int fd; /* SQLite's; closing another one for that file would release its locks */
    off_t offset;
    bool is_private;
};

/* The handler may take the mutex, because no code that holds it writes to a region. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct region *regions;
static size_t count, capacity;
static atomic_bool has_writer, has_private;
static struct sigaction previous;

static void *map(void *address, size_t bytes, int protection, int flags, int fd, int64_t offset)
{
    void *start = mmap(address, bytes, protection, flags, fd, offset);

    if (start == MAP_FAILED || !(protection & PROT_WRITE))
        return start;
    pthread_mutex_lock(&mutex);
    ARRAY_RESERVE(regions, count, capacity);
    regions[count++] = (struct region){ start, bytes, fd, offset, false };
    pthread_mutex_unlock(&mutex);
    return start;
}

static int unmap(void *start, size_t bytes)
{
    pthread_mutex_lock(&mutex);
    for (size_t i = count; i-- > 0;)
        if (regions[i].start == start)
            regions[i] = regions[--count];
    pthread_mutex_unlock(&mutex);
    return munmap(start, bytes);
}

static bool lock_users(int fd, short type)
{
    struct flock lock = { .l_type = type, .l_whence = SEEK_SET, .l_start = USERS_BYTE, .l_len = 1 };

    return fcntl(fd, F_SETLK, &lock) == 0;
}

static bool remap(struct region *region, bool is_private)
{
    int flags = MAP_FIXED | (is_private ? MAP_PRIVATE : MAP_SHARED);

    if (mmap(region->start, region->bytes, PROT_READ | PROT_WRITE, flags, region->fd,
             region->offset) == MAP_FAILED)
        return false;
    region->is_private = is_private;
    has_private |= is_private;
    return true;
}

/* -EBUSY: another process uses the index. -EFAULT: the fault has another cause than lack of space,
 * such as a truncated file. */
static int make_private(const char *address)
{
    for (size_t i = 0; i < count; i++) {
        struct region *region = &regions[i];
        char byte;

        if (address < region->start || address >= region->start + region->bytes)
            continue;
        if (pread(region->fd, &byte, 1, region->offset + (address - region->start)) != 1)
            break;
        if (region->is_private) /* another thread was faster */
            return 0;
        return !lock_users(region->fd, F_WRLCK) ? -EBUSY : remap(region, true) ? 0 : -EFAULT;
    }
    return -EFAULT;
}

/* When this returns, the instruction that faulted runs again. */
static void on_bus_error(int number, siginfo_t *info, void *context)
{
    static const char text[] = "cannot read the controller's database: its disk or quota is full\n";
    int saved = errno, r = -EFAULT;

    if (info->si_code == BUS_ADRERR) {
        pthread_mutex_lock(&mutex);
        r = make_private(info->si_addr);
        pthread_mutex_unlock(&mutex);
    }
    if (r == -EFAULT) {
        sigaction(number, &previous, NULL);
        raise(number);
    } else if (r == -EBUSY && has_writer) {
        poll(NULL, 0, RETRY_MS);
    } else if (r == -EBUSY) {
        (void)!write(STDERR_FILENO, text, sizeof(text) - 1);
        _exit(EX_IOERR);
    }
    errno = saved;
}

static void install(void)
{
    const struct sigaction action = { .sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO };
    sqlite3_vfs *vfs = sqlite3_vfs_find("unix");

    vfs->xSetSystemCall(vfs, "mmap", (sqlite3_syscall_ptr)map);
    vfs->xSetSystemCall(vfs, "munmap", (sqlite3_syscall_ptr)unmap);
    sigaction(SIGBUS, &action, &previous);
}

void wal_index_guard(bool is_writer)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    has_writer |= is_writer;
    pthread_once(&once, install);
}

/* The caller has all of SQLite's locks on this index, so no thread changes it. */
static void write_back(int fd)
{
    bool is_shared = true;

    pthread_mutex_lock(&mutex);
    for (size_t i = 0; i < count && is_shared; i++) {
        struct region *region = &regions[i];
        if (region->fd == fd && region->is_private)
            is_shared = pwrite(fd, region->start, region->bytes, region->offset) ==
                            (ssize_t)region->bytes &&
                        remap(region, false);
    }
    if (is_shared)
        lock_users(fd, F_RDLCK);
    pthread_mutex_unlock(&mutex);
}

static void share(int fd)
{
    owned(free) char *link = text_format("/proc/self/fd/%d", fd), *path = realpath(link, NULL);
    owned(database_close) sqlite3 *database = NULL;
    char *suffix = path ? strrchr(path, '-') : NULL;
    sqlite3_file *file = NULL;

    if (!suffix || strcmp(suffix, "-shm") != 0)
        return;
    *suffix = '\0';
    if (database_open_reader(path, &database, NULL) < 0 ||
        database_run(database, "PRAGMA schema_version", NULL) < 0) /* this opens the index */
        return;
    sqlite3_file_control(database, "main", SQLITE_FCNTL_FILE_POINTER, (void *)&file);
    if (file->pMethods->xShmLock(file, 0, SQLITE_SHM_NLOCK,
                                 SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE) != SQLITE_OK)
        return;
    write_back(fd);
    file->pMethods->xShmLock(file, 0, SQLITE_SHM_NLOCK, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
}

void wal_index_share(void)
{
    static time_t tried;

    if (!has_private || tried == time(NULL))
        return;
    tried = time(NULL);
    pthread_mutex_lock(&mutex);
    has_private = false;
    for (size_t i = 0; i < count; i++) {
        int fd = regions[i].fd;
        if (!regions[i].is_private)
            continue;
        pthread_mutex_unlock(&mutex);
        share(fd);
        pthread_mutex_lock(&mutex);
    }
    for (size_t i = 0; i < count; i++)
        has_private |= regions[i].is_private;
    pthread_mutex_unlock(&mutex);
}
