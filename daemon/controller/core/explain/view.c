/* What people see of jobs, checkpoints and systems. Whoever asks owns what comes back. */
#include <stdlib.h>
#include <string.h>

#include "base/decimal.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "core/attempt/inputs.h"
#include "core/cluster/capacity.h"
#include "core/cluster/fencing.h"
#include "core/cluster/hosts.h"
#include "core/explain/forecast.h"
#include "core/explain/view.h"
#include "core/governance/approvals.h"
#include "core/governance/clearance.h"
#include "core/governance/lineage.h"
#include "core/attempt/attempts.h"
#include "core/checkpoint/checkpoints.h"
#include "core/job/dependencies.h"
#include "core/attempt/gang.h"
#include "core/job/holds.h"
#include "core/checkpoint/in_place.h"
#include "core/checkpoint/origins.h"
#include "core/attempt/start_failures.h"
#include "core/attempt/restarts.h"
#include "core/attempt/storing.h"
#include "core/slurm/advance.h"
#include "core/placement/capable.h"
#include "core/placement/schedule.h"
#include "core/fallback/chain.h"
#include "core/fallback/waiters.h"
#include "core/state/state.h"
#include "core/usage/job_class.h"
#include "core/usage/resource_use.h"
#include "model/attempt_files.h"
#include "model/given_up.h"
#include "model/image/image.h"
#include "model/message.h"
#include "model/job/program.h"
#include "model/trainer/framework.h"

/* Whoever may not know of a job hears that there is one, and not which. Watchers, who are not known
 * here, hear of their own alone. */
static bool may_name(const struct core *core, const struct job *job, uint64_t blocker)
{
    struct object object;

    if (!core_object(core, blocker, &object))
        return false;
    return core->asking ? rights_permit(core->asking, WAFER__ROLE__ACTION__show, &object)
                        : object.owner == job->state.uid;
}

static Wafer__Job__WaitReason *reason_new(const struct core *core, const struct job *job,
                                          bool brief)
{
    Wafer__Job__WaitReason *reason = NEW(Wafer__Job__WaitReason);
    struct wait wait = { .since_us = job_waiting_since_us(job), .is_brief = brief };

    wafer__job__wait_reason__init(reason);
    if (job->state.state == WAFER__JOB__STATE__PENDING)
        schedule_explain(core, job, &wait);
    else
        hold_explain(core, job, &wait);
    reason->code = wait.reason;
    reason->detail = wait.detail;
    if (wait.needs)
        SET(reason, needs, wait.needs);
    if (wait.is_after_failure)
        SET(reason, after_failure, true);
    if (brief)
        return reason;
    if (wait.reason == WAFER__JOB__REASON__LaunchFailed || wait.reason == WAFER__JOB__REASON__HeldUser)
        reason->path = text_copy(start_failure_path(job));
    reason->since = view_time(wait.since_us);
    if (wait.blocker_job && may_name(core, job, wait.blocker_job)) {
        reason->blockers = NEW(Wafer__Job__Blocker *);
        reason->n_blockers = 1;
        reason->blockers[0] = NEW(Wafer__Job__Blocker);
        wafer__job__blocker__init(reason->blockers[0]);
        reason->blockers[0]->kind = text_copy("job");
        SET(reason->blockers[0], id, wait.blocker_job);
    }
    return reason;
}

static Wafer__Job__Systems *systems_new(const struct core *core, const struct job *job, bool brief)
{
    Wafer__Job__Systems *systems = NEW(Wafer__Job__Systems);

    wafer__job__systems__init(systems);
    SET(systems, requested, job_systems_wanted(job));
    if (!brief)
        SET(systems, min, job_sized(job)->terms.systems_min);
    systems->n_allocated = job->state.n_systems;
    if (job->state.n_systems)
        systems->allocated = memory_new(job->state.n_systems * sizeof(char *));
    for (size_t i = 0; i < job->state.n_systems; i++)
        systems->allocated[i] = text_copy(core_system(core, job->state.systems[i])->state.name);
    if (job_is_storing(job))
        SET(systems, freed, true);
    return systems;
}

