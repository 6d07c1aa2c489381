#include "core/checkpoint/checkpoints.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/duration.h"
#include "base/later.h"
#include "base/memory.h"
#include "core/checkpoint/verifications.h"
#include "core/cluster/hosts.h"
#include "core/attempt/attempts.h"
#include "core/attempt/attempts_inside.h"
#include "core/explain/view.h"
#include "core/job/deliveries.h"
#include "core/attempt/gang.h"
#include "core/checkpoint/in_place.h"
#include "core/attempt/late.h"
#include "core/checkpoint/origins.h"
#include "core/checkpoint/retention.h"
#include "core/fallback/second_place.h"
#include "core/state/state.h"
#include "core/usage/storage.h"
#include "model/files/originals.h"
#include "model/given_up.h"
#include "model/message.h"

typedef Wafer__CheckpointState State;

/* What cannot be committed or read is tried again, ever more seldom. A job that waits to start from
 * it goes on from an older one after so many tries: a cause that may pass may also stay. */
#define AGAIN_FIRST_US (10 * SECOND_US)
#define AGAIN_MAX_US   (600 * SECOND_US)
enum { TRIES_AWAITED = 6, ORIGINALS_BYTES_MAX = 14000 };
#define BYTES_MASK (INT64_MAX >> 12) /* sums of what agents report cannot overflow */

static struct checkpoint *of_link(struct list *link)
{
    return CONTAINER_OF(link, struct checkpoint, link);
}

static bool is_in(const struct checkpoint *checkpoint, Wafer__Checkpoint__State state)
{
    return checkpoint->state.state == state;
}

uint64_t checkpoint_committed_without(const struct job *job, const struct checkpoint *lost)
{
    for (struct list *link = job->checkpoints.previous; link != &job->checkpoints;
         link = link->previous)
        if (of_link(link) != lost && !given_up(&job->state, &of_link(link)->state) &&
            (is_in(of_link(link), WAFER__CHECKPOINT__STATE__VERIFIED) ||
             is_in(of_link(link), WAFER__CHECKPOINT__STATE__COMMITTED)))
            return checkpoint_resume_step(&of_link(link)->state);
    const State *origin = job->state.weights_only ? NULL : origin_to_resume(&job->state);
    return origin ? checkpoint_resume_step(origin) : 0;
}

static Wafer__ResumeState *unpack_resume(const State *state)
{
    return state->has_resume
               ? wafer__resume_state__unpack(NULL, state->resume.len, state->resume.data)
               : NULL;
}

bool checkpoint_suits_drill(const State *state)
{
    Wafer__ResumeState *resume = unpack_resume(state);
    bool is_unfit = resume && resume->unfit_for_drill;

    wafer__resume_state__free_unpacked(resume, NULL);
    return !is_unfit && checkpoint_resume_step(state) > 0;
}

bool checkpoint_repeats(const State *state)
{
    Wafer__ResumeState *resume = unpack_resume(state);
    bool is_repeated = resume && resume->repeats;

    wafer__resume_state__free_unpacked(resume, NULL);
    return is_repeated;
}

static bool shows_progress(const struct job *job, const State *state)
{
    return !given_up(&job->state, state) && !checkpoint_repeats(state);
}

static bool advances(const struct job *job, const State *state)
{
    /* A program's checkpoints are numbered upwards whatever it does, so its attempt decides. */
    bool is_later = state->has_file_bytes ? state->fence->epoch == job->state.epoch
                                          : state->step > job->state.resume_step;

    return is_later && shows_progress(job, state);
}

static bool any_usable(const struct job *job, bool (*test)(const struct job *, const State *))
{
    list_foreach (&job->checkpoints, link)
        if (checkpoint_is_usable(&of_link(link)->state) && test(job, &of_link(link)->state))
            return true;
    return false;
}

bool checkpoint_has_progress(const struct job *job)
{
    return any_usable(job, shows_progress);
}

bool checkpoint_advances(const struct job *job)
{
    return any_usable(job, advances);
}

/* Whether the checkpoint resets the job's failures. It must be verified: with a store that damages
 * everything, committed checkpoints would let the job retry for ever. */
static bool is_progress(const struct job *job, const State *verified)
{
    return job->state.failures && !job->spec->terms.retry_counts_all &&
           advances(job, verified);
}

