/* Jobs go on: `wafer resume` of one that is live, or as a new job from one that has ended; and with
 * the same steps, `wafer fallback` and `wafer return`. */
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/hint.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "core/attempt/attempts.h"
#include "core/attempt/divergence.h"
#include "core/attempt/storing.h"
#include "core/checkpoint/checkpoints.h"
#include "core/checkpoint/in_place.h"
#include "core/checkpoint/origins.h"
#include "core/explain/view.h"
#include "core/fallback/moves.h"
#include "core/fallback/two_pools.h"
#include "core/governance/lost_access.h"
#include "core/governance/parents.h"
#include "core/governance/violations.h"
#include "core/job/dependencies.h"
#include "core/request/data/request_data.h"
#include "core/request/jobs/submission.h"
#include "core/request/request.h"
#include "core/usage/job_class.h"
#include "model/bind/priority.h"
#include "model/given_up.h"
#include "model/job/base_model.h"
#include "model/job/program.h"
#include "model/message.h"
#include "model/relative_time.h"
#include "model/trainer/fallback_size.h"
#include "policy/login_secrets.h"

/* `from` of a resume: auto, STEP or JOB@STEP of the same job. -EINVAL after an answer. */
static int resume_step(struct request *request, uint64_t job, const char *from, bool *ret_any,
                       uint64_t *ret_step, uint64_t *ret_epoch)
{
    uint64_t named = job;
    char *end;

    *ret_any = !from || strcmp(from, "auto") == 0;
    *ret_step = *ret_epoch = 0;
    if (*ret_any)
        return 0;
    if (*from >= '0' && *from <= '9' && !strchr(from, '@')) {
        *ret_step = strtoull(from, &end, 10);
        if (!*end)
            return 0;
    } else if (checkpoint_target_parse(from, &named, ret_step, ret_epoch) == 0 && named == job) {
        return 0;
    }
    refuse(request, job, "E_FIELD", EX_DATAERR, "from",
           text_format("'%s' is not auto, a step or a checkpoint of job %llu", from,
                       (unsigned long long)job));
    return -1;
}

/* What the new job starts from: the one that is named, and no other; or, when the choice is left to
 * us, the newest good one, with older ones to fall back on. False: answered. */
static bool find_start(struct request *request, const Wafer__JobState *ended,
                       Wafer__CheckpointState *const *checkpoints, size_t count,
                       struct origins *origins, struct submission *submission)
{
    uint64_t step, epoch;
    bool any;

    if (resume_step(request, ended->id, request->message->resume->from, &any, &step, &epoch) < 0)
        return false;
    if (!any) {
        submission->origin = checkpoint_choose(checkpoints, count, step, epoch);
        if (!submission->origin)
            refuse(request, ended->id, "E_CHECKPOINT", EX_DATAERR, "from",
                   text_format("job %s has no verified checkpoint at step %llu",
                               job_label(ended).text, (unsigned long long)step));
        return submission->origin;
    }
    const struct job *held = core_job(request->core, ended->id);
    if (held && checkpoint_is_awaited(held) && !request->message->resume->drill) {
        refuse(request, ended->id, "E_STATE", EX_TEMPFAIL, NULL,
               text_format("the last checkpoint of job %s is being verified" HINT
                           "try again later, or select an older one with --from",
                           job_label(ended).text));
        return false;
    }
    origins_of(request->core, ended, checkpoints, count, origins);
    submission->resumes_newest =
        !request->message->resume->drill &&
        !given_up_after(ended, origins->count && !origins->weights_only ? origins->states[0] : NULL);
    if (origins->count) {
        submission->origin = origins->states[0];
        submission->older_origins = origins->states + 1;
        submission->older_origin_count = origins->count - 1;
        submission->weights_only = origins->weights_only;
    } else if (ended->origin) {
        refuse(request, ended->id, "E_CHECKPOINT", EX_DATAERR, "from",
               text_format("job %s has no good checkpoint left, and the one it started from is "
                           "missing or damaged" HINT "submit it again to restart from step 0",
                           job_label(ended).text));
        return false;
    }
    return true;
}

/* On so many systems as are asked for the job must be one that could be handed in. False: answered.
 */
static bool systems_are_possible(struct request *request, uint64_t job, const Wafer__JobSpec *spec)
{
    const Wafer__ResumeRequest *asked = request->message->resume;

    if (!asked->has_systems)
        return true;
    owned(spec_free) Wafer__JobSpec *other = spec_of_systems(spec, asked->systems);
    return spec_is_valid(request, job, other);
}

