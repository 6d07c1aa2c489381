#include "core/attempt/attempts.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/later.h"
#include "base/memory.h"
#include "batch/batch_script.h"
#include "core/attempt/inputs.h"
#include "core/cluster/capacity.h"
#include "core/cluster/cluster_time.h"
#include "core/cluster/fencing.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts.h"
#include "core/governance/approvals.h"
#include "core/governance/approvals.h"
#include "core/governance/compliance.h"
#include "core/governance/data_states.h"
#include "core/governance/lineage.h"
#include "core/attempt/attempts_inside.h"
#include "core/checkpoint/checkpoints.h"
#include "core/attempt/divergence.h"
#include "core/fallback/fallback_policy.h"
#include "core/attempt/gang.h"
#include "core/job/images.h"
#include "core/checkpoint/in_place.h"
#include "core/checkpoint/init_from.h"
#include "core/fallback/moves.h"
#include "core/checkpoint/origins.h"
#include "core/attempt/program_reports.h"
#include "core/attempt/retries.h"
#include "core/attempt/setbacks.h"
#include "core/attempt/storing.h"
#include "core/slurm/withdrawal.h"
#include "core/slurm/advance.h"
#include "core/placement/capable.h"
#include "core/placement/reserved.h"
#include "core/state/state.h"
#include "core/usage/storage.h"
#include "model/data/confinement.h"
#include "model/given_up.h"
#include "base/mentions.h"
#include "model/job/base_model.h"
#include "model/message.h"
#include "model/trainer/framework.h"

void attempt_record_end(struct core *core, Wafer__RecordKind kind, const Wafer__JobState *next,
                        const char *text, const uid_t *uid, Wafer__AttemptState *attempt)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState state = *next;

    record.kind = kind;
    record.job_state = &state;
    record.text = (char *)text;
    record.attempt = attempt;
    SET(&record, job, next->id);
    if (next->has_cause)
        SET(&record, cause, next->cause);
    if (uid)
        SET(&record, uid, *uid);
    SET(&state, version, next->version + 1);
    struct job *job = core_job(core, next->id);
    /* What a limit holds its owner may release, but not what an operator held before that. */
    bool is_theirs = state.state == WAFER__JOB__STATE__HELD && job->state.held_by_admin;
    if (attempt && job_stop(job)->held &&
        (state.state == WAFER__JOB__STATE__PENDING || is_theirs)) {
        state.state = WAFER__JOB__STATE__HELD;
        SET(&state, hold, job_stop(job)->has_hold ? job_stop(job)->hold : WAFER__HOLD__BY_PERSON);
        state.detail = job_stop(job)->held_reason;
        UNSET(&state, cause); /* as in hold() */
        SET(attempt, held, true);
    }
    core_record(core, &record);

    job = core_job(core, next->id);
    if (job)
        effect_changed(core, job);
}

void attempt_record_job(struct core *core, Wafer__RecordKind kind, const Wafer__JobState *next,
                        const char *text, const uid_t *uid)
{
    attempt_record_end(core, kind, next, text, uid, NULL);
}

/* `requeues` is the number of earlier attempts in the same Slurm job. If there are any, Slurm starts
 * this one whatever the vault has, and its run directory has the files. */
