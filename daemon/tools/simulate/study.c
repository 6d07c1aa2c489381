#include "simulate/study.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "base/number.h"
#include "base/sort.h"
#include "base/timestamp.h"
#include "model/job/job.h"
#include "model/job_name.h"
#include "model/relative_time.h"
#include "plan/price.h"
#include "simulate/trace_site.h"
#include "virtual/site.h"

enum {
    SEEDS_DEFAULT = 20,
    SEEDS_MAX = 10000,
    JOBS_MAX = 10000,
    JOB_RUNS_MAX = 1000000,       /* jobs times seeds times alternatives */
    RECORDED_RUNS_MAX = 10000000, /* the same for the jobs of a trace */
};

void study_warn(struct study *study, char *text)
{
    for (size_t i = 0; i < study->warnings.count; i++)
        if (strcmp(study->warnings.items[i], text) == 0) {
            free(text);
            return;
        }
    strings_add(&study->warnings, text);
}

/* ---- jobs ---- */

uint32_t spec_task_count(const Wafer__JobSpec *spec)
{
    return spec->array ? job_array_indices(spec->array, NULL) : 1;
}

int64_t running_cost_micro(const Wafer__JobState *state, int64_t now_us)
{
    double hours = (double)(now_us - state->granted_us) / (double)HOUR_US;

    return llround(hours * (double)state->n_systems * (double)state->used->price_micro);
}

static int resolve_time(struct study *study, const char *file, const char *key,
                        Wafer__ZonedTime *time, struct buffer *errors)
{
    char start[TIMESTAMP_TEXT_SIZE];

    if (!time || time_is_relative(time)) {
        time_resolve(time, study->start_us);
        return 0;
    }
    if (time->zone)
        return simulate_fail(errors, EX_DATAERR,
                             "%s: %s: a simulation has no time zones; use a form like now+3days",
                             file, key);
    timestamp_format(study->start_us, start);
    study_warn(study, text_format("%s: %s is a date, and the simulation starts at %s; use a form "
                                  "like now+3days",
                                  file, key, start));
    return 0;
}

/* Adapt an alternative's copy of a job to the simulation. */
static int adapt_job(struct study *study, const Wafer__SimulationRequest__Job *job,
                     Wafer__JobSpec *spec, struct buffer *errors)
{

    if (!spec->workload || spec->program)
        return simulate_fail(errors, EX_DATAERR,
                             "%s: only a job with a workload and no program can be simulated; for "
                             "the recorded run times of programs, use 'wafer replay' or --trace",
                             job->file);
    while (spec->n_notify)
        wafer__notify_spec__free_unpacked(spec->notify[--spec->n_notify], NULL);
    if (strcmp(spec->array ?: "", job->spec->array ?: "") != 0)
        return simulate_fail(errors, EX_USAGE, "--vary: all alternatives must have the same array");
    return resolve_time(study, job->file, "begin", spec->begin, errors)
               ?: resolve_time(study, job->file, "deadline", spec->deadline, errors);
}

/* ---- seeds, scripted faults and varied keys ---- */

static int read_number(const char *flag, const char *text, uint64_t least, uint64_t most,
                       uint64_t *ret, struct buffer *errors)
{
    if (text && (number_parse_whole(text, most, ret) < 0 || *ret < least))
        return simulate_fail(errors, EX_USAGE,
                             "%s: '%.40s' is not an integer from %" PRIu64 " to %" PRIu64, flag,
                             text, least, most);
    return 0;
}

static int by_time(const void *a, const void *b)
{
    const struct injection *one = a, *other = b;

    return (one->at_us > other->at_us) - (one->at_us < other->at_us);
}

static int read_injections(struct study *study, struct buffer *errors)
{
    size_t count = study->request->n_injections;
    struct diag diag;

    study->injections = memory_new((count + 1) * sizeof(*study->injections));
    for (size_t i = 0; i < count; i++)
        if (injection_parse(study->request->injections[i], &study->injections[i], &diag) < 0)
            return simulate_fail(errors, EX_USAGE, "%s", diag.text);
    sort_stable(study->injections, count, sizeof(*study->injections), by_time);
    return 0;
}

static int read_variations(struct study *study, struct buffer *errors)
{
    struct diag diag;

    if (study->request->n_variations > ELEMENTS(study->variations))
        return simulate_fail(errors, EX_USAGE, "--vary: the limit is %zu keys",
                             ELEMENTS(study->variations));
    for (size_t i = 0; i < study->request->n_variations; i++)
        if (variation_parse(study->request->variations[i], &study->variations[i], &diag) < 0)
            return simulate_fail(errors, EX_USAGE, "%s", diag.text);
    return 0;
}

