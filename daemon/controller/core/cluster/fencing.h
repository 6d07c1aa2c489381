/* fencing — attempts that continue without a lease (on_lost_contact: continue).
 *
 * Silence does not prove that such an attempt has ended, so it keeps its systems when its host is
 * lost. It ends when the host reports so, or when the host is fenced, that is, known to be off.
 *
 * An *independent* attempt is a third kind. It runs in a snapshot on a host of `wafer up --host`,
 * so a second copy cannot harm its files. It also continues without a lease, but its job does not
 * wait for the host. Once the lease has expired, the attempt is given up as soon as another system
 * is free for the job. Until then the host may return, and the attempt goes on. */
#ifndef WAFERD_CORE_FENCING_H
#define WAFERD_CORE_FENCING_H

#include "core/state/state.h"

/* Whether the job's next attempt may run without a lease on `host`; if that is NULL, on any. */
bool fencing_is_needed(const struct core *core, const struct job *job, const struct host *host);
/* Call after a grant. Warns if a policy overrides the job's own setting. */
void fencing_granted(struct core *core, struct job *job);
/* Whether a program may run on this system after its host's lease. */
bool fencing_holds(const struct core *core, const struct system *system, const struct job *job);
bool fencing_is_independent(const struct core *core, const struct job *job);
/* A warning if a new job may run on an added host, and would stop there while the controller's
 * laptop sleeps. Otherwise NULL. The caller frees it. */
char *fencing_sleep_warning(const struct core *core, const struct job *job);
/* Give up the independent attempts on lost hosts whose jobs are stopping or can run elsewhere. */
void fencing_settle(struct core *core);
/* Warn each job that waits for this lost host. */
void fencing_warn(struct core *core, const struct host *host);
/* What the job waits for and the remedies, or NULL. The caller frees it. */
char *fencing_text(const struct core *core, const struct job *job);

#endif
