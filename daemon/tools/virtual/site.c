#include "virtual/site.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "engine/lease.h"
#include "model/message.h"
#include "virtual/vault.h"

#define DELAY_US 5000
#define DAMAGED  "the checkpoint is missing or damaged"

struct virtual_host {
    const struct agent_pool *pool;
    struct agent *agent;
    struct lease lease;
    uint64_t link;
    int64_t cut_until_us; /* INT64_MAX: it is connected */
    bool must_restart;
};

/* A message or an operation of the vault that is under way. */
struct transfer {
    enum { TO_CORE, TO_AGENT, CORE_IO, AGENT_IO } kind;
    int64_t due_us;
    struct virtual_host *host;     /* NULL for CORE_IO */
    uint64_t link;                 /* a message is lost with its link */
    ProtobufCMessage *message;     /* TO_CORE, TO_AGENT */
    struct effects core_io;        /* one effect */
    struct agent_effects agent_io; /* likewise */
};

struct virtual_site {
    struct virtual_config config;
    struct virtual_host *hosts;
    size_t host_count, cut_count;
    struct map vaults; /* by job, because the model searches its files linearly */
    int64_t now_us, mono_us, heartbeat_us;
    uint64_t last_link;
    struct transfer *transfers; /* a FIFO queue, because all take the same time */
    size_t first, count, capacity;
    Wafer__Response *reply;
    const char *unsupported; /* what was asked for, or NULL */
};

static void transfer_done(struct transfer *transfer)
{
    protobuf_c_message_free_unpacked(transfer->message, NULL);
    effects_clear(&transfer->core_io);
    agent_effects_clear(&transfer->agent_io);
}

static void enqueue(struct virtual_site *site, struct transfer transfer)
{
    if (site->first && site->first + site->count == site->capacity) {
        memmove(site->transfers, site->transfers + site->first, site->count * sizeof(transfer));
        site->first = 0;
    }
    ARRAY_RESERVE(site->transfers, site->count, site->capacity);
    transfer.due_us = site->now_us + DELAY_US;
    transfer.link = transfer.host ? transfer.host->link : 0;
    site->transfers[site->first + site->count++] = transfer;
}

static bool leases_run(const struct virtual_site *site)
{
    return site->config.sends_all_heartbeats || site->cut_count;
}

static void want_next_heartbeat(struct virtual_site *site)
{
    int64_t period_us = lease_heartbeat_us(site->config.lease_us);

    site->heartbeat_us = min_i64(site->heartbeat_us, (site->now_us / period_us + 1) * period_us);
}

static struct vault_model *vault_of(struct virtual_site *site, uint64_t job)
{
    if (!map_get(&site->vaults, job))
        map_put(&site->vaults, job, NEW(struct vault_model));
    return map_get(&site->vaults, job);
}

/* ---- the core ---- */

/* The host that can be reached over this link, or NULL. */
static struct virtual_host *connected_host(const struct virtual_site *site, uint64_t link)
{
    for (size_t i = 0; i < site->host_count; i++)
        if (site->hosts[i].link == link && site->hosts[i].cut_until_us == INT64_MAX)
            return &site->hosts[i];
    return NULL;
}

static void on_core_effect(struct virtual_site *site, struct effect *effect)
{
    struct virtual_host *host = connected_host(site, effect->link);

    switch (effect->type) {
    case EFFECT_AGENT:
        if (host)
            enqueue(site, (struct transfer){ TO_AGENT, .host = host,
                                             .message = &TAKE(effect->to_agent)->base });
        return;
    case EFFECT_COMMIT_MANIFEST:
    case EFFECT_VERIFY:
    case EFFECT_DELETE:
        enqueue(site, (struct transfer){
                          CORE_IO, .core_io = { memory_copy(effect, sizeof(*effect)), 1, 1 } });
        *effect = (struct effect){ .type = EFFECT_CHANGED };
        return;
    case EFFECT_REPLY:
        wafer__response__free_unpacked(site->reply, NULL);
        site->reply = TAKE(effect->response);
        return;
    case EFFECT_CHANGED: return; /* no client watches */
    case EFFECT_NOTIFY: site->unsupported = "a notification"; return;
    case EFFECT_CALENDAR: site->unsupported = "a reservation"; return;
    case EFFECT_DROP_LINK:
        if (host) /* one that is cut off gets a new link anyway */
            site->unsupported = "a rejected agent";
        return;
    case EFFECT_HISTORY:
    case EFFECT_SUBSCRIBE:
    case EFFECT_LOGS:
    case EFFECT_READ:
    case EFFECT_STARTED: site->unsupported = "a query of the history"; return;
    }
}

