#include "vault/reserve.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "base/buffer.h"
#include "base/memory.h"
#include "io/disk_quota.h"
#include "io/files.h"
#include "io/system.h"
#include "model/file_index.h"
#include "vault/directory.h"
#include "vault/inside.h"
#include "vault/pieces.h"

#define ADMITTED_FILE "admitted"
enum { RESERVE_MIN_BYTES = 8 << 20, RESERVE_FRACTION = 40, HOLDING_FRACTION = 6 };
enum { ADMITTED_BYTES_MAX = 16 << 20 };

/* The most that a holder may have if it writes `bytes` more. INT64_MAX if none can have so much.
 * With `is_early`, the limit applies one minimum reserve sooner. */
static int64_t limit_of(const struct vault *vault, bool is_early, uint64_t bytes)
{
    uint64_t room, total;

    if (!space_room(vault->checkpoints, SPACE_CHECKPOINT, &room, &total))
        return INT64_MAX;
    uint64_t minimum = total / RESERVE_FRACTION;
    if (minimum < RESERVE_MIN_BYTES)
        minimum = RESERVE_MIN_BYTES;
    if (is_early)
        bytes += minimum;
    if (room < minimum + bytes)
        return (int64_t)(room > minimum / 4 ? room : minimum / 4);
    uint64_t left = room - bytes;
    return left >= (total - room) / HOLDING_FRACTION ? INT64_MAX
                                                     : (int64_t)(left * HOLDING_FRACTION);
}

int64_t vault_holding_limit(struct vault *vault)
{
    return limit_of(vault, true, PIECE_BYTES_MAX);
}

static int64_t folder_bytes(int parent, uint64_t job)
{
    owned(free) char *path = text_format("/proc/self/fd/%d/%" PRIu64, parent, job);

    return (int64_t)disk_usage_bytes(path, "");
}

int64_t vault_job_bytes(struct vault *vault, uint64_t job)
{
    return folder_bytes(vault->checkpoints, job) + folder_bytes(vault->logs, job);
}

bool vault_room(struct vault *vault, uint64_t *ret_device, uint64_t *ret_room_bytes)
{
    struct stat status;
    uint64_t total;

    if (fstat(vault->checkpoints, &status) < 0)
        return false;
    *ret_device = status.st_dev;
    return space_room(vault->checkpoints, SPACE_CHECKPOINT, ret_room_bytes, &total);
}

bool vault_probe_quota(struct vault *vault, uint64_t bytes)
{
    /* A disk that visibly lacks the room refuses the backup anyway. */
    if (space_check(vault->checkpoints, SPACE_CHECKPOINT, bytes) < 0)
        return true;
    return !disk_quota_read(vault->checkpoints, ".").may_be_hidden ||
           !disk_quota_refuses(vault->checkpoints, ".", bytes);
}

static int find_shortage(const struct vault *vault, struct room_wanted room)
{
    if (!room.bytes)
        return 0;
    if (space_check(vault->checkpoints, SPACE_CHECKPOINT, room.bytes) < 0)
        return -ENOSPC;
    if (!room.is_optional)
        return 0;
    return room.was_refused || disk_quota_read(vault->checkpoints, ".").left_bytes < room.bytes
               ? -EDQUOT
               : 0;
}

int vault_check_room(struct vault *vault, uint64_t job, const struct piece *piece,
                     struct room_wanted room, struct diag *diag)
{
    const struct vault_place place = { job, piece->step, piece->term, piece->epoch };
    Wafer__PieceAccess *access = NULL;
    int shortage = find_shortage(vault, room);

    if (!shortage)
        return 0;
    int r = vault_piece_locate(vault, &place, piece, (struct piece_use){ .writes = true }, &access,
                               diag);
    if (r == 0 && !access)
        r = diag_fail(diag, shortage,
                      "no space left %s for a backup and the program's next two saves",
                      shortage == -EDQUOT ? "under the disk quota" : "on the disk");
    wafer__piece_access__free_unpacked(access, NULL);
    return r;
}

/* Each id has a newline before and after it. That of a refused job begins with a minus sign. */
int vault_admit(struct vault *vault, const uint64_t *jobs, const bool *is_refused, size_t count)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    if (!is_refused)
        return file_remove(vault->root, ADMITTED_FILE);
    buffer_append_text(&text, "\n");
    for (size_t i = 0; i < count; i++)
        buffer_format(&text, "%s%" PRIu64 "\n", is_refused[i] ? "-" : "", jobs[i]);
    return file_write(vault->root, ADMITTED_FILE, SPACE_METADATA, buffer_data(&text), text.length,
                      true);
}

static bool has_line(const struct buffer *text, const char *sign, uint64_t job)
{
    owned(free) char *line = text_format("\n%s%" PRIu64 "\n", sign, job);

    return memmem(buffer_data(text), text->length, line, strlen(line));
}

int vault_check_reserve(struct vault *vault, uint64_t job, uint64_t bytes, int64_t *held_bytes)
{
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;
    int64_t limit = limit_of(vault, false, bytes);

    if (limit == INT64_MAX)
        return 0;
    if (files_read_path(vault->root, ADMITTED_FILE, ADMITTED_BYTES_MAX, &list) == 0 && list.length)
        return has_line(&list, "", job) ? 0 : has_line(&list, "-", job) ? -EUSERS : -EBUSY;
    if (*held_bytes < 0)
        *held_bytes = vault_job_bytes(vault, job);
    return *held_bytes <= limit ? 0 : -ENOSPC;
}
