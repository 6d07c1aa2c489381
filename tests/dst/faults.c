/* What goes wrong, and when. Each seed has each kind of fault or not, with p = 1/2, and a pace of
 * its own, or in a sparse world a rate of each kind: so that some runs are all crashes, and some
 * have one fault in a long quiet. */
#include "world.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"
#include "model/fault.h"

/* All leaps of a clock together: who asks again under his key has the day that it is kept. */
#define AHEAD_MOST_US (20 * HOUR_US)

const char *const fault_names[FAULTS] = {
    [FAULT_CONTROLLER_CRASH] = "controller-crash",
    [FAULT_HOST_CRASH] = "host-crash",
    [FAULT_SYSTEM_CRASH] = "system-crash",
    [FAULT_SYSTEM_ILL] = "system-ill",
    [FAULT_LINK_RESET] = "link-reset",
    [FAULT_PARTITION] = "partition",
    [FAULT_DUPLICATE] = "duplicate",
    [FAULT_REORDER] = "reorder",
    [FAULT_TORN_WRITE] = "torn-write",
    [FAULT_WRITE_ERROR] = "write-error",
    [FAULT_CORRUPT] = "corrupt",
    [FAULT_MANIFEST_ERROR] = "manifest-error",
    [FAULT_DELETE_ERROR] = "delete-error",
    [FAULT_JOURNAL_FULL] = "journal-full",
    [FAULT_LOST_REPLY] = "lost-reply",
    [FAULT_CONTROLLER_FREEZE] = "controller-freeze",
    [FAULT_HOST_FREEZE] = "host-freeze",
    [FAULT_ONE_WAY] = "one-way",
    [FAULT_DELAY] = "delay",
    [FAULT_UNREADABLE] = "unreadable",
    [FAULT_WEBHOOK] = "webhook",
    [FAULT_WRONG_VAULT] = "wrong-vault",
    [FAULT_CLOCK_JUMP] = "clock-jump",
    [FAULT_NAMESAKE] = "namesake",
    [FAULT_WIPED_SPOOL] = "wiped-spool",
};

/* In a sparse world: the lowest rate in 1000 hours, and how often it may be doubled. Of a system
 * there are eight, of a host and its link three. */
static const struct {
    unsigned units, low, doublings;
} rates[STRIKES] = {
    [FAULT_CONTROLLER_CRASH] = { 1, 1000, 7 }, [FAULT_CONTROLLER_FREEZE] = { 1, 100, 7 },
    [FAULT_HOST_CRASH] = { 3, 10, 8 },         [FAULT_HOST_FREEZE] = { 3, 10, 7 },
    [FAULT_SYSTEM_CRASH] = { 8, 1, 10 },       [FAULT_SYSTEM_ILL] = { 8, 10, 9 },
    [FAULT_LINK_RESET] = { 3, 100, 7 },        [FAULT_PARTITION] = { 3, 100, 7 },
    [FAULT_ONE_WAY] = { 3, 100, 7 },           [FAULT_CORRUPT] = { 1, 10, 7 },
    [FAULT_JOURNAL_FULL] = { 1, 10, 7 },       [FAULT_CLOCK_JUMP] = { 1, 10, 7 },
    [FAULT_NAMESAKE] = { 3, 10, 7 },           [FAULT_WIPED_SPOOL] = { 3, 10, 7 },
};

void faults_init(struct world *world)
{
    uint64_t sum = 0;

    for (int i = 0; i < FAULTS; i++)
        world->faults[i] = world_one_in(world, 2) && !(world->settings.no_faults >> i & 1);
    for (int i = 0; i < STRIKES; i++) {
        world->fault_rates[i] = 1;
        if (world->pace->by_rate)
            world->fault_rates[i] = world->faults[i]
                                        ? rates[i].units * (uint64_t)rates[i].low
                                              << world_below(world, rates[i].doublings + 1)
                                        : 0;
        sum += world->fault_rates[i];
    }
    world->rarity = world->pace->by_rate ? 1ull << world_below(world, 11) : 1;
    if (world->pace->by_rate)
        world->fault_every_us = 1000 * HOUR_US / (int64_t)(sum + 1);
    else /* log-uniform between 1/16 s and 8 s */
        world->fault_every_us = (SECOND_US / 16) << world_below(world, 8);
}

static enum fault some_fault(struct world *world)
{
    uint64_t sum = 0;
    int fault = 0;

    for (int i = 0; i < STRIKES; i++)
        sum += world->fault_rates[i];
    if (!sum)
        return FAULTS;
    for (uint64_t at = world_below(world, sum); at >= world->fault_rates[fault]; fault++)
        at -= world->fault_rates[fault];
    return (enum fault)fault;
}

