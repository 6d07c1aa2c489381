#include "simulate/trace_site.h"

#include <string.h>
#include <sysexits.h>

#include "base/keyword.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "model/job/job.h"
#include "plan/machine.h"
#include "simulate/trace_resources.h"

#define NO_SPEED "a trace has no model of its jobs' speed"

/* The engine ignores the model of a recorded job. The batch must not be less than its systems. */
static const char TEMPLATE[] =
    "{apiVersion: wafer/v1, kind: Job, name: recorded, systems: 1,"
    " checkpoint: {every: {steps: 1000000000000}},"
    " workload: {model: {layers: 1, hidden: 64, heads: 1, vocab: 64, seq: 8}, batch: 4096,"
    " steps: 1}}";

/* ---- flags ---- */

static bool has_key(const char *assignment, const char *keys)
{
    owned(free) char *key = text_copy_length(assignment, strcspn(assignment, ".="));

    return keyword_in(key, keys);
}

static bool changes_recorded_jobs(const char *assignment)
{
    return has_key(assignment, "checkpoint retry");
}

static int check_key(const char *flag, const char *assignment, struct buffer *errors)
{
    const char *of_platform = platform_assignment(assignment);

    if (of_platform ? has_key(of_platform, "phases faults price_per_hour")
                    : changes_recorded_jobs(assignment))
        return 0;
    return simulate_fail(errors, EX_USAGE,
                         "%s: %.*s has no effect on recorded jobs; they take only the keys of "
                         "checkpoint, retry, platform.phases, platform.faults and "
                         "platform.price_per_hour",
                         flag, (int)strcspn(assignment, "="), assignment);
}

int trace_site_check_flags(const Wafer__SimulationRequest *request, struct buffer *errors)
{
    int exit = 0;

    for (size_t i = 0; i < request->n_fallbacks; i++)
        if (strcmp(request->fallbacks[i], "none") != 0)
            return simulate_fail(errors, EX_USAGE,
                                 "--fallback: recorded jobs cannot move to another pool, because "
                                 "%s",
                                 NO_SPEED);
    if (request->report)
        return simulate_fail(errors, EX_USAGE,
                             "--report cannot draw a trace; use 'wafer replay --report FILE'");
    if (request->n_jobs) /* every key applies to them */
        return 0;
    for (size_t i = 0; !exit && i < request->trace->n_sets; i++)
        exit = check_key("--set", request->trace->sets[i], errors);
    for (size_t i = 0; !exit && i < request->n_platform_sets; i++)
        exit = check_key("--set", request->platform_sets[i], errors);
    for (size_t i = 0; !exit && i < request->n_variations; i++)
        exit = check_key("--vary", request->variations[i], errors);
    return exit;
}

/* ---- an alternative ---- */

static bool has_faults(const struct study *study, const struct alternative *alternative)
{
    for (size_t i = 0; i < alternative->pool_count; i++)
        if (alternative->details[i].is_recorded && alternative->details[i].chance.sum_per_us > 0)
            return true;
    return study->request->n_injections > 0;
}

static void add_sets(struct strings *sets, char *const *assignments, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (changes_recorded_jobs(assignments[i]))
            strings_add(sets, text_copy(assignments[i]));
}

static int read_template(const struct study *study, struct alternative *alternative,
                         struct buffer *errors)
{
    owned(strings_done) struct strings sets = { .count = 0 };
    struct bind_errors found = { .count = 0 };

    if (has_faults(study, alternative))
        strings_add(&sets, text_copy("checkpoint.every=1h"));
    add_sets(&sets, study->request->trace->sets, study->request->trace->n_sets);
    add_sets(&sets, alternative->sets.items, alternative->sets.count);
    int r = job_spec_read(TEMPLATE, strlen(TEMPLATE), (const char *const *)sets.items,
                          &alternative->recorded, &found);
    for (size_t i = 0; i < found.count; i++) {
        owned(free) char *line = bind_error_format(&found.items[i], "recorded jobs");
        buffer_format(errors, "%s\n", line);
    }
    bind_errors_done(&found);
    return r < 0 ? EX_DATAERR : 0;
}

int trace_site_complete(const struct study *study, struct alternative *alternative,
                        struct buffer *errors)
{
    const struct alternative *first = &study->alternatives[0];

    for (size_t i = 0; i < alternative->pool_count; i++) {
        const struct agent_pool *pool = &alternative->pools[i];
        if (!alternative->details[i].is_recorded)
            continue;
        const char *other = first->pools[alternative_find_pool(first, pool->name)].platform->name;
        if (strcmp(pool->platform->name, other) != 0)
            return simulate_fail(errors, EX_USAGE,
                                 "--pool: %s and %s cannot be compared, because %s", other,
                                 pool->platform->name, NO_SPEED);
    }
    return trace_resources_check(alternative, errors) ?: read_template(study, alternative, errors);
}

/* ---- warnings ---- */

static bool has_project_rules(const Wafer__Scheduling *file)
{
    for (size_t i = 0; file && i < file->n_quotas; i++) {
        const Wafer__QuotaRule *rule = file->quotas[i];
        if (rule->project || (rule->only && rule->only->n_projects) ||
            (rule->has_every && rule->every == WAFER__QUOTA_PARTY__KIND__project))
            return true;
    }
    for (size_t i = 0; file && i < file->n_shares; i++)
        if (file->shares[i]->project)
            return true;
    return false;
}

