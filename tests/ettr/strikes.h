/* strikes — what goes wrong under one job in 54 days: the same list for the controller that is
 * measured and for the ideal one that it is measured against.
 *
 * Systems fail in the ways that daemon/agent/engine/chance.c has from the field, and as often
 * beside each other: 81 % say so, 15 % hang, 4 % compute what is wrong. That is what a published
 * time between failures counts. They get slow besides, for 30 s to 10 h, at 1.1 to 1.5 times the
 * time of a step. Who failed is repaired within 1 to 48 hours. In 54 days 47 stops are planned
 * (arXiv 2407.21783), and each fifth day the loss has a spike, which mostly heals. */
#ifndef WAFERD_TESTS_ETTR_STRIKES_H
#define WAFERD_TESTS_ETTR_STRIKES_H

#include <stddef.h>
#include <stdint.h>

enum strike_kind {
    STRIKE_FAILURE, /* a system says that it has failed */
    STRIKE_HANG,    /* it goes on talking, and its steps stand still */
    STRIKE_SLOW,
    STRIKE_NAN,     /* the loss of one step is no number, by the fault of a system */
    STRIKE_OUTLIER, /* the gradients of a system are not like those of the others */
    STRIKE_SPIKE,   /* the loss is off */
    STRIKE_PLANNED, /* an operator wants it */
};

#define STRIKE_KINDS (STRIKE_PLANNED + 1)

struct strike {
    int64_t at_us;
    enum strike_kind kind;
    unsigned victim;     /* of the systems of the job, counted round */
    int64_t span_us;     /* until the system can be used again, or is quick */
    int64_t value_micro; /* STRIKE_SLOW, STRIKE_OUTLIER: so many times; STRIKE_SPIKE: steps */
};

struct strikes {
    struct strike *items; /* rising times */
    size_t count, capacity;
};

/* For `total_us`, with one failure in `between_us` on average; the same seed, the same strikes. */
void strikes_init(struct strikes *strikes, uint64_t seed, int64_t between_us, int64_t total_us);
void strikes_done(struct strikes *strikes);

#endif
