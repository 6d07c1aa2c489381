#include "simulate/trial.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <string.h>
#include <sysexits.h>

#include "api/report.h"
#include "base/minmax.h"
#include "config/policy_files.h"
#include "model/job/job.h"
#include "model/message.h"
#include "virtual/site.h"

struct observed_job {
    size_t file;
    struct report_past past;
    int64_t eligible_us;   /* when its `begin` and `after` were met */
    int64_t settled_us;    /* when it ended or was held; only if `is_settled` */
    size_t pool;           /* of its latest attempt */
    size_t timeline_index; /* see timeline_on_job() */
    bool is_settled;       /* it has ended or is held; no person is there to release it */
    bool has_ended;
};

struct observer {
    const struct study *study;
    const struct alternative *alternative;
    struct trial *trial;
    struct timeline *timeline; /* or NULL */
    uint64_t seed;
    struct core *core;
    struct virtual_site *site;
    struct observed_job *jobs;     /* by job ID */
    const Wafer__JobSpec *refused; /* the job that the core has refused, or NULL */
    struct trace_run *recorded;    /* or NULL */
    uint64_t settled_count;
    int64_t until_us; /* of the current virtual_site_run() */
    bool must_return; /* from it */
};

/* ---- records ---- */

/* The job has waited for systems until `until_us`. The sums have only its first wait. */
static void add_wait(struct observer *observer, const struct observed_job *job, int64_t until_us)
{
    size_t count = job->past.attempt_count;
    int64_t since_us = count ? job->past.attempts[count - 1]->ended_us : job->eligible_us;

    if (!count)
        observer->trial->files[job->file].wait_s += fmax((double)(until_us - since_us) / 1e6, 0);
    if (observer->timeline)
        timeline_add_wait(observer->timeline, since_us, until_us);
}

static void add_attempt(struct observer *observer, struct observed_job *job,
                        const Wafer__AttemptState *attempt)
{
    struct job_sums *sums = &observer->trial->files[job->file];
    size_t pool = alternative_find_pool(observer->alternative, attempt->pool);
    Wafer__AttemptState brief = *attempt;

    assert(pool < observer->alternative->pool_count);
    sums->cost += (double)attempt->cost_micro / 1e6;
    add_wait(observer, job, attempt->granted_us);
    sums->restarts += attempt->attempt > 1;
    sums->moves += pool != job->pool;
    job->pool = pool;
    observer->trial->busy_hours[pool] += (double)(attempt->ended_us - attempt->granted_us) /
                                         (double)HOUR_US * (double)attempt->n_systems;
    brief.n_systems = 0; /* the ETTR does not need their names */
    report_add_attempt(&job->past, &brief);
}

/* Only the first problem of a seed is kept. */
static void note_problem(struct observer *observer, const Wafer__JobState *state,
                         const char *reason, const char *detail)
{
    if (observer->trial->problem)
        return;
    Wafer__Simulation__Unfinished *problem =
        message_create(&wafer__simulation__unfinished__descriptor);
    const Wafer__JobSpec *spec = observer->alternative->specs[observer->jobs[state->id].file];
    struct job_terms terms;

    job_terms(spec, &terms);
    SET(problem, retry_max, terms.retry_max);
    problem->seeds = 1;
    problem->seed = observer->seed;
    problem->job = text_copy(spec->name);
    problem->state = text_copy(job_state_name(state->state));
    problem->reason = text_copy(reason);
    problem->detail = detail ? text_copy(detail)
                             : text_format("it had saved step %" PRIu64, state->committed_step);
    observer->trial->problem = problem;
}

static void add_end(struct observer *observer, const struct observed_job *job, int64_t end_us)
{
    struct job_sums *sums = &observer->trial->files[job->file];

    sums->end_s = fmax(sums->end_s, (double)(end_us - observer->study->start_us) / 1e6);
}

static bool awaits_dependency(const Wafer__Job *view)
{
    for (size_t i = 0; i < view->n_after; i++)
        if (view->after[i]->status == WAFER__JOB__AFTER__STATUS__WAITING)
            return true;
    return false;
}

