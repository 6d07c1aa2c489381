/* Decides which backups a personal vault may delete; api/disposal/reclaimer.h has the order. */
#include "core/governance/reclaim.h"

#include <string.h>

#include "base/memory.h"
#include "core/checkpoint/checkpoints.h"
#include "core/checkpoint/in_place.h"
#include "core/checkpoint/origins.h"
#include "core/checkpoint/retention.h"
#include "core/governance/disposal.h"
#include "core/usage/storage.h"
#include "model/given_up.h"
#include "model/image/image.h"
#include "model/job/program.h"
#include "model/message.h"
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

/* ---- candidates ---- */

struct owner { /* a job in memory or in the history, with its checkpoints by rising steps */
    const Wafer__JobState *state;
    const Wafer__JobSpec *spec; /* NULL: it cannot be read */
    State *const *checkpoints;
    size_t count;
    State **own_array;
    Wafer__JobSpec *own_spec;
};

static void owner_donep(struct owner *owner)
{
    free(owner->own_array);
    wafer__job_spec__free_unpacked(owner->own_spec, NULL);
}

/* One of `job` and `facts` is NULL. */
static struct owner owner_of(const struct job *job, const struct facts *facts)
{
    struct owner owner = { .state = job ? &job->state : facts->state };

    if (job) {
        owner.spec = job->spec->message;
        owner.checkpoints = owner.own_array = checkpoint_states(job, &owner.count);
    } else {
        owner.spec = owner.own_spec =
            wafer__job_spec__unpack(NULL, facts->spec.len, facts->spec.data);
        owner.checkpoints = facts->checkpoints;
        owner.count = facts->checkpoint_count;
    }
    return owner;
}

static bool has_output_dir(const Wafer__JobSpec *spec)
{
    return spec && spec->checkpoint && spec->checkpoint->output_dir;
}

/* A flag for each checkpoint that is kept only by default, in an array that the caller frees. What
 * the job file asks for stays. Without `with_newest`, so does the newest. */
static bool *find_spare(const struct core *core, const struct owner *owner, bool with_newest)
{
    owned(free) enum retention *why = memory_new((owner->count + 1) * sizeof(*why));
    const Wafer__JobSpec *spec = owner->spec;
    bool *is_spare = memory_new(owner->count + 1);
    struct job_terms terms;

    if (!spec || is_under_hold(core, owner->state, spec))
        return is_spare;
    job_terms(spec, &terms);
    if (!(spec->checkpoint && spec->checkpoint->keep && spec->checkpoint->keep->has_last))
        terms.keep_last = 0;
    retention_decide(core, owner->state, &terms, owner->checkpoints, owner->count, why);
    for (size_t i = 0; i < owner->count; i++) {
        const State *state = owner->checkpoints[i];
        enum retention hold = retention_needed(core, state);
        bool is_free = why[i] == RETAINED_NOT || (why[i] == RETAINED_BEFORE && !spec->divergence) ||
                       (why[i] == RETAINED_NEWEST && with_newest);
        is_spare[i] = is_free && state->state == WAFER__CHECKPOINT__STATE__VERIFIED &&
                      state->has_file_bytes && !checkpoint_is_origin(core, state->number) &&
                      (hold == RETAINED_NOT || (hold == RETAINED_NEXT && with_newest));
    }
    return is_spare;
}

/* The newest checkpoint after the i-th that is in place, or else that is stored. */
static const State *later_one(const struct owner *owner, size_t i, bool in_place)
{
    for (size_t at = owner->count; at-- > i + 1;) {
        const State *state = owner->checkpoints[at];
        if (checkpoint_is_usable(state) && !state->doubted && state->in_place == in_place &&
            !given_up(owner->state, state))
            return state;
    }
    return NULL;
}

static struct reclaim_candidate oldest_spare(const struct core *core, const struct owner *owner,
                                             bool with_newest, const struct map *skipped)
{
    owned(free) bool *is_spare = find_spare(core, owner, with_newest);

    for (size_t i = 0; i < owner->count; i++)
        if (is_spare[i] && !map_get(skipped, owner->checkpoints[i]->number))
            return (struct reclaim_candidate){ owner->checkpoints[i], later_one(owner, i, true) };
    return (struct reclaim_candidate){ NULL, NULL };
}

/* An upload shares the pieces of the newest backup. A job that waits may start elsewhere, unless it
 * has a later checkpoint in place; its backup may be what fills the disk and stops the queue. */
static bool may_lose_newest(const struct job *job)
{
    list_foreach (&job->checkpoints, link)
        if (!checkpoint_is_settled(&CONTAINER_OF(link, struct checkpoint, link)->state))
            return false;
    if (job->state.state == WAFER__JOB__STATE__PENDING)
        return checkpoint_newest(job) && checkpoint_newest(job)->in_place;
    return job->state.state == WAFER__JOB__STATE__RUNNING && job_progress(job)->may_skip;
}

struct reclaim_candidate core_older_checkpoint(const struct core *core, const struct map *skipped)
{
    struct reclaim_candidate oldest = { NULL, NULL };
    size_t cursor = 0;

    for (const struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        if (list_is_empty(&job->checkpoints) || job_state_is_terminal(job->state.state))
            continue;
        owned(owner_done) struct owner owner = owner_of(job, NULL);
        struct reclaim_candidate spare = oldest_spare(core, &owner, false, skipped);
        if (spare.checkpoint &&
            (!oldest.checkpoint || spare.checkpoint->number < oldest.checkpoint->number))
            oldest = spare;
    }
    return oldest;
}

