/* The access rules treat a pilot like its job. Only its owner can add runs. */
#include "core/request/jobs/request_pilot.h"

#include <math.h>
#include <string.h>
#include <sysexits.h>

#include "base/hint.h"
#include "base/memory.h"
#include "core/governance/datasets.h"
#include "core/job/dependencies.h"
#include "core/request/jobs/submission.h"
#include "core/serving/service.h"
#include "model/pilot/pilot.h"
#include "plan/estimate.h"
#include "plan/layout.h"
#include "plan/price.h"
#include "plan/total.h"

/* ---- access ---- */

static bool may_act(const struct request *request, Wafer__Role__Action action,
                    const Wafer__Pilot *pilot)
{
    const struct lineage lineage = { .spec = pilot->spec->job };
    const struct object object = { .owner = pilot->uid,
                                   .project = lineage.spec->project,
                                   .level = lineage_label(request->core, lineage).level };

    return rights_permit(request->rights, action, &object);
}

/* NULL: refused. */
static const Wafer__Pilot *permitted_pilot(struct request *request, Wafer__Role__Action action,
                                           const char *name)
{
    const Wafer__Pilot *pilot = pilot_find(request->core, name);

    if (pilot && may_act(request, action, pilot))
        return pilot;
    refuse(request, 0, "E_DENIED", EXIT_DENIED, NULL,
           text_format("pilot '%s' does not exist, or you lack permission", name));
    return NULL;
}

static const Wafer__Pilot *pilot_target(struct request *request, const char *name)
{
    return permitted_pilot(request, request->action, name);
}

bool pilot_may_be_cited(struct request *request, const char *name)
{
    return permitted_pilot(request, WAFER__ROLE__ACTION__show, name);
}

/* False: refused. */
static bool accepts_runs(struct request *request, const Wafer__Pilot *pilot)
{
    if (pilot->uid != request->uid)
        refuse(request, 0, "E_DENIED", EXIT_DENIED, NULL,
               text_format("only the owner of pilot %s can add runs", pilot->name));
    else if (pilot->state != WAFER__PILOT__STATE__OPEN ||
             request->core->now_us >= pilot->spec->end->us)
        refuse(request, 0, "E_ENDED", EXIT_STATE, NULL,
               text_format("pilot %s has ended%s%s" HINT "register a new pilot", pilot->name,
                           pilot->reason ? ": " : "", pilot->reason ? pilot->reason : ""));
    else
        return true;
    return false;
}

/* Frees `errors`. False: refused. */
static bool has_no_errors(struct request *request, struct bind_errors *errors)
{
    bool is_valid = errors->count == 0;

    if (!is_valid)
        refuse(request, 0, "E_FIELD", EX_DATAERR, errors->items[0].field,
               text_copy(errors->items[0].text));
    bind_errors_done(errors);
    return is_valid;
}

/* ---- output ---- */

static bool has_same_workload(const Wafer__JobSpec *a, const Wafer__JobSpec *b)
{
    if (a->workload && b->workload)
        return message_is_equal(&a->workload->base, &b->workload->base);
    if (!a->program || !b->program)
        return false;
    Wafer__Program left = *a->program, right = *b->program;
    left.n_env = right.n_env = 0; /* they come from the submitter's shell */
    return message_is_equal(&left.base, &right.base);
}

static void add_related(const struct request *request, const Wafer__Pilot *pilot,
                        Wafer__Pilot *view)
{
    for (size_t i = 0; i < request->core->pilots.count; i++) {
        const Wafer__Pilot *other = request->core->pilots.items[i];
        if (other == pilot || !(other->n_runs || other->imported_candidate) ||
            !may_act(request, WAFER__ROLE__ACTION__show, other) ||
            !has_same_workload(pilot->spec->job, other->spec->job))
            continue;
        view->related = memory_resize(view->related, view->n_related + 1, sizeof(char *));
        view->related[view->n_related++] = text_copy(other->name);
    }
}

