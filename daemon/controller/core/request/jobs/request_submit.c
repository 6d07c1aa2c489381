/* New jobs: `wafer submit`. */
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/hint.h"
#include "base/memory.h"
#include "batch/batch_script.h"
#include "batch/pool_options.h"
#include "core/cluster/fencing.h"
#include "core/explain/view.h"
#include "core/governance/approvals.h"
#include "core/governance/clearance.h"
#include "core/governance/data_states.h"
#include "core/governance/parents.h"
#include "core/checkpoint/compatibility.h"
#include "core/job/deliveries.h"
#include "core/job/dependencies.h"
#include "core/fallback/describe.h"
#include "core/checkpoint/in_place.h"
#include "core/checkpoint/init_from.h"
#include "core/attempt/storing.h"
#include "core/placement/capable.h"
#include "core/request/request.h"
#include "core/usage/job_class.h"
#include "core/request/jobs/submission.h"
#include "core/serving/service.h"
#include "model/data/confinement.h"
#include "model/given_up.h"
#include "model/image/engine_command.h"
#include "model/known_key.h"
#include "model/bind/priority.h"
#include "model/job/base_model.h"
#include "model/job/program.h"
#include "model/program_resources.h"
#include "model/trainer/framework.h"
#include "policy/login_secrets.h"

ProtobufCBinaryData submission_pack(const Wafer__JobSpec *spec, uint8_t **ret_bytes)
{
    struct buffer buffer = BUFFER_EMPTY;

    message_pack(&spec->base, &buffer);
    *ret_bytes = buffer_data(&buffer);
    return (ProtobufCBinaryData){ buffer.length, *ret_bytes };
}

Wafer__JobSpec *spec_of_systems(const Wafer__JobSpec *spec, uint32_t count)
{
    Wafer__JobSpec *other = MESSAGE_COPY(spec);

    if (!other->systems) {
        other->systems = NEW(Wafer__SystemsSpec);
        wafer__systems_spec__init(other->systems);
    }
    other->systems->count = count;
    if (other->systems->has_min && other->systems->min > count)
        other->systems->min = count;
    return other;
}

static uint64_t key_hash(uid_t uid, const char *key)
{
    owned(free) char *text = text_format("%u:%s", (unsigned)uid, key);
    return hash64(text, strlen(text)) & UINT64_MAX >> 1;
}

bool request_is_known(struct request *request, const char *text, uint64_t body_hash,
                      Wafer__KeyState *ret)
{
    ret->hash = key_hash(request->uid, text);
    ret->body_hash = body_hash;
    request->key = ret;
    const struct key *key = core_key(request->core, ret->hash);
    if (!key)
        return false;
    const struct job *job = core_job(request->core, key->job);
    const struct facts *facts = request->input->request.facts;
    if (key->body_hash != body_hash) {
        refuse(request, 0, "E_KEY", EX_DATAERR, "key",
               text_format("'%s' was used for another request, job %llu", text,
                           (unsigned long long)key->job));
    } else if (job) {
        answer_job(request, job);
    } else if (facts && facts->view && facts->view->id == key->job) {
        answer_view(request, MESSAGE_COPY(facts->view));
    } else {
        Wafer__Job *view = NEW(Wafer__Job); /* it has ended; its id is what the client asks for */
        wafer__job__init(view);
        view->id = key->job;
        answer_view(request, view);
    }
    return true;
}

Wafer__JobData *submission_data(const struct request *request, const Wafer__JobSpec *spec,
                                const struct lineage *parent)
{
    Wafer__JobData *data = job_data_new(request->core, spec, parent);
    int level = data ? rights_submit_level(request->rights, spec->project) : -1;

    if (level > 0)
        data->clearance = (Wafer__Label__Level)level;
    return data;
}

Wafer__JobState submission_state(const struct request *request, const struct submission *submission)
{
    Wafer__JobState state = WAFER__JOB_STATE__INIT;

    state.id = request->core->next_job;
    state.uid = request->uid;
    state.state = submission->held ? WAFER__JOB__STATE__HELD : WAFER__JOB__STATE__PENDING;
    if (submission->held)
        SET(&state, hold, WAFER__HOLD__BY_PERSON);
    state.submitted_us = request->core->now_us;
    state.lineage = submission->lineage ? submission->lineage : state.id;
    if (submission->resumed_from)
        SET(&state, resumed_from, submission->resumed_from);
    if (submission->origin) {
        state.origin = (Wafer__CheckpointState *)submission->origin;
        state.older_origins = submission->older_origins;
        state.n_older_origins = submission->older_origin_count;
        SET(&state, weights_only, submission->weights_only);
        if (!submission->weights_only && !submission->origin->in_place)
            SET(&state, committed_step, checkpoint_resume_step(submission->origin));
    }
    if (submission->systems_count)
        SET(&state, systems_count, submission->systems_count);
    state.divergence = submission->divergence;
    state.data = submission->data;
    state.queue = (char *)submission->queue;
    state.after = submission->after;
    state.n_after = submission->after_count;
    SET(&state, version, 1);
    return state;
}

