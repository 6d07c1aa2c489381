/* Applying records: the only place where durable state changes.
 *
 * A record carries the new state of what it changed, so applying it is to check that it may follow
 * what is there, and to replace: changes.h. */
#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/memory.h"
#include "core/governance/approvals.h"
#include "core/governance/datasets.h"
#include "core/governance/disposal.h"
#include "core/governance/held_snapshots.h"
#include "core/governance/owner_groups.h"
#include "core/governance/suspensions.h"
#include "core/governance/tokens.h"
#include "core/governance/users.h"
#include "core/job/array_limit.h"
#include "core/job/deliveries.h"
#include "core/job/holds.h"
#include "core/job/dependencies.h"
#include "core/placement/reserved.h"
#include "core/records/changes.h"
#include "core/state/state.h"
#include "core/usage/accounts.h"
#include "core/usage/job_class.h"

static bool covers_all(const struct core *core, const Wafer__Record *record)
{
    const struct lost *lost = job_lost(core, record->job_state->id);

    for (size_t i = 0; i < lost->count; i++)
        if (!core_isolation_covers(record, record->job_state->id, lost->sequences[i]))
            return false;
    return true;
}

static int apply_job(struct core *core, const Wafer__Record *record, struct diag *diag)
{
    struct job *job = core_job(core, record->job_state->id);
    struct spec *spec = NULL;
    int r = job_check(core, job, record->job_state, diag);

    if (r < 0)
        return r;
    if (record->has_spec) {
        spec = spec_intern(core, record->spec.data, record->spec.len);
        if (!spec->message) {
            spec_release(core, spec);
            return diag_fail(diag, -EINVAL, "the new spec of job %llu cannot be read",
                             (unsigned long long)record->job_state->id);
        }
    }
    account_charge(core, job, record);
    job_change(core, job, record->job_state, spec);
    if (job->unsure && covers_all(core, record)) {
        job->unsure = false;
        job_lost_forget(core, job->state.id);
    }
    return 0;
}

static int apply(struct core *core, const Wafer__Record *record, struct diag *diag)
{
    int r = record->checkpoint ? checkpoint_check(core, record->checkpoint, diag) : 0;

    /* All that may not be comes first, so that nothing is half applied. */
    if (r == 0 && record->delivery)
        r = delivery_check(record, diag);
    if (r == 0 && record->reservation)
        r = reserved_may_change(core, record->reservation, diag);
    if (r < 0)
        return r;
    bool new_host =
        record->host && record->system && strcmp(record->host->name, record->system->host) == 0;
    if (record->system && !new_host && !core_host(core, record->system->host))
        return diag_fail(diag, -EINVAL, "system %s belongs to an unknown host",
                         record->system->name);
    if (record->kind == WAFER__RECORD_KIND__JOB_SUBMITTED) {
        if (!record->job_state)
            return diag_fail(diag, -EINVAL, "a submission without a job");
        r = job_submit(core, record, diag);
    } else if (record->job_state) {
        r = apply_job(core, record, diag);
    }
    if (r < 0)
        return r;
    if (record->has_array_event)
        array_note_event(core, core_job(core, record->job), record->array_event);
    if (record->progress)
        job_change_progress(core, core_job(core, record->job), record->progress);
    if (record->checkpoint)
        checkpoint_change(core, record->checkpoint);
    if (record->delivery)
        delivery_change(core, record);
    if (record->host)
        host_change(core, record->host);
    if (record->system)
        system_change(core, record->system);
    if (record->queue)
        queue_change(core, record->queue);
    if (record->quota)
        quota_state_change(core, record->quota);
    if (record->reservation && record->kind == WAFER__RECORD_KIND__RESERVATION_REMOVED)
        reserved_remove(core, record->reservation->number);
    else if (record->reservation)
        reserved_change(core, record->reservation);
    if (record->dataset)
        dataset_change(core, record->dataset);
    if (record->approval)
        approval_change(core, record->approval);
    if (record->has_forgotten_approval)
        approval_forget(core, record->forgotten_approval);
    for (size_t i = 0; i < record->n_removed_tokens; i++)
        token_remove(core, record->removed_tokens[i]);
    if (record->token)
        token_add(core, record->token);
    for (size_t i = 0; i < record->n_users; i++)
        user_change(core, record->users[i]);
    if (record->policy_name)
        policy_name_change(core, record->policy_name);
    if (record->user_groups)
        owner_groups_change(core, record->user_groups);
    if (record->holds)
        holds_change(core, record->holds);
    if (record->suspensions)
        suspensions_change(core, record->suspensions);
    pilots_apply(core, record);
    services_apply(core, record->service, record->model);
    services_note_end(core, record);
    if (record->clock)
        clock_change(core, record->clock);
    if (record->settings)
        settings_change(core, record->settings);
    if (record->key)
        key_add(core, record->key);
    for (size_t i = 0; i < record->n_forgotten; i++)
        key_forget(core, record->forgotten[i]);
    if (record->has_term)
        core->term = record->term;
    if (record->has_next_job && record->next_job > core->next_job)
        core->next_job = record->next_job;
    if (record->kind == WAFER__RECORD_KIND__JOB_ISOLATED) /* each may have begun a checkpoint */
        core->next_checkpoint += record->n_lost ? record->n_lost : 1;

    struct job *job = record->has_job ? core_job(core, record->job) : NULL;
    if (job)
        job_retire(core, job);
    return 0;
}

