/* Explain, and what the caller can do: advice that he may follow, with the command that does it. */
#include "base/later.h"
#include "base/memory.h"
#include "base/size.h"
#include "base/ssh_command.h"
#include "core/cluster/health.h"
#include "core/cluster/host_checks.h"
#include "core/governance/lost_access.h"
#include "core/governance/compliance.h"
#include "core/fallback/fallback.h"
#include "core/fallback/fallback_policy.h"
#include "core/attempt/storing.h"
#include "core/governance/suspensions.h"
#include "core/slurm/withdrawal.h"
#include "core/placement/named.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/request/request.h"
#include "core/usage/job_class.h"
#include "core/usage/quota_moves.h"
#include "model/code_snapshot.h"
#include "model/program_resources.h"

typedef Wafer__Explanation__Advice Advice;
typedef Wafer__Explanation__SystemUse SystemUse;

struct advising {
    const struct request *request;
    const struct core *core;
    const struct job *job;     /* NULL: it is history */
    const struct facts *facts; /* then this */
    Wafer__Explanation *ret;
    size_t capacity;
};

/* May the caller do that, too? */
static bool can(const struct advising *advising, Wafer__Role__Action action)
{
    return advising->job ? may(advising->request, action, advising->job)
                         : may_ended(advising->request, action, advising->facts);
}

static bool can_operate(const struct advising *advising, Wafer__Role__Action action)
{
    return rights_permit(advising->request->rights, action, NULL);
}

/* Takes both; `command` NULL: there is none. */
static void add(struct advising *advising, char *text, char *command)
{
    Wafer__Explanation *ret = advising->ret;

    ARRAY_RESERVE(ret->advice, ret->n_advice, advising->capacity);
    Advice *advice = ret->advice[ret->n_advice++] = NEW(Advice);
    wafer__explanation__advice__init(advice);
    advice->text = text;
    advice->command = command;
}

/* What is advised is for one job, and not for all of its array. */
static struct job_label label_of(const struct advising *advising)
{
    return job_label(advising->job ? &advising->job->state : advising->facts->state);
}

/* Only the owner may choose a save. */
static void advise_own_save(struct advising *advising)
{
    bool is_owner = advising->job->state.uid == advising->request->uid;

    add(advising, text_copy("find the job's own save; its log lists the candidates"),
        text_format("wafer logs %s", label_of(advising).text));
    add(advising,
        text_copy(is_owner ? "release the job with that save"
                           : "ask its owner to release the job with that save"),
        text_format("wafer release %s --save PATH", label_of(advising).text));
}

static void advise_release(struct advising *advising)
{
    struct request release = *advising->request; /* as if that were asked for */

    release.action = WAFER__ROLE__ACTION__release;
    owned(free) char *loss = lost_access_text(advising->core, advising->job);
    if (loss && job_is_under_suspension(advising->core, advising->job)) {
        add(advising, text_copy("wait for the end of the suspension; until then, a released job is held again"), NULL);
        return;
    }
    if (loss) {
        add(advising, text_copy("ask an administrator to restore its owner's access, or use another remedy "
                                "that the reason names; until then, a released job is held again"), NULL);
        return;
    }
    if (!deadline_is_possible(advising->core, &advising->job->spec->terms,
                              job_limit_left_us(advising->job)) &&
        can(advising, WAFER__ROLE__ACTION__update))
        add(advising, text_copy("remove the deadline first, because it is too close"),
            text_format("wafer update %s --set deadline=null", label_of(advising).text));
    if (!can(advising, release.action) || !may_release(&release, advising->job))
        add(advising, text_copy("ask an operator to release it"), NULL);
    else if (job_needs_chosen_save(advising->job))
        advise_own_save(advising);
    else
        add(advising, text_copy("release the job"),
            text_format("wafer release %s", label_of(advising).text));
}

static bool accepts_size(const struct advising *advising, uint32_t systems)
{
    struct proposal proposal = proposal_of_job(advising->core, advising->job, RULES_OF_QUOTAS);

    proposal.pools[POOL_OWN].systems = systems;
    owned(violations_done) struct violations found =
        violations_find(advising->core, &proposal, RULES_OF_QUOTAS);
    for (size_t i = 0; i < found.count; i++)
        if (found.items[i].use == POOL_OWN && found.items[i].limit->resource < RESOURCE_JOBS)
            return false;
    return true;
}

