/* The error code, exit status and message with which each violation refuses a request. */
#include <inttypes.h>
#include <string.h>
#include <sysexits.h>

#include "base/buffer.h"
#include "base/hint.h"
#include "base/memory.h"
#include "core/governance/parents.h"
#include "core/request/request.h"

char *unknown_pool_text(const struct request *request, const char *noun, const char *name)
{
    const struct core *core = request->core;
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    const char *separator = HINT "choose from ";

    buffer_format(&text, "unknown %s '%s'", noun, name);
    for (size_t i = 0; i < core->pool_count; i++) {
        buffer_format(&text, "%s%s%s", separator, core->pools[i].name, i ? "" : " (the default)");
        separator = ", ";
    }
    return buffer_text(&text);
}

static uint64_t id_of(const struct proposal *proposal)
{
    return proposal->job ? proposal->job->state.id : 0;
}

/* ---- access ---- */

/* "above your clearance", with the project and a hint if the project is the cause. */
static char *clearance_text(const struct request *request, const char *project,
                            Wafer__Label__Level level)
{
    const char *role = rights_unbound_role(request->rights, level);
    int allowed = rights_submit_level(request->rights, project);

    if (!project || allowed < 0 || rights_clearance(request->rights) < level)
        return text_copy("above your clearance");
    if (!role)
        return text_format("above your clearance in project %s, which is %s", project,
                           level_name((Wafer__Label__Level)allowed));
    return text_format("above your clearance in project %s, which is %s" HINT
                       "ask an administrator to set 'in_projects: true' on role %s, or to bind "
                       "that role to the project",
                       project, level_name((Wafer__Label__Level)allowed), role);
}

static char *project_refusal(const struct request *request, const char *project)
{
    static const char advice[] =
        HINT "use 'wafer run --project', 'sbatch --account' or WAFER_PROJECT with one of: ";
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    const char *first = rights_project(request->rights, NULL);

    if (project)
        buffer_format(&text, "you may not submit to project %s", project);
    else
        buffer_append_text(&text, "you may not submit without a project");
    if (!first && !project)
        buffer_append_text(&text, HINT "you are a member of none; ask an administrator");
    for (const char *own = first; own; own = rights_project(request->rights, own))
        buffer_format(&text, "%s%s", own == first ? advice : ", ", own);
    return buffer_text(&text);
}

static void deny(struct request *request, const struct proposal *proposal, const char *field,
                 char *text)
{
    refuse(request, id_of(proposal), "E_DENIED", EXIT_DENIED, field, text);
}

static char *membership_text(const struct request *request, const struct proposal *proposal)
{
    const char *project = proposal->project;

    if (!proposal->enters_project)
        return text_format("you may no longer submit %s%s, so you cannot request more time, "
                           "systems or priority" HINT "ask an administrator",
                           project ? "to project " : "jobs", project ?: "");
    if (!proposal->job)
        return project_refusal(request, project);
    return text_format("you may not submit %s%s" HINT "'wafer whoami' shows your projects",
                       project ? "to project " : "without a project", project ?: "");
}

static void refuse_clearance(struct request *request, const struct proposal *proposal)
{
    const char *level = level_name(proposal->label.level);
    owned(free) char *why = clearance_text(request, proposal->project, proposal->label.level);

    if (proposal->job || !proposal->enters_project)
        deny(request, proposal, "project",
             text_format("the job's data is %s, which is %s", level, why));
    else if (proposal->lineage.data)
        deny(request, proposal, "data.inputs",
             text_format("the job's datasets or checkpoint make it %s, which is %s", level, why));
    else
        deny(request, proposal, "data.class", text_format("%s is %s", level, why));
}

static char *dataset_text(const struct core *core, const struct proposal *proposal, bool is_listed)
{
    const char *project = proposal->project;
    owned(free) char *limit =
        lineage_project_refusal(core, proposal->lineage, is_listed ? NULL : project);

    if (is_listed)
        return text_format("%s, and you are not a member of %s" HINT
                           "ask an administrator for a binding that names the project",
                           limit, project);
    return text_format("%s, and the job is in %s%s" HINT
                       "choose a listed project that you are a member of, or ask a steward to add "
                       "yours; 'wafer whoami' shows your projects",
                       limit, project ? "project " : "no project", project ?: "");
}

