/* estimate_page — a model and its estimate on one platform, as fields of a page. */
#ifndef WAFERD_CLI_ESTIMATE_PAGE_H
#define WAFERD_CLI_ESTIMATE_PAGE_H

#include "cli/options/command.h"
#include "estimate.pb-c.h"

void estimate_print_model(const struct command *command, const Wafer__JobSpec *spec);
void estimate_print(const struct command *command, const Wafer__JobSpec *spec,
                    const Wafer__Estimate *estimate);

/* One line each; only the first has the name. */
void estimate_print_list(const struct command *command, const char *name, char *const *lines,
                         size_t count);

/* "~" if this result ("time", "cost" ...) rests on assumed constants, otherwise "". */
const char *estimate_mark(const Wafer__Estimate *estimate, const char *result);
#define ESTIMATE_MARK_LEGEND "~ rests on assumed constants"

#endif