static void advise_fewer(struct advising *advising, uint32_t available)
{
    const struct job_terms *terms = &advising->job->spec->terms;
    uint32_t wanted = schedule_systems_for(advising->core, advising->job);

    if (available < 1 || available >= wanted || !can(advising, WAFER__ROLE__ACTION__update))
        return;
    if (job_sized(advising->job) != advising->job->spec) /* systems.count is for its own pool */
        return;
    if (!accepts_size(advising, available))
        return;
    if (available >= terms->systems_min)
        add(advising,
            text_format("reduce the system count to %u (its minimum is %u)", available,
                        terms->systems_min),
            text_format("wafer update %s --set systems.count=%u", label_of(advising).text,
                        available));
    else
        add(advising,
            text_format("reduce the system count to %u, if the job supports it", available),
            text_format("wafer update %s --set systems.count=%u --set systems.min=%u",
                        label_of(advising).text, available, available));
}

/* Of what a group has beside its systems. */
static void advise_shortage(struct advising *advising, enum groups_when when)
{
    struct group_shortage shortage;
    char most[SIZE_TEXT_SIZE];

    if (!schedule_is_short(advising->core, advising->job, when, &shortage) ||
        !can(advising, WAFER__ROLE__ACTION__update))
        return;
    if (shortage.of == SHORT_OF_GROUP) {
        add(advising, text_copy("allow the job to span groups"),
            text_format("wafer update %s --set systems.one_group=false", label_of(advising).text));
    } else if (shortage.of == SHORT_OF_MEMORY && shortage.most > 0) {
        size_format(shortage.most << 20, most);
        add(advising, text_format("request %s of MemoryX, if that is enough", most),
            text_format("wafer update %s --set systems.memory=%s", label_of(advising).text, most));
    } else if (shortage.of == SHORT_OF_WORKERS && shortage.most > 0) {
        /* They change what it trains on, and in which order. */
        add(advising,
            text_format("submit a new job with at most %lld input workers",
                        (long long)shortage.most),
            NULL);
    }
}

static void advise_any(struct advising *advising)
{
    const struct core *core = advising->core;
    const struct job *job = advising->job;

    if (named_in_spec(core, job) &&
        job_pool(core, job) == core_pool(core, job->spec->terms.queue) &&
        can(advising, WAFER__ROLE__ACTION__update))
        add(advising, text_copy("allow any system"),
            text_format("wafer update %s --set systems.names=null", label_of(advising).text));
}

static void advise_drained(struct advising *advising)
{
    const Wafer__Explanation *ret = advising->ret;
    const struct reserved *own = reserved_of_job(advising->core, advising->job);

    for (size_t i = 0; i < ret->n_systems; i++) {
        const SystemUse *use = ret->systems[i];
        const struct system *system = core_system_named(advising->core, use->system);
        if (use->use != WAFER__EXPLANATION__SYSTEM_USE__USE__DRAINED ||
            !named_allows(advising->core, advising->job, system) ||
            (own && !reserved_covers(own, system)))
            continue;
        if (can_operate(advising, WAFER__ROLE__ACTION__operate))
            add(advising,
                host_checks_is_foreign(system)
                    ? text_format("share the GPU of %s with the other process", use->system)
                    : text_format("return %s to service", use->system),
                text_format("wafer system undrain %s", use->system));
        else
            add(advising,
                text_format("ask an operator about %s%s%s", use->system,
                            use->reason ? ", drained: " : ", which is drained",
                            use->reason ? use->reason : ""),
                NULL);
        return; /* one is enough to begin with */
    }
}

/* Who says that they are in order ends it. */
static void advise_avoided(struct advising *advising)
{
    const struct job *job = advising->job;

    for (size_t i = 0; i < job_avoids(job)->n_systems; i++) {
        const struct system *system =
            core_system(advising->core, job_avoids(job)->systems[i]->system);
        if (!health_avoids(advising->core, job, system))
            continue;
        bool operates = can_operate(advising, WAFER__ROLE__ACTION__operate);
        if (operates && system->state.state != WAFER__SYSTEM__STATE__UP)
            continue; /* it must come up first */
        if (operates)
            add(advising, text_format("allow the job to use %s again", system->state.name),
                text_format("wafer system undrain %s", system->state.name));
        else
            add(advising, text_format("ask an operator whether %s is healthy", system->state.name),
                NULL);
        return;
    }
}