static void refuse_parent(struct request *request, const struct proposal *proposal, enum rule rule)
{
    struct parent parent = { .border = NULL };

    parent_find(request->core, proposal->job, proposal->lineage, &parent);
    if (rule == RULE_PARENT_READ)
        deny(request, proposal, "resume",
             text_format("you lack permission to read the checkpoint of job %" PRIu64, parent.job));
    else
        refuse(request, id_of(proposal), "E_CLASS", EX_DATAERR, "project",
               text_format("the checkpoint of job %" PRIu64
                           " %s from classified data and must stay in project %s",
                           parent.job, parent.is_assumed ? "may derive" : "derives",
                           parent.border));
}

/* ---- quotas ---- */

/* The key of the job file that asks for too much or too little; or NULL. */
static const char *field_of(const struct limit *limit)
{
    static const char *const fields[RESOURCE_KINDS] = {
        [RESOURCE_SYSTEMS] = "systems.count",
        [RESOURCE_TIME] = "limit",
        [RESOURCE_GRACE] = "checkpoint.grace",
        [RESOURCE_PRIORITY] = "priority",
        [RESOURCE_TASKS] = "array",
    };

    if (limit->measure == MEASURE_EACH_HOURS || limit->measure == MEASURE_HELD_HOURS)
        return "limit";
    return limit->resource == RESOURCE_JOBS && limit->measure >= MEASURE_ACTIVE
               ? "array"
               : fields[limit->resource];
}

static char *limit_text(const struct violation *violation, const char *whose, const char *currency)
{
    const struct limit *limit = violation->limit;
    const struct limit_text asked = limit_amount_text(limit, violation->value);
    const struct limit_text bound = limit_amount_text(limit, violation->bound);
    const struct limit_text unit = limit_unit_text(limit, currency);
    const struct limit_text quantity = limit_quantity_text(limit, currency);
    bool is_short = violation->value < violation->bound;
    const char *end = is_short ? "minimum" : "maximum";

    if (limit->resource == RESOURCE_TIME || limit->resource == RESOURCE_GRACE)
        return text_format("%s is too %s: the %s %s for %s is %s", asked.text,
                           is_short ? "short" : "long", end, quantity.text, whose, bound.text);
    if (limit->resource == RESOURCE_PRIORITY) /* a higher priority has a lower number */
        return text_format("%s is too %s priority for %s is %s", asked.text,
                           is_short ? "high: the maximum" : "low: the minimum", whose, bound.text);
    if (field_of(limit) && strcmp(field_of(limit), "array") == 0)
        return text_format("%s array tasks requested, but the %s for %s is %s", asked.text, end,
                           whose, bound.text);
    if (limit_is(limit, MEASURE_HELD, RESOURCE_JOBS))
        return text_format("%s may not run jobs", whose);
    if (violation->value == NO_LIMIT && limit->measure < MEASURE_ACTIVE)
        return text_format("a job without a time limit exceeds the %s %s allowed for %s",
                           bound.text, unit.text, whose);
    if (limit_is_on_one_job(limit))
        return text_format("%s requested, but the %s %s per job for %s is %s", asked.text, end,
                           quantity.text, whose, bound.text);
    return text_format("%s %s requested, but %s may %s at most %s at once", asked.text, unit.text,
                       whose, limit_delays(limit) ? "use" : "request", bound.text);
}

static char *full_text(const struct proposal *proposal, const struct violation *violation,
                       const char *whose, const char *currency)
{
    const struct limit *limit = violation->limit;
    bool counts_running = limit->measure == MEASURE_ACTIVE;
    const struct limit_text bound = limit_amount_text(limit, violation->bound);
    const char *states = counts_running ? "pending and running" : "pending";
    owned(free) char *source = quota_source(&violation->scope);
    owned(free) char *what =
        limit->resource == RESOURCE_JOBS
            ? text_format("%s jobs", states)
            : text_format("%s in %s jobs", limit_unit_text(limit, currency).text, states);

    if (!violation->bound)
        return text_format("%s may not submit jobs, because the maximum of %s is 0%s", whose, what,
                           source);
    if (proposal->counts_replicas)
        return text_format("with these replicas, %s would have %s %s; the maximum is %s%s" HINT
                           "request fewer replicas%s",
                           whose, limit_amount_text(limit, violation->value).text, what, bound.text,
                           source, counts_running ? "" : ", and add more when they have started");
    return text_format("%s has %s %s; the maximum is %s%s" HINT "try again when some have %s",
                       whose, limit_amount_text(limit, violation->present).text, what, bound.text,
                       source, counts_running ? "ended" : "started");
}

