#include "core/pilot/pilots.h"

#include <inttypes.h>
#include <string.h>

#include "base/memory.h"
#include "core/attempt/attempts.h"
#include "core/checkpoint/checkpoints.h"
#include "core/governance/compliance.h"
#include "model/pilot/pilot.h"

/* ---- state ---- */

void core_set_costs(struct core *core, const Wafer__Costs *file)
{
    wafer__costs__free_unpacked(core->pilots.costs, NULL);
    core->pilots.costs = file ? MESSAGE_COPY(file) : NULL;
}

static size_t position_of(const struct pilots *pilots, const char *name)
{
    size_t at = 0;

    while (at < pilots->count && strcmp(pilots->items[at]->name, name) != 0)
        at++;
    return at;
}

const Wafer__Pilot *pilot_find(const struct core *core, const char *name)
{
    size_t at = position_of(&core->pilots, name);

    return at < core->pilots.count ? core->pilots.items[at] : NULL;
}

const Wafer__Pilot *pilot_of_first_run(const struct core *core, uint64_t job)
{
    for (size_t i = 0; job && i < core->pilots.count; i++)
        if (core->pilots.items[i]->n_runs && core->pilots.items[i]->runs[0]->job == job)
            return core->pilots.items[i];
    return NULL;
}

bool pilot_may_launch(const Wafer__Pilot *pilot)
{
    return pilot && pilot->state == WAFER__PILOT__STATE__OPEN &&
           pilot->n_runs < pilot_job_count(pilot);
}

Wafer__JobSpec *pilot_template(const Wafer__Pilot *pilot)
{
    Wafer__JobSpec job = *pilot->spec->job;
    Wafer__Program program;

    if (pilot->code)
        job.code = pilot->code;
    if (pilot->snapshot) {
        program = *job.program;
        program.snapshot = pilot->snapshot;
        job.program = &program;
    }
    return MESSAGE_COPY(&job);
}

static void index_run(struct pilots *pilots, Wafer__Pilot *pilot, const Wafer__PilotRun *run)
{
    if (run->has_state)
        map_remove(&pilots->active, run->job);
    else
        map_put(&pilots->active, run->job, pilot);
}

void pilot_change(struct core *core, const Wafer__Pilot *next)
{
    struct pilots *pilots = &core->pilots;
    size_t at = position_of(pilots, next->name);
    Wafer__Pilot *before = at < pilots->count ? pilots->items[at] : NULL;

    if (!before)
        pilots->items = memory_resize(pilots->items, ++pilots->count, sizeof(Wafer__Pilot *));
    hash_exchange(core, before ? &before->base : NULL, &next->base);
    pilots->items[at] = MESSAGE_COPY(next);
    for (size_t i = 0; i < next->n_runs; i++)
        index_run(pilots, pilots->items[at], next->runs[i]);
    wafer__pilot__free_unpacked(before, NULL);
    pilots->due_us = INT64_MIN;
}

static size_t run_position(const Wafer__Pilot *pilot, uint64_t job)
{
    size_t at = 0;

    while (at < pilot->n_runs && pilot->runs[at]->job != job)
        at++;
    return at;
}

const char *core_pilot_name(const struct core *core, uint64_t job)
{
    for (size_t i = 0; i < core->pilots.count; i++)
        if (run_position(core->pilots.items[i], job) < core->pilots.items[i]->n_runs)
            return core->pilots.items[i]->name;
    return NULL;
}

/* The pilot keeps its address, so a caller can end jobs while it walks the runs. */
static void run_change(struct core *core, Wafer__Pilot *pilot, const Wafer__PilotRun *next)
{
    size_t at = run_position(pilot, next->job);
    Wafer__PilotRun *copy = MESSAGE_COPY(next);

    hash_exchange(core, &pilot->base, NULL);
    if (at < pilot->n_runs)
        wafer__pilot_run__free_unpacked(pilot->runs[at], NULL);
    else
        pilot->runs = memory_resize(pilot->runs, ++pilot->n_runs, sizeof(Wafer__PilotRun *));
    pilot->runs[at] = copy;
    hash_exchange(core, NULL, &pilot->base);
    index_run(&core->pilots, pilot, copy);
}

