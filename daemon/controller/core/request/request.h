/* request — what the handlers of clients' requests share. Private to daemon/controller/core.
 *
 * A handler answers its request exactly once: with a reply, a refusal, or an effect that hands the
 * request on to the shell. */
#ifndef WAFERD_CORE_REQUEST_H
#define WAFERD_CORE_REQUEST_H

#include "core/governance/violations.h"
#include "core/state/state.h"

struct request {
    struct core *core;
    const struct input *input;
    const Wafer__Request *message;
    uid_t uid;
    Wafer__Role__Action action;  /* what is asked for, as the rules name it */
    const struct rights *rights; /* of the caller, now */
    char *warning;               /* for the reply: request_warn() */
    bool judged;                 /* the rules were asked, or it was refused anyway */
    Wafer__KeyState *key;        /* recorded with the first that it makes or changes; NULL: none */
};

/* ---- request.c: answers ---- */

/* Add a warning to the reply, unless the request is refused. Takes `text`, which may be NULL. */
void request_warn(struct request *request, char *text);

/* Takes `message`, which may have a hint (base/hint.h); nobody was refused: it could not be done.
 */
void answer_error(struct request *request, const char *code, uint32_t exit, const char *field,
                  char *message);
/* Refuse with a record. Takes `message`; `job` 0: about none. */
void refuse(struct request *request, uint64_t job, const char *code, uint32_t exit,
            const char *field, char *message);
/* A job that `field` names as `text`: a job, an element or a checkpoint. What is not there and what
 * one may not know of are told alike. */
void refuse_unknown_in(struct request *request, const char *field, const char *text);
/* Refuse if only the suspension of a dataset denies the action on the job, or else on that of
 * `facts`. False: nothing was answered. */
bool refuse_if_suspended(struct request *request, Wafer__Role__Action action, const struct job *job,
                         const struct facts *facts);
void answer_view(struct request *request, Wafer__Job *view); /* takes it */
void answer_job(struct request *request, const struct job *job);
struct effect *hand_on(struct request *request, enum effect_type type, uint64_t job);

/* ---- request.c: whom it is about ---- */

/* Whether the rules permit what is asked for, on this job. */
bool permits(struct request *request, const struct job *job);
/* Whether the caller may do this too. */
bool may_ended(const struct request *request, Wafer__Role__Action action,
               const struct facts *facts);
bool may(const struct request *request, Wafer__Role__Action action, const struct job *job);
/* Whether what is asked for may be done to the jobs of everybody, as operators do. */
bool is_for_all(const struct request *request);
/* In memory, whoever may know of it; of an array that is named as a whole the first that is. */
struct job *job_named(const struct core *core, const Wafer__Target *target, uid_t uid);
/* A job that the caller may see, live or ended and still here; NULL with *ret_facts: in history;
 * NULL and no facts: answered. */
struct job *seen_target(struct request *request, const Wafer__Target *target,
                        const struct facts **ret_facts);
/* What seen_target() has found, as the access rules see it. */
struct object seen_object(const struct request *request, const struct job *job,
                          const struct facts *facts);
/* Likewise, of the one job with that id, which is also that of its array if it is the first. */
struct job *seen_job(struct request *request, uint64_t id, const struct facts **ret_facts);
/* The live job that the request names; NULL: answered. */
struct job *live_target(struct request *request, const Wafer__Target *target);
/* The job in memory that the request names. A name means the newest: NULL when history has a newer
 * one than those that are still here. This checks no permission. */
struct job *target_job(const struct request *request, const Wafer__Target *target);
/* What history knows of the job, if the caller may know it too. */
const struct facts *ended_target(struct request *request);
/* For a request that changes all tasks of an array or none. False: refused. */
bool task_is_permitted(struct request *request, const struct job *task);
/* An array is named as a whole by its id or its name alone; NULL: one job is. */
struct array *array_target(const struct request *request, const Wafer__Target *target);

/* ---- request_submit.c ---- */

/* p0 is not for everybody; `job` 0: a new one. False: refused. */
bool priority_is_allowed(struct request *request, uint64_t job, const struct job_terms *terms,
                         bool may_be_urgent);

/* What submitting this spec now would make, where it is allowed. False: answered. */
struct planned {
    ProtobufCBinaryData packed; /* with a limit, where the site gives it one; .data is owned */
    uint64_t resumed_from;      /* 0: nothing */
    Wafer__JobData *data;       /* owned; may be NULL */
    Wafer__DependencyState **after;
    size_t after_count; /* dependencies_free() */
};
bool plan_read(struct request *request, const Wafer__JobSpec *spec, struct planned *ret);

/* Refuse a cluster-wide action with `message`, or say that the caller's binding names projects. */
void refuse_site_action(struct request *request, Wafer__Role__Action action, const char *message);

/* ---- admission.c ---- */

struct replicas {
    const Wafer__ServiceState *service; /* NULL for a new service */
    uint32_t count, standby;
};

struct additions;

/* A job as it would be if the request were accepted. */
struct admission {
    const struct job *previous; /* the active job that changes; NULL for a new job */
    uint64_t ended_job;         /* the ended job that a new job resumes, or 0 */
    const Wafer__JobSpec *spec; /* valid by the schema */
    struct spec *known;         /* of a submission: the same spec, if an active job has it */
    const Wafer__JobData *data; /* of a new job: submission_data() */
    const struct job_terms *terms;
    const char *queue;  /* target pool; NULL keeps the pool of `previous` */
    uint32_t systems;   /* overrides the count in the spec, unless 0 */
    uint64_t job_count; /* jobs that the request creates, or moves to `queue` */
    uint64_t waiting_count; /* pending and held jobs that an update gives other quotas, so far */
    struct additions *additions; /* shared by the active jobs that one request changes */
    bool whole_array;   /* all tasks of the array of `previous` change alike */
    const struct replicas *replicas; /* that the request wants of a service, or NULL */
    bool adds_replicas; /* to a revision that was admitted earlier */
    bool is_released;   /* `previous` is held and would be queued again */
};

