/* platform_files — the platform files that `wafer plan` reads when it uses no controller. */
#ifndef WAFERD_CLI_PLATFORM_FILES_H
#define WAFERD_CLI_PLATFORM_FILES_H

#include "cli/options/command.h"
#include "platform.pb-c.h"

struct platform_files {
    size_t n_items;
    Wafer__Platform **items; /* their names differ, and without --price they use one currency */
    size_t n_installed;
    bool *installed; /* for each item: it was not given by a path */
};

/* The names, files and directories of --platform, or else all installed platforms. Returns 0 with
 * at least one item, or an exit status after a message. */
int platform_files_read(const struct command *command, struct platform_files *files);

/* The position of the platform with this name or unique prefix, or n_items. */
size_t platform_files_find(const struct platform_files *files, const char *name);

/* Returns an exit status after a message if the currencies differ. */
int platform_files_check_currency(const struct command *command, const Wafer__Platform *a,
                                  const Wafer__Platform *b);

void platform_files_done(struct platform_files *files);
static inline void platform_files_donep(struct platform_files *files)
{
    platform_files_done(files);
}

#endif
