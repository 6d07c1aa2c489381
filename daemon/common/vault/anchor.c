#include "vault/anchor.h"

#include <fcntl.h>

#include "base/buffer.h"
#include "model/message.h"
#include "vault/directory.h"
#include "vault/inside.h"

#define ANCHOR_NAME "clock"

enum { ANCHOR_BYTES = 1024 };

int vault_anchor_write(struct vault *vault, const Wafer__ClockState *clock, struct diag *diag)
{
    owned(buffer_done) struct buffer packed = BUFFER_EMPTY;
    size_t length = message_pack(&clock->base, &packed);
    int r =
        file_write(vault->root, ANCHOR_NAME, SPACE_METADATA, buffer_data(&packed), length, true);

    if (r == 0)
        r = directory_sync(vault->root);
    return r < 0
               ? diag_fail(diag, r, "cannot write the clock file in the vault: %s", vault_reason(r))
               : 0;
}

Wafer__ClockState *vault_anchor_read(struct vault *vault)
{
    uint8_t packed[ANCHOR_BYTES];
    owned(fd_close) int fd = -1;
    int64_t bytes;

    if (file_open(vault->root, ANCHOR_NAME, O_RDONLY, &fd, &bytes) < 0 || bytes > ANCHOR_BYTES ||
        file_read_at(fd, 0, packed, (size_t)bytes) < 0)
        return NULL;
    return wafer__clock_state__unpack(NULL, (size_t)bytes, packed);
}
