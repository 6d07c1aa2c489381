/* restart_check — whether a restart that exits with 0 has done the work that was left.
 *
 * It applies to a program without an adapter that was given a save. Some scripts skip their
 * training if a save exists, and others print a usage error and exit with 0. Pure. */
#ifndef WAFERD_ENGINE_RESTART_CHECK_H
#define WAFERD_ENGINE_RESTART_CHECK_H

#include <stdbool.h>
#include <stdint.h>

struct restart_work {
    bool follows_failure;  /* Waferd has restarted it by default, after its own failure */
    uint64_t earlier_step; /* that the attempts before it had reached */
    uint64_t resume_step;
    uint64_t total_steps; /* as a status line has stated them; 0: unknown */

    /* What the restart has done. */
    bool has_stepped;
    uint64_t step;
    bool is_step_certain; /* it is not a guess, and counts on from the save */
    enum change { CHANGED_NOTHING, CHANGED_LOG, CHANGED_OUTPUT, CHANGED_WEIGHTS } change;
};

enum restart_finding {
    WORK_DONE,
    WORK_IN_DOUBT, /* it has done nothing, and there may have been nothing left */
    WORK_SKIPPED,  /* it has shown no step and changed no output, although work was left */
    WORK_SHORT,    /* it has stayed below `earlier_step` or `total_steps` */
};

enum restart_finding restart_check(const struct restart_work *work);

#endif
