#include "exec/process/gatekeeper.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "base/cleanup.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "exec/process/command.h"
#include "io/system.h"
#include "spool/gate.h"

static unsigned count_wrappers(const struct command *command)
{
    owned(free) char *own = executable_directory();
    size_t length = strlen(own);
    unsigned count = 0;

    for (size_t i = 0; i < command->wrapper_count; i++) {
        const char *word = command->arguments.items[i];
        count += strncmp(word, own, length) == 0 &&
                 keyword_in(word + length, "/wafer-run /wafer-step /wafer-replica");
    }
    return count;
}

int gatekeeper_add(struct gatekeeper *keeper, struct command *command, struct diag *diag)
{
    int pair[2];

    if (!command->wrapper_count) {
        keeper->unwrapped++;
        return 0;
    }
    if (!keeper->wrapped) {
        if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0)
            return diag_fail(diag, -EAGAIN, "cannot create a socket: %s", strerror(errno));
        keeper->own = pair[0];
        keeper->theirs = pair[1];
    }
    keeper->wrapped++;
    command->gate = keeper->theirs;
    strings_add(&command->variables,
                text_format(GATE_VARIABLE "=%d:%u", keeper->theirs, count_wrappers(command)));
    return 0;
}

void gatekeeper_serve(struct gatekeeper *keeper, bool may_open)
{
    enum gate_message message;

    while (keeper->wrapped && recv(keeper->own, &message, sizeof(message), MSG_DONTWAIT) > 0) {
        keeper->ready += message == GATE_READY;
        keeper->failed += message == GATE_FAILED;
    }
    message = GATE_OPEN;
    while (may_open && keeper->ready >= keeper->wrapped && keeper->admitted < keeper->wrapped &&
           send(keeper->own, &message, sizeof(message), MSG_DONTWAIT | MSG_NOSIGNAL) > 0)
        keeper->admitted++;
}

int gatekeeper_fd(const struct gatekeeper *keeper)
{
    return keeper->admitted < keeper->wrapped ? keeper->own : -1;
}

bool gatekeeper_has_started(const struct gatekeeper *keeper)
{
    return keeper->unwrapped > 0 || keeper->admitted > keeper->failed;
}
