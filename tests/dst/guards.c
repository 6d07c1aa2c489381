#include "core/governance/violations.h"
#include "guards.h"

#include <string.h>

#include "core/attempt/attempts.h"
#include "core/checkpoint/retention.h"
#include "core/cluster/host_identity.h"
#include "core/job/dependencies.h"
#include "core/placement/promises.h"
#include "core/placement/schedule.h"
#include "core/request/request.h"
#include "core/usage/quota_moves.h"
#include "core/usage/quotas.h"
#include "drawn_limits.h"
#include "engine/modelled/training.h"
#include "engine/report/metrics.h"
#include "model/calendar.h"
#include "policy/data_rules.h"

const struct guard_entry guards[GUARDS] = {
    [GUARD_FENCE] = { .name = "fence", .says = "agent reports from an older epoch are ignored" },
    [GUARD_DURABLE] = { .name = "durable",
                        .says = "no effect is sent before its records are on disk" },
    [GUARD_SYNC] = { .name = "sync", .says = "data reported as durable has been synced" },
    [GUARD_LEASE] = { .name = "lease",
                      .says = "a silent host is declared lost only after its lease expires" },
    [GUARD_DIGEST] = { .name = "digest", .says = "data that is read back matches its digest" },
    [GUARD_ECHO] = { .name = "echo",
                     .says = "a lease starts when the agent sent the acknowledged message",
                     .rare = true },
    [GUARD_STOP] = { .name = "stop", .says = "an agent stops its jobs when its lease expires" },
    [GUARD_KEY] = { .name = "key", .says = "repeated submissions with one key create one job" },
    [GUARD_VERDICT] = { .name = "verdict",
                        .says = "no attempt starts while its checkpoint is being verified" },
    [GUARD_VERIFIED] = { .name = "verified",
                         .says = "an attempt starts only from a verified checkpoint" },
    [GUARD_LAST] = { .name = "last", .says = "the last verified checkpoint of a job is retained" },
    [GUARD_ORIGIN] = { .name = "origin",
                       .says = "a checkpoint that another job starts from is retained",
                       .rare = true },
    [GUARD_FREE] = { .name = "free", .says = "only free systems are allocated" },
    [GUARD_QUOTA] = { .name = "quota", .says = "allocations stay within quotas" },
    [GUARD_AFTER] = { .name = "after", .says = "a job starts only after its dependencies are met" },
    [GUARD_START_AGAIN] = { .name = "start-again",
                            .says = "a start that did not arrive is sent again" },
    [GUARD_STOP_AGAIN] = { .name = "stop-again",
                           .says = "a stop that did not arrive is sent again" },
    [GUARD_RECOVER] = { .name = "recover",
                        .says = "vault operations interrupted by a crash are completed" },
    [GUARD_NOTIFY] = { .name = "notify", .says = "unsent notifications are sent after a crash" },
    [GUARD_INCOMPLETE] = { .name = "incomplete",
                           .says =
                               "a checkpoint being written when its attempt ends is incomplete" },
    [GUARD_UNREADABLE] = { .name = "unreadable",
                           .says = "an unreadable checkpoint is not used again",
                           .rare = true },
    [GUARD_STRANDED] = { .name = "stranded", .says = "a job in a stopped queue reserves no quota" },
    [GUARD_OVERTAKE] = { .name = "overtake", .says = "a job takes capacity from lower priorities" },
    [GUARD_BUDGET] = { .name = "budget", .says = "running jobs stop at a hard budget" },
    [GUARD_EXTENSION] = { .name = "extension", .says = "an owner's extension breaks no promise" },
    [GUARD_OVERLAP] = { .name = "overlap", .says = "reservations overlap only by force" },
    [GUARD_ZONE] = { .name = "zone", .says = "a job starts only in a zone that accepts its label" },
    [GUARD_RAISE] = { .name = "raise", .says = "raising a dataset's class reaches active jobs" },
    [GUARD_APPROVAL] = { .name = "approval", .says = "a job waits for its approval" },
    [GUARD_IDENTITY] = { .name = "identity",
                         .says = "only the same spool or a new boot proves that an attempt ended" },
    [GUARD_BORDER] = { .name = "border",
                       .says = "an active job takes no checkpoint across a border",
                       .needs_teams = true },
    [GUARD_ENTRY] = { .name = "entry",
                      .says = "a changed job meets the quotas that it enters",
                      .needs_teams = true },
    [GUARD_REPLICAS] = { .name = "replicas",
                         .says = "added replicas count against the quotas",
                         .needs_teams = true },
    [GUARD_LEAVER] = { .name = "leaver",
                       .says = "a former member's job on a dataset is stopped",
                       .needs_teams = true },
    [GUARD_MORE] = { .name = "more",
                     .says = "a former member cannot ask for more",
                     .needs_teams = true },
    [GUARD_READ] = { .name = "read",
                     .says = "the first use of a checkpoint needs read",
                     .needs_teams = true },
    [GUARD_DEMAND] = { .name = "demand", .says = "an attempt counts the memory that it requests" },
    [GUARD_SINGLE] = { .name = "single", .says = "a job beyond a limit on one job is rejected" },
    [GUARD_BACKLOG] = { .name = "backlog",
                        .says = "a changed job meets the limits on waiting and active jobs" },
    [GUARD_ROOM] = { .name = "room",
                     .says = "a running job gets new terms only if its quotas have room" },
    [GUARD_CLASS] = { .name = "class", .says = "a moved job gets the defaults of its new pool" },
    [GUARD_CHARGE] = { .name = "charge", .says = "usage is charged to the job's priority and QOS" },
    [GUARD_CURSOR] = { .name = "cursor", .says = "the data position is restored with the weights" },
    [GUARD_METRICS] = { .name = "metrics",
                        .says = "metrics from earlier attempts are carried over",
                        .rare = true },
};

