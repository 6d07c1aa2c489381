/* changes — how each object of the durable state comes, changes and goes.
 *
 * For apply.c and snapshot.c alone. What hangs on the state (queues, who holds a system, timers) is
 * brought along, so that it is right after a replay as well.
 *
 * Errors  0, or a negative errno with the reason in `diag`; only `_check` and job_submit() can
 * fail, and nothing is changed then */
#ifndef WAFERD_CORE_CHANGES_H
#define WAFERD_CORE_CHANGES_H

#include "core/state/state.h"

struct job *job_add(struct core *core, const Wafer__JobState *state, struct spec *spec);
void job_free(struct core *core, struct job *job);
/* It has ended, and nothing of it is open any more: it leaves memory. */
void job_retire(struct core *core, struct job *job);
int job_check(const struct core *core, const struct job *job, const Wafer__JobState *next,
              struct diag *diag);
void job_change(struct core *core, struct job *job, const Wafer__JobState *next,
                struct spec *spec /* NULL: the same */);
/* Unlike job_change(), this does not cause a scheduling pass. `job` may be NULL. */
void job_change_progress(struct core *core, struct job *job, const Wafer__ProgressState *progress);
int job_submit(struct core *core, const Wafer__Record *record, struct diag *diag);

/* `job` NULL: it is history, and checkpoint_stays(). */
void checkpoint_add(struct core *core, struct job *job, const Wafer__CheckpointState *state);
void checkpoint_remove(struct core *core, struct checkpoint *checkpoint);
int checkpoint_check(const struct core *core, const Wafer__CheckpointState *next,
                     struct diag *diag);
void checkpoint_change(struct core *core, const Wafer__CheckpointState *next);

void system_change(struct core *core, const Wafer__SystemState *next);
void host_change(struct core *core, const Wafer__HostState *next);
void queue_change(struct core *core, const Wafer__QueueState *next);
void clock_change(struct core *core, const Wafer__ClockState *next);
void settings_change(struct core *core, const Wafer__SettingsState *next);
void key_add(struct core *core, const Wafer__KeyState *state);
void key_forget(struct core *core, uint64_t hash);

void delivery_add(struct core *core, const Wafer__DeliveryState *state);
void delivery_free(struct core *core, struct delivery *delivery);
int delivery_check(const Wafer__Record *record, struct diag *diag);
void delivery_change(struct core *core, const Wafer__Record *record);

#endif
