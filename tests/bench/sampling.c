/* sampling DIR: the CPU time that measuring 100 jobs takes, in percent of one core.
 *
 * One job has four processes and 100 files, and no cgroup, which is the slower case. Ten minutes of
 * its supervisor's ticks run on a fast clock. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "exec/process/usage.h"

enum { JOBS = 100, PROCESSES = 4, FILES = 100, TICK_US = 50000 };
#define SPAN_US (10 * MINUTE_US)

int main(int argc, char **argv)
{
    Wafer__StartJob start = WAFER__START_JOB__INIT;
    const Wafer__RunLaunch launch = { .start = &start };
    const struct attempt attempt = { .launch = &launch,
                                     .scratch_dir = argv[1],
                                     .limits.scratch_bytes = UINT64_C(10) << 30 };
    struct usage usage = { .attempt = &attempt };
    int alive[2];

    if (argc != 2 || pipe(alive) < 0)
        return EXIT_FAILURE;
    for (int i = 0; i < FILES; i++) {
        owned(free) char *path = text_format("%s/%d", argv[1], i);
        close(open(path, O_WRONLY | O_CREAT, 0600));
    }
    for (int i = 0; i < PROCESSES; i++)
        if (fork() == 0) {
            close(alive[1]);
            _exit(read(alive[0], &i, 1) != 0);
        }
    clock_t began = clock();
    for (int64_t now_us = SECOND_US / 2; now_us < SPAN_US; now_us += TICK_US) {
        if (now_us >= usage.sample_us)
            usleep(TICK_US); /* so that the caches are cold */
        usage_tick(&usage, now_us);
    }
    printf("%.2f\n", (double)(clock() - began) / CLOCKS_PER_SEC * SECOND_US / SPAN_US * JOBS * 100);
    return usage.use.peak_memory_bytes ? EXIT_SUCCESS : EXIT_FAILURE;
}
