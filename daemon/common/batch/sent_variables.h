/* sent_variables — which of a submitter's variables go to a personal Slurm pool behind ssh.
 *
 * The controller filters a job's private file of variables before it sends it, and the client uses
 * the same rule to list what stays at home. That file has NUL-terminated NAME=VALUE entries. Those
 * after an empty entry are *named*: the user has listed them in --export. */
#ifndef WAFERD_BATCH_SENT_VARIABLES_H
#define WAFERD_BATCH_SENT_VARIABLES_H

#include <stdbool.h>

#include "base/buffer.h"
#include "base/strings.h"

/* In program.env. An older job lacks it, and sends nothing. */
#define SENDS_SETTINGS_VARIABLE "WAFER_SENDS_SETTINGS"

enum variable_fate {
    VARIABLE_SENT,
    VARIABLE_KEPT,  /* it may be a secret or a path, so the user must name it */
    VARIABLE_LOCAL, /* it describes the submitting machine or session, and is not worth a mention */
};
/* Wider than env_name_suggests_secret(): also DB_PASS and GITHUB_PAT. */
bool variable_may_be_secret(const char *name);
/* For a variable that is not named. */
enum variable_fate variable_fate(const char *name, const char *value);

/* Append the entries of `file` that may leave this machine to `ret_sent`, and the names of those
 * that are VARIABLE_KEPT to `ret_kept`. */
void variables_divide(const struct buffer *file, bool only_named, struct buffer *ret_sent,
                      struct strings *ret_kept);
/* The name of a named variable that would otherwise stay at home, or NULL. The caller frees it. */
char *variables_find_private(const struct buffer *file);

#endif
