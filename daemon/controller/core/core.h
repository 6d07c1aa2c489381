/* core — decides what happens to every job.
 *
 * Pure: inputs go in, records and effects come out. The same inputs always give the same records,
 * and the records alone restore the durable state, so a test can live through a week in a
 * millisecond.
 *
 * Durable state is changed by core_apply() alone and hashed object by object. Live state (last
 * contact, progress, why a job waits) is never journaled: it is lost at a restart and learnt again
 * from agents.
 *
 * Units      `_us` are microseconds of cluster time since 1970 UTC; `mono_us` are of this boot's
 *            monotonic clock and serve leases only; `_micro` are millionths
 * Errors     the core cannot fail: a refusal is a record and a reply, our own bug is an assert
 * Ownership  inputs are borrowed for the call; records and effects belong to the caller, who
 *            empties them with records_clear() and effects_clear()
 */
#ifndef WAFERD_CORE_CORE_H
#define WAFERD_CORE_CORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "agent.pb-c.h"
#include "api.pb-c.h"
#include "base/arena.h"
#include "base/diag.h"
#include "base/map.h"
#include "base/strings.h"
#include "core/fallback/last_directory.h"
#include "batch/successors.h"
#include "core/placement/preemption.h"
#include "core/serving/routes.h"
#include "core/usage/quotas.h"
#include "core/usage/statistics.h"
#include "model/url.h"
#include "platform.pb-c.h"
#include "policy/access.h"
#include "policy/recovery.h"
#include "record.pb-c.h"
#include "scheduler/scheduler.h"
#include "scheduler/score.h"

struct core;

struct core_pool {
    const char *name, *platform;
    int64_t price_micro; /* of one system and hour */
    const char *currency;
    unsigned classes; /* bits of Label.Level: what may run here; 0: whatever */
    int64_t mtbf_us;  /* of one system, before anything was seen of them; 0: not known */
    bool is_slurm, is_native;
    const char *account, *qos;      /* that a Slurm pool sets, or NULL */
    bool sets_lost_contact, programs_continue; /* slurm.on_lost_contact */
    uint32_t gpus;                  /* of one system; 0: as its platform says */
    const Wafer__Platform *figures; /* its platform file; NULL: nothing is estimated */
    bool is_hardware;               /* programs run on the real platform */
    bool on_request;                /* see Pool.on_request */
    uint32_t *users;                /* the only owners whose jobs run here; NULL: all */
    size_t user_count;
    bool has_prices;           /* jobs are charged by `prices`, and price_micro only estimates that */
    int64_t prices[RESOURCES]; /* of one unit and hour, with memory in GiB */
};

struct core_webhook {
    const char *name;
    bool is_mail;
    uint32_t on; /* bit 1 << event: of all jobs */
};

struct core_mail {
    const char *domain;   /* of a recipient that is only a user name */
    char *const *domains; /* that may get mail */
    size_t domain_count;
    uint32_t per_hour;
    char *own_user; /* the login name of `operator_uid`, or NULL */
};

struct core_config {
    const struct core_pool *pools; /* copied */
    size_t pool_count;             /* >= 1; the first is the default queue */
    int64_t lease_us;              /* real time: a silent link is lost after lease and margin */
    uint32_t speed;                /* of the cluster clock whenever it is not frozen */
    bool programs_continue;        /* the default of program.on_lost_contact */
    bool has_added_hosts;          /* of `wafer up --host`; that default does not apply there */
    bool is_laptop;                /* the controller's machine is likely to be suspended */
    const char *own_host;          /* has its spool on the controller's local disk; may be NULL */
    bool has_only_own_host;        /* no host can join but the controller's own */
    bool slows_for_programs;       /* the core sets the speed to 1 while a program is active */
    int64_t program_lease_us;      /* replaces a shorter lease_us on a host that runs programs */
    int64_t lease_margin_us;
    int64_t silence_us;  /* real time: nothing starts where it is silent so long; 0: until lost */
    uid_t operator_uid;  /* beside root: may act on every job, until core_set_access() */
    const char *version; /* what a client that asks is told; outlives the core */
    uint32_t protocol;
    uint32_t batch_tasks;                /* of an array that one step changes; 0: all */
    const struct core_webhook *webhooks; /* these and the next: until core_set_webhooks() */
    size_t webhook_count;
    struct schedule_rules schedule; /* of every pool, until core_set_schedule() */
    struct preempt_rules preempt;   /* likewise */
    const struct url *notify_allow; /* where else jobs may send notifications */
    size_t notify_allow_count;
    const struct core_mail *mail; /* NULL: no mail is sent; until core_set_mail() */
    const char *store_zone;  /* of the checkpoint store; NULL: there is none; "": the first zone */
    const char *mlflow_zone; /* outlives the core; NULL: the site has no MLflow server */
    bool requires_quality_target; /* to register a model */
    bool is_personal;             /* a site with single_user; its owner is `operator_uid` */
};

struct core *core_new(const struct core_config *config);
struct core *core_free(struct core *core); /* always NULL */

/* ---- inputs ---- */