static Wafer__Plan__Resumption *resumption_new(const Wafer__JobState *state,
                                               const Wafer__CheckpointState *from, uint64_t step)
{
    Wafer__Plan__Resumption *resumption = NEW(Wafer__Plan__Resumption);

    wafer__plan__resumption__init(resumption);
    resumption->job = state->id;
    resumption->as_new_job = job_state_is_terminal(state->state);
    if (from) {
        SET(resumption, from_job, from->job);
        SET(resumption, from_step, from->step);
    }
    uint64_t start = from ? from->step : 0;
    SET(resumption, steps_lost, step > start ? step - start : 0);
    return resumption;
}

/* What goes on costs time: by `times` of the last attempt, or NULL. `other`: it goes to that pool,
 * where another job tells how long a start takes; NULL: it stays. */
static void resumption_time(Wafer__Plan__Resumption *resumption, const Wafer__PhaseTimes *times,
                            const struct pool *other)
{
    if (times && times->has_nominal_step_ns) {
        __int128 lost_s =
            (__int128)resumption->steps_lost * times->nominal_step_ns / (1000 * SECOND_US);
        SET(resumption, lost_s, lost_s < INT64_MAX ? (int64_t)lost_s : INT64_MAX);
    }
    if (other && other->start_us)
        SET(resumption, restart_s, other->start_us / SECOND_US);
    else if (times && !other && times->has_load_us)
        SET(resumption, restart_s, later_us(times->compile_us, times->load_us) / SECOND_US);
}

static void plan_resume_ended(struct request *request, const Wafer__JobState *ended,
                              const struct submission *submission, const Wafer__PhaseTimes *times)
{
    const Wafer__ResumeRequest *asked = request->message->resume;
    const Wafer__JobState state = submission_state(request, submission);
    uint64_t step = ended->outcome ? ended->outcome->step : ended->committed_step;
    Wafer__Plan__Resumption *resumption = resumption_new(ended, submission->origin, step);

    if (submission->weights_only) {
        SET(resumption, weights_only, true);
        SET(resumption, steps_lost, step);
    }
    resumption_time(resumption, times, asked->pool ? core_pool(request->core, asked->pool) : NULL);
    answer_plan(request, submission->packed, &state, resumption);
}

/* Whoever goes on after its deadline, or too late to keep it, wants the job nevertheless: it has
 * none then. What to tell him; NULL: nothing. */
static char *deadline_drop(const struct core *core, Wafer__JobSpec *spec, struct job_terms *terms)
{
    char deadline[TIMESTAMP_TEXT_SIZE];

    if (deadline_is_possible(core, terms, quota_limit_us(terms)))
        return NULL;
    timestamp_format(terms->deadline_us, deadline);
    wafer__zoned_time__free_unpacked(TAKE(spec->deadline), NULL);
    job_terms(spec, terms);
    return text_format("the job can no longer finish by its deadline, %s, and resumes without one",
                       deadline);
}

/* An operator may have raised the job to p0. If the caller may not set p0, the resumed job gets the
 * next priority that its quotas allow. Returns a note for the caller, or NULL. */
static char *priority_drop(const struct request *request, const char *queue, Wafer__JobSpec *spec,
                           struct job_terms *terms)
{
    char text[PRIORITY_TEXT_SIZE];
    const struct object object = { .owner = request->uid,
                                   .project = spec->project,
                                   .level = terms->level };

    if (terms->priority > PRIORITY_OPERATOR ||
        rights_permit(request->rights, WAFER__ROLE__ACTION__urgent, &object))
        return NULL;
    priority_parse("p1", &spec->priority->value, NULL);
    const char *pools[] = { queue, spec->fallback ? spec->fallback->pool : queue };
    for (size_t i = 0; i < ELEMENTS(pools); i++) {
        const struct quota_party party = { request->uid, spec->project, core_pool(request->core, pools[i]),
                                           { spec->priority->value, NULL } };
        uint32_t most = quotas_defaults(request->core, &party).priority_max;
        if (spec->priority->value < most)
            spec->priority->value = most;
    }
    job_terms(spec, terms);
    priority_format(terms->priority, text);
    return text_format("p0 is reserved for operators, so the job resumes as %s", text);
}

/* A note if `job`, which may be NULL, has a lower default priority than the job that it resumes. */
static char *lower_default_text(const Wafer__JobState *ended, const struct job *job)
{
    uint32_t before = ended->job_class ? ended->job_class->priority : PRIORITY_DEFAULT;

    if (!job || job_priority(job) <= before)
        return NULL;
    return text_format("the job resumes as p%u, which is now its default priority",
                       priority_level(job_priority(job)));
}

