/* last_move — tells which pool wrote a save that has no backup.
 *
 * A checkpoint records its pool. But a node can die before its last save is backed up, and that
 * save must not be converted for the pool that wrote it. The file .waferd/last-move in the output
 * directory therefore has the text "FROM TO", and the time of the job's latest move. */
#ifndef WAFERD_EXEC_FILES_RESTORE_LAST_MOVE_H
#define WAFERD_EXEC_FILES_RESTORE_LAST_MOVE_H

#include "exec/files/tree.h"

void last_move_write(const struct tree *tree, const char *from_pool, const char *to_pool);
void last_move_remove(const struct tree *tree);
/* The job's pool at that time, or NULL if it has not moved on this disk. The caller frees it. */
char *last_move_pool_at(const struct tree *tree, int64_t time_ns);

#endif
