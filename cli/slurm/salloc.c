/* salloc. Unlike Slurm's, it runs the command on the job's first node and not where it is called.
 */
#include <string.h>
#include <unistd.h>

#include "cli/slurm/allocation.h"
#include "cli/slurm/sbatch.h"
#include "cli/slurm/slurm.h"

/* The options that sbatch lacks. Returns false for any other word. */
static bool take_own_option(const char *word, struct allocation *job)
{
    if (strcmp(word, "--no-shell") == 0)
        job->is_detached = true;
    else if (strncmp(word, "-I", 2) == 0)
        job->immediate = word + 2;
    else if (strcmp(word, "--immediate") == 0 ||
             strncmp(word, "--immediate=", strlen("--immediate=")) == 0)
        job->immediate = strchr(word, '=') ? strchr(word, '=') + 1 : "";
    else /* the command always ends with the job */
        return strcmp(word, "--bell") == 0 || strcmp(word, "--no-bell") == 0 ||
               strcmp(word, "--kill-command") == 0 || strcmp(word, "-K") == 0;
    return true;
}

int salloc_run(struct command *command, int argc, char **argv)
{
    owned(import_notes_done) struct import_notes notes = { .n_assumed = 0 };
    struct sbatch_call *call = &notes.sbatch;
    struct allocation job = { .name = "interactive", .words = argv + 1, .is_announced = true };
    char *shell[] = { getenv("SHELL") ? getenv("SHELL") : (char *)"/bin/sh", NULL };
    char *idle[] = { (char *)"sleep", (char *)"infinity", NULL };
    struct diag diag;

    sbatch_call_read_environment(call, "SALLOC", environ);
    for (int r = 1; r > 0;)
        if (*job.words && take_own_option(*job.words, &job))
            job.words++;
        else if ((r = sbatch_call_take(call, &job.words, &diag)) < 0)
            return slurm_fail(command, "%s", diag.text);
    if (call->shows_help || call->shows_version)
        return sbatch_print_help(command, call, "[COMMAND [ARGUMENT...]]",
                                 "  -I, --immediate[=SECONDS]\n      --no-shell\n");
    if (*job.words)
        job.name = basename(*job.words);
    if (job.is_detached || !*job.words)
        job.words = job.is_detached ? idle : shell;
    job.has_terminal = !job.is_detached && isatty(STDIN_FILENO) && command->out.is_terminal;
    return allocation_run(command, &job, &notes);
}