enum input_type {
    INPUT_REQUEST,       /* a client asks */
    INPUT_AGENT,         /* an agent says */
    INPUT_HOST_REJECTED, /* a remote agent was not let in */
    INPUT_HOST_FENCED,   /* fence_command has succeeded */
    INPUT_LINK_CLOSED,   /* the connection to an agent ended; no failure by itself */
    INPUT_TIMER,         /* core_next() has come */
    INPUT_MANIFEST,      /* verdict of EFFECT_COMMIT_MANIFEST */
    INPUT_VERIFIED,      /* verdict of EFFECT_VERIFY */
    INPUT_DELETED,       /* verdict of EFFECT_DELETE */
    INPUT_NOTIFIED,      /* verdict of EFFECT_NOTIFY */
    INPUT_JOURNAL_FULL,  /* no room: only cancel and release are served ... */
    INPUT_JOURNAL_ROOM,  /* ... until there is again */
    INPUT_CLOCK,         /* the shell set the cluster clock */
    INPUT_UNREADABLE,    /* at start-up: a record of this job could not be read */
    INPUT_LOGIN,         /* the user database has this account */
    INPUT_POLICY_NAME,   /* ... and this uid or gid for a name in a policy file */
    INPUT_IDS_TAKEN,     /* another controller uses the next job ids on a pool's cluster */
    INPUT_ADVANCE,       /* a Slurm pool reports on the Slurm job of a pending job */
    INPUT_SUBMITTED,     /* ... and on the Slurm jobs that its script has submitted */
    INPUT_SETTINGS,      /* at start-up: what the site's files say */
    INPUT_BATCH,         /* continue a large request, while core_has_batches() */
    INPUT_TRACE,         /* a replay: what happened in the first pool */
    INPUT_CALENDAR,      /* answer to EFFECT_CALENDAR */
    INPUT_DISPOSAL,      /* a step in deleting the data of ended jobs */
    INPUT_TRACKING,      /* a step in delivering a job to MLflow */
    INPUT_TOKEN_USED,    /* a request came with a token, and core_token_use_is_due() */
    INPUT_RELOADED,      /* the shell read the site's files again; what holds now was set before */
};

/* What has become of a job that a new one is to wait for. */
struct fact_outcome {
    size_t dependency; /* which of spec.after asks */
    bool of_array;     /* for all of an array, and this is an element of it */
    bool is_other;     /* for an element that there never was, of this job's array */
    uint64_t job;
    struct object object;
    Wafer__Job__State state;
    bool started;
    int64_t started_us;
    uint64_t array_id; /* 0: it is in no array */
    uint32_t array_index;
    struct last_directory directory;
};

/* The windows of a calendar, worked out from the files of time zones. */
struct fact_calendar {
    Wafer__WindowState *windows; /* rising: those that are not over */
    size_t count;
    int64_t known_until_us; /* those that begin before; INT64_MAX: there are no others */
    const char *refusal;    /* NULL, or why they cannot be told */
    /* For a new reservation: its time zone, and those of core_reservation_zone() by slot. NULL
     * where a calendar names none. */
    struct zone *zone, **other_zones;
};

/* For requests about tokens. */
struct fact_token {
    int64_t real_us;  /* the time of day, which may differ from cluster time */
    uint64_t account; /* as in TokenState */
    const char *url;  /* of the HTTP listener, or NULL */
};

enum data_part { DATA_CHECKPOINTS = 1, DATA_LOGS = 2, DATA_ALL = 3 };

/* An ended job that can be resumed, and the number of the checkpoint that is its base model. */
struct fact_base {
    uint64_t job, checkpoint;
};
/* The checkpoint of resume.init_from in whatever state, or NULL. A resumed job holds it too. */
const Wafer__CheckpointState *origin_base_model(const Wafer__JobState *job);

/* What history knows about a job that is no longer in memory. The shell attaches it when a request
 * names such a job; NULL members where history knows nothing. */
struct facts {
    const Wafer__Job *view;
    const Wafer__JobState *state; /* its origins: what has become of them by now */
    ProtobufCBinaryData spec;
    Wafer__CheckpointState *const *checkpoints; /* of the job, rising steps */
    size_t checkpoint_count;
    unsigned deleted, removed;        /* data_part sets: deletion has started, and has finished */
    bool was_exported;                /* for a prune: the last of `checkpoints` */
    const Wafer__PhaseTimes *times;   /* of its last attempt, for a plan to resume it; or NULL */
    const struct facts *base_model;   /* for a resume: of the job in its `init_from`; or NULL */
    const struct fact_outcome *after; /* of those in spec.after that are no longer in memory */
    size_t after_count;
    const struct fact_base *bases; /* for a prune with keep_bases */
    size_t base_count;
    const struct fact_calendar *calendar; /* of the reservation that is asked for */
    struct fact_token token;
    bool has_no_second_person; /* who may approve the end of the suspension */
    const char *people_gap;    /* why that is not known, or NULL */
    int64_t site_start_us; /* for usage: the time of the first event; 0: unknown */
};

/* What a replay tells. It brings the jobs of a trace to the scheduler of the first pool as they
 * are: they are no jobs of the state, and leave no records. A core that replays does nothing else.
 */
enum trace_event {
    TRACE_SYSTEMS, /* `systems` more are idle in the pool, or fewer; of `in_group`, if there are */
    TRACE_GROUP,   /* instead, before all else: a further `group` of so many */
    TRACE_SUBMITTED, /* `entry` waits from now on */
    TRACE_WITHDRAWN, /* it waits for a quota, and is submitted again later */
    TRACE_BEGAN,     /* it runs: its limit counts from now on, no longer from its start */
    TRACE_RELEASED,  /* its systems are free again, but nobody has looked yet */
    TRACE_ENDED,     /* it ended, whether or not its systems were released before */
    TRACE_SCORED,    /* those who wait have other scores: `scoring` tells */
    TRACE_PASS,      /* nothing but time */
};

struct trace_group {
    size_t host;              /* that of the group before, or the next; from 0 */
    int64_t all[LANE_SHARED]; /* what its systems share; or LANE_UNCOUNTED */
};

struct tracking_news {
    uint64_t job;
    bool open;        /* something remains to be delivered */
    const char *run;  /* has been created, or NULL */
    int error;        /* -EAGAIN: the server is unavailable */
    const char *text; /* with an error */
    /* If set, this is instead the outcome of a client's ModelRegisterRequest. */
    const Wafer__ModelVersion *version;
    const char *warning; /* for the client, or NULL */
    uint64_t client, request;
    uid_t uid;
};

