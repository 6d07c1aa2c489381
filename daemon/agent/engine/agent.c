#include "base/duration.h"
#include "engine/agent_parts.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/later.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "engine/chance.h"
#include "engine/report/effects.h"
#include "model/job/capability.h"
#include "model/limits.h"

/* Of one job: written or failed, and not yet acknowledged. Others are forgotten, and their shards
 * stay for ever: a lease is to be over before there are so many, however fast time goes. */
#define WRITTEN_MAX 512

/* An order may come late, or twice: fences of jobs with nothing open here are remembered so long,
 * and at least so many of them. */
#define IDLE_US  HOUR_US
#define IDLE_MIN 65536

/* ---- life ---- */

struct agent *agent_new(const struct agent_config *config)
{
    struct agent *agent = NEW(struct agent);

    assert(config->progress_us > 0 && config->filler_bytes >= 0);
    /* Hosts fail each by itself, also where all have one seed. */
    units_init(&agent->units, config->pools, config->pool_count,
               config->seed ^ hash64(config->host, strlen(config->host)));
    agent->host = text_copy(config->host);
    agent->boot_id = text_copy(config->boot_id);
    agent->hostname = text_copy(config->hostname);
    agent->unsupported = config->unsupported;
    wafer__host_capacity__init(&agent->capacity);
    agent->capacity.cpus = config->cpus;
    agent->capacity.memory_bytes = config->memory_bytes;
    agent->run_config = (struct run_config){ .seed = config->seed,
                                             .filler_bytes = config->filler_bytes,
                                             .progress_us = config->progress_us,
                                             .samples = config->samples,
                                             .first_recorded_job = config->first_recorded_job,
                                             .cache = &agent->cache };
    for (size_t i = 0; i < config->pool_count; i++) {
        const struct agent_pool *pool = &config->pools[i];
        if (!config->fault_micro && !pool->faults && !pool->chance)
            continue;
        if (!agent->chances)
            agent->chances = memory_new(config->pool_count * sizeof(*agent->chances));
        if (pool->chance)
            agent->chances[i] = *pool->chance;
        else
            chance_init(&agent->chances[i], pool->platform->faults, pool->faults,
                        config->fault_micro);
    }
    agent->now_us = INT64_MIN;
    list_init(&agent->active);
    list_init(&agent->idle);
    return agent;
}

static void forget_open(struct job *job)
{
    for (size_t i = 0; i < job->written_count; i++)
        wafer__checkpoint_report__free_unpacked(job->written[i], NULL);
    job->written_count = 0;
    if (job->ended)
        wafer__attempt_end__free_unpacked(TAKE(job->ended), NULL);
}

static void job_free(struct job *job)
{
    forget_open(job);
    run_free(job->run);
    program_free(job->program);
    free(job->units);
    free(job->written);
    free(job);
}

struct agent *agent_free(struct agent *agent)
{
    struct job *job;
    size_t cursor = 0;

    if (!agent)
        return NULL;
    while ((job = map_next(&agent->jobs, &cursor)))
        job_free(job);
    map_done(&agent->jobs);
    timers_done(&agent->runs);
    compile_cache_done(&agent->cache);
    units_done(&agent->units);
    free(agent->chances);
    free(agent->host);
    free(agent->hostname);
    free(agent->boot_id);
    free(agent);
    return NULL;
}

/* ---- jobs and their fences ---- */

static int fence_compare(const Wafer__Fence *fence, uint64_t term, uint64_t epoch)
{
    if (fence->term != term)
        return fence->term < term ? -1 : 1;
    return fence->epoch < epoch ? -1 : fence->epoch > epoch;
}

static struct job *job_find(const struct agent *agent, uint64_t id, const Wafer__Fence *fence)
{
    struct job *job = map_get(&agent->jobs, id);

    return job && fence && fence_compare(fence, job->term, job->epoch) == 0 ? job : NULL;
}

static void forget_idle(struct agent *agent)
{
    while (agent->idle_count > IDLE_MIN) {
        struct job *oldest = CONTAINER_OF(agent->idle.next, struct job, link);
        if (agent->now_us - oldest->idle_since_us < IDLE_US)
            return;
        list_remove(&oldest->link);
        map_remove(&agent->jobs, oldest->id);
        agent->idle_count--;
        job_free(oldest);
    }
}

