/* framework — checks a framework file, and finds the output directory in a job's command. */
#ifndef WAFERD_MODEL_FRAMEWORK_H
#define WAFERD_MODEL_FRAMEWORK_H

#include <stdbool.h>

#include "base/diag.h"
#include "job.pb-c.h"

enum { PATTERN_GROUPS_MAX = 9 };

/* Compiles the user's patterns, which can take any amount of memory. Only the user's own processes
 * call this: the client and the supervisor. */
int framework_check(const Wafer__Framework *rules, struct diag *diag);

/* The value of the last output option of the program's framework, in the form `--name VALUE` or
 * `--name=VALUE`. NULL if there is none. The result is borrowed. */
const char *framework_output_dir(const Wafer__Program *program);

/* Whether one command may train in several phases, each of which loads a save. `rules` may be NULL.
 */
bool framework_has_phases(const Wafer__Framework *rules);
/* Whether its log lines give the steps, and not its adapter. `rules` may be NULL. */
bool framework_has_exact_lines(const Wafer__Framework *rules);

/* Whether it has the adapter for waferd.resumable(). `rules` may be NULL. */
bool framework_is_for_loops(const Wafer__Framework *rules);
/* The program's framework if that describes its trainer, or else NULL. The framework for loops says
 * nothing about the script's own saves, ranks or output. */
const Wafer__Framework *framework_of_trainer(const Wafer__Program *program);

/* The name of the adapter that runs inside the program's trainer, or NULL. */
const char *framework_adapter(const Wafer__Program *program);
/* Whether that adapter is the one for waferd.resumable(). */
bool framework_adapts_loops(const Wafer__Program *program);
/* Whether the program has an adapter that obeys checkpoint.max_interval. */
bool framework_saves_on_time(const Wafer__Program *program);
/* Whether it has one that makes private saves by default. */
bool framework_saves_privately(const Wafer__Program *program);
/* In program.env. The client sets it to "optional" if only an imported module has a loop. In a
 * start without the adapter, the controller sets it to "omitted", and waferd.resumable() then
 * fails. */
#define LOOP_ADAPTER_VARIABLE "WAFER_LOOP_ADAPTER"
/* Whether the program has an adapter that Waferd may omit, so that PYTHONPATH stays unset. */
bool framework_may_omit_adapter(const Wafer__Program *program);
/* Whether the program has resume arguments, and they are its framework's and not the user's. */
bool framework_gave_resume_args(const Wafer__Program *program);

#endif
