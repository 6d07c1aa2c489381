/* containers — the containers and pinned images of an attempt; see spool/container.h. */
#ifndef WAFERD_EXEC_PROCESS_CONTAINERS_H
#define WAFERD_EXEC_PROCESS_CONTAINERS_H

#include "base/strings.h"
#include "spool/container.h"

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

/* Close the container at `index`, and remove it from the list. */
void containers_forget(struct containers *containers, size_t index);
void containers_close(struct containers *containers);

#endif
