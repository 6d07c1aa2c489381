#include "core/attempt/late.h"

#include "base/later.h"
#include "core/attempt/attempts.h"
#include "core/placement/schedule.h"

enum { MEMBERS_MAX = 64 }; /* the bits of a mask */

bool late_is_open(const struct job *job)
{
    return job->state.outcome && job->state.outcome->lost && !job->unsure &&
           !job_has_systems(job) && !job_state_is_terminal(job->state.state);
}

/* The hosts of the lost attempt, in the order of their ranks. Returns their number. */
static int members_of(const struct core *core, const struct job *job,
                      struct host *ret[static MEMBERS_MAX])
{
    int count = 0;

    for (size_t i = 0; i < job->state.outcome->n_systems; i++) {
        const struct system *system = core_system(core, job->state.outcome->systems[i]);
        if (system && count > 0 && ret[count - 1] == system->agent)
            continue;
        if (!system || count == MEMBERS_MAX)
            return 0;
        ret[count++] = system->agent;
    }
    return count;
}

int late_member(const struct core *core, const struct job *job, const struct host *host,
                const Wafer__Fence *fence)
{
    struct host *members[MEMBERS_MAX];

    if (!job || !host || !late_is_open(job) ||
        (fence && (fence->term != core->term || fence->epoch != job->state.epoch)))
        return -1;
    int member = members_of(core, job, members) - 1;
    while (member >= 0 && members[member] != host)
        member--;
    return member;
}

/* Add a member to `mask`. Returns true if the mask then has all of them. */
static bool completes(const struct core *core, const struct job *job, uint64_t *mask, int member)
{
    struct host *members[MEMBERS_MAX];

    *mask |= UINT64_C(1) << member;
    return __builtin_popcountll(*mask) == members_of(core, job, members);
}

bool late_is_storing(const struct core *core, const struct job *job)
{
    return late_is_open(job) && job_progress(job)->storing_until_us > core->now_us;
}

static void wait_until(struct core *core, struct job *job, int64_t until_us)
{
    job_progress_change(job)->storing_until_us = until_us;
    job_timer_set(core, job);
    schedule_review(core, job);
    core->pass_wanted = true;
}

/* Without power_off, so the supervisor stays and stores the files. */
static void kill_processes(struct core *core, struct host *host, const Wafer__RunningJob *running)
{
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    Wafer__StopJob stop = WAFER__STOP_JOB__INIT;

    stop.job = running->job;
    stop.fence = running->fence;
    stop.now = true;
    stop.cause = WAFER__CAUSE__SYSTEM_LOST;
    message.stop = &stop;
    effect_agent(core, host, &message);
}

bool late_running(struct core *core, struct host *host, const Wafer__RunningJob *running)
{
    struct job *job = core_job(core, running->job);
    int member = late_member(core, job, host, running->fence);

    if (member < 0 || !job->spec->message->program)
        return false;
    if (running->phase != WAFER__JOB__PHASE__CHECKPOINT)
        kill_processes(core, host, running);
    /* A checkpoint needs every host, so the wait is renewed only while all of them report. */
    struct progress *progress = job_progress_change(job);
    if (completes(core, job, &progress->late_storing, member)) {
        progress->late_storing = progress->late_finished;
        wait_until(core, job, later_us(core->now_us, core->config.lease_us * core_speed(core)));
    }
    return true;
}

static bool is_result(const struct job *job, const Wafer__AttemptEnd *end)
{
    const Wafer__ResumeWish *wish = job->state.resume_wish;

    if (wish && wish->asked_epoch == job->state.epoch) /* a user has rolled the job back */
        return false;
    return end->cause == WAFER__CAUSE__FINISHED || end->cause == WAFER__CAUSE__STOP_METRIC ||
           end->cause == WAFER__CAUSE__STOP_STALLED;
}

bool late_ended(struct core *core, const struct host *host, const Wafer__AttemptEnd *end)
{
    struct job *job = core_job(core, end->job);
    int member = late_member(core, job, host, end->fence);

    if (member < 0)
        return true;
    if (!is_result(job, end)) {
        if (member == 0 && late_is_storing(core, job))
            wait_until(core, job, 0);
        return true;
    }
    struct progress *progress = job_progress_change(job);
    bool is_new = !(progress->late_finished >> member & 1);
    if (completes(core, job, &progress->late_finished, member) && member == 0) {
        job_succeed_late(core, job, end);
        return true;
    }
    if (is_new)
        wait_until(core, job, later_us(core->now_us, core->config.lease_us * core_speed(core)));
    return false;
}

void late_relay(struct core *core, const struct host *from, Wafer__GangNote *note)
{
    const struct job *job = core_job(core, note->job);
    int sender = late_member(core, job, from, note->fence);
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    struct host *members[MEMBERS_MAX];

    message.gang = note;
    for (int i = sender < 0 ? 0 : members_of(core, job, members); i-- > 0;)
        if ((sender == 0) == (i > 0))
            effect_agent(core, members[i], &message);
}
