/* srun outside a batch job. It submits a script that runs the job's own srun, and shows the log. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "batch/srun_option.h"
#include "cli/options/run.h"
#include "cli/slurm/allocation.h"
#include "cli/slurm/format/states.h"
#include "cli/slurm/selection.h"
#include "cli/slurm/slurm.h"
#include "model/message.h"

struct srun {
    struct strings step;                 /* its command line */
    struct strings options;              /* all but --jobid and --pty, each as --NAME[=VALUE] */
    const char *job, *nodes, *immediate; /* --jobid, --nodelist and --immediate */
    bool has_terminal, lists_mpi, has_container;
};

static const char *system_of_job(const struct node *node, uint64_t id)
{
    for (size_t i = 0; i < node->count; i++)
        if (node->count == 1 || node->systems[i]->job == id)
            return node->systems[i]->name;
    return NULL;
}

/* The first system of the job that passes the selection's filter of nodes, or NULL. */
static const char *selected_system(const struct selection *job)
{
    for (size_t i = 0; i < job->node_count; i++)
        for (size_t j = 0; j < job->rows[0]->n_node_names; j++)
            if (strcmp(job->nodes[i].name, job->rows[0]->node_names[j]) == 0)
                return system_of_job(&job->nodes[i], job->rows[0]->id);
    return NULL;
}

/* With a terminal, the command runs once, on the node of -w. Otherwise a batch job's own srun
 * starts the tasks. */
static int add_exec_line(const struct srun *self, struct selection *job, struct strings *line)
{
    const char *nodes = self->has_terminal ? self->nodes : NULL;

    SET(job->request, with_details, true);
    if (selection_add(job, BY_JOB, self->job) || (nodes && selection_add(job, BY_NODE, nodes)) ||
        selection_fetch(job))
        return EXIT_FAILURE;
    if (job->count != 1 || slurm_state_of(job->rows[0]) != SLURM_RUNNING)
        return slurm_fail(job->command, "--jobid %s is not a running job%s%s", self->job,
                          nodes ? " on " : "", nodes ? nodes : "");
    bool is_batch = job->rows[0]->details && job->rows[0]->details->output;
    if (self->has_container && !is_batch)
        return slurm_fail(job->command, "a container step needs a batch job; use wafer exec");
    for (size_t i = 0; !self->has_terminal && !is_batch && i < self->options.count; i++)
        if (strcmp(self->options.items[i], "--overlap") != 0)
            return slurm_fail(job->command, "%s is not supported, because job %s is no batch job",
                              self->options.items[i], self->job);
    strings_add_all(line, "wafer", "exec", self->has_terminal ? "--pty" : NULL, NULL);
    if (nodes && selected_system(job))
        strings_add_all(line, "--system", selected_system(job), NULL);
    strings_add_all(line, self->job, NULL);
    if ((self->has_terminal && !self->has_container) || !is_batch)
        return 0;
    strings_add_all(line, "srun", "--overlap", self->has_terminal ? "--pty" : NULL, "-n1", NULL);
    for (size_t i = 0; i < self->options.count; i++)
        strings_add_all(line, self->options.items[i], NULL);
    return 0;
}

static int run_in_job(struct command *command, const struct srun *self, char **words)
{
    owned(strings_done) struct strings line = { NULL, 0 };
    owned(selection_done) struct selection job;
    struct command exec;

    selection_init(&job, command);
    if (add_exec_line(self, &job, &line))
        return EXIT_FAILURE;
    job.connection = connection_close(job.connection);
    while (*words)
        strings_add_all(&line, *words++, NULL);
    int exit = command_parse((int)line.count, line.items, &exec);
    exec.slurm_name = command->slurm_name;
    if (!exit)
        exit = SLURM_EXIT(run_exec(&exec));
    command_done(&exec);
    return exit;
}

/* With a terminal, the command runs once. Outside a container, it can call srun itself. */
static int run_new_job(struct command *command, struct srun *self, char **words,
                       struct import_notes *notes)
{
    bool is_step = !self->has_terminal || self->has_container;

