/* run — one attempt of a job on its systems, from compile to clean-up.
 *
 * A run sleeps until run_next_us(); what happens then depends on the times of its own events alone,
 * never on how often it is woken. Nothing here knows other runs or who hosts them: the agent gives
 * the orders and collects what came of them. */
#ifndef WAFERD_ENGINE_RUN_H
#define WAFERD_ENGINE_RUN_H

#include <stdbool.h>
#include <stdint.h>

#include "base/cleanup.h"
#include "base/timers.h"
#include "engine/agent.h"
#include "engine/report/metrics.h"
#include "plan/cadence.h"
#include "engine/modelled/compile.h"
#include "engine/modelled/detector.h"
#include "engine/modelled/loss.h"
#include "engine/modelled/phases.h"
#include "engine/modelled/rate.h"
#include "engine/modelled/trainer_log.h"
#include "engine/modelled/training.h"
#include "engine/modelled/workload.h"
#include "model/fault.h"

enum run_state {
    RUN_COMPILE,
    RUN_START,    /* processes come up */
    RUN_PROGRAM,  /* the systems are programmed */
    RUN_WEIGHTS,  /* weights come in, from shards if it resumes */
    RUN_TRAIN,    /* steps, until `target_step` */
    RUN_EVALUATE, /* at a step */
    RUN_SAVE,     /* steps stand still for a checkpoint */
    RUN_RETRY,    /* a save failed: suspended until the next try */
    RUN_CLEANUP,
    RUN_ENDED,
};

/* A checkpoint that is being written; where the platform can, steps go on meanwhile. */
struct run_write {
    Wafer__CheckpointReport *report; /* NULL: none is; as WRITTEN */
    int64_t begun_us, due_us;        /* not before `due_us`, however quick the shell is */
    int64_t stall_us;                /* steps stood still for it, until they went on */
    bool io_done;
    int error;
    char *why; /* with an error */
};

/* What a system does to the next step: NAN or SPIKE. */
struct run_hit {
    Wafer__FaultKind kind; /* 0: nothing */
    uint32_t rank;
    uint64_t steps; /* until a spike has healed */
};

struct run_config { /* outlives the run */
    uint64_t seed;
    int64_t filler_bytes, progress_us;
    struct compile_cache *cache;
    struct samples *samples;     /* or NULL */
    uint64_t first_recorded_job; /* see phases.h; 0: there is none */
};

struct run {
    struct timer timer; /* the agent's */
    const struct run_config *config;
    uint64_t job, term, epoch;
    uint32_t attempt;
    Wafer__JobSpec *spec;
    const Wafer__Platform *platform;
    char *systems; /* "s3 s4", for people */
    uint32_t system_count;
    Wafer__CheckpointState *resume; /* or NULL */
    Wafer__ResumeState *resume_state;
    bool weights_only;
    bool is_recorded; /* the job comes from a trace; see phases.h */

    int64_t faults[FAULT_KINDS]; /* the worst of each kind that its systems have; 0: none */
    struct workload workload;
    struct rate nominal, rate; /* without faults; as it is */
    struct phases phases;
    struct cadence cadence;
    struct cadence_facts facts; /* expected, then as measured */
    struct loss loss;
    struct metrics metrics;
    struct training training;
    bool loaded; /* the training state is what it should be */

    struct run_hit hit;
    uint64_t bad_step; /* at which the next bad batch is consumed: `bad`; UINT64_MAX: none is */
    const Wafer__BadBatch *bad;
    uint32_t nan_rank;
    uint64_t off_step, off_batch;         /* the loss is off since then; 0: it is not */
    struct run_past *past;                /* what the detector compares with; NULL: nothing yet */
    uint64_t trouble_step, trouble_batch; /* of an end for such a cause */

    enum run_state state;
    Wafer__Job__Phase phase;
    int64_t due_us, progress_due_us; /* INT64_MAX: waits for an answer */
    uint64_t compile_key;
    Wafer__Cause compile_cause;
    char *compile_detail;

    int64_t frozen_us;     /* no step ends since then; INT64_MAX: they do */
    int64_t refill_us;     /* when lost input workers are replaced; INT64_MAX: none is missing */
    int64_t step_began_us; /* the one that is under way */
    int64_t stall_due_us;  /* when it has taken too long; INT64_MAX: it will not, or it was said */
    int64_t stalled_us;    /* how long it had taken when that was said; 0: it was not */
    int64_t
        window_at_us; /* of the time spent with steps: then one over which they are timed ends */
    int64_t window_due_us; /* when that is, if nothing comes between; INT64_MAX: never */
    unsigned windows_left; /* 0: they are not timed */
    int64_t slip_batches;  /* that are to be read again (below 0) or left out, once any are read */
    const char *slowest;   /* the system that the others wait for, or NULL; the agent's */
    int64_t anchor_us;     /* steps are counted from here: */
    uint64_t anchor_step, target_step;
    int64_t began_us, loaded_us, last_save_us, phase_began_us;
    int64_t spent_us[WAFER__JOB__PHASE__CLEANUP + 1]; /* before `phase_began_us` */
    uint64_t loaded_step;
    uint64_t saved_step; /* or tried to, and goes on without; UINT64_MAX: none */
    uint64_t begun_step; /* of the newest checkpoint that the controller heard of */
    bool io_done, suspended;
    /* On a fast clock, a wait for real I/O takes no modelled time. The run continues from
     * `waits_since_us`, and catches up. A controller's command or a fault during the wait moves
     * that time forward. */
    bool skips_real_waits;
    int64_t waits_since_us;

