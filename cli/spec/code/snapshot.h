/* snapshot — `--snapshot`: packs the working directory, and uploads it (model/code_snapshot.h).
 * An int result is 0, or an exit status after a message. */
#ifndef WAFERD_CLI_SNAPSHOT_H
#define WAFERD_CLI_SNAPSHOT_H

#include <sys/stat.h>

#include "base/buffer.h"
#include "cli/client/connection.h"

/* The names that Git does not ignore, each with a zero byte. False: git failed. */
bool snapshot_list_files(const char *directory, struct buffer *ret);

struct project_walk {
    const struct command *command;
    const char *flag; /* for messages */
    const char *root;
    int directory;                       /* `root`, opened */
    const Wafer__CodeSnapshot *snapshot; /* its links are skipped; may be NULL */
    struct buffer *listed;               /* gets the names that Git lists in `root`; may be NULL */
    int (*on_file)(void *userdata, const char *path, const struct stat *status);
    void *userdata;
};

/* Visit those files and links, and those of submodules and other repositories within. */
int snapshot_walk(const struct project_walk *walk);

/* Pack program.workdir into `ret`, describe the result in program.snapshot, and tell the user what
 * is left out. */
int snapshot_pack(const struct command *command, Wafer__JobSpec *spec, struct buffer *ret);
/* Store it for a job that was submitted as held. Then release the job, unless --hold was given, and
 * replace `*response`, which has the job. A failure cancels the job. `expected` is
 * SUBMISSION_ENDED, or NULL if other jobs need this snapshot too. */
int snapshot_send(const struct command *command, struct connection **connection,
                  const struct buffer *archive, const char *expected, Wafer__Response **response);

#endif