void pilots_apply(struct core *core, const Wafer__Record *record)
{
    struct pilots *pilots = &core->pilots;

    if (record->pilot)
        pilot_change(core, record->pilot);
    size_t at = record->pilot_run ? position_of(pilots, record->pilot_run->pilot) : pilots->count;
    if (record->pilot_run && at < pilots->count)
        run_change(core, pilots->items[at], record->pilot_run->run);

    Wafer__Pilot *pilot = map_count(&pilots->active) ? map_get(&pilots->active, record->job) : NULL;
    if (!pilot)
        return;
    pilots->due_us = INT64_MIN;
    if (record->kind == WAFER__RECORD_KIND__JOB_ENDED && record->job_state) {
        Wafer__PilotRun run = *pilot->runs[run_position(pilot, record->job)];
        SET(&run, state, record->job_state->state);
        SET(&run, cost_micro, job_used(record->job_state)->cost_micro);
        run_change(core, pilot, &run);
    }
}

void pilots_done(struct pilots *pilots)
{
    for (size_t i = 0; i < pilots->count; i++)
        wafer__pilot__free_unpacked(pilots->items[i], NULL);
    free(pilots->items);
    map_done(&pilots->active);
    wafer__costs__free_unpacked(pilots->costs, NULL);
}

/* ---- records ---- */

void pilot_record(struct core *core, Wafer__RecordKind kind, Wafer__Pilot *next, const char *text,
                  const uid_t *uid)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    owned(free) char *line = text_format("pilot %s: %s", next->name, text);

    record.kind = kind;
    record.pilot = next;
    record.text = line;
    if (uid)
        SET(&record, uid, *uid);
    core_record(core, &record);
}

void pilot_record_run(struct core *core, const Wafer__Pilot *pilot, Wafer__PilotRun *run)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__PilotRunChange change = WAFER__PILOT_RUN_CHANGE__INIT;
    owned(free) char *text = text_format("pilot %s: %s, seed %" PRIu64, pilot->name,
                                         pilot_kind_name(run->kind), run->seed);
    bool is_new = run_position(pilot, run->job) == pilot->n_runs;

    change.pilot = pilot->name;
    change.run = run;
    record.kind =
        is_new ? WAFER__RECORD_KIND__PILOT_RUN_ADDED : WAFER__RECORD_KIND__PILOT_RUN_CHANGED;
    record.pilot_run = &change;
    record.text = text;
    SET(&record, job, run->job);
    core_record(core, &record);
}

/* ---- budget and end date ---- */

static struct job *active_job(const struct core *core, const Wafer__PilotRun *run)
{
    struct job *job = run->has_state ? NULL : core_job(core, run->job);

    return job && !job_state_is_terminal(job->state.state) ? job : NULL;
}

int64_t pilot_spent(const struct core *core, const Wafer__Pilot *pilot)
{
    int64_t micro = 0;

    for (size_t i = 0; i < pilot->n_runs; i++) {
        const struct job *job = active_job(core, pilot->runs[i]);
        micro += job ? job_used(&job->state)->cost_micro + attempt_cost(core, job, core->now_us)
                     : pilot->runs[i]->cost_micro;
    }
    return micro;
}

/* When the running jobs will have spent `left_micro`, or the end date if that is earlier. */
static int64_t next_check_us(const struct core *core, const Wafer__Pilot *pilot, int64_t left_micro)
{
    __int128 hourly_micro = 0;
    int64_t end_us = pilot->spec->end->us;

    for (size_t i = 0; i < pilot->n_runs; i++) {
        const struct job *job = active_job(core, pilot->runs[i]);
        if (job)
            hourly_micro += attempt_cost(core, job, core->now_us + HOUR_US) -
                            attempt_cost(core, job, core->now_us);
    }
    if (hourly_micro <= 0)
        return end_us;
    __int128 due_us = core->now_us + (__int128)left_micro * (int64_t)HOUR_US / hourly_micro + 1;
    return due_us < end_us ? (int64_t)due_us : end_us;
}

