/* checkpoint — a job's files on this host at one moment, on their way into the vault.
 *
 * Errors  0, or a negative errno with the reason in `diag` */
#ifndef WAFERD_EXEC_FILES_CHECKPOINT_H
#define WAFERD_EXEC_FILES_CHECKPOINT_H

#include "exec/files/cache.h"
#include "exec/files/transfer.h"
#include "exec/files/tree.h"

/* Flags of a scan, for checkpoint_new(). */
#define FILE_SKIPPED (1U << 30) /* the version of the last checkpoint stands in for it */
#define FILE_LATER   (1U << 29) /* it belongs to an incomplete save after the resume point */

struct checkpoint {
    enum { CAPTURING, CAPTURED, UPLOADING, UPLOADED, REPORTED } stage;
    struct file_index index;
    const struct tree *tree;
    struct tree external; /* holds the announced save, if that is elsewhere; owns its root */
    bool has_new_save, is_final;
    bool is_private;              /* it is taken only for new private saves */
    struct strings private_saves; /* the names of those that it has */
    atomic_bool is_fixed;         /* it is a result that no later scan will correct */
    bool is_unchanged;            /* so it is uploaded only if another host has changes */
    bool is_awaited;              /* by `wafer ckpt announce` */
    bool may_skip;                /* see job_files_may_skip() */
    char *_Atomic skip_reason; /* the controller has refused it, which ends the upload; or NULL */
    uint64_t round;            /* counts the attempt's checkpoints */
    Wafer__CheckpointReport *report;
    Wafer__Originals *originals; /* NULL: it cannot be used in place */

    uint64_t *versions; /* of all its files */
    size_t version_count;
    struct indexed_file **unstored; /* what the capture protects */
    size_t unstored_count;
    struct capture capture;

    struct transfer *store;
    const struct file_index *base; /* whose pieces it may name; NULL: none */
    struct piece first_piece;
    /* The results of the upload. */
    char *changing;         /* an open file that changed while it was read, or NULL */
    bool was_overtaken;     /* the program rewrote a closed file before it was read */
    struct strings changed; /* the files of a fixed result that changed before they were read */
    struct digest index_digest;
    uint64_t index_bytes, file_bytes, piece_bytes, new_bytes;
};

/* The successor of `latest`. `files` is a scan in which the files of `save` have PART_OF_SAVE.
 * If `save` is NULL the resume point stays. */
struct checkpoint *checkpoint_new(const struct file_index *latest, const struct file_index *files,
                                  const Wafer__IndexedSave *save);
struct checkpoint *checkpoint_free(struct checkpoint *checkpoint); /* always NULL */

/* The entry of `index` that has the same bytes, or NULL. */
struct indexed_file *index_find_version(const struct file_index *index,
                                        const struct indexed_file *file);
/* Whether both have the same tree, resume point and private saves. */
bool index_is_same(const struct file_index *a, const struct file_index *b);
bool index_has_same_tree(const struct file_index *a, const struct file_index *b);
bool index_has_same_save(const struct file_index *a, const struct file_index *b);

/* Choose what to capture: the files that `base`, which may be NULL, does not have. */
void checkpoint_select(struct checkpoint *checkpoint, const struct file_index *base);
/* These two block, and take a checkpoint. -ESTALE: the save has changed meanwhile */
int checkpoint_capture(void *checkpoint, struct diag *diag);
int checkpoint_upload(void *checkpoint, struct diag *diag);

#endif
