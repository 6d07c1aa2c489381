/* wafer-simulate — the helper of `wafer simulate`. It needs no controller and no privileges.
 *
 * It reads a packed SimulationRequest from the descriptor that its argument names. It writes a
 * packed Simulation or error lines to standard output, and its progress to a terminal on standard
 * error. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/minmax.h"
#include "base/number.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/parallel.h"
#include "io/standard_output.h"
#include "model/message.h"
#include "simulate/chart.h"

enum {
    REQUEST_BYTES_MAX = 64 << 20,
    ATTEMPTS_LISTED_MAX = 10000, /* of all alternatives */
    PROGRESS_US = 200000,
};

struct work {
    const struct study *study;
    struct trial *trials;
    size_t trial_count;
    struct timeline timelines[SIMULATE_ALTERNATIVES_MAX];
    Wafer__Simulation *summary;
    bool shows_progress;
    int64_t began_us;
    _Atomic int64_t shown_us;
    size_t total_count; /* of runs; with a trace, of the recorded jobs of all runs */
    atomic_size_t done_count;
};

static void work_donep(struct work *work)
{
    for (size_t i = 0; i < work->trial_count; i++)
        trial_done(&work->trials[i]);
    for (size_t i = 0; i < ELEMENTS(work->timelines); i++)
        timeline_done(&work->timelines[i]);
    free(work->trials);
    wafer__simulation__free_unpacked(work->summary, NULL);
}

static void show_progress(struct work *work, size_t done)
{
    int64_t now_us = monotonic_us();
    char left[40] = "";

    if (!work->shows_progress || (done && now_us - work->shown_us < PROGRESS_US))
        return;
    work->shown_us = now_us;
    if (done)
        snprintf(left, sizeof(left), ", %.0f s left",
                 (double)(now_us - work->began_us) / 1e6 * (double)(work->total_count - done) /
                     (double)done);
    fprintf(stderr, "\r\033[Kwafer: simulate: %zu of %zu %s%s", done, work->total_count,
            work->study->trace ? "jobs" : "runs", left);
}

static void on_progress(void *userdata, size_t count)
{
    struct work *work = userdata;

    show_progress(work, atomic_fetch_add(&work->done_count, count) + count);
}

static int run_trial(void *userdata, size_t i, struct buffer *room, struct diag *diag)
{
    struct work *work = userdata;
    const struct study *study = work->study;
    int r = trial_run(study, &study->alternatives[i / study->seed_count],
                      study->first_seed + i % study->seed_count, &work->trials[i],
                      study->seed_count == 1 ? &work->timelines[i] : NULL, diag);

    if (!study->trace)
        on_progress(work, 1);
    return r;
}

/* A seed always gives the same run, so a second run saves keeping the timelines of all seeds. All
 * timelines are of the first alternative's median seed, so that they show the same faults. */
static int rerun_median(void *userdata, size_t i, struct buffer *room, struct diag *diag)
{
    struct work *work = userdata;
    uint64_t seed = work->summary->items[0]->all_seeds->median_seed;
    struct trial trial;
    int r = trial_run(work->study, &work->study->alternatives[i], seed, &trial, &work->timelines[i],
                      diag);

    trial_done(&trial);
    return r;
}

static void list_attempts(struct work *work)
{
    for (size_t i = 0; i < work->summary->n_items; i++) {
        const struct timeline *timeline = &work->timelines[i];
        Wafer__Simulation__Alternative *row = work->summary->items[i];
        size_t count =
            min_u64(timeline->attempt_count, ATTEMPTS_LISTED_MAX / work->summary->n_items);
        for (size_t n = 0; n < count; n++)
            MESSAGE_APPEND(row, attempts, MESSAGE_COPY(timeline->attempts[n].view));
        SET(row, attempts_omitted, timeline->attempt_count - count);
    }
}

static int run_all(struct work *work, struct diag *diag)
{
    const struct study *study = work->study;

    show_progress(work, 0);
    int r = parallel_on_all_cores(work->trial_count, run_trial, work, diag);
    if (r < 0)
        return r;
    work->summary = summary_new(study, work->trials);
    if (study->seed_count == 1)
        list_attempts(work);
    else if (study->request->report)
        r = parallel_on_all_cores(study->alternative_count, rerun_median, work, diag);
    return r;
}