int core_apply(struct core *core, const Wafer__Record *record, struct diag *diag)
{
    if (record->sequence != core->sequence + 1)
        return diag_fail(diag, -EBADMSG, "record %llu follows record %llu",
                         (unsigned long long)record->sequence, (unsigned long long)core->sequence);
    core->now_us = record->time_us;
    /* The number is used up even when the record cannot be applied: the next one must follow. */
    core->sequence = record->sequence;
    return apply(core, record, diag);
}

void core_skip(struct core *core, uint64_t sequence, uint64_t id)
{
    struct job *job = core_job(core, id);

    if (core->sequence < sequence)
        core->sequence = sequence;
    if (id == core->next_job) /* it may be the submission: the number was given out */
        core->next_job++;
    if (!job || job_state_is_terminal(job->state.state))
        return;
    job->unsure = true;
    struct lost *lost = job_lost(core, id);
    if (!lost) {
        lost = NEW(struct lost);
        map_put(&core->lost, id, lost);
    }
    ARRAY_RESERVE(lost->sequences, lost->count, lost->capacity);
    lost->sequences[lost->count++] = sequence;
    if (job_has_systems(job)) {
        Wafer__JobState next = job->state;
        next.state = WAFER__JOB__STATE__HELD;
        next.n_systems = 0;
        job_change(core, job, &next, NULL);
    }
}

bool core_isolation_covers(const Wafer__Record *record, uint64_t job, uint64_t sequence)
{
    if (record->kind != WAFER__RECORD_KIND__JOB_ISOLATED || record->job != job)
        return false;
    for (size_t i = 0; i < record->n_lost; i++)
        if (record->lost[i] == sequence)
            return true;
    return record->n_lost == 0; /* of a job that memory did not know */
}

/* A job gains no queue age while it is held, or waits for a dependency or for its begin time. Only
 * a record ends such a wait early, so each record of such a job restarts the age. */
static void restart_age(struct core *core, Wafer__JobState *next)
{
    const struct job *job =
        next->state == WAFER__JOB__STATE__PENDING ? core_job(core, next->id) : NULL;

    if (!job || (job->state.state != WAFER__JOB__STATE__HELD && !dependency_open(job) &&
                 job->spec->terms.begin_us <= core->now_us))
        return;
    Wafer__UsedState used = *job_used(next);
    SET(&used, eligible_us, core->now_us);
    next->used = (Wafer__UsedState *)message_copy_into(&core->records->arena, &used.base);
}