/* False: answered. */
static bool change_arguments(struct request *request, uint64_t job, Wafer__JobSpec *spec)
{
    const Wafer__ResumeRequest *asked = request->message->resume;

    if (!asked->n_arguments)
        return true;
    if (!spec->program) {
        refuse(request, job, "E_FIELD", EX_USAGE, NULL,
               text_copy("the job has no program that could take arguments"));
        return false;
    }
    program_change_arguments(spec, (const char *const *)asked->arguments, asked->n_arguments);
    return spec_is_valid(request, job, spec);
}

static void add_datasets(const Wafer__ResumeRequest *asked, Wafer__JobSpec *spec)
{
    for (size_t i = 0; i < asked->n_datasets; i++) {
        Wafer__DataInput *input = message_create(&wafer__data_input__descriptor);
        if (!spec->data)
            spec->data = message_create(&wafer__data_spec__descriptor);
        input->id = text_copy(asked->datasets[i]);
        MESSAGE_APPEND(spec->data, inputs, input);
    }
}

static void replace_time(Wafer__ZonedTime **field, const Wafer__ZonedTime *time, int64_t now_us)
{
    if (!time)
        return;
    wafer__zoned_time__free_unpacked(*field, NULL);
    *field = MESSAGE_COPY((Wafer__ZonedTime *)time);
    time_resolve(*field, now_us);
}

/* Apply the request's dependencies, begin time and deadline. False: answered. */
static bool change_start(struct request *request, uint64_t job, Wafer__JobSpec *spec)
{
    const Wafer__ResumeRequest *asked = request->message->resume;

    if (asked->n_after)
        dependencies_replace(spec, asked->after, asked->n_after);
    replace_time(&spec->begin, asked->begin, request->core->now_us);
    replace_time(&spec->deadline, asked->deadline, request->core->now_us);
    bool begins_in_zone = asked->begin && spec->begin->zone;
    if (!begins_in_zone && !(asked->deadline && spec->deadline->zone))
        return true;
    refuse(request, job, "E_FIELD", EX_DATAERR, begins_in_zone ? "begin" : "deadline",
           text_copy("a resume cannot use a time zone name; write the offset, such as +01:00"));
    return false;
}

/* A job that has never started, and has no save to continue, takes the base model that the request
 * names. Any other job keeps its own. */
static bool takes_base_model(const Wafer__ResumeRequest *asked, const Wafer__JobState *ended,
                             const Wafer__JobSpec *spec)
{
    bool continues_save = asked->from || (ended->origin && !ended->weights_only);

    return asked->has_init_from && spec->resume && spec->resume->init_from &&
           !ended->has_first_started_us && !continues_save;
}

/* The new job keeps the snapshot of `ended`, so its label must not become lower. The caller frees
 * submission->data. False: answered. */
static bool find_base_model(struct request *request, const Wafer__JobState *ended,
                            const Wafer__JobSpec *spec, struct submission *submission)
{
    if (!submission_find_origin(request, spec, submission))
        return false;
    struct data_label before = lineage_label(request->core, (struct lineage){ ended->data, spec });
    struct data_label after = lineage_label(request->core, (struct lineage){ submission->data, spec });
    if (after.level >= before.level && !(before.categories & ~after.categories))
        return true;
    refuse(request, ended->id, "E_FIELD", EX_DATAERR, "resume.init_from",
           text_format("job %s has a lower data class than the earlier base model" HINT
                       "use 'wafer rerun' instead", spec->resume->init_from));
    return false;
}

/* What the new job inherits from the data of `ended`; NULL if there is nothing. The caller frees it. */
static Wafer__JobData *data_of_resume(struct request *request, const Wafer__JobState *ended,
                                      const Wafer__JobSpec *spec, const Wafer__JobData__Parent *source)
{
    const struct lineage parent = { ended->data, spec };
    bool needs_data = ended->data || lineage_source(parent, 0) || ended->uid != request->uid;
    Wafer__JobData *data = needs_data ? submission_data(request, spec, &parent) : NULL;

    if (data && source->job)
        parent_store(request->core, request->uid, source, data);
    return data;
}

/* Whether --systems counts those of a fallback with a size. */
static bool has_size_in(const Wafer__JobSpec *spec, const char *queue)
{
    return fallback_has_size(spec) && strcmp(queue, spec->fallback->pool) == 0;
}

/* The job whose results a resume of `ended` starts from; its id is 0 if there are none. A job that
 * never started passes on its own parent. */
