#include "ledger.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "engine/report/effects.h"
#include "model/job/job.h"
#include "model/bind/priority.h"

struct ledger_job *ledger_job(const struct ledger *ledger, uint64_t id)
{
    return map_get(&ledger->jobs, id);
}

const Wafer__CheckpointState *ledger_checkpoint(const struct ledger *ledger, uint64_t id,
                                                uint64_t number)
{
    const struct ledger_job *job = ledger_job(ledger, id);

    for (size_t i = 0; job && i < job->checkpoint_count; i++)
        if (job->checkpoints[i]->number == number)
            return job->checkpoints[i];
    return NULL;
}

static void forget_skipped(struct ledger_job *job)
{
    for (size_t i = 0; i < job->skipped_count; i++)
        wafer__batch_window__free_unpacked(job->skipped[i], NULL);
    free(job->skipped);
    job->skipped = NULL;
    job->skipped_count = 0;
}

/* Its terms are these from now on. */
static void set_spec(struct ledger_job *job, const ProtobufCBinaryData *spec)
{
    free(job->spec.data);
    wafer__job_spec__free_unpacked(job->terms, NULL);
    job->spec.len = spec->len;
    job->spec.data = memory_copy(spec->data, spec->len);
    job->terms = wafer__job_spec__unpack(NULL, spec->len, spec->data);
}

void ledger_done(struct ledger *ledger)
{
    size_t cursor = 0;

    for (struct ledger_job *job; (job = map_next(&ledger->jobs, &cursor));) {
        for (size_t i = 0; i < job->checkpoint_count; i++)
            wafer__checkpoint_state__free_unpacked(job->checkpoints[i], NULL);
        wafer__job_state__free_unpacked(job->state, NULL);
        wafer__job__free_unpacked(job->view, NULL);
        forget_skipped(job);
        free(job->checkpoints);
        free(job->lost_now);
        free(job->spec.data);
        wafer__job_spec__free_unpacked(job->terms, NULL);
        free(job);
    }
    map_done(&ledger->jobs);
    *ledger = (struct ledger){ .last_job = 0 };
}

static const char *submitted(struct ledger *ledger, const Wafer__Record *record)
{
    uint32_t count = record->has_array_count ? record->array_count : 1;

    size_t cursor = 0;
    for (struct ledger_job *job; (job = map_next(&ledger->jobs, &cursor));)
        if (record->job_state->has_key_hash && job->state->has_key_hash &&
            job->state->key_hash == record->job_state->key_hash)
            return "one key, two jobs"; /* I1 */
    for (uint32_t i = 0; i < count; i++) {
        struct ledger_job *job = NEW(struct ledger_job);
        job->id = record->job + i;
        if (job->id <= ledger->last_job) {
            free(job);
            return "the number of a job was given out again";
        }
        job->told = -1;
        job->index = record->job_state->array_index + i;
        set_spec(job, &record->spec);
        job->state = MESSAGE_COPY(record->job_state);
        job->state->id = job->id;
        map_put(&ledger->jobs, job->id, job);
        ledger->last_job = job->id;
        ledger->open_jobs++;
    }
    return NULL;
}

/* What an attempt may need of one other job, by the definitions of wafer-job(5). */
static bool is_met(Wafer__Job__After__Kind kind, const struct ledger_job *other)
{
    bool succeeded = other->state->state == WAFER__JOB__STATE__SUCCEEDED;

    switch (kind) {
    case WAFER__JOB__AFTER__KIND__afterok: return succeeded;
    case WAFER__JOB__AFTER__KIND__afterany: return other->ended;
    case WAFER__JOB__AFTER__KIND__afternotok:
        return other->ended && !succeeded && (other->state->has_first_started_us || other->lost);
    /* The word that it began may have come with the word that it is done; or it was lost, once it
     * had been heeded. */
    case WAFER__JOB__AFTER__KIND__afterstart:
        return other->state->has_first_started_us || succeeded || other->lost;
    default: return false;
    }
}

/* Of each element of an array; of one of them where the failure of some is waited for, once all
 * have ended. */
