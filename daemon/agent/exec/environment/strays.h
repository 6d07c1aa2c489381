/* strays — files that a program writes beside its private directory, such as ../results.
 *
 * Once the program has ended, they move to STRAYS_DIRECTORY in the checkpoint directory, so they
 * are stored as outputs. A later attempt finds symbolic links in their places. */
#ifndef WAFERD_EXEC_ENVIRONMENT_STRAYS_H
#define WAFERD_EXEC_ENVIRONMENT_STRAYS_H

#include "model/file_index.h"
#include "spool/attempt.h"

#define STRAYS_DIRECTORY OWN_DIRECTORY "/parent"

/* Returns whether any were moved. */
bool strays_collect(const struct attempt *attempt);
/* Whether any have not been collected. */
bool strays_exist(const struct attempt *attempt);
void strays_link(const struct attempt *attempt);

#endif
