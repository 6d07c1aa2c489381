/* recovery — what is done after an attempt failed, by the class of what ended it.
 *
 * Each cause is of one class, and each class has a rule. A job's own `retry` holds within the rule:
 * it may give up earlier, and wait as it likes.
 *
 * Pure.
 * Units  `_us` are microseconds of cluster time */
#ifndef WAFERD_POLICY_RECOVERY_H
#define WAFERD_POLICY_RECOVERY_H

#include <stdbool.h>
#include <stdint.h>

#include "model/job/job.h"
#include "model/save_rule.h"

enum failure_class {
    FAILURE_UNKNOWN, /* a cause of a later version */
    FAILURE_NONE,    /* nothing has failed */
    FAILURE_SYSTEM,
    FAILURE_NETWORK,
    FAILURE_STORE,
    FAILURE_PROGRAM,
    FAILURE_COMPILE,
    FAILURE_CONFIGURATION,
    FAILURE_DATA,
    FAILURE_DIVERGENCE,
    FAILURE_OPERATOR, /* people asked for it, there and then or by a limit: there is no rule */
};
#define FAILURE_CLASSES (FAILURE_OPERATOR + 1)

enum failure_class failure_class(Wafer__Cause cause);
/* Something went wrong, and nobody asked for it. */
bool cause_is_failure(Wafer__Cause cause);

enum recovery_action {
    RECOVERY_RETRY,     /* wherever there is room, rather not where it failed */
    RECOVERY_ELSEWHERE, /* not on the systems that failed under the job */
    RECOVERY_SHRINK,    /* elsewhere, and on fewer where there are not enough */
    RECOVERY_HOLD,      /* until somebody lets it go */
    RECOVERY_FAIL,      /* the job ends */
};

/* Bounds of what the job itself says. */
struct recovery_rule {
    enum recovery_action action;
    uint32_t max; /* failures in a row that are followed by another try */
    int64_t backoff_first_us, backoff_max_us;
};

/* After a start that was refused: no failure of the job, whose own `retry` has no say in it. */
struct launch_rule {
    uint32_t max;
    int64_t backoff_first_us, backoff_max_us;
};

#define QUARANTINE_LIMITS_MAX   4
#define QUARANTINE_FAILURES_MAX 16

/* Systems that fail so often are kept out for a while. */
struct quarantine_limit {
    uint32_t failures; /* 1 to QUARANTINE_FAILURES_MAX */
    int64_t within_us;
};
struct quarantine_rule {
    struct quarantine_limit limits[QUARANTINE_LIMITS_MAX]; /* any of them */
    size_t limit_count;
    int64_t first_us, max_us; /* each in a row is twice as long */
};

struct recovery_rules {
    struct recovery_rule classes[FAILURE_CLASSES];
    struct launch_rule launch;
    struct save_rule save;
    struct quarantine_rule quarantine;
    int64_t avoid_us;  /* so long a job keeps away from a system that failed under it */
    int64_t shrink_us; /* and waits for all its systems, before it goes on with fewer */
    int64_t idle_us;   /* a job is held if its GPUs stay below `idle_percent` this long; 0: never */
    uint32_t idle_percent;
};

/* What holds where a site says nothing. */
struct recovery_rules recovery_rules_default(void);

const struct recovery_rule *recovery_rule(const struct recovery_rules *rules, Wafer__Cause cause);

/* So many failures in a row are followed by another try. */
uint32_t recovery_max(const struct recovery_rule *rule, const struct job_terms *terms);
/* The wait after so many, of which `cause` is the last: it doubles each time. The first that is no
 * fault of the job has none but that of the rule: others would take the systems that it still has.
 */
int64_t recovery_wait_us(const struct recovery_rule *rule, const struct job_terms *terms,
                         Wafer__Cause cause, uint32_t failures);
/* The same before another launch; `cause` of the one that came to nothing. */
int64_t launch_wait_us(const struct launch_rule *rule, Wafer__Cause cause, uint32_t refusals);

/* How long the nth quarantine in a row is, and how long after its end another is still in a row. */
int64_t quarantine_span_us(const struct quarantine_rule *rule, uint32_t number);
int64_t quarantine_memory_us(const struct quarantine_rule *rule);

#endif