/* A bad path must fail before the seeds run. A forgotten file name would make a job file the
 * report, so the name must be that of an SVG. */
static int check_report(const char *path, struct buffer *errors)
{
    const char *dot = strrchr(path, '.');
    owned(free) char *copy = text_copy(path);

    if (is_standard_output(path))
        return simulate_fail(errors, EX_USAGE,
                             "--report cannot write to standard output; name a file");
    if (!dot || strcasecmp(dot, ".svg") != 0)
        return simulate_fail(errors, EX_USAGE, "--report: '%s' must end in .svg", path);
    if (access(path, W_OK) < 0 && (errno != ENOENT || access(dirname(copy), W_OK | X_OK) < 0))
        return simulate_fail(errors, EX_CANTCREAT, "--report: %s: %s", path, strerror(errno));
    return 0;
}

static int write_report(const struct work *work, const char *path, struct buffer *errors)
{
    owned(buffer_done) struct buffer svg = BUFFER_EMPTY;

    chart_draw(work->study, work->trials, work->summary, work->timelines, &svg);
    owned(fd_close) int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOCTTY, 0666);
    if (fd < 0 || files_write_all(fd, buffer_data(&svg), svg.length) < 0)
        return simulate_fail(errors, EX_CANTCREAT, "--report: %s: %s", path, strerror(errno));
    return 0;
}

/* `output` gets the packed result or the errors. */
static int run_study(struct study *study, struct buffer *output)
{
    const Wafer__SimulationRequest *request = study->request;
    size_t count = study->alternative_count * study->seed_count;
    owned(work_done) struct work work = { .study = study,
                                          .trials = memory_new(count * sizeof(struct trial)),
                                          .trial_count = count,
                                          .shows_progress =
                                              !request->quiet && isatty(STDERR_FILENO),
                                          .began_us = monotonic_us() };
    struct diag diag;
    int exit = 0;

    work.total_count = count * (study->trace ? study->trace->trace.count : 1);
    for (size_t i = 0; !exit && i < study->alternative_count; i++)
        exit = trial_check(study, &study->alternatives[i], output);
    if (!exit && request->report)
        exit = check_report(request->report, output);
    if (exit)
        return exit;
    study->on_progress = on_progress;
    study->userdata = &work;
    int r = run_all(&work, &diag);
    study->userdata = NULL;
    if (work.shows_progress)
        fputs("\r\033[K", stderr);
    if (r < 0)
        return simulate_fail(output, EX_DATAERR, "%s", diag.text);
    if (request->report)
        exit = write_report(&work, request->report, output);
    if (!exit)
        message_pack(&work.summary->base, output);
    return exit;
}

static Wafer__SimulationRequest *read_request(const char *descriptor)
{
    owned(buffer_done) struct buffer packed = BUFFER_EMPTY;
    uint64_t fd;

    if (number_parse_whole(descriptor, INT32_MAX, &fd) < 0 ||
        files_read_all((int)fd, REQUEST_BYTES_MAX, &packed) < 0 || !packed.length)
        return NULL;
    return wafer__simulation_request__unpack(NULL, packed.length, buffer_data(&packed));
}

int main(int argc, char **argv)
{
    Wafer__SimulationRequest *request = argc == 2 ? read_request(argv[1]) : NULL;
    owned(buffer_done) struct buffer output = BUFFER_EMPTY;
    struct study study;

    if (!request) {
        puts("wafer-simulate cannot read its request; run 'wafer simulate' of the same version");
        return EX_USAGE;
    }
    prctl(PR_SET_PDEATHSIG, SIGKILL); /* a killed client must not leave all cores busy */
    int exit = study_read(&study, request, &output) ?: run_study(&study, &output);
    study_done(&study);
    wafer__simulation_request__free_unpacked(request, NULL);
    return files_write_all(STDOUT_FILENO, buffer_data(&output), output.length) < 0 ? EX_IOERR
                                                                                   : exit;
}
