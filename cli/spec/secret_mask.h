/* secret_mask — hides the secrets in a text that users may paste, such as a diff.
 *
 * A secret is the value of an assignment or option with a secret's name, or the password of a URL.
 */
#ifndef WAFERD_CLI_SECRET_MASK_H
#define WAFERD_CLI_SECRET_MASK_H

#include <stddef.h>

/* For a variable, a setting or an option, such as HF_TOKEN, wandb.api_key or --api-key. */
bool secret_mask_hides(const char *name, size_t length);
/* A copy with the same number of lines, and LOGIN_PLACEHOLDER for each secret. The caller frees it.
 */
char *secret_mask(const char *text);

#endif
