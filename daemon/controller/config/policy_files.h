/* policy_files — one table row for each file in policies_dir.
 *
 * A row owns some members of `struct settings`: the parsed file and the rules derived from it.
 * Loading, serial checks, reload and the settings digest all loop over the table. */
#ifndef WAFERD_CONFIG_POLICY_FILES_H
#define WAFERD_CONFIG_POLICY_FILES_H

#include "config/settings.h"

struct policy_file {
    const char *name;
    /* The parsed file, or NULL if the site has none. */
    const ProtobufCMessage *(*message)(const struct settings *settings);
    /* Read the file that `findings` names, and report its errors there. The pools are known. */
    void (*read)(struct settings *settings, struct findings *findings);
    void (*free)(struct settings *settings);
    /* Exchange the row's members. A reload uses this to adopt a changed file. */
    void (*swap)(struct settings *a, struct settings *b);
    /* Give the rules to the core, or the defaults if there is no file. */
    void (*install)(struct settings *settings, struct core *core);
};

/* Ends with a row whose name is NULL. */
extern const struct policy_file policy_files[];

void policy_files_install(struct settings *settings, struct core *core);

/* Set the rules that apply without any file. */
void policy_files_init(struct settings *settings);

#endif
