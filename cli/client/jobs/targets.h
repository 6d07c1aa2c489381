/* targets — the jobs that a command line names, or that its standard input does for `-`. */
#ifndef WAFERD_CLI_TARGETS_H
#define WAFERD_CLI_TARGETS_H

#include <stddef.h>

#include "api.pb-c.h"
#include "cli/client/connection.h"
#include "cli/options/command.h"

/* Names as they were written, those of standard input too where `-` stands. */
struct words {
    char **items;
    size_t count, capacity;
};

/* At least one; `what` names what is missing if there is none. */
int words_read(const struct command *command, const char *what, struct words *ret);
void words_done(struct words *words);
static inline void words_donep(struct words *words)
{
    words_done(words);
}

struct targets {
    Wafer__Target *items;
    struct words words; /* as written; the items borrow names from them */
    size_t count;
};

/* Without arguments, the user's newest job. From standard input the first word of each line counts, so that the records of
 * `wafer ls -o plain` do. */
int targets_read(const struct command *command, struct targets *ret);
/* The only target of a verb that takes one, also from standard input. It borrows from the command,
 * or what was read lives as long as the process. */
int target_read(const struct command *command, const char *text, Wafer__Target *ret);
/* If `*text` is JOB or JOB@STEP, put the job's ID in place of a name or of a task such as 7_3. It
 * may be NULL. */
int checkpoint_reference_resolve(const struct command *command, char **text);
/* JOB@STEP */
int checkpoint_target_read(const struct command *command, const char *text,
                           Wafer__CheckpointTarget *ret);
void targets_done(struct targets *targets);
static inline void targets_donep(struct targets *targets)
{
    targets_done(targets);
}

/* `target` means all of the array that `job`, which it gave, is an element of. */
bool target_is_array(const Wafer__Target *target, const Wafer__Job *job);
/* `job` and no other, also when it has ended. */
Wafer__Target target_of_job(const Wafer__Job *job);
/* Element `number`, from 0, of the array of `job`, and no other, also when it has ended. */
Wafer__Target target_of_element(const Wafer__Job *job, uint32_t number);

/* Before something is done to several targets: ask, or fail with the flag that would answer. */
int targets_confirm(const struct command *command, size_t count);

/* There is somebody to ask, and he may be asked. */
bool targets_may_ask(const struct command *command);
/* "cancel 2 jobs? [y/N]": was it y? */
bool targets_ask(const struct command *command, const char *what);

#endif
