/* What clients ask. Each request has one answer; what is refused leaves a record as well.
 *
 * Who may not act on a job hears the same as if it did not exist. A job that has left memory is
 * known through the facts that the shell attached. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/hint.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "core/governance/clearance.h"
#include "core/request/request.h"
#include "core/request/data/request_data.h"
#include "core/request/jobs/request_pilot.h"
#include "core/request/serving/request_service.h"
#include "core/request/serving/request_token.h"
#include "model/limits.h"
#include "model/request.h"

#define REFUSED_TEXT_BYTES 256

#define MEMBER(message, offset, type) (*(type const *)((const char *)(message) + (offset)))

/* ---- answers ---- */

/* The target that was asked for, as it was written; NULL: none was. */
static char *target_text(const Wafer__Request *message)
{
    const ProtobufCFieldDescriptor *body =
        protobuf_c_message_descriptor_get_field(&wafer__request__descriptor, message->body_case);
    const ProtobufCMessage *asked = body ? MEMBER(message, body->offset, ProtobufCMessage *) : NULL;
    const ProtobufCFieldDescriptor *field =
        asked ? protobuf_c_message_descriptor_get_field_by_name(asked->descriptor, "target") : NULL;
    const ProtobufCMessage *named = field ? MEMBER(asked, field->offset, ProtobufCMessage *) : NULL;

    if (!named)
        return NULL;
    if (named->descriptor == &wafer__checkpoint_target__descriptor) {
        const Wafer__CheckpointTarget *target = (const Wafer__CheckpointTarget *)named;
        return text_format("%llu@%llu", (unsigned long long)target->job,
                           (unsigned long long)target->step);
    }
    const Wafer__Target *target = (const Wafer__Target *)named;
    if (!target->has_job)
        return target->name
                   ? text_copy_length(target->name, utf8_cut(target->name, LIMIT_NAME_BYTES))
                   : text_copy("");
    return target->has_index
               ? text_format("%llu_%u", (unsigned long long)target->job, target->index)
               : text_format("%llu", (unsigned long long)target->job);
}

/* An auditor wants to know what somebody tried. */
static char *asked_text(const Wafer__Request *message)
{
    const ProtobufCFieldDescriptor *body =
        protobuf_c_message_descriptor_get_field(&wafer__request__descriptor, message->body_case);
    owned(free) char *target = target_text(message);

    return text_format("%s%s%s", body ? body->name : "", target ? " " : "", target ? target : "");
}

void answer_error(struct request *request, const char *code, uint32_t exit, const char *field,
                  char *message)
{
    const char *hint = hint_split(message);

    effect_reply_error(request->core, request->input, code, exit, field, message, hint, 0);
}

/* Takes `message`. `job` 0: about none. */
void refuse(struct request *request, uint64_t job, const char *code, uint32_t exit,
            const char *field, char *message)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    const char *hint = hint_split(message);

    request->judged = true;
    owned(free) char *asked = asked_text(request->message);
    owned(free) char *why = hint_join(message, hint);
    owned(free) char *text =
        text_format("%s: %s%s%s", asked, field ? field : "", field ? ": " : "", why);
    reply_cut(text, REFUSED_TEXT_BYTES);
    record.kind = WAFER__RECORD_KIND__REFUSED;
    SET(&record, uid, request->uid);
    if (job)
        SET(&record, job, job);
    record.text = text;
    /* With a full journal only what frees room is written: this answer stands without its record.
     */
    if (!request->core->journal_full)
        core_record(request->core, &record);
    effect_reply_error(request->core, request->input, code, exit, field, message, hint,
                       record.sequence);
}

void refuse_site_action(struct request *request, Wafer__Role__Action action, const char *message)
{
    const char *role = rights_project_role(request->rights, action);

    refuse(request, 0, "E_DENIED", EXIT_DENIED, NULL,
           role ? text_format("this request reaches other projects, so it needs permission '%s' from "
                              "a binding without projects" HINT "your role %s is bound to projects",
                              action_name(action), role)
                : text_copy(message));
}

struct job_label job_label(const Wafer__JobState *state)
{
    struct job_label label;

    if (state->has_array_id)
        snprintf(label.text, sizeof(label.text), "%llu_%u", (unsigned long long)state->array_id,
                 state->array_index);
    else
        snprintf(label.text, sizeof(label.text), "%llu", (unsigned long long)state->id);
    return label;
}

