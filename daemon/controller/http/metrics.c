#include "http/metrics.h"

#include <string.h>

#include "base/memory.h"
#include "model/job/job.h"
#include "standby/standby.h"

#define MILLION     1e6
#define LABELS(...) ((const char *const[]){ __VA_ARGS__, NULL })

struct page {
    struct buffer text;
    bool is_openmetrics;
    const char *name, *suffix; /* of the current family, and of its samples */
};

/* ---- the format ---- */

/* The name of a counter is given without "_total". */
static void family(struct page *page, const char *type, const char *name, const char *help)
{
    const char *unit = strrchr(name, '_');

    page->name = name;
    page->suffix = strcmp(type, "counter") == 0 ? "_total" : "";
    const char *suffix = page->is_openmetrics ? "" : page->suffix;
    buffer_format(&page->text, "# HELP waferd_%s%s %s\n# TYPE waferd_%s%s %s\n", name, suffix, help,
                  name, suffix, type);
    if (page->is_openmetrics && unit &&
        (strcmp(unit, "_seconds") == 0 || strcmp(unit, "_bytes") == 0))
        buffer_format(&page->text, "# UNIT waferd_%s %s\n", name, unit + 1);
}

/* `labels` has names and values in turn, or is NULL. */
static void sample(struct page *page, const char *const *labels, double value)
{
    buffer_format(&page->text, "waferd_%s%s", page->name, page->suffix);
    for (size_t i = 0; labels && labels[i]; i += 2) {
        buffer_format(&page->text, "%c%s=\"", i ? ',' : '{', labels[i]);
        for (const char *c = labels[i + 1]; *c; c++) {
            if (strchr("\\\"\n", *c))
                buffer_append_text(&page->text, "\\");
            buffer_append(&page->text, *c == '\n' ? "n" : c, 1);
        }
        buffer_append_text(&page->text, "\"");
    }
    buffer_format(&page->text, "%s %.15g\n", labels ? "}" : "", value);
}

static void single(struct page *page, const char *type, const char *name, const char *help,
                   double value)
{
    family(page, type, name, help);
    sample(page, NULL, value);
}

static void histogram(struct page *page, const char *name, const char *help,
                      const struct histogram *values, int64_t first_us)
{
    double count = 0;

    family(page, "histogram", name, help);
    page->suffix = "_bucket";
    for (unsigned i = 0; i <= HISTOGRAM_BOUNDS; i++) {
        owned(free) char *bound =
            text_format("%g", (double)histogram_bound_us(first_us, i) / MILLION);
        count += (double)values->counts[i];
        sample(page, LABELS("le", i < HISTOGRAM_BOUNDS ? bound : "+Inf"), count);
    }
    page->suffix = "_sum";
    sample(page, NULL, values->sum_us / MILLION);
    page->suffix = "_count";
    sample(page, NULL, count);
}

/* Zeros are included, so that rate() sees the first increase. */
static void by_enum(struct page *page, const char *label, const ProtobufCEnumDescriptor *type,
                    const struct tally *tally)
{
    for (unsigned i = 0; i < type->n_values; i++)
        sample(page, LABELS(label, type->values[i].name), (double)tally->counts[i]);
}

static void by_state(struct page *page, const char *label, bool ended, const struct tally *tally)
{
    for (Wafer__Job__State state = 0; state < JOB_STATES; state++)
        if (job_state_is_terminal(state) == ended)
            sample(page, LABELS(label, job_state_name(state)), (double)tally->counts[state]);
}

/* ---- the metrics ---- */

static void add_controller(struct page *page, const struct daemon *daemon)
{
    const struct daemon_counters *counters = &daemon->counters;

    family(page, "gauge", "build_info", "The version of the controller.");
    sample(page, LABELS("version", PACKAGE_VERSION), 1);
    single(page, "gauge", "up_time_seconds", "Time since the controller started.",
           (double)(daemon_mono_us() - counters->started_mono_us) / MILLION);
    histogram(page, "sched_cycle_seconds", "Time to handle an input with a scheduling pass.",
              &counters->cycle, HISTOGRAM_SHORT);
    histogram(page, "state_save_seconds", "Time spent waiting for a journal commit.",
              &counters->save, HISTOGRAM_SHORT);
    single(page, "counter", "state_save_failures", "Times that the journal became full or locked.",
           (double)counters->save_failures);
    single(page, "gauge", "state_writable", "Whether the journal can be written.",
           !daemon->journal_full && !daemon->journal_locked);
    family(page, "counter", "audit_records", "Entries added to the audit log.");
    sample(page, LABELS("outcome", "ok"), (double)(counters->events - counters->refusals));
    sample(page, LABELS("outcome", "refused"), (double)counters->refusals);
    single(page, "gauge", "config_reload_success", "Whether the last reload succeeded.",
           !counters->reload_failed);
    single(page, "gauge", "config_reload_timestamp_seconds",
           "When the configuration was last loaded successfully.",
           (double)counters->loaded_real_us / MILLION);
}

