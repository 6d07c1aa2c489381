#include "store/files/watermark.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "store/files/database.h"

/* The file. It is overwritten in place, so it needs no space on a full disk. */
struct stored {
    uint64_t words[3]; /* those of struct watermark, little-endian */
    struct digest digest;
};

static int open_file(const char *dir, int flags)
{
    owned(free) char *path = text_format("%s/watermark", dir);

    return open(path, flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
}

static struct watermark read_file(const char *dir)
{
    owned(fd_close) int fd = open_file(dir, O_RDONLY);
    struct stored stored;
    struct digest digest;

    if (fd < 0 || pread(fd, &stored, sizeof(stored), 0) != sizeof(stored))
        return (struct watermark){ .sequence = 0 };
    digest_of(stored.words, sizeof(stored.words), &digest);
    if (!digest_is_equal(&digest, &stored.digest))
        return (struct watermark){ .sequence = 0 };
    return (struct watermark){ .sequence = le64toh(stored.words[0]),
                               .last_job = le64toh(stored.words[1]),
                               .time_us = (int64_t)le64toh(stored.words[2]) };
}

struct watermark watermark_read(const char *dir)
{
    struct watermark watermark = read_file(dir);
    owned(free) char *path = text_format("%s/snapshots", dir);
    DIR *snapshots = watermark.sequence ? NULL : opendir(path);

    if (!snapshots)
        return watermark;
    for (const struct dirent *entry; (entry = readdir(snapshots));) {
        char *suffix;
        uint64_t sequence = strtoull(entry->d_name, &suffix, 10);
        if (strcmp(suffix, ".snap") == 0 && sequence > watermark.sequence)
            watermark.sequence = sequence;
    }
    closedir(snapshots);
    return watermark;
}

int watermark_open(const char *dir, int *ret_fd, struct diag *diag)
{
    int fd = open_file(dir, O_WRONLY | O_CREAT);

    if (fd < 0)
        return diag_fail(diag, -errno, "%s/watermark cannot be opened for writing: %s", dir,
                         strerror(errno));
    *ret_fd = fd;
    return 0;
}

void watermark_write(int fd, const struct watermark *watermark)
{
    struct stored stored = { .words = { htole64(watermark->sequence), htole64(watermark->last_job),
                                        htole64((uint64_t)watermark->time_us) } };

    digest_of(stored.words, sizeof(stored.words), &stored.digest);
    while (pwrite(fd, &stored, sizeof(stored), 0) < 0 && errno == EINTR)
        ;
}

static char *missing_jobs(uint64_t first, uint64_t last)
{
    if (first > last)
        return text_copy("no submission");
    if (first == last)
        return text_format("the submission of job %" PRIu64, first);
    return text_format("the submissions of jobs %" PRIu64 " to %" PRIu64, first, last);
}

int watermark_check(const struct watermark *watermark, sqlite3 *database, uint64_t last_sequence,
                    struct diag *diag)
{
    char until[TIMESTAMP_TEXT_SIZE];
    int64_t last_job = 0;

    if (watermark->sequence <= last_sequence)
        return 0;
    if (!watermark->time_us)
        return diag_fail(diag, -ENODATA,
                         "the journal ends early: records %" PRIu64 " to at least %" PRIu64
                         " are missing",
                         last_sequence + 1, watermark->sequence);
    /* If the table itself is lost, so are all jobs. */
    database_integer(database, "SELECT job + count - 1 FROM submission ORDER BY job DESC LIMIT 1",
                     &last_job, NULL);
    owned(free) char *jobs = missing_jobs((uint64_t)last_job + 1, watermark->last_job);
    timestamp_format(watermark->time_us / SECOND_US * SECOND_US, until);
    return diag_fail(diag, -ENODATA,
                     "the journal ends early: records %" PRIu64 " to %" PRIu64
                     " (until %s) are missing, including %s",
                     last_sequence + 1, watermark->sequence, until, jobs);
}
