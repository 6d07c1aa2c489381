#include "simulate/alternative.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>

#include "base/decimal.h"
#include "model/message.h"
#include "model/site/agent_options.h"
#include "plan/machine.h"
#include "plan/price.h"

enum {
    FAULTS_PER_DAY_MAX = 1000, /* of one pool */
    PRICE_MAX = 100000,        /* so that no sum overflows */
};

#define PRICE_MAX_MICRO (PRICE_MAX * INT64_C(1000000))

int simulate_fail(struct buffer *errors, int exit, const char *format, ...)
{
    char line[2048];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    buffer_format(errors, "%s\n", line);
    return exit;
}

size_t alternative_find_pool(const struct alternative *alternative, const char *name)
{
    size_t i = 0;

    while (i < alternative->pool_count && strcmp(alternative->pools[i].name, name) != 0)
        i++;
    return i;
}

bool alternative_pool_is(const struct alternative *alternative, size_t i, const char *name)
{
    const struct core_pool *terms = alternative->details[i].terms;

    return strcmp(terms->name, name) == 0 || strcmp(terms->platform, name) == 0 ||
           (*name && strcmp(alternative->details[i].spelling, name) == 0);
}

static struct core_pool *site_pool(const struct settings *settings, const char *name)
{
    for (size_t i = 0; i < settings->pool_count; i++)
        if (strcmp(settings->pools[i].name, name) == 0)
            return &settings->pools[i];
    return NULL;
}

static int refuse_pool(const struct settings *settings, const char *flag, const char *name,
                       struct buffer *errors)
{
    buffer_format(errors, "%s: there is no pool '%.80s'; the pools are", flag, name);
    for (size_t i = 0; i < settings->pool_count; i++)
        buffer_format(errors, " %s%s", settings->pools[i].name,
                      i + 1 < settings->pool_count ? "," : "\n");
    return EX_USAGE;
}

/* ---- jobs ---- */

const char *alternative_queue(const struct alternative *alternative, const Wafer__JobSpec *spec)
{
    return spec->queue ?: alternative->settings->pools[0].name;
}

/* No person is there to move a job, so --fallback POOL implies a move in an outage. */
static void set_fallback(const struct alternative *alternative, Wafer__JobSpec *spec)
{
    static const Wafer__Cause outage = WAFER__CAUSE__NO_HEALTHY_SYSTEM;
    const Wafer__Fallback *policy = alternative->settings->fallback;
    const char *pool = alternative->fallback;

    if (strcmp(pool, "none") == 0 || strcmp(pool, alternative_queue(alternative, spec)) == 0) {
        wafer__fallback_spec__free_unpacked(TAKE(spec->fallback), NULL);
        return;
    }
    if (!spec->fallback)
        spec->fallback = message_create(&wafer__fallback_spec__descriptor);
    free(spec->fallback->pool);
    spec->fallback->pool = text_copy(pool);
    if (spec->fallback->n_when || (policy && policy->n_when))
        return;
    free(spec->fallback->when);
    spec->fallback->when = memory_copy(&outage, sizeof(outage));
    spec->fallback->n_when = 1;
}

/* The core reports a pool that does not exist. Returns false if there are too many pools. */
static bool use_pool(struct alternative *alternative, const char *name, bool is_home)
{
    struct core_pool *terms = site_pool(alternative->settings, name);
    size_t i = alternative_find_pool(alternative, name);

    if (!terms || i == OPTIONS_POOLS_MAX)
        return !terms;
    alternative->pool_count += i == alternative->pool_count;
    alternative->details[i].terms = terms;
    alternative->details[i].is_home |= is_home;
    alternative->pools[i] = (struct agent_pool){ .name = terms->name,
                                                 .prefix = alternative->details[i].prefix,
                                                 .platform = terms->figures,
                                                 .chance = &alternative->details[i].chance };
    return true;
}