/* An entry of the user database. */
struct login {
    uid_t uid;
    const char *name;
    const char *home;  /* the last part of its path, or NULL */
    const char *group; /* the name of the primary group, or NULL */
};

struct advance_report { /* see core/slurm/advance.h */
    uint64_t job;
    uint32_t number;
    Wafer__AdvanceState__Stage stage; /* the stage to record; 0: unchanged */
    bool is_cancelled;                /* a user has run scancel */
    bool wants_start;                 /* the pool needs a StartJob for the order file */
    bool awaits_login; /* Slurm may have the job, but the login node is unreachable */
    const char *status, *needs_controller;
};

struct submitted_report { /* see core/attempt/submitted.h */
    uint64_t job, epoch;
    enum successors_verdict verdict;
    uint64_t slurm_job; /* as successors_named_job() gives it */
};

/* How a request came in. It is a plain value, so that work for the request can keep it. */
struct credential {
    enum credential_kind {
        CREDENTIAL_NONE, /* there is no request */
        CREDENTIAL_SOCKET,
        CREDENTIAL_SIGNAL,
        CREDENTIAL_TOKEN,
        CREDENTIAL_LOGIN,
        CREDENTIAL_DASHBOARD,
    } kind;
    uid_t uid;
    uint64_t token, origin; /* as in Wafer__Credential */
    uint64_t token_key;
};

struct credential core_token_credential(const Wafer__TokenState *token);

/* What a state may lack of the protections; see governance/reinstatement.h. */
struct reinstatement {
    const Wafer__Protections *protections;
    bool is_newer;      /* than the state */
    bool may_lack_some; /* of those that began after `backup_us` */
    bool has_classified_history, vault_is_copy;
    int64_t backup_us;
    /* Or one job, whose data was deleted: */
    uint64_t job;
    unsigned returned;         /* parts that the state has deleted, and the vault has again */
    const struct facts *ended; /* without `returned`, if the job is not in memory */
};

struct input {
    enum input_type type;
    int64_t time_us, mono_us;
    struct credential credential; /* of the request behind it; each of its records gets it */
    union {
        struct {
            uint64_t client;        /* comes back in the reply */
            struct subject subject; /* who asks */
            const Wafer__Request *message;
            const struct facts *facts;
        } request;
        struct {
            uint64_t link; /* the shell's number of the connection */
            const Wafer__ToController *message;
        } agent;
        struct {
            uint64_t checkpoint;            /* its number */
            int error;                      /* 0, or a negative errno */
            const char *text;               /* with an error */
            const uint8_t *manifest_digest; /* INPUT_MANIFEST: 32 bytes */
        } verdict;                          /* INPUT_MANIFEST, INPUT_VERIFIED, INPUT_DELETED */
        struct {
            uint64_t delivery; /* its number */
            int error; /* 0: the webhook has it; else a negative errno; -EIDRM: do not retry */
            const char *text;       /* with an error */
            int64_t retry_after_us; /* the least wait that the receiver asks for */
        } notified;
        struct {
            enum trace_event event;
            struct schedule_entry *entry; /* the caller's, until it has ended */
            int64_t systems;
            const struct trace_group *group; /* TRACE_GROUP */
            size_t in_group;                 /* TRACE_SYSTEMS: from 0, as they were added */
            const struct scheduler_scoring *scoring; /* TRACE_SCORED */
            bool pass;                       /* and see who starts */
        } trace;
        uint64_t link;         /* INPUT_LINK_CLOSED */
        const char *rejection; /* INPUT_HOST_REJECTED */
        const char *fenced;    /* INPUT_HOST_FENCED */
        const Wafer__ClockState *clock;
        struct {
            uint64_t job, sequence;
        } unreadable;
        struct {
            const char *pool;
            uint64_t next_job; /* the first id that is free */
        } taken;
        const struct advance_report *advance;
        const struct submitted_report *submitted;
        struct {
            uint64_t reservation; /* its number */
            struct fact_calendar facts;
        } calendar;
        struct {
            uid_t uid;            /* who asked for it */
            bool refused;         /* nothing of it holds */
            const char *text;     /* one thing that has changed, or what is wrong */
            const char *settings; /* what the files say now; NULL: refused */
        } reloaded;
        struct {                               /* one of these: */
            const struct facts *due;           /* delete what is due of this job */
            const struct facts *expired;       /* delete the rest of a job that may be trimmed */
            const struct reclaim *reclaim;     /* delete it if core_may_reclaim() allows that */
            const struct reinstatement *reinstatement;
            const Wafer__HistoryTrim *trim;
            const Wafer__Erasure *certificate; /* an erasure is complete */
            uint64_t job;                      /* these parts of the job have left the vault */
            unsigned deleted;
            const char *text; /* the copies that remain; without parts, an overdue pin */
        } disposal;
        const struct tracking_news *tracking;
        struct {
            const Wafer__TokenState *token; /* the core's own */
            int64_t real_us;
        } token_use;
        const char *settings; /* INPUT_SETTINGS */
        const struct login *login;
        const Wafer__PolicyName *policy_name;
    };
};

/* ---- records and effects ---- */

struct records {
    Wafer__Record **items;
    size_t count, capacity;
    struct arena arena; /* owns them, and all that they point to */
};

