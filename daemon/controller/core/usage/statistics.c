#include "core/usage/statistics.h"

#include <assert.h>
#include <string.h>

#include "base/memory.h"
#include "core/cluster/health.h"
#include "core/cluster/hosts.h"
#include "core/explain/view.h"
#include "core/governance/approvals.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"

/* Users choose project names, and each name becomes a time series. */
enum { PROJECTS_MAX = 500 };

static void tally_add(struct tally *tally, const ProtobufCEnumDescriptor *type, unsigned value)
{
    const ProtobufCEnumValue *found = protobuf_c_enum_descriptor_get_value(type, (int)value);

    assert(type->n_values <= ELEMENTS(tally->counts));
    if (found)
        tally->counts[found - type->values]++;
}

/* ---- counters ---- */

static uint64_t project_key(const char *project)
{
    return hash64(project, strlen(project)) >> 1;
}

static void add_cost(struct map *costs, const char *project, int64_t micro)
{
    if (!project || (map_count(costs) >= PROJECTS_MAX && !map_get(costs, project_key(project))))
        project = "";
    struct project_cost *cost = map_get(costs, project_key(project));
    if (!cost) {
        cost = NEW(struct project_cost);
        cost->project = text_copy(project);
        map_put(costs, project_key(project), cost);
    }
    cost->micro += (double)micro;
}

static void note_grant(struct core *core, const struct job *job)
{
    histogram_add(&core->counters.wait, HISTOGRAM_LONG, core->now_us - job_waiting_since_us(job));
    core->counters.backfill_starts +=
        scheduler_ahead(job_pool(core, job)->scheduler, &job->entry, 1);
}

static void note_checkpoint(struct core *core, const Wafer__CheckpointState *next)
{
    const struct checkpoint *before = core_checkpoint(core, next->number);

    if (before && before->state.state == next->state)
        return;
    if (next->state == WAFER__CHECKPOINT__STATE__COMMITTED && before)
        histogram_add(&core->counters.checkpoint, HISTOGRAM_LONG, core->now_us - next->created_us);
    core->counters.checkpoints_incomplete += next->state == WAFER__CHECKPOINT__STATE__INCOMPLETE;
    core->counters.checkpoints_corrupt += next->state == WAFER__CHECKPOINT__STATE__CORRUPT;
}

void statistics_note(struct core *core, const Wafer__Record *record)
{
    struct core_counters *counters = &core->counters;
    const Wafer__AttemptState *attempt = record->attempt;
    const struct job *job = record->job ? core_job(core, record->job) : NULL;

    if (record->kind == WAFER__RECORD_KIND__CHECKPOINT_CHANGED)
        note_checkpoint(core, record->checkpoint);
    if (!job)
        return;
    if (record->kind == WAFER__RECORD_KIND__JOB_GRANTED)
        note_grant(core, job);
    if (record->kind == WAFER__RECORD_KIND__JOB_ENDED)
        tally_add(&counters->ended, &wafer__job__state__descriptor, record->job_state->state);
    if (!attempt)
        return;
    if (record->kind == WAFER__RECORD_KIND__ATTEMPT_ENDED)
        tally_add(&counters->restarts, &wafer__cause__descriptor, attempt->cause);
    counters->preemptions += attempt->cause == WAFER__CAUSE__PREEMPTED;
    add_cost(&counters->costs, job->account ? job->account->project : NULL, attempt->cost_micro);
}

void statistics_count_job(struct core *core, const struct job *job, int change)
{
    Wafer__Job__State state = job->state.state;

    /* Prometheus computes no increase for the first sample of a counter, so begin at zero. */
    if (change > 0 && job->account && job->account->jobs == 1)
        add_cost(&core->counters.costs, job->account->project, 0);
    if (job->spec->message && job->spec->message->program && !job_state_is_terminal(state))
        core->counters.programs += (uint64_t)change;
    if ((unsigned)state < JOB_STATES)
        core->counters.jobs.counts[state] += (uint64_t)change;
}

void statistics_free(struct core *core)
{
    size_t cursor = 0;

    for (struct project_cost *cost; (cost = map_next(&core->counters.costs, &cursor));) {
        free(cost->project);
        free(cost);
    }
    map_done(&core->counters.costs);
}

const struct core_counters *core_counters(const struct core *core)
{
    return &core->counters;
}

/* ---- gauges ---- */

struct core_gauges core_gauges(const struct core *core)
{
    struct core_gauges gauges = { .approvals_open = 0 };
    size_t cursor = 0;

    for (const Wafer__Approval *approval; (approval = approval_next(core, &cursor));)
        gauges.approvals_open += approval->state == WAFER__APPROVAL__STATE__PENDING;
    for (size_t i = 0; i < core->storage_count; i++)
        gauges.checkpoint_bytes += core->storage[i].bytes;
    return gauges;
}

static enum system_use use_of(const struct system *system)
{
    if (system->job)
        return USE_BUSY;
    if (system->state.drained || system->state.quarantined)
        return USE_DRAINED;
    if (system->is_spare)
        return USE_SPARE;
    return system_is_healthy(system) ? USE_FREE : USE_DOWN;
}

void core_count_systems(const struct core *core, size_t pool, uint32_t counts[static SYSTEM_USES])
{
    size_t cursor = 0;

    for (const struct system *system; (system = map_next(&core->systems, &cursor));)
        if (system->pool == &core->pools[pool])
            counts[use_of(system)]++;
}

bool core_backend_is_down(const struct core *core, size_t pool)
{
    size_t cursor = 0;

    for (const struct system *system; (system = map_next(&core->systems, &cursor));)
        if (system->pool == &core->pools[pool] && system->agent->backend_error)
            return true;
    return false;
}

static bool is_waiting(const struct job *job)
{
    return job->state.state == WAFER__JOB__STATE__PENDING ||
           job->state.state == WAFER__JOB__STATE__HELD;
}

uint64_t *core_job_ids(const struct core *core, size_t *ret_count)
{
    *ret_count = ids_count(&core->jobs);
    return ids_all(&core->jobs);
}

void core_count_waiting(const struct core *core, const uint64_t *ids, size_t count,
                        struct waiting_counts *counts)
{
    for (size_t i = 0; i < count; i++) {
        const struct job *job = core_job(core, ids[i]);
        if (!job || !is_waiting(job))
            continue;
        Wafer__Job *row = view_row(core, job);
        tally_add(&counts->reasons, &wafer__job__reason__descriptor, row->reason->code);
        if (row->reason->has_needs)
            tally_add(row->state == WAFER__JOB__STATE__HELD ? &counts->held_needs
                                                            : &counts->pending_needs,
                      &wafer__job__need__descriptor, row->reason->needs);
        wafer__job__free_unpacked(row, NULL);
    }
}

void core_project_quotas(const struct core *core,
                         void (*each)(void *userdata, const char *project, int64_t used_us),
                         void *userdata)
{
    size_t count = 0;

    list_foreach (&core->meters, link) {
        const struct quota *quota = CONTAINER_OF(link, struct quota, meter_link);
        const struct quota_scope *scope = &quota->scope;
        if (scope->kind == QUOTA_PROJECT &&
            limit_is(quota->limit, MEASURE_USED, RESOURCE_SYSTEMS) && !scope->rule->only.text &&
            count++ < PROJECTS_MAX)
            each(userdata, scope->name, meter_reading(core, scope, quota->limit));
    }
}
