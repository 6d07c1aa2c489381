/* shell — a long-lived shell process, local or behind ssh, that runs scripts one after another.
 * The scripts travel on its standard input, so no other shell parses them and ps does not show
 * them. */
#ifndef WAFERD_SSH_SHELL_H
#define WAFERD_SSH_SHELL_H

#include <stdbool.h>
#include <systemd/sd-event.h>

enum {
    SHELL_LOST = -1,     /* the shell ended or timed out; the script may have run */
    SHELL_NOT_SENT = -2, /* the script has not run */
};

struct shell;

/* `status` is the script's exit status or one of the above. `output` includes standard error, and
 * may be modified. */
typedef void shell_done_fn(void *userdata, int status, char *output);

struct shell *shell_new(sd_event *event, int64_t timeout_us);
struct shell *shell_free(struct shell *shell); /* no callbacks; always NULL */

/* `command` starts the shell, and is parsed by /bin/sh. A failure shows in the first script. */
void shell_open(struct shell *shell, const char *command);
bool shell_is_open(const struct shell *shell);
/* End the process, and fail the scripts that have no result. */
void shell_close(struct shell *shell);

/* Scripts share their variables. In a script, descriptor 3 hangs up when the shell is closed. */
void shell_run(struct shell *shell, const char *script, shell_done_fn *done, void *userdata);

#endif
