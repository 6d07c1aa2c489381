/* download — copies what has changed in a synced directory since a job's submission. */
#ifndef WAFERD_CLI_SYNC_DOWNLOAD_H
#define WAFERD_CLI_SYNC_DOWNLOAD_H

#include "base/map.h"
#include "base/strings.h"
#include "cli/options/command.h"
#include "job.pb-c.h"
#include "view.pb-c.h"

struct download {
    const struct command *command;
    const char *staging; /* is laid out as the current directory will be, and may have files */
    const char *project; /* relative to both; may be empty */
    const struct strings *exported; /* directories that come from the vault, relative to both */
    /* Gets sync_key() of each path whose local file is as it was sent or fetched. */
    struct map *unedited;
};

/* Returns 0, or an exit status after a message. */
int sync_download(const struct download *download, const Wafer__Job *job,
                  const Wafer__JobSpec *spec);

#endif
