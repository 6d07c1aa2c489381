/* login — what `wafer up --slurm` and `--host` share: a question through ssh, and the address at
 * which the controller accepts agents of other machines. */
#ifndef WAFERD_CLI_LOGIN_H
#define WAFERD_CLI_LOGIN_H

#include <stdbool.h>

#include "base/buffer.h"
#include "site.pb-c.h"

/* Run `script` in a login shell of bash at `destination` (NULL: here). `*ret` gets its standard
 * output, and the caller frees it. Returns the result of process_run(). */
int login_run(const char *destination, char *const *options, size_t option_count,
              const char *script, char **ret);
/* Append `text` as one literal word of the shell. */
void login_quote(struct buffer *script, const char *text);

/* Add `remote` to the site if it is missing, and return the port. A relay needs only the loopback
 * address. */
unsigned login_listen(Wafer__Site *site, bool is_relayed);

#endif