static bool is_classified(const struct core *core, const Wafer__JobSpec *job)
{
    size_t inputs = job->data ? job->data->n_inputs : 0, registered = 0;

    for (size_t i = 0; i < inputs; i++)
        registered += dataset_find(core, job->data->inputs[i]->id) != NULL;
    return job->data && (job->data->has_class_ || (inputs && registered == inputs));
}

/* NULL if the data is unclassified. A pilot that runs jobs needs its class before the first. */
static char *data_class_of(const struct core *core, const Wafer__Pilot *pilot)
{
    const Wafer__JobSpec *job = pilot->spec->job;

    if (!(pilot_runs_jobs(pilot->spec) ? pilot->setting->classified : is_classified(core, job)))
        return NULL;
    return data_label_text(lineage_label(core, (struct lineage){ .spec = job }));
}

/* A list has no jobs, runs or site costs, so that it stays small. */
static Wafer__Pilot *view_pilot(const struct request *request, const Wafer__Pilot *pilot,
                                bool is_listed)
{
    Wafer__Pilot draft = *pilot;
    Wafer__PilotSpec spec = *pilot->spec;
    Wafer__Money spent = *spec.budget;
    owned(free) char *data_class = data_class_of(request->core, pilot);

    spent.micro = pilot_spent(request->core, pilot);
    draft.data_class = data_class;
    draft.snapshot = NULL;
    draft.code = NULL;
    draft.spec = &spec;
    draft.spent = &spent;
    SET(&draft, jobs_planned, pilot_job_count(pilot));
    SET(&draft, jobs_ended, 0);
    SET(&draft, runs_program, spec.job->program != NULL);
    for (size_t i = 0; i < pilot->n_runs; i++)
        draft.jobs_ended += pilot->runs[i]->has_state;
    if (pilot->state != WAFER__PILOT__STATE__CLOSED)
        draft.costs = request->core->pilots.costs;
    if (is_listed || !may_act(request, WAFER__ROLE__ACTION__read, pilot))
        spec.job = NULL;
    if (is_listed) {
        draft.n_runs = 0;
        draft.imported = draft.imported_candidate = NULL;
        draft.costs = NULL;
        return MESSAGE_COPY(&draft);
    }
    Wafer__Pilot *view = MESSAGE_COPY(&draft);
    for (size_t i = 0; i < view->n_runs; i++) {
        const struct job *job = core_job(request->core, view->runs[i]->job);
        if (!view->runs[i]->has_state)
            SET(view->runs[i], state, job ? job->state.state : WAFER__JOB__STATE__LOST);
    }
    add_related(request, pilot, view);
    return view;
}

/* `name` NULL: all pilots that the caller may see. */
static void answer_pilots(struct request *request, const char *name)
{
    const struct pilots *pilots = &request->core->pilots;
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_PILOTS);
    Wafer__PilotList *list = response->pilots = NEW(Wafer__PilotList);

    wafer__pilot_list__init(list);
    LIST_BEGIN(list, "wafer.pilot.list/v1", request->core->now_us, pilots->count, 0);
    for (size_t i = 0; i < pilots->count; i++)
        if (name ? strcmp(pilots->items[i]->name, name) == 0
                 : may_act(request, WAFER__ROLE__ACTION__show, pilots->items[i]))
            list->items[list->total++] = view_pilot(request, pilots->items[i], !name);
    list->n_items = list->total;
    effect_reply(request->core, request->input, response);
}

void on_pilot_list(struct request *request)
{
    const char *name = request->message->pilot_list->name;

    if (!name || pilot_target(request, name))
        answer_pilots(request, name);
}

/* ---- registration ---- */

/* An external arm takes the figures of a pool with its platform. NULL if there is none. */
static const struct pool *pool_like(const struct core *core, const Wafer__PilotArm *arm)
{
    for (size_t i = 0; arm->platform && i < core->pool_count; i++)
        if (strcmp(core->pools[i].platform, arm->platform) == 0)
            return &core->pools[i];
    return arm->platform ? NULL : core_pool(core, arm->pool);
}

