/* Pieces as files of the vault's directory. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>

#include "base/memory.h"
#include "vault/directory.h"
#include "vault/inside.h"
#include "vault/piece_store.h"
#include "vault/reserve.h"

enum { BLOCK_BYTES = 256 << 10, CHECK_BYTES = 1 << 20, MAKE_TRIES = 10 };

int piece_directory_open(struct vault *vault, uint64_t job, bool make, int *ret_fd)
{
    int (*next)(int, const char *, int *) = make ? directory_make : directory_open;
    owned(free) char *name = text_format("%" PRIu64, job);
    owned(fd_close) int parent = -1;
    int r = next(vault->checkpoints, name, &parent);

    return r < 0 ? r : next(parent, PIECES_DIRECTORY, ret_fd);
}

static int explain(int error, struct diag *diag)
{
    return error < 0 ? diag_fail(diag, error, "%s", vault_reason(error)) : 0;
}

static size_t block_length(const struct piece *piece, size_t offset)
{
    return piece->bytes - offset < BLOCK_BYTES ? piece->bytes - offset : BLOCK_BYTES;
}

static int create(struct vault *vault, uint64_t job, const struct piece *piece,
                  struct content *content)
{
    char name[PIECE_NAME_SIZE];
    int r = -ENOENT;

    piece_format(name, piece);
    /* A sweep removes an empty directory, perhaps just now. */
    for (int tries = 0; r == -ENOENT && tries < MAKE_TRIES; tries++) {
        owned(fd_close) int directory = -1;
        r = piece_directory_open(vault, job, true, &directory);
        if (r == 0)
            r = file_remove(directory, name);
        if (r == 0)
            r = space_check(directory, SPACE_CHECKPOINT, piece->bytes);
        if (r == 0)
            r = content_open(content, directory, name, O_RDWR | O_CREAT | O_EXCL);
    }
    return r == 0 && encryption_covers(vault, job) ? content_encrypt(content) : r;
}

static int put(struct vault *vault, uint64_t job, const struct piece *piece,
               const struct vault_io *io, struct diag *diag)
{
    const struct vault_place place = { job, piece->step, piece->term, piece->epoch };
    owned(content_close) struct content content = content_of_piece(vault, job, piece);
    owned(free) uint8_t *block = memory_resize(NULL, 1, BLOCK_BYTES);
    int64_t held_bytes = -1;
    int r = place_is_committed(vault, &place) ? -EEXIST : create(vault, job, piece, &content);

    for (size_t offset = 0; r == 0 && offset < piece->bytes; offset += BLOCK_BYTES) {
        size_t length = block_length(piece, offset);
        if (offset % CHECK_BYTES == 0) /* other pieces are being written meanwhile */
            r = vault_check_reserve(vault, job, piece->bytes - offset, &held_bytes);
        if (r == 0)
            r = io->move(io->userdata, block, length);
        if (r == 0)
            r = content_append(&content, block, length, offset + length == piece->bytes);
    }
    if (r == 0 && fsync(content.fd) < 0)
        r = -errno;
    if (r == 0) /* so that verification reads the disk */
        posix_fadvise(content.fd, 0, 0, POSIX_FADV_DONTNEED);
    else if (content.fd >= 0) /* by now its name may be a retry's */
        (void)!ftruncate(content.fd, 0);
    return explain(r, diag);
}

static int get(struct vault *vault, const struct vault_place *place, const struct piece *piece,
               const struct vault_io *io, struct diag *diag)
{
    owned(content_close) struct content content = content_of_piece(vault, place->job, piece);
    owned(free) uint8_t *block = memory_resize(NULL, 1, BLOCK_BYTES);
    owned(fd_close) int directory = -1;
    char name[PIECE_NAME_SIZE];
    int r = piece_directory_open(vault, place->job, false, &directory);

    piece_format(name, piece);
    if (r == 0)
        r = content_open(&content, directory, name, O_RDONLY);
    if (r == 0 && content.bytes != piece->bytes)
        r = -EBADMSG;
    for (size_t offset = 0; r == 0 && offset < piece->bytes; offset += BLOCK_BYTES) {
        r = content_read(&content, offset, block, block_length(piece, offset));
        if (r == 0)
            r = io->move(io->userdata, block, block_length(piece, offset));
    }
    if (r == 0)
        posix_fadvise(content.fd, 0, 0, POSIX_FADV_DONTNEED);
    return explain(r, diag);
}

/* Also makes the names durable, which verification relies on. */
static int list(struct vault *vault, uint64_t job, struct piece_list *ret, struct diag *diag)
{
    owned(fd_close) int directory = -1;
    owned(closedir) DIR *entries = NULL;
    int r = piece_directory_open(vault, job, false, &directory);

    if (r == 0)
        r = directory_sync(directory);
    if (r == 0)
        r = directory_list(directory, &entries);
    for (struct dirent *entry; r == 0 && (entry = readdir(entries));)
        piece_list_add(ret, entry->d_name);
    return r == -ENOENT ? 0 : explain(r, diag);
}

static int remove_pieces(struct vault *vault, uint64_t job, const struct piece *pieces,
                         size_t count, struct diag *diag)
{
    owned(fd_close) int directory = -1;
    char name[PIECE_NAME_SIZE];
    int r = piece_directory_open(vault, job, false, &directory);

    for (size_t i = 0; r == 0 && i < count; i++) {
        piece_format(name, &pieces[i]);
        r = file_remove(directory, name);
    }
    return r == -ENOENT ? 0 : explain(r, diag);
}

const struct piece_store_ops piece_directory_ops = {
    .put = put, .get = get, .list = list, .remove = remove_pieces
};
