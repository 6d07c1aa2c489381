/* The processes that host systems, and the links between them and the controller. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "model/job/job.h"
#include "model/message.h"
#include "world.h"

#define SHARDS_MAX   16
#define WRITE_MAX_US (300 * MS_US)

/* ---- links ---- */

struct link *link_get(struct world *world, uint64_t number)
{
    return &world->links[number - 1];
}

static uint64_t link_open(struct world *world, unsigned host)
{
    ARRAY_RESERVE(world->links, world->link_count, world->link_capacity);
    world->links[world->link_count++] =
        (struct link){ .host = host, .agent_up = true, .controller_up = true };
    return world->link_count;
}

/* Whatever is under way on it may arrive or not; the two sides learn of it when they do. */
void link_reset(struct world *world, uint64_t number)
{
    struct link *link = link_get(world, number);

    if (world_one_in(world, 2))
        link->cut[TO_THE_CONTROLLER] = link->cut[TO_THE_AGENT] = true;
    if (link->agent_up)
        world_add(world, AGENT_CLOSED, world_between(world, 0, 50 * MS_US))->number = number;
    if (link->controller_up)
        world_add(world, LINK_CLOSED, world_between(world, 0, 200 * MS_US))->number = number;
}

void link_cut_one_way(struct world *world, uint64_t number, enum direction way, int64_t span_us)
{
    struct link *link = link_get(world, number);

    world_trace(world, "link %llu carries nothing to the %s for %lld ms",
                (unsigned long long)number, way == TO_THE_AGENT ? "agent" : "controller",
                (long long)(span_us / MS_US));
    if (world_one_in(world, 2)) { /* what is sent meanwhile arrives late */
        if (link->last_us[way] < world->now_us + span_us)
            link->last_us[way] = world->now_us + span_us;
        return;
    }
    link->cut[way] = true;
    world_add(world, AGENT_CLOSED, span_us)->number = number;
    world_add(world, LINK_CLOSED, span_us)->number = number;
}

static void send_bytes(struct world *world, enum event_kind kind, uint64_t number,
                       const ProtobufCMessage *message)
{
    struct link *link = link_get(world, number);
    int64_t *last_us = &link->last_us[kind == TO_AGENT];
    int64_t most_us = world_one_in(world, 20) ? DELAY_MAX_US : 5 * MS_US;
    if (world_faulty(world, FAULT_DELAY, 50))
        most_us = world->pace->lease_us << world_below(world, 3);
    int64_t due_us = world->now_us + world_between(world, 50, most_us);
    unsigned copies = world_faulty(world, FAULT_DUPLICATE, 10) ? 2 : 1;

    /* The first message comes first; others may overtake each other, if so much is wrong. */
    if (!link->first_us && kind == TO_CONTROLLER)
        link->first_us = due_us;
    if (kind == TO_CONTROLLER && due_us < link->first_us)
        due_us = link->first_us;
    if (due_us < *last_us && !world_faulty(world, FAULT_REORDER, 5))
        due_us = *last_us;
    if (due_us > *last_us)
        *last_us = due_us;
    for (; copies > 0; copies--) {
        struct event *event = world_add(world, kind, due_us - world->now_us);
        event->number = number;
        message_pack(message, &event->bytes);
        due_us += world_between(world, 0, DELAY_MAX_US / 2);
    }
}

void link_to_agent(struct world *world, uint64_t number, const Wafer__ToAgent *message)
{
    send_bytes(world, TO_AGENT, number, &message->base);
}

/* ---- the process ---- */

/* Cluster time as the agent knows it. */
static int64_t host_cluster_us(const struct world *world, const struct host *host)
{
    return world->now_us + host->ahead_us;
}

static Wafer__HostIdentity *identity_new(const char *machine, unsigned boot, unsigned spool)
{
    Wafer__HostIdentity *identity = message_create(&wafer__host_identity__descriptor);

    identity->machine = text_copy(machine);
    identity->boot = text_format("%s-%u", machine, boot);
    identity->spool = text_format("%s-%u", machine, spool);
    return identity;
}

