/* Update: other terms for a job that lives, if it is still as its owner saw it. */
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/duration.h"
#include "base/hint.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "batch/pool_options.h"
#include "core/governance/approvals.h"
#include "core/governance/clearance.h"
#include "core/governance/lost_access.h"
#include "core/governance/owner_groups.h"
#include "core/governance/violations.h"
#include "core/job/dependencies.h"
#include "core/job/holds.h"
#include "core/request/jobs/submission.h"
#include "core/request/request.h"
#include "core/usage/job_class.h"
#include "model/program_resources.h"
#include "model/relative_time.h"

#define ASSIGNMENTS_MAX 32
#define QOS_KEY         "program.env." SCRIPT_QOS_VARIABLE /* of `scontrol update QOS=` */
#define TOLD_BYTES      200 /* of an assignment, in the event */

/* What may change. The rest of a spec decides what the job computes, and with that its digest, or
 * where it is kept: that is another job. */
static const struct {
    const char *key; /* itself, or what is below it */
    bool while_it_runs;
} fields[] = {
    { "limit", true },    { "priority", true }, { "labels", true }, { "title", true },
    { "deadline", true }, { "systems", false }, { "begin", false }, { "reservation", false },
    { "queue", false }, { "array", true }, { "program.env.SLURM_JOB_NAME", true },
    { "project", false }, { "stop.idle_gpus", true }, { QOS_KEY, true }, { "qos", true },
};

#define FIELDS_TEXT                                                                                \
    "you can change limit, priority, qos, labels, title, deadline and the % of array; if pending, also " \
    "systems, begin, project, reservation and queue"

/* NULL: no such field may change. */
static const bool *find_field(const char *key)
{
    for (size_t i = 0; i < ELEMENTS(fields); i++) {
        size_t length = strlen(fields[i].key);
        if (strncmp(key, fields[i].key, length) == 0 && (!key[length] || key[length] == '.'))
            return &fields[i].while_it_runs;
    }
    return NULL;
}

/* What jobs of one spec become that want as many systems. */
struct change {
    struct digest from; /* the spec that they have */
    uint32_t from_count;
    Wafer__JobSpec *spec;
    ProtobufCBinaryData packed;
    char *text; /* what becomes of what */
    struct job_terms terms;
    Wafer__DependencyState **after; /* if the request replaces the dependencies */
    size_t after_count;
    bool other_count, other_limit, other_priority;
};

static void change_donep(struct change *change)
{
    if (change->spec)
        wafer__job_spec__free_unpacked(change->spec, NULL);
    free(change->packed.data);
    free(change->text);
    dependencies_free(change->after, change->after_count);
    *change = (struct change){ .spec = NULL };
}

static bool refuse_field(struct request *request, const struct job *job, const char *field,
                         char *message)
{
    refuse(request, job->state.id, "E_FIELD", EX_DATAERR, field, message);
    return false;
}

/* False, here and below: refused. */
static bool key_may_change(struct request *request, const struct job *job, const char *assignment)
{
    owned(free) char *key = text_copy_length(assignment, strcspn(assignment, "="));
    const bool *while_it_runs = find_field(key);

    if (strlen(assignment) > LIMIT_STRING_BYTES)
        return refuse_field(request, job, "set",
                            text_format("has %zu bytes; the maximum is %d", strlen(assignment),
                                        LIMIT_STRING_BYTES));
    if (!assignment[strlen(key)])
        return refuse_field(request, job, key, text_copy("has no value; use KEY=VALUE"));
    if (!while_it_runs)
        return refuse_field(request, job, key,
                            text_copy("cannot be changed after submission: " FIELDS_TEXT));
    if (!*while_it_runs && job_has_systems(job))
        return refuse_field(request, job, key,
                            text_format("cannot be changed while job %llu is %s, only while it is "
                                        "pending; to resize it, use 'wafer resume --systems'",
                                        (unsigned long long)job->state.id,
                                        job_state_name(job->state.state)));
    return true;
}

static int64_t run_us(const struct request *request, const struct job *job)
{
    int64_t past_us = job_limit_used_us(job);

    return job->state.has_started_us ? past_us + request->core->now_us - job->state.started_us
                                     : past_us;
}

static bool limit_is_ahead(struct request *request, const struct job *job, int64_t limit_us)
{
    int64_t past_us = run_us(request, job);

    if (!limit_us || limit_us > past_us)
        return true;
    return refuse_field(request, job, "limit",
                        text_format("job %s has already run for %lld s" HINT
                                    "set a longer time limit, or cancel the job",
                                    job_label(&job->state).text, (long long)(past_us / SECOND_US)));
}

