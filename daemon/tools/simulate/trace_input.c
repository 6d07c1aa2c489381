#include "simulate/trace_input.h"

#include <errno.h>
#include <pwd.h>
#include <string.h>
#include <sysexits.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/timestamp.h"
#include "io/zone_file.h"

#define DAY_S 86400

/* The owner of the jobs without a user. Users who have no account here get the following IDs. */
#define UNNAMED_UID UINT32_C(2000000000)

/* From 1980 to 2100. A table may instead count its seconds from any origin. */
#define DATE_MIN_S INT64_C(315532800)
#define DATE_MAX_S INT64_C(4102444800)

#define SELECT_HINT "select a part with --since and --until"

/* ---- --since and --until ---- */

struct bound {
    enum { BOUND_NONE, BOUND_DATE, BOUND_OFFSET } kind;
    int64_t time_s; /* a Unix time, or the time since the first job */
    bool is_local;  /* the date has no offset, and time_s has not been corrected for that */
};

static int parse_bound(const char *flag, const char *text, struct bound *ret, struct diag *diag)
{
    static const char *const endings[] = { "", "Z", "T00:00Z", "-01T00:00Z" };
    int64_t us = 0;

    *ret = (struct bound){ .kind = BOUND_NONE };
    if (!text)
        return 0;
    for (size_t i = 0; !ret->kind && i < ELEMENTS(endings); i++) {
        owned(free) char *whole = text_format("%s%s", text, endings[i]);
        ret->kind = timestamp_parse(whole, &us, NULL) == 0 ? BOUND_DATE : BOUND_NONE;
        ret->is_local = ret->kind && *endings[i];
    }
    /* Slurm's durations, such as 2026-13 or 2026, would be mistyped dates here. */
    bool has_unit = text[strspn(text, "0123456789.:-/")] != '\0';
    if (!ret->kind && has_unit && duration_parse(text, &us, NULL) == 0)
        ret->kind = BOUND_OFFSET;
    if (!ret->kind)
        return diag_fail(diag, -EINVAL,
                         "%s: '%.40s' is invalid; use a date like 2026-03-01, or a time after the "
                         "first job like 30d",
                         flag, text);
    ret->time_s = us / SECOND_US;
    return 0;
}

/* A date without an offset is on the clock of the trace. A table's times are read as UTC too. */
static int apply_zone(const struct trace *trace, struct bound *bound, struct diag *diag)
{
    owned(zone_free) struct zone *zone = NULL;

    if (!bound->is_local || !trace->zone || !trace->origin_s)
        return 0;
    int r = zone_file_read(trace->zone, &zone, diag);
    if (r < 0)
        return diag_prefix(diag, r,
                           "--since and --until need an offset, as in 2026-03-01T00:00+01:00, "
                           "because the trace's TimeZoneString is unusable");
    bound->time_s = zone_utc_s(zone, bound->time_s);
    bound->is_local = false;
    return 0;
}

/* The bound as a submit_s of the trace. */
static int64_t bound_s(const struct bound *bound, const struct trace *trace, int64_t otherwise_s)
{
    if (bound->kind == BOUND_DATE)
        return bound->time_s - trace->origin_s;
    return bound->kind == BOUND_OFFSET ? trace->jobs[0].submit_s + bound->time_s : otherwise_s;
}

static int refuse_selection(const struct trace *trace, struct diag *diag)
{
    int64_t first_s = trace->jobs[0].submit_s, last_s = trace->jobs[trace->count - 1].submit_s;
    char first[TIMESTAMP_TEXT_SIZE];

    timestamp_format((trace->origin_s + first_s) * SECOND_US, first);
    return diag_fail(diag, -EINVAL,
                     "--since and --until select no job; the trace begins at %s and covers %.1f "
                     "days",
                     first, (double)(last_s - first_s) / (double)DAY_S);
}

