/* loop_search — finds out whether a job's script uses waferd.resumable(). */
#ifndef WAFERD_CLI_LOOP_SEARCH_H
#define WAFERD_CLI_LOOP_SEARCH_H

#include <stdbool.h>

#include "job.pb-c.h"

enum loop_place {
    LOOP_NOWHERE,
    LOOP_IN_SCRIPT,
    LOOP_IN_IMPORT, /* only in an imported module, so the job may never run it */
};

/* Search the command. With `has_files`, also search the scripts and the `-m` modules that it names,
 * and those that its shell scripts name, also after a `cd`. Then search the modules that they
 * import from the project. */
enum loop_place loop_search(const Wafer__Program *program, bool has_files);

#endif