void refuse_unknown_in(struct request *request, const char *field, const char *text)
{
    /* Of 7@3000 the job is what there is not. */
    refuse(request, 0, "E_DENIED", EXIT_DENIED, field,
           text_format("job %.*s does not exist, or you lack permission", (int)strcspn(text, "@"),
                       text));
}

/* If the caller may see the job, refuse with the name of the missing permission. `job` is NULL if it
 * is not in memory. False: nothing was answered. */
static bool refuse_if_visible(struct request *request, const struct job *job)
{
    const struct facts *facts = request->input->request.facts;
    Wafer__Role__Action action = request->action;
    bool has_ended = !job && facts && facts->state && facts->view;

    if (job ? !may(request, WAFER__ROLE__ACTION__show, job)
            : !has_ended || !may_ended(request, WAFER__ROLE__ACTION__show, facts))
        return false;
    struct job_label label = job_label(job ? &job->state : facts->state);
    refuse(request, 0, "E_DENIED", EXIT_DENIED, NULL,
           text_format("you lack permission '%s' for job %s" HINT
                       "to see why, run 'wafer policy explain %s %s'",
                       action_name(action), label.text, action_name(action), label.text));
    return true;
}

/* `job` is what the request names, or NULL: it is not in memory. */
static void refuse_denied(struct request *request, const struct job *job)
{
    owned(free) char *target = target_text(request->message);

    if (refuse_if_visible(request, job))
        return;
    if (target && target[strspn(target, "0123456789_@")] && is_for_all(request))
        refuse(request, 0, "E_DENIED", EXIT_DENIED, NULL,
               text_format("you have no job named %s" HINT "for another user's job, use its ID; "
                           "see 'wafer ls --all-users --name %s'",
                           target, target));
    else
        refuse_unknown_in(request, NULL, target ? target : "");
}

void answer_view(struct request *request, Wafer__Job *view)
{
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_JOB);
    response->job = view;
    effect_reply(request->core, request->input, response);
}

void answer_job(struct request *request, const struct job *job)
{
    effect_reply_job(request->core, request->input, job);
}

struct effect *hand_on(struct request *request, enum effect_type type, uint64_t job)
{
    struct effect *effect = effect_add(request->core, type);

    effect->client = request->input->request.client;
    effect->request = request->message->id;
    effect->uid = request->uid;
    effect->job = job;
    effect->message = MESSAGE_COPY(request->message);
    return effect;
}

/* ---- targets ---- */

bool permits(struct request *request, const struct job *job)
{
    request->judged = true;
    return may(request, request->action, job);
}

bool may(const struct request *request, Wafer__Role__Action action, const struct job *job)
{
    const struct object object = job_object(request->core, job);
    return rights_permit(request->rights, action, &object);
}

bool may_ended(const struct request *request, Wafer__Role__Action action, const struct facts *facts)
{
    const struct object object = ended_object(request->core, facts);

    return rights_permit(request->rights, action, &object);
}

bool is_for_all(const struct request *request)
{
    return rights_reach_all(request->rights, request->action);
}

/* The newest live job of that name; NULL: there is none. */
static struct job *newest_named(const struct core *core, const char *name, uid_t uid)
{
    struct job *newest = NULL;
    size_t cursor = 0;

    for (struct job *job; name && (job = ids_next(&core->jobs, &cursor));)
        if (job->state.uid == uid && strcmp(job->spec->message->name, name) == 0 &&
            (!newest || job->state.id > newest->state.id))
            newest = job;
    return newest;
}

/* The array that is named by its id or name alone, which means all of it. */
static struct array *array_named(const struct core *core, const Wafer__Target *target, uid_t uid)
{
    if (target->has_job)
        return target->has_index ? NULL : map_get(&core->arrays, target->job);
    const struct job *job = newest_named(core, target->name, uid);
    return job ? job->array : NULL;
}

struct job *job_named(const struct core *core, const Wafer__Target *target, uid_t uid)
{
    struct array *array = array_named(core, target, uid);

