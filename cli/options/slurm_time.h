/* slurm_time — a point in time as Slurm's commands take it, in the local time zone. */
#ifndef WAFERD_CLI_SLURM_TIME_H
#define WAFERD_CLI_SLURM_TIME_H

#include <stdbool.h>
#include <stdint.h>

/* A time of day that has passed means today for a report, and tomorrow for a job's start. */
enum time_direction { TIME_PAST, TIME_FUTURE };

/* now[{+|-}COUNT[UNIT]], today, tomorrow, midnight, noon, elevenses, fika, teatime,
 * HH:MM[:SS] [AM|PM], MMDD[YY], MM/DD[/YY][-HH:MM[:SS]], MM.DD[.YY] or YYYY-MM-DD[THH:MM[:SS]]. */
bool slurm_time_parse(const char *text, enum time_direction direction, int64_t *ret_us);

/* A future time of that form in RFC 3339, or NULL. The caller frees it. */
char *slurm_time_resolve(const char *text);
/* The same on the clock of `zone`, and without an offset. If `zone` is NULL, the result is on the
 * local clock, and has its offset. */
char *slurm_time_resolve_in_zone(const char *text, const char *zone);

#endif
