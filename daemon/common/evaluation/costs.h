/* costs — the cost of a run in nine categories, and the break-even utilisation.
 *
 * A fixed cost is paid for idle systems too: the platform's price, and every per_system_month. At
 * utilisation u, a run costs variable + fixed / u, of which fixed * (1 / u - 1) is idle cost. */
#ifndef WAFERD_EVALUATION_COSTS_H
#define WAFERD_EVALUATION_COSTS_H

#include "evaluation/arm.h"

/* Add the cost lines, totals and break-even points to the report, and fill the costs of each arm.
 */
void costs_add(Wafer__PilotReport *report, struct arm *candidate, struct arm *baseline);

#endif
