/* default_launch — the launch mode of a program whose user has not chosen one.
 *
 * Such a program is `plain` with one rank, so it gets none of torchrun's variables. With several
 * ranks it is `per_rank`. The client has then checked that the job asks for them, or they come from
 * a later --systems. Pure. */
#ifndef WAFERD_MODEL_DEFAULT_LAUNCH_H
#define WAFERD_MODEL_DEFAULT_LAUNCH_H

#include "job.pb-c.h"

/* In program.env: the name of the mode that default_launch_set() has stored. */
#define DEFAULT_LAUNCH_VARIABLE "WAFER_DEFAULT_LAUNCH"

/* Store the mode in program.launch, and mark it as the default. */
void default_launch_set(Wafer__Program *program, bool has_several_ranks);
/* Whether program.launch is still that mode. It is not after an edit of the job file. */
bool default_launch_is_used(const Wafer__Program *program);
/* Remove the mark, and program.launch if it is the default. */
void default_launch_forget(Wafer__Program *program);

#endif