/* Keep the job in the list where it belongs. */
void agent_file(struct agent *agent, struct job *job)
{
    bool is_idle = !job->run && !job->program && !job->ended && job->written_count == 0;

    if (is_idle == job->is_idle)
        return;
    list_remove(&job->link);
    list_push_tail(is_idle ? &agent->idle : &agent->active, &job->link);
    job->is_idle = is_idle;
    job->idle_since_us = agent->now_us;
    agent->idle_count += is_idle ? 1 : (size_t)-1;
    forget_idle(agent);
}

void agent_release_units(const struct agent *agent, struct job *job)
{
    for (size_t i = 0; i < job->unit_count; i++) {
        job->units[i]->job = NULL;
        job->units[i]->sharer_count -= job->is_sharer;
        agent_test_idle(agent, job->units[i]);
    }
    free(TAKE(job->units));
    job->unit_count = 0;
}

static void drop_run(struct agent *agent, struct job *job)
{
    timer_set(&agent->runs, &job->run->timer, INT64_MAX);
    agent_release_units(agent, job);
    job->run = run_free(job->run);
    agent->running--;
}

/* A higher fence than the one here: whatever the old one did is void. The order lets in only those
 * that are higher; true if it is. An old program is killed first, and the order is ignored until
 * that has ended: the controller repeats it. */
static bool let_in(struct agent *agent, uint64_t id, const Wafer__Fence *fence, struct job **ret,
                   struct agent_effects *effects)
{
    struct job *job = map_get(&agent->jobs, id);
    bool is_new = !job;

    if (is_new) {
        job = NEW(struct job);
        job->id = id;
        list_init(&job->link);
        list_push_tail(&agent->active, &job->link);
        map_put(&agent->jobs, id, job);
    }
    *ret = job;
    if (!is_new && fence_compare(fence, job->term, job->epoch) <= 0)
        return false;
    if (job->program) {
        program_kill(job, WAFER__CAUSE__CANCELLED, effects);
        return false;
    }
    if (job->run) {
        agent_switch_off(agent, job, effects);
        drop_run(agent, job);
    }
    forget_open(job);
    job->term = fence->term;
    job->epoch = fence->epoch;
    return true;
}

static void send_end(const struct job *job, struct agent_effects *effects)
{
    effects_send(effects)->ended = MESSAGE_COPY(job->ended);
}

/* The end of what never began. */
/* `system`: whose fault it is, or NULL. */
static void refuse(struct agent *agent, struct job *job, Wafer__Cause cause, const char *detail,
                   const char *system, struct agent_effects *effects)
{
    Wafer__AttemptEnd *end = MESSAGE_NEW(Wafer__AttemptEnd, attempt_end);

    end->job = job->id;
    end->fence = fence_new(job->term, job->epoch);
    end->time_us = agent->now_us;
    end->cause = cause;
    end->detail = text_copy(detail);
    end->system = text_copy(system);
    job->ended = end;
    send_end(job, effects);
    agent_file(agent, job);
}

static void forget_written(struct job *job, size_t i)
{
    wafer__checkpoint_report__free_unpacked(job->written[i], NULL);
    memmove(job->written + i, job->written + i + 1,
            (--job->written_count - i) * sizeof(*job->written));
}

/* The oldest that failed, of which there is only the word; or else the oldest. */
static size_t least_needed(const struct job *job)
{
    for (size_t i = 0; i < job->written_count; i++)
        if (job->written[i]->kind == WAFER__CHECKPOINT_REPORT__KIND__FAILED)
            return i;
    return 0;
}

void agent_keep_written(struct job *job, Wafer__CheckpointReport *report)
{
    if (job->written_count == WRITTEN_MAX)
        forget_written(job, least_needed(job));
    ARRAY_RESERVE(job->written, job->written_count, job->written_capacity);
    job->written[job->written_count++] = report;
}

static void collect_at(struct agent *agent, struct job *job, int64_t run_us,
                       struct agent_effects *effects)
{
    struct run *run = job->run;

    if (run->written)
        agent_keep_written(job, TAKE(run->written));
    run_flush_log(run, effects);
    bool has_news = run->has_news;
    if (run->is_window_over)
        has_news |= agent_judge_window(agent, job);
    run->has_news = run->is_window_over = false;
    if (run->state == RUN_ENDED) {
        job->ended = run_attempt_end(run, run_us);
        send_end(job, effects);
        drop_run(agent, job);
    } else {
        timer_set(&agent->runs, &run->timer, run_next_us(run));
    }
    agent_file(agent, job);
    if (has_news)
        agent_send_report(agent, false, effects);
}

