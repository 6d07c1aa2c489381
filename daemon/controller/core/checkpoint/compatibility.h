/* compatibility — whether a job can load a checkpoint that another job wrote.
 *
 * `origin` is the spec of the job that wrote it. Each function returns a message that names the
 * field and both values, which the caller frees, or NULL if nothing differs. */
#ifndef WAFERD_CORE_COMPATIBILITY_H
#define WAFERD_CORE_COMPATIBILITY_H

#include "job.pb-c.h"

/* Why the weights cannot be loaded: another model shape, or a program and a modelled workload. The
 * checkpoint of one program is opaque, so it is accepted for any other. */
char *compatibility_error(const Wafer__JobSpec *origin, const Wafer__JobSpec *spec);

/* Why the rest of the training state does not fit: another optimizer, batch size or data set. */
char *compatibility_warning(const Wafer__JobSpec *origin, const Wafer__JobSpec *spec);

#endif
