/* lost_access — which violations hold an active job, and when that hold ends.
 *
 * A job is held when a right is known to have ended. The hold ends when a lookup in the user
 * database finds the same account, and its groups give every right that the job needs. If
 * the project had bindings at the time of the hold, deleting all of them does not end it.
 *
 * In two cases, a pending job waits for the next lookup, and `job->awaits_lookup` is set:
 *
 *   in doubt    New roles reject the owner's known groups, and might accept others. For example,
 *               a group was replaced by a new one. A running job continues meanwhile.
 *   no account  A host has not found the owner's account; see SETBACK_NO_ACCOUNT. */
#ifndef WAFERD_CORE_LOST_ACCESS_H
#define WAFERD_CORE_LOST_ACCESS_H

#include "core/governance/violations.h"

/* Why the job may not start, with a remedy; or NULL. The caller frees. */
char *lost_access_text(const struct core *core, const struct job *job);
/* As lost_access_text(), but NULL if the job is in doubt, or is running and may continue. It also
 * notes the rights that the owner has now, so that their end is recognized later. */
char *lost_access_review(const struct core *core, struct job *job);
/* Note whether the project is open. Call this when such a hold begins, or its job moves. */
void lost_access_note_project(const struct core *core, const char *project, Wafer__UsedState *used);
/* An older hold lacks that note. Record whether the project is open now. */
void lost_access_note_old_holds(struct core *core);
/* Whether the job is held for lost access, and the latest lookup ends that hold. */
bool lost_access_has_returned(const struct core *core, const struct job *job);

/* Whether the job's owner has presumed groups, and this job does not depend on them. False for a
 * job that needs no group at all. */
bool lost_access_needs_no_presumption(const struct core *core, const struct job *job);
/* End the presumed groups of each user whose jobs are permitted without them, or are already held.
 * Otherwise a deleted group in the roles would hide every later removal. */
void lost_access_end_presumptions(struct core *core);

/* Set `job->awaits_lookup` for a job's new state, before it enters the queue. */
void lost_access_attach(const struct core *core, struct job *job);
/* The value that `job->awaits_lookup` should have now. */
bool lost_access_awaits_lookup(const struct core *core, const struct job *job);
/* Whether the job is pending after an attempt whose host did not find its owner's account. */
bool job_lacked_account(const struct job *job);

/* Name the jobs that `draft` would hold with the known groups, and those whose hold it would end.
 * Each result is as that of core_jobs_without_access(). */
void lost_access_under(struct core *core, const Wafer__Roles *draft, char **ret_held,
                       char **ret_released);

#endif
