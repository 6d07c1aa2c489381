#include "core/placement/named.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "core/cluster/capacity.h"
#include "core/cluster/health.h"
#include "core/checkpoint/in_place.h"
#include "core/attempt/start_failures.h"
#include "core/placement/capable.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/placement/spares.h"
#include "core/state/state.h"

#define NAMES_TOLD 16 /* each row of a list tells them */

struct names {
    char *const *items;
    size_t count;
};

static struct names own_names(const Wafer__JobSpec *spec)
{
    return spec && spec->systems ? (struct names){ spec->systems->names, spec->systems->n_names }
                                 : (struct names){ NULL, 0 };
}

static struct names fallback_names(const Wafer__JobSpec *spec)
{
    return spec && spec->fallback ? (struct names){ spec->fallback->names, spec->fallback->n_names }
                                  : (struct names){ NULL, 0 };
}

/* The names that apply in the pool where the job is now. */
static struct names names_of(const struct core *core, const struct job *job)
{
    const Wafer__JobSpec *spec = job->spec->message;
    struct names own = own_names(spec), other = fallback_names(spec);

    if (own.count && job_pool(core, job) == core_pool(core, job->spec->terms.queue))
        return own;
    if (other.count && job_pool(core, job) == core_pool(core, spec->fallback->pool))
        return other;
    return (struct names){ NULL, 0 };
}

bool named_in_spec(const struct core *core, const struct job *job)
{
    return names_of(core, job).count > 0;
}

bool named_any(const struct core *core, const struct job *job)
{
    return named_in_spec(core, job) || capable_scarce(core, job) ||
           start_failures_restrict(core, job) || named_home(core, job);
}

static int by_number(const void *a, const void *b)
{
    uint32_t one = (*(const struct system *const *)a)->state.number;
    uint32_t other = (*(const struct system *const *)b)->state.number;

    return (one > other) - (one < other);
}

static void add_named(const struct core *core, struct spec *spec, struct names names)
{
    for (size_t i = 0; i < names.count; i++) {
        const struct system *system = core_system_ever_named(core, names.items[i]);
        if (system)
            spec->named[spec->named_count++] = system;
    }
}

/* The job's spec, with the existing systems of both lists of names. All jobs of a spec share the
 * result. It is computed again when systems are added; none is ever deleted. */
static const struct spec *look(const struct core *core, const struct job *job)
{
    struct spec *spec = job->spec;
    struct names own = own_names(spec->message), other = fallback_names(spec->message);

    if (spec->named && spec->named_among == map_count(&core->systems))
        return spec;
    free(spec->named);
    spec->named = memory_new((own.count + other.count) * sizeof(*spec->named));
    spec->named_count = 0;
    spec->named_among = map_count(&core->systems);
    add_named(core, spec, own);
    add_named(core, spec, other);
    qsort(spec->named, spec->named_count, sizeof(*spec->named), by_number);
    size_t kept = 0; /* a system may be in both lists */
    for (size_t i = 0; i < spec->named_count; i++)
        if (!kept || spec->named[kept - 1] != spec->named[i])
            spec->named[kept++] = spec->named[i];
    spec->named_count = kept;
    return spec;
}

static bool spec_allows(const struct core *core, const struct job *job, const struct system *system)
{
    if (!named_in_spec(core, job))
        return true;
    const struct spec *spec = look(core, job);
    return bsearch(&system, spec->named, spec->named_count, sizeof(*spec->named), by_number);
}

bool named_suits(const struct core *core, const struct job *job, const struct system *system)
{
    return spec_allows(core, job, system) &&
           !(system->agent->lacks && system->agent->lacks & capable_scarce(core, job));
}

static bool may_use(const struct core *core, const struct job *job, const struct system *system)
{
    return named_suits(core, job, system) && !start_failures_exclude(core, job, system->agent);
}

