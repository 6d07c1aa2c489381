/* curve — a bounded list of the steps and losses that a job reported, and of its load.
 *
 * A full curve is thinned evenly over time. Evaluations, losses and bare steps each have their own
 * share, so frequent steps never displace rare evaluations. The first and last of each kind stay.
 */
#ifndef WAFERD_MODEL_SERIES_CURVE_H
#define WAFERD_MODEL_SERIES_CURVE_H

#include <stddef.h>
#include <stdint.h>

#include "api.pb-c.h"
#include "model/series/load.h"

#define CURVE_POINTS 2000
#define SAMPLE_NONE  INT64_MIN

struct sample {
    int64_t time_us;
    uint32_t attempt;
    uint64_t step;
    int64_t loss_micro, eval_micro; /* or SAMPLE_NONE */
    double exact_loss, exact_eval;  /* 0: the millionths are exact */
};

struct curve {
    struct sample *items; /* ordered by attempt, then time */
    size_t count, capacity;
    size_t limit;       /* at least 32; 0: CURVE_POINTS */
    struct loads loads; /* at most a 16th of `limit`; without one, CURVE_POINTS */
};

void curve_donep(struct curve *curve); /* leaves it empty */

/* A sample older than the last one is ignored, so messages may be repeated. One for the same step
 * is merged into the last. */
void curve_add(struct curve *curve, struct sample sample);
/* Returns whether it has added a point of the load; see loads_add(). */
bool curve_add_load(struct curve *curve, const Wafer__Samples__Load *point);
bool curve_add_all(struct curve *curve, const Wafer__Samples *samples); /* likewise */
void curve_add_curve(struct curve *curve, const struct curve *other);
bool curve_is_empty(const struct curve *curve);

/* One block, which the caller releases with free(). */
Wafer__Samples *curve_samples(const struct curve *curve, uint64_t job);

/* Steps per second up to this point, in millionths, or SAMPLE_NONE. */
int64_t curve_rate_micro(const struct curve *curve, size_t index);
/* Free with wafer__series__free_unpacked(). */
Wafer__Series *curve_view(const struct curve *curve, uint64_t job);
/* Give `response` the body that was asked for: that view, or the view of the load. Returns it. */
ProtobufCMessage *curve_answer(const struct curve *curve, uint64_t job,
                               const Wafer__SeriesRequest *asked, Wafer__Response *response);

#endif