void agent_collect(struct agent *agent, struct job *job, struct agent_effects *effects)
{
    job->run->waits_since_us = agent->now_us;
    collect_at(agent, job, agent->now_us, effects);
}

/* Bring a run from its own time, `run_us`, to the agent's. */
static void catch_up(struct agent *agent, struct job *job, int64_t run_us,
                     struct agent_effects *effects)
{
    bool is_behind = run_us < agent->now_us;

    collect_at(agent, job, run_us, effects);
    while (is_behind && job->run && run_next_us(job->run) <= agent->now_us) {
        run_us = max_i64(run_us, run_next_us(job->run));
        run_on_time(job->run, run_us, agent->now_us, effects);
        collect_at(agent, job, run_us, effects);
    }
}

void agent_end_run(struct agent *agent, struct job *job, Wafer__Cause cause, const char *detail,
                   const char *system, struct agent_effects *effects)
{
    run_end(job->run, agent->now_us, cause, detail, system);
    agent_collect(agent, job, effects);
}

/* ---- time ---- */

static void advance(struct agent *agent, int64_t now_us, struct agent_effects *effects)
{
    for (;;) {
        struct timer *run = timers_first(&agent->runs), *unit = timers_first(&agent->units.changes);
        bool is_unit = unit && (!run || unit->due_us <= run->due_us);
        struct timer *first = is_unit ? unit : run;
        if (!first || first->due_us > now_us)
            break;
        if (first->due_us > agent->now_us)
            agent->now_us = first->due_us;
        if (is_unit) {
            agent_unit_due(agent, CONTAINER_OF(unit, struct unit, change), effects);
            continue;
        }
        struct run *due = CONTAINER_OF(run, struct run, timer);
        run_on_time(due, agent->now_us, now_us, effects);
        collect_at(agent, map_get(&agent->jobs, due->job), agent->now_us, effects);
    }
    if (now_us > agent->now_us) /* cluster time never runs backwards */
        agent->now_us = now_us;
}

void agent_on_time(struct agent *agent, int64_t now_us, struct agent_effects *effects)
{
    advance(agent, now_us, effects);
}

int64_t agent_next_us(const struct agent *agent)
{
    const struct timer *run = timers_first(&agent->runs),
                       *unit = timers_first(&agent->units.changes);
    int64_t run_us = run ? run->due_us : INT64_MAX;
    int64_t unit_us = unit ? unit->due_us : INT64_MAX;

    return run_us < unit_us ? run_us : unit_us;
}

/* ---- links ---- */

void agent_set_old_controller(struct agent *agent, bool is_too_old)
{
    agent->unsupported &= ~CAPABILITY_BIT(CAPABILITY_RELEASE);
    if (is_too_old)
        agent->unsupported |= CAPABILITY_BIT(CAPABILITY_RELEASE);
}

void agent_on_link(struct agent *agent, int64_t now_us, struct agent_effects *effects)
{
    advance(agent, now_us, effects);
    agent_send_report(agent, true, effects);
}

void agent_on_heartbeat(struct agent *agent, int64_t now_us, struct agent_effects *effects)
{
    advance(agent, now_us, effects);
    agent_send_report(agent, false, effects);
}

void agent_on_lease_end(struct agent *agent, int64_t now_us, struct agent_effects *effects)
{
    advance(agent, now_us, effects);
    list_foreach_safe (&agent->active, link) {
        struct job *job = CONTAINER_OF(link, struct job, link);
        if (!job->run)
            continue;
        agent_switch_off(agent, job, effects); /* what does not stop must not go on either */
        agent_end_run(agent, job, WAFER__CAUSE__SYSTEM_LOST,
                      "the lease expired without contact with the controller", NULL, effects);
    }
}

/* ---- orders ---- */

