/* session — what the controller of `wafer up` takes from the user's latest login: the ssh agent and
 * the Unix groups. The controller outlives the login that started it. */
#ifndef WAFERD_CLI_SESSION_H
#define WAFERD_CLI_SESSION_H

#include "cli/options/command.h"
#include "site.pb-c.h"

/* The controller's SSH_AUTH_SOCK is a link beside its socket. Point that link at the caller's
 * agent, if there is one. Returns the link's path, which the caller frees. */
char *session_link_agent(const Wafer__Site *site);

/* Whether a restart of the running controller would give it the caller's groups. */
bool session_has_new_groups(const Wafer__Site *site);
/* Call before starting the controller, so that the same groups cause no second restart. */
void session_record_groups(const Wafer__Site *site);
/* Warn if the personal controller lacks one of the caller's groups, and say what to do. */
void session_warn_of_groups(const struct command *command, const char *state_dir);

#endif