enum effect_type {
    EFFECT_REPLY,           /* response -> client */
    EFFECT_HISTORY,         /* answer this request from what the core lacks: history, or files */
    EFFECT_SUBSCRIBE,       /* the stream that this request asks for begins here */
    EFFECT_LOGS,            /* serve the logs of `job` to this client; it may see them */
    EFFECT_AGENT,           /* to_agent -> link */
    EFFECT_DROP_LINK,       /* a newer link of the same host took over, or it broke the protocol */
    EFFECT_COMMIT_MANIFEST, /* write and sync `manifest`; answer INPUT_MANIFEST */
    EFFECT_VERIFY,          /* read `manifest` and its shards back; answer INPUT_VERIFIED */
    EFFECT_READ,            /* send a part of what `manifest` names to this client; it may see it */
    EFFECT_DELETE,          /* remove the checkpoint; answer INPUT_DELETED. Without a number: only
                             * what has no manifest there */
    EFFECT_NOTIFY,          /* send `delivery` to its webhook; answer INPUT_NOTIFIED */
    EFFECT_CALENDAR,        /* work out the windows of `reservation`; answer INPUT_CALENDAR */
    EFFECT_CHANGED,         /* a job as watchers see it; durable or live */
    EFFECT_STARTED,         /* in a replay: `entry` runs from now on */
};

/* `key` makes an effect that must arrive idempotent: (sequence of the record that caused it, n).
 * The same effect may come again, from core_recover() or because an agent missed it. */
struct effect {
    enum effect_type type;
    uint64_t key_sequence;
    uint32_t key_n;
    uint64_t client, request; /* REPLY, HISTORY, SUBSCRIBE, LOGS, READ */
    uid_t uid;
    struct credential credential; /* HISTORY */
    uint64_t link; /* AGENT, DROP_LINK */
    uint64_t job;  /* SUBSCRIBE (0: all), LOGS, CHANGED, of the checkpoint */
    bool removed;  /* CHANGED: it has ended and left memory */
    bool brief;    /* REPLY: only what a table shows of `job` */
    Wafer__Response *response;
    Wafer__Request *message; /* HISTORY, SUBSCRIBE, LOGS, READ: a copy of the request */
    Wafer__ToAgent *to_agent;
    Wafer__Manifest *manifest; /* COMMIT_MANIFEST, VERIFY, READ, DELETE: names the place */
    uint64_t checkpoint;       /* its number, for the verdict */
    bool has_manifest_digest;  /* VERIFY, READ */
    uint8_t manifest_digest[32];
    Wafer__DeliveryState *delivery;       /* NOTIFY */
    Wafer__ReservationState *reservation; /* CALENDAR */
    struct schedule_entry *entry;         /* STARTED; the caller's */
    /* CHANGED; HISTORY, LOGS: the job as it is, for its attempts; NOTIFY: NULL: it is history */
    Wafer__Job *view;
    Wafer__AttemptState *attempt; /* HISTORY: the one that goes on, or NULL */
};

struct effects {
    struct effect *items;
    size_t count, capacity;
};

void records_clear(struct records *records);
void effects_clear(struct effects *effects);

/* ---- the three functions that everything stands on ---- */

/* Take `input`; append what was decided to `records`, and to `effects` what the caller must carry
 * out, in that order, once the records are durable. The records are applied already. */
void core_step(struct core *core, const struct input *input, struct records *records,
               struct effects *effects);

/* Replay one record of the journal.
 * -EINVAL  it contradicts the state (a gap, a forbidden transition); nothing is changed */
int core_apply(struct core *core, const Wafer__Record *record, struct diag *diag);

/* Replay goes on without record `sequence`, which is of `job` and cannot be read or applied. Until
 * its next record says what it holds, the job holds nothing; INPUT_UNREADABLE must follow the
 * replay, unless core_isolation_covers() holds of a later record. */
void core_skip(struct core *core, uint64_t sequence, uint64_t job);

/* Whether `record` isolated `job` when record `sequence` of it was lost already. One that was lost
 * only since, though it is older than the isolation, is not covered: it was relied on then. */
bool core_isolation_covers(const Wafer__Record *record, uint64_t job, uint64_t sequence);

/* After replay: the new term, and every effect that may not have arrived. */
void core_recover(struct core *core, int64_t time_us, int64_t mono_us, struct records *records,
                  struct effects *effects);

/* After replay, and before core_recover(), of a state that was put back from a copy. What was given
 * out after the copy was made is not known here; the caller knows bounds of it, and that whatever
 * ran then runs no more. */
struct core_restoration {
    uint64_t term;     /* above any that was ever used */
    uint64_t next_job; /* no lower id is given from now on */
    const char *loss;  /* what the journal is known to lack, for the event; or NULL */
    const struct reinstatement *later; /* or NULL; only its legal holds and its gap are applied */
    /* The highest attempt of the job that has left anything behind; 0: none. */
    uint32_t (*last_attempt)(void *userdata, uint64_t job);
    /* The checkpoints of the job that have a manifest, with its digest; the core frees them. */
    Wafer__CheckpointState **(*checkpoints)(void *userdata, uint64_t job, size_t *ret_count);
    void *userdata;
};
void core_restore(struct core *core, int64_t time_us, int64_t mono_us,
                  const struct core_restoration *restoration, struct records *records,
                  struct effects *effects);

/* ---- timers, snapshots, questions ---- */

/* The rules of every pool, from the next pass on; all that was planned is planned anew. */
void core_set_schedule(struct core *core, const struct schedule_rules *rules);
void core_set_preempt(struct core *core, const struct preempt_rules *rules);
void core_set_qos(struct core *core, const Wafer__Scheduling *file); /* a valid one, or NULL */
/* Of what fails from now on; until the first call, those by default. */
void core_set_recovery(struct core *core, const struct recovery_rules *rules);
void core_set_fallback(struct core *core, const Wafer__Fallback *file); /* copied; may be NULL */
void core_set_costs(struct core *core, const Wafer__Costs *file);       /* copied; may be NULL */
/* So many of the nth pool are kept back for jobs that were interrupted. */
void core_set_spares(struct core *core, size_t pool, uint32_t systems);
/* What the order by policy adds up, and who has which share; copied. */
void core_set_scores(struct core *core, const struct score_rules *rules,
                     const struct score_share *shares, size_t share_count);
/* Copied. Whoever holds systems keeps them, and each job the terms that it came with. */
void core_set_quotas(struct core *core, const struct quota_rules *rules);

