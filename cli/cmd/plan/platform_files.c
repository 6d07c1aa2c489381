#include "cli/cmd/plan/platform_files.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/hint.h"
#include "base/keyword.h"
#include "cli/options/message.h"
#include "io/files.h"
#include "io/system.h"
#include "model/limits.h"
#include "model/message.h"
#include "plan/machine.h"

void platform_files_done(struct platform_files *files)
{
    for (size_t i = 0; i < files->n_items; i++)
        wafer__platform__free_unpacked(files->items[i], NULL);
    free(files->items);
    free(files->installed);
}

/* In a build tree, in a relocated installation, or where they were installed. */
static char *installed_directory(void)
{
    return installed_path("policies/platforms", "../share/waferd/platforms",
                          PKGDATADIR "/platforms");
}

static int read_file(const struct command *command, const char *path, struct platform_files *files)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    struct bind_errors errors = { .count = 0 };
    struct bind_places *places = NULL;
    ProtobufCMessage *message = NULL;
    int r = files_read_path(AT_FDCWD, path, LIMIT_POLICY_FILE_BYTES, &text);

    if (r < 0)
        return message_fail(command, EXIT_NO_INPUT, "cannot read '%s': %s", path, strerror(-r));
    if (bind_yaml(&wafer__platform__descriptor, (const char *)buffer_data(&text), text.length,
                  LIMIT_POLICY_FILE_BYTES, &message, &places, &errors) == 0) {
        machine_check(&(struct bind_report){ places, &errors }, (Wafer__Platform *)message);
        MESSAGE_APPEND(files, items, (Wafer__Platform *)message);
    }
    int exit = errors.count ? message_bind(command, path, &errors) : 0;
    bind_places_free(places);
    bind_errors_done(&errors);
    return exit;
}

static int is_yaml(const struct dirent *entry)
{
    return fnmatch("*.yaml", entry->d_name, FNM_PERIOD) == 0;
}

static int read_path(const struct command *command, const char *path, struct platform_files *files)
{
    owned(free) struct dirent **entries = NULL;
    int count = scandir(path, &entries, is_yaml, alphasort), exit = 0;

    if (count < 0)
        return read_file(command, path, files);
    if (count == 0)
        return message_fail(command, EXIT_NO_INPUT, "'%s' has no platform files", path);
    for (int i = 0; i < count; i++) {
        owned(free) char *file = text_format("%s/%s", path, entries[i]->d_name);
        exit = exit ? exit : read_file(command, file, files);
        free(entries[i]);
    }
    return exit;
}

/* "CS-3" and "h100" are accepted for cs3 and h100x8. */
size_t platform_files_find(const struct platform_files *files, const char *name)
{
    owned(free) char **names = memory_new((files->n_items + 1) * sizeof(*names));

    for (size_t i = 0; i < files->n_items; i++)
        names[i] = files->items[i]->name;
    return keyword_find(name, names, files->n_items);
}

static int read_named(const struct command *command, const char *directory, const char *name,
                      struct platform_files *files)
{
    owned(platform_files_done) struct platform_files all = { .n_items = 0 };
    owned(buffer_done) struct buffer names = BUFFER_EMPTY;
    int exit = read_path(command, directory, &all);

    if (exit)
        return exit;
    for (size_t i = 0; i < all.n_items; i++)
        buffer_format(&names, "%s, ", all.items[i]->name);
    size_t found = platform_files_find(&all, name);
    if (found >= all.n_items)
        return message_fail(command, EXIT_USAGE,
                            "--platform: unknown platform '%s'; use %.*sor a path", name,
                            (int)names.length, (const char *)buffer_data(&names));
    MESSAGE_APPEND(files, items, MESSAGE_COPY(all.items[found]));
    return 0;
}

static int check_pair(const struct command *command, const Wafer__Platform *a,
                      const Wafer__Platform *b)
{
    if (strcmp(a->name, b->name) == 0)
        return message_fail(command, EXIT_USAGE, "two platforms are named %s", a->name);
    return command_has(command, FLAG_PRICE) ? 0 : platform_files_check_currency(command, a, b);
}

int platform_files_check_currency(const struct command *command, const Wafer__Platform *a,
                                  const Wafer__Platform *b)
{
    if (strcmp(a->price_per_hour->currency, b->price_per_hour->currency) != 0)
        return message_fail(command, EXIT_DATA,
                            "%s is priced in %s and %s in %s" HINT
                            "Waferd converts no currencies; give each --price in one, as in "
                            "--price cs3=90USD,h100=25USD",
                            a->name, a->price_per_hour->currency, b->name,
                            b->price_per_hour->currency);
    return 0;
}

int platform_files_read(const struct command *command, struct platform_files *files)
{
    owned(free) char *directory = installed_directory();
    struct flag_values names = command_values(command, FLAG_PLATFORM);
    int exit = names.count ? 0 : read_path(command, directory, files);

    while (files->n_installed < files->n_items)
        MESSAGE_APPEND(files, installed, true);
    for (size_t i = 0; i < names.count && !exit; i++) {
        bool is_path = strpbrk(names.items[i], "/.");
        exit = is_path ? read_path(command, names.items[i], files)
                       : read_named(command, directory, names.items[i], files);
        while (files->n_installed < files->n_items)
            MESSAGE_APPEND(files, installed, !is_path);
    }
    for (size_t i = 0; i < files->n_items; i++)
        for (size_t j = 0; j < i && !exit; j++)
            exit = check_pair(command, files->items[j], files->items[i]);
    return exit;
}
