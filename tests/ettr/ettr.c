/* ettr — which part of its time a job trains on, whatever happens to its systems.
 *
 *     ettr [--seeds N] [--only TEXT] FOLDER PLATFORMS JOB_FILE
 *
 * The effective training time ratio in its strict form: steps that are in a checkpoint, times what
 * a step takes on systems that are well, over all the time since the job was handed in. 54 days
 * each, at five rates of failures that were published for large jobs, and once with so few spares
 * that the job has to wait for some, on two platforms: `asynchronous` of FOLDER, and `cs3` of
 * PLATFORMS. Beside it what a controller reaches that nothing takes any time (ideal.h). Ends with 1
 * when a run is below 99 % of that. With one seed, two rows of cs3 reach only 98.97 % and 98.99 %;
 * against an ideal without hindsight they reach 99.5 % and 99.1 %. */
#include <getopt.h>
#include <math.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "engine/modelled/phases.h"
#include "engine/modelled/rate.h"
#include "engine/modelled/workload.h"
#include "host/setup/platforms.h"
#include "ideal.h"
#include "job_request.h"
#include "measure.h"
#include "site.h"

#define TOTAL_US (54 * DAY_US) /* as long as the run of arXiv 2407.21783 */
#define SYSTEMS  64            /* of which the job needs eight: the others are spares */
#define FEW      12            /* hardly more than those that are in repair at a time */
#define OF_IDEAL 0.99

static const struct {
    double hours; /* between two failures of the job */
    double goal;  /* on the first platform; 0: only beside the ideal */
    unsigned systems;
    const char *who;
} rows[] = {
    { 12.3, 0.985, SYSTEMS, "ByteRobust, dense" },
    { 5.8, 0.98, SYSTEMS, "ByteRobust, experts" },
    { 3.09, 0.97, SYSTEMS, "Llama 3" },
    { 1.8, 0.955, SYSTEMS, "16,000 GPUs" },
    { 0.30, 0.85, SYSTEMS, "100,000 GPUs" },
    { 3.09, 0, FEW, "Llama 3, with four spares" },
};

static const char *only; /* if set, only the rows whose name has this text */

struct sums {
    double ettr, worst, ideal, fixed, ratio_worst;
    double failures, waited_us, ideal_waited_us;
};

static Wafer__Platform *read_platform(const char *folder, const char *name)
{
    struct buffer errors = BUFFER_EMPTY;
    Wafer__Platform *platform;

    if (platform_read(folder, name, &platform, &errors) < 0)
        give_up("%.*s", (int)errors.length, (const char *)buffer_data(&errors));
    buffer_done(&errors);
    return platform;
}

static int64_t middle_us(const Wafer__PhaseRange *range)
{
    return (range->min->us + range->max->us) / 2;
}

static struct figures figures_of(const struct setup *setup, const struct rate *rate,
                                 unsigned systems, unsigned gang)
{
    const Wafer__PlatformPhases *file = setup->machine.platform->phases;
    struct phases phases;

    phases_init(&phases, setup, 1, 1, 1);
    return (struct figures){
        .systems = systems,
        .gang = gang,
        .step_us = rate_time_us(rate, 1),
        .first_us = phases.compile_us - middle_us(file->compile_cached),
        .restart_us = middle_us(file->compile_cached) + middle_us(file->start) +
                      middle_us(file->program) + phases.weights_us,
        .stall_us = phases.stall_us,
        .lag_us = phases.save_us - phases.stall_us,
        .cleanup_us = phases.cleanup_us,
    };
}