static void grant(struct core *core, struct job *job, struct system *const *systems, size_t count,
                  int64_t granted_us, uint32_t requeues)
{
    Wafer__JobState next = job->state;
    const Wafer__CheckpointState *own = checkpoint_to_resume(job), *resume = own;
    const Wafer__CheckpointState *in_place = in_place_to_resume(job);
    uint32_t numbers[LIMIT_SYSTEMS];
    uint64_t step = 0;

    if (!requeues && checkpoint_named_is_lost(job)) {
        job_end(core, job, WAFER__JOB__STATE__FAILED, WAFER__CAUSE__CHECKPOINT_UNREADABLE,
                "the checkpoint specified for resuming is damaged", NULL);
        return;
    }
    if (!resume)
        resume = origin_to_resume(&job->state);
    if (!resume && job->state.origin && !job->state.origin->in_place)
        resume = job->state.origin; /* if only to say that it is damaged */
    if (!requeues && !resume && !job->state.origin && base_model_job(job->spec->terms.init_from)) {
        job_end(core, job, WAFER__JOB__STATE__FAILED, WAFER__CAUSE__CHECKPOINT_UNREADABLE,
                "the job named in resume.init_from left no checkpoint of its final files", NULL);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        assert(requeues || system_is_healthy(systems[i]));
        numbers[i] = systems[i]->state.number;
    }
    checkpoint_begun_lost(core, job); /* a crash may have interrupted a late report */
    gang_order(core, numbers, count);
    for (size_t i = 0; job->spec->message->program && i < count; i++)
        host_expect_program(core, systems[i]->agent);
    next.state = WAFER__JOB__STATE__STARTING;
    next.epoch++;
    next.systems = numbers;
    next.n_systems = count;
    SET(&next, granted_us, granted_us);
    Wafer__UsedState used = *job_used(&job->state);
    Wafer__AdvanceState advance;
    if (advance_is_open(job)) {
        advance = *used.advance;
        advance.stage = ADVANCE(GRANTED);
        advance.n_parents = 0;
        used.advance = &advance;
    }
    /* The limit counts from renewed_run_us, which may become negative here. */
    int64_t forfeit_us = reserved_forfeit_us(core, job, numbers, count);
    if (forfeit_us)
        SET(&used, renewed_run_us, used.renewed_run_us - forfeit_us);
    used.has_slurm_requeues = (used.slurm_requeues = requeues) > 0;
    demand_grant(core, job, systems[0], (uint32_t)count, &used);
    used.progress = NULL;
    UNSET(&used, held_us);
    UNSET(&used, warnings);
    UNSET(&used, stepped_us);
    UNSET(&used, awaits_elapsed);
    used.has_continues = used.continues = fencing_is_needed(core, job, systems[0]->agent);
    used.has_classified = used.classified = job_needs_private_files(core, job);
    __attribute__((unused)) owned(free) uint64_t *approvals = approval_note_attempt(core, job, &used);
    UNSET(&used, confinement);
    if (job_confinement(core, job)) {
        SET(&used, confinement, confinement_hash(job_confinement(core, job)));
        SET(&used, confined_epochs, used.confined_epochs + 1);
        bool is_private = true;
        for (size_t i = 0; i < count; i++)
            is_private &= capable_excludes_owner(systems[i]->agent);
        if (is_private)
            SET(&used, private_epochs, used.private_epochs + 1);
    }
    /* An attempt that reached no step must not hide how far the one before it got. */
    if (job->spec->message->program && job->state.outcome)
        SET(&used, previous_step, job->state.outcome->step ?: used.previous_step);
    else
        UNSET(&used, previous_step);
    if (!job_is_moved(job)) {
        UNSET(&used, may_return);
        UNSET(&used, awaits_both);
    }
    next.used = &used;
    UNSET(&next, not_before_us);
    UNSET(&next, cause);
    next.detail = NULL;
    next.shortage = NULL;
    UNSET(&next, resume_checkpoint);
    if (resume) {
        SET(&next, resume_checkpoint, resume->number);
        if (own || !job->state.weights_only)
            step = checkpoint_resume_step(resume);
    }
    uint64_t stored_step = step;
    if (in_place)
        step = checkpoint_resume_step(in_place);
    SET(&next, resume_step, step);
    /* Whatever was executed beyond that step is executed again. */
    if (job->state.outcome && job->state.outcome->step > step)
        SET(&next, steps_lost, job->state.steps_lost + job->state.outcome->step - step);
    next.outcome = NULL;
    next.last_save = NULL;
    if (!job->state.has_committed_step || job->state.committed_step > stored_step)
        SET(&next, committed_step, stored_step);

    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    buffer_format(&text, "on");
    for (size_t i = 0; i < count && i < 16; i++)
        buffer_format(&text, "%s%s", i ? ", " : " ", systems[i]->state.name);
    if (count > 16)
        buffer_format(&text, " and %zu more", count - 16);
    if (resume || in_place)
        buffer_format(&text, "; from step %llu", (unsigned long long)step);
    owned(free) char *line = buffer_text(&text);

    uint64_t id = job->state.id;
    owned(divergence_free) Wafer__DivergenceState *divergence =
        divergence_resumed(&job->state, step);
    if (divergence)
        next.divergence = divergence;
    job_progress_change(job)->has_left_queue = false; /* applying the record reads it */
    attempt_record_job(core, WAFER__RECORD_KIND__JOB_GRANTED, &next, line, NULL);
    job = core_job(core, id);
    struct progress *progress = job_progress_change(job);
    *progress = (struct progress){ .job = job,
                                   .unsettled = progress->unsettled,
                                   .step = step,
                                   .listed = progress->listed,
                                   .slow_left = progress->slow_left,
                                   .metrics = progress->metrics };
    list_init(&progress->interrupted_link);
    fencing_granted(core, job);
    attempt_send_start(core, job, NULL);
}

