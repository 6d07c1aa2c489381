/* supervisor — runs one attempt as the job's owner: restores its checkpoint, starts its ranks,
 * logs their output, uploads their checkpoints, and records how the attempt ended. It needs its
 * agent only for transfers. */
#ifndef WAFERD_EXEC_SUPERVISOR_SUPERVISOR_H
#define WAFERD_EXEC_SUPERVISOR_SUPERVISOR_H

#include <signal.h>

#include "spool/attempt.h"

/* `signals` (SIGCHLD and SIGTERM) are blocked. Returns the exit status: 0 once the end is recorded
 * and no process of the job is left. Frees nothing, as the process ends. */
int supervisor_run(struct attempt *attempt, const sigset_t *signals);

#endif
