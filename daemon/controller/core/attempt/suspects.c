#include "core/attempt/suspects.h"

#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/map.h"
#include "base/memory.h"
#include "core/attempt/attempts.h"
#include "core/attempt/start_failures.h"
#include "core/cluster/health.h"
#include "core/placement/schedule.h"
#include "model/limits.h"
#include "model/message.h"
#include "policy/recovery.h"

#define QUICK_US   MINUTE_US
#define RECHECK_US (SECOND_US / 2)
enum { STREAK = 3, NAMES_SHOWN = 16 };

enum evidence { NO_PEER, YOUNG_PEER, WORKING_PEER };

static uint64_t peer_key(const struct job *job)
{
    const char *name = job->spec->message->name;

    return hash64(name, strlen(name)) + job->state.uid;
}

/* An attempt that runs this long has passed the point of the failure. */
static int64_t proof_us(const Wafer__SuspectState *suspect)
{
    return 2 * suspect->run_us + 2 * SECOND_US;
}

static int64_t deadline_us(const Wafer__SuspectState *suspect)
{
    return suspect->failed_us + 5 * proof_us(suspect);
}

static bool is_quick_failure(const struct core *core, const struct job *job,
                             const Wafer__AttemptState *attempt, const Wafer__ProgramExit *exit)
{
    const struct pool *pool = job_pool(core, job);

    return attempt->cause == WAFER__CAUSE__PROGRAM && job->spec->message->program && exit &&
           exit->has_rank && !exit->stepped && !exit->over_limit && pool && !pool->is_slurm &&
           attempt->ended_us - attempt->started_us <= QUICK_US;
}

/* The systems of the failed attempt, for `i` from 0 to n_others. */
static struct system *suspect_system(const struct core *core, const Wafer__SuspectState *suspect,
                                     size_t i)
{
    return core_system(core, i == 0 ? suspect->system : suspect->others[i - 1]);
}

static bool has_failed_on(const Wafer__SuspectState *suspect, uint32_t number)
{
    for (size_t i = 0; i < suspect->n_others; i++)
        if (suspect->others[i] == number)
            return true;
    return number == suspect->system;
}

/* The CPUs of a host, and its simulated systems, are only slots: no job is bound to one. */
static bool is_same_device(const struct system *one, const struct system *other)
{
    bool has_devices = one->pool && (pool_gpus(one->pool) || one->pool->is_hardware);

    return one == other || (!has_devices && one->pool == other->pool && one->agent == other->agent);
}

static bool is_suspect(const struct core *core, const Wafer__SuspectState *suspect,
                       const struct system *system)
{
    for (size_t i = 0; i <= suspect->n_others; i++)
        if (is_same_device(suspect_system(core, suspect, i), system))
            return true;
    return false;
}

/* The suspect with the most failures in a row. */
static const struct system *worst_suspect(const struct core *core,
                                          const Wafer__SuspectState *suspect)
{
    const struct system *worst = suspect_system(core, suspect, 0);

    for (size_t i = 1; i <= suspect->n_others; i++)
        if (suspect_system(core, suspect, i)->quick_failures > worst->quick_failures)
            worst = suspect_system(core, suspect, i);
    return worst;
}

static enum evidence find_peers(const struct core *core, const struct job *job,
                                const Wafer__SuspectState *suspect)
{
    const struct pool *pool = job_pool(core, job);
    enum evidence found = NO_PEER;
    uint64_t key = peer_key(job);
    size_t cursor = 0;

    for (const struct system *each; (each = map_next(&core->systems, &cursor));) {
        const struct job *other = each->job;
        if (each->pool != pool || other == job || is_suspect(core, suspect, each))
            continue;
        if (each->success_key == key &&
            each->success_us >= suspect->failed_us - suspect->run_us - SECOND_US)
            return WORKING_PEER;
        if (!other || peer_key(other) != key)
            continue;
        if (other->state.has_started_us &&
            core->now_us - other->state.started_us > proof_us(suspect) &&
            job_progress(other)->use.run_ms > (uint64_t)suspect->run_us / 500)
            return WORKING_PEER;
        if (each->quick_failures < STREAK)
            found = YOUNG_PEER;
    }
    return found;
}

