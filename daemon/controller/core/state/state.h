/* state — what the core holds: jobs, checkpoints, systems, hosts. Private to
 * daemon/controller/core.
 *
 * Invariants
 *   - the durable part of an object is the message in its `state`; only changes.c changes it
 *   - `hash` of an object is the BLAKE2b of its packed state; core->hash is the sum of all
 *   - a job's `state.systems` is the only truth about who holds a system; system->job follows it,
 *     and is one of several on a shared GPU (placement/sharing.h); a job whose program has
 *     finished may have given them up (attempt/storing.h)
 *   - a PENDING job of a pool that the site has waits with the pool's scheduler or is parked, in
 *     exactly one list; any other does neither
 *   - a job is counted by the quotas of its user, its project and its queue
 *   - the scheduler of a pool has a domain for each host, and knows of every job that holds systems
 *   - what is marked live is neither journaled nor hashed
 */
#ifndef WAFERD_CORE_STATE_H
#define WAFERD_CORE_STATE_H

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/digest.h"
#include "base/duration.h"
#include "base/ids.h"
#include "base/list.h"
#include "base/timers.h"
#include "core/cluster/groups.h"
#include "core/core.h"
#include "core/governance/governance.h"
#include "core/pilot/pilots.h"
#include "core/placement/preemption.h"
#include "core/placement/sharing.h"
#include "core/placement/turns.h"
#include "core/serving/services.h"
#include "core/usage/demand.h"
#include "core/usage/meters.h"
#include "core/usage/qos.h"
#include "core/usage/quotas.h"
#include "model/job/job.h"
#include "model/limits.h"
#include "model/message.h"
#include "model/view.h"
#include "scheduler/lanes.h"
#include "scheduler/scheduler.h"
#include "scheduler/score.h"

#define JOB_PRIORITIES 400 /* 0..399, lower runs first */
#define WEIGHT_ONE     INT64_C(1000000) /* one whole system, in millionths */

/* Fields of proto2 messages that may be absent come with a flag. */
#define KEY_KEPT_US  (24 * HOUR_US) /* after its job ended, or was changed, at least: ... */
#define KEY_GRAIN_US HOUR_US        /* ... many are forgotten at once, by one record */

/* Packed, so that a job can use the rest of the last word. */
struct __attribute__((packed, aligned(4))) hash {
    uint64_t words[4];
    uint32_t stale; /* place in hashes->stale, from 1; 0: the words are those of the object */
};

/* Of hash.c. */
struct stale {
    struct hash *slot;
    const ProtobufCMessage *object;
};
struct hashes {
    uint64_t sum[4];
    struct stale *stale;
    size_t stale_count, stale_capacity;
    struct buffer packed; /* the object that was hashed last */
};

/* How fast a job runs in one pool; see fallback/pace.h. */
struct pace {
    uint32_t systems;
    uint64_t total_steps;
    double step_s, startup_s;
};

/* A spec, shared by all jobs that were submitted with the same bytes. */
struct spec {
    struct digest digest;
    struct spec *next; /* of the same slot of core->specs */
    unsigned references;
    uint8_t *packed;
    size_t length;
    bool is_owned;           /* live: by whose job had it first, ... */
    uid_t owner;             /* ... in core->spec_bytes */
    Wafer__JobSpec *message; /* terms borrow its strings; NULL when the bytes are no spec */
    struct job_terms terms;
    struct spec *moved; /* with its size in the fallback pool, if it has one; not interned */
    bool checked; /* live: by the schema, as this version has it; one that was replayed is not */
    bool fit_is_known; /* live: admission has checked whether the model fits its pools */
    char *fit_warning; /* the result, or NULL */
    struct pace paces[2]; /* live: of its workload in the fallback pool, and at home */
    struct known_demand demand; /* live */
    /* live, of named.c: what there is of those it names, as it was among so many systems */
    const struct system **named;
    size_t named_count, named_among;
};

/* The elements of one array that are in memory. */
struct array {
    uint64_t id;               /* of element 0 */
    unsigned running, waiting; /* the latter: those that are admitted */
    struct list elements;      /* job->array_link */
    struct list parked;        /* job->parked_link, by id: as many as may run do, or wait */
    struct list open_link;     /* core->open_arrays: there may be room again */
    struct ration *ration;     /* while starts are foretold: rations.h */
    uint32_t failures;         /* counted only with max_fails or mail: job/array_limit.h */
    bool has_started;          /* likewise, only if it sends mail as a whole */
    uint32_t events;           /* likewise: a bit for each Record.array_event */
    uint32_t retrying;         /* tasks that wait after a failed attempt */
    Wafer__Inputs *inputs;     /* of the first task that has reported some: attempt/inputs.h */
};

/* That of an admitted job with one quota. */
struct quota_seat {
    struct list link; /* quota->waiting */
    struct job *job;
};

