#include "cli/slurm/slurm.h"

#include <stdio.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/options/message.h"

int slurm_fail(const struct command *command, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    owned(free) char *text = text_vformat(format, arguments);
    va_end(arguments);
    return message_fail(command, EXIT_FAILURE, "error: %s", text);
}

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
