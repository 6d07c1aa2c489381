/* reserve — keeps the last free space of the vault from the job or user that has filled it.
 *
 * The room is the free space above the margin of space.h. A holder must leave a reserve of one
 * sixth of what it holds, so one user leaves about a seventh of the vault for the saves of the
 * others. The minimum reserve is 2.5% of the file system, and at least 8 MiB. It binds every holder
 * that has more than the room and more than a quarter of that minimum.
 *
 * One minimum reserve sooner, the controller lists all running jobs in the file `admitted`. Those
 * of the user who holds the most may not write, and the others may use the reserve. It looks only
 * once a second, so without that file each write checks what its own job holds.
 *
 * Threads and errors are as in vault.h. */
#ifndef WAFERD_VAULT_RESERVE_H
#define WAFERD_VAULT_RESERVE_H

#include "model/file_index.h"
#include "vault/vault.h"

/* The most that one user may hold. INT64_MAX unless the vault is short of space. */
int64_t vault_holding_limit(struct vault *vault);
/* The disk space of the job's checkpoints, unfinished uploads, snapshot and logs. */
int64_t vault_job_bytes(struct vault *vault, uint64_t job);
/* Replace the list of running jobs. NULL `is_refused` removes it. */
int vault_admit(struct vault *vault, const uint64_t *jobs, const bool *is_refused, size_t count);
/* The file system of the vault, and its free space above the margin. False if it reports no size.
 */
bool vault_room(struct vault *vault, uint64_t *ret_device, uint64_t *ret_room_bytes);

struct room_wanted {
    uint64_t bytes;   /* that an upload and the next saves of programs need together */
    bool is_optional; /* the job continues without this backup, so it also yields to a quota */
    bool was_refused; /* by vault_probe_quota() */
};
/* -ENOSPC or -EDQUOT if the piece would go to the vault's directory, and that lacks the room. */
int vault_check_room(struct vault *vault, uint64_t job, const struct piece *piece,
                     struct room_wanted room, struct diag *diag);
/* False if a quota that the kernel does not report refuses `bytes` more. The test takes that space
 * for a moment; see io/disk_quota.h. */
bool vault_probe_quota(struct vault *vault, uint64_t bytes);
/* Check that the job may write `bytes` more. `held_bytes` begins as -1 and keeps the result of
 * vault_job_bytes() for the checks of one piece, because measuring a large job is slow.
 * -ENOSPC  the job holds too much
 * -EUSERS  its user does
 * -EBUSY   the controller has not listed this new job yet */
int vault_check_reserve(struct vault *vault, uint64_t job, uint64_t bytes, int64_t *held_bytes);

#endif
