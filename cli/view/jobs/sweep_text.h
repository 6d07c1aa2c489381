/* sweep_text — what tells the jobs of a sweep apart: their metrics and their arguments. */
#ifndef WAFERD_CLI_SWEEP_TEXT_H
#define WAFERD_CLI_SWEEP_TEXT_H

#include "base/map.h"
#include "base/strings.h"
#include "cli/text/units.h"
#include "view.pb-c.h"

/* False if the job has not reported that metric. The value may be NaN. Unless the job has the exact
 * name, the case does not matter, and a space stands for an underscore. A job without `loss` or
 * `eval_loss` has the value of their synonym, such as train_loss or val_loss. */
bool job_metric(const Wafer__Job *job, const char *name, double *ret);
struct unit_text job_metric_text(const Wafer__Job *job, const char *name); /* "" without one */
/* Whether a table omits this metric, because the job has it under two names. Shown is `preferred`,
 * which may be NULL, or else `loss` and not train_loss, and val_loss and not `eval_loss`. */
bool job_metric_is_repeated(const Wafer__Job *job, const char *name, const char *preferred);
/* val_loss for an `eval_loss` that repeats it; otherwise `name`. */
const char *job_metric_printed_name(const Wafer__Job *job, const char *name);
bool metric_names_agree(const char *one, const char *other); /* as job_metric() compares them */
bool metric_is_evaluation(const char *name);                 /* val_acc, test/f1 */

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