static bool has_other_place(const struct job *job, const Wafer__JobState *next)
{
    return strcmp(next->queue ?: job->spec->terms.queue, job_queue(job)) != 0 ||
           next->systems_count != job->state.systems_count ||
           job_used(next)->fallback_systems != job_used(&job->state)->fallback_systems;
}

/* A job gets its class when it is submitted, changed, resized or moved. One that is older than the
 * site's QOS gets it with its next attempt. */
static void complete_class(struct core *core, Wafer__Record *record, struct spec *spec)
{
    Wafer__JobState *next = record->job_state;
    const struct job *job = core_job(core, next->id);
    bool lacks_class = record->kind == WAFER__RECORD_KIND__JOB_GRANTED && !job_stored_qos(job);

    if (!quotas_exist(core) && !core->qos.count && !next->job_class)
        return;
    if (!spec && !lacks_class && !has_other_place(job, next))
        return;
    Wafer__JobClass *class = job_class_state(core, next, spec ?: job->spec);
    next->job_class =
        class ? (Wafer__JobClass *)message_copy_into(&core->records->arena, &class->base) : NULL;
    wafer__job_class__free_unpacked(class, NULL);
}

/* A running job's usage is charged to each class for the time that the job has it. */
static void restart_class_time(struct core *core, Wafer__JobState *next, const struct spec *spec)
{
    const struct job *job = core_job(core, next->id);

    if (!job || !job_has_systems(job) || !job_state_has_systems(next->state))
        return;
    const Wafer__JobClass *class = next->job_class;
    const struct job_class after = { class ? class->priority : (spec ?: job->spec)->terms.priority,
                                     class ? class->qos : NULL };
    if (job_class_is_equal(after, (struct job_class){ job_priority(job), job_stored_qos(job) }))
        return;
    Wafer__UsedState used = *job_used(next);
    SET(&used, priority_since_us, core->now_us);
    next->used = (Wafer__UsedState *)message_copy_into(&core->records->arena, &used.base);
}

/* For the audit log, which outlives the job's state. */
static void name_datasets(struct core *core, Wafer__Record *record)
{
    const Wafer__JobData *data = record->job_state->data;

    record->datasets = arena_take(&core->records->arena, (data->n_sources + 1) * sizeof(char *));
    for (size_t i = 0; i < data->n_sources; i++)
        record->datasets[record->n_datasets++] = data->sources[i]->name;
}

void core_record(struct core *core, Wafer__Record *draft)
{
    struct records *records = core->records;
    Wafer__Credential credential;
    struct diag diag;

    deliveries_owe(core, draft); /* what says so may leave memory with this record */
    if (draft->kind == WAFER__RECORD_KIND__JOB_ENDED) {
        retention_mark(core, draft);
        held_snapshots_note(core, core_job(core, draft->job));
    }
    draft->sequence = core->sequence + 1;
    draft->time_us = core->now_us;
    if (draft->has_uid) {
        draft->role = (char *)core->asking_role;
        draft->author = (Wafer__UserState *)core_user(core, draft->uid);
    }

    /* The copy is made first: applying may free what the draft borrows. */
    draft->credential = credential_describe(core, draft, &credential);
    Wafer__Record *record = (Wafer__Record *)message_copy_into(&records->arena, &draft->base);
    draft->credential = NULL;
    struct spec *spec = NULL;
    if (record->job_state) {
        spec = record->has_spec ? spec_intern(core, record->spec.data, record->spec.len) : NULL;
        complete_class(core, record, spec);
        restart_class_time(core, record->job_state, spec);
        restart_age(core, record->job_state);
        hold_complete(core, record->job_state);
        account_complete(core, record);
    }
    if (record->kind == WAFER__RECORD_KIND__JOB_SUBMITTED && record->job_state->data)
        name_datasets(core, record);

    statistics_note(core, record);
    int r = core_apply(core, record, &diag);
    assert(r == 0);
    if (spec)
        spec_release(core, spec);
    ARRAY_RESERVE(records->items, records->count, records->capacity);
    records->items[records->count++] = record;
}
