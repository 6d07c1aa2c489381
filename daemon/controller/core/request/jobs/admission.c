/* Admission: whether the site accepts a new job, or a change to an active job.
 *
 * The checks run in the order of the table at the end of this file, and the first failure refuses
 * the request. A new job passes all of them. For an active job, a check is skipped if the request
 * changes none of its inputs, so that a stricter policy does not block unrelated changes.
 * The rules of access and the quotas are never skipped; see governance/violations.h. */
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/hint.h"
#include "base/later.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "core/attempt/storing.h"
#include "core/cluster/capacity.h"
#include "core/governance/approvals.h"
#include "core/governance/compliance.h"
#include "core/governance/datasets.h"
#include "core/governance/reached_data.h"
#include "core/governance/reinstatement.h"
#include "core/job/deliveries.h"
#include "core/job/images.h"
#include "core/placement/fabric.h"
#include "core/placement/promises.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/request/data/request_data.h"
#include "core/request/jobs/request_pilot.h"
#include "core/request/jobs/submission.h"
#include "core/request/request.h"
#include "core/usage/job_class.h"
#include "core/usage/quota_moves.h"
#include "core/usage/storage.h"
#include "model/bind/bind.h"
#include "model/code_snapshot.h"
#include "model/data/confinement.h"
#include "model/file_index.h"
#include "model/image/image.h"
#include "model/job/job.h"
#include "model/job/program.h"
#include "model/program_resources.h"
#include "model/trainer/command_line.h"
#include "model/trainer/fallback_size.h"
#include "plan/advice.h"
#include "policy/data_rules.h"

/* The inputs of a check. */
enum {
    USES_FIXED = 1 << 0, /* fields that cannot change after submission */
    USES_POOL = 1 << 1,
    USES_SYSTEMS = 1 << 2,
    USES_SYSTEMS_MIN = 1 << 3,
    USES_LIMIT = 1 << 4,
    USES_TIMES = 1 << 5, /* the earliest start and the deadline */
    USES_RESERVATION = 1 << 6,
    USES_SPEC = 1 << 7,  /* the job file as a whole */
    USES_START = 1 << 8, /* the request starts the job, or starts it again */
    USES_PROJECT = 1 << 9,
    USES_PRIORITY = 1 << 10, /* or the QOS */
    USES_APPROVAL = 1 << 11, /* approvals.yaml asks for more than before, as in another pool */
    USES_ANYTHING = 1 << 12, /* set for every request */
};

/* An admission with its names and defaults resolved. */
struct candidate {
    const struct admission *asked;
    const Wafer__JobSpec *spec;
    const struct job_terms *terms;
    uint64_t id;                 /* 0 for a new job */
    struct quota_party party;    /* its pool is NULL if the site has no such pool */
    const struct pool *fallback; /* NULL if none is named, or the site has no such pool */
    uint32_t systems, systems_min;
    const Wafer__JobSpec *moved; /* with its size in the fallback pool, or NULL */
    const char *misfit;          /* why that pool cannot hold that size evenly, or "" */
    uint32_t fallback_systems, fallback_systems_min;
    struct lineage lineage;
    struct data_label label;
    struct approval_terms approval;
    bool is_replica;
    struct proposal proposal;
    unsigned changed; /* USES_ bits; all of them for a new job */
};

/* Refuse the request unless `why` is NULL. Takes `why`. */
static bool accept_unless(struct request *request, const struct candidate *job, const char *field,
                          char *why)
{
    if (!why)
        return true;
    refuse(request, job->id, "E_FIELD", EX_DATAERR, field, why);
    return false;
}

bool pool_is_here(struct request *request, uint64_t job, const struct pool *pool)
{
    if (!pool)
        refuse(request, job, "E_STATE", EXIT_STATE, NULL,
               text_copy("the job's pool no longer exists" HINT "choose another with --pool NAME"));
    return pool;
}

static bool check_pool(struct request *request, const struct candidate *job)
{
    uint64_t known = job->id ? job->id : job->asked->ended_job;

    if (job->party.pool || known)
        return pool_is_here(request, known, job->party.pool);
    return accept_unless(request, job, "queue",
                         unknown_pool_text(request, "queue", job->asked->queue));
}

static bool is_served(struct request *request, const struct candidate *job, const char *field,
                      const struct pool *pool)
{
    if (!pool || pool_serves(pool, core_user_uid(request->core, job->party.uid)))
        return true;
    refuse(request, job->id, "E_DENIED", EXIT_DENIED, field,
           text_format("pool %s serves only the users that it lists" HINT
                       "ask an operator to add the job's owner to its slurm.users",
                       pool->name));
    return false;
}

static bool check_users(struct request *request, const struct candidate *job)
{
    bool is_new = !job->id && !job->asked->ended_job;

    return is_served(request, job, "queue", job->party.pool) &&
           (!is_new || is_served(request, job, "fallback.pool", job->fallback));
}

static bool check_speed(struct request *request, const struct candidate *job)
{
    uint32_t speed = request->core->config.speed;

    if (!job->spec->program || speed <= 1 || request->core->config.slows_for_programs)
        return true;
    return accept_unless(
        request, job, "program",
        text_format("programs run in real time, but the cluster clock runs at speed %u" HINT
                    "restart waferd with --speed 1, or set speed: 1 in its configuration file",
                    speed));
}

/* As accept_unless(), for a rule about the job's data. */
static bool allow_unless(struct request *request, const struct candidate *job, const char *field,
                         char *why)
{
    if (!why)
        return true;
    refuse(request, job->id, "E_CLASS", EX_DATAERR, field, why);
    return false;
}

