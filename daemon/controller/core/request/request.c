/* What clients ask. Each request has one answer; what is refused leaves a record as well.
 *
 * Who may not act on a job hears the same as if it did not exist. A job that has left memory is
 * known through the facts that the shell attached. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/hint.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "core/explain/replies.h"
#include "core/governance/job_object.h"
#include "core/governance/reinstatement.h"
#include "core/job/job_names.h"
#include "core/request/request.h"
#include "model/limits.h"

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

void refuse_unknown_in(struct request *request, const char *field, const char *text)
{
    /* Of 7@3000 the job is what there is not. */
    refuse(request, 0, "E_DENIED", EXIT_DENIED, field,
           text_format("job %.*s does not exist, or you lack permission", (int)strcspn(text, "@"),
                       text));
}

bool refuse_if_suspended(struct request *request, Wafer__Role__Action action, const struct job *job,
                         const struct facts *facts)
{
    const Wafer__JobState *state = job ? &job->state : facts->state;
    struct object object = seen_object(request, job, facts);

    if (object.limit != PROJECT_SUSPENDED)
        return false;
    object.limit = PROJECT_ANY;
    if (!rights_permit(request->rights, action, &object))
        return false;
    refuse(request, state->id, "E_DENIED", EXIT_DENIED, NULL,
           text_format("job %s derives from a suspended dataset" HINT "run 'wafer data ls'",
                       job_label(state).text));
    return true;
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
    if (refuse_if_suspended(request, action, job, facts))
        return true;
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

void request_warn(struct request *request, char *text)
{
    owned(free) char *added = text;

    if (!added)
        return;
    owned(free) char *before = request->warning;
    request->warning = before ? text_format("%s; %s", before, added) : TAKE(added);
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
    effect->credential = request->input->credential;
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

/* The array that is named by its id or name alone, which means all of it. */
static struct array *array_named(const struct core *core, const Wafer__Target *target, uid_t uid)
{
    if (target->has_job)
        return target->has_index ? NULL : map_get(&core->arrays, target->job);
    const struct job *job = job_names_newest(core, uid, target->name);
    return job ? job->array : NULL;
}

struct job *job_named(const struct core *core, const Wafer__Target *target, uid_t uid)
{
    struct array *array = array_named(core, target, uid);

    if (array)
        return CONTAINER_OF(array->elements.next, struct job, array_link);
    if (!target->has_job)
        return job_names_newest(core, uid, target->name);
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

/* Refuse a request for the job's results if they are withheld after a restore. */
static bool refuse_withheld(struct request *request, const struct job *job, const struct facts *facts)
{
    const Wafer__JobState *state = job ? &job->state : facts->state;

    if (request->action != WAFER__ROLE__ACTION__read &&
        request->action != WAFER__ROLE__ACTION__checkpoint &&
        request->message->body_case != WAFER__REQUEST__BODY_SERIES)
        return false;
    const char *why = job ? lineage_withheld(request->core, job_lineage(job))
                          : ended_withheld(request->core, facts);
    if (why)
        refuse(request, state->id, "E_STATE", EXIT_STATE, NULL,
               text_format("job %s is withheld, because %s", job_label(state).text, why));
    return why != NULL;
}

/* `job` is what the request names, or NULL: it is not in memory. */
static struct job *seen(struct request *request, struct job *job, const struct facts **ret_facts)
{
    *ret_facts = job ? NULL : ended_target(request);
    if (job ? !permits(request, job) : !*ret_facts)
        refuse_denied(request, job);
    else if (!refuse_withheld(request, job, *ret_facts))
        return job;
    *ret_facts = NULL;
    return NULL;
}

struct job *seen_target(struct request *request, const Wafer__Target *target,
                        const struct facts **ret_facts)
{
    struct job *job = target_job(request, target);

    return seen(request, job ? first_live(request, target, job) : NULL, ret_facts);
}

struct object seen_object(const struct request *request, const struct job *job,
                          const struct facts *facts)
{
    return job ? job_object(request->core, job) : ended_object(request->core, facts);
}

struct job *seen_job(struct request *request, uint64_t id, const struct facts **ret_facts)
{
    return seen(request, core_job(request->core, id), ret_facts);
}
