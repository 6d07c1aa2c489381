/* stop — delivers the stop signal to the trainer, also behind shells and other wrappers.
 *
 * The signal goes to each rank's main process. It goes on to every process whose parent ends during
 * the stop, at any depth. After a few seconds, it also goes to the command that a shell is still
 * waiting for. The workers of a running trainer, and filters such as tee, are spared. */
#ifndef WAFERD_EXEC_PROCESS_STOP_H
#define WAFERD_EXEC_PROCESS_STOP_H

#include "exec/process/ranks.h"
#include "spool/processes.h"

struct stop { /* zeroed: no signal was sent */
    int signal;
    int64_t sent_us;
    struct stop_process *processes; /* all of the job at that time, parents first */
    size_t count;
    bool has_handler;     /* a signalled command of a rank catches the signal */
    bool has_victim;      /* a signalled command of a rank does not catch it */
    bool reaches_daemons; /* the job waits for its background processes, so they are its program */
};

/* List the job's processes, just before stop_begin(). This takes a while on a busy host. */
void stop_prepare(struct stop *stop);
void stop_begin(struct stop *stop, const struct ranks *ranks, int signal, bool to_all);
/* `kill_us` is the end of the grace period. Returns true while a signalled process is alive. */
bool stop_pass_on(struct stop *stop, int64_t kill_us);

#endif
