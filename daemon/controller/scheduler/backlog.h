/* backlog — the pending jobs of a queue by account, so that new scores need no sort of all of them.
 *
 * Each account has a list of bins, which hold its jobs roughly by age. A bin knows the best value
 * of each input of the score, both among its own jobs and from there to the end of the list. A
 * score never falls when an input improves, so these give an upper bound on the scores. A cursor
 * merges the lists, and scores the jobs of a bin only when its bound has become the highest. The
 * cost of finding the first jobs thus grows with the number of accounts, and not with that of the
 * jobs.
 *
 * A job that is added keeps the score of its entry until the next backlog_score().
 *
 * Order      by bucket, then by falling score, then by number; no two jobs are equal in all three
 * Ownership  entries belong to the caller and stay where they are until they are removed */
#ifndef WAFERD_SCHEDULER_BACKLOG_H
#define WAFERD_SCHEDULER_BACKLOG_H

#include "base/cleanup.h"
#include "scheduler/scheduler.h"
#include "scheduler/waiting.h"

struct backlog *backlog_new(void);
struct backlog *backlog_free(struct backlog *backlog);

void backlog_add(struct backlog *backlog, struct waiting_slot slot);
void backlog_remove(struct backlog *backlog, const struct schedule_entry *entry);
/* See scheduler_score(). */
void backlog_score(struct backlog *backlog, const struct scheduler_scoring *scoring);

/* A cursor behind `after`, whose score must be current, or before the first job if that is NULL.
 * Jobs may be added and removed while it exists, but backlog_score() must not be called. */
struct backlog_cursor *backlog_cursor_new(const struct backlog *backlog,
                                          const struct schedule_entry *after);
struct backlog_cursor *backlog_cursor_free(struct backlog_cursor *cursor);
OWNED_DEFINE(backlog_cursor_free, struct backlog_cursor *);

/* Move to the next job that fits, and set the score of its entry. NULL if there is none. The filter
 * must not allow more than it did in the cursor's previous call. */
struct schedule_entry *backlog_next(struct backlog_cursor *cursor,
                                    const struct waiting_filter *filter);

#endif