static Wafer__JobData__Parent parent_of_resume(const struct core *core, const Wafer__JobState *ended,
                                               const Wafer__JobSpec *spec,
                                               const Wafer__CheckpointState *origin)
{
    bool passes_on = origin && origin->job != ended->id && !ended->has_first_started_us;

    if (passes_on && ended->data && ended->data->parent)
        return *ended->data->parent;
    if (!origin && !ended->attempt)
        return (Wafer__JobData__Parent)WAFER__JOB_DATA__PARENT__INIT;
    return parent_describe(core, ended, (struct lineage){ ended->data, spec });
}

static void resume_ended(struct request *request, const Wafer__JobState *ended,
                         ProtobufCBinaryData packed, Wafer__CheckpointState *const *checkpoints,
                         size_t count, const Wafer__PhaseTimes *times)
{
    const Wafer__ResumeRequest *asked = request->message->resume;
    struct job_terms terms;
    struct submission submission = { .terms = &terms,
                                     .packed = packed,
                                     .lineage = ended->lineage,
                                     .resumed_from = ended->id,
                                     .systems_count = ended->systems_count,
                                     .fallback_systems = job_used(ended)->fallback_systems,
                                     .changes_schedule = asked->has_systems || asked->n_arguments,
                                     .array_index =
                                         ended->has_array_index ? &ended->array_index : NULL,
                                     .queue = asked->pool ? asked->pool : ended->queue };
    struct origins origins;

    owned(spec_free) Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, packed.len, packed.data);
    owned(free) uint8_t *bytes = NULL;
    if (!spec || !spec->queue) {
        refuse(request, ended->id, "E_INTERNAL", EX_SOFTWARE, NULL,
               text_copy("the stored job file cannot be read"));
        return;
    }
    if (ended->uid != request->uid && login_secrets_of_spec(&spec->base)) { /* the caller would own them */
        refuse(request, ended->id, "E_DENIED", EXIT_DENIED, NULL,
               text_copy("the job file has a token or password of its owner" HINT
                         "submit your own job file with resume.from"));
        return;
    }
    bool takes_base = takes_base_model(asked, ended, spec);
    if (takes_base) {
        owned(free) char *former = spec->resume->init_from;
        spec->resume->init_from = text_format("%llu%s", (unsigned long long)asked->init_from,
                                              base_model_suffix(former));
        submission.weights_only = true;
    } else if (!find_start(request, ended, checkpoints, count, &origins, &submission)) {
        return;
    }
    char *revoked = !submission.origin                    ? NULL
                    : submission.origin->job == ended->id ? results_refusal(request->core, ended)
                                                          : parent_refusal(request->core, ended);
    if (revoked) {
        refuse(request, ended->id, "E_CLASS", EX_DATAERR, NULL, revoked);
        return;
    }
    owned(divergence_free) Wafer__DivergenceState *divergence =
        submission.weights_only ? NULL : divergence_inherited(ended);
    submission.divergence = divergence;
    const Wafer__JobData__Parent source = parent_of_resume(request->core, ended, spec, submission.origin);
    add_datasets(asked, spec);
    if ((asked->n_datasets && !spec_is_valid(request, ended->id, spec)) ||
        !systems_are_possible(request, ended->id, spec) ||
        !change_arguments(request, ended->id, spec) || !change_start(request, ended->id, spec))
        return;
    job_terms(spec, &terms);
    submission.resumes_newest &= spec->checkpoint && spec->checkpoint->output_dir;
    if (spec->program && !submission.weights_only)
        submission.initial = origin_inherited_base(request->core, ended);
    submission.earlier = ended->used;
    submission.parent = ended;
    submission.paths = job_used(ended)->paths;
    /* The job may be older than require_project. */
    bool lacks_project = !spec->project && rights_submit_level(request->rights, NULL) < 0;
    if (lacks_project)
        spec->project = text_copy(submission_default_project(request, spec));
    const char *queue = submission.queue ? submission.queue : terms.queue;
    uint32_t *systems =
        has_size_in(spec, queue) ? &submission.fallback_systems : &submission.systems_count;
    if (asked->has_systems)
        *systems = asked->systems;
    owned(free) char *lowered = priority_drop(request, queue, spec, &terms);
    if (!submission_is_permitted(request, spec, &terms))
        return;
    int64_t default_us =
        spec->limit ? 0 : submission_default_limit_us(request->core, NULL, request->uid, spec, queue);
    bool lacks_limit = default_us > 0;
    if (lacks_limit) {
        spec_set_limit(spec, default_us);
        job_terms(spec, &terms);
    }
    owned(free) char *late = asked->deadline ? NULL : deadline_drop(request->core, spec, &terms);
    bool changes_start = asked->n_after || asked->begin || asked->deadline || takes_base;
    if (changes_start && !spec_is_valid(request, ended->id, spec))
        return;
    if (lacks_limit || lacks_project || lowered || late || changes_start || asked->n_arguments || asked->n_datasets)
        submission.packed = submission_pack(spec, &bytes);
    bool has_start = !takes_base || find_base_model(request, ended, spec, &submission);
    if (!takes_base)
        submission.data = data_of_resume(request, ended, spec, &source);
    owned(job_data_free) Wafer__JobData *data = submission.data;
    Wafer__JobSpec awaiting = *spec; /* the stored dependencies are those of the ended job */
    awaiting.n_after = asked->n_after;
    const struct admission admission = { .ended_job = ended->id,
                                         .data = data,
                                         .spec = spec,
                                         .terms = &terms,
                                         .queue = queue,
                                         .systems = *systems,
                                         .job_count = 1 };
    if (has_start && admit(request, &admission) &&
        (submission.weights_only || !nothing_to_do(request, &terms, submission.origin)) &&
        submission_read_after(request, &awaiting, &submission)) {
        uint64_t next_id = request->core->next_job;
        if (asked->plan)
            plan_resume_ended(request, ended, &submission, times);
        else
            submission_make(request, &submission, spec->project);
        if (!lowered && !spec->priority)
            lowered = lower_default_text(ended, core_job(request->core, next_id));
        if (lowered)
            effect_warn(request->core, lowered);
        if (late)
            effect_warn(request->core, late);
        dependencies_free(submission.after, submission.after_count);
    }
}

