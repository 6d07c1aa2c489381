/* wafer import: print the job file for another tool's file. */
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/spec/spec.h"
#include "cli/text/units.h"
#include "cli/view/output.h"
#include "import/sbatch_size.h"
#include "model/job/job.h"
#include "model/message.h"

#include "base/cleanup.h"

static void print_comments(const struct command *command, const char *title, char *const *lines,
                           size_t count)
{
    if (count)
        output_line(command, "# %s:", title);
    for (size_t i = 0; i < count; i++)
        output_line(command, "#   %s", lines[i]);
}

/* These options depend on the systems of a site, which an import does not ask for. */
static void note_node_choice(struct import_notes *notes)
{
    const struct sbatch_call *call = &notes->sbatch;
    const char *const options[][2] = { { "--nodelist=", call->nodelist },
                                       { "--exclude=", call->exclude },
                                       { "--constraint=", call->constraint },
                                       { "the GPU type ", call->gpu_type } };

    for (size_t i = 0; i < ELEMENTS(options); i++)
        if (options[i][1])
            MESSAGE_APPEND(notes, skipped,
                           text_format("%s%.100s: set queue or systems.names, or submit the script",
                                       options[i][0], options[i][1]));
}

int run_import(const struct command *command)
{
    owned(import_notes_done) struct import_notes notes = { .n_assumed = 0 };
    Wafer__JobSpec *spec = NULL;
    struct diag diag;
    int exit = output_check_document(command);

    if (!exit)
        exit = spec_translate(command, &spec, &notes);
    if (exit)
        return exit;
    note_node_choice(&notes);
    if (notes.format == IMPORT_SBATCH && sbatch_set_size(spec, 0, &diag) < 0) {
        exit = message_fail(command, EXIT_DATA, "%s", diag.text);
    } else if (command_is_json(command)) {
        output_document(command, &spec->base);
        spec_print_notes(command, &notes, true);
        for (size_t i = 0; i < notes.n_ignored; i++)
            message_note(command, "ignored %s", notes.ignored[i]);
    } else {
        owned(free) char *text = bind_yaml_text(&spec->base);
        output_line(command, "# Source: %s", import_format_name(notes.format));
        if (spec->workload)
            output_line(command, "# Parameters: %s",
                        units_grouped(job_parameters(spec->workload->model)).text);
        print_comments(command, "Assumed", notes.assumed, notes.n_assumed);
        print_comments(command, "Not translated", notes.skipped, notes.n_skipped);
        print_comments(command, "Ignored, as they do not affect the estimate", notes.ignored,
                       notes.n_ignored);
        printf("%s", text);
        if (!command->out.is_terminal) /* where nobody sees the comments */
            spec_print_notes(command, &notes, false);
    }
    wafer__job_spec__free_unpacked(spec, NULL);
    return exit;
}