/* The checkpoints, logs and snapshots that one user has stored in one project (or NULL). */
struct core_storage {
    uid_t uid;
    char *project;
    int64_t bytes;
};
/* Replaces all totals. Takes `items` and their strings. */
void core_set_storage(struct core *core, struct core_storage *items, size_t count);
/* Find the user who holds the most, if that is over `limit_bytes`; see vault/reserve.h. `bytes` has
 * what each of the running `jobs` occupies in the vault. Returns true if there is such a user, and
 * then flags that user's jobs in `ret_is_refused`. */
bool core_limit_largest_holder(struct core *core, int64_t limit_bytes, const uint64_t *jobs,
                               const int64_t *bytes, size_t count, bool *ret_is_refused,
                               uid_t *ret_uid);

/* For the vault of a personal site; see api/disposal/reclaimer.h. */
struct core_space {
    int64_t used_bytes, limit_bytes; /* of the owner's quota; 0: no limit */
    int64_t room_bytes;              /* that running programs need for their saves on `device` */
};
struct core_space core_space(const struct core *core, uint64_t device);
struct reclaim_candidate { /* borrowed */
    const Wafer__CheckpointState *checkpoint; /* NULL: there is none */
    const Wafer__CheckpointState *later;      /* its job's newest that is in place, or NULL */
};
/* These return a backup that nothing holds, and whose number is not in the set `skipped`. The first
 * is never the newest of its active job. The second has at least `least_bytes`, and its job runs
 * with an output directory. */
struct reclaim_candidate core_older_checkpoint(const struct core *core, const struct map *skipped);
struct reclaim_candidate core_largest_backup(const struct core *core, int64_t least_bytes,
                                             const struct map *skipped);
struct reclaim_candidate core_ended_checkpoint(const struct core *core, const struct facts *facts,
                                               const struct map *skipped);
/* Whether an unfinished job names the image whose digest has these hexadecimal digits. */
bool core_names_image(const struct core *core, const char *hex);
/* Add the output directories of the other unfinished jobs. They may contain variables. */
void core_output_dirs(const struct core *core, uint64_t except_job, struct strings *ret);
struct reclaim { /* what a worker has found of a candidate; see vault/originals.h */
    uint64_t number;
    const struct facts *ended;         /* of its job; NULL: that is active */
    const Wafer__Originals *originals; /* NULL also if the directory may not last */
    bool has_all, has_every_path, is_announced, has_private_files;
    bool is_later_intact; /* the essential files of reclaim_candidate.later */
};
bool core_may_reclaim(const struct core *core, const struct reclaim *found);
/* The quota is exceeded and nothing more can be freed. */
void core_set_vault_full(struct core *core, bool is_full);
/* Whether the vault's disk has refused a backup or a program's write since the last call. */
bool core_take_refusal(struct core *core);
/* Limit a personal vault to half of what it holds, until the controller restarts. Returns the new
 * limit, or 0 if that changes nothing. */
int64_t core_halve_storage_limit(struct core *core);

/* Of a replay with groups: the next of which the entry, which runs, has systems, and how many it
 * has there. Start with *cursor = 0; false: there is no further one. */
bool core_trace_holds(const struct core *core, const struct schedule_entry *entry, size_t *cursor,
                      size_t *ret_group, uint32_t *ret_systems);

/* When INPUT_TIMER is due: the earliest of cluster time and of monotonic time; INT64_MAX: never,
 * INT64_MIN: at once. */
void core_next(const struct core *core, int64_t *ret_time_us, int64_t *ret_mono_us);

/* Real time: whoever is silent for so long has ended all jobs, by the longest lease of any host. */
int64_t core_lease_us(const struct core *core);

/* Whether the job's current attempt has a system on this host. */
struct grant {
    uint64_t term, epoch;
    uint32_t attempt;
};
bool core_grant(const struct core *core, const char *host, uint64_t id, struct grant *ret);
/* Whether an attempt on the host `name` resumes from this checkpoint of job `id`. */
bool core_grant_resumes(const struct core *core, const char *name, uint64_t id, uint64_t step,
                        uint64_t epoch);
/* The next job that holds systems, in no order; 0 after the last. `cursor` starts at 0. */
uint64_t core_placed_job(const struct core *core, size_t *cursor);
const char *core_system_host(const struct core *core, const char *name); /* NULL: no such system */

/* Whether a job on the host `name` runs from the code snapshot of job `id`. */
bool core_grant_snapshot(const struct core *core, const char *name, uint64_t id);

/* What a row of a JobTable is made from. */
struct job_source {
    const Wafer__JobState *state;
    const Wafer__Job *view;
    const Wafer__JobSpec *spec; /* NULL: it cannot be read */
    bool may_read;              /* the caller may see the job's spec */
};
/* Apply the filters that need only the state. `target` is one of asked->jobs, or NULL. */
bool job_table_selects(const Wafer__JobTableRequest *asked, uid_t caller,
                       const Wafer__Target *target, const Wafer__JobState *state);
/* NULL if the job fails the other filters. The caller frees the row. */
Wafer__JobRow *core_job_row(const struct core *core, const Wafer__JobTableRequest *asked,
                            const struct job_source *job);