static void agent_carry_out(struct world *world, unsigned number, struct agent_effects *effects)
{
    struct host *host = &world->hosts[number];

    for (size_t i = 0; i < effects->count; i++) {
        struct agent_effect *effect = &effects->items[i];
        switch (effect->type) {
        case AGENT_SEND:
            if (effect->message->report)
                SET_FIELD(effect->message->report, sent_us,
                          lease_stamp(&host->lease, world->now_us));
            if (effect->message->report && effect->message->report->registration)
                effect->message->report->identity =
                    identity_new(host->name, host->boot, host->spool);
            if (host->link && !effect->message->log) /* the daemon keeps these to itself */
                send_bytes(world, TO_CONTROLLER, host->link, &effect->message->base);
            break;
        case AGENT_WRITE:
        case AGENT_READ: {
            struct event *event =
                world_add(world, IO_DONE, world_between(world, 100, WRITE_MAX_US));
            event->host = number;
            event->life = host->life;
            event->io = *effect;
            *effect = (struct agent_effect){ .type = AGENT_LOG };
            break;
        }
        case AGENT_PROGRAM: program_order(world, number, effect); break;
        case AGENT_RESTART: /* hosts crash here without being asked, and are cut off */
        case AGENT_CUT_OFF:
        case AGENT_LOG: break;
        }
    }
    agent_effects_clear(effects);
}

/* I2: of each job one epoch at most is alive anywhere. A host that is frozen does nothing. */
static void check_alone(struct world *world, unsigned a, unsigned b)
{
    const struct host *one = &world->hosts[a], *other = &world->hosts[b];

    for (size_t i = 0; i < one->running_count && world->now_us < other->orphans_until_us; i++)
        for (size_t k = 0; k < other->orphan_count; k++)
            if (one->running[i].job == other->orphans[k].job)
                world_fail(world, "job %llu runs on %s while it outlives a wiped spool on %s",
                           (unsigned long long)one->running[i].job, one->name, other->name);
    if (one->frozen || other->frozen)
        return;
    for (size_t i = 0; i < one->running_count; i++)
        for (size_t k = a == b ? i + 1 : 0; k < other->running_count; k++)
            if (one->running[i].job == other->running[k].job)
                world_fail(world, "job %llu runs twice: epoch %llu on %s, %llu on %s",
                           (unsigned long long)one->running[i].job,
                           (unsigned long long)one->running[i].epoch, one->name,
                           (unsigned long long)other->running[k].epoch, other->name);
}

/* What runs there, by the word of the agent itself. */
static void see(struct world *world, unsigned number)
{
    struct host *host = &world->hosts[number];
    struct agent_job before[ELEMENTS(host->running)], now[ELEMENTS(host->running)];
    size_t before_count = host->running_count;
    size_t count = agent_jobs(host->agent, now, ELEMENTS(now));
    bool changed = false;

    memcpy(before, host->running, before_count * sizeof(*before));
    host->running_count = host->open_count = 0;
    for (size_t i = 0; i < count; i++) {
        host->open_count += now[i].open_count;
        if (!now[i].runs)
            continue;
        changed |=
            host->running_count >= before_count || before[host->running_count].job != now[i].job;
        /* A start is obeyed once: nothing of one epoch is done again. */
        for (size_t k = 0; k < before_count; k++)
            if (before[k].job == now[i].job && before[k].epoch == now[i].epoch &&
                before[k].step > now[i].step)
                world_fail(world, "job %llu epoch %llu goes back from step %llu to %llu",
                           (unsigned long long)now[i].job, (unsigned long long)now[i].epoch,
                           (unsigned long long)before[k].step, (unsigned long long)now[i].step);
        host->running[host->running_count++] = now[i];
    }
    for (unsigned other = 0; changed && other < world->host_count; other++)
        check_alone(world, number, other);
}