/* The core checks the result. A key of `fallback` does not apply to a job without one. */
static int apply_set(Wafer__JobSpec *spec, const char *assignment, struct buffer *errors)
{
    struct bind_errors found = { .count = 0 };

    if (platform_assignment(assignment))
        return 0;
    if (!spec->fallback && strncmp(assignment, "fallback.", strlen("fallback.")) == 0)
        return 0;
    int r = bind_set(&spec->base, assignment, &found);
    for (size_t i = 0; i < found.count; i++) {
        owned(free) char *line = bind_error_format(&found.items[i], "--vary");
        buffer_format(errors, "%s\n", line);
    }
    bind_errors_done(&found);
    return r < 0 ? EX_DATAERR : 0;
}

static int take_jobs(struct alternative *alternative, const Wafer__SimulationRequest *request,
                     struct buffer *errors)
{
    const char *fallback = alternative->fallback;

    if (fallback && strcmp(fallback, "none") != 0 && !site_pool(alternative->settings, fallback))
        return refuse_pool(alternative->settings, "--fallback", fallback, errors);
    alternative->specs = memory_new((request->n_jobs + 1) * sizeof(void *));
    for (size_t i = 0; i < request->n_jobs; i++) {
        Wafer__JobSpec *spec = MESSAGE_COPY(request->jobs[i]->spec);
        alternative->specs[alternative->spec_count++] = spec;
        if (fallback)
            set_fallback(alternative, spec);
        for (size_t n = 0; n < alternative->sets.count; n++)
            if (apply_set(spec, alternative->sets.items[n], errors))
                return EX_DATAERR;
        if (!use_pool(alternative, alternative_queue(alternative, spec), true) ||
            (spec->fallback && !use_pool(alternative, spec->fallback->pool, false)))
            return simulate_fail(errors, EX_USAGE, "the jobs use more than %d pools",
                                 OPTIONS_POOLS_MAX);
    }
    return 0;
}

static int take_trace(struct alternative *alternative, struct buffer *errors)
{
    const struct strings *pools = &alternative->trace->pools;

    for (size_t i = 0; i < pools->count; i++) {
        if (!site_pool(alternative->settings, pools->items[i]))
            return refuse_pool(alternative->settings, "--queue", pools->items[i], errors);
        if (!use_pool(alternative, pools->items[i], true))
            return simulate_fail(errors, EX_USAGE, "the jobs use more than %d pools",
                                 OPTIONS_POOLS_MAX);
        alternative->details[alternative_find_pool(alternative, pools->items[i])].is_recorded =
            true;
    }
    return 0;
}

/* ---- platforms ---- */

static void collect_platform_sets(struct alternative *alternative, char *const *sets, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (platform_assignment(sets[i]))
            strings_add(&alternative->platform_sets, text_copy(platform_assignment(sets[i])));
}

/* --vary comes after --set, as it does for the keys of a job. */
static int change_platforms(struct alternative *alternative,
                            const Wafer__SimulationRequest *request, struct buffer *errors)
{
    const struct strings *sets = &alternative->platform_sets;

    collect_platform_sets(alternative, request->platform_sets, request->n_platform_sets);
    collect_platform_sets(alternative, alternative->sets.items, alternative->sets.count);
    for (size_t i = 0; sets->count && i < alternative->pool_count; i++) {
        struct core_pool *terms = alternative->details[i].terms;
        if (!alternative->details[i].is_home)
            continue;
        if (settings_change_platform(alternative->settings, terms, sets, errors) < 0)
            return EX_DATAERR;
        alternative->pools[i].platform = terms->figures;
        if (terms->figures->price_per_hour->micro > PRICE_MAX_MICRO)
            return simulate_fail(errors, EX_DATAERR, "platform.price_per_hour: the limit is %d",
                                 PRICE_MAX);
    }
    return 0;
}

