/* What hosts.c, host_reports.c and host_systems.c share. */
#ifndef WAFERD_CORE_HOSTS_INSIDE_H
#define WAFERD_CORE_HOSTS_INSIDE_H

#include "core/cluster/hosts.h"

#define CONTACT_LOST "contact was lost and the lease expired"

struct host *host_of(const struct core *core, uint64_t link);
/* The part of its job that ran on its host is known to be dead. */
void system_end_job(struct core *core, struct system *system, struct job *job, Wafer__Cause cause,
                    const char *detail);
void system_set(struct core *core, struct system *system, Wafer__System__State state,
                const char *reason);
/* From up, or lost, to down. */
void system_fail(struct core *core, struct system *system, int64_t told_us, const char *reason);
bool host_text_is_same(const char *a, const char *b);
void system_hosted(struct core *core, struct host *host, const Wafer__HostedSystem *hosted);
/* Record a change of the host's lease: the site has another, or its last program has ended. A
 * Welcome may be lost, so a shorter lease applies only once all from before this start have ended.
 */
void host_follow_lease(struct core *core, const struct host *host);
void host_drop(struct core *core, struct host *host);
/* The host has given up systems, and others may have them now: they say so when they register. */
void host_recall_others(struct core *core, const struct host *host);
/* Something comes from it. */
void host_heard(struct core *core, struct host *host);
struct host *host_register(struct core *core, uint64_t link, const Wafer__Report *report);
/* Systems that the host no longer has are down, whatever they were. */
void systems_gone(struct core *core, struct host *host, const Wafer__Report *report);
void host_member_ended(struct core *core, struct job *job, const struct host *host,
                       const Wafer__AttemptEnd *end);

#endif
