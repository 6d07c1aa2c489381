#include "cli/slurm/slurm.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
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

int slurm_fail(const struct command *command, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    owned(free) char *text = text_vformat(format, arguments);
    va_end(arguments);
    return message_fail(command, EXIT_FAILURE, "error: %s", text);
}

/* ---- options ---- */

enum { OPTION_HELP = 1000 };

static int print_help(const struct command *command, const struct option *options)
{
    printf("Usage: %s [OPTION...]\nWaferd's %s. See wafer-slurm(1) for how it differs from "
           "Slurm's. Options:\n",
           command->slurm_name, command->slurm_name);
    for (; options->name; options++) {
        if (options->val < OPTION_IGNORED)
            printf("  -%c,", options->val);
        printf("%s --%s%s\n", options->val < OPTION_IGNORED ? "" : "     ", options->name,
               options->has_arg == required_argument ? "=VALUE" : "");
    }
    return SLURM_DONE;
}

static int refuse_option(const struct command *command, int id, const char *word)
{
    char letter[] = { '-', (char)optopt, '\0' };
    bool is_letter = optopt > 0 && optopt < OPTION_IGNORED && (id == '?' && word[1] != '-');

    return id == ':' ? slurm_fail(command, "%s needs a value", word)
                     : slurm_fail(command, "%s is not supported, or is ambiguous; see %s --help",
                                  is_letter ? letter : word, command->slurm_name);
}

int slurm_parse(const struct command *command, int argc, char **argv, const struct option *options,
                int (*apply)(void *userdata, int id, const char *value), void *userdata)
{
    static const struct option common[] = { { "version", no_argument, NULL, 'V' },
                                            { "help", no_argument, NULL, OPTION_HELP },
                                            { "usage", no_argument, NULL, OPTION_HELP },
                                            { NULL, 0, NULL, 0 } };
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;
    size_t count = 0;
    int id, exit = 0;

    buffer_append_text(&list, ":V");
    for (; options[count].name; count++)
        if (options[count].val < OPTION_IGNORED)
            buffer_format(&list, "%c%.*s", options[count].val, options[count].has_arg, "::");
    owned(free) char *letters = buffer_text(&list);
    owned(free) struct option *all = memory_new(count * sizeof(*all) + sizeof(common));
    memcpy(mempcpy(all, options, count * sizeof(*all)), common, sizeof(common));

    while (!exit && (id = getopt_long(argc, argv, letters, all, NULL)) >= 0) {
        if (id == OPTION_HELP || (id == '?' && optopt == 'h'))
            return print_help(command, all);
        if (id == ':' || id == '?')
            return refuse_option(command, id, argv[optind - 1]);
        if (id == 'V')
            return puts(SLURM_VERSION), SLURM_DONE;
        exit = apply(userdata, id, optarg);
    }
    return exit;
}

/* ---- the process ---- */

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