/* The job that keeps `job` from using the unit, or NULL. The controller adds up the fractions. */
static const struct job *find_holder(struct agent *agent, const struct unit *unit,
                                     const struct job *job)
{
    const struct job *holder = NULL;

    if (!unit->job && (!unit->sharer_count || job->is_sharer))
        return NULL;
    list_foreach (&agent->active, link) {
        struct job *other = CONTAINER_OF(link, struct job, link);
        if (other != unit->job && !(other->is_sharer && other->unit_count && *other->units == unit))
            continue;
        /* The processes of a lost attempt are gone, and it needs no system to store its files. */
        if (other->program && other->program->running->phase == WAFER__JOB__PHASE__CHECKPOINT)
            agent_release_units(agent, other);
        else
            holder = other;
    }
    return holder ? holder : unit->job;
}

static bool has_fraction(const Wafer__JobSpec *spec)
{
    return spec && spec->program && spec->program->gpu_fraction;
}

static int take_unit(struct agent *agent, struct job *job, const char *name, struct diag *diag)
{
    struct unit *unit = units_find(&agent->units, name);

    if (!unit)
        return diag_fail(diag, -ENOENT, "system %.63s is not hosted by %s", name, agent->host);
    if (unit->down)
        return diag_fail(diag, -EIO, "system %s is down", name);
    const struct job *holder = find_holder(agent, unit, job);
    if (holder)
        return diag_fail(diag, -EBUSY, "system %s is in use by job %llu", name,
                         (unsigned long long)holder->id);
    if (job->unit_count > 0 && job->units[0]->platform != unit->platform)
        return diag_fail(diag, -EXDEV, "systems %s and %s have different platforms",
                         job->units[0]->name, name);
    unit->job = job->is_sharer ? NULL : job;
    unit->sharer_count += job->is_sharer;
    job->units[job->unit_count++] = unit;
    return 0;
}

/* All or none. */
static int take_units(struct agent *agent, struct job *job, const Wafer__StartJob *start,
                      struct diag *diag)
{
    if (start->n_systems == 0 || start->n_systems > LIMIT_SYSTEMS)
        return diag_fail(diag, -EINVAL, "%zu systems requested; expected 1 to %u", start->n_systems,
                         LIMIT_SYSTEMS);
    job->units = memory_new(start->n_systems * sizeof(*job->units));
    for (size_t i = 0; i < start->n_systems; i++) {
        int r = take_unit(agent, job, start->systems[i], diag);
        if (r < 0) {
            agent_release_units(agent, job);
            return r;
        }
    }
    return 0;
}

static char *unit_names(const struct job *job)
{
    owned(buffer_done) struct buffer names = BUFFER_EMPTY;

    for (size_t i = 0; i < job->unit_count; i++)
        buffer_format(&names, "%s%s", i ? " " : "", job->units[i]->name);
    return buffer_text(&names);
}

static const struct unit *refusing_unit(const struct job *job)
{
    for (size_t i = 0; i < job->unit_count; i++)
        if (job->units[i]->faults[WAFER__FAULT_KIND__REFUSE].value_micro)
            return job->units[i];
    return NULL;
}

/* A key from a later release must not be ignored. */
static int check_fields(const Wafer__JobSpec *spec, struct diag *diag)
{
    struct message_field field;

    if (!message_find_unknown(&spec->base, NULL, &field))
        return 0;
    return diag_fail(diag, -ENOTSUP, "the agent does not know field %u of %s; upgrade the agent",
                     field.number, field.type->short_name);
}

