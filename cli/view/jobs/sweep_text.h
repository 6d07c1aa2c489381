/* sweep_text — what tells the jobs of a sweep apart: their metrics and their arguments. */
#ifndef WAFERD_CLI_SWEEP_TEXT_H
#define WAFERD_CLI_SWEEP_TEXT_H

#include "base/map.h"
#include "base/strings.h"
#include "cli/text/units.h"
#include "view.pb-c.h"

/* False if the job has not reported that metric. The value may be NaN. */
bool job_metric(const Wafer__Job *job, const char *name, double *ret);
struct unit_text job_metric_text(const Wafer__Job *job, const char *name); /* "" without one */
/* Whether a list of the job's metrics omits this one: the loss has its own place, and eval_loss may
 * only repeat the program's val_loss. */
bool job_metric_is_repeated(const Wafer__Job *job, size_t index);

/* The commands of a list of jobs. Starts zeroed. */
struct commands {
    struct command_row *rows;
    size_t count, capacity;
    struct map counts; /* by name, and by name and argument: how many rows have it */
};

void commands_add(struct commands *commands, const Wafer__Job *job);
/* The arguments of a row that not every job of its name has, or the whole command if it is the only
 * job of that name. The caller frees the text. */
char *commands_difference(const struct commands *commands, size_t row);
void commands_done(struct commands *commands);

#endif