/* Who hands a job in hears how his budget stands; NULL: nothing to say. */
static char *submission_warning(struct core *core, const struct job *job)
{
    meters_read(core); /* those that came with this job */
    return meter_warning(core, job);
}

void submission_make(struct request *request, const struct submission *submission,
                     const char *project)
{
    struct core *core = request->core;
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState state = submission_state(request, submission);
    const struct job_terms *terms = submission->terms;
    uint8_t digest[DIGEST_BYTES] = { 0 }; /* of the spec: the job's own once it is applied */

    Wafer__UsedState used = *job_used(&state);
    if (submission->snapshot_bytes)
        SET(&used, snapshot_bytes, submission->snapshot_bytes);
    if (submission->resumes_newest)
        SET(&used, resumes_newest, true);
    used.initial = (Wafer__CheckpointState *)submission->initial;
    if (membership_is_listed(core, request->uid, project))
        SET(&state, owner_is_listed, true);
    used.has_is_replica = used.is_replica = request_makes_replica(request);
    used.paths = submission->paths;
    if (submission->fallback_systems)
        SET(&used, fallback_systems, submission->fallback_systems);
    if (submission->changes_schedule)
        SET(&used, accepted_epoch, 0);
    if (used.snapshot_bytes || used.resumes_newest || used.initial || used.paths || used.fallback_systems || used.has_accepted_epoch || used.is_replica)
        state.used = &used;
    const Wafer__Pilot *pilot = submission->pilot;
    owned(approved_as_free) Wafer__ApprovedAs *approved_as = NULL;
    if (pilot) {
        SET(&used, first_run, pilot->n_runs ? pilot->runs[0]->job : state.id);
        used.approved_as = approved_as = approved_as_pilot(submission->packed, pilot);
        state.used = &used;
    }
    if (submission->earlier && submission->earlier->n_images) {
        used.images = submission->earlier->images;
        used.n_images = submission->earlier->n_images;
        state.used = &used;
    }
    /* A job that `wafer resume` continues keeps its directory, with files of all its attempts. */
    if (submission->parent && !submission->awaited_job)
        data_states_inherit(&used, submission->parent,
                            submission->earlier ? NULL : submission->origin);
    if (used.n_data_states)
        state.used = &used;
    record.data_states = used.data_states;
    record.n_data_states = used.n_data_states;
    state.spec_digest = (ProtobufCBinaryData){ sizeof(digest), digest };
    record.kind = WAFER__RECORD_KIND__JOB_SUBMITTED;
    record.text = submission->held ? (char *)"held" : NULL;
    SET(&record, job, state.id);
    SET(&record, uid, request->uid);
    record.job_state = &state;
    SET(&record, spec, submission->packed);
    if (submission->array_index) {
        SET(&state, array_index, *submission->array_index);
    } else if (terms->array_first <= terms->array_last) {
        SET(&state, array_id, state.id);
        SET(&state, array_index, terms->array_first);
        SET(&record, array_first, terms->array_first);
        SET(&record, array_count, terms->array_size);
    }
    if (request->key) {
        record.key = TAKE(request->key);
        record.key->job = state.id;
        SET(&state, key_hash, record.key->hash);
    }
    uint64_t id = state.id;
    core_record(core, &record);
    struct job *job = core_job(core, id);
    job->spec->checked |= submission->checked;
    effect_changed(core, job);
    owned(free) char *warning = submission_warning(core, job);
    request_warn(request, fencing_sleep_warning(core, job));
    request_warn(request, capable_warning(core, job));
    request_warn(request, capable_fallback_warning(core, job));
    dependencies_pair(request, job, true);
    bool is_over = dependency_unmet(job); /* it does not see the end of this step */
    if (is_over)
        answer_view(request, view_job(core, job));
    else
        answer_job(request, job);
    core->effects->items[core->effects->count - 1].response->note = fallback_describe(core, job);
    core->effects->items[core->effects->count - 1].response->mail_note = mail_note(core, job);
    if (warning)
        effect_warn(core, warning);
    if (job->state.n_after)
        dependencies_end(core, job);
}