static Wafer__PilotSetting__Pool
describe_pool(const struct core *core, const Wafer__PilotSpec *spec, const Wafer__PilotArm *arm)
{
    Wafer__PilotSetting__Pool result = WAFER__PILOT_SETTING__POOL__INIT;
    const struct pool *pool = pool_like(core, arm);

    result.platform = pool ? pool->platform : arm->platform;
    result.systems = pilot_arm_systems(spec, arm);
    if (!pool || strcmp(pool->currency, spec->budget->currency) != 0)
        return result;
    result.price_micro = pool->price_micro;
    result.simulated = !arm->platform && (!pool->is_hardware || !spec->job->program);
    if (!pool->figures)
        return result;
    if (spec->job->workload && !spec->job->program) {
        struct setup setup;
        setup_read(spec->job, pool->figures, result.systems, &setup);
        SET(&result, time_factor, estimate_time_factor(&setup));
    }
    SET(&result, price_assumed, machine_assumes(pool->figures, WAFER__PLATFORM__RESULT__cost));
    if (pool->figures->hardware && pool->figures->hardware->kw)
        SET(&result, kw, decimal_or(pool->figures->hardware->kw, 0));
    if (price_of_ownership_micro(pool->figures))
        SET(&result, ownership_price, (double)price_of_ownership_micro(pool->figures) / 1e6);
    if (result.has_ownership_price && result.price_assumed)
        SET(&result, power_price, price_of_power(pool->figures));
    if (pool->figures->hardware)
        SET(&result, devices, pool->figures->hardware->devices);
    return result;
}

enum { SIZES_MAX = 48, SIZE_GROWTH_MAX = 8 };

struct sizes {
    Wafer__PilotSetting__Size items[SIZES_MAX], *list[SIZES_MAX];
};

/* The modelled times of the baseline on other numbers of systems. Returns how many there are. */
static size_t describe_sizes(const struct core *core, const Wafer__PilotSpec *spec,
                             struct sizes *ret)
{
    const struct pool *pool = pool_like(core, spec->baseline);
    const Wafer__Platform *platform = pool ? pool->figures : NULL;
    uint32_t own = pilot_arm_systems(spec, spec->baseline);
    struct setup setup;
    size_t count = 0;

    if (!spec->job->workload || !platform)
        return 0;
    setup_read(spec->job, platform, own, &setup);
    double own_s = total_best_s(&setup);
    for (setup.systems = 1; setup.systems <= SIZE_GROWTH_MAX * own &&
                            setup.systems <= setup.machine.max_systems && count < SIZES_MAX;
         setup.systems = layout_next_systems(setup.systems)) {
        double ratio = total_best_s(&setup) / own_s;
        if (setup.systems == own || !isnormal(ratio))
            continue;
        Wafer__PilotSetting__Size *size = &ret->items[count];
        wafer__pilot_setting__size__init(size);
        size->systems = setup.systems;
        size->time_ratio = ratio;
        ret->list[count++] = size;
    }
    return count;
}