static void order_for(struct world *world, unsigned number, unsigned system, Wafer__FaultKind kind,
                      int64_t span_us)
{
    const struct host *host = &world->hosts[number];
    Wafer__InjectFault fault = WAFER__INJECT_FAULT__INIT;
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    Wafer__Duration span = WAFER__DURATION__INIT;
    char name[16];

    snprintf(name, sizeof(name), "%s%u", host->prefixes[system >= host->wafers],
             (system >= host->wafers ? system - host->wafers : system) + 1);
    world_trace(world, "system %s: %s", name,
                kind == WAFER__FAULT_KIND__HEAL ? "heal" : fault_kind_name(kind));
    world->spiked |= kind == WAFER__FAULT_KIND__SPIKE;
    span.us = span_us;
    fault.system = name;
    fault.kind = kind;
    fault.for_ = span_us ? &span : NULL;
    message.fault = &fault;
    host_order(world, number, &message);
}

static void system_order(struct world *world, unsigned number, Wafer__FaultKind kind,
                         int64_t span_us)
{
    const struct host *host = &world->hosts[number];

    order_for(world, number, (unsigned)world_below(world, host->wafers + host->gpus), kind, span_us);
}

static void journal_full(struct world *world, bool full)
{
    struct input input = { .type = full ? INPUT_JOURNAL_FULL : INPUT_JOURNAL_ROOM };

    if (!world->controller.core || world->controller.full == full)
        return;
    if (world->controller.frozen) {
        if (!full)
            world_add(world, FAULT_ENDS, world->controller.thaw_us - world->now_us)->number =
                FAULT_JOURNAL_FULL;
        return;
    }
    world_trace(world, "the journal %s", full ? "is full" : "has room again");
    world->controller.full = full;
    controller_step(world, &input);
}

static void corrupt_one(struct world *world)
{
    if (!world->vault.count)
        return;
    struct vault_file *file = &world->vault.files[world_below(world, world->vault.count)];
    struct agent_shard *shard = &file->shards[world_below(world, file->count)];
    if (!shard->bytes || !shard->length)
        return;
    file->harmed = true;
    shard->bytes[world_below(world, shard->length)] ^= (uint8_t)(1 << world_below(world, 8));
    world_trace(world, "job %llu step %llu epoch %llu rots", (unsigned long long)file->job,
                (unsigned long long)file->step, (unsigned long long)file->epoch);
}

/* Log-uniform, from a twentieth of a second to about two minutes. */
static int64_t freeze_us(struct world *world)
{
    return world_between(world, 1, (50 * MS_US) << world_below(world, 12));
}

/* Of a link: up to three leases; in a sparse world up to two hours. */
static int64_t cut_us(struct world *world)
{
    if (world->pace->by_rate)
        return world_between(world, MS_US, SECOND_US << world_below(world, 14));
    return world_between(world, MS_US, 3 * world->pace->lease_us);
}

/* Whole seconds, log-uniform up to about an hour: the controller's cluster time goes on from there,
 * as after a sleep of its machine, or a start that finds the wall clock set right. Agents are told
 * at once, or when it leaps again or a controller starts. */
static void clock_jump(struct world *world)
{
    int64_t span_us = world_between(world, 1, 1ll << world_below(world, 13)) * SECOND_US;

    if (world->ahead_us + span_us > AHEAD_MOST_US)
        return;
    world->ahead_us += span_us;
    world_trace(world, "the clock leaps %lld s ahead", (long long)(span_us / SECOND_US));
    if (world_one_in(world, 2) && world->controller.core && !world->controller.frozen)
        controller_clock(world);
}

static const Wafer__FaultKind ills[] = {
    WAFER__FAULT_KIND__HANG,          WAFER__FAULT_KIND__SLOW,
    WAFER__FAULT_KIND__FLAP,          WAFER__FAULT_KIND__STARVE,
    WAFER__FAULT_KIND__STORE_SLOW,    WAFER__FAULT_KIND__STORE_FULL,
    WAFER__FAULT_KIND__MISSING_SHARD, WAFER__FAULT_KIND__DUPLICATE_SHARD,
    WAFER__FAULT_KIND__NAN,           WAFER__FAULT_KIND__SPIKE,
    WAFER__FAULT_KIND__BUG,           WAFER__FAULT_KIND__UNKILLABLE,
};

/* In a job of one or two systems nobody can see what an odd one spoils: only some worlds have it,
 * and in these digests say nothing. */
static Wafer__FaultKind some_ill(struct world *world)
{
    if (world->seed % 8 != 5 || !world_one_in(world, 3))
        return ills[world_below(world, ELEMENTS(ills))];
    world->spoilt = true;
    return WAFER__FAULT_KIND__OUTLIER;
}