bool priority_is_allowed(struct request *request, uint64_t job, const struct job_terms *terms,
                         bool may_be_urgent)
{
    if (terms->priority > PRIORITY_OPERATOR || may_be_urgent)
        return true;
    refuse(request, job, "E_FIELD", EX_DATAERR, "priority",
           text_copy("p0 is reserved for operators; use p1, p2 or p3"));
    return false;
}

/* This uses only the job file, so that a caller who is denied learns nothing about datasets or other
 * jobs. admit() checks the job again with its lineage. */
bool submission_is_permitted(struct request *request, const Wafer__JobSpec *spec,
                             const struct job_terms *terms)
{
    struct object object = { .owner = request->uid,
                             .project = spec->project,
                             .level = terms->level };
    const struct proposal declared = { .uid = request->uid,
                                       .project = spec->project,
                                       .label.level = terms->level,
                                       .rights = request->rights,
                                       .enters_project = true };
    owned(violations_done) struct violations found =
        violations_find(request->core, &declared, RULES_OF_ACCESS);

    request->judged = true;
    if (found.count) {
        refuse_violation(request, &declared, &found.items[0]);
        return false;
    }
    return priority_is_allowed(
        request, 0, terms, rights_permit(request->rights, WAFER__ROLE__ACTION__urgent, &object));
}

/* What is made of data is of its class at least: a job cannot lower that of what it starts from. */
static bool class_covers(struct request *request, Wafer__Label__Level level,
                         Wafer__Label__Level origin)
{
    if (level >= origin)
        return true;
    refuse(request, 0, "E_CLASS", EX_DATAERR, "data.class",
           text_format("the checkpoint has class %s; the job needs at least that class, but has %s",
                       level_name(origin), level_name(level)));
    return false;
}

static bool has_category(const Wafer__DataSpec *data, Wafer__Label__Category category)
{
    for (size_t i = 0; data && i < data->n_categories; i++)
        if (data->categories[i] == category)
            return true;
    return false;
}

/* And of all its categories. `origin` NULL: they cannot be known any more. */
static bool categories_cover(struct request *request, const Wafer__JobSpec *spec,
                             const Wafer__JobSpec *origin)
{
    if (!origin) {
        refuse(request, 0, "E_INTERNAL", EX_SOFTWARE, NULL,
               text_copy("the stored job file for the checkpoint cannot be read"));
        return false;
    }
    for (size_t i = 0; origin->data && i < origin->data->n_categories; i++) {
        Wafer__Label__Category category = origin->data->categories[i];
        if (has_category(spec->data, category))
            continue;
        const char *name =
            protobuf_c_enum_descriptor_get_value(&wafer__label__category__descriptor, (int)category)
                ->name;
        refuse(request, 0, "E_CLASS", EX_DATAERR, "data.categories",
               text_format("the checkpoint has the category %s; add it to the job", name));
        return false;
    }
    return true;
}

bool spec_is_valid(struct request *request, uint64_t job, const Wafer__JobSpec *spec)
{
    struct bind_errors errors = { .items = NULL };
    bool good = job_spec_check(spec, NULL, &errors) == 0;

    if (!good)
        refuse(request, job, "E_FIELD", EX_DATAERR, errors.items[0].field,
               text_copy(errors.items[0].text));
    bind_errors_done(&errors);
    return good;
}

const Wafer__CheckpointState *checkpoint_choose(Wafer__CheckpointState *const *checkpoints,
                                                size_t count, uint64_t step, uint64_t epoch)
{
    for (size_t i = count; i-- > 0;)
        if (checkpoint_is_usable(checkpoints[i]) &&
            checkpoints[i]->step == step && (!epoch || checkpoints[i]->fence->epoch == epoch))
            return checkpoints[i];
    return NULL;
}

const Wafer__CheckpointState *checkpoint_verified(const struct job *job, uint64_t step,
                                                  uint64_t epoch)
{
    size_t count;
    owned(free) Wafer__CheckpointState **states = checkpoint_states(job, &count);

    return checkpoint_choose(states, count, step, epoch);
}

/* Whether the job can load a checkpoint of `origin`. On false the request has been refused. */
static bool is_compatible(struct request *request, const char *field, const Wafer__JobSpec *spec,
                          const Wafer__JobSpec *origin)
{
    owned(free) char *error = compatibility_error(origin, spec);

    if (error) {
        refuse(request, 0, "E_CHECKPOINT", EX_DATAERR, field,
               text_format("the checkpoint does not fit this job: %s", error));
        return false;
    }
    owned(free) char *warning =
        spec->resume->init_from ? NULL : compatibility_warning(origin, spec);
    if (warning)
        request_warn(request,
                     text_format("resume.from restores the optimizer state and the position in the "
                                 "data, but %s; use resume.init_from to load only the weights",
                                 warning));
    return true;
}

