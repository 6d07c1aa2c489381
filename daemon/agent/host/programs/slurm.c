/* The one attempt of an agent inside a Slurm job. This file collects the facts for
 * engine/slurm_run.h, and carries out its decisions. inbox.c has the order files, and
 * outbox.c the records. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "base/duration.h"
#include "base/later.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "batch/retry_terms.h"
#include "batch/stop_margin.h"
#include "engine/verdict.h"
#include "host/programs/slurm_job.h"
#include "host/programs/state.h"
#include "io/files.h"
#include "log/log.h"
#include "model/attempt_files.h"
#include "model/message.h"
#include "spool/attempt.h"
#include "spool/furthest_save.h"

enum { PROXY_S = 3 }; /* a native script gets Slurm's signal up to this long before its agent */

static struct hosted *only_attempt(const struct programs *programs)
{
    size_t cursor = 0;

    return programs->config->is_temporary ? map_next(&programs->newest, &cursor) : NULL;
}

/* ---- stopping ---- */

static int64_t stop_time_us(const struct programs *programs)
{
    return programs->run.facts.stop_if_saving_us ?: programs->run.facts.stop_us;
}

static int64_t grace_before_limit_us(const struct hosted *attempt)
{
    const struct programs *programs = attempt->programs;
    const ProtobufCBinaryData *packed = &attempt->launch->start->spec;
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, packed->len, packed->data);
    int64_t grace_us = spec ? attempt_grace_us(&(struct attempt){ .spec = spec }) : 0;

    wafer__job_spec__free_unpacked(spec, NULL);
    return margin_for_save_us(grace_us, stop_time_us(programs) - programs->created_us);
}

enum stop { STOP_ON_SIGNAL, STOP_FOR_LIMIT, STOP_AT_ONCE };

/* After Slurm's signal, the time that is left is unknown. */
static void stop_program(struct hosted *attempt, enum stop kind)
{
    Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;
    Wafer__StopJob stop = WAFER__STOP_JOB__INIT;

    stop.job = attempt->launch->start->job;
    stop.fence = attempt->launch->start->fence;
    stop.save = kind != STOP_AT_ONCE;
    SET(&stop, power_off, !stop.save);
    if (kind == STOP_FOR_LIMIT && !attempt->programs->run.is_signalled)
        SET(&stop, grace_us, grace_before_limit_us(attempt));
    stop.cause = WAFER__CAUSE__PREEMPTED;
    order.stop = &stop;
    if (attempt->slurm.limit_end.stage == LIMIT_REACHED)
        SET(&order, is_at_time_limit, true);
    hosted_send(attempt, &order, NULL);
}

bool programs_on_slurm_signal(struct programs *programs)
{
    struct hosted *attempt = only_attempt(programs);

    if (!attempt)
        return false;
    slurm_run_note_signal(&programs->run);
    bool interrupts_script = attempt->launch->native_dir && programs->run.first == FIRST_SIGNAL;
    if (interrupts_script) { /* Slurm has signalled the script itself, so this does not delay it */
        attempt->slurm.stopped_s = attempt->slurm.stopped_s ?: time(NULL) - PROXY_S;
        limit_ask(attempt);
    }
    stop_program(attempt, STOP_ON_SIGNAL);
    /* Slurm may kill the script and this agent before the script exits. */
    if (interrupts_script && attempt->slurm.limit_end.stage == LIMIT_REACHED)
        submitted_review(attempt, limit_first_signal_s(attempt));
    return true;
}

