/* login — what `wafer up --slurm` and `--host` share: a question through ssh, and the address at
 * which the controller accepts agents of other machines. */
#ifndef WAFERD_CLI_LOGIN_H
#define WAFERD_CLI_LOGIN_H

#include <stdbool.h>

#include "base/ssh_command.h"
#include "site.pb-c.h"

/* Run `script` in a login shell of bash at the destination. `*ret` gets its standard output, and
 * the caller frees it. Returns the result of process_run(). */
int login_run(const struct ssh_login *login, const char *script, char **ret);

/* Add `remote` to the site if it is missing, and return the port. A relay needs only the loopback
 * address. */
unsigned login_listen(Wafer__Site *site, bool is_relayed);

#endif