/* Record the pilot with the site's current prices and classifications. Its pools must exist. */
static void record_with_setting(struct request *request, Wafer__RecordKind kind, Wafer__Pilot next)
{
    const Wafer__PilotSpec *spec = next.spec;
    const Wafer__JobSpec *job = spec->job;
    Wafer__PilotSetting setting = WAFER__PILOT_SETTING__INIT;
    Wafer__PilotSetting__Pool candidate = describe_pool(request->core, spec, spec->candidate);
    Wafer__PilotSetting__Pool baseline = describe_pool(request->core, spec, spec->baseline);
    size_t inputs = job->data ? job->data->n_inputs : 0;
    owned(free) char **datasets = memory_new((inputs + 1) * sizeof(char *));
    owned(free) char *text = text_format("definition %s", next.digest);
    struct job_terms terms;
    struct sizes sizes;

    for (size_t i = 0; i < inputs; i++)
        datasets[i] = job->data->inputs[i]->id;
    job_terms(job, &terms);
    setting.candidate = &candidate;
    setting.baseline = &baseline;
    setting.n_baseline_sizes = describe_sizes(request->core, spec, &sizes);
    setting.baseline_sizes = sizes.list;
    setting.datasets = datasets;
    setting.n_datasets = inputs;
    /* False makes a pilot INVALID. Without jobs, a missing class is only a condition. */
    setting.classified = is_classified(request->core, job) || !pilot_runs_jobs(spec);
    setting.stops_early = job->stop && job->stop->n_when;
    setting.programs_differ = job->fallback && job->fallback->program;
    if (terms.max_steps)
        SET(&setting, steps, terms.max_steps);
    if (job->workload) {
        SET(&setting, batch, terms.batch);
        SET(&setting, tokens_per_step, (uint64_t)terms.batch * terms.seq);
    } else if (spec->tokens_per_step && spec->tokens_per_step->value) {
        SET(&setting, tokens_per_step, spec->tokens_per_step->value);
    }
    next.setting = &setting;
    pilot_record(request->core, kind, &next, text, &request->uid);
}

/* False: refused. */
static bool pool_is_usable(struct request *request, const char *field, const Wafer__PilotArm *arm,
                           const Wafer__Money *budget)
{
    const char *name = arm->pool;
    const struct pool *pool = core_pool(request->core, name);

    if (arm->platform)
        return true;
    owned(free) char *unknown = pool ? NULL : unknown_pool_text(request, "pool", name);
    if (!pool)
        refuse(request, 0, "E_FIELD", EX_DATAERR, field,
               text_format("%s, or set platform instead of pool to import the runs", unknown));
    else if (strcmp(pool->currency, budget->currency) != 0)
        refuse(request, 0, "E_FIELD", EX_DATAERR, "budget",
               text_format("the budget is in %s, but pool %s is priced in %s" HINT
                           "convert the budget and the costs to %s",
                           budget->currency, name, pool->currency, pool->currency));
    else
        return true;
    return false;
}

/* Whether the site would accept each kind of job now. False: refused. */
static bool jobs_are_admitted(struct request *request, const Wafer__PilotSpec *spec)
{
    if (!pool_is_usable(request, "candidate.pool", spec->candidate, spec->budget) ||
        !pool_is_usable(request, "baseline.pool", spec->baseline, spec->budget))
        return false;
    for (Wafer__PilotRun__Kind kind = RUN_KIND(candidate); kind <= RUN_KIND(fallback_drill);
         kind++) {
        if (!pilot_submits(&(Wafer__Pilot){ .spec = (Wafer__PilotSpec *)spec }, kind))
            continue;
        owned(spec_free) Wafer__JobSpec *job = pilot_job_new(spec, kind, pilot_first_seed(spec));
        struct planned planned;

        free(TAKE(request->warning)); /* each kind would repeat it */
        if (!plan_read(request, job, &planned))
            return false;
        free(planned.packed.data);
        wafer__job_data__free_unpacked(planned.data, NULL);
        dependencies_free(planned.after, planned.after_count);
    }
    return true;
}

/* False: refused. */
static bool may_register(struct request *request, const Wafer__PilotSpec *spec)
{
    const struct core *core = request->core;
    size_t own = 0;

    for (size_t i = 0; i < core->pilots.count; i++)
        own += core->pilots.items[i]->uid == request->uid;
    if (!may_act(request, request->action,
                 &(Wafer__Pilot){ .uid = request->uid, .spec = (Wafer__PilotSpec *)spec }))
        refuse(request, 0, "E_DENIED", EXIT_DENIED, NULL,
               text_copy("you lack permission for the project or the data of this pilot"));
    else if (pilot_find(core, spec->name))
        refuse(request, 0, "E_FIELD", EX_DATAERR, "name",
               text_format("pilot %s already exists and cannot be changed" HINT
                           "choose another name with --set name=NAME",
                           spec->name));
    else if (own >= LIMIT_PILOTS_PER_UID)
        refuse(request, 0, "E_FIELD", EX_DATAERR, NULL,
               text_format("you have reached the limit of %d pilots", LIMIT_PILOTS_PER_UID));
    else if (spec->end->us <= core->now_us)
        refuse(request, 0, "E_FIELD", EX_DATAERR, "end", text_copy("must be in the future"));
    else
        return true;
    return false;
}