const struct host *named_home(const struct core *core, const struct job *job)
{
    const char *name = in_place_host(job);
    const struct host *host = name ? core_host(core, name) : NULL;
    const struct pool *pool = host ? job_pool(core, job) : NULL;
    uint32_t count = 0, usable_count = 0;

    if (!pool || !capacity_fits_host(core, job, host))
        return NULL;
    list_foreach (&host->hosted, link) {
        const struct system *system = CONTAINER_OF(link, struct system, agent_link);
        if (system->pool != pool || system->state.removed)
            continue;
        count++;
        usable_count += system_is_healthy(system) && may_use(core, job, system) &&
                        !health_avoids(core, job, system);
    }
    return usable_count >= job_systems_wanted(job) && count < pool->systems ? host : NULL;
}

bool named_allows(const struct core *core, const struct job *job, const struct system *system)
{
    const struct host *home = named_home(core, job);

    return may_use(core, job, system) && (!home || system->agent == home);
}

/* The systems that a restricted job chooses from, in order of their numbers. */
struct candidates {
    const struct core *core;
    const struct job *job;
    const struct system *const *named; /* NULL: all systems */
    size_t count;
    const struct pool *pool;
    uint64_t needs;          /* capabilities */
    const struct host *home; /* or NULL */
};

static struct candidates candidates_of(const struct core *core, const struct job *job)
{
    const struct spec *spec = named_in_spec(core, job) ? look(core, job) : NULL;

    return (struct candidates){ .core = core,
                                .job = job,
                                .named = spec ? spec->named : NULL,
                                .count = spec ? spec->named_count : core->next_system,
                                .pool = job_pool(core, job),
                                .needs = capable_scarce(core, job),
                                .home = named_home(core, job) };
}

static bool can_run(const struct candidates *all, const struct system *system)
{
    return !(system->agent->lacks & all->needs) && (!all->home || system->agent == all->home) &&
           !start_failures_exclude(all->core, all->job, system->agent);
}

/* NULL: it is not in the job's pool. */
static const struct system *candidate(const struct core *core, const struct candidates *all,
                                      size_t i)
{
    const struct system *system = all->named ? all->named[i] : core_system(core, (uint32_t)i + 1);

    return system && system->pool == all->pool ? system : NULL;
}

/* NULL: there is none of that name in the pool. */
static struct system *named_system(const struct core *core, const struct job *job, const char *name)
{
    struct system *system = core_system_ever_named(core, name);

    return system && system->pool == job_pool(core, job) ? system : NULL;
}

static void supply_add(struct supply *supply, const struct candidates *all,
                       const struct system *system)
{
    if (system->pool != all->pool)
        return;
    supply->known++;
    if (!can_run(all, system))
        return;
    supply->healthy += system_is_healthy(system);
    supply->expected += schedule_is_expected(system);
    supply->free += schedule_is_free(system, system->pool);
}

struct supply named_on(const struct core *core, const struct job *job, const struct host *host)
{
    const struct candidates all = candidates_of(core, job);
    struct supply supply = { .known = 0 };

    if (!all.named)
        list_foreach (&host->systems, link)
            supply_add(&supply, &all, CONTAINER_OF(link, struct system, host_link));
    for (size_t i = 0; all.named && i < all.count; i++)
        if (all.named[i]->host == host)
            supply_add(&supply, &all, all.named[i]);
    return supply;
}

uint32_t named_absent(const struct core *core, const struct job *job)
{
    if (!named_in_spec(core, job))
        return 0;
    const struct spec *spec = look(core, job);
    uint32_t absent = (uint32_t)names_of(core, job).count;

    for (size_t i = 0; i < spec->named_count; i++)
        absent -= spec->named[i]->pool == job_pool(core, job);
    return absent;
}

bool named_allow_fallback(const struct core *core, const struct job *job, const struct pool *pool)
{
    struct names names = fallback_names(job->spec->message);
    uint32_t healthy_count = 0;

    for (size_t i = 0; i < names.count; i++) {
        const struct system *system = core_system_ever_named(core, names.items[i]);
        healthy_count += system && system->pool == pool && system_is_healthy(system);
    }
    return !names.count || healthy_count >= job_sized_for(job, pool->name)->terms.systems_min;
}

