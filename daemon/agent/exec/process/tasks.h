/* tasks — the supervisor's side of wafer-step, which runs batch scripts and interactive tasks. */
#ifndef WAFERD_EXEC_PROCESS_TASKS_H
#define WAFERD_EXEC_PROCESS_TASKS_H

#include "exec/environment/environment.h"
#include "exec/process/ranks.h"

/* Add the words that precede the command of a batch job, and write the file that they name. */
int tasks_wrap_batch(const struct attempt *attempt, unsigned port, struct strings *arguments,
                     struct diag *diag);

/* The same for rank 0 of an interactive job. Returns the descriptor for its standard input. */
int tasks_wrap_interactive(struct strings *arguments);
/* Pass a client's socket to that rank, which need not have started. Only the first client counts.
 */
void tasks_attach(int client);

/* Add the command that serves `wafer exec` on its standard input. */
void tasks_add_server(struct strings *arguments);

int tasks_batch_input(void); /* the standard input of wafer-step for a batch script */
bool tasks_has_batch(void);  /* a batch script has started */
/* Tell wafer-step how to stop the script. Does nothing without one. */
void tasks_stop_batch(const Wafer__StopJob *stop);
/* The signal of `scancel --signal`. The ranks of a program count as its tasks. */
void tasks_signal(const struct ranks *ranks, Wafer__SignalJob *signal);

/* How many steps the batch script has started with srun on this host. */
uint32_t tasks_step_count(void);

/* The command that follows runs in the job's image. Without one, this serves a `wafer exec`.
 * With `uses_cmd`, the image's ENTRYPOINT and CMD run instead, and any words that follow are added.
 */
void tasks_wrap_image(struct strings *arguments, bool uses_cmd);

#endif