void attempt_grant(struct core *core, struct job *job, struct system *const *systems, size_t count)
{
    grant(core, job, systems, count, core->now_us, 0);
}

void attempt_regrant(struct core *core, struct job *job, struct system *const *systems,
                     size_t count, int64_t granted_us)
{
    grant(core, job, systems, count, granted_us, job_used(&job->state)->slurm_requeues + 1);
}

uint32_t attempt_number(const struct job *job)
{
    return job->state.attempt + !job->state.has_started_us;
}

Wafer__CheckpointState *attempt_resumes_from(const struct core *core, const struct job *job)
{
    if (!job->state.has_resume_checkpoint)
        return NULL;
    /* Its origin may be in memory too, with the job that it is of. */
    struct checkpoint *own = core_checkpoint(core, job->state.resume_checkpoint);
    return own && own->job == job
               ? &own->state
               : (Wafer__CheckpointState *)origin_numbered(job, job->state.resume_checkpoint);
}

void attempt_send_start(struct core *core, struct job *job, const struct host *only)
{
    Wafer__StartJob start = WAFER__START_JOB__INIT;
    Wafer__InPlaceStart in_place;
    Wafer__Fence fence = { .base = PROTOBUF_C_MESSAGE_INIT(&wafer__fence__descriptor),
                           .term = core->term,
                           .epoch = job->state.epoch };
    char *names[LIMIT_SYSTEMS], *accepted[LIMIT_SYSTEMS];

    start.job = job->state.id;
    start.fence = &fence;
    start.attempt = attempt_number(job);
    if (advance_is_open(job))
        SET(&start, advance, job_advance(job)->number);
    start.has_withdraws = start.withdraws = withdrawal_is_open(job);
    start.spec = (ProtobufCBinaryData){ job_sized(job)->length, job_sized(job)->packed };
    for (size_t i = 0; i < job->state.n_systems; i++) {
        const Wafer__SystemState *system = &core_system(core, job->state.systems[i])->state;
        names[i] = system->name;
        if (system->foreign_use_accepted)
            accepted[start.n_foreign_use_accepted++] = system->name;
    }
    start.foreign_use_accepted = accepted;
    start.systems = names;
    start.n_systems = job->state.n_systems;
    if (!job->spec->message->program && core->config.speed > 1)
        SET(&start, sent_us, core->now_us);
    if (job->state.has_array_index)
        SET(&start, array_index, job->state.array_index);
    if (job->spec->message->program && job->spec->message->program->snapshot)
        SET(&start, snapshot_job, job->spec->message->program->snapshot->job);
    if (job->state.has_array_id && job->spec->message->program)
        SET(&start, array_id, job->state.array_id);
    if (job->spec->message->program) {
        SET(&start, uid, core_user_uid(core, job->state.uid));
        SET(&start, submitted_us, job->state.submitted_us);
    }
    const Wafer__UsedState *used = job_used(&job->state);
    if (sharing_fraction_micro(job_pool(core, job), job))
        SET(&start, gpu_fraction_micro, sharing_fraction_micro(job_pool(core, job), job));
    if (used->previous_step)
        SET(&start, previous_step, used->previous_step);
    retries_choose_save(core, job, &start);
    if (job->spec->message->program && job->spec->message->program->framework_rules)
        SET(&start, is_second_start, used->is_second_start);
    start.has_accepts_start = start.accepts_start = used->accepts_start;
    move_describe_start(core, job, &start);
    setback_describe_start(core, job, &start);
    if (used->continues || fencing_is_independent(core, job))
        SET(&start, continues, true);
    Wafer__RetryTerms retry;
    if (job->spec->message->program) {
        retry = retries_terms_for_agent(core, job);
        start.retry = &retry;
    }
    int64_t left_us = attempt_limit_left_us(core, job);
    int64_t until_deadline_us =
        cluster_time_due_us(core, job->state.submitted_us, job->spec->terms.deadline_us) -
        core->now_us;
    SET(&start, stop_after_us, left_us < until_deadline_us ? left_us : until_deadline_us);
    if (job_script_time_us(core, job)) {
        SET(&start, script_time_us, job_script_time_us(core, job));
        SET(&start, deadline_after_us, until_deadline_us);
    }
    start.previous_code = used->code;
    struct inputs_room inputs;
    inputs_describe_start(job, &inputs, &start);
    owned(free) char **groups = job_data_groups(core, job, &start.n_data_groups);
    start.data_groups = groups;
    __attribute__((unused)) owned(free) char **paths = data_states_describe_start(core, job, &start);
    start.images = used->images;
    start.n_images = used->n_images;
    /* What the client saw says nothing about the nodes of a Slurm cluster. */
    Wafer__NeededPaths needed = used->paths ? *used->paths : (Wafer__NeededPaths){ .n_items = 0 };
    if (job_pool(core, job) && job_pool(core, job)->is_slurm)
        needed.n_items = 0;
    needed.has_is_last_try = needed.is_last_try = setback_is_last_try(core, job);
    start.paths = needed.n_items ? &needed : NULL;
    start.after = job->state.after;
    start.n_after = job->spec->message->program ? job->state.n_after : 0;
    start.accepted_directories = used->accepted_directories;
    start.n_accepted_directories = used->n_accepted_directories;
    start.chosen_saves = used->chosen_saves;
    if (used->has_last_started_us) {
        SET(&start, last_started_us, used->last_started_us);
        SET(&start, first_started_us, job->state.first_started_us);
    }
    if (used->failed_starts)
        SET(&start, failed_starts, used->failed_starts);
    Wafer__CadenceTerms cadence = cadence_terms(core, job);
    start.cadence = &cadence;
    owned(free) Wafer__BatchWindow **skip = divergence_windows(&job->state, &start.n_skip);
    start.skip = skip;
    start.resume = attempt_resumes_from(core, job);
    if (start.resume && start.resume->job != job->state.id && job->state.weights_only)
        SET(&start, weights_only, true);
    if (job->spec->message->program) {
        SET(&start, pieces, true); /* for the previous release */
        start.has_may_free_systems = start.may_free_systems = storing_is_allowed(core, job);
        start.confinement = (Wafer__Confinement *)job_confinement(core, job);
        if (job_needs_private_files(core, job))
            SET(&start, classified, true);
        start.has_approved = start.approved = job_approvers_needed(core, job) > 0;
        start.has_quota_left_bytes = storage_left(core, job, &start.quota_left_bytes);
        SET(&start, rolled_back,
            given_up_after(&job->state, start.weights_only ? NULL : start.resume));
        start.initial = (Wafer__CheckpointState *)init_from_for_restart(core, job);
        in_place_describe_start(job, &in_place, &start);
    }
    if ((start.resume || start.in_place) && fallback_loss_tolerance(core, job))
        SET(&start, loss_tolerance_micro, fallback_loss_tolerance(core, job));
    capacity_describe_start(core, job, &start);
    start.replica = replica_launch(core, job);
    gang_send_start(core, job, &start, only);
    wafer__replica_launch__free_unpacked(start.replica, NULL);
}

