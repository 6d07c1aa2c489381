/* checkpoints — from the first shard to the last deletion.
 *
 *     WRITING -> WRITTEN -> COMMITTED -> VERIFIED -> DELETING -> DELETED
 *        \-> INCOMPLETE ------------------------------^
 *                               \-> CORRUPT ----------^
 *
 * WRITTEN is the agent's word that all shards are in the vault; COMMITTED that the manifest is;
 * only the record of that makes it something to resume from, once it was read back. A checkpoint
 * without a backup may still be usable; see in_place.h. */
#ifndef WAFERD_CORE_CHECKPOINTS_H
#define WAFERD_CORE_CHECKPOINTS_H

#include "core/state/state.h"

/* The newest checkpoint of its own that the job may resume from; NULL: from its origin, or the
 * beginning. The first may be in place, and the second is stored. */
const Wafer__CheckpointState *checkpoint_newest(const struct job *job);
const Wafer__CheckpointState *checkpoint_to_resume(const struct job *job);
/* The one that a person named to resume from is not there any more, and nothing came after it. */
bool checkpoint_named_is_lost(const struct job *job);
/* An attempt could not read what it was to start from: it is read back. False: it is known to be
 * damaged, and there is nothing else that the next one may start from. */
bool checkpoint_unreadable(struct core *core, struct job *job, const char *why);
/* The newest step that the job could go back to if this checkpoint (or NULL) were not there. */
uint64_t checkpoint_committed_without(const struct job *job, const struct checkpoint *lost);
/* Hold a pending program that has lost all of its saves, so that its owner decides whether it
 * restarts. Call it when a job may have become pending. `id` may be of a job that has left memory. */
void checkpoint_hold_if_lost(struct core *core, uint64_t id);
/* Whether the job is held for that reason, so that a release accepts the loss. */
bool checkpoint_loss_is_reported(const struct job *job);
/* A verdict is to come that may give it a newer one. */
bool checkpoint_is_awaited(const struct job *job);
/* Whether the checkpoint only adds outputs, or repeats steps that an earlier one had. */
bool checkpoint_repeats(const Wafer__CheckpointState *state);
/* Whether it has a save, and a restart from it would show that the program loads that save. */
bool checkpoint_suits_drill(const Wafer__CheckpointState *state);
/* Whether any attempt has written a usable checkpoint beyond the one that it started from. */
bool checkpoint_has_progress(const struct job *job);
/* As checkpoint_has_progress(), for the current or last attempt only. */
bool checkpoint_advances(const struct job *job);
/* Whether an awaited checkpoint may still show progress. */
bool checkpoint_may_advance(const struct job *job);
/* What a checkpoint of the job takes; 0: nothing is known of that. */
int64_t checkpoint_usual_us(const struct job *job);
/* How long to wait for the one that is being written when no step ends; 0: none is. No longer than
 * the steps took that would be lost with it, nor than twice what a write takes. */
int64_t checkpoint_patience_us(const struct job *job);
void checkpoint_reported(struct core *core, struct host *host,
                         const Wafer__CheckpointReport *report);
void checkpoint_verdict(struct core *core, const struct input *input);
void checkpoint_try_again(struct core *core, struct checkpoint *checkpoint); /* its timer is due */
/* Such an error of a read says that the bytes are not what was written; any other may pass. */
bool checkpoint_is_damage(int error);
void checkpoint_begun_lost(struct core *core,
                           struct job *job); /* WRITING ones are INCOMPLETE now */
void checkpoint_drop_incomplete(struct core *core, struct job *job);
/* The state is a copy, and `found` what the vault has of the job now: what is new there is taken
 * up, what is not there is read back. core_recover() comes next, and asks for that. False: there is
 * nothing, though the job had something to go on from. */
bool checkpoints_restore(struct core *core, struct job *job, Wafer__CheckpointState *const *found,
                         size_t count);
void checkpoint_delete(struct core *core, struct checkpoint *checkpoint, const char *why,
                       const uid_t *uid);
/* One that is not in memory: its job is history, or nobody knew of it. */
void checkpoint_delete_unheld(struct core *core, const Wafer__CheckpointState *state,
                              const char *why, const uid_t *uid);
/* Delete only its bytes in the vault. With `originals`, which is borrowed, it stays in place. */
void checkpoint_delete_backup(struct core *core, const Wafer__CheckpointState *state,
                              Wafer__Originals *originals, const char *why);

#endif