static enum guard gone = GUARDS;
static bool recovers; /* core_recover() is under way */

void guards_remove(enum guard guard)
{
    gone = guard;
}

bool guard_is_gone(enum guard guard)
{
    return gone == guard;
}

enum guard guard_named(const char *name)
{
    int guard = 0;

    while (guard < GUARDS && strcmp(guards[guard].name, name) != 0)
        guard++;
    return (enum guard)guard;
}

/* ---- where they stand ---- */

/* The linker's names: of what callers in other files reach now, and of what they reached before. */
#define GUARDED(type, name, ...)                                                                   \
    type __real_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__)

GUARDED(struct key *, core_key, const struct core *core, uint64_t hash)
{
    return gone == GUARD_KEY ? NULL : __real_core_key(core, hash);
}

GUARDED(bool, checkpoint_is_awaited, const struct job *job)
{
    return gone != GUARD_VERDICT && __real_checkpoint_is_awaited(job);
}

GUARDED(const Wafer__CheckpointState *, checkpoint_to_resume, const struct job *job)
{
    if (gone != GUARD_VERIFIED || list_is_empty(&job->checkpoints))
        return __real_checkpoint_to_resume(job);
    return &CONTAINER_OF(job->checkpoints.previous, struct checkpoint, link)->state;
}

GUARDED(void, retention_decide, const struct core *core, const Wafer__JobState *job,
        const struct job_terms *terms, Wafer__CheckpointState *const *states, size_t count,
        enum retention *ret)
{
    __real_retention_decide(core, job, terms, states, count, ret);
    for (size_t i = 0; i < count && gone == GUARD_LAST; i++)
        if (ret[i] == RETAINED_NEWEST)
            ret[i] = RETAINED_NOT;
}

GUARDED(bool, checkpoint_is_origin, const struct core *core, uint64_t number)
{
    return gone != GUARD_ORIGIN && __real_checkpoint_is_origin(core, number);
}

GUARDED(void, schedule_count, struct core *core, const struct system *system, int change)
{
    if (gone != GUARD_FREE || !system->job)
        __real_schedule_count(core, system, change);
}

GUARDED(void, core_set_quotas, struct core *core, const struct quota_rules *rules)
{
    if (gone != GUARD_QUOTA)
        __real_core_set_quotas(core, rules);
}

GUARDED(const Wafer__DependencyState *, dependency_open, const struct job *job)
{
    return gone == GUARD_AFTER ? NULL : __real_dependency_open(job);
}

GUARDED(void, attempt_send_start, struct core *core, struct job *job, const struct host *only)
{
    if (gone != GUARD_START_AGAIN)
        __real_attempt_send_start(core, job, only);
}

GUARDED(void, attempt_send_stop, struct core *core, struct job *job, const struct host *only)
{
    if (gone != GUARD_STOP_AGAIN)
        __real_attempt_send_stop(core, job, only);
}

GUARDED(void, core_recover, struct core *core, int64_t time_us, int64_t mono_us,
        struct records *records, struct effects *effects)
{
    recovers = true;
    __real_core_recover(core, time_us, mono_us, records, effects);
    recovers = false;
}

GUARDED(void, effect_checkpoint, struct core *core, enum effect_type type,
        const struct checkpoint *checkpoint)
{
    if (gone != GUARD_RECOVER || !recovers)
        __real_effect_checkpoint(core, type, checkpoint);
}

GUARDED(void, deliveries_recover, struct core *core)
{
    if (gone != GUARD_NOTIFY)
        __real_deliveries_recover(core);
}

GUARDED(void, checkpoint_begun_lost, struct core *core, struct job *job)
{
    if (gone != GUARD_INCOMPLETE)
        __real_checkpoint_begun_lost(core, job);
}

GUARDED(bool, checkpoint_unreadable, struct core *core, struct job *job, const char *why)
{
    return gone == GUARD_UNREADABLE || __real_checkpoint_unreadable(core, job, why);
}

GUARDED(bool, quotas_limit, const struct job *job)
{
    return gone != GUARD_STRANDED && __real_quotas_limit(job);
}

GUARDED(bool, overtake_one, struct core *core, struct pool *pool, bool has_passed)
{
    /* Borrowing would hide a stranded job's hold on a quota. */
    if (gone == GUARD_STRANDED && !core->preempt.of && list_is_empty(&core->claims))
        return false;
    return gone != GUARD_OVERTAKE && __real_overtake_one(core, pool, has_passed);
}

