#include "cli/spec/resources/system_request.h"

#include <string.h>

#include "base/buffer.h"
#include "base/hint.h"
#include "base/hostlist.h"
#include "base/memory.h"
#include "cli/client/listing.h"
#include "cli/options/message.h"
#include "cli/spec/resources/node_features.h"
#include "gpu/vendor.h"
#include "model/limits.h"
#include "model/message.h"
#include "model/program_resources.h"

enum { CHOICES_SHOWN = 12 };

void system_request_donep(struct system_request *request)
{
    response_free(request->systems);
    free(request->matches);
}

const char *system_request_gpu_count(const struct command *command)
{
    const char *text = command->values[FLAG_GPUS];

    return text && strchr(text, ':') ? strrchr(text, ':') + 1 : text;
}

/* Slurm's gpu:a100:4 is accepted too. NULL if --gpus has no model. */
static char *model_of(const struct command *command)
{
    const char *text = command->values[FLAG_GPUS], *count = system_request_gpu_count(command);

    if (text && strncmp(text, "gpu:", 4) == 0)
        text += 4;
    return text == count ? NULL : text_copy_length(text, (size_t)(count - text - 1));
}

static bool is_on_host(const Wafer__System *system, const char *name)
{
    return (system->host && strcmp(system->host, name) == 0) ||
           (system->hostname && strcmp(system->hostname, name) == 0) ||
           (system->node && strcmp(system->node, name) == 0);
}

/* The first few hosts, or else GPU models, of the site. */
static char *list_choices(const Wafer__SystemList *systems, bool of_hosts)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    const char *seen[CHOICES_SHOWN];
    size_t count = 0;

    for (size_t i = 0; i < systems->n_items && count < CHOICES_SHOWN; i++) {
        const Wafer__System *system = systems->items[i];
        const char *model = system->n_gpus ? system->gpus[0]->model : NULL;
        const char *name = of_hosts ? system->host : model ? gpu_vendor.short_model(model) : NULL;
        for (size_t j = 0; name && j < count; j++)
            name = strcmp(seen[j], name) == 0 ? NULL : name;
        if (!name)
            continue;
        buffer_format(&text, "%s%s", count ? ", " : "", name);
        seen[count++] = name;
    }
    buffer_append_text(&text, !count ? "none" : count == CHOICES_SHOWN ? ", ..." : "");
    return buffer_text(&text);
}

static int match_hosts(const struct command *command, const Wafer__SystemList *systems,
                       bool *matches)
{
    owned(strings_done) struct strings names = { NULL, 0 };
    const char *list = command->values[FLAG_ON_HOST];

    if (hostlist_expand(list, &names, NULL) < 0 || !names.count)
        return message_fail(command, EXIT_USAGE,
                            "--host: invalid value '%.100s'; use a name, or a list such as ws[1-2]",
                            list);
    for (size_t n = 0; n < names.count; n++) {
        bool is_known = false;
        for (size_t i = 0; i < systems->n_items; i++)
            if (is_on_host(systems->items[i], names.items[n]))
                matches[i] = is_known = true;
        owned(free) char *known = is_known ? NULL : list_choices(systems, true);
        if (known)
            return message_fail(command, EXIT_DATA,
                                "--host: there is no host '%.100s'" HINT "the hosts are: %s",
                                names.items[n], known);
    }
    return 0;
}

static int match_model(const struct command *command, const Wafer__SystemList *systems,
                       const char *model, bool *matches)
{
    bool is_known = false;

    for (size_t i = 0; i < systems->n_items; i++) {
        bool has_model = node_features_has_model(systems->items[i], model);
        is_known |= has_model;
        matches[i] &= has_model;
    }
    owned(free) char *known = is_known ? NULL : list_choices(systems, false);
    return is_known ? 0
                    : message_fail(command, EXIT_DATA,
                                   "--gpus: no connected host has a GPU of the model '%.100s'" HINT
                                   "the models are: %s",
                                   model, known);
}

static bool is_match_in(const struct system_request *request, size_t i, const char *queue)
{
    const char *pool = request->systems->systems->items[i]->pool;

    return request->matches[i] && pool && strcmp(pool, queue) == 0;
}

/* The user's default queue if it has matches. Otherwise a GPU job gets the queue with the most
 * matching GPUs, and another job the first queue with a match. */
static int choose_queue(const struct command *command, const struct system_request *request,
                        Wafer__JobSpec *spec)
{
    owned(response_free) Wafer__Response *response = NULL;
    const char *count = system_request_gpu_count(command);
    const char *usual = command_setting(command, SETTING_QUEUE)->value;
    bool wants_cpus = count && strcmp(count, "0") == 0;
    uint64_t best = 0;

    int exit = listing_queues(command, LISTING_REQUIRED, &response);
    for (size_t q = 0; !exit && q < response->queues->n_items; q++) {
        const Wafer__Queue *queue = response->queues->items[q];
        uint64_t score = 0;
        for (size_t i = 0; i < request->systems->systems->n_items; i++)
            score += is_match_in(request, i, queue->name);
        score = wants_cpus ? score && queue->is_cpu : count ? score * queue->gpus : score > 0;
        if (score && usual && strcmp(usual, queue->name) == 0)
            score = UINT64_MAX;
        if (score <= best || (spec->fallback && strcmp(spec->fallback->pool, queue->name) == 0))
            continue;
        best = score;
        free(spec->queue);
        spec->queue = text_copy(queue->name);
    }
    return exit;
}

