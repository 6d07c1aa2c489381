#include "cli/spec/resources/exclusive.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/client/listing.h"
#include "model/limits.h"
#include "model/message.h"
#include "model/program_resources.h"

static bool is_exclusive(const Wafer__JobSpec *spec)
{
    return spec->program && spec->program->batch && spec->program->batch->exclusive;
}

static bool is_in(const Wafer__System *system, const Wafer__Queue *queue)
{
    return system->host && system->pool && strcmp(system->pool, queue->name) == 0;
}

static bool host_has(const Wafer__SystemList *systems, const char *host, const Wafer__Queue *queue)
{
    for (size_t i = 0; i < systems->n_items; i++)
        if (is_in(systems->items[i], queue) && strcmp(systems->items[i]->host, host) == 0)
            return true;
    return false;
}

static bool admits(const Wafer__Queue *queue, const Wafer__JobSpec *spec, uint32_t nodes)
{
    return !queue->stopped && (!queue->has_systems_max || queue->systems_max >= nodes) &&
           (!queue->has_limit_max_s || !spec->limit ||
            spec->limit->us <= queue->limit_max_s * SECOND_US);
}

/* Only the controller knows the quotas and the rules for data, so ask it for a plan. */
static bool is_accepted(const struct command *command, const Wafer__JobSpec *spec,
                        const Wafer__Queue *queue, Wafer__FallbackSpec *fallback)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__PlanRequest body = WAFER__PLAN_REQUEST__INIT;
    Wafer__JobSpec trial = *spec;

    trial.queue = queue->name;
    trial.fallback = fallback;
    trial.begin = trial.deadline = NULL; /* they may still be relative */
    if (!trial.project)
        trial.project = (char *)command_setting(command, SETTING_PROJECT)->value;
    body.spec = &trial;
    request.body_case = WAFER__REQUEST__BODY_PLAN;
    request.plan = &body;
    return !connection_try(command, &request, BIT(WAFER__RESPONSE__BODY_PLAN), &response) &&
           response;
}

/* The script has not requested a GPU, so it must also run if it cannot have one. It stays in `cpus`
 * if only that queue accepts it. Otherwise it falls back there, to the nodes that it allows, if all
 * GPUs become unusable. */
static const Wafer__Queue *prefer_gpus(const struct command *command, Wafer__JobSpec *spec,
                                       const struct node_choice *nodes, const Wafer__Queue *gpus,
                                       const Wafer__Queue *cpus)
{
    Wafer__Cause when = WAFER__CAUSE__NO_HEALTHY_SYSTEM;
    Wafer__FallbackSpec fallback = WAFER__FALLBACK_SPEC__INIT;
    owned(strings_done) struct strings allowed = { NULL, 0 };
    bool allows_all =
        node_choice_list(nodes, cpus->name, spec->systems ? spec->systems->count : 1, &allowed);

    fallback.names = allowed.items;
    fallback.n_names = allows_all ? 0 : allowed.count;
    fallback.pool = cpus->name;
    fallback.when = &when;
    fallback.n_when = 1;
    SET(&fallback, max_moves, 1); /* a return would restart the script */
    if (!spec->fallback && (allows_all || allowed.count) && !command_has(command, FLAG_ON_HOST) &&
        is_accepted(command, spec, gpus, &fallback)) {
        spec->fallback = MESSAGE_COPY(&fallback);
        return gpus;
    }
    return !is_accepted(command, spec, gpus, spec->fallback) &&
                   is_accepted(command, spec, cpus, spec->fallback)
               ? cpus
               : gpus;
}

int exclusive_choose_queue(const struct command *command, Wafer__JobSpec *spec,
                           const struct node_choice *nodes, const Wafer__QueueList *queues,
                           const Wafer__Queue **queue)
{
    owned(response_free) Wafer__Response *response = NULL;
    uint32_t wanted = spec->systems ? spec->systems->count : 1;
    int exit = is_exclusive(spec) ? listing_systems(command, LISTING_OPTIONAL, &response) : 0;

    for (size_t i = 0; response && i < queues->n_items; i++) {
        const Wafer__Queue *other = queues->items[i];
        uint32_t usable = 0;
        for (size_t j = 0; other->gpus && j < response->systems->n_items && usable < wanted; j++) {
            const Wafer__System *system = response->systems->items[j];
            usable += is_in(system, other) && (other->gpus == 1 || system->n_gpus) &&
                      system->state == WAFER__SYSTEM__STATE__UP && !system->drained &&
                      !system->quarantined && node_choice_allows(nodes, system) &&
                      host_has(response->systems, system->host, *queue);
        }
        if (usable == wanted && admits(other, spec, wanted)) {
            *queue = prefer_gpus(command, spec, nodes, other, *queue);
            break;
        }
    }
    return exit;
}