/* A job without a declared label inherits that of its checkpoint. One that declares less than
 * the checkpoint's job did is refused, and so is one whose parent has no readable spec. */
static bool may_derive(struct request *request, const Wafer__JobSpec *spec, struct lineage parent)
{
    bool declares = spec->data && (spec->data->has_class_ || spec->data->n_categories);

    if (!parent.spec)
        return categories_cover(request, spec, NULL);
    return !declares ||
           (class_covers(request, declared_label(spec).level, declared_label(parent.spec).level) &&
            categories_cover(request, spec, parent.spec));
}

/* What history knows of the job whose checkpoint the request names. */
static const struct facts *origin_facts(const struct request *request)
{
    const struct facts *facts = request->input->request.facts;

    return facts && facts->base_model ? facts->base_model : facts;
}

/* `job` is NULL if it is in the request's facts. NULL: refused, or the job is awaited. */
static const Wafer__CheckpointState *final_checkpoint(struct request *request,
                                                      const struct job *job,
                                                      const Wafer__JobSpec *spec, const char *path,
                                                      struct submission *submission)
{
    const struct facts *facts = origin_facts(request);
    const Wafer__JobState *state = job ? &job->state : facts->state;
    size_t count = job ? 0 : facts->checkpoint_count;

    if (!job_state_is_terminal(state->state)) {
        submission->awaited_job = state->id;
        return NULL;
    }
    owned(free) Wafer__CheckpointState **own = job ? checkpoint_states(job, &count) : NULL;
    const Wafer__CheckpointState *final =
        init_from_final(state, job ? own : facts->checkpoints, count);
    if (init_from_lacks_result(state, final)) {
        refuse(request, state->id, "E_CHECKPOINT", EX_DATAERR, "resume.init_from",
               init_from_result_text(spec, state));
        return NULL;
    }
    request_warn(request, init_from_doubt(state));
    const char *fault = !final ? "left no checkpoint"
                        : state->state != WAFER__JOB__STATE__SUCCEEDED
                            ? "did not succeed; name one of its checkpoints as JOB@STEP"
                        : final->state == WAFER__CHECKPOINT__STATE__CORRUPT
                            ? "has a damaged final checkpoint"
                            : NULL;
    char *refusal = fault ? text_format("job %llu %s", (unsigned long long)state->id, fault)
                          : init_from_refusal(state, path);
    if (!refusal)
        return final;
    refuse(request, state->id, "E_CHECKPOINT", EX_DATAERR, "resume.init_from", refusal);
    return NULL;
}

/* The checkpoint "JOB@STEP", or the final one of "JOB", if the caller may read that job. Also sets
 * submission->data. NULL: refused, unless submission->awaited_job is set. */
static const Wafer__CheckpointState *named_checkpoint(struct request *request, const char *field,
                                                      const char *text, const Wafer__JobSpec *spec,
                                                      struct submission *submission)
{
    const struct facts *facts = origin_facts(request);
    const Wafer__CheckpointState *found = NULL;
    struct base_model name;

    if (base_model_parse(text, &name) < 0) {
        refuse(request, 0, "E_FIELD", EX_DATAERR, field,
               text_format("invalid checkpoint '%s'; use JOB@STEP, such as 7@2000", text));
        return NULL;
    }
    const uint64_t id = name.job, step = name.step, epoch = name.epoch;
    const struct job *job = core_job(request->core, id);
    bool has_ended = !job && facts && facts->state && facts->state->id == id;
    if ((job || has_ended) && refuse_if_suspended(request, WAFER__ROLE__ACTION__read, job, facts))
        return NULL;
    bool known = job ? may(request, WAFER__ROLE__ACTION__read, job)
                     : has_ended && may_ended(request, WAFER__ROLE__ACTION__read, facts);
    if (!known) {
        refuse_unknown_in(request, field, text);
        return NULL;
    }
    owned(spec_free) Wafer__JobSpec *ended =
        job ? NULL : wafer__job_spec__unpack(NULL, facts->spec.len, facts->spec.data);
    const struct lineage parent =
        job ? job_lineage(job) : (struct lineage){ facts->state->data, ended };
    if (!may_derive(request, spec, parent) || !is_compatible(request, field, spec, parent.spec))
        return NULL;
    submission->data = submission_data(request, spec, &parent);
    submission->parent = job ? &job->state : facts->state;
    const Wafer__JobData__Parent described = parent_describe(request->core, submission->parent, parent);
    parent_store(request->core, request->uid, &described, submission->data);
    char *revoked = results_refusal(request->core, submission->parent);
    if (revoked) {
        refuse(request, id, "E_CLASS", EX_DATAERR, field, revoked);
        return NULL;
    }
    if (name.path && !(spec->program && parent.spec->program)) {
        refuse(request, id, "E_FIELD", EX_DATAERR, field,
               text_copy("only the checkpoint of a program has paths, and only a program can use one"));
        return NULL;
    }
    if (!name.has_step)
        return final_checkpoint(request, job, parent.spec, name.path, submission);
    found = job ? checkpoint_verified(job, step, epoch)
                : checkpoint_choose(facts->checkpoints, facts->checkpoint_count, step, epoch);
    if (!found)
        refuse(request, id, "E_CHECKPOINT", EX_DATAERR, field,
               text_format("job %llu has no verified checkpoint at step %llu",
                           (unsigned long long)id, (unsigned long long)step));
    return found;
}

