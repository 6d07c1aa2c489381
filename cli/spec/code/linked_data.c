#include "cli/spec/code/linked_data.h"

#include <stdatomic.h>
#include <string.h>

#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/options/message.h"
#include "cli/spec/code/link_targets.h"
#include "io/clock.h"
#include "io/parallel.h"
#include "model/file_index.h"
#include "model/image/engine_command.h"
#include "model/image/image.h"
#include "model/message.h"
#include "model/program_resources.h"

enum { RESOLVE_US = 900000 };

/* A registered path. `real` stays NULL while its file system hangs. */
struct root {
    char *path;
    char *_Atomic real;
};

static void resolve_root(void *roots, size_t i)
{
    struct root *root = (struct root *)roots + i;

    if (root->path)
        root->real = link_targets_resolve(root->path);
}

/* Each way into the host's files has two entries: its description, and its real path. */
static void add_mounts(struct strings *ways, char *const *mounts, size_t count, const char *workdir)
{
    for (size_t i = 0; i < count; i++) {
        owned(image_mount_done) struct image_mount mount = { .source = NULL };
        image_mount_parse(mounts[i], workdir, &mount,
                          NULL); /* a bad flag leaves the source valid */
        strings_add(ways, text_format("the mount %s", mount.source));
        strings_add(ways, link_targets_resolve(mount.source));
    }
}

static void find_ways(const Wafer__Program *program, struct strings *ways)
{
    owned(engine_command_done) struct engine_command engine = { .engine = 0 };

    for (size_t i = 0; program->snapshot && i < program->snapshot->n_links; i++) {
        const char *link = program->snapshot->links[i];
        owned(free) char *path =
            *link == '/' ? text_copy(link) : text_format("%s/%s", program->workdir ?: ".", link);
        strings_add(ways, text_format("the link %s", link));
        strings_add(ways, link_targets_resolve(path));
    }
    add_mounts(ways, program->mounts, program->n_mounts, program->workdir);
    engine_command_parse(program->command, program->n_command, &engine);
    add_mounts(ways, engine.mounts.items, engine.mounts.count, program->workdir);
}

static bool contains(const char *directory, const char *path)
{
    return strcmp(directory, "/") == 0 || (*directory && path_is_within(path, directory));
}

static void declare(const struct command *command, Wafer__JobSpec *spec, const char *dataset,
                    const char *way)
{
    Wafer__DataInput *input = message_create(&wafer__data_input__descriptor);
    owned(free) char *text =
        text_format("the job uses dataset %s, because %s leads into it", dataset, way);

    if (!spec->data)
        spec->data = message_create(&wafer__data_spec__descriptor);
    input->id = text_copy(dataset);
    MESSAGE_APPEND(spec->data, inputs, input);
    message_note(command, "%s", text);
    message_explain_data_refusals(text);
}

static void review_dataset(const struct command *command, Wafer__JobSpec *spec,
                           const struct strings *ways, const Wafer__Dataset *dataset,
                           const char *root)
{
    const char *inside = NULL, *above = NULL;

    for (size_t i = ways->count; i > 0; i -= 2)
        if (contains(root, ways->items[i - 1]))
            inside = ways->items[i - 2];
        else if (contains(ways->items[i - 1], root))
            above = ways->items[i - 2];
    /* No job may use an erased dataset, and its path may have other files by now. */
    if (inside && dataset->erased) {
        message_note(command, "warning: %s leads into the path of the erased dataset %s", inside,
                     dataset->name);
    } else if (inside) {
        declare(command, spec, dataset->name, inside);
    } else if (above && !dataset->erased) {
        const char *before = program_variable(spec->program, CONTAINED_DATA_VARIABLE);
        program_set_variable(spec->program, CONTAINED_DATA_VARIABLE,
                             text_format("%s%s%s", before ?: "", before ? "," : "", dataset->name));
        message_note(command,
                     "warning: %s contains dataset %s, which the job does not declare; if the job "
                     "reads it, add --data %s",
                     above, dataset->name, dataset->name);
    }
}

int linked_data_declare(const struct command *command, Wafer__JobSpec *spec)
{
    owned(strings_done) struct strings ways = { NULL, 0 };
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;

    if (!spec->program)
        return 0;
    program_set_variable(spec->program, CONTAINED_DATA_VARIABLE, NULL); /* of an earlier job */
    find_ways(spec->program, &ways);
    if (!ways.count)
        return 0;
    request.body_case = WAFER__REQUEST__BODY_DATASET_LIST;
    request.dataset_list = &(Wafer__DatasetListRequest)WAFER__DATASET_LIST_REQUEST__INIT;
    int exit =
        connection_try(command, &request, BODY_BIT(WAFER__RESPONSE__BODY_DATASETS), &response);
    const Wafer__DatasetList *list = !exit && response ? response->datasets : NULL;
    if (!exit && !list)
        message_note(command,
                     "warning: the controller does not list its datasets for you; if a link "
                     "or mount leads into one, add --data");
    if (!list || !list->n_items)
        return exit;
    if (list->truncated)
        message_note(command,
                     "warning: links and mounts are compared with only the first %zu datasets",
                     list->n_items);
    struct root *roots = memory_new(list->n_items * sizeof(*roots));
    for (size_t i = 0; i < list->n_items; i++)
        roots[i] = (struct root){ .path = text_copy(list->items[i]->path) };
    bool have_ended =
        parallel_until(list->n_items, resolve_root, roots, monotonic_us() + RESOLVE_US);
    for (size_t i = 0; i < list->n_items; i++) {
        const char *real = roots[i].real;
        if (roots[i].path && !link_targets_is_declared(spec->data, list->items[i]->name))
            review_dataset(command, spec, &ways, list->items[i], real ?: roots[i].path);
    }
    for (size_t i = 0; have_ended && i < list->n_items; i++) {
        free(roots[i].path);
        free(roots[i].real);
    }
    if (have_ended)
        free(roots);
    return 0;
}