void on_pilot_new(struct request *request)
{
    Wafer__PilotSpec completed = *request->message->pilot_new->spec, *spec = &completed;
    Wafer__Pilot pilot = WAFER__PILOT__INIT;
    struct bind_errors errors = { .count = 0 };
    owned(buffer_done) struct buffer packed = BUFFER_EMPTY;
    owned(free) Wafer__Time *now = view_time(request->core->now_us);
    struct digest digest;
    char hex[DIGEST_HEX_SIZE];

    pilot_spec_check(&(struct bind_report){ .errors = &errors }, spec);
    if (!has_no_errors(request, &errors))
        return;
    Wafer__JobSpec job = *spec->job;
    if (!job.project) /* all runs and all later checks use the same project */
        job.project = (char *)submission_default_project(request, &job);
    spec->job = &job;
    if (!jobs_are_admitted(request, spec) || !may_register(request, spec))
        return;
    message_pack(&spec->base, &packed);
    digest_of(buffer_data(&packed), packed.length, &digest);
    digest_hex(&digest, hex);
    pilot.name = spec->name;
    pilot.uid = request->uid;
    pilot.created_at = now;
    pilot.digest = hex;
    pilot.spec = spec;
    record_with_setting(request, WAFER__RECORD_KIND__PILOT_REGISTERED, pilot);
    answer_pilots(request, spec->name);
}

/* ---- runs ---- */

static void submit_next(struct request *request, const Wafer__Pilot *pilot)
{
    Wafer__PilotRun run = pilot_run_at(pilot, (uint32_t)pilot->n_runs);
    owned(spec_free) Wafer__JobSpec *template = pilot_template(pilot);
    Wafer__PilotSpec spec = *pilot->spec;
    Wafer__SubmitRequest submit = WAFER__SUBMIT_REQUEST__INIT;

    spec.job = template;
    owned(spec_free) Wafer__JobSpec *job = pilot_job_new(&spec, run.kind, run.seed);
    run.job = request->core->next_job;
    submit.spec = job;
    submit.has_hold = submit.hold = pilot->snapshot && !pilot->n_runs; /* until it is stored */
    submission_handle(request, &submit, pilot);
    if (request->core->next_job != run.job)
        pilot_record_run(request->core, pilot, &run);
}

/* Fix the pilot's code and setting. False: refused. */
static bool start(struct request *request, const Wafer__Pilot *pilot)
{
    const Wafer__PilotLaunchRequest *asked = request->message->pilot_launch;
    const Wafer__Program *program = pilot->spec->job->program;
    Wafer__Pilot next = *pilot;
    Wafer__PilotSpec spec = *pilot->spec;

    next.snapshot = program && program->snapshot ? asked->snapshot : NULL;
    next.code = asked->code;
    if (program && program->snapshot && !(next.snapshot && next.snapshot->digest)) {
        refuse(request, 0, "E_FIELD", EX_DATAERR, "program.snapshot",
               text_copy("the request lacks the snapshot of the pilot"));
        return false;
    }
    owned(spec_free) Wafer__JobSpec *template = pilot_template(&next);
    spec.job = template;
    if (!jobs_are_admitted(request, &spec))
        return false;
    free(TAKE(request->warning));
    record_with_setting(request, WAFER__RECORD_KIND__PILOT_STARTED, next);
    return true;
}

void on_pilot_launch(struct request *request)
{
    const Wafer__PilotLaunchRequest *asked = request->message->pilot_launch;
    const Wafer__Pilot *pilot = pilot_target(request, asked->name);

    if (!pilot || !accepts_runs(request, pilot))
        return;
    if (asked->index != pilot->n_runs || asked->index >= pilot_job_count(pilot)) {
        answer_pilots(request, asked->name); /* a repeated request */
        return;
    }
    if (asked->index > 0 || start(request, pilot))
        submit_next(request, pilot_find(request->core, asked->name));
}