static void launch(struct agent *agent, struct job *job, const Wafer__StartJob *start,
                   struct agent_effects *effects)
{
    struct diag diag = { "" };
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, start->spec.len, start->spec.data);

    if (!spec) {
        refuse(agent, job, WAFER__CAUSE__LAUNCH_REFUSED, "the spec cannot be read", NULL, effects);
        return;
    }
    job->is_sharer = has_fraction(spec);
    if (check_fields(spec, &diag) < 0 || take_units(agent, job, start, &diag) < 0) {
        wafer__job_spec__free_unpacked(spec, NULL);
        refuse(agent, job, WAFER__CAUSE__LAUNCH_REFUSED, diag.text, NULL, effects);
        return;
    }
    const struct unit *broken = refusing_unit(job);
    if (broken) {
        const char *name = broken->name;
        wafer__job_spec__free_unpacked(spec, NULL);
        agent_release_units(agent, job);
        refuse(agent, job, WAFER__CAUSE__LAUNCH_REFUSED, "the spool is on a read-only file system",
               name, effects);
        return;
    }
    if (spec->program) {
        wafer__job_spec__free_unpacked(spec, NULL);
        program_launch(agent, job, start, effects);
        return;
    }
    if (start->gang) {
        wafer__job_spec__free_unpacked(spec, NULL);
        agent_release_units(agent, job);
        refuse(agent, job, WAFER__CAUSE__CONFIG,
               "a modelled workload cannot span the hosts of a fabric; set systems.names", NULL,
               effects);
        return;
    }
    int r = run_new(&agent->run_config, start, spec, job->units[0]->platform, unit_names(job),
                    &job->run, &diag);
    if (r < 0) {
        agent_release_units(agent, job);
        refuse(agent, job,
               r == -EBADMSG ? WAFER__CAUSE__CHECKPOINT_UNREADABLE : WAFER__CAUSE__CONFIG,
               diag.text, NULL, effects);
        return;
    }
    agent->running++;
    job->timed_steps = 0;
    agent_tell_run(agent, job);
    int64_t run_us = start->has_sent_us ? min_i64(start->sent_us, agent->now_us) : agent->now_us;
    run_begin(job->run, run_us, effects);
    catch_up(agent, job, run_us, effects);
}

bool agent_adopt_program(struct agent *agent, const Wafer__RunLaunch *launch)
{
    const Wafer__StartJob *start = launch->start;
    struct job *job;

    if (map_get(&agent->jobs, start->job))
        return false;
    let_in(agent, start->job, start->fence, &job, NULL);
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, start->spec.len, start->spec.data);
    job->is_sharer = has_fraction(spec);
    wafer__job_spec__free_unpacked(spec, NULL);
    job->units = memory_new((start->n_systems + 1) * sizeof(*job->units));
    for (size_t i = 0; i < start->n_systems; i++) /* those that this host still has */
        take_unit(agent, job, start->systems[i], NULL);
    program_init(agent, job, launch->started_us);
    return true;
}

static void on_start(struct agent *agent, const Wafer__StartJob *start,
                     struct agent_effects *effects)
{
    struct job *job;

    if (let_in(agent, start->job, start->fence, &job, effects))
        launch(agent, job, start, effects);
    else if (fence_compare(start->fence, job->term, job->epoch) < 0)
        return;
    else if (job->run)
        run_send_started(job->run, effects);
    else if (job->ended)
        send_end(job, effects);
}

/* What ignores each order still needs power. */
static void stop_run(struct agent *agent, struct job *job, const Wafer__StopJob *stop,
                     struct agent_effects *effects)
{
    const char *off = NULL;

    if (stop->has_power_off && stop->power_off)
        off = agent_switch_off(agent, job, effects);
    if (off) {
        agent_end_run(agent, job, WAFER__CAUSE__SYSTEM_FAILED,
                      "the attempt did not stop, so its systems were powered off", off, effects);
        return;
    }
    if (job->run->faults[WAFER__FAULT_KIND__UNKILLABLE])
        return;
    run_on_stop(job->run, agent->now_us, stop, effects);
    agent_collect(agent, job, effects);
}

static void on_stop(struct agent *agent, const Wafer__StopJob *stop, struct agent_effects *effects)
{
    struct job *job;

    if (let_in(agent, stop->job, stop->fence, &job, effects)) {
        refuse(agent, job, stop->cause, "stopped before it started", NULL, effects);
    } else if (fence_compare(stop->fence, job->term, job->epoch) < 0) {
        return;
    } else if (job->program) {
        program_stop(job, stop, effects);
    } else if (job->run) {
        stop_run(agent, job, stop, effects);
    } else if (job->ended) {
        send_end(job, effects);
    }
}

static void on_ended_ack(struct agent *agent, const Wafer__JobFence *ack)
{
    struct job *job = job_find(agent, ack->job, ack->fence);

    if (!job || !job->ended)
        return;
    wafer__attempt_end__free_unpacked(TAKE(job->ended), NULL);
    agent_file(agent, job);
}

static void on_checkpoint_ack(struct agent *agent, const Wafer__CheckpointAck *ack,
                              struct agent_effects *effects)
{
    struct job *job = job_find(agent, ack->job, ack->fence);

