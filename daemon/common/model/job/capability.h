/* capability — features that a job may need and that an agent may lack.
 *
 * An agent lacks a capability because it is of an older release, or because its host does not
 * support it. Sets of capabilities are masks of CAPABILITY_BIT(). Only names go on the wire. */
#ifndef WAFERD_MODEL_JOB_CAPABILITY_H
#define WAFERD_MODEL_JOB_CAPABILITY_H

#include <stdbool.h>
#include <stdint.h>

#include "agent.pb-c.h"

enum capability {
    CAPABILITY_PROGRAMS,
    CAPABILITY_ENCRYPTION,
    CAPABILITY_MODEL_SHAPES,
    CAPABILITY_TRAINING_METHODS,
    CAPABILITY_NAMED_METRIC,
    CAPABILITY_CHECKPOINT_PIECES,
    CAPABILITY_PLAIN_ENVIRONMENT,
    CAPABILITY_TASKS,
    CAPABILITY_SERVING,
    CAPABILITY_RESOURCE_REQUESTS,
    CAPABILITY_CODE_FILES,
    CAPABILITY_CONFINEMENT,
    CAPABILITY_NETWORK_FILTER,
    CAPABILITY_JOB_LIMITS,
    CAPABILITY_CONTINUE,
    CAPABILITY_OWNER_EXCLUSION,
    CAPABILITY_SAVES,
    CAPABILITY_SIGNALS,
    CAPABILITY_GPU_FRACTIONS,
    CAPABILITY_SAME_PATHS,
    CAPABILITY_BATCH_INPUT,
    CAPABILITY_IN_PLACE,
    CAPABILITY_FRAMEWORKS,
    CAPABILITY_BASE_MODEL,
    CAPABILITY_SNAPSHOT_PATHS,
    CAPABILITY_CONFINED_SERVING,
    CAPABILITY_IMAGES,
    CAPABILITY_PATH_CHECKS,
    CAPABILITY_ADAPTERS, /* and the other keys of older_spec.h */
    CAPABILITY_LOOPS,    /* the adapter pytorch, and checkpoint.max_interval */
    CAPABILITY_ENTRYPOINTS,
    CAPABILITY_LOOP_SAVES_2,
    CAPABILITY_WAIT_BACKGROUND,
    CAPABILITY_IDLE_GPUS,
    CAPABILITY_CHOSEN_SAVES,
    CAPABILITY_COUNT,
};
_Static_assert(CAPABILITY_COUNT < 64, "a set of capabilities has 64 bits");

#define CAPABILITY_BIT(capability) (UINT64_C(1) << (capability))
#define CAPABILITIES_ALL           (CAPABILITY_BIT(CAPABILITY_COUNT) - 1)

/* Every agent has CAPABILITY_SAME_PATHS, unless the controller adds this name to its list. */
#define LACKS_SAME_PATHS "no-same-paths"

/* These depend on the host. Only a confined job needs any of them. */
#define CAPABILITIES_OF_HOSTS                                                                      \
    (CAPABILITY_BIT(CAPABILITY_CONFINEMENT) | CAPABILITY_BIT(CAPABILITY_NETWORK_FILTER) |          \
     CAPABILITY_BIT(CAPABILITY_JOB_LIMITS) | CAPABILITY_BIT(CAPABILITY_OWNER_EXCLUSION))

/* The facts that decide what a job needs. */
struct capability_job {
    const Wafer__JobSpec *spec;
    Wafer__Label__Level level;
    bool is_replica;                       /* of a service */
    const Wafer__Confinement *confinement; /* or NULL */
    bool may_span_hosts;
    const Wafer__ResumeState *resume; /* of the checkpoint that it starts from, or NULL */
    bool needs_in_place;              /* it must start from a checkpoint in place */
    bool needs_initial;               /* it has no save, and must get StartJob.initial */
    bool has_chosen_saves;            /* it must get StartJob.chosen_saves */
};

const char *capability_name(enum capability capability);
/* The capabilities in `among` that the job needs. */
uint64_t capabilities_needed(const struct capability_job *job, uint64_t among);
/* "programs, encryption". The caller frees it. */
char *capabilities_text(uint64_t set);

/* What an agent of this release announces. The caller frees it. */
Wafer__Capabilities *capabilities_announce(uint64_t unsupported);
/* The same for an older agent, which announces nothing, from its minor protocol version. */
Wafer__Capabilities *capabilities_of_protocol(uint32_t minor);
/* The capabilities that are not announced. NULL lacks none. */
uint64_t capabilities_missing(const Wafer__Capabilities *announced);

#endif
