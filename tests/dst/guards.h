/* guards — what keeps a world right. One may be taken away, to see that what follows is noticed.
 *
 * Those of the daemon are taken away here, not in its code: the linker leads calls of the functions
 * that they stand in through guards.c (--wrap in local.mk). */
#ifndef WAFERD_TESTS_DST_GUARDS_H
#define WAFERD_TESTS_DST_GUARDS_H

#include <stdbool.h>

enum guard {
    /* of the shells, which are modelled */
    GUARD_FENCE,
    GUARD_DURABLE,
    GUARD_SYNC,
    GUARD_LEASE,
    GUARD_DIGEST,
    GUARD_ECHO,
    GUARD_STOP,
    /* of the core */
    GUARD_KEY,
    GUARD_VERDICT,
    GUARD_VERIFIED,
    GUARD_LAST,
    GUARD_ORIGIN,
    GUARD_FREE,
    GUARD_QUOTA,
    GUARD_AFTER,
    GUARD_START_AGAIN,
    GUARD_STOP_AGAIN,
    GUARD_RECOVER,
    GUARD_NOTIFY,
    GUARD_INCOMPLETE,
    GUARD_UNREADABLE,
    GUARD_STRANDED,
    GUARD_OVERTAKE,
    GUARD_BUDGET,
    GUARD_EXTENSION,
    GUARD_OVERLAP,
    GUARD_ZONE,
    GUARD_RAISE,
    GUARD_APPROVAL,
    GUARD_IDENTITY,
    GUARD_BORDER,
    GUARD_ENTRY,
    GUARD_REPLICAS,
    GUARD_LEAVER,
    GUARD_MORE,
    GUARD_READ,
    GUARD_DEMAND,
    GUARD_SINGLE,
    GUARD_BACKLOG,
    GUARD_ROOM,
    GUARD_CLASS,
    GUARD_CHARGE,
    /* of the engine */
    GUARD_CURSOR,
    GUARD_METRICS,
    GUARDS,
};

struct guard_entry {
    const char *name, *says;
    bool rare; /* it is missed in one of some hundred worlds only */
    bool needs_teams;
};
extern const struct guard_entry guards[GUARDS];

/* From now on; GUARDS: all are there. */
void guards_remove(enum guard guard);
bool guard_is_gone(enum guard guard);
enum guard guard_named(const char *name); /* GUARDS: there is none of that name */

#endif
