/* fault_cost — what faults cost a job: part of its page, and of its report. */
#ifndef WAFERD_CLI_FAULT_COST_H
#define WAFERD_CLI_FAULT_COST_H

#include "cli/options/command.h"
#include "view.pb-c.h"

/* NULL: nothing is known. */
void fault_cost_page(const struct command *command, const Wafer__FaultCost *faults);
void fault_cost_markdown(const struct command *command, const Wafer__FaultCost *faults);

#endif