struct former {
    const char *key;
    size_t length;
    struct buffer text; /* of a list all that is in it */
};

static void find_former(void *userdata, const char *path, const char *text)
{
    struct former *former = userdata;

    if (strncmp(path, former->key, former->length) != 0 || !strchr("[.", path[former->length]))
        return;
    buffer_format(&former->text, "%s%s", former->text.length ? "," : "", text);
}

/* "priority=p1 (was p2)" */
static char *change_text(const Wafer__JobSpec *before, const Wafer__UpdateRequest *asked)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < asked->n_set; i++) {
        struct former former = { asked->set[i], strcspn(asked->set[i], "="), BUFFER_EMPTY };
        bind_leaves(&before->base, find_former, &former);
        owned(free) char *was =
            former.text.length ? buffer_text(&former.text) : text_copy("not set");
        buffer_format(&text, "%s%.*s (was %.*s)", i ? ", " : "",
                      (int)utf8_cut(asked->set[i], TOLD_BYTES), asked->set[i],
                      (int)utf8_cut(was, TOLD_BYTES), was);
        buffer_done(&former.text);
    }
    if (asked->after)
        buffer_format(&text, "%safter: %zu dependencies (was %zu)", text.length ? ", " : "",
                      asked->after->n_items, before->n_after);
    return buffer_text(&text);
}

static bool has_assignment(const Wafer__UpdateRequest *asked, const char *prefix)
{
    for (size_t i = 0; i < asked->n_set; i++)
        if (strncmp(asked->set[i], prefix, strlen(prefix)) == 0)
            return true;
    return false;
}

/* The spec may say so already, and `resume --systems` something else. */
static bool sets_count(const Wafer__UpdateRequest *asked)
{
    return has_assignment(asked, "systems=") || has_assignment(asked, "systems.count=");
}

/* A new QOS also sets the priority. If it names none, the job gets the default. */
static bool apply_qos(struct request *request, const struct job *job, Wafer__JobSpec *spec)
{
    bool is_of_script = has_assignment(request->message->update, QOS_KEY "=");

    if (!is_of_script && !has_assignment(request->message->update, "qos="))
        return true;
    if (is_of_script)
        free(TAKE(spec->qos));
    const struct pool *pool = is_of_script ? core_pool(request->core, spec->queue) : NULL;
    const char *name = spec_qos(request->core, spec);
    if (pool && pool->is_slurm)
        return refuse_field(request, job, "qos", text_copy("cannot be changed in a Slurm pool"));
    if (!qos_is_known(&request->core->qos, name ?: "normal"))
        return refuse_field(request, job, "qos", qos_unknown_text(&request->core->qos, name ?: "normal"));
    wafer__priority__free_unpacked(TAKE(spec->priority), NULL);
    if (submission_qos_priority(request->core, spec)) {
        spec->priority = message_create(&wafer__priority__descriptor);
        spec->priority->value = submission_qos_priority(request->core, spec);
    }
    return true;
}

/* A batch script finds its project in SLURM_JOB_ACCOUNT. */
static void follow_project(Wafer__JobSpec *spec)
{
    for (size_t i = 0; spec->program && i < spec->program->n_env; i++) {
        Wafer__KeyValue *variable = spec->program->env[i];
        if (strcmp(variable->key, "SLURM_JOB_ACCOUNT") != 0)
            continue;
        free(variable->value);
        variable->value = text_copy(spec->project ?: "");
    }
}

/* Of an array only the limit on its running tasks may change, and only for all of them. */
static bool array_may_change(struct request *request, const struct job *job, const char *after)
{
    const char *before = job->spec->message->array;
    size_t length = before ? strcspn(before, "%") : 0;

    if (before && after ? strcmp(before, after) == 0 : before == after)
        return true;
    if (!before || !after || strcspn(after, "%") != length || strncmp(before, after, length) != 0)
        return refuse_field(request, job, "array",
                            text_copy("only the limit after % can be changed, not the tasks"));
    return array_target(request, request->message->update->target) ||
           refuse_field(request, job, "array", text_copy("the limit is that of the whole array" HINT
                                                         "specify the array, not one task"));
}

/* A job's number of systems and its GPUs were worked out for the systems of its queue. Another
 * queue must have the same kind. An unknown queue is left to admit(). */