/* `flag` is about to set a value of pool `i`. If platform.KEY sets it too, one has no effect. */
static int refuse_both(const struct alternative *alternative, size_t i, const char *flag,
                       const char *key, struct buffer *errors)
{
    if (!alternative->details[i].is_home || !assignments_set_key(&alternative->platform_sets, key))
        return 0;
    return simulate_fail(errors, EX_USAGE, "%s and platform.%s both apply to pool %s; use only one",
                         flag, key, alternative->pools[i].name);
}

/* ---- pools ---- */

static const Wafer__Pool *pool_in_file(const struct alternative *alternative, size_t i)
{
    const struct settings *settings = alternative->settings;

    return settings->site->pools[alternative->details[i].terms - settings->pools];
}

/* A trace that counts GPUs makes each GPU a system, which costs its share of the node's price. */
static void divide_nodes(struct alternative *alternative, size_t i)
{
    struct core_pool *terms = alternative->details[i].terms;
    Wafer__Platform *platform =
        alternative->settings->platforms[terms - alternative->settings->pools];

    if (!alternative->details[i].is_recorded || !platform->hardware ||
        platform->hardware->devices < 2)
        return;
    if (price_is_of_one_device(platform, terms->price_micro))
        strings_add(&alternative->warnings,
                    text_format("the price of pool %s looks like the price of one GPU; it must be "
                                "for all %u of a node, also with --per-gpu",
                                terms->name, platform->hardware->devices));
    alternative->details[i].node_gpus = platform->hardware->devices;
    terms->price_micro /= platform->hardware->devices;
    terms->prices[RESOURCE_SYSTEMS] /= platform->hardware->devices;
    terms->prices[RESOURCE_NODES] /= platform->hardware->devices;
    terms->gpus = 0;
    machine_keep_one_device(platform);
}

/* A site file has a pool's size only for Slurm, or in the options of its own agent. */
static void read_size_in_file(struct alternative *alternative, size_t i)
{
    const Wafer__Site *site = alternative->settings->site;
    const Wafer__Pool *pool = pool_in_file(alternative, i);
    struct pool_argument argument;
    struct pool_definition definition;

    if (pool->slurm)
        alternative->pools[i].count = pool->slurm->nodes;
    if (!agent_options_find_pool(site->agent_options, site->n_agent_options, 0, pool->name,
                                 &argument) ||
        pool_definition_parse(argument.text, SIMULATE_SYSTEMS_MAX, &definition, NULL) < 0)
        return;
    if (definition.count)
        alternative->pools[i].count = definition.count;
    if (*definition.prefix)
        snprintf(alternative->details[i].prefix, sizeof(alternative->details[i].prefix), "%s",
                 definition.prefix);
}

static void take_spellings(struct alternative *alternative, const struct options_pool *sizes,
                           size_t size_count)
{
    for (size_t n = 0; n < size_count; n++) {
        size_t i = alternative_find_pool(alternative, sizes[n].name);
        if (i < alternative->pool_count)
            snprintf(alternative->details[i].spelling, sizeof(alternative->details[i].spelling),
                     "%s", sizes[n].platform);
    }
}

static int set_size(struct alternative *alternative, size_t i, const struct options_pool *sizes,
                    size_t size_count, struct buffer *errors)
{
    struct agent_pool *pool = &alternative->pools[i];

    snprintf(alternative->details[i].prefix, sizeof(alternative->details[i].prefix), "%s%s",
             options_pool_prefix(pool->name) ?: pool->name,
             isdigit((unsigned char)pool->name[strlen(pool->name) - 1]) ? "-" : "");
    read_size_in_file(alternative, i);
    pool->count *= alternative->details[i].node_gpus ?: 1;
    for (size_t n = 0; n < size_count; n++)
        if (strcmp(sizes[n].name, pool->name) == 0)
            pool->count = sizes[n].count;
    if (!pool->count)
        return simulate_fail(errors, EX_USAGE,
                             "the site file does not give the size of pool %s; add --pool %s=COUNT",
                             pool->name, pool->name);
    if (pool->count > SIMULATE_SYSTEMS_MAX && alternative->details[i].node_gpus)
        return simulate_fail(errors, EX_USAGE, "pool %s has %u GPUs, and the limit is %d",
                             pool->name, pool->count, SIMULATE_SYSTEMS_MAX);
    for (size_t n = 0; n < i; n++)
        if (strcmp(alternative->pools[n].prefix, pool->prefix) == 0)
            return simulate_fail(errors, EX_USAGE,
                                 "pools %s and %s both have a system %s1; rename one",
                                 alternative->pools[n].name, pool->name, pool->prefix);
    return 0;
}

