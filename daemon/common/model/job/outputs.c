#include "model/job/outputs.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/job/job.h"
#include "model/job/program.h"

#define PLACE(name) WAFER__OUTPUTS__PLACE__##name

static bool has_backup(const Wafer__Job *job)
{
    return job->checkpoint && job->checkpoint->has_last_good_step;
}

bool job_ended_without_backup(const Wafer__Job *job)
{
    return job_state_exit(job->state) > 0 && !has_backup(job);
}

/* Takes `text`. */
static Wafer__Outputs *outputs_at(Wafer__Outputs__Place place, char *text)
{
    Wafer__Outputs *outputs = NEW(Wafer__Outputs);

    wafer__outputs__init(outputs);
    outputs->place = place;
    outputs->text = text;
    return outputs;
}

static Wafer__Outputs *outputs_in_vault(const Wafer__ShowResponse *show)
{
    const Wafer__Job *job = show->job;

    if (show->was_deleted)
        return outputs_at(
            PLACE(DELETED),
            text_copy("deleted from the vault; only copies that were fetched remain"));
    if (job_ended_without_backup(job))
        return outputs_at(PLACE(NO_BACKUP), text_copy("the vault has no verified backup of them"));
    if (show->export_refusal)
        return outputs_at(
            PLACE(NOT_EXPORTABLE),
            text_format("in the vault; they cannot be exported: %s", show->export_refusal));
    bool is_only_copy = show->has_was_exported && !show->was_exported && has_backup(job);
    owned(free) char *id =
        job->has_array_id && job->has_array_index
            ? text_format("%" PRIu64 "_%" PRIu32, job->array_id, job->array_index)
            : text_format("%" PRIu64, job->id);
    return outputs_at(is_only_copy ? PLACE(ONLY_VAULT) : PLACE(VAULT),
                      text_format("%sin the vault; to copy them here, run: wafer fetch %s",
                                  is_only_copy ? "only " : "", id));
}

Wafer__Outputs *outputs_new(const Wafer__ShowResponse *show)
{
    const Wafer__JobSpec *spec = show->spec;
    const char *host = show->job->output_host;

    if (!spec || !spec->program)
        return NULL;
    if (program_outputs_are_private(spec))
        return outputs_in_vault(show);
    if (!spec->checkpoint || !spec->checkpoint->output_dir)
        return NULL;
    return outputs_at(PLACE(DIRECTORY), text_format("%s%s%s", spec->checkpoint->output_dir,
                                                    host ? ", on " : "", host ? host : ""));
}