/* `with`: what its job becomes with it, or NULL. */
static void record_checkpoint(struct core *core, const State *next, Wafer__JobState *with,
                              const char *text, const uid_t *uid)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__Job *view = NULL;
    Wafer__JobState state;

    record.kind = WAFER__RECORD_KIND__CHECKPOINT_CHANGED;
    SET(&record, job, next->job);
    record.checkpoint = (State *)next;
    record.job_state = with;
    record.text = (char *)text;
    if (uid)
        SET(&record, uid, *uid);

    struct job *job = core_job(core, next->job);
    struct checkpoint *checkpoint = core_checkpoint(core, next->number);
    if (job && checkpoint && job_state_is_terminal(job->state.state)) {
        /* The job has ended and may leave memory with this record: history gets what is now true
         * of its newest checkpoint. */
        Wafer__Checkpoint__State before = checkpoint->state.state;
        checkpoint->state.state = next->state;
        record.view = view = view_job(core, job);
        checkpoint->state.state = before;
    } else if (job && checkpoint && next->state == WAFER__CHECKPOINT__STATE__VERIFIED &&
               is_progress(job, next)) {
        state = job->state;
        job_end_back_off(&state);
        SET(&state, version, state.version + 1);
        record.job_state = &state;
    } else if (job && checkpoint &&
               (next->state == WAFER__CHECKPOINT__STATE__CORRUPT ||
                (next->state == WAFER__CHECKPOINT__STATE__DELETING &&
                 checkpoint_to_resume(job) == &checkpoint->state))) {
        /* The committed step falls back to that of the newest remaining checkpoint. */
        uint64_t step = checkpoint_committed_without(job, checkpoint);
        state = job->state;
        if (state.committed_step > step) {
            SET(&state, committed_step, step);
            SET(&state, version, state.version + 1);
            record.job_state = &state;
        }
    }
    core_record(core, &record);
    if (view)
        wafer__job__free_unpacked(view, NULL);
    job = core_job(core, next->job);
    if (job)
        effect_changed(core, job);
}

static void record_state(struct core *core, State next, Wafer__Checkpoint__State state,
                         const char *detail, const uid_t *uid)
{
    owned(free) char *text = text_format(
        "step %llu is %s%s%s%s", (unsigned long long)next.step,
        protobuf_c_enum_descriptor_get_value(&wafer__checkpoint__state__descriptor, state)->name,
        detail ? ": " : "", detail ? detail : "", next.in_place ? "; its files stay in place" : "");

    next.state = state;
    next.detail = (char *)detail;
    UNSET(&next, doubted);
    if (state == WAFER__CHECKPOINT__STATE__DELETED && next.in_place) {
        next.n_shards = 0;
        next.has_manifest_digest = next.has_charged_bytes = next.has_shared_bytes = false;
    }
    record_checkpoint(core, &next, NULL, text, uid);
}

static void change_state(struct core *core, struct checkpoint *checkpoint,
                         Wafer__Checkpoint__State state, const char *detail, const uid_t *uid)
{
    record_state(core, checkpoint->state, state, detail, uid);
}

/* The backup has failed. With `originals`, the checkpoint is in place. */
static void mark_incomplete(struct core *core, struct checkpoint *checkpoint,
                            Wafer__Originals *originals, const char *why)
{
    State next = checkpoint->state;

    next.originals = originals;
    next.has_in_place = next.in_place = originals != NULL;
    record_state(core, next, WAFER__CHECKPOINT__STATE__INCOMPLETE, why, NULL);
    if (next.in_place)
        in_place_trim(core, checkpoint);
}

const State *checkpoint_newest(const struct job *job)
{
    job = job_original(job);
    for (struct list *link = job->checkpoints.previous; link != &job->checkpoints;
         link = link->previous) {
        const State *state = &of_link(link)->state;
        if (checkpoint_is_usable(state) && !given_up(&job->state, state))
            return state;
    }
    return NULL;
}

const State *checkpoint_to_resume(const struct job *job)
{
    job = job_original(job);
    for (struct list *link = job->checkpoints.previous; link != &job->checkpoints;
         link = link->previous) {
        const State *state = &of_link(link)->state;
        if (state->state == WAFER__CHECKPOINT__STATE__VERIFIED && !given_up(&job->state, state))
            return state;
    }
    return NULL;
}

bool checkpoint_named_is_lost(const struct job *job)
{
    const State *state = checkpoint_newest(job);
    const Wafer__ResumeWish *wish = job->state.resume_wish;

    return wish &&
           !(state && (state->step == wish->step || state->fence->epoch > wish->asked_epoch));
}

int64_t checkpoint_usual_us(const struct job *job)
{
    const struct progress *progress = job_progress(job);

    if (!progress->has_cadence) /* since the controller has started */
        return job->state.last_save ? job->state.last_save->usual_us : 0;
    return later_us(progress->cadence.stall_us, progress->cadence.lag_us);
}

int64_t checkpoint_patience_us(const struct job *job)
{
    int64_t usual_us = checkpoint_usual_us(job);
    int64_t begun_us = 0, before_us = job->state.started_us;

    list_foreach (&job->checkpoints, link) {
        const State *state = &of_link(link)->state;
        if (state->fence->epoch != job->state.epoch)
            continue;
        if (state->state == WAFER__CHECKPOINT__STATE__WRITING)
            begun_us = state->created_us;
        else
            before_us = state->created_us;
    }
    if (!begun_us)
        return 0;
    int64_t lost_us = begun_us - before_us, twice_us = later_us(usual_us, usual_us);
    return lost_us < twice_us ? lost_us : twice_us;
}

/* Not one that is being deleted: that may fail for long, and nothing else may hang on it. */
static bool is_undecided(const struct checkpoint *checkpoint)
{
    return checkpoint->state.doubted || ((is_in(checkpoint, WAFER__CHECKPOINT__STATE__WRITTEN) ||
                                          is_in(checkpoint, WAFER__CHECKPOINT__STATE__COMMITTED)) &&
                                         checkpoint->failures < TRIES_AWAITED);
}