struct hosted_attempt {
    bool continues; /* beyond its lease */
    uint64_t job, term, epoch;
    uint64_t array; /* 0: the job is no task of one */
    uint32_t array_index;
    uint64_t first_epoch; /* in its Slurm job; see core/slurm/slurm_requeue.h */
    const Wafer__AdvanceState *advance; /* NULL: the Slurm job was not submitted before the grant */
    bool is_protected;    /* it is classified or confined, or needs an approval */
    uint32_t uid, systems;
    uint32_t tasks; /* on each node */
    uint32_t cpus;  /* that it requests of each node, as the next two; 0: nothing */
    uint32_t gpus;
    uint64_t memory_bytes;
    uint32_t ranks;            /* on each node; 0: not given */
    const char *account, *qos; /* of its script, under a personal controller; or NULL */
    const Wafer__Program *program; /* under a personal controller, or NULL */
    const Wafer__JobSpec *spec;    /* likewise, with its size in this pool; NULL if it is confined */
    bool may_use_run_dir;      /* see services/pools/run_dirs.h */
    bool is_leader, has_started;
    bool is_served;         /* the pool accepts jobs of its owner */
    bool takes_checkpoints; /* the job has one, or its job file says that it writes them */
    bool has_saved;         /* this attempt has stored one with progress */
    int64_t grace_us;
    int64_t longest_us; /* the rest of its time limit and its grace period; INT64_MAX: no limit */
    int64_t script_time_us; /* see StartJob; 0: none */
    int64_t lease_us;   /* after this long without contact, nothing of it runs on the host */
};
/* The attempt on the system `name`, if there is one. */
bool core_attempt_on(const struct core *core, const char *name, struct hosted_attempt *ret);
/* The jobs for which advance_is_open() holds (core/slurm/advance.h), by rising id. Slurm may not
 * have such a job yet, or may have started it. The caller frees the array. */
uint64_t *core_advances(const struct core *core, size_t *ret_count);
/* Describe the attempt, future or current, whose Slurm job was submitted before its grant. */
bool core_attempt_in_advance(const struct core *core, uint64_t id, struct hosted_attempt *ret);
/* Walk the attempts that active jobs have lately withdrawn from this pool; start with *cursor = 0.
 * `ret` has only what is needed to find their Slurm jobs. */
bool core_next_withdrawn(const struct core *core, const char *pool, size_t *cursor,
                         struct hosted_attempt *ret);
/* Walk the pending jobs that wait for what their scripts have submitted; start with *cursor = 0.
 * `ret` gets the job and its epoch. NULL: there is no further job. */
const Wafer__SubmittedJobs *core_next_submitted(const struct core *core, size_t *cursor,
                                                struct submitted_report *ret);
/* The reason of a job that waits for such Slurm jobs, or NULL. The caller frees it. */
char *core_describe_awaited(const struct core *core, uint64_t id);
/* Not NULL if `wafer release` has ended that wait for a job that Slurm has not started yet. */
const Wafer__SubmittedJobs *core_released_submitted(const struct core *core, uint64_t id);
/* Whether the core has not yet seen the Slurm job of `parent` end. */
bool core_awaits_parent(const struct core *core, const Wafer__AdvanceParent *parent);
/* Why the agent cannot run the job, or NULL. `announced` may be NULL. The caller frees it. */
char *core_agent_refusal(const struct core *core, uint64_t id, const char *host,
                         const Wafer__Capabilities *announced);
/* Why this agent may not register now, or NULL. The caller frees it. */
char *core_registration_refusal(const struct core *core, const Wafer__Report *report);
/* The state of a job in memory, or NULL. */
const Wafer__JobState *core_job_state(const struct core *core, uint64_t id);
/* The output directory of a job with this spec and state, or NULL. The caller frees it. */
char *core_output_dir(const Wafer__JobSpec *spec, const Wafer__JobState *state);
/* The host of each system of an active job, separated by spaces. The caller frees it. */
char *core_attempt_hosts(const struct core *core, uint64_t id);

uint64_t core_sequence(const struct core *core); /* of the last record */
uint64_t core_term(const struct core *core);
uint64_t core_next_job(const struct core *core); /* the id that the next job gets */

/* 32 bytes over all durable state: equal records, equal hash, on any machine. Costs
 * what has changed since it was asked for last. */
void core_hash(const struct core *core, uint8_t ret[static 32]);
/* What that is the hash of: as good for whoever compares states in one process, and at hand. */
#define CORE_SUMS 9
void core_sums(const struct core *core, uint64_t ret[static CORE_SUMS]);

/* The durable state as items, header first; `emit` returns 0 or stops the walk. */
typedef int (*core_emit_fn)(void *userdata, const Wafer__SnapshotItem *item);
int core_save(const struct core *core, core_emit_fn emit, void *userdata);

/* Load items in the order of core_save() into a new core. core_load_end() compares the hash.
 * -EBADMSG  they do not fit together */
int core_load(struct core *core, const Wafer__SnapshotItem *item, struct diag *diag);
int core_load_end(struct core *core, struct diag *diag);

/* True while the job is in memory: the shell then needs no facts. `target` by id or name. */
bool core_knows(const struct core *core, const Wafer__Target *target, uid_t uid);
/* The ID of that job, or 0. */
uint64_t core_named_job(const struct core *core, const Wafer__Target *target, uid_t uid);
/* Set ShowResponse.namesakes, if `target` is a name that has some. */
void core_add_namesakes(const struct core *core, const Wafer__Target *target, uid_t uid,
                        Wafer__ShowResponse *show);

/* True while an element of the array is in memory; others of it may have left. */
bool core_knows_array(const struct core *core, uint64_t array);

#define EXIT_STATE 2 /* of a refusal: the job's state does not permit the request */

/* A live job as an object of policy; borrowed until the next step. False: it is not in memory. */
bool core_object(const struct core *core, uint64_t job, struct object *ret);
bool core_job_is_held_for_code(const struct core *core, uint64_t job);

/* The token with this digest, unless it has expired; borrowed until the next step. */
const Wafer__TokenState *core_token(const struct core *core, const uint8_t digest[static 32],
                                    int64_t real_us);
/* The token for a service that has this SHA-256, in hexadecimal; or NULL. Borrowed likewise. */
const Wafer__TokenState *core_service_token(const struct core *core, const char *sha256);
/* A token's use is recorded at most once a minute. */
bool core_token_use_is_due(const struct core *core, const Wafer__TokenState *token, int64_t real_us);

