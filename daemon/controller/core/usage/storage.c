#include "core/usage/storage.h"

#include <stdlib.h>
#include <string.h>

#include "base/hint.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/size.h"
#include "core/checkpoint/checkpoints.h"
#include "core/governance/lineage.h"
#include "model/job/program.h"
#include "model/trainer/framework.h"
#include "model/view.h"
#include "policy/data_rules.h"

#define MIB (INT64_C(1) << 20)
#define FREE_STORAGE                                                                               \
    "free storage with 'wafer ckpt prune --all ID', or list large files in .gitignore"

int64_t storage_used(const struct core *core, const struct quota_scope *scope)
{
    int64_t bytes = 0;

    for (size_t i = 0; i < core->storage_count; i++) {
        const struct core_storage *item = &core->storage[i];
        if ((scope->kind == QUOTA_USER && item->uid == scope->uid) ||
            (scope->kind == QUOTA_PROJECT && item->project &&
             strcmp(item->project, scope->name) == 0))
            bytes += item->bytes;
    }
    return bytes;
}

static struct limit limit_of(const struct quota_scope *scope)
{
    return rule_limit(scope->rule, MEASURE_STORED, RESOURCE_STORAGE);
}

/* NO_LIMIT if none is enforced. The owner's quota on a personal site limits only backups that may
 * be skipped. */
static int64_t bytes_left(const struct core *core, const struct quota_scope *scope)
{
    int64_t most = limit_of(scope).most;

    if (most == NO_LIMIT || (core->config.is_personal && scope->kind == QUOTA_USER))
        return NO_LIMIT;
    return most - storage_used(core, scope);
}

bool storage_is_spent(const struct core *core, const struct quota_scope *scope)
{
    return bytes_left(core, scope) <= 0;
}

int64_t storage_limit(const struct core *core, const struct quota_scope *scope)
{
    int64_t lowered_bytes = scope->kind == QUOTA_USER ? core->shortage.limit_bytes : 0;
    int64_t bytes = min_i64(limit_of(scope).most, lowered_bytes ?: NO_LIMIT);

    return bytes == NO_LIMIT ? 0 : bytes;
}

void storage_personal(const struct core *core, int64_t *ret_used_bytes, int64_t *ret_limit_bytes)
{
    const struct quota_scope owner =
        quota_plain_scope(core, QUOTA_USER, core->config.operator_uid, NULL);

    *ret_used_bytes = storage_used(core, &owner);
    *ret_limit_bytes = storage_limit(core, &owner);
}

void storage_note_refusal(struct core *core)
{
    core->shortage.was_refused = true;
}

char *storage_on_full_disk(struct core *core, const char *detail)
{
    int64_t used_bytes, limit_bytes;

    if (!core->config.is_personal)
        return NULL;
    storage_note_refusal(core);
    storage_personal(core, &used_bytes, &limit_bytes);
    return text_format("%s; the vault holds %lld MiB there", detail, (long long)(used_bytes / MIB));
}

bool core_take_refusal(struct core *core)
{
    bool was_refused = core->shortage.was_refused;

    core->shortage.was_refused = false;
    return was_refused;
}

int64_t core_halve_storage_limit(struct core *core)
{
    int64_t used_bytes, limit_bytes;

    storage_personal(core, &used_bytes, &limit_bytes);
    int64_t half_bytes = used_bytes / 2 / MIB * MIB;
    if (!half_bytes || (limit_bytes && limit_bytes <= half_bytes))
        return 0;
    return core->shortage.limit_bytes = half_bytes;
}

void core_set_vault_full(struct core *core, bool is_full)
{
    core->shortage.is_full = is_full;
    core->shortage.is_settled = true;
}

bool storage_stops(const struct job *job)
{
    const Wafer__CheckpointSpec *spec = job->spec->message->checkpoint;
    const Wafer__Program *program = job->spec->message->program;

    if (program_requires_backups(job->spec->message))
        return true;
    bool may_skip = program && ((spec && spec->output_dir) || framework_adapts_loops(program));
    return !may_skip || job_progress(job)->needs_vault;
}

/* The first backup after a reclaimed one is always refused. That tells the host that the pieces
 * which it would share are gone. */
char *storage_skip_reason(const struct core *core, struct job *job)
{
    int64_t reclaimed_bytes = job_progress(job)->reclaimed_bytes, used_bytes, limit_bytes;

    job_foreach_limiting_quota (job, quota) {
        owned(free) char *used =
            storage_is_spent(core, &quota->scope) ? storage_text(core, &quota->scope) : NULL;
        if (used)
            return text_format("%s are used; see 'wafer quota show'", used);
    }
    if (!core->config.is_personal)
        return NULL;
    storage_personal(core, &used_bytes, &limit_bytes);
    bool is_over = limit_bytes && used_bytes + reclaimed_bytes > limit_bytes;
    if (is_over && (core->shortage.is_full || reclaimed_bytes) &&
        limit_bytes == core->shortage.limit_bytes)
        return text_format("the vault is limited to %lld MiB, because its disk quota was exceeded; "
                           "see STORAGE in wafer-up(1)",
                           (long long)(limit_bytes / MIB));
    if (is_over && (core->shortage.is_full || reclaimed_bytes))
        return text_copy("the vault is at its limit; run 'wafer ckpt prune --all ID', or raise "
                         "'storage' in scheduling.yaml");
    job_progress_change(job)->reclaimed_bytes = 0;
    bool host_knows = !reclaimed_bytes || job_progress(job)->skipped_checkpoint;
    return host_knows ? NULL : text_copy("the vault had to delete the job's last checkpoint");
}