/* ---- pools ---- */

struct pool_table {
    Wafer__Site *site; /* NULL without --site */
    size_t count;
    struct {
        struct options_pool base;    /* the default, or the pool of the site file */
        struct pool_choices choices; /* of --pool; there are none if the default applies */
    } rows[OPTIONS_POOLS_MAX];
};

/* [NAME=]LIST. NAME defaults to the first pool. */
static int read_pool_flag(struct pool_table *table, const char *text, struct buffer *errors)
{
    const Wafer__Site *site = table->site;
    const char *equals = strchr(text, '=');
    owned(free) char *name =
        equals ? text_copy_length(text, (size_t)(equals - text))
               : text_copy(site ? site->pools[0]->name : table->rows[0].base.name);
    struct diag diag;
    size_t i = 0;

    if (!job_name_is_valid(name))
        return simulate_fail(errors, EX_USAGE,
                             "--pool: '%.80s' is not a valid name; use one --pool for each pool",
                             name);
    while (i < table->count && strcmp(table->rows[i].base.name, name) != 0)
        i++;
    if (i == OPTIONS_POOLS_MAX)
        return simulate_fail(errors, EX_USAGE, "--pool: the limit is %d pools", OPTIONS_POOLS_MAX);
    table->count += i == table->count;
    struct options_pool *base = &table->rows[i].base;
    snprintf(base->name, sizeof(base->name), "%s", name);
    for (size_t n = 0; site && n < site->n_pools; n++)
        if (strcmp(site->pools[n]->name, name) == 0)
            snprintf(base->platform, sizeof(base->platform), "%s", site->pools[n]->platform);
    if (pool_choices_parse(equals ? equals + 1 : text, base, &table->rows[i].choices, &diag) < 0)
        return simulate_fail(errors, EX_USAGE, "%s", diag.text);
    return 0;
}

/* A default pool does not count, because its name may be that of a partition by chance. */
static void list_named_pools(const struct pool_table *table, struct strings *ret)
{
    for (size_t i = 0; i < table->count; i++)
        if (table->rows[i].choices.count)
            strings_add(ret, text_copy(table->rows[i].base.name));
    for (size_t i = 0; table->site && i < table->site->n_pools; i++)
        strings_add(ret, text_copy(table->site->pools[i]->name));
}

/* Choose the pools of the recorded jobs. A default pool gets the size of the traced machine. */
static int place_trace(struct study *study, struct pool_table *table, struct buffer *errors)
{
    owned(strings_done) struct strings named = { .count = 0 };
    uint32_t machine = study->trace->trace.machine;

    list_named_pools(table, &named);
    trace_input_choose_pools(study->trace, &named,
                             named.count ? named.items[0] : table->rows[0].base.name);
    for (size_t i = 0; i < table->count; i++) {
        struct options_pool *base = &table->rows[i].base;
        if (table->rows[i].choices.count || strcmp(base->name, study->trace->pools.items[0]) != 0)
            continue;
        if (!machine)
            return simulate_fail(errors, EX_USAGE,
                                 "the trace does not give the size of its cluster; add --pool "
                                 "%s=PLATFORM:COUNT, as in h100x8:16",
                                 base->name);
        if (machine > SIMULATE_SYSTEMS_MAX)
            return simulate_fail(errors, EX_USAGE,
                                 "the traced cluster has %" PRIu32 " systems, and the limit of a "
                                 "pool is %d; use 'wafer replay'",
                                 machine, SIMULATE_SYSTEMS_MAX);
        base->count = machine;
    }
    return 0;
}

static int read_pools(struct study *study, struct pool_table *table, struct buffer *errors)
{
    const Wafer__SimulationRequest *request = study->request;
    int exit = 0;

    if (request->site && settings_read_site(request->site, &table->site, errors) < 0)
        return EX_DATAERR;
    for (; !request->site && table->count < OPTIONS_DEFAULT_POOLS; table->count++)
        table->rows[table->count].base = options_default_pools[table->count];
    for (size_t i = 0; !exit && i < request->n_pools; i++)
        exit = read_pool_flag(table, request->pools[i], errors);
    if (!exit && study->trace)
        exit = place_trace(study, table, errors);
    wafer__site__free_unpacked(TAKE(table->site), NULL);
    return exit;
}

/* ---- alternatives ---- */

/* The number of an alternative has one digit for each list. The first list varies fastest. */
static size_t take_digit(size_t *number, size_t count)
{
    size_t digit = *number % count;

    *number /= count;
    return digit;
}

static const char *choose_item(char *const *items, size_t count, size_t *number, const char *name,
                               struct buffer *label)
{
    const char *item = count ? items[take_digit(number, count)] : NULL;

