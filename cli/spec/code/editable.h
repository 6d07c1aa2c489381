/* editable — finds the Python modules that a program imports from its own directory through an
 * editable install or PYTHONPATH. It reads the environments' files, and runs no Python. */
#ifndef WAFERD_CLI_EDITABLE_H
#define WAFERD_CLI_EDITABLE_H

#include <stdbool.h>

#include "job.pb-c.h"

/* Fill in python_path and modules of program.snapshot. `root` is the directory's real path.
 * Returns the first source directory that is imported from outside it, or NULL. The caller frees
 * it. */
char *editable_find(const char *root, Wafer__Program *program);
/* Append copies of `key` and `value`, unless the list has that key. Returns whether it did. */
bool editable_add_pair(Wafer__KeyValue ***pairs, size_t *count, const char *key, const char *value);

#endif
