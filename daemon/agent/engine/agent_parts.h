/* agent_parts — what the files of an agent share; for nobody else. */
#ifndef WAFERD_ENGINE_AGENT_PARTS_H
#define WAFERD_ENGINE_AGENT_PARTS_H

#include "base/list.h"
#include "base/map.h"
#include "engine/agent.h"
#include "engine/modelled/run.h"
#include "engine/units.h"

struct program {
    Wafer__RunningJob *running; /* as last reported by the shell */
    bool has_started;
    const struct unit *crashed, *hung; /* NULL: none of its systems has that fault */
};

struct job {
    struct list link; /* in `active` while something of it is open, else in `idle` */
    bool is_idle;
    int64_t idle_since_us;
    uint64_t id, term, epoch; /* the highest fence seen */
    struct run *run;
    struct program *program; /* instead of a run */
    struct unit **units; /* of the run */
    size_t unit_count;
    bool is_sharer;                     /* it has a fraction of its unit */
    uint64_t timed_steps, window_steps; /* of the run; of these, in the window */
    struct unit *bug;                   /* whose BUG its program has, wherever it runs; or NULL */
    Wafer__AttemptEnd *ended;           /* not acknowledged */
    Wafer__CheckpointReport **written;  /* or failed: the same, rising steps */
    size_t written_count, written_capacity;
};

struct agent {
    char *host, *boot_id;
    char *hostname;
    uint64_t unsupported; /* capabilities */
    Wafer__HostCapacity capacity;
    struct run_config run_config;
    struct compile_cache cache;
    struct units units;
    struct map jobs;
    struct list active, idle;
    size_t idle_count, running;
    struct timers runs;
    bool is_welcome;
    struct chance *chances; /* of each pool's faults, by order; NULL: none come by themselves */
    int64_t now_us;
    double speed;
};

/* agent.c: its run ends here and now; `system`: which one failed, or NULL. */
void agent_end_run(struct agent *agent, struct job *job, Wafer__Cause cause, const char *detail,
                   const char *system, struct agent_effects *effects);
/* After anything that happened to the run: collect what came of it. */
void agent_collect(struct agent *agent, struct job *job, struct agent_effects *effects);
void agent_file(struct agent *agent, struct job *job);
void agent_release_units(const struct agent *agent, struct job *job);
void agent_keep_written(struct job *job, Wafer__CheckpointReport *report); /* takes it */

/* agent_program.c. The job already has its systems. */
void program_init(struct agent *agent, struct job *job, int64_t started_us);
struct program *program_free(struct program *program); /* always NULL */
void program_launch(struct agent *agent, struct job *job, const Wafer__StartJob *start,
                    struct agent_effects *effects);
void program_stop(const struct job *job, const Wafer__StopJob *stop, struct agent_effects *effects);
void program_kill(const struct job *job, Wafer__Cause cause, struct agent_effects *effects);
/* A crash kills a program, and a hang freezes it. Faults of the training model do not apply. */
void program_apply_faults(struct job *job, struct agent_effects *effects);

/* agent_faults.c: an order; what is due at a system; what a run must know of its systems. */
void agent_on_fault(struct agent *agent, const Wafer__InjectFault *order,
                    struct agent_effects *effects);
/* From now on faults come by themselves; those that did and are not over are there. */
void agent_begin_chances(struct agent *agent, struct agent_effects *effects);
void agent_unit_due(struct agent *agent, struct unit *unit, struct agent_effects *effects);
void agent_tell_run(struct agent *agent, struct job *job);
/* A window of the run is over; true if one of its systems is slow now, or no longer is. */
bool agent_judge_window(const struct agent *agent, struct job *job);
/* No job holds the system: it is tested. True if it is no longer slow. */
bool agent_test_idle(const struct agent *agent, struct unit *unit);
/* Whatever of the job does not stop is switched off, which is said; the first of those, or NULL. */
const char *agent_switch_off(struct agent *agent, const struct job *job,
                             struct agent_effects *effects);

/* agent_report.c: all that the controller must know of this host. */
void agent_send_report(struct agent *agent, bool registration, struct agent_effects *effects);

#endif