static bool check_inputs(struct request *request, const struct candidate *job)
{
    const struct core *core = request->core;
    const Wafer__Labels *file = core->governance.labels;
    bool is_required = (file && file->require_datasets) ||
                       job->spec->run_class == WAFER__JOB_SPEC__RUN_CLASS__production;
    const char *name, *erased = lineage_erased(core, job->lineage);
    char *why = NULL;
    size_t n = 0;

    while ((name = lineage_source(job->lineage, n)) && dataset_find(core, name))
        n++;
    if (lineage_source(job->lineage, LIMIT_SOURCES))
        why = text_format("a job may derive from at most %d datasets", LIMIT_SOURCES);
    else if (erased)
        why = text_format("dataset %s has been erased", erased);
    else if (lineage_withheld(core, job->lineage))
        why = text_format("the job cannot start, because %s", lineage_withheld(core, job->lineage));
    else if (is_required && name)
        why = text_format("dataset '%s' is not registered" HINT "run 'wafer data ls'", name);
    else if (is_required && !n && job->spec->run_class != WAFER__JOB_SPEC__RUN_CLASS__benchmark)
        why = text_copy("this site requires a registered dataset" HINT
                        "name one with --data, or set run_class: benchmark for synthetic data");
    else if (name && map_count(&core->governance.datasets))
        request_warn(request, text_format("dataset '%.128s' is not registered", name));
    return allow_unless(request, job, "data.inputs", why);
}

static bool check_host_paths(struct request *request, const struct candidate *job)
{
    return allow_unless(request, job, "data.inputs",
                        reached_data_refusal(request->core, job->lineage));
}

static bool runs_more_tasks(const struct job_terms *before, const struct job_terms *after)
{
    return (after->array_parallel ?: UINT32_MAX) > (before->array_parallel ?: UINT32_MAX);
}

/* Whether a change lets the job use more than before, or another pool. */
static bool asks_for_more(const struct job *previous, const struct candidate *job)
{
    const struct job_terms *before = &previous->spec->terms, *after = job->terms;
    bool runs_longer =
        quota_limit_us(after) > quota_limit_us(before) || after->deadline_us > before->deadline_us;
    bool is_larger = job->systems > job_systems_wanted(previous) || runs_more_tasks(before, after);

    return runs_longer || is_larger || job->party.class.priority < job_priority(previous) ||
           job->changed & USES_POOL;
}

/* Whether a change worsens a violation of access that the job already has. An administrator may
 * give more to the job of a former member. */
static bool worsens_access(const struct request *request, const struct candidate *job,
                           enum rule rule)
{
    bool is_lost_right =
        rule == RULE_MEMBERSHIP || rule == RULE_CLEARANCE || rule == RULE_DATASET_MEMBER;
    bool is_granted = job->party.uid != request->uid || is_for_all(request);

    if (rule == RULE_DATASET_PROJECT)
        return job->changed & USES_START;
    return is_lost_right && !is_granted && asks_for_more(job->asked->previous, job);
}

/* A change within the job's project cannot add a violation of access. */
static bool check_access(struct request *request, const struct candidate *job)
{
    owned(violations_done) struct violations found =
        violations_find(request->core, &job->proposal, RULES_OF_ACCESS);

    for (size_t i = 0; i < found.count; i++)
        if (job->changed & USES_PROJECT || worsens_access(request, job, found.items[i].rule)) {
            refuse_violation(request, &job->proposal, &found.items[i]);
            return false;
        }
    return true;
}

static char *zone_refusal(const struct core *core, const struct candidate *job,
                          const struct pool *pool)
{
    int zone = zone_of_pool(core->governance.labels, pool->name);

    if (zone_accepts(core->governance.labels, zone, job->label))
        return NULL;
    owned(free) char *why = lineage_zone_refusal(core, job->lineage, zone);
    return text_format("cannot use pool %s: %s", pool->name, why);
}

static bool check_zone(struct request *request, const struct candidate *job)
{
    const struct job *previous = job->asked->previous;
    const struct pool *pool = job->party.pool;
    char *why = pool ? zone_refusal(request->core, job, pool) : NULL;

    if (!why && pool && previous && lineage_is_registered(request->core, job->lineage))
        why = job_placement_refusal(request->core, previous, pool);
    return allow_unless(request, job, "queue", why);
}

/* A resumed job cannot drop its fallback. It may run, and will not move to that pool. */
static bool check_fallback_zone(struct request *request, const struct candidate *job)
{
    char *why = job->fallback ? zone_refusal(request->core, job, job->fallback) : NULL;

    if (!job->asked->ended_job)
        return allow_unless(request, job, "fallback.pool", why);
    request_warn(request, why);
    return true;
}

const Wafer__Approval *carried_approval(const struct request *request, const struct job *job,
                                        const Wafer__JobSpec *spec)
{
    const struct core *core = request->core;
    const Wafer__JobSpec *before = job->spec->message;
    Wafer__JobSpec rest = *spec;

    rest.limit = before->limit;
    rest.priority = before->priority;
    if (request->message->body_case != WAFER__REQUEST__BODY_UPDATE ||
        !message_is_equal(&rest.base, &before->base) ||
        is_same_person(core->governance.approval_rules, core_user_uid(core, request->uid),
                       core_user_uid(core, job->state.uid)))
        return NULL;
    return job_approval(core, job);
}

