/* held_starts — start orders of programs that wait briefly for their MLflow run. */
#ifndef WAFERD_SERVICES_HELD_STARTS_H
#define WAFERD_SERVICES_HELD_STARTS_H

#include "base/list.h"
#include "mlflow/delivery.h"
#include "runtime/daemon.h"

/* Whether the order starts a program that gets a run. */
bool start_wants_run(const Wafer__Mlflow *mlflow, const Wafer__StartJob *start);

/* True: an order of this job was already waiting. */
bool held_starts_add(struct list *held, uint64_t link, const Wafer__ToAgent *message);
/* Send the orders of `job`, or of all jobs if it is 0. `delivery` has their run, and may be NULL.
 */
void held_starts_release(struct list *held, struct daemon *daemon, uint64_t job,
                         const struct run_delivery *delivery);
void held_starts_extend(struct list *held); /* because the server is answering */
/* Send the orders that have waited too long, without a run. True: there were any. */
bool held_starts_expire(struct list *held, struct daemon *daemon);

/* The attempt number of the job's newest held start, or 0. */
uint32_t held_starts_attempt(const struct list *held, uint64_t job);

#endif