/* A beat has no time until the controller has seen the Slurm job run. An order's estimate stays. */
void slurm_on_message(struct programs *programs, const Wafer__ToAgent *message)
{
    const Wafer__Beat *beat = message->beat;
    struct run_facts *facts = &programs->run.facts;
    struct hosted *attempt = only_attempt(programs);

    if (beat && (beat->has_stop_in_us || !programs->inbox.order))
        facts->stop_us = beat->has_stop_in_us ? later_us(boottime_us(), beat->stop_in_us) : 0;
    if (beat && (beat->has_stop_in_us || beat->has_stop_if_saving_in_us || !programs->inbox.order))
        facts->stop_if_saving_us = beat->has_stop_if_saving_in_us
                                       ? later_us(boottime_us(), beat->stop_if_saving_in_us)
                                       : 0;
    if (message->stop && !attempt)
        inbox_discard(programs);
    if (message->stop && attempt && message->stop->at_slurm_limit)
        slurm_run_note_action(&programs->run, RUN_STOP_FOR_LIMIT, true, boottime_us());
    if (message->stop && attempt) {
        attempt->slurm.stop = message->stop->cause;
        attempt->slurm.stopped_s = attempt->slurm.stopped_s ?: time(NULL);
        attempt->slurm.has_core_stop |= !message->stop->at_slurm_limit;
    }
    if (message->ended_ack)
        inbox_remove_next(programs);
}

/* A script that uses the real Slurm may end before its agent gets a signal. For example, a
 * preemption first signals only the job's steps, and a script may exit after `scontrol requeue`. */
static void ask_for_cause(struct hosted *attempt, const Wafer__RunStatus *status)
{
    struct slurm_attempt *slurm = &attempt->slurm;
    bool has_exited = status->end || status->provisional || attempt->has_exited;

    if (!has_exited || slurm->has_asked_slurm)
        return;
    slurm->has_asked_slurm = true;
    slurm->exited_ns = realtime_us() * 1000;
    struct slurm_run *run = &attempt->programs->run;
    bool must_ask = attempt->launch->native_dir && !run->is_signalled;
    enum slurm_job_state state = must_ask ? slurm_job_state() : SLURM_JOB_UNSURE;
    slurm->has_exited_first = state == SLURM_JOB_RUNNING;
    if (state == SLURM_JOB_ENDING)
        slurm_run_note_signal(run);
    limit_ask(attempt);
    int64_t signal_s = limit_first_signal_s(attempt);
    submitted_review(attempt, signal_s ?: run->is_signalled ? attempt->programs->slurm_start_s : 0);
    if (slurm->limit_end.stage == LIMIT_WARNED && limit_judge_if_saved(attempt) == LIMIT_CONTINUES)
        slurm_run_note_action(run, RUN_STOP_FOR_LIMIT, true, boottime_us()); /* by the warning */
}

/* A loop saves ahead of an item that the stop would interrupt. Beats move the time a little. */
static void tell_stop_time(struct hosted *attempt)
{
    const struct programs *programs = attempt->programs;
    Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;

    SET(&order, slurm_stop_us, stop_time_us(programs));
    if (imaxabs(order.slurm_stop_us - attempt->slurm.told_stop_us) < SECOND_US)
        return;
    attempt->slurm.told_stop_us = order.slurm_stop_us;
    hosted_send(attempt, &order, NULL);
}

void slurm_on_status(struct hosted *attempt, Wafer__RunStatus *status)
{
    struct slurm_attempt *slurm = &attempt->slurm;
    const Wafer__CheckpointReport *report = status->checkpoint;

    if (!attempt->programs->config->is_temporary)
        return;
    if (status->last_save) {
        wafer__last_save__free_unpacked(slurm->last_save, NULL);
        slurm->last_save = TAKE(status->last_save);
    }
    ask_for_cause(attempt, status);
    if (report) {
        slurm->stored_step = max_u64(slurm->stored_step, report->step);
        slurm->has_saved |= report->kind == WAFER__CHECKPOINT_REPORT__KIND__WRITTEN &&
                            report->resume && !report->resume->repeats;
    }
    if (!status->progress)
        return;
    submitted_watch(attempt, status->progress);
    wafer__progress__free_unpacked(slurm->progress, NULL);
    slurm->progress = MESSAGE_COPY(status->progress);
    slurm->takes_checkpoints |= status->progress->takes_checkpoints ||
                                (status->provisional && status->provisional->has_progress);
    slurm->has_prepared |= status->progress->phase > WAFER__JOB__PHASE__LOAD;
    if (slurm->has_prepared)
        tell_stop_time(attempt);
}

