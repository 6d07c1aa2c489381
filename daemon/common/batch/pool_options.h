/* pool_options — the sbatch options that a Slurm pool sets, and those that a script may set. */
#ifndef WAFERD_BATCH_POOL_OPTIONS_H
#define WAFERD_BATCH_POOL_OPTIONS_H

#include "site.pb-c.h"

/* A script's --account and --qos. SLURM_JOB_ACCOUNT may hold a project that Slurm does not know. */
#define SCRIPT_ACCOUNT_VARIABLE    "WAFER_SLURM_ACCOUNT"
#define SCRIPT_QOS_VARIABLE        "WAFER_SLURM_QOS"
#define SCRIPT_CONSTRAINT_VARIABLE "WAFER_SLURM_CONSTRAINT"

/* What a script asks of its nodes, and the variables that carry that to a Slurm pool. */
enum wish { WISH_CONSTRAINT, WISH_GPU_TYPE, WISH_EXCLUDE, WISH_PARTITION, WISH_NODELIST, WISHES };
extern const char *const wish_variables[WISHES];

enum pool_option {
    POOL_ACCOUNT,
    POOL_QOS,
    POOL_PARTITION,
    POOL_CONSTRAINT,
    POOL_NODELIST,
    POOL_EXCLUDE,
    POOL_TIME,
    POOL_GRES
};

/* The value from `sbatch_options`, the pool's own key or its `env`, in that order; or NULL.
 * The time and the gres come only from `sbatch_options`, because Waferd adjusts the other ones. */
const char *slurm_pool_option(const Wafer__SlurmPool *config, enum pool_option option);

#endif