char *named_text(const struct core *core, const struct job *job)
{
    struct names named = names_of(core, job);
    owned(buffer_done) struct buffer names = BUFFER_EMPTY;

    if (named_home(core, job))
        return text_format("host %s, which has its checkpoint", in_place_host(job));
    for (size_t i = 0; i < named.count && i < NAMES_TOLD; i++)
        buffer_format(&names, "%s%s", i ? ", " : "", named.items[i]);
    if (named.count > NAMES_TOLD)
        buffer_format(&names, " and %zu more", named.count - NAMES_TOLD);
    return buffer_text(&names);
}

char *named_missing_text(const struct core *core, const struct job *job)
{
    struct names named = names_of(core, job);

    for (size_t i = 0; i < named.count; i++) {
        const struct system *system = named_system(core, job, named.items[i]);
        if (!system)
            return text_format("the job requests %s, which is not in pool %s", named.items[i],
                               job_pool(core, job)->name);
        if (!system_is_healthy(system))
            return text_format("the job requests %s, which is %s", named.items[i],
                               health_text(system));
    }
    const struct candidates all = candidates_of(core, job);
    for (size_t i = 0; i < all.count; i++) {
        const struct system *system = candidate(core, &all, i);
        if (system && !all.home && !can_run(&all, system))
            return named_refusal(core, job, system);
    }
    return NULL;
}

char *named_refusal(const struct core *core, const struct job *job, const struct system *system)
{
    if (start_failures_exclude(core, job, system->agent))
        return text_format("the program could not start on %s", system->agent->state.name);
    return capable_refusal(core, job, system);
}

/* ---- the scheduler's view ---- */

/* Systems of its choice have lanes of their own, or no longer. */
static void count(struct core *core, const struct job *job, int change)
{
    const struct lane_choice *choice = job->entry.choice;
    struct pool *pool = job_pool(core, job);
    bool changes_lanes = false;

    pool->named += (size_t)change;
    for (; choice; choice = choice->rather)
        for (size_t i = 0; i < choice->count; i++) {
            struct system *system = core_system(core, choice->systems[i]);
            size_t *jobs = choice->others ? &system->avoided : &system->named;
            changes_lanes |= *jobs == 0 || change < 0;
            *jobs += (size_t)change;
        }
    if (!changes_lanes)
        return;
    pool->lanes_us = INT64_MIN;
    scheduler_refill(pool->scheduler);
}

static void choice_free(struct lane_choice *choice)
{
    if (choice)
        free((struct lane_choice *)choice->rather);
    free(choice);
}
OWNED_DEFINE(choice_free, struct lane_choice *);

void named_forget(struct core *core, struct job *job)
{
    if (!job->is_choosy)
        return;
    count(core, job, -1);
    job->is_choosy = false;
    choice_free((struct lane_choice *)job->entry.choice);
    job->entry.choice = NULL;
}

/* health_avoids() or health_suspects() */
typedef bool (*avoids_fn)(const struct core *core, const struct job *job,
                          const struct system *system);

/* The systems that a restricted job may use, less those that it avoids unless `avoids` is NULL. */
static struct lane_choice *choose_named(const struct core *core, const struct job *job,
                                        avoids_fn avoids)
{
    const struct candidates all = candidates_of(core, job);
    struct lane_choice *choice = memory_new(sizeof(*choice) + all.count * sizeof(*choice->systems));

    for (size_t i = 0; i < all.count; i++) {
        const struct system *system = candidate(core, &all, i);
        if (system && can_run(&all, system) && !(avoids && avoids(core, job, system)))
            choice->systems[choice->count++] = system->state.number;
    }
    return choice;
}

/* Any but those that it avoids. */
static struct lane_choice *choose_others(const struct core *core, const struct job *job,
                                         avoids_fn avoids)
{
    const Wafer__AvoidState *state = job_avoids(job);
    struct lane_choice *choice =
        memory_new(sizeof(*choice) + state->n_systems * sizeof(*choice->systems));

    choice->others = true;
    for (size_t i = 0; i < state->n_systems; i++) {
        const struct system *system = core_system(core, state->systems[i]->system);
        if (system->pool == job_pool(core, job) && schedule_is_expected(system) &&
            avoids(core, job, system))
            choice->systems[choice->count++] = system->state.number;
    }
    return choice;
}