/* Whether `path` is within the registered path of a dataset that the job declares. */
static bool is_in_input(const struct core *core, const Wafer__DataSpec *data, const char *path)
{
    for (size_t i = 0; data && *path == '/' && path_is_safe(path + 1) && i < data->n_inputs; i++) {
        const Wafer__DatasetState *dataset = dataset_find(core, data->inputs[i]->id);
        owned(free) char *root = dataset && dataset->path ? text_copy(dataset->path) : NULL;
        for (size_t end = root ? strlen(root) : 0; end > 1 && root[end - 1] == '/'; end--)
            root[end - 1] = '\0';
        if (root && path_is_within(path, root))
            return true;
    }
    return false;
}

/* An approval of a snapshot cannot cover linked files, so a link may lead only to data. */
static char *link_refusal(const struct core *core, const Wafer__JobSpec *spec)
{
    const Wafer__CodeSnapshot *snapshot = spec->program ? spec->program->snapshot : NULL;

    for (size_t i = 0; snapshot && i < snapshot->n_links; i++) {
        const char *target = code_link_target(snapshot, snapshot->links[i]);
        if (!target || !is_in_input(core, spec->data, target))
            return text_format(
                "approvals.yaml requires a snapshot of this job's code, which cannot cover a "
                "linked path: %s does not lead to a dataset of the job" HINT
                "name its dataset with --data or in data.inputs; for other files, omit --link and "
                "remove them from .gitignore",
                snapshot->links[i]);
    }
    return NULL;
}

/* A resumed job keeps the pilot of the job that it continues. */
static bool check_pilot(struct request *request, const struct candidate *job)
{
    return !job->spec->pilot_name || job->asked->ended_job ||
           pilot_may_be_cited(request, job->spec->pilot_name);
}

static bool check_approval(struct request *request, const struct candidate *job)
{
    const struct job *previous = job->asked->previous;

    if (!job->approval.approvers || (previous && !(job->changed & USES_SYSTEMS) &&
                                     carried_approval(request, previous, job->spec)))
        return true;
    if (job->spec->program && job->spec->program->interactive)
        return allow_unless(
            request, job, "program.interactive",
            text_copy("this job needs an approval, which cannot cover interactive input"));
    if (job->spec->program && !job->spec->program->snapshot && job->approval.needs_snapshot)
        return allow_unless(
            request, job, "program.snapshot",
            text_format("this job needs an approval, and approvals.yaml requires a "
                        "snapshot of its code" HINT "%s",
                        request->message->body_case == WAFER__REQUEST__BODY_PILOT_NEW
                            ? "register the pilot with --snapshot"
                            : "submit it with --snapshot"));
    if (job->approval.needs_snapshot && !allow_unless(request, job, "program.snapshot.links",
                                                      link_refusal(request->core, job->spec)))
        return false;
    if (previous && job_has_systems(previous) && job->changed & USES_SPEC)
        return allow_unless(
            request, job, NULL,
            text_copy(
                "a change would void the approval of this running job" HINT
                "ask an administrator to change its limit or priority; for another change, run "
                "'wafer requeue --hold' first, and it then needs a new approval"));
    if (previous && !request->warning)
        request_warn(request, text_copy("the changed job needs a new approval"));
    /* Changing a whole job or array replaces its approval. */
    return (previous && (!previous->array || job->asked->whole_array)) ||
           approvals_have_room(request, job->id, job->party.uid);
}

static bool check_class(struct request *request, const struct candidate *job)
{
    const struct pool *pool = job->party.pool;
    Wafer__Label__Level level = job->label.level;

    if (pool_takes(pool, level))
        return true;
    owned(buffer_done) struct buffer takes = BUFFER_EMPTY;
    for (int other = WAFER__LABEL__LEVEL__public; other <= WAFER__LABEL__LEVEL__restricted; other++)
        if (pool_takes(pool, other))
            buffer_format(&takes, "%s%s", takes.length ? ", " : "", level_name(other));
    owned(free) char *names = buffer_text(&takes);
    refuse(request, 0, "E_CLASS", EX_DATAERR, "data.class",
           text_format("%s data is not allowed in pool %s (allowed: %s)", level_name(level),
                       pool->name, *names ? names : "none"));
    return false;
}

static bool check_output_dir(struct request *request, const struct candidate *job)
{
    bool is_classified = job->label.level >= WAFER__LABEL__LEVEL__confidential;

    if (!program_output_dir_is_exposed(job->spec) ||
        !(is_classified || confinement_of(request->core->governance.labels, job->label)))
        return true;
    refuse(request, 0, "E_CLASS", EX_DATAERR, "checkpoint.output_dir",
           text_format("a %s job cannot have an output directory%s" HINT
                       "use --snapshot and a relative directory such as out, or write to "
                       "${WAFER_CKPT_DIR}",
                       is_classified ? level_name(job->label.level) : "confined",
                       is_classified ? ", which is not encrypted, outside a snapshot"
                                     : " outside a snapshot"));
    return false;
}

static bool check_images(struct request *request, const struct candidate *job)
{
    const struct governance *rules = &request->core->governance;

    if (!image_is_named(job->spec))
        return true;
    char *why = images_refusal(job->spec, confinement_of(rules->labels, job->label),
                               job->approval.approvers > 0);
    if (why)
        refuse(request, 0, "E_FIELD", EX_DATAERR, "program.image", why);
    return !why;
}

/* A client of the HTTP API may send the name alone. */
static bool check_framework(struct request *request, const struct candidate *job)
{
    const Wafer__Program *program = job->asked->spec->program;
    const Wafer__FallbackSpec *fallback = job->asked->spec->fallback;
    const Wafer__FallbackProgram *other = fallback ? fallback->program : NULL;
    bool lacks_own = program && program->framework && !program->framework_rules;
    bool lacks_other = other && other->framework && !other->framework_rules;

    if (!lacks_own && !lacks_other)
        return true;
    refuse(request, 0, "E_FIELD", EX_DATAERR, "program.framework",
           text_copy("the controller reads no framework files" HINT
                     "submit the job with 'wafer submit'"));
    return false;
}