bool checkpoint_is_awaited(const struct job *job)
{
    for (struct list *link = job->checkpoints.previous; link != &job->checkpoints;
         link = link->previous) {
        const struct checkpoint *checkpoint = of_link(link);
        if (given_up(&job->state, &checkpoint->state))
            continue;
        if (is_undecided(checkpoint))
            return true;
        if (is_in(checkpoint, WAFER__CHECKPOINT__STATE__VERIFIED))
            return false; /* whatever comes of those before it */
    }
    return false;
}

bool checkpoint_may_advance(const struct job *job)
{
    list_foreach (&job->checkpoints, link)
        if (is_undecided(of_link(link)) && !checkpoint_repeats(&of_link(link)->state))
            return checkpoint_is_awaited(job);
    return false;
}

/* ---- deletion, damage ---- */

/* One at a time: when the first of two verdicts is good the job may leave memory, and nobody would
 * be there to whom the second matters. */
static void verify_again(struct core *core, struct checkpoint *checkpoint)
{
    if (!verifications_has(core, checkpoint->state.number))
        effect_checkpoint(core, EFFECT_VERIFY, checkpoint);
}

/* Both records of a deletion name the user's own files, which Waferd never deletes. */
#define ORIGINALS_STAY "the files in"

static void delete_backup(struct core *core, State next, const char *why, const uid_t *uid)
{
    record_state(core, next, WAFER__CHECKPOINT__STATE__DELETING, why, uid);
    effect_checkpoint(core, EFFECT_DELETE, core_checkpoint(core, next.number));
}

void checkpoint_delete_unheld(struct core *core, const State *state, const char *why,
                              const uid_t *uid)
{
    State next = *state;
    owned(free) char *text = next.originals
                                 ? text_format("%s; " ORIGINALS_STAY " %s on %s stay", why,
                                               next.originals->directory, next.originals->host)
                                 : text_copy(why);

    UNSET(&next, in_place);
    next.originals = NULL;
    delete_backup(core, next, text, uid);
}

void checkpoint_delete(struct core *core, struct checkpoint *checkpoint, const char *why,
                       const uid_t *uid)
{
    checkpoint_delete_unheld(core, &checkpoint->state, why, uid);
}

void checkpoint_delete_backup(struct core *core, const State *state, Wafer__Originals *originals,
                              const char *why)
{
    State next = *state;

    next.originals = originals;
    next.has_in_place = next.in_place = originals != NULL;
    delete_backup(core, next, why, NULL);
}

static const char lost_detail[] =
    "no checkpoint of this job can be read; if released, it may restart from step 0";

static bool may_resume(const struct job *job)
{
    const State *in_place = in_place_to_resume(job);

    return checkpoint_committed_without(job, NULL) > 0 || checkpoint_is_awaited(job) ||
           (in_place && in_place->originals->save);
}

/* Whether the latest attempt of a program resumed from a save, or wrote one, that is now corrupt.
 * Saves from before a restart at step 0 therefore do not count. */
static bool has_lost_save(const struct job *job)
{
    list_foreach (&job->checkpoints, link) {
        const State *state = &of_link(link)->state;
        bool is_of_attempt = state->number == job->state.resume_checkpoint ||
                             state->fence->epoch == job->state.epoch;
        if (is_in(of_link(link), WAFER__CHECKPOINT__STATE__CORRUPT) && state->has_file_bytes &&
            is_of_attempt && !given_up(&job->state, state) && checkpoint_resume_step(state) > 0)
            return true;
    }
    return false;
}

void checkpoint_hold_if_lost(struct core *core, uint64_t id)
{
    struct job *job = core_job(core, id);

    if (!job || job->state.state != WAFER__JOB__STATE__PENDING || !has_lost_save(job) ||
        may_resume(job))
        return;
    Wafer__JobState next = job->state;
    next.state = WAFER__JOB__STATE__HELD;
    UNSET(&next, cause);
    next.detail = (char *)lost_detail;
    attempt_record_job(core, WAFER__RECORD_KIND__JOB_HELD, &next, lost_detail, NULL);
}

bool checkpoint_loss_is_reported(const struct job *job)
{
    return job->state.detail && strcmp(job->state.detail, lost_detail) == 0;
}

static void mark_corrupt(struct core *core, struct checkpoint *checkpoint, const char *why)
{
    if (!is_in(checkpoint, WAFER__CHECKPOINT__STATE__VERIFIED) &&
        !is_in(checkpoint, WAFER__CHECKPOINT__STATE__COMMITTED))
        return;
    /* None: it is history. One that a newer one stands in for is no loss. */
    const struct job *job = checkpoint->job;
    if (job &&
        checkpoint_committed_without(job, checkpoint) < checkpoint_resume_step(&checkpoint->state))
        deliveries_owe_event(core, job, WAFER__NOTIFY_SPEC__EVENT__CHECKPOINT_FAILED);
    change_state(core, checkpoint, WAFER__CHECKPOINT__STATE__CORRUPT, why, NULL);
}