uint64_t job_step(const struct job *job)
{
    const Wafer__SaveState *save = job->state.last_save;
    const Wafer__ProgressState *recorded = job_used(&job->state)->progress;
    uint64_t step = job_progress(job)->step; /* 0 after a restart, until its agent is heard */

    if (!job_has_systems(job))
        return job->state.outcome ? job->state.outcome->step : job->state.committed_step;
    if (step < job->state.resume_step)
        step = job->state.resume_step;
    if (recorded && step < recorded->step)
        step = recorded->step;
    if (!save)
        return step;
    /* The number of a program's checkpoint also rises with each backup of its outputs. */
    uint64_t saved_step = job->spec->message->program ? job->state.committed_step : save->step;
    return saved_step > step ? saved_step : step;
}

/* ProgramExit.guessed does not consider the steps that an adapter reports. */
static bool has_guessed_steps(const struct job *job)
{
    const Wafer__ProgramExit *exit = job->state.outcome ? job->state.outcome->exit : NULL;

    if (job_has_systems(job))
        return job_progress(job)->guesses_steps;
    return exit && exit->stepped && exit->guessed && !framework_adapter(job->spec->message->program);
}

static Wafer__Job__Progress *progress_new(const struct job *job, bool brief)
{
    const struct job_terms *terms = &job->spec->terms;
    const struct progress *live = job_progress(job);
    Wafer__Job__Progress *progress = NEW(Wafer__Job__Progress);
    bool runs = job_has_systems(job);

    wafer__job__progress__init(progress);
    SET(progress, step, job_step(job));
    if (terms->max_steps || live->total_steps)
        SET(progress, max_steps, terms->max_steps ? terms->max_steps : live->total_steps);
    if (live->has_loss)
        progress->loss = view_metric(live->loss_micro, live->exact_loss);
    if (brief)
        return progress;
    if (job->spec->message->program && has_guessed_steps(job))
        SET(progress, guessed, true);
    if (terms->batch)
        SET(progress, samples, progress->step * terms->batch);
    if (runs && live->has_rate) {
        progress->samples_per_s = view_decimal(live->samples_per_s_micro);
        if (!job->spec->message->program) /* a program's sequence length is unknown */
            SET(progress, tokens_per_s,
                (uint64_t)((__int128)live->samples_per_s_micro * terms->seq / 1000000));
    }
    if (runs && live->has_eta)
        SET(progress, eta_s, live->eta_us / SECOND_US);
    return progress;
}

static Wafer__Job__Saves *saves_new(const struct job *job)
{
    const struct progress *live = job_progress(job);
    const Wafer__CadenceReport *said = &live->cadence;
    const Wafer__CheckpointSpec *spec = job->spec->message->checkpoint;

    if (!job_has_systems(job) || !live->has_cadence)
        return NULL;
    Wafer__Job__Saves *saves = NEW(Wafer__Job__Saves);
    wafer__job__saves__init(saves);
    SET(saves, auto_, !spec || !spec->every || (spec->every->has_auto_ && spec->every->auto_));
    if (said->has_every_us)
        SET(saves, every_s, said->every_us / SECOND_US);
    if (said->has_stall_us)
        saves->stall_s = view_decimal(said->stall_us);
    if (said->has_lag_us)
        saves->lag_s = view_decimal(said->lag_us);
    if (said->has_restart_us)
        SET(saves, restart_s, said->restart_us / SECOND_US);
    if (said->has_between_failures_us)
        SET(saves, between_failures_s, said->between_failures_us / SECOND_US);
    if (said->has_useful_micro)
        saves->useful = view_decimal(said->useful_micro);
    return saves;
}

/* The newest that a resume could start from; else the newest that it could once it is verified. */
static const Wafer__CheckpointState *last_good(const struct job *job)
{
    const Wafer__CheckpointState *good = checkpoint_to_resume(job);

    if (good)
        return good;
    list_foreach (&job->checkpoints, link) {
        const struct checkpoint *checkpoint = CONTAINER_OF(link, struct checkpoint, link);
        if (checkpoint->state.state == WAFER__CHECKPOINT__STATE__COMMITTED &&
            !given_up(&job->state, &checkpoint->state))
            good = &checkpoint->state;
    }
    return good || job->state.weights_only ? good : origin_to_resume(&job->state);
}