static void add_systems(struct page *page, const struct daemon *daemon)
{
    static const char *const uses[SYSTEM_USES] = { "free", "busy", "spare", "drained", "down" };

    family(page, "gauge", "systems", "Systems by pool and state.");
    for (size_t pool = 0; pool < daemon->settings->pool_count; pool++) {
        uint32_t counts[SYSTEM_USES] = { 0 };
        core_count_systems(daemon->core, pool, counts);
        for (size_t i = 0; i < SYSTEM_USES; i++)
            sample(page, LABELS("pool", daemon->settings->pools[pool].name, "state", uses[i]),
                   counts[i]);
    }
}

static void add_needs(struct page *page, const struct waiting_counts *waiting)
{
    const ProtobufCEnumDescriptor *type = &wafer__job__need__descriptor;

    family(page, "gauge", "jobs_need_person", "Jobs that wait for a repair or a decision.");
    for (unsigned i = 0; i < type->n_values; i++) {
        sample(page, LABELS("needs", type->values[i].name, "state", "PENDING"),
               (double)waiting->pending_needs.counts[i]);
        sample(page, LABELS("needs", type->values[i].name, "state", "HELD"),
               (double)waiting->held_needs.counts[i]);
    }
}

static void add_jobs(struct page *page, const struct core *core,
                     const struct waiting_counts *waiting)
{
    const struct core_counters *counters = core_counters(core);
    const struct core_gauges gauges = core_gauges(core);

    family(page, "gauge", "jobs", "Active jobs by state.");
    by_state(page, "state", false, &counters->jobs);
    family(page, "gauge", "jobs_pending", "Pending and held jobs by reason.");
    by_enum(page, "reason", &wafer__job__reason__descriptor, &waiting->reasons);
    add_needs(page, waiting);
    family(page, "counter", "jobs_ended", "Jobs that ended, by final state.");
    by_state(page, "outcome", true, &counters->ended);
    histogram(page, "job_wait_seconds", "Time that a job waited for each allocation.",
              &counters->wait, HISTOGRAM_LONG);
    family(page, "counter", "job_restarts", "Attempts after which the job was queued again.");
    by_enum(page, "cause", &wafer__cause__descriptor, &counters->restarts);
    single(page, "counter", "preemptions", "Attempts stopped for a job of higher priority.",
           (double)counters->preemptions);
    single(page, "counter", "backfill_starts", "Allocations made while another job was ahead.",
           (double)counters->backfill_starts);
    single(page, "gauge", "approvals_open", "Approval requests that await a decision.",
           (double)gauges.approvals_open);
    histogram(page, "checkpoint_duration_seconds", "Time from the start of a save to its commit.",
              &counters->checkpoint, HISTOGRAM_LONG);
    family(page, "counter", "checkpoint_failures", "Checkpoints that turned out to be unusable.");
    sample(page, LABELS("cause", "incomplete"), (double)counters->checkpoints_incomplete);
    sample(page, LABELS("cause", "corrupt"), (double)counters->checkpoints_corrupt);
    single(page, "gauge", "checkpoint_bytes", "Size of all stored checkpoints.",
           (double)gauges.checkpoint_bytes);
}

static void add_controllers(struct page *page, const struct daemon *daemon)
{
    static const char *const families[][2] = {
        { "controller_leader", "Whether a running controller is the leader." },
        { "controller_lag_records", "Journal records that a controller has not applied." },
        { "controller_ready", "Whether a controller can lead." },
        { "controller_differs", "Whether its keys, settings, version or clock differ." },
    };
    struct standby_status status;

    if (!daemon->standby)
        return;
    standby_status(daemon->standby, &status);
    for (size_t kind = 0; kind < ELEMENTS(families); kind++) {
        family(page, "gauge", families[kind][0], families[kind][1]);
        for (size_t i = 0; i < status.count; i++) {
            const struct standby_member *member = &status.members[i];
            const double values[] = { member->is_leader, (double)member->lag,
                                      standby_member_is_ready(member),
                                      member->differences.text[0] != 0 };
            sample(page, LABELS("controller", member->name), values[kind]);
        }
    }
}

