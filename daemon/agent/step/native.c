#include "step/native.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/files.h"
#include "step/signals.h"
#include "step/variables.h"

static void write_number(const char *directory, const char *name, int number)
{
    owned(free) char *path = text_format("%s/%s", directory, name);
    owned(free) char *text = text_format("%d\n", number);

    files_replace(AT_FDCWD, path, text, strlen(text), &(struct replace_options){ .no_sync = true });
}

void native_note_start(const char *directory, pid_t script)
{
    if (directory)
        write_number(directory, "pid", script);
}

void native_note_exit(const char *directory, int status)
{
    if (!directory)
        return;
    owned(free) char *path = text_format("%s/pid", directory);
    unlink(path);
    write_number(directory, "status",
                 WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}

/* Under proctrack/linuxproc, the agent may get Slurm's signal before the shell has removed the
 * file. */
bool native_is_ending(const char *directory)
{
    owned(free) char *path = directory ? text_format("%s/pid", directory) : NULL;
    int status = -1;

    if (!path || access(path, F_OK) < 0)
        return path != NULL;
    pid_t child = fork();
    if (child == 0)
        signals_execute((char *[]){
            (char *)"/bin/sh", (char *)"-c",
            (char *)"timeout 5 squeue -h -j \"$SLURM_JOB_ID\" -o %T | grep -qx COMPLETING", NULL });
    return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

/* Slurm refuses the request for a job that it is ending, whose steps it has signalled itself. */
void native_signal_steps(const char *directory, int signal)
{
    if (!directory || fork() != 0)
        return;
    dup2(open("/dev/null", O_WRONLY), STDERR_FILENO);
    signals_execute((char *[]){ (char *)"scancel", text_format("--signal=%d", signal),
                                (char *)variable_text("SLURM_JOB_ID"), NULL });
}
