/* transfer — the supervisor's access to the vault, through its agent.
 *
 * Any thread may call these functions. They wait through a restart of the agent or the controller.
 *
 * Errors  0, or a negative errno with the reason in `diag`; -ECANCELED once `is_closed` is set */
#ifndef WAFERD_EXEC_FILES_TRANSFER_H
#define WAFERD_EXEC_FILES_TRANSFER_H

#include <pthread.h>
#include <stdatomic.h>

#include "model/file_index.h"
#include "run.pb-c.h"

struct transfer {
    pthread_mutex_t lock;
    int agent;              /* borrowed; -1: not connected */
    atomic_bool is_patient; /* a failed write is repeated until it succeeds ... */
    atomic_bool may_skip;   /* ... unless the files being written have another lasting home */
    atomic_bool is_closed;
    bool reads_initial;       /* reads are from StartJob.initial, not from StartJob.resume */
    atomic_bool has_advanced; /* an upload has dealt with a piece; its observer clears this */
    unsigned failing_count;   /* of such writes */
    struct diag failure;
    _Atomic uint64_t fetched_bytes;
};

/* Call this before the previous descriptor is closed. */
void transfer_connect(struct transfer *store, int agent);
/* Why writes are being repeated, which the caller frees, or NULL. */
char *transfer_failure(struct transfer *store);

/* `left_bytes` is the size of this piece and all later ones, so that an upload that does not fit
 * is refused at its first piece. */
int transfer_put_piece(struct transfer *store, const struct piece *piece, const void *bytes,
                       uint64_t left_bytes, struct diag *diag);
int transfer_put_index(struct transfer *store, uint64_t step, const struct buffer *packed,
                       struct diag *diag);
/* These read the checkpoint that the attempt resumes from, and replace the contents of `ret`. */
int transfer_get_piece(struct transfer *store, const struct piece *piece, struct buffer *ret,
                       struct diag *diag);
int transfer_get_shard(struct transfer *store, uint32_t shard, struct buffer *ret,
                       struct diag *diag);
/* For a shard that does not fit in memory. `take` sees each byte once. */
int transfer_stream_shard(struct transfer *store, uint32_t shard,
                          int (*take)(void *userdata, const uint8_t *bytes, size_t length,
                                      struct diag *diag),
                          void *userdata, struct diag *diag);
/* The same for a piece. The caller checks its length. */
int transfer_stream_piece(struct transfer *store, const struct piece *piece,
                          int (*take)(void *userdata, const uint8_t *bytes, size_t length,
                                      struct diag *diag),
                          void *userdata, struct diag *diag);

#endif
