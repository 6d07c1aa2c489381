/* direct — transfers pieces to and from the site's checkpoint store, as the controller permits.
 *
 * The controller only checks that a piece exists. So a host sends its checksum, and reads it back
 * unless the server confirms that.
 * An encrypted piece is XChaCha20-Poly1305 under its job's key: ciphertext, tag (16), nonce (24).
 * Its job and name are the associated data. */
#ifndef WAFERD_VAULT_STORE_DIRECT_H
#define WAFERD_VAULT_STORE_DIRECT_H

#include "vault/pieces.h"

#define DIRECT_SEAL_BYTES 40

/* Make an agent's vault ask the controller where each piece belongs. */
void vault_use_direct(struct vault *vault);
/* Agents that share the vault's directory ask at this socket. The caller frees the path. */
char *vault_access_socket(const struct vault *vault);

/* Encrypt and decrypt in place. `identity` is "JOB/NAME". False: damage, or another key */
void direct_seal(const uint8_t *key, const char *identity, struct buffer *bytes);
bool direct_unseal(const uint8_t *key, const char *identity, struct buffer *bytes);

int direct_put(struct vault *vault, uint64_t job, const struct piece *piece,
               const struct vault_io *io, struct diag *diag);
/* With the function that `vault` locates pieces with. -EXDEV: the piece is not in the store */
int direct_get(struct vault *vault, const struct vault_place *place, const struct piece *piece,
               const struct vault_io *io, struct diag *diag);

#endif
