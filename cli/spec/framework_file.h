/* framework_file — resolves program.framework into the job, so that no host needs the file. */
#ifndef WAFERD_CLI_FRAMEWORK_FILE_H
#define WAFERD_CLI_FRAMEWORK_FILE_H

#include "cli/options/command.h"
#include "job.pb-c.h"

/* Read the job's framework file, fill in the keys that the job leaves unset, and print them. A job
 * that is submitted again keeps its rules, unless --framework is given. A job without a framework
 * gets `pytorch` if its script uses waferd.resumable(). Returns an exit status. */
int framework_file_apply(const struct command *command, Wafer__JobSpec *spec);

/* Turn the adapter off for a script with ${PYTHONPATH:-src}, because the adapter sets that
 * variable. Snapshots and ModelZoo have always set it. Call this once the job has its environment.
 */
void framework_file_keep_python_path(const struct command *command, Wafer__Program *program);

/* Suggest --framework if the command looks like that of an installed framework. */
void framework_file_suggest(const struct command *command, const Wafer__JobSpec *spec);

#endif
