#include "cli/spec/resources/node_choice.h"

#include <string.h>

#include "base/hint.h"
#include "base/hostlist.h"
#include "batch/batch_script.h"
#include "batch/pool_options.h"
#include "cli/client/listing.h"
#include "cli/options/message.h"
#include "cli/options/personal.h"
#include "cli/spec/resources/batch_spec.h"
#include "cli/spec/resources/node_features.h"
#include "model/limits.h"
#include "model/message.h"
#include "model/program_resources.h"

void node_choice_donep(struct node_choice *choice)
{
    response_free(choice->systems);
    strings_done(&choice->required);
    strings_done(&choice->excluded);
    free(choice->has_features);
    free(choice->absent);
    free(choice->missing);
}

static bool is_among(const Wafer__System *system, const struct strings *names)
{
    for (size_t i = 0; i < names->count; i++)
        if (batch_system_has_name(system, names->items[i]))
            return true;
    return false;
}

/* Add the names of `list` that exist to `ret`. Returns the others as a list, or NULL. */
static char *read_names(const Wafer__SystemList *systems, const char *list, struct strings *ret)
{
    owned(strings_done) struct strings names = { NULL, 0 }, unknown = { NULL, 0 };
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    hostlist_expand(list ? list : "", &names, NULL); /* the importer has checked it */
    for (size_t i = 0; i < names.count; i++) {
        size_t at = 0;
        while (at < systems->n_items && !batch_system_has_name(systems->items[at], names.items[i]))
            at++;
        strings_add_all(at < systems->n_items ? ret : &unknown, names.items[i], NULL);
    }
    hostlist_format(unknown.items, unknown.count, &text);
    return unknown.count ? buffer_text(&text) : NULL;
}

/* NULL if the systems of `names` are in several queues. */
static const char *only_queue(const Wafer__SystemList *systems, const struct strings *names)
{
    const char *queue = NULL;

    for (size_t i = 0; i < systems->n_items; i++) {
        const Wafer__System *system = systems->items[i];
        if (!system->pool || !is_among(system, names))
            continue;
        if (queue && strcmp(queue, system->pool) != 0)
            return NULL;
        queue = system->pool;
    }
    return queue;
}

int node_choice_read(const struct command *command, const struct sbatch_call *call,
                     Wafer__JobSpec *spec, struct node_choice *ret)
{
    bool has_names = call->nodelist || call->exclude;

    ret->call = call;
    if ((!has_names && !call->constraint && !call->gpu_type) ||
        (spec->systems && spec->systems->n_names))
        return 0;
    int exit = listing_systems(command, LISTING_REQUIRED, &ret->systems);
    if (exit)
        return exit;
    const Wafer__SystemList *systems = ret->systems->systems;
    ret->missing = read_names(systems, call->nodelist, &ret->required);
    ret->absent = read_names(systems, call->exclude, &ret->excluded);
    /* A Slurm pool may have a feature that is unknown here, so only node_choice_apply() fails. */
    node_features_match(systems, call->constraint, call->gpu_type, &ret->has_features, NULL);
    if (!spec->queue)
        spec->queue = text_copy(only_queue(systems, &ret->required));
    return 0;
}

static int set_default_queue(const struct command *command, Wafer__JobSpec *spec)
{
    owned(response_free) Wafer__Response *response = NULL;

    int exit = listing_queues(command, LISTING_REQUIRED, &response);
    if (!exit)
        spec->queue = text_copy(response->queues->n_items ? response->queues->items[0]->name : "");
    return exit;
}

static bool is_in_queue(const Wafer__System *system, const char *queue)
{
    return system->pool && strcmp(system->pool, queue) == 0;
}

bool node_choice_allows(const struct node_choice *choice, const Wafer__System *system)
{
    return !is_among(system, &choice->excluded) &&
           (!choice->required.count || is_among(system, &choice->required));
}

bool node_choice_prefers(const struct node_choice *choice, const char *queue, uint32_t nodes,
                         uint32_t systems_per_node)
{
    if (!choice->has_features)
        return false;
    const Wafer__SystemList *systems = choice->systems->systems;
    owned(free) const char **hosts = memory_new((systems->n_items + 1) * sizeof(*hosts));
    size_t count = 0;
    for (size_t i = 0; nodes && i < systems->n_items; i++) {
        const Wafer__System *system = systems->items[i];
        if (!choice->has_features[i] || !is_in_queue(system, queue) ||
            !node_choice_allows(choice, system))
            continue;
        size_t on_host = 0;
        hosts[count++] = system->host ? system->host : "";
        for (size_t j = 0; systems_per_node > 1 && j < count; j++)
            on_host += strcmp(hosts[j], hosts[count - 1]) == 0;
        nodes -= on_host % systems_per_node == 0;
    }
    return nodes == 0;
}

/* Add the queue's systems that the job may use to `ret`. Returns whether it may use all. */
static bool list_allowed(const struct node_choice *choice, const char *queue, bool with_features,
                         struct strings *ret)
{
    bool has_all = true;