static void warn_of_parties(struct study *study, const struct settings *settings,
                            bool has_user_quotas)
{
    const struct trace *trace = &study->trace->trace;
    size_t without_user = 0, with_project = 0;

    for (size_t i = 0; i < trace->count; i++) {
        without_user += !trace->jobs[i].user;
        with_project += trace->jobs[i].project != 0;
    }
    if (without_user && (has_user_quotas || settings->schedule.order == SCHEDULE_ORDER_POLICY))
        study_warn(study, text_format("the trace names no user for %zu of %zu jobs, so they all "
                                      "belong to one user; sacct calls that column User",
                                      without_user, trace->count));
    if (!with_project && has_project_rules(settings->scheduling))
        study_warn(study, text_copy("the rules for projects have no effect, because the trace "
                                    "names no project; sacct calls that column Account"));
}

static bool lacks_pool(const struct alternative *alternative, const char *name)
{
    return name && alternative_find_pool(alternative, name) == alternative->pool_count;
}

/* The first pool of a quota that applies to none of the simulated pools, or NULL. */
static const char *find_absent_pool(const struct alternative *alternative)
{
    const Wafer__Scheduling *file = alternative->settings->scheduling;

    for (size_t i = 0; file && i < file->n_quotas; i++) {
        const Wafer__QuotaRule *rule = file->quotas[i];
        size_t absent_count = 0;
        while (absent_count < rule->n_pools && lacks_pool(alternative, rule->pools[absent_count]))
            absent_count++;
        if (rule->n_pools && absent_count == rule->n_pools)
            return rule->pools[0];
        if (lacks_pool(alternative, rule->queue))
            return rule->queue;
    }
    return NULL;
}

static bool lacks_project(const struct study *study, const char *name)
{
    const struct strings *names = &study->trace->projects.names;

    for (size_t i = 0; name && i < names->count; i++)
        if (strcmp(names->items[i], name) == 0)
            return false;
    return name && names->count <= TRACE_GROUPS_MAX;
}

/* The first project of a rule that has no recorded job, or NULL. */
static const char *find_absent_project(const struct study *study, const Wafer__Scheduling *file)
{
    for (size_t i = 0; file && i < file->n_quotas; i++) {
        const Wafer__QuotaRule *rule = file->quotas[i];
        if (lacks_project(study, rule->project))
            return rule->project;
        for (size_t n = 0; rule->only && n < rule->only->n_projects; n++)
            if (lacks_project(study, rule->only->projects[n]))
                return rule->only->projects[n];
    }
    for (size_t i = 0; file && i < file->n_shares; i++)
        if (lacks_project(study, file->shares[i]->project))
            return file->shares[i]->project;
    return NULL;
}

/* A rule that matches nothing would look like one that changes no wait. */
static void warn_of_unmatched_rules(struct study *study, const struct alternative *alternative)
{
    const struct strings *projects = &study->trace->projects.names;
    const char *policies = alternative->policies ?: "default";
    const char *pool = find_absent_pool(alternative);
    const char *project = find_absent_project(study, alternative->settings->scheduling);
    bool has_projects = projects->count > 1 || *projects->items[0];

    if (pool)
        study_warn(study,
                   text_format("with policies %s, a quota for pool %s has no effect, because "
                               "that pool is not simulated; name it, as in --pool %s=COUNT",
                               policies, pool, pool));
    if (project && has_projects)
        study_warn(study, text_format("with policies %s, a rule names project %s, which has no "
                                      "recorded job",
                                      policies, project));
}

static void warn_of_qos(struct study *study, const struct alternative *alternative)
{
    const struct trace *trace = &study->trace->trace;

    for (size_t i = 0; i < trace->count; i++) {
        const char *name = trace->jobs[i].qos ? trace->labels[trace->jobs[i].qos - 1] : "normal";
        if (strcasecmp(name, "normal") == 0 ||
            trace_input_qos(study->trace, alternative->settings->scheduling, i) ||
            trace_input_priority(study->trace, alternative->settings->scheduling, i))
            continue;
        owned(free) char *shown = utf8_escape(name, utf8_cut(name, LIMIT_NAME_BYTES));
        study_warn(study, text_format("with policies %s, QOS %s has the default priority; set it "
                                      "with qos in scheduling.yaml, or with --priorities",
                                      alternative->policies ?: "default", shown));
        return;
    }
}

static void warn_of_units(struct study *study, const struct alternative *alternative)
{
    const struct trace *trace = &study->trace->trace;

    if (trace->ignores_gpus)
        study_warn(study, text_copy("each job gets whole nodes, although AllocTRES gives its GPUs; "
                                    "if jobs share nodes, add --per-gpu and give --pool in GPUs"));
    for (size_t i = 0; trace->unit == TRACE_UNIT_GPU && i < alternative->pool_count; i++) {
        const struct agent_pool *pool = &alternative->pools[i];
        if (alternative->details[i].is_recorded &&
            pool->platform->target != WAFER__PLATFORM__TARGET__gpu)
            study_warn(study, text_format("the trace counts GPUs, but pool %s has the prices and "
                                          "times of %s; name a platform, as in h100x8:16",
                                          pool->name, pool->platform->name));
    }
}

void trace_site_warn(struct study *study, const struct alternative *alternative,
                     bool has_user_quotas)
{
    const struct trace *trace = &study->trace->trace;
    const struct trace_omission *bad = &trace->omissions[TRACE_MALFORMED];

    if (bad->count) {
        owned(free) char *why = trace_cause_text(trace, TRACE_MALFORMED);
        study_warn(study,
                   text_format("line %llu of the trace %s; such lines are skipped, and "
                               "there are %llu",
                               (unsigned long long)bad->line, why, (unsigned long long)bad->count));
    }
    warn_of_units(study, alternative);
    warn_of_parties(study, alternative->settings, has_user_quotas);
    warn_of_unmatched_rules(study, alternative);
    warn_of_qos(study, alternative);
    trace_resources_warn(study, alternative);
}