bool nothing_to_do(struct request *request, const struct job_terms *terms,
                   const Wafer__CheckpointState *from)
{
    if (!from || !terms->max_steps || from->step < terms->max_steps)
        return false;
    refuse(request, from->job, "E_FIELD", EX_DATAERR, "resume",
           text_format("nothing to do: the checkpoint is at step %llu, the job ends at %llu",
                       (unsigned long long)from->step, (unsigned long long)terms->max_steps));
    return true;
}

/* For a job that does not have its defaults yet. */
static struct class_request class_request_of(const struct core *core, const struct job *previous,
                                             uid_t uid, const Wafer__JobSpec *spec, const char *queue)
{
    const Wafer__SystemsSpec *systems = spec->systems;

    return (struct class_request){
        .previous = previous,
        .uid = uid,
        .spec = spec,
        .pool = core_pool(core, queue),
        .sized = spec,
        .systems = program_whole_nodes(spec) ? systems->min : systems ? systems->count : 1,
        .limit_us = spec->limit ? spec->limit->us ?: NO_LIMIT : 0,
    };
}

int64_t submission_default_limit_us(const struct core *core, const struct job *previous, uid_t uid,
                                    const Wafer__JobSpec *spec, const char *queue)
{
    const struct class_request request = class_request_of(core, previous, uid, spec, queue);

    return quotas_default_limit_us(core, &request);
}

void spec_set_limit(Wafer__JobSpec *spec, int64_t limit_us)
{
    spec->limit = message_create(&wafer__limit__descriptor);
    spec->limit->us = limit_us;
}

bool submission_find_origin(struct request *request, const Wafer__JobSpec *spec,
                            struct submission *submission)
{
    const struct job_terms *terms = submission->terms;

    if (terms->init_from) {
        submission->origin =
            named_checkpoint(request, "resume.init_from", terms->init_from, spec, submission);
        submission->weights_only = true;
        return submission->origin || submission->awaited_job;
    }
    if (!terms->resume_from || !strchr(terms->resume_from, '@'))
        return true;
    submission->origin =
        named_checkpoint(request, "resume.from", terms->resume_from, spec, submission);
    if (!submission->origin || nothing_to_do(request, terms, submission->origin))
        return false;
    submission->lineage = submission->origin->lineage;
    submission->resumed_from = submission->origin->job;
    return true;
}

/* A spec with what the site adds: the job keeps it, whatever the site says later. */
struct completed {
    Wafer__JobSpec spec; /* borrows of the one that was handed in, and of the rest */
    Wafer__Program program;
    Wafer__CodeSnapshot snapshot;
    Wafer__Limit limit;
    Wafer__Priority priority;
    Wafer__Size memory;
};

/* The update of a service keeps its project. Other jobs get the caller's only project, if that
 * accepts their label. The label of a checkpoint is not known yet, and may be any. */
const char *submission_default_project(const struct request *request, const Wafer__JobSpec *spec)
{
    const char *project = rights_project(request->rights, NULL);
    const struct service *service =
        request_makes_replica(request) ? service_named(request->core, spec->name) : NULL;
    const char *kept = service ? service->state->current->spec->project : NULL;

    if (kept || (service && rights_submit_level(request->rights, NULL) >= 0))
        return kept;
    if (!project || rights_project(request->rights, project))
        return NULL;
    int inside = rights_submit_level(request->rights, project);
    bool has_origin = spec->resume && (spec->resume->init_from ||
                                       (spec->resume->from && strchr(spec->resume->from, '@')));
    Wafer__Label__Level level = lineage_label(request->core, (struct lineage){ NULL, spec }).level;
    return inside >= rights_submit_level(request->rights, NULL) ||
                   (!has_origin && inside >= (int)level)
               ? project
               : NULL;
}

