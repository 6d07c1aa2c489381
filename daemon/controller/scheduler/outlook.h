/* outlook — when those who wait with a scheduler start, if every job takes all of its limit and
 * nobody else comes.
 *
 * A reservation stands; who has none is told the earliest hole behind those before him. So is
 * whoever does not wait with the scheduler yet, and is asked for apart: behind all who do.
 *
 * Behind the first thousand the holes between those who come first are not looked at any more, and
 * the groups of a domain are taken for one; so that a place costs the same however many wait.
 *
 * The scheduler may not change while there is one. */
#ifndef WAFERD_SCHEDULER_OUTLOOK_H
#define WAFERD_SCHEDULER_OUTLOOK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct outlook;
struct schedule_entry;
struct scheduler;

/* `chooses`: somebody who will be asked for apart chooses his systems. */
struct outlook *outlook_new(const struct scheduler *scheduler, int64_t now_us, bool chooses);
struct outlook *outlook_free(struct outlook *outlook); /* always NULL */

/* The next that waits, in the order in which they are considered, and when it starts (INT64_MAX:
 * nobody knows); NULL: there is no further one. */
const struct schedule_entry *outlook_next(struct outlook *outlook, int64_t *ret_start_us);

/* When could this one start, from then on? INT64_MAX: nobody knows. */
int64_t outlook_find(struct outlook *outlook, const struct schedule_entry *entry, int64_t from_us);
/* The same, before that time; or that time, and what was found before still is. */
int64_t outlook_find_earlier(struct outlook *outlook, const struct schedule_entry *entry,
                             int64_t from_us, int64_t before_us);
/* The one that was found last, or came next, does start, and others come behind it; also where
 * nobody knows when. */
void outlook_take(struct outlook *outlook, const struct schedule_entry *entry);
/* The domain of the place that was found last, or else of the entry's reservation. */
size_t outlook_domain(const struct outlook *outlook, const struct schedule_entry *entry);

/* These are for a job that shares a system which another job holds in `domain`. The first returns
 * when the domain has its CPUs and memory, from `from_us` on; INT64_MAX if that is unknown. */
int64_t outlook_find_shared(const struct outlook *outlook, const struct schedule_entry *entry,
                            size_t domain, int64_t from_us);
/* Reserve them from `start_us`, and the system from `held_until_us`, when the other jobs end. */
void outlook_take_shared(struct outlook *outlook, const struct schedule_entry *entry, size_t domain,
                         int64_t start_us, int64_t held_until_us);

#endif