    if (count > 1)
        buffer_format(label, "%s%s%s", label->length ? ", " : "", name, item);
    return item;
}

static int add_alternative(struct study *study, const struct pool_table *table,
                           struct buffer *errors)
{
    const Wafer__SimulationRequest *request = study->request;
    size_t number = study->alternative_count++;
    struct alternative *alternative = &study->alternatives[number];
    owned(buffer_done) struct buffer label = BUFFER_EMPTY;
    struct options_pool sizes[OPTIONS_POOLS_MAX];

    for (size_t i = 0; i < table->count; i++) {
        const struct pool_choices *choices = &table->rows[i].choices;
        sizes[i] = choices->count ? choices->items[take_digit(&number, choices->count)]
                                  : table->rows[i].base;
        if (choices->count > 1)
            buffer_format(&label, "%s%s%s%s:%" PRIu32, label.length ? ", " : "",
                          i ? sizes[i].name : "", i ? "=" : "", sizes[i].platform, sizes[i].count);
    }
    alternative->policies =
        choose_item(request->policies, request->n_policies, &number, "policies ", &label);
    alternative->fallback =
        choose_item(request->fallbacks, request->n_fallbacks, &number, "fallback ", &label);
    for (size_t i = 0; i < request->n_variations; i++) {
        const struct strings *sets = &study->variations[i];
        strings_add(&alternative->sets,
                    text_copy(choose_item(sets->items, sets->count, &number, "", &label)));
    }
    alternative->trace = study->trace;
    int exit = alternative_read(alternative, request, sizes, table->count, errors);
    if (!exit && study->trace)
        exit = trace_site_complete(study, alternative, errors);
    for (size_t i = 0; !exit && i < request->n_jobs; i++)
        exit = adapt_job(study, request->jobs[i], alternative->specs[i], errors);
    if (!label.length && alternative->pool_count)
        buffer_format(&label, "%s:%u", alternative->pools[0].platform->name,
                      alternative->pools[0].count);
    alternative->label = buffer_text(&label);
    return exit;
}

static int read_alternatives(struct study *study, const struct pool_table *table,
                             struct buffer *errors)
{
    uint64_t count =
        max_u64(study->request->n_policies, 1) * max_u64(study->request->n_fallbacks, 1);
    int exit = 0;

    for (size_t i = 0; i < table->count && count <= SIMULATE_ALTERNATIVES_MAX; i++)
        count *= max_u64(table->rows[i].choices.count, 1);
    for (size_t i = 0; i < study->request->n_variations && count <= SIMULATE_ALTERNATIVES_MAX; i++)
        count *= study->variations[i].count;
    if (count > SIMULATE_ALTERNATIVES_MAX)
        return simulate_fail(
            errors, EX_USAGE,
            "--pool, --policies, --fallback and --vary give more than %d alternatives",
            SIMULATE_ALTERNATIVES_MAX);
    uint64_t runs = count * study->seed_count * study->job_count;
    if (runs > JOB_RUNS_MAX)
        return simulate_fail(errors, EX_USAGE,
                             "jobs times seeds times alternatives is %" PRIu64
                             ", and the limit is %d; lower --seeds",
                             runs, JOB_RUNS_MAX);
    runs = study->trace ? count * study->seed_count * study->trace->trace.count : 0;
    if (runs > RECORDED_RUNS_MAX)
        return simulate_fail(errors, EX_USAGE,
                             "recorded jobs times seeds times alternatives is %" PRIu64
                             ", and the limit is %d; select fewer jobs with --since and --until",
                             runs, RECORDED_RUNS_MAX);
    study->alternatives = memory_new(count * sizeof(*study->alternatives));
    while (!exit && study->alternative_count < count)
        exit = add_alternative(study, table, errors);
    return exit;
}

/* ---- warnings ---- */

static bool is_used(const struct study *study, const char *pool)
{
    for (size_t i = 0; i < study->alternative_count; i++)
        if (alternative_find_pool(&study->alternatives[i], pool) <
            study->alternatives[i].pool_count)
            return true;
    return false;
}

/* Whether a job of any alternative uses a pool with this name, or with this platform. */
static bool is_priced(const struct study *study, const char *name)
{
    for (size_t i = 0; i < study->alternative_count; i++)
        for (size_t n = 0; n < study->alternatives[i].pool_count; n++)
            if (alternative_pool_is(&study->alternatives[i], n, name))
                return true;
    return false;
}