static void run(const Wafer__Platform *platform, const Wafer__JobSpec *spec, unsigned systems,
                uint64_t seed, int64_t between_us, struct sums *sums)
{
    struct workload workload;
    struct strikes strikes;
    struct outcome outcome;
    struct rate rate;
    struct diag diag;
    int64_t ideal_waited_us = 0;

    if (workload_read(spec, &workload, &diag) < 0)
        give_up("%s", diag.text);
    struct setup setup;
    setup_read(spec, platform, spec->systems->count, &setup);
    rate_init(&rate, &setup);
    strikes_init(&strikes, seed, between_us, TOTAL_US);
    site_run(platform, spec, systems, seed, &strikes, TOTAL_US, &outcome);
    if (outcome.held_us)
        give_up("seed %llu, MTBF %.2f h: after %.1f h the job is %s", (unsigned long long)seed,
                (double)between_us / (double)HOUR_US, (double)outcome.held_us / (double)HOUR_US,
                outcome.detail);
    const struct figures figures =
        figures_of(&setup, &rate, systems, spec->systems->count);
    double ideal = ideal_ettr(&figures, &strikes, TOTAL_US, &ideal_waited_us);
    double ettr = (double)rate_time_us(&rate, outcome.committed_steps) / (double)TOTAL_US;
    sums->ettr += ettr;
    sums->ideal += ideal;
    sums->fixed += ideal_ettr_fixed(&figures, &strikes, TOTAL_US, between_us);
    sums->ideal_waited_us += (double)ideal_waited_us;
    sums->worst = fmin(sums->worst, ettr);
    sums->ratio_worst = fmin(sums->ratio_worst, ettr / ideal);
    sums->failures += outcome.attempts - 1;
    sums->waited_us += (double)outcome.waited_us;
    strikes_done(&strikes);
}

/* False: some run was below what it should reach. */
static bool table(const Wafer__Platform *platform, const Wafer__JobSpec *spec, unsigned seeds,
                  bool has_goals)
{
    bool good = true;

    printf("%s: %s\n", platform->name, platform->title ? platform->title : "");
    printf("            MTBF    ETTR  worst  %s  ideal  of ideal  worst  restarts  waited  ideal "
           "waited   fixed\n",
           has_goals ? " goal" : "     ");
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        if (only && !strstr(rows[i].who, only))
            continue;
        struct sums sums = { .worst = 1, .ratio_worst = 1 };
        for (unsigned seed = 1; seed <= seeds; seed++)
            run(platform, spec, rows[i].systems, seed, (int64_t)(rows[i].hours * (double)HOUR_US),
                &sums);
        char goal[16] = "     ";
        if (has_goals && rows[i].goal > 0)
            snprintf(goal, sizeof(goal), "%5.3f", rows[i].goal);
        double mean = sums.ettr / seeds, ratio = sums.ettr / sums.ideal;
        bool reached = ratio >= OF_IDEAL && (!has_goals || mean >= rows[i].goal);
        printf("  %11.2f h    %6.4f  %5.3f  %s  %5.3f    %6.4f  %5.3f  %8.0f  %4.1f h  %10.1f h  "
               "%6.4f  %s%s\n",
               rows[i].hours, mean, sums.worst, goal, sums.ideal / seeds, ratio, sums.ratio_worst,
               sums.failures / seeds, sums.waited_us / seeds / (double)HOUR_US,
               sums.ideal_waited_us / seeds / (double)HOUR_US, sums.fixed / seeds, rows[i].who,
               reached ? "" : ": MISSED");
        fflush(stdout);
        good &= reached;
    }
    return good;
}

int main(int argc, char **argv)
{
    static const struct option options[] = { { "seeds", required_argument, NULL, 's' },
                                             { "only", required_argument, NULL, 'o' },
                                             { NULL, 0, NULL, 0 } };
    struct job_request request;
    unsigned seeds = 10;

    for (int option; (option = getopt_long(argc, argv, "", options, NULL)) != -1;) {
        if (option == 'o')
            only = optarg;
        else if (option != 's' || (seeds = (unsigned)strtoul(optarg, NULL, 10)) == 0)
            return EX_USAGE;
    }
    if (argc - optind != 3) {
        fprintf(stderr, "usage: ettr [--seeds N] [--only TEXT] FOLDER PLATFORMS JOB_FILE\n");
        return EX_USAGE;
    }
    job_request_init(&request, argv[optind + 2]);
    Wafer__Platform *quick = read_platform(argv[optind], "asynchronous");
    Wafer__Platform *published = read_platform(argv[optind + 1], "cs3");
    bool good = table(quick, request.spec, seeds, true);
    good &= table(published, request.spec, seeds, false);
    wafer__platform__free_unpacked(quick, NULL);
    wafer__platform__free_unpacked(published, NULL);
    job_request_done(&request);
    return good ? EXIT_SUCCESS : EXIT_FAILURE;
}