static bool is_met_by_all(const struct ledger *ledger, const Wafer__DependencyState *after)
{
    bool any = false;

    for (uint64_t id = after->job; id <= ledger->last_job; id++) {
        const struct ledger_job *other = ledger_job(ledger, id);
        if (!other || (id != after->job && (!after->array || !other->state->has_array_id ||
                                            other->state->array_id != after->job)))
            break;
        if (other->unsure)
            return true; /* nobody can say */
        bool met = is_met(after->kind, other);
        any |= met;
        if (!met && (after->kind != WAFER__JOB__AFTER__KIND__afternotok || !other->ended))
            return false;
    }
    return any;
}

static uint32_t retries_of(const struct ledger_job *job)
{
    struct job_terms terms;

    job_terms(job->terms, &terms);
    return terms.retry_max;
}

/* Those of another pool it may have where it was moved. */
static bool is_named_by(const struct ledger_job *job, const char *name)
{
    const Wafer__SystemsSpec *systems = job->terms->systems;
    bool is_named = !systems || !systems->n_names || *name != *systems->names[0];

    for (size_t i = 0; systems && i < systems->n_names; i++)
        is_named |= strcmp(systems->names[i], name) == 0;
    return is_named;
}

/* I12: saved when the training had gone wrong. */
static bool is_spoilt(const Wafer__JobState *state, const Wafer__CheckpointState *checkpoint)
{
    const Wafer__DivergenceState *divergence = state->divergence;

    for (size_t i = 0; divergence && i < divergence->n_rollbacks; i++)
        if (checkpoint->fence->epoch <= divergence->rollbacks[i]->epoch &&
            checkpoint->step >= divergence->rollbacks[i]->onset_step)
            return true;
    return checkpoint->has_suspect && checkpoint->suspect;
}

/* Who resumes from a step gives up what was written beyond it until then, and so does a job that
 * goes back by itself. */
static bool is_given_up(const Wafer__JobState *state, const Wafer__CheckpointState *checkpoint)
{
    const Wafer__DivergenceState *divergence = state->divergence;

    for (size_t i = 0; divergence && i < divergence->n_rollbacks; i++)
        if (checkpoint->fence->epoch <= divergence->rollbacks[i]->epoch &&
            checkpoint->step > divergence->rollbacks[i]->limit_step)
            return true;
    if (is_spoilt(state, checkpoint))
        return true;
    return state->resume_wish && checkpoint->fence->epoch <= state->resume_wish->asked_epoch &&
           checkpoint->step > state->resume_wish->step;
}

/* Whatever comes of the checkpoint: the attempt starts from a later one. */
static bool is_passed(const struct ledger_job *job, const Wafer__JobState *state,
                      const Wafer__CheckpointState *checkpoint)
{
    for (size_t i = 0; i < job->checkpoint_count; i++) {
        const Wafer__CheckpointState *start = job->checkpoints[i];
        if (start->number == state->resume_checkpoint)
            return start->step > checkpoint->step ||
                   (start->step == checkpoint->step &&
                    start->fence->epoch > checkpoint->fence->epoch);
    }
    return false;
}

/* After six tries that failed for a cause that may pass, and as it may also stay, a job goes on
 * from an older one: they take so long at least (10 + 20 + 40 + 80 + 160 s). */
#define TRIES_US (310 * SECOND_US)

/* I13: what does not work, or is not to be used, is never granted. I8: an attempt starts from what
 * was verified. I11: not before it is known what it can start from. */
