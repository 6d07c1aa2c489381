/* code_diff — compares the files that two jobs have run, from their snapshots or from the copies of
 * code/code_store.h. */
#ifndef WAFERD_CLI_CODE_DIFF_H
#define WAFERD_CLI_CODE_DIFF_H

#include "api.pb-c.h"
#include "cli/options/command.h"

/* Add the files to `list`, and a sentence for what cannot be compared. Both jobs need a spec. */
void code_diff(const struct command *command, const Wafer__ShowResponse *a,
               const Wafer__ShowResponse *b, Wafer__DifferenceList *list);
/* Add the lines to the difference of two scripts, whose texts it has. */
void code_diff_scripts(const char *a, const char *b, Wafer__Difference *difference);

#endif