static void record_doubt(struct core *core, const State *state, const char *why)
{
    State next = *state;
    owned(free) char *detail = text_format("suspect: %s", why);
    owned(free) char *text = text_format("step %llu is %s", (unsigned long long)next.step, detail);

    SET(&next, doubted, true);
    next.detail = detail;
    record_checkpoint(core, &next, NULL, text, NULL);
}

/* A host may look in the wrong place: only what we read ourselves makes it corrupt. */
static void doubt(struct core *core, const State *state, const char *why)
{
    uint64_t number = state->number;

    record_doubt(core, state, why);
    verify_again(core, core_checkpoint(core, number));
}

bool checkpoint_unreadable(struct core *core, struct job *job, const char *why)
{
    uint64_t number = job->state.resume_checkpoint;
    struct checkpoint *held = core_checkpoint(core, number);
    bool is_own = held && held->job == job;
    const State *origin = is_own ? NULL : origin_numbered(job, number);
    const State *state = held ? &held->state : origin;
    bool is_deleted = state && !held && core_job(core, state->job);

    if (state && state->state == WAFER__CHECKPOINT__STATE__VERIFIED && !is_deleted &&
        !(held && held->state.doubted))
        doubt(core, state, why);
    return origin ? origin_to_resume(&job->state) != NULL : !checkpoint_named_is_lost(job);
}

void checkpoint_begun_lost(struct core *core, struct job *job)
{
    list_foreach_safe (&job->checkpoints, link)
        if (is_in(of_link(link), WAFER__CHECKPOINT__STATE__WRITING))
            mark_incomplete(core, of_link(link), of_link(link)->state.originals,
                            "the attempt ended while the checkpoint was being written");
}

void checkpoint_drop_incomplete(struct core *core, struct job *job)
{
    list_foreach_safe (&job->checkpoints, link) {
        const State *state = &of_link(link)->state;
        if (state->state == WAFER__CHECKPOINT__STATE__INCOMPLETE)
            checkpoint_delete_backup(core, state, state->originals,
                                     state->originals ? "the backup was never completed"
                                                      : "the checkpoint was never completed");
    }
}

static struct checkpoint *find(struct job *job, uint64_t step, uint64_t epoch)
{
    list_foreach (&job->checkpoints, link)
        if (of_link(link)->state.step == step && of_link(link)->state.fence->epoch == epoch)
            return of_link(link);
    return NULL;
}

/* ---- what the vault has, and a copy of the state does not know ---- */

static bool is_listed(const State *state, State *const *found, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (found[i]->step == state->step && found[i]->fence->epoch == state->fence->epoch)
            return true;
    return false;
}

static void take_up(struct core *core, struct job *job, const State *found)
{
    const struct checkpoint *known = find(job, found->step, found->fence->epoch);
    Wafer__JobState state = job->state;
    State next = *found;

    if (known && known->state.has_manifest_digest)
        return;
    next.number = known ? known->state.number : core->next_checkpoint;
    next.state = WAFER__CHECKPOINT__STATE__COMMITTED;
    bool is_ahead = next.step > state.committed_step && !next.suspect;
    SET(&state, committed_step, next.step);
    SET(&state, version, state.version + 1);
    owned(free) char *text =
        text_format("step %llu was found in the vault", (unsigned long long)next.step);
    record_checkpoint(core, &next, is_ahead ? &state : NULL, text, NULL);
}

bool checkpoints_restore(struct core *core, struct job *job, State *const *found, size_t count)
{
    const State *newest = count ? found[0] : NULL;

    if (!count) {
        list_foreach (&job->checkpoints, link)
            if (is_in(of_link(link), WAFER__CHECKPOINT__STATE__VERIFIED) ||
                is_in(of_link(link), WAFER__CHECKPOINT__STATE__COMMITTED))
                return false;
        return true;
    }
    for (size_t i = 1; i < count; i++)
        if (found[i]->fence->epoch > newest->fence->epoch ||
            (found[i]->fence->epoch == newest->fence->epoch && found[i]->step > newest->step))
            newest = found[i];
    /* What an older attempt wrote beyond the newest was given up since. */
    for (size_t i = 0; i < count; i++)
        if (found[i]->step <= newest->step)
            take_up(core, job, found[i]);
    list_foreach_safe (&job->checkpoints, link)
        if (is_in(of_link(link), WAFER__CHECKPOINT__STATE__VERIFIED) &&
            !is_listed(&of_link(link)->state, found, count))
            record_doubt(core, &of_link(link)->state, "missing from the vault");
    return true;
}

/* ---- what agents report ---- */

/* The answer to it got lost, and it may have been deleted since. */
static bool is_told_again(const struct job *job, const Wafer__CheckpointReport *report)
{
    const Wafer__SaveState *last = job->state.last_save;

    return last && (report->step < last->step ||
                    (report->step == last->step && report->begun_us == last->begun_us));
}