/* Where it is to go on; NULL: where it is, or of a fallback that the job names none. */
static const char *resume_pool(const struct request *request, const struct job *job)
{
    const Wafer__ResumeRequest *asked = request->message->resume;
    const Wafer__FallbackSpec *fallback = job->spec->message->fallback;

    if (asked->pool || !asked->move)
        return asked->pool;
    if (asked->move == WAFER__RESUME_REQUEST__MOVE__fallback)
        return fallback ? fallback->pool : NULL;
    return job->spec->terms.queue;
}

/* `next`: as it would wait then. */
static void plan_resume_live(struct request *request, struct job *job, const Wafer__JobState *next,
                             const Wafer__CheckpointState *from)
{
    Wafer__Plan__Resumption *resumption = resumption_new(&job->state, from, job_step(job));
    const struct progress *progress = job_progress(job);
    const char *pool = resume_pool(request, job);

    resumption_time(resumption, progress->has_times ? &progress->times : NULL,
                    pool ? core_pool(request->core, pool) : NULL);
    if (job_has_systems(job)) {
        resumption->stops_attempt = true;
        answer_plan_of_running(request, job, next, resumption);
    } else {
        answer_plan(request, (ProtobufCBinaryData){ job->spec->length, job->spec->packed }, next,
                    resumption);
    }
}

/* A move has nothing to do. `wafer return` still takes a job's second place away. */
static bool is_there(const struct request *request, const struct job *job)
{
    const char *pool = resume_pool(request, job);
    const struct pool *now = job_pool(request->core, job);

    return request->message->resume->move && pool && now && strcmp(now->name, pool) == 0 &&
           !job->state.next_queue && (job_is_moved(job) || !two_pools_role(request->core, job));
}

/* `wafer return` succeeds for a job that has returned by itself, because scripts call it after each
 * repair. */
static bool has_come_back(const struct request *request, const struct job *job)
{
    return is_there(request, job) && job_used(&job->state)->came_back;
}

static bool may_move(struct request *request, const struct job *job)
{
    const char *pool = resume_pool(request, job);

    if (!pool)
        refuse(request, job->state.id, "E_FIELD", EX_DATAERR, "pool",
               text_copy("the job has no fallback pool" HINT "specify one with --pool NAME"));
    else if (is_there(request, job) && !has_come_back(request, job))
        refuse(request, job->state.id, "E_STATE", EXIT_STATE, NULL,
               text_format("job %s is already in pool %s", job_label(&job->state).text, pool));
    else if (!core_pool(request->core, pool))
        refuse(request, 0, "E_FIELD", EX_DATAERR, "pool", unknown_pool_text(request, "pool", pool));
    else
        return true;
    return false;
}