/* Whatever begins or ends there is said: who is silent has changed nothing. */
static void after(struct world *world, unsigned number, struct agent_effects *effects)
{
    if (effects->count == 0)
        return;
    see(world, number);
    agent_carry_out(world, number, effects);
}

void host_start(struct world *world, unsigned number)
{
    struct host *host = &world->hosts[number];
    char boot_id[32];
    const struct agent_pool pools[] = {
        { .name = "wafer",
          .prefix = host->prefixes[0],
          .platform = world->platforms[0],
          .count = host->wafers,
          .group = world->groups },
        { .name = "gpu",
          .prefix = host->prefixes[1],
          .platform = world->platforms[1],
          .count = host->gpus },
    };

    if (host->agent)
        return;
    host->life++;
    snprintf(boot_id, sizeof(boot_id), "%s-%llu", host->name, (unsigned long long)host->life);
    host->agent =
        agent_new(&(struct agent_config){ .host = host->name,
                                          .boot_id = boot_id,
                                          .pools = pools,
                                          .pool_count = 2,
                                          .seed = world->seed,
                                          .filler_bytes = 8,
                                          .progress_us = world->pace->slow * SECOND_US / 2 });
    host->lease = (struct lease){ 0 };
    host->link = 0;
    world_trace(world, "%s starts: %s", host->name, boot_id);
    struct event *event = world_add(world, CONNECT, world_between(world, 0, 100 * MS_US));
    event->host = number;
    event->life = host->life;
}

void host_crash(struct world *world, unsigned number)
{
    struct host *host = &world->hosts[number];

    if (!host->agent)
        return;
    world_trace(world, "%s crashes", host->name);
    for (size_t i = 0; i < world->heap_count; i++) {
        struct event *event = world->heap[i].event;
        if (event->kind == IO_DONE && event->host == number && event->life == host->life &&
            event->io.type == AGENT_WRITE && world_faulty(world, FAULT_TORN_WRITE, 2))
            vault_write(&world->vault, &event->io, world_below(world, event->io.shard_count));
    }
    host->agent = agent_free(host->agent);
    programs_kill(host);
    host->life++;
    host->frozen = false;
    host->running_count = 0;
    if (host->link) {
        link_get(world, host->link)->agent_up = false;
        link_reset(world, host->link);
    }
    host->link = 0;
    host->welcomed = false;
    world_add(world, HOST_START,
              world_between(world, MS_US,
                            world_one_in(world, 3) ? 4 * world->pace->lease_us : SECOND_US / 2))
        ->host = number;
}

void host_wipe(struct world *world, unsigned number)
{
    struct host *host = &world->hosts[number];

    if (!host->agent || !host->lease.runs || world->now_us < host->orphans_until_us)
        return;
    world_trace(world, "%s loses its spool", host->name);
    memcpy(host->orphans, host->running, sizeof(host->orphans));
    host->orphan_count = host->running_count;
    host->orphans_until_us = lease_due_us(&host->lease);
    host->spool++;
    host_crash(world, number);
}

/* Another machine registers under the host's name, without its jobs, and goes away again. */
void host_namesake(struct world *world, unsigned number)
{
    Wafer__ToController message = WAFER__TO_CONTROLLER__INIT;
    Wafer__Report report = WAFER__REPORT__INIT;
    struct host *host = &world->hosts[number];

    if (!world->controller.core || !host->running_count)
        return;
    world_trace(world, "a namesake of %s registers", host->name);
    if (host->link && world_one_in(world, 2))
        link_reset(world, host->link);
    uint64_t link = link_open(world, number);
    link_get(world, link)->agent_up = false;
    report.host = host->name;
    report.boot_id = (char *)"namesake";
    report.registration = true;
    report.identity = identity_new("namesake", 0, 0);
    message.report = &report;
    send_bytes(world, TO_CONTROLLER, link, &message.base);
    wafer__host_identity__free_unpacked(report.identity, NULL);
    world_add(world, LINK_CLOSED, world_between(world, MS_US, SECOND_US))->number = link;
}

