/* storage — the bytes of checkpoints, logs and code snapshots that count against a quota.
 *
 * The core does not hold the checkpoints of ended jobs, so the controller reads the totals from
 * history and passes them to core_set_storage(). At the limit, meters.c starts no job. A running
 * job whose files are in its output directory, or are a loop's saves, loses only its backups. Other
 * jobs are stopped. */
#ifndef WAFERD_CORE_STORAGE_H
#define WAFERD_CORE_STORAGE_H

#include "core/state/state.h"

/* Whether a spent quota stops this running job. */
bool storage_stops(const struct job *job);
/* Why the job must skip the backup that it begins now, or NULL. The caller frees it. */
char *storage_skip_reason(const struct core *core, struct job *job);
/* Of the owner of a personal site. A limit of 0 means none. */
void storage_personal(const struct core *core, int64_t *ret_used_bytes, int64_t *ret_limit_bytes);
/* Why a snapshot of `bytes` does not fit in the party's quotas, or NULL. The caller frees it. */
char *storage_refusal(const struct core *core, const struct quota_party *party, int64_t bytes);
/* Of a user or project; 0 for a queue. */
int64_t storage_used(const struct core *core, const struct quota_scope *scope);
bool storage_is_spent(const struct core *core, const struct quota_scope *scope);
/* "3M of 2M of storage"; the caller frees. */
char *storage_text(const struct core *core, const struct quota_scope *scope);
int store_zone(const struct core *core); /* ZONE_NONE: there is no store, or no such zone */
/* The zone of the checkpoint store if the job may use it, or ZONE_NONE. */
int storage_zone(const struct core *core, const struct job *job);
void storage_free(struct core *core);

/* What is left of the job's tightest storage quota. False if it has none. */
bool storage_left(const struct core *core, const struct job *job, uint64_t *ret_bytes);

/* A write to the vault's disk has failed for lack of space. */
void storage_note_refusal(struct core *core);
/* The same for a program's write. Returns `detail` with the size of a personal vault, or NULL. */
char *storage_on_full_disk(struct core *core, const char *detail);
/* The limit that applies to a quota whose policy says `limit_bytes`. 0 stands for none. */
int64_t storage_limit(const struct core *core, const struct quota_scope *scope);

#endif