/* The one system to which the evidence points, or NULL. */
static struct system *find_culprit(const struct core *core, const struct job *job,
                                   const Wafer__SuspectState *suspect)
{
    struct system *culprit = NULL;

    for (size_t i = 0; i <= suspect->n_others; i++) {
        struct system *each = suspect_system(core, suspect, i);
        if (suspect->n_others && !each->quick_failures && each->success_key == peer_key(job) &&
            each->success_us > suspect->failed_us)
            continue;
        if (culprit)
            return NULL;
        culprit = each;
    }
    if (!culprit || (suspect->n_others ? culprit->quick_failures : culprit->sole_failures) < STREAK)
        return NULL;
    return culprit;
}

static void confirm(struct core *core, const struct job *job)
{
    const Wafer__SuspectState *suspect = job_used(&job->state)->suspect;
    struct system *system = suspect && suspect->retried ? find_culprit(core, job, suspect) : NULL;

    for (size_t i = 0; system && i < job->state.n_systems; i++)
        if (is_same_device(system, core_system(core, job->state.systems[i])))
            return;
    if (system && system->pool && system->state.trusted_us < suspect->failed_us &&
        system->state.quarantined_until_us < suspect->failed_us)
        health_distrust(core, system, "jobs fail there at once, but run on other systems");
}

static void count_failure(struct core *core, const struct job *job)
{
    for (size_t i = 0; i < job->state.n_systems; i++) {
        struct system *system = core_system(core, job->state.systems[i]);
        if (system->failed_job == job->state.id)
            continue;
        system->failed_job = job->state.id;
        system->quick_failures++;
        system->sole_failures += job->state.n_systems == 1;
    }
}

static void forget_failures(struct system *system)
{
    system->quick_failures = system->sole_failures = 0;
}

void suspects_on_end(struct core *core, const struct job *job, const Wafer__AttemptState *attempt,
                     const Wafer__ProgramExit *exit)
{
    if (is_quick_failure(core, job, attempt, exit))
        count_failure(core, job);
    if (attempt->cause != WAFER__CAUSE__FINISHED)
        return;
    for (size_t i = 0; i < job->state.n_systems; i++) {
        struct system *system = core_system(core, job->state.systems[i]);
        forget_failures(system);
        system->success_key = peer_key(job);
        system->success_us = attempt->ended_us;
    }
    confirm(core, job);
}

void suspects_on_progress(struct core *core, const struct job *job)
{
    const Wafer__SuspectState *suspect = job_used(&job->state)->suspect;
    uint64_t run_ms = job_progress(job)->use.run_ms;

    for (size_t i = 0; run_ms > QUICK_US / 1000 && i < job->state.n_systems; i++)
        forget_failures(core_system(core, job->state.systems[i]));
    if (suspect && run_ms > (uint64_t)proof_us(suspect) / 1000)
        confirm(core, job);
}

/* A batch script is never retried for its own failure, but is for that of a node, as in Slurm. */
static bool may_retry(const struct job *job)
{
    return job->spec->terms.retry_max > 0 && !job_used(&job->state)->suspect &&
           !job_stop(job)->held &&
           (job->spec->message->program->batch ||
            !(job->spec->terms.retry_never >> WAFER__CAUSE__PROGRAM & 1));
}

bool suspects_defer(struct core *core, const struct job *job, const Wafer__AttemptState *attempt,
                    Wafer__JobState *next, Wafer__SuspectState *ret)
{
    if (start_failures_retry(core, job, attempt->cause, next))
        return true;
    if (!is_quick_failure(core, job, attempt, next->outcome->exit) || !may_retry(job) ||
        job->state.n_systems > LIMIT_AVOIDS ||
        recovery_rule(&core->recovery, attempt->cause)->action == RECOVERY_FAIL)
        return false;
    wafer__suspect_state__init(ret);
    ret->system = job->state.systems[0];
    ret->others = job->state.systems + 1;
    ret->n_others = job->state.n_systems - 1;
    ret->epoch = job->state.epoch;
    ret->failed_us = attempt->ended_us;
    ret->run_us = attempt->ended_us - attempt->started_us;
    if (worst_suspect(core, ret)->quick_failures + job_pool(core, job)->queued < STREAK ||
        find_peers(core, job, ret) == NO_PEER)
        return false;
    next->state = WAFER__JOB__STATE__PENDING;
    next->used->suspect = ret;
    SET(next, failures, next->failures ? next->failures : 1);
    SET(next, not_before_us, deadline_us(ret) + MINUTE_US); /* suspects_due() decides earlier */
    return true;
}