void attempt_started(struct core *core, struct job *job, int64_t told_us)
{
    if (!job_has_systems(job) || job->state.has_started_us)
        return;
    Wafer__JobState next = job->state;
    /* A job that was submitted to Slurm while pending may have started long before its grant. */
    const Wafer__AdvanceState *advance = next.attempt ? NULL : advance_current(job);
    int64_t started_us = host_told_us(core, told_us, advance ? advance->since_us : next.granted_us);
    if (advance && started_us < next.granted_us)
        next.granted_us = started_us;
    owned(free) char *text = text_format("attempt %u", job->state.attempt + 1);

    /* A job that was told to stop before its start was reported has run all the same. */
    if (next.state == WAFER__JOB__STATE__STARTING)
        next.state = WAFER__JOB__STATE__RUNNING;
    next.attempt++;
    UNSET(&next, launch_refusals);
    SET(&next, started_us, started_us);
    if (!next.has_first_started_us)
        SET(&next, first_started_us, started_us);
    Wafer__UsedState used = *job_used(&next);
    uint32_t earlier_ranks = used.ranks;
    if (attempt_ranks(job))
        SET(&used, ranks, attempt_ranks(job));
    if (!used.had_script_time && job_script_time_us(core, job)) {
        SET(&used, had_script_time, true);
        SET(&used, renewed_run_us, next.run_us);
    }
    next.used = &used;
    attempt_record_job(core, WAFER__RECORD_KIND__JOB_STARTED, &next, text, NULL);
    move_compare_ranks(core, job, earlier_ranks);
}

