/* trainer_log — the lines that a trainer prints, gathered until the agent hands them on. Each names
 * its stream after its time, so that one log has all in the order in which they came. */
#ifndef WAFERD_ENGINE_TRAINER_LOG_H
#define WAFERD_ENGINE_TRAINER_LOG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"

enum trainer_stream {
    TRAINER_OUT, /* how the training goes */
    TRAINER_ERR, /* what is wrong with it */
    TRAINER_CTL, /* what is done with it: compiled, loaded, saved, stopped */
};

struct trainer_log {
    struct buffer text; /* whole lines */
    uint64_t offset;    /* of `text` in the log of the attempt */
    bool is_off;        /* all lines are dropped */
};

/* Add "2026-02-01T08:00:00.123Z out <words>\n". Words beyond 1 KiB are cut. */
void trainer_log_line(struct trainer_log *log, enum trainer_stream stream, int64_t now_us,
                      const char *format, ...) __attribute__((format(printf, 4, 5)));

/* How the training goes at a step. */
struct trainer_step {
    const char *device;
    uint64_t step;
    double loss;              /* NAN: it has none */
    double rate, global_rate; /* samples a second: of late, and since it began */
};

void trainer_log_step(struct trainer_log *log, int64_t now_us, const struct trainer_step *step);

/* Length of the longest run of whole lines within `limit` bytes at `text`; a longer first line is
 * taken whole. */
size_t trainer_log_chunk(const char *text, size_t length, size_t limit);

#endif
