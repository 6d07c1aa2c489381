/* rows — the journal in etcd.
 *
 *   leader        the leader's name, under its lease. Its create_revision is the fencing token
 *   head          the end of the journal: the next sequence and the hash chain
 *   rows/SEQ      a header, and the first part of the row that starts at SEQ
 *   parts/SEQ/N   the further parts of a large row, which are written before it */
#ifndef WAFERD_STANDBY_ROWS_H
#define WAFERD_STANDBY_ROWS_H

#include "standby/etcd.h"
#include "store/files/row.h"

struct head {
    char text[24 + DIGEST_HEX_SIZE];
};
struct head rows_head(uint64_t next_sequence, const struct digest *chain);

/* Append `row`, which follows the chain `previous`. Repeating the call is harmless.
 * -EAGAIN  the outcome is unknown
 * -ESTALE  `token` is not the leader's, or etcd's journal ends elsewhere */
int rows_append(struct etcd *etcd, int64_t token, const struct row *row,
                const struct digest *previous, struct diag *diag);

/* These add operations to the next transaction. */
void rows_get(struct etcd *etcd, uint64_t from, unsigned limit);
void rows_delete(struct etcd *etcd, uint64_t before);

/* Decode a result of rows_get(), and fetch its other parts. `ret` points into the empty buffer
 * `bytes`. The caller checks the chain. -EAGAIN, -ESTALE */
int rows_read(struct etcd *etcd, const json_t *pair, struct buffer *bytes, struct row *ret,
              struct diag *diag);

#endif
