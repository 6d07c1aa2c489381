/* provenance — a job's provenance from history, and its progress towards MLflow. */
#ifndef WAFERD_STORE_HISTORY_PROVENANCE_H
#define WAFERD_STORE_HISTORY_PROVENANCE_H

#include "core/core.h"
#include "store/store.h"

/* For an active or ended job. The caller frees both results; `ret_spec` may be NULL. */
int store_provenance(struct store *store, const struct core *core, const Wafer__Job *job,
                     Wafer__Provenance **ret, Wafer__JobSpec **ret_spec, struct diag *diag);

/* The jobs whose last Tracking message is open. */
int store_tracking_open(struct store *store, void (*each)(void *userdata, uint64_t job),
                        void *userdata, struct diag *diag);

#endif