/* From the next step on, these rules decide. Where that depends on a user's groups, the next
 * core_set_groups() does. Takes `access`. */
void core_set_access(struct core *core, struct access *access);
const struct access *core_access(const struct core *core);
/* The uids of the owners of the jobs that clearance.h checks, or NULL. The caller frees. */
uid_t *core_cleared_owners(const struct core *core, size_t *ret_count);
/* Whether a binding has begun or ended since the submission of a job in memory. */
bool core_has_jobs_from_earlier_bindings(const struct core *core);
/* A user's groups; none if the uid has no account. The next step holds the jobs that the user may
 * no longer run, and releases those whose rights this lookup confirms. The lookup must have begun
 * after the last reload. */
void core_set_groups(struct core *core, uid_t uid, const gid_t *groups, size_t count);
/* The groups of the policy that the user database does not have now. Their members keep their jobs.
 * Call this before core_set_groups(). */
void core_set_missing_groups(struct core *core, const gid_t *groups, size_t count);
/* Likewise, but including the groups that the policy has only as numbers. */
void core_set_unknown_gids(struct core *core, const gid_t *groups, size_t count);
/* "jobs 3, 4": those that are held, or being stopped, because their owners have lost access. NULL if
 * there are none. The caller frees. */
char *core_jobs_without_access(const struct core *core);
/* Likewise, those whose hold the next step ends. Unless `is_confirmed`: those whose hold will end if
 * the next lookup finds the known groups. */
char *core_jobs_regaining_access(const struct core *core, bool is_confirmed);
/* The user database lists the user in these groups, and during an outage perhaps in others. False if
 * they differ from the newest lookup; only core_set_groups() replaces that. */
bool core_confirm_groups(struct core *core, uid_t uid, const gid_t *groups, size_t count);
/* The rights of a client. The newest lookup decides whether it may read protected data. */
void core_session_rights(const struct core *core, const struct subject *subject, int64_t us,
                         struct rights *ret);

/* Accounts; see governance/users.h for `id`, `uid` and the numbers that clients see. A result is
 * borrowed until the next step, and NULL if no account is recorded. */
bool core_tracks_uid(const struct core *core, uid_t uid);
const Wafer__UserState *core_user(const struct core *core, uid_t id);
const Wafer__UserState *core_user_named(const struct core *core, const char *name);
const Wafer__UserState *core_user_of_number(const struct core *core, uint32_t number);
uint32_t core_user_number(const Wafer__UserState *user);
uid_t core_user_id(const struct core *core, uid_t uid);
uid_t core_user_uid(const struct core *core, uid_t id);
/* The uids of all recorded accounts, and of all who have jobs or usage. Some may be repeated. */
void core_each_uid(const struct core *core, void (*each)(void *userdata, uid_t uid), void *userdata);
/* Convert the `uid` fields of a message for a client, or from one. Neither changes anything unless
 * there are former users. */
bool core_has_former_users(const struct core *core);
void core_export_uids(const struct core *core, ProtobufCMessage *message);
void core_import_uids(const struct core *core, ProtobufCMessage *message);
/* Add the names of the ids in `message` to response->users. */
void core_name_uids(const struct core *core, const ProtobufCMessage *message,
                    Wafer__Response *response);
/* The last known uid or gid of a name in a policy file; UINT32_MAX if it is another's by now. */
bool core_policy_name(const struct core *core, bool is_group, const char *name, uint32_t *ret);

/* labels.yaml and approvals.yaml, or NULL. Both are copied. The next step stops the jobs that no
 * longer comply. */
void core_set_labels(struct core *core, const Wafer__Labels *file);
void core_set_approvals(struct core *core, const Wafer__Approvals *file);
/* Raise the label in a stored view to what the job's datasets require now. */
void core_relabel(const struct core *core, Wafer__Job *view);
enum project_limit core_project_limit(const struct core *core, const Wafer__Job *view);

/* See governance/suspensions.h. */
bool core_has_suspensions(const struct core *core);
bool core_user_is_suspended(const struct core *core, uid_t id);
/* As access_rights(), but a suspended user has none. */
void core_subject_rights(const struct core *core, const struct subject *subject, int64_t us,
                         struct rights *ret);
/* Whether `other` may grant the request of `requester` to end the suspension. */
bool core_is_second_person(const struct core *core, const Wafer__Suspension *suspension,
                           uid_t requester, const struct subject *other, int64_t now_us);

/* Whether an active job's data may be in the zone of the checkpoint store. */
bool core_may_use_store(const struct core *core, uint64_t id);

struct file_protection {
    bool encrypts, leaves_store;
};
/* What the job's label requires of its files. It uses only the state and the spec in `facts`. */
struct file_protection core_file_protection(const struct core *core, const struct facts *facts);

struct file_writers {
    bool is_running;
    uint64_t epoch;
    uint64_t settled_epoch; /* the last whose files are complete, as the next is for logs */
    uint32_t settled_attempt;
};
struct file_writers core_file_writers(const struct core *core, uint64_t id); /* of any job */

/* Why the job's checkpoints cannot be exported, or NULL. The caller frees it. `may_lift`: the
 * user has the permission `export`, which lifts the zone's limits on class and category. */
char *core_export_refusal(const struct core *core, const Wafer__JobState *job,
                          const Wafer__JobSpec *spec, bool may_lift);
/* A revoked approval that blocks the job's results, or 0. If `only` is not 0, no other counts. */
uint64_t core_revoked_approval(const struct core *core, const Wafer__JobState *job, uint64_t only);
/* Set the entry's approval to the open one of the job, or else that of its latest attempt. */
void core_set_own_approval(const struct core *core, const Wafer__JobState *state,
                           Wafer__Approval__Derived *entry);
