/* compliance — keeps active jobs within their labels and approvals.
 *
 * Admission checks a request. This module covers what changes afterwards: a classification, a
 * policy file, a job or the time. Changes are noted as they are applied, and compliance_settle()
 * acts on them before any job can start. */
#ifndef WAFERD_CORE_COMPLIANCE_H
#define WAFERD_CORE_COMPLIANCE_H

#include "core/state/state.h"

/* Why the job's data may not be processed in the pool, or NULL if it may. The caller frees. */
char *job_placement_refusal(const struct core *core, const struct job *job,
                            const struct pool *pool);
bool pool_accepts_job(const struct pool *pool, const struct job *job);

void compliance_note_job(struct core *core, struct job *job);
void compliance_note_subject(struct core *core, uint64_t subject); /* its approvals may be unused */
void compliance_note_dataset(struct core *core, const char *name);
/* What a change of the dataset does to its active jobs, and where they have written without
 * protection. Call it before compliance_settle(). NULL if it affects none. The caller frees. */
char *compliance_describe_change(const struct core *core, const char *dataset);
/* Expire, request and close approvals, and stop the jobs that may no longer run. */
void compliance_settle(struct core *core);

/* Record the new state of an approval. Its jobs may start if it is APPROVED, and are held if it is
 * closed. `decision` may be NULL. */
void compliance_decide(struct core *core, const Wafer__Approval *approval,
                       Wafer__Approval__State state, Wafer__Approval__Decision *decision);

void governance_free(struct core *core);

/* NULL if the job is not confined. */
const Wafer__Confinement *job_confinement(const struct core *core, const struct job *job);
/* Whether it runs a program on confidential or restricted data; see StartJob.classified. */
bool job_needs_private_files(const struct core *core, const struct job *job);
bool job_may_span_hosts(const struct core *core, const struct job *job);

#endif