static bool queue_may_change(struct request *request, const struct job *job, const char *queue)
{
    const struct pool *from = job_pool(request->core, job), *to = queue ? core_pool(request->core, queue) : NULL;

    if (queue && strcmp(queue, job->spec->terms.queue) == 0)
        return true;
    if (!queue)
        return refuse_field(request, job, "queue", text_copy("needs the name of a queue"));
    if (job->state.attempt || job_is_moved(job))
        return refuse_field(request, job, "queue",
                            text_copy("cannot be changed once the job has started" HINT
                                      "use 'wafer resume --pool'"));
    if (from && to && from->is_cpu != to->is_cpu)
        return refuse_field(request, job, "queue",
                            text_copy("a job cannot move to or from a queue of CPUs" HINT
                                      "cancel the job and submit it again"));
    if (from && to && pool_gpus(from) != pool_gpus(to))
        return refuse_field(request, job, "queue",
                            text_format("a system of %s has %u GPUs, but one of %s has %u" HINT
                                        "cancel the job and submit it again",
                                        from->name, pool_gpus(from), to->name, pool_gpus(to)));
    return true;
}

static bool is_other_project(const struct job *job, const char *project)
{
    return strcmp(project ?: "", job->spec->message->project ?: "") != 0;
}

/* admit() judges the new project by the owner's rights, which only the owner's request has. */
static bool project_may_change(struct request *request, const struct job *job, const char *project)
{
    if (!is_other_project(job, project) || job->state.uid == request->uid)
        return true;
    refuse(request, job->state.id, "E_DENIED", EXIT_DENIED, "project",
           text_copy("only the job's owner can change it"));
    return false;
}

/* An update never ends the job, so a dependency that cannot be met is refused. */
static bool read_after(struct request *request, const struct job *job, struct change *change)
{
    bool is_whole = array_target(request, request->message->update->target);

    if (job->spec->terms.init_from && dependency_open(job))
        return refuse_field(request, job, "after",
                            text_copy("cannot be changed while the job may be waiting for the checkpoint of resume.init_from"));
    if (!dependencies_read(request, change->spec, job->state.id, &change->after, &change->after_count))
        return false;
    const Wafer__DependencyState *unmet = dependencies_unmet(change->after, change->after_count);
    owned(free) char *text = unmet ? dependency_text(unmet) : NULL;
    if (unmet)
        return refuse_field(request, job, "after", text_format("%s, and never will", text));
    return !dependencies_lead_to(request->core, change->after, change->after_count, job, is_whole) ||
           refuse_field(request, job, "after", text_copy("is circular: the job would wait for itself"));
}

/* A time limit that the update removes gets the default of the job's new quotas. */
static void restore_limit(const struct core *core, const struct job *job, Wafer__JobSpec *spec)
{
    if (spec->limit || !job->spec->terms.limit_us || job_is_replica(core, job))
        return;
    int64_t limit_us = submission_default_limit_us(core, job, job->state.uid, spec,
                                                   job_is_moved(job) ? job_queue(job) : spec->queue);
    if (limit_us)
        spec_set_limit(spec, limit_us);
}

static bool change_make(struct request *request, const struct job *job, struct change *ret)
{
    const Wafer__UpdateRequest *asked = request->message->update;
    owned(change_done) struct change change = { .from = job->spec->digest,
                                                .from_count = job_systems_in(job, job->spec->terms.queue) };
    struct bind_errors errors = { .items = NULL };
    const struct job_terms *before = &job->spec->terms;
    bool good = true;

    change.spec = MESSAGE_COPY(job->spec->message);
    for (size_t i = 0; good && i < asked->n_set; i++)
        if (bind_set(&change.spec->base, asked->set[i], &errors) < 0)
            good =
                refuse_field(request, job, errors.items[0].field, text_copy(errors.items[0].text));
    if (asked->after)
        dependencies_replace(change.spec, asked->after->items, asked->after->n_items);
    time_resolve(change.spec->begin, request->core->now_us);
    time_resolve(change.spec->deadline, request->core->now_us);
    bool begins_in_zone = change.spec->begin && change.spec->begin->zone;
    if (good && (begins_in_zone || (change.spec->deadline && change.spec->deadline->zone)))
        good = refuse_field(
            request, job, begins_in_zone ? "begin" : "deadline",
            text_copy("an update cannot use a time zone name; write the offset, such as +01:00"));
    if (good && job_spec_check(change.spec, NULL, &errors) < 0)
        good = refuse_field(request, job, errors.items[0].field, text_copy(errors.items[0].text));
    bind_errors_done(&errors);
    if (!good || !array_may_change(request, job, change.spec->array) ||
        !queue_may_change(request, job, change.spec->queue) ||
        !project_may_change(request, job, change.spec->project) ||
        !apply_qos(request, job, change.spec) ||
        (asked->after && !read_after(request, job, &change)))
        return false;
    if (is_other_project(job, change.spec->project))
        follow_project(change.spec);
    restore_limit(request->core, job, change.spec);
    job_terms(change.spec, &change.terms);
    change.other_count = sets_count(asked) && change.terms.systems_count != change.from_count;
    change.other_limit = change.terms.limit_us != before->limit_us;
    change.other_priority = change.terms.priority != before->priority;
    if (change.other_priority &&
        !priority_is_allowed(request, job->state.id, &change.terms,
                             may(request, WAFER__ROLE__ACTION__urgent, job)))
        return false;
    uint8_t *bytes;
    change.packed = submission_pack(change.spec, &bytes);
    owned(spec_free) Wafer__JobSpec *former =
        job->state.has_systems_count ? spec_of_systems(job->spec->message, change.from_count)
                                     : MESSAGE_COPY(job->spec->message);
    change.text = change_text(former, asked);
    change_donep(ret);
    *ret = change;
    change = (struct change){ .spec = NULL };
    return true;
}