    for (size_t i = 0; i < choice->systems->systems->n_items; i++) {
        const Wafer__System *system = choice->systems->systems->items[i];
        if (!is_in_queue(system, queue))
            continue;
        if (node_choice_allows(choice, system) && (!with_features || choice->has_features[i]))
            strings_add_all(ret, system->name, NULL);
        else
            has_all = false;
    }
    return has_all;
}

bool node_choice_list(const struct node_choice *choice, const char *queue, uint32_t nodes,
                      struct strings *ret)
{
    return !choice->systems ||
           list_allowed(choice, queue, node_choice_prefers(choice, queue, nodes, 1), ret);
}

/* Set `has_features` for a queue whose nodes Waferd knows. */
static int require_features(const struct command *command, struct node_choice *choice,
                            const Wafer__JobSpec *spec)
{
    uint32_t per_node = program_systems_per_node(spec->program);
    uint32_t systems = spec->systems ? spec->systems->count : 1;
    struct diag diag;

    if (node_features_match(choice->systems->systems, choice->call->constraint,
                            choice->call->gpu_type, &choice->has_features, &diag) < 0)
        return message_fail(command, EXIT_DATA, "%s", diag.text);
    if (!choice->has_features ||
        node_choice_prefers(choice, spec->queue, systems / per_node, per_node))
        return 0;
    return message_fail(command, EXIT_DATA,
                        "Requested node configuration is not available: too few systems of queue "
                        "%s match the constraint or GPU type" HINT
                        "request fewer, or choose another queue with --partition",
                        spec->queue);
}

/* Only Slurm knows its nodes, so a pool that uses sbatch judges these options itself. */
static void pass_to_slurm(const struct node_choice *choice, Wafer__Program *program)
{
    const char *const wishes[WISHES] = { [WISH_GPU_TYPE] = choice->call->gpu_type,
                                         [WISH_EXCLUDE] = choice->absent,
                                         [WISH_PARTITION] = choice->call->partitions,
                                         [WISH_NODELIST] = choice->missing };

    for (size_t i = 0; program && i < WISHES; i++)
        if (wishes[i])
            program_set_variable(program, wish_variables[i], text_copy(wishes[i]));
}

static int report_missing(const struct command *command, const struct node_choice *choice)
{
    if (choice->call->has_nodelist_option || choice->required.count)
        return message_fail(command, EXIT_DATA,
                            "--nodelist: Invalid node name %.200s" HINT
                            "'sinfo -N' lists the nodes",
                            choice->missing);
    message_note(command, "not translated: --nodelist=%.200s: there is no such node here",
                 choice->missing);
    return 0;
}

int node_choice_apply(const struct command *command, struct node_choice *choice,
                      Wafer__JobSpec *spec)
{
    owned(strings_done) struct strings allowed = { NULL, 0 };
    int exit;

    if (batch_spec_is_native(command, spec))
        return 0;
    bool names_no_queue = !spec->queue;
    if (choice->systems && names_no_queue && (exit = set_default_queue(command, spec)))
        return exit;
    bool uses_sbatch = personal_pool_uses_sbatch(command, spec->queue);
    bool is_for_slurm = uses_sbatch && !choice->required.count;
    if (choice->missing && !is_for_slurm && (exit = report_missing(command, choice)))
        return exit;
    if (uses_sbatch || (spec->fallback && personal_pool_uses_sbatch(command, spec->fallback->pool)))
        pass_to_slurm(choice, spec->program);
    if (!choice->systems)
        return 0;
    if (choice->absent && !uses_sbatch)
        message_note(command, "--exclude=%.200s: there is no such node here", choice->absent);
    free(TAKE(choice->has_features));
    if (!uses_sbatch && (exit = require_features(command, choice, spec)))
        return exit;
    if (!choice->required.count && !choice->excluded.count && !choice->has_features) {
        if (names_no_queue) /* the controller chooses it */
            free(TAKE(spec->queue));
        return 0;
    }
    if (list_allowed(choice, spec->queue, choice->has_features, &allowed) &&
        !choice->required.count)
        return 0;
    if (!spec->systems) {
        spec->systems = message_create(&wafer__systems_spec__descriptor);
        spec->systems->count = 1;
    }
    bool is_short = allowed.count < spec->systems->count;
    if (is_short || allowed.count > LIMIT_SYSTEMS)
        return message_fail(
            command, EXIT_DATA,
            "--nodelist, --exclude and --constraint leave %zu systems of queue %s, but this job "
            "%s %u%s",
            allowed.count, spec->queue, is_short ? "needs" : "can be restricted to at most",
            is_short ? spec->systems->count : LIMIT_SYSTEMS,
            choice->required.count ? HINT "a job runs only on the nodes of --nodelist" : "");
    for (size_t i = 0; i < allowed.count; i++)
        MESSAGE_APPEND(spec->systems, names, text_copy(allowed.items[i]));
    return 0;
}
