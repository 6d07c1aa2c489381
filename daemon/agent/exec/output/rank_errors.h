/* rank_errors — reads standard error for signs that a program has failed with or without RANK.
 *
 * The final traceback is the last one with those that are chained to it, up to the end of the
 * output. Pure. */
#ifndef WAFERD_EXEC_OUTPUT_RANK_ERRORS_H
#define WAFERD_EXEC_OUTPUT_RANK_ERRORS_H

#include <stdbool.h>

struct rank_errors {
    bool mentions_ranks;  /* some line is about ranks, which is enough for advice */
    bool saw_group_frame; /* some traceback leads through the set-up of a GPU or process group */
    struct {
        bool has_begun;
        bool is_chained; /* the next traceback continues this one */
        bool names_rank; /* it has a variable such as RANK, or a function of that set-up */
        bool lacks_rank; /* it, or an error without a traceback, misses such a variable */
    } final;
};

void rank_errors_read(struct rank_errors *errors, const char *line);

#endif
