#include "catalog.h"

#include <string.h>

#include "base/memory.h"
#include "engine/report/effects.h"
#include "model/job/job.h"

#define DATASETS 6

bool catalog_is_used(const struct world *world)
{
    return world->seed / 17 % 3 == 1 && !world->settings.has_teams;
}

/* The relaxed rules let every job finish. */
void catalog_set_rules(const struct world *world, struct core *core)
{
    bool relaxed = world->controller.relaxed;
    char *pools[] = { (char *)"wafer", (char *)"gpu" };
    Wafer__Zone campus = WAFER__ZONE__INIT, cloud = WAFER__ZONE__INIT,
                *zones[] = { &campus, &cloud };
    Wafer__ApprovalRule rule = WAFER__APPROVAL_RULE__INIT, *rules[] = { &rule };
    Wafer__Labels labels = WAFER__LABELS__INIT;
    Wafer__Approvals approvals = WAFER__APPROVALS__INIT;
    Wafer__Duration period = WAFER__DURATION__INIT;

    if (!catalog_is_used(world))
        return;
    campus.name = (char *)"campus";
    campus.pools = pools;
    campus.n_pools = relaxed ? 2 : 1;
    cloud.name = (char *)"cloud";
    cloud.pools = pools + 1;
    cloud.n_pools = 1;
    SET_FIELD(&cloud, outside, true);
    SET_FIELD(&cloud, max_class, WAFER__LABEL__LEVEL__internal);
    labels.zones = zones;
    labels.n_zones = relaxed ? 1 : 2;
    core_set_labels(core, &labels);

    SET_FIELD(&rule, class_, WAFER__LABEL__LEVEL__confidential);
    rule.approvers = 1;
    period.us = 10 * SECOND_US * world->pace->slow;
    approvals.rules = rules;
    approvals.n_rules = 1;
    approvals.decide_within = approvals.valid_for = &period;
    core_set_approvals(core, relaxed ? NULL : &approvals);
}

/* ---- requests ---- */

static char *some_dataset(struct world *world)
{
    return text_format("d%u", (unsigned)world_below(world, DATASETS));
}

void catalog_add_input(struct world *world, Wafer__JobSpec *spec)
{
    if (!catalog_is_used(world) || world_one_in(world, 3))
        return;
    if (!spec->data)
        spec->data = MESSAGE_NEW(Wafer__DataSpec, data_spec);
    spec->data->inputs = NEW(Wafer__DataInput *);
    spec->data->inputs[spec->data->n_inputs++] = MESSAGE_NEW(Wafer__DataInput, data_input);
    spec->data->inputs[0]->id = some_dataset(world);
}

static void make_decision(struct world *world, Wafer__Request *request)
{
    Wafer__ApprovalDecideRequest *asked =
        MESSAGE_NEW(Wafer__ApprovalDecideRequest, approval_decide_request);

    for (size_t i = world->controller.count; !asked->id && i-- > 0;) {
        const Wafer__Approval *approval = world->controller.journal[i].record->approval;
        if (approval && approval->uid != 0 && world_one_in(world, 2))
            asked->id = approval->id;
    }
    if (world_one_in(world, 4))
        asked->kind = (Wafer__Approval__Decision__Kind)world_between(world, 1, 2);
    request->body_case = WAFER__REQUEST__BODY_APPROVAL_DECIDE;
    request->approval_decide = asked;
}

void catalog_make_request(struct world *world, Wafer__Request *request)
{
    if (!world_one_in(world, 3)) {
        make_decision(world, request);
        return;
    }
    Wafer__DatasetChange *change = MESSAGE_NEW(Wafer__DatasetChange, dataset_change);
    change->name = some_dataset(world);
    SET_FIELD(change, class_, (Wafer__Label__Level)world_below(world, 4));
    if (world_one_in(world, 4)) {
        change->zones = NEW(char *);
        change->zones[change->n_zones++] = text_copy("campus");
        SET_FIELD(change, sets_zones, true);
    }
    request->body_case = world_one_in(world, 2) ? WAFER__REQUEST__BODY_DATASET_REGISTER
                                                : WAFER__REQUEST__BODY_DATASET_CLASSIFY;
    request->dataset_register = change; /* both are one member of the union */
}

