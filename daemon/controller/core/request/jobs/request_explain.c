/* Explain: the first reason, what else would keep the job waiting and what would not, and who has
 * the systems. */
#include <stdlib.h>

#include "base/decimal.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "core/cluster/capacity.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts.h"
#include "core/explain/forecast.h"
#include "core/explain/reasons.h"
#include "core/explain/view.h"
#include "core/fallback/describe.h"
#include "core/governance/compliance.h"
#include "core/attempt/attempts.h"
#include "core/fallback/fallback.h"
#include "core/placement/claims.h"
#include "core/placement/named.h"
#include "core/placement/schedule.h"
#include "core/request/request.h"
#include "model/message.h"
#include "policy/access.h"

#define SYSTEMS_SHOWN 1000

typedef Wafer__Explanation__SystemUse SystemUse;

struct explaining {
    const struct request *request;
    const struct core *core;
    const struct job *job;
    Wafer__Explanation *ret;
    size_t system_capacity;
};

static void add_system(struct explaining *explaining, const struct system *system)
{
    Wafer__Explanation *ret = explaining->ret;
    const Wafer__SystemState *state = &system->state;

    ARRAY_RESERVE(ret->systems, ret->n_systems, explaining->system_capacity);
    SystemUse *use = ret->systems[ret->n_systems++] = NEW(SystemUse);
    wafer__explanation__system_use__init(use);
    use->system = text_copy(state->name);
    if (system->job) {
        int64_t until_us = forecast_end(explaining->core, system->job);
        use->use = WAFER__EXPLANATION__SYSTEM_USE__USE__BUSY;
        if (may(explaining->request, WAFER__ROLE__ACTION__show, system->job))
            SET(use, job, system->job->state.id);
        if (until_us < INT64_MAX)
            use->until = view_time(until_us);
    } else if (system->claim && system_is_healthy(system)) {
        use->use = WAFER__EXPLANATION__SYSTEM_USE__USE__KEPT;
        if (may(explaining->request, WAFER__ROLE__ACTION__show, system->claim->job))
            SET(use, job, system->claim->job->state.id);
    } else if (system->is_spare) {
        use->use = WAFER__EXPLANATION__SYSTEM_USE__USE__KEPT;
        use->reason = text_copy("a spare, reserved for interrupted jobs");
    } else if (state->drained) {
        use->use = WAFER__EXPLANATION__SYSTEM_USE__USE__DRAINED;
        use->reason = text_copy(state->drain_reason);
        if (state->has_drained_us)
            use->since = view_time(state->drained_us);
    } else if (state->quarantined) {
        char until[TIMESTAMP_TEXT_SIZE];
        timestamp_format_end(state->quarantined_until_us, until);
        use->use = WAFER__EXPLANATION__SYSTEM_USE__USE__DRAINED;
        use->reason = text_format("quarantined until %s: %s", until, state->quarantine_reason);
    } else if (state->state == WAFER__SYSTEM__STATE__UP && state->has_unchecked_us) {
        use->use = WAFER__EXPLANATION__SYSTEM_USE__USE__DOWN;
        use->reason = text_copy("it failed and is waiting for a health check");
        use->since = view_time(state->unchecked_us);
    } else if (state->state != WAFER__SYSTEM__STATE__UP || !host_answers(system->agent)) {
        use->use = WAFER__EXPLANATION__SYSTEM_USE__USE__DOWN;
        use->reason = state->state == WAFER__SYSTEM__STATE__UP
                          ? host_absence_text(explaining->core, system->agent)
                          : text_copy(state->reason);
        if (state->state != WAFER__SYSTEM__STATE__UP)
            use->since = view_time(state->since_us);
    } else {
        use->reason = named_refusal(explaining->core, explaining->job, system);
    }
}

static void explain_systems(struct explaining *explaining, const struct pool *pool)
{
    for (size_t i = 0; i < explaining->core->host_count; i++)
        list_foreach (&explaining->core->hosts[i]->systems, link) {
            const struct system *system = CONTAINER_OF(link, struct system, host_link);
            if (system->pool == pool && explaining->ret->n_systems < SYSTEMS_SHOWN)
                add_system(explaining, system);
        }
}