/* Check the job against the site. Submit, plan, update and resume all call this. On false the
 * request has been refused. */
bool admit(struct request *request, const struct admission *admission);

/* The pool that the job is to go on in; NULL: the site no longer has it. False: answered. */
bool pool_is_here(struct request *request, uint64_t job, const struct pool *pool);
/* A job with so much of its limit left is over by its deadline, if it starts as soon as it may. */
bool deadline_is_possible(const struct core *core, const struct job_terms *terms, int64_t left_us);
/* The same. False: refused. */
bool deadline_is_ahead(struct request *request, uint64_t job, const struct job_terms *terms,
                       int64_t left_us);

/* ---- refusals.c ---- */

/* The message for an unknown pool, with a list of the pools as its hint. `noun` is
 * "pool" or "queue". The caller frees it. */
char *unknown_pool_text(const struct request *request, const char *noun, const char *name);

void refuse_violation(struct request *request, const struct proposal *proposal,
                      const struct violation *violation);

/* ---- request_plan.c ---- */

/* Answer with what would become of a job of this spec in this state, which is PENDING. Takes
 * `resumption` (NULL: it would be handed in). */
void answer_plan(struct request *request, ProtobufCBinaryData packed, const Wafer__JobState *state,
                 Wafer__Plan__Resumption *resumption);
/* Whether a job that waits for a quota would start in `class`, now or by preempting others. */
bool plan_starts_at(struct core *core, const struct job *job, struct job_class class);
/* Of a job that would have to be stopped first; `next`: how it would go on then. */
void answer_plan_of_running(struct request *request, const struct job *job,
                            const Wafer__JobState *next, Wafer__Plan__Resumption *resumption);

/* ---- request_explain.c ---- */

/* Why the job waits, if it does, and what the caller can do. `job` NULL: it is history, and `facts`
 * say what became of it. */
Wafer__Explanation *explanation_new(const struct request *request, const struct job *job,
                                    const struct facts *facts);

/* ---- request_advice.c ---- */

/* Add what the caller can do to an explanation of the job, or of `facts`, that is whole but for
 * this. */
void advise(const struct request *request, const struct job *job, const struct facts *facts,
            Wafer__Explanation *ret);

/* ---- request_explain_system.c ---- */

/* Whether the job could start on that system now, and else everything that keeps it from there.
 * `job` NULL: it has ended. */
Wafer__Explanation__SystemFit *system_fit_new(const struct request *request, const struct job *job,
                                              const struct system *system);

/* ---- request_admin.c ---- */

/* NULL: there is none of that name, and the request is answered. */
struct system *system_target(struct request *request, const char *name);
struct pool *queue_target(struct request *request, const char *name);

/* ---- request_change.c ---- */

void record_change(struct request *request, Wafer__RecordKind kind, struct job *job,
                   Wafer__JobState *next, const char *text);
/* The owner's own release, requeue or resume runs the code that it finds. */
void accept_code_for_owner(struct request *request, struct job *job);
void requeue(struct request *request, struct job *job, const char *reason);
bool may_release(const struct request *request, const struct job *job);

/* ---- request_checkpoint.c ---- */

/* `next` is a copy of the checkpoint's state. */
void record_pin(struct request *request, Wafer__CheckpointState *next, bool pinned);

/* ---- one handler for each request ---- */

void on_submit(struct request *request);
/* The answer to `show` of a job in memory. It takes `view`, and sets its `outputs`. */
Wafer__ShowResponse *show_new(struct request *request, Wafer__Job *view, const struct job *job);
void on_show(struct request *request);
void on_watch(struct request *request);
void on_logs(struct request *request);
void on_exec(struct request *request);
void on_job_table(struct request *request);
void on_signal(struct request *request);
void on_snapshot_write(struct request *request);
void on_report(struct request *request);
void on_series(struct request *request);
void on_model_register(struct request *request);
void on_explain(struct request *request);
void on_plan(struct request *request);
void on_events(struct request *request);
void on_list(struct request *request);
void on_cancel(struct request *request);
void on_hold(struct request *request);
void on_release(struct request *request);
void on_requeue(struct request *request);
void on_resume(struct request *request);
void on_checkpoint_list(struct request *request);
void on_checkpoint_show(struct request *request);
void on_checkpoint_pin(struct request *request);
void on_checkpoint_read(struct request *request);
void on_snapshot_export(struct request *request);
void on_checkpoint_verify(struct request *request);
void on_checkpoint_prune(struct request *request);
void on_system_list(struct request *request);
void on_system_show(struct request *request);
void on_system_fault(struct request *request);
void on_system_drain(struct request *request);
void on_system_remove(struct request *request);
void on_reload(struct request *request);
void on_accounts(struct request *request);
void on_queue(struct request *request);
void on_queue_list(struct request *request);
void on_reservation_list(struct request *request);
void on_reservation_new(struct request *request);
void on_reservation_remove(struct request *request);
void on_update(struct request *request);
void on_quota_show(struct request *request);
void on_quota_set(struct request *request);
void on_whoami(struct request *request);
void on_version(struct request *request);

#endif
