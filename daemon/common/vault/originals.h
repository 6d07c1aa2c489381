/* originals — the files that a checkpoint was copied from. Threads are as in vault.h. */
#ifndef WAFERD_VAULT_ORIGINALS_H
#define WAFERD_VAULT_ORIGINALS_H

#include "vault/vault.h"

struct originals_check {
    /* The caller frees it. NULL unless originals_have_save() holds; the next two then mean
     * nothing. */
    Wafer__Originals *originals;
    bool has_all;        /* the other files are unchanged too */
    bool has_every_path; /* they exist, but may have changed */
    bool is_announced;   /* its save */
    bool has_private_files;
};

/* Compare a program's stored checkpoint with its directory on this host. A file whose size and
 * times are as stored is not read. -EBADMSG: its index cannot be read */
int vault_check_originals(struct vault *vault, const Wafer__CheckpointState *checkpoint,
                          struct originals_check *ret, struct diag *diag);
/* Whether this host has the save of a checkpoint in place. For a result, or without a save, it must
 * have all files, because the model's files are only a guess. It syncs them, because
 * their backup may be deleted next. */
bool originals_have_save(const Wafer__Originals *originals);
/* False for a directory in memory, unless the vault is on the same file system. */
bool originals_will_last(const char *directory, uint64_t vault_device);

#endif