/* One of `count` that are to go on; `before` may, too, or is NULL. False: answered. */
static bool may_resume_live(struct request *request, const struct job *job,
                            const struct job *before, size_t count, struct additions *additions)
{
    const Wafer__ResumeRequest *asked = request->message->resume;
    uint64_t step, epoch, id = job->state.id;
    bool any;

    if (job->state.state == WAFER__JOB__STATE__HELD && !may_release(request, job)) {
        refuse(request, id, "E_DENIED", EXIT_DENIED, NULL,
               text_format("job %s is held by an operator" HINT "ask an operator to release it",
                           job_label(&job->state).text));
        return false;
    }
    if (job->state.state == WAFER__JOB__STATE__STOPPING) {
        refuse(request, id, "E_STATE", EX_TEMPFAIL, NULL,
               text_format("job %s is being stopped" HINT "try again when it has stopped",
                           job_label(&job->state).text));
        return false;
    }
    if (job_last_backup(request->core, job)) { /* a stalled backup may have left it SUSPENDED */
        refuse(request, id, "E_STATE", EX_TEMPFAIL, NULL,
               text_format("the program of job %s has finished" HINT
                           "try again when its last backup has ended",
                           job_label(&job->state).text));
        return false;
    }
    if ((asked->move && !may_move(request, job)) ||
        resume_step(request, id, asked->from, &any, &step, &epoch) < 0)
        return false;
    if (!any && !may_destroy(request, job)) /* the later checkpoints are abandoned */
        return false;
    if (!any && !checkpoint_verified(job, step, epoch)) {
        refuse(request, id, "E_CHECKPOINT", EX_DATAERR, "from",
               text_format("job %s has no verified checkpoint at step %llu",
                           job_label(&job->state).text, (unsigned long long)step));
        return false;
    }
    const struct admission admission = {
        .previous = job,
        .spec = job->spec->message,
        .terms = &job->spec->terms,
        .queue = resume_pool(request, job),
        .systems = asked->has_systems
                       ? asked->systems
                       : job_systems_in(job, resume_pool(request, job) ?: job_queue(job)),
        .job_count = count,
        .additions = additions,
        .is_released = job->state.state == WAFER__JOB__STATE__HELD,
    };
    /* Job files may be long, and the elements of an array nearly always share one. */
    bool is_possible = before && before->spec == job->spec;
    return (is_possible || systems_are_possible(request, id, job->spec->message)) &&
           admit(request, &admission);
}

/* One that may. Only a plan is an answer already. */
static void resume_live(struct request *request, struct job *job)
{
    const Wafer__ResumeRequest *asked = request->message->resume;
    Wafer__JobState next = job->state;
    Wafer__ResumeWish wish = WAFER__RESUME_WISH__INIT;
    char *pool = (char *)resume_pool(request, job);
    uint64_t step, epoch;
    bool any, plans = asked->has_plan && asked->plan, moves = asked->has_move && asked->move;

    resume_step(request, job->state.id, asked->from, &any, &step, &epoch);
    owned(free) char *text = moves ? text_format("to pool %s%s%s", pool, asked->reason ? ": " : "",
                                                 asked->reason ? asked->reason : "")
                                   : text_copy("resume");
    if (!plans && !moves)
        accept_code_for_owner(request, job);
    if (job_has_systems(job) && !plans)
        requeue(request, job, text);
    next = job->state;
    wish.step = step;
    SET(&wish, epoch, epoch);
    wish.asked_epoch = job->state.epoch;
    if (!any)
        next.resume_wish = &wish;
    else if (checkpoint_named_is_lost(job)) /* else it stays with what was named before */
        next.resume_wish = NULL;
    owned(divergence_free) Wafer__DivergenceState *divergence =
        any ? divergence_forgiven(&job->state)
            : divergence_wanted(request->core, job, step, request->uid);
    next.divergence = divergence;
    Wafer__UsedState used = *job_used(&next);
    if (pool) { /* a person has chosen the pool, and has accepted no loss there */
        two_pools_end(&used);
        SET(&used, home_epoch, next.epoch);
        UNSET(&used, loss_jumped_from);
        if (strcmp(pool, job_queue(job)) != 0)
            move_begin(job, true, &used);
        next.used = &used;
    }
    if ((pool || !any) && used.accepts_start) { /* the job starts from somewhere else */
        move_forget_acceptance(&used);
        next.used = &used;
    }
    if (asked->has_systems) {
        if (has_size_in(job->spec->message, pool ?: job_queue(job)))
            SET(&used, fallback_systems, asked->systems);
        else
            SET(&next, systems_count, asked->systems);
        SET(&used, accepted_epoch, next.epoch);
        next.used = &used;
    }
    next.after = dependencies_released(request->core, job);
    /* A move releases only a hold that Waferd set, which has a cause. */
    bool stays_held = moves && next.state == WAFER__JOB__STATE__HELD && !next.has_cause;
    if (next.state == WAFER__JOB__STATE__HELD &&
        !stays_held) { /* why it was means nothing any more */
        next.detail = NULL;
        UNSET(&next, cause);
    }
    if (!job_has_systems(job)) {
        if (!stays_held) {
            next.state = WAFER__JOB__STATE__PENDING;
            UNSET(&next, held_by_admin);
        }
        job_end_back_off(&next);
        if (pool) {
            next.queue = pool;
            next.shortage = NULL; /* it was of the old one */
        }
    } else if (pool) {
        next.next_queue = pool; /* its systems are of the old one until they are free */
    }
    if (plans) {
        Wafer__JobState before = job->state;
        job->state = next; /* as the next attempt will find it */
        const Wafer__CheckpointState *own = in_place_to_resume(job) ?: checkpoint_to_resume(job);
        job->state = before;
        plan_resume_live(request, job, &next, own ? own : origin_to_resume(&next));
    } else {
        record_change(request,
                      moves ? WAFER__RECORD_KIND__JOB_MOVED : WAFER__RECORD_KIND__JOB_RELEASED, job,
                      &next, text);
    }
    dependencies_free(next.after, next.n_after);
}

