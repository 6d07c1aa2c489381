#include "net/hello.h"

#include <assert.h>
#include <errno.h>
#include <stdbool.h>
#include <string.h>

#include "base/memory.h"
#include "net/frame.h"
#include "net/unpack.h"

static void append(struct buffer *buffer, const char *program, const char *role, bool is_busy)
{
    Wafer__Hello hello = WAFER__HELLO__INIT;

    hello.magic = NET_MAGIC;
    hello.major = NET_MAJOR;
    hello.minor = NET_MINOR;
    hello.program = (char *)program;
    hello.role = (char *)role;
    hello.has_reads_busy = hello.reads_busy = true; /* for PREVIOUS_RELEASE */
    hello.has_filters_lists = hello.filters_lists = true;
    hello.has_is_busy = hello.is_busy = is_busy;
    assert(strlen(program) <= HELLO_PROGRAM_MAX);
    int r = frame_append(buffer, &hello.base, HELLO_LIMIT_BYTES);
    assert(r == 0);
}

void hello_append(struct buffer *buffer, const char *program, const char *role)
{
    append(buffer, program, role, false);
}

void hello_append_refusal(struct buffer *buffer, const char *program, bool is_busy)
{
    append(buffer, program, NULL, is_busy);
}

/* The text goes to logs and terminals. */
static bool is_printable(const char *text)
{
    size_t length = strlen(text);

    for (size_t i = 0; i < length; i++)
        if ((unsigned char)text[i] < ' ' || text[i] == 0x7f)
            return false;
    return length > 0 && length <= HELLO_PROGRAM_MAX;
}

static bool is_understood(const Wafer__Hello *peer)
{
    return peer->major == NET_MAJOR && peer->minor <= NET_MINOR + 1;
}

int hello_read(const uint8_t *bytes, size_t length, const char *program, Wafer__Hello **ret,
               struct diag *diag)
{
    owned(hello_free) Wafer__Hello *peer =
        (Wafer__Hello *)net_unpack(&wafer__hello__descriptor, bytes, length, diag);

    if (!peer || peer->magic != NET_MAGIC)
        return diag_fail(diag, -EPROTO,
                         "the first frame is not a Hello: the peer does not speak this protocol");
    if (!is_printable(peer->program))
        return diag_fail(
            diag, -EPROTO,
            "the program in the peer's Hello is not a printable string of 1 to %d bytes",
            HELLO_PROGRAM_MAX);
    if (peer->role && !is_printable(peer->role))
        return diag_fail(diag, -EPROTO,
                         "the role in the peer's Hello is not a printable string of 1 to %d bytes",
                         HELLO_PROGRAM_MAX);
    if (!is_understood(peer))
        return diag_fail(diag, -EPROTONOSUPPORT,
                         "%s speaks protocol %u.%u and %s speaks %d.%d: upgrade the older one",
                         peer->program, peer->major, peer->minor, program, NET_MAJOR, NET_MINOR);

    *ret = TAKE(peer);
    return 0;
}

const char *hello_release(const Wafer__Hello *peer)
{
    static const char *const names[] = { "wafer ", "waferd ", "wafersim " };

    for (size_t i = 0; i < ELEMENTS(names); i++)
        if (strncmp(peer->program, names[i], strlen(names[i])) == 0)
            return peer->program + strlen(names[i]);
    return NULL;
}

int hello_check_release(const Wafer__Hello *peer, const char *program, struct diag *diag)
{
    const char *release = hello_release(peer);

    if (!release || strverscmp(release, PREVIOUS_RELEASE) >= 0)
        return 0;
    return diag_fail(diag, -EPROTONOSUPPORT,
                     "%s is too old for %s, which needs release " PREVIOUS_RELEASE " or later",
                     peer->program, program);
}
