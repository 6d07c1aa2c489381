/* agents — links to the processes that host systems.
 *
 * What they say goes to the core, but for log lines, which go to whoever follows the log. A Beat
 * renews the lease of an agent, from when it sent the report that the beat brings back; the core
 * counts from when it heard that, which is later. A silent agent gets none. */
#ifndef WAFERD_AGENTS_H
#define WAFERD_AGENTS_H

#include <stdbool.h>
#include <stddef.h>

#include "agent.pb-c.h"
#include "base/diag.h"

struct agents;
struct daemon;

/* Listen. Errors of listener_new(). */
int agents_new(struct daemon *daemon, struct agents **ret, struct diag *diag);
/* Whether Slurm jobs whose attempts have ended are still being cancelled. */
bool agents_are_cancelling(const struct agents *agents);
/* Close every link, and listen no more. */
void agents_stop(struct agents *agents);
struct agents *agents_free(struct agents *agents); /* always NULL */

/* One that cannot take it is closed: it registers again and is told what it missed. */
void agents_send(struct agents *agents, uint64_t link, const Wafer__ToAgent *message);
void agents_drop(struct agents *agents, uint64_t link);
/* Make an agent inside a Slurm job exit. */
void agents_dismiss(struct agents *agents, uint64_t link);
/* The link of that host's agent; 0 if it has none or cannot run tasks. `host` may be NULL. */
uint64_t agents_link_for_tasks(const struct agents *agents, const char *host);
/* False if the link is gone or congested. Tasks never cost an agent its link. */
bool agents_send_task(struct agents *agents, uint64_t link, Wafer__TaskMessage *task);
size_t agents_registered(const struct agents *agents);

bool agents_is_connected(const struct agents *agents, const char *host);
/* Whether the host is connected and reports that it has no file of the job. If the host has
 * files, this call also tells it whether to remove them. */
bool agents_confirm_removal(const struct agents *agents, const char *host, uint64_t job);
/* As slurm_pools_remaining_dir(). */
char *agents_remaining_dir(const struct agents *agents, const char *pool, uint64_t job);
/* As slurm_pools_kept_dir(). */
char *agents_kept_dir(const struct agents *agents, uint64_t job);

#endif