/* Nobody knows of it: it was deleted, or the word of an attempt that is over came too late. */
static void drop_unknown(struct core *core, const struct job *job,
                         const Wafer__CheckpointReport *report, bool live)
{
    State state = WAFER__CHECKPOINT_STATE__INIT;

    state.job = report->job;
    state.fence = report->fence;
    state.step = report->step;
    /* An attempt that goes on may write the same step again: nothing may be in the way of that. And
     * what is history may know it: then it has a manifest, and stays. */
    if (live || !job) {
        effect_delete(core, &state);
        return;
    }
    state.lineage = job->state.lineage;
    state.number = core->next_checkpoint;
    state.created_us = core->now_us;
    checkpoint_delete_unheld(core, &state, "its attempt has ended", NULL);
}

enum receipt { RECEIPT_DROPPED, RECEIPT_KEPT, RECEIPT_REFUSED /* written in vain */ };

static void acknowledge(struct core *core, struct host *host, uint64_t id,
                        const Wafer__Fence *fence, uint64_t step, enum receipt receipt)
{
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    Wafer__CheckpointAck ack = WAFER__CHECKPOINT_ACK__INIT;

    ack.job = id;
    ack.fence = (Wafer__Fence *)fence;
    ack.step = step;
    ack.committed = receipt == RECEIPT_KEPT;
    ack.has_refused = ack.refused = receipt == RECEIPT_REFUSED;
    const struct job *job = core_job(core, id);
    Wafer__CadenceTerms cadence;
    if (job) {
        cadence = cadence_terms(core, job);
        ack.cadence = &cadence;
    }
    message.checkpoint_ack = &ack;
    effect_agent(core, host, &message);
}

/* The upload has begun already. Its pieces are deleted when the host reports its end. */
static void skip(struct core *core, struct checkpoint *checkpoint, const char *why)
{
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    Wafer__CheckpointAck ack = WAFER__CHECKPOINT_ACK__INIT;

    job_progress_change(checkpoint->job)->skipped_checkpoint = checkpoint->state.number;
    ack.job = checkpoint->state.job;
    ack.fence = checkpoint->state.fence;
    ack.step = checkpoint->state.step;
    SET(&ack, refused, true);
    ack.skip_reason = (char *)why;
    message.checkpoint_ack = &ack;
    effect_agent(core, gang_leader(core, checkpoint->job), &message);
}

/* The report's originals, which borrow from `room`, or NULL. The hosts of a Slurm pool are slots, so
 * a job cannot return to one. There, the agent must have found that the nodes share the directory. */
static Wafer__Originals *originals_of(const struct core *core, const struct job *job,
                                      const struct host *host,
                                      const Wafer__CheckpointReport *report, Wafer__Originals *room)
{
    const struct pool *pool = job_pool(core, job);

    if (!report->originals || !report->may_skip || !report->resume || !pool ||
        wafer__originals__get_packed_size(report->originals) > ORIGINALS_BYTES_MAX)
        return NULL;
    bool is_shared = report->originals->host != NULL;
    if (pool->is_slurm && !is_shared)
        return NULL;
    *room = *report->originals;
    room->host = pool->is_slurm ? (char *)ANY_SLURM_NODE : host->state.name;
    return room;
}

/* Copy what the report says of the checkpoint's contents. `next` borrows from `packed`. */
static void describe(State *next, const Wafer__CheckpointReport *report, struct buffer *packed)
{
    const Wafer__ResumeState *resume = report->resume;

    if (report->has_metric_micro)
        SET(next, metric_micro, report->metric_micro);
    if (report->has_suspect && report->suspect)
        SET(next, suspect, true);
    if (resume && resume->pieces) {
        SET(next, file_bytes, resume->file_bytes & BYTES_MASK);
        SET(next, outputs_only, resume->outputs_only);
        if (resume->has_save_step && resume->save_step < next->step)
            SET(next, save_step, resume->save_step);
        if (resume->final_step)
            SET(next, final_step, resume->final_step);
    }
    if (resume) {
        size_t length = message_pack(&resume->base, packed);
        SET(next, resume, ((ProtobufCBinaryData){ length, buffer_data(packed) }));
    }
}

static struct checkpoint *begun(struct core *core, struct job *job,
                                const Wafer__CheckpointReport *report, Wafer__Originals *originals)
{
    owned(buffer_done) struct buffer packed = BUFFER_EMPTY;
    State next = WAFER__CHECKPOINT_STATE__INIT;
    Wafer__SaveState save = WAFER__SAVE_STATE__INIT;

    /* Nothing comes of those before it any more, and a full store needs their room. */
    checkpoint_drop_incomplete(core, job);
    next.number = core->next_checkpoint;
    next.job = job->state.id;
    next.lineage = job->state.lineage;
    next.fence = report->fence;
    next.attempt = job->state.attempt;
    next.step = report->step;
    next.state = WAFER__CHECKPOINT__STATE__WRITING;
    next.created_us = host_told_us(core, report->begun_us, job->state.started_us);
    SET(&next, after_step, job->state.committed_step);
    next.originals = originals;
    if (report->may_skip && report->resume) /* it may stay in place */
        describe(&next, report, &packed);
    save.step = report->step;
    SET(&save, begun_us, report->begun_us);
    SET(&save, usual_us, checkpoint_usual_us(job));
    Wafer__JobState state = job->state;
    state.last_save = &save;
    owned(free) char *text = text_format("step %llu started", (unsigned long long)report->step);
    record_checkpoint(core, &next, &state, text, NULL);
    struct checkpoint *checkpoint = core_checkpoint(core, next.number);
    owned(free) char *skip_reason = report->may_skip ? storage_skip_reason(core, job) : NULL;
    if (skip_reason)
        skip(core, checkpoint, skip_reason);
    core->pass_wanted |= !report->may_skip && !storage_stops(job); /* meters_enforce() */
    job_progress_change(job)->may_skip = report->may_skip;
    job_progress_change(job)->needs_vault = !report->may_skip;
    return checkpoint;
}

