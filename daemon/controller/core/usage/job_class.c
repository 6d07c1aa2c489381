#include "core/usage/job_class.h"

#include <string.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "batch/pool_options.h"
#include "core/governance/violations.h"
#include "core/state/state.h"
#include "model/program_resources.h"

static bool is_same_name(const char *a, const char *b)
{
    return strcmp(a ?: "", b ?: "") == 0;
}

bool job_class_is_equal(struct job_class a, struct job_class b)
{
    return a.priority == b.priority && is_same_name(a.qos, b.qos);
}

const char *spec_qos(const struct core *core, const Wafer__JobSpec *spec)
{
    if (spec->qos || !spec->program)
        return spec->qos;
    const struct pool *pool = core_pool(core, spec->queue);
    return pool && pool->is_slurm ? NULL : program_variable(spec->program, SCRIPT_QOS_VARIABLE);
}

/* A job that was submitted before the site had a QOS for it has that of its priority. */
struct job_class job_class(const struct core *core, const struct job *job)
{
    struct job_class class = { .priority = job_priority(job), .qos = job_stored_qos(job) };

    if (!class.qos && core->qos.count)
        class.qos = qos_of_priority(&core->qos, class.priority, spec_qos(core, job->spec->message));
    return class;
}

struct quota_defaults quotas_defaults(const struct core *core, const struct quota_party *party)
{
    struct quota_defaults defaults = QUOTA_DEFAULTS_NONE;

    party_foreach_scope (core, party, each)
        quota_defaults_add(&defaults, each.scope.rule);
    return defaults;
}

/* ---- the choice ---- */

static struct quota_party party_of(const struct class_request *request, struct job_class class)
{
    return (struct quota_party){ request->uid, request->spec->project, request->pool, class };
}

enum fit { FIT_NONE, FIT_REJECTED, FIT_SPENT, FIT_ADMITTED, FIT_KEPT };

static bool is_spent(const struct core *core, const struct quota_party *party)
{
    party_foreach_scope (core, party, each)
        scope_foreach_limit (&each.scope, party->pool, limit)
            if (limit->measure == MEASURE_USED && meter_is_spent(core, &each.scope, limit))
                return true;
    return false;
}

static enum fit fit_of(const struct core *core, const struct class_request *request,
                       struct job_class class)
{
    const struct quota_party party = party_of(request, class);
    struct job_terms terms;

    job_terms(request->spec, &terms);
    struct proposal proposal = { .uid = request->uid,
                                 .project = request->spec->project,
                                 .limit_us = request->limit_us,
                                 .grace_us = terms.grace_us };
    proposal.pools[POOL_OWN] = (struct pool_demand){ request->pool, class, request->sized,
                                                     request->systems, terms.array_size };
    owned(violations_done) struct violations found =
        violations_find(core, &proposal, RULES_OF_QUOTAS);
    for (size_t i = 0; i < found.count; i++)
        if (!found.items[i].is_temporary)
            return FIT_REJECTED;
    if (request->previous && is_same_name(class.qos, job_class(core, request->previous).qos))
        return FIT_KEPT;
    return is_spent(core, &party) ? FIT_SPENT : FIT_ADMITTED;
}

/* The first default QOS that admits the job. An active job keeps its QOS if that does. If all
 * reject it, the result is the last, which is usually the most generous. With `own`, the job's own
 * priority, only a QOS of that priority counts, unless it has no name at all. */
static bool choose_default(const struct core *core, const struct class_request *request,
                           const struct quota_defaults *defaults, uint32_t own,
                           struct job_class *ret)
{
    const struct strings *names = &defaults->of_qos->defaults.qos;
    bool has_name = own && qos_of_priority(&core->qos, own, NULL);
    enum fit best = FIT_NONE;

    for (size_t i = 0; i < names->count && best < (request->previous ? FIT_KEPT : FIT_ADMITTED);
         i++) {
        const struct qos *qos = qos_find(&core->qos, names->items[i]);
        if (!qos || (has_name && qos->priority != own))
            continue;
        const struct job_class class = { own ?: quota_defaults_priority(defaults, qos->priority),
                                         qos->name };
        enum fit fit = names->count > 1 ? fit_of(core, request, class) : FIT_KEPT;
        if (fit > best || best == FIT_REJECTED) {
            best = fit;
            *ret = class;
        }
    }
    return best != FIT_NONE;
}