void pilot_end(struct core *core, const Wafer__Pilot *pilot, Wafer__Pilot__State state,
               const char *reason, const uid_t *uid)
{
    owned(free) char *text =
        text_format("%s%s%s", pilot_state_name(state), reason ? ": " : "", reason ? reason : "");
    owned(free) char *detail = text_format("pilot %s: %s", pilot->name, text);
    owned(free) Wafer__Time *now = view_time(core->now_us);

    for (size_t i = 0; i < pilot->n_runs; i++) {
        struct job *job = active_job(core, pilot->runs[i]);
        if (job && job_has_systems(job))
            attempt_stop(core, job, WAFER__CAUSE__CANCELLED, true, 0, detail, uid);
        else if (job)
            job_end(core, job, WAFER__JOB__STATE__CANCELLED, WAFER__CAUSE__CANCELLED, detail, uid);
    }
    if (pilot->n_runs)
        compliance_note_subject(core, pilot->runs[0]->job);
    Wafer__Pilot next = *pilot;
    next.state = state;
    next.ended_at = now;
    next.reason = reason ? (char *)reason : next.reason;
    next.costs = state == WAFER__PILOT__STATE__CLOSED ? core->pilots.costs : NULL;
    pilot_record(core, WAFER__RECORD_KIND__PILOT_ENDED, &next, text, uid);
}

/* ---- drills ---- */

static void move_to_baseline(struct core *core, const Wafer__Pilot *pilot, const struct job *job)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState next = job->state;
    owned(free) char *text = text_format("to pool %s: pilot drill", pilot->spec->baseline->pool);

    next.next_queue = pilot->spec->baseline->pool;
    SET(&next, systems_count, pilot->setting->baseline->systems);
    SET(&next, version, next.version + 1);
    record.kind = WAFER__RECORD_KIND__JOB_MOVED;
    record.job_state = &next;
    record.text = text;
    SET(&record, job, next.id);
    core_record(core, &record);
}

/* Kill the job without a last save once an earlier save is verified. Unlike a fault, this needs no
 * operator and does not count against the system's health. */
static void advance_drill(struct core *core, const Wafer__Pilot *pilot, Wafer__PilotRun run)
{
    bool moves = run.kind == RUN_KIND(fallback_drill);
    struct job *job = moves || run.kind == RUN_KIND(crash_drill) ? active_job(core, &run) : NULL;

    if (!job)
        return;
    if (job_progress(job)->restart_warned && !run.ignored_checkpoint) {
        SET(&run, ignored_checkpoint, true);
        pilot_record_run(core, pilot, &run);
    }
    if (job->state.state == WAFER__JOB__STATE__HELD && job_used(&job->state)->accepts_start) {
        job_end(core, job, WAFER__JOB__STATE__FAILED, WAFER__CAUSE__CONFIG,
                "the program did not continue from its save", NULL);
        return;
    }
    const Wafer__CheckpointState *from = checkpoint_to_resume(job);
    const struct pool *other = core_pool(core, pilot->spec->baseline->pool);
    if (run.has_killed_attempt || job->state.state != WAFER__JOB__STATE__RUNNING)
        return;
    if (!from || !checkpoint_suits_drill(from) || from->step == job->spec->terms.max_steps)
        return;
    if (moves && !(other && pool_accepts_job(other, job)))
        return;
    SET(&run, killed_attempt, job->state.attempt);
    pilot_record_run(core, pilot, &run);
    attempt_stop(core, job, WAFER__CAUSE__REQUEUED, true, 0, "killed by a pilot drill", NULL);
    if (moves)
        move_to_baseline(core, pilot, job);
}

/* Returns when the pilot is due again. */
static int64_t settle(struct core *core, const Wafer__Pilot *pilot)
{
    if (pilot->state != WAFER__PILOT__STATE__OPEN)
        return INT64_MAX;
    int64_t left_micro = pilot->spec->budget->micro - pilot_spent(core, pilot);
    if (left_micro <= 0 && pilot_runs_jobs(pilot->spec)) {
        pilot_end(core, pilot, WAFER__PILOT__STATE__BUDGET_SPENT, "the budget is spent", NULL);
        return INT64_MAX;
    }
    if (core->now_us >= pilot->spec->end->us) {
        pilot_end(core, pilot, WAFER__PILOT__STATE__EXPIRED, "the end date has passed", NULL);
        return INT64_MAX;
    }
    for (size_t i = 0; i < pilot->n_runs; i++)
        advance_drill(core, pilot, *pilot->runs[i]);
    return next_check_us(core, pilot, left_micro);
}

void pilots_settle(struct core *core)
{
    int64_t due_us = INT64_MAX;

    if (core->now_us < core->pilots.due_us)
        return;
    for (size_t i = 0; i < core->pilots.count; i++) {
        int64_t next_us = settle(core, core->pilots.items[i]);
        due_us = next_us < due_us ? next_us : due_us;
    }
    core->pilots.due_us = due_us;
}