    double rate_smoothed; /* of the log's Rate */
    int64_t rate_us;
    uint64_t rate_step;

    bool ordered, order_save; /* to stop */
    Wafer__Cause order_cause;
    uint64_t order_step; /* the step to finish first */
    Wafer__Cause ending; /* what the end will be, once saved and cleaned up */

    struct run_write write;
    Wafer__CheckpointReport *written; /* or failed: for the agent to take */
    char *detail, *failed_system;     /* of the end */
    struct trainer_log log;
    bool is_window_over, has_news; /* for the agent: judge its systems; send a report */
};

/* `spec` and `systems` are taken, also on failure.
 * -EINVAL   a spec that cannot be run
 * -EBADMSG  what it is to resume from cannot be read */
int run_new(const struct run_config *config, const Wafer__StartJob *start, Wafer__JobSpec *spec,
            const Wafer__Platform *platform, char *systems, struct run **ret, struct diag *diag);
struct run *run_free(struct run *run); /* always NULL */
OWNED_DEFINE(run_free, struct run *);

void run_begin(struct run *run, int64_t now_us, struct agent_effects *effects);

/* The time at which the run takes the result of a read or write that has ended at `now_us`. */
int64_t run_io_end_us(const struct run *run, int64_t now_us);

int64_t run_next_us(const struct run *run);
/* `now_us` is run_next_us(): what is due. Time goes on to `until_us` at least: of progress that
 * falls due before that, or before the next event, only the last is said. */
void run_on_time(struct run *run, int64_t now_us, int64_t until_us, struct agent_effects *effects);
void run_on_written(struct run *run, int64_t now_us, uint64_t step, int error, const char *why,
                    Wafer__ShardState **shards, size_t shard_count, struct agent_effects *effects);
void run_on_read(struct run *run, int64_t now_us, int error, const char *why,
                 const struct agent_shard *shards, size_t shard_count,
                 struct agent_effects *effects);
void run_hit(struct run *run, int64_t now_us, Wafer__FaultKind kind, uint32_t rank, uint64_t steps);
/* The gradients of this rank are so many times what they should be; 0: they are as they should.
 * Takes effect with run_set_faults(). */
void run_set_outlier(struct run *run, uint32_t rank, int64_t times_micro);
/* The controller has seen more of how often systems fail. */
void run_on_cadence(struct run *run, int64_t now_us, const Wafer__CadenceTerms *terms);
void run_on_stop(struct run *run, int64_t now_us, const Wafer__StopJob *stop,
                 struct agent_effects *effects);

/* It ends here and now, unsaved. `system`: which one failed, or NULL */
void run_end(struct run *run, int64_t now_us, Wafer__Cause cause, const char *detail,
             const char *system);

/* What its systems have now, by kind: values in millionths, 0: nothing. `slowest`: which one the
 * others wait for. */
void run_set_faults(struct run *run, int64_t now_us, const int64_t faults[static FAULT_KINDS],
                    const char *slowest);
/* Of its input workers; the new ones come after `span_us`, and go on at the same batches. */
void run_lose_workers(struct run *run, int64_t now_us, uint32_t count, int64_t span_us);
void run_refill(struct run *run, int64_t now_us); /* they come now, if any are missing */
/* The next input worker reads one shard of the data again, or leaves it out. */
void run_slip(struct run *run, int64_t now_us, bool again);

/* Steps are executed in bulk: bring the training state to `now_us`. */
void run_catch_up(struct run *run, int64_t now_us);
uint64_t run_step(const struct run *run);
uint64_t run_executed(const struct run *run); /* steps, by this run itself */

/* From now on its steps are timed, over as many windows as it takes to judge them. */
void run_time(struct run *run, int64_t now_us);
bool run_is_timed(const struct run *run);

/* How long it has been in each phase. */
Wafer__PhaseTimes *run_phase_times(const struct run *run, int64_t now_us);

/* For the agent to send and to keep. */
void run_send_started(const struct run *run, struct agent_effects *effects);
Wafer__AttemptEnd *run_attempt_end(const struct run *run, int64_t now_us);
void run_flush_log(struct run *run, struct agent_effects *effects);

#endif