void on_pilot_import(struct request *request)
{
    const Wafer__PilotImportRequest *asked = request->message->pilot_import;
    const Wafer__Pilot *pilot = pilot_target(request, asked->name);
    struct bind_errors errors = { .count = 0 };

    if (!pilot || !accepts_runs(request, pilot))
        return;
    Wafer__Pilot next = *pilot;
    Wafer__Baseline runs = *asked->baseline;
    Wafer__Baseline **slot = asked->candidate ? &next.imported_candidate : &next.imported;
    Wafer__PilotRun__Kind arm = asked->candidate ? RUN_KIND(candidate) : RUN_KIND(baseline);
    if (pilot->n_runs && (*slot || pilot_submits(pilot, arm))) {
        refuse(request, 0, "E_STATE", EXIT_STATE, NULL,
               text_format("pilot %s has started, so its %s is fixed" HINT
                           "register a new pilot, and import before 'wafer pilot run'",
                           pilot->name, pilot_kind_name(arm)));
        return;
    }
    pilot_baseline_check(&(struct bind_report){ .errors = &errors }, asked->baseline);
    if (!pilot_trains(pilot->spec))
        bind_refuse(&(struct bind_report){ .errors = &errors }, "name",
                    "the pilot compares only serving, so it takes no runs");
    if (!has_no_errors(request, &errors))
        return;
    owned(free) char *text = text_format("%zu %sruns from %s", runs.n_runs,
                                         asked->candidate ? "candidate " : "", runs.source);
    runs.n_notes = 0;
    runs.has_replaced = *slot != NULL;
    runs.replaced = *slot ? (*slot)->replaced + 1 : 0;
    *slot = &runs;
    pilot_record(request->core, WAFER__RECORD_KIND__PILOT_BASELINE_IMPORTED, &next, text,
                 &request->uid);
    answer_pilots(request, asked->name);
}

void on_pilot_close(struct request *request)
{
    const Wafer__PilotCloseRequest *asked = request->message->pilot_close;
    const Wafer__Pilot *pilot = pilot_target(request, asked->name);

    if (!pilot)
        return;
    for (size_t i = 0; !asked->cancel && i < pilot->n_runs; i++)
        if (!pilot->runs[i]->has_state) {
            refuse(request, 0, "E_STATE", EXIT_STATE, NULL,
                   text_format("pilot %s has active jobs" HINT "add --yes to cancel them",
                               pilot->name));
            return;
        }
    if (pilot->state != WAFER__PILOT__STATE__CLOSED)
        pilot_end(request->core, pilot, WAFER__PILOT__STATE__CLOSED, asked->reason, &request->uid);
    answer_pilots(request, asked->name);
}

static bool serves_from(const struct core *core, const struct service *service, const char *pool)
{
    for (size_t i = 0; i < service->state->n_replicas; i++) {
        const struct job *job = core_job(core, service->state->replicas[i]->job);
        if (job && !service->state->replicas[i]->standby && strcmp(job_queue(job), pool) != 0)
            return false;
    }
    return service->state->n_replicas > 0;
}

static bool may_call(const struct request *request, const struct service *service)
{
    const struct object object = service_object(request->core, service);

    return rights_permit(request->rights, WAFER__ROLE__ACTION__call, &object);
}

/* The systems of the replicas, including standbys. */
static uint32_t systems_of(const struct core *core, const struct service *service)
{
    size_t systems = 0;

    for (size_t i = 0; i < service->state->n_replicas; i++) {
        const struct job *job = core_job(core, service->state->replicas[i]->job);
        systems += job ? job->state.n_systems : 0;
    }
    return (uint32_t)systems;
}