    if (array)
        return CONTAINER_OF(array->elements.next, struct job, array_link);
    if (!target->has_job)
        return newest_named(core, target->name, uid);
    if (!target->has_index)
        return core_job(core, target->job);
    array = map_get(&core->arrays, target->job);
    if (!array)
        return NULL;
    list_foreach (&array->elements, link) {
        struct job *job = CONTAINER_OF(link, struct job, array_link);
        if (job->state.array_index == target->index)
            return job;
    }
    return NULL;
}

bool core_knows(const struct core *core, const Wafer__Target *target, uid_t uid)
{
    return job_named(core, target, uid) != NULL;
}

uint64_t core_named_job(const struct core *core, const Wafer__Target *target, uid_t uid)
{
    const struct job *job = job_named(core, target, uid);

    return job ? job->state.id : 0;
}

bool core_knows_array(const struct core *core, uint64_t array)
{
    return map_get(&core->arrays, array) != NULL;
}

const struct facts *ended_target(struct request *request)
{
    const struct facts *facts = request->input->request.facts;

    request->judged = true;
    return facts && facts->state && facts->view && may_ended(request, request->action, facts)
               ? facts
               : NULL;
}

struct job *target_job(const struct request *request, const Wafer__Target *target)
{
    const struct facts *facts = request->input->request.facts;
    struct job *job = job_named(request->core, target, request->uid);
    bool is_older =
        job && !target->has_job && facts && facts->state && facts->state->id > job->state.id;

    return is_older ? NULL : job;
}

struct array *array_target(const struct request *request, const Wafer__Target *target)
{
    return target_job(request, target) ? array_named(request->core, target, request->uid) : NULL;
}

/* The newest of a name has ended: who means an older one must say so. */
static void refuse_ended(struct request *request, const Wafer__Target *target,
                         const struct facts *facts)
{
    const struct job *older = job_named(request->core, target, request->uid);
    owned(free) char *hint =
        older ? text_format(HINT "to select the older job %s with the same name, use its ID",
                            job_label(&older->state).text)
              : text_copy("");

    refuse(request, facts->state->id, "E_ENDED", EXIT_STATE, NULL,
           text_format("job %s has already ended: %s%s", job_label(facts->state).text,
                       job_state_name(facts->state->state), hint));
}

/* The task that stands for an array: the first active one that the caller may act on, or else the
 * first active one. Tasks may be in different projects. Returns `job` if it is not an array's. */
static struct job *first_live(const struct request *request, const Wafer__Target *target,
                              struct job *job)
{
    struct array *array = array_target(request, target);
    struct job *denied = NULL;

    if (!array)
        return job;
    list_foreach (&array->elements, link) {
        struct job *task = CONTAINER_OF(link, struct job, array_link);
        if (job_state_is_terminal(task->state.state) || (denied && task->spec == denied->spec))
            continue;
        if (may(request, request->action, task))
            return task;
        denied = denied ?: task;
    }
    return denied ?: job;
}

bool task_is_permitted(struct request *request, const struct job *task)
{
    if (permits(request, task))
        return true;
    refuse(request, 0, "E_DENIED", EXIT_DENIED, NULL,
           text_format("you lack permission '%s' for task %s, so no task was changed" HINT
                       "specify the other tasks one by one",
                       action_name(request->action), job_label(&task->state).text));
    return false;
}

/* The live job that the request names; NULL after the request was answered. */
struct job *live_target(struct request *request, const Wafer__Target *target)
{
    struct job *job = target_job(request, target);
    const struct facts *facts = job ? NULL : ended_target(request);

    job = first_live(request, target, job);
    if (job && permits(request, job)) {
        if (!job_state_is_terminal(job->state.state))
            return job;
        refuse(request, job->state.id, "E_ENDED", EXIT_STATE, NULL,
               text_format("job %s has already ended: %s", job_label(&job->state).text,
                           job_state_name(job->state.state)));
    } else if (facts) {
        refuse_ended(request, target, facts);
    } else {
        refuse_denied(request, job);
    }
    return NULL;
}

/* `job` is what the request names, or NULL: it is not in memory. */
static struct job *seen(struct request *request, struct job *job, const struct facts **ret_facts)
{
    *ret_facts = job ? NULL : ended_target(request);
    if (job && permits(request, job))
        return job;
    if (!*ret_facts)
        refuse_denied(request, job);
    return NULL;
}

