/* slot — decides the next step for one node of an attempt in Slurm.
 *
 * Pure. services/pools/slurm_slots.c collects the facts and acts. tests/slurm/slots.txt has an
 * example of each rule. Times are monotonic. */
#ifndef WAFERD_SLURM_SLOT_H
#define WAFERD_SLURM_SLOT_H

#include "slurm/ending.h"

struct slot_facts {
    struct slurm_ending ending; /* includes the Slurm job and the current time */
    bool is_obsolete;           /* the core no longer has this attempt */
    bool is_leader;
    bool is_withdrawing;      /* the core wants the job back; see core/slurm/withdrawal.h */
    bool has_withdrawn_order; /* no agent has claimed its order file, and none can */
    bool has_leader_ended;
    bool is_started;        /* the agent reports that the attempt runs */
    bool may_start_courier; /* the login node answers, and w_start_courier is not running */
    int64_t contact_us;     /* the agent's last message */
    int64_t courier_us;     /* when an agent was last started to report the outbox; 0: never */
};

enum slot_action {
    SLOT_WAIT,
    SLOT_START_COURIER,
    SLOT_WITHDRAW_ORDER, /* revoke the order file; nothing else keeps the attempt from ending */
    SLOT_REPORT_WITHDRAWAL,
    SLOT_REPORT_END,
    SLOT_KILL_PROGRAM,
    SLOT_DISMISS_AGENT,
    SLOT_WATCH_TIME_LIMIT,
};

/* Whether it is too late for a withdrawal, because an agent may have started the attempt. */
bool slot_has_left_queue(const struct slurm_batch *batch, bool may_run);
enum slot_action slot_next(const struct slot_facts *slot);

#endif