static const char *granted(const struct ledger *ledger, const struct ledger_job *job,
                           const Wafer__JobState *state)
{
    for (size_t i = 0; i < job->checkpoint_count; i++) {
        const Wafer__CheckpointState *checkpoint = job->checkpoints[i];
        if ((checkpoint->state == WAFER__CHECKPOINT__STATE__WRITTEN ||
             checkpoint->state == WAFER__CHECKPOINT__STATE__COMMITTED || checkpoint->doubted) &&
            !is_given_up(state, checkpoint) && !is_passed(job, state, checkpoint) &&
            state->granted_us - checkpoint->created_us < TRIES_US)
            return "an attempt starts while a checkpoint awaits its verdict";
        if (state->has_resume_checkpoint && checkpoint->number == state->resume_checkpoint &&
            checkpoint->state != WAFER__CHECKPOINT__STATE__VERIFIED)
            return "an attempt starts from a checkpoint that is not verified";
        if (state->has_resume_checkpoint && checkpoint->number == state->resume_checkpoint &&
            checkpoint->has_suspect && checkpoint->suspect && !state->resume_wish)
            return "an attempt starts from a checkpoint that is suspect"; /* I12 */
        if (checkpoint->state == WAFER__CHECKPOINT__STATE__VERIFIED &&
            checkpoint->step > state->resume_step && !is_given_up(state, checkpoint))
            return "an attempt starts from an older checkpoint than it could"; /* I11 */
        if (state->has_resume_checkpoint && checkpoint->number == state->resume_checkpoint &&
            !state->resume_wish && is_spoilt(state, checkpoint))
            return "an attempt starts from what was saved when the training had gone wrong";
    }
    if (state->failures > retries_of(job))
        return "an attempt starts after more failures than its job may have"; /* I6 */
    for (size_t i = 0; i < state->n_after; i++)
        if (!is_met_by_all(ledger, state->after[i]))
            return "an attempt starts before what its job waits for";
    for (size_t i = 0; i < state->n_systems; i++) {
        const struct ledger_system *system = &ledger->systems[state->systems[i]];
        if (system->state != WAFER__SYSTEM__STATE__UP)
            return "a system was granted that is not up";
        if (system->drained)
            return "a system was granted that is drained";
        if (system->quarantined)
            return "a system was granted that is in quarantine"; /* I27 */
        if (system->unchecked)
            return "a system was granted that failed, and was not checked since";
        if (!is_named_by(job, system->name))
            return "a system was granted that the job does not name";
    }
    return NULL;
}

/* What is not behind `next` any more. */
static void add_skipped(struct ledger_job *job, const Wafer__BatchWindow *window, uint64_t next)
{
    uint64_t end = window->first + window->count;

    if (end <= next)
        return;
    Wafer__BatchWindow *copy = MESSAGE_COPY(window);
    copy->first = window->first > next ? window->first : next;
    copy->count = end - copy->first;
    job->skipped = memory_resize(job->skipped, job->skipped_count + 1, sizeof(*job->skipped));
    job->skipped[job->skipped_count++] = copy;
}

/* What its checkpoint says was left out, and from there on what the job has been told since. */
static void work_out_skipped(struct ledger_job *job, const Wafer__JobState *state)
{
    const Wafer__CheckpointState *from = NULL;
    Wafer__ResumeState *resume = NULL;
    uint64_t next = 0;

    forget_skipped(job);
    for (size_t i = 0; i < job->checkpoint_count; i++)
        if (state->has_resume_checkpoint && job->checkpoints[i]->number == state->resume_checkpoint)
            from = job->checkpoints[i];
    if (!from && state->has_resume_checkpoint && !state->weights_only) {
        from = state->origin;
        for (size_t i = 0; i < state->n_older_origins && from->number != state->resume_checkpoint;
             i++)
            from = state->older_origins[i];
    }
    if (from)
        resume = wafer__resume_state__unpack(NULL, from->resume.len, from->resume.data);
    for (size_t i = 0; resume && i < resume->n_skipped; i++)
        add_skipped(job, resume->skipped[i], 0);
    for (size_t i = 0; resume && i < resume->n_cursors; i++)
        next += resume->cursors[i];
    for (size_t i = 0; state->divergence && i < state->divergence->n_rollbacks; i++)
        if (state->divergence->rollbacks[i]->skip)
            add_skipped(job, state->divergence->rollbacks[i]->skip, next);
    wafer__resume_state__free_unpacked(resume, NULL);
}

static uint32_t priority_of(const struct ledger_job *job)
{
    if (job->state->job_class)
        return job->state->job_class->priority;
    return job->terms->priority ? job->terms->priority->value : PRIORITY_DEFAULT;
}

/* Only for a job that is more urgent and waits. */
static const char *preempted(const struct ledger *ledger, const struct ledger_job *job,
                             const Wafer__JobState *next)
{
    const struct ledger_job *by = ledger_job(ledger, next->preempted_for);

    if (by && by->unsure)
        return NULL; /* what made it wait may be lost */
    if (!by || by->state->state != WAFER__JOB__STATE__PENDING)
        return "a job is stopped for one that does not wait";
    if (priority_of(by) >= priority_of(job))
        return "a job is stopped for one that is no more urgent";
    return NULL;
}

/* I25: who wanted it, or why it came; and what it was before is the record of the version before.
 */