struct job *seen_target(struct request *request, const Wafer__Target *target,
                        const struct facts **ret_facts)
{
    struct job *job = target_job(request, target);

    return seen(request, job ? first_live(request, target, job) : NULL, ret_facts);
}

struct job *seen_job(struct request *request, uint64_t id, const struct facts **ret_facts)
{
    return seen(request, core_job(request->core, id), ret_facts);
}

/* ---- the one place where requests branch ---- */

enum about {
    ABOUT_NOTHING, /* of nobody's business: what anybody may ask */
    ABOUT_JOB,     /* the handler asks the rules about the job that is named or made */
    ABOUT_EACH,    /* about each that might be shown */
    ABOUT_POOL,    /* about what has no owner: asked here */
};

/* What a request is to the rules, and who handles it. */
struct verb {
    void (*handle)(struct request *request);
    enum about about;
    Wafer__Role__Action action;
    bool makes_journal_longer; /* with a full journal it has to wait: cancel and release make room,
                                * and questions cost nothing */
};

#define MAY(name) WAFER__ROLE__ACTION__##name

static struct verb verb_of(Wafer__Request__BodyCase body)
{
    switch (body) { /* no default: adding a request makes the compiler point here */
    case WAFER__REQUEST__BODY_SUBMIT:
        return (struct verb){ on_submit, ABOUT_JOB, MAY(submit), true };
    case WAFER__REQUEST__BODY_LIST: return (struct verb){ on_list, ABOUT_EACH, MAY(show), false };
    case WAFER__REQUEST__BODY_JOB_TABLE:
        return (struct verb){ on_job_table, ABOUT_EACH, MAY(show), false };
    case WAFER__REQUEST__BODY_SIGNAL:
        return (struct verb){ on_signal, ABOUT_JOB, MAY(cancel), true };
    case WAFER__REQUEST__BODY_SHOW: return (struct verb){ on_show, ABOUT_JOB, MAY(show), false };
    case WAFER__REQUEST__BODY_WATCH: return (struct verb){ on_watch, ABOUT_JOB, MAY(show), false };
    case WAFER__REQUEST__BODY_EVENTS:
        return (struct verb){ on_events, ABOUT_EACH, MAY(show), false };
    case WAFER__REQUEST__BODY_LOGS: return (struct verb){ on_logs, ABOUT_JOB, MAY(read), false };
    case WAFER__REQUEST__BODY_CANCEL:
        return (struct verb){ on_cancel, ABOUT_JOB, MAY(cancel), false };
    case WAFER__REQUEST__BODY_HOLD: return (struct verb){ on_hold, ABOUT_JOB, MAY(hold), true };
    case WAFER__REQUEST__BODY_RELEASE:
        return (struct verb){ on_release, ABOUT_JOB, MAY(release), false };
    case WAFER__REQUEST__BODY_REQUEUE:
        return (struct verb){ on_requeue, ABOUT_JOB, MAY(requeue), true };
    case WAFER__REQUEST__BODY_RESUME:
        return (struct verb){ on_resume, ABOUT_JOB, MAY(resume), true };
    case WAFER__REQUEST__BODY_CHECKPOINT_LIST:
        return (struct verb){ on_checkpoint_list, ABOUT_JOB, MAY(read), false };
    case WAFER__REQUEST__BODY_CHECKPOINT_SHOW:
        return (struct verb){ on_checkpoint_show, ABOUT_JOB, MAY(read), false };
    case WAFER__REQUEST__BODY_CHECKPOINT_READ:
        return (struct verb){ on_checkpoint_read, ABOUT_JOB, MAY(read), false };
    case WAFER__REQUEST__BODY_CHECKPOINT_VERIFY:
        return (struct verb){ on_checkpoint_verify, ABOUT_JOB, MAY(checkpoint), true };
    case WAFER__REQUEST__BODY_CHECKPOINT_PIN:
        return (struct verb){ on_checkpoint_pin, ABOUT_JOB, MAY(checkpoint), false };
    case WAFER__REQUEST__BODY_CHECKPOINT_PRUNE:
        return (struct verb){ on_checkpoint_prune, ABOUT_JOB, MAY(checkpoint), false };
    case WAFER__REQUEST__BODY_SYSTEM_LIST:
        return (struct verb){ on_system_list, ABOUT_POOL, MAY(systems), false };
    case WAFER__REQUEST__BODY_SYSTEM_SHOW:
        return (struct verb){ on_system_show, ABOUT_POOL, MAY(systems), false };
    case WAFER__REQUEST__BODY_SYSTEM_FAULT:
        return (struct verb){ on_system_fault, ABOUT_POOL, MAY(operate), true };
    case WAFER__REQUEST__BODY_SYSTEM_DRAIN:
        return (struct verb){ on_system_drain, ABOUT_POOL, MAY(operate), true };
    case WAFER__REQUEST__BODY_QUEUE:
        return (struct verb){ on_queue, ABOUT_POOL, MAY(queues), true };
    case WAFER__REQUEST__BODY_VERSION:
        return (struct verb){ on_version, ABOUT_NOTHING, MAY(show), false };
    case WAFER__REQUEST__BODY_UPDATE:
        return (struct verb){ on_update, ABOUT_JOB, MAY(update), true };
    case WAFER__REQUEST__BODY_QUEUE_LIST:
        return (struct verb){ on_queue_list, ABOUT_POOL, MAY(systems), false };
    case WAFER__REQUEST__BODY_REPORT:
        return (struct verb){ on_report, ABOUT_JOB, MAY(show), false };
    case WAFER__REQUEST__BODY_SERIES:
        return (struct verb){ on_series, ABOUT_JOB, MAY(show), false };
    case WAFER__REQUEST__BODY_MODEL_REGISTER:
        return (struct verb){ on_model_register, ABOUT_JOB, MAY(checkpoint), true };
    case WAFER__REQUEST__BODY_WHOAMI:
        return (struct verb){ on_whoami, ABOUT_NOTHING, MAY(show), false };
    case WAFER__REQUEST__BODY_QUOTA_SHOW:
        return (struct verb){ on_quota_show, ABOUT_EACH, MAY(show), false };
    case WAFER__REQUEST__BODY_QUOTA_SET:
        return (struct verb){ on_quota_set, ABOUT_POOL, MAY(queues), true };
    case WAFER__REQUEST__BODY_EXPLAIN:
        return (struct verb){ on_explain, ABOUT_JOB, MAY(show), false };
    case WAFER__REQUEST__BODY_PLAN: return (struct verb){ on_plan, ABOUT_JOB, MAY(submit), false };
    case WAFER__REQUEST__BODY_RESERVATION_LIST:
        return (struct verb){ on_reservation_list, ABOUT_POOL, MAY(systems), false };
    case WAFER__REQUEST__BODY_RESERVATION_NEW:
        return (struct verb){ on_reservation_new, ABOUT_POOL, MAY(reserve), true };
    case WAFER__REQUEST__BODY_RESERVATION_REMOVE:
        return (struct verb){ on_reservation_remove, ABOUT_POOL, MAY(reserve), true };
    case WAFER__REQUEST__BODY_SYSTEM_REMOVE:
        return (struct verb){ on_system_remove, ABOUT_POOL, MAY(operate), true };
    case WAFER__REQUEST__BODY_RELOAD:
        return (struct verb){ on_reload, ABOUT_NOTHING, MAY(operate), false };
    case WAFER__REQUEST__BODY_ACCOUNTS:
        return (struct verb){ on_accounts, ABOUT_NOTHING, MAY(show), false };
    case WAFER__REQUEST__BODY_DATASET_LIST:
        return (struct verb){ on_dataset_list, ABOUT_POOL, MAY(systems), false };
    case WAFER__REQUEST__BODY_DATASET_REGISTER:
        return (struct verb){ on_dataset_register, ABOUT_POOL, MAY(classify), true };
    case WAFER__REQUEST__BODY_DATASET_CLASSIFY:
        return (struct verb){ on_dataset_classify, ABOUT_POOL, MAY(classify), true };
    case WAFER__REQUEST__BODY_APPROVAL_LIST:
        return (struct verb){ on_approval_list, ABOUT_EACH, MAY(show), false };
    case WAFER__REQUEST__BODY_SNAPSHOT_EXPORT:
        return (struct verb){ on_snapshot_export, ABOUT_JOB, MAY(read), false };
    case WAFER__REQUEST__BODY_SNAPSHOT_READ:
        return (struct verb){ on_snapshot_read, ABOUT_EACH, MAY(show), false };
    case WAFER__REQUEST__BODY_APPROVAL_DECIDE:
        return (struct verb){ on_approval_decide, ABOUT_EACH, MAY(approve), true };
    case WAFER__REQUEST__BODY_ERASE: return (struct verb){ on_erase, ABOUT_EACH, MAY(erase), true };
    case WAFER__REQUEST__BODY_DATA_DELETE:
        return (struct verb){ on_data_delete, ABOUT_JOB, MAY(checkpoint), true };
    case WAFER__REQUEST__BODY_LEGAL_HOLD:
        return (struct verb){ on_legal_hold, ABOUT_POOL, MAY(erase), false };
    case WAFER__REQUEST__BODY_AUDIT_EXPORT:
        return (struct verb){ on_audit_export, ABOUT_POOL, MAY(audit), false };
    case WAFER__REQUEST__BODY_POLICY_SHOW:
        return (struct verb){ on_policy_show, ABOUT_POOL, MAY(audit), false };
    case WAFER__REQUEST__BODY_POLICY_EXPLAIN:
        return (struct verb){ on_policy_explain, ABOUT_POOL, MAY(systems), false };
    case WAFER__REQUEST__BODY_PILOT_NEW:
        return (struct verb){ on_pilot_new, ABOUT_EACH, MAY(submit), true };
    case WAFER__REQUEST__BODY_PILOT_LIST:
        return (struct verb){ on_pilot_list, ABOUT_EACH, MAY(show), false };
    case WAFER__REQUEST__BODY_PILOT_LAUNCH:
        return (struct verb){ on_pilot_launch, ABOUT_EACH, MAY(submit), true };
    case WAFER__REQUEST__BODY_PILOT_IMPORT:
        return (struct verb){ on_pilot_import, ABOUT_EACH, MAY(submit), true };
    case WAFER__REQUEST__BODY_PILOT_CLOSE:
        return (struct verb){ on_pilot_close, ABOUT_EACH, MAY(cancel), true };
    case WAFER__REQUEST__BODY_USAGE: return (struct verb){ on_usage, ABOUT_EACH, MAY(show), false };
    case WAFER__REQUEST__BODY_PILOT_BENCH:
        return (struct verb){ on_pilot_bench, ABOUT_EACH, MAY(submit), true };
    case WAFER__REQUEST__BODY_SERVICE_UP:
        return (struct verb){ on_service_up, ABOUT_EACH, MAY(submit), true };
    case WAFER__REQUEST__BODY_SERVICE_CALLERS:
        return (struct verb){ on_service_callers, ABOUT_EACH, MAY(show), false };
    case WAFER__REQUEST__BODY_SERVICE_LIST:
        return (struct verb){ on_service_list, ABOUT_EACH, MAY(show), false };
    case WAFER__REQUEST__BODY_SERVICE_ROLLBACK:
        return (struct verb){ on_service_rollback, ABOUT_EACH, MAY(update), true };
    case WAFER__REQUEST__BODY_SERVICE_SCALE:
        return (struct verb){ on_service_scale, ABOUT_EACH, MAY(update), true };
    case WAFER__REQUEST__BODY_SERVICE_DOWN:
        return (struct verb){ on_service_down, ABOUT_EACH, MAY(cancel), false };
    case WAFER__REQUEST__BODY_MODEL_FIND:
        return (struct verb){ on_model_find, ABOUT_POOL, MAY(systems), false };
    case WAFER__REQUEST__BODY_TOKEN_CREATE:
        return (struct verb){ on_token_create, ABOUT_EACH, MAY(operate), true };
    case WAFER__REQUEST__BODY_TOKEN_LIST:
        return (struct verb){ on_token_list, ABOUT_EACH, MAY(operate), false };
    case WAFER__REQUEST__BODY_TOKEN_REVOKE:
        return (struct verb){ on_token_revoke, ABOUT_EACH, MAY(operate), false };
    case WAFER__REQUEST__BODY_EXEC: return (struct verb){ on_exec, ABOUT_JOB, MAY(show), true };
    case WAFER__REQUEST__BODY_SNAPSHOT_WRITE:
        return (struct verb){ on_snapshot_write, ABOUT_JOB, MAY(submit), true };
    case WAFER__REQUEST__BODY_TASK: /* the session passes it on */
    case WAFER__REQUEST__BODY__NOT_SET:
    case _WAFER__REQUEST__BODY__CASE_IS_INT_SIZE: break;
    }
    return (struct verb){ .handle = NULL };
}

