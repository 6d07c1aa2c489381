/* study — one call of `wafer simulate`: its alternatives, and the seeds that each of them runs. */
#ifndef WAFERD_SIMULATE_STUDY_H
#define WAFERD_SIMULATE_STUDY_H

#include "simulate/alternative.h"

struct study {
    const Wafer__SimulationRequest *request;
    struct alternative *alternatives;
    size_t alternative_count;
    int64_t start_us; /* of the clock */
    uint64_t first_seed, seed_count;
    uint64_t job_count;           /* of the job files; each task of an array counts */
    struct trace_input *trace;    /* or NULL */
    struct injection *injections; /* request->n_injections of them, by time */
    struct strings variations[5]; /* the KEY=VALUE items of each --vary */
    struct strings warnings;
    bool sends_all_heartbeats; /* see virtual/site.h */
    /* Called from the threads of the trials, when `count` more recorded jobs have ended or were
     * refused. It may be NULL. */
    void (*on_progress)(void *userdata, size_t count);
    void *userdata;
};

/* Check the request, and read its files. The study borrows it. Returns 0, or an exit code with
 * lines in `errors`. Call study_done() either way. */
int study_read(struct study *study, const Wafer__SimulationRequest *request, struct buffer *errors);
void study_done(struct study *study);

/* Add a warning, unless the study already has it. Takes `text`. */
void study_warn(struct study *study, char *text);

uint32_t spec_task_count(const Wafer__JobSpec *spec);
/* The cost so far of a job's current attempt, at the price that the controller has set for it. */
int64_t running_cost_micro(const Wafer__JobState *state, int64_t now_us);

#endif
