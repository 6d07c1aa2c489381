/* containers — the supervisor's part of spool/container.h. It keeps the attempt's containers and
 * pinned images, and answers the calls of wafer-step and wafer-image. */
#ifndef WAFERD_EXEC_PROCESS_CONTAINERS_H
#define WAFERD_EXEC_PROCESS_CONTAINERS_H

#include "base/strings.h"
#include "spool/container.h"

struct supervisor;

struct container {
    Wafer__Container *message;
    int fds[CONTAINER_FDS];
};

struct containers {
    struct container *items; /* oldest first */
    size_t count;
    struct strings pins;      /* that this attempt has added */
    Wafer__StepCall *failure; /* the last call that had one */
};

/* Send the reply to `client`. `fds` came with the call; those that are kept become -1. */
void containers_answer(struct supervisor *self, int client, const Wafer__StepCall *call,
                       int fds[static CONTAINER_FDS]);
void containers_close(struct containers *containers);

#endif