static bool is_slurm_pool(const struct core *core, const char *name)
{
    const struct pool *pool = core_pool(core, name);

    return pool && pool->is_slurm;
}

uint32_t submission_qos_priority(const struct core *core, const Wafer__JobSpec *spec)
{
    const struct qos *qos = core->qos.count ? qos_find(&core->qos, spec_qos(core, spec)) : NULL;

    return qos ? qos->priority : 0;
}

/* The choice of a default QOS reads all terms of the spec. The caller reports what is wrong. */
static bool is_invalid(const Wafer__JobSpec *spec)
{
    struct bind_errors errors = {};
    int r = job_spec_check(spec, NULL, &errors);

    bind_errors_done(&errors);
    return r < 0;
}

/* The default CPUs and memory of a program that requests none. An exclusive script has its hosts. */
static void complete_requests(const struct core *core, const struct class_request *request,
                              struct completed *ret)
{
    const struct quota_party party = { request->uid, ret->spec.project, request->pool,
                                       class_choose(core, request) };
    const struct quota_defaults defaults = quotas_defaults(core, &party);
    Wafer__Program *program = &ret->program;

    if (program->batch && program->batch->exclusive)
        return;
    if (defaults.of_cpus && !program_cpus(program, request->systems))
        SET(program, cpus_per_task, defaults.of_cpus->defaults.cpus);
    if (defaults.of_memory && !program_memory_bytes(program, request->systems) &&
        !program_requests_all_memory(program)) {
        wafer__size__init(&ret->memory);
        ret->memory.bytes = defaults.of_memory->defaults.memory_bytes;
        program->memory = &ret->memory;
    }
}

static void complete(const struct request *request, const Wafer__JobSpec *spec,
                     struct completed *ret)
{
    ret->spec = *spec;
    if (spec->program) {
        ret->program = *spec->program;
        ret->spec.program = &ret->program;
    }
    if (spec->program && spec->program->snapshot) { /* whatever job the caller names */
        ret->snapshot = *spec->program->snapshot;
        SET(&ret->snapshot, job, request->core->next_job);
        ret->program.snapshot = &ret->snapshot;
    }
    if (!spec->queue)
        ret->spec.queue = request->core->pools[0].name;
    if (!spec->project)
        ret->spec.project = (char *)submission_default_project(request, spec);
    wafer__priority__init(&ret->priority);
    ret->priority.value = spec->priority ? 0 : submission_qos_priority(request->core, &ret->spec);
    if (ret->priority.value)
        ret->spec.priority = &ret->priority;
    if (!quotas_exist(request->core) || (request->core->qos.count && is_invalid(&ret->spec)))
        return;
    const struct class_request class =
        class_request_of(request->core, NULL, request->uid, &ret->spec, ret->spec.queue);
    if (spec->program)
        complete_requests(request->core, &class, ret);
    wafer__limit__init(&ret->limit);
    ret->limit.us = spec->limit ? 0 : quotas_default_limit_us(request->core, &class);
    if (ret->limit.us && !request_makes_replica(request))
        ret->spec.limit = &ret->limit;
}

/* A warning if the job's backups will be skipped, or NULL. A Slurm pool has no checkpoints in
 * place, so the job then has none at all. */
static char *full_vault_warning(const struct core *core, const Wafer__JobSpec *spec)
{
    if (!core->shortage.is_full || !spec->checkpoint || !spec->checkpoint->output_dir ||
        program_outputs_are_private(spec) || program_requires_backups(spec))
        return NULL;
    bool may_use_slurm = is_slurm_pool(core, spec->queue) ||
                         (spec->fallback && is_slurm_pool(core, spec->fallback->pool));
    return text_format("the vault is over its limit, so the job's backups will be skipped%s; free "
                       "space with 'wafer ckpt prune --all JOB'",
                       may_use_slurm ? ", and export and resume.init_from will fail if it "
                                       "ends in a Slurm pool"
                                     : "");
}

/* A warning if a Slurm pool does not pass on the script's value of an option, or NULL. */
static char *override_warning(const struct pool *pool, const char *option, const char *of_script,
                              const char *of_pool)
{
    if (!of_script || (of_pool ? strcasecmp(of_script, of_pool) == 0 : pool->core->config.is_personal))
        return NULL;
    return text_format("--%s=%s is not passed to Slurm, because pool %s uses %s", option,
                       of_script, pool->name, of_pool ? of_pool : "the cluster's default");
}

