#include "simulate/trace_run.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/list.h"
#include "base/minmax.h"
#include "base/sort.h"
#include "base/timers.h"
#include "engine/modelled/phases.h"
#include "model/job/job.h"
#include "model/job_name.h"
#include "model/message.h"

/* The messages at a job's start and end take time. It gets so many steps less, so that it ends just
 * before its recorded end, which may be its limit. */
#define SPARED_STEPS 2
/* An estimate is raised this long before it expires, which is after the end of an undisturbed run.
 */
#define RAISE_AHEAD_US 1000
#define MIB            (INT64_C(1) << 20)

struct recorded_job {
    struct timer raise;                    /* set while it runs with an estimate */
    int64_t estimate_us;                   /* its limit, if that is only an estimate; else 0 */
    int64_t wait_us;                       /* for its first start */
    int64_t requeued_us, held_us, left_us; /* the last is the end of its latest attempt */
    int64_t cost_micro;
    uint32_t attempts;
    uint8_t level;   /* of its priority */
    uint8_t loss;    /* LOSS_KINDS: it has completed */
    bool is_settled; /* it was refused, has ended or is held */
    bool has_ended;
    uint64_t id; /* 0: it was refused */
};

struct trace_run {
    const struct study *study;
    const struct alternative *alternative;
    const struct trace_input *input;
    struct core *core;
    struct virtual_site *site;
    struct recorded_job *jobs; /* as in the trace */
    uint32_t *index_of_id;     /* from `first_id` */
    uint64_t first_id;
    size_t arrived_count, settled_count;
    struct timers raises;
    struct trace_result *result;
};

static size_t index_of(const struct trace_run *run, const struct recorded_job *job)
{
    return (size_t)(job - run->jobs);
}

static int64_t arrival_us(const struct trace_run *run, size_t i)
{
    return run->study->start_us + trace_input_arrival_s(run->input, i) * SECOND_US;
}

static int64_t eligible_us(const struct trace_run *run, size_t i)
{
    return arrival_us(run, i) + run->input->trace.jobs[i].delay_s * SECOND_US;
}

static size_t pool_of(const struct trace_run *run, size_t i)
{
    return alternative_find_pool(run->alternative,
                                 run->input->pools.items[run->input->queues.of_job[i]]);
}

static void set_settled(struct trace_run *run, struct recorded_job *job, bool is_settled)
{
    run->settled_count = run->settled_count - job->is_settled + is_settled;
    job->is_settled = is_settled;
}

/* `reason` and `detail` say why the job has not completed. `detail` may be NULL. */
static void set_loss(struct trace_run *run, struct recorded_job *job, enum trace_loss loss,
                     const char *reason, const char *detail)
{
    char **example = &run->result->examples[loss];

    job->loss = (uint8_t)loss;
    if (!*example)
        *example =
            text_format("job %" PRIu64 ": %s%s%s", run->input->trace.jobs[index_of(run, job)].id,
                        reason, detail ? ": " : "", detail ?: "");
}

static void set_ended(struct trace_run *run, struct recorded_job *job)
{
    job->has_ended = true;
    set_settled(run, job, true);
    if (run->study->on_progress)
        run->study->on_progress(run->study->userdata, 1);
}

/* ---- records ---- */

static void expect_raise(struct trace_run *run, struct recorded_job *job,
                         const Wafer__JobState *state)
{
    int64_t left_us = job->estimate_us - job->held_us - RAISE_AHEAD_US;

    timer_set(&run->raises, &job->raise,
              job->estimate_us && state->n_systems ? state->granted_us + left_us : INT64_MAX);
}

static void add_attempt(struct trace_run *run, struct recorded_job *job, int64_t granted_us,
                        int64_t ended_us, int64_t cost_micro)
{
    size_t i = index_of(run, job);

    if (job->attempts++)
        job->requeued_us += granted_us - job->left_us;
    else
        job->wait_us = granted_us - eligible_us(run, i);
    job->left_us = ended_us;
    job->held_us += ended_us - granted_us;
    job->cost_micro += cost_micro;
    run->result->end_s = fmax(run->result->end_s, (double)(ended_us - run->study->start_us) / 1e6);
    run->result->busy_hours[pool_of(run, i)] +=
        (double)(ended_us - granted_us) / (double)HOUR_US * run->input->trace.jobs[i].systems;
}

