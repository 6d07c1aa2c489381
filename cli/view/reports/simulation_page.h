/* simulation_page — the result of `wafer simulate`, as tables or as plain records. */
#ifndef WAFERD_CLI_SIMULATION_PAGE_H
#define WAFERD_CLI_SIMULATION_PAGE_H

#include "cli/options/command.h"
#include "simulation.pb-c.h"

void simulation_print(const struct command *command, const Wafer__Simulation *simulation);

#endif
