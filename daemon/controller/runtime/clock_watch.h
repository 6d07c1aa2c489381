/* clock_watch — keeps cluster time in line with the system clock.
 *
 * The system clock is trusted while the kernel says that it is synchronised, and once after an
 * operator has created the file below in the state directory. A simulation is not watched. */
#ifndef WAFERD_RUNTIME_CLOCK_WATCH_H
#define WAFERD_RUNTIME_CLOCK_WATCH_H

#include "runtime/daemon.h"

#define CLOCK_CONFIRMED_NAME "clock-confirmed" /* the controller removes it when it has read it */

/* Call it after clock_begin(). Journals the first anchor, and adds a timer to the event loop. */
int clock_watch_start(struct daemon *daemon, struct diag *diag);

/* The time of day, for the expiry of tokens: the system clock, or cluster time while the system
 * clock has jumped and is not followed. */
int64_t clock_watch_date_us(const struct daemon *daemon);

#endif