static void warn_of_slurm_options(struct request *request, const Wafer__JobSpec *spec)
{
    const char *names[] = { spec->queue, spec->fallback ? spec->fallback->pool : NULL };
    const char *account = program_variable(spec->program, SCRIPT_ACCOUNT_VARIABLE);
    const char *qos = program_variable(spec->program, SCRIPT_QOS_VARIABLE);
    bool may_use_slurm = false;

    for (size_t i = 0; i < (spec->fallback ? 2U : 1U); i++) {
        const struct pool *pool = core_pool(request->core, names[i]);
        if (!pool || !pool->is_slurm)
            continue;
        may_use_slurm = true;
        if (pool->is_native && batch_may_be_native(spec))
            continue;
        request_warn(request, override_warning(pool, "account", account, pool->account));
        request_warn(request, override_warning(pool, "qos", qos, pool->qos));
    }
    if (qos && !spec->qos && !may_use_slurm && !qos_is_known(&request->core->qos, qos))
        request_warn(request, qos_unknown_text(&request->core->qos, qos));
}

/* The --qos of a script may be that of another site, so only the key `qos` must be known. False:
 * answered. */
static bool check_qos(struct request *request, const Wafer__JobSpec *spec)
{
    const struct core *core = request->core;
    uint32_t of_qos = submission_qos_priority(core, spec);

    if (spec->qos && !qos_is_known(&core->qos, spec->qos)) {
        refuse(request, 0, "E_FIELD", EX_DATAERR, "qos", qos_unknown_text(&core->qos, spec->qos));
        return false;
    }
    if (of_qos && of_qos != spec->priority->value)
        request_warn(request, text_format("QOS %s has no effect, because the job also sets a priority",
                                          spec_qos(core, spec)));
    return true;
}

static char *container_warning(const struct core *core, struct lineage lineage)
{
    const Wafer__Program *program = lineage.spec->program;
    owned(engine_command_done) struct engine_command parsed = { .engine = 0 };

    if (!program || !core->governance.labels ||
        !confinement_of(core->governance.labels, lineage_label(core, lineage)) ||
        !engine_command_parse(program->command, program->n_command, &parsed))
        return NULL;
    return text_copy("the job is confined, so it cannot start a container on a packaged host");
}

/* Resolve the checkpoint, label and dependencies of a new job, and admit it. The caller frees
 * submission->data in any case. False: answered. */
static bool read_submission(struct request *request, const Wafer__JobSpec *spec,
                            struct submission *submission)
{
    const struct job_terms *terms = submission->terms;
    bool is_array = terms->array_first <= terms->array_last;

    if (!check_qos(request, spec) || !submission_find_origin(request, spec, submission))
        return false;
    /* A replica may have to start again at any time. */
    if (submission->origin && submission->origin->in_place && request_makes_replica(request)) {
        refuse(request, submission->origin->job, "E_CHECKPOINT", EX_DATAERR, NULL,
               in_place_refusal(submission->origin));
        return false;
    }
    request_warn(request, full_vault_warning(request->core, spec));
    request_warn(request, output_dir_sharing_warning(request->core, spec, request->uid));
    if (spec->program)
        warn_of_slurm_options(request, spec);
    if (!submission->origin && !submission->awaited_job)
        submission->data = submission_data(request, spec, NULL);
    request_warn(request, container_warning(request->core, (struct lineage){ submission->data, spec }));
    const Wafer__ServiceUpRequest *up = request_makes_replica(request) ? request->message->service_up : NULL;
    const struct service *service = up ? service_named(request->core, spec->name) : NULL;
    const struct replicas replicas = { service ? service->state : NULL, up ? up->replicas : 0,
                                       up ? up->standby : 0 };
    const struct admission admission = {
        .replicas = up ? &replicas : NULL,
        .spec = spec,
        .known = submission->known,
        .data = submission->data,
        .terms = terms,
        .queue = spec->queue,
        .job_count = is_array ? terms->array_size : 1,
    };

    return admit(request, &admission) && submission_read_after(request, spec, submission);
}

bool submission_read_after(struct request *request, const Wafer__JobSpec *spec,
                           struct submission *submission)
{
    if (!dependencies_read(request, spec, 0, &submission->after, &submission->after_count))
        return false;
    if (submission->awaited_job) {
        Wafer__DependencyState *after = NEW(Wafer__DependencyState);
        wafer__dependency_state__init(after);
        after->kind = WAFER__JOB__AFTER__KIND__afterok;
        after->job = submission->awaited_job;
        submission->after =
            memory_resize(submission->after, submission->after_count + 1, sizeof(void *));
        submission->after[submission->after_count++] = after;
    }
    return true;
}

