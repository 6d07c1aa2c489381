/* run_dirs — the directories in which the snapshot jobs of a personal Slurm pool run.
 *
 * A job's *run directory* is on the cluster's shared file system, so all of its nodes see it, and
 * it outlasts the Slurm job. The job's supervisor removes it once the vault has its files. If that
 * has not happened, the next attempt takes it over. It also stays while Slurm may requeue the job.
 * This file removes those of deleted jobs, and those of ended jobs whose files the vault has. */
#ifndef WAFERD_SERVICES_RUN_DIRS_H
#define WAFERD_SERVICES_RUN_DIRS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/map.h"

struct slurm_pool;

struct run_dirs {
    struct map jobs; /* that had one at the last listing */
    struct map kept; /* the ended jobs whose directory had files that the vault may lack */
    bool is_known;   /* no attempt has ended since that listing began */
    bool is_listing, has_changed;
    int64_t due_us;
};

/* List the directories if that is due, and remove those that are no longer needed. */
void run_dirs_tick(struct slurm_pool *pool, int64_t now_us);
/* An attempt that may have left a directory has ended, so a listing is due. */
void run_dirs_changed(struct run_dirs *dirs);

#endif