/* Some roles let a user name a project without being a member. That does not open the project's
 * reservation. An operator who changes another user's job decides for it. */
static char *outsider_refusal(const struct core *core, const struct candidate *job)
{
    const char *name = job->terms->reservation;
    const struct rights *rights = job->proposal.rights;

    if (!name || !core->governance.has_roles || !rights ||
        reserved_lists_user(reserved_named(core, name), job->party.uid) ||
        rights_include_member(rights, job->party.project))
        return NULL;
    return text_format("reservation %s is only for the members of project %s", name,
                       job->party.project);
}

static bool check_reservation(struct request *request, const struct candidate *job)
{
    const char *queue = job->asked->queue;

    /* A reservation does not apply to a job that is resumed in another pool. */
    if (queue && strcmp(queue, job->terms->queue) != 0)
        return true;
    char *refusal = reserved_refusal(request->core, job->terms->reservation, job->party.pool,
                                     job->party.uid, job->party.project);
    return accept_unless(request, job, "reservation",
                         refusal ?: outsider_refusal(request->core, job));
}

static bool check_money(struct request *request, const struct candidate *job, const char *field,
                        const Wafer__Money *money)
{
    const struct pool *pool = job->party.pool;

    if (money && !pool->price_micro && !pool->prices[RESOURCE_CPUS] &&
        !pool->prices[RESOURCE_MEMORY])
        request_warn(request, text_format("%s has no effect, because pool %s has no price_per_hour",
                                          field, pool->name));
    if (!money || strcmp(money->currency, pool->currency) == 0)
        return true;
    return accept_unless(request, job, field,
                         text_format("pool %s is billed in %s, not in %s", pool->name,
                                     pool->currency, money->currency));
}

static bool check_currency(struct request *request, const struct candidate *job)
{
    const Wafer__JobSpec *spec = job->spec;

    return check_money(request, job, "stop.max_cost", spec->stop ? spec->stop->max_cost : NULL) &&
           check_money(request, job, "cost.cap", spec->cost ? spec->cost->cap : NULL);
}

/* An impossible fallback is rejected now, not when the job needs it. */
static bool check_fallback_pool(struct request *request, const struct candidate *job)
{
    const struct pool *pool = job->fallback;
    char *why = NULL;

    if (!job->spec->fallback)
        return true;
    if (!pool)
        why = unknown_pool_text(request, "pool", job->spec->fallback->pool);
    else if (strcmp(pool->name, job->terms->queue) == 0)
        why = text_format("%s is the job's own pool", pool->name);
    else if (!pool_takes(pool, job->label.level))
        why = text_format("%s data is not allowed in pool %s", level_name(job->label.level),
                          pool->name);
    return accept_unless(request, job, "fallback.pool", why);
}

/* A size that the job only keeps from its own pool gives a warning, and is not refused. */
static bool check_fallback_size(struct request *request, const struct candidate *job)
{
    const struct pool *pool = job->fallback;
    bool is_kept = job->moved && !fallback_has_own_size(job->spec);
    char *why = NULL;

    if (!pool)
        return true;
    uint32_t widest = pool->systems ? schedule_widest(request->core, pool).known : UINT32_MAX;
    if (*job->misfit)
        why = text_format("pool %s: %s", pool->name, job->misfit);
    else if (widest < job->fallback_systems_min)
        why = text_format("pool %s has at most %u systems on a host, and the job needs %u",
                          pool->name, widest, job->fallback_systems_min);
    if (!is_kept)
        return accept_unless(request, job, "fallback.pool", why) &&
               (!job->moved || spec_is_valid(request, job->id, job->moved));
    if (why)
        request_warn(request, text_format("%s; choose a size with --fallback-gpus", why));
    free(why);
    return true;
}

static char *kind_refusal(const struct candidate *job, const struct pool *pool)
{
    return pool && pool->is_cpu && !job->spec->program
               ? text_format("pool %s has only CPUs, and runs only programs", pool->name)
               : NULL;
}

static bool check_kind(struct request *request, const struct candidate *job)
{
    return accept_unless(request, job, "queue", kind_refusal(job, job->party.pool)) &&
           accept_unless(request, job, "fallback.pool", kind_refusal(job, job->fallback));
}

/* In a fallback pool that cannot share a GPU, the job takes a whole system. */
static bool check_fraction(struct request *request, const struct candidate *job)
{
    const struct pool *pool = job->party.pool;
    char *why = NULL;

    if (!pool || !job->spec->program || !job->spec->program->gpu_fraction)
        return true;
    if (!sharing_is_possible(pool) && pool != job->fallback)
        why =
            text_format("pool %s cannot share a GPU; that needs one system for each GPU, on hosts "
                        "that Waferd manages itself",
                        pool->name);
    else if (job->systems != 1)
        why = text_copy("a job with a fraction has exactly one system");
    return accept_unless(request, job, "program.gpu_fraction", why);
}

/* Elsewhere the job waits, because a larger host may join. */
static bool check_gpu_count(struct request *request, const struct candidate *job)
{
    const struct pool *pool = job->party.pool;

    if (!request->core->config.has_only_own_host || !sharing_is_possible(pool) || !pool->systems ||
        job->systems_min <= pool->systems)
        return true;
    return accept_unless(request, job, "systems.count",
                         text_format("the job needs %u GPUs, but pool %s has %zu", job->systems_min,
                                     pool->name, pool->systems));
}

