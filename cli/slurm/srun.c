/* srun outside a batch job. It submits a script that runs the job's own srun, and shows the log. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "batch/srun_option.h"
#include "cli/client/attach.h"
#include "cli/client/submission.h"
#include "cli/cmd/submit.h"
#include "cli/options/run.h"
#include "cli/slurm/sbatch.h"
#include "cli/slurm/selection.h"
#include "cli/slurm/slurm.h"
#include "cli/slurm/states.h"
#include "model/message.h"
#include "model/program_resources.h"

struct srun {
    struct strings step;     /* its command line */
    struct strings options;  /* all but --jobid and --pty, each as --NAME[=VALUE] */
    const char *job, *nodes; /* --jobid and --nodelist */
    bool has_terminal;
};

/* The first system of the job that passes the selection's filter of nodes. */
static const char *selected_system(const struct selection *job)
{
    for (size_t i = 0; i < job->node_count; i++)
        for (size_t j = 0; j < job->rows[0]->n_node_names; j++)
            if (strcmp(job->nodes[i].name, job->rows[0]->node_names[j]) == 0)
                return job->nodes[i].system->name;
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
    for (size_t i = 0; !self->has_terminal && !is_batch && i < self->options.count; i++)
        if (strcmp(self->options.items[i], "--overlap") != 0)
            return slurm_fail(job->command, "%s is not supported, because job %s is no batch job",
                              self->options.items[i], self->job);
    strings_add_all(line, "wafer", "exec", self->has_terminal ? "--pty" : NULL, NULL);
    if (nodes)
        strings_add_all(line, "--system", selected_system(job), NULL);
    strings_add_all(line, self->job, NULL);
    if (self->has_terminal || !is_batch)
        return 0;
    strings_add_all(line, "srun", "--overlap", NULL);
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

static void cancel_as_by_interrupt(int signal)
{
    raise(SIGINT);
}

/* As in Slurm, the job ends with srun: on SIGTERM, on a hangup and when its output is closed. */
static int run_job(struct command *command, Wafer__JobSpec *spec)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Job *job;

    if (spec->array)
        return slurm_fail(command, "--array is not supported; use sbatch");
    if (!command->out.is_terminal && !command_has(command, FLAG_PTY))
        program_set_variable(spec->program, EXACT_OUTPUT_VARIABLE, text_copy("1"));
    if (submit_send(command, spec, &connection, &response, &job))
        return slurm_fail(command, "Unable to allocate resources");
    Wafer__Target target = target_of_job(job);
    command->values[FLAG_PROPAGATE_EXIT] = "";
    if (!command->err.is_terminal)
        command->values[FLAG_QUIET] = "";
    const struct sigaction once = { .sa_handler = cancel_as_by_interrupt,
                                    .sa_flags = (int)(SA_RESETHAND | SA_RESTART) };
    sigaction(SIGTERM, &once, NULL);
    sigaction(SIGHUP, &once, NULL);
    signal(SIGPIPE, SIG_IGN);
    int exit =
        attach_jobs(command, &connection, &(struct targets){ .items = &target, .count = 1 }, false);
    if (ferror(stdout) || exit == EXIT_BROKEN_PIPE)
        submission_cancel(command, &target, NULL);
    return SLURM_EXIT(exit);
}

/* With a terminal, the command runs once, and can call srun itself. */
static int run_new_job(struct command *command, struct srun *self, char **words,
                       struct import_notes *notes)
{
    struct script script = { .name = words[0], .path = "-" };
    Wafer__JobSpec *spec = NULL;
    struct stat input;

    strings_add_all(&self->step, "--", NULL);
    for (char **word = words; *word; word++)
        strings_add_all(&self->step, *word, NULL);
    script.arguments = self->has_terminal ? words : self->step.items;
    /* Different names keep the two streams apart in the log. */
    buffer_append_text(&script.text,
                       "#!/bin/sh\n#SBATCH -o /dev/null -e /dev/./null\nexec \"$@\"\n");
    if (self->has_terminal)
        command->values[FLAG_PTY] = "";
    else if (fstat(STDIN_FILENO, &input) == 0 && !S_ISCHR(input.st_mode))
        command->values[FLAG_STDIN] = "";
    int exit = sbatch_describe(command, &script, notes, &spec);
    if (!exit)
        exit = run_job(command, spec);
    wafer__job_spec__free_unpacked(spec, NULL);
    buffer_done(&script.text);
    return exit;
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
    char *word = text_format("--%s%s%s", option->name, value ? "=" : "", value ? value : "");
    strings_add(&self->options, word);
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
    struct diag diag;
    int r;

    while ((r = take_option(self, call, &cursor, &diag)) > 0)
        continue;
    if (r < 0)
        return slurm_fail(command, "%s", diag.text);
    if (call->shows_help || call->shows_version) {
        puts(call->shows_version ? SLURM_VERSION
                                 : "Usage: srun [OPTION...] COMMAND [ARGUMENT...]\n"
                                   "Waferd's srun. wafer-slurm(1) lists the options.");
        return 0;
    }
    if (call->only_tests || call->wrapped)
        return slurm_fail(command, "--test-only and --wrap are not supported; use sbatch");
    words = cursor.words;
    if (*words && strcmp(*words, ":") == 0)
        return slurm_fail(command, "heterogeneous jobs (':') are not supported");
    if (!*words)
        return slurm_fail(command, "No command given to execute.");
    return self->job ? run_in_job(command, self, words) : run_new_job(command, self, words, &notes);
}

int srun_run(struct command *command, int argc, char **argv)
{
    struct srun self = { .job = NULL };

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
