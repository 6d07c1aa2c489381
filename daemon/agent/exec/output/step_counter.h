/* step_counter — derives one global step from the counters that a program prints.
 *
 * Output can mix epochs, counters that start again in each epoch, and the progress bars of
 * preprocessing, training and evaluation. Only the most reliable source seen so far is followed. */
#ifndef WAFERD_EXEC_OUTPUT_STEP_COUNTER_H
#define WAFERD_EXEC_OUTPUT_STEP_COUNTER_H

#include <stdbool.h>
#include <stdint.h>

#define STEP_MAX UINT64_C(1000000000000)

enum step_source { SOURCE_NONE, SOURCE_EPOCH, SOURCE_TEXT, SOURCE_BAR, SOURCE_TEXT_WITH_LOSS };

struct counters { /* of one line; each is below STEP_MAX */
    bool has_count, has_epoch, has_loss, is_bar;
    uint64_t count, total, epoch; /* total 0: none */
};

struct step_counter {     /* zeroed at first */
    uint64_t expected;    /* the step that the attempt should continue from */
    uint64_t planned;     /* the total of an earlier attempt; 0: unknown */
    uint64_t step, total; /* the result; total 0: unknown */
    bool is_new_source;   /* the last line replaced the source, so the step may have fallen */

    enum step_source source;
    bool has_epoch, has_loss;
    uint64_t first_epoch, epoch;
    struct counters last;      /* accepted from the source */
    struct counters other_bar; /* the newest bar, if it was not accepted and is not full */
    uint64_t offset;           /* the steps of earlier epochs, or of earlier attempts */
};

/* Returns true if the line gave a step. */
bool step_counter_read(struct step_counter *steps, struct counters line);

#endif
