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

/* Call `each` for every path whose contents differ between two archives. It gets a short digest of
 * each version, or NULL where the path is missing. */
void stored_code_compare(const struct buffer *a, const struct buffer *b,
                         void (*each)(void *userdata, const char *path, const char *in_a,
                                      const char *in_b),
                         void *userdata);
/* Warn of the files in which `archive` differs from the snapshot of the job that it repeats. */
void stored_code_warn_of_changes(const struct command *command, const Wafer__CodeSnapshot *earlier,
                                 const struct buffer *archive);

#endif
