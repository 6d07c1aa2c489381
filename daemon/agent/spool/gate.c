#include "spool/gate.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"

static int passed = -1; /* the socket, once this process has passed the gate */

static bool tell(int fd, enum gate_message message)
{
    return TEMP_FAILURE_RETRY(send(fd, &message, sizeof(message), MSG_NOSIGNAL)) > 0;
}

static void pass(bool is_last)
{
    const char *text = getenv(GATE_VARIABLE);
    int error = errno;
    char *rest, answer;

    if (!text)
        return;
    int fd = (int)strtol(text, &rest, 10);
    long count = *rest ? strtol(rest + 1, NULL, 10) : 0;
    if (!is_last && count > 1) {
        owned(free) char *next = text_format("%d:%ld", fd, count - 1);
        if (setenv(GATE_VARIABLE, next, true) < 0)
            err(EX_OSERR, "cannot set " GATE_VARIABLE);
    } else {
        if (fcntl(fd, F_SETFD, FD_CLOEXEC) < 0 || !tell(fd, GATE_READY) ||
            TEMP_FAILURE_RETRY(recv(fd, &answer, sizeof(answer), 0)) <= 0)
            errx(EX_OSERR, "cannot reach the job's supervisor");
        unsetenv(GATE_VARIABLE);
        passed = fd;
    }
    errno = error;
}

void gate_pass(void)
{
    pass(false);
}

void gate_report_error(int error)
{
    int before = errno;

    if (passed >= 0 && error_is_shortage(error))
        tell(passed, GATE_FAILED);
    errno = before;
}

void gate_close(void)
{
    int error = errno;

    if (passed >= 0)
        close(fd_take(&passed));
    errno = error;
}

void gate_leave(void)
{
    pass(true);
    gate_close();
}

bool error_is_shortage(int error)
{
    return error == EAGAIN || error == ENOMEM || error == ENOSPC || error == EDQUOT ||
           error == EMFILE || error == ENFILE || error == EADDRINUSE;
}