/* ---- facts ---- */

static enum run_stage stage_of(const struct hosted *attempt)
{
    if (attempt->last)
        return ATTEMPT_ENDED;
    if (attempt->slurm.provisional)
        return ATTEMPT_PROVISIONAL;
    if (attempt->has_exited)
        return ATTEMPT_EXITED;
    return attempt->slurm.has_prepared ? ATTEMPT_RUNNING : ATTEMPT_PREPARING;
}

const Wafer__AttemptEnd *slurm_known_end(const struct hosted *attempt,
                                         struct translated_end *storage)
{
    const Wafer__RunStatus *provisional = attempt->slurm.provisional;

    if (attempt->last)
        return attempt_end_translate(attempt->last->end, storage);
    return provisional ? attempt_end_translate(provisional->provisional->end, storage) : NULL;
}

/* The supervisor sets `takes_checkpoints` at the first save that is beyond the attempt's start. */
static bool has_new_save(const struct hosted *attempt)
{
    struct translated_end storage;
    const Wafer__AttemptEnd *end = slurm_known_end(attempt, &storage);

    if (end && end->exit && end->exit->saved == WAFER__PROGRAM_EXIT__SAVED__POSSIBLY &&
        !end->step && time_limit_trusts_save(&attempt->programs->limit, &attempt->slurm.limit_end))
        return true;
    return attempt->slurm.has_saved || attempt->slurm.takes_checkpoints ||
           (end && exit_has_progress(end->exit));
}

/* Its `end` is NULL if the supervisor has not said yet how the attempt ends. */
static struct run_ending ending_of(const struct hosted *attempt, struct translated_end *storage)
{
    const Wafer__AttemptEnd *end = slurm_known_end(attempt, storage);
    bool has_saved = has_new_save(attempt);

    return (struct run_ending){ .start = attempt->launch->start,
                                .end = end,
                                .has_saved = has_saved,
                                .may_repeat = furthest_save_is_earlier(attempt->launch),
                                .limit =
                                    end ? limit_judge(attempt, end, has_saved) : LIMIT_KEEPS_CAUSE,
                                .stop = attempt->slurm.stop };
}

static enum run_end end_of(const struct hosted *attempt)
{
    struct translated_end storage;

    if (!slurm_known_end(attempt, &storage))
        return END_OTHER;
    const struct run_ending ending = ending_of(attempt, &storage);
    enum run_end end = slurm_run_classify(&ending);
    if (attempt->launch->continued_by)
        return END_TIMEOUT;
    return end == END_RETRY && attempt->slurm.limit_end.has_successor ? END_FAILURE : end;
}

Wafer__RetryTerms slurm_next_retry_terms(const struct hosted *attempt)
{
    struct translated_end storage;
    const struct run_ending ending = ending_of(attempt, &storage);
    bool has_advanced = slurm_run_has_advanced(&ending);
    Wafer__RetryTerms terms = retry_terms_after(
        *ending.start->retry, slurm_run_retries(&attempt->programs->run), has_advanced);

    if (ending.has_saved && !has_advanced && !terms.counts_all)
        SET(&terms, extra_tries, RETRY_TRIES_OPEN);
    const Wafer__ProgramExit *exit = ending.end ? ending.end->exit : NULL;
    if (!exit || ending.has_saved || exit->saved > WAFER__PROGRAM_EXIT__SAVED__NOTHING)
        UNSET(&terms, has_no_save);
    if (ending.end && terms.needs_save) {
        const struct attempt_facts facts = retry_facts(&terms, ending.end, has_advanced);
        retry_note_failed_step(&facts, ending.end->step, &terms.has_failed_step,
                               &terms.failed_step);
    }
    return terms;
}

/* The reason for an end that the time limit has caused, although the program has exited by itself.
 */