static void from_core(struct virtual_site *site, struct records *records, struct effects *effects)
{
    for (size_t i = 0; i < records->count; i++) {
        const Wafer__Record *record = records->items[i];
        if (record->kind != WAFER__RECORD_KIND__CHECKPOINT_CHANGED &&
            record->kind != WAFER__RECORD_KIND__JOB_PROGRESS)
            want_next_heartbeat(site);
        site->config.on_record(site->config.userdata, record);
    }
    for (size_t i = 0; i < effects->count; i++)
        on_core_effect(site, &effects->items[i]);
    records_clear(records);
    effects_clear(effects);
}

static void step(struct virtual_site *site, struct input *input)
{
    struct records records = { .items = NULL };
    struct effects effects = { .items = NULL };

    input->time_us = site->now_us;
    input->mono_us = site->mono_us;
    core_step(site->config.core, input, &records, &effects);
    from_core(site, &records, &effects);
}

static void tell_core(struct virtual_site *site, struct virtual_host *host,
                      const Wafer__ToController *message)
{
    if (message->report)
        lease_renew(&host->lease, NULL, site->mono_us);
    step(site, &(struct input){ .type = INPUT_AGENT, .agent = { host->link, message } });
}

static void finish_core_io(struct virtual_site *site, const struct effect *work)
{
    const Wafer__CheckpointState *state = work->manifest->checkpoint;
    struct vault_model *vault = vault_of(site, state->job);
    struct input input = { .verdict = { .checkpoint = work->checkpoint } };
    struct digest digest;

    if (work->type == EFFECT_COMMIT_MANIFEST) {
        input.type = INPUT_MANIFEST;
        input.verdict.error = vault_commit(vault, work->manifest, &digest);
        input.verdict.manifest_digest = digest.bytes;
    } else if (work->type == EFFECT_VERIFY) {
        input.type = INPUT_VERIFIED;
        input.verdict.error =
            vault_check(vault, state, work->has_manifest_digest ? work->manifest_digest : NULL);
    } else {
        const struct vault_file *file = vault_find(vault, state);
        input.type = INPUT_DELETED;
        if (file && (work->checkpoint || !file->manifest))
            vault_remove(vault, state);
    }
    input.verdict.text = input.verdict.error ? DAMAGED : NULL;
    if (work->checkpoint)
        step(site, &input);
}

/* ---- the hosts ---- */

/* The core dates a lost attempt by its last sign of life, so it gets the heartbeat that precedes a
 * restart or a partition. The agent is at the current time, and so has no other effect. */
static void send_last_heartbeat(struct virtual_site *site, struct virtual_host *host)
{
    struct agent_effects effects = { .items = NULL };

    if (host->cut_until_us != INT64_MAX)
        return;
    agent_on_heartbeat(host->agent, site->now_us, &effects);
    tell_core(site, host, effects.items[effects.count - 1].message);
    agent_effects_clear(&effects);
}

static void cut_off(struct virtual_site *site, struct virtual_host *host, int64_t until_us)
{
    bool is_connected = host->cut_until_us == INT64_MAX;

    send_last_heartbeat(site, host);
    site->cut_count += is_connected;
    host->cut_until_us = is_connected ? until_us : max_i64(host->cut_until_us, until_us);
    want_next_heartbeat(site);
}

