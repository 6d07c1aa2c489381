#include "step/terminal.h"

#include <stdlib.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "model/message.h"

static struct termios saved;
static bool is_raw;

void terminal_make_raw(void)
{
    if (tcgetattr(STDIN_FILENO, &saved) < 0)
        return;
    struct termios raw = saved;
    cfmakeraw(&raw);
    is_raw = tcsetattr(STDIN_FILENO, TCSADRAIN, &raw) == 0;
    atexit(terminal_restore);
}

void terminal_restore(void)
{
    if (is_raw)
        tcsetattr(STDIN_FILENO, TCSADRAIN, &saved);
    is_raw = false;
}

bool terminal_read_size(Wafer__TaskFrame *frame)
{
    static struct winsize last;
    struct winsize size = { .ws_row = 24, .ws_col = 80 };

    ioctl(STDIN_FILENO, TIOCGWINSZ, &size);
    bool has_changed = size.ws_row != last.ws_row || size.ws_col != last.ws_col;
    SET(frame, rows, size.ws_row);
    SET(frame, columns, size.ws_col);
    last = size;
    return has_changed;
}