/* Whether `wafer update` would accept the class, and the quotas that it brings have room. */
static bool may_have_class(const struct advising *advising, struct job_class class)
{
    const struct core *core = advising->core;
    const struct job *job = advising->job;
    const Wafer__FallbackSpec *fallback = job->spec->message->fallback;
    struct quota_party party = job_party(core, job);
    const struct pool *pools[] = { party.pool, fallback ? core_pool(core, fallback->pool) : NULL };

    party.class = class;
    for (size_t i = 0; i < ELEMENTS(pools) && (party.pool = pools[i]); i++) {
        uint32_t systems = demand_systems_in(job, party.pool->name);
        if (class.priority < quotas_defaults(core, &party).priority_max ||
            !(i ? quotas_accept_as : quotas_accept_now_as)(core, job, party.pool, class, systems))
            return false;
    }
    return can(advising, WAFER__ROLE__ACTION__update);
}

/* The class of the job if it named this priority. */
static struct job_class class_at(const struct advising *advising, uint32_t priority)
{
    const struct job *job = advising->job;
    Wafer__JobSpec spec = *job->spec->message;
    Wafer__Priority named = WAFER__PRIORITY__INIT;

    named.value = priority;
    spec.priority = &named;
    return class_choose(advising->core,
                        &(struct class_request){ job, job->state.uid, &spec, job_pool(advising->core, job),
                                                 job_sized(job)->message,
                                                 demand_systems_in(job, job_queue(job)),
                                                 job_quota_limit_us(job) });
}

/* Advise a class that `quota` does not select, if the job would start in it. */
static bool advise_start_in(struct advising *advising, const struct quota *quota,
                            struct job_class class, const char *how, const char *assignment)
{
    bool is_preemptible = preemption_allows(advising->core, PRIORITY_OPERATOR, class.priority);

    if (class.priority <= PRIORITY_OPERATOR || quota_only_has_class(&quota->scope.rule->only, class) ||
        !may_have_class(advising, class) ||
        !plan_starts_at(advising->request->core, advising->job, class))
        return false;
    add(advising,
        text_format("start it now %s%s", how, is_preemptible ? ", where it can be preempted" : ""),
        text_format("wafer update %s --set %s", label_of(advising).text, assignment));
    return true;
}

/* The first such QOS, or else the highest such priority. */
static void advise_class(struct advising *advising, const struct quota *quota)
{
    const struct qos_names *names = &advising->core->qos;
    const struct quota_only *only = &quota->scope.rule->only;

    for (size_t i = 0; only->qos.count && i < names->count; i++) {
        const struct qos *qos = &names->items[i];
        owned(free) char *how = text_format("in QOS %s%s", qos->name,
                                            qos->factor_micro > job_quotas(advising->job)->factor_micro
                                                ? " at a higher price"
                                                : "");
        owned(free) char *assignment = text_format("qos=%s", qos->name);
        if (advise_start_in(advising, quota, (struct job_class){ qos->priority, qos->name }, how, assignment))
            return;
    }
    for (unsigned level = 1; only->levels && level < PRIORITY_LEVELS; level++) {
        owned(free) char *how = text_format("at priority p%u", level);
        owned(free) char *assignment = text_format("priority=p%u", level);
        if (advise_start_in(advising, quota, class_at(advising, priority_of_level(level)), how, assignment))
            return;
    }
}

static void advise_priority(struct advising *advising)
{
    uint32_t priority = job_priority(advising->job), most = 199;

    while (most < priority && !may_have_class(advising, class_at(advising, most)))
        most += 100;
    if (priority > most)
        add(advising, text_copy("raise its priority"),
            text_format("wafer update %s --set priority=p%u", label_of(advising).text, most / 100));
}

