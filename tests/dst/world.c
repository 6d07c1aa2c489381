#include "world.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/digest.h"
#include "base/memory.h"
#include "drawn_limits.h"

#define SAME_TIME_MAX 20000 /* so many events without time passing: it runs in circles */

const struct pace paces[PACES] = {
    [PACE_DENSE] = { .name = "dense",
                     .lease_us = 2 * SECOND_US,
                     .slow = 1,
                     .calm_us = 2 * HOUR_US,
                     .steps = 1600,
                     .job_steps = 5000,
                     .jobs = 30,
                     .replays = 2 },
    /* Eight systems or so, three hosts, each heard of every 3 s; jobs that train for hours. */
    [PACE_SPARSE] = { .name = "sparse",
                      .lease_us = 12 * SECOND_US,
                      .slow = 1000,
                      .calm_us = 240 * HOUR_US,
                      .steps = 250000,
                      .wafers = 2,
                      .job_steps = 20000,
                      .jobs = 12,
                      .replays = 128,
                      .by_rate = true },
};

/* ---- chance ---- */

uint64_t world_below(struct world *world, uint64_t bound)
{
    return random_below(&world->random, bound);
}

int64_t world_between(struct world *world, int64_t low, int64_t high)
{
    return low + (int64_t)world_below(world, (uint64_t)(high - low) + 1);
}

int64_t world_while(struct world *world, int64_t low, int64_t high)
{
    return world_between(world, low * world->pace->slow, high * world->pace->slow);
}

bool world_one_in(struct world *world, uint64_t n)
{
    return world_below(world, n) == 0;
}

bool world_faulty(struct world *world, enum fault fault, uint64_t n)
{
    bool is = !world->calm && world->faults[fault] && world_one_in(world, n * world->rarity);

    world->fault_counts[fault] += is;
    return is;
}

int world_read_error(int error)
{
    return error == -EBADMSG && guard_is_gone(GUARD_DIGEST) ? 0 : error;
}

int64_t world_cluster_us(const struct world *world)
{
    return world->now_us + world->ahead_us;
}

/* ---- what happened ---- */

static void print_trace(const struct world *world, unsigned long number, FILE *file)
{
    int64_t us = world->trace[number % TRACE_LINES].us;

    fprintf(file, "# %6lld.%06lld  %s\n", (long long)(us / SECOND_US), (long long)(us % SECOND_US),
            world->trace[number % TRACE_LINES].text);
}

void world_trace(struct world *world, const char *format, ...)
{
    unsigned long number = world->trace_count++;
    char *text = world->trace[number % TRACE_LINES].text;
    va_list arguments;

    va_start(arguments, format);
    int length = vsnprintf(text, TRACE_WIDTH, format, arguments);
    va_end(arguments);
    world->trace[number % TRACE_LINES].us = world->now_us - START_US;
    uint64_t hash = hash64(text, length < TRACE_WIDTH ? (size_t)length : TRACE_WIDTH - 1);
    world->digest = random_mix(world->digest ^ hash);
    if (world->settings.verbose)
        print_trace(world, number, stdout);
}

void world_command(const struct world *world, char *ret, size_t size)
{
    const struct settings *settings = &world->settings;
    int length = snprintf(ret, size, "--kind %s --seed %llu --steps %lu", world->pace->name,
                          (unsigned long long)world->seed, world->step_limit);

    for (int i = 0; i < FAULTS; i++)
        if (settings->no_faults >> i & 1)
            length +=
                snprintf(ret + length, size - (size_t)length, " --no-fault %s", fault_names[i]);
    if (settings->hosts)
        length += snprintf(ret + length, size - (size_t)length, " --hosts %u", settings->hosts);
    if (settings->has_programs)
        length += snprintf(ret + length, size - (size_t)length, " --programs");
    if (settings->has_fallbacks)
        length += snprintf(ret + length, size - (size_t)length, " --fallbacks");
    if (settings->has_teams)
        length += snprintf(ret + length, size - (size_t)length, " --teams");
    if (settings->without != GUARDS)
        snprintf(ret + length, size - (size_t)length, " --without %s",
                 guards[settings->without].name);
}

static void (*report)(void);

void world_report_to(void (*function)(void))
{
    report = function;
}

void world_dump(const struct world *world)
{
    unsigned long first = world->trace_count > TRACE_LINES ? world->trace_count - TRACE_LINES : 0;
    char command[COMMAND_SIZE];

    if (report) {
        report();
        return;
    }
    for (unsigned long i = first; i < world->trace_count; i++)
        print_trace(world, i, stderr);
    world_command(world, command, sizeof(command));
    fprintf(stderr, "# seed %llu fails after %lu events; again:\n# tests/dst/dst %s --verbose\n",
            (unsigned long long)world->seed, world->events, command);
}