/* A quota also binds administrators, so extending one job needs a higher quota. */
static char *extension_hint(const struct request *request, const struct violation *violation)
{
    const struct quota_scope *quota = &violation->scope;
    bool is_extension = violation->limit->resource == RESOURCE_TIME &&
                        violation->value > violation->bound &&
                        request->message->body_case == WAFER__REQUEST__BODY_UPDATE;

    if (!is_extension || quota->rule->only.text) /* only the file can change a selective rule */
        return NULL;
    const Wafer__UserState *user = core_user(request->core, quota->uid);
    owned(free) char *target = quota->kind == QUOTA_PROJECT ? text_format("project:%s", quota->name)
                               : quota->kind == QUOTA_QUEUE ? text_format("queue:%s", quota->name)
                               : user                       ? text_format("user:%s", user->name)
                                      : text_format("user:%u", (unsigned)quota->uid);
    return text_format(HINT "an administrator can first raise that maximum with "
                            "'wafer quota set %s --set max_limit=TIME'",
                       target);
}

static void refuse_quota(struct request *request, const struct proposal *proposal,
                         const struct violation *violation)
{
    const struct quota_scope *quota = &violation->scope;
    owned(free) char *whose = quota_subject(quota);
    const char *currency = request->core->pools[0].currency;

    if (violation->is_temporary) {
        refuse(request, id_of(proposal), "E_QUOTA", EX_TEMPFAIL, NULL,
               full_text(proposal, violation, whose, currency));
        return;
    }
    bool is_selective = quota->rule->only.text;
    bool is_by_hand =
        !is_selective && quota_set_by_hand(request->core, quota->kind, quota->uid, quota->name);
    owned(free) char *rule =
        is_selective ? text_format("quotas[%u] of ", quota->rule->index) : NULL;
    owned(free) char *text = limit_text(violation, whose, currency);
    owned(free) char *hint = extension_hint(request, violation);
    refuse(request, id_of(proposal), "E_QUOTA", EX_DATAERR, field_of(violation->limit),
           text_format("%s (%sscheduling.yaml, serial %" PRIu64 "%s)%s", text, rule ?: "",
                       request->core->quota_serial, is_by_hand ? ", overridden manually" : "",
                       hint ?: ""));
}

void refuse_violation(struct request *request, const struct proposal *proposal,
                      const struct violation *violation)
{
    switch (violation->rule) {
    case RULE_OWNER_SUSPENDED:
        deny(request, proposal, NULL, text_copy("the job's owner is suspended"));
        break;
    case RULE_DATASET_SUSPENDED:
        deny(request, proposal, NULL,
             text_format("dataset %s is suspended",
                         lineage_suspended(request->core, proposal->lineage)));
        break;
    case RULE_ACCOUNT:
        deny(request, proposal, NULL, text_copy("the owner's uid now belongs to another account"));
        break;
    case RULE_MEMBERSHIP:
        deny(request, proposal, "project", membership_text(request, proposal));
        break;
    case RULE_CLEARANCE: refuse_clearance(request, proposal); break;
    case RULE_DATASET_PROJECT:
    case RULE_DATASET_MEMBER:
        deny(request, proposal, "project",
             dataset_text(request->core, proposal, violation->rule == RULE_DATASET_MEMBER));
        break;
    case RULE_LOGIN_GROUPS:
        deny(request, proposal, NULL,
             text_copy("your access to this data comes from a group that only your login has" HINT
                       "classified and registered data need a membership in the user database of "
                       "the controller's host; ask an administrator"));
        break;
    case RULE_OWN_BORDER:
        refuse(request, id_of(proposal), "E_CLASS", EX_DATAERR, "project",
               text_format("the job has run on classified data, so it must stay in project %s",
                           job_own_border(request->core, proposal->job)));
        break;
    case RULE_PARENT_BORDER:
    case RULE_PARENT_READ: refuse_parent(request, proposal, violation->rule); break;
    case RULE_QUOTA: refuse_quota(request, proposal, violation); break;
    }
}
