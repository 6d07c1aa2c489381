/* checkpoint_store — the controller's side of direct storage, in S3 or a shared directory.
 *
 * A job can have pieces both in the vault and in its folder; see folder.h and metadata.h. Only the
 * deletion of all its data removes the folder. */
#ifndef WAFERD_VAULT_STORE_CHECKPOINT_STORE_H
#define WAFERD_VAULT_STORE_CHECKPOINT_STORE_H

#include "site.pb-c.h"
#include "vault/vault.h"

/* Call these before other threads use the vault. `config` outlives it; NULL: the site has no store,
 * but may have had one. `site_id` names the site's folders, and must survive a restore. */
void vault_use_store(struct vault *vault, const Wafer__CheckpointStore *config);
void vault_set_site_id(struct vault *vault, uint64_t site_id);

/* Whether the store answers; it writes nothing. Blocks. -ENOTSUP: the bucket has versioning */
int checkpoint_store_check(const Wafer__CheckpointStore *config, struct diag *diag);
/* Also put and get a piece as a host does, and list and delete it. */
int checkpoint_store_probe(struct vault *vault, struct diag *diag);
/* Fails for the first job whose folder is missing or is not covered by the settings. */
int checkpoint_store_check_folders(struct vault *vault, struct diag *diag);
/* The same, and it looks for the folders in the bucket. */
int checkpoint_store_check_objects(struct vault *vault, struct diag *diag);

#endif