static void strike(struct world *world, enum fault fault, unsigned host)
{
    switch (fault) {
    case FAULT_CONTROLLER_CRASH:
        if (world->controller.core)
            controller_crash(world);
        break;
    case FAULT_HOST_CRASH:
        host_crash(world, host);
        if (!world->hosts[host].agent && world_one_in(world, 3)) { /* a reboot, without a disk */
            world->hosts[host].boot++;
            world->hosts[host].spool++;
            world->hosts[host].orphan_count = 0;
        }
        break;
    case FAULT_NAMESAKE: host_namesake(world, host); break;
    case FAULT_WIPED_SPOOL: host_wipe(world, host); break;
    case FAULT_SYSTEM_CRASH:
        system_order(world, host,
                     world_one_in(world, 3) ? WAFER__FAULT_KIND__HEAL : WAFER__FAULT_KIND__CRASH,
                     world_one_in(world, 4) ? 0 : world_while(world, 1, 20 * SECOND_US));
        break;
    case FAULT_SYSTEM_ILL: /* it is up, and something is wrong */
        system_order(world, host, some_ill(world),
                     world->pace->by_rate ? world_while(world, 1, 20 * SECOND_US)
                                          : world_between(world, 1, 240 * SECOND_US));
        break;
    case FAULT_LINK_RESET:
        if (world->hosts[host].link) {
            world_trace(world, "link %llu is reset", (unsigned long long)world->hosts[host].link);
            link_reset(world, world->hosts[host].link);
        }
        break;
    case FAULT_PARTITION: host_partition(world, host, cut_us(world)); break;
    case FAULT_CONTROLLER_FREEZE: controller_freeze(world, freeze_us(world)); break;
    case FAULT_HOST_FREEZE: host_freeze(world, host, freeze_us(world)); break;
    case FAULT_ONE_WAY:
        if (world->hosts[host].link)
            link_cut_one_way(world, world->hosts[host].link, (enum direction)world_below(world, 2),
                             cut_us(world));
        break;
    case FAULT_CORRUPT: corrupt_one(world); break;
    case FAULT_JOURNAL_FULL:
        journal_full(world, true);
        world_add(world, FAULT_ENDS, world_between(world, MS_US, 10 * SECOND_US))->number = fault;
        break;
    case FAULT_CLOCK_JUMP: clock_jump(world); break;
    default: break;
    }
}

/* All wafers fail about every 15 s. */
static void provoke_returns(struct world *world)
{
    if (!world_one_in(world, 1 + 15 * SECOND_US / world->fault_every_us))
        return;
    int64_t span_us = world_while(world, 4 * SECOND_US, 8 * SECOND_US);
    for (unsigned host = 0; host < world->host_count; host++)
        for (unsigned system = 0; system < world->hosts[host].wafers; system++)
            order_for(world, host, system, WAFER__FAULT_KIND__CRASH, span_us);
}

void fault_happens(struct world *world)
{
    if (world->calm)
        return;
    if (world_one_in(world, 4)) /* before: there may be nobody left to make one */
        controller_snapshot(world);
    enum fault fault = some_fault(world);
    unsigned host = (unsigned)world_below(world, world->host_count);
    if (fault < FAULTS && world->faults[fault]) {
        world->fault_counts[fault]++;
        strike(world, fault, host);
    }
    if (world_provokes_returns(world))
        provoke_returns(world);
    if (world_one_in(world, 4 * world->pace->replays))
        controller_image(world);
    world_add(world, FAULT, world_between(world, 1, 2 * world->fault_every_us));
}

void fault_ends(struct world *world, const struct event *event)
{
    if (event->number == FAULT_JOURNAL_FULL)
        journal_full(world, false);
    else if (event->number == FAULT_HOST_FREEZE && event->life == world->hosts[event->host].life)
        host_thaw(world, event->host);
    else if (event->number == FAULT_CONTROLLER_FREEZE && event->life == world->controller.life)
        controller_thaw(world);
    else if (event->number == FAULT_CONTROLLER_CRASH)
        strike(world, FAULT_CONTROLLER_CRASH, 0);
}

void faults_note_recall(struct world *world, bool has_recalled_job)
{
    bool is_new = has_recalled_job && !world->has_recalled_job;

    world->has_recalled_job = has_recalled_job;
    if (is_new && !(world->settings.no_faults >> FAULT_CONTROLLER_CRASH & 1) && world_one_in(world, 2))
        world_add(world, FAULT_ENDS, world_between(world, 1, 200 * MS_US))->number =
            FAULT_CONTROLLER_CRASH;
}

void faults_heal(struct world *world)
{
    journal_full(world, false);
    for (unsigned i = 0; i < world->host_count; i++) {
        struct host *host = &world->hosts[i];
        Wafer__InjectFault fault = WAFER__INJECT_FAULT__INIT;
        Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
        char name[16];
        if (host->partition_end_us > world->now_us)
            host->partition_end_us = world->now_us;
        fault.kind = WAFER__FAULT_KIND__HEAL;
        fault.system = name;
        message.fault = &fault;
        for (unsigned system = 0; system < host->wafers + host->gpus; system++) {
            snprintf(name, sizeof(name), "%s%u", host->prefixes[system >= host->wafers],
                     (system >= host->wafers ? system - host->wafers : system) + 1);
            host_order(world, i, &message);
        }
    }
}
