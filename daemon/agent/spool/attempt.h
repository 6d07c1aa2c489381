/* attempt — the fixed facts about the attempt that this wafer-run process serves. */
#ifndef WAFERD_SPOOL_ATTEMPT_H
#define WAFERD_SPOOL_ATTEMPT_H

#include <limits.h>
#include <stdatomic.h>
#include <stdint.h>

#include "base/strings.h"
#include "job.pb-c.h"
#include "spool/limits.h"
#include "spool/settings.h"
#include "spool/spool.h"

enum epilog_state { EPILOG_NOT_DUE, EPILOG_DUE, EPILOG_DONE };

struct shared {                   /* between the guard and the supervisor */
    atomic_bool has_no_processes; /* storing files needs no lease */
    atomic_int epilog;
    struct diag hook_failure; /* empty: none */
};

struct attempt {
    int spool[SPOOL_FILES];
    int scratch_lock; /* the scratch directory, once it is made */
    const Wafer__RunLaunch *launch;
    const Wafer__JobSpec *spec;
    const char *user, *home, *shell; /* of the job's owner */
    const char *cgroup;              /* NULL without systemd */
    /* Absolute paths, the same for every attempt of the job. The second is inside the first. */
    const char *scratch_dir, *checkpoint_dir;
    /* The job's directory on this host's own disk. It is `scratch_dir`, unless that is a run
     * directory. The other hosts of such a job have their `checkpoint_dir` in the leader's. */
    const char *node_dir;
    /* TMPDIR, and the directory that is deleted with the attempt. They may be the same; see
     * exec/environment/temporary.h. */
    const char *temporary_dir, *private_temporary_dir;
    uint64_t fingerprint;   /* of the scratch directory, if it was new; see
                               exec/environment/scratch_reuse.h */
    const char *output_dir; /* checkpoint.output_dir, absolute; or NULL */
    const char *inner_dir;  /* instead, if it is within the directory of a snapshot */
    const char *hidden_dir, *read_only_dir, *overlaid_dir; /* see redirect.h */
    bool lacks_mounts; /* so the last two of them have a write ban instead */
    const char *link;  /* checkpoint.dir, once it exists */
    bool is_unstored;  /* the checkpoint directory may hold files that the vault lacks */
    /* An attempt with another confinement has left files elsewhere; see isolation/privacy.h. */
    bool has_other_directory;
    bool has_two_trainers; /* see model/trainer/adapt.h */
    bool has_two_workdirs; /* the fallback has its own */
    struct shared *shared;
    struct host_settings settings;
    struct limits limits;
    bool is_restricted; /* see unit.h */
    /* Put before an absolute path, this leads out of the sandbox. Empty without one. */
    const char *outside;
    int gateway_socket; /* of a replica without a network, until it starts; 0: none */
    char host[HOST_NAME_MAX + 1];
    uint32_t ranks_per_system, world_size;
    uint32_t first_rank, local_ranks; /* of this host */
};

/* What is known only shortly before the ranks start. */
struct start_facts {
    struct strings secrets; /* the values, in the order of program.secrets */
    char *restored;         /* absolute path of the checkpoint; NULL on a first start */
    char *initial;          /* the same for resume.init_from */
    char *restored_pool;    /* where it was saved, after a move; else NULL */
    uint64_t resume_step;
    uint64_t takeover_step; /* the job's step at its latest move, or 0 */
    unsigned port;
    bool has_resume_args;    /* the command gets program.resume_args */
    bool has_own_mlflow_run; /* so the program does not get the one of StartJob */
};

/* Whether the only rank runs as with `launch: plain`. A stored job has DISTRIBUTED_FAILED if an
 * earlier release has restarted it without RANK. */
static inline bool attempt_omits_rank(const struct attempt *attempt)
{
    uint32_t past = attempt->launch->start->past_setbacks;

    return attempt->world_size == 1 && past >> WAFER__PROGRAM_EXIT__SETBACK__DISTRIBUTED_FAILED & 1;
}

/* Whether the job's files are in the run directory of its leader, which is another host. */
static inline bool attempt_follows_leader(const struct attempt *attempt)
{
    const Wafer__Gang *gang = attempt->launch->start->gang;

    return attempt->launch->run_dir && gang && gang->member > 0;
}

/* Whether the job was held for the output directory of this job or array, and then released. */
static inline bool attempt_accepts_directory(const struct attempt *attempt, uint64_t job)
{
    const Wafer__StartJob *start = attempt->launch->start;

    for (size_t i = 0; i < start->n_accepted_directories; i++)
        if (start->accepted_directories[i] == job)
            return true;
    return false;
}

/* How long the program may take to save and exit after its stop signal. */
int64_t attempt_grace_us(const struct attempt *attempt);

#define LEASE_EXPIRED                                                                              \
    "stopped because the host had no contact with the controller until its lease expired"

#endif