static struct job_class choose(const struct core *core, const struct class_request *request)
{
    uint32_t own = request->spec->priority ? request->spec->priority->value : 0;
    const struct qos *named = qos_find(&core->qos, spec_qos(core, request->spec));

    if (named && named->priority == own) /* a request writes the priority of a QOS into the spec */
        return (struct job_class){ named->priority, named->name };
    /* No rule that selects by priority or QOS has a default for these. */
    const struct quota_party party =
        party_of(request, (struct job_class){ PRIORITY_DEFAULT, NULL });
    const struct quota_defaults defaults = quotas_defaults(core, &party);
    struct job_class class = { .priority = own ?: quota_defaults_priority(&defaults, 0) };
    if (!defaults.of_qos || !choose_default(core, request, &defaults, own, &class))
        class.qos = qos_of_priority(&core->qos, class.priority, NULL);
    return class;
}

static bool has_same_selectors(const struct core *core, const struct class_request *request)
{
    const Wafer__JobSpec *before = request->previous->spec->message, *after = request->spec;

    return request->pool == job_pool(core, request->previous) &&
           is_same_name(before->project, after->project) &&
           is_same_name(spec_qos(core, before), spec_qos(core, after)) &&
           (before->priority ? before->priority->value : 0) ==
               (after->priority ? after->priority->value : 0);
}

struct job_class class_choose(const struct core *core, const struct class_request *request)
{
    const struct job *previous = request->previous;

    if (!previous || !has_same_selectors(core, request))
        return choose(core, request);
    /* A pending job whose new size or time limit its QOS rejects may get another default QOS. */
    const struct job_class kept = job_class(core, previous);
    bool is_resized = request->systems != demand_systems_in(previous, job_queue(previous)) ||
                      request->limit_us != job_quota_limit_us(previous);
    if (!kept.qos || !is_resized || job_has_systems(previous) ||
        fit_of(core, request, kept) == FIT_KEPT)
        return kept;
    return choose(core, request);
}

/* `job` may be an active job with another state or spec. */
static struct job_class choose_for(const struct core *core, const struct job *job,
                                   const struct job *previous, const char *queue)
{
    return class_choose(core, &(struct class_request){
                                  .previous = previous,
                                  .uid = job->state.uid,
                                  .spec = job->spec->message,
                                  .pool = core_pool(core, queue),
                                  .sized = job_sized_for(job, queue)->message,
                                  .systems = demand_systems_in(job, queue),
                                  .limit_us = job_quota_limit_us(job),
                              });
}

struct job_class job_class_in(const struct core *core, const struct job *job,
                              const struct pool *pool)
{
    return pool ? choose_for(core, job, job, pool->name) : job_class(core, job);
}

Wafer__JobClass *job_class_state(const struct core *core, const Wafer__JobState *next,
                                 struct spec *spec)
{
    const struct job job = { .state = *next, .spec = spec };
    const struct job_class class =
        choose_for(core, &job, core_job(core, next->id), job_queue(&job));
    Wafer__JobClass state = WAFER__JOB_CLASS__INIT;

    state.priority = class.priority;
    state.qos = (char *)class.qos;
    return class.qos || class.priority != spec->terms.priority ? MESSAGE_COPY(&state) : NULL;
}

int64_t quotas_default_limit_us(const struct core *core, const struct class_request *request)
{
    const Wafer__FallbackSpec *fallback = request->spec->fallback;
    struct quota_party party = party_of(request, class_choose(core, request));
    int64_t limit_us = quotas_defaults(core, &party).limit_us;
    struct class_request there = *request;

    there.pool = fallback ? core_pool(core, fallback->pool) : NULL;
    if (there.pool) {
        party = party_of(&there, class_choose(core, &there));
        limit_us = min_i64(limit_us, quotas_defaults(core, &party).limit_max_us);
    }
    return limit_us < NO_LIMIT ? limit_us : 0;
}
