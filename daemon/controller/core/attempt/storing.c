#include "core/attempt/storing.h"

#include <string.h>

#include "base/memory.h"
#include "base/variable_use.h"
#include "core/attempt/attempts_inside.h"
#include "core/attempt/gang.h"
#include "core/cluster/hosts.h"
#include "core/job/dependencies.h"
#include "model/job/program.h"
#include "model/trainer/framework.h"
#include "model/trainer/resuming.h"

enum { COMPARED_JOBS = 1000 };

bool job_is_storing(const struct job *job)
{
    return job_has_systems(job) && job_used(&job->state)->has_held_us;
}

bool job_holds_systems(const struct job *job)
{
    return job_has_systems(job) && !job_is_storing(job);
}

uint32_t job_held_count(const struct job *job)
{
    return job_is_storing(job) ? 0 : (uint32_t)job->state.n_systems;
}

int64_t job_held_until_us(const struct job *job, int64_t until_us)
{
    int64_t freed_us = job->state.granted_us + job_used(&job->state)->held_us;

    return job_is_storing(job) && freed_us < until_us ? freed_us : until_us;
}

/* ---- giving up the systems ---- */

bool storing_is_allowed(const struct core *core, const struct job *job)
{
    const struct pool *pool = job_pool(core, job);

    return job->spec->message->program && pool && !pool->is_slurm && !gang_has_several(core, job);
}

static bool is_stalled(const struct core *core, const struct job *job)
{
    const struct host *host = gang_leader(core, job);

    return job->state.state == WAFER__JOB__STATE__SUSPENDED || (host && host->lost) ||
           job_progress(job)->last_backup == WAFER__JOB__LAST_BACKUP__STALLED;
}

Wafer__Job__LastBackup job_last_backup(const struct core *core, const struct job *job)
{
    bool is_reported = job_has_systems(job) && job_progress(job)->last_backup;

    if (!is_reported && !job_is_storing(job))
        return 0;
    return is_stalled(core, job) ? WAFER__JOB__LAST_BACKUP__STALLED
                                 : WAFER__JOB__LAST_BACKUP__IN_PROGRESS;
}

bool storing_ends_soon(const struct core *core, const struct job *job)
{
    return job && job_is_storing(job) && !is_stalled(core, job);
}

/* The jobs that wait for a backup may be in any pool. */
static void review_waiting_jobs(struct core *core)
{
    for (size_t i = 0; i < core->pool_count; i++)
        core->pools[i].review_wanted = true;
    core->pass_wanted = true;
}

static void give_up_systems(struct core *core, struct job *job)
{
    Wafer__JobState next = job->state;
    Wafer__UsedState used = *job_used(&next);

    if (!storing_is_allowed(core, job) || (job_is_awaited(core, job) && !is_stalled(core, job)))
        return;
    for (size_t i = 0; i < next.n_systems; i++)
        if (core_system(core, next.systems[i])->storing)
            return;
    SET(&used, held_us, core->now_us > next.granted_us ? core->now_us - next.granted_us : 0);
    next.used = &used;
    attempt_record_job(core, WAFER__RECORD_KIND__JOB_PROGRESS, &next, NULL, NULL);
}

void storing_reported(struct core *core, struct job *job, const Wafer__Progress *report)
{
    bool ended_soon = storing_ends_soon(core, job);

    job_progress_change(job)->last_backup = report->has_last_backup ? report->last_backup : 0;
    if (ended_soon != storing_ends_soon(core, job))
        review_waiting_jobs(core);
    if (report->finished && !core->journal_full)
        give_up_systems(core, job);
}

/* ---- output directories ---- */

static uint64_t mix(uint64_t key, uint64_t value)
{
    const uint64_t words[] = { key, value };

    return hash64(words, sizeof(words));
}

char *job_output_dir(const Wafer__JobSpec *spec, const Wafer__JobState *job)
{
    owned(free) char *path = program_output_dir(spec);
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (const char *at = path; at && *at;) {
        struct variable_use use = variable_use_at(at);
        bool is_id = use.length && variable_use_is(use, "WAFER_JOB_ID");
        bool is_index =
            use.length && job->has_array_index && variable_use_is(use, "WAFER_ARRAY_INDEX");
        if (is_id || is_index)
            buffer_format(&text, "%llu", (unsigned long long)(is_id ? job->id : job->array_index));
        else
            buffer_append(&text, at, 1);
        at += is_id || is_index ? use.length : 1;
    }
    return path ? buffer_text(&text) : NULL;
}

/* Equal for jobs that name the same output directory, such as `out`, `out/` and `./out`. It is 0 if
 * the job has none, or one of its own. The controller cannot resolve links or the user's variables,
 * so the supervisor also checks that nothing overwrites the files; see exec/supervisor/handover.c.
 */