static void advise_requeue(struct advising *advising)
{
    if (can(advising, WAFER__ROLE__ACTION__requeue))
        add(advising, text_copy("retry now"),
            text_format("wafer requeue %s", label_of(advising).text));
}

/* The pool that the job names for that. */
static void advise_fallback(struct advising *advising)
{
    const struct pool *pool = fallback_open(advising->core, advising->job);

    if (pool && can(advising, WAFER__ROLE__ACTION__resume))
        add(advising, text_format("move it to fallback pool %s", pool->name),
            text_format("wafer fallback %s", label_of(advising).text));
}

/* In an outage, a move helps only if the fallback pool works. */
static void advise_outage(struct advising *advising)
{
    const struct pool *pool = fallback_open(advising->core, advising->job);

    if (!pool || fallback_has_place(advising->core, pool, advising->job))
        advise_fallback(advising);
    else
        add(advising,
            text_format("check fallback pool %s, which cannot take the job because it %s", pool->name,
                        pool->stopped ? "is stopped" : "has too few healthy systems"),
            text_copy("wafer system ls"));
}

/* A job that waits only for its fallback pool does not return by itself. */
static void advise_return(struct advising *advising)
{
    const struct job *job = advising->job;
    bool waits = job->state.state == WAFER__JOB__STATE__PENDING || job_waits_in_slurm(advising->core, job);

    if (!waits || !job_is_in_fallback(job) || job->spec->message->fallback->drill)
        return;
    const struct pool *home = core_pool(advising->core, job->spec->terms.queue);
    if (!home || advising->ret->job->second_queue || !can(advising, WAFER__ROLE__ACTION__resume))
        return;
    bool may_lose_save = fallback_would_leave_save(advising->core, job, home);
    add(advising,
        text_format("move it back to pool %s%s", home->name,
                    may_lose_save ? ", which may lack its newest save" : ""),
        text_format("wafer return %s", label_of(advising).text));
}

static void advise_logs(struct advising *advising)
{
    if (can(advising, WAFER__ROLE__ACTION__read))
        add(advising, text_copy("read the log of its last attempt"),
            text_format("wafer logs %s --tail 50", label_of(advising).text));
}

/* A program that has GPUs needs them, and a job in a pool of CPUs has requested none. */
static bool has_suitable_systems(const struct pool *pool, const struct pool *own,
                                 const struct job *job)
{
    bool needs_gpus = own && pool_gpus(own) && job->spec->message->program;

    return pool->is_cpu == (own && own->is_cpu) && (!needs_gpus || pool_gpus(pool));
}

/* Another pool that has enough free systems, where the job would start now. */
static void advise_pool(struct advising *advising)
{
    const struct core *core = advising->core;
    const struct pool *own = job_pool(core, advising->job);
    uint32_t wanted = schedule_systems_for(core, advising->job);

    if (!can(advising, WAFER__ROLE__ACTION__resume))
        return;
    for (size_t i = 0; i < core->pool_count; i++) {
        const struct pool *pool = &core->pools[i];
        uint32_t widest = schedule_widest(core, pool).free;
        if (pool == own || !has_suitable_systems(pool, own, advising->job) ||
            !pool_accepts_job(pool, advising->job) || pool->stopped || pool->queued ||
            widest < wanted || !schedule_has_place(core, pool, advising->job, wanted, GROUPS_FREE) ||
            !quotas_accept_now(core, advising->job, pool, wanted))
            continue;
        add(advising,
            text_format("run it in pool %s (%s), which has %u free", pool->name, pool->platform,
                        widest),
            text_format("wafer resume %s --pool %s", label_of(advising).text, pool->name));
        return;
    }
}

static void advise_look(struct advising *advising, const struct quota_scope *quota)
{
    const Wafer__UserState *user = core_user(advising->core, quota->uid);

    add(advising, text_copy("check the quota and its usage"),
        quota->kind == QUOTA_USER
            ? text_format("wafer quota show user:%u", user ? core_user_number(user) : quota->uid)
            : text_format("wafer quota show %s:%s",
                          quota->kind == QUOTA_PROJECT ? "project" : "queue", quota->name));
}

