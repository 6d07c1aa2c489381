/* steps — the functions in the table of prepare.c. */
#ifndef WAFERD_EXEC_PREPARE_STEPS_H
#define WAFERD_EXEC_PREPARE_STEPS_H

#include "exec/supervisor_state.h"

struct step_result {
    bool is_waiting;
    Wafer__Cause cause; /* of a failure. The step's `diag` becomes the detail of the attempt. */
};

#define STEP_DONE        ((struct step_result){ false, WAFER__CAUSE__NO_CAUSE })
#define STEP_WAITING     ((struct step_result){ true, WAFER__CAUSE__NO_CAUSE })
#define STEP_FAILED(why) ((struct step_result){ false, (why) })

/* host.c */
struct step_result prepare_check(struct supervisor *self, struct diag *diag);
struct step_result prepare_scratch(struct supervisor *self, struct diag *diag);
struct step_result prepare_secrets(struct supervisor *self, struct diag *diag);
struct step_result prepare_rendezvous(struct supervisor *self, struct diag *diag);

/* restore.c */
struct step_result prepare_restore(struct supervisor *self, struct diag *diag);
void prepare_restore_release(struct supervisor *self);

/* image.c */
struct step_result prepare_image(struct supervisor *self, struct diag *diag);
struct step_result prepare_image_again(struct supervisor *self, struct diag *diag);
void prepare_image_release(struct supervisor *self);

/* convert.c */
struct step_result prepare_convert(struct supervisor *self, struct diag *diag);
void prepare_convert_undo(struct supervisor *self);
void prepare_convert_release(struct supervisor *self);

#endif
