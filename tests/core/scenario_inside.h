/* scenario_inside — what the parts of scenario.h share. Private to these files.
 *
 * Each part has a table of verbs. What a verb does reads the words of its line, fills `input`, and
 * takes a step. */
#ifndef WAFERD_TESTS_CORE_SCENARIO_INSIDE_H
#define WAFERD_TESTS_CORE_SCENARIO_INSIDE_H

#include "base/buffer.h"
#include "holders.h"
#include "model/message.h"
#include "scenario.h"

#define WORDS 48

/* What the files of the site say: from then on, also after a restart. */
struct scenario_site {
    int64_t price_micro;
    struct core_webhook webhooks[3];
    struct schedule_rules schedule;
    struct preempt_rules preempt;
    struct quota_rule quota_items[8];
    struct quota_rules quotas;
    Wafer__Scheduling policy;      /* of the verbs `rule` and `qos`, which replace `quotas` */
    struct quota_rule *policy_rules; /* its rules */
    int64_t prices[RESOURCES];     /* of the real pool `gpu`, if one of them is set */
    struct recovery_rules recovery;
    uint32_t spares;                       /* of the first pool */
    size_t pool_count;                     /* 1: it has no gpu */
    uint32_t gpus[2];                      /* of a system of `wafer` and of `gpu` */
    bool is_slurm, is_native;              /* its first pool */
    bool is_real;                          /* its pools are `gpu`, of single GPUs, and `cpu` */
    bool gpu_first;                        /* of the pools, it is the first */
    int64_t lease_us, silence_us, mtbf_us; /* the last: of the first pool */
};

struct scenario {
    struct scenario_site site;
    struct core *core, *shadow;
    struct records journal; /* all since the beginning: what a restart replays */
    struct records records; /* of the step */
    struct holders holders;
    struct effects effects;
    struct buffer text;
    char *answer;
    int64_t ahead_us;                     /* cluster time less monotonic time */
    uint64_t epochs[64];                  /* `epoch=now`: of the low job numbers */
    uint64_t checkpoint;                  /* `checkpoint=now`: the last that changed */
    Wafer__ReservationState *reservation; /* whose windows the shell was asked for last, or NULL */
    uint64_t delivery;                    /* `delivery=now`: the last that was queued or failed */
    size_t replayed;                      /* how much of the journal the last restart found */
    /* of the line */
    char *words[WORDS];
    bool used[WORDS];
    size_t count;
    bool in_full; /* replies, with each value */
    struct input input;
};

struct scenario_verb {
    const char *verb; /* NULL: the table ends */
    void (*with_verb)(struct scenario *scenario, const char *verb);
    void (*with_type)(struct scenario *scenario, enum input_type type);
    void (*alone)(struct scenario *scenario);
    enum input_type type;
};

extern const struct scenario_verb scenario_requests[], scenario_agents[], scenario_rules[];

/* What the line says of `key`; borrowed from it. */
const char *word(struct scenario *scenario, const char *key, const char *otherwise);
uint64_t value(struct scenario *scenario, const char *key, uint64_t otherwise);
/* The place in `names` of what it says; one that is not there fails the test. */
size_t choice(struct scenario *scenario, const char *key, const char *const *names, size_t count,
              size_t otherwise);
int64_t parse_time(const char *text);

/* What history knows of a job: the newest of each in the journal. */
struct history {
    struct facts facts;
    Wafer__JobState *state;
    Wafer__CheckpointState *checkpoints[64];
    struct fact_outcome after[64];
};

/* `facts.state` is NULL unless the job has ended. */
void history_recall(const struct scenario *scenario, uint64_t id, struct history *ret);
void history_donep(struct history *history);

struct quota_rules scenario_rules_of(const struct scenario_site *site);
void scenario_set_policy(const struct scenario_site *site, struct core *core);
void scenario_clear_policy(struct scenario_site *site);
/* The core has charged what the records say. */
void scenario_check_usage(struct scenario *scenario);

/* Hand `input` to the core, and write down all that follows. Each word must have been read. */
void step(struct scenario *scenario);

#endif
