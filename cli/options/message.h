/* message — what goes wrong, in one line on stderr: "wafer: VERB: what: fix".
 *
 * With `-o json` the line is an ErrorItem of view.proto. */
#ifndef WAFERD_CLI_MESSAGE_H
#define WAFERD_CLI_MESSAGE_H

#include "api.pb-c.h"
#include "cli/options/command.h"
#include "model/bind/bind.h"

/* Tell it, which may have a hint (base/hint.h), and return `exit`. */
int message_fail(const struct command *command, int exit, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* What the controller answered; returns the exit code that came with it. */
int message_refused(const struct command *command, const Wafer__Error *error);

/* From now on, a refusal that a job's data may cause also has this reason. */
void message_explain_data_refusals(const char *reason);

/* Each error of a job file on a line of its own; returns 65. */
int message_bind(const struct command *command, const char *file, const struct bind_errors *errors);

/* News that is neither data nor an error, on stderr; nothing with -q. A text that begins with
 * "warning: " is printed as by message_alert(). */
void message_note(const struct command *command, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* A warning or a refusal. It is printed even with -q if stderr is a terminal, as in
 * `id=$(wafer submit -q job.sh)`. The -Q of Slurm's commands still hides it. */
void message_alert(const struct command *command, const char *text);
/* A warning that changes which result a job gives. Not even -q hides it. */
void message_insist(const struct command *command, const char *text);
bool message_shows_alerts(const struct command *command);

#endif