struct reclaim_candidate core_largest_backup(const struct core *core, int64_t least_bytes,
                                             const struct map *skipped)
{
    struct reclaim_candidate largest = { NULL, NULL };
    size_t cursor = 0;

    for (const struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        if (!may_lose_newest(job))
            continue;
        owned(owner_done) struct owner owner = owner_of(job, NULL);
        struct reclaim_candidate spare = oldest_spare(core, &owner, true, skipped);
        if (spare.checkpoint && spare.checkpoint->charged_bytes >= least_bytes) {
            largest = spare;
            least_bytes = spare.checkpoint->charged_bytes;
        }
    }
    return largest;
}

struct reclaim_candidate core_ended_checkpoint(const struct core *core, const struct facts *facts,
                                               const struct map *skipped)
{
    owned(owner_done) struct owner owner = owner_of(NULL, facts);

    return has_output_dir(owner.spec) ? oldest_spare(core, &owner, true, skipped)
                                      : (struct reclaim_candidate){ NULL, NULL };
}

bool core_names_image(const struct core *core, const char *hex)
{
    size_t cursor = 0;

    for (const struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        for (int of_fallback = 0; of_fallback < 2; of_fallback++)
            if (strstr(image_of_job(job->spec->message, of_fallback) ?: "", hex))
                return true;
        for (size_t i = 0; i < job_used(&job->state)->n_images; i++)
            if (strstr(job_used(&job->state)->images[i], hex))
                return true;
    }
    return false;
}

/* ---- other jobs in the same directory ---- */

static bool is_other_writer(const struct job *job, uint64_t id)
{
    return job->state.id != id && !job_state_is_terminal(job->state.state) &&
           has_output_dir(job->spec->message);
}

void core_output_dirs(const struct core *core, uint64_t except_job, struct strings *ret)
{
    const struct spec *last = NULL;
    size_t cursor = 0;

    for (const struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        if (!is_other_writer(job, except_job))
            continue;
        const State *newest = checkpoint_newest(job);
        if (newest && newest->originals)
            strings_add(ret, text_copy(newest->originals->directory));
        if (job->spec != last)
            strings_add(ret, program_output_dir(job->spec->message));
        last = job->spec;
    }
}

/* Only a job's host expands variables in the path, so this compares the text. A job id or another
 * array index gives another directory. */
static bool has_same_output_dir(const struct core *core, const struct owner *owner)
{
    owned(free) char *own = program_output_dir(owner->spec);
    size_t cursor = 0;

    for (const struct job *job; !strstr(own, "JOB_ID") && (job = ids_next(&core->jobs, &cursor));) {
        if (!is_other_writer(job, owner->state->id) ||
            (strchr(own, '$') && job->state.array_index != owner->state->array_index))
            continue;
        owned(free) char *other = program_output_dir(job->spec->message);
        if (strcmp(own, other) == 0)
            return true;
    }
    return false;
}

/* ---- the rule ---- */

enum verdict { KEEP, DELETE, LEAVE_IN_PLACE };

/* A backup may go if a run without Waferd would have nothing more. */
static enum verdict judge(const struct core *core, const struct owner *owner, size_t i,
                          const struct reclaim *found)
{
    bool has_ended = job_state_is_terminal(owner->state->state);
    bool is_later_stored = later_one(owner, i, false) != NULL;

    if (found->has_private_files || !has_output_dir(owner->spec))
        return is_later_stored && !has_ended ? DELETE : KEEP;
    bool is_safe = !has_same_output_dir(core, owner);
    bool has_save = is_safe && found->originals;
    /* A running program changes its other files, such as its log. */
    if (has_save && (found->has_all || (found->has_every_path && !has_ended)))
        return LEAVE_IN_PLACE;
    if (!is_later_stored && !(is_safe && found->is_later_intact && later_one(owner, i, true)))
        return KEEP;
    return has_save ? LEAVE_IN_PLACE : found->is_announced ? KEEP : DELETE;
}

static enum verdict judge_number(const struct core *core, const struct reclaim *found,
                                 const State **ret)
{
    const struct checkpoint *held = found->ended ? NULL : core_checkpoint(core, found->number);
    const struct job *job = held ? held->job : NULL;

    if (!found->ended && (!job || job_state_is_terminal(job->state.state)))
        return KEEP;
    owned(owner_done) struct owner owner = owner_of(job, found->ended);
    owned(free) bool *is_spare = find_spare(core, &owner, !job || may_lose_newest(job));
    for (size_t i = 0; i < owner.count; i++)
        if (is_spare[i] && owner.checkpoints[i]->number == found->number) {
            *ret = owner.checkpoints[i];
            return judge(core, &owner, i, found);
        }
    return KEEP;
}

bool core_may_reclaim(const struct core *core, const struct reclaim *found)
{
    const State *state;

    return judge_number(core, found, &state) != KEEP;
}

void reclaim_checkpoint(struct core *core, const struct reclaim *found)
{
    const State *state = NULL;
    enum verdict verdict = judge_number(core, found, &state);

    if (verdict == KEEP)
        return;
    struct job *job = found->ended ? NULL : core_job(core, state->job);
    if (job && job_has_systems(job) && checkpoint_to_resume(job) == state) {
        job_progress_change(job)->reclaimed_bytes = state->charged_bytes + 1;
        job_progress_change(job)->skipped_checkpoint = 0;
    }
    core->shortage.freed_count++;
    if (verdict == DELETE) {
        checkpoint_delete_unheld(core, state, "the vault needs the space", NULL);
        return;
    }
    Wafer__Originals originals = *found->originals;
    originals.host = state->originals ? state->originals->host : "the controller's host";
    checkpoint_delete_backup(
        core, state, &originals,
        "the vault needs the space, and the job's files are in its output directory");
}