static uint64_t output_key_of(const Wafer__JobSpec *spec, uint32_t uid, uint32_t array_index)
{
    owned(free) char *path = spec ? program_output_dir(spec) : NULL;
    uint64_t key = 1;

    if (!path || strstr(path, "WAFER_JOB_ID") || !program_output_dir_is_exposed(spec))
        return 0;
    if (strstr(path, "WAFER_ARRAY_INDEX"))
        key = mix(key, array_index);
    if (path[0] != '/')
        key = mix(key, uid);
    for (char *rest = path, *name; (name = strsep(&rest, "/"));)
        if (*name && strcmp(name, ".") != 0)
            key = mix(key, hash64(name, strlen(name)));
    return key;
}

static uint64_t output_key(const struct job *job)
{
    return output_key_of(job->spec->message, job->state.uid, job->state.array_index);
}

static bool have_same_patterns(const Wafer__CheckpointSpec *a, const Wafer__CheckpointSpec *b)
{
    return !a->n_saves ||
           (b->n_saves && strcmp(a->saves[0], b->saves[0]) == 0 && !strchr(a->saves[0], '$'));
}

/* The user's latest job that may run at the same time in the same directory, or NULL. A site may
 * have 100,000 jobs, so only the newest are compared. */
static const struct job *find_sharer(const struct core *core, const Wafer__JobSpec *spec,
                                     uint32_t uid, uint64_t key)
{
    const struct spec *last = NULL;

    for (uint64_t age = 1; age <= COMPARED_JOBS && age < core->next_job; age++) {
        const struct job *job = core_job(core, core->next_job - age);
        if (!job || job->state.uid != uid || job_state_is_terminal(job->state.state) ||
            job->spec == last)
            continue;
        last = job->spec;
        if (output_key(job) == key &&
            have_same_patterns(spec->checkpoint, last->message->checkpoint))
            return job;
    }
    return NULL;
}

char *output_dir_sharing_warning(const struct core *core, const Wafer__JobSpec *spec, uint32_t uid)
{
    bool follows_others = spec->n_after || (spec->resume && spec->resume->init_from);
    bool may_be_held = spec->program && spec->checkpoint && spec->checkpoint->output_dir &&
                       !framework_adapter(spec->program) && resuming_passes_path(spec->program);
    uint64_t key = may_be_held && !follows_others ? output_key_of(spec, uid, 0) : 0;
    const struct job *other = key ? find_sharer(core, spec, uid, key) : NULL;

    if (!other)
        return NULL;
    return text_format("job %llu has the same output directory, so a restart may be held until you "
                       "name its own save; " OWN_DIRECTORY_ADVICE,
                       (unsigned long long)other->state.id, spec->checkpoint->output_dir);
}

bool job_is_held_for_saves(const struct job *job)
{
    const Wafer__ProgramExit *exit = job->state.outcome ? job->state.outcome->exit : NULL;

    return exit && exit->doubts_directory_of == job->state.id && job->state.has_hold &&
           job->state.hold == WAFER__HOLD__FOR_DECISION;
}

bool job_needs_chosen_save(const struct job *job)
{
    return job_is_held_for_saves(job) && job->spec->message->program &&
           resuming_passes_path(job->spec->message->program);
}

void storing_follow(struct core *core, struct job *job, bool is_storing)
{
    struct progress *progress = job_progress_change(job);

    for (size_t i = 0; i < job->state.n_systems; i++)
        core_system(core, job->state.systems[i])->storing = is_storing ? job : NULL;
    if (is_stalled(core, job) || job_is_awaited(core, job))
        review_waiting_jobs(core);
    if (!is_storing) {
        list_remove(&progress->storing_link);
        return;
    }
    progress->output_key = output_key(job);
    list_push_tail(&core->storing, &progress->storing_link);
}

const struct job *storing_blocker(const struct core *core, const struct job *job)
{
    uint64_t key = list_is_empty(&core->storing) ? 0 : output_key(job);

    if (!key)
        return NULL;
    list_foreach (&core->storing, link) {
        const struct progress *other = CONTAINER_OF(link, struct progress, storing_link);
        /* A lost host may never return, so its jobs block nothing. */
        if (other->output_key == key && !gang_leader(core, other->job)->lost)
            return other->job;
    }
    return NULL;
}

/* ---- systems ---- */

bool system_has_attempt(const struct system *system)
{
    return system->job || system->storing;
}

const struct job *system_shown_job(const struct system *system)
{
    return system->job || !system->state.drained ? system->job : system->storing;
}

struct job **system_attempts(const struct system *system, struct job *ret[static LIMIT_SHARERS + 2])
{
    ret[0] = system->storing;
    system_jobs(system, system->storing ? ret + 1 : ret);
    return ret;
}