static struct reason reason_at_limit(const struct limit_end *facts, enum limit_verdict verdict)
{
    if (verdict == LIMIT_CONTINUES)
        return (struct reason){ WAFER__CAUSE__PREEMPTED, NULL };
    return (struct reason){ WAFER__CAUSE__TIME_LIMIT,
                            facts->has_successor
                                ? "the script has exited at Slurm's time limit"
                                : "the script has exited, and its time is used up" };
}

void slurm_judge_end(const struct hosted *attempt, Wafer__AttemptEnd *end)
{
    const struct slurm_run *run = &attempt->programs->run;
    struct translated_end storage;
    const struct run_ending ending = ending_of(attempt, &storage);
    const struct limit_end *facts = &attempt->slurm.limit_end;
    bool has_exited_itself = facts->stage == LIMIT_WARNED || !run->is_at_limit;
    struct ending known = { .has_slurm_signal = run->first == FIRST_SIGNAL };

    if (known.has_slurm_signal && ending.limit == LIMIT_ENDS_JOB)
        known = (struct ending){ .stop.cause = WAFER__CAUSE__TIME_LIMIT };
    else if (!known.has_slurm_signal && has_exited_itself && ending.limit != LIMIT_KEEPS_CAUSE)
        known.stop = reason_at_limit(facts, ending.limit);
    verdict_review(end, known);
    if (facts->stage == LIMIT_WARNED)
        SET(end, after_warning, true);
    if (facts->has_successor)
        SET(end, has_successor, true);
    if (!end->submitted) /* a courier keeps what the node has found */
        end->submitted = submitted_describe(attempt);
    if (end->submitted && run->first == FIRST_SIGNAL) /* Slurm's own requeue does not wait */
        end->submitted->n_awaited = 0;
    if (slurm_run_retries(run))
        SET(end, asks_for_retry, true);
    if (slurm_run_retries(run) && end->exit)
        SET(end->exit, retried_without_save, !slurm_run_has_advanced(&ending));
    if (run->first == FIRST_END || (run->first == FIRST_UNKNOWN && attempt->slurm.has_exited_first))
        SET(end, before_slurm_signal, true);
    if (run->is_at_limit)
        SET(end, at_slurm_limit, true);
}

/* Update the facts about the attempt. */
static void observe(struct programs *programs)
{
    const struct hosted *attempt = only_attempt(programs);
    struct run_facts *facts = &programs->run.facts;

    facts->stage = attempt ? stage_of(attempt) : ATTEMPT_NONE;
    if (!attempt)
        return;
    const Wafer__StartJob *start = attempt->launch->start;
    facts->has_outbox = programs->config->outbox && !start->classified;
    facts->may_be_requeued = start->may_be_requeued;
    facts->gang_size = start->gang ? start->gang->member_count : 0;
    facts->end = end_of(attempt);
    facts->is_out_of_time = attempt->slurm.limit_end.stage == LIMIT_REACHED &&
                            limit_judge_if_saved(attempt) == LIMIT_ENDS_JOB;
    facts->takes_checkpoints = attempt->slurm.takes_checkpoints;
    facts->is_reported = attempt->is_reported;
    facts->vault_used_us = attempt->slurm.vault_calls ? boottime_us() : attempt->slurm.asked_us;
}

/* Update the facts about the job's other agents. Their files are read only when they can matter. */
static void observe_peers(struct programs *programs)
{
    const struct hosted *attempt = only_attempt(programs);
    struct run_facts *facts = &programs->run.facts;

    if (facts->gang_size && facts->is_absent && programs->config->give_up_file)
        facts->has_peer_given_up = access(programs->config->give_up_file, F_OK) == 0;
    if (!attempt || !programs->run.recorded_stage)
        return;
    facts->all_are_done = outbox_all_are_done(attempt);
    facts->has_peer_left = outbox_has_peer_left(attempt);
}

bool slurm_expects_requeue(struct programs *programs)
{
    observe(programs);
    return slurm_run_expects_requeue(&programs->run);
}

bool programs_wait_for_slurm(const struct programs *programs)
{
    return programs->config->outbox && only_attempt(programs);
}