void attempt_suspended(struct core *core, struct job *job, bool suspended, const char *detail)
{
    Wafer__JobState next = job->state;

    if (suspended && job->state.state == WAFER__JOB__STATE__RUNNING)
        next.state = WAFER__JOB__STATE__SUSPENDED;
    else if (!suspended && job->state.state == WAFER__JOB__STATE__SUSPENDED)
        next.state = WAFER__JOB__STATE__RUNNING;
    else
        return;
    next.detail = suspended ? (char *)detail : NULL;
    attempt_record_job(
        core, suspended ? WAFER__RECORD_KIND__JOB_SUSPENDED : WAFER__RECORD_KIND__JOB_CONTINUED,
        &next, detail, NULL);
}

int64_t job_allowed_grace_us(const struct job *job, int64_t grace_us)
{
    int64_t most_us = job->account ? job_quotas(job)->grace_max_us : NO_LIMIT;

    return most_us < grace_us ? most_us : grace_us;
}

int64_t job_grace_us(const struct job *job)
{
    int64_t save_us = checkpoint_usual_us(job);

    if (job->spec->terms.grace_us >= 0)
        return batch_kill_delay_us(job->spec->message,
                                   job_allowed_grace_us(job, job->spec->terms.grace_us));
    /* One may be under way, and the one of the stop comes after it. */
    return job_allowed_grace_us(job, later_us(10 * MINUTE_US, later_us(save_us, save_us)));
}

int attempt_final_state(const struct core *core, const struct job *job, Wafer__Cause cause)
{
    switch (cause) {
    case WAFER__CAUSE__FINISHED:
    case WAFER__CAUSE__STOP_METRIC:
    case WAFER__CAUSE__STOP_STALLED:
    case WAFER__CAUSE__STOP_COST: return WAFER__JOB__STATE__SUCCEEDED;
    case WAFER__CAUSE__CANCELLED: return WAFER__JOB__STATE__CANCELLED;
    case WAFER__CAUSE__DEADLINE:
    case WAFER__CAUSE__TIME_LIMIT: return WAFER__JOB__STATE__TIMEOUT;
    case WAFER__CAUSE__NOTHING_TO_DO:
    case WAFER__CAUSE__CHECKPOINT_UNWRITABLE: return WAFER__JOB__STATE__FAILED;
    case WAFER__CAUSE__PREEMPTED:
    case WAFER__CAUSE__BUDGET:
    case WAFER__CAUSE__SYSTEM_SLOW:
    case WAFER__CAUSE__REQUEUED: return -1;
    default: /* an agent's word: a newer one may know causes that we do not */
        if ((unsigned)cause < 64 && job->spec->terms.retry_never >> cause & 1)
            return WAFER__JOB__STATE__FAILED;
        return recovery_rule(&core->recovery, cause)->action == RECOVERY_FAIL
                   ? WAFER__JOB__STATE__FAILED
                   : -1;
    }
}

bool attempt_stops_to_wait(const struct core *core, const struct job *job)
{
    return job->state.state == WAFER__JOB__STATE__STOPPING &&
           attempt_final_state(core, job, job->state.cause) < 0;
}

void attempt_send_stop(struct core *core, struct job *job, const struct host *only)
{
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    Wafer__StopJob stop = WAFER__STOP_JOB__INIT;
    Wafer__Fence fence = { .base = PROTOBUF_C_MESSAGE_INIT(&wafer__fence__descriptor),
                           .term = core->term,
                           .epoch = job->state.epoch };

    stop.job = job->state.id;
    stop.fence = &fence;
    stop.now = job_stop(job)->now;
    stop.save = !stop.now &&
                (job->spec->terms.save_on_stop || job->state.cause == WAFER__CAUSE__SYSTEM_HUNG);
    if (job_stop(job)->power_off)
        SET(&stop, power_off, true);
    if (job_stop(job)->renews_limit && !job_stop(job)->interrupts)
        SET(&stop, requeues_script, true);
    if (job->state.cause == WAFER__CAUSE__TIME_LIMIT && job_script_time_us(core, job))
        SET(&stop, before_warning, true);
    if (stop.save && job->spec->message->program)
        SET(&stop, grace_us, (job_stop(job)->deadline_us - core->now_us) / core_speed(core));
    stop.cause = job->state.cause;
    message.stop = &stop;
    gang_send(core, job, &message, only);
}

