/* inputs — keeps a restart from running other code, or reading other data, than the attempt before.
 *
 * The first host compares both before the program starts, and watches the code while it runs.
 * It also keeps copies of the code for `wafer diff`. core/attempt/inputs.h has the controller's
 * part. */
#ifndef WAFERD_EXEC_PREPARE_INPUTS_H
#define WAFERD_EXEC_PREPARE_INPUTS_H

#include "code/code_watch.h"
#include "exec/prepare/steps.h"

struct inputs {
    const struct attempt *attempt;
    struct job_log *job_log;

    struct code_watch watch;
    Wafer__Inputs report; /* for job_log->inputs */
    char *edits_dir;
    char *store;          /* of code/code_store.h; NULL: the job has no copies */
    uint64_t version;     /* of the watched files */
    uint64_t added_bytes; /* to the store */
    bool is_due_to_store; /* the store may lack that version */
    size_t imports_bytes; /* of the adapter's list that have been read */
    bool has_settled;     /* the datasets were listed again after the program's start-up */
    int64_t began_us, due_us;
};

/* A failure sets `fault->substitute`. */
struct step_result prepare_inputs(struct inputs *self, struct path_fault *fault, struct diag *diag);
/* Call this while the program runs. Returns whether the report has changed. */
bool inputs_tick(struct inputs *self, bool has_trained);
int64_t inputs_due_us(const struct inputs *self);
/* Tell the agent which version the attempt has in its owner's store. */
void inputs_describe_copies(const struct inputs *self, Wafer__RunStatus *status);
/* Keep or delete the copies of the code. The report stays valid. */
void inputs_release(struct inputs *self, bool has_succeeded);

#endif
