/* batch_script — what the controller, the agent and the client must agree on for an sbatch script.
 */
#ifndef WAFERD_BATCH_SCRIPT_H
#define WAFERD_BATCH_SCRIPT_H

#include <stdbool.h>

#include "base/duration.h"
#include "job.pb-c.h"
#include "view.pb-c.h"

#define BATCH_KILL_WAIT_US (30 * SECOND_US) /* from SIGTERM to SIGKILL, as Slurm's default */

/* The release of Slurm whose output the commands imitate. Clients parse "slurm NUMBER". */
#define SLURM_RELEASE "22.05.8"
#define SLURM_VERSION "slurm " SLURM_RELEASE
/* If this is set, wafer's links run the real command of Slurm that follows them in PATH. */
#define REAL_SLURM_VARIABLE "WAFER_REAL_SLURM"

/* The job's directory of commands and files. It is set only inside a batch job, as the next two. */
#define BATCH_VARIABLE          "WAFER_BATCH_DIR"
#define BATCH_DATA_VARIABLE     "WAFER_BATCH_DATA"     /* the job declares its data */
#define BATCH_SNAPSHOT_VARIABLE "WAFER_BATCH_SNAPSHOT" /* it runs in a copy of its directory */
#define BATCH_FILE_VARIABLE     "WAFER_BATCH_FILE"     /* in program.env: the path of the script */
/* In program.env: the seconds of the script's --time, if its client knows a native pool. */
#define SCRIPT_TIME_VARIABLE "WAFER_SLURM_TIME"

/* The second line of the script that srun and salloc submit. Different file names keep the two
 * streams apart in the log. */
#define ALLOCATION_LINE "#SBATCH -o /dev/null -e /dev/./null\n"

/* Whether Slurm's commands take `name` for this system: its own, its node's or its host's. */
bool batch_system_has_name(const Wafer__System *system, const char *name);

/* The name as it was given to sbatch, which may be any text. For other jobs it is spec->name. */
const char *batch_given_name(const Wafer__JobSpec *spec);
const char *batch_differing_name(const Wafer__JobSpec *spec); /* the same; NULL if it is the name */

/* Whether the job is a script with #SBATCH --signal. Its checkpoint.grace is that option's time. */
bool batch_has_warning(const Wafer__JobSpec *spec);

/* The time from the start of a stop until SIGKILL. For a script with --signal, `grace_us` ends with
 * SIGTERM, and the script still needs time for that signal's trap. */
int64_t batch_kill_delay_us(const Wafer__JobSpec *spec, int64_t grace_us);

/* Whether the job is a script that has not asked Waferd for checkpoints or for time to save. */
bool batch_stops_as_in_slurm(const Wafer__JobSpec *spec);

/* Whether the job gets the cluster's own Slurm in a native pool. An interactive script does not,
 * because only Waferd's srun can reach its client. */
bool batch_may_be_native(const Wafer__JobSpec *spec);

/* Whether the limit of such a job is its script's --time, and not that of --limit or an update. */
bool batch_has_script_time(const Wafer__JobSpec *spec);

#endif