void trace_run_on_record(struct trace_run *run, const Wafer__Record *record)
{
    struct recorded_job *job = &run->jobs[run->index_of_id[record->job - run->first_id]];
    const Wafer__AttemptState *attempt = record->attempt;
    const Wafer__JobState *state = record->job_state;

    if (attempt)
        add_attempt(run, job, attempt->granted_us, attempt->ended_us, attempt->cost_micro);
    if (!state || job->has_ended)
        return;
    expect_raise(run, job, state);
    if (record->kind != WAFER__RECORD_KIND__JOB_ENDED) {
        set_settled(run, job, state->state == WAFER__JOB__STATE__HELD);
        return;
    }
    set_ended(run, job);
    if (state->state != WAFER__JOB__STATE__SUCCEEDED)
        set_loss(run, job,
                 state->state == WAFER__JOB__STATE__TIMEOUT ? LOSS_TIMED_OUT : LOSS_UNFINISHED,
                 cause_name(state->cause), state->detail);
}

/* ---- requests ---- */

/* Change a job as the operator. Returns false if the policy forbids that. */
static bool update(struct trace_run *run, const struct recorded_job *job, const char *assignment)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__UpdateRequest body = WAFER__UPDATE_REQUEST__INIT;
    Wafer__Target target = WAFER__TARGET__INIT;

    SET(&target, job, job->id);
    body.target = &target;
    body.set = (char *[]){ (char *)assignment };
    body.n_set = 1;
    request.body_case = WAFER__REQUEST__BODY_UPDATE;
    request.update = &body;
    Wafer__Response *response = virtual_site_ask(run->site, &request);
    bool is_changed = response && response->body_case != WAFER__RESPONSE__BODY_ERROR;
    wafer__response__free_unpacked(response, NULL);
    return is_changed;
}

/* If a quota forbids the estimate, the job keeps the limit that it has. */
static void set_estimate(struct trace_run *run, struct recorded_job *job, int64_t estimate_us)
{
    char assignment[40];

    snprintf(assignment, sizeof(assignment), "limit=%" PRId64 "s", estimate_us / SECOND_US);
    job->estimate_us = estimate_us; /* the record of the update sets the timer */
    if (update(run, job, assignment))
        return;
    job->estimate_us = 0;
    timer_clear(&run->raises, &job->raise);
}

/* The excess over the run time doubles, so that a long delay needs few updates. */
static void raise_estimate(struct trace_run *run, struct recorded_job *job)
{
    int64_t run_us = run->input->trace.jobs[index_of(run, job)].run_s * SECOND_US;

    set_estimate(run, job, job->estimate_us + max_i64(job->estimate_us - run_us, MINUTE_US));
}

/* A policy cannot name a project whose name is invalid, so any other name will do for it. */
static char *project_of(const struct trace *trace, const struct trace_job *job)
{
    char room[TRACE_NUMBER_SIZE];
    const char *name = trace_name(trace->labels, job->project, room);

    if (!job->project)
        return NULL;
    return job_name_is_valid(name) ? text_copy(name)
                                   : text_format("recorded-project-%" PRIu32, job->project);
}

/* If `priority` is 0, the controller takes it from the QOS or the defaults. `qos` may be NULL. */
static Wafer__Response *ask_to_submit(struct trace_run *run, size_t i, uint32_t priority, char *qos)
{
    const struct trace_job *job = &run->input->trace.jobs[i];
    owned(free) char *project = project_of(&run->input->trace, job);
    Wafer__JobSpec spec = *run->alternative->recorded;
    Wafer__Workload workload = *spec.workload;
    Wafer__SystemsSpec systems = *spec.systems;
    Wafer__Count steps = *workload.steps;
    Wafer__Size memory = WAFER__SIZE__INIT;
    Wafer__Limit limit = WAFER__LIMIT__INIT;
    Wafer__ZonedTime begin = WAFER__ZONED_TIME__INIT;
    Wafer__Priority named = WAFER__PRIORITY__INIT;
    Wafer__SubmitRequest body = WAFER__SUBMIT_REQUEST__INIT;
    Wafer__Request request = WAFER__REQUEST__INIT;

    steps.value = (uint64_t)(job->run_s * SECOND_US / RECORDED_STEP_US - SPARED_STEPS);
    systems.count = job->systems;
    limit.us = job->request_s * SECOND_US;
    begin.us = eligible_us(run, i);
    named.value = priority;
    memory.bytes = (int64_t)(job->host_memory_bytes + MIB - 1) / MIB * MIB;
    workload.steps = &steps;
    workload.has_cpus = job->cpus > 0;
    workload.cpus = job->cpus;
    workload.host_memory = memory.bytes ? &memory : NULL;
    spec.workload = &workload;
    spec.systems = &systems;
    spec.limit = job->lacks_limit ? NULL : &limit;
    spec.begin = job->delay_s ? &begin : NULL;
    spec.priority = priority ? &named : NULL;
    spec.qos = qos;
    spec.project = project;
    spec.queue = (char *)run->alternative->pools[pool_of(run, i)].name;
    body.spec = &spec;
    SET(&body, brief, true);
    request.body_case = WAFER__REQUEST__BODY_SUBMIT;
    request.submit = &body;
    return virtual_site_ask_as(run->site, trace_input_uid(run->input, i), &request);
}

