/* advance — decides whether a new save is progress, which gives a failing job its retries back.
 *
 * A save is *doubtful* if it is only guessed, or if its name has a date or a time. A program may
 * create such a file at every start. It counts only if the program has printed a higher step than
 * at any earlier save, or has saved twice in this attempt. */
#ifndef WAFERD_EXEC_OUTPUT_ADVANCE_H
#define WAFERD_EXEC_OUTPUT_ADVANCE_H

#include "exec/files/saves/format.h"
#include "exec/output/progress.h"

struct advance {
    Wafer__IndexHeader *header; /* of the checkpoint that has the new save */
    const struct listing *listing;
    const struct progress *progress;
    int64_t began_ns;     /* when the program started, by the clock of its files */
    uint64_t step_offset; /* the earlier steps that the name of the save does not count */
    bool has_saved;       /* this attempt has an earlier checkpoint with a new save */
};

/* Also raises the header's highest step. */
bool advance_is_progress(const struct advance *advance);
/* Whether the name of the save shows that it is later than the one at `path`, which may be NULL. */
bool advance_follows(const struct advance *advance, const char *path);
/* Whether a restart from the save would show that the program loads it. */
bool advance_suits_drill(const struct advance *advance);

#endif
