#include "host/gpu_order.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "gpu/devices.h"
#include "host/programs/programs.h"
#include "io/files.h"
#include "log/log.h"
#include "model/message.h"

#define ORDER_FILE "gpus"
enum { ORDER_BYTES = 64 << 10 };

/* Remove the GPU from `found`, or describe it as missing. */
static Wafer__Gpu *take_gpu(Wafer__Gpu **found, size_t count, const char *uuid)
{
    for (size_t i = 0; i < count; i++)
        if (found[i] && strcmp(found[i]->uuid, uuid) == 0)
            return TAKE(found[i]);
    Wafer__Gpu *gpu = message_create(&wafer__gpu__descriptor);
    gpu->index = UINT32_MAX;
    gpu->uuid = text_copy(uuid);
    SET(gpu, missing, true);
    return gpu;
}

static void add_new_gpu(Wafer__HostFacts *facts, Wafer__Gpu *gpu)
{
    for (size_t i = 0; i < facts->n_gpus; i++)
        if (facts->gpus[i]->missing) {
            log_notice("%s replaces %s", gpu->uuid, facts->gpus[i]->uuid);
            wafer__gpu__free_unpacked(facts->gpus[i], NULL);
            facts->gpus[i] = gpu;
            return;
        }
    MESSAGE_APPEND(facts, gpus, gpu);
}

static void arrange(Wafer__HostFacts *facts, const char *order)
{
    owned(free) Wafer__Gpu **found = TAKE(facts->gpus);
    owned(free) char *copy = text_copy(order);
    size_t count = facts->n_gpus;

    facts->n_gpus = 0;
    for (char *rest = copy, *uuid; (uuid = strsep(&rest, " \r\n"));) {
        Wafer__Gpu *gpu = *uuid ? take_gpu(found, count, uuid) : NULL;
        if (gpu)
            MESSAGE_APPEND(facts, gpus, gpu);
    }
    for (size_t i = 0; i < count; i++)
        if (found[i])
            add_new_gpu(facts, found[i]);
}

int gpu_order_apply(const char *spool, Wafer__HostFacts *facts, struct diag *diag)
{
    owned(fd_close) int directory = programs_make_directory(AT_FDCWD, spool, SPOOL_MODE);
    owned(buffer_done) struct buffer stored = BUFFER_EMPTY, lines = BUFFER_EMPTY;
    int r = directory < 0 ? -errno : files_read_path(directory, ORDER_FILE, ORDER_BYTES, &stored);

    if (r < 0 && (r != -ENOENT || directory < 0))
        return diag_fail(diag, r, "cannot read %s/" ORDER_FILE ": %s", spool, strerror(-r));
    owned(free) char *before = buffer_text(&stored);
    arrange(facts, before);
    for (size_t i = 0; i < facts->n_gpus; i++)
        buffer_format(&lines, "%s\n", facts->gpus[i]->uuid);
    owned(free) char *after = buffer_text(&lines);
    r = strcmp(before, after) == 0
            ? 0
            : files_replace(directory, ORDER_FILE, after, strlen(after), NULL);
    return r < 0 ? diag_fail(diag, r, "cannot write %s/" ORDER_FILE ": %s", spool, strerror(-r))
                 : 0;
}

unsigned gpu_order_choose(Wafer__HostFacts *facts, const char *list, Wafer__Gpu ***ret_gpus,
                          unsigned **ret_numbers)
{
    Wafer__Gpu **gpus = *ret_gpus = memory_new((facts->n_gpus + 1) * sizeof(Wafer__Gpu *));
    unsigned *numbers = *ret_numbers = memory_new((facts->n_gpus + 1) * sizeof(*numbers));
    unsigned count = 0;

    for (uint32_t i = 0; i < facts->n_gpus; i++)
        if (!list ||
            devices_include(list, &(Wafer__Gpu){ .index = i, .uuid = facts->gpus[i]->uuid })) {
            gpus[count] = facts->gpus[i];
            numbers[count++] = i + 1;
        }
    if (count)
        return count;
    /* It takes the name that the first GPU of the list will have. */
    numbers[0] = 1 + (list ? (uint8_t)strtoul(list, NULL, 10) : 0);
    gpus[0] = take_gpu(NULL, 0, "");
    MESSAGE_APPEND(facts, gpus, gpus[0]);
    return 1;
}
