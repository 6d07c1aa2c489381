/* prepare — the steps that run before an attempt's program starts.
 *
 * prepare.c lists the steps in order. The supervisor calls the current step in each turn of its
 * loop until the step is done or has failed. A step does slow work in a thread or a process, so
 * that the job can be cancelled meanwhile. */
#ifndef WAFERD_EXEC_PREPARE_PREPARE_H
#define WAFERD_EXEC_PREPARE_PREPARE_H

#include "exec/containers.h"
#include "exec/files/conversion.h"
#include "exec/files/worker.h"
#include "exec/ranks.h"

struct supervisor;

struct restore_step {
    struct worker worker;
    bool has_warned; /* that the checkpoint store does not answer */
};

struct convert_step {
    enum {
        CONVERT_NEW,
        CONVERT_COPYING,
        CONVERT_COPIED,
        CONVERT_RUNNING,
        CONVERT_COMMITTING
    } phase;
    struct conversion files;
    struct worker worker;
    struct ranks converter;
    int64_t started_us; /* of the converter */
};

struct preparation {
    struct attempt *attempt; /* the steps fill in its paths */
    unsigned step;           /* the current one */
    struct restore_step restore;
    struct convert_step convert;
    struct ranks puller; /* wafer-image, while it runs */
    struct containers containers;
};

/* Run steps until one has to wait. Returns true when all are done. A failure ends the attempt. */
bool prepare_tick(struct supervisor *self);
bool prepare_has_restored(const struct preparation *preparation);
/* Tell the steps that the program has ended. Its last backup follows. */
void prepare_after_run(struct supervisor *self);
/* Clean up after every step that has begun, the latest first. All processes must have ended. */
void prepare_release(struct supervisor *self);

#endif