/* Make `change` fit the job. Array elements nearly always share a spec, and then reuse it. */
static bool change_prepare(struct request *request, const struct job *job, struct change *change)
{
    return (change->spec && digest_is_equal(&change->from, &job->spec->digest) &&
            change->from_count == job_systems_in(job, job->spec->terms.queue)) ||
           change_make(request, job, change);
}

static void record_carried_approval(struct request *request, const struct job *job, uint64_t id,
                                    const struct change *change)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    owned(free) char *text =
        text_format("approval %llu also covers %s", (unsigned long long)id, change->text);

    record.kind = WAFER__RECORD_KIND__APPROVAL_CARRIED;
    SET(&record, job, job->state.id);
    SET(&record, uid, request->uid);
    record.text = text;
    core_record(request->core, &record);
}

/* The pending and held jobs that the request changes. */
struct waiting {
    uint64_t count;
    struct additions additions;
};

static void waiting_donep(struct waiting *waiting)
{
    additions_donep(&waiting->additions);
}

static bool may_change(struct request *request, const struct job *job, struct change *change,
                       struct waiting *waiting)
{
    const Wafer__UpdateRequest *asked = request->message->update;

    for (size_t i = 0; i < asked->n_set; i++)
        if (!key_may_change(request, job, asked->set[i]))
            return false;
    if (asked->after && job_has_systems(job))
        return refuse_field(request, job, "after",
                            text_format("cannot be changed while job %s is %s", job_label(&job->state).text,
                                        job_state_name(job->state.state)));
    if (!change_prepare(request, job, change))
        return false;
    bool has_other_queue = strcmp(change->terms.queue, job->spec->terms.queue) != 0;
    if (has_other_queue && !queue_may_change(request, job, change->terms.queue))
        return false;
    if (change->other_limit && !limit_is_ahead(request, job, change->terms.limit_us))
        return false;
    const struct admission admission = {
        .previous = job,
        .waiting_count = job_has_systems(job) ? 0 : ++waiting->count,
        .additions = &waiting->additions,
        .whole_array = job->array && array_target(request, asked->target),
        .spec = change->spec,
        .terms = &change->terms,
        .queue = has_other_queue ? change->terms.queue : NULL,
        .systems = job_sized(job) != job->spec ? job_systems_wanted(job)
                   : change->other_count       ? 0
                                               : job->state.systems_count,
    };
    return admit(request, &admission);
}

/* It is being stopped for a time that is later now. */
static bool may_go_on(const struct job *job, const struct change *change)
{
    if (job->state.state != WAFER__JOB__STATE__STOPPING)
        return false;
    return (job->state.cause == WAFER__CAUSE__TIME_LIMIT && change->other_limit) ||
           (job->state.cause == WAFER__CAUSE__DEADLINE &&
            change->terms.deadline_us != job->spec->terms.deadline_us);
}

/* Note the owner's rights in the job's new project, as a submission does. `next` borrows `data`. */
static void enter_project(struct request *request, const char *project, Wafer__JobState *next,
                          Wafer__JobData *data)
{
    owner_groups_note_caller(request->core, &request->input->request.subject);
    next->has_owner_is_listed = next->owner_is_listed =
        membership_is_listed(request->core, request->uid, project);
    if (!next->data)
        return;
    *data = *next->data;
    data->clearance = (Wafer__Label__Level)rights_submit_level(request->rights, project);
    next->data = data;
}