static bool is_named(const Wafer__SystemsSpec *spec, const Wafer__System *system)
{
    for (size_t i = 0; i < spec->n_names; i++)
        if (strcmp(spec->names[i], system->name) == 0)
            return true;
    return !spec->n_names;
}

/* The most systems for each of `nodes` nodes that the job's hosts have, whatever their state. */
static uint32_t largest_node(const Wafer__SystemList *list, const Wafer__Queue *queue,
                             const Wafer__SystemsSpec *spec, uint32_t nodes)
{
    owned(free) const char **hosts = memory_new((list->n_items + 1) * sizeof(*hosts));
    owned(free) uint32_t *counts = memory_new((list->n_items + 1) * sizeof(*counts));
    size_t host_count = 0;

    for (size_t i = 0; i < list->n_items; i++) {
        size_t at = 0;
        if (!is_in(list->items[i], queue) || !is_named(spec, list->items[i]))
            continue;
        while (at < host_count && strcmp(hosts[at], list->items[i]->host) != 0)
            at++;
        host_count += at == host_count;
        hosts[at] = list->items[i]->host;
        counts[at]++;
    }
    for (uint32_t size = 1;; size++) {
        uint32_t room = 0;
        for (size_t i = 0; i < host_count; i++)
            room += counts[i] / size;
        if (room < nodes || size * nodes > LIMIT_SYSTEMS)
            return size - 1;
    }
}

static bool reports_gpus(const Wafer__SystemList *list, const Wafer__Queue *queue)
{
    for (size_t i = 0; i < list->n_items; i++)
        if (is_in(list->items[i], queue) && list->items[i]->n_gpus)
            return true;
    return false;
}

static void widen(Wafer__JobSpec *spec, const Wafer__SystemList *list, const Wafer__Queue *queue)
{
    Wafer__Program *program = spec->program;
    uint32_t size = program_systems_per_node(program), nodes = spec->systems->count / size;
    uint32_t most = queue->gpus == 1 && nodes * size == spec->systems->count
                        ? largest_node(list, queue, spec->systems, nodes)
                        : 0;

    if (most > size) {
        SET(spec->systems, min, spec->systems->count);
        spec->systems->count = nodes * most;
        program_resize_nodes(program, most);
    } else if (size == 1 && reports_gpus(list, queue)) { /* a Slurm pool does not */
        program_set_variable(program, "SLURM_GPUS_ON_NODE", text_format("%u", queue->gpus));
    }
}

static bool has_fallback_with_devices(const Wafer__JobSpec *spec, const Wafer__QueueList *queues)
{
    for (size_t i = 0; spec->fallback && i < queues->n_items; i++)
        if (strcmp(queues->items[i]->name, spec->fallback->pool) == 0)
            return !queues->items[i]->is_cpu;
    return false;
}

int exclusive_take_gpus(const struct command *command, Wafer__JobSpec *spec)
{
    owned(response_free) Wafer__Response *queues = NULL, *systems = NULL;
    int exit;

    if (!is_exclusive(spec) || !spec->systems || spec->systems->has_min ||
        spec->program->gpu_fraction)
        return 0;
    if ((exit = listing_queues(command, LISTING_OPTIONAL, &queues)) ||
        (exit = listing_systems(command, LISTING_OPTIONAL, &systems)))
        return exit;
    if (queues && has_fallback_with_devices(spec, queues->queues))
        return 0; /* that pool's hosts have another size */
    for (size_t i = 0; queues && systems && i < queues->queues->n_items; i++) {
        const Wafer__Queue *queue = queues->queues->items[i];
        if (queue->gpus && (spec->queue ? strcmp(spec->queue, queue->name) == 0 : i == 0))
            widen(spec, systems->systems, queue);
    }
    return 0;
}
