/* The invariants I33 to I35, and I37. They read only the records, and share no code with the core's
 * rules.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "teams.h"

/* What a job requests. */
struct terms {
    uid_t uid;
    const char *project, *pool;
    int64_t systems, limit_us, priority;
};

static bool is_same(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static struct terms terms_of(const Wafer__JobState *state, const Wafer__JobSpec *spec)
{
    return (struct terms){
        .uid = state->uid,
        .project = spec->project,
        .pool = state->next_queue ?: state->queue ?: spec->queue,
        .systems = state->has_systems_count ? state->systems_count : spec->systems->count,
        .limit_us = spec->limit ? spec->limit->us : INT64_MAX,
        .priority = spec->priority ? spec->priority->value : 299,
    };
}

static void require(struct world *world, bool is_true, uint64_t job, const char *failure)
{
    if (!is_true)
        world_fail(world, "job %" PRIu64 " %s", job, failure);
}

/* ---- I33: no request adds a violation ---- */

static bool selects(const struct quota_rule *rule, uid_t uid, const struct terms *job)
{
    if (rule->kind == QUOTA_USER)
        return job->uid == uid && rule->only.levels >> job->priority / 100 & 1;
    return is_same(rule->name, rule->kind == QUOTA_QUEUE ? job->pool : job->project);
}

/* Whether `value` is within the bounds, or no further outside than `*before`, if there is one. */
static bool is_no_worse(int64_t value, const int64_t *before, int64_t least, int64_t most)
{
    return (value >= least || (before && value >= *before)) &&
           (value <= most || (before && value <= *before));
}

/* The active jobs of the quota, except the replicas of `service` and the jobs on their way in. */
static int64_t count_jobs(const struct world *world, const struct quota_rule *rule, uid_t uid,
                          bool only_pending, const char *service)
{
    int64_t count = 0;
    size_t cursor = 0;

    for (const struct ledger_job *job; (job = map_next(&world->controller.ledger.jobs, &cursor));) {
        const struct terms terms = terms_of(job->state, job->terms);
        bool is_storing = job->state->used && job->state->used->has_held_us;
        bool is_left_out = job->ended || is_storing || job->state->next_queue ||
                           (only_pending && job->state->n_systems) ||
                           is_same(job->terms->name, service);
        count += !is_left_out && selects(rule, uid, &terms);
    }
    return count;
}

/* `had` is NULL if the job enters the quota. */
static void check_quota(struct world *world, const Wafer__Record *record,
                        const struct quota_rule *rule, const struct terms *had,
                        const struct terms *job)
{
    const Wafer__JobState *state = record->job_state;
    bool is_replica = state->used && state->used->is_replica;
    int64_t added = record->array_count ?: 1;

    require(world,
            is_no_worse(job->systems, had ? &had->systems : NULL,
                        LIMIT_OF(rule, EACH, SYSTEMS).least, MOST_OF(rule, EACH, SYSTEMS)),
            state->id, "gets a size that its quota forbids");
    require(world,
            is_replica || is_no_worse(job->limit_us, had ? &had->limit_us : NULL,
                                      LIMIT_OF(rule, EACH, TIME).least, MOST_OF(rule, EACH, TIME)),
            state->id, "gets a time limit that its quota forbids");
    require(world,
            is_no_worse(job->priority, had ? &had->priority : NULL,
                        LIMIT_OF(rule, EACH, PRIORITY).least, INT64_MAX),
            state->id, "gets a priority that its quota forbids");
    if (had)
        return;
    require(world, added <= MOST_OF(rule, EACH, TASKS), state->id, "has too many tasks");
    require(world,
            count_jobs(world, rule, job->uid, false, "") + added <= MOST_OF(rule, ACTIVE, JOBS),
            state->id, "enters a quota that has too many jobs");
    require(world,
            state->n_systems ||
                count_jobs(world, rule, job->uid, true, "") + added <= MOST_OF(rule, WAITING, JOBS),
            state->id, "enters a quota that has too many pending jobs");
}

static void check_request(struct world *world, const Wafer__Record *record,
                          const struct ledger_job *before, const Wafer__JobSpec *spec)
{
    const struct quota_rules quotas = teams_quotas(world);
    const struct terms job = terms_of(record->job_state, spec);
    const struct terms had = before ? terms_of(before->state, before->terms) : job;
    bool is_administrator = !record->uid || (record->uid == LEADER && is_same(had.project, "a"));
    bool enters = !before || !is_same(had.project, job.project);
    bool grows =
        job.systems > had.systems || job.limit_us > had.limit_us || job.priority < had.priority;

    require(world, record->uid == job.uid || is_administrator, record->job,
            "is changed by a user who may not change it");
    /* An old session counts for a job without a dataset. */
    bool needs_membership =
        !teams_has_old_session(world, job.uid) || (spec->data && spec->data->n_inputs);
    if (needs_membership && (enters || (grows && record->uid == job.uid)))
        require(world, teams_is_member(world, job.uid, job.project), record->job,
                "gets more from a project that its owner has left");
    for (size_t i = 0; i < quotas.count; i++)
        if (selects(&quotas.items[i], job.uid, &job))
            check_quota(world, record, &quotas.items[i],
                        before && selects(&quotas.items[i], job.uid, &had) ? &had : NULL, &job);
}

/* The number of replicas that the service wanted before the newest record. */
static uint32_t replicas_before(const struct controller *controller, uint64_t number)
{
    for (size_t i = controller->count - 1; i-- > 0;) {
        const Wafer__ServiceState *service = controller->journal[i].record->service;
        if (service && service->number == number)
            return service->current->replicas;
    }
    return 0;
}

static void check_service(struct world *world, const Wafer__Record *record)
{
    const Wafer__ServiceState *service = record->service;
    const Wafer__ServiceRevision *revision = service->current;
    const struct quota_rules quotas = teams_quotas(world);
    const struct terms job = terms_of(revision->job, revision->spec);

    /* Nobody has asked for the return from a failed revision. */
    bool has_failed = record->text && strstr(record->text, " failed: ");
    if (has_failed || revision->replicas <= replicas_before(&world->controller, service->number))
        return;
    require(world,
            record->uid != job.uid || teams_has_old_session(world, job.uid) ||
                teams_is_member(world, job.uid, job.project),
            revision->job->id, "gets more replicas in a project that its owner has left");
    /* During an update, the replicas that a rollback wants may still exist. */
    for (size_t i = 0; i < quotas.count && revision->replicas > service->n_replicas; i++) {
        const struct quota_rule *rule = &quotas.items[i];
        int64_t jobs = count_jobs(world, rule, job.uid, false, service->name) + revision->replicas;
        require(world, !selects(rule, job.uid, &job) || jobs <= MOST_OF(rule, ACTIVE, JOBS),
                revision->job->id, "gets more replicas than its quota allows");
    }
}

/* ---- I34: a classified checkpoint stays in its project ---- */

/* Whether the job or an ancestor has this input; NULL means any. */
static bool derives_from(const struct ledger *ledger, const struct ledger_job *job,
                         const char *dataset)
{
    while (job) {
        const Wafer__JobSpec *spec = job->terms;
        if (spec->data && spec->data->n_inputs &&
            (!dataset || is_same(spec->data->inputs[0]->id, dataset)))
            return true;
        job = spec->resume ? ledger_job(ledger, strtoull(spec->resume->init_from, NULL, 10)) : NULL;
    }
    return false;
}

/* A job with classified checkpoints cannot move, so its project is theirs. */
static void check_border(struct world *world, const Wafer__Record *record,
                         const struct ledger_job *job, const Wafer__JobSpec *spec)
{
    const struct ledger *ledger = &world->controller.ledger;
    const Wafer__JobState *state = record->job_state;
    const struct ledger_job *parent = state->origin ? ledger_job(ledger, state->origin->job) : NULL;
    bool moves = !is_same(job->terms->project, spec->project);
    bool starts = record->kind == WAFER__RECORD_KIND__JOB_GRANTED;

    require(world, !(moves && job->checkpoint_count && derives_from(ledger, job, "study")), job->id,
            "takes its classified checkpoint to another project");
    if (parent && (moves || starts) && derives_from(ledger, parent, "study"))
        require(world, is_same(parent->terms->project, spec->project), job->id,
                "gets a classified checkpoint of another project");
}

/* ---- I35: a lost right has no effect ---- */

static bool was_moved(const struct controller *controller, uint64_t job)
{
    for (size_t i = 0; i < controller->count; i++) {
        const Wafer__Record *record = controller->journal[i].record;
        if (record->kind == WAFER__RECORD_KIND__JOB_UPDATED && record->job == job &&
            strstr(record->text, "project="))
            return true;
    }
    return false;
}

/* Whether a lookup has shown the members, also if the controller has restarted since. */
static bool knows_members(const struct world *world)
{
    return !teams_is_blind(world) || world->teams.is_stored;
}

static void check_start(struct world *world, const struct ledger_job *job)
{
    const Wafer__JobState *state = job->state;
    bool is_first_use = state->origin && !state->epoch && !state->resumed_from;
    const struct ledger_job *parent =
        is_first_use ? ledger_job(&world->controller.ledger, state->origin->job) : NULL;

    if (derives_from(&world->controller.ledger, job, NULL)
            ? !knows_members(world)
            : teams_is_blind(world) || teams_has_old_session(world, state->uid))
        return;
    require(world, teams_is_member(world, state->uid, job->terms->project), job->id,
            "starts in a project that its owner has left");
    if (parent && parent->state->uid != state->uid && !was_moved(&world->controller, parent->id))
        require(world, teams_is_member(world, state->uid, parent->terms->project), job->id,
                "starts from a checkpoint that its owner may not read");
}

void teams_check_step(struct world *world)
{
    const struct ledger *ledger = &world->controller.ledger;
    size_t cursor = 0;

    if (world->teams.lacks_lookup || teams_is_blind(world))
        return;
    for (const struct ledger_job *job; (job = map_next(&ledger->jobs, &cursor));) {
        bool runs = !job->ended && job->state->n_systems &&
                    job->state->state != WAFER__JOB__STATE__STOPPING;
        bool may_start = !job->ended && job->state->state == WAFER__JOB__STATE__PENDING;
        if ((runs || may_start) && !teams_is_member(world, job->state->uid, job->terms->project))
            require(world, !derives_from(ledger, job, NULL), job->id,
                    "may run on registered data, although its owner has left the project");
    }
}

/* ---- I37: a job is held for access only while it may lack a right ---- */

static bool is_held_for_access(const Wafer__JobState *state)
{
    return state->state == WAFER__JOB__STATE__HELD
               ? state->hold == WAFER__HOLD__FOR_ACCESS
               : state->stop && state->stop->held && state->stop->hold == WAFER__HOLD__FOR_ACCESS;
}

/* A job with a parent needs further rights, unless that parent is in its own project. */
static bool has_every_right(const struct world *world, const struct ledger_job *job)
{
    const Wafer__JobData__Parent *parent = job->state->data ? job->state->data->parent : NULL;
    bool has_foreign_parent = parent ? !is_same(parent->project, job->terms->project) ||
                                           was_moved(&world->controller, parent->job)
                                     : job->terms->resume != NULL;

    return !has_foreign_parent && !teams_is_open(world, job->terms->project) &&
           teams_is_member(world, job->state->uid, job->terms->project);
}

static void check_hold(struct world *world, const Wafer__Record *record,
                       const struct ledger_job *job)
{
    bool was_held = is_held_for_access(job->state);
    bool is_automatic = record->kind == WAFER__RECORD_KIND__JOB_RELEASED && !record->has_uid;
    bool lacks_account = world->teams.directory == DIRECTORY_LACKS_USERS;
    bool finds_accounts =
        world->teams.directory == DIRECTORY_UP || world->teams.directory == DIRECTORY_LACKS_GROUPS;

    if (!was_held && is_held_for_access(record->job_state) && !record->has_spec)
        require(world, lacks_account || !has_every_right(world, job), job->id,
                "is held although its owner has every right");
    if (is_automatic)
        require(world,
                was_held && finds_accounts &&
                    teams_is_member(world, job->state->uid, job->terms->project),
                job->id, "is released automatically, although no lookup confirms its rights");
    /* While its project is open, a job can be held only because of its parent. */
    if (is_automatic && !job->terms->resume && !was_moved(&world->controller, job->id))
        require(world, !job->state->uid || !teams_is_open(world, job->terms->project), job->id,
                "is released automatically, because its project's binding was deleted");
}

void teams_check_lookup(struct world *world)
{
    size_t cursor = 0;

    for (const struct ledger_job *job; (job = map_next(&world->controller.ledger.jobs, &cursor));)
        if (!job->ended && is_held_for_access(job->state))
            require(world, !has_every_right(world, job), job->id,
                    "stays held for rights that its owner has");
}

void teams_check_record(struct world *world, const Wafer__Record *record)
{
    const Wafer__JobState *state = record->job_state;

    if (record->service)
        check_service(world, record);
    if (!state)
        return;
    const struct ledger_job *job = ledger_job(&world->controller.ledger, state->id);
    Wafer__JobSpec *spec = job && !record->has_spec
                               ? job->terms
                               : wafer__job_spec__unpack(NULL, record->spec.len, record->spec.data);
    bool is_further_replica = !job && state->used && state->used->first_replica;
    if (record->has_uid && !is_further_replica)
        check_request(world, record, job, spec);
    if (job) {
        check_border(world, record, job, spec);
        check_hold(world, record, job);
    }
    if (job && record->kind == WAFER__RECORD_KIND__JOB_GRANTED)
        check_start(world, job);
    if (record->has_spec)
        wafer__job_spec__free_unpacked(spec, NULL);
}
