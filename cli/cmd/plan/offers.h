/* offers — the price and the measured speed of each platform in `wafer plan`. */
#ifndef WAFERD_CLI_OFFERS_H
#define WAFERD_CLI_OFFERS_H

#include "cli/cmd/plan/platform_files.h"
#include "plan/comparison.h"

/* Fill a zeroed offer for each of `files`, and replace its price_per_hour: by --price, or for an
 * installed platform by the cost of ownership. With --price, only
 * the platforms that the user priced are ranked. Returns 0, or an exit status after a message. */
int offers_read(const struct command *command, const Wafer__JobSpec *spec,
                struct platform_files *files, struct offer *offers);

#endif
