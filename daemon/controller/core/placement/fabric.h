/* fabric — how a job is divided among the hosts of a fabric.
 *
 * Each node of a batch script lies on one host. Any other job stays on one host if some host has
 * enough lasting systems that the job may use, even if the job must wait for them. A system is
 * lasting if it is healthy, no spare, and not held by a service, which may never end. */
#ifndef WAFERD_CORE_FABRIC_H
#define WAFERD_CORE_FABRIC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "job.pb-c.h"

struct core;
struct job;
struct pool;
struct system;

/* For schedule_count(), after it has counted the system in its group. */
void fabric_count(const struct core *core, const struct system *system, int change);
/* Call this with -1 before the replicas of a service change, and with 1 afterwards. */
void fabric_count_all(const struct core *core, int change);
/* Before a pass: if the lasting systems have changed, the pool's jobs are reviewed. */
void fabric_review(struct pool *pool);
/* Whether a replica of a service holds or claims the system. */
bool fabric_is_serving(const struct system *system);

/* Whether it matters on which hosts a job's systems are. It does not if each host has one. */
bool fabric_matters(const struct pool *pool);
/* The most systems of the pool that one host has, in any state. A Slurm node is one system. */
uint32_t fabric_most_on_one_host(const struct pool *pool);
/* The systems of each node of a batch script that has `systems`. 0 for any other job. */
uint32_t fabric_node_systems(const Wafer__JobSpec *spec, uint32_t systems);
/* How many systems a script with program_whole_nodes() gets, also outside a fabric: the largest
 * nodes that lasting systems and its quotas allow, but at least its minimum. */
uint32_t fabric_whole_systems(const struct pool *pool, const struct job *job);
/* Whether reservations can change the answer of the previous or the next function. */
bool fabric_follows_windows(const struct pool *pool, const struct job *job);
/* Whether the job must have its `systems` on one host of `pool`. The job's entry is filled in. */
bool fabric_fits_one_host(const struct pool *pool, const struct job *job, uint32_t systems);

#endif
