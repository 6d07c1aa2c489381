/* site_file — generates the site file and the policy files of a personal controller.
 * An int result is 0, or an exit status after a message. */
#ifndef WAFERD_CLI_SITE_FILE_H
#define WAFERD_CLI_SITE_FILE_H

#include "cli/options/command.h"
#include "cli/options/personal.h"

/* Read the site file. With `may_create`, generate it if there is none; otherwise `*ret` stays
 * NULL then. */
int site_file_read(const struct command *command, const struct personal *personal, bool may_create,
                   Wafer__Site **ret);
/* Write the site file, if the controller accepts it. The previous one gets the suffix .old. */
int site_file_write(const struct command *command, const struct personal *personal,
                    const Wafer__Site *site);
/* Ask the controller's executable whether it would start with the file at `path`, and whether it
 * can read the format of the state that the file names. */
int site_file_check(const struct command *command, const char *path);

char *site_file_socket_directory(const char *state_dir); /* the caller frees it */
char *controller_executable(void);                       /* the caller frees it */
/* `next` is `*site` with a pool that the user has not asked for, which must not keep the site from
 * starting. It replaces `*site` if the controller accepts it; otherwise it is freed, with a
 * warning. For example, a site with zones rejects a pool that is in none. */
bool site_file_adopt(const struct command *command, const struct personal *personal,
                     Wafer__Site **site, Wafer__Site *next, const char *pool);

#endif
