/* code_lines — tells whether a program's own code has a line of some form.
 *
 * The code is the command, the batch script, and the files that code_search.h finds. An installed
 * package is not searched, so only a match says something. */
#ifndef WAFERD_CODE_CODE_LINES_H
#define WAFERD_CODE_CODE_LINES_H

#include "job.pb-c.h"

/* `pattern` is an extended regular expression, and a line that is a comment never matches. `home`
 * is the owner's home directory. This reads the files, and gives up after five seconds. */
bool code_has_line(const Wafer__JobSpec *spec, const char *workdir, const char *home,
                   const char *pattern);

#endif