void host_freeze(struct world *world, unsigned number, int64_t span_us)
{
    struct host *host = &world->hosts[number];

    if (!host->agent || host->frozen)
        return;
    world_trace(world, "%s is frozen for %lld ms", host->name, (long long)(span_us / MS_US));
    host->frozen = true;
    host->thaw_us = world->now_us + span_us;
    struct event *event = world_add(world, FAULT_ENDS, span_us);
    event->number = FAULT_HOST_FREEZE;
    event->host = number;
    event->life = host->life;
}

/* It looks at its lease before anything else. */
void host_thaw(struct world *world, unsigned number)
{
    struct host *host = &world->hosts[number];

    host->frozen = false;
    world_trace(world, "%s goes on", host->name);
    if (host_next(world, number) <= world->now_us)
        host_time(world, number);
    for (unsigned other = 0; other < world->host_count; other++)
        check_alone(world, number, other);
}

/* The agent's side of its link is gone: it makes another. */
static void lose_link(struct world *world, unsigned number)
{
    struct host *host = &world->hosts[number];

    link_get(world, host->link)->agent_up = false;
    host->link = 0;
    host->welcomed = false;
    struct event *event = world_add(world, CONNECT, world_between(world, MS_US, SECOND_US / 2));
    event->host = number;
    event->life = host->life;
}

static void connect(struct world *world, unsigned number)
{
    struct host *host = &world->hosts[number];
    struct agent_effects effects = { NULL, 0, 0 };

    if (host->link)
        return;
    if (!world->controller.core || host->partition_end_us > world->now_us) {
        struct event *event = world_add(world, CONNECT, world_between(world, MS_US, SECOND_US / 2));
        event->host = number;
        event->life = host->life;
        return;
    }
    host->link = link_open(world, number);
    world_trace(world, "%s makes link %llu", host->name, (unsigned long long)host->link);
    agent_on_link(host->agent, host_cluster_us(world, host), &effects);
    after(world, number, &effects);
    struct event *event = world_add(world, HEARTBEAT, world->pace->lease_us / 4);
    event->host = number;
    event->number = host->link;
}

/* What it is told of the time never takes it back; what falls due by it comes before all else. */
static void take_anchor(struct world *world, unsigned number, const Wafer__ClockAnchor *anchor)
{
    struct host *host = &world->hosts[number];
    int64_t ahead_us = anchor->cluster_us - anchor->boottime_us;

    if (ahead_us <= host->ahead_us)
        return;
    host->ahead_us = ahead_us;
    if (host_next(world, number) <= world->now_us)
        host_time(world, number);
}

static void renew(struct world *world, struct host *host, int64_t echo_us)
{
    lease_renew(&host->lease, guard_is_gone(GUARD_ECHO) ? NULL : &echo_us, world->now_us);
}

static void from_controller(struct world *world, struct event *event)
{
    struct link *link = link_get(world, event->number);
    struct host *host = &world->hosts[link->host];
    struct agent_effects effects = { NULL, 0, 0 };

    if (!link->agent_up || link->cut[TO_THE_AGENT] || !host->agent || host->link != event->number)
        return;
    arena_clear(&world->message);
    const Wafer__ToAgent *message = scratch_unpack(&world->message, &wafer__to_agent__descriptor,
                                                   buffer_data(&event->bytes), event->bytes.length);
    if (message->welcome) {
        host->welcomed = true;
        lease_grant(&host->lease, message->welcome->lease_us);
        renew(world, host, message->welcome->echo_us);
        take_anchor(world, link->host, message->welcome->clock);
    }
    if (message->beat && host->welcomed)
        renew(world, host, message->beat->echo_us);
    if (host->welcomed && host->lease.runs) {
        if (message->clock)
            take_anchor(world, link->host, message->clock);
        if (message->start)
            world_trace(world, "to %s: start job %llu epoch %llu", host->name,
                        (unsigned long long)message->start->job,
                        (unsigned long long)message->start->fence->epoch);
        else if (message->stop)
            world_trace(world, "to %s: stop job %llu epoch %llu, %s%s", host->name,
                        (unsigned long long)message->stop->job,
                        (unsigned long long)message->stop->fence->epoch,
                        cause_name(message->stop->cause), message->stop->now ? ", now" : "");
        agent_on_message(host->agent, host_cluster_us(world, host), message, &effects);
        after(world, link->host, &effects);
    }
}