/* The quota that keeps the job from the scheduler, or NULL. */
static const struct quota *blocking_quota(const struct job *job)
{
    return job->state.state == WAFER__JOB__STATE__PENDING && !job->entry.chunk ? quotas_obstacle(job) : NULL;
}

/* Another priority may avoid the quota, or what is left may be enough for fewer systems. */
static void advise_quota(struct advising *advising, const struct quota *quota)
{
    int64_t most = quota_capacity(quota), room = quota->used < most ? most - quota->used : most;
    uint32_t fewer = schedule_systems_for(advising->core, advising->job);

    advise_class(advising, quota);
    if (quota->limit->measure == MEASURE_STORED)
        add(advising,
            text_copy("free storage with 'wafer ckpt prune --all ID' or 'wafer data delete ID'"),
            NULL);
    while (fewer && quota_need_with(quota, advising->job, fewer) > room)
        fewer--;
    advise_fewer(advising, fewer);
    advise_look(advising, &quota->scope);
}

/* A little less than what fits now: to be typed takes time. */
static int64_t limit_to_advise(int64_t span_us)
{
    int64_t unit_us = span_us > 20 * MINUTE_US ? MINUTE_US : SECOND_US;

    return (span_us - span_us / 50) / unit_us * unit_us;
}

static void advise_reserved(struct advising *advising)
{
    const struct job *job = advising->job;
    struct reserved_conflict conflict;

    if (!can(advising, WAFER__ROLE__ACTION__update))
        return;
    if (reserved_conflicts(advising->core, job, &conflict)) {
        int64_t span_us = limit_to_advise(conflict.room_us ? conflict.room_us : conflict.span_us);
        char limit[DURATION_TEXT_SIZE];
        if (span_us <= 0)
            return;
        duration_format(later_us(span_us, job_limit_used_us(job)), limit);
        add(advising,
            text_copy(conflict.room_us ? "shorten the time limit to fit the reservation"
                                       : "shorten the time limit to finish before the reservation"),
            text_format("wafer update %s --set limit=%s", label_of(advising).text, limit));
    } else if (reserved_is_missing(advising->core, job)) {
        add(advising, text_copy("run without the reservation"),
            text_format("wafer update %s --set reservation=null", label_of(advising).text));
    }
}

/* The other tasks of an array most likely wait for the same path. */
static void advise_path(struct advising *advising, const char *path)
{
    const Wafer__JobState *state = &advising->job->state;
    const Wafer__NeededPath *missing = state->outcome->exit->missing_path;

    if (missing && missing->mount_point)
        add(advising, text_format("on the job's host, mount %s, or restore %s", missing->mount_point, path), NULL);
    else
        add(advising,
            text_format(missing ? "on the job's host, restore %s or mount its file system"
                                : "restore the earlier contents of %s", path), NULL);
    if (state->state != WAFER__JOB__STATE__HELD)
        return;
    advise_release(advising);
    if (state->has_array_id && can(advising, WAFER__ROLE__ACTION__release))
        add(advising, text_copy("or release all tasks of its array"),
            text_format("wafer release %llu", (unsigned long long)state->array_id));
    owned(free) char *word = shell_word(path);
    if (!missing && can(advising, WAFER__ROLE__ACTION__resume))
        add(advising, text_copy("or cancel the job, and run it from the start with the new file"),
            text_format("wafer rerun %s --image %s", label_of(advising).text, word));
}

