/* code_texts — reads the text of a program's own code.
 *
 * The files are those that code_search.h finds from `directory`, which may not exist. An installed
 * package is not searched, so only a match says something. `home` is the owner's home directory, or
 * NULL. A search gives up after five seconds. */
#ifndef WAFERD_CODE_CODE_TEXTS_H
#define WAFERD_CODE_CODE_TEXTS_H

#include "job.pb-c.h"

/* `text` is NULL for a file that is too large, or that the code may name and that is absent. */
typedef void code_text_fn(void *userdata, const char *path, const char *text);
void code_each_text(const Wafer__JobSpec *spec, const char *directory, const char *home,
                    code_text_fn *each, void *userdata);

/* Whether a line of those files, the command or the batch script matches the extended regular
 * expression `pattern`. A comment never does. */
bool code_has_line(const Wafer__JobSpec *spec, const char *directory, const char *home,
                   const char *pattern);

#endif