/* Whether the job is as good as it was to be, once its last evaluation says so. */
static void result_target(const struct job *job, Wafer__Job__Result *result)
{
    const Wafer__QualitySpec *quality = job->spec->message->quality;
    const Wafer__OutcomeState *outcome = job->state.outcome;

    if (!quality || !quality->target)
        return;
    result->target = view_decimal(quality->target->micro);
    /* What a run reports before its first evaluation is its training loss: another metric. */
    if (!job_state_is_terminal(job->state.state) || !outcome || !outcome->has_metric_micro)
        return;
    if (job->spec->message->program
            ? !outcome->exit || !outcome->exit->evaluated
            : !quality->every || outcome->step < quality->every->steps->value)
        return;
    bool above =
        quality->has_direction && quality->direction == WAFER__QUALITY_SPEC__DIRECTION__above;
    double target = (double)quality->target->micro / 1e6;
    double metric = outcome->exit && outcome->exit->has_metric
                        ? outcome->exit->metric
                        : (double)outcome->metric_micro / 1e6;
    SET(result, target_met, above ? metric >= target : metric <= target);
}

static Wafer__Job__Result *result_new(const struct job *job)
{
    Wafer__Job__Result *result = NEW(Wafer__Job__Result);
    const Wafer__OutcomeState *outcome = job->state.outcome;

    wafer__job__result__init(result);
    result_target(job, result);
    if (!job_state_is_terminal(job->state.state) || !outcome)
        return result;
    /* Before the first step the state is that of any job with such a model: no result. */
    if (outcome->has_digest && outcome->digest.len == DIGEST_BYTES && outcome->step > 0) {
        struct digest digest;
        memcpy(digest.bytes, outcome->digest.data, DIGEST_BYTES);
        result->state_digest = memory_new(DIGEST_HEX_SIZE);
        digest_hex(&digest, result->state_digest);
    }
    SET(result, final_step, outcome->step);
    if (outcome->exit && outcome->exit->has_stepped && !outcome->exit->stepped)
        SET(result, no_steps, true);
    if (outcome->has_metric_micro)
        result->metric =
            view_metric(outcome->metric_micro, outcome->exit ? outcome->exit->metric : 0);
    return result;
}

static Wafer__Job__Cost *cost_new(const struct core *core, const struct job *job)
{
    Wafer__Job__Cost *cost = NEW(Wafer__Job__Cost);
    const Wafer__UsedState *used = job_used(&job->state);
    int64_t micro = used->cost_micro, system_us = used->system_us;

    wafer__job__cost__init(cost);
    if (job->state.has_granted_us && job->state.n_systems) {
        micro += attempt_cost(core, job, core->now_us);
        system_us += job_system_us(job, job_held_until_us(job, core->now_us) - job->state.granted_us);
    }
    SET(cost, system_s, system_us / SECOND_US);
    cost->amount = hundredths_text(micro);
    cost->currency = text_copy(core->pools[0].currency); /* all pools have one */
    if (job->spec->message->cost)
        cost->center = text_copy(job->spec->message->cost->center);
    SET(cost, estimated, job->state.n_systems > 0 || used->estimated);
    return cost;
}

static void view_spec(Wafer__Job *view, const Wafer__JobSpec *spec)
{
    view->title = text_copy(spec->title);
    view->project = text_copy(spec->project);
    view->owner = text_copy(spec->owner);
    if (spec->has_run_class)
        SET(view, run_class, spec->run_class);
    view->n_labels = spec->n_labels;
    if (spec->n_labels)
        view->labels = memory_new(spec->n_labels * sizeof(*view->labels));
    for (size_t i = 0; i < spec->n_labels; i++) {
        view->labels[i] = NEW(Wafer__KeyValue);
        wafer__key_value__init(view->labels[i]);
        view->labels[i]->key = text_copy(spec->labels[i]->key);
        view->labels[i]->value = text_copy(spec->labels[i]->value);
    }
}

