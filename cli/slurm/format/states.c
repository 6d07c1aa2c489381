#include "cli/slurm/format/states.h"

#include "base/keyword.h"
#include "model/bind/priority.h"

#define OTHER_STATES                                                                               \
    "BOOT_FAIL BF CONFIGURING CF COMPLETING CG DEADLINE DL PREEMPTED PR RESV_DEL_HOLD RD "         \
    "REQUEUE_FED RF REQUEUE_HOLD RH REQUEUED RQ RESIZING RS REVOKED RV SIGNALING SI "              \
    "SPECIAL_EXIT SE STAGE_OUT SO STOPPED ST SUSPENDED S"

static const struct {
    const char *name, *code, *reason;
} states[SLURM_STATES] = {
    [SLURM_CANCELLED] = { "CANCELLED", "CA", "None" },
    [SLURM_COMPLETED] = { "COMPLETED", "CD", "None" },
    [SLURM_FAILED] = { "FAILED", "F", "NonZeroExitCode" },
    [SLURM_NODE_FAIL] = { "NODE_FAIL", "NF", "NodeDown" },
    [SLURM_OUT_OF_MEMORY] = { "OUT_OF_MEMORY", "OOM", "OutOfMemory" },
    [SLURM_PENDING] = { "PENDING", "PD", "None" },
    [SLURM_RUNNING] = { "RUNNING", "R", "None" },
    [SLURM_TIMEOUT] = { "TIMEOUT", "TO", "TimeLimit" },
};

static enum slurm_state usual_state(Wafer__Job__State state)
{
    switch (state) {
    case WAFER__JOB__STATE__PENDING:
    case WAFER__JOB__STATE__HELD: return SLURM_PENDING;
    case WAFER__JOB__STATE__SUCCEEDED: return SLURM_COMPLETED;
    case WAFER__JOB__STATE__FAILED: return SLURM_FAILED;
    case WAFER__JOB__STATE__CANCELLED: return SLURM_CANCELLED;
    case WAFER__JOB__STATE__TIMEOUT: return SLURM_TIMEOUT;
    case WAFER__JOB__STATE__LOST: return SLURM_NODE_FAIL;
    default: return SLURM_RUNNING;
    }
}

enum slurm_state slurm_state_of(const Wafer__JobRow *row)
{
    if (row->state != WAFER__JOB__STATE__FAILED)
        return usual_state(row->state);
    switch (row->cause) {
    case WAFER__CAUSE__SYSTEM_FAILED:
    case WAFER__CAUSE__SYSTEM_LOST:
    case WAFER__CAUSE__HOST_RESTARTED: return SLURM_NODE_FAIL;
    default: return row->out_of_memory ? SLURM_OUT_OF_MEMORY : SLURM_FAILED;
    }
}

unsigned slurm_states_of(Wafer__Job__State state)
{
    unsigned by_cause = 1u << SLURM_NODE_FAIL | 1u << SLURM_OUT_OF_MEMORY;

    return 1u << usual_state(state) | (state == WAFER__JOB__STATE__FAILED ? by_cause : 0);
}

const char *slurm_state_name(enum slurm_state state)
{
    return states[state].name;
}

const char *slurm_state_code(enum slurm_state state)
{
    return states[state].code;
}

bool slurm_states_parse(const char *text, unsigned *ret)
{
    *ret = 0;
    for (unsigned i = 0; i < SLURM_STATES; i++)
        if (keyword_equal(text, "all") || keyword_equal(text, states[i].name) ||
            keyword_equal(text, states[i].code))
            *ret |= 1u << i;
    return *ret || keyword_in(text, OTHER_STATES);
}

const char *slurm_reason_of(const Wafer__JobRow *row)
{
    if (!row->has_reason)
        return states[slurm_state_of(row)].reason;
    switch (row->reason) {
    case WAFER__JOB__REASON__HeldUser: return "JobHeldUser";
    case WAFER__JOB__REASON__HeldAdmin: return "JobHeldAdmin";
    case WAFER__JOB__REASON__QueueStopped: return "PartitionDown";
    case WAFER__JOB__REASON__ArrayLimit: return "JobArrayTaskLimit";
    default: break; /* Slurm has the same word, or none */
    }
    const ProtobufCEnumValue *value =
        protobuf_c_enum_descriptor_get_value(&wafer__job__reason__descriptor, (int)row->reason);
    return value ? value->name : "None";
}

const char *slurm_qos_of(const Wafer__JobRow *row)
{
    return row->qos ?: "normal";
}

unsigned slurm_priority_of(const Wafer__JobRow *row)
{
    enum { CLASSES = 4 };
    unsigned class = (row->has_priority ? row->priority : PRIORITY_DEFAULT) / 100;

    return row->state == WAFER__JOB__STATE__HELD || class >= CLASSES ? 0 : CLASSES - class;
}