static void from_agent(struct virtual_site *site, struct virtual_host *host,
                       struct agent_effects *effects)
{
    for (size_t i = 0; i < effects->count; i++) {
        struct agent_effect *effect = &effects->items[i];
        switch (effect->type) {
        case AGENT_SEND:
            enqueue(site, (struct transfer){ TO_CORE, .host = host,
                                             .message = &TAKE(effect->message)->base });
            break;
        case AGENT_WRITE:
        case AGENT_READ:
            enqueue(site, (struct transfer){
                              AGENT_IO, .host = host,
                              .agent_io = { memory_copy(effect, sizeof(*effect)), 1, 1 } });
            *effect = (struct agent_effect){ .type = AGENT_LOG };
            break;
        case AGENT_LOG: break;
        case AGENT_RESTART: host->must_restart = true; break;
        case AGENT_CUT_OFF: cut_off(site, host, effect->until_us); break;
        case AGENT_PROGRAM: site->unsupported = "a real program"; break;
        }
    }
    agent_effects_clear(effects);
}

static void notify_agent(struct virtual_site *site, struct virtual_host *host,
                         void (*event)(struct agent *, int64_t, struct agent_effects *))
{
    struct agent_effects effects = { .items = NULL };

    event(host->agent, site->now_us, &effects);
    from_agent(site, host, &effects);
}

static void connect_host(struct virtual_site *site, struct virtual_host *host)
{
    site->cut_count -= host->cut_until_us != INT64_MAX;
    host->cut_until_us = INT64_MAX;
    if (host->link)
        step(site, &(struct input){ .type = INPUT_LINK_CLOSED, .link = host->link });
    host->link = ++site->last_link;
    notify_agent(site, host, agent_on_link);
}

static void start_agent(struct virtual_site *site, struct virtual_host *host)
{
    owned(free) char *boot_id = text_format("boot-%" PRIu64, site->last_link);

    if (host->agent)
        send_last_heartbeat(site, host);
    agent_free(host->agent);
    host->agent =
        agent_new(&(struct agent_config){ .host = host->pool->name,
                                          .boot_id = boot_id,
                                          .pools = host->pool,
                                          .pool_count = 1,
                                          .seed = site->config.seed,
                                          .progress_us = site->config.progress_us,
                                          .first_recorded_job = site->config.first_recorded_job });
    host->must_restart = false;
    lease_grant(&host->lease, site->config.lease_us);
    connect_host(site, host);
}

static void finish_write(struct virtual_site *site, struct agent *agent,
                         const struct agent_effect *io, struct agent_effects *effects)
{
    owned(free) struct stored {
        Wafer__ShardState state;
        struct digest digest;
    } *stored = memory_new(io->shard_count * sizeof(*stored));
    owned(free) Wafer__ShardState **shards = memory_new(io->shard_count * sizeof(void *));

    vault_write(vault_of(site, io->job), io, io->shard_count)->shards[0].bytes[0] ^= io->is_harmed;
    for (size_t i = 0; i < io->shard_count; i++) {
        shards[i] = &stored[i].state;
        wafer__shard_state__init(shards[i]);
        digest_of(io->shards[i].bytes, io->shards[i].length, &stored[i].digest);
        shards[i]->bytes = (int64_t)io->shards[i].length;
        shards[i]->digest = (ProtobufCBinaryData){ DIGEST_BYTES, stored[i].digest.bytes };
    }
    agent_on_written(agent, site->now_us, io->job, io->term, io->epoch, io->step, 0, NULL, shards,
                     io->shard_count, effects);
}

static void finish_read(struct virtual_site *site, struct agent *agent,
                        const struct agent_effect *io, struct agent_effects *effects)
{
    const struct agent_shard *shards = NULL;
    size_t count = 0;
    int r = vault_read(vault_of(site, io->resume->job), io->resume, &shards, &count);

    agent_on_read(agent, site->now_us, io->job, io->term, io->epoch, r, r ? DAMAGED : NULL, shards,
                  count, effects);
}

/* ---- the loop ---- */

static bool is_lost(const struct transfer *transfer)
{
    return transfer->link != transfer->host->link || transfer->host->cut_until_us != INT64_MAX;
}

