#include "store/files/wal.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "store/store.h"

/* Bytes of the head of the log and of a frame, and how many of them its checksum is of. */
#define HEAD_BYTES       32
#define HEAD_SUMMED      24
#define FRAME_BYTES      24 /* then comes its page */
#define FRAME_SUMMED     8
#define PAGE_BYTES_LEAST 512
#define PAGE_BYTES_MOST  (64 << 10)

struct wal {
    int fd;
    bool is_big_endian; /* the words that checksums are of */
    uint32_t page_bytes;
    uint8_t salts[8]; /* other ones each time that the log begins anew */
    uint32_t sum[2];  /* up to here, as it is written */
    uint8_t frame[FRAME_BYTES + PAGE_BYTES_MOST];
};

static uint32_t number_at(const uint8_t *bytes)
{
    uint32_t number;

    memcpy(&number, bytes, sizeof(number));
    return be32toh(number);
}

static uint32_t word_at(const struct wal *wal, const uint8_t *bytes)
{
    return wal->is_big_endian ? number_at(bytes) : __builtin_bswap32(number_at(bytes));
}

static void add_to_sum(const struct wal *wal, const uint8_t *bytes, size_t length, uint32_t sum[2])
{
    for (size_t i = 0; i < length; i += 8) {
        sum[0] += word_at(wal, bytes + i) + sum[1];
        sum[1] += word_at(wal, bytes + i + 4) + sum[0];
    }
}

/* Is it the sum that is written there? Whatever comes next goes on from that one. */
static bool take_sum(struct wal *wal, const uint8_t *written, const uint32_t sum[2])
{
    wal->sum[0] = number_at(written);
    wal->sum[1] = number_at(written + 4);
    return sum[0] == wal->sum[0] && sum[1] == wal->sum[1];
}

static bool head_fits(struct wal *wal, const uint8_t *head)
{
    uint32_t sum[2] = { 0, 0 };

    wal->is_big_endian = number_at(head) & 1;
    wal->page_bytes = number_at(head + 8);
    memcpy(wal->salts, head + 16, sizeof(wal->salts));
    add_to_sum(wal, head, HEAD_SUMMED, sum);
    return take_sum(wal, head + HEAD_SUMMED, sum) && wal->page_bytes >= PAGE_BYTES_LEAST &&
           wal->page_bytes <= PAGE_BYTES_MOST;
}

static bool is_of_log(const struct wal *wal)
{
    return memcmp(wal->frame + 8, wal->salts, sizeof(wal->salts)) == 0;
}

/* `ret_ends`: it says that a commit ends with it. */
static bool frame_fits(struct wal *wal, bool *ret_ends)
{
    uint32_t sum[2] = { wal->sum[0], wal->sum[1] };

    *ret_ends = number_at(wal->frame + 4);
    add_to_sum(wal, wal->frame, FRAME_SUMMED, sum);
    add_to_sum(wal, wal->frame + FRAME_BYTES, wal->page_bytes, sum);
    return take_sum(wal, wal->frame + 16, sum) && is_of_log(wal);
}

/* Behind the head are frames of the same log: it was synced before them. Each time that the log
 * begins anew both salts are others, and a damaged bit is in one of them at most. */
static bool is_followed(struct wal *wal)
{
    return read(wal->fd, wal->frame, FRAME_BYTES) == FRAME_BYTES &&
           (memcmp(wal->frame + 8, wal->salts, 4) == 0 ||
            memcmp(wal->frame + 12, wal->salts + 4, 4) == 0);
}

/* After a frame that does not fit a commit ends, and another one goes on from there. Leftovers of
 * one that was not finished, which later ones have written over in part, have no end. */
static bool frames_are_damaged(struct wal *wal)
{
    ssize_t frame_bytes = FRAME_BYTES + (ssize_t)wal->page_bytes;
    bool is_damaged = false, has_ended = false;

    while (read(wal->fd, wal->frame, (size_t)frame_bytes) == frame_bytes) {
        bool ends, fits = frame_fits(wal, &ends);
        if (fits && is_damaged && has_ended)
            return true;
        is_damaged |= !fits;
        has_ended = fits && ends;
    }
    return false;
}

/* The sector with the header is unreadable. Each frame's checksum continues from the one stored in
 * the frame before, so valid frames can still be recognised by trying every page size. */
static bool has_frames(struct wal *wal)
{
    wal->is_big_endian = __BYTE_ORDER == __BIG_ENDIAN;
    for (uint32_t size = PAGE_BYTES_LEAST; size <= PAGE_BYTES_MOST; size *= 2) {
        ssize_t frame_bytes = FRAME_BYTES + (ssize_t)size;
        wal->page_bytes = size;
        for (off_t at = HEAD_BYTES;
             pread(wal->fd, wal->frame, (size_t)frame_bytes, at) == frame_bytes;
             at += frame_bytes) {
            bool ends;
            if (frame_fits(wal, &ends) && ends)
                return true;
            memcpy(wal->salts, wal->frame + 8, sizeof(wal->salts));
        }
    }
    return false;
}

int wal_check(const char *path, struct diag *diag)
{
    owned(free) char *name = text_format("%s-wal", path);
    owned(free) struct wal *wal = NEW(struct wal);
    owned(fd_close) int fd = wal->fd = open(name, O_RDONLY | O_CLOEXEC);
    uint8_t head[HEAD_BYTES];

    if (fd < 0 && errno != ENOENT)
        return diag_fail(diag, -errno, "%s cannot be read: %s", name, strerror(errno));
    if (fd < 0 || read(fd, head, sizeof(head)) != sizeof(head))
        return 0;
    if (head_fits(wal, head) ? !frames_are_damaged(wal) : !is_followed(wal) && !has_frames(wal))
        return 0;
    return diag_fail(diag, -EBADMSG,
                     "%s is damaged, and the commits after the damage cannot be "
                     "read: " STORE_LOSS_REMEDY,
                     name);
}
