/* python_imports — lists the names that a Python file imports. Pure. */
#ifndef WAFERD_CLI_PYTHON_IMPORTS_H
#define WAFERD_CLI_PYTHON_IMPORTS_H

#include "base/strings.h"

/* Append one dotted name for each imported thing: `from ..a import b, c as d` gives "..a.b" and
 * "..a.c". The last part may be a function or "*". A statement within a string counts too. */
void python_imports(const char *text, struct strings *names);

#endif
