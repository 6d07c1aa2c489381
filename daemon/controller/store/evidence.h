/* evidence — what audit exports and erasure certificates need from the state directory. */
#ifndef WAFERD_STORE_EVIDENCE_H
#define WAFERD_STORE_EVIDENCE_H

#include "model/data/audit.h"
#include "store/store.h"

/* Read DIR/audit.key, or create it if it is missing. */
int store_signer(const char *dir, struct signer *ret, struct diag *diag);
int store_copy_signer(const char *dir, const char *to, struct diag *diag); /* if there is one */

/* Copies that Waferd cannot erase, each described in one line. */
typedef void (*store_copy_fn)(void *userdata, const char *text);
int store_note_copy(const char *dir, const char *text, struct diag *diag);
int store_note_backup(const char *dir, const char *to, int64_t time_us, struct diag *diag);
int store_backups(const char *dir, store_copy_fn each, void *userdata, struct diag *diag);
/* `describe` returns the text for the user of an export, which store_exports() frees. */
typedef char *(*store_user_fn)(const void *context, uint32_t id);
int store_exports(struct store *store, uint64_t job, store_user_fn describe, const void *context,
                  store_copy_fn each, void *userdata, struct diag *diag);

struct result_copies {
    bool was_exported; /* the job's newest checkpoint */
    bool was_deleted;  /* the job had checkpoints, and has none now */
};
struct result_copies store_result_copies(struct store *store, uint64_t job); /* of an ended job */

/* Whether the job has the event PIN_OVERDUE. */
bool store_has_overdue_pin(struct store *store, uint64_t job);

/* The sum of the job's Deletion messages. */
int store_deletion(struct store *store, uint64_t job, unsigned *ret_started, unsigned *ret_finished,
                   struct diag *diag);
/* The first job from `job` on that has any. -ENOENT */
int store_deletion_next(struct store *store, uint64_t job, uint64_t *ret);

/* Gets the packed JobState and JobSpec of an ended job. */
typedef bool (*store_filter_fn)(const void *userdata, ProtobufCBinaryData state,
                                ProtobufCBinaryData spec);
/* Skip a bounded run of ended jobs that the filter does not select, starting at `job`. Gives the
 * next job that needs a closer look. -ENOENT */
int store_next_candidate(struct store *store, uint64_t job, store_filter_fn selects,
                         const void *userdata, uint64_t *ret);

/* Append the next entries to the empty buffer `out`, checking the journal's own hash chain. */
int store_audit_page(struct store *store, struct audit_chain *chain, struct buffer *out,
                     struct diag *diag);

#endif
