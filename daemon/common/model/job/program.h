/* program — the parts of a job file that describe a real program. */
#ifndef WAFERD_MODEL_JOB_PROGRAM_H
#define WAFERD_MODEL_JOB_PROGRAM_H

#include <fnmatch.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/memory.h"
#include "job.pb-c.h"
#include "model/bind/bind.h"

/* Check `program` and the checkpoint keys that only a program may set. */
void program_check(const struct bind_report *report, const Wafer__JobSpec *spec);

/* Whether the first `length` bytes of `name` are a valid name for an environment variable. */
bool variable_name_is_valid(const char *name, size_t length);

enum { PROGRAM_ENV_FILE_BYTES = 1 << 20 };

/* A variable name, or BASH_FUNC_NAME%%, under which bash exports a function. */
bool env_name_is_valid(const char *name);
/* Such as HF_TOKEN or WANDB_API_KEY. Inline, because wafer-run does not link the YAML parser. */
static inline bool env_name_suggests_secret(const char *name)
{
    static const char *const patterns[] = { "*TOKEN", "*SECRET*", "*PASSWORD*", "*_KEY" };

    for (size_t i = 0; i < ELEMENTS(patterns); i++)
        if (fnmatch(patterns[i], name, 0) == 0)
            return true;
    return false;
}

/* checkpoint.output_dir with the working directory, or NULL. The caller frees it. */
char *program_output_dir(const Wafer__JobSpec *spec);
/* `--name VALUE` and `name=VALUE` replace the value that the command has. The rest is appended.
 * An output directory that a framework took from the command follows the change. */
void program_change_arguments(Wafer__JobSpec *spec, const char *const *words, size_t count);
/* Whether a path of a job file is certain to be below the program's working directory, as `out` and
 * `run-${WAFER_ARRAY_INDEX}` are. `../out`, `~/out` and `${SCRATCH}/out` are not. NULL is. */
bool path_stays_inside(const char *path);
/* Whether the job runs in a snapshot, and names no output path outside it. `spec` may be NULL. */
bool program_outputs_are_private(const Wafer__JobSpec *spec);
/* Whether the job sets checkpoint.on_error to pause or fail, so that no backup may be skipped.
 * It is inline because wafer-run does not link program.c. */
static inline bool program_requires_backups(const Wafer__JobSpec *spec)
{
    const Wafer__CheckpointSpec *checkpoint = spec->checkpoint;

    return checkpoint && checkpoint->has_on_error &&
           checkpoint->on_error != WAFER__CHECKPOINT_SPEC__ON_ERROR__continue;
}
/* Whether checkpoint.output_dir is set, and lies outside the private directory of a snapshot. */
bool program_output_dir_is_exposed(const Wafer__JobSpec *spec);

#endif