static char *share_text(const struct account *account)
{
    owned(free) char *project = hundredths_text(account->of_project);
    owned(free) char *user = hundredths_text(account->of_user);

    return text_format(
        "2^-((%s + %s) / 2): usage / share for project %s, and for the user within it", project,
        user, *account->project ? account->project : "-");
}

static char *term_text(const struct core *core, const struct job *job, enum score_term term)
{
    char span[DURATION_TEXT_SIZE];

    switch (term) {
    case SCORE_SHARE: return share_text(job->account);
    case SCORE_AGE:
        duration_format(core->score.age_full_us, span);
        return text_format("time pending, as a fraction of %s", span);
    case SCORE_SIZE:
        return text_format("%u of %zu systems", job_systems_wanted(job),
                           job_pool(core, job)->systems);
    case SCORE_DEADLINE:
        duration_format(core->score.deadline_within_us, span);
        return text_format("closeness of its latest possible start, within %s", span);
    case SCORE_TERMS: break;
    }
    return NULL;
}

/* The arithmetic of its place, where that is by policy. */
static void explain_score(struct explaining *explaining)
{
    static const char *const names[] = { [SCORE_SHARE] = "fair_share",
                                         [SCORE_AGE] = "age",
                                         [SCORE_SIZE] = "size",
                                         [SCORE_DEADLINE] = "deadline" };
    const struct core *core = explaining->core;
    const struct job *job = explaining->job;
    Wafer__Explanation *ret = explaining->ret;
    int64_t factors[SCORE_TERMS];

    if (scheduler_rules(job_pool(core, job)->scheduler)->order != SCHEDULE_ORDER_POLICY)
        return;
    ret->score = view_decimal(schedule_score(core, job, factors));
    ret->terms = memory_new(SCORE_TERMS * sizeof(*ret->terms));
    for (enum score_term i = 0; i < SCORE_TERMS; i++) {
        Wafer__Explanation__Term *term = ret->terms[ret->n_terms++] = NEW(Wafer__Explanation__Term);
        wafer__explanation__term__init(term);
        term->name = text_copy(names[i]);
        term->factor = view_decimal(factors[i]);
        term->weight = core->score.weights[i];
        term->product = view_decimal(factors[i] * term->weight);
        term->text = term_text(core, job, i);
    }
}

static void explain_waiting(struct explaining *explaining)
{
    Wafer__Explanation *ret = explaining->ret;
    const struct job *job = explaining->job;
    const struct pool *pool = job_pool(explaining->core, job);

    if (!pool)
        return;
    explain_systems(explaining, pool);
    if (job->state.state == WAFER__JOB__STATE__PENDING) {
        SET(ret, position, schedule_position(explaining->core, job));
        SET(ret, queued, pool->queued);
        explain_score(explaining);
        reasons_add_checklist(explaining->core, job, ret);
    }
}

Wafer__Explanation *explanation_new(const struct request *request, const struct job *job,
                                    const struct facts *facts)
{
    const struct core *core = request->core;
    Wafer__Explanation *ret = NEW(Wafer__Explanation);

    wafer__explanation__init(ret);
    ret->job = job ? view_job(core, job) : MESSAGE_COPY(facts->view);
    if (job)
        view_add_start(core, job, ret->job);
    if (!job_state_is_terminal(ret->job->state) && ret->job->reason) /* or it runs */
        explain_waiting(
            &(struct explaining){ .request = request, .core = core, .job = job, .ret = ret });
    advise(request, job, facts, ret);
    return ret;
}