void attempt_stop(struct core *core, struct job *job, Wafer__Cause cause, bool now,
                  int64_t grace_us, const char *text, const uid_t *uid)
{
    Wafer__JobState next = job->state;
    Wafer__StopState stop = *job_stop(job);
    uint64_t id = job->state.id;

    assert(job_has_systems(job));
    next.state = WAFER__JOB__STATE__STOPPING;
    next.stop = &stop;
    /* The first that ends the job decides, whatever stops it too; but for a person's cancel. */
    if (job->state.state != WAFER__JOB__STATE__STOPPING ||
        attempt_final_state(core, job, job->state.cause) < 0 ||
        (cause == WAFER__CAUSE__CANCELLED && job->state.cause != cause)) {
        SET(&next, cause, cause);
        next.detail = (char *)text;
    }
    if (now)
        SET(&stop, now, true);
    /* A grace may come from a client: what no clock reaches is as good as for ever. */
    int64_t deadline_us = core->now_us;
    if (!now && grace_us > 0)
        deadline_us = later_us(deadline_us, grace_us);
    if (!job->state.stop || deadline_us < stop.deadline_us)
        stop.deadline_us = deadline_us;
    attempt_record_job(core, WAFER__RECORD_KIND__JOB_STOPPING, &next, text, uid);
    attempt_send_stop(core, core_job(core, id), NULL);
}

void attempt_requeue_script(struct core *core, struct job *job, bool terminates, const char *text,
                            const uid_t *uid)
{
    Wafer__JobState next = job->state;
    Wafer__StopState stop = *job_stop(job);
    uint64_t id = next.id;
    bool is_quick = terminates && batch_stops_as_in_slurm(job->spec->message);

    /* A script that is requeued during a stop may still be saving. */
    if (!next.stop)
        stop.deadline_us =
            later_us(core->now_us, is_quick ? BATCH_KILL_WAIT_US : job_grace_us(job));
    stop.has_interrupts = stop.interrupts = !terminates;
    SET(&stop, renews_limit, true);
    next.state = WAFER__JOB__STATE__STOPPING;
    next.stop = &stop;
    SET(&next, cause, WAFER__CAUSE__REQUEUED);
    next.detail = (char *)text;
    attempt_record_job(core, WAFER__RECORD_KIND__JOB_STOPPING, &next, text, uid);
    attempt_send_stop(core, core_job(core, id), NULL);
}

void attempt_power_off(struct core *core, struct job *job)
{
    Wafer__JobState next = job->state;
    Wafer__StopState stop = *job_stop(job);
    uint64_t id = next.id;

    SET(&stop, power_off, true);
    next.stop = &stop;
    attempt_record_job(core, WAFER__RECORD_KIND__JOB_STOPPING, &next,
                       "the attempt did not stop; powering off its systems", NULL);
    attempt_send_stop(core, core_job(core, id), NULL);
}

void attempt_preempt(struct core *core, struct job *job, uint64_t by, const char *text)
{
    Wafer__JobState next = job->state;
    Wafer__StopState stop = WAFER__STOP_STATE__INIT;
    uint64_t id = next.id;

    next.state = WAFER__JOB__STATE__STOPPING;
    next.stop = &stop;
    SET(&next, cause, WAFER__CAUSE__PREEMPTED);
    /* Unlike the event, the detail is the same for every reader. */
    owned(free) char *hidden = mentions_hide(text, NULL, NULL);
    next.detail = core_job(core, by)->state.uid == next.uid ? (char *)text : hidden;
    SET(&next, preempted_for, by);
    stop.deadline_us = later_us(core->now_us, job_grace_us(job));
    attempt_record_job(core, WAFER__RECORD_KIND__JOB_STOPPING, &next, text, NULL);
    attempt_send_stop(core, core_job(core, id), NULL);
}
