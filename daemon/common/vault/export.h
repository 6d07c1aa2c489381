/* export — a checkpoint of pieces, read as one archive (archive/archive.h) for a client.
 *
 * The archive holds the job's directory as the program left it. If the program was interrupted
 * while it rewrote a save, the complete version takes the path, and the partial one is in
 * .waferd/incomplete.
 *
 * Errors as in vault.h. One thread at a time may use an export. */
#ifndef WAFERD_VAULT_EXPORT_H
#define WAFERD_VAULT_EXPORT_H

#include "vault/vault.h"

struct vault_export;

/* Without `with_metadata` the archive has no links, modes or times. */
int vault_export_new(struct vault *vault, const Wafer__CheckpointState *checkpoint,
                     bool with_metadata, struct vault_export **ret, struct diag *diag);
struct vault_export *vault_export_free(struct vault_export *export); /* always NULL */
OWNED_DEFINE(vault_export_free, struct vault_export *);

/* The path of the model, as for WAFER_INIT_FROM. Empty: the whole directory. */
const char *vault_export_result(const struct vault_export *export);
uint64_t vault_export_bytes(const struct vault_export *export);
/* Append up to `length` bytes; their digests are checked. Reading in order is fastest. */
int vault_export_read(struct vault_export *export, uint64_t offset, size_t length,
                      struct buffer *ret, struct diag *diag);

#endif
