#include "cli/options/pager.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/process.h"
#include "io/system.h"

/* -F: leave at once what fits on the screen; -R: colours; -X: leave it there afterwards. */
#define LESS_DEFAULT "FRX"
#define DEFAULT      "less"

extern char **environ;

static volatile pid_t pager; /* 0: there is none */

static bool is_long(const struct verb *verb)
{
    return verb && verb->traits & VERB_IS_PAGED;
}

static bool is_wanted(const struct command *command)
{
    const char *term = getenv("TERM");

    return is_long(command->verb) && command->out.is_terminal && term && *term &&
           strcmp(term, "dumb") != 0 && !command_has(command, FLAG_WATCH) &&
           !command_has(command, FLAG_FOLLOW) && !command_has(command, FLAG_HELP);
}

static bool is_on_path(const char *name)
{
    if (strchr(name, '/'))
        return access(name, X_OK) == 0;
    owned(free) char *found = getenv("PATH") ? executable_find(getenv("PATH"), name) : NULL;
    return found != NULL;
}

/* What the reader asks for, if it is there: the shell that starts it would lose what it is to show.
 * NULL: nothing. */
static const char *choose(void)
{
    const char *pager_name = getenv("PAGER");

    if (!pager_name)
        pager_name = DEFAULT;
    pager_name += strspn(pager_name, " ");
    owned(free) char *program = text_copy_length(pager_name, strcspn(pager_name, " "));
    return *program && strcmp(program, "cat") != 0 && is_on_path(program) ? pager_name : NULL;
}

/* Ctrl-C ends wafer, and not before the pager has given the terminal back. */
static void on_interrupt(int number)
{
    close(STDOUT_FILENO);
    while (waitpid(pager, NULL, 0) < 0 && errno == EINTR)
        ;
    signal(number, SIG_DFL);
    raise(number);
}

static pid_t start(const char *command, int read_fd)
{
    char *words[] = { (char *)"sh", (char *)"-c", (char *)command, NULL };
    pid_t pid = process_start(
        &(struct process_options){ .arguments = words, .path = "/bin/sh", .input = read_fd });

    return pid < 0 ? 0 : pid;
}

void pager_begin(struct command *command)
{
    const char *chosen = is_wanted(command) ? choose() : NULL;
    int pipe_fds[2];

    if (!chosen || pipe2(pipe_fds, O_CLOEXEC) < 0)
        return;
    setenv("LESS", LESS_DEFAULT, 0);
    unsigned width = screen_width(&command->out);
    pager = start(chosen, pipe_fds[0]);
    if (pager && dup2(pipe_fds[1], STDOUT_FILENO) >= 0) {
        command->out.fixed_width = width; /* of the terminal, which a pipe does not know */
        signal(SIGINT, on_interrupt);
    }
    close(pipe_fds[0]);
    close(pipe_fds[1]);
}

bool pager_reads(void)
{
    return pager != 0;
}

void pager_end(void)
{
    if (!pager)
        return;
    signal(SIGINT, SIG_IGN); /* it is the pager's now */
    close(STDOUT_FILENO);
    while (waitpid(pager, NULL, 0) < 0 && errno == EINTR)
        ;
    pager = 0;
}