/* ---- the invariant ---- */

struct demand {
    Wafer__Label__Level level;
    bool campus_only;
};

static void add_dataset(const struct controller *controller, const char *name,
                        struct demand *demand)
{
    for (size_t i = controller->count; i-- > 0;) {
        const Wafer__DatasetState *dataset = controller->journal[i].record->dataset;
        if (!dataset || strcmp(dataset->name, name) != 0)
            continue;
        const Wafer__Classification *current = dataset->revisions[dataset->n_revisions - 1];
        if (demand->level < current->label->level)
            demand->level = current->label->level;
        demand->campus_only |= current->n_zones > 0;
        return;
    }
}

static struct demand demand_of(const struct controller *controller, const struct ledger_job *job)
{
    struct demand demand = { .level = WAFER__LABEL__LEVEL__public };
    struct job_terms terms;

    while (job) {
        const Wafer__JobState *state = job->state;
        job_terms(job->terms, &terms);
        if (demand.level < terms.level)
            demand.level = terms.level;
        if (job->terms->data && job->terms->data->n_inputs)
            add_dataset(controller, job->terms->data->inputs[0]->id, &demand);
        job = ledger_job(&controller->ledger, state->origin && !state->resumed_from
                                                  ? state->origin->job
                                                  : state->resumed_from);
    }
    return demand;
}

Wafer__Label__Level catalog_level(const struct world *world, const struct ledger_job *job)
{
    return demand_of(&world->controller, job).level;
}

/* Whether the newest readable record of one of the job's approvals says that it is in force. */
static bool is_approved(const struct controller *controller, const Wafer__JobState *job,
                        Wafer__Label__Level level, int64_t now_us)
{
    struct map seen = MAP_EMPTY;
    bool found = false;

    for (size_t i = controller->count; !found && i-- > 0;) {
        Wafer__Approval *approval = controller->journal[i].record->approval;
        if (!approval || controller->journal[i].damaged || map_get(&seen, approval->id))
            continue;
        map_put(&seen, approval->id, approval);
        found = approval->job == (job->has_array_id ? job->array_id : job->id) &&
                approval->state == WAFER__APPROVAL__STATE__APPROVED &&
                approval->label->level == level && approval->expires_at->us > now_us &&
                approval->decisions[0]->uid != job->uid;
    }
    map_done(&seen);
    return found;
}

static void check_job(struct world *world, const struct ledger_job *job, int64_t now_us)
{
    const char *pool = job->state->queue ? job->state->queue : job->terms->queue;

    if (job->unsure || !job->state->n_systems || job->state->state == WAFER__JOB__STATE__STOPPING)
        return;
    const struct demand demand = demand_of(&world->controller, job);
    bool is_classified = demand.level > WAFER__LABEL__LEVEL__internal;
    if (strcmp(pool, "gpu") == 0 && (is_classified || demand.campus_only))
        world_fail(world, "job %llu runs in a zone that its label forbids",
                   (unsigned long long)job->id);
    if (is_classified && !is_approved(&world->controller, job->state, demand.level, now_us))
        world_fail(world, "job %llu runs without an approval", (unsigned long long)job->id);
}

void catalog_check(struct world *world, const struct records *records)
{
    bool matters = false;
    size_t cursor = 0;

    for (size_t i = 0; i < records->count; i++)
        matters |= records->items[i]->dataset || records->items[i]->approval ||
                   records->items[i]->kind == WAFER__RECORD_KIND__JOB_GRANTED;
    if (!matters || !catalog_is_used(world) || world->controller.relaxed)
        return;
    for (const struct ledger_job *job; (job = map_next(&world->controller.ledger.jobs, &cursor));)
        check_job(world, job, records->items[0]->time_us);
}