/* Whom the request means that names `job`: of an array all that live, but for those that were moved
 * there before. If that is nobody, one who is refused. */
static struct job **resumed_jobs(const struct request *request, struct job *job, size_t *ret_count)
{
    struct array *array = array_target(request, request->message->resume->target);
    struct job **jobs = NULL;
    size_t capacity = 0;

    *ret_count = 0;
    if (array)
        list_foreach (&array->elements, link) {
            struct job *element = CONTAINER_OF(link, struct job, array_link);
            if (job_state_is_terminal(element->state.state))
                continue;
            job = element;
            if (is_there(request, element) && !has_come_back(request, element))
                continue;
            ARRAY_RESERVE(jobs, *ret_count, capacity);
            jobs[(*ret_count)++] = element;
        }
    if (!*ret_count) {
        ARRAY_RESERVE(jobs, *ret_count, capacity);
        jobs[(*ret_count)++] = job;
    }
    return jobs;
}

/* All of them or none: every mistake is found before the first is recorded. */
static void resume_jobs(struct request *request, struct job *const *jobs, size_t count)
{
    owned(additions_done) struct additions additions = {};

    for (size_t i = 0; i < count; i++)
        if (!task_is_permitted(request, jobs[i]) ||
            !may_resume_live(request, jobs[i], i ? jobs[i - 1] : NULL, count, &additions))
            return;
    if (request->message->resume->plan) {
        resume_live(request, jobs[0]);
        return;
    }
    for (size_t i = 0; i < count; i++)
        if (!has_come_back(request, jobs[i]))
            resume_live(request, jobs[i]);
    owned(free) char *loss = lost_access_text(request->core, jobs[0]);
    if (loss)
        request_warn(request, text_format("the job will be held: %s", loss));
    answer_job(request, jobs[0]);
}

/* An array that has ended, all of it, is more than the one new job that a resume makes. */
static bool is_one(struct request *request, const Wafer__JobState *ended)
{
    const Wafer__Target *target = request->message->resume->target;

    if (!ended->has_array_id || target->has_index ||
        (target->has_job && target->job != ended->array_id))
        return true;
    refuse(request, ended->id, "E_ENDED", EXIT_STATE, NULL,
           text_format("all tasks of array %llu have ended" HINT
                       "specify the task to resume, such as %s",
                       (unsigned long long)ended->array_id, job_label(ended).text));
    return false;
}

/* Whoever asks again hears of the job that he was told of, whatever has become by now of it, of its
 * checkpoints, or of who has its name. */
static bool resume_is_known(struct request *request, Wafer__KeyState *ret)
{
    const Wafer__ResumeRequest *asked = request->message->resume;
    owned(buffer_done) struct buffer body = BUFFER_EMPTY;

    if (!asked->key || asked->plan)
        return false;
    Wafer__ResumeRequest typed = *asked;
    typed.n_datasets = 0; /* they depend on the catalog and on the client's release */
    typed.n_after = 0;    /* these two depend on the state of other jobs */
    UNSET(&typed, init_from);
    message_pack(&typed.base, &body);
    return request_is_known(request, asked->key, hash64(buffer_data(&body), body.length), ret);
}

