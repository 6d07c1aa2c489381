#include "cli/slurm/dispatch.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/slurm/slurm.h"
#include "cli/view/output.h"
#include "io/system.h"

static const struct tool {
    const char *name;
    int (*run)(struct command *command, int argc, char **argv);
} tools[] = {
    { "sacct", sacct_run },     { "sacctmgr", sacctmgr_run }, { "sbatch", sbatch_run },
    { "scancel", scancel_run }, { "scontrol", scontrol_run }, { "sinfo", sinfo_run },
    { "squeue", squeue_run },   { "srun", srun_run },         { "salloc", salloc_run },
    { "seff", seff_run },       { "sstat", sstat_run },
};

static const struct tool *find_tool(const char *path)
{
    for (size_t i = 0; i < ELEMENTS(tools); i++)
        if (strcmp(basename(path), tools[i].name) == 0)
            return &tools[i];
    return NULL;
}

bool slurm_is_command(const char *path)
{
    return find_tool(path);
}

/* A Slurm pool's controller and batch script set the variable, because they need the real Slurm
 * even if these links come first in PATH. */
static int run_real_slurm(const char *name, char **argv)
{
    owned(free) char *path = text_copy(getenv("PATH"));

    for (char *rest = path, *directory; (directory = strsep(&rest, ":"));) {
        owned(free) char *file = text_format("%s/%s", *directory ? directory : ".", name);
        owned(free) char *target = realpath(file, NULL);
        if (target && strncmp(basename(target), "wafer", strlen("wafer")) != 0)
            execv(file, argv);
    }
    fprintf(stderr, "%s: PATH has Waferd's %s, but not Slurm's\n", name, name);
    return 127;
}

int slurm_main(int argc, char **argv)
{
    const struct tool *tool = find_tool(argv[0]);
    char *const words[] = { (char *)"wafer", (char *)"submit", (char *)"--output=table",
                            (char *)"-", NULL };
    struct command command;

    if (getenv(REAL_SLURM_VARIABLE))
        return run_real_slurm(tool->name, argv);
    int exit = command_parse(ELEMENTS(words) - 1, words, &command);
    command.slurm_name = tool->name;
    if (!exit)
        exit = tool->run(&command, argc, argv);
    exit = output_finish(&command, exit == SLURM_DONE ? 0 : exit);
    command_done(&command);
    return exit >= SLURM_EXIT(0) ? exit - SLURM_EXIT(0) : exit != 0;
}

int run_slurm_path(const struct command *command)
{
    owned(free) char *own = executable_directory();
    owned(free) char *beside = text_format("%s/slurm-bin", own);
    const char *path = access(beside, X_OK) == 0 ? beside : HELPERDIR "/slurm-bin";

    if (access(path, X_OK) < 0)
        return message_fail(command, EXIT_NO_INPUT, "cannot use %s: %s", path, strerror(errno));
    puts(path);
    return 0;
}