static void add_services(struct page *page, const struct daemon *daemon)
{
    const struct settings *settings = daemon->settings;

    family(page, "gauge", "backend_failing", "Whether a pool cannot use its Slurm cluster.");
    for (size_t pool = 0; pool < settings->pool_count; pool++)
        sample(page, LABELS("pool", settings->pools[pool].name),
               core_backend_is_down(daemon->core, pool));
    single(page, "gauge", "mlflow_failing", "Whether MLflow was unavailable at the last delivery.",
           daemon->counters.mlflow_is_down);
    add_controllers(page, daemon);
}

static void add_quota(void *userdata, const char *project, int64_t used_us)
{
    sample(userdata, LABELS("project", project), (double)used_us / MILLION);
}

static void add_projects(struct page *page, const struct daemon *daemon)
{
    const struct map *costs = &core_counters(daemon->core)->costs;
    const char *currency = daemon->settings->pools[0].currency;
    size_t cursor = 0;

    family(page, "gauge", "quota_used_system_seconds", "Usage in the window of a project's quota.");
    core_project_quotas(daemon->core, add_quota, page);
    family(page, "counter", "cost", "Cost of the attempts that ended.");
    for (const struct project_cost *cost; (cost = map_next(costs, &cursor));)
        sample(page, LABELS("project", cost->project, "currency", currency), cost->micro / MILLION);
}

static void add_durations(struct page *page, const char *service, const struct histogram *values)
{
    double count = 0;

    page->suffix = "_bucket";
    for (unsigned i = 0; i <= HISTOGRAM_BOUNDS; i++) {
        owned(free) char *bound =
            text_format("%g", (double)histogram_bound_us(HISTOGRAM_SHORT, i) / MILLION);
        count += (double)values->counts[i];
        sample(page, LABELS("service", service, "le", i < HISTOGRAM_BOUNDS ? bound : "+Inf"),
               count);
    }
    page->suffix = "_sum";
    sample(page, LABELS("service", service), values->sum_us / MILLION);
    page->suffix = "_count";
    sample(page, LABELS("service", service), count);
}

static void add_inference(struct page *page, const struct core *core)
{
    static const char *const results[RESULTS] = { "ok", "rejected", "overloaded", "error" };
    struct service_counters each;

    family(page, "gauge", "service_replicas", "Replicas of an inference service.");
    for (size_t i = 0; core_service_counters(core, i, &each); i++) {
        sample(page, LABELS("service", each.name, "state", "wanted"), each.wanted);
        sample(page, LABELS("service", each.name, "state", "ready"), each.ready);
    }
    family(page, "counter", "service_requests", "Requests that the gateway answered.");
    for (size_t i = 0; core_service_counters(core, i, &each); i++)
        for (size_t j = 0; j < RESULTS; j++)
            sample(page, LABELS("service", each.name, "result", results[j]),
                   (double)each.requests[j]);
    family(page, "histogram", "service_queue_seconds", "Wait of successful requests for a slot.");
    for (size_t i = 0; core_service_counters(core, i, &each); i++)
        add_durations(page, each.name, &each.queue);
    family(page, "histogram", "service_request_seconds", "Duration of successful requests.");
    for (size_t i = 0; core_service_counters(core, i, &each); i++)
        add_durations(page, each.name, &each.latency);
}

void metrics_respond(const struct daemon *daemon, struct monitor *monitor,
                     struct exchange *exchange)
{
    const char *accept = exchange_header(exchange, "Accept");
    struct page page = { .is_openmetrics = accept && strstr(accept, "openmetrics-text") };

    add_controller(&page, daemon);
    add_systems(&page, daemon);
    add_jobs(&page, daemon->core, monitor_waiting(monitor));
    add_services(&page, daemon);
    add_projects(&page, daemon);
    add_inference(&page, daemon->core);
    if (page.is_openmetrics)
        buffer_append_text(&page.text, "# EOF\n");
    exchange_respond(exchange, 200,
                     page.is_openmetrics
                         ? "application/openmetrics-text; version=1.0.0; charset=utf-8"
                         : "text/plain; version=0.0.4; charset=utf-8",
                     buffer_text(&page.text));
    buffer_done(&page.text);
}