static void advise_waiting(struct advising *advising)
{
    const Wafer__Job *view = advising->ret->job;
    const struct pool *pool = job_pool(advising->core, advising->job);
    const struct quota *quota = blocking_quota(advising->job);

    if (view->reason->path) {
        advise_path(advising, view->reason->path);
        return;
    }
    switch (view->reason->code) {
    case WAFER__JOB__REASON__HeldUser:
    case WAFER__JOB__REASON__HeldAdmin: advise_release(advising); return;
    case WAFER__JOB__REASON__FallbackAsk:
        advise_fallback(advising);
        advise_release(advising);
        return;
    case WAFER__JOB__REASON__RetryLimit:
    case WAFER__JOB__REASON__Diverged:
    case WAFER__JOB__REASON__LaunchFailed:
        advise_logs(advising);
        if (view->state == WAFER__JOB__STATE__HELD)
            advise_release(advising);
        else
            advise_requeue(advising);
        break;
    case WAFER__JOB__REASON__ReservationConflict:
        advise_reserved(advising);
        advise_pool(advising);
        break;
    case WAFER__JOB__REASON__RetryBackoff: advise_requeue(advising); break;
    case WAFER__JOB__REASON__BeginTime:
        if (can(advising, WAFER__ROLE__ACTION__update))
            add(advising, text_copy("remove the begin time"),
                text_format("wafer update %s --set begin=null", label_of(advising).text));
        break;
    case WAFER__JOB__REASON__Dependency:
        if (view->reason->n_blockers)
            add(advising, text_copy("check the job that it depends on"),
                text_format("wafer explain %llu",
                            (unsigned long long)view->reason->blockers[0]->id));
        break;
    case WAFER__JOB__REASON__ClassNotAllowed: advise_pool(advising); break;
    case WAFER__JOB__REASON__ApprovalNeeded:
        if (advising->job->state.state == WAFER__JOB__STATE__HELD) {
            advise_release(advising);
            return;
        }
        add(advising, text_copy("ask an approver to grant the request"),
            text_copy("wafer approval ls"));
        break;
    case WAFER__JOB__REASON__BudgetSpent:
    case WAFER__JOB__REASON__QuotaUser:
    case WAFER__JOB__REASON__QuotaProject:
        if (quota)
            advise_quota(advising, quota);
        break;
    case WAFER__JOB__REASON__QueueStopped:
        if (!pool->stopped) {
            add(advising, text_copy("ask an operator to free disk space on the controller"), NULL);
            add(advising,
                text_copy("list the jobs whose backups take the most space, and delete a job's "
                          "backups with 'wafer ckpt prune --all ID'"),
                text_copy("wafer ls --all --sort -size"));
            break;
        }
        if (can_operate(advising, WAFER__ROLE__ACTION__queues))
            add(advising, text_copy("start the queue again"),
                text_format("wafer queue start %s", pool->name));
        else
            add(advising, text_format("ask an operator to start queue %s", pool->name), NULL);
        advise_pool(advising);
        break;
    case WAFER__JOB__REASON__Priority:
        advise_priority(advising);
        advise_pool(advising);
        break;
    case WAFER__JOB__REASON__WaitingForHealthySystem:
        advise_avoided(advising);
        advise_pool(advising);
        break;
    case WAFER__JOB__REASON__Resources:
        if (quota)
            advise_class(advising, quota);
        advise_fewer(advising, schedule_supply(advising->core, advising->job).free);
        advise_shortage(advising, GROUPS_FREE);
        advise_any(advising);
        advise_drained(advising);
        advise_pool(advising);
        break;
    case WAFER__JOB__REASON__SystemUnavailable:
        if (!pool)
            return;
        advise_outage(advising);
        advise_fewer(advising, schedule_supply(advising->core, advising->job).healthy);
        advise_shortage(advising, GROUPS_HEALTHY);
        advise_any(advising);
        advise_drained(advising);
        advise_pool(advising);
        break;
    case WAFER__JOB__REASON__NeverFits:
        advise_fewer(advising, schedule_most_for(advising->core, advising->job));
        advise_shortage(advising, GROUPS_ALL);
        advise_any(advising);
        advise_pool(advising);
        break;
    default: break;
    }
}

/* The program may have failed for want of a file that its snapshot leaves out, or of a directory
 * that it can write to in its image. */
static void advise_files(struct advising *advising)
{
    const Wafer__Job *view = advising->ret->job;
    const struct facts *facts = advising->facts;
    bool has_failed = view->state == WAFER__JOB__STATE__FAILED ||
                      (view->reason && view->reason->code == WAFER__JOB__REASON__RetryLimit);

    if (!has_failed || !can(advising, WAFER__ROLE__ACTION__resume))
        return;
    Wafer__JobSpec *stored =
        advising->job ? NULL : wafer__job_spec__unpack(NULL, facts->spec.len, facts->spec.data);
    const Wafer__JobSpec *spec = advising->job ? advising->job->spec->message : stored;
    const char *omitted = spec && spec->program && spec->program->snapshot
                              ? program_variable(spec->program, OMITTED_VARIABLE)
                              : NULL;

    if (omitted)
        add(advising,
            text_format("check for a missing file: the snapshot left out %s; add --link PATH for "
                        "data, and name an environment by its absolute path",
                        omitted),
            NULL);
    wafer__job_spec__free_unpacked(stored, NULL);
}