static void deliver(struct virtual_site *site)
{
    struct transfer transfer = site->transfers[site->first];
    struct agent_effects effects = { .items = NULL };

    site->count--;
    site->first = site->count ? site->first + 1 : 0;
    switch (transfer.kind) {
    case TO_CORE:
        if (!is_lost(&transfer))
            tell_core(site, transfer.host, (const Wafer__ToController *)transfer.message);
        break;
    case TO_AGENT:
        if (!is_lost(&transfer))
            agent_on_message(transfer.host->agent, site->now_us,
                             (const Wafer__ToAgent *)transfer.message, &effects);
        break;
    case CORE_IO: finish_core_io(site, transfer.core_io.items); break;
    case AGENT_IO:
        if (transfer.agent_io.items->type == AGENT_WRITE)
            finish_write(site, transfer.host->agent, transfer.agent_io.items, &effects);
        else
            finish_read(site, transfer.host->agent, transfer.agent_io.items, &effects);
        break;
    }
    from_agent(site, transfer.host, &effects);
    transfer_done(&transfer);
}

static void send_heartbeats(struct virtual_site *site)
{
    site->heartbeat_us = site->now_us + HOUR_US;
    if (leases_run(site))
        want_next_heartbeat(site);
    for (size_t i = 0; i < site->host_count; i++)
        if (site->hosts[i].cut_until_us == INT64_MAX)
            notify_agent(site, &site->hosts[i], agent_on_heartbeat);
}

/* The cluster time at which the clock of the leases shows `mono_us`. */
static int64_t time_of_mono_us(const struct virtual_site *site, int64_t mono_us)
{
    if (mono_us <= site->mono_us)
        return site->now_us;
    return leases_run(site) && mono_us != INT64_MAX ? site->now_us + (mono_us - site->mono_us)
                                                    : INT64_MAX;
}

struct event {
    enum { TRANSFER, CORE_TIMER, AGENT_TIMER, RESTART, LEASE_END, RECONNECT, HEARTBEAT } kind;
    int64_t due_us;
    struct virtual_host *host;
};

static void keep_earlier(struct event *first, struct event other)
{
    if (other.due_us < first->due_us)
        *first = other;
}

static struct event next_event(const struct virtual_site *site)
{
    struct event next = { HEARTBEAT, site->heartbeat_us, NULL };
    int64_t time_us, mono_us;

    if (site->count)
        keep_earlier(&next, (struct event){ TRANSFER, site->transfers[site->first].due_us, NULL });
    core_next(site->config.core, &time_us, &mono_us);
    time_us = min_i64(time_us, time_of_mono_us(site, mono_us));
    keep_earlier(&next, (struct event){ CORE_TIMER, time_us, NULL });
    for (size_t i = 0; i < site->host_count; i++) {
        struct virtual_host *host = &site->hosts[i];
        int64_t lease_end_us = time_of_mono_us(site, lease_due_us(&host->lease));
        if (host->must_restart)
            return (struct event){ RESTART, site->now_us, host };
        keep_earlier(&next, (struct event){ AGENT_TIMER, agent_next_us(host->agent), host });
        keep_earlier(&next, (struct event){ LEASE_END, lease_end_us, host });
        keep_earlier(&next, (struct event){ RECONNECT, host->cut_until_us, host });
    }
    return next;
}

static void on_event(struct virtual_site *site, const struct event *event)
{
    switch (event->kind) {
    case TRANSFER: deliver(site); return;
    case CORE_TIMER: step(site, &(struct input){ .type = INPUT_TIMER }); return;
    case AGENT_TIMER: notify_agent(site, event->host, agent_on_time); return;
    case RESTART: start_agent(site, event->host); return;
    case LEASE_END:
        lease_end(&event->host->lease);
        notify_agent(site, event->host, agent_on_lease_end);
        return;
    case RECONNECT: connect_host(site, event->host); return;
    case HEARTBEAT: send_heartbeats(site); return;
    }
}

