/* estimate_table — several estimates as a table, as records or as charts. */
#ifndef WAFERD_CLI_ESTIMATE_TABLE_H
#define WAFERD_CLI_ESTIMATE_TABLE_H

#include "cli/options/command.h"
#include "plan/comparison.h"

void estimate_table_print(const struct command *command,
                          const Wafer__PlatformComparison *comparison, enum comparison_kind kind);
void estimate_table_print_plain(const Wafer__PlatformComparison *comparison);

/* Time and cost: lines over the system count for a sweep, otherwise bars. The caller frees. */
char *estimate_table_svg(const Wafer__PlatformComparison *comparison, bool is_sweep);

#endif
