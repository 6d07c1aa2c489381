/* audit — the formats of audit exports and erasure certificates, as in wafer-audit(1).
 *
 * An entry is derived from its journal record on each export. Its bytes must stay the same in later
 * versions, or a new export no longer continues an old one. */
#ifndef WAFERD_MODEL_DATA_AUDIT_H
#define WAFERD_MODEL_DATA_AUDIT_H

#include "base/buffer.h"
#include "base/digest.h"
#include "base/signature.h"
#include "record.pb-c.h"

#define ERASURE_SCHEMA "wafer.erasure/v1"
#define AUDIT_DAMAGE   "JOURNAL_DAMAGED" /* the kind of an entry that stands for lost records */

enum audit_verdict { /* also exit codes */
                     AUDIT_INTACT = 0,
                     AUDIT_ALTERED = 10,
                     AUDIT_GAP,
                     AUDIT_TRUNCATED,
                     AUDIT_BAD_SIGNATURE,
                     AUDIT_UNSEALED,
                     AUDIT_DAMAGED,
};

/* A position in an export; all zero at its start. */
struct audit_chain {
    uint64_t entries;
    uint64_t sequence, until;   /* journal records: the last covered, and the last of the export */
    char hash[DIGEST_HEX_SIZE]; /* of the last entry */
    char key[SIGNER_KEY_SIZE];  /* required of seals; if empty, the first seal sets it */
    bool is_sealed, is_complete, has_damage;
};

void audit_append(struct audit_chain *chain, const Wafer__Record *record, const Wafer__Event *event,
                  struct buffer *out);
char *audit_seal(const struct audit_chain *chain, const struct signer *signer); /* caller frees */
/* Move to the position of a seal. False: it is not valid. */
bool audit_resume(struct audit_chain *chain, const char *line);
/* Check the next line, without its newline. */
enum audit_verdict audit_check(struct audit_chain *chain, const char *line, size_t length);
enum audit_verdict audit_check_end(const struct audit_chain *chain);

void certificate_sign(Wafer__Erasure *certificate, const struct signer *signer);
/* False: the text is not a certificate. `key` is as in a chain. */
bool certificate_check(const char *text, size_t length, char key[static SIGNER_KEY_SIZE],
                       enum audit_verdict *ret);

#endif
