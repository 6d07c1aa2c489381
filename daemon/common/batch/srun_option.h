/* srun_option — the options of srun, for both of its programs.
 *
 * Inside a batch job, srun is wafer-step, and every option describes the step. Outside, srun is
 * wafer: it submits a job with the job's options, and passes the step's options to the srun that
 * this job runs. */
#ifndef WAFERD_BATCH_SRUN_OPTION_H
#define WAFERD_BATCH_SRUN_OPTION_H

#include "base/diag.h"

#define SRUN_MPI_LIST "MPI plugin types are...\n\tnone" /* --mpi=list; there is no PMI */

enum srun_id {
    SRUN_NO_EFFECT, /* on a step's result: it affects only speed, accounting or messages */
    SRUN_CHDIR,
    SRUN_CONTAINER_ENV,
    SRUN_CONTAINER_HOME,
    SRUN_CONTAINER_IMAGE,
    SRUN_CONTAINER_MOUNTS,
    SRUN_CONTAINER_NAME,
    SRUN_CONTAINER_NO_HOME,
    SRUN_CONTAINER_WORKDIR,
    SRUN_CONTAINER_WRITABLE,
    SRUN_CPUS_PER_TASK,
    SRUN_DISTRIBUTION,
    SRUN_ERROR,
    SRUN_EXCLUDE,
    SRUN_EXPORT,
    SRUN_GPU_BIND,
    SRUN_GPUS,
    SRUN_GPUS_PER_NODE,
    SRUN_GPUS_PER_TASK,
    SRUN_GRES,
    SRUN_HELP,
    SRUN_IMMEDIATE,
    SRUN_INPUT,
    SRUN_JOB_ID,
    SRUN_KILL_ON_BAD_EXIT,
    SRUN_LABEL,
    SRUN_MPI,
    SRUN_NODELIST,
    SRUN_NODES,
    SRUN_OPEN_MODE,
    SRUN_OUTPUT,
    SRUN_OVERLAP,
    SRUN_PRESERVE_ENV,
    SRUN_PTY,
    SRUN_RELATIVE,
    SRUN_TASKS,
    SRUN_TASKS_PER_GPU,
    SRUN_TASKS_PER_NODE,
    SRUN_TIME,
    SRUN_UNBUFFERED,
    SRUN_VERBOSE,
    SRUN_VERSION,
    SRUN_WAIT,
};

struct srun_option {
    const char *name;
    char letter;                                              /* or 0 */
    enum { SRUN_FLAG, SRUN_VALUE, SRUN_OPTIONAL_VALUE } form; /* optional: -K1 or --name=1 */
    enum { SRUN_OF_JOB, SRUN_OF_STEP } scope;                 /* when srun submits a job */
    enum srun_id id;
};

struct srun_cursor {
    char **words;        /* the next word; the list ends with NULL */
    const char *letters; /* the unread rest of a word such as -lN2, or NULL */
};

/* Read the next option as getopt_long() does. Returns 1, or 0 when cursor->words is the command.
 * `ret_value` is NULL if the option has none.
 * -ENOENT  the option is unknown or ambiguous. Unless it follows other letters in its word, the
 *          cursor has not moved, so another parser can try the word
 * -EINVAL  its value is missing, or it takes none */
int srun_option_next(struct srun_cursor *cursor, const struct srun_option **ret_option,
                     const char **ret_value, struct diag *diag);

/* The options, one in each line, for --help. The caller frees the text. */
char *srun_options_text(void);

#endif