static bool avoids_any(const struct core *core, const struct job *job)
{
    return health_avoids_until_us(core, job) < INT64_MAX;
}

/* It works, the job does not avoid it, and others leave it to the job. */
static bool is_for(const struct core *core, const struct job *job, const struct system *system)
{
    const uint8_t own = job->entry.reservation;

    return system->pool == job_pool(core, job) && system_is_healthy(system) &&
           !health_avoids(core, job, system) && named_allows(core, job, system) &&
           (!system->is_spare || spares_are_for(job)) &&
           (own ? reserved_covers(core->reserved[own - 1], system) : reserved_is_open(system, job));
}

/* Has one host enough of these? */
static bool others_work(const struct core *core, const struct job *job)
{
    const int64_t unused[LANE_SHARED] = { 0 };
    struct lane_demand demand = entry_demand(&job->entry);

    demand.systems = schedule_systems_for(core, job);
    demand.one_host = false; /* which follows from this choice */
    for (size_t i = 0; i < core->host_count; i++) {
        const struct host *host = core->hosts[i];
        uint32_t room = 0;
        for (size_t at = 0; at < host->groups->count && room < demand.systems; at++) {
            uint32_t systems = 0;
            list_foreach (&host->groups[at].systems, link)
                systems += is_for(core, job, CONTAINER_OF(link, struct system, group_link));
            room = (groups_may_span(host, &demand) ? room : 0) +
                   group_limit(&host->groups[at], &demand, unused, systems);
        }
        if (room >= demand.systems)
            return true;
    }
    return false;
}

/* As of now; NULL: any. It gets what failed under it only if not enough others work. */
static struct lane_choice *choose(const struct core *core, const struct job *job)
{
    bool names = named_any(core, job);

    if (avoids_any(core, job)) {
        owned(free) struct lane_choice *choice = names ? choose_named(core, job, health_avoids)
                                                       : choose_others(core, job, health_avoids);
        if (choice->count && others_work(core, job))
            return TAKE(choice);
    }
    return names ? choose_named(core, job, NULL) : NULL;
}

static bool suspects_any(const struct job *job)
{
    for (size_t i = 0; i < job_avoids(job)->n_systems; i++)
        if (job_avoids(job)->systems[i]->lightly)
            return true;
    return false;
}

/* The same; and where others are free, those that it would rather have, on whichever host. */
static struct lane_choice *choose_now(const struct core *core, const struct job *job)
{
    struct lane_choice *choice = choose(core, job);

    if (!suspects_any(job))
        return choice;
    owned(free) struct lane_choice *rather = named_any(core, job)
                                                 ? choose_named(core, job, health_suspects)
                                                 : choose_others(core, job, health_suspects);
    struct lane_demand demand = entry_demand(&job->entry);
    demand.systems = schedule_systems_for(core, job);
    demand.choice = rather;
    demand.one_host = false;
    if (!rather->count || !groups_hold(core, job_pool(core, job), &demand, GROUPS_FREE))
        return choice;
    if (!choice) {
        choice = NEW(struct lane_choice);
        choice->others = true;
    }
    choice->rather = TAKE(rather);
    return choice;
}

static bool is_same(const struct lane_choice *a, const struct lane_choice *b)
{
    return a == b || (a && b && a->others == b->others && a->count == b->count &&
                      memcmp(a->systems, b->systems, a->count * sizeof(*a->systems)) == 0 &&
                      is_same(a->rather, b->rather));
}

bool named_is_chosen(const struct core *core, const struct job *job)
{
    owned(choice_free) struct lane_choice *choice = choose_now(core, job);

    return is_same(job->entry.choice, choice);
}

void named_choose(struct core *core, struct job *job)
{
    owned(choice_free) struct lane_choice *choice = choose_now(core, job);
    bool is_choosy = choice || avoids_any(core, job) || in_place_host(job);

    if (job->is_choosy == is_choosy && is_same(job->entry.choice, choice))
        return;
    named_forget(core, job);
    if (!is_choosy)
        return;
    job->is_choosy = true;
    job->entry.choice = TAKE(choice);
    count(core, job, 1);
}
