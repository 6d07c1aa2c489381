/* Programs and their supervisors, in a world with --programs. A program runs for a while and exits
 * with 0. Its last backup then takes another while, during which it offers its systems.
 *
 * A diverging program does not resume. Every attempt saves at the same steps, and then has a NaN
 * loss. Its backups are skipped, so its checkpoints are in place. */
#include <string.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "engine/report/effects.h"
#include "model/message.h"
#include "world.h"

#define DIVERGING "diverge" /* the command of such a program */
enum { SAVE_STEPS = 10, SAVE_COUNT = 2, NAN_STEP = 25 };

struct program {
    bool diverges;
    uint64_t save_count, last_number; /* of its saves; of the job's newest checkpoint */
    Wafer__StartJob *start;
    int64_t started_us; /* in cluster time */
    int64_t exit_us, end_us;
    Wafer__Cause cause; /* NO_CAUSE while it runs */
};

void program_make(struct world *world, Wafer__JobSpec *spec)
{
    static const char *const directories[] = { "/a", "/a/", "/b", "/c-${WAFER_JOB_ID}" };

    wafer__workload__free_unpacked(TAKE(spec->workload), NULL);
    wafer__quality_spec__free_unpacked(TAKE(spec->quality), NULL);
    wafer__stop_spec__free_unpacked(TAKE(spec->stop), NULL);
    wafer__resume_spec__free_unpacked(TAKE(spec->resume), NULL);
    wafer__checkpoint_spec__free_unpacked(TAKE(spec->checkpoint), NULL);
    wafer__data_spec__free_unpacked(TAKE(spec->data), NULL); /* its class could rise */
    spec->program = MESSAGE_NEW(Wafer__Program, program);
    MESSAGE_APPEND(spec->program, command, text_copy(world_one_in(world, 4) ? DIVERGING : "train"));
    spec->checkpoint = MESSAGE_NEW(Wafer__CheckpointSpec, checkpoint_spec);
    spec->checkpoint->output_dir = text_copy(directories[world_below(world, 4)]);
    spec->checkpoint->grace = MESSAGE_NEW(Wafer__Duration, duration);
    spec->checkpoint->grace->us = world_while(world, 1, 3 * SECOND_US);
}

static void tick_soon(struct world *world, unsigned number, uint64_t job)
{
    struct event *event = world_add(world, PROGRAM_TICK, world_while(world, MS_US, 400 * MS_US));

    event->host = number;
    event->life = world->hosts[number].life;
    event->number = job;
}

/* I32: a program has its systems to itself, although backups of earlier ones may go on. */
static void check_systems(struct world *world, const struct host *host,
                          const Wafer__StartJob *start)
{
    size_t cursor = 0;

    for (const struct program *other; (other = map_next(&host->programs, &cursor));)
        for (size_t i = 0; !other->cause && i < other->start->n_systems; i++)
            for (size_t k = 0; k < start->n_systems; k++)
                if (strcmp(other->start->systems[i], start->systems[k]) == 0)
                    world_fail(world, "two programs run on %s", start->systems[k]);
}

static bool is_diverging(const Wafer__StartJob *start)
{
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, start->spec.len, start->spec.data);
    bool diverges = spec->program->n_command && strcmp(spec->program->command[0], DIVERGING) == 0;

    wafer__job_spec__free_unpacked(spec, NULL);
    return diverges;
}

/* As in a supervisor, a checkpoint's number rises even if the step of its save does not. */
static void report_save(struct host *host, struct program *program, struct agent_effects *effects)
{
    Wafer__CheckpointReport report = WAFER__CHECKPOINT_REPORT__INIT;
    Wafer__ResumeState state = WAFER__RESUME_STATE__INIT;
    Wafer__Originals originals = WAFER__ORIGINALS__INIT;
    Wafer__IndexedSave save = WAFER__INDEXED_SAVE__INIT;

    save.path = (char *)"";
    save.step = ++program->save_count * SAVE_STEPS;
    save.modified_ns = program->started_us * 1000 + (int64_t)save.step;
    originals.directory = (char *)"/out";
    originals.save = &save;
    program->last_number = max_u64(save.step, program->last_number + 1);
    SET_FIELD(&state, pieces, true);
    SET_FIELD(&state, file_bytes, 1);
    SET_FIELD(&state, repeats, save.step < program->last_number);
    if (state.repeats)
        SET_FIELD(&state, save_step, save.step);
    report.job = program->start->job;
    report.fence = program->start->fence;
    report.step = program->last_number;
    report.kind = WAFER__CHECKPOINT_REPORT__KIND__FAILED;
    report.detail = (char *)"the vault is full";
    SET_FIELD(&report, may_skip, true);
    report.resume = &state;
    report.originals = &originals;
    agent_on_program_checkpoint(host->agent, &report, effects);
}