/* A rerun of this job alone would start without the result that it waited for. */
static void advise_prerequisites(struct advising *advising)
{
    const Wafer__Job *view = advising->ret->job;

    for (size_t i = 0; i < view->n_after; i++)
        if (view->after[i]->status == WAFER__JOB__AFTER__STATUS__NEVER)
            add(advising, text_copy("see how the job that it depends on ended"),
                text_format("wafer explain %llu", (unsigned long long)view->after[i]->job));
    add(advising, text_copy("name the failed job and the cancelled ones in one 'wafer rerun'"), NULL);
}

static void advise_stopping(struct advising *advising)
{
    const Wafer__StopState *stop = advising->job->state.stop;
    int64_t left_us = stop->deadline_us - advising->core->now_us;
    char left[DURATION_TEXT_SIZE];

    if (stop->now || left_us < SECOND_US || stop->deadline_us == INT64_MAX)
        return;
    duration_format(left_us / SECOND_US * SECOND_US, left);
    add(advising, text_format("wait for the job to save and exit; it is killed in %s", left), NULL);
    if (can(advising, WAFER__ROLE__ACTION__cancel))
        add(advising, text_copy("cancel it at once, without a last save"),
            text_format("wafer cancel --now %s", label_of(advising).text));
}

/* Of a job that has ended: how to go on from where it was. */
static void advise_ended(struct advising *advising)
{
    const Wafer__Job *view = advising->ret->job;
    const Wafer__Job__LastCheckpoint *last = view->checkpoint;
    bool has_checkpoint = last && last->has_last_good_step && last->verified;

    if (view->state == WAFER__JOB__STATE__SUCCEEDED)
        return;
    if (view->cause != WAFER__CAUSE__DEPENDENCY_NEVER_SATISFIED) /* it has not run */
        advise_logs(advising);
    if (!can(advising, WAFER__ROLE__ACTION__resume))
        return;
    if (view->cause == WAFER__CAUSE__DEPENDENCY_NEVER_SATISFIED)
        advise_prerequisites(advising);
    else if (view->detail && strstr(view->detail, "MLFLOW_RUN_ID"))
        add(advising, text_copy("let the program choose its own MLflow server, experiment and run"),
            text_format("wafer rerun %s --set program.mlflow_run=false", label_of(advising).text));
    else if (view->cause == WAFER__CAUSE__CONFIG && view->detail &&
             strstr(view->detail, "cannot execute"))
        add(advising,
            text_copy("if the command is right, install it at that path on the host and run the "
                      "job again"),
            text_format("wafer rerun %s", label_of(advising).text));
    else if (view->cause == WAFER__CAUSE__CONFIG || view->cause == WAFER__CAUSE__COMPILE ||
        view->cause == WAFER__CAUSE__UNSUPPORTED_OPERATOR)
        add(advising, text_copy("edit the job file and submit it again"),
            text_format("wafer show --spec %s", label_of(advising).text));
    else if (has_checkpoint)
        add(advising,
            text_format("resume from its checkpoint at step %llu, as a new job",
                        (unsigned long long)last->last_good_step),
            text_format("wafer resume %s", label_of(advising).text));
    else
        add(advising, text_copy("restart from step 0, as a new job"),
            text_format("wafer rerun %s", label_of(advising).text));
}

void advise(const struct request *request, const struct job *job, const struct facts *facts,
            Wafer__Explanation *ret)
{
    struct advising advising = {
        .request = request, .core = request->core, .job = job, .facts = facts, .ret = ret
    };

    advise_files(&advising);
    if (job_state_is_terminal(ret->job->state))
        advise_ended(&advising);
    else if (job && job->state.state == WAFER__JOB__STATE__STOPPING && job->state.stop)
        advise_stopping(&advising);
    else if (ret->job->reason) /* or it runs */
        advise_waiting(&advising);
    if (job)
        advise_return(&advising);
}
