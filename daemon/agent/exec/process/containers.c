#include "exec/process/containers.h"

#include <string.h>

#include "base/cleanup.h"

void containers_forget(struct containers *containers, size_t index)
{
    struct container *item = &containers->items[index];

    for (int i = 0; i < CONTAINER_FDS; i++)
        fd_closep(&item->fds[i]);
    wafer__container__free_unpacked(item->message, NULL);
    memmove(item, item + 1, (--containers->count - index) * sizeof(*item));
}

void containers_close(struct containers *containers)
{
    while (containers->count > 0)
        containers_forget(containers, containers->count - 1);
}
