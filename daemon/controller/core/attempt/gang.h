/* gang — an attempt whose systems are on several hosts of one fabric.
 *
 * Each of these hosts is a member, and the host of the first system is the leader. The leader
 * reports progress and checkpoints. The first failure stops all members, and the attempt ends only
 * when each has ended or outlived its lease. The members' ends are live state: they are
 * acknowledged only then, so agents repeat them after a restart of the controller.
 *
 * A job on one host is a gang of one for every function but gang_member_ended(). */
#ifndef WAFERD_CORE_ATTEMPT_GANG_H
#define WAFERD_CORE_ATTEMPT_GANG_H

#include "core/state/state.h"

struct host *gang_leader(const struct core *core, const struct job *job); /* NULL without systems */
bool gang_has_several(const struct core *core, const struct job *job);
/* The job's first system on `host`; NULL if that is not a member. */
struct system *gang_system(const struct core *core, const struct job *job, const struct host *host);

/* Make the systems of each host adjacent, as their ranks are. */
void gang_order(const struct core *core, uint32_t *numbers, size_t count);

/* `start` names all systems; each member gets its own and its place in the gang. */
void gang_send_start(struct core *core, const struct job *job, const Wafer__StartJob *start,
                     const struct host *only);
/* To `only`, or to every member if that is NULL. */
void gang_send(struct core *core, const struct job *job, Wafer__ToAgent *message,
               const struct host *only);

/* Pass a supervisor's message from the leader to the others, or from one of them to the leader. */
void gang_relay(struct core *core, const struct job *job, const struct host *from,
                Wafer__GangNote *note);

/* Returns the end that decides the attempt, which the caller frees, once all members have one. */
Wafer__AttemptEnd *gang_member_ended(struct core *core, struct job *job, const struct host *host,
                                     const Wafer__AttemptEnd *end);
/* Tell a member that still runs if another has ended, so that it stops waiting for that. */
void gang_release(struct core *core, const struct job *job, const struct host *only);

#endif