static bool is_short_enough(struct request *request, const char *text)
{
    if (!text || strlen(text) <= LIMIT_STRING_BYTES)
        return true;
    refuse(request, 0, "E_FIELD", EX_DATAERR, NULL,
           text_format("the reason or key has %zu bytes; the maximum is %d", strlen(text),
                       LIMIT_STRING_BYTES));
    return false;
}

/* A field from a newer client may change what the request means, as a dry-run flag does. */
static bool is_understood(struct request *request)
{
    struct message_field field;

    if (!message_find_unknown(&request->message->base, &wafer__job_spec__descriptor, UINT32_MAX,
                              &field))
        return true; /* job_spec_check() reports the unknown fields of a spec, with their path */
    refuse(request, 0, "E_REQUEST", EX_PROTOCOL, NULL,
           text_format("this controller does not support field %u of %s" HINT
                       "upgrade waferd, or omit the option",
                       field.number, field.type->short_name));
    return false;
}

void request_warn(struct request *request, char *text)
{
    owned(free) char *added = text;

    if (!added)
        return;
    owned(free) char *before = request->warning;
    request->warning = before ? text_format("%s; %s", before, added) : TAKE(added);
}

/* The reply is among the effects from `first` on. */
static void attach_warning(struct request *request, size_t first)
{
    const struct effects *effects = request->core->effects;

    for (size_t i = first; request->warning && i < effects->count; i++) {
        Wafer__Response *response = effects->items[i].response;
        if (effects->items[i].type != EFFECT_REPLY ||
            response->body_case == WAFER__RESPONSE__BODY_ERROR)
            continue;
        request_warn(request, response->warning);
        response->warning = TAKE(request->warning);
    }
    free(request->warning);
}