/* ---- actions ---- */

static void start_alone(struct programs *programs)
{
    if (inbox_claim(programs))
        programs->ops->on_order(programs->userdata, programs->inbox.order);
    else
        inbox_discard(programs);
}

static bool is_written(const char *path, int error)
{
    if (error < 0)
        log_warning("cannot write to %s: %s", path, strerror(-error));
    return error >= 0;
}

static bool give_up(const char *path)
{
    log_notice("the program cannot start without the controller: freeing the node");
    return is_written(path, files_make_parents(AT_FDCWD, path)
                                ?: files_replace(AT_FDCWD, path, "", 0, NULL));
}

static void leave(struct hosted *attempt)
{
    const struct slurm_run *run = &attempt->programs->run;

    if (!run->has_given_up) {
        log_notice("the program has ended without the controller: freeing the node");
        outbox_write_left(attempt);
    } else if (run->alive_stage) {
        outbox_remove_attempt(attempt);
    }
    attempt->is_reported = true; /* only what the outbox says counts */
    stop_program(attempt, STOP_AT_ONCE);
}

/* Returns false if a file was not written. */
static bool carry_out(struct programs *programs, enum run_action action)
{
    const struct programs_config *config = programs->config;
    size_t cursor = 0;
    struct hosted *attempt = map_next(&programs->newest, &cursor);

    switch (action) {
    case RUN_CHECK_PARENTS: inbox_check_parents(programs); break;
    case RUN_START_ALONE: start_alone(programs); break;
    case RUN_GIVE_UP: return config->give_up_file && give_up(config->give_up_file);
    case RUN_STOP_FOR_LIMIT:
        attempt->slurm.stopped_s = attempt->slurm.stopped_s ?: time(NULL);
        stop_program(attempt, STOP_FOR_LIMIT);
        break;
    case RUN_RECORD_ALIVE: return is_written(config->outbox, outbox_write_sign(attempt));
    case RUN_RECORD_END: return is_written(config->outbox, outbox_write_end(attempt));
    case RUN_RECORD_OUTCOME:
        return is_written("the outcome file",
                          outbox_write_outcome(slurm_run_outcome(&programs->run)));
    case RUN_WRITE_NEXT:
        return is_written(config->inbox, inbox_write_next(attempt)) && programs->run.facts.has_next;
    case RUN_REMOVE_NEXT: inbox_remove_next(programs); break;
    case RUN_LEAVE: leave(attempt); break;
    case RUN_REQUEUE: submitted_requeue(attempt); break;
    case RUN_WAIT:
    case RUN_EXIT: break;
    }
    return true;
}

/* Do all that is due. Returns true if the agent should exit. */
static bool run_due_actions(struct programs *programs)
{
    int64_t now_us = boottime_us();

    for (;;) {
        observe(programs);
        observe_peers(programs);
        slurm_run_note_time(&programs->run, now_us);
        enum run_action action = slurm_run_next(&programs->run, now_us);
        if (action == RUN_WAIT || action == RUN_EXIT)
            return action == RUN_EXIT;
        slurm_run_note_action(&programs->run, action, carry_out(programs, action), now_us);
    }
}

bool programs_slurm_tick(struct programs *programs, const struct absence *absence)
{
    struct run_facts *facts = &programs->run.facts;

    programs->absence = *absence;
    facts->created_us = programs->created_us;
    facts->start_wait_us = programs->config->give_up_file ? programs->config->start_wait_us : 0;
    facts->is_absent = absence->is_absent;
    facts->contact_us = absence->contact_us;
    facts->lease_us = absence->lease_us;
    return run_due_actions(programs);
}

void slurm_on_exit(struct programs *programs)
{
    slurm_run_note_closing(&programs->run);
    run_due_actions(programs);
}

bool programs_finish_alone(struct programs *programs)
{
    if (!programs->run.left_us || !programs->run.facts.is_absent)
        return false;
    slurm_on_exit(programs);
    programs_end_tasks(programs);
    return true;
}
