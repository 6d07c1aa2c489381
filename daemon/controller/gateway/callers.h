/* callers — adds the gateway's logged requests to the stored totals of their callers.
 *
 * The log is a datagram socket. It drops lines when it is full, and while the controller is away.
 * HAProxy's own count of finished requests shows how many lines are missing.
 *
 * Threads  callers_store() runs in a worker, between callers_hand_over() and callers_compare() */
#ifndef WAFERD_GATEWAY_CALLERS_H
#define WAFERD_GATEWAY_CALLERS_H

#include "gateway/haproxy.h"
#include "store/history/caller_totals.h"

struct callers;

struct callers *callers_new(const char *state_dir);
struct callers *callers_free(struct callers *callers); /* always NULL */

/* One line of HAProxy's process `worker`. `request` is NULL if it had no valid access token. */
void callers_count(struct callers *callers, const char *service, long worker,
                   const struct caller_total *request);
/* Follow the services of `routes`, and set the counted requests aside for callers_store(). */
void callers_hand_over(struct callers *callers, const struct gateway_routes *routes,
                       int64_t now_us);
/* After a failure, the next call tries again. */
int callers_store(struct callers *callers, struct diag *diag);
/* Look for missing lines. Call this when the log is empty. `counters` may be NULL. */
void callers_compare(struct callers *callers, long worker, const char *counters);
/* The controller stops HAProxy, so no request can be missed before the next start. */
void callers_note_stop(struct callers *callers);

#endif