/* Count a job that has no systems, and that gets none after `end_us`. */
static void add_idle_job(struct observer *observer, const struct observed_job *job,
                         const Wafer__Job *view, int64_t end_us)
{
    struct job_sums *sums = &observer->trial->files[job->file];
    Wafer__JobReport *report = report_new(view, &job->past, end_us);

    add_end(observer, job, end_us);
    if (!awaits_dependency(view))
        add_wait(observer, job, end_us);
    if (report->faults) {
        sums->useful_s += (double)report->faults->useful_s;
        sums->allocated_s += (double)report->faults->allocated_s;
    }
    wafer__job_report__free_unpacked(report, NULL);
}

/* A job that stops at its cost limit succeeds, but has not done its work. */
static void on_job_ended(struct observer *observer, struct observed_job *job,
                         const Wafer__Record *record)
{
    const Wafer__JobState *state = record->job_state;

    if (state->state != WAFER__JOB__STATE__SUCCEEDED || state->cause == WAFER__CAUSE__STOP_COST)
        note_problem(observer, state, cause_name(state->cause), state->detail);
    else
        observer->trial->files[job->file].unfinished--;
    add_idle_job(observer, job, record->view, state->ended_us);
    report_past_done(&job->past);
    job->has_ended = true;
}

static void on_job_record(struct observer *observer, const Wafer__Record *record)
{
    const struct alternative *alternative = observer->alternative;
    const Wafer__JobState *state = record->job_state;
    struct observed_job *job = &observer->jobs[record->job];

    if (observer->timeline)
        timeline_on_job(observer->timeline, alternative, job->file, &job->timeline_index, record);
    if (record->kind == WAFER__RECORD_KIND__DEPENDENCY_SETTLED)
        job->eligible_us = max_i64(job->eligible_us, record->time_us);
    if (record->attempt)
        add_attempt(observer, job, record->attempt);
    if (!state)
        return;
    if (record->kind == WAFER__RECORD_KIND__JOB_ENDED)
        on_job_ended(observer, job, record);
    if (!job->is_settled)
        job->settled_us = record->time_us;
    observer->settled_count -= job->is_settled;
    job->is_settled =
        state->state == WAFER__JOB__STATE__HELD || job_state_is_terminal(state->state);
    observer->settled_count += job->is_settled;
}

static bool is_done(const struct observer *observer)
{
    return observer->settled_count == observer->study->job_count &&
           (!observer->recorded || trace_run_is_done(observer->recorded));
}

static int64_t next_request_us(const struct observer *observer)
{
    return observer->recorded ? trace_run_next_us(observer->recorded) : INT64_MAX;
}

static void on_record(void *userdata, const Wafer__Record *record)
{
    struct observer *observer = userdata;

    if (observer->timeline && record->system)
        timeline_on_system(observer->timeline, observer->alternative, record);
    if (record->job && record->job <= observer->study->job_count)
        on_job_record(observer, record);
    else if (record->job && observer->recorded)
        trace_run_on_record(observer->recorded, record);
    observer->must_return = is_done(observer) || next_request_us(observer) < observer->until_us;
}

/* ---- requests ---- */

/* Returns 0 or the exit code of the refusal. `warned` gets the core's warning, and may be NULL. */
static int ask(struct observer *observer, const Wafer__Request *request, const char *subject,
               struct study *warned, struct diag *diag)
{
    Wafer__Response *response = virtual_site_ask(observer->site, request);
    int exit = 0;

    if (response && response->body_case == WAFER__RESPONSE__BODY_ERROR) {
        const Wafer__Error *error = response->error;
        diag_fail(diag, 0, "%s: %s%s%s", subject, error->message, error->hint ? "; " : "",
                  error->hint ?: "");
        exit = (int)error->exit;
    } else if (response && response->warning && warned) {
        study_warn(warned, text_format("%s: %s", subject, response->warning));
    }
    wafer__response__free_unpacked(response, NULL);
    return exit;
}

/* The core takes only IDs. A name stands for the latest earlier job file that has it. */
static void resolve_name(const struct observer *observer, size_t file, char **text)
{
    uint64_t id = 1, found = 0;

    for (size_t i = 0; *text && i < file; i++) {
        const Wafer__JobSpec *earlier = observer->alternative->specs[i];
        found = strcmp(earlier->name, *text) == 0 ? id : found;
        id += spec_task_count(earlier);
    }
    if (!found)
        return;
    free(*text);
    *text = text_format("%" PRIu64, found);
}

