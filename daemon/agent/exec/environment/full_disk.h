/* full_disk — finds a full file system among those that a program has written to. */
#ifndef WAFERD_EXEC_ENVIRONMENT_FULL_DISK_H
#define WAFERD_EXEC_ENVIRONMENT_FULL_DISK_H

#include <stdbool.h>
#include <stdint.h>

#include "spool/attempt.h"

/* Returns a phrase such as "the disk at /home is full", which the caller frees, or NULL.
 * `save_bytes` is the size of one save, if that is known. `saw_quota_error`: the program printed
 * the message of EDQUOT, which is the only evidence of a quota on NFS. */
char *full_disk_find(const struct attempt *attempt, uint64_t save_bytes, bool saw_quota_error,
                     uint64_t *ret_device);
/* Delete the owner's cached images on that device that no unfinished job has used here. Those of
 * files stay: the file may have changed, and only the controller knows whether a job needs them. */
void full_disk_free_images(const struct attempt *attempt, uint64_t device);

#endif
