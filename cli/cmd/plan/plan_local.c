/* wafer plan --platform, --compare and --sweep, which use no controller. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/number.h"
#include "cli/cmd/plan/offers.h"
#include "cli/cmd/plan/plan_page.h"
#include "cli/cmd/plan/platform_files.h"
#include "cli/options/message.h"
#include "cli/spec/spec.h"
#include "cli/view/output.h"
#include "cli/view/reports/estimate_table.h"
#include "model/limits.h"
#include "model/message.h"
#include "plan/comparison.h"

/* "systems=1..8,16,32". The counts are returned in ascending order. */
static int read_sweep(const struct command *command, uint32_t ret[static LIMIT_SYSTEMS],
                      size_t *ret_count)
{
    const char *text = command->values[FLAG_SWEEP];
    owned(free) char *copy = text_copy(strncmp(text, "systems=", 8) == 0 ? text + 8 : text);
    bool is_wanted[LIMIT_SYSTEMS + 1] = { false };

    for (char *rest = copy, *from; (from = strsep(&rest, ","));) {
        char *mark = strstr(from, "..") ? strstr(from, "..") : strchr(from, '-');
        const char *to = !mark ? from : mark + (*mark == '.' ? 2 : 1);
        uint64_t first, last;
        if (mark)
            *mark = '\0';
        if (number_parse_whole(from, LIMIT_SYSTEMS, &first) < 0 ||
            number_parse_whole(to, LIMIT_SYSTEMS, &last) < 0 || !first || first > last)
            return message_fail(command, EXIT_USAGE,
                                "--sweep: invalid value '%s'; use systems=1..64 or "
                                "systems=1,2,4, with counts from 1 to %d",
                                text, LIMIT_SYSTEMS);
        while (first <= last)
            is_wanted[first++] = true;
    }
    for (uint32_t systems = 1; systems <= LIMIT_SYSTEMS; systems++)
        if (is_wanted[systems])
            ret[(*ret_count)++] = systems;
    return 0;
}

static int check_plot(const struct command *command)
{
    const char *path = command->values[FLAG_PLOT], *extension = path ? strrchr(path, '.') : NULL;
    struct stat input, output;

    if (!path)
        return 0;
    if (!extension || strcasecmp(extension, ".svg") != 0)
        return message_fail(command, EXIT_USAGE, "--plot: '%s' must end in .svg", path);
    if (stat(command->targets[0], &input) == 0 && stat(path, &output) == 0 &&
        input.st_dev == output.st_dev && input.st_ino == output.st_ino)
        return message_fail(command, EXIT_USAGE, "--plot: '%s' is the input file", path);
    return 0;
}

/* `limit` may be NULL. All platforms have the same currency. */
static int check_currency(const struct command *command, const struct platform_files *files,
                          const char *key, const Wafer__Money *limit)
{
    const Wafer__Platform *platform = files->items[0];

    if (!limit || strcmp(limit->currency, platform->price_per_hour->currency) == 0)
        return 0;
    return message_fail(command, EXIT_DATA, "%s is in %s, but %s is priced in %s", key,
                        limit->currency, platform->name, platform->price_per_hour->currency);
}

static int write_plot(const struct command *command, const Wafer__PlatformComparison *comparison)
{
    const char *path = command->values[FLAG_PLOT];
    owned(free) char *svg = estimate_table_svg(comparison, command_has(command, FLAG_SWEEP));
    owned(fclose) FILE *file = fopen(path, "we");

    if (!file || fputs(svg, file) < 0 || fclose(TAKE(file)) != 0)
        return message_fail(command, EXIT_CANNOT_CREATE, "cannot write '%s': %s", path,
                            strerror(errno));
    return 0;
}

static int print(const struct command *command, const struct comparison_request *request,
                 const struct import_notes *notes)
{
    Wafer__PlatformComparison *comparison = comparison_new(request);
    int exit = command_has(command, FLAG_PLOT) ? write_plot(command, comparison) : 0;
    bool fits = false;

    for (size_t i = 0; i < notes->n_assumed; i++)
        MESSAGE_APPEND(comparison, assumptions, text_copy(notes->assumed[i]));
    for (size_t i = 0; i < notes->n_skipped; i++)
        MESSAGE_APPEND(comparison, warnings, text_copy(notes->skipped[i]));
    for (size_t i = 0; i < comparison->n_rows; i++)
        fits |= comparison->rows[i]->fits;
    for (size_t i = 0; command->format == FORMAT_PLAIN && i < comparison->n_warnings; i++)
        message_note(command, "warning: %s", comparison->warnings[i]);
    if (!exit && !output_document(command, &comparison->base)) {
        if (command->format == FORMAT_PLAIN)
            estimate_table_print_plain(comparison);
        else
            estimate_table_print(command, comparison, request->kind);
    }
    wafer__platform_comparison__free_unpacked(comparison, NULL);
    return exit ? exit : fits ? 0 : EXIT_WOULD_FAIL;
}

int plan_locally(const struct command *command)
{
    owned(import_notes_done) struct import_notes notes = { .n_assumed = 0 };
    owned(platform_files_done) struct platform_files files = { .n_items = 0 };
    uint32_t systems[LIMIT_SYSTEMS];
    struct comparison_request request = { .kind = COMPARISON_AS_WRITTEN, .systems = systems };
    Wafer__JobSpec *spec = NULL;
    int exit = check_plot(command);

    if (command_has(command, FLAG_COMPARE_PLATFORMS) || !command_has(command, FLAG_PLATFORM))
        request.kind = COMPARISON_SIZED;
    if (!exit && command_has(command, FLAG_SWEEP)) {
        request.kind = COMPARISON_SWEEP;
        exit = read_sweep(command, systems, &request.systems_count);
    }
    if (!exit)
        exit = spec_translate(command, &spec, &notes);
    if (!exit && !spec->workload)
        exit = message_fail(command, EXIT_DATA,
                            "this %s does not describe a model; use the model's config.json, or "
                            "a job file with a workload section",
                            import_format_name(notes.format));
    if (!exit)
        exit = platform_files_read(command, &files);
    owned(free) struct offer *offers = memory_new((files.n_items + 1) * sizeof(*offers));
    if (!exit)
        exit = offers_read(command, spec, &files, offers);
    if (!exit && spec->cost)
        exit = check_currency(command, &files, "cost.cap", spec->cost->cap);
    if (!exit && spec->stop)
        exit = check_currency(command, &files, "stop.max_cost", spec->stop->max_cost);
    request.spec = spec;
    request.offers = offers;
    request.platforms = files.items;
    request.platform_count = files.n_items;
    if (!exit)
        exit = print(command, &request, &notes);
    wafer__job_spec__free_unpacked(spec, NULL);
    return exit;
}