/* Only warns, because scripts from larger clusters often request more than they use. */
static bool check_capacity(struct request *request, const struct candidate *job)
{
    if (job->party.pool && !(job->id && request->warning))
        request_warn(request, capacity_warning(job->party.pool, job->spec, job->systems));
    return true;
}

/* A job that may fit on one host is accepted. Its supervisor refuses to start it on several. */
static bool check_launcher(struct request *request, const struct candidate *job)
{
    const Wafer__Program *program = job->spec->program;

    if (!program || program->launch == WAFER__PROGRAM__LAUNCH__per_rank || program->batch ||
        !job->party.pool || job->systems < 2)
        return true;
    uint32_t most = fabric_most_on_one_host(job->party.pool);
    if (!most || most >= job->systems)
        return true;
    uint32_t host_ranks = most * (program->ranks_per_system ?: 1);
    return accept_unless(request, job, "program.command",
                         command_line_hosts_refusal(program, host_ranks));
}

static bool check_webhooks(struct request *request, const struct candidate *job)
{
    for (size_t i = 0; i < job->spec->n_notify; i++) {
        owned(free) char *field = text_format("notify[%zu].to", i);
        if (!accept_unless(request, job, field,
                           delivery_refusal(request->core, job->spec, job->spec->notify[i])))
            return false;
    }
    return true;
}

/* A limit that can never be met is reported before one that may be met later. */
static bool check_quotas(struct request *request, const struct candidate *job)
{
    const struct core *core = request->core;
    owned(violations_done) struct violations before = { .items = NULL };
    owned(violations_done) struct violations after =
        violations_find(core, &job->proposal, RULES_OF_QUOTAS);
    const struct violation *worst = NULL;

    if (after.count && job->asked->previous) {
        const struct proposal now = proposal_of_job(core, job->asked->previous, RULES_OF_QUOTAS);
        before = violations_find(core, &now, RULES_OF_QUOTAS);
    }
    for (size_t i = 0; i < after.count; i++) {
        const struct violation *each = &after.items[i];
        bool is_worse = !worst || worst->is_temporary > each->is_temporary;
        if (is_worse && !violations_cover(&before, each))
            worst = each;
    }
    if (worst)
        refuse_violation(request, &job->proposal, worst);
    return !worst;
}

/* Whether a QOS has a price or limits, and so is more than a name for a priority. */
static bool qos_has_terms(const struct core *core)
{
    for (size_t i = 0; i < core->qos.count; i++)
        if (core->qos.items[i].factor_micro != WEIGHT_ONE)
            return true;
    for (size_t i = 0; i < core->quota_policy.count; i++)
        if (core->quota_policy.rules[i].only.qos.count)
            return true;
    return false;
}

/* Only an operator may give a job the advantages of one QOS on the terms of another. */
static bool check_qos(struct request *request, const struct candidate *job)
{
    const struct core *core = request->core;
    const struct job *previous = job->asked->previous;
    const struct job_class class = job->party.class;
    const struct qos *qos = qos_find(&core->qos, class.qos);
    const struct object object = { .owner = job->party.uid, .project = job->spec->project };

    if (!core->qos.count || rights_permit(request->rights, WAFER__ROLE__ACTION__urgent, &object))
        return true;
    if (qos && job->spec->priority && class.priority < qos->priority)
        refuse(request, job->id, "E_QUOTA", EX_DATAERR, "priority",
               text_format("p%u is higher than the priority of the job's QOS, %s" HINT
                           "omit the priority, or choose another QOS",
                           priority_level(class.priority), qos->name));
    else if (previous && job_has_systems(previous) && !(job->changed & USES_POOL) &&
             qos != qos_find(&core->qos, job_class(core, previous).qos) && qos_has_terms(core))
        refuse(request, job->id, "E_DENIED", EXIT_DENIED, "qos",
               text_copy("only an operator can change the QOS of a running job" HINT
                         "run 'wafer requeue --hold' first"));
    else
        return true;
    return false;
}

/* A running job cannot wait for the quotas of its new terms, so they must have room now. A job
 * that moves gets those terms only after it has stopped. */
static bool check_quota_room(struct request *request, const struct candidate *job)
{
    const struct running_change change = { job->asked->previous, job->asked->whole_array,
                                           job->party.class, job->proposal.limit_us };
    char *why = change.job && job_holds_systems(change.job) && !(job->changed & USES_POOL)
                    ? quotas_change_refusal(request->core, &change)
                    : NULL;

    if (why)
        refuse(request, job->id, "E_QUOTA", EX_TEMPFAIL,
               job->changed & USES_PRIORITY ? "priority" : "limit", why);
    return !why;
}

/* A job that continues another uses that one's snapshot, and stores none. */
static bool check_snapshot_size(struct request *request, const struct candidate *job)
{
    const Wafer__CodeSnapshot *snapshot = job->spec->program ? job->spec->program->snapshot : NULL;
    char *why = snapshot && snapshot->job == request->core->next_job
                    ? storage_refusal(request->core, &job->party, snapshot->bytes)
                    : NULL;

    if (why)
        refuse(request, job->id, "E_QUOTA", EX_TEMPFAIL, "program.snapshot", why);
    return !why;
}

static bool check_spec_size(struct request *request, const struct candidate *job)
{
    size_t bytes = spec_bytes_of(request->core, job->party.uid);

    if (bytes + wafer__job_spec__get_packed_size(job->spec) <= LIMIT_SPEC_BYTES_PER_UID)
        return true;
    refuse(request, job->id, "E_LIMIT", EX_TEMPFAIL, NULL,
           text_format("this user's job files already use %zu MiB of the %d MiB allowed" HINT
                       "wait for some jobs to end, or submit an array, which shares one job file",
                       bytes >> 20, LIMIT_SPEC_BYTES_PER_UID >> 20));
    return false;
}