static int submit(struct observer *observer, size_t file, struct study *warned, struct diag *diag)
{
    const struct alternative *alternative = observer->alternative;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SubmitRequest body = WAFER__SUBMIT_REQUEST__INIT;
    Wafer__JobSpec *spec = MESSAGE_COPY(alternative->specs[file]);
    size_t home = alternative_find_pool(alternative, alternative_queue(alternative, spec));
    uint32_t tasks = spec_task_count(spec);
    int64_t begin_us = max_i64(spec->begin ? spec->begin->us : 0, observer->study->start_us);

    observer->trial->files[file] = (struct job_sums){ .jobs = tasks, .unfinished = tasks };
    for (uint32_t i = 0; i < tasks; i++)
        observer->jobs[core_next_job(observer->core) + i] =
            (struct observed_job){ .file = file, .pool = home, .eligible_us = begin_us };
    for (size_t i = 0; i < spec->n_after; i++) {
        Wafer__Dependency *after = spec->after[i];
        char **texts[] = { &after->afterok, &after->afterany, &after->afternotok,
                           &after->afterstart, &after->aftercorr };
        for (size_t n = 0; n < ELEMENTS(texts); n++)
            resolve_name(observer, file, texts[n]);
    }
    request.body_case = WAFER__REQUEST__BODY_SUBMIT;
    request.submit = &body;
    body.spec = spec;
    SET(&body, brief, true);
    int exit = ask(observer, &request, observer->study->request->jobs[file]->file, warned, diag);
    observer->refused = exit ? alternative->specs[file] : NULL;
    wafer__job_spec__free_unpacked(spec, NULL);
    return exit;
}

struct fault_request {
    Wafer__SystemFaultRequest body;
    Wafer__Duration span;
    Wafer__Decimal value;
};

static void fault_request_init(struct fault_request *fault, const struct injection *injection)
{
    *fault = (struct fault_request){ WAFER__SYSTEM_FAULT_REQUEST__INIT, WAFER__DURATION__INIT,
                                     WAFER__DECIMAL__INIT };
    fault->span.us = injection->for_us;
    fault->value.micro = injection->value_micro;
    fault->body.name = (char *)injection->system;
    SET(&fault->body, kind, injection->kind);
    fault->body.for_ = injection->for_us ? &fault->span : NULL;
    fault->body.value = injection->has_value ? &fault->value : NULL;
}

static int check_injection(struct observer *observer, const struct injection *injection,
                           struct diag *diag)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    struct fault_request fault;

    fault_request_init(&fault, injection);
    request.body_case = WAFER__REQUEST__BODY_SYSTEM_FAULT;
    request.system_fault = &fault.body;
    return ask(observer, &request, "--inject", NULL, diag) ? EX_USAGE : 0;
}

/* ---- a run ---- */

static bool has_projection(const Wafer__Cause *when, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (when[i] == WAFER__CAUSE__DEADLINE || when[i] == WAFER__CAUSE__BUDGET)
            return true;
    return false;
}

/* Only a job with a fallback depends on its progress between two saves: for a deadline, a budget or
 * a time limit, which the site may have set. */
static int64_t progress_us(const struct alternative *alternative)
{
    const Wafer__Fallback *policy = alternative->settings->fallback;
    int64_t interval_us = DAY_US;

    for (size_t i = 0; i < alternative->spec_count; i++) {
        const Wafer__FallbackSpec *own = alternative->specs[i]->fallback;
        if (own && (has_projection(own->when, own->n_when) ||
                    (policy && has_projection(policy->when, policy->n_when))))
            return MINUTE_US;
        if (own)
            interval_us = 10 * MINUTE_US;
    }
    return interval_us;
}