/* What one scope uses of one limit; see usage/quota_owners.h. Amounts are those of the limit. */
struct quota {
    struct quota_scope scope;
    const struct limit *limit;
    struct quota *next;     /* of the same owner */
    int64_t running;        /* jobs that hold systems */
    int64_t used;           /* by the jobs that the measure counts; 0 if the limit is metered */
    int64_t used_by_running;
    int64_t stopping;       /* the part of `used` that stopping jobs hold */
    int64_t admitted;       /* what those of `waiting` need that are not barred ... */
    int64_t barred;         /* ... and those that are */
    int64_t moving;         /* what the claims of second places will add to `used` */
    struct list waiting;    /* quota_seat->link, as they are considered */
    struct list parked;     /* job->parked_link, likewise */
    struct list *seated;    /* of `waiting`, where the last one came to be; or the list itself */
    struct list *shelved;   /* the same of `parked` */
    int64_t narrowest;      /* none of them needs less */
    struct list open_link;  /* core->open_quotas: there may be room again, or too little */
    struct list meter_link; /* core->meters, if the limit is metered */
    struct meter meter;
    __int128 rate;             /* what the running jobs add to the meter in an hour */
    struct ration *rations[2]; /* as that of an array; the second for those whom windows bar */
};

/* What running jobs may use at once. No job needs any of a metered limit. */
static inline int64_t quota_capacity(const struct quota *quota)
{
    return limit_is_metered(quota->limit) ? 0 : quota->limit->most;
}

static inline bool quota_lacks_budget(const struct quota *quota)
{
    return quota->meter.is_spent && quota->limit->resource == RESOURCE_COST;
}

/* A user or project that has jobs, or a queue. */
struct quota_owner {
    enum quota_kind kind;
    uid_t uid;                /* QUOTA_USER */
    char *name;               /* QUOTA_PROJECT; of a queue: borrowed */
    struct quota_owner *next; /* of a project with the same hash */
    struct list accounts;     /* owner_link->link, of those with jobs */
    struct quota *quotas;
};

struct owner_link {
    struct list link;
    struct quota_owner *owner; /* NULL: the account has no project, no pool or no jobs */
    struct account *account;
};

/* The jobs of one account with the same priority and QOS. Both lists end with NULL. */
struct quota_class {
    struct job_class class;
    const struct pool *pool; /* NULL: the site no longer has it */
    int64_t factor_micro;    /* of the QOS */
    int64_t grace_max_us;
    bool limits_time;          /* some limit depends on a job's time limit */
    uint64_t pending, running; /* jobs that wait or are held; jobs that hold systems */
    struct quota **all;
    struct quota **limiting; /* those that can keep a job from starting */
    size_t count, limiting_count;
};

/* Whose a timer of core->timers is: its `order`. */
enum timer_owner { TIMER_JOB, TIMER_KEY, TIMER_CHECKPOINT, TIMER_RESERVED, TIMER_SYSTEM };

struct checkpoint {
    Wafer__CheckpointState state;
    struct hash hash;
    struct job *job;  /* NULL: it is history */
    struct list link; /* job->checkpoints, by step, then epoch */
    /* live */
    struct timer timer; /* while COMMITTED: when it is read back again */
    unsigned failures;  /* it could not be committed, or read, for a cause that may pass */
};

/* The usage at one priority and QOS; see accounts.h. */
struct day_part {
    unsigned level;
    char *qos; /* NULL: normal */
    int64_t use[RESOURCES];
};

struct account_day {
    int64_t day;
    int64_t use[RESOURCES]; /* as MEASURE_USED counts it */
    struct day_part *parts; /* by level, then QOS */
    size_t part_count;
    uint32_t failures;
    struct hash hash;
};

/* The usage of the days before `today`, decayed to the start of that day. A cache of shares.c. */
struct past_usage {
    int64_t today, half_life_us; /* the latter is 0 if the cache is outdated */
    int64_t usage_us;
};

/* Of a project and a user in a pool: accounts.h. */
struct account {
    char *project, *pool;
    uint64_t project_hash;
    uid_t uid;
    struct account *next;     /* of the same slot of core->accounts */
    struct account_day *days; /* rising */
    size_t day_count, day_capacity;
    struct past_usage past;
    /* live, or following from jobs */
    size_t jobs;
    uint64_t systems;
    struct owner_link owners[QUOTA_KINDS];
    struct quota_class *classes;
    size_t class_count;
    int64_t share, of_project, of_user; /* when scores were last computed; in millionths */
    struct list holders;                /* job->parked_link, of those that have systems */
};

/* Of state.after: tells the job when the other has started or ended. */
struct dependency {
    struct list link; /* dependents->waiting, as long as it is open */
    struct job *job;
};

/* A job, or an element of an array, has started or ended, and others wait for that. */
struct news {
    uint64_t slot; /* of core->dependents */
    int outcome;   /* of dependencies.c */
    struct last_directory directory;
};

