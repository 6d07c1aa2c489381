/* gate — where a wrapper waits until the supervisor lets the program start.
 *
 * A wrapper is one of Waferd's own programs that runs the rest of a rank's command line. The last
 * wrapper of each rank stops at the gate. The supervisor opens it once all ranks of the host are
 * there. Until then, the end of a rank refuses the launch, whatever its exit status or signal is.
 * A wrapper therefore reports its own failure only with err(3).
 *
 * The functions do nothing in a process that has no gate, such as a task of srun. They keep errno.
 * exec/process/gatekeeper.h has the supervisor's side. */
#ifndef WAFERD_SPOOL_GATE_H
#define WAFERD_SPOOL_GATE_H

/* "FD:COUNT": a SOCK_SEQPACKET socket, and the number of wrappers that have yet to pass. */
#define GATE_VARIABLE "WAFER_START_GATE"

/* Each message is one of these bytes. */
enum gate_message : char {
    GATE_READY = 'r',  /* from a rank, which then waits for GATE_OPEN */
    GATE_OPEN = 'o',   /* from the supervisor, one for each rank */
    GATE_FAILED = 'f', /* from a rank that has passed: the host could not execute the program */
};

/* Call this just before executing the rest of the command line. The last wrapper waits here. */
void gate_pass(void);
/* Report the errno of a failed execution after gate_pass(). A shortage refuses the launch. */
void gate_report_error(int error);
/* The program has started, and this process continues beside it. */
void gate_close(void);
/* Pass the gate for all remaining wrappers, and close it. The exit status then counts as the
 * program's, so call this before reporting an error that the user has caused. */
void gate_leave(void);

/* Whether the host lacks a resource, so that the same call may succeed later or on another host. */
bool error_is_shortage(int error);

#endif