bool deadline_is_possible(const struct core *core, const struct job_terms *terms, int64_t left_us)
{
    int64_t begin_us = terms->begin_us > core->now_us ? terms->begin_us : core->now_us;

    if (terms->deadline_us == INT64_MAX)
        return true;
    return terms->deadline_us > core->now_us &&
           (left_us == INT64_MAX || later_us(begin_us, left_us) <= terms->deadline_us);
}

bool deadline_is_ahead(struct request *request, uint64_t job, const struct job_terms *terms,
                       int64_t left_us)
{
    int64_t now_us = request->core->now_us;
    int64_t begin_us = terms->begin_us > now_us ? terms->begin_us : now_us;
    char limit[DURATION_TEXT_SIZE], span[DURATION_TEXT_SIZE];

    if (deadline_is_possible(request->core, terms, left_us))
        return true;
    if (terms->deadline_us <= now_us) {
        char deadline[TIMESTAMP_TEXT_SIZE], now[TIMESTAMP_TEXT_SIZE];
        timestamp_format(terms->deadline_us, deadline);
        timestamp_format(now_us, now);
        refuse(request, job, "E_FIELD", EX_DATAERR, "deadline",
               text_format("%s is in the past; the cluster time is %s", deadline, now));
        return false;
    }
    duration_format(left_us, limit);
    duration_format((terms->deadline_us - begin_us) / SECOND_US * SECOND_US, span);
    refuse(request, job, "E_FIELD", EX_DATAERR, "deadline",
           text_format("is only %s away%s, less than the time limit of %s", span,
                       begin_us > now_us ? " from the begin time" : "", limit));
    return false;
}

/* Warns of a job that fits no window of its reservation. */
static bool check_window(struct request *request, const struct candidate *job)
{
    const struct job *previous = job->asked->previous;
    const char *name = job->terms->reservation;
    owned(free) char *refusal =
        reserved_refusal(request->core, name, job->party.pool, job->party.uid, job->party.project);
    bool needs_window =
        name && !refusal && !job->is_replica && !(previous && job_has_systems(previous));

    if (!needs_window || (job->id && request->warning)) /* one warning is enough for an array */
        return true;
    int64_t used_us = previous ? job_limit_used_us(previous) : 0;
    int64_t left_us = job->terms->limit_us ? job->terms->limit_us - used_us : INT64_MAX;
    request_warn(request, reserved_limit_warning(request->core, reserved_named(request->core, name),
                                                 left_us));
    return true;
}

static bool check_deadline(struct request *request, const struct candidate *job)
{
    const struct job *previous = job->asked->previous;
    int64_t left_us = job->terms->limit_us - (previous ? job_limit_used_us(previous) : 0);

    /* A running job is stopped at its deadline and may finish earlier, so its limit need not fit.
     */
    if (!job->terms->limit_us || (previous && job_has_systems(previous)))
        left_us = INT64_MAX;
    return deadline_is_ahead(request, job->id, job->terms, left_us > 0 ? left_us : 0);
}

/* A running job was started under its old limit. Only a caller who manages reservations may extend
 * it at the expense of others. */
static bool check_extension(struct request *request, const struct candidate *job)
{
    const struct extension extension = { .job = job->asked->previous,
                                         .whole_array = job->asked->whole_array,
                                         .limit_us = job->terms->limit_us,
                                         .deadline_us = job->terms->deadline_us };

    if (!extension.job)
        return true;
    bool may_override = rights_permit(request->rights, WAFER__ROLE__ACTION__reserve, NULL);
    if (may_override && request->warning)
        return true; /* one warning is enough for an array */
    char *conflict = promises_broken_by(request->core, &extension);
    if (!conflict || !may_override)
        return accept_unless(request, job, job->changed & USES_LIMIT ? "limit" : "deadline",
                             conflict);
    request_warn(request, text_format("operator override: %s", conflict));
    free(conflict);
    return true;
}

/* Only warns: project names are free, but a misspelled one escapes its quota. */
static bool check_project(struct request *request, const struct candidate *job)
{
    const char *project = job->party.project, *similar = NULL;

    if (!project || quota_has_rule(request->core, QUOTA_PROJECT, 0, project))
        return true;
    for (size_t i = 0; !similar && i < request->core->quota_policy.count; i++) {
        const struct quota_rule *rule = &request->core->quota_policy.rules[i];
        if (rule->kind == QUOTA_PROJECT && rule->name)
            similar = bind_nearest(project, (const char *const[]){ rule->name, NULL });
    }
    if (similar)
        request_warn(request,
                     text_format("project '%s' has no quota of its own; did you mean '%s'?",
                                 project, similar));
    return true;
}

/* Only warns: the job may finish before its time limit. */
static bool check_budget(struct request *request, const struct candidate *job)
{
    const struct core *core = request->core;

    if (!quotas_exist(core))
        return true;
    const struct demand demand =
        demand_of_spec(job->party.pool, job->proposal.pools[POOL_OWN].spec, job->systems,
                       qos_factor_micro(&core->qos, job->party.class.qos));
    request_warn(request, meter_overrun_warning(core, &job->party, job->terms, &demand,
                                                job->asked->job_count));
    return true;
}