int virtual_site_run(struct virtual_site *site, int64_t until_us, const bool *is_done,
                     struct diag *diag)
{
    while (!site->unsupported && !(is_done && *is_done)) {
        const struct event next = next_event(site);
        int64_t to_us = max_i64(min_i64(next.due_us, until_us), site->now_us);
        site->mono_us += leases_run(site) ? to_us - site->now_us : 0;
        site->now_us = to_us;
        if (next.due_us > until_us)
            break;
        on_event(site, &next);
    }
    return site->unsupported ? diag_fail(diag, -ENOTSUP, "cannot simulate %s", site->unsupported)
                             : 0;
}

int64_t virtual_site_now_us(const struct virtual_site *site)
{
    return site->now_us;
}

Wafer__Response *virtual_site_ask(struct virtual_site *site, const Wafer__Request *request)
{
    return virtual_site_ask_as(site, site->config.uid, request);
}

Wafer__Response *virtual_site_ask_as(struct virtual_site *site, uid_t uid,
                                     const Wafer__Request *request)
{
    struct input input = { .type = INPUT_REQUEST, .request = { .client = 1, .message = request } };

    input.request.subject.uid = uid;
    step(site, &input);
    return TAKE(site->reply);
}

void virtual_site_inject(struct virtual_site *site, const Wafer__SystemFaultRequest *fault)
{
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    Wafer__InjectFault order = WAFER__INJECT_FAULT__INIT;

    order.system = fault->name;
    order.kind = fault->kind;
    order.for_ = fault->for_;
    order.value = fault->value;
    message.fault = &order;
    for (size_t i = 0; i < site->host_count; i++) { /* a host ignores the systems of others */
        struct agent_effects effects = { .items = NULL };
        agent_on_message(site->hosts[i].agent, site->now_us, &message, &effects);
        from_agent(site, &site->hosts[i], &effects);
    }
}

static void start_core(struct virtual_site *site)
{
    Wafer__ClockState clock = WAFER__CLOCK_STATE__INIT;
    struct records records = { .items = NULL };
    struct effects effects = { .items = NULL };

    core_set_watched(site->config.core, false);
    core_recover(site->config.core, site->now_us, site->mono_us, &records, &effects);
    from_core(site, &records, &effects);
    clock.boot_id = (char *)"boot";
    clock.boottime_us = clock.cluster_us = site->now_us;
    clock.speed = 1;
    step(site, &(struct input){ .type = INPUT_CLOCK, .clock = &clock });
}

struct virtual_site *virtual_site_new(const struct virtual_config *config)
{
    struct virtual_site *site = NEW(struct virtual_site);
    int64_t start_us = config->start_us ?: VIRTUAL_START_US;

    site->config = *config;
    site->now_us = site->mono_us = start_us - SECOND_US;
    site->heartbeat_us = INT64_MAX;
    site->hosts = memory_new(config->pool_count * sizeof(*site->hosts));
    start_core(site);
    for (size_t i = 0; i < config->pool_count; i++) {
        if (!config->pools[i].count)
            continue;
        struct virtual_host *host = &site->hosts[site->host_count++];
        *host = (struct virtual_host){ .pool = &config->pools[i], .cut_until_us = INT64_MAX };
        start_agent(site, host);
    }
    virtual_site_run(site, start_us, NULL, NULL); /* the next run reports an error */
    return site;
}

struct virtual_site *virtual_site_free(struct virtual_site *site)
{
    size_t cursor = 0;

    if (!site)
        return NULL;
    for (size_t i = 0; i < site->count; i++)
        transfer_done(&site->transfers[site->first + i]);
    for (size_t i = 0; i < site->host_count; i++)
        agent_free(site->hosts[i].agent);
    for (struct vault_model *vault; (vault = map_next(&site->vaults, &cursor));) {
        vault_model_done(vault);
        free(vault);
    }
    map_done(&site->vaults);
    wafer__response__free_unpacked(site->reply, NULL);
    free(site->transfers);
    free(site->hosts);
    free(site);
    return NULL;
}