bool storage_left(const struct core *core, const struct job *job, uint64_t *ret_bytes)
{
    int64_t least = INT64_MAX;

    job_foreach_limiting_quota (job, quota)
        least = min_i64(least, bytes_left(core, &quota->scope));
    *ret_bytes = (uint64_t)(least > MIB ? least : MIB);
    return least != INT64_MAX;
}

char *storage_text(const struct core *core, const struct quota_scope *scope)
{
    const struct limit limit = limit_of(scope);

    return quota_use_text(core, &limit, storage_used(core, scope));
}

char *storage_refusal(const struct core *core, const struct quota_party *party, int64_t bytes)
{
    if (core->shortage.has_holder && core->shortage.uid == party->uid)
        return text_copy("the snapshot does not fit: this user holds the most in the vault, which "
                         "is nearly full" HINT FREE_STORAGE);
    party_foreach_scope (core, party, each) {
        if (bytes <= bytes_left(core, &each.scope))
            continue;
        owned(free) char *whose = quota_subject(&each.scope),
                         *used = storage_text(core, &each.scope);
        return text_format("the snapshot does not fit: %s has used %s" HINT FREE_STORAGE, whose,
                           used);
    }
    return NULL;
}

void storage_free(struct core *core)
{
    for (size_t i = 0; i < core->storage_count; i++)
        free(core->storage[i].project);
    free(core->storage);
}

void core_set_storage(struct core *core, struct core_storage *items, size_t count)
{
    storage_free(core);
    core->storage = items;
    core->storage_count = count;
    list_foreach (&core->meters, link) {
        struct quota *quota = CONTAINER_OF(link, struct quota, meter_link);
        if (quota->limit->measure == MEASURE_STORED &&
            storage_is_spent(core, &quota->scope) != quota->meter.is_spent)
            quota->meter.due_us = core->meters_due_us = INT64_MIN;
    }
}

/* ---- a vault that is nearly full ---- */

struct holder {
    uid_t uid;
    int64_t bytes;
};

static struct holder *holder_of(struct map *holders, uid_t uid)
{
    struct holder *holder = map_get(holders, uid);

    if (!holder) {
        holder = NEW(struct holder);
        holder->uid = uid;
        map_put(holders, uid, holder);
    }
    return holder;
}

/* The part of a running job's files that the totals already include. */
static int64_t charged_bytes(struct job *job)
{
    size_t count;
    owned(free) Wafer__CheckpointState **states = checkpoint_states(job, &count);
    bool has_snapshot = !job->state.has_array_id || job->state.array_id == job->state.id;
    int64_t bytes = has_snapshot ? job_used(&job->state)->snapshot_bytes : 0;

    for (size_t i = 0; i < count; i++)
        bytes += view_charged_bytes(states[i]);
    return bytes;
}

static struct holder largest_holder(const struct core *core, const uint64_t *jobs,
                                    const int64_t *bytes, size_t count)
{
    struct holder largest = { .uid = 0 };
    struct map holders = MAP_EMPTY;
    size_t cursor = 0;

    for (size_t i = 0; i < core->storage_count; i++)
        holder_of(&holders, core->storage[i].uid)->bytes += core->storage[i].bytes;
    for (size_t i = 0; i < count; i++) {
        struct job *job = core_job(core, jobs[i]);
        int64_t unsettled = job ? bytes[i] - charged_bytes(job) : 0;
        if (unsettled > 0)
            holder_of(&holders, job->state.uid)->bytes += unsettled;
    }
    for (struct holder *each; (each = map_next(&holders, &cursor)); free(each))
        if (each->bytes > largest.bytes)
            largest = *each;
    map_done(&holders);
    return largest;
}

bool core_limit_largest_holder(struct core *core, int64_t limit_bytes, const uint64_t *jobs,
                               const int64_t *bytes, size_t count, bool *ret_is_refused,
                               uid_t *ret_uid)
{
    const struct holder largest = limit_bytes == INT64_MAX || core->config.is_personal
                                      ? (struct holder){ .bytes = 0 }
                                      : largest_holder(core, jobs, bytes, count);

    core->shortage.has_holder = largest.bytes > limit_bytes;
    core->shortage.uid = *ret_uid = largest.uid;
    for (size_t i = 0; i < count; i++) {
        const struct job *job = core_job(core, jobs[i]);
        ret_is_refused[i] = !job || job->state.uid == largest.uid;
    }
    return core->shortage.has_holder;
}

/* ---- the checkpoint store ---- */

int store_zone(const struct core *core)
{
    const char *name = core->config.store_zone;

    if (!name)
        return ZONE_NONE;
    return *name ? zone_named(core->governance.labels, name) : 0;
}

int storage_zone(const struct core *core, const struct job *job)
{
    int zone = store_zone(core);

    if (zone == ZONE_NONE || !job->spec->message->program)
        return ZONE_NONE;
    owned(free) char *refusal = lineage_zone_refusal(core, job_lineage(job), zone);
    return refusal ? ZONE_NONE : zone;
}

bool core_may_use_store(const struct core *core, uint64_t id)
{
    const struct job *job = core_job(core, id);

    return job && storage_zone(core, job) != ZONE_NONE;
}
