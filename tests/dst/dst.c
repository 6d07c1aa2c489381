/* dst — the deterministic simulation tester.
 *
 *     dst [--seed N | --seeds A-B] [--kind dense|sparse] [--steps N] [--hosts N]
 *         [--no-fault KIND]... [--without GUARD] [--twice] [--verbose] [--guards] [--programs]
 * [--help]
 *
 * Each seed is a world with faults of its own (world.h). A seed that fails prints its newest events
 * and the command that repeats it, then the smallest world that fails so and, if the core alone is
 * at fault, a scenario (shrink.h); with --verbose all that happens, and no more. The same seed
 * fails the same way again. What a good run prints last is a digest of all that happened in it;
 * with --twice it runs again, and must have the same. --guards takes what keeps a world right away,
 * one thing at a time, and tells in which of the seeds that is noticed. After several: how long
 * they were under faults, and under how many of each kind. */
#include <getopt.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/memory.h"
#include "drawn_limits.h"
#include "help.h"
#include "shrink.h"
#include "teams.h"
#include "trial.h"
#include "world.h"

static struct world world; /* for on_abort() */

/* An assertion of the core or an agent, or worse: say where it was, then die of it. */
static void on_abort(int signal_number)
{
    world_dump(&world);
    fflush(NULL);
    signal(signal_number, SIG_DFL);
    raise(signal_number);
}

/* Of all worlds. */
static struct {
    int64_t faulty_us; /* cluster time; not the calm that follows, in which little happens */
    int64_t run_us;    /* of attempts, also in the calm */
    unsigned long faults[FAULTS];
    unsigned long recalled_crashes;
} sums;

static void add_up(void)
{
    size_t cursor = 0;

    sums.recalled_crashes += world.recalled_crashes;
    sums.faulty_us += world.calm_us - START_US;
    for (struct ledger_job *job; (job = map_next(&world.controller.history.jobs, &cursor));)
        sums.run_us += job->state->run_us;
    for (int i = 0; i < FAULTS; i++)
        sums.faults[i] += world.fault_counts[i];
}

static void print_sums(unsigned long long worlds)
{
    printf("%llu worlds, %.3f h under faults, %.3f h of attempts:", worlds,
           (double)sums.faulty_us / (double)HOUR_US, (double)sums.run_us / (double)HOUR_US);
    for (int i = 0; i < FAULTS; i++)
        printf(" %s=%lu", fault_names[i], sums.faults[i]);
    printf("\n");
}

/* As the command line says. */
static struct {
    struct settings world;
    unsigned long long first, last;
    bool twice, guards, help;
} asked = { .world = { .pace = &paces[PACE_DENSE], .without = GUARDS }, .first = 1, .last = 1 };

static uint64_t run(uint64_t seed, bool verbose)
{
    struct settings settings = asked.world;

    settings.verbose = verbose;
    world_init(&world, &settings, seed);
    world_run(&world);
    return world.digest;
}

static void print_world(uint64_t seed)
{
    printf("seed %llu: %lu events, %zu records, %llu jobs, %lu crashes, %lld s: %016llx\n",
           (unsigned long long)seed, world.events, world.controller.count,
           (unsigned long long)world.controller.ledger.last_job, world.crashes,
           (long long)((world.now_us - START_US) / SECOND_US), (unsigned long long)world.digest);
}

/* Whatever the machine does meanwhile, a seed is one run. False: it was two. */
static bool is_same(uint64_t seed, uint64_t first)
{
    uint64_t second = run(seed, false);

    world_done(&world);
    if (second == first)
        return true;
    fprintf(stderr, "seed %llu: a second run gave a different digest\n", (unsigned long long)seed);
    return false;
}

static bool run_all(uint64_t *seed)
{
    trial_catch(on_abort);
    for (*seed = asked.first; *seed <= asked.last; ++*seed) {
        uint64_t digest = run(*seed, asked.world.verbose);
        add_up();
        print_world(*seed);
        world_done(&world);
        if (asked.twice && !is_same(*seed, digest))
            return false;
    }
    if (asked.first < asked.last)
        print_sums(asked.last - asked.first + 1);
    fflush(stdout);
    enum { ENOUGH_WORLDS = 50 };
    bool has_many_teams = asked.world.has_teams && asked.last - asked.first + 1 >= ENOUGH_WORLDS;
    if (has_many_teams && teams_unaccepted_request()) {
        fprintf(stderr, "no world has accepted the request '%s', so its rules were not tested\n",
                teams_unaccepted_request());
        return false;
    }
    if (asked.world.has_teams || asked.last - asked.first + 1 < 4ULL * ENOUGH_WORLDS)
        return true;
    struct limit idle;
    bool is_usual_run = asked.first == 1 && !asked.world.has_fallbacks;
    if (is_usual_run && drawn_find_idle(&idle)) {
        fprintf(stderr, "no limit on %s.%s has stopped a job, so that limit was not tested\n",
                measure_key(idle.measure), resource_key(idle.resource));
        return false;
    }
    if (!asked.world.has_fallbacks)
        return true;
    fprintf(stderr, "%lu crashes of the controller met a running job with a second place\n",
            sums.recalled_crashes);
    return sums.recalled_crashes > 0;
}