static void warn_of_replaced(struct alternative *alternative, size_t i, const char *term,
                             const char *text)
{
    strings_add(&alternative->warnings,
                text_format("--failures %s replaces the earlier %s of pool %s; to compare "
                            "values, run the command once for each",
                            text, term, alternative->pools[i].name));
}

/* Each --failures is [POOL:]TERMS. Without POOL, it applies to the pools that jobs are submitted
 * to. */
static int read_crashes(struct alternative *alternative, size_t i,
                        const Wafer__SimulationRequest *request, struct chance_crashes *ret,
                        struct buffer *errors)
{
    for (size_t n = 0; n < request->n_failures; n++) {
        const char *text = request->failures[n];
        size_t length = strcspn(text, ":=");
        owned(free) char *name = text[length] == ':' ? text_copy_length(text, length) : NULL;
        struct chance_crashes crashes = { .mtbf_us = 0 };
        struct diag diag;
        if (name && !site_pool(alternative->settings, name))
            return refuse_pool(alternative->settings, "--failures", name, errors);
        if (crashes_parse(name ? text + length + 1 : text, &crashes, &diag) < 0)
            return simulate_fail(errors, EX_USAGE, "%s", diag.text);
        if (name ? strcmp(name, alternative->pools[i].name) != 0 : !alternative->details[i].is_home)
            continue;
        if (crashes.mtbf_us && ret->mtbf_us)
            warn_of_replaced(alternative, i, "mtbf", text);
        if (crashes.repair_max_us && ret->repair_max_us)
            warn_of_replaced(alternative, i, "repair", text);
        ret->mtbf_us = crashes.mtbf_us ?: ret->mtbf_us;
        ret->repair_min_us = crashes.repair_min_us ?: ret->repair_min_us;
        ret->repair_max_us = crashes.repair_max_us ?: ret->repair_max_us;
    }
    return 0;
}

static int set_faults(struct alternative *alternative, size_t i,
                      const Wafer__SimulationRequest *request, struct buffer *errors)
{
    const Wafer__PoolFaults *in_file = pool_in_file(alternative, i)->faults;
    Wafer__PoolFaults faults = in_file ? *in_file : (Wafer__PoolFaults)WAFER__POOL_FAULTS__INIT;
    Wafer__Decimal factor = WAFER__DECIMAL__INIT;
    const struct agent_pool *pool = &alternative->pools[i];
    struct chance *chance = &alternative->details[i].chance;
    struct chance_crashes crashes = { .mtbf_us = 0 };
    struct diag diag;
    int exit = read_crashes(alternative, i, request, &crashes, errors);

    if (!exit && crashes.mtbf_us)
        exit = refuse_both(alternative, i, "--failures mtbf", "faults.mtbf", errors);
    if (exit)
        return exit;
    if (request->faults && fault_factor_parse(request->faults, &factor.micro, &diag) < 0)
        return simulate_fail(errors, EX_USAGE, "%s", diag.text);
    if (request->faults || request->trace) /* the default of a trace is 0 */
        faults.factor = &factor;
    if (crashes.mtbf_us) /* the checkpoint interval follows it too */
        alternative->details[i].terms->mtbf_us = pool->platform->faults->mtbf->us = crashes.mtbf_us;
    chance_init(chance, pool->platform->faults, &faults, 0);
    chance_set_crashes(chance, &crashes);
    double per_day = chance->sum_per_us * (double)DAY_US * pool->count;
    if (per_day > FAULTS_PER_DAY_MAX)
        return simulate_fail(errors, EX_USAGE,
                             "pool %s would draw %.0f faults a day, and the limit is %d; lower "
                             "--faults, or raise the mtbf",
                             pool->name, per_day, FAULTS_PER_DAY_MAX);
    return 0;
}

