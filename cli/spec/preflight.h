/* preflight — adapts a program to the site's data rules before it is submitted, and says what it
 * will lack. Otherwise its owner would learn that only after the approval. */
#ifndef WAFERD_CLI_PREFLIGHT_H
#define WAFERD_CLI_PREFLIGHT_H

#include "api.pb-c.h"
#include "cli/options/command.h"
#include "governance.pb-c.h"
#include "job.pb-c.h"

/* Ask the controller which rules apply. Also records the code that an approval covers. Returns an
 * exit status. */
int preflight_run(const struct command *command, Wafer__JobSpec *spec);
/* Set the targets of the snapshot's links if the site requires them. preflight_run() includes it.
 */
int preflight_link_targets(const struct command *command, Wafer__JobSpec *spec);
/* `*ret` is the controller's plan for the job, or its error. */
int preflight_ask_plan(const struct command *command, Wafer__JobSpec *spec, Wafer__Response **ret);
/* Only the warnings, for `wafer plan`. `plan` may be NULL. */
void preflight_warn(const struct command *command, const Wafer__JobSpec *spec,
                    const Wafer__DataPlan *plan);

#endif