static void view_times(const struct core *core, const struct job *job, Wafer__Job *view, bool brief)
{
    const Wafer__JobState *state = &job->state;
    int64_t run_us = state->run_us;
    int64_t attempt_us = 0;

    if (job->spec->terms.limit_us)
        SET(view, limit_s, job->spec->terms.limit_us / SECOND_US);
    if (state->has_started_us)
        attempt_us = job_held_until_us(job, core->now_us) - state->started_us;
    /* The job has not run for the time that it forfeited in a reservation. */
    int64_t past_us = min_i64(job_limit_used_us(job), state->run_us);
    SET(view, elapsed_s, (past_us + attempt_us) / SECOND_US);
    if (brief)
        return;
    view->submitted_at = view_time(state->submitted_us);
    if (state->has_first_started_us)
        view->started_at = view_time(state->first_started_us);
    if (state->has_ended_us)
        view->ended_at = view_time(state->ended_us);
    SET(view, total_run_s, (run_us + attempt_us) / SECOND_US);
}

/* When it may start, and until when it may take. */
static void view_conditions(const struct job *job, Wafer__Job *view)
{
    const struct job_terms *terms = &job->spec->terms;

    if (job_begin_us(job) != INT64_MIN)
        view->begin_at = view_time(job_begin_us(job));
    if (terms->deadline_us != INT64_MAX)
        view->deadline_at = view_time(terms->deadline_us);
    view->n_after = job->state.n_after;
    if (view->n_after)
        view->after = memory_new(view->n_after * sizeof(*view->after));
    for (size_t i = 0; i < view->n_after; i++) {
        const Wafer__DependencyState *state = job->state.after[i];
        view->after[i] = NEW(Wafer__Job__After);
        wafer__job__after__init(view->after[i]);
        view->after[i]->kind = state->kind;
        view->after[i]->job = state->job;
        view->after[i]->status = state->status;
        SET(view->after[i], array, state->array);
    }
}

static void view_rollbacks(const Wafer__DivergenceState *state, Wafer__Job *view)
{
    if (!state || !state->n_rollbacks)
        return;
    view->rollbacks = memory_new(state->n_rollbacks * sizeof(*view->rollbacks));
    for (size_t i = 0; i < state->n_rollbacks; i++) {
        const Wafer__RollbackState *from = state->rollbacks[i];
        Wafer__Job__Rollback *to = view->rollbacks[view->n_rollbacks++] = NEW(Wafer__Job__Rollback);
        wafer__job__rollback__init(to);
        to->at = view_time(from->at_us);
        SET(to, cause, from->cause);
        SET(to, from_step, from->from_step);
        SET(to, onset_step, from->onset_step);
        if (from->has_to_step)
            SET(to, to_step, from->to_step);
        if (from->has_uid)
            SET(to, uid, from->uid);
        if (from->skip) {
            SET(to, first_batch, from->skip->first);
            SET(to, last_batch, from->skip->first + from->skip->count - 1);
        }
    }
}

/* An attempt starts with its supervisor, but a user waits for the program. */
static Wafer__Job__State shown_state(const struct job *job)
{
    if (job->state.state != WAFER__JOB__STATE__RUNNING || !image_is_named(job->spec->message))
        return job->state.state;
    bool has_reported = job_progress(job)->phase != WAFER__JOB__PHASE__QUEUE;
    return job_progress(job)->pulls_image || !has_reported ? WAFER__JOB__STATE__STARTING : job->state.state;
}