/* Only warns, because the performance model may be wrong. A plan has this in its estimate. */
static bool check_fit(struct request *request, const struct candidate *job)
{
    const struct pool *pool = job->party.pool;
    char *doubts[ADVICE_DOUBTS_MAX];
    struct setup setup;
    struct diag diag;

    if (!job->spec->workload || !pool || !pool->figures || (job->id && request->warning) ||
        request->message->body_case == WAFER__REQUEST__BODY_PLAN)
        return true;
    setup_read(job->spec, pool->figures, job->systems, &setup);
    if (layout_check(&setup, &diag) != WAFER__CAUSE__NO_CAUSE)
        request_warn(request,
                     text_format("the job is expected to fail in pool %s: %s; see 'wafer plan'",
                                 pool->name, diag.text));
    for (size_t i = 0, count = job->id ? 0 : advice_doubts(&setup, doubts); i < count; i++)
        request_warn(request, doubts[i]);
    if (job->id || !job->fallback || !job->fallback->figures)
        return true;
    setup_read(job->spec, job->fallback->figures, job->fallback_systems, &setup);
    if (layout_check(&setup, &diag) != WAFER__CAUSE__NO_CAUSE)
        request_warn(request, text_format("the job is expected to fail in fallback pool %s: %s",
                                          job->fallback->name, diag.text));
    return true;
}

/* The result depends only on the spec, because platforms change only at a restart. */
static bool check_fit_cached(struct request *request, const struct candidate *job)
{
    struct spec *known = job->asked->known;

    if (!known || request->message->body_case == WAFER__REQUEST__BODY_PLAN)
        return check_fit(request, job);
    if (!known->fit_is_known) {
        char *earlier = TAKE(request->warning);
        check_fit(request, job);
        known->fit_warning = request->warning;
        known->fit_is_known = true;
        request->warning = earlier;
    }
    request_warn(request, text_copy(known->fit_warning));
    return true;
}

static const struct {
    bool (*passes)(struct request *request, const struct candidate *job);
    unsigned inputs;
} checks[] = {
    { check_pool, USES_POOL },
    { check_users, USES_POOL },
    { check_speed, USES_FIXED },
    { check_kind, USES_POOL },
    { check_fraction, USES_POOL | USES_SYSTEMS },
    { check_gpu_count, USES_POOL | USES_SYSTEMS_MIN },
    { check_inputs, USES_FIXED },
    { check_access, USES_ANYTHING },
    { check_class, USES_POOL },
    { check_output_dir, USES_FIXED },
    { check_framework, USES_FIXED },
    { check_images, USES_FIXED | USES_APPROVAL },
    { check_zone, USES_POOL | USES_START },
    { check_reservation, USES_PROJECT | USES_POOL | USES_RESERVATION },
    { check_currency, USES_POOL },
    { check_fallback_pool, USES_FIXED },
    { check_fallback_zone, USES_FIXED },
    { check_pilot, USES_FIXED },
    { check_approval, USES_SPEC | USES_APPROVAL },
    { check_host_paths, USES_FIXED },
    { check_fallback_size, USES_SYSTEMS_MIN },
    { check_webhooks, USES_PROJECT },
    { check_qos, USES_PRIORITY },
    { check_quotas, USES_ANYTHING },
    { check_quota_room, USES_PRIORITY | USES_LIMIT },
    { check_snapshot_size, USES_FIXED },
    { check_spec_size, USES_SPEC },
    { check_window, USES_POOL | USES_RESERVATION | USES_LIMIT },
    { check_deadline, USES_TIMES | USES_LIMIT },
    { check_extension, USES_TIMES | USES_LIMIT },
    { check_capacity, USES_POOL | USES_SYSTEMS },
    { check_launcher, USES_POOL | USES_SYSTEMS },
    { check_budget, USES_PROJECT },
    { check_project, USES_PROJECT },
    { check_fit_cached, USES_POOL | USES_SYSTEMS },
};

/* The fewest systems that the job can run on when it asks for `count`. */
static uint32_t systems_min(const Wafer__JobSpec *spec, uint32_t count)
{
    const Wafer__SystemsSpec *systems = spec->systems;

    return systems && systems->has_min && systems->min < count ? systems->min : count;
}

static void set_sizes(struct candidate *job)
{
    const Wafer__JobSpec *moved = job->moved;
    bool is_there = moved && job->party.pool == job->fallback;
    uint32_t count = moved && moved->systems ? moved->systems->count : 1;

    if (is_there && !job->asked->systems)
        job->systems = count;
    job->systems_min = systems_min(is_there ? moved : job->spec, job->systems);
    job->fallback_systems = moved && !is_there ? count : job->systems;
    job->fallback_systems_min = systems_min(moved ?: job->spec, job->fallback_systems);
}

static unsigned changed_inputs(const struct core *core, const struct job *previous,
                               const struct candidate *job)
{
    const struct job_terms *before = &previous->spec->terms, *after = job->terms;
    uint32_t systems = job_systems_wanted(previous);
    unsigned changed = USES_ANYTHING;

    if (job->party.pool != job_pool(core, previous))
        changed |= USES_POOL;
    if (job->systems != systems)
        changed |= USES_SYSTEMS;
    if (job->systems_min != systems_min(job_sized(previous)->message, systems))
        changed |= USES_SYSTEMS_MIN;
    if (after->limit_us != before->limit_us)
        changed |= USES_LIMIT;
    if (!job_class_is_equal(job->party.class, job_class(core, previous)))
        changed |= USES_PRIORITY;
    if (job->asked->is_released || after->begin_us != before->begin_us ||
        after->deadline_us != before->deadline_us)
        changed |= USES_TIMES;
    if (after->reservation &&
        (!before->reservation || strcmp(after->reservation, before->reservation) != 0))
        changed |= USES_RESERVATION;
    const char *project = previous->spec->message->project;
    if (strcmp(project ? project : "", job->spec->project ? job->spec->project : "") != 0)
        changed |= USES_PROJECT;
    if (job->spec != previous->spec->message)
        changed |= USES_SPEC;
    if (job->asked->job_count)
        changed |= USES_START;
    const struct approval_terms had = job_approval_terms(core, previous);
    if (job->approval.approvers > had.approvers ||
        job->approval.needs_snapshot > had.needs_snapshot)
        changed |= USES_APPROVAL;
    return changed;
}