static const char *drill_refusal(const struct request *request, const struct job *job)
{
    const Wafer__ResumeRequest *asked = request->message->resume;
    const Wafer__CheckpointState *from = checkpoint_to_resume(job);

    if (!job->spec->message->program || !job->spec->message->fallback)
        return "a drill needs a job with a program and a fallback pool";
    if (job->state.uid != request->uid)
        return "only the job's owner can start a drill";
    if (asked->pool || asked->from || job_is_moved(job))
        return "a drill goes from the job's own pool and newest checkpoint to its fallback pool";
    if (!from)
        return "the job has no verified checkpoint yet";
    Wafer__ResumeState *state =
        wafer__resume_state__unpack(NULL, from->resume.len, from->resume.data);
    bool has_loss = state && state->has_recent_loss_micro;
    wafer__resume_state__free_unpacked(state, NULL);
    return has_loss ? NULL
                    : "the program has reported no loss that a drill could compare; "
                      "let it print lines such as 'iter 10: loss 3.4'";
}

/* Submit a copy of the job to its fallback pool. The copy must not write where the job does. */
static void drill(struct request *request, const struct job *job)
{
    const char *refusal = drill_refusal(request, job);

    if (refusal) {
        refuse(request, job->state.id, "E_STATE", EXIT_STATE, NULL, text_copy(refusal));
        return;
    }
    Wafer__JobSpec spec = *job->spec->message;
    if (spec.checkpoint && spec.checkpoint->dir) {
        refuse(request, job->state.id, "E_STATE", EXIT_STATE, NULL,
               text_copy("a drill would overwrite checkpoint.dir" HINT
                         "save to ${WAFER_CKPT_DIR} instead"));
        return;
    }
    Wafer__FallbackSpec fallback = *spec.fallback;
    Wafer__RetrySpec retry = WAFER__RETRY_SPEC__INIT;
    Wafer__JobState state = job->state;
    owned(free) char *name = text_format("drill-%llu", (unsigned long long)state.id);
    owned(free) uint8_t *bytes = NULL;
    size_t count;
    owned(free) Wafer__CheckpointState **checkpoints = checkpoint_states(job, &count);

    size_t stored_count = 0; /* the copy does not see the job's directory */
    for (size_t i = 0; i < count; i++)
        if (!checkpoints[i]->in_place)
            checkpoints[stored_count++] = checkpoints[i];
    SET(&fallback, drill, true);
    SET(&retry, max, 0);
    spec.name = name;
    spec.fallback = &fallback;
    spec.retry = &retry;
    spec.n_notify = 0;
    state.queue = fallback.pool;
    state.lineage = 0;
    resume_ended(request, &state, submission_pack(&spec, &bytes), checkpoints, stored_count, NULL);
}

void on_resume(struct request *request)
{
    Wafer__KeyState key = WAFER__KEY_STATE__INIT;
    const Wafer__ResumeRequest *asked = request->message->resume;
    const struct facts *facts;
    struct job *job = seen_target(request, asked->target, &facts);

    if ((!job && !facts) || resume_is_known(request, &key))
        return;
    if (asked->pool && !core_pool(request->core, asked->pool)) {
        refuse(request, 0, "E_FIELD", EX_DATAERR, "pool",
               unknown_pool_text(request, "pool", asked->pool));
        return;
    }
    size_t count;
    owned(free) struct job **jobs = job ? resumed_jobs(request, job, &count) : NULL;
    if (jobs && !job_state_is_terminal(jobs[0]->state.state)) {
        if (!task_is_permitted(request, jobs[0]))
            return;
        if (asked->n_arguments)
            refuse(request, jobs[0]->state.id, "E_FIELD", EX_USAGE, NULL,
                   text_copy("the arguments of an active job cannot be changed" HINT
                             "cancel it, and then resume it"));
        else if (asked->begin || asked->deadline)
            refuse(request, jobs[0]->state.id, "E_FIELD", EX_USAGE, asked->begin ? "begin" : "deadline",
                   text_copy("applies only to an ended job" HINT
                             "for an active job, use 'wafer update --set'"));
        else if (asked->drill)
            drill(request, jobs[0]);
        else
            resume_jobs(request, jobs, count);
        return;
    }
    const Wafer__JobState *ended = facts ? facts->state : &job->state;
    if (asked->move) {
        refuse(request, ended->id, "E_ENDED", EXIT_STATE, NULL,
               text_copy("the job has ended" HINT
                         "use 'wafer resume --pool' to resume it as a new job"));
        return;
    }
    if (!is_one(request, ended))
        return;
    if (facts) {
        resume_ended(request, ended, facts->spec, facts->checkpoints, facts->checkpoint_count,
                     facts->times);
        return;
    }
    /* Ended, and its last checkpoint is still being settled. */
    owned(free) Wafer__CheckpointState **states = checkpoint_states(job, &count);
    const struct progress *progress = job_progress(job);
    resume_ended(request, &job->state,
                 (ProtobufCBinaryData){ job->spec->length, job->spec->packed }, states, count,
                 progress->has_times ? &progress->times : NULL);
}