/* Start the site, and submit the job files. Returns 0 or an exit code. */
static int begin(struct observer *observer, struct study *warned, struct diag *diag)
{
    const struct alternative *alternative = observer->alternative;
    const struct core_config config = settings_core_config(alternative->settings);
    int exit = 0;

    *observer->trial = (struct trial){
        .files = memory_new((alternative->spec_count + 1) * sizeof(struct job_sums)),
        .busy_hours = memory_new((alternative->pool_count + 1) * sizeof(double)),
    };
    observer->jobs = memory_new((observer->study->job_count + 1) * sizeof(*observer->jobs));
    observer->core = core_new(&config);
    policy_files_install(alternative->settings, observer->core);
    observer->site = virtual_site_new(&(struct virtual_config){
        .core = observer->core,
        .pools = alternative->pools,
        .pool_count = alternative->pool_count,
        .seed = observer->seed,
        .start_us = observer->study->start_us,
        .uid = config.operator_uid,
        .lease_us = config.lease_us,
        .progress_us = observer->study->sends_all_heartbeats ? MINUTE_US : progress_us(alternative),
        .sends_all_heartbeats = observer->study->sends_all_heartbeats,
        .first_recorded_job = alternative->trace ? observer->study->job_count + 1 : 0,
        .on_record = on_record,
        .userdata = observer,
    });
    for (size_t i = 0; !exit && i < alternative->spec_count; i++)
        exit = submit(observer, i, warned, diag);
    return exit;
}

static void observer_donep(struct observer *observer)
{
    for (uint64_t id = 1; id <= observer->study->job_count; id++)
        report_past_done(&observer->jobs[id].past);
    free(observer->jobs);
    trace_run_free(observer->recorded);
    virtual_site_free(observer->site);
    core_free(observer->core);
}

/* Run the site, and send it the requests of the trace at their times. */
static int run_until(struct observer *observer, int64_t until_us, struct diag *diag)
{
    while (!is_done(observer)) {
        observer->until_us = min_i64(next_request_us(observer), until_us);
        observer->must_return = false;
        int r = virtual_site_run(observer->site, observer->until_us, &observer->must_return, diag);
        if (r < 0)
            return r;
        if (observer->recorded)
            trace_run_on_time(observer->recorded);
        if (virtual_site_now_us(observer->site) == until_us)
            break;
    }
    return 0;
}

static int run_to_end(struct observer *observer, struct diag *diag)
{
    const struct trace_input *trace = observer->study->trace;
    int64_t last_arrival_us =
        observer->study->start_us + (trace ? trace_input_span_s(trace) : 0) * SECOND_US;

    if (trace)
        observer->recorded =
            trace_run_new(observer->study, observer->alternative, observer->core, observer->site);
    for (size_t i = 0; i < observer->study->request->n_injections; i++) {
        const struct injection *next = &observer->study->injections[i];
        int r = run_until(observer, observer->study->start_us + next->at_us, diag);
        if (r < 0 || is_done(observer))
            return r;
        struct fault_request fault;
        fault_request_init(&fault, next);
        virtual_site_inject(observer->site, &fault.body);
        observer->trial->injected++;
    }
    return run_until(observer, last_arrival_us + SIMULATE_DAYS_MAX * DAY_US, diag);
}

static void note_open_job(struct observer *observer, const Wafer__JobState *state,
                          const Wafer__Job *view)
{
    if (state->state == WAFER__JOB__STATE__HELD) {
        note_problem(observer, state, cause_name(state->cause), state->detail);
        return;
    }
    const char *why = view->reason ? view->reason->detail : NULL;
    owned(free) char *detail = text_format("%s%sthe simulation stops after %d days", why ?: "",
                                           why ? "; " : "", SIMULATE_DAYS_MAX);
    note_problem(observer, state,
                 view->reason ? job_reason_name(view->reason->code) : "SIMULATION_LIMIT", detail);
}

/* No record has the attempt that runs when the simulation stops. Its steps are unknown, so the ETTR
 * omits the job. */
static void add_running_job(struct observer *observer, struct observed_job *job,
                            const Wafer__JobState *state, const Wafer__Job *view, int64_t now_us)
{
    Wafer__AttemptState attempt = WAFER__ATTEMPT_STATE__INIT;

    attempt.pool = view->queue;
    attempt.attempt = state->attempt;
    attempt.n_systems = state->n_systems;
    attempt.granted_us = state->granted_us;
    attempt.ended_us = now_us;
    attempt.cost_micro = running_cost_micro(state, now_us);
    add_attempt(observer, job, &attempt);
    add_end(observer, job, now_us);
}

