/* Chooses the checkpoints that a personal vault deletes to free space; see
 * api/disposal/reclaimer.h. */
#include "core/governance/reclaim.h"

#include "base/memory.h"
#include "core/governance/disposal.h"
#include "core/job/checkpoints.h"
#include "core/job/init_from.h"
#include "core/job/origins.h"
#include "core/job/retention.h"
#include "core/usage/storage.h"
#include "model/view.h"

typedef Wafer__CheckpointState State;

struct core_space core_space(const struct core *core, uint64_t device)
{
    struct core_space space = { .used_bytes = 0 };
    size_t cursor = 0;

    storage_personal(core, &space.used_bytes, &space.limit_bytes);
    for (const struct job *job; (job = ids_next(&core->jobs, &cursor));)
        if (job_has_systems(job) && job_progress(job)->room_device == device)
            space.room_bytes += (int64_t)job_progress(job)->room_bytes;
    return space;
}

/* Set `ret[i]` if checkpoint i is kept only by default. What the job file asks for stays. With
 * `with_newest`, the newest one needs a reason too. */
static void find_spare(const struct core *core, const Wafer__JobState *job,
                       const Wafer__JobSpec *spec, State *const *states, size_t count,
                       bool with_newest, bool *ret)
{
    owned(free) enum retention *why = memory_new((count + 1) * sizeof(*why));
    const Wafer__CheckpointSpec *wanted = spec->checkpoint;
    struct job_terms terms;

    job_terms(spec, &terms);
    if (!(wanted && wanted->keep && wanted->keep->has_last))
        terms.keep_last = 0;
    retention_decide(core, job, &terms, states, count, why);
    for (size_t i = 0; i < count; i++) {
        enum retention hold = retention_needed(core, states[i]);
        bool is_free = why[i] == RETAINED_NOT || (why[i] == RETAINED_BEFORE && !spec->divergence) ||
                       (why[i] == RETAINED_NEWEST && with_newest);
        ret[i] = is_free && states[i]->state == WAFER__CHECKPOINT__STATE__VERIFIED &&
                 states[i]->has_file_bytes && !checkpoint_is_origin(core, states[i]->number) &&
                 (hold == RETAINED_NOT || (hold == RETAINED_NEXT && with_newest));
    }
}

static struct checkpoint *oldest_spare(const struct core *core, const struct job *job,
                                       bool with_newest)
{
    size_t count;

    if (list_is_empty(&job->checkpoints) || job_state_is_terminal(job->state.state))
        return NULL;
    owned(free) State **states = checkpoint_states(job, &count);
    owned(free) bool *is_spare = memory_new(count);
    find_spare(core, &job->state, job->spec->message, states, count, with_newest, is_spare);
    for (size_t i = 0; i < count; i++)
        if (is_spare[i])
            return core_checkpoint(core, states[i]->number);
    return NULL;
}

uint64_t core_older_checkpoint(const struct core *core)
{
    uint64_t oldest = 0;
    size_t cursor = 0;

    for (const struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        const struct checkpoint *spare = oldest_spare(core, job, false);
        if (spare && (!oldest || spare->state.number < oldest))
            oldest = spare->state.number;
    }
    return oldest;
}

/* An upload shares the pieces of the newest checkpoint. */
static bool is_uploading(const struct job *job)
{
    list_foreach (&job->checkpoints, link)
        if (!checkpoint_is_settled(&CONTAINER_OF(link, struct checkpoint, link)->state))
            return true;
    return false;
}

uint64_t core_largest_backup(const struct core *core, int64_t least_bytes)
{
    uint64_t largest = 0;
    size_t cursor = 0;

    for (const struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        bool has_files = job->state.state == WAFER__JOB__STATE__RUNNING &&
                         job_progress(job)->may_skip && !is_uploading(job);
        const struct checkpoint *spare = has_files ? oldest_spare(core, job, true) : NULL;
        if (spare && spare->state.charged_bytes >= least_bytes) {
            largest = spare->state.number;
            least_bytes = spare->state.charged_bytes;
        }
    }
    return largest;
}

/* An array with a flag for each checkpoint, which the caller frees. NULL if none may be deleted.
 * The final checkpoint stays as long as another does, which would otherwise pass for the result. */
static bool *spare_of_ended(const struct core *core, const struct facts *facts)
{
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, facts->spec.len, facts->spec.data);
    owned(free) bool *is_spare = memory_new(facts->checkpoint_count + 1);
    bool has_any = false, keeps_any = false;

    if (spec && spec->checkpoint && spec->checkpoint->output_dir &&
        facts->state->state == WAFER__JOB__STATE__SUCCEEDED &&
        !is_under_hold(core, facts->state, spec))
        find_spare(core, facts->state, spec, facts->checkpoints, facts->checkpoint_count, true,
                   is_spare);
    wafer__job_spec__free_unpacked(spec, NULL);
    const State *final = init_from_final(facts->state, facts->checkpoints, facts->checkpoint_count);
    for (size_t i = 0; i < facts->checkpoint_count; i++)
        keeps_any |=
            !is_spare[i] && facts->checkpoints[i]->state == WAFER__CHECKPOINT__STATE__VERIFIED;
    for (size_t i = 0; i < facts->checkpoint_count; i++) {
        is_spare[i] &= !(keeps_any && facts->checkpoints[i] == final);
        has_any |= is_spare[i];
    }
    return has_any ? TAKE(is_spare) : NULL;
}

bool core_may_reclaim(const struct core *core, const struct facts *facts)
{
    owned(free) bool *is_spare = spare_of_ended(core, facts);

    return is_spare != NULL;
}

void reclaim_ended(struct core *core, const struct facts *facts)
{
    owned(free) bool *is_spare = spare_of_ended(core, facts);
    size_t oldest = 0;

    if (!is_spare)
        return;
    while (!is_spare[oldest])
        oldest++;
    checkpoint_delete_unheld(
        core, facts->checkpoints[oldest],
        "the vault needs the space, and the job's files are in its output directory", NULL);
}

void reclaim_checkpoint(struct core *core, uint64_t number)
{
    struct checkpoint *checkpoint = core_checkpoint(core, number);

    if (checkpoint_to_resume(checkpoint->job) == &checkpoint->state) {
        job_progress_change(checkpoint->job)->reclaimed_bytes = checkpoint->state.charged_bytes + 1;
        job_progress_change(checkpoint->job)->skipped_checkpoint = 0;
    }
    checkpoint_delete(core, checkpoint, "the vault needs the space", NULL);
}