/* Most jobs of a long list wait, and have no checkpoint yet. */
static Wafer__Job *row_new(const struct core *core, const struct job *job, bool brief)
{
    const Wafer__JobState *state = &job->state;
    Wafer__Job *view = NEW(Wafer__Job);

    wafer__job__init(view);
    view->id = state->id;
    if (state->has_array_id) {
        SET(view, array_id, state->array_id);
        SET(view, array_index, state->array_index);
    }
    view->name = text_copy(job->spec->message->name);
    SET(view, uid, state->uid);
    view->output_dir = job_output_dir(job->spec->message, state);
    if (state->used)
        result_set_in_view(view, result_of_job(state));
    if (job_used(state)->all_warnings)
        SET(view, warning_count, job_used(state)->all_warnings);
    view->queue = text_copy(job_queue(job));
    const struct pool *second = waiters_second_pool(core, job);
    view->second_queue = second ? text_copy(second->name) : NULL;
    SET(view, state, shown_state(job));
    if (job_has_systems(job))
        SET(view, phase, job_progress(job)->phase);
    if (state->state == WAFER__JOB__STATE__PENDING || state->state == WAFER__JOB__STATE__HELD)
        view->reason = reason_new(core, job, brief);
    if (state->has_cause)
        SET(view, cause, state->cause);
    if (job_has_systems(job) && !gang_leader(core, job)->refusal)
        view->detail = fencing_text(core, job);
    if (!view->detail && job_has_systems(job))
        view->detail = host_silence_text(core, gang_leader(core, job));
    if (job_last_backup(core, job))
        SET(view, last_backup, job_last_backup(core, job));
    if (!view->detail && job_is_storing(job))
        view->detail = text_format("the program has finished and its systems are free; %s",
                                   state->detail ? state->detail : "its files are being backed up");
    if (!view->detail)
        view->detail = text_copy(state->detail);
    if (!view->detail && job_has_systems(job))
        view->detail = host_backend_text(gang_leader(core, job));
    advance_describe(core, job, view);
    view->systems = systems_new(core, job, brief);
    view_times(core, job, view, brief);
    view->progress = progress_new(job, brief);
    view_add_metrics(job, view);
    if (!brief || !list_is_empty(&job->checkpoints) || state->origin)
        view->checkpoint = view_last_checkpoint(last_good(job));
    if (in_place_to_resume(job))
        view_add_in_place(view, state, in_place_to_resume(job));
    list_foreach (&job->checkpoints, link)
        view_add_stored(view, &CONTAINER_OF(link, struct checkpoint, link)->state);
    return view;
}

Wafer__Job *view_row(const struct core *core, const struct job *job)
{
    return row_new(core, job, true);
}

uint64_t view_awaited_fetch(const Wafer__JobState *state)
{
    const Wafer__ProgramExit *exit = state->outcome ? state->outcome->exit : NULL;
    bool doubts_other = exit && exit->doubts_directory_of != state->id && !exit->substitute &&
                        state->has_hold && state->hold == WAFER__HOLD__FOR_DECISION;

    return chain_awaited_dependency(state) ?: doubts_other ? exit->doubts_directory_of : 0;
}

Wafer__Job *view_job(const struct core *core, const struct job *job)
{
    const Wafer__JobState *state = &job->state;
    const struct pool *pool = job_pool(core, job);
    Wafer__Job *view = row_new(core, job, false);

    view_spec(view, job->spec->message);
    view_conditions(job, view);
    view_add_command(job, view);
    capacity_view_job(core, job, view);
    if (state->has_array_id) {
        SET(view, array_size, job->spec->terms.array_size);
        SET(view, array_first, job->spec->terms.array_first);
    }
    SET(view, attempt, state->attempt);
    lineage_view(core, job_lineage(job), view);
    approvals_view(core, job, view);
    SET(view, priority, job_priority(job));
    view->qos = text_copy(job_class(core, job).qos);
    view->exit = NEW(Wafer__Job__Exit);
    wafer__job__exit__init(view->exit);
    if (state->outcome && state->outcome->has_first_failure)
        SET(view->exit, first_failure, state->outcome->first_failure);
    if (state->outcome && state->outcome->has_signal)
        SET(view->exit, signal, state->outcome->signal);
    const Wafer__ProgramExit *exit = state->outcome ? state->outcome->exit : NULL;
    if (exit && !state->n_systems)
        view->output_host = text_copy(exit->output_host);
    if (view_awaited_fetch(state))
        SET(view, awaits_fetch_of, view_awaited_fetch(state));
    if (exit && exit->has_code)
        SET(view->exit, code, exit->code);
    if (exit && exit->has_out_of_memory)
        SET(view->exit, out_of_memory, exit->out_of_memory);
    view->result = result_new(job);
    view->pool = text_copy(pool ? pool->name : NULL);
    view->platform = text_copy(pool ? pool->platform : NULL);
    view->cost = cost_new(core, job);
    view->saves = saves_new(job);
    view->code_edits = text_copy(job_code_edits(job));
    view->code_copies = text_copy(job_code_copies(job));
    view->after_crash = restart_view_forecast(job, view->output_dir);
    view->use = resource_use_of_job(job);
    view_rollbacks(state->divergence, view);
    SET(view, lineage, state->lineage);
    if (state->has_resumed_from)
        SET(view, resumed_from, state->resumed_from);
    if (!job_used(state)->estimated)
        SET(view, steps_lost, state->steps_lost);
    SET(view, version, state->version);
    return view;
}

