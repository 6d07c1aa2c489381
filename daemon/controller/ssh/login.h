/* login — commands that reach another machine through ssh, and what they print. They run in a
 * shell of shell.h. */
#ifndef WAFERD_SSH_LOGIN_H
#define WAFERD_SSH_LOGIN_H

#include "base/buffer.h"
#include "base/diag.h"
#include "base/ssh_command.h"

/* Append a command that starts a shell there. If `forward` is not NULL, it is the argument of
 * ssh -R. */
void login_append_shell(struct buffer *command, const struct ssh_login *login, const char *forward);
/* Append a command that copies the agent below `directory` (NULL: the default), unless it is there.
 * The command prints waferd-agent=PATH. */
void login_append_copy(struct buffer *script, const struct ssh_login *login,
                       const char *platforms_dir, const char *directory);
/* An unused path for a forwarded socket. The caller frees it. */
char *login_socket_path(void);

/* `what`, and the end of `output` on one line. Modifies `output`. */
struct diag login_fault(const char *what, char *output);

#endif