static void failed(struct core *core, struct checkpoint *checkpoint, Wafer__Originals *originals,
                   const char *why)
{
    struct job *job = checkpoint->job;

    /* Of many in a row the first says it all. */
    if (!job_progress(job)->save_failed)
        deliveries_owe_event(core, job, WAFER__NOTIFY_SPEC__EVENT__CHECKPOINT_FAILED);
    job_progress_change(job)->save_failed = true;
    mark_incomplete(core, checkpoint, originals, why);
    /* Otherwise the upload may go on, here or on another host. */
    if (job_progress(job)->may_skip && !gang_has_several(core, job))
        checkpoint_drop_incomplete(core, job);
}

static bool shards_are_sane(const Wafer__CheckpointReport *report)
{
    for (size_t i = 0; i < report->n_shards; i++)
        if (report->shards[i]->digest.len != DIGEST_BYTES || report->shards[i]->bytes < 0)
            return false;
    return report->n_shards > 0;
}

static void written(struct core *core, struct checkpoint *checkpoint,
                    const Wafer__CheckpointReport *report, Wafer__Originals *originals)
{
    State next = checkpoint->state;
    owned(buffer_done) struct buffer packed = BUFFER_EMPTY;

    next.state = WAFER__CHECKPOINT__STATE__WRITTEN;
    next.shards = report->shards;
    next.n_shards = report->n_shards;
    next.originals = originals;
    UNSET(&next, in_place);
    describe(&next, report, &packed);
    if (next.has_file_bytes && report->resume) {
        SET(&next, charged_bytes, report->resume->piece_bytes & BYTES_MASK);
        SET(&next, shared_bytes, next.charged_bytes - (report->resume->new_bytes & BYTES_MASK));
    }
    owned(free) char *text =
        text_format("step %llu written, %zu shard%s%s", (unsigned long long)next.step,
                    next.n_shards, next.n_shards == 1 ? "" : "s",
                    next.suspect ? "; the loss is abnormal" : "");
    record_checkpoint(core, &next, NULL, text, NULL);
    effect_checkpoint(core, EFFECT_COMMIT_MANIFEST, checkpoint);
}

/* Known already, failed, or of an attempt that is over: its agent need not tell of it again. */
static void answer(struct core *core, struct host *host, const struct job *job, bool live,
                   const struct checkpoint *checkpoint, const Wafer__CheckpointReport *report)
{
    enum receipt receipt =
        checkpoint && checkpoint->state.has_manifest_digest ? RECEIPT_KEPT : RECEIPT_DROPPED;

    /* The host removes its own copy of a program's files, so that answer awaits the verification.
     */
    if (report->kind == WAFER__CHECKPOINT_REPORT__KIND__WRITTEN && report->resume &&
        report->resume->pieces) {
        if (checkpoint && is_undecided(checkpoint))
            return;
        receipt = checkpoint && is_in(checkpoint, WAFER__CHECKPOINT__STATE__VERIFIED)
                      ? RECEIPT_KEPT
                      : RECEIPT_REFUSED;
    }
    acknowledge(core, host, report->job, report->fence, report->step, receipt);
    if (host->state.address && !live && job && (job_has_systems(job) || late_is_open(job)) &&
        report->fence->epoch == job->state.epoch)
        return; /* a remote host must not delete what another is writing */
    if (checkpoint && is_in(checkpoint, WAFER__CHECKPOINT__STATE__DELETED))
        drop_unknown(core, job, report, true); /* its upload may have outlasted the deletion */
    else if (!checkpoint && (!job || report->fence->epoch <= job->state.epoch))
        drop_unknown(core, job, report, live);
}