/* Whether a benchmark that starts now would end before the pilot does. False: refused. */
static bool has_time_for_benchmark(struct request *request, const Wafer__Pilot *pilot)
{
    const Wafer__PilotServing *serving = pilot->spec->serving;
    int64_t duration_us = serving && serving->duration ? serving->duration->us : BENCH_DEFAULT_US;

    if (duration_us < pilot->spec->end->us - request->core->now_us)
        return true;
    refuse(request, 0, "E_ENDED", EXIT_STATE, NULL,
           text_format("pilot %s would end before the benchmark does" HINT "register a new pilot",
                       pilot->name));
    return false;
}

/* Each arm has one benchmark that counts, so that a bad result cannot be replaced. An external arm
 * takes any URL, or any service that the user may call. */
void on_pilot_bench(struct request *request)
{
    const Wafer__PilotBenchRequest *asked = request->message->pilot_bench;
    const Wafer__Pilot *pilot = pilot_target(request, asked->name);
    const struct service *service = service_named(request->core, asked->service);

    if (!pilot || !accepts_runs(request, pilot))
        return;
    Wafer__Pilot next = *pilot;
    Wafer__ServeBench__Round round = *asked->round;
    const Wafer__PilotSpec *spec = pilot->spec;
    bool is_own = service && service->state->uid == request->uid;
    bool is_candidate = asked->has_arm
                            ? asked->arm == RUN_KIND(candidate)
                            : is_own && serves_from(request->core, service, spec->candidate->pool);
    const Wafer__PilotArm *arm = is_candidate ? spec->candidate : spec->baseline;
    bool is_in_pool = is_own && serves_from(request->core, service, arm->pool);
    bool is_declared =
        asked->has_arm && (!service || (arm->platform && may_call(request, service)));
    const char *problem = NULL;

    if (!is_in_pool && !is_declared)
        problem = asked->has_arm
                      ? "the service must be yours, and run in the pool of its arm" HINT
                        "start your own service there, or give the URL from 'wafer serve show' "
                        "and a token in OPENAI_API_KEY"
                      : "the service must be yours, and run in the pool of an arm" HINT
                        "for an external arm, add --arm";
    else if (pilot_benchmark_counts(pilot, is_candidate ? RUN_KIND(candidate) : RUN_KIND(baseline)))
        problem = "the pilot already has a benchmark of this arm";
    if (problem) {
        refuse(request, 0, "E_STATE", EXIT_STATE, NULL, text_copy(problem));
        return;
    }
    if (asked->check_only) {
        if (has_time_for_benchmark(request, pilot))
            answer_pilots(request, asked->name);
        return;
    }
    const struct pool *pool = is_declared ? NULL : core_pool(request->core, arm->pool);
    bool is_simulated = service ? service->state->current->simulated != NULL : asked->simulated;
    bool is_untested = pool && !is_simulated && !pool->is_hardware;
    round.first_error = NULL;
    if (round.n_failures > LIMIT_BENCH_STATUSES)
        round.n_failures = LIMIT_BENCH_STATUSES;
    if (service) { /* its status 429 means that it is overloaded, which is a result */
        round.has_rate_limited = false;
        round.rate_limited = 0;
    }
    if (is_candidate && pilot->candidate_serving)
        SET(&next, candidate_serving_discarded, pilot->candidate_serving_discarded + 1);
    if (!is_candidate && pilot->baseline_serving)
        SET(&next, baseline_serving_discarded, pilot->baseline_serving_discarded + 1);
    round.systems = pool ? systems_of(request->core, service) : 0;
    round.has_systems = round.systems > 0;
    *(is_candidate ? &next.candidate_serving : &next.baseline_serving) = &round;
    *(is_candidate ? &next.candidate_serving_source : &next.baseline_serving_source) =
        asked->service;
    if (is_simulated)
        SET(&next, serving_simulated, true);
    if (is_candidate)
        SET(&next, serving_untested, is_untested);
    else
        SET(&next, baseline_serving_untested, is_untested);
    pilot_record(request->core, WAFER__RECORD_KIND__PILOT_BENCHED, &next, asked->service,
                 &request->uid);
    answer_pilots(request, asked->name);
}