    for (size_t i = 0; job && i < job->written_count; i++) {
        if (job->written[i]->step != ack->step)
            continue;
        bool is_written = job->written[i]->kind == WAFER__CHECKPOINT_REPORT__KIND__WRITTEN;
        forget_written(job, i);
        if (job->run && is_written) {
            /* A run that waits for its next write may lag the agent's clock. */
            int64_t run_us = run_io_end_us(job->run, agent->now_us);
            trainer_log_line(&job->run->log, TRAINER_CTL, run_us, "Checkpoint: step %llu %s",
                             (unsigned long long)ack->step,
                             ack->committed ? "committed" : "dropped by the controller");
            if (ack->cadence)
                run_on_cadence(job->run, run_us, ack->cadence);
            run_flush_log(job->run, effects);
        }
        agent_file(agent, job);
        return;
    }
}

static void on_check(struct agent *agent, const Wafer__CheckSystem *check,
                     struct agent_effects *effects)
{
    const struct unit *unit = units_find(&agent->units, check->system);
    Wafer__SystemChecked *checked = MESSAGE_NEW(Wafer__SystemChecked, system_checked);
    const char *wrong = unit ? unit_wrong(unit) : "the system is not on this host";

    checked->system = text_copy(check->system);
    checked->failed_us = check->failed_us;
    checked->healthy = !wrong;
    checked->detail = text_copy(wrong);
    effects_send(effects)->checked = checked;
}

/* No job has these numbers; the map keeps them for itself. */
static bool is_number(uint64_t job)
{
    return job < UINT64_MAX - 1;
}

void agent_on_message(struct agent *agent, int64_t now_us, const Wafer__ToAgent *message,
                      struct agent_effects *effects)
{
    advance(agent, now_us, effects);
    bool is_first = !agent->is_welcome;
    agent->is_welcome = true;
    if (is_first) /* before the controller's first word nobody here knows the time */
        agent_begin_chances(agent, effects);
    /* Clock, lease and beats are the shell's: it gives the time and calls agent_on_lease_end(). */
    if (message->start && is_number(message->start->job))
        on_start(agent, message->start, effects);
    else if (message->stop && is_number(message->stop->job))
        on_stop(agent, message->stop, effects);
    else if (message->ended_ack && is_number(message->ended_ack->job))
        on_ended_ack(agent, message->ended_ack);
    else if (message->checkpoint_ack && is_number(message->checkpoint_ack->job))
        on_checkpoint_ack(agent, message->checkpoint_ack, effects);
    else if (message->fault)
        agent_on_fault(agent, message->fault, effects);
    else if (message->check)
        on_check(agent, message->check, effects);
}

/* ---- answers of the shell ---- */

static struct job *running_as(const struct agent *agent, uint64_t id, uint64_t term, uint64_t epoch)
{
    struct job *job = is_number(id) ? map_get(&agent->jobs, id) : NULL;

    return job && job->run && job->term == term && job->epoch == epoch ? job : NULL;
}

bool agent_on_written(struct agent *agent, int64_t now_us, uint64_t id, uint64_t term,
                      uint64_t epoch, uint64_t step, int error, const char *why,
                      Wafer__ShardState **shards, size_t shard_count, struct agent_effects *effects)
{
    advance(agent, now_us, effects);
    struct job *job = running_as(agent, id, term, epoch);
    if (!job || job->run->state == RUN_CLEANUP)
        return false;
    int64_t run_us = run_io_end_us(job->run, agent->now_us);
    run_on_written(job->run, run_us, step, error, why, shards, shard_count, effects);
    catch_up(agent, job, run_us, effects);
    return true;
}

void agent_on_read(struct agent *agent, int64_t now_us, uint64_t id, uint64_t term, uint64_t epoch,
                   int error, const char *why, const struct agent_shard *shards, size_t shard_count,
                   struct agent_effects *effects)
{
    advance(agent, now_us, effects);
    struct job *job = running_as(agent, id, term, epoch);
    if (!job)
        return;
    int64_t run_us = run_io_end_us(job->run, agent->now_us);
    run_on_read(job->run, run_us, error, why, shards, shard_count, effects);
    catch_up(agent, job, run_us, effects);
}

size_t agent_running(const struct agent *agent)
{
    return agent->running;
}

void agent_set_speed(struct agent *agent, double reached)
{
    agent->speed = reached;
}

void agent_set_progress(struct agent *agent, int64_t progress_us)
{
    assert(progress_us > 0);
    agent->run_config.progress_us = progress_us;
}
