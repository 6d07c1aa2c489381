/* owners — keeps the core up to date with the user database.
 *
 * Every few seconds a worker looks up the names in the policy files, the groups of users with
 * classified jobs, and some of the other users. The account and the groups of a new client are
 * looked up before its first request. A lookup that fails changes nothing. Some directories report
 * an outage as a missing account; the holds that this causes end with the outage
 * (core/governance/lost_access.h). */
#ifndef WAFERD_API_OWNERS_H
#define WAFERD_API_OWNERS_H

#include <stdint.h>
#include <sys/types.h>

#include "api.pb-c.h"
#include "base/diag.h"

struct daemon;
struct owners;

int owners_new(struct daemon *daemon, struct owners **ret, struct diag *diag);
struct owners *owners_free(struct owners *owners); /* always NULL */

/* If a binding may have ended while the controller was down, look up the jobs' owners and wait for
 * the answer. Call this at start-up, before any agent can get a job. */
void owners_catch_up(struct owners *owners);

/* After a reload, look up the jobs' owners at once. `response` is then sent to `client`, with a
 * warning that names the jobs that are held for lost access, and those that are released. If the
 * directory is slow, it is sent earlier. Takes `response`, which may be NULL. */
void owners_follow_reload(struct owners *owners, uint64_t client, Wafer__Response *response);

/* Call sessions_identified() once the account is looked up, or the directory has taken too long. */
void owners_identify(struct owners *owners, uint64_t client, uid_t uid);

/* "anna (uid 1001)", or "uid 1001" if no name is recorded. A uid alone may by now mean another
 * person. `core` is a struct core, so that this is a store_user_fn. The caller frees. */
char *owners_describe(const void *core, uint32_t id);

#endif
