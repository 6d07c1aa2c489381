/* code_reads — which variables the code of a job reads, as far as its text shows.
 *
 * The files are those of code_search.h. Installed packages are not searched. */
#ifndef WAFERD_CODE_CODE_READS_H
#define WAFERD_CODE_CODE_READS_H

#include <stdbool.h>

#include "base/strings.h"
#include "job.pb-c.h"

enum variable_role { VARIABLE_UNUSED, VARIABLE_IS_READ, VARIABLE_IS_SET };

/* What `text` first does with the variable. A comment, or a line that only prints, does nothing. */
enum variable_role variable_role_in(const char *text, bool is_shell, const char *name);

typedef void code_text_fn(void *userdata, const char *path, const char *text);
/* Call `each` for the files that the program leads to from `directory`, which may not exist.
 * `text` is NULL for a file that is too large, or that the code may name and that is absent. */
void code_each_text(const Wafer__JobSpec *spec, const char *directory, code_text_fn *each,
                    void *userdata);

/* Those of `names` that the command, the script or such a file reads, and that none of them sets.
 */
struct strings code_variables_read(const Wafer__JobSpec *spec, const char *directory,
                                   const struct strings *names);

#endif
