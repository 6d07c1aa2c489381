#include "services/pools/parents.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/memory.h"
#include "core/core.h"
#include "model/message.h"
#include "model/program_resources.h"
#include "model/trainer/adapt.h"

enum { PARENTS_MAX = 512, SNAPSHOT_OUTPUTS_MAX = 512, ANCESTORS_MAX = 8 };

struct search {
    Wafer__StartJob *start;
    const Wafer__JobState *own_state;         /* of the starting job */
    Wafer__JobSpec *own_spec;                 /* likewise, as it runs in its pool */
    Wafer__JobSpec *submitted;                /* likewise, as it was submitted */
    const Wafer__DependencyState *dependency; /* of that job */
    Wafer__JobSpec *specs[2]; /* of the dependency, in its own pool and in its fallback pool */
    size_t output_count;      /* of the snapshots that `start` lists */
    bool is_ancestor;         /* the job is a dependency of a dependency */
    Wafer__DependencyState ancestors[ANCESTORS_MAX];
    size_t ancestor_count;
};

static bool ran_elsewhere(const Wafer__JobState *state)
{
    return state->used && state->used->ran_elsewhere;
}

static bool has_output_dir(const Wafer__JobSpec *spec)
{
    return spec->checkpoint && spec->checkpoint->output_dir;
}

static const char *own_pool(const struct search *search)
{
    return search->own_state->queue ?: search->own_spec->queue ?: "";
}

/* Whether the parent ended in its fallback's working directory, and the job starts in another. */
static bool is_left_behind(const struct search *search, const Wafer__JobState *state)
{
    const Wafer__FallbackSpec *fallback = search->specs[0]->fallback;
    const char *other = fallback && fallback->program ? fallback->program->workdir : NULL;

    if (!other || !last_directory_is_fallbacks(search->specs[0], state))
        return false;
    return strcmp(own_pool(search), fallback->pool) != 0 ||
           strcmp(search->own_spec->program->workdir ?: "", other) != 0;
}

/* Takes `path`. */
static Wafer__ParentDirectory *add_directory(const struct search *search,
                                             const Wafer__JobState *state, char *path)
{
    Wafer__ParentDirectory *parent = message_create(&wafer__parent_directory__descriptor);

    parent->dependency = search->dependency->job;
    parent->job = state->id;
    parent->epoch = state->epoch;
    parent->path = path;
    MESSAGE_APPEND(search->start, parents, parent);
    return parent;
}

static void add_output_dirs(const struct search *search, const Wafer__JobState *state)
{
    const Wafer__ProgramExit *exit = state->outcome ? state->outcome->exit : NULL;
    bool may_have_left = (state->epoch > 1 || ran_elsewhere(state)) && exit && exit->output_host;

    for (size_t i = 0; may_have_left && i < ELEMENTS(search->specs) && search->specs[i]; i++) {
        Wafer__ParentDirectory *parent =
            add_directory(search, state, core_output_dir(search->specs[i], state));
        if (i == 0 && ran_elsewhere(state) && !search->specs[0]->program->snapshot) {
            SET(parent, submitted_us, state->submitted_us);
            SET(parent, must_exist, is_left_behind(search, state));
        }
    }
}

/* A job without an output directory has its results in its working directory. Only a job that was
 * submitted after that job's end can count on a fetch. */
static void add_workdir(const struct search *search, const Wafer__JobState *state)
{
    const char *path = search->specs[0]->program->workdir;

    if (!path || !is_left_behind(search, state))
        return;
    Wafer__ParentDirectory *parent = add_directory(search, state, text_copy(path));
    SET(parent, submitted_us,
        search->own_state->submitted_us < state->ended_us ? INT64_MAX : state->ended_us);
}

/* What the user has chosen for a run. Slurm's variables also name the dependencies. */
static char *describe_run(const Wafer__Program *program)
{
    struct buffer text = BUFFER_EMPTY;

    buffer_format(&text, "%s\n%s\n%s\n", program->snapshot->digest ?: "", program->env_file ?: "",
                  program->script ?: "");
    for (size_t i = 0; i < program->n_command; i++)
        buffer_format(&text, "%s\n", program->command[i]);
    for (size_t i = 0; i < program->n_args; i++)
        buffer_format(&text, "%s\n", program->args[i]);
    for (size_t i = 0; i < program->n_env; i++) {
        const Wafer__KeyValue *each = program->env[i];
        if (strcmp(each->key, ENVIRONMENT_FILE_VARIABLE) == 0 ||
            fnmatch("@(SLURM|WAFER)_*", each->key, FNM_EXTMATCH) != 0)
            buffer_format(&text, "%s=%s\n", each->key, each->value);
    }
    return buffer_text(&text);
}

/* A job that waits for the same run is a link of a chain, and means to continue from its saves. */
static bool is_next_link(const struct search *search)
{
    const Wafer__JobSpec *own = search->submitted;

    if (!own->program->snapshot || (own->resume && own->resume->init_from))
        return false;
    owned(free) char *now = describe_run(own->program);
    owned(free) char *before = describe_run(search->specs[0]->program);
    return strcmp(now, before) == 0;
}

