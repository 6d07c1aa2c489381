/* named — the systems that a job is restricted to, and those that it avoids.
 *
 * A job is restricted to the systems that it names, and to those whose agent can run it
 * (capable.h). It avoids systems that failed under it while enough others work.
 *
 * systems.names applies in the job's own pool, and fallback.names in its fallback pool. The job
 * waits for a name that no system has yet. */
#ifndef WAFERD_CORE_NAMED_H
#define WAFERD_CORE_NAMED_H

#include <stdbool.h>
#include <stdint.h>

#include "core/cluster/groups.h"

struct core;
struct host;
struct job;
struct pool;
struct system;

/* The host that has the job's checkpoint in place, as long as that host could run the job once it
 * is free, and the pool has others. The job is then restricted to it. Otherwise NULL. */
const struct host *named_home(const struct core *core, const struct job *job);
bool named_in_spec(const struct core *core, const struct job *job); /* it names systems */
bool named_any(const struct core *core, const struct job *job);     /* it is restricted */
bool named_allows(const struct core *core, const struct job *job, const struct system *system);
/* The same, but also on a host where the job could not start (start_failures.h). */
bool named_suits(const struct core *core, const struct job *job, const struct system *system);
/* Why the system's host cannot run the job, or NULL if it can. The caller frees it. */
char *named_refusal(const struct core *core, const struct job *job, const struct system *system);
/* What the host has for a restricted job. A system whose agent cannot run the job is only `known`.
 * named_absent() counts the names that no system of the pool has yet. */
struct supply named_on(const struct core *core, const struct job *job, const struct host *host);
uint32_t named_absent(const struct core *core, const struct job *job);
/* Whether fallback.names is empty, or leaves the job enough healthy systems in `pool`. */
bool named_allow_fallback(const struct core *core, const struct job *job, const struct pool *pool);
char *named_text(const struct core *core, const struct job *job); /* "s8, s9"; the caller frees */
/* "it names s9, which is drained", of the first that cannot be had; the caller frees. NULL: all
 * can.
 */
char *named_missing_text(const struct core *core, const struct job *job);

/* Which they are as of now is in the entry of the job, before that waits; or it waits no more. */
void named_choose(struct core *core, struct job *job);
void named_forget(struct core *core, struct job *job);
/* They are still those of its entry. */
bool named_is_chosen(const struct core *core, const struct job *job);

#endif
