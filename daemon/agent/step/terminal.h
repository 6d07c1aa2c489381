/* terminal — the terminal on the standard input of srun --pty. */
#ifndef WAFERD_STEP_TERMINAL_H
#define WAFERD_STEP_TERMINAL_H

#include <stdbool.h>

#include "task.pb-c.h"

/* Pass every key to the task, until terminal_restore() or the exit of this process. */
void terminal_make_raw(void);
void terminal_restore(void);
/* Put the terminal's size in `frame`. Returns false if it is that of the last call. */
bool terminal_read_size(Wafer__TaskFrame *frame);

#endif
