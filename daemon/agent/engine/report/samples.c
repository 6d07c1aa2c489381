#include "engine/report/samples.h"

#include <stdlib.h>

#include "base/memory.h"
#include "model/message.h"

#define MESSAGE_SAMPLES 10000 /* a quarter of LIMIT_AGENT_BYTES at most */

struct curve *samples_of(struct samples *samples, uint64_t job)
{
    struct curve *curve = map_get(&samples->jobs, job);

    if (!curve) {
        curve = NEW(struct curve);
        map_put(&samples->jobs, job, curve);
    }
    return curve;
}

/* The curve is thinned if it has more than `share` samples, and dropped if that is too small. */
static void attach(struct samples *samples, uint64_t job, size_t share,
                   Wafer__ToController *message)
{
    struct curve *curve = map_remove(&samples->jobs, job), sent = { .limit = share };

    if (!curve)
        return;
    if (share >= 32)
        curve_add_curve(&sent, curve);
    MESSAGE_APPEND(message, samples, curve_samples(&sent, job));
    curve_donep(&sent);
    curve_donep(curve);
    free(curve);
}

void samples_attach(struct samples *samples, Wafer__ToController *message)
{
    const Wafer__Report *report = message->report;

    if (message->progress)
        attach(samples, message->progress->job, MESSAGE_SAMPLES, message);
    if (message->ended)
        attach(samples, message->ended->job, MESSAGE_SAMPLES, message);
    for (size_t i = 0; report && i < report->n_ended; i++)
        attach(samples, report->ended[i]->job, MESSAGE_SAMPLES / report->n_ended, message);
}

void samples_detach(Wafer__ToController *message)
{
    while (message->n_samples)
        free(message->samples[--message->n_samples]);
    free(message->samples);
    message->samples = NULL;
}

void samples_done(struct samples *samples)
{
    size_t cursor = 0;

    for (struct curve *curve; (curve = map_next(&samples->jobs, &cursor));) {
        curve_donep(curve);
        free(curve);
    }
    map_done(&samples->jobs);
}