/* `wafer down` stops the queues and requeues the running jobs, and `wafer up` starts the queues. */
static bool is_part_of_down(const struct core *core, const Wafer__Request *message)
{
    return core->config.is_personal && (message->body_case == WAFER__REQUEST__BODY_QUEUE ||
                                        message->body_case == WAFER__REQUEST__BODY_REQUEUE);
}

void request_handle(struct core *core, const struct input *input)
{
    const struct verb verb = verb_of(input->request.message->body_case);
    const struct request_properties asked = request_properties(input->request.message);
    struct request request = { .core = core,
                               .input = input,
                               .message = input->request.message,
                               .uid = input->request.subject.uid,
                               .action = verb.action,
                               .rights = &core->rights };

    access_rights(core->access, &input->request.subject, core->now_us, &core->rights);
    core->asking = &core->rights;
    core->asking_role = input->request.subject.role;
    if (core->asking_role && !core->rights.count) {
        refuse(&request, 0, "E_DENIED", EXIT_DENIED, NULL,
               text_format("you do not have the role '%s'; see 'wafer whoami'", core->asking_role));
        return;
    }
    if (!verb.handle) {
        refuse(&request, 0, "E_REQUEST", EX_PROTOCOL, NULL,
               text_copy("this controller does not support the request"));
        return;
    }
    if (core->journal_full && verb.makes_journal_longer && !asked.is_dry_run &&
        !is_part_of_down(core, request.message)) {
        refuse(&request, 0, "E_FULL", EX_TEMPFAIL, NULL,
               text_copy("the controller's disk is full" HINT
                         "only cancel, release and ckpt prune are served; "
                         "try again later"));
        return;
    }
    if (!is_understood(&request) || !is_short_enough(&request, asked.reason) ||
        !is_short_enough(&request, asked.key))
        return;
    if (verb.about == ABOUT_POOL && !rights_permit(request.rights, verb.action, NULL)) {
        refuse_site_action(&request, verb.action,
                           "your roles do not permit this action; see 'wafer whoami'");
        return;
    }
    if (verb.action == MAY(submit) || verb.action == MAY(resume))
        clearance_note_caller(core, &input->request.subject);
    size_t first_effect = core->effects->count;
    verb.handle(&request);
    attach_warning(&request, first_effect);
    assert(request.judged || verb.about != ABOUT_JOB);
}