/* Why a job waits: derived from the state whenever somebody asks. */
struct wait {
    Wafer__Job__Reason reason;
    int64_t since_us;
    uint64_t blocker_job; /* 0: none */
    char *detail;
    Wafer__Job__Need needs; /* 0: no person is needed */
    bool is_after_failure;  /* Waferd has held the job after a failure or a wrong start */
    bool is_brief; /* set by the caller: nobody asks for the blocker, which takes a search */
};

/* For fallback/recall.c. */
struct recall {
    int64_t due_us;      /* since when its return has been due; 0: it is not */
    uint64_t saved_step; /* at the last review, ... */
    bool has_new_save;   /* ... and whether that was later than at the review before */
    bool is_reviewed, has_place, has_warned;
};

struct progress {                 /* live */
    struct list interrupted_link; /* core->interrupted, while spares are for it */
    struct list storing_link;     /* core->storing; this and the next are for attempt/storing.c */
    uint64_t output_key;
    Wafer__Job__LastBackup last_backup; /* as in Progress; 0: none */
    struct job *job;
    unsigned unsettled; /* checkpoints that are WRITING, WRITTEN, COMMITTED or DELETING */
    uint16_t in_group;  /* of its systems, while those of a group are counted; else 0 */
    uint64_t listed;    /* the last report that listed it, as core->report_count counts them */
    uint32_t slow_left; /* the last system that it left for being slow; 0: none */
    uint64_t growth_warned_epoch; /* the latest in which attempt/growth.c has warned its owner */
    bool save_failed;   /* the newest checkpoint could not be written, and that was told */
    bool pulls_image;
    bool has_left_queue; /* Slurm may have started the attempt: core/slurm/withdrawal.h */
    int64_t stalled_us; /* no step of the attempt has ended since then; 0: they do */
    Wafer__Job__Phase phase;
    uint64_t step;
    uint64_t total_steps; /* as a program reports it; 0: unknown */
    uint64_t room_bytes, room_device; /* as in Progress */
    bool may_skip, needs_vault;       /* by the last CheckpointReport; neither before the first */
    uint64_t skipped_checkpoint;      /* the last that was refused for a storage limit */
    int64_t reclaimed_bytes;          /* not 0 if its newest checkpoint was deleted to free space */
    bool restart_warned;  /* the program ignored its checkpoint, and that was recorded */
    int64_t missing_us;   /* since when its projection has missed; 0: it does not */
    struct recall recall;
    uint64_t start_step;  /* as in Progress, if it has_start_step */
    bool has_start_step;
    bool guesses_steps;   /* as in Progress */
    bool cannot_save;     /* as in Progress */
    bool has_successor;   /* as in Progress */
    struct {
        uint8_t outcome, reason, unsaved; /* as in RestartForecast; 0: none */
        bool has_retries_failure, retries_failure, several_saves;
        uint64_t step;
    } after_crash;
    Wafer__ProgramExit__Basis basis; /* as in Progress; 0: none */
    int64_t loss_micro, samples_per_s_micro, eta_us;
    int64_t eta_since_us;                 /* when eta_us last changed */
    double exact_loss;                    /* 0: only loss_micro is known */
    uint64_t late_storing, late_finished; /* masks of the hosts of a lost attempt; see late.h */
    int64_t storing_until_us;             /* the job waits for them until then */
    bool has_loss, has_rate, has_eta, has_times, has_cadence;
    Wafer__PhaseTimes times; /* of the attempt */
    Wafer__CadenceReport cadence;
    Wafer__ResourceUse use; /* of the attempt, on its first host */
    Wafer__Metrics *metrics; /* owned; NULL: the program has reported none */
};

struct job {
    Wafer__JobState state; /* strings and arrays are owned; spec_digest points into `spec` */
    struct hash hash;
    uint16_t class_index; /* in account->classes: job_quotas() */
    bool admitted : 1;         /* by its quotas */
    bool is_barred : 1;        /* by windows, whatever is free: its quotas have room for others */
    bool lends : 1;            /* a later job borrowed its share of a quota: quotas.h */
    bool is_victim : 1;        /* while preemption looks for some */
    bool has_claim : 1;        /* to systems: claims.h */
    bool is_changed : 1;       /* it is among core->changed */
    bool hears : 1;            /* of what it waits for, as soon as all who do are known */
    bool is_choosy : 1;        /* it waits, and not for any systems: named.h */
    bool was_member : 1; /* live: see membership_is_lost() */
    bool was_reader : 1; /* live: see reading_is_lost() */
    bool awaits_lookup : 1; /* live: see lost_access.h */
    bool is_second_place : 1; /* it is a copy of a job: fallback/second_place.h */
    bool unsure : 1; /* in a replay: a record of it could not be read, and it is not isolated yet */
    struct spec *spec;
    struct array *array;     /* NULL: no element of one */
    struct list array_link;  /* array->elements */
    struct list checkpoints; /* checkpoint->link */
    struct account *account;
    struct schedule_entry entry;
    /* pool->parked, pool->dormant, pool->stranded, array->parked or quota->parked; account->holders
     */
    struct list parked_link;
    struct quota_seat *seats; /* one for each limiting quota, while it is admitted */
    struct timer timer;
    struct progress *progress; /* live; NULL before its first attempt: job_progress() */
};
/* A hundred thousand of them wait, and allocators have no size between this and 896 bytes. */
_Static_assert(sizeof(struct job) <= 768, "a job that waits takes 128 bytes more");