/* The id under which a job's approvals are kept. 0 if it is not in memory and `ended` is NULL. */
uint64_t core_approval_subject(const struct core *core, uint64_t id, const Wafer__JobState *ended);
/* The roles that may now read the results of a job, or call it if it is served. The caller
 * frees the lines and the array. */
char **core_readers(const struct core *core, const struct facts *facts, size_t *ret_count);
/* The rule that now confines the data of a job, or NULL. */
const Wafer__Confinement *core_confinement(const struct core *core, const struct facts *facts);

/* Why nothing about the job may be sent to MLflow, or NULL. `facts` are needed if it is not in
 * memory. The caller frees. */
char *core_tracking_refusal(const struct core *core, uint64_t id, const struct facts *facts);
Wafer__Job *core_view(struct core *core, uint64_t id); /* NULL: not in memory; the caller frees */

/* What the journal has of the site's files, or NULL. */
const Wafer__SettingsState *core_stored_settings(const struct core *core);
/* One line for each `wafer quota set` that is in force. The caller frees the lines and the array. */
char **core_quota_overrides(const struct core *core, size_t *ret_count);
/* The files that have been missing since start-up. The jobs that their rules cover do not start.
 * Rules with serial 0 are unknown, and cover all sensitive data. */
enum { POLICY_LABELS = 1, POLICY_APPROVALS = 2, POLICY_RETENTION = 4 };
void core_set_lost_policies(struct core *core, unsigned files);

/* A sentence if a pin keeps the job's checkpoints beyond their period, or NULL. The caller frees. */
char *core_overdue_pin(const struct core *core, const struct facts *facts, int64_t now_us);
void core_set_retention(struct core *core, const Wafer__Retention *file); /* copied; or NULL */
/* The parts of an ended job to delete now, and when to ask again (INT64_MAX: after a change). */
unsigned core_deletion_due(const struct core *core, const struct facts *facts, int64_t now_us,
                           int64_t *ret_next_us);
/* The parts of an ended job that are due at that time under `draft`, but not under the current file. */
unsigned core_newly_due(struct core *core, Wafer__Retention *draft, const struct facts *facts,
                        int64_t at_us);
/* How long ended jobs stay in the history; INT64_MAX: nothing may be trimmed now. */
int64_t core_history_period_us(const struct core *core);
/* Whether an ended job may leave the history, unless another object refers to it. */
bool core_may_trim(const struct core *core, const struct facts *facts, int64_t now_us);
typedef void (*core_job_fn)(void *userdata, uint64_t job);
/* The jobs that an ended job refers to, and those that anything in memory does. */
void core_each_ancestor(const struct facts *facts, core_job_fn each, void *userdata);
void core_each_needed_job(const struct core *core, core_job_fn each, void *userdata);
bool core_is_held(const struct core *core, const struct facts *facts); /* by a legal hold */
/* Why the code snapshot that an ended job stores must stay; see governance/held_snapshots.h. */
enum snapshot_need { SNAPSHOT_UNUSED, SNAPSHOT_HELD, SNAPSHOT_UNDECIDED };
enum snapshot_need core_snapshot_need(const struct core *core, const struct facts *facts);
/* Whether the job is under a legal hold, and uses the snapshot of another job. */
bool core_holds_other_snapshot(const struct core *core, const struct facts *facts);
/* The number of the survey that the core waits for, or 0. The shell then passes each such job of
 * the history to core_note_held_snapshot(), and ends the survey. */
uint64_t core_hold_survey(const struct core *core);
void core_note_held_snapshot(struct core *core, const struct facts *facts);
void core_end_hold_survey(struct core *core, uint64_t survey);
bool core_derives_from(const struct facts *facts, const char *dataset);
/* The jobs in memory that derive from the dataset, in ascending order. The caller frees. */
uint64_t *core_derived_jobs(const struct core *core, const char *dataset, size_t *ret_count);
void core_each_job(const struct core *core, core_job_fn each, void *userdata); /* in memory */
/* The state and the spec of a job in memory, which last until the next step. */
struct facts core_live_facts(const struct core *core, uint64_t id);
const char *core_pilot_name(const struct core *core, uint64_t job); /* NULL: it is in no pilot */
const Wafer__DatasetState *core_dataset(const struct core *core, const char *name); /* or NULL */
/* Erased datasets without a certificate. Start with *cursor = 0; NULL at the end. */
const Wafer__DatasetState *core_next_erasing(const struct core *core, size_t *cursor);

/* What is told to whom from the next step on, and where else jobs may send notifications; both live
 * until the next call, or as long as the core. */
void core_set_webhooks(struct core *core, const struct core_webhook *webhooks, size_t count,
                       const struct url *notify_allow, size_t notify_allow_count);
/* Likewise. `mail` may be NULL. */
void core_set_mail(struct core *core, const struct core_mail *mail);
/* The whole address for NAME or NAME@DOMAIN, if the site sends mail there. `mail` may be NULL. The
 * caller frees `*ret`. */
int core_mail_address(const struct core_mail *mail, const char *text, char **ret, struct diag *diag);

/* What may be granted systems of the nth pool from the next pass on; what runs goes on. */
void core_set_classes(struct core *core, size_t pool, unsigned classes);

const Wafer__ClockState *core_clock(const struct core *core); /* NULL before the first */
bool core_has_batches(const struct core *core); /* a request needs another INPUT_BATCH */
size_t core_live_jobs(const struct core *core);

/* EFFECT_CHANGED costs a view of the job each time: the shell says whether anybody watches. */
void core_set_watched(struct core *core, bool watched);

/* The time zone of the reservation in this slot, which is below LIMIT_RESERVATIONS; or NULL. */
const char *core_reservation_zone(const struct core *core, size_t slot);

/* The next lost host that may still run a program, or NULL. `cursor` starts at 0. */
const char *core_host_to_fence(const struct core *core, size_t *cursor);

#endif
