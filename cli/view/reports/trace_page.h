/* trace_page — the result of `wafer simulate --trace`, as tables or as plain records. */
#ifndef WAFERD_CLI_TRACE_PAGE_H
#define WAFERD_CLI_TRACE_PAGE_H

#include "cli/options/command.h"
#include "simulation.pb-c.h"

/* "merged 2: repeats another row (1.5% of the system-hours); first at line 7". The caller frees. */
char *trace_page_describe_change(const Wafer__TraceChange *change);

void trace_page_print(const struct command *command, const Wafer__Simulation *simulation);
/* On standard error, why the first job was refused or did not finish. */
void trace_page_print_losses(const struct command *command, const Wafer__Simulation *simulation);

#endif
