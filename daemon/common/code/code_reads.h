/* code_reads — which variables the code of a job reads, as far as its text shows.
 *
 * The files are those of code_texts.h. */
#ifndef WAFERD_CODE_CODE_READS_H
#define WAFERD_CODE_CODE_READS_H

#include <stdbool.h>

#include "base/strings.h"
#include "job.pb-c.h"

enum variable_role { VARIABLE_UNUSED, VARIABLE_IS_READ, VARIABLE_IS_SET };

/* What `text` first does with the variable. A comment, or a line that only prints, does nothing. */
enum variable_role variable_role_in(const char *text, bool is_shell, const char *name);

/* Those of `names` that the command, the script or such a file reads, and that none of them sets.
 */
struct strings code_variables_read(const Wafer__JobSpec *spec, const char *directory,
                                   const struct strings *names);

#endif
