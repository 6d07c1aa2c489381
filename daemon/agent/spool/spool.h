/* spool — the files through which an attempt survives a restart of its agent.
 *
 * The agent creates a directory JOB.TERM.EPOCH, opens the files below and passes the descriptors to
 * wafer-run, which never opens a path of the agent. The agent removes the directory, or empties it
 * for reuse, once the log is in the vault and the controller has acknowledged the end.
 *
 * Errors  0 or a negative errno */
#ifndef WAFERD_SPOOL_SPOOL_H
#define WAFERD_SPOOL_SPOOL_H

#include <stdbool.h>
#include <stdint.h>

#include "io/clock.h"
#include "run.pb-c.h"

enum spool_file {
    SPOOL_LAUNCH, /* a RunLaunch; locked while wafer-run exists; deleting it kills the attempt */
    SPOOL_LOG,    /* the attempt's log */
    SPOOL_STATE,  /* RunStatus records: the cgroup, then the end */
    SPOOL_SOCKET, /* the supervisor accepts its agent here */
    SPOOL_LEASE,  /* shared by all attempts: when they must be dead, by CLOCK_BOOTTIME */
    SPOOL_FILES,
};

/* How long a host keeps files that the vault lacks, after their job has ended. */
#define UNSTORED_DAYS 7
/* How long a host keeps the copies of code that no job has used since. */
#define CODE_DAYS 30

/* Set in every process of a job. Its value is the address for `wafer ckpt announce`. */
#define CONTROL_VARIABLE "WAFER_CONTROL"

/* If this is set, wafer-run is a launcher: it sends an empty RunStatus, and then forks a guard for
 * each order that it receives. */
#define LAUNCHER_VARIABLE "WAFER_LAUNCHER"

int spool_append(int fd, const ProtobufCMessage *record);
/* Call `each` for every complete record, oldest first. It takes the record. */
void spool_read(int fd, const ProtobufCMessageDescriptor *type,
                void (*each)(void *userdata, ProtobufCMessage *record), void *userdata);
/* The last complete record, which the caller frees, or NULL. */
void *spool_read_last(int fd, const ProtobufCMessageDescriptor *type);

int spool_set_lease(int fd, int64_t deadline_us);
int64_t spool_lease_us(int fd); /* 0 if it cannot be read */

/* Cluster time now, and an AttemptEnd at that time which borrows from the arguments. */
int64_t launch_time_us(const Wafer__RunLaunch *launch);
Wafer__AttemptEnd launch_end(const Wafer__RunLaunch *launch, Wafer__Cause cause,
                             const char *detail);

#endif
