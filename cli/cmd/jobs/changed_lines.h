/* changed_lines — the lines in which two texts differ, as diff(1) finds them. */
#ifndef WAFERD_CLI_CHANGED_LINES_H
#define WAFERD_CLI_CHANGED_LINES_H

#include "base/buffer.h"
#include "base/strings.h"
#include "cli/options/command.h"

/* Append a unified diff without its header, as valid UTF-8 and with its secrets masked. Returns
 * NULL, or why lines are missing. */
const char *changed_lines_find(const struct buffer *a, const struct buffer *b, size_t lines_max,
                               struct strings *ret);
void changed_lines_print(const struct command *command, char *const *lines, size_t count);

#endif
