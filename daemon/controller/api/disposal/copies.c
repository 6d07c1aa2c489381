#include "api/disposal/copies.h"

#include <inttypes.h>
#include <string.h>

#include "api/owners.h"
#include "base/memory.h"
#include "batch/file_pattern.h"
#include "model/program_resources.h"

struct listing {
    const struct core *core;
    const Wafer__JobState *job;
    Wafer__JobSpec *spec;
    store_copy_fn each;
    void *userdata;
    char number[24];
};

/* Takes `text`. */
static void add(const struct listing *listing, char *text)
{
    listing->each(listing->userdata, text);
    free(text);
}

static const char *pattern_value(void *userdata, char letter)
{
    struct listing *listing = userdata;
    const Wafer__JobState *job = listing->job;
    const Wafer__UserState *user = core_user(listing->core, job->uid);
    const char *name = program_variable(listing->spec->program, "SLURM_JOB_NAME");
    uint64_t number = job->id;

    switch (letter) {
    case 'A': number = job->has_array_id ? job->array_id : job->id; break;
    case 'a': number = job->has_array_id ? job->array_index : UINT32_MAX - 1; break;
    case 'j': break;
    case 'u': return user ? user->name : NULL;
    case 'x': return name ? name : listing->spec->name;
    default: return NULL;
    }
    snprintf(listing->number, sizeof(listing->number), "%" PRIu64, number);
    return listing->number;
}

static void add_log_file(struct listing *listing, const char *pattern)
{
    const Wafer__Program *program = listing->spec->program;

    if (!pattern || strcmp(pattern, "/dev/null") == 0)
        return;
    bool is_relative = *pattern != '/';
    if (is_relative && program->snapshot) /* it is one of the job's stored files */
        return;
    owned(free) char *name = file_pattern_expand(pattern, pattern_value, listing);
    const char *directory = program->workdir ? program->workdir : "~";
    add(listing, text_format("unencrypted log of job %" PRIu64 ": %s%s%s", listing->job->id,
                             is_relative ? directory : "", is_relative ? "/" : "", name));
}

static void add_program(struct listing *listing, unsigned parts)
{
    const Wafer__Program *program = listing->spec->program;
    const Wafer__JobState *job = listing->job;
    owned(free) char *who = owners_describe(listing->core, job->uid);
    bool ran_unconfined = job->epoch > (job->used ? job->used->confined_epochs : 0);

    if (ran_unconfined && program->batch && parts & DATA_LOGS) {
        const char *usual = job->has_array_id ? "slurm-%A_%a.out" : "slurm-%j.out";
        add_log_file(listing, program->batch->output ? program->batch->output : usual);
        add_log_file(listing, program->batch->error);
    }
    if (ran_unconfined)
        add(listing, text_format("whatever unconfined jobs of %s wrote, as in %s", who,
                                 program->workdir ? program->workdir : "~"));
    if (job->used && job->used->confined_epochs > job->used->private_epochs)
        add(listing, text_format("whatever %s copied from confined jobs, whose hosts did not keep "
                                 "that user's other processes out",
                                 who));
}

int copies_each(struct daemon *daemon, const struct facts *facts, unsigned parts,
                store_copy_fn each, void *userdata, struct diag *diag)
{
    struct listing listing = {
        .core = daemon->core, .job = facts->state, .each = each, .userdata = userdata
    };

    if (facts->view->output_dir && parts & DATA_CHECKPOINTS)
        add(&listing, text_format("unencrypted output directory of job %" PRIu64 ": %s",
                                  facts->state->id, facts->view->output_dir));
    int r = store_exports(daemon->store, facts->state->id, owners_describe, daemon->core, each,
                          userdata, diag);
    listing.spec = wafer__job_spec__unpack(NULL, facts->spec.len, facts->spec.data);
    if (listing.spec && listing.spec->program)
        add_program(&listing, parts);
    wafer__job_spec__free_unpacked(listing.spec, NULL);
    return r;
}