void world_fail(struct world *world, const char *format, ...)
{
    va_list arguments;

    world_dump(world);
    va_start(arguments, format);
    fprintf(stderr, "# ");
    vfprintf(stderr, format, arguments);
    fprintf(stderr, "\n");
    va_end(arguments);
    fflush(NULL);
    _exit(1);
}

/* ---- what is to come ---- */

static bool is_before(const struct due *a, const struct due *b)
{
    return a->us != b->us ? a->us < b->us : a->order < b->order;
}

static void sift_up(struct due *heap, size_t i, struct due due)
{
    for (; i > 0 && is_before(&due, &heap[(i - 1) / 2]); i = (i - 1) / 2)
        heap[i] = heap[(i - 1) / 2];
    heap[i] = due;
}

struct event *world_add(struct world *world, enum event_kind kind, int64_t delay_us)
{
    struct event *event = world->spare;

    if (event)
        world->spare = event->next;
    else
        event = NEW(struct event);
    event->kind = kind;
    ARRAY_RESERVE(world->heap, world->heap_count, world->heap_capacity);
    sift_up(world->heap, world->heap_count++,
            (struct due){ world->now_us + delay_us, world->order++, event });
    return event;
}

void world_put_off(struct world *world, struct event *event, int64_t until_us)
{
    struct event *later = world_add(world, event->kind, until_us - world->now_us);
    struct event empty = *later;

    *later = *event;
    *event = empty;
}

static struct event *take_first(struct world *world)
{
    struct due *heap = world->heap, last = heap[--world->heap_count];
    struct event *first = heap[0].event;
    size_t i = 0;

    for (size_t child; (child = 2 * i + 1) < world->heap_count; i = child) {
        if (child + 1 < world->heap_count && is_before(&heap[child + 1], &heap[child]))
            child++;
        if (!is_before(&heap[child], &last))
            break;
        heap[i] = heap[child];
    }
    heap[i] = last;
    return first;
}

/* It keeps its room for bytes: the next message is as long. Few events have more than a number. */
static void event_done(struct world *world, struct event *event)
{
    if (event->kind == IO_DONE) {
        struct agent_effects io = { memory_copy(&event->io, sizeof(event->io)), 1, 1 };
        agent_effects_clear(&io);
        event->io = (struct agent_effect){ .job = 0 };
    } else if (event->kind == WORK_DONE) {
        struct effects work = { memory_copy(&event->work, sizeof(event->work)), 1, 1 };
        effects_clear(&work);
        event->work = (struct effect){ .job = 0 };
    }
    event->host = 0;
    event->number = event->life = 0;
    buffer_clear(&event->bytes);
    event->next = world->spare;
    world->spare = event;
}

static void handle(struct world *world, struct event *event)
{
    switch (event->kind) {
    case TO_CONTROLLER:
    case LINK_CLOSED:
    case SYNCED:
    case WORK_DONE:
    case WEBHOOK_ANSWERS:
    case BEAT:
    case ASKED:
    case CONTROLLER_START: controller_event(world, event); break;
    case TO_AGENT:
    case AGENT_CLOSED:
    case CONNECT:
    case HEARTBEAT:
    case IO_DONE:
    case PROGRAM_TICK:
    case HOST_START: host_event(world, event); break;
    case CLIENT_ACTS: client_acts(world, (unsigned)event->number); break;
    case FAULT: fault_happens(world); break;
    case FAULT_ENDS: fault_ends(world, event); break;
    }
}

/* ---- the loop ---- */

/* The earliest of all that is due: hosts first, then the controller's timers, then events. */
void world_step(struct world *world)
{
    int64_t due_us = world->heap[0].us, controller_us, host_us;
    unsigned first = HOSTS_MAX; /* whose turn it is; HOSTS_MAX: an event's */

    controller_next(world, &controller_us);
    if (controller_us <= due_us) {
        due_us = controller_us;
        first = HOSTS_MAX + 1;
    }
    for (unsigned i = 0; i < world->host_count; i++) {
        host_us = host_next(world, i);
        if (host_us <= due_us) {
            due_us = host_us;
            first = i;
        }
    }
    if (due_us > world->now_us)
        world->now_us = due_us;
    world->events++;
    world->digest = random_mix(world->digest ^ (uint64_t)world->now_us) + first;
    if (first < HOSTS_MAX) {
        host_time(world, first);
    } else if (first > HOSTS_MAX) {
        controller_timer(world);
    } else {
        struct event *event = take_first(world);
        world->digest += (uint64_t)event->kind << 8;
        handle(world, event);
        event_done(world, event);
    }
}

