/* announce — a program asks its supervisor to store a checkpoint. It needs no controller. */
#include <errno.h>
#include <libgen.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "net/channel.h"
#include "run.pb-c.h"

/* Only the parent is resolved: a checkpoint that is itself a symbolic link must be rejected. */
static char *absolute_path(const char *path)
{
    owned(free) char *head = text_copy(path), *tail = text_copy(path);
    owned(free) char *parent = realpath(dirname(head), NULL);

    return parent ? text_format("%s/%s", parent, basename(tail)) : NULL;
}

int run_ckpt_announce(const struct command *command)
{
    const char *address = getenv("WAFER_CONTROL"), *given = command->targets[0];
    Wafer__Announcement request = WAFER__ANNOUNCEMENT__INIT, *reply = NULL;
    owned(free) char *components = text_format("/%s/", given);
    int exit = command_number(command, FLAG_STEP, INT64_MAX, &request.step);

    if (exit)
        return exit;
    if (!command_has(command, FLAG_STEP))
        return message_fail(command, EXIT_USAGE, "the step is missing" HINT "add --step N");
    if (!address)
        return message_fail(command, EXIT_USAGE,
                            "this command works only inside a job: WAFER_CONTROL is not set");
    if (strstr(components, "/../"))
        return message_fail(command, EXIT_DATA, "the path '%s' contains '..'", given);
    owned(free) char *path = absolute_path(given);
    if (!path)
        return message_fail(command, EXIT_NO_INPUT, "cannot read '%s': %s", given, strerror(errno));
    request.path = path;
    request.has_step = true;

    owned(fd_close) int channel = channel_connect(address, 0);
    int r = channel < 0 ? channel : channel_send(channel, &request.base, NULL, 0);
    if (r == 0)
        r = channel_receive(channel, &wafer__announcement__descriptor, &reply, NULL, 0);
    if (!reply)
        return message_fail(command, EXIT_UNREACHABLE, "cannot reach the job's supervisor: %s",
                            strerror(-r));
    if (reply->error)
        exit = message_fail(command, EXIT_DATA, "the checkpoint was not stored: %s", reply->error);
    wafer__announcement__free_unpacked(reply, NULL);
    return exit;
}