/* A fault of a system, or a person at the machine itself. */
void host_order(struct world *world, unsigned number, const Wafer__ToAgent *message)
{
    struct agent_effects effects = { NULL, 0, 0 };

    if (!world->hosts[number].agent || world->hosts[number].frozen)
        return;
    agent_on_message(world->hosts[number].agent, host_cluster_us(world, &world->hosts[number]),
                     message, &effects);
    after(world, number, &effects);
}

void host_partition(struct world *world, unsigned number, int64_t span_us)
{
    struct host *host = &world->hosts[number];

    world_trace(world, "%s is cut off for %lld ms", host->name, (long long)(span_us / MS_US));
    host->partition_end_us = world->now_us + span_us;
    if (!host->link)
        return;
    struct link *link = link_get(world, host->link);
    link->cut[TO_THE_CONTROLLER] = link->cut[TO_THE_AGENT] = true;
    /* In the end one side says something that nobody takes. */
    world_add(world, AGENT_CLOSED, span_us)->number = host->link;
    world_add(world, LINK_CLOSED, span_us)->number = host->link;
}

/* ---- reads and writes ---- */

static void write_done(struct world *world, struct host *host, const struct agent_effect *io,
                       struct agent_effects *effects)
{
    Wafer__ShardState states[SHARDS_MAX], *pointers[SHARDS_MAX];
    struct digest digests[SHARDS_MAX];
    size_t count = io->shard_count;

    if (world_faulty(world, FAULT_WRITE_ERROR, 4)) {
        vault_write(&world->vault, io, world_below(world, count));
        agent_on_written(host->agent, host_cluster_us(world, host), io->job, io->term, io->epoch,
                         io->step, -ENOSPC, "no room in the vault", NULL, 0, effects);
        return;
    }
    if (count > SHARDS_MAX)
        world_fail(world, "%zu shards", count);
    for (size_t i = 0; i < count; i++) {
        wafer__shard_state__init(&states[i]);
        digest_of(io->shards[i].bytes, io->shards[i].length, &digests[i]);
        states[i].bytes = (int64_t)io->shards[i].length;
        states[i].digest = (ProtobufCBinaryData){ DIGEST_BYTES, digests[i].bytes };
        pointers[i] = &states[i];
    }
    struct vault_file *file = vault_write(&world->vault, io, count);
    if (world_faulty(world, FAULT_CORRUPT, 10)) {
        file->harmed = true;
        file->shards[0].bytes[world_below(world, file->shards[0].length)] ^= 1;
        world_trace(world, "a write of job %llu step %llu goes wrong", (unsigned long long)io->job,
                    (unsigned long long)io->step);
    }
    agent_on_written(host->agent, host_cluster_us(world, host), io->job, io->term, io->epoch,
                     io->step, 0, NULL, pointers, count, effects);
}

/* What an attempt starts from stays until it has been read. */
static void check_gone(struct world *world, const struct agent_effect *read)
{
    const struct ledger_job *job = ledger_job(&world->controller.ledger, read->job);

    if (job && !job->ended && job->state->n_systems && job->state->epoch == read->epoch)
        world_fail(world, "job %llu epoch %llu is to start from step %llu, which was deleted",
                   (unsigned long long)read->job, (unsigned long long)read->epoch,
                   (unsigned long long)read->step);
}

