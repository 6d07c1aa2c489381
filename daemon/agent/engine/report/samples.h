/* samples — the metric samples that an agent has not sent yet, by job.
 *
 * They travel with other messages, and wait here while the controller is unreachable. */
#ifndef WAFERD_ENGINE_REPORT_SAMPLES_H
#define WAFERD_ENGINE_REPORT_SAMPLES_H

#include "agent.pb-c.h"
#include "base/map.h"
#include "model/series/curve.h"

struct samples {
    struct map jobs;
};

void samples_done(struct samples *samples);
struct curve *samples_of(struct samples *samples, uint64_t job);

/* Move the samples of the jobs whose progress or end `message` reports into it. Call
 * samples_detach() once it has been sent. */
void samples_attach(struct samples *samples, Wafer__ToController *message);
void samples_detach(Wafer__ToController *message);

#endif