GUARDED(void, meters_enforce, struct core *core)
{
    if (gone != GUARD_BUDGET)
        __real_meters_enforce(core);
}

GUARDED(char *, promises_broken_by, const struct core *core, const struct extension *extension)
{
    return gone == GUARD_EXTENSION ? NULL : __real_promises_broken_by(core, extension);
}

GUARDED(bool, calendar_overlap, const Wafer__Calendar *a, const struct zone *a_zone,
        const Wafer__Calendar *b, const struct zone *b_zone, int64_t now_us,
        Wafer__WindowState *ret)
{
    return gone != GUARD_OVERLAP && __real_calendar_overlap(a, a_zone, b, b_zone, now_us, ret);
}

GUARDED(bool, zone_accepts, const Wafer__Labels *file, int zone, struct data_label label)
{
    return gone == GUARD_ZONE || __real_zone_accepts(file, zone, label);
}

GUARDED(void, compliance_note_dataset, struct core *core, const char *name)
{
    if (gone != GUARD_RAISE)
        __real_compliance_note_dataset(core, name);
}

GUARDED(bool, job_lacks_approval, const struct core *core, const struct job *job)
{
    return gone != GUARD_APPROVAL && __real_job_lacks_approval(core, job);
}

/* The guard that a violation belongs to, or GUARDS. */
static enum guard guard_of(const struct proposal *proposal, const struct violation *violation)
{
    const struct limit *limit = violation->rule == RULE_QUOTA ? violation->limit : NULL;

    if (limit && gone == GUARD_SINGLE && limit_is_on_one_job(limit))
        return gone;
    if (limit && gone == GUARD_BACKLOG && limit->measure >= MEASURE_ACTIVE && proposal->job)
        return gone;
    if (!proposal->job)
        return proposal->counts_replicas && !proposal->enters_project ? GUARD_REPLICAS : GUARDS;
    if (violation->rule == RULE_OWN_BORDER || violation->rule == RULE_PARENT_BORDER)
        return GUARD_BORDER;
    if (violation->rule == RULE_PARENT_READ)
        return GUARD_READ;
    if (violation->rule == RULE_MEMBERSHIP && job_has_systems(proposal->job))
        return proposal->rights ? GUARD_MORE : GUARD_LEAVER;
    return violation->is_entered && proposal->enters_project ? GUARD_ENTRY : GUARDS;
}

GUARDED(struct violations, violations_find, const struct core *core, const struct proposal *proposal,
        unsigned rules)
{
    struct violations found = __real_violations_find(core, proposal, rules);
    size_t kept = 0;

    for (size_t i = 0; i < found.count; i++)
        if (gone == GUARDS || guard_of(proposal, &found.items[i]) != gone)
            found.items[kept++] = found.items[i];
    found.count = kept;
    return found;
}

GUARDED(void, demand_grant, const struct core *core, const struct job *job,
        const struct system *first, uint32_t count, Wafer__UsedState *used)
{
    __real_demand_grant(core, job, first, count, used);
    if (gone == GUARD_DEMAND)
        used->has_memory_mib = used->memory_mib = 0;
}

GUARDED(char *, quotas_change_refusal, const struct core *core, const struct running_change *change)
{
    return gone == GUARD_ROOM ? NULL : __real_quotas_change_refusal(core, change);
}

GUARDED(Wafer__JobClass *, job_class_state, const struct core *core, const Wafer__JobState *next,
        struct spec *spec)
{
    const struct job *job = core_job(core, next->id);

    if (gone == GUARD_CLASS && job && job->spec == spec && job->state.job_class)
        return MESSAGE_COPY(job->state.job_class);
    return __real_job_class_state(core, next, spec);
}

GUARDED(void, account_complete, const struct core *core, Wafer__Record *record)
{
    if (gone != GUARD_CHARGE)
        __real_account_complete(core, record);
}

/* These two only note which limits take effect. */
GUARDED(void, quota_park, struct quota *quota, struct job *job)
{
    drawn_note_binding(quota->limit);
    __real_quota_park(quota, job);
}

GUARDED(void, refuse_violation, struct request *request, const struct proposal *proposal,
        const struct violation *violation)
{
    if (violation->rule == RULE_QUOTA && !limit_delays(violation->limit))
        drawn_note_binding(violation->limit);
    __real_refuse_violation(request, proposal, violation);
}

GUARDED(bool, host_identity_refuses, struct core *core, const Wafer__Report *report)
{
    return gone != GUARD_IDENTITY && __real_host_identity_refuses(core, report);
}

GUARDED(void, training_load, struct training *training, const uint8_t *const *shards,
        const size_t *lengths, size_t count, uint64_t step, const Wafer__ResumeState *resume,
        bool weights_only)
{
    __real_training_load(training, shards, lengths, count, step,
                         gone == GUARD_CURSOR ? NULL : resume, weights_only);
}

GUARDED(void, metrics_load, struct metrics *metrics, const Wafer__ResumeState *resume)
{
    if (gone != GUARD_METRICS)
        __real_metrics_load(metrics, resume);
}