/* An exclusive script takes only as many GPUs as its quotas allow. */
static uint32_t systems_for_quotas(const struct candidate *job, const struct pool *pool)
{
    bool is_there = pool == job->party.pool;

    if (program_whole_nodes(job->spec))
        return is_there ? job->systems_min : job->fallback_systems_min;
    return is_there ? job->systems : job->fallback_systems;
}

static struct pool_demand demand_in(const struct core *core, const struct candidate *job,
                                    const struct pool *pool)
{
    const struct class_request request = {
        .previous = job->asked->previous,
        .uid = job->party.uid,
        .spec = job->spec,
        .pool = pool,
        .sized = job->moved && pool == job->fallback ? job->moved : job->spec,
        .systems = systems_for_quotas(job, pool),
        .limit_us = job->is_replica ? 0 : quota_limit_us(job->terms),
    };

    return (struct pool_demand){ .pool = pool,
                                 .class = class_choose(core, &request),
                                 .spec = request.sized,
                                 .systems = request.systems };
}

static void set_demands(const struct core *core, struct candidate *job)
{
    const struct admission *asked = job->asked;
    struct pool_demand *ret = job->proposal.pools;

    ret[POOL_OWN] = demand_in(core, job, job->party.pool);
    ret[POOL_OWN].jobs = asked->job_count + asked->waiting_count;
    job->party.class = ret[POOL_OWN].class;
    if (job->fallback)
        ret[POOL_FALLBACK] = demand_in(core, job, job->fallback);
    if (job->moved &&
        !fallback_has_own_size(job->spec)) /* a size that it only keeps does not count */
        ret[POOL_FALLBACK].systems = 0;
    if (asked->previous && asked->previous->state.next_queue)
        ret[POOL_NEXT] = proposal_of_job(core, asked->previous, RULES_OF_QUOTAS).pools[POOL_NEXT];
    if (ret[POOL_NEXT].pool)
        ret[POOL_NEXT].class = demand_in(core, job, ret[POOL_NEXT].pool).class;
    if (asked->replicas) {
        ret[POOL_OWN].jobs = asked->replicas->count;
        ret[POOL_FALLBACK].jobs = asked->replicas->standby;
    }
}

static void set_proposal(const struct request *request, struct candidate *job)
{
    const struct admission *asked = job->asked;
    bool enters = job->changed & USES_PROJECT && !asked->adds_replicas;
    /* A caller who acts with one role may be a member through another. */
    bool has_all_rights = job->party.uid == request->uid && !request->input->request.subject.role;
    bool is_own_service = asked->adds_replicas && job->party.uid == request->uid;
    struct proposal *proposal = &job->proposal;

    proposal->job = asked->previous;
    proposal->uid = job->party.uid;
    proposal->project = job->spec->project;
    proposal->lineage = job->lineage;
    proposal->label = job->label;
    proposal->rights = enters || has_all_rights || is_own_service ? request->rights : NULL;
    proposal->enters_project = enters;
    proposal->limit_us = job->is_replica ? 0 : quota_limit_us(job->terms);
    /* These requests cannot change the grace period, so job_grace_us() shortens it instead. */
    proposal->grace_us = asked->ended_job || asked->adds_replicas ? 0 : job->terms->grace_us;
    proposal->additions = asked->additions;
    proposal->counts_replicas = asked->replicas != NULL;
    proposal->service = asked->replicas ? asked->replicas->service : NULL;
}

bool admit(struct request *request, const struct admission *admission)
{
    const struct core *core = request->core;
    const struct job *previous = admission->previous;
    const Wafer__JobSpec *spec = admission->spec;
    struct diag misfit = { .text = "" };
    owned(spec_free) Wafer__JobSpec *moved = spec_moved_new(core, spec, &misfit);
    struct candidate job = {
        .asked = admission,
        .spec = spec,
        .terms = admission->terms,
        .id = previous ? previous->state.id : 0,
        .party = { .uid = previous ? previous->state.uid : request->uid,
                   .project = spec->project,
                   .pool = admission->queue ? core_pool(core, admission->queue)
                                            : job_pool(core, previous) },
        .fallback = spec->fallback ? core_pool(core, spec->fallback->pool) : NULL,
        .systems = admission->systems ? admission->systems : admission->terms->systems_count,
        .moved = moved,
        .misfit = misfit.text,
    };

    if (admission->adds_replicas)
        job.party.uid = admission->replicas->service->uid;
    job.lineage = (struct lineage){ previous ? previous->state.data : admission->data, spec };
    job.label = lineage_label(core, job.lineage);
    const char *pool = job.party.pool ? job.party.pool->name : NULL;
    job.approval = approval_terms_of(core->governance.approval_rules,
                                     approval_case_in(spec, job.terms, job.label, pool));
    job.is_replica = previous ? job_is_replica(core, previous) : admission->replicas != NULL;
    set_sizes(&job);
    set_demands(core, &job);
    job.changed = previous ? changed_inputs(core, previous, &job) : ~0U;
    set_proposal(request, &job);
    /* The first replica has passed the other checks. */
    unsigned inputs = admission->adds_replicas ? USES_ANYTHING : job.changed;
    for (size_t i = 0; i < ELEMENTS(checks); i++)
        if (checks[i].inputs & inputs && !checks[i].passes(request, &job))
            return false;
    return true;
}
