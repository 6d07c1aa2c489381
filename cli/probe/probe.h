/* probe — `wafer doctor --probe` runs real jobs and reports what they got.
 *
 * The first job of a pool examines its host and saves a file. The second starts from that
 * checkpoint and compares the file. Both run `wafer doctor --probe` with PROBE_STAGE set, and print
 * each finding as PROBE_PREFIX followed by JSON. */
#ifndef WAFERD_CLI_PROBE_H
#define WAFERD_CLI_PROBE_H

#include "cli/options/command.h"
#include "view.pb-c.h"

#define PROBE_PREFIX "wafer-probe: "
#define PROBE_FILE   "probe.bin"         /* in WAFER_CKPT_DIR */
#define PROBE_STAGE  "WAFER_PROBE_STAGE" /* "examine" or "restore" */
#define PROBE_DIRECTORY                                                                            \
    "WAFER_PROBE_DIRECTORY"           /* on the file system for outputs; default: HOME             \
                                       */
#define PROBE_GPUS "WAFER_PROBE_GPUS" /* that one system of the pool should have */

#define PROBE_OK   WAFER__FINDING__VERDICT__OK
#define PROBE_WARN WAFER__FINDING__VERDICT__WARN
#define PROBE_FAIL WAFER__FINDING__VERDICT__FAIL

/* Probe `pool`, or every pool if it is NULL. Returns 0, or an exit status after a message. */
int probe_pools(const struct command *command, const char *pool, Wafer__Doctor **ret);

/* The part that runs inside a job. Returns its exit status. */
int probe_host(const char *stage);

#endif
