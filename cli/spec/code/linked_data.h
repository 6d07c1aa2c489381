/* linked_data — declares the datasets that a job reaches through its links and mounts. */
#ifndef WAFERD_CLI_LINKED_DATA_H
#define WAFERD_CLI_LINKED_DATA_H

#include "cli/options/command.h"
#include "job.pb-c.h"

/* Add each dataset that a link or mount leads into to data.inputs, and say so. A directory above a
 * dataset only gets a warning, and CONTAINED_DATA_VARIABLE names the dataset. Returns an exit
 * status. */
int linked_data_declare(const struct command *command, Wafer__JobSpec *spec);

#endif