static int select_jobs(struct trace *trace, const struct bound *since, const struct bound *until,
                       struct diag *diag)
{
    int64_t since_s = bound_s(since, trace, INT64_MIN), until_s = bound_s(until, trace, INT64_MAX);
    size_t first = 0, end = trace->count;

    if (!trace->origin_s && (since->kind == BOUND_DATE || until->kind == BOUND_DATE))
        return diag_fail(diag, -EINVAL,
                         "the trace has no dates; give --since and --until as times after its "
                         "first job, such as 30d");
    while (first < end && trace->jobs[first].submit_s < since_s)
        first++;
    while (first < end && trace->jobs[end - 1].submit_s >= until_s)
        end--;
    if (first == end)
        return refuse_selection(trace, diag);
    if (end - first > TRACE_JOBS_MAX)
        return diag_fail(diag, -E2BIG, "--since and --until select %zu jobs, and the limit is %d",
                         end - first, TRACE_JOBS_MAX);
    int64_t days = (trace->jobs[end - 1].submit_s - trace->jobs[first].submit_s) / DAY_S;
    if (days > TRACE_YEARS_MAX * INT64_C(366))
        return diag_fail(diag, -E2BIG,
                         "the jobs of the trace arrive over %lld years, and the limit is %d; %s",
                         (long long)days / 365, TRACE_YEARS_MAX, SELECT_HINT);
    trace->count = end - first;
    memmove(trace->jobs, trace->jobs + first, trace->count * sizeof(*trace->jobs));
    return 0;
}

/* ---- queues, projects and users ---- */

static void find_groups(const struct trace *trace, bool of_queues, struct trace_groups *ret)
{
    struct map known = MAP_EMPTY; /* a number in the trace -> `of_job` of its first job */

    ret->of_job = memory_new(trace->count * sizeof(*ret->of_job));
    for (size_t i = 0; i < trace->count; i++) {
        uint32_t number = of_queues ? trace->jobs[i].queue : trace->jobs[i].project;
        const uint16_t *group = map_get(&known, number);
        char room[TRACE_NUMBER_SIZE];
        if (!group && ret->names.count <= TRACE_GROUPS_MAX) {
            const char *name = trace_name(of_queues ? trace->queues : trace->labels, number, room);
            strings_add(&ret->names,
                        text_copy(ret->names.count < TRACE_GROUPS_MAX ? name : "(others)"));
            map_put(&known, number, &ret->of_job[i]);
        }
        ret->of_job[i] = group ? *group : (uint16_t)(ret->names.count - 1);
    }
    map_done(&known);
}

static void groups_done(struct trace_groups *groups)
{
    strings_done(&groups->names);
    free(groups->of_job);
}

/* A user keeps the ID of the trace or of this host, so that a rule with `uid` applies. */
static uid_t uid_of(const char *name, size_t index)
{
    uint64_t number;

    if (number_parse_whole(name, UNNAMED_UID - 1, &number) == 0)
        return (uid_t)number;
    const struct passwd *account = getpwnam(name);
    return account ? account->pw_uid : UNNAMED_UID + 1 + (uid_t)index;
}

uid_t trace_input_uid(const struct trace_input *input, size_t i)
{
    uint32_t user = input->trace.jobs[i].user;

    return !user ? UNNAMED_UID : input->trace.users ? input->uids[user - 1] : user;
}

struct recorded_users trace_input_users(const struct trace_input *input)
{
    return (struct recorded_users){ input->trace.users, input->uids, input->trace.user_count };
}

void trace_input_choose_pools(struct trace_input *input, const struct strings *named,
                              const char *otherwise)
{
    for (size_t i = 0; i < input->queues.names.count; i++) {
        const char *pool = otherwise;
        for (size_t n = 0; n < named->count; n++)
            if (strcmp(named->items[n], input->queues.names.items[i]) == 0)
                pool = named->items[n];
        strings_add(&input->pools, text_copy(input->request->queue ?: pool));
    }
}