void program_order(struct world *world, unsigned number, const struct agent_effect *effect)
{
    struct host *host = &world->hosts[number];
    struct program *program = map_get(&host->programs, effect->job);
    const Wafer__StopJob *stop = effect->order ? effect->order->stop : NULL;

    if (effect->start) {
        check_systems(world, host, effect->start);
        program = NEW(struct program);
        program->start = MESSAGE_COPY(effect->start);
        const Wafer__InPlaceStart *in_place = effect->start->in_place;
        program->diverges = is_diverging(effect->start);
        program->last_number =
            max_u64(effect->start->stored_step, in_place ? in_place->checkpoint->step : 0);
        program->started_us = world->now_us + host->ahead_us;
        program->exit_us = world->now_us + world_while(world, MS_US, 3 * SECOND_US);
        program->end_us = program->exit_us + world_while(world, MS_US, 6 * SECOND_US);
        map_put(&host->programs, effect->job, program);
        tick_soon(world, number, effect->job);
    } else if (program && stop) {
        if (stop->power_off || !program->cause)
            program->end_us = world->now_us;
        if (!program->cause)
            program->cause = stop->cause;
    }
}

static void program_free(struct program *program)
{
    wafer__start_job__free_unpacked(program->start, NULL);
    free(program);
}

void program_tick(struct world *world, const struct event *event, struct agent_effects *effects)
{
    struct host *host = &world->hosts[event->host];
    struct program *program = map_get(&host->programs, event->number);
    Wafer__RunStatus status = WAFER__RUN_STATUS__INIT;
    Wafer__Progress progress = WAFER__PROGRESS__INIT;
    Wafer__AttemptEnd end = WAFER__ATTEMPT_END__INIT;
    Wafer__Trouble trouble = WAFER__TROUBLE__INIT;

    if (!program->cause && !host->lease.runs) {
        program->cause = WAFER__CAUSE__SYSTEM_LOST;
        program->end_us = world->now_us;
    } else if (!program->cause && program->diverges && program->save_count < SAVE_COUNT) {
        report_save(host, program, effects);
    } else if (!program->cause && program->diverges) {
        program->cause = WAFER__CAUSE__NAN_LOSS;
        program->end_us = world->now_us;
    } else if (!program->cause && world->now_us >= program->exit_us) {
        program->cause = WAFER__CAUSE__FINISHED;
    }
    progress.job = end.job = event->number;
    progress.fence = end.fence = program->start->fence;
    progress.time_us = end.time_us = world->now_us + host->ahead_us;
    progress.phase = program->cause ? WAFER__JOB__PHASE__CHECKPOINT : WAFER__JOB__PHASE__EXECUTE;
    SET_FIELD(&progress, finished,
              program->cause == WAFER__CAUSE__FINISHED && program->start->may_free_systems);
    end.cause = program->cause;
    end.step = program->save_count * SAVE_STEPS;
    if (program->cause == WAFER__CAUSE__NAN_LOSS) {
        end.step = trouble.step = trouble.next_batch = NAN_STEP;
        trouble.batch = NAN_STEP - 1;
        end.trouble = &trouble;
    }
    end.started = true;
    SET_FIELD(&end, started_us, program->started_us);
    Wafer__ReplicaEndpoint endpoint = WAFER__REPLICA_ENDPOINT__INIT;
    endpoint.port = 1000;
    endpoint.pem = (char *)"-----BEGIN-----\nAAAA\n";
    endpoint.health = WAFER__REPLICA_ENDPOINT__HEALTH__WORKING;
    progress.endpoint = program->start->replica && !program->cause ? &endpoint : NULL;
    status.progress = &progress;
    status.end = program->cause && world->now_us >= program->end_us ? &end : NULL;
    agent_on_program(host->agent, progress.time_us, event->number, &status, effects);
    if (status.end)
        program_free(map_remove(&host->programs, event->number));
    else
        tick_soon(world, event->host, event->number);
}

void programs_kill(struct host *host)
{
    size_t cursor = 0;

    for (struct program *program; (program = map_next(&host->programs, &cursor));)
        program_free(program);
    map_done(&host->programs);
    host->programs = (struct map)MAP_EMPTY;
}
