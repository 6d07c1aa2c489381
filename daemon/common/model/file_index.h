/* file_index — the files of a program's checkpoint, and where their bytes are stored.
 *
 * A piece is an immutable object in the vault: part of a large file, or many small files. An extent
 * is a range of a piece. Checkpoints of one job share pieces.
 *
 * An index describes views of the job's directory: as it is (the tree), and as it was at the latest
 * complete save. A path has one entry for each version. The third view has the private saves of the
 * job's adapter, or in an older index the directory at the save before. Every release keeps the
 * pieces of that view, and none exports or restores it as the job's files.
 *
 * Errors  0, or a negative errno with the reason in `diag` */
#ifndef WAFERD_MODEL_FILE_INDEX_H
#define WAFERD_MODEL_FILE_INDEX_H

#include "base/buffer.h"
#include "base/diag.h"
#include "base/digest.h"
#include "files.pb-c.h"

#define PIECE_BYTES_MAX      (16 << 20)
#define SMALL_FILE_BYTES     (1 << 20) /* smaller files share a piece */
#define INDEX_PATH_BYTES     4000
#define INDEX_BYTES_MAX      (INT64_C(2) << 30)
#define OWN_DIRECTORY        ".waferd" /* Waferd also adds .waferd-job and waferd-phases.json */
#define PRIVATE_PREFIX       OWN_DIRECTORY "/private"
#define PRIVATE_SAVES        "waferd-private" /* see exec/files/private_saves.h */
#define PRIVATE_SAVES_PREFIX OWN_DIRECTORY "/" PRIVATE_SAVES

/* Of a save. The values are stored. An older index may have 2, for a guess. */
enum certainty {
    SAVE_NONE,
    SAVE_GUESSED,
    SAVE_NAMED = 3,
    SAVE_MARKED,
    SAVE_ANNOUNCED,
};

enum file_flag { /* stored */
                 IN_TREE = 1 << 0,
                 IN_SAVE = 1 << 1,
                 IN_PREVIOUS = 1 << 2,
                 IN_PRIVATE = IN_PREVIOUS, /* below PRIVATE_SAVES_PREFIX */
                 PART_OF_SAVE = 1 << 3,    /* not merely in its view */
                 PART_OF_PREVIOUS = 1 << 4,
                 FILE_OPEN = 1 << 5,       /* for writing, so it may be incomplete */
                 FILE_APPENDED = 1 << 6,   /* it grows at its end, like a log */
                 FILE_RESTORED = 1 << 7,   /* and not changed since */
                 FILE_EXTERNAL = 1 << 8,   /* announced from outside the job's directories */
                 FILE_BORROWED = 1 << 9,   /* another host lists it; never stored */
                 FILE_DIRECTORY = 1 << 10, /* the type, which `mode` repeats */
                 FILE_LINK = 1 << 11,
};
#define FILE_VIEWS (IN_TREE | IN_SAVE | IN_PREVIOUS)
#define FILE_PARTS (PART_OF_SAVE | PART_OF_PREVIOUS)

struct piece {
    uint64_t term, epoch, step;
    uint32_t member, number, bytes;
};

struct extent {
    struct piece piece;
    uint32_t offset, bytes;
    struct digest digest;
    uint32_t crc32c; /* 0: none */
};

struct indexed_file {
    char *path, *target;
    uint32_t mode, flags;
    uint32_t member; /* the host whose index listed it */
    uint64_t bytes;
    uint64_t version; /* random; the same version has the same bytes */
    uint64_t tail;    /* a hash of its last bytes; never stored */
    int64_t modified_ns, changed_ns;
    struct extent *extents;
    size_t extent_count;
};

struct file_index { /* zeroed: empty */
    Wafer__IndexHeader *header;
    struct indexed_file *files; /* in path order, so a directory's contents follow it */
    size_t count, capacity;
};

#define index_foreach(index, file)                                                                 \
    for (struct indexed_file * (file) = (index)->files;                                            \
         (file) && (file) < (index)->files + (index)->count; (file)++)

static inline bool file_is_regular(const struct indexed_file *file)
{
    return !(file->flags & (FILE_DIRECTORY | FILE_LINK));
}

int path_compare(const char *a, const char *b);
bool path_is_within(const char *path, const char *directory); /* or the same */
static inline bool file_is_of_private_save(const struct indexed_file *file)
{
    return file->flags & IN_PRIVATE && path_is_within(file->path, PRIVATE_SAVES_PREFIX);
}
/* Relative, not too long, and without empty, "." or ".." components. */
bool path_is_safe(const char *path);

int piece_compare(const struct piece *a, const struct piece *b);
struct piece piece_from_message(const Wafer__Piece *message);
Wafer__Piece piece_message(const struct piece *piece);
/* `bytes` is the whole piece. */
bool extent_is_intact(const struct extent *extent, const uint8_t *bytes);

void index_donep(struct file_index *index);
void index_copy(struct file_index *to, const struct file_index *from); /* replaces */
/* Append a copy. The result is valid until the next change. */
struct indexed_file *index_add(struct file_index *index, const struct indexed_file *file);
/* Restore the order, and drop the entries that are in no view. */
void index_sort(struct file_index *index);
/* The version of `path` that has one of `flags`, or NULL. */
struct indexed_file *index_find(const struct file_index *index, const char *path, uint32_t flags);
/* All extents, ordered by piece. The caller frees the array. */
const struct extent **index_extents(const struct file_index *index, size_t *ret_count);

void index_pack(const struct file_index *index, struct buffer *ret);
/* Add the files of one host's index, unsorted. The first header is kept, and gets the deleted
 * paths of the others. -EBADMSG */
int index_parse(struct file_index *index, uint32_t member, const struct buffer *packed,
                struct diag *diag);

/* Combine the hosts' indexes for host `member` of `member_count`. If several hosts wrote different
 * files under one path, each gets its own back. A version whose host is gone is renamed to
 * .waferd/host-N/PATH. */
void index_merge(struct file_index *index, uint32_t member, uint32_t member_count);

#endif