/* ---- the command line ---- */

static const struct pace *pace_named(const char *name)
{
    for (int i = 0; i < PACES; i++)
        if (strcmp(paces[i].name, name) == 0)
            return &paces[i];
    return NULL;
}

/* Its bit; 0: there is none of that name. */
static unsigned fault_named(const char *name)
{
    for (int i = 0; i < FAULTS; i++)
        if (strcmp(fault_names[i], name) == 0)
            return 1u << i;
    return 0;
}

static bool take_option(int option, const char *text)
{
    char *end = "";

    switch (option) {
    case 's': asked.first = asked.last = strtoull(text, &end, 10); break;
    case 'S':
        asked.first = strtoull(text, &end, 10);
        if (*end == '-')
            asked.last = strtoull(end + 1, &end, 10);
        break;
    case 'k': return (asked.world.pace = pace_named(text)) != NULL;
    case 'n': asked.world.steps = strtoul(text, &end, 10); break;
    case 'h': asked.world.hosts = (unsigned)strtoul(text, &end, 10); break;
    case 'f': asked.world.no_faults |= fault_named(text); return fault_named(text) != 0;
    case 'w': return (asked.world.without = guard_named(text)) != GUARDS;
    case 'p': asked.world.has_programs = true; break;
    case 'F': asked.world.has_fallbacks = true; break;
    case 'm': asked.world.has_teams = true; break;
    case 'v': asked.world.verbose = true; break;
    case 't': asked.twice = true; break;
    case 'g': asked.guards = true; break;
    case 'i': asked.help = true; break;
    default: return false;
    }
    return *end == '\0';
}

int main(int argc, char **argv)
{
    static const struct option options[] = {
        { "seed", required_argument, NULL, 's' },    { "seeds", required_argument, NULL, 'S' },
        { "kind", required_argument, NULL, 'k' },    { "steps", required_argument, NULL, 'n' },
        { "hosts", required_argument, NULL, 'h' },   { "no-fault", required_argument, NULL, 'f' },
        { "programs", no_argument, NULL, 'p' },      { "teams", no_argument, NULL, 'm' },
        { "fallbacks", no_argument, NULL, 'F' },
        { "without", required_argument, NULL, 'w' }, { "verbose", no_argument, NULL, 'v' },
        { "twice", no_argument, NULL, 't' },         { "guards", no_argument, NULL, 'g' },
        { "help", no_argument, NULL, 'i' },          { NULL, 0, NULL, 0 }
    };

    for (int option; (option = getopt_long(argc, argv, "", options, NULL)) != -1;)
        if (!take_option(option, optarg)) {
            fputs(help_usage, stderr);
            return EX_USAGE;
        }
    if (optind != argc || asked.first > asked.last) {
        fputs(help_usage, stderr);
        return EX_USAGE;
    }
    if (asked.help) {
        help_print();
        return EXIT_SUCCESS;
    }
    if (teams_unknown_request()) {
        fprintf(stderr, "tests/dst/team_requests.c must draw the request '%s' if it creates or changes a "
                        "job, and otherwise list it\n", teams_unknown_request());
        return EXIT_FAILURE;
    }
    if (asked.guards)
        return trial_guards(&asked.world, asked.first, asked.last) ? EXIT_SUCCESS : EXIT_FAILURE;
    /* In a process of its own, so that somebody is left to look for the smallest that fails so. */
    uint64_t seed = asked.first;
    if (asked.world.verbose)
        return run_all(&seed) ? EXIT_SUCCESS : EXIT_FAILURE;
    if (trial_watch(run_all, &seed))
        return EXIT_SUCCESS;
    if (seed <= asked.last)
        shrink(&asked.world, seed);
    fflush(NULL);
    _exit(EXIT_FAILURE); /* what a world that failed has left open is no leak */
}