static const char *unexplained(const struct ledger_job *job, const Wafer__Record *record)
{
    const Wafer__JobState *next = record->job_state;

    switch (record->kind) {
    case WAFER__RECORD_KIND__JOB_RELEASED:
    case WAFER__RECORD_KIND__JOB_UPDATED:
        if (!record->has_uid && !(record->kind == WAFER__RECORD_KIND__JOB_RELEASED && record->text &&
                                  next->used && next->used->hold_has_ended))
            return "a job is changed, and nobody is named who wanted it";
        break;
    case WAFER__RECORD_KIND__JOB_STOPPING:
    case WAFER__RECORD_KIND__ATTEMPT_ENDED:
    case WAFER__RECORD_KIND__JOB_ENDED:
        if (!record->has_cause || record->cause == WAFER__CAUSE__NO_CAUSE)
            return "a job ends, and no cause is named";
        break;
    default: break;
    }
    return next->version < job->state->version || next->version > job->state->version + 1
               ? "a change of a job does not follow the one before"
               : NULL;
}

/* What it was isolated for is all that is lost of it. */
static bool is_covered(const struct ledger_job *job, const Wafer__Record *isolation)
{
    size_t covered = 0;

    for (size_t i = 0; i < job->lost_count; i++)
        for (size_t k = 0; k < isolation->n_lost; k++)
            covered += job->lost_now[i] == isolation->lost[k];
    return covered == job->lost_count;
}

/* I6: a diverging program never gets beyond its NaN, so each rollback counts. */
static const char *diverged(struct ledger_job *job, const Wafer__Record *record)
{
    const Wafer__DivergenceSpec *spec = job->terms->divergence;
    uint32_t max = spec && spec->has_max ? spec->max : 3;

    if (record->has_uid)
        job->nan_count = 0;
    if (job->terms->program && record->kind == WAFER__RECORD_KIND__ATTEMPT_ENDED)
        job->nan_count += record->cause == WAFER__CAUSE__NAN_LOSS;
    return record->kind == WAFER__RECORD_KIND__JOB_GRANTED && job->nan_count > max && !job->lost
               ? "a program starts again after more rollbacks without progress than it may have"
               : NULL;
}

static const char *changed(struct ledger *ledger, const Wafer__Record *record)
{
    const Wafer__JobState *next = record->job_state;
    struct ledger_job *job = ledger_job(ledger, next->id);

    if (!job)
        return "a job changed that was never submitted";
    if (job->ended)
        return "a job changed that had ended"; /* I4 */
    const char *unexplained_by = unexplained(job, record);
    if (unexplained_by && !job->unsure)
        return unexplained_by;
    const char *diverged_too_often = diverged(job, record);
    if (diverged_too_often)
        return diverged_too_often;
    if (record->kind == WAFER__RECORD_KIND__JOB_GRANTED) {
        if (next->epoch <= job->state->epoch)
            return "an epoch does not rise"; /* I3 */
        const char *wrong = granted(ledger, job, next);
        if (wrong && !job->unsure)
            return wrong;
        work_out_skipped(job, next);
        job->system_count = next->n_systems;
        strncpy(job->pool, next->queue ?: job->terms->queue ?: "wafer", sizeof(job->pool) - 1);
    } else if (next->epoch != job->state->epoch && !job->unsure &&
               record->kind != WAFER__RECORD_KIND__JOB_ISOLATED) {
        return "an epoch changed without a grant";
    }
    /* I26: it goes to another pool between two attempts, and with a record of its own. */
    if (next->n_systems && !job->unsure &&
        strcmp(next->queue ? next->queue : "", job->state->queue ? job->state->queue : "") != 0)
        return "a job changes its pool while it holds systems";
    if (next->state == WAFER__JOB__STATE__STOPPING && next->cause == WAFER__CAUSE__PREEMPTED &&
        job->state->state != WAFER__JOB__STATE__STOPPING) {
        const char *wrong = preempted(ledger, job, next);
        if (wrong && !job->unsure)
            return wrong;
    }
    /* I7: the committed step only rises, but with a record that says why. */
    if (next->committed_step < job->state->committed_step && !job->unsure &&
        record->kind != WAFER__RECORD_KIND__JOB_GRANTED &&
        !(record->checkpoint && record->checkpoint->state == WAFER__CHECKPOINT__STATE__CORRUPT))
        return "a committed step fell";
    if (record->kind == WAFER__RECORD_KIND__JOB_ISOLATED && is_covered(job, record))
        job->unsure = false;
    if (record->has_spec)
        set_spec(job, &record->spec);
    job->ended = job_state_is_terminal(next->state);
    ledger->open_jobs -= job->ended;
    wafer__job_state__free_unpacked(job->state, NULL);
    job->state = MESSAGE_COPY(next);
    return NULL;
}