/* The names of another user's files are private. */
static void add_snapshot(struct search *search, const Wafer__JobState *state)
{
    const Wafer__ProgramExit *exit = state->outcome ? state->outcome->exit : NULL;
    const Wafer__ChangedFiles *outputs =
        exit && state->uid == search->own_state->uid ? exit->changed : NULL;
    const char *path = search->specs[0]->program->workdir;

    if (!path || !outputs || !outputs->n_files ||
        search->output_count + outputs->n_files > SNAPSHOT_OUTPUTS_MAX)
        return;
    Wafer__ParentDirectory *parent = add_directory(search, state, text_copy(path));
    parent->changed = MESSAGE_COPY(outputs);
    SET(parent, is_snapshot, true);
    if (is_next_link(search))
        SET(parent, must_exist, true);
    search->output_count += outputs->n_files;
}

static bool add_job(void *userdata, int64_t recorded_us, const Wafer__JobState *state,
                    const Wafer__Job *view)
{
    struct search *search = userdata;

    if (search->start->n_parents >= PARENTS_MAX)
        return false;
    if (!search->is_ancestor && has_output_dir(search->specs[0]))
        add_output_dirs(search, state);
    else if (!search->is_ancestor)
        add_workdir(search, state);
    if (search->specs[0]->program->snapshot)
        add_snapshot(search, state);
    return true;
}

/* A later stage may read an output of any earlier snapshot. */
static void note_ancestors(struct search *search, const Wafer__JobState *state)
{
    for (size_t i = 0; i < state->n_after && search->ancestor_count < ANCESTORS_MAX; i++)
        if (state->after[i]->kind != WAFER__JOB__AFTER__KIND__afterstart)
            search->ancestors[search->ancestor_count++] = *state->after[i];
}

/* Reading all tasks of an array takes long, so that is done only if their directories may differ.
 */
static void add_dependency(struct store *store, struct search *search,
                           const Wafer__DependencyState *dependency)
{
    owned(store_job_done) struct store_job job = { .state = NULL };
    struct diag diag;

    if (store_history_job(store, dependency->job, &job, &diag) < 0)
        return;
    Wafer__JobSpec *spec = search->specs[0] =
        wafer__job_spec__unpack(NULL, job.spec.len, job.spec.data);
    search->specs[1] = NULL;
    if (spec && spec->program) {
        bool has_two = spec_has_two_directories(spec);
        bool may_differ =
            spec->program->snapshot || has_two || (spec->fallback && has_output_dir(spec));
        if (has_output_dir(spec) && spec->fallback && spec->fallback->program &&
            spec->fallback->program->workdir)
            program_adapt(search->specs[1] = MESSAGE_COPY(spec), spec->fallback->pool);
        if (!dependency->array)
            add_job(search, 0, job.state, NULL);
        else if (may_differ)
            store_history_of_submission(store, dependency->job, 0, add_job, search, &diag);
        if (spec->program->snapshot)
            note_ancestors(search, job.state);
    }
    wafer__job_spec__free_unpacked(search->specs[0], NULL);
    wafer__job_spec__free_unpacked(search->specs[1], NULL);
}

/* An array with %1 may be a chain too. Its first task counts, because later ones may be held. */
static void add_first_task(struct store *store, struct search *search)
{
    const char *limit = strchr(search->submitted->array ?: "", '%');
    Wafer__DependencyState first = WAFER__DEPENDENCY_STATE__INIT;
    owned(store_job_done) struct store_job job = { .state = NULL };
    struct diag diag;

    first.job = search->own_state->array_id;
    if (!limit || strtoul(limit + 1, NULL, 10) != 1 || !search->submitted->program->snapshot ||
        first.job == search->own_state->id || store_history_job(store, first.job, &job, &diag) < 0)
        return;
    search->dependency = &first;
    search->specs[0] = search->submitted;
    add_snapshot(search, job.state);
    search->dependency = NULL;
}

void parents_describe(struct store *store, Wafer__StartJob *start, const Wafer__JobState *state)
{
    bool may_have_parents = start->n_after || (state && state->has_array_id);
    Wafer__JobSpec *submitted =
        may_have_parents ? wafer__job_spec__unpack(NULL, start->spec.len, start->spec.data) : NULL;
    Wafer__JobSpec *spec = submitted ? MESSAGE_COPY(submitted) : NULL;
    struct search search = { start, state, spec, .submitted = submitted };
    bool is_program = state && spec && spec->program;

    if (is_program)
        program_adapt(spec, own_pool(&search));
    while (start->n_after > 0) {
        Wafer__DependencyState *dependency = start->after[--start->n_after];
        search.dependency = dependency;
        search.is_ancestor = false;
        size_t next = search.ancestor_count;
        if (is_program && dependency->kind != WAFER__JOB__AFTER__KIND__afterstart)
            add_dependency(store, &search, dependency);
        for (search.is_ancestor = true; next < search.ancestor_count; next++)
            add_dependency(store, &search, &search.ancestors[next]);
        wafer__dependency_state__free_unpacked(dependency, NULL);
    }
    if (is_program && state->has_array_id)
        add_first_task(store, &search);
    wafer__job_spec__free_unpacked(spec, NULL);
    wafer__job_spec__free_unpacked(submitted, NULL);
}
