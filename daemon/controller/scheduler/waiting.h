/* waiting — the jobs that wait for systems, in the order in which they are considered.
 *
 * An ordered list in chunks. Each chunk knows the fewest systems and the shortest limit of its
 * jobs, so that a search for one that fits passes over 64 that do not at once.
 *
 * After waiting_score(), the list holds only the front of the queue. The other entries are unsorted,
 * and the backlog (backlog.h) supplies them in order when a function needs more of the list. That
 * changes no place and no answer, so those functions take a const queue.
 *
 * Invariants
 *   - every unsorted entry comes after the last of the list
 *   - no chunk is empty; entries follow each other by the order of the list
 *   - a chunk's `least_systems` and `least_limit_us` are bounds: no job of it is below, and
 *     after an entry was removed perhaps none is as low
 *
 * Ownership  entries belong to the caller and stay where they are while they wait */
#ifndef WAFERD_SCHEDULER_WAITING_H
#define WAFERD_SCHEDULER_WAITING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define WAITING_CHUNK 64

struct backlog;
struct backlog_cursor;
struct schedule_entry;
struct scheduler_scoring;

struct waiting_slot { /* what a search looks at, without touching the entry */
    int64_t limit_us;
    struct schedule_entry *entry;
    uint32_t systems;
};

struct waiting_chunk {
    size_t index; /* in the list */
    uint32_t count, least_systems;
    int64_t least_limit_us;
    struct waiting_slot slots[WAITING_CHUNK];
};

/* Less than 0: `a` is considered before `b`. Never 0. */
typedef int (*waiting_order_fn)(const struct schedule_entry *a, const struct schedule_entry *b);

struct waiting {
    waiting_order_fn order;
    struct waiting_chunk **chunks;
    size_t chunk_count, capacity;
    size_t count, unsorted_count; /* the first includes the second */
    struct backlog *backlog;      /* of all entries; NULL before waiting_score() */
    uint64_t changes;             /* counts insertions and removals */
};

/* A place in the list: of an entry, or behind the last. */
struct waiting_place {
    size_t chunk;
    uint32_t slot;
};

void waiting_init(struct waiting *waiting, waiting_order_fn order);
void waiting_done(struct waiting *waiting); /* the entries stay as they are */
/* The entries keep their last scores. */
void waiting_set_order(struct waiting *waiting, waiting_order_fn order);

void waiting_insert(struct waiting *waiting, struct schedule_entry *entry);
void waiting_append(struct waiting *waiting, struct schedule_entry *entry);
void waiting_remove(struct waiting *waiting, struct schedule_entry *entry);
/* Bring all into the order that `compare` gives to slots; equals stay as they are. */
void waiting_sort(struct waiting *waiting, int (*compare)(const void *a, const void *b));
/* See scheduler_score(). The order of the list must be that of backlog.h. */
void waiting_score(struct waiting *waiting, const struct scheduler_scoring *scoring);

/* Of an entry that one of the following functions has returned, except a search. */
struct waiting_place waiting_place_of(const struct schedule_entry *entry);
struct schedule_entry *waiting_first(const struct waiting *waiting); /* NULL: nobody waits */
/* The entry with `ahead` entries before it, or NULL. */
struct schedule_entry *waiting_at(const struct waiting *waiting, size_t ahead);
struct schedule_entry *waiting_next(const struct waiting *waiting,
                                    const struct schedule_entry *entry);
/* The entry at `place`, which moves on; NULL: it was behind the last. Nobody may come or go
 * meanwhile.
 */
struct schedule_entry *waiting_walk(const struct waiting *waiting, struct waiting_place *place);
/* How many are considered before it, or would be if it waited; `most` if they are more. */
size_t waiting_ahead(const struct waiting *waiting, const struct schedule_entry *entry,
                     size_t most);

/* What a job that may start now looks like: it needs at most `systems`, and either its limit is at
 * most `limit_us` or it needs at most `spare`. */
struct waiting_filter {
    uint32_t systems, spare;
    int64_t limit_us;
};

static inline bool waiting_fits(const struct waiting_filter *filter, uint32_t systems,
                                int64_t limit_us)
{
    return systems <= filter->systems && (limit_us <= filter->limit_us || systems <= filter->spare);
}

/* The first that fits, from `place` on, which moves to it; NULL: none does. */
struct schedule_entry *waiting_find(const struct waiting *waiting, struct waiting_place *place,
                                    const struct waiting_filter *filter);

/* A search for backfill. Unlike waiting_find(), it does not sort the entries that it passes over. */
struct waiting_search {
    const struct waiting *waiting;
    const struct schedule_entry *next; /* in the list; NULL: the search is beyond it */
    struct waiting_place place;        /* of `next`, as of `changes` */
    uint64_t changes;
    struct backlog_cursor *cursor; /* beyond the list; NULL: nothing is there */
};

/* From `first` on, which is as for waiting_place_of(). */
struct waiting_search waiting_search_from(const struct waiting *waiting,
                                          const struct schedule_entry *first);
void waiting_search_donep(struct waiting_search *search);
/* The next entry that fits, or NULL. Between calls, the caller may remove any entry but `next`, and
 * may narrow the filter. */
struct schedule_entry *waiting_search_next(struct waiting_search *search,
                                           const struct waiting_filter *filter);

#endif
