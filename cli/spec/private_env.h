/* private_env — values that a job gets without their entering the journal: its secrets, and the
 * variables of --export.
 *
 * They are stored below the user's secrets directory, under a name that is a keyed hash of the
 * values. So a later submission never changes them, and a repeated one gives the same job file. */
#ifndef WAFERD_CLI_PRIVATE_ENV_H
#define WAFERD_CLI_PRIVATE_ENV_H

#include "base/strings.h"
#include "cli/options/command.h"
#include "job.pb-c.h"

/* Store the values of program.secrets, and point program.secrets_dir at them. This and the next
 * function return an exit status. */
int private_env_store_secrets(const struct command *command, Wafer__Program *program);

/* Store the variables that `list` selects below `directory`, and set program.env_file.
 * `list` is as for sbatch --export: NONE, or any of ALL, NAME and NAME=VALUE between commas. */
int private_env_store_exports(const struct command *command, const char *directory,
                              const char *list, Wafer__Program *program);

/* For a rerun: store the earlier job's variables together with those of --dotenv, which take
 * precedence. Returns an exit status. */
int private_env_add_dotenv(const struct command *command, const char *directory,
                           Wafer__Program *program);
/* Remove the program's reference to its stored variables. */
void private_env_forget(Wafer__Program *program);

/* A job's stored variables, as NAME=VALUE. */
struct stored_variables {
    struct strings shell; /* from the submitter's environment */
    struct strings named; /* from --dotenv, or from the list of --export */
};

/* The private file with the job's variables, or NULL. */
const char *private_env_stored_path(const Wafer__Program *program);
/* False if the program has no file of variables, or the caller cannot read it. */
bool private_env_read_stored(const Wafer__Program *program, struct stored_variables *ret);
void stored_variables_done(struct stored_variables *variables);
static inline void stored_variables_donep(struct stored_variables *variables)
{
    stored_variables_done(variables);
}

/* Store the whole environment below `directory`, for the hosts that can read it there, unless the
 * program has such a file already. A failure is only a warning. */
void private_env_store_environment(const struct command *command, const char *directory,
                                   Wafer__Program *program);

/* With --dotenv, program.env_file depends on every variable of the shell, but a request with --key
 * must be the same from every shell. The first function records the file of an accepted job. The
 * second returns the file that was recorded for this key and these named variables, or NULL; the
 * caller frees it. `program` may be NULL. */
void private_env_record_key(const struct command *command, const Wafer__Program *program);
char *private_env_of_key(const struct command *command, const Wafer__Program *program);

/* For a job that runs again: fail if its stored environment has been deleted. With --export ALL,
 * put the caller's in its place. Returns an exit status. */
int private_env_restore(const struct command *command, const Wafer__Program *program);

/* Whether a variable's name matches one of the shell patterns, which start with * or a literal. */
bool private_env_matches(const char *name, const char *const *patterns, size_t count);
/* Whether a variable only describes the login, such as TERM or SSH_TTY. */
bool private_env_describes_login(const char *name, const char *value);
/* The names of the caller's variables that the job file lacks, or NULL. The caller frees it. */
char *private_env_unrecorded(const struct command *command, const Wafer__Program *program);

/* Fail if the file of program.env_file looks like a .env file. Returns an exit status. */
int private_env_check_format(const struct command *command, const char *path);

#endif
