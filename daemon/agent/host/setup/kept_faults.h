/* kept_faults — passes injected faults to the next agent when `wafer up` restarts the controller.
 * See KEPT_FAULTS_NAME. Both functions do nothing if `spool` is NULL. */
#ifndef WAFERD_HOST_SETUP_KEPT_FAULTS_H
#define WAFERD_HOST_SETUP_KEPT_FAULTS_H

#include "engine/agent.h"

void kept_faults_save(const char *spool, const struct agent *agent);
void kept_faults_restore(const char *spool, struct agent *agent);

#endif
