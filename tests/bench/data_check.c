/* data_check DIRECTORY: print the seconds that a fingerprint takes, and its number of files. The
 * limit of an attempt does not apply. */
#include "exec/files/data_check.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/duration.h"
#include "io/clock.h"

int main(int argc, char **argv)
{
    size_t count;

    if (argc != 2)
        return 2;
    Wafer__StartJob start = {
        .data_names = argv + 1, .n_data_names = 1, .data_paths = argv + 1, .n_data_paths = 1
    };
    double begun_s = monotonic_s();
    Wafer__DataState **states = data_check(&start, HOUR_US, &count);
    printf("[%f, %" PRIu64 "]\n", monotonic_s() - begun_s, states[0]->files);
    return 0;
}
