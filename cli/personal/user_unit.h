/* user_unit — the systemd user unit of a personal controller. These functions block. */
#ifndef WAFERD_CLI_USER_UNIT_H
#define WAFERD_CLI_USER_UNIT_H

#include <stdbool.h>
#include <sys/types.h>

/* Whether the end of the user's last session would end this process. */
bool user_unit_ends_at_logout(pid_t pid);
/* Whether a new controller should run as a unit, and not as a detached process. */
bool user_unit_is_preferred(void);
/* Run the three words of `controller` as a unit. Returns whether that controller is ready. */
bool user_unit_start(const char *state_dir, char *const *controller, const char *log_path);
/* Whether systemd still has a unit of this controller. It restarts that unit after a crash. */
bool user_unit_may_restart(const char *state_dir);

#endif
