/* api — the JSON of slurmrestd, versions v0.0.38 to v0.0.45. No I/O. */
#ifndef WAFERD_SLURM_API_H
#define WAFERD_SLURM_API_H

#include <jansson.h>
#include <stdbool.h>

#include "base/diag.h"
#include "base/strings.h"
#include "site.pb-c.h"

enum { SLURM_API_OLDEST = 38, SLURM_API_NEWEST = 45, SLURM_INVALID_JOB_ID = 2017 };

enum slurm_state {
    SLURM_UNKNOWN,
    SLURM_PENDING,
    SLURM_RUNNING,
    SLURM_COMPLETING,
    SLURM_ENDED, /* this and all later states are final */
    SLURM_CANCELLED,
    SLURM_PREEMPTED,
    SLURM_TIMEOUT,
    SLURM_OUT_OF_MEMORY,
    SLURM_FORGOTTEN, /* Slurm has no record of it */
    SLURM_REJECTED,  /* at submission */
};

struct script_paths {     /* see script_paths.h */
    char *workdir;        /* absolute, or relative to the account's home */
    char *output, *error; /* patterns that Slurm can expand; NULL: errors go to the output */
};

struct slurm_submission {
    char *name, *user, *directory, *script;
    char *account, *qos;             /* NULL: the default */
    const char *nodelist, *gpu_type; /* see nodes.h, as for the next two; NULL: none */
    char *exclude, *constraint;
    char *dependency; /* to append to "singleton", such as ",afterok:7"; or NULL */
    /* Of a script that uses the real Slurm. They take precedence over the pool's. */
    struct strings options;
    struct script_paths paths;
    char *partition; /* NULL: the pool's */
    uint32_t uid, nodes;
    char *gres;    /* of each node, as the next three; or NULL */
    uint32_t cpus; /* 0: Slurm's default, but at least `least_cpus` */
    uint32_t least_cpus;
    int64_t memory_mib; /* 0: the default of the partition */
    int64_t minutes;    /* 0: the default of the partition */
};

struct slurm_runs { /* what a job's inbox says; see model/files/inbox.h. All 0: nothing */
    int64_t id;     /* of the Slurm job that has started */
    uint64_t claimed, ordered; /* the highest such epochs */
};

struct slurm_status {
    int64_t id;
    enum slurm_state state;
    bool has_nodes;
    bool has_valid_dependency; /* squeue has another reason, or sacct names who cancelled it */
    bool has_exited;           /* it ended because its script did, and not its node */
    bool has_failed_node;      /* it ended as NODE_FAIL or BOOT_FAIL */
    int64_t minutes, left_s;   /* its time limit (0: none), and the rest of it while it runs */
    char text[320];            /* for people */
    struct slurm_runs runs;
};

/* Set the state and the text of a status that has its id. -EBADMSG: unknown state */
int slurm_status_describe(struct slurm_status *status, const char *state, const char *nodes,
                          const char *reason, struct diag *diag);
void slurm_status_forget(struct slurm_status *status, const char *name);

/* `partitions` is a comma-separated list, or NULL for the default partition. */
bool slurm_uses_partition(const char *partitions, const char *name, bool is_default);

/* The shorter of two time limits, where 0 is no limit. */
static inline int64_t slurm_shorter(int64_t a, int64_t b)
{
    return a && (!b || a < b) ? a : b;
}

json_t *slurm_encode_submission(int version, const Wafer__SlurmPool *config,
                                const struct slurm_submission *job);
/* The time and the gres, for a job that is pending. */
json_t *slurm_encode_update(int version, const struct slurm_submission *job);

/* Find the oldest job with this name and owner in a reply. -EBADMSG leaves `ret` unchanged. */
int slurm_decode_status(const json_t *reply, const char *name, uint32_t uid,
                        struct slurm_status *ret, struct diag *diag);

/* The shortest MaxTime of the selected partitions in a reply; 0: no limit, or not known. */
int64_t slurm_decode_max_minutes(const json_t *reply, const char *partitions);

/* Whether this error of a submission is a decision, as opposed to a communication failure. */
bool slurm_error_is_refusal(int error);

/* The first error of a reply: its number, -1 if it has none, or 0 if there is no error. */
int slurm_decode_error(const json_t *reply, struct diag *diag);

#endif
