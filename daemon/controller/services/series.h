/* series — collects the metric samples of running jobs, and writes them behind to metrics.db.
 *
 * A program's series is durable before the core learns that its attempt has ended. A modelled job's
 * is written just afterwards. Each is also written at least once a minute, and at shutdown. If the
 * file is unusable, jobs still run and only active jobs have a series.
 *
 * The load alone is written without a sync. While it does not change, it is not written at all. */
#ifndef WAFERD_SERVICES_SERIES_H
#define WAFERD_SERVICES_SERIES_H

#include "model/series/curve.h"
#include "runtime/daemon.h"

int series_new(struct daemon *daemon, struct series **ret, struct diag *diag);
void series_flush(struct series *series);          /* at shutdown, even if a worker hangs */
struct series *series_free(struct series *series); /* after the workers; always NULL */

/* Call this before the core sees the message. Only a host of the current attempt is believed. */
void series_on_agent(struct series *series, const char *host, const Wafer__ToController *message);
void series_on_record(struct series *series, const Wafer__Record *record);

/* Copy the series of an active or ended job into the empty curve `ret`. */
int series_read(struct series *series, uint64_t job, struct curve *ret, struct diag *diag);

#endif
