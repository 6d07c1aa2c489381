/* time_limit — who owns the time limit of an attempt in Slurm, and what an end at that limit means.
 *
 * The controller and an agent without the controller both decide with these functions. A
 * *warning* is the signal of a script's --signal. successors.h defines a *successor*.
 *
 * Pure. tests/slurm/test_time_limit.c has an example of each rule. */
#ifndef WAFERD_BATCH_TIME_LIMIT_H
#define WAFERD_BATCH_TIME_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

#include "job.pb-c.h"

struct time_limit {
    int64_t slurm_us; /* the limit of the Slurm job; 0: it has none, or it is not known */
    int64_t whole_us; /* the job's own limit; 0: none */
    int64_t left_us;  /* the rest of that at the attempt's start; INT64_MAX: no limit */
    bool is_native_script;
    bool is_script_time; /* the job's own limit is the --time of that script */
    int64_t warning_us;  /* how long before Slurm's limit the warning may come; 0: there is none */
};

enum time_owner {
    TIME_OF_JOB,     /* the job's own limit comes first, and Waferd enforces it */
    TIME_OF_SCRIPT,  /* Slurm's limit stands for the job's own, and Slurm alone enforces it */
    TIME_OF_CLUSTER, /* Slurm's limit comes first, so the job may need another run */
};

enum time_owner time_limit_owner(const struct time_limit *limit);

struct limit_end {
    enum {
        LIMIT_AHEAD,   /* the attempt has ended for another reason */
        LIMIT_WARNED,  /* the script has exited after the warning */
        LIMIT_STOPPED, /* Waferd has stopped the program ahead of the cluster's limit */
        LIMIT_REACHED, /* Slurm has ended the job */
    } stage;
    int64_t ran_us;     /* until the program's exit */
    int64_t charged_us; /* the attempt's share of the job's limit; 0: it has not ended yet */
    bool has_failed;    /* the program has ended by itself, without success */
    bool has_saved;     /* the attempt has a new save */
    bool has_successor;
    bool is_cut_short; /* Waferd has reduced Slurm's limit for a maintenance */
};

enum limit_verdict {
    LIMIT_KEEPS_CAUSE, /* the attempt counts as it would without a limit */
    LIMIT_CONTINUES,   /* the job runs again, which uses no retry */
    LIMIT_ENDS_JOB,    /* the job ends as TIMEOUT */
};

enum limit_verdict time_limit_judge(const struct time_limit *limit, const struct limit_end *end);

/* Whether a rewritten save counts as new although the program shows no step, as with ckpt.pt. */
bool time_limit_trusts_save(const struct time_limit *limit, const struct limit_end *end);

/* The value of `warning_us` for a native script. */
int64_t time_limit_warning_us(const Wafer__JobSpec *spec);

#endif
