/* workstation — `wafer up --host` and `wafer down --host`: the entries of the site's ssh_hosts.
 * An int result is 0, or an exit status after a message. */
#ifndef WAFERD_CLI_WORKSTATION_H
#define WAFERD_CLI_WORKSTATION_H

#include "cli/client/connection.h"
#include "cli/options/personal.h"

/* With --host, examine that machine through ssh, and add or replace its entry. `*ret_name` borrows
 * its name. */
int workstation_add(const struct command *command, const struct personal *personal,
                    Wafer__Site *site, const char **ret_name);

/* The entry that `wanted` names, by its name or its ssh destination. */
int workstation_find(const struct command *command, const Wafer__Site *site, const char *wanted,
                     Wafer__SshHost **ret);
/* Take the entry out of `site` and its file, restart the controller, and remove the host's systems.
 * The host must have no job. */
int workstation_remove(const struct command *command, const struct personal *personal,
                       Wafer__Site *site, Wafer__SshHost *host);

#endif
