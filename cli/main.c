/* wafer — the command line of Waferd. */
#include <fcntl.h>
#include <locale.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "cli/cmd/in_place/remote.h"
#include "cli/options/command.h"
#include "cli/options/pager.h"
#include "cli/options/run.h"
#include "cli/personal/controller.h"
#include "cli/slurm/dispatch.h"
#include "cli/view/output.h"
#include "config.h"

/* A closed standard stream would be given to the next file that is opened: a socket, and data would
 * be written into it. Opened the wrong way round, using it fails as it should. */
static void reserve_standard_streams(void)
{
    for (int fd = 0; fd <= 2; fd++)
        if (fcntl(fd, F_GETFD) < 0)
            open("/dev/null", fd == 0 ? O_WRONLY : O_RDONLY);
}

static int run(const struct command *command, char **argv)
{
    if (command_has(command, FLAG_VERSION)) {
        printf("wafer %s\n", PACKAGE_VERSION);
        return 0;
    }
    if (!command->verb || command_has(command, FLAG_HELP))
        return help_print(command);
    if (command->verb->run == run_up || command->verb->run == run_slurm_path)
        controller_use_private_copy(command, command->verb->run == run_up, argv);
    return command->verb->run(command);
}

int main(int argc, char *argv[])
{
    struct command command;

    reserve_standard_streams();
    setlocale(LC_CTYPE, "");  /* nothing else of it shows, and each category is a file to read */
    signal(SIGPIPE, SIG_IGN); /* output_finish() tells a reader that left from a full disk */

    if (argc > 0 && slurm_is_command(argv[0]))
        return slurm_main(argc, argv);
    if (argc == 2 && strcmp(argv[1], SEND_IN_PLACE_OPTION) == 0)
        return remote_send_main();
    int exit = command_parse(argc, argv, &command);
    if (!exit) {
        pager_begin(&command);
        exit = run(&command, argv);
    }
    int finished = output_finish(&command, exit);
    if (!pager_reads() || finished != EXIT_BROKEN_PIPE) /* who leaves a pager has seen enough */
        exit = finished;
    pager_end();
    exit = command_exit(&command, exit);
    command_done(&command);
    return exit;
}