static void refuse(struct trace_run *run, struct recorded_job *job, const char *reason)
{
    set_loss(run, job, LOSS_REFUSED, reason, NULL);
    set_ended(run, job);
}

/* The stored job has the priority and the limit that the policy has given it. */
static void take_defaults(struct trace_run *run, struct recorded_job *job)
{
    const struct facts facts = core_live_facts(run->core, job->id);
    const Wafer__JobClass *class = facts.state->job_class;
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, facts.spec.len, facts.spec.data);
    uint32_t own = spec->priority ? spec->priority->value : PRIORITY_DEFAULT;

    job->level = (uint8_t)priority_level(class ? class->priority : own);
    if (!spec->limit)
        set_estimate(run, job, run->input->trace.jobs[index_of(run, job)].run_s * SECOND_US);
    wafer__job_spec__free_unpacked(spec, NULL);
}

/* `qos` may be NULL. */
static uint32_t priority_of(const Wafer__Qos *qos)
{
    uint32_t priority;

    return qos && priority_parse(qos->priority, &priority, NULL) == 0 ? priority : PRIORITY_DEFAULT;
}

/* A user cannot submit at p0. `qos` may be NULL, or have another priority. */
static void make_urgent(struct trace_run *run, const struct recorded_job *job,
                        const Wafer__Qos *qos)
{
    owned(free) char *assignment = priority_of(qos) <= PRIORITY_OPERATOR
                                       ? text_format("qos=%s", qos->name)
                                       : text_copy("priority=p0");

    update(run, job, assignment);
}

static void submit(struct trace_run *run, size_t i)
{
    const struct trace_job *recorded = &run->input->trace.jobs[i];
    const Wafer__Scheduling *policy = run->alternative->settings->scheduling;
    const Wafer__Qos *qos = trace_input_qos(run->input, policy, i);
    uint32_t own = trace_input_priority(run->input, policy, i);
    uint32_t requested = own ?: priority_of(qos);
    bool needs_operator = requested <= PRIORITY_OPERATOR;
    struct recorded_job *job = &run->jobs[i];
    uint64_t id = core_next_job(run->core);

    job->loss = LOSS_KINDS;
    job->level = (uint8_t)priority_level(requested); /* if it is refused */
    if (recorded->width > run->alternative->pools[pool_of(run, i)].count) {
        refuse(run, job, "it needs more systems than the pool has");
        return;
    }
    run->index_of_id[id - run->first_id] = (uint32_t)i;
    Wafer__Response *response = needs_operator ? ask_to_submit(run, i, 0, NULL)
                                               : ask_to_submit(run, i, own, qos ? qos->name : NULL);
    if (response->body_case == WAFER__RESPONSE__BODY_ERROR) {
        refuse(run, job, response->error->message);
    } else {
        job->id = id;
        if (needs_operator)
            make_urgent(run, job, qos);
        take_defaults(run, job);
    }
    wafer__response__free_unpacked(response, NULL);
}

static int64_t next_arrival_us(const struct trace_run *run)
{
    bool has_more = run->arrived_count < run->input->trace.count;

    return has_more ? arrival_us(run, run->arrived_count) : INT64_MAX;
}

int64_t trace_run_next_us(const struct trace_run *run)
{
    const struct timer *raise = timers_first(&run->raises);

    return min_i64(next_arrival_us(run), raise ? raise->due_us : INT64_MAX);
}

void trace_run_on_time(struct trace_run *run)
{
    int64_t now_us = virtual_site_now_us(run->site);

    for (struct timer *raise; (raise = timers_first(&run->raises)) && raise->due_us <= now_us;)
        raise_estimate(run, CONTAINER_OF(raise, struct recorded_job, raise));
    while (next_arrival_us(run) <= now_us)
        submit(run, run->arrived_count++);
}

bool trace_run_is_done(const struct trace_run *run)
{
    return run->settled_count == run->input->trace.count;
}

/* ---- figures ---- */

/* No record has the attempt that runs when the simulation stops. */
static void close_job(struct trace_run *run, struct recorded_job *job)
{
    const Wafer__JobState *state = core_live_facts(run->core, job->id).state;
    int64_t now_us = virtual_site_now_us(run->site);
    Wafer__Job *view =
        run->result->examples[LOSS_UNFINISHED] ? NULL : core_view(run->core, job->id);

    if (state->n_systems)
        add_attempt(run, job, state->granted_us, now_us, running_cost_micro(state, now_us));
    set_loss(run, job, LOSS_UNFINISHED, job_state_name(state->state),
             view && view->reason ? view->reason->detail : NULL);
    wafer__job__free_unpacked(view, NULL);
}