static uint64_t hash_of(const Wafer__JobSpec *spec)
{
    owned(free) uint8_t *bytes = NULL;
    const ProtobufCBinaryData packed = submission_pack(spec, &bytes);

    return hash64(packed.data, packed.len);
}

/* Add a note to the reply for a known key. The client describes a job that has left memory. */
static void note_existing_job(struct core *core, uint64_t hash)
{
    Wafer__Response *reply = core->effects->items[core->effects->count - 1].response;
    const struct job *job = core_job(core, core_key(core, hash)->job);

    if (job && reply->body_case == WAFER__RESPONSE__BODY_JOB)
        reply->note = known_key_note(job->state.id, job->state.has_array_id, job->state.state);
}

void on_submit(struct request *request)
{
    submission_handle(request, request->message->submit, NULL);
}

void submission_handle(struct request *request, const Wafer__SubmitRequest *asked,
                       const Wafer__Pilot *pilot)
{
    struct job_terms terms;
    struct completed completed;
    struct submission submission = { .terms = &terms, .held = asked->has_hold && asked->hold };
    Wafer__KeyState key = WAFER__KEY_STATE__INIT;

    owned(free) uint8_t *bytes = NULL;
    bool shares_snapshot = pilot && pilot->n_runs; /* that of the pilot's first run */
    submission.pilot = pilot;
    complete(request, asked->spec, &completed);
    if (shares_snapshot)
        completed.snapshot.job = pilot->runs[0]->job;
    submission.packed = submission_pack(&completed.spec, &bytes);
    /* Many jobs share one spec, which is validated once. */
    submission.known = spec_find(request->core, submission.packed.data, submission.packed.len);
    if (!(submission.known && submission.known->checked) &&
        !spec_is_valid(request, 0, &completed.spec))
        return;
    const Wafer__Program *program = asked->spec->program;
    if (program && login_secrets_of_spec(&asked->spec->base) & LOGIN_WAS_MASKED) { /* easy to guess */
        refuse(request, 0, "E_FIELD", EX_DATAERR, "program",
               text_copy("a token or password is masked, as in another user's job file" HINT
                         "replace it with your own"));
        return;
    }
    bool stores_snapshot = program && program->snapshot && !shares_snapshot;
    if (stores_snapshot && !(submission.held && program->snapshot->digest)) {
        refuse(request, 0, "E_FIELD", EX_DATAERR, "program.snapshot",
               text_copy("only 'wafer run' and 'wafer submit' can store a snapshot"));
        return;
    }
    submission.paths = program ? asked->paths : NULL;
    if (submission.paths &&
        wafer__needed_paths__get_packed_size(submission.paths) > LIMIT_NEEDED_PATHS_BYTES) {
        refuse(request, 0, "E_FIELD", EX_DATAERR, "paths",
               text_format("the list has more than %d bytes", LIMIT_NEEDED_PATHS_BYTES));
        return;
    }
    submission.checked = true;
    submission.snapshot_bytes = stores_snapshot ? program->snapshot->bytes : 0;
    job_terms(&completed.spec, &terms);
    if (!submission_is_permitted(request, &completed.spec, &terms))
        return;
    if (asked->key && request_is_known(request, asked->key, hash_of(asked->spec), &key)) {
        note_existing_job(request->core, key.hash);
        return;
    }
    /* A retried submit has returned its job above, even if it would not be admitted now. */
    if (read_submission(request, &completed.spec, &submission)) {
        submission_make(request, &submission, completed.spec.project);
        dependencies_free(submission.after, submission.after_count);
    }
    wafer__job_data__free_unpacked(submission.data, NULL);
}

bool plan_read(struct request *request, const Wafer__JobSpec *spec, struct planned *ret)
{
    struct job_terms terms;
    struct submission submission = { .terms = &terms };
    struct completed completed;
    owned(free) uint8_t *bytes = NULL;

    complete(request, spec, &completed);
    const ProtobufCBinaryData packed = submission_pack(&completed.spec, &bytes);
    if (!spec_is_valid(request, 0, &completed.spec))
        return false;
    job_terms(&completed.spec, &terms);
    if (!submission_is_permitted(request, &completed.spec, &terms) ||
        !read_submission(request, &completed.spec, &submission)) {
        wafer__job_data__free_unpacked(submission.data, NULL);
        return false;
    }
    *ret = (struct planned){ .packed = { packed.len, TAKE(bytes) },
                             .resumed_from = submission.resumed_from,
                             .data = submission.data,
                             .after = submission.after,
                             .after_count = submission.after_count };
    return true;
}
