#include "cli/spec/model_files.h"

#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/options/message.h"
#include "cli/spec/spec.h"
#include "import/adapter_modules.h"
#include "io/files.h"
#include "model/program_resources.h"

void model_files_donep(struct model_files *files)
{
    free(files->path);
    free(files->adapter);
}

/* Make this file the one to read, if it exists. */
static bool find(struct model_files *files, const char *directory, const char *name)
{
    size_t length = strlen(directory);
    owned(free) char *path =
        text_format("%s%s%s", directory, length && directory[length - 1] == '/' ? "" : "/", name);

    if (!length || access(path, F_OK) < 0)
        return false;
    free(files->path);
    files->path = TAKE(path);
    return true;
}

char *model_files_hub_cache(const Wafer__Program *program)
{
    static const char *const places[][2] = { { "HF_HUB_CACHE", "" },
                                             { "HF_HOME", "/hub" },
                                             { "XDG_CACHE_HOME", "/huggingface/hub" },
                                             { "HOME", "/.cache/huggingface/hub" } };

    for (size_t i = 0; i < ELEMENTS(places); i++) {
        const char *name = places[i][0];
        const char *value = (program ? program_variable(program, name) : NULL) ?: getenv(name);
        if (value && *value)
            return text_format("%s%s", value, places[i][1]);
    }
    return text_copy(".");
}

static bool find_cached(struct model_files *files, const char *cache, const char *name)
{
    int owner = (int)strcspn(name, "/");
    owned(free) char *model =
        text_format("%s/models--%.*s%s%s", cache, owner, name, name[owner] ? "--" : "",
                    name[owner] ? name + owner + 1 : "");
    owned(free) char *reference = text_format("%s/refs/main", model);
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    if (files_read_path(AT_FDCWD, reference, 256, &text) < 0)
        return false;
    owned(free) char *commit = buffer_text(&text);
    owned(free) char *snapshot =
        text_format("%s/snapshots/%.*s", model, (int)strcspn(commit, "\r\n"), commit);
    return find(files, snapshot, "config.json");
}

bool model_files_are_cached(const char *cache, const char *name)
{
    owned(model_files_done) struct model_files files = { NULL, NULL };

    return find_cached(&files, cache, name);
}

int model_files_read(const struct command *command, const char *path, struct model_files *files,
                     struct import_notes *notes, struct buffer *text)
{
    struct bind_errors errors = { .count = 0 };
    owned(free) char *base = NULL;

    if (!find(files, path, "adapter_config.json") && !find(files, path, "config.json"))
        files->path = text_copy(path);
    int exit = spec_read_text(command, files->path, text);
    if (!exit && import_adapter((const char *)buffer_data(text), text->length, &files->adapter,
                                &base, notes, &errors) < 0)
        exit = message_bind(command, files->path, &errors);
    bind_errors_done(&errors);
    if (exit || !base)
        return exit;
    owned(free) char *own = text_copy(files->path), *cache = model_files_hub_cache(NULL);
    if (!find(files, base, "config.json") && !find(files, dirname(own), "config.json") &&
        !find_cached(files, cache, base))
        return message_fail(
            command, EXIT_NO_INPUT,
            "the base model '%.200s' is not on this machine; put its config.json beside '%s'", base,
            files->path);
    owned(buffer_done) struct buffer adapter = *text;
    *text = (struct buffer)BUFFER_EMPTY;
    exit = spec_read_text(command, files->path, text);
    if (!exit) {
        free(files->adapter);
        files->adapter = import_adapter_for(&adapter, text, notes);
    }
    return exit;
}