void checkpoint_reported(struct core *core, struct host *host,
                         const Wafer__CheckpointReport *report)
{
    struct job *job = core_job(core, report->job);
    bool live = job && job_has_systems(job) && gang_leader(core, job) == host &&
                report->fence->term == core->term && report->fence->epoch == job->state.epoch;
    Wafer__Originals room, *originals = job ? originals_of(core, job, host, report, &room) : NULL;
    /* Of a lost attempt, only a complete checkpoint counts: nothing would end an unfinished one. */
    bool is_complete = report->kind == WAFER__CHECKPOINT_REPORT__KIND__WRITTEN
                           ? shards_are_sane(report)
                           : report->kind == WAFER__CHECKPOINT_REPORT__KIND__FAILED && originals;
    live |= job && is_complete && late_member(core, job, host, report->fence) == 0;
    struct checkpoint *checkpoint = job ? find(job, report->step, report->fence->epoch) : NULL;
    /* It begins, or the word that it did was lost. */
    bool is_new = live && !checkpoint && !is_told_again(job, report);

    if (live && job->state.state == WAFER__JOB__STATE__STARTING)
        attempt_started(core, job, 0); /* its own word for that was lost */
    switch (report->kind) {
    case WAFER__CHECKPOINT_REPORT__KIND__BEGUN:
        if (is_new)
            begun(core, job, report, originals);
        break;
    case WAFER__CHECKPOINT_REPORT__KIND__FAILED:
        if (is_new)
            checkpoint = begun(core, job, report, originals);
        if (live && checkpoint && is_in(checkpoint, WAFER__CHECKPOINT__STATE__WRITING))
            failed(core, checkpoint, originals, report->detail);
        answer(core, host, job, live, checkpoint, report);
        break;
    case WAFER__CHECKPOINT_REPORT__KIND__WRITTEN:
        if (is_new)
            checkpoint = begun(core, job, report, originals);
        if (live && checkpoint &&
            checkpoint->state.number == job_progress(job)->skipped_checkpoint) {
            if (is_in(checkpoint, WAFER__CHECKPOINT__STATE__WRITING))
                failed(core, checkpoint, originals, "it exceeds a storage limit");
            answer(core, host, job, live, checkpoint, report);
        } else if (live && checkpoint && shards_are_sane(report) &&
                   (is_in(checkpoint, WAFER__CHECKPOINT__STATE__WRITING) ||
                    is_in(checkpoint, WAFER__CHECKPOINT__STATE__INCOMPLETE))) {
            job_progress_change(job)->save_failed = false;
            written(core, checkpoint, report, originals);
        } else if (!checkpoint || (!is_in(checkpoint, WAFER__CHECKPOINT__STATE__WRITING) &&
                                   !is_in(checkpoint, WAFER__CHECKPOINT__STATE__WRITTEN)))
            answer(core, host, job, live, checkpoint, report);
        break;
    default: break; /* a newer agent's: not for us */
    }
}

/* ---- what workers find ---- */

static void committed(struct core *core, struct checkpoint *checkpoint, const uint8_t *digest)
{
    struct job *job = checkpoint->job;
    State next = checkpoint->state;
    Wafer__JobState state = job->state;
    bool has_progressed = !job_state_is_terminal(state.state) && next.fence->epoch == state.epoch &&
                          checkpoint_resume_step(&next) > state.committed_step && !next.suspect;

    next.state = WAFER__CHECKPOINT__STATE__COMMITTED;
    next.detail = NULL;
    SET(&next, manifest_digest, ((ProtobufCBinaryData){ DIGEST_BYTES, (uint8_t *)digest }));
    owned(free) char *text = text_format("step %llu committed", (unsigned long long)next.step);
    SET(&state, committed_step, checkpoint_resume_step(&next));
    SET(&state, version, state.version + 1);
    record_checkpoint(core, &next, has_progressed ? &state : NULL, text, NULL);
    checkpoint->failures = 0; /* to read it is another matter */
    if (!next.has_file_bytes)
        acknowledge(core, gang_leader(core, job), next.job, checkpoint->state.fence, next.step,
                    RECEIPT_KEPT);
    effect_checkpoint(core, EFFECT_VERIFY, checkpoint);
}

/* Pieces that two checkpoints share count towards the newer one, which is deleted later. */
static void move_charge(struct core *core, const struct checkpoint *newer)
{
    const State *older = checkpoint_to_resume(newer->job);
    int64_t shared = newer->state.shared_bytes;

    if (!older || !older->has_file_bytes || shared <= 0)
        return;
    State next = *older;
    owned(free) char *text =
        text_format("step %llu shares %lld bytes with step %llu", (unsigned long long)next.step,
                    (long long)shared, (unsigned long long)newer->state.step);
    next.charged_bytes -= shared < next.charged_bytes ? shared : next.charged_bytes;
    record_checkpoint(core, &next, NULL, text, NULL);
}

/* The verdict may be the last thing that keeps an ended job in memory. So what retention then drops
 * is chosen before; it goes after: never an older one before the newer is known to be good. */
static void verified(struct core *core, struct checkpoint *checkpoint)
{
    size_t count;

    move_charge(core, checkpoint);
    in_place_trim(core, checkpoint);
    State **dropped = retention_drops(core, checkpoint, &count);
    struct job *job =
        checkpoint->state.fence->epoch == checkpoint->job->state.epoch ? checkpoint->job : NULL;

    /* While the checkpoint still keeps the job in memory. */
    if (job && checkpoint->state.step == job->state.committed_step) {
        straggler_leave(core, job);
        growth_after_save(core, job);
    }
    change_state(core, checkpoint, WAFER__CHECKPOINT__STATE__VERIFIED, NULL, NULL);
    for (size_t i = 0; i < count; i++) {
        struct checkpoint *held = core_checkpoint(core, dropped[i]->number);
        if (held)
            checkpoint_delete(core, held, "no longer retained", NULL);
        else
            checkpoint_delete_unheld(core, dropped[i], "no longer retained", NULL);
        wafer__checkpoint_state__free_unpacked(dropped[i], NULL);
    }
    free(dropped);
}

