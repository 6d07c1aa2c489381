/* moved_home — follows a personal controller whose directories were moved, renamed or copied.
 * The site file has absolute paths, so it still names the old place. */
#ifndef WAFERD_CLI_MOVED_HOME_H
#define WAFERD_CLI_MOVED_HOME_H

#include "cli/options/command.h"
#include "cli/options/personal.h"

/* If the directories have moved, change the paths that `wafer up` generated, in `site` and in its
 * file. Returns 0, or an exit status after a message. */
int moved_home_follow(const struct command *command, const struct personal *personal,
                      Wafer__Site *site);

#endif
