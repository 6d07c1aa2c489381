/* Programs and their supervisors, in a world with --programs. A program runs for a while and exits
 * with 0. Its last backup then takes another while, during which it offers its systems. */
#include <string.h>

#include "base/memory.h"
#include "engine/report/effects.h"
#include "model/message.h"
#include "world.h"

struct program {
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
    MESSAGE_APPEND(spec->program, command, text_copy("train"));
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

void program_order(struct world *world, unsigned number, const struct agent_effect *effect)
{
    struct host *host = &world->hosts[number];
    struct program *program = map_get(&host->programs, effect->job);
    const Wafer__StopJob *stop = effect->order ? effect->order->stop : NULL;

    if (effect->start) {
        check_systems(world, host, effect->start);
        program = NEW(struct program);
        program->start = MESSAGE_COPY(effect->start);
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

    if (!program->cause && !host->lease.runs) {
        program->cause = WAFER__CAUSE__SYSTEM_LOST;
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
