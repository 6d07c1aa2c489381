/* stored_code — reads a code snapshot from the vault, and checks its digest.
 * An int result is 0, or an exit status after a message. */
#ifndef WAFERD_CLI_STORED_CODE_H
#define WAFERD_CLI_STORED_CODE_H

#include "archive/archive.h"
#include "cli/options/command.h"
#include "job.pb-c.h"

struct stored_code {
    const Wafer__CodeSnapshot *snapshot;
    uint64_t approval, job; /* whose rules allow the read; one of them is 0 */
};

/* Feed the snapshot to `extraction`, and end that. */
int stored_code_extract(const struct command *command, struct stored_code code,
                        struct extraction *extraction);
/* Create `directory` with the snapshot's files. A failure leaves nothing behind. */
int stored_code_export(const struct command *command, struct stored_code code,
                       const char *directory);
/* The archive, for a comparison. If the controller refuses, this prints a note and returns false.
 */
bool stored_code_try(const struct command *command, struct stored_code code, struct buffer *ret);

/* `bytes` points into the archive. `link` is NULL for a regular file. */
typedef void (*stored_file_fn)(void *userdata, const char *path, const uint8_t *bytes,
                               size_t length, const char *link);
void stored_code_each_file(const struct buffer *archive, stored_file_fn each, void *userdata);
/* Warn of the files in which `archive` differs from the snapshot of the job that it repeats. */
void stored_code_warn_of_changes(const struct command *command, const Wafer__CodeSnapshot *earlier,
                                 const struct buffer *archive);

#endif
