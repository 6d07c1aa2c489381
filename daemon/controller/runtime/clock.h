/* clock — cluster time: microseconds since 1970 UTC, at `speed` times the pace of this machine.
 *
 *     cluster = cluster_us + (boottime - boottime_us) * speed
 *
 * The anchor is journaled. On the same boot cluster time runs on over a restart of the daemon. On
 * another boot it continues from the last record, and clock_follow() decides about the rest of the
 * way to the wall clock. A frozen clock stands still: its anchor has speed 0.
 *
 * A *jump* is a step forward of over an hour to a wall clock that is not trusted. It may be a night
 * with the machine off, or a wrong clock. Dates follow it, but the jump is remembered until the
 * wall clock is trusted, because it proves no elapsed time.
 *
 * Pure: callers read boot id, boottime and wall clock.
 * Units  `_us` microseconds: `boottime` of this boot, `time` and `cluster` of cluster time */
#ifndef WAFERD_CLOCK_H
#define WAFERD_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

#include "model/limits.h"
#include "record.pb-c.h"

#define CLOCK_SLACK_US (60 * INT64_C(1000000)) /* a smaller difference is left alone */
#define CLOCK_JUMP_US  (60 * CLOCK_SLACK_US)   /* a smaller one needs no trusted wall clock */
#define CLOCK_JUMPS    32

struct clock {
    char boot_id[64];
    int64_t boottime_us, cluster_us; /* the anchor */
    uint32_t speed;                  /* when it runs */
    bool frozen;
    int64_t doubted_us; /* negative: the wall clock is behind by so much, and is not followed */
    int64_t jumped_to_us[CLOCK_JUMPS], jumped_by_us[CLOCK_JUMPS]; /* oldest first */
    size_t jump_count;
};

struct clock_start {
    const char *boot_id;
    int64_t boottime_us, wall_us;       /* now */
    uint32_t speed;                     /* from now on */
    const Wafer__ClockState *journaled; /* the last anchor; NULL: the first start */
    int64_t newest_us;                  /* no record is younger; 0: there is none */
    bool may_freeze;  /* time stands still while nobody hosts systems; and nobody did since: */
    bool stood_still; /* go on at newest_us, frozen */
};

/* Set the clock at start-up. A simulation's clock follows the wall clock forward at once. */
void clock_begin(struct clock *clock, const struct clock_start *start);

/* Step a clock of speed 1 to the wall clock, and return the step. Without trust, a step back can
 * only undo jumps; otherwise `doubted_us` is set. Jobs that ended at such a date would look old. */
int64_t clock_follow(struct clock *clock, int64_t boottime_us, int64_t wall_us, bool is_trusted);

int64_t clock_time_us(const struct clock *clock, int64_t boottime_us);

/* The boottime at which `time_us` is reached; INT64_MAX: never, it stands still. */
int64_t clock_due_us(const struct clock *clock, int64_t time_us);

void clock_freeze(struct clock *clock, int64_t boottime_us);
/* Go on. `seen_us` is what somebody who did not stand still says the time is: taken when it is
 * between our own time and the time it would be without the freeze. */
void clock_thaw(struct clock *clock, int64_t boottime_us, int64_t seen_us);

/* Move the anchor to now, on the same line. */
void clock_anchor(struct clock *clock, int64_t boottime_us);

/* As the journal and the agents know it; borrows the boot id and the jumps. */
void clock_state(const struct clock *clock, Wafer__ClockState *ret);

#endif
