/* suggest — the --saves options that would name a guessed save. Pure. */
#ifndef WAFERD_EXEC_FILES_SAVES_SUGGEST_H
#define WAFERD_EXEC_FILES_SAVES_SUGGEST_H

#include "exec/files/saves/format.h"

/* Such as "--saves 'net-*.bin' --saves 'adam-*.bin'": a pattern for `path`, and one for each of the
 * `files` that seems to belong to the same save. The caller frees the result. */
char *suggest_saves(struct format *format, const struct file_index *files, const char *path);

#endif