static bool has_user_rules(const Wafer__Scheduling *file)
{
    for (size_t i = 0; file && i < file->n_quotas; i++) {
        const Wafer__QuotaRule *rule = file->quotas[i];
        if (rule->user || rule->has_uid ||
            (rule->has_every && rule->every == WAFER__QUOTA_PARTY__KIND__user))
            return true;
    }
    return false;
}

static void warn_of_inputs(struct study *study, const struct alternative *alternative)
{
    owned(free) char *lines = text_copy(alternative->settings->warnings);
    bool has_crashes = false;

    for (char *rest = lines, *line; (line = strsep(&rest, "\n")) && *line;)
        study_warn(study, text_copy(line));
    for (size_t i = 0; i < alternative->warnings.count; i++)
        study_warn(study, text_copy(alternative->warnings.items[i]));
    if (study->trace)
        trace_site_warn(study, alternative, has_user_rules(alternative->settings->scheduling));
    else if (has_user_rules(alternative->settings->scheduling))
        study_warn(study, text_copy("scheduling.yaml has quotas for users, and all simulated jobs "
                                    "belong to you; to model several teams, use projects"));
    for (size_t i = 0; i < alternative->pool_count; i++) {
        const struct core_pool *pool = alternative->details[i].terms;
        has_crashes |= alternative->details[i].chance.per_us[WAFER__FAULT_KIND__CRASH] > 0;
        bool sets_price = study->request->n_prices ||
                          assignments_set_key(&alternative->platform_sets, "price_per_hour");
        if (sets_price && price_is_of_one_device(pool->figures, pool->price_micro))
            study_warn(study, text_format("the price of pool %s looks like the price of one GPU; "
                                          "it must be for all %u of a system",
                                          pool->name, pool->figures->hardware->devices));
    }
    if (study->request->n_failures && !has_crashes)
        study_warn(study, text_format("no system crashes with %s; add mtbf to --failures",
                                      alternative->label));
}

static void warn_of_unused(struct study *study, const struct pool_table *table)
{
    for (size_t i = 0; i < table->count; i++) {
        const char *name = table->rows[i].base.name;
        if (table->rows[i].choices.count && !is_used(study, name))
            study_warn(study, text_format("no job uses pool %s; add --queue %s or --fallback %s",
                                          name, name, name));
    }
    for (size_t i = 0; i < study->request->n_prices; i++) {
        const char *price = study->request->prices[i];
        owned(free) char *name = text_copy_length(price, strcspn(price, "="));
        if (!is_priced(study, name))
            study_warn(study, text_format("--price: no job uses a pool or platform '%s'", name));
    }
    for (size_t i = 0; i < study->alternative_count; i++)
        warn_of_inputs(study, &study->alternatives[i]);
}

static int read_trace(struct study *study, struct buffer *errors)
{
    struct diag diag;

    if (!study->request->trace)
        return 0;
    int exit = trace_site_check_flags(study->request, errors);
    if (exit)
        return exit;
    exit = trace_input_read(study->request->trace, &study->trace, &diag);
    if (exit)
        return simulate_fail(errors, exit, "%s", diag.text);
    study->start_us = trace_input_start_us(study->trace) ?: study->start_us;
    return 0;
}

int study_read(struct study *study, const Wafer__SimulationRequest *request, struct buffer *errors)
{
    owned(free) struct pool_table *table = NEW(struct pool_table);
    int exit = 0;

    *study = (struct study){ .request = request,
                             .start_us = VIRTUAL_START_US,
                             .first_seed = 1,
                             .seed_count = request->trace ? 1 : SEEDS_DEFAULT };
    for (size_t i = 0; i < request->n_jobs; i++)
        study->job_count += spec_task_count(request->jobs[i]->spec);
    if (study->job_count > JOBS_MAX)
        return simulate_fail(errors, EX_USAGE, "the limit is %d jobs, including array tasks",
                             JOBS_MAX);
    if ((exit = read_variations(study, errors)) ||
        (exit = read_number("--seeds", request->seeds, 1, SEEDS_MAX, &study->seed_count, errors)) ||
        (exit = read_number("--seed", request->seed, 0, UINT32_MAX, &study->first_seed, errors)) ||
        (exit = read_injections(study, errors)) || (exit = read_trace(study, errors)) ||
        (exit = read_pools(study, table, errors)) ||
        (exit = read_alternatives(study, table, errors)))
        return exit;
    warn_of_unused(study, table);
    return 0;
}

void study_done(struct study *study)
{
    for (size_t i = 0; i < study->alternative_count; i++)
        alternative_done(&study->alternatives[i]);
    free(study->alternatives);
    free(study->injections);
    trace_input_free(study->trace);
    for (size_t i = 0; i < ELEMENTS(study->variations); i++)
        strings_done(&study->variations[i]);
    strings_done(&study->warnings);
}