static void io_done(struct world *world, struct event *event)
{
    struct host *host = &world->hosts[event->host];
    struct agent_effects effects = { NULL, 0, 0 };
    const struct agent_effect *io = &event->io;
    const struct agent_shard *shards = NULL;
    size_t count = 0;

    if (io->type == AGENT_WRITE) {
        write_done(world, host, io, &effects);
    } else {
        int r = world_read_error(vault_read(&world->vault, io->resume, &shards, &count));
        if (r == -ENOENT)
            check_gone(world, io);
        else if (world_faulty(world, FAULT_WRONG_VAULT, 4)) /* it looks where nothing is */
            r = -ENOENT;
        agent_on_read(host->agent, host_cluster_us(world, host), io->job, io->term, io->epoch, r,
                      r < 0 ? strerror(-r) : NULL, shards, count, &effects);
    }
    world_trace(world, "%s: %s of job %llu step %llu is done", host->name,
                io->type == AGENT_WRITE ? "write" : "read", (unsigned long long)io->job,
                (unsigned long long)io->step);
    after(world, event->host, &effects);
}

/* ---- events ---- */

void host_event(struct world *world, struct event *event)
{
    if (event->kind == TO_AGENT || event->kind == AGENT_CLOSED)
        event->host = link_get(world, event->number)->host;
    struct host *host = &world->hosts[event->host];
    struct agent_effects effects = { NULL, 0, 0 };

    if (host->frozen) {
        world_put_off(world, event, host->thaw_us);
        return;
    }
    switch (event->kind) {
    case TO_AGENT: from_controller(world, event); break;
    case AGENT_CLOSED:
        if (world->hosts[event->host].link == event->number)
            lose_link(world, event->host);
        break;
    case CONNECT:
        if (host->agent && event->life == host->life)
            connect(world, event->host);
        break;
    case HEARTBEAT:
        if (host->link != event->number)
            return;
        agent_on_heartbeat(host->agent, host_cluster_us(world, host), &effects);
        after(world, event->host, &effects);
        struct event *next = world_add(world, HEARTBEAT, world->pace->lease_us / 4);
        next->host = event->host;
        next->number = event->number;
        break;
    case IO_DONE:
        if (host->agent && event->life == host->life)
            io_done(world, event);
        break;
    case PROGRAM_TICK:
        if (host->agent && event->life == host->life) {
            program_tick(world, event, &effects);
            after(world, event->host, &effects);
        }
        break;
    case HOST_START: host_start(world, event->host); break;
    default: break;
    }
}

int64_t host_next(const struct world *world, unsigned number)
{
    const struct host *host = &world->hosts[number];

    if (!host->agent || host->frozen)
        return INT64_MAX;
    int64_t agent_us = agent_next_us(host->agent), lease_us = lease_due_us(&host->lease);
    if (agent_us != INT64_MAX)
        agent_us -= host->ahead_us;
    return agent_us < lease_us ? agent_us : lease_us;
}

void host_time(struct world *world, unsigned number)
{
    struct host *host = &world->hosts[number];
    struct agent_effects effects = { NULL, 0, 0 };

    if (lease_due_us(&host->lease) <= world->now_us) {
        world_trace(world, "%s: its lease ends, %zu jobs stop", host->name,
                    agent_running(host->agent));
        lease_end(&host->lease);
        if (!guard_is_gone(GUARD_STOP))
            agent_on_lease_end(host->agent, host_cluster_us(world, host), &effects);
        after(world, number, &effects);
        if (host->link) {
            world_add(world, LINK_CLOSED, world_between(world, 0, 50 * MS_US))->number = host->link;
            lose_link(world, number);
        }
        return;
    }
    agent_on_time(host->agent, host_cluster_us(world, host), &effects);
    after(world, number, &effects);
}