/* Valid until the job's account gets another class. */
static inline struct quota_class *job_quotas(const struct job *job)
{
    return &job->account->classes[job->class_index];
}

static inline uint32_t job_priority(const struct job *job)
{
    return job->state.job_class ? job->state.job_class->priority : job->spec->terms.priority;
}

/* NULL if no record has given the job a QOS; see job_class(). */
static inline const char *job_stored_qos(const struct job *job)
{
    return job->state.job_class ? job->state.job_class->qos : NULL;
}

#define quotas_foreach(list, each)                                                                 \
    for (struct quota *const *each##_at = (list), *each; (each = *each##_at); each##_at++)
#define job_foreach_quota(job, each)          quotas_foreach (job_quotas(job)->all, each)
#define job_foreach_limiting_quota(job, each) quotas_foreach (job_quotas(job)->limiting, each)

/* Records of an unsure job that could not be read. */
struct lost {
    uint64_t *sequences;
    size_t count, capacity;
};

/* What the controller knows of a system that is one GPU. It is live, and starts as zero. */
struct system_gpu {
    /* from the agent's latest report */
    uint64_t model_key;
    int64_t memory_bytes, room_micro;
    uint32_t outside_use;
    bool has_display;
    /* for sharing.c */
    bool was_shared;  /* since it was last empty */
    bool checks_room; /* the agent refused a sharer, so `room_micro` limits the next */
    bool is_closed;   /* a sharer ran out of memory, and no other has left since */
    uint64_t crowded_array; /* it holds at most `crowded_count` sharers if these tasks join */
    size_t crowded_count;
};

struct system {
    Wafer__SystemState state;
    struct hash hash;
    struct pool *pool;  /* NULL: of a pool that the site no longer has */
    struct host *host;  /* its scheduling domain: its fabric, or else `agent` */
    struct host *agent; /* the host that runs it */
    struct group *group;
    struct job *job; /* follows job->state.systems */
    struct job *sharers[LIMIT_SHARERS]; /* by id; `job` is one of them, if there are any */
    size_t sharer_count;
    struct job *storing; /* it ran here, and its last backup goes on: attempt/storing.h */
    struct list host_link, agent_link, group_link;
    struct timer timer; /* the end of its quarantine, or of the wait for it */
    /* live */
    unsigned quick_failures; /* in a row; these five are for suspects.h */
    unsigned sole_failures;  /* those of them whose job had no other system */
    uint64_t failed_job, success_key;
    int64_t success_us;
    Wafer__AttemptEnd *member_end; /* of its host, while the job runs on other hosts: gang.h */
    unsigned idle_rules;           /* the rules of usage/idle_gpus.h that the job meets here */
    int64_t idle_reported_us;      /* when the host sent the report for `idle_rules` */
    uint64_t listed;               /* the last registration that listed it */
    bool is_gone;                  /* that of its host did not: another may have it */
    size_t lane;                   /* of the lanes that were filled last */
    size_t named;                  /* by jobs that wait */
    size_t avoided;                /* likewise */
    struct claim *claim;           /* kept for that job, whoever still has it */
    /* It has just failed, and may soon be back: planned with as if a job held it until then. */
    struct schedule_entry away;
    bool is_spare; /* it is idle, and kept back: spares.c */
    struct system_gpu gpu;
};

/* Systems of one host that are kept for a job until it can start there. */
struct claim {
    struct job *job;
    struct host *host;
    struct system **systems;
    uint32_t count;
    uint32_t in_group; /* as that of a job */
    int64_t spare_micro; /* of its GPU, during one search: sharing_awaits_claim() */
    struct list link;  /* core->claims, in the order in which they were laid */
};

struct host {
    size_t index; /* in core->hosts: its domain in every pool */
    Wafer__HostState state;
    struct hash hash;
    struct list systems;   /* of its scheduling domain, by number */
    struct list hosted;    /* that its agent runs, by number: the same, except in a fabric */
    struct group *groups;  /* as state.groups numbers them; the first is of those in none */
    size_t unchecked;      /* of them */
    struct supply *supply; /* of each pool; follows the systems */
    /* live */
    uint64_t link; /* 0: not connected */
    int64_t contact_mono_us;
    bool silent;    /* nothing has come for some seconds: whoever runs there may live on, ... */
    bool lost;      /* ... until the lease has ended, and this was acted on */
    bool checks;    /* it answers CheckSystem */
    bool is_denied; /* it has systems that are another host's */
    bool unheard;   /* since this start: nobody knows how long it lived */
    double speed;
    uint64_t lacks;                       /* capabilities that its agent did not announce */
    char version[16];                     /* of its agent; empty if unknown */
    char hostname[65];                    /* of its machine, as jobs see it; likewise */
    char *keeps_nodes; /* as last reported; see Job.keeps_nodes */
    char *backend_status, *backend_error, *needs_controller; /* as last reported, like the next two */
    uint64_t submitted_job;
    bool awaits_login;
    bool withdrawal_awaits_contact, leaves_limit; /* see SlotQueue */
    char *refusal;                        /* of the last agent, until one registers; or NULL */
    Wafer__HostHealth *health;            /* likewise; NULL: not known */
    int64_t quiet_until_us; /* monotonic: until then, refused agents are not recorded */
};

struct forecast;
struct lane_windows;
struct traced;
struct waiters;

struct pool {
    struct core *core; /* for the scheduler's questions */
    char *name, *platform, *currency;
    int64_t price_micro, mtbf_us;
    int64_t prices[RESOURCES];     /* of an hour; see demand.h */
    struct host_size largest_host; /* live */
    Wafer__Platform *figures;              /* NULL: nothing is estimated */
    int64_t between_failures_us, rated_us; /* live: of one system, as of then */
    int64_t checkpoint_bytes;              /* live: of the last that was written; 0: not known */
    int64_t start_us; /* live: until the first step of the last attempt; 0: not known */
    unsigned classes; /* bits of Label.Level; 0: whatever */
    bool stopped;     /* durable, in core->queues */
    char *account, *qos; /* that a Slurm pool sets, or NULL */
    bool is_slurm, is_native;
    bool has_own_queue;  /* a granted job still waits, in the queue of another scheduler */
    bool is_unreachable; /* live: that scheduler does not answer */
    bool sets_lost_contact, programs_continue; /* slurm.on_lost_contact */
    bool is_cpu;   /* each system is one CPU */
    uint32_t gpus; /* of one system; 0: as its platform says */
    uint32_t *users; /* NULL: all */
    size_t user_count;
    bool is_hardware;
    bool on_request;
    uint64_t returning; /* live: the last job that stopped for DEADLINE or BUDGET to move here */
    struct scheduler *scheduler;
    struct list parked;   /* job->parked_link, by id: something of their own keeps them */
    struct list *shelved; /* of these, where the last one came to be; or the list itself */
    struct list dormant;  /* job->parked_link: until a time comes, or another job is done */
    struct list stranded; /* job->parked_link: schedule_is_stranded() */
    size_t queued;        /* PENDING: that the scheduler knows of, or parked */
    size_t systems;       /* known, whatever their state */
    size_t grouped;       /* of these: in groups */
    size_t counted;       /* on hosts that count CPUs and memory: capacity.h */
    size_t shared;        /* held by jobs with a fraction: sharing.h */
    struct turn turn;
    uint32_t spares_wanted, spares;
    /* As of this record and time: a list asks for each of its jobs. */
    struct supply widest; /* of one host; `free` is not kept: it follows connections too */
    uint64_t widest_sequence;
    int64_t widest_us;
    struct quota_owner owner;
    struct supply reviewed;  /* `widest` when all its jobs were last looked at ... */
    size_t reviewed_systems; /* ... and `systems` */
    bool reviewed_stopped;   /* ... and `stopped` */
    bool review_wanted;
    bool has_missed_system;   /* a failed system is no longer expected; its jobs need a review */
    uint32_t resting_systems; /* the most that a resting job needs here; see fallback/fallback.h */
    struct borrowing {                 /* of quota, where overtaking.c rations it */
        int64_t resume_us;             /* the end of the last pause */
        unsigned starts;               /* since that pause began */
        bool is_wanted;                /* a pass has come during it */
    } borrowing;
    int64_t unpark_us;                 /* no obstacle of a parked job ends before then */
    uint64_t lacks;                    /* live: capabilities that some agent here lacks */
    size_t named;                      /* jobs that wait and name systems, or avoid some */
    bool is_reserved;                  /* some reservation is of it */
    int64_t turn_us;                   /* then windows may bar others than now */
    bool is_laned;                     /* for that, or for its groups: places.h */
    struct lane_windows *lane_windows; /* of reserved.c: as long as no reservation changes */
    size_t lane_windows_count, lane_windows_capacity;
    struct lanes lanes; /* as of this record and time: places.h */
    uint64_t lanes_sequence;
    int64_t lanes_us;
};

/* Systems that are kept back at times: reserved.c. */
struct reserved {
    Wafer__ReservationState *state;
    uint8_t number; /* live: its place in core->reserved, from 1; lanes know it by that */
    struct hash hash;
    struct timer timer; /* when its windows are to be renewed, or the last is over */
    uint32_t left;      /* live: the most systems of its pool that one host has beside its own */
};

struct queue_state {
    Wafer__QueueState state;
    struct hash hash;
};

/* Every job that waits has one: no more than it must hold. */
struct key {
    uint64_t hash, job, body_hash;
    int64_t expires_us; /* 0: it made its job, which has not ended */
    struct timer timer;
};

/* A notification that its webhook has not acknowledged. */
struct delivery {
    Wafer__DeliveryState state;
    struct hash hash;
    /* live */
    struct list owed_link; /* core->owed */
    struct timer timer;    /* of monotonic time: the next try */
};

/* A client waits for a verdict; live. */
struct verification {
    struct list link;
    Wafer__CheckpointState *state; /* follows the records of the checkpoint */
    uint64_t client, request;
    struct credential credential;
    uid_t uid;
};

/* A quota that is not within its limits. */
struct quota_level {
    Wafer__QuotaState state;
    struct hash hash;
};

struct core {
    struct core_config config;
    struct access *access;
    struct governance governance;
    struct pilots pilots;
    struct services services;
    bool has_resting_fallbacks; /* see fallback/fallback.h */
    struct waiters *waiters;    /* live: see fallback/waiters.h */
    struct preempt_rules preempt;
    struct qos_names qos;
    struct recovery_rules recovery;
    Wafer__Fallback *fallback; /* fallback.yaml, or NULL */
    struct score_rules score;
    struct score_share *shares;
    size_t share_count;
    struct quota_policy quota_policy;
    struct quota_policy overrides; /* the plain rules that `wafer quota set` has changed */
    uint64_t quota_serial;
    struct pool *pools;
    size_t pool_count;

    /* durable */
    uint64_t sequence, term;
    uint64_t next_job, next_checkpoint;
    uint32_t next_system;
    struct ids jobs;
    struct name_index *names, *given_names; /* of job/job_names.h */
    struct map checkpoints, systems, keys, specs, deliveries;
    struct map accounts; /* of accounts.c */
    struct map tokens;   /* of tokens.c */
    struct host **hosts;
    size_t host_count, host_capacity;
    struct queue_state *queues;
    size_t queue_count, queue_capacity;
    struct quota_level *levels;
    size_t level_count, level_capacity;
    struct reserved *reserved[LIMIT_RESERVATIONS]; /* NULL: there is none in this place */
    Wafer__ClockState *clock;
    struct hash clock_hash;
    Wafer__SettingsState *settings; /* that the journal knows of; or NULL */
    struct hash settings_hash;
    struct hashes *hashes;   /* of all objects */
    uint8_t loaded_hash[32]; /* of the snapshot header, until core_load_end() */

    /* live */
    struct core_counters counters;
    struct spec *recent_spec; /* of `specs`: the last that a job came with; or NULL */
    struct map spec_bytes;    /* size_t, by user: of the `specs` that he owns */
    struct map arrays, links; /* links: number -> host */
    struct map lost;          /* id of an unsure job -> struct lost */
    struct map advances;      /* id of a job -> struct advance; see core/slurm/advance.h */
    struct map dependents;    /* of dependencies.c, as the next */
    struct map dependencies;  /* id of a job -> of each in its state.after */
    struct news *news;        /* of this step, for them */
    size_t news_count, news_capacity;
    uint64_t *followers; /* of fallback/chain.c */
    size_t follower_count, follower_capacity;
    struct start_failure *start_failures; /* of start_failures.c */
    size_t start_failure_count;
    struct list open_arrays;   /* array->open_link */
    bool has_failed_array;     /* an array may have reached its max_fails */
    struct map owners[QUOTA_QUEUE]; /* of users by uid, and of projects by the hash of the name */
    struct list meters;        /* quota->meter_link */
    struct core_storage *storage;
    size_t storage_count;
    struct shortage {    /* live */
        bool has_holder; /* the vault is nearly full, and `uid` holds the most */
        uid_t uid;
        bool is_full; /* see core_set_vault_full() */
        bool is_settled;      /* it has been called */
        uint64_t freed_count; /* of the backups that a personal vault has deleted */
        bool was_refused;    /* see core_take_refusal() */
        int64_t limit_bytes; /* see core_halve_storage_limit(); 0: the policy's applies */
    } shortage;
    int64_t meters_due_us;
    struct list open_quotas;    /* quota->open_link */
    struct list claims;         /* claim->link */
    struct list interrupted;    /* progress->interrupted_link */
    struct list storing;        /* progress->storing_link */
    struct map system_names;    /* hash of its name -> the first such system */
    uint64_t report_count;      /* of reports of all hosts */
    struct map origins;         /* number of a checkpoint -> how many jobs hold it as an origin */
    struct map delivery_counts; /* by backlog: how many of `deliveries` */
    struct map mail_windows;    /* for the limit per hour; not durable */
    struct timers timers;       /* cluster time */
    struct timers retries;      /* monotonic time: of deliveries */
    struct list owed;           /* deliveries that leave at the end of the step */
    bool watched;
    uint64_t *changed; /* ids of jobs that watchers hear of at the end of the step */
    size_t changed_count, changed_capacity;
    struct list batches;       /* of batch.c: requests that are partly done */
    struct list verifications; /* that clients wait for */
    int64_t leases_end_us;     /* monotonic: then every lease of before this start has ended */
    bool journal_full;
    size_t exclusive_jobs; /* that are pending or hold systems */
    int64_t scored_us; /* when the scores of those who wait were computed */
    bool pass_wanted;  /* something changed that may let a job start */
    bool replays;      /* a trace, in the first pool */

    /* of the step that runs */
    struct rights rights;        /* of who asks */
    const struct rights *asking; /* these, or NULL: nobody does */
    struct credential credential; /* of the request that is being carried out */
    const char *asking_role;     /* which he chose; NULL: all */
    int64_t now_us, mono_us;
    struct records *records;
    struct effects *effects;
    size_t unanswered; /* the effect, from 1, that is a reply without its job yet; 0: none */
    uint32_t effect_n;

    struct forecast *forecast; /* of forecast.c: what was foretold in this step */

    struct traced *traced; /* of trace.c: the groups of a replay; or NULL */
};

/* ---- objects.c: copies, lookups ---- */

void dependencies_free(Wafer__DependencyState **states, size_t count);
void job_state_copy(Wafer__JobState *to, const Wafer__JobState *from);
void job_state_done(Wafer__JobState *state);
Wafer__CheckpointState *checkpoint_state_new(const Wafer__CheckpointState *from);
void checkpoint_state_copy(Wafer__CheckpointState *to, const Wafer__CheckpointState *from);
void checkpoint_state_done(Wafer__CheckpointState *state);
void system_state_copy(Wafer__SystemState *to, const Wafer__SystemState *from);
void system_state_done(Wafer__SystemState *state);

struct job *core_job(const struct core *core, uint64_t id);
struct checkpoint *core_checkpoint(const struct core *core, uint64_t number);
struct system *core_system(const struct core *core, uint32_t number);
struct system *core_system_named(const struct core *core, const char *name);
/* Also one that was removed: it stays as a LOST system without a pool. */
struct system *core_system_ever_named(const struct core *core, const char *name);
void core_name_system(struct core *core, struct system *system); /* a new one can be found by it */
struct host *core_host(const struct core *core, const char *name);
struct pool *core_pool(const struct core *core, const char *name);
/* NULL: nobody has stopped it yet. */
struct queue_state *core_queue(const struct core *core, const char *name);
struct key *core_key(const struct core *core, uint64_t hash);
Wafer__KeyState key_state(const struct key *key);
int64_t key_expires_us(int64_t since_us); /* which was over then */

/* The pool whose queue the job waits in; NULL when the site no longer has it. */
struct pool *job_pool(const struct core *core, const struct job *job);
const char *job_queue(const struct job *job);
bool job_is_moved(const struct job *job); /* to another pool than its job file says */
bool job_is_in_fallback(const struct job *job);
/* Its spec with the systems, GPUs and ranks that it has in the pool named `queue`. */
const struct spec *job_sized_for(const struct job *job, const char *queue);
uint32_t job_systems_in(const struct job *job, const char *queue);
/* The same for its current pool. */
const struct spec *job_sized(const struct job *job);
uint32_t job_systems_wanted(const struct job *job);
/* A copy of `spec` with its size in the fallback pool, or NULL if it has none. If that pool cannot
 * hold it evenly, `diag` says so and the copy is unchanged. */
Wafer__JobSpec *spec_moved_new(const struct core *core, const Wafer__JobSpec *spec,
                               struct diag *diag);
/* Of its time limit, before the attempt that goes on; INT64_MAX: it has no limit. */
int64_t job_limit_left_us(const struct job *job);
/* The whole time limit as quotas count it: NO_LIMIT if there is none, and 0 for a replica. */
int64_t job_quota_limit_us(const struct job *job);
/* The time of past attempts that counts towards the limit. */
int64_t job_limit_used_us(const struct job *job);
const Wafer__UsedState *job_used(const Wafer__JobState *state); /* never NULL */
/* What people call it: "13_2" of an element of an array, else "13". */
struct job_label {
    char text[40];
};
struct job_label job_label(const Wafer__JobState *state);
bool job_has_systems(const struct job *job);
/* What all systems of the running job count as in usage, in millionths of a system. */
int64_t job_weight_micro(const struct job *job);
/* The usage of the running job in `span_us`. */
int64_t job_system_us(const struct job *job, int64_t span_us);
/* The GPUs of one system; 0: it is no GPU node. */
uint32_t pool_gpus(const struct pool *pool);
int64_t job_waiting_since_us(const struct job *job);
struct lost *job_lost(const struct core *core, uint64_t id); /* NULL: nothing */
void job_lost_forget(struct core *core, uint64_t id);
const Wafer__StopState *job_stop(const struct job *job);    /* all zero unless it stops */
const Wafer__AvoidState *job_avoids(const struct job *job); /* likewise, unless one failed */
/* What was last heard of the job; all zero before its first attempt. */
const struct progress *job_progress(const struct job *job);
struct progress *job_progress_change(struct job *job);                 /* the same, to be written */
struct host *job_host(const struct core *core, const struct job *job); /* of its systems */
bool checkpoint_is_settled(const Wafer__CheckpointState *state);
/* It is in memory also when its job is history: something is still to be done to it. */
bool checkpoint_stays(const Wafer__CheckpointState *state);
/* All of the job by rising steps; the array is the caller's. */
Wafer__CheckpointState **checkpoint_states(const struct job *job, size_t *ret_count);
/* Cluster time runs so many times as fast as that of this machine. */
int64_t core_speed(const struct core *core);

/* The one with these bytes; NULL: no job has it. */
struct spec *spec_find(const struct core *core, const uint8_t *packed, size_t length);
struct spec *spec_get(const struct core *core, const struct digest *digest); /* or NULL */
struct spec *spec_intern(struct core *core, const uint8_t *packed, size_t length);
void spec_release(struct core *core, struct spec *spec);
/* It counts as the user's, if nobody had it before. */
void spec_own(struct core *core, struct spec *spec, uid_t uid);
size_t spec_bytes_of(const struct core *core, uid_t uid);

/* ---- apply.c ---- */

/* Complete `record`, a draft on the caller's stack, apply it, and hand a copy to the records of the
 * step. The draft's pointers are borrowed. */
void core_record(struct core *core, Wafer__Record *draft);

/* ---- effects.c ---- */

#define EXIT_DENIED 77

/* Begin a list of `count` items, which the caller makes, of `total` that there are. All lists of
 * view.proto have these fields. */
#define LIST_BEGIN(list, name, now_us, count, total_)                                              \
    do {                                                                                           \
        (list)->schema = text_copy(name);                                                          \
        (list)->generated_at = view_time(now_us);                                                  \
        SET(list, total, total_);                                                                  \
        SET(list, truncated, (list)->total > (count));                                             \
        (list)->n_items = count;                                                                   \
        (list)->items = memory_new((count) * sizeof(*(list)->items));                              \
    } while (0)

Wafer__Response *response_new(Wafer__Response__BodyCase body);
/* Shorten `text` to `limit` bytes, ending in "...". Errors may quote input of any length. */
void reply_cut(char *text, size_t limit);
/* Takes `message`. `event` is the sequence of the REFUSED record, or 0 if there is none. */
void effect_reply_error(struct core *core, const struct input *input, const char *code,
                        uint32_t exit, const char *field, char *message, const char *hint,
                        uint64_t event);
/* `details` may be NULL. A non-NULL element replaces the detail of that checkpoint. */
/* Returns the list, which the reply owns. */
Wafer__CheckpointList *effect_reply_checkpoints(struct core *core, const struct input *input,
                              Wafer__CheckpointState *const *states, const char *const *details,
                              size_t count);
void effect_reply(struct core *core, const struct input *input, Wafer__Response *response);
void effect_agent(struct core *core, const struct host *host, Wafer__ToAgent *message);
void effect_checkpoint(struct core *core, enum effect_type type,
                       const struct checkpoint *checkpoint);
/* The same for a checkpoint whose job is history. */
void effect_verify(struct core *core, const Wafer__CheckpointState *state);
/* The client of `input` gets the part that it asks for. */
void effect_read(struct core *core, const struct input *input, const Wafer__CheckpointState *state);
/* What was written there, unless it was committed. */
void effect_delete(struct core *core, const Wafer__CheckpointState *state);
/* Watchers hear of the job as it is at the end of the step, once. */
void effect_changed(struct core *core, struct job *job);
void effect_warn(struct core *core, const char *text); /* beside the last reply */
struct effect *effect_add(struct core *core, enum effect_type type);

/* ---- hash.c ---- */

void hash_replace(struct core *core, struct hash *slot, const ProtobufCMessage *now /* or NULL */);
/* The same for an object that stays where it is, with its slot, until that is replaced by NULL: its
 * hash is worked out once somebody asks. */
void hash_follow(struct core *core, struct hash *slot, const ProtobufCMessage *object);
/* The same for small objects that there are many of, and that hardly change: what the hash was is
 * worked out again. */
void hash_exchange(struct core *core, const ProtobufCMessage *was /* or NULL */,
                   const ProtobufCMessage *now /* or NULL */);
void hashes_free(struct hashes *hashes);

static inline bool pool_serves(const struct pool *pool, uint32_t uid)
{
    for (size_t i = 0; i < pool->user_count; i++)
        if (pool->users[i] == uid)
            return true;
    return !pool->users;
}

#endif
