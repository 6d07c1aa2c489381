/* originals — the files that a checkpoint was copied from. Threads are as in vault.h. */
#ifndef WAFERD_VAULT_ORIGINALS_H
#define WAFERD_VAULT_ORIGINALS_H

#include "vault/vault.h"

/* Whether this host still has every file of a program's checkpoint in its original place, with the
 * same contents. A file whose size and times are as stored is not read. Any error means no. */
bool vault_has_originals(struct vault *vault, const Wafer__CheckpointState *checkpoint);

#endif