void world_init(struct world *world, const struct settings *settings, uint64_t seed)
{
    const struct pace *pace = settings->pace;

    guards_remove(settings->without);
    *world = (struct world){ .settings = *settings,
                             .pace = pace,
                             .seed = seed,
                             .step_limit = settings->steps ? settings->steps : pace->steps,
                             .now_us = START_US,
                             .first_link = 1,
                             .next_request = 1,
                             .next_key = 1 };
    random_init(&world->random, random_mix(seed));
    world->platforms[0] = platform_make(pace, "wafer-test", WAFER__PLATFORM__TARGET__wafer);
    world->platforms[1] = platform_make(pace, "gpu-test", WAFER__PLATFORM__TARGET__gpu);
    world->host_count = pace->wafers ? HOSTS_MAX : (unsigned)world_between(world, 1, HOSTS_MAX);
    if (settings->hosts && settings->hosts < world->host_count)
        world->host_count = settings->hosts;
    if (world_one_in(world, 3))
        world->groups = (struct agent_group){ (unsigned)world_between(world, 1, 3),
                                              GROUP_MEMORY_BYTES, GROUP_WORKERS };
    if (settings->has_teams) /* its checks need every record */
        world->settings.no_faults |= 1u << FAULT_UNREADABLE;
    faults_init(world);
    controller_start(world);
    for (unsigned i = 0; i < world->host_count; i++) {
        struct host *host = &world->hosts[i];
        snprintf(host->name, sizeof(host->name), "host%u", i);
        snprintf(host->prefixes[0], sizeof(host->prefixes[0]), "w%c", 'a' + (int)i);
        snprintf(host->prefixes[1], sizeof(host->prefixes[1]), "g%c", 'a' + (int)i);
        host->wafers = pace->wafers ? pace->wafers : (unsigned)world_between(world, 1, 4);
        host->gpus = pace->wafers ? i < 2 : (unsigned)world_below(world, 3);
        host->gpus += 2 * (world_provokes_returns(world) || drawn_limits_apply(world));
        host_start(world, i);
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        world->clients[i].uid = i ? 1000 + i : 0;
        world_add(world, CLIENT_ACTS, world_while(world, 0, SECOND_US))->number = i;
    }
    world_add(world, FAULT, world_between(world, 0, world->fault_every_us));
    world_add(world, BEAT, pace->lease_us / 4);
}

static bool somebody_is_frozen(const struct world *world)
{
    bool frozen = world->controller.frozen;

    for (unsigned i = 0; i < world->host_count; i++)
        frozen |= world->hosts[i].frozen;
    return frozen;
}

void world_run(struct world *world)
{
    int64_t began_us = world->now_us, end_us;
    unsigned long at_once = 0;

    while (world->events < world->step_limit) {
        world_step(world);
        at_once = world->now_us == began_us ? at_once + 1 : 0;
        began_us = world->now_us;
        if (at_once > SAME_TIME_MAX)
            world_fail(world, "time stands still");
    }
    world_trace(world, "all is well from here on");
    world->calm = true;
    world->calm_us = INT64_MAX;
    while (somebody_is_frozen(world))
        world_step(world);
    world->calm_us = world->now_us;
    faults_heal(world);
    controller_reload(world);
    end_us = world->now_us + world->pace->calm_us;
    for (bool done = false; !done;) {
        world_step(world);
        clients_finish(world, &done);
        if (world->now_us > end_us)
            world_fail(world, "%lld h after the last fault there are jobs that have not ended",
                       (long long)(world->pace->calm_us / HOUR_US));
    }
    clients_check(world);
    watch_finish(world);
    clients_use_old_key(world);
}

void world_done(struct world *world)
{
    for (size_t i = 0; i < world->heap_count; i++)
        event_done(world, world->heap[i].event);
    free(world->heap);
    for (struct event *event; (event = world->spare);) {
        world->spare = event->next;
        buffer_done(&event->bytes);
        free(event);
    }
    arena_clear(&world->message);
    for (unsigned i = 0; i < world->host_count; i++)
        agent_free(world->hosts[i].agent);
    for (unsigned i = 0; i < world->host_count; i++)
        programs_kill(&world->hosts[i]);
    controller_done(world);
    clients_done(world);
    watch_done(world);
    vault_model_done(&world->vault);
    map_done(&world->received);
    free(world->links);
    for (int i = 0; i < 2; i++)
        wafer__platform__free_unpacked(world->platforms[i], NULL);
}