    if (self->has_terminal)
        strings_add_all(&self->step, "--pty", "-N1", "-n1", NULL);
    strings_add_all(&self->step, "--", NULL);
    for (char **word = words; *word; word++)
        strings_add_all(&self->step, *word, NULL);
    const struct allocation job = { .name = basename(words[0]),
                                    .words = is_step ? self->step.items : words,
                                    .has_terminal = self->has_terminal,
                                    .immediate = self->immediate };
    return allocation_run(command, &job, notes);
}

/* Returns 1 if it took an option, 0 at the command, or a negative number. */
static int take_option(struct srun *self, struct sbatch_call *call, struct srun_cursor *cursor,
                       struct diag *diag)
{
    const struct srun_option *option;
    const char *value;
    int r = srun_option_next(cursor, &option, &value, diag);

    if (r == -ENOENT && !cursor->letters) /* an option that only a new job can have */
        return sbatch_call_take(call, &cursor->words, diag);
    if (r <= 0)
        return r;
    if (option->id == SRUN_JOB_ID || option->id == SRUN_PTY) {
        self->job = value ? value : self->job;
        self->has_terminal |= option->id == SRUN_PTY;
        return 1;
    }
    if (option->id == SRUN_NODELIST)
        self->nodes = value;
    if (option->id == SRUN_IMMEDIATE)
        self->immediate = value ? value : "";
    char *word = text_format("--%s%s%s", option->name, value ? "=" : "", value ? value : "");
    strings_add(&self->options, word);
    self->has_container |= option->id == SRUN_CONTAINER_IMAGE || option->id == SRUN_CONTAINER_NAME;
    call->is_verbose |= option->id == SRUN_VERBOSE;
    self->lists_mpi |= option->id == SRUN_MPI && value && strcmp(value, "list") == 0;
    if (option->scope == SRUN_OF_STEP) {
        strings_add_all(&self->step, word, NULL);
        return 1;
    }
    char *alone[] = { word, NULL }, **words = alone;
    return sbatch_call_take(call, &words, diag);
}

static int parse_and_run(struct command *command, struct srun *self, char **words)
{
    owned(import_notes_done) struct import_notes notes = { .n_assumed = 0 };
    struct sbatch_call *call = &notes.sbatch;
    struct srun_cursor cursor = { .words = words };
    char *nothing[] = { (char *)"true", NULL };
    struct diag diag;
    int r;

    sbatch_call_read_environment(call, "SLURM", environ);
    while ((r = take_option(self, call, &cursor, &diag)) > 0)
        continue;
    if (r < 0)
        return slurm_fail(command, "%s", diag.text);
    if (call->shows_version || self->lists_mpi)
        return puts(self->lists_mpi ? SRUN_MPI_LIST : SLURM_VERSION) < 0;
    if (call->shows_help) {
        owned(free) char *options = srun_options_text();
        printf("Usage: srun [OPTION...] COMMAND [ARGUMENT...]\n"
               "Waferd's srun. See wafer-slurm(1). It takes the options of sbatch, and these:\n%s",
               options);
        return 0;
    }
    words = cursor.words;
    if (*words && strcmp(*words, ":") == 0)
        return slurm_fail(command, "heterogeneous jobs (':') are not supported");
    if (!*words && call->only_tests)
        words = nothing;
    if (!*words)
        return slurm_fail(command, "No command given to execute.");
    if (self->job && (call->only_tests || call->wrapped))
        return slurm_fail(command, "--test-only and --wrap cannot be used with --jobid");
    return self->job ? run_in_job(command, self, words) : run_new_job(command, self, words, &notes);
}

int srun_run(struct command *command, int argc, char **argv)
{
    struct srun self = { .has_container = *(getenv("PYXIS_CONTAINER_IMAGE") ?: "") };

    if (getenv(BATCH_VARIABLE)) { /* the script has put these links before its own in PATH */
        owned(free) char *path = text_format("%s/bin/srun", getenv(BATCH_VARIABLE));
        argv[0] = path;
        signal(SIGPIPE, SIG_DFL);
        execv(path, argv);
        return slurm_fail(command, "cannot execute %s: %m", path);
    }
    strings_add_all(&self.step, "srun", NULL);
    int exit = parse_and_run(command, &self, argv + 1);
    strings_done(&self.step);
    strings_done(&self.options);
    return exit;
}
