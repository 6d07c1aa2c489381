/* scratch_reuse — keeps the scratch directory of a short job for its owner's next job.
 *
 * Creating and deleting it costs more than a short program. The spare is WORK/UID/.spare-HASH, one
 * for each system. A directory that the program has changed is not kept. Classified and confined
 * jobs neither take nor leave one. */
#ifndef WAFERD_EXEC_ENVIRONMENT_SCRATCH_REUSE_H
#define WAFERD_EXEC_ENVIRONMENT_SCRATCH_REUSE_H

#include "spool/attempt.h"

/* Rename the spare to the scratch directory, unless that exists. */
bool scratch_take_spare(const struct attempt *attempt);
/* A hash of the attributes of the scratch directory, which a program can change. */
uint64_t scratch_fingerprint(const struct attempt *attempt);
/* Rename the scratch directory to the spare and unlock it. False: the caller must delete it. */
bool scratch_keep_spare(struct attempt *attempt);

#endif