void ledger_skip(struct ledger *ledger, uint64_t sequence, uint64_t id)
{
    struct ledger_job *job = ledger_job(ledger, id);

    if (!job)
        return;
    if (!job->unsure)
        job->lost_count = 0;
    job->unsure = job->lost = true;
    ARRAY_RESERVE(job->lost_now, job->lost_count, job->lost_capacity);
    job->lost_now[job->lost_count++] = sequence;
}

static bool is_before(const Wafer__CheckpointState *a, const Wafer__CheckpointState *b)
{
    return a->step != b->step ? a->step < b->step : a->fence->epoch < b->fence->epoch;
}

/* Another job that has not ended would go on from it. */
static bool is_origin(const struct ledger *ledger, uint64_t number)
{
    size_t cursor = 0;

    for (struct ledger_job *job; (job = map_next(&ledger->jobs, &cursor));) {
        const Wafer__JobState *state = job->state;
        if (job->ended || job->unsure)
            continue;
        if (state->origin && state->origin->number == number)
            return true;
        for (size_t i = 0; i < state->n_older_origins; i++)
            if (state->older_origins[i]->number == number)
                return true;
    }
    return false;
}

/* I9, I24: what stays, whoever asks. */
static const char *deleted(const struct ledger *ledger, const struct ledger_job *job,
                           const Wafer__CheckpointState *next)
{
    const Wafer__CheckpointState *before = NULL;
    unsigned verified = 0;

    for (size_t i = 0; i < job->checkpoint_count; i++) {
        const Wafer__CheckpointState *state = job->checkpoints[i];
        verified += state->state == WAFER__CHECKPOINT__STATE__VERIFIED;
        if (state->number == next->number)
            before = state;
    }
    if (job->state->state == WAFER__JOB__STATE__STARTING && job->state->has_resume_checkpoint &&
        job->state->resume_checkpoint == next->number)
        return "what an attempt starts from is deleted";
    if (!before || before->state != WAFER__CHECKPOINT__STATE__VERIFIED)
        return NULL;
    if (before->has_pinned && before->pinned)
        return "a pinned checkpoint is deleted";
    if (is_origin(ledger, next->number))
        return "what another job starts from is deleted";
    return verified == 1 && !job->unsure ? "the last verified checkpoint of a job is deleted"
                                         : NULL;
}

static bool has_incomplete(const struct ledger_job *job)
{
    for (size_t i = 0; i < job->checkpoint_count; i++)
        if (job->checkpoints[i]->state == WAFER__CHECKPOINT__STATE__INCOMPLETE)
            return true;
    return false;
}

static const char *checkpoint(struct ledger *ledger, const Wafer__CheckpointState *next)
{
    struct ledger_job *job = ledger_job(ledger, next->job);
    size_t place = 0;
    bool is_new = true;

    if (!job)
        return "a checkpoint of a job that was never submitted";
    bool goes = next->state == WAFER__CHECKPOINT__STATE__DELETING ||
                next->state == WAFER__CHECKPOINT__STATE__DELETED;
    const char *wrong = goes ? deleted(ledger, job, next) : NULL;
    if (wrong)
        return wrong;
    for (size_t i = 0; i < job->checkpoint_count; i++) {
        if (job->checkpoints[i]->number != next->number)
            continue;
        is_new = false;
        wafer__checkpoint_state__free_unpacked(job->checkpoints[i], NULL);
        memmove(job->checkpoints + i, job->checkpoints + i + 1,
                (--job->checkpoint_count - i) * sizeof(*job->checkpoints));
    }
    if (next->state == WAFER__CHECKPOINT__STATE__DELETED)
        return NULL;
    is_new &= next->state != WAFER__CHECKPOINT__STATE__DELETING; /* nobody knew of it */
    if (is_new && !job->unsure && has_incomplete(job))
        return "a checkpoint is begun, and one that was never complete stays"; /* I22 */
    if (is_new && !job->lost && next->fence->epoch == job->saved_epoch &&
        (next->step < job->saved_step ||
         (next->step == job->saved_step && next->created_us == job->saved_us)))
        return "a checkpoint is begun twice";
    if (is_new) {
        job->saved_epoch = next->fence->epoch;
        job->saved_step = next->step;
        job->saved_us = next->created_us;
    }
    ARRAY_RESERVE(job->checkpoints, job->checkpoint_count, job->checkpoint_capacity);
    while (place < job->checkpoint_count && is_before(job->checkpoints[place], next))
        place++;
    memmove(job->checkpoints + place + 1, job->checkpoints + place,
            (job->checkpoint_count++ - place) * sizeof(*job->checkpoints));
    job->checkpoints[place] = MESSAGE_COPY(next);
    return NULL;
}