static void add_permitted(const struct request *request, const struct job *job,
                          const struct facts *facts, Wafer__Explanation *ret)
{
    static const Wafer__Role__Action actions[] = { WAFER__ROLE__ACTION__hold,
                                                   WAFER__ROLE__ACTION__release,
                                                   WAFER__ROLE__ACTION__cancel,
                                                   WAFER__ROLE__ACTION__resume };
    const struct object object = seen_object(request, job, facts);

    for (size_t i = 0; i < ELEMENTS(actions); i++)
        if (rights_permit(request->rights, actions[i], &object))
            MESSAGE_APPEND(ret, actions, text_copy(action_name(actions[i])));
    bool may_read = rights_permit(request->rights, WAFER__ROLE__ACTION__read, &object);
    if (may_read || !results_are_classified(object.level))
        MESSAGE_APPEND(ret, readable, text_copy("metrics"));
    if (!may_read)
        return;
    MESSAGE_APPEND(ret, readable, text_copy("checkpoints"));
    if (job || !(facts->deleted & DATA_LOGS))
        MESSAGE_APPEND(ret, readable, text_copy("logs"));
    Wafer__JobSpec *stored =
        job ? NULL : wafer__job_spec__unpack(NULL, facts->spec.len, facts->spec.data);
    const Wafer__JobSpec *spec = job ? job->spec->message : stored;
    if (spec && spec->program) {
        for (size_t i = 0; i < spec->program->n_command; i++)
            MESSAGE_APPEND(ret, command, text_copy(spec->program->command[i]));
        ret->workdir = text_copy(spec->program->workdir);
    }
    wafer__job_spec__free_unpacked(stored, NULL);
}

/* A program falls back only to the pool that its job file names, because it may not run on another
 * platform. A modelled workload that names none can go to any pool that accepts it. */
static void add_moves(const struct core *core, const struct job *job, Wafer__Explanation *ret)
{
    const Wafer__JobSpec *spec = job->spec->message;
    const struct pool *named = fallback_open(core, job);

    if (job_state_is_terminal(job->state.state) || job->state.next_queue)
        return;
    if (job_is_moved(job) && core_pool(core, job->spec->terms.queue))
        ret->return_pool = text_copy(job->spec->terms.queue);
    if (named)
        MESSAGE_APPEND(ret, fallback_pools, text_copy(named->name));
    if (spec->fallback || spec->program || job_is_moved(job))
        return;
    for (const struct pool *pool = core->pools; pool < core->pools + core->pool_count; pool++)
        if (pool != job_pool(core, job) && !pool->is_cpu && pool_accepts_job(pool, job))
            MESSAGE_APPEND(ret, fallback_pools, text_copy(pool->name));
}

static void add_outputs(struct request *request, const struct job *job, Wafer__Job *view)
{
    Wafer__ShowResponse *show = show_new(request, view, job);

    show->job = NULL;
    wafer__show_response__free_unpacked(show, NULL);
}

void on_explain(struct request *request)
{
    const struct facts *facts;
    struct job *job = seen_target(request, request->message->explain->target, &facts);
    const char *name = request->message->explain->system;

    if (!job && !facts)
        return;
    const struct system *system = name ? system_target(request, name) : NULL;
    if (name && !system)
        return;
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_EXPLANATION);
    Wafer__Explanation *explanation = explanation_new(request, job, facts);
    response->explanation = explanation;
    add_permitted(request, job, facts, explanation);
    if (job) {
        add_moves(request->core, job, explanation);
        explanation->fallback = fallback_explain(request->core, job);
        add_outputs(request, job, explanation->job);
    }
    const struct pool *pool =
        explanation->job->queue ? core_pool(request->core, explanation->job->queue) : NULL;
    if (pool && pool_is_simulated(pool))
        SET(explanation, simulated, true);
    if (system && job && job->state.state == WAFER__JOB__STATE__HELD &&
        job_pool(request->core, job))
        schedule_describe(request->core, job);
    if (system)
        explanation->fit = system_fit_new(request, job, system);

    /* What it has been through is history, of a live job too. */
    struct effect *effect = hand_on(request, EFFECT_HISTORY, explanation->job->id);
    response->id = request->message->id;
    effect->response = response;
    effect->view = MESSAGE_COPY(explanation->job);
    if (job && job_has_systems(job)) {
        struct attempt_description now;
        attempt_describe(request->core, job, request->core->now_us, &now);
        effect->attempt = MESSAGE_COPY(&now.state);
    }
}