enum { FIGURES_OF_JOB = 4 };

static void list_figures(const struct trace_run *run, size_t i,
                         struct trace_figures *ret[static FIGURES_OF_JOB])
{
    ret[0] = &run->result->all;
    ret[1] = &run->result->priorities[run->jobs[i].level];
    ret[2] = &run->result->queues[run->input->queues.of_job[i]];
    ret[3] = &run->result->projects[run->input->projects.of_job[i]];
}

static void add_job(struct trace_figures *figures, const struct recorded_job *job,
                    const struct trace_job *recorded)
{
    double hours = trace_system_s(recorded) / 3600;

    figures->jobs++;
    figures->started += job->attempts > 0;
    figures->restarts += job->attempts ? job->attempts - 1 : 0;
    figures->recorded_hours += hours;
    figures->held_hours += (double)job->held_us / (double)HOUR_US * recorded->systems;
    figures->cost += (double)job->cost_micro / 1e6;
    if (job->loss < LOSS_KINDS) {
        figures->losses[job->loss].jobs++;
        figures->losses[job->loss].recorded_hours += hours;
    }
}

/* The jobs come by rising wait. The 95th percentile is by the nearest rank. */
static void add_wait(struct trace_figures *figures, const struct recorded_job *job)
{
    figures->mean_wait_s += (double)job->wait_us / 1e6 / figures->started;
    figures->mean_requeued_s += (double)job->requeued_us / 1e6 / figures->started;
    if (100 * figures->ranked++ < 95 * (uint64_t)figures->started)
        figures->wait_95_s = (double)job->wait_us / 1e6;
}

static int by_wait(const void *a, const void *b)
{
    const struct recorded_job *one = *(void *const *)a, *other = *(void *const *)b;

    return (one->wait_us > other->wait_us) - (one->wait_us < other->wait_us);
}

static bool may_preempt(const struct trace_run *run)
{
    const struct trace_figures *levels = run->result->priorities;

    for (unsigned by = 0; by < PRIORITY_LEVELS; by++)
        for (unsigned of = 0; of < PRIORITY_LEVELS; of++)
            if (levels[by].jobs > 0 && levels[of].jobs > 0 &&
                preemption_allows(run->core, priority_of_level(by), priority_of_level(of)))
                return true;
    return false;
}

struct trace_result *trace_run_finish(struct trace_run *run)
{
    const struct trace *trace = &run->input->trace;
    owned(free) void **started = (void **)memory_new(trace->count * sizeof(void *));
    struct trace_figures *figures[FIGURES_OF_JOB];
    size_t count = 0;

    for (size_t i = 0; i < trace->count; i++) {
        if (!run->jobs[i].has_ended)
            close_job(run, &run->jobs[i]);
        list_figures(run, i, figures);
        for (size_t n = 0; n < FIGURES_OF_JOB; n++)
            add_job(figures[n], &run->jobs[i], &trace->jobs[i]);
        if (run->jobs[i].attempts)
            started[count++] = &run->jobs[i];
    }
    sort_stable((void *)started, count, sizeof(*started), by_wait);
    for (size_t i = 0; i < count; i++) {
        list_figures(run, index_of(run, started[i]), figures);
        for (size_t n = 0; n < FIGURES_OF_JOB; n++)
            add_wait(figures[n], started[i]);
    }
    run->result->may_preempt = may_preempt(run);
    return TAKE(run->result);
}

struct trace_result *trace_result_free(struct trace_result *result)
{
    if (!result)
        return NULL;
    for (size_t i = 0; i < LOSS_KINDS; i++)
        free(result->examples[i]);
    free(result->queues);
    free(result->projects);
    free(result);
    return NULL;
}

struct trace_run *trace_run_new(const struct study *study, const struct alternative *alternative,
                                struct core *core, struct virtual_site *site)
{
    const struct trace_input *input = study->trace;
    struct trace_run *run = NEW(struct trace_run);

    *run = (struct trace_run){
        .study = study,
        .alternative = alternative,
        .input = input,
        .core = core,
        .site = site,
        .jobs = memory_new(input->trace.count * sizeof(*run->jobs)),
        .index_of_id = memory_new(input->trace.count * sizeof(*run->index_of_id)),
        .first_id = core_next_job(core),
        .result = NEW(struct trace_result),
    };
    run->result->queues = memory_new(input->queues.names.count * sizeof(struct trace_figures));
    run->result->projects = memory_new(input->projects.names.count * sizeof(struct trace_figures));
    return run;
}

struct trace_run *trace_run_free(struct trace_run *run)
{
    if (!run)
        return NULL;
    timers_done(&run->raises);
    trace_result_free(run->result);
    free(run->index_of_id);
    free(run->jobs);
    free(run);
    return NULL;
}