static const char *delivery(struct ledger *ledger, const Wafer__Record *record)
{
    struct ledger_job *job = ledger_job(ledger, record->delivery->job);

    if (record->kind == WAFER__RECORD_KIND__NOTIFY_QUEUED) {
        job->owed++;
        job->told = (int)record->delivery->event;
    } else if (job->owed == 0) {
        return "a notification is acknowledged that nobody is owed";
    } else if (record->kind == WAFER__RECORD_KIND__NOTIFY_DELIVERED) {
        job->owed--;
    }
    return NULL;
}

/* What ends is told, in the step in which it does. */
static const char *untold(const struct ledger *ledger, const Wafer__JobState *state)
{
    static const int events[] = {
        [WAFER__JOB__STATE__SUCCEEDED] = WAFER__NOTIFY_SPEC__EVENT__SUCCEEDED,
        [WAFER__JOB__STATE__FAILED] = WAFER__NOTIFY_SPEC__EVENT__FAILED,
        [WAFER__JOB__STATE__CANCELLED] = WAFER__NOTIFY_SPEC__EVENT__CANCELLED,
        [WAFER__JOB__STATE__TIMEOUT] = WAFER__NOTIFY_SPEC__EVENT__TIMEOUT,
    };
    bool is_told = (size_t)state->state < ELEMENTS(events) && events[state->state];

    return is_told && ledger_job(ledger, state->id)->told != events[state->state]
               ? "a job ends, and no webhook is told"
               : NULL;
}

static void system_changed(struct ledger *ledger, const Wafer__SystemState *next)
{
    struct ledger_system *system = &ledger->systems[next->number % LEDGER_SYSTEMS];

    snprintf(system->name, sizeof(system->name), "%s", next->name);
    system->state = next->state;
    system->drained = next->has_drained && next->drained;
    system->quarantined = next->has_quarantined && next->quarantined;
    system->unchecked = next->has_unchecked_us;
}

static void key_forgotten(struct ledger *ledger, uint64_t hash)
{
    size_t cursor = 0;

    for (struct ledger_job *job; (job = map_next(&ledger->jobs, &cursor));)
        if (job->state->key_hash == hash)
            job->state->has_key_hash = false;
}

const char *ledger_add(struct ledger *ledger, const Wafer__Record *record)
{
    const char *wrong = NULL;

    bool is_request = record->kind == WAFER__RECORD_KIND__REFUSED &&
                      !(record->text && strstr(record->text, "an agent was refused"));
    if ((record->queue || is_request) && !record->has_uid)
        return "nobody is named who asked for it"; /* I25 */
    if (record->kind == WAFER__RECORD_KIND__JOB_SUBMITTED)
        wrong = submitted(ledger, record);
    else if (record->job_state)
        wrong = changed(ledger, record);
    if (!wrong && record->kind == WAFER__RECORD_KIND__JOB_ENDED)
        wrong = untold(ledger, record->job_state);
    if (!wrong && record->delivery)
        wrong = delivery(ledger, record);
    if (record->view && ledger_job(ledger, record->view->id)) {
        struct ledger_job *job = ledger_job(ledger, record->view->id);
        wafer__job__free_unpacked(job->view, NULL);
        job->view = MESSAGE_COPY(record->view);
    }
    if (!wrong && record->checkpoint)
        wrong = checkpoint(ledger, record->checkpoint);
    if (record->system)
        system_changed(ledger, record->system);
    for (size_t i = 0; i < record->n_forgotten; i++)
        key_forgotten(ledger, record->forgotten[i]);
    return wrong;
}