/* Count a job that has not ended when the simulation stops. */
static void close_job(struct observer *observer, uint64_t id)
{
    struct observed_job *job = &observer->jobs[id];
    Wafer__Job *view = core_view(observer->core, id);
    const Wafer__JobState *state = core_live_facts(observer->core, id).state;
    int64_t now_us = virtual_site_now_us(observer->site);

    note_open_job(observer, state, view);
    if (state->n_systems)
        add_running_job(observer, job, state, view, now_us);
    else
        add_idle_job(observer, job, view, job->is_settled ? job->settled_us : now_us);
    wafer__job__free_unpacked(view, NULL);
}

static void sums_add(struct job_sums *sum, const struct job_sums *part)
{
    sum->end_s = fmax(sum->end_s, part->end_s);
    sum->cost += part->cost;
    sum->wait_s += part->wait_s;
    sum->jobs += part->jobs;
    sum->useful_s += part->useful_s;
    sum->allocated_s += part->allocated_s;
    sum->restarts += part->restarts;
    sum->moves += part->moves;
    sum->unfinished += part->unfinished;
}

static void add_recorded(struct trial *trial, const struct observer *observer)
{
    trial->recorded = trace_run_finish(observer->recorded);
    trial->all.end_s = fmax(trial->all.end_s, trial->recorded->end_s);
    trial->all.cost += trial->recorded->all.cost;
    for (size_t i = 0; i < observer->alternative->pool_count; i++)
        trial->busy_hours[i] += trial->recorded->busy_hours[i];
}

int trial_run(const struct study *study, const struct alternative *alternative, uint64_t seed,
              struct trial *trial, struct timeline *timeline, struct diag *diag)
{
    owned(observer_done) struct observer observer = { study, alternative, trial, timeline,
                                                      .seed = seed };
    if (timeline)
        timeline->start_us = study->start_us;
    int r = begin(&observer, NULL, diag) ? -EINVAL : run_to_end(&observer, diag);

    if (r < 0)
        return diag_prefix(diag, r, "seed %" PRIu64, seed);
    for (uint64_t id = 1; id <= study->job_count; id++)
        if (!observer.jobs[id].has_ended)
            close_job(&observer, id);
    for (size_t i = 0; i < alternative->spec_count; i++)
        sums_add(&trial->all, &trial->files[i]);
    if (observer.recorded)
        add_recorded(trial, &observer);
    if (timeline) {
        timeline->seed = seed;
        timeline_close(timeline, virtual_site_now_us(observer.site));
    }
    return 0;
}

int trial_check(struct study *study, const struct alternative *alternative, struct buffer *errors)
{
    struct trial trial;
    owned(observer_done) struct observer observer = { study, alternative, &trial,
                                                      .seed = study->first_seed };
    struct diag diag;
    int exit = begin(&observer, study, &diag);

    for (size_t i = 0; !exit && i < study->request->n_injections; i++)
        exit = check_injection(&observer, &study->injections[i], &diag);
    trial_done(&trial);
    if (!exit)
        return 0;
    buffer_format(errors, "%s\nthe simulated site has", diag.text);
    for (size_t i = 0; i < alternative->pool_count; i++)
        buffer_format(errors, " --pool %s=%s:%u", alternative->pools[i].name,
                      alternative->pools[i].platform->name, alternative->pools[i].count);
    buffer_format(errors, " --policies %s\n", alternative->policies ?: "default");
    if (observer.refused && observer.refused->fallback)
        buffer_format(errors,
                      "the job falls back to pool %s; set that with --pool %s=PLATFORM:COUNT, or "
                      "use --fallback none\n",
                      observer.refused->fallback->pool, observer.refused->fallback->pool);
    return exit;
}

void trial_done(struct trial *trial)
{
    free(trial->files);
    trace_result_free(trial->recorded);
    free(trial->busy_hours);
    protobuf_c_message_free_unpacked((ProtobufCMessage *)trial->problem, NULL);
}
