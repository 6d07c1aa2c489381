/* ranks — the main processes of a program. */
#ifndef WAFERD_EXEC_PROCESS_RANKS_H
#define WAFERD_EXEC_PROCESS_RANKS_H

#include <sys/types.h>

#include "exec/output/job_log.h"
#include "exec/process/gatekeeper.h"
#include "spool/background.h"

struct rank {
    uint32_t number;          /* in the whole job */
    pid_t pid;                /* 0: it has exited */
    int status;               /* as waitpid() gave it */
    int64_t stopped_us;       /* since when a signal has stopped it; 0: it is running */
    struct stream streams[2]; /* stdout, stderr */
};

struct ranks {
    struct rank *items;
    uint32_t count, alive;
    const struct rank *first_failure; /* NULL: none has failed */
    bool has_descendants;             /* ranks, or processes that they left behind */
    bool waits_for_background;        /* program.wait_background */
    struct background background;
    struct gatekeeper gatekeeper;
};

/* Reserve a free TCP port for the rendezvous until this process exits. -EADDRINUSE */
int ranks_reserve_port(const Wafer__RunLaunch *launch, unsigned *ret, struct diag *diag);

/* Start all ranks in the current directory. On failure some may be running. */
int ranks_start(struct ranks *ranks, const struct attempt *attempt, const struct start_facts *facts,
                struct job_log *job_log, struct diag *diag);

struct command;
/* Start the command as the only process of `ranks`. */
int ranks_start_one(struct ranks *ranks, const struct attempt *attempt,
                    const struct command *command, struct diag *diag);
/* Start fallback.convert as the only process of `ranks`. */
int ranks_start_converter(struct ranks *ranks, const struct attempt *attempt,
                          const struct start_facts *facts, struct diag *diag);
/* The cause with which an attempt ends after an error of the functions above. */
Wafer__Cause ranks_start_cause(int error);

/* Start the server of a `wafer exec` like the first rank. Its exit status does not count. */
void ranks_start_task(struct ranks *ranks, const struct attempt *attempt,
                      const struct start_facts *facts, int client);

void ranks_read_output(struct ranks *ranks, struct job_log *job_log);
/* Log the remaining output of ranks that have ended. */
void ranks_close_output(struct ranks *ranks, struct job_log *job_log);

/* Kill every descendant of the supervisor. The supervisor exits if one of them survives. */
void ranks_kill(const struct ranks *ranks, const struct attempt *attempt);
/* Collect the state changes of all children. The failure of an awaited background process counts as
 * that of the first rank, once all such processes have ended. This also opens the gate. */
void ranks_reap(struct ranks *ranks);
/* Whether a rank, or a background process that the job waits for, was alive at ranks_reap(). */
bool ranks_are_running(const struct ranks *ranks);
void ranks_signal(const struct ranks *ranks, int signal);

/* "rank 1 exited with code 2", or "torchrun exited with code 1". The caller frees it. */
char *ranks_describe_failure(const struct ranks *ranks, const struct attempt *attempt);

#endif