const Wafer__Qos *trace_input_qos(const struct trace_input *input, const Wafer__Scheduling *policy,
                                  size_t i)
{
    uint32_t label = input->trace.jobs[i].qos;

    for (size_t n = 0; label && policy && n < policy->n_qos; n++)
        if (strcasecmp(policy->qos[n]->name, input->trace.labels[label - 1]) == 0)
            return policy->qos[n];
    return NULL;
}

/* The controller's sacct prints p0 to p3 for a priority that has no name. */
uint32_t trace_input_priority(const struct trace_input *input, const Wafer__Scheduling *policy,
                              size_t i)
{
    const struct trace_job *job = &input->trace.jobs[i];
    uint32_t priority = class_names_priority(&input->priorities, &input->trace, job);

    if (priority || !job->qos || trace_input_qos(input, policy, i))
        return priority;
    const char *name = input->trace.labels[job->qos - 1];
    bool is_level = name[0] == 'p' && name[1] >= '0' && name[1] < '0' + PRIORITY_LEVELS && !name[2];
    return is_level ? priority_of_level((unsigned)(name[1] - '0')) : 0;
}

/* ---- the whole ---- */

int64_t trace_input_start_us(const struct trace_input *input)
{
    int64_t first_s = input->trace.origin_s + input->trace.jobs[0].submit_s;
    bool is_date = input->trace.origin_s && first_s >= DATE_MIN_S && first_s < DATE_MAX_S;

    return is_date ? first_s * SECOND_US : 0;
}

int64_t trace_input_arrival_s(const struct trace_input *input, size_t i)
{
    return input->trace.jobs[i].submit_s - input->trace.jobs[0].submit_s;
}

int64_t trace_input_span_s(const struct trace_input *input)
{
    return trace_input_arrival_s(input, input->trace.count - 1);
}

static int load(struct trace_input *input, struct diag *diag)
{
    const Wafer__SimulationRequest__Trace *request = input->request;
    struct bound since, until;

    if (parse_bound("--since", request->since, &since, diag) < 0 ||
        parse_bound("--until", request->until, &until, diag) < 0 ||
        class_names_parse(request->priorities ?: "", &input->priorities, diag) < 0)
        return EX_USAGE;
    const struct trace_options options = {
        .per_gpu = request->per_gpu,
        .is_strict = request->strict,
        .uses_states = true,
        .jobs_max = since.kind || until.kind ? 0 : TRACE_JOBS_MAX,
    };
    int exit = trace_load(request->file, &options, &input->trace, diag);
    if (exit == EX_USAGE)
        diag_fail(diag, -E2BIG, "%.300s has more than %d jobs; %s", request->file, TRACE_JOBS_MAX,
                  SELECT_HINT);
    if (exit)
        return exit;
    if (class_names_check(&input->priorities, &input->trace, diag) < 0 ||
        apply_zone(&input->trace, &since, diag) < 0 ||
        apply_zone(&input->trace, &until, diag) < 0 ||
        select_jobs(&input->trace, &since, &until, diag) < 0)
        return EX_USAGE;
    return 0;
}

int trace_input_read(const Wafer__SimulationRequest__Trace *request, struct trace_input **ret,
                     struct diag *diag)
{
    struct trace_input *input = NEW(struct trace_input);
    const struct trace *trace = &input->trace;

    input->request = request;
    int exit = load(input, diag);
    if (exit) {
        trace_input_free(input);
        return exit;
    }
    find_groups(trace, true, &input->queues);
    find_groups(trace, false, &input->projects);
    input->uids = memory_new((trace->user_count + 1) * sizeof(*input->uids));
    for (size_t i = 0; i < trace->user_count; i++)
        input->uids[i] = uid_of(trace->users[i], i);
    *ret = input;
    return 0;
}

struct trace_input *trace_input_free(struct trace_input *input)
{
    if (!input)
        return NULL;
    trace_done(&input->trace);
    groups_done(&input->queues);
    groups_done(&input->projects);
    strings_done(&input->pools);
    free(input->uids);
    free(input);
    return NULL;
}