Wafer__System *view_system(const struct core *core, const struct system *system)
{
    const Wafer__SystemState *state = &system->state;
    Wafer__System *view = NEW(Wafer__System);

    wafer__system__init(view);
    view->name = text_copy(state->name);
    view->pool = text_copy(state->pool);
    view->platform = text_copy(state->platform);
    view->host = text_copy(state->host);
    SET(view, state, state->state);
    SET(view, drained, state->has_drained && state->drained);
    view->reason = text_copy(state->reason);
    view->since = view_time(state->since_us);
    view->drain_reason = text_copy(state->drain_reason);
    if (state->has_drained_us)
        view->drained_at = view_time(state->drained_us);
    view->group = view_group(system->group);
    bool is_up = state->state == WAFER__SYSTEM__STATE__UP;
    if (is_up ? !host_answers(system->agent) : system->agent->refusal != NULL) {
        free(view->reason);
        view->reason = host_absence_text(core, system->agent);
    }
    if (is_up && !host_answers(system->agent))
        view->silent_since = view_time(host_contact_us(core, system->agent));
    if (system->job && system->agent->submitted_job == system->job->state.id)
        SET(view, is_submitted, true);
    if (system->job && system->agent->awaits_login)
        SET(view, awaits_login, true);
    if (state->slow_permille)
        SET(view, slow, state->slow_permille / 1000.0);
    SET(view, quarantined, state->has_quarantined && state->quarantined);
    if (state->quarantined) {
        view->quarantined_until = view_time(state->quarantined_until_us);
        view->quarantine_reason = text_copy(state->quarantine_reason);
    }
    SET(view, unchecked, state->has_unchecked_us);
    SET(view, spare, system->is_spare);
    view->hostname = text_copy(system_hostname(system));
    view->node = text_copy(system_node_name(core, system));
    view->fabric = text_copy(state->fabric);
    capable_describe(system->agent, view);
    if (system_shown_job(system))
        SET(view, job, system_shown_job(system)->state.id);
    if (system->pool && system->pool->is_cpu)
        SET(view, is_cpu, true);
    if (system->sharer_count) {
        SET(view, sharing_jobs, (uint32_t)system->sharer_count);
        view->shared_fraction = view_decimal(sharing_used_micro(system));
    }
    if (system->agent->link && system->agent->speed > 0)
        SET(view, speed, system->agent->speed);
    return view;
}

void view_add_start(const struct core *core, const struct job *job, Wafer__Job *view)
{
    Wafer__Job__WaitReason *reason = view->reason;

    if (!reason)
        return;
    int64_t start_us = forecast_start(core, job);
    bool outlasts_binding = start_us < INT64_MAX && start_us >= core->governance.bindings.until_us;
    if (outlasts_binding && membership_is_lost(core, job, start_us, &(bool){ false })) {
        reason->est_basis = text_copy("its owner's right to submit ends before its planned start");
        return;
    }
    if (start_us < INT64_MAX)
        reason->est_start = view_time(start_us);
    reason->est_basis = text_copy(forecast_basis(core, job, reason->code, start_us));
}
