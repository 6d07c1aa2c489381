#include "host/setup/identity.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <systemd/sd-id128.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/digest.h"
#include "base/memory.h"
#include "io/files.h"
#include "model/message.h"

#define SPOOL_ID_NAME ".identity" /* among the attempts, so that it is wiped with them */

enum { ID_BYTES = 128, MACHINE_DIGITS = 32 };

/* The first line of a small file, or "". */
static char *read_line(int directory, const char *path)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    files_read_path(directory, path, ID_BYTES, &bytes);
    char *text = buffer_text(&bytes);
    text[strcspn(text, "\n")] = '\0';
    return text;
}

/* The inode number of the directory when the spool was first seen in this place. It tells a spool
 * from a copy, whose locks and sockets lead to no process.
 *
 * On overlayfs, as in containers, a directory's number changes when it leaves the kernel's cache.
 * A file's does not. The line after the token therefore has the file's and the directory's. */
static uint64_t first_inode(int attempts, size_t token_length)
{
    owned(fd_close) int fd = openat(attempts, SPOOL_ID_NAME, O_RDWR | O_CLOEXEC);
    struct stat directory = { .st_ino = 0 }, file;
    char recorded[ID_BYTES] = "";

    fstat(attempts, &directory);
    if (fd < 0 || fstat(fd, &file) < 0 ||
        pread(fd, recorded, sizeof(recorded) - 1, (off_t)token_length) < 0)
        return directory.st_ino;
    owned(free) char *key = text_format("\n%020" PRIu64 " ", (uint64_t)file.st_ino);
    if (strncmp(recorded, key, strlen(key)) == 0)
        return strtoull(recorded + strlen(key), NULL, 10);
    owned(free) char *line = text_format("%s%020" PRIu64 "\n", key, (uint64_t)directory.st_ino);
    if ((size_t)file.st_size >= token_length &&
        pwrite(fd, line, strlen(line), (off_t)token_length) > 0)
        fsync(fd);
    return directory.st_ino;
}

static char *spool_id(int attempts)
{
    owned(free) char *token = read_line(attempts, SPOOL_ID_NAME);
    sd_id128_t random;

    if (!*token && sd_id128_randomize(&random) >= 0) {
        owned(fd_close) int fd =
            openat(attempts, SPOOL_ID_NAME, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        free(token);
        token = text_copy(sd_id128_to_string(random, (char[SD_ID128_STRING_MAX]){ 0 }));
        /* On a full disk it lasts only for this process, and the next one waits for the lease. */
        if (fd >= 0 && files_write_all(fd, token, strlen(token)) == 0)
            fsync(fd);
    }
    return text_format("%s.%" PRIu64, token, first_inode(attempts, strlen(token)));
}

/* A digest, because machine-id(5) is confidential. Machines from one image may share that ID, so
 * the host name counts too. Without the ID, only the spool identifies the machine. */
static char *machine_id(const char *spool, bool with_domain)
{
    owned(free) char *id = read_line(AT_FDCWD, "/etc/machine-id");
    char name[HOST_NAME_MAX + 1] = "", hex[DIGEST_HEX_SIZE];
    struct digest digest;
    sd_id128_t parsed;

    gethostname(name, HOST_NAME_MAX);
    if (!with_domain)
        name[strcspn(name, ".")] = '\0';
    owned(free) char *text =
        text_format("waferd %s %s", sd_id128_from_string(id, &parsed) >= 0 ? id : spool, name);
    digest_of(text, strlen(text), &digest);
    digest_hex(&digest, hex);
    return text_copy_length(hex, MACHINE_DIGITS);
}

Wafer__HostIdentity *identity_read(int attempts)
{
    Wafer__HostIdentity *identity = message_create(&wafer__host_identity__descriptor);

    identity->spool = attempts < 0 ? text_copy("") : spool_id(attempts);
    identity->machine = machine_id(identity->spool, true);
    identity->short_machine = machine_id(identity->spool, false);
    identity->boot = read_line(AT_FDCWD, "/proc/sys/kernel/random/boot_id");
    return identity;
}
