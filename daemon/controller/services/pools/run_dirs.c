#include "services/pools/run_dirs.h"

#include <inttypes.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "services/pools/kept_files.h"
#include "services/pools/slurm_slots.h"

#define LABEL "waferd-run="

static char *parent_of(const struct slurm_pool *pool)
{
    char key[TLS_KEY_SIZE];

    tls_public_key(pool->all->seed, key);
    return slurm_run_parent(pool->transport, key);
}

static void on_removed(void *userdata, int status, char *output)
{
    struct slurm_pool *pool = userdata;
    const char *kept = status == 0 ? strstr(output, LABEL) : NULL;

    if (kept)
        map_put(&pool->run_dirs.kept, strtoull(kept + strlen(LABEL), NULL, 10) & INT64_MAX, pool);
}

static void on_listed(void *userdata, int status, char *output)
{
    struct slurm_pool *pool = userdata;
    struct run_dirs *dirs = &pool->run_dirs;
    Wafer__KeptFiles question = WAFER__KEPT_FILES__INIT;

    dirs->is_listing = false;
    if (status != 0)
        return;
    dirs->is_known = !dirs->has_changed;
    map_done(&dirs->jobs);
    dirs->jobs = (struct map)MAP_EMPTY;
    question.jobs = &(uint64_t){ 0 };
    question.n_jobs = 1;
    owned(free) char *parent = parent_of(pool);
    while ((output = strstr(output, LABEL))) {
        uint64_t job = question.jobs[0] = strtoull(output + strlen(LABEL), &output, 10) & INT64_MAX;
        Wafer__KeptFiles *answer = kept_files_answer(pool->all->daemon, &question);
        if (answer->n_deleted || answer->n_ended)
            login_call(pool->transport, on_removed, pool,
                       answer->n_deleted ? "w_remove_run_dir" : "w_remove_stored_run_dir", parent,
                       shell_number(job).text, NULL);
        wafer__kept_files__free_unpacked(answer, NULL);
        map_put(&dirs->jobs, job, pool);
    }
}

void run_dirs_tick(struct slurm_pool *pool, int64_t now_us)
{
    struct run_dirs *dirs = &pool->run_dirs;
    bool may_list = pool->traits.has_run_dirs && pool->transport->is_healthy && !dirs->is_listing;
    bool is_known_empty = dirs->is_known && map_count(&dirs->jobs) == 0;

    if (!may_list || now_us < dirs->due_us || is_known_empty)
        return;
    dirs->due_us = now_us + slurm_poll_us(pool->config->slurm);
    dirs->is_listing = true;
    dirs->has_changed = false;
    owned(free) char *parent = parent_of(pool);
    login_call(pool->transport, on_listed, pool, "w_list_run_dirs", parent, NULL);
}

void run_dirs_changed(struct run_dirs *dirs)
{
    dirs->is_known = false;
    dirs->has_changed = true;
    dirs->due_us = 0;
}

static char *describe_dir(const struct slurm_pool *pool, uint64_t job)
{
    owned(free) char *parent = pool->transport->agent_dir ? parent_of(pool) : NULL;

    return text_format("%s/%" PRIu64 " on %s", parent ?: "RUN_DIR/*", job,
                       pool->config->slurm->ssh ?: "this host");
}

char *slurm_pools_kept_dir(const struct slurm_pools *pools, uint64_t job)
{
    for (size_t i = 0; pools && i < pools->pool_count; i++) {
        const struct run_dirs *dirs = &pools->pools[i].run_dirs;
        if (map_get(&dirs->kept, job) && map_get(&dirs->jobs, job))
            return describe_dir(&pools->pools[i], job);
    }
    return NULL;
}

char *slurm_pools_remaining_dir(struct slurm_pools *pools, const char *name, uint64_t job)
{
    for (size_t i = 0; pools && i < pools->pool_count; i++) {
        struct slurm_pool *pool = &pools->pools[i];
        bool is_gone = pool->run_dirs.is_known && !map_get(&pool->run_dirs.jobs, job);
        if (strcmp(pool->config->name, name) != 0 || !pool->traits.has_run_dirs || is_gone)
            continue;
        pool->run_dirs.due_us = 0;
        return describe_dir(pool, job);
    }
    return NULL;
}
