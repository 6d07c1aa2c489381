#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "archive/archive.h"
#include "base/memory.h"
#include "io/files.h"
#include "model/file_index.h"

void extraction_init(struct extraction *extraction, int root, bool will_sync)
{
    *extraction = (struct extraction){ .root = root, .file = -1, .will_sync = will_sync };
}

void extraction_done(struct extraction *extraction)
{
    fd_closep(&extraction->file);
    buffer_done(&extraction->header);
    free(extraction->path);
    free(extraction->target);
}

static int cannot_write(const struct extraction *extraction, int error, struct diag *diag)
{
    return diag_fail(diag, error, "cannot write %s: %s", extraction->path, strerror(-error));
}

static int write_contents(struct extraction *extraction, const uint8_t *bytes, size_t length,
                          struct diag *diag)
{
    int r = files_write_all(extraction->file, bytes, length);

    if (extraction->will_sync) /* the disk works while the rest arrives */
        sync_file_range(extraction->file, 0, 0, SYNC_FILE_RANGE_WRITE);
    extraction->left_bytes -= length;
    if (r == 0 && extraction->left_bytes == 0 && close(fd_take(&extraction->file)) < 0)
        r = -errno;
    return r < 0 ? cannot_write(extraction, r, diag) : 0;
}

/* The length of the record's header with its path, as far as that is known yet. */
static size_t header_length(const struct buffer *header)
{
    const uint8_t *bytes = buffer_data(header);

    if (header->length < ARCHIVE_HEADER_BYTES)
        return ARCHIVE_HEADER_BYTES;
    return ARCHIVE_HEADER_BYTES + (bytes[1] | (size_t)bytes[2] << 8);
}

/* Carry out a record that has no contents. */
static int apply(const struct extraction *extraction, int parent, uint8_t type, uint64_t number)
{
    const char *name = basename(extraction->path);

    if (type == 'D')
        return mkdirat(parent, name, 0777) < 0 && errno != EEXIST ? -errno : 0;
    if (type == 'L')
        return symlinkat(extraction->target ? extraction->target : "", parent, name) < 0 ? -errno
                                                                                         : 0;
    /* Not every file system has modes and times. */
    if (type == 'M')
        (void)!fchmodat(parent, name, number & ACCESSPERMS, AT_SYMLINK_NOFOLLOW);
    else
        files_set_time(parent, name, (int64_t)number);
    return 0;
}

static int create(struct extraction *extraction, uint8_t type, uint64_t bytes, struct diag *diag)
{
    owned(fd_close) int parent = files_open_parent(extraction->root, extraction->path, true);

    if (parent < 0 || strchr("DLMT", type)) {
        int r = parent < 0 ? parent : apply(extraction, parent, type, bytes);
        return r < 0 ? cannot_write(extraction, r, diag) : 0;
    }
    extraction->file =
        openat(parent, basename(extraction->path),
               O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC | (type >= 'a' ? O_EXCL : O_TRUNC),
               strchr("Xx", type) ? 0777 : 0666);
    if (extraction->file < 0 && errno == EEXIST)
        extraction->file = open("/dev/null", O_WRONLY | O_CLOEXEC);
    if (extraction->file < 0)
        return cannot_write(extraction, -errno, diag);
    extraction->left_bytes = bytes;
    return write_contents(extraction, NULL, 0, diag); /* closes an empty file */
}

static int list_record(struct extraction *extraction, uint8_t type, uint64_t bytes,
                       struct diag *diag)
{
    const char *target = extraction->target ? extraction->target : "";

    if (type == 'L')
        extraction->list(extraction->userdata, extraction->path, 0, target);
    if (strchr("DLMT", type))
        return 0;
    extraction->list(extraction->userdata, extraction->path, bytes, NULL);
    extraction->file = open("/dev/null", O_WRONLY | O_CLOEXEC);
    extraction->left_bytes = bytes;
    return write_contents(extraction, NULL, 0, diag); /* closes an empty file */
}

static int begin_record(struct extraction *extraction, struct diag *diag)
{
    struct buffer *header = &extraction->header;
    size_t length = header->length - ARCHIVE_HEADER_BYTES;
    uint8_t type = buffer_data(header)[0];
    uint64_t number;

    memcpy(&number, buffer_data(header) + 3, sizeof(number));
    free(extraction->path);
    extraction->path = text_copy_length((char *)buffer_data(header) + ARCHIVE_HEADER_BYTES, length);
    buffer_clear(header);
    if (type == 'S') {
        free(extraction->target);
        extraction->target = TAKE(extraction->path);
    }
    if (type == 'P' || type == 'S')
        return 0;
    if (!type || !strchr("FXfxDLMTE", type))
        return diag_fail(diag, -EBADMSG, "the checkpoint has a record of unknown type %u", type);
    if ((length > 0 || type != 'E') &&
        (strlen(extraction->path) != length || !path_is_safe(extraction->path)))
        return diag_fail(diag, -EBADMSG, "the checkpoint has an unsafe path: '%.200s'",
                         extraction->path);
    if (type != 'E')
        return (extraction->list ? list_record : create)(extraction, type, le64toh(number), diag);
    extraction->resume_step = le64toh(number);
    extraction->is_complete = true;
    return 0;
}

int extraction_feed(struct extraction *extraction, const uint8_t *bytes, size_t length,
                    struct diag *diag)
{
    struct buffer *header = &extraction->header;
    int r = 0;

    while (r == 0 && length > 0) {
        bool in_file = extraction->file >= 0;
        uint64_t wanted = in_file ? extraction->left_bytes : header_length(header) - header->length;
        size_t taken = wanted < length ? (size_t)wanted : length;

        if (extraction->is_complete)
            return diag_fail(diag, -EBADMSG, "the checkpoint has data after its end");
        extraction->fed_bytes += taken;
        if (in_file) {
            r = write_contents(extraction, bytes, taken, diag);
        } else {
            buffer_append(header, bytes, taken);
            if (header->length == header_length(header))
                r = begin_record(extraction, diag);
        }
        bytes += taken;
        length -= taken;
    }
    return r;
}
