/* limits — what a cluster's associations and QOS allow one job. No I/O. */
#ifndef WAFERD_SLURM_LIMITS_H
#define WAFERD_SLURM_LIMITS_H

#include "base/strings.h"
#include "slurm/api.h"

struct slurm_limits { /* 0: no limit, or not known */
    int64_t minutes, default_minutes;
    uint32_t gpus;            /* on each node */
    bool overrides_partition; /* the QOS may exceed the partition's MaxTime */
};

/* `text` is the output of w_limits in login.sh, or NULL. `partition` is NULL for the default. */
struct slurm_limits slurm_limits_of(const char *text, const char *partition,
                                    const struct slurm_submission *job);

struct strings slurm_nodes_of(const char *text, const char *partitions);
/* The GPUs of the smallest of those nodes that have any, or 0. */
uint32_t slurm_least_gpus(const char *text, const char *partitions);
/* Whether the cluster has a partition of the list `wanted`, and `partitions` has none of them. */
bool slurm_is_other_partition(const char *text, const char *partitions, const char *wanted);

/* The time until the next maintenance in that text begins; 0: none is known. */
int64_t slurm_minutes_to_maintenance(const char *text, int64_t now_s);

#endif