bool checkpoint_is_damage(int error)
{
    return error == -EBADMSG || error == -ENOENT;
}

static void try_later(struct core *core, struct checkpoint *checkpoint)
{
    int64_t wait_us = AGAIN_FIRST_US;

    if (checkpoint->timer.place)
        return; /* a client asked meanwhile: that is no try of ours */
    for (unsigned i = 0; i < checkpoint->failures && wait_us < AGAIN_MAX_US; i++)
        wait_us *= 2;
    if (++checkpoint->failures == TRIES_AWAITED)
        core->pass_wanted = true;
    timer_set(&core->timers, &checkpoint->timer,
              core->now_us + (wait_us < AGAIN_MAX_US ? wait_us : AGAIN_MAX_US));
}

void checkpoint_try_again(struct core *core, struct checkpoint *checkpoint)
{
    if (is_in(checkpoint, WAFER__CHECKPOINT__STATE__WRITTEN))
        effect_checkpoint(core, EFFECT_COMMIT_MANIFEST, checkpoint);
    else if (is_in(checkpoint, WAFER__CHECKPOINT__STATE__DELETING))
        effect_checkpoint(core, EFFECT_DELETE, checkpoint);
    else
        verify_again(core, checkpoint);
}

static void on_verified(struct core *core, struct checkpoint *checkpoint, int error,
                        const char *why)
{
    bool is_open = is_in(checkpoint, WAFER__CHECKPOINT__STATE__COMMITTED);

    if (is_open && checkpoint->state.has_file_bytes && (!error || checkpoint_is_damage(error)))
        acknowledge(core, gang_leader(core, checkpoint->job), checkpoint->state.job,
                    checkpoint->state.fence, checkpoint->state.step,
                    error ? RECEIPT_REFUSED : RECEIPT_KEPT);
    if (checkpoint_is_damage(error))
        mark_corrupt(core, checkpoint, why);
    else if (checkpoint->state.doubted || /* if it cannot be read now, it is as good as it was */
             (!error && is_in(checkpoint, WAFER__CHECKPOINT__STATE__CORRUPT)))
        change_state(core, checkpoint, WAFER__CHECKPOINT__STATE__VERIFIED, NULL, NULL);
    else if (error && is_open)
        try_later(core, checkpoint);
    else if (is_open)
        verified(core, checkpoint);
}

static void on_manifest(struct core *core, struct checkpoint *checkpoint, const struct input *input)
{
    struct job *job = checkpoint->job;
    int error = input->verdict.error;
    const char *why = input->verdict.text;

    if (!is_in(checkpoint, WAFER__CHECKPOINT__STATE__WRITTEN))
        return;
    if (!error) {
        committed(core, checkpoint, input->verdict.manifest_digest);
        return;
    }
    /* All of it is there but for a small file. Of a job that has ended it may be the result, and
     * nobody waits for it. */
    bool may_pass = error != -EEXIST && error != -EINVAL;
    if (may_pass &&
        (job_state_is_terminal(job->state.state) || checkpoint->failures < TRIES_AWAITED)) {
        try_later(core, checkpoint);
        return;
    }
    acknowledge(core, gang_leader(core, job), job->state.id, checkpoint->state.fence,
                checkpoint->state.step,
                checkpoint->state.has_file_bytes ? RECEIPT_REFUSED : RECEIPT_DROPPED);
    deliveries_owe_event(core, job, WAFER__NOTIFY_SPEC__EVENT__CHECKPOINT_FAILED);
    /* An ended job would leave memory with this, and nothing would know of the shards any more. */
    if (job_state_is_terminal(job->state.state))
        checkpoint_delete_backup(core, &checkpoint->state, checkpoint->state.originals, why);
    else
        mark_incomplete(core, checkpoint, checkpoint->state.originals, why);
}

void checkpoint_verdict(struct core *core, const struct input *input)
{
    struct checkpoint *checkpoint = core_checkpoint(core, input->verdict.checkpoint);
    uint64_t id = checkpoint && checkpoint->job ? checkpoint->job->state.id : 0;
    bool could_resume = id && may_resume(checkpoint->job);

    /* None: of a job that is history, or the verdict of a repeated effect. */
    switch (input->type) {
    case INPUT_MANIFEST:
        if (checkpoint)
            on_manifest(core, checkpoint, input);
        break;
    case INPUT_VERIFIED:
        if (checkpoint)
            on_verified(core, checkpoint, input->verdict.error, input->verdict.text);
        verifications_done(core, input);
        break;
    case INPUT_DELETED:
        if (!checkpoint || !is_in(checkpoint, WAFER__CHECKPOINT__STATE__DELETING))
            break;
        if (input->verdict.error) /* until then it stays listed */
            try_later(core, checkpoint);
        else
            change_state(core, checkpoint, WAFER__CHECKPOINT__STATE__DELETED,
                         checkpoint->state.detail ? strstr(checkpoint->state.detail, ORIGINALS_STAY) : NULL, NULL);
        break;
    default: assert(false);
    }
    if (could_resume)
        checkpoint_hold_if_lost(core, id);
    struct job *job = core_job(core, id); /* it may have left memory */
    if (job)
        attempt_judge(core, job);
}