/* NAME=PRICE, where NAME is a pool or a platform. The study checks that the name exists. */
static int set_price(struct alternative *alternative, const char *text, struct buffer *errors)
{
    owned(free) char *name = text_copy_length(text, strcspn(text, "="));
    const char *usual = alternative->settings->pools[0].currency, *equals = strchr(text, '=');
    char currency[CURRENCY_TEXT_SIZE];
    int64_t micro;

    if (!equals || price_parse(equals + 1, usual, &micro, currency) < 0 || micro > PRICE_MAX_MICRO)
        return simulate_fail(errors, EX_USAGE,
                             "--price: '%.80s' is invalid; use a form like cs3=90%s, up to %d",
                             text, usual, PRICE_MAX);
    if (strcmp(currency, usual) != 0)
        return simulate_fail(errors, EX_USAGE,
                             "--price: '%s' must be in %s, like the platform files", text, usual);
    for (size_t i = 0; i < alternative->pool_count; i++) {
        if (!alternative_pool_is(alternative, i, name))
            continue;
        if (refuse_both(alternative, i, "--price", "price_per_hour", errors))
            return EX_USAGE;
        alternative->details[i].terms->price_micro = micro;
        alternative->details[i].terms->has_prices = false;
    }
    return 0;
}

static int read_settings(struct alternative *alternative, struct settings_changes changes,
                         struct buffer *errors)
{
    if (alternative->policies && strcmp(alternative->policies, "default") != 0) {
        DIR *directory = opendir(alternative->policies);
        if (!directory)
            return simulate_fail(errors, EX_NOINPUT, "--policies: %s: %s", alternative->policies,
                                 strerror(errno));
        closedir(directory);
        changes.policies_dir = alternative->policies;
    }
    return settings_for_simulation(&changes, &alternative->settings, errors) < 0 ? EX_DATAERR : 0;
}

int alternative_read(struct alternative *alternative, const Wafer__SimulationRequest *request,
                     const struct options_pool *sizes, size_t size_count, struct buffer *errors)
{
    struct settings_changes changes = { .site = request->site,
                                        .pools = sizes,
                                        .pool_count = size_count };

    if (alternative->trace)
        changes.users = trace_input_users(alternative->trace);
    int exit = read_settings(alternative, changes, errors);
    if (!exit && alternative->trace)
        exit = take_trace(alternative, errors);
    if (!exit)
        exit = take_jobs(alternative, request, errors);
    take_spellings(alternative, sizes, size_count);
    if (!exit)
        exit = change_platforms(alternative, request, errors);
    for (size_t i = 0; !exit && i < request->n_prices; i++)
        exit = set_price(alternative, request->prices[i], errors);
    bool counts_gpus = alternative->trace && alternative->trace->trace.unit == TRACE_UNIT_GPU;
    for (size_t i = 0; !exit && counts_gpus && i < alternative->pool_count; i++)
        divide_nodes(alternative, i);
    for (size_t i = 0; !exit && i < alternative->pool_count; i++)
        exit = set_size(alternative, i, sizes, size_count, errors)
                   ?: set_faults(alternative, i, request, errors);
    return exit;
}

void alternative_done(struct alternative *alternative)
{
    for (size_t i = 0; i < alternative->spec_count; i++)
        wafer__job_spec__free_unpacked(alternative->specs[i], NULL);
    free(alternative->specs);
    wafer__job_spec__free_unpacked(alternative->recorded, NULL);
    settings_free(alternative->settings);
    strings_done(&alternative->sets);
    strings_done(&alternative->platform_sets);
    strings_done(&alternative->warnings);
    free(alternative->label);
}