static void update(struct request *request, struct job *job, const struct change *change)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState next = job->state;
    Wafer__UsedState used = *job_used(&next);
    const Wafer__Approval *approval = change->other_count ? NULL : carried_approval(request, job, change->spec);
    owned(approved_as_free) Wafer__ApprovedAs *approved_as = NULL;
    Wafer__JobData data;

    if (is_other_project(job, change->spec->project))
        enter_project(request, change->spec->project, &next, &data);
    if (is_other_project(job, change->spec->project) && hold_is_for_access(job)) {
        lost_access_note_project(request->core, change->spec->project, &used);
        next.used = &used;
    }
    if (approval) {
        used.approved_as = approved_as = approved_as_job(change->packed, job);
        next.used = &used;
    }
    /* What `resume --systems` or `--pool` said gives way to what the spec says now. */
    if (change->other_count)
        UNSET(&next, systems_count);
    if (strcmp(change->terms.queue, job->spec->terms.queue) != 0)
        next.queue = NULL;
    if (change->other_count && next.used) {
        SET(&used, accepted_epoch, next.epoch);
        next.used = &used;
    }
    if (change->after) {
        next.after = change->after;
        next.n_after = change->after_count;
    }
    if (may_go_on(job, change)) {
        SET(&next, cause, WAFER__CAUSE__REQUEUED);
        next.detail = change->text;
    }
    SET(&next, version, next.version + 1);
    record.kind = WAFER__RECORD_KIND__JOB_UPDATED;
    SET(&record, job, next.id);
    SET(&record, uid, request->uid);
    record.job_state = &next;
    SET(&record, spec, change->packed);
    record.text = change->text;
    core_record(request->core, &record);
    if (approval)
        record_carried_approval(request, job, approval->id, change);
    effect_changed(request->core, job);
}

/* False: refused. */
static bool is_as_seen(struct request *request, const struct job *job, bool is_array)
{
    const Wafer__UpdateRequest *asked = request->message->update;

    if (!asked->has_if_version)
        return true;
    if (is_array) {
        refuse(request, job->state.id, "E_FIELD", EX_DATAERR, "if_version",
               text_format("each task of array %llu has its own version" HINT
                           "specify one task, such as %llu_%u",
                           (unsigned long long)job->array->id, (unsigned long long)job->array->id,
                           job->state.array_index));
        return false;
    }
    if (asked->if_version == job->state.version)
        return true;
    refuse(request, job->state.id, "E_VERSION", EX_TEMPFAIL, NULL,
           text_format("job %s has version %llu, not %llu" HINT "review the job and try again",
                       job_label(&job->state).text, (unsigned long long)job->state.version,
                       (unsigned long long)asked->if_version));
    return false;
}

/* All live elements or none: every mistake is found before the first is recorded. */
static bool update_array(struct request *request, struct array *array, struct change *change)
{
    size_t bytes = 0;
    owned(waiting_done) struct waiting waiting = {};

    list_foreach (&array->elements, link) {
        struct job *element = CONTAINER_OF(link, struct job, array_link);
        if (job_state_is_terminal(element->state.state))
            continue;
        if (!task_is_permitted(request, element) || !may_change(request, element, change, &waiting))
            return false;
        /* The record of each has all of its job file. */
        bytes += change->packed.len;
        if (bytes > LIMIT_UPDATE_BYTES) {
            refuse(request, array->id, "E_TOO_LARGE", EX_DATAERR, NULL,
                   text_format("the job files of the array's tasks exceed %d MiB in total, too "
                               "much for one update" HINT "specify one task, such as %llu_%u",
                               LIMIT_UPDATE_BYTES >> 20, (unsigned long long)array->id,
                               element->state.array_index));
            return false;
        }
    }
    list_foreach (&array->elements, link) {
        struct job *element = CONTAINER_OF(link, struct job, array_link);
        if (!job_state_is_terminal(element->state.state) &&
            change_prepare(request, element, change))
            update(request, element, change);
    }
    return true;
}

void on_update(struct request *request)
{
    const Wafer__UpdateRequest *asked = request->message->update;
    struct array *array = array_target(request, asked->target);
    struct job *job = live_target(request, asked->target);
    owned(change_done) struct change change = { .spec = NULL };
    owned(waiting_done) struct waiting waiting = {};

    if (!job)
        return;
    if ((asked->n_set < 1 && !asked->after) || asked->n_set > ASSIGNMENTS_MAX) {
        refuse_field(request, job, "set",
                     text_format("%zu assignments given, expected 1 to %d; %s",
                                 asked->n_set, ASSIGNMENTS_MAX, FIELDS_TEXT));
        return;
    }
    if (!is_as_seen(request, job, array != NULL))
        return;
    if (array ? !update_array(request, array, &change)
              : !may_change(request, job, &change, &waiting))
        return;
    if (!array)
        update(request, job, &change);
    if (asked->after)
        dependencies_pair(request, job, array != NULL);
    answer_job(request, job);
}