static void clear_names(Wafer__SystemsSpec *spec)
{
    while (spec->n_names)
        free(spec->names[--spec->n_names]);
    free(TAKE(spec->names));
}

int system_request_read(const struct command *command, Wafer__JobSpec *spec,
                        struct system_request *ret)
{
    owned(free) char *model = model_of(command);
    bool has_host = command_has(command, FLAG_ON_HOST);

    if (!model && !has_host)
        return 0;
    int exit = listing_systems(command, LISTING_REQUIRED, &ret->systems);
    if (exit)
        return exit;
    const Wafer__SystemList *systems = ret->systems->systems;
    ret->matches = memory_new((systems->n_items + 1) * sizeof(*ret->matches));
    for (size_t i = 0; i < systems->n_items; i++)
        ret->matches[i] = !has_host;
    if ((has_host && (exit = match_hosts(command, systems, ret->matches))) ||
        (model && (exit = match_model(command, systems, model, ret->matches))))
        return exit;
    if (spec->systems)
        clear_names(spec->systems);
    /* Without --gpus, the queue of a script follows from its own GPU request. */
    bool is_script = spec->program && spec->program->batch && !command_has(command, FLAG_GPUS);
    return spec->queue || is_script ? 0 : choose_queue(command, ret, spec);
}

/* A script's --nodelist or --constraint may have set names already. */
static bool is_named(const Wafer__SystemsSpec *spec, const char *name)
{
    for (size_t i = 0; i < spec->n_names; i++)
        if (strcmp(spec->names[i], name) == 0)
            return true;
    return !spec->n_names;
}

static const char *domain_of(const Wafer__System *system)
{
    return system->fabric ? system->fabric : system->host ? system->host : "";
}

/* The most of these systems that one job can get, in whole nodes on one host or fabric. */
static uint32_t most_together(const Wafer__System *const *systems, size_t count, uint32_t per_node)
{
    owned(free) bool *ends_node = memory_new((count + 1) * sizeof(*ends_node));
    uint32_t most = 0;

    for (size_t i = 0; i < count; i++) {
        uint32_t on_host = 0, together = 0;
        for (size_t j = 0; j <= i; j++)
            on_host += systems[i]->host && is_on_host(systems[j], systems[i]->host);
        ends_node[i] = on_host % per_node == 0;
        for (size_t j = 0; j <= i; j++)
            if (ends_node[j] && strcmp(domain_of(systems[j]), domain_of(systems[i])) == 0)
                together += per_node;
        most = together > most ? together : most;
    }
    return most;
}

static int fail_for_too_few(const struct command *command, const Wafer__JobSpec *spec, size_t count,
                            uint32_t most)
{
    owned(free) char *model = model_of(command);
    const char *hosts = command->values[FLAG_ON_HOST];
    owned(free) char *choice =
        text_format("%s%.100s%s%s%.100s", model ? "the model " : "", model ? model : "",
                    model && hosts ? " on " : "", hosts ? "host " : "", hosts ? hosts : "");

    if (!count)
        return message_fail(
            command, EXIT_DATA, "no system%s%s matches %s" HINT "see 'wafer system ls'",
            spec->queue ? " of queue " : "", spec->queue ? spec->queue : "", choice);
    return message_fail(
        command, EXIT_DATA,
        "the job needs %u systems of queue %s, but %s allows at most %u together" HINT
        "see 'wafer system ls'",
        spec->systems->count, spec->queue, choice, most);
}

int system_request_apply(const struct command *command, const struct system_request *request,
                         Wafer__JobSpec *spec)
{
    const Wafer__System *allowed[LIMIT_SYSTEMS];
    size_t count = 0;

    if (!request->matches)
        return 0;
    int exit = spec->queue ? 0 : choose_queue(command, request, spec);
    if (exit)
        return exit;
    if (!spec->systems) {
        spec->systems = message_create(&wafer__systems_spec__descriptor);
        spec->systems->count = 1;
    }
    const Wafer__SystemList *systems = request->systems->systems;
    for (size_t i = 0; spec->queue && i < systems->n_items && count < LIMIT_SYSTEMS; i++)
        if (is_match_in(request, i, spec->queue) &&
            is_named(spec->systems, systems->items[i]->name))
            allowed[count++] = systems->items[i];
    uint32_t most =
        most_together(allowed, count, spec->program ? program_systems_per_node(spec->program) : 1);
    if (most < spec->systems->count)
        return fail_for_too_few(command, spec, count, most);
    clear_names(spec->systems);
    for (size_t i = 0; i < count; i++)
        MESSAGE_APPEND(spec->systems, names, text_copy(allowed[i]->name));
    return 0;
}
