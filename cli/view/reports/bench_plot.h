/* bench_plot — the rounds of `wafer serve bench` as charts. */
#ifndef WAFERD_CLI_BENCH_PLOT_H
#define WAFERD_CLI_BENCH_PLOT_H

#include "service.pb-c.h"

/* The benchmark must have a round. The caller frees the SVG text. */
char *bench_plot_svg(const Wafer__ServeBench *bench, double ttft_limit_ms, double tpot_limit_ms);

#endif
