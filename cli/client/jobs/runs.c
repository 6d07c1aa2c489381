#include "cli/client/jobs/runs.h"

#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "base/memory.h"
#include "model/job/job.h"
#include "model/job/program.h"
#include "model/program_resources.h"
#include "model/rerun_labels.h"
#include "model/trainer/default_launch.h"

/* 0 unless the label names an earlier submission. */
static uint64_t labelled_id(const Wafer__Job *job, const char *label)
{
    uint64_t id = 0;

    for (size_t i = 0; i < job->n_labels; i++)
        if (strcmp(job->labels[i]->key, label) == 0)
            job_id_parse(job->labels[i]->value, &id);
    return id < run_submission(job) ? id : 0;
}

static uint64_t labelled_origin(const Wafer__Job *job)
{
    return labelled_id(job, RERUN_JOB_LABEL) ?: labelled_id(job, RERUN_LABEL);
}

/* The tasks of an array with resume.from all start from one job, and are not its runs. */
static bool is_resumed(const Wafer__Job *job)
{
    return job->has_resumed_from && !job->has_array_id;
}

uint64_t run_source(const Wafer__Job *job)
{
    return is_resumed(job) ? job->resumed_from : labelled_origin(job);
}

bool run_may_repeat_task(const Wafer__Job *job)
{
    return is_resumed(job) || labelled_id(job, RERUN_LABEL);
}

/* `earlier` has the older jobs. History may have lost any of them. */
static struct run_key key_of(const Wafer__Job *job, const struct runs *earlier)
{
    const struct run *resumed =
        is_resumed(job) ? runs_find(earlier, job->resumed_from) ?: runs_find(earlier, job->lineage)
                        : NULL;

    if (resumed && strcmp(resumed->job->name, job->name) == 0)
        return resumed->key;
    if (resumed)
        return (struct run_key){ .origin = job->id };
    uint64_t labelled = labelled_origin(job);
    const struct run *first = runs_find(earlier, labelled); /* it may have resumed another job */
    uint64_t origin = first ? first->key.origin : labelled ?: run_submission(job);
    if (job->has_array_id)
        return (struct run_key){ origin, labelled_id(job, RERUN_LABEL) ?: job->array_id,
                                 job->array_index };
    return first && !first->job->has_array_id ? first->key : (struct run_key){ .origin = origin };
}

static uint64_t key_hash(struct run_key key)
{
    const uint64_t words[] = { key.array ? 0 : key.origin, key.array, key.index };

    return hash64(words, sizeof(words)) >> 1;
}

static int compare_newest_first(const void *a, const void *b)
{
    uint64_t left = ((const struct run *)a)->job->id, right = ((const struct run *)b)->job->id;

    return (left < right) - (left > right);
}

void runs_link(const Wafer__JobList *jobs, struct runs *ret)
{
    struct runs runs = { memory_new((jobs->n_items + 1) * sizeof(struct run)), jobs->n_items,
                         MAP_EMPTY };
    struct map latest = MAP_EMPTY;

    for (size_t i = 0; i < runs.count; i++)
        runs.items[i].job = jobs->items[i];
    qsort(runs.items, runs.count, sizeof(*runs.items), compare_newest_first);
    for (size_t i = runs.count; i-- > 0;) {
        struct run *run = &runs.items[i];
        run->key = key_of(run->job, &runs);
        struct run *previous = map_get(&latest, key_hash(run->key));
        if (previous)
            previous->later = run;
        map_put(&latest, key_hash(run->key), run);
        map_put(&runs.by_id, run->job->id, run);
    }
    map_done(&latest);
    *ret = runs;
}

const struct run *runs_find(const struct runs *runs, uint64_t id)
{
    return map_get(&runs->by_id, id);
}

void runs_done(struct runs *runs)
{
    free(runs->items);
    map_done(&runs->by_id);
    *runs = (struct runs){ .count = 0 };
}

bool run_has_checkpoint(const Wafer__Job *job)
{
    return job->checkpoint && (job->checkpoint->in_place || job->checkpoint->has_last_good_step);
}

bool run_has_failed(const Wafer__Job *job)
{
    return job_state_exit(job->state) > 0;
}

static bool are_same_words(char *const *a, size_t a_count, char *const *b, size_t b_count)
{
    for (size_t i = 0; i < a_count && i < b_count; i++)
        if (strcmp(a[i], b[i]) != 0)
            return false;
    return a_count == b_count;
}

bool runs_have_same_arguments(const Wafer__JobSpec *a, const Wafer__JobSpec *b)
{
    const Wafer__Program *left = a->program, *right = b->program;

    if (!left || !right)
        return !left && !right;
    return are_same_words(left->command, left->n_command, right->command, right->n_command) &&
           are_same_words(left->args, left->n_args, right->args, right->n_args);
}

/* A rerun drops EXACT_OUTPUT_VARIABLE, which only says how the first submission was followed.
 * It may also drop DEFAULT_LAUNCH_VARIABLE, which no program reads. */
static bool has_variables_of(const Wafer__Program *program, const Wafer__Program *other)
{
    for (size_t i = 0; i < other->n_env; i++) {
        const Wafer__KeyValue *variable = other->env[i];
        const char *value = program_variable(program, variable->key);
        bool is_equal = value && strcmp(value, variable->value) == 0;
        if (!is_equal && strcmp(variable->key, EXACT_OUTPUT_VARIABLE) != 0 &&
            strcmp(variable->key, DEFAULT_LAUNCH_VARIABLE) != 0)
            return false;
    }
    return true;
}

/* The name of a private file of variables is a hash of their values. */
bool runs_have_same_environment(const Wafer__JobSpec *a, const Wafer__JobSpec *b)
{
    const Wafer__Program *left = a->program, *right = b->program;

    if (!left || !right)
        return !left && !right;
    return has_variables_of(left, right) && has_variables_of(right, left) &&
           strcmp(left->env_file ?: "", right->env_file ?: "") == 0;
}