static const Wafer__SuspectState *undecided(const struct job *job)
{
    const Wafer__SuspectState *suspect = job_used(&job->state)->suspect;

    return suspect && !suspect->retried && suspect->epoch == job->state.epoch && job->state.failures
               ? suspect
               : NULL;
}

int64_t suspects_next_us(const struct core *core, const struct job *job)
{
    return undecided(job) ? core->now_us + RECHECK_US : INT64_MAX;
}

static char *retry_text(const struct core *core, const Wafer__SuspectState *suspect)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    buffer_format(&text, "several jobs failed at once on ");
    for (size_t i = 0; i <= suspect->n_others && i < NAMES_SHOWN; i++)
        buffer_format(&text, "%s%s", i ? "," : "", suspect_system(core, suspect, i)->state.name);
    buffer_format(&text, "%s but run elsewhere; retrying on %s",
                  suspect->n_others >= NAMES_SHOWN ? ",..." : "",
                  suspect->n_others ? "other systems" : "another system");
    return buffer_text(&text);
}

static void retry_elsewhere(struct core *core, struct job *job, Wafer__SuspectState suspect)
{
    owned(free) char *text = retry_text(core, &suspect);
    uint32_t systems[LIMIT_AVOIDS];
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState next = job->state;
    Wafer__UsedState used = *job_used(&next);
    struct avoid_change avoided;
    size_t count = 0;

    for (; count <= suspect.n_others; count++)
        systems[count] = suspect_system(core, &suspect, count)->state.number;
    /* Other slots of the same host are no better, nor are systems that peers have just failed on.
     */
    for (uint32_t number = 1; number < core->next_system && count < LIMIT_AVOIDS; number++) {
        const struct system *each = core_system(core, number);
        const struct job *failed =
            each && each->quick_failures >= STREAK ? core_job(core, each->failed_job) : NULL;
        if (each && !has_failed_on(&suspect, number) &&
            (is_suspect(core, &suspect, each) || (failed && peer_key(failed) == peer_key(job))))
            systems[count++] = number;
    }
    bool has_no_choice = count + job_systems_wanted(job) > job_pool(core, job)->systems;
    health_avoid(core, &next, systems, count, core->now_us, has_no_choice, &avoided);
    SET(&suspect, retried, true);
    used.suspect = &suspect;
    next.used = &used;
    UNSET(&next, not_before_us);
    SET(&next, version, next.version + 1);
    record.kind = WAFER__RECORD_KIND__JOB_CLEARED;
    SET(&record, job, next.id);
    record.job_state = &next;
    record.text = text;
    core_record(core, &record);
    schedule_review(core, job);
    effect_changed(core, job);
    core->pass_wanted = true;
}

bool suspects_due(struct core *core, struct job *job)
{
    const Wafer__SuspectState *suspect = undecided(job);

    if (!suspect)
        return false;
    const struct system *system = worst_suspect(core, suspect);
    enum evidence peers = job_pool(core, job) ? find_peers(core, job, suspect) : NO_PEER;
    bool has_streak = system->quick_failures >= STREAK;
    if (has_streak && peers == WORKING_PEER) {
        retry_elsewhere(core, job, *suspect);
        return true;
    }
    if (peers != NO_PEER && core->now_us < deadline_us(suspect) &&
        (has_streak || (system->quick_failures && system->job)))
        return false;
    owned(free) char *detail = text_copy(job->state.detail);
    job_end(core, job, WAFER__JOB__STATE__FAILED, WAFER__CAUSE__PROGRAM, detail, NULL);
    return true;
}
